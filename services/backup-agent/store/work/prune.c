/* Removes the snapshots that a retention does not keep. */
#include "core/store/marks.h"
#include "io/loop.h"
#include "io/zone.h"
#include "pure/base/text.h"
#include "store/work/work.h"

constexpr int CLOCK_SKEW_S = 3600;

/* A snapshot whose manifest cannot be read counts as damaged. */
static void read_marks(const struct backup_store *store, const struct backup_ref *ref,
                       struct atl_arena *arena, struct atl_retained *retained)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    retained->is_damaged = backup_snapshot_read_manifest(store, ref, &manifest, NULL) != ATL_OK;
    if (retained->is_damaged)
        return;
    const struct backup_marks marks = backup_marks_read(&manifest);
    retained->identity = marks.identity[0] != '\0' ? atl_arena_strdup(arena, marks.identity) : NULL;
    retained->is_damaged = atl_text_is(marks.verify_state, "failed");
}

enum atl_code backup_prune_plan(const struct backup_store *store, const struct backup_ref *group,
                                const struct atl_retention *retention, struct atl_arena *arena,
                                struct backup_prune_plan *ret_plan, struct atl_error *err)
{
    enum atl_code code = backup_snapshot_list(store, group, arena, &ret_plan->snapshots, err);
    const struct backup_refs *snapshots = &ret_plan->snapshots;
    struct atl_retained *marks = atl_arena_array(arena, struct atl_retained, snapshots->count + 1);
    bool *finished = atl_arena_array(arena, bool, snapshots->count + 1);
    const int64_t latest = atl_clock_wall_seconds() + CLOCK_SKEW_S;
    for (size_t i = 0; i < snapshots->count; i++) {
        int64_t time = snapshots->items[i].snapshot.time;
        finished[i] = backup_snapshot_is_finished(store, &snapshots->items[i]);
        marks[i].local_time = time + atl_zone_offset(time);
        read_marks(store, &snapshots->items[i], arena, &marks[i]);
        /*
         * An unfinished snapshot must not take the place of a finished one. Nor must one from the future,
         * because the client chooses the time, and could fill all periods of the retention at once.
         */
        marks[i].protected =
            !finished[i] || time > latest || backup_snapshot_is_protected(store, &snapshots->items[i]);
    }
    atl_retention_apply(retention, marks, snapshots->count);
    bool has_newer = false;
    for (size_t i = 0; i < snapshots->count; i++) {
        marks[i].protected = marks[i].protected && backup_snapshot_is_protected(store, &snapshots->items[i]);
        if (!finished[i])
            marks[i].keep = marks[i].protected || !has_newer || atl_retention_keeps_all(retention);
        has_newer = has_newer || finished[i];
    }
    ret_plan->marks = marks;
    return code;
}

bool backup_prune_snapshot(const struct backup_work *work, const struct backup_ref *ref, bool dry_run)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    backup_snapshot_fn *own_way = dry_run ? work->check_removal : work->remove_snapshot;
    struct atl_error error = {0};
    enum atl_code code = ATL_OK;
    if (own_way != NULL)
        code = own_way(work->user, ref, &error);
    else if (!dry_run)
        code = backup_snapshot_remove(work->store, ref, &error);
    if (code == ATL_OK)
        backup_work_log(work, "%s %s", dry_run ? "would remove" : "removed", path);
    else if (code == ATL_E_LIMIT)
        backup_work_log(work, "%s stays: %s", path, error.text);
    else
        backup_work_warn(work, "%s", error.text);
    return code == ATL_OK;
}

enum atl_code backup_prune(const struct backup_work *work, const struct backup_scope *scope,
                           const struct atl_retention *retention, bool dry_run, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct backup_refs groups;
    size_t removed = 0;
    size_t total = 0;
    ATL_TRY(backup_group_list(work->store, scope, &arena, &groups, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        struct backup_prune_plan plan = {0};
        code = backup_work_progress(work, (double)i / (double)groups.count, "pruning", err);
        if (code == ATL_OK)
            code = backup_prune_plan(work->store, &groups.items[i], retention, &arena, &plan, err);
        for (size_t k = 0; code == ATL_OK && k < plan.snapshots.count; k++) {
            removed += !plan.marks[k].keep && backup_prune_snapshot(work, &plan.snapshots.items[k], dry_run);
            code = backup_work_progress(work, (double)i / (double)groups.count, "pruning", err);
        }
        total += plan.snapshots.count;
    }
    if (code == ATL_OK)
        backup_work_log(work, "%s %zu of %zu snapshots", dry_run ? "would remove" : "removed", removed,
                        total);
    return code;
}
