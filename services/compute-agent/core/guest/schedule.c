/* Scheduled snapshots and their retention; see schedule.h. */
#include "core/guest/schedule.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

enum period { HOURLY, DAILY, WEEKLY, MONTHLY, PERIODS };
static const char *const period_names[PERIODS] = {"hourly", "daily", "weekly", "monthly"};

static int64_t days_of_month(int64_t year, int64_t month)
{
    static const int64_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return days[month] + (month == 1 && is_leap);
}

/* 20270131 */
static int64_t date_of(int64_t day)
{
    int64_t months = 0;
    for (; day >= days_of_month(1970 + months / 12, months % 12); months++)
        day -= days_of_month(1970 + months / 12, months % 12);
    return (1970 + months / 12) * 10000 + (months % 12 + 1) * 100 + day + 1;
}

static int64_t stamp_of(enum period period, int64_t now)
{
    int64_t day = now / 86400;
    if (period == HOURLY)
        return date_of(day) * 100 + now % 86400 / 3600;
    if (period == WEEKLY)
        return date_of(day - (day + 3) % 7); /* Monday */
    return period == MONTHLY ? date_of(day) / 100 : date_of(day);
}

/* A new snapshot comes first, so that a failure never shortens the history. */
static struct compute_schedule_step step_of(const struct compute_snapshots *file, enum period period,
                                            size_t keep, int64_t now)
{
    const char *prefix = atl_arena_format(file->arena, "auto-%s-", period_names[period]);
    const char *due = atl_arena_format(file->arena, "%s%" PRId64, prefix, stamp_of(period, now));
    const char *oldest = NULL;
    size_t count = 0;
    if (compute_snapshots_find(file, due) == NULL)
        return (struct compute_schedule_step){.name = due};
    for (size_t i = 1; i < *file->count; i++) {
        const char *name = (*file->sections)[i].name;
        if (strlen(name) != strlen(due) || !atl_text_begins(name, prefix) ||
            name[strlen(prefix) + strspn(name + strlen(prefix), "0123456789")] != '\0')
            continue;
        count++;
        if (strcmp(name, due) != 0 && (oldest == NULL || strcmp(name, oldest) < 0))
            oldest = name;
    }
    return (struct compute_schedule_step){.name = count > keep ? oldest : NULL, .deletes = true};
}

char *compute_schedule_undo_name(int64_t until, struct atl_arena *arena)
{
    return atl_arena_format(arena, COMPUTE_SCHEDULE_UNDO "%" PRId64 "-%02d%02d%02d", date_of(until / 86400),
                            (int)(until % 86400 / 3600), (int)(until % 3600 / 60), (int)(until % 60));
}

static const char *find_expired_undo(const struct compute_snapshots *file, int64_t now)
{
    const char *due = compute_schedule_undo_name(now, file->arena);
    for (size_t i = 1; i < *file->count; i++) {
        const char *name = (*file->sections)[i].name;
        const char *stamp = atl_text_after(name, COMPUTE_SCHEDULE_UNDO);
        if (stamp != NULL && strlen(name) == strlen(due) && stamp[strspn(stamp, "0123456789-")] == '\0' &&
            strcmp(name, due) <= 0)
            return name;
    }
    return NULL;
}

struct compute_schedule_step compute_schedule_next(const struct compute_snapshots *file, int64_t now)
{
    const char *schedule = compute_snapshots_get(file, *file->sections, "snapshot-schedule");
    const char *is_template = compute_snapshots_get(file, *file->sections, "template");
    const struct compute_schedule_step expired = {.name = find_expired_undo(file, now), .deletes = true};
    struct compute_schedule_step step = {0};
    if (schedule == NULL || (is_template != NULL && strcmp(is_template, "1") == 0))
        return expired;
    for (enum period period = HOURLY; period < PERIODS && step.name == NULL; period++) {
        const char *entry = strstr(schedule, period_names[period]);
        const char *count = entry != NULL ? strchr(entry, '=') : NULL;
        if (count != NULL)
            step = step_of(file, period, strtoul(count + 1, NULL, 10), now);
    }
    return step.name != NULL ? step : expired;
}
