/* Keeps text in other encodings than UTF-8 out of the files that Atoll parses. Pure. */
#ifndef CONFIG_CORE_TREE_ENCODING_H
#define CONFIG_CORE_TREE_ENCODING_H

#include "core/tree/tree.h"

/* Checks the files that a user's transaction writes or renames. Errors: ATL_E_INVALID for "encoding", with
 * the way to convert. */
enum atl_code config_txn_check_encoding(const struct config_tree *tree, const struct config_txn *txn,
                                        struct atl_error *err);

#endif
