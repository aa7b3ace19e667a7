/* The backup jobs and fleets that name a guest; see purge.h. */
#include "guest/purge.h"

#include "atoll/backup/v1/purge.msg.h"
#include "pure/config/references.h"
#include "task/preview.h"
#include "task/undone.h"
#include "tree/txn.h"

static enum atl_code find_users(struct atl_task *task, const char *path, uint32_t vmid,
                                struct atl_arena *arena, struct atl_users *users)
{
    struct atl_bus *bus = NULL;
    struct atl_file file = {0};
    ATL_TRY(atl_task_bus(task, &bus, NULL));
    const enum atl_code code = atl_store_get_wait(bus, path, arena, &file, NULL);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    atl_users_add_file(users, atl_linked_file_read(path, file.bytes, file.size, arena), ATL_OBJECT_GUEST,
                       atl_arena_format(arena, "%" PRIu32, vmid));
    return ATL_OK;
}

enum atl_code compute_guest_check_fleets(struct atl_task *task, uint32_t vmid, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_users fleets = {0};
    const enum atl_code code = find_users(task, "fleets.cfg", vmid, &arena, &fleets);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "cannot read fleets.cfg");
    return atl_users_check(&fleets, ATL_OBJECT_GUEST, atl_arena_format(&arena, "%" PRIu32, vmid), err);
}

enum atl_code compute_guest_preview_jobs(struct atl_task *task, uint32_t vmid, bool purges,
                                         struct atl_error *err)
{
    struct atl_preview *preview = atl_task_preview(task);
    struct atl_users jobs = {0};
    struct atl_users replications = {0};
    enum atl_code code = find_users(task, "jobs.cfg", vmid, preview->arena, &jobs);
    if (code == ATL_OK)
        code = find_users(task, "replication.cfg", vmid, preview->arena, &replications);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "cannot read the jobs");
    if (jobs.count > 0)
        atl_preview_add(preview, ATL_PREVIEW_CHANGES,
                        (struct atl_preview_item){
                            .code = purges ? "leaves-job" : "stays-in-job", .vmid = vmid, .name = jobs.text});
    if (replications.count > 0)
        atl_preview_add(
            preview, ATL_PREVIEW_CHANGES,
            (struct atl_preview_item){.code = "replicas", .vmid = vmid, .name = replications.text});
    return ATL_OK;
}

void compute_guest_leave_jobs(struct atl_task *task, uint32_t vmid, bool purges)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_users jobs = {0};
    if (find_users(task, "jobs.cfg", vmid, &arena, &jobs) == ATL_OK && jobs.count == 0)
        return; /* most deletions need no call, and so do not depend on backup-agent */
    if (!purges && jobs.count > 0)
        atl_task_warn(task, "the id stays in %s, which will also select a later guest with this id",
                      jobs.text);
    if (!purges)
        return;

    auto request = pb_backup_forget_guest_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_backup_v1_JobPurge_ForgetGuest, .input = &request.base, .to_the_end = true};
    const ProtobufCMessage *reply = NULL;
    struct atl_error error = {0};
    request.vmid = vmid;
    if (atl_task_call_at(task, &call, &arena, &reply, &error) != ATL_OK)
        atl_task_warn_undone(task, "cannot remove the guest from the backup jobs: %s", error.text);
    else if (jobs.count > 0)
        atl_task_log(task, "removed the guest from %s; a job is deleted if it has no other guest", jobs.text);
}
