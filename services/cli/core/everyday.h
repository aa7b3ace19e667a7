/* The commands without a noun, such as `atoll start`, and the commands that take several guests. */
#ifndef CLI_CORE_CLI_EVERYDAY_H
#define CLI_CORE_CLI_EVERYDAY_H

#include "core/core.h"

struct cli_everyday {
    const char *word;
    const char *noun; /* its command parses the arguments; NULL for the list of guests */
    const char *arguments;
    const char *summary;  /* NULL: it is another word for the row before it */
    const char *examples; /* a line each */
    const char *argument; /* the option that may follow the guest as an argument, or NULL */
};

/* A NULL word ends the list. */
extern const struct cli_everyday cli_everyday_commands[];
/* Returns the row of a word, or of the word that it stands for; or NULL. */
const struct cli_everyday *cli_everyday_find(const char *word);

const struct cli_command *cli_guest_list_command(struct atl_arena *arena);
/* `atoll list` */
bool cli_applies_compose(const struct cli_args *args);
bool cli_lists_guests(const struct cli_args *args);
/* `atoll backup list` and `atoll backup guest list`, which take a guest as their argument. */
bool cli_lists_backups(const struct cli_args *args);

/* A verb that takes several guests, or a tag. */
struct cli_action {
    const char *verb;
    const char *done;   /* "was started" */
    const char *status; /* a guest in this state needs no call; or NULL */
    bool deletes;
    bool is_setting; /* only `atoll set` takes several guests; each gets its pending changes */
};

/* Returns NULL for other commands, and for those of the links and `atoll api`. */
const struct cli_action *cli_action_of(const struct cli_args *args);
bool cli_takes_guests(const struct cli_args *args);
/* True if such a command reports a line for each guest, in place of the log of one task. */
bool cli_is_batch(const struct cli_args *args);
/* Takes a snapshot's name from the end of the guests, and checks the rest. Errors: ATL_E_INVALID. */
enum atl_code cli_guests_finish(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);

/* Turns "--memory 2G" of a guest into MiB. Errors: ATL_E_INVALID `create` has got a name for its id. */
enum atl_code cli_guest_values_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err);

/* Returns the command as the user has typed it: "vm start", or "start". */
const char *cli_typed_words(const struct cli_args *args, struct atl_arena *arena);

/* True for digits, which are never the name of a guest. */
bool cli_is_id(const char *word);
/* True if the user has given a guest by its name, or guests by a tag. */
bool cli_selects_by_name(const struct cli_args *args);

#endif
