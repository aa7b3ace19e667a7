/* Pushes the status of this node, its guests and its tasks to config-store. */
#include "node/push.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/store/v1/status.msg.h"
#include "core/guest/guest.h"
#include "io/log.h"
#include "pure/base/array.h"
#include "pure/base/fnv.h"
#include "pure/codec/pack.h"

constexpr int TASKS_MAX = 64;
constexpr int UPTIME_STEP_S = 30;
constexpr int REST_PER_WORK = 300;

static const atl_ns push_period = 3 * ATL_SECOND;
static const atl_ns rest_max = 8 * ATL_SECOND;
static const atl_ns wait_max = 500 * ATL_MS;
static const atl_ns push_soon = 50 * ATL_MS;
static const atl_ns repeat_after = 2 * ATL_SECOND;

struct sent_guest { /* hash of the last status sent for a guest */
    uint32_t vmid;
    uint64_t hash;
    atl_ns repeat_at; /* 0 if no repetition is planned */
    bool file_was_deleted;
    bool seen;
};

struct sent_task { /* last state sent for a task */
    char upid[ATL_UPID_MAX];
    bool ended;
    uint64_t exit_hash; /* an agent may amend the exit status of a dead worker */
};

/* A request that waits for a push. It lives in the request's arena. */
struct waiter {
    struct waiter *next;
    struct compute_push *push;
    struct atl_request *request;
    const ProtobufCMessage *input;
    atl_handler_fn *then;
    uint64_t sequence;
};

struct compute_push {
    struct waiter *waiters;
    struct compute_agent *compute;
    struct atl_timer *timer;
    struct atl_timer *soon;
    struct atl_call *call;
    uint64_t epoch;
    uint64_t sequence;
    bool want_full;
    uint64_t periods;
    atl_ns rest_until;       /* no periodic push before */
    bool missed;             /* a push was due while the last one had no answer yet */
    struct sent_guest *sent; /* sorted by vmid */
    size_t sent_count;
    struct sent_task *tasks; /* the newest, and older ones that have not ended */
    size_t task_count;
};

/* Rounds the uptime, so that an idle guest is sent only every 30 s. */
static uint64_t guest_hash(Atoll__Store__V1__GuestStatus *guest, struct atl_arena *arena)
{
    uint64_t uptime = guest->uptime;
    guest->uptime = uptime / UPTIME_STEP_S;
    const ProtobufCBinaryData bytes = atl_pack(&guest->base, arena);
    guest->uptime = uptime;
    return atl_fnv64(ATL_FNV64_INIT, bytes.data, bytes.len);
}

static int compare_guests(const void *a, const void *b)
{
    const Atoll__Store__V1__GuestStatus *const *left = a;
    const Atoll__Store__V1__GuestStatus *const *right = b;
    return ATL_COMPARE((*left)->vmid, (*right)->vmid);
}

static struct sent_guest *find_sent(struct compute_push *push, uint32_t vmid)
{
    const size_t low = ATL_SEEK(at, push->sent_count, push->sent[at].vmid < vmid);
    return low < push->sent_count && push->sent[low].vmid == vmid ? &push->sent[low] : NULL;
}

static const struct sent_task *find_task(const struct sent_task *tasks, size_t count, const char *upid)
{
    return ATL_FIND(tasks, count, upid, upid);
}

static void add_task(Atoll__Store__V1__PushRequest *request, const struct atl_task_info *info,
                     struct atl_arena *arena)
{
    auto task = pb_store_task_status_new(arena);
    task->upid = atl_arena_strdup(arena, info->upid);
    if (info->state == ATL_TASK_STOPPED) {
        pb_store_task_status_set_endtime(task, info->ended > 0 ? info->ended : atl_clock_wall_seconds());
        task->status = atl_arena_strdup(arena, info->exit);
        task->has_warned = task->warned = info->outcome == ATL_OUTCOME_WARNINGS;
    }
    request->task[request->n_task++] = task;
}

/*
 * Adds the tasks of all services on this node that started or ended since the last push. A full push adds all
 * recent tasks.
 */
static void collect_tasks(struct compute_push *push, struct atl_arena *arena,
                          Atoll__Store__V1__PushRequest *request)
{
    const struct atl_upid_filter newest = {.limit = TASKS_MAX};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(push->compute->reader, &newest, arena, &infos, &count, &total);
    struct sent_task *next = atl_alloc0((count + push->task_count + 1) * sizeof *next);
    size_t next_count = 0;
    request->task = atl_arena_array(arena, Atoll__Store__V1__TaskStatus *, count + push->task_count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct sent_task *old = find_task(push->tasks, push->task_count, infos[i].upid);
        struct sent_task *now = &next[next_count++];
        (void)atl_copy(now->upid, sizeof now->upid, infos[i].upid);
        now->ended = infos[i].state == ATL_TASK_STOPPED;
        now->exit_hash = atl_fnv64_text(ATL_FNV64_INIT, infos[i].exit);
        if (push->want_full || old == NULL || old->ended != now->ended || old->exit_hash != now->exit_hash)
            add_task(request, &infos[i], arena);
    }
    for (size_t i = 0; i < push->task_count; i++) { /* older tasks that were still running */
        struct atl_task_info info = {0};
        const struct sent_task *old = &push->tasks[i];
        if (old->ended || find_task(next, next_count, old->upid) != NULL ||
            atl_task_status(push->compute->reader, old->upid, &info, NULL) != ATL_OK)
            continue;
        if (push->want_full || info.state == ATL_TASK_STOPPED)
            add_task(request, &info, arena);
        if (info.state != ATL_TASK_STOPPED)
            next[next_count++] = *old;
    }
    free(push->tasks);
    push->tasks = next;
    push->task_count = next_count;
}

/* Returns the guests of all modules, sorted by id. */
static Atoll__Store__V1__GuestStatus **collect_guests(struct compute_push *push, struct atl_arena *arena,
                                                      Atoll__Store__V1__PushRequest *request,
                                                      size_t *ret_count)
{
    Atoll__Store__V1__GuestStatus **all = NULL;
    size_t count = 0;
    size_t capacity = 0;
    for (size_t i = 0; i < push->compute->module_count; i++) {
        struct compute_status status = {.arena = arena};
        if (push->compute->modules[i]->status == NULL)
            continue;
        push->compute->modules[i]->status(push->compute->module_states[i], &status);
        for (size_t k = 0; k < status.guest_count; k++) {
            ATL_APPEND(arena, all, count, &capacity, status.guests[k]);
        }
        if (status.node != NULL)
            request->node_status = status.node;
    }
    if (count > 1)
        qsort(all, count, sizeof(Atoll__Store__V1__GuestStatus *), compare_guests);
    *ret_count = count;
    return all;
}

/*
 * Adds the changed and removed guests to the request and records them as sent. config-store keeps a status
 * only while it has the guest's file, so the agent treats a guest as new if its file returns. It sends a new
 * guest twice, because the first push can reach another node before the file does.
 */
static void add_changed_guests(struct compute_push *push, struct atl_arena *arena,
                               Atoll__Store__V1__PushRequest *request)
{
    size_t count = 0;
    Atoll__Store__V1__GuestStatus **all = collect_guests(push, arena, request, &count);
    struct sent_guest *next = atl_alloc0((count + 1) * sizeof *next);
    request->guest = atl_arena_array(arena, Atoll__Store__V1__GuestStatus *, count + 1);
    request->gone_guest = atl_arena_array(arena, uint32_t, push->sent_count + 1);
    const atl_ns now = atl_clock_monotonic();
    for (size_t i = 0; i < count; i++) {
        struct sent_guest *old = find_sent(push, all[i]->vmid);
        next[i] = (struct sent_guest){.vmid = all[i]->vmid, .hash = guest_hash(all[i], arena)};
        if (old != NULL)
            old->seen = true;
        const bool is_new = old == NULL || old->file_was_deleted;
        const bool repeats = !is_new && old->repeat_at != 0 && now >= old->repeat_at;
        if (is_new && push->sequence > 0)
            next[i].repeat_at = now + repeat_after;
        if (!is_new && !repeats)
            next[i].repeat_at = old->repeat_at;
        if (push->want_full || is_new || repeats || old->hash != next[i].hash)
            request->guest[request->n_guest++] = all[i];
    }
    for (size_t i = 0; i < push->sent_count; i++)
        if (!push->sent[i].seen && !push->want_full)
            request->gone_guest[request->n_gone_guest++] = push->sent[i].vmid;
    free(push->sent);
    push->sent = next;
    push->sent_count = count;
}

static void push_now(void *user);

static void end_wait(struct atl_request *request, bool, void *user)
{
    struct waiter *waiter = user;
    struct waiter **link = &waiter->push->waiters;
    while (*link != waiter)
        link = &(*link)->next;
    *link = waiter->next;
    waiter->then(request, waiter->input, waiter->push->compute);
}

static void serve_waiters(struct compute_push *push)
{
    for (struct waiter *waiter = push->waiters, *next = NULL; waiter != NULL; waiter = next) {
        next = waiter->next;
        if (waiter->sequence <= push->sequence)
            end_wait(waiter->request, false, waiter);
    }
    if (push->waiters != NULL)
        push_now(push);
}

static void on_push_reply(const struct atl_reply *reply, void *user)
{
    struct compute_push *push = user;
    push->call = NULL;
    if (reply->code != ATL_OK) {
        push->want_full = true;
        serve_waiters(push);
        return;
    }
    const Atoll__Store__V1__PushReply *answer = (const Atoll__Store__V1__PushReply *)reply->output;
    if (answer->has_want_full && answer->want_full)
        push->want_full = true;
    if (push->want_full || push->missed)
        compute_push_soon(push);
    serve_waiters(push);
}

static void send_push(struct compute_push *push, Atoll__Store__V1__PushRequest *request,
                      struct atl_arena *arena)
{
    request->node = atl_arena_strdup(arena, push->compute->options.node);
    request->epoch = push->epoch;
    request->sequence = ++push->sequence;
    push->call =
        atl_bus_call(push->compute->bus, &atl_rpc_store_v1_Status_Push, &request->base,
                     &(const struct atl_call_options){.deadline = 5 * ATL_SECOND}, on_push_reply, push);
}

static void push_now(void *user)
{
    struct compute_push *push = user;
    push->missed = push->call != NULL;
    if (push->missed)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_store_push_request();
    request.has_full = push->want_full;
    request.full = push->want_full;
    const atl_ns began = atl_clock_monotonic();
    collect_tasks(push, &arena, &request);
    add_changed_guests(push, &arena, &request);
    const atl_ns rest = (atl_clock_monotonic() - began) * REST_PER_WORK;
    push->rest_until = began + (rest < rest_max ? rest : rest_max);
    push->want_full = false;
    send_push(push, &request, &arena);
}

/*
 * With thousands of guests, the counters come less often. A change of state still comes at once. An empty
 * push takes their place, because a node can ask for the full status only in its answer to a push.
 */
static void on_period(void *user)
{
    struct compute_push *push = user;
    const size_t nodes = atl_directory_count(push->compute->program->directory);
    if (!push->want_full && ++push->periods % (1 + (nodes > 16) + (nodes > 32)) != 0)
        return; /* each push goes to all nodes */
    if (push->want_full || atl_clock_monotonic() >= push->rest_until) {
        push_now(push);
        return;
    }
    if (push->call != NULL)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_store_push_request();
    send_push(push, &request, &arena);
}

static void push_soon_fired(void *user)
{
    struct compute_push *push = user;
    push->soon = NULL; /* a one-shot timer frees itself */
    push_now(push);
}

/* A push collects all guests, so changes elsewhere in the tree must not cause one. */
static void on_node_file(const char *path, const struct atl_file *file, void *user)
{
    const struct compute_agent *compute = user;
    if (compute->push == NULL || (strstr(path, "/qemu-server/") == NULL && strstr(path, "/lxc/") == NULL))
        return;
    struct sent_guest *sent = find_sent(compute->push, compute_guest_vmid_from_path(path));
    if (sent != NULL && file == NULL)
        sent->file_was_deleted = true;
    compute_push_soon(compute->push);
}

struct compute_push *compute_push_open(struct compute_agent *compute)
{
    struct compute_push *push = atl_new0(struct compute_push);
    push->compute = compute;
    push->epoch =
        (uint64_t)atl_clock_wall_seconds() * 1000 + (uint64_t)(atl_clock_monotonic() / ATL_MS % 1000);
    push->want_full = true;
    push->timer = atl_loop_timer(compute->loop, push_period, push_period, on_period, push);
    ATL_FREE_AT_EXIT char *prefix = atl_format("nodes/%s/", compute->options.node);
    atl_tree_cache_on_change(compute->tree_cache, prefix, on_node_file, compute);
    return push;
}

void compute_push_close(struct compute_push **push_pointer)
{
    struct compute_push *push = *push_pointer;
    if (push == NULL)
        return;
    for (const struct waiter *waiter = push->waiters; waiter != NULL; waiter = waiter->next)
        atl_request_hold(waiter->request, 0, NULL, NULL);
    if (push->call != NULL)
        atl_call_cancel(push->call);
    atl_timer_free(push->timer);
    atl_timer_free(push->soon);
    free(push->sent);
    free(push->tasks);
    free(push);
    *push_pointer = NULL;
}

void compute_push_soon(struct compute_push *push)
{
    if (push == NULL || push->soon != NULL)
        return;
    push->soon = atl_loop_timer(push->compute->loop, push_soon, 0, push_soon_fired, push);
}

void compute_push_before(struct compute_push *push, struct atl_request *request,
                         const ProtobufCMessage *input, atl_handler_fn *then)
{
    struct waiter *waiter = atl_arena_new(atl_request_arena(request), struct waiter);
    *waiter = (struct waiter){push->waiters, push, request, input, then, push->sequence + 1};
    push->waiters = waiter;
    push_now(push);
    atl_request_hold(request, wait_max, end_wait, waiter);
}
