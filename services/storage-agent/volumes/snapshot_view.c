/* Reads an internal snapshot of a qcow2 image with its own size. */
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

/* The overlay stays empty if the snapshot needs none. */
static enum atl_code read_overlay(int image_fd, const char *name, struct atl_arena *arena,
                                  struct storage_overlay *overlay, struct atl_error *err)
{
    struct reader reader = {.fd = image_fd};
    struct stat st;
    if (fstat(image_fd, &st) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(errno));
    const struct storage_image_file file = {
        .length = (uint64_t)st.st_size, .read = read_image, .user = &reader};
    if (!storage_snapshot_overlay(&file, name, arena, overlay) && reader.error != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the image: %s", strerror(reader.error));
    return ATL_OK;
}

enum atl_code storage_snapshot_view_measure(int image_fd, const char *name, uint64_t *size_bytes,
                                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_overlay overlay = {0};
    const enum atl_code code = read_overlay(image_fd, name, &arena, &overlay, err);
    if (overlay.bytes != NULL)
        *size_bytes = overlay.disk_bytes;
    return code;
}

enum atl_code storage_snapshot_view_open(int image_fd, const char *name, int *ret_fd, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_overlay overlay = {0};
    *ret_fd = -1;
    const enum atl_code code = read_overlay(image_fd, name, &arena, &overlay, err);
    if (overlay.bytes == NULL)
        return code;
    ATL_CLOSE_AT_EXIT int fd = memfd_create("snapshot-view", MFD_CLOEXEC);
    if (fd < 0 || ftruncate(fd, (off_t)overlay.length) != 0 ||
        pwrite(fd, overlay.bytes, overlay.size, 0) != (ssize_t)overlay.size)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open the snapshot: %s", strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}
