/* Asks the services of this node for the state of the cluster. */
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "health/checks.h"

enum atl_code node_read_status(struct atl_oneshot *call,
                               const Atoll__Cluster__V1__GetStatusReply **ret_status, struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_cluster_v1_Cluster_GetStatus,
                             &pb_cluster_get_status_request_new(call->arena)->base, &output, err));
    *ret_status = output;
    return ATL_OK;
}

enum atl_code node_read_resources(struct atl_oneshot *call, const char *type,
                                  const Atoll__Cluster__V1__ListResourcesReply **ret_rows,
                                  struct atl_error *err)
{
    Atoll__Cluster__V1__ListResourcesRequest request = pb_cluster_list_resources_request();
    const void *output = NULL;
    request.type = atl_arena_strdup(call->arena, type);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_cluster_v1_Cluster_ListResources, &request.base, &output, err));
    *ret_rows = output;
    return ATL_OK;
}

enum atl_code node_read_storages(struct atl_oneshot *call, const char *content,
                                 const Atoll__Storage__V1__ListOnNodeReply **ret_rows, struct atl_error *err)
{
    Atoll__Storage__V1__ListOnNodeRequest request = pb_storage_list_on_node_request();
    const void *output = NULL;
    pb_storage_list_on_node_request_set_node(&request, call->node);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    pb_storage_list_on_node_request_set_content(&request, content);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_storage_v1_Storage_ListOnNode, &request.base, &output, err));
    *ret_rows = output;
    return ATL_OK;
}
