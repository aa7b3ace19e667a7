/* Calendar events: syntax, next times and daylight saving. */
#include "atl_test.h"

#include <stdlib.h>
#include <time.h>

#include "io/zone.h"
#include "pure/formats/calendar.h"
#include "pure/formats/lines.h"

/* Returns the next three events after a UTC date, in UTC. */
static const char *events(const char *schedule, const char *after)
{
    static char text[64];
    struct atl_calendar calendar;
    struct atl_error err = {0};
    int64_t at = 0;
    size_t length = 0;
    assert_true(atl_text_date(after, &at));
    assert_atl_ok(atl_calendar_parse(schedule, &calendar, &err), &err);
    text[0] = '\0';
    for (int i = 0; i < 3 && atl_calendar_next(&calendar, at, atl_zone_offset, &at); i++) {
        struct tm parts;
        time_t when = at;
        length += strftime(text + length, sizeof text - length, i == 0 ? "%F %T" : " %m-%d %R",
                           gmtime_r(&when, &parts));
    }
    return text;
}

static void schedules_give_their_documented_times(void **)
{
    static const char *const cases[][2] = {
        {"mon..fri", "2027-01-04 00:00:00 01-05 00:00 01-06 00:00"},
        {"*/5", "2027-01-01 12:35:00 01-01 12:40 01-01 12:45"},
        {"mon..wed 30/10", "2027-01-04 00:30:00 01-04 00:40 01-04 00:50"},
        {"mon..fri 8..11,22:0/15", "2027-01-01 22:00:00 01-01 22:15 01-01 22:30"},
        {"Fri 12..13:5/20", "2027-01-01 12:45:00 01-01 13:05 01-01 13:25"},
        {"12/2:5", "2027-01-01 14:05:00 01-01 16:05 01-01 18:05"},
        {"sat *-1..7 15:00", "2027-01-02 15:00:00 02-06 15:00 03-06 15:00"},
        {"saturday,sun  3:04:05", "2027-01-02 03:04:05 01-03 03:04 01-09 03:04"},
        {"sun..sat", "2027-01-02 00:00:00 01-03 00:00 01-04 00:00"},
        {"sun..mon 02:00", "2027-01-03 02:00:00 01-04 02:00 01-10 02:00"},
        {"2-29", "2028-02-29 00:00:00 02-29 00:00 02-29 00:00"},
        {"2225-12-31 23:59", "2225-12-31 23:59:00"},
        {"2-30", ""},
        {"minutely", "2027-01-01 12:31:00 01-01 12:32 01-01 12:33"},
        {"hourly", "2027-01-01 13:00:00 01-01 14:00 01-01 15:00"},
        {"daily", "2027-01-02 00:00:00 01-03 00:00 01-04 00:00"},
        {"weekly", "2027-01-04 00:00:00 01-11 00:00 01-18 00:00"},
        {"monthly", "2027-02-01 00:00:00 03-01 00:00 04-01 00:00"},
        {"quarterly", "2027-04-01 00:00:00 07-01 00:00 10-01 00:00"},
        {"semi-annually", "2027-07-01 00:00:00 01-01 00:00 07-01 00:00"},
        {"yearly", "2028-01-01 00:00:00 01-01 00:00 01-01 00:00"},
    };
    assert_int_equal(setenv("TZ", "UTC0", 1), 0);
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_string_equal(events(cases[i][0], "2027-01-01 12:30"), cases[i][1]);
}

static void no_start_skips_the_first_day_of_a_year_or_month(void **)
{
    static const char *const days[] = {"2029-01-01", "2029-03-01"};
    for (size_t i = 0; i < ATL_COUNT(days); i++) {
        struct atl_calendar calendar;
        int64_t expected = 0;
        int64_t found = 0;
        assert_true(atl_text_date(days[i], &expected));
        assert_int_equal(atl_calendar_parse(days[i], &calendar, NULL), ATL_OK);
        for (int64_t days_before = 1; days_before < 800; days_before++) {
            assert_true(atl_calendar_next(&calendar, expected - days_before * 86400, NULL, &found));
            assert_int_equal(found, expected);
        }
    }
}

static void daylight_saving_neither_loses_nor_doubles_a_daily_event(void **)
{
    assert_int_equal(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1), 0);
    assert_string_equal(events("2:30", "2027-03-27"), "2027-03-27 01:30:00 03-28 01:00 03-29 00:30");
    assert_string_equal(events("2:30", "2027-10-30"), "2027-10-30 00:30:00 10-31 00:30 11-01 01:30");
    assert_string_equal(events("3:00", "2027-10-31"), "2027-10-31 02:00:00 11-01 02:00 11-02 02:00");
    assert_string_equal(events("*/30", "2027-10-31 00:10"), "2027-10-31 00:30:00 10-31 01:00 10-31 01:30");
    assert_string_equal(events("*/30", "2027-03-28 00:10"), "2027-03-28 00:30:00 03-28 01:00 03-28 01:30");
    assert_string_equal(events("1,7-1", "2027-02-01"), "2027-06-30 22:00:00 12-31 23:00 06-30 22:00");
    assert_string_equal(events("2:30 UTC", "2027-03-27"), "2027-03-27 02:30:00 03-28 02:30 03-29 02:30");
}

static void malformed_schedules_are_refused(void **)
{
    static const char *const cases[] = {"",     " ",   "24:00",   "60",        "fri..mon", "1..10/2", "*/0",
                                        "mo",   "0-1", "1-2-3-4", "1:2:3:4",   "mon, tue", "1:",      "*-~1",
                                        "5..1", "utc", "1:0 mon", "daily 1:0", "1969-1-1", "mon/2"};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_calendar calendar;
        struct atl_error err = {0};
        assert_int_equal(atl_calendar_parse(cases[i], &calendar, &err), ATL_E_INVALID);
        assert_string_equal(err.field, "schedule");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(schedules_give_their_documented_times),
        cmocka_unit_test(no_start_skips_the_first_day_of_a_year_or_month),
        cmocka_unit_test(daylight_saving_neither_loses_nor_doubles_a_daily_event),
        cmocka_unit_test(malformed_schedules_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
