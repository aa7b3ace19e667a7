/* Keeps the identities (pure/codec/guest_identity.h) in the files that a transaction writes. Pure. */
#ifndef CONFIG_CORE_TREE_GUEST_IDENTITIES_H
#define CONFIG_CORE_TREE_GUEST_IDENTITIES_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

struct config_identity_source {
    const struct config_tree *tree;
    void (*fill_random)(void *bytes, size_t size);
    struct atl_arena *arena;
};

/* True for the file of a guest that a write of the same bytes would give its first identity. */
bool config_guest_lacks_identity(const struct config_file *file);

/* True if a service that writes this text makes the guest another one. */
bool config_guest_claims_other_identity(const struct config_file *file, const struct config_op *put);

/* Returns the transaction with the right identity in each guest's file. It borrows from `txn`. */
struct config_txn config_txn_with_identities(const struct config_txn *txn,
                                             const struct config_identity_source *source);

#endif
