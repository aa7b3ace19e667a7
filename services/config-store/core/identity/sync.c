/* Synchronises user.cfg with the listing of a directory. */
#include "core/identity/sync.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/access/v1/realms.msg.h"
#include "core/identity/names.h"
#include "core/identity/spelling.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/format.h"
#include "pure/formats/utf8.h"

constexpr int CHANGES_SHOWN = 500;
constexpr int EMAIL_MAX = 254;
constexpr int PROPERTY_MAX = 1024;

/* --- options --- */

char *config_sync_older_options(bool full, bool purge, struct atl_arena *arena)
{
    if (full)
        return atl_arena_strdup(arena, purge ? "acl;entry;properties" : "entry;properties");
    return atl_arena_strdup(arena, purge ? "acl" : "none");
}

enum atl_code config_sync_options(const Atoll__Access__V1__Realm *realm,
                                  const Atoll__Access__V1__SyncOptions *given, struct atl_arena *arena,
                                  Atoll__Access__V1__SyncOptions **ret_options, struct atl_error *err)
{
    if (!config_realm_is_directory(realm))
        return atl_fail(err, ATL_E_INVALID, "realm", "a realm of type %s has no directory to synchronise",
                        realm->type);
    const Atoll__Access__V1__SyncDefaults *defaults = realm->settings->server->sync_defaults_options;
    if (defaults == NULL)
        defaults = pb_access_sync_defaults_new(arena);
    Atoll__Access__V1__SyncOptions *options =
        given != NULL ? atl_arena_copy(arena, given, sizeof *given) : pb_access_sync_options_new(arena);
    if (options->scope == NULL)
        options->scope = defaults->scope;
    if (options->scope == NULL)
        return atl_fail(err, ATL_E_INVALID, "scope",
                        "is required, unless the realm has it in sync-defaults-options");
    if (!options->has_enable_new)
        pb_access_sync_options_set_enable_new(options, !defaults->has_enable_new || defaults->enable_new);
    if (options->remove_vanished == NULL)
        options->remove_vanished = defaults->remove_vanished;
    if (options->remove_vanished == NULL)
        options->remove_vanished = config_sync_older_options(defaults->full, defaults->purge, arena);
    *ret_options = options;
    return ATL_OK;
}

/* --- names and texts --- */

static bool has_suffix(const char *id, char separator, const char *realm)
{
    size_t length = strlen(id);
    size_t tail = strlen(realm);
    return length > tail + 1 && id[length - tail - 1] == separator && strcmp(id + length - tail, realm) == 0;
}

/* With the realms "corp" and "eu-corp", the group "ops-eu-corp" belongs to the second. */
static bool owns_group(const struct atl_objects *realms, const char *realm, const char *id)
{
    for (size_t i = 0; i < realms->count; i++)
        if (strlen(realms->items[i].name) > strlen(realm) && has_suffix(id, '-', realms->items[i].name))
            return false;
    return has_suffix(id, '-', realm);
}

const char *config_sync_group_id(const struct atl_objects *realms, const char *realm, const char *name,
                                 struct atl_arena *arena)
{
    const char *id = atl_arena_format(arena, "%s-%s", config_spell_group(name, arena), realm);
    const char *expected = NULL;
    return atl_format_matches("pve-groupid", id, strlen(id), &expected) &&
                   config_name_check("groupid", id, NULL) == ATL_OK && owns_group(realms, realm, id)
               ? id
               : NULL;
}

const char *config_sync_property(const char *property, const char *value)
{
    const char *expected = NULL;
    size_t length = value != NULL ? strlen(value) : 0;
    if (length == 0 || length > PROPERTY_MAX || !atl_utf8_valid(value, length))
        return NULL;
    if (strcmp(property, "email") == 0 &&
        (length > EMAIL_MAX || !atl_format_matches("email", value, length, &expected)))
        return NULL;
    return value;
}

bool config_account_is_disabled(const struct config_account_state *state, int64_t now)
{
    constexpr int ACCOUNT_DISABLE = 2;
    constexpr int TICKS_PER_S = 10000000;
    static const int64_t from_1601_to_1970_s = 11644473600;
    int64_t control = 0;
    int64_t expires = 0; /* 0 and the largest value: never */
    if (state->control != NULL && atl_int_from_text(state->control, &control) &&
        (control & ACCOUNT_DISABLE) != 0)
        return true;
    if (state->expires != NULL && atl_int_from_text(state->expires, &expires) && expires > 0 &&
        expires / TICKS_PER_S - from_1601_to_1970_s <= now)
        return true;
    return state->lock != NULL && strcasecmp(state->lock, "true") == 0;
}

/* --- one run --- */

struct run {
    const struct config_sync *sync;
    const char *realm;
    struct atl_acl *acl;
    struct atl_arena *arena;
    Atoll__Access__V1__SyncReport *report;
    size_t changes_capacity;
    const char **ids; /* for each listed user; NULL: skipped */
};

static void report_change(struct run *run, uint32_t *count, const char *action, const char *type,
                          const char *id)
{
    if (++*count > CHANGES_SHOWN)
        return;
    auto change = pb_access_sync_change_new(run->arena);
    pb_access_sync_change_set_action(change, action);
    pb_access_sync_change_set_type(change, type);
    pb_access_sync_change_set_id(change, id);
    pb_access_sync_report_add_changes(run->report, run->arena, &run->changes_capacity, change);
}

static bool removes(const struct run *run, const char *what)
{
    return run->report->incomplete == NULL && strstr(run->sync->options->remove_vanished, what) != NULL;
}

static int compare_without_case(const void *a, const void *b)
{
    return config_compare_without_case(*(const char *const *)a, *(const char *const *)b);
}

/* In a realm that ignores case, a known user keeps the spelling of user.cfg and a new one gets lower case. */
static void name_users(struct run *run)
{
    const Atoll__Access__V1__Listing *listing = run->sync->listing;
    bool ignores_case = config_realm_ignores_case(run->sync->realm);
    const char **known = atl_arena_array(run->arena, const char *, run->acl->user_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < run->acl->user_count && ignores_case; i++)
        if (has_suffix(run->acl->users[i].id, '@', run->realm))
            known[count++] = run->acl->users[i].id;
    qsort(known, count, sizeof *known, compare_without_case);
    run->ids = atl_arena_array(run->arena, const char *, listing->n_user + 1);
    for (size_t i = 0; i < listing->n_user; i++) {
        const char *name = listing->user[i]->name ?: "";
        const char *id = config_user_id_of(run->sync->realm, name, run->arena);
        const char *const *spelled = bsearch(&id, known, count, sizeof *known, compare_without_case);
        if (spelled != NULL)
            run->ids[i] = *spelled;
        else if (atl_acl_user(run->acl, id) != NULL || config_name_check_user(id, NULL) == ATL_OK)
            run->ids[i] = id;
        else
            report_change(run, &run->report->skipped, "skip", "user", name);
    }
}

/* Returns whether the field has changed. */
static bool set_property(const struct run *run, const char **field, const char *property, const char *listed)
{
    const char *value = config_sync_property(property, listed);
    if (value == NULL)
        value = removes(run, "properties") ? "" : *field;
    bool differs = strcmp(*field, value) != 0;
    *field = value;
    return differs;
}

static bool set_properties(const struct run *run, struct atl_user *user,
                           const Atoll__Access__V1__ListedUser *listed)
{
    bool changed = set_property(run, &user->email, "email", listed->email);
    changed = set_property(run, &user->firstname, "firstname", listed->firstname) || changed;
    changed = set_property(run, &user->lastname, "lastname", listed->lastname) || changed;
    return set_property(run, &user->comment, "comment", listed->comment) || changed;
}

static struct atl_user *append_user(struct run *run, const char *id)
{
    struct atl_acl *acl = run->acl;
    acl->users =
        atl_arena_grow(run->arena, acl->users, acl->user_count, &acl->user_capacity, sizeof *acl->users);
    acl->users[acl->user_count] = (struct atl_user){.id = id,
                                                    .enabled = run->sync->options->enable_new,
                                                    .firstname = "",
                                                    .lastname = "",
                                                    .email = "",
                                                    .comment = "",
                                                    .keys = "",
                                                    .stamp = run->sync->stamp};
    return &acl->users[acl->user_count++];
}

/* It never enables a user, because it cannot tell whether an administrator has disabled that user. */
static void copy_user(struct run *run, struct atl_user *user, bool is_new,
                      const Atoll__Access__V1__ListedUser *listed)
{
    const bool changed = set_properties(run, user, listed);
    const bool disables = listed->disabled && user->enabled;
    if (disables)
        user->enabled = false;
    if (is_new)
        report_change(run, &run->report->added, "add", "user", user->id);
    else if (changed || disables)
        report_change(run, &run->report->updated, disables ? "disable" : "update", "user", user->id);
}

/* Of several entries with one name, the first counts. */
static void copy_users(struct run *run, const struct atl_list *listed)
{
    struct atl_acl *acl = run->acl;
    size_t sorted_count = acl->user_count;
    bool *is_done = atl_arena_array(run->arena, bool, listed->count + 1);
    for (size_t i = 0; i < run->sync->listing->n_user; i++) {
        const char *id = run->ids[i];
        const char **entry =
            id != NULL ? bsearch(&id, listed->items, listed->count, sizeof id, atl_compare_texts) : NULL;
        if (entry == NULL || is_done[entry - listed->items])
            continue;
        is_done[entry - listed->items] = true;
        struct atl_user *user =
            sorted_count > 0 ? bsearch(&id, acl->users, sorted_count, sizeof *user, atl_compare_texts) : NULL;
        copy_user(run, user ?: append_user(run, id), user == NULL, run->sync->listing->user[i]);
    }
    if (acl->user_count > sorted_count)
        qsort(acl->users, acl->user_count, sizeof *acl->users, atl_compare_texts);
}

static const char *user_of(const char *subject, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, subject, strcspn(subject, "!"));
}

/* Removes the rules of these groups, or of these users and their tokens. Returns those that had any. */
static struct atl_list revoke(struct run *run, const struct atl_list *ids, bool are_groups)
{
    struct atl_acl *acl = run->acl;
    struct atl_list revoked = {0};
    size_t kept = 0;
    for (size_t i = 0; i < acl->rule_count; i++) {
        const char *id = user_of(acl->rules[i].subject, run->arena);
        if ((acl->rules[i].kind == ATL_SUBJECT_GROUP) == are_groups && atl_list_has(ids, id))
            atl_list_append(&revoked, id, run->arena);
        else
            acl->rules[kept++] = acl->rules[i];
    }
    acl->rule_count = kept;
    atl_list_sort(&revoked);
    return revoked;
}

static void remove_users(struct run *run, const struct atl_list *ids)
{
    struct atl_acl *acl = run->acl;
    size_t kept = 0;
    for (size_t i = 0; i < acl->user_count; i++)
        if (!atl_list_has(ids, acl->users[i].id))
            acl->users[kept++] = acl->users[i];
    acl->user_count = kept;
    kept = 0;
    for (size_t i = 0; i < acl->token_count; i++)
        if (!atl_list_has(ids, user_of(acl->tokens[i].id, run->arena)))
            acl->tokens[kept++] = acl->tokens[i];
    acl->token_count = kept;
    for (size_t i = 0; i < acl->group_count; i++) {
        struct atl_list *members = &acl->groups[i].members;
        kept = 0;
        for (size_t k = 0; k < members->count; k++)
            if (!atl_list_has(ids, members->items[k]))
                members->items[kept++] = members->items[k];
        members->count = kept;
    }
}

static void add_holder(struct atl_list *holders, const char *id, const char *ending, struct atl_arena *arena)
{
    if (atl_text_ends(id, ending))
        atl_list_append(holders, atl_arena_format(arena, "%s %s", ending[0] == '@' ? "user" : "group", id),
                        arena);
}

struct atl_list config_sync_list_holders(const struct atl_acl *acl, const char *realm)
{
    struct atl_arena *arena = acl->arena;
    const char *of_user = atl_arena_format(arena, "@%s", realm);
    const char *of_group = atl_arena_format(arena, "-%s", realm);
    struct atl_list holders = {0};
    for (size_t i = 0; i < acl->rule_count; i++)
        add_holder(&holders, acl->rules[i].subject,
                   acl->rules[i].kind == ATL_SUBJECT_GROUP ? of_group : of_user, arena);
    for (size_t i = 0; i < acl->token_count; i++)
        add_holder(&holders, user_of(acl->tokens[i].id, arena), of_user, arena);
    for (size_t i = 0; i < acl->user_count; i++)
        if (acl->users[i].keys[0] != '\0')
            add_holder(&holders, acl->users[i].id, of_user, arena);

    for (size_t i = 0; i < acl->group_count; i++)
        for (size_t k = 0; !atl_text_ends(acl->groups[i].id, of_group) && k < acl->groups[i].members.count;
             k++)
            add_holder(&holders, acl->groups[i].members.items[k], of_user, arena);
    atl_list_sort(&holders);
    return holders;
}

bool config_sync_forget_realm(struct atl_acl *acl, const char *realm)
{
    struct run run = {.acl = acl, .arena = acl->arena};
    struct atl_list users = {0};
    struct atl_list groups = {0};
    for (size_t i = 0; i < acl->user_count; i++)
        if (atl_text_ends(acl->users[i].id, atl_arena_format(acl->arena, "@%s", realm)))
            atl_list_append(&users, acl->users[i].id, acl->arena);
    (void)revoke(&run, &users, false);
    remove_users(&run, &users);

    for (size_t i = 0; i < acl->group_count; i++)
        if (acl->groups[i].members.count == 0 &&
            atl_text_ends(acl->groups[i].id, atl_arena_format(acl->arena, "-%s", realm)))
            atl_list_append(&groups, acl->groups[i].id, acl->arena);
    for (size_t i = 0; i < groups.count; i++)
        atl_acl_remove_group(acl, groups.items[i]);
    return users.count + groups.count > 0;
}

static void handle_vanished(struct run *run, const struct atl_list *ids, bool are_groups)
{
    const char *type = are_groups ? "group" : "user";
    if (!removes(run, "entry") && !removes(run, "acl"))
        return;
    const struct atl_list revoked = revoke(run, ids, are_groups);
    if (!removes(run, "entry")) {
        for (size_t i = 0; i < revoked.count; i++)
            report_change(run, &run->report->revoked, "revoke", type, revoked.items[i]);
        return;
    }
    for (size_t i = 0; i < ids->count; i++) {
        report_change(run, &run->report->removed, "remove", type, ids->items[i]);
        if (are_groups)
            atl_acl_remove_group(run->acl, ids->items[i]);
    }
    if (!are_groups)
        remove_users(run, ids);
}

/* Stops the tokens and sessions of the users that stay in user.cfg. A partial listing proves no departure. */
static void disable_vanished_users(struct run *run, const struct atl_list *ids)
{
    const Atoll__Access__V1__ServerSettings *server = run->sync->realm->settings->server;
    if (run->report->incomplete != NULL || (server->has_disable_vanished && !server->disable_vanished))
        return;
    for (size_t i = 0; i < ids->count; i++) {
        struct atl_user *user = atl_acl_user(run->acl, ids->items[i]);
        if (user == NULL || !user->enabled)
            continue;
        user->enabled = false;
        report_change(run, &run->report->updated, "disable", "user", user->id);
    }
}

static void sync_users(struct run *run)
{
    struct atl_list listed = {0};
    struct atl_list vanished = {0};
    for (size_t i = 0; i < run->sync->listing->n_user; i++)
        if (run->ids[i] != NULL)
            atl_list_append(&listed, run->ids[i], run->arena);
    atl_list_sort(&listed);
    copy_users(run, &listed);
    for (size_t i = 0; i < run->acl->user_count; i++) {
        const char *id = run->acl->users[i].id;
        if (has_suffix(id, '@', run->realm) && !atl_list_has(&listed, id))
            atl_list_append(&vanished, id, run->arena);
    }
    handle_vanished(run, &vanished, false);
    disable_vanished_users(run, &vanished);
}

/* Replaces the members of this realm; those of other realms stay. Returns whether the group has changed. */
static bool set_members(const struct run *run, struct atl_group *group,
                        const Atoll__Access__V1__ListedGroup *listed)
{
    struct atl_list members = {0};
    for (size_t i = 0; i < group->members.count; i++)
        if (run->report->incomplete != NULL || !has_suffix(group->members.items[i], '@', run->realm))
            atl_list_append(&members, group->members.items[i], run->arena);
    for (size_t i = 0; listed != NULL && i < listed->n_member; i++) {
        const char *id = listed->member[i] < run->sync->listing->n_user ? run->ids[listed->member[i]] : NULL;
        if (id != NULL && atl_acl_user(run->acl, id) != NULL)
            atl_list_append(&members, id, run->arena);
    }
    atl_list_sort(&members);
    bool changed = members.count != group->members.count;
    for (size_t i = 0; i < members.count && !changed; i++)
        changed = strcmp(members.items[i], group->members.items[i]) != 0;
    group->members = members;
    return changed;
}

/* Two groups with one name are both skipped: each would hand its members the rights of the other. */
static void copy_group(struct run *run, const Atoll__Access__V1__ListedGroup *listed, const char *id,
                       const struct atl_list *ambiguous)
{
    if (id == NULL || atl_list_has(ambiguous, id)) {
        report_change(run, &run->report->skipped, "skip", "group", listed->name ?: "");
        return;
    }
    bool is_new = atl_acl_group(run->acl, id) == NULL;
    bool changed = set_members(run, atl_acl_add_group(run->acl, id), listed);
    if (is_new)
        report_change(run, &run->report->added, "add", "group", id);
    else if (changed)
        report_change(run, &run->report->updated, "update", "group", id);
}

static void sync_groups(struct run *run)
{
    const Atoll__Access__V1__Listing *listing = run->sync->listing;
    const char **ids = atl_arena_array(run->arena, const char *, listing->n_group + 1);
    struct atl_list listed = {0};
    struct atl_list ambiguous = {0};
    struct atl_list vanished = {0};
    for (size_t i = 0; i < listing->n_group; i++) {
        const char *name = listing->group[i]->name;
        ids[i] = name != NULL ? config_sync_group_id(run->sync->realms, run->realm, name, run->arena) : NULL;
        if (ids[i] != NULL)
            atl_list_add(atl_list_has(&listed, ids[i]) ? &ambiguous : &listed, ids[i], run->arena);
    }
    for (size_t i = 0; i < listing->n_group; i++)
        copy_group(run, listing->group[i], ids[i], &ambiguous);
    for (size_t i = 0; i < run->acl->group_count; i++) {
        const char *id = run->acl->groups[i].id;
        if (owns_group(run->sync->realms, run->realm, id) && !atl_list_has(&listed, id))
            atl_list_append(&vanished, id, run->arena);
    }
    if (listing->n_group > 0)
        handle_vanished(run, &vanished, true);
    else if (vanished.count > 0 && run->report->incomplete == NULL)
        pb_access_sync_report_set_incomplete(run->report,
                                             "the directory lists no groups, so none is removed");
}

static bool has_valid_user(const struct run *run)
{
    for (size_t i = 0; i < run->sync->listing->n_user; i++)
        if (run->ids[i] != NULL)
            return true;
    return false;
}

Atoll__Access__V1__SyncReport *config_sync_apply(const struct config_sync *sync, struct atl_acl *acl)
{
    auto report = pb_access_sync_report_new(acl->arena);
    struct run run = {
        .sync = sync, .realm = sync->realm->realm, .acl = acl, .arena = acl->arena, .report = report};
    pb_access_sync_report_set_users(report, (uint32_t)sync->listing->n_user);
    pb_access_sync_report_set_groups(report, (uint32_t)sync->listing->n_group);
    report->has_added = report->has_updated = report->has_removed = true;
    report->has_revoked = report->has_skipped = true;
    name_users(&run);
    if (sync->listing->referred)
        pb_access_sync_report_set_incomplete(
            report, "the directory refers to another server for some entries, so nothing is removed");
    else if (!has_valid_user(&run))
        pb_access_sync_report_set_incomplete(
            report, "the directory lists no users, so nothing is removed; check base_dn, filter and bind_dn");
    acl->index = NULL;
    if (strcmp(sync->options->scope, "groups") != 0)
        sync_users(&run);
    if (strcmp(sync->options->scope, "users") != 0)
        sync_groups(&run);
    return report;
}
