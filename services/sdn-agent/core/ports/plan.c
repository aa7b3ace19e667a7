/* Plans the steps for one port; see plan.h. */
#include "core/ports/plan.h"

#include <stdio.h>
#include <string.h>

#include "pure/base/array.h"

struct planner {
    const struct sdn_port *port;
    const struct sdn_port_facts *facts;
    const struct sdn_link *link;
    const struct sdn_link *bridge;       /* NULL: the port is detached */
    const struct sdn_port_record *known; /* the record, if it describes the kernel's state of this link */
    struct sdn_port_relay relay;
    struct atl_arena *arena;
    struct sdn_port_plan *plan;
};

static void add_step(const struct planner *planner, enum sdn_port_action action, const char *name,
                     const char *other, uint64_t number)
{
    struct sdn_port_plan *plan = planner->plan;
    struct sdn_port_step step = {.action = action, .number = number};
    (void)atl_copy(step.name, sizeof step.name, name); /* both are names of links */
    (void)atl_copy(step.other, sizeof step.other, other ?: "");
    ATL_APPEND(planner->arena, plan->steps, plan->count, &plan->capacity, step);
}

static void add_port_step(const struct planner *planner, enum sdn_port_action action, uint64_t number)
{
    add_step(planner, action, planner->port->name, NULL, number);
}

/* --- the bridge --- */

static bool is_kind(const struct sdn_link *link, const char *kind)
{
    return strcmp(link->kind, kind) == 0;
}

static bool is_detached(const struct sdn_port *port)
{
    return port->bridge[0] == '\0' || port->link_down;
}

/* A bridge of Open vSwitch in user space is a tap device. */
static enum sdn_attachment choose_attachment(const struct sdn_port *port, const struct sdn_link *bridge)
{
    if (bridge == NULL || is_detached(port))
        return SDN_DETACHED;
    if (!is_kind(bridge, "bridge"))
        return SDN_ON_SWITCH;
    if (bridge->is_vlan_aware)
        return SDN_ON_FILTER;
    return port->tag != 0 ? SDN_ON_TAG_BRIDGE : SDN_ON_BRIDGE;
}

bool sdn_port_needs_all_links(const struct sdn_port *port, const struct sdn_links *links)
{
    return choose_attachment(port, sdn_links_find(links, port->bridge)) == SDN_ON_TAG_BRIDGE;
}

static bool format_tag_bridge(const struct sdn_port *port, char name[SDN_NAME_MAX])
{
    char whole[2 * SDN_NAME_MAX];
    (void)snprintf(whole, sizeof whole, "%sv%" PRIu32, port->bridge, port->tag);
    return atl_copy(name, SDN_NAME_MAX, whole);
}

static bool is_uplink(const struct sdn_link *link, const struct sdn_link *bridge)
{
    return link->master == bridge->index && !sdn_is_port_name(link->name) && !is_kind(link, "tun");
}

static const struct sdn_link *find_vlan(const struct sdn_links *links, int parent, uint32_t tag)
{
    for (size_t i = 0; i < links->count; i++) {
        if (links->links[i].vlan_id == tag && links->links[i].parent == parent)
            return &links->links[i];
    }
    return NULL;
}

static enum atl_code check_tag_bridge(const struct sdn_port *port, const struct sdn_links *links,
                                      const struct sdn_link *bridge, struct atl_error *err)
{
    char name[SDN_NAME_MAX];
    if (!format_tag_bridge(port, name))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the name '%sv%" PRIu32 "' is too long for a bridge; make '%s' VLAN-aware",
                        port->bridge, port->tag, port->bridge);
    const struct sdn_link *own = sdn_links_find(links, name);
    if (own != NULL && !is_kind(own, "bridge"))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the tag needs the bridge '%s', but another link has that name", name);
    for (size_t i = 0; i < links->count; i++) {
        const struct sdn_link *uplink = &links->links[i];
        const struct sdn_link *vlan =
            is_uplink(uplink, bridge) ? find_vlan(links, uplink->index, port->tag) : NULL;
        if (vlan != NULL && vlan->master != 0 && (own == NULL || vlan->master != own->index))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "VLAN %" PRIu32
                            " of '%s' belongs to another bridge; use that bridge without a tag",
                            port->tag, uplink->name);
    }
    return ATL_OK;
}

static enum atl_code check_vnet(const struct sdn_port *port, const struct sdn_port_vnet *vnet,
                                const struct sdn_link *bridge, struct atl_error *err)
{
    if (vnet->fault != NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s", vnet->fault);
    if (!vnet->is_applied)
        return ATL_OK;
    if (bridge == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        "this node has not created vnet '%s'; see the status of its zone", port->bridge);
    if ((port->tag != 0 || port->trunks != NULL) && !(vnet->is_vlan_aware && bridge->is_vlan_aware))
        return atl_fail(err, ATL_E_STATE, NULL, "vnet '%s' is not VLAN-aware, so it takes no tag or trunks",
                        port->bridge);
    return ATL_OK;
}

enum atl_code sdn_port_check(const struct sdn_port *port, const struct sdn_port_facts *facts,
                             struct atl_error *err)
{
    if (is_detached(port))
        return ATL_OK;
    const struct sdn_link *bridge = sdn_links_find(facts->links, port->bridge);
    ATL_TRY(check_vnet(port, &facts->vnet, bridge, err));
    if (bridge == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-bridge", "bridge '%s' does not exist"),
                        port->bridge);
    if (!is_kind(bridge, "bridge") && !is_kind(bridge, "openvswitch") &&
        (!is_kind(bridge, "tun") || sdn_is_port_name(bridge->name)))
        return atl_fail(err, ATL_E_STATE, NULL, "'%s' is not a bridge", port->bridge);
    const enum sdn_attachment attachment = choose_attachment(port, bridge);
    if (port->trunks != NULL && (attachment == SDN_ON_BRIDGE || attachment == SDN_ON_TAG_BRIDGE))
        return atl_fail(err, ATL_E_STATE, NULL, "trunks need a VLAN-aware bridge, and '%s' is not",
                        port->bridge);
    if (attachment == SDN_ON_SWITCH && port->has_firewall &&
        !sdn_port_relay_names(port, &(struct sdn_port_relay){0}))
        return atl_fail(err, ATL_E_STATE, NULL, "the guest's id is too long for firewall=1 on Open vSwitch");
    return attachment == SDN_ON_TAG_BRIDGE ? check_tag_bridge(port, facts->links, bridge, err) : ATL_OK;
}

static void plan_uplink(const struct planner *planner, const struct sdn_link *uplink, const char *bridge)
{
    const uint32_t tag = planner->port->tag;
    const struct sdn_link *vlan = find_vlan(planner->facts->links, uplink->index, tag);
    char name[SDN_NAME_MAX];
    if (vlan != NULL)
        (void)atl_copy(name, sizeof name, vlan->name);
    else if (snprintf(name, sizeof name, "%s.%" PRIu32, uplink->name, tag) >= SDN_NAME_MAX)
        (void)snprintf(name, sizeof name, "vl%u.%u", (unsigned int)uplink->index % 100000000, tag % 10000);
    if (vlan == NULL)
        add_step(planner, SDN_PORT_CREATE_VLAN, name, uplink->name, tag);
    if (vlan == NULL || vlan->master == 0)
        add_step(planner, SDN_PORT_ATTACH, name, bridge, 0);
    if (uplink->up && (vlan == NULL || !vlan->up))
        add_step(planner, SDN_PORT_UP, name, NULL, 0);
}

static void plan_tag_bridge(const struct planner *planner, const char *name)
{
    const struct sdn_links *links = planner->facts->links;
    const struct sdn_link *own = sdn_links_find(links, name);
    if (own == NULL)
        add_step(planner, SDN_PORT_CREATE_BRIDGE, name, NULL, planner->bridge->mtu);
    for (size_t i = 0; i < links->count; i++) {
        if (is_uplink(&links->links[i], planner->bridge))
            plan_uplink(planner, &links->links[i], name);
    }
    if (own == NULL || !own->up)
        add_step(planner, SDN_PORT_UP, name, NULL, 0);
}

/* --- the port --- */

void sdn_port_vlans(const struct sdn_port *port, uint32_t untagged, struct sdn_vlans *ret_vlans)
{
    *ret_vlans = (struct sdn_vlans){0};
    if (untagged != 0)
        sdn_vlans_add(ret_vlans, untagged, untagged);
    if (port->trunks != NULL)
        (void)sdn_vlans_read(port->trunks, ret_vlans); /* checked when the port was read */
    else if (port->tag == 0 && !port->is_untagged)
        sdn_vlans_add(ret_vlans, 2, SDN_VLAN_MAX);
}

static void plan_vlans(const struct planner *planner, bool is_rewired)
{
    const uint32_t untagged = planner->port->tag != 0 ? planner->port->tag : planner->bridge->default_vlan;
    struct sdn_vlans vlans;
    uint32_t count = 0;
    sdn_port_vlans(planner->port, untagged, &vlans);
    for (size_t i = 0; i < sizeof vlans.bits; i++) {
        for (unsigned int bits = vlans.bits[i]; bits != 0; bits &= bits - 1)
            count++;
    }
    if (is_rewired || planner->link->untagged_vlan != untagged || planner->link->vlan_count != count)
        add_port_step(planner, SDN_PORT_SET_VLANS, untagged);
}

/* master: the Linux bridge that the port must be on, or NULL. */
static bool needs_rewiring(const struct planner *planner, const char *master)
{
    const struct sdn_port_record *known = planner->known;
    const struct sdn_port_record *wanted = &planner->plan->record;
    const struct sdn_port *port = planner->port;
    if (known == NULL || known->attachment != wanted->attachment ||
        known->bridge_index != wanted->bridge_index || known->port.tag != port->tag ||
        strcmp(known->port.trunks ?: "", port->trunks ?: "") != 0)
        return true;
    if (wanted->attachment == SDN_ON_SWITCH &&
        (known->port.mtu != port->mtu || known->port.has_firewall != port->has_firewall ||
         known->port.is_untagged != port->is_untagged ||
         (is_kind(planner->bridge, "openvswitch") && planner->link->master == 0) ||
         (port->has_firewall && sdn_links_find(planner->facts->links, planner->relay.near) == NULL)))
        return true;
    const struct sdn_link *link = master != NULL ? sdn_links_find(planner->facts->links, master) : NULL;
    return master != NULL && (link == NULL || planner->link->master != link->index);
}

/*
 * The database of Open vSwitch keeps its ports over a power cut, and takes a new link of that name at any
 * moment. A port that joins the switch itself replaces such an entry.
 */
static bool may_have_stale_entry(const struct planner *planner)
{
    const struct sdn_port_facts *facts = planner->facts;
    if (planner->link == NULL || (facts->record != NULL && facts->record->index == planner->link->index))
        return false;
    if (planner->plan->record.attachment == SDN_ON_SWITCH && !planner->port->has_firewall)
        return false;
    return sdn_links_find(facts->links, SDN_KERNEL_DATAPATH) != NULL ||
           sdn_links_find(facts->links, SDN_USER_DATAPATH) != NULL;
}

static void plan_leaving(const struct planner *planner)
{
    const struct sdn_port_record *record = planner->facts->record;
    if (planner->facts->is_admitted)
        add_port_step(planner, SDN_PORT_CLOSE, 0);
    if ((record != NULL && record->attachment == SDN_ON_SWITCH) ||
        (planner->link != NULL && planner->link->is_on_switch))
        add_port_step(planner, SDN_PORT_LEAVE_SWITCH, 0);
    else if (may_have_stale_entry(planner))
        add_port_step(planner, SDN_PORT_LEAVE_SWITCH, 1);
    if (planner->link != NULL && planner->link->master != 0)
        add_port_step(planner, SDN_PORT_DETACH, 0);
    if (sdn_links_find(planner->facts->links, planner->relay.near) != NULL) {
        add_step(planner, SDN_PORT_LEAVE_SWITCH, planner->relay.far, NULL, 0);
        add_step(planner, SDN_PORT_REMOVE_LINK, planner->relay.near, NULL, 0);
    }
    if (sdn_links_find(planner->facts->links, planner->relay.bridge) != NULL)
        add_step(planner, SDN_PORT_REMOVE_LINK, planner->relay.bridge, NULL, 0);
}

static void plan_rate(const struct planner *planner)
{
    const struct sdn_port *port = planner->port;
    char queue[SDN_NAME_MAX];
    sdn_port_queue_name(port->name, queue);
    const bool has_queue = sdn_links_find(planner->facts->links, queue) != NULL;
    const bool is_same = planner->known != NULL && planner->known->port.rate_bytes_s == port->rate_bytes_s;
    bool is_right = is_same && has_queue && planner->link->is_shaped;
    if (port->rate_bytes_s == 0) /* a limit that a hook script has set stays */
        is_right = !has_queue && (is_same || !planner->link->is_shaped);
    if (!is_right)
        add_port_step(planner, SDN_PORT_SET_RATE, port->rate_bytes_s);
}

/* A port with a smaller MTU would lower that of the bridge. */
static uint32_t choose_mtu(const struct planner *planner)
{
    const uint32_t bridge_mtu = planner->bridge != NULL ? planner->bridge->mtu : 0;
    return planner->port->mtu > bridge_mtu ? planner->port->mtu : bridge_mtu;
}

static void plan_relay(const struct planner *planner)
{
    const struct sdn_port_relay *relay = &planner->relay;
    add_step(planner, SDN_PORT_CREATE_BRIDGE, relay->bridge, NULL, choose_mtu(planner));
    add_step(planner, SDN_PORT_CREATE_PAIR, relay->near, relay->far, choose_mtu(planner));
    add_step(planner, SDN_PORT_ATTACH, relay->near, relay->bridge, 0);
    add_step(planner, SDN_PORT_UP, relay->bridge, NULL, 0);
    add_step(planner, SDN_PORT_UP, relay->near, NULL, 0);
    add_step(planner, SDN_PORT_UP, relay->far, NULL, 0);
}

static void plan_joining(const struct planner *planner, const char *master, bool is_rewired)
{
    const enum sdn_attachment attachment = planner->plan->record.attachment;
    const bool isolates = planner->facts->vnet.isolates_ports;
    if (is_rewired && attachment == SDN_ON_SWITCH && master != NULL)
        plan_relay(planner);
    if (is_rewired && attachment == SDN_ON_SWITCH)
        add_step(planner, SDN_PORT_JOIN_SWITCH, master != NULL ? planner->relay.far : planner->port->name,
                 planner->port->bridge, choose_mtu(planner));
    if (master == NULL)
        return;
    if (is_rewired)
        add_step(planner, SDN_PORT_ATTACH, planner->port->name, master, 0);
    if (attachment == SDN_ON_FILTER)
        plan_vlans(planner, is_rewired);
    if (planner->facts->vnet.is_applied && isolates != (!is_rewired && planner->link->is_isolated))
        add_port_step(planner, SDN_PORT_ISOLATE, isolates);
}

static void plan_port(const struct planner *planner)
{
    const struct sdn_port *port = planner->port;
    const enum sdn_attachment attachment = planner->plan->record.attachment;
    char tag_bridge[SDN_NAME_MAX];
    const char *master = attachment == SDN_ON_BRIDGE || attachment == SDN_ON_FILTER ? port->bridge : NULL;
    if (attachment == SDN_ON_TAG_BRIDGE) {
        (void)format_tag_bridge(port, tag_bridge); /* checked */
        master = tag_bridge;
        plan_tag_bridge(planner, master);
    }
    if (attachment == SDN_ON_SWITCH && port->has_firewall)
        master = planner->relay.bridge;
    const bool is_rewired = needs_rewiring(planner, master);
    const bool is_open = planner->facts->is_admitted && !is_rewired;
    if (is_rewired)
        plan_leaving(planner);
    if (port->link_down && planner->link->up)
        add_port_step(planner, SDN_PORT_DOWN, 0);
    if (choose_mtu(planner) != 0 && choose_mtu(planner) != planner->link->mtu)
        add_port_step(planner, SDN_PORT_SET_MTU, choose_mtu(planner));
    plan_rate(planner);
    plan_joining(planner, master, is_rewired);
    if (!port->link_down && !planner->link->up)
        add_port_step(planner, SDN_PORT_UP, 0);
    if (port->link_down == is_open)
        add_port_step(planner, is_open ? SDN_PORT_CLOSE : SDN_PORT_ADMIT, 0);
}

enum atl_code sdn_port_plan_plug(const struct sdn_port *port, const struct sdn_port_facts *facts,
                                 struct atl_arena *arena, struct sdn_port_plan *plan, struct atl_error *err)
{
    struct planner planner = {.port = port,
                              .facts = facts,
                              .link = sdn_links_find(facts->links, port->name),
                              .bridge = is_detached(port) ? NULL : sdn_links_find(facts->links, port->bridge),
                              .arena = arena,
                              .plan = plan};
    ATL_TRY(sdn_port_check(port, facts, err));
    if (planner.link == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the link '%s' does not exist", port->name);
    if (facts->record != NULL && facts->record->index == planner.link->index && !facts->record->is_stale)
        planner.known = facts->record;
    plan->record =
        (struct sdn_port_record){.port = *port,
                                 .index = planner.link->index,
                                 .bridge_index = planner.bridge != NULL ? planner.bridge->index : 0,
                                 .attachment = choose_attachment(port, planner.bridge)};
    (void)sdn_port_relay_names(port, &planner.relay); /* checked */
    plan_port(&planner);
    return ATL_OK;
}

void sdn_port_plan_unplug(const struct sdn_port_facts *facts, struct atl_arena *arena,
                          struct sdn_port_plan *plan)
{
    const struct sdn_port *port = &facts->record->port;
    struct planner planner = {.port = port,
                              .facts = facts,
                              .link = sdn_links_find(facts->links, port->name),
                              .arena = arena,
                              .plan = plan};
    if (planner.link != NULL && planner.link->index != facts->record->index)
        planner.link = NULL;
    (void)sdn_port_relay_names(port, &planner.relay); /* without names, it has no relay */
    plan_leaving(&planner);
}

/* --- all ports --- */

static bool has_port(const struct sdn_links *links, const char *queue)
{
    char name[2 * SDN_NAME_MAX];
    (void)snprintf(name, sizeof name, "tap%s", queue + strlen("ifb"));
    if (sdn_links_find(links, name) != NULL)
        return true;
    (void)snprintf(name, sizeof name, "veth%s", queue + strlen("ifb"));
    return sdn_links_find(links, name) != NULL;
}

static void plan_unused_bridge(const struct planner *planner, const struct sdn_links *links,
                               const struct sdn_link *bridge)
{
    for (size_t i = 0; i < links->count; i++) {
        if (links->links[i].master == bridge->index && links->links[i].vlan_id == 0)
            return;
    }
    for (size_t i = 0; i < links->count; i++) {
        if (links->links[i].master == bridge->index && links->links[i].serves_tag)
            add_step(planner, SDN_PORT_REMOVE_LINK, links->links[i].name, NULL, 0);
    }
    add_step(planner, SDN_PORT_REMOVE_LINK, bridge->name, NULL, 0);
}

void sdn_port_plan_leftovers(const struct sdn_links *links, struct atl_arena *arena,
                             struct sdn_port_plan *plan)
{
    const struct planner planner = {.arena = arena, .plan = plan};
    for (size_t i = 0; i < links->count; i++) {
        const struct sdn_link *link = &links->links[i];
        if (is_kind(link, "ifb") && sdn_port_name_read(link->name, "ifb", NULL, NULL) &&
            !has_port(links, link->name))
            add_step(&planner, SDN_PORT_REMOVE_LINK, link->name, NULL, 0);
        else if (link->serves_tag && is_kind(link, "bridge"))
            plan_unused_bridge(&planner, links, link);
    }
}

bool sdn_port_adopt(const struct sdn_port *port, const struct sdn_links *links,
                    struct sdn_port_record *ret_record)
{
    const struct sdn_link *link = sdn_links_find(links, port->name);
    const struct sdn_link *bridge = sdn_links_find(links, port->bridge);
    if (link == NULL || link->master == 0)
        return false;
    *ret_record = (struct sdn_port_record){
        .port = *port,
        .index = link->index,
        .bridge_index = bridge != NULL ? bridge->index : 0,
        .attachment = choose_attachment(port, bridge),
        .is_stale = link->is_on_switch || port->tag != 0 || port->trunks != NULL ||
                    (port->has_firewall && choose_attachment(port, bridge) == SDN_ON_SWITCH)};
    return true;
}

const char *sdn_port_step_describe(const struct sdn_port_step *step, struct atl_arena *arena)
{
    static const char *const texts[SDN_PORT_ACTIONS] = {
        [SDN_PORT_CLOSE] = "closing",
        [SDN_PORT_ADMIT] = "admitting",
        [SDN_PORT_UP] = "bringing up",
        [SDN_PORT_DOWN] = "applying link_down=1 to",
        [SDN_PORT_SET_MTU] = "setting the MTU of",
        [SDN_PORT_DETACH] = "detaching",
        [SDN_PORT_ATTACH] = "attaching",
        [SDN_PORT_ISOLATE] = "setting the isolation of",
        [SDN_PORT_SET_VLANS] = "setting the VLANs of",
        [SDN_PORT_SET_RATE] = "setting the rate of",
        [SDN_PORT_CREATE_BRIDGE] = "creating bridge",
        [SDN_PORT_CREATE_VLAN] = "creating VLAN",
        [SDN_PORT_CREATE_PAIR] = "creating link",
        [SDN_PORT_REMOVE_LINK] = "removing",
        [SDN_PORT_JOIN_SWITCH] = "adding to Open vSwitch",
        [SDN_PORT_LEAVE_SWITCH] = "removing from Open vSwitch",
    };
    atl_assert(step->action < SDN_PORT_ACTIONS);
    const bool attaches = step->action == SDN_PORT_ATTACH;
    return atl_arena_format(arena, "%s %s%s%s", texts[step->action], step->name, attaches ? " to " : "",
                            attaches ? step->other : "");
}
