/* Selects the files of a backup, and merges a backup with the current tree. Pure. */
#ifndef CONFIG_CORE_CLUSTER_BACKUP_H
#define CONFIG_CORE_CLUSTER_BACKUP_H

#include "core/cluster/revoked.h"

/* A random text that a new tree gets. It tells a backup of this configuration from that of another one. */
#define CONFIG_ORIGIN_FILE ".state/origin"

/*
 * Returns whether a backup includes the file. It excludes corosync.conf, the keys that sign tickets, and
 * .state/ (addresses, keys, locks) apart from the format and the origin, because only their current versions
 * are valid.
 */
bool config_backup_covers(const char *path);

/* Copies the files that a backup includes. The caller frees ret_tree. Errors: see config_tree_load(). */
enum atl_code config_backup_select(const struct config_tree *tree, struct config_tree *ret_tree,
                                   struct atl_error *err);

struct config_restore {
    const struct config_tree *saved;
    const struct config_tree *now;
    bool revives_accounts; /* the backup's accounts replace the present ones, whatever was revoked */
    void (*fill_random)(void *bytes, size_t size);
    struct atl_arena *arena;
    struct config_revoked revoked; /* set by the merge; it lives in the arena */
};

/*
 * Builds the restored tree: covered files from `saved`, migrated to the format of `now`, and all others from
 * `now`. It keeps every key of backups. If both trees have the same origin, it also keeps the revocations.
 *
 * ret_tree must be zeroed. The caller frees it, also after an error.
 * Errors: ATL_E_STATE the backup has a newer format; those of config_tree_load() and config_tree_apply().
 */
enum atl_code config_backup_merge(struct config_restore *restore, struct config_tree *ret_tree,
                                  struct atl_error *err);

/* Returns whether the files that a restore takes from the present tree have the same revisions in both trees.
 */
bool config_backup_rest_same(const struct config_tree *one, const struct config_tree *other);

/* A backup name has 1 to 64 letters, digits, '.', '_' and '-', and does not start with a dot. */
bool config_backup_name_valid(const char *name);

#endif
