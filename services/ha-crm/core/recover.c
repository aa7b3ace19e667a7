/* Recovers the guests of lost nodes. node.c decides whether that is safe. */
#include "core/crm_internal.h"
#include "core/placement.h"

/*
 * Guests that fit into a takeover transaction along with the manager lock and the node's lock, heartbeat and
 * record. Each guest compares two files and changes two.
 */
constexpr int TAKEOVER_GUESTS_MAX = 47;

static void mark_recovered(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_node *node = &round->node[guest->at];
    int index = (int)(guest - round->guest);
    guest->recovered = true;
    guest->changed = true;
    node->recovered_count++;
    if (node->first_recovered == CRM_NOWHERE)
        node->first_recovered = index;
    else
        round->guest[node->last_recovered].next_recovered = index;
    node->last_recovered = index;
}

/* Failures on the old node do not count on the new one, unless all attempts were used up. */
static void forget_failures(struct crm_guest *guest)
{
    if (!guest->record->failing)
        crm_forget_tries(guest);
    guest->record->failback_node = NULL;
}

/* The guest is known not to run on its node. */
static void mark_not_running(struct crm_guest *guest)
{
    guest->record->has_runs_unlocked = guest->record->runs_unlocked = 0;
    guest->record->target = NULL;
}

static const char *why_unrecovered(const struct crm_round *round, const struct crm_guest *guest,
                                   const char *placement)
{
    if (guest->view->disks_cause != NULL)
        return guest->view->disks_cause;
    if (guest->view->disks_on == NULL)
        return placement;
    return atl_arena_format(round->arena, "its disks are on %s, which other nodes cannot access",
                            guest->view->disks_on);
}

static void recover_guest(struct crm_round *round, struct crm_guest *guest)
{
    const struct crm_node *from = &round->node[guest->at];
    struct crm_placement_options options = {.avoid = guest->at,
                                            .tried = from->silent || guest->record->failing,
                                            .disks = true,
                                            .only = CRM_NOWHERE};
    struct crm_choice choice = crm_place(round, guest, &options);
    if (choice.node == CRM_NOWHERE && guest->record->failing) { /* all were tried: start over */
        options.tried = false;
        guest->record->n_tried = 0;
        choice = crm_place(round, guest, &options);
    }
    if (choice.node == CRM_NOWHERE && guest->state == CRM_RECOVERY)
        return;
    mark_recovered(round, guest);
    mark_not_running(guest);
    crm_save_alternatives(guest, &choice);
    if (choice.node == CRM_NOWHERE) {
        crm_plan_node(round, guest, CRM_NOWHERE);
        crm_set_state(round, guest, CRM_RECOVERY, "%s is lost and the guest cannot be recovered: %s",
                      from->name, why_unrecovered(round, guest, choice.why));
        return;
    }
    const struct crm_node *to = &round->node[choice.node];
    if (!from->silent)
        forget_failures(guest);
    guest->move_to = choice.node;
    guest->record->node = atl_arena_strdup(round->arena, to->name);
    crm_load_add(&round->node[choice.node], &guest->demand);
    crm_plan_node(round, guest, choice.node);
    crm_order(round, guest, crm_desired_state(guest), "recovered from %s (%s): %s", from->name,
              from->why_not ?: "the node released its lock", choice.why);
}

/* The guest stays on its node and is recorded as stopped. */
static void mark_stopped(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->state == CRM_STOPPED)
        return;
    mark_recovered(round, guest);
    mark_not_running(guest);
    crm_plan_node(round, guest, CRM_NOWHERE);
    crm_set_state(round, guest, CRM_STOPPED, "%s is lost and the resource is disabled",
                  round->node[guest->at].name);
}

/* True if the guest is in error and its next attempt is not due. It gets a new node only at that attempt. */
static bool waits_for_retry(const struct crm_round *round, const struct crm_guest *guest)
{
    return guest->state == CRM_ERROR && guest->want == CRM_WANT_STARTED && !crm_is_due(round, guest);
}

/* The guest stays in error, but is now known not to run. */
static void leave_in_error(struct crm_round *round, struct crm_guest *guest)
{
    if (!guest->record->runs_unlocked)
        return;
    mark_recovered(round, guest);
    mark_not_running(guest);
}

/* The guest may still run: wait until its node is back or confirmed off. */
static void wait_for_proof(struct crm_round *round, struct crm_guest *guest)
{
    struct crm_node *node = &round->node[guest->at];
    bool runs = guest->state != CRM_FREEZE && guest->state != CRM_STOPPED && guest->want == CRM_WANT_STARTED;
    if (!runs || node->view->member)
        return;
    if (guest->state != CRM_FENCE)
        crm_set_state(round, guest, CRM_FENCE,
                      "%s is offline and may still run the guest without holding its lock", node->name);
    node->needs_power_off = true;
}

static void plan_recovery(struct crm_round *round, struct crm_guest *guest)
{
    if (guest->record == NULL || guest->view->resource == NULL || guest->at == CRM_NOWHERE)
        return;
    struct crm_node *node = &round->node[guest->at];
    if (node->recovery_reason == CRM_RECOVERY_REASON_NONE || guest->recovered)
        return;
    bool sure = node->recovery_reason != CRM_RECOVERY_REASON_FREE;
    bool untouched = guest->state == CRM_IGNORED || guest->want == CRM_WANT_IGNORED ||
                     (guest->state == CRM_ERROR && guest->want != CRM_WANT_STARTED) ||
                     (waits_for_retry(round, guest) && !sure) || (guest->state == CRM_FREEZE && !sure);
    if (untouched)
        return;
    if (node->recovery_reason == CRM_RECOVERY_REASON_TAKEOVER &&
        node->recovered_count >= TAKEOVER_GUESTS_MAX) {
        node->left_over = true;
        return;
    }
    crm_adopt(round, guest);
    if (waits_for_retry(round, guest))
        leave_in_error(round, guest);
    else if (guest->record->runs_unlocked && !sure)
        wait_for_proof(round, guest);
    else if (guest->want == CRM_WANT_DISABLED)
        mark_stopped(round, guest);
    else
        recover_guest(round, guest);
}

void crm_recover(struct crm_round *round)
{
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].want == CRM_WANT_STARTED)
            plan_recovery(round, &round->guest[i]);
    for (size_t i = 0; i < round->guest_count; i++)
        if (round->guest[i].want != CRM_WANT_STARTED)
            plan_recovery(round, &round->guest[i]);
}
