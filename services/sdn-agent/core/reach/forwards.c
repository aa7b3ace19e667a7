/* Plans the published ports of a node, and writes their table; see reach.h. */
#include <string.h>

#include "core/reach/reach.h"
#include "pure/base/array.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

#define LOOPBACK "127.0.0.0/8"

const char sdn_forwards_removal[] = "add table ip atoll_publish\ndelete table ip atoll_publish\n";

const char *sdn_forward_state_to_text(enum sdn_forward_state state)
{
    static const char *const texts[SDN_FORWARD_STATES] = {"stopped",         "not-routed", "no-address",
                                                          "foreign-address", "taken",      "open"};
    return texts[state];
}

/* --- the plan --- */

/* The answers of the guest must return through the node. A link in a VRF is out of the node's reach. */
static bool is_routed_by_node(const struct sdn_reach_input *input, const struct sdn_guest_nic *nic)
{
    const struct sdn_link *link = sdn_links_find(&input->state->links, nic->bridge);
    if (link == NULL || link->master != 0 || nic->tag != 0 || !input->state->forwarding)
        return false;
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(input->zones, nic->bridge);
    if (vnet != NULL)
        return sdn_zone_holds_gateways(sdn_config_zone(input->zones, vnet->zone));
    const struct sdn_bridge_config *bridge =
        ATL_FIND(input->bridges->items, input->bridges->count, name, nic->bridge);
    return bridge != NULL && (bridge->nat || bridge->is_private);
}

/* Takes the first interface that can get the packets. */
static struct sdn_forward find_target(const struct sdn_reach_input *input,
                                      const struct sdn_reach_guest *guest)
{
    struct sdn_forward forward = {
        .vmid = guest->vmid, .state = guest->nics.count > 0 ? SDN_FORWARD_STOPPED : SDN_FORWARD_NOT_ROUTED};
    for (const struct sdn_guest_nic *nic = guest->nics.items; nic < guest->nics.items + guest->nics.count;
         nic++) {
        if (!input->is_plugged(input->user, nic))
            continue;
        if (!is_routed_by_node(input, nic)) {
            forward.state = forward.state == SDN_FORWARD_STOPPED ? SDN_FORWARD_NOT_ROUTED : forward.state;
            continue;
        }
        const struct atl_cidr address = sdn_reach_address(input, nic);
        const struct atl_cidr *gateway = sdn_reach_gateway(input, nic->bridge, &address);
        forward.state = gateway != NULL ? SDN_FORWARD_OPEN : SDN_FORWARD_NO_ADDRESS;
        if (gateway == NULL)
            continue;
        forward.target = address;
        forward.target.prefix = gateway->prefix;
        (void)atl_copy(forward.bridge, sizeof forward.bridge, nic->bridge);
        break;
    }
    return forward;
}

static bool is_same_entry(const struct sdn_forward *one, const struct sdn_forward *other)
{
    const struct atl_port_span *left = &one->published.span;
    const struct atl_port_span *right = &other->published.span;
    return one->vmid == other->vmid && left->first == right->first && left->last == right->last &&
           left->is_udp == right->is_udp && strcmp(left->address, right->address) == 0;
}

/* Returns the open forward for the same entry of the same guest, or NULL. */
static const struct sdn_forward *find_open(const struct sdn_forwards *forwards,
                                           const struct sdn_forward *wanted)
{
    for (size_t i = 0; i < forwards->count; i++)
        if (forwards->items[i].state == SDN_FORWARD_OPEN && is_same_entry(&forwards->items[i], wanted))
            return &forwards->items[i];
    return NULL;
}

static void close_doubles(struct sdn_forwards *forwards, const struct sdn_forwards *previous)
{
    for (struct sdn_forward *one = forwards->items; one < forwards->items + forwards->count; one++) {
        for (struct sdn_forward *earlier = forwards->items; earlier < one && one->state == SDN_FORWARD_OPEN;
             earlier++) {
            if (earlier->state != SDN_FORWARD_OPEN ||
                !atl_port_spans_overlap(&earlier->published.span, &one->published.span))
                continue;
            (find_open(previous, one) != NULL ? earlier : one)->state = SDN_FORWARD_TAKEN;
        }
    }
}

static enum sdn_forward_state judge_node_ports(const struct sdn_reach_input *input,
                                               const struct atl_port_spans *listeners,
                                               const struct atl_port_span *span)
{
    const struct atl_cidr address = atl_cidr_of(span->address);
    if (span->address[0] != '\0' && !sdn_reach_is_local(input->state, &address))
        return SDN_FORWARD_FOREIGN_ADDRESS;
    /* A listener takes only its own port from a range. */
    return atl_port_span_reserved_for(span) != NULL ||
                   (span->first == span->last && atl_listeners_take(listeners, span))
               ? SDN_FORWARD_TAKEN
               : SDN_FORWARD_OPEN;
}

struct sdn_forwards sdn_forwards_plan(const struct sdn_reach_input *input,
                                      const struct atl_port_spans *listeners,
                                      const struct sdn_forwards *previous, struct atl_arena *arena)
{
    struct sdn_forwards forwards = {0};
    for (size_t i = 0; i < input->guests->count; i++) {
        const struct sdn_reach_guest *guest = &input->guests->items[i];
        if (guest->published.count == 0)
            continue;
        const struct sdn_forward target = find_target(input, guest);
        for (size_t k = 0; k < guest->published.count; k++) {
            struct sdn_forward forward = target;
            forward.published = guest->published.items[k];
            if (forward.state == SDN_FORWARD_OPEN)
                forward.state = judge_node_ports(input, listeners, &forward.published.span);
            ATL_PUSH(arena, &forwards, forward);
        }
    }
    close_doubles(&forwards, previous);
    return forwards;
}

struct sdn_forwards sdn_forwards_without(const struct sdn_forwards *one, const struct sdn_forwards *other,
                                         struct atl_arena *arena)
{
    struct sdn_forwards rest = {0};
    for (size_t i = 0; i < one->count; i++) {
        const struct sdn_forward *own = &one->items[i];
        const struct sdn_forward *found = own->state == SDN_FORWARD_OPEN ? find_open(other, own) : own;
        if (found == NULL || found->published.guest_first != own->published.guest_first ||
            strcmp(found->target.text, own->target.text) != 0)
            ATL_PUSH(arena, &rest, *own);
    }
    return rest;
}

struct atl_list sdn_forwards_loopback_bridges(const struct sdn_forwards *forwards, struct atl_arena *arena)
{
    struct atl_list bridges = {0};
    for (size_t i = 0; i < forwards->count; i++) {
        const struct sdn_forward *forward = &forwards->items[i];
        const char *address = forward->published.span.address;
        if (forward->state == SDN_FORWARD_OPEN && (address[0] == '\0' || atl_text_begins(address, "127.")))
            atl_list_add(&bridges, forward->bridge, arena);
    }
    return bridges;
}

/* --- the table --- */

static void write_port_match(const struct atl_port_span *span, struct atl_buf *out)
{
    if (span->address[0] != '\0')
        atl_buf_printf(out, "ip daddr %s ", span->address);
    atl_buf_printf(out, "%s dport %u", span->is_udp ? "udp" : "tcp", span->first);
    if (span->last != span->first)
        atl_buf_printf(out, "-%u", span->last);
}

static void write_forward(const struct sdn_forward *forward, const struct atl_port_spans *listeners,
                          struct atl_buf *out)
{
    const struct atl_port_span *span = &forward->published.span;
    const int shift = forward->published.guest_first - span->first;
    for (size_t i = 0; i < listeners->count; i++) {
        if (!atl_port_spans_overlap(&listeners->items[i], span))
            continue;
        write_port_match(&listeners->items[i], out);
        atl_buf_text(out, " return\n");
    }
    write_port_match(span, out);
    atl_buf_printf(out, " dnat to %s", forward->target.text);
    if (span->first == span->last) {
        atl_buf_printf(out, ":%u", forward->published.guest_first);
    } else if (shift != 0) { /* nftables cannot add to a port */
        atl_buf_printf(out, " : %s dport map {", span->is_udp ? "udp" : "tcp");
        for (int port = span->first; port <= span->last; port++)
            atl_buf_printf(out, " %d : %d%s", port, port + shift, port < span->last ? "," : " }");
    }
    atl_buf_char(out, '\n');
}

/*
 * The answer to a neighbour of the guest, or to the loopback, would not pass the node, so these get the
 * node's address. A bridge that gets packets from the loopback would also let its guests send to it, which
 * `guard` prevents.
 */
const char *sdn_forwards_to_text(const struct sdn_forwards *forwards, const struct atl_port_spans *listeners,
                                 struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf ports = {0};
    ATL_BUF_AT_EXIT struct atl_buf answers = {0};
    ATL_BUF_AT_EXIT struct atl_buf guard = {0};
    uint32_t last_vmid = 0;
    for (size_t i = 0; i < forwards->count; i++) {
        const struct sdn_forward *forward = &forwards->items[i];
        if (forward->state != SDN_FORWARD_OPEN)
            continue;
        write_forward(forward, listeners, &ports);
        const struct atl_cidr network = atl_cidr_first(&forward->target, 0);
        const char *const sources[] = {LOOPBACK, atl_cidr_to_text(&network, arena)};
        for (size_t k = 0; k < ATL_COUNT(sources) && forward->vmid != last_vmid; k++)
            atl_buf_printf(&answers, "ip daddr %s ip saddr %s masquerade\n", forward->target.text,
                           sources[k]);
        last_vmid = forward->vmid;
    }
    if (ports.length == 0)
        return NULL;
    const struct atl_list bridges = sdn_forwards_loopback_bridges(forwards, arena);
    for (size_t i = 0; i < 2 * bridges.count; i++)
        atl_buf_printf(&guard, "iifname \"%s\" ip %s " LOOPBACK " drop\n", bridges.items[i / 2],
                       i % 2 == 0 ? "daddr" : "saddr");
    return atl_arena_format(
        arena,
        "table ip atoll_publish {\nchain ports {\n%s}\nchain answers {\n%s}\n"
        "chain guard { type filter hook prerouting priority raw;\n%s}\n"
        "chain prerouting { type nat hook prerouting priority dstnat; ip daddr != " LOOPBACK
        " fib daddr type local jump ports; }\n"
        "chain output { type nat hook output priority -100; fib daddr type local jump ports; }\n"
        "chain postrouting { type nat hook postrouting priority srcnat; ct status dnat jump answers; }\n}\n",
        ports.data, answers.data, guard.data ?: "");
}
