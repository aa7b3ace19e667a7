/* Passes open files with a message over a Unix socket. */
#include "io/descriptors.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr int CONTROL_BYTES = CMSG_SPACE(ATL_DESCRIPTORS_MAX * sizeof(int));

bool atl_descriptors_send(int socket, const void *bytes, size_t size, const int *fds, size_t count)
{
    alignas(struct cmsghdr) char control[CONTROL_BYTES] = {0};
    struct iovec part = {.iov_base = (void *)(uintptr_t)bytes, .iov_len = size};
    struct msghdr message = {.msg_iov = &part, .msg_iovlen = 1};
    atl_assert(count <= ATL_DESCRIPTORS_MAX);
    if (count > 0) {
        const struct cmsghdr head = {
            .cmsg_len = CMSG_LEN(count * sizeof *fds), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
        memcpy(control, &head, sizeof head);
        memcpy(control + CMSG_LEN(0), fds, count * sizeof *fds);
        message.msg_control = control;
        message.msg_controllen = CMSG_SPACE(count * sizeof *fds);
    }
    ssize_t sent = sendmsg(socket, &message, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR)
        sent = sendmsg(socket, &message, MSG_NOSIGNAL);
    return sent == (ssize_t)size;
}

ssize_t atl_descriptors_receive(int socket, void *bytes, size_t size, struct atl_descriptors *ret_descriptors)
{
    alignas(struct cmsghdr) char control[CONTROL_BYTES] = {0};
    struct iovec part = {.iov_base = bytes, .iov_len = size};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    ssize_t got = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    while (got < 0 && errno == EINTR)
        got = recvmsg(socket, &message, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *head = got >= 0 ? CMSG_FIRSTHDR(&message) : NULL;
    ret_descriptors->count = 0;
    if (head != NULL && head->cmsg_level == SOL_SOCKET && head->cmsg_type == SCM_RIGHTS) {
        ret_descriptors->count = (head->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(ret_descriptors->fds, control + CMSG_LEN(0), ret_descriptors->count * sizeof(int));
    }
    if (got < 0 || (message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) == 0)
        return got;
    errno = EMSGSIZE;
    return -1;
}

void atl_descriptors_close(struct atl_descriptors *descriptors)
{
    while (descriptors->count > 0)
        (void)close(descriptors->fds[--descriptors->count]);
}
