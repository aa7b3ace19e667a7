/*
 * Lets one node at a time change a shared volume group. All functions block.
 *
 * A file in the tree names the node. It does not expire, because a node that is cut off can still write to
 * the disks. The node removes it when its tool has exited. Another node replaces it only after fencing.
 */
#ifndef STORAGE_WORKER_LOCK_H
#define STORAGE_WORKER_LOCK_H

#include "core/config.h"

struct storage_lock {
    const struct storage_definition *storage;
    struct atl_arena arena;
    struct atl_loop *loop;
    struct atl_bus *bus;
    int turn; /* a locked file; the other threads and tasks of this node wait for it */
    /* A locked file for the driver and its tool. So it stays locked while they run, even if the agent dies.
     */
    int tool;
};

/* Call storage_lock_release() also after a failure. Errors: ATL_E_STATE it is held, or the quorum is lost. */
enum atl_code storage_lock_acquire(const struct storage_definition *storage, struct storage_lock *lock,
                                   struct atl_error *err);
/* Leaves the lock to storage_lock_tidy() if the tool still runs or the tree does not answer. */
void storage_lock_release(struct storage_lock *lock);
/* Releases a lock that this node holds without a running change. */
void storage_lock_tidy(const struct storage_definition *storage);
/* Removes the lock of a node that is switched off. Errors: ATL_E_STATE that node does not hold it. */
enum atl_code storage_lock_break(const struct storage_definition *storage, const char *holder,
                                 struct atl_error *err);

/* Asks whether high availability has fenced the node, and has not seen it since. */
enum atl_code storage_read_fenced(const char *node, bool *ret_is_fenced, struct atl_error *err);

#endif
