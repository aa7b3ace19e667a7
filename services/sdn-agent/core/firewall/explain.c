/* Names the lines that decide on a packet; see explain.h. */
#include "core/firewall/explain.h"

#include <string.h>

#include "atoll/firewall/v1/firewall.msg.h"
#include "core/firewall/barrier.h"
#include "core/firewall/nat.h"
#include "core/firewall/paths.h"
#include "core/zones/compile.h"

static bool has_port(const struct sdn_fw_ranges *ports, uint16_t port)
{
    return ports->count == 0 || sdn_fw_ranges_have(ports, port);
}

static bool is_any_or(int wanted, int value)
{
    return wanted == SDN_FW_ANY || wanted == value;
}

static bool matches(const struct sdn_fw_line *line, const struct sdn_fw_packet *packet)
{
    if (line->special != NULL ||
        (line->iface != NULL && (packet->iface == NULL || strcmp(line->iface, packet->iface) != 0)))
        return false;
    if (line->source != NULL &&
        sdn_fw_ranges_have(&line->source->of[packet->family], packet->source) == line->negates_source)
        return false;
    if (line->dest != NULL && !sdn_fw_ranges_have(&line->dest->of[packet->family], packet->dest))
        return false;
    return is_any_or(line->family, (int)packet->family) && is_any_or(line->protocol, packet->protocol) &&
           has_port(&line->sports, packet->sport) && has_port(&line->dports, packet->dport) &&
           is_any_or(line->icmp.type, packet->icmp.type) && is_any_or(line->icmp.code, packet->icmp.code);
}

const struct sdn_fw_line *sdn_fw_chain_decide(const struct sdn_fw_chain *chain,
                                              const struct sdn_fw_packet *packet)
{
    const struct sdn_fw_line *line = chain->lines;
    while (!matches(line, packet))
        line++;
    return line;
}

const char *sdn_fw_origin_to_text(const struct sdn_fw_origin *origin, struct atl_arena *arena)
{
    if (origin->reason != NULL)
        return origin->reason;
    return atl_arena_format(arena, "rule %zu of %s%s (%s)", origin->position,
                            origin->group != NULL ? "group " : "", origin->group ?: origin->path,
                            atl_fw_rule_to_text(origin->entry, arena));
}

bool sdn_fw_covers_port(const struct atl_fw_file *guest, const struct sdn_port *port, uint32_t format)
{
    return port->follows_guest ? atl_fw_stands_alone(guest, format) : port->has_firewall;
}

const char *sdn_fw_why_open(const struct sdn_fw_input *input, const struct atl_fw_file *own,
                            const struct sdn_port *port)
{
    static const char *const texts[ATL_FW_SCOPES] = {
        "the firewall of the cluster is off", "the firewall of the node is off",
        "the firewall of the guest is off", "the firewall of the vnet is off"};
    if (!atl_fw_cluster_allows(input->cluster, own, input->format))
        return texts[ATL_FW_CLUSTER];
    if (!atl_fw_is_on(own, "enable"))
        return texts[own->scope];
    if (port == NULL || sdn_fw_covers_port(own, port, input->format))
        return NULL;
    return port->follows_guest ? "the interface lacks firewall=1" : "the interface has firewall=0";
}

/* --- the packet --- */

static bool find_address(const char *list, int family, struct atl_arena *arena,
                         struct atl_ip_range *ret_range, char **ret_text)
{
    for (const char *const *item = sdn_list_split(list, arena); *item != NULL; item++) {
        *ret_text = atl_arena_strndup(arena, *item, strcspn(*item, "/"));
        if (atl_ip_range_from_text(*ret_text, ret_range) && is_any_or(family, (int)ret_range->family))
            return true;
    }
    return false;
}

static enum atl_code choose_addresses(const Atoll__Firewall__V1__ExplainRequest *request,
                                      const struct sdn_fw_end *ends, struct atl_arena *arena,
                                      struct sdn_fw_packet *packet, Atoll__Firewall__V1__Explanation *answer,
                                      struct atl_error *err)
{
    const char *lists[] = {request->source ?: sdn_fw_path_sources(ends, arena),
                           request->dest ?: ends[1].addresses};
    struct atl_ip_range source;
    struct atl_ip_range dest;
    for (int i = 0; i < 2; i++)
        if (!find_address(lists[i], SDN_FW_ANY, arena, &source, &answer->source))
            return atl_fail(err, ATL_E_INVALID, i == 0 ? "source" : "dest",
                            "the configuration has no address of %s; give it as '%s'", ends[i].label,
                            i == 0 ? "source" : "dest");
    for (enum atl_ip_family family = packet->protocol == SDN_FW_ICMP6 ? ATL_IPV6 : ATL_IPV4;
         family < ATL_IP_FAMILIES; family++) {
        if (!find_address(lists[0], (int)family, arena, &source, &answer->source) ||
            !find_address(lists[1], (int)family, arena, &dest, &answer->dest))
            continue;
        packet->family = family;
        packet->source = source.first;
        packet->dest = dest.first;
        if (family == ATL_IPV6 && packet->protocol == SDN_FW_ICMP)
            packet->protocol = SDN_FW_ICMP6;
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_INVALID, "dest",
                    ATL_CODED("address-versions", "%s and %s have no addresses of the same version"),
                    ends[0].label, ends[1].label);
}

static enum atl_code read_port(const struct sdn_fw_names *names, const char *field, const char *text,
                               struct atl_arena *arena, uint16_t *ret_port, struct atl_error *err)
{
    struct sdn_fw_ranges ports = {0};
    if (text == NULL || !sdn_fw_ports_read(names, text, &ports, arena) || ports.count != 1 ||
        ports.items[0].first != ports.items[0].last)
        return atl_fail(
            err, ATL_E_INVALID, field,
            ATL_CODED("port-required", "the protocol needs one port, as a number or the name of a service"));
    *ret_port = (uint16_t)ports.items[0].first;
    return ATL_OK;
}

static enum atl_code read_service(const Atoll__Firewall__V1__ExplainRequest *request,
                                  const struct sdn_fw_names *names, struct atl_arena *arena,
                                  struct sdn_fw_packet *packet, struct atl_error *err)
{
    if (packet->protocol == SDN_FW_ICMP || packet->protocol == SDN_FW_ICMP6) {
        if (!sdn_fw_icmp_read(packet->protocol, request->icmp_type ?: "echo-request", &packet->icmp) ||
            packet->icmp.type == SDN_FW_ANY)
            return atl_fail(err, ATL_E_INVALID, "icmp-type",
                            ATL_CODED("unknown-icmp-type", "unknown ICMP type"));
        packet->icmp.code = packet->icmp.code == SDN_FW_ANY ? 0 : packet->icmp.code;
    }
    if (!sdn_fw_has_ports(packet->protocol))
        return ATL_OK;
    ATL_TRY(read_port(names, "dport", request->dport, arena, &packet->dport, err));
    return read_port(names, "sport", request->sport ?: "49152", arena, &packet->sport, err);
}

/* --- its way --- */

struct way {
    const struct sdn_fw_end *ends;
    struct sdn_fw_packet packet;
    struct atl_arena *arena;
    Atoll__Firewall__V1__Explanation *answer;
    Atoll__Firewall__V1__Step *deciding; /* the one that refuses, or the last that filters */
};

static bool has_ended(const struct way *way)
{
    return way->deciding != NULL && strcmp(way->deciding->verdict, "ACCEPT") != 0;
}

static void add_step(struct way *way, const char *place, const char *why_open,
                     const struct sdn_fw_chain *chain, const struct sdn_fw_packet *packet)
{
    if (has_ended(way))
        return;
    auto step = pb_firewall_step_new(way->arena);
    pb_firewall_explanation_add_steps(way->answer, way->arena, NULL, step);
    pb_firewall_step_set_place(step, place);
    pb_firewall_step_set_verdict(step, "ACCEPT");
    pb_firewall_step_set_reason(step, why_open);
    if (why_open != NULL)
        return;

    atl_assert(chain != NULL);
    const struct sdn_fw_line *line = sdn_fw_chain_decide(chain, packet);
    way->deciding = step;
    if (chain->fault != NULL && line->origin.id != NULL) {
        pb_firewall_step_set_verdict(step, "UNKNOWN");
        step->reason = atl_arena_format(
            way->arena, "the last good rules stay in force, or else all is dropped, because of %s",
            chain->fault);
        return;
    }
    pb_firewall_step_set_verdict(step, sdn_fw_verdicts[line->verdict]);
    pb_firewall_step_set_reason(step, sdn_fw_origin_to_text(&line->origin, way->arena));
    pb_firewall_step_set_id(step, line->origin.id);
    pb_firewall_step_set_file(step, line->origin.path);
    pb_firewall_step_set_group(step, line->origin.group);
    if (line->origin.entry != NULL)
        pb_firewall_step_set_pos(step, (uint32_t)line->origin.position);
}

static const char *why_open_at(const struct sdn_fw_end *end, const struct atl_fw_file *own,
                               const struct sdn_port *port)
{
    return end->is_suspended ? "the firewall is suspended on the node"
                             : sdn_fw_why_open(end->input, own, port);
}

static void pass_end(struct way *way, const struct sdn_fw_end *end, enum sdn_fw_direction direction)
{
    struct sdn_fw_context context = {.input = end->input, .guest = end->guest, .arena = way->arena};
    const char *word = direction == SDN_FW_IN ? "incoming" : "outgoing";
    if (end->node_name == NULL)
        return;
    const struct sdn_fw_chain chain = end->guest != NULL
                                          ? sdn_fw_port_chain(&context, end->node, end->port, direction)
                                          : sdn_fw_node_chain(&context, end->node, direction);
    add_step(way,
             end->guest != NULL
                 ? atl_arena_format(way->arena, "%s, net%" PRIu32 ", %s", end->label, end->port->nic, word)
                 : atl_arena_format(way->arena, "%s, %s", end->label, word),
             why_open_at(end, end->guest ?: end->node, end->port), &chain, &way->packet);
}

/* True if the guest's node is its gateway to the other end. */
static bool is_routed(const struct way *way, const struct sdn_fw_end *end, const struct sdn_fw_end *other)
{
    return sdn_fw_path_is_routed(end, other, end == way->ends ? way->answer->dest : way->answer->source,
                                 way->arena);
}

/* Returns the filter between the guest and the other end, or NULL. */
static const struct atl_fw_file *pass_network(struct way *way, const struct sdn_fw_end *end,
                                              const struct sdn_fw_end *other,
                                              const struct atl_fw_file *passed)
{
    struct sdn_fw_context context = {.input = end->input, .arena = way->arena};
    struct sdn_fw_packet packet = way->packet;
    const bool routes = is_routed(way, end, other);
    if (end->vnet == NULL && !routes)
        return NULL;
    const struct atl_fw_file *file = routes ? end->node : end->vnet;
    if (passed != NULL && strcmp(passed->path, file->path) == 0)
        return file;
    packet.iface = end == way->ends ? end->port->bridge : packet.iface;
    const struct sdn_fw_chain chain = routes ? sdn_fw_node_chain(&context, file, SDN_FW_FORWARD)
                                             : sdn_fw_vnet_chain(&context, file, end->port->bridge);
    add_step(way,
             routes ? atl_arena_format(way->arena, "node %s, routing", end->node_name)
                    : atl_arena_format(way->arena, "vnet %s", end->port->bridge),
             why_open_at(end, file, NULL), &chain, &packet);
    return file;
}

static bool is_on_vnet(const struct sdn_fw_end *end)
{
    return end->port != NULL && sdn_config_vnet(end->input->zones, end->port->bridge) != NULL;
}

static void end_at_gap(struct way *way, struct sdn_fw_gap gap)
{
    if (has_ended(way) || gap.place == NULL)
        return;
    add_step(way, gap.place, gap.reason, NULL, &way->packet);
    way->deciding = way->answer->steps[way->answer->n_steps - 1];
    pb_firewall_step_set_verdict(way->deciding, "DROP");
}

static void pass_barrier(struct way *way)
{
    const struct sdn_fw_end *from = &way->ends[0];
    const struct sdn_fw_end *to = &way->ends[1];
    const char *zone = NULL;
    const char *reason = NULL;
    if (has_ended(way) || !is_on_vnet(to) || (!is_on_vnet(from) && !is_routed(way, to, from)))
        return;
    for (const struct sdn_fw_end *end = is_on_vnet(from) ? from : to; end <= to && reason == NULL; end++)
        reason = sdn_zone_rules_explain(end->input->zones, end->node_name,
                                        is_on_vnet(from) ? from->port->bridge : "", to->port->bridge, &zone);
    if (reason != NULL)
        end_at_gap(way, (struct sdn_fw_gap){atl_arena_format(way->arena, "zone %s", zone), reason});
}

static void pass_between_zones(struct way *way)
{
    const struct sdn_fw_end *from = &way->ends[0];
    const struct sdn_fw_end *to = &way->ends[1];
    if (has_ended(way) || from->port == NULL || to->port == NULL || !is_routed(way, from, to) ||
        !sdn_fw_barrier_separates(from->input, from->port->bridge, to->port->bridge) ||
        !is_routed(way, to, from))
        return;
    struct sdn_fw_context context = {.input = from->input, .arena = way->arena};
    struct sdn_fw_packet packet = way->packet;
    packet.iface = from->port->bridge;
    const struct sdn_fw_chain chain = sdn_fw_barrier_chain(&context, from->node);
    add_step(way, atl_arena_format(way->arena, "node %s, between zones", from->node_name), NULL, &chain,
             &packet);
}

static void pass_rules_of_peer(struct way *way)
{
    const struct sdn_fw_end *from = &way->ends[0];
    struct sdn_fw_input *input = from->input;
    struct sdn_fw_context context = {.input = input, .arena = way->arena};
    struct sdn_fw_set *sources = sdn_fw_nat_sources(input, way->arena);
    if (from->is_suspended || sources == NULL ||
        !sdn_fw_ranges_have(&sources->of[way->packet.family], way->packet.source))
        return;
    const struct atl_cidr dest = atl_cidr_of(way->answer->dest);
    for (const struct sdn_fw_peer *peer = input->read_peers(input->user, input->node, way->arena);
         peer->name != NULL; peer++) {
        const struct atl_list targets = sdn_fw_nat_targets(input, peer, way->arena);
        if (!atl_list_has(&targets, dest.text))
            continue;
        const struct sdn_fw_chain chain = sdn_fw_nat_chain(&context, peer, sources);
        add_step(way, atl_arena_format(way->arena, "node %s, incoming, before NAT", peer->name), NULL, &chain,
                 &way->packet);
    }
}

/* The filters after this step see the address of the sender's node. */
static void pass_nat(struct way *way)
{
    const struct sdn_fw_end *from = &way->ends[0];
    const struct sdn_fw_end *to = &way->ends[1];
    struct atl_ip_range range;
    const bool is_for_own_node = from->guest != NULL && to->guest == NULL && to->node_name != NULL &&
                                 strcmp(from->node_name, to->node_name) == 0;
    if (from->guest == NULL || is_for_own_node)
        return;
    pass_rules_of_peer(way);
    const char *address =
        sdn_fw_nat_translate(from->input, way->answer->source, way->answer->dest, way->arena);
    if (address == NULL || !atl_ip_range_from_text(address, &range))
        return;
    add_step(way, atl_arena_format(way->arena, "node %s, NAT", from->node_name),
             atl_arena_format(way->arena, "the source becomes %s", address), NULL, &way->packet);
    way->packet.source = range.first;
}

static void note_running_port(const struct way *way, const struct sdn_fw_end *end)
{
    if (!end->differs_from_file)
        return;
    const char *flag = end->port->has_firewall ? ",firewall=1" : ",firewall=0";
    pb_firewall_explanation_add_notes(
        way->answer, way->arena, NULL,
        atl_arena_format(
            way->arena,
            "Unlike its configuration, %s runs with bridge=%s%s on net%" PRIu32 " until its next start.",
            end->label, end->port->bridge, end->port->follows_guest ? "" : flag, end->port->nic));
}

static void add_notes(const struct way *way)
{
    for (int i = 0; i < 2; i++)
        note_running_port(way, &way->ends[i]);
    if (has_ended(way) || !sdn_fw_path_needs_router(way->ends, way->arena))
        return;
    pb_firewall_explanation_set_needs_router(way->answer, true);
    pb_firewall_explanation_add_notes(
        way->answer, way->arena, NULL,
        "The nodes do not connect the two networks, so the packet needs a router of yours.");
}

enum atl_code sdn_fw_explain(const Atoll__Firewall__V1__ExplainRequest *request,
                             const struct sdn_fw_end ends[2], const struct sdn_fw_names *names,
                             struct atl_arena *arena, Atoll__Firewall__V1__Explanation *answer,
                             struct atl_error *err)
{
    struct way way = {.ends = ends,
                      .arena = arena,
                      .answer = answer,
                      .packet = {.iface = request->iface,
                                 .icmp = {SDN_FW_ANY, SDN_FW_ANY},
                                 .protocol = sdn_fw_protocol_read(names, request->proto ?: "tcp")}};
    if (way.packet.protocol == SDN_FW_ANY)
        return atl_fail(err, ATL_E_INVALID, "proto", ATL_CODED("unknown-protocol", "unknown protocol"));
    ATL_TRY(choose_addresses(request, ends, arena, &way.packet, answer, err));
    ATL_TRY(read_service(request, names, arena, &way.packet, err));
    for (int i = 0; i < 2 && way.packet.iface == NULL; i++)
        if (ends[i].guest != NULL && ends[i].node_name != NULL && ends[1 - i].node_name != NULL &&
            strcmp(ends[i].node_name, ends[1 - i].node_name) == 0)
            way.packet.iface = ends[i].port->bridge;
    pass_end(&way, &ends[0], SDN_FW_OUT);
    pass_barrier(&way);
    end_at_gap(&way, sdn_fw_path_find_gap(ends, answer->dest, arena));
    pass_between_zones(&way);
    const struct atl_fw_file *passed = pass_network(&way, &ends[0], &ends[1], NULL);
    pass_nat(&way);
    (void)pass_network(&way, &ends[1], &ends[0], passed);
    pass_end(&way, &ends[1], SDN_FW_IN);
    add_notes(&way);
    pb_firewall_explanation_set_verdict(answer, way.deciding != NULL ? way.deciding->verdict : "ACCEPT");
    if (way.deciding != NULL)
        pb_firewall_step_set_deciding(way.deciding, true);
    if (way.deciding == NULL)
        pb_firewall_explanation_set_message(answer, "The connection is allowed, because nothing filters it.");
    else
        answer->message = atl_arena_format(arena, "%s at %s: %s.", answer->verdict, way.deciding->place,
                                           way.deciding->reason);
    return ATL_OK;
}
