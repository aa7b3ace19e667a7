/*
 * Saves the memory of a running VM into a volume, and restores it. Hibernation is built on both.
 *
 * QEMU migrates into a pipe while the guest runs, and a thread writes the stream into the volume. So QEMU
 * needs no access to the volume, and the migration fails by itself if the worker is killed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/migration/vm.h"
#include "core/vm/disk_source.h"
#include "core/vm/memory_image.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "io/thread.h"
#include "io/xml_read.h"
#include "task/wait.h"
#include "vm/processor.h"
#include "vm/qmp.h"
#include "vm/volumes/operation.h"

constexpr int DRAIN_S = 600;
constexpr int PIPE_BYTES = 1 << 20;
static const atl_ns poll_period = 10 * ATL_MS;

struct pump {
    pthread_t thread;
    int from; /* the thread closes it */
    int to;
    int error;
};

static void *run_pump(void *user)
{
    struct pump *pump = user;
    ATL_FREE_AT_EXIT char *bytes = atl_alloc0(PIPE_BYTES);
    ssize_t got = 0;
    while ((got = atl_read_all(pump->from, bytes, PIPE_BYTES)) > 0 &&
           atl_write_all(pump->to, bytes, (size_t)got))
        (void)sync_file_range(pump->to, 0, 0,
                              SYNC_FILE_RANGE_WRITE); /* a hint that shortens the final sync */

    pump->error = got != 0 ? errno : 0;
    (void)close(pump->from);
    return NULL;
}

static enum atl_code wait_for_migration(struct compute_vm_task *worker, struct atl_error *err)
{
    uint64_t memory_bytes = compute_memory_mib(worker->file.main->config) << 20;
    bool paused = false;
    for (;;) {
        struct compute_qmp_migration state;
        ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
        ATL_TRY(compute_qmp_read_migration(worker, &state, err));
        if (strcmp(state.status, "completed") == 0)
            return ATL_OK;
        if (strcmp(state.status, "failed") == 0 || strcmp(state.status, "cancelled") == 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot save the memory: %s", state.error);
        if (state.total > 0)
            atl_task_progress(worker->task, 1 - (double)state.remaining / (double)state.total,
                              "saving the memory");
        if (!paused && compute_memory_must_pause(memory_bytes, state.transferred, state.rounds)) {
            atl_task_log(worker->task, "the guest changes its memory too fast; pausing it");
            paused = worker->driver->suspend(worker->hypervisor, worker->spec->vmid, NULL) == ATL_OK;
        }
        atl_task_pause(worker->task, poll_period);
    }
}

static enum atl_code migrate_into(struct compute_vm_task *worker, int *fd, struct atl_error *err)
{
    enum atl_code code = compute_qmp_set_capability(worker, "pause-before-switchover", false, err);
    if (code == ATL_OK)
        code =
            compute_qmp_run(worker, "migrate-set-parameters",
                            COMPUTE_JSON({"max-bandwidth", .json = json_object_new_int64(INT64_C(8) << 30)},
                                         {"downtime-limit", .json = json_object_new_int64(100)}),
                            err);
    if (code == ATL_OK)
        code = compute_qmp_pass_fd(worker, "getfd", COMPUTE_JSON({"fdname", .text = "memory"}), *fd, err);
    (void)close(ATL_STEAL_FD(*fd));
    if (code == ATL_OK)
        code = compute_qmp_run(worker, "migrate", COMPUTE_JSON({"uri", .text = "fd:memory"}), err);
    compute_crash_at_step(worker->task, "vm-memory-sending");
    return code == ATL_OK ? wait_for_migration(worker, err) : code;
}

static enum atl_code write_stream(struct compute_vm_task *worker, int volume, struct atl_error *err)
{
    constexpr int CANCEL_S = 5;
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a pipe: %s", strerror(errno));

    (void)fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES);
    struct pump *pump = atl_new0(struct pump);
    *pump = (struct pump){.from = ends[0], .to = volume};
    int error = atl_thread_start(&pump->thread, run_pump, pump);
    atl_assert(error == 0);

    enum atl_code code = migrate_into(worker, &ends[1], err);
    if (code != ATL_OK && compute_qmp_cancel_migration(worker, NULL) == ATL_OK &&
        compute_qmp_run(worker, "closefd", COMPUTE_JSON({"fdname", .text = "memory"}), NULL) == ATL_OK)
        atl_task_log(worker->task, "QEMU has not started to save the memory");

    const struct timespec until = {.tv_sec = time(NULL) + (code == ATL_OK ? DRAIN_S : CANCEL_S)};
    if (pthread_timedjoin_np(pump->thread, NULL, &until) != 0) /* the thread ends with the worker */
        return code != ATL_OK ? code
                              : atl_fail(err, ATL_E_DEADLINE, NULL, "writing the memory takes too long");

    error = pump->error;
    free(pump);
    return error == 0 ? code : atl_fail(err, ATL_E_IO, NULL, "cannot write the memory: %s", strerror(error));
}

static enum atl_code open_volume(struct compute_vm_task *worker, const char *volid, int access, int *ret_fd,
                                 const char **ret_path, struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    ATL_TRY(compute_guest_prepare_volume(&worker->guest, volid, NULL, &info, err));
    *ret_path = info->path;
    *ret_fd = open(info->path, access | O_CLOEXEC);
    return *ret_fd >= 0 ? ATL_OK
                        : atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", volid, strerror(errno));
}

/* Returns the XML for the header of the memory, with the processor that a restore must provide. */
static enum atl_code describe_saved_guest(struct compute_vm_task *worker, struct atl_xml *running,
                                          const char **ret_xml, struct atl_error *err)
{
    const struct compute_processor_domain domain = compute_processor_domain_of(worker);
    const char *plain = compute_memory_domain(running, &worker->arena);
    Atoll__Qemu__V1__Processor *cpu = NULL;
    if (compute_processor_is_readable(worker->driver, worker->file.main->config))
        ATL_TRY(compute_processor_read(&domain, &cpu, err));
    *ret_xml = cpu != NULL ? compute_processor_add_to_domain(plain, cpu, &worker->arena) : plain;
    return ATL_OK;
}

enum atl_code compute_vm_save_memory(struct compute_vm_task *worker, const char *label,
                                     Atoll__Qemu__V1__File *settings, struct atl_error *err)
{
    auto request = pb_storage_alloc_request();
    uint64_t memory_bytes = compute_memory_mib(worker->file.main->config) << 20;
    ATL_BUF_AT_EXIT struct atl_buf header = {0};
    struct atl_xml *domain = NULL;
    ATL_CLOSE_AT_EXIT int fd = -1;
    const char *volid = NULL;
    const char *path = NULL;
    const char *plain = "";
    request.storage =
        worker->spec->storage ?: compute_memory_storage(worker->file.main->config, &worker->arena);
    request.vmid = worker->spec->vmid;
    request.size_bytes = compute_memory_volume_bytes(memory_bytes);
    request.name = atl_arena_format(&worker->arena, "vm-%" PRIu32 "-state-%s", request.vmid, label);
    pb_storage_alloc_request_set_purpose(&request, "images");
    pb_storage_alloc_request_set_format(&request, "raw");
    ATL_TRY(compute_vm_read_domain(worker, &domain, err));
    ATL_TRY(describe_saved_guest(worker, domain, &plain, err));
    ATL_TRY(compute_vm_alloc_volume(worker, &request, memory_bytes, &volid, err));
    ATL_TRY(open_volume(worker, volid, O_WRONLY, &fd, &path, err));
    ATL_TRY(compute_vm_write_note(worker, "saving", "1", err));

    compute_memory_header(plain, &header);
    if (!atl_write_all(fd, header.data, header.length))
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", volid, strerror(errno));

    atl_task_log(worker->task, "saving the memory to '%s'", volid);
    settings->state->vmstate = atl_arena_strdup(&worker->arena, volid);
    settings->state->running_nets_host_mtu = compute_domain_net_mtus(domain, &worker->arena);
    settings->vmstate_digest = atl_arena_alloc(&worker->arena, ATL_DIGEST_SIZE);
    atl_digest(plain, strlen(plain), settings->vmstate_digest);
    return write_stream(worker, fd, err);
}

enum atl_code compute_vm_sync_memory(struct compute_vm_task *worker, const char *volid, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    const char *path = NULL;
    ATL_TRY(open_volume(worker, volid, O_WRONLY, &fd, &path, err));
    if (fdatasync(fd) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s", volid, strerror(errno));
    return ATL_OK;
}

/* Memory of an earlier release does not name its processor; the start then warns of missing features. */
static enum atl_code check_saved_processor(struct compute_vm_task *worker, const char *xml,
                                           struct atl_error *err)
{
    const struct compute_processor_domain domain = compute_processor_domain_of(worker);
    const Atoll__Qemu__V1__Processor *saved = compute_processor_from_domain(xml, &worker->arena);
    const char *loss = NULL;
    if (saved != NULL)
        ATL_TRY(compute_processor_compare(&domain, saved, &loss, err));
    if (loss == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, "cpu",
                    "cpu: cannot resume the saved memory, because the processor of this node %s; %s", loss,
                    worker->memory == worker->file.main
                        ? "to boot without the memory, unlock the VM and start it"
                        : "a start boots the VM without the memory");
}

/*
 * Checks the digest of the saved XML first, because libvirt runs that XML as root, and a user can change it
 * by attaching the volume to a guest.
 */
enum atl_code compute_vm_restore_memory(struct compute_vm_task *worker, const struct compute_machine *machine,
                                        struct atl_error *err)
{
    const Atoll__Qemu__V1__File *saved = worker->memory;
    char *xml = atl_arena_alloc(&worker->arena, COMPUTE_MEMORY_HEADER_MAX + 1);
    ATL_CLOSE_AT_EXIT int fd = -1;
    const char *path = NULL;
    char digest[ATL_DIGEST_SIZE];
    ATL_TRY(compute_vm_check_live_support(worker, err));
    ATL_TRY(open_volume(worker, saved->state->vmstate, O_RDONLY, &fd, &path, err));
    if (pread(fd, xml, COMPUTE_MEMORY_HEADER_MAX, COMPUTE_MEMORY_XML_AT) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read '%s': %s", saved->state->vmstate, strerror(errno));

    atl_digest(xml, strlen(xml), digest);
    if (saved->vmstate_digest == NULL || strcmp(digest, saved->vmstate_digest) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the memory in '%s' was changed, or was not saved by Atoll",
                        saved->state->vmstate);

    atl_task_log(worker->task, "restoring the memory from '%s'", saved->state->vmstate);
    struct atl_xml *here = NULL;
    ATL_TRY(atl_xml_read(xml, strlen(xml), &worker->arena, &here, err));
    compute_move_drop_bases(here); /* a linked clone loses its base when it migrates */
    compute_domain_move_firmware(here, machine->ovmf_code);
    compute_move_set_run_dir(here, machine->run_dir, &worker->arena);
    compute_domain_drop_bridges(here, &worker->arena);

    /* A chain may have another highest layer now, and a LUN another number. */
    for (size_t i = 0; i < machine->volume_count; i++) {
        const struct compute_volume *volume = &machine->volumes[i];
        const bool is_lun = volume->network != NULL && strcmp(volume->network->protocol, "iscsi") == 0;
        if (is_lun || strcmp(volume->format, "qcow2") == 0)
            compute_domain_set_source(here, volume, &worker->arena);
    }
    ATL_TRY(
        worker->driver->volumes->restore(worker->hypervisor, path, atl_xml_write(here, &worker->arena), err));

    const enum atl_code code = check_saved_processor(worker, xml, err);
    if (code != ATL_OK) /* the guest is still paused; report the first failure */
        (void)worker->driver->abandon(worker->hypervisor, worker->spec->vmid, NULL);
    return code;
}

/* --- hibernation --- */

static enum atl_code check_hibernation(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    if (!compute_vm_is_active(worker))
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("vm-stopped", "VM %" PRIu32 " not running"),
                        worker->spec->vmid);
    const char *const old[] = {worker->file.main->state->vmstate, NULL};
    worker->file.main->state->vmstate = NULL;
    ATL_TRY(compute_vm_check_live_support(worker, err));
    return compute_vm_note_dropped(worker, old, err);
}

static enum atl_code hibernate(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    const char *label = atl_arena_format(&worker->arena, "suspend-%" PRId64, (int64_t)time(NULL));
    compute_vm_before_stop(worker);
    enum atl_code code = compute_vm_save_memory(worker, label, worker->file.main, err);
    if (code == ATL_OK)
        code = compute_vm_sync_memory(worker, worker->file.main->state->vmstate, err);
    compute_crash_at_step(worker->task, "vm-hibernate-saved");
    return code == ATL_OK ? compute_vm_write_config(worker, err) : code;
}

static enum atl_code settle_hibernation(struct compute_op *op, struct atl_error *err)
{
    struct compute_vm_task *worker = op->worker;
    if (worker->file.main->state->vmstate == NULL)
        return compute_vm_thaw(worker, err);

    enum atl_code code = worker->driver->stop(worker->hypervisor, worker->spec->vmid, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;

    compute_vm_after_stop(worker);
    compute_vm_release_volumes(worker);
    pb_qemu_state_copy_lock(worker->file.main->state, &worker->arena, "suspended");
    return ATL_OK;
}

const struct compute_operation compute_vm_hibernate_operation = {.name = "hibernate",
                                                                 .lock = "suspending",
                                                                 .check = check_hibernation,
                                                                 .work = hibernate,
                                                                 .settle = settle_hibernation,
                                                                 .creates_volumes = true};

enum atl_code compute_vm_task_hibernate(struct atl_task *task, struct atl_error *err)
{
    return compute_vm_run_operation(task, &compute_vm_hibernate_operation, err);
}

enum atl_code compute_vm_discard_memory(struct compute_vm_task *worker, struct atl_error *err)
{
    Atoll__Qemu__V1__File *settings = worker->file.main;
    const char *volid = settings->state->vmstate;
    if (volid != NULL && !compute_guest_free_volumes(&worker->guest, &volid, 1))
        return atl_fail(err, ATL_E_IO, NULL, "cannot remove the saved memory '%s'", volid);
    settings->state->vmstate = settings->state->running_nets_host_mtu = settings->vmstate_digest = NULL;
    if (compute_guest_lock_is(settings->state->lock, "suspended"))
        settings->state->lock = NULL;
    return compute_vm_write_config(worker, err);
}

/*
 * Removes the memory from the file before the guest continues, because its disks would then no longer match
 * it.
 */
enum atl_code compute_vm_wake(struct compute_vm_task *worker, struct atl_error *err)
{
    worker->memory = worker->file.main->state->vmstate != NULL ? worker->file.main : NULL;
    if (!compute_vm_is_active(worker))
        ATL_TRY(compute_vm_start_guest(worker, err));
    ATL_TRY(compute_vm_discard_memory(worker, err));
    return compute_qmp_cancel_and_resume(worker, err);
}
