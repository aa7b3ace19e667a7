/* Moves snapshots into the bin, and back; see bin.h. */
#include "store/work/bin.h"

#include <stdio.h>

#include "atoll/bin/v1/record.msg.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "task/task.h"
#include "tree/bin.h"

#define PLACE_SUFFIX   ".place"
#define LAST_RETENTION "retention" /* in .atoll: that of the last scheduled prune */

constexpr int NAMED_MAX = 100; /* snapshots that a record lists */
constexpr int SMALL_FILE_MAX = 4096;

bool backup_bin_lacks_room(const struct backup_store *store)
{
    struct backup_usage usage = {};
    return backup_store_usage(store, &usage, NULL) == ATL_OK &&
           atl_bin_shortage((struct atl_bin_space){.capacity_bytes = usage.total_bytes,
                                                   .avail_bytes = usage.available_bytes,
                                                   .bin_bytes = usage.total_bytes},
                            0) > 0;
}

static enum atl_code write_small_file(const struct backup_store *store, const char *folder, const char *name,
                                      const char *text, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {};
    atl_buf_text(&bytes, text);
    return backup_file_replace(store->fd, folder, name, &bytes, err);
}

/* --- into the bin --- */

struct keeping {
    const struct backup_work *work;
    struct atl_arena arena;
    struct atl_bus *bus;
    struct atl_bin_entry entry;
    size_t count;
};

/* The record comes before its folder, so that no collection takes the folder for a leftover. */
static enum atl_code keep_snapshot(void *user, const struct backup_ref *ref, struct atl_error *err)
{
    struct keeping *op = user;
    const struct backup_store *store = op->work->store;
    Atoll__Bin__V1__Record *record = op->entry.record;
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(ref, NULL);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    const char *folder = atl_arena_format(&arena, BACKUP_BIN "/%s", record->id);
    if (record->n_store_snapshot < NAMED_MAX)
        pb_bin_record_add_store_snapshot(record, &op->arena, NULL, atl_arena_strdup(&op->arena, path));
    if (atl_revision_is_zero(op->entry.revision))
        ATL_TRY(atl_bin_write_wait(op->bus, &op->entry, err));
    ATL_TRY(backup_folder_make(store->fd, folder, err));

    const char *place =
        atl_arena_format(&arena, "%s\n%s\n%s\n%" PRId64 "\n%s", ref->ns, ref->snapshot.type, ref->snapshot.id,
                         ref->snapshot.time, backup_group_read(store, ref, "owner", &arena));
    ATL_TRY(
        write_small_file(store, folder, atl_arena_format(&arena, "%zu" PLACE_SUFFIX, op->count), place, err));
    ATL_TRY(
        backup_snapshot_move_away(store, ref, atl_arena_format(&arena, "%s/%zu", folder, op->count), err));
    op->count++;
    backup_group_tidy(store, ref);
    return backup_path_sync(store->fd, folder, err);
}

static bool has_pruned_with(const struct backup_store *store, const char *retention)
{
    ATL_BUF_AT_EXIT struct atl_buf last = {};
    return backup_file_read(store->fd, ".atoll/" LAST_RETENTION, SMALL_FILE_MAX, &last, NULL) == ATL_OK &&
           atl_text_is(last.data, retention);
}

static enum atl_code remove_into_bin(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                                     backup_removal_fn *removal, struct atl_error *err)
{
    struct keeping op = {.work = work};
    const struct backup_work own = {
        .store = work->store, .task = work->task, .remove_snapshot = keep_snapshot, .user = &op};
    const struct atl_bin_origin origin = {.type = "store",
                                          .node = atl_task_node(work->task),
                                          .task = atl_task_upid(work->task),
                                          .days = job->bin_days};
    ATL_TRY(atl_task_bus(work->task, &op.bus, err));
    op.entry.record = atl_bin_new_record(origin, &op.arena);
    op.entry.record->name = op.entry.record->store = job->store->store;

    const enum atl_code code = removal(&own, job, err);
    if (op.count == 0)
        atl_bin_set_state(op.entry.record, ATL_BIN_REMOVING);
    if (!atl_revision_is_zero(op.entry.revision))
        (void)atl_bin_write_wait(op.bus, &op.entry, NULL); /* the list of snapshots is only for people */
    if (op.count > 0)
        backup_work_log(work, "the bin keeps the snapshots as %s", op.entry.record->id);
    atl_arena_done(&op.arena);
    return code;
}

enum atl_code backup_bin_run(const struct backup_work *work, const Atoll__Datastore__V1__Job *job,
                             backup_removal_fn *removal, struct atl_error *err)
{
    const char *retention = job->store->settings->prune_backups ?: "";
    const bool is_ordinary = job->is_scheduled && has_pruned_with(work->store, retention);
    const bool is_kept = job->bin_days > 0 && !is_ordinary && !backup_bin_lacks_room(work->store);
    if (job->bin_days > 0 && !is_ordinary && !is_kept)
        backup_work_log(work, "the snapshots are deleted for good, because the store is almost full");
    ATL_TRY(is_kept ? remove_into_bin(work, job, removal, err) : removal(work, job, err));
    if (job->is_scheduled && !is_ordinary)
        (void)write_small_file(work->store, ".atoll", LAST_RETENTION, retention,
                               NULL); /* the next prune uses the bin again */
    return ATL_OK;
}

/* --- back --- */

static enum atl_code read_place(const struct backup_store *store, const char *kept, struct atl_arena *arena,
                                struct backup_ref *ret_ref, const char **ret_owner, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {};
    int64_t time = 0;
    ATL_TRY(backup_file_read(store->fd, atl_arena_format(arena, "%s" PLACE_SUFFIX, kept), SMALL_FILE_MAX,
                             &bytes, err));
    char *rest = atl_arena_strdup(arena, bytes.data ?: "");
    ret_ref->ns = strsep(&rest, "\n");
    const char *type = strsep(&rest, "\n");
    const char *id = strsep(&rest, "\n");
    if (!atl_int_from_text(strsep(&rest, "\n") ?: "", &time) || rest == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the file '%s" PLACE_SUFFIX "' is damaged", kept);
    *ret_owner = rest;
    return atl_pbs_snapshot_init(&ret_ref->snapshot, type, id, time, err);
}

static enum atl_code return_snapshot(const struct backup_work *work, const char *kept, struct atl_error *err)
{
    const struct backup_store *store = work->store;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    ATL_CLOSE_AT_EXIT int group_lock = -1;
    struct backup_ref ref = {};
    const char *owner = NULL;
    ATL_TRY(read_place(store, kept, &arena, &ref, &owner, err));
    ATL_FREE_AT_EXIT char *group = backup_group_path(&ref, NULL);
    ATL_FREE_AT_EXIT char *path = backup_snapshot_path(&ref, NULL);
    ATL_TRY(backup_folder_make(store->fd, group, err));
    ATL_TRY(backup_path_lock(store->fd, group, (struct backup_lock){true, BACKUP_LOCK_WAIT_MS}, &group_lock,
                             err));

    const char *present = backup_group_read(store, &ref, "owner", &arena);
    if (present[0] == '\0')
        ATL_TRY(backup_group_write(store, &ref, "owner", owner, err));
    else if (strcmp(present, owner) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the group '%s' now belongs to '%s', and not to '%s'", group,
                        present, owner);
    if (backup_path_exists(store->fd, path))
        return atl_fail(err, ATL_E_EXISTS, NULL, "the store has a snapshot '%s' again", path);
    if (renameat(store->fd, kept, store->fd, path) != 0)
        return backup_fail_errno(err, "bring back", path);
    backup_work_log(work, "%s is back", path);
    return backup_path_sync(store->fd, group, err);
}

/* A collection that has read the groups, but not yet the bin, would miss the snapshots. */
enum atl_code backup_bin_restore(const struct backup_work *work, const char *id, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    ATL_CLOSE_AT_EXIT int gc_lock = -1;
    const char *folder = atl_arena_format(&arena, BACKUP_BIN "/%s", id);
    struct atl_bus *bus = NULL;
    struct atl_bin_entry entry = {};
    struct atl_list names = {};
    const enum atl_code code = backup_path_lock(
        work->store->fd, BACKUP_GC_LOCK, (struct backup_lock){false, BACKUP_LOCK_WAIT_MS}, &gc_lock, err);
    if (code != ATL_OK)
        return code == ATL_E_CONFLICT
                   ? atl_fail(err, code, NULL, "a garbage collection is running; try again after it")
                   : code;
    ATL_TRY(atl_task_bus(work->task, &bus, err));
    ATL_TRY(atl_bin_get_wait(bus, id, &arena, &entry, err));
    if (!backup_path_exists(work->store->fd, folder))
        return atl_fail(err, ATL_E_ABSENT, NULL, "the store does not have the snapshots of entry %s", id);
    ATL_TRY(backup_folder_list(work->store->fd, folder, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++)
        if (strchr(names.items[i], '.') == NULL)
            ATL_TRY(return_snapshot(work, atl_arena_format(&arena, "%s/%s", folder, names.items[i]), err));

    atl_bin_set_state(entry.record, ATL_BIN_REMOVING);
    ATL_TRY(atl_bin_write_wait(bus, &entry, err));
    backup_folder_remove(work->store->fd, folder);
    return ATL_OK;
}

/* --- for good --- */

static enum atl_code remove_entry(const struct backup_store *store, const char *id, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    const char *folder = atl_arena_format(&arena, BACKUP_BIN "/%s", id);
    struct atl_list names = {};
    ATL_TRY(backup_folder_list(store->fd, folder, &arena, &names, err));
    for (size_t i = 0; i < names.count; i++)
        if (strchr(names.items[i], '.') == NULL)
            backup_folder_remove(store->fd, atl_arena_format(&arena, "%s/%s", folder, names.items[i]));
    backup_folder_remove(store->fd, folder);
    return ATL_OK;
}

enum atl_code backup_bin_tidy(const struct backup_work *work, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    struct atl_list ids = {};
    struct atl_bus *bus = NULL;
    struct atl_bin bin = {};
    ATL_TRY(backup_folder_list(work->store->fd, BACKUP_BIN, &arena, &ids, err));
    if (ids.count == 0)
        return ATL_OK;
    ATL_TRY(atl_task_bus(work->task, &bus, err));
    ATL_TRY(atl_bin_list_wait(bus, &arena, &bin, err));

    const bool needs_space = backup_bin_lacks_room(work->store);
    for (size_t i = 0; i < ids.count; i++) {
        struct atl_bin_entry *entry = atl_bin_find(&bin, ids.items[i]);
        if (entry != NULL && !needs_space)
            continue;
        if (entry != NULL) {
            atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
            ATL_TRY(atl_bin_write_wait(bus, entry, err));
            backup_work_log(work, "entry %s leaves the bin early, because the store is almost full",
                            ids.items[i]);
        }
        ATL_TRY(remove_entry(work->store, ids.items[i], err));
    }
    return ATL_OK;
}
