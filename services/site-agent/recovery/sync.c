/* The jobs that bring the backups of a plan to this site. */
#include "pure/text.h"
#include "recovery/run.h"
#include "task/wait.h"

#define JOBS " /nodes/{node}/backup-stores/{store}/sync"

static enum atl_code call_job(struct site_run *run, const char *method, struct atl_param more,
                              json_object **ret_data, struct atl_error *err)
{
    char *id = atl_arena_strdup(&run->scratch.arena, run->plan->settings->sync);
    const char *node = strsep(&id, "/");
    const char *store = strsep(&id, "/");
    if (site_api_call(&run->here, method,
                      SITE_PARAMS({"node", node}, {"store", store},
                                  {"id", strstr(method, "{id}") != NULL ? id : NULL}, more),
                      ret_data, err) != ATL_OK)
        return atl_fail_from(err, err, "sync job %s: %s", run->plan->settings->sync, err->text);
    return ATL_OK;
}

static enum atl_code read_job(struct site_run *run, json_object **ret_job, struct atl_error *err)
{
    json_object *jobs = NULL;
    ATL_TRY(call_job(run, "GET" JOBS, (struct atl_param){0}, &jobs, err));
    *ret_job = atl_json_find(jobs, "id", atl_path_name(run->plan->settings->sync));
    if (*ret_job == NULL || strcmp(atl_json_text(*ret_job, "direction"), "push") == 0)
        return atl_fail(err, ATL_E_ABSENT, "sync", "there is no sync job %s that pulls",
                        run->plan->settings->sync);
    return ATL_OK;
}

enum atl_code site_sync_check(struct site_run *run, struct atl_error *err)
{
    json_object *job = NULL;
    if (run->plan->settings->sync == NULL)
        return ATL_OK;
    ATL_TRY(read_job(run, &job, err));
    if (run->verb == SITE_RETURN)
        run->write_storage = atl_arena_strdup(run->call->arena, atl_json_text(job, "remote"));
    return ATL_OK;
}

enum atl_code site_sync_pull(struct site_run *run, struct atl_error *err)
{
    if (run->plan->settings->sync == NULL)
        return ATL_OK;
    /* The job refuses to start while a scheduled run of it lasts. */
    struct atl_wait wait = atl_task_wait(run->call->task, 10 * ATL_MINUTE, 2 * ATL_SECOND);
    json_object *upid = NULL;
    atl_task_log(run->call->task, "pulling the backups with the sync job %s", run->plan->settings->sync);
    while (call_job(run, "POST" JOBS "/{id}/run", (struct atl_param){0}, &upid, err) != ATL_OK)
        if (err->code != ATL_E_CONFLICT || !atl_wait_pause(&wait))
            return err->code;
    return site_task_wait(&run->here, upid, err);
}

enum atl_code site_sync_pause(struct site_run *run, struct atl_error *err)
{
    json_object *job = NULL;
    if (run->plan->settings->sync == NULL)
        return ATL_OK;
    ATL_TRY(read_job(run, &job, err));
    if (atl_json_text(job, "schedule")[0] == '\0')
        return ATL_OK;

    run->state->paused_schedule = atl_json_trimmed(job, "schedule", run->call->arena);
    ATL_TRY(site_run_save(run, err));
    ATL_TRY(call_job(run, "PUT" JOBS "/{id}", (struct atl_param){"delete", "schedule"}, NULL, err));
    atl_task_log(run->call->task, "paused the sync job %s; its schedule was '%s'", run->plan->settings->sync,
                 run->state->paused_schedule);
    return ATL_OK;
}

enum atl_code site_sync_resume(struct site_run *run, struct atl_error *err)
{
    if (run->plan->settings->sync == NULL || run->state->paused_schedule == NULL || site_run_has_moved(run))
        return ATL_OK;
    ATL_TRY(call_job(run, "PUT" JOBS "/{id}", (struct atl_param){"schedule", run->state->paused_schedule},
                     NULL, err));
    run->state->paused_schedule = NULL;
    atl_task_log(run->call->task, "the sync job %s has its schedule again", run->plan->settings->sync);
    return site_run_save(run, err);
}

static enum atl_code refresh_bucket(struct site_run *run, const char *node, const char *name,
                                    struct atl_error *err)
{
    json_object *stores = NULL;
    ATL_TRY(site_api_call(&run->here, "GET /nodes/{node}/backup-stores", SITE_PARAMS({"node", node}), &stores,
                          err));
    json_object *store = atl_json_find(stores, "store", name);
    if (atl_json_number(store, "read-only") == 0)
        return ATL_OK;

    /* A refresh waits for a verification, which can take hours. */
    if (strcmp(atl_json_text(store, "verify-status"), "running") == 0) {
        if (run->verb != SITE_RECOVER)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "a verification of store '%s' is running", name);
        site_task_stop(&run->here, atl_json_text(store, "verify-upid"));
    }

    json_object *upid = atl_json_get(store, "refresh-upid");
    atl_task_log(run->call->task, "looking for new backups in the bucket of store '%s'", name);
    if (strcmp(atl_json_text(store, "refresh-status"), "running") != 0)
        ATL_TRY(site_api_call(&run->here, "PUT /nodes/{node}/backup-stores/{store}/s3-refresh",
                              SITE_PARAMS({"node", node}, {"store", name}), &upid, err));
    return site_task_wait(&run->here, upid, err);
}

enum atl_code site_sync_refresh(struct site_run *run, const struct site_hosts *hosts, struct atl_error *err)
{
    json_object *storage = NULL;
    if (run->call->task == NULL || run->plan->settings->sync != NULL)
        return ATL_OK;
    ATL_TRY(site_api_call(&run->here, "GET /storage/{storage}", SITE_PARAMS({"storage", run->read_storage}),
                          &storage, err));

    const char *name = atl_json_text(storage, "datastore");
    for (size_t i = 0; i < hosts->count && name[0] != '\0'; i++)
        ATL_TRY(refresh_bucket(run, hosts->items[i].node, name, err));
    return ATL_OK;
}
