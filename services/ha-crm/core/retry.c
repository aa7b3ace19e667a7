/*
 * Decides when and on which node a failed start is retried.
 *
 * The delay doubles after each failure, up to a minute. max_restart and max_relocate determine when the state
 * becomes "error". Attempts then continue once a minute, on each node in turn, until the guest runs or is
 * disabled.
 */
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/crm_internal.h"
#include "core/placement.h"
#include "pure/base/backoff.h"
#include "pure/base/text.h"

constexpr int WAIT_MAX_S = 58; /* about a minute, including the round and the start */
constexpr int AFFINITY_PEERS_TRIES =
    30; /* an affinity set tries all nodes again after this many failed starts */

static uint32_t or_one(bool given, uint32_t value)
{
    return given ? value : 1;
}

bool crm_is_due(const struct crm_round *round, const struct crm_guest *guest)
{
    int64_t remaining_s = guest->record->next_try - crm_wall(round);
    return !guest->record->has_next_try || remaining_s <= 0 ||
           remaining_s > WAIT_MAX_S; /* a clock was set back */
}

void crm_forget_tries(struct crm_guest *guest)
{
    Atoll__Ha__V1__ResourceRecord *record = guest->record;
    record->has_failed_starts = record->has_relocations = record->has_tries = 0;
    record->failed_starts = record->relocations = record->tries = 0;
    record->has_next_try = record->has_failing = record->failing = 0;
    record->failure = NULL;
    record->n_tried = 0;
}

/* True if this node gets no further attempt until all other nodes have been tried. */
static bool is_done_here(const struct crm_guest *guest)
{
    const Atoll__Ha__V1__Resource *resource = guest->view->resource;
    return guest->outcome == CRM_REFUSED || guest->record->failing ||
           guest->record->failed_starts >= or_one(resource->has_max_restart, resource->max_restart);
}

static int64_t wait_of(const Atoll__Ha__V1__ResourceRecord *record)
{
    return record->failing ? WAIT_MAX_S : atl_backoff(1, (int64_t)record->tries - 1, WAIT_MAX_S);
}

const char *crm_failure_reason(const struct crm_guest *guest)
{
    return guest->error != NULL && guest->error[0] != '\0' ? guest->error : "ha-lrm reported no reason";
}

void crm_start_failed(struct crm_round *round, struct crm_guest *guest)
{
    const Atoll__Ha__V1__Resource *resource = guest->view->resource;
    Atoll__Ha__V1__ResourceRecord *record = guest->record;
    const char *reason = crm_failure_reason(guest);
    bool done_here = is_done_here(guest);
    if (done_here)
        crm_add_name(round, &record->tried, &record->n_tried, round->node[guest->at].name);
    if (done_here && record->relocations >= or_one(resource->has_max_relocate, resource->max_relocate))
        pb_ha_resource_record_set_failing(record, true);
    pb_ha_resource_record_set_tries(record, record->tries + 1);
    pb_ha_resource_record_set_next_try(record, crm_wall(round) + wait_of(record));
    record->failure = atl_arena_strdup(round->arena, reason);
    if (record->failing) {
        crm_plan_node(round, guest, CRM_NOWHERE);
        crm_set_state(round, guest, CRM_ERROR, "start failed on %s: %s; retrying in a minute", record->node,
                      reason);
    } else {
        crm_set_state(round, guest, CRM_REQUEST_START, "start failed on %s: %s; retrying in %d s",
                      record->node, reason, (int)wait_of(record));
    }
}

/* --- the next attempt --- */

static const char *failure_of(const struct crm_guest *guest)
{
    return guest->record->failure ?: "the resource was in state error";
}

static void retry_here(struct crm_round *round, struct crm_guest *guest)
{
    pb_ha_resource_record_set_failed_starts(guest->record, guest->record->failed_starts + 1);
    crm_plan_node(round, guest, guest->at);
    crm_order(round, guest, CRM_REQUEST_START, "start failed: %s; attempt %u", failure_of(guest),
              guest->record->tries + 1);
}

static bool was_tried_here(const struct crm_guest *guest)
{
    return ATL_TEXTS_HAVE(guest->record->tried, guest->record->n_tried, guest->record->node);
}

/* Prefers the node where the guest last ran, and otherwise the best node not tried yet. */
static struct crm_choice next_node(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_placement_options options = {
        .avoid = guest->at, .tried = true, .missed = true, .disks = true, .only = CRM_NOWHERE};
    options.only = crm_find_node(round, guest->record->ran_on);
    if (options.only != CRM_NOWHERE && crm_placement_against(round, guest, options.only, &options) == NULL)
        return crm_place(round, guest, &options);
    options.only = CRM_NOWHERE;
    struct crm_choice choice = crm_place(round, guest, &options);
    if (choice.node != CRM_NOWHERE || crm_affinity_peers(round, guest) < 2)
        return choice;
    options.whole = true;
    return crm_place(round, guest, &options);
}

/*
 * Starts over after all nodes were tried. A guest with affinity peers does so rarely, because the peers would
 * have to move each time.
 */
static struct crm_choice restart_rotation(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_placement_options options = {.avoid = guest->at, .disks = true, .only = CRM_NOWHERE};
    if (crm_affinity_peers(round, guest) < 2 || guest->record->tries % AFFINITY_PEERS_TRIES == 0) {
        guest->record->n_tried = 0;
        guest->record->n_missed = 0;
    }
    return crm_place(round, guest, &options);
}

/*
 * Chooses the node for the next attempt; CRM_NOWHERE: the current one. Sets *ret_wait if it is too early to
 * decide.
 */
static struct crm_choice choose_retry_node(struct crm_round *round, struct crm_guest *guest, bool *ret_wait)
{
    struct crm_choice choice = next_node(round, guest);
    if (choice.node == CRM_NOWHERE)
        choice = restart_rotation(round, guest);
    if (choice.node == CRM_NOWHERE || crm_why_set_stays(round, guest, choice.node) == NULL)
        return choice;
    *ret_wait = crm_is_set_in_transition(round, guest, choice.node);
    choice.node = CRM_NOWHERE;
    return choice;
}

static void retry_elsewhere(struct crm_round *round, struct crm_guest *guest, const char *against_here)
{
    Atoll__Ha__V1__ResourceRecord *record = guest->record;
    bool wait = false;
    struct crm_choice choice = choose_retry_node(round, guest, &wait);
    if (wait)
        return;
    crm_save_alternatives(guest, &choice);
    if (choice.node == CRM_NOWHERE && against_here != NULL) {
        crm_set_reason(round, guest,
                       atl_arena_format(round->arena, "waiting for a suitable node: %s", against_here));
        return;
    }
    pb_ha_resource_record_set_relocations(record, record->relocations + 1);
    record->has_failed_starts = 0;
    record->failed_starts = 0;
    if (choice.node != CRM_NOWHERE) {
        crm_order_set_move(round, guest, CRM_RELOCATE, choice.node,
                           atl_arena_format(round->arena, "start failed on %s (%s): %s", record->node,
                                            failure_of(guest), choice.why));
        return;
    }
    crm_plan_node(round, guest, guest->at);
    crm_order(round, guest, CRM_REQUEST_START, "start failed: %s; no other node left to try",
              failure_of(guest));
}

void crm_try_again(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_placement_options here = {.avoid = CRM_NOWHERE, .only = guest->at};
    if (!crm_is_due(round, guest) || !crm_node_accepts_orders(&round->node[guest->at]))
        return;
    const char *against = crm_placement_against(round, guest, guest->at, &here);
    if (guest->view->running || (against == NULL && (guest->view->locked || !was_tried_here(guest))))
        retry_here(round, guest);
    else
        retry_elsewhere(round, guest, against);
}
