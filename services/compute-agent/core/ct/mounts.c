/* Compiles the root volume and mount points of a container into host mounts and liblxc bind mounts. */
#include <string.h>

#include "core/ct/build.h"
#include "core/ct/helper_spec.h"
#include "core/ct/mount_map.h"
#include "core/ct/volume.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

static enum atl_code map_ids(struct compute_ct_build *build, struct compute_ct_mount *mount,
                             const char *idmap)
{
    if (idmap == NULL || (build->map == NULL && strcmp(idmap, "passthrough") == 0))
        return ATL_OK; /* a privileged container already sees the ids of the disk */
    if (build->map == NULL)
        return atl_fail(build->err, ATL_E_INVALID, mount->slot, "idmap: the container must be unprivileged");
    mount->uid_map = compute_ct_mount_map(idmap, 'u', build->map, mount->slot, build->arena, build->err);
    if (mount->uid_map != NULL)
        mount->gid_map = compute_ct_mount_map(idmap, 'g', build->map, mount->slot, build->arena, build->err);
    return mount->gid_map != NULL ? ATL_OK : ATL_E_INVALID;
}

static bool is_device(const struct compute_ct_mount *mount)
{
    return atl_text_begins(mount->volume, "/dev/");
}

static enum atl_code add_mount(struct compute_ct_build *build, struct compute_ct_mount *mount,
                               const char *idmap)
{
    struct compute_ct_plan *plan = &build->plan;
    bool is_folder = mount->bind && !is_device(mount);
    if (mount->quota && build->map != NULL)
        return atl_fail(build->err, ATL_E_INVALID, mount->slot,
                        ATL_CODED("quota-unprivileged", "quota: the container must be privileged"));
    if (is_folder && (mount->quota || mount->keepattrs))
        return atl_fail(build->err, ATL_E_INVALID, mount->slot, "%s: not possible for a folder of the host",
                        mount->quota ? "quota" : "keepattrs");
    ATL_TRY(map_ids(build, mount, idmap));
    mount->is_host_folder = is_folder && plan->mount_count > 0;
    ATL_APPEND(build->arena, plan->mounts, plan->mount_count, &build->mount_capacity, *mount);
    return ATL_OK;
}

char *compute_ct_escape_path(struct atl_arena *arena, const char *path)
{
    struct atl_buf text = {0};
    for (; *path != '\0'; path++) {
        if (*path == ' ' || *path == '\t' || *path == '\\' || *path == '#')
            atl_buf_printf(&text, "\\%03o", (unsigned int)*path);
        else
            atl_buf_char(&text, *path);
    }
    char *copy = atl_arena_strdup(arena, text.data ?: "");
    atl_buf_done(&text);
    return copy;
}

static enum atl_code check_target(struct compute_ct_build *build, const char *field, const char *target)
{
    if (target == NULL)
        return atl_fail(build->err, ATL_E_INVALID, field,
                        ATL_CODED("mount-path-missing", "mp: the path inside the container is required"));
    if (!compute_ct_path_is_clean(target))
        return atl_fail(build->err, ATL_E_INVALID, field,
                        ATL_CODED("mount-path-dots", "mp: '%s' must be a path without '.' and '..'"), target);
    if (strcmp(target, "/") == 0)
        return atl_fail(build->err, ATL_E_INVALID, field,
                        ATL_CODED("mount-path-root", "mp: '/' is reserved for rootfs"));
    for (size_t i = 0; i < build->plan.mount_count; i++)
        if (strcmp(build->plan.mounts[i].target, target) == 0)
            return atl_fail(build->err, ATL_E_INVALID, field,
                            ATL_CODED("mount-path-used", "mp: '%s' is already used by %s"), target,
                            build->plan.mounts[i].slot);
    return ATL_OK;
}

/* Mounting an image twice corrupts its file system, unless both mounts are read-only. */
static enum atl_code check_once(struct compute_ct_build *build, const char *field,
                                const Atoll__Lxc__V1__Mp *mp)
{
    if (compute_ct_volume_kind(mp->volume) != COMPUTE_CT_VOLUME_EXISTING || atl_volid_is_folder(mp->volume))
        return ATL_OK;
    for (size_t i = 0; i < build->plan.mount_count; i++) {
        const struct compute_ct_mount *other = &build->plan.mounts[i];
        if (other->volume != NULL && strcmp(other->volume, mp->volume) == 0 && !(other->ro && mp->ro))
            return atl_fail(build->err, ATL_E_INVALID, field,
                            ATL_CODED("volume-mounted", "volume: '%s' is already mounted by %s"), mp->volume,
                            other->slot);
    }
    return ATL_OK;
}

static enum atl_code add_mp(struct compute_ct_build *build, uint32_t index, const Atoll__Lxc__V1__Mp *mp)
{
    const char *slot = atl_arena_format(build->arena, "mp%" PRIu32, index);
    const char *target = mp->mp != NULL ? compute_ct_path_tidy(mp->mp, build->arena) : NULL;
    ATL_TRY(check_target(build, slot, target));
    if (mp->volume == NULL)
        return atl_fail(build->err, ATL_E_INVALID, slot,
                        ATL_CODED("volume-missing", "volume: a value is required"));
    bool bind = compute_ct_volume_kind(mp->volume) == COMPUTE_CT_HOST_PATH;
    const char *volume = bind ? compute_ct_path_tidy(mp->volume, build->arena) : mp->volume;
    if (bind && !compute_ct_path_is_clean(volume))
        return atl_fail(build->err, ATL_E_INVALID, slot, "volume: '%s' is not a plain absolute path",
                        mp->volume);
    ATL_TRY(check_once(build, slot, mp));
    struct compute_ct_mount mount = {.slot = slot,
                                     .volume = volume,
                                     .target = target,
                                     .options = mp->mountoptions,
                                     .bind = bind,
                                     .ro = mp->ro,
                                     .quota = mp->quota,
                                     .keepattrs = mp->keepattrs};
    ATL_TRY(add_mount(build, &mount, mp->idmap));
    atl_assert(target != NULL);
    const char *source = atl_arena_format(build->arena, "%s/%s", build->host_info->run_dir, slot);
    compute_ct_add(build, "lxc.mount.entry",
                   atl_arena_format(build->arena, "%s %s none bind,create=dir%s 0 0",
                                    compute_ct_escape_path(build->arena, source),
                                    compute_ct_escape_path(build->arena, target + 1), mount.ro ? ",ro" : ""));
    return ATL_OK;
}

enum atl_code compute_ct_build_mounts(struct compute_ct_build *build)
{
    const Atoll__Lxc__V1__Rootfs *rootfs = build->config->rootfs;
    struct compute_ct_mount root = {.slot = "rootfs",
                                    .volume = rootfs->volume,
                                    .target = "/",
                                    .options = rootfs->mountoptions,
                                    .bind = compute_ct_volume_kind(rootfs->volume) == COMPUTE_CT_HOST_PATH,
                                    .ro = rootfs->ro,
                                    .quota = rootfs->quota};
    enum atl_code code = add_mount(build, &root, rootfs->idmap);
    compute_ct_addf(build, "lxc.rootfs.path", "dir:%s/rootfs", build->host_info->run_dir);
    if (root.ro)
        compute_ct_add(build, "lxc.rootfs.options", "ro");
    for (const Atoll__Lxc__V1__MpSlot *const *slot = compute_ct_order_mounts(build->config, build->arena);
         code == ATL_OK && *slot != NULL; slot++)
        code = add_mp(build, (*slot)->index, (*slot)->value);
    struct compute_ct_plan *plan = &build->plan;
    plan->binds = atl_arena_array(build->arena, Atoll__Lxc__V1__Mount *, plan->mount_count + 1);
    for (size_t i = 0; i < plan->mount_count; i++)
        if (plan->mounts[i].is_host_folder)
            plan->binds[plan->bind_count++] = compute_ct_mount_build(&plan->mounts[i], build->arena);
    return code;
}
