/* `qm wait` and `qm monitor` without a command. Both repeat one method. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli.h"
#include "io/wait.h"

constexpr int PAUSE_MS = 250;

enum atl_code cli_vm_wait(struct cli_args *args, const struct cli_transport *transport,
                          struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const uint32_t timeout_s = args->link.timeout_s;
    struct atl_wait wait =
        atl_wait_begin(timeout_s > 0 ? timeout_s * ATL_SECOND : ATL_NO_TIMEOUT, PAUSE_MS * ATL_MS);
    ATL_TRY(cli_node_add(args, transport, arena, err));
    while (true) {
        ATL_ARENA_AT_EXIT struct atl_arena round = {0};
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        ATL_TRY(transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors,
                                err));
        const char *status = cli_json_text(json.data, "status", &round);
        if (status != NULL && strcmp(status, "stopped") == 0)
            return ATL_OK;
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, "timeout", "VM %s is still running - got timeout",
                            cli_args_value(args, "vmid"));
    }
    return ATL_OK;
}

/* Returns the next command, or NULL at the end. "quit" leaves the prompt, and never reaches QEMU. */
static const char *read_command(bool prompts, char **line, size_t *size)
{
    for (;;) {
        if (prompts)
            (void)fputs("qm> ", stdout);
        (void)fflush(stdout);
        if (getline(line, size, stdin) < 0)
            return NULL;
        char *command = *line + strspn(*line, " \t");
        for (size_t end = strlen(command); end > 0 && strchr(" \t\r\n", command[end - 1]) != NULL; end--)
            command[end - 1] = '\0';
        if (strcmp(command, "q") == 0 || strcmp(command, "quit") == 0)
            return NULL;
        if (command[0] != '\0')
            return command;
    }
}

enum atl_code cli_vm_monitor(struct cli_args *args, const struct cli_transport *transport,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const bool prompts = isatty(STDIN_FILENO);
    ATL_FREE_AT_EXIT char *line = NULL;
    size_t size = 0;
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(cli_args_add(args, "command", "", err));
    if (prompts)
        (void)printf("Monitor of VM %s. Type 'help' for its commands, and 'quit' to leave.\n",
                     cli_args_value(args, "vmid"));
    enum atl_code code = ATL_OK;
    while ((args->params[args->count - 1].value = read_command(prompts, &line, &size)) != NULL) {
        ATL_BUF_AT_EXIT struct atl_buf json = {0};
        errors->count = 0;
        code = transport->call(transport->self, args->command->rpc, args->params, args->count, &json, errors,
                               err);
        if (code == ATL_OK)
            code = cli_print_answer(args, json.data, err);
        if (code != ATL_OK && !prompts)
            return code;
        if (code != ATL_OK)
            (void)cli_report_error(err, errors);
    }
    return ATL_OK; /* NOLINT(clang-analyzer-unix.Malloc): the cleanup frees the line */
}
