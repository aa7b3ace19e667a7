/* What the types zfspool and zfs share. */
#include "drivers/zfs.h"

#include <string.h>

#include "io/wait.h"
#include "pure/base/foreign.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

#define BASE "__base__"
constexpr atl_ns CHANGE_TIMEOUT = 10 * ATL_MINUTE;
constexpr atl_ns BUSY_TIMEOUT = 10 * ATL_SECOND; /* udev opens each new zvol */

constexpr int MIB = 1 << 20;

enum atl_code worker_zfs_run(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                             struct atl_error *err)
{
    struct atl_tool own = *tool;
    struct atl_error error = {0};
    own.names_cause_first = true;
    for (struct atl_wait wait = atl_wait_begin(BUSY_TIMEOUT, 100 * ATL_MS);;) {
        const enum atl_code code = strcmp(call->in->type, "zfs") == 0
                                       ? worker_zfs_run_remote(call, &own, ret_output, &error)
                                       : worker_run(call, &own, ret_output, &error);
        if (code == ATL_OK)
            return ATL_OK;
        if (tool->timeout == 0 || !atl_foreign_says(error.text, ATL_ZFS_IS_BUSY) || !atl_wait_pause(&wait))
            return atl_fail_as(err, atl_foreign_zfs_code(error.text), NULL, error.text, error.coding);
        worker_progress(0);
    }
}

static enum atl_code check_pool(const struct worker_call *call, struct atl_error *err)
{
    if (call->settings->pool != NULL && worker_zfs_pool_ok(call->settings->pool))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "pool", "pool: give a ZFS dataset such as tank or tank/guests");
}

enum atl_code worker_zfs_change(struct worker_call *call, struct atl_tool tool, struct atl_error *err)
{
    if (check_pool(call, err) != ATL_OK)
        return ATL_E_INVALID;
    tool.timeout = CHANGE_TIMEOUT;
    return worker_zfs_run(call, &tool, NULL, err);
}

const char *worker_zfs_pool_name(const struct worker_call *call)
{
    const char *pool = call->settings->pool ?: "";
    return atl_arena_strndup(call->arena, pool, strcspn(pool, "/"));
}

char *worker_zfs_name(const struct worker_call *call, const char *volume, const char *snapshot)
{
    return atl_arena_format(call->arena, "%s/%s%s%s", call->settings->pool ?: "", volume,
                            snapshot != NULL ? "@" : "", snapshot ?: "");
}

const char *worker_zfs_view(const struct worker_call *call, const char *snapshot)
{
    return atl_arena_format(call->arena, "view-%s.%s", call->in->volume, snapshot);
}

/* --- reports --- */

static enum atl_code read_datasets(struct worker_call *call, const char *name, const char *types,
                                   const char *depth, struct worker_datasets *ret_datasets,
                                   struct atl_error *err)
{
    struct atl_tool tool = ATL_ZFS(call->arena, "list", "-Hp", "-t", types, "-d", depth, "-s", "createtxg",
                                   "-o", WORKER_ZFS_COLUMNS, name);
    char *report = NULL;
    if (check_pool(call, err) != ATL_OK)
        return ATL_E_INVALID;
    tool.timeout = WORKER_ZFS_REPORT_TIMEOUT;
    ATL_TRY(worker_zfs_run(call, &tool, &report, err));
    *ret_datasets = worker_zfs_read(report, call->arena);
    return ATL_OK;
}

enum atl_code worker_zfs_describe(struct worker_call *call, const char *volume,
                                  struct worker_datasets *ret_datasets, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, volume, NULL);
    struct worker_datasets all = {0};
    ATL_TRY(read_datasets(call, name, "filesystem,volume,snapshot", "1", &all, err));
    const struct worker_dataset *own = worker_zfs_find(&all, name, NULL);
    if (own == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "zfs does not describe '%s'", name);
    *ret_datasets =
        (struct worker_datasets){atl_arena_array(call->arena, struct worker_dataset, all.count), 1};
    ret_datasets->items[0] = *own;
    for (size_t i = 0; i < all.count; i++)
        if (all.items[i].snapshot != NULL && strcmp(all.items[i].name, name) == 0)
            ret_datasets->items[ret_datasets->count++] = all.items[i];
    return ATL_OK;
}

enum atl_code worker_zfs_status(struct worker_call *call, uint64_t *ret_guid, struct atl_error *err)
{
    const char *pool = call->settings->pool;
    struct worker_datasets datasets = {0};
    char *health = NULL;
    if (check_pool(call, err) != ATL_OK)
        return ATL_E_INVALID;
    struct atl_tool tool =
        ATL_ZPOOL(call->arena, "list", "-Hp", "-o", "health,capacity,guid", worker_zfs_pool_name(call));
    tool.timeout = WORKER_ZFS_REPORT_TIMEOUT;
    ATL_TRY(worker_zfs_run(call, &tool, &health, err));
    if (atl_text_begins(health, "SUSPENDED")) /* other commands would hang */
        return atl_fail(err, ATL_E_IO, NULL,
                        "ZFS has suspended the pool after disk errors; see zpool status");
    ATL_TRY(
        read_datasets(call, pool, "filesystem,volume", call->settings->sparse ? "1" : "0", &datasets, err));
    const struct worker_dataset *own = worker_zfs_find(&datasets, pool, NULL);
    if (own == NULL || !own->is_folder)
        return atl_fail(err, ATL_E_IO, "pool", "'%s' is not a ZFS file system", pool);
    Atoll__Storage__V1__WorkerStatus *status = call->out->status =
        worker_zfs_judge(&datasets, own, health, call->arena);
    const char *mountpoint = call->settings->mountpoint;
    if (mountpoint != NULL && !atl_text_is(mountpoint, own->mountpoint))
        pb_storage_worker_status_add_warnings(
            status, call->arena, NULL,
            atl_arena_format(call->arena, "mountpoint has no effect: ZFS mounts '%s' at %s", pool,
                             own->mountpoint ?: "no path"));
    pb_storage_worker_status_set_zeroed(status, true);
    pb_storage_worker_status_set_rollback(status, "newest");
    pb_storage_worker_status_set_clones(status, true);
    *ret_guid = worker_zfs_read_guid(health);
    return ATL_OK;
}

static void add_volume(struct worker_call *call, const struct worker_dataset *dataset)
{
    const char *name = worker_zfs_child(call->settings->pool, dataset->name);
    if (name == NULL)
        return;
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(call, name, dataset->size_bytes);
    pb_storage_worker_volume_set_used_bytes(volume, dataset->data_bytes);
    pb_storage_worker_volume_set_ctime(volume, dataset->ctime);
    volume->parent = worker_zfs_child(call->settings->pool, dataset->origin);
    volume->path = dataset->is_folder ? dataset->mountpoint
                                      : atl_arena_format(call->arena, "/dev/zvol/%s", dataset->name);
}

enum atl_code worker_zfs_list(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    const enum atl_code code =
        read_datasets(call, call->settings->pool, "filesystem,volume", "1", &datasets, err);
    for (size_t i = 0; i < datasets.count; i++)
        add_volume(call, &datasets.items[i]);
    return code;
}

enum atl_code worker_zfs_inspect(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    add_volume(call, &datasets.items[0]);
    Atoll__Storage__V1__WorkerVolume *volume = call->out->volumes[0];
    pb_storage_worker_volume_set_held_bytes(volume, datasets.items[0].used_bytes);
    volume->snapshots = atl_arena_array(call->arena, char *, datasets.count);
    for (size_t i = 1; i < datasets.count; i++)
        volume->snapshots[volume->n_snapshots++] = datasets.items[i].snapshot;
    return ATL_OK;
}

/* --- volumes --- */

/* The size of a zvol is a multiple of its block size. */
static uint64_t rounded_size(const struct worker_call *call)
{
    return (call->in->size_bytes + MIB - 1) / MIB * MIB;
}

static const char *describe_quota(const struct worker_call *call, uint64_t bytes)
{
    return bytes != 0 ? atl_arena_format(call->arena, "refquota=%" PRIu64, bytes) : "refquota=none";
}

enum atl_code worker_zfs_fit_quota(struct worker_call *call, uint64_t quota_bytes, uint64_t room_bytes,
                                   struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    const struct worker_dataset *folder = &datasets.items[0];
    const uint64_t bytes = atl_volid_fitted_quota(quota_bytes, folder->data_bytes + room_bytes);
    /* A full folder may exceed the quota that it has. */
    if (folder->size_bytes == bytes || (room_bytes == 0 && folder->size_bytes == quota_bytes))
        return ATL_OK;
    return WORKER_ZFS(call, err, "set", describe_quota(call, bytes), folder->name);
}

enum atl_code worker_zfs_create(struct worker_call *call, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, call->in->volume, NULL);
    if (call->in->folder)
        return WORKER_ZFS(call, err, "create", "-o", "acltype=posixacl", "-o", "xattr=sa", "-o",
                          describe_quota(call, call->in->size_bytes), name);

    struct atl_argv words = {.arena = call->arena};
    ATL_ARGV_ADD(&words, "create", "-V", atl_arena_format(call->arena, "%" PRIu64, rounded_size(call)));
    if (call->settings->sparse || call->in->sparse)
        ATL_ARGV_ADD(&words, "-s");
    if (call->settings->blocksize != NULL)
        ATL_ARGV_ADD(&words, "-b", call->settings->blocksize);
    ATL_ARGV_ADD(&words, name);
    return worker_zfs_change(call, atl_zfs(words.items, call->arena), err);
}

enum atl_code worker_zfs_resize(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    if (datasets.items[0].size_bytes >= call->in->size_bytes)
        return ATL_OK;
    const char *size = datasets.items[0].is_folder
                           ? describe_quota(call, call->in->size_bytes)
                           : atl_arena_format(call->arena, "volsize=%" PRIu64, rounded_size(call));
    return WORKER_ZFS(call, err, "set", size, datasets.items[0].name);
}

enum atl_code worker_zfs_rename(struct worker_call *call, struct atl_error *err)
{
    return WORKER_ZFS(call, err, "rename", worker_zfs_name(call, call->in->volume, NULL),
                      worker_zfs_name(call, call->in->to, NULL));
}

/* Succeeds if the dataset is missing. */
static enum atl_code destroy_view(struct worker_call *call, const char *snapshot, struct atl_error *err)
{
    struct atl_error error = {0};
    const enum atl_code code =
        WORKER_ZFS(call, &error, "destroy", worker_zfs_name(call, worker_zfs_view(call, snapshot), NULL));
    return code == ATL_OK || code == ATL_E_ABSENT ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, error.text, error.coding);
}

/* Never with -R, which would destroy linked clones. */
enum atl_code worker_zfs_remove(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    for (size_t i = 1; i < datasets.count; i++)
        if (datasets.items[i].has_clones)
            ATL_TRY(destroy_view(call, datasets.items[i].snapshot, err));
    return WORKER_ZFS(call, err, "destroy", "-r", datasets.items[0].name);
}

enum atl_code worker_zfs_protect(struct worker_call *call, struct atl_error *err)
{
    struct atl_error error = {0};
    const enum atl_code code =
        WORKER_ZFS(call, &error, "snapshot", worker_zfs_name(call, call->in->volume, BASE));
    return code == ATL_OK || code == ATL_E_EXISTS ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, error.text, error.coding);
}

/* A clone inherits its properties from the pool, not from its origin. */
static enum atl_code make_clone(struct worker_call *call, const struct worker_dataset *origin,
                                const char *snapshot, const char *name, struct atl_error *err)
{
    const char *from = worker_zfs_name(call, call->in->volume, snapshot);
    const char *to = worker_zfs_name(call, name, NULL);
    const bool is_view = strcmp(snapshot, BASE) != 0;
    const char *mode = is_view ? "readonly=on" : "readonly=off";
    if (!origin->is_folder)
        return WORKER_ZFS(call, err, "clone", "-o", mode, from, to);
    const uint64_t quota_bytes =
        atl_volid_fitted_quota(origin->size_bytes, origin->data_bytes + WORKER_QUOTA_ROOM_BYTES);
    return WORKER_ZFS(call, err, "clone", "-o", mode, "-o", "acltype=posixacl", "-o", "xattr=sa", "-o",
                      describe_quota(call, is_view ? 0 : quota_bytes), from, to);
}

enum atl_code worker_zfs_clone(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    if (atl_text_begins(call->in->volume, "base-")) /* a zvol has no quota to look up */
        return make_clone(call, &(const struct worker_dataset){0}, BASE, call->in->to, err);
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    return make_clone(call, &datasets.items[0], BASE, call->in->to, err);
}

/* --- snapshots --- */

/* *ret_index is the place of the request's snapshot. */
static enum atl_code find_snapshot(struct worker_call *call, struct worker_datasets *ret_datasets,
                                   size_t *ret_index, struct atl_error *err)
{
    ATL_TRY(worker_zfs_describe(call, call->in->volume, ret_datasets, err));
    for (*ret_index = 1; *ret_index < ret_datasets->count; ++*ret_index)
        if (strcmp(ret_datasets->items[*ret_index].snapshot, call->in->snapshot) == 0)
            return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"),
                    call->in->snapshot);
}

static enum atl_code open_view(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    struct atl_error error = {0};
    size_t index = 0;
    enum atl_code code = find_snapshot(call, &datasets, &index, &error);
    if (code == ATL_OK)
        code = make_clone(call, &datasets.items[0], call->in->snapshot,
                          worker_zfs_view(call, call->in->snapshot), &error);
    return code == ATL_OK || code == ATL_E_EXISTS ? ATL_OK
                                                  : atl_fail_as(err, code, NULL, error.text, error.coding);
}

enum atl_code worker_zfs_open(struct worker_call *call, const struct worker_dataset **ret_dataset,
                              struct atl_error *err)
{
    const char *snapshot = call->in->snapshot;
    struct worker_datasets datasets = {0};
    enum atl_code code = snapshot != NULL ? open_view(call, err) : ATL_OK;
    if (code == ATL_OK)
        code = worker_zfs_describe(
            call, snapshot != NULL ? worker_zfs_view(call, snapshot) : call->in->volume, &datasets, err);
    *ret_dataset = datasets.items;
    return code;
}

enum atl_code worker_zfs_close_view(struct worker_call *call, struct atl_error *err)
{
    return call->in->snapshot != NULL ? destroy_view(call, call->in->snapshot, err) : ATL_OK;
}

enum atl_code worker_zfs_delete_snapshot(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    size_t index = 0;
    ATL_TRY(find_snapshot(call, &datasets, &index, err));
    if (datasets.items[index].has_clones)
        ATL_TRY(destroy_view(call, call->in->snapshot, err));
    return WORKER_ZFS(call, err, "destroy", worker_zfs_name(call, call->in->volume, call->in->snapshot));
}

enum atl_code worker_zfs_snapshot(struct worker_call *call, struct atl_error *err)
{
    const char *name = worker_zfs_name(call, call->in->volume, call->in->snapshot);
    struct atl_error error = {0};
    enum atl_code code = WORKER_ZFS(call, &error, "snapshot", name);
    if (code == ATL_E_LIMIT && !call->settings->sparse)
        return atl_fail(err, code, NULL, "%s; without `sparse`, a snapshot reserves the volume's space again",
                        error.text);
    if (code != ATL_E_EXISTS)
        return code == ATL_OK ? code : atl_fail_as(err, code, NULL, error.text, error.coding);
    code = worker_zfs_delete_snapshot(call, err);
    return code == ATL_OK ? WORKER_ZFS(call, err, "snapshot", name) : code;
}

/* It destroys the newer snapshots, so these may only be Atoll's own. */
enum atl_code worker_zfs_rollback(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    size_t index = 0;
    ATL_TRY(find_snapshot(call, &datasets, &index, err));
    while (++index < datasets.count)
        if (!atl_text_begins(datasets.items[index].snapshot, "__"))
            return atl_fail(err, ATL_E_INVALID, NULL, "snapshot '%s' is newer; delete it first",
                            datasets.items[index].snapshot);
    const struct worker_dataset *volume = &datasets.items[0];
    const uint64_t quota_bytes = call->in->size_bytes;
    ATL_TRY(
        WORKER_ZFS(call, err, "rollback", "-r", worker_zfs_name(call, call->in->volume, call->in->snapshot)));
    if (volume->is_folder && quota_bytes != 0 && quota_bytes < volume->size_bytes)
        return worker_zfs_fit_quota(call, quota_bytes, 0, err);
    return ATL_OK;
}
