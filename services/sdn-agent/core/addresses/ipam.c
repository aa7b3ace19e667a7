/* Registers addresses in an outside IPAM. The description tells Atoll's entries from others. */
#include <string.h>

#include "core/addresses/ipam_driver.h"

constexpr int RANGE_ADDRESSES_MAX = 4096; /* that one attempt skips */

void sdn_ipam_add_used(const struct sdn_ipam_subnet *subnet, const char *address,
                       struct sdn_reservations *used)
{
    const struct atl_cidr parsed = atl_cidr_of(address);
    const struct sdn_reservation entry = sdn_reservation_of(subnet->zone, &parsed);
    if (parsed.text[0] != '\0' && atl_cidr_contains(&subnet->network, &parsed))
        sdn_reservations_add(used, &entry, subnet->api->arena);
}

static const struct sdn_ipam_driver *driver_of(const struct sdn_api *api)
{
    return strcmp(api->type, "netbox") == 0 ? &sdn_netbox_driver : &sdn_phpipam_driver;
}

static struct sdn_ipam_subnet subnet_of(const struct sdn_api *api, const struct sdn_reservation *reservation)
{
    return (struct sdn_ipam_subnet){
        .api = api, .zone = reservation->zone, .network = atl_cidr_first(&reservation->address, 0)};
}

static const char *description_of(const struct sdn_reservation *reservation, struct atl_arena *arena)
{
    return reservation->mac[0] != '\0' ? atl_arena_format(arena, "mac:%s", reservation->mac)
                                       : atl_arena_format(arena, "reserved in zone %s", reservation->zone);
}

static const struct sdn_ipam_range *find_holding_range(const struct sdn_ipam_ranges *ranges,
                                                       const struct atl_cidr *address)
{
    for (size_t i = 0; i < ranges->count; i++)
        if (atl_cidr_order(&ranges->items[i].first, address) <= 0 &&
            atl_cidr_order(address, &ranges->items[i].last) <= 0)
            return &ranges->items[i];
    return NULL;
}

/* Adds the address and those after it in the range. */
static void add_used_range(const struct sdn_ipam_subnet *subnet, const struct sdn_ipam_range *range,
                           struct atl_cidr address, struct sdn_reservations *used)
{
    for (size_t i = 0; i < RANGE_ADDRESSES_MAX; i++) {
        sdn_ipam_add_used(subnet, address.text, used);
        if (atl_cidr_order(&address, &range->last) >= 0)
            return;
        address = atl_cidr_next(&address);
    }
}

static enum atl_code provide_subnet(struct sdn_ipam_subnet *subnet, const char *gateway,
                                    const struct sdn_ipam_ranges *ranges, struct atl_error *err)
{
    const struct sdn_ipam_driver *driver = driver_of(subnet->api);
    struct sdn_ipam_entry entry = {
        .address = atl_cidr_of(gateway), .hostname = "", .mac = "", .is_gateway = true};
    ATL_TRY(driver->find_subnet(subnet, err));
    if (subnet->id == 0)
        ATL_TRY(driver->add_subnet(subnet, err));
    if (gateway == NULL || !atl_cidr_contains(&subnet->network, &entry.address) ||
        find_holding_range(ranges, &entry.address) != NULL)
        return ATL_OK;
    enum atl_code code = driver->find(subnet, &entry, err);
    entry.description = "gateway";
    return code == ATL_OK && entry.id == 0 ? driver->put(subnet, &entry, err) : code;
}

enum atl_code sdn_ipam_register(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                const char *gateway, struct sdn_reservations *foreign, struct atl_error *err)
{
    const struct sdn_ipam_driver *driver = driver_of(api);
    const char *description = description_of(reservation, api->arena);
    struct sdn_ipam_subnet subnet = subnet_of(api, reservation);
    struct sdn_ipam_entry entry = {.address = reservation->address,
                                   .hostname = reservation->name[0] != '\0' ? reservation->name
                                                                            : reservation->hostname,
                                   .mac = reservation->mac};
    struct sdn_ipam_ranges ranges = {0};
    /* The token may lack the permission for ranges. The next request reports any other refusal. */
    const enum atl_code code =
        driver->list_ranges != NULL ? driver->list_ranges(&subnet, &ranges, err) : ATL_OK;
    if (code != ATL_OK && code != ATL_E_DENIED)
        return code;
    ATL_TRY(provide_subnet(&subnet, gateway, &ranges, err));
    ATL_TRY(driver->find(&subnet, &entry, err));

    const struct sdn_ipam_range *range = entry.id == 0 ? find_holding_range(&ranges, &entry.address) : NULL;
    if (range != NULL) {
        add_used_range(&subnet, range, entry.address, foreign);
        return atl_fail(err, ATL_E_EXISTS, NULL, "it keeps the range from %s to %s for others",
                        range->first.text, range->last.text);
    }
    if (entry.id != 0 && strcmp(entry.description, description) != 0) {
        sdn_ipam_add_used(&subnet, reservation->address.text, foreign);
        (void)driver->list(&subnet, foreign, NULL); /* it only saves further attempts */
        return atl_fail(err, ATL_E_EXISTS, NULL, "it has another entry for %s", reservation->address.text);
    }
    entry.description = description;
    return driver->put(&subnet, &entry, err);
}

enum atl_code sdn_ipam_unregister(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                  struct atl_error *err)
{
    const struct sdn_ipam_driver *driver = driver_of(api);
    struct sdn_ipam_subnet subnet = subnet_of(api, reservation);
    struct sdn_ipam_entry entry = {.address = reservation->address};
    ATL_TRY(driver->find_subnet(&subnet, err));
    ATL_TRY(driver->find(&subnet, &entry, err));
    if (entry.id == 0 || strcmp(entry.description, description_of(reservation, api->arena)) != 0)
        return ATL_OK;
    enum atl_code code = driver->remove(&subnet, entry.id, err);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}
