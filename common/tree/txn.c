/* Transactions on the tree, and reads that bypass the cache. */
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "atoll/store/v1/store.msg.h"
#include "bus/behalf.h"
#include "io/current_task.h"
#include "io/loop.h"
#include "io/random.h"
#include "pure/base/buf.h"
#include "tree/cache.h"
#include "tree/txn.h"
#include "tree/txn_author.h"

constexpr atl_ns DEADLINE_DEFAULT = 30 * ATL_SECOND;
constexpr atl_ns RETRY_AFTER = 50 * ATL_MS;

void atl_txn_init(struct atl_txn *txn)
{
    memset(txn, 0, sizeof *txn);
    txn->request = pb_store_txn_request();
    txn->request.compare = txn->compares;
    txn->request.operation = txn->operations;
}

void atl_txn_done(struct atl_txn *txn)
{
    atl_arena_done(&txn->arena);
}

static Atoll__Store__V1__Compare *add_compare(struct atl_txn *txn, const char *path)
{
    auto compare = pb_store_compare_new(&txn->arena);
    compare->path = atl_arena_strdup(&txn->arena, path);
    if (txn->request.n_compare == ATL_TXN_COMPARES)
        txn->overflow = true;
    else
        txn->compares[txn->request.n_compare++] = compare;
    return compare;
}

static Atoll__Store__V1__Operation *add_operation(struct atl_txn *txn, const char *kind, const char *path)
{
    auto operation = pb_store_operation_new(&txn->arena);
    operation->kind = atl_arena_strdup(&txn->arena, kind);
    operation->path = atl_arena_strdup(&txn->arena, path);
    if (txn->request.n_operation == ATL_TXN_OPERATIONS)
        txn->overflow = true;
    else
        txn->operations[txn->request.n_operation++] = operation;
    return operation;
}

void atl_txn_compare(struct atl_txn *txn, const char *path, struct atl_revision revision)
{
    add_compare(txn, path)->revision = atl_revision_new_message(&txn->arena, revision);
}

void atl_txn_absent(struct atl_txn *txn, const char *path)
{
    Atoll__Store__V1__Compare *compare = add_compare(txn, path);
    pb_store_compare_set_absent(compare, true);
}

void atl_txn_exists(struct atl_txn *txn, const char *path)
{
    Atoll__Store__V1__Compare *compare = add_compare(txn, path);
    pb_store_compare_set_exists(compare, true);
}

void atl_txn_put_guest(struct atl_txn *txn, const char *path, const void *bytes, size_t size,
                       const char *pool)
{
    Atoll__Store__V1__Operation *operation = add_operation(txn, "put", path);
    pb_store_operation_set_content(operation, atl_arena_copy(&txn->arena, bytes, size), size);
    pb_store_operation_copy_pool(operation, &txn->arena, pool);
}

void atl_txn_add_guest_rule(struct atl_txn *txn, const char *subject, const char *role)
{
    atl_assert(txn->request.n_operation > 0);
    Atoll__Store__V1__Operation *operation = txn->request.operation[txn->request.n_operation - 1];
    pb_store_operation_copy_rule_subject(operation, &txn->arena, subject);
    pb_store_operation_copy_rule_role(operation, &txn->arena, role);
}

void atl_txn_put(struct atl_txn *txn, const char *path, const void *bytes, size_t size)
{
    atl_txn_put_guest(txn, path, bytes, size, NULL);
}

void atl_txn_delete(struct atl_txn *txn, const char *path)
{
    (void)add_operation(txn, "delete", path);
}

void atl_txn_rename(struct atl_txn *txn, const char *path, const char *to)
{
    add_operation(txn, "rename", path)->to = atl_arena_strdup(&txn->arena, to);
}

/* --- sending
 * ------------------------------------------------------------------------------------------------ */

struct send_op {
    LIST_ENTRY(send_op) link;
    struct atl_bus *bus;
    uint8_t *packed;
    size_t size;
    struct atl_buf assertion;
    char *task;
    char *action;
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    atl_ns ends;
    atl_ns refused_at; /* time of the first "no quorum" reply; 0: none */
    bool patient;
    atl_txn_fn *fn;
    void *user;
    atl_txn_warning_fn *on_warning;
    void *warning_user;
    struct atl_txn_result result;
};

/* Nothing cancels a transaction. This list owns those that are still pending when a service exits. */
static thread_local LIST_HEAD(send_ops, send_op) pending;

static void try_send(void *user);

static void finish_send(void *user)
{
    struct send_op *op = user;
    LIST_REMOVE(op, link);
    op->fn(&op->result, op->user);
    free(op->packed);
    atl_buf_done(&op->assertion);
    free(op->task);
    free(op->action);
    free(op);
}

static bool may_retry(struct send_op *op, const struct atl_reply *reply)
{
    atl_ns now = atl_clock_monotonic();
    if (reply->code != ATL_E_UNAVAILABLE || now + RETRY_AFTER >= op->ends)
        return false;
    /* config-store was away. It may have made the change, and it reports no quorum while it starts. */
    if (reply->error.reason != ATL_REASON_NO_QUORUM)
        op->patient = true;
    else if (op->refused_at == 0)
        op->refused_at = now;
    return op->patient || now - op->refused_at < ATL_QUORUM_GRACE;
}

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct send_op *op = user;
    struct atl_loop *loop = atl_bus_loop(op->bus);
    /* A retry is always safe, because config-store records the ids of completed requests. */
    if (may_retry(op, reply)) {
        (void)atl_loop_timer(loop, RETRY_AFTER, 0, try_send, op);
        return;
    }
    op->result.code = reply->code;
    op->result.error = reply->error;
    if (reply->code == ATL_OK) {
        const Atoll__Store__V1__TxnReply *done = (const void *)reply->output;
        op->result.revision = atl_revision_from_message(done->revision);
        if (op->assertion.length > 0)
            atl_bus_note_write(op->bus, op->result.revision);
    }
    for (size_t i = 0; op->on_warning != NULL && i < reply->warning_count; i++)
        op->on_warning(reply->warnings[i], op->warning_user);
    finish_send(op);
}

static void try_send(void *user)
{
    struct send_op *op = user;
    atl_ns remaining = op->ends - atl_clock_monotonic();
    struct atl_call_options options = {.deadline = remaining > ATL_MS ? remaining : ATL_MS,
                                       .assertion = (const uint8_t *)op->assertion.data,
                                       .assertion_size = op->assertion.length,
                                       .task = op->task ?: atl_current_task(),
                                       .action = op->action,
                                       .request_id = op->request_id};
    (void)atl_bus_call_packed(op->bus, &atl_rpc_store_v1_Store_Txn, op->packed, op->size, &options, on_reply,
                              op); /* never cancelled; ends at its deadline */
}

struct atl_txn_author atl_txn_author_of(const struct atl_request *request)
{
    struct atl_txn_author author = {0};
    if (request == NULL)
        return author;
    /* protobuf-c's bytes are not const */
    author.assertion.data = (uint8_t *)(uintptr_t)atl_request_assertion(request, &author.assertion.len);
    author.task = atl_request_principal(request)->task;
    author.action = atl_request_principal(request)->action;
    return author;
}

void atl_txn_send(struct atl_bus *bus, const struct atl_txn *txn, atl_ns deadline, atl_txn_fn *fn, void *user)
{
    atl_txn_send_as(bus, (struct atl_txn_author){0}, txn, deadline, fn, user);
}

void atl_txn_send_as(struct atl_bus *bus, struct atl_txn_author author, const struct atl_txn *txn,
                     atl_ns deadline, atl_txn_fn *fn, void *user)
{
    struct send_op *op = atl_new0(struct send_op);
    LIST_INSERT_HEAD(&pending, op, link);
    if (author.assertion.len > 0)
        atl_buf_add(&op->assertion, author.assertion.data, author.assertion.len);
    op->task = author.task != NULL ? atl_strdup(author.task) : NULL;
    op->action = author.action != NULL ? atl_strdup(author.action) : NULL;
    op->bus = bus;
    op->patient = txn->patient;
    op->fn = fn;
    op->user = user;
    op->on_warning = txn->on_warning;
    op->warning_user = txn->warning_user;
    op->ends = atl_clock_monotonic() + (deadline > 0 ? deadline : DEADLINE_DEFAULT);
    if (txn->overflow) {
        op->result.code = atl_fail(&op->result.error, ATL_E_LIMIT, NULL,
                                   "a transaction may have at most %d compares and %d operations",
                                   ATL_TXN_COMPARES, ATL_TXN_OPERATIONS);
        (void)atl_loop_timer(atl_bus_loop(bus), 0, 0, finish_send, op);
        return;
    }
    op->size = atoll__store__v1__txn_request__get_packed_size(&txn->request);
    op->packed = atl_alloc0(op->size + 1);
    (void)atoll__store__v1__txn_request__pack(&txn->request, op->packed);
    atl_random_bytes_or_abort(op->request_id, sizeof op->request_id);
    try_send(op);
}

struct wait_op {
    struct atl_txn_result result;
    bool done;
};

static void on_done(const struct atl_txn_result *result, void *user)
{
    struct wait_op *op = user;
    op->result = *result;
    op->done = true;
}

enum atl_code atl_txn_send_wait(struct atl_bus *bus, const struct atl_txn *txn, atl_ns deadline,
                                struct atl_revision *ret_revision, struct atl_error *err)
{
    return atl_txn_send_wait_as(bus, (struct atl_txn_author){0}, txn, deadline, ret_revision, err);
}

enum atl_code atl_txn_send_wait_as(struct atl_bus *bus, struct atl_txn_author author,
                                   const struct atl_txn *txn, atl_ns deadline,
                                   struct atl_revision *ret_revision, struct atl_error *err)
{
    struct wait_op op = {.done = false};
    atl_txn_send_as(bus, author, txn, deadline, on_done, &op);
    (void)atl_loop_wait(atl_bus_loop(bus), &op.done, ATL_NO_TIMEOUT);
    if (op.result.code != ATL_OK) {
        if (err != NULL)
            *err = op.result.error;
        return op.result.code;
    }
    if (ret_revision != NULL)
        *ret_revision = op.result.revision;
    return ATL_OK;
}

enum atl_code atl_store_get_wait(struct atl_bus *bus, const char *path, struct atl_arena *arena,
                                 struct atl_file *ret_file, struct atl_error *err)
{
    auto request = pb_store_get_request();
    request.path = atl_arena_strdup(arena, path);
    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_bus_call_wait(bus, &atl_rpc_store_v1_Store_Get, &request.base, NULL, arena, &output, err));
    const Atoll__Store__V1__File *file = ((const Atoll__Store__V1__GetReply *)(const void *)output)->file;
    *ret_file = (struct atl_file){.path = file->path, .size = file->content.len};
    ret_file->bytes = atl_arena_strndup(arena, "", 0);
    if (file->content.len > 0) {
        char *bytes = atl_arena_alloc(arena, file->content.len + 1);
        memcpy(bytes, file->content.data, file->content.len);
        ret_file->bytes = bytes;
    }
    ret_file->revision = atl_revision_from_message(file->revision);
    return ATL_OK;
}
