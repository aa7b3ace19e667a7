/* The deadlines of a tunnel from Proxmox VE, which the tests with a node cannot wait for. */
#include "atl_test.h"

#include "core/migration/control.h"

static bool ends_at(const struct compute_control_times *times, atl_ns seconds)
{
    return compute_control_check_times(times, seconds * ATL_SECOND - 1, NULL) == ATL_OK &&
           compute_control_check_times(times, seconds * ATL_SECOND, NULL) == ATL_E_DEADLINE;
}

static void each_wait_for_the_source_ends(void **)
{
    assert_true(ends_at(&(struct compute_control_times){.heard_at = ATL_SECOND}, 301));
    assert_true(ends_at(&(struct compute_control_times){.is_connected = true}, 3600));
    assert_true(ends_at(&(struct compute_control_times){.is_connected = true, .has_quit = true}, 30));
    /* Questions for the result do not keep a stalled stream alive. */
    assert_true(ends_at(&(struct compute_control_times){.is_connected = true,
                                                        .heard_at = 600 * ATL_SECOND,
                                                        .stream_at = ATL_SECOND},
                        601));
}

static void a_stream_is_over_only_after_quiet_with_questions(void **)
{
    assert_true(compute_control_is_stream_over(ATL_SECOND, ATL_SECOND, 11 * ATL_SECOND));
    assert_false(compute_control_is_stream_over(60 * ATL_SECOND, ATL_SECOND, 60 * ATL_SECOND));
    assert_false(compute_control_is_stream_over(ATL_SECOND, 55 * ATL_SECOND, 60 * ATL_SECOND));
    assert_false(compute_control_is_stream_over(ATL_SECOND, 0, 60 * ATL_SECOND)); /* the storage is slow */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_wait_for_the_source_ends),
        cmocka_unit_test(a_stream_is_over_only_after_quiet_with_questions),
    };
    return cmocka_run_group_tests_name("tunnel", tests, NULL, NULL);
}
