/*
 * WireGuard fabrics: their settings, members and keys. A node makes a key pair for each fabric. The private
 * key never leaves it. The public key goes into one file of the tree, where the other nodes read it.
 */
#ifndef SDN_CORE_ZONES_WIREGUARD_H
#define SDN_CORE_ZONES_WIREGUARD_H

#include "core/zones/compile.h"

/* --- wireguard.c --- */

constexpr int SDN_WIREGUARD_OVERHEAD = 80; /* bytes of each packet over IPv6; IPv4 needs 20 less */
constexpr int SDN_ALLOWED_MAX = 32;        /* networks behind one node */

struct sdn_endpoint {
    struct atl_cidr address; /* an empty text: none */
    uint16_t port;
};

/* A node of a fabric. */
struct sdn_wireguard_member {
    const char *name;
    const Atoll__Sdn__V1__MemberSettings *settings; /* empty for a node that only all_nodes adds */
    const uint8_t *key;                             /* NULL: it has published none */
    struct atl_cidr addresses[ATL_IP_FAMILIES];     /* each may be empty */
    struct sdn_endpoint endpoint;
};

struct sdn_wireguard_members {
    struct sdn_wireguard_member *items;
    size_t count;
    size_t capacity;
    const struct sdn_wireguard_member *own; /* NULL: this node is not among them */
};

bool sdn_wireguard_is_external(const Atoll__Sdn__V1__MemberSettings *member);
/* The UDP port and the link of a node. */
uint16_t sdn_wireguard_port(const Atoll__Sdn__V1__Fabric *fabric,
                            const Atoll__Sdn__V1__MemberSettings *member);
const char *sdn_wireguard_link(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *fabric,
                               const char *node, struct atl_arena *arena);
/* Reads a network, and clears its host bits. */
struct atl_cidr sdn_wireguard_network(const char *text);
/* Reads ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT over the defaults in *endpoint. Returns false for any other
 * text. */
bool sdn_endpoint_read(const char *text, struct sdn_endpoint *endpoint);
/* Reads an item of the setting `peers`. Errors: ATL_E_INVALID. */
enum atl_code sdn_wireguard_read_peer(const char *text, struct atl_arena *arena,
                                      const Atoll__Sdn__V1__FabricPeer **ret_peer, struct atl_error *err);
/* Errors: ATL_E_INVALID. */
enum atl_code sdn_wireguard_check_member(const Atoll__Sdn__V1__Fabric *fabric,
                                         const Atoll__Sdn__V1__MemberSettings *member,
                                         struct atl_arena *arena, struct atl_error *err);

/* Leaves out internal nodes that are not in the cluster, so a removed node loses its access without an apply.
 */
struct sdn_wireguard_members sdn_wireguard_members(const struct sdn_config *config,
                                                   const struct sdn_node_facts *facts,
                                                   const Atoll__Sdn__V1__Fabric *fabric,
                                                   struct atl_arena *arena);

/* --- wireguard_keys.c --- */

/* Returns the node's entry for the fabric, the last one if there are two, or NULL. `keys` may be NULL. */
const Atoll__Sdn__V1__FabricKey *sdn_keys_find(const Atoll__Sdn__V1__FabricKeys *keys, const char *fabric,
                                               const char *node);
/* Returns the pair that the link must have, or NULL. A node keeps its old key until the tree has the new one.
 */
const Atoll__Sdn__V1__FabricKey *sdn_keys_in_use(const struct sdn_node_facts *facts, const char *fabric);
/* For all_nodes: returns the address that this node has published, or else the first free one, or none. */
struct atl_cidr sdn_keys_own_address(const struct sdn_node_facts *facts,
                                     const Atoll__Sdn__V1__Fabric *fabric);

/*
 * Returns the pairs that the node must hold. The caller generates those that have no private key. A new
 * generation of the cluster's secrets brings new keys, except in a fabric with an external node, which could
 * not follow.
 */
Atoll__Sdn__V1__FabricKeys *sdn_keys_to_hold(const struct sdn_config *config,
                                             const struct sdn_node_facts *facts, uint64_t generation,
                                             struct atl_arena *arena);
/* Returns the published keys with those of this node up to date, and without those of removed nodes. */
Atoll__Sdn__V1__FabricKeys *sdn_keys_to_publish(const struct sdn_config *config,
                                                const struct sdn_node_facts *facts, struct atl_arena *arena);

/* --- wireguard_rules.c --- */

/* Returns the nftables rules that keep the tunnels of encrypted zones off all other links, or "". */
const char *sdn_wireguard_seals(const struct sdn_config *config, const char *node, struct atl_arena *arena);

/* What the firewall must let through, besides the cluster addresses. */
struct sdn_wireguard_ends {
    struct atl_list ports;
    const char *addresses; /* each follows a blank */
};
struct sdn_wireguard_ends sdn_wireguard_ends(const struct sdn_config *config, struct atl_arena *arena);

#endif
