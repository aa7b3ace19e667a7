/* The type rbd: the status, and the verbs that change images. */
#include <errno.h>
#include <json-c/json.h>
#include <string.h>

#include "core/rbd.h"
#include "drivers/ceph.h"
#include "drivers/export.h"
#include "io/loop.h"
#include "io/wait.h"

#define BASE_SNAPSHOT "__base__"
constexpr int SNAPSHOTS_MAX = 4096;
constexpr int WATCHERS_MAX = 16;

/* --- status --- */

static uint64_t number_at(struct json_object *object, const char *key)
{
    return json_object_get_uint64(json_object_object_get(object, key));
}

/* Returns -ENOENT until the manager has seen the pool, and after its deletion. */
static int read_pool_usage(const struct worker_ceph *ceph, struct worker_rbd_usage *usage)
{
    const char *command[] = {"{\"prefix\":\"df\",\"detail\":\"detail\",\"format\":\"json\"}"};
    char *report = NULL;
    size_t size = 0;
    const int result = RADOS(mon_command)(ceph->cluster, command, 1, NULL, 0, &report, &size, NULL, NULL);
    if (result != 0)
        return result;
    struct json_tokener *tokener = json_tokener_new();
    struct json_object *root = json_tokener_parse_ex(tokener, report, (int)size);
    struct json_object *pools = json_object_object_get(root, "pools");
    for (size_t i = 0; json_object_is_type(pools, json_type_array) && i < json_object_array_length(pools);
         i++) {
        struct json_object *pool = json_object_array_get_idx(pools, i);
        const char *name = json_object_get_string(json_object_object_get(pool, "name"));
        if (name == NULL || strcmp(name, ceph->pool) != 0)
            continue;
        struct json_object *stats = json_object_object_get(pool, "stats");
        *usage = (struct worker_rbd_usage){.stored_bytes = number_at(stats, "stored"),
                                           .avail_bytes = number_at(stats, "max_avail"),
                                           .quota_bytes = number_at(stats, "quota_bytes")};
    }
    json_object_put(root);
    json_tokener_free(tokener);
    RADOS(buffer_free)(report);
    return usage->stored_bytes + usage->avail_bytes > 0 ? 0 : -ENOENT;
}

static enum atl_code check_namespace(const struct worker_call *call, const struct worker_ceph *ceph,
                                     struct atl_error *err)
{
    const char *name = call->settings->namespace_;
    bool exists = false;
    if (name == NULL || RBD(namespace_exists)(ceph->io, name, &exists) != 0 || exists)
        return ATL_OK; /* a user who is limited to the namespace may not ask */
    return atl_fail(err, ATL_E_IO, "namespace",
                    "the pool '%s' has no namespace '%s'; 'rbd namespace create' adds it", ceph->pool, name);
}

/* Only the OSDs check the user's rights to a pool. If they are silent, the monitors decide the status. */
static enum atl_code check_readable(const struct worker_ceph *ceph, struct atl_error *err)
{
    rados_completion_t answer = NULL;
    if (RADOS(aio_create_completion2)(NULL, NULL, &answer) != 0)
        return ATL_OK;
    int result = RADOS(aio_stat)(ceph->io, "rbd_directory", answer, NULL, NULL);
    struct atl_wait wait = atl_wait_begin(ATL_SECOND, ATL_MS);
    while (result == 0 && !RADOS(aio_is_complete)(answer) && atl_wait_pause(&wait))
        continue;
    if (result == 0 && RADOS(aio_is_complete)(answer))
        result = RADOS(aio_get_return_value)(answer);
    else if (result == 0)
        (void)RADOS(aio_cancel)(ceph->io, answer); /* it may have ended meanwhile */
    RADOS(aio_release)(answer);
    if (result != -EPERM && result != -EACCES)
        return ATL_OK;
    worker_ceph_retire(); /* only a new connection gets changed rights */
    return atl_fail(
        err, ATL_E_IO, "username",
        "client.%s may not read the Ceph pool '%s'; give it the OSD capability 'profile rbd pool=%s'",
        ceph->user, ceph->pool, ceph->pool);
}

static enum atl_code rbd_status(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    ATL_TRY(check_namespace(call, &ceph, err));
    ATL_TRY(check_readable(&ceph, err));
    if (call->settings->krbd)
        ATL_TRY(worker_krbd_load(call, err));
    struct worker_rbd_usage usage = {0};
    struct rados_cluster_stat_t whole;
    if (call->settings->data_pool != NULL)
        ceph.pool = call->settings->data_pool;
    if (RADOS(pool_lookup)(ceph.cluster, ceph.pool) < 0)
        return atl_fail(err, ATL_E_IO, "data-pool", "the Ceph pool '%s' does not exist", ceph.pool);
    const int result = read_pool_usage(&ceph, &usage);
    if (result == -ETIMEDOUT)
        return worker_ceph_fail(&ceph, result, err);
    if (result != 0) /* this connection may still know a deleted pool */
        worker_ceph_retire();
    if (result != 0 && RADOS(cluster_stat)(ceph.cluster, &whole) == 0)
        usage.avail_bytes = whole.kb_avail << 10;
    Atoll__Storage__V1__WorkerStatus *status = call->out->status = worker_rbd_judge(&usage, call->arena);
    pb_storage_worker_status_set_zeroed(status, true);
    pb_storage_worker_status_set_rollback(status, "any");
    pb_storage_worker_status_set_clones(status, true);
    return ATL_OK;
}

/* --- whole images --- */

static int on_progress(uint64_t done, uint64_t total, void *)
{
    worker_expect(30 * ATL_SECOND);
    worker_progress(total > 0 ? (double)done / (double)total : 0);
    return 0;
}

static rbd_image_options_t new_options(const struct worker_call *call)
{
    rbd_image_options_t options = NULL;
    RBD(image_options_create)(&options);
    if (call->settings->data_pool != NULL)
        (void)RBD(image_options_set_string)(options, RBD_IMAGE_OPTION_DATA_POOL, call->settings->data_pool);
    return options;
}

static void free_options(rbd_image_options_t *options)
{
    RBD(image_options_destroy)(*options);
}

static enum atl_code create_image(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    ATL_CLEANUP(free_options) rbd_image_options_t options = new_options(call);
    return worker_rbd_check(call, RBD(create4)(ceph.io, call->in->volume, call->in->size_bytes, options),
                            "create", err);
}

static enum atl_code clone_image(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    ATL_CLEANUP(free_options) rbd_image_options_t options = new_options(call);
    return worker_rbd_check(
        call, RBD(clone3)(ceph.io, call->in->volume, BASE_SNAPSHOT, ceph.io, call->in->to, options), "clone",
        err);
}

static enum atl_code rename_image(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    return worker_rbd_check(call, RBD(rename)(ceph.io, call->in->volume, call->in->to), "rename", err);
}

/* --- open images --- */

typedef int image_fn(const struct worker_call *call, rbd_image_t image);

/* An image that stays open keeps its lock for half a minute after this program has ended. */
static int with_image(const struct worker_call *call, const struct worker_ceph *ceph, image_fn *fn)
{
    rbd_image_t image = NULL;
    int result = RBD(open)(ceph->io, call->in->volume, &image, NULL);
    if (result < 0)
        return result;
    worker_expect(2 * ATL_MINUTE); /* the lock of a dead client must expire first */
    result = fn(call, image);
    (void)RBD(close)(image);
    return result;
}

static enum atl_code change_image(struct worker_call *call, image_fn *fn, const char *what,
                                  struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    return worker_rbd_check(call, with_image(call, &ceph, fn), what, err);
}

/* This program is one of the watchers. */
static bool has_other_clients(rbd_image_t image)
{
    rbd_image_watcher_t watchers[WATCHERS_MAX];
    size_t count = WATCHERS_MAX;
    if (RBD(watchers_list)(image, watchers, &count) < 0)
        return true;
    RBD(watchers_list_cleanup)(watchers, count);
    return count > 1;
}

/* The watch of a client on a dead node expires after 30 s. */
static int wait_until_unused(rbd_image_t image)
{
    struct atl_wait wait = atl_wait_begin(35 * ATL_SECOND, 200 * ATL_MS);
    while (has_other_clients(image))
        if (!atl_wait_pause(&wait))
            return -EBUSY;
    return 0;
}

static int drop_snapshot(rbd_image_t image, const char *name)
{
    const int result = RBD(snap_remove2)(image, name, RBD_SNAP_REMOVE_UNPROTECT, on_progress, NULL);
    return result == -ENOENT ? 0 : result;
}

static int purge_snapshots(const struct worker_call *call, rbd_image_t image)
{
    rbd_snap_info_t *snapshots = atl_arena_array(call->arena, rbd_snap_info_t, SNAPSHOTS_MAX);
    int capacity = SNAPSHOTS_MAX;
    int result = wait_until_unused(image);
    const int count = result == 0 ? RBD(snap_list)(image, snapshots, &capacity) : result;
    for (int i = 0; result == 0 && i < count; i++)
        result = drop_snapshot(image, snapshots[i].name);
    if (count >= 0)
        RBD(snap_list_end)(snapshots);
    return count < 0 ? count : result;
}

static int check_exists(const struct worker_call *call, const struct worker_ceph *ceph)
{
    return RADOS(stat)(ceph->io, atl_arena_format(call->arena, "rbd_id.%s", call->in->volume), NULL, NULL);
}

/* The object is empty, so it may exceed the quota. */
static int create_trash(const struct worker_ceph *ceph)
{
    rados_write_op_t op = RADOS(create_write_op)();
    RADOS(write_op_create)(op, LIBRADOS_CREATE_IDEMPOTENT, NULL);
    const int result =
        RADOS(write_op_operate)(op, ceph->io, "rbd_trash", NULL, LIBRADOS_OPERATION_FULL_FORCE);
    RADOS(release_write_op)(op);
    return result;
}

/* A removal goes through the pool's trash. If a full pool has none yet, librbd reports a missing image. */
static int remove_through_trash(const struct worker_call *call, const struct worker_ceph *ceph)
{
    int result = RBD(remove_with_progress)(ceph->io, call->in->volume, on_progress, NULL);
    if (result != -ENOENT && result != -EDQUOT && result != -ENOSPC)
        return result;
    result = check_exists(call, ceph);
    if (result == 0)
        result = create_trash(ceph);
    if (result != 0)
        return result;
    result = RBD(remove_with_progress)(ceph->io, call->in->volume, on_progress, NULL);
    return result == -ENOENT && check_exists(call, ceph) != -ENOENT ? -EIO : result;
}

static enum atl_code remove_image(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_rbd_deactivate(call, err));
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    worker_expect(2 * ATL_MINUTE);
    int result = remove_through_trash(call, &ceph);
    if (result != -ENOTEMPTY && result != -EBUSY) /* most images have no snapshot and no client */
        return worker_rbd_check(call, result, "remove", err);
    result = with_image(call, &ceph, purge_snapshots);
    if (result == 0)
        result = remove_through_trash(call, &ceph);
    return worker_rbd_check(call, result, "remove", err);
}

static int grow(const struct worker_call *call, rbd_image_t image)
{
    uint64_t size_bytes = 0;
    const int result = RBD(get_size)(image, &size_bytes);
    if (result < 0 || size_bytes >= call->in->size_bytes)
        return result;
    return RBD(resize2)(image, call->in->size_bytes, false, on_progress, NULL);
}

static enum atl_code resize_image(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(change_image(call, grow, "resize", err));
    return worker_export_grow(call, call->in->size_bytes, err);
}

static int replace_snapshot(const struct worker_call *call, rbd_image_t image)
{
    const int result = drop_snapshot(image, call->in->snapshot);
    return result == 0 ? RBD(snap_create)(image, call->in->snapshot) : result;
}

static enum atl_code take_snapshot(struct worker_call *call, struct atl_error *err)
{
    return change_image(call, replace_snapshot, "take a snapshot of", err);
}

static int drop_named_snapshot(const struct worker_call *call, rbd_image_t image)
{
    return drop_snapshot(image, call->in->snapshot);
}

static enum atl_code delete_snapshot(struct worker_call *call, struct atl_error *err)
{
    return change_image(call, drop_named_snapshot, "remove the snapshot of", err);
}

static int return_to_snapshot(const struct worker_call *call, rbd_image_t image)
{
    const int result = wait_until_unused(image);
    return result == 0 ? RBD(snap_rollback_with_progress)(image, call->in->snapshot, on_progress, NULL)
                       : result;
}

static enum atl_code roll_back(struct worker_call *call, struct atl_error *err)
{
    return change_image(call, return_to_snapshot, "roll back", err);
}

static int add_base_snapshot(const struct worker_call *, rbd_image_t image)
{
    int result = RBD(snap_create)(image, BASE_SNAPSHOT);
    if (result == 0 || result == -EEXIST)
        result = RBD(snap_protect)(image, BASE_SNAPSHOT);
    return result == -EBUSY ? 0 : result; /* it is protected already */
}

static enum atl_code protect_image(struct worker_call *call, struct atl_error *err)
{
    return change_image(call, add_base_snapshot, "protect", err);
}

const struct worker_verb worker_rbd[] = {
    {ATL_VERB_STATUS, rbd_status},
    {ATL_VERB_LIST, worker_rbd_list},
    {ATL_VERB_INSPECT, worker_rbd_inspect},
    {ATL_VERB_CREATE, create_image},
    {ATL_VERB_REMOVE, remove_image},
    {ATL_VERB_RESIZE, resize_image},
    {ATL_VERB_RENAME, rename_image},
    {ATL_VERB_ACTIVATE, worker_rbd_activate},
    {ATL_VERB_DEACTIVATE, worker_rbd_deactivate},
    {ATL_VERB_SNAPSHOT, take_snapshot},
    {ATL_VERB_ROLLBACK, roll_back},
    {ATL_VERB_DELETE_SNAPSHOT, delete_snapshot},
    {ATL_VERB_PROTECT, protect_image},
    {ATL_VERB_CLONE, clone_image},
    {ATL_VERB_FENCE, worker_rbd_fence},
    {ATL_VERB_IDENTIFY, worker_ceph_identify},
    {0},
};
