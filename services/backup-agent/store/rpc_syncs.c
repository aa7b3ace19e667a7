/* The methods for sync jobs. */
#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "store/stores.h"
#include "task/request.h"

constexpr int SYNCS_MAX = 256;

/* Returns NULL after it has answered that there is no such job. */
static Atoll__Datastore__V1__Sync *need_sync(const Atoll__Datastore__V1__StoresFile *file,
                                             struct atl_request *request, const char *store, const char *id)
{
    Atoll__Datastore__V1__Sync *sync = backup_find_sync(file, store, id);
    if (sync == NULL) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_ABSENT, "id", "sync job '%s' of backup store '%s' does not exist", id,
                       store);
        atl_request_fail(request, &error, NULL);
    }
    return sync;
}

void backup_handle_list_syncs(struct backup_stores *stores, struct atl_request *request,
                              const Atoll__Datastore__V1__StoreRequest *params)
{
    auto reply = pb_datastore_syncs_reply();
    size_t capacity = 0;
    backup_schedule_refresh(stores);
    if (backup_stores_need(stores->file, request, params->store) == NULL)
        return;
    for (size_t i = 0; i < stores->file->n_syncs; i++)
        if (strcmp(stores->file->syncs[i]->store, params->store) == 0)
            pb_datastore_syncs_reply_add_entry(&reply, atl_request_arena(request), &capacity,
                                               stores->file->syncs[i]);
    (void)atl_request_reply(request, &reply.base);
}

enum atl_code backup_check_remote(const struct backup_stores *stores, const char *storage,
                                  struct atl_error *err)
{
    const struct atl_file *file = atl_tree_cache_get(stores->agent->tree_cache, "storage.cfg");
    size_t length = strlen(storage);
    for (const char *line = file != NULL ? file->bytes : ""; *line != '\0';) {
        const char *name = atl_text_begins(line, "pbs:") ? line + 4 + strspn(line + 4, " \t") : "";
        if (strcspn(name, " \t\r\n") == length && strncmp(name, storage, length) == 0)
            return ATL_OK;
        line += strcspn(line, "\n");
        line += *line == '\n';
    }
    return atl_fail(err, ATL_E_INVALID, "remote", "'%s' is not a storage of type pbs", storage);
}

/* Returns false after it has answered why the job cannot be added. */
static bool check_new_sync(const struct backup_stores *stores, struct atl_request *request,
                           Atoll__Datastore__V1__Sync *sync)
{
    const Atoll__Datastore__V1__StoresFile *file = stores->file;
    auto job = pb_datastore_job();
    struct atl_error error = {0};
    job.sync = sync;
    job.store = backup_stores_need(file, request, sync->store);
    if (job.store == NULL)
        return false;
    if (backup_find_sync(file, sync->store, sync->id) != NULL)
        (void)atl_fail(&error, ATL_E_EXISTS, "id", "sync job '%s' already exists", sync->id);
    else if (file->n_syncs >= SYNCS_MAX)
        (void)atl_fail(&error, ATL_E_LIMIT, NULL, "a node has at most %d sync jobs", SYNCS_MAX);
    else if (backup_check_sync(sync->settings, sync->direction, &error) == ATL_OK &&
             backup_s3_check_job(file, &job, &error) == ATL_OK && !sync->s3)
        error.code = backup_check_remote(stores, sync->remote, &error);
    if (error.code != ATL_OK)
        atl_request_fail(request, &error, NULL);
    return error.code == ATL_OK;
}

static void add_sync(struct backup_stores *stores, struct atl_request *request,
                     Atoll__Datastore__V1__Sync *sync)
{
    struct atl_arena *arena = atl_request_arena(request);
    if (!check_new_sync(stores, request, sync))
        return;
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    pb_datastore_sync_set_changed(sync, atl_clock_wall_seconds());
    pb_datastore_stores_file_add_syncs(draft, arena, NULL, sync);
    backup_stores_answer(stores, request, draft, &(struct atl_error){0});
}

void backup_handle_create_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__CreateSyncRequest *params)
{
    auto sync = pb_datastore_sync();
    sync.id = params->id;
    sync.store = params->store;
    sync.remote = params->remote;
    sync.settings = params->settings;
    pb_datastore_sync_set_direction(&sync, params->direction ?: "pull");
    /* Not a real account, so the job owns exactly the groups that it has pulled. */
    sync.owner = atl_arena_format(atl_request_arena(request), "%s@sync", params->id);
    add_sync(stores, request, &sync);
}

struct bucket_sync_op { /* in the request's arena */
    struct backup_stores *stores;
    struct atl_request *request;
    Atoll__Datastore__V1__Sync sync;
    struct atl_list storages; /* that still need a key */
};

static void give_next_key(struct bucket_sync_op *op);

static void on_key_given(const struct atl_reply *reply, void *user)
{
    struct bucket_sync_op *op = user;
    const char *storage = op->storages.items[op->storages.count];
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    atl_request_warn(
        op->request,
        "storage '%s' has a new key; keep the output of 'atoll storage key list %s' outside the cluster",
        storage, storage);
    give_next_key(op);
}

/* Gives each storage a key with the rights of the user, and then adds the job. */
static void give_next_key(struct bucket_sync_op *op)
{
    if (op->storages.count == 0) {
        add_sync(op->stores, op->request, &op->sync);
        return;
    }
    auto update = pb_storage_update_request();
    auto config = pb_storage_config();
    pb_storage_update_request_set_storage(&update, op->storages.items[--op->storages.count]);
    pb_storage_config_set_encryption_key(&config, "autogen");
    update.config = &config;
    (void)atl_bus_call(op->stores->agent->bus, &atl_rpc_storage_v1_Storage_Update, &update.base,
                       &(const struct atl_call_options){.parent = op->request}, on_key_given, op);
}

void backup_handle_create_bucket_sync(struct backup_stores *stores, struct atl_request *request,
                                      const Atoll__Datastore__V1__CreateBucketSyncRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct bucket_sync_op *op = atl_arena_new(arena, struct bucket_sync_op);
    *op = (struct bucket_sync_op){.stores = stores, .request = request, .sync = pb_datastore_sync()};
    Atoll__Datastore__V1__Sync *sync = &op->sync;
    sync->id = params->id;
    sync->store = params->store;
    sync->remote = params->remote;
    sync->settings = params->settings;
    pb_datastore_sync_set_direction(sync, "push");
    pb_datastore_sync_set_s3(sync, true);
    /* The jobs of several stores may have the same name and the same target. */
    sync->owner = atl_arena_format(arena, "%s+%s@sync", params->store, params->id);
    if (!check_new_sync(stores, request, sync))
        return;
    const struct atl_list plain = backup_stores_find_storages(stores, params->store, true, arena);
    if (params->setup)
        op->storages = plain;
    else if (plain.count > 0 && (params->settings == NULL || !params->settings->has_encrypted_only))
        atl_request_warn(
            request,
            "the job will refuse the backups of storage '%s', because they are not encrypted; run "
            "'atoll storage set %s --encryption-key autogen'",
            plain.items[0], plain.items[0]);
    give_next_key(op);
}

void backup_handle_update_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__UpdateSyncRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    Atoll__Datastore__V1__Sync *sync = need_sync(draft, request, params->store, params->id);
    struct atl_error error = {0};
    if (sync == NULL)
        return;
    pb_datastore_sync_set_changed(sync, atl_clock_wall_seconds());
    if (atl_authorizer_require(
            stores->agent->authorizer, atl_request_principal(request),
            atl_arena_format(arena, "/%s/%s", sync->s3 ? "datastore" : "storage", sync->remote),
            (const char *const[]){"Datastore.Allocate", NULL}, &error) == ATL_OK &&
        backup_change_settings(&atl_msg_datastore_v1_SyncSettings, &sync->settings->base,
                               (const void *)params->settings, params->delete_, arena, &error) == ATL_OK)
        error.code = backup_check_sync(sync->settings, sync->direction, &error);
    backup_stores_answer(stores, request, draft, &error);
}

void backup_handle_delete_sync(struct backup_stores *stores, struct atl_request *request,
                               const Atoll__Datastore__V1__SyncRequest *params)
{
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, atl_request_arena(request));
    const Atoll__Datastore__V1__Sync *sync = need_sync(draft, request, params->store, params->id);
    if (sync == NULL)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < draft->n_syncs; i++)
        if (draft->syncs[i] != sync)
            draft->syncs[kept++] = draft->syncs[i];
    draft->n_syncs = kept;
    backup_stores_answer(stores, request, draft, &(struct atl_error){0});
}

void backup_handle_run_sync(struct backup_stores *stores, struct atl_request *request,
                            const Atoll__Datastore__V1__SyncRequest *params)
{
    auto job = pb_datastore_job();
    job.store = backup_find_store(stores->file, params->store);
    job.sync = need_sync(stores->file, request, params->store, params->id);
    if (job.sync != NULL)
        backup_job_reply(stores, request, atl_task_owner(request), &job);
}
