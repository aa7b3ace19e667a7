/* The module for backups and restores of virtual machines. */
#include "backup/vm_backup.h"

#include "atoll/backup/v1/config.atl.h"
#include "atoll/qemu/v1/work.msg.h"
#include "bus/handlers.h"
#include "vm/hooks.h"
#include "vm/vm.h"

void compute_vm_backup_start(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__GuestBackup *backup)
{
    const struct compute_vm_module *qemu = compute_module_state(compute, &compute_vm_module);
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error error = {0};
    struct compute_file file;
    if (compute_vm_load_config(qemu, backup->vmid, arena, &file, NULL, &error) != ATL_OK ||
        compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, backup->vmid, arena);
    spec->user = backup->user;
    spec->operation = pb_qemu_operation_new(arena);
    spec->backup = atl_arena_copy(arena, backup, sizeof *backup);
    compute_backup_task_reply(compute, request, "qmbackup", backup->vmid, backup->user, &spec->base);
}

ATL_HANDLERS(backup_v1_BackupConfigs, struct compute_agent, .ExtractConfig = compute_vm_extract_config);

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    *ret_self = compute;
    ATL_SERVE(compute->bus, backup_v1_BackupConfigs, compute);
    return ATL_OK;
}

static const struct atl_task_type tasks[] = {{"qmbackup", compute_vm_task_backup},
                                             {"qmrestore", compute_vm_task_restore},
                                             {"qmrestore-preview", compute_vm_preview_restore}};

static void attach_module(void)
{
    compute_vm_hooks.restore = compute_vm_restore;
    compute_vm_hooks.plan_live_import = compute_vm_plan_live_import;
    compute_vm_hooks.run_live_import = compute_vm_run_live_import;
}

const struct compute_module compute_vm_backup_module = {.name = "vm-backup",
                                                        .attach = attach_module,
                                                        .open = open_module,
                                                        .tasks = tasks,
                                                        .task_count = ATL_COUNT(tasks)};
