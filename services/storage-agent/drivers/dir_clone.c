/* The dir driver: base volumes, linked clones, renames, and the source of a full copy. */
#include "drivers/dir.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tools/run.h"

constexpr int BASE_MODE = 0440;
constexpr int LINK_BYTES = 1 << 20;

struct storage_location dir_locate(const struct storage_definition *storage,
                                   const struct storage_volume *volume, struct atl_arena *arena)
{
    struct storage_location location = {.path = storage_volume_path(storage, volume, arena),
                                        .kind = volume->format == STORAGE_SUBVOL ? "folder" : "file"};
    bool is_disk = volume->content == STORAGE_IMAGES || volume->content == STORAGE_ROOTDIR;
    if (is_disk && !volume->base && volume->format != STORAGE_VMDK)
        location.snapshots = volume->format == STORAGE_QCOW2 ? "internal" : "copy";
    location.linkable = volume->base && volume->format != STORAGE_SUBVOL;
    return location;
}

/* Succeeds if only the new name exists, so that an interrupted caller can repeat it. */
enum atl_code dir_rename(const struct storage_definition *storage, const struct storage_volume *from,
                         const struct storage_volume *to, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int source = -1;
    ATL_CLOSE_AT_EXIT int target = -1;
    struct storage_info info;
    enum atl_code code = storage_driver_dir.inspect(storage, from, &info, err);
    if (code == ATL_E_ABSENT && storage_driver_dir.inspect(storage, to, &info, NULL) == ATL_OK)
        return ATL_OK;
    if (code == ATL_OK)
        code = dir_open_parent(storage, from, false, &source, err);
    if (code == ATL_OK && dir_has_snapshot_copies(source, from))
        code = atl_fail(err, ATL_E_STATE, NULL, "volume '%s:%s' has snapshots", storage->id, from->name);
    if (code == ATL_OK)
        code = dir_open_parent(storage, to, true, &target, err);
    if (code != ATL_OK)
        return code;
    dir_protect_folder(target, to->format == STORAGE_SUBVOL);
    if (dir_rename_new(source, from->file, target, to->file) < 0 || fsync(target) < 0 || fsync(source) < 0)
        return files_fail(err, "cannot rename the volume to", to->name);
    return ATL_OK;
}

enum atl_code dir_make_base(const struct storage_definition *storage, const struct storage_volume *volume,
                            const struct storage_volume *base, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (!volume->base)
        ATL_TRY(dir_rename(storage, volume, base, err));
    ATL_TRY(storage_driver_dir.open(storage, base, &fd, err));
    if (base->format != STORAGE_SUBVOL && files_fchmod(fd, BASE_MODE) < 0)
        return files_fail(err, "cannot protect", base->name);
    return ATL_OK;
}

enum atl_code dir_check_copy(const struct storage_definition *storage, int source, uint64_t bytes,
                             struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_TRY(dir_open_root(storage, &root, err));
    if (source >= 0 && storage_folder_copy_has_reflinks(source, root))
        return ATL_OK;
    return dir_check_space(storage, bytes, err);
}

enum atl_code dir_find_name(const struct storage_definition *storage, struct storage_plan *plan,
                            struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    uint32_t disk = 0;
    enum atl_code code = dir_open_parent(storage, &plan->volume, false, &folder, err);
    if (code == ATL_OK)
        code = dir_find_disk(folder, plan, 0, &disk, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    storage_plan_name(plan, disk);
    return ATL_OK;
}

/* The image names its base by a relative path, so that the storage can be mounted anywhere. */
enum atl_code dir_link(const struct storage_definition *storage, const struct storage_volume *base,
                       uint32_t vmid, struct storage_volume *ret_volume, struct storage_info *ret_info,
                       struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_slot slot = {.fd = -1};
    struct storage_info info = {0};
    struct storage_plan plan = {0};
    ATL_TRY(storage_driver_dir.inspect(storage, base, &info, err));
    const struct storage_alloc_options options = {
        .vmid = vmid, .format = "qcow2", .size_bytes = info.size_bytes};
    ATL_TRY(dir_check_space(storage, LINK_BYTES, err));
    ATL_TRY(storage_plan_alloc(storage, &options, &plan, err));
    ATL_TRY(dir_reserve(storage, &plan, &slot, err));
    const struct atl_qemu_img job = {.command = ATL_IMG_CREATE,
                                     .image = "/proc/self/fd/3",
                                     .format = "qcow2",
                                     .size_bytes = info.size_bytes,
                                     .backing = atl_arena_format(&arena, "../%s", base->name),
                                     .backing_format = storage_format_to_text(base->format),
                                     .trusts_backing = true};
    const struct storage_run run = {
        .qemu_img = &job, .fds = &slot.fd, .fd_count = 1, .timeout = 50 * ATL_SECOND};
    enum atl_code code = storage_volume_link(base, &slot.volume, ret_volume, err);
    if (code == ATL_OK)
        code = storage_run(&run, err);
    if (code == ATL_OK)
        code = dir_commit(storage, &slot, err);
    if (code == ATL_OK) /* the storage's own driver knows about chains */
        return storage_driver_find(storage->type_name)->inspect(storage, ret_volume, ret_info, err);
    dir_discard(storage, &slot);
    return code;
}

static enum atl_code open_base(const struct storage_definition *storage, const struct storage_volume *volume,
                               struct storage_source *source, struct atl_error *err)
{
    struct storage_image image = {0};
    struct storage_volume base;
    ATL_TRY(storage_read_image(source->fd, volume->format, &image, err));
    if (!image.has_external_files)
        return ATL_OK;
    if (volume->format != STORAGE_QCOW2 ||
        storage_volume_parse_name(volume->parent, NULL, &base, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "'%s' depends on a file that is not a base volume; flatten it first", volume->name);
    source->base_format = base.format;
    return storage_driver_dir.open(storage, &base, &source->base_fd, err);
}

enum atl_code dir_open_source(const struct storage_definition *storage, const struct storage_volume *volume,
                              const char *snapshot, struct storage_source *source, struct atl_error *err)
{
    bool is_internal = volume->format == STORAGE_QCOW2;
    enum atl_code code = snapshot != NULL && !is_internal
                             ? dir_open_snapshot(storage, volume, snapshot, &source->fd, err)
                             : storage_driver_dir.open(storage, volume, &source->fd, err);
    source->snapshot = is_internal ? snapshot : NULL;
    if (code != ATL_OK || volume->format == STORAGE_SUBVOL)
        return code;
    return open_base(storage, volume, source, err);
}
