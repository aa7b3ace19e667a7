/* Keeps the list of a plan's guests, because a lost site can no longer tell. */
#include <stdlib.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/map.h"
#include "pure/text.h"
#include "recovery/run.h"

static Atoll__Recovery__V1__Member *read_entry(json_object *entry, struct atl_arena *arena)
{
    Atoll__Recovery__V1__Member *member = pb_recovery_member_new(arena);
    const char *ha_state = atl_json_text(entry, "hastate");
    member->vmid = (uint32_t)atl_json_number(entry, "vmid");
    member->name = atl_json_trimmed(entry, "name", arena);
    member->pool = atl_json_trimmed(entry, "pool", arena);
    member->tags = atl_json_trimmed(entry, "tags", arena);
    pb_recovery_member_set_type(member, strcmp(atl_json_text(entry, "type"), "lxc") == 0 ? "lxc" : "qemu");
    pb_recovery_member_set_memory(member, (uint64_t)atl_json_number(entry, "maxmem"));
    pb_recovery_member_set_has_ha(member, ha_state[0] != '\0' && strcmp(ha_state, "ignored") != 0);
    return member;
}

static bool is_candidate(json_object *entry)
{
    return atl_json_number(entry, "template") == 0 &&
           atl_json_number(entry, "vmid") < SITE_FIRST_TEMPORARY_ID &&
           (strstr(atl_json_text(entry, "tags"), SITE_STANDBY_TAG) == NULL ||
            atl_json_text(entry, "lock")[0] == '\0');
}

static void put_member(struct site_run *run, struct atl_map *members, Atoll__Recovery__V1__Member *member)
{
    const char *id = site_number(&run->scratch, member->vmid);
    if (atl_map_get(members, id) == NULL)
        atl_map_put(members, id, member, &run->scratch.arena);
}

/* Returns whether the site has a guest of the plan. */
static bool add_from_site(struct site_run *run, struct atl_map *members, json_object *guests)
{
    bool has_any = false;
    json_object_object_foreach(guests, id, entry)
    {
        (void)id;
        Atoll__Recovery__V1__Member *member = read_entry(entry, run->call->arena);
        if (!is_candidate(entry) || !site_plan_selects(run->plan, member))
            continue;
        put_member(run, members, member);
        has_any = true;
    }
    return has_any;
}

/* The survey takes the type of such a guest from its backup. */
static void add_named(struct site_run *run, struct atl_map *members)
{
    const struct atl_list ids = site_plan_named_ids(run->plan, &run->scratch.arena);
    for (size_t i = 0; i < ids.count; i++) {
        Atoll__Recovery__V1__Member *member = pb_recovery_member_new(run->call->arena);
        member->vmid = (uint32_t)strtoul(ids.items[i], NULL, 10);
        pb_recovery_member_set_type(member, "");
        put_member(run, members, member);
    }
}

static json_object *read_site(struct site_run *run)
{
    json_object *guests = NULL;
    struct atl_error error = {0};
    if (run->verb == SITE_RECOVER) /* a site that answers may be in the hands of an intruder */
        return NULL;
    if (site_api_index_guests(&run->there, &guests, &error) != ATL_OK)
        site_report_note(run, "the plan uses what it last knew about the site: %s", error.text);
    return guests;
}

/* The view may have seen guests that came after the last check. */
static void add_last_seen(struct site_run *run, struct atl_map *members)
{
    json_object *rows = NULL;
    struct atl_error error = {0};
    if (site_api_call(&run->here, "GET /cluster/sites/resources",
                      SITE_PARAMS({"site", run->plan->site}, {"type", "vm"}), &rows, &error) != ATL_OK) {
        site_report_note(run, "guests that came after the last check may be missing: %s", error.text);
        return;
    }
    (void)add_from_site(run, members, site_scratch_keep(&run->scratch, atl_json_index(rows, "vmid")));
}

enum atl_code site_members_refresh(struct site_run *run, struct atl_error *err)
{
    Atoll__Recovery__V1__State *state = run->state;
    struct atl_map members = {0};
    for (size_t i = 0; i < state->n_members; i++)
        if (state->members[i]->is_here || state->members[i]->is_unsettled)
            put_member(run, &members, state->members[i]);

    /* A site without any of the guests may have been wiped, and then the old list is needed. */
    json_object *guests = read_site(run);
    const bool is_current = guests != NULL && add_from_site(run, &members, guests);
    for (size_t i = 0; !is_current && i < state->n_members; i++)
        if (site_plan_selects(run->plan, state->members[i]))
            put_member(run, &members, state->members[i]);
    if (guests == NULL && !run->options->force)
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
    if (is_current && site_needs_collect(run, guests, &error) != ATL_OK)
        site_report_note(run, "the plan keeps its former pools, permissions and firewall objects: %s",
                         error.text);
    return site_run_save(run, err);
}
