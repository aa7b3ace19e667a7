/*
 * The keys of encrypted backups are only ever added. A storage has its key in priv/storage/ID.enc, and each
 * key that leaves such a file goes to the keyring priv/storage/keys/, where restores still find it. Pure.
 */
#ifndef CONFIG_CORE_TREE_BACKUP_KEYS_H
#define CONFIG_CORE_TREE_BACKUP_KEYS_H

#include "core/tree/ops.h"

/* Returns whether the path is that of a storage's key, or of a key in the keyring. */
bool config_is_backup_key(const char *path);

/* Adds the writes that put each key of `from` into the keyring of `to`, unless `to` has that key already. */
void config_backup_keys_carry(const struct config_tree *from, const struct config_tree *to,
                              struct config_ops *ops);

/*
 * Extends a transaction, so that it copies each key that it overwrites, renames or deletes into the keyring.
 * The new operations live in the arena.
 * Errors: ATL_E_DENIED the transaction would change a key in the keyring.
 */
enum atl_code config_txn_keep_backup_keys(const struct config_tree *tree, struct config_txn *txn,
                                          struct atl_arena *arena, struct atl_error *err);

#endif
