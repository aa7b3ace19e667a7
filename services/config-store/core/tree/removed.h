/* Finds the objects of the software-defined network that a transaction removes for good. */
#ifndef CONFIG_CORE_TREE_SDN_OBJECTS_H
#define CONFIG_CORE_TREE_SDN_OBJECTS_H

#include "pure/acl.h"

struct config_sdn_reader {
    /* Returns a file of the tree before or after the transaction; "" if it is missing. */
    const char *(*read)(void *user, const char *path, bool is_after, size_t *ret_size);
    void *user;
};

struct config_sdn_removed {
    struct atl_list acl_paths;
    struct atl_list files; /* with the firewall rules of vnets */
};

/* An object exists while the pending or the applied configuration has it. A faulty file removes nothing. */
struct config_sdn_removed config_sdn_find_removed(const struct config_sdn_reader *reader,
                                                  struct atl_arena *arena);

/* Removes the rules on these paths and below them. Returns false if there are none. */
bool config_forget_paths(struct atl_acl *acl, const struct atl_list *paths);

#endif
