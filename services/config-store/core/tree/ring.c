/* The last changes of the tree. */
#include "core/tree/ring.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"

void config_ring_init(struct config_ring *ring, uint64_t number)
{
    *ring = (struct config_ring){.complete_after = number};
}

void config_ring_done(struct config_ring *ring)
{
    for (size_t i = 0; ring->entries != NULL && i < CONFIG_RING_MAX; i++)
        free(ring->entries[i].path);
    free(ring->entries);
    *ring = (struct config_ring){0};
}

const struct config_ring_entry *config_ring_at(const struct config_ring *ring, size_t position)
{
    atl_assert(position < ring->count);
    return &ring->entries[(ring->first + position) % CONFIG_RING_MAX];
}

void config_ring_add(struct config_ring *ring, uint64_t number, const char *path)
{
    atl_assert(ring->count == 0 || config_ring_at(ring, ring->count - 1)->number <= number);
    if (ring->entries == NULL)
        ring->entries = atl_alloc0(CONFIG_RING_MAX * sizeof ring->entries[0]);
    if (ring->count == CONFIG_RING_MAX) {
        /* The evicted revision is now incomplete, even if some of its changes remain. */
        ring->complete_after = ring->entries[ring->first].number;
        ring->first = (ring->first + 1) % CONFIG_RING_MAX;
        ring->count--;
    }
    struct config_ring_entry *entry = &ring->entries[(ring->first + ring->count) % CONFIG_RING_MAX];
    free(entry->path);
    *entry = (struct config_ring_entry){.number = number, .path = atl_strdup(path)};
    ring->count++;
}

bool config_ring_reaches(const struct config_ring *ring, uint64_t number)
{
    return number >= ring->complete_after;
}

size_t config_ring_seek(const struct config_ring *ring, uint64_t number)
{
    return ATL_SEEK(at, ring->count, config_ring_at(ring, at)->number <= number);
}
