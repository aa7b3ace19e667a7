/* The addresses of guests, as the other parts of the agent use them. README.md explains how they work. */
#ifndef SDN_ADDRESSES_ADDRESSES_H
#define SDN_ADDRESSES_ADDRESSES_H

#include "core/ports/port.h"
#include "core/show.h"
#include "tree/txn.h"

struct sdn;
struct sdn_addresses;

/* Registers the methods, and starts to follow the tree. */
struct sdn_addresses *sdn_addresses_open(struct sdn *sdn);
void sdn_addresses_close(struct sdn_addresses **addresses);

/* Starts, updates and stops the DHCP servers of the vnets. */
void sdn_addresses_serve_dhcp(struct sdn_addresses *addresses, const struct sdn_links *links);

/*
 * Tells whether DHCP can serve a port. A server that has last failed before `since` is asked again.
 * Errors: ATL_E_UNAVAILABLE the address is on its way; ATL_E_CONFLICT it is not known yet whether the port
 * needs one, or DHCP is being updated; ATL_E_STATE it gets none.
 */
enum atl_code sdn_addresses_check_port(struct sdn_addresses *addresses, const struct sdn_port *port,
                                       atl_ns since, struct atl_error *err);

#endif
