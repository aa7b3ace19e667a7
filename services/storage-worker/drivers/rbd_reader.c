/* The type rbd: reads an image of a full pool, and gives it to qemu-storage-daemon over NBD; see ceph.h. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/nbd_server.h"
#include "drivers/ceph.h"
#include "drivers/export.h"
#include "io/fs.h"
#include "io/thread.h"

static struct {
    rbd_image_t image;
    struct atl_nbd_export export;
    int socket;
    pthread_t thread;
    bool has_thread;
} reader;

static bool read_image(void *, size_t, uint64_t offset, void *data, size_t size)
{
    return RBD(read)(reader.image, offset, size, data) == (ssize_t)size;
}

static void *serve_image(void *)
{
    const struct atl_nbd_server server = {.exports = &reader.export, .export_count = 1, .read = read_image};
    atl_nbd_server_run(&server, reader.socket);
    return NULL;
}

enum atl_code worker_rbd_export_reader(struct worker_call *call, const struct worker_ceph *ceph,
                                       struct atl_error *err)
{
    static const char node[] =
        "{\"driver\":\"nbd\",\"export\":\"image\",\"server\":{\"type\":\"fd\",\"str\":\"3\"}}";
    int ends[2] = {-1, -1};
    worker_ceph_retire(); /* the next request would close the pool */
    const int result = RBD(open_read_only)(ceph->io, call->in->volume, &reader.image, call->in->snapshot);
    if (result < 0)
        return worker_rbd_check(call, result, "open", err);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    ATL_CLOSE_AT_EXIT int theirs = ends[1]; /* unless the daemon has it by then, this ends the thread */
    reader.socket = ends[0];
    reader.export = (struct atl_nbd_export){"image", call->out->volumes[0]->size_bytes};
    reader.has_thread = atl_thread_start(&reader.thread, serve_image, NULL) == 0;
    if (!reader.has_thread)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread");
    const struct worker_export export = {.node = json_tokener_parse(node),
                                         .size_bytes = reader.export.size_bytes,
                                         .is_read_only = true,
                                         .socket = theirs};
    return worker_export_start(call, &export, err);
}

void worker_rbd_wait_for_reader(void)
{
    if (reader.has_thread)
        (void)pthread_join(reader.thread, NULL);
}
