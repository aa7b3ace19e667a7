/*
 * The record of the objects that wait for the confirmation of an import. Each line has a path, an id, and the
 * value that the confirmation gives back to the object's switch, or "-" for none:
 *
 *     ha/resources.cfg 100 started
 *     guest 100 -
 *
 * The value of a storage that the import has added is the hash of its location in the source.
 */
#ifndef CONFIG_CORE_IMPORT_HOLDS_H
#define CONFIG_CORE_IMPORT_HOLDS_H

#include "atoll/import/v1/pve.pb-c.h"
#include "core/tree/tree.h"
#include "pure/base/map.h"

#define CONFIG_HOLDS_PATH       "import/waiting"
#define CONFIG_CLUSTER_FIREWALL "firewall/cluster.fw"

/* The setting that keeps an entry of a file inactive. */
struct config_switch {
    const char *path;
    const char *key;
    const char *off;
};
/* Ends with a NULL path. */
extern const struct config_switch config_switches[];
/* Returns NULL if the entries of the file are active at once. */
const struct config_switch *config_switch_of(const char *path);

struct config_holds {
    struct atl_map values; /* by "PATH ID" */
    struct atl_arena *arena;
};

struct config_holds config_holds_read(const struct config_tree *tree, struct atl_arena *arena);
char *config_holds_write(const struct config_holds *holds);
/* `value` may be NULL. */
void config_holds_add(struct config_holds *holds, const char *path, const char *id, const char *value);
/* ret_value may be NULL. */
bool config_holds_find(const struct config_holds *holds, const char *path, const char *id,
                       const char **ret_value);
Atoll__Import__V1__Status config_holds_count(const struct config_holds *holds);

#endif
