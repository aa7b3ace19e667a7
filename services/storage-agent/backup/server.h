/* The steps that a change to a storage of type pbs has in addition: its secrets and the first contact. */
#ifndef STORAGE_BACKUP_SERVER_H
#define STORAGE_BACKUP_SERVER_H

#include "atoll/storage/v1/scan.atl.h"
#include "storage.h"

/* Lives in the job's arena. */
struct storage_server_change {
    const char *id;
    Atoll__Storage__V1__Config *settings; /* those of the request, without the secrets */
    const char *removed;                  /* the request's `delete`, or NULL */
    struct storage_secrets secrets;       /* those that the request sets */
    bool removes_storage;
    bool key_is_new;
    const char *default_namespace;
    const char *warning;
};

/* Takes the secrets out of the settings (may be NULL) and checks them. Sets job->code if one is wrong. */
struct storage_server_change *storage_server_prepare(struct storage_job *job, const char *id,
                                                     const Atoll__Storage__V1__Config *settings);

/*
 * Logs in to the server of a new storage (job->storage), chooses the namespace, and continues the encryption
 * of the backups that it finds there. Blocks.
 */
enum atl_code storage_server_probe(struct storage_job *job, struct storage_server_change *change);

/* Adds the files of the secrets to the transaction. job->config is the configuration before the change. */
void storage_server_write(struct storage_job *job, const struct storage_server_change *change,
                          struct atl_txn *txn);

/* Adds the warnings to the request. Returns the JSON for `config` in the answer, or NULL. */
char *storage_server_report(struct storage_job *job, const struct storage_server_change *change);

/*
 * Give the secrets to the storages of a configuration: once from the cache, or from config-store.
 * storage_job_submit() does the first for a job that may contact a backup server.
 */
void storage_read_secrets(const struct storage_agent *agent, struct storage_config *config,
                          struct atl_arena *arena);
enum atl_code storage_fetch_password(struct atl_task *task, struct storage_config *config, const char *id,
                                     struct atl_arena *arena, struct atl_error *err);

void storage_rpc_scan_pbs(struct storage_agent *agent, struct atl_request *request,
                          const Atoll__Storage__V1__ScanPbsRequest *in);
void storage_serve_keys(struct storage_agent *agent);

#endif
