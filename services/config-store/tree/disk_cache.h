/*
 * The local disk copy of a cluster's tree (STATE/last.db, 0600). config-store serves it if etcd has no leader
 * at the start. A thread writes it in batches, so it may lag behind the tree, but it never holds a partial
 * transaction.
 */
#ifndef CONFIG_TREE_DISK_CACHE_H
#define CONFIG_TREE_DISK_CACHE_H

#include "core/tree/tree.h"
#include "io/loop.h"

struct config_disk_cache;

/*
 * Loads the copy. An unreadable file is logged and recreated.
 *
 * tree     must be empty; receives the copy. Borrowed until the close, as the source of all batches.
 * ret_age  time since the copy was last known to be current; 0: there was no copy
 * Errors: ATL_E_IO; ATL_E_LIMIT another process holds the file.
 */
enum atl_code config_disk_cache_open(struct atl_loop *loop, const char *state_dir, struct config_tree *tree,
                                     struct config_disk_cache **ret_cache, atl_ns *ret_age,
                                     struct atl_error *err);
/* Writes the remaining changes. */
void config_disk_cache_close(struct config_disk_cache **cache);
/* Schedules a changed path for the next batch. */
void config_disk_cache_mark_dirty(struct config_disk_cache *cache, const char *path);
/* Records that the tree is current, which resets the age of the copy. */
void config_disk_cache_confirmed(struct config_disk_cache *cache);

#endif
