/*
 * The task that clones a VM. The method has reserved the new id with `lock: clone`; the last step replaces
 * that file.
 *
 * Any number of clones can read one source. Each holds a shared lock on a file in the run folder, which keeps
 * other tasks away and ends with the worker. Only the mirror of a running guest sets `lock` in the source.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/guest/twins.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/random.h"
#include "operation/clone.h"
#include "task/wait.h"
#include "vm/hooks.h"
#include "vm/volumes/journal.h"

struct clone_op {
    struct compute_clone clone;
    struct compute_vm_task *worker; /* its guest is the source */
    struct compute_vm_task *created;
    const Atoll__Qemu__V1__Operation *request;
    struct compute_file file;
    int readers;
    bool live;
};

/* --- the source --- */

static int open_readers(struct compute_vm_task *worker, int flags)
{
    const char *folder = atl_arena_format(&worker->arena, "%s/qemu", atl_task_run_dir(worker->task));
    if (flags != 0)
        (void)mkdir(folder, 0755); /* open() reports a failure */
    return open(atl_arena_format(&worker->arena, "%s/clone-%" PRIu32, folder, worker->spec->vmid),
                O_RDONLY | O_CLOEXEC | flags, 0600);
}

enum atl_code compute_vm_check_no_readers(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open_readers(worker, 0);
    if (fd < 0 || atl_lock_try(fd, ATL_LOCK_EXCLUSIVE))
        return ATL_OK;
    return compute_guest_check_unlocked(&compute_vm_kind, "clone", err);
}

/* Waits for the other clones of the source, which hold the tree lock briefly, or mirror a running guest. */
static enum atl_code lock_source(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(worker->task, 10 * ATL_MINUTE, 250 * ATL_MS);
    for (;;) {
        enum atl_code code = compute_guest_acquire_lock(&worker->guest, false, err);
        if (code == ATL_OK)
            code = compute_vm_read_config(worker, err);
        if (code == ATL_OK && worker->file.main->state->lock == NULL)
            code = compute_vm_hooks.interrupt_replica(worker, err);
        const char *lock = code == ATL_OK ? worker->file.main->state->lock : NULL;
        bool busy = code == ATL_E_CONFLICT || compute_guest_lock_is(lock, "clone");
        if (!busy || atl_wait_is_over(&wait))
            return code == ATL_OK ? compute_guest_check_unlocked(&compute_vm_kind, lock, err) : code;
        compute_guest_release_lock(&worker->guest);
        (void)atl_wait_pause(&wait);
    }
}

/*
 * Decides whether the clone must mirror a running guest. Nothing writes to a snapshot or a base volume, so
 * their clones need no hypervisor.
 */
static enum atl_code find_live(struct clone_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    bool is_fixed = config->has_template_ && config->template_;
    for (const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         disk->name != NULL; disk++)
        if (disk->role == COMPUTE_DISK_DATA && !compute_volume_is_base(disk->volid))
            is_fixed = false;
    if (is_fixed || op->request->snapname != NULL)
        return ATL_OK;

    enum atl_code code = compute_vm_task_connect(worker, err);
    op->live = code == ATL_OK && compute_vm_is_active(worker);
    return op->live ? compute_vm_check_live_support(worker, err) : code;
}

static enum atl_code plan_clone(struct clone_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const struct compute_snapshots snapshots = compute_file_snapshots(&worker->file);
    const struct atl_section *section = worker->file.sections;
    uint8_t random[32 + 96];
    if (op->request->snapname != NULL)
        section = compute_snapshots_require(&snapshots, op->request->snapname, true, err);
    if (section == NULL)
        return ATL_E_STATE;

    atl_random_bytes_or_abort(random, sizeof random);
    compute_file_clone(&worker->file, section, random, &op->file);
    Atoll__Qemu__V1__Config *config = op->file.main->config;

    /* The method has checked the user's privileges for these settings. */
    if (strcmp(
            compute_config_digest(compute_section_settings(section, &worker->arena)->config, &worker->arena),
            op->request->settings_digest) != 0)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "VM %" PRIu32 " was changed meanwhile; try again",
                        worker->spec->vmid);

    compute_fill_macs(config, random + 32, op->request->mac_prefix, &worker->arena);
    const struct compute_nics nics =
        compute_nics_of_vm(worker->file.main->config->template_ ? NULL : config, &worker->arena);
    char **warnings = compute_nics_disconnect_clone(nics, worker->spec->vmid, &worker->arena);
    for (char **text = warnings; *text != NULL; text++)
        atl_task_warn(worker->task, "%s", *text);
    if (warnings[0] != NULL && config->onboot) {
        config->has_onboot = config->onboot = false;
        atl_task_warn(worker->task, COMPUTE_COPY_STAYS_OFF);
    }
    config->name = op->request->name;
    config->display_name = op->request->display_name;
    if (op->request->description != NULL)
        config->description = op->request->description;
    return find_live(op, err);
}

static enum atl_code add_reader(struct clone_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    enum compute_state state = COMPUTE_STOPPED;
    op->readers = open_readers(worker, O_CREAT);
    if (op->readers < 0 || !atl_lock_block(op->readers, ATL_LOCK_SHARED))
        return atl_fail(err, ATL_E_IO, NULL, "cannot lock the source: %s", strerror(errno));
    if (!op->live)
        return ATL_OK;

    enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    if (code == ATL_OK)
        code = compute_vm_write_note(worker, "state", state == COMPUTE_RUNNING ? "running" : "paused", err);
    compute_vm_journal_begin(worker, compute_find_operation("vm-clone"));
    return code == ATL_OK ? compute_vm_write_config(worker, err) : code;
}

static enum atl_code release_source(struct compute_vm_task *worker, struct atl_error *err)
{
    if (compute_vm_read_note(worker, "state")[0] == '\0' ||
        compute_vm_read_note(worker, "released")[0] != '\0')
        return ATL_OK;

    enum atl_code code = compute_vm_read_config(worker, err);
    if (code != ATL_OK || !compute_guest_lock_is(worker->file.main->state->lock, "clone"))
        return code == ATL_E_ABSENT ? ATL_OK : code;

    code = compute_vm_cancel_mirrors(worker, err);
    if (code == ATL_OK)
        code = compute_vm_thaw(worker, err);
    worker->file.main->state->lock = NULL;
    if (code == ATL_OK)
        code = compute_vm_write_config(worker, err);
    return code == ATL_OK ? compute_vm_write_note(worker, "released", "1", err) : code;
}

/* --- the disks --- */

static int compare_disks(const void *a, const void *b)
{
    return strcmp(((const struct compute_disk *)a)->name, ((const struct compute_disk *)b)->name);
}

static struct compute_clone_volume *list_volumes(struct compute_clone *clone)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_disk *disks = compute_disks(op->file.main->config, &op->worker->arena);
    size_t count = 0;
    while (disks[count].name != NULL)
        count++;
    qsort(disks, count, sizeof *disks, compare_disks); /* the new volumes get their numbers in this order */

    struct compute_clone_volume *volumes =
        atl_arena_array(&op->worker->arena, struct compute_clone_volume, count + 1);
    for (size_t i = 0; i < count; i++)
        volumes[i] = (struct compute_clone_volume){disks[i].name, *disks[i].file, &disks[i],
                                                   disks[i].role == COMPUTE_DISK_MEDIUM};
    volumes[count] = (struct compute_clone_volume){0};
    return volumes;
}

/* Creates a linked clone of the disk. Leaves *ret_volid NULL if the disk must be copied instead. */
static enum atl_code link_disk(struct clone_op *op, const struct compute_disk *disk, const char **ret_volid,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;

    /*
     * Try the link without asking first: Link checks the volume itself, and each query of a storage may start
     * a program.
     */
    if (worker->guest.storage_node == NULL && compute_volume_is_base(disk->volid) &&
        !atl_task_stopped(worker->task)) {
        struct atl_error cause = {0};
        const enum atl_code code =
            compute_guest_link_volume(&worker->guest, disk->volid, op->request->newid, ret_volid, &cause);
        if (code != ATL_E_INVALID)
            return code == ATL_OK ? code : atl_fail_as(err, code, cause.field, cause.text, cause.coding);
    }

    ATL_TRY(compute_vm_volume_info(worker, disk->volid, &info, err));
    /* A job may replace or delete its replica at any time, so no clone may depend on one. */
    if (info->linkable && (info->shared || worker->guest.storage_node == NULL))
        return compute_guest_link_volume(&worker->guest, disk->volid, op->request->newid, ret_volid, err);

    /* Clients that set the option `template` expect full=0 to work, and accept no warnings. */
    if (op->request->has_full && !info->linkable)
        atl_task_log(worker->task, "%s: '%s' is not a base volume, so the clone gets a copy", disk->name,
                     disk->volid);
    return ATL_OK;
}

static enum atl_code copy_disk(struct clone_op *op, const struct compute_disk *disk,
                               Atoll__Storage__V1__CopyVolumeRequest *request, const char **ret_volid,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const bool is_data = disk->role == COMPUTE_DISK_DATA;
    *ret_volid = NULL;
    if (is_data && !op->request->full)
        ATL_TRY(link_disk(op, disk, ret_volid, err));
    if (*ret_volid != NULL)
        return ATL_OK;

    request->format = is_data ? op->request->format : NULL;
    pb_storage_copy_volume_request_set_purpose(request, "images");
    return op->live && is_data ? compute_vm_start_mirror(worker, disk, request, ret_volid, err)
                               : compute_guest_copy_volume(&worker->guest, request, ret_volid, err);
}

static enum atl_code alloc_cloudinit(struct clone_op *op, const struct compute_disk *disk,
                                     const Atoll__Storage__V1__CopyVolumeRequest *copy,
                                     const char **ret_volid, struct atl_error *err)
{
    auto request = pb_storage_alloc_request();
    const bool is_qcow2 = op->request->format != NULL ? strcmp(op->request->format, "qcow2") == 0
                                                      : strstr(disk->volid, "-cloudinit.qcow2") != NULL;
    request.storage = copy->storage;
    request.vmid = copy->vmid;
    pb_storage_alloc_request_set_purpose(&request, "cloudinit");
    pb_storage_alloc_request_set_keep(&request, true);
    pb_storage_alloc_request_set_format(&request, is_qcow2 ? "qcow2" : "raw");
    pb_storage_alloc_request_set_format_is_wish(&request, true);
    disk->drive->size = atl_arena_strdup(&op->worker->arena, "4M");
    return compute_vm_alloc_volume(op->worker, &request, 0, ret_volid, err);
}

static enum atl_code add_disk(struct compute_clone *clone, const struct compute_clone_volume *volume,
                              Atoll__Storage__V1__CopyVolumeRequest *copy, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_disk *disk = volume->setting;
    const char *volid = NULL;
    if (disk->role == COMPUTE_DISK_CLOUDINIT)
        ATL_TRY(alloc_cloudinit(op, disk, copy, &volid, err));
    else
        ATL_TRY(copy_disk(op, disk, copy, &volid, err));
    compute_disk_set_volume(disk, volid, &op->worker->arena);
    atl_task_log(op->worker->task, "%s: created volume '%s'", disk->name, volid);
    compute_crash_at_step(op->worker->task, "vm-clone-disk");
    return ATL_OK;
}

/* Ends all mirrors while the guest stands still, so that the copies belong to one moment. */
static enum atl_code end_mirrors(struct compute_vm_task *worker, const struct compute_disk *disks,
                                 struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (const struct compute_disk *disk = disks; code == ATL_OK && disk->name != NULL; disk++)
        code = disk->role == COMPUTE_DISK_DATA ? compute_vm_wait_for_mirror(worker, disk->name, err) : ATL_OK;
    if (code == ATL_OK)
        code = compute_vm_freeze(worker, err);
    if (code == ATL_OK)
        code = worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
    compute_crash_at_step(worker->task, "vm-clone-held");
    for (const struct compute_disk *disk = disks; code == ATL_OK && disk->name != NULL; disk++) {
        if (disk->role != COMPUTE_DISK_DATA)
            continue;
        code = compute_vm_wait_for_mirror(worker, disk->name, err);
        if (code == ATL_OK)
            code = compute_vm_end_mirror(worker, disk->name, false, err);
    }
    return code;
}

/*
 * Checks that the target node can copy a template's disk from its replica, which works onto any of its
 * storages.
 */
static enum atl_code check_replica(struct clone_op *op, const struct compute_clone_volume *volume,
                                   struct atl_error *err)
{
    const struct compute_disk *disk = volume->setting;
    struct atl_error error = {0};
    if (volume->stays)
        return compute_clone_check_shared(&op->clone, volume, err);
    if (disk->role == COMPUTE_DISK_CLOUDINIT ||
        compute_vm_hooks.check_replica_readable(op->worker, op->request->target, disk->volid, &error) ==
            ATL_OK)
        return ATL_OK;

    return atl_fail(err, ATL_E_STATE, "target",
                    "can't clone to node '%s': %s: the storage is not shared with it, and %s",
                    op->request->target, disk->name, error.text);
}

/*
 * Lets the target node copy a template's disks from its replica. A note tells a later clean-up which node has
 * created the volumes.
 */
static enum atl_code use_replica(struct compute_clone *clone, const struct atl_error *cause,
                                 struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_vm_task *worker = op->worker;
    if (!worker->file.main->config->template_)
        return atl_fail_as(err, cause->code, cause->field, cause->text, cause->coding);
    for (const struct compute_clone_volume *volume = list_volumes(clone); volume->name != NULL; volume++)
        ATL_TRY(check_replica(op, volume, err));
    atl_task_log(worker->task, "node '%s' copies the disks from its replica of the template", clone->target);
    worker->guest.storage_node = clone->guest->storage_node = clone->target;
    return compute_vm_write_note(worker, "storage-node", clone->target, err);
}

static enum atl_code note_volumes(struct compute_clone *clone, struct atl_error *err)
{
    return compute_vm_note_volumes(((struct clone_op *)clone)->created, err);
}

static enum atl_code complete_clone(struct compute_clone *clone, struct atl_buf *text, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    struct compute_vm_task *worker = op->worker;
    enum atl_code code =
        op->live ? end_mirrors(worker, compute_disks(op->file.main->config, &worker->arena), err) : ATL_OK;
    if (code == ATL_OK)
        code = release_source(worker, err);
    compute_crash_at_step(worker->task, "vm-clone-copied");
    compute_file_write(&op->file, text);
    return code;
}

/* --- the new guest --- */

static struct compute_vm_task as_clone(const struct compute_vm_task *worker)
{
    struct compute_vm_task clone = *worker;
    clone.arena = (struct atl_arena){0};
    clone.guest.vmid = worker->spec->operation->newid;
    clone.guest.lock = (struct atl_treelock){0};
    return clone;
}

/* Reads the new guest's file. *ret_reserved is true if it is still the reservation of this clone. */
static enum atl_code read_reservation(struct compute_vm_task *clone, bool *ret_reserved,
                                      struct atl_error *err)
{
    enum atl_code code = compute_guest_read_file(&clone->guest, err);
    *ret_reserved = code == ATL_OK && atl_revision_equal(clone->guest.file.revision,
                                                         atl_revision_from_message(clone->spec->reserved));
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

static enum atl_code undo_clone(struct compute_vm_task *worker, struct compute_vm_task *clone,
                                struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(120, 500 * ATL_MS);
    const char *storage_node = compute_vm_read_note(worker, "storage-node");
    enum atl_code code = ATL_OK;
    clone->guest.storage_node = storage_node[0] != '\0' ? storage_node : NULL;
    do {
        bool reserved = false;
        code = compute_vm_task_connect(worker, err);
        clone->hypervisor = worker->hypervisor;
        if (code == ATL_OK)
            code = release_source(worker, err);
        if (code == ATL_OK)
            code = read_reservation(clone, &reserved, err);
        if (code == ATL_OK && reserved)
            code = compute_guest_stop_volume_jobs(&clone->guest, err);
        if (code == ATL_OK && reserved)
            code = compute_vm_free_leftovers(clone, "", true, err);
        compute_crash_at_step(worker->task, "vm-clone-settled");
        if (code == ATL_OK && reserved)
            code = compute_guest_delete_file(&clone->guest, err);
    } while ((code == ATL_E_UNAVAILABLE || code == ATL_E_CONFLICT) && atl_wait_pause(&wait));
    return code;
}

static enum atl_code hold_source(struct compute_clone *clone, struct atl_error *err)
{
    struct clone_op *op = (struct clone_op *)clone;
    bool reserved = false;
    enum atl_code code = read_reservation(op->created, &reserved, err);
    if (code == ATL_OK && !reserved)
        code = compute_guest_check_reserved(clone->guest, NULL, err);
    if (code == ATL_OK)
        code = lock_source(op->worker, err);
    if (code == ATL_OK)
        code = plan_clone(op, err);
    if (code == ATL_OK)
        code = add_reader(op, err);
    compute_guest_release_lock(&op->worker->guest);
    compute_crash_at_step(op->worker->task, "vm-clone-locked");
    return code;
}

static const struct compute_clone_hooks hooks = {.hold_source = hold_source,
                                                 .volumes = list_volumes,
                                                 .use_replica = use_replica,
                                                 .begin_copies = note_volumes,
                                                 .add_volume = add_disk,
                                                 .complete = complete_clone};

enum atl_code compute_vm_task_clone(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    ATL_TRY(compute_vm_task_init_offline(&worker, task, err));
    const Atoll__Qemu__V1__Operation *request = worker.spec->operation;
    struct compute_vm_task clone = as_clone(&worker);
    struct clone_op op = {.clone = {.hooks = &hooks,
                                    .guest = &clone.guest,
                                    .target = request->target,
                                    .snapname = request->snapname,
                                    .storage = worker.spec->storage,
                                    .limit_kib_s = request->limit_kib_s},
                          .worker = &worker,
                          .created = &clone,
                          .request = request,
                          .readers = -1};
    struct atl_error error = {0};
    enum atl_code code =
        worker.spec->upid != NULL ? undo_clone(&worker, &clone, err) : compute_clone_run(&op.clone, err);
    if (code != ATL_OK && worker.spec->upid == NULL && undo_clone(&worker, &clone, &error) != ATL_OK)
        atl_task_warn(task, "VM %" PRIu32 " stays locked (clone): %s", clone.guest.vmid, error.text);
    atl_close_ptr(&op.readers);
    atl_arena_done(&clone.arena);
    return code;
}
