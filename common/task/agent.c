/* The agent's side of tasks: starts, queues, adopts and finishes them. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "io/lock.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/workers.h"
#include "task/history.h"
#include "task/preview.h"
#include "task/spare.h"
#include "task/spool.h"
#include "task/standby.h"
#include "task/unlisted.h"

constexpr int KEPT_MAX = 1000;
constexpr int RUNNING_DEFAULT = 8;
constexpr int QUEUE_DEFAULT = 256;
constexpr int LANES_MAX = 12;
constexpr int FULL_QUEUES_MAX = 4;
constexpr int KEPT_FOR = 7 * 24 * 3600; /* seconds */
constexpr atl_ns RECHECK_DELAY = 50 * ATL_MS;

struct lane {
    const char *const *types;
    unsigned int running_max;
    unsigned int running;
    unsigned int queued;
};

struct task {
    struct task *next; /* oldest first */
    struct atl_tasks *tasks;
    struct lane *lane;
    struct atl_upid parts;
    char upid[ATL_UPID_MAX];
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    enum atl_task_state state;
    struct atl_process *process;   /* our own child */
    struct atl_watch *watch;       /* watches the pidfd of an adopted worker */
    struct atl_timer *check_timer; /* polls an adopted worker that has not written its pid yet */
    int pid_fd;
    bool spare; /* its folder is in the spare spool */
};

struct atl_tasks {
    struct atl_loop *loop;
    char *service;
    char *node;
    char *run_dir;
    char *state_dir;
    char *dir;                    /* STATE/tasks/SERVICE */
    struct lane lanes[LANES_MAX]; /* the first takes the types that no other lane names */
    size_t lane_count;
    unsigned int queue_max;
    atl_task_change_fn *on_change;
    void *user;
    const char *(*program)(const char *type, void *user);
    const struct atl_worker *const *workers;
    const char *launcher;
    const char *const *urgent_types;
    bool (*is_session)(const char *type);
    bool shares_lanes;
    const char *const *delegating_types;
    const struct atl_message *const *secret_specs;
    struct atl_history *history;
    struct atl_standby *standby; /* may be NULL */
    struct task *first;
    struct task *last;
    size_t count;
    bool unlisted; /* see unlisted.h */
    bool closing;
};

static void start_queued(struct atl_tasks *tasks);

static bool is_session(const struct atl_tasks *tasks, const char *type)
{
    return tasks->is_session != NULL && tasks->is_session(type);
}

static bool has_type(const char *const *types, const char *type)
{
    for (const char *const *at = types; at != NULL && *at != NULL; at++)
        if (strcmp(*at, type) == 0)
            return true;
    return false;
}

static struct lane *find_lane(struct atl_tasks *tasks, const char *type)
{
    for (size_t i = 1; i < tasks->lane_count; i++)
        if (has_type(tasks->lanes[i].types, type))
            return &tasks->lanes[i];
    return &tasks->lanes[0];
}

/* How much of running_max the task uses. */
static unsigned int slots_of(const struct task *task)
{
    return is_session(task->tasks, task->parts.type) ? 0 : 1;
}

static void spool_dir(const struct atl_tasks *tasks, bool spare, const char *upid, char dir[PATH_MAX])
{
    /* checked to fit at open */
    (void)snprintf(dir, PATH_MAX, "%s/%s%s", tasks->dir, spare ? ATL_SPARE "/" : "", upid);
}

static void task_dir(const struct task *task, char dir[PATH_MAX])
{
    spool_dir(task->tasks, task->spare, task->upid, dir);
}

static void read_info(const struct task *task, char dir[PATH_MAX], struct atl_task_info *ret_info)
{
    *ret_info = (struct atl_task_info){.parts = task->parts};
    task_dir(task, dir);
    (void)atl_copy(ret_info->upid, sizeof ret_info->upid, task->upid);
    atl_spool_status_read(dir, ret_info);
}

static void notify_change(const struct task *task)
{
    if (task->tasks->on_change == NULL || task->tasks->closing)
        return;
    char dir[PATH_MAX];
    struct atl_task_info info;
    read_info(task, dir, &info);
    info.state = task->state;
    task->tasks->on_change(&info, task->tasks->user);
}

/* --- retention --- */

static void free_task(struct task *task)
{
    atl_watch_free(task->watch);
    atl_timer_free(task->check_timer);
    if (task->pid_fd >= 0)
        (void)close(task->pid_fd);
    free(task);
}

/* Moves an ended task to the history. While the disk is full it stays, up to twice the usual number. */
static bool move_to_history(const struct task *task)
{
    char dir[PATH_MAX];
    struct atl_task_info info;
    read_info(task, dir, &info);
    if (!task->tasks->unlisted && !atl_history_add(task->tasks->history, dir, &info) &&
        task->tasks->count <= (size_t)2 * KEPT_MAX)
        return false;
    atl_spool_remove(dir);
    return true;
}

/* An unlisted spool keeps only the newest task of each type and id. */
static bool is_superseded(const struct task *task)
{
    for (const struct task *newer = task->next; task->tasks->unlisted && newer != NULL; newer = newer->next)
        if (strcmp(newer->parts.type, task->parts.type) == 0 && strcmp(newer->parts.id, task->parts.id) == 0)
            return true;
    return false;
}

/* The oldest ended tasks leave the spool when there are too many, or when they are too old. */
static void purge_old_tasks(struct atl_tasks *tasks)
{
    int64_t now = atl_clock_wall_seconds();
    struct task **link = &tasks->first;
    bool has_space = true;
    tasks->last = NULL;
    while (*link != NULL) {
        struct task *task = *link;
        bool old = tasks->count > KEPT_MAX || now - (int64_t)task->parts.start > KEPT_FOR;
        bool due = task->state == ATL_TASK_STOPPED && (old || is_superseded(task));
        if (due && has_space)
            has_space = move_to_history(task);
        if (due && has_space) {
            *link = task->next;
            tasks->count--;
            free_task(task);
        } else {
            tasks->last = task;
            link = &task->next;
        }
    }
    atl_history_expire(tasks->history, now);
}

static struct task *add_task(struct atl_tasks *tasks, const struct atl_upid *parts, const char *upid)
{
    struct task *task = atl_new0(struct task);
    task->tasks = tasks;
    task->lane = find_lane(tasks, parts->type);
    task->parts = *parts;
    task->pid_fd = -1;
    (void)atl_copy(task->upid, sizeof task->upid, upid);
    if (tasks->last != NULL)
        tasks->last->next = task;
    else
        tasks->first = task;
    tasks->last = task;
    tasks->count++;
    return task;
}

/* --- finishing --- */

static void finish_task(struct task *task, enum atl_outcome outcome, const char *detail)
{
    struct atl_tasks *tasks = task->tasks;
    char dir[PATH_MAX];
    struct atl_task_info info = {0};
    task_dir(task, dir);
    atl_spool_status_read(dir, &info);
    if (info.state != ATL_TASK_STOPPED)
        atl_spool_finish(dir, &info, outcome, detail);
    atl_spool_erase_secrets(dir);
    task->state = ATL_TASK_STOPPED;
    notify_change(task);
    purge_old_tasks(tasks);
    atl_spare_refill(tasks->dir);
    start_queued(tasks);
}

static void on_process_end(const struct atl_process_end *end, void *user)
{
    struct task *task = user;
    char reason[160];
    task->process = NULL;
    task->lane->running -= slots_of(task);
    if (task->tasks->standby != NULL)
        atl_standby_note_end(task->tasks->standby);
    if (end->signal != 0)
        (void)snprintf(reason, sizeof reason, "worker was terminated by signal %d (%s)", end->signal,
                       strsignal(end->signal));
    else
        (void)snprintf(reason, sizeof reason, "worker exited with status %d without a result",
                       end->exit_status);
    finish_task(task, ATL_OUTCOME_INTERRUPTED, reason);
}

static void on_adopted_end(void *user, unsigned int)
{
    struct task *task = user;
    atl_watch_free(task->watch);
    task->watch = NULL;
    (void)close(task->pid_fd);
    task->pid_fd = -1;
    task->lane->running -= slots_of(task);
    finish_task(task, ATL_OUTCOME_INTERRUPTED, "worker died");
}

/* --- starting --- */

static int lock_spool(const char *dir)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s/lock", dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0640);
    if (fd >= 0 &&
        !atl_lock_block(fd, ATL_LOCK_EXCLUSIVE)) { /* only a reader can hold it, and only briefly */
        (void)close(fd);
        return -1;
    }
    return fd;
}

static const char own_program[] = "/proc/self/exe";

/* The last arguments are the program, and perhaps its launcher before it. */
#define WORKER_COMMAND(tasks, dir, ...)                                                                      \
    ((const char *const[]){__VA_ARGS__, "--task", dir, "--service", (tasks)->service, "--node",              \
                           (tasks)->node, "--run-dir", (tasks)->run_dir, "--state-dir", (tasks)->state_dir,  \
                           NULL})

struct atl_loop *atl_tasks_preview_argv(const struct atl_tasks *tasks, const char *type,
                                        const char *ret_argv[ATL_TASK_ARGV_MAX])
{
    const char *const *argv = WORKER_COMMAND(tasks, type, own_program);
    do
        *ret_argv++ = *argv;
    while (*argv++ != NULL);
    return tasks->loop;
}

static const char *program_of(const struct task *task)
{
    const struct atl_tasks *tasks = task->tasks;
    const char *program = NULL;
    struct atl_upid parts;
    if (tasks->program != NULL && atl_upid_from_text(task->upid, &parts, NULL) == ATL_OK)
        program = tasks->program(parts.type, tasks->user);
    return program ?: own_program;
}

static enum atl_code start_process(struct task *task, const char *dir, int lock, struct atl_error *err)
{
    const struct atl_tasks *tasks = task->tasks;
    const struct atl_worker *worker = atl_worker_of_task(tasks->workers, task->parts.type);
    ATL_FREE_AT_EXIT char *path = worker != NULL ? atl_process_sibling_dup(worker->program) : NULL;
    const char *program = path ?: program_of(task);
    if (tasks->standby != NULL && program == own_program)
        task->process = atl_standby_take(tasks->standby, dir, lock, on_process_end, task);
    if (task->process != NULL)
        return ATL_OK;
    const bool is_launched = worker != NULL && worker->has_own_user;
    if (is_launched)
        ATL_TRY(atl_spool_share(dir, err));
    const char *const *argv = WORKER_COMMAND(tasks, dir, tasks->launcher, program);
    const struct atl_process_options options = {
        .argv = is_launched ? argv : argv + 1, .pass = &lock, .pass_count = 1};
    return atl_process_start(tasks->loop, &options, on_process_end, task, &task->process, err);
}

/* The lock is taken before the worker exists and handed to it, so there is no moment in which a task that is
 * about to run looks dead. */
static void spawn_worker(struct task *task)
{
    struct atl_error err = {0};
    char dir[PATH_MAX];
    task_dir(task, dir);
    task->state = ATL_TASK_RUNNING;
    if (atl_spool_has(dir, "stop")) {
        finish_task(task, ATL_OUTCOME_FAILED, "stopped before it began");
        return;
    }
    int lock = lock_spool(dir);
    enum atl_code code = ATL_OK;
    if (lock < 0)
        code = atl_fail(&err, ATL_E_IO, NULL, "cannot lock the spool: %s", strerror(errno));
    else
        code = start_process(task, dir, lock, &err);
    if (lock >= 0)
        (void)close(lock);
    if (code != ATL_OK) {
        finish_task(task, ATL_OUTCOME_FAILED, err.text);
        return;
    }
    task->lane->running += slots_of(task);
    notify_change(task);
}

/* Counts the user's tasks in a lane and a state. */
static unsigned int count_own(const struct atl_tasks *tasks, const struct lane *lane, const char *user,
                              enum atl_task_state state)
{
    unsigned int count = 0;
    for (const struct task *task = tasks->first; task != NULL; task = task->next)
        if (task->state == state && task->lane == lane && atl_upid_same_user(task->parts.user, user))
            count += slots_of(task);
    return count;
}

static bool has_share(const struct task *task)
{
    const struct lane *lane = task->lane;
    if (!task->tasks->shares_lanes || atl_upid_same_user(task->parts.user, "root@pam"))
        return true;
    return count_own(task->tasks, lane, task->parts.user, ATL_TASK_RUNNING) <
           lane->running_max - lane->running;
}

/* Returns the oldest queued task of the lane that may start, or NULL. */
static struct task *find_next(const struct atl_tasks *tasks, const struct lane *lane)
{
    const char *refused = "";
    for (struct task *task = tasks->first; task != NULL; task = task->next) {
        if (task->state != ATL_TASK_QUEUED || task->lane != lane ||
            atl_upid_same_user(task->parts.user, refused))
            continue;
        if (has_share(task))
            return task;
        refused = task->parts.user;
    }
    return NULL;
}

bool atl_tasks_is_delegating(const struct atl_tasks *tasks, const char *type)
{
    return has_type(tasks->delegating_types, type);
}

static bool may_be_step_of(const struct task *task, const struct task *parent)
{
    const uint32_t guest = atl_upid_guest(&parent->parts);
    return task->state == ATL_TASK_QUEUED && task->lane == parent->lane &&
           strcmp(task->parts.user, parent->parts.user) == 0 &&
           !atl_tasks_is_delegating(task->tasks, task->parts.type) &&
           (guest == 0 || guest == atl_upid_guest(&task->parts));
}

/* Returns a queued task for which a running one of its lane waits. Its parents may hold its user's whole
 * share. */
static struct task *find_awaited(const struct atl_tasks *tasks, const struct lane *lane)
{
    for (const struct task *parent = tasks->first; parent != NULL; parent = parent->next) {
        if (parent->state != ATL_TASK_RUNNING || parent->lane != lane ||
            !atl_tasks_is_delegating(tasks, parent->parts.type))
            continue;
        for (struct task *task = tasks->first; task != NULL; task = task->next)
            if (may_be_step_of(task, parent))
                return task;
    }
    return NULL;
}

static void start_queued(struct atl_tasks *tasks)
{
    for (struct lane *lane = tasks->lanes; lane < tasks->lanes + tasks->lane_count; lane++) {
        while (!tasks->closing && lane->queued > 0 && lane->running < lane->running_max) {
            struct task *task = find_next(tasks, lane) ?: find_awaited(tasks, lane);
            if (task == NULL)
                break;
            lane->queued--;
            spawn_worker(task);
        }
    }
}

static bool is_queue_full(const struct atl_tasks *tasks, const struct lane *lane, const char *user)
{
    if (lane->queued < tasks->queue_max)
        return false;
    if (!tasks->shares_lanes)
        return lane->running >= lane->running_max;
    return lane->queued >= FULL_QUEUES_MAX * tasks->queue_max ||
           count_own(tasks, lane, user, ATL_TASK_QUEUED) >= tasks->queue_max;
}

static enum atl_code build_upid(const struct atl_tasks *tasks, const struct atl_task_start *start,
                                struct atl_upid *parts, char upid[ATL_UPID_MAX], struct atl_error *err)
{
    uint32_t numbers[2];
    *parts = (struct atl_upid){.start = (uint32_t)atl_clock_wall_seconds()};
    memcpy(numbers, start->request_id, sizeof numbers); /* random, and the same for the same request */
    parts->pid = numbers[0] & INT32_MAX;                /* clients read it as a signed number */
    parts->pstart = numbers[1];
    if (!atl_copy(parts->node, sizeof parts->node, tasks->node) ||
        !atl_copy(parts->type, sizeof parts->type, start->type) ||
        !atl_copy(parts->id, sizeof parts->id, start->id) ||
        !atl_copy(parts->user, sizeof parts->user, start->user))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' of %s is too long for a task's id", start->id,
                        start->user);
    return atl_upid_to_text(parts, upid, err);
}

static bool is_urgent(const struct atl_tasks *tasks, const char *type)
{
    return has_type(tasks->urgent_types, type);
}

/* Makes the task's folder. An urgent task tries both spools, the more promising one first. */
static enum atl_code create_task_folder(const struct atl_tasks *tasks, const struct atl_task_start *start,
                                        const char *upid, bool *ret_spare, struct atl_error *err)
{
    char dir[PATH_MAX];
    struct atl_error error = {0};
    bool urgent = is_urgent(tasks, start->type);
    bool spare = urgent && atl_spare_needed(tasks->dir);
    for (int tries = urgent ? 2 : 1; tries > 0; tries--, spare = !spare) {
        if (spare)
            atl_spare_draw(tasks->dir);
        spool_dir(tasks, spare, upid, dir);
        if (atl_spool_create(tasks->secret_specs, dir, start, &error) == ATL_OK) {
            *ret_spare = spare;
            return ATL_OK;
        }
    }
    if (!urgent && atl_spare_needed(tasks->dir))
        return atl_fail(err, ATL_E_IO, NULL,
                        "cannot start the task: No space left on device that holds '%s'; "
                        "remove a volume or a guest to free some",
                        tasks->state_dir);
    return atl_fail_as(err, ATL_E_IO, NULL, error.text, error.coding);
}

/* If user is NULL, any user matches. */
static const struct task *find_by_request(const struct atl_tasks *tasks, const uint8_t *request_id,
                                          const char *user)
{
    for (const struct task *task = tasks->first; task != NULL; task = task->next)
        if (memcmp(task->request_id, request_id, ATL_REQUEST_ID_SIZE) == 0 &&
            (user == NULL || strcmp(task->parts.user, user) == 0))
            return task;
    return NULL;
}

bool atl_task_known(const struct atl_tasks *tasks, const uint8_t *request_id)
{
    return find_by_request(tasks, request_id, NULL) != NULL;
}

enum atl_code atl_task_start(struct atl_tasks *tasks, const struct atl_task_start *start,
                             char ret_upid[ATL_UPID_MAX], struct atl_error *err)
{
    struct atl_upid parts;
    char upid[ATL_UPID_MAX];
    bool spare = false;
    const struct task *known = find_by_request(tasks, start->request_id, start->user);
    if (known != NULL) {
        (void)atl_copy(ret_upid, ATL_UPID_MAX, known->upid);
        return ATL_OK;
    }
    bool queues = !is_session(tasks, start->type);
    struct lane *lane = find_lane(tasks, start->type);
    if (queues && is_queue_full(tasks, lane, start->user))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%u tasks are already queued, try again later",
                        lane->queued);
    ATL_TRY(build_upid(tasks, start, &parts, upid, err));
    ATL_TRY(create_task_folder(tasks, start, upid, &spare, err));
    struct task *task = add_task(tasks, &parts, upid);
    task->spare = spare;
    memcpy(task->request_id, start->request_id, ATL_REQUEST_ID_SIZE);
    (void)atl_copy(ret_upid, ATL_UPID_MAX, upid);
    if (queues)
        lane->queued++;
    else
        spawn_worker(task);
    start_queued(tasks);
    return ATL_OK;
}

bool atl_task_alive(const struct atl_tasks *tasks, const char *upid)
{
    for (const struct task *task = tasks->first; task != NULL; task = task->next)
        if (strcmp(task->upid, upid) == 0)
            return task->state != ATL_TASK_STOPPED;
    return false;
}

/* --- after a restart of the agent --- */

static bool read_about(const char *dir, uint8_t id[ATL_REQUEST_ID_SIZE])
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (!atl_spool_read(dir, "about", 256, &text))
        return false;
    const char *at = strstr(text.data, "request ");
    for (size_t i = 0; at != NULL && i < ATL_REQUEST_ID_SIZE; i++)
        if (sscanf(at + 8 + 2 * i, "%2hhx", &id[i]) != 1)
            return false;
    return at != NULL;
}

static bool watch_pid(struct task *task, const struct atl_task_info *info)
{
    if (info->pid <= 0)
        return false;
    task->pid_fd = (int)syscall(SYS_pidfd_open, (pid_t)info->pid, 0);
    if (task->pid_fd < 0)
        return false;
    if (atl_process_started((pid_t)info->pid) == (uint64_t)info->pstart) {
        task->watch = atl_loop_fd(task->tasks->loop, task->pid_fd, ATL_READ, on_adopted_end, task);
        return true;
    }
    (void)close(task->pid_fd); /* the pid was reused */
    task->pid_fd = -1;
    return false;
}

/*
 * Checks the state of an adopted task. A worker that was spawned just before the agent exited may hold its
 * lock without having written its pid; it is checked again later.
 */
static void check_adopted(void *user)
{
    struct task *task = user;
    struct atl_tasks *tasks = task->tasks;
    char dir[PATH_MAX];
    struct atl_task_info info = {0};
    task_dir(task, dir);
    task->check_timer = NULL;            /* a one-shot timer frees itself */
    bool locked = atl_spool_locked(dir); /* check first: a worker writes its status before it unlocks */
    atl_spool_status_read(dir, &info);
    if (info.state == ATL_TASK_RUNNING && watch_pid(task, &info)) {
        atl_log(ATL_NOTICE, "task-adopted", "task %s is still running", task->upid);
        return;
    }
    if (info.state != ATL_TASK_STOPPED && locked) {
        task->check_timer = atl_loop_timer(tasks->loop, RECHECK_DELAY, 0, check_adopted, task);
        return;
    }
    task->lane->running -= slots_of(task);
    if (info.state == ATL_TASK_QUEUED) {
        task->state = ATL_TASK_QUEUED; /* it never began */
        task->lane->queued++;
        start_queued(tasks);
    } else {
        finish_task(task, ATL_OUTCOME_INTERRUPTED, "worker died");
    }
}

static void adopt_task(struct atl_tasks *tasks, const char *upid)
{
    struct atl_upid parts;
    char dir[PATH_MAX];
    uint8_t id[ATL_REQUEST_ID_SIZE];
    struct atl_task_info info = {0};
    bool spare = !atl_spool_has(tasks->dir, upid);
    spool_dir(tasks, spare, upid, dir);
    if (atl_upid_from_text(upid, &parts, NULL) != ATL_OK)
        return; /* not a task folder */
    if (!read_about(dir, id)) {
        atl_spool_remove(dir); /* its start was never answered */
        return;
    }
    struct task *task = add_task(tasks, &parts, upid);
    task->spare = spare;
    memcpy(task->request_id, id, sizeof id);
    atl_spool_status_read(dir, &info);
    task->state = info.state;
    if (info.state == ATL_TASK_STOPPED) {
        atl_spool_erase_secrets(dir);
        return;
    }
    task->state = ATL_TASK_RUNNING;
    task->lane->running += slots_of(task);
    check_adopted(task);
}

static int by_start(const void *left, const void *right)
{
    const char *const *a = left;
    const char *const *b = right;
    struct atl_upid one = {0};
    struct atl_upid other = {0};
    bool good = atl_upid_from_text(*a, &one, NULL) == ATL_OK;
    good = atl_upid_from_text(*b, &other, NULL) == ATL_OK && good; /* invalid names are skipped later */
    if (good && one.start != other.start)
        return one.start < other.start ? -1 : 1;
    return strcmp(*a, *b);
}

struct names {
    struct atl_arena *arena;
    const char **items;
    size_t count;
    size_t capacity;
};

static bool read_names(const char *dir, struct names *names)
{
    DIR *folder = opendir(dir);
    if (folder == NULL)
        return false;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        if (!atl_text_begins(entry->d_name, "UPID:") || strlen(entry->d_name) >= ATL_UPID_MAX)
            continue;
        ATL_PUSH(names->arena, names, atl_arena_strdup(names->arena, entry->d_name));
    }
    (void)closedir(folder);
    return true;
}

static enum atl_code read_spool(struct atl_tasks *tasks, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct names names = {.arena = &arena};
    if (!read_names(tasks->dir, &names))
        return atl_fail(err, ATL_E_IO, "state-dir", "cannot read '%s': %s", tasks->dir, strerror(errno));
    (void)read_names(atl_arena_format(&arena, "%s/" ATL_SPARE, tasks->dir), &names); /* there may be none */
    if (names.count > 1)
        qsort(names.items, names.count, sizeof *names.items, by_start);
    for (size_t i = 0; i < names.count; i++)
        adopt_task(tasks, names.items[i]);
    return ATL_OK;
}

static enum atl_code create_folders(const struct atl_tasks *tasks, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *above = atl_format("%s/tasks", tasks->state_dir);
    if (strlen(tasks->dir) + ATL_UPID_MAX + 48 >= PATH_MAX)
        return atl_fail(err, ATL_E_INVALID, "state-dir", "'%s' is too long", tasks->state_dir);
    if ((mkdir(above, 0755) != 0 && errno != EEXIST) || (mkdir(tasks->dir, 0750) != 0 && errno != EEXIST))
        return atl_fail(err, ATL_E_IO, "state-dir", "cannot create '%s': %s", tasks->dir, strerror(errno));
    if (tasks->urgent_types != NULL)
        atl_spare_create(tasks->dir, tasks->run_dir, tasks->service);
    return ATL_OK;
}

static void add_lane(struct atl_tasks *tasks, const char *const *types, unsigned int running_max)
{
    atl_assert(tasks->lane_count < LANES_MAX);
    tasks->lanes[tasks->lane_count++] = (struct lane){.types = types, .running_max = running_max};
}

static void add_lanes(struct atl_tasks *tasks, const struct atl_tasks_options *options)
{
    add_lane(tasks, NULL, options->running_max > 0 ? options->running_max : RUNNING_DEFAULT);
    for (size_t i = 0; i < options->lane_count; i++)
        add_lane(tasks, options->lanes[i].types, options->lanes[i].running_max);
    for (const struct atl_worker *const *worker = options->workers; worker != NULL && *worker != NULL;
         worker++)
        for (size_t i = 0; i < (*worker)->lane_count; i++)
            add_lane(tasks, (*worker)->lanes[i].task_types, (*worker)->lanes[i].slots);
}

static enum atl_code open_spool(const struct atl_tasks_options *options, const char *unlisted_dir,
                                struct atl_tasks **ret_tasks, struct atl_error *err)
{
    struct atl_tasks *tasks = atl_new0(struct atl_tasks);
    tasks->loop = options->loop;
    tasks->service = atl_strdup(options->service);
    tasks->node = atl_strdup(options->node);
    tasks->run_dir = atl_strdup(options->run_dir);
    tasks->state_dir = atl_strdup(options->state_dir);
    tasks->unlisted = unlisted_dir != NULL;
    tasks->dir = unlisted_dir != NULL ? atl_strdup(unlisted_dir)
                                      : atl_format("%s/tasks/%s", options->state_dir, options->service);
    tasks->shares_lanes = options->shares_lanes;
    tasks->delegating_types = options->delegating_types;
    tasks->secret_specs = options->secret_specs;
    add_lanes(tasks, options);
    tasks->workers = options->workers;
    tasks->launcher = options->launcher;
    tasks->queue_max = options->queue_max > 0 ? options->queue_max : QUEUE_DEFAULT;
    tasks->on_change = options->on_change;
    tasks->user = options->user;
    tasks->program = options->program;
    tasks->urgent_types = options->urgent_types;
    tasks->is_session = options->is_session;
    tasks->history = atl_history_new(tasks->dir);
    if (options->has_standby)
        tasks->standby = atl_standby_new(tasks->loop, WORKER_COMMAND(tasks, "", own_program),
                                         strlen(tasks->dir) + sizeof "/" ATL_SPARE "/" + ATL_UPID_MAX);
    tasks->closing = true; /* no starts or notifications until the spool is read */
    enum atl_code code = create_folders(tasks, err);
    if (code == ATL_OK)
        code = read_spool(tasks, err);
    if (code != ATL_OK) {
        atl_tasks_close(&tasks);
        return code;
    }
    tasks->closing = false;
    purge_old_tasks(tasks);
    start_queued(tasks);
    *ret_tasks = tasks;
    return ATL_OK;
}

enum atl_code atl_tasks_open(const struct atl_tasks_options *options, struct atl_tasks **ret_tasks,
                             struct atl_error *err)
{
    return open_spool(options, NULL, ret_tasks, err);
}

enum atl_code atl_tasks_open_unlisted(const struct atl_tasks_options *options, const char *dir,
                                      struct atl_tasks **ret_tasks, struct atl_error *err)
{
    return open_spool(options, dir, ret_tasks, err);
}

bool atl_task_newest(const struct atl_tasks *tasks, const char *type, const char *id,
                     struct atl_task_info *ret_info, char ret_dir[PATH_MAX])
{
    const struct task *newest = NULL;
    for (const struct task *task = tasks->first; task != NULL; task = task->next)
        if (strcmp(task->parts.type, type) == 0 && strcmp(task->parts.id, id) == 0)
            newest = task;
    if (newest == NULL)
        return false;
    read_info(newest, ret_dir, ret_info);
    ret_info->state = newest->state;
    return true;
}

void atl_tasks_close(struct atl_tasks **pointer)
{
    struct atl_tasks *tasks = ATL_STEAL(*pointer);
    if (tasks == NULL)
        return;
    tasks->closing = true;
    while (tasks->first != NULL) {
        struct task *task = tasks->first;
        tasks->first = task->next;
        atl_process_detach(&task->process); /* the worker keeps running */
        free_task(task);
    }
    atl_standby_free(tasks->standby);
    atl_history_free(tasks->history);
    free(tasks->service);
    free(tasks->node);
    free(tasks->run_dir);
    free(tasks->state_dir);
    free(tasks->dir);
    free(tasks);
}
