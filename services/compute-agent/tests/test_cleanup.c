/* Clean-up after an interrupted creation: volumes to keep, and retries. */
#include "atl_test.h"

#include "core/guest/cleanup.h"
#include "core/guest/repairs.h"

static void preexisting_volumes_are_kept(void **state)
{
    (void)state;
    char volume[] = "local:101/vm-101-disk-0.raw";
    char storage[] = "far:";
    char *keep[] = {volume, storage};
    assert_true(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-0.raw"));
    assert_false(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-1.raw"));
    assert_false(compute_cleanup_keeps(keep, 2, "local:101/vm-101-disk-0.raw2"));
    assert_false(compute_cleanup_keeps(keep, 0, "local:101/vm-101-disk-0.raw"));
}

static void of_a_storage_that_could_not_be_read_everything_is_kept(void **state)
{
    (void)state;
    char storage[] = "far:";
    char *keep[] = {storage};
    assert_true(compute_cleanup_keeps(keep, 1, "far:101/vm-101-disk-0.raw"));
    assert_true(compute_cleanup_keeps(keep, 1, "far:"));
    assert_false(compute_cleanup_keeps(keep, 1, "far2:101/vm-101-disk-0.raw"));
    assert_false(compute_cleanup_keeps(keep, 1, "fa:"));
}

static bool look(struct compute_repair_state *state, const char *operation, const char *origin, atl_ns now)
{
    compute_repair_begin_look(state);
    const bool starts = compute_repair_note(state, operation, origin, now);
    compute_repair_end_look(state);
    return starts;
}

static void a_failed_repair_is_repeated_for_ever_with_growing_pauses(void **state)
{
    (void)state;
    static const int seconds[] = {2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600, 600};
    struct compute_repair_state guest = {0};
    atl_ns now = ATL_SECOND;
    for (size_t i = 0; i < ATL_COUNT(seconds); i++) {
        assert_true(look(&guest, "rollback", i % 2 == 0 ? "one revision" : "another", now));
        compute_repair_ended(&guest, "the storage is away", now);
        now += seconds[i] * ATL_SECOND;
        assert_true(compute_repair_next_due(&guest) == now);
        assert_false(look(&guest, "rollback", "task", now - 1));
    }
    assert_string_equal(guest.items[0].error, "the storage is away");
    compute_repair_wake(&guest);
    assert_true(look(&guest, "rollback", "task", 1));
}

static void a_guest_has_one_repair_at_a_time_and_none_starves(void **state)
{
    (void)state;
    struct compute_repair_state guest = {0};
    assert_true(compute_repair_note(&guest, "rollback", "task", 1));
    assert_false(compute_repair_note(&guest, "bin", "entry", 1));
    compute_repair_ended(&guest, "it has failed", 1);
    assert_false(compute_repair_note(&guest, "rollback", "task", 2));
    assert_true(compute_repair_note(&guest, "bin", "entry", 2));
}

static void a_repair_that_has_succeeded_runs_again_only_for_a_new_case(void **state)
{
    (void)state;
    struct compute_repair_state guest = {0};
    assert_true(look(&guest, "snapshot", "first", 1));
    compute_repair_ended(&guest, NULL, 1);
    assert_false(look(&guest, "snapshot", "first", ATL_HOUR));
    assert_true(compute_repair_next_due(&guest) == INT64_MAX);
    assert_true(look(&guest, "snapshot", "second", 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(preexisting_volumes_are_kept),
        cmocka_unit_test(of_a_storage_that_could_not_be_read_everything_is_kept),
        cmocka_unit_test(a_failed_repair_is_repeated_for_ever_with_growing_pauses),
        cmocka_unit_test(a_guest_has_one_repair_at_a_time_and_none_starves),
        cmocka_unit_test(a_repair_that_has_succeeded_runs_again_only_for_a_new_case),
    };
    return cmocka_run_group_tests_name("left", tests, NULL, NULL);
}
