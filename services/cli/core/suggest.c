/* Finds the word that a user has meant. */
#include "core/suggest.h"

#include "core/everyday.h"
#include "core/view.h"
#include "pure/base/text.h"

constexpr int WORD_MAX = 64;
constexpr int PREFIX_MIN = 3;

static bool is_same_letter(char a, char b)
{
    return a == b || ((a | 0x20) == (b | 0x20) && (a | 0x20) >= 'a' && (a | 0x20) <= 'z');
}

static size_t lesser(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Counts the letters to add, remove, replace or swap. Both words are shorter than WORD_MAX. */
static size_t count_edits(const char *a, const char *b)
{
    const size_t rows = strlen(a);
    const size_t columns = strlen(b);
    uint8_t edits[WORD_MAX][WORD_MAX] = {{0}};
    for (size_t i = 0; i < WORD_MAX; i++)
        edits[i][0] = edits[0][i] = (uint8_t)i;
    for (size_t i = 1; i <= rows; i++) {
        for (size_t k = 1; k <= columns; k++) {
            size_t least = lesser(edits[i - 1][k], edits[i][k - 1]) + 1;
            least = lesser(least, edits[i - 1][k - 1] + (is_same_letter(a[i - 1], b[k - 1]) ? 0U : 1U));
            if (i > 1 && k > 1 && a[i - 1] == b[k - 2] && a[i - 2] == b[k - 1])
                least = lesser(least, edits[i - 2][k - 2] + 1U);
            edits[i][k] = (uint8_t)least;
        }
    }
    return edits[rows][columns];
}

void cli_nearest_offer(struct cli_nearest *nearest, const char *word)
{
    const size_t length = strlen(nearest->typed);
    if (length == 0 || length >= WORD_MAX || word[0] == '\0' || strlen(word) >= WORD_MAX)
        return;
    const size_t allowed = length <= 5 ? 1 : 2;
    size_t distance = count_edits(nearest->typed, word);
    if (distance > allowed && (length < PREFIX_MIN || !atl_text_begins(word, nearest->typed)))
        return;
    distance = lesser(distance, allowed + 1);
    if (nearest->word == NULL || distance < nearest->distance)
        *nearest = (struct cli_nearest){.typed = nearest->typed, .word = word, .distance = distance};
}

/* Words of other tools. The first column is the noun, or NULL for the first word. */
static const char *find_other_word(const char *noun, const char *word)
{
    static const char *const rows[][3] = {
        {NULL, "container", "ct"},
        {NULL, "containers", "ct list"},
        {NULL, "vms", "vm list"},
        {NULL, "guest", "list"},
        {NULL, "guests", "list"},
        {NULL, "ps", "list"},
        {NULL, "ssh", "shell"},
        {NULL, "enter", "shell"},
        {NULL, "destroy", "delete"},
        {NULL, "remove", "delete"},
        {NULL, "pause", "suspend"},
        {NULL, "copy", "clone"},
        {NULL, "move", "migrate"},
        {NULL, "tag", "set GUEST... --tags A,B"},
        {NULL, "tags", "set GUEST... --tags A,B"},
        {NULL, "rename", "set GUEST --name NAME"},
        {NULL, "df", "storage list"},
        {NULL, "snapshots", "snapshot list"},
        {NULL, "launch", "vm launch' or 'atoll ct launch"},
        {NULL, "create", "vm launch' or 'atoll ct launch"},
        {NULL, "run", "vm launch' or 'atoll ct launch"},
        {NULL, "restore", "bin restore GUEST', or a restore in 'atoll backup --help"},
        {NULL, "undo", "changes' or 'atoll bin restore"},
        {NULL, "log", "task list' or 'atoll node journal"},
        {NULL, "logs", "task list' or 'atoll node journal"},
        {"backup", "restore",
         "backup guest restore' for a deleted guest, or a restore in 'atoll backup --help"},
        {"vm", "restore", "vm create NEWID --archive BACKUP"},
        {"ct", "restore", "ct create NEWID --restore 1 --ostemplate BACKUP"},
        {"disk", "add", "vm set GUEST --scsi1 STORAGE:GIB"},
        {"vm", "disk add", "vm set GUEST --scsi1 STORAGE:GIB"},
        {"vm", "disk create", "vm set GUEST --scsi1 STORAGE:GIB"},
        {"ct", "volume add", "ct set GUEST --mp0 STORAGE:GIB,mp=/PATH"},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (atl_text_is(rows[i][0], noun) && strcmp(rows[i][1], word) == 0)
            return rows[i][2];
    return NULL;
}

const char *cli_suggest_noun(const struct cli_commands *commands, const char *word, struct atl_arena *arena)
{
    static const char *const others[] = {"vm", "ct", "user", "api", "help", "version"};
    struct cli_nearest nearest = {.typed = word};
    if (find_other_word(NULL, word) != NULL)
        return find_other_word(NULL, word);
    for (size_t i = 0; i < 2; i++) {
        const struct cli_command *command = cli_commands_find_any(commands, others[i], word, arena);
        if (command != NULL)
            return atl_arena_format(arena, "%s %s", others[i], command->verb);
    }
    for (const struct cli_everyday *row = cli_everyday_commands; row->word != NULL; row++)
        cli_nearest_offer(&nearest, row->word);
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        cli_nearest_offer(&nearest, others[i]);
    for (size_t i = 0; i < commands->count; i++)
        if (i == 0 || strcmp(commands->items[i].noun, commands->items[i - 1].noun) != 0)
            cli_nearest_offer(&nearest, commands->items[i].noun);
    return nearest.word;
}

static const char *find_usual_verb(const char *word)
{
    static const char *const rows[][2] = {{"add", "create"},     {"new", "create"}, {"remove", "delete"},
                                          {"destroy", "delete"}, {"del", "delete"}, {"edit", "set"},
                                          {"modify", "set"},     {"get", "show"},   {"restore", "rollback"},
                                          {"revert", "rollback"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (strcmp(rows[i][0], word) == 0)
            return rows[i][1];
    return word;
}

/* Returns the only command that has an object before this verb, or NULL. */
static const char *find_with_object(const struct cli_commands *commands, const char *noun, const char *word,
                                    struct atl_arena *arena)
{
    const struct cli_command *first = cli_commands_find(commands, noun, NULL);
    const char *end = atl_arena_format(arena, " %s", word);
    const char *found = NULL;
    size_t count = 0;
    for (const struct cli_command *command = first;
         command < commands->items + commands->count && strcmp(command->noun, first->noun) == 0; command++) {
        if (!atl_text_ends(command->verb, end))
            continue;
        found = command->verb;
        count++;
    }
    return count == 1 ? found : NULL;
}

const char *cli_suggest_verb(const struct cli_commands *commands, const struct cli_args *args,
                             const char *object, const char *word, struct atl_arena *arena)
{
    struct cli_nearest nearest = {.typed = find_usual_verb(word)};
    const char *other =
        find_other_word(args->noun, object != NULL ? atl_arena_format(arena, "%s %s", object, word) : word);
    if (args->is_link || other != NULL)
        return args->is_link ? NULL : other;
    for (const char **next = cli_commands_next_words(commands, args->noun, object, arena); *next != NULL;
         next++)
        cli_nearest_offer(&nearest, *next);
    if (nearest.word == NULL && object == NULL)
        nearest.word = find_with_object(commands, args->noun, word, arena);
    if (nearest.word == NULL && object == NULL && strcmp(args->noun, "backup") == 0)
        return atl_arena_format(arena, "backup create %s", word);
    if (nearest.word == NULL)
        return NULL;
    const char *verb = object != NULL ? atl_arena_format(arena, "%s %s", object, nearest.word) : nearest.word;
    return args->everyday != NULL ? verb : atl_arena_format(arena, "%s %s", args->noun, verb);
}

static void offer_fields(struct cli_nearest *nearest, const struct cli_command *command,
                         struct atl_arena *arena)
{
    if (command == NULL || command->shortcut != NULL)
        return;
    const char *digits = nearest->typed + strcspn(nearest->typed, "0123456789");
    for (const struct atl_field **field = cli_option_fields(command->rpc, arena); *field != NULL; field++)
        cli_nearest_offer(
            nearest, ((*field)->flags & ATL_F_NUMBERED) == 0
                         ? (*field)->name
                         : atl_arena_format(arena, "%s%s", (*field)->name, cli_is_id(digits) ? digits : "0"));
}

const char *cli_suggest_option(const struct cli_args *args, const char *name, struct atl_arena *arena)
{
    static const char *const common[] = {"output", "help", "node", "host", "no-follow"};
    static const char *const of_lists[] = {"columns", "filter", "sort", "status", "tag", "type", "pool"};
    static const char *const others[][2] = {{"failed", "errors"}, {"ram", "memory"},    {"cpus", "cores"},
                                            {"name", "hostname"}, {"name", "snapname"}, {"hostname", "name"},
                                            {"disk", "disk-size"}};
    struct cli_nearest nearest = {.typed = name};
    if (strcmp(name, "format") == 0 || strcmp(name, "output-format") == 0)
        return "output";
    if (strcmp(name, "json") == 0 || strcmp(name, "csv") == 0 || strcmp(name, "yaml") == 0)
        return atl_arena_format(arena, "output %s", name);
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        if (strcmp(others[i][0], name) == 0 && cli_command_field(args->command, others[i][1]) != NULL)
            return others[i][1];
    offer_fields(&nearest, args->command, arena);
    offer_fields(&nearest, args->ct_command, arena);
    for (size_t i = 0; i < ATL_COUNT(common); i++)
        cli_nearest_offer(&nearest, common[i]);
    for (size_t i = 0; i < ATL_COUNT(of_lists); i++)
        if (cli_view_has_option(args, of_lists[i]))
            cli_nearest_offer(&nearest, of_lists[i]);
    if (cli_takes_guests(args)) {
        cli_nearest_offer(&nearest, "tag");
        cli_nearest_offer(&nearest, "yes");
    }
    return atl_text_is(nearest.word, name) ? NULL : nearest.word;
}
