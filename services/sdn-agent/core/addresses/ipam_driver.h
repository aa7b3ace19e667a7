/* What differs between the outside IPAMs. */
#ifndef SDN_CORE_ADDRESSES_IPAM_DRIVER_H
#define SDN_CORE_ADDRESSES_IPAM_DRIVER_H

#include "core/addresses/api.h"

struct sdn_ipam_subnet {
    const struct sdn_api *api;
    const char *zone;
    struct atl_cidr network;
    int64_t id; /* 0: the server lacks it */
};

struct sdn_ipam_entry {
    int64_t id; /* 0: the server lacks it */
    struct atl_cidr address;
    const char *description;
    const char *hostname;
    const char *mac;
    bool is_gateway;
};

struct sdn_ipam_range {
    struct atl_cidr first;
    struct atl_cidr last;
};

/* Addresses that the server keeps for others, without an entry for each. */
struct sdn_ipam_ranges {
    struct sdn_ipam_range *items;
    size_t count;
    size_t capacity;
};

/* The errors are those of sdn_api_call(). */
struct sdn_ipam_driver {
    /* These two set the id. */
    enum atl_code (*find_subnet)(struct sdn_ipam_subnet *subnet, struct atl_error *err);
    enum atl_code (*add_subnet)(struct sdn_ipam_subnet *subnet, struct atl_error *err);
    /* Sets the id and the description of the entry with this address. */
    enum atl_code (*find)(const struct sdn_ipam_subnet *subnet, struct sdn_ipam_entry *entry,
                          struct atl_error *err);
    /* Adds the entry, or updates its name if it has an id. */
    enum atl_code (*put)(const struct sdn_ipam_subnet *subnet, const struct sdn_ipam_entry *entry,
                         struct atl_error *err);
    enum atl_code (*remove)(const struct sdn_ipam_subnet *subnet, int64_t id, struct atl_error *err);
    /* Calls sdn_ipam_add_used() for each address. */
    enum atl_code (*list)(const struct sdn_ipam_subnet *subnet, struct sdn_reservations *used,
                          struct atl_error *err);
    /* NULL: the server has no ranges. */
    enum atl_code (*list_ranges)(const struct sdn_ipam_subnet *subnet, struct sdn_ipam_ranges *ranges,
                                 struct atl_error *err);
};

extern const struct sdn_ipam_driver sdn_netbox_driver;
extern const struct sdn_ipam_driver sdn_phpipam_driver;

void sdn_ipam_add_used(const struct sdn_ipam_subnet *subnet, const char *address,
                       struct sdn_reservations *used);

#endif
