/* RPC handlers for the node's interfaces and DHCP leases. */
#include <stdlib.h>
#include <string.h>

#include "atoll/network/v1/lease.msg.h"
#include "atoll/network/v1/network.msg.h"
#include "bus/handlers.h"
#include "pure/base/array.h"
#include "sdn.h"

/* Warnings and staged changes quote host files, so they require Sys.Audit on the node. */
static bool may_see_files(const struct sdn *sdn, struct atl_request *request)
{
    static const char *const audit[] = {"Sys.Audit", NULL};
    const char *path = atl_arena_format(atl_request_arena(request), "/nodes/%s", sdn->node);
    return atl_authorizer_require(sdn->authorizer, atl_request_principal(request), path, audit, NULL) ==
           ATL_OK;
}

static void add_warnings(struct sdn *sdn, struct atl_request *request, const struct sdn_file *file)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (!may_see_files(sdn, request))
        return;
    struct sdn_bridge_configs *bridge_configs = atl_arena_new(arena, struct sdn_bridge_configs);
    sdn_bridge_configs_read(file, arena, bridge_configs);
    for (size_t i = 0; i < bridge_configs->warnings.count; i++)
        atl_request_warn(request, "%s", bridge_configs->warnings.items[i].text);
    if (bridge_configs->warnings.dropped > 0)
        atl_request_warn(request, "%s: %zu more warnings", sdn->options->interfaces,
                         bridge_configs->warnings.dropped);
}

/* All interfaces with the staged changes, in the request's arena. */
static enum atl_code collect_interfaces(struct sdn *sdn, struct atl_request *request, const char *node,
                                        Atoll__Network__V1__Interface ***ret_list, size_t *ret_count,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn_file file = {0};
    struct sdn_state state = {0};
    if (strcmp(node, sdn->node) != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, "node", "this is node '%s', not '%s'", sdn->node, node);
    const char *staged = sdn_host_find_staged(sdn->options->interfaces, arena);
    enum atl_code code = sdn_read_interfaces(staged ?: sdn->options->interfaces, arena, &file, err);
    add_warnings(sdn, request, &file);
    if (code == ATL_OK)
        code = sdn->driver->observe(sdn->host, arena, &state, err);
    if (code == ATL_OK)
        sdn_show(&file, &state.links, arena, ret_list, ret_count);
    return code;
}

static enum atl_code rpc_list(struct sdn *sdn, struct atl_request *request,
                              const Atoll__Network__V1__ListRequest *params, struct atl_error *err)
{
    Atoll__Network__V1__Interface **all = NULL;
    size_t count = 0;
    ATL_TRY(collect_interfaces(sdn, request, params->node, &all, &count, err));
    auto reply = pb_network_list_reply();
    size_t capacity = 0;
    const bool sees_all = may_see_files(sdn, request);
    for (size_t i = 0; i < count; i++) {
        const bool is_hidden = !sees_all && sdn_show_passes(all[i], "any_bridge") &&
                               !sdn_host_may_see_bridge(sdn, request, all[i]->iface);
        if (!is_hidden && sdn_show_passes(all[i], params->type))
            pb_network_list_reply_add_entry(&reply, atl_request_arena(request), &capacity, all[i]);
    }
    if (sdn_show_wants_vnets(params->type))
        sdn_host_list_vnets(sdn, request, &reply, &capacity);
    if (sees_all)
        reply.changes = sdn_host_show_changes(sdn, atl_request_arena(request));
    return atl_request_reply(request, &reply.base);
}

static enum atl_code rpc_get(struct sdn *sdn, struct atl_request *request,
                             const Atoll__Network__V1__GetRequest *params, struct atl_error *err)
{
    Atoll__Network__V1__Interface **all = NULL;
    size_t count = 0;
    ATL_TRY(collect_interfaces(sdn, request, params->node, &all, &count, err));
    for (size_t i = 0; i < count; i++) {
        if (strcmp(all[i]->iface, params->iface) == 0)
            return atl_request_reply(request, &all[i]->base);
    }
    return atl_fail(err, ATL_E_ABSENT, "iface",
                    ATL_CODED("no-such-interface", "interface '%s' does not exist"), params->iface);
}

/* --- leases --- */

static void add_leases(struct sdn *sdn, const char *bridge, const char *mac, struct atl_arena *arena,
                       Atoll__Network__V1__LeasesReply *reply, size_t *capacity)
{
    struct sdn_lease *leases = NULL;
    size_t count = 0;
    char *text = sdn_read_file(sdn->state_folder, atl_arena_format(arena, "dnsmasq-%s.leases", bridge));
    if (text == NULL)
        return;
    sdn_leases_read(text, strlen(text), atl_clock_wall_seconds(), arena, &leases, &count);
    free(text);
    for (size_t i = 0; i < count; i++) {
        if (mac != NULL && strcasecmp(mac, leases[i].mac) != 0)
            continue;
        auto lease = pb_network_lease_new(arena);
        lease->bridge = atl_arena_strdup(arena, bridge);
        lease->mac = leases[i].mac;
        lease->address = leases[i].address;
        lease->hostname = leases[i].hostname[0] != '\0' ? leases[i].hostname : NULL;
        lease->has_expires = leases[i].expires != 0;
        lease->expires = leases[i].expires;
        ATL_APPEND(arena, reply->lease, reply->n_lease, capacity, lease);
    }
}

static void rpc_list_leases(struct sdn *sdn, struct atl_request *request,
                            const Atoll__Network__V1__LeasesRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_network_leases_reply();
    size_t capacity = 0;
    size_t count = 0;
    const struct sdn_dhcp_state *servers = sdn_dhcp_states(sdn->dhcp, arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (params->bridge == NULL || strcmp(params->bridge, servers[i].bridge) == 0)
            add_leases(sdn, servers[i].bridge, params->mac, arena, &reply, &capacity);
    }
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(network_v1_Network, struct sdn, .List_try = rpc_list, .Get_try = rpc_get,
             .Add = sdn_host_rpc_add, .Set = sdn_host_rpc_set, .Remove = sdn_host_rpc_remove,
             .Apply = sdn_host_rpc_apply, .Revert = sdn_host_rpc_revert, .Status = sdn_host_rpc_status,
             .Confirm = sdn_host_rpc_confirm, .Rollback = sdn_host_rpc_rollback,
             .Uplink = sdn_host_rpc_uplink, .BridgeUplink = sdn_host_rpc_bridge_uplink,
             .Connected = sdn_host_rpc_connected);

ATL_HANDLERS(network_v1_Leases, struct sdn, .List = rpc_list_leases);

void sdn_serve(struct sdn *sdn)
{
    ATL_SERVE(sdn->bus, network_v1_Network, sdn);
    ATL_SERVE(sdn->bus, network_v1_Leases, sdn);
}
