/* Serves /sites/NAME/api/PATH: passes the request to site-agent, and its answer back, always as JSON or a
 * download. */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "atoll/site/v1/view.msg.h"
#include "gateway.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"
#include "stream/console.h"

constexpr int UPLOAD_ANSWER_MAX = 2 << 20;
constexpr int CODES_MAX = 64;

/* The body of an upload goes unread to a socket of site-agent, which answers there. */
struct gateway_forwarded_upload {
    struct atl_console socket;
    struct atl_watch *watch;
    struct atl_buf answer;
};

void gateway_forward_free(struct gateway_call *call)
{
    struct gateway_forwarded_upload *upload = ATL_STEAL(call->forwarded_upload);
    if (upload == NULL)
        return;
    atl_watch_free(upload->watch);
    atl_console_done(&upload->socket);
    atl_buf_done(&upload->answer);
    free(upload);
}

static void pass_answer(struct gateway_call *call, const Atoll__Site__V1__Answer *answer)
{
    const char *codes = answer->error_codes ?: "";
    const size_t length = strspn(codes, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_- ");
    if (length > 0 && length < CODES_MAX)
        call->error_codes = atl_arena_strndup(&call->request->arena, codes, length);

    ATL_BUF_AT_EXIT struct atl_buf body = {0};
    atl_buf_add(&body, answer->body.data, answer->body.len);
    ATL_JSON_AT_EXIT json_object *failure =
        answer->status != 200 ? atl_json_parse(body.data, body.length) : NULL;
    gateway_finish(call, (int)answer->status, atl_json_trimmed(failure, "message", &call->request->arena),
                   &body);
}

static void on_upload_socket(void *user, unsigned int events)
{
    struct gateway_call *call = user;
    struct gateway_forwarded_upload *upload = call->forwarded_upload;
    if ((events & (ATL_READ | ATL_HANGUP)) == 0) {
        atl_watch_set(upload->watch, ATL_READ);
        atl_http_request_resume(call->request);
        return;
    }

    char bytes[4096];
    const ssize_t count = recv(upload->socket.fd, bytes, sizeof bytes, 0);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (count > 0 && upload->answer.length < UPLOAD_ANSWER_MAX) {
        atl_buf_add(&upload->answer, bytes, (size_t)count);
        return;
    }
    const void *answer = atl_unpack(&atl_msg_site_v1_Answer, upload->answer.data, upload->answer.length,
                                    &call->request->arena);
    if (answer != NULL)
        pass_answer(call, answer);
    else
        gateway_fail_text(call, 596, "the upload to site '%s' broke off", call->site);
}

static size_t on_upload_data(struct atl_http_request *request, const char *bytes, size_t size)
{
    const struct gateway_forwarded_upload *upload =
        ((const struct gateway_call *)request->user)->forwarded_upload;
    if (upload->watch == NULL)
        return 0;
    const ssize_t count = send(upload->socket.fd, bytes, size, MSG_NOSIGNAL);
    if (count < (ssize_t)size) /* after an error, reading gives the answer */
        atl_watch_set(upload->watch, ATL_READ | ATL_WRITE);
    return count > 0 ? (size_t)count : 0;
}

static void on_upload_end(struct atl_http_request *)
{
    /* site-agent knows the length, and answers by itself. */
}

static void take_offer(struct gateway_call *call, const Atoll__Site__V1__Answer *answer)
{
    struct gateway_forwarded_upload *upload = call->forwarded_upload;
    struct atl_error error = {0};
    if (answer->filename != NULL)
        gateway_download_open(call, answer->offer, answer->filename);
    else if (upload == NULL)
        gateway_console_open(call, answer->offer);
    else if (atl_console_connect(answer->offer, &upload->socket, &error) != ATL_OK)
        gateway_fail_text(call, 500, "cannot start the upload: %s", error.text);
    else
        upload->watch = atl_loop_fd(call->gateway->options.loop, upload->socket.fd, ATL_READ | ATL_WRITE,
                                    on_upload_socket, call);
}

static void on_site_answer(struct gateway_call *call, const struct atl_reply *reply)
{
    const Atoll__Site__V1__Answer *answer = (const void *)reply->output;
    if (gateway_authenticate_again(call, reply, gateway_forward))
        return;
    if (reply->code != ATL_OK)
        gateway_fail_reply(call, reply);
    else if (answer->offer != NULL)
        take_offer(call, answer);
    else
        pass_answer(call, answer);
}

/* A null in a JSON body is no parameter. But the site must refuse it as `preview`, like this node. */
static void write_form(const struct gateway_call *call, struct atl_buf *out)
{
    struct atl_param *given =
        atl_arena_array(&call->request->arena, struct atl_param, call->params.count + 1);
    size_t count = 0;
    for (size_t i = 0; i < call->params.count; i++)
        if (call->params.items[i].value != NULL)
            given[count++] = call->params.items[i];
        else if (strcmp(call->params.items[i].name, "preview") == 0)
            given[count++] = (struct atl_param){"preview", ""};
    atl_form_encode(given, count, out);
}

void gateway_forward(struct gateway_call *call)
{
    const struct atl_http_head *head = &call->request->head;
    auto input = pb_site_call();
    pb_site_call_set_is_websocket(&input, gateway_console_is_wanted(call));
    if (input.is_websocket && !gateway_console_check_handshake(call))
        return;

    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    write_form(call, &form);
    pb_site_call_set_site(&input, call->site);
    pb_site_call_set_verb(&input, call->verb == ATL_GET ? "GET" : head->method);
    pb_site_call_set_form(&input, form.data, form.length);
    pb_site_call_set_wants_codes(&input, atl_http_head_find(head, "atoll-codes") != NULL);
    if (call->match.rpc->path != NULL)
        pb_site_call_set_method(&input, call->match.rpc->name);
    else
        pb_site_call_set_path(&input, call->site_path);
    if (call->forwarded_upload != NULL) {
        pb_site_call_set_upload_type(&input, atl_http_head_find(head, "content-type"));
        pb_site_call_set_upload_size(&input, (uint64_t)head->content_length);
    }
    gateway_call(call, call->verb == ATL_GET ? &atl_rpc_site_v1_View_Read : &atl_rpc_site_v1_View_Change,
                 &input.base, on_site_answer);
}

void gateway_forward_upload(struct gateway_call *call)
{
    static const struct atl_http_body_reader reader = {.data = on_upload_data, .end = on_upload_end};
    call->forwarded_upload = atl_new0(struct gateway_forwarded_upload);
    call->forwarded_upload->socket.fd = -1;
    if (call->request->head.content_length <= 0) {
        gateway_fail_text(call, 411, "an upload to a site needs a Content-Length");
        return;
    }
    if (!gateway_collect_params(call, &(const struct gateway_params){0}))
        return;
    atl_http_request_stream(call->request, &reader);
    gateway_authenticate(call, gateway_forward);
}

bool gateway_forward_route(struct gateway_call *call)
{
    const char *name = atl_text_after(call->api_path, "/sites/");
    if (name == NULL || call->form != GATEWAY_FORM_JSON || call->verb == ATL_NO_VERB ||
        !atl_text_begins(name + strcspn(name, "/"), "/api/"))
        return false;
    call->site = atl_arena_strndup(&call->request->arena, name, strcspn(name, "/"));
    call->site_path = name + strlen(call->site) + strlen("/api");

    /* A login at a site is none here. It needs a local user, like a method that Atoll does not have. */
    gateway_router_find(call->gateway->router, call->verb, call->site_path, &call->request->arena,
                        &call->match);
    if (call->match.rpc == NULL || call->match.rpc->perm->world)
        call->match = (struct gateway_match){.rpc = &atl_rpc_site_v1_View_Change};
    return true;
}
