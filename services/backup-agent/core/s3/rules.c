/* The rules for endpoints, stores in buckets, and locks; see rules.h. */
#include "core/s3/rules.h"

#include <string.h>

#include "backup/format/snapshot.h"
#include "core/s3/sign.h"
#include "core/store/settings.h"
#include "core/store/sync_request.h"
#include "pure/base/text.h"
#include "pure/formats/ip.h"

/* A provider refuses a date that has passed when the request arrives. */
constexpr int LOCK_DAY_S = 86400;
constexpr int GENERATION_DAYS_DEFAULT = 10;
constexpr int LOCK_MARGIN_S = 10;

Atoll__Datastore__V1__Account *backup_s3_find_account(const Atoll__Datastore__V1__StoresFile *file,
                                                      const char *id)
{
    for (size_t i = 0; i < file->n_accounts; i++)
        if (atl_text_is(file->accounts[i]->endpoint->id, id))
            return file->accounts[i];
    return NULL;
}

enum atl_code backup_s3_need_account(const Atoll__Datastore__V1__StoresFile *file, const char *id,
                                     const char *field, struct atl_error *err)
{
    if (backup_s3_find_account(file, id) != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, field, "S3 endpoint '%s' does not exist on this node", id);
}

static enum atl_code check_rate(const char *text, const char *field, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    uint32_t kib_s = 0;
    if (text == NULL || backup_rate_from_text(text, &arena, &kib_s))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, field, "%s must be a size such as 10MiB", field);
}

enum atl_code backup_s3_check_endpoint(const Atoll__Datastore__V1__Endpoint *endpoint, struct atl_error *err)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *host = backup_s3_host(endpoint, NULL, &arena);
    struct atl_ip ip;
    if (!atl_ip_from_text(endpoint->endpoint, strlen(endpoint->endpoint), &ip) &&
        (host[0] == '\0' || host[strspn(host, letters)] != '\0'))
        return atl_fail(err, ATL_E_INVALID, "endpoint",
                        "endpoint must be a host name or an address, without https:// and without a port");
    ATL_TRY(check_rate(endpoint->settings->rate_in, "rate-in", err));
    return check_rate(endpoint->settings->rate_out, "rate-out", err);
}

bool backup_is_in_bucket(const Atoll__Datastore__V1__Store *store)
{
    return store->location != NULL && store->location->backend != NULL;
}

bool backup_is_read_only(const Atoll__Datastore__V1__Store *store)
{
    return backup_is_in_bucket(store) && store->location->read_only;
}

const char *backup_s3_prefix(const Atoll__Datastore__V1__Store *store)
{
    return store->location->store_prefix ?: store->store;
}

int64_t backup_s3_point_in_time(const Atoll__Datastore__V1__Store *store)
{
    const char *text = store->settings != NULL ? store->settings->point_in_time : NULL;
    int64_t time = 0;
    return text != NULL && atl_pbs_time_from_text(text, &time) ? time : 0;
}

enum atl_code backup_s3_check_store(const Atoll__Datastore__V1__StoresFile *file,
                                    const Atoll__Datastore__V1__Store *store, struct atl_error *err)
{
    static const Atoll__Datastore__V1__Settings no_settings = ATOLL__DATASTORE__V1__SETTINGS__INIT;
    static const Atoll__Datastore__V1__Location no_location = ATOLL__DATASTORE__V1__LOCATION__INIT;
    const Atoll__Datastore__V1__Settings *settings = store->settings ?: &no_settings;
    const Atoll__Datastore__V1__Location *location = store->location ?: &no_location;
    const bool has_bucket = location->backend != NULL, reads = location->read_only,
               locks = location->lock_mode != NULL;
    const struct {
        const char *field;
        bool is_given, is_allowed;
        const char *fault;
    } rules[] = {
        {"store-prefix", location->store_prefix != NULL, has_bucket, "needs backend"},
        {"read-only", reads, has_bucket, "needs backend"},
        {"lock-mode", locks, has_bucket, "needs backend"},
        {"lock-mode", locks, !reads, "does not work with read-only"},
        {"lock-days", locks, settings->has_lock_days, "is required with lock-mode"},
        {"lock-days", settings->has_lock_days, locks, "needs lock-mode"},
        {"lock-generation", settings->has_lock_generation, locks, "needs lock-mode"},
        {"point-in-time", settings->point_in_time != NULL, reads, "needs read-only"},
        {"point-in-time", settings->point_in_time != NULL, backup_s3_point_in_time(store) > 0,
         "must be a time in UTC, such as 2026-01-31T11:00:00Z"},
        {"refresh-schedule", settings->refresh_schedule != NULL, reads, "needs read-only"},
        {"gc-schedule", settings->gc_schedule != NULL, !reads, "does not work with read-only"},
        {"prune-backups", settings->prune_backups != NULL, !reads, "does not work with read-only"},
        {"verify-new", settings->verify_new, !has_bucket, "does not work with backend; use verify-schedule"},
    };
    for (size_t i = 0; i < ATL_COUNT(rules); i++)
        if (rules[i].is_given && !rules[i].is_allowed)
            return atl_fail(err, ATL_E_INVALID, rules[i].field, "%s %s", rules[i].field, rules[i].fault);
    if (!has_bucket)
        return ATL_OK;
    if (location->backend->client == NULL || location->backend->bucket == NULL)
        return atl_fail(err, ATL_E_INVALID, "backend", "backend needs client and bucket");
    return backup_s3_need_account(file, location->backend->client, "backend", err);
}

enum atl_code backup_s3_check_job(const Atoll__Datastore__V1__StoresFile *file,
                                  const Atoll__Datastore__V1__Job *job, struct atl_error *err)
{
    const char *name = job->store->store;
    if (job->refresh && !backup_is_in_bucket(job->store))
        return atl_fail(err, ATL_E_INVALID, "store", "backup store '%s' does not lie in a bucket", name);
    if (backup_is_in_bucket(job->store) && (job->sync != NULL || job->move != NULL))
        return atl_fail(err, ATL_E_INVALID, "store",
                        "backup store '%s' lies in a bucket; create the job on a store in a folder", name);
    if (backup_is_read_only(job->store) && !job->refresh && job->verify == NULL && job->change_owner == NULL)
        return atl_fail(err, ATL_E_INVALID, "store", "backup store '%s' is attached only for reading", name);
    if (job->sync == NULL || !job->sync->s3)
        return ATL_OK;
    const Atoll__Datastore__V1__Store *target = backup_find_store(file, job->sync->remote);
    if (target == NULL || !backup_is_in_bucket(target) || backup_is_read_only(target))
        return atl_fail(err, ATL_E_INVALID, "remote",
                        "'%s' is not a backup store of this node that writes to a bucket", job->sync->remote);
    return ATL_OK;
}

enum atl_code backup_s3_check_unused_endpoint(const Atoll__Datastore__V1__StoresFile *file, const char *id,
                                              struct atl_error *err)
{
    for (size_t i = 0; i < file->n_stores; i++) {
        const Atoll__Datastore__V1__Store *store = file->stores[i];
        if (backup_is_in_bucket(store) && atl_text_is(store->location->backend->client, id))
            return atl_fail(err, ATL_E_STATE, NULL, "S3 endpoint '%s' is used by backup store '%s'", id,
                            store->store);
    }
    return ATL_OK;
}

enum atl_code backup_s3_check_unused_store(const Atoll__Datastore__V1__StoresFile *file, const char *store,
                                           struct atl_error *err)
{
    for (size_t i = 0; i < file->n_syncs; i++) {
        const Atoll__Datastore__V1__Sync *sync = file->syncs[i];
        if (sync->s3 && strcmp(sync->remote, store) == 0)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "backup store '%s' is used by sync job '%s' of backup store '%s'", store,
                            sync->id, sync->store);
    }
    return ATL_OK;
}

enum atl_code backup_s3_plan_lock(const Atoll__Datastore__V1__Store *store, int64_t backup_time, int64_t now,
                                  struct backup_s3_lock *ret_lock, struct atl_error *err)
{
    const Atoll__Datastore__V1__Settings *settings = store->settings;
    if (store->location->lock_mode == NULL) {
        *ret_lock = (struct backup_s3_lock){0};
        return ATL_OK;
    }
    if (backup_time > now + LOCK_DAY_S)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "its date lies in the future, so its lock would last too long");
    const int64_t generation =
        (int64_t)(settings->has_lock_generation ? settings->lock_generation : GENERATION_DAYS_DEFAULT) *
        LOCK_DAY_S;
    const int64_t needed = backup_time + (int64_t)settings->lock_days * LOCK_DAY_S;
    *ret_lock = (struct backup_s3_lock){
        needed, generation > 0 ? (needed + generation - 1) / generation * generation : needed};
    return ATL_OK;
}

static int64_t add_margin(int64_t date, int64_t now)
{
    return date > now + LOCK_MARGIN_S ? date : now + LOCK_MARGIN_S;
}

int64_t backup_s3_extension_date(const struct backup_s3_object *object, struct backup_s3_lock lock,
                                 int64_t now)
{
    return lock.needed > now && object->locked_until < lock.needed ? add_margin(lock.granted, now) : 0;
}

int64_t backup_s3_upload_date(const struct backup_s3_object *object, struct backup_s3_lock lock, int64_t now)
{
    const bool is_locked = lock.needed != 0 && object->locked_until > now;
    return backup_s3_extension_date(object, lock, now)
               ?: is_locked ? add_margin(object->locked_until, now)
                            : 0;
}
