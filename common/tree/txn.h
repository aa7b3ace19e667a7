/* Transactions on the tree, and reads that bypass the cache. */
#ifndef ATL_TREE_TXN_H
#define ATL_TREE_TXN_H

#include "tree/cache.h"

constexpr int ATL_TXN_OPERATIONS = 100;
constexpr int ATL_TXN_COMPARES = 100;

typedef void atl_txn_warning_fn(const char *text, void *user);

/*
 * A transaction under construction. Embed it and call atl_txn_init(). Texts and bytes are copied. A resend
 * after a lost connection uses the same request id, so config-store applies it only once.
 */
struct atl_txn {
    struct atl_arena arena;
    Atoll__Store__V1__TxnRequest request;
    Atoll__Store__V1__Compare *compares[ATL_TXN_COMPARES];
    Atoll__Store__V1__Operation *operations[ATL_TXN_OPERATIONS];
    bool overflow; /* too many parts: sending fails with ATL_E_LIMIT */
    bool patient;  /* it completes work that has begun: wait for a quorum until the deadline */
    atl_txn_warning_fn *on_warning; /* gets what a removal did to other objects; may be NULL */
    void *warning_user;
};

/* A change is refused when the quorum is missing for this long. An election of etcd takes less. */
constexpr atl_ns ATL_QUORUM_GRACE = ATL_SECOND;

#define ATL_TXN_AT_EXIT ATL_CLEANUP(atl_txn_done)
void atl_txn_init(struct atl_txn *txn);
void atl_txn_done(struct atl_txn *txn);

/* Requires that the file is unchanged since it was read at `revision` (atl_file.revision). */
void atl_txn_compare(struct atl_txn *txn, const char *path, struct atl_revision revision);
void atl_txn_absent(struct atl_txn *txn, const char *path);
void atl_txn_exists(struct atl_txn *txn, const char *path);
void atl_txn_put(struct atl_txn *txn, const char *path, const void *bytes, size_t size);
/*
 * Writes the file of a new guest and adds the guest to `pool` (NULL: none). The transaction fails with
 * ATL_E_ABSENT if the pool does not exist.
 */
void atl_txn_put_guest(struct atl_txn *txn, const char *path, const void *bytes, size_t size,
                       const char *pool);
/* Gives the guest of the last atl_txn_put_guest() a rule on its path. subject: a user, or "@" and a group. */
void atl_txn_add_guest_rule(struct atl_txn *txn, const char *subject, const char *role);
void atl_txn_delete(struct atl_txn *txn, const char *path);
void atl_txn_rename(struct atl_txn *txn, const char *path, const char *to);

struct atl_txn_result {
    enum atl_code code; /* ATL_E_CONFLICT: a compare did not hold; ATL_E_EXISTS: guest id in use ... */
    struct atl_error error;
    struct atl_revision revision; /* revision of the tree after the transaction */
};
typedef void atl_txn_fn(const struct atl_txn_result *result, void *user);

/* Sends a copy of the transaction and calls fn exactly once. The deadline is relative; 0 means 30 s. */
void atl_txn_send(struct atl_bus *bus, const struct atl_txn *txn, atl_ns deadline, atl_txn_fn *fn,
                  void *user);
/* Blocking variant for task workers and tools. */
enum atl_code atl_txn_send_wait(struct atl_bus *bus, const struct atl_txn *txn, atl_ns deadline,
                                struct atl_revision *ret_revision, struct atl_error *err);

/*
 * Reads one file directly from config-store and blocks. The bytes live in the arena.
 * Errors: ATL_E_ABSENT.
 */
enum atl_code atl_store_get_wait(struct atl_bus *bus, const char *path, struct atl_arena *arena,
                                 struct atl_file *ret_file, struct atl_error *err);

#endif
