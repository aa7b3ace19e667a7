/*
 * The worker of bulk tasks. It requests one task per guest from the agent, a limited number at a time, polls
 * these tasks and logs their results.
 */
#include <stdio.h>
#include <string.h>

#include "atoll/ceph/v1/daemon.msg.h"
#include "atoll/ceph/v1/job.atl.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/node/v1/work.pb-c.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "core/guest/guest.h"
#include "node/bulk.h"
#include "pure/codec/codec.h"
#include "task/undone.h"
#include "task/wait.h"

constexpr int MISSED_POLLS_MAX = 40;
static const atl_ns poll_period = 250 * ATL_MS;

struct child {
    const Atoll__Node__V1__AllItem *item; /* NULL: free slot */
    char upid[ATL_UPID_MAX];
    unsigned int missed_polls; /* in a row, of a task on another node */
};

struct bulk {
    struct atl_task *task;
    const Atoll__Node__V1__AllSpec *spec;
    struct atl_arena arena;
    struct atl_task_reader *reader;
    struct child children[COMPUTE_WORKERS_MAX];
    size_t next; /* first item that has not begun */
    size_t running;
    size_t done;
    size_t failed_count;
    struct atl_error first_error;
};

/* --- one guest --- */

static char *node_of(const struct bulk *bulk, const Atoll__Node__V1__AllItem *item)
{
    return item->node ?: bulk->spec->node;
}

static bool is_remote(const struct bulk *bulk, const Atoll__Node__V1__AllItem *item)
{
    return strcmp(node_of(bulk, item), bulk->spec->node) != 0;
}

static enum atl_code request_task(struct bulk *bulk, const Atoll__Node__V1__AllItem *item,
                                  const struct atl_rpc *rpc, const ProtobufCMessage *input,
                                  char upid[ATL_UPID_MAX], struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    const struct atl_task_call call = {
        .rpc = rpc, .input = input, .node = is_remote(bulk, item) ? item->node : NULL};
    ATL_TRY(atl_task_call_at(bulk->task, &call, &bulk->arena, &output, err));
    if (!atl_copy(upid, ATL_UPID_MAX, ((const Atoll__Task__V1__TaskRef *)output)->upid))
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the guest's task has no id");
    return ATL_OK;
}

static enum atl_code start_vm_task(struct bulk *bulk, const Atoll__Node__V1__AllItem *item,
                                   char upid[ATL_UPID_MAX], struct atl_error *err)
{
    const Atoll__Node__V1__AllSpec *spec = bulk->spec;
    if (strcmp(spec->verb, "migrate") == 0) {
        auto request = pb_qemu_migrate_request();
        request.node = node_of(bulk, item);
        request.vmid = item->vmid;
        request.target = item->target;
        /* The guest may have started since it was selected. */
        request.has_online = request.has_with_local_disks = true;
        request.online = !spec->offline;
        request.with_local_disks = spec->with_local_disks;
        return request_task(bulk, item, &atl_rpc_qemu_v1_Qemu_Migrate, &request.base, upid, err);
    }
    if (strcmp(spec->verb, "start") == 0) {
        auto request = pb_qemu_start_request();
        request.node = node_of(bulk, item);
        request.vmid = item->vmid;
        request.has_timeout = spec->has_timeout_s;
        request.timeout = spec->timeout_s;
        return request_task(bulk, item, &atl_rpc_qemu_v1_Qemu_Start, &request.base, upid, err);
    }
    if (strcmp(spec->verb, "suspend") == 0) {
        auto request = pb_qemu_suspend_request();
        request.node = node_of(bulk, item);
        request.vmid = item->vmid;
        request.has_todisk = request.todisk = spec->to_disk;
        request.statestorage = spec->state_storage;
        return request_task(bulk, item, &atl_rpc_qemu_v1_Qemu_Suspend, &request.base, upid, err);
    }
    auto request = pb_qemu_shutdown_request();
    request.node = node_of(bulk, item);
    request.vmid = item->vmid;
    pb_qemu_shutdown_request_set_timeout(&request, item->down_s != 0 ? item->down_s : spec->timeout_s);
    pb_qemu_shutdown_request_set_forcestop(&request, spec->force_stop);
    return request_task(bulk, item, &atl_rpc_qemu_v1_Qemu_Shutdown, &request.base, upid, err);
}

static enum atl_code start_ct_task(struct bulk *bulk, const Atoll__Node__V1__AllItem *item,
                                   char upid[ATL_UPID_MAX], struct atl_error *err)
{
    const Atoll__Node__V1__AllSpec *spec = bulk->spec;
    if (strcmp(spec->verb, "migrate") == 0) {
        auto request = pb_lxc_migrate_request();
        request.node = node_of(bulk, item);
        request.vmid = item->vmid;
        request.target = item->target;
        pb_lxc_migrate_request_set_restart(&request, !spec->offline);
        return request_task(bulk, item, &atl_rpc_lxc_v1_Lxc_Migrate, &request.base, upid, err);
    }
    if (strcmp(spec->verb, "start") == 0) {
        auto request = pb_lxc_start_request();
        request.node = node_of(bulk, item);
        request.vmid = item->vmid;
        return request_task(bulk, item, &atl_rpc_lxc_v1_Lxc_Start, &request.base, upid, err);
    }
    auto request = pb_lxc_shutdown_request();
    request.node = node_of(bulk, item);
    request.vmid = item->vmid;
    pb_lxc_shutdown_request_set_timeout(&request, item->down_s != 0 ? item->down_s : spec->timeout_s);
    pb_lxc_shutdown_request_set_forcestop(&request, spec->force_stop);
    return request_task(bulk, item, &atl_rpc_lxc_v1_Lxc_Shutdown, &request.base, upid, err);
}

static const char *guest_label(const Atoll__Node__V1__AllItem *item)
{
    return compute_guest_kind_from_text(item->type)->label;
}

static void record_failure(struct bulk *bulk, const Atoll__Node__V1__AllItem *item, const char *why)
{
    bulk->failed_count++;
    atl_task_log(bulk->task, "%s %" PRIu32 ": %s", guest_label(item), item->vmid, why);
    if (bulk->first_error.code == ATL_OK)
        (void)atl_fail(&bulk->first_error, ATL_E_STATE, NULL, "%s %" PRIu32 ": %s", guest_label(item),
                       item->vmid, why);
}

static void start_child(struct bulk *bulk, struct child *child, const Atoll__Node__V1__AllItem *item)
{
    struct atl_error error = {0};
    bool container = strcmp(item->type, "lxc") == 0;
    enum atl_code code = container ? start_ct_task(bulk, item, child->upid, &error)
                                   : start_vm_task(bulk, item, child->upid, &error);
    if (code != ATL_OK) {
        bulk->done++;
        record_failure(bulk, item, error.text);
        return;
    }
    atl_task_log(bulk->task, "%s %" PRIu32 ": %s%s%s", guest_label(item), item->vmid, bulk->spec->verb,
                 item->target != NULL ? " to " : "", item->target ?: "");
    child->item = item;
    child->missed_polls = 0;
    bulk->running++;
}

/* --- all guests --- */

/* Repeats the warnings of a guest's task, and whether it left work undone. */
static void pass_warnings(struct bulk *bulk, const Atoll__Node__V1__AllItem *item, const char *upid,
                          const char *exit)
{
    const char *text = NULL;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_log_part log = {0};
    if (atl_task_read_log(bulk->reader, upid, &arena, &log, NULL) != ATL_OK)
        atl_task_warn(bulk->task, "%s %" PRIu32 ": its task ended with warnings", guest_label(item),
                      item->vmid);
    for (size_t i = 0; i < log.count; i++)
        if (atl_log_line_read(log.lines[i], &text) == ATL_LINE_WARNING)
            atl_task_warn(bulk->task, "%s %" PRIu32 ": %s", guest_label(item), item->vmid, text);
    if (atl_outcome_from_text(exit) == ATL_OUTCOME_WARNINGS)
        atl_task_mark_undone(bulk->task);
}

/* Fills in the state and the exit status. A node that is briefly unreachable counts as still working. */
static enum atl_code read_remote_status(struct bulk *bulk, struct child *child, struct atl_task_info *info,
                                        struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_task_get_status_request();
    const ProtobufCMessage *output = NULL;
    request.node = child->item->node;
    request.upid = child->upid;
    const struct atl_task_call call = {.rpc = &atl_rpc_task_v1_Tasks_GetStatus,
                                       .input = &request.base,
                                       .deadline = 3 * ATL_SECOND,
                                       .node = request.node,
                                       .to_the_end = true};
    *info = (struct atl_task_info){.state = ATL_TASK_RUNNING};
    enum atl_code code = atl_task_call_at(bulk->task, &call, &arena, &output, err);
    if (code != ATL_OK)
        return ++child->missed_polls < MISSED_POLLS_MAX ? ATL_OK : code;
    child->missed_polls = 0;
    const Atoll__Task__V1__GetStatusReply *reply = (const void *)output;
    if (reply->exitstatus != NULL) {
        info->state = ATL_TASK_STOPPED;
        info->outcome = reply->warned ? ATL_OUTCOME_WARNINGS : atl_outcome_from_text(reply->exitstatus);
        (void)atl_copy(info->exit, sizeof info->exit,
                       reply->exitstatus); /* came from a buffer of this size */
    }
    return ATL_OK;
}

static enum atl_code stop_child(struct bulk *bulk, struct child *child, struct atl_error *err)
{
    auto request = pb_task_stop_request();
    const ProtobufCMessage *output = NULL;
    if (!is_remote(bulk, child->item))
        return atl_task_stop(bulk->reader, child->upid, err);
    request.node = child->item->node;
    request.upid = child->upid;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_task_v1_Tasks_Stop, .input = &request.base, .node = request.node, .to_the_end = true};
    return atl_task_call_at(bulk->task, &call, &bulk->arena, &output, err);
}

static void poll_child(struct bulk *bulk, struct child *child)
{
    struct atl_task_info info;
    struct atl_error error = {0};
    const Atoll__Node__V1__AllItem *item = child->item;
    enum atl_code code = is_remote(bulk, item) ? read_remote_status(bulk, child, &info, &error)
                                               : atl_task_status(bulk->reader, child->upid, &info, &error);
    if (code == ATL_OK && info.state != ATL_TASK_STOPPED)
        return;
    child->item = NULL;
    bulk->running--;
    bulk->done++;
    if (code != ATL_OK)
        record_failure(bulk, item, error.text);
    else if (!compute_task_succeeded(&info))
        record_failure(bulk, item, info.exit);
    else if (info.outcome == ATL_OUTCOME_WARNINGS)
        pass_warnings(bulk, item, child->upid, info.exit);
    else
        atl_task_log(bulk->task, "%s %" PRIu32 ": %s", guest_label(item), item->vmid, info.exit);
    atl_task_progress(bulk->task, (double)bulk->done / (double)bulk->spec->n_item, "%zu of %zu guests",
                      bulk->done, bulk->spec->n_item);
}

/* Fills the free slots with guests of the current group. */
static void start_children(struct bulk *bulk)
{
    const Atoll__Node__V1__AllSpec *spec = bulk->spec;
    for (size_t i = 0; i < spec->workers && i < COMPUTE_WORKERS_MAX && bulk->next < spec->n_item; i++) {
        const Atoll__Node__V1__AllItem *item = spec->item[bulk->next];
        bool other_group = bulk->next > 0 && spec->item[bulk->next - 1]->group != item->group;
        if (bulk->children[i].item != NULL)
            continue;
        if (other_group && bulk->running > 0)
            return;
        if (other_group)
            (void)atl_wait_sleep((atl_ns)spec->item[bulk->next - 1]->wait_s * ATL_SECOND,
                                 atl_task_cancel(bulk->task));
        bulk->next++;
        start_child(bulk, &bulk->children[i], item);
    }
}

static void stop_children(struct bulk *bulk)
{
    for (size_t i = 0; i < COMPUTE_WORKERS_MAX; i++) {
        struct atl_error error = {0};
        if (bulk->children[i].item != NULL && stop_child(bulk, &bulk->children[i], &error) != ATL_OK)
            atl_task_log(bulk->task, "cannot stop %s: %s", bulk->children[i].upid, error.text);
    }
}

static enum atl_code run_children(struct bulk *bulk, struct atl_error *err)
{
    const Atoll__Node__V1__AllSpec *spec = bulk->spec;
    struct atl_wait wait = atl_wait_begin(ATL_NO_TIMEOUT, poll_period); /* also for stopped children */
    bool is_stopping = false;
    for (size_t i = 0; i < spec->n_stays; i++)
        atl_task_log(bulk->task, "%s", spec->stays[i]);
    while (bulk->running > 0 || bulk->next < spec->n_item) {
        bool stopped = atl_task_stopped(bulk->task);
        if (stopped && !is_stopping)
            stop_children(bulk);
        is_stopping = is_stopping || stopped;
        if (stopped)
            bulk->next = spec->n_item; /* start no more tasks; running ones clean up themselves */
        else
            start_children(bulk);
        if (bulk->running > 0)
            (void)atl_wait_pause(&wait);
        for (size_t i = 0; i < COMPUTE_WORKERS_MAX; i++)
            if (bulk->children[i].item != NULL)
                poll_child(bulk, &bulk->children[i]);
    }
    if (is_stopping)
        return atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    if (bulk->failed_count > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%zu of %zu guests failed; %s", bulk->failed_count,
                        spec->n_item, bulk->first_error.text);
    if (spec->n_stays > 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%zu guests stay; %s", spec->n_stays, spec->stays[0]);
    return ATL_OK;
}

/* Ignores errors, because most nodes have no Ceph. */
static void warn_if_ceph_needs_node(struct bulk *bulk)
{
    auto request = pb_ceph_safety_request();
    const ProtobufCMessage *output = NULL;
    request.node = request.id = atl_arena_strdup(&bulk->arena, atl_task_node(bulk->task));
    pb_ceph_safety_request_set_service(&request, "node");
    pb_ceph_safety_request_set_action(&request, "stop");
    if (atl_task_call(bulk->task, &atl_rpc_ceph_v1_Daemons_GetSafety, &request.base, 0, &bulk->arena, &output,
                      NULL) != ATL_OK)
        return;
    const Atoll__Ceph__V1__Safety *safety = (const void *)output;
    if (!safety->safe)
        atl_task_warn_undone(bulk->task, "do not restart the node now; the disks on Ceph would stop: %s",
                             safety->status ?: "");
}

/* Ceph must not copy the data of the node's OSDs while the node restarts. */
static void announce_restart(struct bulk *bulk)
{
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    if (atl_task_call(bulk->task, &atl_rpc_ceph_v1_CephNode_ExpectRestart,
                      &pb_task_nothing_new(&bulk->arena)->base, 0, &bulk->arena, &output, &error) != ATL_OK &&
        error.code != ATL_E_UNIMPLEMENTED)
        atl_task_warn(bulk->task, "cannot set noout for the node's Ceph OSDs: %s", error.text);
}

static enum atl_code run_bulk_task(struct atl_task *task, struct atl_error *err)
{
    Atoll__Node__V1__AllSpec *spec = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__node__v1__all_spec, &spec, err));

    struct bulk *bulk = atl_new0(struct bulk);
    enum atl_code code = ATL_OK;
    bulk->task = task;
    bulk->spec = spec;
    if (spec->unsorted)
        code = compute_node_sort_items(task, spec, &bulk->arena, err);
    if (spec != NULL && code == ATL_OK) {
        bulk->reader = atl_task_reader_new(atl_task_state_dir(task));
        code = run_children(bulk, err);
        atl_task_reader_free(bulk->reader);
        if (code == ATL_OK && spec->expects_restart) {
            warn_if_ceph_needs_node(bulk);
            announce_restart(bulk);
        }
    }
    atl_arena_done(&bulk->arena);
    atl_free_ptr(&bulk);
    return code;
}

const struct atl_task_type compute_node_tasks[COMPUTE_NODE_TASKS] = {
    {"startall", run_bulk_task},      {"stopall", run_bulk_task},      {"suspendall", run_bulk_task},
    {"migrateall", run_bulk_task},    {"drain", run_bulk_task},        {"bulk-start", run_bulk_task},
    {"bulk-shutdown", run_bulk_task}, {"bulk-suspend", run_bulk_task}, {"bulk-migrate", run_bulk_task},
};
