/*
 * The tree in memory: path -> bytes, with revisions and atomic transactions. Pure.
 *
 * The tree checks a transaction (compares, limits, guest ids) and applies it immediately. It records the
 * changes in a batch, so that the caller can write them to the backend, or undo them if that fails. Files are
 * immutable: a change creates a new one.
 */
#ifndef CONFIG_CORE_TREE_TREE_H
#define CONFIG_CORE_TREE_TREE_H

#include "core/tree/path.h"

constexpr int CONFIG_FILE_BYTES_MAX = 1 << 20;
constexpr int CONFIG_TXN_OPS_MAX = 100;
constexpr int CONFIG_TXN_COMPARES_MAX = 100;
constexpr int CONFIG_TXN_BYTES_MAX = 1 << 20;
/* File and transaction limit for user.cfg and its secrets. etcd accepts requests of 8 MiB. */
constexpr int CONFIG_ACCOUNT_BYTES_MAX = 7680 << 10;
constexpr int CONFIG_FIREWALL_BYTES_MAX = 4 << 20; /* the cluster's file may have large sets */
constexpr int CONFIG_FILES_MAX = 1000000;
#define CONFIG_TREE_BYTES_MAX ((uint64_t)512 << 20)

struct config_file {
    char *path;
    uint8_t *bytes; /* NUL-terminated; size excludes the NUL */
    size_t size;
    uint64_t number; /* revision of the last change, within the tree's epoch */
};

struct config_guest { /* one guest id of the tree */
    uint32_t vmid;
    const struct config_file *file;
};

struct config_tree {
    struct config_file **files; /* sorted by path */
    size_t count;
    size_t capacity;
    struct config_guest *guests; /* sorted by id */
    size_t guest_count;
    size_t guest_capacity;
    uint64_t bytes; /* paths and contents */
    uint64_t bytes_max;
    uint64_t epoch;
    uint64_t number;
};

/* One change that was applied; the batch owns whichever file the tree does not hold. */
struct config_change {
    struct config_file *old; /* NULL: did not exist */
    struct config_file *new; /* NULL: deleted */
    uint64_t number;         /* revision of the change */
};

struct config_batch {
    struct config_change *changes;
    size_t count;
    size_t capacity;
};

enum config_compare_kind { CONFIG_AT_REVISION, CONFIG_ABSENT, CONFIG_EXISTS };
struct config_compare {
    enum config_compare_kind kind;
    const char *path;
    uint64_t epoch;
    uint64_t number;
};

enum config_op_kind { CONFIG_PUT, CONFIG_DELETE, CONFIG_RENAME };
struct config_op {
    enum config_op_kind kind;
    const char *path;
    const char *to;       /* CONFIG_RENAME */
    const uint8_t *bytes; /* CONFIG_PUT; copied */
    size_t size;
};

struct config_author;
struct config_txn {
    const struct config_compare *compares;
    size_t compare_count;
    const struct config_op *ops;
    size_t op_count;
    const struct config_author *author; /* without time and node; NULL: config-store itself */
};

/* An empty tree is all zero except for its epoch and bytes_max. */
void config_tree_init(struct config_tree *tree, uint64_t epoch);
void config_tree_done(struct config_tree *tree);

/*
 * Adds a file that the backend loaded. Rejects invalid paths and duplicate guest ids.
 * Errors: ATL_E_INVALID, ATL_E_EXISTS, ATL_E_LIMIT.
 */
enum atl_code config_tree_load(struct config_tree *tree, const char *path, const void *bytes, size_t size,
                               uint64_t number, struct atl_error *err);

/*
 * A change that a shared backend has committed. It is applied without checks and added to the batch.
 *
 * bytes   NULL: delete the file if it exists
 * number  revision of the file
 * at      revision that watchers see; must not decrease from one change to the next
 */
struct config_replayed {
    const char *path;
    const void *bytes;
    size_t size;
    uint64_t number;
    uint64_t at;
};
void config_tree_replay(struct config_tree *tree, const struct config_replayed *replayed,
                        struct config_batch *batch);

const struct config_file *config_tree_get(const struct config_tree *tree, const char *path);
/* Returns the index of the first file whose path is not less than `path`. */
size_t config_tree_seek(const struct config_tree *tree, const char *path);

/*
 * Applies a transaction atomically and appends its changes to the batch. Increments tree->number if the
 * transaction has operations.
 * Errors: ATL_E_CONFLICT a compare failed; ATL_E_EXISTS guest id or target in use; ATL_E_ABSENT no file to
 * delete or rename; ATL_E_INVALID path; ATL_E_LIMIT sizes.
 */
enum atl_code config_tree_apply(struct config_tree *tree, const struct config_txn *txn,
                                struct config_batch *batch, struct atl_error *err);

/* Call it when the batch is on disk. Frees the replaced files and empties the batch. */
void config_batch_commit(struct config_batch *batch);
/* Undoes all changes of the batch, newest first, and resets the revision to `number`. */
void config_batch_undo(struct config_batch *batch, struct config_tree *tree, uint64_t number);
void config_batch_done(struct config_batch *batch); /* empty batches only */

/* Returns the guest's file, or NULL. */
const struct config_file *config_tree_guest(const struct config_tree *tree, uint32_t vmid);
/* Returns the lowest free guest id from `low` to `high`, or 0. */
uint32_t config_tree_next_id(const struct config_tree *tree, uint32_t low, uint32_t high);

#endif
