/* A command of root passes an open file to its task, which may not be able to open that file. */
#include "io/handover.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/descriptors.h"
#include "io/fs.h"
#include "pure/base/fnv.h"

constexpr int WAIT_MS = 30000;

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
    ATL_CLEANUP(atl_descriptors_close) struct atl_descriptors passed = {0};
    char byte = 0;
    ATL_CLOSE_AT_EXIT int connection = accept_one(path);
    if (connection < 0 || !wait_readable(connection) ||
        atl_descriptors_receive(connection, &byte, 1, &passed) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "the command has not passed its file: %s", strerror(errno));
    if (passed.count == 0)
        return atl_fail(err, ATL_E_IO, NULL, "the command has passed no file");
    *ret_fd = passed.fds[--passed.count];
    *ret_connection = ATL_STEAL_FD(connection);
    return ATL_OK;
}

int atl_handover_send(const char *path, int fd)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_CLOSE_AT_EXIT int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (connection < 0 || !atl_copy(address.sun_path, sizeof address.sun_path, path) ||
        connect(connection, (const struct sockaddr *)&address, sizeof address) != 0 ||
        !atl_descriptors_send(connection, "", 1, &fd, 1))
        return -1;
    return ATL_STEAL_FD(connection);
}
