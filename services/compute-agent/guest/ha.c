/* Guests under high availability. */
#include "guest/ha.h"

#include <stdio.h>
#include <string.h>

#include "atoll/ha/v1/ha.msg.h"
#include "atoll/ha/v1/local.msg.h"
#include "atoll/ha/v1/state.atl.h"
#include "atoll/store/v1/store.msg.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "core/guest/ha_list.h"
#include "core/guest/ha_progress.h"
#include "core/migration/nodes.h"
#include "guest/preview.h"
#include "ha/paths.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/storage/replica_record.h"
#include "task/wait.h"
#include "tree/cache_text.h"

/* DEFAULT_TIMEOUT_S applies to a shutdown with forceStop=0 and no timeout. */
constexpr int TIMEOUT_MAX_S = 86400;
constexpr int DEFAULT_TIMEOUT_S = 60;
constexpr int WAIT_MAX_S = 86400;
constexpr int POLL_PERIOD_MS = 300;

static bool find_resource(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                          uint32_t vmid, struct compute_ha_entry *ret_entry)
{
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, "ha/resources.cfg");
    return compute_ha_listed(atl_tree_cache_plain(file), kind->ha_type, vmid, ret_entry);
}

bool compute_ha_managed(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                        uint32_t vmid)
{
    struct compute_ha_entry entry;
    return find_resource(compute, kind, vmid, &entry) && strcmp(entry.state, "ignored") != 0;
}

void compute_ha_warn_local(const struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                           const char *name, const char *volid, bool declines_replica)
{
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, "storage.cfg");
    bool managed = compute_ha_managed(compute, &compute_vm_kind, vmid) ||
                   compute_ha_managed(compute, &compute_ct_kind, vmid);
    if (!managed || file == NULL || volid == NULL || atl_directory_count(compute->program->directory) < 2)
        return;
    char storage[101];
    size_t count = 0;
    const struct compute_move_storage_config *storage_configs =
        compute_move_storage_configs(atl_tree_cache_plain(file), atl_request_arena(request), &count);
    const char *record = atl_replica_path(vmid, atl_request_arena(request));
    const bool has_replica = !declines_replica && atl_tree_cache_get(compute->tree_cache, record) != NULL;
    bool local = compute_volume_storage(volid, storage, sizeof storage)
                     ? !has_replica && !compute_move_shared(storage_configs, count, storage)
                     : volid[0] == '/';
    if (local)
        atl_request_warn(request,
                         ATL_CODED("ha-not-shared",
                                   "%s: '%s' is not on a shared storage, so HA cannot recover guest %" PRIu32
                                   " on another node"),
                         name, volid, vmid);
}

const char *compute_ha_json(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                            uint32_t vmid, struct atl_arena *arena)
{
    struct compute_ha_entry entry;
    if (!find_resource(compute, kind, vmid, &entry))
        return "{\"managed\":0}";
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_json_add(&text, "{'managed':1,'state':'%s'", entry.state);
    if (entry.group[0] != '\0') {
        atl_json_add(&text, ",'group':'%s'", entry.group);
    }
    atl_buf_char(&text, '}');
    return atl_arena_strndup(arena, text.data, text.length);
}

enum atl_code compute_ha_check_removal(const struct compute_agent *compute,
                                       const struct compute_guest_kind *kind, uint32_t vmid, bool purge,
                                       bool *ret_forget, struct atl_error *err)
{
    struct compute_ha_entry entry;
    bool used = find_resource(compute, kind, vmid, &entry);
    *ret_forget = used && purge;
    if (!used || purge)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("delete-under-ha",
                              "unable to remove %s %" PRIu32
                              " - used in HA resources; first: atoll ha resource delete %s:%" PRIu32
                              ", or add --purge 1"),
                    kind->label, vmid, kind->ha_type, vmid);
}

enum atl_code compute_ha_check_add_permission(struct compute_agent *compute, struct atl_request *request,
                                              bool is_requested, struct atl_error *err)
{
    static const char *const console[] = {"Sys.Console", NULL};
    return is_requested ? atl_authorizer_require(compute->authorizer, atl_request_principal(request), "/",
                                                 console, err)
                        : ATL_OK;
}

/* --- for tasks that create and destroy guests --- */

enum atl_code compute_ha_add(struct atl_task *task, const struct compute_guest_kind *kind, uint32_t vmid,
                             bool started, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_ha_add_resource_request();
    const ProtobufCMessage *reply = NULL;
    request.sid = atl_arena_format(&arena, "%s:%" PRIu32, kind->ha_type, vmid);
    request.state = atl_arena_strdup(&arena, started ? "started" : "stopped");
    atl_task_log(task, "adding the HA resource %s, %s", request.sid, request.state);
    struct atl_error first = {0};
    enum atl_code code =
        atl_task_call(task, &atl_rpc_ha_v1_Ha_AddResource, &request.base, 0, &arena, &reply, &first);
    if (code == ATL_OK || strcmp(first.field, "local-disks") != 0) {
        if (err != NULL)
            *err = first;
        return code;
    }
    atl_task_warn(task, "%s", first.text);
    pb_ha_add_resource_request_set_local_disks(&request, true);
    return atl_task_call(task, &atl_rpc_ha_v1_Ha_AddResource, &request.base, 0, &arena, &reply, err);
}

enum atl_code compute_ha_remove(struct atl_task *task, const struct compute_guest_kind *kind, uint32_t vmid,
                                struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_ha_remove_resource_request();
    const ProtobufCMessage *reply = NULL;
    request.sid = atl_arena_format(&arena, "%s:%" PRIu32, kind->ha_type, vmid);
    atl_task_log(task, "removing the HA resource %s", request.sid);
    enum atl_code code =
        atl_task_call(task, &atl_rpc_ha_v1_Ha_RemoveResource, &request.base, 0, &arena, &reply, err);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* --- requests to the manager --- */

bool compute_ha_forward(struct compute_agent *compute, struct atl_request *request,
                        const struct compute_ha_request *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_principal *principal = atl_request_principal(request);
    if (strcmp(principal->service, "ha-lrm") == 0 || !compute_ha_managed(compute, params->kind, params->vmid))
        return false;
    if (atl_request_is_preview(request)) { /* only the two ways to stop have one */
        compute_preview_reply_stop(compute, request, params->kind, params->vmid);
        return true;
    }
    auto spec = pb_ha_ha_task();
    spec.sid = atl_arena_format(arena, "%s:%" PRIu32, params->kind->ha_type, params->vmid);
    spec.verb = atl_arena_strdup(arena, params->verb);
    spec.target = atl_arena_copy_text(arena, params->target);
    spec.has_timeout_s = params->has_timeout;
    spec.timeout_s = params->timeout_s > TIMEOUT_MAX_S ? TIMEOUT_MAX_S : (uint32_t)params->timeout_s;
    spec.has_spare = spec.spare = params->spare;
    compute_task_reply(compute, request, atl_arena_format(arena, "ha%s", params->verb),
                       atl_arena_format(arena, "%" PRIu32, params->vmid), &spec.base);
    return true;
}

static enum atl_code set_state(struct atl_task *task, const Atoll__Ha__V1__HaTask *params, const char *state,
                               struct atl_arena *arena, struct atl_error *err)
{
    auto request = pb_ha_set_resource_request();
    const ProtobufCMessage *reply = NULL;
    request.sid = params->sid;
    request.state = atl_arena_strdup(arena, state);
    return atl_task_call(task, &atl_rpc_ha_v1_Ha_SetResource, &request.base, 0, arena, &reply, err);
}

/* A plain shutdown without a timeout uses the guest's own timeout. */
static enum atl_code request_stop(struct atl_task *task, const Atoll__Ha__V1__HaTask *params,
                                  struct atl_arena *arena, struct atl_error *err)
{
    auto request = pb_ha_stop_request();
    const ProtobufCMessage *reply = NULL;
    if (strcmp(params->verb, "shutdown") == 0 && !params->has_timeout_s && !params->spare)
        return set_state(task, params, "stopped", arena, err);
    request.sid = params->sid;
    pb_ha_stop_request_set_timeout(&request, strcmp(params->verb, "stop") == 0 ? 0
                                             : params->has_timeout_s           ? params->timeout_s
                                                                               : DEFAULT_TIMEOUT_S);
    pb_ha_stop_request_set_force(&request, !params->spare);
    return atl_task_call(task, &atl_rpc_ha_v1_Ha_Stop, &request.base, 0, arena, &reply, err);
}

static enum atl_code request_migration(struct atl_task *task, const Atoll__Ha__V1__HaTask *params,
                                       struct atl_arena *arena, struct atl_error *err)
{
    auto request = pb_ha_move_request();
    const ProtobufCMessage *output = NULL;
    request.sid = params->sid;
    request.node = params->target;
    ATL_TRY(atl_task_call(task, &atl_rpc_ha_v1_Ha_Migrate, &request.base, 0, arena, &output, err));
    const Atoll__Ha__V1__MoveReply *reply = (const void *)output;
    for (size_t i = 0; i < reply->n_comigrated_resources; i++)
        atl_task_log(task, "%s also migrates: an affinity rule keeps them together",
                     reply->comigrated_resources[i]);
    if (reply->n_blocking_resources > 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("rule-keeps-apart", "%s is on %s, and a rule keeps %s apart from it"),
                        reply->blocking_resources[0]->sid, params->target, params->sid);
    return ATL_OK;
}

/* --- waiting for the result --- */

static enum atl_code read_resource(struct atl_task *task, const char *sid, struct atl_arena *arena,
                                   const Atoll__Ha__V1__ResourceRecord **ret_resource, struct atl_error *err)
{
    auto request = pb_store_get_request();
    const ProtobufCMessage *output = NULL;
    request.path = atl_arena_format(arena, ATL_HA_RESOURCE_RECORD "%s", sid);
    enum atl_code code =
        atl_task_call(task, &atl_rpc_store_v1_Store_Get, &request.base, 0, arena, &output, err);
    *ret_resource = NULL;
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    const Atoll__Store__V1__File *file = ((const Atoll__Store__V1__GetReply *)(const void *)output)->file;
    *ret_resource =
        (const void *)atl_unpack(&atl_msg_ha_v1_ResourceRecord, file->content.data, file->content.len, arena);
    return ATL_OK;
}

static enum atl_code fail_with_state(const Atoll__Ha__V1__HaTask *params,
                                     const Atoll__Ha__V1__ResourceRecord *resource, struct atl_error *err)
{
    if (strcmp(params->verb, "migrate") == 0 && resource->move_failure != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "HA migrate of %s failed: %s", params->sid,
                        resource->move_failure);
    return atl_fail(err, ATL_E_STATE, NULL, "HA %s of %s failed: it is in state '%s' on %s (%s)",
                    params->verb, params->sid, resource->state, resource->node,
                    resource->why ?: "no reason given");
}

/* The manager accepts a request at once and carries it out later. */
static enum atl_code wait_until_done(struct atl_task *task, const Atoll__Ha__V1__HaTask *params,
                                     struct atl_error *err)
{
    const atl_ns begin = atl_clock_monotonic();
    for (;;) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        const Atoll__Ha__V1__ResourceRecord *resource = NULL;
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL,
                            "the task was stopped; the HA manager still carries out the request");
        ATL_TRY(read_resource(task, params->sid, &arena, &resource, err));
        unsigned seconds = (unsigned)((atl_clock_monotonic() - begin) / ATL_SECOND);
        enum compute_ha_outcome outcome = compute_ha_check_progress(params, resource, seconds);
        if (outcome == COMPUTE_HA_DONE)
            return ATL_OK;
        if (outcome == COMPUTE_HA_FAILED && resource != NULL)
            return fail_with_state(params, resource, err);
        if (seconds > WAIT_MAX_S)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "HA %s of %s did not finish within %u s", params->verb,
                            params->sid, seconds);
        atl_task_pause(task, POLL_PERIOD_MS * ATL_MS);
    }
}

static enum atl_code send_request(struct atl_task *task, const Atoll__Ha__V1__HaTask *params,
                                  struct atl_arena *arena, struct atl_error *err)
{
    if (strcmp(params->verb, "start") == 0)
        return set_state(task, params, "started", arena, err);
    return strcmp(params->verb, "migrate") == 0 ? request_migration(task, params, arena, err)
                                                : request_stop(task, params, arena, err);
}

/* Returns the UPID of the guest's newest forced shutdown, or "". ha-lrm starts a task for each shutdown. */
static const char *last_forced_shutdown(const struct atl_task *task, const Atoll__Ha__V1__HaTask *params,
                                        struct atl_arena *arena)
{
    if (strcmp(params->verb, "shutdown") != 0)
        return "";
    const struct atl_upid_filter filter = {.type = atl_text_begins(params->sid, "vm:") ? "qmshutdown"
                                                                                       : "vzshutdown",
                                           .id = atl_task_parts(task)->id,
                                           .status = "warning",
                                           .ended = true,
                                           .limit = 1};
    struct atl_task_reader *reader = atl_task_reader_new(atl_task_state_dir(task));
    struct atl_task_info *found = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(reader, &filter, arena, &found, &count, &total);
    atl_task_reader_free(reader);
    return count > 0 ? found->upid : "";
}

static enum atl_code run_ha_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Ha__V1__HaTask *params = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__ha__v1__ha_task, &params, err));
    atl_task_log(task, "Requesting HA %s for %s", params->verb, params->sid);
    const char *earlier = last_forced_shutdown(task, params, &arena);
    enum atl_code code = send_request(task, params, &arena, err);
    if (code == ATL_OK)
        code = wait_until_done(task, params, err);
    const char *forced = last_forced_shutdown(task, params, &arena);
    if (code == ATL_OK && forced[0] != '\0' && strcmp(forced, earlier) != 0)
        atl_task_warn(task, "%s did not shut down and was powered off by force, see %s", params->sid, forced);
    struct atl_error ignored = {0};
    if (code == ATL_E_STATE && params->spare) /* the guest must keep running */
        (void)set_state(task, params, "started", &arena, &ignored);
    return code;
}

static const struct atl_task_type tasks[] = {{"hastart", run_ha_task},
                                             {"hastop", run_ha_task},
                                             {"hashutdown", run_ha_task},
                                             {"hamigrate", run_ha_task}};

/* --- for ha-lrm --- */

struct guests_op {
    Atoll__Ha__V1__GuestsReply reply;
    size_t capacity;
    struct atl_arena *arena;
};

static void add_state(const char *ha_type, uint32_t vmid, bool is_known, bool is_running, void *user)
{
    struct guests_op *op = user;
    auto guest = pb_ha_local_guest_new(op->arena);
    guest->vmid = vmid;
    pb_ha_local_guest_set_type(guest, ha_type);
    if (is_known)
        pb_ha_local_guest_set_running(guest, is_running);
    pb_ha_guests_reply_add_guest(&op->reply, op->arena, &op->capacity, guest);
}

static void handle_guests(struct compute_agent *compute, struct atl_request *request,
                          const Atoll__Ha__V1__GuestsRequest *)
{
    struct guests_op op = {.reply = pb_ha_guests_reply(), .arena = atl_request_arena(request)};
    for (size_t i = 0; i < compute->module_count; i++)
        if (compute->modules[i]->each_state != NULL)
            compute->modules[i]->each_state(compute->module_states[i], add_state, &op);
    (void)atl_request_reply(request, &op.reply.base);
}

ATL_HANDLERS(ha_v1_Local, struct compute_agent, .Guests = handle_guests);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    ATL_SERVE(compute->bus, ha_v1_Local, compute);
    *ret_self = compute;
    return ATL_OK;
}

const struct compute_module compute_ha_module = {
    .name = "ha", .open = module_open, .tasks = tasks, .task_count = ATL_COUNT(tasks)};
