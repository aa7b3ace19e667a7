/* The type rbd: lists and inspects images. */
#include <errno.h>
#include <string.h>

#include "drivers/ceph.h"

enum { BATCH = 64, SNAPSHOTS_MAX = 4096 };

static Atoll__Storage__V1__WorkerVolume *add_image(struct worker_call *call, const char *name,
                                                   rbd_image_t image)
{
    uint64_t size_bytes = 0;
    struct timespec created = {0};
    rbd_linked_image_spec_t parent;
    rbd_snap_spec_t parent_snapshot;
    if (RBD(get_size)(image, &size_bytes) < 0)
        return NULL;
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(call, name, size_bytes);
    volume->path = worker_rbd_export_path(call, name, NULL);
    if (RBD(get_create_timestamp)(image, &created) == 0)
        pb_storage_worker_volume_set_ctime(volume, created.tv_sec);
    if (RBD(get_parent)(image, &parent, &parent_snapshot) == 0)
        volume->parent = parent.image_name;
    return volume;
}

/* Opens the images at the same time. An image that was removed meanwhile is left out. */
static int add_batch(struct worker_call *call, const struct worker_ceph *ceph, const rbd_image_spec_t *specs,
                     size_t count)
{
    rbd_image_t images[BATCH] = {0};
    rbd_completion_t opened[BATCH] = {0};
    int failure = 0;
    worker_expect(30 * ATL_SECOND);
    for (size_t i = 0; i < count; i++) {
        int result = RBD(aio_create_completion)(NULL, NULL, &opened[i]);
        if (result == 0)
            result = RBD(aio_open_by_id_read_only)(ceph->io, specs[i].id, &images[i], NULL, opened[i]);
        if (result < 0)
            return result;
    }
    for (size_t i = 0; i < count; i++) {
        (void)RBD(aio_wait_for_complete)(opened[i]);
        const int result = (int)RBD(aio_get_return_value)(opened[i]);
        RBD(aio_release)(opened[i]);
        if (result < 0) {
            failure = result != -ENOENT ? result : failure;
            continue;
        }
        (void)add_image(call, specs[i].name, images[i]);
        (void)RBD(close)(images[i]);
    }
    return failure;
}

static int read_names(struct worker_call *call, const struct worker_ceph *ceph, rbd_image_spec_t **ret_specs,
                      size_t *ret_count)
{
    int result = -ERANGE;
    for (*ret_count = 1024; result == -ERANGE;) {
        *ret_count += BATCH; /* for images that appear before the next try */
        *ret_specs = atl_arena_array(call->arena, rbd_image_spec_t, *ret_count);
        result = RBD(list2)(ceph->io, *ret_specs, ret_count);
    }
    return result;
}

enum atl_code worker_rbd_list(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    rbd_image_spec_t *specs = NULL;
    size_t count = 0;
    size_t kept = 0;
    const enum atl_code code = worker_ceph_connect(call, &ceph, err);
    if (code != ATL_OK)
        return code;
    const char *owner =
        call->in->vmid != 0 ? atl_arena_format(call->arena, "-%" PRIu32 "-", call->in->vmid) : "-";
    int result = read_names(call, &ceph, &specs, &count);
    for (size_t i = 0; result == 0 && i < count; i++)
        if (strstr(specs[i].name, owner) != NULL)
            specs[kept++] = specs[i];
    for (size_t at = 0; result == 0 && at < kept; at += BATCH)
        result = add_batch(call, &ceph, specs + at, kept - at < BATCH ? kept - at : BATCH);
    if (result < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the pool '%s': %s", ceph.pool, strerror(-result));
    return ATL_OK;
}

static int add_snapshots(struct worker_call *call, rbd_image_t image,
                         Atoll__Storage__V1__WorkerVolume *volume)
{
    rbd_snap_info_t *snapshots = atl_arena_array(call->arena, rbd_snap_info_t, SNAPSHOTS_MAX);
    int capacity = SNAPSHOTS_MAX;
    const int count = RBD(snap_list)(image, snapshots, &capacity);
    volume->snapshots = atl_arena_array(call->arena, char *, SNAPSHOTS_MAX);
    for (int i = 0; i < count; i++)
        if (snapshots[i].name[0] != '_') /* __base__ */
            volume->snapshots[volume->n_snapshots++] = atl_arena_strdup(call->arena, snapshots[i].name);
    return count;
}

enum atl_code worker_rbd_inspect(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    rbd_image_t image = NULL;
    const enum atl_code code = worker_ceph_connect(call, &ceph, err);
    if (code != ATL_OK)
        return code;
    int result = RBD(open_read_only)(ceph.io, call->in->volume, &image, call->in->snapshot);
    if (result < 0)
        return worker_rbd_check(call, result, "open", err);
    Atoll__Storage__V1__WorkerVolume *volume = add_image(call, call->in->volume, image);
    result = volume != NULL ? add_snapshots(call, image, volume) : -EIO;
    (void)RBD(close)(image);
    return worker_rbd_check(call, result, "read", err);
}
