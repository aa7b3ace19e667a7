/* The rights on backups; see rights.h. */
#include "backup/rights.h"

#include "core/uses.h"

struct owner_search {
    struct storage_inventory *owners;
    uint32_t vmid;
};

static void add_owner_file(const char *path, const struct atl_file *file, void *user)
{
    const struct owner_search *search = user;
    bool is_container = false;
    const uint32_t vmid = storage_guest_of_path(path, &is_container) ?: atl_retired_vmid(path);
    if (search->vmid == 0 || vmid == search->vmid)
        storage_inventory_add_file(search->owners, path, file->bytes, file->size);
}

struct storage_inventory *storage_read_owners(struct storage_job *job, uint32_t vmid)
{
    struct owner_search search = {atl_arena_new(&job->arena, struct storage_inventory), vmid};
    search.owners->arena = &job->arena;
    atl_tree_cache_each(job->agent->tree_cache, "nodes/", add_owner_file, &search);
    atl_tree_cache_each(job->agent->tree_cache, ATL_RETIRED_FOLDER, add_owner_file, &search);
    return search.owners;
}

enum atl_code storage_check_backup(struct storage_job *job, struct storage_inventory *owners,
                                   const struct storage_backup *backup, struct atl_error *err)
{
    struct atl_subject subject;
    if (storage_job_may_allocate(job, job->storage->id))
        return ATL_OK;
    ATL_TRY(
        atl_authorizer_subject(job->agent->authorizer, atl_request_principal(job->request), &subject, err));
    const struct atl_backup_owner owner = storage_inventory_find_owner(owners, backup);
    return atl_backup_owner_check(&owner, &subject, false, err);
}

struct storage_backup storage_describe_backup(struct storage_job *job, const struct storage_info *info)
{
    return (struct storage_backup){
        .kind = storage_backup_kind(&job->volume),
        .vmid = job->volume.vmid,
        .identity = info->identity[0] != '\0' ? atl_arena_strdup(&job->arena, info->identity) : NULL,
        .time = info->ctime};
}

struct permit_op { /* in the job's arena */
    void (*then)(struct storage_job *job);
    struct storage_backup backup;
};

static void inspect_permitted(struct storage_job *job)
{
    struct permit_op *op = job->extra;
    struct storage_info info;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->inspect(job->storage, &job->volume, &info, &job->err);
    if (job->code == ATL_OK)
        op->backup = storage_describe_backup(job, &info);
}

/* A missing backup goes by its id, so that the answer tells a stranger nothing. */
static void on_permitted_inspected(struct storage_job *job)
{
    const struct permit_op *op = job->extra;
    struct atl_error refusal = {0};
    const enum atl_code code =
        job->code == ATL_OK
            ? storage_check_backup(job, storage_read_owners(job, job->volume.vmid), &op->backup, &refusal)
            : storage_job_may_see(job, &job->volume, &refusal);
    if (code != ATL_OK) {
        job->code = code;
        job->err = refusal;
    }
    job->extra = NULL;
    job->finish = NULL;
    (job->code == ATL_OK ? op->then : storage_job_fail)(job);
}

void storage_job_permit_volume(struct storage_job *job, void (*then)(struct storage_job *job))
{
    if (job->volume.content != STORAGE_BACKUP || storage_job_may_allocate(job, job->volume.storage)) {
        job->code = storage_job_may_see(job, &job->volume, &job->err);
        (job->code == ATL_OK ? then : storage_job_fail)(job);
        return;
    }
    struct permit_op *op = atl_arena_new(&job->arena, struct permit_op);
    op->then = then;
    job->extra = op;
    job->finish = on_permitted_inspected;
    storage_job_submit(job, inspect_permitted);
}
