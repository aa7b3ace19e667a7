/* Interfaces for the API; see show.h. */
#include "core/show.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/network/v1/network.msg.h"
#include "core/host/ovs_options.h"
#include "core/option.h"
#include "pure/base/text.h"

static int name_to_link(const void *name, const void *link)
{
    return strcmp(name, (*(const struct sdn_link *const *)link)->name);
}

static int link_to_link(const void *a, const void *b)
{
    return name_to_link((*(const struct sdn_link *const *)a)->name, b);
}

void sdn_links_index(struct sdn_links *links, struct atl_arena *arena)
{
    links->by_name = atl_arena_array(arena, const struct sdn_link *, links->count + 1);
    for (size_t i = 0; i < links->count; i++)
        links->by_name[i] = &links->links[i];
    qsort(links->by_name, links->count, sizeof(void *), link_to_link);
}

const struct sdn_link *sdn_links_find(const struct sdn_links *links, const char *name)
{
    if (links->count == 0)
        return NULL;
    atl_assert(links->by_name != NULL);
    const struct sdn_link *const *found =
        bsearch(name, links->by_name, links->count, sizeof(void *), name_to_link);
    return found != NULL ? *found : NULL;
}

/* Settings with a dedicated API field. The others appear in `options`. */
static const char *const own_keys[] = {
    "address",         "netmask",     "gateway",   "broadcast",    "mtu",
    "bridge-ports",    "bridge-stp",  "bridge-fd", "bridge-vids",  "bridge-vlan-aware",
    "bond-slaves",     "slaves",      "bond-mode", "bond-primary", "bond-xmit-hash-policy",
    "vlan-raw-device", "vlan-id",     "ovs-type",  "ovs-ports",    "ovs-bridge",
    "ovs-bonds",       "ovs-options", "ovs-tag",   "ovs-mtu",
};

static bool has_api_field(const char *key)
{
    for (size_t i = 0; i < ATL_COUNT(own_keys); i++) {
        if (sdn_option_is(key, own_keys[i]))
            return true;
    }
    return false;
}

/* True for the usual names of network cards. */
static bool is_card_name(const char *name)
{
    static const char *const prefixes[] = {"eth", "en", "wl", "ib", "nic"};
    for (size_t i = 0; i < ATL_COUNT(prefixes); i++) {
        if (atl_text_begins(name, prefixes[i]))
            return true;
    }
    return false;
}

const char *sdn_show_type(const char *name, const struct sdn_iface *iface, const struct sdn_link *link)
{
    const char *ovs = iface != NULL ? sdn_iface_get(iface, "ovs-type") : NULL;
    if (ovs != NULL)
        return ovs;
    if (iface != NULL && sdn_iface_get(iface, "bridge-ports") != NULL)
        return "bridge";
    if (iface != NULL &&
        (sdn_iface_get(iface, "bond-slaves") != NULL || sdn_iface_get(iface, "slaves") != NULL))
        return "bond";
    if (strchr(name, ':') != NULL)
        return "alias";
    if (strchr(name, '.') != NULL || (iface != NULL && sdn_iface_get(iface, "vlan-raw-device") != NULL))
        return "vlan";
    if (link != NULL && strcmp(link->kind, "bridge") == 0)
        return "bridge";
    if ((link != NULL && link->physical) || is_card_name(name))
        return "eth";
    return "unknown";
}

static void show_addresses(Atoll__Network__V1__Interface *out, const struct sdn_stanza *stanza,
                           struct atl_arena *arena)
{
    struct atl_cidr address;
    const char *text = sdn_stanza_get(stanza, "address");
    bool six = stanza->family == ATL_IPV6;
    char *gateway = atl_arena_copy_text(arena, sdn_stanza_get(stanza, "gateway"));
    if (six)
        out->gateway6 = gateway;
    else
        out->gateway = gateway;
    if (text == NULL || sdn_address_parse(text, sdn_stanza_get(stanza, "netmask"), &address, NULL) != ATL_OK)
        return;
    char *cidr = atl_arena_format(arena, "%s/%u", address.text, address.prefix);
    if (six) {
        out->address6 = atl_arena_copy_text(arena, address.text);
        pb_network_interface_set_netmask6(out, address.prefix);
        out->cidr6 = cidr;
    } else {
        out->address = atl_arena_copy_text(arena, address.text);
        out->netmask = atl_arena_format(arena, "%u", address.prefix);
        out->cidr = cidr;
    }
}

static void show_options(Atoll__Network__V1__Interface *out, const struct sdn_stanza *stanza,
                         struct atl_arena *arena)
{
    char **lines = atl_arena_array(arena, char *, stanza->option_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < stanza->option_count; i++) {
        const struct sdn_option *option = &stanza->options[i];
        if (!has_api_field(option->key) && !sdn_option_is_secret(option->key))
            lines[count++] = atl_arena_format(arena, "%s%s%s", option->key,
                                              option->value[0] != '\0' ? " " : "", option->value);
    }
    if (stanza->family == ATL_IPV6) {
        out->options6 = lines;
        out->n_options6 = count;
    } else {
        out->options = lines;
        out->n_options = count;
    }
}

static void show_family(Atoll__Network__V1__Interface *out, const struct sdn_iface *iface,
                        enum atl_ip_family family, struct atl_arena *arena)
{
    const struct sdn_stanza *stanza = sdn_iface_stanza(iface, family);
    bool six = family == ATL_IPV6;
    char *method = atl_arena_copy_text(arena, stanza != NULL ? stanza->method : "manual");
    if (six)
        out->method6 = method;
    else
        out->method = method;
    if (stanza == NULL)
        return;
    out->families[out->n_families++] = atl_arena_copy_text(arena, six ? "inet6" : "inet");
    show_addresses(out, stanza, arena);
    show_options(out, stanza, arena);
    if (stanza->comments[0] != '\0') {
        if (six)
            out->comments6 = atl_arena_copy_text(arena, stanza->comments);
        else
            out->comments = atl_arena_copy_text(arena, stanza->comments);
    }
}

static bool number_of(const char *text, int64_t *ret_number)
{
    char *end = NULL;
    if (text == NULL || text[0] < '0' || text[0] > '9')
        return false;
    *ret_number = strtol(text, &end, 10);
    return *end == '\0';
}

static void show_bridge(Atoll__Network__V1__Interface *out, const struct sdn_iface *iface,
                        struct atl_arena *arena)
{
    const char *ports = sdn_iface_get(iface, "bridge-ports");
    const char *stp = sdn_iface_get(iface, "bridge-stp");
    const char *fd = sdn_iface_get(iface, "bridge-fd");
    const char *aware = sdn_iface_get(iface, "bridge-vlan-aware");
    out->bridge_ports = atl_arena_copy_text(arena, ports == NULL || strcmp(ports, "none") == 0 ? "" : ports);
    out->bridge_stp = atl_arena_copy_text(arena, stp ?: "off");
    out->bridge_fd = atl_arena_copy_text(arena, fd ?: "0");
    if (aware != NULL && sdn_word_is_yes(aware)) {
        const char *vids = sdn_iface_get(iface, "bridge-vids");
        pb_network_interface_set_bridge_vlan_aware(out, true);
        out->bridge_vids = atl_arena_copy_text(arena, vids ?: "2-4094");
    }
}

static void show_vlan(Atoll__Network__V1__Interface *out, const struct sdn_iface *iface,
                      struct atl_arena *arena)
{
    const char *raw = iface != NULL ? sdn_iface_get(iface, "vlan-raw-device") : NULL;
    const char *id = iface != NULL ? sdn_iface_get(iface, "vlan-id") : NULL;
    const char *dot = strrchr(out->iface, '.');
    if (raw == NULL && dot != NULL)
        raw = atl_arena_strndup(arena, out->iface, (size_t)(dot - out->iface));
    if (id == NULL && dot != NULL)
        id = dot + 1;
    if (id == NULL && atl_text_begins(out->iface, "vlan"))
        id = out->iface + 4;
    out->vlan_raw_device = atl_arena_copy_text(arena, raw);
    out->has_vlan_id = number_of(id, &out->vlan_id);
}

static bool flag_of(const struct sdn_iface *iface, const char *key, protobuf_c_boolean *ret_flag)
{
    const char *text = sdn_iface_get(iface, key);
    if (text == NULL || strchr(text, '=') != NULL) /* "eno1=off" is about one port of a bridge */
        return false;
    *ret_flag = sdn_word_is_yes(text);
    return true;
}

/* These are lines of `options` too. */
static void show_port(Atoll__Network__V1__Interface *out, const struct sdn_iface *iface,
                      struct atl_arena *arena)
{
    out->has_bridge_learning = flag_of(iface, "bridge-learning", &out->bridge_learning);
    out->has_bridge_arp_nd_suppress = flag_of(iface, "bridge-arp-nd-suppress", &out->bridge_arp_nd_suppress);
    out->has_bridge_multicast_flood = flag_of(iface, "bridge-multicast-flood", &out->bridge_multicast_flood);
    out->has_bridge_unicast_flood = flag_of(iface, "bridge-unicast-flood", &out->bridge_unicast_flood);
    out->has_bridge_access = number_of(sdn_iface_get(iface, "bridge-access"), &out->bridge_access);
    out->has_vxlan_id = number_of(sdn_iface_get(iface, "vxlan-id"), &out->vxlan_id);
    out->link_type = atl_arena_copy_text(arena, sdn_iface_get(iface, "link-type"));
    out->uplink_id = atl_arena_copy_text(arena, sdn_iface_get(iface, "uplink-id"));
    out->vlan_protocol = atl_arena_copy_text(arena, sdn_iface_get(iface, "vlan-protocol"));
    out->vxlan_local_tunnelip = atl_arena_copy_text(arena, sdn_iface_get(iface, "vxlan-local-tunnelip"));
    out->vxlan_physdev = atl_arena_copy_text(arena, sdn_iface_get(iface, "vxlan-physdev"));
    out->vxlan_svcnodeip = atl_arena_copy_text(arena, sdn_iface_get(iface, "vxlan-svcnodeip"));
}

static void show_others(Atoll__Network__V1__Interface *out, const struct sdn_iface *iface,
                        struct atl_arena *arena)
{
    const char *slaves = sdn_iface_get(iface, "bond-slaves");
    out->slaves = atl_arena_copy_text(arena, slaves ?: sdn_iface_get(iface, "slaves"));
    out->bond_mode = atl_arena_copy_text(arena, sdn_iface_get(iface, "bond-mode"));
    out->bond_primary = atl_arena_copy_text(arena, sdn_iface_get(iface, "bond-primary"));
    out->bond_xmit_hash_policy = atl_arena_copy_text(arena, sdn_iface_get(iface, "bond-xmit-hash-policy"));
    out->ovs_ports = atl_arena_copy_text(arena, sdn_iface_get(iface, "ovs-ports"));
    out->ovs_bridge = atl_arena_copy_text(arena, sdn_iface_get(iface, "ovs-bridge"));
    out->ovs_bonds = atl_arena_copy_text(arena, sdn_iface_get(iface, "ovs-bonds"));
    const struct sdn_ovs_options ovs = sdn_ovs_options_read(sdn_ovs_options_find(iface, arena), arena);
    out->ovs_options = atl_arena_copy_text(arena, ovs.others);
    out->has_ovs_tag = number_of(ovs.tag ?: sdn_iface_get(iface, "ovs-tag"), &out->ovs_tag);
    if (ovs.bond_mode != NULL)
        out->bond_mode = atl_arena_copy_text(arena, ovs.bond_mode);
    const struct sdn_option *mtu = sdn_iface_mtu(iface);
    out->has_mtu = mtu != NULL && number_of(mtu->value, &out->mtu);
}

static Atoll__Network__V1__Interface *show_interface(const char *name, const struct sdn_iface *iface,
                                                     const struct sdn_link *link, struct atl_arena *arena)
{
    auto out = pb_network_interface_new(arena);
    out->iface = atl_arena_copy_text(arena, name);
    out->type = atl_arena_copy_text(arena, sdn_show_type(name, iface, link));
    out->families = atl_arena_array(arena, char *, 2);
    out->has_exists = out->exists = link != NULL;
    out->has_active = out->active = link != NULL && link->up;
    if (iface != NULL && iface->described) {
        out->has_autostart = out->autostart = iface->autostart;
        show_family(out, iface, ATL_IPV4, arena);
        show_family(out, iface, ATL_IPV6, arena);
        show_others(out, iface, arena);
        show_port(out, iface, arena);
    } else {
        out->method = atl_arena_copy_text(arena, "manual");
        out->method6 = atl_arena_copy_text(arena, "manual");
        out->families[out->n_families++] = atl_arena_copy_text(arena, "inet");
    }
    if (strcmp(out->type, "bridge") == 0 && iface != NULL)
        show_bridge(out, iface, arena);
    if (strcmp(out->type, "vlan") == 0)
        show_vlan(out, iface, arena);
    return out;
}

static int by_name(const void *a, const void *b)
{
    const Atoll__Network__V1__Interface *const *left = a;
    const Atoll__Network__V1__Interface *const *right = b;
    return strcmp((*left)->iface, (*right)->iface);
}

void sdn_show(const struct sdn_file *file, const struct sdn_links *links, struct atl_arena *arena,
              Atoll__Network__V1__Interface ***ret_list, size_t *ret_count)
{
    Atoll__Network__V1__Interface **list =
        atl_arena_array(arena, Atoll__Network__V1__Interface *, file->count + links->count + 1);
    size_t count = 0;
    for (size_t i = 0; i < file->count; i++) {
        const struct sdn_iface *iface = &file->ifaces[i];
        const struct sdn_link *link = sdn_links_find(links, iface->name);
        if (strcmp(iface->name, "lo") != 0 && (iface->described || link != NULL))
            list[count++] = show_interface(iface->name, iface, link, arena);
    }
    size_t described = count;
    for (size_t i = 0; i < links->count; i++) {
        const struct sdn_link *link = &links->links[i];
        if (link->physical && sdn_file_find(file, link->name) == NULL)
            list[count++] = show_interface(link->name, NULL, link, arena);
    }
    if (count > described)
        qsort(list + described, count - described, sizeof *list, by_name);
    for (size_t i = 0; i < count; i++) {
        pb_network_interface_set_priority(list[i], (int64_t)i + 3);
    }
    *ret_list = list;
    *ret_count = count;
}

bool sdn_show_wants_vnets(const char *type)
{
    return type != NULL &&
           (strcmp(type, "any_bridge") == 0 || strcmp(type, "vnet") == 0 || strcmp(type, "include_sdn") == 0);
}

bool sdn_show_passes(const Atoll__Network__V1__Interface *interface, const char *type)
{
    if (type == NULL || strcmp(type, "include_sdn") == 0)
        return true;
    if (strcmp(type, "any_bridge") == 0 || strcmp(type, "any_local_bridge") == 0)
        return strcmp(interface->type, "bridge") == 0 || strcmp(interface->type, "OVSBridge") == 0;
    return strcmp(interface->type, type) == 0;
}
