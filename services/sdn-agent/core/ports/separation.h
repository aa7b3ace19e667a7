/*
 * The rules that separate the guests of a bridge, whatever the firewall's switches say. A port drops the
 * frames that have the MAC address of another guest in its VLAN, and an untagged port drops all tagged
 * frames.
 */
#ifndef SDN_CORE_PORTS_SEPARATION_H
#define SDN_CORE_PORTS_SEPARATION_H

#include "core/ports/port.h"
#include "core/zones/nics.h"
#include "pure/access/acl.h"
#include "pure/base/buf.h"

struct sdn_separated_port {
    const struct sdn_port *port;
    bool is_exempt; /* it may send with any MAC address */
};

/* The content of the table atoll_guests. Both lists are sorted. */
struct sdn_separation {
    struct atl_list segments; /* each names a set with the MAC addresses of a VLAN, and its chain */
    struct atl_list elements;
};

/* `nics` are those of all guests of the cluster. */
struct sdn_separation sdn_separation_compile(const struct sdn_separated_port *ports, size_t count,
                                             const struct sdn_guest_nics *nics, struct atl_arena *arena);

extern const char sdn_separation_removal[];
/* Appends the commands that change the table from `loaded`, or that replace it if that is NULL. */
void sdn_separation_write(const struct sdn_separation *wanted, const struct sdn_separation *loaded,
                          struct atl_buf *commands);

#endif
