/*
 * The driver table of local backends, which store the tree: sqlite for a standalone node.
 * Backends that several nodes write to use tree/drivers/shared.h.
 *
 * One commit holds many transactions (group commit) and is atomic. After ATL_OK, it survives kill -9 and
 * power loss.
 */
#ifndef CONFIG_TREE_DRIVERS_BACKEND_H
#define CONFIG_TREE_DRIVERS_BACKEND_H

#include "pure/base/error.h"

constexpr int CONFIG_REQUEST_ID_SIZE = 16;

/* The new state of a path. The bytes are borrowed. */
struct config_backend_change {
    const char *path;
    const void *bytes; /* NULL: deleted */
    size_t size;
    uint64_t number;
};

/* A completed request, recorded so that a retry is not applied again. */
struct config_backend_request {
    uint8_t id[CONFIG_REQUEST_ID_SIZE];
    uint64_t number; /* the revision that it created; unique */
    int64_t at;      /* wall clock, seconds */
};

struct config_backend_commit {
    const struct config_backend_change *changes; /* in order; a path may appear more than once */
    size_t change_count;
    const struct config_backend_request *requests;
    size_t request_count;
    uint64_t number;         /* the tree's revision after the commit */
    uint64_t epoch;          /* the tree's epoch; 0: unchanged */
    uint64_t forget_through; /* delete the requests up to this revision; 0: none */
};

/* Receives the data from load(). A failing callback aborts the load. */
struct config_backend_sink {
    void *user;
    void (*revision)(void *user, uint64_t epoch, uint64_t number); /* called first */
    enum atl_code (*file)(void *user, const struct config_backend_change *file, struct atl_error *err);
    void (*request)(void *user, const struct config_backend_request *request);
};

struct config_backend_options {
    const char *state_dir;
    const char *vfs;  /* sqlite: name of a VFS, for tests; NULL: the default */
    const char *name; /* sqlite: file name; NULL: tree.db */
    bool relaxed;     /* sqlite: a power failure may lose the last commits */
    bool unsafe;      /* sqlite: synchronous=OFF, to show that the tests see the difference */
};

struct config_backend_driver {
    const char *kind;
    /* Errors: ATL_E_IO; ATL_E_LIMIT another process holds it. */
    enum atl_code (*open)(const struct config_backend_options *options, void **ret_self,
                          struct atl_error *err);
    enum atl_code (*load)(void *self, const struct config_backend_sink *sink, struct atl_error *err);
    /* Errors: ATL_E_IO, ATL_E_LIMIT no space. Blocks for one sync of the disk. */
    enum atl_code (*commit)(void *self, const struct config_backend_commit *commit, struct atl_error *err);
    void (*close)(void *self);
};

extern const struct config_backend_driver config_backend_sqlite;

/*
 * Moves all commits of an open SQLite backend from the write-ahead log into the file, so that the file is
 * complete by itself. close() tries the same, but SQLite reports no failure there.
 * Errors: ATL_E_IO, ATL_E_LIMIT no space.
 */
enum atl_code config_sqlite_checkpoint(void *self, struct atl_error *err);

/* Returns NULL for an unknown name. */
const struct config_backend_driver *config_backend_find(const char *kind);

#endif
