/* Subnets and their addresses; see subnet.h. */
#include "core/addresses/subnet.h"

#include <string.h>

constexpr int LABEL_MAX = 63;
constexpr int DNS_NAME_MAX = 253;

bool sdn_subnet_next(const struct sdn_config *config, const char *vnet, size_t *at,
                     struct sdn_subnet *ret_subnet)
{
    const Atoll__Sdn__V1__Vnet *found = sdn_config_vnet(config, vnet);
    const Atoll__Sdn__V1__Zone *zone = found != NULL ? sdn_config_zone(config, found->zone) : NULL;
    if (zone == NULL || sdn_zone_ipam(zone) == NULL)
        return false;
    const struct sdn_range subnets = sdn_config_subnets(config, zone->id);
    while (*at < subnets.count) {
        const Atoll__Sdn__V1__Subnet *subnet = (const void *)subnets.items[(*at)++]->message;
        struct sdn_subnet own = {.zone = zone, .settings = subnet->settings, .vnet = found->id};
        if (strcmp(subnet->vnet, vnet) == 0 && sdn_subnet_network(subnet->id, &own.network)) {
            *ret_subnet = own;
            return true;
        }
    }
    return false;
}

bool sdn_subnet_find(const struct sdn_config *config, const char *vnet, const struct atl_cidr *address,
                     struct sdn_subnet *ret_subnet)
{
    for (size_t at = 0; sdn_subnet_next(config, vnet, &at, ret_subnet);)
        if (atl_cidr_contains(&ret_subnet->network, address))
            return true;
    return false;
}

bool sdn_subnet_of(const struct sdn_config *config, const struct sdn_reservation *reservation,
                   struct sdn_subnet *ret_subnet)
{
    return sdn_subnet_find(config, reservation->vnet, &reservation->address, ret_subnet) &&
           strcmp(ret_subnet->zone->id, reservation->zone) == 0 &&
           sdn_subnet_address_fault(ret_subnet, &reservation->address) == NULL;
}

bool sdn_subnet_has_dhcp(const struct sdn_subnet *subnet)
{
    const bool is_too_wide =
        subnet->network.family == ATL_IPV6 && subnet->network.prefix < 64; /* for dnsmasq */
    return subnet->zone->settings->dhcp != NULL && subnet->settings->gateway != NULL && !is_too_wide &&
           !sdn_subnet_is_routed_host(&subnet->network, subnet->settings->gateway);
}

static bool is_address(struct atl_cidr one, const struct atl_cidr *other)
{
    return one.text[0] != '\0' && atl_cidr_order(&one, other) == 0;
}

const char *sdn_subnet_address_fault(const struct sdn_subnet *subnet, const struct atl_cidr *address)
{
    const bool is_ipv4 = address->family == ATL_IPV4;
    if (is_address(atl_cidr_of(subnet->settings->gateway), address))
        return "is the gateway of its subnet";
    if (subnet->network.prefix >= (is_ipv4 ? 31 : 127))
        return NULL;
    if (is_address(subnet->network, address))
        return "is the address of the network";
    return is_ipv4 && is_address(atl_cidr_last(&subnet->network, 0), address) ? "is the broadcast address"
                                                                              : NULL;
}

static char *copy_lower(const char *text, size_t length, struct atl_arena *arena)
{
    char *copy = atl_arena_strndup(arena, text, length);
    for (char *at = copy; *at != '\0'; at++)
        *at = *at >= 'A' && *at <= 'Z' ? (char)(*at - 'A' + 'a') : *at;
    return copy;
}

const char *sdn_subnet_domain(const struct sdn_subnet *subnet, struct atl_arena *arena)
{
    const char *domain = subnet->zone->settings->dnszone;
    if (domain != NULL && subnet->settings->dnszoneprefix != NULL)
        domain = atl_arena_format(arena, "%s.%s", subnet->settings->dnszoneprefix, domain);
    return domain != NULL ? copy_lower(domain, strlen(domain), arena) : NULL;
}

/* Returns the first label in lower case, or "" if it is not valid in DNS. */
static const char *first_label(const char *hostname, struct atl_arena *arena)
{
    const size_t length = hostname != NULL ? strcspn(hostname, ".") : 0;
    if (length == 0 || length > LABEL_MAX || hostname[0] == '-' || hostname[length - 1] == '-')
        return "";
    const char *label = copy_lower(hostname, length, arena);
    return strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == length ? label : "";
}

void sdn_subnet_describe(const struct sdn_subnet *subnet, const char *hostname, struct atl_arena *arena,
                         struct sdn_reservation *reservation)
{
    const Atoll__Sdn__V1__ZoneSettings *zone = subnet->zone->settings;
    const char *domain = sdn_subnet_domain(subnet, arena);
    reservation->vnet = subnet->vnet;
    reservation->address.prefix = subnet->network.prefix;
    reservation->ipam = sdn_zone_ipam(subnet->zone);
    reservation->hostname = first_label(hostname, arena);
    reservation->domain = reservation->name = reservation->dns = reservation->reversedns = "";
    if (reservation->hostname[0] == '\0' || domain == NULL ||
        strlen(reservation->hostname) + strlen(domain) >= DNS_NAME_MAX)
        return;
    reservation->domain = copy_lower(zone->dnszone, strlen(zone->dnszone), arena);
    reservation->name = atl_arena_format(arena, "%s.%s", reservation->hostname, domain);
    reservation->dns = zone->dns ?: "";
    reservation->reversedns = zone->reversedns ?: "";
}

enum sdn_reservation_state sdn_reservation_first_state(const struct sdn_reservation *reservation,
                                                       const struct sdn_servers *servers)
{
    if (sdn_servers_is_outside_ipam(servers, reservation->ipam))
        return SDN_CLAIMED;
    return sdn_reservation_is_in_dns(reservation) ? SDN_UNNAMED : SDN_READY;
}
