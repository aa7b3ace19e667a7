/*
 * HA guests change only while their node holds its lock. This module adds the necessary compares to an
 * agent's transaction, so that a node that has lost its lock without noticing cannot change them. Pure.
 */
#ifndef CONFIG_CORE_TREE_HA_GUARD_H
#define CONFIG_CORE_TREE_HA_GUARD_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

struct config_ha_guarded {
    struct config_compare *compares; /* the transaction's compares, then the added ones; in the arena */
    size_t count;
};

/*
 * Examines each guest file that the transaction writes, deletes or moves. If the guest is an HA resource that
 * is not ignored, the locks of its node and of the target node must stay unchanged.
 *
 * Errors: ATL_E_STATE one of the nodes is fenced, or a guest that may run would move to a node without a lock
 * or a running watchdog; ATL_E_LIMIT too many compares.
 */
enum atl_code config_ha_guard(const struct config_tree *tree, const struct config_txn *txn,
                              struct atl_arena *arena, struct config_ha_guarded *ret_guarded,
                              struct atl_error *err);

#endif
