/* Moves running resources: on request, or for maintenance, rules and failback. */
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/crm_internal.h"
#include "core/placement.h"

const char *crm_why_stays(const struct crm_round *round, const struct crm_guest *guest)
{
    if (guest->view->bound)
        return "the guest is bound to its node";
    if (guest->view->locked)
        return "the guest is locked";
    if (!guest->record->has_retry_after || crm_wall(round) >= guest->record->retry_after)
        return NULL;
    if (guest->record->move_failure == NULL)
        return "a move failed recently";
    return atl_arena_format(round->arena, "a move failed recently (%s)%s", guest->record->move_failure,
                            crm_is(guest->view->type, "vm") ? "; `atoll ha relocate` moves it with a restart"
                                                            : "");
}

void crm_order_move(struct crm_round *round, struct crm_guest *guest, enum crm_state state, int target,
                    const char *why)
{
    guest->record->target = atl_arena_strdup(round->arena, round->node[target].name);
    crm_load_add(&round->node[target], &guest->demand);
    crm_plan_node(round, guest, target);
    crm_order(round, guest, state, "%s", why);
}

/* Containers cannot migrate live. */
static enum crm_state live_move(const struct crm_guest *guest)
{
    return crm_is(guest->view->type, "vm") ? CRM_MIGRATE : CRM_RELOCATE;
}

/* --- positive affinity sets move together --- */

size_t crm_affinity_peers(const struct crm_round *round, const struct crm_guest *guest)
{
    return guest->together == CRM_NOWHERE ? 1 : round->rules.together[guest->together].count;
}

static struct crm_guest *affinity_peer(struct crm_round *round, const struct crm_guest *guest, size_t index)
{
    const struct crm_set *set =
        guest->together == CRM_NOWHERE ? NULL : &round->rules.together[guest->together];
    return &round->guest[set == NULL ? (int)(guest - round->guest) : set->member[index]];
}

/* A start has failed, and the next one is not yet ordered. */
static bool waits_for_start(const struct crm_guest *guest)
{
    return guest->state == CRM_REQUEST_START && guest->record != NULL && guest->record->has_next_try;
}

static bool is_in_transition(const struct crm_guest *guest)
{
    return guest->record == NULL || guest->recovered ||
           (guest->state == CRM_REQUEST_START && !waits_for_start(guest)) || crm_is_move(guest->state);
}

bool crm_is_first_of_set(struct crm_round *round, const struct crm_guest *guest)
{
    for (size_t i = 0; i < crm_affinity_peers(round, guest); i++) {
        const struct crm_guest *other = affinity_peer(round, guest, i);
        bool rests = other->record == NULL || other->state == CRM_STOPPED || other->state == CRM_ERROR ||
                     other->state == CRM_IGNORED || other->state == CRM_FREEZE;
        if (other != guest && (other->view->running || !rests))
            return false;
    }
    return true;
}

/* True if the guest is on the target node or moving to it. */
static bool is_bound_for(const struct crm_guest *guest, int target)
{
    return guest->at == target || (crm_is_move(guest->state) && guest->planned_node == target);
}

bool crm_is_set_in_transition(struct crm_round *round, const struct crm_guest *guest, int target)
{
    for (size_t i = 0; i < crm_affinity_peers(round, guest); i++) {
        const struct crm_guest *other = affinity_peer(round, guest, i);
        if (other != guest && !is_bound_for(other, target) && is_in_transition(other))
            return true;
    }
    return false;
}

const char *crm_why_set_stays(struct crm_round *round, const struct crm_guest *guest, int target)
{
    for (size_t i = 0; i < crm_affinity_peers(round, guest); i++) {
        const struct crm_guest *other = affinity_peer(round, guest, i);
        if (other == guest || is_bound_for(other, target))
            continue;
        if (is_in_transition(other))
            return atl_arena_format(round->arena, "%s is starting or moving", other->sid);
        if (other->state == CRM_STARTED && crm_why_stays(round, other) != NULL)
            return atl_arena_format(round->arena, "%s: %s", other->sid, crm_why_stays(round, other));
    }
    return NULL;
}

static void move_affinity_set(struct crm_round *round, struct crm_guest *guest, int target, const char *why)
{
    for (size_t i = 0; i < crm_affinity_peers(round, guest); i++) {
        struct crm_guest *other = affinity_peer(round, guest, i);
        bool waits = waits_for_start(other);
        if (other->at == target || other->at == CRM_NOWHERE || (other->state != CRM_STARTED && !waits))
            continue;
        crm_order_move(round, other, waits ? CRM_RELOCATE : live_move(other), target,
                       other == guest
                           ? why
                           : atl_arena_format(round->arena, "moves together with %s: %s", guest->sid, why));
    }
}

void crm_order_set_move(struct crm_round *round, struct crm_guest *guest, enum crm_state state, int target,
                        const char *why)
{
    crm_order_move(round, guest, state, target, why);
    move_affinity_set(round, guest, target, why);
}

/* --- moves that the manager initiates --- */

void crm_set_reason(struct crm_round *round, struct crm_guest *guest, const char *why)
{
    if (crm_is(guest->record->why, why))
        return;
    guest->record->why = atl_arena_strdup(round->arena, why);
    guest->record->has_why_is_failure = guest->record->why_is_failure = false;
    guest->changed = true;
}

/* A node with a replica needs no full copy, and the job then protects the guest as before. */
static struct crm_choice place_away(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_placement_options options = {.avoid = guest->at, .only = CRM_NOWHERE};
    const struct crm_choice best = crm_place_reachable(round, guest, &options);
    if (best.node == CRM_NOWHERE || guest->view->disks_on == NULL)
        return best;
    options.disks = options.missed = true;
    const struct crm_choice near = crm_place(round, guest, &options);
    const bool is_as_good = near.node != CRM_NOWHERE && crm_placement_class(round, guest, near.node) >=
                                                            crm_placement_class(round, guest, best.node);
    return is_as_good ? near : best;
}

static bool leave_node(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_node *node = &round->node[guest->at];
    if (!node->is_draining)
        return false;
    const char *stays = crm_why_stays(round, guest);
    const struct crm_choice choice =
        stays == NULL ? place_away(round, guest) : (struct crm_choice){.node = CRM_NOWHERE, .why = stays};
    if (choice.node == CRM_NOWHERE) {
        crm_set_reason(
            round, guest,
            atl_arena_format(round->arena, "cannot move the guest off %s: %s", node->name, choice.why));
        return true;
    }
    if (guest->record->failback_node == NULL && guest->failback)
        guest->record->failback_node = atl_arena_strdup(round->arena, node->name);
    crm_save_alternatives(guest, &choice);
    crm_order_move(round, guest, guest->state == CRM_STARTED ? live_move(guest) : CRM_RELOCATE, choice.node,
                   atl_arena_format(round->arena, "draining %s: %s", node->name, choice.why));
    return true;
}

/* This is much cheaper than a placement, which most guests do not need in most rounds. */
static bool prefers_another_node(const struct crm_round *round, const struct crm_guest *guest)
{
    if (guest->node_rule == CRM_NOWHERE && guest->together == CRM_NOWHERE)
        return false;
    int here = crm_placement_class(round, guest, guest->at);
    for (size_t i = 0; i < round->node_count; i++)
        if (crm_placement_class(round, guest, (int)i) > here)
            return true;
    return false;
}

/* Moves the guest if its rules forbid its current node or prefer another one. */
static bool obey_rules(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_placement_options here = {.avoid = CRM_NOWHERE, .only = guest->at};
    bool has_rules =
        guest->node_rule != CRM_NOWHERE || guest->together != CRM_NOWHERE || guest->apart_count > 0;
    if (!has_rules || crm_why_stays(round, guest) != NULL)
        return false;
    const char *against = crm_placement_against(round, guest, guest->at, &here);
    if (against == NULL && (!guest->failback || !prefers_another_node(round, guest)))
        return false;
    struct crm_placement_options any = {.avoid = CRM_NOWHERE, .only = CRM_NOWHERE};
    struct crm_choice choice = crm_place_reachable(round, guest, &any);
    bool alone = choice.node != CRM_NOWHERE && choice.node != guest->at;
    if (!alone) { /* its affinity set may hold it here: try moving the whole set */
        any.whole = true;
        choice = crm_place(round, guest, &any);
    }
    if (choice.node == CRM_NOWHERE || choice.node == guest->at)
        return false;
    if (against == NULL &&
        crm_placement_class(round, guest, choice.node) <= crm_placement_class(round, guest, guest->at))
        return false;
    if (any.whole && crm_why_set_stays(round, guest, choice.node) != NULL)
        return false;
    const char *why =
        atl_arena_format(round->arena, "%s: %s", against ?: "its rule prefers another node", choice.why);
    crm_save_alternatives(guest, &choice);
    if (any.whole)
        move_affinity_set(round, guest, choice.node, why);
    else
        crm_order_move(round, guest, live_move(guest), choice.node, why);
    return true;
}

/* The guest keeps its failback node until it is there, or until its last try begins. */
static void count_failback_try(Atoll__Ha__V1__ResourceRecord *record)
{
    constexpr int FAILBACK_TRIES = 3;
    for (size_t i = 0; i < record->n_missed; i++)
        if (crm_is(record->missed[i], record->failback_node))
            pb_ha_resource_record_set_missed_rounds(record, record->missed_rounds + 1);
    if (record->missed_rounds + 1 >= FAILBACK_TRIES)
        record->failback_node = NULL;
}

static bool fail_back(struct crm_round *round, struct crm_guest *guest)
{
    int failback_node = crm_find_node(round, guest->record->failback_node);
    const struct crm_placement_options options = {.avoid = CRM_NOWHERE, .whole = true, .only = CRM_NOWHERE};
    if (guest->record->failback_node == NULL)
        return false;
    bool better_here = failback_node != CRM_NOWHERE && crm_placement_class(round, guest, failback_node) <
                                                           crm_placement_class(round, guest, guest->at);
    if (failback_node == CRM_NOWHERE || failback_node == guest->at || better_here ||
        round->node[failback_node].view->removed) {
        guest->record->failback_node = NULL;
        guest->changed = true;
        return false;
    }
    if (round->node[failback_node].why_not != NULL || crm_why_stays(round, guest) != NULL ||
        crm_placement_against(round, guest, failback_node, &options) != NULL ||
        crm_why_set_stays(round, guest, failback_node) != NULL)
        return false;
    count_failback_try(guest->record);
    move_affinity_set(
        round, guest, failback_node,
        atl_arena_format(round->arena, "%s is back in service", round->node[failback_node].name));
    return true;
}

/* True if the guest waits to start on a node that is shutting down and no longer starts guests. */
static bool is_stranded(const struct crm_node *node, const struct crm_guest *guest)
{
    return guest->state == CRM_REQUEST_START && node->is_draining && crm_node_is_back(node) &&
           !crm_node_accepts_orders(node) && !guest->view->running;
}

void crm_moves(struct crm_round *round)
{
    if (!crm_is(round->arm, "armed"))
        return;
    for (size_t i = 0; i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        if (guest->record == NULL || guest->view->resource == NULL || guest->want != CRM_WANT_STARTED ||
            guest->recovered || guest->at == CRM_NOWHERE)
            continue;
        const struct crm_node *node = &round->node[guest->at];
        if (is_stranded(node, guest))
            (void)leave_node(round, guest);
        if (guest->state != CRM_STARTED)
            continue;
        if (!crm_node_is_back(node) || node->freezes || (node->why_not != NULL && !node->is_draining))
            continue;
        if (!leave_node(round, guest) && !obey_rules(round, guest))
            (void)fail_back(round, guest);
    }
}

/* --- requests --- */

static void reject_request(struct crm_round *round, size_t index, const char *why)
{
    const Atoll__Ha__V1__Request *request = round->request[index]->request;
    round->request_done[index] = true;
    (void)crm_decide(round, request->sid, request->node,
                     atl_arena_format(round->arena, "reject a request (%s)", request->kind), "%s", why);
}

/* The task that waits for the move reads the reason from the record. */
static void reject_move(struct crm_round *round, struct crm_guest *guest, const char *why)
{
    reject_request(round, (size_t)guest->request, why);
    guest->record->move_failure = atl_arena_strdup(round->arena, why);
    guest->changed = true;
}

static void request_move(struct crm_round *round, struct crm_guest *guest,
                         const Atoll__Ha__V1__Request *request)
{
    size_t index = (size_t)guest->request;
    int target = crm_find_node(round, request->node);
    const struct crm_placement_options options = {.avoid = CRM_NOWHERE, .whole = true, .only = CRM_NOWHERE};
    bool fails = guest->record->has_next_try && !guest->view->running; /* it may start on the target */
    bool rests = guest->state == CRM_STOPPED || fails;
    if (target == CRM_NOWHERE) {
        reject_move(round, guest, "no such node");
        return;
    }
    if ((guest->state == CRM_ERROR && !fails) || guest->state == CRM_IGNORED || guest->state == CRM_FENCE ||
        guest->state == CRM_RECOVERY || guest->state == CRM_FREEZE) {
        reject_move(
            round, guest,
            atl_arena_format(round->arena, "the resource is in state '%s'", crm_state_text(guest->state)));
        return;
    }
    if (guest->state != CRM_STARTED && !rests)
        return;                /* wait until the current order has finished */
    if (guest->view->locked) { /* the lock may last for hours, and a move would then surprise the user */
        reject_move(round, guest, "the guest is locked");
        return;
    }
    const char *against = guest->at == target ? "the guest is already on that node"
                                              : crm_placement_against(round, guest, target, &options);
    if (against != NULL) {
        reject_move(round, guest, against);
        return;
    }
    if (crm_why_set_stays(round, guest, target) != NULL)
        return;
    const char *why = atl_arena_format(round->arena, "requested by %s", request->user ?: "a user");
    round->request_done[index] = true;
    guest->record->failback_node = NULL;
    guest->record->n_missed = 0;
    guest->record->move_failure = NULL;
    if (rests || crm_is(request->kind, "relocate"))
        crm_order_move(round, guest, CRM_RELOCATE, target, why);
    if (!rests)
        move_affinity_set(round, guest, target, why);
}

/* The configuration already has the requested state; the request adds the timeout. */
static void request_stop(struct crm_round *round, struct crm_guest *guest,
                         const Atoll__Ha__V1__Request *request)
{
    size_t index = (size_t)guest->request;
    bool should_stop = guest->want == CRM_WANT_STOPPED || guest->want == CRM_WANT_DISABLED;
    if (!should_stop) {
        reject_request(round, index, "the configured state is neither stopped nor disabled");
        return;
    }
    if (guest->state == CRM_STOPPED || guest->state == CRM_ERROR || guest->state == CRM_IGNORED) {
        reject_request(round, index, "the guest is not running");
        return;
    }
    if (guest->state != CRM_REQUEST_STOP)
        return;
    round->request_done[index] = true;
    pb_ha_resource_record_set_timeout_s(guest->record, request->timeout_s);
    guest->record->has_spare = guest->record->spare = request->spare;
    crm_order(round, guest, CRM_REQUEST_STOP, "requested by %s, timeout %u s", request->user ?: "a user",
              request->timeout_s);
}

/* Retries a failed start in the next round. */
static void request_start(struct crm_round *round, struct crm_guest *guest)
{
    round->request_done[guest->request] = true;
    if (!guest->record->has_next_try)
        return;
    guest->record->next_try = crm_wall(round);
    guest->changed = true;
}

/* Only the latest request for each resource counts. */
static void assign_request(struct crm_round *round, size_t index)
{
    const Atoll__Ha__V1__Request *request = round->request[index]->request;
    bool known = crm_is(request->kind, "start") || crm_is(request->kind, "migrate") ||
                 crm_is(request->kind, "relocate") || crm_is(request->kind, "stop");
    int found = crm_find_sid(round, request->sid);
    if (!known) {
        reject_request(round, index, "unknown kind of request");
    } else if (found == CRM_NOWHERE || round->guest[found].view->resource == NULL) {
        reject_request(round, index, "no such resource");
    } else {
        if (round->guest[found].request != CRM_NOWHERE)
            reject_request(round, (size_t)round->guest[found].request, "a newer request replaces it");
        round->guest[found].request = (int)index;
    }
}

void crm_resource_requests(struct crm_round *round)
{
    for (size_t i = 0; i < round->view->n_request; i++) {
        if (round->request_done[i])
            continue;
        if (crm_is(round->arm, "armed"))
            assign_request(round, i);
        else /* an old request would surprise the user after arming */
            reject_request(round, i, "high availability is disarmed");
    }
    for (size_t i = 0; i < round->guest_count && round->view->n_request > 0; i++) {
        struct crm_guest *guest = &round->guest[i];
        if (guest->request == CRM_NOWHERE || guest->record == NULL || guest->recovered ||
            guest->at == CRM_NOWHERE)
            continue;
        const Atoll__Ha__V1__Request *request = round->request[guest->request]->request;
        if (crm_is(request->kind, "start"))
            request_start(round, guest);
        else if (crm_is(request->kind, "stop"))
            request_stop(round, guest, request);
        else if (crm_is(guest->record->node, round->node[guest->at].name))
            request_move(round, guest, request);
    }
}
