/* Turns a checked configuration into the state that one node must have. */
#ifndef SDN_CORE_ZONES_COMPILE_H
#define SDN_CORE_ZONES_COMPILE_H

#include "atoll/sdn/v1/root.pb-c.h"
#include "core/zones/config.h"
#include "core/zones/network.h"
#include "core/zones/nics.h"
#include "pure/access/acl.h"

constexpr int SDN_VXLAN_PORT = 4789;

struct sdn_cluster_node {
    const char *name;
    const char *address; /* in the cluster */
    const char *ends;    /* what sdn_wanted.ends was on that node, or "" */
};

/* What a node knows besides the configuration. */
struct sdn_node_facts {
    const char *node;
    const struct sdn_cluster_node *nodes; /* empty outside a cluster */
    size_t node_count;
    struct sdn_guest_nics nics;
    const struct sdn_network *kernel;
    const char *resolver;                        /* the text of /etc/resolv.conf, or NULL */
    const Atoll__Sdn__V1__FabricKeys *published; /* the public keys of all nodes; may be NULL */
    const Atoll__Sdn__V1__FabricKeys *held;      /* the key pairs of this node; may be NULL */
    struct atl_list exemptions;                  /* see pure/config/exemptions.h */
    uint32_t qemu_uid;                           /* 0: the node lacks the user of QEMU */
    uint32_t format;                             /* of the tree, when the exemptions were read */
};

struct sdn_problem {
    struct sdn_purpose purpose; /* all NULL: it concerns the whole node */
    const char *text;
    bool is_error;
    bool is_outside_zones; /* it has no purpose, but leaves the zones intact */
};

struct sdn_problems {
    struct sdn_problem *items;
    size_t count;
    size_t capacity;
};
void sdn_problems_add(struct sdn_problems *problems, const struct sdn_problem *problem,
                      struct atl_arena *arena);
/* Names the zone, vnet or fabric before the text. */
const char *sdn_problem_to_text(const struct sdn_problem *problem, struct atl_arena *arena);

struct sdn_wanted {
    struct sdn_network network;
    struct sdn_problems problems;
    Atoll__Sdn__V1__Routing *routing;
    Atoll__Sdn__V1__SwitchUplinks *switch_uplinks;
    const char *ends; /* a line "ZONE ADDRESS" for each zone whose tunnels do not use the cluster address */
    const char
        *tunnel_rules; /* the commands that create the tables atoll_tunnels; NULL: the node has no tunnel */
    uint64_t routing_links; /* a hash that changes when a link that FRR routes on comes or goes */
    bool forwards_ipv4;
    bool forwards_ipv6;
};

/* The result borrows from the configuration and the facts. It may be called in any thread. */
struct sdn_wanted sdn_compile(const struct sdn_config *config, const struct sdn_node_facts *facts,
                              struct atl_arena *arena);

/* The commands that remove the tables of wanted.tunnel_rules. */
extern const char sdn_tunnel_rules_removal[];

/* --- rules.c --- */

/* The commands that remove the nftables tables of the zones. */
extern const char sdn_zone_rules_removal[];
/*
 * Returns the commands that change those tables from the configuration `loaded`, or replace them if that is
 * NULL. Returns NULL if the node needs no tables.
 */
const char *sdn_zone_rules(const struct sdn_config *config, const struct sdn_config *loaded, const char *node,
                           struct atl_arena *arena);
/* Returns the commands that turn NAT off on the way to these bridges; see sdn_private_bridges(). */
const char *sdn_zone_rules_spare(const char *bridges, struct atl_arena *arena);

struct sdn_zone_networks {
    struct atl_list routed;     /* the subnets whose gateway the node has */
    struct atl_list translated; /* those that leave it with its address */
};
struct sdn_zone_networks sdn_zone_rules_networks(const struct sdn_config *config, const char *node,
                                                 struct atl_arena *arena);
/* Returns why the node routes no new connection between two links and names the zone, or returns NULL. */
const char *sdn_zone_rules_explain(const struct sdn_config *config, const char *node, const char *from,
                                   const char *to, const char **ret_zone);

/* --- preview.c --- */

struct sdn_effect {
    const struct sdn_guest_nic *nic;
    const char *text;
};
/* Lists the guests of the node that feel the step from one state to the other. The last entry has no nic. */
const struct sdn_effect *sdn_preview_effects(const struct sdn_wanted *before, const struct sdn_wanted *after,
                                             const struct sdn_node_facts *facts, struct atl_arena *arena);

#endif
