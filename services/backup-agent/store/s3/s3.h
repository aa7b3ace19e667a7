/* Backup stores in buckets, as the rest of the helper sees them. README.md has the design. All functions
 * block. */
#ifndef BACKUP_STORE_S3_H
#define BACKUP_STORE_S3_H

#include "core/s3/rules.h"
#include "store/work/work.h"

/* Like backup_store_init(), for any store. One in a bucket gets a driver that can only read. Sends no
 * request. */
enum atl_code backup_store_open(struct backup_store *store, const Atoll__Datastore__V1__Store *config,
                                const char *state_dir, struct atl_error *err);

/* The ledger's file in memory. It is empty for a store in a folder. */
struct backup_ledger_file {
    char *text;
    size_t size;
};
enum atl_code backup_ledger_file_init(struct backup_ledger_file *file, int store_fd, struct atl_error *err);
void backup_ledger_file_done(struct backup_ledger_file *file);
#define BACKUP_LEDGER_FILE_AT_EXIT ATL_CLEANUP(backup_ledger_file_done)
/* Returns the end of the snapshot's lock, or 0. */
int64_t backup_ledger_file_find_lock(const struct backup_ledger_file *file, const struct backup_ref *ref);

/* Deletes the snapshots of a request in any store, or none. Errors: those of backup_deletion_judge(). */
enum atl_code backup_delete_snapshots(const struct backup_work *work,
                                      const Atoll__Datastore__V1__DeleteSnapshotsRequest *request,
                                      struct atl_error *err);

/* Answers ListBuckets if `bucket` is NULL, and otherwise CheckEndpoint. */
struct backup_s3_query {
    const char *state_dir, *endpoint, *bucket, *prefix;
};
enum atl_code backup_s3_answer_query(const struct backup_s3_query *query, struct atl_arena *arena,
                                     const ProtobufCMessage **ret_answer, struct atl_error *err);

/*
 * Prepares the folder of any new store. For one in a bucket, it probes and claims the bucket, and reads its
 * snapshots. Errors: INVALID the folder belongs to another store; CONFLICT another node writes to the prefix.
 */
enum atl_code backup_bucket_create(struct atl_task *task, const Atoll__Datastore__V1__Job *job,
                                   struct atl_error *err);

/* Runs a refresh, verification, prune, deletion or collection of a store in a bucket, or a sync to one. */
enum atl_code backup_bucket_run(struct atl_task *task, const Atoll__Datastore__V1__Job *job,
                                struct atl_error *err);

#endif
