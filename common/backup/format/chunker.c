/* Cuts a stream into chunks by its content. */
#include "backup/format/chunker.h"

#include <string.h>

constexpr int WINDOW = ATL_PBS_CHUNKER_WINDOW;

void atl_pbs_chunker_init(struct atl_pbs_chunker *chunker, size_t average_bytes)
{
    atl_assert(average_bytes >= 1024 && average_bytes <= 4 << 20 &&
               (average_bytes & (average_bytes - 1)) == 0);
    /* The table is the output of splitmix64. Another table would move the cuts in all new backups. */
    uint64_t state = 0x41746f6c6c;
    for (size_t i = 0; i < ATL_COUNT(chunker->table); i++) {
        state += 0x9e3779b97f4a7c15U;
        uint64_t value = (state ^ (state >> 30)) * 0xbf58476d1ce4e5b9U;
        value = (value ^ (value >> 27)) * 0x94d049bb133111ebU;
        chunker->table[i] = (uint32_t)(value ^ (value >> 31));
    }
    chunker->min_bytes = average_bytes / 4;
    chunker->max_bytes = average_bytes * 4;
    chunker->threshold = UINT32_MAX - UINT32_MAX / (uint32_t)(average_bytes - chunker->min_bytes);
    atl_pbs_chunker_reset(chunker);
}

/* The hash of 64 equal bytes is 0, because each rotation occurs twice. */
void atl_pbs_chunker_reset(struct atl_pbs_chunker *chunker)
{
    memset(chunker->window, 0, sizeof chunker->window);
    chunker->hash = 0;
    chunker->length = 0;
}

static inline uint32_t roll_hash(const uint32_t *table, uint32_t hash, uint8_t leaving, uint8_t entering)
{
    return (hash << 1 | hash >> 31) ^ (table[leaving] ^ table[entering]);
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

size_t atl_pbs_chunker_scan(struct atl_pbs_chunker *chunker, const void *data, size_t size)
{
    const uint8_t *bytes = data;
    size_t before = chunker->length, unhashed = chunker->min_bytes - WINDOW;
    size_t end = smaller(size, chunker->max_bytes - before);
    size_t at = before < unhashed ? smaller(end, unhashed - before) : 0;
    uint32_t hash = chunker->hash, threshold = chunker->threshold;
    bool cut = false;
    /* The first bytes need the saved window. Later ones find it in the data. */
    for (size_t stop = smaller(end, at + WINDOW); at < stop && !cut; at++) {
        uint8_t *slot = &chunker->window[(before + at) % WINDOW];
        hash = roll_hash(chunker->table, hash, *slot, bytes[at]);
        *slot = bytes[at];
        cut = hash > threshold && before + at + 1 >= chunker->min_bytes;
    }
    size_t saved = at;
    for (; at < end && !cut; at++) {
        hash = roll_hash(chunker->table, hash, bytes[at - WINDOW], bytes[at]);
        cut = hash > threshold;
    }
    if (cut || before + at == chunker->max_bytes) {
        atl_pbs_chunker_reset(chunker);
        return at;
    }
    for (size_t i = at - smaller(at - saved, WINDOW); i < at; i++)
        chunker->window[(before + i) % WINDOW] = bytes[i];
    chunker->hash = hash;
    chunker->length = before + at;
    return 0;
}
