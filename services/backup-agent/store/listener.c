/* The listening socket of the backup server. Each connection gets its own process. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/access/v1/audit.atl.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/fnv.h"
#include "pure/base/throttle.h"
#include "pure/codec/audit.h"
#include "store/stores.h"
#include "tls/cert.h"

/* A stranger is a connection that has not shown valid credentials yet. */
constexpr int CONNECTIONS_MAX = 256;
constexpr int STRANGERS_MAX = 96;
constexpr int CLIENT_STRANGERS_MAX = 32;
constexpr int BACKLOG = 128;

struct connection {
    struct backup_listener *listener;
    struct atl_process *process; /* NULL: the slot is free */
    uint64_t client;
    char address[INET6_ADDRSTRLEN]; /* for the audit log */
    bool is_trusted;
};

struct backup_listener {
    struct backup_stores *stores;
    int fd;
    struct atl_watch *watch;
    char *endpoint; /* "ADDRESS PORT" while it listens */
    struct atl_error error;
    char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    struct connection connections[CONNECTIONS_MAX];
    struct atl_throttle throttle;
};

/* All addresses of an IPv6 /64 network are one client. */
static uint64_t client_of(const struct sockaddr_in6 *peer)
{
    if (peer->sin6_family != AF_INET6)
        return atl_fnv64(ATL_FNV64_INIT, &peer->sin6_flowinfo, 4); /* the place of an IPv4 address */
    return atl_fnv64(ATL_FNV64_INIT, &peer->sin6_addr, IN6_IS_ADDR_V4MAPPED(&peer->sin6_addr) ? 16 : 8);
}

static void write_address(const struct sockaddr_in6 *peer, char text[INET6_ADDRSTRLEN])
{
    if (peer->sin6_family != AF_INET6)
        (void)inet_ntop(AF_INET, &peer->sin6_flowinfo, text, INET6_ADDRSTRLEN);
    else if (IN6_IS_ADDR_V4MAPPED(&peer->sin6_addr))
        (void)inet_ntop(AF_INET, &peer->sin6_addr.s6_addr[12], text, INET6_ADDRSTRLEN);
    else
        (void)inet_ntop(AF_INET6, &peer->sin6_addr, text, INET6_ADDRSTRLEN);
}

static void resume(struct backup_listener *listener)
{
    if (listener->watch != NULL)
        atl_watch_set(listener->watch, ATL_READ);
}

static void on_connection_end(const struct atl_process_end *end, void *user)
{
    struct connection *connection = user;
    const struct backup_stores *stores = connection->listener->stores;
    connection->process = NULL;
    resume(connection->listener);
    if (end->exit_status == 0)
        return;
    atl_log(ATL_WARNING, "store-connection-died",
            "the process of a connection ended with status %d, signal %d", end->exit_status, end->signal);
    for (size_t i = 0; connection->is_trusted && i < stores->file->n_stores; i++)
        backup_schedule_note_garbage(stores, stores->file->stores[i]->store);
}

static void start_process(struct backup_listener *listener, struct connection *slot, int fd)
{
    const struct atl_program *program = listener->stores->agent->program;
    const char *const argv[] = {listener->stores->program, "serve", program->node, program->run_dir,
                                program->state_dir,        NULL};
    const struct atl_process_options options = {.argv = argv, .pass = &fd, .pass_count = 1};
    struct atl_error error = {0};
    if (atl_process_start(program->loop, &options, on_connection_end, slot, &slot->process, &error) != ATL_OK)
        atl_log(ATL_ERROR, "store-connection-died", "cannot serve a connection: %s", error.text);
}

/* At a limit, new connections wait in the kernel's queue until a process ends or until the next tick. */
static void on_readable(void *user, unsigned int)
{
    struct backup_listener *listener = user;
    struct connection *slot = NULL;
    size_t strangers = 0;
    for (struct connection *at = listener->connections; at < listener->connections + CONNECTIONS_MAX; at++) {
        slot = at->process == NULL ? at : slot;
        strangers += at->process != NULL && !at->is_trusted;
    }
    struct sockaddr_in6 peer = {0};
    socklen_t size = sizeof peer;
    bool is_full = slot == NULL || strangers >= STRANGERS_MAX;
    ATL_CLOSE_AT_EXIT int fd =
        is_full ? -1 : accept4(listener->fd, (struct sockaddr *)&peer, &size, SOCK_CLOEXEC);
    if (fd < 0) {
        if (is_full || (errno != EAGAIN && errno != ECONNABORTED))
            atl_watch_set(listener->watch, 0);
        return;
    }
    *slot = (struct connection){.listener = listener, .client = client_of(&peer)};
    write_address(&peer, slot->address);
    strangers = 0;
    for (struct connection *at = listener->connections; at < listener->connections + CONNECTIONS_MAX; at++)
        strangers += at->process != NULL && !at->is_trusted && at->client == slot->client;
    if (strangers < CLIENT_STRANGERS_MAX)
        start_process(listener, slot, fd);
}

static enum atl_code load_certificate(struct backup_listener *listener, struct atl_error *err)
{
    const struct atl_program *program = listener->stores->agent->program;
    ATL_FREE_AT_EXIT char *cert_file = atl_format(BACKUP_CERT_FILE, program->state_dir);
    ATL_FREE_AT_EXIT char *key_file = atl_format(BACKUP_KEY_FILE, program->state_dir);
    ATL_FREE_AT_EXIT char *names = atl_format("%s,localhost,127.0.0.1", program->node);
    bool is_missing = access(cert_file, F_OK) != 0 && errno == ENOENT;
    if (is_missing)
        ATL_TRY(atl_cert_create(names, cert_file, key_file, err));
    BIO *file = BIO_new_file(cert_file, "r");
    X509 *cert = file != NULL ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    struct atl_pbs_digest digest;
    enum atl_code code = ATL_OK;
    if (cert != NULL && X509_digest(cert, EVP_sha256(), digest.bytes, NULL) == 1)
        atl_pbs_fingerprint_to_text(&digest, listener->fingerprint);
    else
        code = atl_fail(err, ATL_E_IO, NULL, "cannot read the certificate '%s'", cert_file);
    X509_free(cert);
    BIO_free(file);
    return code;
}

static int open_socket(const char *address, const char *port)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV, .ai_socktype = SOCK_STREAM};
    const int on = 1;
    const int off = 0;
    struct addrinfo *info = NULL;
    if (getaddrinfo(address, port, &hints, &info) != 0) {
        errno = EINVAL;
        return -1;
    }
    int fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool is_open =
        fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        (info->ai_family != AF_INET6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) == 0) &&
        bind(fd, info->ai_addr, info->ai_addrlen) == 0 && listen(fd, BACKLOG) == 0;
    freeaddrinfo(info);
    if (is_open)
        return fd;
    atl_close_ptr(&fd);
    return -1;
}

static void stop_listening(struct backup_listener *listener)
{
    atl_watch_free(ATL_STEAL(listener->watch));
    atl_close_ptr(&listener->fd);
    listener->fd = -1;
    free(ATL_STEAL(listener->endpoint));
}

enum atl_code backup_listener_start(struct backup_stores *stores, const Atoll__Datastore__V1__Listen *listen,
                                    struct atl_error *err)
{
    if (stores->listener == NULL) {
        stores->listener = atl_new0(struct backup_listener);
        stores->listener->stores = stores;
        stores->listener->fd = -1;
    }
    struct backup_listener *listener = stores->listener;
    const char *address = listen->address ?: "::";
    ATL_FREE_AT_EXIT char *port =
        atl_format("%" PRIu32, listen->has_port ? listen->port : BACKUP_DEFAULT_PORT);
    ATL_FREE_AT_EXIT char *endpoint = atl_format("%s port %s", address, port);
    resume(listener);
    if (listener->endpoint != NULL && strcmp(listener->endpoint, endpoint) == 0)
        return ATL_OK;
    stop_listening(listener);
    ATL_TRY(load_certificate(listener, err));
    listener->fd = open_socket(address, port);
    if (listener->fd < 0 && errno == EAFNOSUPPORT && listen->address == NULL)
        listener->fd = open_socket("0.0.0.0", port);
    if (listener->fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the backup server cannot listen on %s: %s", endpoint,
                        strerror(errno));
    listener->watch = atl_loop_fd(stores->agent->loop, listener->fd, ATL_READ, on_readable, listener);
    atl_log(ATL_INFO, "store-listening", "the backup server listens on %s", endpoint);
    listener->endpoint = ATL_STEAL(endpoint);
    return ATL_OK;
}

void backup_listener_follow(struct backup_stores *stores)
{
    struct atl_error error = {0};
    if (stores->file->n_stores == 0 && stores->listener != NULL)
        stop_listening(stores->listener);
    if (stores->file->n_stores > 0 && backup_listener_start(stores, stores->file->listen, &error) != ATL_OK &&
        strcmp(error.text, stores->listener->error.text) != 0)
        atl_log(ATL_ERROR, "store-not-listening", "%s; retrying", error.text);
    if (stores->listener != NULL)
        stores->listener->error = error;
}

void backup_listener_free(struct backup_listener *listener)
{
    if (listener == NULL)
        return;
    stop_listening(listener);
    for (size_t i = 0; i < CONNECTIONS_MAX; i++)
        atl_process_detach(&listener->connections[i].process);
    free(listener);
}

Atoll__Datastore__V1__Server *backup_listener_describe(const struct backup_stores *stores,
                                                       struct atl_arena *arena)
{
    const struct backup_listener *listener = stores->listener;
    const Atoll__Datastore__V1__Listen *listen = stores->file->listen;
    auto server = pb_datastore_server_new(arena);
    server->listen = pb_datastore_listen_new(arena);
    pb_datastore_listen_copy_address(server->listen, arena, listen->address);
    pb_datastore_listen_set_port(server->listen, listen->has_port ? listen->port : BACKUP_DEFAULT_PORT);
    pb_datastore_server_set_listening(server, listener != NULL && listener->fd >= 0);
    if (listener != NULL && listener->fingerprint[0] != '\0')
        pb_datastore_server_copy_fingerprint(server, arena, listener->fingerprint);
    if (listener != NULL && listener->error.code != ATL_OK)
        pb_datastore_server_copy_error(server, arena, listener->error.text);
    return server;
}

/* The process of a connection from before the agent's restart is unknown. */
static struct connection *find_connection(struct backup_listener *listener, int pid)
{
    for (size_t i = 0; listener != NULL && i < CONNECTIONS_MAX; i++)
        if (listener->connections[i].process != NULL &&
            atl_process_pid(listener->connections[i].process) == pid)
            return &listener->connections[i];
    return NULL;
}

void backup_listener_trust(struct backup_listener *listener, int pid)
{
    struct connection *connection = find_connection(listener, pid);
    if (connection != NULL) {
        connection->is_trusted = true;
        resume(listener);
    }
}

bool backup_listener_admit_login(struct backup_listener *listener, int pid, const char *user)
{
    const struct connection *connection = find_connection(listener, pid);
    if (connection == NULL)
        return true;
    if (atl_throttle_blocks(&listener->throttle, connection->client, user, atl_clock_monotonic()))
        return false;
    atl_throttle_failed(&listener->throttle, connection->client, user, atl_clock_monotonic());
    return true;
}

void backup_listener_refund_login(struct backup_listener *listener, int pid, const char *user)
{
    const struct connection *connection = find_connection(listener, pid);
    if (connection != NULL)
        atl_throttle_refund(&listener->throttle, connection->client, user);
}

static void on_recorded(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_WARNING, "audit-not-written", "%s", reply->error.text);
}

void backup_listener_note_login(struct backup_listener *listener, int pid, const char *user, bool succeeded)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const struct connection *connection = find_connection(listener, pid);
    if (connection == NULL)
        return;
    if (succeeded)
        atl_throttle_succeeded(&listener->throttle, connection->client, user);
    const struct atl_audited login = {.action = "POST /access/ticket",
                                      .user = user,
                                      .address = connection->address,
                                      .result = succeeded ? "ok" : "refused"};
    (void)atl_bus_call(listener->stores->agent->bus, &atl_rpc_access_v1_Audit_AddAuditEntry,
                       &atl_audit_entry(&login, &arena)->base, NULL, on_recorded, NULL);
}
