/* Makes REST calls to either cluster: to the source over HTTPS, and to this one over the bus. */
#include "atoll/store/v1/identity.msg.h"
#include "core/identity/encoding.h"
#include "io/wait.h"
#include "pure/foreign.h"
#include "pure/text.h"
#include "pure/url.h"
#include "pve/worker.h"

enum { RENEW_BEFORE_S = 120 };
#define SILENCE_MAX (2 * ATL_MINUTE) /* of a cluster that runs a task */

static const char *find_param(struct importer_call call, const char *name)
{
    for (const struct atl_param *param = call.params; param->name != NULL; param++)
        if (strcmp(param->name, name) == 0)
            return param->value;
    return NULL;
}

/* --- the source --- */

static enum atl_code call_source(struct atl_peer *peer, struct importer_call call, json_object **ret_data,
                                 struct atl_error *err)
{
    static const char *const methods[] = {
        [ATL_GET] = "GET", [ATL_POST] = "POST", [ATL_PUT] = "PUT", [ATL_DELETE] = "DELETE"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = call.path;
    for (const struct atl_param *param = call.params; param->name != NULL; param++) {
        const char *mark = atl_arena_format(&arena, "{%s}", param->name);
        const char *at = strstr(path, mark);
        if (at != NULL)
            path = atl_arena_format(&arena, "%.*s%s%s", (int)(at - path), path,
                                    atl_url_escape(param->value, &arena), at + strlen(mark));
        else if (param->value != NULL)
            atl_peer_param(peer, param->name, param->value);
    }
    return atl_peer_call(peer, methods[call.verb], path, ret_data, err);
}

enum atl_code importer_worker_get_source(void *user, const char *path, json_object **ret_data,
                                         struct atl_error *err)
{
    struct importer_worker *worker = user;
    struct atl_error error = {0};
    ATL_TRY(importer_worker_go_on(worker, err));
    if (atl_peer_call(worker->source.peer, "GET", path, ret_data, &error) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, error.code, NULL, "cannot read %s: %s", path, error.text);
}

/* --- this cluster --- */

static enum atl_code renew_assertion(struct importer_worker *worker, struct atl_error *err)
{
    const Atoll__Store__V1__LocalAssertionRequest request = pb_store_local_assertion_request();
    const struct atl_task_call call = {.rpc = &atl_rpc_store_v1_Identity_LocalAssertion,
                                       .input = &request.base,
                                       .to_the_end = true,
                                       .patience = ATL_MINUTE};
    const ProtobufCMessage *output = NULL;
    if (worker->assertion_expires - atl_clock_wall_seconds() > RENEW_BEFORE_S)
        return ATL_OK;

    ATL_TRY(atl_task_call_at(worker->task, &call, &worker->arena, &output, err));
    const Atoll__Store__V1__AuthenticateReply *reply = (const void *)output;
    worker->assertion.data =
        atl_arena_alloc(&worker->arena, protobuf_c_message_get_packed_size(&reply->assertion->base));
    worker->assertion.len = protobuf_c_message_pack(&reply->assertion->base, worker->assertion.data);
    worker->assertion_expires = reply->expires;
    return ATL_OK;
}

static const struct atl_rpc *find_method(struct importer_call call)
{
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (uint32_t i = 0; i < (*service)->count; i++)
            if ((*service)->rpcs[i].verb == call.verb && atl_text_is((*service)->rpcs[i].path, call.path))
                return &(*service)->rpcs[i];
    atl_assert_failed(call.path, __FILE__, __LINE__);
}

struct answer {
    struct importer_worker *worker;
    const struct atl_rpc *rpc;
    json_object **data;
    struct atl_error *err;
    enum atl_code code;
    bool has_arrived;
};

static enum atl_code fail_parameter(const struct atl_errors *errors, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "%s: %s", errors->items[0].field, errors->items[0].text);
}

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct answer *answer = user;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    answer->has_arrived = true;
    if (reply->code != ATL_OK) {
        answer->code = reply->errors != NULL && reply->errors->count > 0
                           ? fail_parameter(reply->errors, answer->err)
                           : atl_fail_from(answer->err, &reply->error, "%s", reply->error.text);
        return;
    }

    if (reply->revision.number > answer->worker->revision.number)
        answer->worker->revision = reply->revision;
    atl_json_encode(answer->rpc->output, reply->output, &text, NULL);
    *answer->data = json_tokener_parse(text.data);
}

static enum atl_code call_here(struct importer_worker *worker, struct importer_call call,
                               json_object **ret_data, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct answer answer = {.worker = worker, .rpc = find_method(call), .data = ret_data, .err = err};
    struct atl_errors *errors = atl_arena_new(&arena, struct atl_errors);
    ProtobufCMessage *input = NULL;
    size_t count = 0;
    while (call.params[count].name != NULL)
        count++;
    if (atl_params_decode(answer.rpc->input, call.params, count, &arena, &input, errors) != ATL_OK)
        return fail_parameter(errors, err);

    ATL_TRY(renew_assertion(worker, err));
    const char *node = find_param(call, "node");
    const struct atl_call_options options = {.assertion = worker->assertion.data,
                                             .assertion_size = worker->assertion.len,
                                             .min_revision = worker->revision,
                                             .node =
                                                 atl_text_is(node, atl_task_node(worker->task)) ? NULL : node,
                                             .task = atl_task_upid(worker->task)};
    (void)atl_bus_call(worker->bus, answer.rpc, input, &options, on_reply, &answer);
    while (!answer.has_arrived)
        atl_loop_step(atl_task_loop(worker->task), ATL_SECOND);
    return answer.code;
}

/* --- both --- */

enum atl_code importer_side_call(const struct importer_side *side, struct importer_call call,
                                 json_object **ret_data, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *data = NULL;
    struct atl_wait wait =
        atl_wait_tries(call.verb == ATL_GET ? 3 : 1, 500 * ATL_MS); /* a service may be restarting */
    enum atl_code code = ATL_OK;
    do
        code = side->peer != NULL ? call_source(side->peer, call, &data, err)
                                  : call_here(side->worker, call, &data, err);

    while (code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait));
    if (code == ATL_OK && ret_data != NULL)
        *ret_data = ATL_STEAL(data);
    return code;
}

struct followed_task {
    const struct importer_side *side;
    const char *node;
    const char *upid;
    int64_t lines;
    char result[ATL_TASK_EXIT_MAX]; /* "" while it runs */
};

static enum atl_code poll_task(struct followed_task *task, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *status = NULL;
    ATL_JSON_AT_EXIT json_object *lines = NULL;
    ATL_FREE_AT_EXIT char *start = atl_format("%" PRId64, task->lines);
    ATL_TRY(importer_side_call(task->side,
                               IMPORTER_CALL(ATL_GET, "/nodes/{node}/tasks/{upid}/status",
                                             {"node", task->node}, {"upid", task->upid}),
                               &status, err));
    (void)importer_side_call(task->side,
                             IMPORTER_CALL(ATL_GET, "/nodes/{node}/tasks/{upid}/log", {"node", task->node},
                                           {"upid", task->upid}, {"start", start}, {"limit", "1000"}),
                             &lines, NULL);
    for (size_t i = 0; i < atl_json_length(lines); i++) {
        const char *text = atl_json_text(atl_json_at(lines, i), "t");
        if (atl_json_number(atl_json_at(lines, i), "n") <= task->lines ||
            atl_foreign_says(text, ATL_PVE_LOG_IS_EMPTY))
            continue;
        task->lines++;
        const enum atl_log_line kind = atl_log_line_read(text, &text);
        if (kind == ATL_LINE_WARNING)
            atl_task_warn(task->side->worker->task, "%s: %s", task->node, text);
        else if (kind == ATL_LINE_PLAIN)
            atl_task_log(task->side->worker->task, "  %s: %s", task->node, text);
    }

    const char *result = atl_json_text(status, "exitstatus");
    if (strcmp(atl_json_text(status, "status"), "stopped") == 0)
        (void)atl_copy(task->result, sizeof task->result,
                       result[0] != '\0' ? result : "the task ended without a result");
    return ATL_OK;
}

/*
 * Copies a task's log until the task ends. A stop is passed on only to a task of the source. A task of this
 * cluster goes on, because ending a live restore would discard the guest's writes.
 */
static enum atl_code follow_task(struct followed_task *task, struct atl_error *err)
{
    const atl_ns began = atl_clock_monotonic();
    bool is_stopping = false;
    for (atl_ns heard = began; task->result[0] == '\0';) {
        const atl_ns pause = 20 * ATL_MS + (atl_clock_monotonic() - began) / 20;
        (void)atl_wait_sleep(pause < ATL_SECOND ? pause : ATL_SECOND, NULL);
        enum atl_code code = importer_worker_go_on(task->side->worker, err);
        if (code != ATL_OK && task->side->peer == NULL)
            return code;
        if (code != ATL_OK && !is_stopping)
            is_stopping = importer_side_call(task->side,
                                             IMPORTER_CALL(ATL_DELETE, "/nodes/{node}/tasks/{upid}",
                                                           {"node", task->node}, {"upid", task->upid}),
                                             NULL, NULL) == ATL_OK;
        code = poll_task(task, err);
        if (code == ATL_OK)
            heard = atl_clock_monotonic();
        else if (atl_clock_monotonic() - heard > SILENCE_MAX)
            return ATL_E_UNAVAILABLE;
    }
    if (atl_outcome_is_success(atl_outcome_from_text(task->result)))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s", task->result);
}

enum atl_code importer_side_run(const struct importer_side *side, struct importer_call call,
                                struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *data = NULL;
    const enum atl_code code = importer_side_call(side, call, &data, err);
    const char *upid = json_object_is_type(data, json_type_string) ? json_object_get_string(data) : "";
    const char *rest = atl_text_after(upid, "UPID:");
    if (rest == NULL)
        return code;
    ATL_FREE_AT_EXIT char *node = atl_strndup(rest, strcspn(rest, ":"));
    return follow_task(&(struct followed_task){.side = side, .node = node, .upid = upid}, err);
}
