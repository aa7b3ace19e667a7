/* Asks the services of this node for the state of the cluster. */
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "health/checks.h"
#include "pure/base/text.h"
#include "pure/config/files.h"

enum atl_code node_read_status(struct atl_oneshot *call,
                               const Atoll__Cluster__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_cluster_v1_Cluster_GetStatus,
                             &pb_cluster_get_status_request_new(call->arena)->base, &output, err));
    *ret_status = output;
    return ATL_OK;
}

struct atl_list node_list_online(const Atoll__Cluster__V1__GetStatusReply *status, struct atl_arena *arena)
{
    struct atl_list online = {0};
    for (size_t i = 0; i < status->n_entry; i++)
        if (strcmp(status->entry[i]->type, "node") == 0 && status->entry[i]->online)
            atl_list_add(&online, status->entry[i]->name, arena);
    return online;
}

enum atl_code node_read_resources(struct atl_oneshot *call, const char *type,
                                  const Atoll__Cluster__V1__ListResourcesReply **ret_rows,
                                  struct atl_error *err)
{
    auto request = pb_cluster_list_resources_request();
    const void *output = NULL;
    request.type = atl_arena_strdup(call->arena, type);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_cluster_v1_Cluster_ListResources, &request.base, &output, err));
    *ret_rows = output;
    return ATL_OK;
}

enum atl_code node_read_storages(struct atl_oneshot *call, const char *content,
                                 const Atoll__Storage__V1__ListOnNodeReply **ret_rows, struct atl_error *err)
{
    auto request = pb_storage_list_on_node_request();
    const void *output = NULL;
    pb_storage_list_on_node_request_set_node(&request, call->node);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    pb_storage_list_on_node_request_set_content(&request, content);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_storage_v1_Storage_ListOnNode, &request.base, &output, err));
    *ret_rows = output;
    return ATL_OK;
}

enum atl_code node_read_guests(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_file *files = NULL;
    size_t count = 0;
    if (checks->has_guests)
        return ATL_OK;
    ATL_TRY(
        atl_oneshot_list(call, atl_arena_format(call->arena, "nodes/%s/", call->node), &files, &count, err));
    for (size_t i = 0; i < count; i++)
        node_add_guest(&checks->guests, files[i].path, files[i].bytes, files[i].size, call->arena);
    checks->has_guests = true;
    return ATL_OK;
}

enum atl_code node_read_sections(struct atl_oneshot *call, const char *path,
                                 struct node_sections *ret_sections, struct atl_error *err)
{
    struct atl_file file;
    struct node_sections sections = {0};
    const char *id_field = NULL;
    const char *applied = atl_text_after(path, ATL_APPLIED_SDN);
    const struct atl_message *table =
        atl_file_table(applied != NULL ? atl_arena_format(call->arena, "sdn/%s", applied) : path, &id_field);
    atl_assert(table != NULL && id_field != NULL);
    ATL_TRY(atl_oneshot_read(call, path, &file, err));
    if (file.size > 0 && atl_sections_decode(table, "type", id_field, file.bytes, file.size, call->arena,
                                             &sections.items, &sections.count, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, NULL, "cannot parse %s", path);
    *ret_sections = sections;
    return ATL_OK;
}
