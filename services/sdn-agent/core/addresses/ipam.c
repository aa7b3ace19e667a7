/* Registers addresses in an outside IPAM. The description tells Atoll's entries from others. */
#include <string.h>

#include "core/addresses/ipam_driver.h"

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

static enum atl_code provide_subnet(struct sdn_ipam_subnet *subnet, const char *gateway,
                                    struct atl_error *err)
{
    const struct sdn_ipam_driver *driver = driver_of(subnet->api);
    struct sdn_ipam_entry entry = {
        .address = atl_cidr_of(gateway), .hostname = "", .mac = "", .is_gateway = true};
    ATL_TRY(driver->find_subnet(subnet, err));
    if (subnet->id == 0)
        ATL_TRY(driver->add_subnet(subnet, err));
    if (gateway == NULL)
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
    ATL_TRY(provide_subnet(&subnet, gateway, err));
    ATL_TRY(driver->find(&subnet, &entry, err));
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
