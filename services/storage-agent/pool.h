/*
 * A thread pool for blocking calls: file I/O, mkfs, qemu-img. The loop submits jobs and gets a callback when
 * each is done. The threads must not use the bus or the tree cache.
 */
#ifndef STORAGE_POOL_H
#define STORAGE_POOL_H

#include "io/loop.h"
#include "pure/error.h"

struct storage_pool;

/* Embedded in the caller's job; belongs to the pool between storage_pool_add() and done(). */
struct storage_pool_job {
    void (*run)(struct storage_pool_job *pool_job);  /* in a thread of the pool */
    void (*done)(struct storage_pool_job *pool_job); /* later, in the loop's thread; may free the job */
    struct storage_pool_job *next;
    bool dropped; /* run() was never called: the pool ended */
};

/* Starts up to `threads` (1..128) threads as jobs need them. queue_max: maximum number of waiting jobs. Never
 * returns NULL. */
struct storage_pool *storage_pool_new(struct atl_loop *loop, unsigned int threads, unsigned int queue_max);

/* Waits for running jobs, drops queued jobs and joins the threads. Calls done() for every job. */
void storage_pool_free(struct storage_pool **pool);

/* Errors: ATL_E_UNAVAILABLE the queue is full; the caller still owns the job. */
ATL_MUST_CHECK enum atl_code storage_pool_add(struct storage_pool *pool, struct storage_pool_job *pool_job,
                                              struct atl_error *err);

#endif
