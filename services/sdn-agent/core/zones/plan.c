/* Computes the difference between two networks; see plan.h. */
#include "core/zones/plan.h"

#include <string.h>

#include "pure/array.h"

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
        [SDN_REMOVE_ADDRESS] = "removing",
        [SDN_PUT_ADDRESS] = "adding",
        [SDN_REMOVE_ENTRY] = "removing",
        [SDN_PUT_ENTRY] = "adding"};
    const char *word = words[change->kind];
    if (change->address != NULL)
        return atl_arena_format(arena, "%s address %s of %s", word,
                                atl_cidr_to_text(&change->address->address, arena), change->address->link);
    if (change->entry != NULL)
        return atl_arena_format(arena, "%s the entry of %s for %s at %s", word, change->entry->link,
                                sdn_mac_to_text(change->entry->mac, arena), change->entry->remote.text);
    return atl_arena_format(arena, "%s %s %s", word, sdn_device_kind_to_text(change->device->kind),
                            change->device->name);
}
