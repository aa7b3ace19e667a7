/*
 * An in-memory copy of selected parts of the tree, updated through config-store's Watch.
 *
 * Services read their configuration from it, so reads are local and never wait. While config-store is down,
 * the cache keeps its content and retries. Call all functions from the loop's thread.
 */
#ifndef ATL_TREE_CACHE_H
#define ATL_TREE_CACHE_H

#include "atoll/store/v1/store.pb-c.h"
#include "bus/bus.h"
#include "pure/base/arena.h"

struct atl_tree_cache;

struct atl_file {
    const char *path;
    const char *bytes; /* terminated by a NUL that is not counted */
    size_t size;
    struct atl_revision revision; /* revision of the last change, for atl_txn_compare() */
};

/* `file` is the current file, borrowed during the call, or NULL if it was deleted. */
typedef void atl_tree_cache_file_fn(const char *path, const struct atl_file *file, void *user);
typedef void atl_tree_cache_batch_fn(void *user);

/*
 * Starts caching the files below the prefixes ("nodes/pve1/", "user.cfg"; NULL-terminated, copied, at most
 * 16). Returns immediately; the cache is incomplete until atl_tree_cache_ready(). Never returns NULL.
 */
struct atl_tree_cache *atl_tree_cache_open(struct atl_bus *bus, const char *const *prefixes);
void atl_tree_cache_close(struct atl_tree_cache **tree_cache);

bool atl_tree_cache_ready(const struct atl_tree_cache *tree_cache);
struct atl_revision atl_tree_cache_revision(const struct atl_tree_cache *tree_cache);
/*
 * The revision may lag by seconds if only heartbeats have changed. Code that waits for a revision therefore
 * asks here, which lets a cache catch up if it has not reached the revision.
 */
bool atl_tree_cache_reach(struct atl_tree_cache *tree_cache, struct atl_revision revision);
void atl_tree_cache_catch_up(struct atl_tree_cache *tree_cache);
/* True if config-store has no quorum, so the cache cannot advance. */
bool atl_tree_cache_frozen(const struct atl_tree_cache *tree_cache);

/* Borrowed until the next round of the loop; NULL if there is none. */
const struct atl_file *atl_tree_cache_get(const struct atl_tree_cache *tree_cache, const char *path);
/* Calls fn for each file below the prefix, in the order of the paths. */
void atl_tree_cache_each(const struct atl_tree_cache *tree_cache, const char *prefix,
                         atl_tree_cache_file_fn *fn, void *user);

/*
 * Calls fn for every file that is added, changed or deleted from now on. After a reconnect, it reports only
 * the differences. At most 16 callbacks.
 */
void atl_tree_cache_on_change(struct atl_tree_cache *tree_cache, const char *prefix,
                              atl_tree_cache_file_fn *fn, void *user);
/* Calls fn once after each batch of changes, and when the first copy is complete. At most 16. */
void atl_tree_cache_on_batch(struct atl_tree_cache *tree_cache, atl_tree_cache_batch_fn *fn, void *user);

#endif
