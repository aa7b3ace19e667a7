/* Buffered reads and writes on a socket. */
#include "backup/file_stream.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "io/fs.h"

constexpr int BUFFER_BYTES = 1 << 17;

struct atl_file_stream {
    int fd;
    uint64_t offset; /* of the buffer, when reading */
    size_t length;
    uint8_t buffer[BUFFER_BYTES];
};

struct atl_file_stream *atl_file_stream_new(int fd)
{
    struct atl_file_stream *stream = atl_new0(struct atl_file_stream);
    stream->fd = fd;
    return stream;
}

static enum atl_code fail_broken(struct atl_error *err)
{
    return atl_fail_for(err, ATL_REASON_STREAM_ENDED, NULL, ATL_FILE_STREAM_ENDED);
}

static enum atl_code read_stream(void *user, uint64_t offset, void *bytes, size_t size, struct atl_error *err)
{
    struct atl_file_stream *stream = user;
    atl_assert(offset >= stream->offset);
    for (size_t done = 0; done < size;) {
        const uint64_t start = offset + done - stream->offset;
        if (start < stream->length) {
            const size_t count = stream->length - start < size - done ? stream->length - start : size - done;
            memcpy((uint8_t *)bytes + done, stream->buffer + start, count);
            done += count;
            continue;
        }
        const ssize_t got = read(stream->fd, stream->buffer, sizeof stream->buffer);
        if (got == 0 || (got < 0 && errno != EINTR))
            return fail_broken(err);
        stream->offset += stream->length;
        stream->length = got > 0 ? (size_t)got : 0;
    }
    return ATL_OK;
}

struct atl_pxar_source atl_file_stream_source(struct atl_file_stream *stream)
{
    return (struct atl_pxar_source){.read = read_stream, .user = stream, .size = ATL_PXAR_STREAM};
}

enum atl_code atl_file_stream_flush(struct atl_file_stream *stream, struct atl_error *err)
{
    const size_t length = stream->length;
    stream->length = 0;
    return atl_write_all(stream->fd, stream->buffer, length) ? ATL_OK : fail_broken(err);
}

/* Writes only whole buffers, because GNU tar fails if a read from a pipe ends inside a block. */
enum atl_code atl_file_stream_write(struct atl_file_stream *stream, const void *bytes, size_t size,
                                    struct atl_error *err)
{
    const uint8_t *rest = bytes;
    const size_t room = sizeof stream->buffer - stream->length;
    if (size > room) {
        const size_t direct = (size - room) / sizeof stream->buffer * sizeof stream->buffer;
        memcpy(stream->buffer + stream->length, rest, room);
        stream->length += room;
        if (atl_file_stream_flush(stream, err) != ATL_OK || !atl_write_all(stream->fd, rest + room, direct))
            return fail_broken(err);
        rest += room + direct;
        size -= room + direct;
    }
    if (size > 0)
        memcpy(stream->buffer + stream->length, rest, size);
    stream->length += size;
    return ATL_OK;
}

static enum atl_code write_stream(void *user, const void *bytes, size_t size, struct atl_error *err)
{
    return atl_file_stream_write(user, bytes, size, err);
}

struct atl_pxar_sink atl_file_stream_sink(struct atl_file_stream *stream)
{
    return (struct atl_pxar_sink){.write = write_stream, .user = stream};
}
