/* Export and Import of atoll.local.v1.Storage: checks the request, and starts the task. */
#include <string.h>

#include "atoll/local/v1/local.msg.h"
#include "atoll/storage/v1/job.msg.h"
#include "content/volume_tasks.h"
#include "pure/storage/storage_types.h"

static enum atl_code check_native(struct storage_job *job, const char *text)
{
    const char *own = storage_stream_of(job->storage, &job->volume);
    if (own != NULL && strcmp(own, text) == 0)
        return ATL_OK;
    const struct atl_storage_type *sender = atl_storage_type_of_stream(text);
    return atl_fail(&job->err, ATL_E_INVALID, "format",
                    "the format %s needs a raw image or a folder on a %s storage", text,
                    sender != NULL ? sender->name : text);
}

static enum atl_code check_format(struct storage_job *job, const char *text, bool exports,
                                  bool with_snapshots)
{
    const enum storage_format format = storage_stream_format(text);
    const enum storage_format own = job->volume.format;
    const bool converts = exports && format == STORAGE_RAW && own != STORAGE_SUBVOL;
    if (storage_stream_is_native(text))
        return check_native(job, text);
    if (format != own && !converts)
        return atl_fail(&job->err, ATL_E_INVALID, "format", "'%s' needs the format %s+size", job->volume.name,
                        own == STORAGE_SUBVOL ? "tar" : storage_format_to_text(own));
    if (with_snapshots && format != STORAGE_QCOW2)
        return atl_fail(&job->err, ATL_E_INVALID, "with-snapshots",
                        "only the formats qcow2+size, zfs and btrfs have snapshots");
    return ATL_OK;
}

static void start_task(struct storage_job *job, const char *type, Atoll__Storage__V1__StreamJob *spec)
{
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    spec->storage_cfg = job->config.text;
    pb_storage_stream_job_set_volid(spec, storage_volume_to_text(&job->volume, &job->arena));
    storage_task_reply(job->agent, job->request, type, job->volume.storage, &spec->base);
    storage_job_free(job);
}

void storage_rpc_export(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Local__V1__ExportRequest *in)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &in->base, in->volume);
    if (job == NULL)
        return;
    auto spec = pb_storage_stream_job();
    const enum storage_format format = storage_stream_format(in->format);
    spec.format = in->format;
    spec.snapshot = in->snapshot;
    pb_storage_stream_job_set_with_snapshots(&spec, in->with_snapshots);
    job->code = check_format(job, in->format, true, in->with_snapshots);
    if (job->code == ATL_OK && in->snapshot != NULL && format != STORAGE_RAW && format != STORAGE_SUBVOL &&
        !storage_stream_is_native(in->format))
        job->code = atl_fail(&job->err, ATL_E_INVALID, "snapshot", "export a snapshot as raw+size");
    const struct storage_use *use = job->code == ATL_OK && in->snapshot == NULL && !job->volume.base
                                        ? storage_job_find_use(job, true)
                                        : NULL;
    if (use != NULL)
        atl_request_warn(request, "'%s' is %s of guest %u; export it only while that guest is stopped",
                         in->volume, use->key, use->guest->vmid);
    start_task(job, "volexport", &spec);
}

void storage_rpc_import_stream(struct storage_agent *agent, struct atl_request *request,
                               const Atoll__Local__V1__ImportRequest *in)
{
    struct storage_job *job = storage_job_of_disk(agent, request, &in->base, in->volume);
    if (job == NULL)
        return;
    auto spec = pb_storage_stream_job();
    spec.format = in->format;
    spec.snapshot = in->snapshot;
    pb_storage_stream_job_set_with_snapshots(&spec, in->with_snapshots);
    pb_storage_stream_job_set_allow_rename(&spec, in->allow_rename);
    job->code = check_format(job, in->format, false, in->with_snapshots);
    if (job->code == ATL_OK)
        job->code = storage_check_new_disk(job->storage, &job->volume, "volume", &job->err);
    start_task(job, "volimport", &spec);
}
