/* The service StorageLocks: an administrator takes the lock of a storage from a dead node. */
#include <string.h>

#include "atoll/storage/v1/lock.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "storage.h"
#include "worker/lock.h"

static void break_lock(struct storage_job *job)
{
    const Atoll__Storage__V1__UnlockRequest *in = (const void *)job->input;
    job->code = storage_lock_break(job->storage, in->holder, &job->err);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void rpc_unlock(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Storage__V1__UnlockRequest *in = (const void *)input;
    struct storage_job *job = storage_job_new(user, request, input, NULL);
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

void storage_serve_locks(struct storage_agent *agent)
{
    static const struct atl_handler handlers[] = {{"Unlock", rpc_unlock}};
    atl_bus_serve(agent->bus, &atl_svc_storage_v1_StorageLocks, handlers, ATL_COUNT(handlers), agent);
}
