/* The method of atoll.local.v1.Storage: the path of a volume that need not exist. */
#include "atoll/local/v1/local.msg.h"
#include "bus/handlers.h"
#include "content/volume_tasks.h"
#include "storage.h"

static void find_path(struct storage_job *job)
{
    struct storage_info info = {0};
    auto reply = pb_local_path_reply_new(&job->arena);
    if (storage_manages(job->storage, &job->volume))
        (void)job->driver->inspect(job->storage, &job->volume, &info, NULL);
    pb_local_path_reply_copy_path(
        reply, &job->arena,
        info.path[0] != '\0' ? info.path : job->driver->locate(job->storage, &job->volume, &job->arena).path);
    job->output = &reply->base;
}

static void rpc_path(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Local__V1__PathRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    if (storage_job_volume(job, NULL, in->volume, "volume") != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    storage_job_submit(job, find_path);
}

ATL_HANDLERS(local_v1_Storage, struct storage_agent, .Path = rpc_path, .Export = storage_rpc_export,
             .Import = storage_rpc_import_stream);

void storage_serve_path(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, local_v1_Storage, agent);
    storage_serve_tunnel(agent);
}
