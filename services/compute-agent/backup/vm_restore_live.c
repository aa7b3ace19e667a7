/* A live restore: the VM runs on empty volumes, with the backup as backing image, while QEMU fills them. */
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"

static enum atl_code step_server(void *user, struct atl_error *err)
{
    struct compute_vm_mover *mover = user;
    ATL_TRY(compute_vm_mover_step(mover, err));
    if (mover->main.process == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the server of the backup has exited");
    return ATL_OK;
}

enum atl_code compute_vm_restore_live(struct compute_vm_mover *mover,
                                      const struct compute_vm_live_drives *drives, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    const struct compute_vm_live live = {.worker = worker,
                                         .drives = drives->names,
                                         .overlays = drives->overlays,
                                         .overlay_count = drives->overlay_count,
                                         .source = "the backup",
                                         .limit_bytes_s = mover->job->limit_kib_s * 1024,
                                         .keeps_writes = worker->spec->restore->keeps_writes,
                                         .step = step_server,
                                         .user = mover};
    int listener = -1;
    atl_task_log(worker->task, "the VM starts now; if the restore fails, the guest's changes are %s",
                 live.keeps_writes ? "kept" : "lost");
    mover->job->action = atl_arena_strdup(&worker->arena, "serve");
    ATL_TRY(compute_vm_offer_socket(worker, &listener, err));
    pb_backup_image_job_set_listener(mover->job, compute_vm_mover_pass(mover, listener));
    enum atl_code code = compute_vm_mover_start(mover, err);
    while (code == ATL_OK && !mover->is_ready)
        code = step_server(mover, err);
    if (code == ATL_OK)
        code = compute_vm_mover_close_images(mover, err);
    if (code == ATL_OK && drives->before_start != NULL)
        code = drives->before_start(worker, err);
    if (code == ATL_OK)
        code = compute_vm_live_start(&live, err);
    if (code == ATL_OK)
        code = compute_vm_leave_overlays(&live, mover->job->place, err);
    if (code == ATL_OK)
        code = compute_vm_live_fill(&live, err);
    (void)unlink(compute_vm_socket_path(worker, "nbd-out.sock"));
    return code;
}
