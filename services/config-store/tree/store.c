/* The store: connects the tree in memory to a local backend, with group commit. */
#include "tree/store_internal.h"

#include <stdlib.h>
#include <string.h>

#include "core/tree/author.h"
#include "core/tree/backup_keys.h"
#include "core/tree/guest_identities.h"
#include "io/log.h"
#include "io/random.h"

static void flush_queue(struct config_store *store);

/* --- start
 * -------------------------------------------------------------------------------------------------- */

static void load_revision(void *user, uint64_t epoch, uint64_t number)
{
    struct config_store *store = user;
    config_tree_init(&store->tree, epoch);
    store->tree.number = number;
}

static enum atl_code load_file(void *user, const struct config_backend_change *file, struct atl_error *err)
{
    struct config_store *store = user;
    return config_tree_load(&store->tree, file->path, file->bytes, file->size, file->number, err);
}

static void load_request(void *user, const struct config_backend_request *request)
{
    struct config_store *store = user;
    config_reply_cache_add(&store->replies, request->id, request->number, request->at);
}

enum atl_code config_store_open(const struct config_store_options *options, struct config_store **ret_store,
                                struct atl_error *err)
{
    struct config_store *store = atl_new0(struct config_store);
    store->loop = options->loop;
    store->node = options->node;
    store->driver = options->driver;
    config_reply_cache_init(&store->replies);
    if (options->shared != NULL) {
        enum atl_code shared = config_shared_open(store, options, err);
        if (shared != ATL_OK)
            config_store_close(&store);
        else
            *ret_store = store;
        return shared;
    }
    enum atl_code code = store->driver->open(&options->backend, &store->backend, err);
    const struct config_backend_sink sink = {
        .user = store, .revision = load_revision, .file = load_file, .request = load_request};
    if (code == ATL_OK)
        code = store->driver->load(store->backend, &sink, err);
    if (code != ATL_OK) {
        config_store_close(&store);
        return code;
    }
    store->committed = store->tree.number;
    config_ring_init(&store->ring, store->tree.number);
    *ret_store = store;
    return ATL_OK;
}

void config_store_close(struct config_store **pointer)
{
    struct config_store *store = *pointer;
    *pointer = NULL;
    if (store == NULL)
        return;
    store->hook_count = 0;
    for (size_t i = 0; i < store->queue_count; i++)
        store->queue[i].fn = NULL;
    flush_queue(store);
    config_shared_close(store);
    atl_timer_free(store->flush_timer);
    if (store->backend != NULL)
        store->driver->close(store->backend);
    config_batch_commit(&store->batch);
    config_batch_done(&store->batch);
    config_ring_done(&store->ring);
    config_tree_done(&store->tree);
    config_reply_cache_free(&store->replies);
    free(store);
}

/* --- committing
 * --------------------------------------------------------------------------------------------- */

static enum atl_code write_batch(struct config_store *store, struct atl_error *err)
{
    struct config_backend_change *changes = atl_alloc0((store->batch.count + 1) * sizeof *changes);
    for (size_t i = 0; i < store->batch.count; i++) {
        const struct config_change *change = &store->batch.changes[i];
        changes[i] = (struct config_backend_change){.path = change->old != NULL ? change->old->path : NULL,
                                                    .number = change->number};
        if (change->new != NULL) {
            changes[i].path = change->new->path;
            changes[i].bytes = change->new->bytes;
            changes[i].size = change->new->size;
        }
    }
    const struct config_backend_commit commit = {
        .changes = changes,
        .change_count = store->batch.count,
        .requests = store->requests,
        .request_count = store->request_count,
        .number = store->tree.number,
        .forget_through = config_reply_cache_forget(&store->replies, atl_clock_wall_seconds()),
    };
    enum atl_code code = store->driver->commit(store->backend, &commit, err);
    free(changes);
    return code;
}

void config_store_notify(struct config_store *store)
{
    for (size_t i = 0; i < store->batch.count; i++) {
        const struct config_change *change = &store->batch.changes[i];
        const char *path = change->new != NULL ? change->new->path : change->old->path;
        config_ring_add(&store->ring, change->number, path);
        for (size_t k = 0; k < store->hook_count; k++)
            if (store->hooks[k].change != NULL)
                store->hooks[k].change(path, change->new, store->hooks[k].user);
    }
    config_batch_commit(&store->batch);
    for (size_t k = 0; k < store->hook_count; k++)
        if (store->hooks[k].end != NULL)
            store->hooks[k].end(store->hooks[k].user);
}

char *config_store_note_of(const struct config_store *store, const struct config_txn *txn)
{
    if (!config_txn_needs_author(txn))
        return NULL;
    struct config_author author =
        txn->author != NULL ? *txn->author : (struct config_author){.service = "config-store"};
    author.time = atl_clock_wall_seconds();
    author.node = author.node ?: store->node;
    return config_author_to_note(&author);
}

/* The batch has the changes of all queued transactions, in their order. */
static void observe_queue(const struct config_store *store)
{
    for (size_t i = 0, at = 0; store->observer != NULL && i < store->queue_count; i++) {
        struct config_store_commit commit = {.revision = {store->tree.epoch, store->queue[i].number},
                                             .changes = &store->batch.changes[at],
                                             .note = store->queue[i].note};
        for (; at < store->batch.count && store->batch.changes[at].number == commit.revision.number; at++)
            commit.count++;
        store->observer(&commit, store->observer_user);
    }
}

static void answer_queued(const struct config_queued *queued, const struct config_store_result *result)
{
    if (queued->fn != NULL)
        queued->fn(result, queued->user);
}

/* The queue is detached before any callback runs, because callbacks may submit new transactions. */
struct detached {
    struct config_queued queue[CONFIG_QUEUE_MAX];
    size_t count;
};

static void detach_queue(struct config_store *store, struct detached *detached)
{
    detached->count = store->queue_count;
    for (size_t i = 0; i < store->queue_count; i++)
        free(ATL_STEAL(store->queue[i].note));
    memcpy(detached->queue, store->queue, detached->count * sizeof detached->queue[0]);
    store->queue_count = 0;
    store->request_count = 0;
}

static void answer_all(const struct detached *detached, enum atl_code code, const struct atl_error *err)
{
    for (size_t i = 0; i < detached->count; i++) {
        struct config_store_result result = {.code = code, .number = detached->queue[i].number};
        if (code != ATL_OK)
            result.error = *err;
        answer_queued(&detached->queue[i], &result);
    }
}

static void flush_queue(struct config_store *store)
{
    if (store->queue_count == 0)
        return;
    struct atl_error err = {0};
    struct detached detached;
    enum atl_code code = write_batch(store, &err);
    if (code == ATL_E_IO) {
        /*
         * After a failed sync, only a reload shows what is on disk. Exit without answering, so that callers
         * treat the outcome as unknown. The supervisor restarts config-store.
         */
        atl_log(ATL_ERROR, "engine-failed", "%s; restarting to reload the tree from disk", err.text);
        exit(EXIT_FAILURE);
    }
    if (code != ATL_OK) {
        atl_log(ATL_ERROR, "write-refused", "%s", err.text);
        config_batch_undo(&store->batch, &store->tree, store->committed);
        detach_queue(store, &detached);
        answer_all(&detached, code, &err);
        return;
    }
    store->committed = store->tree.number;
    int64_t now = atl_clock_wall_seconds();
    for (size_t i = 0; i < store->request_count; i++)
        config_reply_cache_add(&store->replies, store->requests[i].id, store->requests[i].number, now);
    observe_queue(store);
    detach_queue(store, &detached);
    config_store_notify(store);
    answer_all(&detached, ATL_OK, NULL);
}

static void on_flush(void *user)
{
    struct config_store *store = user;
    store->flush_timer = NULL;
    flush_queue(store);
}

static bool in_queue(const struct config_store *store, const uint8_t *request_id)
{
    for (size_t i = 0; i < store->request_count; i++)
        if (memcmp(store->requests[i].id, request_id, CONFIG_REQUEST_ID_SIZE) == 0)
            return true;
    return false;
}

static bool done_before(struct config_store *store, const uint8_t *request_id,
                        struct config_store_result *result)
{
    if (request_id == NULL)
        return false;
    if (in_queue(store, request_id))
        flush_queue(store);
    const struct config_reply_cache_entry *entry = config_reply_cache_find(&store->replies, request_id);
    if (entry == NULL)
        return false;
    *result = (struct config_store_result){.code = ATL_OK, .number = entry->number, .repeated = true};
    return true;
}

static void enqueue_txn(struct config_store *store, const struct config_txn *txn, const uint8_t *request_id,
                        config_store_done_fn *fn, void *user)
{
    if (request_id != NULL) {
        struct config_backend_request *request = &store->requests[store->request_count++];
        memcpy(request->id, request_id, CONFIG_REQUEST_ID_SIZE);
        request->number = store->tree.number;
        request->at = atl_clock_wall_seconds();
    }
    store->queue[store->queue_count++] = (struct config_queued){
        .fn = fn, .user = user, .number = store->tree.number, .note = config_store_note_of(store, txn)};
    if (store->flush_timer == NULL)
        store->flush_timer = atl_loop_timer(store->loop, 0, 0, on_flush, store);
}

static void submit_locally(struct config_store *store, const struct config_txn *txn,
                           const uint8_t *request_id, config_store_done_fn *fn, void *user)
{
    struct config_store_result result = {0};
    if (done_before(store, request_id, &result)) {
        fn(&result, user);
        return;
    }
    if (store->queue_count == CONFIG_QUEUE_MAX)
        flush_queue(store);
    result.code = config_tree_apply(&store->tree, txn, &store->batch, &result.error);
    if (result.code != ATL_OK) {
        fn(&result, user);
        return;
    }
    if (txn->op_count == 0) {
        flush_queue(store); /* the compared files may not be on disk yet */
        result.number = store->committed;
        fn(&result, user);
        return;
    }
    enqueue_txn(store, txn, request_id, fn, user);
}

void config_store_txn(struct config_store *store, const struct config_txn *txn, const uint8_t *request_id,
                      config_store_done_fn *fn, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct config_identity_source source = {&store->tree, atl_random_bytes_or_abort, &arena};
    struct config_txn whole = config_txn_with_identities(txn, &source);
    struct config_store_result refusal = {0};
    refusal.code = config_txn_keep_backup_keys(&store->tree, &whole, &arena, &refusal.error);
    if (refusal.code != ATL_OK) {
        fn(&refusal, user);
        return;
    }
    if (store->shared != NULL)
        config_shared_txn(store, &whole, request_id, fn, user);
    else
        submit_locally(store, &whole, request_id, fn, user);
}

const struct config_tree *config_store_tree(struct config_store *store)
{
    flush_queue(store);
    return &store->tree;
}

static bool is_idle(void *user)
{
    const struct config_store *store = user;
    return store->pending_count == 0;
}

void config_store_wait_idle(struct config_store *store)
{
    flush_queue(store);
    /* each write has its own deadline */
    (void)atl_loop_wait_for(store->loop, is_idle, store, ATL_NO_TIMEOUT);
}

const struct config_tree *config_store_ahead(const struct config_store *store)
{
    return &store->tree;
}

const struct config_ring *config_store_ring(const struct config_store *store)
{
    return &store->ring;
}

struct atl_revision config_store_revision(const struct config_store *store)
{
    return (struct atl_revision){.epoch = store->tree.epoch, .number = store->committed};
}

void config_store_on_commit(struct config_store *store, config_store_change_fn *change,
                            config_store_commit_fn *end, void *user)
{
    atl_assert(store->hook_count < CONFIG_HOOKS_MAX);
    store->hooks[store->hook_count++] = (struct config_hook){.change = change, .end = end, .user = user};
}

void config_store_observe(struct config_store *store, config_store_observer_fn *fn, void *user)
{
    store->observer = fn;
    store->observer_user = user;
}
