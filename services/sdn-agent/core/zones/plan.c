/* Computes the difference between two networks; see plan.h. */
#include "core/zones/plan.h"

#include <string.h>

#include "pure/base/array.h"

struct planner {
    const struct sdn_network *wanted;
    const struct sdn_network *kernel;
    struct atl_arena *arena;
    struct sdn_changes changes;
};

static void add_change(struct planner *planner, struct sdn_change change)
{
    struct sdn_changes *changes = &planner->changes;
    ATL_PUSH(planner->arena, changes, change);
}

static void change_if(struct planner *planner, bool is_needed, enum sdn_change_kind kind,
                      const struct sdn_device *device)
{
    if (is_needed)
        add_change(planner, (struct sdn_change){.kind = kind, .device = device});
}

static bool same_text(const char *one, const char *other)
{
    return strcmp(one ?: "", other ?: "") == 0;
}

/* The kernel cannot change these properties of an existing link. */
static bool must_be_recreated(const struct sdn_device *wanted, const struct sdn_device *found)
{
    return wanted->kind != found->kind || wanted->id != found->id || wanted->port != found->port ||
           !same_text(wanted->parent, found->parent) || strcmp(wanted->local.text, found->local.text) != 0 ||
           wanted->is_service_vlan != found->is_service_vlan ||
           wanted->learns_remotes != found->learns_remotes;
}

/* Marks the bridges that have ports of guests or of the host, by their position in the kernel's list. */
static const bool *find_busy_bridges(const struct planner *planner)
{
    const struct sdn_network *kernel = planner->kernel;
    bool *is_busy = atl_arena_array(planner->arena, bool, kernel->device_count + 1);
    for (size_t i = 0; i < kernel->device_count; i++) {
        const struct sdn_device *port = &kernel->devices[i];
        const struct sdn_device *master =
            port->owner == SDN_FOREIGN ? sdn_network_device(kernel, port->master) : NULL;
        if (master != NULL && master->kind == SDN_KIND_BRIDGE)
            is_busy[master - kernel->devices] = true;
    }
    return is_busy;
}

static void plan_removals(struct planner *planner)
{
    const struct sdn_network *kernel = planner->kernel;
    const bool *is_busy = find_busy_bridges(planner);
    for (size_t i = 0; i < kernel->device_count; i++) {
        const struct sdn_device *found = &kernel->devices[i];
        if (found->owner == SDN_FOREIGN)
            continue;
        const struct sdn_device *wanted = sdn_network_device(planner->wanted, found->name);
        const struct sdn_device *master = sdn_network_device(kernel, found->master);
        const bool is_in_use =
            is_busy[i] || (found->owner == SDN_SHARED && master != NULL && is_busy[master - kernel->devices]);
        change_if(planner,
                  wanted != NULL ? wanted->owner != SDN_FOREIGN && must_be_recreated(wanted, found)
                                 : !is_in_use,
                  SDN_REMOVE_DEVICE, found);
    }
}

static bool has_vlans(const struct sdn_device *found, const struct sdn_device *wanted)
{
    for (size_t i = 0; i < found->vlan_count; i++)
        if (found->vlans[i].first <= wanted->vlans[0].first && wanted->vlans[0].last <= found->vlans[i].last)
            return true;
    return false;
}

static bool has_settings(const struct sdn_device *found, const struct sdn_device *wanted)
{
    return (wanted->mtu == 0 || wanted->mtu == found->mtu) && same_text(wanted->alias, found->alias) &&
           (sdn_mac_is_zero(wanted->mac) || memcmp(wanted->mac, found->mac, SDN_MAC_BYTES) == 0) &&
           (wanted->is_switch_port || same_text(wanted->master, found->master));
}

/* What the driver's creation leaves behind. */
static struct sdn_device after_creation(const struct sdn_device *wanted)
{
    return (struct sdn_device){.master = wanted->is_second_end ? NULL : wanted->master,
                               .owner = wanted->owner,
                               .mtu = wanted->mtu,
                               .mac = {wanted->mac[0], wanted->mac[1], wanted->mac[2], wanted->mac[3],
                                       wanted->mac[4], wanted->mac[5]},
                               .is_vlan_aware = wanted->is_vlan_aware,
                               .has_link_local = true};
}

static void plan_own_device(struct planner *planner, const struct sdn_device *wanted,
                            const struct sdn_device *found, bool is_new)
{
    const bool moves = !same_text(wanted->master, found->master);
    const bool has_port_flags = wanted->is_deaf_port || wanted->suppresses_arp;
    change_if(planner, wanted->has_link_local != found->has_link_local, SDN_SET_LINK_LOCAL, wanted);
    change_if(planner, wanted->is_vlan_aware != found->is_vlan_aware, SDN_SET_FILTERING, wanted);
    change_if(planner, !has_settings(found, wanted), SDN_SET_DEVICE, wanted);
    change_if(planner,
              moves ? has_port_flags
                    : wanted->is_deaf_port != found->is_deaf_port ||
                          wanted->suppresses_arp != found->suppresses_arp,
              SDN_SET_PORT, wanted);
    change_if(planner, wanted->vlan_count > 0 && (moves || !has_vlans(found, wanted)), SDN_ADD_VLANS, wanted);
    change_if(planner,
              wanted->is_shared_gateway && (is_new || memcmp(wanted->mac, found->mac, SDN_MAC_BYTES) != 0),
              SDN_SHARE_GATEWAY, wanted);
}

static void plan_device(struct planner *planner, const struct sdn_device *wanted)
{
    const struct sdn_device *existing = sdn_network_device(planner->kernel, wanted->name);
    const struct sdn_device created = after_creation(wanted);
    const struct sdn_device *found = existing ?: &created;
    const bool is_own = wanted->owner == SDN_OWN && found->owner == SDN_OWN;
    /* If another program has a link of our name, the creation fails and reports that. */
    const bool is_missing = existing == NULL || (wanted->owner == SDN_OWN && !is_own);
    change_if(planner, is_missing && !wanted->is_second_end, SDN_CREATE_DEVICE, wanted);
    if (existing != NULL && is_missing)
        return;
    if (is_own) {
        plan_own_device(planner, wanted, found, existing == NULL);
    } else if (wanted->owner == SDN_SHARED) {
        change_if(planner, existing == NULL, SDN_SET_LINK_LOCAL, wanted);
        change_if(planner, wanted->master != NULL && found->master == NULL, SDN_SET_DEVICE, wanted);
    } else {
        change_if(planner, wanted->vlan_count > 0 && !has_vlans(found, wanted), SDN_ADD_VLANS, wanted);
    }
    change_if(planner, !found->is_up && (wanted->owner != SDN_FOREIGN || wanted->vlan_count == 0), SDN_SET_UP,
              wanted);
    change_if(planner, wanted->kind == SDN_KIND_VRF && wanted->is_closed_vrf != found->is_closed_vrf,
              SDN_SET_VRF_DEFAULT, wanted);
}

static void plan_addresses(struct planner *planner)
{
    for (size_t i = 0; i < planner->kernel->address_count; i++) {
        const struct sdn_device_address *found = &planner->kernel->addresses[i];
        if (found->is_own && !sdn_network_has_address(planner->wanted, found))
            add_change(planner, (struct sdn_change){.kind = SDN_REMOVE_ADDRESS, .address = found});
    }
    for (size_t i = 0; i < planner->wanted->address_count; i++) {
        const struct sdn_device_address *wanted = &planner->wanted->addresses[i];
        if (!sdn_network_has_address(planner->kernel, wanted))
            add_change(planner, (struct sdn_change){.kind = SDN_PUT_ADDRESS, .address = wanted});
    }
}

static void plan_entries(struct planner *planner)
{
    for (size_t i = 0; i < planner->kernel->entry_count; i++) {
        const struct sdn_entry *found = &planner->kernel->entries[i];
        if (!found->is_learned && sdn_network_entry(planner->wanted, found) == NULL)
            add_change(planner, (struct sdn_change){.kind = SDN_REMOVE_ENTRY, .entry = found});
    }
    for (size_t i = 0; i < planner->wanted->entry_count; i++) {
        const struct sdn_entry *wanted = &planner->wanted->entries[i];
        const struct sdn_entry *found = sdn_network_entry(planner->kernel, wanted);
        if (!wanted->is_floating &&
            (found == NULL || found->is_learned || atl_cidr_order(&found->remote, &wanted->remote) != 0))
            add_change(planner, (struct sdn_change){.kind = SDN_PUT_ENTRY, .entry = wanted});
    }
}

static bool has_peer_settings(const struct sdn_peer *found, const struct sdn_peer *wanted)
{
    for (size_t i = 0; i < wanted->allowed.count; i++)
        if (!sdn_networks_have(&found->allowed, &wanted->allowed.items[i]))
            return false;
    const bool keeps_endpoint =
        wanted->endpoint.text[0] == '\0' || (wanted->roams && sdn_peer_is_connected(found));
    return found->allowed.count == wanted->allowed.count && found->keepalive_s == wanted->keepalive_s &&
           (keeps_endpoint ||
            (atl_cidr_order(&found->endpoint, &wanted->endpoint) == 0 && found->port == wanted->port));
}

static void plan_peers(struct planner *planner, const struct sdn_device *device,
                       const struct sdn_wireguard *found)
{
    const struct sdn_wireguard *wanted = device->wireguard;
    for (size_t i = 0; i < found->peer_count; i++)
        if (sdn_wireguard_peer(wanted, found->peers[i].key) == NULL)
            add_change(planner, (struct sdn_change){
                                    .kind = SDN_REMOVE_PEER, .device = device, .peer = &found->peers[i]});
    for (size_t i = 0; i < wanted->peer_count; i++) {
        const struct sdn_peer *peer = &wanted->peers[i];
        const struct sdn_peer *known = sdn_wireguard_peer(found, peer->key);
        if (peer->key != NULL && (known == NULL || !has_peer_settings(known, peer)))
            add_change(planner, (struct sdn_change){.kind = SDN_PUT_PEER, .device = device, .peer = peer});
    }
}

/* Plans `kind` for each route of the first list that the second lacks. */
static void plan_routes(struct planner *planner, enum sdn_change_kind kind, const struct sdn_device *device,
                        const struct sdn_networks *routes, const struct sdn_networks *others)
{
    for (size_t i = 0; i < routes->count; i++)
        if (!sdn_networks_have(others, &routes->items[i]))
            add_change(planner,
                       (struct sdn_change){.kind = kind, .device = device, .route = &routes->items[i]});
}

/*
 * A new key ends all sessions. The peers are then added again, because the kernel begins a handshake with a
 * new peer at once. So the node that changes last restores the session, without the protocol's pause of 5 s.
 */
static void plan_wireguard(struct planner *planner, const struct sdn_device *device)
{
    static const struct sdn_wireguard fresh = {0};
    const struct sdn_wireguard *wanted = device->wireguard;
    const struct sdn_device *existing = sdn_network_device(planner->kernel, device->name);
    if (wanted->private_key == NULL || (existing != NULL && existing->owner != SDN_OWN))
        return;

    const struct sdn_wireguard *found = existing != NULL ? existing->wireguard : &fresh;
    const bool has_key = found->public_key != NULL && found->port == wanted->port &&
                         memcmp(found->public_key, wanted->public_key, SDN_KEY_BYTES) == 0;
    change_if(planner, !has_key, SDN_SET_KEY, device);
    plan_peers(planner, device, has_key ? found : &fresh);
    plan_routes(planner, SDN_REMOVE_ROUTE, device, &found->routes, &wanted->routes);
    plan_routes(planner, SDN_PUT_ROUTE, device, &wanted->routes, &found->routes);
}

struct sdn_changes sdn_plan_changes(const struct sdn_network *wanted, const struct sdn_network *kernel,
                                    struct atl_arena *arena)
{
    struct planner planner = {.wanted = wanted, .kernel = kernel, .arena = arena};
    plan_removals(&planner);
    planner.changes.only_removes = planner.changes.count > 0;
    if (planner.changes.only_removes)
        return planner.changes;
    for (size_t i = 0; i < wanted->device_count; i++)
        plan_device(&planner, &wanted->devices[i]);
    plan_addresses(&planner);
    plan_entries(&planner);
    for (size_t i = 0; i < wanted->device_count; i++)
        if (wanted->devices[i].wireguard != NULL)
            plan_wireguard(&planner, &wanted->devices[i]);
    return planner.changes;
}

const char *sdn_change_to_text(const struct sdn_change *change, struct atl_arena *arena)
{
    static const char *const words[SDN_CHANGE_KINDS] = {
        [SDN_REMOVE_DEVICE] = "removing",
        [SDN_CREATE_DEVICE] = "creating",
        [SDN_SET_LINK_LOCAL] = "setting the link-local address of",
        [SDN_SET_FILTERING] = "setting the VLAN filter of",
        [SDN_SET_DEVICE] = "changing",
        [SDN_SET_PORT] = "setting the port flags of",
        [SDN_ADD_VLANS] = "adding VLANs to",
        [SDN_SET_UP] = "bringing up",
        [SDN_SET_VRF_DEFAULT] = "setting the default route of",
        [SDN_SHARE_GATEWAY] = "preparing the gateway of",
        [SDN_SET_KEY] = "setting the key and the port of",
        [SDN_REMOVE_PEER] = "removing a peer of",
        [SDN_PUT_PEER] = "setting",
        [SDN_REMOVE_ROUTE] = "removing",
        [SDN_PUT_ROUTE] = "adding",
        [SDN_REMOVE_ADDRESS] = "removing",
        [SDN_PUT_ADDRESS] = "adding",
        [SDN_REMOVE_ENTRY] = "removing",
        [SDN_PUT_ENTRY] = "adding"};
    const char *word = words[change->kind];
    if (change->address != NULL)
        return atl_arena_format(arena, "%s address %s of %s", word,
                                atl_cidr_to_text(&change->address->address, arena), change->address->link);
    if (change->kind == SDN_PUT_PEER)
        return atl_arena_format(arena, "%s peer %s of %s", word, change->peer->name, change->device->name);
    if (change->route != NULL)
        return atl_arena_format(arena, "%s route %s of %s", word, atl_cidr_to_text(change->route, arena),
                                change->device->name);
    if (change->entry != NULL)
        return atl_arena_format(arena, "%s the entry of %s for %s at %s", word, change->entry->link,
                                sdn_mac_to_text(change->entry->mac, arena), change->entry->remote.text);
    return atl_arena_format(arena, "%s %s %s", word, sdn_device_kind_to_text(change->device->kind),
                            change->device->name);
}
