/* See handover.h. */
#include "io/handover.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/fnv.h"

enum { WAIT_MS = 30000 };

struct parcel {
    char byte;
    struct iovec part;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
    struct msghdr message;
};

static void parcel_init(struct parcel *parcel)
{
    *parcel = (struct parcel){.part = {.iov_base = &parcel->byte, .iov_len = 1},
                              .message = {.msg_iov = &parcel->part,
                                          .msg_iovlen = 1,
                                          .msg_control = parcel->control,
                                          .msg_controllen = sizeof parcel->control}};
}

const char *atl_handover_path(const char *run_dir, const char *service, const char *upid,
                              struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s/%016" PRIx64 ".sock", run_dir, service,
                            atl_fnv64_text(ATL_FNV64_INIT, upid));
}

static bool wait_readable(int fd)
{
    errno = ETIMEDOUT;
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, WAIT_MS) == 1;
}

static int accept_one(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_CLOSE_AT_EXIT int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    errno = ENAMETOOLONG;
    if (listener < 0 || !atl_copy(address.sun_path, sizeof address.sun_path, path) ||
        bind(listener, (const struct sockaddr *)&address, sizeof address) != 0)
        return -1;
    const bool has_caller = chmod(path, 0600) == 0 && listen(listener, 1) == 0 && wait_readable(listener);
    const int connection = has_caller ? accept4(listener, NULL, NULL, SOCK_CLOEXEC) : -1;
    const int error = errno;
    (void)unlink(path); /* no other task has this name */
    errno = error;
    return connection;
}

enum atl_code atl_handover_accept(const char *path, int *ret_connection, int *ret_fd, struct atl_error *err)
{
    struct parcel parcel;
    parcel_init(&parcel);
    ATL_CLOSE_AT_EXIT int connection = accept_one(path);
    if (connection < 0 || !wait_readable(connection) ||
        recvmsg(connection, &parcel.message, MSG_CMSG_CLOEXEC) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "the command has not passed its file: %s", strerror(errno));
    const struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    if (header == NULL || header->cmsg_type != SCM_RIGHTS)
        return atl_fail(err, ATL_E_IO, NULL, "the command has passed no file");
    memcpy(ret_fd, CMSG_DATA(header), sizeof *ret_fd);
    *ret_connection = ATL_STEAL_FD(connection);
    return ATL_OK;
}

int atl_handover_send(const char *path, int fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct parcel parcel;
    parcel_init(&parcel);
    struct cmsghdr *header = (void *)parcel.control;
    *header =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), &fd, sizeof fd);
    ATL_CLOSE_AT_EXIT int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (connection < 0 || !atl_copy(address.sun_path, sizeof address.sun_path, path) ||
        connect(connection, (const struct sockaddr *)&address, sizeof address) != 0 ||
        sendmsg(connection, &parcel.message, MSG_NOSIGNAL) < 0)
        return -1;
    return ATL_STEAL_FD(connection);
}
