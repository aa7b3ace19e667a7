/* Holds the space of the files that a live restore has not filled yet; see live.h. */
#include <sys/statvfs.h>
#include <unistd.h>

#include "ct/lxc-files/live.h"

constexpr int BLOCK_BYTES = 4096;
constexpr int STEP_BYTES = 2 << 20;
constexpr int MARGIN_BYTES = 4 * STEP_BYTES;

static uint64_t in_whole_blocks(uint64_t bytes)
{
    return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
}

void compute_ct_reserve_add(struct compute_ct_live_volume *volume, uint64_t file_bytes)
{
    volume->pending_bytes += in_whole_blocks(file_bytes);
}

static void shrink_reserve(struct compute_ct_live_volume *volume, uint64_t bytes)
{
    volume->reserve_bytes = bytes;
    (void)!ftruncate(volume->reserve_fd, (off_t)bytes); /* the next write reports a lack of space */
}

void compute_ct_reserve_take(struct compute_ct_live_volume *volume)
{
    struct statvfs info;
    if (volume->pending_bytes == 0 || fstatvfs(volume->fd, &info) != 0)
        return;
    /* If the sizes exceed the volume, the files have holes of an unknown size. */
    const uint64_t free_bytes = info.f_bavail * info.f_frsize;
    const uint64_t wanted = volume->pending_bytes + MARGIN_BYTES;
    volume->reserve_bytes = wanted < free_bytes ? wanted : free_bytes / 2;
    volume->reserve_fd = openat(volume->fd, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0);
    if (volume->reserve_fd < 0 || fallocate(volume->reserve_fd, 0, 0, (off_t)volume->reserve_bytes) != 0)
        shrink_reserve(volume, 0);
}

void compute_ct_reserve_use(struct compute_ct_live_volume *volume, uint64_t piece_bytes)
{
    volume->pending_bytes -= in_whole_blocks(piece_bytes);
    if (volume->reserve_bytes > volume->pending_bytes + MARGIN_BYTES)
        shrink_reserve(volume, volume->pending_bytes + MARGIN_BYTES - STEP_BYTES);
}

bool compute_ct_reserve_yield(struct compute_ct_live_volume *volume)
{
    if (volume->reserve_bytes == 0)
        return false;
    shrink_reserve(volume, volume->reserve_bytes > STEP_BYTES ? volume->reserve_bytes - STEP_BYTES : 0);
    return true;
}
