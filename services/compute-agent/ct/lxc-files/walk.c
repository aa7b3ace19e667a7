/* Walks through the volumes of a container as one tree. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ct/lxc-files/files.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int EXCLUDE_FILE_MAX = 1 << 20;
constexpr int NAMES_DEFAULT = 1 << 20;

struct walker {
    const struct compute_ct_walk *walk;
    const Atoll__Lxc__V1__FilesSpec *spec;
    const struct compute_ct_exclude *excludes; /* of the backup */
    uint64_t *excluded_counts;                 /* for each of its patterns */
    uint64_t excluded_by_files;                /* .pxarexclude */
    size_t name_count;                         /* of all open folders */
    struct atl_walker *files;
    struct atl_arena arena;
};

struct folder {
    int fd; /* -1: it does not exist, but a volume is mounted below it */
    const char *path;
    size_t volume;
    const struct compute_ct_exclude *excludes; /* of .pxarexclude files */
    struct atl_arena *arena;                   /* of the names */
    bool is_top;                               /* of its volume */
    size_t count_max;
    char **names;
    size_t count;
    size_t capacity;
};

static enum atl_code fail_entry(const struct walker *walker, const char *path, struct atl_error *err)
{
    return walker->walk->is_draft ? ATL_OK : atl_walk_fail(path, err);
}

/* --- entries --- */

/* Users can set the mtime, and a rename can put another file at a path. Nobody can set the ctime. */
static struct atl_key stamp_of(const struct walker *walker, const char *path, const struct stat *info)
{
    if (info->st_ctim.tv_sec >= walker->spec->settled_before)
        return (struct atl_key){0};
    ATL_FREE_AT_EXIT char *text =
        atl_format("%ju %jd %jd.%ld %jd.%ld %s", (uintmax_t)info->st_ino, (intmax_t)info->st_size,
                   (intmax_t)info->st_ctim.tv_sec, info->st_ctim.tv_nsec, (intmax_t)info->st_mtim.tv_sec,
                   info->st_mtim.tv_nsec, path);
    return atl_key_of(text, strlen(text));
}

/* name: the entry in the working folder; NULL: it does not exist. */
static enum atl_code visit_entry(struct walker *walker, size_t volume, const char *path, const char *name,
                                 const struct stat *info, struct atl_error *err)
{
    const struct compute_ct_walk *walk = walker->walk;
    const struct atl_walk_item item = {.path = path, .fd = -1, .name = name, .info = *info, .volume = volume};
    struct atl_pxar_entry entry = atl_walker_describe(walker->files, &item);
    if (entry.kind == ATL_PXAR_FILE)
        entry.stamp = stamp_of(walker, path, info);
    if (walk->is_draft)
        return entry.kind == ATL_PXAR_FILE ? walk->visit(&entry, name, walk->user, err) : ATL_OK;
    if (name != NULL)
        ATL_TRY(atl_walker_complete(walker->files, &item, &entry, err));
    /* Only a privileged container can lock its files. */
    if (name != NULL && walker->spec->map == NULL &&
        (entry.kind == ATL_PXAR_FILE || entry.kind == ATL_PXAR_FOLDER))
        entry.flags = compute_ct_read_locks(name);
    return walk->visit(&entry, name, walk->user, err);
}

/* --- folders --- */

/* Returns the rest of a path that lies below a folder, or NULL. */
static const char *path_below(const char *path, const char *folder)
{
    const size_t length = strlen(folder);
    if (length == 0)
        return path[0] != '\0' ? path : NULL;
    return strncmp(path, folder, length) == 0 && path[length] == '/' ? path + length + 1 : NULL;
}

static void add_name(struct folder *folder, const char *name, size_t length)
{
    ATL_APPEND(folder->arena, folder->names, folder->count, &folder->capacity,
               atl_arena_strndup(folder->arena, name, length));
}

static bool is_covered(const struct walker *walker, const char *path)
{
    return ATL_TEXTS_HAVE(walker->spec->covered, walker->spec->n_covered, path);
}

static size_t names_max(const struct walker *walker)
{
    return walker->spec->entries_max > 0 ? walker->spec->entries_max
           : walker->spec->pxar          ? NAMES_DEFAULT
                                         : SIZE_MAX;
}

/* Stops after one name more than the limit allows. */
static enum atl_code on_name(const char *name, void *user, struct atl_error *)
{
    struct folder *folder = user;
    if (!folder->is_top || strcmp(name, "lost+found") != 0)
        add_name(folder, name, strlen(name));
    return folder->count > folder->count_max ? ATL_E_LIMIT : ATL_OK;
}

static void read_excludes(struct folder *folder, struct atl_arena *arena)
{
    static const struct atl_fs_read_options options = {.open_flags = O_NOFOLLOW | O_NONBLOCK};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    char *rest = NULL;
    if (atl_fs_read(".pxarexclude", EXCLUDE_FILE_MAX, &options, &text, NULL) != ATL_OK)
        return;
    for (const char *line = strtok_r(text.data, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest))
        if (line[0] != '#')
            folder->excludes = compute_ct_exclude_add(folder->excludes, folder->path, line, arena);
}

static enum atl_code walk_child(struct walker *walker, const struct folder *parent, const char *name,
                                struct atl_error *err);

static enum atl_code walk_names(struct walker *walker, struct folder *folder, struct atl_error *err)
{
    folder->count_max = names_max(walker) - walker->name_count;
    if (folder->fd >= 0 && !is_covered(walker, folder->path) &&
        atl_walk_names(folder->fd, folder->path, on_name, folder, walker->walk->is_draft ? NULL : err) ==
            ATL_E_IO)
        return walker->walk->is_draft ? ATL_OK : ATL_E_IO;
    if (folder->count > 0 && walker->spec->pxar)
        read_excludes(folder, folder->arena);
    for (size_t i = 0; i < walker->spec->n_volume; i++) {
        const char *rest = path_below(walker->spec->volume[i]->path, folder->path);
        if (rest != NULL)
            add_name(folder, rest, strcspn(rest, "/"));
    }
    if (folder->count == 0)
        return ATL_OK;
    if (folder->count > folder->count_max)
        return atl_fail(err, ATL_E_LIMIT, NULL,
                        "'/%.200s' and its parents hold more than %zu entries; raise pbs-entries-max",
                        folder->path, names_max(walker));
    qsort(folder->names, folder->count, sizeof(char *), atl_compare_texts);
    enum atl_code code = ATL_OK;
    walker->name_count += folder->count;
    for (size_t i = 0; code == ATL_OK && i < folder->count; i++)
        if (i == 0 || strcmp(folder->names[i - 1], folder->names[i]) != 0)
            code = walk_child(walker, folder, folder->names[i], err);
    walker->name_count -= folder->count;
    return code;
}

/* name: the folder in the working folder; NULL: it does not exist. */
static enum atl_code walk_folder(struct walker *walker, struct folder *folder, const char *name,
                                 struct atl_error *err)
{
    struct stat info = {.st_mode = S_IFDIR | 0755};
    ATL_CLOSE_AT_EXIT int fd =
        name != NULL ? open(name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (name != NULL && (fd < 0 || fstat(fd, &info) != 0 || fchdir(fd) != 0))
        return fail_entry(walker, folder->path, err);
    if (atl_pxar_path_depth(folder->path) >= ATL_PXAR_DEPTH_MAX - 1)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the folders in '/%.200s' are nested too deeply",
                        folder->path);
    folder->fd = fd;
    ATL_TRY(visit_entry(walker, folder->volume, folder->path, fd >= 0 ? "." : NULL, &info, err));
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    folder->arena = &arena;
    enum atl_code code = walk_names(walker, folder, err);
    folder->arena = NULL;
    return code;
}

static bool is_excluded(struct walker *walker, const struct folder *entry, bool is_folder)
{
    const char *path = entry->path;
    if (!walker->spec->pxar && (strcmp(path, ATL_TAR_CONFIG) == 0 || strcmp(path, ATL_TAR_FIREWALL) == 0))
        return true;
    size_t position = SIZE_MAX; /* a pattern of the backup with "!" overrides the .pxarexclude files */
    if (compute_ct_is_excluded(walker->excludes, path, is_folder, &position))
        walker->excluded_counts[walker->spec->n_exclude - 1 - position]++;
    else if (position == SIZE_MAX && compute_ct_is_excluded(entry->excludes, path, is_folder, NULL))
        walker->excluded_by_files++;
    else
        return false;
    return true;
}

static enum atl_code walk_volume(struct walker *walker, struct folder *top, size_t volume,
                                 struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *name = atl_format("/%s", walker->spec->volume[volume]->mount->slot);
    top->volume = volume;
    top->is_top = true;
    return volume > 0 && is_excluded(walker, top, true) ? ATL_OK : walk_folder(walker, top, name, err);
}

static enum atl_code walk_child(struct walker *walker, const struct folder *parent, const char *name,
                                struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s%s%s", parent->path, parent->path[0] != '\0' ? "/" : "", name);
    struct folder child = {.path = path, .volume = parent->volume, .excludes = parent->excludes};
    struct stat info = {0};
    bool leads_to_volume = false;
    for (size_t i = 0; i < walker->spec->n_volume; i++) {
        if (strcmp(walker->spec->volume[i]->path, path) == 0)
            return walk_volume(walker, &child, i, err);
        leads_to_volume = leads_to_volume || path_below(walker->spec->volume[i]->path, path) != NULL;
    }
    const bool exists = parent->fd >= 0 && fchdir(parent->fd) == 0 && lstat(name, &info) == 0;
    if (!exists && (!leads_to_volume || (parent->fd >= 0 && errno != ENOENT)))
        return fail_entry(walker, path, err);
    const bool is_folder = !exists || S_ISDIR(info.st_mode);
    if (is_excluded(walker, &child, is_folder))
        return ATL_OK;
    if (is_folder)
        return walk_folder(walker, &child, exists ? name : NULL, err);
    if (leads_to_volume)
        return atl_fail(err, ATL_E_STATE, NULL, "a mount point lies below '/%.200s', which is not a folder",
                        path);
    return visit_entry(walker, parent->volume, path, name, &info, err);
}

/* A folder counts as one entry, because the walk does not enter it. */
static void log_exclusions(const struct walker *walker)
{
    for (size_t i = 0; i < walker->spec->n_exclude; i++)
        if (walker->spec->exclude[i][0] != '!')
            compute_ct_control_send("log files and folders left out by the pattern '%.200s': %" PRIu64,
                                    walker->spec->exclude[i], walker->excluded_counts[i]);
    if (walker->excluded_by_files > 0)
        compute_ct_control_send("log files and folders left out by .pxarexclude files: %" PRIu64,
                                walker->excluded_by_files);
}

enum atl_code compute_ct_walk_files(const struct compute_ct_walk *walk, struct atl_error *err)
{
    ATL_FREE_AT_EXIT struct walker *walker = atl_new0(struct walker);
    struct folder root = {.path = ""};
    walker->walk = walk;
    walker->files = atl_walker_new(true);
    walker->spec = walk->spec;
    for (size_t i = 0; i < walk->spec->n_exclude; i++)
        walker->excludes =
            compute_ct_exclude_add(walker->excludes, "", walk->spec->exclude[i], &walker->arena);
    walker->excluded_counts = atl_arena_array(&walker->arena, uint64_t, walk->spec->n_exclude + 1);
    enum atl_code code = walk_volume(walker, &root, 0, err);
    if (code == ATL_OK && !walk->is_draft)
        log_exclusions(walker);
    atl_walker_free(&walker->files);
    atl_arena_done(&walker->arena);
    return code;
}
