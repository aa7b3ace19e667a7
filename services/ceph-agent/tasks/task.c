/* The frame of the tasks that change Ceph: the lock, jobs on other nodes, commands and waits. */
#include "tasks/task.h"

#include <string.h>
#include <unistd.h>

#include "core/safety.h"
#include "pure/codec/pack.h"
#include "task/undone.h"
#include "task/wait.h"

constexpr int LOCK_TTL_MS = 60000;
constexpr int COMMAND_TRIES = 4;
constexpr atl_ns LOCK_TIMEOUT = 30 * ATL_MINUTE;
constexpr atl_ns ACT_TIMEOUT = 2 * ATL_HOUR; /* an installation may take an hour */
constexpr atl_ns POLL_PERIOD = 500 * ATL_MS;

static enum atl_code fail_stopped(struct atl_error *err)
{
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped; running it again completes it");
}

/* --- the tree --- */

static enum atl_code reload(struct ceph_op *op, struct atl_error *err)
{
    return ceph_load(&op->ceph, op->ceph.call, err);
}

enum atl_code ceph_read_file(struct ceph_op *op, const char *path, char **ret_text, struct atl_error *err)
{
    struct atl_file file = {0};
    const enum atl_code code = atl_store_get_wait(op->bus, path, op->arena, &file, err);
    *ret_text = code == ATL_OK ? atl_arena_strndup(op->arena, file.bytes, file.size) : NULL;
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

enum atl_code ceph_write_file(struct ceph_op *op, const char *path, const char *text, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_revision revision;
    const bool is_conf = strcmp(path, ATL_CEPH_CONF) == 0;
    atl_txn_init(&txn);
    if (is_conf && op->state->conf != NULL)
        atl_txn_compare(&txn, path, op->ceph.conf.revision);
    else if (is_conf)
        atl_txn_absent(&txn, path);
    if (text != NULL)
        atl_txn_put(&txn, path, text, strlen(text));
    else
        atl_txn_delete(&txn, path);
    const enum atl_code code = atl_txn_send_wait(op->bus, &txn, 0, &revision, err);
    return code != ATL_OK && (code != ATL_E_ABSENT || text != NULL) ? code : reload(op, err);
}

enum atl_code ceph_lock(struct ceph_op *op, struct atl_error *err)
{
    const char *owner = atl_arena_format(op->arena, "storage-agent@%s/%d", op->node, getpid());
    struct atl_wait wait = atl_task_wait(op->task, LOCK_TIMEOUT, POLL_PERIOD);
    for (bool has_told = false; !op->lock.held; has_told = true) {
        const enum atl_code code =
            atl_treelock_wait(op->bus, "ceph", owner, LOCK_TTL_MS, ATL_SECOND, &op->lock, err);
        if (code != ATL_OK && (code != ATL_E_CONFLICT || !atl_wait_pause(&wait)))
            return atl_task_stopped(op->task) ? fail_stopped(err) : code;
        if (code != ATL_OK && !has_told)
            atl_task_log(op->task, "waiting for another task that changes Ceph");
        op->renewed_at = atl_clock_monotonic();
    }
    return reload(op, err);
}

void ceph_unlock(struct ceph_op *op)
{
    atl_treelock_release_wait(op->bus, &op->lock);
}

static enum atl_code keep_lock(struct ceph_op *op, struct atl_error *err)
{
    if (!op->lock.held || atl_clock_monotonic() - op->renewed_at < LOCK_TTL_MS * ATL_MS / 6)
        return ATL_OK;
    op->renewed_at = atl_clock_monotonic();
    return atl_treelock_renew_wait(op->bus, &op->lock, err);
}

/* --- nodes --- */

Atoll__Ceph__V1__Job *ceph_new_daemon_job(const struct ceph_op *op, enum atl_ceph_action action,
                                          const char *kind, const char *name)
{
    Atoll__Ceph__V1__Job *job = ceph_new_job(&op->ceph, action);
    pb_ceph_job_set_kind(job, kind);
    pb_ceph_job_set_name(job, name);
    return job;
}

struct act_op {
    struct ceph_op *op;
    bool is_done;
    bool was_sent;
    Atoll__Ceph__V1__Report *report;
    struct atl_error error;
};

static void on_acted(const struct atl_reply *reply, void *user)
{
    struct act_op *act = user;
    act->is_done = true;
    act->was_sent = reply->sent;
    act->error = reply->error;
    act->error.code = reply->code;
    if (reply->code == ATL_OK)
        act->report = atl_repack(reply->output, &atl_msg_ceph_v1_Report, act->op->arena);
}

/* Sends the job to a node and waits for the answer. It renews the lock while the node works. */
static enum atl_code call_node(struct act_op *act, const char *node, const Atoll__Ceph__V1__Job *job)
{
    struct ceph_op *op = act->op;
    const struct atl_call_options options = {.deadline = ACT_TIMEOUT,
                                             .node = strcmp(node, op->node) != 0 ? node : NULL,
                                             .task = atl_task_upid(op->task)};
    *act = (struct act_op){.op = op};

    struct atl_call *call =
        atl_bus_call(op->bus, &atl_rpc_ceph_v1_CephNode_Act, &job->base, &options, on_acted, act);
    while (!act->is_done) {
        struct atl_error error = {0};
        atl_loop_step(atl_task_loop(op->task), POLL_PERIOD);
        if (act->is_done ||
            (atl_task_stopped(op->task) ? fail_stopped(&error) : keep_lock(op, &error)) == ATL_OK)
            continue;
        if (!act->is_done)
            atl_call_cancel(call);
        act->error = error;
        break;
    }
    return act->error.code;
}

/*
 * True if the job can be sent again: a new task may not be connected yet, or the worker, which makes one
 * change at a time, was busy.
 */
static bool may_retry(const struct act_op *act, const struct atl_wait *connection)
{
    if (act->error.code == ATL_E_UNAVAILABLE)
        return !act->was_sent && !atl_wait_is_over(connection);
    return act->error.reason == ATL_REASON_CHANGE_IN_PROGRESS;
}

enum atl_code ceph_run_on_node(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                               Atoll__Ceph__V1__Report **ret_report, struct atl_error *err)
{
    const struct atl_wait connection =
        atl_wait_begin(strcmp(node, op->node) == 0 ? ATL_MINUTE : 10 * ATL_SECOND, POLL_PERIOD);
    struct atl_wait wait = atl_task_wait(op->task, LOCK_TIMEOUT, POLL_PERIOD);
    struct act_op act = {.op = op};
    while (call_node(&act, node, job) != ATL_OK)
        if (!may_retry(&act, &connection) || !atl_wait_pause(&wait))
            return atl_fail_from(err, &act.error, "%s: %s", node, act.error.text);

    if (act.report->warning != NULL)
        atl_task_warn(op->task, "%s: %s", node, act.report->warning);
    if (ret_report != NULL)
        *ret_report = act.report;
    return ATL_OK;
}

enum atl_code ceph_clean_up_node(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                                 struct atl_error *err)
{
    struct atl_error cause = {0};
    const enum atl_code code = ceph_run_on_node(op, node, job, NULL, &cause);
    if (code != ATL_E_UNAVAILABLE)
        return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
    atl_task_warn_undone(op->task, "%s.%s is still on its node; destroy it again when that is back (%s)",
                         job->kind, job->name, cause.text);
    return ATL_OK;
}

/* --- commands --- */

enum atl_code ceph_run_command(struct ceph_op *op, Atoll__Ceph__V1__Command *command, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(COMMAND_TRIES, POLL_PERIOD);
    enum atl_code code = ATL_OK;
    do {
        code = keep_lock(op, err);
        if (code == ATL_OK)
            code = ceph_run(&op->ceph, command, err);
    } while ((code == ATL_E_IO || code == ATL_E_UNAVAILABLE) && atl_wait_pause(&wait));
    return code;
}

enum atl_code ceph_run_commands(struct ceph_op *op, const struct ceph_script *script, struct atl_error *err)
{
    for (size_t i = 0; i < script->count; i++)
        ATL_TRY(ceph_run_command(op, script->commands[i], err));
    return ATL_OK;
}

enum atl_code ceph_check_safe(struct ceph_op *op, const char *kind, const char *ids, bool destroys,
                              struct atl_error *err)
{
    Atoll__Ceph__V1__Command *question = ceph_ask_safety(op->state, kind, ids, destroys);
    const Atoll__Ceph__V1__Answer *answer = NULL;
    const enum atl_code code = question != NULL ? ceph_ask(&op->ceph, question, &answer, err) : ATL_OK;
    if (answer == NULL || answer->result == 0)
        return code;
    return atl_fail(err, ATL_E_STATE, NULL, "it is not safe to %s %s.%s: %s", destroys ? "destroy" : "stop",
                    kind, ids, answer->message);
}

/* --- waits --- */

enum atl_code ceph_await(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(op->task, goal->timeout, POLL_PERIOD);
    struct atl_error reason = {0};
    do {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        ATL_TRY(keep_lock(op, err));
        op->state->arena = &scratch;
        const bool is_reached = ceph_read_state(&op->ceph, goal->topics, &reason) == ATL_OK &&
                                goal->is_reached(op, goal, &reason);
        op->state->arena = op->arena;
        op->state->failure = NULL;
        if (is_reached)
            return ATL_OK;
        wait.period += wait.period < 6 * POLL_PERIOD ? POLL_PERIOD / 8 : 0;
    } while (atl_wait_pause(&wait));
    return atl_task_stopped(op->task) ? fail_stopped(err)
                                      : atl_fail(err, ATL_E_DEADLINE, NULL, "%s", reason.text);
}

static bool is_at_work(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    const int64_t incarnation = ceph_incarnation(op->state, goal->kind, goal->name);
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "%s.%s has not joined Ceph; see /var/log/ceph on its node, and its firewall", goal->kind,
                   goal->name);
    return incarnation != 0 && incarnation != goal->incarnation;
}

enum atl_code ceph_await_daemon(struct ceph_op *op, const char *kind, const char *name, int64_t incarnation,
                                atl_ns timeout, struct atl_error *err)
{
    const struct ceph_goal goal = {CEPH_FOR_INCARNATION, is_at_work, timeout, kind, name, incarnation};
    return ceph_await(op, &goal, err);
}

enum atl_code ceph_run_task(struct atl_oneshot *call, ceph_op_fn *fn, const void *input,
                            struct atl_error *err)
{
    const ProtobufCBinaryData data = call->request->task_data;
    const Atoll__Ceph__V1__Work *work =
        (const void *)atl_unpack(&atl_msg_ceph_v1_Work, data.data, data.len, call->arena);
    if (work == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot decode the task specification");

    struct ceph_op op = {.task = call->task,
                         .arena = call->arena,
                         .ceph.state = {.hosts = work->hosts, .host_count = work->n_hosts},
                         .state = &op.ceph.state,
                         .work = work,
                         .input = input,
                         .node = call->node};
    ATL_TRY(atl_oneshot_bus(call, &op.bus, err));
    ATL_TRY(ceph_load(&op.ceph, call, err));
    const enum atl_code code = fn(&op, err);

    ceph_unlock(&op);
    ceph_client_done(&op.ceph);
    return code;
}

enum atl_code ceph_run_preview(struct atl_oneshot *call, ceph_op_fn *fn, const void *input,
                               struct atl_error *err)
{
    struct atl_preview preview = {.arena = call->arena};
    struct ceph_op op = {.preview = &preview,
                         .arena = call->arena,
                         .state = &op.ceph.state,
                         .work = (const void *)call->task_data,
                         .input = input,
                         .node = call->node};
    enum atl_code code = ceph_open(&op.ceph, call, err);
    if (code == ATL_OK)
        code = fn(&op, err);
    ceph_client_done(&op.ceph);
    call->task_data = NULL;
    call->output = &atl_preview_answer(&preview)->base;
    return code;
}
