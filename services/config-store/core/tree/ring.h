/* Bounded ring of the latest changes. Watchers use it to find the paths that changed after a revision. */
#ifndef CONFIG_CORE_TREE_RING_H
#define CONFIG_CORE_TREE_RING_H

#include "pure/base/base.h"

constexpr int CONFIG_RING_MAX = 65536;

struct config_ring_entry {
    uint64_t number;
    char *path;
};

struct config_ring {
    struct config_ring_entry *entries; /* CONFIG_RING_MAX, allocated at the first change */
    size_t first;                      /* index of the oldest */
    size_t count;
    uint64_t complete_after; /* the ring has all changes after this revision */
};

/* number: revision of the tree as it was loaded. */
void config_ring_init(struct config_ring *ring, uint64_t number);
void config_ring_done(struct config_ring *ring);
/* Records a change. Revisions must not decrease. */
void config_ring_add(struct config_ring *ring, uint64_t number, const char *path);
/* Returns whether the ring still has all changes after `number`. */
bool config_ring_reaches(const struct config_ring *ring, uint64_t number);
/* Returns the position of the first change after `number`. Later changes follow, up to ring->count. */
size_t config_ring_seek(const struct config_ring *ring, uint64_t number);
const struct config_ring_entry *config_ring_at(const struct config_ring *ring, size_t position);

#endif
