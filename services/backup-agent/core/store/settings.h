/* The settings of stores and sync jobs: their checks, their changes, and when their jobs are due. */
#ifndef BACKUP_CORE_STORE_SETTINGS_H
#define BACKUP_CORE_STORE_SETTINGS_H

#include "atoll/datastore/v1/server.pb-c.h"
#include "pure/codec/contract.h"
#include "pure/formats/calendar.h"

struct atl_arena;

constexpr int BACKUP_STORES_BYTES_MAX = 16 << 20;

/* Gives each entry of the file its settings, if it has none. */
void backup_fill_stores(Atoll__Datastore__V1__StoresFile *file, struct atl_arena *arena);
/* Reads and fills the file stores.json. Errors: INVALID. */
enum atl_code backup_decode_stores(const char *text, size_t length, struct atl_arena *arena,
                                   Atoll__Datastore__V1__StoresFile **ret_file, struct atl_error *err);

/* Both return NULL if there is none. */
Atoll__Datastore__V1__Store *backup_find_store(const Atoll__Datastore__V1__StoresFile *file,
                                               const char *name);
Atoll__Datastore__V1__Sync *backup_find_sync(const Atoll__Datastore__V1__StoresFile *file, const char *store,
                                             const char *id);

/* Errors: EXISTS the name or the folder is taken; LIMIT; INVALID. */
enum atl_code backup_check_new_store(const Atoll__Datastore__V1__StoresFile *file,
                                     const Atoll__Datastore__V1__Store *store, struct atl_error *err);
/* The settings may be NULL. Errors: INVALID. */
enum atl_code backup_check_settings(const Atoll__Datastore__V1__Settings *settings, struct atl_error *err);
/* `direction` NULL means a pull. */
enum atl_code backup_check_sync(const Atoll__Datastore__V1__SyncSettings *settings, const char *direction,
                                struct atl_error *err);

/* Clears the fields that `deleted` lists, then copies those of `given`. Both may be NULL. Errors: INVALID. */
enum atl_code backup_change_settings(const struct atl_message *table, ProtobufCMessage *settings,
                                     const ProtobufCMessage *given, const char *deleted,
                                     struct atl_arena *arena, struct atl_error *err);

/* True if the schedule (may be NULL) has an event after `since` and not after `now`. */
bool backup_is_due(const char *schedule, int64_t since, int64_t now, atl_zone_fn *zone);

/* Returns the times for verification, with the default. NULL and "never" are never due. */
const char *backup_verify_schedule(const Atoll__Datastore__V1__Store *store);

#endif
