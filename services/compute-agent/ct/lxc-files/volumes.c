/* Mounts the volumes for a backup or a restore. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <unistd.h>

#include "ct/lxc-files/files.h"
#include "ct/lxc-files/in_place.h"
#include "io/fs.h"

static enum atl_code fail_mount(const char *what, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot mount '%s': %s", what, strerror(errno));
}

static enum atl_code cover_folder(const char *folder, struct atl_error *err)
{
    return mount("tmpfs", folder, "tmpfs", MS_NODEV | MS_NOEXEC, "mode=755,size=1m") == 0
               ? ATL_OK
               : fail_mount(folder, err);
}

/* Shares the mounts of the running container, without the mounts that it has made itself. */
static enum atl_code share_volumes(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int space =
        open(atl_arena_format(&arena, "/proc/%d/ns/mnt", spec->monitor), O_RDONLY | O_CLOEXEC);
    if (space < 0 || setns(space, CLONE_NEWNS) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot reach the volumes of the running container: %s",
                        strerror(errno));
    enum atl_code code = compute_ct_mounts_isolate(err);
    int *trees = atl_arena_array(&arena, int, spec->n_volume);
    for (size_t i = 0; code == ATL_OK && i < spec->n_volume; i++) {
        const char *slot = spec->volume[i]->mount->slot;
        struct statx info = {0};
        const char *path = atl_arena_format(&arena, "%s/%s", spec->monitor_folder, slot);
        if (statx(AT_FDCWD, path, 0, 0, &info) != 0 || (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "the running container has not mounted %s", slot);
        trees[i] = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    }
    if (code == ATL_OK)
        code = cover_folder(spec->folder, err);
    for (size_t i = 0; code == ATL_OK && i < spec->n_volume; i++) {
        ATL_CLOSE_AT_EXIT int tree = trees[i];
        const char *target = atl_arena_format(&arena, "%s/%s", spec->folder, spec->volume[i]->mount->slot);
        if (mkdir(target, 0755) != 0 || move_mount(tree, "", AT_FDCWD, target, MOVE_MOUNT_F_EMPTY_PATH) != 0)
            code = fail_mount(spec->volume[i]->mount->slot, err);
    }
    return code;
}

static enum atl_code mount_volumes(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    ATL_TRY(compute_ct_mounts_isolate(err));
    ATL_TRY(cover_folder(spec->folder, err));
    for (size_t i = 0; i < spec->n_volume; i++)
        ATL_TRY(compute_ct_mount_volumes(spec->folder, &spec->volume[i]->mount, 1, spec->map, err));
    return ATL_OK;
}

/* The volumes are new or emptied, so no link lies on the way. */
static enum atl_code attach_volume(const Atoll__Lxc__V1__FilesSpec *spec,
                                   const Atoll__Lxc__V1__FilesVolume *volume, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *source = atl_format("%s/%s", spec->folder, volume->mount->slot);
    ATL_FREE_AT_EXIT char *target = atl_format("rootfs/%s/", volume->path);
    const uint32_t owner = spec->map != NULL ? spec->map->first : 0;
    if (chdir(spec->folder) != 0)
        return fail_mount(volume->mount->slot, err);
    (void)setfsgid(owner); /* both return the old id */
    (void)setfsuid(owner);
    for (char *slash = strchr(target, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(target, 0755); /* may exist; the mount reports other failures */
        *slash = '/';
    }
    (void)setfsuid(0);
    (void)setfsgid(0);
    return mount(source, target, NULL, MS_BIND, NULL) == 0 ? ATL_OK : fail_mount(volume->mount->slot, err);
}

static int compare_paths(const void *left, const void *right)
{
    const Atoll__Lxc__V1__FilesVolume *const *a = left;
    const Atoll__Lxc__V1__FilesVolume *const *b = right;
    return strcmp((*a)->path, (*b)->path);
}

enum atl_code compute_ct_files_mount(const Atoll__Lxc__V1__FilesSpec *spec, struct atl_error *err)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC |
                                                (spec->restore ? 0 : MOUNT_ATTR_RDONLY)};
    qsort(spec->volume, spec->n_volume, sizeof(void *), compare_paths); /* outer volumes first */
    if (spec->has_monitor)
        ATL_TRY(share_volumes(spec, err));
    else
        ATL_TRY(mount_volumes(spec, err));
    if (spec->in_place)
        ATL_TRY(compute_ct_stash_fill(spec, err));
    for (size_t i = 1; spec->restore && i < spec->n_volume; i++)
        ATL_TRY(attach_volume(spec, spec->volume[i], err));
    if (mount_setattr(AT_FDCWD, spec->folder, AT_RECURSIVE, &attributes, sizeof attributes) != 0)
        return fail_mount(spec->folder, err);
    return ATL_OK;
}

enum atl_code compute_ct_files_sync(const Atoll__Lxc__V1__FilesSpec *spec, const char *folder,
                                    struct atl_error *err)
{
    for (size_t i = 0; i < spec->n_volume; i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, spec->volume[i]->path);
        ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd < 0 || syncfs(fd) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot sync %s: %s", spec->volume[i]->mount->slot,
                            strerror(errno));
    }
    return ATL_OK;
}
