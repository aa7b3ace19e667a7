/* Runs a child inside the container's root, with the container's ids and few privileges. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/close_range.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"

struct pipes {
    int up[2];   /* the child: "ready", later its error */
    int down[2]; /* the parent: "your ids are mapped" */
};

struct child {
    int root_fd;
    int keep_fd;
    const Atoll__Lxc__V1__IdMap *map;
    compute_ct_sandbox_fn *fn;
    void *user;
    bool keeps_special_files;
};

static void close_all(struct pipes *pipes)
{
    for (int i = 0; i < 2; i++) {
        if (pipes->up[i] >= 0)
            (void)close(pipes->up[i]); /* a pipe: nothing can be lost */
        if (pipes->down[i] >= 0)
            (void)close(pipes->down[i]);
        pipes->up[i] = pipes->down[i] = -1;
    }
}

static bool map_ids(pid_t pid, const Atoll__Lxc__V1__IdMap *map)
{
    static const char *const files[] = {"uid_map", "gid_map"};
    char text[64];
    (void)snprintf(text, sizeof text, "0 %" PRIu32 " %" PRIu32 "\n", map->first, map->count);
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        char path[64];
        (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, files[i]);
        const char *lines = map->uid_map == NULL || map->gid_map == NULL ? text
                            : i == 0                                     ? map->uid_map
                                                                         : map->gid_map;
        if (atl_fs_write(path, lines, strlen(lines), NULL, NULL) != ATL_OK)
            return false;
    }
    return true;
}

/*
 * Keeps only the capabilities needed to write files of any owner. keeps_special_files adds those for device
 * nodes, locked files and the attributes trusted.*.
 */
static bool drop_capabilities(bool keeps_special_files)
{
    uint32_t kept = 1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_DAC_READ_SEARCH | 1U << CAP_FOWNER |
                    1U << CAP_FSETID | 1U << CAP_SETFCAP;
    if (keeps_special_files)
        kept |= 1U << CAP_MKNOD | 1U << CAP_LINUX_IMMUTABLE | 1U << CAP_SYS_ADMIN;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{.effective = kept, .permitted = kept}};
    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && syscall(SYS_capset, &header, data) == 0;
}

/*
 * Moves *up to 3 and keep to 4, and closes all higher descriptors. Returns 4, -1 without keep, or -2 on
 * error.
 */
static int close_other_fds(int *up, int keep)
{
    int high_up = fcntl(*up, F_DUPFD, 100);
    int high_keep = keep >= 0 ? fcntl(keep, F_DUPFD, 100) : -1;
    if (high_up < 0 || (keep >= 0 && high_keep < 0))
        return -2;
    if (dup2(high_up, 3) < 0 || (keep >= 0 && dup2(high_keep, 4) < 0))
        return -2;
    *up = 3;
    (void)syscall(SYS_close_range, keep >= 0 ? 5U : 4U, ~0U, 0); /* old kernels: the descriptors stay open */
    return keep >= 0 ? 4 : -1;
}

static enum atl_code enter_sandbox(const struct child *child, struct pipes *pipes, struct atl_error *err)
{
    const Atoll__Lxc__V1__IdMap *map = child->map;
    int spaces = CLONE_NEWNS | CLONE_NEWNET | CLONE_NEWIPC | (map != NULL ? CLONE_NEWUSER : 0);
    char byte = 'r';
    if (unshare(spaces) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a user namespace: %s", strerror(errno));
    if (map != NULL && (write(pipes->up[1], &byte, 1) != 1 || read(pipes->down[0], &byte, 1) != 1))
        return atl_fail(err, ATL_E_IO, NULL, "the ids of the container cannot be mapped");
    if (fchdir(child->root_fd) != 0 || chroot(".") != 0 || chdir("/") != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot enter the container's root: %s", strerror(errno));
    if (map != NULL && (setgroups(0, NULL) != 0 || setresgid(0, 0, 0) != 0 || setresuid(0, 0, 0) != 0))
        return atl_fail(err, ATL_E_IO, NULL, "cannot switch to the container's user and group ids: %s",
                        strerror(errno));
    if (!drop_capabilities(child->keeps_special_files))
        return atl_fail(err, ATL_E_IO, NULL, "cannot drop privileges: %s", strerror(errno));
    (void)umask(022);
    return ATL_OK;
}

[[noreturn]] static void child_main(const struct child *child, struct pipes *pipes)
{
    struct atl_error error = {0};
    enum atl_code code = enter_sandbox(child, pipes, &error);
    int up = pipes->up[1];
    if (code == ATL_OK && close_other_fds(&up, child->keep_fd) == -2)
        code = atl_fail(&error, ATL_E_IO, NULL, "out of file descriptors");
    if (code == ATL_OK)
        code = child->fn(child->user, &error);
    if (code != ATL_OK)
        (void)!write(up, &error, sizeof error); /* the exit code also reports the failure */
    _exit(code == ATL_OK ? 0 : 1);
}

/* Maps the child's ids when it is ready, waits for its exit and returns its error. */
static enum atl_code supervise_child(pid_t pid, const Atoll__Lxc__V1__IdMap *map, struct pipes *pipes,
                                     struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    char byte = 'g';
    struct atl_error error = {0};
    if (map != NULL && read(pipes->up[0], &byte, 1) == 1 && byte == 'r') {
        if (map_ids(pid, map))
            (void)!write(pipes->down[1], &byte, 1); /* a child that died is seen below */
        else
            code = atl_fail(err, ATL_E_IO, NULL, "cannot map the ids %" PRIu32 " and up: %s", map->first,
                            strerror(errno));
    }
    (void)close(pipes->down[1]); /* the child fails if it gets no byte */
    pipes->down[1] = -1;
    ssize_t got = read(pipes->up[0], &error, sizeof error);
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (code != ATL_OK || (WIFEXITED(status) && WEXITSTATUS(status) == 0))
        return code;
    error.text[sizeof error.text - 1] = '\0';
    if (got == (ssize_t)sizeof error && error.code > ATL_OK && error.code < ATL_CODES)
        return atl_fail_as(err, error.code, NULL, error.text, error.coding);
    return atl_fail(err, ATL_E_INTERNAL, NULL,
                    "the helper inside the container's root ended unexpectedly (%s %d)",
                    WIFSIGNALED(status) ? "signal" : "code",
                    WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

static enum atl_code run_child(const char *root, struct child child, struct atl_error *err)
{
    ATL_CLEANUP(close_all) struct pipes pipes = {{-1, -1}, {-1, -1}};
    int root_fd = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (root_fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", root, strerror(errno));
    child.root_fd = root_fd;
    if (pipe2(pipes.up, O_CLOEXEC) != 0 || pipe2(pipes.down, O_CLOEXEC) != 0) {
        (void)close(root_fd); /* only a path */
        return atl_fail(err, ATL_E_LIMIT, NULL, "out of file descriptors");
    }
    pid_t pid = fork();
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* a helper that is killed leaves no half-done work running */
        (void)close(pipes.up[0]);
        (void)close(pipes.down[1]);
        child_main(&child, &pipes);
    }
    (void)close(root_fd); /* only a path */
    if (pid < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot fork: %s", strerror(errno));
    (void)close(pipes.up[1]);
    (void)close(pipes.down[0]);
    pipes.up[1] = pipes.down[0] = -1;
    return supervise_child(pid, child.map, &pipes, err);
}

enum atl_code compute_ct_sandbox_run(const char *root, const Atoll__Lxc__V1__IdMap *map, int keep_fd,
                                     compute_ct_sandbox_fn *fn, void *user, struct atl_error *err)
{
    return run_child(root, (struct child){.keep_fd = keep_fd, .map = map, .fn = fn, .user = user}, err);
}

enum atl_code compute_ct_sandbox_run_for_backup(const char *root, const Atoll__Lxc__V1__IdMap *map,
                                                int keep_fd, compute_ct_sandbox_fn *fn, void *user,
                                                struct atl_error *err)
{
    const struct child child = {
        .keep_fd = keep_fd, .map = map, .fn = fn, .user = user, .keeps_special_files = map == NULL};
    return run_child(root, child, err);
}
