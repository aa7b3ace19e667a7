/* The methods that change stores and the server, or start their tasks. */
#include <string.h>

#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "bus/handlers.h"
#include "core/store/deletion.h"
#include "pure/storage/retention.h"
#include "store/stores.h"
#include "task/preview.h"
#include "task/request.h"
#include "tree/bin.h"

/* The task creates the account and the storage with the rights of the user, not with those of the agent. */
static void plan_storage(const struct backup_stores *stores, struct atl_request *request, char *storage,
                         char *server, Atoll__Datastore__V1__Job *job)
{
    const struct backup_agent *agent = stores->agent;
    const Atoll__Datastore__V1__Server *info = backup_listener_describe(stores, atl_request_arena(request));
    const struct atl_directory_node *node = atl_directory_node(agent->program->directory, agent->node);
    const char *address = info->listen->address;
    if (address == NULL || strcmp(address, "::") == 0 || strcmp(address, "0.0.0.0") == 0)
        address = node != NULL && node->address[0] != '\0' ? node->address : NULL;
    size_t size = 0;
    const uint8_t *assertion = atl_request_assertion(request, &size);
    pb_datastore_job_set_assertion(job, assertion, size);
    pb_datastore_job_set_server(job, server ?: address);
    pb_datastore_job_set_port(job, info->listen->port);
    job->fingerprint = info->fingerprint;
    job->storage = storage;
}

static void handle_create(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__CreateRequest *params)
{
    auto store = pb_datastore_store();
    auto job = pb_datastore_job();
    struct atl_error error = stores->file_error;
    size_t length = strlen(params->path);
    while (length > 1 && params->path[length - 1] == '/')
        length--;
    store.store = params->store;
    store.path = atl_arena_strndup(atl_request_arena(request), params->path, length);
    store.settings = params->settings;
    store.location = params->location;
    job.store = &store;
    pb_datastore_job_set_overwrite_in_use(&job, params->overwrite_in_use);
    if (params->overwrite_in_use && (!backup_is_in_bucket(&store) || backup_is_read_only(&store)))
        (void)atl_fail(&error, ATL_E_INVALID, "overwrite-in-use",
                       "overwrite-in-use needs backend without read-only");
    if (error.code != ATL_OK || (!atl_task_known(stores->agent->tasks, atl_request_id(request)) &&
                                 backup_check_new_store(stores->file, &store, &error) != ATL_OK)) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    job.namespace_ = params->namespace_;
    if (params->storage != NULL)
        plan_storage(stores, request, params->storage, params->server, &job);
    backup_task_reply(stores->agent, request, BACKUP_TASK_CREATE, store.store, &job.base);
}

static void handle_connect(struct backup_stores *stores, struct atl_request *request,
                           const Atoll__Datastore__V1__ConnectRequest *params)
{
    auto job = pb_datastore_job();
    job.store = backup_stores_need(stores->file, request, params->store);
    if (job.store == NULL)
        return;
    job.namespace_ = params->namespace_;
    plan_storage(stores, request, params->storage, params->server, &job);
    backup_task_reply(stores->agent, request, BACKUP_TASK_CONNECT, params->store, &job.base);
}

static void handle_update(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__UpdateRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    Atoll__Datastore__V1__Store *store = backup_stores_need(draft, request, params->store);
    struct atl_error error = {0};
    if (store == NULL)
        return;
    const int64_t point_in_time = backup_s3_point_in_time(store);
    pb_datastore_store_set_changed(store, atl_clock_wall_seconds());
    if (backup_change_settings(&atl_msg_datastore_v1_Settings, &store->settings->base,
                               (const void *)params->settings, params->delete_, arena, &error) == ATL_OK &&
        backup_s3_check_store(draft, store, &error) == ATL_OK)
        error.code = backup_check_settings(store->settings, &error);
    if (point_in_time != backup_s3_point_in_time(store))
        store->has_refresh_time = false; /* makes a refresh due */
    backup_stores_answer(stores, request, draft, &error);
}

static void reply_with_store_preview(const struct backup_stores *stores, struct atl_request *request,
                                     const Atoll__Datastore__V1__StoresFile *file, const char *store)
{
    struct atl_preview preview = {.arena = atl_request_arena(request)};
    atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "backup-store", store);
    for (size_t i = 0; i < file->n_syncs; i++)
        if (strcmp(file->syncs[i]->store, store) == 0)
            atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "sync-job", file->syncs[i]->id);
    const struct atl_list storages = backup_stores_find_storages(stores, store, false, preview.arena);
    for (size_t i = 0; i < storages.count; i++)
        atl_preview_add_named(
            &preview, ATL_PREVIEW_CHANGES, "note",
            atl_arena_format(preview.arena, "storage %s becomes inactive", storages.items[i]));
    atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "content-stays", store);
    (void)atl_request_reply(request, &atl_preview_answer(&preview)->base);
}

static void handle_delete(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__DeleteRequest *params)
{
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, atl_request_arena(request));
    const Atoll__Datastore__V1__Store *store = backup_stores_need(draft, request, params->store);
    if (store == NULL)
        return;
    struct atl_error error = {0};
    error.code = backup_s3_check_unused_store(draft, params->store, &error);
    if (error.code == ATL_OK)
        error.code = backup_stores_check_unused(stores, params->store, params->force, &error);
    if (atl_request_is_preview(request) && error.code == ATL_OK) {
        reply_with_store_preview(stores, request, draft, params->store);
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < draft->n_stores; i++)
        if (draft->stores[i] != store)
            draft->stores[kept++] = draft->stores[i];
    draft->n_stores = kept;
    kept = 0;
    for (size_t i = 0; i < draft->n_syncs; i++)
        if (strcmp(draft->syncs[i]->store, params->store) != 0)
            draft->syncs[kept++] = draft->syncs[i];
    draft->n_syncs = kept;
    backup_stores_answer(stores, request, draft, &error);
}

/* Sets the days for which the bin keeps the snapshots that the job removes. It keeps none of a bucket. */
static enum atl_code plan_bin(const struct backup_stores *stores, struct atl_request *request,
                              Atoll__Datastore__V1__Job *job, bool is_for_good, struct atl_error *err)
{
    if (!backup_is_in_bucket(job->store)) {
        pb_datastore_job_set_bin_days(job,
                                      is_for_good ? 0 : atl_bin_days_from_cache(stores->agent->tree_cache));
        return ATL_OK;
    }
    return atl_authorizer_require_destroy(
        stores->agent->authorizer, atl_request_principal(request),
        atl_arena_format(atl_request_arena(request), "/datastore/%s", job->store->store),
        "a deletion in a bucket", err);
}

static void start_job(struct backup_stores *stores, struct atl_request *request, const char *store,
                      Atoll__Datastore__V1__Job *job)
{
    struct atl_error error = {0};
    struct atl_retention retention;
    job->store = backup_stores_need(stores->file, request, store);
    if (job->store == NULL)
        return;
    if (job->prune != NULL && job->prune->prune_backups == NULL &&
        job->store->settings->prune_backups == NULL)
        (void)atl_fail(&error, ATL_E_INVALID, "prune-backups",
                       "the store has no retention; give prune-backups");
    else if (job->prune != NULL)
        error.code = atl_retention_parse(job->prune->prune_backups, &retention, &error);
    if (error.code == ATL_OK && job->prune != NULL && !job->prune->dry_run)
        error.code = plan_bin(stores, request, job, job->prune->for_good, &error);
    if (error.code != ATL_OK ||
        (atl_request_is_preview(request) && backup_s3_check_job(stores->file, job, &error) != ATL_OK))
        atl_request_fail(request, &error, NULL);
    else if (atl_request_is_preview(request))
        backup_query_removal(stores, request, job);
    else
        backup_job_reply(stores, request, atl_task_owner(request), job);
}

static void handle_collect(struct backup_stores *stores, struct atl_request *request,
                           const Atoll__Datastore__V1__StoreRequest *in)
{
    auto job = pb_datastore_job();
    start_job(stores, request, in->store, &job);
}

static void handle_refresh(struct backup_stores *stores, struct atl_request *request,
                           const Atoll__Datastore__V1__StoreRequest *in)
{
    auto job = pb_datastore_job();
    pb_datastore_job_set_refresh(&job, true);
    start_job(stores, request, in->store, &job);
}

static void handle_verify(struct backup_stores *stores, struct atl_request *request,
                          const Atoll__Datastore__V1__VerifyRequest *in)
{
    Atoll__Datastore__V1__VerifyRequest params = *in;
    auto job = pb_datastore_job();
    job.verify = &params;
    start_job(stores, request, params.store, &job);
}

static void handle_prune(struct backup_stores *stores, struct atl_request *request,
                         const Atoll__Datastore__V1__PruneRequest *in)
{
    Atoll__Datastore__V1__PruneRequest params = *in;
    auto job = pb_datastore_job();
    job.prune = &params;
    start_job(stores, request, params.store, &job);
}

static void handle_delete_snapshots(struct backup_stores *stores, struct atl_request *request,
                                    const Atoll__Datastore__V1__DeleteSnapshotsRequest *in)
{
    Atoll__Datastore__V1__DeleteSnapshotsRequest params = *in;
    auto job = pb_datastore_job();
    struct atl_error error = {0};
    job.deletion = &params;
    job.store = backup_stores_need(stores->file, request, params.store);
    if (job.store == NULL)
        return;
    if (backup_deletion_check(in, &error) != ATL_OK ||
        plan_bin(stores, request, &job, in->for_good, &error) != ATL_OK ||
        backup_s3_check_job(stores->file, &job, &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    else if (atl_request_is_preview(request))
        backup_query_removal(stores, request, &job);
    else
        backup_job_reply(stores, request, atl_task_owner(request), &job);
}

static enum atl_code handle_restore_snapshots(struct backup_stores *stores, struct atl_request *request,
                                              const Atoll__Bin__V1__RestoreRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_bin bin = atl_bin_from_cache(stores->agent->tree_cache, arena);
    const struct atl_bin_entry *entry = atl_bin_find(&bin, in->entry);
    auto job = pb_datastore_job();
    if (entry == NULL || entry->record->store == NULL)
        return atl_fail(err, ATL_E_ABSENT, "entry", "the bin has no entry '%s'", in->entry);
    ATL_TRY(atl_authorizer_require(stores->agent->authorizer, atl_request_principal(request),
                                   atl_arena_format(arena, "/datastore/%s", entry->record->store),
                                   (const char *const[]){"Datastore.Allocate", NULL}, err));
    job.bin_entry = in->entry;
    start_job(stores, request, entry->record->store, &job);
    return ATL_OK;
}

static enum atl_code handle_change_owner(struct backup_stores *stores, struct atl_request *request,
                                         const Atoll__Datastore__V1__ChangeOwnerRequest *in,
                                         struct atl_error *err)
{
    Atoll__Datastore__V1__ChangeOwnerRequest params = *in;
    auto job = pb_datastore_job();
    job.change_owner = &params;
    if (atl_userid_valid(params.owner) || atl_tokenid_valid(params.owner)) {
        start_job(stores, request, params.store, &job);
        return ATL_OK;
    }
    (void)atl_fail(err, ATL_E_INVALID, "owner", "owner must be a user or an API token");
    return err->code;
}

static void handle_get_server(struct backup_stores *stores, struct atl_request *request,
                              const Atoll__Datastore__V1__NodeRequest *)
{
    (void)atl_request_reply(request, &backup_listener_describe(stores, atl_request_arena(request))->base);
}

static void handle_update_server(struct backup_stores *stores, struct atl_request *request,
                                 const Atoll__Datastore__V1__UpdateServerRequest *params)
{
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Datastore__V1__StoresFile *draft = backup_stores_draft(stores, arena);
    struct atl_error error = {0};
    if (backup_change_settings(&atl_msg_datastore_v1_Listen, &draft->listen->base,
                               (const void *)params->listen, params->delete_, arena, &error) == ATL_OK &&
        draft->n_stores > 0)
        error.code = backup_listener_start(stores, draft->listen, &error);
    backup_stores_answer(stores, request, draft, &error);
}

ATL_HANDLERS(datastore_v1_Datastores, struct backup_stores, .List = backup_handle_list_stores,
             .Get = backup_handle_get_store, .ListSnapshots = backup_handle_list_snapshots,
             .Create = handle_create, .Connect = handle_connect, .Update = handle_update,
             .Delete = handle_delete, .DeletePreview = handle_delete, .Collect = handle_collect,
             .PrunePreview = handle_prune, .DeleteSnapshots = handle_delete_snapshots,
             .DeleteSnapshotsPreview = handle_delete_snapshots,
             .RestoreSnapshots_try = handle_restore_snapshots, .Verify = handle_verify, .Prune = handle_prune,
             .Refresh = handle_refresh, .CreateBucketSync = backup_handle_create_bucket_sync,
             .ChangeOwner_try = handle_change_owner, .ListSyncs = backup_handle_list_syncs,
             .CreateSync = backup_handle_create_sync, .UpdateSync = backup_handle_update_sync,
             .DeleteSync = backup_handle_delete_sync, .RunSync = backup_handle_run_sync,
             .GetServer = handle_get_server, .UpdateServer = handle_update_server);

void backup_serve_stores(struct backup_stores *stores)
{
    ATL_SERVE(stores->agent->bus, datastore_v1_Datastores, stores);
}
