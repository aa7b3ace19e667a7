/* Fuzzes the reader of tar archives. */
#include <sys/mman.h>
#include <unistd.h>

#include "backup/tar_reader.h"
#include "io/fs.h"

constexpr int STEPS_MAX = 64;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_CLOSE_AT_EXIT int fd = memfd_create("tar", MFD_CLOEXEC);
    atl_assert(fd >= 0 && atl_write_all(fd, data, size) && lseek(fd, 0, SEEK_SET) == 0);
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader = atl_tar_reader_new(
        fd, &(struct atl_tar_options){.users = "root:x:0:0\nbin:x:2:2\n", .references_max = size % 2});
    const struct atl_pxar_entry *entry = NULL;
    for (int i = 0; i < STEPS_MAX && atl_tar_next(reader, &entry, NULL) == ATL_OK && entry != NULL; i++) {
        struct atl_tar_block block = {0};
        atl_assert(atl_pxar_path_is_valid(entry->path));
        if (atl_tar_read(reader, &block, NULL) != ATL_OK)
            break;
    }
    return 0;
}
