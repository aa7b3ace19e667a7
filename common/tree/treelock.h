/*
 * Locks in the tree, with an owner and an expiry. Code that changes a guest must hold the lock "guest-ID".
 *
 * A lock is the file .state/lock/NAME. A transaction that compares its revision (atl_txn_compare(txn,
 * lock->path, lock->revision)) succeeds only while the lock is still held. If the holder dies, the lock
 * expires after its ttl.
 */
#ifndef ATL_TREE_TREELOCK_H
#define ATL_TREE_TREELOCK_H

#include "bus/bus.h"

struct atl_treelock {
    char name[128];
    char owner[128];
    char path[160];
    uint32_t ttl_ms;
    struct atl_revision revision; /* changes with every renewal */
    bool held;
};

/*
 * Waits up to `wait` for the lock and acquires it for ttl_ms (1 s to 1 h). For programs that may block (task
 * workers, tools). `owner` is like "compute-agent@pve1/PID"; a unique suffix is appended.
 * Errors: ATL_E_CONFLICT "can't lock file '/var/lock/...' - got timeout" for guest-ID, as clients expect,
 * otherwise "can't lock NAME - got timeout".
 */
enum atl_code atl_treelock_wait(struct atl_bus *bus, const char *name, const char *owner, uint32_t ttl_ms,
                                atl_ns wait, struct atl_treelock *ret_lock, struct atl_error *err);
/* Releases the lock for a holder that has died. owner: as that holder gave it to atl_treelock_wait_as(). */
void atl_treelock_release_for(struct atl_bus *bus, const char *name, const char *owner);
/* Like atl_treelock_wait(), for an owner that is unique by itself, so that another process can name it. */
enum atl_code atl_treelock_wait_as(struct atl_bus *bus, const char *name, const char *owner, uint32_t ttl_ms,
                                   atl_ns wait, struct atl_treelock *ret_lock, struct atl_error *err);
enum atl_code atl_treelock_renew_wait(struct atl_bus *bus, struct atl_treelock *lock, struct atl_error *err);
void atl_treelock_release_wait(struct atl_bus *bus,
                               struct atl_treelock *lock); /* not held: nothing happens */

/* For services with a loop: calls fn once, with the held lock or an error. Borrows the lock until then. */
typedef void atl_treelock_fn(struct atl_treelock *lock, const struct atl_error *err, void *user);
void atl_treelock_acquire(struct atl_bus *bus, const char *name, uint32_t ttl_ms, atl_ns wait,
                          struct atl_treelock *lock, atl_treelock_fn *fn, void *user);
void atl_treelock_release(struct atl_bus *bus, struct atl_treelock *lock);

#endif
