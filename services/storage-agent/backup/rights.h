/* The rights on backups, which follow the identity of their guests. Call these functions in the loop. */
#ifndef STORAGE_BACKUP_RIGHTS_H
#define STORAGE_BACKUP_RIGHTS_H

#include "core/inventory.h"
#include "storage.h"

/* Reads the present and the former guests with this id into the job's arena. vmid 0: all. */
struct storage_inventory *storage_read_owners(struct storage_job *job, uint32_t vmid);

/* Checks that the caller may use a backup on the job's storage. Errors: ATL_E_DENIED. */
enum atl_code storage_check_backup(struct storage_job *job, struct storage_inventory *owners,
                                   const struct storage_backup *backup, struct atl_error *err);

/* Describes the job's volume, which is a backup. The texts live in the job's arena. Any thread may call it.
 */
struct storage_backup storage_describe_backup(struct storage_job *job, const struct storage_info *info);

/*
 * Calls `then` if the caller may use the job's volume, and otherwise fails the job. For a backup, it first
 * reads the identity in a thread. `then` finds `extra` and `finish` unset.
 */
void storage_job_permit_volume(struct storage_job *job, void (*then)(struct storage_job *job));

#endif
