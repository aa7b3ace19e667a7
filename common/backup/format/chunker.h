/* Cuts a stream into chunks by its content, with a rolling hash (buzhash) over 64 bytes. Pure. */
#ifndef ATL_BACKUP_FORMAT_CHUNKER_H
#define ATL_BACKUP_FORMAT_CHUNKER_H

#include "pure/base/base.h"

constexpr int ATL_PBS_CHUNKER_WINDOW = 64;

struct atl_pbs_chunker {
    uint32_t table[256];
    uint8_t window[ATL_PBS_CHUNKER_WINDOW];
    uint32_t hash;
    size_t length; /* of the current chunk */
    size_t min_bytes, max_bytes;
    uint32_t threshold;
};

/* `average_bytes` is a power of two from 1 KiB to 4 MiB. Chunks have from a quarter to four times this size.
 */
void atl_pbs_chunker_init(struct atl_pbs_chunker *chunker, size_t average_bytes);
/* Begins a new chunk, after the caller has cut the stream by itself. */
void atl_pbs_chunker_reset(struct atl_pbs_chunker *chunker);
/* Returns the number of these bytes that complete the current chunk, or 0 if the chunk takes all and goes on.
 */
size_t atl_pbs_chunker_scan(struct atl_pbs_chunker *chunker, const void *data, size_t size);

#endif
