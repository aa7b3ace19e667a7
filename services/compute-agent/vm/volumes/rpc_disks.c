/* The methods that clone and hibernate a VM, turn it into a template, and move or unlink its disks. */
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/volumes.atl.h"
#include "atoll/qemu/v1/work.msg.h"
#include "bus/handlers.h"
#include "guest/bandwidth.h"
#include "guest/create.h"
#include "guest/ha.h"
#include "guest/target_storage.h"
#include "pure/storage/volid.h"
#include "vm/volumes/rpc.h"

static uint64_t choose_limit(const struct compute_vm_start *start, enum atl_transfer transfer,
                             int64_t wanted_kib_s)
{
    return (uint64_t)compute_choose_bandwidth(start->qemu->compute, start->request, transfer,
                                              (double)wanted_kib_s);
}

static bool require(struct compute_vm_start *start, const char *path, const char *privilege)
{
    return atl_authorizer_require(start->qemu->compute->authorizer, atl_request_principal(start->request),
                                  path, (const char *const[]){privilege, NULL}, &start->error) == ATL_OK;
}

bool compute_vm_may_allocate(struct compute_vm_start *start, const char *storage)
{
    const char *path = atl_arena_format(atl_request_arena(start->request), "/storage/%.*s",
                                        (int)strcspn(storage, ":"), storage);
    return require(start, path, "Datastore.AllocateSpace");
}

static bool refuse(struct compute_vm_start *start, const char *field, const char *text)
{
    (void)atl_fail(&start->error, ATL_E_INVALID, field, "%s", text);
    return false;
}

/* --- clone --- */

/*
 * Checks the privileges for a clone: those for a new VM, except for the source's volumes. The present hook
 * script and snippets need none either: an administrator chose them, and the caller cannot change them.
 */
static bool may_clone(struct compute_vm_start *start, const Atoll__Qemu__V1__CloneRequest *in,
                      Atoll__Qemu__V1__Config *config)
{
    struct atl_arena *arena = atl_request_arena(start->request);
    for (const struct compute_disk *disk = compute_disks(config, arena); disk->name != NULL; disk++) {
        bool is_copied = compute_disk_has_state(disk) || disk->role == COMPUTE_DISK_CLOUDINIT;
        if (is_copied && disk->volid[0] == '/')
            return refuse(
                start, "vmid",
                atl_arena_format(arena, "cannot clone %s: it is a file or device of the host", disk->name));
        if (is_copied && !compute_vm_may_allocate(start, in->storage ?: disk->volid))
            return false;
        if (is_copied || strchr(disk->volid, ':') != NULL)
            compute_setting_clear(config, disk->name);
    }
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            config->net[i]->value->macaddr = NULL; /* the clone gets its own */
    config->name = in->name;

    const Atoll__Qemu__V1__Config *source = start->file.main->config;
    auto inherited = pb_qemu_config();
    inherited.hookscript = config->hookscript != NULL ? source->hookscript : NULL;
    inherited.cicustom = source->cicustom;
    inherited.startup = source->startup;
    return compute_vm_check_config_permission(start->qemu, start->request, in->newid, in->pool, &inherited,
                                              config, &start->error) == ATL_OK &&
           compute_check_pool_permission(start->qemu->compute, start->request, in->pool, &start->error) ==
               ATL_OK;
}

static bool check_clone(struct compute_vm_start *start, const Atoll__Qemu__V1__CloneRequest *in)
{
    const struct compute_agent *compute = start->qemu->compute;
    struct atl_arena *arena = atl_request_arena(start->request);
    Atoll__Qemu__V1__Operation *clone = start->spec->operation;
    const Atoll__Qemu__V1__File *settings =
        compute_vm_find_settings(&start->file, in->snapname, true, &start->error);
    if (settings == NULL)
        return false;

    bool is_template = start->file.main->config->template_;
    bool full = in->has_full ? in->full : !is_template;
    if (!full && !is_template)
        return refuse(start, "full", "only a template can have linked clones");
    if (!full && (in->storage != NULL || in->format != NULL))
        return refuse(start, in->storage != NULL ? "storage" : "format",
                      "not allowed for linked clones; add full=1");

    if (in->target != NULL && strcmp(in->target, compute->options.node) != 0)
        clone->target = in->target;
    if (clone->target != NULL && atl_directory_node(compute->program->directory, clone->target) == NULL) {
        (void)atl_fail(&start->error, ATL_E_ABSENT, "target",
                       ATL_CODED("no-such-node", "no such cluster node '%s'"), clone->target);
        return false;
    }

    if (full || in->has_full)
        pb_qemu_operation_set_full(clone, full);
    const char *name = settings->config->name;
    if (name == NULL)
        name = atl_arena_format(arena, "%" PRIu32, in->vmid);
    clone->name = in->name ?: atl_arena_format(arena, "Copy-of-VM-%.52s", name);
    for (char *end = clone->name + strlen(clone->name) - 1; end > clone->name && strchr("-.", *end) != NULL;
         end--)
        *end = '\0';
    clone->settings_digest = compute_config_digest(settings->config, arena);
    return may_clone(start, in, settings->config);
}

struct clone_request { /* in the request's arena */
    struct compute_vm_start start;
    const Atoll__Qemu__V1__CloneRequest *in;
};

static void reserve_clone(void *user)
{
    struct compute_vm_start *start = &((struct clone_request *)user)->start;
    const Atoll__Qemu__V1__CloneRequest *in = ((struct clone_request *)user)->in;
    struct atl_arena *arena = atl_request_arena(start->request);
    Atoll__Qemu__V1__Operation *clone = start->spec->operation;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    start->spec->storage = in->storage;
    clone->snapname = in->snapname;
    clone->description = in->description;
    clone->display_name = in->display_name;
    clone->format = in->format;
    pb_qemu_operation_set_newid(clone, in->newid);
    pb_qemu_operation_set_limit_kib_s(
        clone, choose_limit(start, ATL_TRANSFER_CLONE, in->has_bwlimit ? in->bwlimit : -1));
    pb_qemu_operation_copy_mac_prefix(clone, arena,
                                      compute_datacenter(start->qemu->compute, "mac_prefix", arena));
    compute_vm_write_clone_reservation(clone->name, in->display_name, &text);

    const struct compute_guest_create_options options = {.compute = start->qemu->compute,
                                                         .request = start->request,
                                                         .kind = &compute_vm_kind,
                                                         .vmid = in->newid,
                                                         .original = in->vmid,
                                                         .original_is_template =
                                                             start->file.main->config->template_,
                                                         .pool = in->pool,
                                                         .spec = &start->spec->base,
                                                         .reserved = &start->spec->reserved,
                                                         .task_type = "qmclone",
                                                         .task_vmid = in->vmid};
    compute_guest_create(&options, &text);
}

static void rpc_clone(struct compute_vm_module *qemu, struct atl_request *request,
                      const Atoll__Qemu__V1__CloneRequest *in)
{
    struct clone_request *clone = atl_arena_new(atl_request_arena(request), struct clone_request);
    struct compute_vm_start *start = &clone->start;
    *clone = (struct clone_request){.start = {.qemu = qemu, .request = request, .vmid = in->vmid}, .in = in};
    /* The task waits for another clone that has locked the running source. */
    bool may_start = compute_vm_prepare_operation(start, "") ||
                     (start->spec != NULL && compute_guest_lock_is(start->file.main->state->lock, "clone") &&
                      compute_guest_has_active_task(qemu->compute, in->vmid));
    if (may_start && check_clone(start, in))
        compute_check_target_storage(&(const struct compute_target_storage){
            qemu->compute, request, in->storage, "images", reserve_clone, clone});
    else
        atl_request_fail(request, &start->error, NULL);
}

/* --- template, move, unlink, hibernate --- */

static void answer_template(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__TemplateRequest *in = (const void *)input;
    struct compute_vm_start start = {
        .qemu = user, .request = request, .type = "qmtemplate", .vmid = in->vmid};
    if (compute_vm_prepare_operation(&start, "")) {
        const struct compute_snapshots snapshots = compute_file_snapshots(&start.file);
        start.spec->disk = in->disk;
        if (compute_snapshots_count(&snapshots) > 0)
            (void)atl_fail(&start.error, ATL_E_STATE, NULL,
                           "unable to create template, because VM contains snapshots");
        /* The task waits for a shutdown that is under way, and checks again. */
        else if (compute_vm_state(start.qemu, in->vmid) != COMPUTE_STOPPED &&
                 !compute_guest_has_active_task(start.qemu->compute, in->vmid))
            (void)atl_fail(&start.error, ATL_E_STATE, NULL, "you can't convert a running VM to a template");
    }
    compute_vm_start_operation(&start);
}

static void rpc_template(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Qemu__V1__TemplateRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_template);
}

static bool check_move(struct compute_vm_start *start, const Atoll__Qemu__V1__MoveDiskRequest *in)
{
    struct atl_arena *arena = atl_request_arena(start->request);
    if ((in->storage != NULL) == (bool)in->has_target_vmid)
        return refuse(start, "storage", "give either storage or target-vmid");
    if (in->has_target_vmid && in->target_vmid == in->vmid)
        return refuse(start, "target-vmid", "must be another guest");
    if (in->has_target_vmid
            ? !require(start, atl_arena_format(arena, "/vms/%" PRIu32, in->target_vmid), "VM.Config.Disk")
            : !compute_vm_may_allocate(start, in->storage))
        return false;
    const struct compute_disk *disk = compute_disk_find(start->file.main->config, in->disk, arena);
    if (disk == NULL) {
        (void)atl_fail(&start->error, ATL_E_ABSENT, "disk",
                       ATL_CODED("no-such-disk", "disk '%s' does not exist"), in->disk);
        return false;
    }
    if (in->has_target_vmid && compute_guest_require_file(start->qemu->compute, &compute_vm_kind,
                                                          in->target_vmid, &start->error) == NULL)
        return false;
    const bool loses_volume = in->has_target_vmid || (in->delete_ && !atl_volid_is_lun(disk->volid));
    return compute_disk_check_move(&start->file, in->vmid, disk, loses_volume, &start->error) == ATL_OK &&
           compute_disk_check_new_place(disk, in->storage, in->format, &start->error) == ATL_OK;
}

static void start_move(void *user)
{
    compute_vm_start_operation(user);
}

static void rpc_move_disk(struct compute_vm_module *qemu, struct atl_request *request,
                          const Atoll__Qemu__V1__MoveDiskRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_vm_start *start = atl_arena_new(arena, struct compute_vm_start);
    *start = (struct compute_vm_start){.qemu = qemu, .request = request, .type = "qmmove", .vmid = in->vmid};
    if (!compute_vm_prepare_operation(start, "") || !check_move(start, in)) {
        atl_request_fail(request, &start->error, NULL);
        return;
    }
    Atoll__Qemu__V1__Operation *move = start->spec->operation;
    if (in->has_target_vmid)
        start->id = compute_task_handover_id(in->vmid, in->disk, in->target_vmid, in->target_disk, arena);
    start->spec->disk = in->disk;
    start->spec->storage = in->storage;
    start->spec->digest = in->digest;
    move->format = in->format;
    move->target_disk = in->target_disk;
    move->target_digest = in->target_digest;
    pb_qemu_operation_set_newid(move, in->target_vmid);
    pb_qemu_operation_set_delete_source(move, in->delete_);
    pb_qemu_operation_set_limit_kib_s(
        move, choose_limit(start, ATL_TRANSFER_MOVE, in->has_bwlimit ? in->bwlimit : -1));
    compute_check_target_storage(&(const struct compute_target_storage){qemu->compute, request, in->storage,
                                                                        "images", start_move, start});
}

static enum atl_code rpc_unlink(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__UnlinkRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    for (const char *at = in->idlist + strspn(in->idlist, ",; "); *at != '\0'; at += strspn(at, ",; ")) {
        const char *name = atl_arena_strndup(arena, at, strcspn(at, ",; "));
        at += strlen(name);
        if (compute_is_disk_name(name))
            continue;
        return atl_fail(err, ATL_E_INVALID, "idlist", "'%s' is not a disk", name);
    }

    auto update = pb_qemu_update_config_request_new(arena);
    update->node = in->node;
    update->vmid = in->vmid;
    update->delete_ = in->idlist;
    pb_qemu_update_config_request_set_force(update, in->force);
    compute_vm_update(qemu, request, update);
    return ATL_OK;
}

void compute_vm_hibernate(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__SuspendRequest *in = (const void *)input;
    struct compute_vm_start start = {.qemu = user, .request = request, .type = "qmsuspend", .vmid = in->vmid};
    const char *path = atl_arena_format(atl_request_arena(request), "/vms/%" PRIu32, in->vmid);
    if (compute_vm_prepare_operation(&start, "") && require(&start, path, "VM.Config.Disk")) {
        start.spec->storage =
            in->statestorage ?: compute_memory_storage(start.file.main->config, start.file.arena);
        if (compute_vm_may_allocate(&start, start.spec->storage) &&
            compute_ha_managed(start.qemu->compute, &compute_vm_kind, in->vmid))
            (void)refuse(&start, "todisk", "high availability would start the guest again");
    }
    compute_vm_start_operation(&start);
}

ATL_HANDLERS(qemu_v1_Disks, struct compute_vm_module, .Clone = rpc_clone, .Template = rpc_template,
             .MoveDisk = rpc_move_disk, .Unlink_try = rpc_unlink, .UnlinkPreview_try = rpc_unlink);

void compute_vm_disks_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Disks, qemu);
}
