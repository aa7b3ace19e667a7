/* The state machine of a resource, driven by the requested state and the reports of ha-lrm. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/crm_internal.h"
#include "core/placement.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"

constexpr int RETRY_S = 15;
constexpr int REFUSED_RETRY_S = 120;
constexpr int MOVE_RETRY_MAX_S = 600;

/* --- changes of a record --- */

static void set_state(struct crm_round *round, struct crm_guest *guest, enum crm_state state, const char *why)
{
    Atoll__Ha__V1__ResourceRecord *record = guest->record;
    const char *before = guest->view->service == NULL ? "new" : record->state;
    guest->state = state;
    guest->changed = true;
    record->state = atl_arena_strdup(round->arena, crm_state_text(state));
    record->why = atl_arena_strdup(round->arena, why);
    record->has_why_is_failure = record->why_is_failure = false;
    record->has_since = round->view->has_wall;
    record->since = round->view->wall;
    Atoll__Ha__V1__Decision *decision =
        crm_decide(round, guest->sid, record->node,
                   atl_arena_format(round->arena, "%s -> %s", before, record->state), "%s", why);
    decision->n_alternative = record->n_alternative;
    decision->alternative = record->alternative;
}

void crm_set_state(struct crm_round *round, struct crm_guest *guest, enum crm_state state, const char *format,
                   ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    set_state(round, guest, state, text);
}

void crm_order(struct crm_round *round, struct crm_guest *guest, enum crm_state state, const char *format,
               ...)
{
    char text[512];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    guest->record->command++;
    guest->record->has_next_try = 0;
    guest->outcome = CRM_NO_OUTCOME;
    set_state(round, guest, state, text);
}

static void set_runs_unlocked(struct crm_guest *guest)
{
    pb_ha_resource_record_set_runs_unlocked(guest->record, true);
}

static void wait_before_retry(struct crm_round *round, struct crm_guest *guest, int64_t seconds)
{
    pb_ha_resource_record_set_retry_after(guest->record, crm_wall(round) + seconds);
}

static bool may_retry(const struct crm_round *round, const struct crm_guest *guest)
{
    return !guest->record->has_retry_after || crm_wall(round) >= guest->record->retry_after;
}

void crm_add_name(struct crm_round *round, char ***names, size_t *count, const char *name)
{
    for (size_t i = 0; i < *count; i++)
        if (strcmp((*names)[i], name) == 0)
            return;
    char **longer = atl_arena_array(round->arena, char *, *count + 1);
    if (*count > 0)
        memcpy(longer, *names, *count * sizeof *longer);
    longer[(*count)++] = atl_arena_strdup(round->arena, name);
    *names = longer;
}

enum crm_state crm_desired_state(const struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_IGNORED)
        return CRM_IGNORED;
    return guest->want == CRM_WANT_STARTED ? CRM_REQUEST_START : CRM_REQUEST_STOP;
}

static void move_count(int *on_node, int old, int next)
{
    if (old != CRM_NOWHERE)
        on_node[old]--;
    if (next != CRM_NOWHERE)
        on_node[next]++;
}

void crm_plan_node(struct crm_round *round, struct crm_guest *guest, int node)
{
    const struct crm_ruleset *rules = &round->rules;
    bool travels = node != CRM_NOWHERE && node != guest->at && !guest->recovered;
    int leaving = travels ? guest->at : CRM_NOWHERE;
    if (guest->together != CRM_NOWHERE)
        move_count(rules->together[guest->together].on_node, guest->planned_node, node);
    for (int i = 0; i < guest->apart_count; i++) {
        const struct crm_set *set = &rules->apart[rules->apart_of[guest->first_apart + i]];
        move_count(set->on_node, guest->planned_node, node);
        move_count(set->leaving, guest->leaving, leaving);
    }
    guest->planned_node = node;
    guest->leaving = leaving;
}

/* --- new resources and starts --- */

static void create_record(struct crm_round *round, struct crm_guest *guest)
{
    guest->record = pb_ha_resource_record_new(round->arena);
    guest->record->node = guest->view->node;
}

/* Where a stopped guest will start. */
struct start_plan {
    struct crm_choice choice; /* CRM_NOWHERE: on its current node */
    bool set;                 /* its affinity set moves there too */
    const char *wait;         /* why it cannot start yet, or NULL */
};

/* Why the node is unsuitable for the guest or, if it is the first of its set to start, for the whole set. */
static const char *why_cannot_start(struct crm_round *round, struct crm_guest *guest, int node)
{
    struct crm_placement_options options = {.avoid = CRM_NOWHERE, .tried = true, .disks = true, .only = node};
    const char *against = crm_placement_against(round, guest, node, &options);
    if (against != NULL || !crm_is_first_of_set(round, guest))
        return against;
    options.whole = true;
    return crm_placement_against(round, guest, node, &options);
}

/* Finds the best node for the guest alone or, failing that, for its whole affinity set. */
static struct start_plan find_node(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_placement_options any = {
        .avoid = CRM_NOWHERE, .tried = true, .disks = true, .only = CRM_NOWHERE};
    struct start_plan start_plan = {.choice = crm_place(round, guest, &any)};
    bool fits = start_plan.choice.node != CRM_NOWHERE &&
                why_cannot_start(round, guest, start_plan.choice.node) == NULL;
    if (fits || crm_affinity_peers(round, guest) < 2)
        return start_plan;
    any.whole = true;
    start_plan = (struct start_plan){.choice = crm_place(round, guest, &any), .set = true};
    if (start_plan.choice.node != CRM_NOWHERE)
        start_plan.wait = crm_why_set_stays(round, guest, start_plan.choice.node);
    return start_plan;
}

static struct start_plan plan_start(struct crm_round *round, struct crm_guest *guest)
{
    const Atoll__Ha__V1__Settings *settings = round->view->settings;
    struct start_plan start_plan = {.choice = {.node = CRM_NOWHERE}};
    bool balance = settings != NULL && settings->rebalance_on_start;
    const char *stays = crm_why_stays(round, guest);
    const char *against = guest->view->running ? NULL : why_cannot_start(round, guest, guest->at);
    if (guest->view->running || (against == NULL && (!balance || stays != NULL)))
        return start_plan;
    if (stays == NULL)
        start_plan = find_node(round, guest);
    if (start_plan.choice.node == CRM_NOWHERE && crm_placement_is_forbidden(round, guest, guest->at))
        start_plan.wait =
            stays == NULL ? against : atl_arena_format(round->arena, "%s, and %s", against, stays);
    return start_plan;
}

static void start_resource(struct crm_round *round, struct crm_guest *guest, const char *why)
{
    struct start_plan start_plan = plan_start(round, guest);
    const struct crm_choice *choice = &start_plan.choice;
    if (start_plan.wait != NULL) {
        const char *text = atl_arena_format(round->arena, "%s; waiting: %s", why, start_plan.wait);
        crm_plan_node(round, guest, CRM_NOWHERE);
        if (guest->state == CRM_STOPPED)
            crm_set_reason(round, guest, text);
        else
            crm_set_state(round, guest, CRM_STOPPED, "%s", text);
        return;
    }
    if (choice->node == CRM_NOWHERE || choice->node == guest->at) {
        crm_plan_node(round, guest, guest->at);
        crm_order(round, guest, CRM_REQUEST_START, "%s", why);
        return;
    }
    crm_save_alternatives(guest, choice);
    why = atl_arena_format(round->arena, "%s; starting on a better node: %s", why, choice->why);
    if (start_plan.set)
        crm_order_set_move(round, guest, CRM_REQUEST_START_BALANCE, choice->node, why);
    else
        crm_order_move(round, guest, CRM_REQUEST_START_BALANCE, choice->node, why);
}

static void follow_desired_state(struct crm_round *round, struct crm_guest *guest, const char *why)
{
    if (guest->want == CRM_WANT_STARTED)
        start_resource(round, guest, why);
    else
        crm_order(round, guest, crm_desired_state(guest), "%s", why);
}

static void add_resource(struct crm_round *round, struct crm_guest *guest)
{
    if (!crm_is(round->arm, "armed") || guest->at == CRM_NOWHERE ||
        !crm_node_accepts_orders(&round->node[guest->at]))
        return;
    create_record(round, guest);
    set_runs_unlocked(guest);
    follow_desired_state(round, guest, "added to high availability");
}

/* --- the guest's file has moved --- */

void crm_adopt(struct crm_round *round, struct crm_guest *guest)
{
    Atoll__Ha__V1__ResourceRecord *record = guest->record;
    const char *node = round->node[guest->at].name;
    if (crm_is(record->node, node))
        return;
    bool arrived = crm_is_move(guest->state) && crm_is(record->target, node);
    int source = crm_find_node(round, record->node);
    bool source_works = source != CRM_NOWHERE && crm_node_is_back(&round->node[source]);
    bool target_works = round->node[guest->at].recovery_reason == CRM_RECOVERY_REASON_NONE;
    if (arrived && guest->view->locked && guest->outcome == CRM_NO_OUTCOME && source_works && target_works)
        return; /* it is still being handed over */
    const char *why = atl_arena_format(
        round->arena, arrived ? "moved from %s" : "found on this node instead of %s", record->node);
    record->node = atl_arena_strdup(round->arena, node);
    record->target = NULL;
    record->n_missed = 0;
    record->has_missed_rounds = record->missed_rounds = 0;
    record->move_failure = NULL;
    set_runs_unlocked(guest);
    if (guest->planned_node != CRM_NOWHERE)
        crm_plan_node(round, guest, guest->at);
    if (guest->state == CRM_IGNORED || guest->state == CRM_ERROR || guest->state == CRM_FREEZE)
        crm_set_state(round, guest, guest->state, "%s", why);
    else
        crm_order(round, guest, crm_desired_state(guest), "%s", why);
}

/* --- one function for each state --- */

static void enter_error(struct crm_round *round, struct crm_guest *guest, const char *why)
{
    set_runs_unlocked(guest);
    guest->record->target = NULL;
    crm_plan_node(round, guest, CRM_NOWHERE);
    crm_set_state(round, guest, CRM_ERROR, "%s: %s", why, crm_failure_reason(guest));
}

/* Handles any requested state other than started. Returns false for started. */
static bool stop_or_ignore(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_STARTED)
        return false;
    if (guest->want == CRM_WANT_IGNORED) {
        set_runs_unlocked(guest);
        crm_plan_node(round, guest, CRM_NOWHERE);
        crm_set_state(round, guest, CRM_IGNORED, "requested state is ignored");
    } else {
        guest->record->has_timeout_s = guest->record->has_spare = guest->record->spare = 0;
        crm_order(round, guest, CRM_REQUEST_STOP, "requested state is %s",
                  guest->want == CRM_WANT_STOPPED ? "stopped" : "disabled");
    }
    return true;
}

/* A node without a watchdog starts no guests: relocate the guest, or wait until the node has one. */
static void wait_for_watchdog(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_node *node = &round->node[guest->at];
    const struct crm_placement_options options = {.avoid = guest->at, .disks = true, .only = CRM_NOWHERE};
    if (guest->view->running || node->view->report == NULL || node->view->report->watchdog == NULL)
        return;
    struct crm_choice choice = {.node = CRM_NOWHERE};
    if (crm_why_stays(round, guest) == NULL && crm_affinity_peers(round, guest) < 2)
        choice = crm_place(round, guest, &options);
    const char *why =
        atl_arena_format(round->arena, "%s has no watchdog: %s", node->name, node->view->report->watchdog);
    if (choice.node != CRM_NOWHERE)
        crm_order_move(round, guest, CRM_RELOCATE, choice.node, why);
    else
        crm_set_reason(round, guest, atl_arena_format(round->arena, "waiting: %s", why));
}

static void step_request_start(struct crm_round *round, struct crm_guest *guest)
{
    if (stop_or_ignore(round, guest))
        return;
    if (guest->outcome == CRM_DONE) {
        crm_forget_tries(guest);
        guest->record->ran_on = atl_arena_strdup(round->arena, round->node[guest->at].name);
        const char *why = guest->record->why ?: "start requested";
        crm_set_state(round, guest, CRM_STARTED, "%s%s", why,
                      guest->record->why_is_failure ? "" : ": the guest is running");
    } else if (guest->record->has_next_try) {
        crm_try_again(round, guest);
    } else if (guest->outcome != CRM_NO_OUTCOME) {
        crm_start_failed(round, guest);
    } else {
        wait_for_watchdog(round, guest);
    }
}

static void step_started(struct crm_round *round, struct crm_guest *guest)
{
    if (!stop_or_ignore(round, guest) && (guest->outcome == CRM_FAILED || guest->outcome == CRM_REFUSED))
        crm_start_failed(round, guest);
}

static void step_request_stop(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_STARTED && crm_node_accepts_orders(&round->node[guest->at])) {
        crm_plan_node(round, guest, guest->at);
        crm_order(round, guest, CRM_REQUEST_START, "requested state is started");
    } else if (guest->want == CRM_WANT_IGNORED) {
        (void)stop_or_ignore(round, guest);
    } else if (guest->outcome == CRM_DONE) {
        crm_forget_tries(guest);
        crm_plan_node(round, guest, CRM_NOWHERE);
        crm_set_state(round, guest, CRM_STOPPED, "requested state is %s",
                      guest->want == CRM_WANT_STOPPED ? "stopped" : "disabled");
    } else if (guest->outcome != CRM_NO_OUTCOME) {
        wait_before_retry(round, guest, RETRY_S);
        enter_error(round, guest, "stop failed");
    }
}

static void step_stopped(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_STARTED && crm_node_accepts_orders(&round->node[guest->at]))
        start_resource(round, guest, "requested state is started");
    else if (guest->want == CRM_WANT_IGNORED)
        (void)stop_or_ignore(round, guest);
}

static void step_move(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->outcome == CRM_NO_OUTCOME)
        return;
    const char *target = guest->record->target ?: "?";
    const uint32_t rounds = guest->record->missed_rounds;
    const int64_t first = guest->outcome == CRM_REFUSED ? REFUSED_RETRY_S : RETRY_S;
    wait_before_retry(round, guest, atl_backoff(first, rounds, MOVE_RETRY_MAX_S));
    guest->record->move_failure = atl_arena_strdup(round->arena, crm_failure_reason(guest));
    guest->record->target = NULL;
    crm_plan_node(round, guest, guest->at);
    crm_add_name(round, &guest->record->missed, &guest->record->n_missed, target);
    crm_order(round, guest, crm_desired_state(guest), "move to %s failed: %s", target,
              crm_failure_reason(guest));
    if (guest->state == CRM_REQUEST_START)
        pb_ha_resource_record_set_why_is_failure(guest->record, true);
}

static void step_freeze(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_node *node = &round->node[guest->at];
    bool frozen_by_arm = !crm_is(round->arm, "armed") && crm_is(round->mode, "freeze");
    if (frozen_by_arm || !crm_node_accepts_orders(node))
        return;
    set_runs_unlocked(guest);
    follow_desired_state(round, guest, "no longer frozen");
}

static void step_fence(struct crm_round *round, struct crm_guest *guest)
{
    if (crm_node_accepts_orders(&round->node[guest->at]))
        follow_desired_state(round, guest, "its node is back");
}

/* The guest's node is back, or the manager never had a recovery reason for it. */
static void step_recovery(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_DISABLED || guest->want == CRM_WANT_IGNORED) {
        (void)stop_or_ignore(round, guest);
        return;
    }
    if (!crm_node_accepts_orders(&round->node[guest->at]))
        return;
    const struct crm_placement_options here = {.avoid = CRM_NOWHERE, .only = guest->at};
    const struct crm_placement_options any = {.avoid = guest->at, .only = CRM_NOWHERE};
    if (crm_placement_against(round, guest, guest->at, &here) == NULL) {
        crm_plan_node(round, guest, guest->at);
        crm_order(round, guest, crm_desired_state(guest), "its node is back");
        return;
    }
    struct crm_choice choice = crm_place(round, guest, &any);
    if (choice.node == CRM_NOWHERE)
        return;
    crm_save_alternatives(guest, &choice);
    crm_order_move(round, guest, CRM_RELOCATE, choice.node, choice.why);
}

static void step_error(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->want == CRM_WANT_STARTED) {
        crm_try_again(round, guest);
        return;
    }
    bool stops = guest->want == CRM_WANT_STOPPED && !guest->record->failing; /* a stop failed */
    if ((guest->want != CRM_WANT_DISABLED && !stops) || !may_retry(round, guest))
        return;
    crm_forget_tries(guest);
    guest->record->has_retry_after = 0;
    crm_order(round, guest, CRM_REQUEST_STOP,
              stops ? "stop failed" : "disabling the resource clears its error");
}

static void step_ignored(struct crm_round *round, struct crm_guest *guest)
{
    bool ignored_by_arm = !crm_is(round->arm, "armed") && crm_is(round->mode, "ignore");
    if (guest->want == CRM_WANT_IGNORED || ignored_by_arm ||
        !crm_node_accepts_orders(&round->node[guest->at]))
        return;
    set_runs_unlocked(guest);
    follow_desired_state(round, guest, "no longer ignored");
}

static void (*const steps[CRM_STATES])(struct crm_round *, struct crm_guest *) = {
    [CRM_REQUEST_START] = step_request_start,
    [CRM_REQUEST_START_BALANCE] = step_move,
    [CRM_STARTED] = step_started,
    [CRM_REQUEST_STOP] = step_request_stop,
    [CRM_STOPPED] = step_stopped,
    [CRM_MIGRATE] = step_move,
    [CRM_RELOCATE] = step_move,
    [CRM_FREEZE] = step_freeze,
    [CRM_FENCE] = step_fence,
    [CRM_RECOVERY] = step_recovery,
    [CRM_ERROR] = step_error,
    [CRM_IGNORED] = step_ignored,
};

/* --- freezing, disarming --- */

static bool is_settled(enum crm_state state)
{
    return state == CRM_FREEZE || state == CRM_ERROR || state == CRM_IGNORED || crm_is_move(state);
}

/* Freezes or ignores the resource while ha-lrm restarts, its node is briefly down, or HA is disarming. */
static bool suspend_resource(struct crm_round *round, struct crm_guest *guest)
{
    bool disarms = crm_is(round->arm, "disarming");
    bool ignores = disarms && crm_is(round->mode, "ignore");
    bool freezes =
        (disarms && !ignores) || (round->node[guest->at].freezes && guest->want == CRM_WANT_STARTED);
    if (ignores && guest->state != CRM_IGNORED && !crm_is_move(guest->state)) {
        set_runs_unlocked(guest);
        crm_set_state(round, guest, CRM_IGNORED, "high availability is being disarmed");
        return true;
    }
    if (!freezes || is_settled(guest->state) ||
        (guest->state == CRM_STOPPED && guest->want != CRM_WANT_STARTED))
        return false;
    set_runs_unlocked(guest);
    crm_set_state(round, guest, CRM_FREEZE,
                  disarms ? "high availability is being disarmed"
                          : "ha-lrm on its node is stopping temporarily");
    return true;
}

static bool is_disarm_complete(const struct crm_round *round)
{
    for (size_t i = 0; i < round->node_count; i++)
        if (round->node[i].view->lock != NULL)
            return false;
    for (size_t i = 0; i < round->guest_count; i++) {
        const struct crm_guest *guest = &round->guest[i];
        if (guest->record != NULL && guest->view->resource != NULL && guest->state != CRM_STOPPED &&
            guest->state != CRM_FREEZE && guest->state != CRM_IGNORED && guest->state != CRM_ERROR)
            return false;
    }
    return true;
}

void crm_resources_step(struct crm_round *round)
{
    if (crm_is(round->arm, "disarmed"))
        return;
    for (size_t i = 0; i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        if (guest->recovered || guest->view->resource == NULL || guest->at == CRM_NOWHERE)
            continue;
        if (guest->record == NULL) {
            if (guest->sid != NULL)
                add_resource(round, guest);
            continue;
        }
        crm_adopt(round, guest);
        bool handed_over = !crm_is(guest->record->node, round->node[guest->at].name);
        if (!handed_over && !suspend_resource(round, guest))
            steps[guest->state](round, guest);
    }
    if (crm_is(round->arm, "disarming") && is_disarm_complete(round)) {
        round->arm = "disarmed";
        round->arm_changed = true;
        (void)crm_decide(round, NULL, NULL, "disarmed",
                         "all locks are released and all watchdogs are disarmed");
    }
}
