/* Runs libspice-server, which needs a loop with timers and watches. */
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "spice_parts.h"

constexpr int SLOTS = 128;
constexpr int BUSY_MS = 10;
constexpr int IDLE_MS = 1000;
constexpr int PASSWORD_MAX = 60;
constexpr int PASSWORD_SECONDS = 65;

/* In both, a slot without a function is free. */
struct SpiceTimer {
    SpiceTimerFunc function;
    void *user;
    atl_ns due_at; /* 0: stopped */
};

struct SpiceWatch {
    SpiceWatchFunc function;
    void *user;
    int fd;
    int events;
};

static SpiceTimer timers[SLOTS];
static SpiceWatch watches[SLOTS];

/* atl_clock_monotonic() would link the loop and ZeroMQ. */
static atl_ns read_clock(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail for this clock */
    return now.tv_sec * ATL_SECOND + now.tv_nsec;
}

static SpiceTimer *add_timer(SpiceTimerFunc function, void *user)
{
    size_t i = 0;
    while (i < SLOTS && timers[i].function != NULL)
        i++;
    atl_assert(i < SLOTS); /* the worker limits the connections */
    timers[i] = (SpiceTimer){.function = function, .user = user};
    return &timers[i];
}

static void start_timer(SpiceTimer *timer, uint32_t ms)
{
    timer->due_at = read_clock() + (atl_ns)ms * ATL_MS;
}

static void cancel_timer(SpiceTimer *timer)
{
    timer->due_at = 0;
}

static void remove_timer(SpiceTimer *timer)
{
    *timer = (SpiceTimer){0};
}

static SpiceWatch *add_watch(int fd, int events, SpiceWatchFunc function, void *user)
{
    size_t i = 0;
    while (i < SLOTS && watches[i].function != NULL)
        i++;
    atl_assert(i < SLOTS);
    watches[i] = (SpiceWatch){.function = function, .user = user, .fd = fd, .events = events};
    return &watches[i];
}

static void update_watch(SpiceWatch *watch, int events)
{
    watch->events = events;
}

static void remove_watch(SpiceWatch *watch)
{
    *watch = (SpiceWatch){0};
}

/* Returns the milliseconds until the next timer, at most `limit`. */
static int run_timers(int limit)
{
    atl_ns now = read_clock();
    for (size_t i = 0; i < SLOTS; i++) {
        if (timers[i].due_at != 0 && timers[i].due_at <= now) {
            timers[i].due_at = 0;
            timers[i].function(timers[i].user);
        }
    }
    for (size_t i = 0; i < SLOTS; i++)
        if (timers[i].due_at != 0 && (timers[i].due_at - now) / ATL_MS < limit)
            limit = (int)((timers[i].due_at - now) / ATL_MS) + 1;
    return limit;
}

static void run_watches(const struct screen *screen, int wait_ms)
{
    struct pollfd fds[SLOTS + 1];
    for (size_t i = 0; i < SLOTS; i++) {
        int events = ((watches[i].events & SPICE_WATCH_EVENT_READ) != 0 ? POLLIN : 0) |
                     ((watches[i].events & SPICE_WATCH_EVENT_WRITE) != 0 ? POLLOUT : 0);
        fds[i] = (struct pollfd){.fd = events != 0 ? watches[i].fd : -1, .events = (short)events};
    }
    fds[SLOTS] = screen_poll_entry(screen);
    if (poll(fds, ATL_COUNT(fds), wait_ms) <= 0)
        return;
    for (size_t i = 0; i < SLOTS; i++) {
        int events = ((fds[i].revents & ~POLLOUT) != 0 ? SPICE_WATCH_EVENT_READ : 0) |
                     ((fds[i].revents & ~POLLIN) != 0 ? SPICE_WATCH_EVENT_WRITE : 0);
        events &= watches[i].events; /* an earlier callback may have changed or removed the watch */
        if (events != 0 && watches[i].fd == fds[i].fd)
            watches[i].function(watches[i].fd, events, watches[i].user);
    }
}

static void on_channel(int listener, int, void *server)
{
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0 && spice_server_add_client(server, fd, 0) != 0)
        (void)close(fd);
}

bool screen_serve_spice(struct screen *screen)
{
    static SpiceCoreInterface core = {
        .base = {SPICE_INTERFACE_CORE, "loop", SPICE_INTERFACE_CORE_MAJOR, SPICE_INTERFACE_CORE_MINOR},
        .timer_add = add_timer,
        .timer_start = start_timer,
        .timer_cancel = cancel_timer,
        .timer_remove = remove_timer,
        .watch_add = add_watch,
        .watch_update_mask = update_watch,
        .watch_remove = remove_watch};
    char password[PASSWORD_MAX + 1];
    SpiceServer *server = spice_server_new();
    if (fgets(password, sizeof password, stdin) == NULL ||
        spice_server_set_ticket(server, password, PASSWORD_SECONDS, 0, 0) != 0 ||
        spice_server_init(server, &core) != 0 ||
        spice_server_set_streaming_video(server, SPICE_STREAM_VIDEO_OFF) != 0 ||
        !screen_spice_add_display(server, screen) || !screen_spice_add_keyboard(server, screen))
        return false;
    (void)add_watch(SCREEN_CLIENT_FD, SPICE_WATCH_EVENT_READ, on_channel, server);
    spice_server_vm_start(server);
    while (screen_exchange(screen))
        run_watches(screen, run_timers(screen_spice_update_display(screen) ? IDLE_MS : BUSY_MS));
    return true;
}
