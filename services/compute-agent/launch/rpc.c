/*
 * The methods that launch a guest. A launch asks storage-agent for the image and the other nodes for their
 * processors, applies the preset, and then is an ordinary creation with all its checks. The create task waits
 * for the download (guest/task_launch.h).
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/launch.msg.h"
#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "atoll/lxc/v1/launch.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/launch.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "bus/handlers.h"
#include "core/launch/preset.h"
#include "core/vm/qemu_versions.h"
#include "ct/ct.h"
#include "launch/launch.h"
#include "pure/access/only_choice.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "task/request.h"
#include "vm/qemu_version.h"
#include "vm/vm.h"

struct launch_module {
    struct compute_qemu_traits qemu; /* at the agent's start; an upgrade of QEMU only adds some */
};

struct launch_op { /* lives in the arena of the request */
    struct compute_agent *compute;
    struct atl_request *request;
    const ProtobufCMessage *input;
    enum atl_code (*finish)(struct launch_op *op); /* once all facts are known */
    struct compute_launch_facts facts;
    const Atoll__Image__V1__Resolved *resolved;
    struct atl_error error;
    size_t waiting;
};

/* --- the creation --- */

static Atoll__Image__V1__Launch *describe_launch(const struct launch_op *op,
                                                 const struct compute_launch_plan *plan)
{
    Atoll__Image__V1__Launch *launch = pb_image_launch_new(atl_request_arena(op->request));
    launch->download = op->resolved->download;
    pb_image_launch_set_user(launch, atl_task_owner(op->request));
    if (op->facts.disk_image != NULL) {
        pb_image_launch_set_drive(launch, plan->drive);
        pb_image_launch_set_disk_bytes(launch, (uint64_t)plan->disk_gib << 30);
    }
    return launch;
}

/* A user who may not use the default bridge gets the only network that the user may use. */
static void choose_network(struct launch_op *op, const ProtobufCMessage *given)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const struct atl_message *table =
        strcmp(op->facts.kind, "vm") == 0 ? &atl_msg_qemu_v1_Config : &atl_msg_lxc_v1_Config;
    struct atl_subject subject;
    op->facts.bridge = "vmbr0";
    if ((given != NULL && atl_message_given(table, given, "net0")) ||
        compute_check_bridge_permission(op->compute, op->request, op->facts.bridge, NULL) == ATL_OK ||
        atl_authorizer_subject(op->compute->authorizer, atl_request_principal(op->request), &subject, NULL) !=
            ATL_OK)
        return;
    const struct atl_network_choice only = atl_subject_only_network(&subject, arena);
    auto interface = op->facts.interface != NULL ? *op->facts.interface : pb_guest_first_interface();
    if (only.vlan != 0 && !interface.has_vlan)
        pb_guest_first_interface_set_vlan(&interface, only.vlan);
    op->facts.bridge = only.bridge ?: op->facts.bridge;
    op->facts.interface = atl_arena_copy(arena, &interface, sizeof interface);
}

static enum atl_code apply_preset(struct launch_op *op, const ProtobufCMessage *given,
                                  struct compute_launch_plan *ret_plan)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    if (op->facts.bridge == NULL)
        choose_network(op, given);
    return compute_preset_apply(compute_presets_read(compute_presets_text, arena), &op->facts, given, arena,
                                ret_plan, &op->error);
}

static enum atl_code create_vm(struct launch_op *op)
{
    const Atoll__Qemu__V1__LaunchRequest *in = (const void *)op->input;
    Atoll__Qemu__V1__CreateRequest *create = pb_qemu_create_request_new(atl_request_arena(op->request));
    struct compute_launch_plan plan;
    if (apply_preset(op, in->config != NULL ? &in->config->base : NULL, &plan) != ATL_OK)
        return op->error.code;
    create->node = in->node;
    create->vmid = in->vmid;
    create->pool = in->pool;
    create->config = (Atoll__Qemu__V1__Config *)plan.config;
    pb_qemu_create_request_set_start(create, (!in->has_start && !create->config->template_) || in->start);
    pb_qemu_create_request_set_ha_managed(create, in->ha_managed);
    compute_vm_create_new(compute_module_state(op->compute, &compute_vm_module), op->request, create,
                          describe_launch(op, &plan));
    return ATL_OK;
}

static enum atl_code create_container(struct launch_op *op)
{
    const Atoll__Lxc__V1__LaunchRequest *in = (const void *)op->input;
    Atoll__Lxc__V1__CreateRequest *create = pb_lxc_create_request_new(atl_request_arena(op->request));
    struct compute_launch_plan plan;
    if (apply_preset(op, in->config != NULL ? &in->config->base : NULL, &plan) != ATL_OK)
        return op->error.code;
    create->node = in->node;
    create->vmid = in->vmid;
    create->pool = in->pool;
    create->ostemplate = op->resolved->volid;
    create->storage = op->resolved->storage;
    create->password = in->password;
    create->ssh_public_keys = in->ssh_public_keys;
    create->config = (Atoll__Lxc__V1__Config *)plan.config;
    pb_lxc_create_request_set_start(create, !in->has_start || in->start);
    pb_lxc_create_request_set_ha_managed(create, in->ha_managed);
    compute_ct_create_new(compute_module_state(op->compute, &compute_ct_module), op->request, create,
                          describe_launch(op, &plan));
    return ATL_OK;
}

static enum atl_code preview_vm(struct launch_op *op)
{
    auto reply = pb_qemu_preview_reply();
    struct compute_launch_plan plan;
    ATL_TRY(apply_preset(op, NULL, &plan));
    pb_qemu_preview_reply_set_drive(&reply, plan.drive);
    reply.config = (Atoll__Qemu__V1__Config *)plan.config;
    return atl_request_reply(op->request, &reply.base);
}

static enum atl_code preview_container(struct launch_op *op)
{
    auto reply = pb_lxc_preview_reply();
    struct compute_launch_plan plan;
    ATL_TRY(apply_preset(op, NULL, &plan));
    pb_lxc_preview_reply_set_drive(&reply, plan.drive);
    reply.config = (Atoll__Lxc__V1__Config *)plan.config;
    return atl_request_reply(op->request, &reply.base);
}

static void take_facts(struct compute_launch_facts *facts, const Atoll__Image__V1__Resolved *resolved)
{
    facts->preset = facts->preset ?: resolved->preset;
    facts->storage = resolved->storage;
    facts->format = resolved->format;
    facts->user = resolved->user;
    if (atl_text_is(resolved->content, "iso"))
        facts->iso = resolved->volid;
    else if (strcmp(facts->kind, "vm") == 0)
        facts->disk_image = resolved->volid;
}

static void finish_call(struct launch_op *op)
{
    if (--op->waiting > 0)
        return;
    if (op->error.code == ATL_OK) {
        take_facts(&op->facts, op->resolved);
        if (op->finish(op) == ATL_OK)
            return;
    }
    atl_request_fail(op->request, &op->error, NULL);
}

/* --- the image --- */

static void on_resolved(const struct atl_reply *reply, void *user)
{
    struct launch_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (reply->code == ATL_OK) {
        op->resolved = atl_repack(reply->output, &atl_msg_image_v1_Resolved, arena);
    } else {
        op->error = reply->error;
    }
    finish_call(op);
}

static struct launch_op *begin_launch(const struct launch_op *begun,
                                      Atoll__Image__V1__ResolveRequest *resolve)
{
    struct launch_op *op = atl_arena_copy(atl_request_arena(begun->request), begun, sizeof *begun);
    struct atl_call_options options = {0};
    const struct launch_module *module = compute_module_state(op->compute, &compute_launch_module);
    op->facts.sata_trims_safely = module->qemu.sata_trims_safely;
    op->waiting = 1;
    pb_image_resolve_request_set_kind(resolve, op->facts.kind);
    options.assertion = atl_request_assertion(op->request, &options.assertion_size);
    (void)atl_bus_call(op->compute->bus, &atl_rpc_image_v1_Catalogue_Resolve, &resolve->base, &options,
                       on_resolved, op);
    return op;
}

/* --- the processor --- */

static void handle_cpu_level(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Qemu__V1__CpuLevelRequest *)
{
    auto reply = pb_qemu_cpu_level();
    pb_qemu_cpu_level_set_model(&reply, compute_own_cpu_level(compute, atl_request_arena(request)));
    (void)atl_request_reply(request, &reply.base);
}

static void on_cpu_known(const char *model, void *user)
{
    struct launch_op *op = user;
    op->facts.cpu = model;
    finish_call(op);
}

static void ask_cpu_levels(struct launch_op *op)
{
    op->waiting++;
    compute_ask_cpu_level(op->compute, op->request, on_cpu_known, op);
}

/* --- the methods --- */

static void handle_launch_vm(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Qemu__V1__LaunchRequest *in)
{
    auto resolve = pb_image_resolve_request();
    const struct compute_launch_facts facts = {.kind = "vm",
                                               .preset = in->preset,
                                               .bridge = in->bridge,
                                               .interface = in->first_interface,
                                               .drivers = in->drivers,
                                               .disk_gib = in->disk_size};
    resolve.image = in->image;
    resolve.storage = in->storage;
    resolve.image_storage = in->image_storage;
    struct launch_op *op = begin_launch(
        &(const struct launch_op){
            .compute = compute, .request = request, .input = &in->base, .finish = create_vm, .facts = facts},
        &resolve);
    if (in->config == NULL || !atl_message_given(&atl_msg_qemu_v1_Config, &in->config->base, "cpu"))
        ask_cpu_levels(op);
}

static void handle_launch_container(struct compute_agent *compute, struct atl_request *request,
                                    const Atoll__Lxc__V1__LaunchRequest *in)
{
    auto resolve = pb_image_resolve_request();
    const struct compute_launch_facts facts = {.kind = "ct",
                                               .preset = in->preset,
                                               .bridge = in->bridge,
                                               .interface = in->first_interface,
                                               .has_password = in->password != NULL,
                                               .disk_gib = in->disk_size};
    resolve.image = in->image;
    resolve.storage = in->storage;
    resolve.image_storage = in->image_storage;
    (void)begin_launch(&(const struct launch_op){.compute = compute,
                                                 .request = request,
                                                 .input = &in->base,
                                                 .finish = create_container,
                                                 .facts = facts},
                       &resolve);
}

static void begin_preview(struct compute_agent *compute, struct atl_request *request,
                          const Atoll__Guest__V1__PreviewRequest *in, bool is_vm)
{
    auto resolve = pb_image_resolve_request();
    const struct launch_op begun = {.compute = compute,
                                    .request = request,
                                    .finish = is_vm ? preview_vm : preview_container,
                                    .facts = {.kind = is_vm ? "vm" : "ct",
                                              .preset = in->preset,
                                              .drivers = in->drivers,
                                              .has_password = in->with_password}};
    resolve.image = in->image;
    resolve.storage = in->storage;
    resolve.image_storage = in->image_storage;
    struct launch_op *op = begin_launch(&begun, &resolve);
    if (is_vm)
        ask_cpu_levels(op);
}

static void handle_preview_vm(struct compute_agent *compute, struct atl_request *request,
                              const Atoll__Guest__V1__PreviewRequest *in)
{
    begin_preview(compute, request, in, true);
}

static void handle_preview_container(struct compute_agent *compute, struct atl_request *request,
                                     const Atoll__Guest__V1__PreviewRequest *in)
{
    begin_preview(compute, request, in, false);
}

static void handle_presets(struct compute_agent *, struct atl_request *request,
                           const Atoll__Qemu__V1__PresetsRequest *)
{
    (void)atl_request_reply(request,
                            &compute_presets_read(compute_presets_text, atl_request_arena(request))->base);
}

ATL_HANDLERS(qemu_v1_Launcher, struct compute_agent, .Launch = handle_launch_vm, .Preview = handle_preview_vm,
             .ListPresets = handle_presets, .GetCpuLevel = handle_cpu_level);

ATL_HANDLERS(lxc_v1_Launcher, struct compute_agent, .Launch = handle_launch_container,
             .Preview = handle_preview_container);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    ATL_SERVE(compute->bus, qemu_v1_Launcher, compute);
    ATL_SERVE(compute->bus, lxc_v1_Launcher, compute);
    compute_serve_advice(compute);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct launch_module *module = *ret_self = atl_new0(struct launch_module);
    module->qemu = compute_qemu_traits_of(compute_read_qemu_version(compute->options.run_dir, &arena));
    return ATL_OK;
}

static void module_close(void *self)
{
    free(self);
}

const struct compute_module compute_launch_module = {
    .name = "launch", .open = module_open, .close = module_close};
