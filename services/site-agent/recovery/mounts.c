/* Gives a container that returns the volumes of its old guest that no backup has. */
#include "atoll/lxc/v1/lxc.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "recovery/run.h"

static enum atl_code read_mounts(const struct site_guest *guest, struct site_devices *ret_devices,
                                 struct atl_error *err)
{
    struct site_guest_settings settings = {0};
    ATL_TRY(site_guest_read_settings(guest, false, &settings, err));
    *ret_devices = site_devices_read(guest->type, &settings.all, guest->api->scratch);
    return ATL_OK;
}

static enum atl_code attach_volume(const struct site_guest *guest, const struct site_device *old,
                                   struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(guest);
    Atoll__Lxc__V1__UpdateConfigRequest *request =
        ATL_GUEST_REQUEST(lxc_update_config_request, client, site_guest_ref(guest));
    struct atl_param setting = {old->key, old->value};
    ProtobufCMessage *config = NULL;
    ATL_TRY(
        site_guest_decode(guest->type, &(struct atl_params){&setting, 1, 1}, client->arena, &config, err));
    request->config = (void *)config;
    return ATL_CALL(client, lxc_v1_Lxc_UpdateConfig, request, NULL, err);
}

/* The restore has just created the volume that the old one replaces, and the guest has not run since. */
static enum atl_code bring_back(const struct site_guest *guest, const struct site_device *old,
                                struct atl_error *err)
{
    struct atl_arena *arena = guest->api->scratch;
    struct site_devices devices = {0};
    ATL_TRY(read_mounts(guest, &devices, err));
    const struct site_device *restored = ATL_FIND(devices.items, devices.count, key, old->key);
    if (restored != NULL && strcmp(site_device_volume(restored, arena), site_device_volume(old, arena)) == 0)
        return ATL_OK;
    ATL_TRY(attach_volume(guest, old, err));
    if (restored == NULL || !restored->is_left_out) /* with backup=1, it has the files from here */
        return ATL_OK;

    ATL_TRY(read_mounts(guest, &devices, err));
    const struct site_device *empty =
        site_devices_find_unused(&devices, site_device_volume(restored, arena), arena);
    return empty != NULL
               ? atl_guest_configure(SITE_GUEST(guest), (struct atl_guest_settings){0}, empty->key, err)
               : ATL_OK;
}

enum atl_code site_guest_run_attach_old(const struct site_guest_run *guest_run, struct atl_error *err)
{
    const bool is_last = (guest_run->steps & SITE_STEP(SITE_COPY_AHEAD)) == 0;
    for (size_t i = 0; i < guest_run->old_mounts.count; i++) {
        const struct site_device *old = &guest_run->old_mounts.items[i];
        const struct site_device *own =
            ATL_FIND(guest_run->devices.items, guest_run->devices.count, key, old->key);
        /* The last restore reuses a volume with files only while that is attached. */
        if (is_last || (own != NULL && own->is_left_out))
            ATL_TRY(bring_back(&guest_run->target, old, err));
    }
    return ATL_OK;
}
