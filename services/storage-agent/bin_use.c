/* Gives jobs and tasks their view of the bin; see bin_use.h. */
#include "bin_use.h"

#include "volumes/bin.h"

struct atl_list storage_job_hidden_backups(struct storage_job *job)
{
    struct atl_list hidden = atl_bin_list_backups(storage_bin_keeper_entries(job->agent->bin_keeper),
                                                  job->storage->id, job->agent->node, &job->arena);
    for (size_t i = 0; i < hidden.count; i++)
        hidden.items[i] = atl_arena_strdup(&job->arena, hidden.items[i]);
    return hidden;
}

struct storage_bin_deletion storage_task_deletion(struct atl_task *task, const struct storage_target *target,
                                                  uint32_t days)
{
    return (struct storage_bin_deletion){
        .storage = target->storage, .driver = target->driver, .days = days, .task = atl_task_upid(task)};
}
