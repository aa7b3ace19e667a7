/* Lists the commands of the contract, and finds a command by its words or by its REST path. */
#include "core/core.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/events/v1/events.atl.h"
#include "atoll/guest/v1/application.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

static const struct {
    const char *other;
    const char *noun;
} short_forms[] = {{"vm", "qemu"}, {"ct", "lxc"}, {"user", "access"}};

static const struct cli_shortcut shortcuts[] = {
    {.noun = "lxc",
     .verb = "enter",
     .base_verb = "terminal open",
     .summary = "Opens a root shell in a container.",
     .done = "The shell of container {vmid} has ended."},
    {.noun = "qemu",
     .verb = "unlock",
     .base_verb = "set",
     .summary = "Removes a stale lock from a virtual machine; needs Sys.Modify on /.",
     .done = "VM {vmid} is unlocked.",
     .params = {{"delete", "lock"}, {"skiplock", "1"}},
     .count = 2},
    {.noun = "lxc",
     .verb = "unlock",
     .base_verb = "set",
     .summary = "Removes a stale lock from a container (needs Sys.Modify on /).",
     .done = "Container {vmid} is unlocked.",
     .params = {{"delete", "lock"}},
     .count = 1},
    {.noun = "task",
     .verb = "wait",
     .base_verb = "status",
     .summary = "Prints the log of a task until it ends; fails if the task fails.",
     .follows_task = true},
};

static int by_noun(const void *a, const void *b)
{
    const struct cli_command *left = a;
    const struct cli_command *right = b;
    int order = strcmp(left->noun, right->noun);
    if (order != 0)
        return order;
    if (left->rpc == right->rpc)
        return strcmp(left->verb, right->verb);
    return ATL_COMPARE(left->rpc->index, right->rpc->index);
}

static void add_command(struct cli_commands *commands, size_t *capacity, struct atl_arena *arena,
                        struct cli_command command)
{
    ATL_APPEND(arena, commands->items, commands->count, capacity, command);
}

/* Adds a command by its whole name, such as "sdn zone create". NULL adds nothing. */
static void add_named(struct cli_commands *commands, size_t *capacity, struct atl_arena *arena,
                      const struct atl_rpc *rpc, const char *name)
{
    if (name == NULL)
        return;
    const size_t length = strcspn(name, " ");
    const struct cli_command command = {
        .rpc = rpc, .noun = atl_arena_strndup(arena, name, length), .verb = name + length + 1};
    add_command(commands, capacity, arena, command);
}

static void add_shortcuts(struct cli_commands *commands, size_t *capacity, struct atl_arena *arena)
{
    for (size_t i = 0; i < ATL_COUNT(shortcuts); i++) {
        const struct cli_shortcut *shortcut = &shortcuts[i];
        const struct cli_command *base = cli_commands_find(commands, shortcut->noun, shortcut->base_verb);
        atl_assert(base != NULL);
        const struct cli_command command = {
            .rpc = base->rpc, .noun = base->noun, .verb = shortcut->verb, .shortcut = shortcut};
        add_command(commands, capacity, arena, command);
    }
}

void cli_commands_list(const struct atl_service *const *contract, struct atl_arena *arena,
                       struct cli_commands *ret_commands)
{
    size_t capacity = 0;
    *ret_commands = (struct cli_commands){0};
    for (const struct atl_service *const *service = contract; *service != NULL; service++) {
        for (uint32_t i = 0; i < (*service)->count; i++) {
            const struct atl_rpc *rpc = &(*service)->rpcs[i];
            add_named(ret_commands, &capacity, arena, rpc, rpc->cli);
            add_named(ret_commands, &capacity, arena, rpc, rpc->words != NULL ? rpc->words->also : NULL);
        }
    }
    add_shortcuts(ret_commands, &capacity, arena);
    if (ret_commands->count > 0)
        qsort(ret_commands->items, ret_commands->count, sizeof *ret_commands->items, by_noun);
}

static const char *full_noun(const char *noun)
{
    for (size_t i = 0; i < ATL_COUNT(short_forms); i++)
        if (strcmp(noun, short_forms[i].other) == 0)
            return short_forms[i].noun;
    return noun;
}

/* Returns the rest of a name after the typed words, or NULL. A hyphen and a space count as equal. */
static const char *skip_words(const char *name, const char *typed)
{
    for (; *typed != '\0'; name++, typed++)
        if (*name != *typed && !((*name == ' ' || *name == '-') && (*typed == ' ' || *typed == '-')))
            return NULL;
    return name;
}

const struct cli_command *cli_commands_find(const struct cli_commands *commands, const char *noun,
                                            const char *verb)
{
    noun = full_noun(noun);
    for (size_t i = 0; i < commands->count; i++) {
        const struct cli_command *command = &commands->items[i];
        if (strcmp(command->noun, noun) == 0 &&
            (verb == NULL || atl_text_is(skip_words(command->verb, verb), "")))
            return command;
    }
    return NULL;
}

const struct cli_command *cli_commands_find_synonym(const struct cli_commands *commands, const char *noun,
                                                    const char *verb, struct atl_arena *arena)
{
    /* The first row that gives a command wins. */
    static const char *const synonyms[][2] = {{"ls", "list"},     {"rm", "delete"},     {"show", "status"},
                                              {"show", "config"}, {"info", "status"},   {"restart", "reboot"},
                                              {"shell", "enter"}, {"shell", "console"}, {"cp", "copy"},
                                              {"logs", "log"}};
    const char *space = strrchr(verb, ' ');
    const char *last = space != NULL ? space + 1 : verb;
    const bool is_guest = atl_text_is(full_noun(noun), "qemu") || atl_text_is(full_noun(noun), "lxc");
    if (strcmp(noun, "user") == 0) { /* `atoll user create` is `atoll user user create` */
        const char *words = atl_arena_format(arena, "user %s", strcmp(verb, "add") == 0 ? "create" : verb);
        const struct cli_command *command =
            cli_commands_find(commands, noun, words)
                ?: cli_commands_find_synonym(commands, "access", words, arena);
        if (command != NULL && *cli_commands_next_words(commands, noun, verb, arena) == NULL)
            return command;
    }
    if (is_guest && strcmp(verb, "show") == 0)
        return cli_commands_find(commands, noun, "config");
    if (is_guest && strcmp(verb, "snapshot") == 0)
        return cli_commands_find(commands, noun, "snapshot create");
    if (is_guest && strcmp(verb, "rollback") == 0)
        return cli_commands_find(commands, noun, "snapshot rollback");
    for (size_t i = 0; i < ATL_COUNT(synonyms); i++) {
        if (strcmp(synonyms[i][0], last) != 0)
            continue;
        const char *words = atl_arena_format(arena, "%.*s%s", (int)(last - verb), verb, synonyms[i][1]);
        const struct cli_command *command = cli_commands_find(commands, noun, words);
        if (command != NULL)
            return command;
    }
    return NULL;
}

const struct cli_command *cli_commands_find_any(const struct cli_commands *commands, const char *noun,
                                                const char *verb, struct atl_arena *arena)
{
    return cli_commands_find(commands, noun, verb) ?: cli_commands_find_synonym(commands, noun, verb, arena);
}

const char **cli_commands_next_words(const struct cli_commands *commands, const char *noun, const char *typed,
                                     struct atl_arena *arena)
{
    const char **words = atl_arena_array(arena, const char *, commands->count + 1);
    const char *start = typed != NULL ? atl_arena_format(arena, "%s ", typed) : "";
    for (size_t i = 0; i < commands->count; i++) {
        const char *rest = skip_words(commands->items[i].verb, start);
        if (rest == NULL || strcmp(commands->items[i].noun, full_noun(noun)) != 0)
            continue;

        const char *word = atl_arena_strndup(arena, rest, strcspn(rest, " "));
        const char **slot = words;
        while (*slot != NULL && strcmp(*slot, word) != 0)
            slot++;
        *slot = word;
    }
    return words;
}

/*
 * Matches a path against a template and adds the values of its {parameters}. A parameter at the end matches
 * the rest of the path, including slashes, unless it names a guest or a device: those have subpaths.
 */
static bool match_path(const char *pattern, const char *path, struct atl_arena *arena,
                       struct atl_param *params, size_t *count)
{
    size_t found = *count;
    while (*pattern != '\0') {
        if (*pattern != '{') {
            if (*pattern++ != *path++)
                return false;
            continue;
        }
        size_t name = strcspn(pattern, "}");
        bool last = pattern[name + 1] == '\0' && strcmp(pattern, "{vmid}") != 0 &&
                    strcmp(pattern, "{node}") != 0 && strcmp(pattern, "{pci-id-or-mapping}") != 0;
        size_t length = last ? strlen(path) : strcspn(path, "/");
        if (length == 0 || found == CLI_PARAMS_MAX)
            return false;
        params[found++] = (struct atl_param){.name = atl_arena_strndup(arena, pattern + 1, name - 1),
                                             .value = atl_arena_strndup(arena, path, length)};
        pattern += name + 1;
        path += length;
    }
    if (*path != '\0')
        return false;
    *count = found;
    return true;
}

static int verb_number(const char *verb)
{
    static const struct {
        const char *word;
        enum atl_verb verb;
    } words[] = {{"get", ATL_GET}, {"ls", ATL_GET},  {"create", ATL_POST},  {"post", ATL_POST},
                 {"set", ATL_PUT}, {"put", ATL_PUT}, {"delete", ATL_DELETE}};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (strcmp(words[i].word, verb) == 0)
            return (int)words[i].verb;
    return -1;
}

static size_t count_segments(const char *pattern)
{
    size_t count = 0;
    for (; *pattern != '\0'; pattern++)
        count += *pattern == '/';
    return count;
}

const struct cli_command *cli_commands_match(const struct cli_commands *commands, const char *verb,
                                             const char *path, struct atl_arena *arena,
                                             struct atl_param *params, size_t *count)
{
    int http_verb = verb_number(verb);
    const struct cli_command *best = NULL;
    size_t before = *count;
    size_t best_values = SIZE_MAX;
    size_t best_segments = 0;
    for (size_t i = 0; i < commands->count; i++) {
        const struct atl_rpc *rpc = commands->items[i].rpc;
        size_t found = before;
        if (rpc->path == NULL || rpc->verb != http_verb || commands->items[i].shortcut != NULL ||
            !match_path(rpc->path, path, arena, params, &found))
            continue;
        /* Prefer the longest template, then a fixed segment to a parameter. */
        size_t segments = count_segments(rpc->path);
        if (segments > best_segments || (segments == best_segments && found - before < best_values)) {
            best_segments = segments;
            best = &commands->items[i];
            best_values = found - before;
        }
    }
    if (best != NULL) {
        bool again = match_path(best->rpc->path, path, arena, params, count);
        atl_assert(again);
    }
    return best;
}

const struct atl_field *cli_command_field(const struct cli_command *command, const char *name)
{
    const struct atl_field *field = atl_message_field(command->rpc->input, name);
    if (command->shortcut != NULL)
        return field != NULL && (field->flags & ATL_F_PATH) != 0 ? field : NULL;
    if (field != NULL)
        return field;
    if (strcmp(name, atl_preview_field.name) == 0 && atl_preview_of(command->rpc) != NULL)
        return &atl_preview_field;
    if (strcmp(name, atl_preview_digest_field.name) == 0 && atl_preview_of(command->rpc) != NULL)
        return &atl_preview_digest_field;
    size_t base = strlen(name);
    while (base > 0 && isdigit((unsigned char)name[base - 1]))
        base--;
    char stem[ATL_FIELD_MAX];
    if (base == 0 || base >= sizeof stem)
        return NULL;
    memcpy(stem, name, base);
    stem[base] = '\0';
    return atl_message_field(command->rpc->input, stem);
}

const char *cli_command_summary(const struct cli_command *command)
{
    if (command->shortcut != NULL)
        return command->shortcut->summary;
    return command->rpc->summary ?: "";
}

int cli_exit_code(enum atl_code code)
{
    switch (code) {
    case ATL_OK:
        return 0;
    case ATL_E_INVALID:
    case ATL_E_RANGE:
    case ATL_E_UNIMPLEMENTED:
        return 2;
    case ATL_E_UNAVAILABLE:
    case ATL_E_DEADLINE:
        return 3;
    case ATL_E_DENIED:
    case ATL_E_UNAUTHENTICATED:
        return 4;
    case ATL_E_ABSENT:
        return 5;
    default:
        return 1;
    }
}

/* Counts the options from `count` on, and stores them if `fields` is not NULL. */
static size_t collect_options(const struct atl_message *message, const struct atl_field **fields,
                              size_t count)
{
    for (uint32_t i = 0; i < message->count; i++) {
        const struct atl_field *field = &message->fields[i];
        if (field->flags & (ATL_F_PATH | ATL_F_NOT_IMPLEMENTED))
            continue;
        if (field->flags & ATL_F_INLINE) {
            count = collect_options(field->sub, fields, count);
            continue;
        }
        if (fields != NULL)
            fields[count] = field;
        count++;
    }
    return count;
}

const struct atl_field **cli_option_fields(const struct atl_rpc *rpc, struct atl_arena *arena)
{
    const struct atl_field **fields =
        atl_arena_array(arena, const struct atl_field *, collect_options(rpc->input, NULL, 0) + 3);
    const size_t count = collect_options(rpc->input, fields, 0);
    fields[count] = atl_preview_of(rpc) != NULL ? &atl_preview_field : NULL;
    fields[count + 1] = fields[count] != NULL ? &atl_preview_digest_field : NULL;
    return fields;
}

bool cli_takes_variables(const struct cli_command *command)
{
    return command != NULL && cli_command_field(command, "oci-env") != NULL;
}

bool cli_reads_log(const struct cli_command *command)
{
    return command != NULL && command->rpc->input == &atl_msg_guest_v1_LogRequest;
}

const struct cli_file_option *cli_file_options(const struct cli_command *command)
{
    static const struct cli_file_option none[] = {{0}};
    static const struct cli_file_option of_authorize[] = {
        {"load-cert", "Authorizes the public key in this ZeroMQ certificate.",
         offsetof(struct cli_args, load_cert)},
        {"save-cert",
         "Writes ZeroMQ certificates: the nodes' key to FILE_server, and a new key pair to FILE and "
         "FILE_secret.",
         offsetof(struct cli_args, save_cert)},
        {0}};
    static const struct cli_file_option of_settings[] = {
        {"env-file", "Reads variables from a file with lines of NAME=VALUE.", SIZE_MAX}, {0}};
    if (cli_takes_variables(command))
        return of_settings;
    return command != NULL && command->rpc == &atl_rpc_events_v1_Events_Authorize ? of_authorize : none;
}
