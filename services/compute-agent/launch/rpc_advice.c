/* The methods that bring an existing VM closer to the presets. */
#include <string.h>

#include "atoll/qemu/v1/advice.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "bus/handlers.h"
#include "core/vm/advice.h"
#include "launch/launch.h"
#include "vm/vm.h"

struct advice_op { /* lives in the arena of the request */
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const Atoll__Qemu__V1__ApplyAdviceRequest *apply; /* NULL: the list */
    const Atoll__Qemu__V1__Config *config;
    char digest[ATL_DIGEST_SIZE];
};

static enum atl_code apply_advice(const struct advice_op *op, const Atoll__Qemu__V1__ListAdviceReply *list,
                                  struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    for (size_t i = 0; i < list->n_entry; i++) {
        if (strcmp(list->entry[i]->id, op->apply->id) != 0)
            continue;
        auto change = pb_qemu_update_config_request_new(arena);
        ATL_TRY(compute_advice_to_change(list->entry[i], arena, change, err));
        change->node = op->apply->node;
        change->vmid = op->apply->vmid;
        pb_qemu_update_config_request_set_digest(change, op->apply->digest ?: op->digest);
        compute_vm_update(op->qemu, op->request, change);
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_INVALID, "id", "VM %" PRIu32 " has no advice '%s'", op->apply->vmid,
                    op->apply->id);
}

static void answer_advice(const char *cpu, void *user)
{
    const struct advice_op *op = user;
    const Atoll__Qemu__V1__ListAdviceReply *list =
        compute_advise(op->config, cpu, atl_request_arena(op->request));
    struct atl_error error = {0};
    if (op->apply == NULL)
        (void)atl_request_reply(op->request, &list->base);
    else if (apply_advice(op, list, &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
}

static enum atl_code begin_advice_op(const struct compute_agent *compute, struct atl_request *request,
                                     uint32_t vmid, const Atoll__Qemu__V1__ApplyAdviceRequest *apply,
                                     struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct advice_op *op = atl_arena_new(arena, struct advice_op);
    struct compute_file file;
    const struct atl_file *text = NULL;
    op->qemu = compute_module_state(compute, &compute_vm_module);
    op->request = request;
    op->apply = apply;
    ATL_TRY(compute_vm_load_config(op->qemu, vmid, arena, &file, &text, err));
    op->config = compute_config_next(&file, arena);
    atl_digest(text->bytes, text->size, op->digest);
    if (compute_has_old_processor(op->config))
        compute_ask_cpu_level(compute, request, answer_advice, op);
    else
        answer_advice(NULL, op);
    return ATL_OK;
}

static enum atl_code handle_list_advice(struct compute_agent *compute, struct atl_request *request,
                                        const Atoll__Qemu__V1__ListAdviceRequest *in, struct atl_error *err)
{
    return begin_advice_op(compute, request, in->vmid, NULL, err);
}

static enum atl_code handle_apply_advice(struct compute_agent *compute, struct atl_request *request,
                                         const Atoll__Qemu__V1__ApplyAdviceRequest *in, struct atl_error *err)
{
    return begin_advice_op(compute, request, in->vmid, in, err);
}

ATL_HANDLERS(qemu_v1_Advisor, struct compute_agent, .ListAdvice_try = handle_list_advice,
             .ApplyAdvice_try = handle_apply_advice);

void compute_serve_advice(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, qemu_v1_Advisor, compute);
}
