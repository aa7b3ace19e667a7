/* A hash table with open addressing. */
#include "pure/base/map.h"

#include <string.h>

#include "pure/base/fnv.h"

static uint32_t *find_slot(const struct atl_map *map, const char *key)
{
    size_t at = atl_fnv32_text(ATL_FNV32_INIT, key) % map->slot_count;
    while (map->slots[at] != 0 && strcmp(map->items[map->slots[at] - 1].key, key) != 0)
        at = (at + 1) % map->slot_count;
    return &map->slots[at];
}

void *atl_map_get(const struct atl_map *map, const char *key)
{
    const uint32_t slot = key != NULL && map->count > 0 ? *find_slot(map, key) : 0;
    return slot != 0 ? map->items[slot - 1].value : NULL;
}

void atl_map_put(struct atl_map *map, const char *key, void *value, struct atl_arena *arena)
{
    if (2 * map->count >= map->slot_count) {
        map->slot_count = 4 * map->count + 7;
        map->slots = atl_arena_array(arena, uint32_t, map->slot_count);
        for (uint32_t i = 0; i < map->count; i++)
            *find_slot(map, map->items[i].key) = i + 1;
    }
    uint32_t *slot = find_slot(map, key);
    if (*slot == 0) {
        map->items = atl_arena_grow(arena, map->items, map->count, &map->capacity, sizeof *map->items);
        *slot = (uint32_t)++map->count;
    }
    map->items[*slot - 1] = (struct atl_map_item){.key = key, .value = value};
}
