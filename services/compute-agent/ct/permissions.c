/* Permission checks for container settings that the expressions in the proto cannot express. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/hook.h"

static const char *const allocate_space[] = {"Datastore.AllocateSpace", NULL};

static enum atl_code require_privilege(struct compute_ct_module *module, struct atl_request *request,
                                       const char *path, const char *const *privs, struct atl_error *err)
{
    return atl_authorizer_require(module->compute->authorizer, atl_request_principal(request), path, privs,
                                  err);
}

enum atl_code compute_ct_require_host_privilege(struct compute_ct_module *module, struct atl_request *request,
                                                const char *field, const char *action, struct atl_error *err)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    struct atl_error cause = {0};
    enum atl_code code = require_privilege(module, request, "/", modify, &cause);
    return code == ATL_OK ? code : atl_fail(err, code, field, "%s for %s", cause.text, action);
}

enum atl_code compute_ct_check_lock_permission(struct compute_ct_module *module, struct atl_request *request,
                                               const char *lock, struct atl_error *err)
{
    if (lock == NULL)
        return ATL_OK;
    /* The agent would take these for an interrupted operation, and clean up after it. */
    if (strcmp(lock, "backup") != 0 && strcmp(lock, "fstrim") != 0 && strcmp(lock, "mounted") != 0)
        return atl_fail(err, ATL_E_INVALID, "lock", "only tasks set '%s'; use backup, fstrim or mounted",
                        lock);
    return compute_ct_require_host_privilege(module, request, "lock", "setting a lock", err);
}

enum atl_code compute_ct_check_volume_permission(struct compute_ct_module *module,
                                                 struct atl_request *request, uint32_t vmid,
                                                 const char *field, const char *volume, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    enum compute_ct_volume_kind kind = compute_ct_volume_kind(volume);
    if (kind == COMPUTE_CT_VOLUME_BAD)
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not a volume: give STORAGE:SIZE or a volume id",
                        volume);
    if (kind == COMPUTE_CT_HOST_PATH && !compute_ct_path_is_clean(volume))
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not a plain absolute path", volume);
    if (kind == COMPUTE_CT_HOST_PATH)
        return compute_ct_require_host_privilege(module, request, field, "a bind or device mount point", err);
    if (kind == COMPUTE_CT_VOLUME_EXISTING && !compute_ct_volume_owned(volume, vmid)) {
        const char *action =
            atl_arena_format(arena, "volume '%s', which does not belong to CT %" PRIu32, volume, vmid);
        enum atl_code code = compute_ct_require_host_privilege(module, request, field, action, err);
        if (code != ATL_OK)
            return code;
    }
    const char *store = compute_ct_volume_store(volume, arena);
    return require_privilege(module, request, atl_arena_format(arena, "/storage/%s", store), allocate_space,
                             err);
}

/* Returns the first setting that weakens the isolation from the host, and sets its field. NULL: none. */
static const char *find_host_setting(const Atoll__Lxc__V1__Config *config, bool unprivileged,
                                     struct atl_arena *arena, const char **ret_field)
{
    const Atoll__Lxc__V1__Features *features = config->features;
    *ret_field = "features";
    if (features != NULL && (features->force_rw_sys || features->fuse || features->keyctl ||
                             features->mknod || features->mount != NULL))
        return "features except nesting";
    if (features != NULL && features->nesting && !unprivileged)
        return "nesting in a privileged container";
    *ret_field = "hookscript";
    if (config->hookscript != NULL)
        return "a hook script";
    *ret_field = "rootfs";
    if (config->rootfs != NULL && config->rootfs->idmap != NULL)
        return "an id map";
    for (size_t i = 0; i < config->n_mp; i++) {
        *ret_field = atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index);
        if (config->mp[i]->value != NULL && config->mp[i]->value->idmap != NULL)
            return "an id map";
    }
    if (config->n_dev == 0)
        return NULL;
    *ret_field = atl_arena_format(arena, "dev%" PRIu32, config->dev[0]->index);
    return "a device of the host";
}

static enum atl_code check_timezone(const char *zone, struct atl_arena *arena, struct atl_error *err)
{
    struct stat info;
    if (zone == NULL || strcmp(zone, "host") == 0 ||
        (stat(atl_arena_format(arena, "/usr/share/zoneinfo/%s", zone), &info) == 0 && S_ISREG(info.st_mode)))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "timezone", "unknown time zone '%s'", zone);
}

/* The bridge must exist only when the container starts. */
static enum atl_code check_net(struct compute_ct_module *module, struct atl_request *request,
                               const Atoll__Lxc__V1__Net *net, struct atl_error *err)
{
    if (net == NULL || net->bridge == NULL)
        return ATL_OK;
    return compute_check_bridge_permission(module->compute, request, net->bridge, net->has_tag ? net->tag : 0,
                                           err);
}

enum atl_code compute_ct_check_bridges(const Atoll__Lxc__V1__Config *config, struct atl_error *err)
{
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Lxc__V1__Net *net = config->net[i]->value;
        char path[64];
        char field[16];
        if (net == NULL || net->bridge == NULL || (net->has_link_down && net->link_down))
            continue;
        (void)snprintf(field, sizeof field, "net%" PRIu32, config->net[i]->index);
        (void)snprintf(path, sizeof path, "/sys/class/net/%.15s", net->bridge);
        if (strlen(net->bridge) > 15 || net->bridge[0] == '.' || strchr(net->bridge, '/') != NULL ||
            access(path, F_OK) != 0)
            return atl_fail(err, ATL_E_STATE, field, "%s: bridge '%s' does not exist", field, net->bridge);
    }
    return ATL_OK;
}

enum atl_code compute_ct_check_config_permission(struct compute_ct_module *module,
                                                 struct atl_request *request, uint32_t vmid,
                                                 const Atoll__Lxc__V1__Config *config, bool unprivileged,
                                                 struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const char *host_field = NULL;
    const char *action = find_host_setting(config, unprivileged, arena, &host_field);
    enum atl_code code = check_timezone(config->timezone, arena, err);
    if (code == ATL_OK && config->hookscript != NULL && !compute_is_snippet(config->hookscript))
        code = atl_fail(err, ATL_E_INVALID, "hookscript",
                        "'%s' is not a snippet; write STORAGE:snippets/NAME", config->hookscript);
    if (code == ATL_OK && action != NULL)
        code = compute_ct_require_host_privilege(module, request, host_field, action, err);
    if (code == ATL_OK && config->rootfs != NULL && config->rootfs->volume != NULL)
        code =
            compute_ct_check_volume_permission(module, request, vmid, "rootfs", config->rootfs->volume, err);
    for (size_t i = 0; code == ATL_OK && i < config->n_mp; i++) {
        const char *field = atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index);
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp == NULL || mp->volume == NULL)
            return atl_fail(err, ATL_E_INVALID, field, "volume: a value is required");
        code = compute_ct_check_volume_permission(module, request, vmid, field, mp->volume, err);
    }
    for (size_t i = 0; code == ATL_OK && i < config->n_net; i++)
        code = check_net(module, request, config->net[i]->value, err);
    return code;
}
