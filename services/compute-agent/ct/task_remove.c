/* Tasks that destroy a container and resize a volume. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "ct/task.h"
#include "guest/ha.h"
#include "guest/purge.h"
#include "guest/task_volumes.h"

static enum atl_code free_volume(struct compute_ct_task *worker, const char *volume, struct atl_error *err)
{
    if (compute_ct_volume_kind(volume) != COMPUTE_CT_VOLUME_EXISTING ||
        !compute_ct_volume_owned(volume, worker->vmid))
        return ATL_OK; /* a host folder, or a volume of another guest */
    Atoll__Storage__V1__FreeRequest request = pb_storage_free_request();
    const ProtobufCMessage *output = NULL;
    request.volid = atl_arena_strdup(&worker->arena, volume);
    pb_storage_free_request_set_guest(&request, worker->vmid);
    enum atl_code code = atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Free, &request.base, 0,
                                       &worker->arena, &output, err);
    const char *kept = code == ATL_OK ? ((const Atoll__Storage__V1__FreeReply *)output)->kept : NULL;
    if (kept != NULL)
        atl_task_warn(worker->task, "%s", kept);
    return code;
}

/* A failed removal is only a warning; the container is still destroyed. */
static void free_or_warn(struct compute_ct_task *worker, const char *volume)
{
    struct atl_error error = {0};
    if (free_volume(worker, volume, &error) != ATL_OK)
        atl_task_warn(worker->task, "Could not remove disk '%s': %s", volume, error.text);
}

static void free_unreferenced(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    bool complete = true;
    if (compute_guest_free_unreferenced(&worker->guest, &complete, &error) != ATL_OK)
        atl_task_warn(worker->task, "the storages cannot be searched: %s", error.text);
}

/* Removes the leftovers of a create task that was killed. */
static enum atl_code clean_up(struct compute_ct_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_ct_read_config(worker, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK;
    if (code != ATL_OK || !compute_guest_lock_is(compute_ct_doc_lock(&worker->doc), "create"))
        return code;
    worker->driver->clean(&worker->host, worker->vmid);
    if (!worker->spec->unbegun) /* a clone's copy outlives its worker */
        code = compute_guest_stop_volume_jobs(&worker->guest, err);
    return code == ATL_OK ? compute_guest_remove_leftovers(&worker->guest, !worker->spec->unbegun, err)
                          : code;
}

static enum atl_code check_and_stop(struct compute_ct_task *worker, bool force, struct atl_error *err)
{
    struct compute_ct_run run;
    const Atoll__Lxc__V1__Config *config = worker->doc.now->config;
    const char *lock = compute_ct_doc_lock(&worker->doc);
    bool is_retry = compute_guest_lock_is(lock, "destroyed");
    enum atl_code code = is_retry ? ATL_OK : compute_guest_check_unlocked(&compute_ct_kind, lock, err);
    if (code != ATL_OK)
        return code;
    if (config->has_protection && config->protection)
        return atl_fail(err, ATL_E_STATE, NULL, "can't remove CT %" PRIu32 " - protection mode enabled",
                        worker->vmid);
    if (!worker->driver->running(&worker->host, worker->vmid, &run))
        return ATL_OK;
    if (!force)
        return atl_fail(err, ATL_E_STATE, NULL, "unable to destroy CT %" PRIu32 " - container is running",
                        worker->vmid);
    return compute_ct_stop_guest(worker, config->hookscript, err);
}

enum atl_code compute_ct_task_destroy(struct atl_task *task, const uint8_t *spec, size_t size,
                                      struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    enum atl_code code = compute_ct_task_init(&worker, task, spec, size, err);
    if (code == ATL_OK && worker.spec->abandoned)
        return clean_up(&worker, err);
    if (code == ATL_OK)
        code = compute_ct_read_config(&worker, err);
    if (code == ATL_OK)
        code = check_and_stop(&worker, worker.spec->has_force && worker.spec->force, err);
    if (code == ATL_OK && worker.spec->remove != NULL && worker.spec->remove->purge)
        code = compute_ha_remove(task, &compute_ct_kind, worker.vmid, err);
    if (code != ATL_OK)
        return code;
    /* This lock prevents a start, but allows another attempt to destroy the container. */
    compute_ct_doc_set_lock(&worker.doc, "destroyed");
    code = compute_ct_write_config(&worker, err);
    if (code != ATL_OK)
        return code;
    atl_task_log(task, "destroying CT %" PRIu32, worker.vmid);
    size_t count = 0;
    char *const *volumes = compute_ct_doc_volumes(&worker.doc, &count);
    for (size_t i = 0; i < count; i++)
        free_or_warn(&worker, volumes[i]);
    const Atoll__Lxc__V1__DeleteRequest *request = worker.spec->remove;
    if (request != NULL && request->has_destroy_unreferenced_disks && request->destroy_unreferenced_disks)
        free_unreferenced(&worker);
    worker.driver->clean(&worker.host, worker.vmid);
    code = compute_guest_delete_file(&worker.guest, err);
    if (code == ATL_OK && worker.spec->purge_jobs)
        compute_guest_purge_jobs(task, worker.vmid);
    return code;
}

/* --- resize --- */

struct disk {
    char **volume;
    char **size;
};

static bool find_disk(Atoll__Lxc__V1__Config *config, const char *name, struct disk *ret_disk)
{
    if (strcmp(name, "rootfs") == 0 && config->rootfs != NULL) {
        *ret_disk = (struct disk){&config->rootfs->volume, &config->rootfs->size};
        return true;
    }
    for (size_t i = 0; i < config->n_mp; i++) {
        if (strncmp(name, "mp", 2) != 0 || strtoul(name + 2, NULL, 10) != config->mp[i]->index)
            continue;
        *ret_disk = (struct disk){&config->mp[i]->value->volume, &config->mp[i]->value->size};
        return true;
    }
    return false;
}

/* The storage-agent resizes unused images. The image of a running container is extended in place. */
static enum atl_code grow_volume(struct compute_ct_task *worker, const char *volume, const char *slot,
                                 uint64_t bytes, bool running, const char *path, struct atl_error *err)
{
    if (running) {
        if (truncate(path, (off_t)bytes) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot grow '%s': %s", volume, strerror(errno));
        return worker->driver->grow(&worker->host, worker->vmid, slot, path, true, err);
    }
    Atoll__Storage__V1__ResizeRequest request = pb_storage_resize_request();
    const ProtobufCMessage *output = NULL;
    request.volid = atl_arena_strdup(&worker->arena, volume);
    request.size_bytes = bytes;
    enum atl_code code = atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Resize, &request.base, 0,
                                       &worker->arena, &output, err);
    return code == ATL_OK ? worker->driver->grow(&worker->host, worker->vmid, slot, path, false, err) : code;
}

static enum atl_code grow_or_undo(struct compute_ct_task *worker, const char *volume,
                                  const Atoll__Storage__V1__VolumeInfo *info, uint64_t growth, uint64_t bytes,
                                  struct atl_error *err)
{
    const struct compute_ct_driver *driver = worker->driver;
    struct compute_ct_run run;
    struct atl_error undo = {0};
    bool running = driver->running(&worker->host, worker->vmid, &run);
    enum atl_code code =
        driver->grow_check != NULL ? driver->grow_check(info->path, growth, running, err) : ATL_OK;
    if (code != ATL_OK)
        return code;
    code = grow_volume(worker, volume, worker->spec->resize->disk, bytes, running, info->path, err);
    if (code == ATL_OK || driver->grow_undo == NULL)
        return code;
    if (running)
        atl_task_warn(worker->task, "the image may have grown; repeat the command to finish the resize");
    else if (driver->grow_undo(info->path, info->size_bytes, &undo) != ATL_OK)
        atl_task_warn(worker->task, "the resize was not undone: %s; repeat the command to finish it",
                      undo.text);
    return code;
}

static enum atl_code resize_disk(struct compute_ct_task *worker, struct atl_error *err)
{
    const Atoll__Lxc__V1__ResizeRequest *request = worker->spec->resize;
    struct disk disk;
    if (worker->doc.now->config->template_)
        return atl_fail(err, ATL_E_STATE, NULL, "the volumes of a template cannot be resized");
    if (!find_disk(worker->doc.now->config, request->disk, &disk))
        return atl_fail(err, ATL_E_INVALID, "disk", "the container has no %s", request->disk);
    if (compute_ct_volume_kind(*disk.volume) != COMPUTE_CT_VOLUME_EXISTING)
        return atl_fail(err, ATL_E_INVALID, "disk", "%s is a folder of the host, not a volume",
                        request->disk);
    Atoll__Storage__V1__PathRequest where = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    where.volid = *disk.volume;
    enum atl_code code = atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Path, &where.base, 0,
                                       &worker->arena, &output, err);
    if (code != ATL_OK)
        return code;
    const Atoll__Storage__V1__VolumeInfo *info = (const Atoll__Storage__V1__VolumeInfo *)output;
    uint64_t bytes = 0;
    if (strcmp(info->format, "raw") != 0)
        return atl_fail(err, ATL_E_STATE, "disk", "%s is not an image and has no size limit", request->disk);
    /* An unfinished resize leaves an image that is larger than configured. A retry must not add to that. */
    uint64_t before = *disk.size != NULL ? compute_ct_size_bytes(*disk.size) : 0;
    if (before == 0 || before > info->size_bytes)
        before = info->size_bytes;
    code = compute_ct_resize_bytes(request->size, request->size[0] == '+' ? before : info->size_bytes, &bytes,
                                   err);
    if (code != ATL_OK)
        return code;
    if (bytes < info->size_bytes) {
        bytes = info->size_bytes;
        atl_task_warn(worker->task, "the volume already has %s; using that size",
                      compute_ct_size_text(bytes, &worker->arena));
    }
    if (bytes > before)
        code = grow_or_undo(worker, *disk.volume, info, bytes - before, bytes, err);
    worker->guest.waits_for_quorum = true;
    *disk.size = compute_ct_size_text(bytes, &worker->arena);
    return code == ATL_OK ? compute_ct_write_config(worker, err) : code;
}

enum atl_code compute_ct_task_resize(struct atl_task *task, const uint8_t *spec, size_t size,
                                     struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    enum atl_code code = compute_ct_task_init(&worker, task, spec, size, err);
    if (code == ATL_OK)
        code = compute_ct_read_config(&worker, err);
    if (code == ATL_OK)
        code = compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err);
    return code == ATL_OK ? resize_disk(&worker, err) : code;
}
