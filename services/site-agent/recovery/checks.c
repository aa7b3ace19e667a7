/* The check that a guest has come up. It runs inside the guest, so it also works in a closed network. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/text.h"
#include "recovery/run.h"

#define LIST_SOCKETS "cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep ' 0A '; true"
#define STAY_UP      (3 * ATL_SECOND)

enum { DEFAULT_TIMEOUT_S = 300 };

static enum atl_code start_in_vm(struct site_guest_run *guest_run, const char *script, struct atl_error *err)
{
    json_object *data = NULL;
    ATL_TRY(site_guest_call(&guest_run->target, "GET /config", NULL, &data, err));
    const bool is_windows = atl_json_text(data, "ostype")[0] == 'w';
    ATL_TRY(site_guest_call(&guest_run->target, "POST /agent/exec",
                            SITE_PARAMS({"command", is_windows ? "cmd.exe" : "/bin/sh"},
                                        {"command", is_windows ? "/c" : "-c"}, {"command", script}),
                            &data, err));
    guest_run->check_pid = atl_json_number(data, "pid");
    return ATL_OK;
}

static enum atl_code run_in_vm(struct site_run *run, struct site_guest_run *guest_run, const char *script,
                               const char **ret_output, struct atl_error *err)
{
    json_object *status = NULL;
    if (guest_run->check_pid == 0)
        ATL_TRY(start_in_vm(guest_run, script, err));
    const int64_t pid = guest_run->check_pid;
    guest_run->check_pid = 0;
    ATL_TRY(site_guest_call(&guest_run->target, "GET /agent/exec-status",
                            SITE_PARAMS({"pid", site_number(&run->scratch, pid)}), &status, err));
    if (atl_json_number(status, "exited") == 0) {
        guest_run->check_pid = pid;
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the command has not succeeded yet");
    }
    if (atl_json_get(status, "exitcode") == NULL || atl_json_number(status, "exitcode") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the command has failed: %s",
                        atl_json_text(status, "err-data"));
    *ret_output = atl_json_text(status, "out-data");
    return ATL_OK;
}

static enum atl_code run_script(struct site_run *run, struct site_guest_run *guest_run, const char *script,
                                const char **ret_output, struct atl_error *err)
{
    if (site_guest_is_vm(&guest_run->target))
        return run_in_vm(run, guest_run, script, ret_output, err);
    json_object *data = NULL;
    ATL_TRY(site_guest_call(&guest_run->target, "POST /check/command", SITE_PARAMS({"text", script}), &data,
                            err));
    *ret_output = atl_json_text(data, "text");
    return ATL_OK;
}

static enum atl_code try_check(struct site_run *run, struct site_guest_run *guest_run, const char *check,
                               struct atl_error *err)
{
    const char *output = "";
    if (strcmp(check, "running") == 0 || guest_run->group == NULL)
        return atl_clock_monotonic() - guest_run->began >= STAY_UP
                   ? ATL_OK
                   : atl_fail(err, ATL_E_STATE, NULL, "it has just started");
    if (strcmp(check, "command") == 0)
        return run_script(run, guest_run, guest_run->group->command ?: "false", &output, err);
    if (strcmp(check, "agent") == 0)
        return site_guest_is_vm(&guest_run->target)
                   ? site_guest_call(&guest_run->target, "POST /agent/ping", NULL, NULL, err)
                   : run_script(run, guest_run, "true", &output, err);

    ATL_TRY(run_script(run, guest_run, LIST_SOCKETS, &output, err));
    return site_sockets_listen(output, guest_run->group->port)
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "nothing listens on port %" PRIu32, guest_run->group->port);
}

enum atl_code site_step_verify(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    const Atoll__Recovery__V1__Group *group = guest_run->group;
    const char *check = group != NULL && group->check != NULL ? group->check : "running";
    const uint32_t timeout_s = group != NULL && group->has_timeout ? group->timeout : DEFAULT_TIMEOUT_S;
    bool runs = false;
    ATL_TRY(site_guest_runs(&guest_run->target, &runs, err));
    if (!runs)
        return atl_fail(err, ATL_E_STATE, NULL, "it has stopped after its start");

    struct atl_error error = {0};
    if (try_check(run, guest_run, check, &error) == ATL_OK) {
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
