/* Passes further connections to a driver that has answered a request of the same storage. */
#include "reuse.h"

#include <poll.h>
#include <sys/socket.h>

#include "io/descriptors.h"

/* Each offer is answered once, so the socket has room and the send does not block. */
bool worker_reuse_pass(int control, int connection)
{
    char byte = 0;
    return recv(control, &byte, 1, MSG_DONTWAIT) == 1 &&
           atl_descriptors_send(control, &byte, 1, &connection, 1);
}

bool worker_reuse_offer(int control)
{
    return send(control, "", 1, MSG_NOSIGNAL) == 1;
}

int worker_reuse_wait(int control, int timeout_ms)
{
    struct atl_descriptors passed;
    char byte = 0;
    /* After the shutdown, a connection has either arrived, or the worker fails to pass it. None is lost. */
    if (poll(&(struct pollfd){.fd = control, .events = POLLIN}, 1, timeout_ms) != 1)
        (void)shutdown(control, SHUT_RD);
    if (atl_descriptors_receive(control, &byte, 1, &passed) == 1 && passed.count == 1)
        return passed.fds[0];
    atl_descriptors_close(&passed);
    return -1;
}
