/* Alloc of volume.proto. A preallocation that takes long continues as a job. */
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/device.h"
#include "drivers/dir_templates.h"
#include "transfer/copy_job.h"
#include "volumes/scratch.h"
#include "worker/worker.h"

constexpr int THIN_TEMPLATE_GIB_MAX = 256;

struct alloc_op {
    struct storage_plan plan;
    struct storage_fs_options fs;
    struct storage_copy *copy; /* NULL: the request does all the work */
};

static enum storage_purpose purpose_of(const char *text)
{
    if (strcmp(text, "rootdir") == 0)
        return STORAGE_FOR_ROOTDIR;
    return strcmp(text, "cloudinit") == 0 ? STORAGE_FOR_CLOUDINIT : STORAGE_FOR_IMAGES;
}

static Atoll__Storage__V1__AllocatedVolume *describe(struct storage_job *job,
                                                     const struct storage_volume *volume, uint64_t size_bytes)
{
    auto reply = pb_storage_allocated_volume_new(&job->arena);
    reply->volid = atl_arena_strdup(&job->arena, storage_volume_to_text(volume, &job->arena));
    reply->path = atl_arena_strdup(&job->arena, storage_volume_path(job->storage, volume, &job->arena));
    reply->format = atl_arena_strdup(&job->arena, storage_format_to_text(volume->format));
    reply->size_bytes = size_bytes;
    job->output = &reply->base;
    return reply;
}

/* A file server may refuse it. The container's root then cannot write to the folder itself. */
static void give_folder(struct storage_job *job, const struct storage_volume *volume, uint32_t root_id)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    if (volume->format == STORAGE_SUBVOL && root_id != 0 &&
        job->driver->open(job->storage, volume, &fd, NULL) == ATL_OK)
        (void)files_chown(fd, "", root_id, root_id);
}

static void allocate_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__AllocRequest *request = (const void *)job->input;
    const struct alloc_op *op = job->extra;
    struct storage_volume volume = op->plan.volume;
    struct storage_info info;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->alloc(job->storage, &op->plan, &op->fs, &volume, &job->err);
    if (job->code == ATL_OK)
        give_folder(job, &volume, op->fs.root_id);
    if (job->code == ATL_OK || (job->code == ATL_E_EXISTS && request->keep))
        job->code = job->driver->inspect(job->storage, &volume, &info, &job->err);
    if (job->code == ATL_OK)
        (void)describe(job, &volume, info.size_bytes);
}

/* --- from an unpacked template --- */

static void allocate_for_template(struct storage_job *job)
{
    const Atoll__Storage__V1__AllocRequest *request = (const void *)job->input;
    struct alloc_op *op = job->extra;
    struct storage_worker_call call = {.template_key = request->template_key, .arena = &job->arena};
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = device_alloc_for_template(job->storage, &op->plan, &call, &job->err);
    if (job->code != ATL_OK)
        return;
    uint64_t size_bytes =
        call.reply->n_volumes > 0 ? call.reply->volumes[0]->size_bytes : op->plan.size_bytes;
    bool existed = false;
    if (op->fs.filesystem != NULL && !call.reply->is_filled)
        job->code =
            device_format_staging(job->storage, call.reply->path ?: "", &op->fs, &size_bytes, &job->err);
    if (job->code != ATL_OK) {
        (void)job->driver->remove(job->storage, &op->plan.volume, &existed, NULL);
        return;
    }
    Atoll__Storage__V1__AllocatedVolume *reply = describe(job, &op->plan.volume, size_bytes);
    pb_storage_allocated_volume_set_is_filled(reply, call.reply->is_filled);
    reply->staging_path = call.reply->path;
}

static void publish_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__PublishRequest *request = (const void *)job->input;
    struct storage_worker_call call = {.verb = ATL_VERB_PUBLISH,
                                       .volume = job->volume.file,
                                       .template_key = request->template_key,
                                       .size_bytes = storage_size_round(request->size_bytes)};
    job->code = storage_manages(job->storage, &job->volume)
                    ? storage_worker_call(job->storage, &call, &job->err)
                    : dir_publish_template(job->storage, &job->volume, request->template_key, &job->err);
    job->output = &pb_storage_release_reply_new(&job->arena)->base;
}

void storage_rpc_publish(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__PublishRequest *params)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &params->base, params->volid);
    if (job != NULL)
        storage_job_submit(job, publish_volume);
}

/* --- as a job --- */

static void fill_volume(struct storage_copy *copy)
{
    const struct storage_folder_copy control = {.cancel = &copy->cancel, .progress = &copy->progress};
    if (copy->driver->fill(copy->storage, &copy->slot, copy->size_bytes, copy->op, &control, &copy->err) !=
            ATL_OK ||
        copy->driver->commit(copy->storage, &copy->slot, &copy->err) != ATL_OK)
        copy->driver->discard(copy->storage, &copy->slot);
}

static void copy_kept_image(struct storage_copy *copy)
{
    struct storage_folder_copy control = {.cancel = &copy->cancel,
                                          .progress = &copy->progress,
                                          .total_bytes = storage_folder_copy_measure(copy->source)};
    const enum atl_code code = storage_folder_copy_data(&control, copy->source, copy->slot.fd, &copy->err);
    if (code != ATL_OK || copy->driver->commit(copy->storage, &copy->slot, &copy->err) != ATL_OK)
        copy->driver->discard(copy->storage, &copy->slot);
}

static void reserve_volume(struct storage_job *job)
{
    const struct alloc_op *op = job->extra;
    struct storage_copy *copy = op->copy;
    job->code = copy->driver->activate(copy->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = copy->driver->reserve(copy->storage, &op->plan, &copy->slot, &job->err);
}

static void on_reserved(struct storage_job *job)
{
    struct storage_copy *copy = ((struct alloc_op *)job->extra)->copy;
    if (job->code == ATL_OK) {
        if (copy->slot.device_bytes != 0)
            copy->size_bytes = copy->slot.device_bytes;
        Atoll__Storage__V1__AllocatedVolume *reply = describe(job, &copy->slot.volume, copy->size_bytes);
        pb_storage_allocated_volume_copy_job(reply, &job->arena, copy->id);
        pb_storage_allocated_volume_set_is_filled(reply, copy->source >= 0);
        job->code = storage_copy_start(copy, job->agent->clone_pool,
                                       reply->is_filled ? copy_kept_image : fill_volume, &job->err);
    }
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}

static void start_job(struct storage_job *job, struct alloc_op *op, void (*reserve)(struct storage_job *job),
                      void (*finish)(struct storage_job *job))
{
    op->copy = storage_copy_new(job->agent, job->storage->id, &job->err);
    if (op->copy == NULL) {
        job->code = job->err.code;
        storage_job_fail(job);
        return;
    }
    struct storage_fs_options *fs = atl_arena_new(&op->copy->arena, struct storage_fs_options);
    fs->filesystem = atl_arena_copy_text(&op->copy->arena, op->fs.filesystem);
    fs->root_id = op->fs.root_id;
    op->copy->op = fs;
    op->copy->size_bytes = op->plan.size_bytes;
    op->copy->import_vmid = op->plan.volume.vmid;
    job->finish = finish;
    storage_job_submit(job, reserve);
}

/* --- an image from an unpacked template --- */

static void allocate_with_staging(struct storage_job *job)
{
    const struct alloc_op *op = job->extra;
    struct storage_volume volume;
    bool existed = false;
    job->code = job->driver->alloc(job->storage, &op->plan, NULL, &volume, &job->err);
    if (job->code != ATL_OK)
        return;
    job->code = dir_stage_template(job->storage, &volume, op->plan.size_bytes, &op->fs, &job->err);
    if (job->code != ATL_OK) {
        (void)job->driver->remove(job->storage, &volume, &existed, NULL);
        return;
    }
    pb_storage_allocated_volume_copy_staging_path(describe(job, &volume, op->plan.size_bytes), &job->arena,
                                                  dir_staging_path(job->storage, &volume, &job->arena));
}

static void reserve_for_template(struct storage_job *job)
{
    const Atoll__Storage__V1__AllocRequest *request = (const void *)job->input;
    const struct alloc_op *op = job->extra;
    struct storage_copy *copy = op->copy;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code != ATL_OK)
        return;
    copy->source = dir_open_template(job->storage, request->template_key, op->plan.size_bytes);
    if (copy->source < 0)
        allocate_with_staging(job);
    else
        job->code = copy->driver->reserve(copy->storage, &op->plan, &copy->slot, &job->err);
}

static void on_reserved_for_template(struct storage_job *job)
{
    struct storage_copy *copy = ((struct alloc_op *)job->extra)->copy;
    if (copy->source >= 0) {
        on_reserved(job);
        return;
    }
    storage_copy_abandon(copy);
    storage_job_end(job);
}

/* A preallocation takes long, and so does a device that must be zeroed or formatted. */
static bool takes_long(const struct storage_definition *storage, const struct alloc_op *op)
{
    struct storage_usage usage = {0};
    if (!storage_manages(storage, &op->plan.volume))
        return storage_plan_step(storage, op->plan.volume.format, op->plan.size_bytes) < op->plan.size_bytes;
    return op->fs.filesystem != NULL ||
           !(op->plan.may_be_dirty || (storage_health_peek(storage, &usage) && usage.is_zeroed));
}

/* mkfs has a time limit here, which a huge thin volume could exceed. */
static bool worker_keeps_templates(const struct storage_definition *storage, const struct alloc_op *op)
{
    if (op->plan.volume.format == STORAGE_SUBVOL)
        return storage_access_of(storage) == STORAGE_SUBVOLUMES;
    return storage->type->keeps_images && storage_access_of(storage) == STORAGE_DEVICES &&
           op->fs.filesystem != NULL && op->plan.size_bytes <= (uint64_t)THIN_TEMPLATE_GIB_MAX << 30;
}

void storage_rpc_alloc(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__AllocRequest *params)
{
    struct storage_job *job = storage_job_new(agent, request, &params->base, NULL);
    if (job == NULL)
        return;
    if (strcmp(params->purpose, "scratch") == 0) {
        storage_alloc_scratch(job);
        return;
    }
    struct storage_alloc_options options = {.vmid = params->vmid,
                                            .purpose = purpose_of(params->purpose),
                                            .format = params->format,
                                            .name = params->name,
                                            .size_bytes = params->size_bytes,
                                            .format_is_wish = params->format_is_wish};
    struct alloc_op *op = atl_arena_new(&job->arena, struct alloc_op);
    op->fs = (struct storage_fs_options){.filesystem = params->filesystem, .root_id = params->root_id};
    job->extra = op;
    if (storage_job_storage(job, params->storage,
                            options.purpose == STORAGE_FOR_ROOTDIR ? STORAGE_ROOTDIR : STORAGE_IMAGES) ==
        ATL_OK)
        job->code = storage_plan_alloc(job->storage, &options, &op->plan, &job->err);
    op->plan.may_be_dirty = params->may_be_dirty;
    if (job->code == ATL_OK && params->filesystem != NULL && op->plan.volume.format != STORAGE_RAW)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "filesystem",
                             "only raw volumes can be formatted with a file system");
    if (job->code == ATL_OK && !params->takes_job)
        storage_job_expect_zeros(job, op->plan.size_bytes);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else if (params->template_key != NULL && worker_keeps_templates(job->storage, op))
        storage_job_submit(job, allocate_for_template);
    else if (params->template_key != NULL && params->filesystem != NULL && params->takes_job &&
             dir_keeps_templates(job->storage) && !storage_copies_are_busy(agent->copies))
        start_job(job, op, reserve_for_template, on_reserved_for_template);
    else if (params->takes_job && !params->keep && takes_long(job->storage, op))
        start_job(job, op, reserve_volume, on_reserved);
    else
        storage_job_submit(job, allocate_volume);
}
