/* Pauses that double after each failure. The unit of time is the caller's. */
#ifndef ATL_PURE_BACKOFF_H
#define ATL_PURE_BACKOFF_H

#include <stdint.h>

/* Returns the pause that follows this one. The pause 0 is followed by `first`. */
static inline int64_t atl_backoff_next(int64_t pause, int64_t first, int64_t longest)
{
    if (pause == 0)
        return first < longest ? first : longest;
    return pause <= longest / 2 ? 2 * pause : longest;
}

/* Returns `first`, which is above 0, doubled so many times, but at most `longest`. */
static inline int64_t atl_backoff(int64_t first, int64_t doublings, int64_t longest)
{
    int64_t pause = atl_backoff_next(0, first, longest);
    for (int64_t i = 0; i < doublings && pause < longest; i++)
        pause = atl_backoff_next(pause, first, longest);
    return pause;
}

#endif
