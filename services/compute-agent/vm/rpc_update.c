/* Methods that change a virtual machine's configuration. */
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "core/guest/restore.h"
#include "core/vm/cloudinit.h"
#include "core/vm/domxml.h"
#include "core/vm/efi_keys.h"
#include "core/vm/efi_store.h"
#include "core/vm/request.h"
#include "core/vm/update.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "io/fs.h"
#include "io/random.h"
#include "node/barrier.h"
#include "pure/guest/tags.h"
#include "pure/storage/volid.h"
#include "task/preview.h"
#include "tree/treelock.h"
#include "tree/txn.h"
#include "tree/txn_author.h"
#include "vm/vm.h"

constexpr int LOCK_TTL_MS = 30000;

struct update { /* lives in the arena of the request */
    struct compute_vm_module *qemu;
    struct atl_request *request;
    struct atl_treelock lock;
    uint32_t vmid;
    Atoll__Qemu__V1__Config *set;
    const char *remove;
    const char *revert;
    const char *defer;
    const char *digest;
    char *set_lock; /* the parameter `lock` */
    bool force;
    bool skiplock;
    bool as_task; /* the method returns a UPID */
    atl_ns delay; /* time to wait for the task first */
    bool by_worker;
    bool has_current_cache;
    int tries;
};

/* --- checks --- */

void compute_vm_fill_macs(const struct compute_vm_module *qemu, Atoll__Qemu__V1__Config *set,
                          struct atl_arena *arena)
{
    uint8_t random[96];
    if (set != NULL && atl_random_bytes(random, sizeof random))
        compute_fill_macs(set, random, compute_datacenter(qemu->compute, "mac_prefix", arena), arena);
}

void compute_vm_normalize_tags(const struct compute_vm_module *qemu, Atoll__Qemu__V1__Config *set,
                               struct atl_arena *arena)
{
    if (set != NULL && set->tags != NULL)
        set->tags =
            atl_tags_normalize(set->tags, compute_datacenter(qemu->compute, "tag-style", arena), arena);
}

static enum atl_code check_unlock(const struct update *update, struct atl_error *err)
{
    if (!update->skiplock)
        return atl_fail(err, ATL_E_INVALID, "delete", "removing the lock needs skiplock=1");
    if (!compute_repairs_have_begun(update->qemu->compute))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the node is still looking for interrupted tasks");
    return compute_guest_check_lock_stale(update->qemu->compute, &compute_vm_kind, update->vmid, err);
}

/* Validates the change against the cached file. The plan determines whether a worker is needed. */
static enum atl_code preview_change(struct update *update, struct compute_file *ret_file,
                                    const struct atl_file **ret_text, struct compute_update_plan *ret_plan,
                                    struct atl_errors *errors, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(update->request);
    char digest[ATL_DIGEST_SIZE];
    ATL_TRY(compute_vm_load_config(update->qemu, update->vmid, arena, ret_file, ret_text, err));
    atl_digest((*ret_text)->bytes, (*ret_text)->size, digest);
    ATL_TRY(atl_digest_check(digest, update->digest, err));
    if (compute_guest_lock_binds(ret_file->main->state->lock, update->skiplock))
        ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, ret_file->main->state->lock, err));
    bool replaces_lock = update->set_lock != NULL && ret_file->main->state->lock != NULL;
    if (replaces_lock || (update->remove != NULL && compute_list_has(update->remove, "lock"))) {
        ATL_TRY(check_unlock(update, err));
        ATL_TRY(
            compute_restore_check_finished(&compute_vm_kind, ret_file->main->state->unfinished_restore, err));
        update->digest = atl_arena_strdup(arena, digest); /* a lock that is set after this check must stay */
    }
    const struct compute_change change = {.vmid = update->vmid,
                                          .set = update->set,
                                          .remove = update->remove,
                                          .revert = update->revert,
                                          .cold = update->defer,
                                          .lock = update->set_lock,
                                          .running =
                                              compute_vm_state(update->qemu, update->vmid) != COMPUTE_STOPPED,
                                          .force = update->force};
    return compute_update(ret_file, &change, ret_plan, errors, err);
}

/* The worker asks QEMU whether it has these, and fixes the machine version of Windows. */
static bool names_models(const Atoll__Qemu__V1__Config *set)
{
    const char *cpu = set->cpu != NULL ? set->cpu->cputype : NULL;
    return set->machine != NULL || compute_is_windows(set) || (cpu != NULL && !compute_cpu_is_generic(cpu));
}

/* Only a worker touches volumes, and only a worker knows which devices a running guest has. */
static bool needs_worker(const struct update *update, const struct compute_update_plan *plan)
{
    const Atoll__Qemu__V1__Config *set = update->set;
    bool devices =
        update->revert != NULL ||
        (set != NULL && set->n_net + set->n_ide + set->n_sata + set->n_scsi + set->n_virtio + set->n_usb > 0);
    return plan->hot_count > 0 || plan->freed_count > 0 || compute_has_new_volumes(set) ||
           !update->qemu->known || (set != NULL && names_models(set)) ||
           (devices && compute_vm_state(update->qemu, update->vmid) != COMPUTE_STOPPED);
}

/* A new EFI disk gets the keys of the node's firmware. Without the firmware, the start fails and says so. */
static void warn_of_old_keys(struct atl_request *request, const Atoll__Qemu__V1__Config *set,
                             const Atoll__Qemu__V1__Config *whole)
{
    const Atoll__Qemu__V1__Efidisk0 *disk = set != NULL ? set->efidisk0 : NULL;
    if (disk == NULL || !disk->pre_enrolled_keys || disk->import_from != NULL || disk->file == NULL ||
        atl_volid_owner(disk->file) != 0 || !compute_can_secure_boot(whole) || compute_is_arm(whole))
        return;

    const char *code = NULL;
    const char *variables = NULL;
    ATL_BUF_AT_EXIT struct atl_buf store = {0};
    compute_ovmf_files(whole, &code, &variables);
    if (variables == NULL || atl_fs_read(variables, COMPUTE_EFI_DISK_MAX, NULL, &store, NULL) != ATL_OK)
        return;
    const char *missing = compute_efi_keys_find_missing((const uint8_t *)store.data, store.length);
    if (missing != NULL)
        atl_request_warn(
            request,
            "efidisk0: the firmware of this node lacks the certificate '%s', so Secure Boot refuses "
            "media that are signed only with those of 2023; install a newer package ovmf, or use "
            "pre-enrolled-keys=0",
            missing);
}

void compute_vm_warn_ignored(struct atl_request *request, const Atoll__Qemu__V1__Config *set,
                             const Atoll__Qemu__V1__Config *whole)
{
    for (const char *const *text = compute_request_ignored(set, whole, atl_request_arena(request));
         *text != NULL; text++)
        atl_request_warn(request, "%s", *text);
    warn_of_old_keys(request, set, whole);
}

void compute_vm_warn_of_bridges(const struct compute_vm_module *qemu, struct atl_request *request,
                                const Atoll__Qemu__V1__Config *set)
{
    for (size_t i = 0; set != NULL && !qemu->driver->is_fake && i < set->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = set->net[i]->value;
        if (net != NULL && net->bridge != NULL && if_nametoindex(net->bridge) == 0)
            atl_request_warn(request,
                             ATL_CODED("bridge-absent-start",
                                       "net%" PRIu32
                                       ": bridge '%s' does not exist; the VM cannot start without it"),
                             set->net[i]->index, net->bridge);
    }
}

static void warn_local_disks(const struct update *update)
{
    size_t count = 0;
    const struct compute_drive *drives =
        update->set != NULL
            ? compute_drives_and_state(update->set, atl_request_arena(update->request), &count)
            : NULL;
    for (size_t i = 0; i < count; i++)
        if (drives[i].drive->file != NULL && !(drives[i].drive->shared && drives[i].drive->file[0] == '/'))
            compute_ha_warn_local(update->qemu->compute, update->request, update->vmid, drives[i].name,
                                  drives[i].drive->file,
                                  drives[i].drive->has_replicate && !drives[i].drive->replicate);
}

static void warn_about_change(const struct update *update, const struct compute_file *after)
{
    const Atoll__Qemu__V1__Config *set = update->set;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_file_write(after, &text);
    compute_warn_about_file(update->qemu->compute, update->request, update->vmid, &text);
    compute_vm_warn_ignored(update->request, set, compute_config_next(after, after->arena));
    compute_vm_warn_of_bridges(update->qemu, update->request, set);
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(after->main->config, after->arena, &count);
    for (size_t i = 0; update->force && i < count; i++)
        if (compute_list_has(after->pending_delete, drives[i].name) &&
            !compute_drive_is_cdrom(drives[i].drive))
            atl_request_warn(update->request,
                             "%s: force has no effect on a pending deletion; the volume is kept",
                             drives[i].name);
}

/* vmgenid=1 asks for a new id. */
static void fill_vmgenid(Atoll__Qemu__V1__Config *set, struct atl_arena *arena)
{
    uint8_t random[16];
    if (set == NULL || set->vmgenid == NULL || strcmp(set->vmgenid, "1") != 0 ||
        !atl_random_bytes(random, sizeof random))
        return;
    set->vmgenid = atl_arena_alloc(arena, COMPUTE_UUID_SIZE);
    compute_uuid(random, set->vmgenid);
}

static enum atl_code adapt_password(const struct update *update, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(update->request);
    struct compute_file file;
    if (update->set == NULL || update->set->ostype == NULL ||
        (update->remove != NULL && compute_list_has(update->remove, "cipassword")))
        return ATL_OK;
    ATL_TRY(compute_vm_load_config(update->qemu, update->vmid, arena, &file, NULL, err));
    return compute_password_follow_ostype(update->set, compute_config_next(&file, arena), arena, err);
}

static enum atl_code check_permissions(struct update *update, struct atl_error *err)
{
    ATL_TRY(
        compute_vm_check_host_permission(update->qemu, update->request, update->skiplock, "skiplock", err));
    ATL_TRY(compute_vm_check_lock_permission(update->qemu, update->request, update->set_lock, err));
    ATL_TRY(compute_vm_check_change_permission(update->qemu, update->request, update->vmid, update->set,
                                               update->remove, update->revert, err));
    ATL_TRY(adapt_password(update, err));
    return compute_vm_check_settings(update->qemu, update->request, update->vmid, update->set, err);
}

static Atoll__Qemu__V1__Work *build_spec(const struct update *update)
{
    struct atl_arena *arena = atl_request_arena(update->request);
    Atoll__Qemu__V1__Work *spec =
        compute_vm_task_spec_new(update->qemu, update->request, update->vmid, arena);
    spec->config = update->set;
    spec->remove = atl_arena_copy_text(arena, update->remove);
    spec->revert = atl_arena_copy_text(arena, update->revert);
    spec->defer = atl_arena_copy_text(arena, update->defer);
    spec->digest = atl_arena_copy_text(arena, update->digest);
    spec->lock = update->set_lock;
    spec->has_force = update->force;
    spec->force = update->force;
    spec->has_skiplock = update->skiplock;
    spec->skiplock = update->skiplock;
    return spec;
}

static void start_worker(const struct update *update)
{
    Atoll__Qemu__V1__Work *spec = build_spec(update);
    const char *id = atl_arena_format(atl_request_arena(update->request), "%" PRIu32, update->vmid);
    if (atl_request_is_preview(update->request) || (update->as_task && update->delay == 0))
        compute_task_reply(update->qemu->compute, update->request, "qmconfig", id, &spec->base);
    else
        compute_vm_start_task_and_wait(update->qemu, update->request, spec, update->delay);
}

/* --- changes without a worker --- */

static void update_end(struct update *update, const struct atl_error *error, const struct atl_errors *errors)
{
    atl_treelock_release(update->qemu->compute->bus, &update->lock);
    if (error != NULL && error->code != ATL_OK) {
        atl_request_fail(update->request, error, errors);
    } else {
        auto reply = pb_task_nothing();
        (void)atl_request_reply(update->request, &reply.base);
    }
}

static void write_change(struct update *update);

static void on_written(const struct atl_txn_result *result, void *user)
{
    struct update *update = user;
    /* The cache was stale. This request holds the lock, so reading again is enough. */
    if (result->code == ATL_E_CONFLICT && update->tries++ < 3 && update->digest == NULL) {
        write_change(update);
        return;
    }
    update_end(update, &result->error, NULL);
}

static void write_change(struct update *update)
{
    struct compute_file file;
    struct compute_update_plan plan = {0};
    const struct atl_file *text = NULL;
    struct atl_error error = {0};
    struct atl_errors *errors = atl_arena_new(atl_request_arena(update->request), struct atl_errors);
    if (preview_change(update, &file, &text, &plan, errors, &error) != ATL_OK) {
        update_end(update, &error, errors);
        return;
    }
    if (needs_worker(update, &plan)) { /* the guest changed while the request waited for the lock */
        atl_treelock_release(update->qemu->compute->bus, &update->lock);
        start_worker(update);
        return;
    }
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    compute_file_write(&file, &out);
    atl_txn_init(&txn);
    atl_txn_compare(&txn, text->path, text->revision);
    atl_txn_compare(&txn, update->lock.path, update->lock.revision);
    atl_txn_put(&txn, text->path, out.data, out.length);
    atl_txn_send_as(update->qemu->compute->bus, atl_txn_author_of(update->request), &txn, 10 * ATL_SECOND,
                    on_written, update);
}

static void on_locked(struct atl_treelock *lock, const struct atl_error *err, void *user)
{
    struct update *update = user;
    if (!lock->held) {
        update_end(update, err, NULL);
        return;
    }
    write_change(update);
}

static void update_now(struct update *update)
{
    char name[COMPUTE_GUEST_LOCK_NAME_MAX];
    compute_guest_treelock_name(update->vmid, name);
    atl_treelock_acquire(update->qemu->compute->bus, name, LOCK_TTL_MS, 10 * ATL_SECOND, &update->lock,
                         on_locked, update);
}

/* Both request messages have these fields, at different offsets. */
/* clang-format off */
#define UPDATE_OF(in, of_request, of_qemu)                                                                   \
    {                                                                                                        \
        .qemu = (of_qemu), .request = (of_request), .vmid = (in)->vmid, .set = (in)->config,                 \
        .remove = (in)->delete_, .revert = (in)->revert, .digest = (in)->digest, .set_lock = (in)->lock,     \
        .force = (in)->has_force && (in)->force, .skiplock = (in)->has_skiplock && (in)->skiplock            \
    }
/* clang-format on */

static void on_volumes_found(void *user)
{
    struct update *update = user;
    warn_local_disks(update);
    if (update->by_worker)
        start_worker(update);
    else
        update_now(update);
}

static void check_and_change(void *user);

static void on_cache_current(struct atl_request *, const ProtobufCMessage *, void *user)
{
    check_and_change(user);
}

/* Checks the rights, the settings and the volumes, in this order; then makes the change. */
static void check_and_change(void *user)
{
    struct update *update = user;
    struct atl_arena *arena = atl_request_arena(update->request);
    struct compute_file file = {0};
    struct compute_update_plan plan = {0};
    const struct atl_file *text = NULL;
    struct atl_error error = {0};
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    if (check_permissions(update, &error) != ATL_OK ||
        preview_change(update, &file, &text, &plan, errors, &error) != ATL_OK) {
        /* The cache may still have the lock of a task that has just ended. */
        const bool may_be_stale = error.reason == ATL_REASON_VM_IS_LOCKED && !update->has_current_cache;
        update->has_current_cache = true;
        if (may_be_stale)
            compute_after_barrier(update->qemu->compute, update->request, NULL, on_cache_current, update);
        else
            atl_request_fail(update->request, &error, errors);
        return;
    }
    warn_about_change(update, &file);
    update->by_worker =
        update->as_task || atl_request_is_preview(update->request) || needs_worker(update, &plan);
    struct compute_file before = {0};
    bool is_read = compute_vm_load_config(update->qemu, update->vmid, arena, &before, &text, NULL) == ATL_OK;
    compute_vm_look_up_changed_volumes(update->qemu, update->request, is_read ? before.main->config : NULL,
                                       update->set, on_volumes_found, update);
}

static void begin_update(const struct update *from)
{
    struct atl_arena *arena = atl_request_arena(from->request);
    struct update *update = atl_arena_new(arena, struct update);
    *update = *from;
    compute_request_normalize(update->set, arena);
    struct compute_file file;
    if (update->set != NULL && update->set->n_net > 0 &&
        compute_vm_load_config(update->qemu, update->vmid, arena, &file, NULL, NULL) == ATL_OK)
        compute_keep_macs(update->set, &file);
    compute_vm_fill_macs(update->qemu, update->set, arena);
    compute_vm_normalize_tags(update->qemu, update->set, arena);
    fill_vmgenid(update->set, arena);
    /* Packer renames a template without waiting for its conversion, which may not have locked the VM yet. */
    if (!compute_vm_wait_for_conversion(update->qemu, update->request, update->vmid, check_and_change,
                                        update))
        check_and_change(update);
}

static void answer_update(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__UpdateConfigRequest *in = (const Atoll__Qemu__V1__UpdateConfigRequest *)input;
    struct update update = UPDATE_OF(in, request, user);
    update.defer = in->defer;
    begin_update(&update);
}

void compute_vm_update(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__UpdateConfigRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_update);
}

static void answer_update_task(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const Atoll__Qemu__V1__UpdateConfigTaskRequest *in =
        (const Atoll__Qemu__V1__UpdateConfigTaskRequest *)input;
    struct update update = UPDATE_OF(in, request, user);
    update.as_task = true;
    update.delay = in->has_background_delay ? in->background_delay * ATL_SECOND : 0;
    begin_update(&update);
}

void compute_vm_update_task(struct compute_vm_module *qemu, struct atl_request *request,
                            const Atoll__Qemu__V1__UpdateConfigTaskRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_update_task);
}
