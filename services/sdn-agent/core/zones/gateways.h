/* Finds the networks that a node would lose if it took the gateway of a subnet. */
#ifndef SDN_CORE_ZONES_GATEWAYS_H
#define SDN_CORE_ZONES_GATEWAYS_H

#include "core/zones/compile.h"

struct sdn_used_network {
    struct atl_cidr network;
    const char *loss;                     /* "node n2 at 10.0.0.2" */
    const Atoll__Sdn__V1__Subnet *subnet; /* NULL: the node uses the network apart from the zones */
    const Atoll__Sdn__V1__Zone *zone;     /* of the subnet */
    bool is_own_address;                  /* `network` is an address of the node, with its prefix */
    bool is_route;
    bool may_be_meant; /* a guest may be the name server */
};

struct sdn_used_networks {
    struct sdn_used_network *items;
    size_t count;
    size_t capacity;
};

/* The subnets come last, in the order of their file. The configuration may be unchecked. */
struct sdn_used_networks sdn_used_networks_list(const struct sdn_config *config,
                                                const struct sdn_node_facts *facts, struct atl_arena *arena);

struct sdn_gateway_conflict {
    const char *text; /* NULL: there is none */
    bool is_certain;  /* false: the subnet covers only a name server, or a part of a wider route */
};

/*
 * Returns the worst conflict of a subnet's gateway on this node. With `yields_to_all`, the subnets that come
 * later in the file count too.
 */
struct sdn_gateway_conflict sdn_gateway_find_conflict(const struct sdn_used_networks *used,
                                                      const Atoll__Sdn__V1__Subnet *subnet,
                                                      bool yields_to_all, struct atl_arena *arena);

/* Returns the zone of the subnet if the node has its gateway outside a VRF, and otherwise NULL. */
const Atoll__Sdn__V1__Zone *sdn_gateway_zone(const struct sdn_config *config,
                                             const Atoll__Sdn__V1__Subnet *subnet, const char *node);

/* True if the node certainly loses the used network once it routes `taken`, which overlaps it, elsewhere. */
bool sdn_used_network_is_lost(const struct sdn_used_network *used, const struct atl_cidr *taken);

#endif
