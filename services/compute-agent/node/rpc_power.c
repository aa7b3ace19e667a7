/* Restarts or powers off the node through systemd. The unit atoll-guests stops the guests on the way down. */
#include <string.h>

#include "atoll/node/v1/node.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/handlers.h"
#include "io/log.h"
#include "io/process.h"
#include "node/power.h"
#include "tool/unit.h"

constexpr int OUTPUT_MAX_BYTES = 4096;

/* A node that runs from a build folder, as in a test, must not take its host down. */
static bool is_installed_unit(struct atl_arena *arena)
{
    return strstr(compute_read_optional_file("/proc/self/cgroup", arena), "/atoll-compute-agent.service") !=
           NULL;
}

static void on_systemctl_ended(const struct atl_process_end *end, void *user)
{
    struct atl_request *request = user;
    if (end->exit_status == 0) {
        const Atoll__Task__V1__Nothing reply = pb_task_nothing();
        (void)atl_request_reply(request, &reply.base);
        return;
    }
    struct atl_error error = {0};
    const char *cause = end->timed_out ? "systemd does not answer" : end->errors;
    (void)atl_fail(&error, ATL_E_STATE, NULL, "systemctl failed: %.*s", (int)strcspn(cause, "\n"), cause);
    atl_request_fail(request, &error, NULL);
}

static enum atl_code start_systemctl(struct compute_agent *compute, struct atl_request *request, bool reboots,
                                     struct atl_error *err)
{
    if (!is_installed_unit(atl_request_arena(request)))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "systemd does not run this node; restart or shut down its host with the host's commands");

    const struct atl_tool tool =
        atl_unit_queue(reboots ? ATL_UNIT_REBOOT : ATL_UNIT_POWER_OFF, NULL, atl_request_arena(request));
    const struct atl_process_options options = {
        .argv = tool.argv, .capture = OUTPUT_MAX_BYTES, .timeout = 20 * ATL_SECOND};
    struct atl_process *process = NULL;
    atl_log(ATL_NOTICE, "node-power", "a user has asked for 'systemctl %s'", reboots ? "reboot" : "poweroff");
    return atl_process_start(compute->loop, &options, on_systemctl_ended, request, &process, err);
}

static enum atl_code set_power(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Node__V1__SetPowerRequest *in, struct atl_error *err)
{
    return start_systemctl(compute, request, strcmp(in->command, "reboot") == 0, err);
}

ATL_HANDLERS(node_v1_NodePower, struct compute_agent, .SetPower_try = set_power);

void compute_node_serve_power(struct compute_agent *compute)
{
    ATL_SERVE(compute->bus, node_v1_NodePower, compute);
}
