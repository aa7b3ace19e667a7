/* Conflicts between interfaces; see check.h. */
#include "core/host/check.h"

#include <stdlib.h>
#include <string.h>

#include "core/option.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int CONFLICTS_MAX = 1024;
constexpr int DEFAULT_MTU = 1500;

/* A port, an address or a gateway that only one interface can have. */
struct claim {
    const char *what;
    const char *owner;
};

struct checker {
    const struct sdn_file *before;
    const struct sdn_file *file;
    const struct sdn_links *links;
    struct atl_arena *arena;
    const struct sdn_iface *iface; /* the one being checked */
    struct claim *claims;
    size_t claim_count;
    size_t claim_capacity;
    struct sdn_host_conflict *conflicts;
    size_t count;
};

/* Without an option, the conflict points at the interface. */
static void add_conflict(struct checker *checker, const struct sdn_option *option, const char *field,
                         const char *word, const char *text)
{
    if (checker->count == CONFLICTS_MAX)
        return;
    checker->conflicts[checker->count++] = (struct sdn_host_conflict){
        .field = field,
        .text = text,
        .located =
            sdn_fault_text(option != NULL ? option->file : checker->iface->file,
                           option != NULL ? option->line : checker->iface->line, word, text, checker->arena)};
}

/* Returns the other interface that has made the claim, or NULL. */
static const char *make_claim(struct checker *checker, const char *kind, const char *value)
{
    const char *what = atl_arena_format(checker->arena, "%s %s", kind, value);
    for (size_t i = 0; i < checker->claim_count; i++) {
        if (strcmp(checker->claims[i].what, what) == 0)
            return checker->claims[i].owner != checker->iface->name ? checker->claims[i].owner : NULL;
    }
    ATL_APPEND(checker->arena, checker->claims, checker->claim_count, &checker->claim_capacity,
               (struct claim){what, checker->iface->name});
    return NULL;
}

/* The kernel still has the links that the change removes. */
static bool is_known(const struct checker *checker, const char *name)
{
    return sdn_host_find(checker->file, name) != NULL ||
           (sdn_links_find(checker->links, name) != NULL &&
            !sdn_host_is_virtual(sdn_host_find(checker->before, name)));
}

static const char *ports_field(const struct sdn_iface *iface)
{
    if (sdn_host_is(iface, "bridge"))
        return "bridge_ports";
    if (sdn_host_is(iface, "bond"))
        return "slaves";
    return sdn_host_is(iface, "OVSBond") ? "ovs_bonds" : "ovs_ports";
}

/* Returns why the interface cannot have this port, or NULL. */
static const char *check_port(struct checker *checker, const char *name)
{
    struct atl_arena *arena = checker->arena;
    const char *owner = checker->iface->name;
    const struct sdn_iface *port = sdn_host_find(checker->file, name);
    const char *parent = sdn_host_parent(name, NULL, arena);
    const char *other = make_claim(checker, "port", name);
    if (!is_known(checker, name) && (parent == NULL || !is_known(checker, parent)))
        return atl_arena_format(arena, "port %s of %s does not exist", name, owner);
    if (other != NULL)
        return atl_arena_format(arena, "%s cannot be a port of both %s and %s", name, other, owner);
    if (sdn_host_is(port, "bridge") || sdn_host_is(port, "OVSBridge") || strchr(name, ':') != NULL)
        return atl_arena_format(arena, "%s cannot be a port of %s, because it is a bridge or an alias", name,
                                owner);
    if (port != NULL && sdn_host_has_address(port) && !sdn_host_is(port, "OVSIntPort"))
        return atl_arena_format(arena,
                                "%s cannot have an address while it is a port of %s; move the address to %s",
                                name, owner, owner);
    return NULL;
}

static void check_ports(struct checker *checker)
{
    const struct sdn_iface *iface = checker->iface;
    const struct sdn_name_list ports = sdn_host_ports(iface, checker->arena);
    for (size_t i = 0; i < ports.count; i++) {
        const char *text = check_port(checker, ports.items[i]);
        if (text != NULL)
            add_conflict(checker, sdn_host_ports_option(iface), ports_field(iface), ports.items[i], text);
    }
    const struct sdn_option *primary = sdn_iface_option(iface, "bond-primary");
    if (primary != NULL && ports.count > 0 && !sdn_name_list_has(&ports, primary->value))
        add_conflict(checker, primary, "bond-primary", primary->value,
                     atl_arena_format(checker->arena, "%s is not a port of %s", primary->value, iface->name));
    const struct sdn_option *bridge = sdn_iface_option(iface, "ovs-bridge");
    if (bridge != NULL && !sdn_host_is(sdn_host_find(checker->file, bridge->value), "OVSBridge"))
        add_conflict(checker, bridge, "ovs_bridge", bridge->value,
                     atl_arena_format(checker->arena,
                                      "%s needs the Open vSwitch bridge %s, which does not exist",
                                      iface->name, bridge->value));
}

/* Returns 0 if only the kernel can tell. A bridge and a bond can take the MTU of their ports. */
static unsigned long find_mtu(const struct checker *checker, const char *name)
{
    const struct sdn_iface *iface = sdn_host_find(checker->file, name);
    const struct sdn_link *link = sdn_links_find(checker->links, name);
    const struct sdn_option *mtu = iface != NULL ? sdn_iface_mtu(iface) : NULL;
    if (mtu != NULL)
        return strtoul(mtu->value, NULL, 10);
    if (sdn_host_is_virtual(iface))
        return 0;
    return link != NULL ? link->mtu : DEFAULT_MTU;
}

static void check_parent(struct checker *checker)
{
    const struct sdn_iface *iface = checker->iface;
    const char *parent = sdn_host_parent(iface->name, iface, checker->arena);
    const struct sdn_option *mtu = sdn_iface_mtu(iface);
    if (parent == NULL)
        return;
    const unsigned long limit = find_mtu(checker, parent);
    if (!is_known(checker, parent))
        add_conflict(checker, sdn_iface_option(iface, "vlan-raw-device"), "vlan-raw-device", parent,
                     atl_arena_format(checker->arena, "parent %s of %s does not exist", parent, iface->name));
    else if (mtu != NULL && limit != 0 && strtoul(mtu->value, NULL, 10) > limit)
        add_conflict(checker, mtu, "mtu", mtu->value,
                     atl_arena_format(checker->arena,
                                      "the MTU of %s exceeds that of its parent %s, which is %lu",
                                      iface->name, parent, limit));
}

/* Walks down level by level, so that a file with many loops stays cheap. */
static void check_lowers(struct checker *checker)
{
    const struct sdn_iface *iface = checker->iface;
    struct sdn_name_list below = sdn_host_lowers(iface, checker->arena);
    const size_t direct = below.count;
    for (size_t i = 0; i < below.count && below.count < SDN_IFACES_MAX; i++) {
        const struct sdn_iface *lower = sdn_host_find(checker->file, below.items[i]);
        if (lower == NULL)
            continue;
        if (i < direct && iface->autostart && !lower->autostart && sdn_host_is_virtual(lower))
            add_conflict(checker, NULL, "autostart", iface->name,
                         atl_arena_format(checker->arena, "%s starts at boot, but needs %s, which does not",
                                          iface->name, lower->name));
        const struct sdn_name_list next = sdn_host_lowers(lower, checker->arena);
        for (size_t k = 0; k < next.count; k++)
            sdn_name_list_add(&below, next.items[k], checker->arena);
    }
    if (sdn_name_list_has(&below, iface->name))
        add_conflict(checker, sdn_host_ports_option(iface), "iface", iface->name,
                     atl_arena_format(checker->arena, "%s is its own port or parent", iface->name));
}

static void check_stanza(struct checker *checker, const struct sdn_stanza *stanza)
{
    const struct sdn_iface *iface = checker->iface;
    const bool is_six = stanza->family == ATL_IPV6;
    const char *gateway = sdn_stanza_get(stanza, "gateway");
    const bool has_address = sdn_stanza_get(stanza, "address") != NULL;
    if (!has_address && strcmp(stanza->method, "static") == 0)
        add_conflict(
            checker, NULL, is_six ? "cidr6" : "cidr", iface->name,
            atl_arena_format(checker->arena, "%s has the method static, but no address", iface->name));
    if (gateway == NULL)
        return;
    const char *field = is_six ? "gateway6" : "gateway";
    const char *metric = sdn_stanza_get(stanza, "metric");
    const char *vrf = sdn_iface_get(iface, "vrf");
    const char *other =
        make_claim(checker, field, atl_arena_format(checker->arena, "%s %s", metric ?: "", vrf ?: ""));
    if (!has_address)
        add_conflict(
            checker, sdn_iface_option(iface, "gateway"), field, gateway,
            atl_arena_format(checker->arena, "%s has a gateway, but no static address", iface->name));
    else if (other != NULL)
        add_conflict(checker, sdn_iface_option(iface, "gateway"), field, gateway,
                     atl_arena_format(checker->arena, "%s and %s cannot both have the default gateway", other,
                                      iface->name));
}

static void check_addresses(struct checker *checker)
{
    size_t count = 0;
    const struct atl_cidr *addresses = sdn_host_addresses(checker->iface, checker->arena, &count);
    for (size_t i = 0; i < count; i++) {
        const bool is_link_local = atl_text_begins(addresses[i].text, "fe80:");
        const char *other = is_link_local ? NULL : make_claim(checker, "address", addresses[i].text);
        if (other != NULL)
            add_conflict(checker, sdn_iface_option(checker->iface, "address"),
                         addresses[i].family == ATL_IPV6 ? "cidr6" : "cidr", addresses[i].text,
                         atl_arena_format(checker->arena, "%s and %s cannot both have the address %s", other,
                                          checker->iface->name, addresses[i].text));
    }
    for (size_t i = 0; i < checker->iface->stanza_count; i++)
        check_stanza(checker, &checker->iface->stanzas[i]);
}

static struct checker check_file(const struct sdn_file *before, const struct sdn_file *file,
                                 const struct sdn_links *links, struct atl_arena *arena)
{
    struct checker checker = {.before = before,
                              .file = file,
                              .links = links,
                              .arena = arena,
                              .conflicts = atl_arena_array(arena, struct sdn_host_conflict, CONFLICTS_MAX)};
    for (size_t i = 0; i < file->count; i++) {
        checker.iface = &file->ifaces[i];
        if (!checker.iface->described)
            continue;
        check_ports(&checker);
        check_parent(&checker);
        check_lowers(&checker);
        check_addresses(&checker);
    }
    return checker;
}

const struct sdn_host_conflict *sdn_host_check(const struct sdn_file *before, const struct sdn_file *after,
                                               const struct sdn_links *links, struct atl_arena *arena)
{
    const struct checker old = check_file(before, before, links, arena);
    const struct checker next = check_file(before, after, links, arena);
    for (size_t i = 0; i < next.count; i++) {
        size_t k = 0;
        while (k < old.count && strcmp(old.conflicts[k].text, next.conflicts[i].text) != 0)
            k++;
        if (k == old.count)
            return &next.conflicts[i];
    }
    return NULL;
}
