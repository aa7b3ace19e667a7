/* Starts threads. They receive no signals, because the main thread handles those. For jobs, see pool.h. */
#ifndef ATL_IO_THREAD_H
#define ATL_IO_THREAD_H

#include <pthread.h>

#include "pure/base/base.h"

typedef void *atl_thread_fn(void *user);

/* Returns 0 or an errno value. */
[[nodiscard]] int atl_thread_start(pthread_t *ret_thread, atl_thread_fn *fn, void *user);

constexpr int ATL_THREADS_MAX = 128;

/* Threads that share one piece of work. All zero is valid. */
struct atl_threads {
    size_t count;
    pthread_t ids[ATL_THREADS_MAX];
};

/* Starts threads until there are `count`, or ATL_THREADS_MAX, or the system refuses one. */
void atl_threads_grow(struct atl_threads *threads, size_t count, atl_thread_fn *fn, void *user);
/* Waits for the threads. Returns false if one still runs after the timeout (0: none). */
bool atl_threads_join(struct atl_threads *threads, atl_ns timeout);

/* Returns the number of cores that this process may use, or 0 if it is unknown. */
size_t atl_core_count(void);

#endif
