/* Runs the job of a session in a container: atoll-lxc-exec gets pipes or a terminal as its streams. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "console/exec.h"
#include "io/fs.h"
#include "io/process.h"

constexpr int STREAMS = 3;
constexpr int JOB_STEP_MS = 250;
constexpr int LAST_OUTPUT_BYTES =
    2 << 20; /* more than a pipe holds; a background process may write for ever */
constexpr atl_ns HELPER_STOP_TIME = 3 * ATL_SECOND;

struct ct_job {
    struct compute_exec *exec;
    int own[STREAMS]; /* -1: closed */
    int theirs[STREAMS];
    int pidfd;
    struct atl_process *helper;
    bool has_ended;
    int exit_code; /* -1: a signal has ended the helper */
};

static void close_stream(int *fd)
{
    atl_close_ptr(fd);
    *fd = -1;
}

static bool open_terminal(struct ct_job *job)
{
    job->own[STDOUT_FILENO] = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC | O_NONBLOCK);
    const int master = job->exec->terminal_fd = job->own[STDOUT_FILENO];
    if (master < 0 || unlockpt(master) != 0 ||
        ioctl(master, TIOCSWINSZ, &(const struct winsize){.ws_col = 80, .ws_row = 24}) != 0)
        return false;
    for (int i = 0; i < STREAMS; i++)
        if ((job->theirs[i] = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC)) < 0)
            return false;
    job->own[STDIN_FILENO] = fcntl(master, F_DUPFD_CLOEXEC, 0);
    return job->own[STDIN_FILENO] >= 0;
}

/* With that mode, any user of the container can open /dev/stdout. Only its holders reach a pipe. */
static bool open_pipes(struct ct_job *job)
{
    for (int i = 0; i < STREAMS; i++) {
        int ends[2];
        if (pipe2(ends, O_CLOEXEC) != 0)
            return false;
        job->own[i] = ends[i == STDIN_FILENO];
        job->theirs[i] = ends[i != STDIN_FILENO];
        if (fcntl(job->own[i], F_SETFL, O_NONBLOCK) != 0 || fchmod(job->own[i], 0666) != 0)
            return false;
    }
    return true;
}

static void on_helper_end(const struct atl_process_end *end, void *user)
{
    struct ct_job *job = user;
    job->helper = NULL;
    job->has_ended = true;
    job->exit_code = end->exit_status;
}

/* Root of a privileged container could overwrite the helper through /proc, so liblxc runs a sealed copy. */
static enum atl_code start_helper(struct ct_job *job, struct atl_error *err)
{
    const Atoll__Console__V1__Job *spec = job->exec->work->job;
    const size_t size = protobuf_c_message_get_packed_size(&spec->base);
    ATL_FREE_AT_EXIT uint8_t *packed = atl_alloc0(size);
    ATL_CLOSE_AT_EXIT int spec_fd = memfd_create("job", MFD_CLOEXEC);
    (void)protobuf_c_message_pack(&spec->base, packed);
    if (spec_fd < 0 || pwrite(spec_fd, packed, size, 0) != (ssize_t)size ||
        !(spec->options->tty ? open_terminal(job) : open_pipes(job)))
        return atl_fail(err, ATL_E_STATE, NULL, "cannot create the streams: %s", strerror(errno));
    const struct atl_process_options options = {
        .argv = (const char *const[]){spec->helper, NULL},
        .env = (const char *const[]){spec->is_privileged ? "LXC_MEMFD_REXEC=1" : NULL, NULL},
        .pass = &spec_fd,
        .pass_count = 1,
        .stdin_fd = job->theirs[STDIN_FILENO],
        .stdout_fd = job->theirs[STDOUT_FILENO],
        .stderr_fd = job->theirs[STDERR_FILENO]};
    ATL_TRY(
        atl_process_start(atl_task_loop(job->exec->task), &options, on_helper_end, job, &job->helper, err));
    job->pidfd = (int)syscall(SYS_pidfd_open, atl_process_pid(job->helper), 0); /* only ends a wait early */
    for (int i = 0; i < STREAMS && !spec->options->tty; i++)
        close_stream(&job->theirs[i]);
    return ATL_OK;
}

static void write_input(struct ct_job *job)
{
    struct compute_exec *exec = job->exec;
    int *fd = &job->own[STDIN_FILENO];
    const ssize_t count =
        *fd >= 0 && exec->input.length > 0 ? write(*fd, exec->input.data, exec->input.length) : 0;
    if (count < 0 && errno != EAGAIN && errno != EINTR)
        close_stream(fd);
    atl_exec_queue_drop(&exec->input, *fd < 0 ? exec->input.length : count > 0 ? (size_t)count : 0);
    if (*fd < 0 || exec->input.length > 0 || !exec->has_input_ended)
        return;
    if (exec->terminal_fd >= 0)
        (void)!write(*fd, "\4", 1); /* a terminal has no other end of the input */
    close_stream(fd);
}

/* Returns the number of bytes. */
static size_t read_output(struct ct_job *job, int stream)
{
    char bytes[ATL_EXEC_DATA_MAX];
    const ssize_t count = job->own[stream] >= 0 ? read(job->own[stream], bytes, sizeof bytes) : 0;
    if (count > 0)
        atl_exec_frame_add(&job->exec->unsent, stream == STDOUT_FILENO ? ATL_EXEC_STDOUT : ATL_EXEC_STDERR,
                           bytes, (size_t)count);
    else if (count == 0)
        close_stream(&job->own[stream]);
    return count > 0 ? (size_t)count : 0;
}

static enum atl_code carry_streams(struct ct_job *job, struct atl_error *err)
{
    struct compute_exec *exec = job->exec;
    while (!job->has_ended) {
        const bool has_room = exec->unsent.length < COMPUTE_EXEC_QUEUE_BYTES;
        struct pollfd fds[COMPUTE_EXEC_FDS] = {
            {.fd = exec->input.length > 0 ? job->own[STDIN_FILENO] : -1, .events = POLLOUT},
            {.fd = has_room ? job->own[STDOUT_FILENO] : -1, .events = POLLIN},
            {.fd = has_room ? job->own[STDERR_FILENO] : -1, .events = POLLIN},
            {.fd = job->pidfd, .events = POLLIN}};
        ATL_TRY(compute_exec_step(exec, fds, JOB_STEP_MS, err));
        write_input(job);
        for (int i = STDOUT_FILENO; i < STREAMS; i++)
            if (fds[i].revents != 0)
                (void)read_output(job, i);
    }
    for (int i = STDOUT_FILENO; i < STREAMS; i++)
        for (size_t total = 0, count = 1; count > 0 && total < LAST_OUTPUT_BYTES; total += count)
            count = read_output(job, i);
    return job->exit_code >= 0 ? ATL_OK : atl_fail(err, ATL_E_STATE, NULL, "atoll-lxc-exec was killed");
}

enum atl_code compute_exec_in_container(struct compute_exec *exec, int *ret_exit_code, struct atl_error *err)
{
    struct ct_job job = {.exec = exec, .own = {-1, -1, -1}, .theirs = {-1, -1, -1}, .pidfd = -1};
    (void)signal(SIGPIPE, SIG_IGN); /* the program may close its input */
    enum atl_code code = start_helper(&job, err);
    if (code == ATL_OK)
        code = carry_streams(&job, err);
    if (job.helper != NULL) {
        atl_process_signal(job.helper, SIGTERM);
        if (!atl_loop_wait(atl_task_loop(exec->task), &job.has_ended, HELPER_STOP_TIME))
            atl_process_free(job.helper);
    }
    exec->terminal_fd = -1;
    for (int i = 0; i < STREAMS; i++) {
        close_stream(&job.own[i]);
        close_stream(&job.theirs[i]);
    }
    close_stream(&job.pidfd);
    *ret_exit_code = job.exit_code;
    return code;
}
