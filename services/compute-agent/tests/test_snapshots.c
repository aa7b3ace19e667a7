/* The snapshots in a guest's file, and their schedule. */
#include "atl_test.h"

#include "core/guest/schedule.h"
#include "core/vm/disks.h"

static struct compute_file parse(const char *text, struct atl_arena *arena)
{
    struct compute_file file;
    struct atl_error err = {0};
    assert_atl_ok(compute_file_read(text, strlen(text), arena, &file, &err), &err);
    return file;
}

static void the_schedule_names_each_period_and_then_deletes_the_oldest(void **)
{
    static const char *const expected[] = {"auto-hourly-2024022923", "auto-daily-20240229",
                                           "auto-daily-20240227", "auto-weekly-20240226",
                                           "auto-monthly-202402"};
    const int64_t leap_day = 1709251199;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file =
        parse("snapshot-schedule: monthly=1,weekly=1,daily=2,hourly=1\n\n"
              "[auto-daily-20240228]\n\n[auto-daily-20240227]\n\n[auto-daily-handmade]\n",
              &arena);
    const struct compute_snapshots snapshots = compute_file_snapshots(&file);
    for (size_t i = 0; i < ATL_COUNT(expected); i++) {
        const struct compute_schedule_step step = compute_schedule_next(&snapshots, leap_day);
        assert_string_equal(step.name, expected[i]);
        assert_int_equal(step.deletes, i == 2);
        if (step.deletes)
            compute_snapshots_remove(&snapshots, step.name);
        else
            (void)compute_snapshots_add(&snapshots, step.name, NULL, leap_day);
    }
    assert_null(compute_schedule_next(&snapshots, leap_day).name);
    assert_string_equal(compute_schedule_next(&snapshots, leap_day + 1).name, "auto-hourly-2024030100");
}

static void a_rollback_swaps_attached_and_unused_disks(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file = parse("protection: 1\nscsi0: st:100/new.qcow2\nunused0: st:100/old.qcow2\n\n"
                                     "[one]\nscsi0: st:100/old.qcow2\nvmstate: st:100/state.raw\n",
                                     &arena);
    compute_file_roll_back(&file, 100, "one");
    assert_string_equal(compute_setting_get(file.main->config, "scsi0", &arena), "st:100/old.qcow2");
    assert_string_equal(compute_setting_get(file.main->config, "unused0", &arena), "st:100/new.qcow2");
    assert_string_equal(file.main->state->parent, "one");
    assert_true(file.main->config->protection);
    assert_null(file.main->state->vmstate);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_schedule_names_each_period_and_then_deletes_the_oldest),
        cmocka_unit_test(a_rollback_swaps_attached_and_unused_disks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
