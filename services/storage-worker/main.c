/* atoll-storage-worker: starts atoll-storage-driver, as root, for each connection of storage-agent. */
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "files_socket.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "service/service.h"

enum { DRIVERS_MAX = 512 };

struct worker {
    struct atl_program *program;
    struct worker_files *files;
    char *driver; /* its path */
    int fd;
    struct atl_watch *watch;
    struct atl_process *drivers[DRIVERS_MAX]; /* NULL: a free place */
};

static void on_driver_ended(const struct atl_process_end *end, void *user)
{
    struct atl_process **place = user;
    *place = NULL;
    if (end->signal != 0)
        atl_log(ATL_WARNING, "driver-killed", "a storage driver was killed by signal %d", end->signal);
}

/* Other services can override the mode of the socket's folder. */
static bool is_storage_agent(int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
        return false;
    const struct passwd *agent = getpwnam("atoll-storage");
    return peer.uid == 0 || (agent != NULL && peer.uid == agent->pw_uid);
}

static void on_connection(void *user, unsigned int events)
{
    (void)events;
    struct worker *worker = user;
    ATL_CLOSE_AT_EXIT int fd = accept4(worker->fd, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 || !is_storage_agent(fd))
        return;
    size_t place = 0;
    while (place < DRIVERS_MAX && worker->drivers[place] != NULL)
        place++;
    if (place == DRIVERS_MAX) {
        atl_log(ATL_WARNING, "driver-limit", "%d storage drivers are already running", DRIVERS_MAX);
        return;
    }
    const char *const argv[] = {worker->driver, worker->program->run_dir, worker->program->state_dir, NULL};
    ATL_FREE_AT_EXIT char *node = atl_format("ATOLL_NODE=%s", worker->program->node);
    const char *const env[] = {node, NULL};
    const struct atl_process_options options = {.argv = argv, .env = env, .stdin_fd = fd, .stdout_fd = fd};
    struct atl_error error = {0};
    if (atl_process_start(worker->program->loop, &options, on_driver_ended, &worker->drivers[place],
                          &worker->drivers[place], &error) != ATL_OK)
        atl_log(ATL_ERROR, "driver-failed", "%s", error.text);
}

static char *find_driver(void)
{
    char own[PATH_MAX] = "";
    char *slash = readlink("/proc/self/exe", own, sizeof own - 1) > 0 ? strrchr(own, '/') : NULL;
    if (slash == NULL)
        return NULL;
    *slash = '\0';
    return atl_format("%s/atoll-storage-driver", own);
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct worker *worker = atl_new0(struct worker);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/storage-worker/worker.sock", program->run_dir);
    *ret_self = worker;
    worker->program = program;
    worker->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    worker->driver = find_driver();
    if (worker->driver == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot find the folder of the program: %s", strerror(errno));
    if (!atl_copy(address.sun_path, sizeof address.sun_path, path))
        return atl_fail(err, ATL_E_INVALID, NULL, "the path '%s' is too long for a socket", path);
    (void)unlink(path); /* left by an earlier run */
    const struct passwd *agent = getpwnam("atoll-storage");
    if (worker->fd < 0 || bind(worker->fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chown(path, 0, agent != NULL ? agent->pw_gid : 0) != 0 || chmod(path, 0660) != 0 ||
        listen(worker->fd, DRIVERS_MAX) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot listen on '%s': %s", path, strerror(errno));
    worker->watch = atl_loop_fd(program->loop, worker->fd, ATL_READ, on_connection, worker);
    return worker_files_open(program, worker->driver, &worker->files, err);
}

/* Running drivers finish their requests. */
static void stop(void *self)
{
    struct worker *worker = self;
    if (worker == NULL)
        return;
    for (size_t i = 0; i < DRIVERS_MAX; i++)
        atl_process_detach(&worker->drivers[i]);
    atl_watch_free(worker->watch);
    atl_close_ptr(&worker->fd);
    worker_files_close(worker->files);
    free(worker->driver);
    free(worker);
}

int main(int argc, char **argv)
{
    return atl_program_main(&(const struct atl_program_spec){.name = "storage-worker",
                                                             .summary = "storage drivers that need root",
                                                             .start = start,
                                                             .stop = stop},
                            argc, argv);
}
