/*
 * The store: connects the tree in memory to its backend. One commit holds all transactions of a loop round;
 * then the store notifies the watchers and answers the callers. Readers see only data that is on disk.
 */
#ifndef CONFIG_TREE_STORE_H
#define CONFIG_TREE_STORE_H

#include "bus/bus.h"
#include "core/tree/reply_cache.h"
#include "core/tree/ring.h"
#include "core/tree/tree.h"
#include "io/loop.h"
#include "tree/change_queue.h"
#include "tree/drivers/backend.h"
#include "tree/drivers/shared.h"

struct config_store;

struct config_store_options {
    struct atl_loop *loop;
    const char *node; /* for the notes of commits; borrowed, may be NULL */
    const struct config_backend_driver *driver;
    struct config_backend_options backend;
    /* A shared backend, used instead of `driver`; NULL: none. */
    const struct config_shared_driver *shared;
    struct config_shared_options shared_options; /* with a disk cache if backend.state_dir is set */
    atl_ns start_timeout;                        /* for loading the tree; 0: 30 s */
    atl_ns copy_timeout;                         /* until an existing disk cache is served; 0: 3 s */
};

struct config_store_result {
    enum atl_code code;
    struct atl_error error;
    uint64_t number; /* revision after the transaction */
    bool repeated;   /* a request with this id was already applied */
    /*
     * With ATL_E_CONFLICT: the first file of the transaction that another node changed; borrowed. NULL: one
     * of the caller's compares failed.
     */
    const char *changed;
};
typedef void config_store_done_fn(const struct config_store_result *result, void *user);

/*
 * Opens the backend and loads the tree. With a shared backend, it runs the loop while it waits, and serves
 * the disk cache until the backend delivers a tree.
 * Errors: ATL_E_IO; ATL_E_LIMIT in use by another process; ATL_E_UNAVAILABLE no tree in time.
 */
enum atl_code config_store_open(const struct config_store_options *options, struct config_store **ret_store,
                                struct atl_error *err);
/* Commits the queued transactions without calling their callbacks. */
void config_store_close(struct config_store **store);

/*
 * Submits a transaction. Calls fn exactly once: after the commit, or immediately if there is an error or
 * nothing to write. The files of guests get their identities, and replaced keys of backups go to the keyring.
 * request_id: CONFIG_REQUEST_ID_SIZE bytes, or NULL.
 */
void config_store_txn(struct config_store *store, const struct config_txn *txn, const uint8_t *request_id,
                      config_store_done_fn *fn, void *user);

/* Commits the queued transactions, then returns the tree. Borrowed until the next change. */
const struct config_tree *config_store_tree(struct config_store *store);
/* Waits until all submitted transactions are answered. For the start, before the loop runs. */
void config_store_wait_idle(struct config_store *store);
/*
 * Calls fn when the tree includes all changes that any node committed before this call; immediately with a
 * local backend. Errors: ATL_E_UNAVAILABLE no quorum.
 */
void config_store_confirm(struct config_store *store, config_shared_confirm_fn *fn, void *user);
/* Returns the maximum age of the tree, 0 with a local backend. *ret_writable: the store accepts changes. */
atl_ns config_store_age(const struct config_store *store, bool *ret_writable);
/*
 * Returns true if waiting for a newer tree is pointless: corosync has no quorum, and the backend has not
 * confirmed the tree for three seconds. Either condition alone may only be a restart, which is worth waiting
 * for.
 */
bool config_store_frozen(const struct config_store *store);
/* The state of the store, for /cluster/status. */
struct config_store_health {
    bool writable;
    /*
     * Time since the tree was last confirmed. 0: the store is writable and was confirmed in the last seconds.
     */
    uint64_t age_ms;
    bool copied;                         /* the tree is from the disk cache */
    struct config_shared_health backend; /* all zero with a local backend */
};
void config_store_health(const struct config_store *store, struct config_store_health *ret_health);
/*
 * Sets the etcd endpoints: comma-separated ADDRESS:PORT. No effect with a local backend.
 * Errors: ATL_E_INVALID.
 */
enum atl_code config_store_set_members(struct config_store *store, const char *endpoints,
                                       struct atl_error *err);
/* Reloads the key file for priv/. No effect with a local backend. Errors: ATL_E_IO, ATL_E_INVALID. */
enum atl_code config_store_rekey(struct config_store *store, const char *path, struct atl_error *err);
/* Returns the queue that serialises changes of user.cfg. NULL with a local backend, which needs none. */
struct config_change_queue *config_store_change_queue(const struct config_store *store);
/* Sets corosync's quorum state. Without a quorum, changes fail immediately. Only for a shared backend. */
void config_store_set_quorum(struct config_store *store, bool quorate);
/* Returns the tree including queued changes. Use it to build transactions, never to answer a read. */
const struct config_tree *config_store_ahead(const struct config_store *store);
const struct config_ring *config_store_ring(const struct config_store *store);
struct atl_revision config_store_revision(const struct config_store *store);

/*
 * Hooks for each commit: `change` for every change in order (file NULL: deleted), then `end`. At most 8
 * pairs.
 */
typedef void config_store_change_fn(const char *path, const struct config_file *file, void *user);
typedef void config_store_commit_fn(void *user);
void config_store_on_commit(struct config_store *store, config_store_change_fn *change,
                            config_store_commit_fn *end, void *user);

/* One transaction, or the differences of a listing. All of it is borrowed during the call. */
struct config_store_commit {
    struct atl_revision revision;
    const struct config_change *changes;
    size_t count;
    const char *note; /* see core/tree/author.h; NULL: none came with it */
    bool is_listing;  /* the tree was loaded again, so the revisions since the last call are unknown */
};
typedef void config_store_observer_fn(const struct config_store_commit *commit, void *user);
/* Sets the one function that sees each revision with its old files, before the hooks. NULL: none. */
void config_store_observe(struct config_store *store, config_store_observer_fn *fn, void *user);

#endif
