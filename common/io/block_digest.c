/* Computes the digests of a file's blocks. */
#include "io/block_digest.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr int ALIGNMENT = 4096;

void atl_block_reader_init(struct atl_block_reader *reader, int fd, size_t block_bytes)
{
    *reader = (struct atl_block_reader){
        .fd = fd, .block_bytes = block_bytes, .block = aligned_alloc(ALIGNMENT, block_bytes)};
    atl_assert(reader->block != NULL);
}

void atl_block_reader_done(struct atl_block_reader *reader)
{
    free(reader->block);
    reader->block = NULL;
}

bool atl_block_is_zero(const uint8_t *bytes, size_t size)
{
    return bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0;
}

static bool fill_block(struct atl_block_reader *reader, off_t at)
{
    const off_t end = lseek(reader->fd, 0, SEEK_END);
    size_t done = 0;
    while (done < reader->block_bytes && at + (off_t)done < end) {
        ssize_t got = pread(reader->fd, reader->block + done, reader->block_bytes - done, at + (off_t)done);
        if (got == 0)
            break;
        if (got < 0 && errno != EINTR)
            return false;
        done += got > 0 ? (size_t)got : 0;
    }
    memset(reader->block + done, 0, reader->block_bytes - done);
    return end >= 0;
}

bool atl_block_read(struct atl_block_reader *reader, uint64_t number, struct atl_block_digest *ret_digest)
{
    const off_t at = (off_t)(number * reader->block_bytes);
    if (reader->data_at <= at)
        reader->data_at = lseek(reader->fd, at, SEEK_DATA);
    if (reader->data_at < 0 && errno == EINVAL) /* a device shows no holes */
        reader->data_at = at;
    if (reader->data_at < 0 && errno != ENXIO)
        return false;
    if (reader->data_at < 0) /* a hole up to the end */
        reader->data_at = INT64_MAX;
    const bool is_hole = reader->data_at >= at + (off_t)reader->block_bytes;
    if (!is_hole && !fill_block(reader, at))
        return false;
    reader->is_zero = is_hole || atl_block_is_zero(reader->block, reader->block_bytes);
    *ret_digest = (struct atl_block_digest){0};
    if (!reader->is_zero)
        (void)SHA256(reader->block, reader->block_bytes, ret_digest->bytes); /* returns its last argument */
    return true;
}
