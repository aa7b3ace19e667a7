/* Task "pveexport": packs the configuration into an archive. */
#include <archive.h>
#include <archive_entry.h>

#include "core/import/files.h"
#include "io/fs.h"
#include "pve/worker.h"

static la_ssize_t add_block(struct archive *, void *user, const void *bytes, size_t size)
{
    atl_buf_add(user, bytes, size);
    return (la_ssize_t)size;
}

static bool add_member(struct archive *archive, const struct importer_source_file *file)
{
    struct archive_entry *entry = archive_entry_new();
    atl_assert(entry != NULL);
    archive_entry_set_pathname(entry, file->path);
    archive_entry_set_mode(entry, AE_IFREG | 0600);
    archive_entry_set_mtime(entry, atl_clock_wall_seconds(), 0);
    archive_entry_set_size(entry, (la_int64_t)file->size);

    const bool is_added = archive_write_header(archive, entry) == ARCHIVE_OK &&
                          archive_write_data(archive, file->bytes, file->size) == (la_ssize_t)file->size;
    archive_entry_free(entry);
    return is_added;
}

static enum atl_code pack_files(const struct atl_map *files, struct atl_buf *out, struct atl_error *err)
{
    struct archive *archive = archive_write_new();
    atl_assert(archive != NULL);
    bool is_good = archive_write_set_format_gnutar(archive) == ARCHIVE_OK &&
                   archive_write_add_filter_gzip(archive) == ARCHIVE_OK &&
                   archive_write_set_bytes_in_last_block(archive, 1) == ARCHIVE_OK &&
                   archive_write_open(archive, out, NULL, add_block, NULL) == ARCHIVE_OK;
    for (size_t i = 0; i < files->count && is_good; i++)
        is_good = add_member(archive, files->items[i].value);

    const enum atl_code code =
        is_good && archive_write_close(archive) == ARCHIVE_OK
            ? ATL_OK
            : atl_fail(err, ATL_E_IO, NULL, "cannot pack the files: %s", archive_error_string(archive));
    (void)archive_write_free(archive);
    return code;
}

enum atl_code importer_worker_export(struct importer_worker *worker, struct atl_error *err)
{
    struct importer_source files = {.arena = &worker->arena};
    struct atl_list warnings = {0};
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(importer_worker_load_tree(worker, err));

    /* This changes only the worker's copy of the tree. */
    ATL_TRY(importer_release(&worker->tree, &worker->changes, err));
    ATL_TRY(importer_export_files(&worker->tree, &files, &warnings, err));
    for (size_t i = 0; i < warnings.count; i++)
        atl_task_warn(worker->task, "%s", warnings.items[i]);
    ATL_TRY(pack_files(&files.files, &bytes, err));
    ATL_TRY(atl_fs_replace(atl_arena_format(&worker->arena, "%s/" CONFIG_IMPORT_EXPORT, worker->work->folder),
                           bytes.data, bytes.length, NULL, err));
    atl_task_log(worker->task, "files exported: %zu; they hold passwords and keys", files.files.count);
    return ATL_OK;
}
