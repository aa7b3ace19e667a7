/* The action for each command in each guest state. */
#include "core/guest/guest_states.h"

#include <stdio.h>

#include "core/guest/startup.h"

static const enum compute_action actions[COMPUTE_STATES][COMPUTE_COMMANDS] = {
    [COMPUTE_STOPPED] =
        {
            [COMPUTE_START] = COMPUTE_DO,
            [COMPUTE_STOP] = COMPUTE_DONE,
            [COMPUTE_SHUTDOWN] = COMPUTE_DONE,
            [COMPUTE_REBOOT] = COMPUTE_REFUSE,
            [COMPUTE_RESET] = COMPUTE_REFUSE,
            [COMPUTE_SUSPEND] = COMPUTE_REFUSE,
            [COMPUTE_RESUME] = COMPUTE_REFUSE,
        },
    [COMPUTE_RUNNING] =
        {
            [COMPUTE_START] = COMPUTE_REFUSE,
            [COMPUTE_STOP] = COMPUTE_DO,
            [COMPUTE_SHUTDOWN] = COMPUTE_DO,
            [COMPUTE_REBOOT] = COMPUTE_DO,
            [COMPUTE_RESET] = COMPUTE_DO,
            [COMPUTE_SUSPEND] = COMPUTE_DO,
            [COMPUTE_RESUME] = COMPUTE_DONE,
        },
    [COMPUTE_PAUSED] =
        {
            [COMPUTE_START] = COMPUTE_RESUME_FIRST, /* start resumes a paused guest */
            [COMPUTE_STOP] = COMPUTE_DO,
            [COMPUTE_SHUTDOWN] = COMPUTE_RESUME_FIRST, /* a paused guest cannot react */
            [COMPUTE_REBOOT] = COMPUTE_RESUME_FIRST,
            [COMPUTE_RESET] = COMPUTE_DO,
            [COMPUTE_SUSPEND] = COMPUTE_DONE,
            [COMPUTE_RESUME] = COMPUTE_DO,
        },
};

const char *compute_state_to_text(enum compute_state state)
{
    static const char *const names[COMPUTE_STATES] = {"stopped", "running", "paused"};
    atl_assert(state < COMPUTE_STATES);
    return names[state];
}

enum compute_action compute_guest_action(enum compute_state state, enum compute_command command)
{
    atl_assert(state < COMPUTE_STATES);
    atl_assert(command < COMPUTE_COMMANDS);
    return actions[state][command];
}

void compute_guest_action_text(enum compute_state state, enum compute_command command, uint32_t vmid,
                               char text[128])
{
    enum compute_action action = compute_guest_action(state, command);
    if (action == COMPUTE_REFUSE)
        (void)snprintf(text, 128, "VM %" PRIu32 " %s", vmid,
                       state == COMPUTE_STOPPED ? "not running" : "already running");
    else
        (void)snprintf(text, 128, "VM %" PRIu32 " is already %s, nothing to do", vmid,
                       compute_state_to_text(state));
}

int64_t compute_shutdown_wait_s(int64_t requested_s, const char *startup)
{
    struct compute_startup order;
    if (requested_s >= 0)
        return requested_s < COMPUTE_WAIT_MAX_S ? requested_s : COMPUTE_WAIT_MAX_S;
    compute_startup_parse(startup, 0, &order);
    return order.down_s > 0 ? order.down_s : COMPUTE_SHUTDOWN_DEFAULT_S;
}
