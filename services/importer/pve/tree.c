/* Copies the tree into the worker, and stores the changes of that copy. */
#include "atoll/store/v1/store.msg.h"
#include "pure/base/fnv.h"
#include "pve/worker.h"

/*
 * BATCH_FILES leaves room, because config-store adds an operation for the rules or the replicas of each
 * guest.
 */
constexpr int BATCH_FILES = 48;
constexpr int BATCH_BYTES = 256 << 10;
constexpr int LISTINGS_MAX = 10;
constexpr int LOCK_TTL_MS = 60000;
constexpr atl_ns PATIENCE = 30 * ATL_SECOND;

enum atl_code importer_worker_lock(struct importer_worker *worker, struct atl_error *err)
{
    /* A node runs one such task at a time, so it may take over the lock of its own killed one. */
    struct atl_treelock *lock = &worker->lock;
    auto request = pb_store_lock_request();
    const ProtobufCMessage *output = NULL;
    *lock = (struct atl_treelock){.name = "import", .ttl_ms = LOCK_TTL_MS};
    (void)atl_copy(lock->owner, sizeof lock->owner,
                   atl_arena_format(&worker->arena, "config-store@%s/import", atl_task_node(worker->task)));
    request.name = lock->name;
    request.owner = lock->owner;
    request.ttl_ms = lock->ttl_ms;

    const struct atl_task_call call = {.rpc = &atl_rpc_store_v1_Store_Lock,
                                       .input = &request.base,
                                       .to_the_end = true,
                                       .patience = PATIENCE};
    const enum atl_code code = atl_task_call_at(worker->task, &call, &worker->arena, &output, err);
    lock->held = code == ATL_OK;
    worker->locked_at = atl_clock_monotonic();
    return code == ATL_E_CONFLICT ? atl_fail(err, code, NULL, "another node runs an import") : code;
}

enum atl_code importer_worker_go_on(struct importer_worker *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    if (worker->is_undoing)
        return ATL_OK;
    if (atl_task_stopped(worker->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped; run it again to continue");
    if (worker->locked_at == 0 || atl_clock_monotonic() - worker->locked_at < LOCK_TTL_MS / 4 * ATL_MS)
        return ATL_OK;

    return importer_worker_lock(worker, &error) == ATL_E_CONFLICT
               ? atl_fail(err, error.code, NULL, "%s", error.text)
               : ATL_OK;
}

/*
 * Copies the tree, page by page. *ret_mark is a hash of the files' revisions, without .state/, which changes
 * all the time.
 */
static enum atl_code list_tree(struct importer_worker *worker, uint64_t *ret_mark, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_store_list_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_store_v1_Store_List, .input = &request.base, .patience = PATIENCE};
    enum atl_code code = ATL_OK;
    config_tree_done(&worker->tree);
    config_tree_init(&worker->tree, 0);
    *ret_mark = ATL_FNV64_INIT;
    for (bool has_more = true; has_more && code == ATL_OK;) {
        const ProtobufCMessage *output = NULL;
        code = atl_task_call_at(worker->task, &call, &arena, &output, err);
        if (code != ATL_OK)
            return code;
        const Atoll__Store__V1__ListReply *page = (const void *)output;
        for (size_t i = 0; i < page->n_file && code == ATL_OK; i++) {
            const Atoll__Store__V1__File *file = page->file[i];
            code = config_tree_load(&worker->tree, file->path,
                                    file->content.len > 0 ? (const void *)file->content.data : "",
                                    file->content.len, file->revision->number, err);
            if (!config_path_below(file->path, ".state/"))
                *ret_mark = atl_fnv64(*ret_mark, &file->revision->number, sizeof file->revision->number);
            request.after = file->path;
        }
        worker->tree.epoch = page->revision->epoch;
        worker->tree.number = worker->listed_number = page->revision->number;
        has_more = page->more && page->n_file > 0;
    }
    return code;
}

/*
 * Lists the tree until two listings are equal. That shows that no guest has moved from one page to another.
 */
enum atl_code importer_worker_load_tree(struct importer_worker *worker, struct atl_error *err)
{
    uint64_t before = 0;
    for (int i = 0; i < LISTINGS_MAX; i++) {
        uint64_t mark = 0;
        const enum atl_code code = list_tree(worker, &mark, err);
        if (code == ATL_OK ? mark == before : code != ATL_E_EXISTS)
            return code;
        before = mark;
    }
    return atl_fail(err, ATL_E_CONFLICT, NULL, "the configuration changed during every attempt to read it");
}

enum atl_code importer_worker_send(struct importer_worker *worker, const struct atl_txn *txn,
                                   struct atl_error *err)
{
    return atl_txn_send_wait(worker->bus, txn, 0, &worker->revision, err);
}

/*
 * True if the transaction already changes this path, or another file of the same guest. Then it must not
 * require the path to be absent. A compare sees the tree before the transaction, and so misses an earlier
 * deletion. For a guest's file, "absent" means that the id is free, which is false for a guest that changes
 * its node.
 */
static bool is_replaced(const struct atl_txn *txn, const char *path)
{
    const uint32_t vmid = config_guest_path(path).vmid;
    for (size_t i = 0; i < txn->request.n_operation; i++)
        if (strcmp(txn->operations[i]->path, path) == 0 ||
            (vmid != 0 && config_guest_path(txn->operations[i]->path).vmid == vmid))
            return true;
    return false;
}

static void add_change(const struct importer_worker *worker, const struct config_change *change,
                       struct atl_txn *txn)
{
    if (change->old == NULL && !is_replaced(txn, change->new->path))
        atl_txn_absent(txn, change->new->path);
    else if (change->old != NULL && change->old->number <= worker->listed_number)
        atl_txn_compare(txn, change->old->path,
                        (struct atl_revision){.epoch = worker->tree.epoch, .number = change->old->number});
    if (change->new != NULL)
        atl_txn_put(txn, change->new->path, change->new->bytes, change->new->size);
    else
        atl_txn_delete(txn, change->old->path);
}

/*
 * Returns where the next transaction ends. It never ends between a deletion and a write: a guest that changes
 * its node is deleted and written again, and would lose its permissions in between.
 */
static size_t find_batch_end(const struct config_batch *batch, size_t start)
{
    size_t bytes = 0;
    for (size_t end = start; end < batch->count; end++) {
        const struct config_file *file = batch->changes[end].new;
        bytes += file != NULL ? file->size : 0;
        const bool may_end = end > start && (file == NULL || batch->changes[end - 1].new != NULL);
        if (may_end && (end - start >= BATCH_FILES || bytes > BATCH_BYTES))
            return end;
    }
    return batch->count;
}

enum atl_code importer_worker_store_changes(struct importer_worker *worker, struct atl_error *err)
{
    const struct config_batch *batch = &worker->changes;
    for (size_t at = 0; at < batch->count;) {
        ATL_TXN_AT_EXIT struct atl_txn txn;
        struct atl_error error = {0};
        atl_txn_init(&txn);
        txn.patient = at > 0;
        for (const size_t end = find_batch_end(batch, at); at < end; at++)
            add_change(worker, &batch->changes[at], &txn);
        ATL_TRY(importer_worker_go_on(worker, err));
        if (importer_worker_send(worker, &txn, &error) != ATL_OK)
            return atl_fail(err, error.code, NULL, "%s; run the task again to continue", error.text);
        atl_task_progress(worker->task, (double)at / (double)batch->count, "%zu of %zu files", at,
                          batch->count);
    }
    return ATL_OK;
}
