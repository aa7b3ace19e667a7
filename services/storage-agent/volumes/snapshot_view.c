/* See snapshot_view.h. */
#include "volumes/snapshot_view.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/snapshot_overlay.h"
#include "io/fs.h"

struct reader {
    int fd;
    int error;
};

static bool read_image(void *user, uint64_t offset, uint8_t *ret_bytes, size_t size)
{
    struct reader *reader = user;
    const ssize_t got = pread(reader->fd, ret_bytes, size, (off_t)offset);
    if (got < 0)
        reader->error = errno;
    return got == (ssize_t)size;
}

enum atl_code storage_snapshot_view_open(int image_fd, const char *name, int *ret_fd, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct reader reader = {.fd = image_fd};
    struct storage_overlay overlay;
    struct stat st;
    *ret_fd = -1;
    if (fstat(image_fd, &st) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    const struct storage_image_file file = {
        .length = (uint64_t)st.st_size, .read = read_image, .user = &reader};
    const bool is_needed = storage_snapshot_overlay(&file, name, &arena, &overlay);
    if (reader.error != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(reader.error));
    if (!is_needed)
        return ATL_OK;
    ATL_CLOSE_AT_EXIT int fd = memfd_create("snapshot-view", MFD_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)overlay.length) != 0 ||
        pwrite(fd, overlay.bytes, overlay.size, 0) != (ssize_t)overlay.size)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the snapshot: %s", strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}
