/* Starts and stops Ceph's daemons. */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ceph/node.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"
#include "tool/unit.h"

constexpr atl_ns RUNSV_TIMEOUT = 30 * ATL_SECOND;

bool worker_ceph_has_systemd(void)
{
    char name[32];
    (void)atl_fs_read_text("/proc/1/comm", name, sizeof name, NULL, NULL); /* a failure leaves it empty */
    return strcmp(name, "systemd\n") == 0;
}

/* --- systemd --- */

static enum atl_code run_on_unit(struct worker_ceph_job *node, enum atl_unit_action action, const char *unit,
                                 struct atl_error *err)
{
    return worker_ceph_run_tool(node, ATL_UNIT_CONTROL(node->arena, action, unit), err);
}

static enum atl_code control_unit(struct worker_ceph_job *node, enum atl_ceph_action action, const char *kind,
                                  const char *name, struct atl_error *err)
{
    const char *unit = atl_arena_format(node->arena, "ceph-%s@%s.service", kind, name);
    if (action == ATL_CEPH_REMOVE) {
        (void)run_on_unit(node, ATL_UNIT_DISABLE_RUNTIME, unit, NULL); /* ceph-volume's link */
        return run_on_unit(node, ATL_UNIT_DISABLE_AND_STOP, unit, err);
    }

    /*
     * Reset the unit's start limit: Ceph's units allow three starts in half an hour. This fails, harmlessly,
     * for a unit that is not loaded.
     */
    (void)run_on_unit(node, ATL_UNIT_RESET_FAILED, unit, NULL);
    if (action == ATL_CEPH_START)
        return run_on_unit(node, ATL_UNIT_START, unit, err);
    if (action == ATL_CEPH_STOP)
        return run_on_unit(node, ATL_UNIT_STOP, unit, err);
    if (action == ATL_CEPH_RESTART)
        return run_on_unit(node, ATL_UNIT_RESTART, unit, err);

    const char *target = atl_arena_format(node->arena, "ceph-%s.target", kind);
    return worker_ceph_run_tool(
        node, ATL_UNIT_CONTROL(node->arena, ATL_UNIT_ENABLE_AND_START, "ceph.target", target, unit), err);
}

/* --- runsv. Its folder is in RUN, so the first request after a boot enables each daemon again. --- */

static char *service_of(const struct worker_ceph_job *node, const char *kind, const char *name)
{
    return worker_private_path(node->call, "ceph", atl_arena_format(node->arena, "%s.%s", kind, name));
}

static bool is_supervised(const struct worker_ceph_job *node, const char *service)
{
    ATL_CLOSE_AT_EXIT int fd =
        open(atl_arena_format(node->arena, "%s/supervise/ok", service), O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0;
}

/*
 * Writes the script that runsv runs. It changes to /, because the OSDs of Debian 13 look for their plugins
 * relative to the working folder.
 */
static enum atl_code write_script(struct worker_ceph_job *node, const char *kind, const char *name,
                                  struct atl_error *err)
{
    const char *service = service_of(node, kind, name);
    const char *disk = atl_arena_format(node->arena, "%s/block", worker_ceph_daemon_folder(node, kind, name));
    const char *script = atl_arena_format(
        node->arena,
        "#!/bin/sh\nulimit -n \"$(ulimit -H -n)\"\ninstall -d -o ceph -g ceph -m 0770 /run/ceph\n"
        "[ ! -e %s ] || chown ceph:ceph %s\ncd / && exec ceph-%s -f --id %s --setuser ceph --setgroup ceph\n",
        disk, disk, kind, name);
    (void)mkdir(service, 0700); /* writing the script reports a failure */
    return atl_fs_replace(atl_arena_format(node->arena, "%s/run", service), script, strlen(script),
                          &(const struct atl_fs_replace_options){.mode = 0700}, err);
}

static void on_runsv_ended(const struct atl_process_end *, void *)
{
}

static enum atl_code supervise(struct worker_ceph_job *node, const char *service, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    const struct atl_process_options options = {
        .argv = (const char *const[]){"runsv", service, NULL}, .stdout_fd = null, .stderr_fd = null};
    struct atl_loop *loop = atl_loop_new();
    struct atl_process *process = NULL;
    const enum atl_code code = atl_process_start(loop, &options, on_runsv_ended, NULL, &process, err);
    atl_process_detach(&process);
    atl_loop_free(loop);
    worker_expect(RUNSV_TIMEOUT);
    for (struct atl_wait wait = atl_wait_begin(RUNSV_TIMEOUT, 10 * ATL_MS);
         code == ATL_OK && !is_supervised(node, service);)
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_IO, NULL, "runsv does not supervise %s", service);
    return code;
}

static enum atl_code control_service(struct worker_ceph_job *node, enum atl_ceph_action action,
                                     const char *kind, const char *name, struct atl_error *err)
{
    const char *service = service_of(node, kind, name);
    const bool disables = action == ATL_CEPH_REMOVE;
    const bool starts = !disables && action != ATL_CEPH_STOP;
    if (starts && !is_supervised(node, service)) {
        ATL_TRY(write_script(node, kind, name, err));
        return supervise(node, service, err);
    }

    if (is_supervised(node, service) && (!starts || action == ATL_CEPH_RESTART)) {
        const enum atl_runit_action stop = disables ? ATL_RUNIT_FORCE_SHUTDOWN : ATL_RUNIT_FORCE_STOP;
        /* Ignore the result: sv fails if it had to kill the daemon. */
        (void)worker_ceph_run_tool(node, atl_runit_control(stop, service, 90, node->arena), NULL);
    }
    if (disables)
        return WORKER_CEPH_RUN(node, err, "coreutils", "rm", "-rf", service);
    return starts ? worker_ceph_run_tool(node, atl_runit_control(ATL_RUNIT_UP, service, 0, node->arena), err)
                  : ATL_OK;
}

bool worker_ceph_is_enabled(const struct worker_ceph_job *node, const char *kind, const char *name)
{
    static const char *const tops[] = {"/etc", "/run"};
    if (!worker_ceph_has_systemd())
        return is_supervised(node, service_of(node, kind, name));
    for (size_t i = 0; i < ATL_COUNT(tops); i++)
        if (access(atl_arena_format(node->arena, "%s/systemd/system/ceph-%s.target.wants/ceph-%s@%s.service",
                                    tops[i], kind, kind, name),
                   F_OK) == 0)
            return true;
    return false;
}

enum atl_code worker_ceph_control_daemon(struct worker_ceph_job *node, enum atl_ceph_action action,
                                         const char *kind, const char *name, struct atl_error *err)
{
    return worker_ceph_has_systemd() ? control_unit(node, action, kind, name, err)
                                     : control_service(node, action, kind, name, err);
}
