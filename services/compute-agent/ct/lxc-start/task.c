/*
 * The task "vzstart". The agent prepares everything, so this worker needs neither the bus nor ZeroMQ and
 * loads in a millisecond. The start runs in a child with default signals and without the task's descriptors.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "drivers/guest_log.h"
#include "drivers/lxc.h"

/* The container's monitor would inherit the worker's signal settings. */
static void clean_signals(void)
{
    sigset_t none;
    (void)sigemptyset(&none); /* cannot fail */
    for (int number = 1; number < NSIG; number++)
        (void)signal(number, SIG_DFL); /* not for KILL and STOP, which cannot be set anyway */
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)alarm(0);
}

[[noreturn]] static void child_main(const Atoll__Lxc__V1__StartSpec *spec, int up)
{
    struct atl_error error = {0};
    clean_signals();
    if (dup2(up, 3) < 0)
        _exit(1);
    (void)syscall(SYS_close_range, 4U, ~0U, 0); /* old kernels: they stay open until liblxc closes them */
    enum atl_code code = compute_ct_start_container(spec, &error);
    if (code != ATL_OK)
        (void)!write(3, &error, sizeof error); /* the exit code also reports the failure */
    (void)fflush(stdout);
    _exit(code == ATL_OK ? 0 : 1);
}

static enum atl_code start_in_child(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    int up[2];
    struct atl_error error = {0};
    if (pipe2(up, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "out of file descriptors");
    pid_t pid = fork();
    if (pid == 0)
        child_main(spec, up[1]);
    (void)close(up[1]);
    if (pid < 0) {
        (void)close(up[0]);
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot fork: %s", strerror(errno));
    }
    ssize_t got = read(up[0], &error, sizeof error);
    (void)close(up[0]); /* read-only */
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return ATL_OK;
    error.text[sizeof error.text - 1] = '\0';
    if (got == (ssize_t)sizeof error && error.code > ATL_OK && error.code < ATL_CODES)
        return atl_fail_as(err, error.code, NULL, error.text, error.coding);
    return atl_fail(err, ATL_E_INTERNAL, NULL, "the start helper ended unexpectedly (%s %d)",
                    WIFSIGNALED(status) ? "signal" : "code",
                    WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
}

static void copy_log(struct atl_task *task, const char *folder)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/log", folder);
    size_t size = 0;
    ATL_FREE_AT_EXIT char *log = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &size);
    for (char *rest = log; rest != NULL && *rest != '\0';)
        atl_task_log(task, "%s", strsep(&rest, "\n"));
}

static bool is_task_stopped(void *user)
{
    return atl_task_stopped(user);
}

static enum atl_code lock_and_start(struct atl_task *task, const Atoll__Lxc__V1__TaskSpec *spec,
                                    struct atl_error *err)
{
    struct compute_ct_host host;
    struct compute_ct_run now;
    int lock = -1;
    ATL_TRY(compute_ct_host_probe(atl_task_run_dir(task), &host, err));
    ATL_TRY(compute_ct_lock(&host, spec->vmid, is_task_stopped, task, &lock,
                            err)); /* held until the process ends */
    if (compute_ct_running(&host, spec->vmid, &now)) {
        atl_task_log(task, "CT %" PRIu32 " already running", spec->vmid);
        return ATL_OK;
    }
    if (spec->error != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", spec->error);
    if (spec->hookscript != NULL || spec->adopts)
        return atl_fail(err, ATL_E_INTERNAL, NULL,
                        "cannot run atoll-compute-agent for the hook script or replica");
    if (spec->start == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the start was not prepared");
    for (size_t i = 0; i < spec->n_notice; i++)
        atl_task_warn(task, "%s", spec->notice[i]); /* as compute_ct_task_notices() */
    if (!compute_ct_has_lxcfs())
        atl_task_log(task,
                     "warning: lxcfs does not answer, so the container sees the host's memory and uptime");
    const struct compute_ct_texts texts = {.config = spec->config.data,
                                           .config_size = spec->config.len,
                                           .seccomp = spec->seccomp.data,
                                           .seccomp_size = spec->seccomp.len};
    enum atl_code code = compute_ct_start_files(&host, spec->vmid, &texts, err);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *log_folder = spec->start->process != NULL ? spec->start->log_folder : NULL;
    char *cursor = log_folder != NULL ? compute_log_end(log_folder, &arena) : NULL;
    if (code == ATL_OK)
        code = start_in_child(spec->start, err);
    if (code == ATL_OK)
        compute_ct_ports_log(task, spec->start);
    else if (log_folder != NULL)
        compute_log_show(task, log_folder, cursor);
    if (spec->start->debug)
        copy_log(task, spec->start->folder);
    return code;
}

static enum atl_code task_start(struct atl_task *task, struct atl_error *err)
{
    Atoll__Lxc__V1__TaskSpec *spec = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__lxc__v1__task_spec, &spec, err));
    return lock_and_start(task, spec, err);
}

const struct atl_task_type compute_ct_helper_task_types[COMPUTE_CT_HELPER_TASK_TYPES] = {
    {"vzstart", task_start}};
