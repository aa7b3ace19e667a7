/* Decisions of a move through a tunnel; see tunnel.h. */
#include "core/tunnel.h"

#include <string.h>

#include "pure/storage_types.h"
#include "pure/text.h"

bool site_tunnel_needs_copy(const struct site_devices *devices, const struct site_host *host)
{
    for (size_t i = 0; i < devices->count; i++)
        if (devices->items[i].kind == SITE_DISK &&
            atl_json_number(atl_json_find(host->storages, "storage", devices->items[i].place), "shared") == 0)
            return true;
    return false;
}

static bool has_host_features(json_object *settings, struct atl_arena *arena)
{
    char *rest = atl_arena_strdup(arena, atl_json_text(settings, "features"));
    for (const char *part = strsep(&rest, ","); part != NULL; part = strsep(&rest, ","))
        if (part[0] != '\0' && !atl_text_begins(part, "nesting=") && !atl_text_ends(part, "=0"))
            return true;
    return false;
}

const char *site_tunnel_find_host_need(const char *type, json_object *settings, json_object *storages,
                                       struct atl_arena *arena)
{
    static const char *const keys[] = {"affinity", "args", "hookscript", "hugepages", "ivshmem", "lxc"};
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        if (atl_json_get(settings, keys[i]) != NULL)
            return keys[i];
    if (strcmp(type, "lxc") == 0 && atl_json_number(settings, "unprivileged") == 0)
        return "unprivileged";
    if (has_host_features(settings, arena))
        return "features";
    const struct site_devices devices = site_devices_read(type, settings, arena);
    for (size_t i = 0; i < devices.count; i++) {
        const struct site_device *device = &devices.items[i];
        if (device->kind == SITE_DISK &&
            atl_storage_type_of(atl_json_text(atl_json_find(storages, "storage", device->place), "type"))
                    ->stream != NULL)
            return device->key; /* it may come as the storage's own stream */
    }
    return NULL;
}
