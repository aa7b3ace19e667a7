/* The task of an apply. The nodes follow the tree by themselves; the task waits for each and reports. */
#include "atoll/sdn/v1/status.msg.h"
#include "task/undone.h"
#include "zones/zones.h"

constexpr atl_ns SYNC_DEADLINE = 3 * ATL_MINUTE; /* FRR may have to start */

/* Keeps the first error in *err. */
static void wait_for_node(struct atl_task *task, const char *node, uint64_t version, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_sdn_sync_request();
    request.version = version;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_sdn_v1_Status_Sync, .input = &request.base, .deadline = SYNC_DEADLINE, .node = node};
    const ProtobufCMessage *output = NULL;
    struct atl_error cause = {0};
    if (atl_task_call_at(task, &call, &arena, &output, &cause) != ATL_OK) {
        atl_task_warn_undone(task, "node %s has not applied the changes yet, and does so when it can: %s",
                             node, cause.text);
        return;
    }
    const Atoll__Sdn__V1__SyncReply *reply = (const void *)output;
    for (size_t i = 0; i < reply->n_warning; i++)
        atl_task_warn(task, "node %s: %s", node, reply->warning[i]);
    for (size_t i = 0; i < reply->n_error; i++)
        atl_task_log(task, "node %s: %s", node, reply->error[i]);
    if (reply->n_error == 0)
        atl_task_log(task, "node %s has applied version %" PRIu64, node, version);
    else if (err->code == ATL_OK)
        (void)atl_fail(err, ATL_E_STATE, NULL, "node %s: %s", node, reply->error[0]);
}

enum atl_code sdn_zones_task_apply(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Sdn__V1__ApplyWork *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__sdn__v1__apply_work, &work, err));
    struct atl_error first = {0};
    for (size_t i = 0; i < work->n_nodes; i++) {
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL,
                            "the task was stopped; the nodes still apply the changes");
        atl_task_progress(task, (double)i / (double)work->n_nodes, "waiting for the nodes");
        wait_for_node(task, work->nodes[i], work->version, &first);
    }
    return first.code == ATL_OK ? ATL_OK : atl_fail(err, first.code, NULL, "%s", first.text);
}
