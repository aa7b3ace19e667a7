/* Creates, changes, removes and starts jobs of both types. */
#include <string.h>

#include "atoll/backup/v1/job_state.msg.h"
#include "atoll/backup/v1/jobs.msg.h"
#include "atoll/backup/v1/purge.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "jobs/jobs.h"
#include "pure/base/fnv.h"
#include "task/request.h"

/* Checks the storages of a job. It runs as root@pam, so its author must be allowed to manage them. */
static enum atl_code check_storages(const struct atl_objects *file, struct atl_change *change,
                                    struct atl_txn *, struct atl_error *err)
{
    const struct backup_agent *agent = change->user;
    const Atoll__Backup__V1__JobEntry *job = change->after;
    if (job == NULL)
        return ATL_OK;

    const Atoll__Backup__V1__VzdumpSettings *settings = job->settings;
    const struct atl_param storages[] = {
        {"storage", backup_jobs_spec(agent, settings, NULL, file->arena)->settings->options->storage},
        {"target-storage", job->target_storage},
        {"fleecing", settings->fleecing != NULL ? settings->fleecing->storage : NULL}};
    for (size_t i = 0; i < ATL_COUNT(storages); i++) {
        const char *name = storages[i].value;
        if (name == NULL)
            continue;
        ATL_TRY(backup_jobs_permit(agent, change->request, "/storage/", name, "Datastore.Allocate", err));
        if (backup_job_is_enabled(job) &&
            backup_jobs_storage_option(agent, name, "content", file->arena) == NULL)
            return atl_fail(err, ATL_E_INVALID, storages[i].name,
                            ATL_CODED("no-such-storage", "storage '%s' does not exist"), name);
    }
    return backup_job_is_enabled(job) ? backup_jobs_check_names(agent, settings->options, err) : ATL_OK;
}

/* Invents an id if the request has none. It stays the same when the edit is repeated. */
static enum atl_code choose_id(const struct atl_objects *file, struct atl_change *change, struct atl_txn *,
                               struct atl_error *)
{
    if (!atl_message_given(change->table, change->input, "id"))
        change->id =
            atl_arena_format(file->arena, "%s-%016" PRIx64,
                             strcmp(file->collection->type, BACKUP_JOB_TEST) == 0 ? "test" : "backup",
                             atl_fnv64(ATL_FNV64_INIT, atl_request_id(change->request), ATL_REQUEST_ID_SIZE));
    return ATL_OK;
}

static void handle_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct backup_jobs *jobs = user;
    const struct atl_collection_server server = {.collection =
                                                     backup_job_collection(backup_jobs_type(request)),
                                                 .cache = jobs->agent->tree_cache,
                                                 .edits = jobs->agent->edits,
                                                 .user = jobs->agent,
                                                 .before = choose_id,
                                                 .after = check_storages};
    atl_collection_answer(&server, request, input);
}

/* Takes a deleted guest out of all jobs, and removes the jobs that then select nothing. */
static enum atl_code forget_guest(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const struct backup_agent *agent = ((const struct backup_jobs *)user)->agent;
    const uint32_t vmid = ((const Atoll__Backup__V1__ForgetGuestRequest *)input)->vmid;
    struct atl_objects file;
    ATL_TRY(backup_jobs_read(agent, atl_request_arena(request), &file, err));

    bool has_changed = false;
    for (size_t i = file.count; i > 0; i--) {
        Atoll__Backup__V1__JobEntry *job = (void *)file.items[i - 1].message;
        if (!backup_job_forget_guest(job, vmid, file.arena))
            continue;
        has_changed = true;
        if (backup_selection_given(job->settings->options))
            continue;
        atl_objects_remove(&file, &file.items[i - 1]);
        atl_txn_discard(txn, agent->tree_cache, backup_job_state_path(job->id, file.arena));
    }

    pb_store_txn_request_set_keeps_references(&txn->request, true); /* the guest is about to go */
    if (has_changed)
        atl_collection_store(agent->tree_cache, &file, NULL, txn);
    return ATL_OK;
}

static void handle_forget_guest(struct backup_jobs *jobs, struct atl_request *request,
                                const Atoll__Backup__V1__ForgetGuestRequest *in)
{
    const struct atl_edit edit = {.request = request,
                                  .input = &in->base,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = forget_guest,
                                  .user = jobs};
    atl_edit_begin(jobs->agent->edits, &edit);
}

static enum atl_code run_job(struct atl_request *request, const ProtobufCMessage *input, struct atl_txn *txn,
                             void *user, struct atl_errors *, struct atl_error *err)
{
    const struct backup_agent *agent = ((const struct backup_jobs *)user)->agent;
    const char *id = ((const Atoll__Backup__V1__JobRequest *)input)->id;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_objects file;
    struct atl_section *section = NULL;
    ATL_TRY(backup_jobs_read(agent, arena, &file, err));
    ATL_TRY(backup_jobs_require(&file, backup_jobs_type(request), id, &section, err));
    ATL_TRY(backup_job_check(section, err));

    struct backup_schedule schedule = backup_scheduler_load(agent, (const void *)section->message, arena);
    const struct backup_guests guests = backup_jobs_select(agent, schedule.job->settings->options, arena);
    bool is_pending = false;
    (void)backup_schedule_due(&schedule); /* this run covers an event that is due */
    backup_schedule_plan(&schedule, &guests, schedule.now, true);
    for (size_t i = 0; i < schedule.state->n_run; i++) {
        is_pending = is_pending || schedule.state->run[i]->n_vmid > 0;
        pb_backup_node_run_copy_user(schedule.state->run[i], arena, atl_task_owner(request));
    }
    if (!is_pending)
        return atl_fail(err, ATL_E_STATE, "id", ATL_CODED("job-selects-none", "job '%s' selects no guest"),
                        id);
    backup_scheduler_store(agent, &schedule, txn);
    return ATL_OK;
}

static void handle_run(struct backup_jobs *jobs, struct atl_request *request,
                       const Atoll__Backup__V1__JobRequest *in)
{
    const struct atl_edit edit = {.request = request,
                                  .input = &in->base,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = run_job,
                                  .user = jobs};
    atl_edit_begin(jobs->agent->edits, &edit);
}

ATL_HANDLERS(backup_v1_BackupJobs, struct backup_jobs, .ListBackupJobs = backup_rpc_list_jobs,
             .GetBackupJob = backup_rpc_get_job, .CreateBackupJob_any = handle_change,
             .UpdateBackupJob_any = handle_change, .DeleteBackupJob_any = handle_change,
             .RunBackupJob = handle_run, .ListRestoreTests = backup_rpc_list_jobs,
             .GetRestoreTest = backup_rpc_get_job, .CreateRestoreTest_any = handle_change,
             .UpdateRestoreTest_any = handle_change, .DeleteRestoreTest_any = handle_change,
             .RunRestoreTest = handle_run, .GetIncludedVolumes = backup_rpc_included_volumes,
             .ListUncovered = backup_rpc_list_uncovered, .ListRuns = backup_rpc_list_runs,
             .AnalyzeSchedule_try = backup_rpc_analyze_schedule);

ATL_HANDLERS(backup_v1_JobPurge, struct backup_jobs, .ForgetGuest = handle_forget_guest);

void backup_jobs_serve(struct backup_jobs *jobs)
{
    ATL_SERVE(jobs->agent->bus, backup_v1_BackupJobs, jobs);
    ATL_SERVE(jobs->agent->bus, backup_v1_JobPurge, jobs);
}
