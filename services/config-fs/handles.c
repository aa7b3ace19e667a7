/* Open files: their content, and the moment at which it goes into the tree. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "caller.h"
#include "core/names.h"
#include "pure/config/file_kinds.h"
#include "store.h"

constexpr int HANDLES_MAX = 4096;
constexpr int HANDLE_BYTES_MAX = 256 << 20;
constexpr int DRAFT_BYTES_MAX = 8 << 20;

static bool has_room(const struct fs *fs, size_t count, size_t bytes)
{
    for (const struct fs_handle *handle = fs->handles; handle != NULL; handle = handle->next) {
        bytes += handle->content.capacity;
        count++;
    }
    return count <= HANDLES_MAX && bytes <= HANDLE_BYTES_MAX;
}

static void free_handle(struct fs *fs, struct fs_handle *handle)
{
    struct fs_handle **link = &fs->handles;
    while (*link != handle)
        link = &(*link)->next;
    *link = handle->next;
    atl_buf_done(&handle->content);
    free(handle->path);
    free(handle);
}

struct fs_handle *fs_find_creator(const struct fs *fs, const char *path)
{
    for (struct fs_handle *handle = fs->handles; handle != NULL; handle = handle->next)
        if (handle->is_new && !handle->is_removed && strcmp(handle->path, path) == 0)
            return handle;
    return NULL;
}

void fs_move_handles(struct fs *fs, const char *from, const char *to)
{
    struct fs_handle *next = NULL;
    for (struct fs_handle *handle = fs->handles; handle != NULL; handle = next) {
        next = handle->next;
        if (strcmp(handle->path, from) != 0)
            continue;
        if (handle->is_closed) {
            free_handle(fs, handle);
        } else if (to == NULL) {
            handle->is_removed = true;
        } else {
            free(handle->path);
            handle->path = atl_strdup(to);
        }
    }
}

static bool is_id_taken(struct fs *fs, const char *path)
{
    const char *name = atl_mount_path_guest_name(path);
    if (name == NULL || fs_index_get(&fs->stored, path) != NULL)
        return false;
    size_t count = 0;
    const struct fs_entry *nodes = fs_list(fs, "nodes", &count);
    for (size_t i = 0; i < count; i++)
        if (fs_index_get(&fs->stored, atl_arena_format(&fs->arena, "nodes/%s/lxc/%s", nodes[i].path, name)) !=
                NULL ||
            fs_index_get(&fs->stored, atl_arena_format(&fs->arena, "nodes/%s/qemu-server/%s", nodes[i].path,
                                                       name)) != NULL)
            return true;
    return false;
}

/* A shell ignores the result of close(), so open() and write() already report the faults that they can see.
 */
static int check_storable(struct fs *fs, const char *path)
{
    if (fs_index_get(&fs->built_in, path) != NULL)
        return strcmp(path, FS_DEBUG_FILE) == 0 ? 0 : EACCES;
    int number = fs_store_check_writable(fs->store);
    if (number != 0 || fs_index_get(&fs->stored, path) != NULL)
        return number;
    return is_id_taken(fs, path) ? EEXIST : atl_mount_path_check(path);
}

static int find_content(struct fs *fs, const char *path, int flags, struct fs_entry *file)
{
    bool writes = (flags & O_ACCMODE) != O_RDONLY || (flags & (O_CREAT | O_TRUNC)) != 0;
    int number = writes ? check_storable(fs, path) : 0;
    if (number != 0)
        return number;
    *file = fs_find(fs, path);
    if (file->kind == FS_ABSENT)
        return (flags & O_CREAT) != 0 ? 0 : ESTALE; /* the kernel looks the path up again */
    if ((flags & O_EXCL) != 0)
        return EEXIST;
    if (file->kind == FS_STATUS)
        return fs_store_read_status(fs->store, file);
    const struct fs_handle *creator = fs_find_creator(fs, path);
    if (writes && creator != NULL && creator->is_draft)
        return EBUSY;
    return file->kind == FS_FILE ? 0 : EISDIR;
}

int fs_open(struct fs *fs, const char *path, int flags, mode_t mode, struct fs_handle **ret_handle)
{
    struct fs_entry file = {0};
    int number = find_content(fs, path, flags, &file);
    if (number != 0)
        return number;
    if (!has_room(fs, 1, file.size))
        return ENFILE;
    struct fs_handle *handle = atl_new0(struct fs_handle);
    handle->path = atl_strdup(path);
    handle->opener = fs->caller;
    handle->is_new =
        file.kind == FS_ABSENT || ((flags & O_ACCMODE) != O_RDONLY && fs_find_creator(fs, path) != NULL);
    if (file.kind == FS_ABSENT)
        (void)fs_recent_note(&fs->created, path, (uint64_t)fs->now, fs->now);
    handle->is_dirty = handle->is_new || (flags & O_TRUNC) != 0;
    handle->changed_at = handle->is_dirty ? fs->now : file.changed_at;
    handle->is_exclusive = (flags & O_EXCL) != 0;
    handle->is_draft = handle->is_exclusive && (mode & 0777) == 0600 && fs_path_is_draft(path) &&
                       strcmp(fs_caller_program(fs->caller, &fs->arena), "sed") == 0;
    handle->at_end = (flags & O_APPEND) != 0;
    handle->appends = (flags & O_TRUNC) == 0 && !fs_is_hidden(fs, path);
    atl_buf_text(&handle->content, "");
    if ((flags & O_TRUNC) == 0 && file.size > 0)
        atl_buf_add(&handle->content, file.bytes, file.size);
    handle->stored_size = handle->content.length;
    handle->next = fs->handles;
    fs->handles = handle;
    *ret_handle = handle;
    return 0;
}

/* After a failure the file keeps its old content. */
static int fail_handle(struct fs *fs, struct fs_handle *handle, int number)
{
    handle->error = number;
    if (handle->is_draft)
        return number;
    handle->is_removed = true;
    fs_unhide(fs, handle->path);
    return number;
}

static int resize_content(struct fs *fs, struct fs_handle *handle, uint64_t size)
{
    struct atl_buf *content = &handle->content;
    if (handle->error != 0)
        return handle->error;
    if (size > (handle->is_draft ? DRAFT_BYTES_MAX : fs_path_bytes_max(handle->path)))
        return fail_handle(fs, handle, EFBIG);
    if (size >= content->capacity && !has_room(fs, 0, size))
        return fail_handle(fs, handle, ENOSPC);
    int number = handle->was_written || handle->is_removed ? 0 : check_storable(fs, handle->path);
    if (number != 0)
        return fail_handle(fs, handle, number);
    if (size > content->length)
        memset(atl_buf_reserve(content, size - content->length), 0, size - content->length);
    content->length = size;
    handle->is_dirty = true;
    handle->was_written = true;
    handle->changed_at = fs->now;
    return 0;
}

int fs_write(struct fs *fs, struct fs_handle *handle, const char *bytes, size_t size, uint64_t offset)
{
    size_t length = handle->content.length;
    if (handle->at_end)
        offset = length;
    else
        handle->appends = false;
    int number = resize_content(fs, handle, offset + size > length ? offset + size : length);
    if (number != 0)
        return number;
    memcpy(handle->content.data + offset, bytes, size);
    /* A shell ignores a failure of close(), so the write itself must fail. */
    return offset <= length && atl_file_must_be_utf8(handle->path) && !handle->is_draft &&
                   fs_has_other_encoding(handle->content.data, offset, offset + size)
               ? fail_handle(fs, handle, EILSEQ)
               : 0;
}

int fs_truncate(struct fs *fs, struct fs_handle *handle, uint64_t size)
{
    handle->appends = false;
    return resize_content(fs, handle, size);
}

static int store_content(struct fs *fs, const struct fs_handle *handle)
{
    if (strcmp(handle->path, FS_DEBUG_FILE) == 0) {
        fs->debug = handle->content.length > 0 && handle->content.data[0] == '1';
        return 0;
    }
    size_t kept = handle->appends ? handle->stored_size : 0;
    struct fs_change change = {.action = handle->appends ? FS_APPEND : FS_PUT,
                               .path = handle->path,
                               .bytes = handle->content.data + kept,
                               .size = handle->content.length - kept};
    if (!handle->is_new || fs_is_hidden(fs, handle->path))
        change.expects = FS_OLD_FILE; /* a guest that was deleted meanwhile must not come back */
    else if (handle->is_exclusive)
        change.expects = FS_NO_FILE;
    return fs_store_commit(fs->store, &change, 1);
}

int fs_sync(struct fs *fs, struct fs_handle *handle)
{
    if (!handle->is_dirty || handle->is_removed || handle->is_draft)
        return handle->error;
    int number = store_content(fs, handle);
    if (number != 0)
        return fail_handle(fs, handle, number);
    fs_unhide(fs, handle->path);
    handle->is_new = false;
    handle->is_dirty = false;
    handle->was_written = false;
    handle->stored_size = handle->content.length;
    return 0;
}

/*
 * The kernel does not say which close() is the last. A shell closes a descriptor before its first write, and
 * each of its children closes a copy. Neither ends the write.
 */
int fs_flush(struct fs *fs, struct fs_handle *handle)
{
    if (!handle->was_written || handle->is_removed)
        return handle->error;
    if (fs_caller_is_same(fs->caller, handle->opener) || fs_caller_has_ended(handle->opener))
        return fs_sync(fs, handle);
    int number = check_storable(fs, handle->path);
    return number != 0 ? fail_handle(fs, handle, number) : 0;
}

int fs_release(struct fs *fs, struct fs_handle *handle)
{
    int number = fs_sync(fs, handle);
    if (handle->is_draft && !handle->is_removed)
        handle->is_closed = true;
    else
        free_handle(fs, handle);
    return number;
}
