/*
 * The namespace of a return's backups. They have the ids that the guests had here, and other guests may have
 * those at the site. Each site gets a storage for that namespace while the return lasts.
 */
#include "atoll/storage/v1/namespace.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "recovery/run.h"

/* Several clusters may watch one site, and have plans of one name. */
static enum atl_code name_storage(struct site_run *run, const char **ret_name, struct atl_error *err)
{
    const Atoll__Site__V1__SiteRow *link = NULL;
    ATL_TRY(site_api_read_link(&run->there, &link, err));
    const uint32_t mark =
        atl_fnv32_text(atl_fnv32_text(ATL_FNV32_INIT, link->tokenid ?: ""), run->plan->plan);
    *ret_name = atl_arena_format(run->call->arena, "return-%.20s-%08" PRIx32, run->plan->plan, mark);
    return ATL_OK;
}

/* A storage with that name and another namespace is not the plan's. */
static enum atl_code find_storage(const struct site_api *api, const char *name, bool *ret_exists,
                                  struct atl_error *err)
{
    const Atoll__Storage__V1__ListReply *storages = NULL;
    ATL_TRY(ATL_CALL(site_client(api), storage_v1_Storage_List, pb_storage_list_request_new(api->scratch),
                     &storages, err));
    const Atoll__Storage__V1__Entry *storage = SITE_FIND_ROW(storages, storage, name);
    *ret_exists =
        storage != NULL && storage->config != NULL && atl_text_ends(storage->config->namespace_ ?: "", name);
    return ATL_OK;
}

/* The backups stay. */
static enum atl_code remove_storage(const struct site_api *api, const char *name, struct atl_error *err)
{
    auto request = pb_storage_delete_request();
    bool exists = false;
    ATL_TRY(find_storage(api, name, &exists, err));
    pb_storage_delete_request_set_storage(&request, name);
    return exists ? ATL_CALL(site_client(api), storage_v1_Storage_Delete, &request, NULL, err) : ATL_OK;
}

/* An interrupted run may have left one, with a password or a key that has changed since. */
static enum atl_code add_storage(const struct site_api *api, const char *parent, const char *name,
                                 struct atl_error *err)
{
    auto request = pb_storage_add_namespace_request();
    ATL_TRY(remove_storage(api, name, err));
    pb_storage_add_namespace_request_set_storage(&request, parent);
    pb_storage_add_namespace_request_set_name(&request, name);
    return ATL_CALL(site_client(api), storage_v1_StorageNamespaces_AddNamespace, &request, NULL, err);
}

enum atl_code site_way_back_open(struct site_run *run, struct atl_error *err)
{
    const char *name = NULL;
    struct atl_error error = {0};
    ATL_TRY(name_storage(run, &name, err));
    const enum atl_code code = add_storage(&run->here, run->write_storage, name, &error)
                                   ?: add_storage(&run->there, run->site_storage, name, &error);
    if (code == ATL_OK) {
        atl_task_log(run->call->task, "the backups of the return go to the namespace %s", name);
        run->write_storage = run->read_storage = name;
        return ATL_OK;
    }
    if (code != ATL_E_UNIMPLEMENTED && code != ATL_E_INVALID)
        return atl_fail_from(err, &error, "cannot add the storage '%s' for the return: %s", name, error.text);
    site_report_note(run, "the backups of the return lie among those of the site, without a namespace: %s",
                     error.text);
    return ATL_OK;
}

/* The storage here comes first and goes last, so without it the site need not answer. */
enum atl_code site_way_back_close(struct site_run *run, struct atl_error *err)
{
    const char *name = NULL;
    bool exists = false;
    ATL_TRY(name_storage(run, &name, err));
    ATL_TRY(find_storage(&run->here, name, &exists, err));
    if (exists && (remove_storage(&run->there, name, err) ?: remove_storage(&run->here, name, err)) != ATL_OK)
        return atl_fail_from(err, err, "cannot remove the storage '%s' of a return: %s", name, err->text);
    return ATL_OK;
}
