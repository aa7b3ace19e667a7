/* How the networks of two ends are connected, whatever the rules say. */
#ifndef SDN_CORE_FIREWALL_PATHS_H
#define SDN_CORE_FIREWALL_PATHS_H

#include "core/firewall/explain.h"

/* Lists the addresses of the sender. A node begins with those on the bridge of its own guest. */
const char *sdn_fw_path_sources(const struct sdn_fw_end ends[2], struct atl_arena *arena);

/* True if the node of the guest `end` is its gateway to the other end, which has this address. */
bool sdn_fw_path_is_routed(const struct sdn_fw_end *end, const struct sdn_fw_end *other, const char *address,
                           struct atl_arena *arena);

/* A place that no packet passes. */
struct sdn_fw_gap {
    const char *place; /* NULL: there is none */
    const char *reason;
};
struct sdn_fw_gap sdn_fw_path_find_gap(const struct sdn_fw_end ends[2], const char *dest,
                                       struct atl_arena *arena);

/* True if the ends are in networks that only a router of the user can connect. */
bool sdn_fw_path_needs_router(const struct sdn_fw_end ends[2], struct atl_arena *arena);

#endif
