/* The thread pool: order, bounds and the end of a pool. */
#include "atl_test.h"

#include <semaphore.h>
#include <signal.h>

#include "io/pool.h"
#include "io/thread.h"

struct job {
    struct atl_pool_job pool_job; /* must be the first member */
    sem_t started;
    sem_t released;
    bool blocks_signals;
    bool is_done;
};

static void run_job(struct atl_pool_job *pool_job)
{
    struct job *job = (struct job *)pool_job;
    sigset_t blocked;
    job->blocks_signals =
        pthread_sigmask(SIG_SETMASK, NULL, &blocked) == 0 && sigismember(&blocked, SIGTERM) == 1;
    (void)sem_post(&job->started);
    (void)sem_wait(&job->released);
}

static void on_done(struct atl_pool_job *pool_job)
{
    ((struct job *)pool_job)->is_done = true;
}

static enum atl_code add_job(struct atl_pool *pool, struct job *job, uint32_t key, bool is_released)
{
    *job = (struct job){.pool_job = {.run = run_job, .done = on_done, .key = key}};
    (void)sem_init(&job->started, 0, 0);
    (void)sem_init(&job->released, 0, is_released);
    return atl_pool_add(pool, &job->pool_job, NULL);
}

static void the_loop_gets_a_job_back(void **)
{
    struct job job;
    struct atl_loop *loop = atl_loop_new();
    struct atl_pool *pool =
        atl_pool_new(&(const struct atl_pool_options){.loop = loop, .threads = 1, .queue_max = 1});
    assert_int_equal(add_job(pool, &job, 0, true), ATL_OK);
    assert_true(atl_loop_wait(loop, &job.is_done, ATL_MINUTE));
    assert_true(job.blocks_signals);
    assert_false(job.pool_job.dropped);
    assert_true(atl_pool_free(&pool));
    atl_loop_free(loop);
}

static void jobs_with_keys_take_turns_and_leave_a_thread_free(void **)
{
    struct job first, same_key, other_key, refused, plain;
    struct atl_pool *pool = atl_pool_new(&(const struct atl_pool_options){
        .threads = 2, .queue_max = 8, .keyed_threads = 1, .key_queue_max = 1});
    assert_int_equal(add_job(pool, &first, 7, false), ATL_OK);
    (void)sem_wait(&first.started);
    assert_int_equal(add_job(pool, &same_key, 7, true), ATL_OK);
    assert_int_equal(add_job(pool, &refused, 7, true), ATL_E_UNAVAILABLE);
    assert_int_equal(add_job(pool, &other_key, 8, true), ATL_OK);
    assert_int_equal(add_job(pool, &plain, 0, true), ATL_OK);
    atl_pool_collect(pool, 3);
    assert_true(plain.is_done);
    assert_int_not_equal(sem_trywait(&same_key.started), 0);
    assert_int_not_equal(sem_trywait(&other_key.started), 0);
    (void)sem_post(&first.released);
    atl_pool_collect(pool, 0);
    assert_true(first.is_done && same_key.is_done && other_key.is_done);
    assert_true(atl_pool_free(&pool));
}

static void a_full_queue_refuses_and_the_end_drops_waiting_jobs(void **)
{
    struct job waiting, refused;
    /* No thread may take a job with a key. */
    struct atl_pool *pool =
        atl_pool_new(&(const struct atl_pool_options){.threads = 1, .queue_max = 1, .key_queue_max = 1});
    assert_int_equal(add_job(pool, &waiting, 7, true), ATL_OK);
    assert_int_equal(add_job(pool, &refused, 0, true), ATL_E_UNAVAILABLE);
    assert_true(atl_pool_free(&pool));
    assert_true(waiting.is_done && waiting.pool_job.dropped);
    assert_false(refused.is_done);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_loop_gets_a_job_back),
        cmocka_unit_test(jobs_with_keys_take_turns_and_leave_a_thread_free),
        cmocka_unit_test(a_full_queue_refuses_and_the_end_drops_waiting_jobs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
