/* Reads files for the helpers. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "io/fs.h"

void *compute_ct_file_read(const char *path, size_t limit, size_t *ret_size)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    struct stat info;
    if (fd < 0 || fstat(fd, &info) != 0 || !S_ISREG(info.st_mode))
        return NULL;
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    if (!atl_fs_read_fd(fd, limit, &content))
        return NULL;
    *ret_size = content.length;
    return atl_buf_steal(&content);
}
