/*
 * The single-threaded event loop of a service: descriptors (epoll), timers and ZeroMQ sockets.
 *
 * We do not use czmq's zloop, because it polls in O(descriptors) and a gateway has thousands
 * (decision 0002). A callback must not block for more than 10 ms. Call all functions from the loop's
 * thread, except atl_loop_stop(), which is safe in a signal handler.
 */
#ifndef ATL_IO_LOOP_H
#define ATL_IO_LOOP_H

#include "pure/base/base.h"

struct atl_loop;
struct atl_watch; /* a watched descriptor or ZeroMQ socket */
struct atl_timer;

constexpr int ATL_READ = 1;
constexpr int ATL_WRITE = 2;
constexpr int ATL_HANGUP = 4;

typedef void atl_ready_fn(void *user, unsigned int events); /* ATL_READ | ATL_WRITE | ATL_HANGUP */
typedef void atl_timer_fn(void *user);

struct atl_loop *atl_loop_new(void);
void atl_loop_free(struct atl_loop *loop); /* frees remaining watches and timers without calling them */

/* Runs until atl_loop_stop(). */
void atl_loop_run(struct atl_loop *loop);
void atl_loop_stop(struct atl_loop *loop);

/* Runs one round. Waits at most wait_ns for an event (-1: no limit). For tests and tools. */
void atl_loop_step(struct atl_loop *loop, atl_ns wait_ns);

#define ATL_NO_TIMEOUT ((atl_ns)INT64_MAX)

/* Runs the loop until a callback sets *done (returns true) or timeout_ns has passed (returns false). If done
 * is NULL, it runs for the whole time. atl_loop_stop() does not end the wait. */
bool atl_loop_wait(struct atl_loop *loop, const bool *done, atl_ns timeout_ns);
/* Like atl_loop_wait(), for a condition. Checks it after each round of the loop, and at least every 10 ms. */
bool atl_loop_wait_for(struct atl_loop *loop, bool (*is_done)(void *user), void *user, atl_ns timeout_ns);

/* Stops the loop on SIGTERM and SIGINT, and ignores SIGPIPE. Call once, before threads are made. */
void atl_loop_handle_signals(struct atl_loop *loop);

/* Monotonic time; cached per round of the loop, so cheap. */
atl_ns atl_loop_now(const struct atl_loop *loop);

/* Watches a descriptor, level-triggered. The loop never closes it. Removing inside a callback is allowed. */
struct atl_watch *atl_loop_fd(struct atl_loop *loop, int fd, unsigned int events, atl_ready_fn *fn,
                              void *user);
/*
 * Watches a ZeroMQ socket for ATL_READ and calls fn while it has messages. Call atl_watch_touch() after any
 * other use of the socket than receiving in fn (send, subscribe, connect).
 */
struct atl_watch *atl_loop_zmq(struct atl_loop *loop, void *socket, atl_ready_fn *fn, void *user);
void atl_watch_touch(struct atl_watch *watch);
/*
 * fn may call this when it has received a message. In a burst, the loop then calls fn again without a check,
 * so fn must accept an empty socket.
 */
void atl_watch_expect_more(struct atl_watch *watch);
void atl_watch_set(struct atl_watch *watch, unsigned int events);
void atl_watch_free(struct atl_watch *watch); /* NULL is fine */

/* Calls fn once after delay_ns, or every period_ns when that is not 0. A one-shot timer frees itself. */
struct atl_timer *atl_loop_timer(struct atl_loop *loop, atl_ns delay_ns, atl_ns period_ns, atl_timer_fn *fn,
                                 void *user);
void atl_timer_free(struct atl_timer *timer); /* NULL is fine; not after a one-shot timer has fired */

/*
 * A periodic timer that begins at once. It also fires between the callbacks of a round, so only a single
 * blocked callback can delay it. A loop has at most one, and fn must not use the loop.
 */
struct atl_timer *atl_loop_heartbeat(struct atl_loop *loop, atl_ns period_ns, atl_timer_fn *fn, void *user);
/* Fires the heartbeat if it is due. A callback with many steps calls it after each step that succeeded. */
void atl_loop_note_progress(struct atl_loop *loop);

/* Monotonic and wall-clock time, for shells. */
atl_ns atl_clock_monotonic(void);
atl_ns atl_clock_boot(void);
int64_t atl_clock_wall_seconds(void);

#endif
