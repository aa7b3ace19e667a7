/* The time zone of the host; see zone.h. */
#include "io/zone.h"

#include <time.h>

int64_t atl_zone_offset(int64_t time)
{
    struct tm local;
    time_t when = (time_t)time;
    tzset();
    return localtime_r(&when, &local) != NULL ? local.tm_gmtoff : 0;
}
