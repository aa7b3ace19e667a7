/*
 * The driver table of a shared backend, which several nodes write to. The backend decides each transaction,
 * and feeds the committed changes of all nodes back to the store.
 */
#ifndef CONFIG_TREE_DRIVERS_SHARED_H
#define CONFIG_TREE_DRIVERS_SHARED_H

#include "core/tree/plan.h"
#include "grpc/grpc.h"
#include "tree/drivers/backend.h"

struct config_shared_options {
    struct atl_loop *loop;
    const char *const *endpoints;
    size_t endpoint_count;
    const char *preferred;          /* see struct atl_grpc_options; may be NULL */
    const struct atl_grpc_tls *tls; /* NULL: none, for tests */
    const char *seal_key;           /* key file for priv/ (tree/drivers/seal.h); NULL: no encryption */
    uint64_t seed;
    uint64_t quota_bytes; /* must match etcd's setting; 0: its default, 2 GiB */
    atl_ns compact_every; /* older history is discarded; 0: 5 min */
    atl_ns space_every;   /* interval of the defragmentation check; 0: 10 min */
    atl_ns write_timeout; /* after this, an unanswered write has an unknown outcome; 0: 5 s */
};

/*
 * Receives the committed changes. `listing` starts a full tree. `changed` ends that listing, or otherwise one
 * revision.
 */
struct config_shared_feed {
    void *user;
    void (*listing)(void *user, uint64_t epoch);
    void (*file)(void *user, const struct config_backend_change *file);
    void (*request)(void *user, const uint8_t id[CONFIG_REQUEST_ID_SIZE], uint64_t number);
    void (*note)(void *user, const char *note, size_t size); /* of the plan that made this revision */
    void (*changed)(void *user, uint64_t number);
};

enum config_shared_outcome {
    CONFIG_SHARED_DONE,
    CONFIG_SHARED_LOST,   /* not applied: a compare failed; the newer state has been fed */
    CONFIG_SHARED_FAILED, /* definitely not applied */
    CONFIG_SHARED_UNKNOWN,
};
struct config_shared_result {
    enum config_shared_outcome outcome;
    uint64_t number; /* DONE: its revision, which has been fed */
    bool repeated;   /* an earlier request with this id applied it */
    struct atl_error error;
};
typedef void config_shared_done_fn(const struct config_shared_result *result, void *user);
typedef void config_shared_confirm_fn(enum atl_code code, const struct atl_error *error, void *user);

/* Figures and alarms for monitoring. */
struct config_shared_health {
    uint64_t database_bytes; /* 0: not known yet */
    uint64_t used_bytes;
    uint64_t quota_bytes;
    bool no_space; /* alarm: writes fail until space is free */
    bool corrupt;  /* alarm: the data of the members differs */
};

struct config_shared_driver {
    const char *kind;
    /* Returns before the first feed. Errors: ATL_E_INVALID. */
    enum atl_code (*open)(const struct config_shared_options *options, const struct config_shared_feed *feed,
                          void **ret_self, struct atl_error *err);
    /* Applies each request id at most once. Calls fn once, from the loop. */
    void (*submit)(void *self, const struct config_plan *plan, const uint8_t id[CONFIG_REQUEST_ID_SIZE],
                   config_shared_done_fn *fn, void *user);
    /* Calls fn when all changes committed before this call have been fed. Errors: ATL_E_UNAVAILABLE. */
    void (*confirm)(void *self, config_shared_confirm_fn *fn, void *user);
    /*
     * Returns the maximum age of the fed state; 0: current. Writes are refused while *ret_writable is false.
     */
    atl_ns (*age)(const void *self, bool *ret_writable);
    void (*health)(const void *self, struct config_shared_health *ret_health);
    /* Reloads the key file for priv/. Errors: see config_seal_load(). */
    enum atl_code (*rekey)(void *self, const char *path, struct atl_error *err);
    /* Replaces the etcd endpoints, which are copied. Errors: ATL_E_INVALID. */
    enum atl_code (*set_members)(void *self, const char *const *endpoints, size_t count,
                                 struct atl_error *err);
    /* Returns why the tree is not loaded yet, for the message about a slow start. */
    const char *(*why)(const void *self);
    void (*close)(void *self);
};

extern const struct config_shared_driver config_shared_etcd;

#endif
