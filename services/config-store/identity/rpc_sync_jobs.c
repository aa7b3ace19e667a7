/* /cluster/jobs/realm-sync. */
#include "atoll/access/v1/realms.msg.h"
#include "core/identity/sync_jobs.h"
#include "identity/rpc_realms.h"
#include "io/zone.h"
#include "tree/file_edit.h"

static struct config_sections read_jobs(const struct config_service *config, struct atl_request *request)
{
    size_t size = 0;
    const char *text = config_text_ahead(config, CONFIG_JOBS, &size);
    return config_sync_jobs_read(text, size, atl_request_arena(request));
}

/* Returns NULL if it has refused the request. */
static struct atl_section *need_job(struct atl_request *request, const struct config_sections *jobs,
                                    const char *id)
{
    struct atl_section *section = config_sections_find(jobs, id);
    if (config_sync_job_of(section, jobs->arena) != NULL)
        return section;
    config_refuse(request, ATL_E_ABSENT, "id", "no such synchronisation job ('%s')", id);
    return NULL;
}

static struct config_sync_times times_of(const struct config_service *config, const char *id,
                                         struct atl_arena *arena)
{
    size_t size = 0;
    return config_sync_times_read(config_text_ahead(config, config_sync_times_path(id, arena), &size));
}

static Atoll__Access__V1__SyncJobRow *row_of(const struct config_service *config,
                                             Atoll__Access__V1__SyncJob *job, struct atl_arena *arena)
{
    Atoll__Access__V1__SyncJobRow *row = pb_access_sync_job_row_new(arena);
    struct config_sync_times times = times_of(config, job->id, arena);
    int64_t due =
        config_sync_job_due(job, times.since != 0 ? times.since : atl_clock_wall_seconds(), atl_zone_offset);
    row->job = job;
    if (!job->settings->has_enabled)
        pb_access_sync_job_settings_set_enabled(job->settings, true);
    if (times.last_run != 0)
        pb_access_sync_job_row_set_last_run(row, times.last_run);
    if (due != 0)
        pb_access_sync_job_row_set_next_run(row, due);
    return row;
}

void config_handle_list_sync_jobs(struct config_service *config, struct atl_request *request,
                                  const Atoll__Access__V1__ListSyncJobsRequest *in)
{
    (void)in;
    (void)config_store_tree(config->store);
    const struct config_sections jobs = read_jobs(config, request);
    Atoll__Access__V1__ListSyncJobsReply reply = pb_access_list_sync_jobs_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < jobs.count; i++) {
        Atoll__Access__V1__SyncJob *job = config_sync_job_of(&jobs.items[i], jobs.arena);
        if (job != NULL)
            pb_access_list_sync_jobs_reply_add_entry(&reply, jobs.arena, &capacity,
                                                     row_of(config, job, jobs.arena));
    }
    atl_request_reply(request, &reply.base);
}

void config_handle_get_sync_job(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__SyncJobRequest *in)
{
    (void)config_store_tree(config->store);
    const struct config_sections jobs = read_jobs(config, request);
    const struct atl_section *section = need_job(request, &jobs, in->id);
    if (section != NULL)
        atl_request_reply(request,
                          &row_of(config, config_sync_job_of(section, jobs.arena), jobs.arena)->base);
}

/* --- changing --- */

static enum atl_code check_job(const struct config_edit *edit, const Atoll__Access__V1__SyncJob *job,
                               struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct atl_subject caller = config_edit_caller(edit, edit->acl);
    struct atl_calendar calendar;
    Atoll__Access__V1__SyncWork *work = NULL;
    if (job->realm == NULL || job->settings->schedule == NULL)
        return atl_fail(err, ATL_E_INVALID, job->realm == NULL ? "realm" : "schedule", "is required");
    ATL_TRY(atl_subject_need(&caller, atl_arena_format(arena, "/access/realm/%s", job->realm),
                             (const char *const[]){"Realm.AllocateUser", NULL}, err));
    ATL_TRY(atl_calendar_parse(job->settings->schedule, &calendar, err));
    return config_sync_prepare(edit->config, job->realm, job->settings->options, arena, &work, err);
}

static bool finish_jobs(struct config_edit *edit, const struct config_sections *jobs)
{
    struct atl_buf text = {0};
    struct atl_error error;
    if (config_sections_write(jobs, CONFIG_JOBS, &text, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    config_edit_file(edit, CONFIG_JOBS, &text);
    config_edit_finish(edit);
    return true;
}

/* The schedule counts from now, so that a change does not start the job. */
static bool change_job(struct config_edit *edit, const struct config_sections *jobs,
                       struct atl_section *section)
{
    struct atl_error error;
    if (config_sections_change(jobs, section, atl_request_rpc(edit->request)->input, edit->params, &error) !=
            ATL_OK ||
        check_job(edit, config_sync_job_of(section, jobs->arena), &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    struct config_sync_times times = times_of(edit->config, section->name, jobs->arena);
    struct atl_buf text = {0};
    times.since = atl_clock_wall_seconds();
    config_sync_times_write(times, &text);
    config_edit_file(edit, config_sync_times_path(section->name, jobs->arena), &text);
    return finish_jobs(edit, jobs);
}

static bool create_job(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__CreateSyncJobRequest *params = input;
    struct config_sections jobs = read_jobs(edit->config, edit->request);
    if (config_sections_find(&jobs, params->id) != NULL) {
        config_refuse(edit->request, ATL_E_EXISTS, "id", "job '%s' already exists", params->id);
        return false;
    }
    Atoll__Access__V1__SyncJob *job = pb_access_sync_job_new(jobs.arena);
    pb_access_sync_job_set_type(job, CONFIG_SYNC_JOB_TYPE);
    job->id = params->id;
    return change_job(edit, &jobs, config_sections_add(&jobs, job->id, &job->base));
}

static bool update_job(struct config_edit *edit, const void *input)
{
    const struct config_sections jobs = read_jobs(edit->config, edit->request);
    struct atl_section *section =
        need_job(edit->request, &jobs, ((const Atoll__Access__V1__UpdateSyncJobRequest *)input)->id);
    return section != NULL && change_job(edit, &jobs, section);
}

static bool delete_job(struct config_edit *edit, const void *input)
{
    const char *id = ((const Atoll__Access__V1__SyncJobRequest *)input)->id;
    struct config_sections jobs = read_jobs(edit->config, edit->request);
    struct atl_section *section = need_job(edit->request, &jobs, id);
    if (section == NULL)
        return false;
    config_sections_remove(&jobs, section);
    config_edit_delete(edit, config_sync_times_path(id, jobs.arena));
    return finish_jobs(edit, &jobs);
}

void config_handle_create_sync_job(struct config_service *config, struct atl_request *request,
                                   const Atoll__Access__V1__CreateSyncJobRequest *in)
{
    config_edit_run(config, request, create_job, &in->base);
}

void config_handle_update_sync_job(struct config_service *config, struct atl_request *request,
                                   const Atoll__Access__V1__UpdateSyncJobRequest *in)
{
    config_edit_run(config, request, update_job, &in->base);
}

void config_handle_delete_sync_job(struct config_service *config, struct atl_request *request,
                                   const Atoll__Access__V1__SyncJobRequest *in)
{
    config_edit_run(config, request, delete_job, &in->base);
}
