/* atoll-storage-worker: gives each connection of storage-agent to an atoll-storage-driver, as root. */
/* Security of storage-worker. Outside input: none. */
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "core/request.h"
#include "files_socket.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "pure/storage/storage_types.h"
#include "reuse.h"
#include "service/service.h"

constexpr int DRIVERS_MAX = 512;
constexpr int PEEK_BYTES = 32 << 10;
constexpr atl_ns REQUEST_TIMEOUT = ATL_SECOND;

/* A place is free while it has neither a connection nor a process. */
struct place {
    struct worker *worker;
    int connection; /* these three until the request has arrived */
    struct atl_watch *watch;
    struct atl_timer *timer;
    struct atl_process *driver;
    char *storage; /* the driver serves further requests for this one; may be NULL */
    int control;   /* see reuse.h */
};

struct worker {
    struct atl_program *program;
    struct worker_files *files;
    char *driver; /* its path */
    int fd;
    struct atl_watch *watch;
    struct place places[DRIVERS_MAX];
};

static void drop_connection(struct place *place)
{
    atl_watch_free(ATL_STEAL(place->watch));
    atl_timer_free(ATL_STEAL(place->timer));
    atl_close_ptr(&place->connection);
    place->connection = -1;
}

static void forget_driver(struct place *place)
{
    place->driver = NULL;
    free(ATL_STEAL(place->storage));
    atl_close_ptr(&place->control);
    place->control = -1;
}

static void on_driver_ended(const struct atl_process_end *end, void *user)
{
    forget_driver(user);
    if (end->signal != 0)
        atl_log(ATL_WARNING, "driver-killed", "a storage driver was killed by signal %d", end->signal);
}

static bool is_reusable(const Atoll__Storage__V1__WorkerRequest *request)
{
    return request->type != NULL ? atl_storage_type_of(request->type)->reuses_driver
                                 : worker_request_is_ceph_command(request);
}

/* Returns the storage of the waiting request if its driver can be reused, and NULL otherwise. */
static char *peek_storage(int connection)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__WorkerRequest *request = NULL;
    char *text = atl_arena_alloc(&arena, PEEK_BYTES);
    const ssize_t size = recv(connection, text, PEEK_BYTES, MSG_PEEK | MSG_DONTWAIT);
    if (size <= 0 || worker_request_read(text, (size_t)size, &arena, &request, NULL) != ATL_OK ||
        !is_reusable(request))
        return NULL;
    return atl_format("%s", request->storage);
}

/* The first free driver gets the request, so that the others become idle and exit. */
static bool reuse_driver(const struct worker *worker, const char *storage, int connection)
{
    for (const struct place *place = worker->places; place < worker->places + DRIVERS_MAX; place++)
        if (place->storage != NULL && strcmp(place->storage, storage) == 0 &&
            worker_reuse_pass(place->control, connection))
            return true;
    return false;
}

static void start_driver(struct place *place)
{
    const struct worker *worker = place->worker;
    int pair[2] = {-1, -1};
    const bool is_reused =
        place->storage != NULL && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0;
    ATL_CLOSE_AT_EXIT int passed = pair[1];
    place->control = pair[0];
    ATL_FREE_AT_EXIT char *node = atl_format("ATOLL_NODE=%s", worker->program->node);
    const char *const argv[] = {worker->driver, worker->program->run_dir, worker->program->state_dir, NULL};
    const char *const env[] = {node, is_reused ? WORKER_REUSE_VARIABLE "=1" : NULL, NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .env = env,
                                                .pass = &passed,
                                                .pass_count = is_reused,
                                                .stdin_fd = place->connection,
                                                .stdout_fd = place->connection};
    struct atl_error error = {0};
    if (atl_process_start(worker->program->loop, &options, on_driver_ended, place, &place->driver, &error) ==
        ATL_OK)
        return;
    atl_log(ATL_ERROR, "driver-failed", "%s", error.text);
    forget_driver(place);
}

static void on_request(void *user, unsigned int)
{
    struct place *place = user;
    ATL_FREE_AT_EXIT char *storage = peek_storage(place->connection);
    if (storage == NULL || !reuse_driver(place->worker, storage, place->connection)) {
        place->storage = ATL_STEAL(storage);
        start_driver(place);
    }
    drop_connection(place);
}

/* A new driver waits for the request. */
static void on_request_late(void *user)
{
    struct place *place = user;
    place->timer = NULL;
    on_request(place, 0);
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

static void on_connection(void *user, unsigned int)
{
    struct worker *worker = user;
    ATL_CLOSE_AT_EXIT int fd = accept4(worker->fd, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0 || !is_storage_agent(fd))
        return;
    struct place *place = worker->places;
    while (place < worker->places + DRIVERS_MAX && (place->driver != NULL || place->connection >= 0))
        place++;
    if (place == worker->places + DRIVERS_MAX) {
        atl_log(ATL_WARNING, "driver-limit", "%d storage drivers are already running", DRIVERS_MAX);
        return;
    }
    place->connection = ATL_STEAL_FD(fd);
    place->watch = atl_loop_fd(worker->program->loop, place->connection, ATL_READ, on_request, place);
    place->timer = atl_loop_timer(worker->program->loop, REQUEST_TIMEOUT, 0, on_request_late, place);
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct worker *worker = atl_new0(struct worker);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *path = atl_format("%s/storage-worker/worker.sock", program->run_dir);
    *ret_self = worker;
    worker->program = program;
    for (size_t i = 0; i < DRIVERS_MAX; i++)
        worker->places[i] = (struct place){.worker = worker, .connection = -1, .control = -1};
    worker->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    worker->driver = atl_process_sibling_dup("atoll-storage-driver");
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
    for (size_t i = 0; i < DRIVERS_MAX; i++) {
        struct place *place = &worker->places[i];
        if (place->connection >= 0)
            start_driver(place);
        drop_connection(place);
        atl_process_detach(&place->driver);
        forget_driver(place);
    }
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
