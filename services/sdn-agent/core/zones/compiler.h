/* What the parts of the compiler share. */
#ifndef SDN_CORE_ZONES_COMPILER_H
#define SDN_CORE_ZONES_COMPILER_H

#include "core/zones/compile.h"

/* The ends of a zone's tunnels, or of a controller's sessions. */
struct sdn_tunnel {
    struct atl_cidr local; /* an empty text: the node has no peers */
    struct atl_cidr *peers;
    size_t peer_count;
    const char *underlay; /* the link that has the local address, or NULL */
    const char *fault;    /* why the node cannot take part, or NULL */
    uint32_t wrapping;    /* bytes that a fabric adds to each packet */
};

/* The state of a zone on this node, for its vnets. */
struct sdn_zone_state {
    const Atoll__Sdn__V1__Zone *zone; /* NULL: the node lacks the zone */
    struct sdn_tunnel tunnel;
    const char *vrf;   /* NULL: none */
    const char *trunk; /* QinQ: the link of the outer VLAN */
    uint32_t mtu;
    bool is_cut_off; /* its vnets get no uplinks */
};

struct sdn_compiler {
    const struct sdn_config *config;
    const struct sdn_node_facts *facts;
    struct atl_arena *arena;
    struct sdn_wanted wanted;
    struct sdn_zone_state *zones; /* in the order of the file */
    struct sdn_purpose purpose;   /* of the objects and problems that are added now */
    size_t uplink_capacity;
    unsigned int exit_links; /* count of the zones with exitnodes-local-routing */
};

/* --- compile.c --- */

ATL_PRINTF(3, 4)
void sdn_compiler_report(struct sdn_compiler *compiler, bool is_error, const char *format, ...);
/* Adds the device as one that is up. The result is valid until the next one is added. */
struct sdn_device *sdn_compiler_add(struct sdn_compiler *compiler, struct sdn_device device);
/* Adds a veth pair. The second end gets the MTU and the owner of the first. */
void sdn_compiler_add_pair(struct sdn_compiler *compiler, struct sdn_device first, struct sdn_device second);
void sdn_compiler_add_address(struct sdn_compiler *compiler, const char *link, struct atl_cidr address);
/* Makes a port carry the VLANs of guests. */
void sdn_compiler_carry_vlans(struct sdn_compiler *compiler, struct sdn_device *port);
const char *sdn_compiler_name(struct sdn_compiler *compiler, const char *prefix, const char *id);
struct sdn_zone_state *sdn_compiler_zone_of(const struct sdn_compiler *compiler, const char *vnet);

/* --- compile_vlan.c --- */

void sdn_compile_vlan_zone(struct sdn_compiler *compiler, struct sdn_zone_state *state);
void sdn_compile_vlan_uplink(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                             const Atoll__Sdn__V1__Vnet *vnet);

/* --- compile_vxlan.c --- */

/* `fabric` may be NULL. Without it and without peers, all nodes of the cluster are peers. */
struct sdn_tunnel sdn_compile_tunnel(struct sdn_compiler *compiler, const char *peers, const char *fabric,
                                     bool prefers_loopback);
/* Returns the link that has this address, or NULL. */
const char *sdn_compiler_link_with(const struct sdn_compiler *compiler, const struct atl_cidr *address);
void sdn_compile_vxlan_zone(struct sdn_compiler *compiler, struct sdn_zone_state *state);
void sdn_compile_vxlan_uplink(struct sdn_compiler *compiler, const struct sdn_zone_state *state,
                              const Atoll__Sdn__V1__Vnet *vnet, uint32_t mtu);
/* Adds the forwarding entries of the guests on other nodes, and fills wanted.ends. */
void sdn_compile_remote_guests(struct sdn_compiler *compiler);

/* Returns the address of a node in the zone, as that node has published it, or else its cluster address. */
struct atl_cidr sdn_node_end(const struct sdn_cluster_node *node, const char *zone);

/* --- tunnel_rules.c --- */

/* Fills wanted.tunnel_rules. */
void sdn_compile_tunnel_rules(struct sdn_compiler *compiler);

/* --- compile_routing.c --- */

void sdn_compile_fabrics(struct sdn_compiler *compiler);
void sdn_compile_routing(struct sdn_compiler *compiler);

/* --- compile_wireguard.c --- */

void sdn_compile_wireguard(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Fabric *fabric);
/* The ends are the nodes of the cluster. External nodes get no tunnel. */
struct sdn_tunnel sdn_compile_wireguard_tunnel(struct sdn_compiler *compiler,
                                               const Atoll__Sdn__V1__Fabric *fabric);

#endif
