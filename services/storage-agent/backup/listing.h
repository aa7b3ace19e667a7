/* Backups on the storages of this node. All functions that take a driver or fill a job block. */
#ifndef STORAGE_BACKUP_LISTING_H
#define STORAGE_BACKUP_LISTING_H

#include "atoll/backup/v1/place.atl.h"
#include "atoll/storage/v1/job.pb-c.h"
#include "core/prune.h"
#include "storage.h"

/* Lists the present and the deleted guests in the job's arena. vmid 0: all. Call it in the loop. */
struct storage_present_guests storage_find_present_guests(struct storage_job *job, uint32_t vmid);

struct storage_backups {
    /* The caller sets these. */
    const struct storage_definition *storage;
    const struct storage_driver *driver;
    const char *kind; /* NULL: both */
    uint32_t vmid;    /* 0: all guests */
    struct atl_arena *arena;
    struct storage_present_guests guests; /* the backups of others under their ids count as protected */
    struct atl_list hidden;               /* the backups in the bin, which are left out */
    bool only_former;                     /* lists only the backups of former guests; needs all guests */
    bool keeps_none;                      /* of those, whatever the retention is */

    struct storage_backup *items;
    size_t count;
    size_t capacity;
};

/* Lists the backups by guest, newest first, and marks them for the retention (NULL keeps all). */
enum atl_code storage_backups_list(struct storage_backups *backups, const char *retention,
                                   struct atl_error *err);
enum atl_code storage_backups_remove(const struct storage_backups *backups,
                                     const struct storage_backup *backup, struct atl_error *err);

/*
 * Checks that the job's volume can be protected without exceeding max-protected-backups. is_limited: the user
 * lacks Datastore.Allocate, so the default is 5. Errors: ATL_E_LIMIT.
 */
enum atl_code storage_check_protected_limit(struct storage_job *job, bool is_limited);

/* Refuses a change that takes the content backup from the storage of a job. Call it in the loop. */
enum atl_code storage_check_backup_jobs(struct storage_job *job, const struct storage_definition *storage,
                                        const Atoll__Storage__V1__UpdateRequest *update);

void storage_serve_inventory(struct storage_agent *agent); /* rpc_inventory.c */
void storage_serve_pruning(struct storage_agent *agent);   /* rpc_prune.c */
atl_task_fn storage_prune_task;
void storage_rpc_give_folder(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Backup__V1__GiveFolderRequest *in); /* store_folder.c */

atl_task_fn storage_prune_preview;

#endif
