/* Starts threads; see thread.h. */
#include "io/thread.h"

#include <sched.h>
#include <signal.h>
#include <time.h>

int atl_thread_start(pthread_t *ret_thread, atl_thread_fn *fn, void *user)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL}; /* the sanitizers report these */
    sigset_t blocked;
    sigset_t before;
    (void)sigfillset(&blocked);
    for (size_t i = 0; i < ATL_COUNT(faults); i++)
        (void)sigdelset(&blocked, faults[i]);
    (void)pthread_sigmask(SIG_SETMASK, &blocked, &before); /* cannot fail for SIG_SETMASK */
    int error = pthread_create(ret_thread, NULL, fn, user);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

void atl_threads_grow(struct atl_threads *threads, size_t count, atl_thread_fn *fn, void *user)
{
    while (threads->count < count && threads->count < ATL_THREADS_MAX &&
           atl_thread_start(&threads->ids[threads->count], fn, user) == 0)
        threads->count++;
}

bool atl_threads_join(struct atl_threads *threads, atl_ns timeout)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    atl_ns rest = now.tv_nsec + timeout;
    const struct timespec end = {.tv_sec = now.tv_sec + rest / ATL_SECOND, .tv_nsec = rest % ATL_SECOND};
    for (; threads->count > 0; threads->count--) {
        pthread_t id = threads->ids[threads->count - 1];
        if ((timeout > 0 ? pthread_timedjoin_np(id, NULL, &end) : pthread_join(id, NULL)) != 0)
            return false;
    }
    return true;
}

size_t atl_core_count(void)
{
    cpu_set_t cores;
    return sched_getaffinity(0, sizeof cores, &cores) == 0 ? (size_t)CPU_COUNT(&cores) : 0;
}
