/* `atoll ct exec`, and `atoll ct enter` in a pipe: this process becomes lxc-attach. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/local/v1/local.atl.h"
#include "cli.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "tool/lxc.h"

constexpr int STREAMS = 3;
constexpr int ATTACH_LIMIT_S = 10;
constexpr int CONFIG_MAX_BYTES = 1 << 20;
constexpr int EXIT_NOT_EXECUTABLE = 126;
constexpr int EXIT_NOT_FOUND = 127;
constexpr int SIGNAL_EXIT_BASE = 128;

int cli_container_open_init(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                            struct atl_error *err)
{
    const char *pid_text = cli_json_text(entrance, "pid", arena);
    const char *started_text = cli_json_text(entrance, "started", arena);
    uint64_t pid = 0;
    uint64_t started = 0;
    if (pid_text == NULL || started_text == NULL || !atl_uint_from_text(pid_text, &pid) ||
        !atl_uint_from_text(started_text, &started)) {
        (void)atl_fail(err, ATL_E_IO, NULL,
                       "cannot enter container %s: compute-agent has not reported its init process",
                       cli_args_value(args, "vmid") ?: "");
        return -1;
    }
    ATL_CLOSE_AT_EXIT int fd = open(atl_arena_format(arena, "/proc/%" PRIu64, pid), O_PATH | O_CLOEXEC);
    if (fd >= 0 && atl_process_started((pid_t)pid) == started)
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return ATL_STEAL_FD(fd);
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "the container has stopped, or this command runs outside the namespaces of the node");
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return -1;
}

/* The PATH of a host may lack /bin, which some containers need. */
static void extend_path(struct atl_arena *arena)
{
    static const char *const folders[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                          "/usr/bin",        "/sbin",          "/bin"};
    const char *given = getenv("PATH");
    const char *path = given ?: "";
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        if (strstr(atl_arena_format(arena, ":%s:", path), atl_arena_format(arena, ":%s:", folders[i])) ==
            NULL)
            path = atl_arena_format(arena, "%s%s%s", path, path[0] != '\0' ? ":" : "", folders[i]);
    (void)setenv("PATH", path, 1); /* fails only without memory */
}

/* The variables of Atoll may hold a token or a password. */
static char **filter_environment(struct atl_arena *arena)
{
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    char **kept = atl_arena_array(arena, char *, count + 1);
    for (size_t i = 0, used = 0; i < count; i++)
        if (!atl_text_begins(environ[i], "ATOLL_"))
            kept[used++] = environ[i];
    return kept;
}

/* --- the standard streams --- */

/* Otherwise an unprivileged container could not open /dev/stdout. Only its holders reach such a pipe. */
static void share_pipes(void)
{
    struct statfs system;
    for (int fd = 0; fd < STREAMS; fd++)
        if (fstatfs(fd, &system) == 0 && system.f_type == PIPEFS_MAGIC)
            (void)fchmod(fd, 0666);
}

static void restore_files(const struct stat before[STREAMS])
{
    for (int fd = 0; fd < STREAMS; fd++) {
        struct stat now;
        if (!S_ISREG(before[fd].st_mode) || fstat(fd, &now) != 0 || (now.st_mode & 0777) != 0700)
            continue;
        if (now.st_uid != before[fd].st_uid)
            (void)!fchown(fd, before[fd].st_uid, (gid_t)-1);
        if (now.st_mode != before[fd].st_mode)
            (void)fchmod(fd, before[fd].st_mode & 07777);
    }
}

/*
 * For a privileged container, lxc-attach gives redirected files the owner root and the mode 0700. With such
 * files, this function returns in a child. The parent undoes the change, and exits with the child's code.
 */
static bool guard_files(void)
{
    struct stat before[STREAMS] = {0};
    bool has_files = false;
    for (int fd = 0; fd < STREAMS; fd++)
        has_files |= fstat(fd, &before[fd]) == 0 && S_ISREG(before[fd].st_mode);
    if (!has_files)
        return true;
    (void)signal(SIGCHLD, SIG_DFL);
    const pid_t pid = fork();
    if (pid <= 0)
        return pid == 0 && prctl(PR_SET_PDEATHSIG, SIGTERM) == 0;
    struct atl_wait wait = atl_wait_begin(ATTACH_LIMIT_S * ATL_SECOND, 5 * ATL_MS);
    int status = 0;
    for (bool runs = true; runs; restore_files(before)) {
        const pid_t ended = waitpid(pid, &status, atl_wait_pause(&wait) ? WNOHANG : 0);
        runs = ended == 0 || (ended < 0 && errno == EINTR);
    }
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : SIGNAL_EXIT_BASE + WTERMSIG(status));
}

/* --- the program: lxc-attach reports a failed exec as a line of its log, even with --quiet --- */

/* Returns ENOENT or EACCES if the exec is sure to fail with it, and 0 otherwise. */
static int check_file(int root, const char *path)
{
    const struct open_how how = {.flags = O_PATH | O_NOFOLLOW | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    struct stat st;
    if (path[0] != '/' || atl_text_begins(path, "/proc/") || atl_text_begins(path, "/dev/"))
        return 0; /* the result depends on the process that asks */
    ATL_CLOSE_AT_EXIT int fd = (int)syscall(SYS_openat2, root, path, &how, sizeof how);
    if (fd < 0)
        return errno == ENOENT || errno == ENOTDIR ? ENOENT : 0;
    return fstat(fd, &st) == 0 && (S_ISDIR(st.st_mode) || (st.st_mode & 0111) == 0) ? EACCES : 0;
}

/* The configuration of the container may set another PATH. Returns all folders that lxc-attach may search. */
static char *list_folders(const char *config_path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf config = {0};
    char *folders = atl_arena_strdup(arena, getenv("PATH"));
    if (atl_fs_read(config_path, CONFIG_MAX_BYTES, NULL, &config, NULL) != ATL_OK)
        return atl_arena_strdup(arena, ".");
    for (const char *at = strstr(config.data, "PATH="); at != NULL; at = strstr(at, "PATH=")) {
        at += strlen("PATH=");
        folders = atl_arena_format(arena, "%s:%.*s", folders, (int)strcspn(at, "\n"), at);
    }
    return folders;
}

/* Returns as check_file() does. */
static int check_program(int init, const char *program, const char *config_path, struct atl_arena *arena)
{
    ATL_CLOSE_AT_EXIT int root = openat(init, "root", O_PATH | O_CLOEXEC);
    if (root < 0)
        return 0;
    if (strchr(program, '/') != NULL)
        return check_file(root, program);
    int error = ENOENT;
    for (char *rest = list_folders(config_path, arena); rest != NULL && error != 0;) {
        const char *folder = strsep(&rest, ":");
        const int found =
            check_file(root, atl_arena_format(arena, "%s/%s", folder[0] != '\0' ? folder : ".", program));
        error = found != ENOENT ? found : error;
    }
    return error;
}

/* Exits with the code of a shell if the program cannot run. */
static void require_program(const struct cli_args *args, const char *entrance, int init,
                            struct atl_arena *arena)
{
    const char *vmid = cli_args_value(args, "vmid");
    const char *folder = cli_json_text(entrance, "lxc_path", arena);
    if (folder == NULL || args->program_count == 0)
        return;
    extend_path(arena);
    const int error =
        check_program(init, args->program[0], atl_arena_format(arena, "%s/%s/config", folder, vmid), arena);
    if (error == 0)
        return;
    (void)fprintf(stderr, "atoll: cannot run '%s' in container %s: %s\n", args->program[0], vmid,
                  error == ENOENT ? "no such program" : "it is not executable");
    _exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE);
}

/* --- commands --- */

/* Without a program, lxc-attach runs root's shell. Returns only after a failure. */
static enum atl_code attach_container(const struct cli_args *args, const char *entrance,
                                      bool keeps_environment, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_argv program = {.arena = arena};
    atl_argv_add(&program, (const char *const *)args->program, args->program_count);
    const struct atl_lxc_attach attach = {.lxc_path = cli_json_text(entrance, "lxc_path", arena) ?: "",
                                          .name = cli_args_value(args, "vmid") ?: "",
                                          .keeps_environment = keeps_environment,
                                          .program = program.items};
    const union { /* execvpe does not modify the words, but its parameter is not const */
        const char *const *from;
        char *const *to;
    } argv = {.from = atl_lxc_attach(&attach, arena).argv};
    atl_assert(argv.to != NULL);

    extend_path(arena);
    (void)signal(SIGPIPE, SIG_DFL);
    /* An inherited descriptor of a folder would lead the container to the files of the host. */
    (void)syscall(SYS_close_range, 3U, ~0U, CLOSE_RANGE_CLOEXEC);
    share_pipes();
    char **environment = filter_environment(arena);
    if (guard_files())
        (void)execvpe(argv.to[0], argv.to, environment);
    return atl_fail(err, ATL_E_IO, NULL, "cannot run lxc-attach: %s", strerror(errno));
}

enum atl_code cli_container_exec(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                                 struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int init = cli_container_open_init(args, entrance, arena, err);
    const char *option = cli_args_value(args, "keep-env");
    bool keeps = true;
    if (init < 0)
        return err->code;
    if (option != NULL)
        (void)atl_bool_from_text(option, &keeps); /* the call has checked it */
    require_program(args, entrance, init, arena);
    return attach_container(args, entrance, keeps, arena, err);
}

enum atl_code cli_container_run_shell(const struct cli_args *args, const struct cli_transport *local,
                                      struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_param vmid = {"vmid", cli_args_value(args, "vmid")};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    if (local->call(local->self, &atl_rpc_local_v1_Lxc_Exec, &vmid, 1, &json, &errors, &error) != ATL_OK)
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int init = cli_container_open_init(args, json.data, arena, &error);
    if (init < 0)
        return ATL_OK;
    (void)!chdir("/root"); /* lxc-attach keeps the working folder if the container has it */
    return attach_container(args, json.data, false, arena, err);
}
