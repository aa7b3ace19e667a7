/* The type lvmthin. A snapshot is the thin volume snap_VOLUME_NAME. A clone does not need its base. */
#include <string.h>

#include "drivers/lvm.h"
#include "io/loop.h"
#include "pure/base/buf.h"
#include "pure/base/text.h"

/* The first container of a template unpacks it into this "snapshot", which goes with the volume. */
#define STAGING "__template__"

static enum atl_code find_pool(struct worker_call *call, struct worker_lvs *ret_lvs,
                               const struct worker_lv **ret_pool, struct atl_error *err)
{
    const char *name = call->settings->thinpool;
    if (worker_require(name, "thinpool", err) != ATL_OK)
        return ATL_E_INVALID;
    ATL_TRY(worker_lvm_read(call, ret_lvs, err));
    *ret_pool = worker_lvs_find(ret_lvs, name);
    if (*ret_pool == NULL || !(*ret_pool)->is_pool)
        return atl_fail(err, ATL_E_IO, "thinpool", "the volume group '%s' has no thin pool '%s'",
                        call->settings->vgname, name);
    return ATL_OK;
}

/* An inactive pool does not report its usage. */
static enum atl_code thin_status(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *pool = NULL;
    ATL_TRY(find_pool(call, &lvs, &pool, err));
    if (!pool->is_active && pool->health == WORKER_LV_WORKS) {
        ATL_TRY(WORKER_LVM(call, err, "lvchange", "--activate=y", worker_lvm_full_name(call, pool->name)));
        ATL_TRY(find_pool(call, &lvs, &pool, err));
    }
    ATL_TRY(worker_lvs_check_pool(pool, err));
    /* Without zeroing, a small write shows the rest of a block that another volume has had. If the change
     * fails, the agent writes the zeros. */
    if (!pool->zeroes &&
        WORKER_LVM(call, NULL, "lvchange", "--zero=y", worker_lvm_full_name(call, pool->name)) == ATL_OK)
        ATL_TRY(find_pool(call, &lvs, &pool, err));
    for (const char **name = worker_lvs_stale_templates(&lvs, pool, atl_clock_wall_seconds(), call->arena);
         *name != NULL; name++)
        (void)WORKER_LVM(call, NULL, "lvremove", "--yes",
                         worker_lvm_full_name(call, *name)); /* or the next one does */
    Atoll__Storage__V1__WorkerStatus *status = call->out->status = worker_lvs_judge(&lvs, pool, call->arena);
    pb_storage_worker_status_set_rollback(status, "any");
    pb_storage_worker_status_set_freezes(status, true);
    pb_storage_worker_status_set_clones(status, true);
    return ATL_OK;
}

static enum atl_code thin_scan(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    const enum atl_code code = worker_lvm_read(call, &lvs, err);
    for (size_t i = 0; i < lvs.count; i++)
        if (lvs.items[i].is_pool)
            atl_buf_printf(&names, "%s\n", lvs.items[i].name);
    if (names.length > 0)
        worker_findings_read(WORKER_NAMES, atl_arena_strdup(call->arena, names.data), call->arena, call->out);
    return code;
}

static enum atl_code remove_if_listed(struct worker_call *call, const struct worker_lvs *lvs,
                                      const char *name, struct atl_error *err)
{
    if (worker_lvs_find(lvs, name) == NULL)
        return ATL_OK;
    return WORKER_LVM(call, err, "lvremove", "--yes", worker_lvm_full_name(call, name));
}

static enum atl_code derive(struct worker_call *call, const char *origin, const char *name,
                            struct atl_error *err)
{
    return WORKER_LVM(call, err, "lvcreate", "--snapshot", "--permission=rw", "--setactivationskip=n",
                      "--activate=n", "--name", name, worker_lvm_full_name(call, origin));
}

static enum atl_code create_empty(struct worker_call *call, const char *name, struct atl_error *err)
{
    const char *pool = worker_lvm_full_name(call, call->settings->thinpool);
    const char *const words[] = {"lvcreate", "--yes", "--virtualsize", worker_lvm_size(call),
                                 "--name",   name,    "--thinpool",    pool,
                                 NULL};
    return worker_lvm_create(call, words, err);
}

/* --- Unpacked templates are only a cache. A container's volume does not depend on the one that it began as.
 * --- */

static const char *template_name(const struct worker_call *call, uint64_t size_bytes)
{
    return atl_arena_format(call->arena, WORKER_LVS_TEMPLATE "%s_%" PRIu64 "_%s", call->in->template_key,
                            size_bytes, call->settings->thinpool);
}

/* A user can attach the new volume to another container, so the files for the cache must not pass through it.
 */
static enum atl_code create_with_staging(struct worker_call *call, const struct worker_lvs *lvs,
                                         struct atl_error *err)
{
    const char *staging = worker_lvm_snapshot_name(call, STAGING);
    ATL_TRY(create_empty(call, call->in->volume, err));
    enum atl_code code = remove_if_listed(call, lvs, staging, err);
    if (code == ATL_OK)
        code = create_empty(call, staging, err);
    if (code != ATL_OK)
        (void)WORKER_LVM(call, NULL, "lvremove", "--yes", worker_lvm_full_name(call, call->in->volume));
    call->out->path = atl_arena_format(call->arena, "/dev/%s", worker_lvm_full_name(call, staging));
    return code;
}

static enum atl_code create_for_template(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    ATL_TRY(worker_lvm_read(call, &lvs, err));
    const struct worker_lv *origin = worker_lvs_find(&lvs, template_name(call, call->in->size_bytes));
    if (origin == NULL ||
        derive(call, origin->name, call->in->volume, NULL) != ATL_OK) /* a status may remove it */
        return create_with_staging(call, &lvs, err);
    pb_storage_worker_reply_set_is_filled(call->out, true);
    (void)worker_add_volume(call, call->in->volume, origin->size_bytes);
    return ATL_OK;
}

/* The staging volume stays active, as the volume was. */
static enum atl_code thin_publish(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *pool = NULL;
    const char *staging = worker_lvm_snapshot_name(call, STAGING);
    ATL_TRY(find_pool(call, &lvs, &pool, err));
    if (worker_lvs_find(&lvs, staging) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' has no unpacked template", call->in->volume);
    if (call->in->template_key != NULL && worker_lvs_has_room_for_templates(pool))
        (void)WORKER_LVM(call, NULL, "lvcreate", "--snapshot", "--permission=r", "--name",
                         template_name(call, call->in->size_bytes), worker_lvm_full_name(call, staging));
    ATL_TRY(remove_if_listed(call, &lvs, call->in->volume, err));
    return WORKER_LVM(call, err, "lvrename", call->settings->vgname, staging, call->in->volume);
}

/* --- volumes --- */

static enum atl_code thin_create(struct worker_call *call, struct atl_error *err)
{
    if (worker_require(call->settings->vgname, "vgname", err) != ATL_OK ||
        worker_require(call->settings->thinpool, "thinpool", err) != ATL_OK)
        return ATL_E_INVALID;
    return call->in->template_key != NULL ? create_for_template(call, err)
                                          : create_empty(call, call->in->volume, err);
}

/* An open volume keeps its snapshots. The volume goes last, so that an interrupted removal can be repeated.
 */
static enum atl_code thin_remove(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    const char *prefix = worker_lvm_snapshot_name(call, "");
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    if (lv->is_active)
        ATL_TRY(WORKER_LVM(call, err, "lvchange", "--activate=n", worker_lvm_full_name(call, lv->name)));
    for (size_t i = 0; i < lvs.count; i++)
        if (atl_text_begins(lvs.items[i].name, prefix))
            ATL_TRY(remove_if_listed(call, &lvs, lvs.items[i].name, err));
    return remove_if_listed(call, &lvs, lv->name, err);
}

/* The volume goes first. If only the new name exists, an interrupted call has left snapshots behind. */
static enum atl_code thin_rename(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    const char *prefix = worker_lvm_snapshot_name(call, "");
    const enum atl_code code = worker_lvm_find(call, &lvs, &lv, err);
    if (code == ATL_OK)
        ATL_TRY(WORKER_LVM(call, err, "lvrename", call->settings->vgname, lv->name, call->in->to));
    else if (code != ATL_E_ABSENT || lv != NULL || worker_lvs_find(&lvs, call->in->to) == NULL)
        return code;
    for (size_t i = 0; i < lvs.count; i++) {
        const char *snapshot = atl_text_after(lvs.items[i].name, prefix);
        if (snapshot != NULL)
            ATL_TRY(WORKER_LVM(call, err, "lvrename", call->settings->vgname, lvs.items[i].name,
                               atl_arena_format(call->arena, "snap_%s_%s", call->in->to, snapshot)));
    }
    return ATL_OK;
}

static enum atl_code thin_snapshot(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    const char *name = worker_lvm_snapshot_name(call, call->in->snapshot);
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    ATL_TRY(remove_if_listed(call, &lvs, name, err));
    return WORKER_LVM(call, err, "lvcreate", "--snapshot", "--permission=r", "--name", name,
                      worker_lvm_full_name(call, lv->name));
}

static enum atl_code thin_delete_snapshot(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    ATL_TRY(worker_lvm_read(call, &lvs, err));
    return remove_if_listed(call, &lvs, worker_lvm_snapshot_name(call, call->in->snapshot), err);
}

/* After an interruption the volume may be missing, so only the snapshot must exist. */
static enum atl_code thin_rollback(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const char *snapshot = worker_lvm_snapshot_name(call, call->in->snapshot);
    const char *next = atl_arena_format(call->arena, "rollback_%s", call->in->volume);
    ATL_TRY(worker_lvm_read(call, &lvs, err));
    if (worker_lvs_find(&lvs, snapshot) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL,
                        ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"), call->in->snapshot);
    ATL_TRY(remove_if_listed(call, &lvs, next, err));
    ATL_TRY(derive(call, snapshot, next, err));
    enum atl_code code = remove_if_listed(call, &lvs, call->in->volume, err);
    if (code == ATL_OK)
        return WORKER_LVM(call, err, "lvrename", call->settings->vgname, next, call->in->volume);
    (void)WORKER_LVM(call, NULL, "lvremove", "--yes", worker_lvm_full_name(call, next));
    return code;
}

static enum atl_code thin_clone(struct worker_call *call, struct atl_error *err)
{
    struct worker_lvs lvs = {0};
    const struct worker_lv *lv = NULL;
    ATL_TRY(worker_lvm_find(call, &lvs, &lv, err));
    const char *snapshot = call->in->snapshot;
    return derive(call, snapshot != NULL ? worker_lvm_snapshot_name(call, snapshot) : lv->name, call->in->to,
                  err);
}

const struct worker_verb worker_lvmthin[] = {
    {ATL_VERB_STATUS, thin_status},
    {ATL_VERB_SCAN, thin_scan},
    {ATL_VERB_LIST, worker_lvm_list},
    {ATL_VERB_INSPECT, worker_lvm_inspect},
    {ATL_VERB_CREATE, thin_create},
    {ATL_VERB_REMOVE, thin_remove},
    {ATL_VERB_RESIZE, worker_lvm_resize},
    {ATL_VERB_RENAME, thin_rename},
    {ATL_VERB_ACTIVATE, worker_lvm_activate},
    {ATL_VERB_DEACTIVATE, worker_lvm_deactivate},
    {ATL_VERB_SNAPSHOT, thin_snapshot},
    {ATL_VERB_ROLLBACK, thin_rollback},
    {ATL_VERB_DELETE_SNAPSHOT, thin_delete_snapshot},
    {ATL_VERB_PROTECT, worker_lvm_protect},
    {ATL_VERB_CLONE, thin_clone},
    {ATL_VERB_PUBLISH, thin_publish},
    {0},
};
