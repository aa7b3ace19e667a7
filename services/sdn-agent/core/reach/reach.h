/* Decides where the published ports and the names of a node's guests lead. */
#ifndef SDN_CORE_REACH_REACH_H
#define SDN_CORE_REACH_REACH_H

#include "core/addresses/reservation.h"
#include "core/plan.h"
#include "core/zones/config.h"
#include "core/zones/nics.h"
#include "pure/access/acl.h"
#include "pure/formats/publish.h"

struct sdn_reach_guest {
    uint32_t vmid;
    struct sdn_guest_nics nics; /* without the pending ones */
    struct atl_published_list published;
    struct atl_list names; /* the first part of its name, and its aliases; in lower case */
};

/* Sorted by id. */
struct sdn_reach_guests {
    struct sdn_reach_guest *items;
    size_t count;
    size_t capacity;
};

/* Everything is borrowed. */
struct sdn_reach_input {
    const struct sdn_reach_guests *guests; /* of this node */
    const struct sdn_bridge_configs *bridges;
    const struct sdn_config *zones;
    const struct sdn_reservations *reservations;
    const struct sdn_state *state;
    /* Returns the address that the node has leased to a MAC address on a bridge, or NULL. */
    const char *(*find_lease)(void *user, const char *bridge, const char *mac);
    bool (*is_plugged)(void *user, const struct sdn_guest_nic *nic);
    void *user;
};

/* --- address.c --- */

/* Adds a guest unless it is a template. `path` is that of the tree; `text` comes from atl_file_plain(). */
void sdn_reach_guests_add(struct sdn_reach_guests *guests, const char *path, const char *text,
                          struct atl_arena *arena);
void sdn_reach_guests_sort(struct sdn_reach_guests *guests);

/* Returns the IPv4 address of an interface. Its text is empty if the node does not know one. */
struct atl_cidr sdn_reach_address(const struct sdn_reach_input *input, const struct sdn_guest_nic *nic);
/* Returns the node's address on the bridge in whose network a guest may have this address, or NULL. */
const struct atl_cidr *sdn_reach_gateway(const struct sdn_reach_input *input, const char *bridge,
                                         const struct atl_cidr *address);
/* True for an address of the node, or of its loopback. */
bool sdn_reach_is_local(const struct sdn_state *state, const struct atl_cidr *address);

/* --- forwards.c --- */

/* In the order in which a guest comes closer to an open port. */
enum sdn_forward_state {
    SDN_FORWARD_STOPPED,
    SDN_FORWARD_NOT_ROUTED,
    SDN_FORWARD_NO_ADDRESS,
    SDN_FORWARD_FOREIGN_ADDRESS,
    SDN_FORWARD_TAKEN,
    SDN_FORWARD_OPEN,
    SDN_FORWARD_STATES,
};
const char *sdn_forward_state_to_text(enum sdn_forward_state state);

struct sdn_forward {
    uint32_t vmid;
    struct atl_published published;
    enum sdn_forward_state state;
    struct atl_cidr target; /* with the prefix of its network; empty: none */
    char bridge[SDN_NAME_MAX];
};

struct sdn_forwards {
    struct sdn_forward *items;
    size_t count;
    size_t capacity;
};

/* Lists all published ports. If two guests have one port, it stays with the guest that has it in `previous`.
 */
struct sdn_forwards sdn_forwards_plan(const struct sdn_reach_input *input,
                                      const struct atl_port_spans *listeners,
                                      const struct sdn_forwards *previous, struct atl_arena *arena);
/* Lists the open forwards of `one` that are not open in `other`. */
struct sdn_forwards sdn_forwards_without(const struct sdn_forwards *one, const struct sdn_forwards *other,
                                         struct atl_arena *arena);
/* Lists the bridges that get packets from the node's loopback. */
struct atl_list sdn_forwards_loopback_bridges(const struct sdn_forwards *forwards, struct atl_arena *arena);

extern const char sdn_forwards_removal[];
/* Returns the table for nftables, or NULL if no port is open. The listeners keep their ports. */
const char *sdn_forwards_to_text(const struct sdn_forwards *forwards, const struct atl_port_spans *listeners,
                                 struct atl_arena *arena);

/* --- names.c --- */

struct sdn_bridge_names {
    const char *hosts;   /* for dnsmasq */
    const char *holders; /* a line "NAME VMID" for each name */
};

/* If two guests have one name, it stays with the guest that has it in the former `holders`. */
struct sdn_bridge_names sdn_bridge_names(const struct sdn_reach_input *input, const char *bridge,
                                         const char *holders, struct atl_arena *arena);

#endif
