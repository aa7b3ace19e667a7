/*
 * The backend of a standalone node: one SQLite file with the tree, its revision and the request ids.
 *
 * With a write-ahead log and synchronous=FULL, a commit costs one sync of the log. The exclusive lock is held
 * all the time, which keeps out a second config-store and avoids shared memory.
 *
 * A commit logs every page that it touches, so the tables are designed to touch few. A file of up to 4 KiB
 * fits one page (this needs rowids; without them, 1 KiB already overflows). Requests are appended at one end
 * of their table and deleted at the other. The newest request also records the revision; only commits without
 * a request write the revision row.
 */
#include <fcntl.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tree/drivers/backend.h"

enum statement {
    BEGIN,
    COMMIT,
    ROLLBACK,
    PUT,
    REMOVE,
    RECORD,
    FORGET,
    REVISION,
    EPOCH,
    STATEMENTS,
};

static const char *const texts[STATEMENTS] = {
    [BEGIN] = "BEGIN IMMEDIATE",
    [COMMIT] = "COMMIT",
    [ROLLBACK] = "ROLLBACK",
    [PUT] = ("INSERT INTO tree(path, number, bytes) VALUES(?1, ?2, ?3)"
             " ON CONFLICT(path) DO UPDATE SET number = excluded.number, bytes = excluded.bytes"),
    [REMOVE] = "DELETE FROM tree WHERE path = ?1",
    [RECORD] = "INSERT OR REPLACE INTO done(id, number, at) VALUES(?1, ?2, ?3)",
    [FORGET] = "DELETE FROM done WHERE number <= ?1",
    [REVISION] = "UPDATE revision SET number = ?1",
    [EPOCH] = "UPDATE revision SET epoch = ?1",
};

/*
 * The exclusive mode must be set before the first access to the log, so that SQLite needs no shared memory.
 */
static const char *const schema[] = {
    "PRAGMA locking_mode=EXCLUSIVE",
    "PRAGMA journal_mode=WAL",
    "PRAGMA synchronous=FULL",
    "PRAGMA trusted_schema=OFF",
    "CREATE TABLE IF NOT EXISTS tree(path TEXT PRIMARY KEY, number INTEGER, bytes BLOB)",
    "CREATE TABLE IF NOT EXISTS done(number INTEGER PRIMARY KEY, at INTEGER, id BLOB)",
    "CREATE TABLE IF NOT EXISTS revision(one INTEGER PRIMARY KEY, epoch INTEGER, number INTEGER)",
    "INSERT OR IGNORE INTO revision(one, epoch, number) VALUES(1, 1, 0)",
};

struct backend {
    sqlite3 *db;
    sqlite3_stmt *statements[STATEMENTS];
};

static enum atl_code fail_sqlite(const struct backend *backend, const char *doing, struct atl_error *err)
{
    int rc = sqlite3_errcode(backend->db);
    enum atl_code code = rc == SQLITE_FULL || rc == SQLITE_BUSY ? ATL_E_LIMIT : ATL_E_IO;
    return atl_fail(err, code, NULL, "the tree's database failed while %s: %s", doing,
                    sqlite3_errmsg(backend->db));
}

static void backend_close(void *self)
{
    struct backend *backend = self;
    for (size_t i = 0; i < STATEMENTS; i++)
        (void)sqlite3_finalize(backend->statements[i]); /* repeats an old error at most */
    (void)sqlite3_close(backend->db);                   /* cannot be busy without statements */
    free(backend);
}

static bool execute_sql(struct backend *backend, const char *text)
{
    return sqlite3_exec(backend->db, text, NULL, NULL, NULL) == SQLITE_OK;
}

static enum atl_code prepare_database(struct backend *backend, const struct config_backend_options *options,
                                      struct atl_error *err)
{
    for (size_t i = 0; i < ATL_COUNT(schema); i++)
        if (!execute_sql(backend, schema[i]))
            return fail_sqlite(backend, "opening", err);
    if (options->relaxed && !execute_sql(backend, "PRAGMA synchronous=NORMAL"))
        return fail_sqlite(backend, "opening", err);
    if (options->unsafe && !execute_sql(backend, "PRAGMA synchronous=OFF"))
        return fail_sqlite(backend, "opening", err);
    for (size_t i = 0; i < STATEMENTS; i++)
        if (sqlite3_prepare_v3(backend->db, texts[i], -1, SQLITE_PREPARE_PERSISTENT, &backend->statements[i],
                               NULL) != SQLITE_OK)
            return fail_sqlite(backend, "preparing", err);
    return ATL_OK;
}

/* Allocates the blocks of the write-ahead log ahead of time, without changing its size, so that the locks and
 * deletions that free a full disk can be committed. SQLite reuses the log after 4 MiB; the second half serves
 * while the database cannot grow. SQLite holds no lock on this file, so closing it here is safe. */
static void reserve_log(const char *database)
{
    constexpr int LOG_RESERVE_BYTES = 8 << 20;
    char *path ATL_FREE_AT_EXIT = atl_format("%s-wal", database);
    int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return;
    (void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, LOG_RESERVE_BYTES); /* the tree also works without it */
    (void)close(fd);
}

static enum atl_code backend_open(const struct config_backend_options *options, void **ret_self,
                                  struct atl_error *err)
{
    char *path ATL_FREE_AT_EXIT = atl_format("%s/%s", options->state_dir, options->name ?: "tree.db");
    struct backend *backend = atl_new0(struct backend);
    mode_t before = umask(0077); /* the database and all its auxiliary files get 0600 */
    int rc = sqlite3_open_v2(path, &backend->db,
                             SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, options->vfs);
    enum atl_code code = ATL_OK;
    if (rc != SQLITE_OK)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", path,
                        backend->db != NULL ? sqlite3_errmsg(backend->db) : "out of memory");
    else
        code = prepare_database(backend, options, err);
    (void)umask(before);
    if (code != ATL_OK) {
        backend_close(backend);
        return code;
    }
    if (options->name == NULL)
        reserve_log(path);
    *ret_self = backend;
    return ATL_OK;
}

static enum atl_code load_revision(struct backend *backend, const struct config_backend_sink *sink,
                                   struct atl_error *err)
{
    sqlite3_stmt *query = NULL;
    if (sqlite3_prepare_v2(
            backend->db,
            "SELECT epoch, max(number, (SELECT coalesce(max(number), 0) FROM done)) FROM revision", -1,
            &query, NULL) != SQLITE_OK)
        return fail_sqlite(backend, "reading the revision", err);
    bool found = sqlite3_step(query) == SQLITE_ROW;
    if (found)
        sink->revision(sink->user, (uint64_t)sqlite3_column_int64(query, 0),
                       (uint64_t)sqlite3_column_int64(query, 1));
    (void)sqlite3_finalize(query);
    return found ? ATL_OK : fail_sqlite(backend, "reading the revision", err);
}

static enum atl_code load_files(struct backend *backend, const struct config_backend_sink *sink,
                                struct atl_error *err)
{
    sqlite3_stmt *query = NULL;
    if (sqlite3_prepare_v2(backend->db, "SELECT path, number, bytes FROM tree ORDER BY path", -1, &query,
                           NULL) != SQLITE_OK)
        return fail_sqlite(backend, "reading the files", err);
    enum atl_code code = ATL_OK;
    int rc = SQLITE_DONE;
    while (code == ATL_OK && (rc = sqlite3_step(query)) == SQLITE_ROW) {
        const void *bytes = sqlite3_column_blob(query, 2);
        struct config_backend_change file = {
            .path = (const char *)sqlite3_column_text(query, 0),
            .bytes = bytes ?: "",
            .size = (size_t)sqlite3_column_bytes(query, 2),
            .number = (uint64_t)sqlite3_column_int64(query, 1),
        };
        code = sink->file(sink->user, &file, err);
    }
    if (code == ATL_OK && rc != SQLITE_DONE)
        code = fail_sqlite(backend, "reading the files", err);
    (void)sqlite3_finalize(query);
    return code;
}

static enum atl_code load_requests(struct backend *backend, const struct config_backend_sink *sink,
                                   struct atl_error *err)
{
    sqlite3_stmt *query = NULL;
    if (sqlite3_prepare_v2(backend->db, "SELECT id, number, at FROM done ORDER BY number", -1, &query,
                           NULL) != SQLITE_OK)
        return fail_sqlite(backend, "reading the requests", err);
    int rc;
    while ((rc = sqlite3_step(query)) == SQLITE_ROW) {
        struct config_backend_request request = {.number = (uint64_t)sqlite3_column_int64(query, 1),
                                                 .at = sqlite3_column_int64(query, 2)};
        if (sqlite3_column_bytes(query, 0) != CONFIG_REQUEST_ID_SIZE)
            continue;
        memcpy(request.id, sqlite3_column_blob(query, 0), CONFIG_REQUEST_ID_SIZE);
        sink->request(sink->user, &request);
    }
    enum atl_code code = rc == SQLITE_DONE ? ATL_OK : fail_sqlite(backend, "reading the requests", err);
    (void)sqlite3_finalize(query);
    return code;
}

static enum atl_code backend_load(void *self, const struct config_backend_sink *sink, struct atl_error *err)
{
    struct backend *backend = self;
    ATL_TRY(load_revision(backend, sink, err));
    ATL_TRY(load_files(backend, sink, err));
    return load_requests(backend, sink, err);
}

static bool run_statement(struct backend *backend, enum statement which)
{
    sqlite3_stmt *statement = backend->statements[which];
    int rc = sqlite3_step(statement);
    if (rc != SQLITE_DONE)
        return false; /* no reset yet, so that fail_sqlite() can read the error */
    (void)sqlite3_reset(statement);
    return true;
}

static bool write_change(struct backend *backend, const struct config_backend_change *change)
{
    enum statement which = change->bytes != NULL ? PUT : REMOVE;
    sqlite3_stmt *statement = backend->statements[which];
    int rc = sqlite3_bind_text(statement, 1, change->path, -1, SQLITE_STATIC);
    if (which == PUT && rc == SQLITE_OK)
        rc = sqlite3_bind_int64(statement, 2, (sqlite3_int64)change->number);
    if (which == PUT && rc == SQLITE_OK)
        rc = sqlite3_bind_blob64(statement, 3, change->bytes, change->size, SQLITE_STATIC);
    return rc == SQLITE_OK && run_statement(backend, which);
}

static bool write_request(struct backend *backend, const struct config_backend_request *request)
{
    sqlite3_stmt *statement = backend->statements[RECORD];
    return sqlite3_bind_blob(statement, 1, request->id, CONFIG_REQUEST_ID_SIZE, SQLITE_STATIC) == SQLITE_OK &&
           sqlite3_bind_int64(statement, 2, (sqlite3_int64)request->number) == SQLITE_OK &&
           sqlite3_bind_int64(statement, 3, request->at) == SQLITE_OK && run_statement(backend, RECORD);
}

static bool run_number(struct backend *backend, enum statement which, uint64_t number)
{
    return sqlite3_bind_int64(backend->statements[which], 1, (sqlite3_int64)number) == SQLITE_OK &&
           run_statement(backend, which);
}

static bool write_commit(struct backend *backend, const struct config_backend_commit *commit)
{
    for (size_t i = 0; i < commit->change_count; i++)
        if (!write_change(backend, &commit->changes[i]))
            return false;
    for (size_t i = 0; i < commit->request_count; i++)
        if (!write_request(backend, &commit->requests[i]))
            return false;
    if (commit->forget_through != 0 && !run_number(backend, FORGET, commit->forget_through))
        return false;
    if (commit->epoch != 0 && !run_number(backend, EPOCH, commit->epoch))
        return false;
    bool is_recorded = commit->request_count > 0 &&
                       commit->requests[commit->request_count - 1].number == commit->number &&
                       commit->forget_through < commit->number;
    return is_recorded || run_number(backend, REVISION, commit->number);
}

static enum atl_code backend_commit(void *self, const struct config_backend_commit *commit,
                                    struct atl_error *err)
{
    struct backend *backend = self;
    if (run_statement(backend, BEGIN) && write_commit(backend, commit) && run_statement(backend, COMMIT))
        return ATL_OK;
    enum atl_code code = fail_sqlite(backend, "writing", err);
    for (size_t i = 0; i < STATEMENTS; i++)
        (void)sqlite3_reset(backend->statements[i]); /* repeats the error that was reported */
    if (sqlite3_get_autocommit(backend->db) == 0)
        (void)run_statement(backend, ROLLBACK); /* if this fails, the next BEGIN reports it */
    return code;
}

enum atl_code config_sqlite_checkpoint(void *self, struct atl_error *err)
{
    struct backend *backend = self;
    if (sqlite3_wal_checkpoint_v2(backend->db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL) != SQLITE_OK)
        return fail_sqlite(backend, "moving its log into the file", err);
    return ATL_OK;
}

const struct config_backend_driver config_backend_sqlite = {.kind = "sqlite",
                                                            .open = backend_open,
                                                            .load = backend_load,
                                                            .commit = backend_commit,
                                                            .close = backend_close};
