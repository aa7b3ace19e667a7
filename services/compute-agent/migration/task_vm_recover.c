/*
 * VM migration: recovery after a killed worker. It reads the owner from the tree and makes this node agree.
 * It may run while the other node's worker is active: the revision check on the source file lets only the
 * first writer succeed.
 */
#include <string.h>

#include "guest/task_volumes.h"
#include "io/wait.h"
#include "migration/move.h"
#include "task/wait.h"
#include "vm/hooks.h"

static void free_noted(struct compute_vm_task *worker, const char *name)
{
    const char **volumes = compute_guest_split_lines(
        atl_task_read_note(worker->task, worker->spec->upid, name, &worker->arena), &worker->arena);
    for (size_t i = 0; volumes[i] != NULL; i++)
        compute_guest_free_volumes(&worker->guest, &volumes[i], 1);
}

enum atl_code compute_move_recover_source(struct compute_vm_task *worker, struct atl_error *err)
{
    struct compute_handover handover;
    bool was_running =
        atl_task_read_note(worker->task, worker->spec->upid, "running", &worker->arena)[0] != '\0';
    compute_move_handover_init(worker, worker->spec->node, worker->spec->move->peer, &handover);
    atl_task_log(worker->task, "the migration %s was interrupted", worker->spec->upid);

    enum atl_code code = ATL_OK;
    if (compute_handover_resolve(&handover) != COMPUTE_SIDE_TARGET) {
        atl_task_log(worker->task, "the guest stays here");
        code = was_running ? compute_qmp_cancel_and_resume(worker, err)
                           : compute_qmp_cancel_migration(worker, err);
        compute_qmp_close_remotes(worker);
        return code == ATL_OK ? compute_move_unlock(worker, err) : code;
    }

    atl_task_log(worker->task, "the target node owns the guest");
    ATL_TRY(compute_vm_kill_qemu(worker, err));
    free_noted(worker, "moved");
    compute_vm_remove_run_dir(worker);
    return ATL_OK;
}

/* Cancels the receive jobs and removes the volumes that the migration created here. */
static enum atl_code free_received_volumes(struct compute_vm_task *worker, struct atl_error *err)
{
    const char **jobs = compute_guest_split_lines(
        atl_task_read_note(worker->task, worker->spec->upid, "jobs", &worker->arena), &worker->arena);
    for (size_t i = 0; jobs[i] != NULL; i++)
        compute_guest_cancel_copy(&worker->guest, jobs[i]);

    const char **volumes = NULL;
    const char *noted = atl_task_read_note(worker->task, worker->spec->upid, "keep", &worker->arena);
    const char **keep = compute_guest_split_lines(noted, &worker->arena);
    if (noted[0] == '\0')
        return ATL_OK;

    ATL_TRY(compute_move_own_volumes(worker, &volumes, err));
    for (size_t i = 0; volumes[i] != NULL; i++) {
        bool kept = false;
        for (size_t k = 0; keep[k] != NULL && !kept; k++)
            kept = strcmp(keep[k], volumes[i]) == 0;
        if (!kept)
            compute_guest_free_volumes(&worker->guest, &volumes[i], 1);
    }
    return ATL_OK;
}

enum atl_code compute_move_recover_target(struct compute_vm_task *worker, struct atl_error *err)
{
    struct compute_handover handover;
    enum compute_state state = COMPUTE_STOPPED;
    compute_move_handover_init(worker, worker->spec->move->peer, worker->spec->node, &handover);
    atl_task_log(worker->task, "the receiving task %s was interrupted", worker->spec->upid);
    if (compute_handover_resolve(&handover) != COMPUTE_SIDE_TARGET) {
        atl_task_log(worker->task, "the guest stays at the source");
        ATL_TRY(compute_vm_kill_qemu(worker, err));
        ATL_TRY(free_received_volumes(worker, err));
        compute_vm_remove_run_dir(worker);
        return ATL_OK;
    }

    atl_task_log(worker->task, "this node owns the guest");
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state == COMPUTE_PAUSED)
        ATL_TRY(compute_qmp_resume_and_announce(worker, err));

    struct atl_error error = {0};
    if (compute_vm_hooks.adopt_replica(worker, true, &error) != ATL_OK)
        atl_task_log(worker->task, "cannot update the record of the guest's replicas yet: %s", error.text);
    return ATL_OK;
}

enum atl_code compute_move_retry(struct compute_vm_task *worker, compute_move_action_fn *fn, atl_ns limit,
                                 struct atl_error *err)
{
    const struct compute_driver_options options = {.uri = worker->spec->libvirt_uri,
                                                   .state_dir = atl_task_state_dir(worker->task)};
    struct atl_wait wait = atl_wait_begin(limit, ATL_SECOND);
    bool has_warned = false;
    for (;;) {
        struct atl_error error = {0};
        enum atl_code code = ATL_OK;
        if (worker->hypervisor == NULL)
            code = worker->driver->open(&options, &worker->hypervisor, &error);
        if (code == ATL_OK)
            code = fn(worker, &error);
        if (code == ATL_OK)
            return code;
        if (!atl_wait_pause(&wait))
            return atl_fail_as(err, code, NULL, error.text, error.coding);
        if (!has_warned)
            atl_task_warn(worker->task, "a migration step failed, retrying: %s", error.text);
        has_warned = true;
        if (worker->hypervisor != NULL)
            worker->driver->close(worker->hypervisor); /* the connection may be broken */
        worker->hypervisor = NULL;
    }
}

enum atl_code compute_move_wait_for_exit(struct compute_vm_task *worker, atl_ns limit,
                                         enum compute_state *ret_state, struct atl_error *err)
{
    if (worker->hypervisor == NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "libvirt does not answer");
    for (struct atl_wait wait = atl_task_wait(worker->task, limit, 10 * ATL_MS);;) {
        ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, ret_state, err));
        if (*ret_state == COMPUTE_STOPPED || !atl_wait_pause(&wait))
            return ATL_OK;
    }
}
