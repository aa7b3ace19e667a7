/* A whole tree in one SQLite file below config-store's folder: a backup, or the tree of a restore. */
#ifndef CONFIG_CLUSTER_TREE_FILE_H
#define CONFIG_CLUSTER_TREE_FILE_H

#include "cluster/node_files.h"
#include "core/tree/tree.h"

/* Writes the file and reads it back. An older file of that name stays until the new one is complete.
 * Errors: ATL_E_IO, ATL_E_LIMIT no space. */
enum atl_code config_tree_file_write(const struct config_node_files *node_files, const char *name,
                                     const struct config_tree *tree, struct atl_error *err);

#define CONFIG_BACKUP_FOLDER "backup/"
/* Writes the files that a backup includes to CONFIG_BACKUP_FOLDER/NAME. Errors: as above. */
enum atl_code config_tree_file_back_up(const struct config_node_files *node_files, const char *name,
                                       const struct config_tree *tree, struct atl_error *err);
/* Returns an unused name for an automatic backup: the reason, with the date and time in UTC. */
const char *config_tree_file_name(const char *reason, const struct config_node_files *node_files,
                                  struct atl_arena *arena);

/* The caller frees the tree, also after an error. Errors: ATL_E_ABSENT; ATL_E_INVALID it holds no tree;
 * ATL_E_IO. */
enum atl_code config_tree_file_read(const struct config_node_files *node_files, const char *name,
                                    struct config_tree *tree, struct atl_error *err);
/* Removes the file and SQLite's auxiliary files. */
void config_tree_file_remove(const struct config_node_files *node_files, const char *name);

#endif
