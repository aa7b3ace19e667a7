/* The companion that runs the health check of a container, with the user, folder and variables of process 1.
 */
#include <errno.h>
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ct/lxc-start/start.h"
#include "drivers/guest_log.h"
#include "drivers/lxc.h"
#include "io/fs.h"

constexpr int OUTPUT_BYTES = 1024;
constexpr int FIRST_CHECK_MS = 200;
constexpr uint32_t SLACK_S = 60;

struct health_result {
    bool has_passed;
    char output[OUTPUT_BYTES];
    size_t length;
};

/* Runs in the container. The session lets the companion kill the children of the check too. */
static int run_probe(void *user)
{
    char **arguments = user;
    (void)setsid();
    (void)execvp(arguments[0], arguments);
    (void)dprintf(STDERR_FILENO, "cannot run %s: %s", arguments[0], strerror(errno));
    return 1;
}

static char *read_setting(struct lxc_container *container, const char *key, struct atl_arena *arena)
{
    constexpr int VALUE_BYTES = 4096;
    char *value = atl_arena_alloc(arena, VALUE_BYTES);
    return container->get_config_item(container, key, value, VALUE_BYTES) > 0 ? value : NULL;
}

/* Returns false if the check has not ended in time. */
static bool collect_output(pid_t pid, int output_fd, uint32_t timeout_s, struct health_result *result)
{
    const atl_ns limit = atl_clock_monotonic() + timeout_s * ATL_SECOND;
    ATL_CLOSE_AT_EXIT int pid_fd = (int)syscall(SYS_pidfd_open, pid, 0);
    struct pollfd fds[] = {{.fd = output_fd, .events = POLLIN}, {.fd = pid_fd, .events = POLLIN}};
    for (atl_ns left; (left = limit - atl_clock_monotonic()) > 0;) {
        char bytes[OUTPUT_BYTES];
        if (poll(fds, ATL_COUNT(fds), (int)(left / ATL_MS) + 1) <= 0)
            continue;
        const ssize_t got = fds[0].revents != 0 ? read(output_fd, bytes, sizeof bytes) : -1;
        fds[0].fd = got == 0 ? -1 : fds[0].fd;
        for (ssize_t i = 0; i < got && result->length + 1 < OUTPUT_BYTES; i++)
            result->output[result->length++] = bytes[i];
        if (fds[1].revents != 0)
            return true;
    }
    return false;
}

static struct health_result check_once(const Atoll__Lxc__V1__StartSpec *spec)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct health_result result = {0};
    lxc_attach_options_t options = LXC_ATTACH_OPTIONS_DEFAULT;
    char **arguments = atl_arena_array(&arena, char *, spec->health->n_argument + 1);
    int fds[2];
    pid_t pid = 0;
    int status = 1;
    struct lxc_container *container = lxc_container_new(spec->name, spec->lxc_path);
    if (container == NULL || pipe2(fds, O_CLOEXEC) != 0) {
        (void)lxc_container_put(container);
        return result;
    }

    ATL_CLOSE_AT_EXIT int output_fd = fds[0];
    memcpy(arguments, spec->health->argument, spec->health->n_argument * sizeof *arguments);
    options.env_policy = LXC_ATTACH_CLEAR_ENV;
    options.uid = (uid_t)strtoul(read_setting(container, "lxc.init.uid", &arena) ?: "0", NULL, 10);
    options.gid = (gid_t)strtoul(read_setting(container, "lxc.init.gid", &arena) ?: "0", NULL, 10);
    options.initial_cwd = read_setting(container, "lxc.init.cwd", &arena) ?: atl_arena_strdup(&arena, "/");
    options.stdout_fd = fds[1];
    options.stderr_fd = STDOUT_FILENO; /* liblxc has replaced that one by then */
    const bool has_begun = container->attach(container, run_probe, arguments, &options, &pid) == 0;
    (void)close(fds[1]);
    (void)lxc_container_put(container);
    if (!has_begun)
        return result;

    if (!collect_output(pid, output_fd, spec->health->timeout_s, &result)) {
        result.length =
            (size_t)snprintf(result.output, sizeof result.output, "the check did not end in time");
        (void)kill(-pid, SIGKILL);
        (void)kill(pid, SIGKILL);
    }
    result.has_passed = waitpid(pid, &status, 0) == pid && status == 0;
    return result;
}

static void publish_health(const Atoll__Lxc__V1__StartSpec *spec, enum compute_health health)
{
    compute_ct_write_health(spec->folder, health,
                            (spec->health->interval_s + spec->health->timeout_s + SLACK_S) * ATL_SECOND);
}

static void watch_health(const Atoll__Lxc__V1__StartSpec *spec, int monitor_fd)
{
    struct pollfd monitor = {.fd = monitor_fd, .events = POLLIN};
    struct compute_health_state state = {.health = COMPUTE_STARTING};
    const atl_ns since = atl_clock_monotonic();
    for (int pause_ms = FIRST_CHECK_MS; poll(&monitor, 1, pause_ms) == 0;) {
        const enum compute_health before = state.health;
        struct health_result result = check_once(spec);
        if (poll(&monitor, 1, 0) != 0) /* the folder may belong to a later start */
            return;
        pause_ms = 1000 * (int)compute_health_step(&state, spec->health, result.has_passed,
                                                   (atl_clock_monotonic() - since) / ATL_SECOND);
        while (result.length > 0 && result.output[result.length - 1] == '\n')
            result.length--;
        if (state.health != before && spec->log_folder != NULL)
            compute_log_note(spec->log_folder, "%s%s%.*s", compute_health_to_text(state.health),
                             result.has_passed || result.length == 0 ? "" : ": ",
                             result.has_passed ? 0 : (int)result.length, result.output);
        publish_health(spec, state.health);
    }
}

enum atl_code compute_ct_health_fork(const Atoll__Lxc__V1__StartSpec *spec, int *ret_fd,
                                     struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_CT_HEALTH, spec->folder);
    (void)unlink(path); /* left by the last run */
    if (spec->health == NULL)
        return ATL_OK;
    publish_health(spec, COMPUTE_STARTING);
    Atoll__Lxc__V1__StartSpec late = *spec;
    late.n_dhcp = 0; /* the checks begin with the application, not with its wait for the address */
    return compute_ct_companion_fork(&late, watch_health, -1, ret_fd, err);
}
