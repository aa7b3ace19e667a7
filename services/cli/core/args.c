/* Parses the command line according to the contract. */
#include "core/core.h"

#include <string.h>

#include "atoll/export/v1/pve.atl.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/local/v1/local.atl.h"
#include "atoll/lxc/v1/launch.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/qemu/v1/launch.atl.h"
#include "core/link.h"
#include "pure/number.h"
#include "pure/text.h"

enum { VERB_WORDS_MAX = 4 }; /* as in tools/contract/commands.py */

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
    else if (strcmp(value, "table") == 0 || (r->args->is_link && strcmp(value, "text") == 0))
        r->args->output = CLI_OUTPUT_TABLE;
    else
        return atl_fail(r->err, ATL_E_INVALID, "output", "%s, json, json-pretty or yaml, not '%s'",
                        r->args->is_link ? "--output-format must be text" : "--output must be table", value);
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

static bool runs_program(const struct cli_args *args)
{
    return args->command != NULL && args->command->rpc == &atl_rpc_local_v1_Lxc_Exec;
}

/*
 * Returns true if the next word is the value of a boolean option. After an option of a link, a word that is
 * no boolean is an argument: "pct destroy --purge 200".
 */
static bool has_boolean_value(const struct reader *r)
{
    bool value = false;
    if (r->at + 1 >= r->argc)
        return false;
    const char *next = r->argv[r->at + 1];
    if (r->args->is_link || runs_program(r->args))
        return atl_bool_from_text(next, &value);
    return !atl_text_begins(next, "--");
}

/* Accepts - and _ in option names: --max-restart also finds max_restart. */
static const struct atl_field *find_field(struct reader *r, const char **name)
{
    const struct atl_field *field = cli_command_field(r->args->command, *name);
    static const char marks[] = {'-', '_'};
    for (size_t i = 0; i < ATL_COUNT(marks) && field == NULL; i++) {
        char *other = atl_arena_strdup(r->arena, *name);
        for (char *at = other; *at != '\0'; at++)
            if (*at == marks[i])
                *at = marks[1 - i];
        field = cli_command_field(r->args->command, other);
        if (field != NULL)
            *name = other;
    }
    return field;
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
    return atl_fail(r->err, ATL_E_INVALID, name, "unknown option --%s; see atoll %s %s --help", name,
                    command->noun, command->verb);
}

static enum atl_code read_parameter(struct reader *r, const char *name, const char *inline_value)
{
    const struct atl_field *field = find_field(r, &name);
    if (field == NULL)
        return refuse_option(r, name);
    const char *value = inline_value;
    if (value == NULL && field->kind == ATL_KIND_BOOL && !has_boolean_value(r))
        value = "1";
    if (value == NULL)
        value = read_value(r, NULL);
    if (value == NULL)
        return atl_fail(r->err, ATL_E_INVALID, name, "--%s needs a value", name);
    if ((field->flags & ATL_F_SECRET) && !r->args->is_link && strcmp(value, "-") != 0 && value[0] != '@')
        return atl_fail(r->err, ATL_E_INVALID, name,
                        "--%s is a secret and is not accepted on the command line: use - to read it from "
                        "standard input, or @FILE",
                        name);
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
    return cli_link_set(r->args, option, value, r->err);
}

static enum atl_code read_named_option(struct reader *r, const char *name, const char *inline_value)
{
    size_t offset = 0;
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

/* A command that affects all guests of a node needs an explicit node name. */
static bool acts_on_a_node(const struct atl_rpc *rpc)
{
    static const char area[] = "atoll.node.";
    return rpc->verb != ATL_GET && atl_text_begins(rpc->service->name, area);
}

/* Returns true for the {node} of /nodes/{node}, unless the command changes or deletes that node. */
static bool is_implicit_node(const struct atl_rpc *rpc, const char *path, const char *name, size_t length,
                             const char *rest)
{
    static const char own[] = "/nodes/{node}";
    return length == 4 && atl_text_begins(name, "node") && atl_text_begins(path, own) &&
           (rpc->verb != ATL_DELETE || rest[0] != '\0') && !acts_on_a_node(rpc);
}

static bool is_required(const struct atl_rpc *rpc, const char *name)
{
    const struct atl_field *field = atl_message_field(rpc->input, name);
    return field != NULL && (field->flags & ATL_F_REQUIRED);
}

bool cli_is_launch(const struct atl_rpc *rpc)
{
    return rpc == &atl_rpc_qemu_v1_Launcher_Launch || rpc == &atl_rpc_lxc_v1_Launcher_Launch;
}

/* The commands of atoll.image take the required parameters that name things as arguments. */
static size_t list_image_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS])
{
    static const char *const known[] = {"id", "storage", "image", "template", "reference", "url"};
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(known); i++)
        if (is_required(rpc, known[i]))
            names[count++] = known[i];
    return count;
}

static bool creates_in_network(const struct atl_rpc *rpc)
{
    return rpc->verb == ATL_POST && (atl_text_begins(rpc->service->name, "atoll.sdn.") ||
                                     atl_text_begins(rpc->service->name, "atoll.firewall."));
}

/* Such a command takes the name of the new object after the path parameters. */
static size_t add_network_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS],
                                      size_t count)
{
    static const char *const known[] = {"name",       "subnet", "node_id", "ip", "vnet",         "zone",
                                        "controller", "ipam",   "dns",     "id", "route-map-id", "group"};
    size_t i = 0;
    while (i < ATL_COUNT(known) && !is_required(rpc, known[i]))
        i++;
    if (i < ATL_COUNT(known) && (count == 0 || strcmp(names[count - 1], known[i]) != 0))
        names[count++] = known[i];
    if (is_required(rpc, "cidr"))
        names[count++] = "cidr";
    return count;
}

static size_t list_positionals(const struct atl_rpc *rpc, struct atl_arena *arena,
                               const char *names[CLI_POSITIONALS])
{
    /* If the path has no positional parameters, these are positional when they are required. */
    static const char *const more[] = {"vmid",   "clustername", "hostname",      "address", "sid",
                                       "group",  "rule",        "poolid",        "userid",  "groupid",
                                       "roleid", "storage",     "resource-mode", "store",   "path",
                                       "source", "file",        "destination",   "volume",  "iface"};
    const char *path = rpc->path ?: "";
    size_t count = 0;
    if (cli_is_launch(rpc)) {
        names[count++] = "image";
        names[count++] = rpc == &atl_rpc_qemu_v1_Launcher_Launch ? "name" : "hostname";
        return count;
    }
    if (atl_text_begins(rpc->service->name, "atoll.image."))
        return list_image_positionals(rpc, names);
    for (const char *at = path; (at = strchr(at, '{')) != NULL;) {
        const char *name = at + 1;
        size_t length = strcspn(name, "}");
        at = name + length + 1;
        if (!is_implicit_node(rpc, path, name, length, at) && count < CLI_POSITIONALS)
            names[count++] = atl_arena_strndup(arena, name, length);
    }
    if (creates_in_network(rpc))
        return add_network_positionals(rpc, names, count);
    if (count > 0) { /* a required target node follows the path parameters */
        if (strstr(path, "{node}") == NULL && is_required(rpc, "node") && count < CLI_POSITIONALS)
            names[count++] = "node";
        return count;
    }
    if (is_required(rpc, "rule") && is_required(rpc, "type"))
        names[count++] = "type"; /* "rule create node-affinity NAME" */
    for (size_t i = 0; i < ATL_COUNT(more) && count < CLI_POSITIONALS; i++)
        if (is_required(rpc, more[i]))
            names[count++] = more[i];
    return count;
}

static size_t list_fleet_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS])
{
    static const char *const known[] = {"fleet", "count", "member", "userid"};
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(known); i++)
        if (is_required(rpc, known[i]))
            names[count++] = known[i];
    return count;
}

size_t cli_positionals(const struct atl_rpc *rpc, struct atl_arena *arena, const char *names[CLI_POSITIONALS])
{
    if (is_required(rpc, "fleet"))
        return list_fleet_positionals(rpc, names);
    if (rpc == &atl_rpc_node_v1_NodeUpgrades_Upgrade)
        names[0] = "nodes";
    else if (rpc->service == &atl_svc_kubernetes_v1_Clusters && is_required(rpc, "name"))
        names[0] = "name";
    else if (is_required(rpc, "plan") || is_required(rpc, "site"))
        names[0] = is_required(rpc, "plan") ? "plan" : "site";
    else if (rpc == &atl_rpc_export_v1_Pve_Export)
        names[0] = "folder"; /* atoll does not send it */
    else
        return list_positionals(rpc, arena, names);
    return 1;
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
        if (command == NULL && args->command == NULL) /* among former names, the shortest wins */
            command = cli_commands_find_former(r->commands, args->noun, words);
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
    ATL_BUF_AT_EXIT struct atl_buf more = {0};
    for (const char **word = cli_commands_next_words(r->commands, args->noun, args->verb, r->arena);
         *word != NULL; word++)
        atl_buf_printf(&more, "%s%s", more.length > 0 ? ", " : "", *word);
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

static enum atl_code read_argument(struct reader *r, const char *word)
{
    struct cli_args *args = r->args;
    const char *name = next_link_name(r);
    const struct cli_link_option *option = name != NULL ? cli_link_find_option(args, name) : NULL;
    if (name != NULL)
        return option != NULL ? cli_link_set(args, option, word, r->err) : add_param(r, name, word);
    if (args->link.form == CLI_FORM_EXEC)
        return add_param(r, "command", word);
    if (runs_program(args) && was_given(args, "vmid")) {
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
        return atl_fail(r->err, ATL_E_INVALID, NULL, "unexpected argument '%s'; options begin with --", word);
    return add_param(r, r->positional[r->positional_at++], word);
}

static enum atl_code read_word(struct reader *r, const char *word)
{
    struct cli_args *args = r->args;
    if (args->noun == NULL && strcmp(word, "help") == 0) {
        args->help = true;
        return ATL_OK;
    }
    if (args->noun == NULL) {
        args->noun = word;
        if (strcmp(word, "api") != 0 && cli_commands_find(r->commands, word, NULL) == NULL)
            return atl_fail(r->err, ATL_E_INVALID, NULL, "unknown command '%s'; see atoll --help", word);
        return ATL_OK;
    }
    if (strcmp(args->noun, "api") == 0)
        return read_api(r, word);
    if (args->verb == NULL) {
        read_verb(r);
        if (args->command == NULL)
            return no_such_verb(r);
        r->positionals = cli_positionals(r->args->command->rpc, r->arena, r->positional);
        return add_fixed_params(r);
    }
    return read_argument(r, word);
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
    const bool are_optional = cli_is_launch(args->command->rpc) || args->link.form == CLI_FORM_FACTORS;
    for (size_t i = r->positional_at; i < r->positionals && !are_optional; i++)
        if (!was_given(args, r->positional[i]) && strcmp(r->positional[i], "node") == 0)
            return atl_fail(r->err, ATL_E_INVALID, "node", "which node? atoll %s %s NODE",
                            args->command->noun, args->command->verb);
        else if (!was_given(args, r->positional[i]))
            return atl_fail(r->err, ATL_E_INVALID, r->positional[i], "%s is missing; see atoll %s %s --help",
                            r->positional[i], args->command->noun, args->command->verb);
    if (runs_program(args) && args->program_count == 0)
        return atl_fail(r->err, ATL_E_INVALID, NULL, "the program is missing; write it after the id and --");
    return args->is_link ? cli_link_finish(r->commands, args, r->arena, r->err) : ATL_OK;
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
    if (strcmp(word, "--") != 0 || !(is_link || runs_program(r->args)))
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
