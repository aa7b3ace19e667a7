/* Reads a storage and its backups at either site. */
#include "atoll/storage/v1/storage.msg.h"
#include "recovery/run.h"

enum atl_code site_storage_read(const struct site_api *api, const char *storage,
                                const Atoll__Storage__V1__Config **ret_config, struct atl_error *err)
{
    auto request = pb_storage_get_request();
    const Atoll__Storage__V1__Entry *entry = NULL;
    pb_storage_get_request_set_storage(&request, storage);
    ATL_TRY(ATL_CALL(site_client(api), storage_v1_Storage_Get, &request, &entry, err));
    *ret_config = entry->config ?: pb_storage_config_new(api->scratch);
    return ATL_OK;
}

enum atl_code site_storage_list_backups(const struct site_api *api, const char *node, const char *storage,
                                        uint32_t vmid,
                                        const Atoll__Storage__V1__ListContentReply **ret_backups,
                                        struct atl_error *err)
{
    auto request = pb_storage_list_content_request();
    pb_storage_list_content_request_set_node(&request, node);
    pb_storage_list_content_request_set_storage(&request, storage);
    pb_storage_list_content_request_set_content(&request, "backup");
    if (vmid != 0)
        pb_storage_list_content_request_set_vmid(&request, vmid);
    return ATL_CALL(site_client(api), storage_v1_Storage_ListContent, &request, ret_backups, err);
}
