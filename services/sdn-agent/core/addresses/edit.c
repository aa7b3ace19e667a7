/* Reserves, moves and releases an address for a user; see edit.h. */
#include "core/addresses/edit.h"

#include <string.h>

static enum atl_code find_subnet(const struct sdn_config *config, const struct sdn_address_edit *edit,
                                 const struct atl_cidr *address, struct sdn_subnet *ret_subnet,
                                 struct atl_error *err)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, edit->vnet);
    if (config->fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", config->fault);
    if (vnet == NULL || strcmp(vnet->zone, edit->zone) != 0)
        return atl_fail(err, ATL_E_ABSENT, "vnet", "zone '%s' has no applied vnet '%s'", edit->zone,
                        edit->vnet);
    if (sdn_zone_ipam(sdn_config_zone(config, edit->zone)) == NULL)
        return atl_fail(err, ATL_E_INVALID, "zone", "zone '%s' has no IPAM; set ipam and apply", edit->zone);
    if (!sdn_subnet_find(config, edit->vnet, address, ret_subnet))
        return atl_fail(err, ATL_E_INVALID, "ip", "%s lies in no applied subnet of vnet '%s'", address->text,
                        edit->vnet);
    const char *fault = sdn_subnet_address_fault(ret_subnet, address);
    return fault == NULL ? ATL_OK : atl_fail(err, ATL_E_INVALID, "ip", "%s %s", address->text, fault);
}

static const struct sdn_reservation *find_by_mac(const struct sdn_address_facts *facts, const char *vnet,
                                                 const struct sdn_reservation *like)
{
    const struct sdn_reservation *own = NULL;
    for (size_t at = 0; like->mac[0] != '\0' &&
                        (own = sdn_reservations_next_of(facts->reservations, vnet, like->mac, &at)) != NULL;)
        if (own->address.family == like->address.family && strcmp(own->zone, like->zone) == 0)
            return own;
    return NULL;
}

static enum atl_code release(const struct sdn_address_facts *facts, struct sdn_address_edit *edit,
                             const struct sdn_reservation *asked, struct atl_arena *arena,
                             struct atl_error *err)
{
    const struct sdn_reservation *own =
        sdn_reservations_find(facts->reservations, edit->zone, &asked->address);
    if (own == NULL || (!own->is_unreadable && strcmp(own->vnet, edit->vnet) != 0))
        return atl_fail(err, ATL_E_ABSENT, "ip", "%s is not reserved in vnet '%s'", edit->ip, edit->vnet);
    if (asked->mac[0] != '\0' && strcmp(asked->mac, own->mac) != 0)
        return atl_fail(err, ATL_E_INVALID, "mac", "%s is not reserved for %s", edit->ip, asked->mac);
    if (!own->is_manual && own->vmid != 0 && own->state != SDN_RELEASED)
        return atl_fail(err, ATL_E_STATE, "ip",
                        "%s is in use by guest %" PRIu32 "; remove its interface, or give it another address",
                        edit->ip, own->vmid);
    edit->changes[edit->change_count++] = sdn_address_release(own, facts->servers, facts->node, arena);
    return ATL_OK;
}

static enum atl_code check_former(const struct sdn_address_edit *edit, const struct sdn_reservation *former,
                                  struct atl_error *err)
{
    if (edit->verb == ATL_POST)
        return former == NULL ? ATL_OK
                              : atl_fail(err, ATL_E_EXISTS, "mac", "%s already has the address %s",
                                         former->mac, former->address.text);
    if (edit->mac == NULL)
        return atl_fail(err, ATL_E_INVALID, "mac", "give the MAC address that gets %s", edit->ip);
    if (former != NULL && edit->vmid != 0 && former->vmid != 0 && former->vmid != edit->vmid)
        return atl_fail(err, ATL_E_INVALID, "vmid", "%s belongs to guest %" PRIu32, former->mac,
                        former->vmid);
    return ATL_OK;
}

static enum atl_code refuse_taken(const struct sdn_reservation *holder, struct atl_error *err)
{
    if (holder->held_until != 0)
        return atl_fail(err, ATL_E_EXISTS, "ip",
                        "guest %" PRIu32
                        " may still have a lease for %s; stop the guest, or wait up to an hour",
                        holder->vmid, holder->address.text);
    if (holder->state == SDN_RELEASED)
        return atl_fail(err, ATL_E_EXISTS, "ip", "%s is still being removed from its servers",
                        holder->address.text);
    if (holder->vmid != 0)
        return atl_fail(err, ATL_E_EXISTS, "ip", "%s is in use by guest %" PRIu32, holder->address.text,
                        holder->vmid);
    return atl_fail(err, ATL_E_EXISTS, "ip", "%s is already reserved", holder->address.text);
}

/* Only the guest's node knows whether it runs, and that node ends the hold. */
static struct sdn_address_change leave_address(const struct sdn_address_facts *facts,
                                               const struct sdn_reservation *former, struct atl_arena *arena)
{
    if (former->vmid == 0 || !sdn_reservation_is_usable(former))
        return sdn_address_release(former, facts->servers, facts->node, arena);
    struct sdn_reservation *held = atl_arena_copy(arena, former, sizeof *former);
    held->state = SDN_RELEASED;
    held->node = facts->node;
    held->held_until = facts->now + SDN_LEASE_SECONDS;
    return (struct sdn_address_change){.before = former, .after = held};
}

enum atl_code sdn_addresses_edit(const struct sdn_address_facts *facts, struct sdn_address_edit *edit,
                                 struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_cidr address = atl_cidr_of(edit->ip);
    struct sdn_reservation *own = atl_arena_new(arena, struct sdn_reservation);
    struct sdn_subnet subnet = {0};
    uint8_t mac[SDN_MAC_BYTES];
    if (address.text[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "ip", "expected an IP address");
    if (edit->mac != NULL && !sdn_mac_from_text(edit->mac, mac))
        return atl_fail(err, ATL_E_INVALID, "mac", "expected six pairs of hexadecimal digits with colons");
    *own = sdn_reservation_of(edit->zone, &address);
    own->mac = edit->mac != NULL ? sdn_mac_to_text(mac, arena) : "";
    if (edit->verb == ATL_DELETE)
        return release(facts, edit, own, arena, err);
    const struct sdn_reservation *former = find_by_mac(facts, edit->vnet, own);
    const struct sdn_reservation *holder = sdn_reservations_find(facts->reservations, edit->zone, &address);
    ATL_TRY(find_subnet(facts->config, edit, &address, &subnet, err));
    ATL_TRY(check_former(edit, former, err));
    if (holder != NULL && (holder->held_until == 0 || strcmp(holder->mac, own->mac) != 0))
        return holder == former ? ATL_OK : refuse_taken(holder, err);
    own->node = facts->node;
    own->vmid = former != NULL ? former->vmid : 0;
    own->is_manual = former == NULL || former->is_manual;
    sdn_subnet_describe(&subnet, former != NULL ? former->hostname : NULL, arena, own);
    own->state = sdn_reservation_first_state(own, facts->servers);
    edit->changes[edit->change_count++] = (struct sdn_address_change){.before = holder, .after = own};
    if (former != NULL)
        edit->changes[edit->change_count++] = leave_address(facts, former, arena);
    return ATL_OK;
}
