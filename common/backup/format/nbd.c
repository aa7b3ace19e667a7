/* Parses the messages of an NBD client; see nbd.h. */
#include "backup/format/nbd.h"

#include <string.h>

#include "pure/base/big_endian.h"

#define OPTION_MAGIC    UINT64_C(0x49484156454f5054)
#define SERVER_MAGIC    UINT64_C(0x4e42444d41474943)
#define OLD_STYLE_MAGIC UINT64_C(0x420281861253)

constexpr int REQUEST_MAGIC = 0x25609513;
constexpr int REPLY_MAGIC = 0x67446698;
constexpr int CHUNK_MAGIC = 0x668e33ef;
constexpr int COMMAND_READ = 0;
constexpr int COMMAND_STATUS = 7;
constexpr int CHUNK_DATA = 1;
constexpr int CHUNK_STATUS = 5;
constexpr int CHUNK_HEAD = 20;
constexpr int COMMAND_WRITE = 1;
constexpr int COMMAND_WRITE_ZEROS = 6;
constexpr int EXPORT_HAS_FLAGS = 1;
constexpr int EXPORT_WRITES_ZEROS = 1 << 6;
constexpr int FLAG_DONE = 1;
constexpr int STATE_HOLE = 1;

bool atl_nbd_option_decode(const uint8_t head[ATL_NBD_OPTION_HEAD], struct atl_nbd_option *ret_option)
{
    const struct atl_nbd_option option = {.number = (uint32_t)atl_big_endian_get(head + 8, 4),
                                          .size = (uint32_t)atl_big_endian_get(head + 12, 4)};
    if (atl_big_endian_get(head, 8) != OPTION_MAGIC || option.size > ATL_NBD_OPTION_MAX)
        return false;
    *ret_option = option;
    return true;
}

bool atl_nbd_option_names(const uint8_t *data, size_t size, const char *name)
{
    size_t length = strlen(name);
    return size >= 4 + length && atl_big_endian_get(data, 4) == length && memcmp(data + 4, name, length) == 0;
}

/* The data is the name of the export, the number of queries, and the queries. A length precedes each text. */
bool atl_nbd_option_wants_allocation(const uint8_t *data, size_t size)
{
    if (size < 4)
        return false;
    for (uint64_t at = 8 + atl_big_endian_get(data, 4); at + 4 <= size;
         at += 4 + atl_big_endian_get(data + at, 4))
        if (atl_nbd_option_names(data + at, size - at, ATL_NBD_ALLOCATION))
            return true;
    return false;
}

static bool decode_range(const uint8_t request[ATL_NBD_REQUEST], unsigned int command, uint64_t disk_bytes,
                         struct atl_nbd_read *ret_read)
{
    uint64_t offset = atl_big_endian_get(request + 16, 8);
    size_t size = (size_t)atl_big_endian_get(request + 24, 4);
    if (atl_big_endian_get(request, 4) != REQUEST_MAGIC || atl_big_endian_get(request + 6, 2) != command ||
        (command == COMMAND_READ ? size > ATL_NBD_READ_MAX : size == 0) || offset >= disk_bytes)
        return false;
    *ret_read =
        (struct atl_nbd_read){.cookie = atl_big_endian_get(request + 8, 8),
                              .offset = offset,
                              .size = size,
                              .disk_size = size < disk_bytes - offset ? size : (size_t)(disk_bytes - offset)};
    return true;
}

bool atl_nbd_read_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                         struct atl_nbd_read *ret_read)
{
    return decode_range(request, COMMAND_READ, disk_bytes, ret_read);
}

bool atl_nbd_status_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                           struct atl_nbd_read *ret_range)
{
    return decode_range(request, COMMAND_STATUS, disk_bytes, ret_range);
}

void atl_nbd_reply_encode(const struct atl_nbd_read *read, uint32_t error, uint8_t ret_reply[ATL_NBD_REPLY])
{
    atl_big_endian_put(ret_reply, 4, REPLY_MAGIC);
    atl_big_endian_put(ret_reply + 4, 4, error);
    atl_big_endian_put(ret_reply + 8, 8, read->cookie);
}

static void encode_last_chunk(uint64_t cookie, unsigned int type, size_t size, uint8_t *ret_head)
{
    atl_big_endian_put(ret_head, 4, CHUNK_MAGIC);
    atl_big_endian_put(ret_head + 4, 2, FLAG_DONE);
    atl_big_endian_put(ret_head + 6, 2, type);
    atl_big_endian_put(ret_head + 8, 8, cookie);
    atl_big_endian_put(ret_head + 16, 4, size);
}

void atl_nbd_data_head_encode(const struct atl_nbd_read *read, uint8_t ret_head[ATL_NBD_DATA_HEAD])
{
    encode_last_chunk(read->cookie, CHUNK_DATA, ATL_NBD_DATA_HEAD - CHUNK_HEAD + read->size, ret_head);
    atl_big_endian_put(ret_head + CHUNK_HEAD, 8, read->offset);
}

void atl_nbd_status_encode(const struct atl_nbd_read *range, uint32_t extent_bytes, bool is_hole,
                           uint8_t ret_reply[ATL_NBD_STATUS_REPLY])
{
    encode_last_chunk(range->cookie, CHUNK_STATUS, ATL_NBD_STATUS_REPLY - CHUNK_HEAD, ret_reply);
    atl_big_endian_put(ret_reply + CHUNK_HEAD, 4, ATL_NBD_ALLOCATION_ID);
    atl_big_endian_put(ret_reply + CHUNK_HEAD + 4, 4, extent_bytes);
    atl_big_endian_put(ret_reply + CHUNK_HEAD + 8, 4, is_hole ? STATE_HOLE : 0);
}

void atl_nbd_sink_greeting_encode(uint64_t disk_bytes, uint8_t ret_greeting[ATL_NBD_SINK_GREETING])
{
    memset(ret_greeting, 0, ATL_NBD_SINK_GREETING);
    atl_big_endian_put(ret_greeting, 8, SERVER_MAGIC);
    atl_big_endian_put(ret_greeting + 8, 8, OLD_STYLE_MAGIC);
    atl_big_endian_put(ret_greeting + 16, 8, disk_bytes);
    atl_big_endian_put(ret_greeting + 24, 4, EXPORT_HAS_FLAGS | EXPORT_WRITES_ZEROS);
}

bool atl_nbd_write_decode(const uint8_t request[ATL_NBD_REQUEST], uint64_t disk_bytes,
                          struct atl_nbd_read *ret_range, bool *ret_is_zeros)
{
    *ret_is_zeros = decode_range(request, COMMAND_WRITE_ZEROS, disk_bytes, ret_range);
    return (*ret_is_zeros || decode_range(request, COMMAND_WRITE, disk_bytes, ret_range)) &&
           ret_range->size == ret_range->disk_size;
}
