/* Moves the addresses of the node's uplink to a new bridge, and makes the uplink its port. */
#ifndef SDN_CORE_HOST_UPLINK_H
#define SDN_CORE_HOST_UPLINK_H

#include "core/host/check.h"

struct sdn_uplink_move {
    const char *uplink;
    const char *bridge;
    const char *
        mac; /* of the uplink; the bridge takes it, because switches and DHCP servers know it. May be NULL. */
};

/* Errors: ATL_E_EXISTS the bridge; ATL_E_STATE the uplink is not suitable, and the text says why. */
enum atl_code sdn_uplink_edit(const struct sdn_host_config *config, const struct sdn_links *links,
                              const struct sdn_uplink_move *move, struct atl_arena *arena,
                              const char **ret_text, struct atl_error *err);

/* Describes each line of another interface that names the uplink, and what the move does with it. */
struct sdn_name_list sdn_uplink_notes(const struct sdn_host_config *config,
                                      const struct sdn_uplink_move *move, struct atl_arena *arena);

#endif
