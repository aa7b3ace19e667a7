/* Declarations shared by the files of the etcd backend. */
#ifndef CONFIG_TREE_DRIVERS_ETCD_INTERNAL_H
#define CONFIG_TREE_DRIVERS_ETCD_INTERNAL_H

#include "etcd/etcd.h"
#include "tree/drivers/etcd_keys.h"
#include "tree/drivers/shared.h"

constexpr atl_ns CONFIG_ETCD_CALL_TIMEOUT = 2 * ATL_SECOND; /* per attempt */
/* For the first attempts of a write. A dead leader never answers, and sending the write again is safe. */
constexpr atl_ns CONFIG_ETCD_WRITE_TIMEOUT = 400 * ATL_MS;
/*
 * An election may take GRACE before the store counts as read-only; writes wait during it. Writes outside
 * .state/ wait for PATIENCE, so that the restart of a member does not fail an administrator's change.
 */
constexpr atl_ns CONFIG_ETCD_GRACE = ATL_SECOND;
constexpr atl_ns CONFIG_ETCD_PATIENCE = 3 * ATL_SECOND;
constexpr atl_ns CONFIG_ETCD_CONFIRM_EVERY = ATL_SECOND;
constexpr atl_ns CONFIG_ETCD_CONFIRM_AGAIN = 200 * ATL_MS; /* after a failed probe */
constexpr atl_ns CONFIG_ETCD_UPKEEP_EVERY = 10 * ATL_SECOND;
constexpr int CONFIG_ETCD_LEASE_SECONDS = 1800; /* TTL of a lease for request records */
constexpr int CONFIG_ETCD_LEASE_USED =
    600; /* then a new lease is used, so each record lasts at least 20 minutes */
constexpr int CONFIG_ETCD_FULL_PERCENT = 80;

struct config_etcd_write {
    struct config_etcd_write *next;
    struct config_etcd_backend *backend;
    const struct config_plan *plan; /* borrowed until the callback */
    uint8_t id[CONFIG_REQUEST_ID_SIZE];
    config_shared_done_fn *fn;
    void *user;
    struct atl_etcd_call *call;
    struct atl_timer *again;
    atl_ns started_at;
    atl_ns deadline;
    int64_t root_revision; /* identifies the tree that the plan is based on */
    int64_t barred;        /* revision at which the request's key was set to "never"; 0: not set */
    unsigned int attempts;
    bool open;       /* an unanswered attempt may still be applied */
    bool barring;    /* the call in flight sets the key to "never" */
    bool is_decided; /* waits until `revision` is applied locally */
    int64_t revision;
    struct config_shared_result result;
};

struct config_etcd_confirm {
    struct config_etcd_confirm *next;
    struct config_etcd_backend *backend;
    struct atl_etcd_call *call; /* NULL: answered, waits until `revision` is applied locally */
    int64_t revision;
    atl_ns started_at;
    config_shared_confirm_fn *fn; /* NULL: the backend's own probe */
    void *user;
};

struct config_etcd_backend {
    struct atl_loop *loop;
    struct atl_grpc *channel;
    struct config_shared_options options;
    struct config_shared_feed feed;
    struct config_seal seal;
    /* the local copy of the tree */
    uint64_t epoch; /* 0: no tree yet */
    int64_t root_revision;
    char prefix[CONFIG_ETCD_PREFIX_MAX];
    struct atl_etcd_call *root_call;
    struct atl_etcd_list *list;
    struct atl_etcd_watch *watch;
    struct atl_timer *again;
    int64_t applied_revision;
    bool stale;      /* a full listing is needed */
    bool broken;     /* this listing or watch has an unreadable file; `why` names it */
    bool unreadable; /* like broken, but set until a full listing succeeds */
    bool feeding;
    /* writes */
    struct config_etcd_write *writes;
    int64_t lease;            /* 0: none yet */
    int64_t lease_granted_at; /* wall clock, seconds */
    struct atl_etcd_call *lease_call;
    /* health */
    struct config_etcd_confirm *confirms;
    bool is_probing;
    struct atl_timer *confirm_timer;
    atl_ns confirmed_at; /* start of the last successful confirm; 0: never */
    bool writable;
    atl_ns failing_since; /* 0: the last probe succeeded */
    struct atl_timer *upkeep_timer;
    struct atl_etcd_call *upkeep_call;
    bool full;
    uint64_t database_bytes; /* from the member queried last; 0: unknown */
    uint64_t used_bytes;
    struct etcd_space *space;
    struct atl_timer *compact_timer;
    struct atl_etcd_call *compact_call;
    int64_t compact_to;       /* applied_revision one period ago */
    int64_t compact_revision; /* target of compact_call */
    int64_t compacted;        /* last revision that any node compacted; 0: unknown */
    char why[ATL_TEXT_MAX];
};

struct etcd_space;

/* etcd.c */
void config_etcd_load(struct config_etcd_backend *backend);    /* reads the root, lists, then watches */
void config_etcd_applied(struct config_etcd_backend *backend); /* applied_revision has advanced */

/* etcd_write.c */
void config_etcd_submit(void *self, const struct config_plan *plan, const uint8_t id[CONFIG_REQUEST_ID_SIZE],
                        config_shared_done_fn *fn, void *user);
void config_etcd_writes_applied(struct config_etcd_backend *backend);
void config_etcd_writes_cancel(struct config_etcd_backend *backend);

/* etcd_health.c */
void config_etcd_health_start(struct config_etcd_backend *backend);
void config_etcd_health_stop(struct config_etcd_backend *backend);
void config_etcd_confirm(void *self, config_shared_confirm_fn *fn, void *user);
void config_etcd_confirms_applied(struct config_etcd_backend *backend);
void config_etcd_compact(struct config_etcd_backend *backend, int64_t revision); /* discards older history */
void config_etcd_probe_now(struct config_etcd_backend *backend); /* after a hint of lost quorum */

/* etcd_space.c */
struct etcd_space *config_etcd_space_new(struct config_etcd_backend *backend);
void config_etcd_space_free(struct etcd_space **space);
/* Sets the members for the next round. The endpoints are copied. */
void config_etcd_space_set_members(struct etcd_space *space, const char *const *endpoints, size_t count);
/* Compacts now and brings the next round forward, because space is low. May be called repeatedly. */
void config_etcd_space_hurry(struct etcd_space *space);
void config_etcd_space_poll_alarms(struct etcd_space *space);
void config_etcd_space_alarms(const struct etcd_space *space, bool *ret_no_space, bool *ret_corrupt);

#endif
