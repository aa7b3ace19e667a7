/* Tasks that start and stop virtual machines. */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/guest/restore.h"
#include "core/vm/disks.h"
#include "drivers/libvirt_start.h"
#include "guest/hook.h"
#include "guest/task_bin.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"
#include "task/wait.h"
#include "tree/txn.h"
#include "vm/accel.h"
#include "vm/hooks.h"
#include "vm/task.h"
#include "vm/task_timeout.h"

static const atl_ns poll_period = 100 * ATL_MS;
/* After a resume QEMU repeats the failed request at once, and pauses again if it still fails. */
static const atl_ns io_retry_time = 2 * ATL_SECOND;

static enum atl_code write_and_drop(struct compute_vm_task *worker, const struct compute_update_plan *plan,
                                    struct atl_error *err)
{
    const struct compute_bin_drop drop = {
        .volumes = plan->freed, .volume_count = plan->freed_count, .before = worker->guest.file.bytes};
    struct atl_bin entries = {0};
    ATL_TRY(compute_bin_announce(&worker->guest, &drop, &entries, err));
    ATL_TRY(compute_vm_write_config(worker, err));
    atl_task_log(worker->task, "applied the pending changes");
    compute_guest_free_volumes(&worker->guest, plan->freed, plan->freed_count);
    compute_bin_collect(&worker->guest, &entries);
    return ATL_OK;
}

/* Takes the disks that this node lacks out of the pending changes, and returns them. */
static Atoll__Qemu__V1__Config hold_back_disks(struct compute_vm_task *worker)
{
    auto held = pb_qemu_config();
    Atoll__Qemu__V1__Config *pending = worker->file.pending->config;
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(pending, &worker->arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (!compute_guest_lacks_volume(&worker->guest, settings[i].value) ||
            compute_setting_set(&held, settings[i].name, settings[i].value, &worker->arena, NULL) != ATL_OK)
            continue;
        compute_guest_notice(&worker->guest, "%s stays pending, because this node lacks its volume",
                             settings[i].name);
        compute_setting_clear(pending, settings[i].name);
    }
    return held;
}

static enum atl_code write_pending(struct compute_vm_task *worker, struct atl_error *err)
{
    if (!compute_pending_any(&worker->file))
        return ATL_OK;
    struct compute_update_plan plan = {0};
    const Atoll__Qemu__V1__Config held = hold_back_disks(worker);
    compute_pending_apply(&worker->file, worker->spec->vmid, &plan);
    *worker->file.pending->config = held;
    if (worker->guest.check != NULL)
        return ATL_OK;
    return write_and_drop(worker, &plan, err);
}

/* Writes pending changes to the configuration before the guest starts. */
static enum atl_code apply_pending(struct compute_vm_task *worker, struct atl_error *err)
{
    if (worker->memory != NULL) /* the saved guest has the old devices */
        return ATL_OK;
    if (worker->file.main->state->vmstate != NULL &&
        worker->guest.check == NULL) { /* a hibernated guest was unlocked */
        enum atl_code discarded = compute_vm_hooks.discard_memory(worker, err);
        if (discarded != ATL_OK)
            return discarded;
    }
    return write_pending(worker, err);
}

/*
 * Applies the pending changes of a guest that has stopped for good. The stop has succeeded whatever happens
 * here: the next start applies what is left. A lock belongs to an operation that relies on the present
 * settings.
 */
static void settle_pending(struct compute_vm_task *worker)
{
    struct atl_error error = {0};
    if (worker->file.main == NULL || !compute_pending_any(&worker->file) ||
        worker->file.main->state->lock != NULL || worker->file.main->state->vmstate != NULL)
        return;
    if (write_pending(worker, &error) != ATL_OK)
        atl_task_log(worker->task, "the changes stay pending until the next start: %s", error.text);
}

static enum atl_code override_config(struct compute_vm_task *worker, Atoll__Qemu__V1__Config *config,
                                     struct atl_error *err)
{
    struct atl_error error = {0};
    if (worker->spec->force_cpu != NULL &&
        compute_setting_set(config, "cpu", worker->spec->force_cpu, &worker->arena, &error) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "force-cpu", "invalid force-cpu: %s", error.text);
    if (worker->spec->nets_host_mtu != NULL &&
        compute_set_net_mtus(config, worker->spec->nets_host_mtu, err) != ATL_OK)
        return ATL_E_INVALID;
    if (worker->spec->machine == NULL)
        return ATL_OK;
    return compute_setting_set(config, "machine", worker->spec->machine, &worker->arena, err);
}

/* The boot probe may still be running. The agent writes its result to the first line of the file. */
const char *compute_vm_accelerator(struct compute_vm_task *worker)
{
    char path[4096];
    char accel[4] = "";
    (void)snprintf(path, sizeof path, "%s/compute-agent/accelerator", atl_task_state_dir(worker->task));
    struct atl_wait wait = atl_task_wait(worker->task, 150 * poll_period, poll_period);
    do {
        (void)atl_fs_read_text(path, accel, sizeof accel,
                               &(const struct atl_fs_read_options){.truncate = true}, NULL);
        if (strlen(accel) == 3)
            return strcmp(accel, "kvm") == 0 ? "kvm" : "tcg";
    } while (atl_wait_pause(&wait));
    return "tcg";
}

static enum atl_code run_hook(struct compute_vm_task *worker, enum compute_hook_phase phase,
                              struct atl_error *err)
{
    return compute_guest_run_hook(&worker->guest, worker->file.main->config->hookscript, phase, err);
}

/* The file exists from the first call of finish_stop() until the next start. */
static const char *stop_marker(struct compute_vm_task *worker)
{
    return compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, "stopped",
                                &worker->arena);
}

void compute_vm_before_stop(struct compute_vm_task *worker)
{
    (void)run_hook(worker, COMPUTE_PRE_STOP, NULL);
}

void compute_vm_after_stop(struct compute_vm_task *worker)
{
    const struct atl_fs_write_options once = {.open_flags = O_CREAT | O_EXCL, .mode = 0600};
    compute_vm_release_devices(worker);
    if (atl_fs_write(stop_marker(worker), "", 0, &once, NULL) == ATL_OK)
        (void)run_hook(worker, COMPUTE_POST_STOP, NULL);
}

static void finish_stop(struct compute_vm_task *worker)
{
    compute_vm_after_stop(worker);
    if (!worker->spec->keep_active)
        compute_vm_release_volumes(worker);
}

/* The guest runs only after its ports are plugged. A guest with restored memory stays paused. */
static enum atl_code start_and_plug(struct compute_vm_task *worker, const struct compute_machine *machine,
                                    const char *xml, struct atl_error *err)
{
    const Atoll__Qemu__V1__Config *config = worker->file.main->config;
    const Atoll__Network__V1__PortsRequest *ports = compute_vm_task_ports(worker, config, NULL);
    const bool stays_paused =
        worker->memory != NULL || worker->starts_paused || (config->has_freeze && config->freeze);
    enum atl_code code = worker->memory != NULL
                             ? compute_vm_hooks.restore_memory(worker, machine, err)
                             : worker->driver->start(worker->hypervisor, worker->spec->vmid, xml,
                                                     stays_paused || ports->n_nic > 0, err);
    worker->may_have_run |= code == ATL_OK || code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE;
    if (code != ATL_OK || ports->n_nic == 0)
        return code;
    code = compute_ports_plug(worker->task, ports, err);
    if (code == ATL_OK && !stays_paused)
        code = worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
    if (code != ATL_OK) /* report the first failure */
        (void)worker->driver->abandon(worker->hypervisor, worker->spec->vmid, NULL);
    return code;
}

/* The task's error has only the last lines. */
static void log_qemu_output(struct compute_vm_task *worker)
{
    const char *text =
        worker->driver == &compute_libvirt_driver ? compute_libvirt_start_failure(worker->hypervisor) : NULL;
    for (; text != NULL && *text != '\0'; text = atl_text_next_line(text))
        atl_task_log(worker->task, "libvirt: %.*s", (int)strcspn(text, "\n"), text);
}

static enum atl_code launch_qemu(struct compute_vm_task *worker, const struct compute_guest *guest,
                                 struct atl_error *err)
{
    COMPUTE_XML_AT_EXIT struct compute_xml xml = {0};
    const Atoll__Qemu__V1__Config *config = guest->config;
    if (strcmp(guest->machine->accel, "kvm") != 0 && (!config->has_kvm || config->kvm) &&
        !compute_is_arm(config) && worker->driver == &compute_libvirt_driver)
        atl_task_log(worker->task,
                     "warning: this node does not use KVM; the guest is emulated (TCG) and slow");
    compute_domain_xml(guest, &xml);
    enum atl_code code = compute_vm_prepare_devices(worker, guest->machine, err);
    if (code == ATL_OK)
        code = start_and_plug(worker, guest->machine, xml.out.data, err);
    if (code != ATL_OK) {
        const char *missing = worker->memory == NULL ? compute_vm_missing_model(worker, config) : NULL;
        log_qemu_output(worker);
        compute_vm_release_devices(worker);
        return missing != NULL ? atl_fail(err, code, NULL, "start failed: %s", missing) : code;
    }
    (void)unlink(stop_marker(worker));
    compute_vm_warn_of_features(worker);
    atl_task_log(worker->task, "VM %" PRIu32 " started", worker->spec->vmid);
    return run_hook(worker, COMPUTE_POST_START, NULL);
}

/* After `template` is cleared, a guest still has the volumes that its linked clones read. */
static enum atl_code check_not_template(struct compute_vm_task *worker, struct atl_error *err)
{
    if (worker->file.main->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "you can't start a vm if it's a template");
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Drive *drive = drives[i].drive;
        if (!drive->ro && !compute_drive_is_cdrom(drive) && drive->file != NULL &&
            compute_volume_is_base(drive->file) && atl_volid_owner(drive->file) == worker->spec->vmid)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "%s is the read-only disk of a template; set template=1 again and start a full clone",
                drives[i].name);
    }
    return ATL_OK;
}

/* The check of a conversion, which needs only its source. */
static enum atl_code assume_copy(struct compute_vm_task *worker, const struct compute_disk *disk,
                                 struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (compute_guest_assumes(&worker->guest, disk->name))
        return ATL_OK;
    compute_guest_assume(&worker->guest, disk->name);
    return compute_guest_pass_setting(&worker->guest, disk->name,
                                      compute_vm_volume_info(worker, disk->volid, &info, err), err);
}

/* libvirt and swtpm read only raw files. The old volume stays as an unused disk. */
static enum atl_code convert_firmware(struct compute_vm_task *worker, struct atl_error *err)
{
    Atoll__Qemu__V1__Config *config = worker->file.main->config;
    for (struct compute_disk *disk = compute_disks(config, &worker->arena); disk->name != NULL; disk++) {
        auto request = pb_storage_copy_volume_request();
        const char *old = disk->volid;
        const char *ending = strrchr(old, '.');
        const char *volid = NULL;
        if (disk->role != COMPUTE_DISK_FIRMWARE || atl_volid_owner(old) != worker->spec->vmid ||
            ending == NULL || !compute_list_has(".qcow2,.vmdk", ending))
            continue;
        if (worker->guest.check != NULL) {
            ATL_TRY(assume_copy(worker, disk, err));
            continue;
        }
        request.volid = *disk->file;
        request.storage = atl_arena_strndup(&worker->arena, old, strcspn(old, ":"));
        request.vmid = worker->spec->vmid;
        pb_storage_copy_volume_request_set_format(&request, "raw");
        pb_storage_copy_volume_request_set_purpose(&request, "images");
        ATL_TRY(compute_guest_copy_volume(&worker->guest, &request, &volid, err));
        compute_disk_set_volume(disk, volid, &worker->arena);
        compute_unused_add(config, old, &worker->arena);
        atl_task_log(worker->task, "%s: converted '%s' to '%s'", disk->name, old, volid);
        ATL_TRY(compute_vm_write_config(worker, err));
    }
    return ATL_OK;
}

static bool is_boot_drive(const Atoll__Qemu__V1__Drive *drive)
{
    return drive != NULL && !compute_drive_is_cloudinit(drive);
}

static void check_boot_order(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config)
{
    const char *names[COMPUTE_BOOT_MAX];
    size_t count = compute_boot_order(config, &worker->arena, names);
    while (count > 0 && !is_boot_drive(compute_drive_find(config, names[count - 1])))
        count--;
    if (count == 0 && compute_main_disk(config, &worker->arena) != NULL)
        compute_guest_notice(&worker->guest,
                             "boot: the order names no drive of this VM; change it if the VM does not boot");
}

/* The drive has no data of its own, so it need not come along with an imported guest. */
static enum atl_code replace_lost_cloudinit(struct compute_vm_task *worker, struct atl_error *err)
{
    const struct compute_drive *item = compute_cloudinit_drive(worker->file.main->config, &worker->arena);
    struct compute_new_volume volume = {.cloudinit = true};
    struct compute_vm_created_volumes created = {0};
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const Atoll__Storage__V1__CheckReply *storage = NULL;
    if (item == NULL || compute_guest_assumes(&worker->guest, item->name) ||
        !compute_volume_storage(item->drive->file, volume.storage, sizeof volume.storage) ||
        compute_vm_volume_info(worker, item->drive->file, &info, NULL) != ATL_E_ABSENT ||
        compute_guest_check_storage(&worker->guest, volume.storage, NULL, &storage, NULL) != ATL_OK ||
        !storage->exists || storage->reason != NULL)
        return ATL_OK;
    if (worker->guest.check != NULL) {
        compute_guest_assume(&worker->guest, item->name);
        return ATL_OK;
    }
    ATL_TRY(compute_vm_alloc_drive(worker, item, &volume, &created, err));
    return compute_vm_write_config(worker, err);
}

static enum atl_code check_processor_count(const Atoll__Qemu__V1__Config *config,
                                           const struct compute_machine *machine, struct atl_error *err)
{
    if (!compute_needs_extended_interrupts(config) ||
        (compute_is_q35(config) && compute_uses_kvm(config, machine)))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "cores",
                    "cores: more than 255 processors need KVM and the machine type q35");
}

/* The steps that a start and its check share. */
static enum atl_code prepare_start(struct compute_vm_task *worker, struct compute_guest *ret_guest,
                                   struct atl_error *err)
{
    struct compute_machine *machine = atl_arena_new(&worker->arena, struct compute_machine);
    if (worker->backing == NULL)
        ATL_TRY(compute_restore_check_finished(&compute_vm_kind, worker->file.main->state->unfinished_restore,
                                               err));
    ATL_TRY(apply_pending(worker, err));
    ATL_TRY(convert_firmware(worker, err));
    ATL_TRY(replace_lost_cloudinit(worker, err));
    Atoll__Qemu__V1__Config *config = worker->file.main->config;
    compute_vm_log_without_effect(worker, config);
    check_boot_order(worker, config);
    ATL_TRY(override_config(worker, config, err));
    ATL_TRY(compute_guest_pass(&worker->guest, run_hook(worker, COMPUTE_PRE_START, err), err));
    worker->is_starting = true;
    const enum atl_code code = compute_vm_machine(worker, config, machine, err);
    worker->is_starting = false;
    ATL_TRY(code);
    if (strcmp(machine->accel, "auto") == 0)
        machine->accel = compute_vm_accelerator(worker);
    ATL_TRY(compute_vm_check_kvm(atl_task_state_dir(worker->task), config, machine, err));
    ATL_TRY(check_processor_count(config, machine, err));
    machine->backing = worker->backing;
    ATL_TRY(compute_guest_pass(&worker->guest, compute_vm_write_cloudinit(worker, machine, err), err));
    *ret_guest = (struct compute_guest){
        .vmid = worker->spec->vmid, .config = config, .machine = machine, .arena = &worker->arena};
    return ATL_OK;
}

enum atl_code compute_vm_start_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    struct compute_guest guest;
    ATL_TRY(check_not_template(worker, err));
    ATL_TRY(compute_vm_hooks.adopt_replica(worker, false, err));
    ATL_TRY(prepare_start(worker, &guest, err));
    return launch_qemu(worker, &guest, err);
}

static enum atl_code check_steps(struct compute_vm_task *worker, struct atl_error *err)
{
    struct compute_guest guest;
    compute_guest_check_start_lock(&worker->guest, worker->file.main->state->lock);
    if (!worker->guest.check->is_import)
        ATL_TRY(check_not_template(worker, err));
    ATL_TRY(prepare_start(worker, &guest, err));
    ATL_TRY(compute_vm_check_devices(worker, guest.machine, err));
    return compute_vm_try_start(worker, &guest, err);
}

enum atl_code compute_vm_check_start(struct compute_vm_task *worker, struct compute_check *check,
                                     struct atl_error *err)
{
    worker->guest.check = check;
    return compute_guest_pass(&worker->guest, check_steps(worker, err), err);
}

static enum atl_code stop_now(struct compute_vm_task *worker, struct atl_error *err)
{
    enum atl_code code = worker->driver->stop(worker->hypervisor, worker->spec->vmid, err);
    return code == ATL_E_ABSENT ? ATL_OK : code; /* it has already exited */
}

enum atl_code compute_vm_stop_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    compute_vm_before_stop(worker);
    ATL_TRY(stop_now(worker, err));
    finish_stop(worker);
    return ATL_OK;
}

static bool may_force(const struct compute_vm_task *worker)
{
    return worker->spec->has_force_stop && worker->spec->force_stop;
}

/* Ends a shutdown by force. The guest may lose data, so the task does not end with "OK". */
static enum atl_code force_off(struct compute_vm_task *worker, const char *why, struct atl_error *err)
{
    ATL_TRY(stop_now(worker, err));
    atl_task_warn(worker->task, "VM %" PRIu32 " was powered off by force: %s", worker->spec->vmid, why);
    return ATL_OK;
}

static enum atl_code resume_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    uint32_t vmid = worker->spec->vmid;
    struct compute_pause pause = worker->driver->why_paused(worker->hypervisor, vmid);
    ATL_TRY(worker->driver->resume(worker->hypervisor, vmid, err));
    if (!compute_pause_is_io(&pause))
        return ATL_OK;
    for (struct atl_wait wait = atl_task_wait(worker->task, io_retry_time, poll_period);
         atl_wait_pause(&wait);) {
        pause = worker->driver->why_paused(worker->hypervisor, vmid);
        if (compute_pause_is_io(&pause))
            return atl_fail(err, ATL_E_STATE, NULL,
                            "VM %" PRIu32 " stays paused: %s; %s its storage, then resume it", vmid,
                            compute_pause_reason(&pause, &worker->arena),
                            pause.cause == COMPUTE_PAUSE_NO_SPACE ? "free space on" : "repair");
    }
    return ATL_OK;
}

/* Applies the state table to the command. *ret_do: the caller must execute the command. */
static enum atl_code choose_action(struct compute_vm_task *worker, enum compute_command command, bool *ret_do,
                                   struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    char text[128];
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    *ret_do = false;
    enum compute_action action = compute_guest_action(state, command);
    if (action == COMPUTE_REFUSE && command == COMPUTE_START && worker->spec->user == NULL)
        action = COMPUTE_DONE; /* high availability, startall and the boot only want the guest to run */
    enum atl_code code = ATL_OK;
    switch (action) {
    case COMPUTE_REFUSE:
        compute_guest_action_text(state, command, worker->spec->vmid, text);
        return atl_fail(err, ATL_E_STATE, NULL, "%s", text);
    case COMPUTE_DONE:
        compute_guest_action_text(state, command, worker->spec->vmid, text);
        atl_task_log(worker->task, "%s", text);
        return ATL_OK;
    case COMPUTE_RESUME_FIRST:
        code = resume_guest(worker, err);
        if (code == ATL_E_STATE && may_force(worker))
            return force_off(worker, "it is paused and cannot be resumed", err);
        *ret_do = command != COMPUTE_START;
        return code;
    default:
        *ret_do = true;
        return ATL_OK;
    }
}

/* Initializes the worker, locks the guest and checks its state. */
static enum atl_code begin_command(struct compute_vm_task *worker, struct atl_task *task,
                                   enum compute_command command, bool *ret_do, struct atl_error *err)
{
    enum atl_code code = compute_vm_task_init(worker, task, err);
    if (code == ATL_OK && worker->spec->migrated_from != NULL) /* this node has no file of the guest */
        return ATL_OK;
    bool may_wake = command == COMPUTE_START || command == COMPUTE_RESUME;
    worker->passes_lock = may_wake ? "suspended" : NULL;
    if (code == ATL_OK)
        code = compute_vm_lock_guest(worker, err);
    if (code == ATL_OK && may_wake && compute_guest_lock_is(worker->file.main->state->lock, "suspended"))
        return compute_vm_hooks.wake(worker, err);
    if (code == ATL_OK)
        code = choose_action(worker, command, ret_do, err);
    return code;
}

enum atl_code compute_vm_task_start(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_START, &todo, err));
    if (!todo)
        return ATL_OK;
    struct compute_vm_timeout limit;
    compute_vm_timeout_begin(&limit, &worker);
    enum atl_code code = compute_vm_start_guest(&worker, err);
    if (!compute_vm_timeout_end(&limit))
        return code;
    (void)stop_now(&worker, NULL); /* QEMU may have come up after the limit */
    return atl_fail(err, ATL_E_DEADLINE, NULL, "start failed: got timeout after %" PRId64 " s",
                    worker.spec->timeout_s);
}

enum atl_code compute_vm_kill_qemu(struct compute_vm_task *worker, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    compute_vm_kill_tpm(worker);
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    enum atl_code code = ATL_OK;
    if (state != COMPUTE_STOPPED)
        code = worker->driver->abandon(worker->hypervisor, worker->spec->vmid, err);
    if (code != ATL_OK && code != ATL_E_ABSENT) /* it may have exited already */
        return code;
    if (worker->file.count > 0)
        compute_vm_release_volumes(worker);
    return ATL_OK;
}

/* Kills QEMU only if the tree confirms that the other node owns the guest. */
static enum atl_code stop_leftover(struct compute_vm_task *worker, struct atl_error *err)
{
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    char path[COMPUTE_GUEST_PATH_MAX];
    struct atl_file file = {0};
    compute_guest_path(&compute_vm_kind, spec->migrated_from, spec->vmid, path);
    enum atl_code code = atl_store_get_wait(worker->bus, path, &worker->arena, &file, err);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, ATL_E_STATE, "migratedfrom", "node '%s' does not own VM %" PRIu32,
                        spec->migrated_from, spec->vmid);
    if (code == ATL_OK)
        code = compute_file_read(file.bytes, file.size, &worker->arena, &worker->file, err);
    if (code == ATL_OK && compute_guest_lock_is(worker->file.main->state->lock, "migrate"))
        code = compute_guest_check_unlocked(&compute_vm_kind, "migrate", err);
    if (code == ATL_OK)
        code = compute_vm_kill_qemu(worker, err);
    if (code == ATL_OK)
        compute_vm_remove_run_dir(worker);
    return code;
}

enum atl_code compute_vm_task_stop(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_STOP, &todo, err));
    if (worker.spec->migrated_from != NULL)
        return stop_leftover(&worker, err);
    if (!todo)
        return ATL_OK;
    struct compute_vm_timeout limit;
    (void)run_hook(&worker, COMPUTE_PRE_STOP, NULL);
    compute_vm_timeout_begin(&limit, &worker);
    enum atl_code code = stop_now(&worker, err);
    if (compute_vm_timeout_end(&limit))
        atl_task_warn(task, "QEMU did not exit within %" PRId64 " s and was killed", worker.spec->timeout_s);
    if (code != ATL_OK)
        return code;
    finish_stop(&worker);
    settle_pending(&worker);
    return ATL_OK;
}

enum atl_code compute_vm_task_stopped(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    enum compute_state state = COMPUTE_RUNNING;
    ATL_TRY(compute_vm_task_init(&worker, task, err));
    ATL_TRY(compute_vm_lock_guest(&worker, err));
    ATL_TRY(worker.driver->state(worker.hypervisor, worker.spec->vmid, &state, err));
    if (state != COMPUTE_STOPPED)
        return ATL_OK;
    finish_stop(&worker);
    settle_pending(&worker);
    return ATL_OK;
}

/* Waits until the guest has stopped. Errors: ATL_E_DEADLINE. */
static enum atl_code wait_off(struct compute_vm_task *worker, int64_t seconds, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(seconds * ATL_SECOND, poll_period); /* the renewal notices a stop */
    for (;;) {
        enum compute_state state = COMPUTE_RUNNING;
        ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
        if (state == COMPUTE_STOPPED)
            return ATL_OK;
        ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "VM quit/powerdown failed - got timeout");
    }
}

static bool has_agent(const struct compute_vm_task *worker)
{
    const Atoll__Qemu__V1__AgentOptions *agent = worker->file.main->config->agent;
    return agent != NULL && agent->has_enabled && agent->enabled;
}

/* Uses the guest agent if it is enabled, and falls back to the power button. */
static enum atl_code request_shutdown(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    if (has_agent(worker)) {
        if (worker->driver->shutdown(worker->hypervisor, worker->spec->vmid, true, &error) == ATL_OK)
            return ATL_OK;
        atl_task_log(worker->task, "the guest agent does not answer (%s); pressing the power button",
                     error.text);
    }
    return worker->driver->shutdown(worker->hypervisor, worker->spec->vmid, false, err);
}

static enum atl_code power_down(struct compute_vm_task *worker, int64_t seconds, struct atl_error *err)
{
    atl_task_log(worker->task, "waiting up to %" PRId64 " s for the guest to shut down", seconds);
    enum atl_code code = request_shutdown(worker, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    struct atl_error error = {0};
    if (code == ATL_OK)
        code = wait_off(worker, seconds, &error);
    if (code == ATL_E_DEADLINE && may_force(worker))
        return force_off(
            worker, atl_arena_format(&worker->arena, "it did not shut down within %" PRId64 " s", seconds),
            err);
    if (code != ATL_OK && error.text[0] != '\0')
        return atl_fail_as(err, code, NULL, error.text, error.coding);
    return code;
}

enum atl_code compute_vm_shut_down(struct compute_vm_task *worker, int64_t seconds, struct atl_error *err)
{
    (void)run_hook(worker, COMPUTE_PRE_STOP, NULL);
    ATL_TRY(power_down(worker, seconds, err));
    finish_stop(worker);
    return ATL_OK;
}

static enum atl_code shutdown_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    int64_t seconds = compute_shutdown_wait_s(worker->spec->has_timeout_s ? worker->spec->timeout_s : -1,
                                              worker->file.main->config->startup);
    return compute_vm_shut_down(worker, seconds, err);
}

enum atl_code compute_vm_task_shutdown(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_SHUTDOWN, &todo, err));
    if (!todo)
        return ATL_OK;
    ATL_TRY(shutdown_guest(&worker, err));
    settle_pending(&worker);
    return ATL_OK;
}

enum atl_code compute_vm_task_reboot(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_REBOOT, &todo, err));
    ATL_TRY(shutdown_guest(&worker, err));
    return compute_vm_start_guest(&worker, err);
}

enum atl_code compute_vm_task_reset(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_RESET, &todo, err));
    return worker.driver->reset(worker.hypervisor, worker.spec->vmid, err);
}

enum atl_code compute_vm_task_suspend(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_SUSPEND, &todo, err));
    return todo ? worker.driver->suspend(worker.hypervisor, worker.spec->vmid, err) : ATL_OK;
}

enum atl_code compute_vm_task_resume(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_VM_TASK_AT_EXIT struct compute_vm_task worker;
    bool todo = false;
    ATL_TRY(begin_command(&worker, task, COMPUTE_RESUME, &todo, err));
    return todo ? resume_guest(&worker, err) : ATL_OK;
}
