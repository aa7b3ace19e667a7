/* Finds completions in the contract, and the list call that returns further candidates. */
#include <stdio.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/image/v1/catalogue.atl.h"
#include "core/core.h"
#include "core/everyday.h"
#include "core/guests.h"
#include "core/view.h"
#include "pure/base/text.h"

void cli_offer(struct atl_buf *out, const char *word, const char *typed)
{
    if (atl_text_begins(word, typed))
        atl_buf_printf(out, "%s\n", word);
}

static void offer_options(const struct cli_args *args, const char *typed, struct atl_buf *out)
{
    const struct cli_command *command = args->command;
    char option[ATL_FIELD_MAX + 8];
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const struct atl_field **field = cli_option_fields(command->rpc, &arena);
         command->shortcut == NULL && *field != NULL; field++) {
        (void)snprintf(option, sizeof option, "--%s%s", (*field)->name,
                       (*field)->flags & ATL_F_NUMBERED ? "0" : "");
        cli_offer(out, option, typed);
    }
    for (const struct cli_file_option *file = cli_file_options(command); file->name != NULL; file++) {
        (void)snprintf(option, sizeof option, "--%s", file->name);
        cli_offer(out, option, typed);
    }
    static const char *const common[] = {"--help", "--host", "--node", "--output", "--no-follow"};
    for (size_t i = 0; i < ATL_COUNT(common); i++)
        cli_offer(out, common[i], typed);
    static const char *const of_lists[] = {"--columns", "--filter", "--sort", "--status", "--tag", "--type"};
    for (size_t i = 0; i < ATL_COUNT(of_lists); i++)
        if (cli_view_has_option(args, of_lists[i] + 2) && cli_command_field(command, of_lists[i] + 2) == NULL)
            cli_offer(out, of_lists[i], typed);
    if (cli_takes_guests(args))
        cli_offer(out, "--tag", typed);
    if (cli_takes_guests(args) && cli_action_of(args)->deletes)
        cli_offer(out, "--yes", typed);
}

static void offer_nouns(const struct cli_commands *commands, const char *typed, struct atl_buf *out)
{
    const char *previous = "";
    for (size_t i = 0; i < commands->count; i++) {
        if (strcmp(commands->items[i].noun, previous) != 0)
            cli_offer(out, commands->items[i].noun, typed);
        previous = commands->items[i].noun;
    }
    static const char *const others[] = {"api", "ct", "help", "user", "version", "vm"};
    for (const struct cli_everyday *row = cli_everyday_commands; row->word != NULL; row++)
        if (row->summary != NULL)
            cli_offer(out, row->word, typed);
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        cli_offer(out, others[i], typed);
}

static void offer_verbs(const struct cli_commands *commands, const struct cli_args *args, const char *typed,
                        struct atl_arena *arena, struct atl_buf *out)
{
    for (const char **word = cli_commands_next_words(commands, args->noun, args->verb, arena); *word != NULL;
         word++)
        cli_offer(out, *word, typed);
}

/* True after the words "vm snapshot": they are short for "vm snapshot create", but also an object. */
static bool ends_with_object(const struct cli_commands *commands, const struct cli_args *args,
                             struct atl_arena *arena)
{
    return args->count == 0 && cli_commands_find(commands, args->noun, args->verb) == NULL &&
           *cli_commands_next_words(commands, args->noun, args->verb, arena) != NULL;
}

/* --- candidates from the running node --- */

/*
 * name is "userid" or "volume=volid": a parameter and, if different, the row key that holds its values.
 * Returns the key, or NULL if name is for another parameter.
 */
static const char *key_for(const char *name, const char *parameter)
{
    size_t length = strcspn(name, "=");
    if (strlen(parameter) != length || strncmp(name, parameter, length) != 0)
        return NULL;
    return name[length] == '=' ? name + length + 1 : name;
}

static const char *value_of(const struct cli_args *args, const char *name, size_t length)
{
    for (size_t i = 0; i < args->count; i++)
        if (strlen(args->params[i].name) == length && strncmp(args->params[i].name, name, length) == 0)
            return args->params[i].value;
    return NULL;
}

/* Fills the path parameters of the list call from the words typed so far. The node is added later. */
static bool fill_path_params(const struct atl_rpc *rpc, const struct cli_args *args, struct cli_live *live)
{
    for (const char *at = rpc->path; (at = strchr(at, '{')) != NULL;) {
        size_t length = strcspn(++at, "}");
        const char *value = value_of(args, at, length);
        if (length == strlen("node") && strncmp(at, "node", length) == 0)
            continue;
        if (value == NULL || live->count == ATL_COUNT(live->params))
            return false;
        for (size_t i = 0; i < rpc->input->count; i++)
            if (strncmp(rpc->input->fields[i].name, at, length) == 0 &&
                rpc->input->fields[i].name[length] == '\0')
                live->params[live->count++] = (struct atl_param){rpc->input->fields[i].name, value};
    }
    return true;
}

/* Returns true if the candidates are guests, tags, snapshots or images. The contract names the other lists.
 */
static bool find_guest_list(const struct cli_commands *commands, const struct cli_args *args,
                            const char *parameter, struct cli_live *live)
{
    const bool is_tag = strcmp(parameter, "tag") == 0 && cli_command_field(args->command, "tag") == NULL;
    if (is_tag || strcmp(parameter, "vmid") == 0 || strcmp(parameter, "vms") == 0) {
        live->rpc = &atl_rpc_cluster_v1_Cluster_ListResources;
        live->key = is_tag ? "tags" : "vmid";
        live->other_key = is_tag || args->is_link ? NULL : "name";
        live->type = cli_wanted_type(args);
        live->params[live->count++] = (struct atl_param){"type", "vm"};
    } else if (strcmp(parameter, "snapname") == 0 && cli_args_value(args, "vmid") != NULL) {
        const struct cli_command *list = cli_commands_find(commands, args->command->noun, "snapshot list");
        live->rpc = list != NULL && !cli_takes_guests(args) ? list->rpc : NULL;
        live->key = "name";
        live->params[live->count++] = (struct atl_param){"vmid", cli_args_value(args, "vmid")};
    } else if (strcmp(parameter, "image") == 0 && cli_is_launch(args->command->rpc)) {
        live->rpc = &atl_rpc_image_v1_Catalogue_List;
        live->key = "id";
        if (strcmp(args->command->noun, "lxc") == 0)
            live->params[live->count++] = (struct atl_param){"kind", "ct"};
        else
            live->skipped_kind = "ct";
    }
    return live->key != NULL;
}

static void find_list(const struct cli_commands *commands, const struct cli_args *args, const char *parameter,
                      struct cli_live *live)
{
    if (find_guest_list(commands, args, parameter, live))
        return;
    parameter = atl_text_ends(parameter, "-storage") ? "storage" : parameter;
    for (size_t i = 0; i < commands->count && live->rpc == NULL; i++) {
        const struct atl_rpc *rpc = commands->items[i].rpc;
        const char *const *names = rpc->words != NULL ? rpc->words->names : NULL;
        for (; names != NULL && *names != NULL && live->rpc == NULL; names++) {
            const char *key = key_for(*names, parameter);
            live->count = 0;
            if (key == NULL || !fill_path_params(rpc, args, live))
                continue;
            live->rpc = rpc;
            live->key = key;
        }
    }
}

/* A new object needs an unused name, so existing names are not offered. */
static bool is_new(const struct atl_rpc *rpc, const char *positional)
{
    const struct atl_field *field = atl_message_field(rpc->input, positional);
    if (cli_is_launch(rpc) || atl_text_begins(rpc->service->name, "atoll.image."))
        return strcmp(positional, "image") != 0 && strcmp(positional, "storage") != 0 &&
               rpc->verb == ATL_POST && strcmp(positional, "template") != 0;
    if (atl_text_is(rpc->path, "/nodes/{node}/vzdump"))
        return false;
    return rpc->verb == ATL_POST && (field == NULL || (field->flags & ATL_F_PATH) == 0);
}

static const char *next_positional(const struct cli_args *args, struct atl_arena *arena)
{
    const char *names[CLI_POSITIONALS];
    size_t count = cli_positionals(args->command->rpc, arena, names);
    for (size_t i = 0; i < count; i++)
        if (value_of(args, names[i], strlen(names[i])) == NULL)
            return names[i];
    const bool takes_more = cli_takes_guests(args) ||
                            (!args->is_link && atl_text_is(args->command->rpc->path, "/nodes/{node}/vzdump"));
    return takes_more ? "vmid" : NULL;
}

/* Offers the values of the options that are no parameters. */
static void offer_own_values(const struct cli_args *args, const char *name, const char *typed,
                             struct atl_arena *arena, struct atl_buf *out)
{
    static const char *const forms[] = {"table", "csv", "json", "json-pretty", "yaml"};
    for (size_t i = 0; i < ATL_COUNT(forms) && strcmp(name, "output") == 0; i++)
        cli_offer(out, forms[i], typed);
    if (strcmp(name, "columns") != 0 && strcmp(name, "sort") != 0)
        return;
    const int kept = strrchr(typed, ',') != NULL ? (int)(strrchr(typed, ',') - typed) + 1 : 0;
    for (const char **column = cli_view_all_columns(args, arena); *column != NULL; column++)
        cli_offer(out, atl_arena_format(arena, "%.*s%s", kept, typed, *column), typed);
}

static void complete_command(const struct cli_commands *commands, const struct cli_args *args,
                             const char *before, const char *typed, struct atl_arena *arena,
                             struct atl_buf *out, struct cli_live *live)
{
    before = strcmp(before, "-o") == 0 && !args->is_link ? "--output" : before;
    bool follows_option = atl_text_begins(before, "--") && strchr(before, '=') == NULL &&
                          strcmp(before, "--yes") != 0 && !atl_text_begins(before, "--no-");
    const struct atl_field *field = follows_option ? cli_command_field(args->command, before + 2) : NULL;
    if (follows_option && (field == NULL || field->kind != ATL_KIND_BOOL)) {
        for (const char *const *value = field != NULL ? field->values : NULL; value != NULL && *value != NULL;
             value++)
            cli_offer(out, *value, typed);
        offer_own_values(args, before + 2, typed, arena, out);
        find_list(commands, args, before + 2, live);
        return;
    }
    const char *positional = typed[0] != '-' ? next_positional(args, arena) : NULL;
    if (positional == NULL)
        offer_options(args, typed, out);
    else if (!is_new(args->command->rpc, positional))
        find_list(commands, args, positional, live);
}

void cli_complete(const struct cli_commands *commands, int argc, const char *const *argv,
                  struct atl_arena *arena, struct cli_args *args, struct atl_buf *out,
                  struct cli_live *ret_live)
{
    const char *typed = argc > 1 ? argv[argc - 1] : "";
    struct atl_error error = {0};
    *ret_live = (struct cli_live){.typed = typed};
    /* The command line is incomplete, so errors are expected. */
    (void)cli_args_parse(commands, argc > 1 ? argc - 1 : 1, argv, arena, args, &error);
    if (args->noun == NULL)
        offer_nouns(commands, typed, out);
    else if (args->command == NULL || ends_with_object(commands, args, arena))
        offer_verbs(commands, args, typed, arena, out);
    else
        complete_command(commands, args, argv[argc - 2], typed, arena, out, ret_live);
    if (args->everyday != NULL && args->command != NULL && ends_with_object(commands, args, arena))
        find_list(commands, args, "vmid", ret_live); /* "atoll snapshot" takes a verb or a guest */
}
