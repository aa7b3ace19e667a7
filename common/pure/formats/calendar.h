/*
 * Calendar events, the schedules of jobs: `[WEEKDAYS] [[YEAR-]MONTH-DAY] [[HOUR:]MINUTE[:SECOND]] [UTC]`,
 * or a word such as `daily`. docs/guides/backup.md describes the syntax.
 */
#ifndef ATL_PURE_CALENDAR_H
#define ATL_PURE_CALENDAR_H

#include "pure/base/error.h"

constexpr int ATL_CALENDAR_YEAR_MIN = 1970;
constexpr int ATL_CALENDAR_YEAR_MAX = 2225;
constexpr int ATL_CALENDAR_TEXT_MAX = 128;

/* Sets of bits. Bit 0 is Monday, ATL_CALENDAR_YEAR_MIN, January, the first day, or 0. */
struct atl_calendar {
    uint64_t weekdays;
    uint64_t years[4];
    uint64_t months;
    uint64_t days;
    uint64_t hours;
    uint64_t minutes;
    uint64_t seconds;
    bool utc;
};

/* Errors: ATL_E_INVALID for the field "schedule". */
enum atl_code atl_calendar_parse(const char *text, struct atl_calendar *ret_calendar, struct atl_error *err);

struct atl_date {
    int year;
    int month; /* 1 to 12 */
    int day;   /* 1 to 31 */
};

/* day: since 1970. */
struct atl_date atl_calendar_date(int64_t day);

/* Returns the seconds that local time is ahead of UTC at `time`. Shells pass atl_zone_offset (io/zone.h). */
typedef int64_t atl_zone_fn(int64_t time);

/*
 * Finds the first event later than `after`, in seconds since 1970. Returns false if there is none. A NULL
 * zone is UTC.
 *
 * Events in the hour that daylight saving skips become one event at the end of the gap. Events in the hour
 * that repeats happen only the first time, unless the schedule covers all 24 hours.
 */
bool atl_calendar_next(const struct atl_calendar *calendar, int64_t after, atl_zone_fn *zone,
                       int64_t *ret_time);

#endif
