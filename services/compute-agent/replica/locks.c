/* The locks of replication. They are POSIX locks, because those name their holder. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "replica/replica.h"

static const atl_ns poll_period = 20 * ATL_MS;
static const atl_ns capture_patience = 3 * ATL_SECOND; /* most captures take less */
static const atl_ns exit_within = 30 * ATL_SECOND;

char *compute_replica_lock_path(const char *run_dir, uint32_t vmid, enum compute_replica_lock lock,
                                struct atl_arena *arena)
{
    static const char *const names[] = {[COMPUTE_REPLICA_RUN_LOCK] = "run",
                                        [COMPUTE_REPLICA_CAPTURE_LOCK] = "capture",
                                        [COMPUTE_REPLICA_ADOPT_LOCK] = "adopt"};
    return atl_arena_format(arena, "%s/replica/%" PRIu32 ".%s", run_dir, vmid, names[lock]);
}

static const char *lock_path(struct compute_vm_task *worker, enum compute_replica_lock lock)
{
    return compute_replica_lock_path(atl_task_run_dir(worker->task), worker->spec->vmid, lock,
                                     &worker->arena);
}

static enum atl_code fail_busy(const struct compute_vm_task *worker, struct atl_error *err)
{
    return atl_fail(err, ATL_E_CONFLICT, NULL, "another task is using the replicas of VM %" PRIu32,
                    worker->spec->vmid);
}

enum atl_code compute_replica_lock(struct compute_vm_task *worker, enum compute_replica_lock lock,
                                   atl_ns wait, int *ret_fd, struct atl_error *err)
{
    const struct flock whole = {.l_type = F_WRLCK};
    const char *path = lock_path(worker, lock);
    (void)mkdir(atl_arena_format(&worker->arena, "%s/replica", atl_task_run_dir(worker->task)), 0700);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    for (atl_ns end = atl_clock_monotonic() + wait; fcntl(fd, F_SETLK, &whole) != 0;) {
        if (atl_clock_monotonic() >= end || atl_task_stopped(worker->task))
            return fail_busy(worker, err);
        compute_vm_sleep(worker, poll_period);
    }
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* Returns the holder after at most `wait`, or 0 as soon as there is none. */
static pid_t wait_for_release(struct compute_vm_task *worker, int fd, atl_ns wait)
{
    for (atl_ns end = atl_clock_monotonic() + wait;; compute_vm_sleep(worker, poll_period)) {
        struct flock holder = {.l_type = F_WRLCK};
        if (fcntl(fd, F_GETLK, &holder) != 0 || holder.l_type == F_UNLCK)
            return 0;
        if (atl_clock_monotonic() >= end || atl_task_stopped(worker->task))
            return holder.l_pid;
    }
}

enum atl_code compute_replica_evict(struct compute_vm_task *worker, enum compute_replica_lock lock,
                                    atl_ns patience, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(lock_path(worker, lock), O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    pid_t holder = fd >= 0 ? wait_for_release(worker, fd, patience) : 0;
    if (holder <= 0)
        return ATL_OK;
    atl_task_log(worker->task, "interrupting the replication of the guest");
    (void)kill(holder, SIGTERM);
    return wait_for_release(worker, fd, exit_within) == 0 ? ATL_OK : fail_busy(worker, err);
}

enum atl_code compute_replica_interrupt(struct compute_vm_task *worker, struct atl_error *err)
{
    const Atoll__Qemu__V1__Work *spec = worker->spec;
    size_t drive_count = 0;
    if (spec->config != NULL)
        (void)compute_drives_and_state(spec->config, &worker->arena, &drive_count);
    if (strcmp(atl_task_parts(worker->task)->type, "qmconfig") == 0 && drive_count == 0 &&
        spec->remove == NULL && !spec->regenerate)
        return ATL_OK; /* the change leaves the disks alone */
    return compute_replica_evict(worker, COMPUTE_REPLICA_CAPTURE_LOCK, capture_patience, err);
}
