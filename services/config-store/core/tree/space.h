/* Decides when to defragment the etcd members. Pure; tree/drivers/etcd_space.c acts. */
#ifndef CONFIG_CORE_TREE_SPACE_H
#define CONFIG_CORE_TREE_SPACE_H

#include "pure/base/base.h"

struct config_space_member {
    bool answered;
    bool leads;
    uint64_t bytes; /* size of its database */
    uint64_t used;  /* size after a defragmentation */
    bool compacted; /* since its last defragmentation; etcd updates `used` only at the next write */
};

/*
 * Returns the index of the member to defragment now, or -1. A member does not answer during defragmentation,
 * so this picks one at a time, only while all are healthy, and the leader last.
 *
 * scarce: the database cannot grow. Then a gain of one tenth, or a recent compaction, is sufficient.
 */
int config_space_choose(const struct config_space_member *members, size_t count, bool scarce);

/* Returns whether all members have enough free space to clear the alarm. */
bool config_space_is_ample(const struct config_space_member *members, size_t count, uint64_t quota);

#endif
