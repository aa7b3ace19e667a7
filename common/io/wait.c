/* Blocking waits; see wait.h. */
#include "io/wait.h"

#include <time.h>

constexpr atl_ns CANCEL_PERIOD = 50 * ATL_MS;

struct atl_wait atl_wait_begin(atl_ns timeout, atl_ns period)
{
    atl_ns now = atl_clock_monotonic();
    return (struct atl_wait){.end = timeout < ATL_NO_TIMEOUT - now ? now + timeout : ATL_NO_TIMEOUT,
                             .period = period,
                             .pauses_left = UINT64_MAX};
}

struct atl_wait atl_wait_tries(unsigned int tries, atl_ns period)
{
    atl_assert(tries >= 1);
    return (struct atl_wait){.end = ATL_NO_TIMEOUT, .period = period, .pauses_left = tries - 1};
}

static bool is_set(const atomic_bool *cancel)
{
    return cancel != NULL && atomic_load(cancel);
}

bool atl_wait_is_over(const struct atl_wait *wait)
{
    return atl_clock_monotonic() >= wait->end || wait->pauses_left == 0 || is_set(wait->cancel);
}

bool atl_wait_pause(struct atl_wait *wait)
{
    atl_ns left = wait->end - atl_clock_monotonic();
    if (atl_wait_is_over(wait))
        return false;
    wait->pauses_left--;
    atl_ns time = left < wait->period ? left : wait->period;
    (void)nanosleep(&(const struct timespec){.tv_sec = time / ATL_SECOND, .tv_nsec = time % ATL_SECOND},
                    NULL);
    return true;
}

bool atl_wait_sleep(atl_ns time, const atomic_bool *cancel)
{
    struct atl_wait wait = atl_wait_begin(time, cancel != NULL ? CANCEL_PERIOD : time);
    wait.cancel = cancel;
    while (atl_wait_pause(&wait)) {
    }
    return !is_set(cancel);
}
