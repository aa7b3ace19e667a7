/* Runs a sync job from a store in a folder to a store in a bucket. */
#include "store/sync/sync.h"

#include <string.h>

#include "core/store/rights.h"
#include "pure/base/array.h"
#include "store/s3/bucket.h"

struct sync_step {
    enum backup_sync_action action;
    bool is_refused; /* the provider could read the snapshot */
    struct backup_original original;
    struct backup_ref ref; /* in the bucket */
};

struct sync_steps {
    struct sync_step *items;
    size_t count, capacity;
};

struct bucket_sync {
    struct backup_bucket *bucket;
    const Atoll__Datastore__V1__Sync *job;
    struct backup_store source;
    const char *source_top, *target_top;
    struct atl_arena arena;
    struct sync_steps copies, removals;
    size_t copied, repaired, removed, failed;
};

static void bucket_sync_done(struct bucket_sync *run)
{
    backup_store_done(&run->source);
    atl_arena_done(&run->arena);
}

/* Only a fault of one snapshot lets the job go on. */
static enum atl_code count_failure(struct bucket_sync *run, const struct backup_ref *ref,
                                   const struct atl_error *why, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    if (why->code != ATL_E_INVALID && why->code != ATL_E_ABSENT && why->code != ATL_E_STATE)
        return atl_fail_at(err, why->code, NULL, path, why->text, why->coding);
    backup_work_warn(&run->bucket->work, "%s: %s", path, why->text);
    run->failed++;
    return ATL_OK;
}

/* A group that came from the bucket has no owner. A job adopts it only if its source has that group. */
static void judge_origins(struct bucket_sync *run, struct sync_step step, struct backup_sync_list target)
{
    for (size_t i = 0; i < target.count; i++) {
        step.ref.snapshot = step.original.ref.snapshot = target.items[i].snapshot;
        ATL_FREE_AT_EXIT char *group = backup_group_path(&step.original.ref, NULL);
        const struct backup_s3_object *manifest =
            backup_bucket_find_file(run->bucket, &step.ref, ATL_PBS_MANIFEST_BLOB);
        target.items[i].is_doubtful = manifest == NULL || manifest->trust != BACKUP_S3_OWN;
        target.items[i].is_own |=
            backup_group_read(&run->bucket->store, &step.ref, "owner", &run->arena)[0] == '\0' &&
            backup_path_exists(run->source.fd, group);
    }
}

static void add_steps(struct bucket_sync *run, struct sync_step step, struct backup_sync_list list,
                      bool is_source)
{
    for (size_t i = 0; i < list.count; i++) {
        step.action = list.items[i].action;
        step.is_refused = is_source && backup_sync_exposes(run->job->settings, &list.items[i]);
        step.ref.snapshot = step.original.ref.snapshot = list.items[i].snapshot;
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&step.ref, NULL);
        if (is_source && list.items[i].failed)
            backup_work_warn(&run->bucket->work,
                             "the source of %s has failed verification; the job does not copy it", path);
        else if (step.action == BACKUP_SYNC_BEYOND_REPAIR)
            backup_work_warn(&run->bucket->work, "cannot repair %s: the source has no usable copy", path);
        else if (step.action != BACKUP_SYNC_NOTHING)
            ATL_PUSH(&run->arena, is_source ? &run->copies : &run->removals, step);
    }
}

static enum atl_code plan_namespace(struct bucket_sync *run, const char *name, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct backup_store *mirror = &run->bucket->store;
    const char *from = backup_namespace_join(run->source_top, name, &run->arena);
    const char *to = backup_namespace_join(run->target_top, name, &run->arena);
    const struct sync_step step = {.original = {.store = &run->source, .ref.ns = from}, .ref.ns = to};
    struct backup_sync_list source = {0}, target = {0};
    Atoll__Datastore__V1__SyncSettings settings = *run->job->settings;
    settings.resync_corrupt = true;
    if (!atl_pbs_namespace_valid(from) || !atl_pbs_namespace_valid(to))
        return atl_fail(err, ATL_E_INVALID, "max-depth",
                        "the copy of namespace %s would lie too deep; lower max-depth", name);
    if (backup_namespace_need(&run->source, from, NULL) == ATL_OK)
        ATL_TRY(backup_sync_list_folder(&run->source, from, run->job->owner, &arena, &source, err));
    if (backup_namespace_need(mirror, to, NULL) == ATL_OK)
        ATL_TRY(backup_sync_list_folder(mirror, to, run->job->owner, &arena, &target, err));
    judge_origins(run, step, target);
    ATL_TRY(backup_sync_plan(&settings, source, target, err));
    add_steps(run, step, source, true);
    add_steps(run, step, target, false);
    return ATL_OK;
}

static enum atl_code add_namespaces(struct bucket_sync *run, const struct backup_store *store,
                                    const char *top, struct atl_list *names, struct atl_error *err)
{
    const Atoll__Datastore__V1__SyncSettings *settings = run->job->settings;
    const struct backup_scope scope = {
        .ns = top, .max_depth = settings->has_max_depth ? settings->max_depth : ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct atl_list found;
    ATL_TRY(backup_namespace_list(store, &scope, &run->arena, &found, err));
    for (size_t i = 0; i < found.count; i++)
        atl_list_add(names, backup_namespace_below(found.items[i], top), &run->arena);
    return ATL_OK;
}

/* A missing source is an error, so that it removes nothing. */
static enum atl_code plan_job(struct bucket_sync *run, struct atl_error *err)
{
    const Atoll__Datastore__V1__SyncSettings *settings = run->job->settings;
    struct atl_list names = {0};
    run->source_top = settings->ns ?: "";
    run->target_top = settings->remote_ns ?: run->source_top;
    if (strcmp(run->target_top, "/") == 0)
        run->target_top = "";
    if (!atl_pbs_namespace_valid(run->source_top) || !atl_pbs_namespace_valid(run->target_top))
        return atl_fail(err, ATL_E_INVALID, "ns", "ns or remote-ns is not a valid namespace");
    ATL_TRY(add_namespaces(run, &run->source, run->source_top, &names, err));
    if (settings->remove_vanished &&
        backup_namespace_need(&run->bucket->store, run->target_top, NULL) == ATL_OK)
        ATL_TRY(add_namespaces(run, &run->bucket->store, run->target_top, &names, err));
    for (size_t i = 0; i < names.count; i++)
        ATL_TRY(plan_namespace(run, names.items[i], err));
    return ATL_OK;
}

static enum atl_code copy_step(struct bucket_sync *run, size_t number, struct atl_error *err)
{
    struct backup_bucket *bucket = run->bucket;
    const struct sync_step *step = &run->copies.items[number];
    const struct backup_bucket_copy copy = {.ref = step->ref,
                                            .original = &step->original,
                                            .start = (double)number / (double)run->copies.count,
                                            .end = (double)(number + 1) / (double)run->copies.count};
    const uint64_t bytes_before = backup_s3_counters(bucket->s3)->uploaded_bytes;
    const bool repairs = step->action == BACKUP_SYNC_REPAIR;
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&step->ref, NULL);
    ATL_CLOSE_AT_EXIT int hold_fd = -1;
    if (step->action == BACKUP_SYNC_BLOCKED)
        return atl_fail(err, ATL_E_STATE, NULL, "the group in the target belongs to another owner");
    if (step->is_refused)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the snapshot is not encrypted; give its storage a key, or set encrypted-only of the "
                        "job: 1 skips such snapshots, and 0 sends them");
    const enum atl_code code = backup_snapshot_hold(&run->source, &step->original.ref, &hold_fd, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code; /* a prune was faster */
    ATL_TRY(backup_bucket_upload(bucket, &copy, err));
    ATL_TRY(backup_bucket_mirror(bucket, &step->ref, &step->original, err));
    ATL_TRY(backup_group_write(&bucket->store, &step->ref, "owner", run->job->owner, err));
    run->copied += !repairs;
    run->repaired += repairs;
    backup_work_log(&bucket->work, "%s %s; sent %" PRIu64 " bytes", repairs ? "repaired" : "copied", path,
                    backup_s3_counters(bucket->s3)->uploaded_bytes - bytes_before);
    return ATL_OK;
}

/* Covers a longer period, and snapshots whose locks the ledger does not know. */
static enum atl_code complete_locks(struct bucket_sync *run, struct atl_error *err)
{
    struct backup_refs refs = {0};
    ATL_TRY(backup_bucket_list_snapshots(run->bucket, &run->arena, &refs, err));
    for (size_t i = 0; i < refs.count; i++) {
        const struct backup_bucket_copy copy = {.ref = refs.items[i], .start = 1, .end = 1};
        struct atl_error why = {0};
        if (backup_bucket_upload(run->bucket, &copy, &why) != ATL_OK)
            ATL_TRY(count_failure(run, &copy.ref, &why, err));
    }
    return ATL_OK;
}

static enum atl_code run_steps(struct bucket_sync *run, struct atl_error *err)
{
    for (size_t i = 0; i < run->copies.count; i++) {
        struct atl_error why = {0};
        if (copy_step(run, i, &why) != ATL_OK)
            ATL_TRY(count_failure(run, &run->copies.items[i].ref, &why, err));
    }
    /* The old snapshots stay while their successors cannot be copied. */
    const size_t removal_count = run->failed == 0 ? run->removals.count : 0;
    ATL_TRY(complete_locks(run, err));
    for (size_t i = 0; i < removal_count; i++) {
        ATL_TRY(backup_work_progress(&run->bucket->work, 1, "removing vanished snapshots", err));
        run->removed += backup_prune_snapshot(&run->bucket->work, &run->removals.items[i].ref, false);
    }
    return ATL_OK;
}

enum atl_code backup_bucket_sync(struct backup_bucket *bucket, const Atoll__Datastore__V1__Job *job,
                                 struct atl_error *err)
{
    ATL_CLEANUP(bucket_sync_done) struct bucket_sync run = {.bucket = bucket, .job = job->sync};
    ATL_TRY(backup_store_init(&run.source, job->store->path, err));
    ATL_TRY(plan_job(&run, err));
    const enum atl_code code = run_steps(&run, err);
    backup_work_log(&bucket->work, "copied %zu snapshots, repaired %zu, removed %zu", run.copied,
                    run.repaired, run.removed);
    if (code == ATL_OK && run.failed > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%zu snapshots failed; the log names them", run.failed);
    return code;
}
