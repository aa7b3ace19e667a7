/* /access: permissions and rules, and the table of all handlers. */
#include <stdlib.h>
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "bus/handlers.h"
#include "core/identity/names.h"
#include "core/identity/rights.h"
#include "identity/rpc_realms.h"
#include "identity/rpc_users.h"
#include "tree/file_edit.h"

static void handle_check_ticket(struct config_service *, struct atl_request *request,
                                const Atoll__Access__V1__CheckTicketRequest *)
{
    config_reply_nothing(request);
}

/* --- permissions
 * -------------------------------------------------------------------------------------------- */

static Atoll__Access__V1__PermissionEntry *permission_entry(struct atl_subject *subject, const char *path,
                                                            struct atl_arena *arena)
{
    struct atl_granted granted = atl_subject_granted(subject, path);
    auto map = pb_access_privilege_map_new(arena);
    map->entry = atl_arena_array(arena, Atoll__Access__V1__PrivilegeFlag *, atl_priv_count);
    for (size_t bit = 0; bit < atl_priv_count; bit++) {
        if ((granted.privs >> bit & 1) == 0)
            continue;
        auto flag = pb_access_privilege_flag_new(arena);
        flag->key = atl_arena_strdup(arena, atl_priv_names[bit]);
        pb_access_privilege_flag_set_value(flag, (granted.propagate >> bit & 1) != 0);
        map->entry[map->n_entry++] = flag;
    }
    auto entry = pb_access_permission_entry_new(arena);
    entry->key = atl_arena_strdup(arena, path);
    entry->value = map;
    return entry;
}

static struct atl_list interesting_paths(const struct atl_acl *acl, const char *only, struct atl_arena *arena)
{
    static const char *const always[] = {"/",      "/access", "/access/groups", "/access/realm", "/mapping",
                                         "/nodes", "/pool",   "/sdn",           "/storage",      "/vms"};
    struct atl_list paths = {0};
    if (only != NULL) {
        const char *path = atl_acl_path(only, arena);
        if (path != NULL && !config_name_has_dots(path))
            atl_list_add(&paths, path, arena);
        return paths;
    }
    for (size_t i = 0; i < ATL_COUNT(always); i++)
        atl_list_add(&paths, always[i], arena);
    for (size_t i = 0; i < acl->rule_count; i++)
        atl_list_append(&paths, acl->rules[i].path, arena);
    for (size_t i = 0; i < acl->seat_count; i++)
        atl_list_append(&paths, acl->seats[i].path, arena);
    for (size_t i = 0; i < acl->pool_count; i++) {
        const struct atl_pool *pool = &acl->pools[i];
        for (size_t k = 0; k < pool->guests.count; k++)
            atl_list_append(&paths, atl_arena_format(arena, "/vms/%s", pool->guests.items[k]), arena);
        for (size_t k = 0; k < pool->storages.count; k++)
            atl_list_append(&paths, atl_arena_format(arena, "/storage/%s", pool->storages.items[k]), arena);
    }
    atl_list_sort(&paths);
    return paths;
}

/* Resolves the subject of the query: the caller, or another user, which needs Sys.Audit on /access. */
static enum atl_code resolve_subject(struct config_service *config, struct atl_request *request,
                                     const char *userid, struct atl_subject *subject, struct atl_error *err)
{
    const struct atl_principal *principal = atl_request_principal(request);
    ATL_TRY(atl_authorizer_subject(config->authorizer, principal, subject, err));
    if (userid == NULL)
        return ATL_OK;
    const char *own = subject->token ?: subject->user;
    size_t length = strlen(own); /* users may also query their own tokens */
    if (strncmp(userid, own, length) != 0 || (userid[length] != '\0' && userid[length] != '!'))
        ATL_TRY(atl_subject_need(subject, "/access", (const char *const[]){"Sys.Audit", NULL}, err));
    struct atl_arena *arena = atl_request_arena(request);
    const char *mark = strchr(userid, '!');
    const char *user = mark != NULL ? atl_arena_strndup(arena, userid, (size_t)(mark - userid)) : userid;
    enum atl_code code =
        atl_subject_init(subject, atl_authorizer_acl(config->authorizer), user,
                         mark != NULL ? mark + 1 : NULL, atl_clock_wall_seconds(), arena, err);
    if (code == ATL_E_UNAUTHENTICATED) /* the parameter is wrong, not the caller's login */
        return atl_fail(err, ATL_E_INVALID, "userid", "'%s' does not exist, is disabled or has expired",
                        userid);
    return code;
}

static enum atl_code handle_permissions(struct config_service *config, struct atl_request *request,
                                        const Atoll__Access__V1__GetPermissionsRequest *params,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    (void)config_store_tree(config->store);
    ATL_TRY(resolve_subject(config, request, params->userid, &subject, err));
    struct atl_list paths = interesting_paths(subject.acl, params->path, arena);
    if (params->path != NULL && paths.count == 0)
        return atl_fail(err, ATL_E_INVALID, "path", "'%s' is not an access path", params->path);
    auto reply = pb_access_get_permissions_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__PermissionEntry *, paths.count + 1);
    for (size_t i = 0; i < paths.count; i++) {
        Atoll__Access__V1__PermissionEntry *entry = permission_entry(&subject, paths.items[i], arena);
        if (entry->value->n_entry > 0 || params->path != NULL)
            reply.entry[reply.n_entry++] = entry;
    }
    return atl_request_reply(request, &reply.base);
}

/* --- rules
 * ---------------------------------------------------------------------------------------- */

static Atoll__Access__V1__AclRow *rule_row(struct atl_arena *arena, const struct atl_rule *rule)
{
    static const char *const kinds[] = {
        [ATL_SUBJECT_USER] = "user", [ATL_SUBJECT_GROUP] = "group", [ATL_SUBJECT_TOKEN] = "token"};
    auto row = pb_access_acl_row_new(arena);
    row->path = atl_arena_strdup(arena, rule->path);
    row->roleid = atl_arena_strdup(arena, rule->role);
    row->ugid = atl_arena_strdup(arena, rule->subject);
    row->type = atl_arena_strdup(arena, kinds[rule->kind]);
    pb_access_acl_row_set_propagate(row, rule->propagate);
    return row;
}

/* Lists all rules with Sys.Audit on /access, otherwise the rules that the caller may change. */
static void handle_list_acl(struct config_service *config, struct atl_request *request,
                            const Atoll__Access__V1__ListAclRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    bool all = atl_subject_may(&subject, "/access", atl_priv_from_text("Sys.Audit"), 0);
    config_report_users(config, request, &subject);
    auto reply = pb_access_list_acl_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__AclRow *, subject.acl->rule_count + 1);
    for (size_t i = 0; i < subject.acl->rule_count; i++) {
        const struct atl_rule *rule = &subject.acl->rules[i];
        if (all || config_rights_check_path(&subject, rule->path, NULL) == ATL_OK)
            reply.entry[reply.n_entry++] = rule_row(arena, rule);
    }
    (void)atl_request_reply(request, &reply.base);
}

constexpr int RULES_AT_ONCE_MAX = 20000;

struct rule_change {
    const Atoll__Access__V1__UpdateAclRequest *params;
    struct atl_acl *acl; /* the working copy */
    const char *path;
    struct atl_list roles;
    struct atl_subject caller;
    bool propagate;
    bool remove;
};

static enum atl_code check_subject(const struct atl_acl *acl, enum atl_subject_kind kind, const char *name,
                                   struct atl_error *err)
{
    if (kind == ATL_SUBJECT_GROUP && atl_acl_group(acl, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, "groups", ATL_CODED("no-such-group", "no such group '%s'"), name);
    if (kind == ATL_SUBJECT_TOKEN && atl_acl_token(acl, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, "tokens", ATL_CODED("no-such-token", "no such token '%s'"), name);
    if (kind == ATL_SUBJECT_USER && atl_acl_user(acl, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, "users", ATL_CODED("no-such-user", "no such user '%s'"), name);
    return ATL_OK;
}

static enum atl_code change_one(struct rule_change *change, enum atl_subject_kind kind, const char *name,
                                struct atl_error *err)
{
    struct atl_acl *acl = change->acl;
    if (!change->remove)
        ATL_TRY(check_subject(acl, kind, name, err));
    for (size_t i = 0; i < change->roles.count; i++) {
        const char *role = change->roles.items[i];
        const struct atl_rule rule = {.path = change->path,
                                      .subject = name,
                                      .role = role,
                                      .kind = kind,
                                      .propagate = change->propagate};
        ATL_TRY(config_rights_check_rule(&change->caller, &rule, err));
        if (change->remove && atl_acl_remove_rule(acl, &rule))
            continue;
        if (config_name_has_dots(rule.path))
            return atl_fail(err, ATL_E_INVALID, "path", ATL_CODED("acl-path", "invalid ACL path '%s'"),
                            rule.path);
        else if (atl_builtin_role(role) == NULL && atl_acl_role(acl, role) == NULL)
            return atl_fail(err, ATL_E_INVALID, "roles", ATL_CODED("no-such-role", "no such role '%s'"),
                            role);
        else if (!change->remove)
            atl_acl_add_rule(acl, &rule);
    }
    return ATL_OK;
}

static enum atl_code change_list(struct rule_change *change, enum atl_subject_kind kind, const char *names,
                                 struct atl_error *err)
{
    struct atl_list list = atl_list_from_text(names, change->acl->arena);
    if (list.count * change->roles.count > RULES_AT_ONCE_MAX)
        return atl_fail(err, ATL_E_INVALID, "roles",
                        "one call may change at most %d pairs of subject and role", RULES_AT_ONCE_MAX);
    for (size_t i = 0; i < list.count; i++)
        ATL_TRY(change_one(change, kind, list.items[i], err));
    return ATL_OK;
}

static bool change_rules(struct config_edit *edit, const void *user)
{
    struct rule_change change = *(const struct rule_change *)user;
    struct atl_error error;
    change.acl = edit->acl;
    change.caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    enum atl_code code = change_list(&change, ATL_SUBJECT_USER, change.params->users, &error);
    if (code == ATL_OK)
        code = change_list(&change, ATL_SUBJECT_GROUP, change.params->groups, &error);
    if (code == ATL_OK)
        code = change_list(&change, ATL_SUBJECT_TOKEN, change.params->tokens, &error);
    if (code != ATL_OK)
        return config_edit_refuse(edit, &error);
    return config_edit_may_grant(edit, change.path) && config_edit_finish_users(edit);
}

static enum atl_code handle_update_acl(struct config_service *config, struct atl_request *request,
                                       const Atoll__Access__V1__UpdateAclRequest *params,
                                       struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct rule_change change = {.params = params, .roles = atl_list_from_text(params->roles, arena)};
    change.propagate = !params->has_propagate || params->propagate;
    change.remove = params->has_delete_ && params->delete_;
    change.path = atl_acl_path(params->path, arena);
    if (change.path == NULL)
        return atl_fail(err, ATL_E_INVALID, "path", ATL_CODED("acl-path", "invalid ACL path '%s'"),
                        params->path);
    struct atl_subject caller;
    if (!config_get_subject(config, request, &caller))
        return ATL_OK;
    ATL_TRY(config_rights_check_path(&caller, change.path, err));
    if (params->users == NULL && params->groups == NULL && params->tokens == NULL)
        return atl_fail(err, ATL_E_INVALID, "users",
                        ATL_CODED("acl-needs-subject", "give at least one of users, groups, tokens"));
    config_edit_run(config, request, change_rules, atl_arena_copy(arena, &change, sizeof change));
    return ATL_OK;
}

ATL_HANDLERS(access_v1_Access, struct config_service, .CheckTicket = handle_check_ticket,
             .Login = config_handle_login, .Logout_try = config_handle_logout,
             .ListDomains = config_handle_list_domains, .GetPermissions_try = handle_permissions,
             .ListRoles = config_handle_list_roles, .ListAcl = handle_list_acl,
             .UpdateAcl_try = handle_update_acl, .ListUsers = config_handle_list_users,
             .CreateUser_try = config_handle_create_user, .GetUser_try = config_handle_get_user,
             .UpdateUser = config_handle_update_user, .DeleteUser_try = config_handle_delete_user,
             .DeleteUserPreview_try = config_handle_delete_user, .ListTokens_try = config_handle_list_tokens,
             .GetToken = config_handle_get_token, .CreateToken = config_handle_create_token,
             .UpdateToken = config_handle_update_token, .DeleteToken = config_handle_delete_token,
             .ChangePassword_try = config_handle_change_password, .GetDomain_try = config_handle_get_domain,
             .ListGroups = config_handle_list_groups, .CreateGroup = config_handle_create_group,
             .GetGroup = config_handle_get_group, .UpdateGroup = config_handle_update_group,
             .DeleteGroup = config_handle_delete_group, .CreateRole = config_handle_create_role,
             .GetRole = config_handle_get_role, .UpdateRole = config_handle_update_role,
             .DeleteRole = config_handle_delete_role);

void config_serve_access(struct config_service *config)
{
    ATL_SERVE(config->bus, access_v1_Access, config);
    config_serve_tenants(config);
}
