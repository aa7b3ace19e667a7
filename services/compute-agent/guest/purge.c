/* Removes a deleted guest from the backup jobs; see purge.h. */
#include "guest/purge.h"

#include <string.h>

#include "atoll/backup/v1/purge.msg.h"
#include "tree/txn.h"

/* Most deletions need no call, and so do not depend on backup-agent. */
static bool may_be_named(struct atl_task *task, uint32_t vmid, struct atl_arena *arena)
{
    const char *id = atl_arena_format(arena, "%" PRIu32, vmid);
    struct atl_bus *bus = NULL;
    struct atl_file file = {0};
    enum atl_code code = atl_task_bus(task, &bus, NULL);
    if (code == ATL_OK)
        code = atl_store_get_wait(bus, "jobs.cfg", arena, &file, NULL);
    if (code != ATL_OK)
        return code != ATL_E_ABSENT;
    return file.size > 0 && memmem(file.bytes, file.size, id, strlen(id)) != NULL;
}

void compute_guest_purge_jobs(struct atl_task *task, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Backup__V1__ForgetGuestRequest request = pb_backup_forget_guest_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_backup_v1_JobPurge_ForgetGuest, .input = &request.base, .to_the_end = true};
    const ProtobufCMessage *reply = NULL;
    struct atl_error error = {0};
    request.vmid = vmid;
    if (may_be_named(task, vmid, &arena) && atl_task_call_at(task, &call, &arena, &reply, &error) != ATL_OK)
        atl_task_warn(task, "cannot remove the guest from the backup jobs: %s", error.text);
}
