/* The jobs in jobs.cfg. Sections of other types, such as realm-sync, are kept. Pure. */
#ifndef BACKUP_CORE_JOBS_FILE_H
#define BACKUP_CORE_JOBS_FILE_H

#include "atoll/backup/v1/jobs.pb-c.h"
#include "pure/config/collection.h"

#define BACKUP_JOBS_FILE  "jobs.cfg"
#define BACKUP_JOB_VZDUMP "vzdump"
#define BACKUP_JOB_TEST   "restore-test"

/*
 * Returns the collection of the jobs of a type. A section's message is a JobEntry. A change also takes
 * starttime and dow, and a new selection or target replaces the old one.
 */
const struct atl_collection *backup_job_collection(const char *type);

/* Returns the path of the file that records the runs of a job. */
char *backup_job_state_path(const char *id, struct atl_arena *arena);

/* Removes a guest from `vmid` and `exclude`. Returns false if neither names it. The selection may end up
 * empty. */
bool backup_job_forget_guest(Atoll__Backup__V1__JobEntry *job, uint32_t vmid, struct atl_arena *arena);

/* Checks that the job can run, for example after an edit by hand. Errors: ATL_E_INVALID. */
enum atl_code backup_job_check(const struct atl_section *section, struct atl_error *err);

bool backup_job_is_enabled(const Atoll__Backup__V1__JobEntry *job);

#endif
