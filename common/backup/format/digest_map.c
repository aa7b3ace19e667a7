/* A hash table from the digests of chunks to numbers, with open addressing. */
#include "backup/format/digest_map.h"

#include <stdlib.h>
#include <string.h>

struct atl_pbs_digest_slot {
    struct atl_pbs_digest digest;
    uint32_t value; /* 0: free */
};

void atl_pbs_digest_map_done(struct atl_pbs_digest_map *map)
{
    free(map->slots);
    *map = (struct atl_pbs_digest_map){0};
}

/* Mixes all bytes, because the digests in a damaged index need not be random. */
static size_t hash_digest(const struct atl_pbs_digest *digest)
{
    uint64_t words[4], hash = 0;
    memcpy(words, digest->bytes, sizeof words);
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        hash = (hash ^ words[i]) * 0x9e3779b97f4a7c15U;
        hash ^= hash >> 32;
    }
    return hash;
}

static struct atl_pbs_digest_slot *find_slot(const struct atl_pbs_digest_map *map,
                                             const struct atl_pbs_digest *digest)
{
    for (size_t at = hash_digest(digest);; at++) {
        struct atl_pbs_digest_slot *slot = &map->slots[at & (map->capacity - 1)];
        if (slot->value == 0 || atl_pbs_digest_equal(&slot->digest, digest))
            return slot;
    }
}

uint32_t atl_pbs_digest_map_get(const struct atl_pbs_digest_map *map, const struct atl_pbs_digest *digest)
{
    return map->capacity ? find_slot(map, digest)->value : 0;
}

static void grow_map(struct atl_pbs_digest_map *map)
{
    struct atl_pbs_digest_map old = *map;
    map->capacity = old.capacity ? 2 * old.capacity : 64;
    map->slots = atl_alloc0(map->capacity * sizeof *map->slots);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.slots[i].value)
            *find_slot(map, &old.slots[i].digest) = old.slots[i];
    free(old.slots);
}

void atl_pbs_digest_map_set(struct atl_pbs_digest_map *map, const struct atl_pbs_digest *digest,
                            uint32_t value)
{
    atl_assert(value != 0);
    if (map->count >= map->capacity / 4 * 3)
        grow_map(map);
    struct atl_pbs_digest_slot *slot = find_slot(map, digest);
    map->count += slot->value == 0;
    *slot = (struct atl_pbs_digest_slot){*digest, value};
}
