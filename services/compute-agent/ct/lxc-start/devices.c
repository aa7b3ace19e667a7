/* Passes devices of the host to a container. */
#include <errno.h>
#include <lxc/lxccontainer.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "pure/base/text.h"

static enum atl_code add_setting(struct lxc_container *container, const char *key, const char *value,
                                 struct atl_error *err)
{
    if (!container->set_config_item(container, key, value))
        return atl_fail(err, ATL_E_STATE, NULL, "liblxc rejects the setting %s = %s", key, value);
    return ATL_OK;
}

static enum atl_code add_rule(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                              const char *verb, const char *rule, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *key =
        atl_format("lxc.cgroup%s.devices.%s", spec->cgroup_version == 2 ? "2" : "", verb);
    return add_setting(container, key, rule, err);
}

/* A privileged container may use only listed devices. An unprivileged one may use every node that it sees. */
static enum atl_code pass_device(const Atoll__Lxc__V1__StartSpec *spec, const Atoll__Lxc__V1__Device *device,
                                 struct lxc_container *container, struct atl_error *err)
{
    struct stat info;
    ATL_TRY(compute_ct_find_device(device, &info, err));
    uint32_t first = spec->map != NULL ? spec->map->first : 0;
    ATL_FREE_AT_EXIT char *node = atl_format("%s/dev/%s", spec->folder, device->slot);
    if (mknod(node, info.st_mode & S_IFMT, info.st_rdev) != 0 ||
        chown(node, first + device->uid, first + device->gid) != 0 || chmod(node, device->mode) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: cannot create the device node: %s", device->slot,
                        strerror(errno));
    bool is_privileged = spec->map == NULL;
    const char *access_ = !is_privileged ? "w" : device->deny_write ? "r" : "rw";
    ATL_FREE_AT_EXIT char *rule = atl_format("%c %u:%u %s", S_ISBLK(info.st_mode) ? 'b' : 'c',
                                             major(info.st_rdev), minor(info.st_rdev), access_);
    if (!is_privileged && !device->deny_write)
        return ATL_OK;
    return add_rule(spec, container, is_privileged ? "allow" : "deny", rule, err);
}

/* The quota tools name a file system by its device, and quotacheck reads that device. */
static enum atl_code show_quota_device(const Atoll__Lxc__V1__StartSpec *spec,
                                       const Atoll__Lxc__V1__Mount *volume, struct lxc_container *container,
                                       struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/%s", spec->folder, volume->slot);
    struct stat info;
    if (stat(folder, &info) != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s: quota: %s", volume->slot, strerror(errno));
    bool is_device = atl_text_begins(volume->source, "/dev/");
    ATL_FREE_AT_EXIT char *device =
        is_device ? atl_strdup(volume->source) : atl_format("/dev/loop%u", minor(info.st_dev));
    ATL_FREE_AT_EXIT char *entry = atl_format("%s %s none bind,create=file 0 0", device, device + 1);
    ATL_FREE_AT_EXIT char *rule = atl_format("b %u:%u r", major(info.st_dev), minor(info.st_dev));
    ATL_TRY(add_setting(container, "lxc.mount.entry", entry, err));
    return add_rule(spec, container, "allow", rule, err);
}

/* The run folder may be mounted with nodev, so the nodes get a file system of their own. */
static enum atl_code prepare_nodes(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                                   struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *folder = atl_format("%s/dev", spec->folder);
    if ((mkdir(folder, 0755) != 0 && errno != EEXIST) ||
        mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NOEXEC, "mode=711,size=64k") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot mount '%s': %s", folder, strerror(errno));
    /* With cgroup v2, liblxc denies all devices as soon as there is one rule. */
    if (spec->map != NULL && spec->cgroup_version == 2)
        return add_rule(spec, container, "allow", "a", err);
    return ATL_OK;
}

enum atl_code compute_ct_pass_devices(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container,
                                      struct atl_error *err)
{
    if (spec->n_device > 0)
        ATL_TRY(prepare_nodes(spec, container, err));
    for (size_t i = 0; i < spec->n_device; i++)
        ATL_TRY(pass_device(spec, spec->device[i], container, err));
    for (size_t i = 0; i < spec->n_mount; i++)
        if (spec->mount[i]->quota)
            ATL_TRY(show_quota_device(spec, spec->mount[i], container, err));
    return ATL_OK;
}
