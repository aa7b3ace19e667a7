/* The time zone of the host, for pure code that computes local times. */
#ifndef ATL_IO_ZONE_H
#define ATL_IO_ZONE_H

#include <stdint.h>

/* Returns the seconds that local time is ahead of UTC at `time`. Notices a change of the host's zone. */
int64_t atl_zone_offset(int64_t time);

#endif
