/* The task "qmcheck", and the check at the end of an import. task_power.c has the steps. */
#include "core/vm/advice.h"
#include "vm/task.h"

/* The text names no model, so the task need not ask the nodes for one. */
static void log_advice(struct compute_vm_task *worker, const Atoll__Qemu__V1__ListAdviceReply *list)
{
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Qemu__V1__Advice *advice = list->entry[i];
        atl_task_log(worker->task, "slow: %s", advice->text);
        atl_task_log(worker->task, "  the guest needs: %s", advice->needs);
        atl_task_log(worker->task, "  then run: atoll vm advice apply %" PRIu32 " %s", worker->guest.vmid,
                     advice->id);
    }
}

enum atl_code compute_vm_task_check(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    COMPUTE_CHECK_AT_EXIT struct compute_check check = {0};
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_read_config(&worker, err));
    const Atoll__Qemu__V1__ListAdviceReply *advice =
        compute_advise(compute_config_next(&worker.file, &worker.arena), "x86-64-v2", &worker.arena);
    ATL_TRY(compute_vm_check_start(&worker, &check, err));
    log_advice(&worker, advice);
    return compute_guest_log_findings(&worker.guest, err);
}

void compute_vm_warn_of_start(struct compute_vm_task *worker)
{
    COMPUTE_CHECK_AT_EXIT struct compute_check check = {.is_import = true};
    struct atl_error error = {0};
    if (compute_vm_check_start(worker, &check, &error) != ATL_OK)
        atl_task_log(worker->task, "the start was not checked: %s", error.text);
    worker->guest.check = NULL;
    for (size_t i = 0; i < check.count; i++)
        if (check.items[i]->is_fault)
            compute_guest_notice(&worker->guest, "the VM cannot start: %s", check.items[i]->text);
}
