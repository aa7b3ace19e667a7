/* The display names of pools in pool-names.cfg. */
#ifndef CONFIG_CORE_TREE_POOL_NAMES_H
#define CONFIG_CORE_TREE_POOL_NAMES_H

#include "core/tree/tree.h"
#include "pure/config/collection.h"

#define CONFIG_POOL_NAMES "pool-names.cfg"

/* Everything lives in the arena. warnings may be NULL. */
struct atl_objects config_pool_names_parse(const char *text, size_t size, struct atl_arena *arena,
                                           struct atl_warnings *warnings);
struct atl_objects config_pool_names_read(const struct config_tree *tree, struct atl_arena *arena);

/* Returns NULL for a pool without a display name. */
char *config_pool_name(const struct atl_objects *names, const char *pool);
/* An empty name removes it. Returns false if that changes nothing. */
bool config_pool_name_set(struct atl_objects *names, const char *pool, const char *name);

#endif
