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
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "move/move.h"
#include "vm/bitmaps.h"
#include "vm/json.h"

/* The name of each node is one of these, followed by the name of the disk's node. */
#define SCRATCH     "bks-"
#define FILTER      "bkf-"
#define VIEW        "bkv-"
#define EXPORT      "backup-"
#define CHANGES     "changes"

#define QUERY_NODES "{\"execute\":\"query-named-block-nodes\",\"arguments\":{\"flat\":true}}"

enum { FDSET = 7100, ARGUMENTS_MAX = 1024, REMOVE_TRIES = 600 };

/* The arguments are JSON with ' in place of ". */
__attribute__((format(printf, 4, 5))) static enum atl_code run(struct compute_vm_task *worker,
                                                               struct atl_error *err, const char *command,
                                                               const char *format, ...)
{
    char text[ARGUMENTS_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    return compute_move_command(worker, command, text, err);
}

static enum atl_code query(struct compute_vm_task *worker, const char *command, struct json_object **ret_list,
                           struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *answer = NULL;
    enum atl_code code = worker->driver->qmp(worker->hypervisor, worker->spec->vmid, command, &answer, err);
    if (code != ATL_OK)
        return code;
    COMPUTE_JSON_AT_EXIT struct json_object *json = json_tokener_parse(answer);
    *ret_list = json_object_get(compute_json_member(json, "return"));
    return *ret_list != NULL ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "QEMU rejected a query: %s", answer);
}

static bool has_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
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
    enum atl_code code = query(worker, "{\"execute\":\"query-block\"}", &blocks, err);
    for (size_t i = 0; i < compute_json_count(blocks); i++) {
        struct json_object *block = json_object_array_get_idx(blocks, i);
        struct json_object *node = compute_json_member(block, "inserted");
        const char *path = device_path(worker, block);
        if (node == NULL || !has_prefix(atl_arena_format(&worker->arena, "%s/", path), folder))
            continue;
        const char *driver = compute_json_text(node, "drv");
        if (!compute_list_has("raw,qcow2,vmdk", driver))
            return atl_fail(err, ATL_E_CONFLICT, NULL, "another job is using %s (%s)", name, driver);
        source->device = path;
        source->node = atl_arena_strdup(&worker->arena, compute_json_text(node, "node-name"));
        source->image->size_bytes =
            json_object_get_uint64(compute_json_member(compute_json_member(node, "image"), "virtual-size"));
        compute_vm_choose_bitmap(worker, source, compute_json_member(node, "dirty-bitmaps"));
        return ATL_OK;
    }
    return code != ATL_OK ? code : atl_fail(err, ATL_E_ABSENT, NULL, "QEMU has no disk %s", name);
}

enum atl_code compute_vm_export_find(struct compute_vm_task *worker, struct compute_vm_source *source,
                                     struct atl_error *err)
{
    atl_ns end = atl_clock_monotonic() + ATL_HOUR;
    enum atl_code code = find_disk(worker, source, err);
    if (code == ATL_E_CONFLICT)
        atl_task_log(worker->task, "%s: waiting for another job", source->disk->name);
    while (code == ATL_E_CONFLICT && atl_clock_monotonic() < end && !atl_task_stopped(worker->task)) {
        compute_vm_sleep(worker, ATL_SECOND);
        code = find_disk(worker, source, err);
    }
    return code;
}

/* The server stays, without exports: nbd-server-stop hangs QEMU 7.2 if a client is still negotiating. */
enum atl_code compute_vm_export_begin(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    enum atl_code code = compute_vm_export_end(worker, false, err); /* after an unlock by hand */
    if (code != ATL_OK)
        return code;
    code = run(worker, &error, "nbd-server-start", "{'addr':{'type':'unix','data':{'path':'%s'}}}",
               compute_vm_socket_path(worker, "nbd.sock"));
    if (code == ATL_OK || strstr(error.text, "already running") != NULL)
        return ATL_OK;
    return atl_fail(err, code, NULL, "%s", error.text);
}

static enum atl_code pass_fd(struct compute_vm_task *worker, const char *command, int fd,
                             struct atl_error *err)
{
    return worker->driver->volumes->qmp_with_fd(worker->hypervisor, worker->spec->vmid, command, fd, err);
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
    const char *node = source->node;
    const char *discard = source->disk->drive->discard;
    int fdset = fdset_of(source->disk->name);
    const char *add_fd =
        atl_arena_format(&worker->arena, "{\"execute\":\"add-fd\",\"arguments\":{\"fdset-id\":%d}}", fdset);
    enum atl_code code = pass_fd(worker, add_fd, source->scratch_fd, err);
    if (code == ATL_OK)
        code = run(worker, err, "blockdev-add",
                   "{'driver':'file','node-name':'" SCRATCH "%s','filename':'/dev/fdset/%d','locking':'off',"
                   "'discard':'unmap','cache':{'no-flush':true}}",
                   node, fdset);
    if (code == ATL_OK)
        code = run(worker, err, "blockdev-add",
                   "{'driver':'copy-before-write','node-name':'" FILTER "%s','file':'%s','target':'" SCRATCH
                   "%s','on-cbw-error':'break-snapshot','discard':'%s'}",
                   node, node, node, discard != NULL && strcmp(discard, "on") == 0 ? "unmap" : "ignore");
    if (code == ATL_OK)
        code = run(worker, err, "qom-set", "{'path':'%s','property':'drive','value':'" FILTER "%s'}",
                   source->device, node);
    if (code == ATL_OK)
        code = run(worker, err, "blockdev-add",
                   "{'driver':'snapshot-access','node-name':'" VIEW "%s','file':'" FILTER
                   "%s','discard':'unmap'}",
                   node, node);
    return code;
}

/* The old bitmap keeps recording until the backup is complete. The export gets a frozen copy of it. */
static enum atl_code add_bitmaps(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                 struct atl_error *err)
{
    struct atl_error error = {0};
    if (run(worker, &error, "block-dirty-bitmap-add",
            "{'node':'%s','name':'%s','granularity':%d,'persistent':%s}", source->node,
            compute_vm_new_bitmap(worker, source), COMPUTE_BITMAP_GRANULARITY,
            strcmp(source->format, "qcow2") == 0 ? "true" : "false") != ATL_OK)
        atl_task_warn(worker->task, "%s: the next backup reads the whole disk: %s", source->disk->name,
                      error.text);
    if (source->image->bitmap == NULL)
        return ATL_OK;
    enum atl_code code = run(worker, err, "block-dirty-bitmap-add",
                             "{'node':'" VIEW "%s','name':'" CHANGES "','granularity':%d,'disabled':true}",
                             source->node, COMPUTE_BITMAP_GRANULARITY);
    if (code == ATL_OK)
        code = run(worker, err, "block-dirty-bitmap-merge",
                   "{'node':'" VIEW "%s','target':'" CHANGES "','bitmaps':[{'node':'%s','name':'%s'}]}",
                   source->node, source->node, source->image->bitmap);
    source->image->bitmap = atl_arena_strdup(&worker->arena, CHANGES);
    return code;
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
    /* A view accepts only trims, but these need a writable export. */
    return run(worker, err, "block-export-add",
               "{'type':'nbd','id':'" EXPORT
               "%s','node-name':'%s%s','name':'%s','writable':%s,'bitmaps':[%s]}",
               source->disk->name, has_view ? VIEW : "", source->node, source->image->device,
               has_view ? "true" : "false", source->image->bitmap != NULL ? "'" CHANGES "'" : "");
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
    return pass_fd(worker,
                   atl_arena_format(&worker->arena,
                                    "{\"execute\":\"getfd\",\"arguments\":{\"fdname\":\"" EXPORT "%s\"}}",
                                    source->disk->name),
                   fd, err);
}

/* --- removal --- */

/* This comes before the pause, which would wait for a reply that a dead client has not read. */
static enum atl_code remove_exports(struct compute_vm_task *worker, struct atl_error *err)
{
    for (int i = 0; i < REMOVE_TRIES; i++) {
        COMPUTE_JSON_AT_EXIT struct json_object *exports = NULL;
        size_t count = 0;
        enum atl_code code = query(worker, "{\"execute\":\"query-block-exports\"}", &exports, err);
        for (size_t k = 0; k < compute_json_count(exports); k++) {
            const char *id = compute_json_text(json_object_array_get_idx(exports, k), "id");
            if (!has_prefix(id, EXPORT))
                continue;
            count++; /* the command fails for an export that is already closing */
            (void)run(worker, NULL, "block-export-del", "{'id':'%s','mode':'hard'}", id);
            /* QEMU does not give up a reply that has filled the socket until the other end is closed. */
            if (i >= 2)
                (void)run(worker, NULL, "closefd", "{'fdname':'%s'}", id);
        }
        if (code != ATL_OK || count == 0)
            return code;
        (void)usleep(i == 0 ? 0 : 50000);
    }
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "QEMU does not close the backup's exports");
}

static enum atl_code remove_nodes(struct compute_vm_task *worker, struct json_object *nodes,
                                  const char *prefix, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < compute_json_count(nodes); i++) {
        const char *name = compute_json_text(json_object_array_get_idx(nodes, i), "node-name");
        if (has_prefix(name, prefix))
            code = run(worker, err, "blockdev-del", "{'node-name':'%s'}", name);
    }
    return code;
}

static enum atl_code bypass_filters(struct compute_vm_task *worker, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *blocks = NULL;
    enum atl_code code = query(worker, "{\"execute\":\"query-block\"}", &blocks, err);
    for (size_t i = 0; code == ATL_OK && i < compute_json_count(blocks); i++) {
        struct json_object *block = json_object_array_get_idx(blocks, i);
        const char *name = compute_json_text(compute_json_member(block, "inserted"), "node-name");
        if (has_prefix(name, FILTER))
            code = run(worker, err, "qom-set", "{'path':'%s','property':'drive','value':'%s'}",
                       device_path(worker, block), name + strlen(FILTER));
    }
    return code;
}

static bool has_scratch(struct json_object *nodes)
{
    for (size_t i = 0; i < compute_json_count(nodes); i++)
        if (has_prefix(compute_json_text(json_object_array_get_idx(nodes, i), "node-name"), SCRATCH))
            return true;
    return false;
}

static enum atl_code restore_graph(struct compute_vm_task *worker, struct json_object *nodes,
                                   struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    uint32_t vmid = worker->spec->vmid;
    enum atl_code code = worker->driver->state(worker->hypervisor, vmid, &state, err);
    if (code == ATL_OK && state == COMPUTE_RUNNING)
        code = worker->driver->suspend(worker->hypervisor, vmid, err);
    if (code != ATL_OK)
        return code;
    code = remove_nodes(worker, nodes, VIEW, err);
    compute_crash_at_step(worker->task, "vm-backup-removing");
    if (code == ATL_OK)
        code = bypass_filters(worker, err);
    if (code == ATL_OK)
        code = remove_nodes(worker, nodes, FILTER, err);
    if (code == ATL_OK)
        code = remove_nodes(worker, nodes, SCRATCH, err);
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
        (void)run(worker, NULL, "closefd", "{'fdname':'" EXPORT "%s'}", disk->name);
        (void)run(worker, NULL, "remove-fd", "{'fdset-id':%d}", fdset_of(disk->name));
    }
}

static void remove_bitmaps(struct compute_vm_task *worker, struct json_object *node, bool is_complete)
{
    struct atl_error error = {0};
    for (const char **name =
             compute_vm_obsolete_bitmaps(worker, compute_json_member(node, "dirty-bitmaps"), is_complete);
         *name != NULL; name++)
        if (run(worker, &error, "block-dirty-bitmap-remove", "{'node':'%s','name':'%s'}",
                compute_json_text(node, "node-name"), *name) != ATL_OK)
            atl_task_warn(worker->task, "cannot remove the bitmap '%s': %s", *name, error.text);
}

enum atl_code compute_vm_export_end(struct compute_vm_task *worker, bool is_complete, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    enum atl_code code = remove_exports(worker, err);
    if (code == ATL_OK)
        code = query(worker, QUERY_NODES, &nodes, err);
    if (code != ATL_OK)
        return code;
    if (has_scratch(nodes))
        code = restore_graph(worker, nodes, err);
    for (size_t i = 0; code == ATL_OK && i < compute_json_count(nodes); i++)
        remove_bitmaps(worker, json_object_array_get_idx(nodes, i), is_complete);
    return code;
}

void compute_vm_remove_invalid_bitmaps(struct compute_vm_task *worker)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    if (worker->driver->qmp == NULL || query(worker, QUERY_NODES, &nodes, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        struct json_object *node = json_object_array_get_idx(nodes, i);
        struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
        for (size_t k = 0; k < compute_json_count(bitmaps); k++) {
            struct json_object *bitmap = json_object_array_get_idx(bitmaps, k);
            const char *name = compute_json_text(bitmap, "name");
            if (has_prefix(name, "atoll-") && strpbrk(name, "'\"\\") == NULL &&
                json_object_get_boolean(compute_json_member(bitmap, "inconsistent")))
                (void)run(worker, NULL, "block-dirty-bitmap-remove", "{'node':'%s','name':'%s'}",
                          compute_json_text(node, "node-name"), name); /* the resize reports a failure */
        }
    }
}
