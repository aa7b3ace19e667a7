/*
 * Records the output and the end of process 1, and lets the start of an application fail if it ends at once.
 *
 * liblxc's monitor is a copy of this program, so this file can replace two functions that it calls. waitpid()
 * gets the exit code, which liblxc passes to no hook. write() renames a full log; liblxc's own rotation
 * garbles the output that straddles two files, so it is only a second limit.
 */
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"
#include "drivers/guest_log.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/wait.h"

constexpr int SAMPLE_MS = 5;
constexpr int IDLE_SAMPLES = 10;
constexpr atl_ns SETTLE_LIMIT = 3 * ATL_SECOND;
constexpr atl_ns END_LIMIT = 10 * ATL_SECOND;
constexpr int SIGNAL_CODES = 128;

static const Atoll__Lxc__V1__StartSpec *recorded;
static atl_ns began;
static struct stat log_file; /* the one that the monitor has open */

void compute_ct_record_output(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    recorded = spec;
    began = atl_clock_monotonic();
    if (spec->log_folder == NULL ||
        !compute_log_prepare(spec->log_folder)) /* a full disk prevents no start */
        return;
    const char *path = atl_arena_format(&arena, "%s/" COMPUTE_LOG_FILE, spec->log_folder);
    compute_log_note(spec->log_folder, "started");
    (void)stat(path, &log_file); /* without it, the second limit applies */
    (void)container->set_config_item(container, "lxc.console.logfile", path); /* the three are valid */
    (void)container->set_config_item(container, "lxc.console.size",
                                     atl_arena_format(&arena, "%d", 2 * COMPUTE_LOG_FILE_BYTES));
    (void)container->set_config_item(container, "lxc.console.rotate", "1");
}

static void rotate_if_full(int fd)
{
    struct stat info;
    if (fstat(fd, &info) != 0 || info.st_ino != log_file.st_ino || info.st_dev != log_file.st_dev ||
        info.st_size < COMPUTE_LOG_FILE_BYTES || !compute_log_prepare(recorded->log_folder))
        return;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_LOG_FILE, recorded->log_folder);
    ATL_CLOSE_AT_EXIT int next = open(path, O_RDWR | O_APPEND | O_CLOEXEC);
    if (next >= 0 && dup3(next, fd, O_CLOEXEC) >= 0)
        (void)fstat(fd, &log_file);
}

ssize_t write(int fd, const void *buf, size_t n)
{
    if (log_file.st_ino != 0)
        rotate_if_full(fd);
    return syscall(SYS_write, fd, buf, n);
}

static bool is_process_1(pid_t pid)
{
    char path[64];
    char text[4096];
    (void)snprintf(path, sizeof path, "/proc/%d/status", (int)pid);
    (void)atl_fs_read_text(path, text, sizeof text, &(const struct atl_fs_read_options){.truncate = true},
                           NULL);
    const char *line = strstr(text, "\nNSpid:");
    const char *end = line != NULL ? strchr(line + 1, '\n') : NULL;
    return end != NULL && end[-1] == '1' && end[-2] == '\t';
}

/* The kernel ends process 1 with SIGHUP for a reboot, and with SIGINT for a power-off. */
static void record_end(int status)
{
    const int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    const atl_ns now = atl_clock_monotonic();
    struct compute_ct_end end = {.ran_s = (now - began) / ATL_SECOND, .time = now, .monitor = getpid()};
    if (number != SIGINT)
        end.code = (uint32_t)(number != 0 ? SIGNAL_CODES + number : WEXITSTATUS(status));
    const char *folder = recorded->log_folder;
    if (folder != NULL && (number == SIGHUP || number == SIGINT))
        compute_log_note(folder, number == SIGHUP ? "rebooted" : "powered off");
    else if (folder != NULL)
        compute_log_note(folder, "ended with exit code %" PRIu32 "%s", end.code,
                         number != 0 ? " (killed)" : "");
    if (number != SIGHUP)
        compute_ct_write_end(recorded->folder, &end);
}

pid_t waitpid(pid_t pid, int *stat_loc, int options)
{
    const bool collects_init = recorded != NULL && pid > 1 && is_process_1(pid);
    int status = 0;
    const pid_t result = wait4(pid, &status, options, NULL);
    if (result > 0 && stat_loc != NULL)
        *stat_loc = status;
    if (result > 0 && collects_init && (WIFEXITED(status) || WIFSIGNALED(status)))
        record_end(status);
    return result;
}

/* --- the start --- */

/* True if a thread of the container computes, or waits for a disk. */
static bool is_busy(const Atoll__Lxc__V1__StartSpec *spec)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf threads = {0};
    const char *list = spec->cgroup_version == 2
                           ? atl_arena_format(&arena, "/sys/fs/cgroup/%s/ns/cgroup.threads", spec->cgroup[0])
                           : atl_arena_format(&arena, "/sys/fs/cgroup/freezer/%s/ns/tasks", spec->cgroup[0]);
    if (atl_fs_read(list, COMPUTE_CT_KERNEL_FILE_MAX, NULL, &threads, NULL) != ATL_OK)
        return true;
    for (char *rest = threads.data; rest != NULL && *rest != '\0';) {
        char text[128];
        (void)atl_fs_read_text(atl_arena_format(&arena, "/proc/%s/stat", strsep(&rest, "\n")), text,
                               sizeof text, &(const struct atl_fs_read_options){.truncate = true}, NULL);
        const char *name_end = strrchr(text, ')');
        if (name_end == NULL || name_end[1] == '\0' || name_end[2] == 'R' || name_end[2] == 'D')
            return true;
    }
    return threads.length == 0;
}

bool compute_ct_survives(const Atoll__Lxc__V1__StartSpec *spec, pid_t init)
{
    const bool is_application = spec->process != NULL && spec->process->is_application;
    if (!is_application && spec->probation_s == 0)
        return true;
    ATL_CLOSE_AT_EXIT int init_fd = (int)syscall(SYS_pidfd_open, init, 0);
    struct pollfd ended = {.fd = init_fd, .events = POLLIN};
    if (init_fd < 0)
        return false;
    if (spec->probation_s > 0)
        return poll(&ended, 1, (int)spec->probation_s * 1000) <= 0;
    const atl_ns limit = atl_clock_monotonic() + SETTLE_LIMIT;
    for (int idle = 0; poll(&ended, 1, SAMPLE_MS) <= 0; idle = is_busy(spec) ? 0 : idle + 1)
        if (idle >= IDLE_SAMPLES || atl_clock_monotonic() > limit)
            return true;
    return false;
}

enum atl_code compute_ct_fail_ended(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    struct compute_ct_end end = {0};
    struct atl_wait wait = atl_wait_begin(END_LIMIT, SAMPLE_MS * ATL_MS);
    while (!compute_ct_read_end(spec->folder, &end) || end.time < began)
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_STATE, NULL, "container '%s' exited right after its start",
                            spec->name);
    ATL_CLOSE_AT_EXIT int monitor_fd = (int)syscall(SYS_pidfd_open, end.monitor, 0);
    if (monitor_fd >= 0) /* it still has the volumes */
        (void)poll(&(struct pollfd){.fd = monitor_fd, .events = POLLIN}, 1, (int)(END_LIMIT / ATL_MS));
    return atl_fail(err, ATL_E_STATE, NULL,
                    "container '%s' exited right after its start, with exit code %" PRIu32, spec->name,
                    end.code);
}
