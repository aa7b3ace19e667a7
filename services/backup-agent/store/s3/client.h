/*
 * The calls to one prefix of a bucket. They block, keep the rate limits, retry, and are thread-safe.
 *
 * Keys are relative to the prefix, and the ids of versions are words (core/s3/answer.h). Errors: ABSENT no
 * such object or version; DENIED and UNIMPLEMENTED the provider refuses the call; CANCELLED; IO all other
 * failures.
 */
#ifndef BACKUP_STORE_S3_CLIENT_H
#define BACKUP_STORE_S3_CLIENT_H

#include <stdatomic.h>

#include "atoll/datastore/v1/server.pb-c.h"
#include "backup/format/lanes.h"
#include "core/s3/ledger.h"
#include "pure/access/acl.h"

/* All pointers are borrowed. */
struct backup_s3_options {
    const Atoll__Datastore__V1__Account *account;
    const char *bucket, *prefix;
    const char *lock_mode;     /* of the locks that it sets; NULL: governance */
    uint32_t upload_kib_s;     /* applies if it is below the limit of the endpoint; 0: none */
    bool is_impatient;         /* a user waits for the answer */
    const atomic_bool *cancel; /* may be NULL */
};

struct backup_s3_counters {
    _Atomic uint64_t gets, puts, deletes;
    _Atomic uint64_t extensions; /* these are also among the puts */
    _Atomic uint64_t slowdowns, uploaded_bytes, downloaded_bytes;
};

struct backup_s3;
/* Does not connect. */
struct backup_s3 *backup_s3_new(const struct backup_s3_options *options);
void backup_s3_free(struct backup_s3 **s3);
#define BACKUP_S3_AT_EXIT ATL_CLEANUP(backup_s3_free)
const struct backup_s3_counters *backup_s3_counters(const struct backup_s3 *s3);
/* The number of threads that should call at the same time. */
unsigned int backup_s3_width(const struct backup_s3 *s3);

/* Replaces the content of `bytes`. Also fails with INVALID: the object is larger than `max_bytes`. */
enum atl_code backup_s3_get(struct backup_s3 *s3, const char *key, const char *id, size_t max_bytes,
                            struct atl_buf *bytes, struct atl_error *err);

struct backup_s3_put {
    const char *key;
    const struct atl_buf *bytes;
    const struct atl_pbs_sums *sums; /* of the bytes; NULL: not computed yet */
    int64_t locked_until;            /* 0: no lock */
    bool is_exclusive; /* fails with EXISTS if the key exists, unless the provider ignores the condition */
};
enum atl_code backup_s3_put(struct backup_s3 *s3, const struct backup_s3_put *put, struct atl_arena *arena,
                            struct backup_s3_version *ret_version, struct atl_error *err);
/* A missing version is no error. */
enum atl_code backup_s3_delete(struct backup_s3 *s3, const char *key, const char *id, struct atl_error *err);

enum atl_code backup_s3_extend_lock(struct backup_s3 *s3, const char *key, const char *id, int64_t until,
                                    struct atl_error *err);
/* Returns 0 for a version without a lock, or with a lock in a weaker mode than that of the options. */
enum atl_code backup_s3_read_lock(struct backup_s3 *s3, const char *key, const char *id, int64_t *ret_until,
                                  struct atl_error *err);

enum atl_code backup_s3_has_versions(struct backup_s3 *s3, bool *ret_has_versions, struct atl_error *err);
/* Shows the ledger all objects in a folder of the prefix. */
enum atl_code backup_s3_list(struct backup_s3 *s3, const char *folder, bool has_versions,
                             struct backup_s3_ledger *ledger, struct atl_error *err);
/* The options have no bucket. */
enum atl_code backup_s3_list_buckets(struct backup_s3 *s3, struct atl_arena *arena, struct atl_list *names,
                                     struct atl_error *err);

#endif
