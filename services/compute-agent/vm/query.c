/* Conversations with the guest agent or the monitor of a VM; see query.h. */
#include "vm/query.h"

#include <stdlib.h>
#include <string.h>

#include "guest/preview.h"
#include "pure/codec/codec.h"
#include "pure/codec/json_write.h"
#include "pure/codec/pack.h"

constexpr atl_ns ANSWER_WITHIN = 28 * ATL_SECOND;

enum atl_code compute_query_call(struct compute_query *query, const char *name, const char *arguments,
                                 int timeout_s, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *answer = NULL;
    ATL_BUF_AT_EXIT struct atl_buf command = {0};
    if (arguments != NULL)
        atl_json_add(&command, "{'execute':'guest-%s','arguments':%s}", name, arguments);
    else
        atl_json_add(&command, "{'execute':'guest-%s'}", name);

    json_object_put(query->result);
    query->result = NULL;
    enum atl_code code =
        query->driver->agent(query->handle, query->job.guest, command.data, timeout_s, &answer, err);
    if (code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE) /* clients match the first six words */
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "QEMU guest agent is not running, or it did not answer in time");
    if (code != ATL_OK)
        return code;
    struct json_object *json = json_tokener_parse(answer);
    struct json_object *value = NULL;
    bool found = json_object_object_get_ex(json, "return", &value);
    query->result = json_object_get(value);
    json_object_put(json);
    return found ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "the guest agent's answer cannot be read");
}

static void run_query(struct compute_job *job, const struct compute_driver *driver, void *self)
{
    struct compute_query *query = (struct compute_query *)job;
    query->driver = driver;
    query->handle = self;
    if (!atomic_load(&query->abandoned))
        job->code = query->type->run(query, &job->error);
}

static void free_query(struct compute_job *job)
{
    struct compute_query *query = (struct compute_query *)job;
    json_object_put(query->result);
    atl_buf_done(&query->data);
    atl_arena_done(&query->arena);
    free(query);
}

static void discard_query(struct compute_job *job)
{
    const struct compute_query *query = (struct compute_query *)job;
    if (query->request != NULL)
        atl_request_hold(query->request, 0, NULL, NULL); /* the bus frees the request */
    free_query(job);
}

static void on_query_done(struct compute_job *job)
{
    const struct compute_query *query = (struct compute_query *)job;
    if (job->code == ATL_E_ABSENT)
        (void)atl_fail(&job->error, ATL_E_STATE, NULL,
                       ATL_CODED("vm-is-stopped", "VM %" PRIu32 " is not running"), job->guest);
    if (query->request != NULL && job->code != ATL_OK)
        atl_request_fail(query->request, &job->error, NULL);
    else if (query->request != NULL)
        query->type->reply(query->request, query);
    free_query(job);
}

static void on_timeout(struct atl_request *request, bool cancelled, void *user)
{
    struct compute_query *query = user;
    struct atl_error error = {0};
    query->request = NULL;
    atomic_store(&query->abandoned, true);
    (void)atl_fail(&error, cancelled ? ATL_E_CANCELLED : ATL_E_DEADLINE, NULL,
                   "VM %" PRIu32 " did not answer - got timeout", query->job.guest);
    atl_request_fail(request, &error, NULL);
}

/* The hypervisor checks whether the guest is running. */
static enum atl_code check_guest(const struct compute_vm_module *qemu, struct atl_request *request,
                                 uint32_t vmid, bool needs_agent, struct atl_error *err)
{
    struct compute_file file;
    ATL_TRY(compute_vm_load_config(qemu, vmid, atl_request_arena(request), &file, NULL, err));
    const Atoll__Qemu__V1__AgentOptions *agent = file.main->config->agent;
    if (needs_agent && (agent == NULL || !agent->has_enabled || !agent->enabled))
        return atl_fail_for(err, ATL_REASON_NO_GUEST_AGENT, NULL,
                            ATL_CODED("no-guest-agent", "No QEMU guest agent configured"));
    const struct compute_vm_guest *vm = compute_vm_guest_find(qemu, vmid);
    if (vm != NULL && vm->sample.unresponsive)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("vm-hangs", "VM %" PRIu32 " is not responding: its QEMU process hangs"),
                        vmid);
    return ATL_OK;
}

void compute_query_begin(struct compute_vm_module *qemu, struct atl_request *request,
                         const ProtobufCMessage *input, uint32_t vmid, const struct compute_query_type *type)
{
    const struct atl_rpc *rpc = atl_request_rpc(request);
    struct atl_error error = {0};
    if (check_guest(qemu, request, vmid, !type->is_monitor, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    if (atl_request_is_preview(request)) { /* only the shutdown has one */
        compute_preview_reply_stop(qemu->compute, request, &compute_vm_kind, vmid);
        return;
    }
    struct compute_query *query = atl_new0(struct compute_query);
    query->job =
        (struct compute_job){.run = run_query, .done = on_query_done, .drop = discard_query, .guest = vmid};
    query->type = type;
    query->qemu = qemu;
    query->request = request;
    query->name = strrchr(rpc->path, '/') + 1;
    /* The thread may outlive the request. */
    query->input = atl_repack(input, rpc->input, &query->arena);
    if (compute_hypervisor_call(qemu->hypervisor, &query->job, &error) != ATL_OK) {
        free_query(&query->job);
        atl_request_fail(request, &error, NULL);
        return;
    }
    atl_request_hold(request, ANSWER_WITHIN, on_timeout, query);
}
