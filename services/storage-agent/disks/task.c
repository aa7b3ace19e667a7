/* The tasks that change disks, and their previews. */
#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/storage.msg.h"
#include "disks/disks.h"
#include "io/wait.h"
#include "pure/base/foreign.h"
#include "task/preview.h"
#include "worker/worker.h"

constexpr atl_ns POLL_PERIOD = 2 * ATL_SECOND;

static void log_disk(struct atl_task *task, const Atoll__Disk__V1__Disk *disk)
{
    atl_task_log(task, "%s: %s, %" PRIu64 " MiB, %s", disk->devpath, disk->by_id_link ?: "no stable id",
                 disk->size >> 20, disk->n_contents > 0 ? "with:" : "empty");
    for (size_t i = 0; i < disk->n_contents; i++)
        atl_task_log(task, "  %s", disk->contents[i]);
}

static enum atl_code stop_following(struct atl_task *task, Atoll__Disk__V1__Job *job, struct atl_arena *arena,
                                    struct atl_error *err)
{
    Atoll__Disk__V1__Report *report = NULL;
    if (strcmp(atl_task_parts(task)->type, "zfsscrub") != 0)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped; ZFS completes its work");
    pb_disk_job_set_action(job, "stop-scrub");
    ATL_TRY(atl_worker_send_disks(storage_process_run_dir(), job, arena, &report, err));
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the scrub was stopped");
}

static enum atl_code judge_pool(struct atl_task *task, const Atoll__Disk__V1__PoolStatus *pool,
                                struct atl_error *err)
{
    if (pool->scan != NULL)
        atl_task_log(task, "%s", pool->scan);
    if (!atl_foreign_says(pool->errors, ATL_ZFS_DATA_IS_INTACT))
        return atl_fail(err, ATL_E_IO, NULL, "pool '%s' has damaged data: %s", pool->name, pool->errors);
    for (size_t i = 0; i < pool->n_members; i++) {
        const Atoll__Disk__V1__Member *member = pool->members[i];
        if (member->leaf && (member->read != 0 || member->write != 0 || member->cksum != 0))
            atl_task_warn(task, "%s has had errors", member->name);
    }
    if (strcmp(pool->state, "ONLINE") != 0)
        atl_task_warn(task, "the pool is %s", pool->state);
    return ATL_OK;
}

/* ZFS starts a resilver and detaches the old disk a moment later, so the pool must be idle twice. */
static enum atl_code follow_pool(struct atl_task *task, const char *name, struct atl_error *err)
{
    for (unsigned int idle = 0;;) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        auto job = pb_disk_job();
        Atoll__Disk__V1__Report *report = NULL;
        pb_disk_job_set_action(&job, "pool");
        pb_disk_job_set_name(&job, name);
        (void)atl_wait_sleep(POLL_PERIOD, NULL);
        if (atl_task_stopped(task))
            return stop_following(task, &job, &arena, err);
        ATL_TRY(atl_worker_send_disks(storage_process_run_dir(), &job, &arena, &report, err));
        if (report->pool == NULL)
            return ATL_OK;
        idle = report->pool->has_progress ? 0 : idle + 1;
        if (idle == 2)
            return judge_pool(task, report->pool, err);
        if (idle == 0)
            atl_task_progress(task, report->pool->progress, "%.0f %%", report->pool->progress * 100);
    }
}

static enum atl_code change_storage(struct atl_task *task, const Atoll__Disk__V1__Work *work,
                                    struct atl_arena *arena, struct atl_error *err)
{
    struct atl_task_call call = {.to_the_end = true};
    struct atl_error cause = {0};
    const ProtobufCMessage *output = NULL;
    if (work->create != NULL)
        call = (struct atl_task_call){&atl_rpc_storage_v1_Storage_Create, &work->create->base,
                                      .to_the_end = true};
    else if (work->update != NULL)
        call = (struct atl_task_call){&atl_rpc_storage_v1_Storage_Update, &work->update->base,
                                      .to_the_end = true};
    else if (work->remove != NULL)
        call = (struct atl_task_call){&atl_rpc_storage_v1_Storage_Delete, &work->remove->base,
                                      .to_the_end = true};
    call.patience = ATL_MINUTE;
    if (call.rpc == NULL || atl_task_call_at(task, &call, arena, &output, &cause) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, cause.code, NULL, "the disks were changed, but storage '%s' was not: %s",
                    work->job->name, cause.text);
}

/* The disks must stay as they are if a job still names their storage. */
static enum atl_code check_removal(struct atl_task *task, const Atoll__Storage__V1__DeleteRequest *removal,
                                   struct atl_arena *arena, struct atl_error *err)
{
    Atoll__Storage__V1__DeleteRequest request = *removal;
    const struct atl_task_call call = {.rpc = &atl_rpc_storage_v1_Storage_Delete, .input = &request.base};
    const ProtobufCMessage *output = NULL;
    pb_storage_delete_request_set_dry_run(&request, true);
    return atl_task_call_at(task, &call, arena, &output, err);
}

enum atl_code storage_disks_task(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Disk__V1__Work *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__disk__v1__work, &work, err));
    Atoll__Disk__V1__Report *report = NULL;
    const bool scrubs = strcmp(work->job->action, "zfsscrub") == 0;
    storage_process_set_folders(atl_task_run_dir(task), atl_task_state_dir(task));
    if (work->remove != NULL)
        ATL_TRY(check_removal(task, work->remove, &arena, err));
    for (size_t i = 0; i < work->n_disks; i++)
        log_disk(task, work->disks[i]);
    ATL_TRY(atl_worker_send_disks(storage_process_run_dir(), work->job, &arena, &report, err));
    if (report->warning != NULL)
        atl_task_warn(task, "%s", report->warning);
    return scrubs || work->job->member != NULL ? follow_pool(task, work->job->name, err)
                                               : change_storage(task, work, &arena, err);
}

enum atl_code storage_disks_preview(struct atl_task *task, struct atl_error *err)
{
    struct atl_preview *preview = atl_task_preview(task);
    const Atoll__Disk__V1__Work *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__disk__v1__work, &work, err));
    if (work->remove != NULL)
        ATL_TRY(check_removal(task, work->remove, preview->arena, err));
    storage_disks_describe(work, preview);
    return ATL_OK;
}
