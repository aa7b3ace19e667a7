/* Unix sockets between a worker, QEMU and the servers of disks. */
#include "vm/sockets.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "io/fs.h"

constexpr int BACKLOG = 64; /* a connection for each disk */

static int open_socket(const char *path, struct sockaddr_un *address)
{
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    errno = ENAMETOOLONG;
    return atl_copy(address->sun_path, sizeof address->sun_path, path)
               ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)
               : -1;
}

int compute_vm_socket_listen(const char *path)
{
    struct sockaddr_un address;
    (void)unlink(path); /* a killed worker may have left it */
    ATL_CLOSE_AT_EXIT int fd = open_socket(path, &address);
    if (fd < 0 || fchmod(fd, 0600) != 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        listen(fd, BACKLOG) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}

int compute_vm_socket_connect(const char *path)
{
    struct sockaddr_un address;
    ATL_CLOSE_AT_EXIT int fd = open_socket(path, &address);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}
