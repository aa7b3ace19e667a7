/* Methods that talk to the guest agent and to QEMU's monitor. */
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/guest.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "bus/handlers.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "vm/exits.h"
#include "vm/query.h"

/* --- commands without arguments --- */

/* A freeze that fails or times out may still take effect later. The agent runs its commands in order. */
static enum atl_code freeze(struct compute_query *query, struct atl_error *err)
{
    ATL_TRY(compute_query_call(query, "fsfreeze-status", NULL, COMPUTE_AGENT_TIMEOUT_S, err));
    const char *status = json_object_get_string(query->result);
    if (status != NULL && strcmp(status, "frozen") == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the guest's file systems are already frozen");
    enum atl_code code =
        compute_query_call(query, "fsfreeze-freeze", NULL, COMPUTE_AGENT_LONG_TIMEOUT_S, err);
    for (int tries = 0; code != ATL_OK && tries < 6; tries++)
        if (compute_query_call(query, "fsfreeze-thaw", NULL, COMPUTE_AGENT_TIMEOUT_S, NULL) !=
            ATL_E_UNAVAILABLE)
            break;
    return code;
}

/* The agent answers a suspend command only if it fails. */
static enum atl_code suspend(struct compute_query *query, const char *name, struct atl_error *err)
{
    ATL_TRY(compute_query_call(query, "ping", NULL, COMPUTE_AGENT_TIMEOUT_S, err));
    enum atl_code code = compute_query_call(query, name, NULL, COMPUTE_AGENT_TIMEOUT_S, err);
    if (code != ATL_E_UNAVAILABLE && code != ATL_E_ABSENT)
        return code;
    query->result = json_object_new_object();
    return ATL_OK;
}

static enum atl_code run_command(struct compute_query *query, struct atl_error *err)
{
    const char *name = query->name;
    if (strcmp(name, "agent") == 0) /* one of a closed set, checked by the bus */
        name = ((const Atoll__Qemu__V1__AgentRequest *)query->input)->command;
    if (strcmp(name, "shutdown") == 0) { /* libvirt knows that this command has no answer */
        query->result = json_object_new_object();
        return query->driver->shutdown(query->handle, query->job.guest, true, err);
    }
    if (strcmp(name, "fsfreeze-freeze") == 0)
        return freeze(query, err);
    if (atl_text_begins(name, "suspend-"))
        return suspend(query, name, err);
    bool slow = strcmp(name, "fstrim") == 0 || strcmp(name, "fsfreeze-thaw") == 0;
    return compute_query_call(query, name, NULL,
                              slow ? COMPUTE_AGENT_LONG_TIMEOUT_S : COMPUTE_AGENT_TIMEOUT_S, err);
}

static void reply_result(struct atl_request *request, const struct compute_query *query)
{
    auto reply = pb_qemu_agent_reply();
    pb_qemu_agent_reply_set_result(&reply,
                                   json_object_to_json_string_ext(query->result, JSON_C_TO_STRING_PLAIN));
    (void)atl_request_reply(request, &reply.base);
}

/* Serves all methods without arguments. The method's path names the command. */
void compute_vm_agent(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    static const struct compute_query_type type = {.run = run_command, .reply = reply_result};
    const char *vmid =
        atl_message_text(atl_request_rpc(request)->input, input, "vmid", atl_request_arena(request));
    compute_query_begin(user, request, input, (uint32_t)strtoul(vmid, NULL, 10), &type);
}

static enum atl_code run_set_password(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentSetUserPasswordRequest *in = (const void *)query->input;
    struct atl_arena *arena = &query->arena;
    const char *arguments = atl_json_format(
        arena, "{'username':'%s','password':'%s','crypted':%s}", in->username,
        atl_base64_encode(in->password, strlen(in->password), arena), atl_json_bool(in->crypted));
    return compute_query_call(query, "set-user-password", arguments, COMPUTE_AGENT_LONG_TIMEOUT_S, err);
}

static void set_user_password(struct compute_vm_module *qemu, struct atl_request *request,
                              const Atoll__Qemu__V1__AgentSetUserPasswordRequest *in)
{
    static const struct compute_query_type type = {.run = run_set_password, .reply = reply_result};
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
}

/* --- exec --- */

static bool get_number(struct json_object *from, const char *name, int64_t *ret_value)
{
    struct json_object *value = NULL;
    if (!json_object_object_get_ex(from, name, &value))
        return false;
    *ret_value = json_object_get_int64(value);
    return true;
}

static enum atl_code run_exec(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentExecRequest *in = (const void *)query->input;
    ATL_BUF_AT_EXIT struct atl_buf arguments = {0};
    int64_t pid = 0;
    if (in->n_command == 0)
        return atl_fail(err, ATL_E_INVALID, "command", "no program given");
    atl_json_add(&arguments, "{'path':'%s','arg':[", in->command[0]);
    for (size_t i = 1; i < in->n_command; i++)
        atl_json_add(&arguments, "%s'%s'", i > 1 ? "," : "", in->command[i]);
    atl_buf_text(&arguments, "],\"capture-output\":true");
    if (in->input_data != NULL)
        atl_json_add(&arguments, ",'input-data':'%s'",
                     atl_base64_encode(in->input_data, strlen(in->input_data), &query->arena));
    atl_buf_char(&arguments, '}');
    ATL_TRY(compute_query_call(query, "exec", arguments.data, COMPUTE_AGENT_TIMEOUT_S, err));
    if (!get_number(query->result, "pid", &pid))
        return atl_fail(err, ATL_E_IO, NULL, "the guest agent's answer has no process id");
    return ATL_OK;
}

static void reply_exec(struct atl_request *request, const struct compute_query *query)
{
    auto reply = pb_qemu_agent_exec_reply();
    reply.has_pid = get_number(query->result, "pid", &reply.pid);
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_agent_exec(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__AgentExecRequest *in)
{
    static const struct compute_query_type type = {.run = run_exec, .reply = reply_exec};
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
}

static char *get_output(struct atl_arena *arena, struct json_object *from, const char *name)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *text = json_object_get_string(json_object_object_get(from, name));
    return atl_base64_decode(text, &bytes) && bytes.length > 0 ? atl_arena_strdup(arena, bytes.data) : NULL;
}

static bool get_boolean(struct json_object *from, const char *name)
{
    return json_object_get_boolean(json_object_object_get(from, name)) != 0;
}

static enum atl_code run_exec_status(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__AgentExecStatusRequest *in = (const void *)query->input;
    const char *arguments = atl_json_format(&query->arena, "{'pid':%" PRId64 "}", in->pid);
    enum atl_code code =
        compute_query_call(query, "exec-status", arguments, COMPUTE_AGENT_TIMEOUT_S, &query->refusal);
    if (code == ATL_OK || code == ATL_E_IO) /* the agent may have reported this pid already */
        return ATL_OK;
    return atl_fail(err, code, NULL, "%s", query->refusal.text);
}

static void send_exec_status(struct atl_request *request, struct json_object *value)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_qemu_agent_exec_status_reply();
    pb_qemu_agent_exec_status_reply_set_exited(&reply, get_boolean(value, "exited"));
    reply.has_exitcode = get_number(value, "exitcode", &reply.exitcode);
    reply.has_signal = get_number(value, "signal", &reply.signal);
    reply.out_data = get_output(arena, value, "out-data");
    reply.err_data = get_output(arena, value, "err-data");
    reply.has_out_truncated = reply.out_data != NULL;
    reply.out_truncated = get_boolean(value, "out-truncated");
    reply.has_err_truncated = reply.err_data != NULL;
    reply.err_truncated = get_boolean(value, "err-truncated");
    (void)atl_request_reply(request, &reply.base);
}

static void reply_exec_status(struct atl_request *request, const struct compute_query *query)
{
    const Atoll__Qemu__V1__AgentExecStatusRequest *in = (const void *)query->input;
    if (query->refusal.code == ATL_OK) {
        if (get_boolean(query->result, "exited"))
            compute_vm_exits_add(query->qemu, in->vmid, in->pid, json_object_to_json_string(query->result));
        send_exec_status(request, query->result);
        return;
    }
    const char *kept = compute_vm_exits_find(query->qemu, in->vmid, in->pid);
    struct json_object *value = kept != NULL ? json_tokener_parse(kept) : NULL;
    if (value != NULL)
        send_exec_status(request, value);
    else
        atl_request_fail(request, &query->refusal, NULL);
    json_object_put(value);
}

void compute_vm_agent_exec_status(struct compute_vm_module *qemu, struct atl_request *request,
                                  const Atoll__Qemu__V1__AgentExecStatusRequest *in)
{
    static const struct compute_query_type type = {.run = run_exec_status, .reply = reply_exec_status};
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
}

/* --- monitor --- */

static enum atl_code run_monitor(struct compute_query *query, struct atl_error *err)
{
    const Atoll__Qemu__V1__MonitorRequest *in = (const void *)query->input;
    ATL_FREE_AT_EXIT char *answer = NULL;
    enum atl_code code = query->driver->monitor(query->handle, in->vmid, in->command, &answer, err);
    atl_buf_text(&query->data, answer ?: "");
    return code;
}

static void reply_monitor(struct atl_request *request, const struct compute_query *query)
{
    auto reply = pb_qemu_monitor_reply();
    reply.value = query->data.data;
    (void)atl_request_reply(request, &reply.base);
}

/* `code: true`: "info" and "help" are read-only. Other commands can access the files of the host. */
enum atl_code compute_vm_monitor(struct compute_vm_module *qemu, struct atl_request *request,
                                 const Atoll__Qemu__V1__MonitorRequest *in, struct atl_error *err)
{
    static const struct compute_query_type type = {
        .run = run_monitor, .reply = reply_monitor, .is_monitor = true};
    bool is_read_only = strcspn(in->command, " ") == 4 &&
                        (atl_text_begins(in->command, "info") || atl_text_begins(in->command, "help"));
    if (strpbrk(in->command, "\r\n") != NULL)
        return atl_fail(err, ATL_E_INVALID, "command", "the command must be a single line");
    ATL_TRY(compute_vm_check_host_permission(qemu, request, !is_read_only, "command", err));
    compute_query_begin(qemu, request, &in->base, in->vmid, &type);
    return ATL_OK;
}

ATL_HANDLERS(qemu_v1_GuestAgent, struct compute_vm_module, .AgentInfo_any = compute_vm_agent,
             .AgentGetFsinfo_any = compute_vm_agent, .AgentGetHostName_any = compute_vm_agent,
             .AgentGetMemoryBlockInfo_any = compute_vm_agent, .AgentGetMemoryBlocks_any = compute_vm_agent,
             .AgentGetTime_any = compute_vm_agent, .AgentGetTimezone_any = compute_vm_agent,
             .AgentGetUsers_any = compute_vm_agent, .AgentGetVcpus_any = compute_vm_agent,
             .AgentFsfreezeFreeze_any = compute_vm_agent, .AgentFsfreezeStatus_any = compute_vm_agent,
             .AgentFsfreezeThaw_any = compute_vm_agent, .AgentFstrim_any = compute_vm_agent,
             .AgentSuspendDisk_any = compute_vm_agent, .AgentSuspendHybrid_any = compute_vm_agent,
             .AgentSuspendRam_any = compute_vm_agent, .AgentFileRead = compute_vm_agent_file_read,
             .AgentFileWrite = compute_vm_agent_file_write, .AgentSetUserPassword = set_user_password);

void compute_vm_agent_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_GuestAgent, qemu);
}
