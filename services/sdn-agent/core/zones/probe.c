/* Writes and reads probes, and explains the missing ones; see probe.h. */
#include "core/zones/probe.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/status.msg.h"
#include "core/ports/port.h"
#include "core/zones/compile.h"
#include "pure/base/big_endian.h"

/* Positions in the frame. */
constexpr int TYPE_AT = 12;
constexpr int TOKEN_AT = 14;
constexpr int SENDER_AT = 22;
constexpr int KIND_AT = 24;
constexpr int VNET_AT = 25;
constexpr int VNET_BYTES = 9;
/* a frame of a bridge has its position in place of the name of a vnet */
constexpr int SMALL = 1;
constexpr int LARGE = 2;
constexpr int OF_BRIDGE = 4;
constexpr int VLAN_TYPE = 0x8100;
constexpr int VLAN_MAX = 4094;

struct sdn_probe sdn_probe_begin(const struct sdn_config *config, const Atoll__Sdn__V1__ProbeRequest *request,
                                 const char *node, struct atl_arena *arena)
{
    const struct atl_objects *vnets = &config->files[SDN_VNETS];
    struct sdn_probe probe = {.request = request,
                              .vnets = atl_arena_array(arena, struct sdn_probe_vnet, vnets->count + 1)};
    while (probe.own < request->n_nodes && strcmp(request->nodes[probe.own], node) != 0)
        probe.own++;
    for (size_t i = 0; i < vnets->count && probe.own < request->n_nodes; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = (const void *)config->by_name[SDN_VNETS][i]->message;
        const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(config, vnet->zone);
        if (!sdn_zone_is(zone, "simple") && sdn_zone_has_node(zone, node) &&
            (request->vnet == NULL || strcmp(request->vnet, vnet->id) == 0))
            probe.vnets[probe.count++] =
                (struct sdn_probe_vnet){.vnet = vnet,
                                        .zone = zone,
                                        .fabric = sdn_zone_fabric(config, zone),
                                        .heard = atl_arena_alloc(arena, request->n_nodes)};
    }
    return probe;
}

static void add_bridge(Atoll__Sdn__V1__ProbeRequest *request, size_t *capacity, const char *name,
                       uint32_t tag, struct atl_arena *arena)
{
    for (size_t i = 0; i < request->n_bridges; i++)
        if (request->bridges[i]->tag == tag && atl_text_is(request->bridges[i]->name, name))
            return;
    if (request->n_bridges == SDN_PROBE_BRIDGES_MAX || tag > VLAN_MAX)
        return;
    auto bridge = pb_sdn_probe_bridge_new(arena);
    pb_sdn_probe_bridge_copy_name(bridge, arena, name);
    bridge->tag = tag;
    pb_sdn_probe_request_add_bridges(request, arena, capacity, bridge);
}

void sdn_probe_choose_bridges(const struct sdn_config *config, const struct atl_list *names,
                              const struct sdn_guest_nics *nics, struct atl_arena *arena,
                              Atoll__Sdn__V1__ProbeRequest *request)
{
    size_t capacity = 0;
    for (size_t i = 0; i < names->count; i++)
        add_bridge(request, &capacity, names->items[i], 0, arena);
    for (size_t i = 0; i < nics->count; i++) {
        const struct sdn_guest_nic *nic = &nics->items[i];
        if (sdn_config_vnet(config, nic->bridge) == NULL) /* VLAN 1 leaves a bridge without a tag */
            add_bridge(request, &capacity, nic->bridge, nic->tag > 1 ? nic->tag : 0, arena);
    }
}

/* Open vSwitch hides its ports from the kernel, but the link of its bridge is a trunk. */
static bool is_uplink(const struct sdn_device *bridge, const struct sdn_device *link)
{
    if (bridge->kind != SDN_KIND_BRIDGE)
        return link == bridge;
    return link->owner == SDN_FOREIGN && atl_text_is(link->master, bridge->name) &&
           !sdn_is_port_name(link->name);
}

void sdn_probe_find_uplinks(struct sdn_probe *probe, const struct sdn_network *kernel,
                            struct atl_arena *arena)
{
    const Atoll__Sdn__V1__ProbeRequest *request = probe->request;
    probe->bridges = atl_arena_array(arena, struct sdn_probe_bridge, request->n_bridges + 1);
    for (size_t i = 0; i < request->n_bridges; i++) {
        const struct sdn_device *device = sdn_network_device(kernel, request->bridges[i]->name);
        struct sdn_probe_bridge *bridge = &probe->bridges[i];
        if (device == NULL)
            continue;
        bridge->heard = atl_arena_alloc(arena, request->n_nodes + 1);
        bridge->mtu = device->mtu < UINT16_MAX ? device->mtu : UINT16_MAX;
        for (size_t k = 0; k < kernel->device_count && bridge->uplink_count < SDN_PROBE_UPLINKS_MAX; k++)
            if (is_uplink(device, &kernel->devices[k]))
                bridge->uplinks[bridge->uplink_count++] = kernel->devices[k].index;
    }
}

static void begin_frame(const struct sdn_probe *probe, uint8_t kind, uint8_t *frame)
{
    const uint8_t source[SDN_MAC_BYTES] = {
        0x02, 0xa7, 0x01, 0x10, (uint8_t)(probe->own >> 8), (uint8_t)probe->own};
    memset(frame, 0, SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES);
    memset(frame, 0xff, SDN_MAC_BYTES);
    memcpy(frame + SDN_MAC_BYTES, source, sizeof source);
    atl_big_endian_put(frame + TYPE_AT, 2, SDN_PROBE_TYPE);
    atl_big_endian_put(frame + TOKEN_AT, 8, probe->request->token);
    atl_big_endian_put(frame + SENDER_AT, 2, probe->own);
    frame[KIND_AT] = kind;
}

void sdn_probe_write(const struct sdn_probe *probe, const struct sdn_probe_vnet *vnet, bool is_large,
                     uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES])
{
    begin_frame(probe, is_large ? LARGE : SMALL, frame);
    (void)atl_copy((char *)frame + VNET_AT, VNET_BYTES, vnet->vnet->id);
}

size_t sdn_probe_write_for_bridge(
    const struct sdn_probe *probe, size_t at, bool is_large,
    uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_TAG_BYTES + SDN_PROBE_SMALL_BYTES])
{
    const uint32_t tag = probe->request->bridges[at]->tag;
    const size_t size = SDN_PROBE_HEADER_BYTES + (is_large ? probe->bridges[at].mtu : SDN_PROBE_SMALL_BYTES);
    begin_frame(probe, OF_BRIDGE | (is_large ? LARGE : SMALL), frame);
    atl_big_endian_put(frame + VNET_AT, 2, at);
    if (tag == 0)
        return size;
    memmove(frame + TYPE_AT + SDN_PROBE_TAG_BYTES, frame + TYPE_AT,
            SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES - TYPE_AT);
    atl_big_endian_put(frame + TYPE_AT, 2, VLAN_TYPE);
    atl_big_endian_put(frame + TYPE_AT + 2, 2, tag);
    return size + SDN_PROBE_TAG_BYTES;
}

static void read_for_bridge(struct sdn_probe *probe, int link, uint32_t tag, const uint8_t *frame)
{
    const uint64_t sender = atl_big_endian_get(frame + SENDER_AT, 2);
    const uint64_t at = atl_big_endian_get(frame + VNET_AT, 2);
    if (at >= probe->request->n_bridges || sender >= probe->request->n_nodes ||
        probe->request->bridges[at]->tag != tag)
        return;
    const struct sdn_probe_bridge *bridge = &probe->bridges[at];
    for (size_t i = 0; i < bridge->uplink_count; i++)
        if (bridge->uplinks[i] == link)
            bridge->heard[sender] |= frame[KIND_AT] & (SMALL | LARGE);
}

static int by_name(const void *name, const void *vnet)
{
    return strncmp(name, ((const struct sdn_probe_vnet *)vnet)->vnet->id, VNET_BYTES);
}

void sdn_probe_read(struct sdn_probe *probe, int link, uint32_t tag, const uint8_t *frame, size_t size)
{
    if (size < VNET_AT + VNET_BYTES || atl_big_endian_get(frame + TOKEN_AT, 8) != probe->request->token)
        return;
    if ((frame[KIND_AT] & OF_BRIDGE) != 0) {
        read_for_bridge(probe, link, tag, frame);
        return;
    }
    const uint64_t sender = atl_big_endian_get(frame + SENDER_AT, 2);
    const struct sdn_probe_vnet *vnet =
        bsearch(frame + VNET_AT, probe->vnets, probe->count, sizeof *probe->vnets, by_name);
    if (vnet != NULL && vnet->link == link && sender < probe->request->n_nodes)
        vnet->heard[sender] |= frame[KIND_AT] & (SMALL | LARGE);
}

/* The VLAN that a switch must carry for the vnet, or 0. */
static uint32_t vlan_of(const struct sdn_probe_vnet *vnet)
{
    if (sdn_zone_is(vnet->zone, "qinq"))
        return vnet->zone->settings->tag;
    return sdn_zone_is(vnet->zone, "vlan") ? vnet->vnet->settings->tag : 0;
}

static const char *explain_silence(const struct sdn_probe_vnet *vnet, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__ZoneSettings *zone = vnet->zone->settings;
    const uint32_t port = zone->has_vxlan_port ? zone->vxlan_port : SDN_VXLAN_PORT;
    if (sdn_fabric_is_wireguard(vnet->fabric))
        return atl_arena_format(
            arena, "no probe arrives; the UDP port of WireGuard fabric %s is blocked between the nodes",
            vnet->fabric->id);
    if (sdn_zone_is(vnet->zone, "vxlan"))
        return atl_arena_format(
            arena, "no probe arrives; UDP port %" PRIu32 " is blocked between the nodes, or a peer is wrong",
            port);
    if (sdn_zone_is(vnet->zone, "evpn"))
        return atl_arena_format(arena,
                                "no probe arrives; UDP port %" PRIu32
                                " or BGP (TCP port 179) is blocked between the nodes",
                                port);
    return atl_arena_format(arena,
                            "no probe arrives; VLAN %" PRIu32 " is missing on a switch or on a port of %s",
                            vlan_of(vnet), zone->bridge);
}

static const char *explain_bridge(const Atoll__Sdn__V1__ProbeBridge *asked,
                                  const struct sdn_probe_bridge *bridge, size_t sender,
                                  struct atl_arena *arena)
{
    if (bridge->heard[sender] != 0)
        return "small probes arrive, but those of the full MTU do not; give the bridges, their ports and the "
               "switches the same MTU";
    if (asked->tag != 0)
        return atl_arena_format(
            arena, "no probe arrives; VLAN %" PRIu32 " is missing on a switch or on a port of %s", asked->tag,
            asked->name);
    return atl_arena_format(arena, "no probe arrives; the ports of %s are not in the same network",
                            asked->name);
}

static void report_bridge(const struct sdn_probe *probe, size_t at, struct atl_arena *arena, size_t *capacity,
                          Atoll__Sdn__V1__CheckReply *reply)
{
    const Atoll__Sdn__V1__ProbeRequest *request = probe->request;
    const struct sdn_probe_bridge *bridge = &probe->bridges[at];
    const bool is_absent = bridge->uplink_count == 0;
    for (size_t i = 0; i < request->n_nodes; i++) {
        if (is_absent ? i != probe->own : i == probe->own || (bridge->heard[i] & LARGE) != 0)
            continue;
        auto finding = pb_sdn_finding_new(arena);
        finding->bridge = request->bridges[at]->name;
        finding->has_tag = request->bridges[at]->tag != 0;
        finding->tag = request->bridges[at]->tag;
        finding->from = request->nodes[i];
        finding->to = request->nodes[probe->own];
        pb_sdn_finding_set_result(finding, is_absent ? "ok" : bridge->heard[i] != 0 ? "mtu" : "unreachable");
        pb_sdn_finding_set_message(finding,
                                   is_absent ? "" : explain_bridge(request->bridges[at], bridge, i, arena));
        pb_sdn_check_reply_add_entry(reply, arena, capacity, finding);
    }
}

void sdn_probe_report(const struct sdn_probe *probe, struct atl_arena *arena,
                      Atoll__Sdn__V1__CheckReply *reply)
{
    char *const *nodes = probe->request->nodes;
    size_t capacity = reply->n_entry;
    for (size_t i = 0; i < probe->request->n_bridges && probe->own < probe->request->n_nodes; i++)
        report_bridge(probe, i, arena, &capacity, reply);
    for (size_t i = 0; i < probe->count; i++) {
        const struct sdn_probe_vnet *vnet = &probe->vnets[i];
        for (size_t k = 0; k < probe->request->n_nodes && vnet->link != 0; k++) {
            if (k == probe->own || !sdn_zone_has_node(vnet->zone, nodes[k]) || (vnet->heard[k] & LARGE) != 0)
                continue;
            auto finding = pb_sdn_finding_new(arena);
            finding->vnet = vnet->vnet->id;
            finding->tag = vlan_of(vnet);
            finding->has_tag = finding->tag != 0;
            finding->from = nodes[k];
            finding->to = nodes[probe->own];
            pb_sdn_finding_set_result(finding, vnet->heard[k] != 0 ? "mtu" : "unreachable");
            pb_sdn_finding_set_message(
                finding, vnet->heard[k] != 0
                             ? atl_arena_format(
                                   arena,
                                   "small probes arrive, but those of %" PRIu32
                                   " bytes do not; raise the MTU between the nodes, or lower that of zone %s",
                                   vnet->mtu, vnet->zone->id)
                             : explain_silence(vnet, arena));
            pb_sdn_check_reply_add_entry(reply, arena, &capacity, finding);
        }
    }
}
