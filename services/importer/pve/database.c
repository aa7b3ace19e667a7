/* Reads config.db. Its table `tree` has a row for each file and folder, with the inode of the parent. */
#include <dirent.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include "io/fs.h"
#include "pve/readers.h"

constexpr int STEPS_MAX = 200000000;
constexpr int WRITE_VERSION = 18;
constexpr int WAL_VERSION = 2;

/*
 * Lists each file with its path. The root folder has the inode 0, which the row __version__ also has. A row
 * that cannot be reached from the root gets no path.
 */
static const char query[] =
    "WITH RECURSIVE folder(inode, path) AS (VALUES (0, '') UNION ALL"
    " SELECT tree.inode, path || name || '/' FROM tree JOIN folder ON parent = folder.inode"
    " WHERE type = ?1 AND tree.inode != 0 AND length(path) < 1024 LIMIT ?2)"
    " SELECT path || name, data, name FROM tree LEFT JOIN folder ON parent = folder.inode"
    " WHERE type != ?1 AND tree.inode != 0";

static int interrupt_query(void *)
{
    return 1;
}

static enum atl_code add_row(sqlite3_stmt *row, struct importer_source *source, struct atl_error *err)
{
    const char *path = (const char *)sqlite3_column_text(row, 0);
    const void *bytes = sqlite3_column_blob(row, 1);
    const char *name = (const char *)sqlite3_column_text(row, 2);
    if (path == NULL)
        return atl_fail(err, ATL_E_INVALID, "source", "config.db is damaged: the file '%s' is in no folder",
                        name ?: "");
    if (atl_map_get(&source->files, path) != NULL)
        return atl_fail(err, ATL_E_INVALID, "source", "config.db is damaged: it has the file '%s' twice",
                        path);
    return importer_source_add(source, path, bytes ?: "",
                               bytes != NULL ? (size_t)sqlite3_column_bytes(row, 1) : 0, err);
}

static enum atl_code read_rows(const char *path, struct importer_source *source, struct atl_error *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL;
    enum atl_code code = ATL_OK;
    int result = sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL);
    if (result == SQLITE_OK) {
        (void)sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_VIEW, 0, NULL);
        (void)sqlite3_db_config(db, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, NULL);
        (void)sqlite3_limit(db, SQLITE_LIMIT_LENGTH, CONFIG_SOURCE_BYTES_MAX);
        sqlite3_progress_handler(db, STEPS_MAX, interrupt_query, NULL);
        result = sqlite3_prepare_v2(db, query, -1, &rows, NULL);
    }

    if (result == SQLITE_OK) {
        (void)sqlite3_bind_int(rows, 1, DT_DIR);
        (void)sqlite3_bind_int(rows, 2, IMPORTER_SOURCE_FILES_MAX);
        while (code == ATL_OK && (result = sqlite3_step(rows)) == SQLITE_ROW)
            code = add_row(rows, source, err);
    }

    if (code == ATL_OK && result != SQLITE_DONE)
        code = atl_fail(err, ATL_E_INVALID, "source", "cannot read the database as a config.db: %s",
                        sqlite3_errmsg(db));
    (void)sqlite3_finalize(rows);
    (void)sqlite3_close(db);
    return code;
}

static void remove_copy(const char *path, struct atl_arena *arena)
{
    static const char *const endings[] = {"", "-wal", "-shm"};
    for (size_t i = 0; i < ATL_COUNT(endings); i++)
        (void)unlink(atl_arena_format(arena, "%s%s", path, endings[i])); /* it may not exist */
}

enum atl_code importer_source_read_database(const struct importer_source_file *database,
                                            const struct importer_source_file *log, const char *folder,
                                            struct importer_source *source, struct atl_error *err)
{
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL};
    const char *path = atl_arena_format(source->arena, "%s/config.db", folder);
    remove_copy(path, source->arena);
    enum atl_code code = atl_fs_write(path, database->bytes, database->size, &options, err);
    if (code == ATL_OK && log != NULL)
        code = atl_fs_write(atl_arena_format(source->arena, "%s-wal", path), log->bytes, log->size, &options,
                            err);
    if (code == ATL_OK)
        code = read_rows(path, source, err);
    remove_copy(path, source->arena);
    source->may_be_stale =
        log == NULL && database->size > WRITE_VERSION && database->bytes[WRITE_VERSION] == WAL_VERSION;
    return code;
}
