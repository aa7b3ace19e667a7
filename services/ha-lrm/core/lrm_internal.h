/* Private state and functions of the local agent's core. */
#ifndef LRM_CORE_LRM_INTERNAL_H
#define LRM_CORE_LRM_INTERNAL_H

#include "ha/times.h"
#include "lrm.h"

struct lrm_round {
    const Atoll__Ha__V1__LrmView *view; /* borrowed */
    struct atl_arena *arena;            /* borrowed */
    Atoll__Ha__V1__LrmPlan *plan;
    struct atl_ha_times times; /* the lock may state different times */
    bool mine;                 /* according to the tree, this process holds the lock */
    bool lost;                 /* this process held the lock, and another one has it now */
    bool fresh;                /* a renewal that began within the horizon is confirmed */
    bool leaving;              /* ha-lrm or the node is stopping, or HA is disarming */
    bool needed;               /* a resource needs the lock */
    bool avoids_watchdog;      /* a reset would serve no recovery, so the node does not arm */
    bool was_unwatched;        /* the heartbeat in the tree has the flag `unwatched` */
    bool needs_no_watchdog;    /* the watchdog is not armed, and this node can do without it */
    bool may_run_guests;       /* the watchdog is armed, or no manager counts on it */
    bool is_lock_short;        /* the device needs longer for a reset than the lock states */
    bool must_feed_on;         /* the multiplexer has just refused to disarm */
    bool may_release;          /* no resource prevents releasing the lock */
    bool busy;                 /* a job is running */
    const Atoll__Ha__V1__JobResult **reported; /* results of the report in the tree, by sid */
    size_t reported_count;
    size_t starts; /* running and planned */
    size_t jobs_max;
    size_t decisions_max;
};

bool lrm_text_is(const char *text, const char *word);

/* Adds a decision to the plan. The texts are copied; sid may be NULL. */
void lrm_decide(struct lrm_round *round, const char *sid, const char *what, const char *why);

/* jobs.c: these determine whether the lock is needed, plan the jobs and plan the report. */
void lrm_jobs_evaluate(struct lrm_round *round);
void lrm_jobs_plan(struct lrm_round *round);
void lrm_report_plan(struct lrm_round *round);

/* True if the stored report is from this process and shows its current mode. */
bool lrm_report_is_current(const struct lrm_round *round);

/* True if guests must be stopped because the node is shutting down without migrating them. */
bool lrm_stops_guests(const struct lrm_round *round);

#endif
