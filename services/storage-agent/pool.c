/* A thread pool for blocking calls; see pool.h. */
#include "pool.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { THREADS_MAX = 128 };

struct list {
    struct storage_pool_job *first;
    struct storage_pool_job **last;
};

struct storage_pool {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct list waiting;
    struct list finished;
    unsigned int waiting_count;
    unsigned int queue_max;
    bool stop;
    int event;
    struct atl_watch *watch;
    unsigned int threads;
    unsigned int threads_max;
    unsigned int busy; /* threads that run a job */
    pthread_t thread[THREADS_MAX];
};

static void list_init(struct list *list)
{
    list->first = NULL;
    list->last = &list->first;
}

static void list_add(struct list *list, struct storage_pool_job *pool_job)
{
    pool_job->next = NULL;
    *list->last = pool_job;
    list->last = &pool_job->next;
}

static struct storage_pool_job *list_pop(struct list *list)
{
    struct storage_pool_job *pool_job = list->first;
    if (pool_job != NULL) {
        list->first = pool_job->next;
        if (list->first == NULL)
            list->last = &list->first;
    }
    return pool_job;
}

static void assert_success(int result)
{
    atl_assert(result == 0); /* a failed lock operation is a bug */
}

static void *run_worker(void *user)
{
    struct storage_pool *pool = user;
    assert_success(pthread_mutex_lock(&pool->lock));
    while (!pool->stop) {
        struct storage_pool_job *pool_job = list_pop(&pool->waiting);
        if (pool_job == NULL) {
            assert_success(pthread_cond_wait(&pool->wake, &pool->lock));
            continue;
        }
        pool->waiting_count--;
        pool->busy++;
        assert_success(pthread_mutex_unlock(&pool->lock));
        pool_job->run(pool_job);
        assert_success(pthread_mutex_lock(&pool->lock));
        pool->busy--;
        list_add(&pool->finished, pool_job);
        uint64_t one = 1;
        ssize_t written = write(pool->event, &one, sizeof one);
        atl_assert(written == sizeof one);
    }
    assert_success(pthread_mutex_unlock(&pool->lock));
    return NULL;
}

static void on_jobs_finished(void *user, unsigned int events)
{
    (void)events;
    struct storage_pool *pool = user;
    uint64_t count = 0;
    (void)!read(pool->event, &count, sizeof count); /* EAGAIN: an earlier call handled all jobs */
    for (;;) {
        assert_success(pthread_mutex_lock(&pool->lock));
        struct storage_pool_job *pool_job = list_pop(&pool->finished);
        assert_success(pthread_mutex_unlock(&pool->lock));
        if (pool_job == NULL)
            return;
        pool_job->done(pool_job);
    }
}

/* The thread blocks all signals, because the loop handles them. */
static void add_thread(struct storage_pool *pool)
{
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    assert_success(pthread_sigmask(SIG_SETMASK, &all, &before));
    if (pthread_create(&pool->thread[pool->threads], NULL, run_worker, pool) == 0)
        pool->threads++;
    assert_success(pthread_sigmask(SIG_SETMASK, &before, NULL));
    atl_assert(pool->threads > 0); /* after a later failure the job waits for an existing thread */
}

struct storage_pool *storage_pool_new(struct atl_loop *loop, unsigned int threads, unsigned int queue_max)
{
    atl_assert(threads >= 1);
    atl_assert(threads <= THREADS_MAX);
    struct storage_pool *pool = atl_new0(struct storage_pool);
    assert_success(pthread_mutex_init(&pool->lock, NULL));
    assert_success(pthread_cond_init(&pool->wake, NULL));
    list_init(&pool->waiting);
    list_init(&pool->finished);
    pool->queue_max = queue_max;
    pool->event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    atl_assert(pool->event >= 0);
    pool->watch = atl_loop_fd(loop, pool->event, ATL_READ, on_jobs_finished, pool);
    pool->threads_max = threads;
    add_thread(pool);
    return pool;
}

void storage_pool_free(struct storage_pool **pool_ptr)
{
    struct storage_pool *pool = *pool_ptr;
    if (pool == NULL)
        return;
    *pool_ptr = NULL;
    assert_success(pthread_mutex_lock(&pool->lock));
    pool->stop = true;
    assert_success(pthread_cond_broadcast(&pool->wake));
    assert_success(pthread_mutex_unlock(&pool->lock));
    for (unsigned int i = 0; i < pool->threads; i++)
        assert_success(pthread_join(pool->thread[i], NULL));
    on_jobs_finished(pool, 0);
    for (struct storage_pool_job *pool_job = list_pop(&pool->waiting); pool_job != NULL;
         pool_job = list_pop(&pool->waiting)) {
        pool_job->dropped = true;
        pool_job->done(pool_job);
    }
    atl_watch_free(pool->watch);
    (void)close(pool->event);
    assert_success(pthread_cond_destroy(&pool->wake));
    assert_success(pthread_mutex_destroy(&pool->lock));
    free(pool);
}

enum atl_code storage_pool_add(struct storage_pool *pool, struct storage_pool_job *pool_job,
                               struct atl_error *err)
{
    atl_assert(pool_job->run != NULL);
    atl_assert(pool_job->done != NULL);
    assert_success(pthread_mutex_lock(&pool->lock));
    bool full = pool->waiting_count >= pool->queue_max;
    if (!full) {
        list_add(&pool->waiting, pool_job);
        pool->waiting_count++;
        if (pool->busy + pool->waiting_count > pool->threads && pool->threads < pool->threads_max)
            add_thread(pool);
        assert_success(pthread_cond_signal(&pool->wake));
    }
    assert_success(pthread_mutex_unlock(&pool->lock));
    if (full)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the storage-agent has %u jobs queued, try again later",
                        pool->queue_max);
    return ATL_OK;
}
