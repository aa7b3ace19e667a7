/* Tells a preview what a transaction that removes users or guests would destroy. Pure. */
#ifndef CONFIG_CORE_TREE_FORESEEN_H
#define CONFIG_CORE_TREE_FORESEEN_H

#include "core/tree/removed.h"
#include "pure/codec/preview.h"
#include "pure/guest/guest_owner.h"

/* The results live in the arena. */
struct atl_guest_owners config_tree_read_owners(const struct config_tree *tree, struct atl_arena *arena);
Atoll__Preview__V1__Preview *config_removal_preview(const struct config_removal *removal);

#endif
