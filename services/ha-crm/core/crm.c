/* One round of ha-crm: the election of the manager and the order of its steps. */
#include "core/crm.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/balance.h"
#include "core/crm_internal.h"
#include "core/placement.h"
#include "core/ruleset.h"
#include "ha/paths.h"
#include "ha/txn.h"

bool crm_is(const char *text, const char *word)
{
    return text != NULL && strcmp(text, word) == 0;
}

int64_t crm_wall(const struct crm_round *round)
{
    return round->view->has_wall ? round->view->wall : 0;
}

Atoll__Ha__V1__Decision *crm_decide(struct crm_round *round, const char *sid, const char *node,
                                    const char *what, const char *format, ...)
{
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    auto decision = pb_ha_decision_new(round->arena);
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    decision->sid = sid == NULL ? NULL : atl_arena_strdup(round->arena, sid);
    decision->node = node == NULL ? NULL : atl_arena_strdup(round->arena, node);
    decision->what = atl_arena_strdup(round->arena, what);
    decision->why = atl_arena_strdup(round->arena, text);
    pb_ha_manager_plan_add_decision(plan, round->arena, &round->decision_capacity, decision);
    return decision;
}

/* --- manager election --- */

static void add_txn(struct crm_round *round, const struct atl_ha_txn *txn)
{
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    pb_ha_manager_plan_add_txn(plan, round->arena, &round->txn_capacity, txn->request);
}

/*
 * The transaction fails if any ha-crm, including this one, wrote the manager lock or its heartbeat after the
 * view was built.
 */
static struct atl_ha_txn manager_txn(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    struct atl_ha_txn txn = atl_ha_txn_begin(round->arena);
    atl_ha_txn_compare(&txn, ATL_HA_MANAGER, view->manager == NULL ? NULL : view->manager_revision);
    atl_ha_txn_compare(&txn, ATL_HA_MANAGER_HEARTBEAT,
                       view->manager_heartbeat == NULL ? NULL : view->manager_heartbeat_revision);
    return txn;
}

static void write_heartbeat(struct crm_round *round, struct atl_ha_txn *txn)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    auto heartbeat = pb_ha_heartbeat();
    heartbeat.incarnation = view->incarnation;
    heartbeat.sequence = view->manager_heartbeat == NULL ? 1 : view->manager_heartbeat->sequence + 1;
    heartbeat.has_time = view->has_wall;
    heartbeat.time = view->wall;
    atl_ha_txn_put(txn, ATL_HA_MANAGER_HEARTBEAT, &heartbeat.base);
}

static void become_manager(struct crm_round *round, const char *why)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    struct atl_ha_txn txn = manager_txn(round);
    auto manager = pb_ha_manager();
    manager.node = view->self;
    manager.incarnation = view->incarnation;
    manager.term = view->manager == NULL ? 1 : view->manager->term + 1;
    manager.has_since = view->has_wall;
    manager.since = view->wall;
    atl_ha_txn_put(&txn, ATL_HA_MANAGER, &manager.base);
    write_heartbeat(round, &txn);
    add_txn(round, &txn);
    (void)crm_decide(round, NULL, view->self, "become the manager", "%s", why);
}

static void end_manager(struct crm_round *round)
{
    struct atl_ha_txn txn = manager_txn(round);
    atl_ha_txn_delete(&txn, ATL_HA_MANAGER);
    if (round->view->manager_heartbeat != NULL)
        atl_ha_txn_delete(&txn, ATL_HA_MANAGER_HEARTBEAT);
    add_txn(round, &txn);
    (void)crm_decide(round, NULL, round->view->self, "hand over", "this ha-crm is stopping");
}

/*
 * Events also trigger rounds, but one renewal per tick is enough. Each renewal flushes the disk, so a manager
 * that no other node could replace renews rarely.
 */
static void renew_manager(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    const uint32_t tick_ms = round->times.renew_ms;
    const uint32_t pause_ms = view->n_node > 1 ? tick_ms / 2 : ATL_HA_LONE_MANAGER_TICKS * tick_ms;
    if (view->has_manager_unchanged_ms && view->manager_unchanged_ms < pause_ms)
        return;
    struct atl_ha_txn txn = manager_txn(round);
    write_heartbeat(round, &txn);
    add_txn(round, &txn);
}

/* The round of an ha-crm that is not the manager. */
static const char *stand_by(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    if (!view->quorate)
        return "wait_for_quorum";
    if (view->ending)
        return "slave";
    if (view->manager == NULL)
        become_manager(round, "the cluster has no manager");
    else if (view->has_manager_unchanged_ms && view->manager_unchanged_ms >= round->times.manager_wait_ms)
        become_manager(round, atl_arena_format(round->arena,
                                               "%s has not renewed the manager lock for %" PRIu64 " ms",
                                               view->manager->node, view->manager_unchanged_ms));
    bool was = crm_is(view->last_state, "master");
    return was && view->manager != NULL ? "lost_manager_lock" : "slave";
}

/* --- one round --- */

static void read_arm_state(struct crm_round *round)
{
    const Atoll__Ha__V1__Arm *arm = round->view->arm;
    bool known = arm != NULL && (crm_is(arm->state, "disarming") || crm_is(arm->state, "disarmed"));
    round->arm = known ? arm->state : "armed";
    round->mode = arm != NULL && crm_is(arm->resource_mode, "ignore") ? "ignore" : "freeze";
}

static void manage_cluster(struct crm_round *round)
{
    read_arm_state(round);
    crm_build_index(round);
    crm_node_requests(round);
    crm_nodes_index(round);
    crm_ruleset_index(round);
    crm_load_index(round);
    crm_recover(round);
    crm_power_index(round);
    crm_resources_step(round);
    crm_resource_requests(round);
    crm_moves(round);
    crm_balance(round);
    crm_write(round);
}

Atoll__Ha__V1__ManagerPlan *crm_round(const Atoll__Ha__V1__ManagerView *view, struct atl_arena *arena)
{
    struct crm_round round = {.view = view, .arena = arena, .plan = pb_ha_manager_plan_new(arena)};
    Atoll__Ha__V1__ManagerPlan *plan = round.plan;
    bool has_tick = view->settings != NULL && view->settings->tick_ms >= ATL_HA_TICK_MIN_MS &&
                    view->settings->tick_ms <= ATL_HA_TICK_MAX_MS;
    round.times = atl_ha_times_of(has_tick ? view->settings->tick_ms : ATL_HA_TICK_MS);
    pb_ha_manager_plan_set_wake_ms(plan, round.times.renew_ms);
    const char *state = "master";
    if (view->manager == NULL || view->manager->incarnation != view->incarnation) {
        state = stand_by(&round);
    } else if (view->ending) {
        end_manager(&round);
        state = "slave";
    } else {
        renew_manager(&round);
        if (view->quorate)
            manage_cluster(&round);
        else
            (void)crm_decide(&round, NULL, view->self, "change nothing", "there is no quorum");
    }
    plan->state = atl_arena_strdup(arena, state);
    return plan;
}
