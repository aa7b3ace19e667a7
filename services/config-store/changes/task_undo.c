/* The task of an undo. It asks config-store for the steps of each action, and calls them as its user. */
#include "atoll/changes/v1/changes.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "changes/changes.h"
#include "client/client.h"
#include "core/tree/author.h"
#include "io/crash.h"
#include "io/current_task.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"
#include "task/undone.h"
#include "tree/txn.h"

constexpr atl_ns PATIENCE = ATL_MINUTE; /* for a service that restarts */

struct undoing {
    struct atl_task *task;
    struct atl_bus *bus;
    const Atoll__Changes__V1__UndoWork *spec;
    const char *node;       /* of the next call; NULL: the one that its path names, or this one */
    struct atl_list done;   /* the keys of the steps of this action */
    struct atl_arena arena; /* of these keys */
};

static enum atl_code call_store(const struct undoing *op, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, struct atl_arena *arena,
                                const void **ret_output, struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = input, .patience = PATIENCE, .to_the_end = true};
    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_task_call_at(op->task, &call, arena, &output, err));
    *ret_output = output;
    return ATL_OK;
}

static void pass_warning_on(const char *text, void *task)
{
    atl_task_warn(task, "%s", text);
}

/* Each call gets a new assertion. Its revision makes the callee wait for the results of the earlier steps. */
static enum atl_code call_as_user(const struct atl_client *client, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                  struct atl_error *err)
{
    const struct undoing *op = client->link;
    auto nothing = pb_task_nothing();
    const void *output = NULL;
    ATL_TRY(call_store(op, &atl_rpc_changes_v1_Changes_Sign, &nothing.base, client->arena, &output, err));

    const Atoll__Changes__V1__SignReply *user = output;
    const char *node = atl_text_begins(rpc->path ?: "", "/nodes/")
                           ? atl_message_text(rpc->input, input, "node", client->arena)
                           : op->node;
    const struct atl_call_options options = {.assertion = user->assertion.data,
                                             .assertion_size = user->assertion.len,
                                             .node = atl_text_is(node, atl_task_node(op->task)) ? NULL : node,
                                             .on_warning = pass_warning_on,
                                             .warning_user = op->task};
    return atl_bus_call_wait(op->bus, rpc, input, &options, client->arena, ret_output, err);
}

/* The user must learn, for example, that a guest has returned under another id. */
static void pass_task_warnings_on(const struct undoing *op, const struct atl_client *client, const char *upid)
{
    auto request = pb_task_get_log_request();
    const Atoll__Task__V1__GetLogReply *log = NULL;
    struct atl_upid parts;
    if (atl_upid_from_text(upid, &parts, NULL) != ATL_OK)
        return;
    pb_task_get_log_request_set_node(&request, parts.node);
    pb_task_get_log_request_set_upid(&request, upid);
    pb_task_get_log_request_set_limit(&request, 0);
    if (ATL_CALL(client, task_v1_Tasks_GetLog, &request, &log, NULL) != ATL_OK)
        return; /* the task is done anyway */
    for (size_t i = 0; i < log->n_entry; i++)
        if (atl_text_begins(log->entry[i]->t ?: "", "WARN: "))
            atl_task_warn(op->task, "%s", log->entry[i]->t + strlen("WARN: "));
}

/* An undo must be a mistake that can be undone too. */
static enum atl_code check_bin_keeps(const struct atl_client *client, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, struct atl_error *err)
{
    const Atoll__Preview__V1__Preview *preview = NULL;
    ATL_TRY(atl_client_call(client, atl_preview_of(rpc), input, &preview, err));
    for (size_t i = 0; i < preview->n_lost; i++)
        if (preview->lost[i]->cause != NULL)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "an undo destroys nothing for good, but this would be lost: %s",
                            preview->lost[i]->text);
    return ATL_OK;
}

static enum atl_code run_step(struct undoing *op, const Atoll__Changes__V1__Step *step, struct atl_error *err)
{
    static const struct atl_transport transport = {.call = call_as_user};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    const struct atl_client client = {.transport = &transport, .link = op, .arena = &arena};
    const struct atl_rpc *rpc = atl_contract_rpc(step->method);
    const ProtobufCMessage *input =
        rpc != NULL ? atl_unpack(rpc->input, step->input.data, step->input.len, &arena) : NULL;
    const char *upid = NULL;
    if (input == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "this version cannot call %s", step->method);

    op->node = step->node;
    if (step->needs_bin)
        ATL_TRY(check_bin_keeps(&client, rpc, input, err));
    if (rpc->output != &atl_msg_task_v1_TaskRef)
        return atl_client_call(&client, rpc, input, NULL, err);
    ATL_TRY(atl_client_start_task(&client, rpc, input, &upid, err));
    if (upid == NULL)
        return ATL_OK;
    const struct atl_client_wait wait = {
        .own_task = op->task, .patience = PATIENCE, .passes_stop = true, .awaits_stop = true};
    const enum atl_code code = atl_client_wait_task(&client, upid, wait, err);
    pass_task_warnings_on(op, &client, upid);
    return code;
}

/* Runs the new steps of one plan. *ret_has_ended: it had none. */
static enum atl_code run_plan(struct undoing *op, Atoll__Changes__V1__Action *action, bool *ret_has_ended,
                              struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    auto request = pb_changes_plan_request();
    const void *output = NULL;
    request.action = action;
    request.guard = op->spec->guard;
    ATL_TRY(call_store(op, &atl_rpc_changes_v1_Changes_Plan, &request.base, &arena, &output, err));

    const Atoll__Changes__V1__PlanReply *plan = output;
    *ret_has_ended = true;
    for (size_t i = 0; op->done.count == 0 && i < plan->n_remark; i++)
        atl_task_warn(op->task, "%s does not return", plan->remark[i]);
    for (size_t i = 0; i < plan->n_step; i++) {
        const Atoll__Changes__V1__Step *step = plan->step[i];
        struct atl_error cause = {};
        if (atl_list_has(&op->done, step->key))
            continue;
        if (atl_task_stopped(op->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        atl_task_log(op->task, "%s", step->text);
        const enum atl_code code = run_step(op, step, &cause);
        if (code != ATL_OK && (!step->is_optional || code == ATL_E_CANCELLED))
            return atl_fail_from(err, &cause, "%s", cause.text);
        if (code != ATL_OK)
            atl_task_warn(op->task, "that step is left out: %s", cause.text);
        atl_crash_at(atl_task_state_dir(op->task), "config-store/crash-at", "undo-step");
        atl_list_add(&op->done, atl_arena_strdup(&op->arena, step->key), &op->arena);
        *ret_has_ended = false;
        if (step->ends_plan)
            break;
    }
    return ATL_OK;
}

/* Each undo is an action of its own, and so can be undone. The first one has the id of the user's call. */
static enum atl_code undo_action(struct undoing *op, Atoll__Changes__V1__Action *action, const char *own_id,
                                 struct atl_error *err)
{
    struct atl_action own = {.is_redo = action->is_undo};
    char tag[ATL_ACTION_TAG_SIZE];
    if (own_id == NULL || !atl_copy(own.id, sizeof own.id, own_id))
        atl_action_begin(own.id);
    (void)atl_copy(own.undone, sizeof own.undone, action->id);
    atl_action_to_tag(&own, tag);
    atl_current_action_set(tag);
    atl_arena_done(&op->arena);
    op->done = (struct atl_list){};
    atl_task_log(op->task, "taking back action %s: %s", action->id, action->summary);
    for (bool has_ended = false; !has_ended;)
        ATL_TRY(run_plan(op, action, &has_ended, err));

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    txn.patient = true;
    atl_txn_put(&txn, CONFIG_UNDONE_PATH, tag, strlen(tag));
    return atl_txn_send_wait(op->bus, &txn, 0, NULL, err);
}

static enum atl_code undo_actions(struct undoing *op, struct atl_error *err)
{
    const size_t count = op->spec->n_action;
    size_t failures = 0;
    if (count == 1)
        return undo_action(op, op->spec->action[0], atl_current_action(), err);
    for (size_t i = 0; i < count; i++) {
        atl_task_progress(op->task, (double)i / (double)count, "action %zu of %zu", i + 1, count);
        const enum atl_code code =
            undo_action(op, op->spec->action[i], i == 0 ? atl_current_action() : NULL, err);
        if (code == ATL_E_CANCELLED)
            return code;
        if (code != ATL_OK)
            atl_task_warn_undone(op->task, "action %s stays: %s", op->spec->action[i]->id, err->text);
        failures += code != ATL_OK;
    }
    if (failures > 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%zu of %zu actions could not be taken back; the log has the reasons", failures,
                        count);
    atl_task_log(op->task, "took back %zu actions", count);
    return ATL_OK;
}

enum atl_code config_task_undo(struct atl_task *task, struct atl_error *err)
{
    struct undoing op = {.task = task};
    ATL_TRY(ATL_TASK_SPEC(task, atoll__changes__v1__undo_work, &op.spec, err));
    ATL_TRY(atl_task_bus(task, &op.bus, err));
    const enum atl_code code = undo_actions(&op, err);
    atl_arena_done(&op.arena);
    return code;
}
