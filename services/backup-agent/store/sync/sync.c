/* Runs a sync job: compares the namespaces of both stores, and carries out the plan for each. */
#include "store/sync/sync.h"

#include <string.h>

#include "core/store/marks.h"
#include "core/store/rights.h"
#include "core/store/sync_plan.h"
#include "pure/base/upid.h"

struct run {
    const struct backup_work *work;
    const Atoll__Datastore__V1__Sync *job;
    struct atl_pbs_repository repository; /* its namespace is the remote top */
    const char *local_top;
    unsigned int max_depth;
    bool pulls;
    struct atl_arena arena;
    struct atl_pbs_throttle throttle;
    struct atl_list local_names, remote_names; /* of namespaces, relative to the tops */
    size_t copied, repaired, removed, failed;
};

/* One namespace in both stores. */
struct pair {
    struct run *run;
    const char *name;
    const char *local_ns;
    struct atl_pbs_client *client;
    struct backup_sync_list local, remote;
    double start, end; /* the range of the progress */
};

static void add_name(struct run *run, struct atl_list *names, const char *ns, const char *top)
{
    const char *name = backup_namespace_below(ns, top);
    if (name != NULL && backup_namespace_depth(name) <= run->max_depth)
        atl_list_add(names, name, &run->arena);
}

/* The top of the target may be missing. A missing source is an error, so that it removes nothing. */
static enum atl_code list_namespaces(struct run *run, struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    const struct backup_scope scope = {.ns = run->local_top, .max_depth = run->max_depth};
    struct atl_list local = {0};
    const char **remote = NULL;
    size_t remote_count = 0;
    enum atl_code code = atl_pbs_client_new(&run->repository, &client, err);
    if (code == ATL_OK && run->pulls)
        code = backup_namespace_create(run->work->store, run->local_top, err);
    if (code == ATL_OK)
        code = backup_namespace_list(run->work->store, &scope, &run->arena, &local, err);
    if (code == ATL_OK && !run->pulls)
        code = atl_pbs_ensure_namespace(client, err);
    if (code == ATL_OK && run->max_depth > 0)
        code = atl_pbs_list_namespaces(client, &run->arena, &remote, &remote_count, err);
    atl_list_add(&run->remote_names, "", &run->arena);
    for (size_t i = 0; i < remote_count; i++)
        add_name(run, &run->remote_names, remote[i], run->repository.ns);
    for (size_t i = 0; i < local.count; i++)
        add_name(run, &run->local_names, local.items[i], run->local_top);
    return code;
}

static struct backup_sync_entry describe_local(const struct backup_store *store, const struct backup_ref *ref)
{
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    struct backup_sync_entry entry = {.snapshot = ref->snapshot,
                                      .finished = backup_snapshot_is_finished(store, ref),
                                      .is_protected = backup_snapshot_is_protected(store, ref)};
    enum atl_code code = backup_snapshot_read_manifest(store, ref, &manifest, NULL);
    entry.failed = code == ATL_E_INVALID; /* a damaged manifest cannot record its failed verification */
    if (code == ATL_OK) {
        struct backup_marks marks = backup_marks_read(&manifest);
        entry.encrypted = marks.encrypted;
        entry.passed = strcmp(marks.verify_state, "ok") == 0;
        entry.failed = strcmp(marks.verify_state, "failed") == 0;
    }
    return entry;
}

enum atl_code backup_sync_list_folder(const struct backup_store *store, const char *ns, const char *owner,
                                      struct atl_arena *arena, struct backup_sync_list *list,
                                      struct atl_error *err)
{
    struct backup_refs groups;
    size_t capacity = 0;
    ATL_TRY(backup_group_list(store, &(const struct backup_scope){.ns = ns}, arena, &groups, err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        bool is_own = strcmp(backup_group_read(store, &groups.items[i], "owner", arena), owner) == 0;
        struct backup_refs snapshots;
        code = backup_snapshot_list(store, &groups.items[i], arena, &snapshots, err);
        for (size_t k = 0; k < snapshots.count; k++) {
            list->items = atl_arena_grow(arena, list->items, list->count, &capacity, sizeof *list->items);
            list->items[list->count] = describe_local(store, &snapshots.items[k]);
            list->items[list->count++].is_own = is_own;
        }
    }
    return code;
}

static enum atl_code list_remote(struct pair *pair, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_pbs_snapshot_info *infos = NULL;
    size_t count = 0;
    enum atl_code code = atl_pbs_list_snapshots(pair->client, NULL, NULL, arena, &infos, &count, err);
    pair->remote.items = atl_arena_array(arena, struct backup_sync_entry, count + 1);
    pair->remote.count = count;
    for (size_t i = 0; i < count; i++) {
        const char *state = infos[i].verify_state ?: "";
        pair->remote.items[i] = (struct backup_sync_entry){
            .snapshot = infos[i].snapshot,
            .finished = infos[i].finished,
            .is_protected = infos[i].is_protected,
            .encrypted = infos[i].encrypted,
            .passed = strcmp(state, "ok") == 0,
            .failed = strcmp(state, "failed") == 0,
            .is_own =
                infos[i].owner != NULL && atl_upid_owned_by(infos[i].owner, pair->run->repository.username)};
    }
    return code;
}

/* A failure of one snapshot does not end the job, unless the task was stopped or the server is gone. */
static enum atl_code note_failure(struct run *run, const char *what, enum atl_code code,
                                  const struct atl_error *why, struct atl_error *err)
{
    if (code == ATL_E_CANCELLED || code == ATL_E_UNAVAILABLE || code == ATL_E_UNAUTHENTICATED)
        return atl_fail_at(err, code, NULL, what, why->text, why->coding);
    backup_work_warn(run->work, "%s: %s", what, why->text);
    run->failed++;
    return ATL_OK;
}

static enum atl_code copy_snapshot(struct pair *pair, struct backup_copy *copy, struct atl_error *err)
{
    struct run *run = pair->run;
    struct atl_list *names = run->pulls ? &run->local_names : &run->remote_names;
    ATL_TRY(backup_work_progress(run->work, copy->start, copy->what, err));
    if (!atl_list_has(names, pair->name))
        ATL_TRY(run->pulls ? backup_namespace_create(run->work->store, pair->local_ns, err)
                           : atl_pbs_ensure_namespace(pair->client, err));
    atl_list_add(names, pair->name, &run->arena);
    return run->pulls ? backup_copy_pull(copy, err) : backup_copy_push(copy, err);
}

static enum atl_code copy_snapshots(struct pair *pair, struct backup_sync_list source, struct atl_error *err)
{
    struct run *run = pair->run;
    size_t total = 0;
    size_t done = 0;
    size_t damaged = 0;
    for (size_t i = 0; i < source.count; i++) {
        total += source.items[i].action != BACKUP_SYNC_NOTHING;
        damaged += source.items[i].failed;
    }
    if (damaged > 0)
        backup_work_warn(run->work,
                         "%zu snapshots of the source have failed verification; the job does not copy them",
                         damaged);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < source.count; i++) {
        if (source.items[i].action == BACKUP_SYNC_NOTHING)
            continue;
        double share = (pair->end - pair->start) / (double)total;
        struct backup_copy copy = {.work = run->work,
                                   .client = pair->client,
                                   .ref = {.ns = pair->local_ns, .snapshot = source.items[i].snapshot},
                                   .owner = run->job->owner,
                                   .repairs = source.items[i].action == BACKUP_SYNC_REPAIR,
                                   .throttle = &run->throttle,
                                   .start = pair->start + share * (double)done,
                                   .end = pair->start + share * (double)(done + 1)};
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&copy.ref, NULL);
        struct atl_error why = {0};
        copy.what = path;
        done++;
        code = source.items[i].action != BACKUP_SYNC_BLOCKED
                   ? copy_snapshot(pair, &copy, &why)
                   : atl_fail(&why, ATL_E_DENIED, NULL, "the group in the target belongs to another owner");
        run->copied += code == ATL_OK && !copy.repairs;
        run->repaired += code == ATL_OK && copy.repairs;
        if (code == ATL_OK)
            backup_work_log(run->work, "%s %s; %" PRIu64 " bytes of chunks travelled",
                            copy.repairs ? "repaired" : "copied", path, atomic_load(&copy.transferred_bytes));
        else
            code = note_failure(run, path, code, &why, err);
    }
    return code;
}

static void warn_beyond_repair(const struct pair *pair, struct backup_sync_list target)
{
    for (size_t i = 0; i < target.count; i++) {
        if (target.items[i].action != BACKUP_SYNC_BEYOND_REPAIR)
            continue;
        const struct backup_ref ref = {.ns = pair->local_ns, .snapshot = target.items[i].snapshot};
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&ref, NULL);
        backup_work_warn(pair->run->work, "cannot repair %s: the source has no usable copy", path);
    }
}

static enum atl_code remove_snapshots(struct pair *pair, struct backup_sync_list target,
                                      struct atl_error *err)
{
    struct run *run = pair->run;
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < target.count; i++) {
        if (target.items[i].action != BACKUP_SYNC_REMOVE)
            continue;
        const struct backup_ref ref = {.ns = pair->local_ns, .snapshot = target.items[i].snapshot};
        ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&ref, NULL);
        struct atl_error why = {0};
        code = backup_work_progress(run->work, pair->end, path, &why);
        if (code == ATL_OK)
            code = run->pulls ? backup_snapshot_remove(run->work->store, &ref, &why)
                              : atl_pbs_delete_snapshot(pair->client, &ref.snapshot, &why);
        run->removed += code == ATL_OK;
        if (code == ATL_OK)
            backup_work_log(run->work, "removed %s, which the source no longer has", path);
        else
            code = note_failure(run, path, code, &why, err);
    }
    return code;
}

static enum atl_code sync_namespace(struct pair *pair, struct atl_error *err)
{
    struct run *run = pair->run;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_repository repository = run->repository;
    repository.ns = backup_namespace_join(repository.ns, pair->name, &arena);
    pair->local_ns = backup_namespace_join(run->local_top, pair->name, &arena);
    if (!atl_pbs_namespace_valid(pair->local_ns) || !atl_pbs_namespace_valid(repository.ns))
        return atl_fail(err, ATL_E_INVALID, "max-depth", "its copy would lie too deep; lower max-depth");
    enum atl_code code = atl_pbs_client_new(&repository, &client, err);
    pair->client = client;
    if (code == ATL_OK && atl_list_has(&run->local_names, pair->name))
        code = backup_sync_list_folder(run->work->store, pair->local_ns, run->job->owner, &arena,
                                       &pair->local, err);
    if (code == ATL_OK && atl_list_has(&run->remote_names, pair->name))
        code = list_remote(pair, &arena, err);
    struct backup_sync_list source = run->pulls ? pair->remote : pair->local;
    struct backup_sync_list target = run->pulls ? pair->local : pair->remote;
    size_t failed = run->failed;
    if (code == ATL_OK)
        code = backup_sync_plan(run->job->settings, source, target, err);
    warn_beyond_repair(pair, target);
    if (code == ATL_OK)
        code = copy_snapshots(pair, source, err);
    /* The old snapshots stay while their successors cannot be copied. */
    return code == ATL_OK && run->failed == failed ? remove_snapshots(pair, target, err) : code;
}

static enum atl_code sync_namespaces(struct run *run, struct atl_error *err)
{
    const struct atl_list *source = run->pulls ? &run->remote_names : &run->local_names;
    const struct atl_list *target = run->pulls ? &run->local_names : &run->remote_names;
    struct atl_list names = {0};
    for (size_t i = 0; i < source->count; i++)
        atl_list_add(&names, source->items[i], &run->arena);
    for (size_t i = 0; run->job->settings->remove_vanished && i < target->count; i++)
        atl_list_add(&names, target->items[i], &run->arena);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < names.count; i++) {
        struct pair pair = {.run = run,
                            .name = names.items[i],
                            .start = (double)i / (double)names.count,
                            .end = (double)(i + 1) / (double)names.count};
        struct atl_error why = {0};
        code = sync_namespace(&pair, &why);
        if (code != ATL_OK && i == 0) /* the top: without it, all others would seem to have vanished */
            return atl_fail_as(err, code, NULL, why.text, why.coding);
        if (code != ATL_OK)
            code =
                note_failure(run, atl_arena_format(&run->arena, "namespace %s", pair.name), code, &why, err);
    }
    return code;
}

enum atl_code backup_sync(const struct backup_work *work, const Atoll__Datastore__V1__Sync *job,
                          const struct atl_pbs_repository *repository, struct atl_error *err)
{
    const Atoll__Datastore__V1__SyncSettings *settings = job->settings;
    struct run run = {.work = work,
                      .job = job,
                      .repository = *repository,
                      .local_top = settings->ns ?: "",
                      .max_depth =
                          settings->has_max_depth ? settings->max_depth : ATL_PBS_NAMESPACE_DEPTH_MAX,
                      .pulls = strcmp(job->direction, "push") != 0,
                      .throttle.bytes_per_second = (uint64_t)settings->rate * 1024};
    const char *top = settings->remote_ns ?: repository->ns;
    run.repository.ns = top != NULL && strcmp(top, "/") != 0 ? top : "";
    if (settings->ns == NULL && settings->remote_ns == NULL)
        run.local_top = run.repository.ns;
    if (!atl_pbs_namespace_valid(run.local_top))
        return atl_fail(err, ATL_E_INVALID, "ns", "'%s' is not a valid namespace", run.local_top);
    enum atl_code code = list_namespaces(&run, err);
    if (code == ATL_OK)
        code = sync_namespaces(&run, err);
    atl_arena_done(&run.arena);
    backup_work_log(work, "copied %zu snapshots, removed %zu", run.copied, run.removed);
    if (settings->resync_corrupt)
        backup_work_log(work, "repaired %zu snapshots", run.repaired);
    if (code == ATL_OK && run.failed > 0)
        code = atl_fail(err, ATL_E_STATE, NULL, "%zu snapshots or namespaces failed; the log names them",
                        run.failed);
    return code;
}
