/* Calls the methods of either cluster: to the source over HTTPS, and to this one over the bus. */
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/store/v1/identity.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "io/wait.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "pve/worker.h"

constexpr int RENEW_BEFORE_S = 120;
constexpr atl_ns SILENCE_MAX = 2 * ATL_MINUTE; /* of a cluster that runs a task */

/* --- the source --- */

enum atl_code importer_read_version(struct atl_peer *peer, struct atl_arena *arena, const char **ret_version,
                                    struct atl_error *err)
{
    const Atoll__Cluster__V1__GetVersionRequest request = pb_cluster_get_version_request();
    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_peer_call_method(peer, ATL_REQUEST(cluster_v1_Cluster_GetVersion, &request), arena, &output,
                                 err));
    *ret_version = ((const Atoll__Cluster__V1__GetVersionReply *)output)->version ?: "";
    return ATL_OK;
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

struct answer {
    struct importer_worker *worker;
    const struct atl_rpc *rpc;
    struct atl_arena *arena;
    const ProtobufCMessage *output;
    struct atl_error *err;
    enum atl_code code;
    bool has_arrived;
};

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct answer *answer = user;
    answer->has_arrived = true;
    if (reply->code != ATL_OK) {
        answer->code = reply->errors != NULL && reply->errors->count > 0
                           ? atl_fail(answer->err, ATL_E_INVALID, NULL, "%s: %s",
                                      reply->errors->items[0].field, reply->errors->items[0].text)
                           : atl_fail_from(answer->err, &reply->error, "%s", reply->error.text);
        return;
    }

    if (reply->revision.number > answer->worker->revision.number)
        answer->worker->revision = reply->revision;
    answer->output = atl_unpack(answer->rpc->output, reply->packed, reply->packed_size, answer->arena);
    if (answer->output == NULL)
        answer->code = atl_fail(answer->err, ATL_E_INTERNAL, NULL, "invalid reply to %s", answer->rpc->name);
}

static enum atl_code call_here(struct importer_worker *worker, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, struct atl_arena *arena,
                               const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct answer answer = {.worker = worker, .rpc = rpc, .arena = arena, .err = err};
    ATL_TRY(renew_assertion(worker, err));
    const char *node = atl_message_text(rpc->input, input, "node", arena);
    const struct atl_call_options options = {.assertion = worker->assertion.data,
                                             .assertion_size = worker->assertion.len,
                                             .min_revision = worker->revision,
                                             .node =
                                                 atl_text_is(node, atl_task_node(worker->task)) ? NULL : node,
                                             .task = atl_task_upid(worker->task)};
    (void)atl_bus_call(worker->bus, rpc, input, &options, on_reply, &answer);
    while (!answer.has_arrived)
        atl_loop_step(atl_task_loop(worker->task), ATL_SECOND);
    if (answer.code == ATL_OK)
        *ret_output = answer.output;
    return answer.code;
}

/* --- both --- */

/* Repeats a GET, because a service may be restarting. */
static enum atl_code call_side(const struct atl_client *client, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    const struct importer_side *side = client->link;
    struct atl_wait wait = atl_wait_tries(rpc->verb == ATL_GET ? 3 : 1, 500 * ATL_MS);
    enum atl_code code = ATL_OK;
    do
        code = side->peer != NULL
                   ? atl_peer_call_method(side->peer, rpc, input, client->arena, ret_output, err)
                   : call_here(side->worker, rpc, input, client->arena, ret_output, err);
    while (code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait));
    return code;
}

void importer_side_init(struct importer_side *side, struct importer_worker *worker)
{
    static const struct atl_transport transport = {.call = call_side};
    *side = (struct importer_side){
        .worker = worker, .client = {.transport = &transport, .link = side, .arena = &worker->arena}};
}

struct followed_task {
    struct importer_worker *worker;
    Atoll__Task__V1__GetLogRequest log; /* asks for the lines that are not copied yet */
};

static enum atl_code check_worker(void *user, struct atl_error *err)
{
    return importer_worker_go_on(((struct followed_task *)user)->worker, err);
}

static void copy_log(void *user, const struct atl_client *client)
{
    struct followed_task *task = user;
    const Atoll__Task__V1__GetLogReply *lines = NULL;
    if (ATL_CALL(client, task_v1_Tasks_GetLog, &task->log, &lines, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < lines->n_entry; i++) {
        const char *text = lines->entry[i]->t ?: "";
        if (lines->entry[i]->n <= task->log.start || atl_foreign_says(text, ATL_PVE_LOG_IS_EMPTY))
            continue;
        task->log.start++;
        const enum atl_log_line kind = atl_log_line_read(text, &text);
        if (kind == ATL_LINE_WARNING)
            atl_task_warn(task->worker->task, "%s: %s", task->log.node, text);
        else if (kind == ATL_LINE_PLAIN)
            atl_task_log(task->worker->task, "  %s: %s", task->log.node, text);
    }
}

/* A stop leaves a task of this cluster running, because ending a live restore would discard the guest's
 * writes. */
enum atl_code importer_side_run(const struct importer_side *side, const struct atl_rpc *rpc,
                                const ProtobufCMessage *input, struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_client_start_task(&side->client, rpc, input, &upid, err));
    const char *rest = atl_text_after(upid ?: "", "UPID:");
    if (rest == NULL)
        return ATL_OK;

    struct followed_task task = {.worker = side->worker, .log = pb_task_get_log_request()};
    task.log.node = atl_arena_strndup(&side->worker->arena, rest, strcspn(rest, ":"));
    pb_task_get_log_request_set_upid(&task.log, upid);
    pb_task_get_log_request_set_start(&task.log, 0);
    pb_task_get_log_request_set_limit(&task.log, 1000);
    const struct atl_client_wait options = {.patience = SILENCE_MAX,
                                            .tolerates_errors = true,
                                            .passes_stop = side->peer != NULL,
                                            .awaits_stop = true,
                                            .go_on = check_worker,
                                            .on_status = copy_log,
                                            .user = &task};
    return atl_client_wait_task(&side->client, upid, options, err);
}
