/* Parses calendar events and finds their next time; see calendar.h. */
#include "pure/formats/calendar.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int MINUTE = 60;
constexpr int HOUR = 3600;
constexpr int DAY = 86400;
constexpr int WORDS_MAX = 4;
constexpr int DIGITS_MAX = 4;
constexpr int ALL_HOURS = (1 << 24) - 1;
#define TIME_MAX INT64_C(8078572800) /* the end of ATL_CALENDAR_YEAR_MAX */

struct unit {
    const char *name;
    int min;
    int max;
};

static const struct unit weekday_unit = {"weekday", 0, 6};
static const struct unit year_unit = {"year", ATL_CALENDAR_YEAR_MIN, ATL_CALENDAR_YEAR_MAX};
static const struct unit month_unit = {"month", 1, 12};
static const struct unit day_unit = {"day", 1, 31};
static const struct unit hour_unit = {"hour", 0, 23};
static const struct unit minute_unit = {"minute", 0, 59};
static const struct unit second_unit = {"second", 0, 59};

static bool has_bit(const uint64_t *set, int64_t bit)
{
    return (set[bit / 64] >> (bit % 64) & 1) != 0;
}

static void add_range(uint64_t *set, const struct unit *unit, int first, int last, int step)
{
    for (int bit = first - unit->min; bit <= last - unit->min; bit += step)
        set[bit / 64] |= UINT64_C(1) << (bit % 64);
}

/* Returns -1 unless the text begins with a number. */
static int read_number(const char **at)
{
    size_t length = strspn(*at, "0123456789");
    int value = 0;
    if (length == 0 || length > DIGITS_MAX)
        return -1;
    for (size_t i = 0; i < length; i++)
        value = value * 10 + (*(*at)++ - '0');
    return value;
}

static int read_weekday(const char **at)
{
    static const char *const names[] = {"monday", "tuesday",  "wednesday", "thursday",
                                        "friday", "saturday", "sunday"};
    size_t length = strspn(*at, "abcdefghijklmnopqrstuvwxyz");
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        if ((length == 3 || length == strlen(names[i])) && strncmp(*at, names[i], length) == 0) {
            *at += length;
            return (int)i;
        }
    }
    return -1;
}

/* Reads `*`, VALUE or FIRST..LAST. The first two may be followed by /STEP. */
static bool read_item(const char **at, const struct unit *unit, uint64_t *set)
{
    int (*read_value)(const char **) = unit == &weekday_unit ? read_weekday : read_number;
    bool is_any = **at == '*';
    int first = is_any ? unit->min : read_value(at);
    int last = is_any ? unit->max : first;
    int step = 1;
    *at += is_any;
    if (!is_any && atl_text_begins(*at, "..")) {
        *at += 2;
        last = read_value(at);
    } else if (**at == '/' && unit != &weekday_unit) {
        (*at)++;
        step = read_number(at);
        last = unit->max;
    }
    if (unit == &weekday_unit && first == unit->max && last >= unit->min && last < first) {
        add_range(set, unit, first, first, 1); /* a week may also begin on Sunday */
        first = unit->min;
    }
    if (first < unit->min || last < first || last > unit->max || step < 1 || step > unit->max)
        return false;
    add_range(set, unit, first, last, step);
    return true;
}

static enum atl_code parse_list(const char *text, const struct unit *unit, uint64_t *set,
                                struct atl_error *err)
{
    for (const char *at = text; read_item(&at, unit, set); at++) {
        if (*at == '\0')
            return ATL_OK;
        if (*at != ',')
            break;
    }
    if (unit == &weekday_unit)
        return atl_fail(
            err, ATL_E_INVALID, "schedule",
            ATL_CODED(
                "schedule-weekday",
                "invalid weekday '%s': use mon to sun, lists such as sat,sun, or ranges such as mon..fri"),
            text);
    return atl_fail(
        err, ATL_E_INVALID, "schedule",
        ATL_CODED("schedule-number",
                  "invalid %s '%s': use numbers from %d to %d, *, A,B, FIRST..LAST or FIRST/STEP"),
        unit->name, text, unit->min, unit->max);
}

/* Splits a word in place. Returns the number of parts, or 4 if there are more than 3. */
static size_t split(char *word, char separator, const char *parts[3])
{
    size_t count = 0;
    parts[count++] = word;
    for (char *at = word; *at != '\0'; at++) {
        if (*at != separator)
            continue;
        if (count == 3)
            return 4;
        *at = '\0';
        parts[count++] = at + 1;
    }
    return count;
}

static enum atl_code parse_date(char *word, struct atl_calendar *calendar, struct atl_error *err)
{
    const char *parts[3] = {"", "", ""};
    size_t count = split(word, '-', parts);
    if (count < 2 || count > 3)
        return atl_fail(err, ATL_E_INVALID, "schedule",
                        ATL_CODED("schedule-date", "a date must be MONTH-DAY or YEAR-MONTH-DAY"));
    ATL_TRY(parse_list(count == 3 ? parts[0] : "*", &year_unit, calendar->years, err));
    ATL_TRY(parse_list(parts[count - 2], &month_unit, &calendar->months, err));
    return parse_list(parts[count - 1], &day_unit, &calendar->days, err);
}

static enum atl_code parse_time(char *word, struct atl_calendar *calendar, struct atl_error *err)
{
    const char *parts[3] = {"", "", "0"};
    size_t count = split(word, ':', parts);
    if (count > 3)
        return atl_fail(
            err, ATL_E_INVALID, "schedule",
            ATL_CODED("schedule-time", "a time must be MINUTE, HOUR:MINUTE or HOUR:MINUTE:SECOND"));
    ATL_TRY(parse_list(count == 1 ? "*" : parts[0], &hour_unit, &calendar->hours, err));
    ATL_TRY(parse_list(parts[count == 1 ? 0 : 1], &minute_unit, &calendar->minutes, err));
    return parse_list(parts[2], &second_unit, &calendar->seconds, err);
}

/* Returns the long form of a word such as `daily`, or NULL. */
static const char *expand(const char *word)
{
    static const char *const words[][2] = {
        {"minutely", "*:*"},       {"hourly", "*:0"},           {"daily", "0:0"},  {"weekly", "mon"},
        {"monthly", "*-1"},        {"quarterly", "1,4,7,10-1"}, {"yearly", "1-1"}, {"annually", "1-1"},
        {"semiannually", "1,7-1"}, {"semi-annually", "1,7-1"},
    };
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcmp(word, words[i][0]) == 0)
            return words[i][1];
    return NULL;
}

/* words ends with NULL. */
static enum atl_code parse_words(char *const *words, struct atl_calendar *calendar, struct atl_error *err)
{
    char every_day[] = "*-*";
    char midnight[] = "0:0";
    const char *weekdays = words[0][0] >= 'a' && words[0][0] <= 'z' ? *words++ : "*";
    char *date = *words != NULL && strchr(*words, '-') != NULL ? *words++ : every_day;
    char *time = *words != NULL ? *words++ : midnight;
    if (*words != NULL)
        return atl_fail(
            err, ATL_E_INVALID, "schedule",
            ATL_CODED("schedule-order",
                      "unexpected '%s': the order is WEEKDAYS DATE TIME, and lists have no blanks"),
            *words);
    ATL_TRY(parse_list(weekdays, &weekday_unit, &calendar->weekdays, err));
    ATL_TRY(parse_date(date, calendar, err));
    return parse_time(time, calendar, err);
}

enum atl_code atl_calendar_parse(const char *text, struct atl_calendar *ret_calendar, struct atl_error *err)
{
    char copy[ATL_CALENDAR_TEXT_MAX + 1];
    char *words[WORDS_MAX + 2] = {0};
    size_t count = 0;
    struct atl_calendar calendar = {0};
    if (!atl_copy(copy, sizeof copy, text))
        return atl_fail(err, ATL_E_INVALID, "schedule", "a schedule has at most %d characters",
                        ATL_CALENDAR_TEXT_MAX);
    char *at = atl_text_lower(copy);
    while (count <= WORDS_MAX && (words[count] = atl_text_item(&at, "")) != NULL)
        count++;
    calendar.utc = count > 1 && strcmp(words[count - 1], "utc") == 0;
    if (calendar.utc)
        words[--count] = NULL;
    if (count == 0)
        return atl_fail(err, ATL_E_INVALID, "schedule", ATL_CODED("schedule-empty", "the schedule is empty"));
    const char *long_form = count == 1 ? expand(words[0]) : NULL;
    if (long_form != NULL) {
        (void)atl_copy(copy, sizeof copy, long_form);
        words[0] = copy;
    }
    ATL_TRY(parse_words(words, &calendar, err));
    *ret_calendar = calendar;
    return ATL_OK;
}

/* The computation counts in eras of 400 years that begin on 1 March. */
struct atl_date atl_calendar_date(int64_t day)
{
    int64_t shifted = day + 719468;
    int64_t of_era = shifted % 146097;
    int64_t year_of_era = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    int64_t of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    int64_t since_march = (5 * of_year + 2) / 153;
    return (struct atl_date){.year = (int)(shifted / 146097 * 400 + year_of_era + (since_march >= 10)),
                             .month = (int)((since_march + 2) % 12 + 1),
                             .day = (int)(of_year - (153 * since_march + 2) / 5 + 1)};
}

/* Returns 0 if the day matches. Otherwise that many days from it on do not match. */
static int count_skipped_days(const struct atl_calendar *calendar, int64_t day)
{
    constexpr int SHORTEST_MONTH = 28;
    const struct atl_date date = atl_calendar_date(day);
    const int rest_of_month = date.day < SHORTEST_MONTH ? SHORTEST_MONTH + 1 - date.day : 1;
    if (!has_bit(calendar->years, date.year - ATL_CALENDAR_YEAR_MIN))
        return rest_of_month + (12 - date.month) * SHORTEST_MONTH;
    if (!has_bit(&calendar->months, date.month - 1))
        return rest_of_month;
    return has_bit(&calendar->weekdays, (day + 3) % 7) && has_bit(&calendar->days, date.day - 1) ? 0 : 1;
}

/* Returns the first matching clock reading later than `after`, or -1. */
static int64_t next_reading(const struct atl_calendar *calendar, int64_t after)
{
    for (int64_t at = after < 0 ? 0 : after + 1; at < TIME_MAX;) {
        const int64_t skipped_days = count_skipped_days(calendar, at / DAY);
        if (skipped_days > 0)
            at += skipped_days * DAY - at % DAY;
        else if (!has_bit(&calendar->hours, at % DAY / HOUR))
            at += HOUR - at % HOUR;
        else if (!has_bit(&calendar->minutes, at % HOUR / MINUTE))
            at += MINUTE - at % MINUTE;
        else if (!has_bit(&calendar->seconds, at % MINUTE))
            at++;
        else
            return at;
    }
    return -1;
}

/* Returns the first time in (from, to] with another offset than `offset`. */
static int64_t find_change(atl_zone_fn *zone, int64_t from, int64_t to, int64_t offset)
{
    while (to - from > 1) {
        int64_t middle = from + (to - from) / 2;
        if (zone(middle) == offset)
            from = middle;
        else
            to = middle;
    }
    return to;
}

static bool is_repeated(atl_zone_fn *zone, int64_t time)
{
    int64_t shift = zone(time - DAY) - zone(time);
    return shift > 0 && zone(time - shift) != zone(time);
}

static int64_t utc_offset(int64_t)
{
    return 0;
}

bool atl_calendar_next(const struct atl_calendar *calendar, int64_t after, atl_zone_fn *zone,
                       int64_t *ret_time)
{
    if (zone == NULL || calendar->utc)
        zone = utc_offset;
    if (after >= TIME_MAX)
        return false;
    after = after < 0 ? -1 : after;
    for (int64_t offset = zone(after);;) {
        int64_t reading = next_reading(calendar, after + offset);
        int64_t time = reading - offset;
        if (reading < 0)
            return false;
        if (time - after > (int64_t)2 * DAY) { /* the offset changes at most once in the remaining span */
            after = time - DAY;
            offset = zone(after);
            continue;
        }
        /* If the clock skips the reading, the event happens at the change. */
        if (zone(time) != offset) {
            time = find_change(zone, after, time, offset);
            offset = zone(time);
            if (reading >= time + offset) {
                after = time - 1;
                continue;
            }
        } else if (calendar->hours != ALL_HOURS && is_repeated(zone, time)) {
            after = time;
            continue;
        }
        *ret_time = time;
        return true;
    }
}
