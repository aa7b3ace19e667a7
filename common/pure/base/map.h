/* A hash table from texts to pointers, in an arena. It keeps the order of insertion. */
#ifndef ATL_PURE_MAP_H
#define ATL_PURE_MAP_H

#include "pure/base/arena.h"

struct atl_map_item {
    const char *key;
    void *value;
};

/* Starts zeroed. */
struct atl_map {
    struct atl_map_item *items;
    size_t count;
    size_t capacity;
    uint32_t *slots; /* index of an item plus one */
    size_t slot_count;
};

/* Returns NULL if the key is NULL or missing. */
void *atl_map_get(const struct atl_map *map, const char *key);
/* Adds or replaces an item. Borrows the key. */
void atl_map_put(struct atl_map *map, const char *key, void *value, struct atl_arena *arena);

#endif
