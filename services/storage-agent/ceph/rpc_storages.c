/* Answers what ceph-agent must know about a storage before it destroys a pool or a file system. */
#include "atoll/ceph/v1/common.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/listing.h"
#include "bus/handlers.h"
#include "ceph/ceph.h"
#include "worker/worker.h"

/* Logs in as the storage does, and answers with the fsid of the cluster that it reaches. */
static void identify(struct storage_job *job)
{
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    const char *line =
        atl_worker_encode(storage_worker_request(job->storage, ATL_VERB_IDENTIFY, &job->arena), &job->arena);
    job->code = storage_worker_send(line, NULL, &job->arena, &reply, &job->err);
    if (job->code == ATL_OK && reply->n_findings != 1)
        job->code = atl_fail(&job->err, ATL_E_IO, NULL, "storage '%s' names no cluster", job->storage->id);
    if (job->code != ATL_OK)
        return;

    auto answer = pb_ceph_text_new(&job->arena);
    answer->text = reply->findings[0]->name;
    job->output = &answer->base;
}

static enum atl_code check_no_volumes(struct storage_job *job, const struct storage_definition *storage)
{
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &job->arena};
    struct atl_error cause = {0};
    if (storage_worker_call(storage, &call, &cause) != ATL_OK)
        return atl_fail(&job->err, ATL_E_STATE, NULL,
                        "cannot tell whether the pool is empty: %s; give force to destroy it anyway",
                        cause.text);
    if (call.reply->n_volumes == 0)
        return ATL_OK;
    return atl_fail(
        &job->err, ATL_E_STATE, NULL,
        "storage '%s' still has %zu volumes in the pool, such as '%s'; remove them, or give force",
        storage->id, call.reply->n_volumes, call.reply->volumes[0]->name);
}

static enum atl_code list_backups(struct storage_job *job, struct storage_backups *backups)
{
    const struct storage_definition *storage = backups->storage;
    struct atl_error cause = {0};
    enum atl_code code = storage_check_usable(storage, job->agent->node, STORAGE_CONTENTS, NULL, &cause);
    if (code == ATL_OK)
        code = storage_driver_require(storage, &backups->driver, &cause);
    if (code == ATL_OK)
        code = storage_backups_list(backups, NULL, &cause);
    if (code == ATL_OK || !storage_supports_content(storage, STORAGE_BACKUP))
        return ATL_OK;
    return atl_fail(&job->err, ATL_E_STATE, NULL,
                    "cannot look for protected backups: %s; correct that, or remove the storage first",
                    cause.text);
}

static enum atl_code check_backups(struct storage_job *job, const struct storage_definition *storage,
                                   bool is_forced)
{
    struct storage_backups backups = {.storage = storage, .arena = &job->arena};
    ATL_TRY(list_backups(job, &backups));
    for (size_t i = 0; i < backups.count; i++)
        if (backups.items[i].mark == STORAGE_PROTECTED)
            return atl_fail(&job->err, ATL_E_STATE, NULL,
                            "the file system has the protected backup '%s'; remove its protection first",
                            backups.items[i].volid);
    if (backups.count == 0 || is_forced)
        return ATL_OK;
    return atl_fail(&job->err, ATL_E_STATE, NULL,
                    "storage '%s' still has %zu backups in the file system, such as '%s'; remove them, or "
                    "give force",
                    storage->id, backups.count, backups.items[0].volid);
}

static enum atl_code check_data(struct storage_job *job, bool is_forced)
{
    ATL_TRY(storage_check_may_delete(job->storage, &job->err));
    if (!atl_storage_kind_has_devices(atl_storage_type_of(job->storage->type_name)->kind))
        return check_backups(job, job->storage, is_forced);
    return is_forced ? ATL_OK : check_no_volumes(job, job->storage);
}

static void check_removal(struct storage_job *job)
{
    job->code = check_data(job, ((const Atoll__Ceph__V1__StorageCheck *)job->input)->force);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void submit_check(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Ceph__V1__StorageCheck *in, void (*act)(struct storage_job *job))
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    job->is_slow = true;
    job->code = storage_config_require(&job->config, in->storage, &job->storage, &job->err);
    if (job->code == ATL_OK)
        storage_job_submit(job, act);
    else
        storage_job_fail(job);
}

static void handle_identify(struct storage_agent *agent, struct atl_request *request,
                            const Atoll__Ceph__V1__StorageCheck *in)
{
    submit_check(agent, request, in, identify);
}

static void handle_check_removal(struct storage_agent *agent, struct atl_request *request,
                                 const Atoll__Ceph__V1__StorageCheck *in)
{
    submit_check(agent, request, in, check_removal);
}

ATL_HANDLERS(ceph_v1_CephStorages, struct storage_agent, .Identify = handle_identify,
             .CheckRemoval = handle_check_removal);

void storage_serve_ceph_storages(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, ceph_v1_CephStorages, agent);
}
