/* Reads the members of an archive into memory. It creates no file with a name from the archive. */
#include <archive.h>
#include <archive_entry.h>

#include "pure/base/buf.h"
#include "pure/base/text.h"
#include "pve/readers.h"

constexpr int BLOCK_BYTES = 64 << 10;
constexpr int HEADERS_MAX = 2 * IMPORTER_SOURCE_FILES_MAX;

static enum atl_code fail_archive(struct archive *archive, struct atl_error *err)
{
    const char *reason = archive_error_string(archive);
    return atl_fail(err, ATL_E_INVALID, "source", "cannot read the archive: %s", reason ?: "it is damaged");
}

static enum atl_code read_member(struct archive *archive, struct archive_entry *entry,
                                 struct importer_source *source, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    const char *path = archive_entry_pathname(entry) != NULL ? archive_entry_pathname(entry) : "?";
    const char *link = archive_entry_hardlink(entry);
    if (archive_entry_filetype(entry) == AE_IFDIR)
        return ATL_OK;

    const struct importer_source_file *twin =
        link != NULL ? atl_map_get(&source->files, importer_source_plain_path(link)) : NULL;
    if (twin != NULL)
        return importer_source_add(source, path, twin->bytes, twin->size, err);
    if (link != NULL || archive_entry_filetype(entry) != AE_IFREG)
        return importer_source_add(source, path, NULL, 0, err);

    la_ssize_t size = 0;
    while ((size = archive_read_data(archive, atl_buf_reserve(&bytes, BLOCK_BYTES), BLOCK_BYTES)) > 0 &&
           source->bytes + bytes.length <= CONFIG_SOURCE_BYTES_MAX)
        bytes.length += (size_t)size;
    return size < 0 ? fail_archive(archive, err)
                    : importer_source_add(source, path, bytes.data, bytes.length, err);
}

static enum atl_code read_members(struct archive *archive, struct importer_source *source,
                                  struct atl_error *err)
{
    for (size_t count = 0; count < HEADERS_MAX; count++) {
        struct archive_entry *entry = NULL;
        const int result = archive_read_next_header(archive, &entry);
        if (result == ARCHIVE_EOF)
            return ATL_OK;
        /* A name that the locale cannot show is only a warning. */
        if (result == ARCHIVE_OK || result == ARCHIVE_WARN)
            ATL_TRY(read_member(archive, entry, source, err));
        else
            ATL_TRY(fail_archive(archive, err));
    }
    return atl_fail(err, ATL_E_LIMIT, "source", "the archive has more than %d members", HEADERS_MAX);
}

static enum atl_code read_archive(const void *bytes, size_t size, struct importer_source *source,
                                  struct atl_error *err)
{
    struct archive *archive = archive_read_new();
    atl_assert(archive != NULL);
    (void)archive_read_support_filter_gzip(archive);
    (void)archive_read_support_filter_bzip2(archive);
    (void)archive_read_support_filter_xz(archive);
    (void)archive_read_support_filter_zstd(archive);
    (void)archive_read_support_format_tar(archive);
    (void)archive_read_support_format_zip(archive);
    (void)archive_read_support_format_raw(archive);

    const enum atl_code code = archive_read_open_memory(archive, bytes, size) == ARCHIVE_OK
                                   ? read_members(archive, source, err)
                                   : fail_archive(archive, err);
    (void)archive_read_free(archive);
    return code;
}

/* Finds an SQLite database among the files, and prefers the name config.db. Returns NULL if there is none. */
static const struct importer_source_file *find_database(const struct importer_source *source)
{
    const struct importer_source_file *found = NULL;
    for (size_t i = 0; i < source->files.count; i++) {
        const struct importer_source_file *file = source->files.items[i].value;
        if (atl_text_is(file->bytes, "SQLite format 3") &&
            (found == NULL || atl_text_ends(file->path, "config.db")))
            found = file;
    }
    return found;
}

enum atl_code importer_source_unpack(const void *bytes, size_t size, const char *folder,
                                     struct importer_source *source, struct atl_error *err)
{
    enum atl_code code = read_archive(bytes, size, source, err);
    if (code == ATL_OK)
        code = importer_source_find_top(source, err);

    const struct importer_source_file *database = code == ATL_E_ABSENT ? find_database(source) : NULL;
    if (database == NULL)
        return code;

    const struct importer_source_file *log =
        atl_map_get(&source->files, atl_arena_format(source->arena, "%s-wal", database->path));
    *source = (struct importer_source){.arena = source->arena};
    code = importer_source_read_database(database, log != NULL && log->bytes != NULL ? log : NULL, folder,
                                         source, err);
    return code == ATL_OK ? importer_source_find_top(source, err) : code;
}
