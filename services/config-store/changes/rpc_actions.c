/* Finds the actions of an undo, answers its preview, starts its task, and gives that task its plans. */
#include <string.h>

#include "atoll/changes/v1/changes.msg.h"
#include "changes/internal.h"
#include "core/changes/plan.h"
#include "identity/identity.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "task/preview.h"
#include "task/request.h"
#include "view/view.h"

constexpr int RESCANS_MAX = 20;

struct actions_op { /* lives as long as the request */
    struct config_changes *changes;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *caller; /* a user or a token */
    struct atl_subject subject;
    const Atoll__Firewall__V1__Guard *guard;
    bool is_confirmed;
    struct config_selection selection;
    struct config_history history;
    struct config_change_scan scan;
    uint64_t fingerprint; /* of the configuration when the scan began */
    int rescans;
    struct atl_error error;
    enum atl_code (*answer)(struct actions_op *op); /* runs when the history is complete */
};

static const struct config_change_id end_of_record = {.revision = {UINT64_MAX, UINT64_MAX}};

/* A subject is valid for one round of the loop. */
static enum atl_code refresh_subject(struct actions_op *op)
{
    char *token = atl_arena_strdup(op->arena, op->caller);
    const char *user = strsep(&token, "!");
    const struct atl_principal principal = {.user = user, .token = token};
    return atl_authorizer_subject(op->changes->config->authorizer, &principal, &op->subject, &op->error);
}

/* --- plans --- */

static enum atl_code make_plan(struct actions_op *op, const Atoll__Changes__V1__Action *action,
                               struct config_reversal *ret_plan, struct atl_arena *arena,
                               struct atl_error *err)
{
    const struct config_service *config = op->changes->config;
    *ret_plan = (struct config_reversal){.history = &op->history,
                                         .action = action,
                                         .caller = op->caller,
                                         .tree = config_store_tree(config->store),
                                         .gaps = &op->changes->gaps,
                                         .status = config_view_status(config->view),
                                         .acl = op->subject.acl,
                                         .arena = arena};
    return config_reversal_make(ret_plan, err);
}

/* Checks the rules of the contract for all steps, so that a missing privilege does not leave half an undo. */
static enum atl_code check_plan(struct actions_op *op, const struct config_reversal *plan,
                                struct atl_error *err)
{
    if (plan->steps.count == 0 && plan->gone.count > 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-stays-gone", "cannot undo the action: %s does not return"),
                        plan->gone.items[0]);
    for (size_t i = 0; i < plan->steps.count; i++) {
        const struct config_undo *call = &plan->steps.items[i]->call;
        ProtobufCMessage *input = NULL;
        if (call->rpc == NULL || plan->steps.items[i]->is_optional)
            continue;
        ATL_TRY(config_undo_decode(call, &input, err));
        ATL_TRY(atl_perm_check(call->rpc->perm, call->rpc->input, input, &op->subject, plan->arena, err));
    }
    return ATL_OK;
}

static void add_plan_to_preview(struct atl_preview *preview, const struct config_reversal *plan)
{
    for (size_t i = 0; i < plan->steps.count; i++)
        atl_preview_add(preview, ATL_PREVIEW_CHANGES, plan->steps.items[i]->item);
    for (size_t i = 0; i < plan->gone.count; i++)
        atl_preview_add_named(preview, ATL_PREVIEW_CHANGES, "stays-gone", plan->gone.items[i]);
}

/* An undo of several actions goes on after one that it cannot take back. So does its preview. */
static enum atl_code answer_preview(struct actions_op *op)
{
    struct atl_preview preview = {.arena = op->arena};
    const size_t count = op->selection.actions.count;
    for (size_t i = 0; i < count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {};
        const Atoll__Changes__V1__Action *action = op->selection.actions.items[i];
        struct config_reversal plan;
        const enum atl_code code =
            make_plan(op, action, &plan, &scratch, &op->error) ?: check_plan(op, &plan, &op->error);
        if (code != ATL_OK && count == 1)
            return code;
        atl_preview_add(
            &preview, ATL_PREVIEW_CHANGES,
            (struct atl_preview_item){.code = code == ATL_OK ? "action" : "action-stays",
                                      .name = action->id,
                                      .time = action->time,
                                      .after = code == ATL_OK ? action->summary : op->error.text});
        if (code != ATL_OK)
            continue;
        add_plan_to_preview(&preview, &plan);
        atl_list_add(&op->history.cancelled, action->id, op->arena);
        atl_list_add(&op->history.assumed, action->id, op->arena);
    }
    return atl_request_reply(op->request, &atl_preview_answer(&preview)->base);
}

/* The user may have meant a later call that the record lacks, such as a start. So an unnamed action stops no
 * guest. */
static enum atl_code check_stops_confirmed(const struct actions_op *op, const struct config_reversal *plan,
                                           struct atl_error *err)
{
    for (size_t i = 0; !op->is_confirmed && op->selection.id == NULL && i < plan->steps.count; i++)
        if (strcmp(plan->steps.items[i]->item.code, "stop") == 0)
            return atl_fail(err, ATL_E_STATE, "yes",
                            "the undo of the last action (%s) stops a running guest; --yes confirms it",
                            plan->action->summary);
    return ATL_OK;
}

/* These tasks leave no entry of their user, who may well mean one of them. */
static enum atl_code check_is_last(const struct actions_op *op, const struct config_reversal *plan,
                                   struct atl_error *err)
{
    static const char *const types[] = {"fleetdelete", "fleetmember", "kubedelete", "imgcopy", "download"};
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(plan->status, &count);
    for (size_t i = 0; !op->is_confirmed && op->selection.id == NULL && i < count &&
                       tasks[i]->row.starttime > plan->action->time;
         i++)
        if (atl_text_is(tasks[i]->owner, op->selection.user) &&
            ATL_TEXTS_HAVE(types, ATL_COUNT(types), tasks[i]->row.type))
            return atl_fail(
                err, ATL_E_STATE, "yes",
                "an undo cannot take back the later task %s; --yes takes back the action before it (%.200s)",
                tasks[i]->row.type, plan->action->summary);
    return ATL_OK;
}

/* A single action is refused by the request already. */
static enum atl_code start_undo(struct actions_op *op)
{
    auto spec = pb_changes_undo_work();
    struct config_reversal plan;
    spec.action = op->selection.actions.items;
    spec.n_action = op->selection.actions.count;
    spec.guard = op->guard != NULL ? atl_arena_copy(op->arena, op->guard, sizeof *op->guard) : NULL;
    if (spec.n_action == 1) {
        const enum atl_code code = make_plan(op, spec.action[0], &plan, op->arena, &op->error);
        if (code != ATL_OK && op->selection.id == NULL) {
            const struct atl_error cause = op->error;
            return atl_fail(&op->error, code, NULL,
                            "%s; the action is %s (%.200s), and 'atoll undo ID' reaches the older ones of "
                            "'atoll changes'",
                            cause.text, spec.action[0]->id, spec.action[0]->summary);
        }
        ATL_TRY(code ?: check_plan(op, &plan, &op->error));
        ATL_TRY(check_is_last(op, &plan, &op->error));
        ATL_TRY(check_stops_confirmed(op, &plan, &op->error));
    }
    atl_task_reply(config_task_runner(op->changes->config), op->request,
                   (struct atl_task_start){.type = CONFIG_UNDO_TASK, .id = "", .spec = &spec.base});
    return ATL_OK;
}

static enum atl_code describe_step(struct actions_op *op, struct config_step *planned,
                                   Atoll__Changes__V1__Step *step)
{
    struct atl_preview words = {.arena = op->arena};
    ProtobufCMessage *input = NULL;
    config_undo_add_guard(&planned->call, op->guard);
    ATL_TRY(config_undo_decode(&planned->call, &input, &op->error));
    atl_preview_add(&words, ATL_PREVIEW_CHANGES, planned->item);
    step->text = words.parts[ATL_PREVIEW_CHANGES].items[0]->text;
    step->key = atl_arena_format(op->arena, "%s %s %s", planned->item.code, planned->item.name,
                                 planned->detail ?: "");
    step->input = atl_pack(input, op->arena);
    pb_changes_step_set_method(step, planned->call.rpc->name);
    pb_changes_step_set_node(step, planned->call.node);
    pb_changes_step_set_ends_plan(step, planned->ends_plan);
    pb_changes_step_set_needs_bin(step, planned->needs_bin);
    pb_changes_step_set_is_optional(step, planned->is_optional);
    return ATL_OK;
}

static enum atl_code answer_plan(struct actions_op *op)
{
    auto reply = pb_changes_plan_reply();
    struct config_reversal plan;
    size_t capacity = 0;
    ATL_TRY(make_plan(op, op->selection.actions.items[0], &plan, op->arena, &op->error));
    if (plan.steps.count > 0)
        ATL_TRY(check_plan(op, &plan, &op->error));
    for (size_t i = 0; i < plan.steps.count; i++) {
        if (plan.steps.items[i]->call.rpc == NULL) /* a later plan has its call */
            continue;
        auto step = pb_changes_step_new(op->arena);
        ATL_TRY(describe_step(op, plan.steps.items[i], step));
        pb_changes_plan_reply_add_step(&reply, op->arena, &capacity, step);
    }
    pb_changes_plan_reply_set_remark(&reply, plan.gone.items, plan.gone.count);
    return atl_request_reply(op->request, &reply.base);
}

/* --- the two scans --- */

static bool add_to_history(const struct config_found_change *found, void *user)
{
    struct actions_op *op = user;
    return config_history_add(&op->history, found, &op->error) == ATL_OK;
}

/* A plan takes its digests from the tree, so the scan goes on if a setting has changed during its last page.
 */
static void end_history(void *user)
{
    struct actions_op *op = user;
    config_changes_catch_up(op->changes);
    if (op->error.code == ATL_OK && op->fingerprint != op->changes->followed.fingerprint &&
        op->rescans++ < RESCANS_MAX) {
        op->fingerprint = op->changes->followed.fingerprint;
        config_changes_scan(op->changes, &op->scan);
    } else if (op->error.code != ATL_OK || refresh_subject(op) != ATL_OK || op->answer(op) != ATL_OK) {
        atl_request_fail(op->request, &op->error, NULL);
    }
}

static void gather_history(struct actions_op *op)
{
    struct config_change_id first = end_of_record;
    config_changes_catch_up(op->changes);
    op->fingerprint = op->changes->followed.fingerprint;
    op->history.arena = op->arena;
    for (size_t i = 0; i < op->selection.actions.count; i++) {
        const Atoll__Changes__V1__Action *action = op->selection.actions.items[i];
        struct config_change_id id;
        atl_list_add(&op->history.wanted, action->id, op->arena);
        if (config_change_id_from_text(action->first, &id) && config_change_id_compare(id, first) < 0)
            first = id;
    }
    op->scan = (struct config_change_scan){
        .request = op->request,
        .query = {.after = {{first.revision.epoch, first.revision.number - 1}, CONFIG_CHANGE_GAP},
                  .before = end_of_record,
                  .is_oldest_first = true},
        .visit = add_to_history,
        .end = end_history,
        .user = op};
    config_changes_scan(op->changes, &op->scan);
}

/* Only an action that is named by its id may be one of somebody else, so only then the viewer must judge. */
static bool add_to_selection(const struct config_found_change *found, void *user)
{
    struct actions_op *op = user;
    const Atoll__Changes__V1__Entry *entry = found->stored->entry;
    char action[ATL_ACTION_ID_SIZE];
    config_action_of(entry, action);
    bool is_visible = entry->n_difference == 0 && found->stored->n_lost_volume > 0;
    if (!op->selection.sees_all && atl_text_is(op->selection.id, action) && refresh_subject(op) == ATL_OK) {
        struct config_viewer viewer = {.subject = &op->subject,
                                       .tree = config_store_ahead(op->changes->config->store),
                                       .gaps = &op->changes->gaps,
                                       .arena = op->arena};
        is_visible |= config_viewer_judge(&viewer, found) != CONFIG_CHANGE_HIDDEN;
    }
    return config_selection_add(&op->selection, entry, is_visible);
}

static void select_actions(struct actions_op *op);

static void end_selection(void *user)
{
    struct actions_op *op = user;
    if (op->selection.must_restart)
        select_actions(op);
    else if (config_selection_check(&op->selection, &op->error) != ATL_OK ||
             (!op->is_confirmed && config_selection_check_confirmed(&op->selection, atl_clock_wall_seconds(),
                                                                    &op->error) != ATL_OK))
        atl_request_fail(op->request, &op->error, NULL);
    else
        gather_history(op);
}

static void select_actions(struct actions_op *op)
{
    op->selection.must_restart = false;
    op->scan = (struct config_change_scan){.request = op->request,
                                           .query = {.before = end_of_record},
                                           .visit = add_to_selection,
                                           .end = end_selection,
                                           .user = op};
    config_changes_scan(op->changes, &op->scan);
}

/* --- the methods --- */

/* An undo that missed the newest changes could overwrite them. */
static void on_current(enum atl_code code, const struct atl_error *, void *user)
{
    struct actions_op *op = user;
    if (code != ATL_OK)
        config_refuse(op->request, ATL_E_UNAVAILABLE, NULL,
                      "an undo needs the newest changes, but this node cannot reach the cluster");
    else
        (op->answer == answer_plan ? gather_history : select_actions)(op);
}

static struct actions_op *new_op(struct config_changes *changes, struct atl_request *request,
                                 const char *caller)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct actions_op *op = atl_arena_new(arena, struct actions_op);
    *op = (struct actions_op){.changes = changes, .request = request, .arena = arena, .caller = caller};
    return op;
}

enum atl_code config_changes_handle_undo_actions(struct config_changes *changes, struct atl_request *request,
                                                 const Atoll__Changes__V1__UndoActionsRequest *in,
                                                 struct atl_error *err)
{
    struct actions_op *op = new_op(changes, request, atl_task_owner(request));
    struct atl_subject subject;
    ATL_TRY(
        atl_authorizer_subject(changes->config->authorizer, atl_request_principal(request), &subject, err));
    if (in->id != NULL && (in->user != NULL || in->since != NULL))
        return atl_fail(err, ATL_E_INVALID, "id", "give either an id, or user and since");
    const bool sees_all = atl_subject_may(&subject, "/", atl_priv_from_text("Sys.Syslog"), 0);
    if (in->user != NULL && !atl_upid_owned_by(in->user, op->caller))
        ATL_TRY(atl_subject_need(&subject, "/", (const char *const[]){"Sys.Syslog", NULL}, err));

    op->guard = in->guard;
    op->answer = atl_request_is_preview(request) ? answer_preview : start_undo;
    op->is_confirmed = in->yes || atl_request_is_preview(request);
    op->selection = (struct config_selection){
        .id = in->id,
        .user = in->user ?: op->caller,
        .since = in->since != NULL ? config_selection_read_since(in->since, atl_clock_wall_seconds()) : 0,
        .caller = op->caller,
        .sees_all = sees_all,
        .arena = op->arena};
    config_changes_when_current(changes, on_current, op);
    return ATL_OK;
}

/* Returns the user of the undo that calls. */
static enum atl_code identify_task(const struct config_changes *changes, struct atl_request *request,
                                   const char **ret_user, struct atl_error *err)
{
    const char *upid = atl_request_principal(request)->task ?: "";
    struct atl_upid task;
    if (!atl_task_alive(config_task_runner(changes->config), upid) ||
        atl_upid_from_text(upid, &task, NULL) != ATL_OK || strcmp(task.type, CONFIG_UNDO_TASK) != 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "only the task of an undo may call this");
    *ret_user = atl_arena_strdup(atl_request_arena(request), task.user);
    return ATL_OK;
}

enum atl_code config_changes_handle_plan(struct config_changes *changes, struct atl_request *request,
                                         const Atoll__Changes__V1__PlanRequest *in, struct atl_error *err)
{
    const char *user = NULL;
    ATL_TRY(identify_task(changes, request, &user, err));
    struct actions_op *op = new_op(changes, request, user);
    op->guard = in->guard;
    op->answer = answer_plan;
    ATL_PUSH(op->arena, &op->selection.actions, in->action);
    config_changes_when_current(changes, on_current, op);
    return ATL_OK;
}

static void sign_for_task(enum atl_code, const struct atl_error *, void *user)
{
    struct actions_op *op = user;
    const struct config_service *config = op->changes->config;
    struct atl_assertion caller = {};
    auto reply = pb_changes_sign_reply();
    size_t size = 0;
    if (config_identity_name_caller(config, op->caller, op->arena, &caller, &op->error) != ATL_OK) {
        atl_request_fail(op->request, &op->error, NULL);
        return;
    }
    const uint8_t *assertion = config_identity_assert(config->identity, &caller, op->arena, &size);
    pb_changes_sign_reply_set_assertion(&reply, assertion, size);
    (void)atl_request_reply(op->request, &reply.base);
}

enum atl_code config_changes_handle_sign(struct config_changes *changes, struct atl_request *request,
                                         const Atoll__Task__V1__Nothing *, struct atl_error *err)
{
    const char *user = NULL;
    ATL_TRY(identify_task(changes, request, &user, err));
    config_changes_when_current(changes, sign_for_task, new_op(changes, request, user));
    return ATL_OK;
}
