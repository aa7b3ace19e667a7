/*
 * Fuzzes the file system over a store in memory. Each line is a letter for the call, a path, and perhaps a
 * blank and a second word. Stored paths must be valid, and listings must agree with lookups.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "caller.h"
#include "store.h"

struct fs_store {
    struct fs fs;
    struct atl_arena files;
    struct fs_handle *handles[2];
    int error;
};

static const char *const programs[] = {"sh", "sed", "mv"};

const char *fs_caller_program(pid_t thread, struct atl_arena *)
{
    return programs[thread];
}

bool fs_caller_has_ended(pid_t)
{
    return false;
}

bool fs_caller_is_same(pid_t thread, pid_t other)
{
    return thread == other;
}

int fs_store_check_writable(struct fs_store *)
{
    return 0;
}

static struct fs_entry build_file(struct fs_store *store, const struct fs_change *change)
{
    struct fs_entry file = {.stored = atl_mount_path_to_stored(change->path, &store->files)};
    atl_assert(strcmp(atl_mount_path_from_stored(file.stored, &store->files), change->path) == 0);
    atl_assert(atl_text_after(file.stored, ".state/") == NULL && strlen(file.stored) <= 1024);
    for (const char *at = file.stored; *at != '\0'; at++)
        atl_assert(*at >= ' ' && *at <= '~');
    if (change->action == FS_DELETE)
        return file;
    const struct fs_entry *old =
        fs_index_get(&store->fs.stored, change->action == FS_COPY ? change->source : change->path);
    size_t kept = old != NULL && change->action != FS_PUT ? old->size : 0;
    char *bytes = atl_arena_alloc(&store->files, kept + change->size + 1);
    if (kept > 0)
        memcpy(bytes, old->bytes, kept);
    if (change->size > 0)
        memcpy(bytes + kept, change->bytes, change->size);
    file.bytes = bytes;
    file.size = kept + change->size;
    return file;
}

int fs_store_commit(struct fs_store *store, const struct fs_change *changes, size_t count)
{
    struct fs_entry *files = atl_arena_array(&store->files, struct fs_entry, count);
    for (size_t i = 0; i < count; i++)
        files[i] = build_file(store, &changes[i]);
    for (size_t i = 0; i < count && store->error == 0; i++)
        fs_follow_tree(&store->fs, files[i]);
    return store->error;
}

static int set_lock(struct fs_store *store, const char *name, const char *bytes)
{
    fs_follow_tree(&store->fs, (struct fs_entry){.stored = atl_arena_format(
                                                     &store->files, ATL_MOUNT_STORED_LOCKS "%s", name),
                                                 .bytes = bytes,
                                                 .expires_at = store->fs.now + 9 * ATL_SECOND});
    return 0;
}

int fs_store_lock(struct fs_store *store, const char *name)
{
    return set_lock(store, name, "");
}

int fs_store_renew_lock(struct fs_store *store, const char *name)
{
    return set_lock(store, name, "");
}

int fs_store_unlock(struct fs_store *store, const char *name)
{
    return set_lock(store, name, NULL);
}

int fs_store_read_status(struct fs_store *store, struct fs_entry *)
{
    return store->error;
}

/* Returns false for a path that the kernel would not pass on. */
static bool check_path(struct fs *fs, const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    const char *parent = atl_arena_strndup(&fs->arena, path, slash != NULL ? (size_t)(slash - path) : 0);
    if (name[0] == '\0' || path[0] == '/' || strstr(path, "//") != NULL ||
        fs_find(fs, parent).kind != FS_FOLDER)
        return false;
    size_t count = 0;
    size_t matches = 0;
    const struct fs_entry *entries = fs_list(fs, parent, &count);
    for (size_t i = 0; i < count; i++)
        matches += strcmp(entries[i].path, name) == 0;
    atl_assert(matches == (fs_find(fs, path).kind != FS_ABSENT));
    return true;
}

static void use_handle(struct fs *fs, char call, const char *text, struct fs_handle **handle)
{
    if (call == 'w')
        (void)fs_write(fs, *handle, text, strlen(text), (uint8_t)text[0]);
    else if (call == 't')
        (void)fs_truncate(fs, *handle, text[0] == '!' ? 1U << 30 : strlen(text));
    else if (call == 'f')
        (void)fs_flush(fs, *handle);
    else if (call == 'c')
        (void)fs_release(fs, ATL_STEAL(*handle));
}

static void use_path(struct fs *fs, char call, const char *path, const char *word, struct fs_handle **handle)
{
    static const int flags[] = {0, O_TRUNC, O_APPEND, O_EXCL};
    enum fs_kind kind = fs_find(fs, path).kind;
    if (call == 'o' && *handle == NULL)
        (void)fs_open(fs, path, O_RDWR | O_CREAT | flags[word[0] & 3], 0600, handle);
    else if (call == 'u' && (kind == FS_FOLDER ? fs_rmdir(fs, path) : fs_unlink(fs, path, false)) == 0)
        atl_assert(fs_find(fs, path).kind == FS_ABSENT);
    else if (call == 'm')
        (void)(kind == FS_ABSENT ? fs_mkdir(fs, path) : fs_touch(fs, path));
    if (call != 'r' || !check_path(fs, word) || strcmp(path, word) == 0 ||
        atl_text_after(word, fs_folder_of(fs, path)) != NULL)
        return;
    enum fs_kind replaced = fs_find(fs, word).kind;
    if ((replaced == FS_ABSENT || replaced == kind) && fs_rename(fs, path, word, true) == 0)
        atl_assert(fs_find(fs, path).kind == FS_ABSENT && fs_find(fs, word).kind == kind);
}

static void run_line(struct fs_store *store, char *line)
{
    struct fs *fs = &store->fs;
    char call = (char)(line[0] | 0x20);
    struct fs_handle **handle = &store->handles[call != line[0]]; /* a capital selects the second */
    char *word = line + 1;
    const char *path = strsep(&word, " ");
    fs->now += ATL_SECOND;
    fs_settle_hidden(fs);
    if (call == 'p')
        fs->caller = (fs->caller + 1) % (pid_t)ATL_COUNT(programs);
    if (call == 'q')
        store->error ^= EACCES;
    if (*handle != NULL)
        use_handle(fs, call, path, handle);
    if (check_path(fs, path))
        use_path(fs, call, path, word != NULL ? word : "", handle);
    (void)check_path(fs, path);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fs_store store = {.fs = {.store = &store}};
    char *rest = atl_arena_strndup(&store.files, (const char *)data, size);
    fs_set_nodes(&store.fs, "n", NULL, 0);
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n"))
        if (line[0] != '\0')
            run_line(&store, line);
    fs_done(&store.fs);
    atl_arena_done(&store.files);
    return 0;
}
