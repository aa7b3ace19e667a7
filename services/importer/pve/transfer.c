/* The temporary storage through which the source's backups reach this cluster. */
#include "atoll/access/v1/access.msg.h"
#include "atoll/datastore/v1/datastore.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/text.h"
#include "pve/worker.h"

#define ACCOUNT   "atoll-import@pve"
#define TOKEN     "transfer"
#define NAMESPACE "import"

/* Removes the temporary storage. One with this name but another account is the administrator's, and stays. */
static void remove_storage(const struct importer_side *side)
{
    const Atoll__Storage__V1__ListReply *rows = NULL;
    auto query = pb_storage_list_request();
    auto request = pb_storage_delete_request();
    struct atl_error error = {0};
    pb_storage_list_request_set_type(&query, "pbs");
    pb_storage_delete_request_set_storage(&request, ATL_IMPORT_STORAGE);
    enum atl_code code = ATL_CALL(&side->client, storage_v1_Storage_List, &query, &rows, &error);
    for (size_t i = 0; code == ATL_OK && i < rows->n_entry; i++) {
        const Atoll__Storage__V1__Entry *row = rows->entry[i];
        if (atl_text_is(row->storage, ATL_IMPORT_STORAGE) && row->config != NULL &&
            atl_text_is(row->config->username, ACCOUNT "!" TOKEN))
            code = ATL_CALL(&side->client, storage_v1_Storage_Delete, &request, NULL, &error);
    }
    if (code != ATL_OK)
        atl_task_warn(side->worker->task, "cannot remove the storage " ATL_IMPORT_STORAGE ": %s", error.text);
}

void importer_transfer_close(struct importer_worker *worker)
{
    remove_storage(&worker->source);
    remove_storage(&worker->here);
    auto request = pb_access_delete_user_request();
    pb_access_delete_user_request_set_userid(&request, ACCOUNT);
    (void)ATL_CALL(&worker->here.client, access_v1_Access_DeleteUser, &request, NULL,
                   NULL); /* it may not exist */
}

/* Creates the account and its token. The account can reach only one namespace of the store. */
static enum atl_code create_account(struct importer_worker *worker, const char *store,
                                    const Atoll__Access__V1__CreateTokenReply **ret_token,
                                    struct atl_error *err)
{
    const struct atl_client *here = &worker->here.client;
    auto user = pb_access_create_user_request();
    pb_access_create_user_request_set_userid(&user, ACCOUNT);
    pb_access_create_user_request_set_comment(&user, "Carries the backups of an import");
    ATL_TRY(ATL_CALL(here, access_v1_Access_CreateUser, &user, NULL, err));

    auto acl = pb_access_update_acl_request();
    acl.path = atl_arena_format(&worker->arena, "/datastore/%s/" NAMESPACE, store);
    pb_access_update_acl_request_set_users(&acl, ACCOUNT);
    pb_access_update_acl_request_set_roles(&acl, "PVEDatastoreAdmin");
    ATL_TRY(ATL_CALL(here, access_v1_Access_UpdateAcl, &acl, NULL, err));

    auto token = pb_access_create_token_request();
    pb_access_create_token_request_set_userid(&token, ACCOUNT);
    pb_access_create_token_request_set_tokenid(&token, TOKEN);
    pb_access_create_token_request_set_privsep(&token, false);
    return ATL_CALL(here, access_v1_Access_CreateToken, &token, ret_token, err);
}

enum atl_code importer_transfer_open(struct importer_worker *worker, const char *store, struct atl_error *err)
{
    const Atoll__Access__V1__CreateTokenReply *token = NULL;
    const Atoll__Datastore__V1__Store *server = NULL;
    struct atl_error error = {0};
    importer_transfer_close(worker);

    const char *address = worker->work->request->store_address;
    if (address == NULL)
        address = atl_arena_strdup(&worker->arena, atl_peer_own_address(worker->source.peer));
    ATL_TRY(create_account(worker, store, &token, err));
    auto query = pb_datastore_store_request();
    pb_datastore_store_request_set_node(&query, atl_task_node(worker->task));
    pb_datastore_store_request_set_store(&query, store);
    ATL_TRY(ATL_CALL(&worker->here.client, datastore_v1_Datastores_Get, &query, &server, err));

    auto config = pb_storage_config();
    pb_storage_config_set_content(&config, "backup");
    pb_storage_config_set_server(&config, address);
    if (server->has_port)
        pb_storage_config_set_port(&config, server->port);
    pb_storage_config_set_fingerprint(&config, server->fingerprint);
    pb_storage_config_set_datastore(&config, store);
    pb_storage_config_set_namespace(&config, NAMESPACE);
    pb_storage_config_set_username(&config, ACCOUNT "!" TOKEN);
    pb_storage_config_set_password(&config, token->value);
    auto create = pb_storage_create_request();
    pb_storage_create_request_set_storage(&create, ATL_IMPORT_STORAGE);
    pb_storage_create_request_set_type(&create, "pbs");
    create.config = &config;

    /* This cluster goes first, because it creates the namespace. */
    if (ATL_CALL(&worker->here.client, storage_v1_Storage_Create, &create, NULL, &error) != ATL_OK ||
        ATL_CALL(&worker->source.client, storage_v1_Storage_Create, &create, NULL, &error) != ATL_OK)
        return atl_fail(err, error.code, "store-address",
                        "cannot add a storage for the backup store at %s: %s", address, error.text);
    return ATL_OK;
}

static enum atl_code list_backups(struct importer_worker *worker, uint32_t vmid,
                                  const Atoll__Storage__V1__ListContentReply **ret_rows,
                                  struct atl_error *err)
{
    auto request = pb_storage_list_content_request();
    pb_storage_list_content_request_set_node(&request, atl_task_node(worker->task));
    pb_storage_list_content_request_set_storage(&request, ATL_IMPORT_STORAGE);
    pb_storage_list_content_request_set_vmid(&request, vmid);
    return ATL_CALL(&worker->here.client, storage_v1_Storage_ListContent, &request, ret_rows, err);
}

enum atl_code importer_transfer_find(struct importer_worker *worker, uint32_t vmid, const char **ret_volid,
                                     struct atl_error *err)
{
    const Atoll__Storage__V1__ListContentReply *rows = NULL;
    const Atoll__Storage__V1__ContentRow *newest = NULL;
    ATL_TRY(list_backups(worker, vmid, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        if (newest == NULL || rows->entry[i]->ctime > newest->ctime)
            newest = rows->entry[i];
    *ret_volid = newest != NULL ? newest->volid : NULL;
    return ATL_OK;
}

void importer_transfer_forget(struct importer_worker *worker, uint32_t vmid)
{
    const Atoll__Storage__V1__ListContentReply *rows = NULL;
    auto request = pb_storage_delete_volume_request();
    struct atl_error error = {0};
    pb_storage_delete_volume_request_set_node(&request, atl_task_node(worker->task));
    pb_storage_delete_volume_request_set_storage(&request, ATL_IMPORT_STORAGE);
    pb_storage_delete_volume_request_set_for_good(&request, true);
    enum atl_code code = list_backups(worker, vmid, &rows, &error);
    for (size_t i = 0; code == ATL_OK && i < rows->n_entry; i++) {
        request.volume = rows->entry[i]->volid;
        code =
            importer_side_run(&worker->here, ATL_REQUEST(storage_v1_Storage_DeleteVolume, &request), &error);
    }

    if (code != ATL_OK)
        atl_task_warn(worker->task,
                      "the backups of guest %" PRIu32 " stay in the namespace " NAMESPACE ": %s", vmid,
                      error.text);
}
