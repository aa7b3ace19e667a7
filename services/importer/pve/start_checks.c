/* Asks the nodes whether the guests of a plan can start there. */
#include "atoll/start/v1/check.msg.h"
#include "pve/worker.h"

/* The import's lock must be renewed between the calls, and QEMU may need a second for each VM. */
constexpr int GUESTS_AT_ONCE = 8;

/* The guests belong to one node. */
static enum atl_code check_batch(struct importer_worker *worker, struct importer_import *import,
                                 const struct importer_start *const *starts, size_t count,
                                 struct atl_error *err)
{
    auto request = pb_start_check_request();
    const char *node = starts[0]->node;
    const struct atl_task_call call = {.rpc = &atl_rpc_start_v1_StartChecks_Check,
                                       .input = &request.base,
                                       .node = strcmp(node, atl_task_node(worker->task)) != 0 ? node : NULL,
                                       .deadline = 45 * ATL_SECOND,
                                       .patience = 10 * ATL_SECOND};
    const ProtobufCMessage *output = NULL;
    for (size_t i = 0; i < count; i++)
        pb_start_check_request_add_guest(&request, &worker->arena, NULL, starts[i]->file);
    ATL_TRY(atl_task_call_at(worker->task, &call, &worker->arena, &output, err));

    const Atoll__Start__V1__CheckReply *reply = (const void *)output;
    for (size_t i = 0; i < reply->n_finding; i++) {
        const Atoll__Start__V1__Finding *finding = reply->finding[i];
        bool runs = false;
        for (size_t k = 0; k < count && finding->is_fault; k++)
            runs = runs || (starts[k]->file->vmid == finding->vmid && starts[k]->move != NULL &&
                            importer_runs_on_source(worker, starts[k]->move));
        importer_add_start_finding(import, finding, runs);
    }
    return ATL_OK;
}

static enum atl_code check_node(struct importer_worker *worker, struct importer_import *import,
                                const char *node, const struct importer_start *starts, size_t count,
                                size_t *done, struct atl_error *err)
{
    for (size_t at = 0; at < count;) {
        const struct importer_start *batch[GUESTS_AT_ONCE];
        struct atl_error error = {0};
        size_t used = 0;
        for (; at < count && used < GUESTS_AT_ONCE; at++)
            if (strcmp(starts[at].node, node) == 0)
                batch[used++] = &starts[at];
        ATL_TRY(importer_worker_go_on(worker, err));
        atl_task_progress(worker->task, (double)*done / (double)count,
                          "checking the start of the guests on node '%s'", node);
        *done += used;
        if (used > 0 && check_batch(worker, import, batch, used, &error) != ATL_OK) {
            importer_add_unchecked_starts(import, node, error.text);
            break;
        }
    }
    return importer_worker_go_on(worker, err);
}

enum atl_code importer_worker_check_starts(struct importer_worker *worker, struct importer_import *import,
                                           bool is_stored, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *request = worker->work->request;
    if (request->has_check_starts && !request->check_starts)
        return ATL_OK;

    size_t count = 0;
    size_t done = 0;
    const struct importer_start *starts = importer_list_starts(import, is_stored, &count);
    struct atl_list nodes = {0};
    for (size_t i = 0; i < count; i++)
        atl_list_add(&nodes, starts[i].node, &worker->arena);
    for (size_t i = 0; i < nodes.count; i++)
        ATL_TRY(check_node(worker, import, nodes.items[i], starts, count, &done, err));
    return ATL_OK;
}
