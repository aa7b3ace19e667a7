/* Declarations shared by store.c and store_shared.c. */
#ifndef CONFIG_TREE_STORE_INTERNAL_H
#define CONFIG_TREE_STORE_INTERNAL_H

#include "tree/disk_cache.h"
#include "tree/store.h"

constexpr int CONFIG_QUEUE_MAX = 256;
constexpr int CONFIG_HOOKS_MAX = 8;

struct config_queued { /* a transaction that was applied and waits for the commit */
    config_store_done_fn *fn;
    void *user;
    uint64_t number;
    char *note; /* may be NULL */
};

struct config_hook {
    config_store_change_fn *change;
    config_store_commit_fn *end;
    void *user;
};

struct config_store {
    struct atl_loop *loop;
    const struct config_backend_driver *driver;
    void *backend;
    struct config_tree tree;
    struct config_ring ring;
    struct config_batch batch;
    struct config_reply_cache replies;
    struct config_queued queue[CONFIG_QUEUE_MAX];
    size_t queue_count;
    struct config_backend_request requests[CONFIG_QUEUE_MAX]; /* ids of the queued transactions */
    size_t request_count;
    uint64_t committed;
    struct atl_timer *flush_timer;
    struct config_hook hooks[CONFIG_HOOKS_MAX];
    size_t hook_count;
    const char *node;
    config_store_observer_fn *observer;
    void *observer_user;
    /* shared backend; NULL with a local one */
    const struct config_shared_driver *shared;
    void *shared_backend;
    struct config_change_queue *change_queue;
    struct config_disk_cache *disk_cache; /* NULL: none */
    struct atl_timer *copy_timer;
    atl_ns copied;                  /* monotonic time at which the loaded disk cache was last current */
    struct config_pending *pending; /* transactions sent to the backend */
    size_t pending_count;
    struct config_tree fresh; /* the listing in progress */
    char *note;               /* of the revision that is arriving */
    bool is_listing;
    bool no_quorum; /* in corosync, independently of the backend */
    bool loaded;    /* the backend has delivered its tree */
};

struct config_pending;

/* Returns the note for a transaction, or NULL if it needs none. The caller frees it. */
char *config_store_note_of(const struct config_store *store, const struct config_txn *txn);
/* Adds the committed batch to the ring and calls the hooks. */
void config_store_notify(struct config_store *store);

/* store_shared.c */
enum atl_code config_shared_open(struct config_store *store, const struct config_store_options *options,
                                 struct atl_error *err);
void config_shared_close(struct config_store *store);
void config_shared_txn(struct config_store *store, const struct config_txn *txn, const uint8_t *request_id,
                       config_store_done_fn *fn, void *user);

#endif
