/* Finds the objects that a transaction removes for good, so that their permissions go with them. */
#ifndef CONFIG_CORE_TREE_REMOVED_H
#define CONFIG_CORE_TREE_REMOVED_H

#include "pure/acl.h"

struct config_txn_reader {
    /* Returns a file of the tree before or after the transaction; "" if it is missing. */
    const char *(*read)(void *user, const char *path, bool is_after, size_t *ret_size);
    void *user;
};

struct config_removed {
    struct atl_list acl_paths;
    struct atl_list files; /* with the firewall rules of vnets */
};

/*
 * Compares the files that this service manages. An editor may empty a file for a moment, so other writers
 * remove nothing, and neither does a faulty file. An object of the software-defined network exists while the
 * pending or the applied configuration has it.
 */
struct config_removed config_find_removed(const struct config_txn_reader *reader, const char *service,
                                          struct atl_arena *arena);
/* Describes one object that config-store itself has removed from this file. */
struct config_removed config_removed_object(const char *path, const char *id, struct atl_arena *arena);

/* Removes the rules on these objects and below them, and storages from their pools. False: there were none.
 */
bool config_forget_removed(struct atl_acl *acl, const struct config_removed *removed);

#endif
