/*
 * A renewal, and every deadline derived from it, counts from the time it was sent. This file fakes the bus
 * and the tree cache.
 */
#include "atl_test.h"

#include "atoll/store/v1/store.atl.h"
#include "ha/paths.h"
#include "ha/txn.h"
#include "io/log.h"
#include "lrm.h"

static uint64_t now_ms;
static atl_reply_fn *answer;
static struct atl_revision copy;
static uint64_t written;

uint64_t lrm_now_ms(void)
{
    return now_ms;
}

void lrm_wake(struct lrm *)
{
}

struct atl_call *atl_bus_call_packed(struct atl_bus *, const struct atl_rpc *, const void *, size_t,
                                     const struct atl_call_options *, atl_reply_fn *fn, void *)
{
    answer = fn;
    return NULL;
}

const struct atl_file *atl_tree_cache_get(const struct atl_tree_cache *, const char *)
{
    return NULL;
}

bool atl_tree_cache_reach(struct atl_tree_cache *, struct atl_revision revision)
{
    return atl_revision_reached(copy, revision);
}

bool atl_log_wants(enum atl_level)
{
    return false;
}

void atl_log_at(const struct atl_log_source *, enum atl_level, const char *, const struct atl_log_field *,
                size_t, const char *, ...)
{
}

/* Sends a transaction that acquires or renews the lock, and delivers the reply after the given delay. */
static void when_sent(struct lrm *lrm, const char *action, uint64_t later_ms, enum atl_code code)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Ha__V1__NodeLock lock = ATOLL__HA__V1__NODE_LOCK__INIT;
    Atoll__Ha__V1__Heartbeat heartbeat = ATOLL__HA__V1__HEARTBEAT__INIT;
    Atoll__Store__V1__TxnReply reply = ATOLL__STORE__V1__TXN_REPLY__INIT;
    Atoll__Bus__V1__Revision revision = ATOLL__BUS__V1__REVISION__INIT;
    struct atl_ha_txn txn = atl_ha_txn_begin(&arena);
    lock.node = (char *)(uintptr_t)lrm->node;
    lock.incarnation = heartbeat.incarnation = lrm->incarnation;
    lock.feed_horizon_ms = 2500;
    lock.watchdog_ms = 2000;
    lock.margin_ms = 500;
    if (strcmp(action, "acquire") == 0)
        atl_ha_txn_put(&txn, ATL_HA_LOCK "n1", &lock.base);
    atl_ha_txn_put(&txn, ATL_HA_HEARTBEAT "n1", &heartbeat.base);
    lrm_lock_send(lrm, action, txn.request);
    now_ms += later_ms;
    revision.has_number = true;
    revision.number = ++written; /* newer than the tree cache */
    reply.revision = &revision;
    answer(&(const struct atl_reply){.code = code, .output = &reply.base}, lrm);
}

static void a_renewal_counts_from_when_it_was_sent(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct lrm lrm = {.node = "n1", .incarnation = 7};
    now_ms = 100000;
    when_sent(&lrm, "acquire", 400, ATL_OK);
    assert_int_equal(lrm.lock.renewed_ms, 100000);
    when_sent(&lrm, "renew", 900, ATL_OK);
    assert_int_equal(lrm.lock.renewed_ms, 100400);
    when_sent(&lrm, "renew", 900, ATL_E_UNAVAILABLE);
    assert_int_equal(lrm.lock.renewed_ms, 100400);
    Atoll__Ha__V1__LrmView view = ATOLL__HA__V1__LRM_VIEW__INIT;
    lrm_lock_view(&lrm, &view, &arena);
    assert_int_equal(view.renewed_ms, 100400);
    assert_non_null(view.lock);
    assert_int_equal(lrm_lock_good_until(&lrm, &view, 3000), 102900); /* the lock's horizon is shorter */
    assert_int_equal(lrm_lock_good_until(&lrm, &view, 1000), 101400);
    lrm_lock_done(&lrm);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_renewal_counts_from_when_it_was_sent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
