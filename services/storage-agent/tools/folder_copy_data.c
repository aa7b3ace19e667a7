/* Copies the content of a file; see folder_copy.h. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/volume_chunk.h"
#include "files/files.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/wait.h"
#include "tools/folder_copy.h"
#include "tools/zeros.h"

constexpr int BLOCK_BYTES = 1 << 20;

struct data_op {
    struct storage_folder_copy *folder_copy;
    int from;
    int to;
    off_t old_size; /* of the target; there is nothing to compare beyond it */
    uint8_t *blocks;
    bool is_direct;
};

enum atl_code storage_folder_copy_fail(struct atl_error *err, const char *name)
{
    enum atl_code code = errno == ENOSPC || errno == EDQUOT ? ATL_E_LIMIT : ATL_E_IO;
    return atl_fail(err, code, NULL, "cannot copy '%s': %s", name ?: "the data", strerror(errno));
}

bool storage_folder_copy_has_reflinks(int from, int folder)
{
    struct stat source;
    struct stat target;
    if (fstat(from, &source) < 0 || fstat(folder, &target) < 0 || source.st_dev != target.st_dev)
        return false;
    ATL_CLOSE_AT_EXIT int one = files_openat(folder, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    ATL_CLOSE_AT_EXIT int other = files_openat(folder, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    return one >= 0 && other >= 0 && write(one, "x", 1) == 1 && ioctl(other, FICLONE, one) == 0;
}

enum atl_code storage_folder_copy_advance(struct storage_folder_copy *folder_copy, uint64_t bytes,
                                          struct atl_error *err)
{
    if (folder_copy->started_at == 0)
        folder_copy->started_at = atl_clock_monotonic();
    const uint64_t done_bytes = atomic_fetch_add(&folder_copy->done_bytes, bytes) + bytes;
    if (folder_copy->progress != NULL && done_bytes < folder_copy->total_bytes)
        atomic_store(folder_copy->progress,
                     (unsigned int)(10000.0 * (double)done_bytes / (double)folder_copy->total_bytes));
    atl_ns delay = storage_volume_chunk_delay(done_bytes, folder_copy->limit_bytes_s,
                                              atl_clock_monotonic() - folder_copy->started_at);
    return atl_wait_sleep(delay, folder_copy->cancel)
               ? ATL_OK
               : atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
}

static bool block_differs(const struct data_op *op, off_t at, size_t size)
{
    uint8_t *old = op->blocks + BLOCK_BYTES;
    if (at >= op->old_size)
        return !storage_is_zeros(op->blocks, size);
    return pread(op->to, old, size, at) != (ssize_t)size || memcmp(op->blocks, old, size) != 0;
}

static bool write_block(const struct data_op *op, off_t at, size_t size)
{
    if (op->is_direct)
        return atl_fs_write_at(op->to, (uint64_t)at, op->blocks, size);
    errno = ENOSPC; /* the cause of a short write */
    return pwrite(op->to, op->blocks, size, at) == (ssize_t)size;
}

static enum atl_code copy_range(const struct data_op *op, off_t at, off_t end, struct atl_error *err)
{
    while (at < end) {
        ssize_t got =
            pread(op->from, op->blocks, end - at < BLOCK_BYTES ? (size_t)(end - at) : BLOCK_BYTES, at);
        if (got <= 0) /* 0: the source has shrunk */
            return got == 0 ? ATL_OK : storage_folder_copy_fail(err, NULL);
        if (block_differs(op, at, (size_t)got) && !write_block(op, at, (size_t)got))
            return storage_folder_copy_fail(err, NULL);
        if (got >= BLOCK_BYTES / 8) /* a hint that shortens the final sync */
            (void)sync_file_range(op->to, at, got, SYNC_FILE_RANGE_WRITE);
        at += got;
        ATL_TRY(storage_folder_copy_advance(op->folder_copy, (uint64_t)got, err));
    }
    return ATL_OK;
}

static enum atl_code copy_hole(const struct data_op *op, off_t at, off_t end, struct atl_error *err)
{
    if (at >= end || at >= op->old_size ||
        fallocate(op->to, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, end - at) == 0)
        return ATL_OK;
    return copy_range(op, at, end, err);
}

bool storage_next_extent(int fd, off_t at, off_t size, off_t *ret_data, off_t *ret_hole)
{
    off_t data = lseek(fd, at, SEEK_DATA);
    if (data < 0 && (errno == EINVAL || errno == EIO)) /* a device, or SMB; the read finds a real error */
        data = at;
    if (data < 0 && errno != ENXIO)
        return false;
    *ret_data = data < 0 || data > size ? size : data;
    const off_t hole = lseek(fd, *ret_data, SEEK_HOLE);
    *ret_hole = hole <= *ret_data || hole > size ? size : hole;
    return true;
}

/* *ret_old_size is the part of the target that may hold other data. */
static enum atl_code size_target(const struct storage_folder_copy *folder_copy, int to, off_t size,
                                 off_t *ret_old_size, struct atl_error *err)
{
    const off_t old_size = lseek(to, 0, SEEK_END);
    if (old_size < 0 || (!folder_copy->target_is_device && old_size != size && ftruncate(to, size) < 0))
        return storage_folder_copy_fail(err, NULL);
    if (folder_copy->target_is_device && old_size < size)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the new volume is smaller than its source");
    *ret_old_size = folder_copy->target_is_zeroed ? 0 : old_size;
    return ATL_OK;
}

static enum atl_code copy_extents(const struct data_op *op, off_t size, struct atl_error *err)
{
    for (off_t at = 0, data = 0, hole = 0; at < size; at = hole) {
        if (!storage_next_extent(op->from, at, size, &data, &hole))
            return storage_folder_copy_fail(err, NULL);
        ATL_TRY(copy_hole(op, at, data, err));
        ATL_TRY(copy_range(op, data, hole, err));
    }
    return ATL_OK;
}

/* The target has no old data to compare, so one block suffices. */
static enum atl_code copy_directly(struct data_op *op, off_t size, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf block = {0};
    const int flags = fcntl(op->to, F_GETFL);
    atl_fs_align_buffer(&block, BLOCK_BYTES);
    op->blocks = (uint8_t *)block.data;
    op->is_direct = true;
    atl_fs_bypass_cache(op->to);
    const enum atl_code code = copy_extents(op, size, err);
    (void)fcntl(op->to, F_SETFL, flags); /* the caller's reads need not be aligned */
    return code;
}

enum atl_code storage_folder_copy_data(struct storage_folder_copy *folder_copy, int from, int to,
                                       struct atl_error *err)
{
    struct data_op op = {.folder_copy = folder_copy, .from = from, .to = to};
    const off_t size = lseek(from, 0, SEEK_END);
    if (size >= 0)
        ATL_TRY(size_target(folder_copy, to, size, &op.old_size, err));
    else
        ATL_TRY(storage_folder_copy_fail(err, NULL));
    if (size == 0 || ioctl(to, FICLONE, from) == 0)
        return storage_folder_copy_advance(folder_copy, 0, err);
    if (folder_copy->bypasses_cache && op.old_size == 0)
        return copy_directly(&op, size, err);
    ATL_FREE_AT_EXIT uint8_t *blocks = atl_realloc(NULL, (size_t)2 * BLOCK_BYTES);
    op.blocks = blocks;
    return copy_extents(&op, size, err);
}
