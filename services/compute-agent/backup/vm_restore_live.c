/* A live restore: the VM runs on empty volumes, with the backup as backing image, while QEMU fills them. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "guest/crash.h"
#include "io/fs.h"

/* The socket is prepared outside the guest's folder, where QEMU's user cannot replace it. */
static enum atl_code offer_socket(struct compute_vm_mover *mover, const char *path, struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    const char *run_dir = atl_task_run_dir(worker->task);
    const char *draft = compute_vm_note_path(run_dir, worker->spec->vmid, "nbd", &worker->arena);
    (void)mkdir(atl_arena_format(&worker->arena, "%s/qemu", run_dir), 0755); /* may exist */
    (void)mkdir(compute_vm_socket_path(worker, ""), 0750);
    ATL_CLOSE_AT_EXIT int fd = compute_vm_socket_listen(draft);
    if (fd < 0 || (user != NULL && lchown(draft, user->pw_uid, user->pw_gid) != 0) ||
        rename(draft, path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create the socket '%s': %s", path, strerror(errno));
    pb_backup_image_job_set_listener(mover->job, compute_vm_mover_pass(mover, ATL_STEAL_FD(fd)));
    return ATL_OK;
}

static enum atl_code step_server(struct compute_vm_mover *mover, struct atl_error *err)
{
    enum atl_code code = compute_vm_mover_step(mover, err);
    if (code == ATL_OK && mover->main.process == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the server of the backup has exited");
    return code;
}

static enum atl_code pull_disk(struct compute_vm_mover *mover, const struct compute_drive *drive,
                               struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    const struct compute_volume_driver *driver = worker->driver->volumes;
    char target[8];
    double done = 0;
    compute_disk_target(worker->file.main->config, drive->bus, drive->index, target);
    atl_task_log(worker->task, "%s: copying from the backup", drive->name);
    enum atl_code code =
        driver->pull(worker->hypervisor, worker->spec->vmid, target, mover->job->limit_kib_s * 1024, err);
    while (code == ATL_OK) {
        compute_crash_at_step(worker->task, "vm-restore-pulling");
        atl_task_progress(worker->task, done, "%s: copying from the backup", drive->name);
        code = step_server(mover, err);
        if (code != ATL_OK)
            return code;
        code = driver->mirror_progress(worker->hypervisor, worker->spec->vmid, target, &done, err);
        if (code == ATL_E_ABSENT) /* the job has ended; check_detached() finds its result */
            return ATL_OK;
    }
    return code;
}

/* libvirt drops the backing image from the domain shortly after a job has succeeded. */
static enum atl_code check_detached(struct compute_vm_mover *mover, const char *socket_path,
                                    struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    for (atl_ns end = atl_clock_monotonic() + 30 * ATL_SECOND; atl_clock_monotonic() < end;) {
        ATL_FREE_AT_EXIT char *xml = NULL;
        enum atl_code code = worker->driver->domain(worker->hypervisor, worker->spec->vmid, &xml, err);
        if (code != ATL_OK || !compute_domain_names_path(xml, socket_path))
            return code;
        code = step_server(mover, err);
        if (code != ATL_OK)
            return code;
    }
    return atl_fail(err, ATL_E_IO, NULL, "QEMU could not copy a disk; check the free space of its storage");
}

/* QEMU flushes all disks when it pauses. */
static enum atl_code flush_disks(struct compute_vm_task *worker, struct atl_error *err)
{
    enum compute_state state = COMPUTE_STOPPED;
    enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
    if (code != ATL_OK || state != COMPUTE_RUNNING)
        return code;
    code = worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
    return code == ATL_OK ? worker->driver->resume(worker->hypervisor, worker->spec->vmid, err) : code;
}

enum atl_code compute_vm_restore_live(struct compute_vm_mover *mover, const char *drives,
                                      struct atl_error *err)
{
    struct compute_vm_task *worker = mover->worker;
    const struct compute_backing backing = {compute_vm_socket_path(worker, "nbd-out.sock"), drives};
    size_t count = 0;
    atl_task_log(worker->task, "the VM starts now; if the restore fails, the guest's changes are lost");
    mover->job->action = atl_arena_strdup(&worker->arena, "serve");
    enum atl_code code = offer_socket(mover, backing.socket, err);
    if (code == ATL_OK)
        code = compute_vm_mover_start(mover, err);
    while (code == ATL_OK && !mover->is_ready)
        code = step_server(mover, err);
    if (code == ATL_OK)
        code = compute_vm_mover_close_images(mover, err);
    worker->backing = &backing;
    if (code == ATL_OK)
        code = compute_vm_start_guest(worker, err);
    worker->backing = NULL;
    const struct compute_drive *list = compute_drives(worker->file.main->config, &worker->arena, &count);
    for (size_t i = 0; code == ATL_OK && i < count; i++)
        if (compute_list_has(drives, list[i].name))
            code = pull_disk(mover, &list[i], err);
    if (code == ATL_OK)
        code = check_detached(mover, backing.socket, err);
    (void)unlink(backing.socket);
    return code == ATL_OK ? flush_disks(worker, err) : code;
}
