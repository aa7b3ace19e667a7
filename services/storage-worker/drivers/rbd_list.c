/* The type rbd: lists and inspects images. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/rbd.h"
#include "drivers/ceph.h"
#include "drivers/export.h"
#include "pure/base/text.h"

constexpr int WINDOW = 256;
constexpr int HEADER_KEYS_MAX = 256;
constexpr int SNAPSHOTS_MAX = 4096;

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
    volume->path = worker_export_path(call, name, NULL);
    if (RBD(get_create_timestamp)(image, &created) == 0)
        pb_storage_worker_volume_set_ctime(volume, created.tv_sec);
    if (RBD(get_parent)(image, &parent, &parent_snapshot) != 0)
        return volume;
    volume->parent = atl_arena_strdup(call->arena, parent.image_name);
    RBD(linked_image_spec_cleanup)(&parent);
    RBD(snap_spec_cleanup)(&parent_snapshot);
    return volume;
}

/* An image that was removed meanwhile is left out. */
static int add_opened(struct worker_call *call, const struct worker_ceph *ceph, const rbd_image_spec_t *spec)
{
    rbd_image_t image = NULL;
    const int result = RBD(open_read_only)(ceph->io, spec->name, &image, NULL);
    if (result < 0)
        return result == -ENOENT ? 0 : result;
    (void)add_image(call, spec->name, image);
    (void)RBD(close)(image);
    return 0;
}

/* --- headers: opening an image takes several requests, and reading its header only one --- */

struct listing {
    struct worker_call *call;
    const struct worker_ceph *ceph;
    rbd_image_spec_t *specs; /* all images, sorted by id */
    size_t count;
};

struct header_op {
    rados_read_op_t read;
    rados_completion_t completion;
    rados_omap_iter_t values;
    int result;
};

static int by_id(const void *a, const void *b)
{
    return strcmp(((const rbd_image_spec_t *)a)->id, ((const rbd_image_spec_t *)b)->id);
}

static int begin_header(const struct listing *listing, const rbd_image_spec_t *spec, struct header_op *op)
{
    const int result = RADOS(aio_create_completion2)(NULL, NULL, &op->completion);
    if (result < 0)
        return result;
    op->read = RADOS(create_read_op)();
    RADOS(read_op_omap_get_vals_by_keys)
    (op->read, worker_rbd_header_keys, WORKER_RBD_HEADER_KEYS, &op->values, &op->result);
    return RADOS(aio_read_op_operate)(op->read, listing->ceph->io, op->completion,
                                      atl_arena_format(listing->call->arena, "rbd_header.%s", spec->id), 0);
}

/* Returns false if librbd must read this image. */
static bool end_header(struct header_op *op, struct atl_arena *arena, struct worker_rbd_header *header)
{
    char *key = NULL;
    char *value = NULL;
    size_t size = 0;
    (void)RADOS(aio_wait_for_complete)(op->completion);
    bool is_good = RADOS(aio_get_return_value)(op->completion) >= 0 && op->result >= 0;
    while (is_good && RADOS(omap_get_next2)(op->values, &key, &value, NULL, &size) == 0 && key != NULL)
        is_good = worker_rbd_header_read(header, key, (const uint8_t *)value, size, arena);
    RADOS(omap_get_end)(op->values);
    RADOS(aio_release)(op->completion);
    RADOS(release_read_op)(op->read);
    return is_good && header->has_size;
}

static int add_header(const struct listing *listing, const rbd_image_spec_t *spec, struct header_op *op)
{
    struct worker_call *call = listing->call;
    struct worker_rbd_header header = {0};
    const bool is_read = end_header(op, call->arena, &header);
    const rbd_image_spec_t *parent = NULL;
    if (header.parent_id != NULL && header.parent_pool == RADOS(ioctx_get_id)(listing->ceph->io))
        parent = bsearch(&(const rbd_image_spec_t){.id = header.parent_id}, listing->specs, listing->count,
                         sizeof *parent, by_id);
    if (!is_read || (header.parent_id != NULL && parent == NULL))
        return add_opened(call, listing->ceph, spec);
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(call, spec->name, header.size_bytes);
    volume->path = worker_export_path(call, spec->name, NULL);
    volume->parent = parent != NULL ? atl_arena_strdup(call->arena, parent->name) : NULL;
    pb_storage_worker_volume_set_ctime(volume, header.ctime);
    return 0;
}

/* Keeps WINDOW requests under way. After a failure the program ends, so their memory must stay. */
static int add_images(const struct listing *listing, const char *owner)
{
    struct atl_arena *arena = listing->call->arena;
    struct header_op *ops = atl_arena_array(arena, struct header_op, listing->count + 1);
    int result = 0;
    for (size_t i = 0; result == 0 && i < listing->count + WINDOW; i++) {
        worker_expect(30 * ATL_SECOND);
        if (i < listing->count && strstr(listing->specs[i].name, owner) != NULL)
            result = begin_header(listing, &listing->specs[i], &ops[i]);
        if (result == 0 && i >= WINDOW && ops[i - WINDOW].read != NULL)
            result = add_header(listing, &listing->specs[i - WINDOW], &ops[i - WINDOW]);
    }
    return result;
}

/* --- one image from its objects. These functions return false or NULL if librbd must read it. --- */

static const char *read_image_id(const struct worker_call *call, const struct worker_ceph *ceph)
{
    char value[256];
    const int size = RADOS(read)(ceph->io, atl_arena_format(call->arena, "rbd_id.%s", call->in->volume),
                                 value, sizeof value, 0);
    return size > 0 ? worker_rbd_text_read((const uint8_t *)value, (size_t)size, call->arena) : NULL;
}

static char *read_image_name(const struct worker_call *call, const struct worker_ceph *ceph, const char *id)
{
    const char *const keys[] = {atl_arena_format(call->arena, "id_%s", id)};
    struct header_op op = {.read = RADOS(create_read_op)()};
    char *key = NULL;
    char *value = NULL;
    size_t size = 0;
    RADOS(read_op_omap_get_vals_by_keys)(op.read, keys, 1, &op.values, &op.result);
    const bool is_found = RADOS(read_op_operate)(op.read, ceph->io, "rbd_directory", 0) == 0 &&
                          op.result >= 0 &&
                          RADOS(omap_get_next2)(op.values, &key, &value, NULL, &size) == 0 && key != NULL;
    char *name = is_found ? worker_rbd_text_read((const uint8_t *)value, size, call->arena) : NULL;
    RADOS(omap_get_end)(op.values);
    RADOS(release_read_op)(op.read);
    return name;
}

struct whole_header {
    struct worker_rbd_header header;
    char *snapshots[HEADER_KEYS_MAX]; /* in the order of their keys, which is that of their ids */
    size_t snapshot_count;
};

static bool add_value(struct whole_header *whole, const char *key, const uint8_t *value, size_t size,
                      struct atl_arena *arena)
{
    for (size_t i = 0; i < WORKER_RBD_HEADER_KEYS; i++)
        if (strcmp(key, worker_rbd_header_keys[i]) == 0)
            return worker_rbd_header_read(&whole->header, key, value, size, arena);
    if (!atl_text_begins(key, "snapshot_"))
        return strcmp(key, "migration") != 0;
    char *name = worker_rbd_snapshot_read(value, size, arena);
    if (name == NULL || whole->snapshot_count == HEADER_KEYS_MAX)
        return false;
    if (name[0] != '_') /* __base__ */
        whole->snapshots[whole->snapshot_count++] = name;
    return true;
}

static bool read_whole_header(const struct worker_call *call, const struct worker_ceph *ceph, const char *id,
                              struct whole_header *whole)
{
    struct header_op op = {.read = RADOS(create_read_op)()};
    unsigned char has_more = 0;
    char *key = NULL;
    char *value = NULL;
    size_t size = 0;
    RADOS(read_op_omap_get_vals2)(op.read, "", "", HEADER_KEYS_MAX, &op.values, &has_more, &op.result);
    bool is_good = RADOS(read_op_operate)(op.read, ceph->io,
                                          atl_arena_format(call->arena, "rbd_header.%s", id), 0) == 0 &&
                   op.result >= 0 && !has_more;
    while (is_good && RADOS(omap_get_next2)(op.values, &key, &value, NULL, &size) == 0 && key != NULL)
        is_good = add_value(whole, key, (const uint8_t *)value, size, call->arena);
    RADOS(omap_get_end)(op.values);
    RADOS(release_read_op)(op.read);
    return is_good && whole->header.has_size;
}

static bool describe_from_header(struct worker_call *call, const struct worker_ceph *ceph)
{
    struct whole_header *whole = atl_arena_new(call->arena, struct whole_header);
    const struct worker_rbd_header *header = &whole->header;
    const char *id = read_image_id(call, ceph);
    if (id == NULL || !read_whole_header(call, ceph, id, whole))
        return false;
    const bool has_near_parent =
        header->parent_id != NULL && header->parent_pool == RADOS(ioctx_get_id)(ceph->io);
    char *parent = has_near_parent ? read_image_name(call, ceph, header->parent_id) : NULL;
    if (header->parent_id != NULL && parent == NULL)
        return false;
    Atoll__Storage__V1__WorkerVolume *volume = worker_add_volume(call, call->in->volume, header->size_bytes);
    volume->path = worker_export_path(call, call->in->volume, NULL);
    volume->parent = parent;
    volume->snapshots = whole->snapshots;
    volume->n_snapshots = whole->snapshot_count;
    pb_storage_worker_volume_set_ctime(volume, header->ctime);
    return true;
}

/* --- the verbs --- */

static int read_names(struct worker_call *call, const struct worker_ceph *ceph, rbd_image_spec_t **ret_specs,
                      size_t *ret_count)
{
    int result = -ERANGE;
    for (*ret_count = 16384; result == -ERANGE;) {
        *ret_count += WINDOW; /* for images that appear before the next try */
        *ret_specs = atl_arena_array(call->arena, rbd_image_spec_t, *ret_count);
        result = RBD(list2)(ceph->io, *ret_specs, ret_count);
    }
    return result;
}

enum atl_code worker_rbd_list(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    struct listing listing = {.call = call, .ceph = &ceph};
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    const char *owner =
        call->in->vmid != 0 ? atl_arena_format(call->arena, "-%" PRIu32 "-", call->in->vmid) : "-";
    int result = read_names(call, &ceph, &listing.specs, &listing.count);
    if (result == 0) {
        qsort(listing.specs, listing.count, sizeof *listing.specs, by_id);
        result = add_images(&listing, owner);
    }
    if (result < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot list the pool '%s': %s", ceph.pool, strerror(-result));
    RBD(image_spec_list_cleanup)(listing.specs, listing.count);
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
    if (count >= 0)
        RBD(snap_list_end)(snapshots);
    return count;
}

enum atl_code worker_rbd_describe(struct worker_call *call, const struct worker_ceph *ceph,
                                  struct atl_error *err)
{
    rbd_image_t image = NULL;
    int result = RBD(open_read_only)(ceph->io, call->in->volume, &image, call->in->snapshot);
    if (result < 0)
        return worker_rbd_check(call, result, "open", err);
    Atoll__Storage__V1__WorkerVolume *volume = add_image(call, call->in->volume, image);
    result = volume != NULL ? add_snapshots(call, image, volume) : -EIO;
    (void)RBD(close)(image);
    return worker_rbd_check(call, result, "read", err);
}

enum atl_code worker_rbd_inspect(struct worker_call *call, struct atl_error *err)
{
    struct worker_ceph ceph;
    ATL_TRY(worker_ceph_connect(call, &ceph, err));
    if (call->in->snapshot == NULL && describe_from_header(call, &ceph))
        return ATL_OK;
    return worker_rbd_describe(call, &ceph, err);
}
