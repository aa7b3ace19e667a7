/* The REST calls about namespaces and groups. */
#include <json-c/json.h>
#include <string.h>

#include "store/server/server.h"
#include "store/work/work.h"

/* A namespace is also visible as the way to one on which the user has a right. */
static bool is_visible(const Atoll__Datastore__V1__AdmittedStore *admitted, const char *ns)
{
    for (size_t i = 0; i < admitted->n_grant; i++)
        if (admitted->grant[i]->rights != 0 && backup_namespace_below(admitted->grant[i]->ns, ns) != NULL)
            return true;
    return backup_rights_on(admitted, ns) != 0;
}

enum atl_code backup_rest_list_namespaces(struct backup_access *access, struct backup_call *call)
{
    const struct backup_scope scope = {.ns = backup_param_namespace(&call->request, "parent"),
                                       .max_depth = backup_param_depth(&call->request)};
    struct atl_list names = {0};
    ATL_TRY(backup_params_check(&call->request, &call->error));
    if (!is_visible(access->admitted, scope.ns))
        ATL_TRY(backup_access_need(access, scope.ns, BACKUP_RIGHT_LIST, call));
    ATL_TRY(backup_namespace_list(&access->store, &scope, &call->request.arena, &names, &call->error));
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; i < names.count; i++) {
        if (!is_visible(access->admitted, names.items[i]))
            continue;
        struct json_object *row = json_object_new_object();
        json_object_object_add(row, "ns", json_object_new_string(names.items[i]));
        json_object_array_add(list, row);
    }
    return backup_call_reply(call, list);
}

enum atl_code backup_rest_create_namespace(struct backup_access *access, struct backup_call *call)
{
    const char *name = backup_param_need_text(&call->request, "name");
    const char *parent = backup_param_namespace(&call->request, "parent");
    const char *ns = backup_namespace_join(parent, name, &call->request.arena);
    ATL_TRY(backup_params_check(&call->request, &call->error));
    if (!atl_pbs_name_valid(name) || !atl_pbs_namespace_valid(ns))
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "name", "'%s' is not a valid namespace", ns));
    ATL_TRY(backup_access_need(access, ns, BACKUP_RIGHT_WRITE, call));
    ATL_TRY(backup_namespace_need(&access->store, parent, &call->error));
    ATL_TRY(backup_namespace_create(&access->store, ns, &call->error));
    return backup_call_reply(call, json_object_new_string(ns));
}

static enum atl_code reply_removed(struct backup_call *call, const struct backup_removed *removed,
                                   bool strict)
{
    if (removed->protected_snapshots > 0 && strict)
        return atl_fail(&call->error, ATL_E_STATE, NULL, "%" PRIu64 " protected snapshots were kept",
                        removed->protected_snapshots);
    struct json_object *data = json_object_new_object();
    backup_json_number(data, "removed-groups", (int64_t)removed->groups);
    backup_json_number(data, "removed-snapshots", (int64_t)removed->snapshots);
    backup_json_number(data, "protected-snapshots", (int64_t)removed->protected_snapshots);
    return backup_call_reply(call, data);
}

enum atl_code backup_rest_delete_namespace(struct backup_access *access, struct backup_call *call)
{
    struct backup_request *request = &call->request;
    const struct backup_scope scope = {.ns = backup_param_namespace(request, "ns"),
                                       .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    bool with_groups = backup_param_flag(request, "delete-groups", false);
    bool strict = backup_param_flag(request, "error-on-protected", true);
    struct atl_list names = {0};
    struct backup_refs groups = {0};
    struct backup_removed removed = {0};
    ATL_TRY(backup_params_check(request, &call->error));
    if (scope.ns[0] == '\0')
        ATL_TRY(atl_fail(&call->error, ATL_E_INVALID, "ns", "the root namespace cannot be removed"));
    ATL_TRY(backup_access_need(access, scope.ns, BACKUP_RIGHT_ADMIN, call));
    ATL_TRY(backup_namespace_list(&access->store, &scope, &request->arena, &names, &call->error));
    for (size_t i = 0; i < names.count; i++)
        ATL_TRY(backup_access_need(access, names.items[i], BACKUP_RIGHT_ADMIN, call));
    if (with_groups)
        ATL_TRY(backup_group_list(&access->store, &scope, &request->arena, &groups, &call->error));
    for (size_t i = 0; i < groups.count; i++)
        ATL_TRY(backup_group_remove(&access->store, &groups.items[i], &removed, &call->error));
    for (size_t i = names.count; removed.protected_snapshots == 0 && i > 0; i--)
        ATL_TRY(backup_namespace_remove(&access->store, names.items[i - 1], &call->error));
    return reply_removed(call, &removed, strict);
}

enum atl_code backup_rest_select_groups(struct backup_access *access, struct backup_call *call,
                                        struct backup_refs *ret_groups)
{
    struct backup_request *request = &call->request;
    const struct backup_scope scope = {.ns = backup_param_namespace(request, "ns"),
                                       .type = backup_param_text(request, "backup-type", NULL),
                                       .id = backup_param_text(request, "backup-id", NULL)};
    *ret_groups = (struct backup_refs){0};
    enum atl_code code = backup_params_check(request, &call->error);
    if (code == ATL_OK && scope.type != NULL && !atl_pbs_type_valid(scope.type))
        code = atl_fail(&call->error, ATL_E_INVALID, "backup-type", "backup-type must be vm, ct or host");
    if (code == ATL_OK)
        code = backup_access_need(access, scope.ns, BACKUP_RIGHT_LIST | BACKUP_RIGHT_WRITE, call);
    if (code == ATL_OK)
        code = backup_group_list(&access->store, &scope, &request->arena, ret_groups, &call->error);
    size_t count = 0;
    for (size_t i = 0; i < ret_groups->count; i++)
        if (backup_access_allows(access, &ret_groups->items[i], BACKUP_RIGHT_LIST))
            ret_groups->items[count++] = ret_groups->items[i];
    ret_groups->count = count;
    return code;
}

static struct json_object *describe_group(const struct backup_store *store,
                                          const struct backup_refs *snapshots, struct atl_arena *arena)
{
    const struct backup_ref *last = &snapshots->items[0];
    ATL_PBS_MANIFEST_AT_EXIT struct atl_pbs_manifest manifest = {0};
    struct json_object *row = backup_json_group(last);
    struct json_object *files = json_object_new_array();
    const char *notes = backup_group_read(store, last, "notes", arena);
    if (backup_snapshot_read_manifest(store, last, &manifest, NULL) == ATL_OK)
        json_object_array_add(files, json_object_new_string(ATL_PBS_MANIFEST_BLOB));
    for (size_t i = 0; i < manifest.file_count; i++)
        json_object_array_add(files, json_object_new_string(manifest.files[i].name));
    json_object_object_add(row, "files", files);
    backup_json_number(row, "last-backup", last->snapshot.time);
    backup_json_number(row, "backup-count", (int64_t)snapshots->count);
    backup_json_text(row, "owner", backup_group_read(store, last, "owner", arena));
    backup_json_text(row, "comment", atl_arena_strndup(arena, notes, strcspn(notes, "\n")));
    return row;
}

enum atl_code backup_rest_list_groups(struct backup_access *access, struct backup_call *call)
{
    struct backup_refs groups;
    struct json_object *list = json_object_new_array();
    enum atl_code code = backup_rest_select_groups(access, call, &groups);
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct backup_refs snapshots;
        code = backup_snapshot_list(&access->store, &groups.items[i], &arena, &snapshots, &call->error);
        if (snapshots.count > 0)
            json_object_array_add(list, describe_group(&access->store, &snapshots, &arena));
    }
    (void)backup_call_reply(call, list);
    return code;
}

/* Like backup_access_find() for a group, but owning it is not enough. */
static enum atl_code find_as_admin(struct backup_access *access, struct backup_call *call,
                                   struct backup_ref *ret_group)
{
    ATL_TRY(backup_access_find(access, call, false, BACKUP_RIGHT_ADMIN, ret_group));
    return backup_access_need(access, ret_group->ns, BACKUP_RIGHT_ADMIN, call);
}

enum atl_code backup_rest_delete_group(struct backup_access *access, struct backup_call *call)
{
    bool strict = backup_param_flag(&call->request, "error-on-protected", true);
    struct backup_ref group;
    struct backup_removed removed = {0};
    ATL_TRY(find_as_admin(access, call, &group));
    ATL_TRY(backup_group_remove(&access->store, &group, &removed, &call->error));
    return reply_removed(call, &removed, strict);
}

enum atl_code backup_rest_get_group_notes(struct backup_access *access, struct backup_call *call)
{
    struct backup_ref group;
    ATL_TRY(backup_access_find(access, call, false, BACKUP_RIGHT_LIST, &group));
    return backup_call_reply(call, json_object_new_string(backup_group_read(&access->store, &group, "notes",
                                                                            &call->request.arena)));
}

enum atl_code backup_rest_set_group_notes(struct backup_access *access, struct backup_call *call)
{
    const char *notes = backup_param_need_text(&call->request, "notes");
    struct backup_ref group;
    ATL_TRY(backup_access_find(access, call, false, BACKUP_RIGHT_ADMIN, &group));
    return backup_group_write(&access->store, &group, "notes", notes, &call->error);
}

enum atl_code backup_rest_change_owner(struct backup_access *access, struct backup_call *call)
{
    const char *owner = backup_param_need_text(&call->request, "new-owner");
    struct backup_ref group;
    ATL_TRY(find_as_admin(access, call, &group));
    if (!atl_userid_valid(owner) && !atl_tokenid_valid(owner))
        ATL_TRY(
            atl_fail(&call->error, ATL_E_INVALID, "new-owner", "new-owner must be a user or an API token"));
    return backup_group_write(&access->store, &group, "owner", owner, &call->error);
}

enum atl_code backup_rest_prune(struct backup_access *access, struct backup_call *call)
{
    static const char *const rules[ATL_KEEP_RULES] = {"keep-last",   "keep-hourly",  "keep-daily",
                                                      "keep-weekly", "keep-monthly", "keep-yearly"};
    struct atl_retention retention;
    for (size_t i = 0; i < ATL_KEEP_RULES; i++)
        retention.keep[i] = backup_param_number(&call->request, rules[i], 0);
    bool dry_run = backup_param_flag(&call->request, "dry-run", false);
    struct backup_ref group;
    struct backup_prune_plan plan = {0};
    enum atl_code code = dry_run ? backup_access_find(access, call, false, BACKUP_RIGHT_LIST, &group)
                                 : find_as_admin(access, call, &group);
    if (code == ATL_OK)
        code =
            backup_prune_plan(&access->store, &group, &retention, &call->request.arena, &plan, &call->error);
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; code == ATL_OK && i < plan.snapshots.count; i++) {
        const struct backup_ref *ref = &plan.snapshots.items[i];
        if (!plan.marks[i].keep && !dry_run)
            code = backup_snapshot_remove(&access->store, ref, &call->error);
        struct json_object *row = backup_json_group(ref);
        backup_json_number(row, "backup-time", ref->snapshot.time);
        backup_json_text(row, "ns", ref->ns);
        /* A snapshot that is being read stays until the next prune. */
        backup_json_flag(row, "keep", plan.marks[i].keep || code == ATL_E_CONFLICT || code == ATL_E_STATE);
        backup_json_flag(row, "protected", plan.marks[i].protected);
        json_object_array_add(list, row);
        code = code == ATL_E_IO ? code : ATL_OK;
    }
    (void)backup_call_reply(call, list);
    return code;
}
