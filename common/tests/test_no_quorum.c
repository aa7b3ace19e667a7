/* Transactions and locks when config-store answers that the cluster has no quorum. */
#include "bus_fixture.h"

#include "atoll/store/v1/store.atl.h"
#include "tree/cache.h"
#include "tree/treelock.h"
#include "tree/txn.h"

/* More refusals than a caller can collect during ATL_QUORUM_GRACE. The answer after them is ATL_E_EXISTS. */
constexpr int REFUSALS = 25;
constexpr atl_ns DEADLINE = 50 * ATL_SECOND;

static bool store_restarts;

static void refuse(struct atl_request *request, const ProtobufCMessage *, void *user)
{
    struct fixture *f = user;
    struct atl_error error = {0};
    if (f->handled++ >= REFUSALS)
        (void)atl_fail(&error, ATL_E_EXISTS, NULL, "the caller waited");
    else if (store_restarts)
        (void)atl_fail(&error, ATL_E_UNAVAILABLE, NULL, "config-store is starting");
    else
        (void)atl_fail_for(&error, ATL_REASON_NO_QUORUM, NULL, "the wording does not count");
    atl_request_fail(request, &error, NULL);
}

static int open_store(void **state)
{
    static const char *const callers[] = {"compute-agent", NULL};
    static const struct atl_handler refusing[] = {{"Txn", refuse}, {"Lock", refuse}};
    (void)setup(state);
    struct fixture *f = *state;
    atl_bus_close(&f->server);
    atl_bus_close(&f->friend);
    f->server = open_bus(f, "config-store", callers);
    atl_bus_serve(f->server, atl_rpc_store_v1_Store_Txn.service, refusing, ATL_COUNT(refusing), f);
    f->friend = open_bus(f, "compute-agent", NULL);
    store_restarts = false;
    return 0;
}

static enum atl_code change(const struct fixture *f, bool patient)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_delete(&txn, "datacenter.cfg");
    txn.patient = patient;
    return atl_txn_send_wait(f->friend, &txn, DEADLINE, NULL, NULL);
}

static void a_change_is_refused_unless_it_is_patient(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(change(f, false), ATL_E_UNAVAILABLE);
    f->handled = 0;
    assert_int_equal(change(f, true), ATL_E_EXISTS);
}

static void a_change_waits_for_a_store_that_restarts(void **state)
{
    struct fixture *f = *state;
    store_restarts = true;
    assert_int_equal(change(f, false), ATL_E_EXISTS);
}

static void a_lock_is_refused(void **state)
{
    struct fixture *f = *state;
    struct atl_treelock lock;
    struct atl_error err = {0};
    assert_int_equal(atl_treelock_wait(f->friend, "guest-100", "test", 1000, DEADLINE, &lock, &err),
                     ATL_E_UNAVAILABLE);
    assert_string_equal(err.text, "the wording does not count");
    assert_int_equal(err.reason, ATL_REASON_NO_QUORUM);
}

static void on_unexpected_result(const struct atl_txn_result *result, void *)
{
    fail_msg("the change ended with code %d", result->code);
}

/* LeakSanitizer checks the program at its exit. */
static void a_pending_change_is_no_leak(void **state)
{
    const struct fixture *f = *state;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_delete(&txn, "datacenter.cfg");
    atl_txn_send(f->friend, &txn, DEADLINE, on_unexpected_result, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_change_is_refused_unless_it_is_patient, open_store, teardown),
        cmocka_unit_test_setup_teardown(a_change_waits_for_a_store_that_restarts, open_store, teardown),
        cmocka_unit_test_setup_teardown(a_pending_change_is_no_leak, open_store, teardown),
        cmocka_unit_test_setup_teardown(a_lock_is_refused, open_store, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
