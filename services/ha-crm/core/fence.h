/*
 * Fence devices: the options that an agent accepts, when it runs, and when its result proves that a node is
 * off. Pure.
 *
 * The manager runs the agent with "off", ignores the result, and then runs it with "status" until it reports
 * off. Only that status counts, and only while the node's lock and heartbeat stay unchanged: a node that
 * renews its lock is not off.
 */
#ifndef CRM_CORE_FENCE_H
#define CRM_CORE_FENCE_H

#include "pure/base/arena.h"
#include "pure/base/base.h"
#include "pure/base/error.h"
#include "pure/base/revision.h"

/* --- agent input and output --- */

/*
 * Validates a list KEY=VALUE,... Each key may appear once. Keys that run another program or that ha-crm
 * controls are rejected. A secret must be written as KEY=@, where @ is a placeholder for the password. Adds
 * problems to `errors` under "options".
 */
void crm_fence_check(const char *options, struct atl_errors *errors);
/* True if both lists (NULL: empty) send the password to the same place: they differ at most in timeouts. */
bool crm_fence_same_access(const char *options, const char *others);

/*
 * Builds the agent's standard input in the arena: one line for the action and for each option. The password
 * replaces each @; without any @ it is passed as `password`. options is NULL or has passed crm_fence_check();
 * password is NULL or a single line.
 */
const char *crm_fence_input(const char *action, const char *options, const char *password,
                            struct atl_arena *arena);

/* Returns the last line of an agent's output for display, in the arena. It never contains the password. */
const char *crm_fence_message(const char *output, const char *password, struct atl_arena *arena);

/* --- the power-off sequence --- */

/* The revisions of a node's lock and heartbeat; zero if the file does not exist. */
struct crm_fence_revisions {
    struct atl_revision lock;
    struct atl_revision heartbeat;
};

enum crm_fence_step { CRM_FENCE_IDLE, CRM_FENCE_OFF, CRM_FENCE_STATUS };

/* The state of one node's fence device. Initialize it with {0}. */
struct crm_fence {
    enum crm_fence_step step; /* the agent's next action; IDLE: none until it is requested */
    atl_ns due;               /* earliest time of that action; CLOCK_BOOTTIME */
    uint32_t tries;           /* status queries in this attempt that did not report "off" */
    uint32_t failures;        /* consecutive failed attempts */
    bool confirmed;           /* the node is off, as long as lock and heartbeat match `seen` */
    struct crm_fence_revisions seen;
};

constexpr int CRM_FENCE_TRIES = 8;
constexpr int CRM_FENCE_PAUSE_MAX_S = 60;

/*
 * Starts an attempt to power off the node, unless one is running or the pause after a failure has not ended.
 */
void crm_fence_request(struct crm_fence *fence, const struct crm_fence_revisions *seen, atl_ns now);

/* Returns the action that is due. Pass its result to crm_fence_answer() before running the next one. */
enum crm_fence_step crm_fence_next(const struct crm_fence *fence, atl_ns now);

/*
 * Handles the agent's exit. off: the agent reported success or the status off. seen: the current revisions.
 * Returns true if this result proves that the node is off.
 */
bool crm_fence_answer(struct crm_fence *fence, bool off, const struct crm_fence_revisions *seen, atl_ns now);

/* True if the node is still known to be off. Membership, a new lock or a renewal cancels the proof. */
bool crm_fence_holds(struct crm_fence *fence, bool member, const struct crm_fence_revisions *seen);

#endif
