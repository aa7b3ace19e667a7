/* The module of operations on the volumes of VMs. It shares the state of the VM module. */
#include "ct/journal.h"
#include "vm/hooks.h"
#include "vm/volumes/journal.h"
#include "vm/volumes/rpc.h"

static void module_attach(void)
{
    compute_vm_hooks.restore_memory = compute_vm_restore_memory;
    compute_vm_hooks.wake = compute_vm_wake;
    compute_vm_hooks.discard_memory = compute_vm_discard_memory;
    compute_vm_hooks.check_no_readers = compute_vm_check_no_readers;
    compute_vm_hooks.hibernate = compute_vm_hibernate;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct compute_vm_module *qemu = compute_module_state(compute, &compute_vm_module);
    compute_vm_snapshots_serve(qemu);
    compute_vm_disks_serve(qemu);
    compute_vm_add_finders(qemu);
    *ret_self = qemu;
    return ATL_OK;
}

/* Both kinds of guests use this type. A VM's specification begins with a text, so it is no valid TaskSpec. */
static enum atl_code resize_volume(struct atl_task *task, struct atl_error *err)
{
    const Atoll__Lxc__V1__TaskSpec *spec = NULL;
    return ATL_TASK_SPEC(task, atoll__lxc__v1__task_spec, &spec, NULL) == ATL_OK
               ? compute_ct_task_resize(task, err)
               : compute_vm_task_resize(task, err);
}

static const struct atl_task_type tasks[] = {
    {"qmsnapshot", compute_vm_task_snapshot},
    {"qmdelsnapshot", compute_vm_task_delete_snapshot},
    {"qmrollback", compute_vm_task_rollback},
    {"qmdelsnapshot-preview", compute_vm_preview_delete_snapshot},
    {"qmrollback-preview", compute_vm_preview_rollback},
    {"qmsuspend", compute_vm_task_hibernate},
    {"qmclone", compute_vm_task_clone},
    {"qmtemplate", compute_vm_task_template},
    {"qmmove", compute_vm_task_move_disk},
    {"qmrepair", compute_vm_task_repair},
    {"resize", resize_volume},
};

const struct compute_module compute_disks_module = {
    .name = "disks",
    .attach = module_attach,
    .open = module_open,
    .tasks = tasks,
    .task_count = ATL_COUNT(tasks),
};
