/* The bridges and vnets that a user sees in the list of a node's interfaces; see host.h. */
#include <string.h>

#include "atoll/network/v1/network.msg.h"
#include "host/host.h"
#include "pure/access/acl.h"
#include "sdn.h"
#include "zones/state.h"

static bool may_use(const struct sdn *sdn, struct atl_request *request, const char *zone, const char *vnet)
{
    static const char *const use[] = {"SDN.Use", NULL};
    const char *path = atl_arena_format(atl_request_arena(request), "/sdn/zones/%s/%s", zone, vnet);
    return atl_authorizer_require(sdn->authorizer, atl_request_principal(request), path, use, NULL) == ATL_OK;
}

/* A privilege for a single tag is enough. */
bool sdn_host_may_see_bridge(const struct sdn *sdn, struct atl_request *request, const char *bridge)
{
    static const char *const any[] = {"SDN.Use", "SDN.Audit", "SDN.Allocate", NULL};
    const struct atl_acl *acl = atl_authorizer_acl(sdn->authorizer);
    const char *path = atl_arena_format(atl_request_arena(request), "/sdn/zones/localnetwork/%s", bridge);
    const size_t length = strlen(path);
    if (sdn_request_may(sdn, request, path, any))
        return true;
    for (size_t i = 0; i < acl->rule_count; i++) {
        const char *below = acl->rules[i].path;
        if (strncmp(below, path, length) == 0 && below[length] == '/' &&
            sdn_request_may(sdn, request, below, any))
            return true;
    }
    return false;
}

void sdn_host_list_vnets(struct sdn *sdn, struct atl_request *request, Atoll__Network__V1__ListReply *reply,
                         size_t *capacity)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct sdn_config *config = sdn_zones_running(sdn);
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++) {
        const char *name = config->files[SDN_VNETS].items[i].name;
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(config, SDN_VNETS, i);
        const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(config, vnet->zone);
        if (zone == NULL || !sdn_zone_has_node(zone, sdn->node) || !may_use(sdn, request, vnet->zone, name))
            continue;
        auto entry = pb_network_interface_new(arena);
        pb_network_interface_set_iface(entry, name);
        pb_network_interface_set_type(entry, "vnet");
        pb_network_interface_set_method(entry, "manual");
        pb_network_interface_set_active(entry, sdn_zones_vnet_fault(sdn, name, arena) == NULL);
        if (vnet->settings != NULL)
            entry->comments = vnet->settings->alias;
        if (vnet->settings != NULL && vnet->settings->vlanaware)
            pb_network_interface_set_bridge_vlan_aware(entry, true);
        pb_network_list_reply_add_entry(reply, arena, capacity, entry);
    }
}
