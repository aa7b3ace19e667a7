/* The task "startcheck": checks the start of each guest in its specification. */
#include <fcntl.h>
#include <string.h>

#include "atoll/start/v1/check.msg.h"
#include "check/module.h"
#include "ct/task.h"
#include "io/fs.h"
#include "pure/codec/pack.h"
#include "vm/task.h"

const char *compute_check_reply_path(const char *run_dir, const struct atl_upid *task,
                                     struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/compute-agent/findings-%llx-%llx", run_dir,
                            (unsigned long long)task->pid, (unsigned long long)task->start);
}

static enum atl_code check_vm_file(struct atl_task *task, const char *text, struct compute_check *check,
                                   struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_file_read(text, strlen(text), &worker.arena, &worker.file, err));
    return compute_vm_check_start(&worker, check, err);
}

static enum atl_code check_ct_file(struct atl_task *task, const char *text, struct compute_check *check,
                                   struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init_unlocked(&worker, task, err));
    ATL_TRY(compute_ct_doc_read(text, strlen(text), &worker.arena, &worker.doc, err));
    return compute_ct_check_start(&worker, check, err);
}

enum atl_code compute_check_task(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CHECK_AT_EXIT struct compute_check check = {.is_import = true};
    auto reply = pb_start_check_reply();
    const Atoll__Start__V1__Work *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__start__v1__work, &work, err));
    for (size_t i = 0; i < work->n_guest && i < work->n_spec; i++) {
        const Atoll__Start__V1__GuestFile *file = work->guest[i];
        const struct compute_guest_task guest = {.task = task, .vmid = file->vmid, .check = &check};
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
        check.assumed = NULL;
        for (size_t k = 0; k < file->n_assumed; k++)
            compute_guest_assume(&guest, file->assumed[k]);
        ATL_TRY((file->is_vm ? check_vm_file : check_ct_file)(atl_task_with_spec(task, work->spec[i]),
                                                              file->text, &check, err));
    }

    reply.finding = check.items;
    reply.n_finding = check.count;
    atl_task_log(task, "guests checked for an import: %zu, findings: %zu", work->n_guest, check.count);
    const ProtobufCBinaryData bytes = atl_pack(&reply.base, &check.arena);
    return atl_fs_write(
        compute_check_reply_path(atl_task_run_dir(task), atl_task_parts(task), &check.arena), bytes.data,
        bytes.len, &(const struct atl_fs_write_options){.open_flags = O_CREAT | O_TRUNC, .mode = 0600}, err);
}
