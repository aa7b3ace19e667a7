/* Node scores and placement constraints; see placement.h. */
#include "core/placement.h"
#include "atoll/ha/v1/state.msg.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

constexpr int ALTERNATIVES_MAX = 8;
constexpr int SCORE_MAX = 1000000;
constexpr int MEMORY_HIGH = 900; /* in thousandths; above this, memory dominates the score */
constexpr int GIB_SHIFT = 30;

/* --- load --- */

/* Limits an untrusted number to a range. NaN becomes `least`. */
static double clamp_value(double value, double least, double most)
{
    if (!(value >= least))
        return least;
    return value <= most ? value : most;
}

static struct crm_demand demand_of(const Atoll__Ha__V1__GuestView *guest)
{
    double cpus = guest->has_cpus ? clamp_value(guest->cpus, 0.1, 4096) : 1;
    double memory =
        guest->has_memory ? clamp_value((double)guest->memory, 1 << 20, 1e15) : (double)(1ULL << GIB_SHIFT);
    struct crm_demand demand = {.cpus = cpus / 4, .memory = memory};
    if (!guest->running)
        return demand;
    if (guest->has_cpu_used)
        demand.cpus = clamp_value(guest->cpu_used, cpus / 50, 4096);
    if (guest->has_memory_used) /* unused memory counts half */
        demand.memory = (clamp_value((double)guest->memory_used, 0, memory) + memory) / 2;
    return demand;
}

void crm_load_add(struct crm_node *node, const struct crm_demand *demand)
{
    node->load.cpu_used += demand->cpus;
    node->load.memory_used += demand->memory;
    node->load.guests++;
}

void crm_load_subtract(struct crm_node *node, const struct crm_demand *demand)
{
    node->load.cpu_used = clamp_value(node->load.cpu_used - demand->cpus, 0, 1e9);
    node->load.memory_used = clamp_value(node->load.memory_used - demand->memory, 0, 1e18);
    node->load.guests -= node->load.guests > 0;
}

static int thousandth(double part, double whole)
{
    return (int)clamp_value(part * 1000 / whole, 0, SCORE_MAX);
}

int crm_load_score(const struct crm_load *load)
{
    int cpu = thousandth(load->cpu_used, load->cpus);
    int memory = thousandth(load->memory_used, load->memory);
    int score = (4 * cpu + 6 * memory) / 10 + (int)(load->pressure * 300) +
                (int)(load->guests > 1000 ? 1000 : load->guests);
    if (memory > MEMORY_HIGH)
        score += (memory - MEMORY_HIGH) * 10;
    return score;
}

static void read_capacities(struct crm_round *round)
{
    double cpus = 0;
    double memory = 0;
    int cpus_known = 0;
    int memory_known = 0;
    for (size_t i = 0; i < round->node_count; i++) {
        const Atoll__Ha__V1__NodeView *view = round->node[i].view;
        struct crm_load *load = &round->node[i].load;
        load->cpus = view->has_cpus ? clamp_value(view->cpus, 0, 65536) : 0;
        load->memory = view->has_memory ? (double)view->memory : 0;
        cpus += load->cpus;
        memory += load->memory;
        cpus_known += load->cpus > 0;
        memory_known += load->memory > 0;
    }
    for (size_t i = 0; i < round->node_count; i++) { /* an unknown capacity defaults to the average */
        struct crm_load *load = &round->node[i].load;
        if (load->cpus <= 0)
            load->cpus = cpus_known > 0 ? cpus / cpus_known : 8;
        if (load->memory <= 0)
            load->memory = memory_known > 0 ? memory / memory_known : (double)(32ULL << GIB_SHIFT);
    }
}

/* True if the guest is about to start, so that the node's reported load does not include it yet. */
static bool is_starting(const struct crm_guest *guest)
{
    return guest->record != NULL && guest->view->resource != NULL && !guest->view->running &&
           guest->state == CRM_REQUEST_START;
}

static void add_guest_load(struct crm_round *round, const struct crm_node *node,
                           const struct crm_guest *guest)
{
    struct crm_load *load = &round->node[guest->at].load;
    if (guest->view->running)
        load->guests++;
    if (guest->view->running && !node->view->has_cpu_used)
        load->cpu_used += guest->demand.cpus;
    if (guest->view->running && !node->view->has_memory_used)
        load->memory_used += guest->demand.memory;
    if (is_starting(guest))
        crm_load_add(&round->node[guest->at], &guest->demand);
    int target = guest->view->resource != NULL ? crm_target(round, guest) : CRM_NOWHERE;
    if (target != CRM_NOWHERE && target != guest->at)
        crm_load_add(&round->node[target], &guest->demand);
}

void crm_load_index(struct crm_round *round)
{
    read_capacities(round);
    for (size_t i = 0; i < round->node_count; i++) {
        const Atoll__Ha__V1__NodeView *view = round->node[i].view;
        struct crm_load *load = &round->node[i].load;
        load->cpu_used = view->has_cpu_used ? clamp_value(view->cpu_used, 0, 65536) : 0;
        load->memory_used = view->has_memory_used ? (double)view->memory_used : 0;
        load->pressure = view->has_pressure ? clamp_value(view->pressure, 0, 1) : 0;
    }
    for (size_t i = 0; i < round->guest_count; i++) {
        struct crm_guest *guest = &round->guest[i];
        guest->demand = demand_of(guest->view);
        if (guest->at != CRM_NOWHERE)
            add_guest_load(round, &round->node[guest->at], guest);
    }
}

/* --- constraints --- */

enum against { FITS, TAKES_NONE, NOT_HERE, TRIED, MISSED, DISKS, BOUND, VNET, STRICT, APART, TOGETHER };

struct verdict {
    enum against against;
    const struct crm_guest *guest; /* the guest to which the constraint applies */
    int rule;                      /* index of the rule or set; for TOGETHER, the peers' node */
};

static bool has_name(char *const *names, size_t count, const char *name)
{
    return ATL_TEXTS_HAVE(names, count, name);
}

static enum against check_earlier_failures(const struct crm_guest *guest, const char *node,
                                           const struct crm_placement_options *options)
{
    const Atoll__Ha__V1__ResourceRecord *record = guest->record;
    if (record != NULL && options->tried && has_name(record->tried, record->n_tried, node))
        return TRIED;
    if (record != NULL && options->missed && has_name(record->missed, record->n_missed, node))
        return MISSED;
    return FITS;
}

/* Checks the constraints of this guest alone. */
static struct verdict check_guest(const struct crm_round *round, const struct crm_guest *guest, int node)
{
    const struct crm_ruleset *rules = &round->rules;
    if (guest->view->bound && guest->at != node)
        return (struct verdict){BOUND, guest, 0};
    if (has_name(guest->view->lacking_node, guest->view->n_lacking_node, round->node[node].name))
        return (struct verdict){VNET, guest, 0};
    if (guest->node_rule != CRM_NOWHERE && rules->node_rule[guest->node_rule].strict &&
        rules->node_rule[guest->node_rule].priority[node] < 0)
        return (struct verdict){STRICT, guest, guest->node_rule};
    for (int i = 0; i < guest->apart_count; i++) {
        int set = rules->apart_of[guest->first_apart + i];
        int others = rules->apart[set].on_node[node] - (guest->planned_node == node ? 1 : 0);
        if (node != guest->at) /* a guest that is moving away stays if its move fails */
            others += rules->apart[set].leaving[node];
        if (others > 0)
            return (struct verdict){APART, guest, set};
    }
    return (struct verdict){FITS, guest, 0};
}

/* Can the node open the guest's disks without copying them? */
static bool opens_disks(const struct crm_guest *guest, const char *node)
{
    const Atoll__Ha__V1__GuestView *view = guest->view;
    return view->disks_on == NULL || strcmp(view->node, node) == 0 ||
           has_name(view->disk_node, view->n_disk_node, node);
}

/* Returns the available node with the most affinity peers of the guest; CRM_NOWHERE: none has any. */
static int anchor_of(const struct crm_round *round, const struct crm_guest *guest)
{
    const struct crm_set *set = &round->rules.together[guest->together];
    int best = CRM_NOWHERE;
    int most = 0;
    for (size_t i = 0; i < round->node_count; i++) {
        int others = set->on_node[i] - (guest->planned_node == (int)i ? 1 : 0);
        if (others > most && round->node[i].why_not == NULL) {
            most = others;
            best = (int)i;
        }
    }
    return best;
}

struct placement {
    const struct crm_guest *guest;
    const struct crm_placement_options *options;
    int anchor;                /* the required node, or CRM_NOWHERE */
    const struct crm_set *set; /* guests that move with it or follow; NULL: none */
    struct crm_demand demand;
};

static struct placement build_placement(const struct crm_round *round, const struct crm_guest *guest,
                                        const struct crm_placement_options *options)
{
    struct placement it = {
        .guest = guest, .options = options, .anchor = CRM_NOWHERE, .demand = guest->demand};
    if (guest->together == CRM_NOWHERE)
        return it;
    if (!options->whole)
        it.anchor = anchor_of(round, guest);
    if (it.anchor != CRM_NOWHERE)
        return it;
    it.set = &round->rules.together[guest->together];
    it.demand = (struct crm_demand){0};
    for (size_t i = 0; i < it.set->count; i++) {
        it.demand.cpus += round->guest[it.set->member[i]].demand.cpus;
        it.demand.memory += round->guest[it.set->member[i]].demand.memory;
    }
    return it;
}

static struct verdict check_node(const struct crm_round *round, const struct placement *it, int node)
{
    const struct crm_placement_options *options = it->options;
    if (round->node[node].why_not != NULL)
        return (struct verdict){TAKES_NONE, it->guest, 0};
    if (options->avoid == node || (options->only != CRM_NOWHERE && options->only != node))
        return (struct verdict){NOT_HERE, it->guest, 0};
    enum against past = check_earlier_failures(it->guest, round->node[node].name, options);
    if (past != FITS)
        return (struct verdict){past, it->guest, 0};
    if (options->disks && !opens_disks(it->guest, round->node[node].name))
        return (struct verdict){DISKS, it->guest, 0};
    if (it->anchor != CRM_NOWHERE && it->anchor != node)
        return (struct verdict){TOGETHER, it->guest, it->anchor};
    if (it->set == NULL)
        return check_guest(round, it->guest, node);
    for (size_t i = 0; i < it->set->count; i++) {
        const struct crm_guest *other = &round->guest[it->set->member[i]];
        if (other != it->guest && other->want != CRM_WANT_STARTED)
            continue; /* this member will not run */
        struct verdict verdict = check_guest(round, other, node);
        if (verdict.against != FITS)
            return verdict;
    }
    return (struct verdict){FITS, it->guest, 0};
}

/* Names a guest on that node that a negative rule separates from this one. */
static const char *conflicting_guest(const struct crm_round *round, const struct verdict *verdict, int node)
{
    const struct crm_set *set = &round->rules.apart[verdict->rule];
    for (size_t i = 0; i < set->count; i++) {
        const struct crm_guest *other = &round->guest[set->member[i]];
        if (other != verdict->guest && (other->planned_node == node || other->leaving == node))
            return other->sid;
    }
    return "another";
}

static const char *verdict_text(const struct crm_round *round, const struct verdict *verdict, int node)
{
    const struct crm_ruleset *rules = &round->rules;
    switch (verdict->against) {
    case TAKES_NONE:
        return round->node[node].why_not;
    case NOT_HERE:
        return "the guest must move to another node";
    case TRIED:
        return "a start already failed there";
    case MISSED:
        return "a move to this node failed recently";
    case DISKS:
        return atl_arena_format(round->arena, "the node cannot access %s, which holds disks of %s",
                                verdict->guest->view->disks_on, verdict->guest->sid);
    case VNET:
        return atl_arena_format(round->arena, "the node lacks a vnet of %s", verdict->guest->sid);
    case BOUND:
        return atl_arena_format(round->arena, "%s is bound to its node", verdict->guest->sid);
    case STRICT:
        return atl_arena_format(round->arena, "rule '%s' does not allow %s on this node",
                                rules->node_rule[verdict->rule].name, verdict->guest->sid);
    case APART:
        return atl_arena_format(round->arena, "rule '%s' keeps %s apart from %s",
                                rules->apart[verdict->rule].name, verdict->guest->sid,
                                conflicting_guest(round, verdict, node));
    case TOGETHER:
        return atl_arena_format(round->arena, "rule '%s' keeps the guest together with resources on %s",
                                rules->together[verdict->guest->together].name,
                                round->node[verdict->rule].name);
    case FITS:
        break;
    }
    return NULL;
}

int crm_placement_class(const struct crm_round *round, const struct crm_guest *guest, int node)
{
    const struct crm_ruleset *rules = &round->rules;
    if (guest->together == CRM_NOWHERE)
        return guest->node_rule == CRM_NOWHERE ? 0 : rules->node_rule[guest->node_rule].priority[node];
    int sum = 0;
    const struct crm_set *set = &rules->together[guest->together];
    for (size_t i = 0; i < set->count; i++) {
        int rule = round->guest[set->member[i]].node_rule;
        sum += rule == CRM_NOWHERE ? 0 : rules->node_rule[rule].priority[node];
    }
    return sum;
}

const char *crm_placement_against(struct crm_round *round, const struct crm_guest *guest, int node,
                                  const struct crm_placement_options *options)
{
    struct placement it = build_placement(round, guest, options);
    struct verdict verdict = check_node(round, &it, node);
    return verdict_text(round, &verdict, node);
}

bool crm_placement_is_forbidden(const struct crm_round *round, const struct crm_guest *guest, int node)
{
    enum against against = check_guest(round, guest, node).against;
    return against == STRICT || against == APART;
}

/* --- the choice --- */

struct candidate {
    int node;
    int class;
    int score;
    struct verdict verdict;
};

/* Sorts suitable nodes first, then by highest class, lowest score and name. */
static int by_rank(const void *a, const void *b)
{
    const struct candidate *one = a;
    const struct candidate *other = b;
    bool fits = one->verdict.against == FITS;
    if (fits != (other->verdict.against == FITS))
        return fits ? -1 : 1;
    if (fits && one->class != other->class)
        return one->class > other->class ? -1 : 1;
    if (fits && one->score != other->score)
        return one->score < other->score ? -1 : 1;
    return one->node - other->node;
}

static char *score_text(const struct crm_round *round, const struct candidate *candidate, bool has_class)
{
    const struct crm_load *load = &round->node[candidate->node].load;
    char class[48] = "";
    if (has_class)
        (void)snprintf(class, sizeof class, candidate->class < 0 ? "outside the rule, " : "priority %d, ",
                       candidate->class);
    return atl_arena_format(round->arena, "%s%s: score %d (CPU %d %%, memory %d %%, %u guests)", class,
                            round->node[candidate->node].name, candidate->score,
                            thousandth(load->cpu_used, load->cpus) / 10,
                            thousandth(load->memory_used, load->memory) / 10, load->guests);
}

static void list_alternatives(const struct crm_round *round, const struct candidate *candidates, size_t first,
                              bool has_class, struct crm_choice *choice)
{
    size_t count = round->node_count;
    choice->alternative = atl_arena_array(round->arena, char *, ALTERNATIVES_MAX + 1);
    for (size_t i = first; i < count && choice->alternatives < ALTERNATIVES_MAX; i++) {
        const struct candidate *it = &candidates[i];
        choice->alternative[choice->alternatives++] =
            it->verdict.against == FITS ? score_text(round, it, has_class)
                                        : atl_arena_format(round->arena, "%s: %s", round->node[it->node].name,
                                                           verdict_text(round, &it->verdict, it->node));
    }
    size_t omitted = count - first - choice->alternatives;
    if (omitted > 0)
        choice->alternative[choice->alternatives++] = atl_arena_format(round->arena, "and %zu more", omitted);
}

struct crm_choice crm_place(struct crm_round *round, const struct crm_guest *guest,
                            const struct crm_placement_options *options)
{
    struct crm_choice choice = {.node = CRM_NOWHERE, .why = "the cluster has no nodes"};
    struct placement it = build_placement(round, guest, options);
    struct candidate *candidates = atl_arena_array(round->arena, struct candidate, round->node_count + 1);
    bool has_class = false;
    for (size_t i = 0; i < round->node_count; i++) {
        struct crm_load load = round->node[i].load;
        candidates[i].node = (int)i;
        candidates[i].verdict = check_node(round, &it, (int)i);
        candidates[i].class = crm_placement_class(round, guest, (int)i);
        has_class = has_class || candidates[i].class != 0;
        load.cpu_used += it.demand.cpus;
        load.memory_used += it.demand.memory;
        candidates[i].score = crm_load_score(&load);
    }
    if (round->node_count == 0)
        return choice;
    qsort(candidates, round->node_count, sizeof *candidates, by_rank);
    bool found = candidates[0].verdict.against == FITS;
    if (found) {
        choice.node = candidates[0].node;
        choice.why = score_text(round, &candidates[0], has_class);
    } else {
        choice.why = "no suitable node";
    }
    list_alternatives(round, candidates, found ? 1 : 0, has_class, &choice);
    return choice;
}

struct crm_choice crm_place_reachable(struct crm_round *round, struct crm_guest *guest,
                                      const struct crm_placement_options *options)
{
    struct crm_placement_options first = *options;
    first.missed = true;
    struct crm_choice choice = crm_place(round, guest, &first);
    if (choice.node != CRM_NOWHERE || guest->record == NULL || guest->record->n_missed == 0)
        return choice;
    guest->record->n_missed = 0;
    pb_ha_resource_record_set_missed_rounds(guest->record, guest->record->missed_rounds + 1);
    return crm_place(round, guest, options);
}

void crm_save_alternatives(struct crm_guest *guest, const struct crm_choice *choice)
{
    guest->record->n_alternative = choice->alternatives;
    guest->record->alternative = choice->alternative;
}
