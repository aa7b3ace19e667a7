/* The service GuestBackups, which backup-agent calls. */
#include <string.h>

#include "atoll/backup/v1/guest.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/backup.h"
#include "guest/guest.h"
#include "task/request.h"

void compute_backup_task_reply(struct compute_agent *compute, struct atl_request *request, const char *type,
                               uint32_t vmid, const char *user, const ProtobufCMessage *spec)
{
    const char *id = vmid != 0 ? atl_arena_format(atl_request_arena(request), "%" PRIu32, vmid) : "";
    atl_task_reply(compute->tasks, request,
                   (struct atl_task_start){.type = type, .id = id, .user = user, .spec = spec});
}

static void handle_start(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Backup__V1__GuestBackup *backup = (const void *)input;
    struct compute_agent *compute = user;
    struct atl_error error = {0};
    if (compute_guest_file(compute, &compute_ct_kind, backup->vmid) != NULL)
        compute_ct_backup_start(compute, request, backup);
    else if (compute_guest_require_file(compute, &compute_vm_kind, backup->vmid, &error) != NULL)
        compute_vm_backup_start(compute, request, backup);
    else
        atl_request_fail(request, &error, NULL);
}

static void handle_run_hook(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Backup__V1__HookRequest *hook = (const void *)input;
    compute_backup_task_reply(user, request, "backuphook", 0, hook->user, input);
}

static enum atl_code stop_task(struct compute_agent *compute, const char *upid, struct atl_error *err)
{
    struct atl_task_info info = {0};
    ATL_TRY(atl_task_status(compute->reader, upid != NULL ? upid : "", &info, err));
    if (strstr(info.parts.type, "backup") == NULL)
        return atl_fail(err, ATL_E_DENIED, "upid", "the task is not part of a backup");
    return atl_task_stop(compute->reader, upid, err);
}

static void handle_stop(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct atl_error error = {0};
    Atoll__Task__V1__Nothing reply = pb_task_nothing();
    if (stop_task(user, ((const Atoll__Task__V1__TaskRef *)input)->upid, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    else
        atl_request_reply(request, &reply.base);
}

static enum atl_code open_module(struct compute_agent *compute, void **ret_self, struct atl_error *err)
{
    static const struct atl_handler handlers[] = {
        {"Start", handle_start}, {"RunHook", handle_run_hook}, {"Stop", handle_stop}};
    (void)err;
    *ret_self = compute;
    atl_bus_serve(compute->bus, &atl_svc_backup_v1_GuestBackups, handlers, ATL_COUNT(handlers), compute);
    return ATL_OK;
}

static const struct atl_task_type tasks[] = {{"backuphook", compute_backup_hook_task}};

const struct compute_module compute_backup_module = {
    .name = "backup", .open = open_module, .tasks = tasks, .task_count = ATL_COUNT(tasks)};
