/*
 * Estimates how long a request from another node spent in the network and in queues.
 *
 * The clocks of two nodes are unrelated, but their offset changes slowly. The fastest request of a connection
 * gives the offset, and the extra delay of another request is its age. A service that was paused therefore
 * does not execute requests that have already timed out. The peer's clock affects only its own requests.
 */
#include <stdckdint.h>
#include <string.h>

#include "bus/internal.h"

constexpr atl_ns WINDOW = 10 * ATL_SECOND; /* an old offset expires after one or two windows */
#define DRIFT_DIVISOR 2000                 /* clocks that are being corrected differ by 500 ppm */

static bool belongs_to(const struct atl_bus_age *age, const struct atl_bus_identity *identity)
{
    return age->used != 0 && age->identity.size == identity->size &&
           memcmp(age->identity.bytes, identity->bytes, identity->size) == 0;
}

/* Returns the connection's entry. If it has none, clears and returns the least recently used entry. */
static struct atl_bus_age *find_or_reuse_entry(struct atl_bus_age ages[ATL_BUS_AGES],
                                               const struct atl_bus_identity *identity)
{
    struct atl_bus_age *oldest = &ages[0];
    for (size_t i = 0; i < ATL_BUS_AGES; i++) {
        if (belongs_to(&ages[i], identity))
            return &ages[i];
        if (ages[i].used < oldest->used)
            oldest = &ages[i];
    }
    *oldest = (struct atl_bus_age){.identity = *identity};
    return oldest;
}

atl_ns atl_bus_age(struct atl_bus_age ages[ATL_BUS_AGES], const struct atl_bus_identity *identity,
                   int64_t sent_at, atl_ns now)
{
    atl_assert(now > 0);
    if (sent_at < 0)
        return 0; /* invalid time; below, neither value is negative, so there is no overflow */
    struct atl_bus_age *age = find_or_reuse_entry(ages, identity);
    int64_t gap = now - sent_at;
    atl_ns quiet = age->used != 0 ? now - age->used : 0;
    if (age->used == 0)
        *age = (struct atl_bus_age){
            .identity = *identity, .min_offset = gap, .next_min_offset = gap, .since = now};
    if (gap < age->min_offset)
        age->min_offset = gap;
    if (gap < age->next_min_offset)
        age->next_min_offset = gap;
    atl_ns result = 0;
    if (ckd_sub(&result, gap, age->min_offset))
        result = ATL_BUS_LONGEST_CALL; /* a clock that jumps by centuries */
    result -= quiet / DRIFT_DIVISOR;
    if (now - age->since >= WINDOW) {
        age->min_offset = age->next_min_offset;
        age->next_min_offset = gap;
        age->since = now;
    }
    age->used = now;
    return result > 0 ? result : 0;
}
