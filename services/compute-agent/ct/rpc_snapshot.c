/* The methods for the snapshots of a container, and `feature`. */
#include <string.h>

#include "atoll/guest/v1/snapshot.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/lxc/v1/volumes.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/slots.h"
#include "ct/ct.h"
#include "guest/guest.h"
#include "guest/keep_current.h"

enum atl_code compute_ct_rpc_list_snapshots(struct compute_ct_module *module, struct atl_request *request,
                                            const Atoll__Guest__V1__ListSnapshotsRequest *in,
                                            struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    const struct compute_snapshots file = compute_ct_snapshots(&doc);
    bool running = compute_ct_refresh_guest(module, in->vmid) != NULL;
    return atl_request_reply(request, &compute_snapshots_list(&file, running, doc.digest)->base);
}

enum atl_code compute_ct_rpc_get_snapshot_config(struct compute_ct_module *module,
                                                 struct atl_request *request,
                                                 const Atoll__Guest__V1__SnapshotRef *in,
                                                 struct atl_error *err)
{
    auto config = pb_lxc_get_config_request();
    config.node = in->node;
    config.vmid = in->vmid;
    config.snapshot = in->snapname;
    return compute_ct_rpc_get_config(module, request, &config, err); /* answers before it returns */
}

enum atl_code compute_ct_rpc_update_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                             const Atoll__Guest__V1__UpdateSnapshotRequest *in,
                                             struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    ATL_TRY(compute_ct_check_has_snapshot(&doc, in->snapname, false, err));
    if (in->description != NULL)
        compute_ct_doc_section(&doc, in->snapname)->config->description =
            in->description[0] != '\0' ? in->description : NULL;
    if (in->display_name != NULL)
        compute_ct_doc_section(&doc, in->snapname)->config->display_name = in->display_name;
    const struct atl_file *file = compute_guest_file(module->compute, &compute_ct_kind, in->vmid);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_ct_doc_write(&doc, &text);
    compute_guest_write_and_reply(module->compute, request, file, &text);
    return ATL_OK;
}

enum atl_code compute_ct_rpc_create_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                             const Atoll__Lxc__V1__CreateSnapshotRequest *in,
                                             struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    ATL_TRY(compute_ct_check_snapshot(&doc, in->vmid, in->snapname, err));
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, in->vmid, atl_request_arena(request));
    spec->snapname = in->snapname;
    spec->description = in->description;
    spec->display_name = in->display_name;
    compute_ct_start_task(module, request, "vzsnapshot", spec);
    return ATL_OK;
}

/*
 * Returns the specification of a task on a snapshot, or fails the request and returns NULL. Without
 * `complete`, the task reports a missing snapshot, as clients expect.
 */
static Atoll__Lxc__V1__TaskSpec *require_snapshot(struct compute_ct_module *module,
                                                  struct atl_request *request, uint32_t vmid, char *name,
                                                  bool complete)
{
    struct atl_error error = {0};
    struct compute_ct_doc doc;
    if (compute_ct_load_doc(module, vmid, atl_request_arena(request), &doc, &error) != ATL_OK ||
        (complete && compute_ct_check_has_snapshot(&doc, name, true, &error) != ATL_OK)) {
        atl_request_fail(request, &error, NULL);
        return NULL;
    }
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(module, vmid, atl_request_arena(request));
    spec->snapname = name;
    return spec;
}

void compute_ct_rpc_delete_snapshot(struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Guest__V1__DeleteSnapshotRequest *in)
{
    Atoll__Lxc__V1__TaskSpec *spec = require_snapshot(module, request, in->vmid, in->snapname, false);
    if (spec == NULL)
        return;
    pb_lxc_task_spec_set_force(spec, in->force);
    compute_ct_start_task(module, request, "vzdelsnapshot", spec);
}

static enum atl_code check_rollback(const struct compute_ct_module *module, struct atl_request *request,
                                    const Atoll__Guest__V1__RollbackRequest *in, struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    const struct compute_snapshots file = compute_ct_snapshots(&doc);
    const struct compute_difference difference = {
        .kind = &compute_ct_kind,
        .vmid = in->vmid,
        .before = &doc.now->config->base,
        .after = &compute_ct_doc_section(&doc, in->snapname)->config->base,
        .raw_before = doc.sections,
        .raw_after = compute_snapshots_find(&file, in->snapname),
        .owns_volumes = true};
    return compute_check_settings(module->compute, request, &difference, err);
}

enum atl_code compute_ct_rpc_roll_back(struct compute_ct_module *module, struct atl_request *request,
                                       const Atoll__Guest__V1__RollbackRequest *in, struct atl_error *err)
{
    Atoll__Lxc__V1__TaskSpec *spec = require_snapshot(module, request, in->vmid, in->snapname, true);
    if (spec == NULL)
        return ATL_OK;
    ATL_TRY(check_rollback(module, request, in, err));
    spec->has_keeps_firewall = spec->keeps_firewall = !in->has_keep_firewall || in->keep_firewall;
    ATL_TRY(compute_keep_current_plan(module->compute, request, in, &spec->keeps_current_as, err));
    pb_lxc_task_spec_set_for_good(spec, compute_guest_skips_bin(request, in->for_good) || in->keep_current);
    pb_lxc_task_spec_set_restart(spec, in->start);
    compute_ct_start_task(module, request, "vzrollback", spec);
    return ATL_OK;
}

/* --- feature --- */

struct feature_op { /* in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    const struct compute_ct_slot *slot; /* the next volume to look up */
    bool needs_snapshots;
    Atoll__Lxc__V1__FeatureReply reply;
};

static void check_next_volume(struct feature_op *op);

static void on_volume_reply(const struct atl_reply *reply, void *user)
{
    struct feature_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    const Atoll__Storage__V1__VolumeInfo *info = (const void *)reply->output;
    op->reply.supported = !op->needs_snapshots || info->snapshots != NULL;
    op->slot++;
    check_next_volume(op);
}

static void check_next_volume(struct feature_op *op)
{
    if (!op->reply.supported || op->slot->name == NULL) {
        (void)atl_request_reply(op->request, &op->reply.base);
        return;
    }
    auto request = pb_storage_path_request();
    const struct atl_call_options options = {.deadline = atl_request_remaining(op->request)};
    request.volid = *op->slot->volume;
    (void)atl_bus_call(op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &request.base, &options,
                       on_volume_reply, op);
}

enum atl_code compute_ct_rpc_feature(struct compute_ct_module *module, struct atl_request *request,
                                     const Atoll__Guest__V1__FeatureRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    const struct compute_snapshots file = compute_ct_snapshots(&doc);
    if (in->snapname != NULL && compute_snapshots_require(&file, in->snapname, true, err) == NULL)
        return err->code;
    const Atoll__Lxc__V1__File *section =
        in->snapname != NULL ? compute_ct_doc_section(&doc, in->snapname) : doc.now;
    struct feature_op *op = atl_arena_new(arena, struct feature_op);
    *op = (struct feature_op){.module = module,
                              .request = request,
                              .slot = compute_ct_slots_mounted(section->config, arena),
                              .needs_snapshots = strcmp(in->feature, "snapshot") == 0,
                              .reply = pb_lxc_feature_reply()};
    /* A linked clone on a directory storage is a qcow2 image, which a container cannot mount. */
    op->reply.supported = strcmp(in->feature, "clone") != 0 && compute_ct_slot_volume(&doc, "rootfs") != NULL;
    check_next_volume(op);
    return ATL_OK;
}
