/* Starts and stops etcd, corosync and qdevice through systemd or runit. */
#include "cluster/daemons.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/loop.h"
#include "io/wait.h"
#include "tool/unit.h"

constexpr atl_ns DAEMON_TIMEOUT = 15 * ATL_SECOND;
constexpr atl_ns TASK_TIMEOUT = 2 * ATL_MINUTE; /* longer than the 90 s that systemd gives a unit */
constexpr int PAUSE_MS = 50;

/* After a restart or a final stop, the caller checks the result itself. */
static enum atl_code control_unit(const char *name, enum config_daemon_action action, atl_ns timeout,
                                  struct atl_error *err)
{
    static const enum atl_unit_action actions[] = {ATL_UNIT_START, ATL_UNIT_STOP, ATL_UNIT_RESTART,
                                                   ATL_UNIT_STOP};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *unit = atl_arena_format(&arena, "atoll-%s.service", name);
    struct atl_tool tool = action == CONFIG_DAEMON_RESTART || action == CONFIG_DAEMON_OFF
                               ? atl_unit_queue(actions[action], unit, &arena)
                               : ATL_UNIT_CONTROL(&arena, actions[action], unit);
    tool.timeout = timeout;
    return atl_tool_run(&tool, &arena, NULL, err);
}

/* runsv reads one-letter commands from a FIFO, which has no reader while runsv is starting. */
static bool send_to_runsv(const char *folder, char letter, struct atl_wait *wait)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/control", folder);
    for (;;) {
        const struct atl_fs_write_options fifo = {.open_flags = O_NONBLOCK};
        bool is_sent = atl_fs_write(path, &letter, 1, &fifo, NULL) == ATL_OK;
        if (is_sent || !atl_wait_pause(wait))
            return is_sent;
    }
}

static bool has_pid(const char *folder)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/pid", folder);
    struct stat about;
    return stat(path, &about) == 0 && about.st_size > 0;
}

enum atl_code config_daemon_set(const struct config_node_files *node_files, const char *name,
                                enum config_daemon_action action, struct atl_error *err)
{
    const atl_ns timeout = node_files->is_in_task ? TASK_TIMEOUT : DAEMON_TIMEOUT;
    if (node_files->supervisor == NULL)
        return control_unit(name, action, timeout, err);
    static const char letters[] = {'u', 'd', 't', 'd'};
    char *folder ATL_FREE_AT_EXIT = atl_format("%s/%s/supervise", node_files->supervisor, name);
    struct atl_wait wait = atl_wait_begin(timeout, PAUSE_MS * ATL_MS);
    bool done = send_to_runsv(folder, letters[action], &wait);
    while (done && action == CONFIG_DAEMON_DOWN && has_pid(folder))
        done = atl_wait_pause(&wait);
    return done ? ATL_OK
                : atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                           "the supervisor did not carry out the command for %s in time", name);
}

enum atl_code config_service_switch(const char *supervisor, const char *name, bool is_on,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (supervisor != NULL)
        return atl_fs_write(atl_arena_format(&arena, "%s/%s/supervise/control", supervisor, name),
                            is_on ? "u" : "d", 1,
                            &(const struct atl_fs_write_options){.open_flags = O_NONBLOCK}, err);

    struct atl_tool tool = atl_unit_queue(is_on ? ATL_UNIT_START : ATL_UNIT_STOP,
                                          atl_arena_format(&arena, "%s.service", name), &arena);
    tool.timeout = DAEMON_TIMEOUT;
    return atl_tool_run(&tool, &arena, NULL, err);
}

pid_t config_read_pid(const char *path)
{
    char text[32];
    const struct atl_fs_read_options start = {.truncate = true};
    return atl_fs_read_text(path, text, sizeof text, &start, NULL) == ATL_OK ? (pid_t)strtol(text, NULL, 10)
                                                                             : 0;
}

pid_t config_daemon_pid(const struct config_node_files *node_files, const char *name)
{
    if (node_files->supervisor == NULL)
        return 0;
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s/supervise/pid", node_files->supervisor, name);
    return config_read_pid(path);
}
