/* Both ends of a transfer between nodes. */
#include "transfer/wire.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/zeros.h"

constexpr atl_ns IDLE_TIMEOUT = 60 * ATL_SECOND;
/* The sender may first flatten a disk of any size, and the receiver may zero any part of one. The stream's
 * probes notice a dead node. */
#define FIRST_TIMEOUT (INT64_MAX / 4)
constexpr atl_ns FINISH_TIMEOUT = 5 * ATL_SECOND;

struct storage_wire *storage_wire_new(struct storage_copy *copy)
{
    struct storage_wire *wire = atl_new0(struct storage_wire);
    wire->copy = copy;
    wire->sum = EVP_MD_CTX_new();
    wire->started_at = atl_clock_monotonic();
    int good = wire->sum != NULL && EVP_DigestInit_ex(wire->sum, EVP_sha256(), NULL) == 1;
    atl_assert(good);
    return wire;
}

void storage_wire_free(struct storage_wire *wire)
{
    atl_stream_close(&wire->stream);
    EVP_MD_CTX_free(wire->sum);
    free(wire);
}

static void add_to_sum(struct storage_wire *wire, const void *bytes, size_t size)
{
    int good = EVP_DigestUpdate(wire->sum, bytes, size);
    atl_assert(good == 1);
}

static void end_sum(struct storage_wire *wire, uint8_t digest[STORAGE_VOLUME_CHUNK_DIGEST])
{
    unsigned int size = STORAGE_VOLUME_CHUNK_DIGEST;
    const bool good = EVP_DigestFinal_ex(wire->sum, digest, &size) == 1 &&
                      EVP_DigestInit_ex(wire->sum, EVP_sha256(), NULL) == 1;
    atl_assert(good);
}

static void show_progress(struct storage_copy *copy, uint64_t at, uint64_t length)
{
    if (length > 0)
        atomic_store(&copy->progress,
                     at < length ? (unsigned int)((double)at / (double)length * 10000) : 10000);
}

/* --- sending --- */

static enum atl_code throttle_sender(const struct storage_wire *wire, struct atl_error *err)
{
    struct pollfd stop = {.fd = wire->copy->stop, .events = POLLIN};
    atl_ns remaining = 0;
    while ((remaining = storage_volume_chunk_delay(wire->sent, wire->copy->limit_bytes_s,
                                                   atl_clock_monotonic() - wire->started_at)) > 0) {
        int ms = remaining > ATL_SECOND ? 1000 : (int)(remaining / ATL_MS) + 1;
        if (poll(&stop, 1, ms) > 0)
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
    }
    return ATL_OK;
}

/* Reads the receiver's result up to the end of the stream: "OK" or an error message. */
static enum atl_code read_result(struct storage_wire *wire, struct atl_error *err)
{
    for (size_t got = 1; got > 0 && wire->answer_size < STORAGE_WIRE_ANSWER_MAX; wire->answer_size += got) {
        ATL_TRY(atl_stream_read(wire->stream, wire->answer + wire->answer_size,
                                STORAGE_WIRE_ANSWER_MAX - wire->answer_size,
                                atl_clock_monotonic() + FIRST_TIMEOUT, &got, err));
    }
    if (strcmp(wire->answer, "OK") == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the target node rejected the volume: %s", wire->answer);
}

/* An early result is a rejection. Its text is more useful than the connection error that would follow. */
static enum atl_code check_for_rejection(struct storage_wire *wire, struct atl_error *err)
{
    size_t got = 0;
    if (atl_stream_read(wire->stream, wire->answer, STORAGE_WIRE_ANSWER_MAX, 0, &got, NULL) != ATL_OK ||
        got == 0)
        return ATL_OK; /* no result yet; the next write detects a broken stream */
    wire->answer_size = got;
    ATL_TRY(read_result(wire, err));
    return atl_fail(err, ATL_E_INTERNAL, NULL, "the target node accepted an incomplete volume");
}

static enum atl_code send_chunk(struct storage_wire *wire, const struct storage_volume_chunk *chunk,
                                struct atl_error *err)
{
    size_t size = STORAGE_VOLUME_CHUNK_HEAD + chunk->length;
    storage_volume_chunk_pack(chunk, wire->buffer);
    if (!chunk->end)
        add_to_sum(wire, wire->buffer, size);
    wire->sent += size;
    ATL_TRY(atl_stream_write(wire->stream, wire->buffer, size, atl_clock_monotonic() + FIRST_TIMEOUT, err));
    if (!chunk->end)
        ATL_TRY(check_for_rejection(wire, err));
    return throttle_sender(wire, err);
}

/* A device does not show its holes. A chunk of zeros now and then keeps the receiver waiting. */
static bool is_skipped(struct storage_wire *wire, size_t size)
{
    const atl_ns now = atl_clock_monotonic();
    if ((wire->copy->slot.volume.is_plain || wire->copy->converts) &&
        now - wire->sent_at < IDLE_TIMEOUT / 10 &&
        storage_is_zeros(wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, size))
        return true;
    wire->sent_at = now;
    return false;
}

enum atl_code storage_wire_send_data(struct storage_wire *wire, uint64_t offset, size_t size,
                                     struct atl_error *err)
{
    show_progress(wire->copy, offset, wire->copy->size_bytes);
    if (is_skipped(wire, size))
        return ATL_OK;
    return send_chunk(wire, &(const struct storage_volume_chunk){.offset = offset, .length = (uint32_t)size},
                      err);
}

/* Sends one extent, a range without holes. */
static enum atl_code send_extent(struct storage_wire *wire, uint64_t from, uint64_t to, uint64_t length,
                                 struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (uint64_t at = from; at < to && code == ATL_OK;) {
        size_t size =
            to - at < STORAGE_VOLUME_CHUNK_DATA_MAX ? (size_t)(to - at) : STORAGE_VOLUME_CHUNK_DATA_MAX;
        ssize_t got = pread(wire->copy->source, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, size, (off_t)at);
        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s",
                            got < 0 ? strerror(errno) : "it shrank during the transfer");
        if (atomic_load(&wire->copy->cancel))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
        if (!is_skipped(wire, (size_t)got))
            code = send_chunk(
                wire, &(const struct storage_volume_chunk){.offset = at, .length = (uint32_t)got}, err);
        at += (uint64_t)got;
        show_progress(wire->copy, at, length);
    }
    return code;
}

enum atl_code storage_wire_send_end(struct storage_wire *wire, uint64_t length, struct atl_error *err)
{
    const struct storage_volume_chunk end = {
        .end = true, .offset = length, .length = STORAGE_VOLUME_CHUNK_DIGEST};
    end_sum(wire, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD);
    return send_chunk(wire, &end, err);
}

enum atl_code storage_wire_finish(struct storage_wire *wire, struct atl_error *err)
{
    ATL_TRY(atl_stream_finish(wire->stream, atl_clock_monotonic() + FINISH_TIMEOUT, err));
    return read_result(wire, err);
}

enum atl_code storage_wire_send_file(struct storage_wire *wire, struct atl_error *err)
{
    const int fd = wire->copy->source;
    const off_t size = lseek(fd, 0, SEEK_END);
    if (size < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the size of the volume: %s", strerror(errno));
    for (off_t at = 0, data = 0, hole = 0; at < size; at = hole) {
        if (!storage_next_extent(fd, at, size, &data, &hole))
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s", strerror(errno));
        ATL_TRY(send_extent(wire, (uint64_t)data, (uint64_t)hole, (uint64_t)size, err));
    }
    return storage_wire_send_end(wire, (uint64_t)size, err);
}

enum atl_code storage_wire_send_pipe(struct storage_wire *wire, int fd, uint64_t *ret_length,
                                     struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    uint64_t at = 0;
    for (ssize_t got = 1; got != 0 && code == ATL_OK;) {
        struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = wire->copy->stop, .events = POLLIN}};
        if (poll(fds, ATL_COUNT(fds), -1) > 0 && fds[1].revents != 0)
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
        got = read(fd, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, STORAGE_VOLUME_CHUNK_DATA_MAX);
        if (got < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the volume: %s", strerror(errno));
        if (got <= 0)
            continue;
        code = send_chunk(wire, &(const struct storage_volume_chunk){.offset = at, .length = (uint32_t)got},
                          err);
        at += (uint64_t)got;
        show_progress(wire->copy, wire->sent, wire->expected_bytes);
    }
    *ret_length = at;
    return code;
}

/* --- receiving --- */

static enum atl_code write_failed(const struct storage_wire *wire, struct atl_error *err)
{
    return atl_fail(err, errno == ENOSPC || errno == EDQUOT ? ATL_E_LIMIT : ATL_E_IO, NULL,
                    "cannot write to storage '%s': %s", wire->copy->storage->id, strerror(errno));
}

/* Writes at the chunk's offset for a file, and sequentially for a pipe. */
static enum atl_code write_chunk(const struct storage_wire *wire, const struct storage_volume_chunk *chunk,
                                 struct atl_error *err)
{
    const uint8_t *bytes = wire->buffer + STORAGE_VOLUME_CHUNK_HEAD;
    const bool is_pipe = wire->sink != wire->copy->slot.fd;
    for (size_t done = 0; done < chunk->length;) {
        size_t remaining = chunk->length - done;
        ssize_t written = is_pipe
                              ? write(wire->sink, bytes + done, remaining)
                              : pwrite(wire->sink, bytes + done, remaining, (off_t)(chunk->offset + done));
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return write_failed(wire, err);
        done += (size_t)written;
    }
    return ATL_OK;
}

/* The sender leaves out the holes. */
static enum atl_code clear_gap(const struct storage_wire *wire, uint64_t from, uint64_t to,
                               struct atl_error *err)
{
    struct storage_copy *copy = wire->copy;
    if (copy->slot.device_bytes == 0 || copy->slot.is_zeroed || wire->sink != copy->slot.fd)
        return ATL_OK;
    return storage_write_zeros(copy->slot.fd, from, to,
                               &(const struct storage_folder_copy){.cancel = &copy->cancel}, err);
}

enum atl_code storage_wire_receive(struct storage_wire *wire, uint64_t limit, uint64_t *ret_length,
                                   struct atl_error *err)
{
    struct storage_volume_chunk chunk = {0};
    uint8_t digest[STORAGE_VOLUME_CHUNK_DIGEST];
    for (uint64_t from = 0;; from = chunk.offset + chunk.length) {
        const atl_ns timeout = from == 0 || wire->copy->stream_end != NULL ? FIRST_TIMEOUT : IDLE_TIMEOUT;
        ATL_TRY(atl_stream_read_all(wire->stream, wire->buffer, STORAGE_VOLUME_CHUNK_HEAD,
                                    atl_clock_monotonic() + timeout, err));
        ATL_TRY(storage_volume_chunk_unpack(wire->buffer, from, limit, &chunk, err));
        ATL_TRY(atl_stream_read_all(wire->stream, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, chunk.length,
                                    atl_clock_monotonic() + IDLE_TIMEOUT, err));
        ATL_TRY(clear_gap(wire, from, chunk.offset, err));
        if (chunk.end)
            break;
        add_to_sum(wire, wire->buffer, STORAGE_VOLUME_CHUNK_HEAD + chunk.length);
        ATL_TRY(write_chunk(wire, &chunk, err));
        show_progress(wire->copy, chunk.offset, wire->copy->size_bytes);
    }
    end_sum(wire, digest);
    if (memcmp(digest, wire->buffer + STORAGE_VOLUME_CHUNK_HEAD, sizeof digest) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "the volume was corrupted in transit: the checksums differ");
    *ret_length = chunk.offset;
    return ATL_OK;
}

void storage_wire_send_result(struct storage_wire *wire, const char *text)
{
    atl_ns deadline = atl_clock_monotonic() + FINISH_TIMEOUT;
    struct atl_error err = {0};
    /* If this fails, the sender sees the connection end without a result. */
    if (atl_stream_write(wire->stream, text, strlen(text), deadline, &err) == ATL_OK &&
        atl_stream_finish(wire->stream, deadline, &err) == ATL_OK) {
        uint8_t byte = 0;
        size_t got = 1;
        while (got > 0 && atl_stream_read(wire->stream, &byte, 1, deadline, &got, &err) == ATL_OK)
            continue; /* closing with unread data could discard the result */
    }
}
