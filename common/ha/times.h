/*
 * The timeouts of high availability, all derived from the tick. Pure.
 *
 * The holder of a node's lock renews it every tick. It may feed the watchdog while its last confirmed renewal
 * began less than feed_horizon ago. A feed that was decided in time may be executed up to one watchdog
 * timeout late, and the machine resets at most one timeout after that. The node is therefore certainly dead
 * after
 *
 *     lease_wait >= feed_horizon + 2 x watchdog + margin
 *
 * counted from the last observed change of the lock. The margin covers clock drift and disk writes in flight.
 * "watchdog" is the longest time that the node's own device needs from a feed to the reset. The lock states
 * it.
 */
#ifndef ATL_HA_TIMES_H
#define ATL_HA_TIMES_H

#include "pure/base/base.h"
#include "pure/base/error.h"

enum {
    ATL_HA_TICK_MS = 500,       /* the default */
    ATL_HA_TICK_SLOW_MS = 3000, /* weak machines, the lab */
    ATL_HA_TICK_MIN_MS = 100,
    ATL_HA_TICK_MAX_MS = 10000,
    ATL_HA_IDLE_POLL_MS =
        1750, /* between the polls of a service without resources; a quorum counts for 2 s */
    ATL_HA_LONE_MANAGER_TICKS = 40, /* between two renewals of a manager that has no other node */
};

struct atl_ha_times {
    uint32_t renew_ms;        /* between two renewals */
    uint32_t feed_horizon_ms; /* an older renewal does not allow a feed */
    uint32_t watchdog_ms;     /* the least timeout; a device may need longer for a reset */
    uint32_t margin_ms;
    uint32_t lease_wait_ms; /* a lock that did not change for so long may be taken over */
    /* A manager that did not renew for so long is replaced: no guest depends on it. */
    uint32_t manager_wait_ms;
};

/* 500 ms gives 0.5, 2.5, 2, 0.5, 7 and 2 s. */
struct atl_ha_times atl_ha_times_of(uint32_t tick_ms);

/* Checks that the timeouts are consistent. Errors: ATL_E_INVALID, naming the wrong one. */
enum atl_code atl_ha_times_check(const struct atl_ha_times *times, struct atl_error *err);

/* Returns how long to wait before taking over a lock, given the timeouts that its holder announced. */
uint64_t atl_ha_lease_wait(uint32_t feed_horizon_ms, uint32_t watchdog_ms, uint32_t margin_ms);

#endif
