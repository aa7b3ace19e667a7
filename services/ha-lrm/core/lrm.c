/* One round of the local agent: decisions about the lock and the watchdog. */
#include "lrm.h"

#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/lrm_internal.h"
#include "ha/paths.h"
#include "ha/txn.h"

constexpr int DISARM_RETRY_MS = 10000;

bool lrm_text_is(const char *text, const char *word)
{
    return text != NULL && strcmp(text, word) == 0;
}

void lrm_decide(struct lrm_round *round, const char *sid, const char *what, const char *why)
{
    Atoll__Ha__V1__LrmPlan *plan = round->plan;
    auto decision = pb_ha_decision_new(round->arena);
    decision->sid = sid == NULL ? NULL : atl_arena_strdup(round->arena, sid);
    decision->node = round->view->node;
    decision->what = atl_arena_strdup(round->arena, what);
    decision->why = atl_arena_strdup(round->arena, why);
    pb_ha_lrm_plan_add_decision(plan, round->arena, &round->decisions_max, decision);
}

static uint32_t greater(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

/*
 * How long a renewal is valid. Never longer than the lock states, because managers base their wait on that.
 */
static uint32_t horizon_of(const struct lrm_round *round)
{
    const Atoll__Ha__V1__NodeLock *lock = round->view->lock;
    uint32_t own = round->times.feed_horizon_ms;
    return round->mine && lock->feed_horizon_ms < own ? lock->feed_horizon_ms : own;
}

/* A lock that was acquired with shorter times than the current settings keeps them until it is released. */
static struct atl_ha_times times_of(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    uint32_t tick_ms = view->tick_ms != 0 ? view->tick_ms : ATL_HA_TICK_MS;
    struct atl_ha_times times = atl_ha_times_of(tick_ms);
    if (!round->mine || view->lock->feed_horizon_ms >= times.feed_horizon_ms)
        return times;
    uint64_t own = (uint64_t)tick_ms * view->lock->feed_horizon_ms / times.feed_horizon_ms;
    return atl_ha_times_of(greater((uint32_t)own, ATL_HA_TICK_MIN_MS));
}

/* Decides whether the node does without a watchdog, and whether the managers know that yet. */
static void evaluate_watchdog(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    const bool is_own_boot =
        view->lock != NULL && !view->lock->fenced && lrm_text_is(view->lock->boot, view->boot);
    round->was_unwatched = is_own_boot && view->heartbeat != NULL && view->heartbeat->unwatched;
    /* A restarted agent learns the votes together with the quorum. */
    round->avoids_watchdog = view->two_votes || (round->was_unwatched && !view->quorate);
    const bool lacks_watchdog = view->alone && (view->watchdog_down || view->no_watchdog != NULL);
    round->needs_no_watchdog =
        (lacks_watchdog || round->avoids_watchdog) && !view->armed && !view->watchdog_stuck;
    round->may_run_guests =
        view->armed || (round->needs_no_watchdog && (round->was_unwatched || view->alone));
}

static void evaluate_lock(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    const Atoll__Ha__V1__NodeLock *lock = view->lock;
    round->mine = lock != NULL && !lock->fenced && lock->incarnation == view->incarnation;
    round->times = times_of(round);
    round->lost = !round->mine && (view->lost || (view->has_renewed_ms && lock != NULL));
    round->fresh = view->has_renewed_ms && !round->lost && view->now_ms >= view->renewed_ms &&
                   view->now_ms - view->renewed_ms < horizon_of(round);
    evaluate_watchdog(round);
    round->is_lock_short = round->mine && lock->watchdog_ms < view->reset_ms;
    round->must_feed_on = view->armed && view->has_disarm_refused_ms &&
                          view->now_ms - view->disarm_refused_ms < DISARM_RETRY_MS;
    bool ends = view->order != NULL && !lrm_text_is(view->order, "run");
    round->leaving = ends || (view->arm != NULL && !lrm_text_is(view->arm->state, "armed"));
}

static const char *path_of(const struct lrm_round *round, const char *folder)
{
    return atl_arena_format(round->arena, "%s%s", folder, round->view->node);
}

/*
 * The transaction fails if any process, including this one, wrote the lock or the heartbeat after the view
 * was built.
 */
static struct atl_ha_txn lock_txn(struct lrm_round *round, const char *action)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    struct atl_ha_txn txn = atl_ha_txn_begin(round->arena);
    atl_ha_txn_compare(&txn, path_of(round, ATL_HA_LOCK), view->lock == NULL ? NULL : view->lock_revision);
    atl_ha_txn_compare(&txn, path_of(round, ATL_HA_HEARTBEAT),
                       view->heartbeat == NULL ? NULL : view->heartbeat_revision);
    round->plan->lock_action = atl_arena_strdup(round->arena, action);
    round->plan->lock_txn = txn.request;
    return txn;
}

/* Once armed, the watchdog counts as armed while the lock is held, even if atoll-watchdog is unreachable. */
static bool is_armed(const struct lrm_round *round)
{
    const Atoll__Ha__V1__Heartbeat *heartbeat = round->view->heartbeat;
    bool was_armed = round->mine && heartbeat != NULL && heartbeat->incarnation == round->view->incarnation &&
                     heartbeat->armed;
    return round->view->armed || was_armed;
}

static void write_heartbeat(struct lrm_round *round, struct atl_ha_txn *txn, uint64_t sequence, bool armed)
{
    auto heartbeat = pb_ha_heartbeat();
    heartbeat.incarnation = round->view->incarnation;
    heartbeat.sequence = sequence;
    const bool is_unwatched =
        round->avoids_watchdog || round->needs_no_watchdog || (round->was_unwatched && !round->view->armed);
    heartbeat.has_unwatched = heartbeat.unwatched = is_unwatched;
    heartbeat.has_armed = heartbeat.armed = armed && !is_unwatched;
    heartbeat.has_time = round->view->has_wall;
    heartbeat.time = round->view->wall;
    atl_ha_txn_put(txn, path_of(round, ATL_HA_HEARTBEAT), &heartbeat.base);
}

static void acquire_lock(struct lrm_round *round, bool same_boot, const char *why)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    const struct atl_ha_times *times = &round->times;
    struct atl_ha_txn txn = lock_txn(round, "acquire");
    auto lock = pb_ha_node_lock();
    lock.node = view->node;
    lock.incarnation = view->incarnation;
    lock.boot = view->boot;
    lock.feed_horizon_ms = times->feed_horizon_ms;
    lock.watchdog_ms = greater(times->watchdog_ms, view->reset_ms);
    lock.margin_ms = times->margin_ms;
    if (same_boot) { /* the watchdog may still use the times of the previous process */
        lock.feed_horizon_ms = greater(lock.feed_horizon_ms, view->lock->feed_horizon_ms);
        lock.watchdog_ms = greater(lock.watchdog_ms, view->lock->watchdog_ms);
        lock.margin_ms = greater(lock.margin_ms, view->lock->margin_ms);
    }
    atl_ha_txn_put(&txn, path_of(round, ATL_HA_LOCK), &lock.base);
    write_heartbeat(round, &txn, 1, same_boot && view->armed);
    lrm_decide(round, NULL, "acquire the lock", why);
}

/* Allows one attempt per tick. The first attempt after a restart is due at once. */
static bool is_due(const struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (view->in_flight)
        return false;
    return !view->has_attempted_ms || view->now_ms < view->attempted_ms ||
           view->now_ms - view->attempted_ms >= round->times.renew_ms;
}

static void plan_acquire(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    const Atoll__Ha__V1__NodeLock *lock = view->lock;
    bool needs_lock = (round->needed && !round->leaving) || view->armed || lock != NULL;
    if (round->lost && view->armed) {
        lrm_decide(round, NULL, "let the watchdog reset this node",
                   "the lock was taken over while guests were running");
        return;
    }
    if (lock != NULL && lock->fenced) {
        lrm_decide(round, NULL, "wait", "the manager holds the lock and is recovering the guests");
        return;
    }
    if (!is_due(round))
        return;
    if (lock != NULL && lrm_text_is(lock->boot, view->boot)) {
        acquire_lock(round, true, "an earlier run of ha-lrm held it");
    } else if (needs_lock && view->quorate &&
               (view->armed || !view->watchdog_down || round->needs_no_watchdog)) {
        acquire_lock(round, false,
                     lock != NULL ? "it is left from an earlier boot, so no guest runs under it"
                                  : "resources need it");
    } else if (needs_lock) {
        lrm_decide(round, NULL, "wait", view->quorate ? "there is no watchdog" : "there is no quorum");
    }
}

static void plan_release(struct lrm_round *round)
{
    struct atl_ha_txn txn = lock_txn(round, "release");
    atl_ha_txn_delete(&txn, path_of(round, ATL_HA_LOCK));
    if (round->view->heartbeat != NULL)
        atl_ha_txn_delete(&txn, path_of(round, ATL_HA_HEARTBEAT));
    lrm_decide(round, NULL, "release the lock",
               round->leaving ? "all resources are stopped or frozen" : "no resource needs it");
}

static void lengthen_lock(struct lrm_round *round, struct atl_ha_txn *txn)
{
    Atoll__Ha__V1__NodeLock lock = *round->view->lock;
    lock.watchdog_ms = round->view->reset_ms;
    atl_ha_txn_put(txn, path_of(round, ATL_HA_LOCK), &lock.base);
    lrm_decide(
        round, NULL, "lengthen the lock",
        atl_arena_format(round->arena, "the watchdog needs %" PRIu32 " ms for a reset", lock.watchdog_ms));
}

/*
 * Disarms the watchdog under the lock, once the tree says that the node runs unwatched. No unconfirmed
 * heartbeat may be on its way, because that heartbeat could still claim an armed watchdog.
 */
static void plan_unwatch(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    const bool is_confirmed =
        round->fresh && view->has_attempted_ms && view->renewed_ms >= view->attempted_ms;
    if (!view->armed || !round->was_unwatched || !is_confirmed || view->in_flight || round->must_feed_on)
        return;
    pb_ha_lrm_plan_set_disarm(round->plan, true);
    lrm_decide(round, NULL, "disarm the watchdog", "with two votes, no node could recover the guests");
}

static void plan_hold(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    bool useful =
        round->needed && !round->leaving && (view->armed || !view->watchdog_down || round->needs_no_watchdog);
    bool keep = !round->may_release || useful || round->must_feed_on;
    if (round->avoids_watchdog) {
        plan_unwatch(round);
    } else if (keep && !view->armed && !view->watchdog_down && !round->is_lock_short) {
        pb_ha_lrm_plan_set_arm(round->plan, true);
        lrm_decide(round, NULL, "arm the watchdog", "guests will run under the lock");
    }
    bool newly_armed = view->armed && !round->avoids_watchdog && !view->in_flight &&
                       (view->heartbeat == NULL || !view->heartbeat->armed);
    if (!is_due(round) && !newly_armed)
        return;
    if (!keep) {
        plan_release(round);
        return;
    }
    struct atl_ha_txn txn = lock_txn(round, "renew");
    if (round->is_lock_short)
        lengthen_lock(round, &txn);
    write_heartbeat(round, &txn, view->heartbeat == NULL ? 1 : view->heartbeat->sequence + 1,
                    is_armed(round));
}

/* If the lock is absent while the last renewal is still valid, this process must have released it. */
static bool plan_disarm(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    bool again = round->needed && !round->leaving;
    if (view->disarming)
        return true;
    if (round->must_feed_on)
        return false;
    if (!view->armed || view->lock != NULL || !round->fresh || view->in_flight || !round->may_release ||
        again)
        return false;
    pb_ha_lrm_plan_set_disarm(round->plan, true);
    lrm_decide(round, NULL, "disarm the watchdog", "the lock is released");
    return true;
}

static void plan_feed(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (!view->armed)
        return;
    if (round->fresh) {
        pb_ha_lrm_plan_set_feed_until_ms(round->plan, view->renewed_ms + horizon_of(round));
    } else if (view->has_renewed_ms) {
        lrm_decide(round, NULL, "stop feeding the watchdog",
                   round->lost ? "the lock is lost" : "the lock was not renewed in time");
    }
}

/* A node of a cluster may get a resource at any time. A single node opens its device only for a resource. */
static void plan_timeout(struct lrm_round *round)
{
    const Atoll__Ha__V1__LrmView *view = round->view;
    if (round->mine || round->needed || (view->quorate && !view->alone))
        pb_ha_lrm_plan_set_timeout_ms(round->plan, round->times.watchdog_ms);
}

static const char *state_of(const struct lrm_round *round)
{
    if (round->lost)
        return "lost_agent_lock";
    if (round->view->maintenance)
        return "maintenance";
    return round->mine ? "active" : "wait_for_agent_lock";
}

Atoll__Ha__V1__LrmPlan *lrm_round(const Atoll__Ha__V1__LrmView *view, struct atl_arena *arena)
{
    struct lrm_round round = {.view = view, .arena = arena, .plan = pb_ha_lrm_plan_new(arena)};
    Atoll__Ha__V1__LrmPlan *plan = round.plan;
    evaluate_lock(&round);
    lrm_jobs_evaluate(&round);
    plan->state = atl_arena_strdup(arena, state_of(&round));
    plan_timeout(&round);
    plan_feed(&round);
    if (round.mine)
        plan_hold(&round);
    else if (!plan_disarm(&round))
        plan_acquire(&round);
    lrm_jobs_plan(&round);
    lrm_report_plan(&round);
    bool ends = view->order != NULL && !lrm_text_is(view->order, "run");
    bool finished = ends && !round.mine && !view->armed && !view->in_flight && !round.busy &&
                    (!view->quorate || lrm_report_is_current(&round));
    pb_ha_lrm_plan_set_finished(plan, finished && !view->disarming);
    pb_ha_lrm_plan_set_wake_ms(plan, round.times.renew_ms);
    return plan;
}
