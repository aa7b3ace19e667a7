/* Deletes the snapshots that a request names, in a bucket or in a folder. */
#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "core/store/deletion.h"
#include "io/loop.h"
#include "pure/base/array.h"
#include "store/s3/s3.h"

static enum atl_code find_named(const struct backup_store *store,
                                const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                struct atl_arena *arena, struct backup_refs *named, struct atl_error *err)
{
    const struct backup_scope all = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct backup_refs groups;
    ATL_TRY(backup_group_list(store, &all, arena, &groups, err));
    for (size_t i = 0; i < groups.count; i++) {
        struct backup_refs snapshots;
        ATL_TRY(backup_snapshot_list(store, &groups.items[i], arena, &snapshots, err));
        for (size_t k = 0; k < snapshots.count; k++) {
            ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&snapshots.items[k], NULL);
            if (backup_deletion_names(request, path))
                ATL_PUSH(arena, named, snapshots.items[k]);
        }
    }
    return ATL_OK;
}

static enum atl_code judge_named(const struct backup_store *store,
                                 const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                 const struct backup_refs *named, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    BACKUP_LEDGER_FILE_AT_EXIT struct backup_ledger_file ledger = {0};
    auto rows = pb_datastore_snapshots_reply();
    size_t capacity = 0;
    ATL_TRY(backup_ledger_file_init(&ledger, store->fd, err));
    for (size_t i = 0; i < named->count; i++) {
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&named->items[i], NULL);
        auto row = pb_datastore_snapshot_new(&arena);
        pb_datastore_snapshot_copy_snapshot(row, &arena, path);
        pb_datastore_snapshot_set_protected(row, backup_snapshot_is_protected(store, &named->items[i]));
        pb_datastore_snapshot_set_locked_until(row, backup_ledger_file_find_lock(&ledger, &named->items[i]));
        pb_datastore_snapshots_reply_add_entry(&rows, &arena, &capacity, row);
    }
    return backup_deletion_judge(request, &rows, atl_clock_wall_seconds(), err);
}

/* The newest snapshot goes first. It has the longest lock, which the provider may know and the ledger not. */
enum atl_code backup_delete_snapshots(const struct backup_work *work,
                                      const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                      struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_refs named = {0};
    ATL_TRY(find_named(work->store, request, &arena, &named, err));
    ATL_TRY(judge_named(work->store, request, &named, err));
    for (size_t i = 0; i < named.count; i++) {
        const struct backup_ref *ref = &named.items[i];
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
        struct atl_error why = {0};
        ATL_TRY(backup_work_progress(work, (double)i / (double)named.count, "deleting", err));
        if ((work->remove_snapshot != NULL ? work->remove_snapshot(work->user, ref, &why)
                                           : backup_snapshot_remove(work->store, ref, &why)) != ATL_OK)
            return atl_fail_from(err, &why, "cannot delete %s: %s", path, why.text);
        backup_work_log(work, "removed %s", path);
    }
    return ATL_OK;
}
