/* Finds the subnets of the applied configuration, and describes their addresses. */
#ifndef SDN_CORE_ADDRESSES_SUBNET_H
#define SDN_CORE_ADDRESSES_SUBNET_H

#include "core/addresses/reservation.h"
#include "core/addresses/servers.h"

/* A subnet in a zone with an IPAM. */
struct sdn_subnet {
    const Atoll__Sdn__V1__Zone *zone;
    const Atoll__Sdn__V1__SubnetSettings *settings;
    const char *vnet;
    struct atl_cidr network;
};

/* Walks the subnets of a vnet. Start with *at = 0. Returns false at the end. */
bool sdn_subnet_next(const struct sdn_config *config, const char *vnet, size_t *at,
                     struct sdn_subnet *ret_subnet);
/* Finds the subnet of a vnet that contains the address. */
bool sdn_subnet_find(const struct sdn_config *config, const char *vnet, const struct atl_cidr *address,
                     struct sdn_subnet *ret_subnet);
/* Finds the subnet for which the reservation was made. */
bool sdn_subnet_of(const struct sdn_config *config, const struct sdn_reservation *reservation,
                   struct sdn_subnet *ret_subnet);

/* True if the nodes answer DHCP in the subnet. */
bool sdn_subnet_has_dhcp(const struct sdn_subnet *subnet);
/* Returns why no guest can have the address, or NULL. */
const char *sdn_subnet_address_fault(const struct sdn_subnet *subnet, const struct atl_cidr *address);
/* Returns the domain of the subnet's guests, or NULL. */
const char *sdn_subnet_domain(const struct sdn_subnet *subnet, struct atl_arena *arena);

/* Sets all that follows from the subnet and the guest's name, which may be NULL. It leaves the state alone.
 */
void sdn_subnet_describe(const struct sdn_subnet *subnet, const char *hostname, struct atl_arena *arena,
                         struct sdn_reservation *reservation);
/* The state of a reservation that no server knows yet. */
enum sdn_reservation_state sdn_reservation_first_state(const struct sdn_reservation *reservation,
                                                       const struct sdn_servers *servers);

#endif
