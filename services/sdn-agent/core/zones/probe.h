/*
 * The probes of a network check. Each node broadcasts a small and a full-sized frame on each of its vnets,
 * and notes which frames of the other nodes arrive there. It does the same on the uplinks of the host's
 * bridges, with the tags that guests use.
 */
#ifndef SDN_CORE_ZONES_PROBE_H
#define SDN_CORE_ZONES_PROBE_H

#include "atoll/sdn/v1/status.pb-c.h"
#include "core/zones/config.h"
#include "core/zones/network.h"
#include "core/zones/nics.h"

/* IEEE 802 reserves the type for local experiments. The rules of the zones let it pass. */
constexpr int SDN_PROBE_TYPE = 0x88b5;
constexpr int SDN_PROBE_HEADER_BYTES = 14;
constexpr int SDN_PROBE_SMALL_BYTES = 46;
constexpr int SDN_PROBE_TAG_BYTES = 4;
constexpr int SDN_PROBE_UPLINKS_MAX = 8;
constexpr int SDN_PROBE_BRIDGES_MAX = 1024;

struct sdn_probe_vnet {
    const Atoll__Sdn__V1__Vnet *vnet;
    const Atoll__Sdn__V1__Zone *zone;
    const Atoll__Sdn__V1__Fabric *fabric; /* may be NULL */
    int link;                             /* the caller sets these two; 0: the bridge is missing */
    uint32_t mtu;
    uint8_t *heard; /* for each node: 1 for a small probe, 2 for a large one */
};

struct sdn_probe_bridge {
    int uplinks[SDN_PROBE_UPLINKS_MAX];
    size_t uplink_count; /* 0: the node takes no part */
    uint32_t mtu;
    uint8_t *heard; /* as for a vnet */
};

struct sdn_probe {
    const Atoll__Sdn__V1__ProbeRequest *request;
    struct sdn_probe_vnet *vnets; /* those that connect this node to others, sorted by name */
    size_t count;
    struct sdn_probe_bridge *bridges; /* those of the request */
    size_t own;                       /* position of this node in the request */
};

/* Borrows the request and the configuration. */
struct sdn_probe sdn_probe_begin(const struct sdn_config *config, const Atoll__Sdn__V1__ProbeRequest *request,
                                 const char *node, struct atl_arena *arena);

/* Adds the named bridges and the bridges and VLANs of the guests to the request, up to SDN_PROBE_BRIDGES_MAX.
 */
void sdn_probe_choose_bridges(const struct sdn_config *config, const struct atl_list *names,
                              const struct sdn_guest_nics *nics, struct atl_arena *arena,
                              Atoll__Sdn__V1__ProbeRequest *request);
/* Fills probe->bridges. */
void sdn_probe_find_uplinks(struct sdn_probe *probe, const struct sdn_network *kernel,
                            struct atl_arena *arena);
/* Writes the start of a frame for the bridge at this position, and returns the size of the whole frame. */
size_t sdn_probe_write_for_bridge(
    const struct sdn_probe *probe, size_t at, bool is_large,
    uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_TAG_BYTES + SDN_PROBE_SMALL_BYTES]);

/* Writes the start of a frame. The rest of it, up to the MTU, can have any content. */
void sdn_probe_write(const struct sdn_probe *probe, const struct sdn_probe_vnet *vnet, bool is_large,
                     uint8_t frame[SDN_PROBE_HEADER_BYTES + SDN_PROBE_SMALL_BYTES]);
/* Notes a frame that has arrived on a link, and whose tag the kernel has removed. Guests can send such frames
 * too, so it ignores all others. */
void sdn_probe_read(struct sdn_probe *probe, int link, uint32_t tag, const uint8_t *frame, size_t size);

/* Adds a finding for each network and node whose probes are missing, and one with "ok" for each bridge that
 * leads nowhere from this node. */
void sdn_probe_report(const struct sdn_probe *probe, struct atl_arena *arena,
                      Atoll__Sdn__V1__CheckReply *reply);

#endif
