/* How the interfaces of a file are stacked, and lists of their names. */
#ifndef SDN_CORE_HOST_TOPOLOGY_H
#define SDN_CORE_HOST_TOPOLOGY_H

#include "core/show.h"

constexpr int SDN_STACK_DEPTH_MAX = 8;

/* All zero is an empty list. The names are borrowed. */
struct sdn_name_list {
    const char **items;
    size_t count;
    size_t capacity;
};

bool sdn_name_list_has(const struct sdn_name_list *list, const char *name);
/* Ignores a name that the list has. */
void sdn_name_list_add(struct sdn_name_list *list, const char *name, struct atl_arena *arena);
/* Splits at blanks, ',' and ';'. NULL and "none" are empty. */
struct sdn_name_list sdn_name_list_read(const char *text, struct atl_arena *arena);
const char *sdn_name_list_join(const struct sdn_name_list *list, const char *separator,
                               struct atl_arena *arena);

/* Like sdn_file_find(), but returns NULL for an interface without a stanza. */
const struct sdn_iface *sdn_host_find(const struct sdn_file *file, const char *name);

/* True if the interface has this type of the API. `iface` may be NULL. */
bool sdn_host_is(const struct sdn_iface *iface, const char *type);

/* True if ifup creates the link, and ifdown destroys it. */
bool sdn_host_is_virtual(const struct sdn_iface *iface);

/* The line with the ports of a bridge or bond of either kind, or NULL. */
const struct sdn_option *sdn_host_ports_option(const struct sdn_iface *iface);
/* The ports of that line. Empty if it has patterns. */
struct sdn_name_list sdn_host_ports(const struct sdn_iface *iface, struct atl_arena *arena);

/* The parent of a VLAN or an alias, or NULL. `iface` may be NULL. */
const char *sdn_host_parent(const char *name, const struct sdn_iface *iface, struct atl_arena *arena);

/* The interfaces that must be up before this one. An Open vSwitch bridge comes before its ports. */
struct sdn_name_list sdn_host_lowers(const struct sdn_iface *iface, struct atl_arena *arena);

/* True if the interface has an address, or gets one from DHCP or a router. */
bool sdn_host_has_address(const struct sdn_iface *iface);

/* True for keys such as `up` and `pre-down`. */
bool sdn_host_is_command(const char *key);

/* The valid static addresses of an interface, in the arena. */
const struct atl_cidr *sdn_host_addresses(const struct sdn_iface *iface, struct atl_arena *arena,
                                          size_t *ret_count);

#endif
