/* Shell completion, including ids and names from the running node. */
#include <json-c/json.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "cli.h"
#include "core/aliases.h"

enum { TIMEOUT_US = 450 * 1000 }; /* longest acceptable delay after a key press */

static void on_timeout(int number)
{
    (void)number;
    _exit(0);
}

static void offer_rows(const struct cli_live *live, const char *json, struct atl_buf *out)
{
    json_object *rows = json_tokener_parse(json);
    size_t count = json_object_is_type(rows, json_type_array) ? json_object_array_length(rows) : 0;
    for (size_t i = 0; i < count; i++) {
        json_object *row = json_object_array_get_idx(rows, i);
        const char *word = json_object_get_string(json_object_object_get(row, live->key));
        const char *type = json_object_get_string(json_object_object_get(row, "type"));
        if (word != NULL && (live->type == NULL || (type != NULL && strcmp(type, live->type) == 0)))
            cli_offer(out, word, live->typed);
    }
    (void)json_object_put(rows);
}

/* Prints candidates from the running node; prints nothing if the node does not answer. */
static void offer_live(struct cli_args *args, const struct cli_live *live, struct atl_arena *arena)
{
    struct cli_transport transport = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct itimerval timeout = {.it_value = {.tv_usec = TIMEOUT_US}};
    struct sigaction end = {.sa_handler = on_timeout};
    (void)sigaction(SIGALRM, &end, NULL);
    (void)setitimer(ITIMER_REAL, &timeout, NULL);
    struct cli_command *command = atl_arena_new(arena, struct cli_command);
    *command = (struct cli_command){.rpc = live->rpc};
    args->command = command;
    args->count = live->count;
    memcpy(args->params, live->params, live->count * sizeof live->params[0]);
    if (cli_open(args, &transport, &error) != ATL_OK)
        return;
    if (cli_node_add(args, &transport, arena, &error) == ATL_OK &&
        transport.call(transport.self, live->rpc, args->params, args->count, &json, &errors, &error) ==
            ATL_OK)
        offer_rows(live, json.data, &text);
    transport.close(transport.self);
    (void)fputs(text.data ?: "", stdout);
}

int cli_complete_and_print(const struct cli_commands *commands, int argc, const char *const *argv,
                           struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct cli_args *args = atl_arena_new(arena, struct cli_args);
    struct cli_aliases aliases = {.argv = argv, .argc = argc};
    struct atl_error error = {0};
    struct cli_live live = {0};
    const char *slash = strrchr(argv[0], '/');
    const char *program = slash != NULL ? slash + 1 : argv[0];
    if (!cli_aliases_complete(program, argv + 1, (size_t)argc - 1, &text)) {
        /* The incomplete last word does not affect which command this is. */
        if (cli_aliases_translate(argc, argv, arena, &aliases, &error) != ATL_OK)
            return 0;
        args->is_link = aliases.is_link;
        args->link = (struct cli_link){.form = aliases.form, .names = aliases.names};
        cli_complete(commands, aliases.argc, aliases.argv, arena, args, &text, &live);
    }
    bool written = fputs(text.data ?: "", stdout) != EOF && fflush(stdout) == 0;
    if (live.rpc != NULL)
        offer_live(args, &live, arena);
    return written ? 0 : 1;
}
