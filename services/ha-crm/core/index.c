/* Builds the manager's working copy of the view: sorted, with indexes instead of names. */
#include <stdlib.h>
#include <string.h>

#include "core/crm_internal.h"
#include "pure/base/array.h"

static const char *const state_texts[CRM_STATES] = {
    "request_start", "request_start_balance",
    "started",       "request_stop",
    "stopped",       "migrate",
    "relocate",      "freeze",
    "fence",         "recovery",
    "error",         "ignored",
};

const char *crm_state_text(enum crm_state state)
{
    atl_assert(state < CRM_STATES);
    return state_texts[state];
}

bool crm_is_move(enum crm_state state)
{
    return state == CRM_MIGRATE || state == CRM_RELOCATE || state == CRM_REQUEST_START_BALANCE;
}

int crm_target(const struct crm_round *round, const struct crm_guest *guest)
{
    return guest->record != NULL && crm_is_move(guest->state) ? crm_find_node(round, guest->record->target)
                                                              : CRM_NOWHERE;
}

/* Returns the fallback for a state that only a newer manager knows. */
static enum crm_state state_from_text(const char *text, enum crm_state fallback)
{
    for (int i = 0; i < CRM_STATES; i++)
        if (strcmp(state_texts[i], text) == 0)
            return (enum crm_state)i;
    return fallback;
}

static enum crm_want want_of(const Atoll__Ha__V1__Resource *resource)
{
    if (crm_is(resource->state, "stopped"))
        return CRM_WANT_STOPPED;
    if (crm_is(resource->state, "disabled"))
        return CRM_WANT_DISABLED;
    return crm_is(resource->state, "ignored") ? CRM_WANT_IGNORED : CRM_WANT_STARTED;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct crm_node *)a)->name, ((const struct crm_node *)b)->name);
}

static void index_nodes(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    round->node = atl_arena_array(round->arena, struct crm_node, view->n_node + 1);
    for (size_t i = 0; i < view->n_node; i++)
        round->node[i] = (struct crm_node){.view = view->node[i],
                                           .name = view->node[i]->name,
                                           .first_recovered = CRM_NOWHERE,
                                           .last_recovered = CRM_NOWHERE};
    qsort(round->node, view->n_node, sizeof *round->node, by_name);
    for (size_t i = 0; i < view->n_node; i++)
        if (round->node_count == 0 || by_name(&round->node[i], &round->node[round->node_count - 1]) != 0)
            round->node[round->node_count++] = round->node[i];
    round->node_names = crm_names_make(round->node_count, round->arena);
    for (size_t i = 0; i < round->node_count; i++)
        crm_names_add(&round->node_names, round->node[i].name, (int)i);
}

int crm_find_node(const struct crm_round *round, const char *name)
{
    return crm_names_find(&round->node_names, name);
}

static int by_vmid(const void *a, const void *b)
{
    uint32_t one = ((const struct crm_guest *)a)->view->vmid;
    uint32_t other = ((const struct crm_guest *)b)->view->vmid;
    return ATL_COMPARE(one, other);
}

int crm_find_sid(const struct crm_round *round, const char *sid)
{
    return crm_names_find(&round->sids, sid);
}

/* A resource has the same text already, and a copy costs much less than formatting. */
static const char *sid_of(const Atoll__Ha__V1__GuestView *view, struct atl_arena *arena)
{
    if (view->resource != NULL && view->resource->sid != NULL)
        return atl_arena_strdup(arena, view->resource->sid);
    return atl_arena_format(arena, "%s:%" PRIu32, view->type, view->vmid);
}

static struct crm_guest index_guest(struct crm_round *round, const Atoll__Ha__V1__GuestView *view)
{
    struct crm_guest guest = {.view = view,
                              .at = crm_find_node(round, view->node),
                              .planned_node = CRM_NOWHERE,
                              .leaving = CRM_NOWHERE,
                              .move_to = CRM_NOWHERE,
                              .next_recovered = CRM_NOWHERE,
                              .request = CRM_NOWHERE,
                              .node_rule = CRM_NOWHERE,
                              .together = CRM_NOWHERE,
                              .failback = true};
    if (view->resource == NULL && view->service == NULL)
        return guest;
    guest.sid = sid_of(view, round->arena);
    guest.want = CRM_WANT_IGNORED;
    if (view->resource != NULL) {
        guest.want = want_of(view->resource);
        guest.failback = !view->resource->has_failback || view->resource->failback;
    }
    if (view->service != NULL) {
        guest.record = atl_arena_copy(round->arena, view->service, sizeof *view->service);
        guest.state = state_from_text(view->service->state, crm_desired_state(&guest));
    }
    return guest;
}

static void index_guests(struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    struct crm_guest *guests = atl_arena_array(round->arena, struct crm_guest, view->n_guest + 1);
    bool sorted = true;
    for (size_t i = 0; i < view->n_guest; i++) {
        guests[i] = index_guest(round, view->guest[i]);
        sorted = sorted && (i == 0 || by_vmid(&guests[i - 1], &guests[i]) < 0);
    }
    round->guest = guests;
    round->guest_count = view->n_guest;
    if (sorted)
        return;
    qsort(guests, view->n_guest, sizeof *guests, by_vmid);
    round->guest_count = 0;
    for (size_t i = 0; i < view->n_guest; i++)
        if (round->guest_count == 0 || by_vmid(&guests[i], &guests[round->guest_count - 1]) != 0)
            guests[round->guest_count++] = guests[i];
}

static void index_sids(struct crm_round *round)
{
    round->sids = crm_names_make(round->guest_count, round->arena);
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].sid != NULL)
            crm_names_add(&round->sids, round->guest[i].sid, (int)i);
}

static enum crm_outcome outcome_from_text(const char *text)
{
    if (crm_is(text, "done"))
        return CRM_DONE;
    if (crm_is(text, "failed"))
        return CRM_FAILED;
    return crm_is(text, "refused") ? CRM_REFUSED : CRM_NO_OUTCOME;
}

/* True if a watchdog would stop the node's guests. A single node may lack one and gain peers later. */
static bool is_watched(const struct crm_node *node)
{
    const Atoll__Ha__V1__Heartbeat *heartbeat = node->view->heartbeat;
    return heartbeat != NULL && heartbeat->armed;
}

/* After a successful order: true if the guest is stopped, or runs under a lock that its node still holds. */
static bool lock_covers_guest(const struct crm_node *node, const struct crm_guest *guest)
{
    const Atoll__Ha__V1__NodeLock *lock = node->view->lock;
    if (!crm_is(guest->record->state, crm_state_text(guest->state)))
        return false;
    if (guest->state == CRM_REQUEST_STOP || guest->state == CRM_STOPPED)
        return true;
    return (guest->state == CRM_REQUEST_START || guest->state == CRM_STARTED) && lock != NULL &&
           !lock->fenced && lock->incarnation == node->view->report->incarnation && is_watched(node);
}

/* Applies the results that ha-lrm reported for the current orders. */
static void apply_results(struct crm_round *round, const struct crm_node *node)
{
    const Atoll__Ha__V1__LrmReport *report = node->view->report;
    for (size_t i = 0; report != NULL && i < report->n_result; i++) {
        const Atoll__Ha__V1__JobResult *result = report->result[i];
        int found = crm_find_sid(round, result->sid);
        struct crm_guest *guest = found == CRM_NOWHERE ? NULL : &round->guest[found];
        if (guest == NULL || guest->record == NULL || guest->record->command != result->command ||
            !crm_is(guest->record->node, node->name))
            continue;
        guest->outcome = outcome_from_text(result->outcome);
        guest->error = result->error;
        bool runs =
            guest->outcome == CRM_DONE && (guest->state == CRM_REQUEST_START || guest->state == CRM_STARTED);
        if (runs && !guest->record->runs_unlocked && !is_watched(node)) {
            guest->record->has_runs_unlocked = guest->record->runs_unlocked = 1;
            guest->changed = true;
        }
        bool answered = guest->outcome == CRM_DONE && lock_covers_guest(node, guest);
        if (guest->record->runs_unlocked && (answered || result->stopped)) {
            guest->record->has_runs_unlocked = guest->record->runs_unlocked = 0;
            guest->changed = true;
        }
    }
}

void crm_build_index(struct crm_round *round)
{
    index_nodes(round);
    index_guests(round);
    index_sids(round);
    for (size_t i = 0; i < round->node_count; i++)
        apply_results(round, &round->node[i]);
}
