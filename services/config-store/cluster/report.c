/* Pushes config-store's own tasks into the status view, as the agents do for theirs. */
#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/status.msg.h"
#include "cluster/internal.h"
#include "view/status_relay.h"
#include "view/view.h"

constexpr atl_ns EVERY = 10 * ATL_SECOND; /* repeated for nodes that start later */
constexpr int TASKS_MAX = 16;

struct entry {
    char upid[ATL_UPID_MAX];
    char status[ATL_TASK_EXIT_MAX];
    int64_t ended; /* 0: still running */
    bool is_warned;
};

struct config_report {
    struct config_service *config;
    struct atl_timer *timer;
    uint64_t epoch;
    uint64_t sequence;
    struct entry tasks[TASKS_MAX]; /* the newest last */
    size_t count;
};

static void push_tasks(struct config_report *report)
{
    static const char source[] = "config-store";
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    struct config_service *config = report->config;
    auto request = pb_store_push_request();
    request.node = atl_arena_strdup(&arena, config->program->node);
    request.epoch = report->epoch;
    request.sequence = ++report->sequence;
    pb_store_push_request_set_full(&request, true);
    pb_store_push_request_set_source(&request, source);
    request.task = atl_arena_array(&arena, Atoll__Store__V1__TaskStatus *, report->count + 1);
    for (size_t i = 0; i < report->count; i++) {
        auto task = pb_store_task_status_new(&arena);
        task->upid = report->tasks[i].upid;
        task->has_endtime = report->tasks[i].ended > 0;
        task->endtime = report->tasks[i].ended;
        task->status = task->has_endtime ? report->tasks[i].status : NULL;
        task->has_warned = task->warned = report->tasks[i].is_warned;
        request.task[request.n_task++] = task;
    }
    (void)config_status_push(config_view_status(config->view), source, &request, atl_loop_now(config->loop));
    /* every push is full, so gaps do not matter */
    (void)config_status_relay_send(config->status_relay, source, &request);
}

static void on_timer(void *user)
{
    struct config_report *report = user;
    if (report->count > 0)
        push_tasks(report);
}

void config_report_task(struct config_report *report, const struct atl_task_info *info)
{
    size_t at = 0;
    while (at < report->count && strcmp(report->tasks[at].upid, info->upid) != 0)
        at++;
    if (at == TASKS_MAX) { /* evict the oldest; the spool still has it */
        memmove(report->tasks, report->tasks + 1, sizeof report->tasks - sizeof report->tasks[0]);
        at = --report->count;
    }
    struct entry *entry = &report->tasks[at];
    (void)atl_copy(entry->upid, sizeof entry->upid, info->upid);
    (void)atl_copy(entry->status, sizeof entry->status, info->exit);
    entry->is_warned = info->outcome == ATL_OUTCOME_WARNINGS;
    entry->ended =
        info->state == ATL_TASK_STOPPED ? (info->ended > 0 ? info->ended : atl_clock_wall_seconds()) : 0;
    if (at == report->count)
        report->count++;
    push_tasks(report);
}

struct config_report *config_report_new(struct config_service *config)
{
    struct config_report *report = atl_new0(struct config_report);
    report->config = config;
    report->epoch =
        (uint64_t)atl_clock_wall_seconds() * 1000 + (uint64_t)(atl_clock_monotonic() / ATL_MS % 1000);
    report->timer = atl_loop_timer(config->loop, EVERY, EVERY, on_timer, report);
    return report;
}

void config_report_free(struct config_report **pointer)
{
    struct config_report *report = *pointer;
    *pointer = NULL;
    if (report == NULL)
        return;
    atl_timer_free(report->timer);
    free(report);
}
