/* The method that clones a container. It checks the request, reserves the id and starts the task. */
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/directory.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/bandwidth.h"
#include "guest/create.h"
#include "guest/target_storage.h"

struct clone_op { /* in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    Atoll__Lxc__V1__CloneRequest in;
    Atoll__Lxc__V1__TaskSpec *spec;
    struct compute_ct_doc clone;
    bool is_of_template;
};

static void on_volume_list(const struct atl_reply *reply, void *user)
{
    struct clone_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    op->spec->keep = compute_cleanup_keep_list((const void *)reply->output, arena, &op->spec->n_keep);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_doc reservation;
    compute_ct_doc_new(NULL, arena, &reservation);
    reservation.now->config->hostname = op->clone.now->config->hostname;
    compute_ct_doc_set_lock(&reservation, "create");
    compute_ct_doc_write(&reservation, &text);
    const struct compute_guest_create_options options = {.compute = op->module->compute,
                                                         .request = op->request,
                                                         .kind = &compute_ct_kind,
                                                         .vmid = op->in.newid,
                                                         .original = op->in.vmid,
                                                         .original_is_template = op->is_of_template,
                                                         .pool = op->in.pool,
                                                         .spec = &op->spec->base,
                                                         .reserved = &op->spec->reserved,
                                                         .task_type = "vzclone",
                                                         .task_vmid = op->in.vmid};
    compute_guest_create(&options, &text);
}

static void list_volumes(void *user)
{
    struct clone_op *op = user;
    auto list = pb_storage_list_of_guest_request();
    const struct atl_call_options options = {.deadline = atl_request_remaining(op->request)};
    list.vmid = op->in.newid;
    (void)atl_bus_call(op->module->compute->bus, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base,
                       &options, on_volume_list, op);
}

/* The caller needs the privileges that creating a container with the clone's settings would need. The
 * source's present hook script is an exception, as for VMs. */
static enum atl_code check_permissions(struct clone_op *op, const struct compute_ct_doc *source,
                                       struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    Atoll__Lxc__V1__Config *config = op->clone.now->config;
    auto inherited = pb_lxc_config();
    inherited.hookscript = config->hookscript != NULL ? source->now->config->hookscript : NULL;
    inherited.startup = source->now->config->startup;
    const struct compute_difference difference = {.kind = &compute_ct_kind,
                                                  .vmid = op->in.newid,
                                                  .new_pool = op->in.pool,
                                                  .before = &inherited.base,
                                                  .after = &config->base,
                                                  .raw_after = op->clone.sections,
                                                  .brings_files = true};
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(config, arena); slot->name != NULL;
         slot++)
        *slot->volume =
            atl_arena_format(arena, "%s:1", op->in.storage ?: compute_ct_volume_store(*slot->volume, arena));
    ATL_TRY(compute_check_pool_permission(op->module->compute, op->request, op->in.pool, err));
    return compute_check_settings(op->module->compute, op->request, &difference, err);
}

static enum atl_code check_request(struct clone_op *op, struct atl_error *err)
{
    const struct compute_agent *compute = op->module->compute;
    const char *target = op->in.target;
    struct compute_ct_doc source;
    if (target != NULL && strcmp(target, compute->options.node) != 0 &&
        atl_directory_node(compute->program->directory, target) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "target", ATL_CODED("no-such-node", "no such cluster node '%s'"),
                        target);
    ATL_TRY(compute_ct_load_doc(op->module, op->in.vmid, atl_request_arena(op->request), &source, err));
    op->is_of_template = source.now->config->template_;
    const Atoll__Lxc__V1__CloneRequest request = op->in;
    bool running = compute_ct_refresh_guest(op->module, request.vmid) != NULL;
    ATL_TRY(compute_ct_clone_doc(&source, &request, running, &op->clone, err));
    return check_permissions(op, &source, err);
}

enum atl_code compute_ct_rpc_clone(struct compute_ct_module *module, struct atl_request *request,
                                   const Atoll__Lxc__V1__CloneRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct clone_op *op = atl_arena_new(arena, struct clone_op);
    *op = (struct clone_op){.module = module, .request = request, .in = *in};
    if (op->in.snapname != NULL && strcmp(op->in.snapname, "current") == 0)
        op->in.snapname = NULL;
    ATL_TRY(check_request(op, err));
    const struct atl_file *file = compute_guest_file(op->module->compute, &compute_ct_kind, op->in.vmid);
    op->spec = compute_ct_task_spec_new(op->module, op->in.newid, arena);
    op->spec->clone = &op->in;
    pb_lxc_clone_request_set_bwlimit(&op->in,
                                     compute_choose_bandwidth(module->compute, request, ATL_TRANSFER_CLONE,
                                                              in->has_bwlimit ? in->bwlimit : -1));
    pb_lxc_task_spec_set_source(op->spec, atl_arena_copy(arena, file->bytes, file->size), file->size);
    pb_lxc_task_spec_copy_mac_prefix(op->spec, arena, compute_ct_mac_prefix(op->module, arena));
    compute_check_target_storage(&(const struct compute_target_storage){module->compute, request, in->storage,
                                                                        "rootdir", list_volumes, op});
    return ATL_OK;
}
