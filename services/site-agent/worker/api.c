/* Calls this cluster over the bus, and a site through site-agent. */
#include "worker/api.h"

#include <stdckdint.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/network/v1/network.msg.h"
#include "atoll/site/v1/site.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "client/bus.h"
#include "core/exchange.h"
#include "core/settings.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "task/wait.h"

struct site_api site_api_of(struct atl_oneshot *call, struct atl_arena *scratch, const char *site)
{
    return (struct site_api){.call = call,
                             .scratch = scratch,
                             .site = atl_text_is(site, SITE_LOCAL) ? NULL : site,
                             .person = atl_client_caller(call)};
}

enum atl_code site_api_require_admin(const struct site_api *api, struct atl_error *err)
{
    struct atl_arena *arena = api->scratch;
    struct atl_file users;
    struct atl_subject subject;
    ATL_TRY(atl_oneshot_read(api->call, "user.cfg", &users, err));
    atl_subject_assume(&subject, atl_acl_parse(users.bytes, users.size, arena, NULL), api->person, arena);
    const char *path = api->site != NULL ? atl_arena_format(arena, "/sites/%s", api->site) : "/";
    if (!atl_subject_administers(&subject, path))
        return atl_fail(err, ATL_E_DENIED, NULL, ATL_CODED("denied", "Permission check failed (%s, %s)"),
                        path, "Administrator");
    return ATL_OK;
}

/* --- calls --- */

enum atl_code site_api_send(const struct site_api *api, const char *node, const struct atl_rpc *rpc,
                            const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                            struct atl_error *err)
{
    const struct atl_oneshot_passed passed = {.rpc = rpc, .input = input, .node = node};
    return atl_oneshot_pass(api->call, &passed, api->scratch, ret_output, err);
}

struct api_link {
    struct atl_client client;
    struct site_api api;
    const char *refusal; /* every call fails with this text; may be NULL */
};

static enum atl_code call_once(const struct site_api *api, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    const struct atl_client bus = {&atl_client_bus, api->call, api->scratch, NULL};
    if (api->site == NULL)
        return atl_client_bus.call(&bus, rpc, input, ret_output, err);

    Atoll__Site__V1__Call *call = site_call_new(rpc, input, api->scratch);
    const ProtobufCMessage *answer = NULL;
    pb_site_call_set_site(call, api->site);
    pb_site_call_set_person(call, api->person);
    const enum atl_code code = site_api_send(
        api, NULL, rpc->verb == ATL_GET ? &atl_rpc_site_v1_View_Read : &atl_rpc_site_v1_View_Change,
        &call->base, &answer, err);
    if (code != ATL_OK)
        return code == ATL_E_UNKNOWN ? ATL_E_UNAVAILABLE : code; /* site-agent has restarted */
    return site_answer_reply((const void *)answer, rpc, input, api->scratch, ret_output, err);
}

static enum atl_code call_patiently(const struct atl_client *client, const struct atl_rpc *rpc,
                                    const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                    struct atl_error *err)
{
    const struct api_link *link = client->link;
    struct site_api api = link->api;
    api.scratch = client->arena;
    if (link->refusal != NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s", link->refusal);

    struct atl_wait wait = atl_wait_begin(rpc->verb == ATL_GET ? api.patience : 0, ATL_SECOND);
    wait.cancel = api.call->task != NULL ? atl_task_cancel(api.call->task) : NULL;
    enum atl_code code = ATL_OK;
    do
        code = call_once(&api, rpc, input, ret_output, err);
    while ((code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE) && atl_wait_pause(&wait));
    return code;
}

static const struct atl_client *make_client(const struct site_api *api, const char *refusal)
{
    static const struct atl_transport transport = {.call = call_patiently};
    struct api_link *link = atl_arena_new(api->scratch, struct api_link);
    *link = (struct api_link){{&transport, link, api->scratch, NULL}, *api, refusal};
    return &link->client;
}

const struct atl_client *site_client(const struct site_api *api)
{
    return make_client(api, NULL);
}

enum atl_code site_api_read_link(const struct site_api *api, const Atoll__Site__V1__SiteRow **ret_link,
                                 struct atl_error *err)
{
    const struct site_api here = site_api_of(api->call, api->scratch, NULL);
    auto request = pb_site_site_request();
    pb_site_site_request_set_site(&request, api->site);
    return ATL_CALL(site_client(&here), site_v1_View_Get, &request, ret_link, err);
}

enum atl_code site_api_ping(const struct site_api *api, struct atl_error *err)
{
    return ATL_CALL(site_client(api), cluster_v1_Cluster_GetVersion,
                    pb_cluster_get_version_request_new(api->scratch), NULL, err);
}

/* --- guests and nodes --- */

const char *site_format_id(struct atl_arena *arena, uint32_t vmid)
{
    return atl_arena_format(arena, "%" PRIu32, vmid);
}

bool site_guest_is_vm(const struct site_guest *guest)
{
    return strcmp(guest->type, "qemu") == 0;
}

const struct atl_client *site_guest_client(const struct site_guest *guest)
{
    const struct site_api *api = guest->api;
    if (guest->node != NULL)
        return site_client(api);
    return make_client(api, atl_arena_format(api->scratch, "guest %" PRIu32 " does not exist at site '%s'",
                                             guest->vmid, api->site ?: SITE_LOCAL));
}

struct atl_guest_ref site_guest_ref(const struct site_guest *guest)
{
    return (struct atl_guest_ref){guest->node, guest->vmid, !site_guest_is_vm(guest)};
}

enum atl_code site_guest_read_settings(const struct site_guest *guest, bool is_current,
                                       struct site_guest_settings *ret_settings, struct atl_error *err)
{
    struct atl_guest_config config;
    ATL_TRY((is_current ? atl_guest_read_current_config : atl_guest_read_config)(SITE_GUEST(guest), &config,
                                                                                 err));
    *ret_settings = site_guest_settings_from_reply(config.reply, guest->api->scratch);
    return ATL_OK;
}

enum atl_code site_guest_runs(const struct site_guest *guest, bool *ret_runs, struct atl_error *err)
{
    struct atl_guest_status status;
    ATL_TRY(atl_guest_read_status(SITE_GUEST(guest), &status, err));
    *ret_runs = !atl_text_is(status.status, "stopped");
    return ATL_OK;
}

enum atl_code site_api_index_guests(const struct site_api *api, struct atl_map *ret_index,
                                    struct atl_error *err)
{
    auto request = pb_cluster_list_resources_request();
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    pb_cluster_list_resources_request_set_type(&request, "vm");
    ATL_TRY(ATL_CALL(site_client(api), cluster_v1_Cluster_ListResources, &request, &guests, err));
    *ret_index = (struct atl_map){0};
    for (size_t i = 0; i < guests->n_entry; i++)
        if (guests->entry[i]->has_vmid)
            atl_map_put(ret_index, site_format_id(api->scratch, guests->entry[i]->vmid), guests->entry[i],
                        api->scratch);
    return ATL_OK;
}

enum atl_code site_api_index_seen(const struct site_api *api, struct atl_map *ret_index,
                                  struct atl_error *err)
{
    const struct site_api here = site_api_of(api->call, api->scratch, NULL);
    auto query = pb_site_query();
    const Atoll__Site__V1__ResourceList *rows = NULL;
    pb_site_query_set_site(&query, api->site);
    pb_site_query_set_type(&query, "vm");
    ATL_TRY(ATL_CALL(site_client(&here), site_v1_View_ListResources, &query, &rows, err));
    *ret_index = (struct atl_map){0};
    for (size_t i = 0; i < rows->n_entry; i++)
        if (rows->entry[i]->row != NULL && rows->entry[i]->row->has_vmid)
            atl_map_put(ret_index, site_format_id(api->scratch, rows->entry[i]->row->vmid),
                        rows->entry[i]->row, api->scratch);
    return ATL_OK;
}

struct site_guest site_guest_find(const struct site_api *api, const struct atl_map *index, uint32_t vmid)
{
    const Atoll__Cluster__V1__ResourcesRow *row = atl_map_get(index, site_format_id(api->scratch, vmid));
    if (row == NULL || row->node == NULL || row->node[0] == '\0')
        return (struct site_guest){api, "qemu", NULL, vmid, NULL};
    return (struct site_guest){api, atl_text_is(row->type, "lxc") ? "lxc" : "qemu",
                               atl_arena_strdup(api->call->arena, row->node), vmid,
                               atl_arena_copy_text(api->call->arena, row->identity)};
}

static bool read_host(const struct site_api *api, struct site_host *host)
{
    auto storages = pb_storage_list_on_node_request();
    auto bridges = pb_network_list_request();
    pb_storage_list_on_node_request_set_node(&storages, host->node);
    pb_storage_list_on_node_request_set_enabled(&storages, true);
    pb_network_list_request_set_node(&bridges, host->node);
    pb_network_list_request_set_type(&bridges, "any_bridge");
    return ATL_CALL(site_client(api), storage_v1_Storage_ListOnNode, &storages, &host->storages, NULL) ==
               ATL_OK &&
           ATL_CALL(site_client(api), network_v1_Network_List, &bridges, &host->bridges, NULL) == ATL_OK;
}

enum atl_code site_api_list_nodes(const struct site_api *api,
                                  const Atoll__Cluster__V1__ListNodesReply **ret_nodes, struct atl_error *err)
{
    return ATL_CALL(site_client(api), cluster_v1_Cluster_ListNodes,
                    pb_cluster_list_nodes_request_new(api->scratch), ret_nodes, err);
}

enum atl_code site_api_list_hosts(const struct site_api *api, struct site_hosts *ret_hosts,
                                  struct atl_error *err)
{
    const Atoll__Cluster__V1__ListNodesReply *nodes = NULL;
    struct site_hosts hosts = {0};
    ATL_TRY(site_api_list_nodes(api, &nodes, err));
    for (size_t i = 0; i < nodes->n_entry; i++) {
        const Atoll__Cluster__V1__NodesRow *node = nodes->entry[i];
        struct site_host host = {.node = atl_arena_strdup(api->call->arena, node->node ?: "")};
        (void)ckd_sub(&host.free_memory, node->maxmem, node->mem);
        if (atl_text_is(node->status, "online") && read_host(api, &host))
            ATL_PUSH(api->scratch, &hosts, host);
    }
    site_hosts_sort(&hosts);
    *ret_hosts = hosts;
    return ATL_OK;
}
