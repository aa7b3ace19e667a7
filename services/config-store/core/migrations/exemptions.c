/* Exempts the guests whose VLANs or bridged frames the separation of format 6 would cut. */
#include <stdlib.h>
#include <string.h>

#include "core/migrations/migrations.h"
#include "pure/exemptions.h"
#include "pure/files.h"
#include "pure/guest_identity.h"

void config_migrate_exemptions(const struct config_tree *tree, struct config_ops *ops)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const char *users = config_tree_text(tree, "user.cfg");
    const char *old = config_tree_text(tree, ATL_EXEMPTIONS_FILE);
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), &arena, NULL);
    const struct atl_list exemptions = atl_exemptions_read(old, &arena);
    for (const struct config_guest *one = tree->guests; one < tree->guests + tree->guest_count; one++) {
        ATL_FREE_AT_EXIT char *plain = atl_file_plain(one->file->path, one->file->bytes, one->file->size);
        const struct atl_exempt_guest guest = {
            .plain = plain,
            .identity = atl_guest_identity_read(one->file->bytes, one->file->size, one->vmid, &arena),
            .vmid = one->vmid,
            .acl = acl};
        atl_exemptions_add_needed(&exemptions, &guest, &lines);
    }
    if (lines.length > 0)
        config_ops_put_text(ops, ATL_EXEMPTIONS_FILE, atl_exemptions_extend(old, lines.data, &arena));
}
