/* The temporary storage through which the source's backups reach this cluster. */
#include "pure/text.h"
#include "pve/worker.h"

#define ACCOUNT   "atoll-import@pve"
#define TOKEN     "transfer"
#define NAMESPACE "import"

/* Removes the temporary storage. One with this name but another account is the administrator's, and stays. */
static void remove_storage(const struct importer_side *side)
{
    ATL_JSON_AT_EXIT json_object *rows = NULL;
    struct atl_error error = {0};
    enum atl_code code =
        importer_side_call(side, IMPORTER_CALL(ATL_GET, "/storage", {"type", "pbs"}), &rows, &error);
    if (strcmp(atl_json_text(atl_json_find(rows, "storage", ATL_IMPORT_STORAGE), "username"),
               ACCOUNT "!" TOKEN) == 0)
        code = importer_side_call(
            side, IMPORTER_CALL(ATL_DELETE, "/storage/{storage}", {"storage", ATL_IMPORT_STORAGE}), NULL,
            &error);
    if (code != ATL_OK)
        atl_task_warn(side->worker->task, "cannot remove the storage " ATL_IMPORT_STORAGE ": %s", error.text);
}

void importer_transfer_close(struct importer_worker *worker)
{
    remove_storage(&worker->source);
    remove_storage(&worker->here);
    (void)importer_side_call(&worker->here,
                             IMPORTER_CALL(ATL_DELETE, "/access/users/{userid}", {"userid", ACCOUNT}), NULL,
                             NULL); /* it may not exist */
}

/* Creates the account and its token. The account can reach only one namespace of the store. */
static enum atl_code create_account(struct importer_worker *worker, const char *store,
                                    json_object **ret_token, struct atl_error *err)
{
    const char *path = atl_arena_format(&worker->arena, "/datastore/%s/" NAMESPACE, store);
    ATL_TRY(importer_side_call(&worker->here,
                               IMPORTER_CALL(ATL_POST, "/access/users", {"userid", ACCOUNT},
                                             {"comment", "Carries the backups of an import"}),
                               NULL, err));
    ATL_TRY(importer_side_call(&worker->here,
                               IMPORTER_CALL(ATL_PUT, "/access/acl", {"path", path}, {"users", ACCOUNT},
                                             {"roles", "PVEDatastoreAdmin"}),
                               NULL, err));
    return importer_side_call(&worker->here,
                              IMPORTER_CALL(ATL_POST, "/access/users/{userid}/token/{tokenid}",
                                            {"userid", ACCOUNT}, {"tokenid", TOKEN}, {"privsep", "0"}),
                              ret_token, err);
}

enum atl_code importer_transfer_open(struct importer_worker *worker, const char *store, struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *token = NULL;
    ATL_JSON_AT_EXIT json_object *server = NULL;
    struct atl_error error = {0};
    importer_transfer_close(worker);

    const char *address = worker->work->request->store_address;
    if (address == NULL)
        address = atl_arena_strdup(&worker->arena, atl_peer_own_address(worker->source.peer));
    ATL_TRY(create_account(worker, store, &token, err));
    ATL_TRY(importer_side_call(&worker->here,
                               IMPORTER_CALL(ATL_GET, "/nodes/{node}/backup-stores/{store}",
                                             {"node", atl_task_node(worker->task)}, {"store", store}),
                               &server, err));

    const struct importer_call create = IMPORTER_CALL(
        ATL_POST, "/storage", {"storage", ATL_IMPORT_STORAGE}, {"type", "pbs"}, {"content", "backup"},
        {"server", address}, {"port", json_object_get_string(atl_json_get(server, "port"))},
        {"fingerprint", atl_json_text(server, "fingerprint")}, {"datastore", store}, {"namespace", NAMESPACE},
        {"username", ACCOUNT "!" TOKEN}, {"password", atl_json_text(token, "value")});

    /* This cluster goes first, because it creates the namespace. */
    if (importer_side_call(&worker->here, create, NULL, &error) != ATL_OK ||
        importer_side_call(&worker->source, create, NULL, &error) != ATL_OK)
        return atl_fail(err, error.code, "store-address",
                        "cannot add a storage for the backup store at %s: %s", address, error.text);
    return ATL_OK;
}

static enum atl_code list_backups(struct importer_worker *worker, const char *vmid, json_object **ret_rows,
                                  struct atl_error *err)
{
    return importer_side_call(&worker->here,
                              IMPORTER_CALL(ATL_GET, "/nodes/{node}/storage/{storage}/content",
                                            {"node", atl_task_node(worker->task)},
                                            {"storage", ATL_IMPORT_STORAGE}, {"vmid", vmid}),
                              ret_rows, err);
}

enum atl_code importer_transfer_find(struct importer_worker *worker, const char *vmid, const char **ret_volid,
                                     struct atl_error *err)
{
    ATL_JSON_AT_EXIT json_object *rows = NULL;
    json_object *newest = NULL;
    const enum atl_code code = list_backups(worker, vmid, &rows, err);
    for (size_t i = 0; i < atl_json_length(rows); i++)
        if (atl_json_number(atl_json_at(rows, i), "ctime") > atl_json_number(newest, "ctime"))
            newest = atl_json_at(rows, i);
    *ret_volid = atl_json_trimmed(newest, "volid", &worker->arena);
    return code;
}

void importer_transfer_forget(struct importer_worker *worker, const char *vmid)
{
    ATL_JSON_AT_EXIT json_object *rows = NULL;
    struct atl_error error = {0};
    enum atl_code code = list_backups(worker, vmid, &rows, &error);
    for (size_t i = 0; i < atl_json_length(rows) && code == ATL_OK; i++)
        code = importer_side_run(&worker->here,
                                 IMPORTER_CALL(ATL_DELETE, "/nodes/{node}/storage/{storage}/content/{volume}",
                                               {"node", atl_task_node(worker->task)},
                                               {"storage", ATL_IMPORT_STORAGE},
                                               {"volume", atl_json_text(atl_json_at(rows, i), "volid")}),
                                 &error);

    if (code != ATL_OK)
        atl_task_warn(worker->task, "the backups of guest %s stay in the namespace " NAMESPACE ": %s", vmid,
                      error.text);
}
