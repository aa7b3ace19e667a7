/*
 * One write to etcd. Its transaction also records the request id, so a write with an unknown outcome can be
 * sent again: the record shows whether it was applied. Before such a write is reported as a conflict, its
 * request key is set to "never" (barred), so that a delayed attempt cannot succeed later. A later retry of
 * the request compares the revision of the barred key.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"
#include "tree/drivers/etcd_internal.h"

constexpr atl_ns AGAIN = 20 * ATL_MS;
#define NO_QUORUM "the cluster has no quorum: the configuration can be read, not changed"

static void send_attempt(struct config_etcd_write *write);

static void finish_write(struct config_etcd_write *write)
{
    struct config_etcd_write **link = &write->backend->writes;
    while (*link != write)
        link = &(*link)->next;
    *link = write->next;
    config_shared_done_fn *fn = write->fn;
    void *user = write->user;
    struct config_shared_result result = write->result;
    atl_timer_free(write->again);
    free(write);
    fn(&result, user);
}

static void fail_write(struct config_etcd_write *write, enum config_shared_outcome outcome,
                       enum atl_code code, const char *text)
{
    write->result = (struct config_shared_result){.outcome = outcome};
    (void)atl_fail(&write->result.error, code, NULL, "%s", text);
    finish_write(write);
}

static void fail_without_quorum(struct config_etcd_write *write)
{
    write->result = (struct config_shared_result){.outcome = CONFIG_SHARED_FAILED};
    (void)atl_fail_for(&write->result.error, ATL_REASON_NO_QUORUM, NULL, NO_QUORUM);
    finish_write(write);
}

/* etcd has decided. The callback waits until the local copy has reached wait_for. */
static void set_outcome(struct config_etcd_write *write, enum config_shared_outcome outcome, int64_t number,
                        int64_t wait_for)
{
    write->result.outcome = outcome;
    write->result.number = (uint64_t)number;
    write->revision = wait_for;
    write->is_decided = true;
    if (!write->backend->stale && write->backend->applied_revision >= wait_for)
        finish_write(write);
}

static struct config_etcd_write *find_applied(const struct config_etcd_backend *backend)
{
    struct config_etcd_write *write = backend->writes;
    while (write != NULL &&
           (!write->is_decided || backend->stale || backend->applied_revision < write->revision))
        write = write->next;
    return write;
}

void config_etcd_writes_applied(struct config_etcd_backend *backend)
{
    struct config_etcd_write *write = NULL;
    while ((write = find_applied(backend)) != NULL) /* search again: the callback may change the list */
        finish_write(write);
}

void config_etcd_writes_cancel(struct config_etcd_backend *backend)
{
    while (backend->writes != NULL) {
        struct config_etcd_write *write = backend->writes;
        backend->writes = write->next;
        if (write->call != NULL)
            atl_etcd_cancel(write->call);
        atl_timer_free(write->again);
        free(write);
    }
}

/*
 * A lock renewal must fail quickly, so that its caller can try another node. Other changes get here only
 * while corosync is quorate.
 */
static atl_ns leader_wait_limit(const struct config_etcd_write *write)
{
    for (size_t i = 0; i < write->plan->change_count; i++)
        if (!atl_text_begins(write->plan->changes[i].path, ".state/"))
            return CONFIG_ETCD_PATIENCE;
    return CONFIG_ETCD_GRACE;
}

/* Returns whether the write still has time to wait for a new leader. */
static bool can_wait_for_leader(const struct config_etcd_write *write)
{
    const struct config_etcd_backend *backend = write->backend;
    atl_ns now = atl_loop_now(backend->loop);
    if (now >= write->started_at + leader_wait_limit(write))
        return false;
    return backend->writable ||
           (backend->failing_since != 0 && now - backend->failing_since < leader_wait_limit(write));
}

static void on_again(void *user);

static void schedule_retry(struct config_etcd_write *write)
{
    write->again = atl_loop_timer(write->backend->loop, AGAIN, 0, on_again, write);
}

/* Do not start a write without a leader, because its outcome would be unknown. */
static void on_again(void *user)
{
    struct config_etcd_write *write = user;
    write->again = NULL;
    if (write->open || write->backend->writable)
        send_attempt(write);
    else if (can_wait_for_leader(write))
        schedule_retry(write);
    else
        fail_without_quorum(write);
}

/* An attempt may still be applied: repeats it until the deadline. */
static void retry_open(struct config_etcd_write *write)
{
    if (atl_loop_now(write->backend->loop) >= write->deadline)
        fail_write(write, CONFIG_SHARED_UNKNOWN, ATL_E_UNKNOWN,
                   "the cluster's store did not answer: it is not known whether the change was made");
    else
        schedule_retry(write);
}

static bool is_barred(const Etcd__KeyValue *record)
{
    return record->value.len == strlen(CONFIG_ETCD_NEVER) &&
           memcmp(record->value.data, CONFIG_ETCD_NEVER, record->value.len) == 0;
}

static void on_record(const struct atl_etcd_answer *answer, void *user)
{
    struct config_etcd_write *write = user;
    const Etcd__RangeResponse *range = (const void *)answer->message;
    write->call = NULL;
    write->open = write->open || range == NULL;
    if (range != NULL && range->n_kvs > 0 && !is_barred(range->kvs[0]))
        set_outcome(write, CONFIG_SHARED_DONE, range->kvs[0]->mod_revision, range->kvs[0]->mod_revision);
    else if (write->open)
        retry_open(write);
    else
        fail_write(write, CONFIG_SHARED_FAILED, ATL_E_LIMIT,
                   "the cluster's store is full: the change was not made");
}

/* A full etcd refuses the repeated transaction, but it still answers a read of the request's record. */
static void read_record(struct config_etcd_write *write)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    Etcd__RangeRequest range = ETCD__RANGE_REQUEST__INIT;
    range.key = config_etcd_request_key(&arena, write->plan->epoch, write->id);
    write->call = atl_etcd_call(write->backend->channel, ATL_ETCD_RANGE, &range.base,
                                CONFIG_ETCD_CALL_TIMEOUT, on_record, write);
}

static void handle_failed_call(struct config_etcd_write *write, const struct atl_etcd_answer *answer)
{
    struct config_etcd_backend *backend = write->backend;
    if (atl_etcd_is_full(answer->error.text)) {
        read_record(write);
        return;
    }
    if (answer->outcome == ATL_ETCD_UNKNOWN && !write->barring)
        write->open = true;
    if (answer->code == ATL_E_UNAVAILABLE || answer->code == ATL_E_DEADLINE)
        config_etcd_probe_now(backend);
    if (!write->open && answer->code == ATL_E_UNAVAILABLE && can_wait_for_leader(write)) {
        schedule_retry(write);
    } else if (!write->open && answer->code == ATL_E_UNAVAILABLE) {
        fail_without_quorum(write);
    } else if (!write->open) {
        if (answer->code == ATL_E_ABSENT) /* the lease has expired */
            backend->lease = 0;
        fail_write(write, CONFIG_SHARED_FAILED,
                   answer->code == ATL_E_ABSENT ? ATL_E_UNAVAILABLE : answer->code, answer->error.text);
    } else {
        retry_open(write);
    }
}

/* Returns the request's key as a failed transaction read it, or NULL if it did not exist. */
static const Etcd__KeyValue *get_request_record(const Etcd__TxnResponse *txn)
{
    if (txn->n_responses != 1 ||
        txn->responses[0]->response_case != ETCD__RESPONSE_OP__RESPONSE_RESPONSE_RANGE ||
        txn->responses[0]->response_range->n_kvs == 0)
        return NULL;
    return txn->responses[0]->response_range->kvs[0];
}

/* An earlier try of this request was barred and can no longer be applied. Continue as a new try. */
static void retry_barred(struct config_etcd_write *write, int64_t barred, int64_t revision)
{
    if (write->barred == barred) { /* the key is unchanged, so another compare failed */
        if (write->open) {
            write->barring = true;
            send_attempt(write);
        } else {
            set_outcome(write, CONFIG_SHARED_LOST, 0, revision);
        }
        return;
    }
    write->barred = barred;
    write->open = write->barring = false; /* attempts in flight compare an older revision of the key */
    if (atl_loop_now(write->backend->loop) >= write->deadline)
        fail_write(write, CONFIG_SHARED_FAILED, ATL_E_DEADLINE,
                   "the cluster's store was too busy for this change");
    else
        send_attempt(write);
}

static void on_answer(const struct atl_etcd_answer *answer, void *user)
{
    struct config_etcd_write *write = user;
    write->call = NULL;
    const Etcd__TxnResponse *txn = (const void *)answer->message;
    if (answer->code != ATL_OK) {
        handle_failed_call(write, answer);
        return;
    }
    int64_t revision = txn->header != NULL ? txn->header->revision : 0;
    const Etcd__KeyValue *record = txn->succeeded ? NULL : get_request_record(txn);
    if (txn->succeeded && write->barring) {
        /* the next try finds the barred key and reuses it */
        set_outcome(write, CONFIG_SHARED_LOST, 0, revision);
    } else if (txn->succeeded) {
        set_outcome(write, CONFIG_SHARED_DONE, revision, write->plan->change_count > 0 ? revision : 0);
    } else if (record != NULL && is_barred(record)) {
        retry_barred(write, record->mod_revision, revision);
    } else if (record != NULL) { /* an earlier attempt or request with this id succeeded */
        write->result.repeated = !write->open;
        set_outcome(write, CONFIG_SHARED_DONE, record->mod_revision, record->mod_revision);
    } else if (write->open) {
        write->barring = true;
        send_attempt(write);
    } else {
        set_outcome(write, CONFIG_SHARED_LOST, 0, revision);
    }
}

static void send_attempt(struct config_etcd_write *write)
{
    struct config_etcd_backend *backend = write->backend;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_etcd_txn txn;
    config_etcd_txn_init(&txn, &arena);
    if (write->barring) {
        ProtobufCBinaryData request = config_etcd_request_key(&arena, write->plan->epoch, write->id);
        (void)config_etcd_txn_compare(&txn, request, write->barred);
        config_etcd_txn_put(&txn, request, config_etcd_text(CONFIG_ETCD_NEVER), backend->lease);
        config_etcd_txn_else_read(&txn, request);
    } else {
        config_etcd_txn_plan(&txn, &(const struct config_etcd_request){.plan = write->plan,
                                                                       .seal = &backend->seal,
                                                                       .id = write->id,
                                                                       .barred = write->barred,
                                                                       .root_revision = write->root_revision,
                                                                       .lease = backend->lease});
    }
    atl_ns timeout = CONFIG_ETCD_WRITE_TIMEOUT << (write->attempts < 6 ? write->attempts / 2 : 3);
    write->attempts++;
    write->call = atl_etcd_call(backend->channel, ATL_ETCD_TXN, &txn.request.base, timeout, on_answer, write);
}

/* Delivers an early refusal from the loop, like every other result. */
static void on_refused(void *user)
{
    struct config_etcd_write *write = user;
    write->again = NULL;
    finish_write(write);
}

static void refuse_write(struct config_etcd_write *write, enum atl_code code, const char *text)
{
    write->result.outcome = CONFIG_SHARED_FAILED;
    (void)atl_fail(&write->result.error, code, NULL, "%s", text);
    write->again = atl_loop_timer(write->backend->loop, 0, 0, on_refused, write);
}

static void refuse_without_quorum(struct config_etcd_write *write)
{
    refuse_write(write, ATL_E_UNAVAILABLE, NO_QUORUM);
    write->result.error.reason = ATL_REASON_NO_QUORUM;
}

void config_etcd_submit(void *self, const struct config_plan *plan, const uint8_t id[CONFIG_REQUEST_ID_SIZE],
                        config_shared_done_fn *fn, void *user)
{
    struct config_etcd_backend *backend = self;
    struct config_etcd_write *write = atl_new0(struct config_etcd_write);
    *write = (struct config_etcd_write){
        .backend = backend, .plan = plan, .root_revision = backend->root_revision, .fn = fn, .user = user};
    memcpy(write->id, id, sizeof write->id);
    write->started_at = atl_clock_monotonic();
    write->deadline = write->started_at + backend->options.write_timeout;
    write->next = backend->writes;
    backend->writes = write;
    if (backend->full && !plan->only_state)
        refuse_write(write, ATL_E_LIMIT,
                     "the cluster's store is filled to 80 %: it accepts only deletions until space is free");
    else if (!can_wait_for_leader(write))
        refuse_without_quorum(write);
    else if (backend->unreadable)
        refuse_write(write, ATL_E_STATE, backend->why);
    else if (backend->lease == 0)
        refuse_write(write, ATL_E_UNAVAILABLE, "the cluster's store is not ready yet");
    else if (!backend->writable)
        schedule_retry(write);
    else
        send_attempt(write);
}
