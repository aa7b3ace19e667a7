/*
 * The verb serve: shows the disks of an ESXi host to QEMU with NBD. Each request to the host has a high
 * latency, so a read that continues an earlier one fetches a larger block.
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backup/nbd_server.h"
#include "core/import/names.h"
#include "machines/reader.h"

constexpr int CONTROL_FD = 3;
constexpr int SOCKET_FD = 4;
constexpr int BLOCKS = 6;
constexpr int BLOCK_MIN = 256 << 10;
constexpr int BLOCK_MAX = 8 << 20;

struct block {
    size_t disk;
    uint64_t offset;
    uint64_t used_at; /* the value of `reads` at its last use */
    struct atl_buf data;
};

struct serve_op {
    struct importer_reader *reader;
    struct importer_reader_disk *disks;
    struct atl_nbd_server server;
    pthread_mutex_t lock; /* for the reader and the blocks */
    struct block blocks[BLOCKS];
    uint64_t reads;
};

/* Returns the block that has the offset, or NULL. */
static struct block *find_block(struct serve_op *op, size_t disk, uint64_t offset)
{
    for (struct block *block = op->blocks; block < op->blocks + BLOCKS; block++)
        if (block->disk == disk && offset >= block->offset && offset - block->offset < block->data.length)
            return block;
    return NULL;
}

/*
 * Reads a block from the host, in place of the least recently used one. A failure ends the process, and with
 * it the import. If the process is ending anyway, it returns NULL instead.
 */
static struct block *fetch_block(struct serve_op *op, size_t disk, uint64_t offset, size_t wanted)
{
    const struct block *before = offset > 0 ? find_block(op, disk, offset - 1) : NULL;
    const uint64_t rest = op->disks[disk].descriptor.size_bytes - offset;
    size_t size = before != NULL ? 2 * before->data.length : BLOCK_MIN;
    size = size > wanted ? size : wanted;
    size = size < BLOCK_MAX ? size : BLOCK_MAX;

    struct block *oldest = op->blocks;
    for (struct block *block = op->blocks; block < op->blocks + BLOCKS; block++)
        oldest = block->used_at < oldest->used_at ? block : oldest;

    struct atl_error error = {0};
    oldest->disk = disk;
    oldest->offset = offset;
    if (importer_reader_read_disk(op->reader, &op->disks[disk], offset, size < rest ? size : (size_t)rest,
                                  &oldest->data, &error) == ATL_OK)
        return oldest;

    if (!atomic_load(&op->reader->is_ending))
        importer_reader_exit(op->reader, &error);
    atl_buf_reset(&oldest->data);
    return NULL;
}

static bool read_export(void *context, size_t disk, uint64_t offset, void *data, size_t size)
{
    struct serve_op *op = context;
    size_t done = 0;
    (void)pthread_mutex_lock(&op->lock);
    while (done < size) {
        struct block *block = find_block(op, disk, offset + done);
        block = block ?: fetch_block(op, disk, offset + done, size - done);
        if (block == NULL)
            break;
        const size_t start = (size_t)(offset + done - block->offset);
        const size_t part =
            size - done < block->data.length - start ? size - done : block->data.length - start;
        memcpy((char *)data + done, block->data.data + start, part);
        block->used_at = ++op->reads;
        done += part;
    }
    (void)pthread_mutex_unlock(&op->lock);
    return done == size;
}

static enum atl_code open_disks(struct serve_op *op, struct atl_error *err)
{
    struct importer_reader *reader = op->reader;
    const size_t count = reader->job->n_files;
    struct atl_nbd_export *exports = atl_arena_array(&reader->arena, struct atl_nbd_export, count);
    op->disks = atl_arena_array(&reader->arena, struct importer_reader_disk, count);
    op->server = (struct atl_nbd_server){
        .exports = exports, .export_count = count, .read = read_export, .context = op};
    for (size_t i = 0; i < count; i++) {
        const Atoll__Storage__V1__EsxiFile *file = reader->job->files[i];
        ATL_TRY(importer_reader_open_disk(reader, file, &op->disks[i], err));
        if (op->disks[i].descriptor.size_bytes != file->size_bytes)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "the size of '%s' has just changed; try again",
                            storage_esxi_file_label(file, &reader->arena));
        exports[i] = (struct atl_nbd_export){file->name, file->size_bytes};
    }
    return ATL_OK;
}

static enum atl_code accept_connection(struct serve_op *op, struct atl_error *err)
{
    const int fd = accept4(SOCKET_FD, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot accept a connection of QEMU: %s", strerror(errno));
    return atl_nbd_server_add(&op->server, fd, err);
}

static enum atl_code serve_until_closed(struct serve_op *op, struct atl_error *err)
{
    int listens = 0;
    socklen_t size = sizeof listens;
    if (getsockopt(SOCKET_FD, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) != 0)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import has no socket: %s", strerror(errno));

    if (!listens)
        ATL_TRY(atl_nbd_server_add(&op->server, SOCKET_FD, err));
    while (true) {
        struct pollfd fds[] = {{.fd = CONTROL_FD, .events = POLLIN}, {.fd = SOCKET_FD, .events = POLLIN}};
        if (poll(fds, listens ? 2 : 1, -1) < 0 && errno != EINTR)
            return atl_fail(err, ATL_E_IO, NULL, "cannot wait for QEMU: %s", strerror(errno));
        if (fds[0].revents != 0)
            return ATL_OK;
        if (fds[1].revents != 0)
            ATL_TRY(accept_connection(op, err));
    }
    return ATL_OK;
}

/* Fails if a disk was written during the import. The machine may have run briefly between two requests. */
static enum atl_code check_unchanged(const struct serve_op *op, struct atl_error *err)
{
    for (size_t i = 0; i < op->server.export_count; i++) {
        const struct importer_reader_disk *before = &op->disks[i];
        struct importer_reader_disk now = {0};
        ATL_TRY(importer_reader_open_disk(op->reader, before->file, &now, err));
        if (strcmp(now.descriptor.content_id, before->descriptor.content_id) != 0)
            return atl_fail(err, ATL_E_CONFLICT, NULL,
                            "'%s' was changed during the import; keep its machine off",
                            storage_esxi_file_label(before->file, &op->reader->arena));
    }
    return ATL_OK;
}

enum atl_code importer_reader_serve(struct importer_reader *reader, struct atl_error *err)
{
    static struct serve_op op = {.lock = PTHREAD_MUTEX_INITIALIZER}; /* the threads outlive this function */
    char mark = 0;
    op.reader = reader;
    ATL_TRY(importer_reader_check_off(reader, err));
    ATL_TRY(open_disks(&op, err));
    reader->is_patient = true;

    enum atl_code code = serve_until_closed(&op, err);
    atomic_store(&reader->is_ending, true);
    (void)pthread_mutex_lock(&op.lock); /* until the process ends */
    atomic_store(&reader->is_ending, false);
    return code == ATL_OK && read(CONTROL_FD, &mark, 1) == 1 ? check_unchanged(&op, err) : code;
}
