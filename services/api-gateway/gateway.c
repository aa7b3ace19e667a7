/* Turns an HTTP request into a bus call, and the reply into an HTTP answer. */
#include "gateway.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/access/v1/access.pb-c.h"
#include "atoll/console/v1/console.atl.h"
#include "bus/packed.h"
#include "io/current_task.h"
#include "pure/base/reason.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

static const char json_media_type[] = "application/json;charset=UTF-8";
static const char text_type[] = "text/plain; version=0.0.4; charset=utf-8"; /* as Prometheus expects it */

/* --- answers --- */

/* The reply is no longer needed: cancels a read, but lets a change finish. */
static void detach_pending(struct gateway_call *call)
{
    struct gateway_pending *pending = call->pending;
    call->pending = NULL;
    if (pending == NULL)
        return;
    pending->call = NULL;
    if (call->verb == ATL_GET) {
        atl_call_cancel(pending->bus_call);
        free(pending);
    }
}

/* Frees all resources that the call holds outside its arena. */
static void release_call(struct gateway_call *call)
{
    gateway_upload_free(call); /* first, because it inspects the pending call */
    detach_pending(call);
    gateway_lane_leave(call);
    atl_timer_free(ATL_STEAL(call->delay));
    gateway_console_free(call);
    gateway_download_free(call);
    gateway_forward_free(call);
}

void gateway_finish(struct gateway_call *call, int status, const char *reason, struct atl_buf *body)
{
    struct atl_http_request *request = call->request;
    if (call->failure.status == 0) /* a delayed refusal is in the log already */
        gateway_audit(call, status, reason);
    bool is_upload = call->upload != NULL || call->forwarded_upload != NULL;
    bool is_viewer_file = call->form == GATEWAY_FORM_SPICE && status == 200;
    struct atl_http_header headers[3];
    size_t count = 0;
    if (call->set_cookie != NULL)
        headers[count++] = (struct atl_http_header){.name = "set-cookie", .value = call->set_cookie};
    if (call->error_codes != NULL)
        headers[count++] = (struct atl_http_header){.name = "atoll-error", .value = call->error_codes};
    if (call->action[0] != '\0')
        headers[count++] = (struct atl_http_header){.name = "atoll-action", .value = call->action};

    const char *type = call->form == GATEWAY_FORM_TEXT && status == 200 ? text_type : json_media_type;
    release_call(call);
    request->user = NULL;
    atl_http_request_reply(
        request, &(struct atl_http_answer){.status = call->form == GATEWAY_FORM_EXTJS ? 200 : status,
                                           .reason = call->form == GATEWAY_FORM_EXTJS ? NULL : reason,
                                           .type = is_viewer_file ? "application/x-virt-viewer" : type,
                                           .body = body,
                                           .extra = headers,
                                           .extra_count = count,
                                           .close = is_upload});
}

static bool asks_for_codes(const struct gateway_call *call)
{
    return atl_http_head_find(&call->request->head, "atoll-codes") != NULL;
}

static struct gateway_warnings warnings_of(const struct gateway_call *call, const struct atl_reply *reply)
{
    return (struct gateway_warnings){.texts = reply->warnings,
                                     .count = reply->warning_count,
                                     .coded = asks_for_codes(call) ? &reply->coded : NULL};
}

static struct atl_coded_texts list_coded_texts(const struct gateway_failure *failure, struct atl_arena *arena)
{
    struct atl_coded_texts all = {0};
    const struct atl_coded_texts *others = failure->warnings.coded;
    atl_coded_texts_add(&all, failure->text, failure->coding, arena);
    for (size_t i = 0; failure->errors != NULL && i < failure->errors->count; i++)
        atl_coded_texts_add(&all, failure->errors->items[i].text, failure->errors->items[i].coding, arena);
    for (size_t i = 0; others != NULL && i < others->count; i++)
        atl_coded_texts_add(&all, others->items[i].text, others->items[i].coding, arena);
    return all;
}

static void fail_now(struct gateway_call *call, const struct gateway_failure *failure)
{
    struct gateway_failure shown = *failure;
    struct atl_coded_texts coded = {0};
    if (asks_for_codes(call))
        coded = list_coded_texts(failure, &call->request->arena);
    shown.warnings.coded = &coded;

    struct atl_buf body = {0};
    gateway_answer_failure(call->form, &shown, &body);
    gateway_finish(call, failure->status, failure->sentence, &body);
    atl_buf_done(&body);
}

static void on_delayed(void *user)
{
    struct gateway_call *call = user;
    call->delay = NULL;
    fail_now(call, &call->failure);
}

/* Delays a refusal to slow down guessing. Other requests are not delayed. */
static void fail_later(struct gateway_call *call, const struct gateway_failure *failure)
{
    struct gateway *gateway = call->gateway;
    gateway_audit(call, failure->status, failure->sentence); /* now, because the client may not wait */
    gateway_lane_leave(call);
    atl_http_request_release(call->request, ATL_HTTP_POOL_WORKING);
    if (!atl_http_request_hold(call->request, ATL_HTTP_POOL_DELAYED,
                               1)) { /* too many refusals: send no answer */
        release_call(call);
        atl_http_request_drop(call->request);
        return;
    }
    call->failure = *failure;
    call->failure.errors = NULL;
    call->failure.field = NULL;
    call->failure.warnings = (struct gateway_warnings){0};
    call->failure.sentence = atl_arena_strdup(&call->request->arena, failure->sentence);
    call->failure.text = call->failure.sentence;
    call->failure.coding = atl_arena_strdup(&call->request->arena, failure->coding ?: "");
    call->delay = atl_loop_timer(gateway->options.loop, gateway->options.refusal_delay, 0, on_delayed, call);
}

void gateway_fail(struct gateway_call *call, const struct gateway_failure *failure)
{
    if (failure->status == 401 && call->gateway->options.refusal_delay > 0)
        fail_later(call, failure);
    else
        fail_now(call, failure);
}

void gateway_fail_text(struct gateway_call *call, int status, const char *format, ...)
{
    char sentence[ATL_TEXT_MAX];
    char coding[ATL_CODING_MAX];
    va_list args;
    va_start(args, format);
    atl_coded_vformat(sentence, sizeof sentence, coding, format, args); /* cut when too long */
    va_end(args);
    gateway_fail(call, &(struct gateway_failure){
                           .status = status, .sentence = sentence, .text = sentence, .coding = coding});
}

void gateway_fail_reply(struct gateway_call *call, const struct atl_reply *reply)
{
    enum gateway_origin origin = GATEWAY_FROM_SERVICE;
    bool answered = !atl_revision_is_zero(reply->revision); /* every reply of a service has a revision */
    if (reply->code == ATL_E_UNAVAILABLE && !answered)
        origin = reply->sent ? GATEWAY_CONNECTION_BROKE : GATEWAY_NOT_REACHED;

    const char *reason = atl_reason_to_text(reply->error.reason);
    call->error_codes = atl_arena_format(&call->request->arena, "%s%s%s", atl_code_to_text(reply->code),
                                         reason != NULL ? " " : "", reason ?: "");
    bool has_errors = reply->errors != NULL && reply->errors->count > 0;
    const int exception = call->match.rpc != NULL
                              ? gateway_status_exception(call->match.rpc->name, &reply->error, reply->errors)
                              : 0;
    const char *sentence =
        exception != 0 ? reply->error.text : gateway_status_sentence(&reply->error, has_errors);
    gateway_fail(call,
                 &(struct gateway_failure){.status = exception ?: gateway_status_of(reply->code, origin),
                                           .sentence = sentence,
                                           .field = reply->error.field,
                                           .text = reply->error.text,
                                           .coding = reply->error.coding,
                                           .errors = reply->errors,
                                           .warnings = warnings_of(call, reply)});
}

void atl_http_answer(struct gateway_call *call, const struct atl_rpc *rpc, const struct atl_reply *reply)
{
    struct atl_buf body = {0};
    const ProtobufCMessage *output = gateway_console_name_proxy(call, reply->output);
    if (call->form == GATEWAY_FORM_SPICE)
        gateway_console_write_file(output, &body);
    else
        gateway_answer_data(call->form, rpc->output, gateway_cookie_take_ticket(call, output),
                            warnings_of(call, reply), &body);
    gateway_lane_answered(call, body.length);
    gateway_finish(call, 200, NULL, &body);
    atl_buf_done(&body);
}

/* --- calls --- */

static void on_reply(const struct atl_reply *reply, void *user)
{
    struct gateway_pending *pending = user;
    struct gateway_call *call = pending->call;
    void (*done)(struct gateway_call *, const struct atl_reply *) = pending->done;
    if (call == NULL && pending->orphaned != NULL)
        pending->orphaned(pending, reply);
    free(pending->node);
    free(pending);
    if (call == NULL)
        return;
    call->pending = NULL;
    struct gateway_session *session = NULL;
    if (call->assertion_size > 0 && reply->revision.number > 0)
        session = gateway_sessions_find(call->gateway->sessions, call->key);
    if (session != NULL)
        gateway_session_advance(session, reply->revision);
    done(call, reply);
}

static void send_on_bus(struct gateway_call *call, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                        const struct atl_call_options *options,
                        void (*done)(struct gateway_call *call, const struct atl_reply *reply))
{
    atl_assert(call->pending == NULL);
    struct gateway_pending *pending = atl_new0(struct gateway_pending);
    *pending = (struct gateway_pending){.gateway = call->gateway, .call = call, .done = done};
    call->pending = pending;
    pending->bus_call = atl_bus_call(call->gateway->options.bus, rpc, input, options, on_reply, pending);
}

/*
 * Chooses the node to call. Any config-store can answer; the bus prefers the local one. Agents are called on
 * the node that the request names. An associate has no agents, so it uses any node if none is named.
 */
static const char *node_of(const struct gateway_call *call, const struct atl_rpc *rpc)
{
    bool any = strcmp(rpc->service->server, "config-store") == 0 ||
               (call->gateway->options.associate && call->node == NULL);
    return any ? ATL_ANY_NODE : call->node;
}

void gateway_call_own(struct gateway_call *call, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                      void (*done)(struct gateway_call *call, const struct atl_reply *reply))
{
    send_on_bus(call, rpc, input, &(struct atl_call_options){.node = node_of(call, rpc)}, done);
}

void gateway_call(struct gateway_call *call, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                  void (*done)(struct gateway_call *call, const struct atl_reply *reply))
{
    struct atl_call_options options = {
        .assertion = call->assertion, .assertion_size = call->assertion_size, .node = node_of(call, rpc)};
    const struct gateway_session *session = NULL;
    if (call->assertion_size > 0)
        session = gateway_sessions_find(call->gateway->sessions, call->key);
    if (session != NULL)
        options.min_revision = session->revision;
    if (call->action[0] != '\0')
        options.action = call->action;
    send_on_bus(call, rpc, input, &options, done);
}

/* The client disconnected. A read is cancelled; a change runs to completion. */
static void on_gone(struct atl_http_request *request)
{
    struct gateway_call *call = request->user;
    if (call->pending != NULL)
        gateway_audit(call, 499, NULL);
    release_call(call);
}

/* --- dispatch --- */

static void fail_params(struct gateway_call *call, int status, const struct atl_errors *errors)
{
    gateway_fail(call, &(struct gateway_failure){
                           .status = status, .sentence = "Parameter verification failed.", .errors = errors});
}

/* Only the answer of an OpenID login tells the audit log who has logged in. */
static void note_login(struct gateway_call *call, const Atoll__Access__V1__LoginReply *reply)
{
    call->user = atl_arena_strdup(&call->request->arena, reply->username ?: "-");
    call->is_challenged = reply->need_tfa;
    if (!reply->need_tfa)
        atl_throttle_succeeded(&call->gateway->throttle, call->request->client, call->user);
}

static void on_done(struct gateway_call *call, const struct atl_reply *reply)
{
    const struct atl_rpc *rpc = call->called;
    if (reply->code == ATL_OK) {
        if (gateway_issues_ticket(call))
            note_login(call, (const void *)reply->output);
        gateway_propagate_revision(call, reply);
        if (!gateway_console_upgrade(call) && !gateway_download_begin(call, reply) &&
            !gateway_batch_begin(call))
            atl_http_answer(call, rpc, reply);
        return;
    }
    if (gateway_authenticate_again(call, reply, gateway_dispatch))
        return;
    gateway_fail_reply(call, reply);
}

static void on_list(struct gateway_call *call, const struct atl_reply *reply)
{
    if (reply->code != ATL_OK) {
        on_done(call, reply);
        return;
    }
    const struct atl_rpc *rpc = call->match.rpc;
    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    gateway_propagate_revision(call, reply);
    if (!gateway_answer_packed(call->form, rpc->output, reply->packed, reply->packed_size,
                               warnings_of(call, reply), &body)) {
        gateway_fail_text(call, 500, "%s sent an invalid reply to %s", rpc->service->server, rpc->name);
        return;
    }
    gateway_lane_answered(call, body.length);
    gateway_finish(call, 200, NULL, &body);
}

/* A long list costs less than half if it goes from the packed bytes straight to JSON. */
static void call_list(struct gateway_call *call)
{
    gateway_call(call, call->match.rpc, call->input, on_list);
    atl_call_keep_packed(call->pending->bus_call);
}

static void on_login(struct gateway_call *call, const struct atl_reply *reply)
{
    if (reply->code != ATL_E_UNAUTHENTICATED)
        atl_throttle_refund(&call->gateway->throttle, call->request->client, call->user);
    on_done(call, reply);
}

/* A login counts as failed until its answer says otherwise, so that guesses that are sent at once meet the
 * limit. */
static void call_login(struct gateway_call *call)
{
    struct gateway *gateway = call->gateway;
    const atl_ns now = atl_loop_now(gateway->options.loop);
    if (atl_throttle_blocks(&gateway->throttle, call->request->client, call->user, now)) {
        gateway_fail_text(
            call, 401,
            ATL_CODED("too-many-logins",
                      "too many failed logins from this address or for this user, try again in a minute"));
        return;
    }
    atl_throttle_failed(&gateway->throttle, call->request->client, call->user, now);
    gateway_call(call, call->match.rpc, call->input, on_login);
}

static void on_confirmed_preview(struct gateway_call *call, const struct atl_reply *reply)
{
    struct atl_reply refusal = {.revision = reply->revision};
    if (reply->code != ATL_OK) {
        on_done(call, reply);
        return;
    }
    refusal.code =
        atl_preview_check_digest((const void *)reply->output, call->preview_digest, &refusal.error);
    if (refusal.code == ATL_OK)
        gateway_call(call, call->called, call->input, on_done);
    else
        gateway_fail_reply(call, &refusal);
}

static void call_method(struct gateway_call *call)
{
    if (gateway_is_login(call))
        call_login(call);
    else if (call->preview_digest != NULL)
        gateway_call(call, atl_preview_of(call->called), call->input, on_confirmed_preview);
    else if (call->verb == ATL_GET && call->match.rpc->output->style == ATL_STYLE_LIST)
        call_list(call);
    else
        gateway_call(call, call->called, call->input, on_done);
}

bool gateway_resolve_node(struct gateway_call *call)
{
    for (size_t i = 0; i < call->match.param_count; i++) {
        struct gateway_path_param *param = &call->match.params[i];
        if (strcmp(param->name, "node") != 0)
            continue;
        if (strcmp(param->value, "localhost") == 0) {
            param->value = call->gateway->options.node;
            if (call->params.count > i) /* path parameters are first, in order */
                call->params.items[i].value = param->value;
        }
        /*
         * Only /nodes/{node} selects the node that answers. In other paths, and for config-store, which gives
         * the same answer everywhere, the node is just the subject and may be offline.
         */
        bool about = !atl_text_begins(call->match.rpc->path, "/nodes/") ||
                     strcmp(call->match.rpc->service->server, "config-store") == 0;
        if (about ||
            (strcmp(param->value, call->gateway->options.node) == 0 && !call->gateway->options.associate))
            continue;
        const struct atl_directory_node *known =
            call->gateway->options.directory != NULL
                ? atl_directory_node(call->gateway->options.directory, param->value)
                : NULL;
        if (known != NULL && !known->associate) {
            call->node = param->value;
            continue;
        }
        gateway_fail_text(call, 595, ATL_CODED("no-such-node", "no such cluster node '%s'"), param->value);
        return false;
    }
    return true;
}

void gateway_dispatch(struct gateway_call *call)
{
    const struct atl_rpc *rpc = call->match.rpc;
    struct atl_errors errors; /* 16 KiB, of which only the counts need to be cleared */
    ProtobufCMessage *input = NULL;
    errors.count = 0;
    errors.dropped = 0;
    if (!gateway_resolve_node(call))
        return;
    gateway_cookie_add_params(call);
    gateway_connection_add_params(call);
    struct atl_preview_choice choice = {
        .rpc = rpc, .params = call->params.items, .count = call->params.count};
    enum atl_code code = atl_preview_choose(&choice, &call->request->arena, &errors);
    if (code == ATL_OK)
        code = atl_params_decode(rpc->input, choice.params, choice.count, &call->request->arena, &input,
                                 &errors);
    if (code == ATL_OK)
        code = atl_validate(rpc->input, input, &errors);
    if (code == ATL_E_UNIMPLEMENTED) {
        gateway_fail(call, &(struct gateway_failure){.status = 501,
                                                     .sentence = "Some parameters are not implemented yet.",
                                                     .errors = &errors});
        return;
    }
    if (code != ATL_OK) {
        fail_params(call, 400, &errors);
        return;
    }
    call->input = input;
    call->called = choice.rpc;
    call->preview_digest = choice.digest;
    if (call->verb != ATL_GET && !atl_rpc_is_preview(choice.rpc) && !gateway_is_login(call))
        atl_action_begin(call->action);
    if (gateway_events_begin(call))
        return;
    if (call->verb == ATL_GET || gateway_is_login(call))
        gateway_lane_enter(call, call_method);
    else
        call_method(call);
}

/* --- parameters --- */

static enum atl_code body_params(const struct gateway_call *call, struct gateway_params *ret,
                                 struct atl_error *err)
{
    struct atl_http_request *request = call->request;
    const char *type = atl_http_head_find(&request->head, "content-type");
    *ret = (struct gateway_params){0};
    if (request->body.length == 0)
        return ATL_OK;
    if (atl_http_media_is(type, "application/json"))
        return atl_json_params(request->body.data, request->body.length, &request->arena, &ret->items,
                               &ret->count, err);
    return atl_form_params(request->body.data, request->body.length, &request->arena, &ret->items,
                           &ret->count, err);
}

bool gateway_collect_params(struct gateway_call *call, const struct gateway_params *body)
{
    struct atl_http_request *request = call->request;
    struct gateway_params query = {0};
    struct gateway_params own = {0};
    struct atl_error err = {0};
    struct atl_errors errors; /* as in gateway_dispatch */
    const char *text = request->head.query;
    enum atl_code code = ATL_OK;
    errors.count = 0;
    errors.dropped = 0;
    if (text[0] != '\0')
        code = atl_form_params(text, strlen(text), &request->arena, &query.items, &query.count, &err);
    if (code == ATL_OK && body == NULL)
        code = body_params(call, &own, &err);
    if (code != ATL_OK) {
        gateway_fail_text(call, 400, "%s", err.text);
        return false;
    }
    code = gateway_params_merge(&call->match, &query, body ?: &own, &request->arena, &call->params, &errors);
    if (code != ATL_OK) {
        fail_params(call, 400, &errors);
        return false;
    }
    return true;
}

/* --- requests --- */

static struct gateway_call *create_call(struct gateway *gateway, struct atl_http_request *request)
{
    struct gateway_call *call = atl_arena_new(&request->arena, struct gateway_call);
    call->gateway = gateway;
    call->request = request;
    call->verb =
        strcmp(request->head.method, "HEAD") == 0 ? ATL_GET : gateway_verb_from_text(request->head.method);
    request->user = call;
    request->on_gone = on_gone;
    return call;
}

/* Runs the checks that do not need to parse the body. Returns true if it refused the request. */
static bool refuse_early(struct gateway_call *call)
{
    struct atl_http_request *request = call->request;
    const char *type = atl_http_head_find(&request->head, "content-type");
    bool has_body = request->head.content_length > 0 || request->body.length > 0;
    bool upload = call->match.rpc != NULL && (call->match.rpc->flags & ATL_R_UPLOAD) != 0;
    bool is_spice = call->match.rpc != NULL && call->match.rpc->output == &atl_msg_console_v1_SpiceReply;
    if (call->form == GATEWAY_FORM_UNKNOWN || (call->form == GATEWAY_FORM_SPICE && !is_spice))
        gateway_fail_text(call, 501, "no formatter for '%s'", request->head.path);
    else if (call->match.rpc == NULL)
        gateway_fail_text(call, 501, "Method '%s %s' not implemented", request->head.method, call->api_path);
    else if (has_body && call->verb != ATL_POST && call->verb != ATL_PUT)
        gateway_fail_text(call, 501, "Unexpected content for method '%s'", request->head.method);
    else if (upload != atl_http_media_is(type, "multipart/form-data") && (has_body || type != NULL))
        gateway_fail_text(call, 506,
                          upload ? "an upload must be sent as multipart/form-data"
                                 : "unexpected multipart content");
    else if (!upload && has_body && type != NULL &&
             !atl_http_media_is(type, "application/x-www-form-urlencoded") &&
             !atl_http_media_is(type, "application/json"))
        gateway_fail_text(call, 506, "unsupported content type '%s'", type);
    else
        return false;
    return true;
}

/* Counts the request as in progress. Answers and returns false if the client has used its share. */
static bool reserve_share(struct gateway_call *call)
{
    if (atl_http_request_hold(call->request, ATL_HTTP_POOL_WORKING, 1))
        return true;
    gateway_fail_text(call, 503,
                      ATL_CODED("too-many-requests", "too many requests are in progress, try again later"));
    return false;
}

static void on_head(void *self, struct atl_http_request *request)
{
    struct gateway *gateway = self;
    const char *rest = NULL;
    enum gateway_form form = gateway_form_cut(request->head.path, &rest);
    if (form == GATEWAY_FORM_NONE)
        return; /* on_ready() answers after any body has been read */
    struct gateway_call *call = create_call(gateway, request);
    call->form = form;
    call->api_path = rest;
    if (form != GATEWAY_FORM_UNKNOWN && !gateway_forward_route(call))
        gateway_router_find(gateway->router, call->verb, rest, &request->arena, &call->match);
    if (refuse_early(call))
        return;
    if ((call->match.rpc->flags & ATL_R_UPLOAD) && reserve_share(call))
        (call->site != NULL ? gateway_forward_upload : gateway_upload_begin)(call);
}

static void on_ready(void *self, struct atl_http_request *request)
{
    struct gateway *gateway = self;
    struct gateway_call *call = request->user;
    if (call == NULL) {
        gateway_documents_serve(&gateway->documents, request);
        return;
    }
    if (request->head.content_length < 0 && request->body.length > 0 && refuse_early(call))
        return;
    if (reserve_share(call) && gateway_collect_params(call, NULL))
        gateway_authenticate(call, call->site != NULL ? gateway_forward : gateway_dispatch);
}

struct atl_http_server_handler gateway_handler(struct gateway *gateway)
{
    return (struct atl_http_server_handler){
        .self = gateway, .on_head = on_head, .on_ready = on_ready, .on_connected = gateway_connection_report};
}

struct gateway *gateway_new(const struct gateway_options *options, const struct atl_service *const *contract)
{
    struct gateway *gateway = atl_new0(struct gateway);
    gateway->options = *options;
    gateway->router = gateway_router_new(contract, &gateway->arena);
    gateway->sessions = gateway_sessions_new();
    gateway->documents = (struct gateway_documents){.loop = options->loop,
                                                    .node = options->node,
                                                    .openapi_file = options->openapi_file,
                                                    .web_folder = options->web_folder};
    return gateway;
}

void gateway_free(struct gateway *gateway)
{
    if (gateway == NULL)
        return;
    if (gateway->connection_report != NULL)
        atl_call_cancel(gateway->connection_report);
    gateway_documents_done(&gateway->documents);
    gateway_sessions_free(gateway->sessions);
    atl_arena_done(&gateway->arena);
    free(gateway);
}
