/* Finds the newest generic processor model that all nodes can run. */
#include <string.h>

#include "atoll/qemu/v1/launch.msg.h"
#include "core/vm/domxml.h"
#include "launch/launch.h"
#include "vm/vm.h"

constexpr atl_ns CPU_TIMEOUT = ATL_SECOND;

static const char safe_cpu[] = "x86-64-v2-AES"; /* assumed for a node that does not answer */

struct cpu_op { /* lives in the arena of the request */
    struct atl_request *request;
    compute_cpu_level_fn *then;
    void *user;
    const char *model;
    size_t waiting;
};

struct cpu_call {
    struct cpu_op *op;
    const char *node;
};

const char *compute_own_cpu_level(const struct compute_agent *compute, struct atl_arena *arena)
{
    const struct compute_vm_module *qemu = compute_module_state(compute, &compute_vm_module);
    if (qemu->accel != NULL && strcmp(qemu->accel, "tcg") == 0)
        return "x86-64-v3"; /* the emulator has no AVX-512 */
    const char *level = compute_cpu_host_level(compute_read_optional_file("/proc/cpuinfo", arena), arena);
    return qemu->accel == NULL ? compute_cpu_lower_level(level, "x86-64-v3") : level;
}

static void add_cpu_level(struct cpu_op *op, const char *model)
{
    op->model = compute_cpu_lower_level(op->model, model);
    if (--op->waiting == 0)
        op->then(op->model, op->user);
}

static void on_cpu_level(const struct atl_reply *reply, void *user)
{
    const struct cpu_call *call = user;
    const bool is_known = reply->code == ATL_OK;
    if (!is_known)
        atl_request_warn(call->op->request,
                         "cpu: node '%s' does not tell its processor, so the model is at most %s", call->node,
                         safe_cpu);
    add_cpu_level(call->op, is_known ? ((const Atoll__Qemu__V1__CpuLevel *)reply->output)->model : safe_cpu);
}

void compute_ask_cpu_level(const struct compute_agent *compute, struct atl_request *request,
                           compute_cpu_level_fn *then, void *user)
{
    const struct atl_directory *directory = compute->program->directory;
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Qemu__V1__CpuLevelRequest question = pb_qemu_cpu_level_request();
    struct cpu_op *op = atl_arena_new(arena, struct cpu_op);
    *op = (struct cpu_op){request, then, user, compute_own_cpu_level(compute, arena), 1};
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        if (node->associate || strcmp(node->node, compute->options.node) == 0)
            continue;
        struct cpu_call *call = atl_arena_new(arena, struct cpu_call);
        *call = (struct cpu_call){op, atl_arena_strdup(arena, node->node)};
        op->waiting++;
        (void)atl_bus_call(compute->bus, &atl_rpc_qemu_v1_Launcher_GetCpuLevel, &question.base,
                           &(const struct atl_call_options){.node = call->node, .deadline = CPU_TIMEOUT},
                           on_cpu_level, call);
    }
    add_cpu_level(op, op->model);
}
