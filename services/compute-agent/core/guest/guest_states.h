/* The action for each command in each guest state. */
#ifndef COMPUTE_CORE_GUEST_GUEST_STATES_H
#define COMPUTE_CORE_GUEST_GUEST_STATES_H

#include "pure/base/error.h"

enum compute_state { COMPUTE_STOPPED, COMPUTE_RUNNING, COMPUTE_PAUSED, COMPUTE_STATES };
enum compute_command {
    COMPUTE_START,
    COMPUTE_STOP,
    COMPUTE_SHUTDOWN,
    COMPUTE_REBOOT,
    COMPUTE_RESET,
    COMPUTE_SUSPEND,
    COMPUTE_RESUME,
    COMPUTE_COMMANDS,
};

/* COMPUTE_DONE: the guest already has the desired state; the task logs that and succeeds. */
enum compute_action { COMPUTE_DO, COMPUTE_DONE, COMPUTE_REFUSE, COMPUTE_RESUME_FIRST };

const char *compute_state_to_text(enum compute_state state); /* "stopped", "running", "paused" */

enum compute_action compute_guest_action(enum compute_state state, enum compute_command command);

/* Writes the message for COMPUTE_DONE or COMPUTE_REFUSE, such as "VM 100 not running". */
void compute_guest_action_text(enum compute_state state, enum compute_command command, uint32_t vmid,
                               char text[128]);

constexpr int COMPUTE_SHUTDOWN_DEFAULT_S = 60;
constexpr int COMPUTE_WAIT_MAX_S = 366 * 86400;

/*
 * Returns the shutdown timeout: requested_s unless it is negative, then `down` of the guest's `startup`
 * setting (may be NULL), then the default.
 */
int64_t compute_shutdown_wait_s(int64_t requested_s, const char *startup);

#endif
