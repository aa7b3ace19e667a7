/* `qm guest exec`: starts a program through the guest agent and waits for its result. */
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "io/loop.h"
#include "io/wait.h"

enum { PAUSE_MIN_MS = 20, PAUSE_MAX_MS = 500 };

const char cli_exec_help[] =
    "\nqm guest exec VMID [OPTION...] -- PROGRAM [ARGUMENT...] also has these options:\n"
    "  --synchronous 0    Print the pid at once, and do not wait for the result.\n"
    "  --timeout SECONDS  Then print only the pid. Default: 30; 0: no limit.\n"
    "  --pass-stdin 1     Send standard input to the program.\n";

static enum atl_code add_input(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    enum atl_code code = cli_input_read("-", &input, err);
    if (code != ATL_OK || input.length == 0)
        return code;
    if (strlen(input.data) != input.length)
        return atl_fail(err, ATL_E_INVALID, "pass-stdin", "--pass-stdin passes only text");
    if (args->count == CLI_PARAMS_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "too many arguments");
    args->params[args->count++] = (struct atl_param){"input-data", atl_arena_strdup(arena, input.data)};
    return ATL_OK;
}

static const char *value_of(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, name) == 0)
            return args->params[i].value;
    return "";
}

/* Leaves *ret_result NULL if the program still runs after the timeout. */
static enum atl_code wait_for_result(const struct cli_args *args, const struct cli_transport *transport,
                                     const char *pid, json_object **ret_result, struct atl_error *err)
{
    const struct atl_param params[] = {
        {"node", value_of(args, "node")}, {"vmid", value_of(args, "vmid")}, {"pid", pid}};
    struct atl_wait wait = atl_wait_begin(
        args->exec.timeout_s > 0 ? args->exec.timeout_s * ATL_SECOND : ATL_NO_TIMEOUT, PAUSE_MIN_MS * ATL_MS);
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
        wait.period = 2 * wait.period < PAUSE_MAX_MS * ATL_MS ? 2 * wait.period : PAUSE_MAX_MS * ATL_MS;
    }
}

/* The pid comes last, so that no comma follows it on its line. */
static enum atl_code print_result(const struct cli_args *args, json_object *result, const char *pid,
                                  struct atl_error *err)
{
    const int style = args->output == CLI_OUTPUT_JSON ? JSON_C_TO_STRING_PLAIN
                                                      : JSON_C_TO_STRING_PRETTY | JSON_C_TO_STRING_SPACED;
    (void)json_object_object_add(result, "pid", json_tokener_parse(pid));
    return puts(json_object_to_json_string_ext(result, style | JSON_C_TO_STRING_NOSLASHESCAPE)) != EOF
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot write the answer");
}

enum atl_code cli_exec_run(struct cli_args *args, const struct cli_transport *transport,
                           struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    json_object *result = NULL;
    enum atl_code code = cli_params_read(args, arena, err);
    if (code == ATL_OK && args->exec.passes_stdin)
        code = add_input(args, arena, err);
    if (code == ATL_OK)
        code = cli_node_add(args, transport, arena, err);
    if (code == ATL_OK)
        code = transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors,
                               err);
    if (code != ATL_OK)
        return code;
    const char *pid = cli_json_text(json.data, "pid", arena);
    if (pid == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the answer has no pid");
    if (args->exec.waits)
        code = wait_for_result(args, transport, pid, &result, err);
    if (result == NULL)
        result = json_object_new_object();
    if (code == ATL_OK)
        code = print_result(args, result, pid, err);
    (void)json_object_put(result);
    return code;
}
