/* Decisions of a move through a tunnel; see tunnel.h. */
#include "core/tunnel.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/storage/storage_types.h"

bool site_tunnel_needs_copy(const struct site_devices *devices, const struct site_host *host)
{
    for (size_t i = 0; i < devices->count; i++) {
        const Atoll__Storage__V1__OnNodeRow *storage =
            SITE_FIND_ROW(host->storages, storage, devices->items[i].place);
        if (devices->items[i].kind == SITE_DISK && (storage == NULL || !storage->shared))
            return true;
    }
    return false;
}

/* The text also has the features that this version does not know. */
static bool has_host_features(const struct site_guest_settings *settings, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, site_guest_setting(&settings->all, "features") ?: "");
    for (const char *part = strsep(&rest, ","); part != NULL; part = strsep(&rest, ","))
        if (part[0] != '\0' && !atl_text_begins(part, "nesting=") && !atl_text_ends(part, "=0"))
            return true;
    return false;
}

static const char *find_vm_need(const Atoll__Qemu__V1__Config *vm)
{
    if (vm->affinity != NULL)
        return "affinity";
    if (vm->args != NULL)
        return "args";
    if (vm->hookscript != NULL)
        return "hookscript";
    if (vm->hugepages != NULL)
        return "hugepages";
    return vm->ivshmem != NULL ? "ivshmem" : NULL;
}

static const char *find_container_need(const struct site_guest_settings *settings, struct atl_arena *arena)
{
    if (settings->ct->hookscript != NULL)
        return "hookscript";
    if (settings->has_raw_lxc)
        return "lxc";
    if (!settings->ct->unprivileged)
        return "unprivileged";
    return has_host_features(settings, arena) ? "features" : NULL;
}

const char *site_tunnel_find_host_need(const struct site_guest_settings *settings,
                                       const Atoll__Storage__V1__ListReply *storages, struct atl_arena *arena)
{
    const char *need =
        settings->vm != NULL ? find_vm_need(settings->vm) : find_container_need(settings, arena);
    if (need != NULL)
        return need;
    const struct site_devices devices =
        site_devices_read(settings->vm != NULL ? "qemu" : "lxc", &settings->all, arena);
    for (size_t i = 0; i < devices.count; i++) {
        const struct site_device *device = &devices.items[i];
        const Atoll__Storage__V1__Entry *storage = SITE_FIND_ROW(storages, storage, device->place);
        if (device->kind == SITE_DISK && storage != NULL &&
            atl_storage_type_of(storage->type ?: "")->stream != NULL)
            return device->key; /* it may come as the storage's own stream */
    }
    return NULL;
}
