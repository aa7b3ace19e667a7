/* Moves a tree into etcd. */
#include "tree/drivers/etcd_move.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tree/drivers/etcd_internal.h"

constexpr atl_ns MOVE_TIMEOUT = 10 * ATL_MINUTE;
constexpr atl_ns PAUSE = 100 * ATL_MS;
#define MOVER "/atoll/mover" /* written by the current mover; its revision fences all others */
constexpr int BATCH_FILES = 64;
constexpr int BATCH_BYTES = 1 << 20;

struct mover {
    const struct config_move_options *options;
    struct atl_loop *loop;
    struct atl_grpc *channel;
    atl_ns deadline;
    struct config_seal seal;
    struct config_tree tree;
    struct config_backend_request *requests;
    size_t request_count;
    char digest[CONFIG_ETCD_DIGEST + 1];
    struct config_etcd_root root; /* current root in etcd; epoch 0: none */
    int64_t root_revision;
    int64_t mover_revision;
    uint64_t epoch; /* epoch of the new tree */
    int64_t lease;
};

/* --- blocking calls ----------------------------------------------------------------------------------- */

struct call_result {
    bool done;
    enum atl_code code;
    struct atl_error error;
    enum atl_etcd_outcome outcome;
    int64_t revision;
    bool succeeded;
    bool found;
    int64_t found_revision;
    struct config_etcd_root root;
    int64_t lease;
};

static void parse_root_answer(struct call_result *call_result, const Etcd__RangeResponse *range)
{
    call_result->revision = range->header->revision;
    call_result->found = range->n_kvs > 0;
    if (!call_result->found)
        return;
    call_result->found_revision = range->kvs[0]->mod_revision;
    call_result->code =
        config_etcd_root_parse(&range->kvs[0]->value, &call_result->root, &call_result->error);
}

static void on_answer(const struct atl_etcd_answer *answer, void *user)
{
    struct call_result *call_result = user;
    *call_result = (struct call_result){
        .done = true, .code = answer->code, .error = answer->error, .outcome = answer->outcome};
    if (answer->message == NULL)
        return;
    if (answer->message->descriptor == &etcd__range_response__descriptor) {
        parse_root_answer(call_result, (const Etcd__RangeResponse *)answer->message);
    } else if (answer->message->descriptor == &etcd__txn_response__descriptor) {
        const Etcd__TxnResponse *txn = (const Etcd__TxnResponse *)answer->message;
        call_result->succeeded = txn->succeeded;
        call_result->revision = txn->header->revision;
    } else if (answer->message->descriptor == &etcd__lease_grant_response__descriptor) {
        call_result->lease = ((const Etcd__LeaseGrantResponse *)answer->message)->id;
    }
}

/* Retries until the deadline, so the request must be idempotent. */
static struct call_result call_with_retry(struct mover *mover, enum atl_etcd_method method,
                                          const ProtobufCMessage *request)
{
    struct call_result call_result = {.code = ATL_E_UNAVAILABLE};
    for (;;) {
        call_result.done = false;
        (void)atl_etcd_call(mover->channel, method, request, 10 * ATL_SECOND, on_answer, &call_result);
        (void)atl_loop_wait(mover->loop, &call_result.done, ATL_NO_TIMEOUT);
        bool again = call_result.code == ATL_E_UNAVAILABLE || call_result.code == ATL_E_DEADLINE;
        if (!again || atl_clock_monotonic() >= mover->deadline)
            return call_result;
        (void)atl_loop_wait(mover->loop, NULL, PAUSE);
    }
}

static enum atl_code fail_call(const struct call_result *call_result, const char *doing,
                               struct atl_error *err)
{
    return atl_fail(err, call_result->code, NULL, "%s failed: %s", doing, call_result->error.text);
}

static enum atl_code fail_fenced(struct atl_error *err)
{
    return atl_fail(err, ATL_E_CONFLICT, NULL, "another process is moving a tree into this etcd");
}

static enum atl_code report_step(const struct mover *mover, enum config_move_step step, struct atl_error *err)
{
    if (mover->options->step == NULL || mover->options->step(step, mover->options->user))
        return ATL_OK;
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the move was cancelled");
}

/* --- the source --------------------------------------------------------------------------------------- */

static void on_loaded_revision(void *user, uint64_t epoch, uint64_t number)
{
    (void)number; /* etcd assigns new revisions */
    config_tree_init(&((struct mover *)user)->tree, epoch);
}

static enum atl_code on_loaded_file(void *user, const struct config_backend_change *file,
                                    struct atl_error *err)
{
    struct mover *mover = user;
    return config_tree_load(&mover->tree, file->path, file->bytes, file->size, file->number, err);
}

static void on_loaded_request(void *user, const struct config_backend_request *request)
{
    struct mover *mover = user;
    mover->requests = atl_realloc(mover->requests, (mover->request_count + 1) * sizeof mover->requests[0]);
    mover->requests[mover->request_count++] = *request;
}

/* The digest of a tree covers each path and each content, prefixed with its length. */
static void digest_add(EVP_MD_CTX *context, const void *bytes, size_t size)
{
    uint8_t length[8];
    for (size_t i = 0; i < sizeof length; i++)
        length[i] = (uint8_t)((uint64_t)size >> (8 * i));
    int rc = EVP_DigestUpdate(context, length, sizeof length);
    atl_assert(rc == 1);
    rc = EVP_DigestUpdate(context, bytes, size);
    atl_assert(rc == 1);
}

static EVP_MD_CTX *digest_new(void)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    atl_assert(context != NULL);
    int rc = EVP_DigestInit_ex(context, EVP_sha256(), NULL);
    atl_assert(rc == 1);
    return context;
}

static void digest_end(EVP_MD_CTX *context, char ret_digest[CONFIG_ETCD_DIGEST + 1])
{
    uint8_t bytes[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    int rc = EVP_DigestFinal_ex(context, bytes, &size);
    atl_assert(rc == 1);
    atl_assert(size == CONFIG_ETCD_DIGEST / 2);
    for (size_t i = 0; i < size; i++)
        (void)snprintf(ret_digest + 2 * i, 3, "%02x", bytes[i]);
    EVP_MD_CTX_free(context);
}

static void digest_tree(struct mover *mover)
{
    EVP_MD_CTX *context = digest_new();
    for (size_t i = 0; i < mover->tree.count; i++) {
        const struct config_file *file = mover->tree.files[i];
        digest_add(context, file->path, strlen(file->path));
        digest_add(context, file->bytes, file->size);
    }
    digest_end(context, mover->digest);
}

static enum atl_code read_source(struct mover *mover, struct atl_error *err)
{
    const struct config_backend_sink sink = {
        .user = mover, .revision = on_loaded_revision, .file = on_loaded_file, .request = on_loaded_request};
    ATL_TRY(mover->options->driver->load(mover->options->backend, &sink, err));
    digest_tree(mover);
    return ATL_OK;
}

/* --- the steps ---------------------------------------------------------------------------------------- */

static enum atl_code read_root(struct mover *mover, struct atl_error *err)
{
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    request.key = config_etcd_text(CONFIG_ETCD_ROOT);
    struct call_result call_result = call_with_retry(mover, ATL_ETCD_RANGE, &request.base);
    if (call_result.code != ATL_OK)
        return fail_call(&call_result, "reading the root", err);
    mover->root = call_result.root;
    mover->root_revision = call_result.found_revision;
    return ATL_OK;
}

static enum atl_code delete_prefix(struct mover *mover, uint64_t epoch, struct atl_error *err)
{
    char prefix[CONFIG_ETCD_PREFIX_MAX];
    uint8_t end[CONFIG_ETCD_PREFIX_MAX];
    config_etcd_prefix(epoch, prefix);
    Etcd__DeleteRangeRequest request = ETCD__DELETE_RANGE_REQUEST__INIT;
    request.key = config_etcd_text(prefix);
    request.range_end.len = atl_etcd_prefix_end((const uint8_t *)prefix, strlen(prefix), end);
    request.range_end.data = end;
    struct call_result call_result = call_with_retry(mover, ATL_ETCD_DELETE, &request.base);
    return call_result.code == ATL_OK ? ATL_OK : fail_call(&call_result, "removing an older tree", err);
}

/* After this, the loads and the switch of any earlier mover fail. */
static enum atl_code fence_other_movers(struct mover *mover, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_etcd_txn txn;
    config_etcd_txn_init(&txn, &arena);
    (void)config_etcd_txn_compare(&txn, config_etcd_text(CONFIG_ETCD_ROOT), mover->root_revision);
    config_etcd_txn_put(&txn, config_etcd_text(MOVER), config_etcd_text(mover->digest), 0);
    struct call_result call_result = call_with_retry(mover, ATL_ETCD_TXN, &txn.request.base);
    if (call_result.code != ATL_OK)
        return fail_call(&call_result, "starting the move", err);
    if (!call_result.succeeded)
        return fail_fenced(err);
    mover->mover_revision = call_result.revision;
    Etcd__LeaseGrantRequest grant = ETCD__LEASE_GRANT_REQUEST__INIT;
    grant.ttl = CONFIG_ETCD_LEASE_SECONDS;
    call_result = call_with_retry(mover, ATL_ETCD_LEASE_GRANT, &grant.base);
    mover->lease = call_result.lease;
    return call_result.code == ATL_OK ? ATL_OK : fail_call(&call_result, "requesting a lease", err);
}

static enum atl_code send_batch(struct mover *mover, struct config_etcd_txn *txn, struct atl_error *err)
{
    (void)config_etcd_txn_compare(txn, config_etcd_text(MOVER), mover->mover_revision);
    struct call_result call_result = call_with_retry(mover, ATL_ETCD_TXN, &txn->request.base);
    if (call_result.code != ATL_OK)
        return fail_call(&call_result, "loading the tree", err);
    return call_result.succeeded ? report_step(mover, CONFIG_MOVE_LOADING, err) : fail_fenced(err);
}

static void add_file(struct mover *mover, struct config_etcd_txn *txn, const struct config_file *file)
{
    struct config_guest_path guest = config_guest_path(file->path);
    struct config_sealed sealed = {
        .epoch = mover->epoch, .path = file->path, .bytes = file->bytes, .size = file->size};
    config_seal_close(&mover->seal, &sealed, txn->arena);
    config_etcd_txn_put(txn, config_etcd_file_key(txn->arena, mover->epoch, file->path),
                        (ProtobufCBinaryData){.len = sealed.size, .data = (uint8_t *)(uintptr_t)sealed.bytes},
                        0);
    if (guest.type != CONFIG_NO_GUEST)
        config_etcd_txn_put(txn, config_etcd_guest_key(txn->arena, mover->epoch, guest.vmid),
                            config_etcd_text(file->path), 0);
}

static enum atl_code load_files(struct mover *mover, struct atl_error *err)
{
    for (size_t i = 0; i < mover->tree.count;) {
        struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
        struct config_etcd_txn txn;
        config_etcd_txn_init(&txn, &arena);
        size_t bytes = 0;
        size_t count = 0;
        do {
            bytes += mover->tree.files[i]->size;
            add_file(mover, &txn, mover->tree.files[i++]);
        } while (++count < BATCH_FILES && i < mover->tree.count &&
                 bytes + mover->tree.files[i]->size <= BATCH_BYTES);
        ATL_TRY(send_batch(mover, &txn, err));
    }
    return ATL_OK;
}

static enum atl_code load_requests(struct mover *mover, struct atl_error *err)
{
    for (size_t i = 0; i < mover->request_count;) {
        struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
        struct config_etcd_txn txn;
        config_etcd_txn_init(&txn, &arena);
        for (size_t count = 0; count < BATCH_FILES && i < mover->request_count; count++, i++)
            config_etcd_txn_put(&txn, config_etcd_request_key(&arena, mover->epoch, mover->requests[i].id),
                                config_etcd_text("done"), mover->lease);
        ATL_TRY(send_batch(mover, &txn, err));
    }
    return ATL_OK;
}

struct verify {
    char prefix[CONFIG_ETCD_PREFIX_MAX];
    EVP_MD_CTX *context;
    const struct mover *mover;
    size_t guests;
    bool done;
    bool broken; /* `error` has the cause */
    enum atl_code code;
    struct atl_error error;
};

static bool on_key(const Etcd__KeyValue *kv, void *user)
{
    struct verify *verify = user;
    struct config_etcd_key key;
    config_etcd_key_parse(verify->prefix, &kv->key, &key);
    verify->guests += key.kind == CONFIG_ETCD_GUEST;
    if (key.kind != CONFIG_ETCD_FILE)
        return true;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_sealed file = {
        .epoch = verify->mover->epoch, .path = key.path, .bytes = kv->value.data, .size = kv->value.len};
    verify->broken =
        verify->broken || config_seal_open(&verify->mover->seal, &file, &arena, &verify->error) != ATL_OK;
    digest_add(verify->context, key.path, strlen(key.path));
    digest_add(verify->context, file.bytes, file.size);
    return true;
}

static void on_listed(enum atl_code code, const struct atl_error *error, int64_t, void *user)
{
    struct verify *verify = user;
    verify->done = true;
    verify->code = code;
    if (code != ATL_OK)
        verify->error = *error;
}

/* etcd lists keys in the order of their bytes, which is the order of the tree. */
static enum atl_code read_back(struct mover *mover, struct atl_error *err)
{
    struct verify verify = {.context = digest_new(), .mover = mover};
    char digest[CONFIG_ETCD_DIGEST + 1];
    config_etcd_prefix(mover->epoch, verify.prefix);
    (void)atl_etcd_list_new(mover->channel, &(const struct atl_etcd_list_options){.prefix = verify.prefix,
                                                                                  .timeout = 30 * ATL_SECOND,
                                                                                  .key = on_key,
                                                                                  .end = on_listed,
                                                                                  .user = &verify});
    (void)atl_loop_wait(mover->loop, &verify.done, ATL_NO_TIMEOUT);
    digest_end(verify.context, digest);
    if (verify.code != ATL_OK)
        return atl_fail(err, verify.code, NULL, "reading back failed: %s", verify.error.text);
    if (verify.broken || strcmp(digest, mover->digest) != 0 || verify.guests != mover->tree.guest_count)
        return atl_fail(err, ATL_E_IO, NULL, "the tree read back from etcd differs from the source");
    return ATL_OK;
}

static enum atl_code switch_root(struct mover *mover, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_etcd_txn txn;
    config_etcd_txn_init(&txn, &arena);
    (void)config_etcd_txn_compare(&txn, config_etcd_text(CONFIG_ETCD_ROOT), mover->root_revision);
    (void)config_etcd_txn_compare(&txn, config_etcd_text(MOVER), mover->mover_revision);
    config_etcd_txn_put(
        &txn, config_etcd_text(CONFIG_ETCD_ROOT),
        config_etcd_text(atl_arena_format(&arena, "%" PRIu64 " %s", mover->epoch, mover->digest)), 0);
    config_etcd_txn_delete(&txn, config_etcd_text(MOVER));
    struct call_result call_result = call_with_retry(mover, ATL_ETCD_TXN, &txn.request.base);
    if (call_result.code == ATL_OK && call_result.succeeded)
        return ATL_OK;
    /* An attempt whose answer was lost may have succeeded, so check the root. */
    ATL_TRY(read_root(mover, err));
    if (mover->root.epoch == mover->epoch && strcmp(mover->root.digest, mover->digest) == 0)
        return ATL_OK;
    return call_result.code != ATL_OK ? fail_call(&call_result, "switching to the new tree", err)
                                      : fail_fenced(err);
}

static enum atl_code load_and_switch(struct mover *mover, struct atl_error *err)
{
    uint64_t before = mover->root.epoch;
    mover->epoch = (before > mover->tree.epoch ? before : mover->tree.epoch) + 1;
    ATL_TRY(fence_other_movers(mover, err));
    ATL_TRY(delete_prefix(mover, mover->epoch, err));
    ATL_TRY(report_step(mover, CONFIG_MOVE_CLEANED, err));
    ATL_TRY(load_files(mover, err));
    ATL_TRY(load_requests(mover, err));
    ATL_TRY(report_step(mover, CONFIG_MOVE_LOADED, err));
    ATL_TRY(read_back(mover, err));
    ATL_TRY(report_step(mover, CONFIG_MOVE_VERIFIED, err));
    ATL_TRY(switch_root(mover, err));
    ATL_TRY(report_step(mover, CONFIG_MOVE_SWITCHED, err));
    if (before != 0)
        ATL_TRY(delete_prefix(mover, before, err));
    return ATL_OK;
}

static enum atl_code move_tree(struct mover *mover, struct atl_error *err)
{
    ATL_TRY(read_source(mover, err));
    ATL_TRY(read_root(mover, err));
    if (mover->root.epoch != 0 && !mover->options->replace) {
        mover->epoch = mover->root.epoch;
        if (strcmp(mover->root.digest, mover->digest) == 0)
            return ATL_OK;
        return atl_fail(err, ATL_E_EXISTS, NULL, "this etcd already holds another tree");
    }
    return load_and_switch(mover, err);
}

enum atl_code config_etcd_move(const struct config_move_options *options, uint64_t *ret_epoch,
                               struct atl_error *err)
{
    struct mover mover = {.options = options, .loop = options->to->loop};
    mover.deadline = atl_clock_monotonic() + (options->timeout != 0 ? options->timeout : MOVE_TIMEOUT);
    const struct atl_grpc_options grpc = {.loop = options->to->loop,
                                          .endpoints = options->to->endpoints,
                                          .endpoint_count = options->to->endpoint_count,
                                          .tls = options->to->tls,
                                          .message_max = 96 << 20, /* a page of files */
                                          .seed = options->to->seed};
    ATL_TRY(config_seal_load(options->to->seal_key, &mover.seal, err));
    ATL_TRY(atl_grpc_new(&grpc, &mover.channel, err));
    enum atl_code code = move_tree(&mover, err);
    if (code == ATL_OK)
        *ret_epoch = mover.epoch;
    atl_grpc_free(&mover.channel);
    config_tree_done(&mover.tree);
    free(mover.requests);
    explicit_bzero(&mover.seal, sizeof mover.seal);
    return code;
}
