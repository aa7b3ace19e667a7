/* The routes of the REST API, and the calls about the server, its stores and its tasks. */
#include <json-c/json.h>
#include <string.h>

#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "service/service.h"
#include "store/server/server.h"

constexpr int LOG_LINES_DEFAULT = 50;

void backup_json_text(struct json_object *object, const char *name, const char *text)
{
    if (text != NULL && text[0] != '\0')
        json_object_object_add(object, name, json_object_new_string(text));
}

void backup_json_number(struct json_object *object, const char *name, int64_t number)
{
    json_object_object_add(object, name, json_object_new_int64(number));
}

void backup_json_flag(struct json_object *object, const char *name, bool flag)
{
    json_object_object_add(object, name, json_object_new_boolean(flag));
}

struct json_object *backup_json_group(const struct backup_ref *group)
{
    struct json_object *object = json_object_new_object();
    backup_json_text(object, "backup-type", group->snapshot.type);
    backup_json_text(object, "backup-id", group->snapshot.id);
    return object;
}

/* Clients choose their features by the version, so it is that of the protocol. */
static enum atl_code get_version(struct backup_access *, struct backup_call *call)
{
    struct json_object *data = json_object_new_object();
    backup_json_text(data, "version", "3.4");
    backup_json_text(data, "release", "0");
    backup_json_text(data, "repoid", atl_arena_format(&call->request.arena, "atoll-%s", atl_version()));
    return backup_call_reply(call, data);
}

static enum atl_code list_stores(struct backup_access *access, struct backup_call *call)
{
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; i < access->admission->n_store; i++) {
        const Atoll__Datastore__V1__Store *store = access->admission->store[i]->store;
        struct json_object *row = json_object_new_object();
        backup_json_text(row, "store", store->store);
        backup_json_text(row, "comment", store->settings != NULL ? store->settings->comment : NULL);
        json_object_array_add(list, row);
    }
    return backup_call_reply(call, list);
}

static enum atl_code reply_task_status(const struct atl_task_info *info, struct backup_call *call)
{
    struct json_object *data = json_object_new_object();
    backup_json_text(data, "upid", info->upid);
    backup_json_text(data, "node", info->parts.node);
    backup_json_text(data, "type", info->parts.type);
    backup_json_text(data, "id", info->parts.id);
    backup_json_text(data, "user", info->parts.user);
    backup_json_number(data, "starttime", info->parts.start);
    backup_json_text(data, "status", info->state == ATL_TASK_STOPPED ? "stopped" : "running");
    backup_json_text(data, "exitstatus", info->exit);
    return backup_call_reply(call, data);
}

static enum atl_code reply_task_log(struct atl_task_reader *reader, const struct atl_task_info *info,
                                    struct backup_call *call)
{
    uint64_t start = backup_param_number(&call->request, "start", 0); /* lines count from 1 */
    struct atl_task_log_part part = {.start = start > 0 ? start - 1 : 0,
                                     .limit =
                                         backup_param_number(&call->request, "limit", LOG_LINES_DEFAULT)};
    ATL_TRY(backup_params_check(&call->request, &call->error));
    ATL_TRY(atl_task_read_log(reader, info->upid, &call->request.arena, &part, &call->error));
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; i < part.count; i++) {
        struct json_object *row = json_object_new_object();
        backup_json_number(row, "n", (int64_t)(part.start + i + 1));
        json_object_object_add(row, "t", json_object_new_string(part.lines[i]));
        json_object_array_add(list, row);
    }
    (void)backup_call_reply(call, list);
    call->reply.length--; /* the closing brace */
    atl_json_add(&call->reply, ",'total':%zu,'active':%s}", part.total,
                 info->state == ATL_TASK_STOPPED ? "false" : "true");
    return ATL_OK;
}

static enum atl_code fail_route(struct backup_call *call)
{
    return atl_fail(&call->error, ATL_E_ABSENT, NULL, "no such call: %s %s", call->request.method,
                    call->request.path);
}

/* `rest` is "UPID/status", "UPID/log" or "UPID". Only the owner of a task may stop it. */
static enum atl_code serve_task(struct backup_access *access, const char *rest, struct backup_call *call)
{
    size_t length = strcspn(rest, "/");
    const char *upid = atl_arena_strndup(&call->request.arena, rest, length);
    const char *route = atl_arena_format(&call->request.arena, "%s %s", call->request.method, rest + length);
    struct atl_task_info info;
    ATL_TRY(atl_upid_from_text(upid, &info.parts, &call->error));
    if (!backup_access_sees_task(access, &info.parts) ||
        (strcmp(call->request.method, "GET") != 0 &&
         !atl_upid_owned_by(info.parts.user, access->admission->user)))
        return atl_fail(&call->error, ATL_E_DENIED, NULL, "the task belongs to another user");
    struct atl_task_reader *reader = atl_task_reader_new(access->connection->state_dir);
    enum atl_code code = atl_task_status(reader, upid, &info, &call->error);
    if (code == ATL_OK && strcmp(route, "GET /status") == 0)
        code = reply_task_status(&info, call);
    else if (code == ATL_OK && strcmp(route, "GET /log") == 0)
        code = reply_task_log(reader, &info, call);
    else if (code == ATL_OK && strcmp(route, "DELETE ") == 0)
        code = atl_task_stop(reader, upid, &call->error);
    else if (code == ATL_OK)
        code = fail_route(call);
    atl_task_reader_free(reader);
    return code;
}

static const struct route {
    const char *method;
    const char *path;
    backup_route_fn *fn;
} store_routes[] = {
    {"GET", "status", backup_rest_get_status},
    {"GET", "gc", backup_rest_get_gc},
    {"POST", "gc", backup_rest_start_gc},
    {"POST", "verify", backup_rest_start_verify},
    {"POST", "move-group", backup_rest_move_group},
    {"POST", "move-namespace", backup_rest_move_namespace},
    {"GET", "namespace", backup_rest_list_namespaces},
    {"POST", "namespace", backup_rest_create_namespace},
    {"DELETE", "namespace", backup_rest_delete_namespace},
    {"GET", "groups", backup_rest_list_groups},
    {"DELETE", "groups", backup_rest_delete_group},
    {"GET", "group-notes", backup_rest_get_group_notes},
    {"PUT", "group-notes", backup_rest_set_group_notes},
    {"POST", "change-owner", backup_rest_change_owner},
    {"POST", "prune", backup_rest_prune},
    {"GET", "snapshots", backup_rest_list_snapshots},
    {"DELETE", "snapshots", backup_rest_delete_snapshot},
    {"GET", "files", backup_rest_list_files},
    {"GET", "notes", backup_rest_get_notes},
    {"PUT", "notes", backup_rest_set_notes},
    {"GET", "protected", backup_rest_get_protected},
    {"PUT", "protected", backup_rest_set_protected},
    {"GET", "download", backup_rest_download},
    {"GET", "download-decoded", backup_rest_download_decoded},
    {"GET", "catalog", backup_rest_list_catalog},
    {"GET", "pxar-file-download", backup_rest_download_files},
    {"POST", "upload-backup-log", backup_rest_upload_log},
};

/* These calls start a task, or change only what this node notes about the snapshots. */
static bool suits_bucket(const struct route *route)
{
    return strcmp(route->method, "GET") == 0 || route->fn == backup_rest_start_gc ||
           route->fn == backup_rest_start_verify || route->fn == backup_rest_set_protected ||
           route->fn == backup_rest_set_notes || route->fn == backup_rest_change_owner ||
           route->fn == backup_rest_create_namespace;
}

/* `rest` is "STORE/CALL". */
static enum atl_code serve_store(struct backup_access *access, const char *rest, struct backup_call *call)
{
    size_t length = strcspn(rest, "/");
    const char *path = rest + length + (rest[length] == '/');
    for (size_t i = 0; i < ATL_COUNT(store_routes); i++) {
        if (strcmp(store_routes[i].path, path) != 0 ||
            strcmp(store_routes[i].method, call->request.method) != 0)
            continue;
        BACKUP_GUARD_AT_EXIT struct backup_guard *guard = NULL;
        ATL_TRY(backup_access_open(access, atl_arena_strndup(&call->request.arena, rest, length), call));
        if (!suits_bucket(&store_routes[i]))
            ATL_TRY(backup_access_need_folder(access, call));
        if (strstr(path, "download") != NULL) /* these can stream for hours */
            ATL_TRY(backup_guard_start(access, call, &guard));
        return store_routes[i].fn(access, call);
    }
    return fail_route(call);
}

/* Returns the handler of a GET call that names no store, or NULL. The server accepts any name of its node. */
static backup_route_fn *find_reader(const char *path, const char *after_node)
{
    static const struct {
        const char *path; /* with a leading slash, it follows nodes/NODE */
        backup_route_fn *fn;
    } readers[] = {
        {"version", get_version},
        {"admin/datastore", list_stores},
        {"admin/datastore/", list_stores},
        {"admin/gc", backup_rest_list_gc},
        {"admin/sync", backup_rest_list_syncs},
        {"config/datastore", backup_rest_list_settings},
        {"status/datastore-usage", backup_rest_list_usage},
        {"nodes", backup_rest_list_nodes},
        {"/status", backup_rest_get_node_status},
        {"/tasks", backup_rest_list_tasks},
    };
    for (size_t i = 0; i < ATL_COUNT(readers); i++)
        if (strcmp(readers[i].path, readers[i].path[0] == '/' ? after_node : path) == 0)
            return readers[i].fn;
    return NULL;
}

enum atl_code backup_rest_serve(struct backup_access *access, const char *path, struct backup_call *call)
{
    static const char stores[] = "admin/datastore/";
    static const char tasks[] = "/tasks/";
    const char *after_node = atl_text_begins(path, "nodes/") ? path + 6 + strcspn(path + 6, "/") : "";
    backup_route_fn *reader = strcmp(call->request.method, "GET") == 0 ? find_reader(path, after_node) : NULL;
    if (reader != NULL)
        return reader(access, call);
    if (atl_text_begins(path, stores))
        return serve_store(access, path + sizeof stores - 1, call);
    if (strcmp(call->request.method, "POST") == 0 && (strcmp(path, "pull") == 0 || strcmp(path, "push") == 0))
        return backup_rest_sync(access, path, call);
    if (atl_text_begins(after_node, tasks))
        return serve_task(access, after_node + sizeof tasks - 1, call);
    return fail_route(call);
}
