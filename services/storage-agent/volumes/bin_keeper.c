/* Looks each second at the storages that hold entries of the bin. Each has a job of its own, because one may
 * hang. */
#include <stdlib.h>

#include "bus/directory.h"
#include "drivers/bin.h"
#include "drivers/dir.h"
#include "io/log.h"
#include "pure/base/map.h"
#include "volumes/bin.h"

constexpr atl_ns FAILURE_WAIT = ATL_MINUTE;

struct watched_storage {
    bool is_busy;
    atl_ns retry_at;
    struct atl_bin_trend trend; /* belongs to the job's thread while is_busy is set */
};

struct storage_bin_keeper {
    struct storage_agent *agent;
    struct atl_timer *timer;
    struct atl_arena arena; /* of `bin` */
    struct atl_bin bin;
    bool is_current;
    bool is_writing;
    struct atl_arena lasting; /* of `storages` */
    struct atl_map storages;
};

struct watch_op {
    struct watched_storage *watched;
    struct atl_list marked;
    uint64_t bin_bytes;
};

const struct atl_bin *storage_bin_keeper_entries(struct storage_bin_keeper *keeper)
{
    if (!keeper->is_current) {
        atl_arena_done(&keeper->arena);
        keeper->bin = atl_bin_from_cache(keeper->agent->tree_cache, &keeper->arena);
        keeper->is_current = true;
    }
    return &keeper->bin;
}

static bool has_left(const struct storage_agent *agent, const char *node)
{
    const struct atl_directory *directory = agent->program->directory;
    return atl_directory_node(directory, agent->node) != NULL && atl_directory_node(directory, node) == NULL;
}

/* The entries of a silent node wait for it. */
static bool is_in_charge(const struct storage_agent *agent, const Atoll__Bin__V1__Record *record)
{
    return strcmp(record->node, agent->node) == 0 || has_left(agent, record->node);
}

/* --- the volumes --- */

static void watch_storage(struct storage_job *job)
{
    struct watch_op *op = job->extra;
    struct storage_usage usage = {0};
    if ((job->driver->is_backup_server && op->marked.count == 0) ||
        job->driver->activate(job->storage, NULL) != ATL_OK)
        return;
    if (op->marked.count > 0) {
        job->code = storage_bin_remove(job->storage, &op->marked, &job->err);
        return;
    }
    const bool is_borrowed = dir_receives_backup(job->storage);
    if (job->driver->read_usage(job->storage, &usage, NULL) != ATL_OK)
        return;
    const struct atl_bin_space space = {.capacity_bytes = storage_bin_capacity(job->storage, &usage),
                                        .avail_bytes = usage.avail_bytes,
                                        .bin_bytes = op->bin_bytes,
                                        .is_borrowed = is_borrowed,
                                        .frees_late = storage_bin_frees_late(job->storage)};
    const int64_t at_ms = (usage.answered_at ?: atl_clock_monotonic()) / ATL_MS;
    storage_bin_relieve(job->storage, atl_bin_watch(&op->watched->trend, space, at_ms));
}

static void on_storage_watched(struct storage_job *job)
{
    const struct watch_op *op = job->extra;
    op->watched->is_busy = false;
    if (job->code != ATL_OK) {
        op->watched->retry_at = atl_clock_monotonic() + FAILURE_WAIT;
        atl_log(ATL_WARNING, "bin-not-removed", "cannot remove a volume of the bin: %s", job->err.text);
    }
    storage_job_free(job);
}

static struct atl_list list_marked(struct storage_job *job, const struct atl_bin *bin)
{
    struct atl_list marked = {0};
    for (size_t i = 0; i < bin->count; i++) {
        const struct atl_bin one = {.items = &bin->items[i], .count = 1};
        const Atoll__Bin__V1__Record *record = bin->items[i].record;
        if (atl_bin_state_of(record) == ATL_BIN_REMOVING &&
            atl_bin_bytes_at(&one, (struct atl_bin_place){job->storage->id, job->agent->node}) > 0 &&
            (is_in_charge(job->agent, record) || !storage_is_on_node(job->storage, record->node)) &&
            atl_bin_find_clone(bin, record) == NULL)
            atl_list_append(&marked, atl_arena_strdup(&job->arena, record->id), &job->arena);
    }
    return marked;
}

static void start_watching(struct storage_bin_keeper *keeper, const char *storage)
{
    struct watched_storage *watched = atl_map_get(&keeper->storages, storage);
    if (watched == NULL) {
        watched = atl_arena_new(&keeper->lasting, struct watched_storage);
        atl_map_put(&keeper->storages, atl_arena_strdup(&keeper->lasting, storage), watched,
                    &keeper->lasting);
    }
    struct storage_job *job = watched->is_busy ? NULL : storage_job_new(keeper->agent, NULL, NULL, NULL);
    if (job == NULL)
        return;
    if (storage_job_storage(job, storage, STORAGE_CONTENTS) != ATL_OK) {
        storage_job_free(job);
        return;
    }

    struct watch_op *op = atl_arena_new(&job->arena, struct watch_op);
    const struct atl_bin_place place = {storage, keeper->agent->node};
    *op = (struct watch_op){.watched = watched, .bin_bytes = atl_bin_bytes_at(&keeper->bin, place)};
    if (atl_clock_monotonic() >= watched->retry_at)
        op->marked = list_marked(job, &keeper->bin);
    watched->is_busy = true;
    job->extra = op;
    job->finish = on_storage_watched;
    storage_job_submit(job, watch_storage);
}

/* --- the records --- */

static void on_records_written(const struct atl_txn_result *result, void *user)
{
    (void)result; /* the next look tries again */
    ((struct storage_bin_keeper *)user)->is_writing = false;
}

/* Returns the index of a volume that no node can remove, or the number of volumes. */
static size_t find_stranded(const struct storage_agent *agent, const struct storage_config *config,
                            const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    size_t at = 0;
    while (at < record->n_volume && (record->volume[at]->is_shared || !has_left(agent, record->node)) &&
           storage_config_find(config, atl_bin_storage_of(record->volume[at], arena)) != NULL)
        at++;
    return at;
}

/* An entry outlasts the definition of its storage, until someone empties the bin. Returns whether it has
 * changed. */
static bool update_record(struct storage_bin_keeper *keeper, const struct storage_config *config,
                          Atoll__Bin__V1__Record *record, bool is_surplus)
{
    const size_t stranded = find_stranded(keeper->agent, config, record, &keeper->arena);
    if (atl_bin_state_of(record) == ATL_BIN_REMOVING && stranded < record->n_volume) {
        atl_log(ATL_WARNING, "bin-volume-left",
                "'%s' stays on storage '%s' of node '%s', which is not reachable any more",
                record->volume[stranded]->kept, atl_bin_storage_of(record->volume[stranded], &keeper->arena),
                record->node);
        atl_bin_drop_volume(record, stranded);
        return true;
    }
    if (is_surplus)
        atl_log(ATL_WARNING, "bin-removed-early",
                "entry %s leaves the bin early: the bin has more than %d entries", record->id,
                ATL_BIN_ENTRIES_MAX);
    else if (!atl_bin_has_expired(&keeper->bin, record, atl_clock_wall_seconds()) ||
             (stranded < record->n_volume && !has_left(keeper->agent, record->node)))
        return false;
    atl_bin_set_state(record, ATL_BIN_REMOVING);
    return true;
}

static void update_records(struct storage_bin_keeper *keeper, const struct storage_config *config)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    const struct atl_bin *bin = &keeper->bin;
    const struct atl_bin_place anywhere = {0};
    const struct atl_bin_entry *surplus =
        atl_bin_bytes_at(bin, anywhere) > ATL_BIN_ENTRIES_MAX ? atl_bin_choose(bin, anywhere) : NULL;
    size_t changes = 0;
    atl_txn_init(&txn);
    for (size_t i = 0; i < bin->count && changes < ATL_TXN_OPERATIONS / 2; i++) {
        const struct atl_bin_entry *entry = &bin->items[i];
        const bool is_surplus = surplus != NULL && entry == surplus;
        if ((!is_surplus && !is_in_charge(keeper->agent, entry->record)) ||
            !update_record(keeper, config, entry->record, is_surplus))
            continue;
        atl_bin_put(&txn, entry);
        changes++;
    }
    if (changes == 0)
        return;
    keeper->is_current = false; /* the copies have changed */
    keeper->is_writing = true;
    atl_txn_send(keeper->agent->bus, &txn, 0, on_records_written, keeper);
}

static void look_at_bin(void *user)
{
    struct storage_bin_keeper *keeper = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_config config;
    const struct atl_bin *bin = storage_bin_keeper_entries(keeper);
    if (bin->count == 0 || storage_read_config(keeper->agent, &arena, &config, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < config.count; i++)
        if (atl_bin_bytes_at(bin, (struct atl_bin_place){config.storages[i].id, keeper->agent->node}) > 0)
            start_watching(keeper, config.storages[i].id);
    if (!keeper->is_writing && !atl_tree_cache_frozen(keeper->agent->tree_cache))
        update_records(keeper, &config);
}

static void on_record_change(const char *, const struct atl_file *, void *user)
{
    ((struct storage_bin_keeper *)user)->is_current = false;
}

struct storage_bin_keeper *storage_bin_keeper_new(struct storage_agent *agent)
{
    struct storage_bin_keeper *keeper = atl_new0(struct storage_bin_keeper);
    keeper->agent = agent;
    keeper->timer = atl_loop_timer(agent->loop, ATL_SECOND, ATL_SECOND, look_at_bin, keeper);
    atl_tree_cache_on_change(agent->tree_cache, ATL_BIN_FOLDER, on_record_change, keeper);
    return keeper;
}

void storage_bin_keeper_free(struct storage_bin_keeper **keeper)
{
    if (*keeper == NULL)
        return;
    atl_timer_free((*keeper)->timer);
    atl_arena_done(&(*keeper)->arena);
    atl_arena_done(&(*keeper)->lasting);
    free(ATL_STEAL(*keeper));
}
