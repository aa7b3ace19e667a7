/* The job of BinVolumes.Overwrite, which writes a copy from the bin back into its volume. */
#include <fcntl.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/chain.h"
#include "drivers/bin_volume.h"
#include "tools/run.h"
#include "transfer/copy_job.h"
#include "volumes/bin.h"

/* QEMU sees the writes, so the dirty bitmaps of the image stay right. */
static enum atl_code overwrite_image(struct storage_copy *copy, const struct storage_source *source,
                                     const struct storage_source *target)
{
    struct atl_arena *arena = &copy->arena;
    int fds[4 + STORAGE_LAYERS_MAX] = {target->fd, source->fd};
    unsigned int fd_count = 2;
    const char *backing = storage_source_add_backing(target, fds, &fd_count, arena);
    const struct atl_qemu_img job = {
        .command = ATL_IMG_CONVERT,
        .image = atl_arena_format(arena, "json:%s", storage_image_options(STORAGE_QCOW2, 4, "", arena)),
        .target = atl_arena_format(arena, "json:%s", storage_image_options(STORAGE_QCOW2, 3, backing, arena)),
        .target_format = "qcow2",
        .target_exists = true,
        .reports_progress = true};
    const struct storage_run run = {.qemu_img = &job,
                                    .fds = fds,
                                    .fd_count = fd_count,
                                    .writes_first = true,
                                    .cancel = &copy->cancel,
                                    .progress = &copy->progress};
    ATL_TRY(storage_run(&run, &copy->err));
    return fsync(target->fd) == 0 ? ATL_OK : storage_folder_copy_fail(&copy->err, copy->slot.volume.name);
}

/* Writes only what differs, so the volume shares the rest with its snapshots as before. */
static enum atl_code overwrite_bytes(struct storage_copy *copy, int source, int target)
{
    const struct storage_volume *volume = &copy->slot.volume;
    const bool is_folder = volume->format == STORAGE_SUBVOL;
    const bool is_device = volume->is_plain && !is_folder;
    struct storage_folder_copy folder_copy = {.cancel = &copy->cancel,
                                              .progress = &copy->progress,
                                              .total_bytes = is_device ? copy->size_bytes
                                                                       : storage_folder_copy_measure(source),
                                              .target_is_device = is_device};
    ATL_CLOSE_AT_EXIT int writable =
        files_reopen(target, O_CLOEXEC | (is_folder ? O_RDONLY | O_DIRECTORY : O_RDWR));
    if (writable < 0)
        return files_fail(&copy->err, "cannot open", volume->name);
    ATL_TRY(storage_folder_copy(&folder_copy, source, writable, &copy->err));
    return (is_folder ? syncfs : fsync)(writable) == 0 ? ATL_OK
                                                       : files_fail(&copy->err, "cannot write", volume->name);
}

static enum atl_code overwrite_volume(struct storage_copy *copy)
{
    const struct storage_driver *driver = copy->driver;
    const struct storage_volume *kept = copy->op;
    const struct storage_volume *volume = &copy->slot.volume;
    ATL_CLEANUP(storage_source_close) struct storage_source source = {.fd = -1, .base_fd = -1};
    int lower_fds[STORAGE_LAYERS_MAX] = {};
    ATL_CLEANUP(storage_source_close)
    struct storage_source target = {.fd = -1, .base_fd = -1, .lower_fds = lower_fds};
    struct storage_info former = {};
    struct storage_info present = {};
    ATL_TRY(driver->activate(copy->storage, &copy->err));
    ATL_TRY(driver->inspect(copy->storage, kept, &former, &copy->err));
    ATL_TRY(driver->inspect(copy->storage, volume, &present, &copy->err));
    copy->size_bytes = former.size_bytes;
    if (present.size_bytes != 0 && former.size_bytes > present.size_bytes)
        ATL_TRY(driver->grow(copy->storage, volume, former.size_bytes, &(uint64_t){}, &copy->err));

    ATL_TRY(driver->open_source(copy->storage, kept, NULL, &source, &copy->err));
    ATL_TRY(driver->open_source(copy->storage, volume, NULL, &target, &copy->err));
    return volume->format == STORAGE_QCOW2 ? overwrite_image(copy, &source, &target)
                                           : overwrite_bytes(copy, source.fd, target.fd);
}

static void run_overwrite(struct storage_copy *copy)
{
    copy->err.code = overwrite_volume(copy);
}

void storage_rpc_overwrite(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__BinRequest *in)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &in->base, in->volume->original ?: "");
    struct storage_volume kept;
    if (job == NULL)
        return;
    job->code = storage_bin_volume_of(in->volume, &kept, &job->err);
    if (job->code == ATL_OK &&
        (kept.format != job->volume.format || strcmp(kept.storage, job->volume.storage) != 0))
        job->code = atl_fail(&job->err, ATL_E_STATE, NULL, "'%s' and its copy differ in their formats",
                             in->volume->original);
    struct storage_copy *copy =
        job->code == ATL_OK ? storage_copy_new(agent, job->volume.storage, &job->err) : NULL;
    if (copy == NULL) {
        storage_job_fail(job);
        return;
    }

    storage_copies_stop_streams(agent->copies, &job->volume, NULL);
    copy->op = atl_arena_copy(&copy->arena, &kept, sizeof kept);
    copy->title = "return of a former state";
    copy->import_vmid = job->volume.vmid;
    copy->slot.volume = job->volume;
    auto reply = pb_storage_volume_job_new(&job->arena);
    pb_storage_volume_job_copy_job(reply, &job->arena, copy->id);
    job->output = &reply->base;
    job->code = storage_copy_start(copy, agent->clone_pool, run_overwrite, &job->err);
    if (job->code != ATL_OK)
        storage_copy_abandon(copy);
    storage_job_end(job);
}
