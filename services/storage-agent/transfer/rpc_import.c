/* Imports: copies of images into new volumes; see volume.proto. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/bin.h"
#include "import/import.h"
#include "tools/run.h"
#include "tools/source.h"
#include "transfer/copy_job.h"

/* --- copying, in a thread --- */

/* copy->op, in its arena. */
struct origin {
    const char *storage;          /* NULL: the source is a path */
    struct storage_foreign *disk; /* NULL: the source is an image of its own */
    const char *name;             /* of the source, for qemu-img */
};

static const char whole_file[] = "/proc/self/fd/3";

/* Returns the storage for a temporary file, or NULL. */
static const struct storage_definition *scratch_storage(const struct storage_copy *copy)
{
    const struct origin *origin = copy->op;
    if (copy->slot.device_bytes == 0)
        return copy->storage;
    return origin->storage != NULL ? storage_config_find(&copy->config, origin->storage) : NULL;
}

/* Replaces the source by its unpacked content, which goes into `scratch`. */
static enum atl_code unpack_source(struct storage_copy *copy, struct storage_slot *scratch,
                                   struct atl_error *err)
{
    struct origin *origin = copy->op;
    struct storage_usage usage = {0};
    enum storage_format named = STORAGE_RAW;
    atl_assert(copy->storage != NULL);
    const struct storage_definition *storage = scratch_storage(copy);
    if (storage == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "storage '%s' has no room for an unpacked file; unpack it first", copy->storage->id);
    enum atl_code code = storage_driver_find(storage->type_name)->read_usage(storage, &usage, err);
    if (code == ATL_OK)
        code = storage_driver_dir.receive(storage, scratch, err);
    const struct storage_unpack unpack = {.program = storage_format_to_text(copy->source_format),
                                          .from = copy->source,
                                          .offset = origin->disk != NULL ? origin->disk->offset : 0,
                                          .to = scratch->fd,
                                          /* leave half for the volume */
                                          .free_bytes = (usage.avail_bytes + storage_bin_bytes(storage)) / 2,
                                          .limit_bytes_s = copy->limit_bytes_s,
                                          .cancel = &copy->cancel};
    if (code == ATL_OK)
        code = storage_source_unpack(&unpack, err);
    if (code != ATL_OK)
        return code;
    storage_close_fd(&copy->source);
    copy->source = ATL_STEAL_FD(scratch->fd);
    origin->name = whole_file;
    char *ending = strrchr(copy->probed_name, '.');
    if (ending != NULL && storage_format_of_name(STORAGE_IMPORT, copy->probed_name, &named) &&
        storage_format_is_compressed(named))
        *ending = '\0';
    uint64_t size_bytes = 0;
    ATL_TRY(storage_source_probe(copy->source, copy->probed_name, &copy->source_format, &size_bytes, err));
    if (storage_format_is_compressed(copy->source_format))
        return atl_fail(err, ATL_E_INVALID, NULL, "the file is compressed twice; unpack it first");
    if (copy->driver->fit == NULL)
        return ATL_OK;
    return copy->driver->fit(copy->storage, &copy->slot, size_bytes, err);
}

/* qemu-img convert reads zeroes past the end of a truncated file and reports success. */
static enum atl_code check_complete(struct storage_copy *copy, struct atl_error *err)
{
    if (copy->probed_name == NULL ||
        (copy->source_format != STORAGE_QCOW2 && copy->source_format != STORAGE_VMDK))
        return ATL_OK;
    struct atl_error cause = {0};
    const struct atl_qemu_img job = {.command = ATL_IMG_CHECK,
                                     .image = ((const struct origin *)copy->op)->name,
                                     .format = storage_format_to_text(copy->source_format)};
    const struct storage_run run = {.qemu_img = &job,
                                    .fds = &copy->source,
                                    .fd_count = 1,
                                    .cancel = &copy->cancel,
                                    .good_status = ATL_IMG_ONLY_LEAKS};
    enum atl_code code = storage_run(&run, &cause);
    if (code == ATL_OK)
        return ATL_OK;
    if (code != ATL_E_IO)
        return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    return atl_fail(err, code, NULL, "'%s': the image is damaged, truncated or in use: %s", copy->probed_name,
                    cause.text);
}

static enum atl_code convert_image(struct storage_copy *copy, struct atl_error *err)
{
    struct atl_qemu_img job = storage_copy_conversion(copy);
    job.image = ((const struct origin *)copy->op)->name;
    job.format = copy->source_format == STORAGE_VHD ? "vpc" : storage_format_to_text(copy->source_format);

    const int fds[] = {copy->source, copy->slot.fd};
    struct storage_run run = {
        .qemu_img = &job, .fds = fds, .fd_count = 2, .cancel = &copy->cancel, .progress = &copy->progress};
    return storage_run(&run, err);
}

/* A conversion unpacks every cluster of a cloud image, which takes many seconds. A copy shares or streams
 * them. */
static enum atl_code fill_volume(struct storage_copy *copy, struct atl_error *err)
{
    if (copy->source_format != STORAGE_QCOW2 || copy->slot.volume.format != STORAGE_QCOW2 ||
        copy->slot.device_bytes != 0 || copy->probed_name == NULL ||
        ((const struct origin *)copy->op)->disk != NULL || !storage_source_is_trusted(copy->source) ||
        !storage_source_is_plain_qcow2(copy->source))
        return convert_image(copy, err);
    struct storage_folder_copy control = {.cancel = &copy->cancel,
                                          .progress = &copy->progress,
                                          .total_bytes = storage_folder_copy_measure(copy->source),
                                          .limit_bytes_s = copy->limit_bytes_s,
                                          .bypasses_cache = true};
    return storage_folder_copy_data(&control, copy->source, copy->slot.fd, err);
}

static enum atl_code measure_volume(struct storage_copy *copy, struct atl_error *err)
{
    struct storage_image image = {0};
    struct stat st;
    copy->size_bytes = copy->slot.device_bytes;
    if (copy->size_bytes != 0)
        return ATL_OK;
    if (fstat(copy->slot.fd, &st) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the new volume: %s", strerror(errno));
    ATL_TRY(storage_read_image(copy->slot.fd, copy->slot.volume.format, &image, err));
    copy->size_bytes = image.size_bytes != 0 ? image.size_bytes : (uint64_t)st.st_size;
    return ATL_OK;
}

static void import_image(struct storage_copy *copy)
{
    struct storage_slot scratch = {.fd = -1};
    struct origin *origin = copy->op;
    struct storage_feed feed = {.disk = origin->disk, .cancel = &copy->cancel};
    enum atl_code code =
        origin->disk != NULL ? storage_feed_start(&feed, &copy->source, &origin->name, &copy->err) : ATL_OK;
    if (code == ATL_OK && storage_format_is_compressed(copy->source_format))
        code = unpack_source(copy, &scratch, &copy->err);
    if (code == ATL_OK)
        code = check_complete(copy, &copy->err);
    if (code == ATL_OK)
        code = fill_volume(copy, &copy->err);
    storage_close_fd(&copy->source);
    if (origin->disk != NULL)
        code = storage_feed_finish(&feed, code, &copy->err);
    if (scratch.temporary[0] != '\0')
        storage_driver_dir.discard(scratch_storage(copy), &scratch);
    if (code == ATL_OK)
        code = measure_volume(copy, &copy->err);
    if (code == ATL_OK)
        code = copy->driver->commit(copy->storage, &copy->slot, &copy->err);
    if (code != ATL_OK)
        copy->driver->discard(copy->storage, &copy->slot);
}

/* --- starting --- */

struct import_op {
    const Atoll__Storage__V1__ImportRequest *request;
    const struct storage_definition *source_storage; /* NULL: source is a path */
    const struct storage_driver *source_driver;
    struct storage_volume source;
    struct storage_alloc_options options;
    struct storage_copy *copy;
};

static enum atl_code open_source(const struct import_op *import_op, struct storage_copy *copy,
                                 struct atl_error *err)
{
    if (import_op->source_storage != NULL)
        return import_op->source_driver->open(import_op->source_storage, &import_op->source, &copy->source,
                                              err);
    /* Follow links: the caller allows paths only for root, and device paths are often links. */
    copy->source = files_open(import_op->request->source, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (copy->source < 0)
        return atl_fail(err, ATL_E_ABSENT, "source", "cannot open '%s': %s", import_op->request->source,
                        strerror(errno));
    return ATL_OK;
}

/* Never probe a guest disk, because the guest controls its content. A block device may be a guest disk. */
static bool has_fixed_format(const struct import_op *import_op, bool is_device,
                             enum storage_format *ret_format)
{
    if (import_op->request->source_format != NULL)
        return storage_format_from_text(import_op->request->source_format, ret_format);
    if (import_op->source_storage != NULL) {
        *ret_format = import_op->source.format;
        return import_op->source.content == STORAGE_IMAGES;
    }
    if (is_device && (!storage_format_of_name(STORAGE_IMAGES, import_op->request->source, ret_format)))
        *ret_format = STORAGE_RAW;
    return is_device || storage_path_is_guest_disk(import_op->request->source, ret_format);
}

static enum atl_code read_source(const struct import_op *import_op, struct storage_copy *copy,
                                 struct atl_error *err)
{
    const char *name = import_op->request->source;
    struct atl_error cause = {0};
    struct stat st;
    if (fstat(copy->source, &st) < 0 || (!S_ISREG(st.st_mode) && !S_ISBLK(st.st_mode)))
        return atl_fail(err, ATL_E_INVALID, "source", "'%s' is neither a file nor a block device", name);
    if (has_fixed_format(import_op, S_ISBLK(st.st_mode), &copy->source_format))
        return storage_copy_read_source(copy, name, err);
    copy->probed_name = atl_arena_strdup(&copy->arena, name);
    if (storage_source_probe(copy->source, name, &copy->source_format, &copy->size_bytes, &cause) != ATL_OK)
        return atl_fail(err, cause.code, "source", "'%s': %s", name, cause.text);
    return ATL_OK;
}

static enum atl_code open_foreign_disk(struct storage_copy *copy, struct storage_foreign *disk,
                                       struct atl_error *err)
{
    const enum atl_code code = storage_foreign_open(disk, &copy->source, err);
    copy->source_format = disk->format;
    copy->size_bytes = disk->size_bytes;
    copy->probed_name = atl_arena_copy_text(&copy->arena, disk->member);
    return code;
}

static void prepare_import(struct storage_job *job)
{
    struct import_op *import_op = job->extra;
    struct storage_copy *copy = import_op->copy;
    struct origin *origin = copy->op;
    struct storage_plan plan;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = origin->disk != NULL ? open_foreign_disk(copy, origin->disk, &job->err)
                                         : open_source(import_op, copy, &job->err);
    if (job->code == ATL_OK && origin->disk == NULL)
        job->code = read_source(import_op, copy, &job->err);
    copy->limit_bytes_s =
        storage_bandwidth_limit(copy->storage, STORAGE_CLONING,
                                storage_bandwidth_limit(import_op->source_storage, STORAGE_CLONING, 0));
    import_op->options.size_bytes = copy->size_bytes;
    if (import_op->source_storage != NULL)
        origin->storage = atl_arena_strdup(&copy->arena, import_op->source_storage->id);
    if (job->code == ATL_OK)
        job->code = storage_plan_alloc(copy->storage, &import_op->options, &plan, &job->err);
    if (job->code == ATL_OK)
        job->code = copy->driver->reserve(copy->storage, &plan, &copy->slot, &job->err);
}

static void answer_start(struct storage_job *job, struct storage_copy *copy)
{
    auto reply = pb_storage_import_reply_new(&job->arena);
    reply->job = copy->id;
    reply->volid = atl_arena_strdup(&job->arena, storage_volume_to_text(&copy->slot.volume, &job->arena));
    reply->path =
        atl_arena_strdup(&job->arena, storage_volume_path(copy->storage, &copy->slot.volume, &job->arena));
    reply->size_bytes = ((const struct import_op *)job->extra)->options.size_bytes;
    job->output = &reply->base;
}

static void on_import_prepared(struct storage_job *job)
{
    struct storage_copy *copy = ((struct import_op *)job->extra)->copy;
    if (job->code == ATL_OK)
        job->code = storage_copy_start(copy, job->agent->copy_pool, import_image, &job->err);
    if (job->code != ATL_OK) {
        storage_copy_abandon(copy);
        storage_job_fail(job);
        return;
    }
    answer_start(job, copy);
    storage_job_end(job);
}

/* The copy outlives the job, so a disk of another hypervisor refers to the copy's configuration. */
static enum atl_code create_copy(struct storage_job *job, struct import_op *import_op)
{
    struct storage_copy *copy = storage_copy_new(job->agent, import_op->request->storage, &job->err);
    if (copy == NULL)
        return job->err.code;
    struct origin *origin = atl_arena_new(&copy->arena, struct origin);
    origin->name = whole_file;
    copy->op = origin;
    copy->import_vmid = import_op->request->vmid;
    import_op->copy = copy;
    if (!storage_foreign_is_disk(&job->config, import_op->request->source))
        return ATL_OK;
    origin->disk = atl_arena_new(&copy->arena, struct storage_foreign);
    origin->disk->arena = &copy->arena;
    origin->disk->volid = atl_arena_strdup(&copy->arena, import_op->request->source);
    const enum atl_code code =
        storage_foreign_find_disk(origin->disk, &copy->config, job->agent->node, &job->err);
    import_op->source_storage = origin->disk->storage;
    if (code != ATL_OK)
        storage_copy_abandon(copy);
    return code;
}

void storage_rpc_import(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__ImportRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    struct import_op *import_op = atl_arena_new(&job->arena, struct import_op);
    import_op->request = params;
    import_op->options =
        (struct storage_alloc_options){.vmid = params->vmid, .format = params->format, .name = params->name};
    if (params->source[0] != '/' && !storage_foreign_is_disk(&job->config, params->source) &&
        storage_job_volume(job, NULL, params->source, "source") == ATL_OK) {
        import_op->source = job->volume;
        import_op->source_storage = job->storage;
        import_op->source_driver = job->driver;
        if (import_op->source.content != STORAGE_IMPORT && import_op->source.content != STORAGE_IMAGES &&
            import_op->source.content != STORAGE_ISO)
            job->code =
                atl_fail(&job->err, ATL_E_INVALID, "source", "'%s' is not a disk image", params->source);
    }
    if (job->code == ATL_OK)
        job->code = storage_job_storage(job, params->storage, STORAGE_IMAGES);
    if (job->code == ATL_OK)
        job->code = create_copy(job, import_op);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    job->extra = import_op;
    job->finish = on_import_prepared;
    storage_job_submit(job, prepare_import);
}
