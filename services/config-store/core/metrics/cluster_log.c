/* Derives the cluster log from the tasks in the status view. */
#include "core/metrics/cluster_log.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/metrics/v1/metrics.msg.h"
#include "pure/base/fnv.h"
#include "pure/base/upid.h"

constexpr int PRIORITY_ERROR = 3;
constexpr int PRIORITY_WARNING = 4;
constexpr int PRIORITY_INFO = 6;

static Atoll__Metrics__V1__LogRow *new_entry(const struct config_task_row *task, bool end,
                                             struct atl_arena *arena)
{
    auto row = pb_metrics_log_row_new(arena);
    const char *status = task->row.status ?: "unknown";
    int64_t priority = PRIORITY_INFO;
    const enum atl_outcome outcome = task->row.warned ? ATL_OUTCOME_WARNINGS : atl_outcome_from_text(status);
    if (end && outcome != ATL_OUTCOME_OK)
        priority = outcome == ATL_OUTCOME_WARNINGS ? PRIORITY_WARNING : PRIORITY_ERROR;
    row->id = atl_arena_format(arena, "%s%d", task->row.upid, end);
    row->msg = end ? atl_arena_format(arena, "end task %s %s", task->row.upid, status)
                   : atl_arena_format(arena, "starting task %s", task->row.upid);
    pb_metrics_log_row_set_time(row, end ? task->row.endtime : task->row.starttime);
    pb_metrics_log_row_set_node(row, task->row.node);
    pb_metrics_log_row_set_user(row, task->owner);
    pb_metrics_log_row_set_pri(row, priority);
    pb_metrics_log_row_set_tag(row, "task");
    pb_metrics_log_row_set_pid(row, task->row.pid);
    pb_metrics_log_row_set_uid(row, atl_fnv32(ATL_FNV32_INIT, row->id, strlen(row->id)) & INT32_MAX);
    return row;
}

/* Within a second, the id puts the end of a task above its start. */
static int compare_entries(const void *a, const void *b)
{
    const Atoll__Metrics__V1__LogRow *left = *(Atoll__Metrics__V1__LogRow *const *)a;
    const Atoll__Metrics__V1__LogRow *right = *(Atoll__Metrics__V1__LogRow *const *)b;
    if (left->time != right->time)
        return left->time < right->time ? 1 : -1;
    return strcmp(right->id, left->id);
}

Atoll__Metrics__V1__GetLogReply *config_cluster_log_build(const struct config_status *status,
                                                          const char *owner, size_t max,
                                                          struct atl_arena *arena)
{
    auto reply = pb_metrics_get_log_reply_new(arena);
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(status, &count);
    reply->entry = atl_arena_array(arena, Atoll__Metrics__V1__LogRow *, 2 * count + 1);
    for (size_t i = 0; i < count; i++) {
        if (owner != NULL && !atl_upid_owned_by(tasks[i]->owner, owner))
            continue;
        reply->entry[reply->n_entry++] = new_entry(tasks[i], false, arena);
        if (tasks[i]->row.has_endtime)
            reply->entry[reply->n_entry++] = new_entry(tasks[i], true, arena);
    }
    qsort(reply->entry, reply->n_entry, sizeof(Atoll__Metrics__V1__LogRow *), compare_entries);
    if (reply->n_entry > max)
        reply->n_entry = max;
    return reply;
}
