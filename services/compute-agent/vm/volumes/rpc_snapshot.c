/* The snapshot methods of VMs. */
#include <string.h>

#include "atoll/qemu/v1/volumes.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "guest/guest.h"
#include "guest/keep_current.h"
#include "pure/storage/volid.h"
#include "vm/volumes/rpc.h"

static enum atl_code rpc_list(struct compute_vm_module *qemu, struct atl_request *request,
                              const Atoll__Guest__V1__ListSnapshotsRequest *in, struct atl_error *err)
{
    struct compute_file file;
    const struct atl_file *text = NULL;
    char digest[ATL_DIGEST_SIZE];
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, atl_request_arena(request), &file, &text, err));
    const struct compute_snapshots snapshots = compute_file_snapshots(&file);
    atl_digest(text->bytes, text->size, digest);
    bool running = compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED;
    return atl_request_reply(request, &compute_snapshots_list(&snapshots, running, digest)->base);
}

static Atoll__Qemu__V1__File *load_settings(struct compute_vm_module *qemu, struct atl_request *request,
                                            uint32_t vmid, const char *snapshot)
{
    struct compute_file file;
    struct atl_error error = {0};
    Atoll__Qemu__V1__File *settings = NULL;
    if (compute_vm_load_config(qemu, vmid, atl_request_arena(request), &file, NULL, &error) == ATL_OK)
        settings = compute_vm_find_settings(&file, snapshot, false, &error);
    if (settings == NULL)
        atl_request_fail(request, &error, NULL);
    return settings;
}

static void rpc_get_config(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Guest__V1__SnapshotRef *in)
{
    const Atoll__Qemu__V1__File *settings = load_settings(qemu, request, in->vmid, in->snapname);
    if (settings == NULL)
        return;
    auto reply = pb_qemu_snapshot_config();
    reply.config = settings->config;
    reply.state = settings->state;
    if (reply.config->cipassword != NULL)
        reply.config->cipassword = atl_arena_strdup(atl_request_arena(request), ATL_SECRET_MASK);
    (void)atl_request_reply(request, &reply.base);
}

static enum atl_code rpc_update(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Guest__V1__UpdateSnapshotRequest *in, struct atl_error *err)
{
    struct compute_file file;
    const struct atl_file *text = NULL;
    Atoll__Qemu__V1__File *settings = NULL;
    if (compute_vm_load_config(qemu, in->vmid, atl_request_arena(request), &file, &text, err) == ATL_OK &&
        compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err) == ATL_OK)
        settings = compute_vm_find_settings(&file, in->snapname, false, err);
    if (settings == NULL)
        return err->code;

    if (in->description != NULL)
        settings->config->description = in->description[0] != '\0' ? in->description : NULL;
    if (in->display_name != NULL)
        settings->config->display_name = in->display_name;
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    compute_file_write(&file, &out);
    compute_guest_write_and_reply(qemu->compute, request, text, &out);
    return ATL_OK;
}

/* --- tasks --- */

static void rpc_snapshot(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Qemu__V1__SnapshotRequest *in)
{
    struct compute_vm_start start = {
        .qemu = qemu, .request = request, .type = "qmsnapshot", .vmid = in->vmid};
    if (compute_vm_prepare_operation(&start, "")) {
        const struct compute_snapshots snapshots = compute_file_snapshots(&start.file);
        (void)compute_snapshots_check_name(&snapshots, in->snapname, &start.error);
        start.spec->operation->snapname = in->snapname;
        start.spec->operation->description = in->description;
        start.spec->operation->display_name = in->display_name;
        start.spec->operation->has_vmstate = start.spec->operation->vmstate = in->vmstate;
        if (in->vmstate && compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED)
            (void)compute_vm_may_allocate(&start,
                                          compute_memory_storage(start.file.main->config, start.file.arena));
    }
    compute_vm_start_operation(&start);
}

static void rpc_delete(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Guest__V1__DeleteSnapshotRequest *in)
{
    struct compute_vm_start start = {
        .qemu = qemu, .request = request, .type = "qmdelsnapshot", .vmid = in->vmid};
    /* Clients expect the error for a missing snapshot from the task. */
    if (compute_vm_prepare_operation(&start, "snapshot,snapshot-delete")) {
        start.spec->operation->snapname = in->snapname;
        start.spec->has_force = start.spec->force = in->force;
    }
    compute_vm_start_operation(&start);
}

static bool may_roll_back(struct compute_vm_start *start, const char *name)
{
    const Atoll__Qemu__V1__File *snapshot = compute_vm_find_settings(&start->file, name, true, &start->error);
    if (snapshot == NULL)
        return false;
    const struct compute_difference difference = {.kind = &compute_vm_kind,
                                                  .vmid = start->vmid,
                                                  .before = &start->file.main->config->base,
                                                  .after = &snapshot->config->base,
                                                  .owns_volumes = true};
    return compute_check_settings(start->qemu->compute, start->request, &difference, &start->error) == ATL_OK;
}

static void rpc_rollback(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Guest__V1__RollbackRequest *in)
{
    struct compute_vm_start start = {
        .qemu = qemu, .request = request, .type = "qmrollback", .vmid = in->vmid};
    if (compute_vm_prepare_operation(&start, "rollback") && may_roll_back(&start, in->snapname)) {
        start.spec->operation->snapname = in->snapname;
        start.spec->has_start = start.spec->start = in->start;
        start.spec->has_keeps_firewall = start.spec->keeps_firewall =
            !in->has_keep_firewall || in->keep_firewall;
        pb_qemu_work_set_for_good(start.spec,
                                  compute_guest_skips_bin(request, in->for_good) || in->keep_current);
        (void)compute_keep_current_plan(qemu->compute, request, in, &start.spec->keeps_current_as,
                                        &start.error);
    }
    compute_vm_start_operation(&start);
}

/* --- feature --- */

struct feature_op { /* in the request's arena */
    const struct compute_vm_module *qemu;
    struct atl_request *request;
    const char *feature;
    const struct compute_disk *disks;
};

static const Atoll__Storage__V1__VolumeInfo *find_volume(const Atoll__Storage__V1__ListOfGuestReply *list,
                                                         const char *volid)
{
    for (size_t i = 0; i < list->n_volume; i++) {
        if (atl_volid_same(list->volume[i]->volid, volid))
            return list->volume[i];
    }
    return NULL;
}

static bool has_feature(const char *feature, const struct compute_disk *disk,
                        const Atoll__Storage__V1__VolumeInfo *info)
{
    if (strcmp(feature, "copy") == 0)
        return disk->volid[0] != '/';
    if (strcmp(feature, "clone") == 0)
        return info != NULL && (info->linkable || disk->role == COMPUTE_DISK_FIRMWARE);
    return info != NULL && compute_disk_can_snapshot(disk, info->snapshots);
}

static void on_volumes(const struct atl_reply *answer, void *user)
{
    const struct feature_op *op = user;
    struct atl_arena *arena = atl_request_arena(op->request);
    if (answer->code != ATL_OK) {
        atl_request_fail(op->request, &answer->error, NULL);
        return;
    }

    auto reply = pb_qemu_feature_reply();
    bool shared = true;
    reply.has_feature = true;
    for (const struct compute_disk *disk = op->disks; disk->name != NULL; disk++) {
        if (!compute_disk_has_state(disk))
            continue;
        const Atoll__Storage__V1__VolumeInfo *info = find_volume((const void *)answer->output, disk->volid);
        reply.has_feature = reply.has_feature && has_feature(op->feature, disk, info);
        shared = shared && info != NULL && info->shared;
    }

    const struct atl_directory *directory = op->qemu->compute->program->directory;
    const char *own = op->qemu->compute->options.node;
    reply.nodes = atl_arena_array(arena, char *, atl_directory_count(directory) + 1);
    reply.nodes[reply.n_nodes++] = atl_arena_strdup(arena, own);
    for (size_t i = 0; shared && i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        if (!node->associate && strcmp(node->node, own) != 0)
            reply.nodes[reply.n_nodes++] = atl_arena_strdup(arena, node->node);
    }
    (void)atl_request_reply(op->request, &reply.base);
}

static void rpc_feature(struct compute_vm_module *qemu, struct atl_request *request,
                        const Atoll__Guest__V1__FeatureRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Qemu__V1__File *settings = load_settings(qemu, request, in->vmid, in->snapname);
    if (settings == NULL)
        return;

    struct feature_op *op = atl_arena_new(arena, struct feature_op);
    *op = (struct feature_op){qemu, request, in->feature, compute_disks(settings->config, arena)};
    auto list = pb_storage_list_of_guest_request();
    list.vmid = in->vmid;
    (void)atl_bus_call(op->qemu->compute->bus, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base,
                       &(const struct atl_call_options){.deadline = 10 * ATL_SECOND}, on_volumes, op);
}

ATL_HANDLERS(qemu_v1_Snapshots, struct compute_vm_module, .ListSnapshots_try = rpc_list,
             .Snapshot = rpc_snapshot, .DeleteSnapshot = rpc_delete, .GetSnapshotConfig = rpc_get_config,
             .UpdateSnapshot_try = rpc_update, .Rollback = rpc_rollback, .Feature = rpc_feature,
             .DeleteSnapshotPreview = rpc_delete, .RollbackPreview = rpc_rollback);

void compute_vm_snapshots_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Snapshots, qemu);
}
