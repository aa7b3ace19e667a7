/* A thread pool for blocking calls; see pool.h. */
#include "io/pool.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "io/thread.h"

struct list {
    struct atl_pool_job *first;
    struct atl_pool_job **end;
    size_t count;
};

struct atl_pool {
    struct atl_pool_options options;
    struct atl_threads threads;
    struct atl_watch *watch;
    int event_fd;
    size_t job_count;      /* added and not yet given back */
    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t has_jobs;
    struct list waiting;
    struct list running;
    struct list finished;
    bool stops;
};

static void append_job(struct list *list, struct atl_pool_job *job)
{
    job->next = NULL;
    *(list->first != NULL ? list->end : &list->first) = job;
    list->end = &job->next;
    list->count++;
}

static struct atl_pool_job *remove_job(struct list *list, struct atl_pool_job *job)
{
    if (job == NULL)
        return NULL;
    struct atl_pool_job **link = &list->first;
    while (*link != job)
        link = &(*link)->next;
    *link = job->next;
    if (job->next == NULL)
        list->end = link;
    list->count--;
    return job;
}

static size_t count_key(const struct list *list, uint32_t key)
{
    size_t count = 0;
    for (const struct atl_pool_job *job = list->first; job != NULL; job = job->next)
        count += job->key == key;
    return count;
}

/* Returns the oldest job that may run now, or NULL. */
static struct atl_pool_job *find_runnable(const struct atl_pool *pool)
{
    bool has_slot = pool->running.count - count_key(&pool->running, 0) < pool->options.keyed_threads;
    for (struct atl_pool_job *job = pool->waiting.first; job != NULL; job = job->next)
        if (job->key == 0 || (has_slot && count_key(&pool->running, job->key) == 0))
            return job;
    return NULL;
}

/* A finished job makes at most one other job runnable, and its own thread takes that one. */
static void *run_jobs(void *user)
{
    struct atl_pool *pool = user;
    ATL_FREE_AT_EXIT void *local = atl_alloc0(pool->options.local_size + 1);
    (void)pthread_mutex_lock(&pool->mutex);
    while (!pool->stops) {
        struct atl_pool_job *job = remove_job(&pool->waiting, find_runnable(pool));
        if (job == NULL) {
            (void)pthread_cond_wait(&pool->has_jobs, &pool->mutex);
            continue;
        }
        append_job(&pool->running, job);
        (void)pthread_mutex_unlock(&pool->mutex);
        job->local = local;
        job->run(job);
        (void)pthread_mutex_lock(&pool->mutex);
        append_job(&pool->finished, remove_job(&pool->running, job));
        (void)eventfd_write(pool->event_fd, 1); /* the counter cannot overflow */
    }
    (void)pthread_mutex_unlock(&pool->mutex);
    if (pool->options.local_done != NULL)
        pool->options.local_done(local);
    return NULL;
}

static void give_back(struct atl_pool *pool, struct list *list)
{
    for (;;) {
        (void)pthread_mutex_lock(&pool->mutex);
        struct atl_pool_job *job = remove_job(list, list->first);
        (void)pthread_mutex_unlock(&pool->mutex);
        if (job == NULL)
            return;
        pool->job_count--;
        job->dropped = list == &pool->waiting;
        job->done(job);
    }
}

void atl_pool_collect(struct atl_pool *pool, size_t allowed)
{
    for (;;) {
        eventfd_t count = 0;
        (void)eventfd_read(pool->event_fd, &count); /* it may be empty */
        give_back(pool, &pool->finished);
        if (pool->job_count <= allowed)
            return;
        (void)poll(&(struct pollfd){.fd = pool->event_fd, .events = POLLIN}, 1, -1);
    }
}

static void on_finished(void *user, unsigned int)
{
    atl_pool_collect(user, SIZE_MAX);
}

int atl_pool_fd(const struct atl_pool *pool)
{
    return pool->event_fd;
}

struct atl_pool *atl_pool_new(const struct atl_pool_options *options)
{
    atl_assert(options->threads >= 1 && options->threads <= ATL_THREADS_MAX);
    struct atl_pool *pool = atl_new0(struct atl_pool);
    pool->options = *options;
    (void)pthread_mutex_init(&pool->mutex, NULL);
    (void)pthread_cond_init(&pool->has_jobs, NULL);
    pool->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    atl_assert(pool->event_fd >= 0);
    if (options->loop != NULL)
        pool->watch = atl_loop_fd(options->loop, pool->event_fd, ATL_READ, on_finished, pool);
    return pool;
}

bool atl_pool_free(struct atl_pool **pool_pointer)
{
    struct atl_pool *pool = ATL_STEAL(*pool_pointer);
    if (pool == NULL)
        return true;
    (void)pthread_mutex_lock(&pool->mutex);
    pool->stops = true;
    (void)pthread_cond_broadcast(&pool->has_jobs);
    (void)pthread_mutex_unlock(&pool->mutex);
    atl_watch_free(pool->watch);
    if (!atl_threads_join(&pool->threads, pool->options.close_timeout))
        return false;
    give_back(pool, &pool->finished);
    give_back(pool, &pool->waiting);
    (void)close(pool->event_fd);
    (void)pthread_cond_destroy(&pool->has_jobs);
    (void)pthread_mutex_destroy(&pool->mutex);
    free(pool);
    return true;
}

static enum atl_code queue_job(struct atl_pool *pool, struct atl_pool_job *job, struct atl_error *err)
{
    if (pool->waiting.count >= pool->options.queue_max ||
        (job->key != 0 && count_key(&pool->waiting, job->key) >= pool->options.key_queue_max))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%zu jobs are already queued, try again later",
                        pool->waiting.count);
    size_t useful = pool->running.count + pool->waiting.count + 1;
    atl_threads_grow(&pool->threads, useful < pool->options.threads ? useful : pool->options.threads,
                     run_jobs, pool);
    if (pool->threads.count == 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot start a thread");
    append_job(&pool->waiting, job);
    pool->job_count++;
    (void)pthread_cond_signal(&pool->has_jobs);
    return ATL_OK;
}

enum atl_code atl_pool_add(struct atl_pool *pool, struct atl_pool_job *pool_job, struct atl_error *err)
{
    atl_assert(pool_job->run != NULL && pool_job->done != NULL);
    (void)pthread_mutex_lock(&pool->mutex);
    enum atl_code code = queue_job(pool, pool_job, err);
    (void)pthread_mutex_unlock(&pool->mutex);
    return code;
}
