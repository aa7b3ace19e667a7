/*
 * A live import: the new VM runs on empty volumes, with the disks on an ESXi host as backing images, while
 * QEMU fills them. The task runs the server atoll-import, so a restart of a service does not disturb the
 * guest.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/import.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/vm_backup.h"
#include "guest/task_volumes.h"
#include "io/fs.h"
#include "pure/codec/codec.h"
#include "pure/storage/storage_types.h"
#include "task/undone.h"

constexpr int RESULT_MAX = 1 << 20;

/* --- the volumes --- */

/* Returns why the disk must be copied before the start, or NULL. first: the source of an earlier live disk.
 */
static const char *find_obstacle(struct compute_vm_task *worker, const struct compute_drive *item,
                                 char *target, const char *first)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    char storage[101];
    request.storage = storage;
    if (!compute_volume_storage(drive->import_from, storage, sizeof storage) ||
        atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Check, &request.base, 0, &worker->arena,
                      &output, NULL) != ATL_OK ||
        atl_storage_type_of(((const Atoll__Storage__V1__CheckReply *)output)->type ?: "")->kind !=
            ATL_STORAGE_HYPERVISOR)
        return "its source is not on an esxi storage";
    if (first != NULL && strncmp(first, drive->import_from, strlen(storage) + 1) != 0)
        return "its source is on another storage than that of the first disk";
    if (drive->ro || drive->snapshot || compute_drive_is_cdrom(drive) || worker->driver->volumes == NULL)
        return "the VM cannot write to it";
    if ((drive->format != NULL && strcmp(drive->format, "qcow2") != 0) ||
        compute_vm_offered_format(worker, target, "qcow2") == NULL)
        return "its new volume is not qcow2";
    return NULL;
}

static enum atl_code add_volume(struct compute_vm_task *worker, const struct compute_drive *item,
                                uint64_t size_bytes, struct compute_vm_created_volumes *created,
                                struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    struct compute_new_volume fresh = {0};
    (void)compute_drive_is_new(item->drive, &fresh);
    fresh.size_bytes = size_bytes;
    item->drive->format = atl_arena_strdup(&worker->arena, "qcow2");
    ATL_TRY(compute_vm_alloc_drive(worker, item, &fresh, created, err));
    ATL_TRY(compute_guest_prepare_volume(&worker->guest, item->drive->file, NULL, &info, err));
    return compute_vm_remove_preallocation(worker, info, err);
}

enum atl_code compute_vm_plan_live_import(struct compute_vm_task *worker,
                                          struct compute_vm_created_volumes *created,
                                          struct compute_vm_live_import *import, struct atl_error *err)
{
    auto request = pb_storage_locate_disks_request();
    const ProtobufCMessage *output = NULL;
    size_t count = 0;
    struct compute_drive *drives = compute_drives(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; i < count; i++) {
        struct compute_new_volume fresh = {0};
        if (drives[i].drive->import_from == NULL || !compute_drive_is_new(drives[i].drive, &fresh))
            continue;
        const char *obstacle =
            find_obstacle(worker, &drives[i], fresh.storage, request.n_volid > 0 ? request.volid[0] : NULL);
        if (obstacle != NULL) {
            atl_task_log(worker->task, "%s is copied before the VM starts, because %s", drives[i].name,
                         obstacle);
            continue;
        }
        drives[request.n_volid] = drives[i];
        pb_storage_locate_disks_request_add_volid(&request, &worker->arena, NULL,
                                                  drives[i].drive->import_from);
    }
    if (request.n_volid == 0)
        return ATL_OK;
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_ImportSources_LocateDisks, &request.base, 0,
                          &worker->arena, &output, err));
    *import = (struct compute_vm_live_import){.job = (const void *)output, .drives = ""};
    if (import->job->n_files != request.n_volid)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "storage-agent did not describe all disks");
    for (size_t i = 0; i < request.n_volid; i++) {
        import->job->files[i]->name = atl_arena_format(&worker->arena, "drive-%s", drives[i].name);
        import->drives = compute_list_add(import->drives, drives[i].name, &worker->arena);
        ATL_TRY(add_volume(worker, &drives[i], import->job->files[i]->size_bytes, created, err));
    }
    return ATL_OK;
}

/* --- the server --- */

struct server {
    struct compute_vm_task *worker;
    struct atl_process *process; /* NULL after its end */
    int control[2];              /* see ReaderJob in import.proto */
    struct atl_error error;
};

static bool on_messages(const uint8_t *bytes, size_t size, void *user)
{
    const struct server *server = user;
    const char *text = atl_arena_strndup(&server->worker->arena, (const char *)bytes, size);
    atl_task_log(server->worker->task, "%.*s", (int)strcspn(text, "\n"), text);
    return true;
}

static void on_server_ended(const struct atl_process_end *end, void *user)
{
    struct server *server = user;
    const Atoll__Storage__V1__ReaderResult *result = (const void *)atl_unpack(
        &atl_msg_storage_v1_ReaderResult, end->output, end->output_size, &server->worker->arena);
    server->process = NULL;
    if (result == NULL)
        (void)atl_fail(&server->error, ATL_E_IO, NULL, "atoll-import ended without a result");
    else if (result->code != ATL_OK)
        (void)atl_fail(&server->error, ATL_E_IO, NULL, "%s", result->error ?: "");
}

static enum atl_code start_server(struct server *server, const Atoll__Storage__V1__ReaderJob *job,
                                  struct atl_error *err)
{
    struct compute_vm_task *worker = server->worker;
    ATL_CLOSE_AT_EXIT int listener = -1;
    ATL_TRY(compute_vm_offer_socket(worker, &listener, err));
    if (pipe2(server->control, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a pipe: %s", strerror(errno));
    struct atl_process_options options =
        compute_vm_helper_options("atoll-import", &job->base, &worker->arena);
    const int passed[] = {server->control[0], listener};
    options.pass = passed;
    options.pass_count = ATL_COUNT(passed);
    options.capture = RESULT_MAX;
    options.on_errors = on_messages;
    return atl_process_start(atl_task_loop(worker->task), &options, on_server_ended, server, &server->process,
                             err);
}

static bool has_ended(void *user)
{
    return ((const struct server *)user)->process == NULL;
}

static enum atl_code step_server(void *user, struct atl_error *err)
{
    struct server *server = user;
    if (atl_loop_wait_for(atl_task_loop(server->worker->task), has_ended, server, 100 * ATL_MS))
        return atl_fail_as(err, ATL_E_IO, NULL, server->error.text, server->error.coding);
    if (atl_task_stopped(server->worker->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    return ATL_OK;
}

/* The guest already depends on its copy, so a change of the source only causes a warning. */
static void end_server(struct server *server, bool is_complete)
{
    if (is_complete)
        (void)!write(server->control[1], "", 1); /* the pipe is empty, and its other end is open */
    atl_close_ptr(&server->control[1]);
    (void)atl_loop_wait_for(atl_task_loop(server->worker->task), has_ended, server,
                            (is_complete ? 30 : 3) * ATL_SECOND);
    atl_close_ptr(&server->control[0]);
    atl_process_free(server->process);
    if (is_complete && server->error.code != ATL_OK)
        atl_task_warn_undone(server->worker->task, "the copy may be inconsistent: %s", server->error.text);
}

/* --- the guest --- */

/* source NULL: the guest is a reservation again, which a clean-up removes. Otherwise no failure removes it.
 */
static enum atl_code mark_unfinished(struct compute_vm_task *worker, const char *source,
                                     struct atl_error *err)
{
    Atoll__Qemu__V1__State *state = worker->file.main->state;
    state->unfinished_restore = atl_arena_copy_text(&worker->arena, source);
    worker->passes_lock = state->lock =
        atl_arena_strdup(&worker->arena, source != NULL ? "restore" : "create");
    return compute_vm_write_config(worker, err);
}

static enum atl_code start_imported(const struct compute_vm_live *live, struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    struct atl_error error = {0};
    ATL_TRY(compute_vm_lock_guest(worker, err));
    ATL_TRY(mark_unfinished(worker, live->source, err));
    const enum atl_code code = compute_vm_live_start(live, err);
    if (code != ATL_OK && !compute_vm_is_active(worker) && mark_unfinished(worker, NULL, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s", error.text);
    return code;
}

static void stop_imported(struct compute_vm_task *worker)
{
    struct atl_error error = {0};
    atl_task_log(worker->task, "the VM stays locked; its volumes have all that it has written");
    /* Unlike the kill, this lets QEMU flush the disks. */
    (void)worker->driver->stop(worker->hypervisor, worker->spec->vmid, NULL);
    if (compute_vm_kill_qemu(worker, &error) == ATL_OK)
        compute_vm_release_devices(worker);
    else
        atl_task_warn(worker->task, "%s", error.text);
}

static enum atl_code run_guest(struct server *server, const struct compute_vm_live_import *import,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = server->worker;
    const struct compute_vm_live live = {.worker = worker,
                                         .drives = import->drives,
                                         .source = "the ESXi host",
                                         .limit_bytes_s = import->job->limit_bytes_s,
                                         .keeps_writes = true,
                                         .step = step_server,
                                         .user = server};
    atl_task_log(worker->task,
                 "the VM starts now; keep the source off. If the import fails, its changes are kept");
    enum atl_code code = start_server(server, import->job, err);
    if (code == ATL_OK)
        code = start_imported(&live, err);
    compute_guest_release_lock(&worker->guest); /* the lock in the file protects the copy */
    if (code == ATL_OK)
        return compute_vm_live_fill(&live, err);
    if (server->process != NULL) /* its error explains that of QEMU */
        (void)atl_loop_wait_for(atl_task_loop(worker->task), has_ended, server, 100 * ATL_MS);
    return server->error.code != ATL_OK
               ? atl_fail_as(err, ATL_E_IO, NULL, server->error.text, server->error.coding)
               : code;
}

enum atl_code compute_vm_run_live_import(struct compute_vm_task *worker,
                                         const struct compute_vm_live_import *import, struct atl_error *err)
{
    struct server server = {.worker = worker, .control = {-1, -1}};
    worker->passes_lock = "create";
    enum atl_code code = run_guest(&server, import, err);
    if (code != ATL_OK && worker->file.main->state->unfinished_restore != NULL)
        stop_imported(worker);
    end_server(&server, code == ATL_OK);
    (void)unlink(compute_vm_socket_path(worker, "nbd-out.sock"));
    if (code == ATL_OK)
        code = compute_vm_lock_guest(worker, err);
    if (code != ATL_OK)
        return code;
    worker->file.main->state->lock = worker->file.main->state->unfinished_restore = NULL;
    return compute_vm_write_config(worker, err);
}
