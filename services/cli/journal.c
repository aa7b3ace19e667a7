/* `atoll node journal`: prints the lines without their cursors, and with --follow the new ones. */
#include "cli.h"

#include <stdio.h>
#include <string.h>

#include "atoll/node/v1/host.atl.h"
#include "io/wait.h"
#include "pure/codec/codec.h"

constexpr int CURSOR_MAX = 513;

bool cli_journal_handles(const struct cli_args *args)
{
    return args->command->rpc == &atl_rpc_node_v1_NodeServices_GetJournal && strcmp(args->noun, "api") != 0 &&
           (args->follows || args->output == CLI_OUTPUT_AUTO || args->output == CLI_OUTPUT_TABLE);
}

/* cursor: "" at first, then the position after the printed lines. */
static enum atl_code print_lines(const struct cli_args *args, const struct cli_transport *transport,
                                 char cursor[CURSOR_MAX], struct atl_errors *errors, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_param params[CLI_PARAMS_MAX + 1];
    size_t count = 0;
    for (size_t i = 0; i < args->count; i++) {
        const char *name = args->params[i].name;
        if (cursor[0] == '\0' || (strcmp(name, "startcursor") != 0 && strcmp(name, "lastentries") != 0))
            params[count++] = args->params[i];
    }
    if (cursor[0] != '\0')
        params[count++] = (struct atl_param){"startcursor", cursor};
    else if (cli_args_value(args, "lastentries") == NULL && cli_args_value(args, "since") == NULL)
        params[count++] = (struct atl_param){"lastentries", "50"};
    ProtobufCMessage *output = NULL;
    ATL_TRY(transport->call(transport->self, args->command->rpc, params, count, &json, errors, err));
    ATL_TRY(atl_json_decode(args->command->rpc->output, json.data, json.length, &arena, &output, err));
    const Atoll__Node__V1__JournalReply *reply = (const void *)output;
    for (size_t i = 1; i + 1 < reply->n_line; i++)
        (void)puts(reply->line[i]);
    if (reply->n_line > 0)
        (void)atl_copy(cursor, CURSOR_MAX, reply->line[reply->n_line - 1]);
    return fflush(stdout) == 0 ? ATL_OK : atl_fail(err, ATL_E_IO, NULL, "cannot write the journal");
}

enum atl_code cli_journal_run(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    char cursor[CURSOR_MAX] = "";
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(print_lines(args, transport, cursor, errors, err));
    enum atl_code code = ATL_OK;
    while (args->follows && (code == ATL_OK || code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE)) {
        (void)atl_wait_sleep(ATL_SECOND, NULL);
        code = print_lines(args, transport, cursor, errors, err);
    }
    return code;
}
