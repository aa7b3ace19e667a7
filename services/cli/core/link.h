/* The options of qm, pct and the other links: shortened names, and options that no method has. */
#ifndef CLI_CORE_CLI_LINK_H
#define CLI_CORE_CLI_LINK_H

#include "core/core.h"

/* The parameter of an imported disk if --target-disk is not given. import.c picks a free drive. */
#define CLI_IMPORT_DISK "scsi30"

/* An option that the link handles itself. */
struct cli_link_option {
    enum cli_form form; /* CLI_FORM_NONE: all commands have it */
    const char *name;
    const char *value;   /* its name in the help; NULL: a flag, with an optional 0 or 1 */
    const char *summary; /* NULL: it is usually a positional argument */
};

/* Returns true for -name and --name. */
bool cli_link_is_option(const char *word);

/* Returns the option with exactly this name, or NULL. */
const struct cli_link_option *cli_link_find_option(const struct cli_args *args, const char *name);

/*
 * Replaces a prefix by the only option that begins with it. Ignores case. Leaves an unknown name unchanged.
 * Errors: ATL_E_INVALID the prefix is ambiguous.
 */
enum atl_code cli_link_expand_option(const struct cli_args *args, const char **name, struct atl_arena *arena,
                                     struct atl_error *err);

/* Stores the value; the last one counts. Errors: ATL_E_INVALID a flag needs a boolean. */
enum atl_code cli_link_set(struct cli_args *args, const struct cli_link_option *option, const char *value,
                           struct atl_error *err);
/* Returns the value of such an option, or NULL. */
const char *cli_link_value(const struct cli_args *args, const char *name);
bool cli_link_flag(const struct cli_args *args, const char *name, bool fallback);

/* Checks these options after parsing, and turns them into parameters. Errors: ATL_E_INVALID. */
enum atl_code cli_link_finish(const struct cli_commands *commands, struct cli_args *args,
                              struct atl_arena *arena, struct atl_error *err);

/* Appends the help of a parsed command of a link. usage: as in struct cli_aliases. */
void cli_link_help(const struct cli_commands *commands, const struct cli_args *args, const char *usage,
                   struct atl_buf *out);

#endif
