/* Exchanges frames with the client of a session of the kind EXEC. */
#include "console/exec.h"

#include <errno.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "pure/base/big_endian.h"

constexpr int FAREWELL_STEP_MS = 250;
constexpr atl_ns FAREWELL_TIME = 10 * ATL_SECOND;

static enum atl_code take_frames(struct compute_exec *exec, struct atl_error *err)
{
    struct atl_exec_frame frame;
    size_t at = 0;
    enum atl_exec_read result = ATL_EXEC_INCOMPLETE;
    while ((result = atl_exec_frame_read(&exec->frames, &at, &frame)) == ATL_EXEC_COMPLETE) {
        const uint8_t *bytes = (const uint8_t *)frame.data;
        if (frame.kind == ATL_EXEC_STDIN && !exec->has_input_ended) {
            atl_buf_add(&exec->input, frame.data, frame.size);
            exec->has_input_ended = frame.size == 0;
        } else if (frame.kind == ATL_EXEC_RESIZE && frame.size == 4) {
            const struct winsize size = {.ws_col = (uint16_t)atl_big_endian_get(bytes, 2),
                                         .ws_row = (uint16_t)atl_big_endian_get(bytes + 2, 2)};
            (void)ioctl(exec->terminal_fd, TIOCSWINSZ, &size); /* the job may have no terminal */
        } else if (frame.kind != ATL_EXEC_PING) {
            break;
        }
    }
    atl_exec_queue_drop(&exec->frames, at);
    return result == ATL_EXEC_INCOMPLETE
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "the client sent an invalid frame");
}

/* Returns false if the client has left. */
static bool move_client_bytes(struct compute_exec *exec, short events)
{
    if ((events & POLLIN) != 0) {
        char bytes[ATL_EXEC_DATA_MAX];
        const ssize_t count = read(exec->fd, bytes, sizeof bytes);
        if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR))
            return false;
        atl_buf_add(&exec->frames, bytes, count > 0 ? (size_t)count : 0);
    }
    if ((events & POLLOUT) != 0) {
        const ssize_t count = send(exec->fd, exec->unsent.data, exec->unsent.length, MSG_NOSIGNAL);
        atl_exec_queue_drop(&exec->unsent, count > 0 ? (size_t)count : 0);
    }
    return (events & (POLLRDHUP | POLLHUP | POLLERR)) == 0;
}

enum atl_code compute_exec_step(struct compute_exec *exec, struct pollfd *job_fds, int wait_ms,
                                struct atl_error *err)
{
    const int reads = exec->input.length < COMPUTE_EXEC_QUEUE_BYTES ? POLLIN : 0;
    struct pollfd fds[1 + COMPUTE_EXEC_FDS] = {
        {.fd = exec->fd, .events = (short)(POLLRDHUP | reads | (exec->unsent.length > 0 ? POLLOUT : 0))}};
    const size_t count = job_fds != NULL ? COMPUTE_EXEC_FDS : 0;
    for (size_t i = 0; i < count; i++)
        fds[1 + i] = (struct pollfd){.fd = job_fds[i].fd, .events = job_fds[i].events};
    (void)poll(fds, 1 + count, wait_ms); /* after a signal, no descriptor is ready */
    for (size_t i = 0; i < count; i++)
        job_fds[i].revents = fds[1 + i].revents;
    atl_loop_step(atl_task_loop(exec->task), 0);
    if (!move_client_bytes(exec, fds[0].revents))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the client has left");
    if (atl_task_stopped(exec->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the session was stopped");
    return take_frames(exec, err);
}

/* The client closes first. Otherwise its further input would reset the connection, and output could be lost.
 */
static void wait_for_farewell(struct compute_exec *exec)
{
    atl_ns until = atl_clock_monotonic() + FAREWELL_TIME;
    do {
        atl_buf_reset(&exec->input);
        if (exec->unsent.length > 0)
            until = atl_clock_monotonic() + FAREWELL_TIME;
    } while (compute_exec_step(exec, NULL, FAREWELL_STEP_MS, NULL) == ATL_OK &&
             atl_clock_monotonic() < until);
}

/* The log names no arguments, because they may hold secrets. */
enum atl_code compute_exec_serve(struct atl_task *task, const Atoll__Console__V1__Work *work, int fd,
                                 struct atl_error *err)
{
    const Atoll__Console__V1__Job *job = work->job;
    struct compute_exec exec = {.task = task, .work = work, .fd = fd, .terminal_fd = -1};
    struct atl_error error = {0};
    int exit_code = 0;
    if (job->n_argv > 0)
        atl_task_log(task, "running %.200s", job->argv[0]);
    else
        atl_task_log(task, "copying %s %.200s", job->copy_to != NULL ? "to" : "from",
                     job->copy_to ?: job->copy_from);
    atl_buf_text(&exec.unsent, "OK");
    const enum atl_code code = job->lxc_path != NULL ? compute_exec_in_container(&exec, &exit_code, &error)
                                                     : compute_exec_in_vm(&exec, &exit_code, &error);
    if (code == ATL_OK) {
        atl_task_log(task, "exit code %d", exit_code);
        atl_exec_frame_add(&exec.unsent, ATL_EXEC_EXIT, &(uint8_t){(uint8_t)exit_code}, 1);
    } else {
        atl_exec_frame_add(&exec.unsent, ATL_EXEC_FAILURE, error.text, strlen(error.text));
    }
    wait_for_farewell(&exec);
    (void)close(fd);
    atl_buf_done(&exec.frames);
    atl_buf_done(&exec.input);
    atl_buf_done(&exec.unsent);
    return code == ATL_OK ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "%s", error.text);
}
