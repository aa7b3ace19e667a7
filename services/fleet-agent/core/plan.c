/*
 * One pass of the leader over a fleet. Its view of the guests may be late, so it only changes records. The
 * job of a member looks at the guest again before it acts.
 */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/text.h"

constexpr int SPARE_RESTART_S = 180; /* a node that shuts down stops its guests first */
constexpr int RESERVATION_S = 600;

/* Returns false if the pass has no room for another changed record. */
static bool touch(struct fleet *fleet, struct fleet_member *member)
{
    if (!member->is_changed && fleet->changes >= FLEET_CHANGES_MAX)
        return false;
    fleet->changes += !member->is_changed;
    member->is_changed = true;
    return true;
}

static bool retire(struct fleet *fleet, struct fleet_member *member)
{
    if (member == NULL || member->record->phase == FLEET_REMOVING || !touch(fleet, member))
        return false;
    fleet_enter_phase(member->record, FLEET_REMOVING, fleet->now);
    return true;
}

/* --- failures --- */

static void count_outcome(struct fleet *fleet, struct fleet_member *member)
{
    Atoll__Fleet__V1__Record *record = member->record;
    Atoll__Fleet__V1__Head *head = fleet->head;
    if (member->has_lost_job && record->is_busy && touch(fleet, member))
        fleet_note_error(record, "its job was interrupted", false, fleet->now - FLEET_RETRY_S);
    if (record->outcome == FLEET_UNDECIDED || !touch(fleet, member))
        return;

    if (record->outcome == FLEET_FAILURE) {
        head->failures++;
        head->is_paused |= head->failures >= FLEET_FAILURES_MAX;
        head->last_error =
            atl_arena_format(fleet->arena, "%s: %s", record->name, record->error ?: "it has failed");
        head->failed_node = record->node;
    } else if (!head->is_paused) {
        head->failures = 0;
        head->last_error = head->failed_node = NULL;
    }
    record->outcome = FLEET_UNDECIDED;
}

/* A paused fleet keeps one to look at, with a guest if possible. */
static void remove_failed(struct fleet *fleet)
{
    struct fleet_member *kept = NULL;
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (member->record->phase != FLEET_FAILED || member->record->outcome != FLEET_UNDECIDED)
            continue;
        const bool is_kept =
            fleet->head->is_paused && (kept == NULL || member->record->stage > kept->record->stage);
        (void)retire(fleet, is_kept ? kept : member);
        kept = is_kept ? member : kept;
    }
}

/* --- desktops --- */

static void review_desktop(struct fleet *fleet, struct fleet_member *member)
{
    Atoll__Fleet__V1__Record *record = member->record;
    const struct fleet_guest *guest = &member->guest;
    /* A used desktop becomes personal with its pool, and stays so if the pool's mode changes again. */
    if (fleet_is_personal(fleet, record) && !record->is_personal && touch(fleet, member))
        fleet_note_use(fleet, record);
    if (record->phase != FLEET_READY || record->is_base || fleet_is_personal(fleet, record))
        return;
    if (record->user != NULL && !record->has_data && fleet->now - record->since >= RESERVATION_S &&
        touch(fleet, member))
        record->user = NULL;

    const bool is_down =
        guest->presence == FLEET_PRESENT && !guest->is_locked &&
        ((!guest->is_running && !guest->is_resting) || (record->has_data && !member->has_right));
    if (is_down != (record->down_since != 0) && touch(fleet, member))
        record->down_since = is_down ? fleet->now : 0;
    if (!is_down || record->down_since == 0)
        return;

    const int64_t down_s = fleet->now - record->down_since;
    if (record->has_data && down_s >= FLEET_END_OF_USE_S)
        (void)retire(fleet, member);
    else if (!record->has_data && down_s >= SPARE_RESTART_S && !fleet->head->is_paused &&
             touch(fleet, member))
        fleet_enter_phase(record, FLEET_PREPARING, fleet->now);
}

/* --- the number --- */

struct census {
    uint32_t all;     /* without the bases */
    uint32_t current; /* counted, and of this version */
    uint32_t serving; /* of these */
    uint32_t old;     /* counted, and of an earlier version */
    uint32_t building;
    uint32_t leaving; /* on nodes that answer */
};

static struct census take_census(const struct fleet *fleet)
{
    struct census census = {0};
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        if (member->record->is_base)
            continue;
        const bool is_known = member->guest.presence != FLEET_UNKNOWN || fleet->is_serial;
        const bool is_current = fleet_is_counted(fleet, member) && !fleet_is_outdated(fleet, member);
        census.all++;
        census.current += is_current;
        census.serving += is_current && fleet_is_serving(member);
        census.old += fleet_is_counted(fleet, member) && !is_current;
        census.building += is_known && member->record->phase == FLEET_PREPARING;
        census.leaving += is_known && !fleet_is_alive(member);
    }
    return census;
}

static bool shares_node(const struct fleet *fleet, const struct fleet_member *member)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *other = fleet->members.items[i];
        if (other != member && fleet_is_counted(fleet, other) && other->guest.node != NULL &&
            atl_text_is(member->guest.node, other->guest.node))
            return true;
    }
    return false;
}

/* Prefers a member that is not ready, then a stopped one, one that is not apart, and the highest number. */
static struct fleet_member *choose_surplus(const struct fleet *fleet, bool is_old)
{
    struct fleet_member *best = NULL;
    uint32_t highest = 0;
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        const uint32_t faults = 2U * (member->record->phase == FLEET_PREPARING) +
                                2U * !fleet_is_serving(member) +
                                (fleet->is_apart && shares_node(fleet, member));
        const uint32_t rank = faults * FLEET_FIRST_BASE + member->record->number;
        if (fleet_is_counted(fleet, member) && fleet_is_outdated(fleet, member) == is_old &&
            member->guest.presence != FLEET_UNKNOWN && rank > highest) {
            best = member;
            highest = rank;
        }
    }
    return best;
}

static bool has_silent_member(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++)
        if (fleet_is_counted(fleet, fleet->members.items[i]) &&
            fleet->members.items[i]->guest.presence == FLEET_UNKNOWN)
            return true;
    return false;
}

/* An update must not use up the old members while the new ones die. A pool starts its spares again. */
static bool has_stopped_successor(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count && !fleet_is_pool(fleet->settings); i++) {
        const struct fleet_member *member = fleet->members.items[i];
        const struct fleet_guest *guest = &member->guest;
        if (!member->record->is_successor || member->record->phase != FLEET_READY ||
            member->record->since < fleet->head->update_began || fleet_is_outdated(fleet, member) ||
            guest->presence != FLEET_PRESENT || guest->is_running || guest->is_locked)
            continue;
        fleet->problem = atl_arena_format(
            fleet->arena, "the new member %s has stopped; start it, or roll back", member->record->name);
        return true;
    }
    return false;
}

static bool lacks_room(const struct fleet *fleet, const struct census *census)
{
    return fleet->settings->policy->delete_first && !fleet->is_serial && fleet->head->update_began != 0 &&
           census->current + census->old + census->leaving >= fleet->wanted;
}

static bool may_add_member(const struct fleet *fleet, const struct census *census, uint32_t batch)
{
    if (census->current >= fleet->wanted || census->building >= 2 * FLEET_JOBS_MAX ||
        lacks_room(fleet, census))
        return false;
    if (census->old > 0 && census->current + census->old + census->leaving >= fleet->wanted + batch)
        return false;
    /* The failed members give their room and their names back first. */
    return fleet->head->failures == 0 || census->leaving == 0;
}

/* Adds or retires one member. Returns false if there is nothing to do now. */
static bool adjust_number(struct fleet *fleet)
{
    const struct census census = take_census(fleet);
    const uint32_t batch = fleet->is_serial ? 1 : fleet->settings->policy->batch ?: 2;
    const uint32_t limit = fleet_limit(fleet->settings);
    const uint32_t changing = census.building + census.leaving;
    if (fleet->changes >= FLEET_CHANGES_MAX || (fleet->is_serial && changing > 0))
        return false;

    /* A shrinking fleet waits for a silent member, or only that one might be left. */
    const bool has_too_many = census.all - census.leaving > limit;
    if (census.current > fleet->wanted || (has_too_many && census.old == 0))
        return (fleet->wanted == 0 || !has_silent_member(fleet)) &&
               retire(fleet, choose_surplus(fleet, false));

    if (census.old > 0 && has_stopped_successor(fleet))
        return false;

    /* An old member goes when a new one serves in its place, or when its successor needs the room. */
    const struct fleet_member *base = fleet_find_base(fleet);
    const bool has_source = !fleet_needs_base(fleet) || (base != NULL && base->record->phase == FLEET_READY);
    const bool needs_room = (census.all >= limit || lacks_room(fleet, &census)) &&
                            census.current < fleet->wanted && changing < batch && has_source;
    if ((census.serving + census.old > fleet->wanted || needs_room || has_too_many) &&
        retire(fleet, choose_surplus(fleet, true)))
        return true;
    return may_add_member(fleet, &census, batch) && fleet_add_member(fleet, false) != NULL;
}

static bool has_clones(const struct fleet *fleet, const struct fleet_member *base)
{
    for (size_t i = 0; i < fleet->members.count && base->record->vmid != 0; i++)
        if (fleet->members.items[i]->record->source == base->record->vmid)
            return true;
    return false;
}

static bool is_obsolete(const struct fleet *fleet, const struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    const bool is_outdated = fleet_is_outdated(fleet, member) && fleet_is_alive(member);
    if (record->is_base)
        return (is_outdated || fleet->head->is_deleting) && !has_clones(fleet, member) &&
               !fleet_keeps_base(fleet, member);
    return fleet->head->is_deleting || (is_outdated && record->phase == FLEET_PREPARING);
}

/* A template that is about to go gives its room to the next one. */
static bool has_leaving_base(const struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        if (member->record->is_base && member->record->phase == FLEET_REMOVING &&
            member->record->error == NULL && member->guest.presence == FLEET_PRESENT &&
            !member->guest.is_locked)
            return true;
    }
    return false;
}

static void keep_number(struct fleet *fleet)
{
    if (fleet->head->is_paused || fleet->head->is_deleting || fleet->is_held)
        return;
    /* Scaling to 0 makes room for the template of an update, so the members go first. */
    const bool is_emptying =
        !fleet_is_pool(fleet->settings) && fleet->wanted == 0 && take_census(fleet).all > 0;
    if (!is_emptying && fleet_needs_base(fleet) && fleet_find_base(fleet) == NULL &&
        !has_leaving_base(fleet) && fleet->changes < FLEET_CHANGES_MAX)
        (void)fleet_add_member(fleet, true);
    for (bool goes_on = true; goes_on;)
        goes_on = adjust_number(fleet);
}

/* --- jobs --- */

static bool needs_job(const struct fleet *fleet, const struct fleet_member *member)
{
    const Atoll__Fleet__V1__Record *record = member->record;
    const int64_t rested_s = fleet->now - record->worked;
    if (record->is_busy || record->outcome != FLEET_UNDECIDED || member->guest.presence == FLEET_UNKNOWN)
        return false;
    const enum fleet_step step = fleet_next_step(record, &member->guest, fleet->now);
    if (record->phase == FLEET_READY && fleet_is_personal(fleet, record) && step != FLEET_ADOPT)
        return false; /* a personal desktop keeps its record, so that its backup can return to the pool */
    if ((record->error != NULL || record->phase == FLEET_READY) && rested_s >= 0 && rested_s < FLEET_RETRY_S)
        return false;
    if (fleet->head->is_paused && (record->has_failed || record->phase == FLEET_PREPARING))
        return false;
    if (record->phase == FLEET_PREPARING && (fleet->is_held || is_obsolete(fleet, member)))
        return false;
    return step != FLEET_YIELD;
}

static void start_jobs(struct fleet *fleet, size_t jobs)
{
    size_t busy[2] = {0};
    for (size_t i = 0; i < fleet->members.count; i++)
        busy[fleet->members.items[i]->record->phase == FLEET_PREPARING] +=
            fleet->members.items[i]->record->is_busy != 0;

    for (size_t i = 0; i < fleet->members.count && jobs > 0; i++) {
        struct fleet_member *member = fleet->members.items[i];
        Atoll__Fleet__V1__Record *record = member->record;
        const bool builds = record->phase == FLEET_PREPARING;
        if (busy[builds] >= FLEET_JOBS_MAX || (fleet->is_serial && busy[0] + busy[1] > 0) ||
            !needs_job(fleet, member))
            continue;
        const bool creates = fleet_next_step(record, &member->guest, fleet->now) == FLEET_CREATE;
        if ((creates && !fleet_place(fleet, record)) || !touch(fleet, member))
            continue;
        record->turn++;
        record->is_busy = member->starts_job = true;
        record->worked = fleet->now;
        record->job = NULL;
        busy[builds]++;
        jobs--;
    }
}

void fleet_plan(struct fleet *fleet, size_t jobs)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        count_outcome(fleet, member);
        if (fleet_is_pool(fleet->settings))
            review_desktop(fleet, member);
        if (is_obsolete(fleet, member))
            (void)retire(fleet, member);
        const bool wants_ha = fleet->settings->policy->ha && !member->record->is_base;
        if (member->record->wants_ha != wants_ha && touch(fleet, member))
            pb_fleet_record_set_wants_ha(member->record, wants_ha);
    }
    if (fleet->head->update_began != 0 && fleet_is_settled(fleet)) {
        fleet->head->update_began = 0;
        fleet->changes++;
    }
    remove_failed(fleet);
    keep_number(fleet);
    start_jobs(fleet, jobs);
}

static bool retire_foreseen(struct fleet *fleet, struct fleet_member *member)
{
    fleet->changes = 0; /* any number of passes may follow */
    return retire(fleet, member);
}

void fleet_foresee(struct fleet *fleet)
{
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (fleet->head->is_deleting || member->record->phase == FLEET_FAILED ||
            (fleet_is_counted(fleet, member) && fleet_is_outdated(fleet, member)))
            (void)retire_foreseen(fleet, member);
    }
    for (bool goes_on = true; goes_on && take_census(fleet).current > fleet->wanted;)
        goes_on = retire_foreseen(fleet, choose_surplus(fleet, false));
    for (size_t i = 0; i < fleet->members.count; i++) {
        struct fleet_member *member = fleet->members.items[i];
        if (member->record->is_base && fleet_is_outdated(fleet, member) &&
            !fleet_has_living_clones(fleet, member) && !fleet_keeps_base(fleet, member))
            (void)retire_foreseen(fleet, member);
    }
}
