/* Prepares the place in a container at which a mount point appears: for a start, a change and a check. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"
#include "pure/base/text.h"

struct target_walk {
    const Atoll__Lxc__V1__Mount *mount;
    const Atoll__Lxc__V1__IdMap *map;
    bool is_file;
    bool only_looks;   /* for a check */
    bool is_read_only; /* with `only_looks`: the start could create nothing */
};

bool compute_ct_mount_is_file(const Atoll__Lxc__V1__Mount *mount)
{
    struct stat info;
    return mount->is_host_path && stat(mount->source, &info) == 0 && !S_ISDIR(info.st_mode) &&
           !S_ISBLK(info.st_mode);
}

static bool create_name(int folder, const char *name, bool is_file)
{
    return (is_file ? mknodat(folder, name, S_IFREG | 0644, 0) : mkdirat(folder, name, 0755)) == 0;
}

/*
 * Root of the container creates the name if it may. Root of the node helps in the container's own folders. In
 * a folder of the host, it does so only for a source that an administrator has chosen. Returns false with
 * errno.
 */
static bool create_target(const struct target_walk *walk, int folder, const char *name, bool is_file)
{
    const uint32_t root = walk->map != NULL ? walk->map->first : 0;
    struct stat parent;
    (void)setfsgid(root); /* they return the former ids */
    (void)setfsuid(root);
    const int why = create_name(folder, name, is_file) ? 0 : errno;
    (void)setfsuid(0);
    (void)setfsgid(0);
    errno = why;
    if (why != EACCES || walk->map == NULL || fstat(folder, &parent) != 0)
        return why == 0;
    const bool is_own = parent.st_uid - root < walk->map->count;
    return (is_own || walk->mount->is_host_path) && create_name(folder, name, is_file) &&
           (!is_own || fchownat(folder, name, root, root, AT_SYMLINK_NOFOLLOW) == 0);
}

static enum atl_code check_kind(const struct target_walk *walk, int fd, const char *shown, bool is_file,
                                struct atl_error *err)
{
    const char *slot = walk->mount->slot;
    char link[PATH_MAX] = "";
    struct stat info;
    if (fd < 0 || fstat(fd, &info) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: cannot create '%s' in the container: %s", slot, shown,
                        strerror(errno));
    if (S_ISLNK(info.st_mode) && readlinkat(fd, "", link, sizeof link - 1) >= 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s: '%s' is a link to '%.100s' in the container; give a path without links", slot,
                        shown, link);
    if (S_ISDIR(info.st_mode) == is_file)
        return atl_fail(err, ATL_E_STATE, NULL,
                        is_file ? "%s: '%s' is a folder in the container, but the source is a file"
                                : "%s: '%s' is not a folder in the container",
                        slot, shown);
    return ATL_OK;
}

/* Walks the mount's target from the byte `start` on. It follows no link, because the guest controls the path.
 */
static enum atl_code walk_to_target(const struct target_walk *walk, const char *base, size_t start,
                                    int *ret_fd, struct atl_error *err)
{
    const char *target = walk->mount->target;
    ATL_CLOSE_AT_EXIT int fd = open(base, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: '%.*s' is not a folder in the container",
                        walk->mount->slot, (int)start, target);
    for (size_t end = start; target[end] != '\0';) {
        end += 1 + strcspn(target + end + 1, "/");
        ATL_FREE_AT_EXIT char *shown = atl_strndup(target, end);
        const char *name = atl_path_name(shown);
        const bool is_file = target[end] == '\0' && walk->is_file;
        ATL_CLOSE_AT_EXIT int parent = fd;
        fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        const bool is_missing = fd < 0 && errno == ENOENT;
        if (is_missing && walk->only_looks && !walk->is_read_only)
            break;
        if (is_missing && walk->only_looks)
            errno = EROFS;
        else if (is_missing && create_target(walk, parent, name, is_file))
            fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        ATL_TRY(check_kind(walk, fd, shown, is_file, err));
    }
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

enum atl_code compute_ct_open_target(const Atoll__Lxc__V1__Mount *mount, bool is_file,
                                     const Atoll__Lxc__V1__IdMap *map, int *ret_fd, struct atl_error *err)
{
    return walk_to_target(&(const struct target_walk){.mount = mount, .map = map, .is_file = is_file}, "/", 0,
                          ret_fd, err);
}

/* Returns the mount in which the target lies, and the length of its path; NULL in a file system of liblxc. */
static const Atoll__Lxc__V1__Mount *find_parent_mount(Atoll__Lxc__V1__Mount *const *mounts, size_t index,
                                                      size_t *ret_length)
{
    const char *target = mounts[index]->target;
    if (atl_text_begins(target, "/dev/") || atl_text_begins(target, "/proc/") ||
        atl_text_begins(target, "/sys/"))
        return NULL;
    for (size_t i = index - 1; i > 0; i--) {
        *ret_length = strlen(mounts[i]->target);
        if (atl_text_begins(target, mounts[i]->target) && target[*ret_length] == '/')
            return mounts[i];
    }
    *ret_length = 0;
    return mounts[0];
}

enum atl_code compute_ct_create_targets(const char *folder, Atoll__Lxc__V1__Mount *const *mounts,
                                        size_t count, const Atoll__Lxc__V1__IdMap *map, struct atl_error *err)
{
    for (size_t i = 1; i < count; i++) {
        size_t length = 0;
        const Atoll__Lxc__V1__Mount *parent =
            mounts[i]->target != NULL ? find_parent_mount(mounts, i, &length) : NULL;
        if (parent == NULL)
            continue;
        ATL_FREE_AT_EXIT char *base = atl_format("%s/%s", folder, parent->slot);
        ATL_CLOSE_AT_EXIT int fd = -1;
        ATL_TRY(walk_to_target(&(const struct target_walk){.mount = mounts[i],
                                                           .map = map,
                                                           .is_file = compute_ct_mount_is_file(mounts[i])},
                               base, length, &fd, err));
    }
    return ATL_OK;
}

enum atl_code compute_ct_check_target(Atoll__Lxc__V1__Mount *const *mounts, size_t index,
                                      struct atl_error *err)
{
    size_t length = 0;
    const Atoll__Lxc__V1__Mount *parent = index > 0 ? find_parent_mount(mounts, index, &length) : NULL;
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (parent == NULL || !parent->is_host_path || access(parent->source, F_OK) != 0)
        return ATL_OK;
    const struct target_walk walk = {.mount = mounts[index],
                                     .is_file = compute_ct_mount_is_file(mounts[index]),
                                     .only_looks = true,
                                     .is_read_only = parent->ro};
    return walk_to_target(&walk, parent->source, length, &fd, err);
}
