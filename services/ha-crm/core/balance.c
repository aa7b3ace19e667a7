/* Load balancing; see balance.h. */
#include "core/balance.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/state.msg.h"
#include "core/placement.h"

constexpr int MOVES_PER_HOUR = 6;
constexpr int ADVICE_MAX = 5;
constexpr int HOUR_S = 3600;
constexpr int COOLDOWN_S = 60;     /* pause between two moves, so that their effect can be measured */
constexpr int STEADY_S = 30;       /* how long the imbalance must last before a move */
constexpr int IMBALANCE_MIN = 150; /* excess of the fullest node over the average, in thousandths */
constexpr int LESS_MIN = 50;       /* the target's new score must be this much below the source's old score */
constexpr int COST_PER_GIB = 200;  /* cost of moving memory, in the unit of gain */
constexpr int GIB_SHIFT = 30;

struct option {
    struct crm_guest *guest;
    int target;
    int64_t gain;
    int before; /* scores of source and target */
    int after;
};

static bool is_recent(const struct crm_round *round, const Atoll__Ha__V1__Move *move)
{
    return move->time > crm_wall(round) - HOUR_S;
}

static size_t recent_count(const struct crm_round *round, uint32_t vmid)
{
    size_t count = 0;
    for (size_t i = 0; i < round->view->n_recent; i++)
        count +=
            is_recent(round, round->view->recent[i]) && (vmid == 0 || round->view->recent[i]->vmid == vmid);
    return count;
}

/* Returns the fullest available node, or CRM_NOWHERE if the load is even. */
static int find_fullest_node(const struct crm_round *round)
{
    int64_t sum = 0;
    int count = 0;
    int worst = CRM_NOWHERE;
    int most = 0;
    for (size_t i = 0; i < round->node_count; i++) {
        if (round->node[i].why_not != NULL)
            continue;
        int score = crm_load_score(&round->node[i].load);
        sum += score;
        count++;
        if (worst == CRM_NOWHERE || score > most) {
            worst = (int)i;
            most = score;
        }
    }
    return count > 1 && most - sum / count >= IMBALANCE_MIN ? worst : CRM_NOWHERE;
}

static bool may_move(const struct crm_round *round, const struct crm_guest *guest)
{
    const Atoll__Ha__V1__Resource *resource = guest->view->resource;
    if (!guest->view->running || guest->view->bound || guest->view->locked ||
        recent_count(round, guest->view->vmid) > 0)
        return false;
    if (resource == NULL)
        return guest->record == NULL;
    bool alone = guest->together == CRM_NOWHERE || round->rules.together[guest->together].count < 2;
    bool is_enabled = !resource->has_auto_rebalance || resource->auto_rebalance;
    return is_enabled && alone && guest->record != NULL && guest->state == CRM_STARTED &&
           guest->want == CRM_WANT_STARTED && guest->record->failback_node == NULL &&
           guest->planned_node == guest->at && !guest->recovered && crm_why_stays(round, guest) == NULL;
}

static struct option evaluate_move(struct crm_round *round, struct crm_guest *guest, int target)
{
    static const struct crm_placement_options options = {.avoid = CRM_NOWHERE, .only = CRM_NOWHERE};
    struct crm_node source = round->node[guest->at];
    struct crm_node other = round->node[target];
    struct option option = {.guest = guest, .target = target};
    int64_t before = crm_load_score(&source.load);
    int64_t target_before = crm_load_score(&other.load);
    crm_load_subtract(&source, &guest->demand);
    crm_load_add(&other, &guest->demand);
    int64_t after = crm_load_score(&other.load);
    int64_t source_after = crm_load_score(&source.load);
    option.before = (int)before;
    option.after = (int)after;
    if (after + LESS_MIN > before)
        return option;
    option.gain = before * before + target_before * target_before - source_after * source_after -
                  after * after -
                  COST_PER_GIB * (int64_t)(guest->demand.memory / (double)(1ULL << GIB_SHIFT));
    if (option.gain <= 0)
        return option;
    bool worse = guest->sid != NULL &&
                 crm_placement_class(round, guest, target) < crm_placement_class(round, guest, guest->at);
    if (worse || crm_placement_against(round, guest, target, &options) != NULL)
        option.gain = 0;
    return option;
}

static struct option best_option(struct crm_round *round)
{
    struct option best = {.target = CRM_NOWHERE};
    int source = find_fullest_node(round);
    for (size_t i = 0; source != CRM_NOWHERE && i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        if (guest->at != source || guest->move_to != CRM_NOWHERE || !may_move(round, guest))
            continue;
        for (int target = 0; target < (int)round->node_count; target++) {
            if (target == source || round->node[target].why_not != NULL)
                continue;
            struct option option = evaluate_move(round, guest, target);
            if (option.gain > best.gain)
                best = option;
        }
    }
    return best;
}

static Atoll__Ha__V1__Move *build_move(const struct crm_round *round, const struct option *option)
{
    auto move = pb_ha_move_new(round->arena);
    move->vmid = option->guest->view->vmid;
    move->from = option->guest->view->node;
    move->to = atl_arena_strdup(round->arena, round->node[option->target].name);
    move->time = crm_wall(round);
    move->why = atl_arena_format(round->arena, "%s has score %d; %s would have %d after the move", move->from,
                                 option->before, move->to, option->after);
    return move;
}

static const char *name_of(const struct crm_round *round, const struct crm_guest *guest)
{
    return atl_arena_format(round->arena, "%s:%" PRIu32, guest->view->type, guest->view->vmid);
}

static void add_advice(struct crm_round *round, const struct option *option, Atoll__Ha__V1__Move *move)
{
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    const char *name = name_of(round, option->guest);
    (void)crm_decide(round, name, move->to,
                     atl_arena_format(round->arena, "advise moving %s to %s", name, move->to), "%s",
                     move->why);
    pb_ha_manager_plan_add_advice(plan, round->arena, &round->advice_capacity, move);
    crm_load_subtract(&round->node[option->guest->at], &option->guest->demand);
    crm_load_add(&round->node[option->target], &option->guest->demand);
    option->guest->move_to = option->target; /* do not advise the same guest twice */
}

/* True shortly after a move or advice: wait for its effect first. */
static bool is_cooling_down(const struct crm_round *round)
{
    const Atoll__Ha__V1__ManagerView *view = round->view;
    bool rests = view->has_balance_idle_ms && view->balance_idle_ms < (uint64_t)COOLDOWN_S * 1000;
    for (size_t i = 0; i < view->n_recent && !rests; i++)
        rests = view->recent[i]->time > crm_wall(round) - COOLDOWN_S;
    return rests;
}

static bool is_quiet(const struct crm_round *round)
{
    for (size_t i = 0; i < round->guest_count; i++) {
        const struct crm_guest *guest = &round->guest[i];
        if (guest->recovered || crm_is_move(guest->state))
            return false;
    }
    return true;
}

/* Moves a guest that is not a resource, through the compute-agent of its node. */
static void move_unmanaged(struct crm_round *round, const struct option *option, Atoll__Ha__V1__Move *move)
{
    Atoll__Ha__V1__ManagerPlan *plan = round->plan;
    const char *name = name_of(round, option->guest);
    plan->move = atl_arena_array(round->arena, Atoll__Ha__V1__Move *, 1);
    plan->move[plan->n_move++] = move;
    (void)crm_decide(round, name, move->to, atl_arena_format(round->arena, "move %s to %s", name, move->to),
                     "%s", move->why);
}

static void order_best_move(struct crm_round *round)
{
    struct option option = best_option(round);
    if (option.target == CRM_NOWHERE)
        return;
    pb_ha_manager_plan_set_unbalanced(round->plan, true);
    if (round->view->has_unbalanced_ms && round->view->unbalanced_ms < (uint64_t)STEADY_S * 1000)
        return; /* a short peak is not worth a move */
    Atoll__Ha__V1__Move *move = build_move(round, &option);
    round->new_move = move;
    if (option.guest->view->resource == NULL)
        move_unmanaged(round, &option, move);
    else
        crm_order_move(round, option.guest,
                       crm_is(option.guest->view->type, "vm") ? CRM_MIGRATE : CRM_RELOCATE, option.target,
                       move->why);
}

void crm_balance(struct crm_round *round)
{
    const Atoll__Ha__V1__Settings *settings = round->view->settings;
    const char *mode = settings == NULL ? NULL : settings->rebalance;
    bool acts = crm_is(mode, "act");
    uint32_t most =
        settings != NULL && settings->has_moves_per_hour ? settings->moves_per_hour : MOVES_PER_HOUR;
    if ((!acts && !crm_is(mode, "advise")) || is_cooling_down(round) || !crm_is(round->arm, "armed") ||
        !is_quiet(round))
        return;
    if (acts) {
        if (recent_count(round, 0) < most)
            order_best_move(round);
        return;
    }
    for (int i = 0; i < ADVICE_MAX; i++) {
        struct option option = best_option(round);
        if (option.target == CRM_NOWHERE)
            return;
        add_advice(round, &option, build_move(round, &option));
    }
}
