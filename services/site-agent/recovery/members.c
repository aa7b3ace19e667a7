/* Keeps the list of a plan's guests, because a lost site can no longer tell. */
#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/site/v1/view.msg.h"
#include "pure/guest_identity.h"
#include "pure/lines.h"
#include "pure/map.h"
#include "pure/text.h"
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
    Atoll__Recovery__V1__Member *member = pb_recovery_member_new(arena);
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

static void put_member(struct site_run *run, struct atl_map *members, Atoll__Recovery__V1__Member *member)
{
    const char *id = site_format_id(&run->scratch, member->vmid);
    if (atl_map_get(members, id) == NULL)
        atl_map_put(members, id, member, &run->scratch);
}

/* Returns whether the guest belongs to the plan. */
static bool add_from_site(struct site_run *run, struct atl_map *members,
                          const Atoll__Cluster__V1__ResourcesRow *row)
{
    Atoll__Recovery__V1__Member *member = read_entry(row, run->call->arena);
    if (!is_candidate(row) || !site_plan_selects(run->plan, member))
        return false;
    const Atoll__Recovery__V1__Member *known = site_run_find_member(run, member->vmid);
    if (known != NULL)
        site_member_inherit(member, known);
    put_member(run, members, member);
    return true;
}

/* The survey takes the type of such a guest from its backup. */
static void add_named(struct site_run *run, struct atl_map *members)
{
    const struct atl_list ids = site_plan_named_ids(run->plan, &run->scratch);
    for (size_t i = 0; i < ids.count; i++) {
        Atoll__Recovery__V1__Member *member = pb_recovery_member_new(run->call->arena);
        member->vmid = (uint32_t)strtoul(ids.items[i], NULL, 10);
        pb_recovery_member_set_type(member, "");
        put_member(run, members, member);
    }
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

/* The view may have seen guests that came after the last check. */
static void add_last_seen(struct site_run *run, struct atl_map *members)
{
    Atoll__Site__V1__Query query = pb_site_query();
    const Atoll__Site__V1__ResourceList *rows = NULL;
    struct atl_error error = {0};
    pb_site_query_set_site(&query, run->plan->site);
    pb_site_query_set_type(&query, "vm");
    if (ATL_CALL(site_client(&run->here), site_v1_View_ListResources, &query, &rows, &error) != ATL_OK) {
        site_report_note(run, "guests that came after the last check may be missing: %s", error.text);
        return;
    }
    for (size_t i = 0; i < rows->n_entry; i++)
        if (rows->entry[i]->row != NULL)
            (void)add_from_site(run, members, rows->entry[i]->row);
}

enum atl_code site_members_refresh(struct site_run *run, struct atl_error *err)
{
    Atoll__Recovery__V1__State *state = run->state;
    struct atl_map members = {0};
    for (size_t i = 0; i < state->n_members; i++)
        if (state->members[i]->is_here || state->members[i]->is_unsettled)
            put_member(run, &members, state->members[i]);

    /* A site without any of the guests may have been wiped, and then the old list is needed. */
    struct atl_map guests = {0};
    const bool has_answered = read_site(run, &guests);
    bool is_current = false;
    for (size_t i = 0; i < guests.count; i++)
        is_current |= add_from_site(run, &members, guests.items[i].value);
    for (size_t i = 0; !is_current && i < state->n_members; i++)
        if (site_plan_selects(run->plan, state->members[i]))
            put_member(run, &members, state->members[i]);
    if (!has_answered && !run->options->force)
        add_last_seen(run, &members);
    add_named(run, &members);
    if (members.count > SITE_MEMBERS_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the plan has %zu guests, and the limit is %d", members.count,
                        SITE_MEMBERS_MAX);

    state->members = atl_arena_array(run->call->arena, Atoll__Recovery__V1__Member *, members.count + 1);
    for (state->n_members = 0; state->n_members < members.count; state->n_members++)
        state->members[state->n_members] = members.items[state->n_members].value;
    if (members.count == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "no known guest of site '%s' matches the plan",
                        run->plan->site);

    struct atl_error error = {0};
    if (is_current && site_needs_collect(run, &guests, &error) != ATL_OK)
        site_report_note(run, "the plan keeps its former pools, permissions and firewall objects: %s",
                         error.text);
    return site_run_save(run, err);
}
