/* A read-only NBD server; see nbd_server.h. */
#include "backup/nbd_server.h"

#include <endian.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "backup/format/nbd.h"
#include "io/fs.h"
#include "io/thread.h"

#define SERVER_MAGIC       UINT64_C(0x4e42444d41474943)
#define OPTION_MAGIC       UINT64_C(0x49484156454f5054)
#define OPTION_REPLY_MAGIC UINT64_C(0x3e889045565a9)
#define REPLY_UNSUPPORTED  UINT32_C(0x80000001)

constexpr int FIXED_NEWSTYLE = 1;
constexpr int REPLY_ACK = 1;
constexpr int REPLY_INFO = 3;
constexpr int REPLY_META_CONTEXT = 4;
constexpr int EXPORT_READ_ONLY = 3; /* with "has flags" */
constexpr int CLIENTS_MAX = 128;

struct client {
    const struct atl_nbd_server *server;
    int fd;
    size_t disk;
    bool is_structured;
    bool has_allocation;
};

static atomic_int client_count;

static bool receive(const struct client *client, void *bytes, size_t size)
{
    return atl_read_all(client->fd, bytes, size) == (ssize_t)size;
}

static bool reply_to_option(const struct client *client, uint32_t option, uint32_t type, const void *data,
                            uint32_t size)
{
    const struct __attribute__((packed)) {
        uint64_t magic;
        uint32_t option, type, size;
    } reply = {htobe64(OPTION_REPLY_MAGIC), htobe32(option), htobe32(type), htobe32(size)};
    return atl_write_all(client->fd, &reply, sizeof reply) && atl_write_all(client->fd, data, size);
}

static bool select_export(struct client *client, const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < client->server->export_count; i++) {
        const struct atl_nbd_export *disk = &client->server->exports[i];
        if (disk->name == NULL || !atl_nbd_option_names(data, size, disk->name))
            continue;
        const struct __attribute__((packed)) {
            uint16_t type;
            uint64_t size;
            uint16_t flags;
        } info = {0, htobe64((disk->size_bytes + 511) / 512 * 512), htobe16(EXPORT_READ_ONLY)};
        client->disk = i;
        return reply_to_option(client, ATL_NBD_OPTION_GO, REPLY_INFO, &info, sizeof info) &&
               reply_to_option(client, ATL_NBD_OPTION_GO, REPLY_ACK, "", 0);
    }
    return false;
}

/* Answers an option other than GO. */
static bool answer_option(struct client *client, const struct atl_nbd_option *option, const uint8_t *data)
{
    const struct __attribute__((packed)) {
        uint32_t id;
        char name[sizeof ATL_NBD_ALLOCATION];
    } context = {htobe32(ATL_NBD_ALLOCATION_ID), ATL_NBD_ALLOCATION};
    if (option->number == ATL_NBD_OPTION_STRUCTURED_REPLY) {
        client->is_structured = true;
        return reply_to_option(client, option->number, REPLY_ACK, "", 0);
    }
    if (option->number != ATL_NBD_OPTION_SET_META_CONTEXT || !client->is_structured)
        return reply_to_option(client, option->number, REPLY_UNSUPPORTED, "", 0);
    client->has_allocation =
        client->server->find_extent != NULL && atl_nbd_option_wants_allocation(data, option->size);
    return (!client->has_allocation ||
            reply_to_option(client, option->number, REPLY_META_CONTEXT, &context, sizeof context - 1)) &&
           reply_to_option(client, option->number, REPLY_ACK, "", 0);
}

static bool negotiate(struct client *client)
{
    const struct __attribute__((packed)) {
        uint64_t server, option;
        uint16_t flags;
    } greeting = {htobe64(SERVER_MAGIC), htobe64(OPTION_MAGIC), htobe16(FIXED_NEWSTYLE)};
    uint8_t head[ATL_NBD_OPTION_HEAD], data[ATL_NBD_OPTION_MAX];
    struct atl_nbd_option option;
    if (!atl_write_all(client->fd, &greeting, sizeof greeting) || !receive(client, data, sizeof(uint32_t)))
        return false;
    while (receive(client, head, sizeof head) && atl_nbd_option_decode(head, &option) &&
           receive(client, data, option.size)) {
        if (option.number == ATL_NBD_OPTION_GO)
            return select_export(client, data, option.size);
        if (!answer_option(client, &option, data))
            break;
    }
    return false;
}

static bool answer_read(const struct client *client, const struct atl_nbd_read *range)
{
    uint8_t head[ATL_NBD_DATA_HEAD];
    ATL_FREE_AT_EXIT uint8_t *data = atl_alloc0(range->size + 1);
    if (!client->server->read(client->server->context, client->disk, range->offset, data, range->disk_size))
        return false;
    if (client->is_structured)
        atl_nbd_data_head_encode(range, head);
    else
        atl_nbd_reply_encode(range, 0, head);
    return atl_write_all(client->fd, head, client->is_structured ? ATL_NBD_DATA_HEAD : ATL_NBD_REPLY) &&
           atl_write_all(client->fd, data, range->size);
}

/* The last extent of the disk includes the padding of its last sector. */
static bool answer_status(const struct client *client, const struct atl_nbd_read *range)
{
    uint8_t reply[ATL_NBD_STATUS_REPLY];
    const uint64_t end = range->offset + range->disk_size;
    bool is_hole = false;
    uint64_t reached =
        client->server->find_extent(client->server->context, client->disk, range->offset, &is_hole);
    while (reached < end) {
        bool is_next_hole = false;
        const uint64_t next =
            client->server->find_extent(client->server->context, client->disk, reached, &is_next_hole);
        if (is_next_hole != is_hole)
            break;
        reached = next;
    }
    atl_nbd_status_encode(range, (uint32_t)(reached < end ? reached - range->offset : range->size), is_hole,
                          reply);
    return atl_write_all(client->fd, reply, sizeof reply);
}

static bool answer_request(const struct client *client)
{
    const uint64_t disk_bytes = client->server->exports[client->disk].size_bytes;
    uint8_t request[ATL_NBD_REQUEST];
    struct atl_nbd_read range;
    if (!receive(client, request, sizeof request))
        return false;
    if (client->has_allocation && atl_nbd_status_decode(request, disk_bytes, &range))
        return answer_status(client, &range);
    return atl_nbd_read_decode(request, disk_bytes, &range) && answer_read(client, &range);
}

void atl_nbd_server_run(const struct atl_nbd_server *server, int fd)
{
    struct client client = {.server = server, .fd = fd};
    for (bool is_open = negotiate(&client); is_open;)
        is_open = answer_request(&client);
    (void)close(fd);
}

static void *serve_client(void *user)
{
    struct client *client = user;
    atl_nbd_server_run(client->server, client->fd);
    free(client);
    client_count--;
    return NULL;
}

enum atl_code atl_nbd_server_add(const struct atl_nbd_server *server, int fd, struct atl_error *err)
{
    pthread_t thread;
    struct client *client = atl_new0(struct client);
    *client = (struct client){.server = server, .fd = fd};
    if (++client_count > CLIENTS_MAX || atl_thread_start(&thread, serve_client, client) != 0) {
        (void)close(fd);
        free(client);
        client_count--;
        return atl_fail(err, ATL_E_LIMIT, NULL, "QEMU has opened too many connections");
    }
    (void)pthread_detach(thread);
    return ATL_OK;
}
