/*
 * atoll-lxc-exec runs a program in a running container, or copies files from or to its standard streams.
 * Descriptor 3 has the packed Job. The exit code is that of the program.
 *
 * Security of lxc-exec. User: root; the child that does the work is attached to the container, and keeps only
 * its streams from the host. Outside input: archives of users, and the files of containers.
 */
#include <errno.h>
#include <grp.h>
#include <lxc/lxccontainer.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/console/v1/console.pb-c.h"
#include "backup/tree_copy.h"
#include "core/ct/setup.h"
#include "core/ct/user.h"
#include "ct/helper/helper.h"
#include "io/fs.h"

constexpr int JOB_FD = 3;
constexpr int JOB_BYTES_MAX = 1 << 20;
constexpr int HANGUP_MS = 1000;
constexpr int EXIT_NOT_ATTACHED = 125;
constexpr int EXIT_NOT_EXECUTABLE = 126;
constexpr int EXIT_NOT_FOUND = 127;
constexpr int SIGNAL_EXIT_BASE = 128;

struct attached {
    const Atoll__Console__V1__Job *job;
    struct atl_tar_reader *reader; /* it needs files of the host while it is created */
};

[[noreturn]] static void exit_with(int code, const char *what, const char *why)
{
    (void)dprintf(STDERR_FILENO, "atoll: %s%s%s\n", what, why != NULL ? ": " : "", why ?: "");
    _exit(code);
}

/* --- in the container --- */

static uint32_t id_of(const char *text)
{
    return (uint32_t)strtoul(text, NULL, 10);
}

/* Reads the files itself, because the name service would load libraries of the container. */
static struct compute_ct_user find_user(const char *name, struct atl_arena *arena)
{
    struct compute_ct_user user;
    size_t size = 0;
    ATL_FREE_AT_EXIT char *passwd = compute_ct_file_read("/etc/passwd", COMPUTE_CT_FILE_BYTES, &size);
    ATL_FREE_AT_EXIT char *group = compute_ct_file_read("/etc/group", COMPUTE_CT_FILE_BYTES, &size);
    if (!compute_ct_user_resolve(name, passwd ?: "", group ?: "", &user, arena))
        exit_with(EXIT_NOT_ATTACHED, atl_arena_format(arena, "the container has no user or group '%s'", name),
                  NULL);
    return user;
}

static bool become_user(const struct compute_ct_user *user, struct atl_arena *arena)
{
    gid_t *groups = atl_arena_array(arena, gid_t, strlen(user->groups) + 1);
    size_t count = 0;
    for (const char *at = user->groups; *at != '\0'; at += strcspn(at, ","), at += *at == ',')
        groups[count++] = id_of(at);
    return setgroups(count, groups) == 0 && setgid(id_of(user->gid)) == 0 && setuid(id_of(user->uid)) == 0;
}

[[noreturn]] static void copy_files(const struct attached *attached, const struct compute_ct_user *user)
{
    const Atoll__Console__V1__Job *job = attached->job;
    const struct atl_tree_target target = {.path = job->copy_to,
                                           .is_recursive = job->recursive,
                                           .has_owner = true,
                                           .uid = id_of(user->uid),
                                           .gid = id_of(user->gid)};
    struct atl_error error = {0};
    const enum atl_code code = job->copy_to != NULL
                                   ? atl_tree_unpack(attached->reader, &target, NULL, &error)
                                   : atl_tree_pack(job->copy_from, job->recursive, STDOUT_FILENO, &error);
    if (code != ATL_OK)
        exit_with(1, "in the container", error.text);
    _exit(0);
}

[[noreturn]] static void run_program(const Atoll__Console__V1__Job *job, const struct compute_ct_user *user,
                                     struct atl_arena *arena)
{
    const Atoll__Console__V1__ExecOptions *options = job->options;
    char **argv = atl_arena_array(arena, char *, job->n_argv + 1);
    memcpy(argv, job->argv, job->n_argv * sizeof *argv);
    (void)setenv("HOME", user->home, 0); /* these fail only without memory */
    if (options->tty)
        (void)setenv("TERM", "xterm-256color", 0);
    for (size_t i = 0; i < options->n_env; i++)
        (void)putenv(options->env[i]);
    if (!become_user(user, arena))
        exit_with(EXIT_NOT_ATTACHED, "cannot become the user", strerror(errno));
    if (chdir(options->workdir ?: "/") != 0)
        exit_with(EXIT_NOT_ATTACHED, atl_arena_format(arena, "cannot enter '%s'", options->workdir ?: "/"),
                  strerror(errno));
    (void)execvp(argv[0], argv);
    const int why = errno;
    exit_with(why == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE,
              atl_arena_format(arena, "cannot run '%s' in container %s", argv[0], job->name),
              why == ENOENT ? "no such program" : strerror(why));
}

/* The program leads a session, so what it leaves in the background outlives this helper. */
static int work_inside(void *payload)
{
    const struct attached *attached = payload;
    const Atoll__Console__V1__Job *job = attached->job;
    struct atl_arena arena = {0};
    sigset_t none;
    (void)sigemptyset(&none);
    if (prctl(PR_SET_DUMPABLE, 0) != 0 || syscall(SYS_close_range, 3U, ~0U, 0) != 0 || setsid() < 0 ||
        sigprocmask(SIG_SETMASK, &none, NULL) != 0 ||
        (job->options->tty && ioctl(STDIN_FILENO, TIOCSCTTY, 0) != 0))
        exit_with(EXIT_NOT_ATTACHED, "cannot prepare the process", strerror(errno));
    (void)umask(022);
    const struct compute_ct_user user = find_user(job->options->user ?: "", &arena);
    if (job->n_argv == 0)
        copy_files(attached, &user);
    run_program(job, &user, &arena);
}

/* --- on the host --- */

/* SIGTERM means that the client has left. The program then gets a hangup, and a second to end. */
static int wait_for_program(pid_t pid, int signals)
{
    ATL_CLOSE_AT_EXIT int child = (int)syscall(SYS_pidfd_open, pid, 0);
    struct pollfd fds[] = {{.fd = child, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
    int status = 0;
    if (child >= 0 && poll(fds, ATL_COUNT(fds), -1) > 0 && fds[0].revents == 0) {
        (void)kill(-pid, SIGHUP);
        (void)poll(fds, 1, HANGUP_MS);
        (void)kill(-pid, SIGKILL);
        (void)kill(pid, SIGKILL); /* it may not have its session yet */
    }
    if (waitpid(pid, &status, 0) != pid)
        exit_with(EXIT_NOT_ATTACHED, "cannot wait for the program", strerror(errno));
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_EXIT_BASE + WTERMSIG(status);
}

int main(void)
{
    struct atl_buf packed = {0};
    struct attached attached = {0};
    if (atl_fs_read_fd(JOB_FD, JOB_BYTES_MAX, &packed))
        attached.job = atoll__console__v1__job__unpack(NULL, packed.length, (const uint8_t *)packed.data);
    if (attached.job == NULL || attached.job->options == NULL)
        exit_with(EXIT_NOT_ATTACHED, "only compute-agent starts atoll-lxc-exec", NULL);
    if (attached.job->copy_to != NULL)
        attached.reader = atl_tar_reader_new(STDIN_FILENO, &(const struct atl_tar_options){0});

    sigset_t ends;
    (void)sigemptyset(&ends); /* these calls fail only for an invalid signal */
    (void)sigaddset(&ends, SIGTERM);
    (void)sigprocmask(SIG_BLOCK, &ends, NULL);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    lxc_attach_options_t options = LXC_ATTACH_OPTIONS_DEFAULT;
    options.env_policy = LXC_ATTACH_CLEAR_ENV;
    options.uid = options.gid = 0;
    struct lxc_container *container = lxc_container_new(attached.job->name, attached.job->lxc_path);
    pid_t pid = 0;
    if (container == NULL || container->attach(container, work_inside, &attached, &options, &pid) != 0)
        exit_with(EXIT_NOT_ATTACHED, "cannot enter the container; it may have stopped", NULL);
    _exit(wait_for_program(pid, signalfd(-1, &ends, SFD_CLOEXEC)));
}
