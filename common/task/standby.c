/* A worker that starts before its task; see standby.h. */
#include "task/standby.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/descriptors.h"
#include "io/fs.h"
#include "pure/base/arena.h"
#include "pure/base/text.h"

/* the task's lock replaces CONTROL_FD */
constexpr int CONTROL_FD = 3;
constexpr int FOLDER_ARGUMENT = 2;
constexpr int ARGUMENTS_MAX = 16;
constexpr atl_ns START_DELAY = 100 * ATL_MS; /* leaves the processors to the first steps of a task */
constexpr atl_ns SERIES_GAP =
    500 * ATL_MS; /* in a series of tasks, the next one may come before that delay ends */
constexpr atl_ns LONG_PAUSE = 30 * ATL_MS; /* a standby can start in such a pause between two tasks */
constexpr atl_ns IDLE_TIME = ATL_MINUTE;
#define NO_FOLDER "(standby)"

struct atl_standby {
    struct atl_loop *loop;
    struct atl_arena arena;
    const char *argv[ARGUMENTS_MAX];
    struct atl_timer *timer; /* starts the process, or ends it */
    struct atl_process *process;
    int control;
    atl_ns taken_at;
    atl_ns ended_at; /* of the last task that has ended */
};

/* --- the agent --- */

struct atl_standby *atl_standby_new(struct atl_loop *loop, const char *const *argv, size_t folder_max)
{
    struct atl_standby *standby = atl_new0(struct atl_standby);
    standby->loop = loop;
    standby->control = -1;
    for (size_t i = 0; argv[i] != NULL; i++) {
        atl_assert(i < ARGUMENTS_MAX - 1);
        standby->argv[i] = atl_arena_strdup(&standby->arena, argv[i]);
    }
    /* The worker writes its folder over this text, so that ps shows its task. */
    standby->argv[FOLDER_ARGUMENT] = atl_arena_format(&standby->arena, "%-*s", (int)folder_max, NO_FOLDER);
    return standby;
}

static void reset(struct atl_standby *standby)
{
    atl_process_free(ATL_STEAL(standby->process));
    atl_timer_free(ATL_STEAL(standby->timer));
    atl_close_ptr(&standby->control);
    standby->control = -1;
}

void atl_standby_free(struct atl_standby *standby)
{
    if (standby == NULL)
        return;
    reset(standby);
    atl_arena_done(&standby->arena);
    free(standby);
}

static void on_idle(void *user)
{
    struct atl_standby *standby = user;
    standby->timer = NULL;
    reset(standby);
}

static void on_early_end(const struct atl_process_end *, void *user)
{
    struct atl_standby *standby = user;
    standby->process = NULL;
    reset(standby);
}

/* After a failure, the next task starts its own worker and reports the cause. */
static void on_start_due(void *user)
{
    struct atl_standby *standby = user;
    int pair[2];
    standby->timer = NULL;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
        return;
    ATL_CLOSE_AT_EXIT int ours = pair[0];
    ATL_CLOSE_AT_EXIT int passed = pair[1];
    const struct atl_process_options options = {.argv = standby->argv, .pass = &passed, .pass_count = 1};
    if (atl_process_start(standby->loop, &options, on_early_end, standby, &standby->process, NULL) != ATL_OK)
        return;
    standby->control = ATL_STEAL_FD(ours);
    standby->timer = atl_loop_timer(standby->loop, IDLE_TIME, 0, on_idle, standby);
}

struct atl_process *atl_standby_take(struct atl_standby *standby, const char *dir, int lock,
                                     atl_process_fn *fn, void *user)
{
    struct atl_process *process = NULL;
    /* This is the socket's only message, so it does not block. The lock is held while it is on its way. */
    if (standby->process != NULL && atl_descriptors_send(standby->control, dir, strlen(dir), &lock, 1)) {
        process = ATL_STEAL(standby->process);
        atl_process_set_callback(process, fn, user);
    }
    reset(standby);
    const atl_ns now = atl_clock_monotonic();
    const bool follows_pause = standby->ended_at > standby->taken_at && now - standby->ended_at >= LONG_PAUSE;
    const atl_ns delay = now - standby->taken_at < SERIES_GAP && !follows_pause ? 0 : START_DELAY;
    standby->taken_at = now;
    standby->timer = atl_loop_timer(standby->loop, delay, 0, on_start_due, standby);
    return process;
}

void atl_standby_note_end(struct atl_standby *standby)
{
    standby->ended_at = atl_clock_monotonic();
    if (standby->process != NULL || standby->timer == NULL)
        return;
    atl_timer_free(standby->timer);
    standby->timer = atl_loop_timer(standby->loop, 0, 0, on_start_due, standby);
}

/* --- the worker --- */

static bool has_message(void)
{
    return poll(&(struct pollfd){.fd = CONTROL_FD, .events = POLLIN}, 1, 0) > 0;
}

bool atl_standby_wait(char **argv, atl_standby_step_fn *const *steps)
{
    char *folder = argv[FOLDER_ARGUMENT];
    const size_t room = strlen(folder);
    struct atl_descriptors passed;
    if (!atl_text_begins(folder, NO_FOLDER))
        return true;
    for (; steps != NULL && *steps != NULL && !has_message(); steps++)
        (*steps)();
    const ssize_t size = atl_descriptors_receive(CONTROL_FD, folder, room, &passed);
    const bool has_task = size > 0 && passed.count == 1 && dup2(passed.fds[0], CONTROL_FD) >= 0;
    atl_descriptors_close(&passed);
    if (has_task)
        memset(folder + size, 0, room - (size_t)size);
    return has_task;
}
