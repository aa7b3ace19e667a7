/*
 * The configuration of the software-defined network: seven section files. The folder sdn/ of the tree has the
 * files that users change, and sdn/running/ has the copies that the nodes apply.
 */
#ifndef SDN_CORE_ZONES_CONFIG_H
#define SDN_CORE_ZONES_CONFIG_H

#include "atoll/sdn/v1/config.pb-c.h"
#include "core/zones/address.h"
#include "pure/base/text.h"
#include "pure/config/collection.h"

enum sdn_config_file {
    SDN_ZONES,
    SDN_VNETS,
    SDN_SUBNETS,
    SDN_CONTROLLERS,
    SDN_FABRICS, /* fabrics and their nodes */
    SDN_PREFIX_LISTS,
    SDN_ROUTE_RULES,
    SDN_CONFIG_FILES,
};

/* The paths are those of the files that users change. */
extern const struct atl_collection sdn_file_kinds[SDN_CONFIG_FILES];

/* All zero is an empty configuration. */
struct sdn_config {
    struct atl_objects files[SDN_CONFIG_FILES];
    const struct atl_section **by_name[SDN_CONFIG_FILES]; /* the sections of each file, sorted */
    const char *fault;                                    /* why the configuration cannot be used, or NULL */
};

/* Parses one file into the configuration. Sets config->fault if the bytes are not text. */
void sdn_config_read(struct sdn_config *config, enum sdn_config_file file, const char *bytes, size_t size,
                     struct atl_arena *arena);
void sdn_config_write(const struct sdn_config *config, enum sdn_config_file file, struct atl_buf *out);

/* Returns a copy of one file, which can be changed in this arena. */
struct atl_objects sdn_config_open(const struct sdn_config *config, enum sdn_config_file file,
                                   struct atl_arena *arena);
/* Replaces one file. A copy of the configuration that was made earlier keeps its content. */
void sdn_config_put(struct sdn_config *config, enum sdn_config_file file, const struct atl_objects *objects);

/* These return NULL if the name is NULL or unknown. */
const struct atl_section *sdn_config_find(const struct sdn_config *config, enum sdn_config_file file,
                                          const char *name);
const Atoll__Sdn__V1__Zone *sdn_config_zone(const struct sdn_config *config, const char *name);
const Atoll__Sdn__V1__Vnet *sdn_config_vnet(const struct sdn_config *config, const char *name);
const Atoll__Sdn__V1__Controller *sdn_config_controller(const struct sdn_config *config, const char *name);
const Atoll__Sdn__V1__Fabric *sdn_config_fabric(const struct sdn_config *config, const char *name);
const Atoll__Sdn__V1__Fabric *sdn_config_member(const struct sdn_config *config, const char *fabric,
                                                const char *node);

/* The message of a section, in the order of the file. Cast it to the file's type. */
static inline const void *sdn_config_at(const struct sdn_config *config, enum sdn_config_file file, size_t i)
{
    return config->files[file].items[i].message;
}

struct sdn_range {
    const struct atl_section *const *items;
    size_t count;
};
/* These return the sections sorted by name. */
struct sdn_range sdn_config_subnets(const struct sdn_config *config, const char *zone);
struct sdn_range sdn_config_members(const struct sdn_config *config, const char *fabric);
bool sdn_config_has_route_map(const struct sdn_config *config, const char *name);

/* Reads the network from the id ZONE-NETWORK-BITS. Returns false if the id has another form. */
bool sdn_subnet_network(const char *id, struct atl_cidr *ret_network);
const char *sdn_subnet_id(const char *zone, const struct atl_cidr *network, struct atl_arena *arena);

/* True for a single IPv4 address whose gateway is another address. The node has a route to it. */
bool sdn_subnet_is_routed_host(const struct atl_cidr *network, const char *gateway);

bool sdn_zone_is(const Atoll__Sdn__V1__Zone *zone, const char *type);
bool sdn_zone_has_node(const Atoll__Sdn__V1__Zone *zone, const char *node);
/* True if the nodes hold the gateway addresses: in simple and EVPN zones, and with local-gateway. */
bool sdn_zone_holds_gateways(const Atoll__Sdn__V1__Zone *zone);
/* True for an EVPN zone with a gateway or an exit node. Only such a zone needs a VRF. */
bool sdn_zone_has_vrf(const struct sdn_config *config, const Atoll__Sdn__V1__Zone *zone);
bool sdn_zone_exits_at(const Atoll__Sdn__V1__Zone *zone, const char *node);

bool sdn_fabric_is_member(const Atoll__Sdn__V1__Fabric *section);
/* "openfabric", "ospf" or "wireguard" */
const char *sdn_fabric_protocol(const Atoll__Sdn__V1__Fabric *section);
/* The section may be NULL. */
bool sdn_fabric_is_wireguard(const Atoll__Sdn__V1__Fabric *section);
/* False for a section that is itself a node. */
bool sdn_fabric_has_node(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *fabric,
                         const char *node);
/* Returns the fabric that carries the tunnels of the zone, or NULL. */
const Atoll__Sdn__V1__Fabric *sdn_zone_fabric(const struct sdn_config *config,
                                              const Atoll__Sdn__V1__Zone *zone);

#endif
