/* A hash table from the digests of chunks to numbers. Pure. */
#ifndef ATL_BACKUP_FORMAT_DIGEST_MAP_H
#define ATL_BACKUP_FORMAT_DIGEST_MAP_H

#include "backup/format/key.h"

/* An embedded value. All zero is an empty map. */
struct atl_pbs_digest_map {
    struct atl_pbs_digest_slot *slots;
    size_t count;
    size_t capacity;
};

void atl_pbs_digest_map_done(struct atl_pbs_digest_map *map);
/* Returns 0 for an unknown digest. */
uint32_t atl_pbs_digest_map_get(const struct atl_pbs_digest_map *map, const struct atl_pbs_digest *digest);
/* Adds or replaces an entry. `value` is not 0. */
void atl_pbs_digest_map_set(struct atl_pbs_digest_map *map, const struct atl_pbs_digest *digest,
                            uint32_t value);

#endif
