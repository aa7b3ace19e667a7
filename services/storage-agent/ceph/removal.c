/* Checks what the removal of a pool or a file system would destroy; see ceph.h. */
#include <string.h>
#include <strings.h>

#include "backup/listing.h"
#include "ceph/ceph.h"
#include "core/ceph/pool_commands.h"
#include "core/ceph/setup.h"
#include "worker/worker.h"

/* monhost may have host names, so the fsid decides. The addresses do only if the storage cannot log in. */
static bool lies_on_cluster(struct storage_job *job, const struct storage_ceph *ceph,
                            const struct storage_definition *storage)
{
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    if (storage_settings(storage)->monhost == NULL)
        return true;
    const char *line =
        storage_worker_encode(storage_worker_request(storage, ATL_VERB_IDENTIFY, &job->arena), &job->arena);
    if (storage_worker_send(line, NULL, &job->arena, &reply, NULL) == ATL_OK && reply->n_findings == 1)
        return strcasecmp(reply->findings[0]->name, ceph->login.fsid) == 0;
    return storage_ceph_is_own(&ceph->facts, storage, storage->type_name);
}

/* --- pools --- */

static enum atl_code fail_unknown(struct storage_job *job, const struct atl_error *cause)
{
    return atl_fail(&job->err, ATL_E_STATE, NULL,
                    "cannot tell whether the pool is empty: %s; give force to destroy it anyway",
                    cause->text);
}

static enum atl_code check_no_volumes(struct storage_job *job, const struct storage_definition *storage)
{
    struct storage_worker_call call = {.verb = ATL_VERB_LIST, .arena = &job->arena};
    struct atl_error cause = {0};
    if (storage_worker_call(storage, &call, &cause) != ATL_OK)
        return fail_unknown(job, &cause);
    if (call.reply->n_volumes == 0)
        return ATL_OK;
    return atl_fail(
        &job->err, ATL_E_STATE, NULL,
        "storage '%s' still has %zu volumes in the pool, such as '%s'; remove them, or give force",
        storage->id, call.reply->n_volumes, call.reply->volumes[0]->name);
}

/* The task reports a pool that does not exist. */
static enum atl_code ask_may_have_data(struct storage_ceph *ceph, const char *pool, bool *ret_may,
                                       struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *answer = NULL;
    enum atl_code code = storage_ceph_learn(ceph, CEPH_TOPIC(OSD_MAP), err);
    if (code == ATL_OK)
        code = storage_ceph_ask(ceph,
                                STORAGE_CEPH_COMMAND(ceph->facts.arena, "pg ls-by-pool",
                                                     {"poolstr", .text = pool}, {"format", .text = "json"}),
                                &answer, err);
    if (code == ATL_OK)
        *ret_may = storage_ceph_find_pool(&ceph->facts, pool) != NULL &&
                   !storage_ceph_is_pool_unusable(&ceph->facts, answer->output ?: "");
    storage_ceph_facts_done(&ceph->facts);
    return code;
}

/* Images may belong to a storage that was removed, to another namespace, or to another cluster's guests. */
static enum atl_code check_no_images(struct storage_job *job, struct storage_ceph *ceph, const char *pool)
{
    Atoll__Ceph__V1__Job *order = storage_ceph_new_job(ceph, "find-image");
    Atoll__Ceph__V1__Report *report = NULL;
    struct atl_error cause = {0};
    bool may_have_data = false;
    if (ask_may_have_data(ceph, pool, &may_have_data, &cause) != ATL_OK)
        return fail_unknown(job, &cause);
    if (!may_have_data)
        return ATL_OK;
    pb_ceph_job_set_pool(order, pool);
    if (storage_ceph_send(order, &job->arena, &report, &cause) != ATL_OK)
        return fail_unknown(job, &cause);
    if (report->text == NULL)
        return ATL_OK;
    return atl_fail(&job->err, ATL_E_STATE, NULL, "pool '%s' still has %s; remove its images, or give force",
                    pool, report->text);
}

enum atl_code storage_ceph_check_pool_removal(struct storage_job *job, struct storage_ceph *ceph,
                                              Atoll__Ceph__V1__Work *work)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = (const void *)job->input;
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        if (!storage_ceph_names_pool(storage, in->name) || !lies_on_cluster(job, ceph, storage))
            continue;
        ATL_TRY(storage_check_may_delete(storage, &job->err));
        if (!in->force)
            ATL_TRY(check_no_volumes(job, storage));
        pb_ceph_work_add_storages(work, &job->arena, NULL, storage->id);
    }
    return in->force ? ATL_OK : check_no_images(job, ceph, in->name);
}

/* --- file systems --- */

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

/* A storage without fs-name uses the default file system, which is usually the only one. */
enum atl_code storage_ceph_check_file_system_removal(struct storage_job *job, const struct storage_ceph *ceph,
                                                     Atoll__Ceph__V1__Work *work)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = (const void *)job->input;
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const char *name = storage_settings(storage)->fs_name;
        if (strcmp(storage->type_name, "cephfs") != 0 || (name != NULL && strcmp(name, in->name) != 0) ||
            !lies_on_cluster(job, ceph, storage))
            continue;
        if (name == NULL)
            return atl_fail(&job->err, ATL_E_STATE, NULL,
                            "storage '%s' may use the file system; set its fs-name", storage->id);
        ATL_TRY(storage_check_may_delete(storage, &job->err));
        ATL_TRY(check_backups(job, storage, in->force));
        pb_ceph_work_add_storages(work, &job->arena, NULL, storage->id);
    }
    if (work->n_storages == 0 || in->remove_storages)
        return ATL_OK;
    return atl_fail(&job->err, ATL_E_STATE, NULL,
                    "storage '%s' uses the file system; remove it, or give remove-storages",
                    work->storages[0]);
}
