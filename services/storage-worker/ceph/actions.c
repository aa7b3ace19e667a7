/* The types "ceph" and "ceph-node": find the function for the action of a job. */
#include <string.h>

#include "ceph/node.h"
#include "core/request.h"
#include "drivers/mount.h"

enum { DAEMON = 1, LAYOUT = 2, CHANGES = 4, FILES = 8, HOST = 16 };

static enum atl_code unmount_storage(struct worker_node *node, struct atl_error *err)
{
    ATL_TRY(worker_require(node->job->name, "name", err));
    return worker_mount_abandon(node->call, node->job->name, "ceph", err);
}

static const struct action {
    const char *name;
    worker_node_fn *fn;
    unsigned int needs;
} actions[] = {
    {"commands", worker_node_commands, 0},
    {"crush", worker_node_crush, 0},
    {"log", worker_node_log, 0},
    {"find-image", worker_node_find_image, 0},
    {"candidate", worker_node_candidate, 0},
    {"new-key", worker_node_new_key, 0},
    {"describe-osd", worker_node_describe_osd, DAEMON},
    {"inspect", worker_node_inspect, 0},
    {"survey", worker_node_survey, HOST},
    {"check-osd", worker_node_check_osd, LAYOUT | HOST},
    {"install", worker_node_install, CHANGES | HOST},
    {"sync", worker_node_sync, CHANGES | FILES | HOST},
    {"purge", worker_node_remove_files, CHANGES},
    {"unmount", unmount_storage, CHANGES},
    {"create", worker_node_create, DAEMON | CHANGES | FILES | HOST},
    {"remove", worker_node_remove, DAEMON | CHANGES | HOST},
    {"start", worker_node_switch, DAEMON | CHANGES},
    {"stop", worker_node_switch, DAEMON | CHANGES},
    {"restart", worker_node_switch, DAEMON | CHANGES},
    {"create-osd", worker_node_create_osd, LAYOUT | CHANGES | FILES | HOST},
    {"destroy-osd", worker_node_destroy_osd, DAEMON | CHANGES | HOST},
};

enum atl_code worker_node_run_tool(struct worker_node *node, struct atl_tool tool, struct atl_error *err)
{
    tool.timeout = WORKER_CEPH_STEP_TIMEOUT;
    return worker_run(node->call, &tool, NULL, err);
}

enum atl_code worker_node_run(struct worker_node *node, const char *package, const char *const *argv,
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
           ((action->needs & FILES) == 0 ||
            (job->login != NULL && job->login->conf != NULL && job->login->fsid != NULL));
}

static enum atl_code run(struct worker_call *call, const struct action *action, struct atl_error *err)
{
    Atoll__Ceph__V1__Job *job = call->in->ceph;
    struct worker_node node = {.call = call,
                               .arena = call->arena,
                               .job = job,
                               .login = job->login ?: pb_ceph_login_new(call->arena),
                               .report = pb_ceph_report_new(call->arena),
                               .disks = {.call = call,
                                         .arena = call->arena,
                                         .job = job->disks ?: pb_disk_job_new(call->arena),
                                         .report = pb_disk_report_new(call->arena)}};
    call->out->ceph = node.report;
    node.report->host = pb_ceph_host_new(call->arena);
    if ((action->needs & FILES) != 0)
        ATL_TRY(worker_node_write_files(&node, err));
    ATL_TRY(action->fn(&node, err));
    return (action->needs & HOST) != 0 ? worker_node_inspect(&node, err) : ATL_OK;
}

static enum atl_code serve(struct worker_call *call, struct atl_error *err)
{
    const Atoll__Ceph__V1__Job *job = call->in->ceph;
    for (size_t i = 0; job != NULL && job->action != NULL && i < ATL_COUNT(actions); i++)
        if (strcmp(actions[i].name, job->action) == 0 && is_complete(&actions[i], job) &&
            (worker_verb_changes(call->verb) || (actions[i].needs & CHANGES) == 0))
            return run(call, &actions[i], err);
    return atl_fail(err, ATL_E_INVALID, NULL, "storage-worker does not understand this request about Ceph");
}

const struct worker_verb worker_own_ceph[] = {
    {ATL_VERB_READ_CEPH, serve},
    {ATL_VERB_CHANGE_CEPH, serve},
    {0},
};
