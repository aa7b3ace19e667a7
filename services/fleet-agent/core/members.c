/* Adds, finds and classifies the members of a fleet. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"

constexpr int NUMBER_END = 10000;

/* Two writers that add a member at once take the same number, so one of them fails. */
static uint32_t find_free_number(const struct fleet *fleet, bool is_base)
{
    bool is_taken[NUMBER_END] = {0};
    uint32_t members = 0;
    for (size_t i = 0; i < fleet->members.count; i++) {
        is_taken[fleet->members.items[i]->record->number % NUMBER_END] = true;
        members += !fleet->members.items[i]->record->is_base;
    }
    if (!is_base && members >= fleet_limit(fleet->settings))
        return 0;

    for (uint32_t number = is_base ? FLEET_FIRST_BASE : 1; number < NUMBER_END; number++)
        if (!is_taken[number])
            return number;
    return 0;
}

static char *name_member(const struct fleet *fleet, uint32_t number)
{
    const Atoll__Fleet__V1__Fleet *settings = fleet->settings;
    if (number >= FLEET_FIRST_BASE)
        return atl_arena_format(fleet->arena, "%s-v%" PRIu32, settings->fleet, settings->version);

    const char *pattern =
        settings->blueprint->name_pattern ?: atl_arena_format(fleet->arena, "%s-?", settings->fleet);
    const int before = (int)strcspn(pattern, "?");
    const int digits = (int)strspn(pattern + before, "?");
    return atl_arena_format(fleet->arena, "%.*s%0*" PRIu32 "%s", before, pattern, digits, number,
                            pattern + before + digits);
}

/* Outside an update, the user of a new desktop does not wait for its address. */
static void set_demands(const struct fleet *fleet, Atoll__Fleet__V1__Record *record)
{
    const bool follows_others = atl_text_is(fleet->settings->type, "plain") && fleet_has_addresses(fleet);
    pb_fleet_record_set_is_successor(record, fleet->head->update_began != 0);
    pb_fleet_record_set_needs_address(record,
                                      record->is_successor ? fleet->head->had_addresses : follows_others);
    pb_fleet_record_set_wants_ha(record, fleet->settings->policy->ha);
}

struct fleet_member *fleet_add_member(struct fleet *fleet, bool is_base)
{
    const uint32_t number = find_free_number(fleet, is_base);
    if (number == 0)
        return NULL;

    auto record = pb_fleet_record_new(fleet->arena);
    record->number = number;
    record->name = name_member(fleet, number);
    record->mark = atl_arena_format(fleet->arena, "%016" PRIx64 "%04" PRIu32, fleet->seed, number);
    record->version = fleet->settings->version;
    record->since = fleet->now;
    record->is_base = is_base;
    if (!is_base)
        set_demands(fleet, record);

    struct fleet_member *member = atl_arena_new(fleet->arena, struct fleet_member);
    *member = (struct fleet_member){.record = record, .guest.presence = FLEET_ABSENT, .is_changed = true};
    ATL_PUSH(fleet->arena, &fleet->members, member);
    fleet->changes++;
    return member;
}

void fleet_revive_member(struct fleet *fleet, const Atoll__Bin__V1__Record *entry, int64_t since)
{
    size_t living = 0;
    for (size_t i = 0; i < fleet->members.count; i++)
        living += fleet_is_counted(fleet, fleet->members.items[i]);
    if (living >= fleet->wanted || atl_bin_state_of(entry) != ATL_BIN_KEPT || entry->time < since ||
        !atl_text_is(entry->fleet, fleet->settings->fleet) ||
        entry->fleet_version != fleet->settings->version)
        return;
    struct fleet_member *member = fleet_add_member(fleet, false);
    if (member == NULL)
        return;

    Atoll__Fleet__V1__Record *record = member->record;
    record->bin_entry = entry->id;
    record->name = entry->name ?: record->name;
    record->vmid = entry->vmid;
    record->node = entry->node;
    record->is_container = strcmp(entry->type, "lxc") == 0;
    record->identity =
        atl_guest_identity_read(entry->config.data, entry->config.len, entry->vmid, fleet->arena);
}

struct fleet_member *fleet_find_member(const struct fleet *fleet, const char *name)
{
    uint64_t vmid = 0;
    const bool is_id = atl_uint_from_text(name, &vmid) && vmid > 0;
    for (size_t i = 0; i < fleet->members.count; i++) {
        const Atoll__Fleet__V1__Record *record = fleet->members.items[i]->record;
        if (is_id ? record->vmid == vmid : strcmp(record->name, name) == 0)
            return fleet->members.items[i];
    }
    return NULL;
}

/* The mark still counts after the adoption, because a guest may return from a backup that has only the mark.
 */
bool fleet_recognize_guest(const Atoll__Fleet__V1__Record *record, const char *text,
                           struct fleet_guest *guest, struct atl_arena *arena)
{
    const char *identity = atl_guest_identity_read(text, strlen(text), record->vmid, arena);
    const bool has_mark = strstr(text, record->mark) != NULL;
    guest->marked_identity = has_mark ? identity : NULL;
    return has_mark || atl_guest_identity_compare(identity, record->identity) == ATL_GUEST_SAME;
}

char *fleet_unmark_notes(const char *notes, const char *mark, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf kept = {0};
    for (const char *line = notes; *line != '\0'; line = atl_text_next_line(line)) {
        const size_t length = (size_t)(atl_text_next_line(line) - line);
        if (memmem(line, length, mark, strlen(mark)) == NULL)
            atl_buf_add(&kept, line, length);
    }
    return kept.length > 0 && kept.data[strspn(kept.data, "\n")] != '\0' ? atl_arena_strdup(arena, kept.data)
                                                                         : NULL;
}

void fleet_enter_phase(Atoll__Fleet__V1__Record *record, enum fleet_phase phase, int64_t now)
{
    record->phase = phase;
    record->since = now;
    record->down_since = 0;
    record->has_failed = false;
    record->error = NULL;
}

bool fleet_is_alive(const struct fleet_member *member)
{
    return member->record->phase == FLEET_PREPARING || member->record->phase == FLEET_READY;
}

bool fleet_is_serving(const struct fleet_member *member)
{
    return member->record->phase == FLEET_READY && member->guest.presence == FLEET_PRESENT &&
           member->guest.is_running;
}

bool fleet_is_outdated(const struct fleet *fleet, const struct fleet_member *member)
{
    return member->record->version != fleet->settings->version;
}

/* A member on a silent node may still do its work, but a spare there is of no use. */
bool fleet_is_counted(const struct fleet *fleet, const struct fleet_member *member)
{
    return fleet_is_alive(member) && !member->record->is_base && member->record->user == NULL &&
           (member->guest.presence != FLEET_UNKNOWN || !fleet_is_pool(fleet->settings));
}
