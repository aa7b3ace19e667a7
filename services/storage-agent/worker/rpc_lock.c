/* The service StorageLocks: an administrator takes the lock of a storage from a dead node. */
#include <string.h>

#include "atoll/storage/v1/lock.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "storage.h"
#include "worker/lock.h"

static void break_lock(struct storage_job *job)
{
    const Atoll__Storage__V1__UnlockRequest *in = (const void *)job->input;
    job->code = storage_lock_break(job->storage, in->holder, &job->err);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void rpc_unlock(struct storage_agent *agent, struct atl_request *request,
                       const Atoll__Storage__V1__UnlockRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->code = storage_config_require(&job->config, in->storage, &job->storage, &job->err);
    if (job->code == ATL_OK && strcmp(in->holder, job->agent->node) == 0)
        job->code = atl_fail(&job->err, ATL_E_INVALID, "holder",
                             "node '%s' is running, and releases its lock by itself", in->holder);
    if (job->code == ATL_OK)
        storage_job_submit(job, break_lock);
    else
        storage_job_fail(job);
}

ATL_HANDLERS(storage_v1_StorageLocks, struct storage_agent, .Unlock = rpc_unlock);

void storage_serve_locks(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_StorageLocks, agent);
}
