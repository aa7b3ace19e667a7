/*
 * Checks a request to restore a VM. The settings in the backup pass the same checks as those of a new VM, and
 * the task gets only the checked settings.
 */
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/work.msg.h"
#include "backup/twins.h"
#include "backup/vm_backup.h"
#include "core/guest/restore.h"
#include "core/guest/reverts.h"
#include "core/vm/request.h"
#include "core/vm/restore.h"
#include "guest/create.h"
#include "guest/firewall.h"
#include "guest/guest.h"
#include "guest/ha.h"
#include "guest/reach.h"
#include "pure/base/text.h"
#include "pure/config/cluster_options.h"

struct restore_op { /* in the request's arena */
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const Atoll__Qemu__V1__CreateRequest *in;
    const Atoll__Qemu__V1__Config *present; /* NULL: the id is free */
    char *passed_lock;                      /* of the present guest */
    bool is_unfinished;                     /* likewise */
    bool resumes;                           /* an interrupted restore with keep-writes */
    bool has_base;                          /* the caller may read in-place-base */
    bool repeats;                           /* an unfinished restore of the same backup */
    const Atoll__Backup__V1__BackupPlace *place;
    const Atoll__Backup__V1__ImageContents *contents;
    struct compute_nics nics; /* in the backup */
    struct compute_restore_plan plan;
    struct atl_errors errors;
    struct atl_error error;
};

static enum atl_code require_privilege(const struct restore_op *op, const char *privilege,
                                       struct atl_error *err)
{
    const char *path = atl_arena_format(atl_request_arena(op->request), "/vms/%" PRIu32, op->in->vmid);
    return atl_authorizer_require(op->qemu->compute->authorizer, atl_request_principal(op->request), path,
                                  (const char *const[]){privilege, NULL}, err);
}

/* VM.Backup passes the rule in the proto, but does not allow a new guest. */
static enum atl_code check_allocate(const struct restore_op *op, struct atl_error *err)
{
    const char *pool = op->in->pool;
    if (pool != NULL &&
        atl_authorizer_require(op->qemu->compute->authorizer, atl_request_principal(op->request),
                               atl_arena_format(atl_request_arena(op->request), "/pool/%s", pool),
                               (const char *const[]){"VM.Allocate", NULL}, NULL) == ATL_OK)
        return ATL_OK;
    return require_privilege(op, "VM.Allocate", err);
}

static bool keeps_firewall(const struct restore_op *op)
{
    return op->present != NULL && (!op->in->has_keep_firewall || op->in->keep_firewall);
}

/* VM.Backup alone does not allow changing the firewall. */
static void check_firewall(const struct restore_op *op)
{
    if (keeps_firewall(op))
        op->plan.restore->firewall = compute_firewall_keep_on(
            op->qemu->compute, op->in->vmid, op->plan.restore->firewall, atl_request_arena(op->request));
    if (op->present == NULL || op->plan.restore->firewall == NULL ||
        require_privilege(op, "VM.Allocate", NULL) == ATL_OK ||
        require_privilege(op, "VM.Config.Network", NULL) == ATL_OK)
        return;
    op->plan.restore->firewall = NULL;
    atl_request_warn(op->request, ATL_CODED("rules-not-restored",
                                            "the firewall rules are not restored without VM.Config.Network"));
}

static bool keeps_guest_writes(const Atoll__Qemu__V1__CreateRequest *in)
{
    return in->live_restore && (!in->has_keep_writes || in->keep_writes);
}

static enum atl_code check_present(struct restore_op *op, struct atl_error *err)
{
    const struct compute_agent *compute = op->qemu->compute;
    uint32_t vmid = op->in->vmid;
    struct compute_file file;
    op->present = NULL;
    op->resumes = false;
    if (compute_guest_file(compute, &compute_vm_kind, vmid) == NULL)
        return check_allocate(op, err);
    const enum atl_code loaded =
        compute_vm_load_config(op->qemu, vmid, atl_request_arena(op->request), &file, NULL, err);
    op->resumes =
        keeps_guest_writes(op->in) && loaded == ATL_OK && compute_restore_can_resume(&file, op->in->archive);
    if (!op->in->force && !op->resumes)
        return compute_guest_fail_exists(&compute_vm_kind, compute->options.node, vmid, NULL, err);
    ATL_TRY(compute_check_overwrite(compute, op->request, vmid,
                                    op->in->config != NULL ? &op->in->config->base : NULL,
                                    op->in->start || op->in->live_restore, err));
    ATL_TRY(loaded);
    const Atoll__Qemu__V1__State *state = file.main->state;
    if (!compute_restore_passes_lock(state->lock, state->unfinished_restore, op->in->in_place) ||
        !compute_repairs_have_begun(compute) || compute_guest_has_active_task(compute, vmid))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, state->lock, err));
    op->passed_lock = state->lock;
    op->is_unfinished = state->unfinished_restore != NULL;
    op->repeats = atl_text_is(state->unfinished_restore, op->in->archive);
    op->present = file.main->config;
    return ATL_OK;
}

/* The caller may not change these, so the guest keeps the present ones. */
static void keep_host_settings(const struct restore_op *op)
{
    Atoll__Qemu__V1__Config *config = op->plan.config;
    const Atoll__Qemu__V1__Config *given = op->in->config;
    if (given == NULL || given->startup == NULL)
        config->startup = compute_choose_restored_startup(op->qemu->compute, op->request, true,
                                                          op->present != NULL ? op->present->startup : NULL,
                                                          config->startup);
    if (op->present == NULL || compute_may_modify_host(op->qemu->compute, op->request))
        return;
    if (op->present->hookscript != NULL && (given == NULL || given->hookscript == NULL))
        config->hookscript = op->present->hookscript;
    if (op->present->args != NULL && (given == NULL || given->args == NULL))
        config->args = op->present->args;
}

/* The settings of the request alone, before the storages and the backup are read. */
static enum atl_code check_overrides(const struct restore_op *op, struct atl_error *err)
{
    if (op->in->config == NULL)
        return ATL_OK;
    const ProtobufCMessage *after = &op->in->config->base;
    if (op->present != NULL) {
        const struct compute_settings_change change = {
            .table = &atl_msg_qemu_v1_Config, .next = &op->present->base, .set = after};
        after = compute_settings_after(&change, atl_request_arena(op->request));
    }
    return compute_vm_check_config_permission(op->qemu, op->request, op->in->vmid, op->in->pool, op->present,
                                              (const void *)after, err);
}

static enum atl_code check_settings(struct restore_op *op, struct atl_error *err)
{
    compute_leave_reach_to_original(op->qemu->compute, op->request, op->in->vmid, &op->plan.config->base,
                                    (const ProtobufCMessage *)op->in->config);
    Atoll__Qemu__V1__CreateRequest whole = *op->in;
    whole.config = op->plan.config;
    keep_host_settings(op);
    if (keeps_firewall(op))
        compute_vm_keep_firewall(whole.config,
                                 compute_net_switches_except(compute_vm_net_switches(op->present),
                                                             compute_vm_net_switches(op->in->config)));
    ATL_TRY(compute_vm_check_config_permission(op->qemu, op->request, whole.vmid, whole.pool, op->present,
                                               whole.config, err));
    if (op->present == NULL)
        ATL_TRY(compute_vm_check_create_permission(op->qemu, op->request, &whole, err));
    (void)compute_config_check(whole.config, &op->errors); /* errors are counted below */
    compute_request_check(whole.config, NULL, whole.vmid, &op->errors);
    if (op->errors.count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "Parameter verification failed.");
    return ATL_OK;
}

static void avoid_vm_twins(const struct restore_op *op)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const Atoll__Qemu__V1__Config *given = op->in->config;
    Atoll__Qemu__V1__Config *config = op->plan.config;
    const bool is_copy =
        compute_backup_avoid_twins(op->request, op->nics, compute_nics_of_vm(config, arena),
                                   compute_nics_of_vm(given, arena), op->in->has_unique && !op->in->unique);
    if (is_copy && config->onboot && (given == NULL || !given->has_onboot)) {
        config->has_onboot = config->onboot = false;
        atl_request_warn(op->request, COMPUTE_COPY_STAYS_OFF);
    }
}

/* libvirt does not run two guests with the same UUID. */
static void avoid_uuid_conflict(const struct restore_op *op)
{
    Atoll__Qemu__V1__Smbios1 *smbios = op->plan.config->smbios1;
    if (smbios == NULL || smbios->uuid == NULL || (op->in->config != NULL && op->in->config->smbios1 != NULL))
        return;
    const uint32_t twin = compute_backup_find_twin(op->qemu->compute, op->in->vmid, smbios->uuid);
    if (twin == 0)
        return;
    smbios->uuid = NULL;
    atl_request_warn(op->request,
                     ATL_CODED("new-uuid", "smbios1: the VM gets a new UUID, because VM %" PRIu32
                                           " has that of the backup"),
                     twin);
}

/* Only a user with Datastore.Allocate may exceed the limit of the backup's storage. */
static uint64_t choose_limit(const struct restore_op *op, const Atoll__Backup__V1__BackupPlace *place)
{
    static const char *const any[] = {"Datastore.Allocate", NULL};
    const uint64_t common =
        atl_cluster_limit_kib_s(compute_datacenter_text(op->qemu->compute), ATL_TRANSFER_RESTORE);
    double preset = place->restore_bwlimit > 0 ? place->restore_bwlimit : (double)common;
    uint64_t limit = preset > 0 && preset < 1e15 ? (uint64_t)(preset + 0.999) : 0;
    uint64_t wanted = (uint64_t)op->in->bwlimit;
    const char *path = atl_arena_format(atl_request_arena(op->request), "/storage/%.*s",
                                        (int)strcspn(place->volid, ":"), place->volid);
    if (!op->in->has_bwlimit)
        return limit;
    if ((wanted > 0 && wanted <= limit) || limit == 0 || compute_is_root(op->request) ||
        atl_authorizer_require(op->qemu->compute->authorizer, atl_request_principal(op->request), path, any,
                               NULL) == ATL_OK)
        return wanted;
    return limit;
}

static void plan_in_place(const struct restore_op *op)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    Atoll__Qemu__V1__Restore *restore = op->plan.restore;
    pb_qemu_restore_set_in_place(
        restore, op->present == NULL || op->is_unfinished ||
                     compute_guest_may_overwrite(op->qemu->compute, op->request, op->in->vmid));
    if (op->has_base)
        restore->in_place_base = op->in->in_place_base;
    else if (op->in->in_place_base != NULL)
        pb_qemu_restore_add_remark(restore, arena, NULL,
                                   atl_arena_strdup(arena, "ignoring in-place-base: no backup store has it"));
    if (op->present != NULL)
        restore->interim_tags = compute_restore_interim_tags(
            op->present->tags, op->in->config != NULL ? op->in->config->tags : NULL,
            compute_datacenter(op->qemu->compute, "tag-style", arena), arena);
}

static void start_task(const struct restore_op *op, const Atoll__Backup__V1__BackupPlace *place)
{
    const Atoll__Qemu__V1__CreateRequest *in = op->in;
    struct atl_arena *arena = atl_request_arena(op->request);
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(op->qemu, op->request, in->vmid, arena);
    spec->config = op->plan.config;
    spec->restore = op->plan.restore;
    spec->restore->archive = in->archive;
    spec->operation = pb_qemu_operation_new(arena);
    pb_qemu_restore_set_live(spec->restore, in->live_restore);
    pb_qemu_restore_set_keeps_writes(spec->restore, keeps_guest_writes(in));
    pb_qemu_restore_set_resumes(spec->restore, op->resumes);
    if (in->in_place)
        plan_in_place(op);
    pb_qemu_operation_set_limit_kib_s(spec->operation, choose_limit(op, place));
    pb_qemu_work_set_start(spec, in->start || in->live_restore);
    pb_qemu_work_set_ha_managed(spec, in->ha_managed);
    if (op->present != NULL) {
        spec->operation->stale_lock = op->passed_lock;
        compute_task_reply(op->qemu->compute, op->request, "qmrestore",
                           atl_arena_format(arena, "%" PRIu32, in->vmid), &spec->base);
        return;
    }
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_file file;
    compute_file_new(arena, &file);
    file.main->config->name = spec->config->name;
    file.main->config->tags = spec->config->tags;
    file.main->state->lock = spec->operation->stale_lock = atl_arena_strdup(arena, "restore");
    compute_file_write(&file, &text);
    pb_qemu_operation_set_newid(spec->operation, in->vmid);
    const struct compute_guest_create_options options = {.compute = op->qemu->compute,
                                                         .request = op->request,
                                                         .kind = &compute_vm_kind,
                                                         .vmid = in->vmid,
                                                         .pool = in->pool,
                                                         .spec = &spec->base,
                                                         .reserved = &spec->reserved,
                                                         .task_type = "qmrestore",
                                                         .task_vmid = in->vmid,
                                                         .revives = compute_backup_revives(place, in->vmid)};
    compute_guest_create(&options, &text);
}

static void on_twins_searched(void *user)
{
    struct restore_op *op = user;
    const Atoll__Backup__V1__BackupPlace *place = op->place;
    const Atoll__Backup__V1__ImageContents *contents = op->contents;
    struct atl_arena *arena = atl_request_arena(op->request);
    enum atl_code code = check_present(op, &op->error);
    const struct compute_restore_input input = {.contents = contents,
                                                .overrides = op->in->config,
                                                .present = op->present,
                                                .is_unfinished = op->is_unfinished,
                                                .vmid = op->in->vmid,
                                                .storage = op->in->storage,
                                                .storage_map = op->in->storage_map,
                                                .unique = op->in->unique};
    const struct compute_backup_return restore = {
        .origin = compute_backup_owner_of(place),
        .config = contents->config,
        .vmid = op->in->vmid,
        .is_unique = op->in->unique,
        .allows_other = op->in->other_guest || op->repeats,
        .replaced =
            op->resumes ? NULL : compute_guest_file(op->qemu->compute, &compute_vm_kind, op->in->vmid)};
    if (code == ATL_OK)
        code = compute_backup_check_replaced(op->qemu->compute, &restore, &op->error);
    if (code == ATL_OK)
        code = compute_restore_plan(&input, arena, &op->plan, &op->error);
    if (code == ATL_OK)
        code = check_settings(op, &op->error);
    if (code != ATL_OK) {
        atl_request_fail(op->request, &op->error, op->errors.count > 0 ? &op->errors : NULL);
        return;
    }
    if (op->plan.omitted[0] != '\0')
        atl_request_warn(
            op->request,
            ATL_CODED("drives-left-out", "the backup has no data of these drives, so they are left out: %s"),
            op->plan.omitted);
    if (op->present != NULL && !op->resumes && op->in->pool != NULL)
        atl_request_warn(op->request, "pool: has no effect: an existing VM stays in its pool");
    op->plan.restore->identity = compute_backup_choose_identity(op->request, &restore);
    check_firewall(op);
    avoid_uuid_conflict(op);
    avoid_vm_twins(op);
    compute_vm_normalize_tags(op->qemu, op->plan.config, arena);
    compute_vm_fill_macs(op->qemu, op->plan.config, arena);
    start_task(op, place);
}

static void on_contents(const Atoll__Backup__V1__BackupPlace *place,
                        const Atoll__Backup__V1__ImageContents *contents, void *user)
{
    struct restore_op *op = user;
    op->place = place;
    op->contents = contents;
    op->nics = compute_nics_of_text(true, contents->config, atl_request_arena(op->request));
    compute_backup_search_twins(&(const struct compute_twin_search){
        op->qemu->compute, op->request, op->in->vmid, op->nics, on_twins_searched, op});
}

static void on_base(const Atoll__Backup__V1__BackupPlace *place, const Atoll__Backup__V1__ImageContents *,
                    void *user)
{
    struct restore_op *op = user;
    op->has_base = place != NULL && place->repository != NULL;
    compute_vm_read_contents(op->qemu->compute, op->request, op->in->vmid, op->in->archive, on_contents, op);
}

static void read_backup(void *user)
{
    struct restore_op *op = user;
    if (op->in->in_place_base != NULL)
        compute_vm_locate_base(op->qemu->compute, op->request, op->in->vmid, op->in->in_place_base, on_base,
                               op);
    else
        on_base(NULL, NULL, op);
}

void compute_vm_restore(struct compute_vm_module *qemu, struct atl_request *request,
                        const Atoll__Qemu__V1__CreateRequest *in)
{
    struct restore_op *op = atl_arena_new(atl_request_arena(request), struct restore_op);
    op->qemu = qemu;
    op->request = request;
    op->in = in;
    compute_request_normalize(in->config, atl_request_arena(request));
    if (compute_restore_check_map(in->storage_map, atl_request_arena(request), &op->error) != ATL_OK ||
        compute_check_pool_permission(qemu->compute, request, in->pool, &op->error) != ATL_OK ||
        compute_ha_check_add_permission(qemu->compute, request, in->ha_managed, &op->error) != ATL_OK ||
        check_present(op, &op->error) != ATL_OK || check_overrides(op, &op->error) != ATL_OK ||
        compute_vm_check_settings(qemu, request, in->vmid, in->config, &op->error) != ATL_OK)
        atl_request_fail(request, &op->error, NULL);
    else
        compute_vm_look_up_volumes(qemu, request, in->config, read_backup, op);
}
