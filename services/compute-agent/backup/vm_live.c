/* Runs a VM on empty volumes, with an NBD server as their backing images, while QEMU fills them. */
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "backup/vm_backup.h"
#include "core/vm/domain.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "tool/qemu_img.h"

char *compute_vm_offered_format(struct compute_vm_task *worker, char *storage, const char *format)
{
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    request.storage = storage;
    if (format == NULL || atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Check, &request.base, 0,
                                        &worker->arena, &output, NULL) != ATL_OK)
        return NULL;
    const Atoll__Storage__V1__CheckReply *reply = (const void *)output;
    for (size_t i = 0; i < reply->n_format; i++)
        if (strcmp(reply->format[i], format) == 0 && strcmp(format, "subvol") != 0)
            return reply->format[i];
    return NULL;
}

/* QEMU does not read an allocated cluster from the backing image, so the storage's preallocation must go. */
enum atl_code compute_vm_remove_preallocation(struct compute_vm_task *worker,
                                              const Atoll__Storage__V1__VolumeInfo *info,
                                              struct atl_error *err)
{
    const struct atl_qemu_img job = {
        .command = ATL_IMG_CREATE, .image = info->path, .format = "qcow2", .size_bytes = info->size_bytes};
    struct atl_tool tool = atl_qemu_img(&job, &worker->arena);
    tool.timeout = 5 * ATL_MINUTE;
    return atl_tool_run(&tool, &worker->arena, NULL, err);
}

/* The socket is prepared outside the guest's folder, where QEMU's user cannot replace it. */
enum atl_code compute_vm_offer_socket(struct compute_vm_task *worker, int *ret_fd, struct atl_error *err)
{
    const char *path = compute_vm_socket_path(worker, "nbd-out.sock");
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    const char *run_dir = atl_task_run_dir(worker->task);
    const char *draft = compute_vm_note_path(run_dir, worker->spec->vmid, "nbd", &worker->arena);
    (void)mkdir(atl_arena_format(&worker->arena, "%s/qemu", run_dir), 0755); /* may exist */
    (void)mkdir(compute_vm_socket_path(worker, ""), 0750);
    ATL_CLOSE_AT_EXIT int fd = compute_vm_socket_listen(draft);
    if (fd < 0 || (user != NULL && lchown(draft, user->pw_uid, user->pw_gid) != 0) ||
        rename(draft, path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create the socket '%s': %s", path, strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

static enum atl_code pull_disk(const struct compute_vm_live *live, const struct compute_drive *drive,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    const struct compute_volume_driver *driver = worker->driver->volumes;
    char target[8];
    double done = 0;
    compute_disk_target(worker->file.main->config, drive->bus, drive->index, target);
    atl_task_log(worker->task, "%s: copying from %s", drive->name, live->source);
    ATL_TRY(driver->pull(worker->hypervisor, worker->spec->vmid, target, live->limit_bytes_s, err));
    enum atl_code code = ATL_OK;
    while (code == ATL_OK) {
        compute_crash_at_step(worker->task, "vm-restore-pulling");
        atl_task_progress(worker->task, done, "%s: copying from %s", drive->name, live->source);
        code = live->step(live->user, err);
        if (code != ATL_OK)
            return code;
        code = driver->mirror_progress(worker->hypervisor, worker->spec->vmid, target, &done, err);
        if (code == ATL_E_ABSENT) /* the job has ended; check_detached() finds its result */
            return ATL_OK;
    }
    return code;
}

/* libvirt drops the backing image from the domain shortly after a job has succeeded. */
static enum atl_code check_detached(const struct compute_vm_live *live, const char *socket_path,
                                    struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    for (atl_ns end = atl_clock_monotonic() + 30 * ATL_SECOND; atl_clock_monotonic() < end;) {
        struct atl_xml *domain = NULL;
        ATL_TRY(compute_vm_read_domain(worker, &domain, err));
        if (!compute_domain_names_path(domain, socket_path))
            return ATL_OK;
        ATL_TRY(live->step(live->user, err));
    }
    return atl_fail(err, ATL_E_IO, NULL, "QEMU could not copy a disk; check the free space of its storage");
}

/* QEMU flushes all disks when it pauses. */
static enum atl_code flush_disks(struct compute_vm_task *worker, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
    if (state != COMPUTE_RUNNING)
        return ATL_OK;
    ATL_TRY(worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err));
    return worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
}

enum atl_code compute_vm_live_start(const struct compute_vm_live *live, struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    struct compute_volume *images =
        atl_arena_array(&worker->arena, struct compute_volume, live->overlay_count + 1);
    for (size_t i = 0; i < live->overlay_count; i++)
        images[i] = live->overlays[i].image;
    const struct compute_backing backing = {compute_vm_socket_path(worker, "nbd-out.sock"), live->drives,
                                            images, live->overlay_count, live->keeps_writes};
    worker->backing = &backing;
    const enum atl_code code = compute_vm_start_guest(worker, err);
    worker->backing = NULL;
    return code;
}

enum atl_code compute_vm_live_fill(const struct compute_vm_live *live, struct atl_error *err)
{
    struct compute_vm_task *worker = live->worker;
    size_t count = 0;
    const struct compute_drive *list = compute_drives(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; i < count; i++)
        if (compute_list_has(live->drives, list[i].name))
            ATL_TRY(pull_disk(live, &list[i], err));
    ATL_TRY(check_detached(live, compute_vm_socket_path(worker, "nbd-out.sock"), err));
    return flush_disks(worker, err);
}
