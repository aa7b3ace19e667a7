/* Starts the scheduled scrubs of ZFS pools. */
#include <unistd.h>

#include "disks/disks.h"
#include "io/log.h"
#include "io/random.h"

static void find_due_pools(struct storage_job *job)
{
    auto request = pb_disk_job();
    Atoll__Disk__V1__Report *report = NULL;
    pb_disk_job_set_action(&request, "scrub-due");
    job->code = atl_worker_send_disks(storage_process_run_dir(), &request, &job->arena, &report, &job->err);
    job->extra = report;
}

static void start_tasks(struct storage_job *job)
{
    const Atoll__Disk__V1__Report *report = job->extra;
    for (size_t i = 0; job->code == ATL_OK && i < report->n_pools; i++) {
        auto work = pb_disk_work();
        uint8_t id[ATL_REQUEST_ID_SIZE];
        char upid[ATL_UPID_MAX];
        atl_random_bytes_or_abort(id, sizeof id);
        work.job = pb_disk_job_new(&job->arena);
        work.job->name = report->pools[i]->name;
        pb_disk_job_set_action(work.job, "zfsscrub");
        const struct atl_task_start start = {.type = "zfsscrub",
                                             .id = work.job->name,
                                             .user = "root@pam",
                                             .spec = &work.base,
                                             .request_id = id};
        if (atl_task_start(job->agent->tasks, &start, upid, &job->err) != ATL_OK)
            atl_log(ATL_WARNING, "scrub-failed", "cannot scrub pool '%s': %s", work.job->name, job->err.text);
    }
    storage_job_free(job);
}

void storage_disks_start_scrubs(void *agent)
{
    struct storage_job *job =
        access("/sys/module/zfs", F_OK) == 0 ? storage_job_new(agent, NULL, NULL, NULL) : NULL;
    if (job == NULL)
        return;
    job->finish = start_tasks;
    job->pool = job->agent->fetch_pool;
    storage_job_submit(job, find_due_pools);
}
