/* The order in which the backup tasks of a node take turns. */
#include "atl_test.h"

#include <stdio.h>

#include "core/jobs/turns.h"

static struct backup_place places[BACKUP_PLACES];

static int set_up(void **)
{
    memset(places, 0, sizeof places);
    return 0;
}

/* Tasks arrive in the order of their places. */
static void arrive(size_t at, const char *user, enum backup_place_state state)
{
    places[at] = (struct backup_place){.arrived_ms = (int64_t)at, .state = state, .vmid = 100 + (uint32_t)at};
    (void)snprintf(places[at].user, sizeof places[at].user, "%s", user);
}

/* Returns the one place whose turn is due, or -1. */
static int find_due(void)
{
    int due = -1;
    for (size_t i = 0; i < BACKUP_PLACES; i++) {
        if (!backup_turn_is_due(places, i))
            continue;
        assert_int_equal(due, -1);
        due = (int)i;
    }
    return due;
}

static void many_tasks_and_long_turns_give_a_user_no_more_time(void **)
{
    const int64_t turn_ms[] = {1000, 1000, 1000, 100};
    int64_t used_ms[4] = {0};
    for (size_t i = 0; i < 4; i++)
        arrive(i, i < 3 ? "greedy@pve" : "modest@pve", BACKUP_PLACE_WAITING);
    for (int64_t now = 10; now < 100000;) {
        const int due = find_due();
        assert_in_range(due, 0, 3);
        now += turn_ms[due];
        used_ms[due] += turn_ms[due];
        places[due].due_ms = backup_turn_charge(places, (size_t)due, turn_ms[due], now);
    }
    assert_in_range(used_ms[3], 45000, 55000);
    assert_int_equal(used_ms[1] + used_ms[2], 0);
}

static void a_new_task_inherits_the_charge_of_its_user(void **)
{
    arrive(0, "ann@pve", BACKUP_PLACE_ENDED);
    arrive(1, "ann@pve", BACKUP_PLACE_WAITING);
    arrive(2, "bob@pve", BACKUP_PLACE_WAITING);
    assert_int_equal(find_due(), 1);
    places[0].due_ms = 500;
    assert_int_equal(find_due(), 2);
}

static void a_stalled_task_blocks_only_its_guest_and_the_shutdowns_of_its_user(void **)
{
    arrive(0, "ann@pve", BACKUP_PLACE_RUNNING);
    arrive(1, "bob@pve", BACKUP_PLACE_WAITING);
    arrive(2, "ann@pve", BACKUP_PLACE_WAITING);
    arrive(3, "eve@pve", BACKUP_PLACE_WAITING);
    places[1].vmid = places[0].vmid;
    places[0].stops = places[2].stops = places[3].stops = true;
    assert_int_equal(find_due(), -1);
    places[0].state = BACKUP_PLACE_STALLED;
    assert_int_equal(find_due(), 3);
}

static void tasks_with_hook_scripts_do_not_interleave(void **)
{
    arrive(0, "ann@pve", BACKUP_PLACE_WAITING);
    arrive(1, "bob@pve", BACKUP_PLACE_WAITING);
    places[0].has_script = true;
    places[0].has_started = 1;
    places[0].due_ms = 500;
    assert_int_equal(find_due(), 1);
    places[1].has_script = true;
    assert_int_equal(find_due(), 0);
}

static void a_full_node_still_admits_the_first_task_of_a_user(void **)
{
    assert_true(backup_turn_admits(15, 31));
    assert_false(backup_turn_admits(16, 16));
    assert_false(backup_turn_admits(1, 32));
    assert_true(backup_turn_admits(0, 63));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(many_tasks_and_long_turns_give_a_user_no_more_time, set_up),
        cmocka_unit_test_setup(a_new_task_inherits_the_charge_of_its_user, set_up),
        cmocka_unit_test_setup(a_stalled_task_blocks_only_its_guest_and_the_shutdowns_of_its_user, set_up),
        cmocka_unit_test_setup(tasks_with_hook_scripts_do_not_interleave, set_up),
        cmocka_unit_test(a_full_node_still_admits_the_first_task_of_a_user),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
