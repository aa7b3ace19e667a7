/* Framing and pacing of volume transfers; see volume_chunk.h. */
#include "core/volume_chunk.h"

#include "pure/base/big_endian.h"

void storage_volume_chunk_pack(const struct storage_volume_chunk *chunk,
                               uint8_t ret_head[STORAGE_VOLUME_CHUNK_HEAD])
{
    atl_assert(chunk->length > 0);
    atl_assert(chunk->length <= STORAGE_VOLUME_CHUNK_DATA_MAX);
    ret_head[0] = chunk->end ? 'E' : 'D';
    atl_big_endian_put(ret_head + 1, 8, chunk->offset);
    atl_big_endian_put(ret_head + 9, 4, chunk->length);
}

enum atl_code storage_volume_chunk_unpack(const uint8_t head[STORAGE_VOLUME_CHUNK_HEAD], uint64_t from,
                                          uint64_t limit, struct storage_volume_chunk *ret_chunk,
                                          struct atl_error *err)
{
    struct storage_volume_chunk chunk = {.end = head[0] == 'E',
                                         .offset = atl_big_endian_get(head + 1, 8),
                                         .length = (uint32_t)atl_big_endian_get(head + 9, 4)};
    bool sized = chunk.end ? chunk.length == STORAGE_VOLUME_CHUNK_DIGEST
                           : chunk.length > 0 && chunk.length <= STORAGE_VOLUME_CHUNK_DATA_MAX;
    if ((!chunk.end && head[0] != 'D') || !sized)
        return atl_fail(err, ATL_E_INVALID, NULL, "received an invalid volume chunk");
    if (chunk.offset < from)
        return atl_fail(err, ATL_E_INVALID, NULL, "received a volume chunk out of order");
    if (chunk.offset > limit || (!chunk.end && chunk.length > limit - chunk.offset))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the volume is longer than the %" PRIu64 " bytes that were announced", limit);
    *ret_chunk = chunk;
    return ATL_OK;
}

atl_ns storage_volume_chunk_delay(uint64_t sent, uint64_t bytes_per_s, atl_ns passed)
{
    if (bytes_per_s == 0)
        return 0;
    uint64_t seconds = sent / bytes_per_s; /* two steps avoid an overflow */
    uint64_t rest = sent % bytes_per_s;
    if (seconds > INT32_MAX)
        seconds = INT32_MAX;
    atl_ns due =
        (atl_ns)seconds * ATL_SECOND + (atl_ns)((double)rest / (double)bytes_per_s * (double)ATL_SECOND);
    return due > passed ? due - passed : 0;
}
