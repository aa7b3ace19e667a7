/*
 * Runs a pass over scheduled work when it is due by the wall clock. The pass asks a core which work is due
 * (see pure/formats/calendar.h), starts it, and names the time of the next pass. A pass also runs after a
 * wake-up, and within ten seconds after the clock was set beyond that time or before the last pass.
 */
#ifndef ATL_IO_SCHEDULER_H
#define ATL_IO_SCHEDULER_H

#include "io/loop.h"

struct atl_scheduler;

/* Times are seconds since 1970. Returns the time of the next pass, or 0. It must not free the scheduler. */
typedef int64_t atl_scheduler_fn(int64_t now, void *user);

/* Passes are at most period_s apart, and the first runs after that time. Never returns NULL. */
struct atl_scheduler *atl_scheduler_new(struct atl_loop *loop, int64_t period_s, atl_scheduler_fn *fn,
                                        void *user);
void atl_scheduler_free(struct atl_scheduler **scheduler); /* accepts NULL in *scheduler */

/* Asks for a pass within the delay. One pass serves all wake-ups before it. */
void atl_scheduler_wake(struct atl_scheduler *scheduler, atl_ns delay);

#endif
