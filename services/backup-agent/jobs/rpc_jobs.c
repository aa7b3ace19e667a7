/* Creates, changes, removes and starts jobs of both types. */
#include <string.h>

#include "atoll/backup/v1/job_state.msg.h"
#include "atoll/backup/v1/jobs.msg.h"
#include "atoll/backup/v1/purge.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "jobs/jobs.h"
#include "pure/fnv.h"
#include "pure/job_state.h"
#include "task/request.h"

struct job_edit {
    const struct backup_agent *agent;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *id;
    struct backup_jobs_file file;
};

static enum atl_code load(struct job_edit *edit, struct atl_request *request, const ProtobufCMessage *input,
                          const struct backup_jobs *jobs, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    *edit = (struct job_edit){.agent = jobs->agent,
                              .request = request,
                              .arena = arena,
                              .id = atl_message_text(atl_request_rpc(request)->input, input, "id", arena)};
    return backup_jobs_read(edit->agent, arena, &edit->file, err);
}

static void store(const struct job_edit *edit, struct atl_txn *txn)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct atl_file *file = atl_tree_cache_get(edit->agent->tree_cache, BACKUP_JOBS_FILE);
    if (file != NULL)
        atl_txn_compare(txn, BACKUP_JOBS_FILE, file->revision);
    else
        atl_txn_absent(txn, BACKUP_JOBS_FILE);
    backup_jobs_write(&edit->file, &text);
    atl_txn_put(txn, BACKUP_JOBS_FILE, text.data, text.length);
}

/* A job runs as root@pam, so its author must be allowed to manage the storages. */
static enum atl_code check_storages(const struct job_edit *edit, const Atoll__Backup__V1__JobEntry *job,
                                    struct atl_error *err)
{
    const Atoll__Backup__V1__VzdumpSettings *settings = job->settings;
    const struct atl_param storages[] = {
        {"storage", backup_jobs_spec(edit->agent, settings, NULL, edit->arena)->settings->options->storage},
        {"target-storage", job->target_storage},
        {"fleecing", settings->fleecing != NULL ? settings->fleecing->storage : NULL}};
    for (size_t i = 0; i < ATL_COUNT(storages); i++) {
        const char *name = storages[i].value;
        if (name == NULL)
            continue;
        ATL_TRY(backup_jobs_permit(edit->agent, edit->request, "/storage/", name, "Datastore.Allocate", err));
        if (backup_job_is_enabled(job) &&
            backup_jobs_storage_option(edit->agent, name, "content", edit->arena) == NULL)
            return atl_fail(err, ATL_E_INVALID, storages[i].name, "storage '%s' does not exist", name);
    }
    return backup_job_is_enabled(job) ? backup_jobs_check_names(edit->agent, settings->options, err) : ATL_OK;
}

static enum atl_code change(const struct job_edit *edit, struct atl_section *section,
                            const ProtobufCMessage *input, struct atl_txn *txn, struct atl_error *err)
{
    ATL_TRY(backup_job_change(section, atl_request_rpc(edit->request)->input, input, edit->arena, err));
    ATL_TRY(check_storages(edit, (const void *)section->message, err));
    store(edit, txn);
    return ATL_OK;
}

static enum atl_code create_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *errors,
                                struct atl_error *err)
{
    (void)errors;
    struct job_edit edit;
    const char *type = backup_jobs_type(request);
    const uint8_t *random = atl_request_id(request);
    ATL_TRY(load(&edit, request, input, user, err));
    if (edit.id == NULL)
        edit.id = atl_arena_format(edit.arena, "%s-%016" PRIx64,
                                   strcmp(type, BACKUP_JOB_TEST) == 0 ? "test" : "backup",
                                   atl_fnv64(ATL_FNV64_INIT, random, ATL_REQUEST_ID_SIZE));
    if (backup_jobs_find(&edit.file, edit.id) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "id", "job '%s' already exists", edit.id);
    return change(&edit, backup_jobs_add(&edit.file, type, edit.id, edit.arena), input, txn, err);
}

static enum atl_code update_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *errors,
                                struct atl_error *err)
{
    (void)errors;
    struct job_edit edit;
    struct atl_section *section = NULL;
    ATL_TRY(load(&edit, request, input, user, err));
    ATL_TRY(backup_jobs_require(&edit.file, backup_jobs_type(request), edit.id, &section, err));
    return change(&edit, section, input, txn, err);
}

static void remove_job(struct job_edit *edit, struct atl_section *section, struct atl_txn *txn)
{
    const char *state = atl_arena_format(edit->arena, ATL_JOB_STATE_FOLDER "%s", edit->id);
    if (atl_tree_cache_get(edit->agent->tree_cache, state) != NULL) {
        atl_txn_exists(txn, state);
        atl_txn_delete(txn, state);
    }
    backup_jobs_remove(&edit->file, section);
}

static enum atl_code delete_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *errors,
                                struct atl_error *err)
{
    (void)errors;
    struct job_edit edit;
    struct atl_section *section = NULL;
    ATL_TRY(load(&edit, request, input, user, err));
    ATL_TRY(backup_jobs_require(&edit.file, backup_jobs_type(request), edit.id, &section, err));
    remove_job(&edit, section, txn);
    store(&edit, txn);
    return ATL_OK;
}

static enum atl_code forget_guest(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *errors,
                                  struct atl_error *err)
{
    (void)errors;
    const struct backup_jobs *jobs = user;
    const uint32_t vmid = ((const Atoll__Backup__V1__ForgetGuestRequest *)input)->vmid;
    struct job_edit edit = {.agent = jobs->agent, .request = request, .arena = atl_request_arena(request)};
    bool has_changed = false;
    enum atl_code code = backup_jobs_read(edit.agent, edit.arena, &edit.file, err);
    for (size_t i = code == ATL_OK ? edit.file.count : 0; i > 0; i--) {
        struct atl_section *section = &edit.file.sections[i - 1];
        Atoll__Backup__V1__JobEntry *job = (void *)section->message;
        if (!backup_job_forget_guest(job, vmid, edit.arena))
            continue;
        has_changed = true;
        edit.id = job->id;
        if (!backup_selection_given(job->settings->options))
            remove_job(&edit, section, txn);
    }
    if (has_changed)
        store(&edit, txn);
    return code;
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
                             void *user, struct atl_errors *errors, struct atl_error *err)
{
    (void)errors;
    struct job_edit edit;
    struct atl_section *section = NULL;
    ATL_TRY(load(&edit, request, input, user, err));
    ATL_TRY(backup_jobs_require(&edit.file, backup_jobs_type(request), edit.id, &section, err));
    ATL_TRY(backup_job_check(section, err));
    struct backup_schedule schedule =
        backup_scheduler_load(edit.agent, (const void *)section->message, edit.arena);
    const struct backup_guests guests =
        backup_jobs_select(edit.agent, schedule.job->settings->options, edit.arena);
    bool is_pending = false;
    (void)backup_schedule_due(&schedule); /* this run covers an event that is due */
    backup_schedule_plan(&schedule, &guests, schedule.now, true);
    for (size_t i = 0; i < schedule.state->n_run; i++) {
        is_pending = is_pending || schedule.state->run[i]->n_vmid > 0;
        pb_backup_node_run_copy_user(schedule.state->run[i], edit.arena, atl_task_owner(request));
    }
    if (!is_pending)
        return atl_fail(err, ATL_E_STATE, "id", "job '%s' selects no guest", edit.id);
    backup_scheduler_store(edit.agent, &schedule, txn);
    return ATL_OK;
}

static void handle_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct backup_jobs *jobs = user;
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct atl_edit edit = {.request = request,
                            .input = input,
                            .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                            .make = create_job,
                            .user = user};
    if (rpc->verb == ATL_PUT)
        edit.make = update_job;
    else if (rpc->verb == ATL_DELETE)
        edit.make = delete_job;
    else if (rpc->input == &atl_msg_backup_v1_JobRequest)
        edit.make = run_job;
    atl_edit_begin(jobs->agent->edits, &edit);
}

ATL_HANDLERS(backup_v1_BackupJobs, struct backup_jobs, .ListBackupJobs = backup_rpc_list_jobs,
             .GetBackupJob = backup_rpc_get_job, .CreateBackupJob_any = handle_change,
             .UpdateBackupJob_any = handle_change, .DeleteBackupJob_any = handle_change,
             .RunBackupJob_any = handle_change, .ListRestoreTests = backup_rpc_list_jobs,
             .GetRestoreTest = backup_rpc_get_job, .CreateRestoreTest_any = handle_change,
             .UpdateRestoreTest_any = handle_change, .DeleteRestoreTest_any = handle_change,
             .RunRestoreTest_any = handle_change, .GetIncludedVolumes = backup_rpc_included_volumes,
             .ListUncovered = backup_rpc_list_uncovered, .ListRuns = backup_rpc_list_runs,
             .AnalyzeSchedule_try = backup_rpc_analyze_schedule);

ATL_HANDLERS(backup_v1_JobPurge, struct backup_jobs, .ForgetGuest = handle_forget_guest);

void backup_jobs_serve(struct backup_jobs *jobs)
{
    ATL_SERVE(jobs->agent->bus, backup_v1_BackupJobs, jobs);
    ATL_SERVE(jobs->agent->bus, backup_v1_JobPurge, jobs);
}
