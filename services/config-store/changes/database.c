/* Stores the entries by id and by object, and keeps them within their bound. */
#include "changes/database.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/changes/blank.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/big_endian.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"

constexpr int ID_SIZE = 20;
constexpr int ROW_OVERHEAD = 128;
constexpr int PAGE_ROWS = 256;
constexpr int PAGE_BYTES = 512 << 10;

enum record_statement {
    START_WRITE,
    END_WRITE,
    ADD_ROW,
    FIND_ROW,
    REPLACE_ROW,
    FIND_OLDEST,
    REMOVE_ROW,
    REMOVE_NEWER,
    COUNT_BYTES,
    PUT_STATE,
    GET_STATE,
    READ_NEWEST,
    READ_OLDEST,
    READ_OBJECT_NEWEST,
    READ_OBJECT_OLDEST,
    RECORD_STATEMENTS,
};

/* An entry is former if a later entry creates or deletes its object, or if it deletes the object itself. */
#define READ_ROWS                                                                                            \
    "SELECT id, stored, edge = 2 OR EXISTS(SELECT 1 FROM change later INDEXED BY edges"                      \
    " WHERE later.edge > 0 AND later.object = change.object AND later.id > change.id)"                       \
    " FROM change WHERE id > ?1 AND id < ?2 "

static const char *const record_texts[RECORD_STATEMENTS] = {
    [START_WRITE] = "BEGIN IMMEDIATE",
    [END_WRITE] = "COMMIT",
    [ADD_ROW] = "INSERT OR IGNORE INTO change(id, object, edge, stored) VALUES(?1, ?2, ?3, ?4)",
    [FIND_ROW] = "SELECT stored FROM change WHERE id = ?1",
    [REPLACE_ROW] = "UPDATE change SET stored = ?2 WHERE id = ?1",
    [FIND_OLDEST] = "SELECT id, length(stored) FROM change ORDER BY id LIMIT 1",
    [REMOVE_ROW] = "DELETE FROM change WHERE id = ?1",
    [REMOVE_NEWER] = "DELETE FROM change WHERE id > ?1",
    [COUNT_BYTES] = "SELECT total(length(stored) + ?1) FROM change",
    [PUT_STATE] = "UPDATE state SET bytes = ?1, message = ?2",
    [GET_STATE] = "SELECT bytes, message FROM state",
    [READ_NEWEST] = (READ_ROWS "ORDER BY id DESC"),
    [READ_OLDEST] = (READ_ROWS "ORDER BY id"),
    [READ_OBJECT_NEWEST] = (READ_ROWS "AND object = ?3 ORDER BY id DESC"),
    [READ_OBJECT_OLDEST] = (READ_ROWS "AND object = ?3 ORDER BY id"),
};

static const char record_schema[] =
    "PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL; PRAGMA "
    "secure_delete=ON;"
    "PRAGMA trusted_schema=OFF; PRAGMA cache_size=-96; PRAGMA journal_size_limit=4194304; BEGIN;"
    "CREATE TABLE IF NOT EXISTS change(id BLOB UNIQUE, object TEXT, edge INTEGER, stored BLOB);"
    "CREATE INDEX IF NOT EXISTS objects ON change(object, id);"
    "CREATE INDEX IF NOT EXISTS edges ON change(object, id) WHERE edge > 0;"
    "CREATE TABLE IF NOT EXISTS state(one INTEGER PRIMARY KEY, bytes INTEGER, message BLOB);"
    "INSERT OR IGNORE INTO state(one, bytes) VALUES(1, 0); COMMIT";

struct config_record {
    char *path;
    uint64_t bytes_max;
    sqlite3 *db; /* NULL: closed */
    sqlite3_stmt *statements[RECORD_STATEMENTS];
};

/* Closing also ends an open transaction. */
static void close_record(struct config_record *record)
{
    for (size_t i = 0; i < RECORD_STATEMENTS; i++)
        (void)sqlite3_finalize(ATL_STEAL(record->statements[i])); /* repeats an old error at most */
    (void)sqlite3_close(ATL_STEAL(record->db));                   /* cannot be busy without statements */
}

static enum atl_code fail_record(struct config_record *record, struct atl_error *err)
{
    const int cause = sqlite3_errcode(record->db);
    (void)atl_fail(err, ATL_E_IO, NULL, "the record of changes in %s failed: %s", record->path,
                   sqlite3_errmsg(record->db));
    close_record(record);
    if (cause == SQLITE_CORRUPT || cause == SQLITE_NOTADB) {
        char *log ATL_FREE_AT_EXIT = atl_format("%s-wal", record->path);
        (void)unlink(log); /* if these fail, the next use fails too */
        (void)unlink(record->path);
    }
    return ATL_E_IO;
}

/* SQLite gives the log the mode of the file. */
static enum atl_code open_record(struct config_record *record, struct atl_error *err)
{
    if (record->db != NULL)
        return ATL_OK;
    ATL_TRY(
        atl_fs_write(record->path, "", 0, &(const struct atl_fs_write_options){.open_flags = O_CREAT}, err));
    if (sqlite3_open_v2(record->path, &record->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL) !=
            SQLITE_OK ||
        sqlite3_exec(record->db, record_schema, NULL, NULL, NULL) != SQLITE_OK)
        return fail_record(record, err);
    for (size_t i = 0; i < RECORD_STATEMENTS; i++)
        if (sqlite3_prepare_v3(record->db, record_texts[i], -1, SQLITE_PREPARE_PERSISTENT,
                               &record->statements[i], NULL) != SQLITE_OK)
            return fail_record(record, err);
    return ATL_OK;
}

struct config_record *config_record_new(const char *path, uint64_t bytes_max)
{
    struct config_record *record = atl_new0(struct config_record);
    record->path = atl_strdup(path);
    record->bytes_max = bytes_max;
    return record;
}

void config_record_free(struct config_record **pointer)
{
    struct config_record *record = ATL_STEAL(*pointer);
    if (record == NULL)
        return;
    close_record(record);
    free(record->path);
    free(record);
}

/* --- values; a bind fails only for a wrong index --- */

static void bind_id(sqlite3_stmt *statement, int index, struct config_change_id id)
{
    uint8_t key[ID_SIZE];
    atl_big_endian_put(key, 8, id.revision.epoch);
    atl_big_endian_put(key + 8, 8, id.revision.number);
    atl_big_endian_put(key + 16, 4, id.index);
    (void)sqlite3_bind_blob(statement, index, key, sizeof key, SQLITE_TRANSIENT);
}

static struct config_change_id id_in(sqlite3_stmt *statement)
{
    const uint8_t *key = sqlite3_column_blob(statement, 0);
    if (sqlite3_column_bytes(statement, 0) != ID_SIZE)
        return (struct config_change_id){0};
    return (struct config_change_id){{atl_big_endian_get(key, 8), atl_big_endian_get(key + 8, 8)},
                                     (uint32_t)atl_big_endian_get(key + 16, 4)};
}

static ProtobufCBinaryData bytes_in(sqlite3_stmt *statement, int column, struct atl_arena *arena)
{
    const void *bytes = sqlite3_column_blob(statement, column);
    const size_t size = (size_t)sqlite3_column_bytes(statement, column);
    return (ProtobufCBinaryData){.len = size, .data = atl_arena_copy(arena, bytes ?: "", size)};
}

static bool run_statement(sqlite3_stmt *statement)
{
    return sqlite3_step(statement) == SQLITE_DONE && sqlite3_reset(statement) == SQLITE_OK;
}

static bool read_number(sqlite3_stmt *statement, int64_t *ret_number)
{
    if (sqlite3_step(statement) != SQLITE_ROW)
        return false;
    *ret_number = sqlite3_column_int64(statement, 0);
    return sqlite3_reset(statement) == SQLITE_OK;
}

/* --- writing --- */

static bool drop_newer(const struct config_record *record, struct atl_revision revision, int64_t *bytes)
{
    bind_id(record->statements[REMOVE_NEWER], 1, (struct config_change_id){revision, CONFIG_CHANGE_GAP});
    (void)sqlite3_bind_int(record->statements[COUNT_BYTES], 1, ROW_OVERHEAD);
    return run_statement(record->statements[REMOVE_NEWER]) &&
           read_number(record->statements[COUNT_BYTES], bytes);
}

static bool add_rows(const struct config_record *record, const struct config_record_rows *rows,
                     int64_t *bytes)
{
    sqlite3_stmt *add = record->statements[ADD_ROW];
    for (size_t i = 0; i < rows->count; i++) {
        const struct config_record_row *row = &rows->items[i];
        bind_id(add, 1, row->id);
        (void)sqlite3_bind_text(add, 2, row->object, -1, SQLITE_STATIC);
        (void)sqlite3_bind_int(add, 3, (int)row->edge);
        (void)sqlite3_bind_blob64(add, 4, row->stored.data, row->stored.len, SQLITE_STATIC);
        if (!run_statement(add))
            return false;
        *bytes += sqlite3_changes(record->db) * (ROW_OVERHEAD + (int64_t)row->stored.len);
    }
    return true;
}

static bool blank_row(const struct config_record *record, const char *id_text, int64_t *bytes)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    sqlite3_stmt *find = record->statements[FIND_ROW];
    sqlite3_stmt *replace = record->statements[REPLACE_ROW];
    struct config_change_id id;
    if (!config_change_id_from_text(id_text, &id))
        return true;
    bind_id(find, 1, id);
    if (sqlite3_step(find) != SQLITE_ROW)
        return sqlite3_reset(find) == SQLITE_OK;

    const ProtobufCBinaryData old = bytes_in(find, 0, &arena);
    Atoll__Changes__V1__Stored *stored =
        (void *)atl_unpack(&atl_msg_changes_v1_Stored, old.data, old.len, &arena);
    if (sqlite3_reset(find) != SQLITE_OK)
        return false;
    if (stored == NULL || stored->entry->blanked)
        return true;

    config_change_blank(stored->entry);
    const ProtobufCBinaryData new = atl_pack(&stored->base, &arena);
    *bytes += (int64_t)new.len - (int64_t)old.len;
    bind_id(replace, 1, id);
    (void)sqlite3_bind_blob64(replace, 2, new.data, new.len, SQLITE_TRANSIENT);
    return run_statement(replace);
}

static bool blank_rows(const struct config_record *record, const struct atl_list *ids, int64_t *bytes)
{
    for (size_t i = 0; i < ids->count; i++)
        if (!blank_row(record, ids->items[i], bytes))
            return false;
    return true;
}

/* The log still has the pages with the old values. */
static bool empty_log(const struct config_record *record)
{
    return sqlite3_wal_checkpoint_v2(record->db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL) == SQLITE_OK;
}

static bool trim_rows(const struct config_record *record, struct config_record_write *write, int64_t *bytes)
{
    sqlite3_stmt *oldest = record->statements[FIND_OLDEST];
    sqlite3_stmt *remove = record->statements[REMOVE_ROW];
    while (*bytes > (int64_t)record->bytes_max) {
        if (sqlite3_step(oldest) != SQLITE_ROW) {
            *bytes = 0;
            return sqlite3_reset(oldest) == SQLITE_OK;
        }
        write->trimmed = id_in(oldest).revision;
        *bytes -= ROW_OVERHEAD + sqlite3_column_int64(oldest, 1);
        (void)sqlite3_bind_value(remove, 1, sqlite3_column_value(oldest, 0));
        if (sqlite3_reset(oldest) != SQLITE_OK || !run_statement(remove))
            return false;
    }
    return true;
}

enum atl_code config_record_write(struct config_record *record, struct config_record_write *write,
                                  struct atl_error *err)
{
    int64_t bytes = 0;
    ATL_TRY(open_record(record, err));
    sqlite3_stmt *const *statements = record->statements;
    if (!run_statement(statements[START_WRITE]) || !read_number(statements[GET_STATE], &bytes) ||
        (write->drop_after != NULL && !drop_newer(record, *write->drop_after, &bytes)) ||
        !add_rows(record, &write->rows, &bytes) || !blank_rows(record, &write->blanked, &bytes) ||
        !trim_rows(record, write, &bytes))
        return fail_record(record, err);

    (void)sqlite3_bind_int64(statements[PUT_STATE], 1, bytes);
    (void)sqlite3_bind_blob64(statements[PUT_STATE], 2, write->state.data, write->state.len, SQLITE_STATIC);
    return run_statement(statements[PUT_STATE]) && run_statement(statements[END_WRITE]) &&
                   (write->blanked.count == 0 || empty_log(record))
               ? ATL_OK
               : fail_record(record, err);
}

/* --- reading --- */

enum atl_code config_record_read_state(struct config_record *record, struct atl_arena *arena,
                                       ProtobufCBinaryData *ret_state, struct atl_error *err)
{
    ATL_TRY(open_record(record, err));
    sqlite3_stmt *get = record->statements[GET_STATE];
    if (sqlite3_step(get) != SQLITE_ROW)
        return fail_record(record, err);
    *ret_state = bytes_in(get, 1, arena);
    return sqlite3_reset(get) == SQLITE_OK ? ATL_OK : fail_record(record, err);
}

enum atl_code config_record_read(struct config_record *record, const struct config_record_query *query,
                                 struct atl_arena *arena, struct config_record_rows *ret_rows,
                                 struct atl_error *err)
{
    struct config_record_rows rows = {0};
    ATL_TRY(open_record(record, err));
    sqlite3_stmt *read =
        record
            ->statements[(query->object != NULL ? READ_OBJECT_NEWEST : READ_NEWEST) + query->is_oldest_first];
    bind_id(read, 1, query->after);
    bind_id(read, 2, query->before);
    if (query->object != NULL)
        (void)sqlite3_bind_text(read, 3, query->object, -1, SQLITE_STATIC);

    for (size_t bytes = 0;
         rows.count < PAGE_ROWS && bytes < PAGE_BYTES && sqlite3_step(read) == SQLITE_ROW;) {
        ATL_PUSH(arena, &rows,
                 (struct config_record_row){.id = id_in(read),
                                            .stored = bytes_in(read, 1, arena),
                                            .is_former = sqlite3_column_int(read, 2) != 0});
        bytes += rows.items[rows.count - 1].stored.len;
    }
    if (sqlite3_reset(read) != SQLITE_OK)
        return fail_record(record, err);
    *ret_rows = rows;
    return ATL_OK;
}
