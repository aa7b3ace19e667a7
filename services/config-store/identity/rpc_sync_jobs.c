/* /cluster/jobs/realm-sync. */
#include "atoll/access/v1/realms.msg.h"
#include "core/identity/sync_jobs.h"
#include "identity/rpc_realms.h"
#include "io/zone.h"
#include "tree/objects.h"

static struct config_sync_times times_of(const struct config_service *config, const char *id,
                                         struct atl_arena *arena)
{
    size_t size = 0;
    return config_sync_times_read(config_text_ahead(config, config_sync_times_path(id, arena), &size));
}

static bool add_times(const struct atl_query *query, const char *id, void *message)
{
    Atoll__Access__V1__SyncJobRow *row = message;
    const struct config_sync_times times = times_of(query->user, id, atl_request_arena(query->request));
    const int64_t due = config_sync_job_due(
        row->job, times.since != 0 ? times.since : atl_clock_wall_seconds(), atl_zone_offset);
    if (!row->job->settings->has_enabled)
        pb_access_sync_job_settings_set_enabled(row->job->settings, true);
    if (times.last_run != 0)
        pb_access_sync_job_row_set_last_run(row, times.last_run);
    if (due != 0)
        pb_access_sync_job_row_set_next_run(row, due);
    return true;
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
        return atl_fail(err, ATL_E_INVALID, job->realm == NULL ? "realm" : "schedule",
                        ATL_CODED("is-required", "is required"));
    ATL_TRY(atl_subject_need(&caller, atl_arena_format(arena, "/access/realm/%s", job->realm),
                             (const char *const[]){"Realm.AllocateUser", NULL}, err));
    ATL_TRY(atl_calendar_parse(job->settings->schedule, &calendar, err));
    return config_sync_prepare(edit->config, job->realm, job->settings->options, arena, &work, err);
}

/* Checks a new or changed job. Its schedule counts from now, so that the change does not start it. */
static enum atl_code restart_job(struct config_edit *edit, const struct atl_change *change,
                                 struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(edit->request);
    if (change->after == NULL)
        return ATL_OK;
    ATL_TRY(check_job(edit, change->after, err));

    struct config_sync_times times = times_of(edit->config, change->id, arena);
    struct atl_buf text = {0};
    times.since = atl_clock_wall_seconds();
    config_sync_times_write(times, &text);
    config_edit_file(edit, config_sync_times_path(change->id, arena), &text);
    return ATL_OK;
}

void config_handle_sync_jobs(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct config_collection_server server = {.collection = &config_sync_jobs,
                                                    .config = user,
                                                    .user = user,
                                                    .after = restart_job,
                                                    .fill_row = add_times};
    config_collection_answer(&server, request, input);
}
