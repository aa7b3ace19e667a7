/* The last tasks of all nodes, from their UPIDs. */
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "core/view/status_internal.h"
#include "pure/base/array.h"
#include "pure/base/upid.h"

constexpr int UPID_PARTS = 9;
constexpr int UPID_MAX = 512;

static void free_task(struct config_task_row *task)
{
    char *const texts[] = {task->row.upid, task->row.node,   task->row.type,    task->row.id,
                           task->row.user, task->row.status, task->row.tokenid, task->owner};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        free(texts[i]);
    free(task);
}

void config_status_free_tasks(struct config_status *status)
{
    for (size_t i = 0; i < status->task_count; i++)
        free_task(status->tasks[i]);
    status->task_count = 0;
}

static bool hex_value(const char *text, int64_t *ret_value)
{
    char *end = NULL;
    *ret_value = (int64_t)strtoull(text, &end, 16);
    return text[0] != '\0' && *end == '\0';
}

/* "UPID:node:pid:pstart:start:type:id:user:" */
static struct config_task_row *read_upid(const char *upid)
{
    if (strlen(upid) > UPID_MAX)
        return NULL;
    char *copy ATL_FREE_AT_EXIT = atl_strdup(upid);
    char *parts[UPID_PARTS];
    size_t count = 0;
    for (char *rest = copy; rest != NULL && count < UPID_PARTS;)
        parts[count++] = strsep(&rest, ":");
    int64_t pid;
    int64_t pstart;
    int64_t start;
    if (count != UPID_PARTS || strcmp(parts[0], "UPID") != 0 || !hex_value(parts[2], &pid) ||
        !hex_value(parts[3], &pstart) || !hex_value(parts[4], &start))
        return NULL;
    struct config_task_row *task = atl_new0(struct config_task_row);
    task->row = pb_cluster_tasks_row();
    task->row.upid = atl_strdup(upid);
    task->row.node = atl_strdup(parts[1]);
    task->row.type = atl_strdup(parts[5]);
    task->row.id = atl_strdup(parts[6]);
    const char *token = atl_upid_token(parts[7]);
    task->owner = atl_strdup(parts[7]);
    task->row.user = atl_strndup(parts[7], token != NULL ? (size_t)(token - parts[7] - 1) : strlen(parts[7]));
    task->row.tokenid = token != NULL ? atl_strdup(token) : NULL;
    pb_cluster_tasks_row_set_pid(&task->row, pid & INT32_MAX); /* the id in a stored task may exceed it */
    pb_cluster_tasks_row_set_pstart(&task->row, pstart);
    pb_cluster_tasks_row_set_starttime(&task->row, start);
    return task;
}

static struct config_task_row *find_task(const struct config_status *status, const char *upid)
{
    return ATL_FIND_POINTER(status->tasks, status->task_count, row.upid, upid);
}

/* Evicts the oldest finished task, or the oldest task if all are running. */
static void evict_task_if_full(struct config_status *status)
{
    if (status->task_count < CONFIG_TASKS_MAX)
        return;
    size_t at = status->task_count - 1;
    while (at > 0 && !status->tasks[at]->row.has_endtime)
        at--;
    if (!status->tasks[at]->row.has_endtime)
        at = status->task_count - 1;
    free_task(status->tasks[at]);
    memmove(&status->tasks[at], &status->tasks[at + 1],
            (status->task_count - at - 1) * sizeof status->tasks[0]);
    status->task_count--;
}

void config_status_update_task(struct config_status *status, const Atoll__Store__V1__TaskStatus *from)
{
    struct config_task_row *task = find_task(status, from->upid);
    if (task == NULL) {
        task = read_upid(from->upid);
        if (task == NULL)
            return;
        evict_task_if_full(status);
        size_t at = status->task_count++;
        for (; at > 0 && status->tasks[at - 1]->row.starttime < task->row.starttime; at--)
            status->tasks[at] = status->tasks[at - 1];
        status->tasks[at] = task;
    }
    task->row.has_endtime = from->has_endtime;
    task->row.endtime = from->endtime;
    pb_cluster_tasks_row_set_saved(&task->row, from->has_endtime ? "1" : "0");
    task->row.has_warned = task->row.warned = from->warned;
    free(task->row.status);
    task->row.status = from->status != NULL ? atl_strdup(from->status) : NULL;
}
