/* `qm guest exec`: starts a program through the guest agent and waits for its result. */
#include <json-c/json.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "core/link.h"
#include "io/loop.h"
#include "io/wait.h"
#include "pure/base/backoff.h"

constexpr int PAUSE_MIN_MS = 20;
constexpr int PAUSE_MAX_MS = 500;

static enum atl_code add_input(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    ATL_TRY(cli_input_read("-", &input, err));
    if (input.length == 0)
        return ATL_OK;
    if (strlen(input.data) != input.length)
        return atl_fail(err, ATL_E_INVALID, "pass-stdin", "--pass-stdin passes only text");
    return cli_args_add(args, "input-data", atl_arena_strdup(arena, input.data), err);
}

/* Leaves *ret_result NULL if the program still runs after the timeout. */
static enum atl_code wait_for_result(const struct cli_args *args, const struct cli_transport *transport,
                                     const char *pid, json_object **ret_result, struct atl_error *err)
{
    const struct atl_param params[] = {
        {"node", cli_args_value(args, "node")}, {"vmid", cli_args_value(args, "vmid")}, {"pid", pid}};
    struct atl_wait wait = atl_wait_begin(
        args->link.timeout_s > 0 ? args->link.timeout_s * ATL_SECOND : ATL_NO_TIMEOUT, PAUSE_MIN_MS * ATL_MS);
    for (;;) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        struct atl_errors errors = {0};
        struct atl_error cause = {0};
        enum atl_code code = transport->call(transport->self, &atl_rpc_qemu_v1_Qemu_AgentExecStatus, params,
                                             ATL_COUNT(params), &json, &errors, &cause);
        if (code != ATL_OK)
            return atl_fail(err, code, NULL, "the program has pid %s, but its result is unknown: %s", pid,
                            cause.text);
        json_object *status = json_tokener_parse(json.data);
        if (json_object_get_boolean(json_object_object_get(status, "exited"))) {
            *ret_result = status;
            return ATL_OK;
        }
        (void)json_object_put(status);
        if (!atl_wait_pause(&wait)) {
            cli_warn("timeout reached; the program still runs. Read its result with 'qm guest exec-status'");
            return ATL_OK;
        }
        wait.period = atl_backoff(wait.period, 1, PAUSE_MAX_MS * ATL_MS);
    }
}

static enum atl_code print_result(struct cli_args *args, json_object *result, const char *pid,
                                  struct atl_error *err)
{
    (void)json_object_object_add(result, "pid", json_tokener_parse(pid));
    args->link.form = CLI_FORM_JSON;
    if (args->output == CLI_OUTPUT_TABLE)
        args->output = CLI_OUTPUT_AUTO;
    return cli_print_answer(args, json_object_to_json_string_ext(result, JSON_C_TO_STRING_NOSLASHESCAPE),
                            err);
}

enum atl_code cli_exec_run(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    json_object *result = NULL;
    ATL_TRY(cli_params_read(args, arena, err));
    if (cli_link_flag(args, "pass-stdin", false))
        ATL_TRY(add_input(args, arena, err));
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(
        transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors, err));
    const char *pid = cli_json_text(json.data, "pid", arena);
    if (pid == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the answer has no pid");
    enum atl_code code = ATL_OK;
    if (cli_link_flag(args, "synchronous", true))
        code = wait_for_result(args, transport, pid, &result, err);
    if (result == NULL)
        result = json_object_new_object();
    if (code == ATL_OK)
        code = print_result(args, result, pid, err);
    (void)json_object_put(result);
    return code;
}
