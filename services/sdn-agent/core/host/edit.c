/* Adds, changes and removes an interface; see edit.h. */
#include "core/host/edit.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/network/v1/network.atl.h"
#include "core/host/document.h"
#include "core/host/ovs_options.h"
#include "pure/base/big_endian.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/config/collection.h"

constexpr int VLAN_MAX = 4094;

struct editor {
    const struct sdn_host_config *config;
    const struct sdn_links *links;
    struct atl_arena *arena;
    struct sdn_document document;
    const char *name;
    const char *type;
    const struct sdn_iface *iface; /* before the change; NULL: it has no stanza */
    const Atoll__Network__V1__Settings *settings;
    struct sdn_name_list deleted;
};

/* The settings that only some types have. A NULL key means that code below writes the setting. */
static const struct typed_setting {
    const char *name;
    const char *types;
    const char *key;
} typed_settings[] = {
    {"bridge_ports", "bridge", NULL},
    {"bridge_vlan_aware", "bridge", NULL},
    {"bridge_vids", "bridge", NULL},
    {"slaves", "bond", NULL},
    {"bond_mode", "bond OVSBond", NULL},
    {"bond-primary", "bond", "bond-primary"},
    {"bond_xmit_hash_policy", "bond", "bond-xmit-hash-policy"},
    {"vlan-id", "vlan", NULL},
    {"vlan-raw-device", "vlan", NULL},
    {"ovs_bridge", "OVSPort OVSIntPort OVSBond", NULL},
    {"ovs_ports", "OVSBridge", NULL},
    {"ovs_bonds", "OVSBond", NULL},
    {"ovs_tag", "OVSPort OVSIntPort OVSBond", NULL},
    {"ovs_options", "OVSBridge OVSPort OVSIntPort OVSBond", NULL},
};

/* The names of the settings of one family. */
static const struct family_names {
    const char *method, *cidr, *address, *netmask, *gateway, *comments;
} family_names[ATL_IP_FAMILIES] = {
    {"method", "cidr", "address", "netmask", "gateway", "comments"},
    {"method6", "cidr6", "address6", "netmask6", "gateway6", "comments6"},
};

/* --- the request --- */

static bool is_type(const struct editor *editor, const char *type)
{
    return strcmp(editor->type, type) == 0;
}

static const char *get_text(const struct editor *editor, const char *name)
{
    return atl_message_text(&atl_msg_network_v1_Settings, &editor->settings->base, name, editor->arena);
}

/* Returns the new value of a setting, or NULL. */
static const char *get_value(const struct editor *editor, const char *name)
{
    const char *text = get_text(editor, name);
    return text != NULL && text[0] != '\0' ? text : NULL;
}

/* True if the request sets, empties or deletes the setting. */
static bool is_changed(const struct editor *editor, const char *name)
{
    return get_text(editor, name) != NULL || sdn_name_list_has(&editor->deleted, name);
}

static const char *get_old(const struct editor *editor, const char *key)
{
    return editor->iface != NULL ? sdn_iface_get(editor->iface, key) : NULL;
}

/* Returns a list with single spaces, or `empty`. */
static const char *get_list(const struct editor *editor, const char *name, const char *empty)
{
    const struct sdn_name_list list = sdn_name_list_read(get_value(editor, name), editor->arena);
    return list.count > 0 ? sdn_name_list_join(&list, " ", editor->arena) : empty;
}

static void set_key(struct editor *editor, const char *key, const char *value)
{
    sdn_document_set(&editor->document, editor->name, key, value);
}

static enum atl_code check_settings(const struct editor *editor, struct atl_error *err)
{
    for (size_t i = 0; i < editor->deleted.count; i++) {
        const char *name = editor->deleted.items[i];
        const struct atl_deletion deletion = {
            .name = name,
            .is_known = atl_message_field(&atl_msg_network_v1_Settings, name) != NULL,
            .is_required = strcmp(name, "type") == 0,
            .is_set = get_value(editor, name) != NULL};
        ATL_TRY(atl_deletion_check(deletion, err));
    }
    for (size_t i = 0; i < ATL_COUNT(typed_settings); i++) {
        const struct typed_setting *setting = &typed_settings[i];
        const struct sdn_name_list types = sdn_name_list_read(setting->types, editor->arena);
        const char *value = get_value(editor, setting->name);
        if (value != NULL && strcmp(value, "0") != 0 && !sdn_name_list_has(&types, editor->type))
            return atl_fail(err, ATL_E_INVALID, setting->name, "an interface of type %s has no setting %s",
                            editor->type, setting->name);
    }
    return ATL_OK;
}

/* --- addresses and comments --- */

/* ifupdown2 runs the file through a template engine, and joins a comment that ends in '\' with the next line.
 */
static bool is_plain_comment(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        const char next = at[1 + strspn(at + 1, " \t")];
        const bool is_control = ((unsigned char)*at < ' ' && *at != '\n' && *at != '\t') || *at == 0x7f;
        if (is_control || (*at == '\\' && (next == '\n' || next == '\0' || (unsigned char)next >= 0x80)))
            return false;
    }
    return strstr(text, "${") == NULL && strstr(text, "<%") == NULL && strstr(text, "</%") == NULL;
}

static enum atl_code edit_comments(struct editor *editor, enum atl_ip_family family, struct atl_error *err)
{
    const char *name = family_names[family].comments;
    const char *text = get_value(editor, name);
    if (text != NULL && !is_plain_comment(text))
        return atl_fail(
            err, ATL_E_INVALID, name,
            "a comment cannot contain control characters, '${', '<%%' or '</%%', or end a line with '\\', "
            "because ifup would interpret them");
    const size_t header = text != NULL ? sdn_document_provide(&editor->document, editor->name, family)
                                       : sdn_document_find(&editor->document, editor->name, family, 0);
    if (header != SDN_NO_LINE && is_changed(editor, name))
        sdn_document_set_comments(&editor->document, header, text ?: "");
    return ATL_OK;
}

/* *ret_cidr is NULL if the request has no address. */
static enum atl_code read_address(const struct editor *editor, const struct family_names *names,
                                  const char **ret_cidr, struct atl_error *err)
{
    const char *cidr = get_value(editor, names->cidr);
    const char *plain = get_value(editor, names->address);
    const char *field = cidr != NULL ? names->cidr : names->address;
    struct atl_cidr address;
    *ret_cidr = NULL;
    if (cidr == NULL && plain == NULL)
        return ATL_OK;
    if (cidr != NULL && plain != NULL)
        return atl_fail(err, ATL_E_INVALID, names->address, "give either %s or %s", names->cidr,
                        names->address);
    if (sdn_address_parse(cidr ?: plain, get_value(editor, names->netmask), &address, NULL) != ATL_OK)
        return atl_fail(
            err, ATL_E_INVALID, field,
            ATL_CODED("address-form", "expected an address and its network, such as 10.0.0.1/24"));
    if (address.family == ATL_IPV4 && address.prefix < 31) {
        const uint32_t hosts = UINT32_MAX >> address.prefix;
        const uint32_t host = (uint32_t)atl_big_endian_get(atl_cidr_bytes(&address), 4) & hosts;
        if (host == 0 || host == hosts)
            return atl_fail(
                err, ATL_E_INVALID, field,
                ATL_CODED("address-not-host",
                          "%s is the first or last address of its network, which no host can have"),
                address.text);
    }
    *ret_cidr = atl_arena_format(editor->arena, "%s/%u", address.text, address.prefix);
    return ATL_OK;
}

/* Leaves `address` and `netmask` lines alone that already say the same. */
static void write_address(struct editor *editor, enum atl_ip_family family, size_t header, const char *cidr)
{
    const struct sdn_stanza *old = editor->iface != NULL ? sdn_iface_stanza(editor->iface, family) : NULL;
    const char *text = old != NULL ? sdn_stanza_get(old, "address") : NULL;
    struct atl_cidr address;
    if (cidr != NULL && text != NULL &&
        sdn_address_parse(text, sdn_stanza_get(old, "netmask"), &address, NULL) == ATL_OK &&
        strcmp(cidr, atl_arena_format(editor->arena, "%s/%u", address.text, address.prefix)) == 0)
        return;
    sdn_document_set_option(&editor->document, header, "address", cidr);
    sdn_document_set_option(&editor->document, header, "netmask", NULL);
    sdn_document_set_option(&editor->document, header, "broadcast", NULL);
    sdn_document_set_option(&editor->document, header, "network", NULL);
}

/* Removes an inet6 stanza that the request has emptied. */
static void drop_empty_stanza(struct editor *editor, size_t header)
{
    struct sdn_document *document = &editor->document;
    if (sdn_document_stanza_end(document, header) != header + 1 ||
        sdn_document_find(document, editor->name, ATL_IPV4, 0) == SDN_NO_LINE)
        return;
    sdn_document_remove(document, header);
    if (header > 0 && document->lines[header - 1].kind == SDN_LINE_EMPTY &&
        (header == document->count || document->lines[header].kind == SDN_LINE_EMPTY))
        sdn_document_remove(document, header - 1);
}

static void write_method(struct editor *editor, enum atl_ip_family family, size_t header, const char *method)
{
    struct sdn_document *document = &editor->document;
    const struct sdn_stanza *old = editor->iface != NULL ? sdn_iface_stanza(editor->iface, family) : NULL;
    const bool has_address = sdn_document_find_option(document, header, "address") != SDN_NO_LINE;
    const bool was_static = old != NULL && strcmp(old->method, "static") == 0;
    if (method != NULL)
        sdn_document_set_method(document, header, method);
    if (method != NULL || has_address || !(was_static || is_changed(editor, family_names[family].method)))
        return;
    sdn_document_set_method(document, header, "manual");
    if (family == ATL_IPV6)
        drop_empty_stanza(editor, header);
}

static enum atl_code edit_family(struct editor *editor, enum atl_ip_family family, struct atl_error *err)
{
    const struct family_names *names = &family_names[family];
    const char *method = get_value(editor, names->method);
    const char *gateway = get_value(editor, names->gateway);
    const char *cidr = NULL;
    ATL_TRY(read_address(editor, names, &cidr, err));
    const bool is_dynamic = method != NULL && strcmp(method, "static") != 0;
    if (is_dynamic && cidr != NULL)
        return atl_fail(err, ATL_E_INVALID, names->method, "an address needs the method static");
    const bool needs_stanza =
        cidr != NULL || gateway != NULL || (method != NULL && strcmp(method, "manual") != 0);
    const size_t header = needs_stanza ? sdn_document_provide(&editor->document, editor->name, family)
                                       : sdn_document_find(&editor->document, editor->name, family, 0);
    if (header == SDN_NO_LINE)
        return ATL_OK;
    const bool changes_address =
        is_dynamic || is_changed(editor, names->cidr) || is_changed(editor, names->address);
    if (changes_address)
        write_address(editor, family, header, cidr);
    if (is_changed(editor, names->gateway) || (changes_address && cidr == NULL))
        sdn_document_set_option(&editor->document, header, "gateway", gateway);
    write_method(editor, family, header, cidr != NULL ? "static" : method);
    return ATL_OK;
}

/* --- Linux bridges, bonds and VLANs --- */

static bool is_vlan_range(const char *text)
{
    char *end = NULL;
    const unsigned long first = strtoul(text, &end, 10);
    const unsigned long last = *end == '-' ? strtoul(end + 1, NULL, 10) : first;
    return first >= 1 && first <= last && last <= VLAN_MAX;
}

static enum atl_code edit_bridge(struct editor *editor, struct atl_error *err)
{
    const struct sdn_name_list vids = sdn_name_list_read(get_value(editor, "bridge_vids"), editor->arena);
    const char *old = get_old(editor, "bridge-vlan-aware");
    const bool was_aware = old != NULL && sdn_word_is_yes(old);
    const bool is_aware =
        is_changed(editor, "bridge_vlan_aware") ? editor->settings->bridge_vlan_aware : was_aware;
    for (size_t i = 0; i < vids.count; i++) {
        if (!is_vlan_range(vids.items[i]))
            return atl_fail(err, ATL_E_INVALID, "bridge_vids",
                            ATL_CODED("vlan-range", "'%s' is not a VLAN or a range from 1 to %d"),
                            vids.items[i], VLAN_MAX);
    }
    if (vids.count > 0 && !is_aware && !is_changed(editor, "bridge_vlan_aware"))
        return atl_fail(err, ATL_E_INVALID, "bridge_vids",
                        "only a bridge with bridge_vlan_aware has a list of VLANs");
    if (editor->iface == NULL || is_changed(editor, "bridge_ports"))
        set_key(editor, "bridge-ports", get_list(editor, "bridge_ports", "none"));
    if (editor->iface == NULL) {
        set_key(editor, "bridge-stp", "off");
        set_key(editor, "bridge-fd", "0");
    }
    if (is_aware != was_aware)
        set_key(editor, "bridge-vlan-aware", is_aware ? "yes" : NULL);
    if (is_aware != was_aware || is_changed(editor, "bridge_vids"))
        set_key(editor, "bridge-vids", is_aware ? get_list(editor, "bridge_vids", "2-4094") : NULL);
    return ATL_OK;
}

static bool is_ovs_bond_mode(const char *mode)
{
    return strcmp(mode, "balance-slb") == 0 || atl_text_begins(mode, "lacp-");
}

static enum atl_code edit_bond(struct editor *editor, struct atl_error *err)
{
    const char *mode = get_value(editor, "bond_mode");
    const char *ports = get_list(editor, "slaves", NULL);
    if (mode != NULL && is_ovs_bond_mode(mode))
        return atl_fail(err, ATL_E_INVALID, "bond_mode", "only a bond of type OVSBond has the mode %s", mode);
    if (ports == NULL && (editor->iface == NULL || is_changed(editor, "slaves")))
        return atl_fail(err, ATL_E_INVALID, "slaves",
                        ATL_CODED("bond-needs-port", "a bond needs at least one port"));
    if (ports != NULL)
        set_key(editor, get_old(editor, "slaves") != NULL ? "slaves" : "bond-slaves", ports);
    if (editor->iface == NULL)
        set_key(editor, "bond-miimon", "100");
    if (is_changed(editor, "bond_mode"))
        set_key(editor, "bond-mode", mode);
    return ATL_OK;
}

/* The names eno1.10 and vlan10 give the tag, and the first also gives the parent. */
static const char *find_tag_in_name(const char *name)
{
    const char *dot = strrchr(name, '.');
    const char *tag = dot != NULL ? dot + 1 : "";
    if (dot == NULL && atl_text_begins(name, "vlan"))
        tag = name + 4;
    return tag[0] != '\0' && tag[strspn(tag, "0123456789")] == '\0' ? tag : NULL;
}

/* Writes a setting of a VLAN, unless the name gives it. */
static enum atl_code edit_vlan_key(struct editor *editor, const char *key, const char *in_name,
                                   struct atl_error *err)
{
    const char *value = is_changed(editor, key) ? get_value(editor, key) : get_old(editor, key);
    if (in_name != NULL && get_value(editor, key) != NULL && strcmp(value, in_name) != 0)
        return atl_fail(err, ATL_E_INVALID, key, "the name %s says that %s is %s", editor->name, key,
                        in_name);
    if (in_name == NULL && value == NULL)
        return atl_fail(err, ATL_E_INVALID, key, "the VLAN needs %s, or a name such as eno1.10", key);
    if (in_name == NULL)
        set_key(editor, key, value);
    return ATL_OK;
}

static enum atl_code edit_vlan(struct editor *editor, struct atl_error *err)
{
    const char *tag = find_tag_in_name(editor->name);
    if (tag != NULL && !is_vlan_range(tag))
        return atl_fail(err, ATL_E_INVALID, "iface",
                        ATL_CODED("vlan-tag-range", "the tag of a VLAN must be 1 to %d"), VLAN_MAX);
    ATL_TRY(
        edit_vlan_key(editor, "vlan-raw-device", sdn_host_parent(editor->name, NULL, editor->arena), err));
    return edit_vlan_key(editor, "vlan-id", tag, err);
}

/* --- Open vSwitch: a port and its bridge name each other --- */

static void list_ovs_port(struct editor *editor, const char *bridge, const char *port, bool is_member)
{
    const struct sdn_iface *iface = sdn_host_find(&editor->config->file, bridge);
    const struct sdn_name_list old =
        sdn_name_list_read(iface != NULL ? sdn_iface_get(iface, "ovs-ports") : NULL, editor->arena);
    struct sdn_name_list ports = {0};
    for (size_t i = 0; i < old.count; i++) {
        if (is_member || strcmp(old.items[i], port) != 0)
            sdn_name_list_add(&ports, old.items[i], editor->arena);
    }
    if (is_member)
        sdn_name_list_add(&ports, port, editor->arena);
    sdn_document_set(&editor->document, bridge, "ovs_ports",
                     ports.count > 0 ? sdn_name_list_join(&ports, " ", editor->arena) : NULL);
}

/* ifupdown starts the ports of a bridge through their line `allow-BRIDGE`. */
static void allow_ovs_port(struct editor *editor, const char *bridge, const char *port, bool is_member)
{
    sdn_document_set_class(&editor->document, port, atl_arena_format(editor->arena, "allow-%s", bridge),
                           is_member);
}

static enum atl_code join_ovs_bridge(struct editor *editor, const char *name, struct atl_error *err)
{
    const struct sdn_iface *port = sdn_host_find(&editor->config->file, name);
    if (port == NULL && sdn_links_find(editor->links, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, "ovs_ports",
                        ATL_CODED("no-such-port", "port %s of %s does not exist"), name, editor->name);
    ATL_TRY(sdn_host_require_main_file(editor->config, port, editor->arena, err));
    (void)sdn_document_provide(&editor->document, name, ATL_IP_FAMILIES);
    if (port == NULL || sdn_iface_get(port, "ovs-type") == NULL)
        sdn_document_set(&editor->document, name, "ovs_type", "OVSPort");
    sdn_document_set(&editor->document, name, "ovs_bridge", editor->name);
    allow_ovs_port(editor, editor->name, name, true);
    return ATL_OK;
}

/* A card becomes a plain interface again. Other ports cannot exist without their bridge. */
static enum atl_code leave_ovs_bridge(struct editor *editor, const char *name, struct atl_error *err)
{
    const struct sdn_iface *port = sdn_host_find(&editor->config->file, name);
    if (port != NULL && !sdn_host_is(port, "OVSPort"))
        return atl_fail(err, ATL_E_STATE, "ovs_ports", "%s exists only as a port of %s; remove it first",
                        name, editor->name);
    sdn_document_set(&editor->document, name, "ovs_type", NULL);
    sdn_document_set(&editor->document, name, "ovs_bridge", NULL);
    sdn_document_set(&editor->document, name, "ovs_options", NULL);
    allow_ovs_port(editor, editor->name, name, false);
    return sdn_host_require_main_file(editor->config, port, editor->arena, err);
}

static enum atl_code edit_ovs_ports(struct editor *editor, const char *text, struct atl_error *err)
{
    const struct sdn_name_list old = sdn_name_list_read(get_old(editor, "ovs-ports"), editor->arena);
    const struct sdn_name_list next = sdn_name_list_read(text, editor->arena);
    set_key(editor, "ovs_ports", text);
    for (size_t i = 0; i < old.count; i++)
        ATL_TRY(sdn_name_list_has(&next, old.items[i]) ? ATL_OK
                                                       : leave_ovs_bridge(editor, old.items[i], err));
    for (size_t i = 0; i < next.count; i++)
        ATL_TRY(sdn_name_list_has(&old, next.items[i]) ? ATL_OK
                                                       : join_ovs_bridge(editor, next.items[i], err));
    return ATL_OK;
}

/* Moves the interface from its bridge to another, or to none. */
static enum atl_code move_ovs_port(struct editor *editor, const char *bridge, struct atl_error *err)
{
    const char *const bridges[] = {get_old(editor, "ovs-bridge"), bridge};
    if (bridges[0] != NULL && bridge != NULL && strcmp(bridges[0], bridge) == 0)
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(bridges); i++) {
        if (bridges[i] == NULL)
            continue;
        ATL_TRY(sdn_host_require_main_file(editor->config, sdn_host_find(&editor->config->file, bridges[i]),
                                           editor->arena, err));
        list_ovs_port(editor, bridges[i], editor->name, i == 1);
        allow_ovs_port(editor, bridges[i], editor->name, i == 1);
    }
    set_key(editor, "ovs_bridge", bridge);
    return ATL_OK;
}

/* Keeps a line `ovs_extra` that says something else. */
static void write_ovs_options(struct editor *editor, const char *text)
{
    const bool has_other_extra =
        get_old(editor, "ovs-extra") != NULL && sdn_ovs_options_find(editor->iface, editor->arena) == NULL;
    if (!is_type(editor, "OVSBridge") || get_old(editor, "ovs-options") != NULL || has_other_extra)
        set_key(editor, "ovs_options", text);
    else
        set_key(editor, "ovs_extra",
                text != NULL ? atl_arena_format(editor->arena, "set bridge %s %s", editor->name, text)
                             : NULL);
}

static enum atl_code edit_ovs_options(struct editor *editor, struct atl_error *err)
{
    const char *text = get_value(editor, "ovs_options");
    const char *mode = get_value(editor, "bond_mode");
    const char *unsafe = text != NULL ? sdn_ovs_options_find_unsafe(text, editor->arena) : NULL;
    if (unsafe != NULL)
        return atl_fail(err, ATL_E_INVALID, "ovs_options", "'%.60s' is not a setting such as vlan_mode=trunk",
                        unsafe);
    if (mode != NULL && !is_ovs_bond_mode(mode) && strcmp(mode, "active-backup") != 0)
        return atl_fail(err, ATL_E_INVALID, "bond_mode", "Open vSwitch has no bond mode %s", mode);
    const struct sdn_ovs_options given = sdn_ovs_options_read(text, editor->arena);
    struct sdn_ovs_options options =
        sdn_ovs_options_read(sdn_ovs_options_find(editor->iface, editor->arena), editor->arena);
    const char *before = sdn_ovs_options_write(&options, editor->arena);
    if (is_changed(editor, "ovs_options"))
        options.others = given.others;
    if (is_changed(editor, "ovs_tag") || given.tag != NULL)
        options.tag = editor->settings->has_ovs_tag ? get_value(editor, "ovs_tag") : given.tag;
    if (is_changed(editor, "bond_mode") || given.bond_mode != NULL)
        options.bond_mode = mode ?: given.bond_mode;
    const char *after = sdn_ovs_options_write(&options, editor->arena);
    if (before == NULL || after == NULL || strcmp(before, after) != 0)
        write_ovs_options(editor, after);
    return ATL_OK;
}

static enum atl_code edit_ovs(struct editor *editor, struct atl_error *err)
{
    const bool is_new = get_old(editor, "ovs-type") == NULL;
    const char *bridge = get_value(editor, "ovs_bridge");
    enum atl_code code = ATL_OK;
    set_key(editor, "ovs_type", editor->type);
    if (is_type(editor, "OVSBond") && (is_new || is_changed(editor, "ovs_bonds"))) {
        if (sdn_name_list_read(get_value(editor, "ovs_bonds"), editor->arena).count < 2)
            return atl_fail(err, ATL_E_INVALID, "ovs_bonds",
                            "a bond of Open vSwitch needs at least two ports");
        set_key(editor, "ovs_bonds", get_list(editor, "ovs_bonds", NULL));
    }
    if (is_type(editor, "OVSBridge") && is_changed(editor, "ovs_ports"))
        code = edit_ovs_ports(editor, get_list(editor, "ovs_ports", NULL), err);
    if (!is_type(editor, "OVSBridge") && (is_new || is_changed(editor, "ovs_bridge")))
        code = bridge != NULL
                   ? move_ovs_port(editor, bridge, err)
                   : atl_fail(err, ATL_E_INVALID, "ovs_bridge", "a port of Open vSwitch needs a bridge");
    return code != ATL_OK ? code : edit_ovs_options(editor, err);
}

/* --- the interface --- */

static enum atl_code edit_by_type(struct editor *editor, struct atl_error *err)
{
    if (is_type(editor, "bridge"))
        return edit_bridge(editor, err);
    if (is_type(editor, "bond"))
        return edit_bond(editor, err);
    if (is_type(editor, "vlan"))
        return edit_vlan(editor, err);
    return atl_text_begins(editor->type, "OVS") ? edit_ovs(editor, err) : ATL_OK;
}

static void edit_autostart(struct editor *editor)
{
    const bool is_on = editor->settings->autostart;
    if (!is_changed(editor, "autostart") || is_on == (editor->iface != NULL && editor->iface->autostart))
        return;
    sdn_document_set_class(&editor->document, editor->name, "auto", is_on);
    sdn_document_set_class(&editor->document, editor->name, "allow-auto", false);
    sdn_document_set_class(&editor->document, editor->name, "allow-hotplug", false);
}

/* Returns the main file with the changes so far. It is empty if the text is too long. */
static const struct sdn_file *read_document(const struct editor *editor)
{
    struct sdn_file *file = atl_arena_new(editor->arena, struct sdn_file);
    const char *text = sdn_document_write(&editor->document);
    if (sdn_interfaces_read(text, strlen(text), editor->arena, file, NULL) != ATL_OK)
        *file = (struct sdn_file){0};
    return file;
}

static void start_bond_cards(struct editor *editor, const struct sdn_iface *bond)
{
    const struct sdn_name_list cards = sdn_host_ports(bond, editor->arena);
    for (size_t i = 0; i < cards.count; i++) {
        const char *name = cards.items[i];
        if (sdn_host_find(&editor->config->file, name) == NULL && sdn_links_find(editor->links, name) != NULL)
            (void)sdn_document_provide(&editor->document, name, ATL_IP_FAMILIES);
        sdn_document_set_class(&editor->document, name, "auto", true);
    }
}

/* At boot, ifupdown2 starts neither the ports of an Open vSwitch bridge nor the cards of a bond by itself. */
static void start_ovs_ports(struct editor *editor)
{
    const struct sdn_file *file = read_document(editor);
    const struct sdn_iface *own = sdn_host_find(file, editor->name);
    const char *owner = own != NULL ? sdn_iface_get(own, "ovs-bridge") : NULL;
    const struct sdn_iface *bridge = owner != NULL ? sdn_host_find(file, owner) : own;
    if (bridge == NULL || !sdn_host_is(bridge, "OVSBridge"))
        return;
    const bool toggles = bridge == own && editor->iface != NULL && editor->iface->autostart != own->autostart;
    const struct sdn_name_list ports = sdn_host_ports(bridge, editor->arena);
    for (size_t i = 0; i < ports.count; i++) {
        const struct sdn_iface *port = sdn_host_find(file, ports.items[i]);
        const struct sdn_iface *old = sdn_host_find(&editor->config->file, ports.items[i]);
        const bool joins = old == NULL || sdn_iface_get(old, "ovs-bridge") == NULL;
        if (port == NULL || (port != own && !joins && !toggles))
            continue;
        if ((joins || toggles) && (port != own || !is_changed(editor, "autostart")))
            sdn_document_set_class(&editor->document, port->name, "auto", bridge->autostart);
        sdn_document_start_before(&editor->document, bridge->name, port->name);
        if (sdn_host_is(port, "OVSBond") && bridge->autostart && (toggles || is_changed(editor, "ovs_bonds")))
            start_bond_cards(editor, port);
    }
}

/* ifupdown does not start the bond or VLAN below an interface by itself, so they must start earlier. */
static void start_lowers_first(struct editor *editor)
{
    const struct sdn_file *file = read_document(editor);
    struct sdn_name_list uppers = {0};
    const struct sdn_iface *top = sdn_host_find(file, editor->name);
    if (top != NULL && top->autostart)
        sdn_name_list_add(&uppers, editor->name, editor->arena);
    for (size_t i = 0; i < uppers.count; i++) {
        const struct sdn_name_list lowers =
            sdn_host_lowers(sdn_host_find(file, uppers.items[i]), editor->arena);
        for (size_t k = 0; k < lowers.count; k++) {
            const struct sdn_iface *lower = sdn_host_find(file, lowers.items[k]);
            if (!sdn_host_is_virtual(lower))
                continue;
            if (!lower->autostart)
                sdn_document_set_class(&editor->document, lower->name, "auto", true);
            sdn_document_start_before(&editor->document, lower->name, uppers.items[i]);
            sdn_name_list_add(&uppers, lower->name, editor->arena);
        }
    }
}

/* Changes the keys that the interface already has. */
static void edit_mtu(struct editor *editor)
{
    const bool has_ovs_key = editor->iface != NULL && sdn_iface_get(editor->iface, "ovs-mtu") != NULL;
    if (has_ovs_key)
        set_key(editor, "ovs_mtu", get_value(editor, "mtu"));
    if (!has_ovs_key || sdn_iface_get(editor->iface, "mtu") != NULL)
        set_key(editor, "mtu", get_value(editor, "mtu"));
}

static enum atl_code edit_settings(struct editor *editor, struct atl_error *err)
{
    enum atl_code code = check_settings(editor, err);
    (void)sdn_document_provide(&editor->document, editor->name, ATL_IP_FAMILIES);
    for (enum atl_ip_family family = 0; family < ATL_IP_FAMILIES && code == ATL_OK; family++) {
        code = edit_comments(editor, family, err);
        if (code == ATL_OK)
            code = edit_family(editor, family, err);
    }
    if (code == ATL_OK)
        code = edit_by_type(editor, err);
    if (code != ATL_OK)
        return code;
    for (size_t i = 0; i < ATL_COUNT(typed_settings); i++) {
        if (typed_settings[i].key != NULL && is_changed(editor, typed_settings[i].name))
            set_key(editor, typed_settings[i].key, get_value(editor, typed_settings[i].name));
    }
    if (is_changed(editor, "mtu"))
        edit_mtu(editor);
    edit_autostart(editor);
    start_ovs_ports(editor);
    start_lowers_first(editor);
    return ATL_OK;
}

static bool is_card_type(const char *type)
{
    return strcmp(type, "eth") == 0 || strcmp(type, "OVSPort") == 0 || strcmp(type, "unknown") == 0;
}

static enum atl_code check_new(const struct editor *editor, struct atl_error *err)
{
    const char *name = editor->name;
    const bool has_link = sdn_links_find(editor->links, name) != NULL;
    if (is_type(editor, "vnet") || is_type(editor, "fabric"))
        return atl_fail(err, ATL_E_INVALID, "type",
                        "a %s belongs to the cluster; create it below /cluster/sdn", editor->type);
    if (editor->iface != NULL || (has_link && !is_card_type(editor->type)))
        return atl_fail(err, ATL_E_EXISTS, "iface",
                        ATL_CODED("interface-exists", "interface '%s' already exists"), name);
    if (!sdn_name_ok(name, strlen(name)))
        return atl_fail(
            err, ATL_E_INVALID, "iface",
            ATL_CODED("interface-name-length", "the name of an interface has at most %d characters"),
            SDN_NAME_MAX - 1);
    if (is_type(editor, "alias") != (strchr(name, ':') != NULL))
        return atl_fail(err, ATL_E_INVALID, "iface",
                        "a name with ':', such as eno1:0, needs type=alias, and an alias needs such a name");
    if (strchr(name, '.') != NULL && !is_type(editor, "vlan"))
        return atl_fail(err, ATL_E_INVALID, "iface", "only a VLAN has a name with a dot");
    if (is_card_type(editor->type) && !has_link)
        return atl_fail(err, ATL_E_ABSENT, "iface",
                        ATL_CODED("no-such-card", "the node has no network card '%s'"), name);
    return ATL_OK;
}

static enum atl_code check_existing(const struct editor *editor, struct atl_error *err)
{
    const struct sdn_link *link = sdn_links_find(editor->links, editor->name);
    const char *type = sdn_show_type(editor->name, editor->iface, link);
    if (strcmp(editor->name, "lo") == 0 || (editor->iface == NULL && (link == NULL || !is_card_type(type))))
        return atl_fail(err, ATL_E_ABSENT, "iface",
                        ATL_CODED("no-such-interface", "interface '%s' does not exist"), editor->name);
    const bool joins_ovs = is_card_type(type) && is_type(editor, "OVSPort");
    if (!is_type(editor, type) && !joins_ovs && !(strcmp(type, "unknown") == 0 && is_type(editor, "eth")))
        return atl_fail(err, ATL_E_INVALID, "type",
                        "%s has the type %s; to change that, remove it and add it again", editor->name, type);
    return ATL_OK;
}

static enum atl_code remove_iface(struct editor *editor, struct atl_error *err)
{
    const struct sdn_file *file = &editor->config->file;
    struct sdn_name_list users = {0};
    if (editor->iface == NULL || strcmp(editor->name, "lo") == 0)
        return atl_fail(err, ATL_E_ABSENT, "iface",
                        ATL_CODED("no-such-interface", "interface '%s' does not exist"), editor->name);
    for (size_t i = 0; i < file->count; i++) {
        const struct sdn_name_list lowers = sdn_host_lowers(&file->ifaces[i], editor->arena);
        const bool is_released =
            sdn_host_is(editor->iface, "OVSBridge") && sdn_host_is(&file->ifaces[i], "OVSPort");
        if (sdn_name_list_has(&lowers, editor->name) && !is_released)
            sdn_name_list_add(&users, file->ifaces[i].name, editor->arena);
    }
    if (users.count > 0)
        return atl_fail(err, ATL_E_STATE, "iface",
                        ATL_CODED("interface-in-use", "cannot remove %s: it is used by %s"), editor->name,
                        sdn_name_list_join(&users, ", ", editor->arena));
    const enum atl_code code = sdn_host_is(editor->iface, "OVSBridge") ? edit_ovs_ports(editor, NULL, err)
                                                                       : move_ovs_port(editor, NULL, err);
    sdn_document_remove_iface(&editor->document, editor->name);
    return code;
}

enum atl_code sdn_host_require_main_file(const struct sdn_host_config *config, const struct sdn_iface *iface,
                                         struct atl_arena *arena, struct atl_error *err)
{
    if (iface == NULL)
        return ATL_OK;
    const struct sdn_document document = sdn_document_read(config->text, arena);
    size_t count = 0;
    for (size_t at = 0; (at = sdn_document_find(&document, iface->name, ATL_IP_FAMILIES, at)) != SDN_NO_LINE;
         at++)
        count++;
    if (count == iface->stanza_count)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "iface",
                    "%s is defined in %s, but Atoll changes only %s; move its stanza there", iface->name,
                    iface->stanzas[iface->stanza_count - 1].file, config->path);
}

enum atl_code sdn_host_edit(const struct sdn_host_config *config, const struct sdn_links *links,
                            const Atoll__Network__V1__StageInterface *request, struct atl_arena *arena,
                            const char **ret_text, struct atl_error *err)
{
    if (config->file.fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", config->file.fault);
    struct editor editor = {.config = config,
                            .links = links,
                            .arena = arena,
                            .document = sdn_document_read(config->text, arena),
                            .name = request->iface,
                            .type = request->settings != NULL ? request->settings->type : NULL,
                            .iface = sdn_host_find(&config->file, request->iface),
                            .settings = request->settings,
                            .deleted = sdn_name_list_read(request->delete_, arena)};
    const bool removes = strcmp(request->action, "remove") == 0;
    if (!removes && editor.type == NULL)
        return atl_fail(err, ATL_E_INVALID, "type", "the type of the interface is missing");
    if (!removes)
        ATL_TRY(strcmp(request->action, "add") == 0 ? check_new(&editor, err) : check_existing(&editor, err));
    ATL_TRY(sdn_host_require_main_file(config, editor.iface, arena, err));
    if (removes)
        ATL_TRY(remove_iface(&editor, err));
    else
        ATL_TRY(edit_settings(&editor, err));
    *ret_text = sdn_document_write(&editor.document);
    return ATL_OK;
}
