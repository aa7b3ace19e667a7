/* Tasks of containers: start, stop, shutdown, reboot, suspend, resume. */
#include <signal.h>
#include <string.h>

#include "ct/hooks.h"
#include "ct/journal.h"
#include "guest/hook.h"

constexpr int SHUTDOWN_S = 60;

/* Initializes the worker, reads the configuration and checks its lock. */
static enum atl_code init_unlocked(struct compute_ct_task *worker, struct atl_task *task,
                                   struct atl_error *err)
{
    ATL_TRY(compute_ct_task_init(worker, task, err));
    ATL_TRY(compute_ct_read_config(worker, err));
    if (!(worker->spec->has_skiplock && worker->spec->skiplock))
        ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker->doc), err));
    return ATL_OK;
}

/* An update holds the local lock until it has ended. High availability must not take that for a failed start.
 */
static enum atl_code lock_for_start(struct compute_ct_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_ct_task_lock(worker, err);
    if (!worker->spec->awaits_update)
        return code;
    while (code == ATL_E_CONFLICT && !atl_task_stopped(worker->task))
        code = compute_ct_task_lock(worker, err);
    if (code != ATL_OK)
        return code;
    ATL_TRY(compute_ct_read_config(worker, err));
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker->doc), err);
}

/* Only for hook scripts, replicas and drivers without a start program. Otherwise atoll-lxc-start is the
 * worker. */
static enum atl_code task_start(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_ct_run run;
    ATL_TRY(compute_ct_task_init_unlocked(&worker, task, err));
    ATL_TRY(lock_for_start(&worker, err));
    if (worker.driver->running(&worker.host, worker.vmid, &run)) {
        atl_task_log(task, "CT %" PRIu32 " already running", worker.vmid);
        return ATL_OK;
    }
    if (worker.spec->error != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", worker.spec->error);
    if (worker.spec->adopts)
        ATL_TRY(compute_ct_hooks.adopt_replica(&worker, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    return compute_ct_start_guest(&worker, err);
}

static enum atl_code task_stop(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_ct_run run;
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    if (!worker.driver->running(&worker.host, worker.vmid, &run)) {
        atl_task_log(task, "CT %" PRIu32 " not running", worker.vmid);
        return worker.driver->stop(&worker.host, worker.vmid, err); /* cancels a restart */
    }
    ATL_TRY(compute_ct_stop_guest(&worker, worker.spec->hookscript, err));
    if (worker.spec->applies_pending) /* otherwise a stop needs no other service */
        compute_ct_settle_pending(&worker);
    return ATL_OK;
}

/* Follows a stop that no task has caused. */
static enum atl_code task_stopped(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    if (compute_ct_task_is_running(&worker, worker.vmid))
        return ATL_OK;
    ATL_TRY(compute_guest_run_hook(&worker.guest, worker.spec->hookscript, COMPUTE_POST_STOP, err));
    if (!worker.spec->restart) {
        compute_ct_settle_pending(&worker);
        return ATL_OK;
    }
    atl_task_log(task, "the container reboots with its changed settings");
    ATL_TRY(compute_ct_read_config(&worker, err));
    return compute_ct_start_guest(&worker, err);
}

static bool is_task_stopped(void *user)
{
    const struct compute_ct_task *worker = user;
    return atl_task_stopped(worker->task);
}

/* Returns the signal from lxc.signal.halt or from the image, or 0. */
static int desired_signal(struct compute_ct_task *worker)
{
    const struct atl_line *raw = NULL;
    size_t count = compute_ct_doc_raw(&worker->doc, &raw);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(raw[i].key, "lxc.signal.halt") != 0)
            continue;
        int number = compute_ct_signal(raw[i].value, SIGRTMIN);
        if (number == 0)
            atl_task_warn(worker->task, "lxc.signal.halt: unknown signal '%s'; the default is sent",
                          raw[i].value);
        return number;
    }
    const char *name = compute_ct_stop_signal(worker->doc.now->config);
    return name != NULL ? compute_ct_signal(name, SIGRTMIN) : 0;
}

static enum atl_code shut_down(struct compute_ct_task *worker, bool force, struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    int64_t seconds = worker->spec->has_timeout_s ? worker->spec->timeout_s : SHUTDOWN_S;
    if (config->has_stop_timeout && (!worker->spec->has_timeout_s || config->stop_timeout <= seconds)) {
        seconds = config->stop_timeout;
        force = true;
    }
    if (seconds < 0 || seconds > INT32_MAX) /* the nanoseconds must not overflow */
        seconds = seconds < 0 ? 0 : INT32_MAX;
    enum atl_code code = worker->driver->shutdown(&worker->host, worker->vmid, desired_signal(worker),
                                                  seconds * ATL_SECOND, is_task_stopped, worker, err);
    if (code == ATL_E_DEADLINE && atl_task_stopped(worker->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    if (code != ATL_E_DEADLINE || !force)
        return code;
    atl_task_warn(worker->task, "the container did not shut down in %" PRId64 " s and is stopped by force",
                  seconds);
    return worker->driver->stop(&worker->host, worker->vmid, err);
}

enum atl_code compute_ct_halt_guest(struct compute_ct_task *worker, bool force, struct atl_error *err)
{
    const char *hookscript = worker->doc.now->config->hookscript;
    ATL_TRY(compute_guest_run_hook(&worker->guest, hookscript, COMPUTE_PRE_STOP, err));
    ATL_TRY(shut_down(worker, force, err));
    return compute_guest_run_hook(&worker->guest, hookscript, COMPUTE_POST_STOP, err);
}

static enum atl_code task_shutdown(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(init_unlocked(&worker, task, err));
    ATL_TRY(compute_ct_halt_guest(&worker, worker.spec->has_force && worker.spec->force, err));
    compute_ct_settle_pending(&worker);
    return ATL_OK;
}

static enum atl_code task_reboot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(init_unlocked(&worker, task, err));
    ATL_TRY(compute_ct_halt_guest(&worker, false, err));
    return compute_ct_start_guest(&worker, err);
}

static enum atl_code set_frozen(struct atl_task *task, bool frozen, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    struct compute_ct_run run;
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    if (!worker.driver->running(&worker.host, worker.vmid, &run))
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("ct-stopped", "CT %" PRIu32 " not running"),
                        worker.vmid);
    return worker.driver->freeze(&worker.host, worker.vmid, frozen, err);
}

static enum atl_code task_suspend(struct atl_task *task, struct atl_error *err)
{
    return set_frozen(task, true, err);
}

static enum atl_code task_resume(struct atl_task *task, struct atl_error *err)
{
    return set_frozen(task, false, err);
}

const struct atl_task_type compute_ct_tasks[COMPUTE_CT_TASKS] = {
    {"vzstart", task_start},
    {"vzcheck", compute_ct_task_check},
    {"vzstop", task_stop},
    {"vzstopped", task_stopped},
    {"vzshutdown", task_shutdown},
    {"vzreboot", task_reboot},
    {"vzsuspend", task_suspend},
    {"vzresume", task_resume},
    {"vzcreate", compute_ct_task_create},
    {"vzdestroy", compute_ct_task_destroy},
    {"vzclone", compute_ct_task_create},
    {"vzsnapshot", compute_ct_task_snapshot},
    {"vzdelsnapshot", compute_ct_task_delete_snapshot},
    {"vzrollback", compute_ct_task_roll_back},
    {"vzdestroy-preview", compute_ct_preview_destroy},
    {"vzconfig-preview", compute_ct_preview_config},
    {"vzdelsnapshot-preview", compute_ct_preview_delete_snapshot},
    {"vzrollback-preview", compute_ct_preview_roll_back},
    {"vztemplate", compute_ct_task_template},
    {"move_volume", compute_ct_task_move_volume},
    {"vzhotplug", compute_ct_task_hotplug},
    {"vzrepair", compute_ct_task_repair},
    {"vzupdate", compute_ct_task_update},
    {"vzupdate-preview", compute_ct_preview_update},
};
