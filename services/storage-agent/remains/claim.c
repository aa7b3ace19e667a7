/* Reserves a free id for the user who allocates its first volume. */
#include <string.h>

#include "remains/remains.h"
#include "tree/txn.h"

struct storage_claim {            /* in the job's arena */
    struct storage_search search; /* must be the first member */
    struct storage_job *job;
    void (*act)(struct storage_job *job);
};

/* Without the record, the volume exists all the same; only the creation of its guest needs an administrator.
 */
static void on_recorded(const struct atl_txn_result *result, void *user)
{
    struct storage_job *job = user;
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_request_warn(job->request, "vmid: cannot reserve the id for you: %s", result->error.text);
    storage_job_end(job);
}

/* The record follows the volume, because a sweep would remove a record without one. */
static void on_allocated(struct storage_job *job)
{
    if (job->code != ATL_OK) {
        storage_job_end(job);
        return;
    }
    const struct atl_retired record = {
        .owners = atl_list_from_text(atl_request_principal(job->request)->user, &job->arena),
        .storages = atl_list_from_text(job->storage->id, &job->arena)};
    const char *path = atl_retired_path(job->claim->search.vmid, &job->arena);
    const char *text = atl_retired_write(&record, &job->arena);
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_absent(&txn, path);
    atl_txn_put(&txn, path, text, strlen(text));
    atl_txn_send(job->agent->bus, &txn, STORAGE_SEARCH_WAIT, on_recorded, job);
}

static void on_searched(struct storage_search *search)
{
    const struct storage_claim *claim = (const void *)search;
    if (search->count == 0 && search->own_error.code == ATL_OK)
        claim->job->finish = on_allocated;
    storage_job_submit(claim->job, claim->act);
}

/* The owners of an id would get the new volume with their next guest. */
static enum atl_code check_owners(struct storage_job *job, uint32_t vmid)
{
    const struct atl_file *file =
        atl_tree_cache_get(job->agent->tree_cache, atl_retired_path(vmid, &job->arena));
    const struct atl_retired record = atl_retired_read(file != NULL ? file->bytes : NULL, &job->arena);
    if (record.owners.count == 0 || atl_list_has(&record.owners, atl_request_principal(job->request)->user))
        return ATL_OK;
    return atl_fail(&job->err, ATL_E_DENIED, "vmid",
                    "id %" PRIu32 " is reserved for another user; choose another id", vmid);
}

void storage_claim_submit(struct storage_job *job, uint32_t vmid, void (*act)(struct storage_job *job))
{
    job->code = check_owners(job, vmid);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    job->claim = atl_arena_new(&job->arena, struct storage_claim);
    *job->claim = (struct storage_claim){.search = {.agent = job->agent,
                                                    .arena = &job->arena,
                                                    .vmid = vmid,
                                                    .deadline = STORAGE_SEARCH_WAIT,
                                                    .done = on_searched},
                                         .job = job,
                                         .act = act};
    storage_search_begin(&job->claim->search);
}
