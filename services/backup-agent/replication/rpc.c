/* /cluster/replication and /nodes/{node}/replication. */
#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replica.msg.h"
#include "atoll/replication/v1/replication.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "io/zone.h"
#include "pure/codec/preview.h"
#include "replication/replication.h"

static enum atl_code require(struct backup_agent *agent, struct atl_request *request, const char *id,
                             const char *privilege, struct atl_error *err)
{
    const char *const any[] = {privilege, NULL};
    const char *path = atl_arena_format(atl_request_arena(request), "/vms/%lu", strtoul(id, NULL, 10));
    return atl_authorizer_require(agent->authorizer, atl_request_principal(request), path, any, err);
}

/* Checks the privilege (NULL: none) on the job's guest, reads the tree and finds the job. */
static struct backup_replication_job *open_job(struct backup_agent *agent, struct atl_request *request,
                                               const char *id, const char *privilege,
                                               struct backup_replication_view *view, struct atl_error *err)
{
    if ((privilege != NULL && require(agent, request, id, privilege, err) != ATL_OK) ||
        backup_replication_view_read(agent, atl_request_arena(request), view, err) != ATL_OK)
        return NULL;
    struct backup_replication_job *job = backup_replication_find(&view->config, id);
    if (job == NULL)
        (void)atl_fail(err, ATL_E_ABSENT, "id",
                       ATL_CODED("no-such-replication", "no such replication job '%s'"), id);
    return job;
}

/* Like open_job(), for a job of this node. Fails the request and returns NULL on an error. */
static struct backup_replication_job *open_own_job(struct backup_agent *agent, struct atl_request *request,
                                                   const char *id, const char *privilege,
                                                   struct backup_replication_view *view)
{
    struct atl_error error = {0};
    struct backup_replication_job *job = open_job(agent, request, id, privilege, view, &error);
    const char *runner = job != NULL ? backup_replication_runner(view, job) : NULL;
    if (runner != NULL && strcmp(runner, agent->node) == 0)
        return job;
    if (runner != NULL)
        (void)atl_fail(&error, ATL_E_ABSENT, "id", "replication job '%s' runs on node '%s'", id, runner);
    atl_request_fail(request, &error, NULL);
    return NULL;
}

static Atoll__Replication__V1__Job *describe_job(const struct backup_replication_job *job,
                                                 struct atl_arena *arena)
{
    auto row = pb_replication_job_new(arena);
    row->id = job->section->id;
    row->type = job->section->type;
    row->target = job->section->target;
    row->settings = job->section->settings;
    pb_replication_job_set_guest(row, job->vmid);
    pb_replication_job_set_jobnum(row, job->number);
    return row;
}

/* --- the jobs --- */

static enum atl_code handle_list(struct backup_replication *replication, struct atl_request *request,
                                 const Atoll__Replication__V1__ListJobsRequest *, struct atl_error *err)
{
    struct backup_agent *agent = replication->agent;
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_replication_list_jobs_reply();
    struct backup_replication_view view;
    size_t capacity = 0;
    ATL_TRY(backup_replication_view_read(agent, arena, &view, err));
    for (size_t i = 0; i < view.config.count; i++)
        if (require(agent, request, view.config.jobs[i].section->id, "VM.Audit", NULL) == ATL_OK)
            pb_replication_list_jobs_reply_add_job(&reply, arena, &capacity,
                                                   describe_job(&view.config.jobs[i], arena));
    return atl_request_reply(request, &reply.base);
}

static enum atl_code handle_get(struct backup_replication *replication, struct atl_request *request,
                                const Atoll__Replication__V1__GetJobRequest *params, struct atl_error *err)
{
    struct backup_replication_view view;
    const struct backup_replication_job *job =
        open_job(replication->agent, request, params->id, "VM.Audit", &view, err);
    if (job == NULL)
        return err->code;
    Atoll__Replication__V1__Job *reply = describe_job(job, view.arena);
    reply->digest = view.config.file.digest;
    return atl_request_reply(request, &reply->base);
}

static enum atl_code create_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Replication__V1__CreateJobRequest *params = (const void *)input;
    uint32_t vmid = (uint32_t)strtoul(params->id, NULL, 10);
    struct backup_replication_view view;
    ATL_TRY(require(user, request, params->id, "VM.Replicate", err));
    ATL_TRY(backup_replication_view_read(user, atl_request_arena(request), &view, err));
    const struct backup_replication_guest *guest = backup_replication_guest(&view, vmid);
    if (guest == NULL)
        return atl_fail(err, ATL_E_INVALID, "id",
                        ATL_CODED("guest-id-absent", "guest %" PRIu32 " does not exist"), vmid);
    if (!backup_replication_is_member(&view, params->target))
        return atl_fail(err, ATL_E_INVALID, "target",
                        ATL_CODED("node-not-in-cluster", "node '%s' is not in the cluster"), params->target);
    ATL_TRY(backup_replication_add(&view.config, params, guest->node, err));
    backup_replication_put_config(&view, txn);
    return ATL_OK;
}

static enum atl_code update_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Replication__V1__UpdateJobRequest *params = (const void *)input;
    struct backup_replication_view view;
    struct backup_replication_job *job = open_job(user, request, params->id, "VM.Replicate", &view, err);
    if (job == NULL)
        return err->code;
    ATL_TRY(backup_replication_change(&view.config, job, params, err));
    backup_replication_put_config(&view, txn);
    return ATL_OK;
}

static enum atl_code delete_job(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Replication__V1__DeleteJobRequest *params = (const void *)input;
    struct backup_replication_view view;
    struct backup_replication_job *job = open_job(user, request, params->id, "VM.Replicate", &view, err);
    if (job == NULL)
        return err->code;
    if (params->force) {
        backup_replication_forget(&view, job, txn);
        return ATL_OK;
    }
    pb_replication_settings_set_remove_job(job->section->settings, params->keep ? "local" : "full");
    backup_replication_put_config(&view, txn);
    return ATL_OK;
}

static void begin_edit(struct atl_request *request, const ProtobufCMessage *input, void *user,
                       atl_edit_fn *make)
{
    struct backup_agent *agent = ((struct backup_replication *)user)->agent;
    const struct atl_edit edit = {.request = request,
                                  .input = input,
                                  .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                  .make = make,
                                  .user = agent};
    atl_edit_begin(agent->edits, &edit);
}

struct create_op {
    struct atl_request *request;
    const Atoll__Replication__V1__CreateJobRequest *params;
    struct backup_replication *replication;
};

/* If the guest's node cannot answer, the first run reports the obstacle. */
static void on_guest_checked(const struct atl_reply *answer, void *user)
{
    const struct create_op *op = user;
    const Atoll__Replication__V1__CheckGuestReply *reply = (const void *)answer->output;
    struct atl_error error = {0};
    if (answer->code != ATL_OK || reply->obstacle == NULL) {
        begin_edit(op->request, &op->params->base, op->replication, create_job);
        return;
    }
    (void)atl_fail(&error, ATL_E_INVALID, "id", "cannot replicate guest %lu: %s",
                   strtoul(op->params->id, NULL, 10), reply->obstacle);
    atl_request_fail(op->request, &error, NULL);
}

static void handle_create(struct backup_replication *replication, struct atl_request *request,
                          const Atoll__Replication__V1__CreateJobRequest *in)
{
    struct backup_agent *agent = replication->agent;
    struct create_op *op = atl_arena_new(atl_request_arena(request), struct create_op);
    auto query = pb_replication_check_guest_request();
    struct backup_replication_view view;
    const char *node = NULL;
    *op = (struct create_op){request, in, replication};
    query.vmid = (uint32_t)strtoul(op->params->id, NULL, 10);
    if (require(agent, request, op->params->id, "VM.Replicate", NULL) == ATL_OK &&
        backup_replication_view_read(agent, atl_request_arena(request), &view, NULL) == ATL_OK)
        node = backup_replication_guest_node(&view, query.vmid);
    if (node == NULL) { /* create_job() reports the error */
        begin_edit(request, &in->base, replication, create_job);
        return;
    }
    const struct atl_call_options options = {.deadline = 5 * ATL_SECOND,
                                             .node = strcmp(node, agent->node) != 0 ? node : NULL};
    (void)atl_bus_call(agent->bus, &atl_rpc_replication_v1_ReplicaRuns_Check, &query.base, &options,
                       on_guest_checked, op);
}

static void handle_update(struct backup_replication *replication, struct atl_request *request,
                          const Atoll__Replication__V1__UpdateJobRequest *in)
{
    begin_edit(request, &in->base, replication, update_job);
}

static void handle_delete(struct backup_replication *replication, struct atl_request *request,
                          const Atoll__Replication__V1__DeleteJobRequest *in)
{
    begin_edit(request, &in->base, replication, delete_job);
}

static enum atl_code preview_job_deletion(struct backup_replication *replication, struct atl_request *request,
                                          const Atoll__Replication__V1__DeleteJobRequest *in,
                                          struct atl_error *err)
{
    struct atl_preview preview = {.arena = atl_request_arena(request)};
    struct backup_replication_view view;
    const struct backup_replication_job *job =
        open_job(replication->agent, request, in->id, "VM.Replicate", &view, err);
    if (job == NULL)
        return err->code;
    atl_preview_add(&preview, ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = in->force || in->keep ? "replica-stays" : "replica",
                                              .vmid = job->vmid,
                                              .name = job->section->target});
    return atl_request_reply(request, &atl_preview_answer(&preview)->base);
}

/* --- the jobs of this node --- */

static const char *state_name(const struct backup_replication *replication,
                              const struct backup_replication_view *view,
                              const struct backup_replication_job *job,
                              const Atoll__Replication__V1__JobState *state)
{
    if (job->section->settings->remove_job != NULL)
        return "removing";
    if (backup_replication_is_running(replication, job->section->id) ||
        backup_replication_is_requested(replication, job->section->id))
        return "running";
    if (job->section->settings->disable)
        return "disabled";
    if (state->fail_count > 0)
        return "error";
    if (backup_replication_is_outdated(view, job))
        return "outdated";
    return state->last_sync > 0 ? "ok" : "new";
}

static Atoll__Replication__V1__JobStatus *describe_status(const struct backup_replication *replication,
                                                          const struct backup_replication_view *view,
                                                          const struct backup_replication_job *job)
{
    auto row = pb_replication_job_status_new(view->arena);
    const Atoll__Replication__V1__JobState *state = backup_replication_state(view, job);
    const struct backup_replication_guest *guest = backup_replication_guest(view, job->vmid);
    int64_t next = 0;
    row->job = describe_job(job, view->arena);
    if (guest != NULL)
        pb_replication_job_status_set_vmtype(row, guest->is_vm ? "qemu" : "lxc");
    pb_replication_job_status_set_state(row, state_name(replication, view, job, state));
    pb_replication_job_status_set_last_sync(row, state->last_sync);
    pb_replication_job_status_set_last_try(row, state->last_try);
    pb_replication_job_status_set_fail_count(row, state->fail_count);
    if (backup_replication_next(job, state, atl_clock_wall_seconds(), atl_zone_offset, &next))
        pb_replication_job_status_set_next_sync(row, next);
    if (state->has_duration)
        pb_replication_job_status_set_duration(row, state->duration);
    row->error = state->error;
    return row;
}

static enum atl_code handle_list_status(struct backup_replication *replication, struct atl_request *request,
                                        const Atoll__Replication__V1__ListStatusRequest *params,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_replication_list_status_reply();
    struct backup_replication_view view;
    size_t capacity = 0;
    ATL_TRY(backup_replication_view_read(replication->agent, arena, &view, err));
    for (size_t i = 0; i < view.config.count; i++) {
        const struct backup_replication_job *job = &view.config.jobs[i];
        if ((!params->has_guest || params->guest == job->vmid) &&
            strcmp(backup_replication_runner(&view, job), replication->agent->node) == 0 &&
            require(replication->agent, request, job->section->id, "VM.Audit", NULL) == ATL_OK)
            pb_replication_list_status_reply_add_status(&reply, arena, &capacity,
                                                        describe_status(replication, &view, job));
    }
    return atl_request_reply(request, &reply.base);
}

static void handle_status(struct backup_replication *replication, struct atl_request *request,
                          const Atoll__Replication__V1__NodeJobRequest *params)
{
    struct backup_replication_view view;
    const struct backup_replication_job *job =
        open_own_job(replication->agent, request, params->id, "VM.Audit", &view);
    if (job != NULL)
        (void)atl_request_reply(request, &describe_status(replication, &view, job)->base);
}

static void handle_schedule_now(struct backup_replication *replication, struct atl_request *request,
                                const Atoll__Replication__V1__NodeJobRequest *params)
{
    auto reply = pb_replication_schedule_now_reply();
    struct backup_replication_view view;
    if (open_own_job(replication->agent, request, params->id, "VM.Replicate", &view) == NULL)
        return;
    backup_replication_request_run(replication, params->id);
    reply.id = params->id;
    (void)atl_request_reply(request, &reply.base);
}

/* --- the log --- */

struct log_op { /* in the arena of the request */
    struct atl_request *request;
    const Atoll__Replication__V1__ReadLogRequest *params;
};

static void on_log(const struct atl_reply *answer, void *user)
{
    const struct log_op *op = user;
    const Atoll__Replication__V1__RunStatus *status = (const void *)answer->output;
    struct atl_arena *arena = atl_request_arena(op->request);
    auto reply = pb_replication_read_log_reply();
    size_t total = answer->code == ATL_OK ? status->n_log : 0;
    size_t capacity = 0;
    if (answer->code != ATL_OK && answer->code != ATL_E_ABSENT) {
        atl_request_fail(op->request, &answer->error, NULL);
        return;
    }
    for (size_t i = op->params->start;
         i < total && (op->params->limit == 0 || reply.n_line < op->params->limit); i++) {
        auto line = pb_replication_log_line_new(arena);
        pb_replication_log_line_set_n(line, (uint32_t)i + 1);
        line->t = status->log[i];
        pb_replication_read_log_reply_add_line(&reply, arena, &capacity, line);
    }
    pb_replication_read_log_reply_set_total(&reply, (uint32_t)total);
    (void)atl_request_reply(op->request, &reply.base);
}

static void handle_log(struct backup_replication *replication, struct atl_request *request,
                       const Atoll__Replication__V1__ReadLogRequest *in)
{
    static const char *const audit[] = {"Sys.Audit", NULL};
    struct backup_agent *agent = replication->agent;
    struct atl_arena *arena = atl_request_arena(request);
    struct log_op *op = atl_arena_new(arena, struct log_op);
    auto query = pb_replication_get_run_request();
    struct backup_replication_view view;
    *op = (struct log_op){request, in};
    bool audits_node =
        atl_authorizer_require(agent->authorizer, atl_request_principal(request),
                               atl_arena_format(arena, "/nodes/%s", agent->node), audit, NULL) == ATL_OK;
    if (open_own_job(agent, request, op->params->id, audits_node ? NULL : "VM.Audit", &view) == NULL)
        return;
    query.job = op->params->id;
    (void)atl_bus_call(agent->bus, &atl_rpc_replication_v1_ReplicaRuns_Get, &query.base,
                       &(const struct atl_call_options){.deadline = 10 * ATL_SECOND}, on_log, op);
}

ATL_HANDLERS(replication_v1_Replication, struct backup_replication, .ListJobs_try = handle_list,
             .CreateJob = handle_create, .GetJob_try = handle_get, .UpdateJob = handle_update,
             .DeleteJob = handle_delete, .DeleteJobPreview_try = preview_job_deletion,
             .ListStatus_try = handle_list_status, .GetStatus = handle_status, .ReadLog = handle_log,
             .ScheduleNow = handle_schedule_now);

void backup_replication_serve(struct backup_replication *replication)
{
    ATL_SERVE(replication->agent->bus, replication_v1_Replication, replication);
}
