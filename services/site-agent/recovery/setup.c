/*
 * Creates the way of a plan's backups through the link: the site backs up to a store of its own, and a sync
 * job pulls into a store here. So the site has no account that could delete the copies.
 */
#include "atoll/backup/v1/jobs.msg.h"
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "atoll/storage/v1/key.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/settings.h"
#include "pure/base/text.h"
#include "recovery/run.h"

#define SYNC_JOB  "pull"
#define RETENTION "keep-last=24,keep-daily=14,keep-weekly=8"

struct setup_end {
    const struct site_api *api;
    const char *node;
    const char *name; /* of the store and of its storage */
    const char *path;
    bool has_store, has_storage; /* from an earlier attempt */
};

struct setup {
    struct site_run *run;
    const char *mark; /* the comment of the stores and jobs */
    struct setup_end here, there;
    const char *remote; /* the storage here that leads to the store there */
    const char *host;   /* of the site */
    const char *guests; /* of the backup job; NULL: the plan's pool */
};

/* An earlier attempt has left its mark on its stores. Any other store or storage with the name stays
 * untouched. */
static enum atl_code check_end(struct setup *setup, struct setup_end *end, const char *field,
                               struct atl_error *err)
{
    auto request = pb_datastore_node_request();
    const Atoll__Datastore__V1__ListReply *stores = NULL;
    const Atoll__Storage__V1__ListReply *storages = NULL;
    pb_datastore_node_request_set_node(&request, end->node);
    ATL_TRY(ATL_CALL(site_client(end->api), datastore_v1_Datastores_List, &request, &stores, err));
    ATL_TRY(ATL_CALL(site_client(end->api), storage_v1_Storage_List,
                     pb_storage_list_request_new(end->api->scratch), &storages, err));
    const Atoll__Datastore__V1__Store *store = SITE_FIND_ROW(stores, store, end->name);
    const Atoll__Storage__V1__Entry *storage = SITE_FIND_ROW(storages, storage, end->name);
    const Atoll__Storage__V1__Entry *remote =
        end == &setup->here ? SITE_FIND_ROW(storages, storage, setup->remote) : NULL;
    end->has_store = store != NULL;
    end->has_storage = storage != NULL;
    if (store == NULL && storage == NULL && remote == NULL)
        return ATL_OK;
    if (store != NULL && store->settings != NULL && atl_text_is(store->settings->comment, setup->mark) &&
        (storage == NULL || (storage->config != NULL && atl_text_is(storage->config->datastore, end->name))))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_INVALID, field, "site '%s' already has a store or a storage '%s'; give another name",
        end->api->site ?: SITE_LOCAL, store == NULL && storage == NULL ? setup->remote : end->name);
}

static enum atl_code find_site_node(struct setup *setup, struct atl_error *err)
{
    struct site_run *run = setup->run;
    const Atoll__Site__V1__SiteRow *link = NULL;
    const Atoll__Cluster__V1__GetStatusReply *status = NULL;
    struct site_address address;
    ATL_TRY(ATL_CALL(site_client(&run->there), cluster_v1_Cluster_GetStatus,
                     pb_cluster_get_status_request_new(&run->scratch), &status, err));
    ATL_TRY(site_api_read_link(&run->there, &link, err));
    for (size_t i = 0; i < status->n_entry; i++)
        if (status->entry[i]->local)
            setup->there.node = status->entry[i]->name;
    if (!atl_text_is(link->type, "atoll") || setup->there.node == NULL)
        return atl_fail(err, ATL_E_INVALID, "setup", "it needs Atoll at site '%s'", run->plan->site);
    ATL_TRY(site_address_read(link->address ?: "", "site", &run->scratch, &address, err));
    setup->host = address.host;
    return ATL_OK;
}

/* A backup job can follow one pool. For any other plan, it gets the present guests. */
static enum atl_code choose_guests(struct setup *setup, struct atl_error *err)
{
    struct site_run *run = setup->run;
    const char *pool = run->plan->settings->pool;
    struct atl_map index = {0};
    struct atl_list ids = {0};
    bool is_one_pool = pool != NULL;
    ATL_TRY(site_api_index_guests(&run->there, &index, err));
    const struct site_members guests = site_members_read(&index, &run->scratch);
    for (size_t i = 0; i < guests.count; i++) {
        if (!site_plan_selects(run->plan, guests.items[i]))
            continue;
        atl_list_add(&ids, site_format_id(&run->scratch, guests.items[i]->vmid), &run->scratch);
        is_one_pool = is_one_pool && atl_text_is(guests.items[i]->pool, pool);
    }
    setup->guests = is_one_pool ? NULL : atl_list_to_text(&ids, &run->scratch);
    return ids.count > 0 ? ATL_OK
                         : atl_fail(err, ATL_E_INVALID, "guests", "no guest of site '%s' matches the plan",
                                    run->plan->site);
}

/* Both storages use the top namespace, because each store serves only this plan. */
static enum atl_code create_store(const struct setup *setup, const struct setup_end *end,
                                  struct atl_error *err)
{
    auto store = pb_datastore_create_request();
    auto storage = pb_datastore_connect_request();
    const char *upid = NULL;
    pb_datastore_create_request_set_node(&store, end->node);
    pb_datastore_create_request_set_store(&store, end->name);
    pb_datastore_create_request_set_path(
        &store, end->path ?: atl_arena_format(end->api->scratch, "/srv/%s", end->name));
    store.settings = pb_datastore_settings_new(end->api->scratch);
    pb_datastore_settings_set_comment(store.settings, setup->mark);
    pb_datastore_settings_set_prune_schedule(store.settings, "daily");
    pb_datastore_settings_set_prune_backups(store.settings, RETENTION);
    if (!end->has_store) {
        ATL_TRY(atl_client_start_task(site_client(end->api),
                                      ATL_REQUEST(datastore_v1_Datastores_Create, &store), &upid, err));
        ATL_TRY(site_api_wait_task(end->api, upid, err));
    }
    if (end->has_storage)
        return ATL_OK;
    storage.node = store.node;
    storage.store = storage.storage = store.store;
    pb_datastore_connect_request_set_namespace(&storage, "/");
    ATL_TRY(atl_client_start_task(site_client(end->api),
                                  ATL_REQUEST(datastore_v1_Datastores_Connect, &storage), &upid, err));
    return site_api_wait_task(end->api, upid, err);
}

static enum atl_code update_storage(const struct site_api *api, const char *name,
                                    Atoll__Storage__V1__Config *config, struct atl_error *err)
{
    auto request = pb_storage_update_request();
    pb_storage_update_request_set_storage(&request, name);
    request.config = config;
    return ATL_CALL(site_client(api), storage_v1_Storage_Update, &request, NULL, err);
}

static enum atl_code provide_key(const struct setup_end *end, char **ret_key, struct atl_error *err)
{
    const Atoll__Storage__V1__Config *present = NULL;
    auto change = pb_storage_config();
    auto request = pb_storage_list_keys_request();
    const Atoll__Storage__V1__ListKeysReply *keys = NULL;
    ATL_TRY(site_storage_read(end->api, end->name, &present, err));
    pb_storage_config_set_encryption_key(&change, "autogen");
    if (present->encryption_key == NULL)
        ATL_TRY(update_storage(end->api, end->name, &change, err));
    pb_storage_list_keys_request_set_storage(&request, end->name);
    ATL_TRY(ATL_CALL(site_client(end->api), storage_v1_StorageKeys_ListKeys, &request, &keys, err));
    if (keys->n_entry == 0 || !keys->entry[0]->current)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' has no key", end->name);
    *ret_key = keys->entry[0]->key;
    return ATL_OK;
}

/* A return must write as the owner of the site's backups. No method shows that account's secret, so it gets a
 * new one. */
static enum atl_code share_account(const struct setup *setup, char *key, struct atl_error *err)
{
    struct site_run *run = setup->run;
    const Atoll__Storage__V1__Config *source = NULL;
    const Atoll__Storage__V1__Config *present = NULL;
    const char *text = NULL;
    const struct site_token token = {.user =
                                         atl_arena_format(&run->scratch, "store-%s@pve", setup->there.name),
                                     .name = setup->there.name};
    (void)site_token_delete(&run->there, &token); /* an earlier attempt may have ended after this */
    ATL_TRY(site_token_create(&run->there, &token, &text, err));
    auto config = pb_storage_config();
    pb_storage_config_set_password(&config, strchr(text, '=') + 1);
    config.encryption_key = key;
    ATL_TRY(update_storage(&run->there, setup->there.name, &config, err));
    if (site_storage_read(&run->here, setup->remote, &present, NULL) == ATL_OK)
        return update_storage(&run->here, setup->remote, &config, err);

    auto request = pb_storage_create_request();
    ATL_TRY(site_storage_read(&run->there, setup->there.name, &source, err));
    pb_storage_create_request_set_storage(&request, setup->remote);
    pb_storage_create_request_set_type(&request, "pbs");
    pb_storage_config_set_server(&config, setup->host);
    pb_storage_config_set_namespace(&config, "/");
    config.has_port = source->has_port;
    config.port = source->port;
    config.datastore = source->datastore;
    config.username = source->username;
    config.fingerprint = source->fingerprint;
    request.config = &config;
    return ATL_CALL(site_client(&run->here), storage_v1_Storage_Create, &request, NULL, err);
}

static enum atl_code create_backup_job(const struct setup *setup, const char *schedule, struct atl_error *err)
{
    struct site_run *run = setup->run;
    auto request = pb_backup_create_backup_job_request();
    const Atoll__Backup__V1__BackupJobList *jobs = NULL;
    request.id = atl_arena_format(&run->scratch, "plan-%s", setup->there.name);
    for (char *dot = strchr(request.id, '.'); dot != NULL; dot = strchr(dot, '.'))
        *dot = '-';
    ATL_TRY(ATL_CALL(site_client(&run->there), backup_v1_BackupJobs_ListBackupJobs,
                     pb_backup_jobs_request_new(&run->scratch), &jobs, err));
    if (setup->there.has_store && SITE_FIND_ROW(jobs, id, request.id) != NULL)
        return ATL_OK;

    request.timing = pb_backup_job_timing_new(&run->scratch);
    pb_backup_job_timing_set_schedule(request.timing, schedule);
    pb_backup_job_timing_set_comment(request.timing, setup->mark);
    request.settings = pb_backup_vzdump_settings_new(&run->scratch);
    Atoll__Backup__V1__VzdumpOptions *options = request.settings->options =
        pb_backup_vzdump_options_new(&run->scratch);
    pb_backup_vzdump_options_set_storage(options, setup->there.name);
    pb_backup_vzdump_options_set_mode(options, "snapshot");
    pb_backup_vzdump_options_set_vmid(options, setup->guests);
    pb_backup_vzdump_options_set_pool(options, setup->guests == NULL ? run->plan->settings->pool : NULL);
    return ATL_CALL(site_client(&run->there), backup_v1_BackupJobs_CreateBackupJob, &request, NULL, err);
}

static enum atl_code create_sync_job(const struct setup *setup, struct atl_error *err)
{
    struct site_run *run = setup->run;
    auto request = pb_datastore_create_sync_request();
    run->plan->settings->sync =
        atl_arena_format(run->call->arena, "%s/%s/" SYNC_JOB, setup->here.node, setup->here.name);
    if (site_sync_check(run, &(struct atl_error){0}) == ATL_OK)
        return ATL_OK;
    pb_datastore_create_sync_request_set_node(&request, setup->here.node);
    pb_datastore_create_sync_request_set_store(&request, setup->here.name);
    pb_datastore_create_sync_request_set_id(&request, SYNC_JOB);
    pb_datastore_create_sync_request_set_remote(&request, setup->remote);
    request.settings = pb_datastore_sync_settings_new(&run->scratch);
    pb_datastore_sync_settings_set_schedule(request.settings, "*:5/10");
    pb_datastore_sync_settings_set_comment(request.settings, setup->mark);
    return ATL_CALL(site_client(&run->here), datastore_v1_Datastores_CreateSync, &request, NULL, err);
}

static enum atl_code create_parts(const struct setup *setup, const char *schedule, struct atl_error *err)
{
    char *key = NULL;
    ATL_TRY(create_store(setup, &setup->here, err));
    ATL_TRY(create_store(setup, &setup->there, err));
    ATL_TRY(provide_key(&setup->here, &key, err));
    ATL_TRY(share_account(setup, key, err));
    ATL_TRY(create_backup_job(setup, schedule, err));
    return create_sync_job(setup, err);
}

enum atl_code site_setup_create(struct site_run *run, const Atoll__Recovery__V1__CreateRequest *in,
                                struct atl_error *err)
{
    const Atoll__Recovery__V1__Plan *plan = run->plan;
    struct setup setup = {
        .run = run,
        .mark = atl_arena_format(&run->scratch, "Recovery plan %s of node %s", plan->plan, run->call->node),
        .here = {.api = &run->here, .node = run->call->node, .name = plan->storage, .path = in->store_path},
        .there = {.api = &run->there,
                  .name = plan->settings->source_storage ?: plan->storage,
                  .path = in->source_path},
        .remote = atl_arena_format(&run->scratch, "%s-source", plan->storage)};
    if (plan->settings->sync != NULL)
        return atl_fail(err, ATL_E_INVALID, "sync", "setup creates the sync job, so leave it out");
    ATL_TRY(find_site_node(&setup, err));
    ATL_TRY(check_end(&setup, &setup.here, "storage", err));
    ATL_TRY(check_end(&setup, &setup.there, "source-storage", err));
    ATL_TRY(choose_guests(&setup, err));
    if (create_parts(&setup, in->backup_schedule ?: "hourly", err) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the setup is incomplete, and the same call goes on with it: %s",
                        atl_arena_strdup(&run->scratch, err->text));

    if (setup.guests != NULL)
        atl_oneshot_warn(
            run->call, "the backup job at the site has the present guests of the plan; add later ones to it");
    atl_oneshot_warn(run->call, atl_arena_format(&run->scratch,
                                                 "keep the key outside both sites, because nobody can "
                                                 "restore the backups without it: atoll storage key list %s",
                                                 plan->storage));
    return ATL_OK;
}
