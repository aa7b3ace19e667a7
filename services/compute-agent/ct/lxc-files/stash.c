/* Holds the old files of a volume during a restore in place; see in_place.h. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ct/lxc-files/in_place.h"
#include "ct/lxc-files/live.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/base/text.h"

constexpr int OPEN_FOLDERS_MAX = 64;

/* It is random, so that no entry and no mount point has it. The sandbox inherits it. */
static char stash_name[40];

static enum atl_code fail_stash(const char *action, const char *slot, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s the old files of %s: %s", action, slot, strerror(errno));
}

static bool remove_xattrs(int fd)
{
    char names[XATTR_LIST_MAX];
    const ssize_t length = flistxattr(fd, names, sizeof names);
    if (length < 0)
        return errno == EOPNOTSUPP;
    for (const char *name = names; name < names + length; name += strlen(name) + 1)
        /* The host gives these two to a new file as well. */
        if (strcmp(name, "security.selinux") != 0 && strcmp(name, "system.nfs4_acl") != 0 &&
            fremovexattr(fd, name) != 0)
            return false;
    return true;
}

/* --- outside the sandbox --- */

struct stash_op {
    const Atoll__Lxc__V1__Mount *mount;
    int root_fd, stash_fd;
    bool has_moved;
};

static enum atl_code refuse_name(const char *, void *, struct atl_error *)
{
    return ATL_E_EXISTS;
}

static bool is_empty_folder(int parent_fd, const char *name)
{
    ATL_CLOSE_AT_EXIT int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && atl_walk_names(fd, name, refuse_name, NULL, NULL) == ATL_OK;
}

static enum atl_code stash_entry(const char *name, void *user, struct atl_error *err)
{
    struct stash_op *op = user;
    if (strcmp(name, stash_name) == 0 ||
        (op->mount->image && strcmp(name, "lost+found") == 0 && is_empty_folder(op->root_fd, name)))
        return ATL_OK;
    op->has_moved = true;
    return renameat(op->root_fd, name, op->stash_fd, name) == 0 ? ATL_OK
                                                                : fail_stash("move", op->mount->slot, err);
}

/* Ignores failures, because the removal of the file reports them. */
static int unlock_file(const char *path, const struct stat *info, int kind, struct FTW *)
{
    if (kind == FTW_NS || !(S_ISREG(info->st_mode) || S_ISDIR(info->st_mode)) ||
        compute_ct_read_locks(path) == 0)
        return 0;
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd >= 0)
        (void)compute_ct_set_locks(fd, 0);
    return 0;
}

static enum atl_code stash_volume(const char *folder, const Atoll__Lxc__V1__Mount *mount,
                                  struct atl_error *err)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, mount->slot);
    (void)nftw(path, unlock_file, OPEN_FOLDERS_MAX, FTW_PHYS); /* the container is stopped */
    ATL_CLOSE_AT_EXIT int root = open(path, flags);
    const bool is_ready = root >= 0 && remove_xattrs(root) &&
                          fchown(root, mount->root_id, mount->root_id) == 0 && fchmod(root, 0755) == 0 &&
                          mkdirat(root, stash_name, 0700) == 0;
    ATL_CLOSE_AT_EXIT int stash = is_ready ? openat(root, stash_name, flags) : -1;
    if (stash < 0 || fchown(stash, mount->root_id, mount->root_id) != 0)
        return fail_stash("move", mount->slot, err);
    struct stash_op op = {.mount = mount, .root_fd = root, .stash_fd = stash, .has_moved = true};
    while (op.has_moved) { /* a file server may skip names of a folder that changes */
        op.has_moved = false;
        ATL_TRY(atl_walk_names(root, "", stash_entry, &op, err));
    }
    return ATL_OK;
}

enum atl_code compute_ct_stash_fill(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    uint64_t number = 0;
    if (!atl_random_bytes(&number, sizeof number))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    (void)snprintf(stash_name, sizeof stash_name, ".atoll-old-%016" PRIx64, number);
    for (size_t i = 0; i < spec->n_volume; i++)
        ATL_TRY(stash_volume(spec->folder, spec->volume[i]->mount, err));
    return ATL_OK;
}

/* --- inside the sandbox --- */

/* Opens the old folder of a path. Outer volumes come first in the spec. */
static int open_old_parent(const Atoll__Lxc__V1__FilesSpec *spec, const char *path)
{
    const char *volume = "";
    for (size_t i = 1; i < spec->n_volume; i++)
        if (atl_text_begins(path, spec->volume[i]->path) && path[strlen(spec->volume[i]->path)] == '/')
            volume = spec->volume[i]->path;
    const char *rest = path + strlen(volume);
    ATL_FREE_AT_EXIT char *old =
        atl_format("/%s/%s/%.*s", volume, stash_name, (int)(atl_pxar_path_name(path) - rest), rest);
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};
    return (int)syscall(SYS_openat2, AT_FDCWD, old, &how, sizeof how);
}

/* A restored file gets no flags of chattr from the file that it replaces. */
static bool has_flags(int fd)
{
    int flags = 0;
    return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & (FS_FL_USER_MODIFIABLE | FS_NOCOW_FL)) != 0;
}

int compute_ct_stash_take(const Atoll__Lxc__V1__FilesSpec *spec, const char *path, int parent_fd,
                          struct atl_key_table *taken)
{
    const char *name = atl_pxar_path_name(path);
    ATL_CLOSE_AT_EXIT int old_parent = open_old_parent(spec, path);
    struct stat info;
    if (old_parent < 0 || fstatat(old_parent, name, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(info.st_mode))
        return -1;
    if (info.st_nlink > 1) {
        const struct atl_key key = compute_ct_inode_key(&info);
        if (atl_key_table_get(taken, key, NULL))
            return -1;
        atl_key_table_put(taken, key, 1);
    }
    ATL_CLOSE_AT_EXIT int fd = openat(old_parent, name, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || has_flags(fd) || !remove_xattrs(fd) || renameat(old_parent, name, parent_fd, name) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}

static int remove_old(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

enum atl_code compute_ct_stash_remove(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    for (size_t i = 0; i < spec->n_volume; i++) {
        ATL_FREE_AT_EXIT char *root = atl_format("/%s", spec->volume[i]->path);
        ATL_FREE_AT_EXIT char *stash = atl_format("%s/%s", root, stash_name);
        struct stat info;
        if (stat(root, &info) != 0 || nftw(stash, remove_old, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) != 0 ||
            utimensat(AT_FDCWD, root, (const struct timespec[]){info.st_atim, info.st_mtim}, 0) != 0)
            return fail_stash("remove", spec->volume[i]->mount->slot, err);
    }
    return ATL_OK;
}
