/* The service GuestBackups, which backup-agent calls. */
#include <string.h>

#include "atoll/backup/v1/guest.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/backup.h"
#include "bus/handlers.h"
#include "guest/guest.h"
#include "pure/base/text.h"
#include "task/request.h"

void compute_backup_task_reply(struct compute_agent *compute, struct atl_request *request, const char *type,
                               uint32_t vmid, const char *user, const ProtobufCMessage *spec)
{
    const char *id = vmid != 0 ? atl_arena_format(atl_request_arena(request), "%" PRIu32, vmid) : "";
    atl_task_reply(compute->tasks, request,
                   (struct atl_task_start){.type = type, .id = id, .user = user, .spec = spec});
}

static bool has_other_backup(const struct compute_agent *compute, struct atl_request *request, uint32_t vmid)
{
    size_t count = 0;
    const struct atl_task_info *tasks =
        compute_guest_active_tasks(compute, vmid, atl_request_arena(request), &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_ends(tasks[i].parts.type, "backup"))
            return !atl_task_known(compute->tasks, atl_request_id(request));
    return false;
}

static enum atl_code handle_start(struct compute_agent *compute, struct atl_request *request,
                                  const Atoll__Backup__V1__GuestBackup *backup, struct atl_error *err)
{
    if (has_other_backup(compute, request, backup->vmid))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "another backup of the guest is running");
    if (compute_guest_file(compute, &compute_ct_kind, backup->vmid) != NULL)
        compute_ct_backup_start(compute, request, backup);
    else if (compute_guest_require_file(compute, &compute_vm_kind, backup->vmid, err) != NULL)
        compute_vm_backup_start(compute, request, backup);
    else
        return err->code;
    return ATL_OK;
}

static void handle_run_hook(struct compute_agent *compute, struct atl_request *request,
                            const Atoll__Backup__V1__HookRequest *hook)
{
    compute_backup_task_reply(compute, request, "backuphook", 0, hook->user, &hook->base);
}

static enum atl_code stop_task(struct compute_agent *compute, const char *upid, struct atl_error *err)
{
    struct atl_task_info info = {0};
    ATL_TRY(atl_task_status(compute->reader, upid ?: "", &info, err));
    if (strstr(info.parts.type, "backup") == NULL)
        return atl_fail(err, ATL_E_DENIED, "upid", "the task is not part of a backup");
    return atl_task_stop(compute->reader, upid, err);
}

static enum atl_code handle_stop(struct compute_agent *compute, struct atl_request *request,
                                 const Atoll__Task__V1__TaskRef *in, struct atl_error *err)
{
    auto reply = pb_task_nothing();
    ATL_TRY(stop_task(compute, in->upid, err));
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(backup_v1_GuestBackups, struct compute_agent, .Start_try = handle_start,
             .RunHook = handle_run_hook, .Stop_try = handle_stop);

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    *ret_self = compute;
    ATL_SERVE(compute->bus, backup_v1_GuestBackups, compute);
    return ATL_OK;
}

static const struct atl_task_type tasks[] = {{"backuphook", compute_backup_hook_task}};

const struct compute_module compute_backup_module = {
    .name = "backup", .open = open_module, .tasks = tasks, .task_count = ATL_COUNT(tasks)};
