/* Collects changes, and divides them into transactions. */
#include "core/tree/ops.h"

#include "pure/base/array.h"

void config_ops_put(struct config_ops *ops, const char *path, const void *bytes, size_t size)
{
    const struct config_op put = {.kind = CONFIG_PUT,
                                  .path = atl_arena_strdup(ops->arena, path),
                                  .bytes = atl_arena_copy(ops->arena, size > 0 ? bytes : "", size ?: 1),
                                  .size = size};
    ATL_PUSH(ops->arena, ops, put);
}

void config_ops_put_text(struct config_ops *ops, const char *path, const char *text)
{
    config_ops_put(ops, path, text, strlen(text));
}

void config_ops_delete(struct config_ops *ops, const char *path)
{
    ATL_PUSH(ops->arena, ops,
             (struct config_op){.kind = CONFIG_DELETE, .path = atl_arena_strdup(ops->arena, path)});
}

struct config_txn config_ops_txn(const struct config_ops *ops, size_t from)
{
    /* The store adds identities and copies of keys, so half of a transaction stays free. */
    constexpr int OPS_MAX = CONFIG_TXN_OPS_MAX / 2;
    constexpr int BYTES_MAX = CONFIG_TXN_BYTES_MAX / 2;
    atl_assert(from < ops->count);
    struct config_txn txn = {.ops = &ops->items[from], .op_count = 1};
    size_t bytes = txn.ops[0].size;
    while (from + txn.op_count < ops->count && txn.op_count < OPS_MAX &&
           bytes + txn.ops[txn.op_count].size <= BYTES_MAX)
        bytes += txn.ops[txn.op_count++].size;
    return txn;
}

enum atl_code config_ops_apply(const struct config_ops *ops, struct config_tree *tree, struct atl_error *err)
{
    struct config_batch batch = {0};
    enum atl_code code = ATL_OK;
    for (size_t at = 0; at < ops->count && code == ATL_OK;) {
        const struct config_txn txn = config_ops_txn(ops, at);
        code = config_tree_apply(tree, &txn, &batch, err);
        config_batch_commit(&batch);
        at += txn.op_count;
    }
    config_batch_done(&batch);
    return code;
}

struct config_compare config_tree_unchanged(const struct config_tree *tree, const char *path)
{
    const struct config_file *file = config_tree_get(tree, path);
    if (file == NULL)
        return (struct config_compare){.kind = CONFIG_ABSENT, .path = path};
    return (struct config_compare){
        .kind = CONFIG_AT_REVISION, .path = path, .epoch = tree->epoch, .number = file->number};
}

const char *config_tree_text(const struct config_tree *tree, const char *path)
{
    const struct config_file *file = config_tree_get(tree, path);
    return file != NULL ? (const char *)file->bytes : "";
}

bool config_tree_has(const struct config_tree *tree, const char *path, const void *bytes, size_t size)
{
    const struct config_file *file = config_tree_get(tree, path);
    return file != NULL && file->size == size && memcmp(file->bytes, bytes, size) == 0;
}
