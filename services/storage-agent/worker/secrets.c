/*
 * storage-worker keeps copies of the passwords and keys that it has been sent. Each node removes those of
 * storages that were deleted, or whose creation has failed.
 */
#include <unistd.h>

#include "atoll/storage/v1/storage.msg.h"
#include "storage.h"
#include "worker/worker.h"

/* A request that was under way during the first round may leave a new copy. */
constexpr int ROUNDS = 2;

static enum atl_code call_worker(struct storage_job *job, enum atl_worker_verb verb, const char *storage,
                                 Atoll__Storage__V1__WorkerReply **ret_reply)
{
    auto entry = pb_storage_entry();
    entry.config = pb_storage_config_new(&job->arena);
    const struct storage_definition target = {.id = "_secrets", .type_name = "secrets", .entry = &entry};
    Atoll__Storage__V1__WorkerRequest *request = storage_worker_request(&target, verb, &job->arena);
    pb_storage_worker_request_set_volume(request, storage);
    return storage_worker_send(atl_worker_encode(request, &job->arena), NULL, &job->arena, ret_reply,
                               &job->err);
}

/* The worker has the folder from its first request on. */
static void list_copies(struct storage_job *job)
{
    const char *folder =
        atl_arena_format(&job->arena, "%s/storage-worker/secrets", storage_process_run_dir());
    auto reply = pb_storage_worker_reply_new(&job->arena);
    if (access(folder, F_OK) == 0)
        job->code = call_worker(job, ATL_VERB_LIST, NULL, &reply);
    job->extra = reply;
}

/* A disabled storage sends no request that would tell the worker of a deleted password. */
static bool is_needed(const struct storage_config *config, const char *id)
{
    const struct storage_definition *storage = storage_config_find(config, id);
    if (storage == NULL)
        return id[0] == '_'; /* a job about Ceph or disks, which removes its own files */
    return !storage->disabled ||
           (storage->secrets.credential != NULL && storage->secrets.credential[0] != '\0');
}

static void remove_copies(struct storage_job *job)
{
    const Atoll__Storage__V1__WorkerReply *listed = job->extra;
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    for (size_t i = 0; job->code == ATL_OK && i < listed->n_volumes; i++) {
        const char *id = listed->volumes[i]->name;
        if (is_needed(&job->config, id))
            continue;
        job->code = call_worker(job, ATL_VERB_REMOVE, id, &reply);
        storage_health_forget(id); /* a new storage with this id must send its secret again */
    }
}

static void end_round(struct storage_job *job)
{
    struct storage_agent *agent = job->agent;
    agent->secrets.is_busy = false;
    if (job->code != ATL_OK && agent->secrets.rounds == 0)
        agent->secrets.rounds = 1;
    storage_job_free(job);
}

/* Each listed storage is in the present storage.cfg or gone, unless a creation is under way. */
static void on_listed(struct storage_job *job)
{
    struct storage_agent *agent = job->agent;
    if (job->code != ATL_OK || agent->secrets.creations > 0 ||
        storage_read_config(agent, &job->arena, &job->config, NULL) != ATL_OK) {
        end_round(job);
        return;
    }
    agent->secrets.rounds--;
    job->finish = end_round;
    storage_job_submit(job, remove_copies);
}

void storage_secrets_continue_sweep(struct storage_agent *agent)
{
    if (agent->secrets.rounds == 0 || agent->secrets.is_busy || agent->secrets.creations > 0)
        return;
    struct storage_job *job = storage_job_new(agent, NULL, NULL, NULL);
    if (job == NULL)
        return;
    agent->secrets.is_busy = true;
    job->finish = on_listed;
    storage_job_submit(job, list_copies);
}

void storage_secrets_request_sweep(struct storage_agent *agent)
{
    agent->secrets.rounds = ROUNDS;
}
