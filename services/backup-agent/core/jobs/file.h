/* The jobs in jobs.cfg. Sections of other types, such as realm-sync, are kept. Pure. */
#ifndef BACKUP_CORE_JOBS_FILE_H
#define BACKUP_CORE_JOBS_FILE_H

#include "atoll/backup/v1/jobs.pb-c.h"
#include "pure/codec.h"

#define BACKUP_JOBS_FILE  "jobs.cfg"
#define BACKUP_JOB_VZDUMP "vzdump"
#define BACKUP_JOB_TEST   "restore-test"

struct backup_jobs_file {
    struct atl_section *sections; /* each message is a JobEntry with timing, settings and options */
    size_t count;
};

/* Errors: ATL_E_INVALID the file is not text. */
ATL_MUST_CHECK enum atl_code backup_jobs_parse(const char *text, size_t size, struct atl_arena *arena,
                                               struct backup_jobs_file *ret_file, struct atl_error *err);
void backup_jobs_write(const struct backup_jobs_file *file, struct atl_buf *out);

/* Returns the first section with this id, of any type, or NULL. */
struct atl_section *backup_jobs_find(const struct backup_jobs_file *file, const char *id);
/* Appends an empty job. */
struct atl_section *backup_jobs_add(struct backup_jobs_file *file, const char *type, const char *id,
                                    struct atl_arena *arena);
void backup_jobs_remove(struct backup_jobs_file *file, struct atl_section *section);

/*
 * Applies the parameters of a request that creates or changes a job, including delete, starttime and dow. A
 * new selection or target replaces the old one. Errors: ATL_E_INVALID; the section is then undefined.
 */
ATL_MUST_CHECK enum atl_code backup_job_change(struct atl_section *section, const struct atl_message *table,
                                               const ProtobufCMessage *request, struct atl_arena *arena,
                                               struct atl_error *err);

/* Removes a guest from `vmid` and `exclude`. Returns false if neither names it. The selection may end up
 * empty. */
bool backup_job_forget_guest(Atoll__Backup__V1__JobEntry *job, uint32_t vmid, struct atl_arena *arena);

/* Checks that the job can run, for example after an edit by hand. Errors: ATL_E_INVALID. */
ATL_MUST_CHECK enum atl_code backup_job_check(const struct atl_section *section, struct atl_error *err);

bool backup_job_is_enabled(const Atoll__Backup__V1__JobEntry *job);

#endif
