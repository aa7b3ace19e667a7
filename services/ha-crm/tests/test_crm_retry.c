/* Failed starts and stops: when and where they are retried, and which state users see. */
#include "ha/shown.h"
#include "world.h"

/* Fails the current start, and checks that the next one waits for `wait_s`. */
static void when_start_fails(struct world *world, const char *outcome, int wait_s)
{
    when_answered(world, "vm:100", outcome);
    when_round(world);
    uint64_t command = guest(world, "vm:100")->service->command;
    when_time_passes(world, (uint64_t)(wait_s - 1) * 1000);
    when_round(world);
    assert_int_equal(guest(world, "vm:100")->service->command, command);
    when_time_passes(world, 1000);
    when_round(world);
    assert_int_equal(guest(world, "vm:100")->service->command, command + 1);
}

static void when_it_arrives(struct world *world, const char *name)
{
    then_state(world, "vm:100", "relocate");
    then_target(world, "vm:100", name);
    guest(world, "vm:100")->node = text(world, name);
    when_round(world);
    then_state(world, "vm:100", "request_start");
    then_on(world, "vm:100", name);
}

static void a_start_that_fails_is_tried_again_then_elsewhere_then_each_minute(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_round(&world);
    when_start_fails(&world, "failed", 1);
    then_state(&world, "vm:100", "request_start");
    then_decided(&world, "it is broken; attempt 2");
    when_start_fails(&world, "failed", 2);
    when_it_arrives(&world, "pve2");
    when_start_fails(&world, "failed", 4);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    then_state(&world, "vm:100", "error");
    then_decided(&world, "it is broken");
    when_start_fails(&world, "failed", 58);
    when_it_arrives(&world, "pve3");
    assert_string_equal(atl_ha_shown_state(guest(&world, "vm:100")->service), "error");
    when_start_fails(&world, "failed", 58); /* all were tried: the first one again */
    when_it_arrives(&world, "pve1");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    assert_string_equal(atl_ha_shown_state(guest(&world, "vm:100")->service), "started");
    world_free(&world);
}

/* Setting the wall clock back by a day must not delay the next attempt. */
static void a_clock_that_is_set_back_delays_no_start(void **)
{
    struct world world = given_cluster(1);
    world.view.wall += 100000;
    (void)given(&world, "vm:100", "pve1", "started");
    when_round(&world);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    world.view.wall -= 86400;
    when_round(&world);
    then_decided(&world, "attempt 2");
    world_free(&world);
}

static void a_start_that_can_never_work_is_not_repeated_here(void **)
{
    struct world world = given_cluster(3);
    given(&world, "vm:100", "pve1", "started")->resource->has_max_restart = 1;
    guest(&world, "vm:100")->resource->max_restart = 9;
    when_round(&world);
    when_start_fails(&world, "refused", 1);
    then_state(&world, "vm:100", "relocate");
    world_free(&world);
}

static void max_relocate_0_is_an_error_at_once(void **)
{
    struct world world = given_cluster(3);
    Atoll__Ha__V1__Resource *resource = given(&world, "vm:100", "pve1", "started")->resource;
    resource->has_max_restart = resource->has_max_relocate = 1;
    when_round(&world);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    then_state(&world, "vm:100", "error");
    world_free(&world);
}

static void with_tries_left_all_nodes_are_tried_again(void **)
{
    static const char *const nodes[] = {"pve1", "pve2", "pve3", "pve1"};
    struct world world = given_cluster(3);
    Atoll__Ha__V1__Resource *resource = given(&world, "vm:100", "pve1", "started")->resource;
    resource->has_max_restart = resource->has_max_relocate = 1;
    resource->max_relocate = 9;
    when_round(&world);
    for (size_t i = 1; i < ATL_COUNT(nodes); i++) {
        when_start_fails(&world, "failed", 1 << (i - 1));
        when_it_arrives(&world, nodes[i]);
    }
    world_free(&world);
}

static void a_success_forgets_earlier_failures(void **)
{
    struct world world = given_cluster(3);
    (void)given(&world, "vm:100", "pve1", "started");
    when_round(&world);
    when_start_fails(&world, "failed", 1);
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    assert_int_equal(guest(&world, "vm:100")->service->failed_starts, 0);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    then_state(&world, "vm:100", "request_start");
    world_free(&world);
}

static void an_error_ends_by_disabling(void **)
{
    struct world world = given_cluster(1);
    Atoll__Ha__V1__Resource *resource = given(&world, "vm:100", "pve1", "started")->resource;
    resource->has_max_relocate = 1;
    when_round(&world);
    when_answered(&world, "vm:100", "refused");
    when_round(&world);
    then_state(&world, "vm:100", "error");
    resource->state = text(&world, "stopped");
    when_round(&world);
    then_state(&world, "vm:100", "error");
    resource->state = text(&world, "disabled");
    when_settled(&world);
    then_state(&world, "vm:100", "stopped");
    resource->state = text(&world, "started");
    when_settled(&world);
    then_state(&world, "vm:100", "started");
    world_free(&world);
}

static void a_stop_that_fails_is_an_error_and_tried_again_later(void **)
{
    struct world world = given_cluster(2);
    (void)given(&world, "vm:100", "pve1", "disabled");
    when_round(&world);
    when_answered(&world, "vm:100", "failed");
    when_round(&world);
    then_state(&world, "vm:100", "error");
    when_time_passes(&world, 14000);
    when_round(&world);
    then_state(&world, "vm:100", "error");
    when_time_passes(&world, 1000);
    when_round(&world);
    then_state(&world, "vm:100", "request_stop");
    world_free(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_that_fails_is_tried_again_then_elsewhere_then_each_minute),
        cmocka_unit_test(a_clock_that_is_set_back_delays_no_start),
        cmocka_unit_test(a_start_that_can_never_work_is_not_repeated_here),
        cmocka_unit_test(max_relocate_0_is_an_error_at_once),
        cmocka_unit_test(with_tries_left_all_nodes_are_tried_again),
        cmocka_unit_test(a_success_forgets_earlier_failures),
        cmocka_unit_test(an_error_ends_by_disabling),
        cmocka_unit_test(a_stop_that_fails_is_an_error_and_tried_again_later),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
