/* Brings a deleted guest back from the bin, or else from a backup. Each step is a method that the user calls.
 */
#include <string.h>

#include "atoll/backup/v1/inventory.msg.h"
#include "atoll/bin/v1/bin.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bin/bin.h"
#include "bus/handlers.h"
#include "core/bin/former.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/lines.h"

struct bring_op { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Backup__V1__BringBackRequest *in;
    const Atoll__Backup__V1__InventoryRow *guest;
    struct atl_former_guest former;
    uint32_t vmid;
    char *upid;
    size_t next_job;
    const char *job_title;
};

static void call_as_user(struct bring_op *op, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                         const char *node, atl_reply_fn *fn)
{
    const struct atl_call_options options = {
        .parent = op->request, .node = atl_text_is(node, op->compute->options.node) ? NULL : node};
    (void)atl_bus_call(op->compute->bus, rpc, input, &options, fn, op);
}

/* --- the jobs --- */

static void restore_next_job(struct bring_op *op);

static void on_job_changed(const struct atl_reply *reply, void *user)
{
    struct bring_op *op = user;
    if (reply->code != ATL_OK)
        atl_request_warn(op->request, "the %s is not restored: %s", op->job_title, reply->error.text);
    restore_next_job(op);
}

static void on_jobs_read(const struct atl_reply *reply, void *user)
{
    struct bring_op *op = user;
    const struct atl_param job = op->former.jobs.items[op->next_job++];
    op->job_title = "place in a backup job";
    if (reply->code != ATL_OK && reply->code != ATL_E_ABSENT) {
        on_job_changed(reply, op);
        return;
    }
    ProtobufCBinaryData file = {0};
    if (reply->code == ATL_OK)
        file = ((const Atoll__Store__V1__GetReply *)reply->output)->file->content;
    const char *present = file.len > 0 ? atl_text_decode(file.data, file.len, op->arena, NULL) : NULL;
    const struct compute_bin_call call =
        compute_former_plan_job(job, op->guest->vmid, op->vmid, present ?: "", op->arena);
    op->job_title = call.title;
    if (call.rpc != NULL && call.input != NULL) {
        call_as_user(op, call.rpc, call.input, NULL, on_job_changed);
        return;
    }
    if (call.rpc != NULL)
        atl_request_warn(op->request, "the %s is not restored: this version cannot read it", call.title);
    restore_next_job(op);
}

static void restore_next_job(struct bring_op *op)
{
    auto reply = pb_task_task_ref();
    auto get = pb_store_get_request();
    reply.upid = op->upid;
    pb_store_get_request_set_path(&get, "jobs.cfg");
    if (op->next_job < op->former.jobs.count)
        (void)atl_bus_call(op->compute->bus, &atl_rpc_store_v1_Store_Get, &get.base, NULL, on_jobs_read, op);
    else
        (void)atl_request_reply(op->request, &reply.base);
}

/* --- the guest --- */

static void on_return_started(const struct atl_reply *reply, void *user)
{
    struct bring_op *op = user;
    for (size_t i = 0; i < reply->warning_count; i++)
        atl_request_warn(op->request, "%s", reply->warnings[i]);
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, reply->errors);
        return;
    }
    op->upid = atl_arena_copy_text(op->arena, ((const Atoll__Task__V1__TaskRef *)reply->output)->upid);
    restore_next_job(op);
}

static void return_from_bin(struct bring_op *op)
{
    auto restore = pb_bin_restore_request();
    restore.entry = op->guest->bin;
    restore.target = op->in->target;
    pb_bin_restore_request_set_newid(&restore, op->vmid);
    call_as_user(op, &atl_rpc_bin_v1_Bin_Restore, &restore.base, NULL, on_return_started);
}

static struct atl_former_guest read_former(const struct bring_op *op)
{
    const struct atl_file *file =
        atl_tree_cache_get(op->compute->tree_cache, atl_retired_path(op->guest->vmid, op->arena));
    const struct atl_retired record = atl_retired_read(file != NULL ? file->bytes : NULL, op->arena);
    for (size_t i = record.guests.count; i > 0; i--) {
        const struct atl_former_guest former = atl_former_guest_read(record.guests.items[i - 1], op->arena);
        if (former.time == op->guest->deleted &&
            strcmp(atl_former_guest_key(&former, op->guest->vmid, op->arena), op->guest->guest) == 0)
            return former;
    }
    return (struct atl_former_guest){0};
}

static char *choose_pool(const struct bring_op *op)
{
    char *pool = op->guest->pool;
    if (pool == NULL || (atl_acl_pool(atl_authorizer_acl(op->compute->authorizer), pool) != NULL &&
                         compute_check_pool_permission(op->compute, op->request, pool, NULL) == ATL_OK))
        return pool;
    atl_request_warn(op->request, "the guest does not return into pool '%s', which is gone or not yours",
                     pool);
    return NULL;
}

static void return_from_backup(struct bring_op *op)
{
    char *node = op->in->target ?: op->guest->node;
    op->former = read_former(op);
    if (!atl_text_is(op->guest->type, "lxc")) {
        auto vm = pb_qemu_create_request();
        vm.node = node;
        vm.vmid = op->vmid;
        vm.archive = op->guest->volid;
        vm.pool = choose_pool(op);
        vm.storage = op->in->storage;
        call_as_user(op, &atl_rpc_qemu_v1_Qemu_Create, &vm.base, node, on_return_started);
        return;
    }
    auto container = pb_lxc_create_request();
    container.node = node;
    container.vmid = op->vmid;
    container.ostemplate = op->guest->volid;
    container.pool = choose_pool(op);
    container.storage = op->in->storage;
    pb_lxc_create_request_set_restore(&container, true);
    call_as_user(op, &atl_rpc_lxc_v1_Lxc_Create, &container.base, node, on_return_started);
}

static enum atl_code choose_guest(struct bring_op *op, const Atoll__Backup__V1__InventoryList *list,
                                  struct atl_error *err)
{
    const Atoll__Backup__V1__InventoryRow *silent = NULL;
    const Atoll__Backup__V1__InventoryRow *present = NULL;
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Backup__V1__InventoryRow *row = list->entry[i];
        if (row->guest == NULL)
            silent = row;
        else if (atl_text_is(row->state, "present") && row->volid != NULL)
            present = row;
        else if (atl_text_is(row->state, "deleted") &&
                 (op->guest == NULL || (row->deleted ?: row->time) > (op->guest->deleted ?: op->guest->time)))
            op->guest = row;
    }
    if (op->guest == NULL && present != NULL)
        return atl_fail(err, ATL_E_STATE, "guest",
                        "guest %" PRIu32
                        " is not deleted; if its node is lost, remove the node, run 'atoll cluster "
                        "guest forget %" PRIu32 "', and repeat this command to restore '%s'",
                        present->vmid, present->vmid, present->volid);
    if (op->guest == NULL && silent != NULL)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "cannot look for the guest on storage '%s': %s",
                        silent->storage, silent->reason);
    if (op->guest == NULL)
        return atl_fail(err, ATL_E_ABSENT, "guest", "no deleted guest %s is in the bin or has %s",
                        op->in->guest, op->in->volid != NULL ? "this backup" : "a backup");
    if (op->guest->id_taken && !op->in->has_newid)
        return atl_fail(err, ATL_E_EXISTS, "newid", "another guest has the id %" PRIu32 "; give a free one",
                        op->guest->vmid);
    if (silent != NULL && op->guest->bin == NULL && op->in->volid == NULL)
        atl_request_warn(op->request, "storage '%s' has not answered, and may have a newer backup",
                         silent->storage);
    return ATL_OK;
}

static void on_guests_listed(const struct atl_reply *reply, void *user)
{
    struct bring_op *op = user;
    struct atl_error error = reply->error;
    if (reply->code != ATL_OK ||
        choose_guest(op, atl_repack(reply->output, &atl_msg_backup_v1_InventoryList, op->arena), &error) !=
            ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    op->vmid = op->in->has_newid ? op->in->newid : op->guest->vmid;
    if (op->guest->bin != NULL && op->in->storage != NULL)
        atl_request_warn(op->request, "storage: has no effect: the bin has the disks on their storages");
    (op->guest->bin != NULL ? return_from_bin : return_from_backup)(op);
}

static void bring_guest_back(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__BringBackRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct bring_op *op = atl_arena_new(arena, struct bring_op);
    *op = (struct bring_op){.compute = compute, .request = request, .arena = arena, .in = in};
    auto list = pb_backup_inventory_request();
    list.guest = in->guest;
    list.volid = in->volid;
    call_as_user(op, &atl_rpc_backup_v1_Inventory_ListGuests, &list.base, NULL, on_guests_listed);
}

ATL_HANDLERS(backup_v1_DeletedGuests, struct compute_agent, .BringBack = bring_guest_back);

void compute_bin_serve_deleted_guests(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, backup_v1_DeletedGuests, compute);
}
