/* Decides who may take the lock of a shared storage; see worker/lock.h. */
#ifndef STORAGE_CORE_LOCK_H
#define STORAGE_CORE_LOCK_H

#include "atoll/ha/v1/state.pb-c.h"
#include "atoll/storage/v1/lock.pb-c.h"
#include "core/config.h"
#include "pure/storage/worker_verb.h"

/* Storages on one volume group have one lock. */
const char *storage_lock_name(const struct storage_definition *storage, struct atl_arena *arena);
const char *storage_lock_path(const struct storage_definition *storage, struct atl_arena *arena);

/* False for the verbs of storage-worker that change nothing for other nodes. */
bool storage_verb_needs_lock(enum atl_worker_verb verb);

/* The files of high availability about one node. Each may be NULL. */
struct storage_fencing {
    const Atoll__Ha__V1__NodeLock *lock;
    const Atoll__Ha__V1__Heartbeat *heartbeat;
    const Atoll__Ha__V1__NodeRecord *record;
};

/* True if the manager can call the node fenced only after this boot of it has ended. */
bool storage_node_is_watched(const struct storage_fencing *fencing, const char *boot);

/* held is NULL for a free lock. holder is the manager's record of the holder, and may be NULL. */
bool storage_lock_is_available(const Atoll__Storage__V1__StorageLock *held, const char *node,
                               const Atoll__Ha__V1__NodeRecord *holder);

#endif
