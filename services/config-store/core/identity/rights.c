/* Rules against gaining privileges through accounts, groups, roles and tokens. */
#include "core/identity/rights.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

/*
 * The check of one change runs in the event loop, so its work is bounded. A step examines one rule or group.
 */
constexpr int STEPS_MAX = 50000000;
constexpr int STEPS_PER_PATH = 32;

static atl_privs modify_privilege(void)
{
    return atl_priv_from_text("Permissions.Modify");
}

static const char *first_name(atl_privs privs)
{
    return atl_priv_names[__builtin_ctzll(privs)];
}

bool config_rights_locked_out(const struct atl_acl *acl, const char *user, int64_t now)
{
    const struct atl_user *entry = atl_acl_user(acl, user);
    return entry != NULL && (!entry->enabled || (entry->expire != 0 && entry->expire <= now));
}

bool config_rights_grants_all(struct atl_subject *caller, const char *path)
{
    return (atl_subject_granted(caller, path).propagate & modify_privilege()) != 0;
}

enum atl_code config_rights_check_path(struct atl_subject *caller, const char *path, struct atl_error *err)
{
    static const char *const allocators[][2] = {
        {"/vms", "VM.Allocate"}, {"/pool", "Pool.Allocate"}, {"/storage", "Datastore.Allocate"}};
    const char *any[] = {"Permissions.Modify", NULL, NULL};
    for (size_t i = 0; i < ATL_COUNT(allocators); i++) {
        size_t length = strlen(allocators[i][0]);
        if (strncmp(path, allocators[i][0], length) == 0 && (path[length] == '/' || path[length] == '\0'))
            any[1] = allocators[i][1];
    }
    return atl_subject_need(caller, path, any, err);
}

/* NoAccess on a pool closes its storages, which other tenants may use too. */
static enum atl_code check_closed_storages(struct atl_subject *caller, const char *path,
                                           struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *folder = atl_arena_format(&arena, "%s/", path);
    for (size_t i = 0; i < caller->acl->pool_count; i++) {
        const struct atl_pool *pool = &caller->acl->pools[i];
        if (!atl_text_begins(atl_arena_format(&arena, "/pool/%s/", pool->id), folder))
            continue;
        for (size_t k = 0; k < pool->storages.count; k++)
            ATL_TRY(config_rights_check_path(
                caller, atl_arena_format(&arena, "/storage/%s", pool->storages.items[k]), err));
    }
    return ATL_OK;
}

enum atl_code config_rights_check_rule(struct atl_subject *caller, const struct atl_rule *rule,
                                       struct atl_error *err)
{
    const bool is_admin = atl_subject_may(caller, rule->path, modify_privilege(), 0);
    if (!is_admin && strcmp(rule->role, "NoAccess") == 0)
        return check_closed_storages(caller, rule->path, err);

    atl_privs held = atl_subject_granted(caller, rule->path).privs;
    atl_privs lacking = atl_acl_rule_privs(caller->acl, rule) & ~held;
    if (lacking == 0 || is_admin)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        ATL_CODED("denied-role",
                  "Permission check failed (%s, %s): role '%s' has this privilege and you do not"),
        rule->path, first_name(lacking), rule->role);
}

/* --- the paths on which privileges can differ --- */

/* Returns whether the path is one of the roots or below one. NULL means all paths. */
static bool is_within(const struct atl_list *roots, const char *path)
{
    char copy[ATL_ACL_PATH_MAX + 1];
    if (roots == NULL || atl_list_has(roots, "/") || !atl_copy(copy, sizeof copy, path))
        return true;
    for (char *end = copy + strlen(copy); end != NULL; end = strrchr(copy, '/')) {
        *end = '\0';
        if (atl_list_has(roots, copy))
            return true;
    }
    return false;
}

struct paths {
    struct atl_list list;
    const struct atl_list *roots;
    struct atl_arena *arena;
};

static void add_members(struct paths *paths, const char *folder, const struct atl_list *members, bool all)
{
    for (size_t i = 0; i < members->count; i++) {
        const char *path = atl_arena_format(paths->arena, "%s/%s", folder, members->items[i]);
        if (all || is_within(paths->roots, path))
            atl_list_append(&paths->list, path, paths->arena);
    }
}

/* Adds the paths of rules and of pool members. A star stands for the children that have no rules of their
 * own. */
static void add_paths(struct paths *paths, const struct atl_acl *acl)
{
    for (size_t i = 0; i < acl->rule_count; i++) {
        const char *path = acl->rules[i].path;
        if ((i > 0 && strcmp(path, acl->rules[i - 1].path) == 0) || !is_within(paths->roots, path))
            continue;
        atl_list_append(&paths->list, path, paths->arena);
        bool leaf = atl_text_begins(path, "/vms/") || atl_text_begins(path, "/storage/");
        if (!leaf)
            atl_list_append(&paths->list, atl_arena_format(paths->arena, "%s/*", path[1] != '\0' ? path : ""),
                            paths->arena);
    }
    for (size_t i = 0; i < acl->pool_count; i++) {
        bool all = is_within(paths->roots, atl_arena_format(paths->arena, "/pool/%s", acl->pools[i].id));
        add_members(paths, "/vms", &acl->pools[i].guests, all);
        add_members(paths, "/storage", &acl->pools[i].storages, all);
    }
}

enum atl_code config_rights_check_account(struct atl_subject *caller, const char *user, struct atl_error *err)
{
    if (caller->root && caller->token == NULL)
        return ATL_OK;
    if (strcmp(user, "root@pam") == 0)
        return atl_fail(err, ATL_E_DENIED, NULL,
                        ATL_CODED("denied-root", "Permission check failed (only root@pam changes root@pam)"));
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_subject account;
    atl_subject_assume(&account, caller->acl, user, &arena);
    const atl_privs ignored = caller->token != NULL ? atl_priv_destroy() : 0; /* a token sets no password */
    struct paths paths = {.arena = &arena};
    add_paths(&paths, caller->acl);
    size_t seat_count = 0;
    const struct atl_seat *seats = atl_acl_seats_of(caller->acl, user, &seat_count);
    for (size_t i = 0; i < seat_count; i++)
        atl_list_append(&paths.list, seats[i].path, &arena);
    for (size_t i = 0; i < paths.list.count; i++) {
        const char *path = paths.list.items[i];
        atl_privs lacking =
            atl_subject_granted(&account, path).privs & ~atl_subject_granted(caller, path).privs & ~ignored;
        if (lacking != 0)
            return atl_fail(
                err, ATL_E_DENIED, NULL,
                ATL_CODED("denied-user",
                          "Permission check failed (%s, %s): '%s' has this privilege and you do not"),
                path, first_name(lacking), user);
    }
    return ATL_OK;
}

/* --- effects of a change --- */

struct change {
    const struct atl_acl *before;
    const struct atl_acl *after;
    struct atl_list roots;    /* paths of the rules that changed, or whose group changed */
    struct atl_list subjects; /* users and tokens */
    struct atl_arena *arena;
};

static int compare_rules(const void *a, const void *b)
{
    return atl_rule_compare(a, b);
}

static bool same_rule_in(const struct atl_acl *acl, const struct atl_rule *rule, const struct atl_acl *other)
{
    if (other->rule_count == 0)
        return false;
    const struct atl_rule *found =
        bsearch(rule, other->rules, other->rule_count, sizeof *rule, compare_rules);
    return found != NULL && found->propagate == rule->propagate &&
           atl_acl_role_privs(acl, rule->role) == atl_acl_role_privs(other, rule->role);
}

/* Adds the members that the other group lacks; other may be NULL. Returns whether there are any. */
static bool add_users(struct change *change, const struct atl_group *group, const struct atl_group *other)
{
    size_t count = change->subjects.count;
    for (size_t i = 0; i < group->members.count; i++)
        if (other == NULL || !atl_list_has(&other->members, group->members.items[i]))
            atl_list_append(&change->subjects, group->members.items[i], change->arena);
    return change->subjects.count > count;
}

/* Records the members and rules that acl has and other lacks. */
static void add_difference(struct change *change, const struct atl_acl *acl, const struct atl_acl *other)
{
    struct atl_list other_members = {0};
    struct atl_list other_rules = {0};
    for (size_t i = 0; i < acl->group_count; i++)
        if (add_users(change, &acl->groups[i], atl_acl_group(other, acl->groups[i].id)))
            atl_list_append(&other_members, acl->groups[i].id, change->arena);
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        bool of_group = rule->kind == ATL_SUBJECT_GROUP;
        bool differs = !same_rule_in(acl, rule, other);
        if (differs)
            atl_list_append(of_group ? &other_rules : &change->subjects, rule->subject, change->arena);
        if (differs || (of_group && atl_list_has(&other_members, rule->subject)))
            atl_list_append(&change->roots, rule->path, change->arena);
    }
    atl_list_sort(&other_rules);
    for (size_t i = 0; i < other_rules.count; i++)
        (void)add_users(change, atl_acl_group(acl, other_rules.items[i]), NULL);
}

static enum atl_code check_subject(struct atl_subject *caller, const struct change *change, const char *id,
                                   const struct atl_list *paths, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct atl_subject before;
    struct atl_subject after;
    atl_subject_assume(&before, change->before, id, &arena);
    atl_subject_assume(&after, change->after, id, &arena);
    const atl_privs guarded = modify_privilege();
    for (size_t i = 0; i < paths->count; i++) {
        const char *path = paths->items[i];
        atl_privs held = atl_subject_granted(caller, path).privs;
        if ((held & guarded) != 0)
            continue;
        atl_privs had = atl_subject_granted(&before, path).privs;
        atl_privs has = atl_subject_granted(&after, path).privs;
        atl_privs gained = has & ~had & ~held;
        atl_privs lost = had & ~has & guarded;
        if (gained != 0 || lost != 0)
            return atl_fail(
                err, ATL_E_DENIED, NULL,
                "Permission check failed (%s, %s): '%s' would %s this privilege, which you do not have", path,
                first_name(gained != 0 ? gained : lost), id, gained != 0 ? "gain" : "lose");
    }
    return ATL_OK;
}

/*
 * A user's own rules can hide the privileges of a group until those rules are removed. So joining a group
 * counts as receiving each of its rules.
 */
static enum atl_code check_joined(struct atl_subject *caller, const struct atl_acl *after,
                                  struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct change joined = {.arena = &arena};
    struct atl_list groups = {0};
    for (size_t i = 0; i < after->group_count; i++)
        if (add_users(&joined, &after->groups[i], atl_acl_group(caller->acl, after->groups[i].id)))
            atl_list_append(&groups, after->groups[i].id, &arena);
    for (size_t i = 0; i < after->rule_count; i++)
        if (after->rules[i].kind == ATL_SUBJECT_GROUP && atl_list_has(&groups, after->rules[i].subject))
            ATL_TRY(config_rights_check_rule(caller, &after->rules[i], err));
    return ATL_OK;
}

enum atl_code config_rights_check_change(struct atl_subject *caller, const struct atl_acl *after,
                                         struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct change change = {.before = caller->acl, .after = after, .arena = &arena};
    add_difference(&change, change.before, after);
    add_difference(&change, after, change.before);
    if (change.roots.count == 0)
        return ATL_OK;
    atl_list_sort(&change.roots);
    atl_list_sort(&change.subjects);
    struct paths paths = {.roots = &change.roots, .arena = &arena};
    add_paths(&paths, change.before);
    add_paths(&paths, after);
    atl_list_sort(&paths.list);
    size_t steps = paths.list.count * STEPS_PER_PATH + change.before->rule_count + after->rule_count +
                   after->group_count;
    if (change.subjects.count * steps > STEPS_MAX)
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "Permission check failed (/, Permissions.Modify): a change for %zu users on %zu "
                        "paths needs this privilege",
                        change.subjects.count, paths.list.count);
    ATL_TRY(check_joined(caller, after, err));
    for (size_t i = 0; i < change.subjects.count; i++)
        ATL_TRY(check_subject(caller, &change, change.subjects.items[i], &paths.list, err));
    return ATL_OK;
}

/* --- Data.Destroy, which no token can pass on --- */

static bool grants_destroy(const struct atl_acl *acl, const struct atl_rule *rule)
{
    return (atl_acl_rule_privs(acl, rule) & atl_priv_destroy()) != 0;
}

static enum atl_code refuse_destroy(const char *path, const char *subject, struct atl_error *err)
{
    return atl_fail(
        err, ATL_E_DENIED, NULL,
        ATL_CODED(
            "denied-destroy-token",
            "Permission check failed (%s, Data.Destroy): '%s' has or would get this privilege, so only a "
            "person can make this change, and no API token"),
        path, subject);
}

/* Lists the users and tokens that a rule with the privilege names, also through a group. */
static struct atl_list list_destroyers(const struct atl_acl *acl, struct atl_arena *arena)
{
    struct change all = {.arena = arena};
    for (size_t i = 0; i < acl->rule_count; i++) {
        const struct atl_rule *rule = &acl->rules[i];
        const struct atl_group *group =
            rule->kind == ATL_SUBJECT_GROUP ? atl_acl_group(acl, rule->subject) : NULL;
        if (grants_destroy(acl, rule) && group != NULL)
            (void)add_users(&all, group, NULL);
        else if (grants_destroy(acl, rule))
            atl_list_append(&all.subjects, rule->subject, arena);
    }
    atl_list_sort(&all.subjects);
    return all.subjects;
}

static enum atl_code check_no_gain(const struct change *change, const char *id, const struct atl_list *paths,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    struct atl_subject before;
    struct atl_subject after;
    atl_subject_assume(&before, change->before, id, &arena);
    atl_subject_assume(&after, change->after, id, &arena);
    for (size_t i = 0; i < paths->count; i++)
        if (atl_subject_may(&after, paths->items[i], atl_priv_destroy(), 0) &&
            !atl_subject_may(&before, paths->items[i], atl_priv_destroy(), 0))
            return refuse_destroy(paths->items[i], id, err);
    return ATL_OK;
}

enum atl_code config_rights_check_change_by_token(const struct atl_acl *before, const struct atl_acl *after,
                                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    struct change change = {.before = before, .after = after, .arena = &arena};
    for (size_t i = 0; i < after->rule_count; i++) {
        const struct atl_rule *rule = &after->rules[i];
        const struct atl_rule *old = before->rule_count > 0 ? bsearch(rule, before->rules, before->rule_count,
                                                                      sizeof *rule, compare_rules)
                                                            : NULL;
        if (grants_destroy(after, rule) &&
            (old == NULL || !grants_destroy(before, old) || old->propagate < rule->propagate))
            return refuse_destroy(rule->path, rule->subject, err);
    }

    add_difference(&change, before, after);
    add_difference(&change, after, before);
    if (change.roots.count == 0)
        return ATL_OK;
    atl_list_sort(&change.roots);
    atl_list_sort(&change.subjects);
    const struct atl_list destroyers = list_destroyers(after, &arena);
    struct paths paths = {.roots = &change.roots, .arena = &arena};
    add_paths(&paths, before);
    add_paths(&paths, after);
    atl_list_sort(&paths.list);
    for (size_t i = 0; i < destroyers.count; i++)
        if (atl_list_has(&change.subjects, destroyers.items[i]))
            ATL_TRY(check_no_gain(&change, destroyers.items[i], &paths.list, err));
    return ATL_OK;
}

enum atl_code config_rights_check_login_by_token(const struct atl_acl *acl, const char *login,
                                                 struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    const bool is_realm = strchr(login, '@') == NULL;
    const struct atl_list destroyers = list_destroyers(acl, &arena);
    for (size_t i = 0; i < destroyers.count; i++)
        if (is_realm ? atl_text_is(strrchr(destroyers.items[i], '@'), atl_arena_format(&arena, "@%s", login))
                     : strcmp(destroyers.items[i], login) == 0)
            return refuse_destroy("/access", destroyers.items[i], err);
    for (size_t i = 0; is_realm && i < acl->rule_count; i++) /* the realm decides who is in its groups */
        if (acl->rules[i].kind == ATL_SUBJECT_GROUP && grants_destroy(acl, &acl->rules[i]) &&
            atl_text_ends(acl->rules[i].subject, atl_arena_format(&arena, "-%s", login)))
            return refuse_destroy("/access", acl->rules[i].subject, err);
    return ATL_OK;
}

enum atl_code config_rights_check_member(struct atl_subject *caller, const char *pool, const char *member,
                                         struct atl_error *err)
{
    const char *role = atl_text_begins(member, "/vms/") ? "PVEVMAdmin" : "PVEDatastoreAdmin";
    atl_privs relevant = atl_acl_role_privs(caller->acl, role) | modify_privilege();
    atl_privs held = atl_subject_granted(caller, member).privs;
    atl_privs gained = atl_subject_granted(caller, pool).privs & relevant & ~held;
    if (caller->token != NULL && (atl_subject_granted(caller, pool).privs & ~held & atl_priv_destroy()) != 0)
        return refuse_destroy(member, caller->token, err);
    if (gained == 0 || (held & modify_privilege()) != 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL,
                    ATL_CODED("denied-gain",
                              "Permission check failed (%s, %s): you would gain this privilege through %s"),
                    member, first_name(gained), pool);
}

enum atl_code config_rights_check_token(const struct atl_token *own, const struct atl_token *token,
                                        struct atl_error *err)
{
    if (strncmp(own->id, token->id, strcspn(own->id, "!") + 1) != 0)
        return ATL_OK;
    if (own->separate)
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "Permission check failed (a token with separated privileges cannot create or change "
                        "tokens of its user)");
    if (own->expire != 0 && (token->expire == 0 || token->expire > own->expire))
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "Permission check failed ('%s' would expire later than the calling token)",
                        token->id);
    return ATL_OK;
}
