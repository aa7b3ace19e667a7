/* The client of the watchdog multiplexer. */
#include "ha/watchdog.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

constexpr atl_ns RECONNECT_DELAY = 200 * ATL_MS;

struct atl_watchdog {
    struct atl_loop *loop;
    char *path;
    void (*fn)(void *user);
    void *user;
    int fd; /* -1: not connected */
    struct atl_watch *watch;
    struct atl_timer *reconnect_timer;
    struct atl_watchdog_state state;
};

bool atl_watchdog_request_valid(const struct atl_watchdog_request *ask, size_t size)
{
    return size == sizeof *ask && ask->magic == ATL_WATCHDOG_MAGIC && ask->verb >= ATL_WATCHDOG_HELLO &&
           ask->verb <= ATL_WATCHDOG_DISARM;
}

static void try_connect(void *user);

static void handle_disconnect(struct atl_watchdog *watchdog)
{
    atl_watch_free(watchdog->watch);
    watchdog->watch = NULL;
    if (watchdog->fd >= 0)
        (void)close(watchdog->fd);
    watchdog->fd = -1;
    watchdog->state.connected = false;
    watchdog->state.is_disarming = false;
    if (watchdog->reconnect_timer == NULL)
        watchdog->reconnect_timer = atl_loop_timer(watchdog->loop, RECONNECT_DELAY, 0, try_connect, watchdog);
    watchdog->fn(watchdog->user);
}

static bool send_request(struct atl_watchdog *watchdog, struct atl_watchdog_request packet)
{
    packet.magic = ATL_WATCHDOG_MAGIC;
    if (watchdog->fd < 0)
        return false;
    return send(watchdog->fd, &packet, sizeof packet, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)sizeof packet;
}

static void handle_reply(struct atl_watchdog *watchdog, const struct atl_watchdog_answer *answer)
{
    const struct atl_watchdog_state before = watchdog->state;
    struct atl_watchdog_state *state = &watchdog->state;
    const uint64_t now_ms = (uint64_t)(atl_clock_boot() / ATL_MS);
    state->connected = true;
    state->armed = answer->timeout_ms != 0;
    state->is_stuck = answer->is_stuck != 0;
    state->reset_ms = answer->reset_ms ?: 2 * answer->timeout_ms; /* an unknown device */
    if (answer->verb == ATL_WATCHDOG_DISARM)
        state->is_disarming = false;
    if (answer->verb == ATL_WATCHDOG_DISARM && state->armed)
        state->refused_ms = now_ms;
    bool fed = answer->verb == ATL_WATCHDOG_FEED || answer->verb == ATL_WATCHDOG_ARM;
    if (answer->code == ATL_OK && fed)
        state->last_fed_ms = now_ms;
    (void)atl_copy(state->name, sizeof state->name, answer->name);
    /* A device that needs a longer lock is not faulty. */
    (void)atl_copy(state->error, sizeof state->error, answer->code == ATL_E_RANGE ? "" : answer->text);
    bool changed = !before.connected || before.armed != state->armed || before.reset_ms != state->reset_ms ||
                   before.is_disarming != state->is_disarming || strcmp(before.error, state->error) != 0;
    if (changed) /* not after a plain feed: a caller that feeds in each round would spin */
        watchdog->fn(watchdog->user);
}

static void on_readable(void *user, unsigned int)
{
    struct atl_watchdog *watchdog = user;
    struct atl_watchdog_answer answer = {0};
    ssize_t size = recv(watchdog->fd, &answer, sizeof answer, MSG_DONTWAIT);
    if (size >= (ssize_t)sizeof answer && answer.magic == ATL_WATCHDOG_MAGIC) {
        answer.text[sizeof answer.text - 1] = '\0';
        answer.name[sizeof answer.name - 1] = '\0';
        handle_reply(watchdog, &answer);
    } else if (size >= 0) {
        handle_disconnect(watchdog); /* the peer has exited, or is not atoll-watchdog */
    }
}

static void try_connect(void *user)
{
    struct atl_watchdog *watchdog = user;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    watchdog->reconnect_timer = NULL;
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && atl_copy(address.sun_path, sizeof address.sun_path, watchdog->path) &&
        connect(fd, (const struct sockaddr *)&address, sizeof address) == 0) {
        watchdog->fd = fd;
        watchdog->watch = atl_loop_fd(watchdog->loop, fd, ATL_READ, on_readable, watchdog);
        (void)atl_watchdog_hello(watchdog, 0);
        return;
    }
    if (fd >= 0)
        (void)close(fd);
    watchdog->reconnect_timer = atl_loop_timer(watchdog->loop, RECONNECT_DELAY, 0, try_connect, watchdog);
}

struct atl_watchdog *atl_watchdog_open(struct atl_loop *loop, const char *path, void (*fn)(void *user),
                                       void *user)
{
    struct atl_watchdog *watchdog = atl_new0(struct atl_watchdog);
    watchdog->loop = loop;
    watchdog->path = atl_strdup(path);
    watchdog->fn = fn;
    watchdog->user = user;
    watchdog->fd = -1;
    try_connect(watchdog);
    return watchdog;
}

void atl_watchdog_close(struct atl_watchdog **watchdog)
{
    if (*watchdog == NULL)
        return;
    atl_watch_free((*watchdog)->watch);
    atl_timer_free((*watchdog)->reconnect_timer);
    if ((*watchdog)->fd >= 0)
        (void)close((*watchdog)->fd);
    free((*watchdog)->path);
    free(*watchdog);
    *watchdog = NULL;
}

const struct atl_watchdog_state *atl_watchdog_now(const struct atl_watchdog *watchdog)
{
    return &watchdog->state;
}

bool atl_watchdog_hello(struct atl_watchdog *watchdog, uint32_t timeout_ms)
{
    if (!send_request(watchdog,
                      (struct atl_watchdog_request){.verb = ATL_WATCHDOG_HELLO, .timeout_ms = timeout_ms}))
        return false;
    watchdog->state.proven_ms = timeout_ms;
    return true;
}

bool atl_watchdog_arm(struct atl_watchdog *watchdog, uint32_t timeout_ms, uint32_t reset_max_ms,
                      uint64_t deadline_ms)
{
    return send_request(watchdog, (struct atl_watchdog_request){.verb = ATL_WATCHDOG_ARM,
                                                                .deadline_ms = deadline_ms,
                                                                .timeout_ms = timeout_ms,
                                                                .reset_max_ms = reset_max_ms});
}

bool atl_watchdog_feed(struct atl_watchdog *watchdog, uint64_t deadline_ms)
{
    return send_request(watchdog,
                        (struct atl_watchdog_request){.verb = ATL_WATCHDOG_FEED, .deadline_ms = deadline_ms});
}

bool atl_watchdog_disarm(struct atl_watchdog *watchdog)
{
    if (!send_request(watchdog, (struct atl_watchdog_request){.verb = ATL_WATCHDOG_DISARM}))
        return false;
    watchdog->state.is_disarming = true;
    return true;
}
