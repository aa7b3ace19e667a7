/* The jobs that bring the backups of a plan to this site. */
#include "atoll/datastore/v1/datastore.msg.h"
#include "pure/base/text.h"
#include "recovery/run.h"
#include "task/wait.h"

/* The plan names its job as NODE/STORE/ID. */
static Atoll__Datastore__V1__SyncRequest name_job(struct site_run *run)
{
    auto job = pb_datastore_sync_request();
    job.id = atl_arena_strdup(&run->scratch, run->plan->settings->sync);
    job.node = strsep(&job.id, "/");
    job.store = strsep(&job.id, "/");
    return job;
}

static enum atl_code fail_for_job(const struct site_run *run, const struct atl_error *cause,
                                  struct atl_error *err)
{
    return atl_fail_from(err, cause, "sync job %s: %s", run->plan->settings->sync, cause->text);
}

/* schedule NULL removes it. */
static enum atl_code set_schedule(struct site_run *run, const char *schedule, struct atl_error *err)
{
    const Atoll__Datastore__V1__SyncRequest job = name_job(run);
    auto request = pb_datastore_update_sync_request();
    request.node = job.node;
    request.store = job.store;
    request.id = job.id;
    request.settings = pb_datastore_sync_settings_new(&run->scratch);
    pb_datastore_sync_settings_set_schedule(request.settings, schedule);
    pb_datastore_update_sync_request_set_delete(&request, schedule == NULL ? "schedule" : NULL);
    return ATL_CALL(site_client(&run->here), datastore_v1_Datastores_UpdateSync, &request, NULL, err) ==
                   ATL_OK
               ? ATL_OK
               : fail_for_job(run, err, err);
}

static enum atl_code read_job(struct site_run *run, const Atoll__Datastore__V1__Sync **ret_job,
                              struct atl_error *err)
{
    const Atoll__Datastore__V1__SyncRequest job = name_job(run);
    auto request = pb_datastore_store_request();
    const Atoll__Datastore__V1__SyncsReply *jobs = NULL;
    request.node = job.node;
    request.store = job.store;
    struct atl_error cause = {0};
    const enum atl_code code =
        ATL_CALL(site_client(&run->here), datastore_v1_Datastores_ListSyncs, &request, &jobs, &cause);
    if (code != ATL_OK) {
        (void)fail_for_job(run, &cause, err);
        return code;
    }
    *ret_job = SITE_FIND_ROW(jobs, id, job.id);
    if (*ret_job == NULL || atl_text_is((*ret_job)->direction, "push"))
        return atl_fail(err, ATL_E_ABSENT, "sync", "there is no sync job %s that pulls",
                        run->plan->settings->sync);
    return ATL_OK;
}

enum atl_code site_sync_check(struct site_run *run, struct atl_error *err)
{
    const Atoll__Datastore__V1__Sync *job = NULL;
    if (run->plan->settings->sync == NULL)
        return ATL_OK;
    ATL_TRY(read_job(run, &job, err));
    if (run->verb == SITE_RETURN)
        run->write_storage = atl_arena_strdup(run->call->arena, job->remote ?: "");
    return ATL_OK;
}

enum atl_code site_sync_pull(struct site_run *run, struct atl_error *err)
{
    if (run->plan->settings->sync == NULL)
        return ATL_OK;
    /* The job refuses to start while a scheduled run of it lasts. */
    struct atl_wait wait = atl_task_wait(run->call->task, 10 * ATL_MINUTE, 2 * ATL_SECOND);
    const Atoll__Datastore__V1__SyncRequest job = name_job(run);
    const char *upid = NULL;
    atl_task_log(run->call->task, "pulling the backups with the sync job %s", run->plan->settings->sync);
    while (atl_client_start_task(site_client(&run->here), ATL_REQUEST(datastore_v1_Datastores_RunSync, &job),
                                 &upid, err) != ATL_OK)
        if (err->code != ATL_E_CONFLICT || !atl_wait_pause(&wait))
            return fail_for_job(run, err, err);
    return site_api_wait_task(&run->here, upid, err);
}

enum atl_code site_sync_read_schedule(struct site_run *run, const char **ret_schedule, struct atl_error *err)
{
    const Atoll__Datastore__V1__Sync *job = NULL;
    if (run->plan->settings->sync != NULL)
        ATL_TRY(read_job(run, &job, err));
    const char *schedule = job != NULL && job->settings != NULL ? job->settings->schedule : NULL;
    *ret_schedule = schedule != NULL && schedule[0] != '\0' ? schedule : NULL;
    return ATL_OK;
}

enum atl_code site_sync_pause(struct site_run *run, struct atl_error *err)
{
    const char *schedule = NULL;
    ATL_TRY(site_sync_read_schedule(run, &schedule, err));
    if (schedule == NULL)
        return ATL_OK;

    run->state->paused_schedule = atl_arena_strdup(run->call->arena, schedule);
    ATL_TRY(site_run_save(run, err));
    ATL_TRY(set_schedule(run, NULL, err));
    atl_task_log(run->call->task, "paused the sync job %s; its schedule was '%s'", run->plan->settings->sync,
                 run->state->paused_schedule);
    return ATL_OK;
}

enum atl_code site_sync_resume(struct site_run *run, struct atl_error *err)
{
    if (run->plan->settings->sync == NULL || run->state->paused_schedule == NULL)
        return ATL_OK;
    ATL_TRY(set_schedule(run, run->state->paused_schedule, err));
    run->state->paused_schedule = NULL;
    if (run->call->task != NULL)
        atl_task_log(run->call->task, "the sync job %s has its schedule again", run->plan->settings->sync);
    return ATL_OK;
}

static const char *name_namespace(const char *ns)
{
    return ns != NULL && ns[0] != '\0' ? ns : "/";
}

const char *site_sync_find_mismatch(struct site_run *run)
{
    const Atoll__Datastore__V1__Sync *job = NULL;
    const Atoll__Storage__V1__Config *remote = NULL;
    const Atoll__Storage__V1__Config *own = NULL;
    if (run->plan->settings->sync == NULL || read_job(run, &job, NULL) != ATL_OK || job->settings == NULL)
        return NULL;
    /* With remote-ns, the job may fill a whole tree of namespaces. */
    if (job->s3 || job->settings->remote_ns != NULL ||
        site_storage_read(&run->here, job->remote ?: "", &remote, NULL) != ATL_OK ||
        site_storage_read(&run->here, run->plan->storage, &own, NULL) != ATL_OK)
        return NULL;
    const char *filled = name_namespace(job->settings->ns ?: remote->namespace_);
    const char *shown = name_namespace(own->namespace_);
    if (strcmp(filled, "/") != 0 && strcmp(filled, shown) != 0 &&
        !atl_text_begins(shown, atl_arena_format(&run->scratch, "%s/", filled)))
        return atl_arena_format(&run->scratch,
                                "the sync job %s fills the namespace %s, but storage '%s' shows %s",
                                run->plan->settings->sync, filled, run->plan->storage, shown);
    return NULL;
}

static bool has_returned_guest(const struct site_run *run)
{
    for (size_t i = 0; i < run->state->n_members; i++)
        if (!run->state->members[i]->is_here && run->state->members[i]->copy_time != 0)
            return true;
    return false;
}

void site_sync_review(struct site_run *run)
{
    const Atoll__Datastore__V1__Sync *job = NULL;
    const char *name = run->plan->settings->sync;
    if (name == NULL || read_job(run, &job, NULL) != ATL_OK || job->settings == NULL)
        return; /* site_sync_check() reports that */
    const char *mismatch = site_sync_find_mismatch(run);
    if (mismatch != NULL)
        site_report_difference(run, "%s", mismatch);
    if (run->state->paused_schedule != NULL) {
        if (has_returned_guest(run))
            site_report_difference(run,
                                   "the sync job %s is paused until all guests have returned, so run it by "
                                   "hand for those that have",
                                   name);
        return;
    }
    if (job->last_failure != NULL)
        site_report_difference(run, "the last run of the sync job %s has not copied all backups: %s", name,
                               job->last_failure);
    if (job->settings->schedule == NULL || job->settings->schedule[0] == '\0')
        site_report_difference(run, "the sync job %s has no schedule", name);
}

static enum atl_code refresh_bucket(struct site_run *run, const char *node, const char *name,
                                    struct atl_error *err)
{
    auto query = pb_datastore_node_request();
    const Atoll__Datastore__V1__ListReply *stores = NULL;
    pb_datastore_node_request_set_node(&query, node);
    ATL_TRY(ATL_CALL(site_client(&run->here), datastore_v1_Datastores_List, &query, &stores, err));
    const Atoll__Datastore__V1__Store *store = SITE_FIND_ROW(stores, store, name);
    if (store == NULL || store->location == NULL || !store->location->read_only)
        return ATL_OK;

    /* A refresh waits for a verification, which can take hours. */
    if (atl_text_is(store->verify_status, "running")) {
        if (run->verb != SITE_RECOVER)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "a verification of store '%s' is running", name);
        site_task_stop(&run->here, store->verify_upid ?: "");
    }

    auto request = pb_datastore_store_request();
    const char *upid = store->refresh_upid;
    pb_datastore_store_request_set_node(&request, node);
    pb_datastore_store_request_set_store(&request, name);
    atl_task_log(run->call->task, "looking for new backups in the bucket of store '%s'", name);
    if (!atl_text_is(store->refresh_status, "running"))
        ATL_TRY(atl_client_start_task(site_client(&run->here),
                                      ATL_REQUEST(datastore_v1_Datastores_Refresh, &request), &upid, err));
    return site_api_wait_task(&run->here, upid, err);
}

enum atl_code site_sync_refresh(struct site_run *run, const struct site_hosts *hosts, struct atl_error *err)
{
    const Atoll__Storage__V1__Config *storage = NULL;
    if (run->call->task == NULL || run->plan->settings->sync != NULL)
        return ATL_OK;
    ATL_TRY(site_storage_read(&run->here, run->read_storage, &storage, err));

    const char *name = storage->datastore ?: "";
    for (size_t i = 0; i < hosts->count && name[0] != '\0'; i++)
        ATL_TRY(refresh_bucket(run, hosts->items[i].node, name, err));
    return ATL_OK;
}
