/* Nodes: their requests and states, whether they accept guests, and whether their guests may be recovered. */
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/crm_internal.h"
#include "pure/base/revision.h"

constexpr int SILENT_TICKS = 30; /* ha-lrm writes its report every ten ticks at least */

/* --- requests --- */

static int by_revision(const void *a, const void *b)
{
    const Atoll__Ha__V1__RequestView *one = *(const Atoll__Ha__V1__RequestView *const *)a;
    const Atoll__Ha__V1__RequestView *other = *(const Atoll__Ha__V1__RequestView *const *)b;
    int order = atl_revision_compare(atl_revision_from_message(one->revision),
                                     atl_revision_from_message(other->revision));
    return order != 0 ? order : strcmp(one->id, other->id);
}

static void set_arm(struct crm_round *round, const Atoll__Ha__V1__Request *request)
{
    bool arms = crm_is(request->kind, "arm");
    if (arms == crm_is(round->arm, "armed")) {
        (void)crm_decide(round, NULL, NULL, "reject a request", "high availability is already %s",
                         round->arm);
        return;
    }
    round->arm = arms ? "armed" : "disarming";
    round->mode = crm_is(request->resource_mode, "ignore") ? "ignore" : "freeze";
    round->arm_changed = true;
    (void)crm_decide(round, NULL, NULL, request->kind, "requested by %s", request->user ?: "a user");
}

static void set_maintenance(struct crm_round *round, const Atoll__Ha__V1__Request *request)
{
    int index = crm_find_node(round, request->node);
    if (index == CRM_NOWHERE) {
        (void)crm_decide(round, NULL, request->node, "reject a request", "there is no node '%s'",
                         request->node ?: "");
        return;
    }
    round->node[index].maintenance = crm_is(request->kind, "maintenance-on");
    (void)crm_decide(round, NULL, request->node, request->kind, "requested by %s", request->user ?: "a user");
}

/* Returns false if the request is not about maintenance or arming. */
static bool handle_node_request(struct crm_round *round, const Atoll__Ha__V1__Request *request)
{
    if (crm_is(request->kind, "arm") || crm_is(request->kind, "disarm"))
        set_arm(round, request);
    else if (crm_is(request->kind, "maintenance-on") || crm_is(request->kind, "maintenance-off"))
        set_maintenance(round, request);
    else
        return false;
    return true;
}

void crm_node_requests(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    round->request_done = atl_arena_array(round->arena, bool, view->n_request + 1);
    round->request = atl_arena_array(round->arena, const Atoll__Ha__V1__RequestView *, view->n_request + 1);
    for (size_t i = 0; i < view->n_request; i++)
        round->request[i] = view->request[i];
    qsort(round->request, view->n_request, sizeof *round->request, by_revision);
    for (size_t i = 0; i < round->node_count; i++) {
        const Atoll__Ha__V1__NodeRecord *record = round->node[i].view->record;
        round->node[i].maintenance = record != NULL && record->maintenance;
    }
    for (size_t i = 0; i < view->n_request; i++)
        round->request_done[i] = handle_node_request(round, round->request[i]->request);
}

/* --- node states --- */

static const char *policy_of(const struct crm_round *round)
{
    const Atoll__Ha__V1__Settings *settings = round->view->settings;
    return settings != NULL && settings->shutdown_policy != NULL ? settings->shutdown_policy : "conditional";
}

static bool is_shutting_down(const struct crm_node *node)
{
    const char *mode = node->view->report == NULL ? NULL : node->view->report->mode;
    return crm_is(mode, "shutdown") || crm_is(mode, "reboot");
}

static bool does_freeze(const struct crm_round *round, const struct crm_node *node)
{
    const char *mode = node->view->report == NULL ? NULL : node->view->report->mode;
    const char *policy = policy_of(round);
    if (crm_is(mode, "restart"))
        return true;
    return (crm_is(policy, "freeze") && is_shutting_down(node)) ||
           (crm_is(policy, "conditional") && crm_is(mode, "reboot"));
}

static bool is_held(const struct crm_node *node)
{
    return node->view->lock != NULL && !node->view->lock->fenced;
}

uint64_t crm_takeover_wait(const Atoll__Ha__V1__NodeLock *lock, uint32_t tick_ms)
{
    const struct atl_ha_times times = atl_ha_times_of(tick_ms);
    uint64_t promised = atl_ha_lease_wait(lock->feed_horizon_ms, lock->watchdog_ms, lock->margin_ms);
    return promised > times.lease_wait_ms ? promised : times.lease_wait_ms;
}

/* True if the lock has been unchanged for so long that the watchdog must have reset its holder. */
static bool is_expired(const struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeLock *lock = node->view->lock;
    uint64_t wait = crm_takeover_wait(lock, round->times.renew_ms);
    return node->view->has_unchanged_ms && node->view->unchanged_ms >= wait;
}

/*
 * True if a guest may still run after the lock has expired. That is so if the node runs its guests without a
 * watchdog. It is also so if a guest was not started under the lock, and no heartbeat confirms an armed
 * watchdog.
 */
static bool guest_may_outlive_lock(const struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__Heartbeat *heartbeat = node->view->heartbeat;
    if (heartbeat != NULL && heartbeat->unwatched)
        return !node->view->removed;
    if (heartbeat != NULL && heartbeat->armed && heartbeat->incarnation == node->view->lock->incarnation)
        return false;
    for (size_t i = 0; i < round->guest_count; i++) {
        const struct crm_guest *guest = &round->guest[i];
        if (guest->record != NULL && guest->at == (int)(node - round->node) &&
            (guest->record->runs_unlocked || guest->state == CRM_FREEZE))
            return true;
    }
    return false;
}

static enum crm_recovery_reason recovery_reason_of(const struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeView *view = node->view;
    bool off = view->removed || (view->power_off && !view->member);
    if (view->lock != NULL && view->lock->fenced)
        return CRM_RECOVERY_REASON_FENCED;
    if (crm_is(round->arm, "disarmed"))
        return CRM_RECOVERY_REASON_NONE;
    if (view->lock != NULL &&
        (view->power_off || (is_expired(round, node) && !guest_may_outlive_lock(round, node))))
        return CRM_RECOVERY_REASON_TAKEOVER;
    if (view->lock != NULL)
        return CRM_RECOVERY_REASON_NONE;
    if (off)
        return CRM_RECOVERY_REASON_OFF;
    bool releases_guests = is_shutting_down(node) && !node->freezes && !node->is_draining;
    return !view->member || node->silent || releases_guests ? CRM_RECOVERY_REASON_FREE
                                                            : CRM_RECOVERY_REASON_NONE;
}

static bool is_silent(const struct crm_round *round, const struct crm_node *node)
{
    return is_held(node) && node->view->has_unchanged_ms &&
           node->view->unchanged_ms >= round->times.manager_wait_ms;
}

static const char *state_of(const struct crm_round *round, const struct crm_node *node)
{
    if (node->recovery_reason == CRM_RECOVERY_REASON_TAKEOVER ||
        node->recovery_reason == CRM_RECOVERY_REASON_FENCED)
        return "fence";
    if (node->view->removed)
        return "gone";
    if (!node->view->member || is_silent(round, node))
        return "unknown";
    return node->is_draining ? "maintenance" : "online";
}

static const char *why_unavailable(const struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeView *view = node->view;
    if (node->recovery_reason == CRM_RECOVERY_REASON_TAKEOVER ||
        node->recovery_reason == CRM_RECOVERY_REASON_FENCED)
        return "the node is fenced";
    if (view->removed)
        return "the node was removed from the cluster";
    if (!view->member)
        return "the node is offline";
    if (is_silent(round, node))
        return "the node is not renewing its lock";
    if (node->maintenance)
        return "the node is in maintenance";
    if (is_shutting_down(node))
        return "the node is shutting down";
    if (view->report == NULL)
        return "its ha-lrm has not reported yet";
    if (node->silent)
        return "its ha-lrm has stopped reporting";
    if (!crm_is(view->report->mode, "active") && view->report->mode != NULL)
        return "its ha-lrm is not active";
    if (view->report->watchdog != NULL)
        return atl_arena_format(round->arena, "the node has no watchdog: %s", view->report->watchdog);
    return NULL;
}

bool crm_node_is_back(const struct crm_node *node)
{
    return crm_is(node->state, "online") || crm_is(node->state, "maintenance");
}

bool crm_node_accepts_orders(const struct crm_node *node)
{
    const Atoll__Ha__V1__LrmReport *report = node->view->report;
    const char *mode = report == NULL ? NULL : report->mode;
    return crm_node_is_back(node) && (mode == NULL || crm_is(mode, "active") || crm_is(mode, "maintenance"));
}

static void evaluate_node(struct crm_round *round, struct crm_node *node)
{
    const Atoll__Ha__V1__NodeView *view = node->view;
    uint64_t silent_ms = (uint64_t)SILENT_TICKS * round->times.renew_ms;
    node->silent = view->lock == NULL &&
                   (view->report == NULL || (view->has_report_age_ms && view->report_age_ms >= silent_ms));
    node->freezes = does_freeze(round, node);
    node->is_draining = node->maintenance || (is_shutting_down(node) && crm_is(policy_of(round), "migrate"));
    node->recovery_reason = recovery_reason_of(round, node);
    node->state = state_of(round, node);
    node->why_not = why_unavailable(round, node);
    if (node->recovery_reason == CRM_RECOVERY_REASON_TAKEOVER)
        (void)crm_decide(round, NULL, node->name, "fence",
                         view->power_off ? "the fence agent reports that the node is off"
                                         : "its lock has not changed for %" PRIu64
                                           " ms, so its watchdog has reset the node",
                         view->unchanged_ms);
}

/* Requests a power fence as soon as the node may have stopped feeding its watchdog. */
static void plan_power_off(struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__NodeView *view = node->view;
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    bool late = is_held(node) && view->unchanged_ms >= round->times.feed_horizon_ms;
    if (!view->can_power_off || view->power_off || view->member || !crm_is(round->arm, "armed") ||
        !(late || node->needs_power_off))
        return;
    pb_ha_manager_plan_add_power_off(plan, round->arena, &round->power_capacity,
                                     atl_arena_strdup(round->arena, node->name));
}

bool crm_expects_power_off(const Atoll__Ha__V1__ManagerView *view)
{
    for (size_t i = 0; i < view->n_node; i++) {
        const Atoll__Ha__V1__NodeView *node = view->node[i];
        const Atoll__Ha__V1__NodeLock *lock = node->lock;
        if (!node->can_power_off || !node->member || lock == NULL || lock->fenced)
            continue;
        if (node->unchanged_ms >= lock->feed_horizon_ms / 2 &&
            node->unchanged_ms < atl_ha_lease_wait(lock->feed_horizon_ms, lock->watchdog_ms, lock->margin_ms))
            return true;
    }
    return false;
}

void crm_nodes_index(struct crm_round *round)
{
    for (size_t i = 0; i < round->node_count; i++)
        evaluate_node(round, &round->node[i]);
}

void crm_power_index(struct crm_round *round)
{
    for (size_t i = 0; i < round->node_count; i++)
        plan_power_off(round, &round->node[i]);
}
