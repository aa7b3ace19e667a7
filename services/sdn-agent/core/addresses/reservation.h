/* The addresses that are in use. Each has a file sdn/addresses/ZONE/IP, so the tree keeps them unique. */
#ifndef SDN_CORE_ADDRESSES_RESERVATION_H
#define SDN_CORE_ADDRESSES_RESERVATION_H

#include "core/zones/address.h"
#include "pure/base/revision.h"

#define SDN_ADDRESSES_FOLDER "sdn/addresses/"

constexpr int SDN_LEASE_SECONDS = 3600;

/* The tree changes before a server does, so the state names the work that may remain after a crash. */
enum sdn_reservation_state {
    SDN_READY,
    SDN_CLAIMED,  /* the outside IPAM has not confirmed it, so DHCP does not offer it */
    SDN_CHANGED,  /* the servers may have other details */
    SDN_UNNAMED,  /* DNS may lack the name */
    SDN_RELEASED, /* the servers may still have it */
    SDN_IMPORTED, /* it waits for its subnet and its guest */
    SDN_RESERVATION_STATES,
};
const char *sdn_reservation_state_to_text(enum sdn_reservation_state state);

/* The texts are never NULL; an empty one means none. */
struct sdn_reservation {
    const char *zone;
    const char *vnet;
    const char *ipam;
    const char *node; /* has written the file */
    const char *mac;  /* upper case */
    const char *hostname;
    const char *domain;
    const char *name; /* with the domain */
    const char *dns;
    const char *reversedns;
    struct atl_cidr address;      /* with the prefix of its subnet */
    struct atl_revision revision; /* of the file */
    int64_t held_until;           /* it is released, but a running guest may have a lease until then; or 0 */
    uint32_t vmid;
    enum sdn_reservation_state state;
    bool is_manual;
    bool is_unreadable; /* it only occupies its address */
};

/* Returns a reservation without details. */
struct sdn_reservation sdn_reservation_of(const char *zone, const struct atl_cidr *address);
/* Returns false if the path is not that of a reservation. */
bool sdn_reservation_read(const char *path, const char *text, struct atl_arena *arena,
                          struct sdn_reservation *ret_reservation);
const char *sdn_reservation_path(const struct sdn_reservation *reservation, struct atl_arena *arena);
const char *sdn_reservation_to_text(const struct sdn_reservation *reservation, struct atl_arena *arena);
/* True if DHCP may offer the address. */
bool sdn_reservation_is_usable(const struct sdn_reservation *reservation);
bool sdn_reservation_is_in_dns(const struct sdn_reservation *reservation);

/* Starts zeroed. */
struct sdn_reservations {
    struct sdn_reservation *items;
    size_t count;
    size_t capacity;
    const struct sdn_reservation **by_mac;
};

void sdn_reservations_add(struct sdn_reservations *all, const struct sdn_reservation *reservation,
                          struct atl_arena *arena);
/* Sorts by zone and address. The searches below need it. */
void sdn_reservations_index(struct sdn_reservations *all, struct atl_arena *arena);
const struct sdn_reservation *sdn_reservations_find(const struct sdn_reservations *all, const char *zone,
                                                    const struct atl_cidr *address);

struct sdn_reservation_range {
    const struct sdn_reservation *items;
    size_t count;
};
struct sdn_reservation_range sdn_reservations_within(const struct sdn_reservations *all, const char *zone,
                                                     const struct atl_cidr *network);

/* Walks the unreleased addresses of an interface. Start with *at = 0. Returns NULL at the end. */
const struct sdn_reservation *sdn_reservations_next_of(const struct sdn_reservations *all, const char *vnet,
                                                       const char *mac, size_t *at);

#endif
