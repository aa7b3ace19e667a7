/* VM migration: transfers the disks and memory of a running guest. */
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "migration/task_vm_source.h"
#include "task/wait.h"

static const atl_ns poll_period = 20 * ATL_MS;
static const atl_ns quick_poll_period = 3 * ATL_MS; /* while the guest is paused */
static const atl_ns slow_poll_period = 200 * ATL_MS;
static const atl_ns log_period = 2 * ATL_SECOND;

static enum atl_code check_not_stopped(const struct compute_move_source *source, struct atl_error *err)
{
    if (!atl_task_stopped(source->worker.task))
        return ATL_OK;
    return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
}

/* Opens a tunnel socket in the guest's run folder that only QEMU's user can use. */
static enum atl_code open_tunnel(struct compute_move_source *source, const char *channel,
                                 struct compute_move_tunnel **ret_tunnel, char uri[128],
                                 struct atl_error *err)
{
    const struct compute_vm_task *worker = &source->worker;
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    (void)snprintf(uri, 128, "%.80s/qemu/%" PRIu32 "/%s-out.sock", atl_task_run_dir(worker->task),
                   worker->spec->vmid, channel);
    return compute_move_tunnel_out(&source->offer, channel, uri, user != NULL ? user->pw_uid : 0, ret_tunnel,
                                   err);
}

uint64_t compute_move_source_limit(const struct compute_move_source *source)
{
    const Atoll__Qemu__V1__Move *move = source->worker.spec->move;
    const Atoll__Qemu__V1__Config *config = source->worker.file.main->config;
    return compute_move_limit(move->has_limit_kib_s, move->limit_kib_s,
                              config->has_migrate_speed ? config->migrate_speed : 0, move->datacenter);
}

/* --- disks --- */

/* Lowers the limit to the bwlimit of the storage. 0 means no limit. */
static enum atl_code limit_by_storage(struct compute_vm_task *worker, const char *storage,
                                      uint64_t *limit_bytes_s, struct atl_error *err)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    enum atl_code code = compute_guest_check_storage(&worker->guest, storage, NULL, &status, err);
    uint64_t own = code == ATL_OK ? status->migration_bytes_s : 0;
    if (own != 0 && (*limit_bytes_s == 0 || own < *limit_bytes_s))
        *limit_bytes_s = own;
    return code;
}

/*
 * Starts the mirror of a disk. A write-blocking mirror completes a write only when the target has it, so
 * nothing remains to be copied while the guest is paused. From version 8.2, QEMU can switch to that mode
 * after the first copy.
 */
enum atl_code compute_move_start_mirror(struct compute_move_source *source,
                                        const struct compute_move_volume *volume, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const char *name = NULL;
    uint64_t limit = compute_move_source_limit(source);
    ATL_TRY(compute_qmp_find_node(worker, volume->name, &name, err));
    ATL_TRY(limit_by_storage(worker, volume->storage, &limit, err));
    ATL_TRY(limit_by_storage(worker, volume->to_storage, &limit, err));

    /* The job stays listed after its end, so that its error can be read. An earlier attempt may have left
     * one. */
    const char *job = atl_arena_format(&worker->arena, "move-%s", volume->name);
    compute_qmp_dismiss_job(worker, job);
    return compute_qmp_run(
        worker, "blockdev-mirror",
        COMPUTE_JSON({"job-id", .text = job}, {"device", .text = name},
                     {"target", .text = compute_qmp_remote_node(worker, volume->name)},
                     {"auto-dismiss", .json = json_object_new_boolean(false)},
                     {"sync", .text = compute_move_has_copy(volume) ? "none" : "full"},
                     {"copy-mode", .text = source->qemu.mirrors_block_late ? "background" : "write-blocking"},
                     {"speed", .json = json_object_new_uint64(limit)}),
        err);
}

static enum atl_code poll_mirrors(struct compute_move_source *source, bool *ret_ready, uint64_t *ret_done,
                                  uint64_t *ret_total, struct atl_error *err)
{
    *ret_ready = true;
    *ret_done = *ret_total = 0;
    for (size_t i = 0; i < source->input.volume_count; i++) {
        char name[40];
        struct compute_qmp_job job = {0};
        if (source->input.volumes[i].move != COMPUTE_MOVE_MIRROR)
            continue;
        (void)snprintf(name, sizeof name, "move-%.24s", source->input.volumes[i].name);
        ATL_TRY(compute_qmp_read_job(&source->worker, name, &job, err));
        if (job.error[0] != '\0')
            return atl_fail(err, ATL_E_IO, source->input.volumes[i].name, "%s: %s",
                            source->input.volumes[i].name, job.error);
        *ret_ready = *ret_ready && job.ready && (!source->awaits_blocking || job.is_synced);
        *ret_done += job.done;
        *ret_total += job.total;
    }
    return ATL_OK;
}

static bool any_mirror(const struct compute_move_source *source)
{
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move == COMPUTE_MOVE_MIRROR)
            return true;
    return false;
}

static double mib(uint64_t bytes)
{
    return (double)bytes / 1048576.0;
}

static enum atl_code start_mirrors(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    char socket[128];
    ATL_TRY(open_tunnel(source, "nbd", &source->nbd, socket, err));
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move == COMPUTE_MOVE_MIRROR)
            ATL_TRY(compute_qmp_open_remote(worker, source->input.volumes[i].name, socket, err));

    ATL_TRY(compute_move_mirror_copies(source, err));
    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move == COMPUTE_MOVE_MIRROR &&
            !compute_move_has_copy(&source->input.volumes[i]))
            ATL_TRY(compute_move_start_mirror(source, &source->input.volumes[i], err));
    return ATL_OK;
}

static enum atl_code wait_for_mirrors(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    atl_ns logged_at = atl_clock_monotonic();
    for (bool ready = false; !ready;) {
        uint64_t done = 0;
        uint64_t total = 0;
        ATL_TRY(poll_mirrors(source, &ready, &done, &total, err));
        ATL_TRY(check_not_stopped(source, err));
        atl_task_progress(worker->task, total > 0 ? 0.7 * (double)done / (double)total : 0,
                          "disks: %.0f of %.0f MiB", mib(done), mib(total));
        if (ready || atl_clock_monotonic() - logged_at > log_period)
            atl_task_log(worker->task, "disks: %.0f of %.0f MiB", mib(done), mib(total));
        if (ready || atl_clock_monotonic() - logged_at > log_period)
            logged_at = atl_clock_monotonic();
        if (!ready)
            atl_task_pause(source->worker.task, poll_period);
    }
    return ATL_OK;
}

static enum atl_code switch_to_blocking(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    for (size_t i = 0; i < source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i];
        if (volume->move != COMPUTE_MOVE_MIRROR)
            continue;
        const char *job = atl_arena_format(&worker->arena, "move-%s", volume->name);
        ATL_TRY(compute_qmp_run(worker, "block-job-change",
                                COMPUTE_JSON({"id", .text = job}, {"type", .text = "mirror"},
                                             {"copy-mode", .text = "write-blocking"}),
                                err));
    }

    source->awaits_blocking = true;
    return wait_for_mirrors(source, err);
}

/* Mirrors the disks, and returns when they are in sync and each new write waits for the target. */
static enum atl_code mirror_disks(struct compute_move_source *source, struct atl_error *err)
{
    ATL_TRY(start_mirrors(source, err));
    ATL_TRY(wait_for_mirrors(source, err));
    if (source->qemu.mirrors_block_late)
        ATL_TRY(switch_to_blocking(source, err));
    atl_task_log(source->worker.task, "disks: in sync; each write now waits for the target");
    return ATL_OK;
}

/* Waits until the last writes of the drive have reached the target. Errors: ATL_E_IO a write failed. */
static enum atl_code wait_for_mirror_end(struct compute_move_source *source, const char *drive,
                                         struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const char *name = atl_arena_format(&worker->arena, "move-%s", drive);
    struct compute_qmp_job job = {0};
    ATL_TRY(compute_qmp_read_job(worker, name, &job, err));

    while (!job.concluded) {
        atl_task_pause(source->worker.task, quick_poll_period);
        ATL_TRY(check_not_stopped(source, err));
        ATL_TRY(compute_qmp_read_job(worker, name, &job, err));
    }
    if (job.error[0] != '\0')
        return atl_fail(err, ATL_E_IO, drive, "%s: %s", drive, job.error);

    compute_qmp_dismiss_job(worker, name);
    atl_task_log(worker->task, "%s: all writes have reached the target", drive);
    return ATL_OK;
}

/* Completes the mirror jobs. The guest is paused, so the disks no longer change. */
static enum atl_code end_mirrors(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    bool ready = false;
    uint64_t done = 0;
    uint64_t total = 0;
    ATL_TRY(poll_mirrors(source, &ready, &done, &total, err)); /* reports a job that has failed */

    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move == COMPUTE_MOVE_MIRROR)
            ATL_TRY(compute_qmp_run(
                worker, "block-job-cancel",
                COMPUTE_JSON({"device", .text = atl_arena_format(&worker->arena, "move-%s",
                                                                 source->input.volumes[i].name)}),
                err));

    for (size_t i = 0; i < source->input.volume_count; i++)
        if (source->input.volumes[i].move == COMPUTE_MOVE_MIRROR)
            ATL_TRY(wait_for_mirror_end(source, source->input.volumes[i].name, err));
    return ATL_OK;
}

/* --- memory --- */

static uint32_t downtime_of(const struct compute_move_source *source)
{
    const Atoll__Qemu__V1__Config *config = source->worker.file.main->config;
    double seconds =
        config->has_migrate_downtime && config->migrate_downtime > 0 ? config->migrate_downtime : 0.1;
    return seconds < 2000 ? (uint32_t)(seconds * 1000.0) : 2000000;
}

static enum atl_code set_parameter(struct compute_move_source *source, const char *name, uint64_t value,
                                   struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    return compute_qmp_run(worker, "migrate-set-parameters",
                           COMPUTE_JSON({name, .json = json_object_new_uint64(value)}), err);
}

enum atl_code compute_move_source_configure(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const uint64_t limit = compute_move_source_limit(source);

    /* Mirrors must end after the guest's last write and before its final state. */
    ATL_TRY(compute_qmp_set_capability(worker, "pause-before-switchover", any_mirror(source), err));

    /* The bitmaps stay off until the target has agreed to take them. */
    ATL_TRY(compute_qmp_set_capability(worker, "dirty-bitmaps", false, err));

    /* QEMU slows a guest down that changes its memory faster than the link carries it */
    ATL_TRY(compute_qmp_set_capability(worker, "auto-converge", true, err));
    ATL_TRY(set_parameter(source, "max-bandwidth", limit > 0 ? limit : UINT64_C(1) << 40, err));
    return set_parameter(source, "downtime-limit", downtime_of(source), err);
}

static enum atl_code enable_bitmaps(struct compute_move_source *source, struct atl_error *err)
{
    ATL_TRY(compute_move_map_bitmaps(&source->worker, source->prepare, err));
    return compute_qmp_set_capability(&source->worker, "dirty-bitmaps", true, err);
}

/* Pauses an emulated guest for the whole copy of its memory, if this QEMU could lose its writes meanwhile. */
static enum atl_code pause_if_emulated(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    const struct compute_machine machine = {.accel = source->input.source.accel};
    const bool uses_kvm =
        source->cpu != NULL ? source->cpu->uses_kvm : compute_uses_kvm(worker->file.main->config, &machine);
    if (!source->was_running || uses_kvm || source->qemu.emulation_moves_live)
        return ATL_OK;
    atl_task_log(worker->task, "pausing the guest, because this QEMU can lose the writes of an emulated "
                               "guest while it copies the memory");
    source->stopped_at = atl_clock_monotonic();
    source->is_held = true;
    return worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
}

static enum atl_code start_memory(struct compute_move_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    char socket[128];
    ATL_TRY(open_tunnel(source, "ram", &source->ram, socket, err));
    if (source->ready->takes_bitmaps)
        ATL_TRY(enable_bitmaps(source, err));
    ATL_TRY(pause_if_emulated(source, err));
    return compute_qmp_run(worker, "migrate",
                           COMPUTE_JSON({"uri", .text = atl_arena_format(&worker->arena, "unix:%s", socket)}),
                           err);
}

/* Raises the downtime limit if the guest dirties memory faster than the link can carry it. */
static enum atl_code adapt_downtime(struct compute_move_source *source,
                                    const struct compute_qmp_migration *state, uint32_t *downtime_ms,
                                    struct atl_error *err)
{
    uint32_t desired_ms = compute_move_downtime(downtime_of(source), state->rounds);
    if (desired_ms == *downtime_ms)
        return ATL_OK;
    *downtime_ms = desired_ms;
    atl_task_log(source->worker.task, "raising the downtime limit to %" PRIu32 " ms", desired_ms);
    return set_parameter(source, "downtime-limit", desired_ms, err);
}

static bool has_status(const struct compute_qmp_migration *state, const char *status)
{
    return strcmp(state->status, status) == 0;
}

static void report_progress(struct compute_move_source *source, const struct compute_qmp_migration *state,
                            bool line)
{
    struct atl_task *task = source->worker.task;
    double base = any_mirror(source) ? 0.7 : 0;
    double done = state->total > 0 ? 1 - (double)state->remaining / (double)state->total : 0;
    if (!has_status(state, "completed")) /* the guest is paused, and the write may take milliseconds */
        atl_task_progress(task, base + (0.99 - base) * done, "memory: %.0f MiB sent, %.0f of %.0f MiB remain",
                          mib(state->transferred), mib(state->remaining), mib(state->total));
    if (line)
        atl_task_log(task, "memory: %.0f MiB sent, %.1f MiB/s, %.0f of %.0f MiB remain",
                     mib(state->transferred), mib(state->bytes_s), mib(state->remaining), mib(state->total));
}

/* Reacts to the migration status. *ret_done: everything has been sent. */
static enum atl_code handle_state(struct compute_move_source *source,
                                  const struct compute_qmp_migration *state, uint32_t *downtime_ms,
                                  bool *ret_done, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    bool still =
        has_status(state, "pre-switchover") || has_status(state, "device") || has_status(state, "completed");
    if (still && source->stopped_at == 0)
        source->stopped_at = atl_clock_monotonic();
    if (has_status(state, "failed") || has_status(state, "cancelled") || has_status(state, "none"))
        return atl_fail(err, ATL_E_IO, NULL, "the migration of the memory %s: %s",
                        has_status(state, "cancelled") ? "was cancelled" : "failed",
                        state->error[0] != '\0' ? state->error : "QEMU gives no reason");
    if (has_status(state, "completed")) {
        *ret_done = true;
        if (state->downtime_ms > 0 && source->was_running && !source->is_held)
            source->stopped_at = atl_clock_monotonic() - (atl_ns)state->downtime_ms * ATL_MS;
        return ATL_OK;
    }
    if (has_status(state, "pre-switchover")) {
        ATL_TRY(end_mirrors(source, err));
        return compute_qmp_run(worker, "migrate-continue", COMPUTE_JSON({"state", .text = "pre-switchover"}),
                               err);
    }
    return has_status(state, "active") ? adapt_downtime(source, state, downtime_ms, err) : ATL_OK;
}

enum atl_code compute_move_source_transfer(struct compute_move_source *source, struct atl_error *err)
{
    uint32_t downtime_ms = downtime_of(source);
    atl_ns logged_at = 0;

    /*
     * Poll slowly if possible, because a query slows QEMU down. The end of its connection signals the end of
     * the migration, but not the pause before the switchover, which mirrors need.
     */
    const atl_ns period = any_mirror(source) ? poll_period : slow_poll_period;
    ATL_TRY(compute_qmp_read_traits(&source->worker, &source->qemu, err));
    if (any_mirror(source))
        ATL_TRY(mirror_disks(source, err));
    ATL_TRY(start_memory(source, err));
    compute_crash_at_step(source->worker.task, "vm-source-sending");
    for (bool done = false; !done;) {
        struct compute_qmp_migration state = {0};
        compute_move_tunnel_wait_close(source->ram, period);
        ATL_TRY(compute_qmp_read_migration(&source->worker, &state, err));
        ATL_TRY(handle_state(source, &state, &downtime_ms, &done, err));
        if (!done)
            ATL_TRY(check_not_stopped(source, err));
        bool line = done || atl_clock_monotonic() - logged_at > log_period;
        logged_at = line ? atl_clock_monotonic() : logged_at;
        report_progress(source, &state, line);
    }
    return ATL_OK;
}
