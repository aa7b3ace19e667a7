/* Methods that send a guest to another cluster, and that receive one. */
#include <net/if.h>
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/remote.msg.h"
#include "atoll/qemu/v1/remote.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "atoll/remote/v1/remote.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "core/migration/vm.h"
#include "ct/ct.h"
#include "guest/cleanup.h"
#include "guest/create.h"
#include "guest/firewall.h"
#include "guest/ha.h"
#include "migration/module.h"
#include "migration/remote.h"
#include "pure/storage/storage_map.h"
#include "task/request.h"
#include "vm/vm.h"

constexpr int SHUTDOWN_S = 180;

/* --- the source --- */

static enum atl_code check_maps(const Atoll__Remote__V1__Target *target, struct atl_arena *arena,
                                struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    atl_storage_map_check(target->storage, "target-storage", errors);
    atl_storage_map_check(target->bridge, "target-bridge", errors);
    return errors->count == 0 ? ATL_OK
                              : atl_fail_as(err, ATL_E_INVALID, errors->items[0].field, errors->items[0].text,
                                            errors->items[0].coding);
}

static enum atl_code check_outgoing(struct compute_agent *compute, struct atl_request *request,
                                    const struct compute_guest_kind *kind, uint32_t vmid,
                                    const Atoll__Remote__V1__Target *target, struct atl_error *err)
{
    static const char *const allocate[] = {"VM.Allocate", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_file *file = compute_guest_require_file(compute, kind, vmid, err);
    if (file == NULL)
        return ATL_E_ABSENT;
    if (compute_ha_managed(compute, kind, vmid))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s %" PRIu32 " is under high availability; remove its resource first", kind->label,
                        vmid);

    struct compute_remote_guest guest;
    ATL_TRY(compute_remote_read(kind, atl_arena_strndup(arena, file->bytes, file->size), arena, &guest, err));
    ATL_TRY(compute_guest_check_unlocked(kind, compute_remote_lock(&guest), err));
    ATL_TRY(check_maps(target, arena, err));
    if (!target->remove)
        return ATL_OK;
    if (kind == &compute_vm_kind ? guest.vm.main->config->protection : guest.ct.now->config->protection)
        return atl_fail(err, ATL_E_STATE, "delete", "cannot delete %s %" PRIu32 ": it is protected",
                        kind->label, vmid);
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                  atl_arena_format(arena, "/vms/%" PRIu32, vmid), allocate, err);
}

static enum atl_code answer_check(struct compute_agent *compute, struct atl_request *request,
                                  const struct compute_guest_kind *kind, uint32_t vmid, bool removes,
                                  struct atl_error *err)
{
    auto target = pb_remote_target();
    pb_remote_target_set_storage(&target, "1");
    pb_remote_target_set_bridge(&target, "1");
    pb_remote_target_set_remove(&target, removes);
    ATL_TRY(check_outgoing(compute, request, kind, vmid, &target, err));
    return atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
}

static enum atl_code check_leaving_vm(struct compute_vm_module *qemu, struct atl_request *request,
                                      const Atoll__Qemu__V1__CheckRemoteRequest *in, struct atl_error *err)
{
    return answer_check(qemu->compute, request, &compute_vm_kind, in->vmid, in->remove, err);
}

static enum atl_code check_leaving_ct(struct compute_ct_module *module, struct atl_request *request,
                                      const Atoll__Lxc__V1__CheckRemoteRequest *in, struct atl_error *err)
{
    return answer_check(module->compute, request, &compute_ct_kind, in->vmid, in->remove, err);
}

static uint64_t limit_kib_s(const struct compute_agent *compute, bool given, uint64_t value)
{
    return compute_move_limit(given, value, 0, compute_datacenter_text(compute)) / 1024;
}

static void answer_send_vm(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__RemoteMigrateRequest *in = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_error error = {0};
    enum atl_code code =
        check_outgoing(qemu->compute, request, &compute_vm_kind, in->vmid, in->target, &error);
    if (code == ATL_OK && compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED && !in->online)
        code = atl_fail(&error, ATL_E_STATE, "online",
                        ATL_CODED("vm-migrate-running", "can't migrate running VM without --online"));
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    spec->outgoing = pb_remote_outgoing_new(arena);
    spec->outgoing->target = in->target;
    pb_remote_outgoing_set_limit_kib_s(spec->outgoing,
                                       limit_kib_s(qemu->compute, in->has_bwlimit, in->bwlimit));
    spec->move = pb_qemu_move_new(arena);
    spec->move->peer = in->target->endpoint->host;
    spec->move->storages = in->target->storage;
    pb_qemu_move_set_online(spec->move, in->online);
    pb_qemu_move_set_with_local_disks(spec->move, true);
    pb_qemu_move_set_limit_kib_s(spec->move, spec->outgoing->limit_kib_s);
    compute_task_reply(qemu->compute, request, "qmremote", atl_arena_format(arena, "%" PRIu32, in->vmid),
                       &spec->base);
}

static void send_vm(struct compute_vm_module *qemu, struct atl_request *request,
                    const Atoll__Qemu__V1__RemoteMigrateRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_send_vm);
}

static enum atl_code send_ct(struct compute_ct_module *module, struct atl_request *request,
                             const Atoll__Lxc__V1__RemoteMigrateRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    ATL_TRY(check_outgoing(module->compute, request, &compute_ct_kind, in->vmid, in->target, err));
    if (!in->restart && compute_ct_refresh_guest(module, in->vmid) != NULL)
        return atl_fail(err, ATL_E_STATE, "restart",
                        ATL_CODED("ct-migrate-running",
                                  "CT %" PRIu32 " is running; add --restart 1 to migrate it with a restart"),
                        in->vmid);

    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, arena);
    pb_lxc_task_spec_set_timeout_s(spec, in->has_timeout ? in->timeout : SHUTDOWN_S);
    spec->outgoing = pb_remote_outgoing_new(arena);
    spec->outgoing->target = in->target;
    pb_remote_outgoing_set_restart(spec->outgoing, in->restart);
    pb_remote_outgoing_set_limit_kib_s(spec->outgoing,
                                       limit_kib_s(module->compute, in->has_bwlimit, (uint64_t)in->bwlimit));
    compute_ct_start_task(module, request, "vzremote", spec);
    return ATL_OK;
}

/* --- the target --- */

struct incoming_op { /* lives in the request's arena */
    struct compute_guest_create_options create;
    Atoll__Remote__V1__IncomingRequest in;
    bool is_fake; /* the driver needs no bridges */
    char ***keep; /* fields of the specification */
    size_t *keep_count;
};

static enum atl_code check_incoming(const struct incoming_op *op, struct atl_error *err)
{
    static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};
    struct compute_agent *compute = op->create.compute;
    struct atl_request *request = op->create.request;
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_remote_guest guest;
    ATL_TRY(compute_remote_read(op->create.kind, op->in.config, arena, &guest, err));
    if (op->in.online && op->create.kind != &compute_vm_kind)
        return atl_fail(err, ATL_E_INVALID, "online", "a container cannot move while it runs");
    if (op->in.online && op->is_fake)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "online",
                        "the driver 'fake' cannot receive a running guest");
    if (guest.volume_count != op->in.n_volume)
        return atl_fail(err, ATL_E_INVALID, "volume",
                        "the configuration names %zu volumes, but %zu are given", guest.volume_count,
                        op->in.n_volume);
    if (op->in.firewall != NULL && !op->in.unfiltered)
        ATL_TRY(compute_firewall_check_arrival(compute, op->in.vmid, op->in.firewall, err));

    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < op->in.n_volume; i++)
        code = atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                      atl_arena_format(arena, "/storage/%s", op->in.volume[i]->storage),
                                      allocate, err);

    for (char ***bridge = compute_remote_bridges(&guest); code == ATL_OK && *bridge != NULL; bridge++) {
        if (!op->is_fake && if_nametoindex(**bridge) == 0)
            return atl_fail(err, ATL_E_STATE, NULL, "target-bridge: node '%s' has no bridge '%s'",
                            compute->options.node, **bridge);
        code = compute_check_bridge_permission(compute, request, **bridge, err);
    }
    return code;
}

static void on_volumes_listed(const struct atl_reply *reply, void *user)
{
    struct incoming_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->create.request, &reply->error, NULL);
        return;
    }

    *op->keep = compute_cleanup_keep_list((const Atoll__Storage__V1__ListOfGuestReply *)reply->output,
                                          atl_request_arena(op->create.request), op->keep_count);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "lock: create\n");
    compute_guest_create(&op->create, &text);
}

static void begin_incoming(struct incoming_op *op)
{
    struct atl_error error = {0};
    if (check_incoming(op, &error) != ATL_OK) {
        atl_request_fail(op->create.request, &error, NULL);
        return;
    }

    auto list = pb_storage_list_of_guest_request();
    list.vmid = op->create.vmid = op->in.vmid;
    op->create.firewall = op->in.firewall;
    (void)atl_bus_call(op->create.compute->bus, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base, NULL,
                       on_volumes_listed, op);
}

static void receive_vm(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Remote__V1__IncomingRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    struct incoming_op *op = atl_arena_new(arena, struct incoming_op);
    *op = (struct incoming_op){.create = {.compute = qemu->compute,
                                          .request = request,
                                          .kind = &compute_vm_kind,
                                          .spec = &spec->base,
                                          .reserved = &spec->reserved},
                               .in = *in,
                               .is_fake = strcmp(spec->driver, "fake") == 0,
                               .keep = &spec->keep,
                               .keep_count = &spec->n_keep};
    spec->incoming = &op->in;
    spec->move = pb_qemu_move_new(arena);
    pb_qemu_move_set_peer(spec->move, "");
    pb_qemu_move_set_address(spec->move, in->ipv6 ? "::" : "0.0.0.0");
    begin_incoming(op);
}

static void receive_ct(struct compute_ct_module *module, struct atl_request *request,
                       const Atoll__Remote__V1__IncomingRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, arena);
    struct incoming_op *op = atl_arena_new(arena, struct incoming_op);
    *op = (struct incoming_op){.create = {.compute = module->compute,
                                          .request = request,
                                          .kind = &compute_ct_kind,
                                          .spec = &spec->base,
                                          .reserved = &spec->reserved},
                               .in = *in,
                               .is_fake = strcmp(spec->driver, "fake") == 0,
                               .keep = &spec->keep,
                               .keep_count = &spec->n_keep};
    spec->incoming = &op->in;
    begin_incoming(op);
}

/*
 * True if the guest's file exists and has no lock. The task's result is not enough: a task that was killed
 * after its last write has failed, but its guest exists.
 */
static bool has_arrived(const struct compute_agent *compute, const struct compute_guest_kind *kind,
                        uint32_t vmid, struct atl_arena *arena)
{
    const struct atl_file *file = compute_guest_file(compute, kind, vmid);
    struct compute_remote_guest guest;
    return file != NULL &&
           compute_remote_read(kind, atl_arena_strndup(arena, file->bytes, file->size), arena, &guest,
                               NULL) == ATL_OK &&
           compute_remote_lock(&guest) == NULL;
}

static void answer_state(struct compute_agent *compute, const struct compute_guest_kind *kind,
                         struct atl_request *request, const ProtobufCMessage *input)
{
    const Atoll__Remote__V1__StateRequest *in = (const void *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_task_info info;
    struct atl_error error = {0};
    enum atl_code code = atl_task_status(compute->reader, in->upid, &info, &error);
    if (code == ATL_OK && strcmp(info.parts.user, atl_task_owner(request)) != 0)
        code = atl_fail(&error, ATL_E_ABSENT, "upid", ATL_CODED("no-such-task", "no such task"));
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }

    auto reply = pb_remote_state_reply();
    if (info.state == ATL_TASK_STOPPED) {
        reply.exitstatus = info.exit;
        pb_remote_state_reply_set_complete(&reply, compute_task_succeeded(&info) ||
                                                       has_arrived(compute, kind, in->vmid, arena));
    } else {
        reply.offer = compute_read_optional_file(
            atl_arena_format(arena, "%s/tasks/compute-agent/%s/" COMPUTE_REMOTE_NOTE,
                             compute->options.state_dir, info.upid),
            arena);
    }
    (void)atl_request_reply(request, &reply.base);
}

static void get_vm_state(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Remote__V1__StateRequest *in)
{
    answer_state(qemu->compute, &compute_vm_kind, request, &in->base);
}

static void get_ct_state(struct compute_ct_module *module, struct atl_request *request,
                         const Atoll__Remote__V1__StateRequest *in)
{
    answer_state(module->compute, &compute_ct_kind, request, &in->base);
}

ATL_HANDLERS(qemu_v1_Remote, struct compute_vm_module, .CheckRemote_try = check_leaving_vm,
             .RemoteMigrate = send_vm, .Incoming = receive_vm, .IncomingState = get_vm_state);

void compute_vm_remote_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Remote, qemu);
}

ATL_HANDLERS(lxc_v1_Remote, struct compute_ct_module, .CheckRemote_try = check_leaving_ct,
             .RemoteMigrate_try = send_ct, .Incoming = receive_ct, .IncomingState = get_ct_state);

void compute_ct_remote_serve(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Remote, module);
}
