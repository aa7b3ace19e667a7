/* The manager's decisions: where resources run, which nodes are fenced, and where guests are recovered. */
#ifndef CRM_CORE_CRM_H
#define CRM_CORE_CRM_H

#include "atoll/ha/v1/state.pb-c.h"
#include "pure/base/arena.h"

/*
 * Computes a plan from a view of the cluster. It keeps no state: if a plan is lost, call it again.
 *
 * view   borrowed; the plan points into it. All its files must be from the same revision of the tree.
 * arena  holds the plan and the data that it points to
 *
 * The manager relies on two guarantees of ha-lrm. It releases the node's lock only when every resource that
 * still runs there is frozen, ignored or in error. It answers an order (ResourceRecord.command) only while it
 * holds the lock.
 *
 * One transaction compares a node's lock and heartbeat, takes over the lock and recovers as many guests as
 * fit. The remaining guests follow in the next round, which compares the lock that the manager then holds.
 *
 * Equal views give identical plans. Cost: nodes x (guests that must be placed) + guests. Never fails.
 */
Atoll__Ha__V1__ManagerPlan *crm_round(const Atoll__Ha__V1__ManagerView *view, struct atl_arena *arena);

/* How long the lock must be unchanged before the manager takes it over. */
uint64_t crm_takeover_wait(const Atoll__Ha__V1__NodeLock *lock, uint32_t tick_ms);

/* True if a member with a fence device has stopped renewing its lock, and that lock has not expired yet. */
bool crm_expects_power_off(const Atoll__Ha__V1__ManagerView *view);

#endif
