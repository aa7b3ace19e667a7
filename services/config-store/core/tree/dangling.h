/* Finds the references that lead nowhere, for `atoll cluster check`. Pure. */
#ifndef CONFIG_CORE_TREE_DANGLING_H
#define CONFIG_CORE_TREE_DANGLING_H

#include "atoll/cluster/v1/check.pb-c.h"
#include "core/tree/tree.h"
#include "pure/base/arena.h"

/* Reads the next page of files. The reply lives in the arena, and borrows nothing from the tree. */
Atoll__Cluster__V1__ListDanglingReply *config_list_dangling(
    const struct config_tree *tree, const Atoll__Cluster__V1__ListDanglingRequest *request,
    struct atl_arena *arena);

#endif
