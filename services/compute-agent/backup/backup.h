/* Backups of guests: the modules, and what the workers of both kinds of guest share. */
#ifndef COMPUTE_BACKUP_BACKUP_H
#define COMPUTE_BACKUP_BACKUP_H

#include "atoll/backup/v1/guest.pb-c.h"
#include "atoll/backup/v1/place.pb-c.h"
#include "compute.h"

extern const struct compute_module compute_backup_module;     /* rpc.c: the service GuestBackups */
extern const struct compute_module compute_job_assist_module; /* assist.c: the service JobAssist */
extern const struct compute_module compute_vm_backup_module;
extern const struct compute_module compute_ct_backup_module;

/* These two answer GuestBackups.Start for a guest of their kind that is on this node. */
void compute_vm_backup_start(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__GuestBackup *backup);
void compute_ct_backup_start(struct compute_agent *compute, struct atl_request *request,
                             const Atoll__Backup__V1__GuestBackup *backup);

/*
 * Starts a task for `user` and answers the request with it. The id is the vmid, or empty for 0.
 * GuestBackups.Stop accepts the types that contain "backup".
 */
void compute_backup_task_reply(struct compute_agent *compute, struct atl_request *request, const char *type,
                               uint32_t vmid, const char *user, const ProtobufCMessage *spec);

/* The progress text of a backup during the shutdown of its guest. JobAssist.Follow reports it. */
#define COMPUTE_BACKUP_SHUTDOWN_TEXT "waiting for the guest to shut down"
/* The log has this text and a reason if a restore cannot obey `in-place`. */
#define COMPUTE_BACKUP_NOT_IN_PLACE "cannot restore in place, using new volumes: "

/* --- for workers --- */

/* Runs one phase of the backup's hook script, if it has one, and copies the output to the log. */
enum atl_code compute_backup_run_hook(struct atl_task *task, const Atoll__Backup__V1__GuestBackup *backup,
                                      const char *phase, struct atl_error *err);
atl_task_fn compute_backup_hook_task; /* its spec is a HookRequest */

/* Returns the place of a new backup, in the arena. kind: "qemu" or "lxc". The place may hold secrets. */
enum atl_code compute_backup_plan(struct atl_task *task, const Atoll__Backup__V1__GuestBackup *backup,
                                  const char *kind, struct atl_arena *arena,
                                  const Atoll__Backup__V1__BackupPlace **ret_place, struct atl_error *err);
/*
 * Returns the place of an existing backup, in the arena. archive: a volume id, or the absolute path of a
 * file. The method that started the task has checked that the user may read it.
 */
enum atl_code compute_backup_locate(struct atl_task *task, const char *archive, struct atl_arena *arena,
                                    const Atoll__Backup__V1__BackupPlace **ret_place, struct atl_error *err);

/* Logs the path of a new archive, in the line that scripts look for. No other line may name the archive. */
void compute_backup_log_archive(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place);

/* An archive being written. Until the commit it has no name, so a killed worker leaves nothing. */
struct compute_archive {
    int fd;
    char *temporary; /* its name, where the file system has no unnamed files; storage-agent sweeps these */
    int folder;      /* >0: its shared lock tells storage-agent that the bin must not pay for this file */
};
/* Errors: ATL_E_EXISTS; ATL_E_IO. Call compute_archive_close() in any case. */
enum atl_code compute_archive_open(struct atl_task *task, const char *path,
                                   struct compute_archive *ret_archive, struct atl_error *err);
/* Syncs the file and gives it its name. Errors: ATL_E_EXISTS; ATL_E_IO. */
enum atl_code compute_archive_commit(struct compute_archive *archive, const char *path,
                                     struct atl_error *err);
/* Writes the file beside a committed archive. identity may be NULL. A failure is a warning. */
void compute_archive_note_identity(struct atl_task *task, const char *path, const char *identity);
void compute_archive_close(struct compute_archive *archive);

/*
 * Logs the figures of a complete backup, in the lines that monitors parse. archive_fd is -1 for a backup
 * server. started_at is a monotonic time.
 */
void compute_backup_log_figures(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place,
                                int archive_fd, uint64_t read_bytes, atl_ns started_at);

#endif
