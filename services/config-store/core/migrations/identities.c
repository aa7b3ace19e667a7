/* Gives an identity to each guest that was stored before release 0.3. */
#include "core/migrations/migrations.h"
#include "core/tree/guest_identities.h"

/* The store adds the identity to any file of a guest that is written. */
void config_migrate_identities(const struct config_tree *tree, struct config_ops *ops)
{
    for (size_t i = 0; i < tree->guest_count && ops->count < CONFIG_TXN_OPS_MAX; i++) {
        const struct config_file *file = tree->guests[i].file;
        if (config_guest_lacks_identity(file))
            config_ops_put(ops, file->path, file->bytes, file->size);
    }
}
