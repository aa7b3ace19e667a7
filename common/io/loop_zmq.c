/* ZeroMQ sockets in the loop. A separate file, so that a program without the bus needs no ZeroMQ. */
#include <zmq.h>

#include "io/loop_internal.h"

static bool is_readable(void *socket)
{
    int events = 0;
    size_t size = sizeof events;
    return zmq_getsockopt(socket, ZMQ_EVENTS, &events, &size) == 0 && (events & ZMQ_POLLIN);
}

struct atl_watch *atl_loop_zmq(struct atl_loop *loop, void *socket, atl_ready_fn *fn, void *user)
{
    int fd = -1;
    size_t size = sizeof fd;
    int rc = zmq_getsockopt(socket, ZMQ_FD, &fd, &size);
    atl_assert(rc == 0);
    return atl_loop_socket(loop, fd, socket, is_readable, fn, user);
}
