/* /access/groups. Members are set through the parameter `groups` of a user. */
#include "atoll/access/v1/access.msg.h"
#include "core/identity/names.h"
#include "identity/rpc_users.h"
#include "tree/file_edit.h"

/* Refuses the request if there is no such group. */
static struct atl_group *find_group(struct atl_request *request, const struct atl_acl *acl, const char *id)
{
    struct atl_group *group = atl_acl_group(acl, id);
    if (group == NULL)
        config_refuse(request, ATL_E_ABSENT, "groupid",
                      ATL_CODED("group-absent", "group '%s' does not exist"), id);
    return group;
}

static char *comment_of(const struct atl_group *group, struct atl_arena *arena)
{
    return group->comment[0] != '\0' ? atl_arena_strdup(arena, group->comment) : NULL;
}

void config_handle_list_groups(struct config_service *config, struct atl_request *request,
                               const Atoll__Access__V1__ListGroupsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const struct atl_acl *acl = subject.acl;
    atl_privs any = atl_priv_from_text("User.Modify") | atl_priv_from_text("Sys.Audit") |
                    atl_priv_from_text("Group.Allocate");
    auto reply = pb_access_list_groups_reply();
    reply.entry = atl_arena_array(arena, Atoll__Access__V1__GroupsRow *, acl->group_count + 1);
    for (size_t i = 0; i < acl->group_count; i++) {
        const struct atl_group *group = &acl->groups[i];
        if (!atl_subject_may(&subject, atl_arena_format(arena, "/access/groups/%s", group->id), any, 0))
            continue;
        auto row = pb_access_groups_row_new(arena);
        row->groupid = atl_arena_strdup(arena, group->id);
        row->comment = comment_of(group, arena);
        row->users = atl_list_to_text(&group->members, arena);
        reply.entry[reply.n_entry++] = row;
    }
    (void)atl_request_reply(request, &reply.base);
}

void config_handle_get_group(struct config_service *config, struct atl_request *request,
                             const Atoll__Access__V1__GetGroupRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    if (!config_get_subject(config, request, &subject))
        return;
    const struct atl_acl *acl = subject.acl;
    const struct atl_group *group = find_group(request, acl, params->groupid);
    if (group == NULL)
        return;
    auto reply = pb_access_get_group_reply();
    reply.comment = comment_of(group, arena);
    reply.members = atl_arena_array(arena, char *, group->members.count + 1);
    for (size_t i = 0; i < group->members.count; i++)
        reply.members[reply.n_members++] = atl_arena_strdup(arena, group->members.items[i]);
    (void)atl_request_reply(request, &reply.base);
}

static bool create_group(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__CreateGroupRequest *params = input;
    struct atl_error error;
    if (config_name_check("groupid", params->groupid, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    if (atl_acl_group(edit->acl, params->groupid) != NULL) {
        config_refuse(edit->request, ATL_E_EXISTS, "groupid",
                      "create group failed: " CONFIG_USERS_LOCKED "group '%s' already exists",
                      params->groupid);
        return false;
    }
    atl_acl_add_group(edit->acl, params->groupid)->comment = params->comment ?: "";
    return config_edit_finish_users(edit);
}

void config_handle_create_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__CreateGroupRequest *in)
{
    config_edit_run(config, request, create_group, &in->base);
}

static bool update_group(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__UpdateGroupRequest *params = input;
    struct atl_group *group = find_group(edit->request, edit->acl, params->groupid);
    if (group == NULL)
        return false;
    if (params->comment != NULL)
        group->comment = params->comment;
    return config_edit_finish_users(edit);
}

void config_handle_update_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__UpdateGroupRequest *in)
{
    config_edit_run(config, request, update_group, &in->base);
}

static bool delete_group(struct config_edit *edit, const void *input)
{
    const Atoll__Access__V1__DeleteGroupRequest *params = input;
    if (atl_acl_group(edit->acl, params->groupid) == NULL) {
        config_refuse(edit->request, ATL_E_ABSENT, "groupid",
                      "delete group failed: group '%s' does not exist", params->groupid);
        return false;
    }
    atl_acl_remove_group(edit->acl, params->groupid);
    return config_edit_may_grant(edit, "/") && config_edit_finish_users(edit);
}

void config_handle_delete_group(struct config_service *config, struct atl_request *request,
                                const Atoll__Access__V1__DeleteGroupRequest *in)
{
    config_edit_run(config, request, delete_group, &in->base);
}
