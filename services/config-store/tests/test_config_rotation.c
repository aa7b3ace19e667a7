/* Rotation of the shared secrets: single decisions, and simulations of whole clusters. */
#include "atl_test.h"
#include "core/cluster/rotation.h"

constexpr int NODES = 4;
constexpr int STEPS_MAX = 400;

static struct config_rotation_node nodes[NODES];
static struct config_rotation_view view;

static int set_up(void **)
{
    static const char *const names[NODES] = {"n1", "n2", "n3", "n4"};
    for (size_t i = 0; i < NODES; i++)
        nodes[i] = (struct config_rotation_node){.name = names[i], .online = true};
    view = (struct config_rotation_view){
        .rotation = {.generation = 1, .phase = CONFIG_ROTATION_SPREAD, .by = "n2"},
        .nodes = nodes,
        .count = NODES,
        .self = "n1"};
    return 0;
}

static void expect(enum config_rotation_kind kind)
{
    assert_int_equal(config_rotation_next(&view).kind, kind);
}

static void the_initiator_creates_and_the_others_fetch(void **)
{
    struct config_rotation_act act = config_rotation_next(&view);
    assert_int_equal(act.kind, CONFIG_ROTATE_FETCH);
    assert_string_equal(act.node, "n2");
    view.self = "n2";
    expect(CONFIG_ROTATE_CREATE);
    view.self = "n9"; /* not a member */
    expect(CONFIG_ROTATE_NOTHING);
}

static void members_restart_one_at_a_time(void **)
{
    view.prepared = true;
    expect(CONFIG_ROTATE_APPLY);
    view.self = "n3";
    expect(CONFIG_ROTATE_NOTHING);
    nodes[0].generation = nodes[1].generation = 1;
    nodes[0].phase = nodes[1].phase = CONFIG_ROTATION_SPREAD;
    expect(CONFIG_ROTATE_APPLY);
    nodes[1].generation = 0; /* reported an older generation */
    expect(CONFIG_ROTATE_NOTHING);
    nodes[1].online = false; /* no node waits for it */
    view.rotation.by = "n1";
    expect(CONFIG_ROTATE_APPLY);
    nodes[1].online = true;
    view.rotation.phase = CONFIG_ROTATION_USE; /* all nodes apply it concurrently */
    expect(CONFIG_ROTATE_APPLY);
}

static void a_node_that_missed_spread_restarts_in_use(void **)
{
    static const struct {
        enum config_rotation_phase phase;
        uint64_t reported; /* the generation of our last report */
        bool needs_restart;
    } rows[] = {{CONFIG_ROTATION_SPREAD, 0, true},
                {CONFIG_ROTATION_USE, 1, false},
                {CONFIG_ROTATION_USE, 0, true},
                {CONFIG_ROTATION_DROP, 1, true}};
    view.prepared = true;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        view.rotation.phase = rows[i].phase;
        nodes[0].generation = rows[i].reported;
        nodes[0].phase = rows[i].reported == 1 ? rows[i].phase - 1 : CONFIG_ROTATION_DROP;
        struct config_rotation_act act = config_rotation_next(&view);
        assert_int_equal(act.kind, CONFIG_ROTATE_APPLY);
        assert_int_equal(act.needs_restart, rows[i].needs_restart);
    }
    assert_false(config_rotation_is_settled(CONFIG_ROTATION_SPREAD));
    assert_true(config_rotation_is_settled(CONFIG_ROTATION_USE));
    assert_true(config_rotation_is_settled(CONFIG_ROTATION_DONE));
}

static void the_first_online_node_advances_when_all_are_done(void **)
{
    for (size_t i = 0; i < NODES; i++) {
        nodes[i].generation = 1;
        nodes[i].phase = CONFIG_ROTATION_SPREAD;
    }
    view.prepared = true;
    struct config_rotation_act act = config_rotation_next(&view);
    assert_int_equal(act.kind, CONFIG_ROTATE_ADVANCE);
    assert_int_equal(act.phase, CONFIG_ROTATION_USE);
    view.self = "n2";
    expect(CONFIG_ROTATE_NOTHING);
    nodes[0].online = false;
    expect(CONFIG_ROTATE_ADVANCE);
    nodes[3].phase = CONFIG_ROTATION_DONE;
    expect(CONFIG_ROTATE_NOTHING);
    nodes[3].online = false;
    view.rotation.phase = CONFIG_ROTATION_DROP;
    nodes[1].phase = nodes[2].phase = CONFIG_ROTATION_DROP;
    act = config_rotation_next(&view);
    assert_int_equal(act.kind, CONFIG_ROTATE_ADVANCE);
    assert_int_equal(act.phase, CONFIG_ROTATION_DONE);
}

static void another_node_takes_over_while_the_new_secrets_are_unused(void **)
{
    nodes[1].online = false;
    expect(CONFIG_ROTATE_TAKE_OVER);
    view.self = "n3";
    expect(CONFIG_ROTATE_NOTHING);
    view.rotation.by = "n9"; /* the creator was removed */
    view.self = "n1";
    expect(CONFIG_ROTATE_TAKE_OVER);
    view.rotation.phase = CONFIG_ROTATION_USE; /* fetch from an online node that has them */
    nodes[2].generation = 1;
    nodes[2].phase = CONFIG_ROTATION_SPREAD;
    struct config_rotation_act act = config_rotation_next(&view);
    assert_int_equal(act.kind, CONFIG_ROTATE_FETCH);
    assert_string_equal(act.node, "n3");
}

static void a_returning_node_catches_up_or_reports(void **)
{
    view.rotation.phase = CONFIG_ROTATION_DONE;
    expect(CONFIG_ROTATE_CATCH_UP);
    view.generation = 1;
    expect(CONFIG_ROTATE_NOTHING);
    view.rotation.phase = CONFIG_ROTATION_DROP;
    struct config_rotation_act act = config_rotation_next(&view);
    assert_int_equal(act.kind, CONFIG_ROTATE_REPORT);
    assert_int_equal(act.phase, CONFIG_ROTATION_DROP);
}

static void the_witness_is_waited_for_and_gives_nothing(void **)
{
    nodes[3].witness = true;
    view.prepared = true;
    assert_false(config_rotation_is_witness_turn(&view));
    for (size_t i = 0; i < NODES - 1; i++) {
        nodes[i].generation = 1;
        nodes[i].phase = CONFIG_ROTATION_SPREAD;
    }
    assert_true(config_rotation_is_witness_turn(&view));
    expect(CONFIG_ROTATE_NOTHING); /* the witness has not reported yet */
    nodes[3].online = false;
    expect(CONFIG_ROTATE_ADVANCE);
    nodes[3] = (struct config_rotation_node){
        .name = "n4", .witness = true, .online = true, .generation = 1, .phase = CONFIG_ROTATION_SPREAD};
    expect(CONFIG_ROTATE_ADVANCE);
    view.rotation.phase = CONFIG_ROTATION_USE; /* a returning node never fetches from the witness */
    nodes[0].generation = nodes[1].generation = nodes[2].generation = 0;
    nodes[1].online = false;
    view.prepared = false;
    expect(CONFIG_ROTATE_NOTHING);
}

/* --- whole clusters: nodes fail and return at random, and end with the same secrets --- */

struct machine {
    uint64_t uses, oldest_trusted; /* generations */
    uint64_t prepared;
    uint64_t written, read; /* newest trusted generation: on disk, and in the running etcd */
    bool on;
    bool woke; /* returned during this phase, so the others did not wait for it */
};

static struct machine machines[NODES];
static struct config_rotation cluster;
static struct config_rotation_node reported[NODES];

/* A node appears offline if the majority no longer trusts the generation that it uses. */
static bool is_seen(size_t i)
{
    size_t by = 0;
    for (size_t k = 0; k < NODES; k++)
        by += machines[k].on && machines[k].oldest_trusted <= machines[i].uses;
    return machines[i].on && by > NODES / 2;
}

static bool trusts(const struct machine *one, const struct machine *other)
{
    return one->oldest_trusted <= other->uses && other->uses <= one->read;
}

/* Returns whether the node's etcd member is connected to a majority. */
static bool is_linked(size_t i)
{
    size_t to = 0;
    for (size_t k = 0; k < NODES; k++)
        to += machines[k].on && trusts(&machines[i], &machines[k]) && trusts(&machines[k], &machines[i]);
    return to > NODES / 2;
}

static struct config_rotation_view view_of(size_t i)
{
    for (size_t k = 0; k < NODES; k++)
        reported[k].online = is_seen(k);
    const struct machine *machine = &machines[i];
    return (struct config_rotation_view){.rotation = cluster,
                                         .nodes = reported,
                                         .count = NODES,
                                         .self = reported[i].name,
                                         .generation =
                                             machine->oldest_trusted == machine->uses ? machine->uses : 0,
                                         .prepared = machine->prepared == cluster.generation};
}

static void carry_out(size_t i, enum config_rotation_phase phase, bool needs_restart)
{
    for (size_t k = 0; k < NODES; k++) { /* a node that stayed online must not be locked out */
        bool kept_up = is_seen(k) && !machines[k].woke;
        assert_true(!kept_up || phase != CONFIG_ROTATION_USE || machines[k].prepared == cluster.generation);
        assert_true(!kept_up || phase != CONFIG_ROTATION_DROP || machines[k].uses == cluster.generation);
    }
    if (phase >= CONFIG_ROTATION_USE)
        machines[i].uses = cluster.generation;
    if (phase == CONFIG_ROTATION_DROP)
        machines[i].oldest_trusted = cluster.generation;
    machines[i].written = cluster.generation;
    if (needs_restart)
        machines[i].read = machines[i].written;
    reported[i].generation = cluster.generation;
    reported[i].phase = phase;
}

static void begin_phase(struct config_rotation next)
{
    cluster = next;
    for (size_t k = 0; k < NODES; k++)
        machines[k].woke = false;
}

static void catch_up(size_t i)
{
    struct machine *machine = &machines[i];
    if (config_rotation_is_settled(cluster.phase))
        machine->uses = machine->oldest_trusted = machine->prepared = machine->written = machine->read =
            cluster.generation;
}

static void act_once(size_t i)
{
    if (!is_seen(i) || !is_linked(i)) {
        catch_up(i);
        return;
    }
    struct config_rotation_view now = view_of(i);
    struct config_rotation_act act = config_rotation_next(&now);
    switch (act.kind) {
    case CONFIG_ROTATE_CREATE:
    case CONFIG_ROTATE_FETCH:
        machines[i].prepared = cluster.generation;
        break;
    case CONFIG_ROTATE_APPLY:
    case CONFIG_ROTATE_REPORT:
        carry_out(i, act.phase, act.needs_restart || act.kind == CONFIG_ROTATE_REPORT);
        break;
    case CONFIG_ROTATE_ADVANCE:
        begin_phase((struct config_rotation){cluster.generation, act.phase, cluster.by});
        break;
    case CONFIG_ROTATE_TAKE_OVER:
        begin_phase(
            (struct config_rotation){cluster.generation + 1, CONFIG_ROTATION_SPREAD, reported[i].name});
        break;
    case CONFIG_ROTATE_CATCH_UP:
        catch_up(i);
        break;
    case CONFIG_ROTATE_NOTHING:
        break;
    }
}

static uint64_t next_random(uint64_t *seed)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return *seed >> 33;
}

/* Switches a node on or off. At most one of the four is offline, so a majority remains. */
static void toggle_power(size_t i)
{
    for (size_t k = 0; k < NODES; k++)
        if (k != i && !is_seen(k))
            return;
    machines[i].on = !machines[i].on;
    machines[i].woke = true;
    machines[i].read = machines[i].written;
}

static void whatever_happens_all_end_with_the_same(void **)
{
    for (uint64_t run = 0; run < 2000; run++) {
        uint64_t seed = run;
        for (size_t i = 0; i < NODES; i++) {
            machines[i] = (struct machine){.on = true};
            reported[i] = nodes[i];
        }
        cluster = (struct config_rotation){.generation = 1, .phase = CONFIG_ROTATION_SPREAD, .by = "n2"};
        for (int step = 0; step < STEPS_MAX / 2; step++) {
            size_t i = next_random(&seed) % NODES;
            if (next_random(&seed) % 10 == 0)
                toggle_power(i);
            if (machines[i].on)
                act_once(i);
        }
        for (size_t i = 0; i < NODES; i++)
            if (!machines[i].on)
                machines[i] = (struct machine){.on = true,
                                               .uses = machines[i].uses,
                                               .oldest_trusted = machines[i].oldest_trusted,
                                               .prepared = machines[i].prepared,
                                               .written = machines[i].written,
                                               .read = machines[i].written};
        for (size_t step = 0; step < STEPS_MAX; step++)
            act_once(step % NODES);
        assert_int_equal(cluster.phase, CONFIG_ROTATION_DONE);
        for (size_t i = 0; i < NODES; i++) {
            assert_int_equal(machines[i].uses, cluster.generation);
            assert_int_equal(machines[i].oldest_trusted, cluster.generation);
        }
    }
}

/* --- helper functions --- */

static void the_first_three_keep_the_authority(void **)
{
    struct config_corosync conf = {
        .count = 4,
        .nodes = {
            {.name = "a", .id = 1}, {.name = "b", .id = 2}, {.name = "c", .id = 5}, {.name = "d", .id = 7}}};
    assert_true(config_holds_ca_key(&conf, "a"));
    assert_true(config_holds_ca_key(&conf, "c"));
    assert_false(config_holds_ca_key(&conf, "d"));
    assert_int_equal(config_corosync_remove(&conf, "a", NULL), ATL_OK);
    assert_true(config_holds_ca_key(&conf, "d"));
    assert_false(config_holds_ca_key(&conf, "a"));
}

static void renewal_is_due_at_two_thirds(void **)
{
    assert_false(config_renewal_due(1000, 1120, 1000));
    assert_false(config_renewal_due(1000, 1120, 1079));
    assert_true(config_renewal_due(1000, 1120, 1080));
    assert_true(config_renewal_due(1000, 1120, 5000));
    /* the clock was set back, or the signer's clock is ahead */
    assert_true(config_renewal_due(1000, 1120, 999));
    assert_true(config_renewal_due(1000, 1000, 1000));
}

static void a_bundle_has_each_once(void **)
{
    static const char *const cases[][3] = {{"A\n", "", "A\n"},
                                           {"A\n", "B\n", "A\nB\n"},
                                           {"A\n", "A\n", "A\n"},
                                           {"A\n", "B\nA\nC\n", "A\nB\nC\n"},
                                           {"", "B\n", "B\n"}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_buf out ATL_BUF_AT_EXIT = {0};
        config_bundle(cases[i][0], cases[i][1], &out);
        assert_string_equal(out.data, cases[i][2]);
    }
}

static void phases_have_names(void **)
{
    for (enum config_rotation_phase i = CONFIG_ROTATION_DONE; i < CONFIG_ROTATION_PHASES; i++)
        assert_true(config_rotation_phase_to_text(i)[0] != '\0');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_initiator_creates_and_the_others_fetch),
        cmocka_unit_test(members_restart_one_at_a_time),
        cmocka_unit_test(a_node_that_missed_spread_restarts_in_use),
        cmocka_unit_test(the_first_online_node_advances_when_all_are_done),
        cmocka_unit_test(another_node_takes_over_while_the_new_secrets_are_unused),
        cmocka_unit_test(a_returning_node_catches_up_or_reports),
        cmocka_unit_test(the_witness_is_waited_for_and_gives_nothing),
        cmocka_unit_test(whatever_happens_all_end_with_the_same),
        cmocka_unit_test(the_first_three_keep_the_authority),
        cmocka_unit_test(renewal_is_due_at_two_thirds),
        cmocka_unit_test(a_bundle_has_each_once),
        cmocka_unit_test(phases_have_names),
    };
    struct CMUnitTest with_setup[ATL_COUNT(tests)];
    for (size_t i = 0; i < ATL_COUNT(tests); i++) {
        with_setup[i] = tests[i];
        with_setup[i].setup_func = set_up;
    }
    return cmocka_run_group_tests(with_setup, NULL, NULL);
}
