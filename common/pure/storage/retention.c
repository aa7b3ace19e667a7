/* Retention of backups; see retention.h. */
#include "pure/storage/retention.h"

#include <string.h>

#include "pure/base/arena.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int DAY = 86400;

static const char *const rule_names[ATL_KEEP_RULES + 1] = {
    "keep-last", "keep-hourly", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly", "keep-all"};

bool atl_retention_keeps_all(const struct atl_retention *retention)
{
    for (size_t rule = 0; rule < ATL_KEEP_RULES; rule++)
        if (retention->keep[rule] != 0)
            return false;
    return true;
}

/* Stores KEY=NUMBER in the slot of its rule. */
static bool parse_item(const char *item, size_t length, uint64_t counts[ATL_KEEP_RULES + 1])
{
    char text[48];
    while (length > 0 && item[length - 1] == ' ')
        length--;
    if (length >= sizeof text)
        return false;
    memcpy(text, item, length);
    text[length] = '\0';
    char *value = strchr(text, '=');
    if (value == NULL)
        return false;
    *value++ = '\0';
    for (size_t rule = 0; rule <= ATL_KEEP_RULES; rule++)
        if (strcmp(text, rule_names[rule]) == 0)
            return atl_uint_from_text(value, &counts[rule]);
    return false;
}

enum atl_code atl_retention_parse(const char *text, struct atl_retention *ret_retention,
                                  struct atl_error *err)
{
    uint64_t counts[ATL_KEEP_RULES + 1] = {0};
    for (const char *at = text != NULL ? text + strspn(text, ", ") : ""; *at != '\0';
         at += strspn(at, ", ")) {
        size_t length = strcspn(at, ",");
        if (!parse_item(at, length, counts))
            return atl_fail(err, ATL_E_INVALID, "prune-backups",
                            ATL_CODED("retention-form", "'%.*s' is not a rule such as keep-daily=7"),
                            (int)length, at);
        at += length;
    }
    memcpy(ret_retention->keep, counts, sizeof ret_retention->keep);
    if (counts[ATL_KEEP_RULES] != 0 && !atl_retention_keeps_all(ret_retention))
        return atl_fail(err, ATL_E_INVALID, "prune-backups",
                        ATL_CODED("keep-all-alone", "keep-all cannot be combined with other rules"));
    return ATL_OK;
}

/* Counts the months since the year 0. The calculation starts each year in March, after the leap day. */
static int64_t month_of(int64_t day)
{
    int64_t shifted = day + 719468;
    int64_t of_era = shifted % 146097;
    int64_t year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    int64_t of_year = of_era - (365 * year + year / 4 - year / 100);
    return (shifted / 146097 * 400 + year) * 12 + (5 * of_year + 2) / 153 + 2;
}

/* Returns a number that the backups of one period share. */
static int64_t period_of(size_t rule, const struct atl_retained *backups, size_t index)
{
    int64_t time = backups[index].local_time > 0 ? backups[index].local_time : 0;
    switch (rule) {
    case ATL_KEEP_LAST:
        return (int64_t)index;
    case ATL_KEEP_HOURLY:
        return time / 3600;
    case ATL_KEEP_DAILY:
        return time / DAY;
    case ATL_KEEP_WEEKLY:
        return (time / DAY + 3) / 7; /* day 0 was a Thursday */
    case ATL_KEEP_MONTHLY:
        return month_of(time / DAY);
    default:
        return month_of(time / DAY) / 12;
    }
}

/* Returns the index after the last backup in the period of backups[first]. */
static size_t end_of_period(size_t rule, const struct atl_retained *backups, size_t count, size_t first)
{
    size_t end = first + 1;
    while (end < count && period_of(rule, backups, end) == period_of(rule, backups, first))
        end++;
    return end;
}

/* Keeps the newest free backup of a period, unless an earlier rule has kept one. Returns true if it does. */
static bool keep_newest(struct atl_retained *period, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (period[i].keep && !period[i].protected)
            return false;
    bool has_kept = false;
    for (size_t i = 0; i < count; i++) {
        if (period[i].protected || period[i].is_superseded)
            continue;
        period[i].keep = !has_kept;
        period[i].is_superseded = has_kept;
        has_kept = true;
    }
    return has_kept;
}

static void apply_rule(size_t rule, uint64_t wanted, struct atl_retained *backups, size_t count)
{
    for (size_t first = 0, end = 0; first < count && wanted > 0; first = end) {
        end = end_of_period(rule, backups, count, first);
        wanted -= keep_newest(backups + first, end - first);
    }
}

static void apply_rules(const struct atl_retention *retention, struct atl_retained *backups, size_t count)
{
    bool all = atl_retention_keeps_all(retention);
    for (size_t i = 0; i < count; i++) {
        backups[i].keep = all || backups[i].protected;
        backups[i].is_superseded = false;
    }
    for (size_t rule = 0; rule < ATL_KEEP_RULES; rule++)
        apply_rule(rule, retention->keep[rule], backups, count);
}

/* Judges the damaged backups among all backups, and the good ones among themselves. */
static void apply_to_guest(const struct atl_retention *retention, struct atl_retained *backups, size_t count,
                           struct atl_arena *arena)
{
    struct atl_retained *good = atl_arena_array(arena, struct atl_retained, count + 1);
    size_t good_count = 0;
    for (size_t i = 0; i < count; i++)
        if (!backups[i].is_damaged)
            good[good_count++] = backups[i];
    apply_rules(retention, backups, count);
    apply_rules(retention, good, good_count);
    for (size_t i = 0; i < count; i++)
        if (!backups[i].is_damaged)
            backups[i] = *good++;
}

static void fill_identities(struct atl_retained *backups, size_t count)
{
    const char *identity = NULL;
    for (size_t i = 0; i < count && identity == NULL; i++)
        identity = backups[i].identity;
    for (size_t i = 0; i < count; i++)
        identity = backups[i].identity = backups[i].identity ?: identity;
}

void atl_retention_apply(const struct atl_retention *retention, struct atl_retained *backups, size_t count)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_retained *own = atl_arena_array(&arena, struct atl_retained, count + 1);
    size_t *places = atl_arena_array(&arena, size_t, count + 1);
    bool *is_done = atl_arena_array(&arena, bool, count + 1);
    fill_identities(backups, count);
    for (size_t first = 0; first < count; first++) {
        size_t own_count = 0;
        for (size_t i = first; i < count && !is_done[first]; i++) {
            if (!atl_text_is(backups[i].identity, backups[first].identity))
                continue;
            places[own_count] = i;
            own[own_count++] = backups[i];
        }
        apply_to_guest(retention, own, own_count, &arena);
        for (size_t i = 0; i < own_count; i++) {
            backups[places[i]] = own[i];
            is_done[places[i]] = true;
        }
    }
}
