/* The check that a guest has come up. It runs inside the guest, so it also works in a closed network. */
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/text.h"
#include "recovery/run.h"

#define LIST_SOCKETS "cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep ' 0A '; true"
constexpr atl_ns STAY_UP = 3 * ATL_SECOND;

constexpr int DEFAULT_TIMEOUT_S = 300;

static enum atl_code start_in_vm(struct site_guest_run *guest_run, const char *script, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    const struct atl_guest_ref vm = site_guest_ref(&guest_run->target);
    struct atl_guest_config config;
    ATL_TRY(atl_guest_read_config(client, vm, &config, err));
    const bool is_windows = config.vm->ostype != NULL && config.vm->ostype[0] == 'w';
    Atoll__Qemu__V1__AgentExecRequest *request = ATL_GUEST_REQUEST(qemu_agent_exec_request, client, vm);
    const Atoll__Qemu__V1__AgentExecReply *process = NULL;
    pb_qemu_agent_exec_request_add_command(request, client->arena, NULL, is_windows ? "cmd.exe" : "/bin/sh");
    pb_qemu_agent_exec_request_add_command(request, client->arena, NULL, is_windows ? "/c" : "-c");
    pb_qemu_agent_exec_request_add_command(request, client->arena, NULL, script);
    ATL_TRY(ATL_CALL(client, qemu_v1_Qemu_AgentExec, request, &process, err));
    guest_run->check_pid = process->pid;
    return ATL_OK;
}

static enum atl_code run_in_vm(struct site_guest_run *guest_run, const char *script, const char **ret_output,
                               struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    const Atoll__Qemu__V1__AgentExecStatusReply *status = NULL;
    if (guest_run->check_pid == 0)
        ATL_TRY(start_in_vm(guest_run, script, err));
    Atoll__Qemu__V1__AgentExecStatusRequest *request =
        ATL_GUEST_REQUEST(qemu_agent_exec_status_request, client, site_guest_ref(&guest_run->target));
    request->pid = guest_run->check_pid;
    guest_run->check_pid = 0;
    ATL_TRY(ATL_CALL(client, qemu_v1_Qemu_AgentExecStatus, request, &status, err));
    if (!status->exited) {
        guest_run->check_pid = request->pid;
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the command has not succeeded yet");
    }
    if (!status->has_exitcode || status->exitcode != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the command has failed: %s", status->err_data ?: "");
    *ret_output = status->out_data ?: "";
    return ATL_OK;
}

static enum atl_code run_script(struct site_guest_run *guest_run, const char *script, const char **ret_output,
                                struct atl_error *err)
{
    if (site_guest_is_vm(&guest_run->target))
        return run_in_vm(guest_run, script, ret_output, err);
    const struct atl_client *client = site_guest_client(&guest_run->target);
    Atoll__Recovery__V1__Script *request =
        ATL_GUEST_REQUEST(recovery_script, client, site_guest_ref(&guest_run->target));
    const Atoll__Recovery__V1__ScriptOutput *output = NULL;
    pb_recovery_script_set_text(request, script);
    ATL_TRY(ATL_CALL(client, recovery_v1_Stage_RunInContainer, request, &output, err));
    *ret_output = output->text ?: "";
    return ATL_OK;
}

static enum atl_code ping_agent(const struct site_guest *vm, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(vm);
    const Atoll__Qemu__V1__AgentPingRequest *request =
        ATL_GUEST_REQUEST(qemu_agent_ping_request, client, site_guest_ref(vm));
    return ATL_CALL(client, qemu_v1_Qemu_AgentPing, request, NULL, err);
}

static enum atl_code try_check(struct site_guest_run *guest_run, const char *check, struct atl_error *err)
{
    const char *output = "";
    if (strcmp(check, "running") == 0 || guest_run->group == NULL)
        return atl_clock_monotonic() - guest_run->began >= STAY_UP
                   ? ATL_OK
                   : atl_fail(err, ATL_E_STATE, NULL, "it has just started");
    if (strcmp(check, "command") == 0)
        return run_script(guest_run, guest_run->group->command ?: "false", &output, err);
    if (strcmp(check, "agent") == 0)
        return site_guest_is_vm(&guest_run->target) ? ping_agent(&guest_run->target, err)
                                                    : run_script(guest_run, "true", &output, err);

    ATL_TRY(run_script(guest_run, LIST_SOCKETS, &output, err));
    return site_sockets_listen(output, guest_run->group->port)
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "nothing listens on port %" PRIu32, guest_run->group->port);
}

enum atl_code site_step_verify(struct site_run *, struct site_guest_run *guest_run, struct atl_error *err)
{
    const Atoll__Recovery__V1__Group *group = guest_run->group;
    const char *check = group != NULL && group->check != NULL ? group->check : "running";
    const uint32_t timeout_s = group != NULL && group->has_timeout ? group->timeout : DEFAULT_TIMEOUT_S;
    bool runs = false;
    ATL_TRY(site_guest_runs(&guest_run->target, &runs, err));
    if (!runs)
        return atl_fail(err, ATL_E_STATE, NULL, "it has stopped after its start");

    struct atl_error error = {0};
    if (try_check(guest_run, check, &error) == ATL_OK) {
        pb_recovery_guest_report_set_check(guest_run->report, check);
        pb_recovery_guest_report_set_recovery_time(guest_run->report,
                                                   atl_clock_wall_seconds() - guest_run->down_since);
        return ATL_OK;
    }
    if (atl_clock_monotonic() - guest_run->began > timeout_s * ATL_SECOND + STAY_UP)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "it has not passed the check '%s' within %" PRIu32 " s: %s", check, timeout_s,
                        error.text);
    guest_run->goes_on = true;
    guest_run->next_turn = atl_clock_monotonic() + ATL_SECOND;
    return ATL_OK;
}
