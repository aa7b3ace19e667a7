/* Folders, locks and errors; see files.h. */
#include "store/data/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/lock.h"
#include "io/wait.h"

constexpr int LOCK_STEP_MS = 10;

enum atl_code backup_fail_errno(struct atl_error *err, const char *verb, const char *path)
{
    return atl_fail(err, errno == ENOENT ? ATL_E_ABSENT : ATL_E_IO, NULL, "cannot %s '%s': %s", verb, path,
                    strerror(errno));
}

enum atl_code backup_folder_list(int fd, const char *path, struct atl_arena *arena,
                                 struct atl_list *ret_names, struct atl_error *err)
{
    *ret_names = (struct atl_list){0};
    ATL_CLOSE_AT_EXIT int folder_fd = openat(fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder_fd < 0 && (errno == ENOENT || errno == ENOTDIR))
        return ATL_OK;
    DIR *folder = folder_fd >= 0 ? fdopendir(folder_fd) : NULL;
    if (folder == NULL)
        return backup_fail_errno(err, "read", path);
    (void)ATL_STEAL_FD(folder_fd);
    const struct dirent *entry = NULL;
    for (errno = 0; (entry = readdir(folder)) != NULL; errno = 0)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            atl_list_append(ret_names, atl_arena_strdup(arena, entry->d_name), arena);
    enum atl_code code = errno == 0 || errno == ENOENT ? ATL_OK : backup_fail_errno(err, "read", path);
    closedir(folder);
    atl_list_sort(ret_names);
    return code;
}

enum atl_code backup_path_sync(int fd, const char *path, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int own_fd = openat(fd, path, O_RDONLY | O_CLOEXEC);
    return own_fd >= 0 && fsync(own_fd) == 0 ? ATL_OK : backup_fail_errno(err, "flush", path);
}

enum atl_code backup_folder_make(int fd, const char *path, struct atl_error *err)
{
    for (size_t end = strcspn(path, "/"), start = 0; end > start; end = start + strcspn(path + start, "/")) {
        ATL_FREE_AT_EXIT char *part = atl_strndup(path, end);
        ATL_FREE_AT_EXIT char *parent = start > 0 ? atl_strndup(path, start) : atl_strdup(".");
        bool made = mkdirat(fd, part, BACKUP_FOLDER_MODE) == 0;
        if (!made && errno != EEXIST)
            return backup_fail_errno(err, "create", part);
        if (made)
            ATL_TRY(backup_path_sync(fd, parent, err));
        start = end + (path[end] == '/');
    }
    return ATL_OK;
}

void backup_folder_remove(int fd, const char *path)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_list names;
    if (backup_folder_list(fd, path, &arena, &names, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < names.count; i++)
        (void)unlinkat(fd, atl_arena_format(&arena, "%s/%s", path, names.items[i]), 0);
    (void)unlinkat(fd, path, AT_REMOVEDIR);
}

bool backup_path_exists(int fd, const char *path)
{
    struct stat status;
    return fstatat(fd, path, &status, 0) == 0;
}

enum atl_code backup_file_read(int fd, const char *path, size_t max_bytes, struct atl_buf *bytes,
                               struct atl_error *err)
{
    atl_buf_reset(bytes);
    return atl_fs_read(path, max_bytes, &(const struct atl_fs_read_options){.folder_fd = &fd}, bytes, err);
}

enum atl_code backup_file_replace(int fd, const char *folder, const char *name, const struct atl_buf *bytes,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, name);
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s/.%s.new", folder, name);
    const struct atl_fs_replace_options options = {
        .folder_fd = &fd, .temporary = temporary, .mode = BACKUP_FILE_MODE, .sync = true};
    ATL_TRY(atl_fs_replace(path, bytes->data ?: "", bytes->length, &options, err));
    return backup_path_sync(fd, folder, err);
}

enum atl_code backup_path_lock(int fd, const char *path, struct backup_lock lock, int *ret_fd,
                               struct atl_error *err)
{
    /* NFS locks a file exclusively only if it is open for writing. */
    ATL_CLOSE_AT_EXIT int own_fd = openat(fd, path, O_RDWR | O_CLOEXEC);
    if (own_fd < 0 && errno == EISDIR)
        own_fd = openat(fd, path, O_RDONLY | O_CLOEXEC);
    if (own_fd < 0)
        return backup_fail_errno(err, "open", path);
    const enum atl_lock_mode mode = lock.exclusive ? ATL_LOCK_EXCLUSIVE : ATL_LOCK_SHARED;
    struct atl_wait wait =
        atl_wait_begin(lock.wait_ms >= 0 ? lock.wait_ms * ATL_MS : ATL_NO_TIMEOUT, LOCK_STEP_MS * ATL_MS);
    while (!(lock.wait_ms >= 0 ? atl_lock_try(own_fd, mode) : atl_lock_block(own_fd, mode))) {
        if (errno != EWOULDBLOCK && errno != EINTR)
            return backup_fail_errno(err, "lock", path);
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_CONFLICT, NULL, "'%s' is in use by a backup, a restore or a sync",
                            path);
    }
    struct stat locked;
    struct stat named;
    if (fstat(own_fd, &locked) != 0 || fstatat(fd, path, &named, 0) != 0)
        return backup_fail_errno(err, "open", path);
    if (locked.st_ino != named.st_ino)
        return atl_fail(err, ATL_E_ABSENT, NULL, "'%s' was removed", path);
    *ret_fd = ATL_STEAL_FD(own_fd);
    return ATL_OK;
}
