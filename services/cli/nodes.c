/* Chooses the node of a command: the given one, the guest's, the task's, this one, the best one, or all. */
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/lxc/v1/launch.atl.h"
#include "atoll/qemu/v1/launch.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "atoll/task/v1/task.atl.h"
#include "cli.h"
#include "core/guests.h"
#include "core/placement.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

static enum atl_code fetch_list(const struct cli_transport *transport, const struct atl_rpc *rpc,
                                const struct atl_param *params, size_t count, json_object **ret_list,
                                struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    ATL_TRY(transport->call(transport->self, rpc, params, count, &json, &errors, err));
    json_object *answer = json_tokener_parse(json.data);
    if (!json_object_is_type(answer, json_type_array)) {
        (void)json_object_put(answer);
        return atl_fail(err, ATL_E_UNKNOWN, NULL, "the answer is not a list");
    }
    *ret_list = answer;
    return ATL_OK;
}

static const char *text_of(json_object *row, const char *key)
{
    const char *text = json_object_get_string(json_object_object_get(row, key));
    return text ?: "";
}

/* Fails unless there is exactly one node. */
static enum atl_code only_node(const struct cli_transport *transport, struct atl_arena *arena,
                               const char **ret_node, struct atl_error *err)
{
    json_object *list = NULL;
    ATL_TRY(fetch_list(transport, &atl_rpc_cluster_v1_Cluster_ListNodes, NULL, 0, &list, err));
    size_t count = json_object_array_length(list);
    if (count == 1)
        *ret_node = atl_arena_strdup(arena, text_of(json_object_array_get_idx(list, 0), "node"));
    (void)json_object_put(list);
    if (count != 1)
        return atl_fail(err, ATL_E_INVALID, "node", "specify a node with --node; there are %zu", count);
    return ATL_OK;
}

/* Returns the value of a parameter, or NULL if it was not given. */
static const char *param_value(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, name) == 0)
            return args->params[i].value;
    return NULL;
}

static bool in_path(const struct cli_args *args, const char *name)
{
    const struct atl_field *field = atl_message_field(args->command->rpc->input, name);
    return field != NULL && (field->flags & ATL_F_PATH) != 0;
}

/* A node skips the guests of other nodes. The link vzdump keeps that, because scripts run it on each node. */
static bool backs_up_one_guest(const struct cli_args *args)
{
    size_t guests = 0;
    for (size_t i = 0; i < args->count; i++)
        guests += strcmp(args->params[i].name, "vmid") == 0;
    return guests == 1 && !args->is_link && atl_text_is(args->command->rpc->path, "/nodes/{node}/vzdump") &&
           strpbrk(param_value(args, "vmid") ?: "", ",; ") == NULL;
}

/* The node stays NULL if no vmid was given or the guest is not listed. Errors: those of
 * cli_guest_check_kind(). */
static enum atl_code find_node_of_guest(const struct cli_args *args, const struct cli_transport *transport,
                                        struct atl_arena *arena, const char **ret_node, bool *ret_unlisted,
                                        struct atl_error *err)
{
    const char *vmid = param_value(args, "vmid");
    const struct atl_param params[] = {{"type", "vm"}};
    struct atl_error error = {0};
    ATL_JSON_AT_EXIT json_object *list = NULL;
    if (!(in_path(args, "vmid") || backs_up_one_guest(args)) || vmid == NULL ||
        fetch_list(transport, &atl_rpc_cluster_v1_Cluster_ListResources, params, ATL_COUNT(params), &list,
                   &error) != ATL_OK)
        return ATL_OK;
    json_object *row = atl_json_find(list, "vmid", vmid);
    *ret_unlisted = text_of(row, "node")[0] == '\0';
    if (!*ret_unlisted)
        *ret_node = atl_arena_strdup(arena, text_of(row, "node"));
    return row != NULL ? cli_guest_check_kind(args, row, vmid, err) : ATL_OK;
}

/* --- tasks: the short id from a table, or any other prefix, can replace the full id --- */

static const char upid_mark[] = "UPID:";

static bool is_full_upid(const char *upid)
{
    size_t colons = 0;
    for (const char *at = upid; *at != '\0'; at++)
        colons += *at == ':';
    return atl_text_begins(upid, upid_mark) && colons >= 8;
}

/* Finds the one task of the node with this id prefix. */
static enum atl_code find_task(const struct cli_transport *transport, const char *node, const char *prefix,
                               struct atl_arena *arena, const char **ret_upid, struct atl_error *err)
{
    const struct atl_param params[] = {{"node", node}, {"source", "all"}, {"limit", "100000"}};
    json_object *list = NULL;
    enum atl_code code =
        fetch_list(transport, &atl_rpc_task_v1_Tasks_List, params, ATL_COUNT(params), &list, err);
    size_t found = 0;
    size_t count = code == ATL_OK ? json_object_array_length(list) : 0;
    for (size_t i = 0; i < count; i++) {
        const char *upid = text_of(json_object_array_get_idx(list, i), "upid");
        if (!atl_text_begins(upid, upid_mark) || !atl_text_begins(upid + strlen(upid_mark), prefix))
            continue;
        if (found++ == 0)
            *ret_upid = atl_arena_strdup(arena, upid);
    }
    (void)json_object_put(list);
    if (code == ATL_OK && found == 0)
        return atl_fail(err, ATL_E_ABSENT, "upid",
                        "there is no task '%s'; 'atoll task list' shows the tasks of a node", prefix);
    if (found > 1)
        return atl_fail(err, ATL_E_INVALID, "upid",
                        "%zu tasks begin with '%s'; 'atoll task list --output json' shows their full ids",
                        found, prefix);
    return code;
}

static enum atl_code add_task(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_error *err)
{
    struct atl_param *param = NULL;
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "upid") == 0)
            param = &args->params[i];
    if (param == NULL || !in_path(args, "upid"))
        return ATL_OK;
    bool marked = atl_text_begins(param->value, upid_mark);
    char *prefix = atl_arena_strdup(arena, param->value + (marked ? strlen(upid_mark) : 0));
    size_t length = strlen(prefix);
    while (length > 0 && prefix[length - 1] == '.') /* truncated in a table */
        prefix[--length] = '\0';
    const char *node = atl_arena_strndup(arena, prefix, strcspn(prefix, ":"));
    if (param_value(args, "node") == NULL && args->node == NULL)
        args->node = node;
    return is_full_upid(param->value) ? ATL_OK
                                      : find_task(transport, node, prefix, arena, &param->value, err);
}

/* --- one node --- */

/* Replaces "localhost" with this machine's node or, with --host, with the only node. */
static enum atl_code resolve_localhost(const struct cli_transport *transport, struct atl_arena *arena,
                                       const char **node, struct atl_error *err)
{
    if (strcmp(*node, "localhost") != 0)
        return ATL_OK;
    const char *own = transport->own_node != NULL ? transport->own_node(transport->self) : NULL;
    if (own == NULL)
        return only_node(transport, arena, node, err);
    *node = own;
    return ATL_OK;
}

/* An image on a local storage exists only on some nodes, and not every user may download one. */
static bool has_image(const struct cli_args *args, const struct cli_transport *transport, const char *node,
                      struct atl_arena *arena)
{
    const char *image = param_value(args, "image") ?: param_value(args, "ostemplate") ?: param_value(args, "archive");
    if (image == NULL)
        return true;
    const struct atl_param of_storage[] = {{"node", node},
                                           {"storage", atl_arena_strndup(arena, image, strcspn(image, ":"))}};
    ATL_JSON_AT_EXIT json_object *volumes = NULL;
    if (strchr(image, ':') != NULL &&
        fetch_list(transport, &atl_rpc_storage_v1_Storage_ListContent, of_storage, ATL_COUNT(of_storage),
                   &volumes, &(struct atl_error){0}) == ATL_OK)
        return atl_json_find(volumes, "volid", image) != NULL;
    if (!cli_is_launch(args->command->rpc))
        return false;

    const struct atl_param of_launch[] = {{"node", node}, {"image", image}};
    const struct atl_rpc *preview = args->command->rpc == &atl_rpc_qemu_v1_Launcher_Launch
                                        ? &atl_rpc_qemu_v1_Launcher_Preview
                                        : &atl_rpc_lxc_v1_Launcher_Preview;
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    return transport->call(transport->self, preview, of_launch, ATL_COUNT(of_launch), &json,
                           &(struct atl_errors){0}, &(struct atl_error){0}) == ATL_OK;
}

/* If no node has the image, the best node gets the request, and names the cause. */
static enum atl_code choose_node_of_new_guest(const struct cli_args *args,
                                              const struct cli_transport *transport, struct atl_arena *arena,
                                              const char **ret_node, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *resources = NULL;
    ATL_TRY(fetch_list(transport, &atl_rpc_cluster_v1_Cluster_ListResources, NULL, 0, &resources, err));
    const char *const *nodes = cli_rank_nodes(args, resources, arena);
    if (nodes[0] == NULL)
        return only_node(transport, arena, ret_node, err);
    size_t chosen = 0;
    while (nodes[1] != NULL && nodes[chosen] != NULL && !has_image(args, transport, nodes[chosen], arena))
        chosen++;
    *ret_node = nodes[chosen] ?: nodes[0];
    return ATL_OK;
}

static enum atl_code guess_node(const struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, const char **ret_node, struct atl_error *err)
{
    bool unlisted = false;
    *ret_node = NULL;
    ATL_TRY(find_node_of_guest(args, transport, arena, ret_node, &unlisted, err));
    if (*ret_node == NULL && transport->own_node != NULL)
        *ret_node = transport->own_node(transport->self);
    if (*ret_node == NULL && cli_places_guest(args->command->rpc))
        return choose_node_of_new_guest(args, transport, arena, ret_node, err);
    enum atl_code code = *ret_node != NULL ? ATL_OK : only_node(transport, arena, ret_node, err);
    if (code == ATL_E_INVALID && unlisted)
        return atl_fail(err, ATL_E_ABSENT, "vmid",
                        "guest %s does not exist, or is not visible to you (without VM.Audit, give --node)",
                        param_value(args, "vmid"));
    return code;
}

enum atl_code cli_node_add(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_error *err)
{
    ATL_TRY(add_task(args, transport, arena, err));
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "node") == 0)
            ATL_TRY(resolve_localhost(transport, arena, &args->params[i].value, err));
    if (atl_message_field(args->command->rpc->input, "node") == NULL || param_value(args, "node") != NULL)
        return ATL_OK;
    /* An optional node is a filter or a setting, such as that of a backup job. It needs an option. */
    const bool is_needed =
        in_path(args, "node") ||
        (atl_message_field(args->command->rpc->input, "node")->flags & ATL_F_REQUIRED) != 0;
    const char *node = args->node == NULL && is_needed ? getenv("ATOLL_NODE") : args->node;
    if (node == NULL && in_path(args, "node"))
        ATL_TRY(guess_node(args, transport, arena, &node, err));
    if (node != NULL)
        ATL_TRY(resolve_localhost(transport, arena, &node, err));
    if (node != NULL && args->count < CLI_PARAMS_MAX)
        args->params[args->count++] = (struct atl_param){.name = "node", .value = node};
    return ATL_OK;
}

/* --- all nodes --- */

static bool is_offline(json_object *status, const char *node)
{
    for (size_t i = 0; i < json_object_array_length(status); i++) {
        json_object *row = json_object_array_get_idx(status, i);
        if (strcmp(text_of(row, "type"), "node") == 0 && strcmp(text_of(row, "name"), node) == 0)
            return !json_object_get_boolean(json_object_object_get(row, "online"));
    }
    return false;
}

static bool is_local(json_object *status, const char *node)
{
    for (size_t i = 0; i < json_object_array_length(status); i++) {
        json_object *row = json_object_array_get_idx(status, i);
        if (json_object_get_int(json_object_object_get(row, "local")) != 0)
            return strcmp(text_of(row, "name"), node) == 0;
    }
    return false;
}

void cli_mark_offline(const struct cli_transport *transport, struct atl_buf *json)
{
    struct atl_error error = {0};
    json_object *status = NULL;
    if (fetch_list(transport, &atl_rpc_cluster_v1_Cluster_GetStatus, NULL, 0, &status, &error) != ATL_OK) {
        ATL_FREE_AT_EXIT char *text = atl_format("cannot tell which nodes are online: %s", error.text);
        cli_warn(text);
        return;
    }
    json_object *rows = json_tokener_parse(json->data);
    if (json_object_is_type(rows, json_type_array)) {
        for (size_t i = 0; i < json_object_array_length(rows); i++) {
            json_object *row = json_object_array_get_idx(rows, i);
            if (json_object_is_type(row, json_type_object) && is_offline(status, text_of(row, "node")))
                (void)json_object_object_add(row, "offline", json_object_new_int(1));
            if (json_object_is_type(row, json_type_object) && is_local(status, text_of(row, "node")))
                (void)json_object_object_add(row, "local", json_object_new_int(1));
        }
        atl_buf_reset(json);
        atl_buf_text(json, json_object_to_json_string_ext(rows, JSON_C_TO_STRING_PLAIN));
    }
    (void)json_object_put(rows);
    (void)json_object_put(status);
}

bool cli_lists_all_nodes(const struct cli_args *args)
{
    return (args->command->rpc->flags & ATL_R_ALL_NODES) != 0 && args->node == NULL &&
           param_value(args, "node") == NULL && getenv("ATOLL_NODE") == NULL;
}

struct gather_op {
    const struct cli_args *args;
    const struct cli_transport *transport;
    json_object *rows;
    json_object *known; /* all guests from /cluster/resources; NULL until needed */
};

/* Adds the list of one node, with the node name in each row. */
static enum atl_code gather_from(struct gather_op *g, const char *node, struct atl_error *err)
{
    struct atl_param params[CLI_PARAMS_MAX + 1];
    json_object *list = NULL;
    memcpy(params, g->args->params, g->args->count * sizeof params[0]);
    params[g->args->count] = (struct atl_param){.name = "node", .value = node};
    enum atl_code code =
        fetch_list(g->transport, g->args->command->rpc, params, g->args->count + 1, &list, err);
    size_t count = code == ATL_OK ? json_object_array_length(list) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *row = json_object_get(json_object_array_get_idx(list, i));
        (void)json_object_object_add(row, "node", json_object_new_string(node));
        (void)json_object_array_add(g->rows, row);
    }
    (void)json_object_put(list);
    return code;
}

/* Adds a guest of an unreachable node. Omits its last status and usage, which may be out of date. */
static void gather_row(struct gather_op *g, json_object *known)
{
    static const char *const stable_keys[] = {"vmid", "name", "node", "template", "tags", "lock"};
    json_object *row = json_object_new_object();
    for (size_t i = 0; i < ATL_COUNT(stable_keys); i++)
        if (json_object_object_get(known, stable_keys[i]) != NULL)
            (void)json_object_object_add(row, stable_keys[i],
                                         json_object_get(json_object_object_get(known, stable_keys[i])));
    (void)json_object_object_add(row, "status", json_object_new_string("unknown"));
    (void)json_object_array_add(g->rows, row);
}

static enum atl_code gather_from_resources(struct gather_op *g, const char *node, struct atl_error *err)
{
    const char *type = strrchr(g->args->command->rpc->path, '/') + 1; /* "/nodes/{node}/qemu" */
    const struct atl_param params[] = {{"type", "vm"}};
    enum atl_code code = ATL_OK;
    if (g->known == NULL)
        code = fetch_list(g->transport, &atl_rpc_cluster_v1_Cluster_ListResources, params, ATL_COUNT(params),
                          &g->known, err);
    size_t count = code == ATL_OK ? json_object_array_length(g->known) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *row = json_object_array_get_idx(g->known, i);
        if (strcmp(text_of(row, "node"), node) == 0 && strcmp(text_of(row, "type"), type) == 0)
            gather_row(g, row);
    }
    return code;
}

static int by_vmid(const void *a, const void *b)
{
    int64_t left = json_object_get_int64(json_object_object_get(*(json_object *const *)a, "vmid"));
    int64_t right = json_object_get_int64(json_object_object_get(*(json_object *const *)b, "vmid"));
    return ATL_COMPARE(left, right);
}

enum atl_code cli_call_all_nodes(const struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_buf *ret_json, struct atl_error *err)
{
    json_object *nodes = NULL;
    ATL_TRY(fetch_list(transport, &atl_rpc_cluster_v1_Cluster_ListNodes, NULL, 0, &nodes, err));
    struct gather_op g = {.args = args, .transport = transport, .rows = json_object_new_array()};
    size_t count = json_object_array_length(nodes);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; i < count && code == ATL_OK; i++) {
        json_object *row = json_object_array_get_idx(nodes, i);
        bool is_online = strcmp(text_of(row, "status"), "online") == 0;
        code = is_online ? gather_from(&g, text_of(row, "node"), err) : ATL_E_UNAVAILABLE;
        if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE)
            code = gather_from_resources(&g, text_of(row, "node"), err);
    }
    json_object_array_sort(g.rows, by_vmid);
    if (code == ATL_OK)
        atl_buf_text(ret_json, json_object_to_json_string_ext(g.rows, JSON_C_TO_STRING_PLAIN |
                                                                          JSON_C_TO_STRING_NOSLASHESCAPE));
    (void)json_object_put(g.rows);
    (void)json_object_put(g.known);
    (void)json_object_put(nodes);
    return code;
}
