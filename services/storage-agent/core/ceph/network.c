/* See network.h. */
#include "core/ceph/network.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

struct prefix {
    uint8_t bytes[16];
    size_t size; /* 0: it is not an address */
    size_t bits;
};

static struct prefix read_prefix(const char *text)
{
    struct prefix prefix = {0};
    char address[INET6_ADDRSTRLEN] = "";
    const size_t length = strcspn(text, "/,; \t");
    if (length >= sizeof address)
        return prefix;
    memcpy(address, text, length);
    if (inet_pton(AF_INET, address, prefix.bytes) == 1)
        prefix.size = 4;
    else if (inet_pton(AF_INET6, address, prefix.bytes) == 1)
        prefix.size = 16;
    prefix.bits = text[length] == '/' ? strtoul(text + length + 1, NULL, 10) : prefix.size * 8;
    return prefix;
}

static bool contains(const struct prefix *network, const struct prefix *address)
{
    if (network->size == 0 || network->size != address->size || network->bits > network->size * 8)
        return false;
    for (size_t bit = 0; bit < network->bits; bit++)
        if (((network->bytes[bit / 8] ^ address->bytes[bit / 8]) & (0x80U >> bit % 8)) != 0)
            return false;
    return true;
}

bool storage_ceph_network_has(const char *networks, const char *address)
{
    const struct prefix inner = read_prefix(address);
    for (const char *at = networks; *(at += strspn(at, ",; \t")) != '\0'; at += strcspn(at, ",; \t")) {
        const struct prefix network = read_prefix(at);
        if (contains(&network, &inner))
            return true;
    }
    return false;
}

enum atl_code storage_ceph_choose_address(const Atoll__Ceph__V1__Host *host, const char *networks,
                                          const char *wanted, struct atl_arena *arena,
                                          const char **ret_address, struct atl_error *err)
{
    const char *own = storage_ceph_default_network(host);
    if (wanted != NULL && strpbrk(wanted, ",; ") != NULL)
        return atl_fail(err, ATL_E_INVALID, "mon-address", "mon-address: a monitor has one address");
    if (wanted != NULL && networks != NULL && !storage_ceph_network_has(networks, wanted))
        return atl_fail(err, ATL_E_INVALID, "mon-address", "mon-address: %s is not in the public network %s",
                        wanted, networks);
    if (wanted == NULL && networks == NULL && own == NULL)
        return atl_fail(err, ATL_E_INVALID, "mon-address", "Ceph has no public network; give mon-address");
    const char *filter = wanted != NULL ? wanted : networks;
    const char *found = filter == NULL ? own : NULL;
    for (size_t i = 0; filter != NULL && i < host->n_networks; i++) {
        if (!storage_ceph_network_has(filter, host->networks[i]))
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

const char *storage_ceph_default_network(const Atoll__Ceph__V1__Host *host)
{
    for (size_t i = 0; host->address != NULL && i < host->n_networks; i++)
        if (storage_ceph_network_has(host->address, host->networks[i]))
            return host->networks[i];
    return host->n_networks == 1 ? host->networks[0] : NULL;
}
