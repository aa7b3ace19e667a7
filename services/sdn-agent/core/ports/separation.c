/* Compiles the rules that separate guests; see separation.h. */
#include "core/ports/separation.h"

#include <string.h>

#include "pure/base/fnv.h"
#include "pure/base/map.h"

#define GUESTS_TABLE "bridge atoll_guests"
constexpr int ANY_VLAN = SDN_VLAN_MAX + 1;

const char sdn_separation_removal[] = "add table " GUESTS_TABLE "\ndelete table " GUESTS_TABLE "\n";

/* The kernel takes the first tag out of a frame, so `meta protocol` finds a second one. VLAN 0 is no VLAN. */
static const char separation_frame[] =
    "table " GUESTS_TABLE " {\n"
    "  set untagged { type ifname; }\n"
    "  set own { type ifname . ether_addr; }\n"
    "  map senders { type ifname : verdict; }\n"
    "  chain tags {\n"
    "    meta protocol { 0x8100, 0x88a8 } drop\n"
    "    @ll,96,16 { 0x8100, 0x88a8 } @ll,112,16 & 0xfff != 0 drop\n"
    "  }\n"
    "  chain arrive {\n"
    "    type filter hook prerouting priority -385;\n"
    "    iifname @untagged jump tags\n"
    "    iifname . ether saddr @own accept\n"
    "    iifname vmap @senders\n"
    "  }\n"
    "  chain leave { type filter hook postrouting priority 385; oifname @untagged jump tags; }\n"
    "}\n";

static const char *name_segment(const char *bridge, uint32_t tag, struct atl_arena *arena)
{
    return atl_arena_format(arena, "macs_%016" PRIx64 "_%" PRIu32, atl_fnv64_text(ATL_FNV64_INIT, bridge),
                            tag);
}

static const char *name_owner(uint32_t vmid, const char *bridge, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu32 " %s", vmid, bridge);
}

static void add_own_mac(struct sdn_separation *all, const char *port, const uint8_t *mac,
                        struct atl_arena *arena)
{
    atl_list_append(&all->elements,
                    atl_arena_format(arena, "own { \"%s\" . %s }", port, sdn_mac_to_text(mac, arena)), arena);
}

/* `owners` gets the names of the ports, by guest and bridge. */
static void separate_port(struct sdn_separation *all, const struct sdn_separated_port *one,
                          struct atl_map *owners, struct atl_arena *arena)
{
    const struct sdn_port *port = one->port;
    uint8_t mac[SDN_MAC_BYTES];
    if (port->is_untagged)
        atl_list_append(&all->elements, atl_arena_format(arena, "untagged { \"%s\" }", port->name), arena);
    if (one->is_exempt || port->bridge[0] == '\0' || !sdn_mac_from_text(port->mac, mac))
        return;
    const char *segment = name_segment(port->bridge, port->trunks != NULL ? ANY_VLAN : port->tag, arena);
    atl_list_add(&all->segments, segment, arena);
    atl_list_append(&all->elements,
                    atl_arena_format(arena, "senders { \"%s\" : goto %s }", port->name, segment), arena);
    add_own_mac(all, port->name, mac, arena);

    const char *owner = name_owner(port->vmid, port->bridge, arena);
    if (atl_map_get(owners, owner) == NULL)
        atl_map_put(owners, owner, atl_arena_new(arena, struct atl_list), arena);
    atl_list_append(atl_map_get(owners, owner), port->name, arena);
}

/* A bond in a guest sends with the address of another of its interfaces. */
static void separate_nic(struct sdn_separation *all, const struct sdn_guest_nic *nic,
                         const struct atl_map *owners, struct atl_arena *arena)
{
    const char *const segments[] = {name_segment(nic->bridge, nic->tag, arena),
                                    name_segment(nic->bridge, ANY_VLAN, arena)};
    const struct atl_list *ports = atl_map_get(owners, name_owner(nic->vmid, nic->bridge, arena));
    for (size_t i = 0; i < ATL_COUNT(segments); i++)
        if (atl_list_has(&all->segments, segments[i]))
            atl_list_append(
                &all->elements,
                atl_arena_format(arena, "%s { %s }", segments[i], sdn_mac_to_text(nic->mac, arena)), arena);
    for (size_t i = 0; ports != NULL && i < ports->count; i++)
        add_own_mac(all, ports->items[i], nic->mac, arena);
}

struct sdn_separation sdn_separation_compile(const struct sdn_separated_port *ports, size_t count,
                                             const struct sdn_guest_nics *nics, struct atl_arena *arena)
{
    struct sdn_separation all = {0};
    struct atl_map owners = {0};
    for (size_t i = 0; i < count; i++)
        separate_port(&all, &ports[i], &owners, arena);
    for (size_t i = 0; i < nics->count && all.segments.count > 0; i++)
        if (nics->items[i].has_mac && !nics->items[i].is_template)
            separate_nic(&all, &nics->items[i], &owners, arena);
    atl_list_sort(&all.elements);
    return all;
}

static void write_missing_elements(const char *verb, const struct atl_list *own, const struct atl_list *other,
                                   struct atl_buf *commands)
{
    for (size_t i = 0; i < own->count; i++)
        if (!atl_list_has(other, own->items[i]))
            atl_buf_printf(commands, "%s element " GUESTS_TABLE " %s\n", verb, own->items[i]);
}

void sdn_separation_write(const struct sdn_separation *wanted, const struct sdn_separation *loaded,
                          struct atl_buf *commands)
{
    static const struct sdn_separation none;
    if (loaded != NULL && loaded->elements.count == 0 && wanted->elements.count == 0)
        return;
    if (loaded == NULL || loaded->elements.count == 0 || wanted->elements.count == 0) {
        atl_buf_printf(commands, "%s%s", sdn_separation_removal,
                       wanted->elements.count > 0 ? separation_frame : "");
        loaded = &none;
    }
    write_missing_elements("delete", &loaded->elements, &wanted->elements, commands);
    for (size_t i = 0; i < loaded->segments.count; i++) {
        const char *name = loaded->segments.items[i];
        if (!atl_list_has(&wanted->segments, name))
            atl_buf_printf(commands, "delete chain " GUESTS_TABLE " %s\ndelete set " GUESTS_TABLE " %s\n",
                           name, name);
    }
    for (size_t i = 0; i < wanted->segments.count; i++) {
        const char *name = wanted->segments.items[i];
        if (!atl_list_has(&loaded->segments, name))
            atl_buf_printf(commands,
                           "table " GUESTS_TABLE
                           " {\nset %s { type ether_addr; }\nchain %s { ether saddr @%s drop; }\n}\n",
                           name, name, name);
    }
    write_missing_elements("add", &wanted->elements, &loaded->elements, commands);
}
