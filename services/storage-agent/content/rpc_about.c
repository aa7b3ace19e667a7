/* The service About: the API paths and the identity of a storage. */
#include "atoll/storage/v1/about.msg.h"
#include "bus/handlers.h"
#include "bus/index.h"
#include "core/identity.h"
#include "storage.h"

static void rpc_index(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__AboutRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    job->output = atl_index_answer(&atl_rpc_storage_v1_About_Index, &job->arena);
    job->code = storage_config_require(&job->config, in->storage, &job->storage, &job->err);
    storage_job_end(job);
}

static void rpc_get_identity(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__AboutRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    if (storage_job_storage(job, in->storage, STORAGE_CONTENTS) != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    auto reply = pb_storage_storage_identity_new(&job->arena);
    reply->id = atl_arena_alloc(&job->arena, ATL_DIGEST_SIZE);
    storage_identity(job->storage, job->agent->node, reply->id);
    pb_storage_storage_identity_set_type(reply, job->storage->type_name);
    job->output = &reply->base;
    storage_job_end(job);
}

ATL_HANDLERS(storage_v1_About, struct storage_agent, .Index = rpc_index, .GetIdentity = rpc_get_identity);

void storage_serve_about(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_About, agent);
}
