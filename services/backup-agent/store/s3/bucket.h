/* One task on a store in a bucket. For the files of this folder only. */
#ifndef BACKUP_STORE_S3_BUCKET_H
#define BACKUP_STORE_S3_BUCKET_H

#include <pthread.h>

#include "core/s3/layout.h"
#include "store/s3/client.h"
#include "store/s3/s3.h"

#define BACKUP_S3_LEDGER   "s3-ledger"   /* in .atoll */
#define BACKUP_S3_IDENTITY "s3-identity" /* in .atoll: "BUCKET/PREFIX ID"; the owner object names the id */

struct backup_bucket {
    const Atoll__Datastore__V1__Store *config;
    const char *identity;
    struct atl_arena arena;
    struct backup_s3 *s3;
    struct backup_store store; /* the folder with the copies of the manifests and indexes */
    struct backup_work work;
    struct backup_s3_ledger ledger; /* threads change only their own objects, and add none */
    pthread_mutex_t arena_lock;     /* guards the ledger's arena */
    int lock_fd;
    bool has_versions;
    bool is_listed;          /* the ledger is complete, and may be saved */
    size_t unreadable_count; /* of snapshots that the bucket has and the folder lacks */
};

struct backup_s3_objects {
    struct backup_s3_object **items;
    size_t count, capacity;
};

/* --- driver.c --- */

/* Reads the agent's file, which has the secrets. */
enum atl_code backup_s3_read_config(const char *state_dir, struct atl_arena *arena,
                                    Atoll__Datastore__V1__StoresFile **ret_file, struct atl_error *err);
/* Sets the account, the bucket, the prefix and the mode. */
enum atl_code backup_s3_fill_options(const Atoll__Datastore__V1__StoresFile *file,
                                     const Atoll__Datastore__V1__Store *config,
                                     struct backup_s3_options *options, struct atl_error *err);
/* Makes bucket->store read its chunks from the bucket. */
void backup_bucket_attach_driver(struct backup_bucket *bucket);

/* --- probe.c --- */

/* Checks that the provider does all that the store needs. */
enum atl_code backup_bucket_probe(struct backup_bucket *bucket, struct atl_error *err);
enum atl_code backup_bucket_claim(struct backup_bucket *bucket, bool takes_over, struct atl_error *err);
/* Errors: CONFLICT the owner object is missing, or names another store. */
enum atl_code backup_bucket_check_owner(struct backup_bucket *bucket, struct atl_error *err);

/* --- mirror.c --- */

/* Lists the bucket, fetches the new snapshots, and marks those as failed that it no longer holds intact. */
enum atl_code backup_bucket_refresh(struct backup_bucket *bucket, struct atl_error *err);
enum atl_code backup_bucket_save_ledger(const struct backup_bucket *bucket, struct atl_error *err);
/* Returns the entry of a snapshot's file, or NULL. */
struct backup_s3_object *backup_bucket_find_file(const struct backup_bucket *bucket,
                                                 const struct backup_ref *ref, const char *name);
/* Lists all snapshots of the folder. */
enum atl_code backup_bucket_list_snapshots(const struct backup_bucket *bucket, struct atl_arena *arena,
                                           struct backup_refs *refs, struct atl_error *err);

/* A snapshot in a folder. */
struct backup_original {
    const struct backup_store *store;
    struct backup_ref ref;
};
/* Puts a snapshot into the folder, from its original or, for NULL, from the bucket. Errors: INVALID or ABSENT
 * damage. */
enum atl_code backup_bucket_mirror(const struct backup_bucket *bucket, const struct backup_ref *ref,
                                   const struct backup_original *original, struct atl_error *err);
/* Checks a snapshot's files in the bucket, and its chunks in the ledger. Fits backup_work.check_snapshot. */
backup_snapshot_fn backup_bucket_check_snapshot;

/* Calls fn for each file that the manifest lists, after its check. A blob has an empty index. */
typedef enum atl_code backup_file_fn(void *user, const char *name, const struct atl_pbs_index *index,
                                     struct atl_error *err);
enum atl_code backup_visit_files(const struct backup_store *store, const struct backup_ref *ref,
                                 backup_file_fn *fn, void *user, struct atl_error *err);

/* --- upload.c --- */

struct backup_bucket_copy {
    struct backup_ref ref;                  /* in the bucket */
    const struct backup_original *original; /* NULL: only extend the locks */
    double start, end;                      /* the range of the progress */
};
/* Makes the bucket hold and lock all that a snapshot needs. */
enum atl_code backup_bucket_upload(struct backup_bucket *bucket, const struct backup_bucket_copy *copy,
                                   struct atl_error *err);

/* --- remove.c and sync.c --- */

/* Removes the manifest; the collection removes the rest. Fits backup_work.remove_snapshot. */
backup_snapshot_fn backup_bucket_remove_snapshot;
/* Fails if the ledger knows a lock. Fits backup_work.check_removal. */
backup_snapshot_fn backup_bucket_check_removal;
enum atl_code backup_bucket_collect(struct backup_bucket *bucket, struct atl_error *err);
enum atl_code backup_bucket_sync(struct backup_bucket *bucket, const Atoll__Datastore__V1__Job *job,
                                 struct atl_error *err);

#endif
