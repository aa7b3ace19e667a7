/* The methods that move a single volume into the bin, and back. */
#include "atoll/bin/v1/bin.msg.h"
#include "atoll/bin/v1/record.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bin/bin.h"
#include "guest/guest.h"
#include "pure/codec/guest_identity.h"
#include "task/request.h"
#include "tree/txn_author.h"

static const struct atl_file *find_guest_file(const struct compute_agent *compute, uint32_t vmid)
{
    return compute_guest_file(compute, &compute_vm_kind, vmid)
               ?: compute_guest_file(compute, &compute_ct_kind, vmid);
}

/* --- Keep --- */

struct keeping { /* in the request's arena */
    struct compute_agent *compute;
    char upid[ATL_UPID_MAX];
};

static void await_keeping(struct atl_request *request, bool cancelled, void *user)
{
    struct keeping *op = user;
    struct atl_task_info info = {0};
    struct atl_error error = {0};
    if (!cancelled && atl_task_alive(op->compute->tasks, op->upid)) {
        atl_request_hold(request, 20 * ATL_MS, await_keeping, op);
        return;
    }
    if (atl_task_status(op->compute->reader, op->upid, &info, NULL) == ATL_OK &&
        compute_task_succeeded(&info)) {
        compute_task_pass_warnings(op->compute, op->upid, request);
        (void)atl_request_reply(request, &pb_task_nothing_new(atl_request_arena(request))->base);
        return;
    }
    (void)atl_fail(&error, ATL_E_STATE, NULL, "the volume is not in the bin yet: %s",
                   info.exit[0] != '\0' ? info.exit : "its task still runs");
    atl_request_fail(request, &error, NULL);
}

enum atl_code compute_bin_keep(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Bin__V1__KeepRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct keeping *op = atl_arena_new(arena, struct keeping);
    const struct atl_file *file = find_guest_file(compute, in->vmid);
    Atoll__Bin__V1__KeepRequest keep = *in;
    auto spec = pb_bin_work();
    op->compute = compute;
    spec.keep = &keep;
    pb_bin_work_set_config(&spec, file != NULL ? file->bytes : NULL);
    const struct atl_task_start start = {.type = "binkeep",
                                         .id = atl_arena_format(arena, "%" PRIu32, in->vmid),
                                         .user = in->user,
                                         .spec = &spec.base};
    ATL_TRY(atl_task_start_for(compute->tasks, request, start, op->upid, err));
    await_keeping(request, false, op);
    return ATL_OK;
}

/* --- the restore --- */

struct volume_return { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    Atoll__Bin__V1__Work *spec;
    uint32_t vmid;
};

static void on_volume_claimed(const struct atl_txn_result *result, void *user)
{
    const struct volume_return *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (result->code != ATL_OK) {
        atl_request_fail(op->request, &result->error, NULL);
        return;
    }
    op->spec->revision = atl_revision_new_message(arena, result->revision);
    compute_task_reply(op->compute, op->request, "binrestore", atl_arena_format(arena, "%" PRIu32, op->vmid),
                       &op->spec->base);
}

/* Without a guest, the volume lies under an id that anyone may get, so only the storage's administrator may
 * ask. */
static enum atl_code check_receiver(const struct volume_return *op, const Atoll__Bin__V1__Record *record,
                                    bool is_chosen, struct atl_error *err)
{
    static const char *const disk[] = {"VM.Config.Disk", NULL};
    static const char *const space[] = {"Datastore.AllocateSpace", NULL};
    static const char *const all[] = {"Datastore.Allocate", NULL};
    struct atl_arena *arena = atl_request_arena(op->request);
    const struct atl_file *file = find_guest_file(op->compute, op->vmid);
    const char *storage =
        atl_arena_format(arena, "/storage/%s", atl_bin_storage_of(record->volume[0], arena));
    const struct compute_need needs[] = {
        {.path = atl_arena_format(arena, "/vms/%" PRIu32, op->vmid), .any = disk},
        {.path = storage, .any = file != NULL ? space : all},
        {0}};
    ATL_TRY(compute_check_needs(op->compute, op->request, needs, err));
    if (file == NULL && !is_chosen && record->setting != NULL)
        return atl_fail(err, ATL_E_STATE, "newid",
                        "guest %" PRIu32 " is not on node '%s'; name the guest that gets the volume",
                        op->vmid, op->compute->options.node);
    if (file != NULL && !is_chosen &&
        atl_guest_identity_compare(record->identity,
                                   atl_guest_identity_read(file->bytes, file->size, op->vmid, arena)) !=
            ATL_GUEST_SAME)
        return atl_fail(err, ATL_E_STATE, "newid",
                        "the volume may be of an earlier guest %" PRIu32 "; name the guest that gets it",
                        op->vmid);
    if (file != NULL && compute_guest_has_active_task(op->compute, op->vmid))
        return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " has a running task; try again", op->vmid);
    pb_bin_work_copy_config(op->spec, arena, file != NULL ? file->bytes : NULL);
    return ATL_OK;
}

enum atl_code compute_bin_restore_volume(struct compute_agent *compute, struct atl_request *request,
                                         const Atoll__Bin__V1__RestoreRequest *in, struct atl_bin_entry entry,
                                         struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Bin__V1__Record *record = entry.record;
    struct volume_return *op = atl_arena_new(arena, struct volume_return);
    *op = (struct volume_return){compute, request, pb_bin_work_new(arena),
                                 in->has_newid ? in->newid : record->vmid};
    if (record->n_volume != 1)
        return atl_fail(err, ATL_E_STATE, NULL, "the record of entry '%s' is damaged", record->id);
    ATL_TRY(check_receiver(op, record, in->has_newid, err));

    ATL_TXN_AT_EXIT struct atl_txn txn;
    pb_bin_work_add_entry(op->spec, arena, NULL, record->id);
    compute_bin_begin_return(record, compute->options.node, op->vmid, arena);
    atl_txn_init(&txn);
    atl_bin_put(&txn, &entry);
    atl_txn_send_as(compute->bus, atl_txn_author_of(request), &txn, 0, on_volume_claimed, op);
    return ATL_OK;
}
