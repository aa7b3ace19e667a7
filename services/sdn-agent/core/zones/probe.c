/* Writes and reads probes, and explains the missing ones; see probe.h. */
#include "core/zones/probe.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/sdn/v1/sdn.msg.h"
#include "core/zones/compile.h"
#include "pure/big_endian.h"

/* Positions in the frame. */
enum { TYPE_AT = 12, TOKEN_AT = 14, SENDER_AT = 22, KIND_AT = 24, VNET_AT = 25, VNET_BYTES = 9 };
enum { SMALL = 1, LARGE = 2 };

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
            probe.vnets[probe.count++] = (struct sdn_probe_vnet){
                .vnet = vnet, .zone = zone, .heard = atl_arena_alloc(arena, request->n_nodes)};
    }
    return probe;
}

void sdn_probe_write(const struct sdn_probe *probe, const struct sdn_probe_vnet *vnet, bool is_large,
                     uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES])
{
    const uint8_t source[SDN_MAC_BYTES] = {
        0x02, 0xa7, 0x01, 0x10, (uint8_t)(probe->own >> 8), (uint8_t)probe->own};
    memset(frame, 0, SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES);
    memset(frame, 0xff, SDN_MAC_BYTES);
    memcpy(frame + SDN_MAC_BYTES, source, sizeof source);
    atl_big_endian_put(frame + TYPE_AT, 2, SDN_PROBE_TYPE);
    atl_big_endian_put(frame + TOKEN_AT, 8, probe->request->token);
    atl_big_endian_put(frame + SENDER_AT, 2, probe->own);
    frame[KIND_AT] = is_large ? LARGE : SMALL;
    (void)atl_copy((char *)frame + VNET_AT, VNET_BYTES, vnet->vnet->id);
}

static int by_name(const void *name, const void *vnet)
{
    return strncmp(name, ((const struct sdn_probe_vnet *)vnet)->vnet->id, VNET_BYTES);
}

void sdn_probe_read(struct sdn_probe *probe, int link, const uint8_t *frame, size_t size)
{
    if (size < VNET_AT + VNET_BYTES || atl_big_endian_get(frame + TOKEN_AT, 8) != probe->request->token)
        return;
    const uint64_t sender = atl_big_endian_get(frame + SENDER_AT, 2);
    const struct sdn_probe_vnet *vnet =
        bsearch(frame + VNET_AT, probe->vnets, probe->count, sizeof *probe->vnets, by_name);
    if (vnet != NULL && vnet->link == link && sender < probe->request->n_nodes)
        vnet->heard[sender] |= frame[KIND_AT] & (SMALL | LARGE);
}

static const char *explain_silence(const struct sdn_probe_vnet *vnet, struct atl_arena *arena)
{
    const Atoll__Sdn__V1__ZoneSettings *zone = vnet->zone->settings;
    const uint32_t port = zone->has_vxlan_port ? zone->vxlan_port : SDN_VXLAN_PORT;
    if (sdn_zone_is(vnet->zone, "vxlan"))
        return atl_arena_format(
            arena, "no probe arrives; UDP port %" PRIu32 " is blocked between the nodes, or a peer is wrong",
            port);
    if (sdn_zone_is(vnet->zone, "evpn"))
        return atl_arena_format(arena,
                                "no probe arrives; UDP port %" PRIu32
                                " or BGP (TCP port 179) is blocked between the nodes",
                                port);
    return atl_arena_format(
        arena, "no probe arrives; VLAN %" PRIu32 " is missing on a switch or on a port of %s",
        sdn_zone_is(vnet->zone, "qinq") ? zone->tag : vnet->vnet->settings->tag, zone->bridge);
}

void sdn_probe_report(const struct sdn_probe *probe, struct atl_arena *arena,
                      Atoll__Sdn__V1__CheckReply *reply)
{
    char *const *nodes = probe->request->nodes;
    size_t capacity = reply->n_entry;
    for (size_t i = 0; i < probe->count; i++) {
        const struct sdn_probe_vnet *vnet = &probe->vnets[i];
        for (size_t k = 0; k < probe->request->n_nodes && vnet->link != 0; k++) {
            if (k == probe->own || !sdn_zone_has_node(vnet->zone, nodes[k]) || (vnet->heard[k] & LARGE) != 0)
                continue;
            Atoll__Sdn__V1__Finding *finding = pb_sdn_finding_new(arena);
            finding->vnet = vnet->vnet->id;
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
