/* Start with `migratedfrom`. The source node migrates the guest here, with the privileges of the caller. */
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "bus/directory.h"
#include "vm/vm.h"

struct pull_op { /* lives in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    const Atoll__Qemu__V1__StartRequest *in;
};

static void call_source(struct pull_op *op, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                        atl_reply_fn *fn)
{
    const struct atl_call_options options = {.parent = op->request, .node = op->in->migratedfrom};
    (void)atl_bus_call(op->compute->bus, rpc, input, &options, fn, op);
}

static void on_started(const struct atl_reply *reply, void *user)
{
    const struct pull_op *op = user;
    if (reply->code == ATL_OK)
        (void)atl_request_reply(op->request, reply->output);
    else
        atl_request_fail(op->request, &reply->error, NULL);
}

static void on_checked(const struct atl_reply *reply, void *user)
{
    struct pull_op *op = user;
    struct atl_error error = reply->error;
    if (reply->code == ATL_OK && !((const Atoll__Qemu__V1__MigratePreconditionReply *)reply->output)->running)
        (void)atl_fail(&error, ATL_E_STATE, "migratedfrom",
                       "VM %" PRIu32 " does not run on node '%s'; migrate it, then start it", op->in->vmid,
                       op->in->migratedfrom);
    if (error.code != ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    auto migrate = pb_qemu_migrate_request();
    migrate.node = op->in->migratedfrom;
    migrate.vmid = op->in->vmid;
    pb_qemu_migrate_request_copy_target(&migrate, atl_request_arena(op->request), op->compute->options.node);
    migrate.migration_network = op->in->migration_network;
    migrate.migration_type = op->in->migration_type;
    migrate.targetstorage = op->in->targetstorage;
    pb_qemu_migrate_request_set_online(&migrate, true);
    pb_qemu_migrate_request_set_with_local_disks(&migrate, true);
    call_source(op, &atl_rpc_qemu_v1_Qemu_Migrate, &migrate.base, on_started);
}

static enum atl_code check_request(const struct pull_op *op, struct atl_error *err)
{
    const Atoll__Qemu__V1__StartRequest *in = op->in;
    if (strcmp(in->migratedfrom, op->compute->options.node) == 0 ||
        atl_directory_node(op->compute->program->directory, in->migratedfrom) == NULL)
        return atl_fail(err, ATL_E_INVALID, "migratedfrom", "'%s' is not another node of this cluster",
                        in->migratedfrom);
    if (in->stateuri != NULL && strcmp(in->stateuri, "unix") != 0 && strcmp(in->stateuri, "tcp") != 0)
        return atl_fail(err, ATL_E_INVALID, "stateuri", "must be unix or tcp together with migratedfrom");
    if (in->machine != NULL || in->force_cpu != NULL || in->nets_host_mtu != NULL)
        atl_request_warn(op->request, "machine, force-cpu and nets-host-mtu have no effect: a migrated "
                                      "guest keeps its hardware");
    return ATL_OK;
}

void compute_vm_pull(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct pull_op *op = atl_arena_new(atl_request_arena(request), struct pull_op);
    struct atl_error error = {0};
    *op = (struct pull_op){((struct compute_vm_module *)user)->compute, request, (const void *)input};
    if (check_request(op, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    auto check = pb_qemu_migrate_precondition_request();
    check.node = op->in->migratedfrom;
    check.vmid = op->in->vmid;
    pb_qemu_migrate_precondition_request_set_target(&check, op->compute->options.node);
    call_source(op, &atl_rpc_qemu_v1_Qemu_MigratePrecondition, &check.base, on_checked);
}
