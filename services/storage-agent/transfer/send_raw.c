/*
 * Sends an image as a raw volume; see wire.h. qemu-img cannot write to a pipe, but it writes to an NBD server
 * in the order of the offsets. So this file plays that server, and the source needs no room for a copy.
 */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/format/nbd.h"
#include "core/chain.h"
#include "io/thread.h"
#include "tools/run.h"
#include "transfer/wire.h"

constexpr int SECTOR_BYTES = 512;

struct converter {
    struct storage_copy *copy;
    const struct storage_source *source;
    int socket; /* its end, which it closes */
    struct atl_error error;
};

static void *run_converter(void *user)
{
    struct converter *converter = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    int fds[3 + STORAGE_LAYERS_MAX] = {converter->source->fd, converter->socket};
    unsigned int fd_count = 2;
    const char *backing = storage_source_add_backing(converter->source, fds, &fd_count, &arena);
    const char *image = storage_image_options(converter->copy->source_format, 3, backing, &arena);
    const struct atl_qemu_img job = {
        .command = ATL_IMG_CONVERT,
        .image = atl_arena_format(&arena, "json:%s", image),
        .target = "json:{\"file\":{\"driver\":\"nbd\",\"server\":{\"type\":\"fd\",\"str\":\"4\"}}}",
        .target_format = "raw",
        .target_exists = true};
    const struct storage_run run = {
        .qemu_img = &job, .fds = fds, .fd_count = fd_count, .cancel = &converter->copy->cancel};
    (void)storage_run(&run, &converter->error);
    (void)close(converter->socket);
    return NULL;
}

/* The error of qemu-img replaces this one. */
static enum atl_code fail_converter(struct atl_error *err)
{
    return atl_fail(err, ATL_E_INTERNAL, NULL, "qemu-img has not written the whole disk in order");
}

static enum atl_code forward_data(struct storage_wire *wire, int socket, const struct atl_nbd_read *range,
                                  struct atl_error *err)
{
    for (size_t done = 0; done < range->size; done += STORAGE_VOLUME_CHUNK_DATA_MAX) {
        const size_t rest = range->size - done;
        const size_t size = rest < STORAGE_VOLUME_CHUNK_DATA_MAX ? rest : STORAGE_VOLUME_CHUNK_DATA_MAX;
        if (atl_read_all(socket, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, size) != (ssize_t)size)
            return fail_converter(err);
        ATL_TRY(storage_wire_send_data(wire, range->offset + done, size, err));
    }
    return ATL_OK;
}

/* Zeros are holes. The wire sends the first of them if the receiver needs a sign of life. */
static enum atl_code forward_zeros(struct storage_wire *wire, const struct atl_nbd_read *range,
                                   struct atl_error *err)
{
    const size_t size = range->size < SECTOR_BYTES ? range->size : SECTOR_BYTES;
    memset(wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, 0, size);
    return storage_wire_send_data(wire, range->offset, size, err);
}

static bool send_all(int socket, const uint8_t *bytes, size_t size)
{
    return send(socket, bytes, size, MSG_NOSIGNAL) == (ssize_t)size;
}

static enum atl_code forward_writes(struct storage_wire *wire, int socket, struct atl_error *err)
{
    const uint64_t size_bytes = wire->copy->size_bytes;
    uint8_t message[ATL_NBD_SINK_GREETING];
    struct atl_nbd_read range = {0};
    atl_nbd_sink_greeting_encode(size_bytes, message);
    if (!send_all(socket, message, ATL_NBD_SINK_GREETING))
        return fail_converter(err);
    for (uint64_t at = 0; at < size_bytes; at += range.size) {
        bool is_zeros = false;
        if (atl_read_all(socket, message, ATL_NBD_REQUEST) != ATL_NBD_REQUEST ||
            !atl_nbd_write_decode(message, size_bytes, &range, &is_zeros) || range.offset != at)
            return fail_converter(err);
        if (is_zeros)
            ATL_TRY(forward_zeros(wire, &range, err));
        else
            ATL_TRY(forward_data(wire, socket, &range, err));
        atl_nbd_reply_encode(&range, 0, message);
        if (!send_all(socket, message, ATL_NBD_REPLY))
            return fail_converter(err);
    }
    (void)atl_read_all(socket, message, ATL_NBD_REQUEST); /* its farewell */
    return ATL_OK;
}

static enum atl_code convert_source(struct storage_wire *wire, const struct storage_source *source,
                                    struct atl_error *err)
{
    int ends[2];
    pthread_t thread;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int socket = ends[0];
    struct converter converter = {.copy = wire->copy, .source = source, .socket = ends[1]};
    if (atl_thread_start(&thread, run_converter, &converter) != 0) {
        (void)close(converter.socket);
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread for qemu-img");
    }
    const enum atl_code code = forward_writes(wire, socket, err);
    (void)shutdown(socket, SHUT_RDWR);
    (void)pthread_join(thread, NULL);
    if (converter.error.code == ATL_OK || (code != ATL_OK && code != ATL_E_INTERNAL))
        return code;
    *err = converter.error;
    return err->code;
}

enum atl_code storage_wire_send_raw(struct storage_wire *wire, struct atl_error *err)
{
    const struct storage_copy *copy = wire->copy;
    struct storage_source source = {.fd = -1, .base_fd = -1, .lower_fds = (int[STORAGE_LAYERS_MAX]){0}};
    enum atl_code code = copy->driver->open_source(copy->storage, &copy->slot.volume, NULL, &source, err);
    if (code == ATL_OK)
        code = convert_source(wire, &source, err);
    storage_source_close(&source);
    return code == ATL_OK ? storage_wire_send_end(wire, copy->size_bytes, err) : code;
}
