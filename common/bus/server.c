/* The server: one ROUTER per caller, the method table, and detection of broken connections. */
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "bus/index.h"
#include "bus/internal.h"
#include "io/log.h"

/* --- methods: open addressing by name --- */

static size_t method_slot(const struct atl_bus *bus, const char *name)
{
    size_t at = (size_t)atl_bus_hash(0, name, strlen(name)) & (bus->method_slots - 1);
    while (bus->methods[at] != NULL && strcmp(bus->methods[at]->rpc->name, name) != 0)
        at = (at + 1) & (bus->method_slots - 1);
    return at;
}

const struct atl_bus_method *atl_bus_method(const struct atl_bus *bus, const char *name)
{
    return bus->method_slots > 0 ? bus->methods[method_slot(bus, name)] : NULL;
}

static void grow_methods(struct atl_bus *bus)
{
    struct atl_bus_method **old = bus->methods;
    size_t slots = bus->method_slots;
    bus->method_slots = slots == 0 ? 64 : slots * 2;
    bus->methods = atl_alloc0(bus->method_slots * sizeof(struct atl_bus_method *));
    for (size_t i = 0; i < slots; i++)
        if (old[i] != NULL)
            bus->methods[method_slot(bus, old[i]->rpc->name)] = old[i];
    free(old);
}

static void answer_index(struct atl_request *request, const ProtobufCMessage *, void *)
{
    (void)atl_request_reply(request, atl_index_answer(atl_request_rpc(request), atl_request_arena(request)));
}

void atl_bus_add_method(struct atl_bus *bus, const struct atl_bus_method *method)
{
    atl_assert(atl_bus_method(bus, method->rpc->name) == NULL);
    if ((bus->method_count + 1) * 2 > bus->method_slots)
        grow_methods(bus);
    struct atl_bus_method *own = atl_new0(struct atl_bus_method); /* requests point to it */
    *own = *method;
    if ((own->rpc->flags & ATL_R_INDEX) != 0)
        own->fn = answer_index;
    bus->methods[method_slot(bus, own->rpc->name)] = own;
    bus->method_count++;
}

void atl_bus_serve_all(struct atl_bus *bus, const struct atl_service *service, atl_handler_fn *fn, void *user)
{
    for (uint32_t i = 0; i < service->count; i++)
        atl_bus_add_method(bus,
                           &(const struct atl_bus_method){.rpc = &service->rpcs[i], .fn = fn, .user = user});
}

void atl_bus_serve(struct atl_bus *bus, const struct atl_service *service, const struct atl_handler *handlers,
                   size_t count, void *user)
{
    size_t found = 0;
    for (uint32_t i = 0; i < service->count; i++) {
        struct atl_bus_method method = {.rpc = &service->rpcs[i], .user = user};
        const char *name = strrchr(method.rpc->name, '.');
        atl_assert(name != NULL);
        for (size_t k = 0; k < count; k++)
            if (strcmp(handlers[k].method, name + 1) == 0) {
                method.fn = handlers[k].fn;
                found++;
            }
        atl_bus_add_method(bus, &method);
    }
    atl_assert(found == count); /* a handler for a method that the contract does not have */
}

/* --- receiving --- */

static struct atl_request *find_request(struct atl_bus_port *port, const uint8_t *id)
{
    for (struct atl_request *request = port->requests; request != NULL; request = request->next)
        if (memcmp(request->header->request_id.data, id, ATL_REQUEST_ID_SIZE) == 0)
            return request;
    return NULL;
}

/*
 * Removes one waiting connection. If it was the last, cancels the request and returns true; the request may
 * then be freed.
 */
static bool remove_waiter(struct atl_request *request, const struct atl_bus_identity *identity)
{
    unsigned int kept = 0;
    for (unsigned int i = 0; i < request->waiter_count; i++)
        if (request->waiters[i].size != identity->size ||
            memcmp(request->waiters[i].bytes, identity->bytes, identity->size) != 0)
            request->waiters[kept++] = request->waiters[i];
    bool last = kept < request->waiter_count && kept == 0;
    request->waiter_count = kept;
    if (last)
        atl_bus_request_cancel(request);
    return last;
}

static void send_heartbeat(struct atl_bus_port *port, const struct atl_bus_identity *to,
                           const atl_bus_header *heartbeat)
{
    zmq_msg_t header;
    zmq_msg_t payload;
    atl_bus_header_pack(heartbeat, &header);
    (void)zmq_msg_init(&payload);
    (void)atl_bus_send(port->socket, port->watch, to, &header,
                       &payload); /* the peer repeats a lost heartbeat */
    (void)zmq_msg_close(&header);
    (void)zmq_msg_close(&payload);
}

/* Logs only the 1st, 2nd, 4th, 8th ... message, so that a caller cannot flood the log. */
static void count_invalid_message(struct atl_bus_port *port)
{
    port->invalid_count++;
    if ((port->invalid_count & (port->invalid_count - 1)) == 0)
        atl_log(ATL_WARNING, "bus-garbage", "%s sent %" PRIu64 " invalid messages, ignored", port->label,
                port->invalid_count);
}

void atl_bus_port_message(struct atl_bus_port *port, const struct atl_bus_identity *from, zmq_msg_t *header,
                          zmq_msg_t *payload)
{
    struct atl_arena *arena = atl_bus_arena_acquire(port->bus);
    atl_bus_header *read = atl_bus_header_read(zmq_msg_data(header), zmq_msg_size(header), arena);
    if (read == NULL) {
        count_invalid_message(port);
    } else if (read->kind == ATOLL__BUS__V1__HEADER__KIND__REQUEST) {
        atl_bus_request_new(port, from, read, payload, arena);
        return; /* the request now owns the arena */
    } else if (read->kind == ATOLL__BUS__V1__HEADER__KIND__CANCEL) {
        struct atl_request *request = find_request(port, read->request_id.data);
        if (request != NULL)
            (void)remove_waiter(request, from); /* not used below */
    } else if (read->kind == ATOLL__BUS__V1__HEADER__KIND__BEAT) {
        send_heartbeat(port, from, read);
    } else {
        count_invalid_message(port);
    }
    atl_bus_arena_release(port->bus, arena);
}

static void port_ready(void *user, unsigned int)
{
    struct atl_bus_port *port = user;
    zmq_msg_t parts[3];
    int count = atl_bus_receive(port->socket, parts);
    if (count > 0)
        atl_watch_expect_more(port->watch);
    struct atl_bus_identity from = {0};
    size_t size = zmq_msg_size(&parts[0]);
    if (count == 3 && size > 0 && size <= ATL_BUS_IDENTITY_MAX) {
        from.size = (uint8_t)size;
        memcpy(from.bytes, zmq_msg_data(&parts[0]), size);
        atl_bus_port_message(port, &from, &parts[1], &parts[2]);
    } else if (count > 0) {
        count_invalid_message(port);
    }
    atl_bus_parts_close(parts);
}

/* --- broken connections --- */

/* ZeroMQ does not report which connection broke. Sending to a closed one fails, so probe each of them. */
static void probe_request(struct atl_request *request)
{
    void *socket = request->port->socket;
    if (socket == NULL)
        return;
    atl_watch_touch(request->port->watch);
    for (unsigned int i = request->waiter_count; i > 0; i--) {
        struct atl_bus_identity identity = request->waiters[i - 1];
        if (zmq_send(socket, identity.bytes, identity.size, ZMQ_SNDMORE | ZMQ_DONTWAIT) >= 0) {
            (void)zmq_send(socket, "", 0,
                           ZMQ_SNDMORE | ZMQ_DONTWAIT); /* the caller ignores an empty header */
            (void)zmq_send(socket, "", 0, ZMQ_DONTWAIT);
        } else if (zmq_errno() == EHOSTUNREACH && remove_waiter(request, &identity)) {
            return;
        }
    }
}

/* Calls fn for every request; it may free any of them. */
static void for_each_request(struct atl_bus_port *port, void (*fn)(struct atl_request *))
{
    struct atl_bus_cursor cursor = {.next = port->requests, .outer = port->cursors};
    port->cursors = &cursor;
    while (cursor.next != NULL) {
        struct atl_request *request = cursor.next;
        cursor.next = request->next;
        fn(request);
    }
    port->cursors = cursor.outer;
}

void atl_bus_port_probe(struct atl_bus_port *port)
{
    if (port->requests == NULL)
        return;
    port->probes = 3; /* the socket may learn of it a little later than the monitor */
    atl_bus_server_tick_start(port->bus);
    for_each_request(port, probe_request);
}

static void port_event(void *user, unsigned int event)
{
    if (event == ZMQ_EVENT_DISCONNECTED)
        atl_bus_port_probe(user);
}

static void remove_waiters(struct atl_request *request)
{
    bool waited_for = request->waiter_count > 0;
    request->waiter_count = 0;
    if (waited_for)
        atl_bus_request_cancel(request);
}

void atl_bus_port_cut(struct atl_bus_port *port)
{
    for_each_request(port, remove_waiters);
}

/* A held request has a timer of its own, and needs the tick only for its deadline. */
static bool needs_quick_tick(const struct atl_bus_port *port)
{
    const atl_ns next_tick = atl_loop_now(port->bus->loop) + ATL_BUS_SLOW_TICK;
    for (const struct atl_request *request = port->requests; request != NULL; request = request->next)
        if (request->hold_timer == NULL || request->deadline <= next_tick)
            return true;
    return port->probes > 0;
}

static void server_tick(void *user);

static void set_server_tick(struct atl_bus *bus, bool is_slow)
{
    const atl_ns period = is_slow ? ATL_BUS_SLOW_TICK : ATL_BUS_SERVER_TICK;
    if (bus->server_tick != NULL && bus->is_tick_slow == is_slow)
        return;
    atl_timer_free(bus->server_tick);
    bus->server_tick = atl_loop_timer(bus->loop, period, period, server_tick, bus);
    bus->is_tick_slow = is_slow;
}

static void server_tick(void *user)
{
    struct atl_bus *bus = user;
    bool busy = false;
    bool is_slow = true;
    for (struct atl_bus_port *port = bus->ports; port != NULL; port = port->next) {
        if (port->probes > 0) {
            port->probes--;
            for_each_request(port, probe_request);
        }
        for_each_request(port, atl_bus_request_tick);
        busy = busy || port->requests != NULL;
        is_slow = is_slow && !needs_quick_tick(port);
    }
    if (busy) {
        set_server_tick(bus, is_slow);
        return;
    }
    atl_timer_free(bus->server_tick); /* an idle service sleeps */
    bus->server_tick = NULL;
}

void atl_bus_server_tick_start(struct atl_bus *bus)
{
    set_server_tick(bus, false);
}

static void retry_request(struct atl_request *request)
{
    if (request->state == ATL_BUS_WAITING)
        atl_bus_request_advance(request);
}

void atl_bus_retry_waiting(struct atl_bus *bus)
{
    for (struct atl_bus_port *port = bus->ports; port != NULL; port = port->next)
        for_each_request(port, retry_request);
}

/* --- ports --- */

struct atl_bus_port *atl_bus_port_new(struct atl_bus *bus, const char *caller, const char *node)
{
    struct atl_bus_port *port = atl_new0(struct atl_bus_port);
    port->bus = bus;
    port->caller = atl_strdup(caller);
    port->node = node != NULL ? atl_strdup(node) : NULL;
    port->label = node != NULL ? atl_format("%s@%s", caller, node) : atl_strdup(caller);
    port->next = bus->ports;
    bus->ports = port;
    return port;
}

void atl_bus_port_free(struct atl_bus_port *port)
{
    while (port->requests != NULL) /* cancel first; free in the next pass if the handler did not answer */
        if (port->requests->cancelled)
            atl_bus_request_free(port->requests);
        else
            atl_bus_request_cancel(port->requests);
    atl_bus_reply_cache_free(&port->done);
    if (port->socket != NULL && port->node == NULL) {
        atl_bus_monitor_free(port->monitor, port->socket);
        atl_watch_free(port->watch);
        (void)zmq_close(port->socket);
    }
    free(port->caller);
    free(port->node);
    free(port->label);
    free(port);
}

static enum atl_code open_port(struct atl_bus *bus, const char *caller, struct atl_error *err)
{
    char endpoint[ATL_BUS_PATH_MAX + 8];
    if (!atl_bus_endpoint(bus, bus->service, caller, "rpc.sock", endpoint))
        return atl_fail(err, ATL_E_INVALID, "run-dir", "'%s' is too long for the path of a socket",
                        bus->run_dir);
    struct atl_bus_port *port = atl_bus_port_new(bus, caller, NULL);
    port->socket = atl_bus_socket(bus, ZMQ_ROUTER);
    port->monitor = atl_bus_monitor(bus, port->socket, port_event, port);
    if (zmq_bind(port->socket, endpoint) != 0)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot bind %s: %s", endpoint, zmq_strerror(zmq_errno()));
    /* The folder's permissions control access. The socket's mode must not depend on our umask. */
    if (chmod(endpoint + strlen("ipc://"), 0666) != 0)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot make %s accessible to its caller: %s", endpoint,
                        strerror(errno));
    port->watch = atl_loop_zmq(bus->loop, port->socket, port_ready, port);
    return ATL_OK;
}

enum atl_code atl_bus_ports_open(struct atl_bus *bus, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/bus/%s", bus->run_dir, bus->service);
    DIR *folder = opendir(path);
    if (folder == NULL && errno == ENOENT)
        return ATL_OK; /* a program that only calls, like the command line */
    if (folder == NULL)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot read '%s': %s", path, strerror(errno));
    enum atl_code code = ATL_OK;
    for (const struct dirent *entry = readdir(folder); entry != NULL && code == ATL_OK;
         entry = readdir(folder))
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, "events") != 0)
            code = open_port(bus, entry->d_name, err);
    (void)closedir(folder);
    return code;
}

static enum atl_code create_folder(const char *path, struct atl_error *err)
{
    if (mkdir(path, 0755) != 0 && errno != EEXIST)
        return atl_fail(err, ATL_E_IO, "run-dir", "cannot create '%s': %s", path, strerror(errno));
    return ATL_OK;
}

enum atl_code atl_bus_create_folders(struct atl_bus *bus, const char *const *callers, struct atl_error *err)
{
    const char *const above[] = {"", "/bus", "/bus/", "/bus/"};
    for (size_t i = 0; i < ATL_COUNT(above); i++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s%s%s%s", bus->run_dir, above[i],
                                                 i >= 2 ? bus->service : "", i == 3 ? "/events" : "");
        ATL_TRY(create_folder(path, err));
    }
    for (; *callers != NULL; callers++) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s/bus/%s/%s", bus->run_dir, bus->service, *callers);
        ATL_TRY(create_folder(path, err));
    }
    return ATL_OK;
}
