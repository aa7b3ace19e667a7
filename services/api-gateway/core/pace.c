/* Limits the concurrent calls of a method. */
#include "core/pace.h"

constexpr int IN_FLIGHT_BYTES = 8 << 20;
constexpr int UNKNOWN_BYTES = 1 << 20;
constexpr int SMALL_BYTES = 32 << 10;
constexpr int DECAY = 256;

constexpr atl_ns STALL_TIME = ATL_SECOND;

static size_t expected_bytes(const struct gateway_pace *pace)
{
    return pace->answer_bytes != 0 ? pace->answer_bytes : UNKNOWN_BYTES;
}

bool gateway_pace_has_capacity(struct gateway_pace *pace, atl_ns now)
{
    if (pace->running * expected_bytes(pace) < IN_FLIGHT_BYTES)
        return true;
    if (now - pace->moved_at < STALL_TIME)
        return false;
    pace->running = 0;
    pace->generation++;
    return true;
}

uint32_t gateway_pace_start(struct gateway_pace *pace, atl_ns now)
{
    pace->running++;
    pace->moved_at = now;
    return pace->generation;
}

void gateway_pace_end(struct gateway_pace *pace, uint32_t generation, atl_ns now)
{
    pace->moved_at = now;
    if (generation == pace->generation)
        pace->running--;
}

void gateway_pace_learn(struct gateway_pace *pace, size_t answer_bytes)
{
    pace->answer_bytes -= pace->answer_bytes / DECAY;
    if (pace->answer_bytes < answer_bytes)
        pace->answer_bytes = answer_bytes;
    if (pace->answer_bytes < SMALL_BYTES)
        pace->answer_bytes = SMALL_BYTES;
}

bool gateway_pace_is_heavy(const struct gateway_pace *pace)
{
    return expected_bytes(pace) > SMALL_BYTES;
}
