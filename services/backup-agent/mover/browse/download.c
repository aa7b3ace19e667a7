/*
 * Sends one file as it is, and anything else as a zip or tar.zst archive. A hard link that the archive cannot
 * express becomes a copy: a second pass reads its target.
 */
#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "browse.h"
#include "io/fs.h"
#include "pure/base/array.h"

constexpr int PIECE_BYTES = 65536;
constexpr int LINKS_MAX_BYTES = 256 << 20;

struct link {
    const char *target; /* first, so that links compare like texts */
    const char *name;
};

struct download_op {
    struct backup_browse *browse;
    const struct backup_browse_download *download;
    struct atl_arena arena;
    const char *top; /* the name of the selection */
    bool is_open;
    struct atl_error stream_error;
    struct archive *archive; /* NULL: a single file */
    size_t entry_count;
    uint64_t written, size; /* of the current file */
    struct link *links;
    size_t link_count, link_capacity, links_done;
    struct atl_pxar_entry spooled; /* second pass: the target in the spool; no path: none */
};

static enum atl_code check_archive(const struct download_op *op, bool ok, struct atl_error *err)
{
    if (ok)
        return ATL_OK;
    const char *cause =
        op->stream_error.code != ATL_OK ? op->stream_error.text : archive_error_string(op->archive);
    return atl_fail(err, ATL_E_IO, NULL, "cannot write the archive: %s", cause ? cause : "unknown cause");
}

static la_ssize_t on_output(struct archive *, void *user, const void *bytes, size_t size)
{
    struct download_op *op = user;
    if (!op->is_open || op->stream_error.code != ATL_OK)
        return -1;
    return op->download->write(op->download->user, bytes, size, &op->stream_error) == ATL_OK
               ? (la_ssize_t)size
               : -1;
}

static enum atl_code open_archive(struct download_op *op, struct atl_error *err)
{
    struct archive *archive = op->archive = archive_write_new();
    atl_assert(archive);
    bool ok = op->download->tar ? archive_write_set_format_pax(archive) == ARCHIVE_OK &&
                                      archive_write_add_filter_zstd(archive) == ARCHIVE_OK
                                : archive_write_set_format_zip(archive) == ARCHIVE_OK;
    archive_write_set_bytes_per_block(archive, PIECE_BYTES);
    archive_write_set_bytes_in_last_block(archive, 1);
    return check_archive(op, ok && archive_write_open(archive, op, NULL, on_output, NULL) == ARCHIVE_OK, err);
}

static enum atl_code open_stream(struct download_op *op, bool is_file, struct atl_error *err)
{
    const struct backup_browse_download *download = op->download;
    const char *ending = download->tar ? ".tar.zst" : ".zip";
    const char *filename = atl_arena_format(&op->arena, "%s%s", backup_browse_readable(op->top, &op->arena),
                                            is_file ? "" : ending);
    enum atl_code code = download->open ? download->open(download->user, filename, err) : ATL_OK;
    op->is_open = code == ATL_OK;
    return code != ATL_OK || is_file ? code : open_archive(op, err);
}

static enum atl_code write_bytes(struct download_op *op, const void *bytes, size_t size,
                                 struct atl_error *err)
{
    op->written += size;
    if (op->archive)
        return check_archive(op, archive_write_data(op->archive, bytes, size) == (la_ssize_t)size, err);
    return op->download->write(op->download->user, bytes, size, err);
}

static enum atl_code fill_hole(struct download_op *op, uint64_t end, struct atl_error *err)
{
    static const char zeros[PIECE_BYTES];
    while (op->written < end)
        ATL_TRY(
            write_bytes(op, zeros, end - op->written < sizeof zeros ? end - op->written : sizeof zeros, err));
    return ATL_OK;
}

static enum atl_code on_content(void *user, uint64_t offset, const void *bytes, size_t size,
                                struct atl_error *err)
{
    struct download_op *op = user;
    if (offset < op->written || offset > op->size || size > op->size - offset)
        return atl_fail(err, ATL_E_INVALID, NULL, "the backup is damaged: a file has data outside its size");
    ATL_TRY(fill_hole(op, offset, err));
    return size > 0 ? write_bytes(op, bytes, size, err) : ATL_OK;
}

static struct archive_entry *make_header(const struct atl_pxar_entry *entry, const char *name)
{
    struct archive_entry *header = archive_entry_new();
    atl_assert(header);
    archive_entry_copy_pathname(header, name);
    archive_entry_set_mode(header, (mode_t)(entry->kind ? entry->kind : ATL_PXAR_FILE) << 12 | entry->mode);
    archive_entry_set_uid(header, entry->uid);
    archive_entry_set_gid(header, entry->gid);
    archive_entry_set_mtime(header, entry->mtime_s, entry->mtime_ns);
    archive_entry_set_size(header, entry->kind == ATL_PXAR_FILE ? (la_int64_t)entry->size : 0);
    archive_entry_set_rdevmajor(header, entry->major);
    archive_entry_set_rdevminor(header, entry->minor);
    if (entry->kind == ATL_PXAR_SYMLINK)
        archive_entry_copy_symlink(header, entry->link);
    if (entry->kind == ATL_PXAR_HARDLINK)
        archive_entry_copy_hardlink(header, entry->link);
    for (size_t i = 0; i < entry->xattr_count; i++)
        archive_entry_xattr_add_entry(header, entry->xattrs[i].name, entry->xattrs[i].value,
                                      entry->xattrs[i].size);
    return header;
}

/* Ends the current file, and begins an entry. Leaves out the kinds that the format cannot hold. */
static enum atl_code begin_entry(struct download_op *op, const struct atl_pxar_entry *entry, const char *name,
                                 struct atl_error *err)
{
    enum atl_code code = fill_hole(op, op->size, err);
    op->written = 0;
    op->size = entry->kind == ATL_PXAR_FILE ? entry->size : 0;
    bool is_special =
        entry->kind == ATL_PXAR_FIFO || entry->kind == ATL_PXAR_CHARACTER || entry->kind == ATL_PXAR_BLOCK;
    if (code != ATL_OK || !op->archive || entry->kind == ATL_PXAR_SOCKET ||
        (is_special && !op->download->tar))
        return code;
    struct archive_entry *header = make_header(entry, name);
    bool ok = archive_write_header(op->archive, header) >= ARCHIVE_WARN;
    archive_entry_free(header);
    return check_archive(op, ok, err);
}

/* Returns the name in the archive, or NULL for a path outside the selection. The caller frees it. */
static char *make_name(const struct download_op *op, const char *path)
{
    const char *rest = backup_browse_path_below(path, op->download->path);
    return rest ? atl_format("%s%s%s", op->top, *rest ? "/" : "", rest) : NULL;
}

static enum atl_code defer_link(struct download_op *op, const char *target, const char *name,
                                struct atl_error *err)
{
    if (op->arena.used_bytes > LINKS_MAX_BYTES)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the folder has too many hard links");
    const struct backup_browse_part *part = backup_browse_find(op->browse, op->download->path);
    if (part && !backup_browse_path_below(target, part->name))
        return atl_fail(err, ATL_E_INVALID, NULL, "the backup is damaged: a hard link leaves its disk");
    ATL_APPEND(&op->arena, op->links, op->link_count, &op->link_capacity,
               (struct link){atl_arena_strdup(&op->arena, target), atl_arena_strdup(&op->arena, name)});
    return ATL_OK;
}

static enum atl_code on_entry(void *user, const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct download_op *op = user;
    bool is_link = entry->kind == ATL_PXAR_HARDLINK, is_top = strcmp(entry->path, op->download->path) == 0;
    if (!op->is_open)
        ATL_TRY(open_stream(op, is_top && (is_link || entry->kind == ATL_PXAR_FILE), err));
    if (op->entry_count++ > 0 && !op->archive)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "the backup has several files with this name; download the folder");
    ATL_FREE_AT_EXIT char *name = make_name(op, entry->path);
    ATL_FREE_AT_EXIT char *target = is_link ? make_name(op, entry->link) : NULL;
    atl_assert(name);
    if (is_link && !(target && op->archive && op->download->tar))
        return defer_link(op, entry->link, name, err);
    struct atl_pxar_entry renamed = *entry;
    renamed.link = is_link ? target : entry->link;
    return begin_entry(op, &renamed, name, err);
}

/* --- the second pass --- */

static int compare_links(const void *a, const void *b)
{
    return strcmp(((const struct link *)a)->target, ((const struct link *)b)->target);
}

static enum atl_code copy_spool(struct download_op *op, const char *name, struct atl_error *err)
{
    ATL_TRY(begin_entry(op, &op->spooled, name, err));
    while (op->written < op->size) {
        char piece[PIECE_BYTES];
        ssize_t size = pread(op->browse->files.spool, piece, sizeof piece, (off_t)op->written);
        if (size < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read a temporary file: %s", strerror(errno));
        if (size > 0)
            ATL_TRY(on_content(op, op->written, piece, (size_t)size, err));
        else
            ATL_TRY(fill_hole(op, op->size, err));
    }
    return ATL_OK;
}

/* Writes a copy of the spooled file for each link to it. */
static enum atl_code flush_spool(struct download_op *op, struct atl_error *err)
{
    const struct link key = {op->spooled.path, NULL}, *end = op->links + op->link_count;
    const struct link *link =
        key.target ? bsearch(&key, op->links, op->link_count, sizeof key, compare_links) : NULL;
    enum atl_code code = ATL_OK;
    while (link && link > op->links && compare_links(link - 1, &key) == 0)
        link--;
    for (; link && link < end && compare_links(link, &key) == 0 && code == ATL_OK; link++) {
        code = copy_spool(op, link->name, err);
        op->links_done++;
    }
    if (ftruncate(op->browse->files.spool, 0) != 0 && code == ATL_OK)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot empty a temporary file: %s", strerror(errno));
    return code;
}

static enum atl_code on_target(void *user, const struct atl_pxar_entry *entry, struct atl_error *err)
{
    struct download_op *op = user;
    enum atl_code code = flush_spool(op, err);
    op->spooled = *entry;
    op->spooled.path = entry->kind == ATL_PXAR_HARDLINK ? NULL : atl_arena_strdup(&op->arena, entry->path);
    op->spooled.link = entry->link ? atl_arena_strdup(&op->arena, entry->link) : NULL;
    op->spooled.xattr_count = 0;
    return code;
}

static enum atl_code on_target_content(void *user, uint64_t offset, const void *bytes, size_t size,
                                       struct atl_error *err)
{
    int spool = ((const struct download_op *)user)->browse->files.spool;
    if (lseek(spool, (off_t)offset, SEEK_SET) < 0 || !atl_write_all(spool, bytes, size))
        return atl_fail(err, ATL_E_IO, NULL, "cannot write a temporary file: %s", strerror(errno));
    return ATL_OK;
}

static enum atl_code copy_links(struct download_op *op, struct atl_error *err)
{
    const struct backup_browse_sink sink = {on_target, on_target_content, op};
    const char **targets = atl_arena_array(&op->arena, const char *, op->link_count);
    size_t count = 0;
    qsort(op->links, op->link_count, sizeof *op->links, compare_links);
    for (size_t i = 0; i < op->link_count; i++)
        if (i == 0 || compare_links(&op->links[i - 1], &op->links[i]) != 0)
            targets[count++] = op->links[i].target;
    ATL_TRY(op->download->tree->walk(op->browse, targets, count, &sink, err));
    ATL_TRY(flush_spool(op, err));
    if (op->links_done != op->link_count)
        return atl_fail(err, ATL_E_INVALID, NULL, "the backup is damaged: a hard link has no unique target");
    return ATL_OK;
}

static enum atl_code send_selection(struct download_op *op, struct atl_error *err)
{
    const struct backup_browse_sink sink = {on_entry, on_content, op};
    enum atl_code code = op->download->tree->walk(op->browse, &op->download->path, 1, &sink, err);
    if (code == ATL_OK && !op->is_open)
        return ATL_E_ABSENT;
    if (code == ATL_OK && op->link_count > 0)
        code = copy_links(op, err);
    if (code == ATL_OK)
        code = fill_hole(op, op->size, err);
    if (code == ATL_OK && op->archive)
        code = check_archive(op, archive_write_close(op->archive) == ARCHIVE_OK, err);
    pthread_mutex_lock(&op->browse->lock);
    if (code == ATL_OK) /* the VM may have hidden a failed read */
        code = op->browse->read_error.code;
    pthread_mutex_unlock(&op->browse->lock);
    return code;
}

enum atl_code backup_browse_download(struct backup_browse *browse,
                                     const struct backup_browse_download *download, struct atl_error *err)
{
    struct download_op op = {.browse = browse, .download = download};
    op.top = *download->path ? atl_pxar_path_name(download->path) : "root";
    enum atl_code code = send_selection(&op, err);
    op.is_open = false; /* first, so that a broken archive gets no valid end */
    archive_write_free(op.archive);
    atl_arena_done(&op.arena);
    return code;
}
