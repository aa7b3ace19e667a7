/* The table of all operations that write a journal; see operation/frame.h. */
#include <string.h>

#include "backup/ct_backup.h"
#include "ct/journal.h"
#include "operation/return.h"
#include "pure/base/text.h"
#include "vm/volumes/operation.h"

static enum atl_code settle_nothing(struct compute_op *, struct atl_error *)
{
    return ATL_OK;
}

/* On another node, these only free the new volumes. On its own node, the task's clean-up also settles QEMU.
 */
static const struct compute_operation vm_backup = {
    .name = "backup", .lock = "backup", .settle = settle_nothing, .creates_volumes = true};
static const struct compute_operation vm_clone = {
    .name = "clone", .lock = "clone", .settle = settle_nothing, .creates_volumes = true};
static const struct compute_operation vm_restore = {
    .name = "restore", .lock = "restore", .settle = settle_nothing, .creates_volumes = true};

static const struct {
    const char *kinds; /* "vm", "ct" or both */
    const struct compute_operation *operation;
} operations[] = {
    {"vm,ct", &compute_snapshot_operation},
    {"vm,ct", &compute_delete_snapshot_operation},
    {"vm,ct", &compute_rollback_operation},
    {"vm,ct", &compute_return_operation},
    {"vm,ct", &compute_template_operation},
    {"vm", &compute_keep_state_operation},
    {"vm", &compute_move_operation},
    {"vm", &compute_vm_hibernate_operation},
    {"vm", &compute_vm_handover_operation},
    {"vm", &vm_backup},
    {"vm", &vm_clone},
    {"vm", &vm_restore},
    {"ct", &compute_ct_copy_operation},
    {"ct", &compute_ct_free_operation},
    {"ct", &compute_ct_resize_operation},
    {"ct", &compute_ct_give_operation},
    {"ct", &compute_ct_update_operation},
    {"ct", &compute_ct_backup_operation},
    {"ct", &compute_ct_live_restore_operation},
};

const struct compute_operation *compute_find_operation(const char *name)
{
    const char *own = atl_text_after(name, "vm-") ?: atl_text_after(name, "ct-");
    for (size_t i = 0; own != NULL && i < ATL_COUNT(operations); i++)
        if (compute_list_has(operations[i].kinds, name[0] == 'v' ? "vm" : "ct") &&
            strcmp(operations[i].operation->name, own) == 0)
            return operations[i].operation;
    return NULL;
}
