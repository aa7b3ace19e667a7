/* atoll: the command line. */
/* Security of atoll. User: the caller. Outside input: answers of a cluster. */
#include <stdio.h>
#include <string.h>

#include "cli.h"
#include "core/aliases.h"
#include "core/link.h"

/* Links accept secrets as arguments. Wipes them from the process list. */
static void hide_secrets(struct cli_args *args, int argc, char **argv, struct atl_arena *arena)
{
    for (size_t i = 0; args->is_link && args->command != NULL && i < args->count; i++) {
        const struct atl_field *field = cli_command_field(args->command, args->params[i].name);
        const char *secret = args->params[i].value;
        if (field == NULL || (field->flags & ATL_F_SECRET) == 0 || secret[0] == '\0' ||
            strcmp(secret, "-") == 0)
            continue;
        args->params[i].value = atl_arena_strdup(arena, secret);
        for (int k = 1; k < argc; k++) {
            char *found = strstr(argv[k], args->params[i].value);
            if (found != NULL)
                explicit_bzero(found, strlen(found));
        }
    }
}

static size_t help_width(void)
{
    return cli_terminal_width() ?: 80;
}

int main(int argc, char **argv)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct cli_commands commands;
    cli_commands_list(atl_contract, &arena, &commands);
    if (argc >= 2 && strcmp(argv[1], "__complete") == 0) {
        argv[1] = argv[0];
        return cli_complete_and_print(&commands, argc - 1, (const char *const *)argv + 1, &arena);
    }
    if (argc == 3 && strcmp(argv[1], "completion") == 0 && strcmp(argv[2], "bash") == 0)
        return cli_print_completion_script();
    if (argc == 4 && strcmp(argv[1], "completion") == 0 && strcmp(argv[2], "man") == 0)
        return cli_write_man_pages(&commands, argv[3]);
    struct cli_args *args = atl_arena_new(&arena, struct cli_args);
    struct atl_error err = {0};
    struct atl_errors none = {0};
    struct cli_aliases aliases;
    const enum atl_code code = cli_aliases_translate(argc, (const char *const *)argv, &arena, &aliases, &err);
    if (aliases.is_link)
        cli_report_as_link(args);
    if (code != ATL_OK)
        return cli_report_error(&err, &none);
    if (aliases.help != NULL) {
        cli_aliases_help(aliases.help, &text);
        return fputs(text.data, stdout) == EOF;
    }
    args->is_link = aliases.is_link;
    args->link = (struct cli_link){.form = aliases.form, .program = aliases.program, .names = aliases.names};
    if (cli_args_parse(&commands, aliases.argc, aliases.argv, &arena, args, &err) != ATL_OK) {
        if (argc == 2 && !args->is_link && args->verb == NULL && args->noun != NULL &&
            cli_commands_find(&commands, args->noun, NULL) != NULL) { /* a noun alone */
            cli_help_screen(&commands, args, help_width(), &text);
            (void)fprintf(stderr, "%s\n", text.data);
        }
        return cli_report_error(&err, &none);
    }
    hide_secrets(args, argc, argv, &arena);
    if (args->version)
        return puts("atoll " ATL_VERSION) == EOF;
    if (args->help && args->is_link)
        cli_link_help(&commands, args, aliases.usage, &text);
    else if (args->help || args->noun == NULL)
        cli_help_screen(&commands, args, help_width(), &text);
    else
        return cli_run(args, &commands, &arena);
    return fputs(text.data, stdout) == EOF;
}
