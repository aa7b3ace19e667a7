/*
 * ListIds and ListOfGuest: search all storages of this node at once, so that one that hangs neither hides nor
 * delays others.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "atoll/storage/v1/remains.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/server.h"
#include "drivers/mounted.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/codec/pack.h"
#include "remains/remains.h"

/* A storage gets LANES threads for the requests of users, and one for the sweeps. */
constexpr int THREADS = 64;
constexpr int QUEUE_MAX = 4096;
constexpr int LANE_QUEUE_MAX = 64;
constexpr int LANES = 4;
static const atl_ns hurried_max = 10 * ATL_SECOND; /* a request with a longer deadline is a sweep */
static const atl_ns hurried_stuck = 3 * ATL_SECOND;
static const atl_ns sweep_stuck = ATL_MINUTE;

/* One request. It ends when it is answered and its last part is back. */
struct listing {
    struct storage_lister *lister;
    struct storage_job *job; /* its arena holds the listing; its request is NULL after the answer */
    /* It has one of these two replies. */
    Atoll__Storage__V1__ListIdsReply *reply;
    Atoll__Storage__V1__ListOfGuestReply *guest_reply;
    storage_describe_fn *describe; /* for guest_reply */
    size_t *counts;                /* the volumes in guest_reply, for each storage of the configuration */
    size_t capacity;               /* of the remnants or volumes in the reply */
    uint32_t vmid;
    bool is_hurried;
    atl_ns stuck_after; /* a storage with an older search counts as unread at once */
    atomic_bool is_answered;
    size_t waiting;
};

/* The search of one storage. */
struct part {
    struct atl_pool_job pool_job; /* must be the first member */
    LIST_ENTRY(part) link;
    struct listing *listing;
    const struct storage_definition *storage;
    _Atomic atl_ns started_at; /* 0: it waits for a thread */
    struct atl_arena arena;
    Atoll__Storage__V1__Remnant *items; /* one for each volume */
    size_t count;
    size_t capacity;
    Atoll__Storage__V1__ListOfGuestReply described; /* in place of the items, for guest_reply */
    bool is_read;
};

struct storage_lister {
    struct atl_pool *pool;
    LIST_HEAD(part_list, part) parts;
    uint32_t turn;
};

/* --- in a thread --- */

static bool add_volume(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct part *part = user;
    if (volume->vmid == 0 || (part->listing->vmid != 0 && volume->vmid != part->listing->vmid))
        return true;
    auto remnant = pb_storage_remnant();
    remnant.vmid = volume->vmid;
    remnant.is_backup = volume->content == STORAGE_BACKUP;
    remnant.oldest = remnant.newest = info->ctime;
    ATL_PUSH(&part->arena, part, remnant);
    return true;
}

static bool describe_volume(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct part *part = user;
    pb_storage_list_of_guest_reply_add_volume(
        &part->described, &part->arena, &part->capacity,
        part->listing->describe(part->listing->job, part->storage, volume, info, &part->arena));
    return true;
}

static int by_id_kind_and_time(const void *a, const void *b)
{
    const Atoll__Storage__V1__Remnant *left = a;
    const Atoll__Storage__V1__Remnant *right = b;
    if (left->vmid != right->vmid)
        return left->vmid < right->vmid ? -1 : 1;
    if (left->is_backup != right->is_backup)
        return left->is_backup ? 1 : -1;
    return ATL_COMPARE(left->oldest, right->oldest);
}

static bool holds_volumes(const struct storage_definition *storage)
{
    return storage_supports_content(storage, STORAGE_IMAGES) ||
           storage_supports_content(storage, STORAGE_ROOTDIR);
}

static bool list_content(struct part *part, enum storage_content content)
{
    const struct storage_driver *driver = NULL;
    storage_list_fn *add = part->listing->guest_reply != NULL ? describe_volume : add_volume;
    struct atl_error error = {0};
    return storage_driver_require(part->storage, &driver, NULL) == ATL_OK &&
           driver->activate(part->storage, NULL) == ATL_OK &&
           driver->list(part->storage, content, part->listing->vmid, add, part, &error) == ATL_OK;
}

static void run_part(struct atl_pool_job *pool_job)
{
    struct part *part = (struct part *)pool_job;
    if (part->listing->is_answered)
        return;
    part->started_at = atl_clock_monotonic();
    const bool lists_backups =
        part->listing->reply != NULL && storage_supports_content(part->storage, STORAGE_BACKUP);
    part->is_read = (!holds_volumes(part->storage) || list_content(part, STORAGE_IMAGES)) &&
                    (!lists_backups || list_content(part, STORAGE_BACKUP));
    storage_mounted_leave();
    if (part->count > 0)
        qsort(part->items, part->count, sizeof *part->items, by_id_kind_and_time);
}

/* --- in the loop --- */

static void add_unread(struct listing *listing, const struct storage_definition *storage)
{
    struct atl_arena *arena = &listing->job->arena;
    char *id = atl_arena_strdup(arena, storage->id);
    if (listing->reply != NULL)
        pb_storage_list_ids_reply_add_unread_storage(listing->reply, arena, NULL, id);
    else
        pb_storage_list_of_guest_reply_add_unread_storage(listing->guest_reply, arena, NULL, id);
}

/* Copies the volumes behind those of the storages that come earlier in the configuration. */
static void add_described(struct listing *listing, const struct part *part)
{
    struct atl_arena *arena = &listing->job->arena;
    Atoll__Storage__V1__ListOfGuestReply *reply = listing->guest_reply;
    const size_t own = (size_t)(part->storage - listing->job->config.storages);
    size_t at = 0;
    for (size_t i = 0; i < own; i++)
        at += listing->counts[i];
    listing->counts[own] = part->described.n_volume;
    for (size_t i = 0; i < part->described.n_volume; i++, at++) {
        Atoll__Storage__V1__VolumeInfo *copy =
            atl_repack(&part->described.volume[i]->base, &atl_msg_storage_v1_VolumeInfo, arena);
        pb_storage_list_of_guest_reply_add_volume(reply, arena, &listing->capacity, copy);
        for (size_t k = reply->n_volume - 1; k > at; k--)
            reply->volume[k] = reply->volume[k - 1];
        reply->volume[at] = copy;
    }
}

/* Adds one entry for the volumes of each id, and one for its backups. */
static void add_remnants(struct listing *listing, const struct part *part)
{
    struct atl_arena *arena = &listing->job->arena;
    char *storage = atl_arena_strdup(arena, part->storage->id);
    Atoll__Storage__V1__Remnant *entry = NULL;
    for (size_t i = 0; i < part->count; i++) {
        const Atoll__Storage__V1__Remnant *item = &part->items[i];
        if (entry == NULL || entry->vmid != item->vmid || entry->is_backup != item->is_backup) {
            entry = atl_arena_copy(arena, item, sizeof *item);
            entry->storage = storage;
            pb_storage_list_ids_reply_add_remnant(listing->reply, arena, &listing->capacity, entry);
        }
        entry->newest = item->newest;
    }
}

static void answer(struct atl_request *request, bool, void *user)
{
    struct listing *listing = user;
    for (const struct part *part = LIST_FIRST(&listing->lister->parts); part != NULL;
         part = LIST_NEXT(part, link))
        if (part->listing == listing)
            add_unread(listing, part->storage);
    listing->is_answered = true;
    listing->job->request = NULL;
    (void)atl_request_reply(request,
                            listing->reply != NULL ? &listing->reply->base : &listing->guest_reply->base);
}

static void release_listing(struct listing *listing)
{
    if (--listing->waiting > 0)
        return;
    if (!listing->is_answered)
        answer(listing->job->request, false, listing);
    storage_job_free(listing->job);
}

static void on_part_done(struct atl_pool_job *pool_job)
{
    struct part *part = (struct part *)pool_job;
    struct listing *listing = part->listing;
    LIST_REMOVE(part, link);
    if (!listing->is_answered) {
        (listing->reply != NULL ? add_remnants : add_described)(listing, part);
        if (!part->is_read)
            add_unread(listing, part->storage);
    }
    atl_arena_done(&part->arena);
    release_listing(listing);
}

/* While an earlier search of the storage hangs, another one would only wait. */
static bool is_stuck(const struct listing *listing, const struct storage_definition *storage)
{
    const atl_ns limit = atl_clock_monotonic() - listing->stuck_after;
    for (const struct part *part = LIST_FIRST(&listing->lister->parts); part != NULL;
         part = LIST_NEXT(part, link)) {
        const atl_ns started_at = part->started_at;
        if (started_at != 0 && started_at < limit && part->listing->is_hurried == listing->is_hurried &&
            strcmp(part->storage->id, storage->id) == 0)
            return true;
    }
    return false;
}

static void start_part(struct listing *listing, const struct storage_definition *storage)
{
    const uint32_t lane = listing->is_hurried ? listing->lister->turn % LANES : LANES;
    struct part *part = atl_arena_new(&listing->job->arena, struct part);
    part->pool_job =
        (struct atl_pool_job){.run = run_part,
                              .done = on_part_done,
                              .key = (uint32_t)atl_fnv64_text(ATL_FNV64_INIT + lane, storage->id) | 1U << 31};
    part->listing = listing;
    part->storage = storage;
    if (is_stuck(listing, storage) || atl_pool_add(listing->lister->pool, &part->pool_job, NULL) != ATL_OK) {
        add_unread(listing, storage);
        return;
    }
    LIST_INSERT_HEAD(&listing->lister->parts, part, link);
    listing->waiting++;
}

static bool is_searched(const struct storage_job *job, const struct storage_definition *storage)
{
    const char *other = ((const Atoll__Storage__V1__FindRemainsRequest *)job->input)->covered_by;
    const struct storage_driver *driver = storage_driver_find(storage->type_name);
    if (driver == NULL || !storage_is_on_node(storage, job->agent->node) ||
        (!holds_volumes(storage) && !storage_supports_content(storage, STORAGE_BACKUP)))
        return false;
    return other == NULL || !(storage->shared || driver->is_backup_server) ||
           !storage_is_on_node(storage, other);
}

void storage_rpc_list_ids(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__FindRemainsRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    const atl_ns remaining = atl_request_remaining(request);
    struct listing *listing = atl_arena_new(&job->arena, struct listing);
    listing->lister = job->agent->lister;
    listing->job = job;
    listing->reply = pb_storage_list_ids_reply_new(&job->arena);
    listing->vmid = in->vmid;
    listing->is_hurried = remaining <= hurried_max;
    listing->stuck_after = listing->is_hurried ? hurried_stuck : sweep_stuck;
    listing->waiting = 1; /* held until all parts have started */
    listing->lister->turn++;
    storage_read_secrets(job->agent, &job->config, &job->arena);
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        if (!is_searched(job, storage))
            continue;
        if (storage->disabled)
            pb_storage_list_ids_reply_add_disabled_storage(listing->reply, &job->arena, NULL,
                                                           atl_arena_strdup(&job->arena, storage->id));
        else
            start_part(listing, storage);
    }
    atl_request_hold(request, remaining - remaining / 4, answer, listing);
    release_listing(listing);
}

void storage_list_of_guest(struct storage_job *job, storage_describe_fn *describe)
{
    const Atoll__Storage__V1__ListOfGuestRequest *in = (const void *)job->input;
    const atl_ns most = atl_request_remaining(job->request) / 4 * 3;
    const atl_ns patience = most < hurried_max ? most : hurried_max;
    struct listing *listing = atl_arena_new(&job->arena, struct listing);
    listing->lister = job->agent->lister;
    listing->job = job;
    listing->guest_reply = pb_storage_list_of_guest_reply_new(&job->arena);
    listing->describe = describe;
    listing->counts = atl_arena_array(&job->arena, size_t, job->config.count + 1);
    listing->vmid = in->vmid;
    listing->is_hurried = true;
    listing->stuck_after = patience;
    listing->waiting = 1; /* held until all parts have started */
    listing->lister->turn++;
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        if (holds_volumes(storage) && !storage->disabled && storage_is_on_node(storage, job->agent->node) &&
            (in->storage == NULL || strcmp(in->storage, storage->id) == 0))
            start_part(listing, storage);
    }
    atl_request_hold(job->request, patience, answer, listing);
    release_listing(listing);
}

struct storage_lister *storage_lister_new(struct atl_loop *loop)
{
    struct storage_lister *lister = atl_new0(struct storage_lister);
    lister->pool = atl_pool_new(&(const struct atl_pool_options){.loop = loop,
                                                                 .threads = THREADS,
                                                                 .queue_max = QUEUE_MAX,
                                                                 .keyed_threads = THREADS,
                                                                 .key_queue_max = LANE_QUEUE_MAX});
    return lister;
}

void storage_lister_free(struct storage_lister **lister)
{
    if (*lister == NULL)
        return;
    (void)atl_pool_free(&(*lister)->pool);
    free(ATL_STEAL(*lister));
}
