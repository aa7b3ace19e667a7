/* The scheduler: wake-ups and due times. */
#include "atl_test.h"

#include "io/scheduler.h"

struct passes {
    int64_t next_after_s; /* 0: the pass names no time */
    int count;
    bool has_run;
};

static int64_t count_pass(int64_t now, void *user)
{
    struct passes *passes = user;
    passes->count++;
    passes->has_run = true;
    return passes->next_after_s != 0 ? now + passes->next_after_s : 0;
}

static void one_pass_serves_all_wake_ups_at_the_earliest_time(void **)
{
    struct passes passes = {0};
    struct atl_loop *loop = atl_loop_new();
    struct atl_scheduler *scheduler = atl_scheduler_new(loop, 3600, count_pass, &passes);
    atl_loop_step(loop, 0);
    assert_int_equal(passes.count, 0);
    atl_scheduler_wake(scheduler, ATL_HOUR);
    atl_scheduler_wake(scheduler, 0);
    atl_scheduler_wake(scheduler, ATL_HOUR);
    atl_loop_step(loop, 0);
    atl_loop_step(loop, 0);
    assert_int_equal(passes.count, 1);
    atl_scheduler_free(&scheduler);
    atl_loop_free(loop);
}

static void a_pass_runs_at_the_time_that_the_last_one_named(void **)
{
    struct passes passes = {.next_after_s = 1};
    struct atl_loop *loop = atl_loop_new();
    struct atl_scheduler *scheduler = atl_scheduler_new(loop, 3600, count_pass, &passes);
    atl_scheduler_wake(scheduler, 0);
    atl_loop_step(loop, 0);
    passes.has_run = false;
    assert_true(atl_loop_wait(loop, &passes.has_run, ATL_MINUTE));
    assert_int_equal(passes.count, 2);
    atl_scheduler_free(&scheduler);
    atl_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_pass_serves_all_wake_ups_at_the_earliest_time),
        cmocka_unit_test(a_pass_runs_at_the_time_that_the_last_one_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
