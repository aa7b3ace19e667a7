/*
 * Reads and writes the guest's disks, as raw images or over NBD. The helper never sends an NBD
 * disconnect: QEMU 7.2 aborts if the client of a disk with an iothread disconnects.
 *
 * A running guest's disk is exported as a view: QEMU saves each cluster to a scratch file before the guest
 * changes it. If a request covers a saved cluster and then an unsaved one, QEMU 7.2 answers for both from the
 * live disk. So each read of a view covers one cluster, and the map of a view includes the scratch file.
 */
#include <errno.h>
#include <fcntl.h>
#include <libnbd.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "image.h"
#include "io/fs.h"

constexpr int RANGE_MAX = 1 << 30;
constexpr int SPARSE_BLOCK = 65536;
constexpr int VIEW_CLUSTER = 65536;
constexpr int REPLY_WAIT_MS = 5;

static alignas(ATL_FS_ALIGNMENT) const uint8_t zeros[SPARSE_BLOCK];
static pthread_mutex_t nbd_lock = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool is_halting;

static void begin_request(void)
{
    while (is_halting)
        (void)pause();
    (void)pthread_mutex_lock(&nbd_lock);
}

static bool end_request(int result)
{
    (void)pthread_mutex_unlock(&nbd_lock);
    return result >= 0;
}

void backup_image_disks_halt(void)
{
    is_halting = true;
    (void)pthread_mutex_lock(&nbd_lock);
}

static enum atl_code fail_disk(const struct backup_image_disk *disk, const char *verb, struct atl_error *err)
{
    const char *cause = disk->nbd != NULL ? nbd_get_error() : strerror(errno);
    bool is_revoked = disk->nbd != NULL && disk->spec->trim &&
                      (nbd_get_errno() == EINVAL || nbd_get_errno() == EPERM || nbd_get_errno() == EACCES);
    if (is_revoked)
        cause = "QEMU could not save overwritten blocks; the scratch space is full or has failed";
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s %s: %s", verb, disk->spec->device,
                    cause ?: "unknown error");
}

static char *bitmap_context(const struct backup_image_disk *disk)
{
    return atl_format("qemu:dirty-bitmap:%s", disk->spec->bitmap ?: "");
}

enum atl_code backup_image_disk_open(struct backup_image_disk *disk, struct atl_error *err)
{
    if (!disk->spec->nbd)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *context = bitmap_context(disk);
    disk->nbd = nbd_create();
    if (disk->nbd == NULL)
        return fail_disk(disk, "open", err);
    (void)nbd_set_pread_initialize(disk->nbd, false); /* only an optimization */
    if (nbd_set_export_name(disk->nbd, disk->spec->device) < 0 ||
        nbd_add_meta_context(disk->nbd, LIBNBD_CONTEXT_BASE_ALLOCATION) < 0 ||
        (disk->spec->bitmap != NULL && nbd_add_meta_context(disk->nbd, context) < 0))
        return fail_disk(disk, "open", err);
    begin_request();
    if (!end_request(nbd_connect_socket(disk->nbd, disk->spec->fd)))
        return fail_disk(disk, "open", err);
    if (nbd_get_size(disk->nbd) < (int64_t)disk->spec->size_bytes)
        return atl_fail(err, ATL_E_STATE, NULL, "%s is smaller than expected", disk->spec->device);
    return ATL_OK;
}

/* --- maps --- */

struct scan {
    const char *context;
    uint32_t flag, value; /* marks the ranges where the flag has this value */
    bool *chunks;
    uint64_t size_bytes;
    uint64_t reached;
};

static void mark_range(const struct scan *scan, uint64_t start, uint64_t end)
{
    end = end < scan->size_bytes ? end : scan->size_bytes;
    for (uint64_t i = start / BACKUP_IMAGE_CHUNK; start < end && i * BACKUP_IMAGE_CHUNK < end; i++)
        scan->chunks[i] = true;
}

// NOLINTNEXTLINE(readability-non-const-parameter): libnbd defines the signature
static int on_extents(void *user, const char *context, uint64_t at, uint32_t *list, size_t count, int *error)
{
    struct scan *scan = user;
    if (*error != 0 || strcmp(context, scan->context) != 0)
        return 0;
    for (size_t i = 0; i + 1 < count; i += 2) {
        if ((list[i + 1] & scan->flag) == scan->value)
            mark_range(scan, at, at + list[i]);
        at += list[i];
    }
    scan->reached = at;
    return 0;
}

static enum atl_code scan_export(const struct backup_image_disk *disk, struct scan *scan,
                                 struct atl_error *err)
{
    const nbd_extent_callback handler = {.callback = on_extents, .user_data = scan};
    while (scan->reached < scan->size_bytes) {
        uint64_t start = scan->reached;
        uint64_t size = scan->size_bytes - start < RANGE_MAX ? scan->size_bytes - start : RANGE_MAX;
        begin_request();
        if (!end_request(nbd_block_status(disk->nbd, size, start, handler, 0)))
            return fail_disk(disk, "map", err);
        if (scan->reached <= start)
            return atl_fail(err, ATL_E_IO, NULL, "QEMU does not report %s for %s", scan->context,
                            disk->spec->device);
    }
    return ATL_OK;
}

static void scan_file(int fd, const struct scan *scan)
{
    for (uint64_t at = 0; at < scan->size_bytes;) {
        off_t start = lseek(fd, (off_t)at, SEEK_DATA);
        if (start < 0 && errno == ENXIO)
            return;
        off_t end = start >= 0 ? lseek(fd, start, SEEK_HOLE) : -1;
        if (end <= start) { /* the file system or device does not report holes */
            mark_range(scan, at, scan->size_bytes);
            return;
        }
        mark_range(scan, (uint64_t)start, (uint64_t)end);
        at = ((uint64_t)end + BACKUP_IMAGE_CHUNK - 1) / BACKUP_IMAGE_CHUNK * BACKUP_IMAGE_CHUNK;
    }
}

static bool *new_flags(const struct backup_image_disk *disk, struct atl_arena *arena)
{
    return atl_arena_array(arena, bool, disk->spec->size_bytes / BACKUP_IMAGE_CHUNK + 1);
}

enum atl_code backup_image_disk_map(struct backup_image_disk *disk, struct atl_arena *arena,
                                    struct atl_error *err)
{
    disk->has_data = new_flags(disk, arena);
    struct scan scan = {.context = LIBNBD_CONTEXT_BASE_ALLOCATION,
                        .flag = LIBNBD_STATE_ZERO,
                        .chunks = disk->has_data,
                        .size_bytes = disk->spec->size_bytes};
    if (disk->nbd == NULL) {
        scan_file(disk->spec->fd, &scan);
        return ATL_OK;
    }
    enum atl_code code = scan_export(disk, &scan, err);
    /* This comes second: a cluster that the view has wrongly reported as zero was saved before that. */
    if (disk->spec->has_scratch_fd)
        scan_file(disk->spec->scratch_fd, &scan);
    return code;
}

enum atl_code backup_image_disk_changes(const struct backup_image_disk *disk, struct atl_arena *arena,
                                        const bool **ret_dirty, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *context = bitmap_context(disk);
    struct scan scan = {.context = context,
                        .flag = 1,
                        .value = 1,
                        .chunks = new_flags(disk, arena),
                        .size_bytes = disk->spec->size_bytes};
    *ret_dirty = scan.chunks;
    return scan_export(disk, &scan, err);
}

/* --- reading --- */

/* QEMU then frees the scratch space of the range, and no longer saves it before the guest's writes. */
static void trim_range(const struct backup_image_disk *disk, uint64_t offset, uint64_t size)
{
    if (!disk->spec->trim)
        return;
    begin_request();
    (void)end_request(nbd_trim(disk->nbd, size, offset, 0)); /* a failure only costs scratch space */
}

/* QEMU writes to the page cache. If the storage rejects a page later, a read may silently return other data.
 */
enum atl_code backup_image_disk_release(const struct backup_image_disk *disk, struct atl_error *err)
{
    uint64_t end = disk->spec->size_bytes;
    for (uint64_t at = 0; at < end; at += RANGE_MAX) /* first, so that little is left to write */
        trim_range(disk, at, end - at < RANGE_MAX ? end - at : RANGE_MAX);
    if (disk->spec->has_scratch_fd && fdatasync(disk->spec->scratch_fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "the scratch space of %s has failed: %s", disk->spec->device,
                        strerror(errno));
    return ATL_OK;
}

static bool read_file(int fd, uint64_t offset, uint8_t *data, size_t size)
{
    for (size_t done = 0; done < size;) {
        ssize_t count = pread(fd, data + done, size - done, (off_t)(offset + done));
        if (count == 0)
            errno = ENODATA;
        if (count <= 0)
            return false;
        done += (size_t)count;
    }
    return true;
}

// NOLINTNEXTLINE(readability-non-const-parameter): libnbd defines the signature
static int on_cluster(void *user, const void *data, size_t size, uint64_t at, unsigned status, int *error)
{
    (void)user, (void)data, (void)size, (void)at, (void)status, (void)error; /* libnbd has stored the data */
    return 0;
}

/* The requests are in flight together. With the flag DF, QEMU does not look for holes in each cluster. */
static int read_view(struct nbd_handle *nbd, uint64_t offset, uint8_t *data, size_t size)
{
    const nbd_chunk_callback handler = {.callback = on_cluster};
    int64_t cookies[BACKUP_IMAGE_CHUNK / VIEW_CLUSTER];
    size_t count = 0;
    atl_assert(offset % VIEW_CLUSTER == 0 && size <= BACKUP_IMAGE_CHUNK);
    for (size_t at = 0; at < size; at += VIEW_CLUSTER) {
        cookies[count] =
            nbd_aio_pread_structured(nbd, data + at, size - at < VIEW_CLUSTER ? size - at : VIEW_CLUSTER,
                                     offset + at, handler, NBD_NULL_COMPLETION, LIBNBD_CMD_FLAG_DF);
        if (cookies[count++] < 0)
            return -1;
    }
    while (nbd_aio_in_flight(nbd) > 0)
        if (nbd_poll(nbd, -1) < 0)
            return -1;
    for (size_t i = 0; i < count; i++)
        if (nbd_aio_command_completed(nbd, (uint64_t)cookies[i]) != 1)
            return -1;
    return 0;
}

enum atl_code backup_image_disk_peek(const struct backup_image_disk *disk, uint64_t offset, void *data,
                                     size_t size, struct atl_error *err)
{
    if (disk->nbd == NULL)
        return read_file(disk->spec->fd, offset, data, size) ? ATL_OK : fail_disk(disk, "read", err);
    begin_request();
    if (!end_request(disk->spec->has_scratch_fd ? read_view(disk->nbd, offset, data, size)
                                                : nbd_pread(disk->nbd, data, size, offset, 0)))
        return fail_disk(disk, "read", err);
    return ATL_OK;
}

enum atl_code backup_image_disk_read(const struct backup_image_disk *disk, uint64_t offset, void *data,
                                     size_t size, bool *ret_zero, struct atl_error *err)
{
    *ret_zero = disk->has_data != NULL && !disk->has_data[offset / BACKUP_IMAGE_CHUNK];
    if (*ret_zero)
        return ATL_OK;
    ATL_TRY(backup_image_disk_peek(disk, offset, data, size, err));
    trim_range(disk, offset, size);
    return ATL_OK;
}

/* --- writing --- */

/* Waits without the lock. Another thread may take the awaited reply, so the wait is short. */
static int move_bytes(struct nbd_handle *nbd)
{
    const bool sends = (nbd_aio_get_direction(nbd) & LIBNBD_AIO_DIRECTION_WRITE) != 0;
    struct pollfd socket = {.fd = nbd_aio_get_fd(nbd), .events = sends ? POLLIN | POLLOUT : POLLIN};
    (void)end_request(0);
    (void)poll(&socket, 1, REPLY_WAIT_MS);
    begin_request();
    return nbd_poll(nbd, 0);
}

/* The writes of all threads are in flight together, so the disk never waits for the socket. */
static bool write_export(struct nbd_handle *nbd, uint64_t offset, const uint8_t *data, size_t size)
{
    begin_request();
    const int64_t cookie = nbd_aio_pwrite(nbd, data, size, offset, NBD_NULL_COMPLETION, 0);
    int result = cookie > 0 ? nbd_aio_command_completed(nbd, (uint64_t)cookie) : -1;
    while (result == 0)
        result = move_bytes(nbd) >= 0 ? nbd_aio_command_completed(nbd, (uint64_t)cookie) : -1;
    return end_request(result);
}

static bool write_range(const struct backup_image_disk *disk, uint64_t offset, const uint8_t *data,
                        size_t size)
{
    if (size == 0)
        return true;
    if (disk->nbd != NULL)
        return write_export(disk->nbd, offset, data, size);
    if (!atl_fs_write_at(disk->spec->fd, offset, data, size))
        return false;
    if (size >= SPARSE_BLOCK) /* the storage works while the next data is fetched */
        (void)sync_file_range(disk->spec->fd, (off_t)offset, (off_t)size, SYNC_FILE_RANGE_WRITE);
    return true;
}

enum atl_code backup_image_disk_write(const struct backup_image_disk *disk, uint64_t offset,
                                      const uint8_t *data, size_t size, struct atl_error *err)
{
    size_t start = 0;
    for (size_t at = 0; at < size; at += SPARSE_BLOCK) {
        size_t part = size - at < SPARSE_BLOCK ? size - at : SPARSE_BLOCK;
        if (memcmp(data + at, zeros, part) != 0)
            continue;
        if (!write_range(disk, offset + start, data + start, at - start))
            return fail_disk(disk, "write", err);
        start = at + part;
    }
    return write_range(disk, offset + start, data + start, size - start) ? ATL_OK
                                                                         : fail_disk(disk, "write", err);
}

static size_t block_length(size_t at, size_t size)
{
    return size - at < SPARSE_BLOCK ? size - at : SPARSE_BLOCK;
}

/* A device accepts the hole only if it then reads as zeros. */
static bool erase_range(const struct backup_image_disk *disk, uint64_t offset, size_t size)
{
    if (disk->nbd != NULL) {
        begin_request();
        return end_request(nbd_zero(disk->nbd, size, offset, 0));
    }
    if (fallocate(disk->spec->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)size) ==
        0)
        return true;
    for (size_t at = 0; at < size; at += SPARSE_BLOCK)
        if (!write_range(disk, offset + at, zeros, block_length(at, size)))
            return false;
    return true;
}

static bool is_zero_block(const uint8_t *data, size_t at, size_t size)
{
    return data == NULL || memcmp(data + at, zeros, block_length(at, size)) == 0;
}

enum atl_code backup_image_disk_overwrite(const struct backup_image_disk *disk, uint64_t offset,
                                          const uint8_t *data, size_t size, struct atl_error *err)
{
    for (size_t start = 0, end = 0; start < size; start = end) {
        const bool is_zero = is_zero_block(data, start, size);
        while (end < size && is_zero_block(data, end, size) == is_zero)
            end += block_length(end, size);
        if (is_zero ? !erase_range(disk, offset + start, end - start)
                    : !write_range(disk, offset + start, data + start, end - start))
            return fail_disk(disk, "write", err);
    }
    return ATL_OK;
}

enum atl_code backup_image_disk_flush(const struct backup_image_disk *disk, struct atl_error *err)
{
    if (disk->nbd == NULL)
        return fsync(disk->spec->fd) == 0 ? ATL_OK : fail_disk(disk, "write", err);
    begin_request();
    return end_request(nbd_flush(disk->nbd, 0)) ? ATL_OK : fail_disk(disk, "write", err);
}
