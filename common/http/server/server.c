/* The server: listeners, limits and the periodic sweep for slow clients. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "http/server/internal.h"
#include "io/random.h"

constexpr int ACCEPTS_PER_ROUND = 64;
constexpr int BACKLOG = 4096;
constexpr int SPARE_DESCRIPTORS = 256;
constexpr int CROWD = 256;
constexpr int TRIM_BYTES = 8 << 20;
constexpr int UNSENT_BYTES = 128 << 10;

constexpr atl_ns SWEEP_PERIOD = 250 * ATL_MS;
constexpr atl_ns ROUND_TIME = 10 * ATL_MS;
constexpr atl_ns TRIM_PERIOD = 2 * ATL_SECOND;

/* Frees dead connections, except those still in the marked list. */
static void free_dead_connections(struct atl_http_server *http)
{
    struct atl_http_conn **link = &http->dead;
    while (*link != NULL) {
        struct atl_http_conn *conn = *link;
        if (conn->marked && !http->freeing) {
            link = &conn->next;
            continue;
        }
        *link = conn->next;
        atl_http_conn_free(conn);
    }
}

static void set_accepting(struct atl_http_server *http, bool on)
{
    http->full = !on;
    for (size_t i = 0; i < http->listener_count; i++)
        atl_watch_set(http->listeners[i].watch, on ? ATL_READ : 0);
}

/* At the end of a round, serves the marked connections and frees the dead ones. */
static void on_flush(void *user)
{
    struct atl_http_server *http = user;
    http->flush = NULL;
    struct atl_http_conn *marked = http->marked;
    http->marked = NULL;
    while (marked != NULL) {
        struct atl_http_conn *conn = marked;
        marked = conn->next_marked;
        conn->next_marked = NULL;
        conn->marked = false;
        atl_http_conn_serve(conn);
    }
    free_dead_connections(http);
    if (http->full && http->conn_count < http->options.connections_max)
        set_accepting(http, true);
}

void atl_http_conn_mark(struct atl_http_conn *conn)
{
    struct atl_http_server *http = conn->http;
    if (!conn->marked) {
        conn->marked = true;
        conn->next_marked = http->marked;
        http->marked = conn;
    }
    if (http->flush == NULL && !http->freeing)
        http->flush = atl_loop_timer(http->loop, 0, 0, on_flush, http);
}

bool atl_http_server_is_late(const struct atl_http_server *http)
{
    return atl_clock_monotonic() - atl_loop_now(http->loop) > ROUND_TIME;
}

/* Returns memory to the system after many connections have closed or many large buffers were freed. */
static void trim_memory(struct atl_http_server *http)
{
    atl_ns now = atl_loop_now(http->loop);
    if (http->conn_count > http->conn_peak)
        http->conn_peak = http->conn_count;
    bool crowd_left = http->conn_peak >= CROWD && http->conn_count <= http->conn_peak / 4;
    bool due = http->conn_count == 0 || now - http->trimmed_at >= TRIM_PERIOD;
    if (!crowd_left && !(due && http->freed_bytes >= TRIM_BYTES))
        return;
    (void)malloc_trim(0); /* the result only shows whether memory was released */
    http->conn_peak = http->conn_count;
    http->freed_bytes = 0;
    http->trimmed_at = now;
}

static void on_sweep(void *user)
{
    struct atl_http_server *http = user;
    atl_ns now = atl_loop_now(http->loop);
    struct atl_http_conn *next = NULL;
    for (struct atl_http_conn *conn = http->conns; conn != NULL; conn = next) {
        next = conn->next;
        atl_http_conn_check(conn, now);
    }
    if (http->full && http->conn_count < http->options.connections_max)
        set_accepting(http, true); /* also after descriptors had run out */
    trim_memory(http);
    if (http->conn_count == 0 && http->dead == NULL && !http->full) {
        atl_timer_free(http->sweep);
        http->sweep = NULL;
    }
}

/* At the connection limit, closes the connection that has been idle longest. */
static void evict_idle(struct atl_http_server *http)
{
    struct atl_http_conn *oldest = NULL;
    for (struct atl_http_conn *conn = http->conns; conn != NULL; conn = conn->next) {
        bool idle =
            conn->state == ATL_HTTP_CONN_OPEN && conn->requests == NULL && !atl_http_conn_has_unsent(conn);
        if (idle && (oldest == NULL || conn->idle_since < oldest->idle_since))
            oldest = conn;
    }
    if (oldest != NULL)
        atl_http_conn_kill(oldest);
}

static struct atl_ip address_of(const struct sockaddr_storage *from)
{
    struct atl_ip address = {.bytes = {[10] = 0xff, [11] = 0xff}};
    if (from->ss_family == AF_INET6)
        memcpy(address.bytes, &((const struct sockaddr_in6 *)from)->sin6_addr, sizeof address.bytes);
    else
        memcpy(address.bytes + 12, &((const struct sockaddr_in *)from)->sin_addr, 4);
    return address;
}

void atl_http_request_endpoints(const struct atl_http_request *request,
                                struct atl_http_endpoints *ret_endpoints)
{
    struct sockaddr_storage local = {0};
    socklen_t size = sizeof local;
    (void)getsockname(request->conn->fd, (struct sockaddr *)&local, &size); /* a failure gives 0.0.0.0 */
    const struct atl_ip server = address_of(&local);
    atl_ip_to_text(&request->conn->address, ret_endpoints->client);
    atl_ip_to_text(&server, ret_endpoints->server);
}

static bool accept_one(struct atl_http_server *http, int listener)
{
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    int fd = accept4(listener, (struct sockaddr *)&address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
            set_accepting(http, false); /* the sweep tries again */
        return errno == ECONNABORTED || errno == EINTR;
    }
    const struct atl_ip peer = address_of(&address);
    uint64_t hash = atl_http_address_key(&peer, http->seed);
    if (http->per_address[hash % ATL_HTTP_ADDRESS_BUCKETS] >= http->options.connections_per_address &&
        !atl_http_proxies_trust(&http->options.proxies, &peer)) {
        (void)close(fd); /* refused: this address has had its share */
        return true;
    }
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); /* only slower without it */
    int unsent = UNSENT_BYTES; /* or the kernel keeps megabytes for each client that does not read */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
    (void)atl_http_conn_new(http, fd, &peer);
    return true;
}

static void start_sweeping(struct atl_http_server *http)
{
    if (http->sweep == NULL && (http->conn_count > 0 || http->full))
        http->sweep = atl_loop_timer(http->loop, SWEEP_PERIOD, SWEEP_PERIOD, on_sweep, http);
}

void atl_http_server_take_connection(struct atl_http_server *http, int fd)
{
    atl_assert(http->tls != NULL || http->options.is_plain);
    struct sockaddr_storage address = {0};
    socklen_t size = sizeof address;
    (void)getpeername(fd, (struct sockaddr *)&address, &size); /* fails only if the client has left */
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    const struct atl_ip peer = address_of(&address);
    (void)atl_http_conn_new(http, fd, &peer);
    start_sweeping(http);
}

static void on_accept(void *user, unsigned int)
{
    struct atl_http_listener *listener = user;
    struct atl_http_server *http = listener->http;
    for (int i = 0; i < ACCEPTS_PER_ROUND; i++) {
        if (http->conn_count >= http->options.connections_max)
            evict_idle(http);
        if (http->conn_count >= http->options.connections_max) {
            set_accepting(http, false);
            break;
        }
        if (!accept_one(http, listener->fd))
            break;
    }
    start_sweeping(http);
}

/* Raises the descriptor limit as far as allowed. Returns the number of connections that fit. */
static size_t raise_descriptors(size_t requested)
{
    struct rlimit limit = {0};
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return requested;
    rlim_t target = requested + SPARE_DESCRIPTORS;
    if (limit.rlim_cur < target) {
        struct rlimit more = {.rlim_cur = target,
                              .rlim_max = limit.rlim_max < target ? target : limit.rlim_max};
        if (setrlimit(RLIMIT_NOFILE, &more) != 0) { /* unprivileged: use the hard limit */
            more = (struct rlimit){.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
            (void)setrlimit(RLIMIT_NOFILE, &more); /* the actual limit is read below */
        }
        (void)getrlimit(RLIMIT_NOFILE, &limit); /* worked a moment ago */
    }
    size_t capacity =
        limit.rlim_cur > 2 * SPARE_DESCRIPTORS ? limit.rlim_cur - SPARE_DESCRIPTORS : SPARE_DESCRIPTORS;
    return requested < capacity ? requested : capacity;
}

static atl_ns or_default(atl_ns value, atl_ns fallback)
{
    return value == 0 ? fallback : value;
}

struct atl_http_server *atl_http_server_new(const struct atl_http_server_options *options)
{
    struct atl_http_server *http = atl_new0(struct atl_http_server);
    /* Fresh pages cost a quarter of a long list's time. So freed memory stays until trim_memory(). */
    (void)mallopt(M_MMAP_THRESHOLD, TRIM_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, 4 * TRIM_BYTES);
    http->options = *options;
    http->loop = options->loop;
    atl_random_bytes_or_abort(&http->seed, sizeof http->seed);
    TAILQ_INIT(&http->gzips);
    http->date_at = -1;
    struct atl_http_server_options *own = &http->options;
    own->connections_max = raise_descriptors(own->connections_max == 0 ? 8192 : own->connections_max);
    if (own->connections_per_address == 0)
        own->connections_per_address = own->connections_max / 2;
    if (own->connections_per_address > UINT16_MAX)
        own->connections_per_address = UINT16_MAX;
    own->idle_h1 = or_default(own->idle_h1, 5 * ATL_SECOND);
    own->idle_h2 = or_default(own->idle_h2, ATL_MINUTE);
    own->head_time = or_default(own->head_time, 10 * ATL_SECOND);
    own->write_time = or_default(own->write_time, 30 * ATL_SECOND);
    return http;
}

static int open_listener(const struct addrinfo *info)
{
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    int on = 1;
    int off = 0;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on); /* a failure only delays a restart */
    if (info->ai_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off,
                         sizeof off); /* IPv4 clients may then be missing */
    if (bind(fd, info->ai_addr, info->ai_addrlen) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    int saved = errno;
    (void)close(fd);
    errno = saved;
    return -1;
}

static uint16_t port_of(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in four;
        struct sockaddr_in6 six;
    } address = {0};
    socklen_t size = sizeof address;
    if (getsockname(fd, &address.any, &size) != 0)
        return 0;
    return ntohs(address.any.sa_family == AF_INET6 ? address.six.sin6_port : address.four.sin_port);
}

enum atl_code atl_http_socket_listen(const char *address, int *ret_fd, uint16_t *ret_port,
                                     struct atl_error *err)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL || colon == address || colon[1] == '\0')
        return atl_fail(err, ATL_E_INVALID, "listen", "'%s' is not HOST:PORT", address);
    bool bracket = address[0] == '[' && colon[-1] == ']';
    ATL_FREE_AT_EXIT char *host =
        atl_strndup(address + (bracket ? 1 : 0), (size_t)(colon - address) - (bracket ? 2 : 0));
    struct addrinfo hints = {.ai_family = AF_UNSPEC,
                             .ai_socktype = SOCK_STREAM,
                             .ai_flags = AI_PASSIVE | AI_NUMERICHOST | AI_NUMERICSERV};
    struct addrinfo *info = NULL;
    if (getaddrinfo(host, colon + 1, &hints, &info) != 0)
        return atl_fail(err, ATL_E_INVALID, "listen", "'%s' is not an address and a port", address);
    int fd = open_listener(info);
    int saved = errno;
    freeaddrinfo(info);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, "listen", "cannot listen on '%s': %s", address, strerror(saved));
    *ret_fd = fd;
    if (ret_port != NULL)
        *ret_port = port_of(fd);
    return ATL_OK;
}

void atl_http_server_take_listener(struct atl_http_server *http, int fd)
{
    atl_assert(http->tls != NULL || http->options.is_plain);
    atl_assert(http->listener_count < ATL_HTTP_LISTENERS_MAX);
    (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    struct atl_http_listener *listener = &http->listeners[http->listener_count++];
    *listener = (struct atl_http_listener){.http = http, .fd = fd};
    listener->watch = atl_loop_fd(http->loop, fd, ATL_READ, on_accept, listener);
}

enum atl_code atl_http_server_listen(struct atl_http_server *http, const char *address, uint16_t *ret_port,
                                     struct atl_error *err)
{
    if (http->listener_count == ATL_HTTP_LISTENERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "listen", "cannot listen on more than %d addresses",
                        ATL_HTTP_LISTENERS_MAX);
    int fd = -1;
    ATL_TRY(atl_http_socket_listen(address, &fd, ret_port, err));
    atl_http_server_take_listener(http, fd);
    return ATL_OK;
}

static void close_listeners(struct atl_http_server *http)
{
    for (size_t i = 0; i < http->listener_count; i++) {
        atl_watch_free(http->listeners[i].watch);
        (void)close(http->listeners[i].fd);
    }
    http->listener_count = 0;
}

/* Closes connections without pending requests or output. Returns true if busy connections remain. */
static bool close_idle_connections(struct atl_http_server *http)
{
    bool owing = false;
    struct atl_http_conn *next = NULL;
    for (struct atl_http_conn *conn = http->conns; conn != NULL; conn = next) {
        next = conn->next;
        atl_http_streams_stop(conn);
        bool owes = conn->requests != NULL || atl_http_conn_has_unsent(conn);
        owing = owing || (owes && conn->state == ATL_HTTP_CONN_OPEN) || conn->state == ATL_HTTP_CONN_CLOSING;
        if (!owes)
            atl_http_conn_finish(conn);
    }
    return owing;
}

static bool is_drained(void *http)
{
    return !close_idle_connections(http);
}

void atl_http_server_drain(struct atl_http_server *http, atl_ns grace)
{
    close_listeners(http);
    (void)atl_loop_wait_for(http->loop, is_drained, http, grace);
}

bool atl_http_server_has_clients(const struct atl_http_server *http)
{
    return http->conns != NULL;
}

bool atl_http_server_has_output(const struct atl_http_server *http)
{
    for (const struct atl_http_conn *conn = http->conns; conn != NULL; conn = conn->next) {
        const bool is_writing = conn->state == ATL_HTTP_CONN_OPEN || conn->state == ATL_HTTP_CONN_CLOSING;
        if (is_writing && (atl_http_conn_has_unsent(conn) || conn->protocol->has_output(conn)))
            return true;
    }
    return false;
}

void atl_http_server_ping(struct atl_http_server *http)
{
    for (struct atl_http_conn *conn = http->conns; conn != NULL; conn = conn->next)
        if (conn->state == ATL_HTTP_CONN_OPEN && conn->protocol == &atl_http_h2_protocol)
            atl_http_h2_ping(conn);
}

void atl_http_server_disconnect(struct atl_http_server *http)
{
    while (http->conns != NULL)
        atl_http_conn_kill(http->conns);
}

void atl_http_server_free(struct atl_http_server *http)
{
    if (http == NULL)
        return;
    http->freeing = true;
    close_listeners(http);
    atl_http_server_disconnect(http);
    free_dead_connections(http);
    for (enum atl_http_pool pool = 0; pool < ATL_HTTP_POOLS; pool++)
        atl_assert(http->usage.held[pool] == 0);
    atl_timer_free(http->gzip_timer);
    atl_timer_free(http->flush);
    atl_timer_free(http->sweep);
    while (http->spare != NULL) {
        struct atl_http_request *request = http->spare;
        http->spare = request->next;
        atl_arena_done(&request->arena);
        atl_buf_done(&request->body);
        atl_buf_done(&request->pending);
        free(request);
    }
    SSL_CTX_free(http->tls);
    free(http);
}

const char *atl_http_server_date(struct atl_http_server *http)
{
    int64_t now = atl_clock_wall_seconds();
    if (now != http->date_at) {
        static const char days[7][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
        static const char months[12][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                           "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
        time_t seconds = (time_t)now;
        struct tm tm = {0};
        (void)gmtime_r(&seconds, &tm); /* fails past the year 2^31 only */
        (void)snprintf(http->date, sizeof http->date, "%s, %02d %s %04d %02d:%02d:%02d GMT", days[tm.tm_wday],
                       tm.tm_mday, months[tm.tm_mon], tm.tm_year + 1900, tm.tm_hour, tm.tm_min, tm.tm_sec);
        http->date_at = now;
    }
    return http->date;
}
