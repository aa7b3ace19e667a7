/* Scrubs of ZFS pools. The schedule and the time of its last run are properties, so they move with the pool.
 */
#include <string.h>

#include "core/disks/reports.h"
#include "disks/disks.h"
#include "io/loop.h"
#include "io/zone.h"
#include "pure/base/number.h"
#include "pure/formats/calendar.h"

#define SCHEDULE "org.atoll:scrub-schedule"
#define SINCE    "org.atoll:scrub-since"
#define DEBIAN   "org.debian:periodic-scrub" /* Debian's cron job skips a pool that has "disable" */

#define ZFS(disks, err, ...) worker_disks_ask_zfs(disks, ATL_ZFS((disks)->arena, __VA_ARGS__), NULL, err)

enum atl_code worker_disks_read_schedules(struct worker_disks *disks, struct atl_error *err)
{
    static const char columns[] = "name," SCHEDULE "," SINCE;
    char *report = NULL;
    const enum atl_code code = worker_disks_ask_zfs(
        disks, ATL_ZFS(disks->arena, "list", "-H", "-d", "0", "-o", columns), &report, err);
    for (char *cells[3]; worker_next_row(&report, cells, ATL_COUNT(cells));) {
        struct atl_calendar calendar;
        int64_t since = 0;
        if (!atl_int_from_text(cells[2], &since) || atl_calendar_parse(cells[1], &calendar, NULL) != ATL_OK)
            continue;
        for (size_t i = 0; i < disks->report->n_pools; i++) {
            Atoll__Disk__V1__Pool *pool = disks->report->pools[i];
            if (strcmp(pool->name, cells[0]) != 0)
                continue;
            pool->scrub_schedule = cells[1];
            pool->has_next_scrub = atl_calendar_next(&calendar, since, atl_zone_offset, &pool->next_scrub);
        }
    }
    return code;
}

static const char *since_now(const struct worker_disks *disks)
{
    return atl_arena_format(disks->arena, SINCE "=%" PRId64, atl_clock_wall_seconds());
}

enum atl_code worker_disks_schedule(struct worker_disks *disks, struct atl_error *err)
{
    static const char *const properties[] = {SCHEDULE, SINCE, DEBIAN};
    static const char disabled[] = DEBIAN "=disable";
    const char *name = disks->job->name;
    ATL_TRY(worker_disks_pool(disks, err));
    if (disks->job->schedule != NULL)
        return ZFS(disks, err, "set", atl_arena_format(disks->arena, SCHEDULE "=%s", disks->job->schedule),
                   since_now(disks), disabled, name);
    for (size_t i = 0; i < ATL_COUNT(properties); i++)
        ATL_TRY(ZFS(disks, err, "inherit", properties[i], name));
    return ATL_OK;
}

enum atl_code worker_disks_scrub(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_pool(disks, err));
    if (disks->report->pool->has_progress)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "a scrub or resilver of pool '%s' is already running",
                        disks->job->name);
    if (disks->job->only_checks)
        return ATL_OK;
    return worker_disks_run_tool(disks, ATL_ZPOOL(disks->arena, "scrub", disks->job->name), err);
}

enum atl_code worker_disks_stop_scrub(struct worker_disks *disks, struct atl_error *err)
{
    return worker_disks_ask_zfs(disks, ATL_ZPOOL(disks->arena, "scrub", "-s", disks->job->name), NULL, err);
}

/* Reports the pools that are due, and moves their schedules on. The agent starts their tasks. */
enum atl_code worker_disks_scrub_due(struct worker_disks *disks, struct atl_error *err)
{
    Atoll__Disk__V1__Report *report = disks->report;
    const enum atl_code code = worker_disks_pools(disks, err);
    size_t count = 0;
    for (size_t i = 0; i < report->n_pools; i++)
        if (report->pools[i]->has_next_scrub && report->pools[i]->next_scrub <= atl_clock_wall_seconds() &&
            ZFS(disks, NULL, "set", since_now(disks), report->pools[i]->name) == ATL_OK)
            report->pools[count++] = report->pools[i];
    report->n_pools = count;
    return code;
}
