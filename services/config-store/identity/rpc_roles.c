/* /access/roles: the built-in roles and custom ones. */
#include <string.h>
#include <strings.h>

#include "atoll/access/v1/access.msg.h"
#include "core/identity/names.h"
#include "identity/rpc_users.h"
#include "tree/file_edit.h"

/* The list of Administrator is that of Proxmox VE, because tools copy it. */
static struct atl_list privileges_of(const struct atl_acl *acl, const char *role, struct atl_arena *arena)
{
    struct atl_list names = {0};
    const atl_privs privs =
        atl_acl_role_privs(acl, role) & ~(strcmp(role, "Administrator") == 0 ? atl_privs_own() : 0);
    for (size_t bit = 0; bit < atl_priv_count; bit++)
        if ((privs >> bit & 1) != 0)
            atl_list_append(&names, atl_priv_names[bit], arena);
    return names;
}

/* Refuses the request if there is no such custom role. */
static struct atl_role *find_custom(struct atl_request *request, const struct atl_acl *acl, const char *id)
{
    struct atl_role *role = atl_acl_role(acl, id);
    if (role != NULL)
        return role;
    if (atl_builtin_role(id) != NULL)
        config_refuse(request, ATL_E_INVALID, "roleid",
                      ATL_CODED("role-built-in", "built-in role '%s' cannot be changed or removed"), id);
    else
        config_refuse(request, ATL_E_ABSENT, "roleid", ATL_CODED("role-absent", "role '%s' does not exist"),
                      id);
    return NULL;
}

void config_handle_list_roles(struct config_service *config, struct atl_request *request,
                              const Atoll__Access__V1__ListRolesRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const struct atl_acl *acl = subject.acl;
    struct atl_list names = {0};
    for (size_t i = 0; atl_builtin_role_at(i) != NULL; i++)
        atl_list_append(&names, atl_builtin_role_at(i)->name, arena);
    for (size_t i = 0; i < acl->role_count; i++)
        atl_list_append(&names, acl->roles[i].id, arena);
    auto reply = pb_access_list_roles_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__RolesRow *, names.count);
    for (size_t i = 0; i < names.count; i++) {
        struct atl_list privs = privileges_of(acl, names.items[i], arena);
        auto row = pb_access_roles_row_new(arena);
        row->roleid = atl_arena_strdup(arena, names.items[i]);
        row->privs = atl_list_to_text(&privs, arena);
        pb_access_roles_row_set_special(row, atl_builtin_role(row->roleid) != NULL);
        reply.entry[reply.n_entry++] = row;
    }
    (void)atl_request_reply(request, &reply.base);
}

void config_handle_get_role(struct config_service *config, struct atl_request *request,
                            const Atoll__Access__V1__GetRoleRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const struct atl_acl *acl = subject.acl;
    if (atl_builtin_role(params->roleid) == NULL && find_custom(request, acl, params->roleid) == NULL)
        return;
    struct atl_list privs = privileges_of(acl, params->roleid, arena);
    auto reply = pb_access_privilege_map();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__PrivilegeFlag *, privs.count + 1);
    for (size_t i = 0; i < privs.count; i++) {
        auto flag = pb_access_privilege_flag_new(arena);
        flag->key = atl_arena_strdup(arena, privs.items[i]);
        pb_access_privilege_flag_set_value(flag, true);
        reply.entry[reply.n_entry++] = flag;
    }
    (void)atl_request_reply(request, &reply.base);
}

/* Adds privileges to the role and writes it. False: the request was refused. */
static bool finish_role(struct config_edit *edit, struct atl_role *role, const char *privs)
{
    struct atl_list names = atl_list_from_text(privs, edit->acl->arena);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        if (atl_priv_from_text(name) != 0) {
            atl_list_add(&role->privs, name, edit->acl->arena);
        } else if (strcmp(name, "VM.Monitor") == 0) { /* many setup scripts still name it */
            atl_request_warn(
                edit->request,
                "VM.Monitor is obsolete and was left out; the guest agent needs VM.GuestAgent.*");
        } else {
            config_refuse(edit->request, ATL_E_INVALID, "privs",
                          ATL_CODED("unknown-privilege", "invalid privilege '%s'"), name);
            return false;
        }
    }
    return config_edit_may_grant(edit, "/") && config_edit_finish_users(edit);
}

static bool create_role(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__CreateRoleRequest *params = input;
    const char *id = params->roleid;
    struct atl_error error;
    if (config_name_check("roleid", id, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    if (atl_acl_role(edit->acl, id) != NULL) {
        config_refuse(edit->request, ATL_E_EXISTS, "roleid",
                      "create role failed: " CONFIG_USERS_LOCKED "role '%s' already exists", id);
        return false;
    }
    if (strncasecmp(id, "PVE", 3) == 0 || atl_builtin_role(id) != NULL) {
        config_refuse(edit->request, ATL_E_INVALID, "roleid",
                      ATL_CODED("role-name-reserved",
                                "Administrator, NoAccess and names that begin with PVE are reserved"));
        return false;
    }
    return finish_role(edit, atl_acl_add_role(edit->acl, id), params->privs);
}

void config_handle_create_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__CreateRoleRequest *in)
{
    config_edit_run(config, request, create_role, &in->base);
}

static bool update_role(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__UpdateRoleRequest *params = input;
    struct atl_role *role = find_custom(edit->request, edit->acl, params->roleid);
    if (role == NULL)
        return false;
    if (params->privs != NULL && !(params->has_append && params->append))
        role->privs = (struct atl_list){0};
    return finish_role(edit, role, params->privs);
}

void config_handle_update_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__UpdateRoleRequest *in)
{
    config_edit_run(config, request, update_role, &in->base);
}

static bool delete_role(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__DeleteRoleRequest *params = input;
    if (find_custom(edit->request, edit->acl, params->roleid) == NULL)
        return false;
    atl_acl_remove_role(edit->acl, params->roleid);
    return config_edit_may_grant(edit, "/") && config_edit_finish_users(edit);
}

void config_handle_delete_role(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__DeleteRoleRequest *in)
{
    config_edit_run(config, request, delete_role, &in->base);
}
