/* Exempts the imported guests whose traffic the separation of tenants would cut. */
#include "pure/config/exemptions.h"

#include <stdlib.h>
#include <string.h>

#include "core/pve/planner.h"
#include "core/tree/ops.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/files.h"
#include "pure/formats/digest.h"

/* A guest from Proxmox VE has no identity yet. It gets one from its file, so that each plan names the same.
 */
static const char *choose_identity(const struct importer_import *import, const struct importer_guest *guest,
                                   const char *text)
{
    char digest[ATL_DIGEST_SIZE];
    const char *own = atl_guest_identity_read(text, strlen(text), guest->old.vmid, import->arena);
    const char *source = atl_arena_format(import->arena, "%s\n%s", guest->file->path, text);
    atl_digest(source, strlen(source), digest);
    return own ?: atl_arena_strndup(import->arena, digest, ATL_GUEST_IDENTITY_SIZE - 1);
}

void importer_exempt_guests(struct importer_import *import)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const char *users = config_doc_write(importer_peek(import, "user.cfg"));
    const char *old = config_tree_text(import->in.tree, ATL_EXEMPTIONS_FILE);
    const struct atl_acl *acl = atl_acl_parse(users, strlen(users), import->arena, NULL);
    const struct atl_list exemptions = atl_exemptions_read(old, import->arena);
    for (size_t i = 0; i < import->guests.count; i++) {
        struct importer_guest *guest = import->guests.items[i].value;
        const size_t length = lines.length;
        if (guest->fate != IMPORTER_GUEST_NEW)
            continue;
        const char *text = importer_guest_text(import, guest);
        ATL_FREE_AT_EXIT char *plain = atl_file_plain(guest->file->path, text, strlen(text));
        const struct atl_exempt_guest exempt = {.plain = plain,
                                                .identity = choose_identity(import, guest, text),
                                                .vmid = guest->old.vmid,
                                                .acl = acl};
        atl_exemptions_add_needed(&exemptions, &exempt, &lines);
        if (lines.length == length && !atl_exemptions_have(&exemptions, ATL_EXEMPT_VLANS, exempt.identity) &&
            !atl_exemptions_have(&exemptions, ATL_EXEMPT_MACS, exempt.identity))
            continue;
        guest->identity = exempt.identity;
    }
    if (lines.length == 0)
        return;
    importer_focus(import, NULL);
    importer_note(import, IMPORTER_CHANGE, 0,
                  ATL_EXEMPTIONS_FILE " lets the guests keep the VLANs that they have on the source");
    importer_put_text(import, ATL_EXEMPTIONS_FILE, atl_exemptions_extend(old, lines.data, import->arena));
}
