/* The tasks of `qm rescan` and `pct rescan`. They lock one guest at a time. */
#include "core/local/rescan.h"
#include "guest/task_volumes.h"
#include "local/task.h"
#include "task/undone.h"
#include "vm/task.h"

struct rescan_op {
    struct atl_task *task;
    const ProtobufCBinaryData *spec;
    bool writes;
    uint32_t vmid;
    struct atl_buf changes;
};

typedef enum atl_code rescan_fn(struct rescan_op *op, struct atl_error *err);

static enum atl_code list_volumes(struct compute_guest_task *guest, const char *lock,
                                  struct compute_rescan *ret_rescan, struct atl_error *err)
{
    const Atoll__Storage__V1__ListOfGuestReply *reply = NULL;
    ATL_TRY(compute_guest_check_unlocked(guest->kind, lock, err));
    ATL_TRY(compute_guest_list_volumes(guest, &reply, err));
    for (size_t i = 0; i < reply->n_unread_storage; i++)
        atl_task_warn_undone(guest->task, "storage '%s' could not be searched", reply->unread_storage[i]);
    *ret_rescan = (struct compute_rescan){.vmid = guest->vmid,
                                          .text = guest->file.bytes,
                                          .size = guest->file.size,
                                          .volumes = reply->volume,
                                          .count = reply->n_volume};
    return ATL_OK;
}

static enum atl_code rescan_vm(struct rescan_op *op, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker = {0};
    struct compute_rescan rescan;
    enum atl_code code = compute_vm_task_init_offline(&worker, atl_task_with_spec(op->task, *op->spec), err);
    op->vmid = worker.guest.vmid;
    if (code == ATL_OK)
        code = compute_guest_acquire_lock(&worker.guest, false, err);
    if (code == ATL_OK)
        code = compute_vm_read_config(&worker, err);
    if (code == ATL_OK)
        code = list_volumes(&worker.guest, worker.file.main->state->lock, &rescan, err);
    if (code != ATL_OK)
        return code;
    compute_rescan_vm(&rescan, &worker.file, &op->changes);
    return op->writes && op->changes.length > 0 ? compute_vm_write_config(&worker, err) : ATL_OK;
}

static enum atl_code rescan_ct(struct rescan_op *op, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_rescan rescan;
    enum atl_code code = compute_ct_task_open(&worker, atl_task_with_spec(op->task, *op->spec), err);
    op->vmid = worker.vmid;
    if (code == ATL_OK)
        code = list_volumes(&worker.guest, compute_ct_doc_lock(&worker.doc), &rescan, err);
    if (code != ATL_OK)
        return code;
    compute_rescan_ct(&rescan, &worker.doc, &op->changes);
    return op->writes && op->changes.length > 0 ? compute_ct_write_config(&worker, err) : ATL_OK;
}

/* Among all guests, one that is locked or gone is only a warning. */
static enum atl_code rescan_all(struct atl_task *task, rescan_fn *fn, struct atl_error *err)
{
    const Atoll__Local__V1__Work *work = NULL;
    ATL_TRY(compute_local_read_work(task, 0, &work, err));
    for (size_t i = 0; i < work->n_guest; i++) {
        struct rescan_op op = {.task = task, .spec = &work->guest[i], .writes = !work->rescan->dryrun};
        struct atl_error error = {0};
        enum atl_code code = fn(&op, &error);
        if (code == ATL_OK)
            compute_local_log_lines(task, op.changes.data);
        atl_buf_done(&op.changes);
        if (code == ATL_OK)
            continue;
        if (work->rescan->has_vmid || (code != ATL_E_STATE && code != ATL_E_CONFLICT && code != ATL_E_ABSENT))
            return atl_fail_as(err, code, NULL, error.text, error.coding);
        atl_task_warn_undone(task, "guest %" PRIu32 " was skipped: %s", op.vmid, error.text);
    }
    return ATL_OK;
}

enum atl_code compute_local_task_rescan_vm(struct atl_task *task, struct atl_error *err)
{
    return rescan_all(task, rescan_vm, err);
}

enum atl_code compute_local_task_rescan_ct(struct atl_task *task, struct atl_error *err)
{
    return rescan_all(task, rescan_ct, err);
}
