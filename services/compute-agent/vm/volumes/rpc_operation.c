/* Starts the operations of operation.h. */
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "vm/volumes/rpc.h"

bool compute_vm_prepare_operation(struct compute_vm_start *start, const char *repairs)
{
    struct atl_arena *arena = atl_request_arena(start->request);
    if (compute_vm_load_config(start->qemu, start->vmid, arena, &start->file, NULL, &start->error) != ATL_OK)
        return false;

    char *lock = start->file.main->state->lock;
    start->spec = compute_vm_task_spec_new(start->qemu, start->request, start->vmid, arena);
    start->spec->operation = pb_qemu_operation_new(arena);
    if (lock == NULL || !compute_list_has(repairs, lock) ||
        !compute_repairs_have_begun(start->qemu->compute) ||
        compute_guest_has_active_task(start->qemu->compute, start->vmid))
        return compute_guest_check_unlocked(&compute_vm_kind, lock, &start->error) == ATL_OK;
    start->spec->operation->stale_lock = lock;
    return true;
}

void compute_vm_start_operation(struct compute_vm_start *start)
{
    const char *id =
        start->id ?: atl_arena_format(atl_request_arena(start->request), "%" PRIu32, start->vmid);
    if (start->error.code != ATL_OK)
        atl_request_fail(start->request, &start->error, NULL);
    else
        compute_task_reply(start->qemu->compute, start->request, start->type, id, &start->spec->base);
}

void compute_vm_write_clone_reservation(char *name, char *display_name, struct atl_buf *text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    compute_file_new(&arena, &file);
    file.main->config->name = name;
    file.main->config->display_name = display_name;
    pb_qemu_state_copy_lock(file.main->state, &arena, "clone");
    compute_file_write(&file, text);
}
