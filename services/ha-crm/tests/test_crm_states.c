/* States of resources and nodes: failures, maintenance, freezing, disarming and concurrent user requests. */
#include "world.h"

static void a_recovery_leaves_nothing_behind(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_settled(&world);
    guest(&world, "vm:100")->service->has_runs_unlocked = guest(&world, "vm:100")->service->runs_unlocked = 1;
    node(&world, "pve3")->report->n_result = 0;
    when_dies(&world, "pve3");
    when_time_passes(&world, 7000);
    when_round(&world);
    then_on(&world, "vm:100", "pve1");
    assert_false(guest(&world, "vm:100")->service->runs_unlocked);
    when_dies(&world, "pve1"); /* it had no lock yet, so it cannot have started the guest */
    when_round(&world);
    then_on(&world, "vm:100", "pve2");
    world_free(&world);
}

static void stopped_and_disabled_resources_of_a_lost_node(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    (void)given(&world, "vm:101", "pve3", "stopped");
    (void)given(&world, "vm:102", "pve3", "disabled");
    (void)given(&world, "vm:103", "pve3", "ignored");
    when_settled(&world);
    when_dies(&world, "pve3");
    when_time_passes(&world, 7000);
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    then_state(&world, "vm:101", "stopped");
    assert_string_not_equal(guest(&world, "vm:101")->node, "pve3");
    then_state(&world, "vm:102", "stopped");
    then_on(&world, "vm:102", "pve3");
    then_state(&world, "vm:103", "ignored");
    then_on(&world, "vm:103", "pve3");
    world_free(&world);
}

static void ignored_resources_are_left_alone(void **)
{
    struct world world = given_cluster(3);
    Atoll__Ha__V1__Resource *resource = given(&world, "vm:100", "pve3", "started")->resource;
    when_settled(&world);
    resource->state = text(&world, "ignored");
    when_settled(&world);
    then_state(&world, "vm:100", "ignored");
    assert_true(guest(&world, "vm:100")->service->runs_unlocked);
    resource->state = text(&world, "enabled");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    assert_false(guest(&world, "vm:100")->service->runs_unlocked);
    world_free(&world);
}

/* The guest was already running when it became a resource, and ha-lrm never covered it with its lock. */
static void an_unlocked_guest_waits_for_a_power_fence(void **)
{
    struct world world = given_cluster(3);
    given(&world, "vm:100", "pve3", "started")->has_running = 1;
    guest(&world, "vm:100")->running = 1;
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    when_dies(&world, "pve3");
    node(&world, "pve3")->can_power_off = 1;
    when_time_passes(&world, 3600000);
    when_round(&world);
    then_state(&world, "vm:100", "fence");
    then_on(&world, "vm:100", "pve3");
    assert_int_equal(world.plan->n_power_off, 1);
    node(&world, "pve3")->power_off = 1;
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    then_on(&world, "vm:100", "pve1");
    world_free(&world);
}

static void an_unlocked_guest_waits_for_its_node(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_round(&world);
    when_dies(&world, "pve3");
    when_round(&world);
    then_state(&world, "vm:100", "fence");
    when_boots(&world, "pve3");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    then_on(&world, "vm:100", "pve3");
    world_free(&world);
}

static void a_confirmed_power_fence_shortens_the_wait(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_settled(&world);
    when_dies(&world, "pve3");
    node(&world, "pve3")->can_power_off = 1;
    when_time_passes(&world, 2499);
    when_round(&world);
    assert_int_equal(world.plan->n_power_off, 0);
    when_time_passes(&world, 1);
    when_round(&world);
    assert_string_equal(world.plan->power_off[0], "pve3");
    node(&world, "pve3")->power_off = 1;
    when_round(&world);
    then_on(&world, "vm:100", "pve1");
    world_free(&world);
}

/* The node does not renew its lock but is still a member, so its guests may be healthy. */
static void a_member_is_never_switched_off(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_settled(&world);
    Atoll__Ha__V1__NodeView *late = node(&world, "pve3");
    late->has_can_power_off = late->can_power_off = 1;
    late->has_unchanged_ms = 1;
    late->unchanged_ms = 5000;
    when_round(&world);
    assert_int_equal(world.plan->n_power_off, 0);
    late->member = 0;
    when_round(&world);
    assert_int_equal(world.plan->n_power_off, 1);
    world_free(&world);
}

static void a_power_off_is_expected_until_the_silent_lock_expires(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_settled(&world);
    Atoll__Ha__V1__NodeView *late = node(&world, "pve3");
    late->unchanged_ms = 2000;
    assert_false(crm_expects_power_off(&world.view));

    late->can_power_off = 1;
    assert_true(crm_expects_power_off(&world.view));
    late->unchanged_ms = 600;
    assert_false(crm_expects_power_off(&world.view));
    late->unchanged_ms = 7000;
    assert_false(crm_expects_power_off(&world.view));
    world_free(&world);
}

static void a_lost_guest_with_nowhere_to_go_runs_when_its_node_is_back(void **)
{
    struct world world = given_cluster(3);
    given(&world, "vm:100", "pve3", "started")->has_bound = 1;
    guest(&world, "vm:100")->bound = 1;
    when_settled(&world);
    when_dies(&world, "pve3");
    when_time_passes(&world, 7000);
    when_round(&world);
    then_state(&world, "vm:100", "recovery");
    then_decided(&world, "cannot be recovered");
    when_settled(&world);
    assert_null(node(&world, "pve3")->lock);
    when_boots(&world, "pve3");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    then_on(&world, "vm:100", "pve3");
    world_free(&world);
}

static void maintenance_empties_a_node_and_its_end_brings_all_back(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    (void)given(&world, "ct:101", "pve2", "started");
    given(&world, "vm:102", "pve2", "started")->resource->has_failback = 1;
    (void)given(&world, "vm:103", "pve2", "stopped");
    when_settled(&world);
    when_requested(&world, "maintenance-on", NULL, "pve2");
    when_round(&world);
    then_node_is(&world, "pve2", "maintenance");
    then_state(&world, "vm:100", "migrate");
    then_state(&world, "ct:101", "relocate");
    when_settled(&world);
    assert_string_not_equal(guest(&world, "vm:100")->node, "pve2");
    assert_string_not_equal(guest(&world, "ct:101")->node, "pve2");
    then_on(&world, "vm:103", "pve2");
    when_requested(&world, "maintenance-off", NULL, "pve2");
    when_settled(&world);
    then_node_is(&world, "pve2", "online");
    then_on(&world, "vm:100", "pve2");
    then_on(&world, "ct:101", "pve2");
    assert_string_not_equal(guest(&world, "vm:102")->node, "pve2");
    world_free(&world);
}

static void maintenance_prefers_the_node_with_the_replica(void **)
{
    static char names[][5] = {"pve1", "pve3"};
    static char *nodes[] = {names[0], names[1]};
    static char storage[] = "'local'";
    struct world world = given_cluster(3);
    Atoll__Ha__V1__GuestView *view = given(&world, "vm:100", "pve1", "started");
    view->disks_on = storage;
    view->disk_node = nodes;
    view->n_disk_node = 2;
    (void)given(&world, "vm:101", "pve3", "started"); /* pve2 has less load */
    when_settled(&world);
    when_requested(&world, "maintenance-on", NULL, "pve1");
    when_settled(&world);
    then_on(&world, "vm:100", "pve3");
    world_free(&world);
}

static void a_bound_guest_is_reported_once(void **)
{
    struct world world = given_cluster(2);
    given(&world, "vm:100", "pve2", "started")->has_bound = 1;
    guest(&world, "vm:100")->bound = 1;
    when_settled(&world);
    when_requested(&world, "maintenance-on", NULL, "pve2");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    assert_non_null(strstr(guest(&world, "vm:100")->service->why, "bound to its node"));
    world_free(&world);
}

struct shutdown {
    const char *policy;
    const char *mode;
    const char *then; /* expected state of the node's resource */
};

static void a_node_that_goes_down_follows_the_policy(void **)
{
    static const struct shutdown cases[] = {
        {"freeze", "shutdown", "freeze"},       {"freeze", "reboot", "freeze"},
        {"failover", "shutdown", "started"},    {"failover", "reboot", "started"},
        {"conditional", "shutdown", "started"}, {"conditional", "reboot", "freeze"},
        {NULL, "shutdown", "started"},          {NULL, "reboot", "freeze"},
        {"migrate", "shutdown", "migrate"},     {"migrate", "reboot", "migrate"},
        {"failover", "restart", "freeze"},      {"migrate", "restart", "freeze"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct world world = given_cluster(3);
        (void)given(&world, "vm:100", "pve2", "started");
        when_settled(&world);
        settings(&world)->shutdown_policy = text(&world, cases[i].policy);
        when_mode(&world, "pve2", cases[i].mode);
        when_round(&world);
        then_state(&world, "vm:100", cases[i].then);
        if (strcmp(cases[i].then, "started") == 0) { /* ha-lrm stops the guest and releases its lock */
            guest(&world, "vm:100")->running = 0;
            node(&world, "pve2")->lock = NULL;
            when_round(&world);
            then_state(&world, "vm:100", "request_start");
            then_on(&world, "vm:100", "pve1");
        } else if (strcmp(cases[i].then, "freeze") == 0) {
            guest(&world, "vm:100")->running = 0;
            node(&world, "pve2")->lock = NULL;
            when_dies(&world, "pve2");
            when_time_passes(&world, 600000);
            when_round(&world);
            then_state(&world, "vm:100", "freeze");
            when_boots(&world, "pve2");
            when_settled(&world);
            then_state(&world, "vm:100", "started");
            then_on(&world, "vm:100", "pve2");
        } else {
            when_settled(&world);
            then_on(&world, "vm:100", "pve1");
            when_mode(&world, "pve2", "active");
            when_settled(&world);
            then_on(&world, "vm:100", "pve2");
        }
        world_free(&world);
    }
}

static void nothing_is_ordered_on_a_node_that_goes_down(void **)
{
    struct world world = given_cluster(2);
    (void)given(&world, "vm:100", "pve2", "stopped");
    (void)given(&world, "vm:102", "pve2", "started"); /* holds the lock for a while */
    when_settled(&world);
    when_mode(&world, "pve2", "shutdown");
    guest(&world, "vm:100")->resource->state = text(&world, "started");
    (void)given(&world, "vm:101", "pve2", "started");
    when_round(&world);
    then_state(&world, "vm:100", "stopped");
    assert_null(guest(&world, "vm:101")->service);
    world_free(&world);
}

static void frozen_guests_of_a_node_that_is_fenced_are_recovered(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    when_settled(&world);
    when_mode(&world, "pve2", "restart");
    when_round(&world);
    then_state(&world, "vm:100", "freeze");
    when_dies(&world, "pve2");
    when_time_passes(&world, 7000);
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    then_on(&world, "vm:100", "pve1");
    world_free(&world);
}

/* ha-lrm holds the lock, but no heartbeat confirms an armed watchdog, so an unfrozen guest may still run. */
static void frozen_guests_need_an_armed_watchdog_for_recovery(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    when_settled(&world);
    when_mode(&world, "pve2", "restart");
    when_round(&world);
    node(&world, "pve2")->heartbeat->armed = 0;
    when_dies(&world, "pve2");
    when_time_passes(&world, 600000);
    when_round(&world);
    then_on(&world, "vm:100", "pve2");
    world_free(&world);
}

static void disarmed_with_frozen_resources_and_armed_again(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    (void)given(&world, "vm:101", "pve2", "stopped");
    when_settled(&world);
    when_requested(&world, "disarm", NULL, NULL);
    when_round(&world);
    assert_string_equal(world.view.arm->state, "disarming");
    then_state(&world, "vm:100", "freeze");
    when_round(&world);
    assert_string_equal(world.view.arm->state, "disarming");
    node(&world, "pve2")->lock = NULL;
    when_round(&world);
    assert_string_equal(world.view.arm->state, "disarmed");
    when_dies(&world, "pve2");
    when_time_passes(&world, 600000);
    when_round(&world);
    then_on(&world, "vm:100", "pve2");
    when_boots(&world, "pve2");
    when_requested(&world, "arm", NULL, NULL);
    when_settled(&world);
    assert_string_equal(world.view.arm->state, "armed");
    then_state(&world, "vm:100", "started");
    then_state(&world, "vm:101", "stopped");
    world_free(&world);
}

static void disarmed_with_ignored_resources(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    when_settled(&world);
    when_requested(&world, "disarm", NULL, NULL);
    world.view.request[0]->request->resource_mode = text(&world, "ignore");
    when_round(&world);
    then_state(&world, "vm:100", "ignored");
    node(&world, "pve2")->lock = NULL;
    when_round(&world);
    assert_string_equal(world.view.arm->state, "disarmed");
    when_requested(&world, "arm", NULL, NULL);
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    world_free(&world);
}

static void a_removed_resource_is_forgotten(void **)
{
    struct world world = given_cluster(2);
    (void)given(&world, "vm:100", "pve2", "started");
    when_settled(&world);
    guest(&world, "vm:100")->resource = NULL;
    when_round(&world);
    assert_null(guest(&world, "vm:100")->service);
    then_decided(&world, "removed from high availability");
    world_free(&world);
}

static void the_record_of_a_deleted_guest_is_deleted(void **)
{
    struct world world = given_cluster(2);
    Atoll__Ha__V1__ResourceRecord record = ATOLL__HA__V1__RESOURCE_RECORD__INIT;
    Atoll__Ha__V1__ResourceRecord *orphans[] = {&record};
    char *sids[] = {text(&world, "vm:900")};
    record.state = text(&world, "started");
    record.node = text(&world, "pve1");
    world.view.orphan = orphans;
    world.view.orphan_sid = sids;
    world.view.n_orphan = world.view.n_orphan_sid = 1;
    when_round(&world);
    then_decided(&world, "no longer exists");
    assert_int_equal(world.view.n_orphan, 0);
    world_free(&world);
}

static void a_guest_found_on_another_node_is_adopted(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve2", "started");
    when_settled(&world);
    guest(&world, "vm:100")->node = text(&world, "pve3");
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    then_on(&world, "vm:100", "pve3");
    then_decided(&world, "found on this node");
    assert_true(guest(&world, "vm:100")->service->runs_unlocked);
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    world_free(&world);
}

static void a_move_that_fails_leaves_it_running_where_it_is(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_settled(&world);
    when_requested(&world, "migrate", "vm:100", "pve2");
    when_round(&world);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    then_on(&world, "vm:100", "pve1");
    then_decided(&world, "move to pve2 failed");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    world_free(&world);
}

static void a_guest_that_is_being_handed_over_is_left_alone(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_settled(&world);
    when_requested(&world, "migrate", "vm:100", "pve2");
    when_round(&world);
    guest(&world, "vm:100")->node = text(&world, "pve2");
    guest(&world, "vm:100")->has_locked = guest(&world, "vm:100")->locked = 1;
    when_round(&world);
    then_state(&world, "vm:100", "migrate");
    when_answered(&world, "vm:100", "done");
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    then_on(&world, "vm:100", "pve2");
    world_free(&world);
}

static void a_guest_that_was_handed_to_a_node_that_is_lost_since_may_run_there(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_settled(&world);
    when_requested(&world, "migrate", "vm:100", "pve2");
    when_round(&world);
    guest(&world, "vm:100")->node = text(&world, "pve2");
    guest(&world, "vm:100")->has_locked = guest(&world, "vm:100")->locked = 1;
    when_dies(&world, "pve2");
    when_round(&world);
    then_state(&world, "vm:100", "fence");
    then_on(&world, "vm:100", "pve2");
    world_free(&world);
}

struct refusal {
    const char *kind;
    const char *sid;
    const char *node;
    const char *message;
};

static void requests_that_make_no_sense_are_dropped_with_a_reason(void **)
{
    static const struct refusal cases[] = {
        {"migrate", "vm:999", "pve2", "no such resource"},
        {"migrate", "vm:100", "pve9", "no such node"},
        {"migrate", "vm:100", "pve1", "already on that node"},
        {"relocate", "vm:100", "pve3", "offline"},
        {"dance", "vm:100", "pve2", "unknown kind"},
        {"stop", "vm:100", NULL, "neither stopped nor disabled"},
        {"maintenance-on", NULL, "pve9", "no node 'pve9'"},
        {"arm", NULL, NULL, "already"},
        {"migrate", "vm:101", "pve2", "'ignored'"},
        {"migrate", "vm:102", "pve2", "bound to its node"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct world world = given_cluster(3);
        (void)given(&world, "vm:100", "pve1", "started");
        (void)given(&world, "vm:101", "pve1", "ignored");
        given(&world, "vm:102", "pve1", "started")->has_bound = 1;
        guest(&world, "vm:102")->bound = 1;
        when_settled(&world);
        when_dies(&world, "pve3");
        when_requested(&world, cases[i].kind, cases[i].sid, cases[i].node);
        when_round(&world);
        then_decided(&world, cases[i].message);
        assert_int_equal(world.view.n_request, 0);
        then_state(&world, "vm:100", "started");
        world_free(&world);
    }
}

static void of_two_requests_the_later_counts(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_settled(&world);
    when_requested(&world, "migrate", "vm:100", "pve2");
    when_requested(&world, "migrate", "vm:100", "pve3");
    when_round(&world);
    then_target(&world, "vm:100", "pve3");
    then_decided(&world, "a newer request");
    when_settled(&world);
    then_on(&world, "vm:100", "pve3");
    world_free(&world);
}

static void a_request_waits_for_the_current_order(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_round(&world);
    when_requested(&world, "migrate", "vm:100", "pve3");
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    assert_int_equal(world.view.n_request, 1);
    when_settled(&world);
    then_on(&world, "vm:100", "pve3");
    assert_int_equal(world.view.n_request, 0);
    world_free(&world);
}

static void a_stop_may_be_given_a_time(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_settled(&world);
    guest(&world, "vm:100")->resource->state = text(&world, "stopped");
    when_requested(&world, "stop", "vm:100", NULL);
    world.view.request[0]->request->has_timeout_s = 1;
    world.view.request[0]->request->timeout_s = 7;
    when_round(&world);
    then_state(&world, "vm:100", "request_stop");
    assert_int_equal(guest(&world, "vm:100")->service->timeout_s, 7);
    when_settled(&world);
    then_state(&world, "vm:100", "stopped");
    world_free(&world);
}

static void a_silent_ha_lrm_gets_no_guests_and_loses_unstarted_ones(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_settled(&world);
    when_dies(&world, "pve3");
    when_time_passes(&world, 7000);
    when_round(&world);
    then_on(&world, "vm:100", "pve1"); /* recovered to pve1, but its ha-lrm never acquires the lock */
    for (int i = 0; i < 5; i++) {
        when_time_passes(&world, 3000);
        node(&world, "pve1")->report_age_ms = 3000 * (uint64_t)(i + 1);
        when_round(&world);
    }
    then_decided(&world, "stopped reporting");
    then_on(&world, "vm:100", "pve2");
    world_free(&world);
}

static void a_node_that_was_removed_is_emptied_and_forgotten(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve3", "started");
    when_round(&world);
    when_dies(&world, "pve3");
    node(&world, "pve3")->has_removed = node(&world, "pve3")->removed = 1;
    when_round(&world);
    then_on(&world, "vm:100", "pve1");
    when_round(&world);
    assert_null(node(&world, "pve3")->record);
    assert_null(node(&world, "pve3")->report);
    world_free(&world);
}

static void a_new_manager_continues_where_the_old_one_stopped(void **)
{
    struct world world = given_cluster(4);
    for (int i = 0; i < 120; i++)
        (void)given(&world, atl_arena_format(&world.arena, "vm:%d", 100 + i), "pve4", "started");
    when_settled(&world);
    when_dies(&world, "pve4");
    when_time_passes(&world, 7000);
    when_round(&world); /* the first transaction is done; then this manager is lost, too */
    world.view.self = text(&world, "pve2");
    world.view.incarnation = 78;
    when_time_passes(&world, 2000);
    when_round(&world);
    assert_string_equal(world.view.manager->node, "pve2");
    when_settled(&world);
    for (int i = 0; i < 120; i++)
        then_state(&world, atl_arena_format(&world.arena, "vm:%d", 100 + i), "started");
    assert_null(node(&world, "pve4")->lock);
    world_free(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_recovery_leaves_nothing_behind),
        cmocka_unit_test(stopped_and_disabled_resources_of_a_lost_node),
        cmocka_unit_test(ignored_resources_are_left_alone),
        cmocka_unit_test(an_unlocked_guest_waits_for_a_power_fence),
        cmocka_unit_test(an_unlocked_guest_waits_for_its_node),
        cmocka_unit_test(a_confirmed_power_fence_shortens_the_wait),
        cmocka_unit_test(a_member_is_never_switched_off),
        cmocka_unit_test(a_power_off_is_expected_until_the_silent_lock_expires),
        cmocka_unit_test(a_lost_guest_with_nowhere_to_go_runs_when_its_node_is_back),
        cmocka_unit_test(maintenance_empties_a_node_and_its_end_brings_all_back),
        cmocka_unit_test(maintenance_prefers_the_node_with_the_replica),
        cmocka_unit_test(a_bound_guest_is_reported_once),
        cmocka_unit_test(a_node_that_goes_down_follows_the_policy),
        cmocka_unit_test(nothing_is_ordered_on_a_node_that_goes_down),
        cmocka_unit_test(frozen_guests_of_a_node_that_is_fenced_are_recovered),
        cmocka_unit_test(frozen_guests_need_an_armed_watchdog_for_recovery),
        cmocka_unit_test(disarmed_with_frozen_resources_and_armed_again),
        cmocka_unit_test(disarmed_with_ignored_resources),
        cmocka_unit_test(a_removed_resource_is_forgotten),
        cmocka_unit_test(the_record_of_a_deleted_guest_is_deleted),
        cmocka_unit_test(a_guest_found_on_another_node_is_adopted),
        cmocka_unit_test(a_move_that_fails_leaves_it_running_where_it_is),
        cmocka_unit_test(a_guest_that_is_being_handed_over_is_left_alone),
        cmocka_unit_test(a_guest_that_was_handed_to_a_node_that_is_lost_since_may_run_there),
        cmocka_unit_test(requests_that_make_no_sense_are_dropped_with_a_reason),
        cmocka_unit_test(of_two_requests_the_later_counts),
        cmocka_unit_test(a_request_waits_for_the_current_order),
        cmocka_unit_test(a_stop_may_be_given_a_time),
        cmocka_unit_test(a_silent_ha_lrm_gets_no_guests_and_loses_unstarted_ones),
        cmocka_unit_test(a_node_that_was_removed_is_emptied_and_forgotten),
        cmocka_unit_test(a_new_manager_continues_where_the_old_one_stopped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
