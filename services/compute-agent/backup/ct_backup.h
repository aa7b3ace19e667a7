/* Backups and restores of containers. */
#ifndef COMPUTE_BACKUP_CT_BACKUP_H
#define COMPUTE_BACKUP_CT_BACKUP_H

#include "atoll/backup/v1/files.pb-c.h"
#include "atoll/lxc/v1/files.pb-c.h"
#include "backup/backup.h"
#include "ct/ct.h"
#include "ct/journal.h"

/*
 * Reads the configuration from the backup of a container, and calls fn with it, in the request's arena. On
 * failure, it answers the request instead. The caller has checked that the user may read the backup.
 */
typedef void compute_ct_contents_fn(const Atoll__Backup__V1__FilesContents *contents, void *user);
void compute_ct_backup_describe(struct compute_agent *compute, struct atl_request *request,
                                const Atoll__Backup__V1__BackupPlace *place, compute_ct_contents_fn *fn,
                                void *user);

/* --- for workers --- */

atl_task_fn compute_ct_task_backup;  /* "vzbackup" */
atl_task_fn compute_ct_task_restore; /* "vzrestore": over an existing container */
atl_task_fn compute_ct_preview_restore;

/* One run of atoll-lxc-files and atoll-backup-files. */
struct compute_ct_transfer {
    Atoll__Lxc__V1__FilesSpec *spec;
    Atoll__Backup__V1__FilesJob *job;
    int archive_fd;       /* if the place is a file */
    int scratch_fd;       /* if the spec has a monitor */
    int fanotify_fd;      /* if the spec is live */
    uint64_t total_bytes; /* for the progress; 0: unknown */
    /* Freezes or thaws the running container for the helper. */
    enum atl_code (*pause)(void *user, bool freeze, struct atl_error *err);
    /* Starts the container of a live restore. If the restore then fails, the transfer kills the container. */
    enum atl_code (*start)(void *user, struct atl_error *err);
    void *user;
    uint64_t read_bytes; /* result: the bytes of the files that a backup has read */
    bool may_retry;      /* result: the backup may succeed without the previous one */
};
/* Returns when both programs have ended. Errors: ATL_E_CANCELLED; ATL_E_IO with their message. */
enum atl_code compute_ct_transfer_wait(struct compute_ct_task *worker, struct compute_ct_transfer *transfer,
                                       struct atl_error *err);
/* Reads and checks all chunks of a snapshot on a backup server. Errors: as for a transfer. */
enum atl_code compute_ct_check_snapshot_wait(struct compute_ct_task *worker,
                                             const Atoll__Backup__V1__BackupPlace *place,
                                             struct atl_error *err);

/*
 * Returns a spec with the id map and the volumes of worker->doc for which `includes` is true, in the
 * worker's arena. The other mount points are covered. Errors: ATL_E_UNIMPLEMENTED the driver has no files.
 */
enum atl_code compute_ct_files_spec(struct compute_ct_task *worker,
                                    bool (*includes)(const char *slot, void *user), void *user,
                                    Atoll__Lxc__V1__FilesSpec **ret_spec, struct atl_error *err);

/*
 * Runs the transfer of a restore, and starts the container as early as possible. worker->doc must be the file
 * to write. checked: its configuration before the volumes were created.
 */
enum atl_code compute_ct_restore_live(struct compute_ct_task *worker, const Atoll__Lxc__V1__Config *checked,
                                      struct compute_ct_transfer *transfer, struct atl_error *err);

/* Answers a creation with `restore`. */
void compute_ct_start_restore(struct compute_ct_module *module, struct atl_request *request,
                              const Atoll__Lxc__V1__CreateRequest *create);
/* Fills the reserved file of the worker from a backup. It is a part of the create task. */
enum atl_code compute_ct_restore_new(struct compute_ct_task *worker, struct atl_error *err);

/* Rows of the table of operations. */
extern const struct compute_operation compute_ct_backup_operation, compute_ct_live_restore_operation;

#endif
