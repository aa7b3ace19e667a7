/* Describes and checks the jobs in jobs.cfg. */
#include "core/jobs/file.h"

#include <string.h>

#include "atoll/backup/v1/jobs.msg.h"
#include "core/jobs/selection.h"
#include "core/jobs/settings.h"
#include "pure/base/job_state.h"
#include "pure/formats/calendar.h"

static const struct atl_message *const entry_table = &atl_msg_backup_v1_JobEntry;

static char *old_schedule(const char *starttime, const char *dow, struct atl_arena *arena)
{
    static const char *const days[] = {"mon", "tue", "wed", "thu", "fri", "sat", "sun"};
    const char *list = "";
    for (size_t i = 0; i < ATL_COUNT(days) && dow != NULL; i++)
        if (strstr(dow, days[i]) != NULL)
            list = atl_arena_format(arena, "%s%s%s", list, list[0] != '\0' ? "," : "", days[i]);
    return atl_arena_format(arena, "%s%s%s", list, list[0] != '\0' ? " " : "", starttime);
}

/* Lets the selection and the target of the request replace the old ones. */
static void replace_choices(Atoll__Backup__V1__VzdumpOptions *options,
                            const Atoll__Backup__V1__VzdumpOptions *given)
{
    if (backup_selection_given(given)) {
        options->vmid = given->vmid;
        options->pool = given->pool;
        if (!given->all && given->exclude == NULL) {
            options->exclude = NULL;
            options->all = false;
            options->has_all = given->has_all;
        }
    }
    if (given->storage != NULL || given->dumpdir != NULL) {
        options->storage = given->storage;
        options->dumpdir = given->dumpdir;
    }
}

static enum atl_code complete_job(struct atl_objects *jobs, struct atl_change *change, struct atl_error *err)
{
    Atoll__Backup__V1__JobEntry *job = change->after;
    const Atoll__Backup__V1__JobEntry *given = change->given;
    const char *starttime = atl_message_text(change->table, change->input, "starttime", jobs->arena);
    if (starttime != NULL && given->timing->schedule != NULL)
        return atl_fail(err, ATL_E_INVALID, "starttime", "give either schedule or starttime, not both");
    if (starttime != NULL) {
        const char *days = atl_message_text(change->table, change->input, "dow", jobs->arena);
        job->timing->schedule = old_schedule(starttime, days, jobs->arena);
        (void)atl_section_remove(change->section, "schedule");
    }

    replace_choices(job->settings->options, given->settings->options);
    return backup_job_check(change->section, err);
}

char *backup_job_state_path(const char *id, struct atl_arena *arena)
{
    return atl_arena_format(arena, ATL_JOB_STATE_FOLDER "%s", id);
}

#define JOB_FILE                                                                                             \
    .path = BACKUP_JOBS_FILE, .table = &atl_msg_backup_v1_JobEntry, .noun = "job",                           \
    .ignored = "starttime dow", .refuses_line_breaks = true, .absent = "No such job",                        \
    .state_path = backup_job_state_path, .check = complete_job

const struct atl_collection *backup_job_collection(const char *type)
{
    static const struct atl_collection backups = {JOB_FILE, .type = BACKUP_JOB_VZDUMP};
    static const struct atl_collection tests = {JOB_FILE, .type = BACKUP_JOB_TEST};
    return strcmp(type, BACKUP_JOB_TEST) == 0 ? &tests : &backups;
}

static bool remove_id(char **text, const char *id, struct atl_arena *arena)
{
    struct atl_list ids = atl_list_from_text(*text, arena);
    if (!atl_list_has(&ids, id))
        return false;
    atl_list_remove(&ids, id);
    *text = ids.count > 0 ? atl_list_to_text(&ids, arena) : NULL;
    return true;
}

bool backup_job_forget_guest(Atoll__Backup__V1__JobEntry *job, uint32_t vmid, struct atl_arena *arena)
{
    Atoll__Backup__V1__VzdumpOptions *options = job->settings->options;
    const char *id = atl_arena_format(arena, "%" PRIu32, vmid);
    if (!remove_id(&options->exclude, id, arena))
        return remove_id(&options->vmid, id, arena);
    options->all = options->has_all = true; /* `exclude` has implied it */
    return true;
}

enum atl_code backup_job_check(const struct atl_section *section, struct atl_error *err)
{
    const Atoll__Backup__V1__JobEntry *job = (const void *)section->message;
    struct atl_calendar calendar;
    for (size_t i = 0; i < section->unknown_count; i++) {
        const char *key = section->unknown[i].key;
        if (atl_message_field(entry_table, key) != NULL)
            return atl_fail(err, ATL_E_INVALID, key, "jobs.cfg has an invalid value for %s", key);
    }
    if (job->timing->schedule == NULL)
        return atl_fail(err, ATL_E_INVALID, "schedule", "a job needs a schedule");
    if (!backup_selection_given(job->settings->options))
        return atl_fail(err, ATL_E_INVALID, "vmid",
                        ATL_CODED("job-needs-guests", "select guests with vmid, all or pool"));
    if (strcmp(job->type, BACKUP_JOB_TEST) == 0 && job->settings->options->storage == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage", "name the storage that holds the backups");
    ATL_TRY(atl_calendar_parse(job->timing->schedule, &calendar, err));
    return backup_settings_check(job->settings, err);
}

bool backup_job_is_enabled(const Atoll__Backup__V1__JobEntry *job)
{
    return !job->timing->has_enabled || job->timing->enabled;
}
