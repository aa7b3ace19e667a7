/*
 * Replication: copies the changed blocks of all disks, as of one instant, into local images.
 *
 * QEMU's backup jobs do the copying. They need neither its NBD server nor a job of libvirt. The bitmap of the
 * old generation keeps recording, so it stays valid until the record names the new one.
 */
#include <pwd.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/vm/backup.h"
#include "core/vm/disks.h"
#include "guest/crash.h"
#include "io/confine.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "replica/replica.h"
#include "task/wait.h"
#include "tool/qemu_img.h"
#include "vm/bitmaps.h"
#include "vm/qmp.h"

#define JOB_PREFIX   "replica-job-"
#define IMAGE_PREFIX "replica-out-"

/* It records the writes during a comparison. The next run removes it as obsolete. */
#define COMPARING COMPUTE_REPLICA_BITMAP "comparing"

static const atl_ns poll_period = 25 * ATL_MS;
static const atl_ns end_within = 60 * ATL_SECOND;

struct capture {
    struct compute_vm_task *worker;
    struct compute_replica_sync *sync;      /* NULL for a clean-up */
    struct compute_replica_server *servers; /* one for each disk, or NULL */
    int lock;
    enum compute_replica_phase phase;
    bool running;
    bool has_iothread; /* QEMU 7.2 can crash if the block graph changes while an iothread writes */
};

static void capture_done(struct capture *capture)
{
    for (size_t i = 0; capture->servers != NULL && i < capture->sync->disk_count; i++)
        atl_process_free(capture->servers[i].process);
    compute_qmp_close_daemon(capture->worker);
    atl_close_ptr(&capture->lock);
}
#define CAPTURE_AT_EXIT ATL_CLEANUP(capture_done)

static const char *quote(struct capture *capture, const char *text)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_json_string(&out, text, strlen(text));
    return atl_arena_strdup(&capture->worker->arena, out.data);
}

/* --- pausing --- */

static enum atl_code set_phase(struct capture *capture, enum compute_replica_phase phase,
                               struct atl_error *err)
{
    capture->phase = phase;
    return compute_replica_write_phase(capture->lock, phase, err);
}

static enum atl_code pause_guest(struct capture *capture, struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state != COMPUTE_RUNNING)
        return ATL_OK;
    ATL_TRY(set_phase(capture, COMPUTE_REPLICA_PAUSED, err));
    return worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
}

static enum atl_code resume_guest(struct capture *capture, struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    enum compute_state state = COMPUTE_STOPPED;
    if (capture->phase != COMPUTE_REPLICA_PAUSED)
        return ATL_OK;
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state == COMPUTE_PAUSED)
        ATL_TRY(worker->driver->resume(worker->hypervisor, worker->spec->vmid, err));
    return set_phase(capture, COMPUTE_REPLICA_COPYING, err);
}

/* --- the jobs --- */

struct jobs {
    size_t count;
    size_t copying;
    char error[192];
};

/* verb: what to do with the jobs that have not concluded, or NULL. It also dismisses the others. */
static enum atl_code visit_jobs(struct capture *capture, const char *verb, struct jobs *jobs,
                                struct atl_error *err)
{
    struct json_object *list = NULL;
    enum atl_code code = compute_qmp_query(capture->worker, "query-block-jobs", NULL, &list, err);
    jobs->count = jobs->copying = 0;
    for (size_t i = 0; i < compute_json_count(list); i++) {
        struct json_object *job = json_object_array_get_idx(list, i);
        bool concluded = strcmp(compute_json_text(job, "status"), "concluded") == 0;
        if (!atl_text_begins(compute_json_text(job, "device"), JOB_PREFIX))
            continue;
        jobs->count++;
        jobs->copying += !concluded && strcmp(compute_json_text(job, "status"), "pending") != 0;
        if (compute_json_text(job, "error")[0] != '\0')
            (void)atl_copy(jobs->error, sizeof jobs->error, compute_json_text(job, "error"));
        if (verb != NULL) /* this fails if the job has just changed its state; the caller repeats it */
            (void)compute_qmp_run(capture->worker, concluded ? "job-dismiss" : verb,
                                  COMPUTE_JSON({"id", .text = compute_json_text(job, "device")}), NULL);
    }
    json_object_put(list);
    return code;
}

static enum atl_code fail_job(const struct jobs *jobs, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot copy the changed blocks: %s", jobs->error);
}

static enum atl_code wait_for_jobs(struct capture *capture, size_t expected, struct atl_error *err)
{
    for (struct jobs jobs = {0};; atl_task_pause(capture->worker->task, poll_period)) {
        ATL_TRY(compute_replica_check_copy(capture->sync, err));
        ATL_TRY(visit_jobs(capture, NULL, &jobs, err));
        if (jobs.count != expected)
            return atl_fail(err, ATL_E_ABSENT, NULL, "the guest has restarted");
        if (jobs.error[0] != '\0')
            return fail_job(&jobs, err);
        if (jobs.copying == 0)
            return ATL_OK;
    }
}

static enum atl_code close_images(struct capture *capture, struct atl_error *err)
{
    struct json_object *list = NULL;
    enum atl_code code = compute_qmp_list_nodes(capture->worker, &list, err);
    for (size_t i = 0; code == ATL_OK && i < compute_json_count(list); i++) {
        const char *name = compute_json_text(json_object_array_get_idx(list, i), "node-name");
        if (atl_text_begins(name, IMAGE_PREFIX))
            code = compute_qmp_run(capture->worker, "blockdev-del", COMPUTE_JSON({"node-name", .text = name}),
                                   err);
    }
    json_object_put(list);
    return code;
}

/* Removes everything that a capture has added to QEMU, except its bitmaps. */
static enum atl_code end_jobs(struct capture *capture, bool completed, struct atl_error *err)
{
    const atl_ns end = atl_clock_monotonic() + end_within;
    struct jobs jobs = {.count = 1};
    enum atl_code code = capture->running && capture->has_iothread ? pause_guest(capture, err) : ATL_OK;
    while (code == ATL_OK && jobs.count > 0) {
        code = visit_jobs(capture, completed ? "job-finalize" : "job-cancel", &jobs, err);
        if (code == ATL_OK && atl_clock_monotonic() > end)
            code = atl_fail(err, ATL_E_DEADLINE, NULL, "QEMU does not end the copy of the disks");
    }
    if (code == ATL_OK)
        code = close_images(capture, err);
    enum atl_code resumed = resume_guest(capture, code == ATL_OK ? err : NULL);
    if (code != ATL_OK || resumed != ATL_OK)
        return code != ATL_OK ? code : resumed;
    ATL_TRY(set_phase(capture, COMPUTE_REPLICA_IDLE, err));
    return completed && jobs.error[0] != '\0' ? fail_job(&jobs, err) : ATL_OK;
}

/* --- opening --- */

/* Such a capture has no jobs. */
static bool has_only_streams(const struct compute_replica_sync *sync)
{
    for (size_t i = 0; i < sync->disk_count; i++)
        if (!sync->disks[i].has_streams)
            return false;
    return true;
}

static enum atl_code lock_capture(struct capture *capture, struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    enum compute_state state = COMPUTE_STOPPED;
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; i < count; i++)
        capture->has_iothread = capture->has_iothread || drives[i].drive->iothread;
    ATL_TRY(compute_replica_lock(&worker->guest, COMPUTE_REPLICA_CAPTURE_LOCK, 0, &capture->lock, err));
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    capture->has_iothread =
        capture->has_iothread && (capture->sync == NULL || !has_only_streams(capture->sync));
    capture->running = state != COMPUTE_STOPPED && worker->driver->qmp != NULL;
    capture->phase = compute_replica_read_phase(capture->lock);
    if (!capture->running)
        return set_phase(capture, COMPUTE_REPLICA_IDLE, err);
    return capture->phase != COMPUTE_REPLICA_IDLE ? end_jobs(capture, false, err) : ATL_OK;
}

static enum atl_code open_image(struct capture *capture, const char *node, const char *format,
                                const char *path, bool has_base, struct atl_error *err)
{
    ATL_TRY(compute_qmp_grant(capture->worker,
                              has_base ? atl_confine_option(format, true) : ATL_CONFINE_WRITE, path, err));
    /* A staged image need not survive a crash. */
    bool is_staged = atl_text_begins(node, IMAGE_PREFIX);
    struct stat about;
    const bool is_block = stat(path, &about) == 0 && S_ISBLK(about.st_mode); /* its source shows no holes */
    struct json_object *image = COMPUTE_JSON(
        {"driver", .text = format}, {"node-name", .text = node},
        {"detect-zeroes", .text = is_staged && is_block ? "on" : NULL},
        {"cache", .json = COMPUTE_JSON({"no-flush", .json = json_object_new_boolean(is_staged)})},
        {"file", .json = COMPUTE_JSON({"driver", .text = is_block ? "host_device" : "file"},
                                      {"filename", .text = path})});
    if (strcmp(format, "qcow2") == 0 && !has_base)
        (void)json_object_object_add(image, "backing", NULL);
    return compute_qmp_run(capture->worker, "blockdev-add", image, err);
}

/* A job needs a target of the disk's size. */
static enum atl_code connect_image(struct capture *capture, const char *node, size_t index,
                                   struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    const struct compute_replica_disk *disk = &capture->sync->disks[index];
    ATL_CLOSE_AT_EXIT int fd = -1;
    ATL_TRY(compute_replica_start_server(worker, disk->image, &capture->servers[index], &fd, err));
    ATL_TRY(compute_qmp_pass_fd(worker, "getfd", COMPUTE_JSON({"fdname", .text = node}), fd, err));
    struct json_object *server = COMPUTE_JSON({"type", .text = "fd"}, {"str", .text = node});
    struct json_object *image =
        COMPUTE_JSON({"driver", .text = "raw"}, {"node-name", .text = node},
                     {"size", .json = json_object_new_uint64(disk->node_bytes)},
                     {"file", .json = COMPUTE_JSON({"driver", .text = "nbd"}, {"server", .json = server})});
    return compute_qmp_run(worker, "blockdev-add", image, err);
}

static bool is_reliable(struct json_object *bitmap)
{
    return compute_json_flag(bitmap, "recording") && !compute_json_flag(bitmap, "inconsistent");
}

/* A running guest takes its bitmaps along with its memory; see migration/vm_bitmaps.c. */
static void list_carried(struct capture *capture, struct compute_replica_disk *disk,
                         struct json_object *bitmaps)
{
    struct atl_arena *arena = &capture->worker->arena;
    const char **names = atl_arena_array(arena, const char *, compute_json_count(bitmaps) + 1);
    size_t count = 0;
    for (size_t i = 0;
         capture->sync->selected != NULL && !capture->running && i < compute_json_count(bitmaps); i++) {
        struct json_object *bitmap = json_object_array_get_idx(bitmaps, i);
        if (compute_bitmap_is_backup(compute_json_text(bitmap, "name")) && is_reliable(bitmap))
            names[count++] = atl_arena_strdup(arena, compute_json_text(bitmap, "name"));
    }
    disk->carried = count > 0 ? names : NULL;
}

static enum atl_code read_bitmaps(struct capture *capture, struct compute_replica_disk *disk,
                                  struct json_object *bitmaps, struct atl_error *err)
{
    struct atl_arena *arena = &capture->worker->arena;
    const char *generation = disk->known != NULL ? disk->known->generation : NULL;
    const char *wanted = atl_arena_format(arena, COMPUTE_REPLICA_BITMAP "%s", generation ? generation : "");
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < compute_json_count(bitmaps); i++) {
        struct json_object *bitmap = json_object_array_get_idx(bitmaps, i);
        const char *name = compute_json_text(bitmap, "name");
        if (compute_replica_bitmap_is_obsolete(name, capture->sync->record.data, disk->volid)) {
            code = compute_vm_remove_bitmap(capture->worker, disk->node, name, err);
        } else if (strcmp(name, wanted) == 0) {
            disk->has_bitmap = is_reliable(bitmap);
            disk->dirty_bytes = compute_json_number(bitmap, "count");
        }
    }
    list_carried(capture, disk, bitmaps);
    return code;
}

/* QEMU describes a linked clone in JSON, if libvirt has named its base. The base's node lacks this path. */
static bool has_path(struct capture *capture, struct json_object *node, const char *path)
{
    const char *file = compute_json_text(node, "file");
    return strcmp(file, path) == 0 ||
           (atl_text_begins(file, "json:") && strstr(file, quote(capture, path)) != NULL);
}

/* Returns the node of the guest's device, or NULL if the guest is stopped or a filter lies on the image. */
static struct json_object *find_device_node(struct capture *capture, const char *path,
                                            struct json_object *devices)
{
    for (size_t i = 0; i < compute_json_count(devices); i++) {
        struct json_object *node = json_object_object_get(json_object_array_get_idx(devices, i), "inserted");
        if (compute_block_role_of(compute_json_text(node, "drv")) == COMPUTE_BLOCK_IMAGE &&
            has_path(capture, node, path))
            return node;
    }
    return NULL;
}

/* Returns the node of the image's format. A raw image may have only the node of its file. */
static struct json_object *find_image_node(struct capture *capture, const struct compute_replica_disk *disk,
                                           struct json_object *nodes)
{
    struct json_object *file = NULL;
    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        struct json_object *node = json_object_array_get_idx(nodes, i);
        const char *driver = compute_json_text(node, "drv");
        if (compute_block_role_of(driver) != COMPUTE_BLOCK_IMAGE || !has_path(capture, node, disk->path))
            continue;
        if (strcmp(driver, disk->format) == 0)
            return node;
        file = node;
    }
    return strcmp(disk->format, "raw") == 0 ? file : NULL;
}

static enum atl_code find_node(struct capture *capture, struct compute_replica_disk *disk,
                               struct json_object *devices, struct json_object *nodes, struct atl_error *err)
{
    struct json_object *node = find_device_node(capture, disk->path, devices);
    if (node == NULL)
        node = find_image_node(capture, disk, nodes);
    if (node == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "%s: QEMU has not opened '%s'", disk->name, disk->volid);
    disk->node = atl_arena_strdup(&capture->worker->arena, compute_json_text(node, "node-name"));
    disk->node_bytes = compute_json_number(compute_json_member(node, "image"), "virtual-size");
    return read_bitmaps(capture, disk, json_object_object_get(node, "dirty-bitmaps"), err);
}

static enum atl_code open_disk(struct capture *capture, size_t index, struct atl_error *err)
{
    struct compute_replica_disk *disk = &capture->sync->disks[index];
    if (disk->has_streams)
        return ATL_OK;
    if (!disk->is_device && (!capture->running || disk->writer == COMPUTE_REPLICA_NOBODY))
        disk->stamp = compute_replica_stamp(capture->sync->guest, disk->path);
    if (capture->running || disk->writer != COMPUTE_REPLICA_QEMU)
        return ATL_OK;
    return open_image(capture, atl_arena_format(&capture->worker->arena, "disk-%zu", index), disk->format,
                      disk->path, compute_volume_is_linked(disk->volid), err);
}

/* Finds the node and the bitmap of each disk, and removes obsolete bitmaps. */
static enum atl_code open_disks(struct capture *capture, struct atl_error *err)
{
    struct compute_replica_sync *sync = capture->sync;
    struct json_object *devices = NULL;
    struct json_object *nodes = NULL;
    enum atl_code code = lock_capture(capture, err);
    if (code == ATL_OK && !capture->running)
        code = compute_qmp_open_daemon(capture->worker, err);
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++)
        code = open_disk(capture, i, err);
    if (code == ATL_OK && capture->running)
        code = compute_qmp_query(capture->worker, "query-block", NULL, &devices, err);
    if (code == ATL_OK)
        code = compute_qmp_list_nodes(capture->worker, &nodes, err);
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++)
        if (sync->disks[i].writer == COMPUTE_REPLICA_QEMU &&
            (capture->running || !sync->disks[i].has_streams))
            code = find_node(capture, &sync->disks[i], devices, nodes, err);
    json_object_put(devices);
    json_object_put(nodes);
    return code;
}

/* --- copying --- */

static bool has_job(const struct compute_replica_disk *disk)
{
    return disk->image != NULL && disk->writer == COMPUTE_REPLICA_QEMU;
}

/* The job copies the blocks that the guest writes from now on, so the pass may read them in any state. */
static enum atl_code compare_disk(struct capture *capture, struct compute_replica_disk *disk,
                                  struct atl_error *err)
{
    ATL_CLEANUP(compute_replica_comparison_done) struct compute_replica_comparison comparison;
    ATL_CLOSE_AT_EXIT int fd = -1;
    compute_guest_release_lock(&capture->worker->guest); /* this may take long; the capture lock suffices */
    compute_replica_comparison_init(&comparison, capture->sync, disk);
    ATL_TRY(compute_replica_stage(capture->sync, disk, err));
    if (disk->method != COMPUTE_REPLICA_COMPARE)
        return ATL_OK;
    if (has_job(disk))
        ATL_TRY(compute_qmp_run(capture->worker, "block-dirty-bitmap-add",
                                COMPUTE_JSON({"node", .text = disk->node}, {"name", .text = COMPARING}),
                                err));
    ATL_TRY(compute_replica_open_volume(disk, true, &fd, err));
    ATL_TRY(compute_replica_comparison_begin(&comparison, err));
    ATL_TRY(compute_replica_comparison_pass(&comparison, fd, err));
    return compute_replica_comparison_finish(&comparison, err);
}

/* The bitmap begins before the snapshot, so it has all later writes. */
static enum atl_code track_changes(struct capture *capture, const struct compute_replica_disk *disk,
                                   struct atl_error *err)
{
    if (!capture->sync->tracks_changes || disk->node == NULL)
        return ATL_OK;
    const char *name =
        atl_arena_format(&capture->worker->arena, COMPUTE_REPLICA_BITMAP "%s", capture->sync->generation);
    return compute_qmp_run(capture->worker, "block-dirty-bitmap-add",
                           COMPUTE_JSON({"node", .text = disk->node}, {"name", .text = name}), err);
}

static enum atl_code stage_disk(struct capture *capture, size_t index, struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    struct compute_replica_disk *disk = &capture->sync->disks[index];
    if (disk->has_streams)
        return track_changes(capture, disk, err);
    compute_replica_choose_method(capture->sync, disk);
    if (disk->method == COMPUTE_REPLICA_UNCHANGED)
        return ATL_OK;
    if (disk->method == COMPUTE_REPLICA_COMPARE)
        ATL_TRY(compare_disk(capture, disk, err));
    else
        ATL_TRY(compute_replica_stage(capture->sync, disk, err));
    if (!has_job(disk))
        return ATL_OK;
    const char *node = atl_arena_format(&worker->arena, IMAGE_PREFIX "%zu", index);
    if (capture->running && disk->is_device)
        return connect_image(capture, node, index, err);
    const struct passwd *user = capture->running ? getpwnam(worker->spec->qemu_user) : NULL;
    if (user != NULL)
        (void)!lchown(disk->image, user->pw_uid, (gid_t)-1); /* QEMU reports it if it has no access */
    return open_image(capture, node, "qcow2", disk->image, false, err);
}

static void add_actions(const struct capture *capture, size_t index, struct json_object *actions)
{
    struct atl_arena *arena = &capture->worker->arena;
    const struct compute_replica_disk *disk = &capture->sync->disks[index];
    const char *next = atl_arena_format(arena, COMPUTE_REPLICA_BITMAP "%s", capture->sync->generation);
    const char *changes = NULL;
    if (disk->method == COMPUTE_REPLICA_COMPARE)
        changes = COMPARING;
    else if (disk->method != COMPUTE_REPLICA_WHOLE)
        changes = atl_arena_format(arena, COMPUTE_REPLICA_BITMAP "%s", disk->known->generation);
    struct json_object *bitmap =
        COMPUTE_JSON({"node", .text = disk->node}, {"name", .text = next},
                     {"persistent", .json = json_object_new_boolean(strcmp(disk->format, "qcow2") == 0)});
    struct json_object *job = COMPUTE_JSON(
        {"job-id", .text = atl_arena_format(arena, JOB_PREFIX "%zu", index)}, {"device", .text = disk->node},
        {"target", .text = atl_arena_format(arena, IMAGE_PREFIX "%zu", index)},
        {"auto-finalize", .json = json_object_new_boolean(false)},
        {"auto-dismiss", .json = json_object_new_boolean(false)},
        {"sync", .text = changes != NULL ? "bitmap" : "full"},
        {"bitmap-mode", .text = changes != NULL ? "never" : NULL}, {"bitmap", .text = changes});
    compute_json_append(actions,
                        COMPUTE_JSON({"type", .text = "block-dirty-bitmap-add"}, {"data", .json = bitmap}));
    compute_json_append(actions, COMPUTE_JSON({"type", .text = "blockdev-backup"}, {"data", .json = job}));
}

/* One transaction starts all jobs, so they see the disks at the same instant. */
static enum atl_code start_jobs(struct capture *capture, size_t *ret_count, struct atl_error *err)
{
    struct json_object *actions = json_object_new_array();
    for (size_t i = 0; i < capture->sync->disk_count; i++) {
        if (!has_job(&capture->sync->disks[i]))
            continue;
        (*ret_count)++;
        add_actions(capture, i, actions);
    }
    return compute_qmp_run(capture->worker, "transaction", COMPUTE_JSON({"actions", .json = actions}), err);
}

/* Copies the volumes that QEMU does not write. */
static enum atl_code copy_files(struct capture *capture, enum compute_replica_writer writer,
                                struct atl_error *err)
{
    for (size_t i = 0; i < capture->sync->disk_count; i++) {
        const struct compute_replica_disk *disk = &capture->sync->disks[i];
        if (disk->writer != writer || disk->image == NULL || disk->method == COMPUTE_REPLICA_COMPARE)
            continue;

        const struct atl_qemu_img job = {.command = ATL_IMG_CONVERT,
                                         .image = disk->path,
                                         .format = disk->format,
                                         .target = disk->image,
                                         .target_format = "qcow2",
                                         .target_exists = true,
                                         .target_is_zero = true,
                                         .shares_image = true};
        struct atl_tool tool = atl_qemu_img(&job, &capture->worker->arena);
        tool.grants[0] = (struct atl_tool_grant){atl_confine_option(disk->format, false), disk->path};
        tool.grants[1] = (struct atl_tool_grant){ATL_CONFINE_WRITE, disk->image};
        tool.death_signal = "TERM";
        ATL_TRY(atl_tool_run(&tool, &capture->worker->arena, NULL, err));
    }
    return ATL_OK;
}

/* Call it after the last write to the staged images, which their bitmaps would record. */
static void stage_bitmaps(struct capture *capture)
{
    struct atl_arena *arena = &capture->worker->arena;
    for (size_t i = 0; i < capture->sync->disk_count; i++) {
        const struct compute_replica_disk *disk = &capture->sync->disks[i];
        for (const char **name = disk->carried; has_job(disk) && name != NULL && *name != NULL; name++) {
            const struct compute_bitmap_copy copy = {
                disk->node, *name, atl_arena_format(arena, IMAGE_PREFIX "%zu", i), *name, true};
            struct atl_error error = {0};
            if (compute_vm_copy_bitmap(capture->worker, &copy, &error) != ATL_OK)
                atl_task_log(capture->worker->task, "%s: the next backup reads the whole disk: %s",
                             disk->name, error.text);
        }
    }
}

static enum atl_code copy_disks(struct capture *capture, struct atl_error *err)
{
    struct compute_vm_task *worker = capture->worker;
    size_t job_count = 0;
    enum atl_code code = set_phase(capture, COMPUTE_REPLICA_COPYING, err);
    for (size_t i = 0; code == ATL_OK && i < capture->sync->disk_count; i++)
        code = stage_disk(capture, i, err);
    if (code == ATL_OK && capture->running &&
        (capture->has_iothread || worker->file.main->config->tpmstate0 != NULL ||
         compute_replica_needs_pause(capture->sync)))
        code = pause_guest(capture, err);
    capture->sync->time = atl_clock_wall_seconds();
    if (code == ATL_OK)
        code = compute_replica_snapshot_disks(capture->sync, err);
    if (code == ATL_OK)
        code = start_jobs(capture, &job_count, err);
    if (code == ATL_OK)
        code = copy_files(capture, COMPUTE_REPLICA_TPM, err);
    if (code != ATL_OK)
        return code;
    code = resume_guest(capture, err);
    compute_guest_release_lock(&worker->guest);
    compute_crash_at_step(worker->task, "replica-copying");
    if (code == ATL_OK)
        code = copy_files(capture, COMPUTE_REPLICA_NOBODY, err);
    if (code == ATL_OK)
        code = wait_for_jobs(capture, job_count, err);
    if (code == ATL_OK)
        stage_bitmaps(capture);
    return code;
}

enum atl_code compute_replica_capture(struct compute_replica_sync *sync, struct atl_error *err)
{
    CAPTURE_AT_EXIT struct capture capture = {.worker = sync->vm, .sync = sync, .lock = -1};
    ATL_TRY(open_disks(&capture, err));
    capture.servers = atl_arena_array(&sync->vm->arena, struct compute_replica_server, sync->disk_count);
    enum atl_code code = copy_disks(&capture, err);
    enum atl_code ended = end_jobs(&capture, code == ATL_OK, code == ATL_OK ? err : NULL);
    if (code == ATL_OK)
        code = ended;
    for (size_t i = 0; code == ATL_OK && i < sync->disk_count; i++)
        code = compute_replica_wait_server(sync->vm, &capture.servers[i], err);
    sync->postponed = code == ATL_E_ABSENT && capture.running; /* the guest has stopped meanwhile */
    return code;
}

enum atl_code compute_replica_prune_bitmaps(struct compute_replica_sync *sync, struct atl_error *err)
{
    CAPTURE_AT_EXIT struct capture capture = {.worker = sync->vm, .sync = sync, .lock = -1};
    return open_disks(&capture, err);
}

enum atl_code compute_replica_clean_capture(struct compute_vm_task *worker, struct atl_error *err)
{
    CAPTURE_AT_EXIT struct capture capture = {.worker = worker, .lock = -1};
    return lock_capture(&capture, err);
}
