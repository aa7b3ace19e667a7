/* Packs and unpacks the archives of tree_copy.h. */
#include "backup/tree_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "backup/file_writer.h"
#include "backup/walk.h"
#include "io/fs.h"
#include "pure/base/text.h"

static enum atl_code fail_path(const char *action, const char *path, struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot %s '%.300s': %s", action, path, strerror(errno));
}

static enum atl_code refuse_folder(const char *path, struct atl_error *err)
{
    return atl_fail(err, ATL_E_INVALID, NULL, "'%.300s' is a folder; copy it with -r", path);
}

/* Returns the path without the slashes at its end. */
static char *trim_slashes(const char *path, struct atl_arena *arena)
{
    size_t length = strlen(path);
    while (length > 1 && path[length - 1] == '/')
        length--;
    return atl_arena_strndup(arena, path, length);
}

const char *atl_tree_top_name(const char *path, struct atl_arena *arena)
{
    const char *name = atl_path_name(trim_slashes(path, arena));
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ? "" : name;
}

/* --- packing --- */

struct packing {
    struct atl_file_writer *writer;
    struct atl_walker *walker;
    int folder_fd;
    const char *folder; /* its path in the archive */
};

static enum atl_code pack_child(const char *name, void *user, struct atl_error *err);

/* `follows` is AT_SYMLINK_NOFOLLOW or 0. */
static enum atl_code pack_item(const struct packing *parent, const char *name, const char *path, int follows,
                               struct atl_error *err)
{
    struct atl_walk_item item = {.path = path, .fd = -1};
    if (fstatat(parent->folder_fd, name, &item.info, follows) != 0)
        return errno == ENOENT ? ATL_OK : fail_path("read", path, err); /* it has just been removed */
    const mode_t kind = item.info.st_mode & S_IFMT;
    if (kind == S_IFCHR || kind == S_IFBLK || kind == S_IFSOCK)
        return ATL_OK;
    const bool has_content = kind == S_IFREG || kind == S_IFDIR;
    const int flags = O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | (follows != 0 ? O_NOFOLLOW : 0);
    ATL_CLOSE_AT_EXIT int fd = has_content ? openat(parent->folder_fd, name, flags) : -1;
    ATL_FREE_AT_EXIT char *link = kind == S_IFLNK ? atl_alloc0(PATH_MAX) : NULL;
    if ((has_content && fd < 0) ||
        (link != NULL && readlinkat(parent->folder_fd, name, link, PATH_MAX - 1) < 0))
        return fail_path("read", path, err);
    struct atl_pxar_entry entry = atl_walker_describe(parent->walker, &item);
    entry.link = entry.link ?: link;
    entry.mtime_ns = 0; /* would double the size of a small file's entry */
    ATL_TRY(atl_file_writer_add(parent->writer, &entry,
                                &(const struct atl_file_content){.fd = fd, .size = entry.size}, err));
    struct packing folder = {
        .writer = parent->writer, .walker = parent->walker, .folder_fd = fd, .folder = path};
    return kind == S_IFDIR ? atl_walk_names(fd, path, pack_child, &folder, err) : ATL_OK;
}

static enum atl_code pack_child(const char *name, void *user, struct atl_error *err)
{
    const struct packing *folder = user;
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s%s%s", folder->folder, folder->folder[0] != '\0' ? "/" : "", name);
    if (strlen(path) >= PATH_MAX)
        return atl_fail(err, ATL_E_IO, NULL, "the path '%.300s' is too long", path);
    return pack_item(folder, name, path, AT_SYMLINK_NOFOLLOW, err);
}

enum atl_code atl_tree_pack(const char *path, bool is_recursive, int fd, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct stat info;
    if (stat(path, &info) != 0)
        return fail_path("read", path, err);
    if (S_ISDIR(info.st_mode) && !is_recursive)
        return refuse_folder(path, err);
    if (!S_ISDIR(info.st_mode) && !S_ISREG(info.st_mode))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%.300s' is neither a regular file nor a folder", path);
    ATL_FILE_WRITER_AT_EXIT struct atl_file_writer writer;
    atl_file_writer_init(&writer, fd, false);
    ATL_WALKER_AT_EXIT struct atl_walker *walker = atl_walker_new(true);
    const struct packing top = {.writer = &writer, .walker = walker, .folder_fd = AT_FDCWD};
    ATL_TRY(pack_item(&top, path, atl_tree_top_name(path, &arena), 0, err));
    return atl_file_writer_finish(&writer, err);
}

/* --- unpacking --- */

struct unpacking {
    const struct atl_tree_target *target;
    const char *top;     /* the name in the archive; "": the content of a folder */
    const char *new_top; /* the name that it gets */
    struct atl_extractor *extractor;
};

/* Opens the folder that gets the top entry, and chooses the entry's new name. Returns -1 with errno. */
static int open_destination(struct unpacking *unpacking, bool is_folder, struct atl_arena *arena)
{
    const char *path = unpacking->target->path;
    const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
    if (unpacking->top[0] == '\0')
        (void)mkdir(path, 0755); /* it may exist */
    const int fd = open(path, flags);
    unpacking->new_top = unpacking->top;
    if (fd >= 0 || unpacking->top[0] == '\0' || (errno != ENOENT && errno != ENOTDIR) ||
        (!is_folder && atl_text_ends(path, "/")))
        return fd;
    if (is_folder && errno == ENOTDIR)
        return -1;
    const char *whole = trim_slashes(path, arena);
    unpacking->new_top = atl_path_name(whole);
    return open(atl_arena_format(arena, "%.*s.", (int)(unpacking->new_top - whole), whole), flags);
}

/* Returns NULL for a path outside the top entry. */
static const char *rename_top(const struct unpacking *unpacking, const char *path, struct atl_arena *arena)
{
    const char *rest = atl_text_after(path, unpacking->top);
    if (rest == NULL ||
        (unpacking->top[0] != '\0' && *rest != '\0' && (*rest != '/' || !unpacking->target->is_recursive)))
        return NULL;
    return atl_arena_format(arena, "%s%s", unpacking->new_top, rest);
}

static enum atl_code unpack_entry(const struct unpacking *unpacking, struct atl_tar_reader *reader,
                                  struct atl_pxar_entry entry, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (entry.path[0] == '\0' || entry.kind == ATL_PXAR_CHARACTER || entry.kind == ATL_PXAR_BLOCK)
        return ATL_OK;
    entry.path = rename_top(unpacking, entry.path, &arena);
    if (entry.kind == ATL_PXAR_HARDLINK)
        entry.link = rename_top(unpacking, entry.link, &arena);
    if (entry.path == NULL || (entry.kind == ATL_PXAR_HARDLINK && entry.link == NULL))
        return atl_fail(err, ATL_E_INVALID, NULL, "the archive has more than '%.300s' at its top",
                        unpacking->top);
    entry.uid = unpacking->target->uid;
    entry.gid = unpacking->target->gid;
    entry.mode &= 01777;
    entry.xattr_count = 0;
    return atl_tar_extract(reader, unpacking->extractor, &entry, err);
}

enum atl_code atl_tree_unpack(struct atl_tar_reader *reader, const struct atl_tree_target *target,
                              const char *name, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_pxar_entry *entry = NULL;
    ATL_TRY(atl_tar_next(reader, &entry, err));
    if (entry == NULL || strchr(entry->path, '/') != NULL || (name != NULL && strcmp(name, entry->path) != 0))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the archive does not begin with the file or folder that is copied");
    const bool is_folder = entry->kind == ATL_PXAR_FOLDER;
    if ((is_folder || entry->path[0] == '\0') && !target->is_recursive)
        return refuse_folder(entry->path, err);
    struct unpacking unpacking = {.target = target, .top = atl_arena_strdup(&arena, entry->path)};
    ATL_CLOSE_AT_EXIT int folder = open_destination(&unpacking, is_folder, &arena);
    if (folder < 0)
        return fail_path("write", target->path, err);
    ATL_EXTRACTOR_AT_EXIT struct atl_extractor *extractor =
        atl_extractor_new(folder, &(const struct atl_extract_options){.without_owners = !target->has_owner});
    unpacking.extractor = extractor;
    while (entry != NULL) {
        ATL_TRY(unpack_entry(&unpacking, reader, *entry, err));
        ATL_TRY(atl_tar_next(reader, &entry, err));
    }
    return atl_extractor_finish(extractor, err);
}
