/* Keeps the name and the folders of the node, and connects to storage-worker. */
#include "process/process.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "core/volume.h"
#include "io/fs.h"
#include "io/wait.h"

#define RESTART_TIMEOUT (3 * ATL_SECOND)

static char node_name[STORAGE_ID_MAX] = "node";
static char run_folder[STORAGE_PATH_MAX];
static char state_folder[STORAGE_PATH_MAX];

void storage_process_set_node(const char *node)
{
    (void)atl_copy(node_name, sizeof node_name, node);
}

const char *storage_process_node(void)
{
    return node_name;
}

void storage_process_set_folders(const char *run_dir, const char *state_dir)
{
    (void)atl_copy(run_folder, sizeof run_folder, run_dir); /* the paths of sockets are much shorter */
    (void)atl_copy(state_folder, sizeof state_folder, state_dir);
}

const char *storage_process_run_dir(void)
{
    return run_folder;
}

const char *storage_process_state_dir(void)
{
    return state_folder;
}

void storage_close_fd(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd);
    *fd = -1;
}

int storage_worker_connect(const char *name, int type)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/storage-worker/%s", storage_process_run_dir(), name);
    struct atl_wait wait = atl_wait_begin(RESTART_TIMEOUT, 50 * ATL_MS);
    (void)atl_copy(address.sun_path, sizeof address.sun_path, path); /* the worker refuses a longer path */
    do {
        ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
            return ATL_STEAL_FD(fd);
    } while (atl_wait_pause(&wait));
    return -1;
}
