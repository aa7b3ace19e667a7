/*
 * Writes to a real etcd whose requests arrive late or whose answers mislead. The linker routes
 * atl_etcd_call() through this file, which holds a transaction back or replaces its answer.
 */
#include "etcd_rig.h"

#include "etcd/etcd.h"

enum fault {
    NONE,
    HOLD,          /* the request is delayed, the call times out */
    NO_LEADER,     /* the request is refused */
    FULL,          /* the request is refused for lack of space */
    FULL_BUT_DONE, /* etcd applies the request and reports lack of space */
};

static struct rig rig;
static struct wire {
    enum fault first; /* for the next transaction */
    enum fault later; /* for all after it */
    enum fault active;
    atl_etcd_fn *fn;
    void *user;
    struct atl_grpc *channel;
    Etcd__TxnRequest *held;
    void (*meanwhile)(void); /* runs before the caller learns of the fault */
} wire;

typedef struct atl_etcd_call *call_fn(struct atl_grpc *channel, enum atl_etcd_method method,
                                      const ProtobufCMessage *request, atl_ns timeout, atl_etcd_fn *fn,
                                      void *user);
call_fn real_call __asm__("__real_atl_etcd_call");
call_fn faulty_call __asm__("__wrap_atl_etcd_call");

static void deliver_fault(void)
{
    static const struct atl_etcd_ending endings[] = {
        [HOLD] = {ATL_E_DEADLINE, true, false, "no answer in time"},
        [NO_LEADER] = {ATL_E_UNAVAILABLE, true, true, "etcdserver: no leader"},
        [FULL] = {ATL_E_LIMIT, true, true, "etcdserver: mvcc: database space exceeded"},
        [FULL_BUT_DONE] = {ATL_E_LIMIT, true, true, "etcdserver: mvcc: database space exceeded"},
    };
    const struct atl_etcd_ending *ending = &endings[wire.active];
    struct atl_etcd_answer answer = {.outcome = atl_etcd_outcome(ending)};
    answer.code = atl_fail(&answer.error, ending->code, NULL, "%s", ending->text);
    wire.fn(&answer, wire.user);
}

static void on_answer(const struct atl_etcd_answer *answer, void *user)
{
    assert_int_equal(answer->code, ATL_OK);
    *(bool *)user = true;
}

static bool fault_is_due;

struct atl_etcd_call *faulty_call(struct atl_grpc *channel, enum atl_etcd_method method,
                                  const ProtobufCMessage *request, atl_ns timeout, atl_etcd_fn *fn,
                                  void *user)
{
    if (method != ATL_ETCD_TXN || wire.first == NONE)
        return real_call(channel, method, request, timeout, fn, user);
    wire.active = wire.first;
    wire.first = wire.later;
    wire.fn = fn;
    wire.user = user;
    wire.channel = channel;
    if (wire.active == HOLD) {
        uint8_t bytes[4096];
        assert_true(protobuf_c_message_get_packed_size(request) <= sizeof bytes);
        wire.held = etcd__txn_request__unpack(NULL, protobuf_c_message_pack(request, bytes), bytes);
    }
    const Etcd__TxnRequest empty = ETCD__TXN_REQUEST__INIT;
    return real_call(channel, method, wire.active == FULL_BUT_DONE ? request : &empty.base, 30 * ATL_SECOND,
                     on_answer, &fault_is_due);
}

static struct config_store *store;
static struct config_store *other;

/* Creates a file that must not exist yet. */
static enum atl_code create_file(const char *path, struct wire faults)
{
    const struct config_op op = {.kind = CONFIG_PUT, .path = path, .bytes = (const uint8_t *)"x", .size = 1};
    const struct config_compare absent = {.kind = CONFIG_ABSENT, .path = path};
    const struct config_txn txn = {.compares = &absent, .compare_count = 1, .ops = &op, .op_count = 1};
    struct rig_answer answer;
    wire = faults;
    rig_begin(store, &txn, NULL, &answer);
    while (!answer.done) {
        atl_loop_step(rig.loop, 10 * ATL_MS);
        if (!fault_is_due)
            continue;
        fault_is_due = false;
        if (wire.meanwhile != NULL)
            wire.meanwhile();
        deliver_fault();
    }
    wire.first = NONE;
    return answer.result.code;
}

/* Lets a delayed request arrive, then reads the file. */
static bool exists_in_the_end(const char *path)
{
    if (wire.held != NULL) {
        bool done = false;
        (void)real_call(wire.channel, ATL_ETCD_TXN, &wire.held->base, 30 * ATL_SECOND, on_answer, &done);
        rig_wait(&rig, &done);
        etcd__txn_request__free_unpacked(wire.held, NULL);
    }
    assert_int_equal(rig_put(&rig, other, "barrier", path).code, ATL_OK);
    return rig_text(other, path) != NULL;
}

static void a_full_database_is_read_to_learn_the_outcome(void **)
{
    assert_int_equal(create_file("applied", (struct wire){.first = FULL_BUT_DONE, .later = FULL}), ATL_OK);
    assert_true(exists_in_the_end("applied"));
    assert_int_equal(create_file("refused", (struct wire){.first = FULL, .later = FULL}), ATL_E_LIMIT);
    assert_false(exists_in_the_end("refused"));
}

static void a_write_is_not_refused_while_an_attempt_may_still_arrive(void **)
{
    assert_int_equal(create_file("full", (struct wire){.first = HOLD, .later = FULL}), ATL_E_UNKNOWN);
    assert_true(exists_in_the_end("full"));
    assert_int_equal(create_file("late", (struct wire){.first = HOLD, .later = NO_LEADER}), ATL_E_UNKNOWN);
    assert_true(exists_in_the_end("late"));
}

static void create_on_the_other_node(void)
{
    assert_int_equal(rig_put(&rig, other, "contested", "first").code, ATL_OK);
}

static void a_refused_write_cannot_arrive_later(void **)
{
    const struct config_op delete = {.kind = CONFIG_DELETE, .path = "contested"};
    assert_int_equal(
        create_file("contested", (struct wire){.first = HOLD, .meanwhile = create_on_the_other_node}),
        ATL_E_CONFLICT);
    assert_int_equal(
        rig_txn(&rig, other, &(const struct config_txn){.ops = &delete, .op_count = 1}, NULL).code, ATL_OK);
    assert_false(exists_in_the_end("contested"));
}

static int set_up(void **)
{
    rig_open_etcd(&rig, 1, false);
    other = rig_store(&rig);
    rig.shared.write_timeout = 2 * ATL_SECOND;
    store = rig_store(&rig);
    return 0;
}

static int tear_down(void **)
{
    config_store_close(&store);
    config_store_close(&other);
    rig_close(&rig);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_database_is_read_to_learn_the_outcome),
        cmocka_unit_test(a_refused_write_cannot_arrive_later),
        cmocka_unit_test(a_write_is_not_refused_while_an_attempt_may_still_arrive),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
