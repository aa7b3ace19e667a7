/* VM migration: brings the target's copies of the disks up to date from dirty bitmaps. */
#include <string.h>

#include "core/replica/plan.h"
#include "migration/task_vm_source.h"
#include "task/wait.h"
#include "vm/bitmaps.h"

#define STREAM_BITMAP "atoll-move"

constexpr int PASSES_MAX = 4;
constexpr int SMALL_PASS_BYTES = 32 << 20;

static const atl_ns poll_period = 5 * ATL_MS;

bool compute_move_has_copy(const struct compute_move_volume *volume)
{
    return volume->move == COMPUTE_MOVE_MIRROR && (volume->generation != NULL || volume->by_stream);
}

static bool is_tracked(const struct compute_move_volume *volume)
{
    return volume->move == COMPUTE_MOVE_MIRROR && volume->by_stream;
}

void compute_move_forget_changes(struct compute_move_source *source)
{
    for (size_t i = 0; i < source->input.volume_count; i++) {
        const char *node = NULL;
        if (is_tracked(&source->input.volumes[i]) &&
            compute_qmp_find_node(&source->worker, source->input.volumes[i].name, &node, NULL) == ATL_OK)
            (void)compute_vm_remove_bitmap(&source->worker, node, STREAM_BITMAP,
                                           NULL); /* it may be missing */
    }
}

enum atl_code compute_move_track_changes(struct compute_move_source *source, struct atl_error *err)
{
    compute_move_forget_changes(source);
    for (size_t i = 0; i < source->input.volume_count; i++) {
        const char *node = NULL;
        if (!is_tracked(&source->input.volumes[i]))
            continue;
        ATL_TRY(compute_qmp_find_node(&source->worker, source->input.volumes[i].name, &node, err));
        ATL_TRY(compute_qmp_run(&source->worker, "block-dirty-bitmap-add",
                                COMPUTE_JSON({"node", .text = node}, {"name", .text = STREAM_BITMAP}), err));
    }
    return ATL_OK;
}

/* --- one job for one disk --- */

static const char *job_of(struct compute_vm_task *worker, const struct compute_move_volume *volume)
{
    return atl_arena_format(&worker->arena, "move-changes-%s", volume->name);
}

/*
 * Starts a job that sends the blocks in the disk's dirty bitmap. It never clears the bitmap of a replica,
 * which is needed again if the migration fails.
 */
static enum atl_code start_job(struct compute_vm_task *worker, const struct compute_move_volume *volume,
                               struct atl_error *err)
{
    const char *node = NULL;
    ATL_TRY(compute_qmp_find_node(worker, volume->name, &node, err));
    compute_qmp_dismiss_job(worker, job_of(worker, volume));
    const char *bitmap =
        volume->by_stream ? STREAM_BITMAP
                          : atl_arena_format(&worker->arena, COMPUTE_REPLICA_BITMAP "%s", volume->generation);
    return compute_qmp_run(worker, "blockdev-backup",
                           COMPUTE_JSON({"job-id", .text = job_of(worker, volume)}, {"device", .text = node},
                                        {"target", .text = compute_qmp_remote_node(worker, volume->name)},
                                        {"auto-finalize", .json = json_object_new_boolean(false)},
                                        {"auto-dismiss", .json = json_object_new_boolean(false)},
                                        {"sync", .text = "bitmap"},
                                        {"bitmap-mode", .text = volume->by_stream ? "on-success" : "never"},
                                        {"bitmap", .text = bitmap}),
                           err);
}

/* Waits until the job has copied its blocks, or with `ends` until it has ended. */
static enum atl_code wait_for_job(struct compute_vm_task *worker, const struct compute_move_volume *volume,
                                  bool ends, struct atl_error *err)
{
    const char *name = job_of(worker, volume);
    for (struct compute_qmp_job job = {0};; atl_task_pause(worker->task, poll_period)) {
        if (atl_task_stopped(worker->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        enum atl_code code = compute_qmp_read_job(worker, name, &job, err);
        if (code == ATL_OK && job.error[0] != '\0')
            return atl_fail(err, ATL_E_IO, volume->name, "%s: %s", volume->name, job.error);
        if (code == ATL_OK && job.pending && ends)
            code = compute_qmp_run(worker, "job-finalize", COMPUTE_JSON({"id", .text = name}), err);
        if (job.concluded)
            compute_qmp_dismiss_job(worker, name);
        if (code != ATL_OK || job.concluded || (job.pending && !ends))
            return code;
    }
}

/* Pauses or resumes a guest that was running. After an error, the rollback resumes it. */
static enum atl_code set_paused(struct compute_move_source *source, bool is_paused, struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    if (!source->was_running)
        return ATL_OK;
    return (is_paused ? worker->driver->suspend : worker->driver->resume)(worker->hypervisor,
                                                                          worker->spec->vmid, err);
}

/* --- while the guest runs --- */

static uint64_t count_changes(struct compute_vm_task *worker, const struct compute_move_volume *volume)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    const char *name = NULL;
    if (compute_qmp_find_node(worker, volume->name, &name, NULL) != ATL_OK ||
        compute_qmp_list_nodes(worker, &nodes, NULL) != ATL_OK)
        return 0; /* the last job reports the error */

    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        struct json_object *node = json_object_array_get_idx(nodes, i);
        struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
        for (size_t k = 0;
             strcmp(compute_json_text(node, "node-name"), name) == 0 && k < compute_json_count(bitmaps); k++)
            if (strcmp(compute_json_text(json_object_array_get_idx(bitmaps, k), "name"), STREAM_BITMAP) == 0)
                return compute_json_number(json_object_array_get_idx(bitmaps, k), "count");
    }
    return 0;
}

/*
 * Sends the changes of a disk once. It pauses the guest while the job starts and ends, because QEMU 7.2 can
 * crash if the block graph changes while an iothread writes.
 */
static enum atl_code run_pass(struct compute_move_source *source, const struct compute_move_volume *volume,
                              struct atl_error *err)
{
    struct compute_vm_task *worker = &source->worker;
    ATL_TRY(set_paused(source, true, err));
    ATL_TRY(start_job(worker, volume, err));
    ATL_TRY(set_paused(source, false, err));
    ATL_TRY(wait_for_job(worker, volume, false, err));
    ATL_TRY(set_paused(source, true, err));
    ATL_TRY(wait_for_job(worker, volume, true, err));
    return set_paused(source, false, err);
}

/*
 * Sends changes while the guest runs, until few remain or PASSES_MAX is reached. A stream may take hours, and
 * the guest is paused for the changes that remain.
 */
static enum atl_code catch_up(struct compute_move_source *source, struct atl_error *err)
{
    for (size_t i = 0; i < PASSES_MAX * source->input.volume_count; i++) {
        const struct compute_move_volume *volume = &source->input.volumes[i % source->input.volume_count];
        const uint64_t bytes = is_tracked(volume) ? count_changes(&source->worker, volume) : 0;
        if (bytes <= SMALL_PASS_BYTES)
            continue;
        atl_task_log(source->worker.task, "%s: sending %" PRIu64 " MiB of changes", volume->name,
                     bytes >> 20);
        ATL_TRY(run_pass(source, volume, err));
    }
    return ATL_OK;
}

/* --- the last changes --- */

static enum atl_code switch_to_mirror(struct compute_move_source *source,
                                      const struct compute_move_volume *volume, struct atl_error *err)
{
    ATL_TRY(start_job(&source->worker, volume, err));
    ATL_TRY(wait_for_job(&source->worker, volume, true, err));
    return compute_move_start_mirror(source, volume, err);
}

/*
 * Pauses the guest while it sends the last changes and starts the mirrors. QEMU cannot start a mirror from a
 * bitmap, so the guest must not write between the two steps.
 */
enum atl_code compute_move_mirror_copies(struct compute_move_source *source, struct atl_error *err)
{
    const struct compute_move_volume *volumes = source->input.volumes;
    size_t first = 0;
    while (first < source->input.volume_count && !compute_move_has_copy(&volumes[first]))
        first++;
    ATL_TRY(catch_up(source, err));
    if (first == source->input.volume_count)
        return ATL_OK;

    const atl_ns began = atl_clock_monotonic();
    ATL_TRY(set_paused(source, true, err));
    for (size_t i = first; i < source->input.volume_count; i++)
        if (compute_move_has_copy(&volumes[i]))
            ATL_TRY(switch_to_mirror(source, &volumes[i], err));

    ATL_TRY(set_paused(source, false, err));
    if (source->was_running)
        atl_task_log(source->worker.task, "the last changes to the disks held the guest for %" PRId64 " ms",
                     (atl_clock_monotonic() - began) / ATL_MS);
    return ATL_OK;
}
