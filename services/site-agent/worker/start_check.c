/* Asks a node of any site whether a guest that it does not have yet could start there. */
#include "atoll/node/v1/arrival.atl.h"
#include "atoll/start/v1/check.msg.h"
#include "pure/base/text.h"
#include "worker/api.h"

/* The move brings the volumes, and maps the networks. A container's paths must exist at the target. */
static bool is_assumed(const struct site_device *device, const char *type)
{
    return device->kind != SITE_HOST_PATH || strcmp(type, "qemu") == 0;
}

/* Asks a node of this cluster as config-store, because CheckSettings is only for administrators. */
static enum atl_code ask_own_node(const struct site_api *api, const Atoll__Start__V1__SettingsRequest *asked,
                                  const Atoll__Start__V1__Verdict **ret_verdict, struct atl_error *err)
{
    struct atl_arena *arena = api->scratch;
    const struct atl_list assumed = atl_list_from_text(asked->assumed, arena);
    auto file = pb_start_guest_file();
    auto request = pb_start_check_request();
    const ProtobufCMessage *output = NULL;
    file.vmid = asked->vmid;
    file.is_vm = strcmp(asked->type, "qemu") == 0;
    file.text = asked->settings;
    pb_start_guest_file_set_assumed(&file, assumed.items, assumed.count);
    pb_start_check_request_add_guest(&request, arena, NULL, &file);
    ATL_TRY(site_api_send(api, asked->node, ATL_REQUEST(start_v1_StartChecks_Check, &request), &output, err));

    const Atoll__Start__V1__CheckReply *reply = (const void *)output;
    auto verdict = pb_start_verdict_new(arena);
    for (size_t i = 0; i < reply->n_finding; i++)
        (reply->finding[i]->is_fault ? pb_start_verdict_add_faults : pb_start_verdict_add_warnings)(
            verdict, arena, NULL, reply->finding[i]->text);
    *ret_verdict = verdict;
    return ATL_OK;
}

enum atl_code site_guest_check_start(const struct site_guest *guest, const char *file,
                                     const struct site_devices *devices,
                                     const Atoll__Start__V1__Verdict **ret_verdict, struct atl_error *err)
{
    const struct site_api *api = guest->api;
    auto request = pb_start_settings_request();
    struct atl_list assumed = {0};
    for (size_t i = 0; i < devices->count; i++)
        if (is_assumed(&devices->items[i], guest->type))
            atl_list_add(&assumed, devices->items[i].key, api->scratch);
    request.vmid = guest->vmid;
    pb_start_settings_request_set_node(&request, guest->node);
    pb_start_settings_request_set_type(&request, guest->type);
    pb_start_settings_request_set_settings(&request, file);
    pb_start_settings_request_set_assumed(
        &request, assumed.count > 0 ? atl_list_to_text(&assumed, api->scratch) : NULL);
    return api->site == NULL
               ? ask_own_node(api, &request, ret_verdict, err)
               : ATL_CALL(site_client(api), node_v1_Arrivals_CheckSettings, &request, ret_verdict, err);
}
