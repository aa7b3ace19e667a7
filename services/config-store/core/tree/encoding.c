/* Refuses text that is not UTF-8; see encoding.h. */
#include "core/tree/encoding.h"

#include "pure/config/file_kinds.h"
#include "pure/formats/lines.h"

static enum atl_code check_file(const char *path, const void *bytes, size_t size, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena, .file = path};
    if (!atl_file_must_be_utf8(path) || atl_text_is_utf8(bytes, size, &warnings))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "encoding", "%s", warnings.items[0].text);
}

/* An editor writes a file under another name, and then renames it. */
enum atl_code config_txn_check_encoding(const struct config_tree *tree, const struct config_txn *txn,
                                        struct atl_error *err)
{
    for (const struct config_op *op = txn->ops; op < txn->ops + txn->op_count; op++) {
        const struct config_file *renamed =
            op->kind == CONFIG_RENAME && op->to != NULL ? config_tree_get(tree, op->path) : NULL;
        if (op->kind == CONFIG_PUT)
            ATL_TRY(check_file(op->path, op->bytes, op->size, err));
        if (renamed != NULL)
            ATL_TRY(check_file(op->to, renamed->bytes, renamed->size, err));
    }
    return ATL_OK;
}
