/* Mounts a container's volumes in a private mount namespace. */
#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"
#include "io/loop_device.h"
#include "io/wait.h"
#include "tool/ext4.h"

constexpr int PATH_BYTES = 4096;

enum atl_code compute_ct_mounts_isolate(struct atl_error *err)
{
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a mount namespace: %s", strerror(errno));
    return ATL_OK;
}

/* Converts "noatime;nodev" to flags. "discard" is a file system option and is written to `data`. */
static unsigned long mount_flags(const Atoll__Lxc__V1__Mount *mount, char *data, size_t size)
{
    static const struct {
        const char *word;
        unsigned long flag;
    } table[] = {
        {"noatime", MS_NOATIME}, {"nodev", MS_NODEV},       {"noexec", MS_NOEXEC},
        {"nosuid", MS_NOSUID},   {"lazytime", MS_LAZYTIME},
    };
    unsigned long flags = mount->has_ro && mount->ro ? MS_RDONLY : 0;
    (void)snprintf(data, size, "%s", "");
    for (const char *at = mount->options; at != NULL && *at != '\0';) {
        size_t length = strcspn(at, ";,");
        for (size_t i = 0; i < ATL_COUNT(table); i++)
            if (strlen(table[i].word) == length && strncmp(at, table[i].word, length) == 0)
                flags |= table[i].flag;
        if (length == 7 && strncmp(at, "discard", length) == 0)
            (void)snprintf(data, size, "discard");
        at += length + (at[length] != '\0' ? 1 : 0);
    }
    return flags;
}

int compute_ct_loop_attach(const char *source, bool ro, char *device, size_t size, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int file = open(source, (ro ? O_RDONLY : O_RDWR) | O_CLOEXEC);
    if (file < 0) {
        (void)atl_fail(err, ATL_E_IO, NULL, "cannot open the volume '%s': %s", source, strerror(errno));
        return -1;
    }
    atl_assert(size >= ATL_LOOP_DEVICE_PATH);
    return atl_loop_device_attach(file, source, device, err);
}

/*
 * Two loop devices that write to one image destroy its file system. `own` is 1 once the caller has attached
 * its own. The device of a container that has just stopped may need a moment to go.
 */
static enum atl_code check_single_writer(const Atoll__Lxc__V1__Mount *mount_, size_t own,
                                         struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(5 * ATL_SECOND, 20 * ATL_MS);
    while (atl_loop_device_writers(mount_->source) > own)
        if (!atl_wait_pause(&wait))
            return atl_fail(
                err, ATL_E_CONFLICT, NULL,
                "%s: the volume '%s' is already mounted for writing, probably by another container",
                mount_->slot, mount_->source);
    return ATL_OK;
}

static enum atl_code mount_image(const Atoll__Lxc__V1__Mount *mount_, const char *target,
                                 struct atl_error *err)
{
    static const char *const types[] = {"ext4", "xfs", "btrfs"};
    char discard[32];
    char device[PATH_BYTES];
    unsigned long flags = mount_flags(mount_, discard, sizeof discard);
    ATL_FREE_AT_EXIT char *data =
        atl_format("%s%s%s", discard, discard[0] != '\0' && mount_->quota ? "," : "",
                   mount_->quota ? "usrjquota=aquota.user,grpjquota=aquota.group,jqfmt=vfsv0" : "");
    struct stat info;
    bool block = stat(mount_->source, &info) == 0 && S_ISBLK(info.st_mode);
    const bool writes_image = !block && (flags & MS_RDONLY) == 0;
    if (writes_image)
        ATL_TRY(check_single_writer(mount_, 0, err));
    if ((flags & MS_RDONLY) == 0)
        compute_ct_mmp_clear(mount_->source);
    ATL_CLOSE_AT_EXIT
    int loop =
        block ? -1
              : compute_ct_loop_attach(mount_->source, (flags & MS_RDONLY) != 0, device, sizeof device, err);
    if (!block && loop < 0)
        return ATL_E_IO;
    if (writes_image)
        ATL_TRY(check_single_writer(mount_, 1, err)); /* another start may have passed the first check too */
    if (block)
        (void)atl_copy(device, sizeof device, mount_->source);
    int why = 0;
    for (size_t i = 0; i < ATL_COUNT(types); i++) {
        if (mount(device, target, types[i], flags, data[0] != '\0' ? data : NULL) == 0)
            return ATL_OK;
        why = i == 0 || errno != ENODEV ? errno : why;
    }
    return atl_fail(err, ATL_E_IO, NULL, "cannot mount the volume '%s': %s", mount_->source, strerror(why));
}

/*
 * Shows only the folder's own file system: none that is mounted below it, now or later. The flags are added
 * to those of the host's mount, so a folder never gets more rights than it has there.
 */
static enum atl_code mount_folder(const Atoll__Lxc__V1__Mount *mount_, const char *target,
                                  struct atl_error *err)
{
    char data[32];
    unsigned long flags = mount_flags(mount_, data, sizeof data);
    struct mount_attr attributes = {.attr_set = (flags & MS_RDONLY ? MOUNT_ATTR_RDONLY : 0) |
                                                (flags & MS_NOSUID ? MOUNT_ATTR_NOSUID : 0) |
                                                (flags & MS_NODEV ? MOUNT_ATTR_NODEV : 0) |
                                                (flags & MS_NOEXEC ? MOUNT_ATTR_NOEXEC : 0) |
                                                (flags & MS_NOATIME ? MOUNT_ATTR_NOATIME : 0),
                                    .attr_clr = flags & MS_NOATIME ? MOUNT_ATTR__ATIME : 0,
                                    .propagation = MS_PRIVATE};
    if (mount_->quota)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s: quota: the volume is a folder", mount_->slot);
    if (mount(mount_->source, target, NULL, MS_BIND, NULL) != 0 ||
        mount_setattr(AT_FDCWD, target, 0, &attributes, sizeof attributes) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: cannot mount '%s': %s", mount_->slot, mount_->source,
                        strerror(errno));
    return ATL_OK;
}

/* Creates an ext4 file system owned by the container's root user. */
static enum atl_code format_image(const char *source, uint32_t id, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_ext4_volume volume = {.device = source, .root_id = id, .discards = true};
    const struct atl_tool tool = atl_ext4_make_volume(&volume, &arena);
    return atl_tool_run(&tool, &arena, NULL, err);
}

/* Nothing else uses the two trees, and cp follows none of their links. */
static enum atl_code inherit_files(int covered, const Atoll__Lxc__V1__Mount *mount_, const char *target,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error cause = {0};
    const struct atl_tool tool = {.argv = ATL_ARGS("cp", "--archive", "--", "/proc/self/fd/3/.", target),
                                  .package = "coreutils",
                                  .passed = covered};
    if (atl_tool_run(&tool, &arena, NULL, &cause) != ATL_OK)
        return atl_fail(err, cause.code, NULL, "%s: cannot copy the template's folder '%s': %s", mount_->slot,
                        mount_->inherit, cause.text);
    ATL_CLOSE_AT_EXIT int volume = open(target, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (volume < 0 || syncfs(volume) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: cannot sync the volume: %s", mount_->slot, strerror(errno));
    return ATL_OK;
}

/* Gives a volume the owner and mode of the folder that it will cover, if the root file system has one. */
static enum atl_code inherit_attributes(const char *folder, const Atoll__Lxc__V1__Mount *mount_,
                                        const char *target, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *root_path = atl_format("%s/rootfs", folder);
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
    ATL_CLOSE_AT_EXIT int root = open(root_path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int covered = (int)syscall(SYS_openat2, root, mount_->inherit, &how, sizeof how);
    struct stat info;
    if (covered < 0 && errno == ENOENT)
        return ATL_OK;
    if (covered < 0 || fstat(covered, &info) != 0 || chown(target, info.st_uid, info.st_gid) != 0 ||
        chmod(target, info.st_mode & 07777) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: keepattrs: %s", mount_->slot, strerror(errno));
    return mount_->inherits_files ? inherit_files(covered, mount_, target, err) : ATL_OK;
}

/* No user of the container could change or remove this folder, and databases refuse it. e2fsck makes a new
 * one. */
static void remove_foreign_lost_found(const Atoll__Lxc__V1__Mount *mount_, const char *target,
                                      uint32_t root_id)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/lost+found", target);
    struct stat info;
    if (strcmp(mount_->slot, "rootfs") != 0 && (root_id != 0 || mount_->inherits_files) &&
        mount_->uid_map == NULL && lstat(path, &info) == 0 && info.st_uid == 0)
        (void)rmdir(path); /* only if it is empty */
}

static enum atl_code mount_volume(const Atoll__Lxc__V1__Mount *mount_, const char *target,
                                  const Atoll__Lxc__V1__IdMap *map, struct atl_error *err)
{
    struct stat info;
    uint32_t root_id = mount_->has_root_id ? mount_->root_id : map != NULL ? map->first : 0;
    bool is_image = mount_->image || (stat(mount_->source, &info) == 0 && S_ISBLK(info.st_mode));
    if (mount_->format && is_image)
        ATL_TRY(format_image(mount_->source, root_id, err));
    if (is_image)
        ATL_TRY(mount_image(mount_, target, err));
    else
        ATL_TRY(mount_folder(mount_, target, err));
    if (is_image)
        remove_foreign_lost_found(mount_, target, root_id);
    if (mount_->format && !is_image && map != NULL && chown(target, root_id, root_id) != 0)
        return atl_fail(err, ATL_E_IO, NULL,
                        "cannot change the owner of '%s' to the container's root user: %s", mount_->source,
                        strerror(errno));
    if (mount_->uid_map != NULL && mount_->gid_map != NULL)
        ATL_TRY(compute_ct_mount_map_ids(mount_, target, err));
    return ATL_OK;
}

/* An earlier start may have left the other kind. */
static bool create_stage(const char *path, bool is_file)
{
    (void)(is_file ? rmdir(path) : unlink(path));
    return (is_file ? mknod(path, S_IFREG | 0644, 0) : mkdir(path, 0755)) == 0 || errno == EEXIST;
}

enum atl_code compute_ct_mount_volumes(const char *folder, Atoll__Lxc__V1__Mount *const *mounts, size_t count,
                                       const Atoll__Lxc__V1__IdMap *map, struct atl_error *err)
{
    for (size_t i = 0; i < count; i++) {
        char target[PATH_BYTES];
        int length = snprintf(target, sizeof target, "%s/%s", folder, mounts[i]->slot);
        if (length < 0 || (size_t)length >= sizeof target)
            return atl_fail(err, ATL_E_LIMIT, NULL, "the path '%s' is too long", folder);
        if (!create_stage(target, compute_ct_mount_is_file(mounts[i])))
            return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", target, strerror(errno));
        ATL_TRY(mount_volume(mounts[i], target, map, err));
        if (mounts[i]->inherit != NULL)
            ATL_TRY(inherit_attributes(folder, mounts[i], target, err));
    }
    return ATL_OK;
}
