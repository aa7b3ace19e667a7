/* The zones and fabrics that the nodes push to the status view. */
#include <stdlib.h>
#include <string.h>

#include "core/view/status_internal.h"
#include "pure/base/array.h"

constexpr int NETWORKS_MAX = 4096; /* for each node */

void config_status_set_networks(struct config_sender *sender, const Atoll__Store__V1__PushRequest *push)
{
    free(ATL_STEAL(sender->networks));
    sender->network_count = push->n_network < NETWORKS_MAX ? push->n_network : NETWORKS_MAX;
    if (sender->network_count > 0)
        sender->networks = atl_alloc0(sender->network_count * sizeof *sender->networks);
    for (size_t i = 0; i < sender->network_count; i++) {
        struct config_network *kept = &sender->networks[i];
        (void)atl_copy(kept->name, sizeof kept->name, push->network[i]->name);
        (void)atl_copy(kept->type, sizeof kept->type, push->network[i]->type);
        (void)atl_copy(kept->status, sizeof kept->status, push->network[i]->status);
        kept->is_fabric = push->network[i]->is_fabric;
    }
}

/* A sender outlives the removal of its node from the cluster. */
static bool is_listed(const struct config_status *status, const char *node)
{
    return ATL_FIND_POINTER(status->nodes, status->node_count, name, node) != NULL;
}

void config_status_each_network(const struct config_status *status,
                                void (*fn)(const char *node, const struct config_network *network,
                                           void *user),
                                void *user)
{
    for (size_t i = 0; i < status->sender_count; i++) {
        const struct config_sender *sender = &status->senders[i];
        if (sender->network_count == 0 || !is_listed(status, sender->node))
            continue;
        for (size_t k = 0; k < sender->network_count; k++) {
            struct config_network network = sender->networks[k];
            if (sender->stale)
                (void)atl_copy(network.status, sizeof network.status, "unknown");
            fn(sender->node, &network, user);
        }
    }
}
