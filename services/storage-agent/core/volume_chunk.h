/*
 * The wire format of a volume transfer between nodes. Data chunks follow in offset order and omit holes. The
 * end chunk has the file length and the SHA-256 of all data chunks, including their headers.
 *
 *   data:  'D' | offset, 8 bytes | length, 4 bytes | bytes
 *   end:   'E' | file length, 8 bytes | 32, 4 bytes | digest
 *
 * Numbers are big-endian. A folder is sent as a tar archive, which has no holes.
 */
#ifndef STORAGE_CORE_VOLUME_CHUNK_H
#define STORAGE_CORE_VOLUME_CHUNK_H

#include "pure/base/base.h"
#include "pure/base/error.h"

constexpr int STORAGE_VOLUME_CHUNK_HEAD = 13;
constexpr int STORAGE_VOLUME_CHUNK_DATA_MAX = 1 << 20;
constexpr int STORAGE_VOLUME_CHUNK_DIGEST = 32;

struct storage_volume_chunk {
    bool end;
    uint64_t offset; /* end: length of the file */
    uint32_t length; /* bytes after the header */
};

void storage_volume_chunk_pack(const struct storage_volume_chunk *chunk,
                               uint8_t ret_head[STORAGE_VOLUME_CHUNK_HEAD]);

/*
 * from: end offset of the previous chunk. limit: maximum file size.
 * Errors: ATL_E_INVALID the header is invalid, or the chunk is out of order or exceeds the limit.
 */
enum atl_code storage_volume_chunk_unpack(const uint8_t head[STORAGE_VOLUME_CHUNK_HEAD], uint64_t from,
                                          uint64_t limit, struct storage_volume_chunk *ret_chunk,
                                          struct atl_error *err);

/* Returns how long to pause after `sent` bytes in the time `passed`, to obey bytes_per_s (0: no limit). */
atl_ns storage_volume_chunk_delay(uint64_t sent, uint64_t bytes_per_s, atl_ns passed);

#endif
