/* Reads the arguments of `atoll exec` and `atoll cp`. */
#include "core/program.h"

#include "atoll/console/v1/console.atl.h"
#include "atoll/local/v1/local.atl.h"
#include "pure/base/text.h"

static bool has_input_type(const struct cli_args *args, const struct atl_message *input)
{
    return args->command != NULL && args->command->rpc->input == input && !atl_text_is(args->noun, "api") &&
           !atl_text_is(args->command->verb, "program open");
}

bool cli_runs_program(const struct cli_args *args)
{
    return has_input_type(args, &atl_msg_local_v1_ExecRequest) ||
           has_input_type(args, &atl_msg_console_v1_ExecRequest);
}

bool cli_copies_files(const struct cli_args *args)
{
    return has_input_type(args, &atl_msg_console_v1_CopyRequest);
}

/* A local name with a colon is written as ./NAME. */
static bool names_guest(const char *word)
{
    return word[0] != ':' && word[strcspn(word, ":/")] == ':';
}

enum atl_code cli_copy_finish(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    if (args->program_count < 2)
        return atl_fail(err, ATL_E_INVALID, NULL, "the %s is missing; see atoll cp --help",
                        args->program_count == 0 ? "source" : "destination");
    if (args->program_count > 2 || names_guest(args->program[0]) == names_guest(args->program[1]))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "give a source and a destination, and write one of them as GUEST:/PATH");
    const bool writes = names_guest(args->program[1]);
    const char *remote = args->program[writes];
    const size_t length = strcspn(remote, ":");
    if (remote[length + 1] != '/')
        return atl_fail(err, ATL_E_INVALID, NULL, "the path in '%s' must begin with /", remote);
    ATL_TRY(cli_args_add(args, "vmid", atl_arena_strndup(arena, remote, length), err));
    args->program[0] = args->program[!writes];
    args->program_count = 1;
    return cli_args_add(args, writes ? "to" : "from", remote + length + 1, err);
}
