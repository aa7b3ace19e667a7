/* The identity of a storage; see identity.h. */
#include "core/identity.h"

#include "atoll/storage/v1/storage.atl.h"

void storage_identity(const struct storage_definition *storage, const char *node,
                      char ret_id[ATL_DIGEST_SIZE])
{
    static const char *const keys[] = {"server",    "port",      "export",   "share",   "subdir", "volume",
                                       "datastore", "namespace", "monhost",  "fs-name", "pool",   "portal",
                                       "target",    "vgname",    "thinpool", "program"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const bool has_own_path = storage->path != NULL && storage_access_of(storage) != STORAGE_MOUNTED;
    atl_buf_printf(&text, "%s\n%s\n%s\n", storage->type_name, storage->shared ? "" : node,
                   has_own_path ? storage->path : "");
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        const char *value =
            atl_message_text(&atl_msg_storage_v1_Config, &storage_settings(storage)->base, keys[i], &arena);
        if (value != NULL)
            atl_buf_printf(&text, "%s %s\n", keys[i], value);
    }
    atl_digest(text.data, text.length, ret_id);
}
