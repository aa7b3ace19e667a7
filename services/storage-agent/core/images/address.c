/* Classifies the addresses of downloads; see address.h. */
#include "core/images/address.h"

#include <string.h>

#include "pure/base/number.h"
#include "pure/formats/ip.h"

constexpr int MAPPED_BYTES = 12;

static const char private_kind[] = "a private address";

/* From the registries of special-purpose addresses of IANA. The first match counts. */
static const struct {
    const char *network;
    const char *kind;
} internal[] = {
    {"127.0.0.0/8", "a loopback address"},
    {"::1", "a loopback address"},
    {"169.254.0.0/16", "a link-local address"},
    {"fe80::/10", "a link-local address"},
    {"10.0.0.0/8", private_kind},
    {"172.16.0.0/12", private_kind},
    {"192.168.0.0/16", private_kind},
    {"100.64.0.0/10", private_kind},
    {"fc00::/7", private_kind},
    {"fec0::/10", private_kind},
    {"64:ff9b:1::/48", private_kind},
    {"0.0.0.0/8", "a reserved address"},
    {"192.0.0.0/24", "a reserved address"},
    {"198.18.0.0/15", "a reserved address"},
    {"224.0.0.0/3", "a reserved address"},
    {"::/96", "a reserved address"},
    {"ff00::/8", "a reserved address"},
};

static bool is_in_network(const struct atl_ip *address, const char *network, size_t length)
{
    struct atl_ip_network parsed;
    return atl_ip_network_from_text(network, length, &parsed) && atl_ip_network_covers(&parsed, address);
}

/* NAT64 and 6to4 deliver the packets to the IPv4 address that the IPv6 address contains. */
static void unwrap_ipv4(struct atl_ip *address)
{
    static const char nat64[] = "64:ff9b::/96";
    static const char six_to_four[] = "2002::/16";
    if (is_in_network(address, nat64, strlen(nat64)))
        *address = atl_ip_from_v4(address->bytes + MAPPED_BYTES);
    else if (is_in_network(address, six_to_four, strlen(six_to_four)))
        *address = atl_ip_from_v4(address->bytes + 2);
}

static const char *find_kind(const struct atl_ip *address)
{
    for (size_t i = 0; i < ATL_COUNT(internal); i++)
        if (is_in_network(address, internal[i].network, strlen(internal[i].network)))
            return internal[i].kind;
    return NULL;
}

static bool is_allowed(const struct atl_ip *address, bool is_private, const char *allow)
{
    static const char separators[] = ",; ";
    for (const char *item = allow; item != NULL && *item != '\0'; item += strspn(item, separators)) {
        const size_t length = strcspn(item, separators);
        if (is_private && length == strlen("private") && strncmp(item, "private", length) == 0)
            return true;
        if (is_in_network(address, item, length))
            return true;
        item += length;
    }
    return false;
}

enum atl_code storage_address_check(const char *address, bool is_own, const char *allow,
                                    struct atl_error *err)
{
    struct atl_ip parsed;
    if (!atl_ip_from_text(address, strlen(address), &parsed))
        return atl_fail(err, ATL_E_DENIED, NULL, "'%s' is not an IP address", address);
    unwrap_ipv4(&parsed);
    const char *kind = find_kind(&parsed);
    if (is_own && (kind == NULL || kind == private_kind))
        kind = "an address of this node";
    if (kind == NULL || is_allowed(&parsed, kind == private_kind, allow))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        "%s is %s; an administrator can allow it by adding it to the cluster option download-allow", address,
        kind);
}
