/* Checks of container settings that the proto cannot express. core/ct/needs.c has their privileges. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/hook.h"

enum atl_code compute_ct_check_lock_permission(struct compute_ct_module *module, struct atl_request *request,
                                               const char *lock, struct atl_error *err)
{
    if (lock == NULL)
        return ATL_OK;
    /* The agent would take these for an interrupted operation, and clean up after it. */
    if (strcmp(lock, "backup") != 0 && strcmp(lock, "fstrim") != 0 && strcmp(lock, "mounted") != 0 &&
        strcmp(lock, "standby") != 0)
        return atl_fail(err, ATL_E_INVALID, "lock",
                        "only tasks set '%s'; use backup, fstrim, mounted or standby", lock);
    return compute_require_host(module->compute, request, "lock", "setting a lock", err);
}

static enum atl_code check_volume(const char *field, const char *volume, struct atl_error *err)
{
    enum compute_ct_volume_kind kind = compute_ct_volume_kind(volume);
    if (kind == COMPUTE_CT_VOLUME_BAD)
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not a volume: give STORAGE:SIZE or a volume id",
                        volume);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (kind == COMPUTE_CT_HOST_PATH && !compute_ct_path_is_clean(compute_ct_path_tidy(volume, &arena)))
        return atl_fail(err, ATL_E_INVALID, field, "'%s' is not a plain absolute path", volume);
    return ATL_OK;
}

static enum atl_code check_timezone(const char *zone, struct atl_arena *arena, struct atl_error *err)
{
    struct stat info;
    if (zone == NULL || strcmp(zone, "host") == 0 ||
        (stat(atl_arena_format(arena, "/usr/share/zoneinfo/%s", zone), &info) == 0 && S_ISREG(info.st_mode)))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "timezone", "unknown time zone '%s'", zone);
}

enum atl_code compute_ct_check_values(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena,
                                      struct atl_error *err)
{
    ATL_TRY(check_timezone(config->timezone, arena, err));
    if (config->hookscript != NULL && !compute_is_snippet(config->hookscript))
        return atl_fail(err, ATL_E_INVALID, "hookscript",
                        "'%s' is not a snippet; write STORAGE:snippets/NAME", config->hookscript);
    if (config->rootfs != NULL && config->rootfs->volume != NULL)
        ATL_TRY(check_volume("rootfs", config->rootfs->volume, err));
    for (size_t i = 0; i < config->n_mp; i++) {
        const char *field = atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index);
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp == NULL || mp->volume == NULL)
            return atl_fail(err, ATL_E_INVALID, field,
                            ATL_CODED("volume-missing", "volume: a value is required"));
        ATL_TRY(check_volume(field, mp->volume, err));
    }
    return ATL_OK;
}
