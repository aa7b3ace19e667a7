/* Chooses the addresses of Ceph's daemons. */
#include "core/network.h"

#include <stdlib.h>
#include <string.h>

#include "pure/formats/ip.h"

bool ceph_network_has(const char *networks, const char *address)
{
    struct atl_ip inner;
    struct atl_ip_network network;
    if (!atl_ip_from_text(address, strcspn(address, "/,; \t"), &inner))
        return false;
    for (const char *at = networks; *(at += strspn(at, ",; \t")) != '\0'; at += strcspn(at, ",; \t"))
        if (atl_ip_network_from_text(at, strcspn(at, ",; \t"), &network) &&
            atl_ip_network_has(&network, &inner))
            return true;
    return false;
}

enum atl_code ceph_choose_address(const Atoll__Ceph__V1__Host *host, const char *networks, const char *wanted,
                                  struct atl_arena *arena, const char **ret_address, struct atl_error *err)
{
    const char *own = ceph_default_network(host);
    if (wanted != NULL && strpbrk(wanted, ",; ") != NULL)
        return atl_fail(err, ATL_E_INVALID, "mon-address", "mon-address: a monitor has one address");
    if (wanted != NULL && networks != NULL && !ceph_network_has(networks, wanted))
        return atl_fail(err, ATL_E_INVALID, "mon-address", "mon-address: %s is not in the public network %s",
                        wanted, networks);
    if (wanted == NULL && networks == NULL && own == NULL)
        return atl_fail(err, ATL_E_INVALID, "mon-address", "Ceph has no public network; give mon-address");

    const char *filter = wanted ?: networks;
    const char *found = filter == NULL ? own : NULL;
    for (size_t i = 0; filter != NULL && i < host->n_networks; i++) {
        if (!ceph_network_has(filter, host->networks[i]))
            continue;
        if (found != NULL && wanted == NULL)
            return atl_fail(err, ATL_E_INVALID, "mon-address",
                            "node '%s' has several addresses in %s; give mon-address", host->node, networks);
        found = host->networks[i];
    }
    if (found == NULL)
        return atl_fail(err, ATL_E_INVALID, "mon-address", "node '%s' has no address %s%s", host->node,
                        wanted == NULL ? "in " : "", filter);
    *ret_address = atl_arena_strndup(arena, found, strcspn(found, "/"));
    return ATL_OK;
}

const char *ceph_default_network(const Atoll__Ceph__V1__Host *host)
{
    for (size_t i = 0; host->address != NULL && i < host->n_networks; i++)
        if (ceph_network_has(host->address, host->networks[i]))
            return host->networks[i];
    return host->n_networks == 1 ? host->networks[0] : NULL;
}
