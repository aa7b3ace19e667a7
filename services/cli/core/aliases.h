/* Translates the commands of qm, pct and the other links into atoll commands, using a fixed table. */
#ifndef CLI_CORE_CLI_ALIASES_H
#define CLI_CORE_CLI_ALIASES_H

#include "core/core.h"
#include "core/forms.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"

struct cli_aliases {
    const char *const *argv; /* argv[0], noun, verb and arguments for atoll; lives in the arena */
    int argc;
    const char *help;    /* the program to print help for, or NULL */
    bool is_link;        /* called through a link such as qm */
    enum cli_form form;  /* output format of that program, also in a pipe */
    const char *program; /* its name */
    const char *names;   /* see struct cli_link */
    const char *usage;   /* "qm wait VMID" */
};

/*
 * Translates the argv of main(). Leaves it unchanged if the program name is not a known link. Each word of a
 * command may be shortened. is_link is set after an error too. cli_args_parse() reads the options.
 * Errors: ATL_E_INVALID unknown or ambiguous command (the text lists the valid ones); ATL_E_UNIMPLEMENTED the
 * command is known but not implemented.
 */
enum atl_code cli_aliases_translate(int argc, const char *const *argv, struct atl_arena *arena,
                                    struct cli_aliases *ret_aliases, struct atl_error *err);

/* Returns the name of the i-th link, or NULL after the last one. */
const char *cli_aliases_program(size_t i);
/* Appends the help text that lists the program's commands. */
void cli_aliases_help(const char *program, struct atl_buf *out);
/* Appends that program's manual page in roff. */
void cli_aliases_man(const char *program, const char *version, struct atl_buf *out);
/*
 * Appends the command words that complete the last of `words`, one per line. Returns false if the command is
 * already complete; the caller then completes its arguments as for atoll.
 */
bool cli_aliases_complete(const char *program, const char *const *words, size_t count, struct atl_buf *out);

#endif
