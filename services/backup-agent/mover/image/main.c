/*
 * atoll-backup-image: moves the disks of a virtual machine to and from a backup. compute-agent starts it with
 * open descriptors and an ImageJob (image.proto) on standard input. It works as the user nobody.
 */
/* Security of backup-image. User: nobody. Outside input: backups. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "atoll/backup/v1/image.msg.h"
#include "image.h"
#include "io/fs.h"
#include "io/thread.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"

constexpr int JOB_MAX = 4 << 20;
constexpr int NEW_ARCHIVE_FD = 3;

static bool is_action(const struct backup_image_job *job, const char *action)
{
    atl_assert(job->spec != NULL);
    return strcmp(job->spec->action, action) == 0;
}

static enum atl_code open_archive(struct backup_image_job *job, struct atl_error *err)
{
    struct stat about;
    const char *path = job->spec->place->path;
    if (job->spec->place->repository != NULL)
        return ATL_OK;
    if (is_action(job, "backup")) {
        job->archive = NEW_ARCHIVE_FD;
        return ATL_OK;
    }
    job->archive = open(path ?: "", O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (job->archive < 0 || fstat(job->archive, &about) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the archive: %s", strerror(errno));
    return S_ISREG(about.st_mode) ? ATL_OK : atl_fail(err, ATL_E_INVALID, NULL, "the archive is not a file");
}

/* ionice: 0 to 7 in the class best-effort, or 8 for the class idle. Most I/O schedulers ignore it. */
static void set_io_priority(uint32_t ionice)
{
    constexpr int WHO_PROCESS = 1;
    constexpr int CLASS_SHIFT = 13;
    constexpr int BEST_EFFORT = 2;
    constexpr int IDLE = 3;
    (void)syscall(SYS_ioprio_set, WHO_PROCESS, 0,
                  ionice < 8 ? BEST_EFFORT << CLASS_SHIFT | (int)ionice : IDLE << CLASS_SHIFT);
}

static enum atl_code drop_privileges(struct atl_error *err)
{
    const struct passwd *nobody = getpwnam("nobody");
    if (geteuid() == 0 && (nobody == NULL || setgroups(0, NULL) != 0 || setgid(nobody->pw_gid) != 0 ||
                           setuid(nobody->pw_uid) != 0))
        return atl_fail(err, ATL_E_DENIED, NULL, "cannot become the user nobody");
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0)
        return atl_fail(err, ATL_E_DENIED, NULL, "cannot restrict the process: %s", strerror(errno));
    return ATL_OK;
}

static void *wait_for_stop(void *signals)
{
    struct atl_error error = {0};
    int number = 0;
    (void)sigwait(signals, &number);
    backup_image_disks_halt();
    (void)atl_fail(&error, ATL_E_CANCELLED, NULL, "the transfer was stopped");
    backup_image_exit(&error);
}

/* A change of the user clears the death signal, so this comes after it. */
static enum atl_code end_with_parent(pid_t parent, struct atl_error *err)
{
    static sigset_t signals;
    pthread_t thread;
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    if (pthread_sigmask(SIG_BLOCK, &signals, NULL) != 0 || prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 ||
        getppid() != parent || atl_thread_start(&thread, wait_for_stop, &signals) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot follow the parent process");
    return ATL_OK;
}

static enum atl_code open_disks(struct backup_image_job *job, struct atl_error *err)
{
    const Atoll__Backup__V1__ImageContents *contents = job->spec->contents;
    if (contents == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the job has no contents");
    job->disk_count = contents->n_disk;
    job->disks = atl_arena_array(&job->arena, struct backup_image_disk, job->disk_count + 1);
    for (size_t i = 0; i < job->disk_count; i++) {
        job->disks[i].spec = contents->disk[i];
        job->total_bytes += contents->disk[i]->size_bytes;
        ATL_TRY(backup_image_disk_open(&job->disks[i], err));
    }
    return ATL_OK;
}

static enum atl_code describe(struct backup_image_job *job, struct atl_error *err)
{
    auto contents = pb_backup_image_contents();
    if (job->archive >= 0)
        ATL_TRY(backup_image_vma_describe(job, &contents, err));
    else
        ATL_TRY(backup_image_store_describe(job, &contents, err));
    if (contents.config == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the backup has no configuration of a virtual machine");
    const ProtobufCBinaryData bytes = atl_pack(&contents.base, &job->arena);
    if (!atl_write_all(STDOUT_FILENO, bytes.data, bytes.len))
        return atl_fail(err, ATL_E_IO, NULL, "cannot print the contents: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code transfer(struct backup_image_job *job, struct atl_error *err)
{
    static const struct {
        const char *name;
        backup_image_action_fn *archive, *store;
    } actions[] = {{"backup", backup_image_vma_write, backup_image_store_write},
                   {"restore", backup_image_vma_restore, backup_image_store_restore},
                   {"serve", backup_image_vma_serve, backup_image_store_serve}};
    ATL_TRY(open_disks(job, err));
    for (size_t i = 0; i < ATL_COUNT(actions); i++)
        if (is_action(job, actions[i].name))
            return job->archive >= 0 ? actions[i].archive(job, err) : actions[i].store(job, err);
    return atl_fail(err, ATL_E_INVALID, NULL, "unknown action '%s'", job->spec->action);
}

static enum atl_code run_job(struct backup_image_job *job, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    pid_t parent = getppid();
    if (atl_fs_read_fd(STDIN_FILENO, JOB_MAX, &input))
        job->spec = (const void *)atl_unpack(&atl_msg_backup_v1_ImageJob, (const uint8_t *)input.data,
                                             input.length, &job->arena);
    if (job->spec == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "standard input has no job");
    if (job->spec->has_ionice)
        set_io_priority(job->spec->ionice);
    ATL_TRY(open_archive(job, err));
    ATL_TRY(drop_privileges(err));
    ATL_TRY(end_with_parent(parent, err));
    return is_action(job, "describe") ? describe(job, err) : transfer(job, err);
}

int main(void)
{
    static struct backup_image_job job = {.archive = -1};
    struct atl_error error = {0};
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for SIGPIPE */
    backup_image_exit(run_job(&job, &error) == ATL_OK ? NULL : &error);
}
