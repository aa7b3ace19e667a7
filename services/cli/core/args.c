/* Parses the command line according to the contract. */
#include "core/core.h"

#include <string.h>

#include "atoll/changes/v1/changes.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "core/everyday.h"
#include "core/link.h"
#include "core/program.h"
#include "core/suggest.h"
#include "core/view.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

constexpr int VERB_WORDS_MAX = 4; /* as in tools/contract/commands.py */

struct reader {
    const struct cli_commands *commands;
    struct atl_arena *arena;
    struct cli_args *args;
    struct atl_error *err;
    const char *const *argv;
    int argc;
    int at;
    const char *positional[CLI_POSITIONALS]; /* names of the positional parameters */
    size_t positionals;
    size_t positional_at;
    bool has_seen_dashes; /* "--" has ended the options */
};

struct global {
    const char *name;
    size_t offset; /* position of a const char * in cli_args; SIZE_MAX: special case */
};

static const struct global globals[] = {
    {"host", offsetof(struct cli_args, host)},       {"site", offsetof(struct cli_args, site)},
    {"cacert", offsetof(struct cli_args, cacert)},   {"token-file", offsetof(struct cli_args, token_file)},
    {"run-dir", offsetof(struct cli_args, run_dir)}, {"state-dir", offsetof(struct cli_args, state_dir)},
    {"node", offsetof(struct cli_args, node)},       {"output", SIZE_MAX},
};

static enum atl_code read_output(struct reader *r, const char *value)
{
    if (strcmp(value, "json") == 0)
        r->args->output = CLI_OUTPUT_JSON;
    else if (strcmp(value, "json-pretty") == 0)
        r->args->output = CLI_OUTPUT_JSON_PRETTY;
    else if (strcmp(value, "yaml") == 0)
        r->args->output = CLI_OUTPUT_YAML;
    else if (strcmp(value, "csv") == 0 && !r->args->is_link)
        r->args->output = CLI_OUTPUT_CSV;
    else if (strcmp(value, "table") == 0 || (r->args->is_link && strcmp(value, "text") == 0))
        r->args->output = CLI_OUTPUT_TABLE;
    else
        return atl_fail(r->err, ATL_E_INVALID, "output", "%s, json, json-pretty or yaml, not '%s'",
                        r->args->is_link ? "--output-format must be text" : "--output must be table, csv",
                        value);
    return ATL_OK;
}

/* Handles a global option that has no value. Returns false for other names. */
static bool read_flag(struct reader *r, const char *name)
{
    if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0)
        r->args->help = true;
    else if (strcmp(name, "version") == 0 && r->args->noun == NULL)
        r->args->version = true;
    else if (strcmp(name, "no-follow") == 0)
        r->args->no_follow = true;
    else if (strcmp(name, "help-all") == 0 && !r->args->is_link)
        r->args->help = r->args->help_all = true;
    else if (strcmp(name, "no-header") == 0 && !r->args->is_link)
        r->args->view.has_no_header = true;
    else if (strcmp(name, "yes") == 0 && cli_takes_guests(r->args))
        r->args->is_confirmed = true;
    else if (strcmp(name, "outdated") == 0 && cli_lists_guests(r->args))
        r->args->only_outdated = true;
    else if (strcmp(name, "follow") == 0 && cli_reads_log(r->args->command))
        r->args->follows = true;
    else
        return false;
    return true;
}

/* Returns the value of an option: the text after =, or the next word. */
static const char *read_value(struct reader *r, const char *inline_value)
{
    if (inline_value != NULL)
        return inline_value;
    if (r->at + 1 >= r->argc)
        return NULL;
    return r->argv[++r->at];
}

/* Finds a global option or a file option of the command. */
static bool find_own_option(const struct reader *r, const char *name, size_t *ret_offset)
{
    for (const struct cli_file_option *option = cli_file_options(r->args->command); option->name != NULL;
         option++) {
        if (strcmp(option->name, name) != 0)
            continue;
        *ret_offset = option->offset;
        return true;
    }
    const struct atl_field *field =
        r->args->command != NULL ? cli_command_field(r->args->command, name) : NULL;
    if (field != NULL && strcmp(name, "node") != 0)
        return false;
    for (size_t i = 0; i < ATL_COUNT(globals); i++) {
        if (strcmp(globals[i].name, name) != 0)
            continue;
        *ret_offset = globals[i].offset;
        return true;
    }
    return false;
}

enum atl_code cli_args_add(struct cli_args *args, const char *name, const char *value, struct atl_error *err)
{
    if (args->count == CLI_PARAMS_MAX)
        return atl_fail(err, ATL_E_LIMIT, name, "too many parameters");
    args->params[args->count++] = (struct atl_param){.name = name, .value = value};
    return ATL_OK;
}

const char *cli_args_value(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, name) == 0)
            return args->params[i].value;
    return NULL;
}

static enum atl_code add_param(struct reader *r, const char *name, const char *value)
{
    return cli_args_add(r->args, name, value, r->err);
}

static bool was_given(const struct cli_args *args, const char *name)
{
    return (strcmp(name, "node") == 0 && args->node != NULL) || cli_args_value(args, name) != NULL;
}

/*
 * Returns true if the next word is the value of a boolean option. After an option of a link, a word that is
 * no boolean is an argument: "pct destroy --purge 200". The same holds where a guest may follow.
 */
static bool has_boolean_value(const struct reader *r)
{
    bool value = false;
    if (r->at + 1 >= r->argc)
        return false;
    const char *next = r->argv[r->at + 1];
    if (r->args->is_link || cli_runs_program(r->args) || cli_takes_guests(r->args) ||
        cli_lists_backups(r->args) || r->positional_at < r->positionals)
        return atl_bool_from_text(next, &value);
    return !atl_text_begins(next, "--") && strcmp(next, "-o") != 0;
}

/* Accepts - and _ in option names: --max-restart also finds max_restart. */
static const struct atl_field *find_field_of(struct reader *r, const struct cli_command *command,
                                             const char **name)
{
    const struct atl_field *field = cli_command_field(command, *name);
    static const char marks[] = {'-', '_'};
    for (size_t i = 0; i < ATL_COUNT(marks) && field == NULL; i++) {
        char *other = atl_arena_strdup(r->arena, *name);
        for (char *at = other; *at != '\0'; at++)
            if (*at == marks[i])
                *at = marks[1 - i];
        field = cli_command_field(command, other);
        if (field != NULL)
            *name = other;
    }
    return field;
}

static const struct atl_field *find_field(struct reader *r, const char **name)
{
    const struct atl_field *field = find_field_of(r, r->args->command, name);
    return field == NULL && r->args->ct_command != NULL ? find_field_of(r, r->args->ct_command, name) : field;
}

bool cli_option_reads_text(const struct atl_rpc *rpc, const struct atl_field *field)
{
    bool is_argument_list = (field->flags & ATL_F_REPEATED) != 0 && field->separator == 0;
    bool is_upload = (rpc->flags & ATL_R_UPLOAD) != 0 && strcmp(field->name, "filename") == 0;
    return field->kind == ATL_KIND_STRING && (field->flags & ATL_F_SECRET) == 0 && !is_argument_list &&
           !is_upload;
}

/* Some nouns divide their settings between the verbs set and update. */
static enum atl_code refuse_option(const struct reader *r, const char *name)
{
    const struct cli_command *command = r->args->command;
    const char *twin_verb = atl_text_is(command->verb, "set")      ? "update"
                            : atl_text_is(command->verb, "update") ? "set"
                                                                   : NULL;
    const struct cli_command *twin =
        twin_verb != NULL ? cli_commands_find(r->commands, command->noun, twin_verb) : NULL;
    if (twin != NULL && cli_command_field(twin, name) != NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "unknown option --%s; use atoll %s %s for it", name,
                        twin->noun, twin->verb);
    const char *meant = r->args->is_link ? NULL : cli_suggest_option(r->args, name, r->arena);
    if (meant != NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "unknown option --%s; did you mean --%s?", name, meant);
    return atl_fail(r->err, ATL_E_INVALID, name, "unknown option --%s; see atoll %s --help", name,
                    cli_typed_words(r->args, r->arena));
}

/* Reads an option that is no parameter of the method. */
static enum atl_code read_other_option(struct reader *r, const char *name, const char *inline_value)
{
    const bool selects = strcmp(name, "tag") == 0 && cli_takes_guests(r->args);
    if (!selects && !cli_view_has_option(r->args, name))
        return refuse_option(r, name);
    const char *value = read_value(r, inline_value);
    if (value == NULL || (selects && value[0] == '\0'))
        return atl_fail(r->err, ATL_E_INVALID, name, "--%s needs a value", name);
    if (!selects)
        return cli_view_add_option(r->args, name, value, r->arena, r->err);
    if (r->args->tag != NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "--tag can be given only once");
    r->args->tag = value;
    return ATL_OK;
}

/* "--publish 80 --publish 443" means "--publish 80,443". Returns false for the first entry, and for other
 * options. */
static bool extend_list(struct reader *r, const struct atl_field *field, const char *value)
{
    if (!atl_text_is(field->format, "published-port-list") && !atl_text_is(field->format, "guest-alias-list"))
        return false;
    struct atl_param *given = ATL_FIND(r->args->params, r->args->count, name, field->name);
    if (given != NULL)
        given->value = atl_arena_format(r->arena, "%s,%s", given->value, value);
    return given != NULL;
}

static enum atl_code read_parameter(struct reader *r, const char *name, const char *inline_value)
{
    const struct atl_field *field = find_field(r, &name);
    if (field == NULL)
        return read_other_option(r, name, inline_value);
    const char *value = inline_value;
    if (value == NULL && field->kind == ATL_KIND_BOOL && !has_boolean_value(r))
        value = "1";
    if (value == NULL)
        value = read_value(r, NULL);
    if (value == NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "--%s needs a value", name);
    if (cli_runs_program(r->args)) /* --env is a secret only for the logs of the node */
        return add_param(r, name, value);
    if ((field->flags & ATL_F_SECRET) && !r->args->is_link && strcmp(value, "-") != 0 && value[0] != '@')
        return atl_fail(r->err, ATL_E_INVALID, name,
                        "--%s is a secret and is not accepted on the command line: use - to read it from "
                        "standard input, or @FILE",
                        name);
    if (extend_list(r, field, value))
        return ATL_OK;
    ATL_TRY(add_param(r, name, value));
    /* Links take texts literally, because scripts for the original tools expect that. */
    if (inline_value == NULL && !r->args->is_link && cli_option_reads_text(r->args->command->rpc, field))
        r->args->reads_text[r->args->count - 1] = strcmp(value, "-") == 0 || value[0] == '@';
    return ATL_OK;
}

/* "atoll events --follow" means "atoll events follow". Filters may come before the flag. */
static bool read_follow(struct reader *r, const char *name)
{
    struct cli_args *args = r->args;
    if (args->noun == NULL || strcmp(args->noun, "events") != 0)
        return false;
    const struct cli_command *follow = cli_commands_find(r->commands, "events", "follow");
    bool is_flag = strcmp(name, "follow") == 0;
    if (args->verb == NULL && (is_flag || cli_command_field(follow, name) != NULL)) {
        args->verb = follow->verb;
        args->command = follow;
    }
    return is_flag && args->command == follow;
}

/* "atoll changes" means "atoll changes list". */
static void assume_list(struct reader *r)
{
    struct cli_args *args = r->args;
    if (args->command != NULL || args->noun == NULL || strcmp(args->noun, "changes") != 0)
        return;
    args->command = cli_commands_find(r->commands, "changes", "list");
    args->verb = args->command->verb;
}

static enum atl_code read_link_option(struct reader *r, const struct cli_link_option *option,
                                      const char *inline_value)
{
    const bool is_bare = option->value == NULL && inline_value == NULL && !has_boolean_value(r);
    const char *value = is_bare ? "1" : read_value(r, inline_value);
    if (value == NULL)
        return atl_fail(r->err, ATL_E_INVALID, option->name, "--%s needs a value", option->name);
    if (strcmp(option->name, "output-format") == 0)
        return read_output(r, value);
    if (strcmp(option->name, "quiet") == 0 && r->args->command != NULL &&
        cli_command_field(r->args->command, "quiet") != NULL)
        ATL_TRY(add_param(r, "quiet", value)); /* a backup also shortens its log */
    return cli_link_set(r->args, option, value, r->err);
}

static enum atl_code read_named_option(struct reader *r, const char *name, const char *inline_value)
{
    size_t offset = 0;
    if (strcmp(name, "env-file") == 0 && cli_takes_variables(r->args->ct_command ?: r->args->command)) {
        const char *path = read_value(r, inline_value); /* cli_variables_read() replaces the parameter */
        return path != NULL ? add_param(r, name, path)
                            : atl_fail(r->err, ATL_E_INVALID, name, "--%s needs a value", name);
    }
    if (find_own_option(r, name, &offset)) {
        const char *value = read_value(r, inline_value);
        if (value == NULL)
            return atl_fail(r->err, ATL_E_INVALID, name, "--%s needs a value", name);
        if (offset == SIZE_MAX)
            return read_output(r, value);
        *(const char **)(void *)((char *)r->args + offset) = value;
        return ATL_OK;
    }
    if (strcmp(name, "follow") == 0 && r->args->verb != NULL && strcmp(r->args->verb, "journal") == 0) {
        r->args->follows = true;
        return ATL_OK;
    }
    if (read_follow(r, name))
        return ATL_OK;
    bool parameter =
        r->args->command != NULL && atl_message_field(r->args->command->rpc->input, name) != NULL;
    if (strcmp(name, "token") == 0 && !parameter)
        return atl_fail(
            r->err, ATL_E_INVALID, "token",
            "a token is not accepted on the command line: set ATOLL_TOKEN, or use --token-file FILE");
    assume_list(r);
    if (r->args->command == NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "unknown option --%s; see atoll --help", name);
    return read_parameter(r, name, inline_value);
}

/* A link expands a name only if no option has it. */
static enum atl_code read_option(struct reader *r, const char *word)
{
    const char *equals = strchr(word, '=');
    const char *inline_value = equals != NULL ? equals + 1 : NULL;
    const char *name = equals != NULL ? atl_arena_strndup(r->arena, word, (size_t)(equals - word)) : word;
    size_t offset = 0;
    if (equals == NULL && read_flag(r, name))
        return ATL_OK;
    if (!r->args->is_link)
        return read_named_option(r, name, inline_value);
    const bool is_known = cli_link_find_option(r->args, name) != NULL || find_own_option(r, name, &offset) ||
                          (r->args->command != NULL && find_field(r, &name) != NULL);
    if (!is_known)
        ATL_TRY(cli_link_expand_option(r->args, &name, r->arena, r->err));
    const struct cli_link_option *option = cli_link_find_option(r->args, name);
    return option != NULL ? read_link_option(r, option, inline_value)
                          : read_named_option(r, name, inline_value);
}

/* pvesh accepts "nodes" and "/nodes/" for "/nodes". The top becomes "". */
static const char *normalize_path(const char *path, struct atl_arena *arena)
{
    path += strspn(path, "/");
    int length = (int)strlen(path);
    while (length > 0 && path[length - 1] == '/')
        length--;
    return length > 0 ? atl_arena_format(arena, "/%.*s", length, path) : "";
}

static enum atl_code read_api(struct reader *r, const char *word)
{
    if (r->args->verb == NULL) {
        r->args->verb = word;
        return ATL_OK;
    }
    if (r->args->command != NULL && r->has_seen_dashes &&
        cli_command_field(r->args->command, "command") != NULL)
        return add_param(r, "command", word);
    if (r->args->command != NULL || r->args->link.path != NULL)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "unexpected argument '%s'", word);
    const char *path = r->args->is_link ? normalize_path(word, r->arena) : word;
    r->args->command = cli_commands_match(r->commands, r->args->verb, path[0] != '\0' ? path : "/", r->arena,
                                          r->args->params, &r->args->count);
    if (r->args->link.form == CLI_FORM_CHILDREN) /* a path may have children and no method */
        r->args->link.path = path;
    else if (r->args->command == NULL)
        return atl_fail(r->err, ATL_E_ABSENT, NULL, "there is no method '%s' for the path %s", r->args->verb,
                        word);
    return ATL_OK;
}

/* Node commands accept the name without --node: "atoll node drain n2". */
static bool accepts_node_argument(const struct cli_args *args)
{
    return args->node == NULL && strcmp(args->noun, "node") == 0 &&
           atl_message_field(args->command->rpc->input, "node") != NULL;
}

/*
 * Reads the longest run of words that names a command. Without such a run, it reads the words with which some
 * command begins. args->verb gets the words that were read.
 */
static void read_verb(struct reader *r)
{
    struct cli_args *args = r->args;
    const int first = r->at;
    const char *words = args->verb = r->argv[first];
    for (int last = first; last < r->argc && last < first + VERB_WORDS_MAX; last++) {
        if (last > first)
            words = atl_arena_format(r->arena, "%s %s", words, r->argv[last]);
        const struct cli_command *command = cli_commands_find(r->commands, args->noun, words);
        if (command == NULL && !args->is_link)
            command = cli_commands_find_synonym(r->commands, args->noun, words, r->arena);
        if (command == NULL && (args->command != NULL ||
                                *cli_commands_next_words(r->commands, args->noun, words, r->arena) == NULL))
            continue;
        args->command = command;
        args->verb = words;
        r->at = last;
    }
}

/* Reports an unknown verb. After an object, as in "atoll ha rule", it lists the possible next words. */
static enum atl_code no_such_verb(struct reader *r)
{
    const struct cli_args *args = r->args;
    const char *next = r->at + 1 < r->argc ? r->argv[r->at + 1] : "";
    ATL_BUF_AT_EXIT struct atl_buf more = {0};
    for (const char **word = cli_commands_next_words(r->commands, args->noun, args->verb, r->arena);
         *word != NULL; word++)
        atl_buf_printf(&more, "%s%s", more.length > 0 ? ", " : "", *word);
    if (more.length > 0 && (atl_text_is(next, "--help") || atl_text_is(next, "-h") || args->help))
        return ATL_OK;
    const char *meant = more.length > 0 ? cli_suggest_verb(r->commands, args, args->verb, next, r->arena)
                                        : cli_suggest_verb(r->commands, args, NULL, args->verb, r->arena);
    if (meant != NULL)
        return atl_fail(r->err, ATL_E_INVALID, NULL,
                        "unknown command 'atoll %s %s%s%s'; did you mean 'atoll %s'?", args->noun, args->verb,
                        more.length > 0 ? " " : "", more.length > 0 ? next : "", meant);
    if (more.length > 0)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "'atoll %s %s' must be followed by one of: %s",
                        args->noun, args->verb, more.data);
    return atl_fail(r->err, ATL_E_INVALID, NULL, "unknown command 'atoll %s %s'; see atoll %s --help",
                    args->noun, args->verb, args->noun);
}

static enum atl_code add_fixed_params(struct reader *r)
{
    const struct cli_shortcut *shortcut = r->args->command->shortcut;
    for (size_t i = 0; shortcut != NULL && i < shortcut->count; i++)
        ATL_TRY(add_param(r, shortcut->params[i].name, shortcut->params[i].value));
    return ATL_OK;
}

/* All other words belong to the program, except the first "--". */
static void read_program(struct reader *r)
{
    struct cli_args *args = r->args;
    args->program = atl_arena_array(r->arena, const char *, (size_t)r->argc);
    for (; r->at < r->argc; r->at++)
        if (r->has_seen_dashes || strcmp(r->argv[r->at], "--") != 0)
            args->program[args->program_count++] = r->argv[r->at];
        else
            r->has_seen_dashes = true;
}

/* Returns the name of a link's first positional argument that has no value yet, or NULL. */
static const char *next_link_name(const struct reader *r)
{
    for (const char *at = r->args->link.names; at != NULL && *at != '\0'; at += strspn(at, " ")) {
        const char *name = atl_arena_strndup(r->arena, at, strcspn(at, " "));
        if (!was_given(r->args, name) && cli_link_value(r->args, name) == NULL)
            return name;
        at += strlen(name);
    }
    return NULL;
}

/* The guest of a backup may have been deleted, so its name is not looked up. */
static enum atl_code add_guest_filter(struct reader *r, const char *word)
{
    if (cli_is_id(word))
        return cli_view_add_option(r->args, "vmid", word, r->arena, r->err);
    const char *pattern = cli_lists_guests(r->args) ? atl_arena_format(r->arena, "*%s*", word) : word;
    return cli_view_add_option(r->args, "name", pattern, r->arena, r->err);
}

static enum atl_code read_further_argument(struct reader *r, const char *word)
{
    const struct cli_args *args = r->args;
    if (cli_lists_guests(args) || cli_lists_backups(args))
        return add_guest_filter(r, word);
    if (cli_takes_guests(args))
        return add_param(r, "vmid", word);
    const char *name = args->everyday != NULL ? args->everyday->argument : NULL;
    if (atl_text_is(name, "name") && cli_is_id(word))
        name = "newid";
    if (name != NULL && !was_given(args, name))
        return add_param(r, name, word);
    if (args->everyday != NULL && atl_text_is(args->everyday->word, "shell"))
        return atl_fail(r->err, ATL_E_INVALID, NULL, "unexpected argument '%s'; 'atoll exec' runs a program",
                        word);
    return atl_fail(r->err, ATL_E_INVALID, NULL, "unexpected argument '%s'; options begin with --", word);
}

static enum atl_code read_argument(struct reader *r, const char *word)
{
    struct cli_args *args = r->args;
    const char *name = next_link_name(r);
    if (args->command == NULL) /* after the help of an object */
        return ATL_OK;
    const struct cli_link_option *option = name != NULL ? cli_link_find_option(args, name) : NULL;
    if (name != NULL)
        return option != NULL ? cli_link_set(args, option, word, r->err) : add_param(r, name, word);
    if (args->link.form == CLI_FORM_EXEC)
        return add_param(r, "command", word);
    if (cli_copies_files(args)) {
        args->program = args->program ?: atl_arena_array(r->arena, const char *, (size_t)r->argc);
        args->program[args->program_count++] = word;
        return ATL_OK;
    }
    if (cli_runs_program(args) && was_given(args, "vmid")) {
        read_program(r);
        return ATL_OK;
    }
    if (r->positional_at == r->positionals && accepts_node_argument(args)) {
        args->node = word;
        return ATL_OK;
    }
    if (args->command->rpc->path != NULL && strcmp(args->command->rpc->path, "/nodes/{node}/vzdump") == 0)
        return add_param(r, "vmid", word); /* any number of guests */
    if (r->positional_at == r->positionals || args->link.names != NULL)
        return read_further_argument(r, word);
    return add_param(r, r->positional[r->positional_at++], word);
}

static enum atl_code read_command(struct reader *r)
{
    struct cli_args *args = r->args;
    read_verb(r);
    if (args->command == NULL)
        return no_such_verb(r);
    if (args->everyday != NULL)
        args->ct_command = cli_commands_find_any(r->commands, "ct", args->verb, r->arena);
    if (r->at + 1 < r->argc) /* "vm snapshot lst" is a command with the argument "lst" */
        args->meant = cli_suggest_verb(r->commands, args, args->verb, r->argv[r->at + 1], r->arena);
    r->positionals = cli_positionals(args->command->rpc, r->arena, r->positional);
    return add_fixed_params(r);
}

static enum atl_code read_first_word(struct reader *r, const char *word)
{
    struct cli_args *args = r->args;
    args->everyday = args->is_link ? NULL : cli_everyday_find(word);
    if (args->everyday != NULL && args->everyday->noun == NULL) {
        args->command = cli_guest_list_command(r->arena);
        args->noun = args->command->noun;
        args->verb = word;
        return add_fixed_params(r);
    }
    args->noun = args->everyday != NULL ? args->everyday->noun : word;
    if (args->everyday != NULL)
        return read_command(r);
    if (strcmp(word, "api") == 0 || cli_commands_find(r->commands, word, NULL) != NULL)
        return ATL_OK;
    const char *meant = cli_suggest_noun(r->commands, word, r->arena);
    if (meant != NULL)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "unknown command '%s'; did you mean 'atoll %s'?", word,
                        meant);
    return atl_fail(r->err, ATL_E_INVALID, NULL, "unknown command '%s'; see atoll --help", word);
}

static enum atl_code read_word(struct reader *r, const char *word)
{
    struct cli_args *args = r->args;
    if (args->noun == NULL && strcmp(word, "help") == 0)
        args->help = true;
    else if (args->noun == NULL && args->help && strcmp(word, "all") == 0)
        args->help_all = true;
    else if (args->noun == NULL && strcmp(word, "version") == 0)
        args->version = true;
    else if (args->noun == NULL)
        return read_first_word(r, word);
    else if (strcmp(args->noun, "api") == 0)
        return read_api(r, word);
    else
        return args->verb == NULL ? read_command(r) : read_argument(r, word);
    return ATL_OK;
}

/* A volume id such as "local:iso/a.iso" includes its storage, so the storage argument is optional. */
static enum atl_code add_storage(struct reader *r)
{
    struct cli_args *args = r->args;
    const struct atl_field *field =
        args->command != NULL ? atl_message_field(args->command->rpc->input, "storage") : NULL;
    if (field == NULL || (field->flags & ATL_F_PATH) == 0)
        return ATL_OK;
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "storage") == 0 && strchr(args->params[i].value, ':') != NULL &&
            atl_message_field(args->command->rpc->input, "volume") != NULL && !was_given(args, "volume"))
            args->params[i].name = "volume";
    if (was_given(args, "storage"))
        return ATL_OK;
    for (size_t i = 0; i < args->count; i++) {
        const char *volume = args->params[i].value;
        size_t length = strcspn(volume, ":");
        if (strcmp(args->params[i].name, "volume") == 0 && volume[length] == ':')
            return add_param(r, "storage", atl_arena_strndup(r->arena, volume, length));
    }
    return ATL_OK;
}

static enum atl_code check_positionals(const struct reader *r)
{
    const struct cli_args *args = r->args;
    if (cli_is_launch(args->command->rpc) || args->link.form == CLI_FORM_FACTORS ||
        args->command->rpc == &atl_rpc_changes_v1_Changes_UndoActions)
        return ATL_OK;
    for (size_t i = r->positional_at; i < r->positionals; i++) {
        const char *name = r->positional[i];
        if (was_given(args, name))
            continue;
        if (strcmp(name, "node") == 0)
            return atl_fail(r->err, ATL_E_INVALID, name, "which node? atoll %s %s NODE", args->command->noun,
                            args->command->verb);
        return atl_fail(r->err, ATL_E_INVALID, name, "%s is missing; see atoll %s --help",
                        args->everyday != NULL && i == 0 ? "the guest" : name,
                        cli_typed_words(args, r->arena));
    }
    return ATL_OK;
}

static enum atl_code check_complete(struct reader *r)
{
    struct cli_args *args = r->args;
    if (args->help || args->version || args->noun == NULL || args->link.form == CLI_FORM_CHILDREN)
        return ATL_OK;
    assume_list(r);
    if (args->command == NULL && strcmp(args->noun, "doctor") == 0)
        args->command = cli_commands_find(r->commands, "doctor", NULL);
    if (args->command != NULL && args->command->rpc == &atl_rpc_node_v1_NodeUpgrades_Upgrade)
        return ATL_OK; /* --all takes the place of the nodes */
    if (args->command == NULL)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "a verb is required; see atoll %s --help", args->noun);
    ATL_TRY(cli_guest_values_read(args, r->arena, r->err));
    if (cli_takes_guests(args))
        return cli_guests_finish(args, r->arena, r->err);
    if (cli_copies_files(args))
        return cli_copy_finish(args, r->arena, r->err);
    ATL_TRY(check_positionals(r));
    if (cli_runs_program(args) && args->program_count == 0)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "the program is missing; write it after the id and --");
    return args->is_link ? cli_link_finish(r->commands, args, r->arena, r->err) : ATL_OK;
}

/* -o FORM, -o=FORM and -oFORM. Another word that begins so may be an argument. */
static bool names_output(const char *word)
{
    static const char *const words[] = {"-o", "-ojson", "-oyaml", "-ocsv", "-otable"};
    return atl_text_begins(word, "-o=") || ATL_TEXTS_HAVE(words, ATL_COUNT(words), word);
}

/* Returns the option for which a word such as -y stands in this command, or NULL. */
static const char *long_option_of(const struct cli_args *args, const char *word)
{
    if (strcmp(word, "-r") == 0 && cli_copies_files(args))
        return "recursive=1";
    if (strcmp(word, "-f") == 0 && cli_reads_log(args->command))
        return "follow";
    return strcmp(word, "-y") == 0 && cli_takes_guests(args) ? "yes" : NULL;
}

static enum atl_code read_next(struct reader *r, const char *word)
{
    const bool is_link = r->args->is_link;
    if (r->has_seen_dashes)
        return read_word(r, word);
    if (atl_text_begins(word, "--") && word[2] != '\0')
        return read_option(r, word + 2);
    if (strcmp(word, "-h") == 0 || (is_link && cli_link_is_option(word)))
        return read_option(r, word + 1);
    if (!is_link && names_output(word))
        return read_named_option(r, "output", word[2] == '\0' ? NULL : word + 2 + (word[2] == '='));
    const char *option = long_option_of(r->args, word);
    if (option != NULL)
        return read_option(r, option);
    if (word[0] == '-' && word[1] != '-' && (cli_takes_guests(r->args) || cli_lists_guests(r->args)))
        return atl_fail(r->err, ATL_E_INVALID, NULL, "unexpected argument '%s'; options begin with --", word);
    if (strcmp(word, "--") != 0 || !(is_link || cli_runs_program(r->args)))
        return read_word(r, word);
    r->has_seen_dashes = true;
    return ATL_OK;
}

enum atl_code cli_args_parse(const struct cli_commands *commands, int argc, const char *const *argv,
                             struct atl_arena *arena, struct cli_args *ret_args, struct atl_error *err)
{
    *ret_args = (struct cli_args){.is_link = ret_args->is_link,
                                  .link = {.form = ret_args->link.form,
                                           .program = ret_args->link.program,
                                           .names = ret_args->link.names}};
    struct reader r = {
        .commands = commands, .arena = arena, .args = ret_args, .err = err, .argv = argv, .argc = argc};
    for (r.at = 1; r.at < argc; r.at++)
        ATL_TRY(read_next(&r, argv[r.at]));
    ATL_TRY(add_storage(&r));
    return check_complete(&r);
}
