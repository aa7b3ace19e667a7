/* The jobs in jobs.cfg; see file.h. */
#include "core/jobs/file.h"

#include <string.h>

#include "atoll/backup/v1/jobs.msg.h"
#include "core/jobs/selection.h"
#include "core/jobs/settings.h"
#include "pure/array.h"
#include "pure/calendar.h"

static const struct atl_message *const entry_table = &atl_msg_backup_v1_JobEntry;

static void add_parts(Atoll__Backup__V1__JobEntry *job, struct atl_arena *arena)
{
    if (job->timing == NULL)
        job->timing = pb_backup_job_timing_new(arena);
    job->settings = backup_settings_copy(job->settings, arena);
}

enum atl_code backup_jobs_parse(const char *text, size_t size, struct atl_arena *arena,
                                struct backup_jobs_file *ret_file, struct atl_error *err)
{
    struct backup_jobs_file file = {0};
    if (atl_sections_decode(entry_table, "type", "id", text, size, arena, &file.sections, &file.count,
                            NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "jobs.cfg is not text; repair it with 'atoll store put'");
    for (size_t i = 0; i < file.count; i++)
        add_parts((void *)file.sections[i].message, arena);
    *ret_file = file;
    return ATL_OK;
}

void backup_jobs_write(const struct backup_jobs_file *file, struct atl_buf *out)
{
    atl_sections_encode(entry_table, "type", "id", file->sections, file->count, out);
}

struct atl_section *backup_jobs_find(const struct backup_jobs_file *file, const char *id)
{
    return ATL_FIND(file->sections, file->count, name, id);
}

struct atl_section *backup_jobs_add(struct backup_jobs_file *file, const char *type, const char *id,
                                    struct atl_arena *arena)
{
    struct atl_section *sections = atl_arena_array(arena, struct atl_section, file->count + 1);
    Atoll__Backup__V1__JobEntry *job = pb_backup_job_entry_new(arena);
    if (file->count > 0)
        memcpy(sections, file->sections, file->count * sizeof *sections);
    job->type = atl_arena_strdup(arena, type);
    job->id = atl_arena_strdup(arena, id);
    add_parts(job, arena);
    sections[file->count] = (struct atl_section){.name = job->id, .message = &job->base};
    file->sections = sections;
    return &sections[file->count++];
}

void backup_jobs_remove(struct backup_jobs_file *file, struct atl_section *section)
{
    file->count--;
    memmove(section, section + 1, (file->count - (size_t)(section - file->sections)) * sizeof *section);
}

static enum atl_code delete_options(struct atl_section *section, const struct atl_message *table,
                                    const ProtobufCMessage *request, struct atl_arena *arena,
                                    struct atl_error *err)
{
    const struct atl_list names =
        atl_list_from_text(atl_message_text(table, request, "delete", arena), arena);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        bool was_unknown = atl_section_remove(section, name) != NULL;
        if (strcmp(name, "id") == 0 || strcmp(name, "type") == 0 ||
            (!was_unknown && atl_message_field(table, name) == NULL))
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' is not an option that can be deleted", name);
        if (atl_message_given(table, request, name))
            return atl_fail(err, ATL_E_INVALID, "delete", "'%s' cannot be set and deleted at once", name);
        (void)atl_message_clear(entry_table, section->message, name);
    }
    return ATL_OK;
}

static char *old_schedule(const char *starttime, const char *dow, struct atl_arena *arena)
{
    static const char *const days[] = {"mon", "tue", "wed", "thu", "fri", "sat", "sun"};
    const char *list = "";
    for (size_t i = 0; i < ATL_COUNT(days) && dow != NULL; i++)
        if (strstr(dow, days[i]) != NULL)
            list = atl_arena_format(arena, "%s%s%s", list, list[0] != '\0' ? "," : "", days[i]);
    return atl_arena_format(arena, "%s%s%s", list, list[0] != '\0' ? " " : "", starttime);
}

/* A line that could not be read gives way to the new value of its option. */
static enum atl_code replace_lines(struct atl_section *section, const Atoll__Backup__V1__JobEntry *change,
                                   struct atl_arena *arena, struct atl_error *err)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(entry_table, &change->base, arena, &params, &count);
    for (size_t i = 0; i < count; i++) {
        if (strpbrk(params[i].value, "\r\n") != NULL)
            return atl_fail(err, ATL_E_INVALID, params[i].name, "%s must not contain a line break",
                            params[i].name);
        (void)atl_section_remove(section, params[i].name);
    }
    return ATL_OK;
}

enum atl_code backup_job_change(struct atl_section *section, const struct atl_message *table,
                                const ProtobufCMessage *request, struct atl_arena *arena,
                                struct atl_error *err)
{
    Atoll__Backup__V1__JobEntry *job = (void *)section->message;
    Atoll__Backup__V1__JobEntry *change = backup_message_convert(table, request, entry_table, arena);
    Atoll__Backup__V1__VzdumpOptions *options = job->settings->options;
    const char *starttime = atl_message_text(table, request, "starttime", arena);
    add_parts(change, arena);
    if (starttime != NULL && change->timing->schedule != NULL)
        return atl_fail(err, ATL_E_INVALID, "starttime", "give either schedule or starttime, not both");
    if (starttime != NULL)
        change->timing->schedule =
            old_schedule(starttime, atl_message_text(table, request, "dow", arena), arena);
    ATL_TRY(delete_options(section, table, request, arena, err));
    ATL_TRY(replace_lines(section, change, arena, err));
    const Atoll__Backup__V1__VzdumpOptions *given = change->settings->options;
    if (backup_selection_given(given)) {
        options->vmid = options->pool = NULL;
        if (!given->all && given->exclude == NULL) {
            options->exclude = NULL;
            options->all = options->has_all = false;
        }
    }
    if (given->storage != NULL || given->dumpdir != NULL)
        options->storage = options->dumpdir = NULL;
    atl_message_merge(entry_table, &job->base, &change->base, arena);
    return backup_job_check(section, err);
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
        return atl_fail(err, ATL_E_INVALID, "vmid", "select guests with vmid, all or pool");
    if (strcmp(job->type, BACKUP_JOB_TEST) == 0 && job->settings->options->storage == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage", "name the storage that holds the backups");
    ATL_TRY(atl_calendar_parse(job->timing->schedule, &calendar, err));
    return backup_settings_check(job->settings, err);
}

bool backup_job_is_enabled(const Atoll__Backup__V1__JobEntry *job)
{
    return !job->timing->has_enabled || job->timing->enabled;
}
