/* The locks of replication. They are POSIX locks, because those name their holder. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/fs.h"
#include "replica/replica.h"
#include "task/wait.h"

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

static const char *lock_path(struct compute_guest_task *guest, enum compute_replica_lock lock)
{
    return compute_replica_lock_path(atl_task_run_dir(guest->task), guest->vmid, lock, guest->arena);
}

static enum atl_code fail_busy(const struct compute_guest_task *guest, struct atl_error *err)
{
    return atl_fail(err, ATL_E_CONFLICT, NULL, "another task is using the replicas of guest %" PRIu32,
                    guest->vmid);
}

enum atl_code compute_replica_lock(struct compute_guest_task *guest, enum compute_replica_lock lock,
                                   atl_ns wait, int *ret_fd, struct atl_error *err)
{
    const struct flock whole = {.l_type = F_WRLCK};
    const char *path = lock_path(guest, lock);
    (void)mkdir(atl_arena_format(guest->arena, "%s/replica", atl_task_run_dir(guest->task)), 0700);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path, strerror(errno));
    struct atl_wait retry = atl_task_wait(guest->task, wait, poll_period);
    while (fcntl(fd, F_SETLK, &whole) != 0)
        if (!atl_wait_pause(&retry))
            return fail_busy(guest, err);
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

/* Returns the holder after at most `wait`, or 0 as soon as there is none. */
static pid_t wait_for_release(struct compute_guest_task *guest, int fd, atl_ns wait)
{
    for (struct atl_wait retry = atl_task_wait(guest->task, wait, poll_period);;) {
        struct flock holder = {.l_type = F_WRLCK};
        if (fcntl(fd, F_GETLK, &holder) != 0 || holder.l_type == F_UNLCK)
            return 0;
        if (!atl_wait_pause(&retry))
            return holder.l_pid;
    }
}

enum atl_code compute_replica_evict(struct compute_guest_task *guest, enum compute_replica_lock lock,
                                    atl_ns patience, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(lock_path(guest, lock), O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    pid_t holder = fd >= 0 ? wait_for_release(guest, fd, patience) : 0;
    if (holder <= 0)
        return ATL_OK;
    atl_task_log(guest->task, "interrupting the replication of the guest");
    (void)kill(holder, SIGTERM);
    return wait_for_release(guest, fd, exit_within) == 0 ? ATL_OK : fail_busy(guest, err);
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
    return compute_replica_evict(&worker->guest, COMPUTE_REPLICA_CAPTURE_LOCK, capture_patience, err);
}

enum atl_code compute_replica_interrupt_ct(struct compute_ct_task *worker, struct atl_error *err)
{
    return compute_replica_evict(&worker->guest, COMPUTE_REPLICA_CAPTURE_LOCK, capture_patience, err);
}

/* --- the phase of a capture --- */

enum compute_replica_phase compute_replica_read_phase(int lock)
{
    char letter = 0;
    return pread(lock, &letter, 1, 0) == 1 ? (enum compute_replica_phase)letter : COMPUTE_REPLICA_IDLE;
}

enum atl_code compute_replica_write_phase(int lock, enum compute_replica_phase phase, struct atl_error *err)
{
    const char letter = (char)phase;
    if (pwrite(lock, &letter, 1, 0) != 1)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write a lock file: %s", strerror(errno));
    return ATL_OK;
}

bool compute_replica_is_capturing(const char *run_dir, uint32_t vmid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *path = compute_replica_lock_path(run_dir, vmid, COMPUTE_REPLICA_CAPTURE_LOCK, &arena);
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    return fd >= 0 && compute_replica_read_phase(fd) != COMPUTE_REPLICA_IDLE;
}
