/* Shell completion, including ids and names from the running node. */
#include <json-c/json.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "atoll/guest/v1/snapshot.atl.h"
#include "cli.h"
#include "core/aliases.h"
#include "core/everyday.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int TIMEOUT_US = 450 * 1000; /* longest acceptable delay after a key press */

static void on_timeout(int)
{
    _exit(0);
}

/* Offers a name, unless a control character in it would split the candidate or act on the terminal. */
static void offer_name(struct atl_buf *out, const char *name, const char *typed)
{
    for (const char *at = name; *at != '\0'; at++)
        if ((unsigned char)*at < ' ' || *at == '\x7f')
            return;
    cli_offer(out, name, typed);
}

static void offer_row(const struct cli_live *live, json_object *row, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *word = json_object_get_string(atl_json_get(row, live->key));
    const char *other = live->other_key != NULL ? atl_json_text(row, live->other_key) : "";
    if (word == NULL || (live->type != NULL && strcmp(atl_json_text(row, "type"), live->type) != 0) ||
        atl_text_is(atl_json_text(row, "kind"), live->skipped_kind))
        return;
    if (cli_row_message(live->rpc->output) == &atl_msg_guest_v1_SnapshotSummary &&
        strcmp(word, "current") == 0)
        return;
    /* An empty word gets the names, and not also the ids. "VM 100" stands for a missing name. */
    const bool has_name = other[0] != '\0' && strchr(other, ' ') == NULL && !cli_is_id(other);
    if (has_name)
        offer_name(out, other, live->typed);
    if (has_name && live->typed[0] == '\0')
        return;
    const char *separators = strcmp(live->key, "tags") == 0 ? ";, " : "";
    for (; *word != '\0'; word += strspn(word, separators)) {
        offer_name(out, atl_arena_strndup(&arena, word, strcspn(word, separators)), live->typed);
        word += strcspn(word, separators);
    }
}

static void offer_rows(const struct cli_live *live, const char *json, struct atl_buf *out)
{
    ATL_JSON_AT_EXIT json_object *rows = json_tokener_parse(json);
    for (size_t i = 0; i < atl_json_length(rows); i++)
        offer_row(live, atl_json_at(rows, i), out);
}

/* The list of snapshots needs the id and the kind of the guest, which may have been typed as a name. */
static bool find_snapshots(const struct cli_commands *commands, struct cli_args *args,
                           const struct cli_transport *transport, struct atl_arena *arena,
                           struct cli_live *live)
{
    if (cli_row_message(live->rpc->output) != &atl_msg_guest_v1_SnapshotSummary)
        return true;
    if (cli_names_resolve(args, transport, arena, &(struct atl_error){0}) != ATL_OK)
        return false;
    live->rpc = cli_commands_find(commands, args->command->noun, "snapshot list")->rpc;
    live->params[0].value = cli_args_value(args, "vmid");
    return true;
}

static void call_list(struct cli_args *args, const struct cli_transport *transport,
                      const struct cli_live *live, struct atl_arena *arena, struct atl_buf *out)
{
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct cli_command *command = atl_arena_new(arena, struct cli_command);
    *command = (struct cli_command){.rpc = live->rpc};
    args->command = command;
    args->count = live->count;
    memcpy(args->params, live->params, live->count * sizeof live->params[0]);
    if (cli_node_add(args, transport, arena, &error) == ATL_OK &&
        transport->call(transport->self, live->rpc, args->params, args->count, &json, &errors, &error) ==
            ATL_OK)
        offer_rows(live, json.data, out);
}

/* Prints candidates from the running node; prints nothing if the node does not answer. */
static void offer_live(const struct cli_commands *commands, struct cli_args *args, struct cli_live *live,
                       struct atl_arena *arena)
{
    struct cli_transport transport = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct itimerval timeout = {.it_value = {.tv_usec = TIMEOUT_US}};
    struct sigaction end = {.sa_handler = on_timeout};
    (void)sigaction(SIGALRM, &end, NULL);
    (void)setitimer(ITIMER_REAL, &timeout, NULL);
    if (cli_open(args, &transport, &(struct atl_error){0}) != ATL_OK)
        return;
    if (find_snapshots(commands, args, &transport, arena, live))
        call_list(args, &transport, live, arena, &text);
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
        offer_live(commands, args, &live, arena);
    return written ? 0 : 1;
}
