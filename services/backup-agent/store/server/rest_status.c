/* The REST calls for monitoring: the space and the jobs of the stores, the node, and the list of tasks. */
#include <stdlib.h>
#include <string.h>

#include "atoll/node/v1/node.msg.h"
#include "backup/format/members.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "store/server/server.h"
#include "task/task.h"

constexpr int GC_STATUS_BYTES_MAX = 4096;
constexpr int TASKS_DEFAULT = 50;

/* --- one store --- */

static bool audits_store(const Atoll__Datastore__V1__AdmittedStore *admitted)
{
    return (backup_rights_on(admitted, "") & BACKUP_RIGHT_LIST) != 0;
}

/* Returns the figures of the last collection. A missing figure is 0. */
static struct json_object *read_gc_status(const struct backup_store *store)
{
    static const char *const figures[] = {"index-file-count", "index-data-bytes", "disk-chunks", "disk-bytes",
                                          "removed-chunks",   "removed-bytes",    "removed-bad", "still-bad",
                                          "pending-chunks",   "pending-bytes"};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct json_object *status = NULL;
    if (store->driver != NULL &&
        backup_file_read(store->fd, ".atoll/" BACKUP_GC_STATUS, GC_STATUS_BYTES_MAX, &text, NULL) == ATL_OK)
        status = atl_pbs_json_parse(text.data, text.length);
    if (status == NULL)
        status = json_object_new_object();
    for (size_t i = 0; i < ATL_COUNT(figures); i++)
        if (atl_pbs_json_get_count(status, figures[i]) < 0)
            backup_json_number(status, figures[i], 0);
    if (atl_pbs_json_get_text(status, "upid") == NULL)
        json_object_object_add(status, "upid", NULL);
    return status;
}

static struct json_object *describe_gc(const struct backup_store *store,
                                       const Atoll__Datastore__V1__Store *entry)
{
    struct json_object *row = read_gc_status(store);
    backup_json_text(row, "store", entry->store);
    backup_json_text(row, "schedule", entry->settings != NULL ? entry->settings->gc_schedule : NULL);
    if (entry->gc_status != NULL && strcmp(entry->gc_status, "running") != 0)
        backup_json_text(row, "last-run-state", entry->gc_status);
    return row;
}

enum atl_code backup_rest_get_gc(struct backup_access *access, struct backup_call *call)
{
    ATL_TRY(backup_access_need(access, "", BACKUP_RIGHT_LIST, call));
    return backup_call_reply(call, describe_gc(&access->store, access->admitted->store));
}

static enum atl_code add_usage(const struct backup_store *store, struct json_object *row,
                               struct atl_error *err)
{
    struct backup_usage usage;
    ATL_TRY(backup_store_usage(store, &usage, err));
    backup_json_number(row, "total", (int64_t)usage.total_bytes);
    backup_json_number(row, "used", (int64_t)usage.used_bytes);
    backup_json_number(row, "avail", (int64_t)usage.available_bytes);
    return ATL_OK;
}

/* Counts the groups of one type that the user may list, in all namespaces, and their snapshots. */
static enum atl_code add_count(const struct backup_access *access, const char *type,
                               struct json_object *counts, struct backup_call *call)
{
    const struct backup_scope scope = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX, .type = type};
    struct backup_refs groups = {0};
    int64_t group_count = 0, snapshot_count = 0;
    enum atl_code code =
        backup_group_list(&access->store, &scope, &call->request.arena, &groups, &call->error);
    for (size_t i = 0; code == ATL_OK && i < groups.count; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct backup_refs snapshots = {0};
        if (backup_access_allows(access, &groups.items[i], BACKUP_RIGHT_LIST))
            code = backup_snapshot_list(&access->store, &groups.items[i], &arena, &snapshots, &call->error);
        group_count += snapshots.count > 0;
        snapshot_count += (int64_t)snapshots.count;
    }
    struct json_object *count = json_object_new_object();
    backup_json_number(count, "groups", group_count);
    backup_json_number(count, "snapshots", snapshot_count);
    json_object_object_add(counts, type, count);
    return code;
}

static enum atl_code add_details(const struct backup_access *access, struct json_object *row,
                                 struct backup_call *call)
{
    static const char *const types[] = {"ct", "host", "vm"};
    struct json_object *counts = json_object_new_object();
    enum atl_code code = ATL_OK;
    json_object_object_add(row, "counts", counts);
    for (size_t i = 0; code == ATL_OK && i < ATL_COUNT(types); i++)
        code = add_count(access, types[i], counts, call);
    if (audits_store(access->admitted))
        json_object_object_add(row, "gc-status", read_gc_status(&access->store));
    return code;
}

enum atl_code backup_rest_get_status(struct backup_access *access, struct backup_call *call)
{
    ATL_PBS_JSON_AT_EXIT struct json_object *row = json_object_new_object();
    bool is_verbose = backup_param_flag(&call->request, "verbose", false);
    ATL_TRY(backup_params_check(&call->request, &call->error));
    ATL_TRY(add_usage(&access->store, row, &call->error));
    if (is_verbose)
        ATL_TRY(add_details(access, row, call));
    return backup_call_reply(call, ATL_STEAL(row));
}

/* --- all stores --- */

typedef void store_row_fn(const Atoll__Datastore__V1__AdmittedStore *admitted, struct json_object *list);

static enum atl_code reply_rows(const struct backup_access *access, store_row_fn *add_rows,
                                struct backup_call *call)
{
    const char *only = backup_param_text(&call->request, "store", NULL);
    ATL_TRY(backup_params_check(&call->request, &call->error));
    struct json_object *list = json_object_new_array();
    for (size_t i = 0; i < access->admission->n_store; i++)
        if (only == NULL || strcmp(only, access->admission->store[i]->store->store) == 0)
            add_rows(access->admission->store[i], list);
    return backup_call_reply(call, list);
}

/* A store that cannot be read has `error`, and does not hide the others. */
static void add_usage_row(const Atoll__Datastore__V1__AdmittedStore *admitted, struct json_object *list)
{
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    struct json_object *row = json_object_new_object();
    struct atl_error error = {0};
    json_object_array_add(list, row);
    backup_json_text(row, "store", admitted->store->store);
    backup_json_text(row, "mount-status", "nonremovable");
    if (backup_store_init(&store, admitted->store->path, &error) != ATL_OK ||
        add_usage(&store, row, &error) != ATL_OK)
        backup_json_text(row, "error", error.text);
    else if (audits_store(admitted))
        json_object_object_add(row, "gc-status", read_gc_status(&store));
}

static void add_gc_row(const Atoll__Datastore__V1__AdmittedStore *admitted, struct json_object *list)
{
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    if (!audits_store(admitted))
        return;
    (void)backup_store_init(&store, admitted->store->path, NULL); /* the result of the job is still known */
    json_object_array_add(list, describe_gc(&store, admitted->store));
}

static void add_settings_row(const Atoll__Datastore__V1__AdmittedStore *admitted, struct json_object *list)
{
    const Atoll__Datastore__V1__Settings *settings = admitted->store->settings;
    if (!audits_store(admitted))
        return;
    struct json_object *row = json_object_new_object();
    json_object_array_add(list, row);
    backup_json_text(row, "name", admitted->store->store);
    backup_json_text(row, "path", admitted->store->path);
    if (settings == NULL)
        return;
    backup_json_text(row, "comment", settings->comment);
    backup_json_text(row, "gc-schedule", settings->gc_schedule);
    backup_json_text(row, "prune-schedule", settings->prune_schedule);
    backup_json_flag(row, "verify-new", settings->verify_new);
}

static void add_sync_rows(const Atoll__Datastore__V1__AdmittedStore *admitted, struct json_object *list)
{
    for (size_t i = 0; audits_store(admitted) && i < admitted->n_sync; i++) {
        const Atoll__Datastore__V1__Sync *sync = admitted->sync[i];
        struct json_object *row = json_object_new_object();
        json_object_array_add(list, row);
        backup_json_text(row, "id", sync->id);
        backup_json_text(row, "store", sync->store);
        backup_json_text(row, "remote", sync->remote);
        backup_json_text(row, "sync-direction", sync->direction ?: "pull");
        backup_json_text(row, "owner", sync->owner);
        backup_json_text(row, "last-run-upid", sync->last_upid);
        if (sync->last_status != NULL && strcmp(sync->last_status, "running") != 0)
            backup_json_text(row, "last-run-state", sync->last_status);
        if (sync->settings == NULL)
            continue;
        backup_json_text(row, "comment", sync->settings->comment);
        backup_json_text(row, "schedule", sync->settings->schedule);
        backup_json_text(row, "ns", sync->settings->ns);
        backup_json_text(row, "remote-ns", sync->settings->remote_ns);
        backup_json_flag(row, "remove-vanished", sync->settings->remove_vanished);
    }
}

enum atl_code backup_rest_list_usage(struct backup_access *access, struct backup_call *call)
{
    return reply_rows(access, add_usage_row, call);
}

enum atl_code backup_rest_list_gc(struct backup_access *access, struct backup_call *call)
{
    return reply_rows(access, add_gc_row, call);
}

enum atl_code backup_rest_list_settings(struct backup_access *access, struct backup_call *call)
{
    return reply_rows(access, add_settings_row, call);
}

enum atl_code backup_rest_list_syncs(struct backup_access *access, struct backup_call *call)
{
    return reply_rows(access, add_sync_rows, call);
}

/* --- the node --- */

enum atl_code backup_rest_list_nodes(struct backup_access *access, struct backup_call *call)
{
    struct json_object *list = json_object_new_array();
    struct json_object *row = json_object_new_object();
    backup_json_text(row, "node", access->connection->node);
    json_object_array_add(list, row);
    return backup_call_reply(call, list);
}

static void copy_member(struct json_object *from, const char *name, struct json_object *to,
                        const char *new_name)
{
    struct json_object *member = json_object_object_get(from, name);
    if (member != NULL)
        json_object_object_add(to, new_name, json_object_get(member));
}

/* compute-agent has the figures, and checks the permission. A backup server gives some another form. */
enum atl_code backup_rest_get_node_status(struct backup_access *access, struct backup_call *call)
{
    static const char *const same[] = {"cpu",    "wait",     "memory",  "swap",
                                       "uptime", "kversion", "cpuinfo", "current-kernel"};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    auto request = pb_node_get_status_request();
    const ProtobufCMessage *output = NULL;
    pb_node_get_status_request_set_node(&request, access->connection->node);
    ATL_TRY(backup_access_call(access, &atl_rpc_node_v1_Nodes_GetStatus, &request.base, call, &output));
    const Atoll__Node__V1__GetStatusReply *reply = (const void *)output;
    atl_json_encode(&atl_msg_node_v1_GetStatusReply, output, &text, NULL);
    ATL_PBS_JSON_AT_EXIT struct json_object *node = atl_pbs_json_parse(text.data, text.length);
    struct json_object *status = json_object_new_object();
    struct json_object *loads = json_object_new_array();
    struct json_object *info = json_object_new_object();
    for (size_t i = 0; i < ATL_COUNT(same); i++)
        copy_member(node, same[i], status, same[i]);
    copy_member(node, "rootfs", status, "root");
    for (size_t i = 0; i < reply->n_loadavg; i++)
        json_object_array_add(loads, json_object_new_double(strtod(reply->loadavg[i], NULL)));
    json_object_object_add(status, "loadavg", loads);
    backup_json_text(info, "fingerprint", access->admission->fingerprint);
    json_object_object_add(status, "info", info);
    return backup_call_reply(call, status);
}

/* --- tasks --- */

static struct json_object *describe_task(const struct atl_task_info *task)
{
    struct json_object *row = json_object_new_object();
    backup_json_text(row, "upid", task->upid);
    backup_json_text(row, "node", task->parts.node);
    backup_json_number(row, "pid", task->parts.pid & INT32_MAX);
    backup_json_number(row, "pstart", (int64_t)task->parts.pstart);
    backup_json_number(row, "starttime", task->parts.start);
    backup_json_text(row, "worker_type", task->parts.type);
    backup_json_text(row, "worker_id", task->parts.id);
    backup_json_text(row, "user", task->parts.user);
    backup_json_text(row, "status", task->exit);
    if (task->state == ATL_TASK_STOPPED)
        backup_json_number(row, "endtime", task->ended);
    return row;
}

/* The id of a task is STORE or STORE+JOB. */
static bool is_of_store(const struct atl_upid *task, const char *store)
{
    return strcspn(task->id, "+") == strlen(store) && atl_text_begins(task->id, store);
}

enum atl_code backup_rest_list_tasks(struct backup_access *access, struct backup_call *call)
{
    struct backup_request *request = &call->request;
    const struct atl_upid_filter filter = {.user = backup_param_text(request, "userfilter", NULL),
                                           .status = backup_param_words(request, "statusfilter"),
                                           .since = (int64_t)backup_param_number(request, "since", 0),
                                           .until = (int64_t)backup_param_number(request, "until", 0),
                                           .errors = backup_param_flag(request, "errors", false),
                                           .active = backup_param_flag(request, "running", false)};
    const char *type = backup_param_text(request, "typefilter", "");
    const char *store = backup_param_text(request, "store", NULL);
    uint64_t start = backup_param_number(request, "start", 0);
    uint64_t limit = backup_param_number(request, "limit", TASKS_DEFAULT);
    ATL_TRY(backup_params_check(request, &call->error));
    struct atl_task_reader *reader = atl_task_reader_new(access->connection->state_dir);
    struct atl_task_info *tasks = NULL;
    size_t count = 0, listed = 0, total = 0;
    atl_task_list(reader, &filter, &request->arena, &tasks, &count, &listed);
    atl_task_reader_free(reader);
    struct json_object *list = json_object_new_array();
    for (const struct atl_task_info *task = tasks; count > 0; task++, count--) {
        if (!backup_access_sees_task(access, &task->parts) || strstr(task->parts.type, type) == NULL ||
            (store != NULL && !is_of_store(&task->parts, store)))
            continue;
        if (total >= start && (limit == 0 || total - start < limit))
            json_object_array_add(list, describe_task(task));
        total++;
    }
    (void)backup_call_reply(call, list);
    call->reply.length--; /* the closing brace */
    atl_json_add(&call->reply, ",'total':%zu}", total);
    return ATL_OK;
}
