/*
 * The bus transport, which calls with root's assertion from config-store. It calls other nodes as this
 * machine's gateway: with the gateway's key, which root can read, and its copy of the directory.
 */
#include "cli.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/audit.atl.h"
#include "atoll/bus/v1/identity.atl.h"
#include "atoll/console/v1/console.msg.h"
#include "atoll/network/v1/network.atl.h"
#include "atoll/node/v1/batch.atl.h"
#include "atoll/storage/v1/upload.msg.h"
#include "atoll/store/v1/identity.msg.h"
#include "atoll/store/v1/store.atl.h"
#include "bus/bus.h"
#include "bus/directory.h"
#include "channel.h"
#include "io/current_task.h"
#include "pure/base/text.h"
#include "pure/codec/audit.h"
#include "pure/codec/preview.h"

struct local {
    const struct cli_args *args;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_bus *cluster_bus; /* to other nodes; NULL until first needed */
    struct atl_directory *directory;
    struct atl_arena arena;
    const char *node; /* of this machine; NULL: not known yet */
    const uint8_t *assertion;
    size_t assertion_size;
    int64_t expires_at; /* of the assertion */
};

constexpr int RENEW_BEFORE_S = 120;

static void local_close(void *self)
{
    struct local *local = self;
    atl_bus_close(&local->cluster_bus);
    atl_bus_close(&local->bus);
    atl_directory_free(&local->directory);
    atl_loop_free(local->loop);
    atl_arena_done(&local->arena);
    free(local);
}

static enum atl_code get_assertion(struct local *local, struct atl_error *err)
{
    auto request = pb_store_local_assertion_request();
    const ProtobufCMessage *output = NULL;
    struct atl_call_options options = {.deadline = 10 * ATL_SECOND};
    enum atl_code code = atl_bus_call_wait(local->bus, &atl_rpc_store_v1_Identity_LocalAssertion,
                                           &request.base, &options, &local->arena, &output, err);
    if (code == ATL_E_UNAVAILABLE)
        return atl_fail(err, code, NULL,
                        "config-store does not answer: is Atoll running on this machine? (check with "
                        "systemctl status 'atoll-*', or with deploy/quickstart --status in a source tree; "
                        "use --host for another machine)");
    if (code != ATL_OK)
        return code;
    const Atoll__Store__V1__AuthenticateReply *reply = (const Atoll__Store__V1__AuthenticateReply *)output;
    local->assertion_size = protobuf_c_message_get_packed_size(&reply->assertion->base);
    uint8_t *packed = atl_arena_alloc(&local->arena, local->assertion_size);
    (void)protobuf_c_message_pack(&reply->assertion->base, packed);
    local->assertion = packed;
    const ProtobufCBinaryData *payload = &reply->assertion->assertion;
    const Atoll__Bus__V1__Assertion *assertion = (const Atoll__Bus__V1__Assertion *)atl_unpack(
        &atl_msg_bus_v1_Assertion, payload->data, payload->len, &local->arena);
    local->node = assertion != NULL && assertion->node != NULL ? assertion->node : "";
    local->expires_at = assertion != NULL ? assertion->expires : 0;
    return ATL_OK;
}

/* A task or an upload can outlast an assertion. The old one bridges a restart of config-store. */
static enum atl_code renew_assertion(struct local *local, struct atl_error *err)
{
    if (local->expires_at - atl_clock_wall_seconds() > RENEW_BEFORE_S)
        return ATL_OK;
    enum atl_code code = get_assertion(local, err);
    return local->expires_at > atl_clock_wall_seconds() ? ATL_OK : code;
}

/* --- other nodes --- */

const char *cli_state_dir(const struct cli_args *args, struct atl_arena *arena)
{
    static const char run[] = "/run/";
    const char *run_dir = args->run_dir;
    if (args->state_dir != NULL)
        return args->state_dir;
    return atl_text_begins(run_dir, run) ? atl_arena_format(arena, "/var/lib/%s", run_dir + strlen(run))
                                         : "/var/lib/atoll";
}

static enum atl_code open_cluster_bus(struct local *local, struct atl_error *err)
{
    const char *folder =
        atl_arena_format(&local->arena, "%s/gateway", cli_state_dir(local->args, &local->arena));
    const char *key_file = atl_arena_format(&local->arena, "%s/bus.key", folder);
    const struct atl_bus_options options = {.loop = local->loop,
                                            .service = "api-gateway",
                                            .node = local->node,
                                            .run_dir = local->args->run_dir,
                                            .client_only = true};
    local->directory = atl_directory_new();
    atl_directory_persist(local->directory, atl_arena_format(&local->arena, "%s/directory", folder));
    if (atl_directory_node(local->directory, local->node) == NULL)
        return ATL_OK; /* not in a cluster */
    ATL_TRY(atl_bus_open(&options, &local->cluster_bus, err));
    const struct atl_bus_cluster cluster = {.directory = local->directory, .key_file = key_file};
    return atl_bus_join_cluster(local->cluster_bus, &cluster, err);
}

/*
 * Returns the node to call, or NULL for this node. config-store is always called locally, because it gives
 * the same answers on every node.
 */
static const char *other_node(const struct local *local, const struct atl_rpc *rpc,
                              const struct atl_param *params, size_t count)
{
    static const char own[] = "/nodes/{node}";
    const char *node = NULL;
    bool is_node_method = (rpc->path != NULL && atl_text_begins(rpc->path, own)) ||
                          rpc == &atl_rpc_storage_v1_UploadStream_Open ||
                          rpc == &atl_rpc_console_v1_Consoles_Enter;
    if (!is_node_method || strcmp(rpc->service->server, "config-store") == 0)
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (strcmp(params[i].name, "node") == 0)
            node = params[i].value;
    return node != NULL && strcmp(node, local->node) != 0 ? node : NULL;
}

struct route {
    struct atl_bus *bus;
    const char *node; /* NULL: this node */
};

static enum atl_code find_route(struct local *local, const struct atl_rpc *rpc,
                                const struct atl_param *params, size_t count, struct route *ret_route,
                                struct atl_error *err)
{
    *ret_route = (struct route){.bus = local->bus};
    if (rpc->perm == NULL)
        return ATL_OK;
    if (rpc == &atl_rpc_node_v1_NodeBatch_Execute)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                        "only the gateway makes the calls of a batch; make them one by one");
    enum atl_code code = renew_assertion(local, err);
    const char *node = code == ATL_OK ? other_node(local, rpc, params, count) : NULL;
    if (node == NULL)
        return code;
    if (local->directory == NULL)
        code = open_cluster_bus(local, err);
    if (code == ATL_OK && (local->cluster_bus == NULL || atl_directory_node(local->directory, node) == NULL))
        code =
            atl_fail(err, ATL_E_ABSENT, "node",
                     "there is no node '%s'; 'atoll cluster check' lists the guests of removed nodes", node);
    *ret_route = (struct route){.bus = local->cluster_bus, .node = node};
    return code;
}

static void copy_errors(const struct atl_errors *from, struct atl_errors *to)
{
    for (size_t i = 0; from != NULL && i < from->count; i++)
        atl_errors_add(to, from->items[i].field, "%s", from->items[i].text);
}

struct answer {
    const struct atl_rpc *rpc;
    struct atl_buf *json; /* NULL: the output is copied to the arena instead */
    struct atl_arena *arena;
    const ProtobufCMessage *output;
    struct atl_errors *errors;
    struct atl_error *err;
    enum atl_code code;
    bool has_arrived;
};

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct answer *answer = user;
    answer->code = reply->code;
    answer->has_arrived = true;
    for (size_t i = 0; i < reply->warning_count; i++)
        cli_warn(reply->warnings[i]);
    if (reply->code == ATL_OK && cli_is_download(answer->rpc)) {
        answer->code = cli_download_copy(reply->output, answer->err);
    } else if (reply->code == ATL_OK && answer->json == NULL) {
        answer->output = atl_unpack(answer->rpc->output, reply->packed, reply->packed_size, answer->arena);
    } else if (reply->code == ATL_OK) {
        atl_json_encode(answer->rpc->output, reply->output, answer->json, NULL);
    } else {
        *answer->err = reply->error;
        copy_errors(reply->errors, answer->errors);
    }
}

/* A change of the host's network must not cut the SSH session. The variable is "CLIENT PORT SERVER PORT". */
static const struct atl_param *add_ssh_connection(const struct atl_rpc *rpc, const struct atl_param *params,
                                                  size_t *count, struct atl_arena *arena)
{
    const char *session = getenv("SSH_CONNECTION");
    char *client = atl_arena_alloc(arena, 64);
    char *server = atl_arena_alloc(arena, 64);
    if ((rpc != &atl_rpc_network_v1_Network_Apply && rpc != &atl_rpc_network_v1_Network_BridgeUplink) ||
        session == NULL || strchr(session, '%') != NULL ||
        sscanf(session, "%63s %*s %63s", client, server) != 2)
        return params;
    struct atl_param *all = atl_arena_array(arena, struct atl_param, *count + 2);
    for (size_t i = 0; i < *count; i++) {
        if (strcmp(params[i].name, "client-address") == 0 || strcmp(params[i].name, "server-address") == 0)
            return params;
        all[i] = params[i];
    }
    all[(*count)++] = (struct atl_param){.name = "client-address", .value = client};
    all[(*count)++] = (struct atl_param){.name = "server-address", .value = server};
    return all;
}

static bool is_change(const struct atl_rpc *rpc)
{
    if (rpc->path != NULL)
        return rpc->verb != ATL_GET;
    return (rpc->flags & ATL_R_IDEMPOTENT) == 0 || rpc == &atl_rpc_store_v1_Store_Txn ||
           rpc == &atl_rpc_store_v1_Store_Put || rpc == &atl_rpc_store_v1_Identity_SetPassword;
}

/* These calls bypass the gateway, which otherwise writes the audit log. A failure does not undo the change.
 */
static void record_change(struct local *local, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                          enum atl_code code)
{
    if (!is_change(rpc))
        return;
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *session = getenv("SSH_CONNECTION");
    const struct atl_audited request = {
        .rpc = rpc,
        .input = input,
        .user = "root@pam",
        .address = session != NULL ? atl_arena_strndup(&arena, session, strcspn(session, " ")) : "local",
        .result = code == ATL_OK ? "ok" : "failed"};
    const ProtobufCMessage *output = NULL;
    (void)atl_bus_call_wait(local->bus, &atl_rpc_access_v1_Audit_AddAuditEntry,
                            &atl_audit_entry(&request, &arena)->base,
                            &(const struct atl_call_options){.deadline = ATL_SECOND}, &arena, &output, NULL);
}

static enum atl_code call_method(struct local *local, const struct atl_rpc *rpc,
                                 const struct atl_param *params, size_t count, struct atl_buf *ret_json,
                                 struct atl_errors *errors, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ProtobufCMessage *input = NULL;
    params = add_ssh_connection(rpc, params, &count, &arena);
    struct atl_preview_choice choice = {.rpc = rpc, .params = params, .count = count};
    enum atl_code code = atl_preview_choose(&choice, &arena, errors);
    if (code == ATL_OK)
        code = atl_params_decode(rpc->input, choice.params, choice.count, &arena, &input, errors);
    if (code == ATL_OK)
        code = atl_validate(rpc->input, input, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "Parameter verification failed.");
    struct answer answer = {.rpc = choice.rpc, .json = ret_json, .errors = errors, .err = err};
    struct route route;
    ATL_TRY(find_route(local, rpc, params, count, &route, err));
    bool as_user = rpc->perm != NULL;
    struct atl_call_options options = {.assertion = as_user ? local->assertion : NULL,
                                       .assertion_size = as_user ? local->assertion_size : 0,
                                       .node = route.node};
    if (choice.digest != NULL) {
        const ProtobufCMessage *preview = NULL;
        ATL_TRY(atl_bus_call_wait(route.bus, atl_preview_of(rpc), input, &options, &arena, &preview, err));
        ATL_TRY(atl_preview_check_digest((const void *)preview, choice.digest, err));
    }

    char action[ATL_ACTION_ID_SIZE];
    atl_action_begin(action);
    options.action = is_change(choice.rpc) ? atl_current_action() ?: action : NULL;
    (void)atl_bus_call(route.bus, choice.rpc, input, &options, on_reply, &answer);
    (void)atl_loop_wait(local->loop, &answer.has_arrived, ATL_NO_TIMEOUT);
    record_change(local, choice.rpc, input, answer.code);
    return answer.code;
}

/* Opens a stream and sends the file. *ret_handle identifies the upload and lives in local->arena. */
static enum atl_code send_file(struct local *local, const struct atl_param *params, size_t count,
                               const struct cli_file *file, const char **ret_handle, struct atl_error *err)
{
    auto request = pb_storage_upload_open_request();
    const ProtobufCMessage *output = NULL;
    const struct atl_rpc *rpc = &atl_rpc_storage_v1_UploadStream_Open;
    struct route route;
    enum atl_code code = find_route(local, rpc, params, count, &route, err);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(params[i].name, "node") == 0)
            pb_storage_upload_open_request_set_node(&request, params[i].value);
        if (strcmp(params[i].name, "storage") == 0)
            pb_storage_upload_open_request_set_storage(&request, params[i].value);
    }
    pb_storage_upload_open_request_set_max_size(&request, file->size);
    struct atl_call_options options = {
        .assertion = local->assertion, .assertion_size = local->assertion_size, .node = route.node};
    if (code == ATL_OK)
        code = atl_bus_call_wait(route.bus, rpc, &request.base, &options, &local->arena, &output, err);
    if (code != ATL_OK)
        return code;
    const Atoll__Storage__V1__UploadOffer *offer = (const Atoll__Storage__V1__UploadOffer *)output;
    *ret_handle = offer->handle;
    return cli_file_send(file, offer, err);
}

static enum atl_code local_upload(struct local *local, const struct atl_rpc *rpc,
                                  const struct atl_param *params, size_t count, struct atl_buf *ret_json,
                                  struct atl_errors *errors, struct atl_error *err)
{
    struct cli_file file;
    struct atl_param *sent = atl_arena_array(&local->arena, struct atl_param, count + 1);
    ATL_TRY(cli_file_open(params, count, &file, err));
    memcpy(sent, params, count * sizeof *params);
    for (size_t i = 0; i < count; i++)
        if (strcmp(sent[i].name, "filename") == 0)
            sent[i].value = file.name;
    sent[count].name = "tmpfilename";
    enum atl_code code = send_file(local, params, count, &file, &sent[count].value, err);
    cli_file_close(&file);
    return code == ATL_OK ? call_method(local, rpc, sent, count + 1, ret_json, errors, err) : code;
}

static enum atl_code local_call(void *self, const struct atl_rpc *rpc, const struct atl_param *params,
                                size_t count, struct atl_buf *ret_json, struct atl_errors *errors,
                                struct atl_error *err)
{
    return (rpc->flags & ATL_R_UPLOAD) != 0 ? local_upload(self, rpc, params, count, ret_json, errors, err)
                                            : call_method(self, rpc, params, count, ret_json, errors, err);
}

static enum atl_code local_attach(void *self, const struct cli_session *session,
                                  struct cli_channel *ret_channel, struct atl_error *err)
{
    struct local *local = self;
    auto request = pb_console_attach_request();
    const ProtobufCMessage *output = NULL;
    struct route route;
    enum atl_code code = find_route(local, session->rpc, session->params, session->count, &route, err);
    pb_console_attach_request_set_node(&request, route.node ?: local->node);
    pb_console_attach_request_set_vncticket(&request, session->ticket);
    const struct atl_call_options options = {
        .assertion = local->assertion, .assertion_size = local->assertion_size, .node = route.node};
    if (code == ATL_OK)
        code = atl_bus_call_wait(route.bus, &atl_rpc_console_v1_Consoles_Attach, &request.base, &options,
                                 &local->arena, &output, err);
    return code == ATL_OK ? cli_channel_connect((const void *)output, ret_channel, err) : code;
}

static const char *local_node(void *self)
{
    struct local *local = self;
    struct atl_error error = {0};
    if (local->node == NULL && get_assertion(local, &error) != ATL_OK)
        return NULL; /* the next call reports the error */
    return local->node[0] != '\0' ? local->node : NULL;
}

enum atl_code cli_local_open(const struct cli_args *args, struct cli_transport *ret_transport,
                             struct atl_error *err)
{
    if (geteuid() != 0)
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "only root may call the services of this machine directly; use --host with a token");
    struct local *local = atl_new0(struct local);
    local->args = args;
    local->loop = atl_loop_new();
    struct atl_bus_options options = {
        .loop = local->loop, .service = "cli", .node = "", .run_dir = args->run_dir};
    enum atl_code code = atl_bus_open(&options, &local->bus, err);
    if (code != ATL_OK) {
        local_close(local);
        return code;
    }
    *ret_transport = (struct cli_transport){.self = local,
                                            .call = local_call,
                                            .close = local_close,
                                            .own_node = local_node,
                                            .attach = local_attach};
    return ATL_OK;
}

enum atl_code cli_local_call_as_root(const struct cli_transport *transport, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, struct atl_arena *arena,
                                     const ProtobufCMessage **ret_output, struct atl_error *err)
{
    struct local *local = transport->self;
    ATL_TRY(renew_assertion(local, err));
    const struct atl_call_options options = {.assertion = local->assertion,
                                             .assertion_size = local->assertion_size};
    const enum atl_code code = atl_bus_call_wait(local->bus, rpc, input, &options, arena, ret_output, err);
    if ((rpc->flags & ATL_R_IDEMPOTENT) == 0)
        record_change(local, rpc, input, code);
    return code;
}

enum atl_code cli_local_send(const struct cli_args *args, const struct atl_rpc *rpc,
                             const ProtobufCMessage *input, struct atl_arena *arena,
                             const ProtobufCMessage **ret_output, struct atl_error *err)
{
    if (args->site != NULL)
        return atl_fail(err, ATL_E_INVALID, "site",
                        "this command works only as root on the node itself, without --site");
    struct cli_transport transport = {0};
    ATL_TRY(cli_local_open(args, &transport, err));
    struct local *local = transport.self;
    atl_assert(local != NULL);
    struct answer answer = {.rpc = rpc, .arena = arena, .err = err};
    (void)atl_bus_call(local->bus, rpc, input, &(struct atl_call_options){0}, on_reply, &answer);
    (void)atl_loop_wait(local->loop, &answer.has_arrived, ATL_NO_TIMEOUT);
    record_change(local, rpc, input, answer.code);
    local_close(local);
    if (answer.code == ATL_OK)
        *ret_output = answer.output;
    return answer.code;
}
