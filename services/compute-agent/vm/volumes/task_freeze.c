/* Freezes the file systems of a running VM, and lets it continue after an operation. */
#include <stdlib.h>
#include <string.h>

#include "io/wait.h"
#include "pure/codec/json_write.h"
#include "task/undone.h"
#include "vm/qmp.h"
#include "vm/volumes/operation.h"

#define NOT_FROZEN "the guest's file systems are not frozen: %s"

constexpr int PING_S = 15;
constexpr int FREEZE_S = 60;
constexpr int THAW_PATIENCE_S = 3600;

static enum atl_code ask_agent(struct compute_vm_task *worker, const char *command, int timeout_s,
                               struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *answer = NULL;
    const char *text = atl_json_format(&worker->arena, "{'execute':'%s'}", command);
    return worker->driver->agent(worker->hypervisor, worker->spec->vmid, text, timeout_s, &answer, err);
}

static bool is_frozen(struct compute_vm_task *worker)
{
    ATL_FREE_AT_EXIT char *answer = NULL;
    return worker->driver->agent(worker->hypervisor, worker->spec->vmid,
                                 "{\"execute\":\"guest-fsfreeze-status\"}", PING_S, &answer,
                                 NULL) == ATL_OK &&
           answer != NULL && strstr(answer, "\"frozen\"") != NULL;
}

enum atl_code compute_vm_freeze(struct compute_vm_task *worker, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentOptions *agent = worker->file.main->config->agent;
    struct atl_error error = {0};
    if (agent == NULL || !agent->enabled || strcmp(compute_vm_read_note(worker, "state"), "running") != 0)
        return ATL_OK;
    if (agent->has_freeze_fs && !agent->freeze_fs)
        return ATL_OK;
    if (ask_agent(worker, "guest-ping", PING_S, &error) != ATL_OK) {
        /* Other tasks only log it: clients treat a warning as a failure, and many guests lack their agent. */
        if (worker->spec->backup != NULL)
            atl_task_warn_undone(worker->task,
                                 NOT_FROZEN "; start the guest agent, or give agent the option freeze-fs=0",
                                 error.text);
        else
            atl_task_log(worker->task, NOT_FROZEN, error.text);
        return ATL_OK;
    }
    if (is_frozen(worker)) {
        atl_task_log(worker->task, "the guest's file systems are frozen already, and stay so");
        return ATL_OK;
    }

    /* The note comes first: a freeze that fails may still take effect. */
    ATL_TRY(compute_vm_write_note(worker, "frozen", "1", err));
    if (ask_agent(worker, "guest-fsfreeze-freeze", FREEZE_S, &error) == ATL_OK)
        atl_task_log(worker->task, "froze the guest's file systems");
    else if (worker->spec->backup != NULL)
        atl_task_warn_undone(worker->task, NOT_FROZEN, error.text);
    else
        atl_task_warn(worker->task, NOT_FROZEN, error.text);
    return ATL_OK;
}

static void thaw_file_systems(struct compute_vm_task *worker)
{
    struct atl_error error = {0};
    /* Keep trying: an agent that is still freezing does not answer, and would then leave the guest frozen. */
    struct atl_wait wait = atl_wait_begin(THAW_PATIENCE_S * ATL_SECOND, ATL_SECOND);
    for (int tries = 1; tries <= 3 || (!atl_task_stopped(worker->task) && atl_wait_pause(&wait)); tries++) {
        if (ask_agent(worker, "guest-fsfreeze-thaw", FREEZE_S, &error) == ATL_OK ||
            !compute_vm_is_active(worker))
            return;
        if (tries >= 3 && error.code != ATL_E_DEADLINE && error.code != ATL_E_UNAVAILABLE)
            break;
        if (tries == 3)
            atl_task_log(worker->task, "waiting for the guest agent, to thaw the file systems");
    }
    atl_task_warn_undone(worker->task, "cannot thaw the guest's file systems: %s", error.text);
}

enum atl_code compute_vm_thaw(struct compute_vm_task *worker, struct atl_error *err)
{
    const char *before = compute_vm_read_note(worker, "state");
    bool was_paused = strcmp(before, "paused") == 0;
    if (before[0] == '\0' || !compute_vm_is_active(worker))
        return ATL_OK;

    /* After a save, QEMU takes its disks back only when the guest continues. */
    if (was_paused && compute_vm_read_note(worker, "saving")[0] == '\0')
        return ATL_OK;

    ATL_TRY(compute_qmp_cancel_and_resume(worker, err));
    if (was_paused)
        ATL_TRY(worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err));
    if (compute_vm_read_note(worker, "frozen")[0] != '\0')
        thaw_file_systems(worker);
    return ATL_OK;
}
