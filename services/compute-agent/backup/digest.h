/* The digest beside an archive. Both functions read the whole archive, and do nothing for a backup server. */
#ifndef COMPUTE_BACKUP_DIGEST_H
#define COMPUTE_BACKUP_DIGEST_H

#include "atoll/backup/v1/place.pb-c.h"
#include "compute.h"

/* Writes the digest of a committed archive. A failure is a warning. */
void compute_archive_note_digest(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place);
/* Checks the archive if it has a digest. Errors: ATL_E_IO it is damaged or unreadable; ATL_E_CANCELLED. */
enum atl_code compute_archive_check_digest(struct atl_task *task, const Atoll__Backup__V1__BackupPlace *place,
                                           struct atl_error *err);

#endif
