/* Reports this node's storage usage and tasks to the status view of config-store. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "atoll/store/v1/status.msg.h"
#include "storage.h"

/* A file system that refuses writes may still count a few blocks as free. */
constexpr int FULL_BELOW_BYTES = 1 << 20;

constexpr int RECENT_TASKS = 32;
constexpr atl_ns PUSH_PERIOD = 10 * ATL_SECOND;
constexpr atl_ns PUSH_SOON = 100 * ATL_MS;

struct recent_task {
    char upid[ATL_UPID_MAX];
    char status[ATL_TASK_EXIT_MAX];
    int64_t ended; /* 0: still running */
    bool is_warned;
};

struct storage_pusher {
    struct storage_agent *agent;
    struct atl_timer *timer;
    struct atl_timer *soon;
    struct atl_call *call;
    uint64_t epoch;
    uint64_t sequence;
    bool is_collecting;
    bool needs_push;
    struct recent_task tasks[RECENT_TASKS]; /* a ring */
    size_t task_next;
};

static void collect_status(struct storage_job *job)
{
    Atoll__Store__V1__PushRequest *push = job->extra;
    push->storage = atl_arena_array(&job->arena, Atoll__Store__V1__StorageStatus *, job->config.count + 1);
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const struct storage_driver *driver = NULL;
        struct storage_usage usage = {0};
        if (storage->disabled || !storage_is_on_node(storage, job->agent->node))
            continue;
        bool active = storage_driver_require(storage, &driver, NULL) == ATL_OK &&
                      driver->activate(storage, NULL) == ATL_OK &&
                      driver->read_usage(storage, &usage, NULL) == ATL_OK;
        auto status = pb_store_storage_status_new(&job->arena);
        status->storage = atl_arena_strdup(&job->arena, storage->id);
        status->plugintype = atl_arena_strdup(&job->arena, storage->type_name);
        status->content = atl_arena_strdup(&job->arena, storage->content_text);
        status->status = atl_arena_strdup(&job->arena, active ? "available" : "unknown");
        pb_store_storage_status_set_shared(status, storage->shared);
        pb_store_storage_status_set_disk(status, usage.used_bytes);
        pb_store_storage_status_set_maxdisk(status, usage.total_bytes);
        pb_store_storage_status_set_avail(status, usage.avail_bytes);
        pb_store_storage_status_set_full(status,
                                         usage.total_bytes > 0 && usage.avail_bytes < FULL_BELOW_BYTES);
        push->storage[push->n_storage++] = status;
    }
}

static void add_tasks(struct storage_pusher *pusher, struct atl_arena *arena,
                      Atoll__Store__V1__PushRequest *push)
{
    push->task = atl_arena_array(arena, Atoll__Store__V1__TaskStatus *, RECENT_TASKS);
    for (size_t i = 0; i < RECENT_TASKS; i++) {
        struct recent_task *recent = &pusher->tasks[i];
        if (recent->upid[0] == '\0')
            continue;
        auto task = pb_store_task_status_new(arena);
        task->upid = recent->upid;
        if (recent->ended != 0) {
            pb_store_task_status_set_endtime(task, recent->ended);
            task->status = recent->status;
            task->has_warned = task->warned = recent->is_warned;
        }
        push->task[push->n_task++] = task;
    }
}

static void add_warnings(struct storage_job *job, Atoll__Store__V1__PushRequest *push)
{
    struct atl_warnings found = {.arena = &job->arena, .file = "storage.cfg"};
    storage_config_check(&job->config, &found);
    push->warning = atl_arena_array(&job->arena, Atoll__Store__V1__FileWarning *, found.count + 1);
    for (size_t i = 0; i < found.count; i++) {
        auto warning = pb_store_file_warning_new(&job->arena);
        warning->text = atl_arena_strdup(&job->arena, found.items[i].text);
        warning->acl_path = atl_arena_strdup(&job->arena, "/storage");
        warning->privilege = atl_arena_strdup(&job->arena, "Datastore.Audit");
        push->warning[push->n_warning++] = warning;
    }
}

static void on_push_reply(const struct atl_reply *reply, void *user)
{
    struct storage_pusher *pusher = user;
    (void)reply; /* the next push repeats everything */
    pusher->call = NULL;
    if (pusher->needs_push)
        storage_pusher_wake(pusher);
}

static void on_status_collected(struct storage_job *job)
{
    struct storage_pusher *pusher = job->agent->pusher;
    Atoll__Store__V1__PushRequest *push = job->extra;
    pusher->is_collecting = false;
    if (job->code == ATL_OK && pusher->call == NULL) {
        add_tasks(pusher, &job->arena, push);
        add_warnings(job, push);
        push->sequence = ++pusher->sequence;
        struct atl_call_options options = {.deadline = 5 * ATL_SECOND};
        pusher->call = atl_bus_call(job->agent->bus, &atl_rpc_store_v1_Status_Push, &push->base, &options,
                                    on_push_reply, pusher);
    }
    storage_job_free(job);
}

static void push_now(void *user)
{
    struct storage_pusher *pusher = user;
    if (pusher->is_collecting || pusher->call != NULL) {
        pusher->needs_push = true;
        return;
    }
    if (!atl_tree_cache_ready(pusher->agent->tree_cache))
        return;
    struct storage_job *job = storage_job_new(pusher->agent, NULL, NULL, NULL);
    if (job == NULL)
        return;
    auto push = pb_store_push_request_new(&job->arena);
    push->node = atl_arena_strdup(&job->arena, pusher->agent->node);
    push->epoch = pusher->epoch;
    pb_store_push_request_set_full(push, true);
    job->extra = push;
    job->finish = on_status_collected;
    pusher->is_collecting = true;
    pusher->needs_push = false;
    storage_job_submit(job, collect_status);
}

static void push_soon(void *user)
{
    struct storage_pusher *pusher = user;
    pusher->soon = NULL;
    push_now(pusher);
}

void storage_pusher_wake(struct storage_pusher *pusher)
{
    if (pusher != NULL && pusher->soon == NULL)
        pusher->soon = atl_loop_timer(pusher->agent->loop, PUSH_SOON, 0, push_soon, pusher);
}

void storage_pusher_task(struct storage_pusher *pusher, const struct atl_task_info *info)
{
    struct recent_task *recent = NULL;
    for (size_t i = 0; i < RECENT_TASKS && recent == NULL; i++) {
        if (strcmp(pusher->tasks[i].upid, info->upid) == 0)
            recent = &pusher->tasks[i];
    }
    if (recent == NULL) {
        recent = &pusher->tasks[pusher->task_next];
        pusher->task_next = (pusher->task_next + 1) % RECENT_TASKS;
    }
    (void)atl_copy(recent->upid, sizeof recent->upid, info->upid);
    (void)atl_copy(recent->status, sizeof recent->status, info->exit);
    recent->is_warned = info->outcome == ATL_OUTCOME_WARNINGS;
    recent->ended = info->state == ATL_TASK_STOPPED ? info->ended : 0;
    storage_pusher_wake(pusher);
}

struct storage_pusher *storage_pusher_new(struct storage_agent *agent)
{
    struct storage_pusher *pusher = atl_new0(struct storage_pusher);
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
    pusher->agent = agent;
    pusher->epoch = (uint64_t)now.tv_sec * 1000000000U + (uint64_t)now.tv_nsec;
    pusher->timer = atl_loop_timer(agent->loop, PUSH_PERIOD, PUSH_PERIOD, push_now, pusher);
    return pusher;
}

void storage_pusher_free(struct storage_pusher **pusher)
{
    if (*pusher == NULL)
        return;
    atl_timer_free((*pusher)->timer);
    atl_timer_free((*pusher)->soon);
    if ((*pusher)->call != NULL)
        atl_call_cancel((*pusher)->call);
    free(*pusher);
    *pusher = NULL;
}
