/* Plans the changes of reservations; see plan.h. */
#include "core/addresses/plan.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/array.h"

struct planner {
    const struct sdn_address_facts *facts;
    struct atl_arena *arena;
    struct sdn_address_plan plan;
    const struct sdn_guest_nic **users; /* for each reservation, the local interface that has it */
    const struct sdn_reservation *claims[SDN_CLAIMS_MAX];
    size_t claim_count;
    const struct sdn_reservation **by_name; /* those that have the name of a guest */
    size_t name_count;
    struct sdn_guest_nics all_nics;
    bool has_all_nics;
};

static void add_change(struct planner *planner, struct sdn_address_change change)
{
    struct sdn_address_plan *plan = &planner->plan;
    ATL_APPEND(planner->arena, plan->changes, plan->change_count, &plan->change_capacity, change);
}

static void add_lack(struct planner *planner, struct sdn_address_lack lack)
{
    struct sdn_address_plan *plan = &planner->plan;
    ATL_APPEND(planner->arena, plan->lacks, plan->lack_count, &plan->lack_capacity, lack);
}

static int by_vmid(const void *vmid, const void *place)
{
    const uint32_t left = *(const uint32_t *)vmid;
    const uint32_t right = ((const struct sdn_guest_place *)place)->vmid;
    return ATL_COMPARE(left, right);
}

static const struct sdn_guest_place *find_guest(const struct sdn_address_facts *facts, uint32_t vmid)
{
    return facts->guest_count > 0
               ? bsearch(&vmid, facts->guests, facts->guest_count, sizeof *facts->guests, by_vmid)
               : NULL;
}

static bool differs(const char *one, const char *other)
{
    return strcmp(one, other) != 0;
}

/* --- names --- */

static int by_name(const void *a, const void *b)
{
    const struct sdn_reservation *left = *(const struct sdn_reservation *const *)a;
    const struct sdn_reservation *right = *(const struct sdn_reservation *const *)b;
    const int order = strcmp(left->hostname, right->hostname);
    return order != 0 ? order : strcmp(left->vnet, right->vnet);
}

static void index_names(struct planner *planner)
{
    const struct sdn_reservations *all = planner->facts->reservations;
    planner->by_name = atl_arena_array(planner->arena, const struct sdn_reservation *, all->count + 1);
    for (size_t i = 0; i < all->count; i++) {
        const struct sdn_reservation *own = &all->items[i];
        if (own->hostname[0] != '\0' && own->state != SDN_RELEASED &&
            find_guest(planner->facts, own->vmid) != NULL)
            planner->by_name[planner->name_count++] = own;
    }
    qsort(planner->by_name, planner->name_count, sizeof(void *), by_name);
}

static bool is_older(const struct sdn_reservation *one, const struct sdn_reservation *other)
{
    return atl_revision_equal(one->revision, other->revision)
               ? one->vmid < other->vmid
               : atl_revision_reached(other->revision, one->revision);
}

/* Two nodes may give out one name at the same time. `holder` has it already, and only yields to an older
 * file. */
static bool is_name_taken(const struct planner *planner, const struct sdn_reservation *wanted,
                          const struct sdn_reservation *holder)
{
    const struct sdn_reservation **end = planner->by_name + planner->name_count;
    const struct sdn_reservation **at =
        bsearch(&wanted, planner->by_name, planner->name_count, sizeof(void *), by_name);
    while (at != NULL && at > planner->by_name && by_name(at - 1, &wanted) == 0)
        at--;
    for (; at != NULL && at < end && by_name(at, &wanted) == 0; at++)
        if ((*at)->vmid != wanted->vmid && *at != holder && (holder == NULL || is_older(*at, holder)))
            return true;
    return false;
}

/* Describes the address of an interface. dnsmasq would answer with the addresses of all guests of one name.
 */
static void describe_address(struct planner *planner, const struct sdn_subnet *subnet,
                             const struct sdn_guest_nic *nic, const struct sdn_reservation *former,
                             struct sdn_reservation *wanted)
{
    sdn_subnet_describe(subnet, nic != NULL ? nic->hostname : NULL, planner->arena, wanted);
    const bool has_name = former != NULL && !differs(former->hostname, wanted->hostname);
    if (nic == NULL || subnet->zone->settings->dhcp == NULL ||
        !is_name_taken(planner, wanted, has_name ? former : NULL))
        return;
    const char *fault = atl_arena_format(planner->arena, "another guest on vnet '%s' has the name %s",
                                         wanted->vnet, wanted->hostname);
    add_lack(planner, (struct sdn_address_lack){.nic = nic, .fault = fault, .is_static = true});
    sdn_subnet_describe(subnet, NULL, planner->arena, wanted);
}

/* --- the addresses of interfaces --- */

static const struct sdn_guest_nic **user_of(const struct planner *planner, const struct sdn_reservation *own)
{
    return &planner->users[own - planner->facts->reservations->items];
}

static bool is_of_other_guest(const struct planner *planner, const struct sdn_reservation *own, uint32_t vmid)
{
    return own->vmid != vmid && find_guest(planner->facts, own->vmid) != NULL;
}

static bool is_claimed(const struct planner *planner, const char *zone, const struct atl_cidr *address)
{
    for (size_t i = 0; i < planner->claim_count; i++)
        if (atl_cidr_order(&planner->claims[i]->address, address) == 0 &&
            !differs(planner->claims[i]->zone, zone))
            return true;
    return false;
}

static void claim_address(struct planner *planner, const struct sdn_guest_nic *nic,
                          const struct sdn_subnet *subnet, const struct atl_cidr *address)
{
    struct sdn_reservation *own = atl_arena_new(planner->arena, struct sdn_reservation);
    *own = sdn_reservation_of(subnet->zone->id, address);
    own->node = planner->facts->node;
    own->vmid = nic->vmid;
    own->mac = sdn_mac_to_text(nic->mac, planner->arena);
    describe_address(planner, subnet, nic, NULL, own);
    own->state = sdn_reservation_first_state(own, planner->facts->servers);
    planner->claims[planner->claim_count++] = own;
    add_change(planner, (struct sdn_address_change){.after = own});
}

static const char *find_ipam_fault(const struct planner *planner, const struct sdn_subnet *subnet)
{
    const char *ipam = sdn_zone_ipam(subnet->zone);
    if (sdn_servers_find(planner->facts->servers, SDN_IPAMS, ipam) != NULL)
        return NULL;
    return atl_arena_format(planner->arena, "IPAM '%s' of zone '%s' does not exist", ipam, subnet->zone->id);
}

/* Returns why the address cannot be reserved, or NULL. */
static const char *plan_static(struct planner *planner, const struct sdn_guest_nic *nic,
                               const struct atl_cidr *address)
{
    const struct sdn_address_facts *facts = planner->facts;
    struct sdn_subnet subnet;
    if (!sdn_subnet_find(facts->config, nic->bridge, address, &subnet) ||
        sdn_subnet_address_fault(&subnet, address) != NULL)
        return NULL;
    const struct sdn_reservation *own = sdn_reservations_find(facts->reservations, subnet.zone->id, address);
    if (own == NULL && sdn_reservations_find(facts->foreign, subnet.zone->id, address) != NULL)
        return atl_arena_format(planner->arena, "IPAM '%s' has another entry for %s",
                                sdn_zone_ipam(subnet.zone), address->text);
    if (own == NULL) {
        const char *fault = find_ipam_fault(planner, &subnet);
        if (fault == NULL && planner->claim_count < SDN_CLAIMS_MAX &&
            !is_claimed(planner, subnet.zone->id, address))
            claim_address(planner, nic, &subnet, address);
        return fault;
    }
    if (own->state != SDN_RELEASED && is_of_other_guest(planner, own, nic->vmid))
        return atl_arena_format(planner->arena, "%s is also the address of guest %" PRIu32, address->text,
                                own->vmid);
    const bool is_for_others = own->is_manual && differs(own->mac, sdn_mac_to_text(nic->mac, planner->arena));
    if (!is_for_others && !differs(own->vnet, nic->bridge) && *user_of(planner, own) == NULL)
        *user_of(planner, own) = nic;
    return NULL;
}

/* Moves to the following address. Returns false after the last one of its family. */
static bool increase_address(struct atl_cidr *address)
{
    const struct atl_cidr before = *address;
    *address = atl_cidr_next(&before);
    return atl_cidr_order(&before, address) < 0;
}

static bool is_free(const struct planner *planner, const struct sdn_subnet *subnet,
                    const struct atl_cidr *address)
{
    const char *zone = subnet->zone->id;
    if (sdn_reservations_find(planner->facts->reservations, zone, address) != NULL ||
        sdn_reservations_find(planner->facts->foreign, zone, address) != NULL ||
        is_claimed(planner, zone, address))
        return false;
    const struct atl_cidr name_server = atl_cidr_of(subnet->settings->dhcp_dns_server);
    return sdn_subnet_address_fault(subnet, address) == NULL &&
           (name_server.text[0] == '\0' || atl_cidr_order(&name_server, address) != 0);
}

static bool claim_first_free(struct planner *planner, const struct sdn_guest_nic *nic,
                             const struct sdn_subnet *subnet)
{
    for (size_t i = 0; i < subnet->settings->n_dhcp_range; i++) {
        struct atl_cidr address = atl_cidr_of(subnet->settings->dhcp_range[i]->start_address);
        const struct atl_cidr last = atl_cidr_of(subnet->settings->dhcp_range[i]->end_address);
        do {
            if (is_free(planner, subnet, &address)) {
                claim_address(planner, nic, subnet, &address);
                return true;
            }
        } while (increase_address(&address) && atl_cidr_order(&address, &last) <= 0);
    }
    return false;
}

static bool has_claim(const struct planner *planner, const char *vnet, const char *mac,
                      enum atl_ip_family family)
{
    for (size_t i = 0; i < planner->claim_count; i++) {
        const struct sdn_reservation *claim = planner->claims[i];
        if (claim->address.family == family && !differs(claim->mac, mac) && !differs(claim->vnet, vnet))
            return true;
    }
    return false;
}

static void plan_new_address(struct planner *planner, const struct sdn_guest_nic *nic, const char *mac,
                             enum atl_ip_family family)
{
    struct sdn_address_lack lack = {.nic = nic};
    struct sdn_subnet subnet;
    bool is_needed = false;
    for (size_t at = 0; sdn_subnet_next(planner->facts->config, nic->bridge, &at, &subnet);) {
        if (subnet.network.family != family || !sdn_subnet_has_dhcp(&subnet) ||
            subnet.settings->n_dhcp_range == 0)
            continue;
        is_needed = true;
        lack.fault = find_ipam_fault(planner, &subnet);
        if (lack.fault != NULL || planner->claim_count == SDN_CLAIMS_MAX ||
            has_claim(planner, nic->bridge, mac, family) || claim_first_free(planner, nic, &subnet))
            break;
        lack.fault =
            atl_arena_format(planner->arena, "vnet '%s' has no free IPv%d address; extend dhcp-range",
                             nic->bridge, family == ATL_IPV4 ? 4 : 6);
    }
    if (is_needed)
        add_lack(planner, lack);
}

/* A guest with the MAC address of another guest shares its address, as DHCP cannot tell them apart. */
static void plan_dynamic(struct planner *planner, const struct sdn_guest_nic *nic, enum atl_ip_family family)
{
    const char *mac = sdn_mac_to_text(nic->mac, planner->arena);
    const struct sdn_reservation *best = NULL;
    const struct sdn_reservation *own = NULL;
    struct sdn_subnet subnet;
    for (size_t at = 0;
         (own = sdn_reservations_next_of(planner->facts->reservations, nic->bridge, mac, &at)) != NULL;)
        if (own->address.family == family && sdn_subnet_of(planner->facts->config, own, &subnet) &&
            (best == NULL || *user_of(planner, best) != NULL))
            best = own;
    if (best == NULL) {
        plan_new_address(planner, nic, mac, family);
        return;
    }
    if (*user_of(planner, best) == NULL && !is_of_other_guest(planner, best, nic->vmid))
        *user_of(planner, best) = nic;
    if (best->state == SDN_CLAIMED)
        add_lack(planner, (struct sdn_address_lack){.nic = nic, .claim = best});
}

static void plan_nics(struct planner *planner, bool wants_static)
{
    const struct sdn_guest_nics *nics = &planner->facts->nics;
    for (size_t i = 0; i < nics->count * ATL_IP_FAMILIES; i++) {
        const struct sdn_guest_nic *nic = &nics->items[i / ATL_IP_FAMILIES];
        const enum atl_ip_family family = (enum atl_ip_family)(i % ATL_IP_FAMILIES);
        const struct atl_cidr address = atl_cidr_of(nic->ip[family]);
        if (!nic->has_mac || nic->is_template || (address.text[0] != '\0') != wants_static ||
            sdn_config_vnet(planner->facts->config, nic->bridge) == NULL)
            continue;
        const char *fault = wants_static ? plan_static(planner, nic, &address) : NULL;
        if (fault != NULL)
            add_lack(planner, (struct sdn_address_lack){.nic = nic, .fault = fault, .is_static = true});
        if (!wants_static)
            plan_dynamic(planner, nic, family);
    }
}

/* --- the existing reservations --- */

static struct sdn_reservation *with_state(const struct sdn_reservation *own, enum sdn_reservation_state state,
                                          const char *node, struct atl_arena *arena)
{
    struct sdn_reservation *copy = atl_arena_copy(arena, own, sizeof *own);
    copy->state = state;
    copy->node = node;
    copy->held_until = 0;
    return copy;
}

static unsigned int removal_of(const struct sdn_reservation *own, const struct sdn_servers *servers)
{
    return (sdn_reservation_is_in_dns(own) ? SDN_UNPUBLISH : 0) |
           (sdn_servers_is_outside_ipam(servers, own->ipam) ? SDN_UNREGISTER : 0);
}

struct sdn_address_change sdn_address_release(const struct sdn_reservation *reservation,
                                              const struct sdn_servers *servers, const char *node,
                                              struct atl_arena *arena)
{
    return (struct sdn_address_change){.before = reservation,
                                       .after = removal_of(reservation, servers) != 0
                                                    ? with_state(reservation, SDN_RELEASED, node, arena)
                                                    : NULL};
}

static bool is_our_duty(const struct planner *planner, const struct sdn_reservation *own)
{
    const struct sdn_address_facts *facts = planner->facts;
    if ((own->state != SDN_RELEASED || own->held_until != 0) &&
        (own->vmid != 0 || *user_of(planner, own) != NULL)) {
        const struct sdn_guest_place *guest = find_guest(facts, own->vmid);
        return guest == NULL || guest->is_local;
    }
    for (const char *const *node = facts->nodes; *node != NULL; node++)
        if (!differs(*node, own->node))
            return !differs(own->node, facts->node);
    return true;
}

static void plan_progress(struct planner *planner, const struct sdn_reservation *own)
{
    const bool is_named = own->state == SDN_UNNAMED || !sdn_reservation_is_in_dns(own);
    struct sdn_address_change change = {
        .before = own,
        .after = with_state(own, is_named ? SDN_READY : SDN_UNNAMED, planner->facts->node, planner->arena)};
    if (own->state == SDN_UNNAMED)
        change.work = SDN_PUBLISH;
    else if (sdn_servers_is_outside_ipam(planner->facts->servers, own->ipam))
        change.work = SDN_REGISTER;
    add_change(planner, change);
}

static void plan_details(struct planner *planner, const struct sdn_reservation *own,
                         const struct sdn_subnet *subnet)
{
    const struct sdn_address_facts *facts = planner->facts;
    const struct sdn_guest_nic *nic = *user_of(planner, own);
    struct sdn_reservation wanted = *own;
    wanted.vmid = nic != NULL ? nic->vmid : 0;
    wanted.mac = nic != NULL ? sdn_mac_to_text(nic->mac, planner->arena) : own->mac;
    describe_address(planner, subnet, nic, own, &wanted);
    const bool moves = differs(wanted.ipam, own->ipam) || differs(wanted.mac, own->mac) ||
                       wanted.address.prefix != own->address.prefix;
    const bool is_renamed = differs(wanted.hostname, own->hostname) || differs(wanted.name, own->name) ||
                            differs(wanted.domain, own->domain) || differs(wanted.dns, own->dns) ||
                            differs(wanted.reversedns, own->reversedns) || wanted.vmid != own->vmid;
    if (!moves && !is_renamed) {
        if (own->state != SDN_READY)
            plan_progress(planner, own);
        return;
    }
    const unsigned int work =
        removal_of(own, facts->servers) & ((moves ? SDN_UNREGISTER : 0) | (is_renamed ? SDN_UNPUBLISH : 0));
    enum sdn_reservation_state state = sdn_reservation_first_state(&wanted, facts->servers);
    if (state == SDN_CLAIMED && !moves && own->state != SDN_CLAIMED)
        state = SDN_CHANGED;
    if (work != 0 && own->state == SDN_READY) /* the servers are about to differ from the file */
        add_change(planner, (struct sdn_address_change){
                                own, with_state(own, SDN_CHANGED, facts->node, planner->arena), 0});
    else
        add_change(planner, (struct sdn_address_change){
                                own, with_state(&wanted, state, facts->node, planner->arena), work});
}

/* Keeps the former address of a running guest from others, but removes its name at once. */
static void plan_hold(struct planner *planner, const struct sdn_reservation *own)
{
    planner->plan.has_holds = true;
    if (!sdn_reservation_is_in_dns(own))
        return;
    struct sdn_reservation *unnamed = atl_arena_copy(planner->arena, own, sizeof *own);
    unnamed->dns = unnamed->reversedns = "";
    add_change(planner, (struct sdn_address_change){own, unnamed, SDN_UNPUBLISH});
}

static bool is_only_address(const struct planner *planner, const struct sdn_reservation *own)
{
    size_t at = 0;
    for (const struct sdn_reservation *other;
         (other = sdn_reservations_next_of(planner->facts->reservations, own->vnet, own->mac, &at)) != NULL;)
        if (other != own && other->address.family == own->address.family)
            return false;
    return true;
}

static bool shares_address(const struct planner *planner, const struct sdn_guest_nic *nic,
                           const struct sdn_reservation *own)
{
    if (!nic->has_mac || nic->is_template || nic->vmid == own->vmid || differs(nic->bridge, own->vnet))
        return false;
    const struct atl_cidr address = atl_cidr_of(nic->ip[own->address.family]);
    if (address.text[0] != '\0')
        return atl_cidr_order(&address, &own->address) == 0;
    return !differs(sdn_mac_to_text(nic->mac, planner->arena), own->mac) && is_only_address(planner, own);
}

/* A copy of the guest may run with the address on any node. Returns its interface, or NULL. */
static const struct sdn_guest_nic *find_heir(struct planner *planner, const struct sdn_reservation *own)
{
    if (!planner->has_all_nics)
        planner->all_nics = planner->facts->read_all_nics(planner->facts->user, planner->arena);
    planner->has_all_nics = true;
    for (size_t i = 0; i < planner->all_nics.count; i++)
        if (shares_address(planner, &planner->all_nics.items[i], own))
            return &planner->all_nics.items[i];
    return NULL;
}

static void plan_reservation(struct planner *planner, const struct sdn_reservation *own)
{
    const struct sdn_address_facts *facts = planner->facts;
    struct sdn_subnet subnet;
    const struct sdn_guest_place *guest = find_guest(facts, own->vmid);
    const bool may_return = guest != NULL && guest->is_incomplete && *user_of(planner, own) == NULL;
    const bool waits = own->state == SDN_IMPORTED &&
                       ((guest == NULL && !own->is_manual) || !sdn_subnet_of(facts->config, own, &subnet));
    if (own->is_unreadable || may_return || waits || !is_our_duty(planner, own))
        return;
    if (*user_of(planner, own) == NULL && !own->is_manual && own->state != SDN_RELEASED)
        *user_of(planner, own) = find_heir(planner, own);
    if (own->held_until > facts->now && *user_of(planner, own) == NULL && facts->is_plugged(facts->user, own))
        plan_hold(planner, own);
    else if (own->state == SDN_RELEASED)
        add_change(planner,
                   (struct sdn_address_change){.before = own, .work = removal_of(own, facts->servers)});
    else if ((*user_of(planner, own) == NULL && !own->is_manual) ||
             !sdn_subnet_of(facts->config, own, &subnet) ||
             (own->state == SDN_CLAIMED &&
              sdn_reservations_find(facts->foreign, own->zone, &own->address) != NULL))
        add_change(planner, sdn_address_release(own, facts->servers, facts->node, planner->arena));
    else if (find_ipam_fault(planner, &subnet) == NULL)
        plan_details(planner, own, &subnet);
}

struct sdn_address_plan sdn_addresses_plan(const struct sdn_address_facts *facts, struct atl_arena *arena)
{
    struct planner planner = {
        .facts = facts,
        .arena = arena,
        .users = atl_arena_array(arena, const struct sdn_guest_nic *, facts->reservations->count + 1)};
    index_names(&planner);
    plan_nics(&planner, true); /* first, so that DHCP does not take a static address */
    plan_nics(&planner, false);
    for (size_t i = 0; i < facts->reservations->count; i++)
        plan_reservation(&planner, &facts->reservations->items[i]);
    return planner.plan;
}
