/*
 * Exports the disks of a running VM as they were at one moment. For each disk, QEMU gets three block nodes:
 *   scratch  an unnamed sparse file
 *   filter   lies between the guest and the disk, and saves blocks to scratch before they are overwritten
 *   view     combines the disk and scratch; the NBD server exports it
 * If scratch fails, the view fails and the guest continues.
 *
 * QEMU 7.2 needs two precautions for disks with an iothread. The graph changes only while the guest is
 * paused. And QEMU aborts if an NBD client disconnects, so it holds a copy of the client's socket itself.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "task/wait.h"
#include "vm/bitmaps.h"
#include "vm/qmp.h"

/* The name of each node is one of these, followed by the name of the disk's node. */
#define SCRATCH "bks-"
#define FILTER  "bkf-"
#define VIEW    "bkv-"
#define EXPORT  "backup-"
#define CHANGES "changes"

constexpr int FDSET = 7100;
constexpr int REMOVE_TRIES = 600;

static const char *add_prefix(struct compute_vm_task *worker, const char *prefix, const char *name)
{
    return atl_arena_format(&worker->arena, "%s%s", prefix, name);
}

static enum atl_code attach_device(struct compute_vm_task *worker, const char *device, const char *node,
                                   struct atl_error *err)
{
    return compute_qmp_run(
        worker, "qom-set",
        COMPUTE_JSON({"path", .text = device}, {"property", .text = "drive"}, {"value", .text = node}), err);
}

/* `qdev` is a path, or the id of the device. */
static const char *device_path(struct compute_vm_task *worker, struct json_object *block)
{
    const char *qdev = compute_json_text(block, "qdev");
    return atl_arena_format(&worker->arena, "%s%s", qdev[0] == '/' ? "" : "/machine/peripheral/", qdev);
}

/* --- setting up --- */

/* Returns ATL_E_CONFLICT while the filter of another job lies on the disk. */
static enum atl_code find_disk(struct compute_vm_task *worker, struct compute_vm_source *source,
                               struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *blocks = NULL;
    const char *name = source->disk->name;
    const char *folder = atl_arena_format(&worker->arena, "/machine/peripheral/ua-%s/", name);
    enum atl_code code = compute_qmp_query(worker, "query-block", NULL, &blocks, err);
    for (size_t i = 0; i < compute_json_count(blocks); i++) {
        struct json_object *block = json_object_array_get_idx(blocks, i);
        struct json_object *node = compute_json_member(block, "inserted");
        const char *path = device_path(worker, block);
        if (node == NULL || !atl_text_begins(atl_arena_format(&worker->arena, "%s/", path), folder))
            continue;
        const char *driver = compute_json_text(node, "drv");
        enum compute_block_role role = compute_block_role_of(driver);
        if (role == COMPUTE_BLOCK_FILTER)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "another job is using %s (%s)", name, driver);
        if (role != COMPUTE_BLOCK_IMAGE)
            return atl_fail(err, ATL_E_IO, NULL, "%s: cannot back up QEMU's block driver '%s'", name, driver);
        source->device = path;
        source->node = atl_arena_strdup(&worker->arena, compute_json_text(node, "node-name"));
        source->image->size_bytes = compute_json_number(compute_json_member(node, "image"), "virtual-size");
        compute_vm_choose_bitmap(worker, source, compute_json_member(node, "dirty-bitmaps"));
        return ATL_OK;
    }
    return code != ATL_OK ? code : atl_fail(err, ATL_E_ABSENT, NULL, "QEMU has no disk %s", name);
}

enum atl_code compute_vm_export_find(struct compute_vm_task *worker, struct compute_vm_source *source,
                                     struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(worker->task, ATL_HOUR, ATL_SECOND);
    enum atl_code code = find_disk(worker, source, err);
    if (code == ATL_E_CONFLICT)
        atl_task_log(worker->task, "%s: waiting for another job", source->disk->name);
    while (code == ATL_E_CONFLICT && atl_wait_pause(&wait))
        code = find_disk(worker, source, err);
    return code;
}

/* The server stays, without exports: nbd-server-stop hangs QEMU 7.2 if a client is still negotiating. */
enum atl_code compute_vm_export_begin(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    ATL_TRY(compute_vm_export_end(worker, false, err)); /* after an unlock by hand */
    enum atl_code code = compute_qmp_start_nbd(worker, compute_vm_socket_path(worker, "nbd.sock"), &error);
    if (code == ATL_OK || atl_foreign_says(error.text, ATL_QEMU_NBD_SERVER_RUNS))
        return ATL_OK;
    return atl_fail_as(err, code, NULL, error.text, error.coding);
}

/* Each disk needs its own set: QEMU does not close the descriptors of a set while the guest is paused. */
static int fdset_of(const char *drive)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    (void)compute_drive_name(drive, &bus, &index);
    return FDSET + (int)bus * 32 + (int)index;
}

static enum atl_code add_nodes(struct compute_vm_task *worker, const struct compute_vm_source *source,
                               struct atl_error *err)
{
    const char *scratch = add_prefix(worker, SCRATCH, source->node);
    const char *filter = add_prefix(worker, FILTER, source->node);
    const char *discard = source->disk->drive->discard;
    int fdset = fdset_of(source->disk->name);
    ATL_TRY(compute_qmp_pass_fd(worker, "add-fd",
                                COMPUTE_JSON({"fdset-id", .json = json_object_new_int64(fdset)}),
                                source->scratch_fd, err));
    const char *file = atl_arena_format(&worker->arena, "/dev/fdset/%d", fdset);
    struct json_object *node =
        COMPUTE_JSON({"driver", .text = "file"}, {"node-name", .text = scratch}, {"filename", .text = file},
                     {"locking", .text = "off"}, {"discard", .text = "unmap"},
                     {"cache", .json = COMPUTE_JSON({"no-flush", .json = json_object_new_boolean(true)})});
    ATL_TRY(compute_qmp_run(worker, "blockdev-add", node, err));
    node =
        COMPUTE_JSON({"driver", .text = "copy-before-write"}, {"node-name", .text = filter},
                     {"file", .text = source->node}, {"target", .text = scratch},
                     {"on-cbw-error", .text = "break-snapshot"},
                     {"discard", .text = discard != NULL && strcmp(discard, "on") == 0 ? "unmap" : "ignore"});
    ATL_TRY(compute_qmp_run(worker, "blockdev-add", node, err));
    ATL_TRY(attach_device(worker, source->device, filter, err));
    node = COMPUTE_JSON({"driver", .text = "snapshot-access"},
                        {"node-name", .text = add_prefix(worker, VIEW, source->node)},
                        {"file", .text = filter}, {"discard", .text = "unmap"});
    return compute_qmp_run(worker, "blockdev-add", node, err);
}

/* The old bitmap keeps recording until the backup is complete. The export gets a frozen copy of it. */
static enum atl_code add_bitmaps(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                 struct atl_error *err)
{
    struct atl_error error = {0};
    struct json_object *bitmap =
        COMPUTE_JSON({"node", .text = source->node}, {"name", .text = compute_vm_new_bitmap(worker, source)},
                     {"granularity", .json = json_object_new_int64(COMPUTE_BITMAP_GRANULARITY)},
                     {"persistent", .json = json_object_new_boolean(strcmp(source->format, "qcow2") == 0)});
    if (compute_qmp_run(worker, "block-dirty-bitmap-add", bitmap, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s: the next backup reads the whole disk: %s", source->disk->name,
                      error.text);
    const char *old = source->image->bitmap;
    if (old == NULL)
        return ATL_OK;
    source->image->bitmap = atl_arena_strdup(&worker->arena, CHANGES);
    const char *view = add_prefix(worker, VIEW, source->node);
    bitmap = COMPUTE_JSON({"node", .text = view}, {"name", .text = CHANGES},
                          {"granularity", .json = json_object_new_int64(COMPUTE_BITMAP_GRANULARITY)},
                          {"disabled", .json = json_object_new_boolean(true)});
    ATL_TRY(compute_qmp_run(worker, "block-dirty-bitmap-add", bitmap, err));
    struct json_object *sources =
        COMPUTE_JSON_LIST(COMPUTE_JSON({"node", .text = source->node}, {"name", .text = old}));
    return compute_qmp_run(
        worker, "block-dirty-bitmap-merge",
        COMPUTE_JSON({"node", .text = view}, {"target", .text = CHANGES}, {"bitmaps", .json = sources}), err);
}

enum atl_code compute_vm_export_add(struct compute_vm_task *worker, struct compute_vm_source *source,
                                    struct atl_error *err)
{
    bool has_view = source->scratch_fd >= 0; /* a read-only disk needs none */
    enum atl_code code = has_view ? add_nodes(worker, source, err) : ATL_OK;
    compute_crash_at_step(worker->task, "vm-backup-filtered");
    if (code == ATL_OK && source->stem != NULL)
        code = add_bitmaps(worker, source, err);
    if (code != ATL_OK)
        return code;
    pb_backup_image_disk_set_trim(source->image, has_view);
    struct json_object *bitmaps = source->image->bitmap != NULL
                                      ? COMPUTE_JSON_LIST(json_object_new_string(CHANGES))
                                      : json_object_new_array();
    /* A view accepts only trims, but these need a writable export. */
    struct json_object *export =
        COMPUTE_JSON({"type", .text = "nbd"}, {"id", .text = add_prefix(worker, EXPORT, source->disk->name)},
                     {"node-name", .text = add_prefix(worker, has_view ? VIEW : "", source->node)},
                     {"name", .text = source->image->device},
                     {"writable", .json = json_object_new_boolean(has_view)}, {"bitmaps", .json = bitmaps});
    return compute_qmp_run(worker, "block-export-add", export, err);
}

enum atl_code compute_vm_export_connect(struct compute_vm_mover *mover,
                                        const struct compute_vm_source *source, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    if (source->scratch_fd >= 0) {
        int scratch = fcntl(source->scratch_fd, F_DUPFD_CLOEXEC, 0);
        if (scratch < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot pass on the scratch file: %s", strerror(errno));
        pb_backup_image_disk_set_scratch_fd(source->image, compute_vm_mover_pass(mover, scratch));
    }
    int fd = compute_vm_socket_connect(compute_vm_socket_path(worker, "nbd.sock"));
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot connect to QEMU's NBD server: %s", strerror(errno));
    pb_backup_image_disk_set_fd(source->image, compute_vm_mover_pass(mover, fd));
    pb_backup_image_disk_set_nbd(source->image, true);
    return compute_qmp_pass_fd(
        worker, "getfd", COMPUTE_JSON({"fdname", .text = add_prefix(worker, EXPORT, source->disk->name)}), fd,
        err);
}

/* --- removal --- */

/* This comes before the pause, which would wait for a reply that a dead client has not read. */
static enum atl_code remove_exports(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(REMOVE_TRIES, 50 * ATL_MS);
    for (int i = 0; i < 2 || atl_wait_pause(&wait); i++) {
        COMPUTE_JSON_AT_EXIT struct json_object *exports = NULL;
        size_t count = 0;
        enum atl_code code = compute_qmp_query(worker, "query-block-exports", NULL, &exports, err);
        for (size_t k = 0; k < compute_json_count(exports); k++) {
            const char *id = compute_json_text(json_object_array_get_idx(exports, k), "id");
            if (!atl_text_begins(id, EXPORT))
                continue;
            count++; /* the command fails for an export that is already closing */
            (void)compute_qmp_run(worker, "block-export-del",
                                  COMPUTE_JSON({"id", .text = id}, {"mode", .text = "hard"}), NULL);
            /* QEMU does not give up a reply that has filled the socket until the other end is closed. */
            if (i >= 2)
                (void)compute_qmp_run(worker, "closefd", COMPUTE_JSON({"fdname", .text = id}), NULL);
        }
        if (code != ATL_OK || count == 0)
            return code;
    }
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "QEMU does not close the backup's exports");
}

static enum atl_code bypass_filters(struct compute_vm_task *worker, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *blocks = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-block", NULL, &blocks, err));
    for (size_t i = 0; i < compute_json_count(blocks); i++) {
        struct json_object *block = json_object_array_get_idx(blocks, i);
        const char *name = compute_json_text(compute_json_member(block, "inserted"), "node-name");
        if (atl_text_begins(name, FILTER))
            ATL_TRY(attach_device(worker, device_path(worker, block), name + strlen(FILTER), err));
    }
    return ATL_OK;
}

static bool has_scratch(struct json_object *nodes)
{
    for (size_t i = 0; i < compute_json_count(nodes); i++)
        if (atl_text_begins(compute_json_text(json_object_array_get_idx(nodes, i), "node-name"), SCRATCH))
            return true;
    return false;
}

static enum atl_code restore_graph(struct compute_vm_task *worker, struct json_object *nodes,
                                   struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    uint32_t vmid = worker->spec->vmid;
    ATL_TRY(worker->driver->state(worker->hypervisor, vmid, &state, err));
    if (state == COMPUTE_RUNNING)
        ATL_TRY(worker->driver->suspend(worker->hypervisor, vmid, err));
    enum atl_code code = compute_qmp_remove_nodes(worker, nodes, VIEW, err);
    compute_crash_at_step(worker->task, "vm-backup-removing");
    if (code == ATL_OK)
        code = bypass_filters(worker, err);
    if (code == ATL_OK)
        code = compute_qmp_remove_nodes(worker, nodes, FILTER, err);
    if (code == ATL_OK)
        code = compute_qmp_remove_nodes(worker, nodes, SCRATCH, err);
    if (state != COMPUTE_RUNNING)
        return code;
    enum atl_code resumed = worker->driver->resume(worker->hypervisor, vmid, code == ATL_OK ? err : NULL);
    return code == ATL_OK ? resumed : code;
}

/* The commands fail for all that the backup has not created. */
void compute_vm_export_close_files(struct compute_vm_task *worker)
{
    for (const struct compute_disk *disk = compute_disks(worker->file.main->config, &worker->arena);
         disk->name != NULL; disk++) {
        if (disk->role != COMPUTE_DISK_DATA)
            continue;
        (void)compute_qmp_run(worker, "closefd",
                              COMPUTE_JSON({"fdname", .text = add_prefix(worker, EXPORT, disk->name)}), NULL);
        (void)compute_qmp_run(worker, "remove-fd",
                              COMPUTE_JSON({"fdset-id", .json = json_object_new_int64(fdset_of(disk->name))}),
                              NULL);
    }
}

static void remove_bitmaps(struct compute_vm_task *worker, struct json_object *node, bool is_complete)
{
    struct atl_error error = {0};
    for (const char **name =
             compute_vm_obsolete_bitmaps(worker, compute_json_member(node, "dirty-bitmaps"), is_complete);
         *name != NULL; name++)
        if (compute_vm_remove_bitmap(worker, compute_json_text(node, "node-name"), *name, &error) != ATL_OK)
            atl_task_warn(worker->task, "cannot remove the bitmap '%s': %s", *name, error.text);
}

enum atl_code compute_vm_export_end(struct compute_vm_task *worker, bool is_complete, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    ATL_TRY(remove_exports(worker, err));
    ATL_TRY(compute_qmp_list_nodes(worker, &nodes, err));
    if (has_scratch(nodes))
        ATL_TRY(restore_graph(worker, nodes, err));
    for (size_t i = 0; i < compute_json_count(nodes); i++)
        remove_bitmaps(worker, json_object_array_get_idx(nodes, i), is_complete);
    return ATL_OK;
}
