/* Calls the methods of other services, and drives the guests of an acceptance test. */
#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/task/v1/common.pb-c.h"
#include "proof/proof.h"
#include "pure/array.h"
#include "pure/temporary.h"
#include "pure/text.h"
#include "task/wait.h"

#define POLL_PERIOD    (200 * ATL_MS)
#define TASK_TIMEOUT   (20 * ATL_MINUTE) /* the disks are small, so this ends only a hang */
#define BOOT_TIMEOUT   (5 * ATL_MINUTE)
#define SCRIPT_TIMEOUT (3 * ATL_MINUTE)

enum atl_code node_proof_call(struct atl_oneshot *call, const char *node, const struct atl_rpc *rpc,
                              const struct atl_param *params, const void **ret_output, struct atl_error *err)
{
    struct atl_param *all = NULL;
    size_t count = 0;
    size_t capacity = 0;
    if (atl_message_field(rpc->input, "node") != NULL)
        ATL_APPEND(call->arena, all, count, &capacity, ((struct atl_param){"node", node}));
    for (; params != NULL && params->name != NULL; params++)
        if (params->value != NULL)
            ATL_APPEND(call->arena, all, count, &capacity, *params);

    ProtobufCMessage *input = NULL;
    struct atl_errors errors = {0};
    if (atl_params_decode(rpc->input, all, count, call->arena, &input, &errors) != ATL_OK)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "%s: %s: %s", rpc->name, errors.items[0].field,
                        errors.items[0].text);
    if (call->task == NULL)
        return atl_oneshot_call_node(call, node, rpc, input, ret_output, err);

    const ProtobufCMessage *output = NULL;
    const struct atl_task_call remote = {
        .rpc = rpc, .input = input, .node = strcmp(node, call->node) != 0 ? node : NULL};
    ATL_TRY(atl_task_call_at(call->task, &remote, call->arena, &output, err));
    if (ret_output != NULL)
        *ret_output = output;
    return ATL_OK;
}

enum atl_code node_proof_run_task(struct atl_oneshot *call, const char *node, const struct atl_rpc *rpc,
                                  const struct atl_param *params, struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(node_proof_call(call, node, rpc, params, &output, err));
    const char *upid = ((const Atoll__Task__V1__TaskRef *)output)->upid;
    if (upid == NULL || upid[0] == '\0')
        return ATL_OK;
    return node_wait_for_task(call, node, upid, atl_task_wait(call->task, TASK_TIMEOUT, POLL_PERIOD), err);
}

const char *node_proof_number(struct atl_oneshot *call, uint32_t number)
{
    return atl_arena_format(call->arena, "%" PRIu32, number);
}

const char *node_proof_description(struct atl_oneshot *call, uint32_t vmid)
{
    return atl_arena_format(call->arena, ATL_PROOF_MARK, vmid);
}

const char *node_proof_bridge(struct atl_oneshot *call, uint32_t vmid)
{
    return atl_arena_format(call->arena, "proof%" PRIu32, vmid);
}

static const char *new_disk(const struct node_proof *proof, const char *size, const char *more)
{
    const Atoll__Cluster__V1__ProofStep *step = proof->step;
    if (step->storage == NULL)
        return NULL;
    return atl_arena_format(proof->call->arena, "%s:%s%s%s%s", step->storage, size,
                            step->format != NULL ? ",format=" : "", step->format ?: "", more);
}

enum atl_code node_proof_create_guest(struct node_proof *proof, const struct node_guest *guest,
                                      const char *bridge, struct atl_error *err)
{
    struct atl_oneshot *call = proof->call;
    const struct node_proof_host *host =
        ATL_FIND(proof->facts.hosts, proof->facts.host_count, name, guest->node);
    atl_assert(host != NULL); /* the plan has only known nodes */
    const char *images = host->node->images;
    const char *size = atl_arena_format(call->arena, "%g", NODE_PROOF_DISK_MIB / 1024.0);
    const char *memory = node_proof_number(call, NODE_PROOF_GUEST_MIB);
    const char *vmid = node_proof_number(call, guest->vmid);
    const char *description = node_proof_description(call, guest->vmid);
    if (!guest->is_vm)
        return node_proof_run_task(
            call, guest->node, &atl_rpc_lxc_v1_Lxc_Create,
            NODE_PARAMS(
                {"vmid", vmid}, {"description", description}, {"hostname", "proof"}, {"memory", memory},
                {"swap", "0"}, {"cores", "1"}, {"unprivileged", "1"}, {"ostype", "unmanaged"},
                {"rootfs", new_disk(proof, size, "")},
                {"ostemplate", atl_arena_format(call->arena, "%s/atoll-busybox_1_amd64.tar.gz", images)}),
            err);

    const char *source = atl_arena_format(call->arena, ",import-from=%s/atoll-guest.qcow2", images);
    return node_proof_run_task(
        call, guest->node, &atl_rpc_qemu_v1_Qemu_Create,
        NODE_PARAMS({"vmid", vmid}, {"description", description}, {"name", "proof"}, {"memory", memory},
                    {"cores", "1"}, {"agent", "1"}, {"ostype", "l26"}, {"machine", "q35"},
                    {"serial0", "socket"}, {"virtio0", new_disk(proof, "0", source)},
                    {"virtio1", bridge == NULL ? new_disk(proof, size, "") : NULL},
                    {"boot", proof->step->storage != NULL ? "order=virtio0" : NULL},
                    {"net0", bridge != NULL
                                 ? atl_arena_format(call->arena, "virtio,bridge=%s,firewall=1", bridge)
                                 : NULL}),
        err);
}

static enum atl_code run_in_container(struct atl_oneshot *call, const struct node_guest *guest,
                                      const char *script, const char **ret_output, struct atl_error *err)
{
    const void *output = NULL;
    ATL_TRY(node_proof_call(call, guest->node, &atl_rpc_cluster_v1_ProofNodes_RunInContainer,
                            NODE_PARAMS({"vmid", node_proof_number(call, guest->vmid)}, {"script", script}),
                            &output, err));
    *ret_output = ((const Atoll__Cluster__V1__ProofOutput *)output)->text;
    return ATL_OK;
}

enum atl_code node_proof_wait_for_guest(struct atl_oneshot *call, const struct node_guest *guest,
                                        struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(call->task, BOOT_TIMEOUT, 2 * POLL_PERIOD);
    struct atl_error cause = {0};
    const char *ignored = NULL;
    do {
        if ((guest->is_vm
                 ? node_proof_call(call, guest->node, &atl_rpc_qemu_v1_Qemu_AgentPing,
                                   NODE_PARAMS({"vmid", node_proof_number(call, guest->vmid)}), NULL, &cause)
                 : run_in_container(call, guest, "test -e /run/ready", &ignored, &cause)) == ATL_OK)
            return ATL_OK;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_DEADLINE, NULL, "the guest did not come up: %s", cause.text);
}

enum atl_code node_proof_start_guest(struct atl_oneshot *call, const struct node_guest *guest,
                                     struct atl_error *err)
{
    ATL_TRY(node_proof_run_task(call, guest->node,
                                guest->is_vm ? &atl_rpc_qemu_v1_Qemu_Start : &atl_rpc_lxc_v1_Lxc_Start,
                                NODE_PARAMS({"vmid", node_proof_number(call, guest->vmid)}), err));
    return node_proof_wait_for_guest(call, guest, err);
}

enum atl_code node_proof_stop_guest(struct atl_oneshot *call, const struct node_guest *guest,
                                    struct atl_error *err)
{
    const struct atl_rpc *status =
        guest->is_vm ? &atl_rpc_qemu_v1_Qemu_GetStatus : &atl_rpc_lxc_v1_Lxc_GetStatus;
    const char *vmid = node_proof_number(call, guest->vmid);
    const void *output = NULL;
    ATL_TRY(node_proof_call(call, guest->node, status, NODE_PARAMS({"vmid", vmid}), &output, err));
    if (atl_text_is(atl_message_text(status->output, output, "status", call->arena), "stopped"))
        return ATL_OK;
    return node_proof_run_task(call, guest->node,
                               guest->is_vm ? &atl_rpc_qemu_v1_Qemu_Stop : &atl_rpc_lxc_v1_Lxc_Stop,
                               NODE_PARAMS({"vmid", vmid}, {"skiplock", "1"}), err);
}

static enum atl_code run_in_vm(struct atl_oneshot *call, const struct node_guest *guest, const char *script,
                               const char **ret_output, struct atl_error *err)
{
    const char *vmid = node_proof_number(call, guest->vmid);
    const void *output = NULL;
    ATL_TRY(node_proof_call(
        call, guest->node, &atl_rpc_qemu_v1_Qemu_AgentExec,
        NODE_PARAMS({"vmid", vmid}, {"command", "/bin/sh"}, {"command", "-c"}, {"command", script}), &output,
        err));
    const char *pid =
        atl_arena_format(call->arena, "%" PRId64, ((const Atoll__Qemu__V1__AgentExecReply *)output)->pid);

    /* The guest has one processor, so each question takes time from its measurement. */
    for (struct atl_wait wait = atl_task_wait(call->task, SCRIPT_TIMEOUT, 3 * POLL_PERIOD);
         atl_wait_pause(&wait);) {
        const enum atl_code code = node_proof_call(call, guest->node, &atl_rpc_qemu_v1_Qemu_AgentExecStatus,
                                                   NODE_PARAMS({"vmid", vmid}, {"pid", pid}), &output, err);
        const Atoll__Qemu__V1__AgentExecStatusReply *status = output;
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

enum atl_code node_proof_run_script(struct atl_oneshot *call, const struct node_guest *guest,
                                    enum node_proof_script script, const char **ret_output,
                                    struct atl_error *err)
{
    if (guest->is_vm)
        return run_in_vm(call, guest, node_proof_script(script, "T=/dev/vdb S=/tmp/source", call->arena),
                         ret_output, err);
    return run_in_container(call, guest, node_proof_script(script, "T=/known", call->arena), ret_output, err);
}
