/* The files of the dnsmasq daemon of a vnet. It offers only reserved addresses, so all nodes agree. */
#ifndef SDN_CORE_ADDRESSES_DNSMASQ_H
#define SDN_CORE_ADDRESSES_DNSMASQ_H

#include "core/addresses/subnet.h"
#include "core/plan.h"
#include "pure/base/map.h"

struct sdn_dnsmasq {
    const struct sdn_config *config;
    struct atl_map aliases; /* a struct atl_list for the id of each guest that has some */
    const struct sdn_reservations *reservations;
    const struct sdn_dhcp_paths *paths;
    const struct sdn_link *link; /* the bridge of the vnet */
};

/* Returns the configuration, or NULL if the vnet needs no daemon. */
const char *sdn_dnsmasq_conf(const struct sdn_dnsmasq *dnsmasq, struct atl_arena *arena);
bool sdn_dnsmasq_is_of_vnet(const char *conf);

/* The daemon reads these two files again at SIGHUP. */
struct sdn_dnsmasq_hosts {
    const char *ethers; /* dnsmasq-VNET.ethers */
    const char *names;  /* dnsmasq-VNET.names */
};
struct sdn_dnsmasq_hosts sdn_dnsmasq_hosts(const struct sdn_dnsmasq *dnsmasq, struct atl_arena *arena);

/*
 * dnsmasq does not offer an address while another interface has a lease of it. Returns the lease file without
 * the leases that block a new line of `ethers`, or NULL if none does.
 */
const char *sdn_dnsmasq_prune(const char *leases, const char *old_ethers, const char *ethers,
                              struct atl_arena *arena);

#endif
