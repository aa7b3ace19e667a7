/* Follows the leases of the bridges that have Atoll's DHCP server. */
#ifndef SDN_LEASES_H
#define SDN_LEASES_H

#include "core/plan.h"

struct sdn;
struct sdn_leases;

/* From now on, a new lease starts a round of the agent. */
struct sdn_leases *sdn_leases_open(struct sdn *sdn);
void sdn_leases_close(struct sdn_leases **leases);

/* Reads the files again. Returns true if a MAC address has got or lost an address. */
bool sdn_leases_refresh(struct sdn_leases *leases, const struct sdn_bridge_configs *bridges);
/* Returns the address of the newest lease, borrowed until the next refresh; or NULL. */
const char *sdn_leases_find(const struct sdn_leases *leases, const char *bridge, const char *mac);
/* Changes when sdn_leases_refresh() returns true. */
uint64_t sdn_leases_hash(const struct sdn_leases *leases);

#endif
