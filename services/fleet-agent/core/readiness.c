/* Judges a new member over time. */
#include <stdlib.h>

#include "core/fleet.h"
#include "pure/base/text.h"

constexpr int UPDATE_HEALTHY_S = 60;
constexpr int READY_LIMIT_S = 1800;
constexpr int STOP_LIMIT_S = 10; /* longer than the restart of a container */

/* A user who waits for a desktop does not wait for the default. */
uint32_t fleet_healthy_time_s(const Atoll__Fleet__V1__Policy *policy, const Atoll__Fleet__V1__Record *record)
{
    if (policy->has_ready_after)
        return policy->ready_after;
    return record->is_successor && record->user == NULL ? UPDATE_HEALTHY_S : 0;
}

uint32_t fleet_ready_limit_s(const Atoll__Fleet__V1__Policy *policy)
{
    return policy->ready_timeout ?: READY_LIMIT_S;
}

/* The limit does not end a healthy time that has begun. */
enum fleet_verdict fleet_judge_health(struct fleet_watch *watch, const Atoll__Fleet__V1__Policy *policy,
                                      const Atoll__Fleet__V1__Record *record, enum fleet_health health,
                                      int64_t now)
{
    watch->began = watch->began ?: now;
    watch->healthy_since = health == FLEET_IS_HEALTHY ? watch->healthy_since ?: now : 0;
    watch->stopped_since = health == FLEET_IS_STOPPED ? watch->stopped_since ?: now : 0;
    if (health == FLEET_IS_HEALTHY)
        return now - watch->healthy_since >= fleet_healthy_time_s(policy, record) ? FLEET_HAS_PASSED
                                                                                  : FLEET_KEEP_WATCHING;
    if (health == FLEET_IS_STOPPED && now - watch->stopped_since >= STOP_LIMIT_S)
        return FLEET_HAS_STOPPED;
    return now - watch->began >= fleet_ready_limit_s(policy) ? FLEET_HAS_TIMED_OUT : FLEET_KEEP_WATCHING;
}
