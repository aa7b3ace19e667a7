/*
 * Blocking waits with a deadline and cancellation, for workers, threads and tools. A service's loop uses
 * timers instead.
 *
 *     struct atl_wait wait = atl_wait_begin(10 * ATL_SECOND, 20 * ATL_MS);
 *     while (!is_ready())
 *         if (!atl_wait_pause(&wait))
 *             return atl_fail(err, ATL_E_DEADLINE, NULL, "...");
 */
#ifndef ATL_IO_WAIT_H
#define ATL_IO_WAIT_H

#include <stdatomic.h>

#include "io/loop.h"

struct atl_wait {
    atl_ns end;                /* monotonic, or ATL_NO_TIMEOUT */
    atl_ns period;             /* the caller may change it between pauses */
    uint64_t pauses_left;      /* see atl_wait_tries() */
    const atomic_bool *cancel; /* ends the wait when it is set; may be NULL */
};

/* timeout counts from now, and may be ATL_NO_TIMEOUT. */
struct atl_wait atl_wait_begin(atl_ns timeout, atl_ns period);
/* Allows `tries` attempts (1 or more), however long each takes. For calls with a deadline of their own. */
struct atl_wait atl_wait_tries(unsigned int tries, atl_ns period);

/* Returns true after the deadline, the last try or a cancellation. */
bool atl_wait_is_over(const struct atl_wait *wait);
/*
 * Returns false at once if the wait is over. Otherwise sleeps for one period, but not beyond the
 * deadline, and returns true. A signal shortens the pause.
 */
bool atl_wait_pause(struct atl_wait *wait);

/* Sleeps for the whole time, for example to limit a rate. Returns false within 50 ms after *cancel is set. */
bool atl_wait_sleep(atl_ns time, const atomic_bool *cancel);

#endif
