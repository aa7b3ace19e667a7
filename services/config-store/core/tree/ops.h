/* A list of changes that may need several transactions. Pure. */
#ifndef CONFIG_CORE_TREE_OPS_H
#define CONFIG_CORE_TREE_OPS_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

struct config_ops {
    struct atl_arena *arena; /* holds the list, and copies of its paths and contents */
    struct config_op *items;
    size_t count;
    size_t capacity;
};

/* Adds the write of a file. */
void config_ops_put(struct config_ops *ops, const char *path, const void *bytes, size_t size);
void config_ops_put_text(struct config_ops *ops, const char *path, const char *text);
void config_ops_delete(struct config_ops *ops, const char *path);

/* Returns as many operations from the index `from` on as one transaction can hold, and at least one. */
struct config_txn config_ops_txn(const struct config_ops *ops, size_t from);

/* Applies all operations to a tree that no backend holds. Errors: see config_tree_apply(). */
enum atl_code config_ops_apply(const struct config_ops *ops, struct config_tree *tree, struct atl_error *err);

/* Returns a compare that holds until the file changes. It borrows the path. */
struct config_compare config_tree_unchanged(const struct config_tree *tree, const char *path);
/* Returns the content of a file as borrowed text, or "" if the file is missing. */
const char *config_tree_text(const struct config_tree *tree, const char *path);
/* Returns whether the tree has a file with this path and this content. */
bool config_tree_has(const struct config_tree *tree, const char *path, const void *bytes, size_t size);

#endif
