/* Finds the function for the action of a job about Ceph. */
#include <string.h>

#include "ceph/node.h"
#include "core/request.h"
#include "drivers/mount.h"

constexpr int DAEMON = 1;
constexpr int LAYOUT = 2;
constexpr int CHANGES = 4;
constexpr int DISKS = 8;
constexpr int HOST = 16;

static enum atl_code unmount_storage(struct worker_ceph_job *node, struct atl_error *err)
{
    ATL_TRY(worker_require(node->job->name, "name", err));
    return worker_mount_abandon(node->call, node->job->name, "ceph", err);
}

static const struct action {
    worker_ceph_fn *fn;
    unsigned int needs;
} actions[ATL_CEPH_ACTIONS] = {
    [ATL_CEPH_COMMANDS] = {worker_ceph_commands, 0},
    [ATL_CEPH_CRUSH] = {worker_ceph_crush, 0},
    [ATL_CEPH_LOG] = {worker_ceph_log, 0},
    [ATL_CEPH_FIND_IMAGE] = {worker_ceph_find_image, 0},
    [ATL_CEPH_CANDIDATE] = {worker_ceph_candidate, 0},
    [ATL_CEPH_NEW_KEY] = {worker_ceph_new_key, 0},
    [ATL_CEPH_DESCRIBE_OSD] = {worker_ceph_describe_osd, DAEMON},
    [ATL_CEPH_INSPECT] = {worker_ceph_inspect, 0},
    [ATL_CEPH_SURVEY] = {worker_ceph_survey, HOST},
    [ATL_CEPH_CHECK_OSD] = {worker_ceph_check_osd, LAYOUT | HOST},
    [ATL_CEPH_INSTALL] = {worker_ceph_install, CHANGES | HOST},
    [ATL_CEPH_SYNC] = {worker_ceph_sync, CHANGES | HOST},
    [ATL_CEPH_PURGE] = {worker_ceph_remove_files, CHANGES},
    [ATL_CEPH_UNMOUNT] = {unmount_storage, CHANGES},
    [ATL_CEPH_CREATE] = {worker_ceph_create_daemon, DAEMON | CHANGES | HOST},
    [ATL_CEPH_REMOVE] = {worker_ceph_remove_daemon, DAEMON | CHANGES | HOST},
    [ATL_CEPH_START] = {worker_ceph_switch_daemon, DAEMON | CHANGES},
    [ATL_CEPH_STOP] = {worker_ceph_switch_daemon, DAEMON | CHANGES},
    [ATL_CEPH_RESTART] = {worker_ceph_switch_daemon, DAEMON | CHANGES},
    [ATL_CEPH_CREATE_OSD] = {worker_ceph_create_osd, LAYOUT | CHANGES | HOST | DISKS},
    [ATL_CEPH_DESTROY_OSD] = {worker_ceph_destroy_osd, DAEMON | CHANGES | HOST | DISKS},
};

enum atl_code worker_ceph_run_tool(struct worker_ceph_job *node, struct atl_tool tool, struct atl_error *err)
{
    tool.timeout = WORKER_CEPH_STEP_TIMEOUT;
    return worker_run(node->call, &tool, NULL, err);
}

enum atl_code worker_ceph_run(struct worker_ceph_job *node, const char *package, const char *const *argv,
                              char **ret_output, struct atl_error *err)
{
    const struct atl_tool tool = {.argv = argv, .package = package, .timeout = WORKER_CEPH_STEP_TIMEOUT};
    return worker_run(node->call, &tool, ret_output, err);
}

static bool is_kind(const char *kind)
{
    return kind != NULL && strlen(kind) == 3 && strchr(kind, ' ') == NULL &&
           strstr("mon mgr mds osd", kind) != NULL;
}

static bool is_complete(const struct action *action, const Atoll__Ceph__V1__Job *job)
{
    const char *const words[] = {job->name, job->login != NULL ? job->login->fsid : NULL,
                                 job->layout != NULL ? job->layout->crush_device_class : NULL};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (words[i] != NULL && !worker_name_ok(words[i]))
            return false;
    return ((action->needs & DAEMON) == 0 || (is_kind(job->kind) && job->name != NULL)) &&
           ((action->needs & LAYOUT) == 0 || (job->layout != NULL && job->layout->dev != NULL)) &&
           (!atl_ceph_action_writes_files(atl_ceph_action_from_text(job->action)) ||
            (job->login != NULL && job->login->conf != NULL && job->login->fsid != NULL));
}

static enum atl_code run_ceph_action(struct worker_call *call, struct atl_error *err)
{
    Atoll__Ceph__V1__Job *job = call->in->ceph;
    const struct action *action = &actions[atl_ceph_action_from_text(job->action)];
    struct worker_ceph_job node = {.call = call,
                                   .arena = call->arena,
                                   .job = job,
                                   .action = atl_ceph_action_from_text(job->action),
                                   .login = job->login ?: pb_ceph_login_new(call->arena),
                                   .report = pb_ceph_report_new(call->arena),
                                   .disks = {.call = call,
                                             .arena = call->arena,
                                             .job = job->disks ?: pb_disk_job_new(call->arena),
                                             .report = pb_disk_report_new(call->arena)}};
    call->out->ceph = node.report;
    node.report->host = pb_ceph_host_new(call->arena);
    if (atl_ceph_action_writes_files(node.action))
        ATL_TRY(worker_ceph_write_files(&node, err));
    ATL_TRY(action->fn(&node, err));
    return (action->needs & HOST) != 0 ? worker_ceph_inspect(&node, err) : ATL_OK;
}

enum atl_code worker_serve_ceph(struct worker_call *call, struct atl_error *err)
{
    const struct action *action = &actions[atl_ceph_action_from_text(call->in->ceph->action)];
    if (action->fn == NULL || !is_complete(action, call->in->ceph))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "storage-worker does not understand this request about Ceph");
    if ((action->needs & DISKS) != 0)
        return worker_disks_run_locked(call, run_ceph_action, err);
    if ((action->needs & CHANGES) != 0)
        return worker_run_locked(call, "_ceph", "the-daemons", run_ceph_action, err);
    return run_ceph_action(call, err);
}
