/* What exists in /etc/pve: the built-in entries, the files of the tree, and the files that are being created.
 */
#include <stdlib.h>
#include <string.h>

#include "fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static const char *const guest_folders[] = {"lxc", "openvz", "qemu-server"};

void fs_done(struct fs *fs)
{
    for (struct fs_handle *handle = fs->handles; handle != NULL; handle = fs->handles) {
        handle->is_removed = true;
        (void)fs_release(fs, handle);
    }
    for (size_t i = 0; i < fs->hidden_count; i++)
        free(fs->hidden[i].path);
    fs_index_done(&fs->stored);
    fs_index_done(&fs->built_in);
    atl_arena_done(&fs->links);
    atl_arena_done(&fs->arena);
}

static void add_built_in(struct fs *fs, enum fs_kind kind, const char *path, const char *target)
{
    fs_index_put(&fs->built_in, &(const struct fs_entry){
                                    .kind = kind, .path = path, .bytes = target, .size = strlen(target)});
}

static void add_node(struct fs *fs, const char *node)
{
    add_built_in(fs, FS_FOLDER, atl_arena_format(&fs->arena, "nodes/%s/priv/", node), "");
    for (size_t i = 0; i < ATL_COUNT(guest_folders); i++)
        add_built_in(fs, FS_FOLDER, atl_arena_format(&fs->arena, "nodes/%s/%s/", node, guest_folders[i]), "");
}

void fs_set_nodes(struct fs *fs, const char *self, char *const *nodes, size_t count)
{
    static const char *const folders[] = {"firewall/",     "ha/",  "mapping/",      "priv/acme/",
                                          ATL_MOUNT_LOCKS, "sdn/", "virtual-guest/"};
    static const char *const status_files[] = {".clusterlog", ".members", ".rrd", ".version", ".vmlist"};
    fs_index_done(&fs->built_in);
    atl_arena_reset(&fs->links);
    for (size_t i = 0; i < ATL_COUNT(folders); i++)
        add_built_in(fs, FS_FOLDER, folders[i], "");
    for (size_t i = 0; i < ATL_COUNT(status_files); i++)
        add_built_in(fs, FS_STATUS, status_files[i], "");
    add_built_in(fs, FS_FILE, FS_DEBUG_FILE, "0\n");
    add_built_in(fs, FS_LINK, "local", atl_arena_format(&fs->links, "nodes/%s", self));
    for (size_t i = 0; i < ATL_COUNT(guest_folders); i++)
        add_built_in(fs, FS_LINK, guest_folders[i],
                     atl_arena_format(&fs->links, "nodes/%s/%s", self, guest_folders[i]));
    add_node(fs, self);
    for (size_t i = 0; i < count; i++)
        add_node(fs, nodes[i]);
}

void fs_follow_tree(struct fs *fs, struct fs_entry file)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    file.path = atl_mount_path_from_stored(file.stored, &arena);
    file.kind = file.path[strlen(file.path) - 1] == '/' ? FS_FOLDER : FS_FILE;
    if (file.bytes != NULL)
        fs_index_put(&fs->stored, &file);
    else
        fs_index_remove(&fs->stored, file.path);
    fs->changed_at = file.changed_at;
}

static size_t seek_hidden(const struct fs *fs, const char *path)
{
    size_t at = 0;
    while (at < fs->hidden_count && strcmp(fs->hidden[at].path, path) != 0)
        at++;
    return at;
}

bool fs_is_hidden(const struct fs *fs, const char *path)
{
    return seek_hidden(fs, path) < fs->hidden_count;
}

void fs_unhide(struct fs *fs, const char *path)
{
    size_t at = seek_hidden(fs, path);
    if (at == fs->hidden_count)
        return;
    free(fs->hidden[at].path);
    fs->hidden[at] = fs->hidden[--fs->hidden_count];
}

const char *fs_folder_of(struct fs *fs, const char *path)
{
    return path[0] != '\0' ? atl_arena_format(&fs->arena, "%s/", path) : "";
}

/* A process sees its own changes before they are stored. */
static const struct fs_handle *find_own_change(const struct fs *fs, const char *path)
{
    for (const struct fs_handle *handle = fs->handles; handle != NULL; handle = handle->next)
        if (handle->is_dirty && handle->opener == fs->caller && !handle->is_removed &&
            strcmp(handle->path, path) == 0)
            return handle;
    return NULL;
}

struct fs_entry fs_find(struct fs *fs, const char *path)
{
    struct fs_entry found = {.path = path, .changed_at = fs->changed_at};
    const struct fs_entry *entry = fs_index_get(&fs->built_in, path);
    if (entry != NULL) {
        found.kind = entry->kind;
        found.bytes = entry->kind == FS_FILE && fs->debug ? "1\n" : entry->bytes;
        found.size = entry->size;
        return found;
    }
    entry = fs_is_hidden(fs, path) ? NULL : fs_index_get(&fs->stored, path);
    const struct fs_handle *handle = entry != NULL ? find_own_change(fs, path) : fs_find_creator(fs, path);
    if (handle != NULL)
        return (struct fs_entry){.kind = FS_FILE,
                                 .path = path,
                                 .bytes = handle->content.data,
                                 .size = handle->content.length,
                                 .changed_at = handle->changed_at};
    if (entry != NULL)
        return *entry;
    const char *folder = fs_folder_of(fs, path);
    entry = fs_index_next(&fs->stored, folder, NULL, fs->now);
    if (entry != NULL || fs_index_next(&fs->built_in, folder, NULL, fs->now) != NULL)
        found.kind = FS_FOLDER;
    if (entry != NULL && entry->expires_at != 0)
        found.changed_at = entry->changed_at;
    return found;
}

struct listing {
    struct fs *fs;
    const char *folder;
    struct fs_entry *names;
    size_t count;
    size_t capacity;
};

static void add_name(struct listing *listing, const char *path, enum fs_kind kind)
{
    struct atl_arena *arena = &listing->fs->arena;
    const char *name = atl_text_after(path, listing->folder);
    if (name == NULL || name[0] == '\0')
        return;
    size_t length = strcspn(name, "/");
    ATL_APPEND(arena, listing->names, listing->count, &listing->capacity,
               (struct fs_entry){.path = atl_arena_strndup(arena, name, length),
                                 .kind = name[length] == '/' ? FS_FOLDER : kind});
}

static void add_index(struct listing *listing, const struct fs_index *index)
{
    const struct fs_entry *entry = NULL;
    while ((entry = fs_index_next(index, listing->folder, entry, listing->fs->now)) != NULL)
        if (!fs_is_hidden(listing->fs, entry->path) ||
            strchr(entry->path + strlen(listing->folder), '/') != NULL)
            add_name(listing, entry->path, entry->kind);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct fs_entry *)a)->path, ((const struct fs_entry *)b)->path);
}

struct fs_entry *fs_list(struct fs *fs, const char *path, size_t *ret_count)
{
    struct listing listing = {.fs = fs, .folder = fs_folder_of(fs, path)};
    add_index(&listing, &fs->built_in);
    add_index(&listing, &fs->stored);
    for (const struct fs_handle *handle = fs->handles; handle != NULL; handle = handle->next)
        if (handle->is_new && !handle->is_removed)
            add_name(&listing, handle->path, FS_FILE);
    if (listing.count > 1)
        qsort(listing.names, listing.count, sizeof *listing.names, compare_names);
    *ret_count = 0;
    for (size_t i = 0; i < listing.count; i++)
        if (i == 0 || compare_names(&listing.names[i], &listing.names[i - 1]) != 0)
            listing.names[(*ret_count)++] = listing.names[i];
    return listing.names;
}
