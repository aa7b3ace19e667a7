/* The rounds of ha-lrm. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "atoll/ha/v1/local.msg.h"
#include "atoll/store/v1/store.atl.h"
#include "bus/handlers.h"
#include "ha/paths.h"
#include "ha/times.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/random.h"
#include "lrm.h"
#include "pure/base/fnv.h"

constexpr int SOON_MS = 3;
constexpr int LEAVE_S = 30;
constexpr int LEAVE_BUSY_S = 300;

uint64_t lrm_now_ms(void)
{
    return (uint64_t)(atl_clock_boot() / ATL_MS);
}

/* --- executing the plan --- */

static void on_report_reply(const struct atl_reply *reply, void *user)
{
    struct lrm *lrm = user;
    bool failed = reply->code != ATL_OK && reply->code != ATL_E_CONFLICT;
    lrm->report_busy = false;
    if (failed && !lrm->report_failing) /* log only the first of repeated failures */
        atl_log(ATL_WARNING, "report-not-written", "%s; trying again", reply->error.text);
    if (!failed && lrm->report_failing)
        atl_log(ATL_NOTICE, "report-written", "this node can write its resource report again");
    lrm->report_failing = failed;
}

static void act_on_watchdog(struct lrm *lrm, const Atoll__Ha__V1__LrmView *view,
                            const Atoll__Ha__V1__LrmPlan *plan)
{
    struct atl_ha_times times = atl_ha_times_of(view->tick_ms);
    if (plan->has_feed_until_ms)
        (void)atl_watchdog_feed(lrm->watchdog, plan->feed_until_ms);
    bool again = lrm->arm_requested_ms != 0 && view->now_ms - lrm->arm_requested_ms < times.renew_ms;
    /*
     * Arming has the same deadline as a feed. The cache may show a new lock before the reply that sets this
     * deadline, and a refusal would then pass for a broken watchdog.
     */
    const uint64_t good_until = plan->arm ? lrm_lock_good_until(lrm, view, times.feed_horizon_ms) : 0;
    if (good_until > view->now_ms && !again) {
        lrm->arm_requested_ms = view->now_ms;
        (void)atl_watchdog_arm(lrm->watchdog, plan->timeout_ms, view->lock->watchdog_ms, good_until);
    }
    if (plan->disarm)
        (void)atl_watchdog_disarm(lrm->watchdog);
    /* After an error, the driver may have been loaded since. */
    const bool is_unproven = plan->timeout_ms != atl_watchdog_now(lrm->watchdog)->proven_ms;
    if ((view->no_watchdog != NULL || is_unproven) && !plan->arm && !view->armed)
        (void)atl_watchdog_hello(lrm->watchdog, plan->timeout_ms);
}

static void log_decisions(struct lrm *lrm, const Atoll__Ha__V1__LrmPlan *plan)
{
    uint64_t log_hash = atl_fnv64_text(ATL_FNV64_INIT, plan->state);
    for (size_t i = 0; i < plan->n_decision; i++)
        log_hash = atl_fnv64_text(atl_fnv64_text(log_hash, plan->decision[i]->what), plan->decision[i]->why);
    if (log_hash == lrm->log_hash)
        return;
    lrm->log_hash = log_hash;
    for (size_t i = 0; i < plan->n_decision; i++)
        atl_log(ATL_NOTICE, "decided", "%s: %s", plan->decision[i]->what, plan->decision[i]->why ?: "");
}

/* --- a change of the host's network pauses ha-lrm like a clean stop --- */

static void read_network_trial(struct lrm *lrm)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" ATL_NETWORK_TRIAL_PATH, lrm->program->run_dir);
    char token[ATL_NETWORK_TOKEN_MAX];
    (void)atl_fs_read_text(path, token, sizeof token, NULL, NULL);
    if (strcmp(token, lrm->network_trial) == 0)
        return;
    atl_log(ATL_NOTICE, "network-change",
            token[0] != '\0' ? "pausing for a change of the network" : "resuming");
    (void)atl_copy(lrm->network_trial, sizeof lrm->network_trial, token);
    lrm->is_pause_reported = false;
}

static void report_pause(struct lrm *lrm)
{
    if (lrm->network_trial[0] == '\0' || lrm->is_pause_reported)
        return;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" ATL_NETWORK_PAUSED_PATH, lrm->program->run_dir);
    lrm->is_pause_reported =
        atl_fs_replace(path, lrm->network_trial, strlen(lrm->network_trial), NULL, NULL) == ATL_OK;
}

/* --- rounds --- */

static void on_tick(void *user);

static void round_begin(struct lrm *lrm)
{
    read_network_trial(lrm);
    if (!atl_tree_cache_ready(lrm->tree_cache) && !lrm->has_planned) /* it holds nothing yet */
        report_pause(lrm);
    if (!atl_tree_cache_ready(lrm->tree_cache) || lrm_lock_waits(lrm))
        return;
    atl_arena_reset(&lrm->arena);
    Atoll__Ha__V1__LrmView *view = lrm_view(lrm, &lrm->arena);
    Atoll__Ha__V1__LrmPlan *plan = lrm_round(view, &lrm->arena);
    act_on_watchdog(lrm, view, plan);
    if (plan->lock_txn != NULL)
        lrm_lock_send(lrm, plan->lock_action, plan->lock_txn);
    for (size_t i = 0; i < plan->n_job; i++)
        lrm_job_begin(lrm, plan->job[i]);
    if (plan->report_txn != NULL && !lrm->report_busy) {
        lrm->report_busy = true;
        (void)atl_bus_call(lrm->bus, atl_contract_rpc("atoll.store.v1.Store.Txn"), &plan->report_txn->base,
                           NULL, on_report_reply, lrm);
    }
    lrm->finished = plan->finished;
    lrm->has_planned = true;
    lrm->is_idle = view->quorate && view->n_service == 0 && view->lock == NULL && !view->armed &&
                   !view->in_flight && plan->lock_txn == NULL && strcmp(view->order, "run") == 0;
    if (plan->finished)
        report_pause(lrm);
    log_decisions(lrm, plan);
    atl_ha_save(&lrm->saver, NULL, view, plan->n_job > 0);
    if (plan->wake_ms != lrm->wake_ms) {
        lrm->wake_ms = plan->wake_ms;
        atl_timer_free(lrm->tick);
        lrm->tick = atl_loop_timer(lrm->loop, plan->wake_ms * ATL_MS, plan->wake_ms * ATL_MS, on_tick, lrm);
    }
}

static void on_tick(void *user)
{
    struct lrm *lrm = user;
    read_network_trial(lrm);
    if (lrm->is_idle && lrm->network_trial[0] == '\0' && lrm_now_ms() - lrm->polled_ms < ATL_HA_IDLE_POLL_MS)
        return;
    lrm->polled_ms = lrm_now_ms();
    lrm_poll(lrm);
    round_begin(lrm);
}

static void on_soon(void *user)
{
    struct lrm *lrm = user;
    lrm->soon = NULL;
    round_begin(lrm);
}

void lrm_wake(struct lrm *lrm)
{
    if (lrm->soon == NULL)
        lrm->soon = atl_loop_timer(lrm->loop, SOON_MS * ATL_MS, 0, on_soon, lrm);
}

/* --- change notifications --- */

static void tree_changed(const char *, const struct atl_file *, void *user)
{
    lrm_wake(user);
}

static void report_changed(const char *, const struct atl_file *, void *user)
{
    struct lrm *lrm = user;
    lrm->report_changed_ms = lrm_now_ms();
}

static void guest_changed(const struct atl_bus_event *, void *user)
{
    lrm_poll_guests(user);
}

static void watchdog_changed(void *user)
{
    lrm_wake(user);
}

static void handle_order(struct lrm *lrm, struct atl_request *request,
                         const Atoll__Ha__V1__OrderRequest *order)
{
    auto reply = pb_ha_order_reply();
    if (strcmp(lrm->order, order->order) != 0) {
        (void)atl_copy(lrm->order, sizeof lrm->order, order->order);
        lrm->ordered_ms = lrm_now_ms();
        lrm->finished = false;
        atl_log(ATL_NOTICE, "order", "%s", lrm->order);
        lrm_wake(lrm);
    }
    pb_ha_order_reply_set_done(&reply, lrm->finished);
    (void)atl_request_reply(request, &reply.base);
}

/* --- the program --- */

/* Reads or creates the id of this boot. RUN is empty after each boot. */
static enum atl_code read_boot(struct lrm *lrm, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/ha-lrm/boot", lrm->program->run_dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    ssize_t size = fd >= 0 ? read(fd, lrm->boot, sizeof lrm->boot - 1) : -1;
    if (size == 0) {
        (void)snprintf(lrm->boot, sizeof lrm->boot, "%016" PRIx64, lrm->incarnation);
        size = write(fd, lrm->boot, strlen(lrm->boot));
    }
    if (fd >= 0)
        (void)close(fd);
    if (size <= 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s: %s", path, strerror(errno));
    return ATL_OK;
}

ATL_HANDLERS(ha_v1_Agent, struct lrm, .Order = handle_order);

static void register_callbacks(struct lrm *lrm)
{
    static const char *const watched[] = {ATL_HA_LOCK, ATL_HA_RESOURCE_RECORD, ATL_HA_NODE, ATL_HA_ARM};
    ATL_FREE_AT_EXIT char *own = atl_format("nodes/%s/", lrm->node);
    ATL_FREE_AT_EXIT char *report = atl_format(ATL_HA_LRM "%s", lrm->node);
    for (size_t i = 0; i < ATL_COUNT(watched); i++)
        atl_tree_cache_on_change(lrm->tree_cache, watched[i], tree_changed, lrm);
    atl_tree_cache_on_change(lrm->tree_cache, own, tree_changed, lrm);
    atl_tree_cache_on_change(lrm->tree_cache, report, report_changed, lrm);
    atl_bus_subscribe(lrm->bus, "compute-agent", "guest/", guest_changed, lrm);
    ATL_SERVE(lrm->bus, ha_v1_Agent, lrm);
}

/* High load must not cost the node its lock. */
static void raise_priority(void)
{
    const struct sched_param first = {.sched_priority = 1};
    if (sched_setscheduler(0, SCHED_FIFO, &first) != 0)
        atl_log(ATL_INFO, "not-first", "cannot get real-time priority: %s", strerror(errno));
}

enum atl_code lrm_start(struct atl_program *program, const char *watchdog_path, void **ret_self,
                        struct atl_error *err)
{
    struct lrm *lrm = atl_new0(struct lrm);
    *ret_self = lrm;
    lrm->program = program;
    lrm->node = program->node;
    lrm->loop = program->loop;
    lrm->bus = program->bus;
    lrm->folder = atl_format("%s/ha-lrm", program->state_dir);
    lrm->saver.folder = lrm->folder;
    lrm->wake_ms = ATL_HA_TICK_MS;
    (void)atl_copy(lrm->order, sizeof lrm->order, "run");
    if (!atl_random_bytes(&lrm->incarnation, sizeof lrm->incarnation))
        return atl_fail(err, ATL_E_IO, NULL, "cannot get random bytes from the kernel");
    ATL_TRY(read_boot(lrm, err));
    ATL_FREE_AT_EXIT char *own = atl_format("nodes/%s/", lrm->node);
    ATL_FREE_AT_EXIT char *socket = atl_format("%s/watchdog/mux.sock", program->run_dir);
    lrm->tree_cache = atl_tree_cache_open(
        lrm->bus, (const char *const[]){ATL_AUTHORIZER_PREFIXES, ATL_HA_STATE, own, "datacenter.cfg", NULL});
    lrm->authorizer = atl_authorizer_new(lrm->bus, lrm->tree_cache);
    lrm->cluster = atl_cluster_open(&(const struct atl_cluster_options){
        .bus = lrm->bus, .tree_cache = lrm->tree_cache, .directory = program->directory, .dir = lrm->folder});
    register_callbacks(lrm);
    lrm->watchdog = atl_watchdog_open(lrm->loop, watchdog_path ?: socket, watchdog_changed, lrm);
    lrm_poll(lrm);
    lrm->tick = atl_loop_timer(lrm->loop, ATL_HA_TICK_MS * ATL_MS, ATL_HA_TICK_MS * ATL_MS, on_tick, lrm);
    raise_priority();
    return ATL_OK;
}

/*
 * A clean stop: waits until the manager has frozen or moved the resources, the lock is released and the
 * watchdog is disarmed. The wait has a limit only while the watchdog is disarmed. Otherwise an exit would
 * reset the machine.
 */
static void wait_for_lock_release(struct lrm *lrm)
{
    atl_ns begin = atl_clock_monotonic();
    bool has_warned = false;
    if (strcmp(lrm->order, "run") == 0)
        (void)atl_copy(lrm->order, sizeof lrm->order, "stop");
    lrm_wake(lrm);
    while (!lrm->finished) {
        atl_ns limit = lrm_jobs_run(lrm) ? LEAVE_BUSY_S : LEAVE_S; /* migrations take longer */
        bool is_late = atl_clock_monotonic() - begin >= limit * ATL_SECOND;
        if (is_late && !atl_watchdog_now(lrm->watchdog)->armed) {
            atl_log(ATL_WARNING, "ends-holding", "exiting without a clean stop; the watchdog is disarmed");
            return;
        }
        if (is_late && !has_warned)
            atl_log(ATL_WARNING, "stop-waits",
                    "cannot release the node's lock yet, and an exit would reset this machine; "
                    "check that ha-crm runs on a node");
        has_warned |= is_late;
        atl_loop_step(lrm->loop, 100 * ATL_MS);
        atl_notify("WATCHDOG=1");            /* systemd's service watchdog */
        if (strcmp(lrm->order, "stop") == 0) /* a machine that shuts down does not wait forever */
            atl_notify("EXTEND_TIMEOUT_USEC=30000000");
    }
}

void lrm_stop(void *self)
{
    struct lrm *lrm = self;
    if (lrm == NULL)
        return;
    if (lrm->watchdog != NULL)
        wait_for_lock_release(lrm);
    atl_timer_free(lrm->tick);
    atl_timer_free(lrm->soon);
    lrm_jobs_free(lrm);
    lrm_poll_done(lrm);
    lrm_lock_done(lrm);
    atl_watchdog_close(&lrm->watchdog);
    atl_authorizer_free(&lrm->authorizer);
    atl_cluster_close(&lrm->cluster);
    if (lrm->tree_cache != NULL)
        atl_tree_cache_close(&lrm->tree_cache);
    atl_arena_done(&lrm->arena);
    free(lrm->folder);
    free(lrm);
}
