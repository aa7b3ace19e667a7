/* Compares a wish for an address with those that guests and gateways already have. */
#ifndef SDN_CORE_ADDRESSES_USERS_H
#define SDN_CORE_ADDRESSES_USERS_H

#include "core/addresses/subnet.h"
#include "core/zones/nics.h"

enum sdn_static_standing {
    SDN_STATIC_OWN,
    SDN_STATIC_OUTSIDE, /* its vnet has subnets, and none of them contains it */
    SDN_STATIC_TAKEN,   /* by a gateway or another guest */
};

/* Judges a static address of an interface. On a plain bridge, it competes with the addresses of all zones. */
enum sdn_static_standing sdn_static_standing_of(const struct sdn_config *config,
                                                const struct sdn_reservations *all,
                                                const struct sdn_guest_nic *nic,
                                                const struct atl_cidr *address);
/* Lists the static addresses that are the interfaces' own. Returns NULL if there are none. */
const char *sdn_static_own_addresses(const struct sdn_config *config, const struct sdn_reservations *all,
                                     const struct sdn_guest_nics *nics, struct atl_arena *arena);

/* Returns "guest 100 (10.0.0.5), guest 101 (10.0.0.6)", or NULL if no guest has an address there. */
const char *sdn_network_users(const struct sdn_reservations *all, const char *zone,
                              const struct atl_cidr *network, struct atl_arena *arena);

/* Returns the subnet that the node routes and that overlaps this network of the host, or NULL. */
const char *sdn_network_routed_twin(const struct sdn_config *config, const char *node,
                                    const struct atl_cidr *network);

#endif
