/* Two nodes run one job through their shared state, with restarts, wrong clocks and a migration. */
#include "atl_test.h"

#include "core/jobs/file.h"
#include "core/jobs/schedule.h"

enum { A, B, HOUR = 3600, DAY = 86400, START = 20000 * DAY + 1800 };

static const char *const names[] = {"a", "b"};

static struct world {
    struct atl_arena arena;
    const Atoll__Backup__V1__JobEntry *job;
    uint8_t stored[1024];
    size_t size;
    struct backup_guest guests[2]; /* 100 and 101 */
    int backups[2];
    int mails;
    bool holds; /* runs do not end */
} world;

static void set_job(const char *lines)
{
    struct atl_objects file = {.collection = backup_job_collection(BACKUP_JOB_VZDUMP), .arena = &world.arena};
    const char *text = atl_arena_format(&world.arena, "vzdump: job\n\tall 1\n%s", lines);
    assert_int_equal(atl_objects_read(&file, text, strlen(text), NULL), ATL_OK);
    world.job = (const void *)file.items[0].message;
}

/* The state is read from its bytes each time, as after a restart. */
static bool step(int node, int64_t now)
{
    const struct backup_guests guests = {.items = world.guests, .count = 2};
    struct backup_schedule schedule = {.job = world.job,
                                       .state = backup_job_state_read(world.stored, world.size, &world.arena),
                                       .node = names[node],
                                       .now = now,
                                       .arena = &world.arena};
    Atoll__Backup__V1__NodeRun *run = backup_schedule_running(&schedule);
    if (run != NULL && !world.holds)
        backup_schedule_end(&schedule, run, "OK", false);
    run = schedule.changed ? NULL : backup_schedule_take(&schedule);
    for (size_t i = 0; run != NULL && i < run->n_vmid; i++)
        world.backups[run->vmid[i] - 100]++;
    if (run != NULL)
        backup_schedule_start(&schedule, run, "UPID");
    int64_t due = schedule.changed ? 0 : backup_schedule_due(&schedule);
    if (due != 0)
        backup_schedule_plan(&schedule, &guests, due, false);
    world.mails += (int)schedule.missed.count;
    world.size = protobuf_c_message_pack(&schedule.state->base, world.stored);
    return schedule.changed;
}

static void settle(int node, int64_t now)
{
    for (int steps = 0; step(node, now); steps++)
        assert_true(steps < 10);
}

static void expect(int first, int second, int mails)
{
    assert_int_equal(world.backups[0], first);
    assert_int_equal(world.backups[1], second);
    assert_int_equal(world.mails, mails);
}

static const char *result_of(size_t node)
{
    return backup_job_state_read(world.stored, world.size, &world.arena)->run[node]->result;
}

static int set_up(void **)
{
    world = (struct world){.guests = {{.vmid = 100, .node = "a"}, {.vmid = 101, .node = "b"}}};
    set_job("\tschedule 1:00\n");
    settle(A, START);
    return 0;
}

static int tear_down(void **)
{
    atl_arena_done(&world.arena);
    return 0;
}

static void each_event_runs_once_on_nodes_whose_clocks_differ(void **)
{
    for (int64_t now = START; now < START + 3 * DAY; now += 300) {
        settle(A, now);
        settle(B, now - 200);
    }
    expect(3, 3, 0);
}

static void a_guest_that_migrates_between_the_starts_is_backed_up_once(void **)
{
    settle(A, START + 1800);
    world.guests[0].node = "b";
    world.guests[1].node = "a";
    settle(B, START + 1830);
    settle(A, START + 1830);
    expect(1, 1, 0);
}

static void a_clock_that_goes_back_repeats_nothing(void **)
{
    settle(A, START + 1800);
    settle(A, START - HOUR);
    settle(A, START + 1800);
    expect(1, 0, 0);
}

static void a_clock_that_was_years_ahead_does_not_block_the_job(void **)
{
    world.guests[1].node = "a";
    settle(A, START + 3650 * DAY);
    expect(0, 0, 1);
    settle(A, START);
    settle(A, START + 1800);
    expect(1, 1, 1);
}

static void another_node_reports_a_missed_run_once(void **)
{
    for (int64_t now = START; now < START + DAY + 2 * HOUR; now += 300)
        settle(A, now);
    settle(B, START + DAY + 2 * HOUR);
    expect(2, 0, 1);
    assert_string_equal(result_of(B), "missed");
    settle(B, START + 2 * DAY + 1800);
    assert_string_equal(result_of(B), "ok");
}

static void repeat_missed_makes_up_several_events_with_one_run(void **)
{
    set_job("\tschedule 1:00\n\trepeat-missed 1\n\tnode a\n");
    settle(A, START + 5 * DAY + 7 * HOUR);
    settle(B, START + 5 * DAY + 7 * HOUR);
    expect(1, 0, 0);
}

static void a_run_waits_for_the_previous_one(void **)
{
    world.guests[1].node = "a";
    world.holds = true;
    settle(A, START + 1800);
    settle(A, START + DAY + 1800);
    expect(1, 1, 0);
    world.holds = false;
    settle(A, START + DAY + 9 * HOUR);
    expect(2, 2, 0);
}

static void events_while_a_job_is_disabled_do_not_count(void **)
{
    set_job("\tschedule 1:00\n\tenabled 0\n");
    settle(A, START + 60);
    set_job("\tschedule 1:00\n\trepeat-missed 1\n");
    settle(A, START + 2 * DAY);
    expect(0, 0, 0);
}

static void consecutive_guests_are_spread_evenly(void **)
{
    int counts[6] = {0};
    for (uint32_t vmid = 100; vmid < 160; vmid++) {
        assert_int_equal(backup_spread_delay(vmid, 0), 0);
        assert_true(backup_spread_delay(vmid, 60) < HOUR);
        counts[backup_spread_delay(vmid, 60) / 600]++;
    }
    for (size_t i = 0; i < ATL_COUNT(counts); i++)
        assert_in_range(counts[i], 8, 12);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(each_event_runs_once_on_nodes_whose_clocks_differ),
        CASE(a_guest_that_migrates_between_the_starts_is_backed_up_once),
        CASE(a_clock_that_goes_back_repeats_nothing),
        CASE(a_clock_that_was_years_ahead_does_not_block_the_job),
        CASE(another_node_reports_a_missed_run_once),
        CASE(repeat_missed_makes_up_several_events_with_one_run),
        CASE(a_run_waits_for_the_previous_one),
        CASE(events_while_a_job_is_disabled_do_not_count),
        CASE(consecutive_guests_are_spread_evenly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
