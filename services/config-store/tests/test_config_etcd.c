/* The tree on real etcd when things go wrong: races of nodes, compaction, lost leaders, moves. */
#include "etcd_rig.h"

#include <unistd.h>

#include "etcd/etcd.h"
#include "grpc/tests/server.h"
#include "ha/paths.h"
#include "tree/drivers/etcd_keys.h"

static struct rig rig;
static struct atl_error err;

static int one_member(void **)
{
    rig_open_etcd(&rig, 1, false);
    return 0;
}

static int three_members(void **)
{
    rig_open_etcd(&rig, 3, true);
    return 0;
}

static int close_rig(void **)
{
    rig_close(&rig);
    return 0;
}

static struct config_op put_op(const char *path, const char *text)
{
    return (struct config_op){
        .kind = CONFIG_PUT, .path = path, .bytes = (const uint8_t *)text, .size = strlen(text)};
}

/* Submits both operations at the same time and returns their results. */
static void race(struct config_store *a, struct config_store *b, const struct config_op *of_a,
                 const struct config_op *of_b, enum atl_code codes[2])
{
    struct rig_answer answers[2];
    rig_begin(a, &(const struct config_txn){.ops = of_a, .op_count = 1}, NULL, &answers[0]);
    rig_begin(b, &(const struct config_txn){.ops = of_b, .op_count = 1}, NULL, &answers[1]);
    rig_wait(&rig, &answers[0].done);
    rig_wait(&rig, &answers[1].done);
    codes[0] = answers[0].result.code;
    codes[1] = answers[1].result.code;
}

static void one_of_two_nodes_wins(void **)
{
    struct config_store *a = rig_store(&rig);
    struct config_store *b = rig_store(&rig);
    assert_int_equal(rig_put(&rig, a, "user.cfg", "first").code, ATL_OK);
    rig_wait_for(&rig, b, "user.cfg", "first");
    static const struct {
        struct config_op a;
        struct config_op b;
        enum atl_code loser;
    } cases[] = {
        {{.path = "nodes/a/lxc/100.conf"}, {.path = "nodes/b/qemu-server/100.conf"}, ATL_E_EXISTS},
        {{.path = "x"}, {.path = "x/y"}, ATL_E_EXISTS},
        {{.path = "user.cfg"}, {.path = "user.cfg"}, ATL_E_CONFLICT},
        {{.path = "new"}, {.path = "new"}, ATL_E_CONFLICT},
        {{.kind = CONFIG_DELETE, .path = "user.cfg"}, {.path = "user.cfg"}, ATL_E_CONFLICT},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        enum atl_code codes[2];
        struct config_op of_a = cases[i].a;
        struct config_op of_b = cases[i].b;
        of_a.bytes = of_b.bytes = (const uint8_t *)"1";
        of_a.size = of_b.size = 1;
        race(a, b, &of_a, &of_b, codes);
        bool a_won = codes[0] == ATL_OK;
        assert_true(a_won != (codes[1] == ATL_OK));
        enum atl_code loser = a_won ? codes[1] : codes[0];
        if (loser != cases[i].loser && loser != ATL_E_ABSENT) /* the winner deleted the file */
            fail_msg("case %zu: the loser was told %s", i, atl_code_to_text(loser));
    }
    config_store_close(&a);
    config_store_close(&b);
}

static void a_renewal_that_has_seen_more_than_the_copy_is_for_another_node(void **)
{
    struct config_store *store = rig_store(&rig);
    const char *path = ATL_HA_HEARTBEAT "n1";
    assert_int_equal(rig_put(&rig, store, path, "1").code, ATL_OK);
    struct atl_revision now = config_store_revision(store);
    const struct {
        struct atl_revision seen;
        enum atl_code code;
    } cases[] = {
        {{now.epoch, now.number + 1}, ATL_E_UNAVAILABLE},
        {{now.epoch + 1, 1}, ATL_E_UNAVAILABLE},
        {{now.epoch, now.number - 1}, ATL_E_CONFLICT},
        {now, ATL_OK},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct config_compare compare = {
            .path = path, .epoch = cases[i].seen.epoch, .number = cases[i].seen.number};
        const struct config_op op = put_op(path, "2");
        const struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1};
        assert_int_equal(rig_txn(&rig, store, &txn, NULL).code, cases[i].code);
    }
    /* Any other file gives a conflict, because its writer has read it from this node. */
    const struct config_compare compare = {.path = "x", .epoch = now.epoch, .number = now.number + 100};
    const struct config_op op = put_op("x", "2");
    const struct config_txn txn = {.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1};
    assert_int_equal(rig_txn(&rig, store, &txn, NULL).code, ATL_E_CONFLICT);
    config_store_close(&store);
}

static void a_request_is_done_once_by_all_nodes_together(void **)
{
    struct config_store *a = rig_store(&rig);
    struct config_store *b = rig_store(&rig);
    const uint8_t id[CONFIG_REQUEST_ID_SIZE] = {5};
    const struct config_op op = put_op("twice", "x");
    const struct config_txn txn = {.ops = &op, .op_count = 1};
    struct rig_answer answers[2];
    rig_begin(a, &txn, id, &answers[0]);
    rig_begin(b, &txn, id, &answers[1]); /* neither knows of the other yet */
    rig_wait(&rig, &answers[0].done);
    rig_wait(&rig, &answers[1].done);
    assert_int_equal(answers[0].result.code, ATL_OK);
    assert_int_equal(answers[1].result.code, ATL_OK);
    assert_true(answers[0].result.repeated != answers[1].result.repeated);
    assert_int_equal(answers[0].result.number, answers[1].result.number);
    config_store_close(&a);
    config_store_close(&b);
}

static void on_confirmed(enum atl_code code, const struct atl_error *, void *user)
{
    assert_int_equal(code, ATL_OK);
    *(bool *)user = true;
}

static void a_confirmed_read_sees_the_acknowledged_write_of_another_node(void **)
{
    struct config_store *a = rig_store(&rig);
    struct config_store *b = rig_store(&rig);
    for (int i = 0; i < 50; i++) {
        char text[8];
        (void)snprintf(text, sizeof text, "%d", i);
        assert_int_equal(rig_put(&rig, a, "clock", text).code, ATL_OK);
        bool confirmed = false;
        config_store_confirm(b, on_confirmed, &confirmed);
        rig_wait(&rig, &confirmed);
        assert_string_equal(rig_text(b, "clock"), text);
    }
    config_store_close(&a);
    config_store_close(&b);
}

/* --- direct calls to etcd --- */

struct called {
    enum atl_etcd_method method;
    bool done;
    enum atl_code code;
};

static char value[256]; /* value of the first key read */
static size_t value_size;

static void on_called(const struct atl_etcd_answer *answer, void *user)
{
    struct called *called = user;
    const Etcd__RangeResponse *range = (const void *)answer->message;
    value_size = 0;
    if (called->method == ATL_ETCD_RANGE && range != NULL && range->n_kvs > 0 &&
        range->kvs[0]->value.len < sizeof value) {
        value_size = range->kvs[0]->value.len;
        memcpy(value, range->kvs[0]->value.data, value_size);
    }
    value[value_size] = '\0';
    called->done = true;
    called->code = answer->code;
}

static enum atl_code call_etcd(enum atl_etcd_method method, const ProtobufCMessage *request)
{
    struct atl_grpc *channel = NULL;
    const struct atl_grpc_options options = {
        .loop = rig.loop, .endpoints = rig.endpoints, .endpoint_count = 1, .seed = 2};
    assert_atl_ok(atl_grpc_new(&options, &channel, &err), &err);
    struct called called = {.method = method};
    (void)atl_etcd_call(channel, method, request, 10 * ATL_SECOND, on_called, &called);
    rig_wait(&rig, &called.done);
    atl_grpc_free(&channel);
    return called.code;
}

static void compact(int64_t revision)
{
    Etcd__CompactionRequest request = ETCD__COMPACTION_REQUEST__INIT;
    request.revision = revision;
    assert_int_equal(call_etcd(ATL_ETCD_COMPACT, &request.base), ATL_OK);
}

static void wait_until_writable(struct config_store *store)
{
    bool writable = false;
    (void)config_store_age(store, &writable);
    for (atl_ns until = atl_clock_monotonic() + 30 * ATL_SECOND;
         !writable && atl_clock_monotonic() < until;) {
        atl_loop_step(rig.loop, 20 * ATL_MS);
        (void)config_store_age(store, &writable);
    }
    assert_true(writable);
}

/* Returns the raw value of a file in etcd, or NULL if the call fails. */
static const char *read_raw_value(struct config_store *store, const char *path, struct atl_arena *arena)
{
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    request.key = config_etcd_file_key(arena, config_store_revision(store).epoch, path);
    return call_etcd(ATL_ETCD_RANGE, &request.base) == ATL_OK ? value : NULL;
}

static void a_wrong_key_is_reported_and_the_right_one_works(void)
{
    const char *right = rig.shared.seal_key;
    char wrong[128];
    (void)snprintf(wrong, sizeof wrong, "%s.wrong", right);
    assert_atl_ok(config_seal_create_key(wrong, &err), &err);
    rig.shared.seal_key = wrong;
    struct config_store *store = NULL;
    const struct config_store_options options = {.loop = rig.loop,
                                                 .shared = &config_shared_etcd,
                                                 .shared_options = rig.shared,
                                                 .start_timeout = ATL_SECOND};
    assert_int_equal(config_store_open(&options, &store, &err), ATL_E_UNAVAILABLE);
    assert_non_null(strstr(err.text, "'priv/"));
    rig.shared.seal_key = right;
    store = rig_store(&rig);
    assert_string_equal(rig_text(store, "priv/moved"), "moved");
    config_store_close(&store);
    assert_int_equal(unlink(wrong), 0);
}

/* Writes below priv/ without the key. */
static void a_forged_file_is_rejected(struct config_store *store, struct atl_arena *arena)
{
    Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
    put.key = config_etcd_file_key(arena, config_store_revision(store).epoch, "priv/forged");
    put.value = config_etcd_text("not sealed by anybody who may do so");
    assert_int_equal(call_etcd(ATL_ETCD_PUT, &put.base), ATL_OK);
    bool writable = true;
    for (int i = 0; i < 1000 && writable; i++) {
        atl_loop_step(rig.loop, 20 * ATL_MS);
        (void)config_store_age(store, &writable);
    }
    assert_int_equal(rig_put(&rig, store, "other", "x").code, ATL_E_STATE);
    assert_false(writable); /* an unreadable file makes the store read-only */
    assert_null(rig_text(store, "priv/forged"));
    assert_string_equal(rig_text(store, "priv/written"), "written");
    Etcd__DeleteRangeRequest removal = ETCD__DELETE_RANGE_REQUEST__INIT;
    removal.key = put.key;
    assert_int_equal(call_etcd(ATL_ETCD_DELETE, &removal.base), ATL_OK);
    wait_until_writable(store);
    assert_int_equal(rig_put(&rig, store, "priv/written", "again").code, ATL_OK);
}

static void private_files_are_encrypted_in_etcd(void **)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    char dir[] = "/tmp/atl-key-XXXXXX";
    uint64_t epoch = 0;
    assert_non_null(mkdtemp(dir));
    char *key ATL_FREE_AT_EXIT = atl_format("%s/k", dir);
    assert_atl_ok(config_seal_create_key(key, &err), &err);
    rig.shared.seal_key = key;
    static const struct rig_file files[] = {{"open", "open"}, {"priv/moved", "moved"}, {"priv/none", ""}};
    assert_atl_ok(
        rig_move(&rig, &(const struct rig_move){.files = files, .count = ATL_COUNT(files), .replace = true},
                 &epoch, &err),
        &err);
    struct config_store *store = rig_store(&rig);
    assert_string_equal(rig_text(store, "priv/moved"), "moved");
    assert_string_equal(rig_text(store, "priv/none"), "");
    assert_int_equal(rig_put(&rig, store, "priv/written", "written").code, ATL_OK);
    assert_string_equal(rig_text(store, "priv/written"), "written");
    assert_string_equal(read_raw_value(store, "open", &arena), "open");
    assert_non_null(read_raw_value(store, "priv/moved", &arena));
    assert_int_equal(value_size, CONFIG_SEAL_OVERHEAD + strlen("moved"));
    assert_null(memmem(value, value_size, "moved", 5));
    assert_memory_equal(read_raw_value(store, "priv/written", &arena), "ATL\001", 4);
    assert_int_equal(value_size, CONFIG_SEAL_OVERHEAD + strlen("written"));
    assert_null(memmem(value, value_size, "written", 7));
    a_forged_file_is_rejected(store, &arena);
    config_store_close(&store);
    a_wrong_key_is_reported_and_the_right_one_works();
    assert_int_equal(unlink(key) + rmdir(dir), 0);
    rig.shared.seal_key = NULL;
}

static void history_is_compacted_automatically(void **)
{
    rig.shared.compact_every = 100 * ATL_MS;
    struct config_store *store = rig_store(&rig);
    struct config_store_result first = rig_put(&rig, store, "a", "1");
    assert_int_equal(rig_put(&rig, store, "a", "2").code, ATL_OK);
    Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
    request.key = config_etcd_text(CONFIG_ETCD_ROOT);
    request.revision = (int64_t)first.number;
    enum atl_code code = ATL_OK;
    for (int i = 0; i < 500 && code == ATL_OK; i++) {
        atl_loop_step(rig.loop, 20 * ATL_MS);
        code = call_etcd(ATL_ETCD_RANGE, &request.base);
    }
    assert_int_equal(code, ATL_E_RANGE);
    assert_string_equal(rig_text(store, "a"), "2");
    assert_int_equal(rig_put(&rig, store, "a", "3").code, ATL_OK);
    config_store_close(&store);
}

static char heard[256];

static void on_change(const char *path, const struct config_file *file, void *)
{
    size_t used = strlen(heard);
    (void)snprintf(heard + used, sizeof heard - used, "%s%s ", path, file != NULL ? "" : "!");
}

/* A node's loop is paused while etcd restarts and compacts changes that the node has not seen. */
static void a_node_behind_a_compaction_hears_of_the_difference(void **)
{
    struct config_store *here = rig_store(&rig);
    assert_int_equal(rig_put(&rig, here, "stays", "1").code, ATL_OK);
    assert_int_equal(rig_put(&rig, here, "goes", "1").code, ATL_OK);
    assert_int_equal(rig_put(&rig, here, "changes", "1").code, ATL_OK);
    struct atl_loop *other_loop = atl_loop_new();
    struct config_shared_options shared = rig.shared;
    shared.loop = other_loop;
    const struct config_store_options options = {
        .loop = other_loop, .shared = &config_shared_etcd, .shared_options = shared};
    struct config_store *there = NULL;
    assert_atl_ok(config_store_open(&options, &there, &err), &err);
    heard[0] = '\0';
    config_store_on_commit(there, on_change, NULL, NULL);
    uint64_t from = config_store_revision(there).number;

    etcd_fixture_kill(rig.etcd, 0);
    etcd_fixture_start(rig.etcd, 0);
    struct config_store_result result = {.code = ATL_E_UNAVAILABLE};
    const struct config_op ops[] = {
        put_op("changes", "2"), {.kind = CONFIG_DELETE, .path = "goes"}, put_op("comes", "1")};
    atl_ns until = atl_clock_monotonic() + 30 * ATL_SECOND;
    while (result.code != ATL_OK && atl_clock_monotonic() < until) {
        result = rig_txn(&rig, here, &(const struct config_txn){.ops = ops, .op_count = 3}, NULL);
        atl_loop_step(rig.loop, 20 * ATL_MS);
    }
    assert_atl_ok(result.code, &result.error);
    compact((int64_t)result.number);
    until = atl_clock_monotonic() + 30 * ATL_SECOND;
    while (config_store_revision(there).number < result.number && atl_clock_monotonic() < until)
        atl_loop_step(other_loop, 20 * ATL_MS);
    assert_string_equal(rig_text(there, "changes"), "2");
    assert_null(rig_text(there, "goes"));
    assert_string_equal(rig_text(there, "comes"), "1");
    assert_string_equal(heard, "goes! changes comes ");
    /* its own watchers need not list again */
    assert_true(config_ring_reaches(config_store_ring(there), from));
    config_store_close(&there);
    config_store_close(&here);
    atl_loop_free(other_loop);
}

static void another_tree_replaces_the_first(void **)
{
    struct config_store *store = rig_store(&rig);
    assert_int_equal(rig_put(&rig, store, "old", "x").code, ATL_OK);
    struct atl_revision before = config_store_revision(store);
    const struct rig_file files[] = {{"restored", "y"}, {"nodes/n/lxc/101.conf", "z"}};
    uint64_t epoch = 0;
    assert_int_equal(
        rig_move(&rig, &(const struct rig_move){.files = files, .count = 2, .replace = false}, &epoch, &err),
        ATL_E_EXISTS);
    assert_string_equal(rig_text(store, "old"), "x");
    assert_atl_ok(
        rig_move(&rig, &(const struct rig_move){.files = files, .count = 2, .replace = true}, &epoch, &err),
        &err);
    rig_wait_for(&rig, store, "restored", "y");
    assert_null(rig_text(store, "old"));
    assert_int_equal(config_store_revision(store).epoch, epoch);
    assert_true(epoch > before.epoch);
    assert_false(config_ring_reaches(config_store_ring(store), before.number)); /* watchers list again */
    const struct config_compare old = {
        .kind = CONFIG_AT_REVISION, .path = "restored", .epoch = before.epoch, .number = before.number};
    const struct config_op op = put_op("restored", "q");
    const struct config_txn txn = {.compares = &old, .compare_count = 1, .ops = &op, .op_count = 1};
    assert_int_equal(rig_txn(&rig, store, &txn, NULL).code, ATL_E_CONFLICT);
    assert_int_equal(rig_put(&rig, store, "restored", "w").code, ATL_OK);
    config_store_close(&store);
}

/* --- three members --- */

constexpr int STORM = 600;

static struct rig_answer answers[STORM];
static char paths[STORM][24];

/* Acknowledged writes must exist and refused ones must not. Returns the number of acknowledged writes. */
static size_t check_storm(struct config_store *store)
{
    size_t done = 0;
    size_t unknown = 0;
    for (size_t i = 0; i < STORM; i++) {
        enum atl_code code = answers[i].result.code;
        bool there = rig_text(store, paths[i]) != NULL;
        if (code == ATL_OK && !there)
            fail_msg("%s was acknowledged and is lost", paths[i]);
        if (code != ATL_OK && code != ATL_E_UNKNOWN && there)
            fail_msg("%s was refused (%s) and is there", paths[i], answers[i].result.error.text);
        done += code == ATL_OK;
        unknown += code == ATL_E_UNKNOWN;
    }
    print_message("%zu done, %zu refused, %zu unknown\n", done, STORM - done - unknown, unknown);
    return done;
}

/* Kills the leader during writes, and checks that every answer was true. */
static void the_leader_dies_in_a_storm_of_writes(void **)
{
    struct config_store *store = rig_store(&rig);
    size_t leader = etcd_fixture_leader(rig.etcd);
    atl_ns gap = 0;
    atl_ns last = atl_clock_monotonic();
    for (size_t i = 0; i < STORM; i++) {
        (void)snprintf(paths[i], sizeof paths[i], "storm/%03zu", i);
        const struct config_op op = put_op(paths[i], paths[i]);
        rig_begin(store, &(const struct config_txn){.ops = &op, .op_count = 1}, NULL, &answers[i]);
        if (i == STORM / 3)
            etcd_fixture_kill(rig.etcd, leader);
        if (i >= 8) { /* eight at a time */
            rig_wait(&rig, &answers[i - 8].done);
            if (answers[i - 8].result.code == ATL_OK) {
                gap = atl_clock_monotonic() - last > gap ? atl_clock_monotonic() - last : gap;
                last = atl_clock_monotonic();
            }
            wait_until_writable(store);
        }
    }
    for (size_t i = 0; i < STORM; i++)
        rig_wait(&rig, &answers[i].done);
    wait_until_writable(store);
    assert_int_equal(rig_put(&rig, store, "after", "x").code, ATL_OK);
    config_store_close(&store);
    store = rig_store(&rig); /* reload the tree from etcd */
    print_message("longest gap %u ms\n", (unsigned int)(gap / ATL_MS));
    assert_true(check_storm(store) > STORM / 2);
    config_store_close(&store);
}

static void step_for(atl_ns how_long)
{
    for (atl_ns until = atl_clock_monotonic() + how_long; atl_clock_monotonic() < until;)
        atl_loop_step(rig.loop, 20 * ATL_MS);
}

/*
 * A member without a leader refuses reads but still answers, so the store must not switch to the dead member.
 * The third member is paused, so that the election outlasts the interval between two probes.
 */
static bool stays_during_an_election(void)
{
    size_t leader = etcd_fixture_leader(rig.etcd);
    size_t third = (leader + 1) % 3;
    uint16_t port = (uint16_t)strtoul(strrchr(rig.endpoints[leader], ':') + 1, NULL, 10);
    const char *first = rig.endpoints[(leader + 2) % 3]; /* the dead member is next in the list */
    const char *const order[] = {first, rig.endpoints[leader], rig.endpoints[third]};
    struct rig one = rig;
    memcpy(one.endpoints, order, sizeof order);
    one.shared.endpoints = one.endpoints;
    one.shared.preferred = first;
    struct config_store *store = rig_store(&one);
    assert_int_equal(rig_put(&rig, store, "before", "x").code, ATL_OK);
    etcd_fixture_kill(rig.etcd, leader);
    struct test_server *stand_in = test_server_new(rig.loop, port);
    etcd_fixture_pause(rig.etcd, third);
    step_for(1200 * ATL_MS);
    etcd_fixture_resume(rig.etcd, third);
    step_for(3 * ATL_SECOND);
    assert_int_equal(rig_put(&rig, store, "after", "x").code, ATL_OK);
    bool stayed = test_server_connections(stand_in) == 0;
    test_server_free(&stand_in);
    etcd_fixture_start(rig.etcd, leader);
    wait_until_writable(store);
    config_store_close(&store);
    return stayed;
}

static void an_election_does_not_change_the_endpoint(void **)
{
    bool stayed = false;
    for (size_t i = 0; i < 3 && !stayed; i++) /* on a slow machine, a long election justifies a switch */
        stayed = stays_during_an_election();
    assert_true(stayed);
}

static bool wait_until_read_only(struct config_store *store)
{
    bool writable = true;
    atl_ns until = atl_clock_monotonic() + 30 * ATL_SECOND;
    while (writable && atl_clock_monotonic() < until) {
        atl_loop_step(rig.loop, 20 * ATL_MS);
        (void)config_store_age(store, &writable);
    }
    return !writable;
}

static void assert_no_quorum(struct config_store *store, const char *path, atl_ns within)
{
    atl_ns began = atl_clock_monotonic();
    struct config_store_result result = rig_put(&rig, store, path, "x");
    assert_true(atl_clock_monotonic() - began < within);
    assert_int_equal(result.code, ATL_E_UNAVAILABLE);
    assert_non_null(strstr(result.error.text, "no quorum"));
}

static void without_quorum_reads_continue_and_report_their_age(void **)
{
    struct config_store *store = rig_store(&rig);
    assert_int_equal(rig_put(&rig, store, "there", "x").code, ATL_OK);
    etcd_fixture_kill(rig.etcd, 0);
    etcd_fixture_kill(rig.etcd, 1);
    assert_true(wait_until_read_only(store));
    /* fails quickly, so that the caller can try another node */
    assert_no_quorum(store, ".state/not", ATL_SECOND);
    assert_no_quorum(store, "not", 10 * ATL_SECOND);
    assert_no_quorum(store, "not-either", ATL_SECOND);
    assert_string_equal(rig_text(store, "there"), "x");
    bool writable = true;
    atl_ns age = config_store_age(store, &writable);
    assert_true(age > 0);
    atl_loop_step(rig.loop, 20 * ATL_MS);
    assert_true(config_store_age(store, &writable) > age);
    etcd_fixture_start(rig.etcd, 0);
    wait_until_writable(store);
    assert_int_equal(rig_put(&rig, store, "again", "x").code, ATL_OK);
    assert_null(rig_text(store, "not"));
    config_store_close(&store);
}

/* A rolling restart of the members must not fail an administrator's change. */
static void a_change_waits_for_members_that_come_back(void **)
{
    struct config_store *store = rig_store(&rig);
    bool taken = false;
    for (size_t i = 0; i < 5 && !taken; i++) { /* a slow machine may exceed the wait limit */
        char path[16];
        (void)snprintf(path, sizeof path, "patient/%zu", i);
        const struct config_op op = put_op(path, "x");
        struct rig_answer answer;
        etcd_fixture_pause(rig.etcd, 0);
        etcd_fixture_pause(rig.etcd, 1);
        assert_true(wait_until_read_only(store));
        rig_begin(store, &(const struct config_txn){.ops = &op, .op_count = 1}, NULL, &answer);
        etcd_fixture_resume(rig.etcd, 0);
        etcd_fixture_resume(rig.etcd, 1);
        rig_wait(&rig, &answer.done);
        wait_until_writable(store);
        taken = answer.result.code == ATL_OK && rig_text(store, path) != NULL;
    }
    assert_true(taken);
    config_store_close(&store);
}

/* A member hangs after it was sent a write. Only the request record shows the outcome. */
static void a_write_whose_answer_is_lost_is_done_once(void **)
{
    struct config_store *store = rig_store(&rig);
    for (size_t i = 0; i < 3; i++) {
        char path[16];
        (void)snprintf(path, sizeof path, "lost/%zu", i);
        const struct config_op op = put_op(path, "x");
        const struct config_compare compare = {.kind = CONFIG_ABSENT, .path = path};
        struct rig_answer answer;
        rig_begin(
            store,
            &(const struct config_txn){.compares = &compare, .compare_count = 1, .ops = &op, .op_count = 1},
            NULL, &answer);
        etcd_fixture_pause(rig.etcd, i);
        rig_wait(&rig, &answer.done);
        etcd_fixture_resume(rig.etcd, i);
        wait_until_writable(store);
        bool there = rig_text(store, path) != NULL;
        if (answer.result.code == ATL_OK)
            assert_true(there);
        else if (answer.result.code != ATL_E_UNKNOWN)
            assert_false(there);
    }
    config_store_close(&store);
}

/* --- moving --- */

struct crash {
    enum config_move_step step;
    unsigned int left; /* how many more times the step succeeds */
    bool crashed;
};

static bool crash_at(enum config_move_step step, void *user)
{
    struct crash *crash = user;
    if (step != crash->step || crash->left-- > 0)
        return true;
    crash->crashed = true;
    return false;
}

/* A move that is aborted at any step can start over. The old tree is untouched until the switch. */
static void a_move_may_be_ended_anywhere_and_begun_again(void **)
{
    struct config_store *store = rig_store(&rig);
    assert_int_equal(rig_put(&rig, store, "old", "0").code, ATL_OK);
    static char names[150][24], texts[150][80];
    struct rig_file files[150];
    for (size_t i = 0; i < 150; i++) {
        (void)snprintf(names[i], sizeof names[i], "nodes/n/lxc/%zu.conf", 200 + i);
        /* Each move builds its source again, which would give the guests other identities. */
        (void)snprintf(texts[i], sizeof texts[i], "#atoll-identity: %zu %032zx\n", 200 + i, 200 + i);
        files[i] = (struct rig_file){names[i], texts[i]};
    }
    char marker[16] = "0";
    for (unsigned int at = 0; at < 8; at++) {
        static const struct crash points[8] = {
            {CONFIG_MOVE_CLEANED, 0, false},  {CONFIG_MOVE_LOADING, 0, false},
            {CONFIG_MOVE_LOADING, 1, false},  {CONFIG_MOVE_LOADING, 2, false},
            {CONFIG_MOVE_LOADED, 0, false},   {CONFIG_MOVE_VERIFIED, 0, false},
            {CONFIG_MOVE_SWITCHED, 0, false}, {CONFIG_MOVE_STEPS, 0, false}};
        struct crash crash = points[at];
        uint64_t epoch = 0;
        uint64_t before = config_store_revision(store).epoch;
        char next[16];
        (void)snprintf(next, sizeof next, "%u", at + 1);
        files[0] = (struct rig_file){"old", next};
        enum atl_code code =
            rig_move(&rig,
                     &(const struct rig_move){
                         .files = files, .count = 150, .replace = true, .step = crash_at, .user = &crash},
                     &epoch, &err);
        assert_int_equal(crash.crashed, points[at].step != CONFIG_MOVE_STEPS);
        assert_int_equal(code, crash.crashed ? ATL_E_CANCELLED : ATL_OK);
        if (points[at].step < CONFIG_MOVE_SWITCHED) { /* the new tree is not visible */
            bool confirmed = false;
            config_store_confirm(store, on_confirmed, &confirmed);
            rig_wait(&rig, &confirmed);
            assert_int_equal(config_store_revision(store).epoch, before);
            assert_string_equal(rig_text(store, "old"), marker);
            assert_int_equal(rig_put(&rig, store, "alive", next).code, ATL_OK);
        }
        assert_atl_ok(rig_move(&rig, &(const struct rig_move){.files = files, .count = 150, .replace = true},
                               &epoch, &err),
                      &err);
        for (atl_ns until = atl_clock_monotonic() + 30 * ATL_SECOND;
             config_store_revision(store).epoch != epoch && atl_clock_monotonic() < until;)
            atl_loop_step(rig.loop, 20 * ATL_MS);
        assert_string_equal(rig_text(store, "old"), next);
        assert_int_equal(config_store_tree(store)->count, 150);
        assert_int_equal(config_store_tree(store)->guest_count, 149);
        assert_int_equal(config_store_revision(store).epoch, epoch);
        (void)atl_copy(marker, sizeof marker, next);
        assert_atl_ok(rig_move(&rig, &(const struct rig_move){.files = files, .count = 150, .replace = false},
                               &before, &err),
                      &err);
        assert_int_equal(before, epoch); /* done already */
    }
    config_store_close(&store);
}

#define ONE(fn)   cmocka_unit_test_setup_teardown(fn, one_member, close_rig)
#define THREE(fn) cmocka_unit_test_setup_teardown(fn, three_members, close_rig)

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE(one_of_two_nodes_wins),
        ONE(a_renewal_that_has_seen_more_than_the_copy_is_for_another_node),
        ONE(a_request_is_done_once_by_all_nodes_together),
        ONE(a_confirmed_read_sees_the_acknowledged_write_of_another_node),
        ONE(a_node_behind_a_compaction_hears_of_the_difference),
        ONE(private_files_are_encrypted_in_etcd),
        ONE(history_is_compacted_automatically),
        ONE(another_tree_replaces_the_first),
        ONE(a_move_may_be_ended_anywhere_and_begun_again),
        THREE(the_leader_dies_in_a_storm_of_writes),
        THREE(an_election_does_not_change_the_endpoint),
        THREE(without_quorum_reads_continue_and_report_their_age),
        THREE(a_change_waits_for_members_that_come_back),
        THREE(a_write_whose_answer_is_lost_is_done_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
