/* Reads and edits replication.cfg, and computes the times of runs. */
#include "core/replication/jobs.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replication.msg.h"
#include "pure/base/array.h"
#include "pure/base/backoff.h"

constexpr int RETRY_FIRST_S = 60;
constexpr int RETRY_MAX_S = 1800;
constexpr int CLOCK_STEP_S = 60;
constexpr int DIGITS_MAX = 9;

static bool has_target(const struct atl_section *section)
{
    return ((const Atoll__Replication__V1__JobSection *)section->message)->target != NULL;
}

static const struct atl_collection collection = {.path = BACKUP_REPLICATION_CFG,
                                                 .table = &atl_msg_replication_v1_JobSection,
                                                 .noun = "replication job",
                                                 .type = "local",
                                                 .required = "target",
                                                 .ignored = "source", /* the scheduler would restore it */
                                                 .absent = "no such replication job",
                                                 .is_usable = has_target};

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
    struct backup_replication_config config = {.file = {.collection = &collection, .arena = arena}};
    ATL_TRY(atl_objects_read(&config.file, text, size, err));

    config.jobs = atl_arena_array(arena, struct backup_replication_job, config.file.count + 1);
    for (size_t i = 0; i < config.file.count; i++) {
        struct backup_replication_job job = {.section = (void *)config.file.items[i].message};
        if (strcmp(job.section->type, collection.type) == 0 && has_target(&config.file.items[i]) &&
            backup_replication_parse_id(job.section->id, &job.vmid, &job.number))
            config.jobs[config.count++] = job;
    }
    qsort(config.jobs, config.count, sizeof *config.jobs, by_id);
    *ret_config = config;
    return ATL_OK;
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
    struct atl_objects file = config->file;
    struct atl_change change = {
        .verb = ATL_POST, .table = &atl_msg_replication_v1_CreateJobRequest, .input = &params->base};
    ATL_TRY(atl_objects_change(&file, &change, err));

    if (strcmp(params->target, guest_node) == 0)
        return atl_fail(
            err, ATL_E_INVALID, "target",
            ATL_CODED("target-has-guest", "guest %" PRIu32 " is on node '%s'; choose another target"),
            job.vmid, guest_node);
    for (size_t i = 0; i < config->count; i++)
        if (config->jobs[i].vmid == job.vmid && strcmp(config->jobs[i].section->target, params->target) == 0)
            return atl_fail(err, ATL_E_EXISTS, "target", "job '%s' already replicates the guest to node '%s'",
                            config->jobs[i].section->id, params->target);
    ATL_TRY(check_settings(params->settings, guest_node, err));

    job.section = change.after;
    pb_replication_settings_copy_source(job.section->settings, file.arena, guest_node);
    config->file = file;
    return ATL_OK;
}

enum atl_code backup_replication_change(struct backup_replication_config *config,
                                        struct backup_replication_job *job,
                                        const Atoll__Replication__V1__UpdateJobRequest *params,
                                        struct atl_error *err)
{
    struct atl_objects file = config->file;
    struct atl_change change = {.verb = ATL_PUT,
                                .table = &atl_msg_replication_v1_UpdateJobRequest,
                                .input = &params->base,
                                .id = job->section->id};
    ATL_TRY(atl_objects_change(&file, &change, err));
    ATL_TRY(check_settings(params->settings, job->section->settings->source, err));

    job->section = change.after;
    config->file = file;
    return ATL_OK;
}

void backup_replication_remove(struct backup_replication_config *config,
                               const struct backup_replication_job *job)
{
    for (size_t i = config->file.count; i > 0; i--)
        if (config->file.items[i - 1].message == &job->section->base)
            atl_objects_remove(&config->file, &config->file.items[i - 1]);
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

int64_t backup_replication_max_age_s(const struct backup_replication_job *job, int64_t since,
                                     atl_zone_fn *zone)
{
    constexpr int MISSED_RUNS = 4;
    constexpr int LEAST_S = 3600;
    struct atl_calendar calendar;
    int64_t at = since;
    if (atl_calendar_parse(job->section->settings->schedule ?: BACKUP_REPLICATION_SCHEDULE, &calendar,
                           NULL) != ATL_OK)
        return 0;
    for (int i = 0; i < MISSED_RUNS; i++)
        if (!atl_calendar_next(&calendar, at, zone, &at))
            return 0;
    return at - since > LEAST_S ? at - since : LEAST_S;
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
