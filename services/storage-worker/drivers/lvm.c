/* What the types lvm and lvmthin share. */
#include "drivers/lvm.h"

#include <string.h>
#include <unistd.h>

#include "pure/base/text.h"

enum atl_code worker_lvm_read(struct worker_call *call, struct worker_lvs *ret_lvs, struct atl_error *err)
{
    char *report = NULL;
    ATL_TRY(worker_lvm_report_volumes(call, &report, err));
    *ret_lvs = worker_lvs_read(report, call->arena);
    return ATL_OK;
}

/* One volume group can hold storages of both types, and the volumes of the host. */
static bool belongs(const struct worker_call *call, const struct worker_lv *lv)
{
    const Atoll__Storage__V1__Config *settings = call->settings;
    if (strcmp(call->in->type, "lvmthin") == 0)
        return settings->thinpool != NULL && strcmp(lv->pool, settings->thinpool) == 0;
    return lv->is_plain && (!settings->tagged_only || strstr(lv->tags, "pve-vm-") != NULL);
}

enum atl_code worker_lvm_find(struct worker_call *call, struct worker_lvs *ret_lvs,
                              const struct worker_lv **ret_lv, struct atl_error *err)
{
    ATL_TRY(worker_lvm_read(call, ret_lvs, err));
    *ret_lv = worker_lvs_find(ret_lvs, call->in->volume);
    if (*ret_lv == NULL || !belongs(call, *ret_lv))
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' does not exist", call->in->volume);
    return ATL_OK;
}

const char *worker_lvm_full_name(const struct worker_call *call, const char *name)
{
    return atl_arena_format(call->arena, "%s/%s", call->settings->vgname, name);
}

const char *worker_lvm_snapshot_name(const struct worker_call *call, const char *snapshot)
{
    return atl_arena_format(call->arena, "snap_%s_%s", call->in->volume, snapshot);
}

const char *worker_lvm_size(const struct worker_call *call)
{
    return atl_arena_format(call->arena, "%" PRIu64 "k", (call->in->size_bytes + 1023) / 1024);
}

static char *device_of(const struct worker_call *call, const char *name)
{
    return atl_arena_format(call->arena, "/dev/%s", worker_lvm_full_name(call, name));
}

static Atoll__Storage__V1__WorkerVolume *add_volume(struct worker_call *call, const struct worker_lv *lv)
{
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(call, lv->name, lv->size_bytes);
    const double share = lv->is_plain ? 1 : lv->data_share;
    if (lv->is_plain || lv->has_usage)
        pb_storage_worker_volume_set_used_bytes(volume, (uint64_t)((double)lv->size_bytes * share));
    pb_storage_worker_volume_set_ctime(volume, lv->ctime);
    volume->path = device_of(call, lv->name);
    return volume;
}

enum atl_code worker_lvm_list(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const enum atl_code code = worker_lvm_read(call, &lvs, err);
    call->out->taken = atl_arena_array(call->arena, char *, lvs.count + 1);
    for (size_t i = 0; i < lvs.count; i++) {
        if (belongs(call, &lvs.items[i]))
            (void)add_volume(call, &lvs.items[i]);
        else
            call->out->taken[call->out->n_taken++] = lvs.items[i].name;
    }
    return code;
}

enum atl_code worker_lvm_inspect(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    Atoll__Storage__V1__WorkerVolume *volume = add_volume(call, lv);
    const char *prefix = worker_lvm_snapshot_name(call, "");
    volume->snapshots = atl_arena_array(call->arena, char *, lvs.count);
    for (size_t i = 0; i < lvs.count; i++)
        if (atl_text_begins(lvs.items[i].name, prefix))
            volume->snapshots[volume->n_snapshots++] = lvs.items[i].name + strlen(prefix);
    return ATL_OK;
}

/* lvextend refuses the present size. */
enum atl_code worker_lvm_resize(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    if (lv->size_bytes >= call->in->size_bytes)
        return ATL_OK;
    return WORKER_LVM(call, err, "lvextend", "--size", worker_lvm_size(call),
                      worker_lvm_full_name(call, lv->name));
}

enum atl_code worker_lvm_rename(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    return WORKER_LVM(call, err, "lvrename", call->settings->vgname, lv->name, call->in->to);
}

/* Finds the volume or the snapshot of the request. */
static enum atl_code find_target(struct worker_call *call, const struct worker_lv **ret_lv,
                                 struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    ATL_TRY(worker_lvm_find(call, &lvs, ret_lv, err));
    if (call->in->snapshot == NULL)
        return ATL_OK;
    *ret_lv = worker_lvs_find(&lvs, worker_lvm_snapshot_name(call, call->in->snapshot));
    return *ret_lv != NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_ABSENT, NULL,
                          ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"), call->in->snapshot);
}

/* Device mapper doubles the hyphens of a name. */
static const char *mapped_name(const struct worker_call *call, const char *name)
{
    char *mapped = atl_arena_alloc(call->arena, 2 * strlen(name) + 1);
    for (char *to = mapped; *name != '\0'; name++) {
        *to++ = *name;
        if (*name == '-')
            *to++ = '-';
    }
    return mapped;
}

/* Another node may have removed or renamed a volume that was active here. lvm does not know that device. */
static enum atl_code remove_stale_device(struct worker_call *call, struct atl_error *err)
{
    if (!call->settings->shared || call->settings->vgname == NULL || call->in->snapshot != NULL)
        return ATL_OK;
    const char *path =
        atl_arena_format(call->arena, "/dev/mapper/%s-%s", mapped_name(call, call->settings->vgname),
                         mapped_name(call, call->in->volume));
    const struct atl_tool tool = {
        .argv = (const char *const[]){"dmsetup", "remove", strrchr(path, '/') + 1, NULL},
        .package = "dmsetup",
        .timeout = WORKER_LVM_REPORT_TIMEOUT};
    return access(path, F_OK) == 0 ? worker_run(call, &tool, NULL, err) : ATL_OK;
}

enum atl_code worker_lvm_activate(struct worker_call *call, struct atl_error *err)
{
    const struct worker_lv *lv = NULL;
    ATL_TRY(find_target(call, &lv, err));
    call->out->path = device_of(call, lv->name);
    if (lv->is_active && call->settings->shared) /* another node may have grown it */
        return WORKER_LVM(call, err, "lvchange", "--refresh", worker_lvm_full_name(call, lv->name));
    if (lv->is_active)
        return ATL_OK;
    if (remove_stale_device(call, err) != ATL_OK)
        return ATL_E_CONFLICT;
    return WORKER_LVM(call, err, "lvchange", "--activate=y", "--ignoreactivationskip",
                      worker_lvm_full_name(call, lv->name));
}

enum atl_code worker_lvm_deactivate(struct worker_call *call, struct atl_error *err)
{
    const struct worker_lv *lv = NULL;
    const enum atl_code code = find_target(call, &lv, err);
    const bool is_unknown = code == ATL_E_ABSENT || (code == ATL_OK && !lv->is_active);
    if (is_unknown && remove_stale_device(call, err) != ATL_OK)
        return ATL_E_CONFLICT;
    if (code != ATL_OK || !lv->is_active)
        return code;
    return WORKER_LVM(call, err, "lvchange", "--activate=n", worker_lvm_full_name(call, lv->name));
}

enum atl_code worker_lvm_protect(struct worker_call *call, struct atl_error *err)
{
    const struct worker_lv *lv = NULL;
    ATL_TRY(find_target(call, &lv, err));
    if (!lv->is_writable)
        return ATL_OK;
    return WORKER_LVM(call, err, "lvchange", "--permission=r", worker_lvm_full_name(call, lv->name));
}
