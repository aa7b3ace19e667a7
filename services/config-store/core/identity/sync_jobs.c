/* Scheduled synchronisations of realms. */
#include "core/identity/sync_jobs.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/encoding.h"
#include "pure/formats/url.h"

const struct atl_collection config_sync_jobs = {.path = CONFIG_JOBS,
                                                .table = &atl_msg_access_v1_SyncJob,
                                                .noun = "job",
                                                .type = CONFIG_SYNC_JOB_TYPE,
                                                .drops_empty = true,
                                                .refuses_line_breaks = true,
                                                .absent = "no such synchronisation job",
                                                .state_path = config_sync_times_path};

struct atl_objects config_sync_jobs_read(const char *text, size_t size, struct atl_arena *arena)
{
    struct atl_objects jobs = {.collection = &config_sync_jobs, .arena = arena};
    (void)atl_objects_read(&jobs, text, size, NULL);
    return jobs;
}

Atoll__Access__V1__SyncJob *config_sync_job_of(const struct atl_section *section)
{
    Atoll__Access__V1__SyncJob *job = section != NULL ? (void *)section->message : NULL;
    return job != NULL && strcmp(job->type, CONFIG_SYNC_JOB_TYPE) == 0 ? job : NULL;
}

char *config_sync_times_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, ".state/realm-sync/%s", atl_url_escape(id, arena));
}

struct config_sync_times config_sync_times_read(const char *text)
{
    char *rest = NULL;
    uint32_t since = (uint32_t)strtoul(text, &rest, 10);
    return (struct config_sync_times){.since = since, .last_run = (uint32_t)strtoul(rest, NULL, 10)};
}

void config_sync_times_write(struct config_sync_times times, struct atl_buf *out)
{
    atl_buf_printf(out, "%" PRId64 " %" PRId64 "\n", times.since, times.last_run);
}

int64_t config_sync_job_due(const Atoll__Access__V1__SyncJob *job, int64_t since, atl_zone_fn *zone)
{
    const Atoll__Access__V1__SyncJobSettings *settings = job->settings;
    struct atl_calendar calendar;
    int64_t due = 0;
    if ((settings->has_enabled && !settings->enabled) || job->realm == NULL || settings->schedule == NULL ||
        atl_calendar_parse(settings->schedule, &calendar, NULL) != ATL_OK)
        return 0;
    return atl_calendar_next(&calendar, since, zone, &due) ? due : 0;
}
