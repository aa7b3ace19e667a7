/*
 * The shell of ha-lrm: builds the view for the core and executes its plan.
 *
 * Renewals do not wait for the tree cache, because the replies show what this process wrote. If the local
 * config-store does not answer, ha-lrm uses that of another node. Each feed carries a deadline for
 * atoll-watchdog. Jobs are tasks of compute-agent; after a restart ha-lrm requests them again, and the
 * replies reflect the work already done.
 */
#ifndef LRM_H
#define LRM_H

#include "atoll/ha/v1/local.pb-c.h"
#include "atoll/ha/v1/state.pb-c.h"
#include "core/lrm.h"
#include "ha/save.h"
#include "ha/watchdog.h"
#include "pure/config/network_change.h"
#include "service/cluster.h"
#include "service/service.h"
#include "tree/authorizer.h"
#include "tree/cache.h"

/* One order of the manager that compute-agent carries out. */
struct lrm_job {
    struct lrm_job *next;
    struct lrm *lrm;
    char sid[32];
    uint64_t command;
    char action[16];
    char target[64];
    bool has_timeout;
    uint32_t timeout_s;
    bool spare;         /* a shutdown that is not followed by a stop */
    bool stopped_first; /* relocate: the guest has been stopped, now it moves */
    char upid[256];
    struct atl_call *call;
    struct atl_timer *timer;
    bool ended;
    char outcome[16]; /* "done", "failed", "refused" */
    char error[256];
};

/* The lock state according to the replies to this process, which may be ahead of the tree cache. */
struct lrm_lock {
    bool known; /* the fields below apply until the tree cache reaches `revision` */
    bool absent;
    struct atl_revision revision;
    Atoll__Ha__V1__NodeLock lock; /* texts borrowed from struct lrm */
    struct atl_revision lock_revision;
    uint64_t sequence;
    bool armed; /* Heartbeat.armed as last written */
    bool in_flight;
    bool releasing; /* a release was sent and may still be committed */
    char action[16];
    uint64_t began_ms;
    Atoll__Store__V1__TxnRequest *sent; /* in `arena` */
    struct atl_arena arena;
    uint64_t attempted_ms;
    bool has_renewed;
    uint64_t renewed_ms;
    bool lost;
    bool waits;
};

struct lrm {
    struct atl_program *program;
    const char *node;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct atl_tree_cache *tree_cache; /* .state/ha/, nodes/NODE/, datacenter.cfg, keys */
    struct atl_authorizer *authorizer;
    struct atl_cluster *cluster;
    struct atl_watchdog *watchdog;
    struct atl_ha_saver saver;
    char *folder; /* STATE/ha-lrm */
    uint64_t incarnation;
    char boot[64];
    struct lrm_lock lock;
    struct lrm_job *jobs; /* running jobs, and the last finished job of each resource */
    struct atl_arena guests_arena;
    Atoll__Ha__V1__GuestsReply *guests; /* NULL: no reply yet */
    struct atl_call *guests_call;
    bool guests_again;
    bool quorate;
    bool alone;          /* the node is not in a cluster */
    bool two_votes;      /* see LrmView */
    uint64_t quorate_ms; /* when the quorum was last reported */
    struct atl_call *members_call;
    uint64_t arm_requested_ms;
    bool report_busy;
    bool report_failing; /* the failure is already logged */
    uint64_t report_changed_ms;
    struct atl_timer *tick;
    struct atl_timer *soon;
    bool is_idle; /* the node has neither a resource nor a lock */
    uint64_t polled_ms;
    uint32_t wake_ms; /* period of the tick timer */
    char order[16];   /* "run", "stop", "shutdown", "reboot" */
    uint64_t ordered_ms;
    char network_trial[ATL_NETWORK_TOKEN_MAX]; /* the token of a change of the host's network, or "" */
    bool is_pause_reported;
    bool has_planned;
    bool finished;
    uint64_t log_hash;
    struct atl_arena arena; /* reset in each round */
};

uint64_t lrm_now_ms(void);
/* A round begins within milliseconds. */
void lrm_wake(struct lrm *lrm);

/* --- poll.c: compute-agent's guests, config-store's quorum --- */
void lrm_poll(struct lrm *lrm);
void lrm_poll_guests(struct lrm *lrm);
/* The guest's configuration; NULL if this node does not own it. */
const struct atl_file *lrm_config(const struct lrm *lrm, const char *sid);
/* compute-agent's report on a guest such as "vm:100"; NULL: not listed, so not running. */
const Atoll__Ha__V1__LocalGuest *lrm_guest(const struct lrm *lrm, const char *sid);
void lrm_poll_done(struct lrm *lrm);

/* --- lock.c --- */
/* Sends a transaction that acquires, renews or releases the lock. */
void lrm_lock_send(struct lrm *lrm, const char *action, const Atoll__Store__V1__TxnRequest *txn);
/* Adds the newest known state of the lock and the heartbeat to the view. */
void lrm_lock_view(struct lrm *lrm, Atoll__Ha__V1__LrmView *view, struct atl_arena *arena);
/*
 * True until the tree cache has reached the acquisition of the lock. Before that, it may lack earlier
 * decisions of the manager.
 */
bool lrm_lock_waits(struct lrm *lrm);
/*
 * The deadline for arming or feeding the watchdog, based on the last renewal. horizon_ms comes from the
 * settings; a shorter horizon in the lock takes precedence.
 */
uint64_t lrm_lock_good_until(const struct lrm *lrm, const Atoll__Ha__V1__LrmView *view, uint32_t horizon_ms);
void lrm_lock_done(struct lrm *lrm);

/* --- jobs.c --- */
void lrm_job_begin(struct lrm *lrm, const Atoll__Ha__V1__Job *job);
/* True if any job is running. */
bool lrm_jobs_run(const struct lrm *lrm);
void lrm_jobs_free(struct lrm *lrm);

/* --- view.c --- */
Atoll__Ha__V1__LrmView *lrm_view(struct lrm *lrm, struct atl_arena *arena);

/* Called by main.c. watchdog_path: the socket of atoll-watchdog; NULL: the default. */
enum atl_code lrm_start(struct atl_program *program, const char *watchdog_path, void **ret_self,
                        struct atl_error *err);
void lrm_stop(void *self);

#endif
