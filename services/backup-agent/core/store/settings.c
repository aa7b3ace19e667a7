/* The settings of stores and sync jobs; see settings.h. */
#include "core/store/settings.h"

#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/s3.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "core/s3/rules.h"
#include "core/store/filter.h"
#include "core/store/rights.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/config/collection.h"
#include "pure/storage/retention.h"

constexpr int STORES_MAX = 64;

Atoll__Datastore__V1__Store *backup_find_store(const Atoll__Datastore__V1__StoresFile *file, const char *name)
{
    return ATL_FIND_POINTER(file->stores, file->n_stores, store, name);
}

Atoll__Datastore__V1__Sync *backup_find_sync(const Atoll__Datastore__V1__StoresFile *file, const char *store,
                                             const char *id)
{
    for (size_t i = 0; i < file->n_syncs; i++)
        if (strcmp(file->syncs[i]->store, store) == 0 && strcmp(file->syncs[i]->id, id) == 0)
            return file->syncs[i];
    return NULL;
}

void backup_fill_stores(Atoll__Datastore__V1__StoresFile *file, struct atl_arena *arena)
{
    for (size_t i = 0; i < file->n_stores; i++)
        if (file->stores[i]->settings == NULL)
            file->stores[i]->settings = pb_datastore_settings_new(arena);
    for (size_t i = 0; i < file->n_syncs; i++)
        if (file->syncs[i]->settings == NULL)
            file->syncs[i]->settings = pb_datastore_sync_settings_new(arena);
    if (file->listen == NULL)
        file->listen = pb_datastore_listen_new(arena);
    for (size_t i = 0; i < file->n_accounts; i++)
        if (file->accounts[i]->endpoint->settings == NULL)
            file->accounts[i]->endpoint->settings = pb_datastore_endpoint_settings_new(arena);
}

static bool is_complete(const Atoll__Datastore__V1__StoresFile *file)
{
    for (size_t i = 0; i < file->n_stores; i++)
        if (file->stores[i]->store == NULL || file->stores[i]->path == NULL)
            return false;
    for (size_t i = 0; i < file->n_syncs; i++) {
        const Atoll__Datastore__V1__Sync *sync = file->syncs[i];
        if (sync->id == NULL || sync->store == NULL || sync->remote == NULL || sync->direction == NULL ||
            sync->owner == NULL || backup_find_store(file, sync->store) == NULL)
            return false;
    }
    for (size_t i = 0; i < file->n_accounts; i++) {
        const Atoll__Datastore__V1__Endpoint *endpoint = file->accounts[i]->endpoint;
        if (file->accounts[i]->secret == NULL || endpoint == NULL || endpoint->id == NULL ||
            endpoint->endpoint == NULL || endpoint->access_key == NULL)
            return false;
    }
    return true;
}

enum atl_code backup_decode_stores(const char *text, size_t length, struct atl_arena *arena,
                                   Atoll__Datastore__V1__StoresFile **ret_file, struct atl_error *err)
{
    ProtobufCMessage *message = NULL;
    ATL_TRY(atl_json_decode(&atl_msg_datastore_v1_StoresFile, text, length, arena, &message, err));
    if (!is_complete((const void *)message))
        return atl_fail(err, ATL_E_INVALID, NULL, "an entry is incomplete");
    *ret_file = (void *)message;
    backup_fill_stores(*ret_file, arena);
    return ATL_OK;
}

enum atl_code backup_check_new_store(const Atoll__Datastore__V1__StoresFile *file,
                                     const Atoll__Datastore__V1__Store *store, struct atl_error *err)
{
    if (backup_find_store(file, store->store) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "store", "backup store '%s' already exists", store->store);
    if (file->n_stores >= STORES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a node has at most %d backup stores", STORES_MAX);
    for (size_t i = 0; i < file->n_stores; i++) {
        const Atoll__Datastore__V1__Store *other = file->stores[i];
        if (backup_namespace_below(other->path, store->path) != NULL ||
            backup_namespace_below(store->path, other->path) != NULL)
            return atl_fail(err, ATL_E_EXISTS, "path", "'%s' overlaps the folder of backup store '%s'",
                            store->path, other->store);
    }
    ATL_TRY(backup_s3_check_store(file, store, err));
    return backup_check_settings(store->settings, err);
}

static enum atl_code check_schedule(const char *text, const char *field, struct atl_error *err)
{
    struct atl_calendar calendar;
    struct atl_error why = {0};
    if (text == NULL || atl_calendar_parse(text, &calendar, &why) == ATL_OK)
        return ATL_OK;
    return atl_fail_as(err, ATL_E_INVALID, field, why.text, why.coding);
}

enum atl_code backup_check_settings(const Atoll__Datastore__V1__Settings *settings, struct atl_error *err)
{
    struct atl_retention retention;
    if (settings == NULL)
        return ATL_OK;
    ATL_TRY(check_schedule(settings->gc_schedule, "gc-schedule", err));
    if (!atl_text_is(settings->verify_schedule, "never"))
        ATL_TRY(check_schedule(settings->verify_schedule, "verify-schedule", err));
    ATL_TRY(check_schedule(settings->prune_schedule, "prune-schedule", err));
    ATL_TRY(check_schedule(settings->refresh_schedule, "refresh-schedule", err));
    ATL_TRY(atl_retention_parse(settings->prune_backups, &retention, err));
    if (settings->prune_schedule != NULL && settings->prune_backups == NULL)
        return atl_fail(err, ATL_E_INVALID, "prune-backups", "prune-schedule needs prune-backups");
    return ATL_OK;
}

enum atl_code backup_check_sync(const Atoll__Datastore__V1__SyncSettings *settings, const char *direction,
                                struct atl_error *err)
{
    bool passes = false;
    if (settings == NULL)
        return ATL_OK;
    if (settings->resync_corrupt && direction != NULL && strcmp(direction, "push") == 0)
        return atl_fail(err, ATL_E_INVALID, "resync-corrupt", "resync-corrupt works only with a pull");
    ATL_TRY(check_schedule(settings->schedule, "schedule", err));
    return backup_filter_apply(settings->group_filter, "vm/100", &passes, err);
}

static bool is_setting(const struct atl_message *table, const char *name)
{
    return ATL_FIND(table->fields, table->count, name, name) != NULL;
}

enum atl_code backup_change_settings(const struct atl_message *table, ProtobufCMessage *settings,
                                     const ProtobufCMessage *given, const char *deleted,
                                     struct atl_arena *arena, struct atl_error *err)
{
    struct atl_list names = atl_list_from_text(deleted, arena);
    for (size_t i = 0; i < names.count; i++) {
        const struct atl_deletion deletion = {.name = names.items[i],
                                              .is_known = is_setting(table, names.items[i]),
                                              .is_set = given != NULL &&
                                                        atl_message_given(table, given, names.items[i])};
        ATL_TRY(atl_deletion_check(deletion, err));
        (void)atl_message_clear(table, settings, names.items[i]);
    }
    if (given != NULL)
        atl_message_merge(table, settings, given, arena);
    return ATL_OK;
}

const char *backup_verify_schedule(const Atoll__Datastore__V1__Store *store)
{
    if (store->settings->verify_schedule != NULL)
        return store->settings->verify_schedule;
    /* A provider charges for each byte that a verification downloads, and only the writer can repair a
     * bucket. */
    if (backup_is_in_bucket(store))
        return backup_is_read_only(store) ? NULL : "monthly";
    return "weekly";
}

bool backup_is_due(const char *schedule, int64_t since, int64_t now, atl_zone_fn *zone)
{
    struct atl_calendar calendar;
    int64_t next = 0;
    return schedule != NULL && atl_calendar_parse(schedule, &calendar, NULL) == ATL_OK &&
           atl_calendar_next(&calendar, since, zone, &next) && next <= now;
}
