/* Import of atoll.remote.v1.TunnelVolumes: starts the task that creates a volume from a stream of Proxmox VE.
 */
#include "atoll/remote/v1/tunnel.atl.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "atoll/storage/v1/job.msg.h"
#include "bus/handlers.h"
#include "content/volume_tasks.h"
#include "core/offer.h"
#include "task/request.h"

static enum atl_code start_import(struct storage_job *job, const Atoll__Remote__V1__ImportRequest *in)
{
    struct storage_offer offer = {.vmid = in->vmid,
                                  .purpose = in->is_container ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
                                  .volname = in->volname,
                                  .streams = in->export_formats,
                                  .with_snapshots = in->with_snapshots};
    struct storage_acceptance accepted;
    const bool is_known = storage_format_from_text(in->format, &offer.format);
    atl_assert(is_known); /* the bus has checked it */
    ATL_TRY(storage_job_storage(job, in->storage, in->is_container ? STORAGE_ROOTDIR : STORAGE_IMAGES));
    ATL_TRY(storage_offer_accept(job->storage, &offer, &job->arena, &accepted, &job->err));
    /* The storage's own program unpacks such a stream as root, with any owners and properties. */
    if (storage_stream_is_native(accepted.stream) && !in->any_owner)
        return atl_fail(&job->err, ATL_E_DENIED, "export_formats",
                        "Permission check failed (/, Sys.Modify) for a stream of %s", accepted.stream);

    auto spec = pb_storage_stream_job();
    spec.storage_cfg = job->config.text;
    spec.snapshot = in->snapshot;
    pb_storage_stream_job_set_volid(&spec, storage_volume_to_text(&accepted.volume, &job->arena));
    pb_storage_stream_job_set_format(&spec, accepted.stream);
    pb_storage_stream_job_set_with_snapshots(&spec, in->with_snapshots);
    pb_storage_stream_job_set_allow_rename(&spec, in->allow_rename && accepted.may_rename);
    pb_storage_stream_job_set_is_foreign(&spec, true);
    pb_storage_stream_job_set_any_owner(&spec, in->any_owner);
    char upid[ATL_UPID_MAX];
    ATL_TRY(atl_task_start_for(
        job->agent->tasks, job->request,
        (struct atl_task_start){.type = "volimport", .id = in->storage, .spec = &spec.base}, upid,
        &job->err));
    auto reply = pb_remote_import_reply();
    reply.upid = upid;
    reply.format = spec.format;
    return atl_request_reply(job->request, &reply.base);
}

static void import_offered(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Remote__V1__ImportRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->code = start_import(job, in);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_free(job);
}

ATL_HANDLERS(remote_v1_TunnelVolumes, struct storage_agent, .Import = import_offered);

void storage_serve_tunnel(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, remote_v1_TunnelVolumes, agent);
}
