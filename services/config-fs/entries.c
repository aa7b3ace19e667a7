/* Removes and renames files, and makes folders and locks. */
#include <errno.h>
#include <string.h>

#include "caller.h"
#include "store.h"

constexpr atl_ns REPLACE_WITHIN = 5 * ATL_SECOND;

constexpr int CHANGES_MAX = 3;

static bool is_built_in(struct fs *fs, const char *path)
{
    return fs_index_get(&fs->built_in, path) != NULL ||
           fs_index_next(&fs->built_in, fs_folder_of(fs, path), NULL, fs->now) != NULL;
}

static int check_changeable(struct fs *fs, const char *path)
{
    return is_built_in(fs, path) ? EPERM : fs_store_check_writable(fs->store);
}

/* The tree has no folders. One that loses its last entry, `path`, gets a mark in the same transaction. */
static int commit_removal(struct fs *fs, const char *path, struct fs_change changes[CHANGES_MAX],
                          size_t count)
{
    const char *slash = strrchr(path, '/');
    const char *folder = atl_arena_strndup(&fs->arena, path, slash != NULL ? (size_t)(slash + 1 - path) : 0);
    const struct fs_entry *first = fs_index_next(&fs->stored, folder, NULL, fs->now);
    if (fs_index_next(&fs->built_in, folder, NULL, fs->now) == NULL &&
        fs_index_next(&fs->stored, folder, first, fs->now) == NULL)
        changes[count++] = (struct fs_change){.action = FS_PUT, .path = folder};
    return fs_store_commit(fs->store, changes, count);
}

static int delete_file(struct fs *fs, const char *path)
{
    struct fs_change changes[CHANGES_MAX] = {{.action = FS_DELETE, .path = path}};
    return commit_removal(fs, path, changes, 1);
}

static void hide_file(struct fs *fs, const char *path)
{
    const struct fs_entry *file = fs_index_get(&fs->stored, path);
    if (file == NULL)
        return;
    fs->hidden[fs->hidden_count++] = (struct fs_hidden){.path = atl_strdup(path),
                                                        .remover = fs->caller,
                                                        .changed_at = file->changed_at,
                                                        .hidden_at = fs->now};
}

/* The store logs a refusal, and the file then shows again. */
static void delete_hidden(struct fs *fs, const struct fs_hidden *hidden)
{
    const struct fs_entry *file = fs_index_get(&fs->stored, hidden->path);
    if (file != NULL && file->changed_at == hidden->changed_at)
        (void)delete_file(fs, hidden->path);
    fs_unhide(fs, hidden->path);
}

void fs_settle_hidden(struct fs *fs)
{
    for (size_t i = fs->hidden_count; i > 0; i--) {
        const struct fs_hidden *hidden = &fs->hidden[i - 1];
        if (fs_find_creator(fs, hidden->path) == NULL &&
            (fs->now - hidden->hidden_at >= REPLACE_WITHIN || fs_caller_has_ended(hidden->remover)))
            delete_hidden(fs, hidden);
    }
}

static bool is_stored(const struct fs *fs, const char *path)
{
    return fs_index_get(&fs->stored, path) != NULL && !fs_is_hidden(fs, path);
}

static int unlink_stored(struct fs *fs, const char *path, bool was_read)
{
    int number = check_changeable(fs, path);
    if (number != 0 || !is_stored(fs, path))
        return number != 0 ? number : ENOENT;
    /* mv reads the source of a move before it removes it, but not the target. */
    if (was_read || fs->hidden_count == FS_HIDDEN_MAX ||
        !fs_unlink_is_replacement(fs_caller_program(fs->caller, &fs->arena)))
        return delete_file(fs, path);
    hide_file(fs, path);
    return 0;
}

int fs_unlink(struct fs *fs, const char *path, bool was_read)
{
    int number =
        fs_find_creator(fs, path) != NULL && !is_stored(fs, path) ? 0 : unlink_stored(fs, path, was_read);
    if (number == 0)
        fs_move_handles(fs, path, NULL);
    return number;
}

static int check_empty(struct fs *fs, const char *path)
{
    size_t count = 0;
    (void)fs_list(fs, path, &count);
    if (count > 0)
        return ENOTEMPTY;
    for (size_t i = fs->hidden_count; i > 0; i--)
        if (atl_text_after(fs->hidden[i - 1].path, fs_folder_of(fs, path)) != NULL)
            delete_hidden(fs, &fs->hidden[i - 1]);
    return 0;
}

static int rename_folder(struct fs *fs, const char *from, const char *to)
{
    if (atl_text_after(from, ATL_MOUNT_LOCKS) != NULL || atl_text_after(to, ATL_MOUNT_LOCKS) != NULL ||
        atl_mount_path_guest_name(to) != NULL)
        return EPERM;
    if (fs_is_hidden(fs, to))
        return ENOTDIR;
    if (check_empty(fs, from) != 0 || check_empty(fs, to) != 0)
        return ENOTEMPTY;
    struct fs_change changes[CHANGES_MAX] = {{.action = FS_DELETE, .path = fs_folder_of(fs, from)},
                                             {.action = FS_PUT, .path = fs_folder_of(fs, to)}};
    return commit_removal(fs, from, changes, 2);
}

/* The tree never sees the first name. */
static int rename_new(struct fs *fs, struct fs_handle *creator, struct fs_change target)
{
    target.action = FS_PUT;
    target.bytes = creator->content.data;
    target.size = creator->content.length;
    int number = creator->error != 0 ? creator->error : fs_store_commit(fs->store, &target, 1);
    if (number != 0)
        return number;
    creator->is_new = false;
    creator->is_draft = false;
    creator->is_dirty = false;
    creator->stored_size = target.size;
    return 0;
}

static int rename_stored(struct fs *fs, struct fs_change target)
{
    const char *from = target.source;
    if (fs->hidden_count == FS_HIDDEN_MAX ||
        !fs_rename_is_replacement(fs_caller_program(fs->caller, &fs->arena), from, target.path)) {
        struct fs_change changes[CHANGES_MAX] = {{.action = FS_DELETE, .path = from}, target};
        return commit_removal(fs, from, changes, 2);
    }
    int number = fs_store_commit(fs->store, &target, 1);
    if (number == 0)
        hide_file(fs, from);
    return number;
}

int fs_rename(struct fs *fs, const char *from, const char *to, bool may_replace)
{
    int number = is_built_in(fs, to) ? EPERM : atl_mount_path_check(to);
    if (number == 0)
        number = check_changeable(fs, from);
    if (number != 0)
        return number;
    if (fs_find(fs, from).kind == FS_FOLDER)
        return rename_folder(fs, from, to);
    const struct fs_change target = {.action = FS_COPY,
                                     .expects =
                                         may_replace || fs_is_hidden(fs, to) ? FS_ANYTHING : FS_NO_FILE,
                                     .path = to,
                                     .source = from};
    struct fs_handle *creator = fs_find_creator(fs, from);
    if (is_stored(fs, from))
        number = rename_stored(fs, target);
    else
        number = creator != NULL ? rename_new(fs, creator, target) : ENOENT;
    fs_unhide(fs, to); /* after a failure, the old content stays */
    if (number != 0)
        return number;
    if (fs_find_creator(fs, to) != NULL)
        fs_move_handles(fs, to, NULL);
    fs_move_handles(fs, from, to);
    const atl_ns created_at = fs_recent_find(&fs->created, from);
    if (created_at != 0)
        (void)fs_recent_note(&fs->created, to, (uint64_t)created_at, created_at);
    return 0;
}

int fs_mkdir(struct fs *fs, const char *path)
{
    int number = atl_mount_path_guest_name(path) != NULL ? EPERM : atl_mount_path_check(path);
    if (number == 0)
        number = fs_store_check_writable(fs->store);
    if (number != 0)
        return number;
    if (fs_is_hidden(fs, path))
        return EEXIST;
    const char *lock = atl_text_after(path, ATL_MOUNT_LOCKS);
    if (lock != NULL)
        return fs_store_lock(fs->store, lock);
    const struct fs_change mark = {.action = FS_PUT, .expects = FS_NO_FILE, .path = fs_folder_of(fs, path)};
    (void)fs_recent_note(&fs->created, path, (uint64_t)fs->now, fs->now);
    return fs_store_commit(fs->store, &mark, 1);
}

int fs_rmdir(struct fs *fs, const char *path)
{
    int number = check_empty(fs, path);
    if (number == 0)
        number = check_changeable(fs, path);
    if (number != 0)
        return number;
    const char *lock = atl_text_after(path, ATL_MOUNT_LOCKS);
    if (lock != NULL)
        return fs_store_unlock(fs->store, lock);
    struct fs_change changes[CHANGES_MAX] = {{.action = FS_DELETE, .path = fs_folder_of(fs, path)}};
    return commit_removal(fs, path, changes, 1);
}

int fs_touch(struct fs *fs, const char *path)
{
    struct fs_handle *creator = fs_find_creator(fs, path);
    if (creator != NULL) {
        creator->was_written = true;
        return 0;
    }
    int number = fs_store_check_writable(fs->store);
    if (number != 0)
        return number;
    struct fs_entry entry = fs_find(fs, path);
    const char *lock = atl_text_after(path, ATL_MOUNT_LOCKS);
    if (lock != NULL && entry.kind == FS_FOLDER)
        return fs_store_renew_lock(fs->store, lock);
    entry.changed_at = fs->now;
    if (entry.stored != NULL)
        fs_index_put(&fs->stored, &entry);
    return 0;
}
