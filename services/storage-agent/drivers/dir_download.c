/* The temporary files of downloads. Each is locked while its task lives, so an unlocked one is a leftover. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "drivers/dir.h"
#include "io/lock.h"

constexpr int TRIES = 3;

static const char ending[] = ".download";

enum atl_code dir_begin_download(const struct storage_definition *storage, struct storage_slot *ret_slot,
                                 struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_TRY(dir_open_root(storage, &root, err));
    for (int i = 0; i < TRIES; i++) { /* a sweep may remove the file before it is locked */
        struct storage_slot slot = {.folder = "."};
        struct stat st;
        files_temporary_name(slot.temporary, sizeof slot.temporary - strlen(ending));
        memcpy(slot.temporary + strlen(slot.temporary), ending, sizeof ending);
        slot.fd =
            files_openat(root, slot.temporary, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
        if (slot.fd < 0)
            break;
        if (atl_lock_block(slot.fd, ATL_LOCK_EXCLUSIVE) && files_stat(root, slot.temporary, &st) == 0) {
            *ret_slot = slot;
            return ATL_OK;
        }
        const int cause = errno;
        dir_discard(storage, &slot);
        errno = cause;
    }
    return files_fail(err, "cannot create a file in", storage->path);
}

void dir_sweep_downloads(const struct storage_definition *storage)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    DIR *stream = dir_open_root(storage, &root, NULL) == ATL_OK ? files_stream(root) : NULL;
    if (stream == NULL)
        return;
    for (const struct dirent *entry = readdir(stream); entry != NULL; entry = readdir(stream))
        if (dir_temporary_ours(entry->d_name) && strcmp(strrchr(entry->d_name, '.'), ending) == 0)
            dir_remove_leftover(root, entry->d_name);
    (void)closedir(stream);
}
