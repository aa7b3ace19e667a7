/* The agent's threads for blocking hypervisor calls. */
#include "vm/hypervisor.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "io/thread.h"
#include "io/wait.h"

/* Jobs that wait for a guest use at most GUEST_THREADS. */
constexpr int POOL_THREADS = 15;
constexpr int GUEST_THREADS = 12;
constexpr int QUEUE_MAX = 256;
constexpr int GUEST_QUEUE_MAX = 16;
constexpr int SAMPLE_MS = 3000;
constexpr int RETRY_MS = 500;
constexpr int CLOSE_S = 5;

struct sample_set {
    struct atl_arena arena;
    struct compute_sample *samples;
    size_t count;
};

struct compute_hypervisor {
    struct compute_hypervisor_options options;
    struct atl_watch *watch;
    int wake;
    pthread_t watcher;
    struct atl_pool *pool;
    pthread_mutex_t mutex;
    int stop_fd; /* an eventfd that ends the wait of the watcher */
    atomic_bool stopping;
    /* guarded by mutex */
    struct sample_set *latest; /* newest only: older ones are replaced */
    bool up;
    bool link_changed;
    char reason[ATL_TEXT_MAX];
    bool is_silent;         /* only for the loop; see compute_hypervisor_note_silence() */
    atomic_uint generation; /* incremented on disconnect: older handles are stale */
};

static void wake_loop(const struct compute_hypervisor *hypervisor)
{
    uint64_t one = 1;
    (void)!write(hypervisor->wake, &one, sizeof one); /* full counter: it is awake anyway */
}

static void set_free(struct sample_set *set)
{
    if (set == NULL)
        return;
    atl_arena_done(&set->arena);
    free(set);
}

/* --- the watcher --- */

static void post_link(struct compute_hypervisor *hypervisor, bool up, const char *reason)
{
    (void)pthread_mutex_lock(&hypervisor->mutex);
    if (hypervisor->up != up || !up) {
        hypervisor->link_changed = true;
        hypervisor->up = up;
        (void)atl_copy(hypervisor->reason, sizeof hypervisor->reason, reason);
    }
    (void)pthread_mutex_unlock(&hypervisor->mutex);
    wake_loop(hypervisor);
}

static bool post_sample(struct compute_hypervisor *hypervisor, void *handle)
{
    struct sample_set *set = atl_new0(struct sample_set);
    struct atl_error error = {0};
    enum atl_code code =
        hypervisor->options.driver->sample(handle, &set->arena, &set->samples, &set->count, &error);
    if (code != ATL_OK) {
        set_free(set);
        post_link(hypervisor, false, error.text);
        return false;
    }
    (void)pthread_mutex_lock(&hypervisor->mutex);
    struct sample_set *old = hypervisor->latest;
    hypervisor->latest = set;
    (void)pthread_mutex_unlock(&hypervisor->mutex);
    set_free(old);
    wake_loop(hypervisor);
    return true;
}

static void *watcher_main(void *user)
{
    struct compute_hypervisor *hypervisor = user;
    const struct compute_driver *driver = hypervisor->options.driver;
    struct compute_driver_options open = hypervisor->options.open;
    open.watch = true;
    while (!atomic_load(&hypervisor->stopping)) {
        void *handle = NULL;
        struct atl_error error = {0};
        if (driver->open(&open, &handle, &error) != ATL_OK) {
            post_link(hypervisor, false, error.text);
            (void)atl_wait_sleep(RETRY_MS * ATL_MS, &hypervisor->stopping);
            continue;
        }
        post_link(hypervisor, true, "");
        while (!atomic_load(&hypervisor->stopping) && post_sample(hypervisor, handle))
            driver->wait(handle, SAMPLE_MS, hypervisor->stop_fd);
        driver->close(handle);
        (void)atomic_fetch_add(&hypervisor->generation, 1);
    }
    return NULL;
}

/* --- the pool --- */

/* Each thread opens its own handle on first use, and again after a disconnect. */
struct connection {
    const struct compute_driver *driver;
    void *handle;
    unsigned int generation;
};

static void close_connection(void *local)
{
    struct connection *connection = local;
    if (connection->handle != NULL)
        connection->driver->close(ATL_STEAL(connection->handle));
}

static bool is_disconnected(const struct connection *connection)
{
    return connection->handle != NULL && connection->driver->is_disconnected != NULL &&
           connection->driver->is_disconnected(connection->handle);
}

static void run_job(struct atl_pool_job *pool_job)
{
    struct compute_job *job = (struct compute_job *)pool_job;
    const struct compute_hypervisor_options *options = &job->hypervisor->options;
    struct connection *connection = pool_job->local;
    unsigned int generation = atomic_load(&job->hypervisor->generation);
    if (connection->generation != generation || is_disconnected(connection))
        close_connection(connection);
    connection->driver = options->driver;
    connection->generation = generation;
    job->code = connection->handle != NULL
                    ? ATL_OK
                    : options->driver->open(&options->open, &connection->handle, &job->error);
    if (job->code == ATL_OK)
        job->run(job, options->driver, connection->handle);
}

/* --- the loop's side --- */

static void on_wake(void *user, unsigned int)
{
    struct compute_hypervisor *hypervisor = user;
    uint64_t counter = 0;
    char reason[ATL_TEXT_MAX];
    (void)!read(hypervisor->wake, &counter, sizeof counter); /* may be empty after an earlier wake-up */
    (void)pthread_mutex_lock(&hypervisor->mutex);
    struct sample_set *set = hypervisor->latest;
    bool link_changed = hypervisor->link_changed;
    bool up = hypervisor->up;
    hypervisor->latest = NULL;
    hypervisor->link_changed = false;
    (void)atl_copy(reason, sizeof reason, hypervisor->reason);
    (void)pthread_mutex_unlock(&hypervisor->mutex);
    if (link_changed)
        hypervisor->options.on_link(up, reason, hypervisor->options.user);
    if (set != NULL) {
        hypervisor->is_silent = false;
        hypervisor->options.on_sample(set->samples, set->count, hypervisor->options.user);
    }
    set_free(set);
}

static void on_job_done(struct atl_pool_job *pool_job)
{
    struct compute_job *job = (struct compute_job *)pool_job;
    if (atomic_load(&job->hypervisor->stopping)) {
        job->drop(job);
        return;
    }
    job->hypervisor->is_silent = job->hypervisor->is_silent && job->code != ATL_OK;
    on_wake(job->hypervisor, 0); /* an older sample must not replace the job's result */
    job->done(job);
}

struct compute_hypervisor *compute_hypervisor_open(const struct compute_hypervisor_options *options)
{
    struct compute_hypervisor *hypervisor = atl_new0(struct compute_hypervisor);
    hypervisor->options = *options;
    hypervisor->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    atl_assert(hypervisor->wake >= 0);
    (void)pthread_mutex_init(&hypervisor->mutex, NULL);
    hypervisor->pool = atl_pool_new(&(const struct atl_pool_options){.loop = options->loop,
                                                                     .threads = POOL_THREADS,
                                                                     .queue_max = QUEUE_MAX,
                                                                     .keyed_threads = GUEST_THREADS,
                                                                     .key_queue_max = GUEST_QUEUE_MAX,
                                                                     .local_size = sizeof(struct connection),
                                                                     .local_done = close_connection,
                                                                     .close_timeout = CLOSE_S * ATL_SECOND});
    hypervisor->watch = atl_loop_fd(options->loop, hypervisor->wake, ATL_READ, on_wake, hypervisor);
    hypervisor->stop_fd = eventfd(0, EFD_CLOEXEC);
    atl_assert(hypervisor->stop_fd >= 0);
    int failed = atl_thread_start(&hypervisor->watcher, watcher_main, hypervisor);
    atl_assert(failed == 0); /* fatal, like running out of memory */
    return hypervisor;
}

void compute_hypervisor_close(struct compute_hypervisor **hypervisor_pointer)
{
    struct compute_hypervisor *hypervisor = *hypervisor_pointer;
    if (hypervisor == NULL)
        return;
    atomic_store(&hypervisor->stopping, true);
    (void)eventfd_write(hypervisor->stop_fd, 1); /* the counter is 0, so this cannot fail */
    struct timespec end;
    (void)clock_gettime(CLOCK_REALTIME, &end);
    end.tv_sec += CLOSE_S;
    const bool has_watcher_ended = pthread_timedjoin_np(hypervisor->watcher, NULL, &end) == 0;
    const bool joined = atl_pool_free(&hypervisor->pool) && has_watcher_ended;
    atl_watch_free(hypervisor->watch);
    *hypervisor_pointer = NULL;
    if (!joined)
        return; /* a thread waits for QEMU or libvirtd and still uses the object; the process is about to exit
                 */
    (void)close(hypervisor->stop_fd);
    (void)close(hypervisor->wake);
    set_free(hypervisor->latest);
    (void)pthread_mutex_destroy(&hypervisor->mutex);
    free(hypervisor);
}

enum atl_code compute_hypervisor_call(struct compute_hypervisor *hypervisor, struct compute_job *job,
                                      struct atl_error *err)
{
    atl_assert(job->run != NULL);
    atl_assert(job->done != NULL);
    job->pool_job = (struct atl_pool_job){.run = run_job, .done = on_job_done, .key = job->guest};
    job->hypervisor = hypervisor;
    if (atl_pool_add(hypervisor->pool, &job->pool_job, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "too many concurrent requests to guests; try again");
    return ATL_OK;
}

void compute_hypervisor_note_silence(struct compute_hypervisor *hypervisor)
{
    hypervisor->is_silent = true;
}

bool compute_hypervisor_is_silent(const struct compute_hypervisor *hypervisor)
{
    return hypervisor->is_silent;
}
