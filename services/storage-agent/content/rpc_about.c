/* The service About: the API paths and the identity of a storage. */
#include "atoll/guest/v1/index.msg.h"
#include "atoll/storage/v1/about.msg.h"
#include "bus/handlers.h"
#include "core/identity.h"
#include "storage.h"

static void rpc_index(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__AboutRequest *in)
{
    static const char *const names[] = {
        "content",      "download-url", "file-restore", "identity", "import-metadata", "oci-registry-pull",
        "prunebackups", "rrd",          "rrddata",      "status",   "upload"};
    struct storage_job *job = storage_job_new(agent, request, &in->base, in->node);
    if (job == NULL)
        return;
    Atoll__Guest__V1__SubdirReply *reply = pb_guest_subdir_reply_new(&job->arena);
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        Atoll__Guest__V1__Subdir *entry = pb_guest_subdir_new(&job->arena);
        pb_guest_subdir_set_subdir(entry, names[i]);
        pb_guest_subdir_set_name(entry, names[i]);
        pb_guest_subdir_reply_add_entry(reply, &job->arena, NULL, entry);
    }
    job->output = &reply->base;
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
    Atoll__Storage__V1__StorageIdentity *reply = pb_storage_storage_identity_new(&job->arena);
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
