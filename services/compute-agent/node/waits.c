/* Requests that wait for a task; see waits.h. */
#include "node/waits.h"

#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "io/fs.h"
#include "task/request.h"

/* The bus serves 512 requests of the gateway at a time. */
constexpr int TASK_WAITS_MAX = 256;
constexpr int TASK_WAITS_OF_USER_MAX = 128;
constexpr atl_ns MORE_LINES_DELAY = 100 * ATL_MS; /* limits the requests for a log that grows quickly */
constexpr atl_ns ANSWER_MARGIN = 2 * ATL_SECOND;

/* It lives in the request's arena. */
struct task_wait {
    struct task_wait *next;
    struct compute_task_waits *waits;
    struct atl_request *request;
    const Atoll__Task__V1__GetStatusRequest *in;
    const char *user;
    int watch; /* the same for all waits for one task */
    bool wants_lines;
};

struct compute_task_waits {
    struct compute_agent *compute;
    atl_handler_fn *answer;
    struct task_wait *first;
    struct atl_watch *watch;
    int fd; /* -1 until the first wait */
};

static void end_task_wait(struct atl_request *request, bool, void *user)
{
    struct task_wait *wait = user;
    struct compute_task_waits *waits = wait->waits;
    struct task_wait **link = &waits->first;
    while (*link != wait)
        link = &(*link)->next;
    *link = wait->next;

    const struct task_wait *other = waits->first;
    while (other != NULL && other->watch != wait->watch)
        other = other->next;
    if (other == NULL)
        (void)inotify_rm_watch(waits->fd, wait->watch); /* fails if the folder is gone */
    atl_request_hold(request, 0, NULL, NULL);
    waits->answer(request, &wait->in->base, waits->compute);
}

static bool has_task_ended(const struct task_wait *wait)
{
    struct atl_task_info info;
    return atl_task_status(wait->waits->compute->reader, wait->in->upid, &info, NULL) != ATL_OK ||
           info.state == ATL_TASK_STOPPED;
}

static bool has_unread_lines(const struct task_wait *wait)
{
    struct atl_task_log_part part = {.start = SIZE_MAX};
    return atl_task_read_log(wait->waits->compute->reader, wait->in->upid, atl_request_arena(wait->request),
                             &part, NULL) == ATL_OK &&
           part.total > wait->in->lines;
}

static void note_lines(struct task_wait *wait)
{
    wait->wants_lines = false;
    atl_request_hold(wait->request, MORE_LINES_DELAY, end_task_wait, wait);
}

static void note_spool_change(const struct compute_task_waits *waits, const struct inotify_event *event)
{
    const bool is_overflow = (event->mask & IN_Q_OVERFLOW) != 0;
    const char *name = event->len > 0 ? event->name : "";
    for (struct task_wait *wait = waits->first, *next = NULL; wait != NULL; wait = next) {
        next = wait->next;
        if (is_overflow || (wait->watch == event->wd && strcmp(name, "status") == 0 && has_task_ended(wait)))
            end_task_wait(wait->request, false, wait);
        else if (wait->watch == event->wd && wait->wants_lines && strcmp(name, "log") == 0)
            note_lines(wait);
    }
}

static void on_spool_change(void *user, unsigned int)
{
    const struct compute_task_waits *waits = user;
    alignas(struct inotify_event) char bytes[4096];
    const ssize_t size = read(waits->fd, bytes, sizeof bytes);
    for (ssize_t at = 0; at < size;) {
        const struct inotify_event *event = (const void *)&bytes[at];
        note_spool_change(waits, event);
        at += (ssize_t)(sizeof *event + event->len);
    }
}

/* Returns -1 if the kernel refuses, or if the task has left its spool. */
static int watch_task(struct compute_task_waits *waits, const char *upid)
{
    ATL_FREE_AT_EXIT char *dir = atl_task_folder(waits->compute->reader, upid);
    if (waits->fd < 0)
        waits->fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (waits->fd < 0 || dir == NULL)
        return -1;
    if (waits->watch == NULL)
        waits->watch = atl_loop_fd(waits->compute->loop, waits->fd, ATL_READ, on_spool_change, waits);
    return inotify_add_watch(waits->fd, dir, IN_MOVED_TO | IN_MODIFY | IN_ONLYDIR | IN_DONT_FOLLOW);
}

static bool may_wait(const struct compute_task_waits *waits, const char *user)
{
    size_t all = 0;
    size_t own = 0;
    for (const struct task_wait *wait = waits->first; wait != NULL; wait = wait->next, all++)
        own += atl_upid_same_user(wait->user, user);
    return all < TASK_WAITS_MAX && own < TASK_WAITS_OF_USER_MAX;
}

void compute_task_waits_add(struct compute_task_waits *waits, struct atl_request *request,
                            const Atoll__Task__V1__GetStatusRequest *in)
{
    const char *user = atl_task_owner(request);
    const atl_ns left = atl_request_remaining(request) - ANSWER_MARGIN;
    const atl_ns timeout = in->wait * ATL_SECOND < left ? in->wait * ATL_SECOND : left;
    const int watch = timeout > 0 && may_wait(waits, user) ? watch_task(waits, in->upid) : -1;
    if (watch < 0) {
        waits->answer(request, &in->base, waits->compute);
        return;
    }

    /* The watch exists before these reads, so no change is missed. */
    struct task_wait *wait = atl_arena_new(atl_request_arena(request), struct task_wait);
    *wait = (struct task_wait){waits->first, waits, request, in, user, watch, in->has_lines};
    waits->first = wait;
    if (has_task_ended(wait))
        end_task_wait(request, false, wait);
    else if (wait->wants_lines && has_unread_lines(wait))
        note_lines(wait);
    else
        atl_request_hold(request, timeout, end_task_wait, wait);
}

struct compute_task_waits *compute_task_waits_new(struct compute_agent *compute, atl_handler_fn *answer)
{
    struct compute_task_waits *waits = atl_new0(struct compute_task_waits);
    *waits = (struct compute_task_waits){.compute = compute, .answer = answer, .fd = -1};
    return waits;
}

void compute_task_waits_free(struct compute_task_waits *waits)
{
    if (waits == NULL)
        return;
    for (const struct task_wait *wait = waits->first; wait != NULL; wait = wait->next)
        atl_request_hold(wait->request, 0, NULL, NULL);
    atl_watch_free(waits->watch);
    atl_close_ptr(&waits->fd);
    free(waits);
}
