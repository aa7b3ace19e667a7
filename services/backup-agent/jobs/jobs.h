/*
 * The module for backups on request, backup jobs and test restores.
 *
 *   jobs.c               the module, and what its files share
 *   rpc_vzdump.c         /nodes/{node}/vzdump
 *   rpc_jobs.c           creates, changes, removes and starts jobs
 *   rpc_reports.c        lists jobs, their volumes and their runs
 *   scheduler.c          starts the runs and records their results
 *   run.c                the frame of both tasks: turns, log and mail
 *   queue.c              the order of the tasks of a node
 *   task_vzdump.c        backs up the guests
 *   task_restore_test.c  tests their newest backups
 */
#ifndef BACKUP_JOBS_JOBS_H
#define BACKUP_JOBS_JOBS_H

#include "atoll/backup/v1/jobs.atl.h"
#include "backup.h"
#include "core/jobs/file.h"
#include "core/jobs/schedule.h"
#include "tree/collection.h"

struct backup_jobs {
    struct backup_agent *agent;
    struct atl_task_reader *reader;
    struct backup_scheduler *scheduler;
};

/* The note of a task that has the id of the last task of compute-agent that it has followed. */
#define BACKUP_FOLLOWED_NOTE "followed"

extern const struct backup_module backup_jobs_module;

/* Errors: ATL_E_UNAVAILABLE the tree cache is not complete; ATL_E_STATE the file is not text. */
enum atl_code backup_jobs_read(const struct backup_agent *agent, struct atl_arena *arena,
                               struct atl_objects *ret_file, struct atl_error *err);
/* Finds a job of this type. Errors: ATL_E_ABSENT. */
enum atl_code backup_jobs_require(const struct atl_objects *file, const char *type, const char *id,
                                  struct atl_section **ret_section, struct atl_error *err);
/* Returns the type of job that the request's method handles. */
const char *backup_jobs_type(const struct atl_request *request);
/* Returns the guests of the cluster. They borrow from the tree cache. */
struct backup_guests backup_jobs_guests(const struct backup_agent *agent, struct atl_arena *arena);
/* Returns the guests that the options select on all nodes. */
struct backup_guests backup_jobs_select(const struct backup_agent *agent,
                                        const Atoll__Backup__V1__VzdumpOptions *options,
                                        struct atl_arena *arena);
/* Returns a specification without guests, for the settings (may be NULL) and this node's defaults. */
Atoll__Backup__V1__RunSpec *backup_jobs_spec(const struct backup_agent *agent,
                                             const Atoll__Backup__V1__VzdumpSettings *settings,
                                             const char *job, struct atl_arena *arena);
/* Requires a privilege on the path PREFIX + name. Errors: ATL_E_DENIED. */
enum atl_code backup_jobs_permit(const struct backup_agent *agent, struct atl_request *request,
                                 const char *prefix, const char *name, const char *privilege,
                                 struct atl_error *err);
/* Checks that the storage exists and accepts backups, and that the pool exists. Errors: ATL_E_INVALID. */
enum atl_code backup_jobs_check_names(const struct backup_agent *agent,
                                      const Atoll__Backup__V1__VzdumpOptions *options, struct atl_error *err);
/* Returns an option of a storage as text. Returns "" if it is not set, and NULL if there is no storage. */
const char *backup_jobs_storage_option(const struct backup_agent *agent, const char *storage,
                                       const char *option, struct atl_arena *arena);
/* Stops the node's tasks of type vzdump. */
void backup_jobs_stop_running(const struct backup_jobs *jobs);

void backup_vzdump_serve(struct backup_jobs *jobs);
void backup_jobs_serve(struct backup_jobs *jobs);
void backup_rpc_list_jobs(struct backup_jobs *jobs, struct atl_request *request,
                          const Atoll__Backup__V1__JobsRequest *in);
void backup_rpc_get_job(struct backup_jobs *jobs, struct atl_request *request,
                        const Atoll__Backup__V1__JobRequest *in);
void backup_rpc_included_volumes(struct backup_jobs *jobs, struct atl_request *request,
                                 const Atoll__Backup__V1__JobRequest *in);
void backup_rpc_list_uncovered(struct backup_jobs *jobs, struct atl_request *request,
                               const Atoll__Backup__V1__JobsRequest *in);
void backup_rpc_list_runs(struct backup_jobs *jobs, struct atl_request *request,
                          const Atoll__Backup__V1__JobsRequest *in);
enum atl_code backup_rpc_analyze_schedule(struct backup_jobs *jobs, struct atl_request *request,
                                          const Atoll__Backup__V1__ScheduleRequest *in,
                                          struct atl_error *err);

struct backup_scheduler *backup_scheduler_new(struct backup_jobs *jobs);
void backup_scheduler_free(struct backup_scheduler *scheduler);
/* Makes the scheduler look at the jobs soon. */
void backup_scheduler_wake(struct backup_scheduler *scheduler);
/* Returns the job's state from the tree cache, at the present time. */
struct backup_schedule backup_scheduler_load(const struct backup_agent *agent,
                                             const Atoll__Backup__V1__JobEntry *job, struct atl_arena *arena);
/* Adds the state to the transaction, on condition that the stored one has not changed. */
void backup_scheduler_store(const struct backup_agent *agent, const struct backup_schedule *schedule,
                            struct atl_txn *txn);

atl_task_fn backup_task_vzdump, backup_task_restore_test;

#endif
