/* Reads and edits replication.cfg, and computes the times of runs. */
#include "core/replication/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replication.msg.h"
#include "pure/array.h"
#include "pure/backoff.h"

enum { RETRY_FIRST_S = 60, RETRY_MAX_S = 1800, CLOCK_STEP_S = 60, DIGITS_MAX = 9 };

static const struct atl_message *const table = &atl_msg_replication_v1_JobSection;

static bool parse_number(const char *text, size_t length, uint32_t *ret_number)
{
    if (length == 0 || length > DIGITS_MAX || (text[0] == '0' && length > 1))
        return false;
    *ret_number = (uint32_t)strtoul(text, NULL, 10);
    return true;
}

bool backup_replication_parse_id(const char *id, uint32_t *ret_vmid, uint32_t *ret_number)
{
    size_t first = strspn(id, "0123456789");
    if (id[first] != '-')
        return false;
    const char *rest = id + first + 1;
    size_t second = strspn(rest, "0123456789");
    return rest[second] == '\0' && parse_number(id, first, ret_vmid) && *ret_vmid >= 100 &&
           parse_number(rest, second, ret_number);
}

/* --- the file --- */

static int by_id(const void *left, const void *right)
{
    const struct backup_replication_job *a = left;
    const struct backup_replication_job *b = right;
    if (a->vmid != b->vmid)
        return a->vmid < b->vmid ? -1 : 1;
    return ATL_COMPARE(a->number, b->number);
}

enum atl_code backup_replication_read(const char *text, size_t size, struct atl_arena *arena,
                                      struct backup_replication_config *ret_config, struct atl_error *err)
{
    struct backup_replication_config config = {.arena = arena};
    if (size > 0 && atl_sections_decode(table, "type", "id", text, size, arena, &config.sections,
                                        &config.section_count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot read " BACKUP_REPLICATION_CFG);
    atl_digest(size > 0 ? text : "", size, config.digest);
    config.jobs = atl_arena_array(arena, struct backup_replication_job, config.section_count + 1);
    for (size_t i = 0; i < config.section_count; i++) {
        struct backup_replication_job job = {.section = (void *)config.sections[i].message};
        if (job.section->type == NULL || strcmp(job.section->type, "local") != 0 || job.section->id == NULL ||
            job.section->target == NULL ||
            !backup_replication_parse_id(job.section->id, &job.vmid, &job.number))
            continue;
        if (job.section->settings == NULL)
            job.section->settings = pb_replication_settings_new(arena);
        config.jobs[config.count++] = job;
    }
    qsort(config.jobs, config.count, sizeof *config.jobs, by_id);
    *ret_config = config;
    return ATL_OK;
}

void backup_replication_write(const struct backup_replication_config *config, struct atl_buf *out)
{
    atl_sections_encode(table, "type", "id", config->sections, config->section_count, out);
}

struct backup_replication_job *backup_replication_find(const struct backup_replication_config *config,
                                                       const char *id)
{
    struct backup_replication_job key = {0};
    if (config->count == 0 || !backup_replication_parse_id(id, &key.vmid, &key.number))
        return NULL;
    return bsearch(&key, config->jobs, config->count, sizeof key, by_id);
}

/* --- changes --- */

static enum atl_code check_settings(const Atoll__Replication__V1__Settings *settings, const char *source,
                                    struct atl_error *err)
{
    struct atl_calendar calendar;
    if (settings == NULL)
        return ATL_OK;
    if (settings->source != NULL && source != NULL && strcmp(settings->source, source) != 0)
        return atl_fail(err, ATL_E_INVALID, "source", "the guest is on node '%s', not on '%s'", source,
                        settings->source);
    return settings->schedule != NULL ? atl_calendar_parse(settings->schedule, &calendar, err) : ATL_OK;
}

enum atl_code backup_replication_add(struct backup_replication_config *config,
                                     const Atoll__Replication__V1__CreateJobRequest *params,
                                     const char *guest_node, struct atl_error *err)
{
    struct backup_replication_job job = {0};
    if (!backup_replication_parse_id(params->id, &job.vmid, &job.number))
        return atl_fail(err, ATL_E_INVALID, "id", "write the number of the job without leading zeros");
    if (backup_replication_find(config, params->id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "id", "replication job '%s' already exists", params->id);
    if (strcmp(params->target, guest_node) == 0)
        return atl_fail(err, ATL_E_INVALID, "target",
                        "guest %" PRIu32 " is on node '%s'; choose another target", job.vmid, guest_node);
    for (size_t i = 0; i < config->count; i++)
        if (config->jobs[i].vmid == job.vmid && strcmp(config->jobs[i].section->target, params->target) == 0)
            return atl_fail(err, ATL_E_EXISTS, "target", "job '%s' already replicates the guest to node '%s'",
                            config->jobs[i].section->id, params->target);
    ATL_TRY(check_settings(params->settings, guest_node, err));
    job.section = pb_replication_job_section_new(config->arena);
    pb_replication_job_section_set_type(job.section, "local");
    job.section->id = params->id;
    job.section->target = params->target;
    job.section->settings = pb_replication_settings_new(config->arena);
    if (params->settings != NULL)
        *job.section->settings = *params->settings;
    pb_replication_settings_copy_source(job.section->settings, config->arena, guest_node);
    size_t capacity = config->section_count;
    ATL_APPEND(config->arena, config->sections, config->section_count, &capacity,
               (struct atl_section){.name = params->id, .message = &job.section->base});
    return ATL_OK;
}

enum atl_code backup_replication_change(struct backup_replication_config *config,
                                        struct backup_replication_job *job,
                                        const Atoll__Replication__V1__UpdateJobRequest *params,
                                        struct atl_error *err)
{
    const struct atl_message *type = &atl_msg_replication_v1_Settings;
    Atoll__Replication__V1__Settings *settings = job->section->settings;
    ATL_TRY(atl_digest_check(config->digest, params->digest, err));
    ATL_TRY(check_settings(params->settings, settings->source, err));
    char *rest = atl_arena_copy_text(config->arena, params->remove);
    for (const char *name; (name = strsep(&rest, ",; ")) != NULL;) {
        if (name[0] == '\0' || strcmp(name, "source") == 0) /* the scheduler would restore it */
            continue;
        if (atl_message_field(type, name) == NULL)
            return atl_fail(err, ATL_E_INVALID, "delete", "cannot delete option '%s'", name);
        if (params->settings != NULL && atl_message_given(type, &params->settings->base, name))
            return atl_fail(err, ATL_E_INVALID, "delete", "cannot set and delete option '%s' at once", name);
        (void)atl_message_clear(type, &settings->base, name);
    }
    if (params->settings != NULL)
        atl_message_merge(type, &settings->base, &params->settings->base, config->arena);
    return ATL_OK;
}

void backup_replication_remove(struct backup_replication_config *config,
                               const struct backup_replication_job *job)
{
    size_t kept = 0;
    for (size_t i = 0; i < config->section_count; i++)
        if (config->sections[i].message != &job->section->base)
            config->sections[kept++] = config->sections[i];
    config->section_count = kept;
}

bool backup_replication_follow(struct backup_replication_job *job, const char *guest_node,
                               struct atl_arena *arena)
{
    Atoll__Replication__V1__Settings *settings = job->section->settings;
    if (guest_node == NULL) {
        if (settings->remove_job != NULL)
            return false;
        pb_replication_settings_set_remove_job(settings, "full");
        return true;
    }
    if (settings->source != NULL && strcmp(settings->source, guest_node) == 0)
        return false;
    if (settings->source != NULL && strcmp(job->section->target, guest_node) == 0)
        job->section->target = settings->source;
    pb_replication_settings_copy_source(settings, arena, guest_node);
    return true;
}

/* --- times --- */

static int64_t retry_delay_s(uint32_t fail_count)
{
    return atl_backoff(RETRY_FIRST_S, (int64_t)fail_count - 1, RETRY_MAX_S);
}

bool backup_replication_next(const struct backup_replication_job *job,
                             const Atoll__Replication__V1__JobState *state, int64_t now, atl_zone_fn *zone,
                             int64_t *ret_time)
{
    const Atoll__Replication__V1__Settings *settings = job->section->settings;
    bool removing = settings->remove_job != NULL;
    struct atl_calendar calendar;
    if (settings->disable && !removing)
        return false;
    if (state == NULL || state->last_try <= 0 || state->last_try > now + CLOCK_STEP_S ||
        removing != (bool)state->removing || (removing && state->fail_count == 0)) {
        *ret_time = now;
        return true;
    }
    if (state->fail_count > 0) {
        *ret_time = state->last_try + retry_delay_s(state->fail_count);
        return true;
    }
    const char *schedule = settings->schedule ?: BACKUP_REPLICATION_SCHEDULE;
    return atl_calendar_parse(schedule, &calendar, NULL) == ATL_OK &&
           atl_calendar_next(&calendar, state->last_try, zone, ret_time);
}

void backup_replication_record(Atoll__Replication__V1__JobState *state, int64_t started, double duration_s,
                               char *error)
{
    pb_replication_job_state_set_last_try(state, started);
    pb_replication_job_state_set_duration(state, duration_s);
    pb_replication_job_state_set_fail_count(state, error != NULL ? state->fail_count + 1 : 0);
    if (error == NULL)
        pb_replication_job_state_set_last_sync(state, started);
    state->error = error;
}
