/* The module of migration. It shares the states of the VM and container modules. */
#include "migration/module.h"

#include "ct/hooks.h"
#include "migration/hooks.h"
#include "vm/hooks.h"

struct compute_move_hooks compute_move_hooks;

static void module_attach(void)
{
    compute_vm_hooks.receive = compute_guest_receive;
    compute_vm_hooks.receive_live = compute_vm_task_receive;
    compute_vm_hooks.migrate = compute_vm_migrate;
    compute_vm_hooks.migrate_precondition = compute_vm_migrate_precondition;
    compute_vm_hooks.moves_are_idle = compute_vm_move_is_idle;
    compute_ct_hooks.receive = compute_guest_receive;
    compute_ct_hooks.migrate = compute_ct_rpc_migrate;
    compute_ct_hooks.migrate_precondition = compute_ct_rpc_migrate_precondition;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct compute_vm_module *qemu = compute_module_state(compute, &compute_vm_module);
    struct compute_ct_module *lxc = compute_module_state(compute, &compute_ct_module);
    compute_vm_remote_serve(qemu);
    compute_vm_migration_serve(qemu);
    compute_ct_remote_serve(lxc);
    compute_ct_move_serve(lxc);
    compute_mtunnel_serve(compute);
    *ret_self = qemu;
    return ATL_OK;
}

static void module_close(void *self)
{
    compute_vm_receives_free(self);
}

static void task_changed(void *self, const struct atl_task_info *info)
{
    struct compute_vm_module *qemu = self;
    if (info->state != ATL_TASK_STOPPED)
        return;
    compute_vm_move_ended(qemu, info);
    compute_mtunnel_task_ended(qemu->compute, info);
}

static const struct atl_task_type tasks[] = {
    {"qmigrate", compute_vm_task_migrate},  {"qmreceive", compute_vm_task_receive},
    {"qmremote", compute_vm_task_remote},   {"vzmigrate", compute_ct_task_migrate},
    {"vzremote", compute_ct_task_remote},   {"qmtunnel", compute_vm_task_mtunnel},
    {"vzmtunnel", compute_ct_task_mtunnel},
};

const struct compute_module compute_move_module = {
    .name = "move",
    .attach = module_attach,
    .open = module_open,
    .close = module_close,
    .tasks = tasks,
    .task_count = ATL_COUNT(tasks),
    .task_changed = task_changed,
};
