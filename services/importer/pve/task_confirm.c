/* Tasks "pveconfirm" and "pvecancel": end the wait of the imported objects. */
#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/firewall.msg.h"
#include "atoll/sdn/v1/sdn.msg.h"
#include "pve/worker.h"

/*
 * Enables the firewall and applies the SDN. This comes before the guests are unlocked, because HA then starts
 * them at once.
 */
static enum atl_code enable_network(struct importer_worker *worker, const Atoll__Import__V1__Status *status,
                                    struct atl_error *err)
{
    const Atoll__Import__V1__ConfirmRequest *request = worker->work->confirm;
    const Atoll__Sdn__V1__ApplyRequest apply = pb_sdn_apply_request();
    auto enable = pb_firewall_set_cluster_options_request();
    enable.guard = request != NULL ? request->guard : NULL;
    enable.options = pb_firewall_cluster_options_new(&worker->arena);
    pb_firewall_cluster_options_set_enable(enable.options, 1);
    struct atl_error error = {0};
    if (status->firewall &&
        ATL_CALL(&worker->here.client, firewall_v1_Options_SetCluster, &enable, NULL, &error) != ATL_OK)
        return atl_fail_from(err, &error, "cannot enable the firewall: %s", error.text);

    if (status->firewall)
        atl_task_log(worker->task, "enabled the firewall");
    if (status->sdn &&
        importer_side_run(&worker->here, ATL_REQUEST(sdn_v1_Sdn_Apply, &apply), &error) != ATL_OK)
        return atl_fail(err, error.code, NULL,
                        "cannot apply the SDN configuration: %s; correct it, and confirm again", error.text);
    return ATL_OK;
}

static enum atl_code end_wait(struct importer_worker *worker, bool is_confirmed, struct atl_error *err)
{
    ATL_TRY(importer_worker_lock(worker, err));
    ATL_TRY(importer_worker_load_tree(worker, err));
    const struct config_holds holds = config_holds_read(&worker->tree, &worker->arena);
    const Atoll__Import__V1__Status status = config_holds_count(&holds);
    if (is_confirmed)
        ATL_TRY(enable_network(worker, &status, err));
    if (is_confirmed)
        ATL_TRY(importer_worker_load_tree(worker, err));
    ATL_TRY((is_confirmed ? importer_release : importer_cancel)(&worker->tree, &worker->changes, err));
    ATL_TRY(importer_worker_store_changes(worker, err));
    if (worker->changes.count == 0)
        atl_task_log(worker->task, "no import waits");
    else
        atl_task_log(worker->task, "%s guests: %" PRIu32 ", HA resources: %" PRIu32 ", jobs: %" PRIu32,
                     is_confirmed ? "released" : "removed", status.guests, status.ha, status.jobs);
    if (config_tree_get(&worker->tree, CONFIG_HOLDS_PATH) != NULL)
        atl_task_warn(worker->task, "guests of this cluster use imported storages; those stay protected "
                                    "until 'atoll import confirm'");
    return ATL_OK;
}

enum atl_code importer_worker_confirm(struct importer_worker *worker, struct atl_error *err)
{
    return end_wait(worker, true, err);
}

enum atl_code importer_worker_cancel(struct importer_worker *worker, struct atl_error *err)
{
    return end_wait(worker, false, err);
}
