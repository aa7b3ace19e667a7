/* Imports the SDN configuration as pending changes. Its gateways and DHCP would collide with the source's. */

#include "core/pve/planner.h"
#include "pure/formats/format.h"
#include "pure/formats/ip.h"
#include "pure/formats/json_read.h"

/* Moves the secret of an IPAM or DNS server from its entry to a file below priv/, where Atoll keeps it. */
static void move_secret(struct importer_import *import, struct config_entry *entry, const char *kind,
                        const char *key)
{
    const char *secret = config_entry_get(entry, key);
    const char *path = atl_arena_format(import->arena, "priv/sdn/%s-%s.%s", kind, entry->id, key);
    if (secret != NULL && config_tree_get(import->in.tree, path) == NULL)
        importer_put_text(import, path, secret);
    config_entry_set(entry, key, NULL);
}

static const char *adapt_entry(struct importer_import *import, struct config_entry *entry)
{
    const char *node = strrchr(entry->id, '_');
    if (strcmp(entry->doc->path, "sdn/ipams.cfg") == 0)
        move_secret(import, entry, "ipam", "token");
    if (strcmp(entry->doc->path, "sdn/dns.cfg") == 0)
        move_secret(import, entry, "dns", "key");
    if (atl_text_ends(entry->type, "_node") && node != NULL)
        config_entry_rename(entry, atl_arena_format(import->arena, "%.*s_%s", (int)(node - entry->id),
                                                    entry->id, importer_node(import, node + 1)));
    if (config_entry_get(entry, "peers") != NULL)
        importer_note(import, IMPORTER_WARNING, config_entry_number(entry, "peers"),
                      "'peers': check that the new nodes have these addresses");
    return NULL;
}

/* --- the addresses of the built-in IPAM --- */

struct subnet {
    const char *zone;
    const char *vnet;
    const char *prefix;
};

static void add_address(struct importer_import *import, const char *path, const char *details,
                        const char *vmid)
{
    const struct importer_guest *guest = atl_map_get(&import->guests, vmid);
    const char *address = strrchr(path, '/') + 1;
    if (config_tree_get(import->in.tree, path) != NULL) {
        importer_note(import, IMPORTER_KEEP, 0, "address %s, with the owner that it has here", address);
    } else if (vmid != NULL && (guest == NULL || guest->fate == IMPORTER_GUEST_TAKEN)) {
        importer_note(import, IMPORTER_SKIP, 0, "address %s: guest %s is not imported", address, vmid);
    } else {
        importer_put_text(import, path, details);
        importer_note(import, IMPORTER_ADD, 0, "address %s", address);
    }
}

static void read_address(struct importer_import *import, const struct subnet *subnet, const char *text,
                         json_object *data)
{
    struct atl_arena *arena = import->arena;
    const char *mac = atl_json_text(data, "mac");
    const char *expected = NULL;
    char address[ATL_IP_TEXT_MAX];
    struct atl_ip ip;
    if (atl_json_number(data, "gateway") != 0)
        return; /* the subnet reserves it */
    if (subnet->vnet == NULL || !atl_ip_from_text(text, strlen(text), &ip) ||
        (mac[0] != '\0' && !atl_format_matches("mac-addr", mac, strlen(mac), &expected))) {
        importer_note(import, IMPORTER_WARNING, 0,
                      "address %s is left out: it is malformed, or sdn/subnets.cfg lacks its subnet", text);
        return;
    }

    atl_ip_to_text(&ip, address);
    const char *vmid = atl_json_number(data, "vmid") > 0
                           ? atl_arena_format(arena, "%" PRId64, atl_json_number(data, "vmid"))
                           : NULL;
    add_address(import, atl_arena_format(arena, "sdn/addresses/%s/%s", subnet->zone, address),
                atl_arena_format(arena, "vnet=%s,prefix=%s,ipam=pve,node=%s,state=imported%s%s,%s%s\n",
                                 subnet->vnet, subnet->prefix, import->in.node, mac[0] != '\0' ? ",mac=" : "",
                                 mac, vmid != NULL ? "vmid=" : "manual=1", vmid ?: ""),
                vmid);
}

static void read_zone(struct importer_import *import, const struct config_doc *known, const char *zone,
                      json_object *subnets)
{
    json_object_object_foreach(subnets, network, data)
    {
        const int length = (int)strcspn(network, "/");
        struct subnet subnet = {.zone = zone, .prefix = network + length + (network[length] == '/')};
        json_object *addresses = atl_json_member(data, "ips", json_type_object);
        subnet.vnet =
            config_entry_get(config_doc_find(known, atl_arena_format(import->arena, "%s-%.*s-%s", zone,
                                                                     length, network, subnet.prefix)),
                             "vnet");
        if (addresses == NULL)
            continue;
        json_object_object_foreach(addresses, address, owner)
        {
            read_address(import, &subnet, address, owner);
        }
    }
}

static void read_ipam(struct importer_import *import, const struct importer_source_file *file)
{
    const char *text = importer_text(import, file);
    ATL_JSON_AT_EXIT json_object *top = atl_json_parse(text, strlen(text));
    json_object *zones = atl_json_member(top, "zones", json_type_object);
    if (top == NULL && text[0] != '\0')
        importer_note(import, IMPORTER_WARNING, 0,
                      "the file is not valid JSON, so the guests get new addresses");
    if (zones == NULL)
        return;

    const struct config_doc *known = importer_peek(import, "sdn/subnets.cfg");
    json_object_object_foreach(zones, zone, data)
    {
        if (atl_json_member(data, "subnets", json_type_object) != NULL)
            read_zone(import, known, zone, atl_json_get(data, "subnets"));
    }
}

/* Imports the addresses from an export of Atoll, which has a file for each. */
static void copy_addresses(struct importer_import *import)
{
    const struct importer_source_file *file = NULL;
    for (size_t at = 0; (file = importer_take_next(import, "sdn/addresses/*/*", &at)) != NULL;) {
        const char *text = atl_arena_strndup(import->arena, file->bytes, strcspn(file->bytes, "\r\n"));
        if (config_property_get(text, "state", import->arena) != NULL)
            text = config_property_replace(text, "state", "imported", import->arena);
        add_address(import, file->path, atl_arena_format(import->arena, "%s\n", text),
                    config_property_get(text, "vmid", import->arena));
    }
}

/*
 * True if an entry of the source is here, but not applied yet. A cancelled import leaves its entries pending,
 * so the next import has nothing to add, but must still apply them.
 */
static bool has_pending_entries(struct importer_import *import, const char *path)
{
    const char *name = path + strlen("sdn/");
    if (importer_skips(import, "sdn") ||
        config_words_have("ipams.cfg dns.cfg", name)) /* these are never pending */
        return false;

    const struct config_doc *theirs = importer_peek(import, path);
    const struct config_doc *ours = config_doc_load(import->in.tree, path, import->arena);
    const struct config_doc *running = config_doc_load(
        import->in.tree, atl_arena_format(import->arena, "sdn/running/%s", name), import->arena);
    for (size_t i = 0; i < theirs->count; i++) {
        const struct config_entry *entry = theirs->entries[i];
        if (entry->header != NULL && config_doc_find(ours, entry->id) != NULL &&
            config_doc_find(running, entry->id) == NULL)
            return true;
    }
    return false;
}

void importer_sdn(struct importer_import *import)
{
    static const char *const paths[] = {"sdn/ipams.cfg",      "sdn/dns.cfg",     "sdn/prefix-lists.cfg",
                                        "sdn/route-maps.cfg", "sdn/fabrics.cfg", "sdn/controllers.cfg",
                                        "sdn/zones.cfg",      "sdn/vnets.cfg",   "sdn/subnets.cfg"};
    const struct importer_source_file *addresses = importer_take(import, "sdn/pve-ipam-state.json");
    read_ipam(import, addresses ?: importer_take(import, "priv/ipam.db"));
    copy_addresses(import);
    for (size_t i = 0; i < ATL_COUNT(paths); i++)
        if (importer_merge(import, paths[i], adapt_entry) || has_pending_entries(import, paths[i]))
            config_holds_add(&import->holds, "sdn", "pending", NULL);

    /* A guest that moves starts at once, so it needs a vnet that is applied. */
    import->vnets = config_doc_load(
        import->in.tree, import->is_remote ? "sdn/running/vnets.cfg" : "sdn/vnets.cfg", import->arena);
}
