/* Looks into jobs.cfg for the services that do not own it. Pure. */
#ifndef ATL_PURE_BACKUP_JOBS_H
#define ATL_PURE_BACKUP_JOBS_H

#include "pure/base/arena.h"

/* Returns the id of the first job that writes its backups to the storage or tests those on it, or NULL. */
const char *atl_backup_job_find(const void *jobs_cfg, size_t size, const char *storage,
                                struct atl_arena *arena);

#endif
