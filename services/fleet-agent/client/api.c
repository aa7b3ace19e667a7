/* Calls methods, observes guests and follows tasks; see api.h. */
#include "client/api.h"

#include <stdlib.h>

#include "atoll/access/v1/audit.atl.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "io/wait.h"
#include "pure/base/text.h"
#include "pure/codec/audit.h"

struct fleet_scope fleet_scope_enter(struct atl_oneshot *call)
{
    const struct fleet_scope scope = {call, call->arena};
    call->arena = atl_new0(struct atl_arena);
    return scope;
}

void fleet_scope_leave(struct fleet_scope *scope)
{
    atl_arena_done(scope->call->arena);
    free(scope->call->arena);
    scope->call->arena = scope->outer_arena;
}

struct fleet_api fleet_api_of_owner(struct atl_oneshot *call, const Atoll__Fleet__V1__Fleet *settings)
{
    return (struct fleet_api){call, settings->policy->owner ?: "the owner of the fleet"};
}

const char *fleet_format_integer(const struct atl_oneshot *call, int64_t number)
{
    return number != 0 ? atl_arena_format(call->arena, "%" PRId64, number) : NULL;
}

bool fleet_is_silence(enum atl_code code)
{
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE || code == ATL_E_UNKNOWN;
}

/* --- calls --- */

/* The periodic questions to guest agents would crowd all else out of the audit log. */
static void record_change(const struct atl_client *client, const struct atl_rpc *rpc,
                          const ProtobufCMessage *input, enum atl_code code)
{
    if (rpc->path == NULL || rpc->verb == ATL_GET || strstr(rpc->path, "/agent/") != NULL)
        return;
    const char *failure = code == ATL_E_DENIED ? "denied" : "failed";
    const struct atl_audited change = {.rpc = rpc,
                                       .input = input,
                                       .user = client->user ?: "root@pam",
                                       .address = "fleet",
                                       .result = code == ATL_OK ? "ok" : failure};
    (void)atl_oneshot_call(client->link, &atl_rpc_access_v1_Audit_AddAuditEntry,
                           &atl_audit_entry(&change, client->arena)->base, NULL, NULL);
}

static enum atl_code call_and_record(const struct atl_client *client, const struct atl_rpc *rpc,
                                     const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                                     struct atl_error *err)
{
    const enum atl_code code = atl_client_bus.call(client, rpc, input, ret_output, err);
    record_change(client, rpc, input, code);
    return code;
}

const struct atl_client *fleet_client(struct fleet_api api)
{
    static const struct atl_transport audited_bus = {.call = call_and_record};
    const struct atl_client client = {&audited_bus, api.call, api.call->arena, api.user};
    return atl_arena_copy(client.arena, &client, sizeof client);
}

const struct atl_client *fleet_root(struct atl_oneshot *call)
{
    return fleet_client((struct fleet_api){call, NULL});
}

/* --- guests --- */

struct atl_guest_ref fleet_guest_ref(const struct fleet_guest *guest)
{
    return (struct atl_guest_ref){guest->node, guest->vmid, guest->is_container};
}

enum atl_code fleet_guest_run(struct fleet_api api, const struct fleet_guest *guest,
                              enum atl_guest_action action, struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_guest_act(fleet_client(api), fleet_guest_ref(guest), action, &upid, err));
    return upid != NULL ? fleet_task_wait(api.call, upid, err) : ATL_OK;
}

void fleet_guest_set_status(struct fleet_guest *guest, const char *status, const char *qmp_status,
                            const char *lock, const char *ha_state)
{
    const bool is_hibernated = atl_text_is(lock, "suspended");
    guest->is_running = atl_text_is(status, "running") || atl_text_is(status, "paused");
    guest->is_resting = is_hibernated || atl_text_is(qmp_status, "paused") ||
                        atl_text_is(qmp_status, "suspended") ||
                        (!guest->is_running && ha_state != NULL && !atl_text_is(ha_state, "stopped") &&
                         !atl_text_is(ha_state, "ignored"));
    /* "destroyed" is left by an interrupted deletion, which only another one ends. */
    guest->is_locked = lock != NULL && lock[0] != '\0' && !is_hibernated && strcmp(lock, "destroyed") != 0;
    if (!guest->is_running && !atl_text_is(status, "stopped"))
        guest->presence = FLEET_UNKNOWN;
}

/* Sets the node and the type of the guest. Errors: ATL_E_ABSENT no guest has the id. */
static enum atl_code locate_guest(const struct atl_client *root, struct fleet_guest *guest)
{
    auto id = pb_cluster_get_next_id_request();
    pb_cluster_get_next_id_request_set_vmid(&id, guest->vmid);
    if (guest->vmid == 0 || ATL_CALL(root, cluster_v1_Cluster_GetNextId, &id, NULL, NULL) == ATL_OK)
        return ATL_E_ABSENT;

    auto request = pb_cluster_list_resources_request();
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    pb_cluster_list_resources_request_set_type(&request, "vm");
    if (ATL_CALL(root, cluster_v1_Cluster_ListResources, &request, &guests, NULL) != ATL_OK)
        return ATL_E_UNAVAILABLE;
    for (size_t i = 0; i < guests->n_entry; i++) {
        if (guests->entry[i]->vmid != guest->vmid)
            continue;
        guest->node = guests->entry[i]->node ?: "";
        guest->is_container = atl_text_is(guests->entry[i]->type, "lxc");
        return ATL_OK;
    }
    guest->node = "";
    return ATL_E_UNAVAILABLE;
}

const char *fleet_guest_path(const struct fleet_guest *guest, struct atl_arena *arena)
{
    return atl_arena_format(arena, "nodes/%s/%s/%" PRIu32 ".conf", guest->node,
                            guest->is_container ? "lxc" : "qemu-server", guest->vmid);
}

/* The notes come from the guest's node, so they may be newer than this node's copy of the file. */
static enum fleet_presence recognize_guest(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                                           const char *notes, struct fleet_guest *guest)
{
    struct atl_file file = {0};
    const bool has_file =
        atl_oneshot_read(call, fleet_guest_path(guest, call->arena), &file, NULL) == ATL_OK && file.size > 0;
    if ((has_file && fleet_recognize_guest(record, file.bytes, guest, call->arena)) ||
        strstr(notes, record->mark) != NULL)
        return FLEET_PRESENT;
    return has_file ? FLEET_FOREIGN : FLEET_UNKNOWN;
}

void fleet_guest_observe(struct atl_oneshot *call, const Atoll__Fleet__V1__Record *record,
                         struct fleet_guest *guest, struct atl_guest_config *ret_config)
{
    const struct atl_client *root = fleet_root(call);
    struct atl_guest_config config;
    struct atl_guest_status status;
    *guest = (struct fleet_guest){
        .vmid = record->vmid, .node = guest->node ?: record->node, .is_container = record->is_container};
    if (record->stage == FLEET_NEW ||
        atl_guest_read_config(root, fleet_guest_ref(guest), &config, NULL) != ATL_OK) {
        const enum atl_code code = locate_guest(root, guest);
        guest->presence = code == ATL_E_ABSENT ? FLEET_ABSENT : FLEET_UNKNOWN;
        if (code != ATL_OK || atl_guest_read_config(root, fleet_guest_ref(guest), &config, NULL) != ATL_OK)
            return;
    }
    if (atl_guest_read_status(root, fleet_guest_ref(guest), &status, NULL) != ATL_OK)
        return;

    guest->presence = recognize_guest(call, record, config.description ?: "", guest);
    guest->is_template = config.is_template;
    fleet_guest_set_status(guest, status.status, status.qmp_status, config.lock, NULL);
    if (ret_config != NULL)
        *ret_config = config;
}

/* --- the guest agent --- */

enum atl_code fleet_agent_ping(struct fleet_api api, const struct fleet_guest *guest, struct atl_error *err)
{
    auto request = pb_qemu_agent_ping_request();
    pb_qemu_agent_ping_request_set_node(&request, guest->node);
    pb_qemu_agent_ping_request_set_vmid(&request, guest->vmid);
    return ATL_CALL(fleet_client(api), qemu_v1_Qemu_AgentPing, &request, NULL, err);
}

enum atl_code fleet_agent_exec(struct fleet_api api, const struct fleet_guest *guest,
                               const char *const command[3], const char *input, int64_t *ret_pid,
                               struct atl_error *err)
{
    auto request = pb_qemu_agent_exec_request();
    const Atoll__Qemu__V1__AgentExecReply *process = NULL;
    pb_qemu_agent_exec_request_set_node(&request, guest->node);
    pb_qemu_agent_exec_request_set_vmid(&request, guest->vmid);
    pb_qemu_agent_exec_request_set_command(&request, command, 3);
    pb_qemu_agent_exec_request_set_input_data(&request, input);
    ATL_TRY(ATL_CALL(fleet_client(api), qemu_v1_Qemu_AgentExec, &request, &process, err));
    *ret_pid = process->pid;
    return ATL_OK;
}

enum atl_code fleet_agent_read_process(struct fleet_api api, const struct fleet_guest *guest, int64_t pid,
                                       const Atoll__Qemu__V1__AgentExecStatusReply **ret_process,
                                       struct atl_error *err)
{
    auto request = pb_qemu_agent_exec_status_request();
    pb_qemu_agent_exec_status_request_set_node(&request, guest->node);
    pb_qemu_agent_exec_status_request_set_vmid(&request, guest->vmid);
    pb_qemu_agent_exec_status_request_set_pid(&request, pid);
    return ATL_CALL(fleet_client(api), qemu_v1_Qemu_AgentExecStatus, &request, ret_process, err);
}

enum atl_code fleet_agent_test(struct fleet_api api, const struct fleet_guest *guest, const char *command,
                               atl_ns limit, struct atl_error *err)
{
    int64_t pid = 0;
    ATL_TRY(fleet_agent_exec(api, guest, (const char *const[]){"/bin/sh", "-c", command}, NULL, &pid, err));
    for (struct atl_wait wait = atl_wait_begin(limit, 100 * ATL_MS); atl_wait_pause(&wait);) {
        const Atoll__Qemu__V1__AgentExecStatusReply *process = NULL;
        ATL_TRY(fleet_agent_read_process(api, guest, pid, &process, err));
        if (process->exited)
            return process->has_exitcode && process->exitcode == 0
                       ? ATL_OK
                       : atl_fail(err, ATL_E_STATE, NULL, "the command has failed");
    }
    return atl_fail(err, ATL_E_STATE, NULL, "the command did not end in time");
}

/* --- tasks --- */

enum atl_code fleet_task_wait(struct atl_oneshot *call, const char *upid, struct atl_error *err)
{
    return atl_client_wait_task(fleet_root(call), upid, (struct atl_client_wait){.own_task = call->task},
                                err);
}
