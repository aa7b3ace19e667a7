/*
 * The agent's threads for blocking hypervisor calls: a watcher that connects, samples and reconnects, and a
 * small pool for jobs.
 */
#ifndef COMPUTE_VM_HYPERVISOR_H
#define COMPUTE_VM_HYPERVISOR_H

#include "drivers/driver.h"
#include "io/pool.h"

struct compute_hypervisor;

struct compute_hypervisor_options {
    struct atl_loop *loop;
    const struct compute_driver *driver;
    struct compute_driver_options open;
    /* Called in the loop with all guests that run, a moment after something changed and every few seconds. */
    void (*on_sample)(const struct compute_sample *samples, size_t count, void *user);
    /* Called in the loop when the hypervisor connects or disconnects. */
    void (*on_link)(bool up, const char *reason, void *user);
    void *user;
};

struct compute_hypervisor *compute_hypervisor_open(const struct compute_hypervisor_options *options);
/* Waits for the threads; jobs that have not begun are dropped without their done(). */
void compute_hypervisor_close(struct compute_hypervisor **hypervisor);

/*
 * A blocking call. run() executes in a pool thread with an open driver and may access only the job. done()
 * then executes in the loop.
 */
struct compute_job {
    struct atl_pool_job pool_job; /* must be the first member */
    struct compute_hypervisor *hypervisor;
    void (*run)(struct compute_job *job, const struct compute_driver *driver, void *self);
    void (*done)(struct compute_job *job);
    void (*drop)(struct compute_job *job); /* frees it when the agent ends before done() */
    enum atl_code code;                    /* set without run() if the driver cannot connect */
    struct atl_error error;
    /* The guest that the job may wait for, or 0. Such jobs run one at a time per guest, and never occupy all
     * threads. */
    uint32_t guest;
};

/* Takes ownership of the job. Errors: ATL_E_UNAVAILABLE the queue is full; the caller keeps the job. */
enum atl_code compute_hypervisor_call(struct compute_hypervisor *hypervisor, struct compute_job *job,
                                      struct atl_error *err);

/* Records that a call which needs no guest is overdue. The next sample or successful job ends the silence. */
void compute_hypervisor_note_silence(struct compute_hypervisor *hypervisor);
bool compute_hypervisor_is_silent(const struct compute_hypervisor *hypervisor);

#endif
