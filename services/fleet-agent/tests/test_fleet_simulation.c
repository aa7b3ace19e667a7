/*
 * Runs the core against a simulated cluster: nodes die, storages fill, jobs are killed, strangers take ids,
 * and users ask at once. Leaders and users commit what they have decided on an old view, as the tree lets
 * them. The numbers in the checks are those of the invariants in ../README.md.
 *
 * usage: test_fleet_simulation [FIRST-SEED LAST-SEED]
 */
#include "atl_test.h"

#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int NODES = 3;
constexpr int USERS = 5;
constexpr int IDS = 64;
constexpr int SLOTS = 40;
constexpr int BASE_SLOT = 24;
constexpr int TICK_S = 5;
constexpr int STORM_TICKS = 90;
constexpr int CALM_TICKS = 400;

static const char *const node_names[NODES] = {"0", "1", "2"};
static const char *const user_names[USERS] = {"ann", "ben", "cem", "dora", "eun"};
static uint64_t first_seed = 1;
static uint64_t last_seed = 2000;

#define CHECK(sim, condition, text) ((condition) ? (void)0 : report_fault(sim, text))

struct guest {
    const char *mark;  /* of the record that has created it; NULL: the id is free */
    uint64_t identity; /* 0: it has none yet, because of an older node */
    bool is_unmarked;
    int node;
    int64_t appears; /* its creation waits in a queue until then */
    int64_t unlocks;
    uint32_t source;
    bool runs;
    const char *user; /* has written to it */
    bool is_given_up;
};

struct slot {
    Atoll__Fleet__V1__Record record; /* number 0: no file */
    uint64_t revision;
    bool has_job;
};

struct sim {
    struct atl_arena arena;
    uint64_t seed;
    uint64_t random;
    int64_t now;
    bool is_storm;

    bool is_down[NODES];
    bool is_full;
    bool is_shared;
    bool has_base;
    struct guest guests[IDS];

    uint64_t revision;
    Atoll__Fleet__V1__Fleet *settings;
    Atoll__Fleet__V1__Head head;
    struct slot slots[SLOTS];
    uint64_t seats[USERS];
    unsigned int failures; /* since the last success or resumption */
};

static struct {
    unsigned int pauses, conflicts, desktops, kills, taken_ids;
} seen;

static void report_fault(const struct sim *sim, const char *text)
{
    fail_msg("seed %" PRIu64 ", second %" PRId64 ": %s", sim->seed, sim->now, text);
}

static uint32_t draw(struct sim *sim, uint32_t limit)
{
    sim->random = sim->random * 48271 % 2147483647;
    return (uint32_t)(sim->random / 16 % limit);
}

static bool strikes(struct sim *sim, uint32_t one_in)
{
    return sim->is_storm && draw(sim, one_in) == 0;
}

/* --- the tree --- */

static struct slot *slot_of(struct sim *sim, uint32_t number)
{
    const uint32_t index = number >= FLEET_FIRST_BASE ? number - FLEET_FIRST_BASE + BASE_SLOT : number;
    CHECK(sim, index < (number >= FLEET_FIRST_BASE ? SLOTS : BASE_SLOT), "the fleet grows without a bound");
    return &sim->slots[index];
}

static struct fleet_guest observe(struct sim *sim, const Atoll__Fleet__V1__Record *record)
{
    const struct guest *guest = &sim->guests[record->vmid];
    if (guest->mark == NULL || guest->appears > sim->now)
        return (struct fleet_guest){.presence = FLEET_ABSENT};
    struct fleet_guest view = {.vmid = record->vmid, .node = node_names[guest->node]};
    if (sim->is_down[guest->node])
        return view;
    view.is_locked = guest->unlocks > sim->now;
    const char *file = guest->is_unmarked ? "" : guest->mark;
    if (guest->identity != 0)
        file = atl_arena_format(&sim->arena, "#%s\n#atoll-identity: %" PRIu32 " %032" PRIx64 "\n", file,
                                record->vmid, guest->identity);
    view.presence = !view.is_locked && fleet_recognize_guest(record, file, &view, &sim->arena)
                        ? FLEET_PRESENT
                        : FLEET_FOREIGN;
    view.is_running = guest->runs;
    return view;
}

static struct fleet load(struct sim *sim)
{
    struct atl_arena *arena = &sim->arena;
    struct fleet fleet = {.arena = arena,
                          .now = sim->now,
                          .seed = ++sim->revision,
                          .settings = sim->settings,
                          .wanted = fleet_wanted(sim->settings, sim->now, NULL),
                          .head = atl_arena_copy(arena, &sim->head, sizeof sim->head),
                          .source = {.presence = sim->is_down[0] ? FLEET_UNKNOWN : FLEET_PRESENT,
                                     .vmid = IDS,
                                     .node = "0",
                                     .is_template = !sim->has_base},
                          .source_is_shared = sim->is_shared,
                          .storage_is_shared = sim->is_shared};
    for (int i = 0; i < NODES; i++)
        if (!sim->is_down[i])
            ATL_PUSH(arena, &fleet.nodes, (struct fleet_node){.name = node_names[i]});

    for (const struct slot *slot = sim->slots; slot < sim->slots + SLOTS; slot++) {
        if (slot->record.number == 0)
            continue;
        const struct fleet_member member = {.record =
                                                atl_arena_copy(arena, &slot->record, sizeof slot->record),
                                            .revision.number = slot->revision,
                                            .guest = observe(sim, &slot->record),
                                            .has_right = slot->record.is_granted,
                                            .has_lost_job = !slot->has_job};
        ATL_PUSH(arena, &fleet.members, atl_arena_copy(arena, &member, sizeof member));
    }
    return fleet;
}

static uint32_t find_free_id(const struct sim *sim, bool skips_records)
{
    bool is_taken[IDS] = {0};
    for (size_t i = 0; i < SLOTS && skips_records; i++)
        is_taken[sim->slots[i].record.vmid] = true;
    for (uint32_t id = 1; id < IDS; id++)
        if (sim->guests[id].mark == NULL && !is_taken[id])
            return id;
    report_fault(sim, "no id is left");
    return 0;
}

static bool commit(struct sim *sim, const struct fleet *fleet)
{
    bool conflicts = fleet->changes > 0 && fleet->head->passes != sim->head.passes;
    for (size_t i = 0; i < fleet->members.count; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        conflicts |=
            member->is_changed && slot_of(sim, member->record->number)->revision != member->revision.number;
    }
    seen.conflicts += conflicts;

    for (size_t i = 0; i < fleet->members.count && !conflicts; i++) {
        const struct fleet_member *member = fleet->members.items[i];
        struct slot *slot = slot_of(sim, member->record->number);
        if (member->starts_job && member->record->vmid == 0 && member->record->phase == FLEET_PREPARING)
            member->record->vmid = find_free_id(sim, true);
        if (member->is_changed)
            *slot = (struct slot){*member->record, ++sim->revision, slot->has_job || member->starts_job};
    }
    return !conflicts;
}

/* --- the leader --- */

static struct fleet plan(struct sim *sim)
{
    struct fleet fleet = load(sim);
    const size_t before = fleet.members.count;
    fleet_plan(&fleet, FLEET_JOBS_MAX);
    CHECK(sim, !fleet.head->is_paused || fleet.members.count == before, "4: a paused fleet adds a member");

    size_t failed = 0;
    size_t were_failed = 0;
    for (size_t i = 0; i < before; i++) {
        const struct fleet_member *member = fleet.members.items[i];
        const uint32_t phase = slot_of(sim, member->record->number)->record.phase;
        const Atoll__Fleet__V1__Fleet *previous = fleet_previous(&fleet);
        if (phase == FLEET_READY && member->record->is_base && !sim->head.is_deleting && previous != NULL)
            CHECK(sim, member->record->phase == FLEET_READY || member->record->version != previous->version,
                  "6: the previous template was retired");
        failed += member->record->phase == FLEET_FAILED;
        were_failed += phase == FLEET_FAILED;
        if (phase == FLEET_READY && member->guest.presence == FLEET_UNKNOWN && !member->record->is_base)
            CHECK(sim, member->record->phase == FLEET_READY || sim->head.is_deleting,
                  "2: a silent member was retired");
    }
    CHECK(sim, failed == (fleet.head->is_paused && !sim->head.is_deleting && were_failed > 0),
          "4: the wrong number of failed members stays");
    return fleet;
}

static void commit_plan(struct sim *sim, const struct fleet *fleet)
{
    if (fleet->changes == 0 || !commit(sim, fleet))
        return;
    seen.pauses += fleet->head->is_paused && !sim->head.is_paused;
    sim->head = *fleet->head;
    sim->head.passes++;
}

/* --- jobs --- */

static void delete_guest(struct sim *sim, const Atoll__Fleet__V1__Record *record)
{
    struct guest *guest = &sim->guests[record->vmid];
    CHECK(sim, atl_text_is(guest->mark, record->mark), "1: a guest without the mark was deleted");
    CHECK(sim, !sim->is_down[guest->node], "2: a guest on a silent node was deleted");
    CHECK(sim, guest->user == NULL || guest->is_given_up || sim->head.is_deleting,
          "3: a user's data was deleted");
    for (size_t i = 0; i < IDS; i++)
        CHECK(sim, sim->guests[i].source != record->vmid, "3: a template went before its clone");
    *guest = (struct guest){0};
}

/* Returns false if the step fails. */
static bool perform(struct sim *sim, Atoll__Fleet__V1__Record *record, enum fleet_step step)
{
    struct guest *guest = &sim->guests[record->vmid];
    if (sim->is_full && (step == FLEET_CREATE || step == FLEET_START))
        return false;
    if (step == FLEET_CREATE) {
        CHECK(sim, guest->mark == NULL, "5: a guest was created twice");
        record->requested = sim->now;
        *guest = (struct guest){.mark = record->mark,
                                .identity = draw(sim, 4) > 0 ? ++sim->revision : 0,
                                .source = record->source,
                                .appears = sim->now + draw(sim, 20),
                                .unlocks = sim->now + 20,
                                .node = (record->needs_move ? record->source_node : record->node)[0] - '0'};
    }
    if (step >= FLEET_ADOPT && step <= FLEET_AWAIT_READY)
        CHECK(sim, atl_text_is(guest->mark, record->mark), "1: a job has touched a guest without the mark");
    if (step == FLEET_FORGET || step == FLEET_RENUMBER)
        CHECK(sim, !atl_text_is(guest->mark, record->mark), "1: a guest has lost its record");
    if (step == FLEET_ADOPT) {
        pb_fleet_record_set_identity(record, observe(sim, record).marked_identity);
        pb_fleet_record_set_is_marked(record, true);
        guest->is_unmarked = true;
    }
    if (step == FLEET_MOVE)
        guest->node = record->node[0] - '0';
    if (step == FLEET_START || step == FLEET_STOP)
        guest->runs = step == FLEET_START;
    if (step == FLEET_DELETE)
        delete_guest(sim, record);
    seen.taken_ids += step == FLEET_RENUMBER;
    return true;
}

static void run_step(struct sim *sim, struct slot *slot)
{
    Atoll__Fleet__V1__Record *record = &slot->record;
    const struct fleet_guest guest = observe(sim, record);
    const enum fleet_step step = fleet_next_step(record, &guest, sim->now);
    if (step == FLEET_AWAIT_CREATION && sim->guests[record->vmid].unlocks > sim->now)
        return;

    slot->revision = ++sim->revision;
    if (!perform(sim, record, step)) {
        fleet_note_error(record, "no space left", true, sim->now);
        sim->failures++;
    } else if (strikes(sim, 15)) { /* killed between the step and its note */
        slot->has_job = false;
        seen.kills++;
    } else if (step == FLEET_FORGET) {
        *slot = (struct slot){0};
    } else if (step == FLEET_CREATE) {
        pb_fleet_record_set_creation(record, "task");
    } else {
        (void)fleet_note_step(record, step, sim->now);
    }
    slot->has_job &= record->is_busy;
}

static void run_jobs(struct sim *sim)
{
    bool has_success = false;
    for (struct slot *slot = sim->slots; slot < sim->slots + SLOTS; slot++) {
        for (uint32_t steps = slot->has_job ? draw(sim, 5) : 0; steps > 0 && slot->has_job; steps--)
            run_step(sim, slot);
        has_success |= slot->record.outcome == FLEET_SUCCESS;
    }
    sim->failures = has_success ? 0 : sim->failures;
}

/* --- people and faults --- */

static void take_desktop(struct sim *sim, struct slot *slot, const char *user)
{
    size_t desktops = 0;
    size_t members = 0;
    for (const struct slot *other = sim->slots; other < sim->slots + BASE_SLOT; other++) {
        desktops += other->record.user == user && other->record.phase <= FLEET_READY;
        members += other->record.number != 0;
    }
    CHECK(sim, desktops <= 1, "a user has two desktops");
    CHECK(sim, members <= sim->settings->seats->max, "the pool is above its maximum");
    if (!slot->record.has_data || observe(sim, &slot->record).presence != FLEET_PRESENT)
        return;

    struct guest *guest = &sim->guests[slot->record.vmid];
    CHECK(sim, guest->user == NULL || guest->user == user, "a user got the files of another");
    seen.desktops += guest->user == NULL;
    guest->user = user;
    slot->record.is_granted = true;
    guest->runs = true;
    slot->revision = ++sim->revision;
}

static void ask_at_once(struct sim *sim)
{
    struct {
        uint32_t user;
        uint64_t seat;
        struct fleet fleet;
    } claims[3];
    for (size_t i = 0; i < ATL_COUNT(claims); i++) {
        claims[i].user = draw(sim, USERS);
        claims[i].seat = sim->seats[claims[i].user];
        claims[i].fleet = load(sim);
        run_jobs(sim);
    }
    for (size_t i = 0; i < ATL_COUNT(claims); i++) {
        const uint32_t user = claims[i].user;
        const struct fleet_member *member = fleet_claim(&claims[i].fleet, user_names[user]);
        if (member == NULL || claims[i].seat != sim->seats[user] || !commit(sim, &claims[i].fleet))
            continue;
        sim->seats[user]++;
        take_desktop(sim, slot_of(sim, member->record->number), user_names[user]);
    }
}

static void resume(struct sim *sim)
{
    sim->head.is_paused = false;
    sim->head.failures = sim->failures = 0;
    sim->head.passes++;
}

/* way: 0 is a rollback, 1 nothing, and the others are an update. */
static void change_version(struct sim *sim, uint32_t way)
{
    struct fleet fleet = load(sim);
    const Atoll__Fleet__V1__Fleet *previous = fleet_previous(&fleet);
    if (way > 1) {
        sim->settings->version = fleet_begin_update(&fleet);
        for (size_t i = 0; i < fleet.members.count; i++)
            CHECK(sim, fleet_is_outdated(&fleet, fleet.members.items[i]), "6: a version has a used number");
    } else if (way == 0 && previous != NULL) {
        fleet_begin_rollback(&fleet);
        sim->settings->version = previous->version;
    }
    sim->head = *fleet.head;
}

static void disturb(struct sim *sim)
{
    struct guest *guest = &sim->guests[1 + draw(sim, 8)];
    const uint32_t node = draw(sim, NODES);
    sim->is_down[node] ^= strikes(sim, sim->is_down[node] ? 4 : 20);
    sim->is_full ^= strikes(sim, sim->is_full ? 8 : 50);
    if (strikes(sim, 15))
        sim->guests[find_free_id(sim, false)] = (struct guest){.mark = "a stranger's"};
    if (guest->runs && strikes(sim, 20)) /* somebody deletes it, and creates another with its id */
        *guest = (struct guest){.mark = "a stranger's", .identity = ++sim->revision};
    if (guest->mark != NULL && guest->identity == 0 && strikes(sim, 3))
        guest->identity = ++sim->revision;
    if (guest->runs && strikes(sim, 10)) /* a restore */
        guest->unlocks = sim->now + 40;
    if (guest->user != NULL && strikes(sim, 4)) {
        guest->runs = false;
        guest->is_given_up = fleet_is_fresh(sim->settings);
    }
    if (strikes(sim, 20)) {
        sim->settings->count = sim->settings->seats->spares = draw(sim, 5);
        change_version(sim, draw(sim, 4));
        resume(sim);
    }
}

/* --- a run --- */

static void tick(struct sim *sim)
{
    sim->now += TICK_S;
    const unsigned int failures = sim->failures;
    const struct fleet first = plan(sim);
    CHECK(sim, failures < FLEET_FAILURES_MAX || first.head->is_paused,
          "4: the fleet goes on after three failures");
    const bool is_late = strikes(sim, 3);
    if (!is_late)
        commit_plan(sim, &first);

    run_jobs(sim);
    if (fleet_is_pool(sim->settings) && strikes(sim, 8))
        ask_at_once(sim);
    disturb(sim);
    if (is_late) {
        const struct fleet second = plan(sim);
        commit_plan(sim, &first);
        commit_plan(sim, &second);
    }
}

static void settle(struct sim *sim)
{
    for (int i = 0; i < CALM_TICKS; i++) {
        tick(sim);
        if (i == 0)
            resume(sim);
        const struct fleet fleet = load(sim);
        if (sim->head.is_deleting ? fleet.members.count == 0
                                  : strcmp(fleet_row(&fleet)->status, "ready") == 0)
            return;
    }
    report_fault(sim, "5: the fleet does not finish its work");
}

static void run_seed(uint64_t seed)
{
    static const char *const kinds[] = {"plain: f", "desktop: f\n\tmode fresh",
                                        "desktop: f\n\tmode personal"};
    struct sim sim = {.seed = seed,
                      .random = seed * 7919 % 2147483646 + 1,
                      .now = 1000,
                      .is_storm = true,
                      .head = pb_fleet_head()};
    struct atl_objects file = {.collection = &fleet_collection, .arena = &sim.arena};
    const char *text =
        atl_arena_format(&sim.arena, "%s\n\tversion 1\n\tcount 4\n\tspares 2\n\tmax %" PRIu32 "\n\tfull %d\n",
                         kinds[seed % 3], 4 + draw(&sim, 4), (int)(seed % 2));
    assert_int_equal(atl_objects_read(&file, text, strlen(text), NULL), ATL_OK);
    sim.settings = atl_objects_get(&file, "f");
    sim.settings->policy->delete_first = !fleet_is_pool(sim.settings) && draw(&sim, 3) == 0;
    sim.is_shared = draw(&sim, 2) == 0;
    sim.has_base = draw(&sim, 3) == 0;
    for (int i = 0; i < STORM_TICKS; i++)
        tick(&sim);

    sim.is_storm = sim.is_full = false;
    memset(sim.is_down, 0, sizeof sim.is_down);
    settle(&sim);
    sim.head.is_deleting = true;
    settle(&sim);
    for (size_t i = 0; i < IDS; i++)
        CHECK(&sim, sim.guests[i].mark == NULL || strcmp(sim.guests[i].mark, "a stranger's") == 0,
              "5: a guest has outlived its fleet");
    atl_arena_done(&sim.arena);
}

static void the_invariants_hold_for_every_seed(void **)
{
    for (uint64_t seed = first_seed; seed <= last_seed; seed++)
        run_seed(seed);
    print_message("%u pauses, %u conflicts, %u desktops, %u kills, %u taken ids\n", seen.pauses,
                  seen.conflicts, seen.desktops, seen.kills, seen.taken_ids);
    const uint64_t enough = (last_seed - first_seed) / 100;
    assert_true(seen.pauses >= enough && seen.conflicts >= enough && seen.desktops >= enough &&
                seen.kills >= enough && seen.taken_ids >= enough);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_invariants_hold_for_every_seed)};
    if (argc > 1 &&
        (argc != 3 || !atl_uint_from_text(argv[1], &first_seed) || !atl_uint_from_text(argv[2], &last_seed)))
        return 2;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
