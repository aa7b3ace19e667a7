/*
 * Translates a transaction for a shared backend: which files must be unchanged, and their content afterwards.
 * Each file appears once, however often the transaction touches it.
 */
#ifndef CONFIG_CORE_TREE_PLAN_H
#define CONFIG_CORE_TREE_PLAN_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

struct config_plan_compare {
    const char *path;
    uint64_t number; /* revision of its last change; 0: it must not exist */
};

struct config_plan_change {
    const char *path;
    const uint8_t *bytes; /* NULL: deleted */
    size_t size;
};

struct config_plan_guest {
    uint32_t vmid;
    const char *path; /* NULL: the guest is deleted */
    bool fresh;       /* new guest: its id must still be free */
};

struct config_plan {
    uint64_t epoch;
    struct config_plan_compare *compares;
    size_t compare_count;
    struct config_plan_change *changes;
    size_t change_count;
    struct config_plan_guest *guests;
    size_t guest_count;
    const char **no_files; /* folders of new files: no file may have these paths */
    size_t no_file_count;
    const char **no_folders; /* new files: no file may exist below these paths */
    size_t no_folder_count;
    bool only_state;  /* only deletes, or writes below .state/: allowed when space is low */
    const char *note; /* the store sets it; see author.h. May be NULL */
};

/*
 * Plans a transaction and leaves the tree unchanged.
 *
 * arena     holds the plan and copies of all its data
 * ret_plan  set on success; has no changes if the transaction has none
 * Errors: see config_tree_apply().
 */
enum atl_code config_plan_build(struct config_tree *tree, const struct config_txn *txn,
                                struct atl_arena *arena, struct config_plan *ret_plan, struct atl_error *err);

/* Makes a deep copy of a transaction that has to wait. */
void config_txn_copy(const struct config_txn *txn, struct atl_arena *arena, struct config_txn *ret_txn);

#endif
