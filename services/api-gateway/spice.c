/* The SPICE proxy. The client's TLS ends in the session's worker, so the proxy only carries bytes. */
#include "spice.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/console/v1/console.msg.h"
#include "core/tunnel.h"
#include "pure/access/console_ticket.h"
#include "stream/console.h"

constexpr int TUNNELS_MAX = 1024;
constexpr int WAITING_MAX = 64;
constexpr int PIECE = 32 << 10;
constexpr int KEEPALIVE_SECONDS = 60;

constexpr atl_ns HEAD_TIME = 10 * ATL_SECOND;
constexpr atl_ns ACCEPT_PAUSE = ATL_SECOND;

struct tunnel_end {
    int fd; /* borrowed */
    struct atl_watch *watch;
    struct atl_buf unsent;
};

struct tunnel {
    struct gateway_spice *spice;
    TAILQ_ENTRY(tunnel) link;
    struct tunnel_end ends[2]; /* the client, the session */
    struct atl_console session;
    struct atl_call *call;
    struct atl_timer *deadline;
};

struct gateway_spice {
    struct gateway *gateway;
    int fd;
    struct atl_watch *watch;
    struct atl_timer *pause;
    TAILQ_HEAD(tunnels, tunnel) tunnels; /* oldest first */
};

static void free_tunnel(struct tunnel *tunnel)
{
    TAILQ_REMOVE(&tunnel->spice->tunnels, tunnel, link);
    if (tunnel->call != NULL)
        atl_call_cancel(tunnel->call);
    atl_timer_free(tunnel->deadline);
    for (size_t i = 0; i < ATL_COUNT(tunnel->ends); i++) {
        atl_watch_free(tunnel->ends[i].watch);
        atl_buf_done(&tunnel->ends[i].unsent);
    }
    atl_console_done(&tunnel->session);
    (void)close(tunnel->ends[0].fd);
    free(tunnel);
}

static void refuse_tunnel(struct tunnel *tunnel, const char *answer)
{
    (void)send(tunnel->ends[0].fd, answer, strlen(answer), MSG_NOSIGNAL); /* a fresh socket takes it */
    free_tunnel(tunnel);
}

/* Appends what has arrived. Returns false at the end of the connection. */
static bool receive_bytes(int fd, size_t limit, struct atl_buf *to)
{
    char bytes[PIECE];
    ssize_t count = recv(fd, bytes, limit, 0);
    if (count > 0)
        atl_buf_add(to, bytes, (size_t)count);
    return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
}

static void remove_bytes(struct atl_buf *buf, size_t count)
{
    buf->length -= count;
    memmove(buf->data, buf->data + count, buf->length);
}

static bool move_bytes(const struct tunnel_end *from, struct tunnel_end *to)
{
    if (to->unsent.length == 0 && !receive_bytes(from->fd, PIECE, &to->unsent))
        return false;
    ssize_t count =
        to->unsent.length > 0 ? send(to->fd, to->unsent.data, to->unsent.length, MSG_NOSIGNAL) : 0;
    if (count > 0)
        remove_bytes(&to->unsent, (size_t)count);
    return count >= 0 || errno == EAGAIN || errno == EINTR;
}

static void on_bytes(void *user, unsigned int events)
{
    struct tunnel *tunnel = user;
    struct tunnel_end *ends = tunnel->ends;
    if (!move_bytes(&ends[0], &ends[1]) || !move_bytes(&ends[1], &ends[0]) || (events & ATL_HANGUP) != 0) {
        free_tunnel(tunnel);
        return;
    }
    for (size_t i = 0; i < 2; i++)
        atl_watch_set(ends[i].watch, (ends[1 - i].unsent.length == 0 ? ATL_READ : 0U) |
                                         (ends[i].unsent.length > 0 ? ATL_WRITE : 0U));
}

static void on_offer(const struct atl_reply *reply, void *user)
{
    struct tunnel *tunnel = user;
    tunnel->call = NULL;
    if (reply->code != ATL_OK ||
        atl_console_connect((const void *)reply->output, &tunnel->session, NULL) != ATL_OK) {
        refuse_tunnel(tunnel, reply->code == ATL_E_UNAUTHENTICATED
                                  ? "HTTP/1.0 401 invalid ticket\r\n\r\n"
                                  : "HTTP/1.0 502 the console is unreachable\r\n\r\n");
        return;
    }
    atl_timer_free(ATL_STEAL(tunnel->deadline));
    tunnel->ends[1].fd = tunnel->session.fd;
    atl_buf_text(&tunnel->ends[0].unsent, "HTTP/1.0 200 OK\r\n\r\n");
    for (size_t i = 0; i < 2; i++)
        tunnel->ends[i].watch = atl_loop_fd(tunnel->spice->gateway->options.loop, tunnel->ends[i].fd,
                                            ATL_WRITE, on_bytes, tunnel);
}

static void on_head(void *user, unsigned int)
{
    struct tunnel *tunnel = user;
    const struct gateway_options *options = &tunnel->spice->gateway->options;
    struct atl_buf *head = &tunnel->ends[1].unsent;
    char ticket[GATEWAY_TUNNEL_TICKET_MAX];
    char node[ATL_CONSOLE_NODE_MAX];
    if (!receive_bytes(tunnel->ends[0].fd, GATEWAY_TUNNEL_HEAD_MAX, head)) {
        free_tunnel(tunnel);
        return;
    }
    int size = head->length > 0 ? gateway_tunnel_parse(head->data, head->length, ticket) : 0;
    if (size == 0)
        return;
    bool has_node = size > 0 && atl_console_ticket_node(ticket, node);
    bool is_own = has_node && strcmp(node, options->node) == 0 && !options->associate;
    if (!is_own &&
        (!has_node || options->directory == NULL || atl_directory_node(options->directory, node) == NULL)) {
        refuse_tunnel(tunnel, "HTTP/1.0 401 invalid ticket\r\n\r\n");
        return;
    }
    remove_bytes(head, (size_t)size);
    atl_watch_free(ATL_STEAL(tunnel->ends[0].watch));
    auto input = pb_console_tunnel_request();
    input.ticket = ticket;
    tunnel->call = atl_bus_call(options->bus, &atl_rpc_console_v1_Consoles_Tunnel, &input.base,
                                &(struct atl_call_options){.node = is_own ? NULL : node}, on_offer, tunnel);
}

static void on_deadline(void *user)
{
    struct tunnel *tunnel = user;
    tunnel->deadline = NULL;
    free_tunnel(tunnel);
}

/* Clients without a session yet must not keep others out, so the oldest of them makes room. */
static bool make_room(struct gateway_spice *spice)
{
    struct tunnel *oldest = NULL;
    size_t count = 0;
    size_t waiting = 0;
    for (struct tunnel *tunnel = TAILQ_FIRST(&spice->tunnels); tunnel != NULL;
         tunnel = TAILQ_NEXT(tunnel, link)) {
        count++;
        if (tunnel->deadline != NULL && waiting++ == 0)
            oldest = tunnel;
    }
    if (oldest != NULL && waiting >= WAITING_MAX)
        free_tunnel(oldest);
    return count < TUNNELS_MAX;
}

static void on_pause_end(void *user)
{
    struct gateway_spice *spice = user;
    spice->pause = NULL;
    atl_watch_set(spice->watch, ATL_READ);
}

static void on_accept(void *user, unsigned int)
{
    struct gateway_spice *spice = user;
    struct atl_loop *loop = spice->gateway->options.loop;
    int fd = accept4(spice->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno != EAGAIN && errno != ECONNABORTED && spice->pause == NULL) { /* out of descriptors */
            atl_watch_set(spice->watch, 0);
            spice->pause = atl_loop_timer(loop, ACCEPT_PAUSE, 0, on_pause_end, spice);
        }
        return;
    }
    if (!make_room(spice)) {
        (void)close(fd);
        return;
    }
    const int on = 1;
    const int idle = KEEPALIVE_SECONDS;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* all three only tune the connection */
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
    struct tunnel *tunnel = atl_new0(struct tunnel);
    tunnel->spice = spice;
    tunnel->session.fd = -1;
    tunnel->ends[0].fd = fd;
    tunnel->ends[0].watch = atl_loop_fd(loop, fd, ATL_READ, on_head, tunnel);
    tunnel->deadline = atl_loop_timer(loop, HEAD_TIME, 0, on_deadline, tunnel);
    TAILQ_INSERT_TAIL(&spice->tunnels, tunnel, link);
}

enum atl_code gateway_spice_open(struct gateway *gateway, const char *address,
                                 struct gateway_spice **ret_spice, struct atl_error *err)
{
    int fd = -1;
    ATL_TRY(atl_http_socket_listen(address, &fd, &gateway->spice_port, err));
    struct gateway_spice *spice = atl_new0(struct gateway_spice);
    spice->gateway = gateway;
    spice->fd = fd;
    spice->watch = atl_loop_fd(gateway->options.loop, fd, ATL_READ, on_accept, spice);
    TAILQ_INIT(&spice->tunnels);
    *ret_spice = spice;
    return ATL_OK;
}

void gateway_spice_close(struct gateway_spice **spice)
{
    if (*spice == NULL)
        return;
    struct tunnel *next = NULL;
    for (struct tunnel *tunnel = TAILQ_FIRST(&(*spice)->tunnels); tunnel != NULL; tunnel = next) {
        next = TAILQ_NEXT(tunnel, link);
        free_tunnel(tunnel);
    }
    atl_timer_free((*spice)->pause);
    atl_watch_free((*spice)->watch);
    (void)close((*spice)->fd);
    free(ATL_STEAL(*spice));
}
