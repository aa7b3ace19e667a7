/* Compiles the devN settings of a container. */
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "core/ct/build.h"
#include "core/ct/volume.h"
#include "pure/base/text.h"

static enum atl_code check_device(const struct compute_ct_build *build, const char *slot,
                                  const Atoll__Lxc__V1__Dev *dev)
{
    int64_t ids = build->map != NULL ? build->map->count : UINT32_MAX;
    if (dev == NULL || dev->path == NULL || !compute_ct_path_is_clean(dev->path) ||
        !atl_text_begins(dev->path, "/dev/"))
        return atl_fail(build->err, ATL_E_INVALID, slot, "path: a plain path below /dev is required");
    if (dev->uid < 0 || dev->uid >= ids || dev->gid < 0 || dev->gid >= ids)
        return atl_fail(build->err, ATL_E_INVALID, slot,
                        "uid and gid must be below %" PRId64 ", the number of ids of the container", ids);
    for (size_t i = 0; i < build->plan.device_count; i++)
        if (strcmp(build->plan.devices[i]->path, dev->path) == 0)
            return atl_fail(build->err, ATL_E_INVALID, slot,
                            ATL_CODED("device-path-used", "path: '%s' is already used by %s"), dev->path,
                            build->plan.devices[i]->slot);
    return ATL_OK;
}

enum atl_code compute_ct_build_devices(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Config *config = build->config;
    build->plan.devices = atl_arena_array(build->arena, Atoll__Lxc__V1__Device *, config->n_dev + 1);
    for (size_t i = 0; i < config->n_dev; i++) {
        const Atoll__Lxc__V1__Dev *dev = config->dev[i]->value;
        char *slot = atl_arena_format(build->arena, "dev%" PRIu32, config->dev[i]->index);
        ATL_TRY(check_device(build, slot, dev));
        auto device = pb_lxc_device_new(build->arena);
        device->slot = slot;
        device->path = dev->path;
        device->uid = (uint32_t)dev->uid;
        device->gid = (uint32_t)dev->gid;
        device->mode = dev->mode != NULL ? (uint32_t)strtoul(dev->mode, NULL, 8) & 0777 : 0660;
        pb_lxc_device_set_deny_write(device, dev->deny_write);
        build->plan.devices[build->plan.device_count++] = device;
        compute_ct_add(build, "lxc.mount.entry",
                       atl_arena_format(build->arena, "%s/dev/%s %s none bind,create=file 0 0",
                                        compute_ct_escape_path(build->arena, build->host_info->run_dir), slot,
                                        compute_ct_escape_path(build->arena, dev->path + 1)));
    }
    return ATL_OK;
}
