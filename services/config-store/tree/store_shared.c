/*
 * The store with a shared backend. It checks a transaction on the local copy, sends it with compares for
 * everything that the check relied on, and answers when the change has reached the local copy.
 */
#include <stdlib.h>
#include <string.h>

#include "ha/paths.h"
#include "io/log.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "tree/store_internal.h"

constexpr atl_ns START_TIMEOUT = 30 * ATL_SECOND;
constexpr atl_ns COPY_TIMEOUT = 3 * ATL_SECOND;
constexpr atl_ns CONFIRMED = 3 * ATL_SECOND; /* a healthy backend confirms the tree more often than this */
constexpr atl_ns WRITABLE_TIMEOUT = 5 * ATL_SECOND;

constexpr int TRIES_MAX = 5;

struct config_pending {
    struct config_pending *next;
    struct config_store *store;
    struct atl_arena arena;
    struct config_txn txn;
    struct config_plan first; /* the first plan: the state that the caller saw */
    struct config_plan plan;
    uint8_t id[CONFIG_REQUEST_ID_SIZE];
    unsigned int tries;
    config_store_done_fn *fn;
    void *user;
};

/* --- receiving committed changes ---------------------------------------------------------------------- */

static void on_listing(void *user, uint64_t epoch)
{
    struct config_store *store = user;
    config_tree_done(&store->fresh);
    config_tree_init(&store->fresh, epoch);
    store->is_listing = true;
}

static void on_file(void *user, const struct config_backend_change *file)
{
    struct config_store *store = user;
    struct config_batch scratch = {0};
    struct config_replayed replayed = {.path = file->path,
                                       .bytes = file->bytes,
                                       .size = file->size,
                                       .number = file->number,
                                       .at = file->number};
    if (!store->is_listing) {
        config_tree_replay(&store->tree, &replayed, &store->batch);
        return;
    }
    config_tree_replay(&store->fresh, &replayed, &scratch);
    config_batch_commit(&scratch);
    free(scratch.changes);
}

static void on_request(void *user, const uint8_t id[CONFIG_REQUEST_ID_SIZE], uint64_t number)
{
    struct config_store *store = user;
    if (config_reply_cache_find(&store->replies, id) == NULL)
        config_reply_cache_add(&store->replies, id, number, atl_clock_wall_seconds());
}

static void on_note(void *user, const char *note, size_t size)
{
    struct config_store *store = user;
    free(store->note);
    store->note = store->is_listing ? NULL : atl_format("%.*s", (int)size, note);
}

/* Also compares the content, because the old file may come from the disk cache, which is not trusted. */
static bool is_same(const struct config_file *old, const struct config_file *new)
{
    return old != NULL && old->number == new->number && old->size == new->size &&
           memcmp(old->bytes, new->bytes, new->size) == 0;
}

/* Replaces the tree with the listing. Only the differences go into the batch for the listeners. */
static void apply_listing(struct config_store *store, uint64_t number)
{
    struct config_tree *fresh = &store->fresh;
    bool follows = store->tree.epoch == fresh->epoch && store->tree.number <= number;
    for (size_t i = store->tree.count; i > 0; i--) {
        const struct config_file *old = store->tree.files[i - 1];
        if (config_tree_get(fresh, old->path) == NULL)
            config_tree_replay(&store->tree, &(const struct config_replayed){.path = old->path, .at = number},
                               &store->batch);
    }
    for (size_t i = 0; i < fresh->count; i++) {
        const struct config_file *file = fresh->files[i];
        if (follows && is_same(config_tree_get(&store->tree, file->path), file))
            continue;
        config_tree_replay(&store->tree,
                           &(const struct config_replayed){.path = file->path,
                                                           .bytes = file->bytes,
                                                           .size = file->size,
                                                           .number = file->number,
                                                           .at = number},
                           &store->batch);
    }
    store->tree.epoch = fresh->epoch;
    config_tree_done(fresh);
    store->is_listing = false;
    if (!follows) { /* the old revisions are meaningless now, so watchers must list again */
        config_ring_done(&store->ring);
        config_ring_init(&store->ring, number);
    }
}

static void on_changed(void *user, uint64_t number)
{
    struct config_store *store = user;
    char *note ATL_FREE_AT_EXIT = ATL_STEAL(store->note);
    const bool is_listing = store->is_listing;
    if (is_listing)
        apply_listing(store, number);
    store->loaded = true;
    store->tree.number = number;
    store->committed = number;
    for (size_t i = 0; store->disk_cache != NULL && i < store->batch.count; i++) {
        const struct config_change *change = &store->batch.changes[i];
        config_disk_cache_mark_dirty(store->disk_cache,
                                     change->new != NULL ? change->new->path : change->old->path);
    }
    if (store->observer != NULL)
        store->observer(&(const struct config_store_commit){.revision = config_store_revision(store),
                                                            .changes = store->batch.changes,
                                                            .count = store->batch.count,
                                                            .note = note,
                                                            .is_listing = is_listing},
                        store->observer_user);
    config_store_notify(store);
    /* the backend's records expire by themselves */
    (void)config_reply_cache_forget(&store->replies, atl_clock_wall_seconds());
}

/* --- start and end ------------------------------------------------------------------------------------ */

static bool is_writable(void *store)
{
    bool writable = false;
    (void)config_store_age(store, &writable);
    return writable;
}

static void on_copy_timer(void *user)
{
    struct config_store *store = user;
    bool writable = false;
    if (config_store_age(store, &writable) < CONFIRMED)
        config_disk_cache_confirmed(store->disk_cache);
}

static enum atl_code open_disk_cache(struct config_store *store, const struct config_store_options *options,
                                     struct atl_error *err)
{
    const char *dir = options->backend.state_dir;
    if (dir == NULL || dir[0] == '\0')
        return ATL_OK;
    atl_ns age = 0;
    enum atl_code code =
        config_disk_cache_open(store->loop, dir, &store->tree, &store->disk_cache, &age, err);
    if (code == ATL_OK && age != 0)
        store->copied = atl_clock_monotonic() - age;
    if (code == ATL_OK)
        store->copy_timer = atl_loop_timer(store->loop, CONFIRMED, CONFIRMED, on_copy_timer, store);
    store->committed = store->tree.number;
    return code;
}

enum atl_code config_shared_open(struct config_store *store, const struct config_store_options *options,
                                 struct atl_error *err)
{
    const struct config_shared_feed feed = {.user = store,
                                            .listing = on_listing,
                                            .file = on_file,
                                            .request = on_request,
                                            .note = on_note,
                                            .changed = on_changed};
    store->shared = options->shared;
    store->change_queue = config_change_queue_new(store->loop);
    config_tree_init(&store->tree, 0);
    enum atl_code code = open_disk_cache(store, options, err);
    config_ring_init(&store->ring, store->tree.number);
    if (code == ATL_OK)
        code = store->shared->open(&options->shared_options, &feed, &store->shared_backend, err);
    if (code != ATL_OK)
        return code;
    bool kept = store->copied != 0;
    atl_ns timeout = kept ? options->copy_timeout : options->start_timeout;
    if (timeout == 0)
        timeout = kept ? COPY_TIMEOUT : START_TIMEOUT;
    (void)atl_loop_wait(store->loop, &store->loaded, timeout);
    const char *why = store->shared->why(store->shared_backend);
    if (!store->loaded && !kept)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot read the tree: %s", why);
    if (store->loaded) /* without quorum, the store starts read-only after the timeout */
        (void)atl_loop_wait_for(store->loop, is_writable, store, WRITABLE_TIMEOUT);
    else
        atl_log(ATL_WARNING, "copy-served", "%s; serving this node's copy of the tree, read-only", why);
    return ATL_OK;
}

static void pending_unlink(struct config_pending *pending)
{
    struct config_pending **link = &pending->store->pending;
    while (*link != pending)
        link = &(*link)->next;
    *link = pending->next;
    pending->store->pending_count--;
}

static void pending_free(struct config_pending *pending)
{
    atl_arena_done(&pending->arena);
    free(pending);
}

void config_shared_close(struct config_store *store)
{
    if (store->shared_backend != NULL)
        store->shared->close(store->shared_backend);
    struct config_pending *next = NULL;
    for (struct config_pending *pending = store->pending; pending != NULL; pending = next) {
        next = pending->next;
        pending_free(pending);
    }
    config_change_queue_free(&store->change_queue);
    atl_timer_free(store->copy_timer);
    config_disk_cache_close(&store->disk_cache);
    config_tree_done(&store->fresh);
    free(store->note);
}

struct config_change_queue *config_store_change_queue(const struct config_store *store)
{
    return store->change_queue;
}

atl_ns config_store_age(const struct config_store *store, bool *ret_writable)
{
    *ret_writable = true;
    if (store->shared == NULL)
        return 0;
    if (store->shared_backend != NULL && store->loaded) {
        atl_ns age = store->shared->age(store->shared_backend, ret_writable);
        *ret_writable = *ret_writable && !store->no_quorum;
        return age;
    }
    *ret_writable = false;
    return atl_clock_monotonic() - store->copied;
}

bool config_store_frozen(const struct config_store *store)
{
    bool writable = true;
    return store->no_quorum && config_store_age(store, &writable) >= CONFIRMED;
}

void config_store_set_quorum(struct config_store *store, bool quorate)
{
    atl_assert(store->shared != NULL);
    store->no_quorum = !quorate;
    if (!quorate && store->change_queue != NULL)
        config_change_queue_skip(store->change_queue);
}

void config_store_health(const struct config_store *store, struct config_store_health *ret_health)
{
    *ret_health = (struct config_store_health){.copied = store->shared != NULL && !store->loaded};
    atl_ns age = config_store_age(store, &ret_health->writable);
    if (age >= CONFIRMED || !ret_health->writable)
        ret_health->age_ms = (uint64_t)(age > ATL_MS ? age / ATL_MS : 1);
    if (store->shared != NULL && store->shared_backend != NULL)
        store->shared->health(store->shared_backend, &ret_health->backend);
}

enum atl_code config_store_set_members(struct config_store *store, const char *endpoints,
                                       struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *list[ATL_GRPC_ENDPOINTS_MAX];
    size_t count = 0;
    char *rest = atl_arena_strdup(&arena, endpoints);
    if (store->shared == NULL)
        return ATL_OK;
    for (char *one = strsep(&rest, ","); one != NULL && count < ATL_COUNT(list); one = strsep(&rest, ","))
        list[count++] = one;
    return store->shared->set_members(store->shared_backend, list, count, err);
}

enum atl_code config_store_rekey(struct config_store *store, const char *path, struct atl_error *err)
{
    return store->shared != NULL ? store->shared->rekey(store->shared_backend, path, err) : ATL_OK;
}

void config_store_confirm(struct config_store *store, config_shared_confirm_fn *fn, void *user)
{
    if (store->shared != NULL)
        store->shared->confirm(store->shared_backend, fn, user);
    else
        fn(ATL_OK, NULL, user);
}

/* --- transactions ------------------------------------------------------------------------------------- */

static void answer_pending(struct config_pending *pending, const struct config_store_result *result)
{
    pending_unlink(pending);
    pending->fn(result, pending->user);
    pending_free(pending);
}

/*
 * Returns the first file that has changed since the caller saw it, or NULL. This includes files written
 * without a compare, because their new content was derived from the old.
 */
static const char *changed_file(const struct config_pending *pending)
{
    const struct config_tree *tree = &pending->store->tree;
    if (tree->epoch != pending->first.epoch)
        return "the tree";
    for (size_t i = 0; i < pending->first.compare_count; i++) {
        const struct config_plan_compare *compare = &pending->first.compares[i];
        const struct config_file *file = config_tree_get(tree, compare->path);
        if ((file != NULL ? file->number : 0) != compare->number)
            return compare->path;
    }
    return NULL;
}

static void on_done(const struct config_shared_result *result, void *user);

static void handle_lost_race(struct config_pending *pending)
{
    struct config_store *store = pending->store;
    struct config_store_result result = {.code = ATL_OK};
    result.code =
        config_plan_build(&store->tree, &pending->txn, &pending->arena, &pending->plan, &result.error);
    const char *path = changed_file(pending);
    if (result.code == ATL_OK && (path != NULL || pending->tries == TRIES_MAX)) {
        result.changed = path;
        result.code = atl_fail(&result.error, ATL_E_CONFLICT, "path",
                               "%s was changed by another request - try again", path ?: "the tree");
    }
    if (result.code != ATL_OK) {
        answer_pending(pending, &result);
        return;
    }
    pending->tries++;
    pending->plan.note = pending->first.note;
    store->shared->submit(store->shared_backend, &pending->plan, pending->id, on_done, pending);
}

static void on_done(const struct config_shared_result *result, void *user)
{
    struct config_pending *pending = user;
    if (result->outcome == CONFIG_SHARED_LOST) {
        handle_lost_race(pending);
        return;
    }
    struct config_store_result answered = {
        .code = ATL_OK, .number = result->number, .repeated = result->repeated};
    if (result->outcome != CONFIG_SHARED_DONE) {
        answered.code = result->error.code;
        answered.error = result->error;
    }
    answer_pending(pending, &answered);
}

/*
 * HA locks and their renewals need only etcd's quorum. A node that briefly loses corosync must not lose its
 * lock and be reset.
 */
static bool is_ha_renewal(const struct config_txn *txn)
{
    for (size_t i = 0; i < txn->op_count; i++)
        if (!atl_text_begins(txn->ops[i].path, ATL_HA_LOCK) &&
            !atl_text_begins(txn->ops[i].path, ATL_HA_HEARTBEAT))
            return false;
    return txn->op_count > 0;
}

/*
 * Returns true if the caller has seen a newer revision than the local copy, so that its compares could fail
 * wrongly.
 */
static bool is_behind(const struct config_store *store, const struct config_txn *txn)
{
    const struct atl_revision current = {.epoch = store->tree.epoch, .number = store->tree.number};
    for (size_t i = 0; i < txn->compare_count; i++) {
        const struct atl_revision compared = {.epoch = txn->compares[i].epoch,
                                              .number = txn->compares[i].number};
        if (!atl_revision_reached(current, compared))
            return true;
    }
    return false;
}

/* After ATL_E_UNAVAILABLE, the caller of a renewal tries another node. */
static enum atl_code check_can_submit(const struct config_store *store, const struct config_txn *txn,
                                      struct atl_error *err)
{
    bool renewal = is_ha_renewal(txn);
    if (!store->loaded || (store->no_quorum && !renewal))
        return atl_fail_for(
            err, ATL_REASON_NO_QUORUM, NULL,
            ATL_CODED("no-quorum", "the cluster has no quorum: the configuration can be read, not changed"));
    if (renewal && is_behind(store, txn))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "this node's copy of the tree is older than the compared revision");
    if (store->pending_count == CONFIG_QUEUE_MAX)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "too many changes are in progress");
    return ATL_OK;
}

void config_shared_txn(struct config_store *store, const struct config_txn *txn, const uint8_t *request_id,
                       config_store_done_fn *fn, void *user)
{
    struct config_store_result result = {0};
    const struct config_reply_cache_entry *entry =
        request_id != NULL ? config_reply_cache_find(&store->replies, request_id) : NULL;
    if (entry != NULL) {
        result = (struct config_store_result){.number = entry->number, .repeated = true};
        fn(&result, user);
        return;
    }
    result.code = check_can_submit(store, txn, &result.error);
    if (result.code != ATL_OK) {
        fn(&result, user);
        return;
    }
    struct config_pending *pending = atl_new0(struct config_pending);
    pending->store = store;
    pending->fn = fn;
    pending->user = user;
    pending->next = store->pending;
    store->pending = pending;
    store->pending_count++;
    result.code = config_plan_build(&store->tree, txn, &pending->arena, &pending->plan, &result.error);
    if (result.code != ATL_OK) {
        answer_pending(pending, &result);
        return;
    }
    config_txn_copy(txn, &pending->arena, &pending->txn);
    char *note ATL_FREE_AT_EXIT = config_store_note_of(store, txn);
    pending->plan.note = atl_arena_copy_text(&pending->arena, note);
    pending->first = pending->plan;
    if (request_id != NULL)
        memcpy(pending->id, request_id, sizeof pending->id);
    else
        atl_random_bytes_or_abort(pending->id, sizeof pending->id);
    store->shared->submit(store->shared_backend, &pending->plan, pending->id, on_done, pending);
}
