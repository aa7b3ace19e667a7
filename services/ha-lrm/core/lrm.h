/* The local agent's decisions: holding the node's lock, feeding the watchdog and executing orders. */
#ifndef LRM_CORE_LRM_H
#define LRM_CORE_LRM_H

#include "atoll/ha/v1/state.pb-c.h"
#include "pure/base/arena.h"

/*
 * Computes a plan from a view of the node. It keeps no state: if a plan is lost, call it again.
 *
 * view   borrowed; the plan points into it. Its files must be from one revision of the tree (see LrmView).
 * arena  holds the plan and the data that it points to
 *
 * The shell must handle the plan in this order:
 *   plan->feed_until_ms  send it to atoll-watchdog, which checks the clock just before it feeds
 *   plan->arm, disarm    send it to atoll-watchdog; the reply becomes `armed` in a later view
 *   plan->lock_txn       send it, and no other lock transaction until it is answered or times out
 *   plan->job            pass it to compute-agent, and show the resource as busy from then on
 *   plan->report_txn     send it; only one may be in flight
 *
 * Equal views give identical plans. Cost: linear in the resources of the node. Never fails.
 */
Atoll__Ha__V1__LrmPlan *lrm_round(const Atoll__Ha__V1__LrmView *view, struct atl_arena *arena);

/* True if the configuration has a `lock:` line that does not prevent a start. */
bool lrm_lock_may_be_ignored(const char *config);

#endif
