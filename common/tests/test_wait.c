/* Waits: deadline, tries and cancellation. */
#include "atl_test.h"

#include "io/wait.h"

static void a_wait_ends_at_its_deadline_and_not_after_its_period(void **state)
{
    (void)state;
    struct atl_wait wait = atl_wait_begin(ATL_MS, ATL_HOUR);
    while (atl_wait_pause(&wait)) {
    }
    assert_true(atl_clock_monotonic() >= wait.end);
    wait = atl_wait_begin(-ATL_SECOND, ATL_HOUR);
    assert_false(atl_wait_pause(&wait));
}

static void three_tries_have_two_pauses(void **state)
{
    (void)state;
    struct atl_wait wait = atl_wait_tries(3, 0);
    assert_true(atl_wait_pause(&wait));
    assert_true(atl_wait_pause(&wait));
    assert_false(atl_wait_pause(&wait));
}

static void a_cancellation_ends_a_wait_without_a_deadline(void **state)
{
    (void)state;
    atomic_bool cancel = false;
    struct atl_wait wait = atl_wait_begin(ATL_NO_TIMEOUT, 0);
    wait.cancel = &cancel;
    assert_true(atl_wait_pause(&wait));
    assert_true(atl_wait_sleep(0, &cancel));
    cancel = true;
    assert_false(atl_wait_pause(&wait));
    assert_false(atl_wait_sleep(ATL_HOUR, &cancel));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_ends_at_its_deadline_and_not_after_its_period),
        cmocka_unit_test(three_tries_have_two_pauses),
        cmocka_unit_test(a_cancellation_ends_a_wait_without_a_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
