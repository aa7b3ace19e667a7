/* The warnings about backup stores and their jobs. */
#include "core/stores.h"

#include "atoll/datastore/v1/datastore.atl.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "health/checks.h"
#include "io/zone.h"

static enum atl_code check_syncs(struct atl_oneshot *call, struct node_checks *checks, const char *store,
                                 struct atl_error *err)
{
    auto request = pb_datastore_store_request();
    const void *output = NULL;
    pb_datastore_store_request_set_node(&request, call->node);
    pb_datastore_store_request_set_store(&request, store);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_datastore_v1_Datastores_ListSyncs, &request.base, &output, err));
    const Atoll__Datastore__V1__SyncsReply *syncs = output;
    for (size_t i = 0; i < syncs->n_entry; i++)
        node_judge_sync(&checks->own, store, syncs->entry[i], atl_zone_offset);
    return ATL_OK;
}

enum atl_code node_check_stores(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    auto request = pb_datastore_node_request();
    const void *output = NULL;
    pb_datastore_node_request_set_node(&request, call->node);
    ATL_TRY(atl_oneshot_call(call, &atl_rpc_datastore_v1_Datastores_List, &request.base, &output, err));
    const Atoll__Datastore__V1__ListReply *stores = output;
    for (size_t i = 0; i < stores->n_entry; i++) {
        node_judge_store(&checks->own, stores->entry[i], atl_zone_offset);
        ATL_TRY(check_syncs(call, checks, stores->entry[i]->store, err));
    }
    return ATL_OK;
}
