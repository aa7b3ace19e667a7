/* Drives the guests of an acceptance test. */
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "proof/proof.h"
#include "pure/base/array.h"
#include "pure/base/temporary.h"
#include "pure/base/text.h"
#include "task/wait.h"

constexpr atl_ns POLL_PERIOD = 200 * ATL_MS;
constexpr atl_ns TASK_TIMEOUT = 20 * ATL_MINUTE; /* the disks are small, so this ends only a hang */
constexpr atl_ns BOOT_TIMEOUT = 5 * ATL_MINUTE;
constexpr atl_ns SCRIPT_TIMEOUT = 3 * ATL_MINUTE;

enum atl_code node_proof_await_task(struct atl_oneshot *call, const char *upid, struct atl_error *err)
{
    return node_await_task(call, upid, TASK_TIMEOUT, err);
}

enum atl_code node_proof_run_task(struct atl_oneshot *call, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_client_start_task(node_client(call), rpc, input, &upid, err));
    return node_proof_await_task(call, upid, err);
}

Atoll__Cluster__V1__ProofNodeRequest *node_proof_node_request(struct atl_oneshot *call, const char *node,
                                                              uint32_t vmid)
{
    auto request = pb_cluster_proof_node_request_new(call->arena);
    pb_cluster_proof_node_request_set_node(request, node);
    if (vmid != 0)
        pb_cluster_proof_node_request_set_vmid(request, vmid);
    return request;
}

enum atl_code node_proof_probe(struct atl_oneshot *call, const char *node, const char *what,
                               const char *address, const char **ret_text, struct atl_error *err)
{
    const Atoll__Cluster__V1__ProofOutput *output = NULL;
    auto request = pb_cluster_proof_measurement();
    pb_cluster_proof_measurement_set_node(&request, node);
    pb_cluster_proof_measurement_set_what(&request, what);
    pb_cluster_proof_measurement_set_address(&request, address);
    ATL_TRY(ATL_CALL(node_client(call), cluster_v1_ProofNodes_Measure, &request, &output, err));
    *ret_text = output->text;
    return ATL_OK;
}

const char *node_proof_description(struct atl_oneshot *call, uint32_t vmid)
{
    return atl_arena_format(call->arena, ATL_PROOF_MARK, vmid);
}

const char *node_proof_bridge(struct atl_oneshot *call, uint32_t vmid)
{
    return atl_arena_format(call->arena, "proof%" PRIu32, vmid);
}

static char *new_volume(const struct node_proof *proof, uint32_t size_mib)
{
    return atl_arena_format(proof->call->arena, "%s:%g", proof->step->storage, size_mib / 1024.0);
}

static enum atl_code create_container(struct node_proof *proof, const struct atl_guest_ref *guest,
                                      const char *images, struct atl_error *err)
{
    struct atl_arena *arena = proof->call->arena;
    auto ct = pb_lxc_config();
    pb_lxc_config_set_description(&ct, node_proof_description(proof->call, guest->vmid));
    pb_lxc_config_set_hostname(&ct, "proof");
    pb_lxc_config_set_memory(&ct, NODE_PROOF_GUEST_MIB);
    pb_lxc_config_set_swap(&ct, 0);
    pb_lxc_config_set_cores(&ct, 1);
    pb_lxc_config_set_unprivileged(&ct, true);
    pb_lxc_config_set_ostype(&ct, "unmanaged");
    ct.rootfs = pb_lxc_rootfs_new(arena);
    ct.rootfs->volume = new_volume(proof, NODE_PROOF_DISK_MIB);

    Atoll__Lxc__V1__CreateRequest *request =
        ATL_GUEST_REQUEST(lxc_create_request, node_client(proof->call), *guest);
    request->ostemplate = atl_arena_format(arena, "%s/atoll-busybox_1_amd64.tar.gz", images);
    request->config = &ct;
    return node_proof_run_task(proof->call, ATL_REQUEST(lxc_v1_Lxc_Create, request), err);
}

static Atoll__Qemu__V1__Drive *add_disk(const struct node_proof *proof, Atoll__Qemu__V1__Config *vm,
                                        uint32_t size_mib)
{
    struct atl_arena *arena = proof->call->arena;
    auto slot = pb_qemu_virtio_slot_new(arena);
    slot->index = (uint32_t)vm->n_virtio;
    slot->value = pb_qemu_drive_new(arena);
    slot->value->file = new_volume(proof, size_mib);
    slot->value->format = proof->step->format;
    pb_qemu_config_add_virtio(vm, arena, NULL, slot);
    return slot->value;
}

static void add_network_card(Atoll__Qemu__V1__Config *vm, const char *bridge, struct atl_arena *arena)
{
    auto slot = pb_qemu_net_slot_new(arena);
    slot->value = pb_qemu_net_new(arena);
    pb_qemu_net_set_model(slot->value, "virtio");
    pb_qemu_net_set_bridge(slot->value, bridge);
    pb_qemu_net_set_firewall(slot->value, true);
    pb_qemu_config_add_net(vm, arena, NULL, slot);
}

/* Returns the settings of a VM without disks and network. */
static Atoll__Qemu__V1__Config *new_vm(const char *description, struct atl_arena *arena)
{
    auto vm = pb_qemu_config_new(arena);
    pb_qemu_config_set_description(vm, description);
    pb_qemu_config_set_name(vm, "proof");
    pb_qemu_config_set_cores(vm, 1);
    pb_qemu_config_set_ostype(vm, "l26");
    vm->memory = pb_qemu_memory_new(arena);
    pb_qemu_memory_set_current(vm->memory, NODE_PROOF_GUEST_MIB);
    vm->agent = pb_qemu_agent_options_new(arena);
    pb_qemu_agent_options_set_enabled(vm->agent, true);
    vm->machine = pb_qemu_machine_new(arena);
    pb_qemu_machine_set_type(vm->machine, "q35");

    auto serial = pb_qemu_serial_slot_new(arena);
    pb_qemu_serial_slot_set_value(serial, "socket");
    pb_qemu_config_add_serial(vm, arena, NULL, serial);
    return vm;
}

enum atl_code node_proof_create_guest(struct node_proof *proof, const struct atl_guest_ref *guest,
                                      const char *bridge, struct atl_error *err)
{
    struct atl_oneshot *call = proof->call;
    const struct node_proof_host *host =
        ATL_FIND(proof->facts.hosts, proof->facts.host_count, name, guest->node);
    atl_assert(host != NULL); /* the plan has only known nodes */
    const char *images = host->node->images;
    if (guest->is_container)
        return create_container(proof, guest, images, err);

    Atoll__Qemu__V1__Config *vm = new_vm(node_proof_description(call, guest->vmid), call->arena);
    if (proof->step->storage != NULL) {
        add_disk(proof, vm, 0)->import_from = atl_arena_format(call->arena, "%s/atoll-guest.qcow2", images);
        vm->boot = pb_qemu_boot_new(call->arena);
        pb_qemu_boot_set_order(vm->boot, "virtio0");
    }
    if (bridge != NULL)
        add_network_card(vm, bridge, call->arena);
    else if (proof->step->storage != NULL)
        (void)add_disk(proof, vm, NODE_PROOF_DISK_MIB);

    Atoll__Qemu__V1__CreateRequest *request =
        ATL_GUEST_REQUEST(qemu_create_request, node_client(call), *guest);
    request->config = vm;
    return node_proof_run_task(call, ATL_REQUEST(qemu_v1_Qemu_Create, request), err);
}

static enum atl_code run_in_container(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                      const char *script, const char **ret_output, struct atl_error *err)
{
    Atoll__Cluster__V1__ProofScript *request =
        ATL_GUEST_REQUEST(cluster_proof_script, node_client(call), *guest);
    const Atoll__Cluster__V1__ProofOutput *output = NULL;
    pb_cluster_proof_script_set_script(request, script);
    ATL_TRY(ATL_CALL(node_client(call), cluster_v1_ProofNodes_RunInContainer, request, &output, err));
    *ret_output = output->text;
    return ATL_OK;
}

enum atl_code node_proof_wait_for_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                        struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(call->task, BOOT_TIMEOUT, 2 * POLL_PERIOD);
    struct atl_error cause = {0};
    const char *ignored = NULL;
    const Atoll__Qemu__V1__AgentPingRequest *ping =
        ATL_GUEST_REQUEST(qemu_agent_ping_request, node_client(call), *guest);
    do {
        if ((guest->is_container
                 ? run_in_container(call, guest, "test -e /run/ready", &ignored, &cause)
                 : ATL_CALL(node_client(call), qemu_v1_Qemu_AgentPing, ping, NULL, &cause)) == ATL_OK)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_DEADLINE, NULL, "the guest did not come up: %s", cause.text);
}

enum atl_code node_proof_start_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                     struct atl_error *err)
{
    const char *upid = NULL;
    ATL_TRY(atl_guest_act(node_client(call), *guest, ATL_GUEST_START, &upid, err));
    ATL_TRY(node_proof_await_task(call, upid, err));
    return node_proof_wait_for_guest(call, guest, err);
}

enum atl_code node_proof_stop_guest(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                    struct atl_error *err)
{
    struct atl_guest_status status;
    ATL_TRY(atl_guest_read_status(node_client(call), *guest, &status, err));
    if (atl_text_is(status.status, "stopped"))
        return ATL_OK;
    const char *upid = NULL;
    ATL_TRY(atl_guest_stop_locked(node_client(call), *guest, &upid, err));
    return node_proof_await_task(call, upid, err);
}

static enum atl_code run_in_vm(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                               const char *script, const char **ret_output, struct atl_error *err)
{
    const struct atl_client *client = node_client(call);
    const char *const command[] = {"/bin/sh", "-c", script};
    const Atoll__Qemu__V1__AgentExecReply *process = NULL;
    Atoll__Qemu__V1__AgentExecRequest *request =
        ATL_GUEST_REQUEST(qemu_agent_exec_request, node_client(call), *guest);
    pb_qemu_agent_exec_request_set_command(request, command, ATL_COUNT(command));
    ATL_TRY(ATL_CALL(client, qemu_v1_Qemu_AgentExec, request, &process, err));
    Atoll__Qemu__V1__AgentExecStatusRequest *query =
        ATL_GUEST_REQUEST(qemu_agent_exec_status_request, node_client(call), *guest);
    pb_qemu_agent_exec_status_request_set_pid(query, process->pid);

    /* The guest has one processor, so each question takes time from its measurement. */
    for (struct atl_wait wait = atl_task_wait(call->task, SCRIPT_TIMEOUT, 3 * POLL_PERIOD);
         atl_wait_pause(&wait);) {
        const Atoll__Qemu__V1__AgentExecStatusReply *status = NULL;
        const enum atl_code code = ATL_CALL(client, qemu_v1_Qemu_AgentExecStatus, query, &status, err);
        if (code != ATL_OK && code != ATL_E_DEADLINE && code != ATL_E_UNAVAILABLE)
            return code;
        if (code != ATL_OK || !status->exited)
            continue;
        if (status->exitcode != 0 || status->has_signal)
            return atl_fail(err, ATL_E_STATE, NULL, "a command failed in the guest: %s",
                            status->err_data ?: "");
        *ret_output = status->out_data ?: "";
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_DEADLINE, NULL, "a command in the guest did not end within three minutes");
}

enum atl_code node_proof_run_script(struct atl_oneshot *call, const struct atl_guest_ref *guest,
                                    enum node_proof_script script, const char **ret_output,
                                    struct atl_error *err)
{
    if (!guest->is_container)
        return run_in_vm(call, guest, node_proof_script(script, "T=/dev/vdb S=/tmp/source", call->arena),
                         ret_output, err);
    return run_in_container(call, guest, node_proof_script(script, "T=/known", call->arena), ret_output, err);
}
