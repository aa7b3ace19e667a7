/* Bulk actions on the whole cluster: they select the guests from the cluster's resources and start the task.
 */
#include <string.h>

#include "atoll/cluster/v1/bulk.atl.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/node/v1/work.msg.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "core/guest/startup.h"
#include "node/bulk.h"

constexpr int WORKERS_DEFAULT = 4;

struct bulk_op { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    struct atl_arena *arena;
    const char *type;
    const char *privilege;
    const uint32_t *vms;
    size_t vm_count; /* 0: all guests */
    char *target;
    Atoll__Node__V1__AllSpec spec;
};

static enum atl_code require_privilege(const struct bulk_op *op, const char *path, const char *privilege,
                                       struct atl_error *err)
{
    const char *const privileges[] = {privilege, NULL};
    return atl_authorizer_require(op->compute->authorizer, atl_request_principal(op->request), path,
                                  privileges, err);
}

static enum atl_code check_guest_permission(const struct bulk_op *op, uint32_t vmid, struct atl_error *err)
{
    const char *path = atl_arena_format(op->arena, "/vms/%" PRIu32, vmid);
    ATL_TRY(require_privilege(op, path, op->privilege, err));
    return op->spec.to_disk ? require_privilege(op, path, "VM.Config.Disk", err) : ATL_OK;
}

static bool is_named(const struct bulk_op *op, uint32_t vmid)
{
    for (size_t i = 0; i < op->vm_count; i++)
        if (op->vms[i] == vmid)
            return true;
    return false;
}

/* False if the guest already has the state that the action aims at. */
static bool needs_action(const struct bulk_op *op, const Atoll__Cluster__V1__ResourcesRow *row)
{
    const char *status = row->status ?: "unknown";
    if (op->target != NULL)
        return strcmp(row->node, op->target) != 0;
    bool resumes = row->qmpstatus != NULL && strcmp(row->type, "qemu") == 0; /* a start thaws no container */
    if (strcmp(op->spec.verb, "start") == 0)
        return !row->template_ && (strcmp(status, "running") != 0 || resumes);
    return strcmp(status, "stopped") != 0 &&
           (strcmp(op->spec.verb, "stop") == 0 || strcmp(row->type, "qemu") == 0);
}

static void warn_about_missing_guests(const struct bulk_op *op,
                                      const Atoll__Cluster__V1__ListResourcesReply *list)
{
    for (size_t i = 0; i < op->vm_count; i++) {
        size_t at = 0;
        while (at < list->n_entry && list->entry[at]->vmid != op->vms[i])
            at++;
        if (at == list->n_entry)
            atl_request_warn(op->request, "guest %" PRIu32 " is skipped: it does not exist", op->vms[i]);
    }
}

static void on_resources(const struct atl_reply *reply, void *user)
{
    struct bulk_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    const Atoll__Cluster__V1__ListResourcesReply *list = (const void *)reply->output;
    size_t capacity = 0;
    warn_about_missing_guests(op, list);
    for (size_t i = 0; i < list->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = list->entry[i];
        if (!row->has_vmid || row->node == NULL || (op->vm_count > 0 && !is_named(op, row->vmid)) ||
            !needs_action(op, row) || check_guest_permission(op, row->vmid, NULL) != ATL_OK)
            continue;
        auto item = pb_node_all_item_new(op->arena);
        item->vmid = row->vmid;
        item->type = row->type;
        item->node = row->node;
        item->target = op->target;
        pb_node_all_spec_add_item(&op->spec, op->arena, &capacity, item);
    }
    compute_task_reply(op->compute, op->request, op->type, "", &op->spec.base);
}

static struct bulk_op *bulk_op_new(struct compute_agent *compute, struct atl_request *request,
                                   const char *type, const char *verb, uint32_t workers)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct bulk_op *op = atl_arena_new(arena, struct bulk_op);
    *op = (struct bulk_op){.compute = compute,
                           .request = request,
                           .arena = arena,
                           .type = type,
                           .privilege = "VM.PowerMgmt",
                           .spec = pb_node_all_spec()};
    pb_node_all_spec_copy_node(&op->spec, arena, compute->options.node);
    pb_node_all_spec_copy_verb(&op->spec, arena, verb);
    op->spec.workers = workers > 0 ? workers : WORKERS_DEFAULT;
    return op;
}

/* The agent asks in its own name, because the caller may act on guests that the caller may not list. */
static void select_guests(struct bulk_op *op, const uint32_t *vms, size_t count)
{
    struct atl_error error = {0};
    enum atl_code code = ATL_OK;
    op->vms = vms;
    op->vm_count = count;
    for (size_t i = 0; code == ATL_OK && i < count; i++)
        code = check_guest_permission(op, vms[i], &error);
    if (code == ATL_OK && op->spec.state_storage != NULL)
        code = require_privilege(op, atl_arena_format(op->arena, "/storage/%s", op->spec.state_storage),
                                 "Datastore.AllocateSpace", &error);
    if (code == ATL_OK && op->target != NULL && strcmp(op->target, op->compute->options.node) != 0 &&
        atl_directory_node(op->compute->program->directory, op->target) == NULL)
        code = atl_fail(&error, ATL_E_ABSENT, "target",
                        ATL_CODED("no-such-node", "no such cluster node '%s'"), op->target);
    if (code != ATL_OK) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }
    auto list = pb_cluster_list_resources_request();
    const struct atl_call_options options = {.deadline = atl_request_remaining(op->request)};
    pb_cluster_list_resources_request_set_type(&list, "vm");
    (void)atl_bus_call(op->compute->bus, &atl_rpc_cluster_v1_Cluster_ListResources, &list.base, &options,
                       on_resources, op);
}

static void rpc_start(struct compute_agent *compute, struct atl_request *request,
                      const Atoll__Cluster__V1__BulkStartRequest *in)
{
    struct bulk_op *op = bulk_op_new(compute, request, "bulk-start", "start", in->max_workers);
    pb_node_all_spec_set_unsorted(&op->spec, true);
    if (in->has_timeout)
        pb_node_all_spec_set_timeout_s(&op->spec, in->timeout);
    select_guests(op, in->vms, in->n_vms);
}

static void rpc_shutdown(struct compute_agent *compute, struct atl_request *request,
                         const Atoll__Cluster__V1__BulkShutdownRequest *in)
{
    struct bulk_op *op = bulk_op_new(compute, request, "bulk-shutdown", "stop", in->max_workers);
    pb_node_all_spec_set_unsorted(&op->spec, true);
    pb_node_all_spec_set_force_stop(&op->spec, !in->has_force_stop || in->force_stop);
    pb_node_all_spec_set_timeout_s(&op->spec, in->has_timeout ? in->timeout : COMPUTE_DOWN_DEFAULT_S);
    select_guests(op, in->vms, in->n_vms);
}

static void rpc_suspend(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Cluster__V1__BulkSuspendRequest *in)
{
    struct bulk_op *op = bulk_op_new(compute, request, "bulk-suspend", "suspend", in->max_workers);
    pb_node_all_spec_set_to_disk(&op->spec, in->to_disk);
    op->spec.state_storage = in->statestorage;
    select_guests(op, in->vms, in->n_vms);
}

static void rpc_migrate(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Cluster__V1__BulkMigrateRequest *in)
{
    struct bulk_op *op =
        bulk_op_new(compute, request, "bulk-migrate", "migrate", in->has_max_workers ? in->max_workers : 1);
    op->privilege = "VM.Migrate";
    op->target = in->target;
    pb_node_all_spec_set_offline(&op->spec, !in->online);
    pb_node_all_spec_set_with_local_disks(&op->spec, in->with_local_disks);
    select_guests(op, in->vms, in->n_vms);
}

ATL_HANDLERS(cluster_v1_BulkActions, struct compute_agent, .BulkStart = rpc_start,
             .BulkShutdown = rpc_shutdown, .BulkSuspend = rpc_suspend, .BulkMigrate = rpc_migrate);

void compute_node_serve_cluster_bulk(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, cluster_v1_BulkActions, compute);
}
