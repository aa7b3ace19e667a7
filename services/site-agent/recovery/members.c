/* Keeps the list of a plan's guests, because a lost site can no longer tell. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/map.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"
#include "recovery/run.h"

/* Returns a copy without the blanks at its ends, or NULL in place of an empty one. text may be NULL. */
static char *copy_trimmed(const char *text, struct atl_arena *arena)
{
    char *copy = atl_text_trim(atl_arena_strdup(arena, text ?: ""));
    return copy[0] != '\0' ? copy : NULL;
}

static Atoll__Recovery__V1__Member *read_entry(const Atoll__Cluster__V1__ResourcesRow *row,
                                               struct atl_arena *arena)
{
    auto member = pb_recovery_member_new(arena);
    const char *ha_state = row->hastate ?: "";
    member->vmid = row->vmid;
    member->name = copy_trimmed(row->name, arena);
    member->pool = copy_trimmed(row->pool, arena);
    member->tags = copy_trimmed(row->tags, arena);
    member->identity =
        atl_guest_identity_is_valid(row->identity) ? atl_arena_strdup(arena, row->identity) : NULL;
    pb_recovery_member_set_type(member, atl_text_is(row->type, "lxc") ? "lxc" : "qemu");
    pb_recovery_member_set_memory(member, (uint64_t)row->maxmem);
    pb_recovery_member_set_has_ha(member, ha_state[0] != '\0' && strcmp(ha_state, "ignored") != 0);
    pb_recovery_member_set_was_stopped(member, atl_text_is(row->status, "stopped"));
    return member;
}

static bool is_candidate(const Atoll__Cluster__V1__ResourcesRow *row)
{
    return row->has_vmid && !row->template_ && row->vmid < SITE_FIRST_TEMPORARY_ID &&
           (strstr(row->tags ?: "", SITE_STANDBY_TAG) == NULL || row->lock == NULL || row->lock[0] == '\0');
}

const Atoll__Recovery__V1__Member *site_run_find_member(const struct site_run *run, uint32_t vmid)
{
    for (size_t i = 0; i < run->state->n_members; i++)
        if (run->state->members[i]->vmid == vmid)
            return run->state->members[i];
    return NULL;
}

struct site_members site_members_read(const struct atl_map *guests, struct atl_arena *arena)
{
    struct site_members members = {0};
    for (size_t i = 0; i < guests->count; i++)
        if (is_candidate(guests->items[i].value))
            ATL_PUSH(arena, &members, read_entry(guests->items[i].value, arena));
    return members;
}

/* Returns whether the site has told its guests. */
static bool read_site(struct site_run *run, struct atl_map *ret_guests)
{
    struct atl_error error = {0};
    if (run->verb == SITE_RECOVER) /* a site that answers may be in the hands of an intruder */
        return false;
    if (site_api_index_guests(&run->there, ret_guests, &error) == ATL_OK)
        return true;
    site_report_note(run, "the plan uses what it last knew about the site: %s", error.text);
    return false;
}

/* A guest that someone has deleted here has nothing to return. */
static enum atl_code drop_deleted(struct site_run *run, struct atl_error *err)
{
    Atoll__Recovery__V1__State *state = run->state;
    struct atl_map guests = {0};
    size_t kept = 0;
    ATL_TRY(site_api_index_guests(&run->here, &guests, err));
    for (size_t i = 0; i < state->n_members; i++) {
        Atoll__Recovery__V1__Member *member = state->members[i];
        const uint32_t vmid = member->vmid + run->plan->settings->id_offset;
        if (!member->is_here || member->is_unsettled ||
            site_guest_find(&run->here, &guests, vmid).node != NULL)
            state->members[kept++] = member;
        else
            site_report_note(run,
                             "guest %" PRIu32 " no longer exists here, so its old guest %" PRIu32
                             " stays locked; unlock or delete that at its site",
                             vmid, member->vmid);
    }
    state->n_members = kept;
    return ATL_OK;
}

static void report_left(struct site_run *run)
{
    const struct site_members left = site_history_list_left(run->state, run->plan, &run->scratch);
    for (size_t i = 0; i < left.count; i++)
        if (run->verb == SITE_CHECK ||
            (run->verb == SITE_RECOVER &&
             (!run->options->has_before || left.items[i]->until < run->options->before)))
            site_report_note(run,
                             "guest %" PRIu32
                             " (%s) has left the plan at its site; a recovery with before=%" PRId64
                             " or earlier brings it",
                             left.items[i]->vmid, left.items[i]->name ?: "no name", left.items[i]->until);
}

enum atl_code site_members_refresh(struct site_run *run, struct atl_error *err)
{
    struct atl_map guests = {0};
    struct atl_error error = {0};
    struct site_sight sight = {.now = atl_clock_wall_seconds(), .before = run->options->before};
    if (run->verb == SITE_RETURN)
        ATL_TRY(drop_deleted(run, err));
    sight.has_answered = read_site(run, &guests);
    /* The view may have seen guests that came after the last check. */
    if (!sight.has_answered && !run->options->force &&
        site_api_index_seen(&run->there, &guests, &error) != ATL_OK)
        site_report_note(run, "guests that came after the last check may be missing: %s", error.text);
    sight.guests = site_members_read(&guests, run->call->arena);

    const bool is_current = site_history_refresh(run->state, run->plan, &sight, run->call->arena);
    const size_t count = run->state->n_members;
    if (count > SITE_MEMBERS_MAX) {
        run->has_lost_state = true; /* the former list stays */
        return atl_fail(err, ATL_E_LIMIT, NULL, "the plan has %zu guests, and the limit is %d", count,
                        SITE_MEMBERS_MAX);
    }
    report_left(run);
    if (count == 0 && run->verb != SITE_RETURN)
        return atl_fail(err, ATL_E_STATE, NULL, "no known guest of site '%s' matches the plan",
                        run->plan->site);

    struct site_needs needs = {0};
    if (is_current && site_needs_collect(run, &run->there, &guests, &needs, &error) == ATL_OK)
        site_history_record_needs(run->state, &needs, sight.now, run->call->arena);
    else if (is_current)
        site_report_difference(run, "the plan keeps its former pools, permissions and firewall objects: %s",
                               error.text);
    return site_run_save(run, err);
}
