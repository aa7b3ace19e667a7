/*
 * A thread pool for blocking calls. One thread owns the pool: it adds the jobs and gets them back. The
 * threads of the pool must not use the loop, the bus or the tree cache.
 */
#ifndef ATL_IO_POOL_H
#define ATL_IO_POOL_H

#include "io/loop.h"
#include "pure/base/error.h"

struct atl_pool;

/* Embedded in the caller's job. It belongs to the pool between atl_pool_add() and done(). */
struct atl_pool_job {
    void (*run)(struct atl_pool_job *pool_job);  /* in a thread of the pool */
    void (*done)(struct atl_pool_job *pool_job); /* later, in the owner's thread; may free the job */
    uint32_t key; /* jobs with the same key run in order, one at a time; 0: none */
    /* The pool sets the rest. */
    void *local;  /* for run(): the memory of its thread */
    bool dropped; /* run() was never called: the pool ended */
    struct atl_pool_job *next;
};

struct atl_pool_options {
    struct atl_loop *loop;           /* calls done(); NULL: the owner calls atl_pool_collect() */
    unsigned int threads;            /* 1..128; they start when jobs need them */
    unsigned int queue_max;          /* waiting jobs */
    unsigned int keyed_threads;      /* jobs with a key use at most so many threads */
    unsigned int key_queue_max;      /* waiting jobs with the same key */
    size_t local_size;               /* each thread has so many bytes, zeroed at first */
    void (*local_done)(void *local); /* called by each thread at its end; may be NULL */
    atl_ns close_timeout;            /* for atl_pool_free(); 0: none */
};

/* Never returns NULL. */
struct atl_pool *atl_pool_new(const struct atl_pool_options *options);
/*
 * Waits for the running jobs, drops the waiting ones, and calls done() for all. If a job outlasts
 * close_timeout, it calls no done() and returns false; the caller must then keep all memory that jobs use.
 */
bool atl_pool_free(struct atl_pool **pool);

/* Errors: ATL_E_UNAVAILABLE the queue is full, or no thread starts; the caller still owns the job. */
enum atl_code atl_pool_add(struct atl_pool *pool, struct atl_pool_job *pool_job, struct atl_error *err);

/* For an owner without a loop. The descriptor is readable when a job has finished. */
int atl_pool_fd(const struct atl_pool *pool);
/* Calls done() for the finished jobs, and waits until at most `allowed` jobs are left in the pool. */
void atl_pool_collect(struct atl_pool *pool, size_t allowed);

#endif
