/* Full copies, base volumes, linked clones and renames; see volume.proto. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/chain.h"
#include "drivers/device.h"
#include "files/mount.h"
#include "pure/codec/json_write.h"
#include "pure/storage/volid.h"
#include "tools/run.h"
#include "transfer/copy_job.h"
#include "volumes/rpc_volume.h"
#include "volumes/snapshot_view.h"

/* --- Copy --- */

struct clone_op {                             /* in the arena of the copy */
    const struct storage_definition *storage; /* of the source */
    const struct storage_driver *driver;
    struct storage_volume volume;
    const char *snapshot;
    uint64_t used_bytes;
    bool prefers_folder;
    bool may_share_blocks;
    bool is_native; /* a snapshot of the subvolume is the copy */
    struct storage_alloc_options options;
};

/* The file of the source is the overlay on top of its bytes; see snapshot_view.h. */
static const char *view_options(int view_fd, const char *backing, struct atl_arena *arena)
{
    const char *bytes =
        atl_json_format(arena, ",'backing':%s", storage_image_options(STORAGE_RAW, 3, "", arena));
    return atl_json_format(arena, "{'driver':'qcow2','file':%s%s}",
                           storage_image_options(STORAGE_QCOW2, view_fd, bytes, arena), backing);
}

static enum atl_code run_convert(struct storage_copy *copy, const struct storage_source *source, int view)
{
    const struct clone_op *op = copy->op;
    struct atl_arena *arena = &copy->arena;
    struct atl_qemu_img job = storage_copy_conversion(copy);
    int fds[4 + STORAGE_LAYERS_MAX] = {source->fd, copy->slot.fd};
    unsigned int fd_count = 2;
    const char *backing = storage_source_add_backing(source, fds, &fd_count, arena);
    const char *image = storage_image_options(op->volume.format, 3, backing, arena);

    job.shares_image = source->snapshot != NULL; /* a running guest does not change its snapshots */
    if (view >= 0) {
        image = view_options(3 + (int)fd_count, backing, arena);
        fds[fd_count++] = view;
    } else {
        job.name = source->snapshot;
    }
    job.image = atl_arena_format(arena, "json:%s", image);

    const struct storage_run run = {.qemu_img = &job,
                                    .fds = fds,
                                    .fd_count = fd_count,
                                    .cancel = &copy->cancel,
                                    .progress = &copy->progress};
    return storage_run(&run, &copy->err);
}

static enum atl_code convert_image(struct storage_copy *copy, const struct storage_source *source)
{
    int view = -1;
    enum atl_code code = source->snapshot != NULL
                             ? storage_snapshot_view_open(source->fd, source->snapshot, &view, &copy->err)
                             : ATL_OK;
    if (code == ATL_OK)
        code = run_convert(copy, source, view);
    storage_close_fd(&view);
    return code;
}

/* The files of a full or compressed folder do not fit into an image of its quota. */
static enum atl_code fit_image(struct storage_copy *copy, int folder)
{
    const uint64_t bytes =
        atl_volid_image_bytes_for(copy->size_bytes, storage_folder_measure_for_image(folder));
    if (bytes == copy->size_bytes)
        return ATL_OK;
    copy->size_bytes = bytes;
    return copy->slot.device_bytes != 0 ? copy->driver->fit(copy->storage, &copy->slot, bytes, &copy->err)
                                        : ATL_OK;
}

/* Makes an image with the files of a folder. */
static enum atl_code pack_folder(struct storage_copy *copy, int folder,
                                 const struct storage_folder_copy *control)
{
    struct stat root;
    ATL_TRY(fit_image(copy, folder));
    if (fstat(folder, &root) != 0 ||
        (copy->slot.device_bytes == 0 && ftruncate(copy->slot.fd, (off_t)copy->size_bytes) != 0))
        return storage_folder_copy_fail(&copy->err, copy->slot.volume.name);
    const struct storage_fs_options fs = {.filesystem = "ext4", .root_id = root.st_uid, .content_fd = folder};
    return storage_make_file_system(copy->slot.fd, &fs, copy->slot.device_bytes == 0 || copy->slot.is_zeroed,
                                    control, &copy->err);
}

/* Copies the files of an image. Its empty lost+found would belong to no user of the container. */
static enum atl_code unpack_image(struct storage_copy *copy, int image)
{
    ATL_CLOSE_AT_EXIT int folder = -1;
    struct statvfs space;
    ATL_TRY(files_mount_image(image, &folder, &copy->err));
    if (fstatvfs(folder, &space) != 0)
        return storage_folder_copy_fail(&copy->err, NULL);
    struct storage_folder_copy folder_copy = {.cancel = &copy->cancel,
                                              .progress = &copy->progress,
                                              .total_bytes =
                                                  (space.f_blocks - space.f_bfree) * space.f_frsize,
                                              .limit_bytes_s = copy->limit_bytes_s};
    ATL_TRY(copy->driver->check_copy(copy->storage, -1, folder_copy.total_bytes, &copy->err));
    ATL_TRY(storage_folder_copy(&folder_copy, folder, copy->slot.fd, &copy->err));
    (void)files_unlinkat(copy->slot.fd, "lost+found", AT_REMOVEDIR); /* only if it is empty */
    return ATL_OK;
}

static enum atl_code copy_data(struct storage_copy *copy, const struct storage_source *source)
{
    const struct clone_op *op = copy->op;
    enum storage_format format = op->volume.format;
    if (format != STORAGE_SUBVOL && copy->slot.volume.format == STORAGE_SUBVOL)
        return unpack_image(copy, source->fd);
    struct storage_folder_copy folder_copy = {.cancel = &copy->cancel,
                                              .progress = &copy->progress,
                                              .total_bytes = storage_folder_copy_measure(source->fd),
                                              .limit_bytes_s = copy->limit_bytes_s,
                                              .target_is_device = copy->slot.device_bytes != 0,
                                              .target_is_zeroed = copy->slot.is_zeroed};
    const bool is_device = op->volume.is_plain && format != STORAGE_SUBVOL;
    if (is_device)
        folder_copy.total_bytes = op->used_bytes;
    if (source->base_fd >= 0)
        folder_copy.total_bytes += storage_folder_copy_measure(source->base_fd);
    for (size_t i = 0; !op->volume.is_plain && i < source->lower_count; i++)
        folder_copy.total_bytes += storage_folder_copy_measure(source->lower_fds[i]);
    bool is_verbatim =
        format == copy->slot.volume.format && (format == STORAGE_RAW || format == STORAGE_SUBVOL);
    ATL_TRY(copy->driver->check_copy(copy->storage, is_verbatim ? source->fd : -1, folder_copy.total_bytes,
                                     &copy->err));
    if (format == STORAGE_SUBVOL && !is_verbatim)
        return pack_folder(copy, source->fd, &folder_copy);
    if (is_device) /* its holes are read too */
        folder_copy.total_bytes = copy->size_bytes;
    return is_verbatim ? storage_folder_copy(&folder_copy, source->fd, copy->slot.fd, &copy->err)
                       : convert_image(copy, source);
}

static void clone_volume(struct storage_copy *copy)
{
    const struct clone_op *op = copy->op;
    if (op->is_native) {
        if (device_commit_clone(copy->storage, &copy->slot, &op->volume, op->snapshot, &copy->err) != ATL_OK)
            copy->driver->discard(copy->storage, &copy->slot);
        return;
    }
    struct storage_source source = {.fd = -1, .base_fd = -1, .lower_fds = (int[STORAGE_LAYERS_MAX]){0}};
    enum atl_code code = op->driver->open_source(op->storage, &op->volume, op->snapshot, &source, &copy->err);
    if (code == ATL_OK)
        code = copy_data(copy, &source);
    storage_source_close(&source);
    if (code == ATL_OK)
        code = copy->driver->commit(copy->storage, &copy->slot, &copy->err);
    if (code != ATL_OK)
        copy->driver->discard(copy->storage, &copy->slot);
}

/* A device gets its size before the copy, and the volume may have been resized since the snapshot. */
static enum atl_code measure_snapshot(const struct clone_op *op, uint64_t *size_bytes, struct atl_error *err)
{
    struct storage_source source = {.fd = -1, .base_fd = -1, .lower_fds = (int[STORAGE_LAYERS_MAX]){0}};
    enum atl_code code = op->driver->open_source(op->storage, &op->volume, op->snapshot, &source, err);
    const off_t end = code == ATL_OK && op->volume.format == STORAGE_RAW ? lseek(source.fd, 0, SEEK_END) : 0;
    if (source.image_bytes != 0)
        *size_bytes = source.image_bytes;
    if (end > 0)
        *size_bytes = (uint64_t)end;
    if (code == ATL_OK && source.snapshot != NULL)
        code = storage_snapshot_view_measure(source.fd, source.snapshot, size_bytes, err);
    storage_source_close(&source);
    return code;
}

/* The copy reports a source that cannot be opened. */
static bool has_plain_ext4(const struct clone_op *op)
{
    uint8_t head[STORAGE_EXT4_HEAD];
    struct storage_source source = {.fd = -1, .base_fd = -1};
    const bool is_read =
        op->driver->open_source(op->storage, &op->volume, op->snapshot, &source, NULL) == ATL_OK &&
        pread(source.fd, head, sizeof head, 0) == (ssize_t)sizeof head;
    storage_source_close(&source);
    return is_read && storage_image_is_plain_ext4(head);
}

/* A folder without a quota has no size for its image. */
static enum atl_code choose_size(struct storage_copy *copy, struct atl_error *err)
{
    struct clone_op *op = copy->op;
    struct storage_source source = {.fd = -1, .base_fd = -1};
    if (op->volume.format != STORAGE_SUBVOL || copy->size_bytes != 0 || !op->options.format_is_wish ||
        (copy->storage->formats & 1U << STORAGE_SUBVOL) != 0)
        return ATL_OK;
    const enum atl_code code = op->driver->open_source(op->storage, &op->volume, op->snapshot, &source, err);
    if (code == ATL_OK)
        copy->size_bytes = op->options.size_bytes =
            atl_volid_image_bytes(storage_folder_measure_for_image(source.fd));
    storage_source_close(&source);
    return code;
}

/* The volume of a container keeps its size: as a folder if the storage has quotas, and otherwise as an image.
 */
static enum atl_code choose_kind(struct storage_copy *copy, bool *ret_changes, struct atl_error *err)
{
    struct clone_op *op = copy->op;
    struct storage_usage usage = {0};
    const bool is_folder = op->volume.format == STORAGE_SUBVOL;
    const bool may_change = is_folder || (op->prefers_folder && op->volume.format == STORAGE_RAW &&
                                          (copy->storage->formats & 1U << STORAGE_SUBVOL) != 0);
    if (!may_change || copy->size_bytes == 0 || !op->options.format_is_wish)
        return ATL_OK;
    ATL_TRY(copy->driver->read_usage(copy->storage, &usage, err));
    *ret_changes = is_folder ? !usage.has_quotas : usage.has_quotas && has_plain_ext4(op);
    if (*ret_changes)
        op->options.format = storage_format_to_text(is_folder ? STORAGE_RAW : STORAGE_SUBVOL);
    return ATL_OK;
}

/* On btrfs and LVM-thin, a container's volume can be a snapshot that does not depend on its source. */
static bool can_share_blocks(const struct storage_copy *copy, const struct storage_plan *plan,
                             const struct storage_info *source)
{
    const struct clone_op *op = copy->op;
    if (strcmp(op->storage->id, copy->storage->id) != 0 || op->volume.format != plan->volume.format)
        return false;
    if (copy->storage->type->shares_blocks)
        return op->options.purpose == STORAGE_FOR_ROOTDIR || op->may_share_blocks;
    return storage_access_of(copy->storage) == STORAGE_SUBVOLUMES && op->volume.format == STORAGE_SUBVOL &&
           (op->snapshot != NULL || !source->holds_subvolumes);
}

static void prepare_clone(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    struct clone_op *op = copy->op;
    struct storage_info info = {0};
    struct storage_plan plan = {0};
    bool changes_kind = false;
    const enum storage_access access = storage_access_of(copy->storage);
    job->code = op->driver->inspect(op->storage, &op->volume, &info, &job->err);
    if (job->code == ATL_OK && op->snapshot != NULL &&
        (access == STORAGE_DEVICES || access == STORAGE_SUBVOLUMES))
        job->code = measure_snapshot(op, &info.size_bytes, &job->err);
    copy->size_bytes = op->options.size_bytes = info.size_bytes;
    op->used_bytes = info.used_bytes;
    if (job->code == ATL_OK)
        job->code = copy->driver->activate(copy->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = choose_size(copy, &job->err);
    if (job->code == ATL_OK)
        job->code = choose_kind(copy, &changes_kind, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_plan_alloc(copy->storage, &op->options, &plan, &job->err);
    if (job->code == ATL_OK && !changes_kind &&
        (plan.volume.format == STORAGE_SUBVOL) != (op->volume.format == STORAGE_SUBVOL))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "format", "cannot convert between a folder and an image");
    op->is_native = plan.is_streamed = plan.has_no_draft = can_share_blocks(copy, &plan, &info);
    if (job->code == ATL_OK)
        job->code = copy->driver->reserve(copy->storage, &plan, &copy->slot, &job->err);
}

static void on_clone_prepared(struct storage_job *job)
{
    struct storage_copy *copy = job->extra;
    auto reply = pb_storage_volume_job_new(&job->arena);
    pb_storage_volume_job_copy_job(reply, &job->arena, copy->id);
    pb_storage_volume_job_copy_volid(reply, &job->arena,
                                     storage_volume_to_text(&copy->slot.volume, &job->arena));
    job->output = &reply->base;
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->clone_pool, clone_volume, &job->err);
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}

static void describe_clone(struct storage_copy *copy, const struct storage_volume *volume,
                           const Atoll__Storage__V1__CopyVolumeRequest *params)
{
    struct clone_op *op = atl_arena_new(&copy->arena, struct clone_op);
    op->volume = *volume;
    op->storage = storage_config_find(&copy->config, volume->storage);
    op->driver = storage_driver_find(op->storage->type_name);
    op->snapshot = atl_arena_copy_text(&copy->arena, params->snapshot);
    op->prefers_folder = params->prefers_folder && strcmp(params->purpose, "rootdir") == 0;
    op->may_share_blocks = params->may_share_blocks;
    op->options = (struct storage_alloc_options){
        .vmid = params->vmid,
        .name = atl_arena_copy_text(&copy->arena, params->name),
        .purpose = strcmp(params->purpose, "rootdir") == 0 ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
        .format = params->format != NULL ? atl_arena_strdup(&copy->arena, params->format)
                                         : storage_format_to_text(volume->format),
        .format_is_wish = params->format == NULL};
    uint64_t limit = storage_bandwidth_limit(op->storage, STORAGE_CLONING, params->bwlimit_kib_s * 1024);
    copy->limit_bytes_s = storage_bandwidth_limit(copy->storage, STORAGE_CLONING, limit);
    copy->import_vmid = params->vmid;
    copy->op = op;
}

void storage_rpc_copy(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__CopyVolumeRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job == NULL)
        return;
    enum storage_content content = strcmp(params->purpose, "rootdir") == 0 ? STORAGE_ROOTDIR : STORAGE_IMAGES;
    if (storage_job_storage(job, params->storage, content) == ATL_OK)
        job->extra = storage_copy_new(job->agent, params->storage, &job->err);
    if (job->extra == NULL) {
        storage_job_fail(job);
        return;
    }
    describe_clone(job->extra, &job->volume, params);
    job->finish = on_clone_prepared;
    storage_job_submit(job, prepare_clone);
}

/* --- Template and Link --- */

static void make_base(struct storage_job *job)
{
    struct storage_volume base;
    job->code = storage_volume_as_base(&job->volume, &base, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->make_base(job->storage, &job->volume, &base, &job->err);
    if (job->code == ATL_OK)
        storage_job_describe(job, &base, false);
}

void storage_rpc_template(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__PathRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job == NULL)
        return;
    const struct storage_use *use = job->volume.base ? NULL : storage_job_find_use(job, false);
    if (use == NULL) {
        storage_job_submit(job, make_base);
        return;
    }
    job->code =
        atl_fail(&job->err, ATL_E_STATE, NULL, "guest %u also uses '%s'", use->guest->vmid, params->volid);
    storage_job_fail(job);
}

static void link_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__LinkRequest *params = (const void *)job->input;
    struct storage_volume clone = {0};
    struct storage_info info = {0};
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code != ATL_OK)
        return;
    if (job->driver->locate(job->storage, &job->volume, &job->arena).linkable)
        job->code = job->driver->link(job->storage, &job->volume, params->vmid, &clone, &info, &job->err);
    else
        job->code = atl_fail(&job->err, ATL_E_INVALID, "volid",
                             ATL_CODED("no-linked-clones", "'%s' cannot have linked clones"), params->volid);
    if (job->code == ATL_OK)
        job->output = &storage_volume_info_new(&job->arena, job->storage, &clone, &info, false)->base;
}

void storage_rpc_link(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__LinkRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job != NULL)
        storage_job_submit(job, link_volume);
}

/* --- Rename --- */

static enum atl_code choose_name(struct storage_job *job, struct storage_volume *ret_volume)
{
    const Atoll__Storage__V1__RenameRequest *params = (const void *)job->input;
    const struct storage_volume *volume = &job->volume;
    if (params->to != NULL) {
        ATL_TRY(storage_volume_parse(params->to, "to", ret_volume, &job->err));
        if (ret_volume->vmid != params->vmid || ret_volume->format != volume->format || ret_volume->base ||
            strcmp(ret_volume->storage, volume->storage) != 0)
            return atl_fail(&job->err, ATL_E_INVALID, "to", "'%s' cannot become '%s'", params->volid,
                            params->to);
        return ATL_OK;
    }
    struct storage_plan plan = {.volume = *volume, .next_free = true};
    struct storage_volume base;
    plan.volume.vmid = params->vmid;
    enum atl_code code = job->driver->find_name(job->storage, &plan, &job->err);
    *ret_volume = plan.volume;
    if (code == ATL_OK && storage_volume_parse_name(volume->parent, NULL, &base, NULL) == ATL_OK)
        code = storage_volume_link(&base, &plan.volume, ret_volume, &job->err);
    return code;
}

static void rename_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__RenameRequest *params = (const void *)job->input;
    struct storage_volume to = {0};
    job->code = job->volume.base
                    ? atl_fail(&job->err, ATL_E_INVALID, "volid", "a base volume cannot change its owner")
                    : choose_name(job, &to);
    if (job->code == ATL_OK && !params->dry_run)
        job->code = job->driver->rename(job->storage, &job->volume, &to, &job->err);
    if (job->code != ATL_OK)
        return;
    auto reply = pb_storage_rename_reply_new(&job->arena);
    pb_storage_rename_reply_copy_volid(reply, &job->arena, storage_volume_to_text(&to, &job->arena));
    job->output = &reply->base;
}

void storage_rpc_rename(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__RenameRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job != NULL)
        storage_job_submit(job, rename_volume);
}
