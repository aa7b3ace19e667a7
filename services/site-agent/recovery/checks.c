/* The check that a guest has come up. It runs inside the guest, so it also works in a closed network. */
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/text.h"
#include "recovery/run.h"

#define LIST_SOCKETS "cat /proc/net/tcp /proc/net/tcp6 2>/dev/null | grep ' 0A '; true"
#define STAY_UP      (3 * ATL_SECOND)

enum { DEFAULT_TIMEOUT_S = 300 };

static enum atl_code start_in_vm(struct site_passage *passage, const char *script, struct atl_error *err)
{
    json_object *data = NULL;
    ATL_TRY(site_guest_call(&passage->target, "GET /config", NULL, &data, err));
    const bool is_windows = atl_json_text(data, "ostype")[0] == 'w';
    ATL_TRY(site_guest_call(&passage->target, "POST /agent/exec",
                            SITE_PARAMS({"command", is_windows ? "cmd.exe" : "/bin/sh"},
                                        {"command", is_windows ? "/c" : "-c"}, {"command", script}),
                            &data, err));
    passage->check_pid = atl_json_number(data, "pid");
    return ATL_OK;
}

static enum atl_code run_in_vm(struct site_run *run, struct site_passage *passage, const char *script,
                               const char **ret_output, struct atl_error *err)
{
    json_object *status = NULL;
    if (passage->check_pid == 0)
        ATL_TRY(start_in_vm(passage, script, err));
    const int64_t pid = passage->check_pid;
    passage->check_pid = 0;
    ATL_TRY(site_guest_call(&passage->target, "GET /agent/exec-status",
                            SITE_PARAMS({"pid", site_number(&run->scratch, pid)}), &status, err));
    if (atl_json_number(status, "exited") == 0) {
        passage->check_pid = pid;
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the command has not succeeded yet");
    }
    if (atl_json_get(status, "exitcode") == NULL || atl_json_number(status, "exitcode") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the command has failed: %s",
                        atl_json_text(status, "err-data"));
    *ret_output = atl_json_text(status, "out-data");
    return ATL_OK;
}

static enum atl_code run_script(struct site_run *run, struct site_passage *passage, const char *script,
                                const char **ret_output, struct atl_error *err)
{
    if (site_guest_is_vm(&passage->target))
        return run_in_vm(run, passage, script, ret_output, err);
    json_object *data = NULL;
    ATL_TRY(
        site_guest_call(&passage->target, "POST /check/command", SITE_PARAMS({"text", script}), &data, err));
    *ret_output = atl_json_text(data, "text");
    return ATL_OK;
}

static enum atl_code try_check(struct site_run *run, struct site_passage *passage, const char *check,
                               struct atl_error *err)
{
    const char *output = "";
    if (strcmp(check, "running") == 0 || passage->group == NULL)
        return atl_clock_monotonic() - passage->began >= STAY_UP
                   ? ATL_OK
                   : atl_fail(err, ATL_E_STATE, NULL, "it has just started");
    if (strcmp(check, "command") == 0)
        return run_script(run, passage, passage->group->command ?: "false", &output, err);
    if (strcmp(check, "agent") == 0)
        return site_guest_is_vm(&passage->target)
                   ? site_guest_call(&passage->target, "POST /agent/ping", NULL, NULL, err)
                   : run_script(run, passage, "true", &output, err);

    ATL_TRY(run_script(run, passage, LIST_SOCKETS, &output, err));
    return site_sockets_listen(output, passage->group->port)
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL, "nothing listens on port %" PRIu32, passage->group->port);
}

enum atl_code site_step_verify(struct site_run *run, struct site_passage *passage, struct atl_error *err)
{
    const Atoll__Recovery__V1__Group *group = passage->group;
    const char *check = group != NULL && group->check != NULL ? group->check : "running";
    const uint32_t timeout_s = group != NULL && group->has_timeout ? group->timeout : DEFAULT_TIMEOUT_S;
    bool runs = false;
    ATL_TRY(site_guest_runs(&passage->target, &runs, err));
    if (!runs)
        return atl_fail(err, ATL_E_STATE, NULL, "it has stopped after its start");

    struct atl_error error = {0};
    if (try_check(run, passage, check, &error) == ATL_OK) {
        pb_recovery_guest_report_set_check(passage->report, check);
        pb_recovery_guest_report_set_recovery_time(passage->report,
                                                   atl_clock_wall_seconds() - passage->down_since);
        return ATL_OK;
    }
    if (atl_clock_monotonic() - passage->began > timeout_s * ATL_SECOND + STAY_UP)
        return atl_fail(err, ATL_E_DEADLINE, NULL,
                        "it has not passed the check '%s' within %" PRIu32 " s: %s", check, timeout_s,
                        error.text);
    passage->goes_on = true;
    passage->next_turn = atl_clock_monotonic() + ATL_SECOND;
    return ATL_OK;
}
