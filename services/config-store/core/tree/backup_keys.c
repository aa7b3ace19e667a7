/* Keeps the keys of backups; see backup_keys.h. */
#include "core/tree/backup_keys.h"

#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/digest.h"

#define KEYS    "priv/storage/"
#define KEYRING "priv/storage/keys/"

bool config_is_backup_key(const char *path)
{
    return atl_text_begins(path, KEYS) && atl_text_ends(path, ".enc");
}

static bool is_same_key(const struct config_file *key, const void *bytes, size_t size)
{
    return key->size == size && memcmp(key->bytes, bytes, size) == 0;
}

/* Returns whether the key is in a file below the folder, or one of the operations writes it there. */
static bool has_key(const struct config_tree *tree, const struct config_ops *ops, const char *folder,
                    const struct config_file *key)
{
    for (size_t at = config_tree_seek(tree, folder);
         at < tree->count && atl_text_begins(tree->files[at]->path, folder); at++)
        if (config_is_backup_key(tree->files[at]->path) &&
            is_same_key(key, tree->files[at]->bytes, tree->files[at]->size))
            return true;
    for (size_t i = 0; i < ops->count; i++) {
        const struct config_op *op = &ops->items[i];
        if (op->kind == CONFIG_PUT && atl_text_begins(op->path, folder) && config_is_backup_key(op->path) &&
            is_same_key(key, op->bytes, op->size))
            return true;
    }
    return false;
}

static void add_to_keyring(struct config_ops *ops, const struct config_file *key)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest((const char *)key->bytes, key->size, digest);
    config_ops_put(ops, atl_arena_format(ops->arena, KEYRING "%s.enc", digest), key->bytes, key->size);
}

void config_backup_keys_carry(const struct config_tree *from, const struct config_tree *to,
                              struct config_ops *ops)
{
    for (size_t at = config_tree_seek(from, KEYS);
         at < from->count && atl_text_begins(from->files[at]->path, KEYS); at++) {
        const struct config_file *key = from->files[at];
        if (config_is_backup_key(key->path) && key->size > 0 && !has_key(to, ops, KEYS, key))
            add_to_keyring(ops, key);
    }
}

/* Returns the key that the operation takes out of its file, or NULL. */
static const struct config_file *find_displaced_key(const struct config_tree *tree,
                                                    const struct config_op *op)
{
    const struct config_file *key = config_is_backup_key(op->path) ? config_tree_get(tree, op->path) : NULL;
    const bool stays =
        key == NULL || key->size == 0 || (op->kind == CONFIG_PUT && is_same_key(key, op->bytes, op->size));
    return stays ? NULL : key;
}

enum atl_code config_txn_keep_backup_keys(const struct config_tree *tree, struct config_txn *txn,
                                          struct atl_arena *arena, struct atl_error *err)
{
    struct config_ops all = {.arena = arena};
    for (size_t i = 0; i < txn->op_count; i++) {
        const struct config_file *key = find_displaced_key(tree, &txn->ops[i]);
        if (key == NULL)
            continue;
        if (atl_text_begins(key->path, KEYRING))
            return atl_fail(err, ATL_E_DENIED, "path",
                            "'%s' cannot be changed or deleted, because backups may need this key",
                            key->path);
        while (all.count < txn->op_count) {
            const struct config_op op = txn->ops[all.count];
            ATL_PUSH(arena, &all, op);
        }
        if (!has_key(tree, &all, KEYRING, key))
            add_to_keyring(&all, key);
    }
    if (all.count > 0) {
        txn->ops = all.items;
        txn->op_count = all.count;
    }
    return ATL_OK;
}
