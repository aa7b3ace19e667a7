/*
 * Runs the core of a recovery plan against a model of two sites, with kills, reused ids, deleted guests and a
 * site that comes back. Usage: test_site_simulation [SEED]
 */
#include "atl_test.h"

#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "core/recovery/guard.h"
#include "core/recovery/history.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

/* The site also has a guest with the id that the first one gets here. */
constexpr int FIRST_ID = 100;
constexpr int OFFSET = 2;
constexpr int GUESTS = 3;
constexpr int IDS = GUESTS + OFFSET;
constexpr int EVENTS = 150;
constexpr int THERE = 0;
constexpr int HERE = 1;

static uint64_t first_seed = 1;
static uint64_t last_seed = 1500;

/* The content of a disk. Each write makes a new one, which includes its parent. */
struct data {
    const struct data *parent;
    char *owner; /* an identity */
};

struct guest {
    const struct data *data; /* NULL: no guest, or one that a restore has torn */
    char *identity;          /* NULL: no guest */
    bool runs, is_held, has_tag;
    bool has_snapshots, has_unsaved_disk; /* no backup has these */
    int64_t started;
};

struct backup {
    Atoll__Storage__V1__ContentRow row;
    const struct data *data;
};

struct sim {
    struct atl_arena arena;
    uint64_t seed, random;
    int64_t now;
    Atoll__Recovery__V1__Plan plan;
    Atoll__Recovery__V1__State *state;
    struct guest guests[2][IDS];
    struct {
        struct backup **items;
        size_t count, capacity;
    } vault;
    size_t pulled; /* this site has the first backups of the vault */
    bool is_lost;
    int64_t last_seen[IDS]; /* a time at which the plan knew this guest, and had a backup of it */
    char *seen_identity[IDS];
    unsigned int steps_left; /* until the kill */
};

static unsigned int counts[SITE_VERDICTS], revivals, late_starts;

static void require(const struct sim *sim, bool condition, const char *text)
{
    if (!condition)
        fail_msg("seed %" PRIu64 ", second %" PRId64 ": %s", sim->seed, sim->now, text);
}

static uint32_t draw(struct sim *sim, uint32_t limit)
{
    sim->random = sim->random * 48271 % 2147483647;
    return (uint32_t)(sim->random / 16 % limit);
}

static struct guest *guest_of(struct sim *sim, int side, const Atoll__Recovery__V1__Member *member)
{
    return &sim->guests[side][member->vmid - FIRST_ID + (side == HERE ? OFFSET : 0)];
}

static void write_data(struct sim *sim, struct guest *guest)
{
    const struct data data = {guest->data, guest->data != NULL ? guest->data->owner : guest->identity};
    guest->data = atl_arena_copy(&sim->arena, &data, sizeof data);
}

static const struct backup *back_up(struct sim *sim, const struct guest *guest, uint32_t vmid,
                                    const char *notes)
{
    struct backup *backup = atl_arena_new(&sim->arena, struct backup);
    backup->data = guest->data;
    backup->row =
        (Atoll__Storage__V1__ContentRow){.vmid = vmid, .ctime = ++sim->now, .identity = guest->identity};
    backup->row.volid = backup->row.subtype = atl_arena_strdup(&sim->arena, "qemu");
    backup->row.notes = atl_arena_strdup(&sim->arena, notes);
    ATL_PUSH(&sim->arena, &sim->vault, backup);
    return backup;
}

static const struct backup *find_backup(struct sim *sim, const Atoll__Recovery__V1__Member *member,
                                        int64_t before)
{
    const Atoll__Storage__V1__ListContentReply mirror = {.n_entry = sim->pulled,
                                                         .entry = (void *)sim->vault.items};
    return (const void *)site_guard_find_backup(&mirror, member, OFFSET, before, &sim->arena);
}

static bool includes(const struct data *data, const struct data *part)
{
    while (data != NULL && data != part)
        data = data->parent;
    return data != NULL;
}

static void require_other_copy(const struct sim *sim, const struct guest *guest)
{
    bool is_kept = guest->data == NULL;
    for (size_t i = 0; i < (sim->is_lost ? sim->pulled : sim->vault.count); i++)
        is_kept |= includes(sim->vault.items[i]->data, guest->data);
    require(sim, is_kept, "a run overwrites the only copy");
}

/* --- the plan --- */

static void refresh(struct sim *sim, enum site_verb verb, int64_t before)
{
    struct site_sight sight = {
        .has_answered = !sim->is_lost && verb != SITE_RECOVER, .now = ++sim->now, .before = before};
    for (uint32_t i = 0; sight.has_answered && i < GUESTS; i++) {
        const struct guest *guest = &sim->guests[THERE][i];
        auto member = pb_recovery_member_new(&sim->arena);
        member->vmid = FIRST_ID + i;
        member->identity = guest->identity;
        pb_recovery_member_set_type(member, "qemu");
        pb_recovery_member_set_pool(member, "shop");
        if (guest->identity != NULL && !guest->is_held)
            ATL_PUSH(&sim->arena, &sight.guests, member);
    }
    sim->state = atl_repack(&sim->state->base, &atl_msg_recovery_v1_State, &sim->arena);
    (void)site_history_refresh(sim->state, &sim->plan, &sight, &sim->arena);
}

static void fence(struct sim *sim)
{
    for (size_t i = 0; !sim->is_lost && i < sim->state->n_members; i++) {
        Atoll__Recovery__V1__Member *member = sim->state->members[i];
        struct guest *old = guest_of(sim, THERE, member);
        if (member->needs_fence && site_member_match(member, old->identity, false) == ATL_GUEST_SAME) {
            old->runs = false;
            old->is_held = old->has_tag = true;
        }
        member->needs_fence = false;
    }
}

struct trip {
    Atoll__Recovery__V1__Member *member;
    struct site_switch change;
    struct guest *source, *target;
    const struct backup *backup;
    bool may_lose_snapshots;
};

static bool has_id(const struct trip *trip, const struct guest *guest, bool is_here)
{
    return guest->identity != NULL && site_guard_has_id(trip->member, guest->identity, is_here);
}

/* Returns the steps that remain after the survey. */
static unsigned int survey(struct sim *sim, struct trip *trip)
{
    const bool recovers = trip->change.verb == SITE_RECOVER;
    const unsigned int steps = site_plan_steps(trip->change.verb, trip->member, false);
    const bool is_here = trip->change.verb != SITE_RETURN;
    if ((steps & SITE_STEP(SITE_SWITCH)) == 0)
        return has_id(trip, trip->target, is_here) ? steps : 0;
    trip->backup = recovers ? find_backup(sim, trip->member, trip->change.before) : NULL;
    if (recovers ? trip->backup == NULL : !has_id(trip, trip->source, !is_here))
        return 0;
    if (trip->target->identity == NULL)
        return steps;

    const struct site_occupant occupant = {"qemu",
                                           trip->target->identity,
                                           trip->target->has_tag,
                                           is_here,
                                           recovers,
                                           recovers ? find_backup(sim, trip->member, 0)->row.ctime : 0,
                                           trip->change.before,
                                           trip->target->has_unsaved_disk,
                                           trip->target->has_snapshots,
                                           trip->may_lose_snapshots};
    const enum site_verdict verdict = site_guard_judge(trip->member, &occupant);
    counts[verdict]++;
    return site_guard_limit_steps(steps, verdict);
}

static void restore(struct sim *sim, const struct trip *trip)
{
    if (trip->change.verb == SITE_MOVE)
        sim->pulled = sim->vault.count;
    require_other_copy(sim, trip->target);
    require(sim, !trip->target->has_unsaved_disk, "a run overwrites a disk without a backup");
    require(sim,
            !trip->target->has_snapshots || trip->may_lose_snapshots || trip->change.verb == SITE_RECOVER,
            "a run deletes snapshots without consent");
    require(sim, atl_text_is(trip->backup->data->owner, trip->member->identity),
            "a guest gets the data of another");
    require(sim,
            trip->target->identity == NULL || atl_text_is(trip->target->identity, trip->backup->data->owner),
            "a run overwrites another guest");
    site_history_forget_copy(sim->state, trip->member);
    const bool is_torn = sim->steps_left == 0;
    *trip->target = (struct guest){is_torn ? NULL : trip->backup->data, trip->backup->row.identity,
                                   .is_held = !is_torn, .has_tag = true};
    if (!is_torn && trip->change.verb != SITE_RETURN)
        trip->member->local_identity = trip->target->identity;
}

/* In every other seed, a return has no namespace. The plan does not see the backups in that. */
static void back_up_source(struct sim *sim, struct trip *trip)
{
    const uint32_t vmid = trip->member->vmid;
    if (trip->change.verb != SITE_RETURN)
        trip->backup = back_up(sim, trip->source, vmid, "Move");
    else
        trip->backup = back_up(sim, trip->source, sim->seed % 2 == 0 ? vmid + OFFSET : 0,
                               atl_arena_format(&sim->arena, SITE_RETURN_NOTE, vmid));
    trip->change.backup_time = trip->backup->row.ctime;
}

/* Someone may run the guest for a moment between its last backup and its lock. */
static void lock_source(struct sim *sim, struct guest *source)
{
    if (draw(sim, 10) == 0) {
        source->started = ++sim->now;
        write_data(sim, source);
        late_starts++;
    }
    source->is_held = source->has_tag = true;
}

static bool switch_guest(struct sim *sim, const struct trip *trip)
{
    const struct guest *source = trip->source;
    if (trip->change.verb != SITE_RECOVER) {
        if (!site_guard_may_switch((struct site_leaver){!source->runs, source->is_held, source->started,
                                                        trip->change.backup_time}))
            return false;
        require(sim, includes(trip->target->data, source->data), "a move loses a write");
    }
    site_history_forget_copy(sim->state, trip->member);
    site_guard_switch(trip->member, trip->change);
    return true;
}

/* Returns false if the step fails. */
static bool take_step(struct sim *sim, struct trip *trip, enum site_step step)
{
    Atoll__Recovery__V1__Member *member = trip->member;
    switch (step) {
    case SITE_RESCUE:
        if (trip->target->data != NULL)
            (void)back_up(sim, trip->target, member->vmid, SITE_RESCUE_NOTE);
        site_guard_note_rescue(member, true);
        break;
    case SITE_BACKUP_AHEAD:
    case SITE_BACKUP:
        back_up_source(sim, trip);
        break;
    case SITE_COPY_AHEAD:
    case SITE_RESTORE:
        restore(sim, trip);
        break;
    case SITE_STOP:
        site_guard_note_stop(member, true, false);
        trip->source->runs = trip->source->is_held = false;
        break;
    case SITE_LOCK:
        lock_source(sim, trip->source);
        break;
    case SITE_SWITCH:
        return switch_guest(sim, trip);
    case SITE_RELEASE:
        trip->target->is_held = trip->target->has_tag = false;
        break;
    case SITE_START:
        require(sim, trip->target->data != NULL, "a torn copy starts");
        require(sim,
                member->needs_fence || !trip->source->runs ||
                    !atl_text_is(trip->source->identity, member->identity),
                "a guest runs twice");
        trip->target->runs = true;
        break;
    case SITE_FINISH:
        site_guard_finish(member);
        if (trip->change.verb == SITE_RETURN && sim->steps_left > 0 && member->copy_time != 0)
            (void)back_up(sim, trip->target, member->vmid, "");
        break;
    default:
        break;
    }
    return true;
}

static void perform(struct sim *sim, enum site_verb verb, int64_t before)
{
    if (verb != SITE_RECOVER && sim->is_lost)
        return;
    fence(sim);
    refresh(sim, verb, before);
    sim->steps_left = draw(sim, 2) == 0 ? draw(sim, 30) : UINT32_MAX;
    for (size_t i = 0; i < sim->state->n_members; i++) {
        struct trip trip = {sim->state->members[i], {.verb = verb, .before = before}, NULL, NULL, NULL,
                            draw(sim, 2) == 0};
        trip.source = guest_of(sim, verb == SITE_RETURN ? HERE : THERE, trip.member);
        trip.target = guest_of(sim, verb == SITE_RETURN ? THERE : HERE, trip.member);
        const unsigned int steps = survey(sim, &trip);
        for (enum site_step step = 0; step < SITE_STEPS; step++) {
            if ((steps & SITE_STEP(step)) == 0)
                continue;
            if (first_seed == last_seed)
                print_message("%" PRId64 ": %s of guest %" PRIu32 " (%s), before %" PRId64 ": %s\n", sim->now,
                              site_verb_names[verb], trip.member->vmid, trip.member->identity, before,
                              site_step_names[step]);
            if (!take_step(sim, &trip, step) || sim->steps_left-- == 0)
                return;
        }
    }
}

/* A recovery from a time at which the plan knew a guest has that guest, whatever has happened since. */
static void recover_past(struct sim *sim, uint32_t index)
{
    const int64_t before = sim->last_seen[index];
    if (before == 0)
        return;
    perform(sim, SITE_RECOVER, before);
    bool is_listed = false;
    for (size_t i = 0; i < sim->state->n_members; i++) {
        const Atoll__Recovery__V1__Member *member = sim->state->members[i];
        const bool is_same = atl_text_is(member->identity, sim->seen_identity[index]);
        is_listed |= member->vmid == FIRST_ID + index && (is_same || member->is_here || member->is_unsettled);
        revivals +=
            is_same && member->is_here && !atl_text_is(sim->guests[THERE][index].identity, member->identity);
    }
    require(sim, is_listed, "the plan has forgotten a guest");
}

static void check(struct sim *sim)
{
    fence(sim);
    refresh(sim, SITE_CHECK, 0);
    for (size_t i = 0; !sim->is_lost && i < sim->state->n_members; i++) {
        const Atoll__Recovery__V1__Member *member = sim->state->members[i];
        const struct guest *guest = guest_of(sim, THERE, member);
        if (member->is_here || member->is_unsettled || !guest->runs || draw(sim, 3) != 0)
            continue;
        sim->last_seen[member->vmid - FIRST_ID] = ++sim->now;
        sim->seen_identity[member->vmid - FIRST_ID] = guest->identity;
    }
}

/* --- the people --- */

static void create_guest(struct sim *sim, struct guest *guest)
{
    *guest = (struct guest){.identity = atl_arena_format(&sim->arena, "%" PRId64, ++sim->now), .runs = true};
    write_data(sim, guest);
}

static void act_at_site(struct sim *sim, uint32_t index)
{
    struct guest *guest = &sim->guests[THERE][index];
    const uint32_t choice = draw(sim, 12);
    if (choice == 0)
        *guest = (struct guest){0};
    else if (choice == 1 || guest->identity == NULL)
        create_guest(sim, guest);
    else if (choice < 5)
        sim->pulled = sim->vault.count;
    else if (choice == 5 && guest->runs && draw(sim, 3) == 0)
        guest->has_unsaved_disk = !guest->has_unsaved_disk;
    else if (choice == 6 && guest->runs)
        guest->has_snapshots = true;
    else if (guest->runs)
        (void)back_up(sim, guest, FIRST_ID + index, "");
}

static void take_event(struct sim *sim)
{
    const uint32_t index = draw(sim, GUESTS);
    const uint32_t choice = draw(sim, 40);
    for (struct guest *guest = sim->guests[THERE]; guest < sim->guests[THERE] + IDS; guest++)
        if (guest->runs)
            write_data(sim, guest);
    for (struct guest *guest = sim->guests[HERE]; guest < sim->guests[HERE] + IDS; guest++)
        if (guest->runs)
            write_data(sim, guest);

    if (choice < 3)
        sim->is_lost = !sim->is_lost;
    else if (choice < 9)
        perform(sim, choice < 5 ? SITE_MOVE : SITE_RETURN, 0);
    else if (choice < 12 && sim->is_lost)
        perform(sim, SITE_RECOVER, 0);
    else if (choice == 12)
        recover_past(sim, index);
    else if (choice == 13 && !sim->guests[HERE][index + OFFSET].runs)
        sim->guests[HERE][index + OFFSET] = (struct guest){0};
    else if (choice == 14 && draw(sim, 4) == 0)
        create_guest(sim, &sim->guests[HERE][index + OFFSET]);
    else if (choice < 22)
        check(sim);
    else if (!sim->is_lost)
        act_at_site(sim, index);
}

static void no_run_loses_data_or_mixes_guests(void **)
{
    for (uint64_t seed = first_seed; seed <= last_seed; seed++) {
        struct sim sim = {.seed = seed,
                          .random = seed * 7919 % 2147483646 + 1,
                          .now = SITE_HISTORY_S,
                          .plan = pb_recovery_plan()};
        sim.state = pb_recovery_state_new(&sim.arena);
        sim.plan.settings = pb_recovery_settings_new(&sim.arena);
        pb_recovery_settings_set_pool(sim.plan.settings, "shop");
        for (size_t i = 0; i < GUESTS; i++)
            create_guest(&sim, &sim.guests[THERE][i]);
        for (int i = 0; i < EVENTS; i++)
            take_event(&sim);
        atl_arena_done(&sim.arena);
    }
    for (size_t i = 0; first_seed != last_seed && i < ATL_COUNT(counts); i++)
        assert_true((counts[i] > 0 || i == SITE_MAY_BE_COPY) && revivals > 0 &&
                    late_starts > 0); /* all guests have identities */
}

int main(int argc, char **argv)
{
    if (argc > 1)
        first_seed = last_seed = strtoull(argv[1], NULL, 10);
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_run_loses_data_or_mixes_guests)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
