/* Executes the manager's orders as tasks of compute-agent. */
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/task/v1/common.pb-c.h"
#include "atoll/task/v1/task.msg.h"
#include "io/log.h"
#include "lrm.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"
#include "tree/cache_text.h"

constexpr atl_ns POLL = 200 * ATL_MS;
constexpr atl_ns AGAIN = 1 * ATL_SECOND;

static void free_job(struct lrm_job *job)
{
    struct lrm_job **link = &job->lrm->jobs;
    while (*link != job)
        link = &(*link)->next;
    *link = job->next;
    if (job->call != NULL)
        atl_call_cancel(job->call);
    atl_timer_free(job->timer);
    free(job);
}

static struct lrm_job *find_job(const struct lrm *lrm, const char *sid)
{
    for (struct lrm_job *job = lrm->jobs; job != NULL; job = job->next)
        if (strcmp(job->sid, sid) == 0)
            return job;
    return NULL;
}

bool lrm_jobs_run(const struct lrm *lrm)
{
    const struct lrm_job *job = lrm->jobs;
    while (job != NULL && job->ended)
        job = job->next;
    return job != NULL;
}

void lrm_jobs_free(struct lrm *lrm)
{
    while (lrm->jobs != NULL)
        free_job(lrm->jobs);
}

static bool is_vm(const struct lrm_job *job)
{
    return atl_text_begins(job->sid, "vm:");
}

static uint32_t vmid_of(const struct lrm_job *job)
{
    return (uint32_t)strtoul(job->sid + 3, NULL, 10);
}

static void finish_job(struct lrm_job *job, const char *outcome, const char *error)
{
    job->ended = true;
    (void)atl_copy(job->outcome, sizeof job->outcome, outcome);
    (void)atl_copy(job->error, sizeof job->error, error);
    atl_log(strcmp(outcome, "done") == 0 ? ATL_NOTICE : ATL_WARNING, "job-ended", "%s %s: %s%s%s",
            job->action, job->sid, outcome, error[0] != '\0' ? ": " : "", error);
    lrm_poll_guests(job->lrm);
    lrm_wake(job->lrm);
}

/* The request failed temporarily, or the guest is briefly locked. The next round creates the job again. */
static void discard_job(void *user)
{
    struct lrm_job *job = user;
    struct lrm *lrm = job->lrm;
    job->timer = NULL;
    free_job(job);
    lrm_wake(lrm);
}

static void try_later(struct lrm_job *job)
{
    job->timer = atl_loop_timer(job->lrm->loop, AGAIN, 0, discard_job, job);
}

/* --- requests to compute-agent --- */

static void request_action(struct lrm_job *job);
static void poll_task(void *user);

static void on_task_started(const struct atl_reply *reply, void *user)
{
    struct lrm_job *job = user;
    job->call = NULL;
    if (reply->code == ATL_OK) {
        const Atoll__Task__V1__TaskRef *ref = (const void *)reply->output;
        (void)atl_copy(job->upid, sizeof job->upid, ref->upid);
        job->timer = atl_loop_timer(job->lrm->loop, POLL, 0, poll_task, job);
        return;
    }
    bool refused = reply->code == ATL_E_INVALID || reply->code == ATL_E_UNIMPLEMENTED;
    bool is_temporary = reply->code == ATL_E_UNAVAILABLE || reply->code == ATL_E_DEADLINE ||
                        reply->code == ATL_E_ABSENT || reply->error.reason == ATL_REASON_GUEST_MIGRATES;
    if (is_temporary)
        try_later(job);
    else
        finish_job(job, refused ? "refused" : "failed", reply->error.text);
}

static void call_compute_agent(struct lrm_job *job, const char *method, const ProtobufCMessage *input)
{
    const struct atl_call_options options = {.min_revision = atl_tree_cache_revision(job->lrm->tree_cache)};
    job->call = atl_bus_call(job->lrm->bus, atl_contract_rpc(method), input, &options, on_task_started, job);
}

/* Sets the fields that all guest requests share. */
#define FILL(request, job)                                                                                   \
    do {                                                                                                     \
        (request).node = atl_pb_borrow((job)->lrm->node);                                                    \
        (request).vmid = vmid_of(job);                                                                       \
    } while (0)

/*
 * A backup or migration that died with its node leaves the guest intact, so the start skips its lock. Other
 * locks, such as that of a creation, still apply: the guest may be incomplete.
 */
static void request_start(struct lrm_job *job)
{
    const struct atl_file *file = lrm_config(job->lrm, job->sid);
    bool skips = file != NULL && lrm_lock_may_be_ignored(atl_tree_cache_plain(file));
    auto vm = pb_qemu_start_request();
    auto ct = pb_lxc_start_request();
    FILL(vm, job);
    FILL(ct, job);
    vm.has_skiplock = vm.skiplock = ct.has_skiplock = ct.skiplock = skips;
    if (is_vm(job))
        call_compute_agent(job, "atoll.qemu.v1.Qemu.Start", &vm.base);
    else
        call_compute_agent(job, "atoll.lxc.v1.Lxc.Start", &ct.base);
}

static void request_shutdown(struct lrm_job *job)
{
    auto vm = pb_qemu_shutdown_request();
    auto ct = pb_lxc_shutdown_request();
    FILL(vm, job);
    FILL(ct, job);
    pb_qemu_shutdown_request_set_forcestop(&vm, !job->spare);
    pb_lxc_shutdown_request_set_forcestop(&ct, !job->spare);
    vm.has_timeout = ct.has_timeout = job->has_timeout;
    vm.timeout = ct.timeout = job->timeout_s;
    if (is_vm(job))
        call_compute_agent(job, "atoll.qemu.v1.Qemu.Shutdown", &vm.base);
    else
        call_compute_agent(job, "atoll.lxc.v1.Lxc.Shutdown", &ct.base);
}

static void request_stop(struct lrm_job *job)
{
    auto vm = pb_qemu_stop_request();
    auto ct = pb_lxc_stop_request();
    FILL(vm, job);
    FILL(ct, job);
    vm.has_overrule_shutdown = vm.overrule_shutdown = ct.has_overrule_shutdown = ct.overrule_shutdown = true;
    if (job->timeout_s > 0 || !job->has_timeout)
        request_shutdown(job);
    else if (is_vm(job))
        call_compute_agent(job, "atoll.qemu.v1.Qemu.Stop", &vm.base);
    else
        call_compute_agent(job, "atoll.lxc.v1.Lxc.Stop", &ct.base);
}

static void request_move(struct lrm_job *job, bool running)
{
    auto vm = pb_qemu_migrate_request();
    auto ct = pb_lxc_migrate_request();
    FILL(vm, job);
    FILL(ct, job);
    vm.target = ct.target = job->target;
    vm.has_online = vm.online = running;
    vm.has_with_local_disks = vm.with_local_disks = running;
    ct.has_restart = ct.restart = running;
    if (is_vm(job))
        call_compute_agent(job, "atoll.qemu.v1.Qemu.Migrate", &vm.base);
    else
        call_compute_agent(job, "atoll.lxc.v1.Lxc.Migrate", &ct.base);
}

static bool is_running(const struct lrm_job *job)
{
    const Atoll__Ha__V1__LocalGuest *guest = lrm_guest(job->lrm, job->sid);
    return guest != NULL && guest->running;
}

static void request_action(struct lrm_job *job)
{
    if (strcmp(job->action, "start") == 0) {
        request_start(job);
    } else if (strcmp(job->action, "stop") == 0) {
        request_stop(job);
    } else if (strcmp(job->action, "relocate") == 0 && !job->stopped_first && is_running(job)) {
        request_shutdown(job);
    } else {
        job->stopped_first = true; /* or it did not run */
        request_move(job, strcmp(job->action, "migrate") == 0 && is_running(job));
    }
}

/* --- waiting --- */

static void on_task_status(const struct atl_reply *reply, void *user)
{
    struct lrm_job *job = user;
    const Atoll__Task__V1__GetStatusReply *status = (const void *)reply->output;
    job->call = NULL;
    if (reply->code != ATL_OK || strcmp(status->status, "stopped") != 0) {
        job->timer = atl_loop_timer(job->lrm->loop, POLL, 0, poll_task, job);
        return;
    }
    const char *exit = status->exitstatus ?: "the task was interrupted";
    bool good = atl_outcome_is_success(atl_outcome_from_text(exit));
    if (!good) {
        finish_job(job, "failed", exit);
    } else if (strcmp(job->action, "relocate") == 0 && !job->stopped_first) {
        job->stopped_first = true;
        request_move(job, false);
    } else {
        finish_job(job, "done", "");
    }
}

static void poll_task(void *user)
{
    struct lrm_job *job = user;
    auto request = pb_task_get_status_request();
    job->timer = NULL;
    pb_task_get_status_request_set_node(&request, job->lrm->node);
    request.upid = job->upid;
    job->call = atl_bus_call(job->lrm->bus, &atl_rpc_task_v1_Tasks_GetStatus, &request.base, NULL,
                             on_task_status, job);
}

void lrm_job_begin(struct lrm *lrm, const Atoll__Ha__V1__Job *order)
{
    struct lrm_job *old = find_job(lrm, order->sid);
    bool stops = strcmp(order->action, "stop") == 0;
    if (old != NULL && !old->ended && !(stops && strcmp(old->action, "stop") == 0))
        return;
    if (old != NULL)
        free_job(old);
    struct lrm_job *job = atl_new0(struct lrm_job);
    job->lrm = lrm;
    job->next = lrm->jobs;
    lrm->jobs = job;
    (void)atl_copy(job->sid, sizeof job->sid, order->sid);
    (void)atl_copy(job->action, sizeof job->action, order->action);
    (void)atl_copy(job->target, sizeof job->target, order->target ?: "");
    job->command = order->command;
    job->has_timeout = order->has_timeout_s;
    job->timeout_s = order->timeout_s;
    job->spare = order->spare;
    request_action(job);
}
