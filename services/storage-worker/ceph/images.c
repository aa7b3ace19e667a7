/* Looks for RBD images in a pool, whichever client has created them. */
#include <errno.h>
#include <string.h>

#include "ceph/node.h"
#include "drivers/ceph.h"
#include "pure/base/text.h"

/*
 * The search stops after this many objects. A pool with images has few other objects, so a pool of another
 * application need not be read to its end.
 */
constexpr int OBJECTS_MAX = 10000;

/*
 * Describes the RBD image that an object belongs to, or returns NULL. A separate data pool has only data
 * objects, which do not name their image.
 */
static char *describe_object(const char *name, struct atl_arena *arena)
{
    const char *image = atl_text_after(name, "rbd_id.");
    if (image != NULL)
        return atl_arena_format(arena, "the RBD image '%.200s'", image);
    if (atl_text_after(name, "rbd_header.") != NULL || atl_text_after(name, "rbd_data.") != NULL ||
        atl_text_ends(name, ".rbd"))
        return atl_arena_strdup(arena, "data of an RBD image");
    return NULL;
}

/*
 * Returns 0 if the object exists. A listing also has removed objects, until Ceph has trimmed their snapshots.
 */
static int check_exists(rados_ioctx_t io, const char *space, const char *name)
{
    RADOS(ioctx_set_namespace)(io, space);
    const int result = RADOS(stat)(io, name, NULL, NULL);
    RADOS(ioctx_set_namespace)(io, LIBRADOS_ALL_NSPACES);
    return result;
}

static int search_objects(struct worker_ceph_job *node, rados_ioctx_t io, rados_list_ctx_t list)
{
    for (unsigned int i = 0; i < OBJECTS_MAX; i++) {
        const char *name = NULL;
        const char *space = NULL;
        worker_expect(40 * ATL_SECOND);
        int result = RADOS(nobjects_list_next)(list, &name, NULL, &space);
        if (result < 0)
            return result == -ENOENT ? 0 : result;
        char *text = describe_object(name, node->arena);
        result = text != NULL ? check_exists(io, space, name) : -ENOENT;
        if (result == 0)
            node->report->text = text;
        if (result != -ENOENT)
            return result;
    }
    return 0;
}

static int search_pool(struct worker_ceph_job *node, rados_ioctx_t io)
{
    rados_list_ctx_t list = NULL;
    RADOS(ioctx_set_namespace)(io, LIBRADOS_ALL_NSPACES);
    int result = RADOS(nobjects_list_open)(io, &list);
    if (result < 0)
        return result;
    result = search_objects(node, io, list);
    RADOS(nobjects_list_close)(list);
    return result;
}

enum atl_code worker_ceph_find_image(struct worker_ceph_job *node, struct atl_error *err)
{
    struct worker_ceph ceph = {0};
    ATL_TRY(worker_require(node->job->pool, "pool", err));
    ATL_TRY(worker_ceph_log_in_as_admin(node, &ceph, err));

    int result = RADOS(ioctx_create)(ceph.cluster, node->job->pool, &ceph.io);
    if (result == 0) {
        result = search_pool(node, ceph.io);
        RADOS(ioctx_destroy)(ceph.io);
    }
    if (result == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "cannot list its objects: %s",
                    result == -ETIMEDOUT ? "its OSDs do not answer" : strerror(-result));
}
