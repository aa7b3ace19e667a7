/*
 * `atoll ct push` and `atoll ct pull`. The container's files are untrusted. A child opens them in the
 * container's mount and user namespaces, so links stay inside and the container's permissions apply. The
 * child passes the descriptor back, and the parent copies the data.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <pwd.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "atoll/local/v1/local.atl.h"
#include "cli.h"
#include "core/owner.h"
#include "io/descriptors.h"
#include "io/fs.h"

constexpr int BLOCK_BYTES = 1 << 20;
constexpr int ACCOUNTS_BYTES_MAX = 16 << 20;

#define UNCHANGED UINT32_MAX

struct copy {
    bool pushes;
    const char *source;
    const char *destination;
    const char *user; /* these two may be NULL */
    const char *group;
    uint32_t uid; /* these three may be UNCHANGED */
    uint32_t gid;
    uint32_t mode;
    mode_t source_mode;
};

/* Call it before anything else can change errno. */
static enum atl_code fail_file(const char *action, const char *path, struct atl_error *err)
{
    return atl_fail(err, errno == ENOENT ? ATL_E_ABSENT : ATL_E_IO, NULL, "cannot %s '%s': %s", action, path,
                    strerror(errno));
}

/* A copy with a mode is private until it has that mode. Another one is no more open than its source. */
static mode_t first_mode(const struct copy *copy)
{
    return copy->mode != UNCHANGED ? 0600 : 0644 & copy->source_mode;
}

/* The mode comes last, because the other steps clear the setuid bit. */
static enum atl_code prepare_destination(const struct copy *copy, int fd, struct atl_error *err)
{
    struct stat info;
    if (fstat(fd, &info) == 0 && !S_ISREG(info.st_mode))
        return ATL_OK; /* such as /dev/stdout */
    if ((copy->uid != UNCHANGED || copy->gid != UNCHANGED) && fchown(fd, copy->uid, copy->gid) != 0)
        return fail_file("set the owner of", copy->destination, err);
    if (ftruncate(fd, 0) != 0)
        return fail_file("write", copy->destination, err);
    if (copy->mode != UNCHANGED && fchmod(fd, copy->mode) != 0)
        return fail_file("set the mode of", copy->destination, err);
    return ATL_OK;
}

/* --- the child --- */

static bool is_own_namespace(int fd, const char *own_path)
{
    struct stat own;
    struct stat other;
    return stat(own_path, &own) == 0 && fstat(fd, &other) == 0 && own.st_ino == other.st_ino;
}

/* The child is not in the container's cgroup, which forbids devices. So its copy of the mounts has none. */
static bool enter_container(int init)
{
    ATL_CLOSE_AT_EXIT int mounts = openat(init, "ns/mnt", O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int users = openat(init, "ns/user", O_RDONLY | O_CLOEXEC);
    const bool is_privileged = is_own_namespace(users, "/proc/self/ns/user");
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_NODEV};
    if (mounts < 0 || users < 0 || prctl(PR_SET_DUMPABLE, 0) != 0 || setns(mounts, CLONE_NEWNS) != 0 ||
        unshare(CLONE_NEWNS) != 0 ||
        mount_setattr(AT_FDCWD, "/", AT_RECURSIVE, &attributes, sizeof attributes) != 0)
        return false;
    (void)umask(022);
    return is_privileged || (setns(users, CLONE_NEWUSER) == 0 && setgroups(0, NULL) == 0 &&
                             setresgid(0, 0, 0) == 0 && setresuid(0, 0, 0) == 0);
}

static enum atl_code open_regular(const char *path, int flags, mode_t mode, int *ret_fd,
                                  struct atl_error *err)
{
    struct open_how how = {.flags = (uint64_t)(flags | O_NONBLOCK | O_NOCTTY | O_CLOEXEC),
                           .mode = mode,
                           .resolve = RESOLVE_NO_MAGICLINKS};
    ATL_CLOSE_AT_EXIT int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof how);
    struct stat info;
    struct statfs system;
    if (fd < 0 || fstat(fd, &info) != 0 || fstatfs(fd, &system) != 0)
        return fail_file("open the container's file", path, err);
    /* The kernel would treat the parent's reads and writes of its own files as those of the host's root. */
    if (!S_ISREG(info.st_mode) || system.f_type == PROC_SUPER_MAGIC || system.f_type == SYSFS_MAGIC ||
        system.f_type == CGROUP_SUPER_MAGIC || system.f_type == CGROUP2_SUPER_MAGIC)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' in the container is not a regular file", path);
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* Reads the file itself, because the name service would load libraries of the container. */
static enum atl_code find_id(const char *option, const char *name, const char *path, uint32_t *ret_id,
                             struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf accounts = {0};
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (name == NULL || cli_id_from_text(name, NULL, ret_id))
        return ATL_OK;
    if (open_regular(path, O_RDONLY, 0, &fd, NULL) == ATL_OK &&
        atl_fs_read_fd(fd, ACCOUNTS_BYTES_MAX, &accounts) && cli_id_from_text(name, accounts.data, ret_id))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, option, "--%s: the container's %s has no '%s'", option, path, name);
}

static enum atl_code open_as_child(struct copy *copy, int init, int *ret_fd, struct atl_error *err)
{
    if (!enter_container(init))
        return atl_fail(err, ATL_E_IO, NULL, "cannot enter the container: %s", strerror(errno));
    if (!copy->pushes)
        return open_regular(copy->source, O_RDONLY, 0, ret_fd, err);
    ATL_TRY(find_id("user", copy->user, "/etc/passwd", &copy->uid, err));
    ATL_TRY(find_id("group", copy->group, "/etc/group", &copy->gid, err));
    ATL_TRY(open_regular(copy->destination, O_WRONLY | O_CREAT, first_mode(copy), ret_fd, err));
    return prepare_destination(copy, *ret_fd, err);
}

/* The child's answer is an error, or ATL_OK and a descriptor. */
[[noreturn]] static void run_child(struct copy *copy, int init, int channel)
{
    struct atl_error error = {0};
    int fd = -1;
    const bool is_open = open_as_child(copy, init, &fd, &error) == ATL_OK;
    _exit(atl_descriptors_send(channel, &error, sizeof error, &fd, is_open ? 1 : 0) ? 0 : 1);
}

/* --- the parent --- */

static enum atl_code open_inside(struct copy *copy, int init, int *ret_fd, struct atl_error *err)
{
    int pair[2];
    struct atl_error error = {0};
    ATL_CLEANUP(atl_descriptors_close) struct atl_descriptors passed = {0};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a socket: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int channel = pair[0];
    pid_t pid = fork();
    if (pid == 0)
        run_child(copy, init, pair[1]);
    (void)close(pair[1]);
    if (pid < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot fork: %s", strerror(errno));
    const ssize_t size = atl_descriptors_receive(channel, &error, sizeof error, &passed);
    (void)waitpid(pid, NULL, 0);
    if (size != (ssize_t)sizeof error || (error.code == ATL_OK && passed.count == 0))
        return atl_fail(err, ATL_E_IO, NULL, "the helper in the container ended unexpectedly");
    if (error.code != ATL_OK)
        return atl_fail(err, error.code, error.field, "%s", error.text);
    *ret_fd = passed.fds[--passed.count];
    return ATL_OK;
}

static enum atl_code open_host_source(const struct copy *copy, int *ret_fd, struct atl_error *err)
{
    struct stat info;
    ATL_CLOSE_AT_EXIT int fd = open(copy->source, O_RDONLY | O_NOCTTY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &info) != 0)
        return fail_file("read", copy->source, err);
    if (S_ISDIR(info.st_mode))
        /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
        return atl_fail(err, ATL_E_INVALID, "file", "'%s' is a folder; pipe tar into 'pct exec' to copy it",
                        copy->source);
    *ret_fd = ATL_STEAL_FD(fd);
    /* cppcheck-suppress resourceLeak ; cppcheck does not know cleanup attributes */
    return ATL_OK;
}

static enum atl_code open_host_destination(struct copy *copy, int *ret_fd, struct atl_error *err)
{
    if (copy->user != NULL && !cli_id_from_text(copy->user, NULL, &copy->uid)) {
        const struct passwd *user = getpwnam(copy->user);
        if (user == NULL)
            return atl_fail(err, ATL_E_INVALID, "user", "--user: this node has no user '%s'", copy->user);
        copy->uid = user->pw_uid;
    }
    if (copy->group != NULL && !cli_id_from_text(copy->group, NULL, &copy->gid)) {
        /* cppcheck-suppress getgrnamCalled ; no other thread looks up a group */
        const struct group *group = getgrnam(copy->group);
        if (group == NULL)
            return atl_fail(err, ATL_E_INVALID, "group", "--group: this node has no group '%s'", copy->group);
        copy->gid = group->gr_gid;
    }
    *ret_fd = open(copy->destination, O_WRONLY | O_CREAT | O_NOCTTY | O_CLOEXEC, first_mode(copy));
    return *ret_fd >= 0 ? prepare_destination(copy, *ret_fd, err)
                        : fail_file("write", copy->destination, err);
}

static enum atl_code copy_data(const struct copy *copy, int from, int to, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *block = atl_alloc0(BLOCK_BYTES);
    for (ssize_t size; (size = atl_read_all(from, block, BLOCK_BYTES)) != 0;) {
        if (size < 0)
            return fail_file("read", copy->source, err);
        if (!atl_write_all(to, block, (size_t)size))
            return fail_file("write", copy->destination, err);
    }
    return ATL_OK;
}

enum atl_code cli_container_copy(const struct cli_args *args, const char *entrance, struct atl_arena *arena,
                                 struct atl_error *err)
{
    const bool pushes = args->command->rpc == &atl_rpc_local_v1_Lxc_Push;
    const char *perms = cli_args_value(args, "perms");
    struct copy copy = {.pushes = pushes,
                        .source = cli_args_value(args, pushes ? "file" : "path"),
                        .destination = cli_args_value(args, "destination"),
                        .user = cli_args_value(args, "user"),
                        .group = cli_args_value(args, "group"),
                        .uid = UNCHANGED,
                        .gid = UNCHANGED,
                        .mode = UNCHANGED};
    ATL_CLOSE_AT_EXIT int init = cli_container_open_init(args, entrance, arena, err);
    ATL_CLOSE_AT_EXIT int from = -1;
    ATL_CLOSE_AT_EXIT int to = -1;
    if (init < 0)
        return err->code;
    if (perms != NULL)
        ATL_TRY(cli_mode_from_text(perms, &copy.mode, err));
    if (pushes)
        ATL_TRY(open_host_source(&copy, &from, err));
    else
        ATL_TRY(open_inside(&copy, init, &from, err));
    struct stat source;
    if (fstat(from, &source) != 0)
        return fail_file("read", copy.source, err);
    copy.source_mode = S_ISREG(source.st_mode) ? source.st_mode : 0644; /* the mode of a pipe says nothing */
    if (pushes)
        ATL_TRY(open_inside(&copy, init, &to, err));
    else
        ATL_TRY(open_host_destination(&copy, &to, err));
    return copy_data(&copy, from, to, err);
}
