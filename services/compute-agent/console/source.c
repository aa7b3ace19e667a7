/* Opens the source of a console session. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "console/worker.h"
#include "core/console/rfb.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"

constexpr int QEMU_SECONDS = 20;
constexpr int LOCK_SECONDS = 5;

/* file: a socket, opened with O_PATH. */
static int connect_file(int file)
{
    const struct timeval limit = {.tv_sec = QEMU_SECONDS};
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    (void)snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d", file);
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) != 0 ||
        connect(fd, (const struct sockaddr *)&address, sizeof address) != 0)
        return -1;
    return ATL_STEAL_FD(fd);
}

/* QEMU owns the folder and could replace its socket with a link to another. So links are not followed. */
static int connect_qemu(const char *path)
{
    ATL_CLOSE_AT_EXIT int file = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    return file < 0 ? -1 : connect_file(file);
}

static bool expect_bytes(int fd, const char *expected, size_t size)
{
    char bytes[sizeof COMPUTE_RFB_VERSION];
    return atl_read_all(fd, bytes, size) == (ssize_t)size && memcmp(bytes, expected, size) == 0;
}

/* QEMU offers one security type, "none", because only root can reach its socket. */
static bool greet_vnc(int fd)
{
    size_t size = strlen(COMPUTE_RFB_VERSION);
    return expect_bytes(fd, COMPUTE_RFB_VERSION, size) && atl_write_all(fd, COMPUTE_RFB_VERSION, size) &&
           expect_bytes(fd, "\1\1", 2) && atl_write_all(fd, "\1", 1) && expect_bytes(fd, "\0\0\0\0", 4);
}

/* QEMU leaves a second client of a serial port waiting in silence. The wait covers a session that is ending.
 */
static bool lock_serial(struct compute_console_worker *worker)
{
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s/compute-agent/%" PRIu32 "-%s.lock", atl_task_run_dir(worker->task), worker->work->vmid,
                   strrchr(worker->work->source, '/') + 1);
    return atl_lock_file(path, atl_wait_begin(LOCK_SECONDS * ATL_SECOND, 50 * ATL_MS), &worker->held_fd,
                         NULL) == ATL_OK;
}

static void on_program_end(const struct atl_process_end *end, void *user)
{
    struct compute_console_worker *worker = user;
    worker->process = NULL;
    worker->has_program_ended = true;
    if (end->exit_status <= 0)
        return;
    const char *program = worker->work->argv[0];
    /* A shell returns the status of the user's last command, and any program may fail after a hangup. */
    if (strcmp(program, "lxc-console") == 0 && worker->links[0] != NULL)
        (void)atl_fail(&worker->error, ATL_E_STATE, NULL, "cannot open the container's terminal");
    atl_task_log(worker->task, "%s exited with status %d", program, end->exit_status);
}

/*
 * The program leads a new session, so the first terminal that it opens becomes its controlling one. The
 * worker keeps that side open too, so that reading does not fail before the program has started.
 */
static enum atl_code start_program(struct compute_console_worker *worker, int *ret_fd, struct atl_error *err)
{
    static const char *const environment[] = {"TERM=xterm-256color", NULL};
    const struct winsize size = {.ws_col = 80, .ws_row = 24};
    char name[64];
    ATL_CLOSE_AT_EXIT int fd = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC | O_NONBLOCK);
    if (fd >= 0 && unlockpt(fd) == 0 && ptsname_r(fd, name, sizeof name) == 0)
        worker->held_fd = open(name, O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (worker->held_fd < 0 || ioctl(fd, TIOCSWINSZ, &size) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot create a terminal: %s", strerror(errno));
    /* lxc-attach keeps the working folder if the container has it. */
    const char *argv[32] = {"/bin/sh", "-c", "cd /root 2>/dev/null; exec \"$@\" <>\"$0\" >&0 2>&0", name};
    for (size_t i = 0; i < worker->work->n_argv && i + 5 < ATL_COUNT(argv); i++)
        argv[4 + i] = worker->work->argv[i];
    const struct atl_process_options options = {.argv = argv, .env = environment};
    ATL_TRY(atl_process_start(worker->loop, &options, on_program_end, worker, &worker->process, err));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

static void on_painter_end(const struct atl_process_end *end, void *user)
{
    struct compute_console_worker *worker = user;
    worker->painter = NULL;
    if (end->exit_status != 0 && end->signal != SIGTERM)
        (void)atl_fail(&worker->error, ATL_E_STATE, NULL, "atoll-terminal-screen failed; see the task log");
}

/* Starts the program, and the helper that shows its terminal on client_fd. */
static enum atl_code start_painter(struct compute_console_worker *worker, const char *protocol,
                                   const char *password, int client_fd, struct atl_error *err)
{
    const Atoll__Console__V1__Work *work = worker->work;
    ATL_CLOSE_AT_EXIT int terminal = -1;
    ATL_TRY(start_program(worker, &terminal, err));
    ATL_FREE_AT_EXIT char *width = atl_format("%" PRIu32, work->width);
    ATL_FREE_AT_EXIT char *height = atl_format("%" PRIu32, work->height);
    const char *const argv[] = {work->painter, protocol, width, height, NULL};
    const int pass[] = {client_fd, terminal};
    const struct atl_process_options options = {.argv = argv,
                                                .input = password,
                                                .input_size = password != NULL ? strlen(password) : 0,
                                                .pass = pass,
                                                .pass_count = ATL_COUNT(pass)};
    return atl_process_start(worker->loop, &options, on_painter_end, worker, &worker->painter, err);
}

static enum atl_code open_painted_vnc(struct compute_console_worker *worker, int *ret_fd,
                                      struct atl_error *err)
{
    const struct timeval limit = {.tv_sec = QEMU_SECONDS};
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot create a socket: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int fd = pair[0];
    enum atl_code code = start_painter(worker, "vnc", NULL, pair[1], err);
    (void)close(pair[1]);
    if (code != ATL_OK)
        return code;
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) != 0 || !greet_vnc(fd) ||
        fcntl(fd, F_SETFL, O_NONBLOCK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "atoll-terminal-screen does not answer; see the task log");
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* The first channel starts the painter. Its socket loses its name at once, so only this worker reaches it. */
static enum atl_code open_painted_spice(struct compute_console_worker *worker, int *ret_fd,
                                        struct atl_error *err)
{
    if (worker->painter_fd < 0) {
        ATL_FREE_AT_EXIT char *path = atl_format("%s.p", worker->work->socket);
        ATL_CLOSE_AT_EXIT int listener = -1;
        ATL_TRY(compute_console_listen(path, 0600, &listener, err));
        worker->painter_fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        (void)unlink(path);
        if (worker->painter_fd >= 0)
            ATL_TRY(start_painter(worker, "spice", worker->work->secret, listener, err));
    }
    ATL_CLOSE_AT_EXIT int fd = connect_file(worker->painter_fd);
    if (fd < 0 || fcntl(fd, F_SETFL, O_NONBLOCK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot connect to atoll-terminal-screen: %s",
                        strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

enum atl_code compute_console_source_open(struct compute_console_worker *worker, int *ret_fd,
                                          struct atl_error *err)
{
    const Atoll__Console__V1__Work *work = worker->work;
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__PROGRAM)
        return start_program(worker, ret_fd, err);
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SCREEN && work->painter != NULL)
        return open_painted_vnc(worker, ret_fd, err);
    if (work->painter != NULL)
        return open_painted_spice(worker, ret_fd, err);
    if (work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SERIAL && !lock_serial(worker))
        return atl_fail(err, ATL_E_STATE, NULL, "the serial port is in use by another console");
    ATL_CLOSE_AT_EXIT int fd = connect_qemu(work->source);
    if (fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot connect to VM %" PRIu32 ": %s", work->vmid,
                        strerror(errno));
    if ((work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SCREEN && !greet_vnc(fd)) ||
        fcntl(fd, F_SETFL, O_NONBLOCK) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the display of VM %" PRIu32 " does not answer", work->vmid);
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}
