/*
 * The input of the firewall's compiler: all that rules refer to, besides their own file. That is the
 * cluster's objects, the node, the vnets and the guests.
 */
#ifndef SDN_CORE_FIREWALL_INPUT_H
#define SDN_CORE_FIREWALL_INPUT_H

#include "core/firewall/words.h"
#include "core/ports/port.h"
#include "core/zones/config.h"
#include "pure/config/firewall_file.h"

/* A guest of the cluster. Each text is a list, and may be NULL. */
struct sdn_fw_member {
    const char *tags;
    const char *pool;
    const char *addresses; /* from its configuration */
    const char *assigned;  /* from the IPAM */
    uint32_t vmid;
};

struct sdn_fw_members {
    struct sdn_fw_member *items;
    size_t count;
    size_t capacity;
};

/* Reads the tags and the static addresses of one interface, or with SDN_FW_ANY of all, from plain text. */
struct sdn_fw_member sdn_fw_member_read(const char *text, int nic, struct atl_arena *arena);

struct sdn_fw_set {
    const char *name; /* in nftables; NULL: the rule has the addresses itself */
    struct sdn_fw_ranges of[ATL_IP_FAMILIES];
    struct atl_fw_fault fault;             /* of its first faulty entry */
    bool exceeds;                          /* an exclusion is faulty, so the set has too much */
    struct atl_arena *arena;               /* that it lives in */
    const char *elements[ATL_IP_FAMILIES]; /* objects.c keeps their text here */
    uint64_t hashes[ATL_IP_FAMILIES];
    const char *ref; /* "dc/admins" */
    struct sdn_fw_set *next;
};

/* Another node of the cluster. */
struct sdn_fw_peer {
    const char *name;  /* NULL ends a list */
    const char *facts; /* its management addresses, and the words of facts.h */
    const struct atl_fw_file *file;
    bool is_suspended;
};

/* The compiler input. It caches the sets that it has resolved, so make a new one when any part changes. */
struct sdn_fw_input {
    const struct atl_fw_file *cluster;
    const struct sdn_config *zones;
    struct sdn_fw_names names;
    uint32_t format;            /* of the tree; see pure/formats/stored_format.h */
    const char *local_networks; /* list of the node's management addresses, with their prefixes */
    const char *peers;          /* list of the addresses of the other nodes and the witness */
    const char *served_links;   /* list of the bridges on which the node answers DHCP and DNS */
    const char *node;
    const char *facts; /* the words of facts.h, or NULL */
    /* Lists the nodes except this one. Called only if the node has guests behind NAT. */
    const struct sdn_fw_peer *(*read_peers)(void *user, const char *node, struct atl_arena *arena);
    /* Called at most once, when a set follows guests. */
    struct sdn_fw_members (*read_members)(void *user, struct atl_arena *arena);
    /* Lists the addresses that the IPAM or a lease has given to a port, or returns NULL. */
    const char *(*read_assigned)(void *user, const struct sdn_port *port, struct atl_arena *arena);
    void *user;
    struct atl_arena *arena;

    struct sdn_fw_members members;
    bool has_members;
    struct sdn_fw_set *sets;
};

/* The place from which names are looked up. */
struct sdn_fw_context {
    struct sdn_fw_input *input;
    const struct atl_fw_file *guest; /* NULL: only the cluster's names are visible */
    struct atl_arena *arena;
    struct sdn_fw_set *sets; /* of the guest */
};

/* Resolves the source or destination of a rule. Returns NULL, and fills the fault, if it is not valid. */
struct sdn_fw_set *sdn_fw_addresses_find(struct sdn_fw_context *context, const char *text,
                                         struct atl_fw_fault *ret_fault);
/* Resolves "dc/admins" or "admins". Returns NULL if there is no such set. */
struct sdn_fw_set *sdn_fw_set_find(struct sdn_fw_context *context, const char *ref);
/* Resolves an address, a network, a range or an alias. */
bool sdn_fw_address_find(const struct sdn_fw_context *context, const char *text, struct sdn_fw_set *set,
                         bool is_excluded);

struct sdn_fw_set *sdn_fw_set_new(const char *name, struct atl_arena *arena);
/* Skips the items that are no addresses. With `as_hosts`, it ignores their prefixes. */
void sdn_fw_set_add_list(struct sdn_fw_set *set, const char *list, bool as_hosts);
void sdn_fw_set_settle(struct sdn_fw_set *set);

/* Lists the addresses with which the zones, controllers and fabrics exchange packets (automatic.c). */
const char *sdn_fw_routers(const struct sdn_config *zones, struct atl_arena *arena);
/* Adds the port's addresses in the IPAM, which makes the input depend on the guests (automatic.c). */
void sdn_fw_set_add_assigned(struct sdn_fw_input *input, const struct sdn_port *port, struct sdn_fw_set *set);
/* Fills the set with the addresses of "sdn/NAME", "tag/NAME" or "pool/NAME" (automatic.c). */
bool sdn_fw_set_fill_automatic(struct sdn_fw_input *input, const char *ref, struct sdn_fw_set *set);

/* True for "tag/NAME" or "pool/NAME" if no guest has that tag or pool (automatic.c). */
bool sdn_fw_set_lacks_guests(struct sdn_fw_input *input, const char *ref);

#endif
