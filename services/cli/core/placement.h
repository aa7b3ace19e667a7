/* Chooses the node of a new guest, for a command that comes from another machine. */
#ifndef CLI_CORE_PLACEMENT_H
#define CLI_CORE_PLACEMENT_H

#include <json-c/json.h>

#include "core/core.h"

/* True if the command creates, launches or restores a guest on a node of the user's choice. */
bool cli_places_guest(const struct atl_rpc *rpc);

/*
 * Lists the nodes that can take the guest, the best first, NULL-terminated and in the arena. `resources` is
 * the list of /cluster/resources. Such a node is online, is not in maintenance, and has the storages that the
 * command names. The node with most free memory is the best; for a user who cannot see that, the one with the
 * fewest of the user's guests. A guest that is overwritten stays on its node.
 */
const char **cli_rank_nodes(const struct cli_args *args, json_object *resources, struct atl_arena *arena);

#endif
