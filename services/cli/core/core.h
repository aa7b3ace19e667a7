/*
 * The pure part of the command line: finds the command, parses its parameters, and formats help, completions
 * and tables. All commands except the shortcuts are derived from the contract.
 */
#ifndef CLI_CORE_CLI_CORE_H
#define CLI_CORE_CLI_CORE_H

#include "core/forms.h"
#include "pure/base/arena.h"
#include "pure/base/buf.h"
#include "pure/base/error.h"
#include "pure/codec/codec.h"
#include "pure/codec/contract.h"

/* A command that calls another command's method with fixed parameters. It accepts only path parameters. */
struct cli_shortcut {
    const char *noun;
    const char *verb;
    const char *base_verb;
    const char *summary;
    const char *done; /* template of the confirmation */
    struct atl_param params[2];
    size_t count;
    bool follows_task; /* the one that the answer describes */
};

/* One command: `atoll NOUN [OBJECT] VERB POSITIONALS... --options`. */
struct cli_command {
    const struct atl_rpc *rpc;
    const char *noun;                    /* "qemu" */
    const char *verb;                    /* with its objects: "start", "snapshot create" */
    const struct cli_shortcut *shortcut; /* NULL: an ordinary command */
};

struct cli_commands {
    struct cli_command *items; /* sorted by noun, then in the order of the protos */
    size_t count;
};

/* Lists the methods that have a REST path or that allow "cli" as a caller, and the shortcuts. */
void cli_commands_list(const struct atl_service *const *contract, struct atl_arena *arena,
                       struct cli_commands *ret_commands);

/* Returns the command for a noun (or its short form, such as vm) and a verb, or NULL. */
const struct cli_command *cli_commands_find(const struct cli_commands *commands, const char *noun,
                                            const char *verb);

/* Returns the command for a verb that ends with a word such as ls, rm or rollback, or NULL. */
const struct cli_command *cli_commands_find_synonym(const struct cli_commands *commands, const char *noun,
                                                    const char *verb, struct atl_arena *arena);
/* Tries the two functions above, in their order. */
const struct cli_command *cli_commands_find_any(const struct cli_commands *commands, const char *noun,
                                                const char *verb, struct atl_arena *arena);

/* Returns the words that may follow the noun and the typed words, which may be NULL. NULL ends the list. */
const char **cli_commands_next_words(const struct cli_commands *commands, const char *noun, const char *typed,
                                     struct atl_arena *arena);

/*
 * Returns the command for a REST path and verb ("get", "create", "set", "delete"), or NULL. Adds the values
 * in the path to params.
 */
const struct cli_command *cli_commands_match(const struct cli_commands *commands, const char *verb,
                                             const char *path, struct atl_arena *arena,
                                             struct atl_param *params, size_t *count);

/* Returns the fields of a request that are options, with those of inlined messages. NULL ends the list. */
const struct atl_field **cli_option_fields(const struct atl_rpc *rpc, struct atl_arena *arena);

/* An option that names a local file. atoll handles it and does not send it. */
struct cli_file_option {
    const char *name;
    const char *summary;
    size_t offset; /* position of a const char * in cli_args */
};

/* Returns such options of a command, which may be NULL. A NULL name ends the static list. */
const struct cli_file_option *cli_file_options(const struct cli_command *command);
/* Both accept NULL. The first is true for the commands with the settings of a container. */
bool cli_takes_variables(const struct cli_command *command);
bool cli_reads_log(const struct cli_command *command);

constexpr int CLI_PARAMS_MAX = 512;
constexpr int CLI_TEXT_MAX = 65536;

/* The arguments IMAGE and NAME of such a method are optional, and so is its id. */
bool cli_is_launch(const struct atl_rpc *rpc);

constexpr int CLI_POSITIONALS = 16;
/*
 * Fills names with the positional parameters of a method, in order, and returns their count. The names are
 * static or live in the arena.
 */
size_t cli_positionals(const struct atl_rpc *rpc, struct atl_arena *arena,
                       const char *names[CLI_POSITIONALS]);

enum cli_output {
    CLI_OUTPUT_AUTO,
    CLI_OUTPUT_TABLE,
    CLI_OUTPUT_JSON,
    CLI_OUTPUT_JSON_PRETTY,
    CLI_OUTPUT_YAML,
    CLI_OUTPUT_CSV
};

/* The parts of a command that only links such as qm have; see link.h. */
struct cli_link {
    enum cli_form form;
    const char *program; /* such as "qm" */
    const char *names;   /* of the positional arguments, separated by spaces; NULL: as for atoll */
    const char *path;    /* of `pvesh ls` */
    struct atl_param options[16];
    size_t count;
    uint32_t timeout_s; /* 0: no limit */
};

struct cli_filter {
    const char *column;
    const char *pattern; /* a * matches any text */
    bool is_negated;
};

/* The options that select the rows and columns of an answer; see view.h. */
struct cli_view {
    const char **columns; /* NULL ends the list; NULL: the default ones */
    bool has_all_columns;
    struct cli_filter filters[16];
    size_t filter_count;
    const char *sort; /* a column, or NULL */
    bool is_descending;
    bool has_no_header;
};

struct cli_args {
    /* global options */
    const char *host;       /* https://HOST:8006, or NULL: local */
    bool host_is_inherited; /* it comes from ATOLL_HOST */
    const char *cacert;
    const char *site; /* the command is for this other cluster */
    const char *token_file;
    const char *run_dir;
    const char *state_dir; /* NULL: derived from run_dir */
    const char *node;
    enum cli_output output;
    bool is_link; /* called through a link such as qm, which accepts secrets as arguments */
    struct cli_link link;
    const char *load_cert; /* see cli_file_options() */
    const char *save_cert;
    bool no_follow;
    bool follows;       /* --follow of a journal or a log */
    bool only_outdated; /* `atoll list --outdated` */
    bool help;
    bool help_all;
    bool version;
    struct cli_view view;
    const char *tag;   /* selects the guests */
    bool is_confirmed; /* --yes */
    /* the command */
    const struct cli_everyday *everyday;  /* it has no noun, as in `atoll start`; or NULL */
    const struct cli_command *ct_command; /* then it replaces `command` if the guest is a container */
    const char *meant;                    /* the command, if the first argument is a mistyped verb; or NULL */
    const char *noun;
    const char *verb;
    const struct cli_command *command;
    struct atl_param params[CLI_PARAMS_MAX]; /* "-" and "@FILE" have not been read yet */
    bool reads_text[CLI_PARAMS_MAX];         /* params[i] is a text option given as "-" or "@FILE" */
    size_t count;
    const char **program; /* the words that `atoll ct exec` runs */
    size_t program_count;
};

/* Appends a parameter; both texts are borrowed. Errors: ATL_E_LIMIT. */
enum atl_code cli_args_add(struct cli_args *args, const char *name, const char *value, struct atl_error *err);
/* Returns the first value of a parameter, or NULL. */
const char *cli_args_value(const struct cli_args *args, const char *name);

/*
 * Parses the command line. The path parameter `node` is an option; the other path parameters are positional,
 * in path order. Boolean options need no value. Secrets must be - (standard input) or @FILE. Only is_link,
 * link.form, link.program and link.names of ret_args are read.
 * Errors: ATL_E_INVALID with a message that tells the user what to type.
 */
enum atl_code cli_args_parse(const struct cli_commands *commands, int argc, const char *const *argv,
                             struct atl_arena *arena, struct cli_args *ret_args, struct atl_error *err);

/*
 * Returns true if "-" and "@FILE" stand for the text of this option. They are literal in the arguments of a
 * guest program (`curl -d @FILE`) and in the path of an upload. Secrets have their own rules.
 */
bool cli_option_reads_text(const struct atl_rpc *rpc, const struct atl_field *field);

/* Returns the field of a parameter ("net0" -> net), or NULL. */
const struct atl_field *cli_command_field(const struct cli_command *command, const char *name);

/* Returns a short description of a command, or "". */
const char *cli_command_summary(const struct cli_command *command);

/* Appends help for everything, for a noun, or for one command. */
void cli_help(const struct cli_commands *commands, const char *noun, const struct cli_command *command,
              struct atl_buf *out);

/* Appends the help that the arguments ask for, wrapped at `width` columns. It is shorter than the above. */
void cli_help_screen(const struct cli_commands *commands, const struct cli_args *args, size_t width,
                     struct atl_buf *out);
/* Appends the help of one option. */
void cli_help_field(const struct atl_field *field, bool is_required, struct atl_buf *out);

/* Returns a short description of a noun; "" for an unknown noun. */
const char *cli_noun_summary(const char *noun);

/* Appends a manual page in roff: atoll(1), or atoll-NOUN(1) when a noun is given. */
void cli_man(const struct cli_commands *commands, const char *noun, const char *version, struct atl_buf *out);

/* A list call that returns completion candidates from the running node. */
struct cli_live {
    const struct atl_rpc *rpc; /* NULL: no call needed; params does not include the node */
    const char *key;           /* key of the candidate in each row */
    const char *other_key;     /* of a second candidate, or NULL */
    const char *type;          /* only rows of that `type`; NULL: all */
    const char *skipped_kind;  /* no rows of that `kind`; may be NULL */
    const char *typed;         /* prefix typed so far */
    struct atl_param params[4];
    size_t count;
};

/*
 * Appends the completions of the last word, one per line. Parses the earlier words into args. ret_live
 * describes the call that returns further candidates.
 */
void cli_complete(const struct cli_commands *commands, int argc, const char *const *argv,
                  struct atl_arena *arena, struct cli_args *args, struct atl_buf *out,
                  struct cli_live *ret_live);
/* Appends the word if it starts with `typed`. */
void cli_offer(struct atl_buf *out, const char *word, const char *typed);

struct cli_table_options {
    size_t width;                            /* terminal width in columns; 0: no limit */
    int64_t (*zone_offset)(int64_t seconds); /* UTC offset of local time; NULL: UTC */
    bool has_no_header;
    bool has_no_border; /* only the tables of box.h have one */
    bool has_plain_numbers;
    bool has_plain_flags;       /* 1 and 0 in place of yes, no and never */
    const char *const *columns; /* a list shows only these; NULL ends them. NULL: the contract decides */
    bool keeps_columns;         /* it shows them all in full, also if they are empty or too wide */
};

/*
 * Formats an answer's JSON data: a list as rows, an object as two columns, a single value as a line. message
 * defines the column order and the units; it may be NULL.
 * Errors: ATL_E_INVALID not JSON.
 */
enum atl_code cli_table(const char *json, const struct atl_message *message,
                        const struct cli_table_options *options, struct atl_buf *out, struct atl_error *err);

/* Returns the type of the rows of a list, or NULL for another answer. */
const struct atl_message *cli_row_message(const struct atl_message *answer);

/* Appends an answer's JSON data in the format that the options select. Errors: ATL_E_INVALID not JSON. */
enum atl_code cli_answer_text(const struct cli_args *args, const char *json, bool is_terminal,
                              struct cli_table_options options, struct atl_buf *out, struct atl_error *err);

/* --- confirmation messages --- */

/* Appends a template from the contract, with its {parameters} replaced by their values. */
void cli_fill_template(const char *sentence, const struct cli_args *args, struct atl_buf *out);

/* Returns true if the exit status of a task means success, with or without warnings. */
bool cli_task_succeeded(const char *result);
/* Also works for a REST answer and the result of a task, which have only a text. */
enum atl_reason cli_error_reason(const struct atl_error *err);

/* Appends the command's confirmation, or a note that its answer (json) is empty. */
void cli_confirm_done(const struct cli_args *args, const char *json, struct atl_buf *out);

/* Appends a guest's pending changes and the restart command. json is the answer of `pending`. */
void cli_confirm_pending(const struct cli_args *args, const char *json, struct atl_buf *out);

/* Returns a static line that suggests the next step after an error, or NULL. */
const char *cli_error_hint(const struct atl_error *err, const struct atl_errors *errors);

/* Appends a hint with this id in place of VMID. vmid may be NULL. */
void cli_fill_hint(const char *hint, const char *vmid, struct atl_buf *out);

/* Returns the exit code that the manual lists for an error. */
int cli_exit_code(enum atl_code code);

#endif
