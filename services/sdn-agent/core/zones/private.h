/* A private network: a VXLAN zone with local gateways, a vnet of the same name, and one subnet. The encrypted
 * ones share a WireGuard fabric, which comes with the first and goes with the last. */
#ifndef SDN_CORE_ZONES_PRIVATE_H
#define SDN_CORE_ZONES_PRIVATE_H

#include "atoll/sdn/v1/sdn.pb-c.h"
#include "core/zones/config.h"

/* Both functions change the files and the applied configuration alike. After a failure, discard both. */
struct sdn_private_edit {
    struct sdn_config *configs[2];
    struct atl_arena *arena;
    const struct atl_cidr *taken; /* addresses of the nodes, with their prefixes */
    size_t taken_count;
    uint8_t random[SDN_MAC_BYTES];
};

/* Errors: ATL_E_INVALID the range is too small or in use; ATL_E_EXISTS. */
enum atl_code sdn_private_create(const struct sdn_private_edit *edit,
                                 const Atoll__Sdn__V1__CreateNetworkRequest *request, struct atl_error *err);

/* Errors: ATL_E_ABSENT; ATL_E_STATE the zone has further vnets. */
enum atl_code sdn_private_destroy(const struct sdn_private_edit *edit, const char *name,
                                  struct atl_error *err);

#endif
