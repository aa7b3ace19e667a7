/* Converts the option `idmap` of a mount to the id maps of the kernel. */
#include "core/ct/mount_map.h"

#include <stdio.h>
#include <string.h>

constexpr int RANGES_MAX = 32; /* the kernel reads a map of at most one page */

struct range {
    uint64_t container;
    uint64_t disk;
    uint64_t count;
};

/* Returns the number of ranges of this type, or RANGES_MAX + 1 if the option is invalid. */
static size_t read_ranges(const char *option, char type, const Atoll__Lxc__V1__IdMap *map,
                          struct range *ranges)
{
    size_t count = 0;
    if (strcmp(option, "passthrough") == 0) {
        ranges[0] = (struct range){.count = map->count};
        return 1;
    }
    for (const char *at = option; *at != '\0'; at += *at == ';') {
        struct range range = {0};
        char found = '\0';
        int length = 0;
        if (sscanf(at, "%c:%11" SCNu64 ":%11" SCNu64 ":%11" SCNu64 "%n", &found, &range.container,
                   &range.disk, &range.count, &length) != 4 ||
            count == RANGES_MAX || range.count == 0 ||
            (range.container | range.disk | range.count) > UINT32_MAX)
            return RANGES_MAX + 1;
        if (found == type)
            ranges[count++] = range;
        at += length;
    }
    return count;
}

static bool overlaps(uint64_t first, uint64_t count, uint64_t other_first, uint64_t other_count)
{
    return first < other_first + other_count && other_first < first + count;
}

static enum atl_code check_ranges(const struct range *ranges, size_t count, const Atoll__Lxc__V1__IdMap *map,
                                  const char *field, struct atl_error *err)
{
    if (count > RANGES_MAX)
        return atl_fail(err, ATL_E_INVALID, field, "idmap: give at most %d ranges of 32-bit ids", RANGES_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct range *range = &ranges[i];
        if (range->container + range->count > map->count || range->disk + range->count >= UINT32_MAX)
            return atl_fail(err, ATL_E_INVALID, field,
                            "idmap: the range at %" PRIu64 " exceeds the container's %" PRIu32 " ids",
                            range->container, map->count);
        for (size_t k = 0; k < i; k++)
            if (overlaps(range->container, range->count, ranges[k].container, ranges[k].count) ||
                overlaps(range->disk, range->count, ranges[k].disk, ranges[k].count))
                return atl_fail(err, ATL_E_INVALID, field,
                                "idmap: the ranges at %" PRIu64 " and %" PRIu64 " overlap",
                                ranges[k].container, range->container);
    }
    return ATL_OK;
}

/*
 * Returns the end of the run of host ids from `id` that the ranges all use or all leave free. A range uses
 * the host ids of its container ids, and its disk ids.
 */
static uint64_t find_run(const struct range *ranges, size_t count, const Atoll__Lxc__V1__IdMap *map,
                         uint64_t id, bool *ret_free)
{
    uint64_t end = (uint64_t)map->first + map->count;
    *ret_free = false;
    for (size_t i = 0; i < 2 * count; i++) {
        const struct range *range = &ranges[i / 2];
        uint64_t first = i % 2 == 0 ? map->first + range->container : range->disk;
        if (overlaps(id, 1, first, range->count))
            return first + range->count;
        if (first > id && first < end)
            end = first;
    }
    *ret_free = true;
    return end;
}

const char *compute_ct_mount_map(const char *option, char type, const Atoll__Lxc__V1__IdMap *map,
                                 const char *field, struct atl_arena *arena, struct atl_error *err)
{
    struct range ranges[RANGES_MAX];
    size_t count = read_ranges(option, type, map, ranges);
    if (check_ranges(ranges, count, map, field, err) != ATL_OK)
        return NULL;
    const char *text = "";
    for (size_t i = 0; i < count; i++)
        text = atl_arena_format(arena, "%s%" PRIu64 " %" PRIu64 " %" PRIu64 "\n", text, ranges[i].disk,
                                map->first + ranges[i].container, ranges[i].count);
    for (uint64_t id = map->first; id < (uint64_t)map->first + map->count;) {
        bool is_free = false;
        uint64_t end = find_run(ranges, count, map, id, &is_free);
        if (is_free)
            text = atl_arena_format(arena, "%s%" PRIu64 " %" PRIu64 " %" PRIu64 "\n", text, id, id, end - id);
        id = end;
    }
    return text;
}

uint32_t compute_ct_mount_root_id(const char *option, const Atoll__Lxc__V1__IdMap *map)
{
    struct range ranges[RANGES_MAX];
    if (map == NULL)
        return 0;
    size_t count = option != NULL ? read_ranges(option, 'u', map, ranges) : 0;
    for (size_t i = 0; count <= RANGES_MAX && i < count; i++)
        if (ranges[i].container == 0)
            return (uint32_t)ranges[i].disk;
    return map->first;
}
