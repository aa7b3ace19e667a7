/* Generates the manual pages from the contract: atoll(1), and atoll-NOUN(1) for each noun. */
#include "core/core.h"

#include <string.h>

/* Escapes text for roff: backslashes, hyphens, and a dot or quote at the start of a line. */
static void add_text(const char *text, struct atl_buf *out)
{
    bool at_line_start = true;
    for (; *text != '\0'; text++) {
        if (at_line_start && (*text == '.' || *text == '\''))
            atl_buf_text(out, "\\&");
        if (*text == '\\')
            atl_buf_text(out, "\\e");
        else if (*text == '-')
            atl_buf_text(out, "\\-");
        else
            atl_buf_char(out, *text);
        at_line_start = *text == '\n';
    }
}

static void add_help(const struct cli_commands *commands, const char *noun, const struct cli_command *command,
                     struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf help = {0};
    cli_help(commands, noun, command, &help);
    atl_buf_text(out, ".nf\n");
    add_text(help.data ?: "", out);
    atl_buf_text(out, ".fi\n");
}

static void add_header(const char *page, const char *summary, const char *version, struct atl_buf *out)
{
    atl_buf_printf(out, ".TH %s 1 \"\" \"Atoll %s\" \"Atoll\"\n.SH NAME\n", page, version);
    add_text(page, out);
    atl_buf_text(out, " \\- ");
    add_text(summary, out);
    atl_buf_char(out, '\n');
}

static void add_noun_page(const struct cli_commands *commands, const char *noun, const char *version,
                          struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf name = {0};
    atl_buf_printf(&name, "atoll-%s", noun);
    add_header(name.data, cli_noun_summary(noun), version, out);
    atl_buf_text(out, ".SH COMMANDS\n");
    for (size_t i = 0; i < commands->count; i++) {
        const struct cli_command *command = &commands->items[i];
        if (strcmp(command->noun, noun) != 0)
            continue;
        atl_buf_text(out, ".SS ");
        add_text(command->verb, out);
        atl_buf_char(out, '\n');
        add_help(commands, noun, command, out);
    }
    atl_buf_text(out, ".SH SEE ALSO\n.BR atoll (1)\n");
}

void cli_man(const struct cli_commands *commands, const char *noun, const char *version, struct atl_buf *out)
{
    if (noun != NULL) {
        add_noun_page(commands, noun, version, out);
        return;
    }
    add_header("atoll", "manages virtual machines and containers on Linux hosts", version, out);
    atl_buf_text(out, ".SH DESCRIPTION\n");
    add_help(commands, NULL, NULL, out);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf screen = {0};
    cli_help_screen(commands, atl_arena_new(&arena, struct cli_args), 80, &screen);
    atl_buf_text(out, ".SH EVERYDAY COMMANDS\n.nf\n");
    add_text(screen.data, out);
    atl_buf_text(out, ".fi\n");
    atl_buf_text(out,
                 ".SH TASKS\n"
                 "A long operation runs as a task. atoll prints its log, and fails if the task fails.\n"
                 ".SH VALUES FROM FILES\n"
                 "A TEXT option reads standard input if its value is \\-, and a file if it is @FILE.\n"
                 "The text is converted to UTF\\-8 with LF line ends. A single line loses its line end.\n"
                 "Empty input is an error.\n"
                 ".PP\n"
                 "If FILE does not exist, atoll warns and uses the value as text.\n"
                 "It fails instead if FILE begins with /, ./ or ../.\n"
                 ".PP\n"
                 "\\-\\-option=TEXT is literal. Use this form in scripts that pass on text from others.\n"
                 "Positional arguments, arguments of a guest program, the path of an upload,\n"
                 "and the text options of links such as qm are literal too.\n"
                 ".PP\n"
                 "Secrets must be given as \\- or @FILE. Secrets and SSH keys are also read after =.\n"
                 ".SH SEE ALSO\n");
    const char *previous = "";
    for (size_t i = 0; i < commands->count; i++) {
        if (strcmp(commands->items[i].noun, previous) != 0)
            atl_buf_printf(out, ".BR atoll\\-%s (1)\n", commands->items[i].noun);
        previous = commands->items[i].noun;
    }
}
