/* Any bytes as a schedule, as vzdump.conf and as jobs.cfg. */
#include "atoll/backup/v1/jobs.atl.h"
#include "core/jobs/file.h"
#include "core/jobs/schedule.h"
#include "core/jobs/settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int64_t summer_time(int64_t time)
{
    return time / (INT64_C(180) * 86400) % 2 * 3600;
}

static void use_settings(const Atoll__Backup__V1__VzdumpSettings *settings, struct atl_arena *arena)
{
    if (backup_settings_check(settings, NULL) == ATL_OK)
        (void)backup_settings_request(backup_settings_merge(settings, settings, arena), 4, arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const int64_t now = INT64_C(116) * 180 * 86400 - 600;
    struct atl_calendar calendar;
    struct atl_objects file = {.collection = backup_job_collection(BACKUP_JOB_VZDUMP), .arena = &arena};
    int64_t next = 0;
    if (atl_calendar_parse(text, &calendar, NULL) == ATL_OK &&
        atl_calendar_next(&calendar, now, summer_time, &next))
        atl_assert(next > now);
    use_settings(backup_settings_parse(data, size, &arena, NULL), &arena);
    if (atl_objects_read(&file, (const char *)data, size, NULL) != ATL_OK)
        return 0;
    for (size_t i = 0; i < file.count; i++) {
        const Atoll__Backup__V1__JobEntry *job = (const void *)file.items[i].message;
        if (backup_job_check(&file.items[i], NULL) == ATL_OK)
            use_settings(job->settings, &arena);
        (void)backup_message_convert(&atl_msg_backup_v1_JobEntry, job, &atl_msg_backup_v1_RestoreTestOptions,
                                     &arena);
    }
    atl_objects_write(&file, &out);
    return 0;
}
