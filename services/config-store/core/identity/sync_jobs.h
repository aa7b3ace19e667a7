/* The sections of type realm-sync in jobs.cfg, and their times. Sections of other types are kept. */
#ifndef CONFIG_CORE_IDENTITY_SYNC_JOBS_H
#define CONFIG_CORE_IDENTITY_SYNC_JOBS_H

#include "atoll/access/v1/realms.pb-c.h"
#include "pure/config/collection.h"
#include "pure/formats/calendar.h"

#define CONFIG_JOBS          "jobs.cfg"
#define CONFIG_SYNC_JOB_TYPE "realm-sync"

extern const struct atl_collection config_sync_jobs;

struct atl_objects config_sync_jobs_read(const char *text, size_t size, struct atl_arena *arena);
/* Returns NULL for NULL and for a job of another type. A job has `settings`. */
Atoll__Access__V1__SyncJob *config_sync_job_of(const struct atl_section *section);

/* The file .state/realm-sync/ID. The node that changes it runs the job. */
struct config_sync_times {
    int64_t since;    /* the first event after this time is due; 0: there is no such file yet */
    int64_t last_run; /* 0: never */
};
char *config_sync_times_path(const char *id, struct atl_arena *arena);
struct config_sync_times config_sync_times_read(const char *text);
void config_sync_times_write(struct config_sync_times times, struct atl_buf *out);

/* Returns the time at which the job is due, or 0 if it is disabled or has no further event. */
int64_t config_sync_job_due(const Atoll__Access__V1__SyncJob *job, int64_t since, atl_zone_fn *zone);

#endif
