/* The files of a tar archive. The first listing reads the whole archive, and so does each download. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/tar_reader.h"
#include "browse.h"
#include "pure/base/array.h"

constexpr int INDEX_MAX_BYTES = 1 << 30;

struct member {
    const char *path;
    size_t order;
    enum atl_pxar_kind kind;
    uint64_t size;
    int64_t mtime_s;
};

struct backup_browse_tar_index {
    struct atl_arena arena;
    struct member *members; /* sorted: the content of a folder follows it directly */
    size_t count, capacity;
};

static bool is_selected(const char *path, const char *const *paths, size_t count)
{
    if (count <= 1)
        return count == 0 || backup_browse_path_below(path, paths[0]);
    return bsearch(&path, paths, count, sizeof *paths, atl_compare_texts) != NULL;
}

static enum atl_code send_content(struct atl_tar_reader *reader, const struct backup_browse_sink *sink,
                                  struct atl_error *err)
{
    struct atl_tar_block block = {0};
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_read(reader, &block, err)) == ATL_OK && block.bytes)
        code = sink->write(sink->user, block.offset, block.bytes, block.size, err);
    return code;
}

enum atl_code backup_browse_tar_walk(int fd, const char *const *paths, size_t count,
                                     const struct backup_browse_sink *sink, struct atl_error *err)
{
    bool is_file = lseek(fd, 0, SEEK_SET) == 0;
    ATL_TAR_READER_AT_EXIT struct atl_tar_reader *reader =
        atl_tar_reader_new(fd, &(struct atl_tar_options){.may_be_compressed = is_file});
    const struct atl_pxar_entry *entry = NULL;
    enum atl_code code = ATL_OK;
    while (code == ATL_OK && (code = atl_tar_next(reader, &entry, err)) == ATL_OK && entry) {
        if (!is_selected(entry->path, paths, count))
            continue;
        code = sink->add(sink->user, entry, err);
        if (code == ATL_OK && sink->write && entry->kind == ATL_PXAR_FILE)
            code = send_content(reader, sink, err);
    }
    return code;
}

static enum atl_code add_member(void *user, const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct backup_browse_tar_index *index = user;
    if (index->arena.used_bytes > INDEX_MAX_BYTES)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the archive has too many files to list");
    index->members =
        atl_arena_grow(&index->arena, index->members, index->count, &index->capacity, sizeof *index->members);
    index->members[index->count] = (struct member){atl_arena_strdup(&index->arena, entry->path), index->count,
                                                   entry->kind, entry->size, entry->mtime_s};
    index->count++;
    return ATL_OK;
}

/* The slash sorts before all other bytes. Of equal paths, the last in the archive comes first. */
static int compare_members(const void *a, const void *b)
{
    const struct member *left = a, *right = b;
    const unsigned char *x = (const unsigned char *)left->path, *y = (const unsigned char *)right->path;
    while (*x && *x == *y) {
        x++;
        y++;
    }
    if (*x == *y)
        return left->order > right->order ? -1 : left->order < right->order;
    return (*x == '/' ? 1 : 2 * *x) - (*y == '/' ? 1 : 2 * *y);
}

static enum atl_code load_index(struct backup_browse *browse, struct atl_error *err)
{
    struct backup_browse_tar_index *index = browse->tar_index = atl_new0(struct backup_browse_tar_index);
    struct backup_browse_sink sink = {.add = add_member, .user = index};
    enum atl_code code = backup_browse_tar_walk(browse->files.archive, NULL, 0, &sink, err);
    if (index->count > 0)
        qsort(index->members, index->count, sizeof *index->members, compare_members);
    browse->is_spent = code != ATL_OK;
    return code;
}

static enum atl_code list_folder(struct backup_browse *browse, struct backup_browse_listing *listing,
                                 struct atl_error *err)
{
    if (!browse->tar_index)
        ATL_TRY(load_index(browse, err));
    const struct backup_browse_tar_index *index = browse->tar_index;
    const char *last = NULL;
    bool exists = *listing->folder == '\0';
    for (size_t i = 0; i < index->count; i++) {
        const struct member *member = &index->members[i];
        const char *rest = backup_browse_path_below(member->path, listing->folder);
        exists |= rest && (*rest || member->kind == ATL_PXAR_FOLDER);
        if (!rest || !*rest || (last && backup_browse_path_below(rest, last)))
            continue;
        struct atl_pxar_entry entry = {
            .kind = member->kind, .size = member->size, .mtime_s = member->mtime_s};
        if (strchr(rest, '/')) /* the archive has no entry for this folder */
            entry = (struct atl_pxar_entry){.kind = ATL_PXAR_FOLDER};
        last = atl_arena_strndup(listing->arena, rest, strcspn(rest, "/"));
        ATL_TRY(backup_browse_listing_add(listing, last, &entry, err));
    }
    return !exists ? ATL_E_ABSENT : ATL_OK;
}

static enum atl_code walk_paths(struct backup_browse *browse, const char *const *paths, size_t count,
                                const struct backup_browse_sink *sink, struct atl_error *err)
{
    return backup_browse_tar_walk(browse->files.archive, paths, count, sink, err);
}

const struct backup_browse_tree backup_browse_tar_tree = {list_folder, walk_paths};
