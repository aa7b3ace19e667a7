/* The shared declarations of the store module. All functions run in the agent's loop. */
#ifndef BACKUP_STORE_STORES_H
#define BACKUP_STORE_STORES_H

#include "atoll/datastore/v1/datastore.atl.h"
#include "backup.h"
#include "backup/format/key.h"
#include "core/s3/rules.h"
#include "core/store/settings.h"
#include "io/scheduler.h"
#include "store/state.h"

constexpr int BACKUP_DEFAULT_PORT = 8007;

struct backup_listener;
struct backup_query;
struct backup_garbage;

struct backup_stores {
    struct backup_agent *agent;
    char *program; /* atoll-backup-store */
    struct atl_arena arena;
    Atoll__Datastore__V1__StoresFile *file; /* in the arena; each save replaces it */
    struct atl_error file_error;            /* why the file could not be read; nothing is saved then */
    struct backup_listener *listener;       /* NULL until the node has a store */
    struct atl_scheduler *scheduler;
    struct backup_query *queries;
    struct backup_garbage *garbage;
    unsigned int logins; /* whose passwords are being checked */
};

/* --- module.c --- */

/* Returns a copy of the file, to be changed and saved. The settings of its entries are not NULL. */
Atoll__Datastore__V1__StoresFile *backup_stores_draft(const struct backup_stores *stores,
                                                      struct atl_arena *arena);
enum atl_code backup_stores_save(struct backup_stores *stores, const Atoll__Datastore__V1__StoresFile *draft,
                                 struct atl_error *err);
/* Saves the draft unless `error` is set, and answers with Nothing or the error. */
void backup_stores_answer(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__StoresFile *draft, struct atl_error *error);
/* Returns NULL after it has answered that there is no such store. */
Atoll__Datastore__V1__Store *backup_stores_need(const Atoll__Datastore__V1__StoresFile *file,
                                                struct atl_request *request, const char *name);

/* --- storages.c --- */

/* Lists the storages of the cluster that use the store. */
struct atl_list backup_stores_find_storages(const struct backup_stores *stores, const char *store,
                                            bool only_without_key, struct atl_arena *arena);
/* Errors: ATL_E_STATE a job uses one of these storages, or, unless is_forced, there is such a storage. */
enum atl_code backup_stores_check_unused(const struct backup_stores *stores, const char *store,
                                         bool is_forced, struct atl_error *err);

/* --- listener.c --- */

/* Listens as `listen` says, and creates the certificate if it is missing. Stops listening on an error. */
enum atl_code backup_listener_start(struct backup_stores *stores, const Atoll__Datastore__V1__Listen *listen,
                                    struct atl_error *err);
/* Starts or stops listening, as the file demands. */
void backup_listener_follow(struct backup_stores *stores);
void backup_listener_free(struct backup_listener *listener); /* connections continue */
Atoll__Datastore__V1__Server *backup_listener_describe(const struct backup_stores *stores,
                                                       struct atl_arena *arena);
/* The connection with this process has shown valid credentials. */
void backup_listener_trust(struct backup_listener *listener, int pid);
/* Returns false after too many failed logins. Otherwise the login counts as failed until it is refunded. */
bool backup_listener_admit_login(struct backup_listener *listener, int pid, const char *user);
void backup_listener_refund_login(struct backup_listener *listener, int pid, const char *user);
/* Adds the login to the audit log. */
void backup_listener_note_login(struct backup_listener *listener, int pid, const char *user, bool succeeded);

/* --- schedule.c --- */

/* Starts a task for a job, and answers with its UPID. */
void backup_job_reply(struct backup_stores *stores, struct atl_request *request, const char *user,
                      const Atoll__Datastore__V1__Job *job);
/* Records the tasks that have ended. This replaces stores->file. */
void backup_schedule_refresh(struct backup_stores *stores);
atl_scheduler_fn backup_schedule_pass;
/* Makes a garbage collection of the store due. */
void backup_schedule_note_garbage(const struct backup_stores *stores, const char *store);
void backup_schedule_done(struct backup_stores *stores);

/* --- report.c --- */

/* Sends the notification of a sync or a verification that has ended. Ignores other tasks. */
void backup_report_task(void *self, const struct atl_task_info *info);
/* Does the same for a scheduled one that could not start. type and id are those of its task. */
void backup_report_failed_start(const struct backup_stores *stores, const char *type, const char *id,
                                const char *reason);

/* --- the methods --- */

void backup_serve_stores(struct backup_stores *stores);
void backup_serve_endpoints(struct backup_stores *stores);
void backup_serve_store_server(struct backup_stores *stores);
void backup_handle_list_stores(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__NodeRequest *in);
void backup_handle_get_store(struct backup_stores *stores, struct atl_request *request,
                             const Atoll__Datastore__V1__StoreRequest *params);
void backup_handle_list_snapshots(struct backup_stores *stores, struct atl_request *request,
                                  const Atoll__Datastore__V1__StoreRequest *params);
void backup_handle_list_syncs(struct backup_stores *stores, struct atl_request *request,
                              const Atoll__Datastore__V1__StoreRequest *params);
void backup_handle_create_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__CreateSyncRequest *params);
void backup_handle_create_bucket_sync(struct backup_stores *stores, struct atl_request *request,
                                      const Atoll__Datastore__V1__CreateBucketSyncRequest *params);
void backup_handle_update_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__UpdateSyncRequest *params);
void backup_handle_delete_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__SyncRequest *params);
void backup_handle_run_sync(struct backup_stores *stores, struct atl_request *request,
                            const Atoll__Datastore__V1__SyncRequest *params);
/* Errors: INVALID the storage is not of type pbs. */
enum atl_code backup_check_remote(const struct backup_stores *stores, const char *storage,
                                  struct atl_error *err);
/* Answers with the abilities of a bucket or, for NULL, with the buckets of the endpoint. */
void backup_query_provider(struct backup_stores *stores, struct atl_request *request, const char *endpoint,
                           const char *bucket, const char *prefix);
/* Answers the preview of a deletion or a prune. */
void backup_query_removal(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__Job *job);
void backup_queries_done(struct backup_stores *stores);

#endif
