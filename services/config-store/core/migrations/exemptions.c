/* Exempts the guests and zones whose traffic the separation of format 6 would cut. */
#include <stdlib.h>
#include <string.h>

#include "core/import/document.h"
#include "core/migrations/migrations.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/exemptions.h"
#include "pure/config/files.h"

constexpr int ZONE_NAME_MAX = 16;

/* The nodes ignore a zone with another name, and the file of exemptions could not hold that name. */
static bool is_zone_name(const char *name)
{
    const size_t length = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789");
    return length > 0 && length <= ZONE_NAME_MAX && name[length] == '\0';
}

/*
 * Exempts the zones with tunnels, because these learn their senders from packets or from FRR. A private
 * network has local-gateway and no peers, and was never meant to take packets from outside.
 */
static void exempt_zones(const struct config_tree *tree, const struct atl_list *exemptions,
                         struct atl_buf *lines, struct atl_arena *arena)
{
    const struct config_doc *zones = config_doc_load(tree, "sdn/running/zones.cfg", arena);
    for (size_t i = 0; i < zones->count; i++) {
        const struct config_entry *zone = zones->entries[i];
        const bool is_private =
            config_entry_is_on(zone, "local-gateway") && config_entry_get(zone, "peers") == NULL;
        if (config_words_have("vxlan evpn", zone->type) && !is_private && is_zone_name(zone->id))
            atl_exemptions_add_zone(exemptions, zone->id, lines);
    }
}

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
    exempt_zones(tree, &exemptions, &lines, &arena);
    if (lines.length > 0)
        config_ops_put_text(ops, ATL_EXEMPTIONS_FILE, atl_exemptions_extend(old, lines.data, &arena));
}
