/*
 * Plans the changes that make the reservations follow the interfaces in the files of guests. A node plans for
 * its own guests. Each change compares the file that it replaces, so only one of two nodes succeeds.
 */
#ifndef SDN_CORE_ADDRESSES_PLAN_H
#define SDN_CORE_ADDRESSES_PLAN_H

#include "core/addresses/subnet.h"
#include "core/zones/nics.h"

constexpr int SDN_CLAIMS_MAX = 64; /* new reservations of one plan */

struct sdn_guest_place {
    uint32_t vmid;
    bool is_local;
    bool is_incomplete; /* a restore is writing its file */
};

struct sdn_address_facts {
    const struct sdn_config *config; /* applied, and without a fault */
    const struct sdn_servers *servers;
    const struct sdn_reservations *reservations;
    const struct sdn_reservations *foreign; /* addresses that an outside IPAM has given to others */
    struct sdn_guest_nics nics;             /* of this node */
    const struct sdn_guest_place *guests;   /* of all nodes, sorted */
    size_t guest_count;
    /* True if a port of this node has the vnet and the MAC address of the reservation. */
    bool (*is_plugged)(void *user, const struct sdn_reservation *reservation);
    /* Returns the interfaces of all nodes. Called at most once, before an address is released. */
    struct sdn_guest_nics (*read_all_nics)(void *user, struct atl_arena *arena);
    void *user;
    int64_t now; /* seconds since 1970 */
    const char *node;
    const char *const *nodes; /* followed by NULL */
};

/* What the servers must do before the change is written. Each part can be repeated. */
enum sdn_address_work {
    SDN_UNPUBLISH = 1,  /* remove the names of `before` */
    SDN_UNREGISTER = 2, /* remove `before` from its IPAM */
    SDN_REGISTER = 4,
    SDN_PUBLISH = 8,
};

struct sdn_address_change {
    const struct sdn_reservation *before; /* NULL: the file is new */
    const struct sdn_reservation *after;  /* NULL: it is removed */
    unsigned int work;
};

/* An interface that lacks an address. */
struct sdn_address_lack {
    const struct sdn_guest_nic *nic;
    const struct sdn_reservation *claim; /* its IPAM has not confirmed it; or NULL */
    const char *fault;                   /* NULL: the address is on its way */
    bool is_static;                      /* the guest does not need the reservation */
};

/* Everything lives in the arena, or is borrowed from the facts. */
struct sdn_address_plan {
    struct sdn_address_change *changes;
    size_t change_count;
    size_t change_capacity;
    struct sdn_address_lack *lacks;
    size_t lack_count;
    size_t lack_capacity;
    bool has_holds; /* they end without a change of the tree, so plan again soon */
};

struct sdn_address_plan sdn_addresses_plan(const struct sdn_address_facts *facts, struct atl_arena *arena);

/* Returns the change that begins or completes the release of an address, without its work. */
struct sdn_address_change sdn_address_release(const struct sdn_reservation *reservation,
                                              const struct sdn_servers *servers, const char *node,
                                              struct atl_arena *arena);

#endif
