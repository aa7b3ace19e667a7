/* Keeps the records of retired ids in step with the storages and the jobs. */
#include <stdlib.h>
#include <string.h>

#include "bus/directory.h"
#include "io/scheduler.h"
#include "pure/config/files.h"
#include "pure/storage/replica_record.h"
#include "remains/remains.h"
#include "tree/txn.h"

/* Backups also appear and vanish outside Atoll, so the first node looks regularly. */
constexpr int PERIOD_S = 300;
constexpr int SEARCH_S = 60;
/* A creation searches for itself. It needs a record only while the storage or its node does not answer. */
static const atl_ns thorough_period = 15 * ATL_MINUTE;
static const atl_ns wake_delay = 500 * ATL_MS;

struct storage_sweeper {
    struct storage_search search; /* must be the first member */
    struct storage_agent *agent;
    struct atl_scheduler *passes;
    struct atl_arena arena;   /* of the present search */
    struct atl_list guests;   /* the ids that had a guest at the beginning or at the end of the search */
    struct atl_list reserved; /* those of them that were being created or restored */
    struct atl_list before;   /* path and revision of each record at the beginning */
    atl_ns thorough_at;       /* the first pass after this time is thorough */
    bool is_thorough;
    bool is_searching;
    bool is_woken;
};

struct pass {
    struct storage_sweeper *sweeper;
    struct atl_txn txn;
    size_t changes;
};

static void add_guest(const char *path, const struct atl_file *file, void *user)
{
    struct storage_sweeper *sweeper = user;
    bool is_container = false;
    const uint32_t vmid = storage_guest_of_path(path, &is_container);
    if (vmid == 0)
        return;
    const char *id = atl_arena_format(&sweeper->arena, "%" PRIu32, vmid);
    atl_list_append(&sweeper->guests, id, &sweeper->arena);
    if (atl_file_has_lock(file->bytes, "create") || atl_file_has_lock(file->bytes, "restore"))
        atl_list_add(&sweeper->reserved, id, &sweeper->arena);
}

static const char *version_of(const struct atl_file *file, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s@%" PRIu64, file->path, file->revision.number);
}

static void add_record(const char *, const struct atl_file *file, void *user)
{
    struct storage_sweeper *sweeper = user;
    atl_list_append(&sweeper->before, version_of(file, &sweeper->arena), &sweeper->arena);
}

static void change_record(struct pass *pass, uint32_t vmid, const struct atl_file *file, const char *text)
{
    const char *path = atl_retired_path(vmid, &pass->sweeper->arena);
    if (pass->changes++ >= ATL_TXN_OPERATIONS) {
        storage_sweeper_wake(pass->sweeper); /* for the rest */
        return;
    }
    if (file != NULL)
        atl_txn_compare(&pass->txn, path, file->revision);
    else
        atl_txn_absent(&pass->txn, path);
    if (text != NULL)
        atl_txn_put(&pass->txn, path, text, strlen(text));
    else
        atl_txn_delete(&pass->txn, path);
}

/* file: the id's record, or NULL. */
static void update_id(struct pass *pass, uint32_t vmid, const struct atl_file *file)
{
    struct storage_sweeper *sweeper = pass->sweeper;
    struct atl_arena *arena = &sweeper->arena;
    const char *id = atl_arena_format(arena, "%" PRIu32, vmid);
    if (atl_list_has(&sweeper->reserved, id)) /* if the task fails, the record must still name the owners */
        return;
    struct storage_remains remains = storage_search_result(&sweeper->search, vmid);
    remains.is_thorough = sweeper->is_thorough;
    remains.has_guest = atl_list_has(&sweeper->guests, id);
    const struct atl_retired present = atl_retired_read(file != NULL ? file->bytes : NULL, arena);
    const struct atl_retired *record =
        storage_remains_record(&remains, file != NULL ? &present : NULL, atl_clock_wall_seconds(), arena);
    const char *text = record != NULL ? atl_retired_write(record, arena) : NULL;
    if (file == NULL ? text != NULL : text == NULL || strcmp(text, atl_retired_write(&present, arena)) != 0)
        change_record(pass, vmid, file, text);
}

/* A record that was written during the search may be newer than the results. */
static void visit_record(const char *path, const struct atl_file *file, void *user)
{
    struct pass *pass = user;
    const uint32_t vmid = atl_retired_vmid(path);
    if (vmid != 0 && atl_list_has(&pass->sweeper->before, version_of(file, &pass->sweeper->arena)))
        update_id(pass, vmid, file);
}

static void on_written(const struct atl_txn_result *result, void *)
{
    (void)result; /* the next pass tries again */
}

static void on_searched(struct storage_search *search)
{
    struct storage_sweeper *sweeper = (void *)search;
    const struct atl_tree_cache *cache = sweeper->agent->tree_cache;
    struct pass pass = {.sweeper = sweeper};
    atl_txn_init(&pass.txn);
    atl_tree_cache_each(cache, "nodes/", add_guest, sweeper);
    atl_list_sort(&sweeper->guests);
    atl_tree_cache_each(cache, ATL_RETIRED_FOLDER, visit_record, &pass);
    for (size_t i = 0; i < search->count; i++) {
        const uint32_t vmid = search->remnants[i].vmid;
        if ((i == 0 || search->remnants[i - 1].vmid != vmid) &&
            atl_tree_cache_get(cache, atl_retired_path(vmid, &sweeper->arena)) == NULL)
            update_id(&pass, vmid, NULL);
    }
    if (pass.changes > 0)
        atl_txn_send(sweeper->agent->bus, &pass.txn, 0, on_written, NULL);
    atl_txn_done(&pass.txn);
    atl_arena_done(&sweeper->arena);
    sweeper->is_searching = false;
    if (sweeper->is_woken)
        storage_sweeper_wake(sweeper);
}

static bool is_first_node(const struct storage_agent *agent)
{
    const struct atl_directory *directory = agent->program->directory;
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (!atl_directory_at(directory, i)->associate)
            return strcmp(atl_directory_at(directory, i)->node, agent->node) == 0;
    return true;
}

static int64_t begin_pass(int64_t, void *user)
{
    struct storage_sweeper *sweeper = user;
    struct storage_agent *agent = sweeper->agent;
    if (sweeper->is_searching || !atl_tree_cache_ready(agent->tree_cache) ||
        (!sweeper->is_woken && !is_first_node(agent)))
        return 0;
    *sweeper = (struct storage_sweeper){.search = {.agent = agent,
                                                   .arena = &sweeper->arena,
                                                   .deadline = SEARCH_S * ATL_SECOND,
                                                   .done = on_searched},
                                        .agent = agent,
                                        .passes = sweeper->passes,
                                        .thorough_at = sweeper->thorough_at,
                                        .is_thorough = atl_clock_monotonic() >= sweeper->thorough_at,
                                        .is_searching = true};
    if (sweeper->is_thorough)
        sweeper->thorough_at = atl_clock_monotonic() + thorough_period;
    atl_tree_cache_each(agent->tree_cache, "nodes/", add_guest, sweeper);
    atl_tree_cache_each(agent->tree_cache, ATL_RETIRED_FOLDER, add_record, sweeper);
    atl_list_sort(&sweeper->before);
    storage_search_begin(&sweeper->search);
    return 0;
}

void storage_sweeper_wake(struct storage_sweeper *sweeper)
{
    if (sweeper == NULL)
        return;
    sweeper->is_woken = true;
    atl_scheduler_wake(sweeper->passes, wake_delay);
}

static void on_settings_change(const char *, const struct atl_file *, void *user)
{
    struct storage_sweeper *sweeper = user;
    if (is_first_node(sweeper->agent))
        storage_sweeper_wake(sweeper);
}

static void on_removal(const char *path, const struct atl_file *file, void *user)
{
    if (file == NULL)
        on_settings_change(path, file, user);
}

struct storage_sweeper *storage_sweeper_new(struct storage_agent *agent)
{
    static const char *const settings[] = {"storage.cfg", "jobs.cfg", "replication.cfg"};
    struct storage_sweeper *sweeper = atl_new0(struct storage_sweeper);
    sweeper->agent = agent;
    sweeper->thorough_at = atl_clock_monotonic() + thorough_period;
    sweeper->passes = atl_scheduler_new(agent->loop, PERIOD_S, begin_pass, sweeper);
    for (size_t i = 0; i < ATL_COUNT(settings); i++)
        atl_tree_cache_on_change(agent->tree_cache, settings[i], on_settings_change, sweeper);
    atl_tree_cache_on_change(agent->tree_cache, "nodes/", on_removal, sweeper);
    atl_tree_cache_on_change(agent->tree_cache, ATL_REPLICA_RECORDS, on_removal, sweeper);
    return sweeper;
}

void storage_sweeper_free(struct storage_sweeper **sweeper)
{
    if (*sweeper == NULL)
        return;
    atl_scheduler_free(&(*sweeper)->passes);
    atl_arena_done(&(*sweeper)->arena);
    free(ATL_STEAL(*sweeper));
}
