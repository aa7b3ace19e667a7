/*
 * A record ends when a check notices the change, which is later than the change itself. So the record for a
 * time is the first that ended after it, and in doubt the older one.
 */
#include "core/recovery/history.h"

#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static bool belongs_elsewhere(const Atoll__Recovery__V1__Member *member)
{
    return member != NULL && (member->is_here || member->is_unsettled);
}

static Atoll__Recovery__V1__Member *find_listed(const struct site_members *list, uint32_t vmid)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i]->vmid == vmid)
            return list->items[i];
    return NULL;
}

/* Returns the record that had not ended at that time, or else the open one, or NULL. before 0: the open one.
 */
static Atoll__Recovery__V1__Member *find_record(const Atoll__Recovery__V1__State *state, uint32_t vmid,
                                                int64_t before)
{
    for (size_t i = 0; i < state->n_history; i++) { /* those of one id are in the order of time */
        Atoll__Recovery__V1__Member *record = state->history[i];
        if (record->vmid == vmid && (!record->has_until || (before != 0 && record->until >= before)))
            return record;
    }
    return NULL;
}

static bool is_same_guest(const Atoll__Recovery__V1__Member *one, const Atoll__Recovery__V1__Member *other)
{
    const enum atl_guest_match match = site_member_match(one, other->identity, false);
    return one->vmid == other->vmid && match != ATL_GUEST_OTHER && strcmp(one->type, other->type) == 0;
}

/* A record has what the site tells, and what the plan knows about the copy. */
static Atoll__Recovery__V1__Member *copy_record(const Atoll__Recovery__V1__Member *from,
                                                struct atl_arena *arena)
{
    Atoll__Recovery__V1__Member *record = atl_arena_copy(arena, from, sizeof *from);
    record->base.n_unknown_fields = 0;
    record->settings = record->restoring = NULL;
    record->is_here = record->is_unsettled = record->needs_fence = record->needs_rescue = record->runs =
        false;
    return record;
}

struct history_span {
    int64_t length_s;
    size_t size_bytes;
    int64_t *until;
};

struct history_spans {
    struct history_span *items;
    size_t count;
    size_t capacity;
};

static int by_falling_length(const void *one, const void *other)
{
    const struct history_span *left = one;
    const struct history_span *right = other;
    return ATL_COMPARE(right->length_s, left->length_s) ?: ATL_COMPARE(*left->until, *right->until);
}

/* Sets `until` to 0 in the records that must go: the old ones, and the shortest. So a flood of changes pushes
 * nothing out. */
static void mark_surplus(struct history_spans *spans, int64_t now)
{
    size_t size_bytes = 0;
    if (spans->count == 0)
        return;
    qsort(spans->items, spans->count, sizeof *spans->items, by_falling_length);
    for (const struct history_span *span = spans->items; span < spans->items + spans->count; span++) {
        if (*span->until > now - SITE_HISTORY_S && size_bytes + span->size_bytes <= SITE_HISTORY_BYTES)
            size_bytes += span->size_bytes;
        else
            *span->until = 0;
    }
}

#define SPAN_OF(record)                                                                                      \
    (struct history_span)                                                                                    \
    {                                                                                                        \
        (record)->until - (record)->since, protobuf_c_message_get_packed_size(&(record)->base),              \
            &(record)->until                                                                                 \
    }

static void store_records(Atoll__Recovery__V1__State *state, const struct site_members *records, int64_t now,
                          struct atl_arena *arena)
{
    struct history_spans spans = {0};
    for (size_t i = 0; i < records->count; i++)
        if (records->items[i]->has_until)
            ATL_PUSH(arena, &spans, SPAN_OF(records->items[i]));
    mark_surplus(&spans, now);
    state->history = records->items;
    state->n_history = 0;
    for (size_t i = 0; i < records->count; i++)
        if (!records->items[i]->has_until || records->items[i]->until != 0)
            state->history[state->n_history++] = records->items[i];
}

/* Returns the record as it stays in the history. seen may be NULL. */
static Atoll__Recovery__V1__Member *update_record(Atoll__Recovery__V1__Member *record,
                                                  const Atoll__Recovery__V1__Member *seen, int64_t now,
                                                  struct atl_arena *arena)
{
    if (seen == NULL || !is_same_guest(record, seen) || strcmp(record->pool ?: "", seen->pool ?: "") != 0 ||
        strcmp(record->tags ?: "", seen->tags ?: "") != 0) {
        pb_recovery_member_set_until(record, now);
        return record;
    }
    Atoll__Recovery__V1__Member *updated = copy_record(seen, arena);
    pb_recovery_member_set_since(updated, record->since);
    return updated;
}

/* The site no longer decides about a guest that is here, or on its way. */
static void record_members(Atoll__Recovery__V1__State *state, const struct site_members *seen, int64_t now,
                           struct atl_arena *arena)
{
    const struct site_members known = {.items = state->members, .count = state->n_members};
    const int64_t since = state->n_history > 0 ? now : 0;
    struct site_members records = {0};
    for (size_t i = 0; i < state->n_history; i++) {
        Atoll__Recovery__V1__Member *record = state->history[i];
        const Atoll__Recovery__V1__Member *member = find_listed(&known, record->vmid);
        if (!record->has_until && !belongs_elsewhere(member))
            record = update_record(record, find_listed(seen, record->vmid), now, arena);
        ATL_PUSH(arena, &records, record);
    }
    store_records(state, &records, now, arena);

    records.count = state->n_history;
    for (size_t i = 0; i < seen->count; i++) {
        if (find_record(state, seen->items[i]->vmid, 0) != NULL ||
            belongs_elsewhere(find_listed(&known, seen->items[i]->vmid)))
            continue;
        ATL_PUSH(arena, &records, copy_record(seen->items[i], arena));
        pb_recovery_member_set_since(records.items[records.count - 1], since);
    }
    state->history = records.items;
    state->n_history = records.count;
}

/* A member may leave the list, and come back from its record. */
static void record_copies(Atoll__Recovery__V1__State *state, const struct site_members *known)
{
    for (size_t i = 0; i < state->n_history; i++) {
        Atoll__Recovery__V1__Member *record = state->history[i];
        const Atoll__Recovery__V1__Member *member = find_listed(known, record->vmid);
        if (member == NULL || !is_same_guest(member, record))
            continue;
        record->local_identity = member->local_identity;
        pb_recovery_member_set_copy_time(record, member->copy_time);
    }
}

struct member_choice {
    const Atoll__Recovery__V1__Plan *plan;
    struct site_members known;
    struct site_members chosen;
    struct atl_arena *arena;
};

/* The first offer for an id counts. */
static void offer_member(struct member_choice *choice, Atoll__Recovery__V1__Member *member)
{
    if (find_listed(&choice->chosen, member->vmid) != NULL ||
        (!belongs_elsewhere(member) && !site_plan_selects(choice->plan, member)))
        return;
    ATL_PUSH(choice->arena, &choice->chosen, member);
}

static void offer_record(struct member_choice *choice, const Atoll__Recovery__V1__Member *record)
{
    Atoll__Recovery__V1__Member *member = copy_record(record, choice->arena);
    const Atoll__Recovery__V1__Member *known = find_listed(&choice->known, record->vmid);
    if (known != NULL && is_same_guest(known, member))
        site_member_inherit(member, known);
    else /* the copy here may be that of a later guest */
        member->local_identity = member->local_identity ?: member->identity;
    offer_member(choice, member);
}

/* The survey takes the type of an unknown guest from its backup. One that the site has had keeps its
 * identity. */
static void offer_named(struct member_choice *choice, const Atoll__Recovery__V1__State *state)
{
    const struct atl_list ids = site_plan_named_ids(choice->plan, choice->arena);
    for (size_t i = 0; i < ids.count; i++) {
        auto member = pb_recovery_member_new(choice->arena);
        member->vmid = (uint32_t)strtoul(ids.items[i], NULL, 10);
        pb_recovery_member_set_type(member, "");
        for (size_t k = state->n_history; k > 0; k--)
            if (state->history[k - 1]->vmid == member->vmid)
                offer_record(choice, state->history[k - 1]);
        offer_member(choice, member);
    }
}

/* Without guests from the site, the plan keeps its last list. The site may have been wiped. */
static void offer_known(struct member_choice *choice, const Atoll__Recovery__V1__State *state,
                        const struct site_members *seen)
{
    bool has_open_record = false;
    for (size_t i = 0; i < choice->known.count; i++) {
        Atoll__Recovery__V1__Member *member = choice->known.items[i];
        const Atoll__Recovery__V1__Member *last = find_listed(seen, member->vmid);
        if (last != NULL && is_same_guest(member, last))
            pb_recovery_member_set_was_stopped(member, last->was_stopped);
        if (!member->has_until)
            offer_member(choice, member);
    }
    for (size_t i = 0; i < state->n_history; i++) {
        has_open_record |= !state->history[i]->has_until;
        if (!state->history[i]->has_until)
            offer_record(choice, state->history[i]);
    }
    for (size_t i = 0; !has_open_record && i < choice->known.count; i++)
        offer_member(choice, choice->known.items[i]);
}

/* The copy of a guest that has left, and has come back, is still its own. */
static struct site_members select_seen(struct member_choice *choice, const Atoll__Recovery__V1__State *state,
                                       const struct site_members *guests)
{
    struct site_members seen = {0};
    for (size_t i = 0; i < guests->count; i++) {
        Atoll__Recovery__V1__Member *guest = guests->items[i];
        const Atoll__Recovery__V1__Member *known = find_listed(&choice->known, guest->vmid);
        if (!site_plan_selects(choice->plan, guest))
            continue;
        for (size_t k = state->n_history; k > 0 && (known == NULL || !is_same_guest(known, guest)); k--)
            known = state->history[k - 1]->vmid == guest->vmid ? state->history[k - 1] : known;
        if (known != NULL)
            site_member_inherit(guest, known);
        ATL_PUSH(choice->arena, &seen, guest);
    }
    return seen;
}

bool site_history_refresh(Atoll__Recovery__V1__State *state, const Atoll__Recovery__V1__Plan *plan,
                          const struct site_sight *sight, struct atl_arena *arena)
{
    struct member_choice choice = {
        plan, {.items = state->members, .count = state->n_members}, .arena = arena};
    record_copies(state, &choice.known);
    const struct site_members seen = select_seen(&choice, state, &sight->guests);
    const bool is_current = sight->has_answered && seen.count > 0;
    if (sight->has_answered)
        record_members(state, &seen, sight->now, arena);

    for (size_t i = 0; i < state->n_members; i++)
        if (belongs_elsewhere(state->members[i]))
            offer_member(&choice, state->members[i]);
    for (size_t i = 0; i < state->n_history; i++)
        if (state->history[i]->has_until &&
            find_record(state, state->history[i]->vmid, sight->before) == state->history[i])
            offer_record(&choice, state->history[i]);
    if (!is_current)
        offer_known(&choice, state, &seen);
    for (size_t i = 0; i < seen.count; i++)
        offer_member(&choice, seen.items[i]);
    offer_named(&choice, state);

    state->members = choice.chosen.items;
    state->n_members = choice.chosen.count;
    return is_current;
}

bool site_history_came_after(const Atoll__Recovery__V1__State *state,
                             const Atoll__Recovery__V1__Member *member, int64_t time)
{
    for (size_t i = 0; i < state->n_history; i++)
        if (is_same_guest(state->history[i], member))
            return state->history[i]->since >= time;
    return state->n_history > 0 && member->type[0] != '\0'; /* only the view has seen it */
}

struct site_members site_history_list_left(const Atoll__Recovery__V1__State *state,
                                           const Atoll__Recovery__V1__Plan *plan, struct atl_arena *arena)
{
    const struct site_members members = {.items = state->members, .count = state->n_members};
    struct site_members left = {0};
    for (size_t i = 0; i < state->n_history; i++) {
        Atoll__Recovery__V1__Member *record = state->history[i];
        const Atoll__Recovery__V1__Member *member = find_listed(&members, record->vmid);
        bool has_left = record->has_until && record->until > state->accepted_until &&
                        site_plan_selects(plan, record) &&
                        !(belongs_elsewhere(member) && is_same_guest(record, member));
        for (size_t k = i + 1; has_left && k < state->n_history; k++)
            has_left = !is_same_guest(record, state->history[k]);
        if (has_left)
            ATL_PUSH(arena, &left, record);
    }
    return left;
}

void site_history_forget_copy(Atoll__Recovery__V1__State *state, Atoll__Recovery__V1__Member *member)
{
    member->copy_time = 0;
    for (size_t i = 0; i < state->n_history; i++)
        if (state->history[i]->vmid == member->vmid)
            state->history[i]->copy_time = 0;
}

void site_history_record_needs(Atoll__Recovery__V1__State *state, const struct site_needs *found, int64_t now,
                               struct atl_arena *arena)
{
    struct site_needs former = {0};
    struct history_spans spans = {0};
    for (size_t i = 0; i < state->n_former_needs; i++)
        ATL_PUSH(arena, &former, state->former_needs[i]);
    for (size_t i = 0; i < found->count; i++)
        pb_recovery_need_set_since(found->items[i], state->n_needs > 0 ? now : 0);
    for (size_t i = 0; i < state->n_needs; i++) {
        Atoll__Recovery__V1__Need *old = state->needs[i];
        Atoll__Recovery__V1__Need *next = site_needs_find(found, old->kind, old->name);
        if (next != NULL && site_need_equals(old, next, arena)) {
            next->since = old->since;
            continue;
        }
        pb_recovery_need_set_until(old, now);
        ATL_PUSH(arena, &former, old);
    }
    for (size_t i = 0; i < former.count; i++)
        ATL_PUSH(arena, &spans, SPAN_OF(former.items[i]));
    mark_surplus(&spans, now);

    state->needs = found->items;
    state->n_needs = found->count;
    state->former_needs = former.items;
    state->n_former_needs = 0;
    for (size_t i = 0; i < former.count; i++)
        if (former.items[i]->until != 0)
            state->former_needs[state->n_former_needs++] = former.items[i];
}

struct site_needs site_history_needs(const Atoll__Recovery__V1__State *state, int64_t before,
                                     struct atl_arena *arena)
{
    struct site_needs needs = {0};
    for (size_t i = 0; before != 0 && i < state->n_former_needs; i++) {
        Atoll__Recovery__V1__Need *need = state->former_needs[i];
        if (need->until >= before && site_needs_find(&needs, need->kind, need->name) == NULL)
            ATL_PUSH(arena, &needs, need);
    }
    for (size_t i = 0; i < state->n_needs; i++)
        if (site_needs_find(&needs, state->needs[i]->kind, state->needs[i]->name) == NULL)
            ATL_PUSH(arena, &needs, state->needs[i]);
    return needs;
}
