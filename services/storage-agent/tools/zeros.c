/* Zeros on devices, which have no holes. */
#include "tools/zeros.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

constexpr int STEP_BYTES = 64 << 20;
constexpr int BLOCK_BYTES = 4096;
constexpr int WRITE_BYTES = 64 << 10;

bool storage_is_zeros(const uint8_t *bytes, size_t size)
{
    return size == 0 || (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}

/* Returns the number of bytes that it has zeroed, or -1. A disk array can do whole blocks by itself. */
static ssize_t zero_some(int fd, uint64_t at, uint64_t size)
{
    static const uint8_t zeros[WRITE_BYTES];
    const uint64_t blocks = (size < STEP_BYTES ? size : STEP_BYTES) / BLOCK_BYTES * BLOCK_BYTES;
    if (at % BLOCK_BYTES == 0 && blocks > 0 &&
        fallocate(fd, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, (off_t)at, (off_t)blocks) == 0)
        return (ssize_t)blocks;
    const uint64_t most = WRITE_BYTES - at % BLOCK_BYTES;
    errno = ENOSPC; /* the cause of a write of nothing */
    return pwrite(fd, zeros, (size_t)(size < most ? size : most), (off_t)at);
}

enum atl_code storage_write_zeros(int fd, uint64_t at, uint64_t end,
                                  const struct storage_folder_copy *control, struct atl_error *err)
{
    while (at < end) {
        if (control != NULL && control->cancel != NULL && atomic_load(control->cancel))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the copy was stopped");
        const ssize_t done = zero_some(fd, at, end - at);
        if (done <= 0)
            return storage_folder_copy_fail(err, NULL);
        at += (uint64_t)done;
        if (control != NULL && control->progress != NULL)
            atomic_store(control->progress, (unsigned int)((double)at / (double)end * 10000));
    }
    return ATL_OK;
}
