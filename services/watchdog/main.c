/*
 * atoll-watchdog: feeds the machine's watchdog, but only when ha-lrm requests it.
 *
 * Each feed carries a deadline, which is checked immediately before the byte is written. If the client
 * disconnects or this program exits, the watchdog keeps running and resets the machine unless feeding resumes
 * in time. The program depends on the kernel alone: it uses no bus, no tree and no pageable memory.
 */
/* Security of watchdog. Outside input: none. */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <poll.h>
#include <pwd.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "ha/watchdog.h"
#include "io/fs.h"
#include "io/log.h"
#include "service/service.h"
#include "timer.h"

struct mux {
    uid_t user; /* may connect, in addition to root */
    int listener;
    int client; /* -1: none */
    struct watchdog_timer timer;
    struct atl_error last_error; /* kept so that each error is logged once */
};

constexpr int ALIVE_MS = 10000;

/* --- requests --- */

/* Logs why the watchdog is unusable, if the reason has changed. */
static void log_device_error(struct mux *mux, const struct atl_error *err)
{
    if (mux->timer.is_armed || err->code == ATL_E_DEADLINE || err->code == ATL_E_RANGE)
        return;
    if (strcmp(mux->last_error.text, err->text) != 0 && err->text[0] != '\0')
        atl_log(ATL_ERROR, "not-armed", "%s", err->text);
    mux->last_error = *err;
}

static void handle_request(struct mux *mux, const struct atl_watchdog_request *request)
{
    struct watchdog_timer *timer = &mux->timer;
    struct atl_watchdog_answer answer = {.magic = ATL_WATCHDOG_MAGIC, .verb = request->verb};
    struct atl_error err = {0};
    switch ((enum atl_watchdog_verb)request->verb) {
    case ATL_WATCHDOG_HELLO:
        answer.code = watchdog_check(timer, request->timeout_ms, &err);
        log_device_error(mux, &err);
        break;
    case ATL_WATCHDOG_ARM:
        answer.code = watchdog_arm(timer, request, &err);
        log_device_error(mux, &err);
        break;
    case ATL_WATCHDOG_FEED:
        answer.code = watchdog_feed(timer, request->deadline_ms, &err);
        break;
    case ATL_WATCHDOG_DISARM:
        answer.code = watchdog_disarm(timer, &err);
        break;
    }
    answer.timeout_ms = timer->is_armed ? timer->device.timeout_ms : 0;
    if (timer->is_armed || answer.code == ATL_OK || answer.code == ATL_E_RANGE)
        answer.reset_ms = timer->device.reset_ms;
    answer.is_stuck = answer.code != ATL_OK && watchdog_is_stuck(timer);
    (void)atl_copy(answer.name, sizeof answer.name, timer->device.name);
    (void)atl_copy(answer.text, sizeof answer.text, err.text);
    (void)send(mux->client, &answer, sizeof answer, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* --- the client --- */

static void close_client(struct mux *mux, const char *why)
{
    (void)close(mux->client);
    mux->client = -1;
    atl_log(mux->timer.is_armed ? ATL_WARNING : ATL_INFO, "client-gone", "%s%s", why,
            mux->timer.is_armed ? "; the watchdog keeps running" : "");
}

static void read_client(struct mux *mux)
{
    struct atl_watchdog_request request;
    ssize_t size = recv(mux->client, &request, sizeof request, MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (size <= 0)
        close_client(mux, "the client disconnected");
    else if (!atl_watchdog_request_valid(&request, (size_t)size))
        close_client(mux, "the client sent an invalid message");
    else
        handle_request(mux, &request);
}

static void accept_client(struct mux *mux)
{
    struct ucred peer = {0};
    socklen_t size = sizeof peer;
    int fd = accept4(mux->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0)
        return;
    bool known = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
                 (peer.uid == mux->user || peer.uid == 0);
    if (!known) {
        atl_log(ATL_WARNING, "client-refused", "user %u may not feed the watchdog", peer.uid);
        (void)close(fd);
        return;
    }
    if (mux->client >= 0) /* only one ha-lrm runs, so the older connection is stale */
        close_client(mux, "a new client replaced the previous one");
    mux->client = fd;
}

/* --- the program --- */

static volatile sig_atomic_t ended;

static void on_signal(int)
{
    ended = 1;
}

static int listen_at(const char *path, uid_t user)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)unlink(path);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || !atl_copy(address.sun_path, sizeof address.sun_path, path) ||
        bind(fd, (const struct sockaddr *)&address, sizeof address) != 0 || chmod(path, 0600) != 0 ||
        chown(path, user, (gid_t)-1) != 0 || listen(fd, 4) != 0) {
        atl_log(ATL_ERROR, "no-socket", "%s: %s", path, strerror(errno));
        if (fd >= 0)
            (void)close(fd);
        return -1;
    }
    return fd;
}

/* High load must not delay a feed: use real-time priority and lock the memory. */
static void raise_priority(void)
{
    const struct sched_param first = {.sched_priority = 1};
    if (sched_setscheduler(0, SCHED_FIFO, &first) != 0)
        atl_log(ATL_INFO, "not-first", "cannot get real-time priority: %s", strerror(errno));
    if (mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) != 0)
        atl_log(ATL_INFO, "not-locked", "cannot lock memory, it may be paged out: %s", strerror(errno));
}

/* Writes the pid to RUN/watchdog.ready and notifies systemd. */
static bool notify_ready(const char *run_dir)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/watchdog.ready", run_dir);
    ATL_FREE_AT_EXIT char *pid = atl_format("%d\n", (int)getpid());
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0644};
    bool done = atl_fs_write(path, pid, strlen(pid), &options, NULL) == ATL_OK;
    if (!done)
        atl_log(ATL_ERROR, "not-ready", "%s: %s", path, strerror(errno));
    atl_notify("READY=1");
    return done;
}

static void run_loop(struct mux *mux)
{
    while (!ended) {
        struct pollfd fds[] = {{.fd = mux->listener, .events = POLLIN},
                               {.fd = mux->client, .events = POLLIN}};
        int count = poll(fds, ATL_COUNT(fds), ALIVE_MS);
        atl_notify("WATCHDOG=1"); /* systemd's service watchdog, which covers only this program */
        if (count < 0)
            continue;
        if (fds[1].revents != 0)
            read_client(mux);
        if (fds[0].revents != 0)
            accept_client(mux);
    }
}

static const char help[] =
    "Usage: atoll-watchdog [--device PATH] [--run-dir DIR] [--user NAME]\n"
    "Feeds the machine's watchdog, but only when atoll-ha-lrm requests it.\n"
    "\n"
    "  --device PATH  watchdog device (default /dev/watchdog); identity:NAME selects it by its name in\n"
    "                 /sys/class/watchdog/*/identity; unix:PATH is a simulated device\n"
    "  --run-dir DIR  folder for watchdog/mux.sock (default /run/atoll)\n"
    "  --class DIR    sysfs folder of the watchdogs (default /sys/class/watchdog)\n"
    "  --user NAME    user who may connect in addition to root (default atoll-lrm)\n"
    "  --version      show the version\n"
    "  --help         show this help\n";

/* Returns the exit code, or -1 to continue. */
static int read_options(int argc, char **argv, const char **ret_run_dir, const char **ret_user,
                        const char **ret_device)
{
    static const struct option options[] = {
        {"device", required_argument, NULL, 'd'},
        {"run-dir", required_argument, NULL, 'r'},
        {"user", required_argument, NULL, 'u'},
        {"class", required_argument, NULL, 'c'},
        {"version", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},
        {"state-dir", required_argument, NULL, 's'},
        {"node", required_argument, NULL, 's'},
        {NULL, 0, NULL, 0},
    };
    for (int letter = 0; (letter = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (letter == 'd')
            *ret_device = optarg;
        else if (letter == 'r')
            *ret_run_dir = optarg;
        else if (letter == 'c')
            watchdog_class = optarg;
        else if (letter == 'u')
            *ret_user = optarg;
        else if (letter == 'v')
            return printf("atoll-watchdog %s\n", atl_version()) < 0;
        else if (letter == 'h')
            return printf("%s", help) < 0;
        else if (letter != 's') /* 's': options that every service gets and this one ignores */
            return 2;
    }
    return -1;
}

int main(int argc, char **argv)
{
    const struct sigaction end = {.sa_handler = on_signal};
    struct mux mux = {.client = -1};
    const char *device = "/dev/watchdog";
    const char *run_dir = "/run/atoll";
    const char *user = "atoll-lrm";
    int code = read_options(argc, argv, &run_dir, &user, &device);
    if (code >= 0)
        return code;
    atl_log_open(&(const struct atl_log_options){.identifier = "atoll-watchdog"});
    const struct passwd *entry = getpwnam(user);
    if (entry == NULL) {
        atl_log(ATL_ERROR, "no-user", "there is no user '%s'", user);
        return 1;
    }
    ATL_FREE_AT_EXIT char *path = atl_format("%s/watchdog/mux.sock", run_dir);
    mux.user = entry->pw_uid;
    mux.listener = listen_at(path, mux.user);
    if (mux.listener < 0)
        return 1;
    (void)sigaction(SIGTERM, &end, NULL);
    (void)sigaction(SIGINT, &end, NULL);
    raise_priority();
    watchdog_timer_init(&mux.timer, device, run_dir);
    struct atl_error err = {0};
    (void)watchdog_check(&mux.timer, 0, &err); /* the device may appear later */
    log_device_error(&mux, &err);
    const bool is_ready = notify_ready(run_dir);
    if (is_ready)
        run_loop(&mux);
    if (mux.timer.is_armed)
        atl_log(ATL_WARNING, "ends-armed",
                "exiting while %s is armed: restart atoll-watchdog within %u ms to avoid a reset", device,
                mux.timer.device.timeout_ms);
    watchdog_timer_done(&mux.timer);
    return is_ready ? 0 : 1;
}
