/* See reuse.h. */
#include "reuse.h"

#include <poll.h>
#include <string.h>
#include <sys/socket.h>

struct parcel {
    char byte;
    struct iovec part;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    struct msghdr message;
};

static void parcel_init(struct parcel *parcel)
{
    *parcel = (struct parcel){0};
    parcel->part = (struct iovec){.iov_base = &parcel->byte, .iov_len = 1};
    parcel->message.msg_iov = &parcel->part;
    parcel->message.msg_iovlen = 1;
    parcel->message.msg_control = parcel->control;
    parcel->message.msg_controllen = sizeof parcel->control;
}

bool worker_reuse_pass(int control, int connection)
{
    const struct cmsghdr head = {
        .cmsg_len = CMSG_LEN(sizeof connection), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    struct parcel parcel;
    parcel_init(&parcel);
    if (recv(control, &parcel.byte, 1, MSG_DONTWAIT) != 1)
        return false;
    memcpy(parcel.control, &head, sizeof head);
    memcpy(parcel.control + CMSG_LEN(0), &connection, sizeof connection);
    return sendmsg(control, &parcel.message, MSG_DONTWAIT | MSG_NOSIGNAL) == 1;
}

bool worker_reuse_offer(int control)
{
    return send(control, "", 1, MSG_NOSIGNAL) == 1;
}

int worker_reuse_wait(int control, int timeout_ms)
{
    struct parcel parcel;
    int connection = -1;
    parcel_init(&parcel);
    /* After the shutdown, a connection has either arrived, or the worker fails to pass it. None is lost. */
    if (poll(&(struct pollfd){.fd = control, .events = POLLIN}, 1, timeout_ms) != 1)
        (void)shutdown(control, SHUT_RD);
    if (recvmsg(control, &parcel.message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC) == 1 &&
        parcel.message.msg_controllen > 0)
        memcpy(&connection, parcel.control + CMSG_LEN(0), sizeof connection);
    return connection;
}
