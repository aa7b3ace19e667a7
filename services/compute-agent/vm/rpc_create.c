/*
 * Methods that create and delete VMs and resize their disks. Creation runs all checks first, then reserves
 * the id and starts the task (guest/create.h).
 */
#include <fcntl.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/work.atl.h"
#include "atoll/qemu/v1/work.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/request.h"
#include "guest/create.h"
#include "guest/ha.h"
#include "guest/owner.h"
#include "pure/base/array.h"
#include "pure/base/reason.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "task/preview.h"
#include "vm/hooks.h"
#include "vm/vm.h"

constexpr int CALLS_MAX = 64;

struct create_op;

struct create_call {
    struct create_op *create_op;
    struct atl_call *call;
    char field[12]; /* drive that needs the storage, or empty */
    char storage[101];
};

struct create_op { /* lives in the arena of the request */
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const Atoll__Qemu__V1__CreateRequest *in;
    Atoll__Qemu__V1__Config *config;
    Atoll__Qemu__V1__Work *spec;
    struct atl_errors *errors;
    struct atl_error error;
    struct create_call calls[CALLS_MAX];
    size_t call_count;
    size_t waiting;
    bool is_launch;
};

static void fail_request(struct create_op *create_op)
{
    if (create_op->errors->count > 0)
        atl_request_fail(create_op->request, &create_op->error, create_op->errors);
    else
        atl_request_fail(create_op->request, &create_op->error, NULL);
}

static void reserve_and_start(struct create_op *create_op)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    struct compute_file file;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (atl_request_remaining(create_op->request) < ATL_SECOND) { /* the caller would not get the task's id */
        (void)atl_fail(&create_op->error, ATL_E_DEADLINE, NULL,
                       "the storages answered too slowly; no VM was created");
        fail_request(create_op);
        return;
    }
    compute_file_new(arena, &file);
    file.main->config->name = create_op->config->name;
    file.main->state->lock = atl_arena_strdup(arena, "create");
    compute_file_write(&file, &text);
    const struct compute_guest_create_options options = {.compute = create_op->qemu->compute,
                                                         .request = create_op->request,
                                                         .kind = &compute_vm_kind,
                                                         .vmid = create_op->in->vmid,
                                                         .pool = create_op->in->pool,
                                                         .spec = &create_op->spec->base,
                                                         .reserved = &create_op->spec->reserved};
    compute_guest_create(&options, &text);
}

static void finish_call(struct create_call *call, const struct atl_error *error)
{
    struct create_op *create_op = call->create_op;
    call->call = NULL;
    if (error != NULL && create_op->error.code == ATL_OK)
        create_op->error = *error;
    if (--create_op->waiting > 0)
        return;
    if (create_op->error.code != ATL_OK)
        fail_request(create_op);
    else
        reserve_and_start(create_op);
}

static void on_storage_reply(const struct atl_reply *reply, void *user)
{
    struct create_call *call = user;
    struct create_op *create_op = call->create_op;
    struct atl_error error = reply->error;
    if (reply->code != ATL_OK) {
        finish_call(call, &error);
        return;
    }
    const Atoll__Storage__V1__CheckReply *check = (const Atoll__Storage__V1__CheckReply *)reply->output;
    if (!check->exists)
        (void)atl_fail(&error, ATL_E_ABSENT, call->field,
                       ATL_CODED("no-such-storage", "storage '%s' does not exist"), call->storage);
    else if (check->has_takes_content && !check->takes_content)
        (void)atl_fail(&error, ATL_E_INVALID, call->field,
                       ATL_CODED("storage-no-images", "storage '%s' does not support content-type 'images'"),
                       call->storage);
    else if (check->reason != NULL && atl_reason_has_phrase(check->reason, ATL_PHRASE_NAMES_STORAGE))
        (void)atl_fail(&error, ATL_E_STATE, call->field, "%s", check->reason);
    else if (check->reason != NULL)
        (void)atl_fail(&error, ATL_E_STATE, call->field, "storage '%s': %s", call->storage, check->reason);
    if (error.code == ATL_E_INVALID)
        atl_errors_add_as(create_op->errors, call->field, error.text, error.coding);
    finish_call(call, error.code != ATL_OK ? &error : NULL);
}

/* Existing volumes with this id do not belong to the new guest: a clean-up must not remove them. */
static void on_volume_list(const struct atl_reply *reply, void *user)
{
    struct create_call *call = user;
    struct create_op *create_op = call->create_op;
    if (reply->code != ATL_OK) {
        finish_call(call, &reply->error);
        return;
    }
    const Atoll__Storage__V1__ListOfGuestReply *list =
        (const Atoll__Storage__V1__ListOfGuestReply *)reply->output;
    struct atl_arena *arena = atl_request_arena(create_op->request);
    create_op->spec->keep = compute_cleanup_keep_list(list, arena, &create_op->spec->n_keep);
    finish_call(call, NULL);
}

static void check_call(struct create_op *create_op, const struct atl_rpc *rpc,
                       const ProtobufCMessage *message, const char *field, const char *storage,
                       atl_reply_fn *fn)
{
    if (create_op->call_count == CALLS_MAX)
        return; /* the task checks any further storages */
    struct create_call *call = &create_op->calls[create_op->call_count++];
    call->create_op = create_op;
    (void)atl_copy(call->field, sizeof call->field, field);
    (void)atl_copy(call->storage, sizeof call->storage, storage);
    create_op->waiting++;
    call->call = atl_bus_call(create_op->qemu->compute->bus, rpc, message,
                              &(const struct atl_call_options){.deadline = 10 * ATL_SECOND}, fn, call);
}

static bool is_storage_queried(const struct create_op *create_op, const char *storage)
{
    return ATL_FIND(create_op->calls, create_op->call_count, storage, storage) != NULL;
}

static void check_drive(struct create_op *create_op, const struct compute_drive *item)
{
    struct compute_new_volume fresh = {0};
    if (compute_drive_is_new(item->drive, &fresh) && !is_storage_queried(create_op, fresh.storage)) {
        auto request = pb_storage_check_request();
        request.storage = fresh.storage;
        pb_storage_check_request_set_content(&request, "images");
        check_call(create_op, &atl_rpc_storage_v1_Volumes_Check, &request.base, item->name, fresh.storage,
                   on_storage_reply);
    }
}

/* Clients often name a boot disk that they import afterwards. */
static void warn_about_boot_order(const struct create_op *create_op)
{
    struct atl_errors *errors = atl_arena_new(atl_request_arena(create_op->request), struct atl_errors);
    compute_config_check_boot(create_op->config, errors);
    for (size_t i = 0; i < errors->count; i++)
        atl_request_warn(create_op->request, "boot: %s", errors->items[i].text);
}

/* A launch downloads an image and starts the VM, so it must not begin without its bridge. */
static void check_bridges(const struct create_op *create_op)
{
    for (size_t i = 0; !create_op->qemu->driver->is_fake && i < create_op->config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = create_op->config->net[i]->value;
        char name[16];
        (void)snprintf(name, sizeof name, "net%" PRIu32, create_op->config->net[i]->index);
        if (net != NULL && net->bridge != NULL && if_nametoindex(net->bridge) == 0)
            atl_errors_add(create_op->errors, name, ATL_CODED("no-such-bridge", "bridge '%s' does not exist"),
                           net->bridge);
    }
}

static enum atl_code check_live_import(const struct create_op *create_op, struct atl_error *err)
{
    size_t count = 0;
    const struct compute_drive *drives =
        compute_drives(create_op->config, atl_request_arena(create_op->request), &count);
    if (create_op->config->template_)
        return atl_fail(err, ATL_E_INVALID, "live-restore",
                        ATL_CODED("template-start", "a template cannot be started"));
    for (size_t i = 0; i < count; i++)
        if (drives[i].drive->import_from != NULL)
            return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "live-restore", "it needs archive, or a drive with import-from");
}

static enum atl_code check_request(struct create_op *create_op, struct atl_error *err)
{
    struct compute_vm_module *qemu = create_op->qemu;
    if (create_op->in->lock != NULL &&
        (create_op->in->start || create_op->in->live_restore || create_op->in->ha_managed))
        return atl_fail(err, ATL_E_INVALID, "lock", "a locked VM cannot be started or managed by HA");
    if (create_op->in->live_restore && check_live_import(create_op, err) != ATL_OK)
        return ATL_E_INVALID;
    ATL_TRY(compute_vm_check_lock_permission(qemu, create_op->request, create_op->in->lock, err));
    ATL_TRY(compute_check_pool_permission(qemu->compute, create_op->request, create_op->in->pool, err));
    ATL_TRY(compute_ha_check_add_permission(qemu->compute, create_op->request,
                                            create_op->in->has_ha_managed && create_op->in->ha_managed, err));
    ATL_TRY(compute_vm_check_config_permission(qemu, create_op->request, create_op->in->vmid,
                                               create_op->in->pool, NULL, create_op->config, err));
    ATL_TRY(compute_vm_check_create_permission(qemu, create_op->request, create_op->in, err));
    if (compute_guest_file(qemu->compute, &compute_vm_kind, create_op->in->vmid) != NULL)
        ATL_TRY(compute_guest_fail_exists(&compute_vm_kind, qemu->compute->options.node, create_op->in->vmid,
                                          NULL, err));
    ATL_TRY(compute_vm_check_settings(create_op->qemu, create_op->request, create_op->in->vmid,
                                      create_op->config, err));
    (void)compute_config_check(create_op->config, create_op->errors); /* errors are counted below */
    compute_request_check(create_op->config, NULL, create_op->in->vmid, create_op->errors);
    if (create_op->is_launch)
        check_bridges(create_op);
    if (create_op->errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "Parameter verification failed.");
    warn_about_boot_order(create_op);
    compute_vm_warn_of_bridges(qemu, create_op->request, create_op->config);
    create_op->spec = compute_vm_task_spec_new(qemu, create_op->request, create_op->in->vmid,
                                               atl_request_arena(create_op->request));
    return ATL_OK;
}

static void check_storages(void *user)
{
    struct create_op *create_op = user;
    size_t count = 0;
    const struct compute_drive *drives =
        compute_drives_and_state(create_op->config, atl_request_arena(create_op->request), &count);
    create_op->waiting = 1; /* held until all calls are sent */
    for (size_t i = 0; i < count; i++)
        check_drive(create_op, &drives[i]);
    if (create_op->call_count > 0) {
        auto list = pb_storage_list_of_guest_request();
        list.vmid = create_op->in->vmid;
        check_call(create_op, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base, "", "", on_volume_list);
    }
    if (--create_op->waiting == 0)
        reserve_and_start(create_op);
}

void compute_vm_create_new(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__CreateRequest *in, Atoll__Image__V1__Launch *launch)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct create_op *create_op = atl_arena_new(arena, struct create_op);
    create_op->qemu = qemu;
    create_op->request = request;
    create_op->in = in;
    create_op->is_launch = launch != NULL;
    create_op->errors = atl_arena_new(arena, struct atl_errors);
    create_op->config = create_op->in->config;
    if (create_op->config == NULL) {
        create_op->config = pb_qemu_config_new(arena);
    }
    compute_request_normalize(create_op->config, arena);
    if (check_request(create_op, &create_op->error) != ATL_OK) {
        fail_request(create_op);
        return;
    }
    compute_vm_normalize_tags(create_op->qemu, create_op->config, arena);
    compute_vm_fill_macs(create_op->qemu, create_op->config, arena);
    create_op->spec->config = create_op->config;
    create_op->spec->launch = launch;
    create_op->spec->lock = create_op->in->lock;
    create_op->spec->has_start = create_op->in->start || create_op->in->live_restore;
    pb_qemu_work_set_imports_live(create_op->spec, create_op->in->live_restore);
    create_op->spec->start = create_op->spec->has_start;
    create_op->spec->has_ha_managed = create_op->spec->ha_managed =
        create_op->in->has_ha_managed && create_op->in->ha_managed;
    compute_vm_warn_ignored(request, create_op->config, create_op->config);
    if (create_op->in->storage != NULL)
        atl_request_warn(request,
                         "storage: has no effect: each drive names its storage, as in scsi0=local:32");
    if (create_op->in->bwlimit > 0)
        atl_request_warn(request, "bwlimit: has no effect: only the bwlimit of the storage limits an import");
    const char *awaited = launch != NULL && launch->download != NULL ? launch->download->volid : NULL;
    compute_vm_look_up_other_volumes(qemu, request, create_op->config, awaited, check_storages, create_op);
}

void compute_vm_create(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__CreateRequest *in)
{
    if (in->archive != NULL)
        compute_vm_hooks.restore(qemu, request, in);
    else
        compute_vm_create_new(qemu, request, in, NULL);
}

/* --- delete, resize --- */

static enum atl_code check_delete(struct compute_vm_module *qemu, struct atl_request *request,
                                  const Atoll__Qemu__V1__DeleteRequest *in, Atoll__Qemu__V1__Work **ret_spec,
                                  struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    bool skiplock = in->has_skiplock && in->skiplock;
    struct compute_file file;
    ATL_TRY(compute_vm_check_host_permission(qemu, request, skiplock, "skiplock", err));
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, err));
    if (!in->ignore_owner)
        ATL_TRY(compute_guest_check_owner(qemu->compute, &compute_vm_kind, in->vmid, err));
    bool forget = false;
    ATL_TRY(compute_ha_check_removal(qemu->compute, &compute_vm_kind, in->vmid, in->has_purge && in->purge,
                                     &forget, err));
    const Atoll__Qemu__V1__Config *config = file.main->config;
    if (config->has_protection && config->protection)
        return atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
            ATL_CODED("vm-protected", "can't remove VM %" PRIu32 " - protection mode enabled"), in->vmid);
    if (file.main->state->unfinished_restore != NULL && compute_repairs_have_begun(qemu->compute) &&
        !compute_guest_has_active_task(qemu->compute, in->vmid))
        skiplock = true; /* nobody can remove this lock */
    if (compute_guest_lock_binds(file.main->state->lock, skiplock))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    if (!in->force && compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED)
        return atl_fail_for(err, ATL_REASON_VM_RUNS, NULL,
                            ATL_CODED("vm-destroy-running", "VM %" PRIu32 " is running - destroy failed"),
                            in->vmid);
    *ret_spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    (*ret_spec)->has_skiplock = skiplock;
    (*ret_spec)->skiplock = skiplock;
    (*ret_spec)->has_purge = (*ret_spec)->purge = forget;
    pb_qemu_work_set_for_good(*ret_spec, compute_guest_skips_bin(request, in->for_good));
    pb_qemu_work_set_purge_jobs(*ret_spec, in->purge);
    pb_qemu_work_set_force(*ret_spec, in->force);
    (*ret_spec)->has_unreferenced = in->has_destroy_unreferenced_disks;
    (*ret_spec)->unreferenced = in->destroy_unreferenced_disks;
    return ATL_OK;
}

static void answer_delete(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__DeleteRequest *in = (const Atoll__Qemu__V1__DeleteRequest *)input;
    Atoll__Qemu__V1__Work *spec = NULL;
    struct atl_error error = {0};
    if (check_delete(qemu, request, in, &spec, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    if (in->force && !atl_request_is_preview(request))
        compute_vm_overrule_shutdown(qemu, request, in->vmid);
    compute_task_reply(qemu->compute, request, "qmdestroy",
                       atl_arena_format(atl_request_arena(request), "%" PRIu32, in->vmid), &spec->base);
}

void compute_vm_delete(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__DeleteRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_delete);
}

static enum atl_code check_resize(struct compute_vm_module *qemu, struct atl_request *request,
                                  const Atoll__Qemu__V1__ResizeRequest *in, Atoll__Qemu__V1__Work **ret_spec,
                                  struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    bool skiplock = in->has_skiplock && in->skiplock;
    struct compute_file file;
    uint64_t size = 0;
    ATL_TRY(compute_vm_check_host_permission(qemu, request, skiplock, "skiplock", err));
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, err));
    ATL_TRY(compute_size_parse(in->size[0] == '+' ? in->size + 1 : in->size, "size", &size, err));
    const Atoll__Qemu__V1__Drive *drive = compute_drive_find(file.main->config, in->disk);
    if (compute_guest_lock_binds(file.main->state->lock, skiplock))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    if (strcmp(in->disk, "efidisk0") == 0 || strcmp(in->disk, "tpmstate0") == 0)
        return atl_fail(err, ATL_E_STATE, "disk", ATL_CODED("fixed-size", "'%s' has a fixed size"), in->disk);
    if (drive == NULL)
        return atl_fail(err, ATL_E_ABSENT, "disk", ATL_CODED("no-such-disk", "disk '%s' does not exist"),
                        in->disk);
    ATL_TRY(compute_check_needs(qemu->compute, request,
                                compute_volume_needs(&compute_vm_kind, in->vmid, "disk", drive->file, arena),
                                err));
    *ret_spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    (*ret_spec)->disk = in->disk;
    (*ret_spec)->size = in->size;
    (*ret_spec)->digest = in->digest;
    (*ret_spec)->has_skiplock = skiplock;
    (*ret_spec)->skiplock = skiplock;
    return ATL_OK;
}

enum atl_code compute_vm_resize(struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__ResizeRequest *in, struct atl_error *err)
{
    Atoll__Qemu__V1__Work *spec = NULL;
    ATL_TRY(check_resize(qemu, request, in, &spec, err));
    compute_task_reply(qemu->compute, request, "resize",
                       atl_arena_format(atl_request_arena(request), "%" PRIu32, in->vmid), &spec->base);
    return ATL_OK;
}
