/*
 * The dir driver: remembers that a folder lies on a mounted disk, so that nothing is written below that mount
 * while the disk is missing. STATE/storage-agent/mounts/STORAGE has the path and, in a second line, the
 * mount.
 *
 * A mount is a folder on another device than its parent. The bind mounts of a service's sandbox are none.
 */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "drivers/dir.h"
#include "io/fs.h"
#include "pure/base/text.h"

static const char *mount_records(struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/storage-agent/mounts", storage_process_state_dir());
}

static const char *mount_record_of(const struct storage_definition *storage, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s", mount_records(arena), storage->id);
}

static bool can_notice_mount(const struct storage_definition *storage)
{
    return storage->notices_mount && storage->path != NULL && storage_process_state_dir()[0] != '\0';
}

/* Returns NULL unless the node has seen the storage's present path on a mount. */
static const char *recall_mount(const struct storage_definition *storage, struct atl_arena *arena)
{
    char text[2 * STORAGE_PATH_MAX + 2];
    if (atl_fs_read_text(mount_record_of(storage, arena), text, sizeof text, NULL, NULL) != ATL_OK)
        return NULL;
    const char *mount = atl_text_after(text, atl_arena_format(arena, "%s\n", storage->path));
    return atl_arena_copy_text(arena, mount);
}

/* Returns NULL for the root folder. */
static const char *folder_above(const char *path, struct atl_arena *arena)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL || strcmp(path, "/") == 0)
        return NULL;
    return slash == path ? "/" : atl_arena_strndup(arena, path, (size_t)(slash - path));
}

static bool stat_folder(const char *path, struct stat *ret_st)
{
    ATL_CLOSE_AT_EXIT int fd = files_open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 && fstat(fd, ret_st) == 0;
}

static bool begins_file_system(const char *path, struct atl_arena *arena)
{
    const char *above = folder_above(path, arena);
    struct stat own;
    struct stat parent;
    return above != NULL && stat_folder(path, &own) && stat_folder(above, &parent) &&
           own.st_dev != parent.st_dev;
}

enum atl_code dir_check_noticed_mount(const struct storage_definition *storage, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *mount = can_notice_mount(storage) ? recall_mount(storage, &arena) : NULL;
    if (mount == NULL || begins_file_system(mount, &arena))
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "storage '%s' is not active: nothing is mounted at '%s'; mount its disk, or set is_mountpoint "
        "to no if the folder has moved",
        storage->id, mount);
}

/* Only a deeper mount replaces the record, because the disk may have gone since the caller's check. */
void dir_notice_mount(const struct storage_definition *storage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (!can_notice_mount(storage)) {
        dir_forget_mount(storage);
        return;
    }
    const char *known = recall_mount(storage, &arena) ?: "/";
    for (const char *path = storage->path; path != NULL && strlen(path) > strlen(known);
         path = folder_above(path, &arena)) {
        if (!begins_file_system(path, &arena))
            continue;
        const char *text = atl_arena_format(&arena, "%s\n%s", storage->path, path);
        const struct atl_fs_replace_options options = {
            .temporary = atl_arena_format(&arena, "%s %d", mount_record_of(storage, &arena), gettid())};
        (void)mkdir(mount_records(&arena), 0700); /* it may exist */
        (void)atl_fs_replace(mount_record_of(storage, &arena), text, strlen(text), &options,
                             NULL); /* the next activation tries again */
        return;
    }
}

void dir_forget_mount(const struct storage_definition *storage)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (storage_process_state_dir()[0] != '\0')
        (void)unlink(mount_record_of(storage, &arena)); /* most storages have none */
}
