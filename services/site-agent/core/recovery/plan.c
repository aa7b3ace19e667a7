/* Decides what a recovery plan covers, and what each verb does with a guest. */
#include "core/recovery/plan.h"

#include <stdio.h>
#include <strings.h>

#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"
#include "pure/formats/calendar.h"
#include "pure/storage/storage_map.h"

constexpr int PLANS_MAX = 64;
constexpr int DEFAULT_AGE_MINUTES = 1560;

const char *const site_verb_names[] = {"check", "rehearse", "move", "recover", "return"};
const char *const site_step_names[SITE_STEPS] = {
    "rescue", "backup-ahead", "copy-ahead", "stop",  "backup", "lock",   "restore", "isolate",
    "switch", "live-restore", "release",    "start", "check",  "finish", "remove"};

static enum atl_code check_group(const Atoll__Recovery__V1__GroupSlot *slot, struct atl_error *err)
{
    const Atoll__Recovery__V1__Group *group = slot->value;
    ATL_FREE_AT_EXIT char *name = atl_format("group%" PRIu32, slot->index);
    if (group->guests == NULL && group->tag == NULL && group->pool == NULL)
        return atl_fail(err, ATL_E_INVALID, name, "a group needs guests, a tag or a pool");
    if (atl_text_is(group->check, "port") != (group->has_port != 0))
        return atl_fail(err, ATL_E_INVALID, name, "give check=port and a port together");
    if (atl_text_is(group->check, "command") != (group->command != NULL))
        return atl_fail(err, ATL_E_INVALID, name, "give check=command and a command together");
    return ATL_OK;
}

static enum atl_code check_plan(struct atl_objects *objects, struct atl_change *change, struct atl_error *err)
{
    const Atoll__Recovery__V1__Settings *settings =
        ((const Atoll__Recovery__V1__Plan *)change->after)->settings;
    if (settings->guests == NULL && settings->tag == NULL && settings->pool == NULL && settings->n_group == 0)
        return atl_fail(err, ATL_E_INVALID, "guests", "a plan needs guests, a tag, a pool or a group");
    for (size_t i = 0; i < settings->n_group; i++)
        ATL_TRY(check_group(settings->group[i], err));

    struct atl_errors *errors = atl_arena_new(objects->arena, struct atl_errors);
    atl_storage_map_check(settings->storage_map ?: "1", "storage-map", errors);
    atl_storage_map_check(settings->bridge_map ?: "1", "bridge-map", errors);
    if (errors->count > 0)
        return atl_fail_as(err, ATL_E_INVALID, errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    struct atl_calendar calendar;
    return settings->schedule != NULL ? atl_calendar_parse(settings->schedule, &calendar, err) : ATL_OK;
}

static bool is_usable(const struct atl_section *section)
{
    const Atoll__Recovery__V1__Plan *plan = (const void *)section->message;
    return plan != NULL && plan->plan != NULL && plan->site != NULL && plan->storage != NULL &&
           strcmp(plan->site, "local") != 0;
}

const struct atl_collection site_plan_collection = {
    .path = ATL_PLANS_FILE,
    .table = &atl_msg_recovery_v1_Plan,
    .noun = "recovery plan",
    .id_field = "plan",
    .type = "plan",
    .required = "site storage",
    .count_max = PLANS_MAX,
    .drops_empty = true,
    .is_usable = is_usable,
    .check = check_plan,
};

unsigned int site_plan_steps(enum site_verb verb, const Atoll__Recovery__V1__Member *member, bool is_live)
{
    const unsigned int boot = SITE_STEP(SITE_START) | SITE_STEP(SITE_VERIFY);
    const unsigned int arrival = SITE_STEP(SITE_RELEASE) | boot | SITE_STEP(SITE_FINISH);
    if (member->is_here && (verb == SITE_CHECK || verb == SITE_REHEARSE))
        return 0;
    if (verb == SITE_REHEARSE)
        return SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_ISOLATE) | boot | SITE_STEP(SITE_REMOVE);

    /* The guest already belongs to the target. That includes one whose move in the other direction broke off.
     */
    if ((member->is_here != 0) == (verb != SITE_RETURN))
        return member->is_unsettled ? arrival | (member->restoring != NULL ? SITE_STEP(SITE_LIVE_RESTORE) : 0)
                                    : 0;

    if (verb == SITE_CHECK || verb == SITE_RECOVER)
        return SITE_STEP(is_live && strcmp(member->type, "qemu") == 0 ? SITE_LIVE_RESTORE : SITE_RESTORE) |
               SITE_STEP(SITE_SWITCH) | arrival;
    return (member->needs_rescue || member->needs_fence ? SITE_STEP(SITE_RESCUE) : 0) |
           SITE_STEP(SITE_BACKUP_AHEAD) | SITE_STEP(SITE_COPY_AHEAD) | SITE_STEP(SITE_STOP) |
           SITE_STEP(SITE_BACKUP) | SITE_STEP(SITE_LOCK) | SITE_STEP(SITE_RESTORE) | SITE_STEP(SITE_SWITCH) |
           arrival;
}

bool site_list_has(const char *list, const char *item)
{
    for (const char *at = list ?: ""; item != NULL && *at != '\0'; at += strspn(at, ",; ")) {
        const size_t length = strcspn(at, ",; ");
        if (length == strlen(item) && strncasecmp(at, item, length) == 0)
            return true;
        at += length;
    }
    return false;
}

char *site_tags_change(const char *tags, const char *tag, bool is_wanted, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    char *rest = atl_arena_strdup(arena, tags);
    for (const char *one; (one = strsep(&rest, ",; ")) != NULL;)
        if (one[0] != '\0' && strcmp(one, tag) != 0)
            atl_buf_printf(&out, ";%s", one);
    if (is_wanted)
        atl_buf_printf(&out, ";%s", tag);
    return atl_arena_strdup(arena, out.length > 0 ? out.data + 1 : "");
}

static bool names_member(const char *guests, const char *tag, const char *pool,
                         const Atoll__Recovery__V1__Member *member)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%" PRIu32, member->vmid);
    const char *below = pool != NULL ? atl_text_after(member->pool ?: "", pool) : NULL;
    return site_list_has(guests, id) || site_list_has(member->tags, tag) ||
           (below != NULL && (below[0] == '\0' || below[0] == '/'));
}

const Atoll__Recovery__V1__GroupSlot *site_plan_group(const Atoll__Recovery__V1__Plan *plan,
                                                      const Atoll__Recovery__V1__Member *member)
{
    const Atoll__Recovery__V1__GroupSlot *first = NULL;
    for (size_t i = 0; i < plan->settings->n_group; i++) {
        const Atoll__Recovery__V1__GroupSlot *slot = plan->settings->group[i];
        if (names_member(slot->value->guests, slot->value->tag, slot->value->pool, member) &&
            (first == NULL || slot->index < first->index))
            first = slot;
    }
    return first;
}

bool site_plan_selects(const Atoll__Recovery__V1__Plan *plan, const Atoll__Recovery__V1__Member *member)
{
    const Atoll__Recovery__V1__Settings *settings = plan->settings;
    return names_member(settings->guests, settings->tag, settings->pool, member) ||
           site_plan_group(plan, member) != NULL;
}

struct atl_list site_plan_named_ids(const Atoll__Recovery__V1__Plan *plan, struct atl_arena *arena)
{
    const char *all = plan->settings->guests ?: "";
    for (size_t i = 0; i < plan->settings->n_group; i++)
        all = atl_arena_format(arena, "%s,%s", all, plan->settings->group[i]->value->guests ?: "");
    return atl_list_from_text(all, arena);
}

int64_t site_plan_goal_s(const Atoll__Recovery__V1__Plan *plan)
{
    return (int64_t)(plan->settings->has_max_age ? plan->settings->max_age : DEFAULT_AGE_MINUTES) * 60;
}

/* A return brings the identity of the copy to the site, so both count at both places. */
enum atl_guest_match site_member_match(const Atoll__Recovery__V1__Member *member, const char *identity,
                                       bool is_here)
{
    if (atl_guest_identity_compare(identity, is_here ? member->identity : member->local_identity) ==
        ATL_GUEST_SAME)
        return ATL_GUEST_SAME;
    return atl_guest_identity_compare(identity, is_here ? member->local_identity : member->identity);
}

void site_member_inherit(Atoll__Recovery__V1__Member *member, const Atoll__Recovery__V1__Member *known)
{
    /* The copy of the former guest must not count as one of the new guest. */
    const bool is_replaced = site_member_match(known, member->identity, false) == ATL_GUEST_OTHER;
    member->local_identity = is_replaced ? member->identity : known->local_identity;
    pb_recovery_member_set_copy_time(member, is_replaced ? 0 : known->copy_time);
}

/* The return of a guest writes under the id that it had here, which another guest may have at the site. */
static bool is_of_guest(const Atoll__Storage__V1__ContentRow *backup, struct site_backup_choice choice)
{
    char own[64];
    const char *notes = backup->notes ?: "";
    (void)snprintf(own, sizeof own, SITE_RETURN_NOTE, choice.vmid);
    if (choice.note != NULL)
        return atl_text_begins(notes, choice.note);
    return choice.member == NULL || !atl_text_begins(notes, SITE_RETURN_PREFIX) ||
           atl_text_begins(notes, own);
}

const Atoll__Storage__V1__ContentRow *site_plan_choose_backup(
    const Atoll__Storage__V1__ListContentReply *backups, struct site_backup_choice choice)
{
    const Atoll__Storage__V1__ContentRow *newest = NULL;
    for (size_t i = 0; i < backups->n_entry; i++) {
        const Atoll__Storage__V1__ContentRow *backup = backups->entry[i];
        if (backup->vmid != choice.vmid || backup->volid == NULL || !is_of_guest(backup, choice) ||
            (choice.type != NULL && strcmp(backup->subtype ?: "", choice.type) != 0) ||
            (choice.member != NULL &&
             site_member_match(choice.member, backup->identity, false) == ATL_GUEST_OTHER))
            continue;
        /* A rescued guest is older than its backup's time says. */
        const bool is_sound =
            (backup->verification == NULL || !atl_text_is(backup->verification->state, "failed")) &&
            !atl_text_begins(backup->notes ?: "", SITE_RESCUE_NOTE);
        if (is_sound && (choice.before == 0 || backup->ctime < choice.before) &&
            backup->ctime > (newest != NULL ? newest->ctime : 0))
            newest = backup;
    }
    return newest;
}

bool site_sockets_listen(const char *table, uint32_t port)
{
    char wanted[16];
    (void)snprintf(wanted, sizeof wanted, "%04" PRIX32, port);
    for (const char *line = table; *line != '\0'; line = atl_text_next_line(line)) {
        char start[128];
        char address[33];
        char own_port[5];
        char state[3];
        (void)snprintf(start, sizeof start, "%.*s", (int)strcspn(line, "\n"), line);
        if (sscanf(start, "%*s %32[0-9A-F]:%4s %*s %2s", address, own_port, state) == 3 &&
            strcmp(own_port, wanted) == 0 && strcmp(state, "0A") == 0 &&
            !atl_text_ends(address, "0100007F") && strcmp(address, "00000000000000000000000001000000") != 0)
            return true;
    }
    return false;
}

static void summarize_check(Atoll__Recovery__V1__PlanRow *row, const Atoll__Recovery__V1__Report *check,
                            int64_t now)
{
    int64_t oldest = -1;
    for (size_t i = 0; i < check->n_guests; i++)
        if (check->guests[i]->has_data_age && check->guests[i]->data_age > oldest)
            oldest = check->guests[i]->data_age;
    if (oldest >= 0)
        pb_recovery_plan_row_set_data_age(row, oldest + now - check->head->started);

    const char *fresh = row->difference != NULL || row->left != NULL ? "degraded" : "ready";
    const char *working = oldest > check->goal ? "stale" : fresh;
    pb_recovery_plan_row_set_status(row, check->head->error != NULL ? "failing" : working);
    pb_recovery_plan_row_set_checked(row, check->head->started);
    row->problem = check->head->error;
}

void site_plan_summarize(Atoll__Recovery__V1__PlanRow *row, const Atoll__Recovery__V1__State *state,
                         const Atoll__Recovery__V1__Report *check, const Atoll__Recovery__V1__Report *last,
                         int64_t now)
{
    size_t here = 0;
    for (size_t i = 0; i < state->n_members; i++) {
        here += state->members[i]->is_here != 0;
        row->unfenced += state->members[i]->needs_fence != 0;
    }
    const char *moved = here == state->n_members ? "here" : "mixed";
    row->has_unfenced = true;
    row->has_rehearsed = state->has_rehearsed;
    row->rehearsed = state->rehearsed;
    row->rehearsal_error = state->rehearsal_error;
    pb_recovery_plan_row_set_count(row, (uint32_t)state->n_members);
    pb_recovery_plan_row_set_place(row, here == 0 ? "there" : moved);

    pb_recovery_plan_row_set_status(row, "unchecked");
    for (size_t i = 0; check != NULL && row->difference == NULL && i < check->n_differences; i++)
        if (!ATL_TEXTS_HAVE(state->accepted, state->n_accepted, check->differences[i]))
            row->difference = check->differences[i];
    if (check != NULL)
        summarize_check(row, check, now);
    if (last == NULL)
        return;
    row->verb = last->head->verb;
    row->result = last->head->result;
    row->upid = last->head->upid;
}
