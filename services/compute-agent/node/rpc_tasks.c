/* The methods of atoll.task.v1.Tasks. */
#include "node/rpc_tasks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "bus/handlers.h"
#include "node/barrier.h"
#include "node/push.h"
#include "node/waits.h"
#include "pure/base/array.h"
#include "pure/base/reason.h"
#include "pure/base/text.h"
#include "task/request.h"

constexpr int LOG_LINES_MAX = 50000;
constexpr int ROWS_MAX = 10000;

static const char *const audit[] = {"Sys.Audit", NULL};
static const char *const modify[] = {"Sys.Modify", NULL};

/* The check behind `code: true` in the proto: tasks of other users need a privilege on the node. */
static bool has_node_privilege(struct compute_agent *compute, struct atl_request *request,
                               const char *const *privs)
{
    char path[160];
    (void)snprintf(path, sizeof path, "/nodes/%s", compute->options.node);
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request), path, privs, NULL) ==
           ATL_OK;
}

/* The UPID names the owner, so this check runs first and does not reveal whether the task exists. */
static enum atl_code check_task_permission(struct compute_agent *compute, struct atl_request *request,
                                           const char *upid, const char *const *privs, struct atl_error *err)
{
    struct atl_upid parts;
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    if (atl_upid_owned_by(parts.user, atl_task_owner(request)) || has_node_privilege(compute, request, privs))
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL,
                    ATL_CODED("denied-on-node", "Permission check failed (/nodes/%s, %s)"),
                    compute->options.node, privs[0]);
}

/* The log of a recovery plan names the guests of another site. */
static enum atl_code check_log_permission(struct compute_agent *compute, struct atl_request *request,
                                          const char *upid, struct atl_error *err)
{
    static const char *const guests[] = {"VM.Audit", NULL};
    struct atl_upid parts;
    ATL_TRY(check_task_permission(compute, request, upid, audit, err));
    ATL_TRY(atl_upid_from_text(upid, &parts, err));
    if (!atl_text_begins(parts.type, "plan") || atl_upid_owned_by(parts.user, atl_task_owner(request)))
        return ATL_OK;
    ATL_TRY(
        atl_authorizer_require(compute->authorizer, atl_request_principal(request), "/sites", audit, err));
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request), "/sites", guests, err);
}

/* Cuts the token's name off a task's owner and returns it; NULL if the owner is a user. */
static char *split_token(char *owner)
{
    const char *token = atl_upid_token(owner);
    if (token == NULL)
        return NULL;
    owner[token - owner - 1] = '\0';
    return &owner[token - owner];
}

static Atoll__Task__V1__Summary *build_summary(const struct atl_task_info *info, struct atl_arena *arena)
{
    auto row = pb_task_summary_new(arena);
    row->upid = atl_arena_strdup(arena, info->upid);
    row->node = atl_arena_strdup(arena, info->parts.node);
    row->type = atl_arena_strdup(arena, info->parts.type);
    row->id = atl_arena_strdup(arena, info->parts.id);
    row->user = atl_arena_strdup(arena, info->parts.user);
    row->tokenid = split_token(row->user);
    pb_task_summary_set_pid(row, info->parts.pid & INT32_MAX); /* the id in a stored task may exceed it */
    pb_task_summary_set_pstart(row, (int64_t)info->parts.pstart);
    pb_task_summary_set_starttime(row, info->parts.start);
    if (info->state == ATL_TASK_STOPPED) {
        pb_task_summary_set_endtime(row, info->ended);
        row->status = atl_arena_strdup(arena, info->exit);
        row->has_warned = row->warned = info->outcome == ATL_OUTCOME_WARNINGS;
    }
    return row;
}

/* The ids of tasks have only seconds, and random numbers. A task that still waits has no worker yet. */
static int compare_workers(const void *a, const void *b)
{
    const struct atl_task_info *left = a;
    const struct atl_task_info *right = b;
    const bool left_waits = left->pid == 0 && left->state != ATL_TASK_STOPPED;
    const bool right_waits = right->pid == 0 && right->state != ATL_TASK_STOPPED;
    return ATL_COMPARE(right->parts.start, left->parts.start)
               ?: ATL_COMPARE(right_waits, left_waits)
               ?: ATL_COMPARE(right->pstart, left->pstart)
               ?: ATL_COMPARE(right->pid, left->pid) ?: strcmp(right->upid, left->upid);
}

/* Lists a page, newest first. It sorts some tasks beyond both ends too, because an end may cut through a
 * second. */
static struct atl_task_info *list_page(const struct compute_agent *compute, struct atl_upid_filter filter,
                                       struct atl_arena *arena, size_t *ret_count, size_t *ret_total)
{
    constexpr size_t MARGIN = 32;
    const size_t before = filter.start < MARGIN ? filter.start : MARGIN;
    const size_t limit = filter.limit;
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    filter.start -= before;
    filter.limit += before + MARGIN;
    atl_task_list(compute->reader, &filter, arena, &infos, &count, ret_total);
    *ret_count = 0;
    if (count <= before)
        return NULL;
    qsort(infos, count, sizeof *infos, compare_workers);
    *ret_count = count - before < limit ? count - before : limit;
    return infos + before;
}

static void handle_list(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Task__V1__ListRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *source = in->source ?: "archive";
    struct atl_upid_filter filter = {
        .user = in->userfilter,
        .type = in->typefilter,
        .status = in->statusfilter,
        .since = in->has_since ? in->since : 0,
        .until = in->has_until ? in->until : 0,
        .errors = in->has_errors && in->errors,
        .active = strcmp(source, "active") == 0,
        .ended = strcmp(source, "archive") == 0,
        .start = in->has_start ? (size_t)in->start : 0,
        .limit = in->has_limit ? (size_t)in->limit : 50,
        .history = true,
    };
    bool capped = filter.limit == 0 || filter.limit > ROWS_MAX;
    if (capped)
        filter.limit = ROWS_MAX;
    if (in->has_vmid)
        filter.id = atl_arena_format(arena, "%" PRIu32, in->vmid);
    if (!has_node_privilege(compute, request, audit))
        filter.only_user = atl_task_owner(request);
    size_t count = 0;
    size_t total = 0;
    const struct atl_task_info *infos = list_page(compute, filter, arena, &count, &total);
    if (capped && filter.start + count < total)
        atl_request_warn(request, "the list is limited to %d tasks; use 'start' to get the rest", ROWS_MAX);
    auto reply = pb_task_list_reply();
    reply.entry = atl_arena_array(arena, Atoll__Task__V1__Summary *, count + 1);
    for (size_t i = 0; i < count; i++) {
        reply.entry[reply.n_entry++] = build_summary(&infos[i], arena);
        atl_request_explain(request, infos[i].exit, infos[i].coding);
    }
    pb_task_list_reply_set_total(&reply, (int64_t)total);
    (void)atl_request_reply(request, &reply.base);
}

static void reply_status(struct atl_request *request, struct atl_task_info *info)
{
    auto reply = pb_task_get_status_reply();
    reply.upid = info->upid;
    reply.node = info->parts.node;
    reply.type = info->parts.type;
    reply.id = info->parts.id;
    reply.user = info->parts.user;
    reply.tokenid = split_token(reply.user);
    pb_task_get_status_reply_set_pid(&reply, info->parts.pid & INT32_MAX);
    pb_task_get_status_reply_set_pstart(&reply, (int64_t)info->parts.pstart);
    pb_task_get_status_reply_set_starttime(&reply, info->parts.start);
    pb_task_get_status_reply_set_status(&reply, info->state == ATL_TASK_STOPPED ? "stopped" : "running");
    if (info->state == ATL_TASK_STOPPED) {
        reply.exitstatus = info->exit;
        atl_request_explain(request, info->exit, info->coding);
        reply.has_warned = reply.warned = info->outcome == ATL_OUTCOME_WARNINGS;
        pb_task_get_status_reply_set_reason(&reply, atl_reason_to_text(info->reason));
        pb_task_get_status_reply_set_endtime(&reply, info->ended);
    } else if (info->progress >= 0) {
        pb_task_get_status_reply_set_progress(&reply, info->progress);
        reply.progress_text = info->progress_text;
    }
    (void)atl_request_reply(request, &reply.base);
}

static bool read_task_or_fail(const struct compute_agent *compute, struct atl_request *request,
                              const ProtobufCMessage *input, struct atl_task_info *ret_info)
{
    struct atl_error error = {0};
    if (atl_task_status(compute->reader, ((const Atoll__Task__V1__GetStatusRequest *)input)->upid, ret_info,
                        &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

static void answer_status(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct atl_task_info info;
    if (read_task_or_fail(user, request, input, &info))
        reply_status(request, &info);
}

void compute_task_answer_status(struct compute_agent *compute, struct atl_request *request,
                                const ProtobufCMessage *input)
{
    compute_push_before(compute->push, request, input, answer_status);
}

/* A client that has seen a power task end must find its result in /cluster/resources. */
static void show_status(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    constexpr int RECENT_S = 2;
    const struct compute_agent *compute = user;
    struct atl_task_info info;
    if (!read_task_or_fail(compute, request, input, &info))
        return;
    const bool has_just_ended =
        info.state == ATL_TASK_STOPPED && llabs(atl_clock_wall_seconds() - info.ended) <= RECENT_S;
    for (size_t i = 0; has_just_ended && i < compute->module_count; i++)
        if (compute->modules[i]->show_result != NULL &&
            compute->modules[i]->show_result(compute->module_states[i], request, input, &info))
            return;
    reply_status(request, &info);
}

/* The next request of a client that has seen a task end must not meet the task's lock in the cache. */
static void settle_status(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    constexpr int CACHE_LAG_S = 10;
    struct atl_task_info info;
    if (!read_task_or_fail(user, request, input, &info))
        return;
    if (info.state == ATL_TASK_STOPPED && llabs(atl_clock_wall_seconds() - info.ended) <= CACHE_LAG_S)
        compute_after_barrier(user, request, input, show_status, user);
    else
        reply_status(request, &info);
}

static enum atl_code handle_status(struct compute_agent *compute, struct atl_request *request,
                                   const Atoll__Task__V1__GetStatusRequest *in, struct atl_error *err)
{
    ATL_TRY(check_task_permission(compute, request, in->upid, audit, err));
    compute_task_waits_add(compute->waits, request, in);
    return ATL_OK;
}

static enum atl_code handle_log(struct compute_agent *compute, struct atl_request *request,
                                const Atoll__Task__V1__GetLogRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_task_log_part part = {.start = in->has_start ? (size_t)in->start : 0,
                                     .limit = in->has_limit ? (size_t)in->limit : 50};
    if ((in->download && !in->has_limit) || part.limit == 0 || part.limit > LOG_LINES_MAX)
        part.limit = LOG_LINES_MAX;
    ATL_TRY(check_log_permission(compute, request, in->upid, err));
    ATL_TRY(atl_task_read_log(compute->reader, in->upid, arena, &part, err));
    auto reply = pb_task_get_log_reply();
    reply.entry = atl_arena_array(arena, Atoll__Task__V1__LogRow *, part.count + 1);
    for (size_t i = 0; i < part.count; i++) {
        auto row = pb_task_log_row_new(arena);
        pb_task_log_row_set_n(row, (int64_t)(part.start + i + 1));
        row->t = atl_arena_strdup(arena, part.lines[i]);
        reply.entry[reply.n_entry++] = row;
    }
    pb_task_get_log_reply_set_total(&reply, (int64_t)part.total);
    return atl_request_reply(request, &reply.base);
}

static enum atl_code handle_stop(struct compute_agent *compute, struct atl_request *request,
                                 const Atoll__Task__V1__StopRequest *in, struct atl_error *err)
{
    ATL_TRY(check_task_permission(compute, request, in->upid, modify, err));
    ATL_TRY(atl_task_stop(compute->reader, in->upid, err));
    auto reply = pb_task_nothing();
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(task_v1_Tasks, struct compute_agent, .List = handle_list, .GetStatus_try = handle_status,
             .GetLog_try = handle_log, .Stop_try = handle_stop);

void compute_task_rpc_serve(struct compute_agent *compute)
{
    compute->waits = compute_task_waits_new(compute, settle_status);
    ATL_SERVE(compute->bus, task_v1_Tasks, compute);
}
