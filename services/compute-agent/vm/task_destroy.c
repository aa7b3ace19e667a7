/* The task that destroys a VM, or removes what a killed creation has left. */
#include <stdio.h>
#include <unistd.h>

#include "core/vm/disks.h"
#include "guest/ha.h"
#include "guest/preview.h"
#include "guest/purge.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "vm/task.h"

/* Keeps ISO images and the disks of other guests. */
static void free_own_volumes(struct compute_vm_task *worker)
{
    for (const char **volid = compute_file_volumes(&worker->file, worker->spec->vmid); *volid != NULL;
         volid++)
        compute_guest_free_volumes(&worker->guest, volid, 1);
}

static enum atl_code check_bases(struct compute_vm_task *worker, struct atl_error *err)
{
    for (const char **volid = compute_file_volumes(&worker->file, worker->spec->vmid); *volid != NULL;
         volid++)
        ATL_TRY(compute_volume_is_base(*volid) ? compute_guest_check_no_clones(&worker->guest, *volid, err)
                                               : ATL_OK);
    return ATL_OK;
}

/* Learns all refusals before the guest is stopped. */
static enum atl_code check_destroy(struct compute_vm_task *worker, bool *ret_runs, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(compute_vm_lock_guest(worker, err));
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    if (config->has_protection && config->protection)
        return atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
            ATL_CODED("vm-protected", "can't remove VM %" PRIu32 " - protection mode enabled"),
            worker->spec->vmid);
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    *ret_runs = state != COMPUTE_STOPPED;
    if (*ret_runs && !worker->spec->force)
        return atl_fail_for(err, ATL_REASON_VM_RUNS, NULL,
                            ATL_CODED("vm-destroy-running", "VM %" PRIu32 " is running - destroy failed"),
                            worker->spec->vmid);
    ATL_TRY(compute_guest_check_fleets(worker->task, worker->spec->vmid, err));
    return check_bases(worker, err);
}

/* Removes the leftovers of a create task that was killed. */
static enum atl_code clean_up(struct compute_vm_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_vm_read_config(worker, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    if (code != ATL_OK || !compute_guest_lock_is(worker->file.main->state->lock, "create"))
        return code;
    bool may_have_volumes = worker->spec->upid[0] != '\0';
    if (may_have_volumes) /* it may have waited for a guest of another cluster */
        ATL_TRY(compute_vm_kill_qemu(worker, err));
    if (may_have_volumes)
        ATL_TRY(compute_guest_stop_volume_jobs(&worker->guest, err));
    return compute_guest_remove_leftovers(&worker->guest, may_have_volumes, err);
}

void compute_vm_remove_run_dir(const struct compute_vm_task *worker)
{
    char path[4096];
    static const char *const names[] = {"vnc.sock",     "serial0.sock", "serial1.sock", "serial2.sock",
                                        "serial3.sock", "efivars.fd",   "ram.sock",     "nbd.sock",
                                        "ram-out.sock", "nbd-out.sock", "spice.sock"};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        (void)snprintf(path, sizeof path, "%s/qemu/%" PRIu32 "/%s", atl_task_run_dir(worker->task),
                       worker->spec->vmid, names[i]);
        (void)unlink(path); /* most do not exist */
    }
    (void)snprintf(path, sizeof path, "%s/qemu/%" PRIu32, atl_task_run_dir(worker->task), worker->spec->vmid);
    (void)rmdir(path);
    static const char *const notes[] = {"cloudinit", "stopped", "swtpm", "swtpm-pid"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(notes); i++)
        (void)unlink(
            compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, notes[i], &arena));
}

static struct compute_bin_deletion plan_vm_deletion(const struct compute_vm_task *worker)
{
    struct compute_bin_deletion deletion = {.name = worker->file.main->config->name,
                                            .lock = worker->file.main->state->lock,
                                            .volumes =
                                                compute_file_volumes(&worker->file, worker->spec->vmid),
                                            .is_for_good = worker->spec->for_good,
                                            .takes_unreferenced = worker->spec->unreferenced,
                                            .purges = worker->spec->purge_jobs};
    while (deletion.volumes[deletion.volume_count] != NULL)
        deletion.volume_count++;
    return deletion;
}

static enum atl_code delete_for_good(struct compute_vm_task *worker, struct atl_error *err)
{
    bool all = true; /* ignored: remaining volumes only cause warnings */
    if (worker->spec->purge)
        ATL_TRY(compute_ha_remove(worker->task, &compute_vm_kind, worker->spec->vmid, err));
    free_own_volumes(worker);
    if (worker->spec->unreferenced)
        ATL_TRY(compute_guest_free_unreferenced(&worker->guest, &all, err));
    const char *former = compute_bin_describe_former(&worker->guest, worker->spec->purge_jobs);
    compute_guest_leave_jobs(worker->task, worker->spec->vmid, worker->spec->purge_jobs);
    return compute_guest_retire(&worker->guest, worker->spec->purge_jobs, former, err);
}

enum atl_code compute_vm_task_destroy(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    if (worker.spec->upid != NULL)
        return clean_up(&worker, err);
    bool runs = false;
    ATL_TRY(check_destroy(&worker, &runs, err));
    if (runs)
        ATL_TRY(compute_vm_stop_guest(&worker, err));
    bool is_kept = false;
    const struct compute_bin_deletion deletion = plan_vm_deletion(&worker);
    enum atl_code code = compute_bin_delete(&worker.guest, &deletion, &is_kept, err);
    if (code == ATL_OK && !is_kept)
        code = delete_for_good(&worker, err);
    compute_vm_release_devices(&worker);
    if (worker.file.main->config->ivshmem != NULL) /* a later VM with this id must not see the data */
        (void)unlink(atl_arena_format(&worker.arena, "/dev/shm/atoll-shm-%" PRIu32, worker.spec->vmid));
    compute_vm_remove_run_dir(&worker);
    return code;
}

enum atl_code compute_vm_preview_destroy(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    struct compute_preview_loss loss = {0};
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(check_destroy(&worker, &loss.runs, err));
    loss.deletion = plan_vm_deletion(&worker);
    loss.snapshots = compute_file_snapshots(&worker.file);
    ATL_TRY(compute_preview_add_loss(&worker.guest, &loss, err));
    if (worker.spec->purge)
        compute_preview_add_change(&worker.guest, "leaves-ha");
    return compute_guest_preview_jobs(task, worker.spec->vmid, worker.spec->purge_jobs, err);
}
