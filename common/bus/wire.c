/* Frames, headers, sockets and connection events of the bus. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bus/internal.h"
#include "pure/base/fnv.h"

enum {
    MONITOR_EVENTS = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED |
                     ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL | ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL |
                     ZMQ_EVENT_HANDSHAKE_FAILED_AUTH | ZMQ_EVENT_CONNECT_RETRIED | ZMQ_EVENT_CONNECTED
};

int atl_bus_receive(void *socket, zmq_msg_t parts[3])
{
    int count = 0;
    zmq_msg_t spare;            /* receives the extra parts */
    (void)zmq_msg_init(&spare); /* never fails, as below */
    for (int i = 0; i < 3; i++)
        (void)zmq_msg_init(&parts[i]);
    for (bool more = true; more; count++) {
        zmq_msg_t *part = count < 3 ? &parts[count] : &spare;
        if (zmq_msg_recv(part, socket, ZMQ_DONTWAIT) < 0)
            break;
        more = zmq_msg_more(part);
    }
    (void)zmq_msg_close(&spare);
    return count;
}

void atl_bus_parts_close(zmq_msg_t parts[3])
{
    for (int i = 0; i < 3; i++)
        (void)zmq_msg_close(&parts[i]); /* fails only for uninitialised messages */
}

atl_bus_header *atl_bus_header_read(const void *bytes, size_t size, struct atl_arena *arena)
{
    if (size > ATL_BUS_HEADER_MAX)
        return NULL;
    ProtobufCAllocator allocator = atl_arena_allocator(arena);
    atl_bus_header *header = atoll__bus__v1__header__unpack(&allocator, size, bytes);
    if (header == NULL || !header->has_version || !header->has_kind || !header->has_request_id)
        return NULL;
    return header->request_id.len == ATL_REQUEST_ID_SIZE ? header : NULL;
}

void atl_bus_message_pack(const ProtobufCMessage *message, zmq_msg_t *ret_frame)
{
    atl_bus_message_pack_sized(message, protobuf_c_message_get_packed_size(message), ret_frame);
}

void atl_bus_message_pack_sized(const ProtobufCMessage *message, size_t size, zmq_msg_t *ret_frame)
{
    int rc = zmq_msg_init_size(ret_frame, size);
    atl_assert(rc == 0); /* fails only when out of memory */
    size_t packed = protobuf_c_message_pack(message, zmq_msg_data(ret_frame));
    atl_assert(packed == size);
}

void atl_bus_header_pack(const atl_bus_header *header, zmq_msg_t *ret_frame)
{
    atl_bus_message_pack(&header->base, ret_frame);
}

/*
 * If the connection breaks between two frames of a message, libzmq 4.3 never frees the frames that it has
 * taken. So it gets a copy, and LeakSanitizer ignores only that copy.
 */
bool atl_bus_send_leading(void *socket, const void *bytes, size_t size)
{
    __attribute__((weak)) void __lsan_disable(void);
    __attribute__((weak)) void __lsan_enable(void);
    if (__lsan_disable != NULL)
        __lsan_disable();
    bool is_sent = zmq_send(socket, bytes, size, ZMQ_SNDMORE | ZMQ_DONTWAIT) >= 0;
    if (__lsan_enable != NULL)
        __lsan_enable();
    return is_sent;
}

static bool send_shared(void *socket, zmq_msg_t *frame)
{
    zmq_msg_t copy;
    (void)zmq_msg_init(&copy);
    int rc = zmq_msg_copy(&copy, frame);
    atl_assert(rc == 0);
    if (zmq_msg_send(&copy, socket, ZMQ_DONTWAIT) >= 0)
        return true;
    (void)zmq_msg_close(&copy);
    return false;
}

bool atl_bus_send(void *socket, struct atl_watch *watch, const struct atl_bus_identity *identity,
                  zmq_msg_t *header, zmq_msg_t *payload)
{
    if (socket == NULL)
        return false;
    atl_watch_touch(watch);
    if (identity != NULL && !atl_bus_send_leading(socket, identity->bytes, identity->size))
        return false;
    /* A full queue can reject only the first frame of a message. */
    return atl_bus_send_leading(socket, zmq_msg_data(header), zmq_msg_size(header)) &&
           send_shared(socket, payload);
}

static void set_int(void *socket, int option, int value)
{
    int rc = zmq_setsockopt(socket, option, &value, sizeof value);
    atl_assert(rc == 0);
}

void *atl_bus_socket(struct atl_bus *bus, int type)
{
    void *socket = zmq_socket(bus->context, type);
    atl_assert(socket != NULL); /* out of descriptors: the supervisor restarts the service */
    int64_t longest = ATL_BUS_MESSAGE_MAX + ATL_BUS_HEADER_MAX;
    int rc = zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &longest, sizeof longest);
    atl_assert(rc == 0);
    set_int(socket, ZMQ_LINGER, 0);
    set_int(socket, ZMQ_IMMEDIATE, 1);
    set_int(socket, ZMQ_SNDHWM, ATL_BUS_QUEUE_MESSAGES);
    set_int(socket, ZMQ_RCVHWM, ATL_BUS_QUEUE_MESSAGES);
    set_int(socket, ZMQ_RECONNECT_IVL, 20);
    set_int(socket, ZMQ_RECONNECT_IVL_MAX, 500);
    set_int(socket, ZMQ_HEARTBEAT_IVL, type == ZMQ_ROUTER ? 10000 : 5000); /* a server only tidies up */
    set_int(socket, ZMQ_HEARTBEAT_TIMEOUT, 10000); /* a loop that is busy for seconds is not dead */
    if (type == ZMQ_ROUTER)
        set_int(socket, ZMQ_ROUTER_MANDATORY, 1);
    return socket;
}

static void set_tcp(void *socket)
{
    set_int(socket, ZMQ_HANDSHAKE_IVL, 2000);
    set_int(socket, ZMQ_CONNECT_TIMEOUT, 500); /* before the kernel would resend the SYN */
    set_int(socket, ZMQ_RECONNECT_IVL, 50);
    set_int(socket, ZMQ_RECONNECT_IVL_MAX, 0);
    set_int(socket, ZMQ_IPV6, 1);
}

static void set_key(void *socket, int option, const uint8_t key[ATL_BUS_KEY_SIZE])
{
    int rc = zmq_setsockopt(socket, option, key, ATL_BUS_KEY_SIZE);
    atl_assert(rc == 0);
}

/*
 * Without a ZAP handler, libzmq accepts every client. The listener therefore opens the handler first and
 * closes it last.
 */
void atl_bus_secure_server(struct atl_bus *bus, void *socket)
{
    static const char domain[] = "atoll";
    set_tcp(socket); /* the client's heartbeats are frequent enough for both sides */
    set_int(socket, ZMQ_CURVE_SERVER, 1);
    set_key(socket, ZMQ_CURVE_SECRETKEY, bus->cluster->secret_key);
    int rc = zmq_setsockopt(socket, ZMQ_ZAP_DOMAIN, domain, strlen(domain));
    atl_assert(rc == 0);
}

/*
 * libzmq's own thread handles heartbeats, so a busy loop counts as alive and a stopped process as dead.
 * Callers send four per second; three losses in a row indicate a real failure in a cluster network.
 * Subscribers send fewer, because they also receive the publisher's heartbeats, and because their heartbeats
 * are most of the idle traffic of a large cluster.
 */
static void set_heartbeat(const struct atl_bus *bus, void *socket)
{
    int type = 0;
    size_t size = sizeof type;
    int rc = zmq_getsockopt(socket, ZMQ_TYPE, &type, &size);
    atl_assert(rc == 0);
    int heartbeat = type == ZMQ_SUB || bus->has_slow_heartbeat ? 1000 : 250;
    const int stretch = bus->has_slow_heartbeat ? (int)atl_directory_count(bus->cluster->directory) / 8 : 0;
    set_int(socket, ZMQ_HEARTBEAT_IVL, heartbeat * (stretch ?: 1));
    set_int(socket, ZMQ_HEARTBEAT_TIMEOUT, 3 * heartbeat);
}

void atl_bus_secure_client(struct atl_bus *bus, void *socket, const uint8_t server_key[ATL_BUS_KEY_SIZE])
{
    set_tcp(socket);
    set_heartbeat(bus, socket);
    set_key(socket, ZMQ_CURVE_SERVERKEY, server_key);
    set_key(socket, ZMQ_CURVE_PUBLICKEY, bus->cluster->public_key);
    set_key(socket, ZMQ_CURVE_SECRETKEY, bus->cluster->secret_key);
}

bool atl_bus_tcp_endpoint(const char *address, unsigned int port, char endpoint[ATL_BUS_PATH_MAX + 8])
{
    bool six = strchr(address, ':') != NULL;
    int length = snprintf(endpoint, ATL_BUS_PATH_MAX + 8, "tcp://%s%s%s:%u", six ? "[" : "", address,
                          six ? "]" : "", port);
    return length > 0 && length < ATL_BUS_PATH_MAX + 8 && port > 0 && port <= 65535;
}

bool atl_bus_endpoint(const struct atl_bus *bus, const char *service, const char *folder, const char *file,
                      char endpoint[ATL_BUS_PATH_MAX + 8])
{
    int length = snprintf(endpoint, ATL_BUS_PATH_MAX + 8, "ipc://%s/bus/%s/%s/%s", bus->run_dir, service,
                          folder, file);
    return length > 0 && length < ATL_BUS_PATH_MAX + 6;
}

/* --- connection events --- */

struct bus_monitor {
    void *pair;
    struct atl_watch *watch;
    atl_bus_monitor_fn *fn;
    void *user;
    bool freed; /* by its own callback */
    bool busy;
};

static void monitor_delete(struct bus_monitor *monitor)
{
    (void)zmq_close(monitor->pair);
    free(monitor);
}

/* We never send on this socket, so watching its descriptor is enough, provided that we always drain it. */
static void monitor_drain(struct bus_monitor *monitor)
{
    zmq_msg_t parts[3];
    int count = 1;
    while (count > 0 && !monitor->freed) {
        count = atl_bus_receive(monitor->pair, parts);
        uint16_t event = 0;
        if (count == 2 && zmq_msg_size(&parts[0]) >= sizeof event)
            memcpy(&event, zmq_msg_data(&parts[0]), sizeof event);
        atl_bus_parts_close(parts);
        if (event != 0)
            monitor->fn(monitor->user, event);
    }
}

static void monitor_ready(void *user, unsigned int)
{
    struct bus_monitor *monitor = user;
    monitor->busy = true;
    monitor_drain(monitor);
    monitor->busy = false;
    if (monitor->freed)
        monitor_delete(monitor);
}

struct bus_monitor *atl_bus_monitor(struct atl_bus *bus, void *socket, atl_bus_monitor_fn *fn, void *user)
{
    char name[64];
    (void)snprintf(name, sizeof name, "inproc://monitor-%" PRIu64, bus->monitors++);
    int rc = zmq_socket_monitor(socket, name, MONITOR_EVENTS);
    atl_assert(rc == 0);
    struct bus_monitor *monitor = atl_new0(struct bus_monitor);
    *monitor = (struct bus_monitor){.fn = fn, .user = user, .pair = zmq_socket(bus->context, ZMQ_PAIR)};
    atl_assert(monitor->pair != NULL);
    set_int(monitor->pair, ZMQ_LINGER, 0);
    rc = zmq_connect(monitor->pair, name);
    atl_assert(rc == 0);
    int fd = -1;
    size_t size = sizeof fd;
    rc = zmq_getsockopt(monitor->pair, ZMQ_FD, &fd, &size);
    atl_assert(rc == 0);
    monitor->watch = atl_loop_fd(bus->loop, fd, ATL_READ, monitor_ready, monitor);
    monitor_drain(monitor); /* connecting has used up the descriptor's edge; no event is possible yet */
    return monitor;
}

void atl_bus_monitor_free(struct bus_monitor *monitor, void *socket)
{
    if (monitor == NULL)
        return;
    (void)zmq_socket_monitor(socket, NULL, 0); /* stops it */
    atl_watch_free(monitor->watch);
    monitor->freed = true;
    if (!monitor->busy)
        monitor_delete(monitor);
}

uint64_t atl_bus_hash(uint64_t seed, const void *bytes, size_t size)
{
    const uint8_t *byte = bytes;
    uint64_t hash = seed ^ ATL_FNV64_INIT;
    for (; size >= 8; size -= 8, byte += 8) {
        uint64_t word = 0;
        memcpy(&word, byte, sizeof word);
        hash = (hash ^ word) * UINT64_C(0x9E3779B97F4A7C15);
        hash ^= hash >> 32;
    }
    hash = atl_fnv64(hash, byte, size);
    return hash ^ hash >> 29;
}
