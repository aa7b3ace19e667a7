/* Moves groups to other namespaces of a store. See ../README.md for the locks. */
#include <stdio.h>
#include <string.h>

#include "core/store/rights.h"
#include "store/work/work.h"

constexpr int GC_POLL_MS = 1000;

struct group_move {
    const struct backup_work *work;
    struct backup_ref from, to;
    bool merges;
    struct atl_arena *arena;
};

/* The marking of a garbage collection would miss a snapshot that changes its place. */
static enum atl_code exclude_collection(const struct backup_work *work, int *ret_fd, struct atl_error *err)
{
    const struct backup_lock lock = {.wait_ms = GC_POLL_MS};
    enum atl_code code = backup_path_lock(work->store->fd, BACKUP_GC_LOCK, lock, ret_fd, err);
    while (code == ATL_E_CONFLICT) {
        code = backup_work_progress(work, 0, "waiting for the garbage collection", err);
        if (code == ATL_OK)
            code = backup_path_lock(work->store->fd, BACKUP_GC_LOCK, lock, ret_fd, err);
    }
    return code;
}

static enum atl_code lock_folder(const struct backup_store *store, const char *path, int *ret_fd,
                                 struct atl_error *err)
{
    return backup_path_lock(store->fd, path, (struct backup_lock){true, BACKUP_LOCK_WAIT_MS}, ret_fd, err);
}

static char *target_path(const struct group_move *move, const struct backup_ref *snapshot)
{
    return backup_snapshot_path(&(const struct backup_ref){move->to.ns, snapshot->snapshot}, NULL);
}

static enum atl_code check_group(const struct group_move *move, struct backup_refs *ret_snapshots,
                                 struct atl_error *err)
{
    const struct backup_store *store = move->work->store;
    ATL_FREE_AT_EXIT char *target = backup_group_path(&move->to, NULL);
    const char *owner = backup_group_read(store, &move->to, "owner", move->arena);
    struct backup_refs present;
    ATL_TRY(backup_snapshot_list(store, &move->to, move->arena, &present, err));
    if (present.count > 0 && !move->merges)
        return atl_fail(err, ATL_E_EXISTS, NULL, "the group '%s' already exists", target);
    if ((present.count > 0 || owner[0] != '\0') &&
        strcmp(owner, backup_group_read(store, &move->from, "owner", move->arena)) != 0)
        return atl_fail(err, ATL_E_EXISTS, NULL, "the group '%s' has another owner", target);
    ATL_TRY(backup_snapshot_list(store, &move->from, move->arena, ret_snapshots, err));
    for (size_t i = 0; i < ret_snapshots->count; i++) {
        ATL_FREE_AT_EXIT char *from = backup_snapshot_path(&ret_snapshots->items[i], NULL);
        ATL_FREE_AT_EXIT char *to = target_path(move, &ret_snapshots->items[i]);
        ATL_CLOSE_AT_EXIT int fd = -1;
        if (backup_path_exists(store->fd, to))
            return atl_fail(err, ATL_E_EXISTS, NULL, "snapshot '%s' already exists", to);
        ATL_TRY(lock_folder(store, from, &fd, err));
    }
    return ATL_OK;
}

/* The target keeps its own owner and notes. */
static enum atl_code copy_attributes(const struct group_move *move, struct atl_error *err)
{
    static const char *const files[] = {"owner", "notes"};
    const struct backup_store *store = move->work->store;
    for (size_t i = 0; i < ATL_COUNT(files); i++) {
        const char *text = backup_group_read(store, &move->from, files[i], move->arena);
        if (text[0] != '\0' && backup_group_read(store, &move->to, files[i], move->arena)[0] == '\0')
            ATL_TRY(backup_group_write(store, &move->to, files[i], text, err));
    }
    return ATL_OK;
}

static enum atl_code move_snapshot(const struct group_move *move, const struct backup_ref *snapshot,
                                   struct atl_error *err)
{
    const struct backup_store *store = move->work->store;
    ATL_FREE_AT_EXIT char *from = backup_snapshot_path(snapshot, NULL);
    ATL_FREE_AT_EXIT char *to = target_path(move, snapshot);
    ATL_CLOSE_AT_EXIT int snapshot_fd = -1;
    ATL_CLOSE_AT_EXIT int edit_fd = -1;
    enum atl_code code = lock_folder(store, from, &snapshot_fd, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK; /* a prune has removed it */
    if (code == ATL_OK)
        code = backup_path_lock(store->fd, BACKUP_EDIT_LOCK, (struct backup_lock){true, -1}, &edit_fd, err);
    if (code == ATL_OK && renameat(store->fd, from, store->fd, to) != 0)
        code = backup_fail_errno(err, "move", from);
    return code;
}

static enum atl_code move_group(const struct group_move *move, struct atl_error *err)
{
    const struct backup_store *store = move->work->store;
    ATL_FREE_AT_EXIT char *from = backup_group_path(&move->from, NULL);
    ATL_FREE_AT_EXIT char *to = backup_group_path(&move->to, NULL);
    ATL_CLOSE_AT_EXIT int gc_fd = -1;
    ATL_CLOSE_AT_EXIT int from_fd = -1;
    ATL_CLOSE_AT_EXIT int to_fd = -1;
    struct backup_refs snapshots = {0};
    ATL_TRY(exclude_collection(move->work, &gc_fd, err));
    ATL_TRY(lock_folder(store, from, &from_fd, err));
    ATL_TRY(backup_folder_make(store->fd, to, err));
    ATL_TRY(lock_folder(store, to, &to_fd, err));
    ATL_TRY(check_group(move, &snapshots, err));
    ATL_TRY(copy_attributes(move, err));
    for (size_t i = 0; i < snapshots.count; i++)
        ATL_TRY(move_snapshot(move, &snapshots.items[i], err));
    ATL_TRY(backup_path_sync(store->fd, to, err));
    ATL_TRY(backup_path_sync(store->fd, from, err));
    backup_folder_remove(store->fd, from);
    backup_work_log(move->work, "moved %zu snapshots from %s to %s", snapshots.count, from, to);
    return ATL_OK;
}

static const char *target_of(const struct backup_move *move, const char *ns, struct atl_arena *arena)
{
    return backup_namespace_join(move->target_ns, backup_namespace_below(ns, move->scope.ns), arena);
}

static struct group_move plan_group(const struct backup_work *work, const struct backup_move *move,
                                    const struct backup_ref *group, struct atl_arena *arena)
{
    return (struct group_move){.work = work,
                               .from = *group,
                               .to = {target_of(move, group->ns, arena), group->snapshot},
                               .merges = move->merges,
                               .arena = arena};
}

/* Finds the obstacles before anything moves. */
static enum atl_code check_move(const struct backup_work *work, const struct backup_move *move,
                                const struct atl_list *names, const struct backup_refs *groups,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < names->count; i++) {
        const char *target = target_of(move, names->items[i], &arena);
        if (!atl_pbs_namespace_valid(target))
            return atl_fail(err, ATL_E_INVALID, "target-ns", "namespace '%s' would lie too deep", target);
        if (atl_list_has(names, target))
            return atl_fail(err, ATL_E_INVALID, "target-ns", "namespace '%s' is both a source and a target",
                            target);
    }
    for (size_t i = 0; i < groups->count; i++) {
        const struct group_move group = plan_group(work, move, &groups->items[i], &arena);
        struct backup_refs snapshots;
        ATL_TRY(check_group(&group, &snapshots, err));
    }
    return ATL_OK;
}

/* A namespace stays if it still has content, for example below max-depth. */
static void remove_sources(const struct backup_work *work, const struct atl_list *names)
{
    for (size_t i = names->count; i > 0; i--) {
        struct atl_error error = {0};
        if (backup_namespace_remove(work->store, names->items[i - 1], &error) != ATL_OK)
            backup_work_log(work, "kept the source: %s", error.text);
    }
}

enum atl_code backup_move(const struct backup_work *work, const struct backup_move *move,
                          struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names = {0};
    struct backup_refs groups = {0};
    ATL_TRY(backup_namespace_list(work->store, &move->scope, &arena, &names, err));
    ATL_TRY(backup_group_list(work->store, &move->scope, &arena, &groups, err));
    ATL_TRY(check_move(work, move, &names, &groups, err));
    for (size_t i = 0; i < names.count; i++)
        ATL_TRY(backup_namespace_create(work->store, target_of(move, names.items[i], &arena), err));
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        const struct group_move group = plan_group(work, move, &groups.items[i], &arena);
        code = backup_work_progress(work, (double)i / (double)groups.count, "moving", err);
        if (code == ATL_OK)
            code = move_group(&group, err);
        if (code != ATL_OK)
            backup_group_tidy(work->store, &group.to);
    }
    if (code == ATL_OK && move->deletes_source)
        remove_sources(work, &names);
    return code;
}
