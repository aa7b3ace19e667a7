/* Replication: QMP commands for the disks of a running or a stopped guest. */
#include <errno.h>
#include <json-c/json.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/process.h"
#include "replica/replica.h"

enum { ANSWER_MAX = 8 << 20 };

static const atl_ns answer_within = 120 * ATL_SECOND;

static void on_daemon_ended(const struct atl_process_end *end, void *user)
{
    (void)end;
    ((struct compute_replica_monitor *)user)->daemon_ended = true;
}

enum atl_code compute_replica_open_monitor(struct compute_replica_monitor *monitor,
                                           struct compute_vm_task *worker, bool running,
                                           struct atl_error *err)
{
    /* If the worker is killed, the daemon must release the images. */
    static const char *const argv[] = {"setpriv",
                                       "--pdeathsig=TERM",
                                       "--no-new-privs",
                                       "--bounding-set=-all,+dac_override",
                                       "qemu-storage-daemon",
                                       "--chardev",
                                       "socket,id=qmp,fd=3",
                                       "--monitor",
                                       "chardev=qmp",
                                       NULL};
    int ends[2];
    *monitor = (struct compute_replica_monitor){.worker = worker, .socket = -1};
    if (running)
        return ATL_OK;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a socket: %s", strerror(errno));
    monitor->socket = ends[0];
    const struct atl_process_options options = {.argv = argv, .pass = &ends[1], .pass_count = 1};
    enum atl_code code = atl_process_start(atl_task_loop(worker->task), &options, on_daemon_ended, monitor,
                                           &monitor->daemon, err);
    (void)close(ends[1]);
    return code == ATL_OK ? compute_replica_command(monitor, "qmp_capabilities", "{}", NULL, err) : code;
}

void compute_replica_close_monitor(struct compute_replica_monitor *monitor)
{
    if (monitor->worker == NULL)
        return;
    if (monitor->daemon != NULL && !monitor->daemon_ended) {
        (void)!compute_replica_command(monitor, "quit", "{}", NULL, NULL); /* it may exit without an answer */
        if (!atl_loop_wait(atl_task_loop(monitor->worker->task), &monitor->daemon_ended, answer_within))
            atl_process_free(monitor->daemon);
    }
    atl_close_ptr(&monitor->socket);
    atl_buf_done(&monitor->input);
    json_object_put(monitor->answer);
    *monitor = (struct compute_replica_monitor){.socket = -1};
}

/* Moves the next line from the daemon into monitor->answer. */
static enum atl_code read_message(struct compute_replica_monitor *monitor, atl_ns end, struct atl_error *err)
{
    struct atl_buf *input = &monitor->input;
    char *newline = NULL;
    while (input->length == 0 || (newline = memchr(input->data, '\n', input->length)) == NULL) {
        char bytes[4096];
        struct pollfd readable = {.fd = monitor->socket, .events = POLLIN};
        if (atl_clock_monotonic() > end || input->length > ANSWER_MAX)
            return atl_fail(err, ATL_E_DEADLINE, NULL, "qemu-storage-daemon does not answer");
        if (poll(&readable, 1, 1000) <= 0)
            continue;
        ssize_t got = read(monitor->socket, bytes, sizeof bytes);
        if (got == 0 || (got < 0 && errno != EINTR))
            return atl_fail(err, ATL_E_IO, NULL, "qemu-storage-daemon has exited");
        atl_buf_add(input, bytes, got > 0 ? (size_t)got : 0);
    }
    *newline = '\0';
    json_object_put(monitor->answer);
    monitor->answer = json_tokener_parse(input->data);
    input->length -= (size_t)(newline + 1 - input->data);
    memmove(input->data, newline + 1, input->length);
    return ATL_OK;
}

static enum atl_code ask_daemon(struct compute_replica_monitor *monitor, const char *text,
                                struct atl_error *err)
{
    const atl_ns end = atl_clock_monotonic() + answer_within;
    if (!atl_write_all(monitor->socket, text, strlen(text)))
        return atl_fail(err, ATL_E_IO, NULL, "qemu-storage-daemon has exited");
    for (;;) { /* skips the greeting and the events */
        enum atl_code code = read_message(monitor, end, err);
        if (code != ATL_OK || json_object_object_get_ex(monitor->answer, "return", NULL) ||
            json_object_object_get_ex(monitor->answer, "error", NULL))
            return code;
    }
}

static enum atl_code ask_guest(struct compute_replica_monitor *monitor, const char *text,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = monitor->worker;
    ATL_FREE_AT_EXIT char *answer = NULL;
    enum atl_code code = worker->driver->qmp(worker->hypervisor, worker->spec->vmid, text, &answer, err);
    json_object_put(monitor->answer);
    monitor->answer = code == ATL_OK ? json_tokener_parse(answer) : NULL;
    return code;
}

enum atl_code compute_replica_command(struct compute_replica_monitor *monitor, const char *command,
                                      const char *arguments, struct json_object **ret_value,
                                      struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *text = atl_format("{\"execute\":\"%s\",\"arguments\":%s}", command, arguments);
    enum atl_code code =
        monitor->socket >= 0 ? ask_daemon(monitor, text, err) : ask_guest(monitor, text, err);
    if (code != ATL_OK || json_object_object_get_ex(monitor->answer, "return", ret_value))
        return code;
    const char *reason = json_object_get_string(
        json_object_object_get(json_object_object_get(monitor->answer, "error"), "desc"));
    return atl_fail(err, ATL_E_IO, NULL, "QEMU rejected %s: %s", command,
                    reason != NULL ? reason : "no reason given");
}
