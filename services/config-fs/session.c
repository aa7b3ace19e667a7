/* Reads the kernel's requests in the service's loop. */
#include "session.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <stdlib.h>
#include <time.h>

#include "io/log.h"
#include "store.h"

constexpr atl_ns TURN = 10 * ATL_MS;
constexpr atl_ns SETTLE_EVERY = 20 * ATL_MS;

atl_ns fs_wall_clock(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * ATL_SECOND + now.tv_nsec;
}

static void begin_work(struct fs *fs)
{
    atl_arena_reset(&fs->arena);
    fs->now = fs_wall_clock();
    fs_settle_hidden(fs);
}

/* Returns false if no request has come for a millisecond. */
static bool serve_request(struct fs_session *session)
{
    int size = fuse_session_receive_buf(session->fuse, &session->buffer);
    if (size == -EAGAIN || size == -EINTR)
        return poll(&(struct pollfd){.fd = fuse_session_fd(session->fuse), .events = POLLIN}, 1, 1) > 0;
    if (size <= 0) {
        atl_log(ATL_WARNING, "unmounted", "the folder was unmounted; restarting to mount it again");
        atl_loop_stop(session->loop);
        return false;
    }
    begin_work(&session->fs);
    fuse_session_process_buf(session->fuse, &session->buffer);
    return true;
}

static void on_readable(void *user, unsigned int events);

/* A request runs the loop while it waits for config-store. Only a timer's callback may do that. */
static void on_turn(void *user)
{
    struct fs_session *session = user;
    session->turn = NULL;
    session->is_due = false;
    atl_watch_free(session->watch);
    atl_ns end = atl_clock_monotonic() + TURN;
    while (serve_request(session))
        if (atl_clock_monotonic() >= end)
            break;
    begin_work(&session->fs);
    session->watch =
        atl_loop_fd(session->loop, fuse_session_fd(session->fuse), ATL_READ, on_readable, session);
    if (session->fs.hidden_count > 0)
        session->turn = atl_loop_timer(session->loop, SETTLE_EVERY, 0, on_turn, session);
}

static void on_readable(void *user, unsigned int)
{
    struct fs_session *session = user;
    if (session->is_due)
        return;
    atl_timer_free(session->turn);
    session->turn = atl_loop_timer(session->loop, 0, 0, on_turn, session);
    session->is_due = true;
}

enum atl_code fs_session_open(struct atl_bus *bus, const char *device, struct fs_session **ret_session,
                              struct atl_error *err)
{
    struct fs_session *session = atl_new0(struct fs_session);
    char program[] = "atoll-config-fs";
    char *words[] = {program, NULL};
    struct fuse_args args = FUSE_ARGS_INIT(1, words);
    session->fuse = fuse_session_new(&args, &fs_requests, sizeof fs_requests, session);
    fuse_opt_free_args(&args);
    if (session->fuse == NULL || atl_text_after(device, "/dev/fd/") == NULL ||
        fuse_session_mount(session->fuse, device) != 0 ||
        fcntl(fuse_session_fd(session->fuse), F_SETFL, O_NONBLOCK) != 0) {
        fs_session_close(&session);
        return atl_fail(err, ATL_E_IO, "device", "'%s' is not a descriptor from atoll-config-mount", device);
    }
    /* cppcheck-suppress getgrnamCalled ; no other thread looks up a group */
    const struct group *readers = getgrnam("www-data");
    session->group = readers != NULL ? readers->gr_gid : 0;
    session->root = fs_inodes_look_up(&session->inodes, "", S_IFDIR);
    session->fs.store = fs_store_new(&session->fs, bus);
    session->loop = atl_bus_loop(bus);
    session->watch =
        atl_loop_fd(session->loop, fuse_session_fd(session->fuse), ATL_READ, on_readable, session);
    *ret_session = session;
    return ATL_OK;
}

void fs_session_close(struct fs_session **pointer)
{
    struct fs_session *session = ATL_STEAL(*pointer);
    if (session == NULL)
        return;
    atl_timer_free(session->turn);
    atl_watch_free(session->watch);
    if (session->fuse != NULL)
        fuse_session_destroy(session->fuse);
    free(session->buffer.mem);
    fs_done(&session->fs);
    fs_store_free(&session->fs.store);
    fs_inodes_done(&session->inodes);
    free(session);
}
