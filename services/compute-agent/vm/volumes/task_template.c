/* The task that turns a VM into a template. */
#include "vm/volumes/operation.h"

enum atl_code compute_vm_check_template(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    Atoll__Qemu__V1__Config *config = worker->file.main->config;
    if (compute_snapshots_count(&snapshots) > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "unable to create template, because VM contains snapshots");
    if (compute_vm_is_active(worker))
        return atl_fail(err, ATL_E_STATE, NULL, "you can't convert a running VM to a template");
    if (worker->spec->disk != NULL && compute_disk_find(config, worker->spec->disk, &worker->arena) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "disk", ATL_CODED("no-such-disk", "disk '%s' does not exist"),
                        worker->spec->disk);
    config->has_template_ = config->template_ = true; /* it is stored before any volume becomes a base */
    return ATL_OK;
}

enum atl_code compute_vm_task_template(struct atl_task *task, struct atl_error *err)
{
    return compute_vm_run_operation(task, &compute_template_operation, err);
}
