/*
 * Carries a console session (proto/atoll/console/v1/console.proto) or a channel of a tunnel
 * (proto/atoll/remote/v1/tunnel.proto) over a WebSocket. The gateway reads from one side only when the other
 * has taken everything, so a slow side slows the other down.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "atoll/console/v1/console.msg.h"
#include "atoll/remote/v1/tunnel.atl.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "gateway.h"
#include "pure/formats/websocket.h"
#include "stream/console.h"

constexpr int PIECE = 28 << 10;
constexpr int CONTROL_QUEUE_MAX = 64 << 10;
constexpr int CLOSE_NORMAL = 1000;
constexpr int CLOSE_PROTOCOL = 1002;
constexpr int CLOSE_BROKEN = 1011;

#define PING_PERIOD                                                                                          \
    (20 * ATL_SECOND) /* keeps proxies from closing an idle connection, and finds dead ones                  \
                       */

struct gateway_console {
    struct gateway_call *call;
    struct atl_console session;
    struct atl_watch *watch;
    struct atl_timer *ping;
    struct atl_ws_reader reader;
    struct atl_buf held; /* input that the session has not taken yet */
    bool has_input;      /* since the last ping was due */
};

static bool is_tunnel(const struct gateway_call *call)
{
    return call->match.rpc != NULL && call->match.rpc->output == &atl_msg_remote_v1_SocketReply;
}

/* A client may close right after the last byte of a volume. A larger buffer takes the piece that is held. */
static void flush_held(const struct gateway_console *console)
{
    const int size = 1 << 20; /* the kernel grants at least twice its default */
    if (console->held.length == 0)
        return;
    (void)setsockopt(console->session.fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    (void)send(console->session.fd, console->held.data, console->held.length, MSG_NOSIGNAL);
}

void gateway_console_free(struct gateway_call *call)
{
    struct gateway_console *console = ATL_STEAL(call->console);
    if (console == NULL)
        return;
    flush_held(console);
    atl_watch_free(console->watch);
    atl_timer_free(console->ping);
    atl_console_done(&console->session);
    atl_buf_done(&console->held);
    free(console);
}

/* Data is sent only to an empty queue, which never refuses it. A control frame may be left out. */
static void send_frame(struct gateway_console *console, enum atl_ws_opcode opcode, const void *bytes,
                       size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf frame = {0};
    if (atl_http_request_unsent(console->call->request) > CONTROL_QUEUE_MAX)
        return;
    atl_ws_write(opcode, bytes, size, NULL, &frame);
    (void)atl_http_request_write(console->call->request, frame.data, frame.length);
}

static void close_console(struct gateway_console *console, unsigned int status)
{
    struct gateway_call *call = console->call;
    const uint8_t payload[] = {(uint8_t)(status >> 8), (uint8_t)status};
    send_frame(console, ATL_WS_CLOSE, payload, sizeof payload);
    gateway_console_free(call);
    atl_http_request_end(call->request);
}

static void send_held(struct gateway_console *console)
{
    struct atl_buf *held = &console->held;
    if (held->length == 0)
        return;
    ssize_t count = send(console->session.fd, held->data, held->length, MSG_NOSIGNAL);
    if (count < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    size_t sent = count < 0 ? held->length : (size_t)count; /* after an error, reading reports the end */
    held->length -= sent;
    memmove(held->data, held->data + sent, held->length);
}

static void on_session(void *user, unsigned int events);

static void update_watch(struct gateway_console *console)
{
    unsigned int events = (atl_http_request_unsent(console->call->request) == 0 ? ATL_READ : 0U) |
                          (console->held.length > 0 ? ATL_WRITE : 0U);
    if (events == 0) /* a watch would still report a hangup, in every round */
        atl_watch_free(ATL_STEAL(console->watch));
    else if (console->watch == NULL)
        console->watch = atl_loop_fd(console->call->gateway->options.loop, console->session.fd, events,
                                     on_session, console);
    else
        atl_watch_set(console->watch, events);
}

static void on_session(void *user, unsigned int events)
{
    struct gateway_console *console = user;
    struct atl_http_request *request = console->call->request;
    send_held(console);
    if (console->held.length == 0)
        atl_http_request_resume(request);
    if ((events & (ATL_READ | ATL_HANGUP)) != 0 && atl_http_request_unsent(request) == 0) {
        char bytes[PIECE];
        ssize_t count = recv(console->session.fd, bytes, sizeof bytes, 0);
        if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR)) {
            close_console(console, atl_console_complete(&console->session) ? CLOSE_NORMAL : CLOSE_BROKEN);
            return;
        }
        if (count > 0)
            send_frame(console, ATL_WS_BINARY, bytes, (size_t)count);
    }
    update_watch(console);
}

static struct gateway_console *console_of(const struct atl_http_request *request)
{
    return ((const struct gateway_call *)request->user)->console;
}

static size_t on_input(struct atl_http_request *request, const char *bytes, size_t size)
{
    struct gateway_console *console = console_of(request);
    size_t taken = 0;
    console->has_input = true;
    while (taken < size && console->held.length == 0) {
        size_t used = 0;
        enum atl_ws_event event =
            atl_ws_read(&console->reader, bytes + taken, size - taken < PIECE ? size - taken : PIECE,
                        &console->held, &used);
        taken += used;
        send_held(console);
        if (event == ATL_WS_GOT_PING) {
            send_frame(console, ATL_WS_PONG, console->reader.control, console->reader.control_size);
        } else if (event != ATL_WS_MORE) {
            close_console(console, event == ATL_WS_FAULT ? CLOSE_PROTOCOL : CLOSE_NORMAL);
            return size;
        }
    }
    update_watch(console);
    return taken;
}

static void on_drained(struct atl_http_request *request)
{
    update_watch(console_of(request));
}

/* A ping to a client that has closed resets the connection, and the rest of its volume would be lost. */
static void on_ping(void *user)
{
    struct gateway_console *console = user;
    if (!is_tunnel(console->call) || (!console->has_input && console->held.length == 0))
        send_frame(console, ATL_WS_PING, NULL, 0);
    console->has_input = false;
}

/* --- the handshake --- */

static const char *header_of(const struct gateway_call *call, const char *name)
{
    const char *value = atl_http_head_find(&call->request->head, name);
    return value ?: "";
}

static void accept_client(struct gateway_call *call, struct atl_console session)
{
    static const struct atl_http_body_reader reader = {.data = on_input};
    static const struct atl_http_answer_writer writer = {.drained = on_drained, .input = &reader};
    struct atl_http_header headers[2];
    struct atl_http_answer answer = {.status = 200, .extra = headers};
    char accept[ATL_WS_ACCEPT_SIZE + 1];
    if (!call->request->head.connect && atl_ws_accept(header_of(call, "sec-websocket-key"), accept)) {
        answer.status = 101;
        answer.reason = "Switching Protocols";
        headers[answer.extra_count++] = (struct atl_http_header){"Sec-WebSocket-Accept", accept};
    }
    if (atl_http_list_has(header_of(call, "sec-websocket-protocol"), "binary"))
        headers[answer.extra_count++] = (struct atl_http_header){"sec-websocket-protocol", "binary"};
    struct gateway_console *console = atl_new0(struct gateway_console);
    *console = (struct gateway_console){.call = call, .session = session, .reader = {.from_client = true}};
    call->console = console;
    if (!atl_http_request_open(call->request, &answer, &writer))
        return; /* the connection broke, and on_gone has freed the console */
    console->ping = atl_loop_timer(call->gateway->options.loop, PING_PERIOD, PING_PERIOD, on_ping, console);
    update_watch(console);
}

void gateway_console_open(struct gateway_call *call, const Atoll__Console__V1__Offer *offer)
{
    struct atl_console session = {.fd = -1};
    struct atl_error error = {0};
    if (atl_console_connect(offer, &session, &error) != ATL_OK)
        gateway_fail_text(call, 500, "%s", error.text);
    else
        accept_client(call, session);
}

static void on_offer(struct gateway_call *call, const struct atl_reply *reply)
{
    if (reply->code != ATL_OK)
        gateway_fail_reply(call, reply);
    else
        gateway_console_open(call, (const void *)reply->output);
}

bool gateway_console_is_wanted(const struct gateway_call *call)
{
    const struct atl_http_head *head = &call->request->head;
    return (call->match.rpc->output == &atl_msg_console_v1_WebsocketReply || is_tunnel(call)) &&
           strcmp(head->method, "GET") == 0 &&
           (head->http2 ? head->connect : atl_http_list_has(header_of(call, "upgrade"), "websocket"));
}

bool gateway_console_check_handshake(struct gateway_call *call)
{
    char accept[ATL_WS_ACCEPT_SIZE + 1];
    if (strcmp(header_of(call, "sec-websocket-version"), "13") == 0 &&
        (call->request->head.connect || atl_ws_accept(header_of(call, "sec-websocket-key"), accept)))
        return true;
    gateway_fail_text(call, 400, "a WebSocket needs Sec-WebSocket-Version 13 and a valid Sec-WebSocket-Key");
    return false;
}

static void attach_tunnel(struct gateway_call *call)
{
    auto input = pb_remote_socket_request();
    pb_remote_socket_request_set_node(&input, call->node ?: call->gateway->options.node);
    input.vmid = (uint32_t)strtoul(gateway_params_find(&call->params, "vmid"), NULL, 10);
    pb_remote_socket_request_set_socket(&input, gateway_params_find(&call->params, "socket"));
    pb_remote_socket_request_set_ticket(&input, gateway_params_find(&call->params, "ticket"));
    gateway_call(call, &atl_rpc_remote_v1_Tunnels_Attach, &input.base, on_offer);
}

bool gateway_console_upgrade(struct gateway_call *call)
{
    if (!gateway_console_is_wanted(call))
        return false;
    gateway_lane_leave(call);
    if (!gateway_console_check_handshake(call))
        return true;
    if (is_tunnel(call)) {
        attach_tunnel(call);
        return true;
    }
    auto input = pb_console_attach_request();
    pb_console_attach_request_set_node(&input, call->node ?: call->gateway->options.node);
    pb_console_attach_request_set_vncticket(&input, gateway_params_find(&call->params, "vncticket"));
    gateway_call(call, &atl_rpc_console_v1_Consoles_Attach, &input.base, on_offer);
    return true;
}

/* --- answers for SPICE --- */

const ProtobufCMessage *gateway_console_name_proxy(struct gateway_call *call, const ProtobufCMessage *output)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-";
    const struct atl_http_head *head = &call->request->head;
    if (call->match.rpc->output != &atl_msg_console_v1_SpiceReply ||
        gateway_params_find(&call->params, "proxy") != NULL)
        return output;
    const char *host = head->authority ?: header_of(call, "host");
    size_t length = host[0] == '[' ? 2 + strspn(host + 1, "0123456789abcdefABCDEF:.") : strspn(host, plain);
    if (length == 0 || (host[0] == '[' && host[length - 1] != ']') || call->gateway->spice_port == 0)
        return output;
    Atoll__Console__V1__SpiceReply *reply = atl_arena_copy(&call->request->arena, output, sizeof *reply);
    reply->proxy = atl_arena_format(&call->request->arena, "http://%.*s:%u", (int)length, host,
                                    call->gateway->spice_port);
    return &reply->base;
}

void gateway_console_write_file(const ProtobufCMessage *output, struct atl_buf *out)
{
    const Atoll__Console__V1__SpiceReply *reply = (const void *)output;
    atl_buf_printf(out,
                   "[virt-viewer]\ntype=%s\nhost=%s\nproxy=%s\ntls-port=%" PRIu32
                   "\npassword=%s\nca=%s\nhost-subject=%s\ntitle=%s\ndelete-this-file=1\n",
                   reply->type, reply->host, reply->proxy, reply->tls_port, reply->password, reply->ca,
                   reply->host_subject, reply->title);
}
