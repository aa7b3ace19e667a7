/* How many calls of one method may be on the bus at a time. The size of its recent answers decides. */
#ifndef GATEWAY_CORE_PACE_H
#define GATEWAY_CORE_PACE_H

#include "pure/base/base.h"

/* All zero: nothing runs, and no answer was seen yet. */
struct gateway_pace {
    size_t answer_bytes; /* expected */
    size_t running;
    uint32_t generation; /* calls of earlier generations do not count as running */
    atl_ns moved_at;     /* when a call last started or ended */
};

/* True if another call may start. If no call ends for a second, the running ones stop counting: they wait for
 * something else and must not hold up the rest. */
bool gateway_pace_has_capacity(struct gateway_pace *pace, atl_ns now);

/* Returns the generation, for gateway_pace_end(). */
uint32_t gateway_pace_start(struct gateway_pace *pace, atl_ns now);
void gateway_pace_end(struct gateway_pace *pace, uint32_t generation, atl_ns now);

/* A larger answer counts at once; smaller ones lower the expectation slowly. */
void gateway_pace_learn(struct gateway_pace *pace, size_t answer_bytes);

/* True if the answers are large, or if none was seen yet. */
bool gateway_pace_is_heavy(const struct gateway_pace *pace);

#endif
