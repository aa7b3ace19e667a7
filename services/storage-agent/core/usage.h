/* The space and the abilities that a storage reports. */
#ifndef STORAGE_CORE_USAGE_H
#define STORAGE_CORE_USAGE_H

#include "pure/base/base.h"

struct storage_usage {
    uint64_t total_bytes;
    uint64_t used_bytes;
    uint64_t avail_bytes;
    bool has_snapshots;
    bool has_clones;
    /* These are for devices; see WorkerStatus in worker.proto. */
    bool is_zeroed;
    bool rolls_back_any;
    bool freezes;
    bool has_quotas;
    bool is_encrypted;
    bool needs_lock;
    bool wipes;
    char warnings[4][160]; /* each may be empty */
    atl_ns answered_at;    /* when the storage gave these figures, on the monotonic clock; 0: now */
};

/* Returns the size to which df relates the use. It leaves out a reserve for root, and space beyond a quota.
 */
static inline uint64_t storage_usage_capacity(const struct storage_usage *usage)
{
    return usage->used_bytes + usage->avail_bytes;
}

#endif
