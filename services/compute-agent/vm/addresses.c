/*
 * Learns the IP addresses of the running VMs for the list of guests. It asks for one VM at a time: first its
 * guest agent, then the DHCP server of the node.
 */
#include <json-c/json.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "atoll/network/v1/lease.atl.h"
#include "atoll/network/v1/lease.msg.h"
#include "guest/guest.h"
#include "pure/formats/json_read.h"
#include "vm/vm.h"

constexpr int AGENT_TIMEOUT_S = 2;
constexpr int UPTIME_MIN_S = 5;

struct compute_vm_addresses {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_vm_module *qemu;
    struct atl_timer *timer;
    struct atl_call *call;
    uint32_t vmid; /* of the open question; 0: there is none */
    bool job_is_open;
    struct compute_addresses found;
};

static uint64_t uptime_s(const struct compute_vm_guest *vm)
{
    return compute_sample_uptime_s(&vm->sample, atl_clock_boot() / ATL_MS);
}

/* A guest that has not answered keeps its last addresses. */
static void finish_question(struct compute_vm_addresses *self)
{
    struct compute_vm_guest *vm = compute_vm_guest_edit(self->qemu, self->vmid);
    self->vmid = 0;
    if (vm == NULL)
        return;
    if (self->found.text[0] != '\0')
        vm->addresses = self->found;
    vm->addresses_due =
        atl_clock_monotonic() + (atl_ns)compute_addresses_pause_s(&vm->addresses, uptime_s(vm)) * ATL_SECOND;
}

/* --- the DHCP server --- */

static void add_leases(struct compute_vm_addresses *self, const Atoll__Network__V1__LeasesReply *leases)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    if (compute_vm_load_config(self->qemu, self->vmid, &arena, &file, NULL, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < file.main->config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = file.main->config->net[i]->value;
        for (size_t k = 0; net != NULL && net->macaddr != NULL && k < leases->n_lease; k++)
            if (strcasecmp(leases->lease[k]->mac, net->macaddr) == 0)
                compute_addresses_add(&self->found, leases->lease[k]->address);
    }
}

static void on_leases(const struct atl_reply *reply, void *user)
{
    struct compute_vm_addresses *self = user;
    self->call = NULL;
    if (reply->code == ATL_OK)
        add_leases(self, (const void *)reply->output);
    finish_question(self);
}

static void request_leases(struct compute_vm_addresses *self)
{
    auto request = pb_network_leases_request();
    self->call = atl_bus_call(self->qemu->compute->bus, &atl_rpc_network_v1_Leases_List, &request.base,
                              &(const struct atl_call_options){.deadline = 2 * ATL_SECOND}, on_leases, self);
}

/* --- the guest agent --- */

static void add_interface(struct compute_addresses *found, const struct json_object *interface)
{
    const struct json_object *list = json_object_object_get(interface, "ip-addresses");
    for (size_t i = 0; i < atl_json_length(list); i++) {
        struct json_object *address =
            json_object_object_get(json_object_array_get_idx(list, i), "ip-address");
        compute_addresses_add(found, json_object_get_string(address));
    }
}

/* Runs in a thread. The loop does not touch `found` until the job is done. */
static void query_agent(struct compute_job *job, const struct compute_driver *driver, void *handle)
{
    struct compute_vm_addresses *self = (struct compute_vm_addresses *)job;
    ATL_FREE_AT_EXIT char *answer = NULL;
    job->code = driver->agent(handle, job->guest, "{\"execute\":\"guest-network-get-interfaces\"}",
                              AGENT_TIMEOUT_S, &answer, &job->error);
    if (job->code != ATL_OK)
        return;
    struct json_object *json = json_tokener_parse(answer);
    const struct json_object *interfaces = json_object_object_get(json, "return");
    for (size_t i = 0; i < atl_json_length(interfaces); i++)
        add_interface(&self->found, json_object_array_get_idx(interfaces, i));
    json_object_put(json);
}

static void on_agent_done(struct compute_job *job)
{
    struct compute_vm_addresses *self = (struct compute_vm_addresses *)job;
    self->job_is_open = false;
    if (self->found.text[0] == '\0')
        request_leases(self);
    else
        finish_question(self);
}

/* compute_vm_addresses_close() frees the job. */
static void on_agent_dropped(struct compute_job *job)
{
    ((struct compute_vm_addresses *)job)->job_is_open = false;
}

/* A task may need the agent, and an agent on a serial port takes only one client. */
static bool is_agent_free(const struct compute_vm_addresses *self, const struct compute_file *file)
{
    const Atoll__Qemu__V1__AgentOptions *agent = file->main->config->agent;
    if (agent == NULL || !agent->enabled || (agent->type != NULL && strcmp(agent->type, "isa") == 0))
        return false;
    return file->main->state->lock == NULL && !compute_guest_has_active_task(self->qemu->compute, self->vmid);
}

/* --- the turns --- */

static void begin_question(struct compute_vm_addresses *self, uint32_t vmid)
{
    struct compute_vm_module *qemu = self->qemu;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    self->vmid = vmid;
    self->found = (struct compute_addresses){0};
    self->job = (struct compute_job){
        .run = query_agent, .done = on_agent_done, .drop = on_agent_dropped, .guest = vmid};
    self->qemu = qemu; /* clang's path analysis believes that the line above clears it */
    if (compute_vm_load_config(self->qemu, vmid, &arena, &file, NULL, NULL) != ATL_OK ||
        file.main->config->n_net == 0)
        finish_question(self);
    else if (is_agent_free(self, &file) &&
             compute_hypervisor_call(self->qemu->hypervisor, &self->job, NULL) == ATL_OK)
        self->job_is_open = true;
    else
        request_leases(self);
}

static void on_tick(void *user)
{
    struct compute_vm_addresses *self = user;
    const struct compute_vm_guest *next = NULL;
    if (self->vmid != 0 || !self->qemu->up)
        return;
    for (size_t i = 0; i < self->qemu->vm_count; i++) {
        const struct compute_vm_guest *vm = &self->qemu->vms[i];
        bool is_earlier = next == NULL || vm->addresses_due < next->addresses_due;
        if (is_earlier && vm->sample.state == COMPUTE_RUNNING && !vm->sample.unresponsive &&
            uptime_s(vm) >= UPTIME_MIN_S)
            next = vm;
    }
    if (next != NULL && next->addresses_due <= atl_clock_monotonic())
        begin_question(self, next->sample.vmid);
}

struct compute_vm_addresses *compute_vm_addresses_open(struct compute_vm_module *qemu)
{
    struct compute_vm_addresses *self = atl_new0(struct compute_vm_addresses);
    self->qemu = qemu;
    self->timer = atl_loop_timer(qemu->compute->loop, ATL_SECOND, ATL_SECOND, on_tick, self);
    return self;
}

void compute_vm_addresses_close(struct compute_vm_addresses **addresses)
{
    struct compute_vm_addresses *self = ATL_STEAL(*addresses);
    if (self == NULL)
        return;
    if (self->call != NULL)
        atl_call_cancel(self->call);
    atl_timer_free(self->timer);
    if (!self->job_is_open) /* otherwise a thread hangs in QEMU and still uses it; the process exits */
        free(self);
}
