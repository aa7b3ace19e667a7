/* The output of qm and the other links around a call: a task's log, the closing lines and errors. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "core/link.h"
#include "core/outcome.h"
#include "pure/base/upid.h"
#include "pure/formats/json_read.h"

static bool wants_text(const struct cli_args *args)
{
    return args->output == CLI_OUTPUT_AUTO || args->output == CLI_OUTPUT_TABLE;
}

/* The exit code tells the result. */
static void print_task_line(const char *line, void *user)
{
    if (atl_log_line_read(line, NULL) != ATL_LINE_RESULT)
        (void)fprintf(user, "%s\n", line);
}

enum atl_code cli_links_follow(const struct cli_args *args, const struct cli_transport *transport,
                               const char *upid, struct atl_error *err)
{
    return cli_task_read(transport, upid, print_task_line, wants_text(args) ? stdout : stderr, err);
}

static json_object *read_vm_config(const struct cli_args *args, const struct cli_transport *transport)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    const struct atl_param params[] = {{"node", cli_args_value(args, "node")},
                                       {"vmid", cli_args_value(args, "vmid")}};
    if (transport->call(transport->self, &atl_rpc_qemu_v1_Qemu_GetConfig, params, ATL_COUNT(params), &json,
                        &errors, &error) == ATL_OK)
        return json_tokener_parse(json.data);
    cli_warn(error.text); /* the command itself has succeeded */
    return NULL;
}

void cli_links_print_outcome(const struct cli_args *args, const struct cli_transport *transport)
{
    if (!wants_text(args) || cli_link_flag(args, "quiet", false))
        return;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_JSON_AT_EXIT json_object *config =
        cli_outcome_has_new_disks(args) ? read_vm_config(args, transport) : NULL;
    cli_outcome_lines(args, config, &text);
    (void)fputs(text.data ?: "", stdout);
}

int cli_links_report_error(const struct cli_args *args, const struct atl_error *err,
                           const struct atl_errors *errors)
{
    const char *hint = isatty(STDERR_FILENO) ? cli_error_hint(err, errors) : NULL;
    (void)fflush(stdout);
    if (errors->count == 0 || err->code != ATL_E_INVALID)
        (void)fprintf(stderr, "%s\n", err->text);
    else
        (void)fputs("400 Parameter verification failed.\n", stderr);
    for (size_t i = 0; i < errors->count; i++)
        (void)fprintf(stderr, "%s: %s\n", errors->items[i].field, errors->items[i].text);
    if (hint != NULL)
        (void)fprintf(stderr, "hint: %s\n", hint);
    return cli_outcome_exit_code(args->command, err);
}
