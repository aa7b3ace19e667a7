/*
 * Completes a transaction that removes objects, so that nothing refers to them and no new object of the same
 * name inherits anything. The marks of the protos decide what happens to each reference. Pure.
 */
#ifndef CONFIG_CORE_TREE_REMOVED_H
#define CONFIG_CORE_TREE_REMOVED_H

#include "core/tree/tree.h"
#include "pure/access/acl.h"
#include "pure/config/references.h"

struct config_removal {
    const struct config_tree *tree; /* before the transaction */
    struct atl_arena *arena;
    struct config_op *ops; /* has room for CONFIG_TXN_OPS_MAX */
    size_t op_count;
    struct atl_object_list gone; /* the guests, nodes, users and pools; the files show all other objects */
    bool is_by_editor;           /* an editor may empty a file for a moment, so its files show nothing */
    bool keeps_references;       /* no reference refuses the removal */
    struct atl_list notes;       /* gets the changes of other objects, for the user */
};

/*
 * Adds the operations that remove references, permissions and the objects' own files. A faulty file removes
 * nothing. An object of the software-defined network keeps its permissions while the pending or the applied
 * configuration has it. sdn-agent guards the objects of the firewall itself.
 * Errors: ATL_E_STATE an object is in use; ATL_E_LIMIT.
 */
enum atl_code config_removal_complete(struct config_removal *removal, struct atl_error *err);

#endif
