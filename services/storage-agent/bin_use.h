/* What the listings and the deletions of backups and files need from the bin. */
#ifndef STORAGE_BIN_USE_H
#define STORAGE_BIN_USE_H

#include "drivers/bin_files.h"
#include "storage.h"

/* Lists the backups on the job's storage that are in the bin, in the job's arena. Call it in the loop. */
struct atl_list storage_job_hidden_backups(struct storage_job *job);
struct storage_bin_deletion storage_task_deletion(struct atl_task *task, const struct storage_target *target,
                                                  uint32_t days);

#endif
