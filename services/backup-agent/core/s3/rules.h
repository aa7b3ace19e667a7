/* The rules for S3 endpoints, for stores in buckets, and for the dates of locks. */
#ifndef BACKUP_CORE_S3_RULES_H
#define BACKUP_CORE_S3_RULES_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "core/s3/ledger.h"

/* Returns NULL if there is none. */
Atoll__Datastore__V1__Account *backup_s3_find_account(const Atoll__Datastore__V1__StoresFile *file,
                                                      const char *id);
/* Errors: ABSENT, for the parameter `field`. */
enum atl_code backup_s3_need_account(const Atoll__Datastore__V1__StoresFile *file, const char *id,
                                     const char *field, struct atl_error *err);
/* The endpoint has settings. Errors: INVALID. */
enum atl_code backup_s3_check_endpoint(const Atoll__Datastore__V1__Endpoint *endpoint, struct atl_error *err);

bool backup_is_in_bucket(const Atoll__Datastore__V1__Store *store);
bool backup_is_read_only(const Atoll__Datastore__V1__Store *store);
const char *backup_s3_prefix(const Atoll__Datastore__V1__Store *store);
/* Returns 0 if the store has none. */
int64_t backup_s3_point_in_time(const Atoll__Datastore__V1__Store *store);

/* Checks that the settings of any store fit its location. Errors: INVALID; ABSENT the endpoint. */
enum atl_code backup_s3_check_store(const Atoll__Datastore__V1__StoresFile *file,
                                    const Atoll__Datastore__V1__Store *store, struct atl_error *err);
/* Checks that the job, and the target of its sync, fit their stores. Errors: INVALID. */
enum atl_code backup_s3_check_job(const Atoll__Datastore__V1__StoresFile *file,
                                  const Atoll__Datastore__V1__Job *job, struct atl_error *err);
/* Errors of both: STATE a store names the endpoint, or a sync job the store. */
enum atl_code backup_s3_check_unused_endpoint(const Atoll__Datastore__V1__StoresFile *file, const char *id,
                                              struct atl_error *err);
enum atl_code backup_s3_check_unused_store(const Atoll__Datastore__V1__StoresFile *file, const char *store,
                                           struct atl_error *err);

/* The lock that an object needs for one backup. Both are 0 without Object Lock. */
struct backup_s3_lock {
    int64_t needed;  /* the backup's date plus the period */
    int64_t granted; /* the date to set if the object's lock is too short; for a chunk, the end of the
                        generation */
};

/* Returns the lock of the backup's chunks. Errors: INVALID the date is in the future, which nobody could
 * undo. */
enum atl_code backup_s3_plan_lock(const Atoll__Datastore__V1__Store *store, int64_t backup_time, int64_t now,
                                  struct backup_s3_lock *ret_lock, struct atl_error *err);
/* Returns the date to which the lock of the object must be extended, or 0. */
int64_t backup_s3_extension_date(const struct backup_s3_object *object, struct backup_s3_lock lock,
                                 int64_t now);
/* Returns the lock of a new version, or 0. It also covers the backups that rely on the old version. */
int64_t backup_s3_upload_date(const struct backup_s3_object *object, struct backup_s3_lock lock, int64_t now);

#endif
