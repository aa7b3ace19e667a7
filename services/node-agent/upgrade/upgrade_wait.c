/* The conditions between the steps of an upgrade. */
#include "atoll/ceph/v1/cluster.msg.h"
#include "atoll/ceph/v1/common.msg.h"
#include "core/upgrade.h"
#include "system/system.h"
#include "task/wait.h"
#include "upgrade/upgrade.h"

enum atl_code node_wait_until(struct atl_oneshot *call, node_condition_fn *condition, atl_ns timeout,
                              struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(call->task, timeout, 2 * ATL_SECOND);
    struct atl_arena *lasting = call->arena;
    char reason[ATL_TEXT_MAX] = "";
    enum atl_code code = ATL_OK;
    do {
        ATL_ARENA_AT_EXIT struct atl_arena round = {0};
        call->arena = &round;
        code = condition(call, err);
        call->arena = lasting;
        if (code == ATL_OK)
            return ATL_OK;
        if (strcmp(reason, err->text) != 0)
            atl_task_log(call->task, "waiting: %s", err->text);
        (void)atl_copy(reason, sizeof reason, err->text);
    } while (atl_wait_pause(&wait));
    return atl_task_stopped(call->task) ? atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped") : code;
}

static enum atl_code require_nodes_and_storages(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    const Atoll__Storage__V1__ListOnNodeReply *storages = NULL;
    ATL_TRY(node_read_status(call, &status, err));
    ATL_TRY(node_require_all_nodes(status, err));
    ATL_TRY(node_read_storages(call, NULL, &storages, err));

    for (size_t i = 0; i < storages->n_entry; i++) {
        const Atoll__Storage__V1__OnNodeRow *row = storages->entry[i];
        if (!row->active &&
            (strstr(row->content, "images") != NULL || strstr(row->content, "rootdir") != NULL))
            return atl_fail(err, ATL_E_STATE, NULL, "storage %s is not active on node %s", row->storage,
                            call->node);
    }
    return ATL_OK;
}

static enum atl_code require_clean_ceph(struct atl_oneshot *call, struct atl_error *err)
{
    struct atl_file file;
    const void *output = NULL;
    ATL_TRY(atl_oneshot_read(call, "ceph.conf", &file, err));
    if (file.size == 0)
        return ATL_OK;

    ATL_TRY(atl_oneshot_call(call, &atl_rpc_ceph_v1_Cluster_GetOverview,
                             &pb_ceph_cluster_request_new(call->arena)->base, &output, err));
    const Atoll__Ceph__V1__Overview *ceph = output;
    if (ceph->manager == NULL || ceph->quorum < ceph->monitors || ceph->osds_up < ceph->osds_in)
        return atl_fail(err, ATL_E_STATE, NULL, "Ceph lacks its manager, a monitor or an OSD");
    if (ceph->pgs_clean < ceph->pgs)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%" PRIu32 " of Ceph's %" PRIu32 " placement groups are clean", ceph->pgs_clean,
                        ceph->pgs);
    return ATL_OK;
}

enum atl_code node_wait_for_cluster(struct atl_oneshot *call, struct atl_error *err)
{
    ATL_TRY(node_wait_until(call, require_nodes_and_storages, 10 * ATL_MINUTE, err));
    return node_wait_until(call, require_clean_ceph, 2 * ATL_HOUR, err);
}

static enum atl_code require_services(struct atl_oneshot *call, struct atl_error *err)
{
    const Atoll__Node__V1__ServiceList *services = node_list_services(call);
    for (size_t i = 0; i < services->n_entry; i++) {
        const Atoll__Node__V1__Service *row = services->entry[i];
        if (node_is_own_service(row->service) &&
            (strcmp(row->active_state, "failed") == 0 || strcmp(row->active_state, "activating") == 0))
            return atl_fail(err, ATL_E_STATE, NULL, "service %s of node %s does not run", row->service,
                            call->node);
    }
    return ATL_OK;
}

enum atl_code node_wait_for_services(struct atl_oneshot *call, struct atl_error *err)
{
    return node_wait_until(call, require_services, 5 * ATL_MINUTE, err);
}
