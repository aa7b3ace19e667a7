/* Waits: deadline, tries and cancellation. Pauses that double, and locks on files. */
#include "atl_test.h"

#include <stdlib.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"
#include "pure/base/backoff.h"

static void a_wait_ends_at_its_deadline_and_not_after_its_period(void **)
{
    struct atl_wait wait = atl_wait_begin(ATL_MS, ATL_HOUR);
    while (atl_wait_pause(&wait)) {
    }
    assert_true(atl_clock_monotonic() >= wait.end);
    wait = atl_wait_begin(-ATL_SECOND, ATL_HOUR);
    assert_false(atl_wait_pause(&wait));
}

static void three_tries_have_two_pauses(void **)
{
    struct atl_wait wait = atl_wait_tries(3, 0);
    assert_true(atl_wait_pause(&wait));
    assert_true(atl_wait_pause(&wait));
    assert_false(atl_wait_pause(&wait));
}

static void a_cancellation_ends_a_wait_without_a_deadline(void **)
{
    atomic_bool cancel = false;
    struct atl_wait wait = atl_wait_begin(ATL_NO_TIMEOUT, 0);
    wait.cancel = &cancel;
    assert_true(atl_wait_pause(&wait));
    assert_true(atl_wait_sleep(0, &cancel));
    cancel = true;
    assert_false(atl_wait_pause(&wait));
    assert_false(atl_wait_sleep(ATL_HOUR, &cancel));
}

static void a_pause_doubles_up_to_its_limit(void **)
{
    assert_int_equal(atl_backoff_next(0, 10, 45), 10);
    assert_int_equal(atl_backoff_next(22, 10, 45), 44);
    assert_int_equal(atl_backoff_next(23, 10, 45), 45);
    assert_int_equal(atl_backoff(10, -1, 45), 10);
    assert_int_equal(atl_backoff(10, 2, 45), 40);
    assert_int_equal(atl_backoff(10, INT64_MAX, INT64_MAX), INT64_MAX);
}

static void a_lock_excludes_others_until_its_release(void **)
{
    char path[] = "/tmp/atl-lock-XXXXXX";
    ATL_CLOSE_AT_EXIT int other = mkstemp(path);
    ATL_CLOSE_AT_EXIT int fd = -1;
    assert_true(atl_lock_try(other, ATL_LOCK_SHARED));
    assert_false(atl_lock_is_held(path));
    assert_int_equal(atl_lock_file(path, atl_wait_tries(2, 0), &fd, NULL), ATL_E_CONFLICT);
    assert_int_equal(atl_lock_removable(path, false), -1);

    atl_lock_release(other);
    assert_int_equal(atl_lock_file(path, atl_wait_tries(1, 0), &fd, NULL), ATL_OK);
    assert_true(atl_lock_is_held(path));
    assert_false(atl_lock_try(other, ATL_LOCK_SHARED));

    assert_int_equal(unlink(path), 0);
    assert_false(atl_lock_is_held(path));
    ATL_CLOSE_AT_EXIT int next = atl_lock_removable(path, false);
    assert_true(next >= 0);
    assert_int_equal(unlink(path), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_ends_at_its_deadline_and_not_after_its_period),
        cmocka_unit_test(a_pause_doubles_up_to_its_limit),
        cmocka_unit_test(a_lock_excludes_others_until_its_release),
        cmocka_unit_test(three_tries_have_two_pauses),
        cmocka_unit_test(a_cancellation_ends_a_wait_without_a_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
