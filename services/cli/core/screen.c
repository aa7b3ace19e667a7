/* The help on a terminal. It is ordered by use and wrapped; help.c has the complete texts. */
#include "core/core.h"
#include "core/everyday.h"
#include "core/view.h"
#include "pure/base/text.h"

constexpr int WIDTH_MIN = 40;
constexpr int NAME_WIDTH = 12;
constexpr int OPTIONS_SHOWN_MAX = 30;

static const char first_screen[] =
    "atoll - manages virtual machines and containers on Linux hosts\n"
    "\n"
    "Everyday commands. A GUEST is a name or an id; --tag TAG selects several.\n"
    "  atoll list                          all guests, with state and address\n"
    "  atoll vm launch debian-13 web       create and start a virtual machine\n"
    "  atoll ct launch alpine cache        the same for a container\n"
    "  atoll image list                    the images that you can launch\n"
    "  atoll start web cache               also: shutdown, stop (at once), reboot\n"
    "  atoll shell cache                   also: console, exec cache -- PROGRAM\n"
    "  atoll set web --memory 2G --tags a  also: show, status, clone, migrate\n"
    "  atoll snapshot web before-upgrade   also: snapshot list, rollback\n"
    "  atoll backup create web             to restore it, see: backup --help\n"
    "  atoll delete web                    undo it with: atoll bin restore web\n"
    "  atoll task list                     what has happened; also: changes\n"
    "\n"
    "All other commands are 'atoll NOUN [OBJECT] VERB'. The main nouns:\n"
    "  guests     vm  ct  image  pool  fleet  desktop  kubernetes\n"
    "  data       storage  disk  backup  datastore  replication  bin  ceph\n"
    "  network    network  sdn  firewall  certificate\n"
    "  cluster    node  cluster  ha  site  recovery  user  notification  doctor\n"
    "\n"
    "Add --help to any command. 'atoll help all' has all nouns and common options.\n";

/* --- wrapping --- */

/* The following lines begin below the second column of a line, if it has one. */
static size_t find_indent(const char *line, size_t length, size_t width)
{
    const size_t lead = strspn(line, " ");
    for (size_t at = lead; lead > 0 && at + 1 < length; at++)
        if (line[at] == ' ' && line[at + 1] == ' ' && at + strspn(line + at, " ") <= width / 2)
            return at + strspn(line + at, " ");
    if (atl_text_begins(line + lead, "--"))
        return 8;
    return lead < width / 2 ? lead : 0;
}

static void wrap_line(const char *line, size_t length, size_t width, struct atl_buf *out)
{
    const size_t indent = find_indent(line, length, width);
    for (size_t room = width, least = indent; length > room; room = width - indent, least = 0) {
        size_t end = room;
        while (end > least && line[end] != ' ')
            end--;
        if (end <= least) /* a long word stays whole */
            end = room + strcspn(line + room, " \n");
        if (end >= length)
            break;
        atl_buf_printf(out, "%.*s\n%*s", (int)end, line, (int)indent, "");
        end += strspn(line + end, " ");
        line += end;
        length -= end;
    }
    atl_buf_printf(out, "%.*s\n", (int)length, line);
}

/* --- a noun --- */

static const char *short_noun(const char *noun)
{
    return strcmp(noun, "qemu") == 0 ? "vm" : strcmp(noun, "lxc") == 0 ? "ct" : noun;
}

static const char *examples_of(const char *words)
{
    static const char *const rows[][2] = {
        {"vm launch",
         "vm launch debian-13 web\nvm launch debian-13 db --cores 4 --memory 8192 --disk-size 100"},
        {"ct launch", "ct launch alpine cache\nct launch nginx:latest proxy --memory 256"},
        {"backup", "backup create web --storage local\nbackup list web --columns time,volid\n"
                   "backup guest restore web            brings a deleted guest back\n"
                   "vm create 120 --archive VOLID       restores a copy of a VM\n"
                   "ct create 120 --restore 1 --ostemplate VOLID"},
        {"user", "user create ann@pve --password -\nuser list"},
        {"vm disk", "vm set web --scsi1 local:100        adds a disk of 100 GiB"},
        {"backup create", "backup create web db --storage local\nbackup create --all"},
        {"task", "task list --status failed\ntask log n1:0001A2B3"},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        if (strcmp(rows[i][0], words) == 0)
            return rows[i][1];
    return NULL;
}

static void add_examples(const char *examples, struct atl_buf *out)
{
    atl_buf_text(out, examples != NULL ? "\nExamples:\n" : "");
    for (const char *line = examples ?: ""; *line != '\0'; line = atl_text_next_line(line))
        atl_buf_printf(out, "  atoll %.*s\n", (int)strcspn(line, "\n"), line);
}

static const char *join_words(const char *first, const char *second, struct atl_arena *arena)
{
    return first != NULL ? atl_arena_format(arena, "%s %s", first, second) : second;
}

/* An index only serves clients of the API. */
static bool is_shown(const struct cli_command *command)
{
    return command != NULL && (command->rpc->flags & ATL_R_INDEX) == 0 &&
           !atl_text_ends(command->verb, "index");
}

/* Returns the words that may follow an object, the usual ones first. */
static const char **order_words(const struct cli_commands *commands, const char *noun, const char *object,
                                struct atl_arena *arena)
{
    static const char *const usual[] = {"list",    "launch",   "start",   "shutdown", "stop",
                                        "reboot",  "enter",    "console", "exec",     "status",
                                        "show",    "config",   "create",  "set",      "clone",
                                        "migrate", "rollback", "delete",  "snapshot"};
    const char **words = cli_commands_next_words(commands, noun, object, arena);
    size_t placed = 0;
    for (size_t i = 0; i < ATL_COUNT(usual); i++) {
        size_t at = placed;
        while (words[at] != NULL && strcmp(words[at], usual[i]) != 0)
            at++;
        if (words[at] == NULL)
            continue;
        memmove(&words[placed + 1], &words[placed], (at - placed) * sizeof *words);
        words[placed++] = usual[i];
    }
    return words;
}

/* Appends a line for each object, with the words that may follow it. */
static void add_objects(const struct cli_commands *commands, const char *noun, const char *object,
                        struct atl_arena *arena, struct atl_buf *out)
{
    const char *title = "\nObjects, and their commands:\n";
    for (const char **word = order_words(commands, noun, object, arena); *word != NULL; word++) {
        ATL_BUF_AT_EXIT struct atl_buf verbs = {0};
        for (const char **next = order_words(commands, noun, join_words(object, *word, arena), arena);
             *next != NULL; next++)
            if (strcmp(*next, "index") != 0)
                atl_buf_printf(&verbs, "%s%s", verbs.length > 0 ? ", " : "", *next);
        if (verbs.length == 0)
            continue;
        atl_buf_printf(out, "%s  %-*s  %s\n", title, NAME_WIDTH, *word, verbs.data);
        title = "";
    }
}

static void describe_noun(const struct cli_commands *commands, const char *noun, const char *object,
                          struct atl_arena *arena, struct atl_buf *out)
{
    const char *words = object != NULL ? join_words(noun, object, arena) : noun;
    const char *title = "\nCommands:\n";
    atl_buf_printf(out, "usage: atoll %s %sVERB [ARGUMENTS] [--option value ...]\n", words,
                   object != NULL ? "" : "[OBJECT] ");
    for (const char **word = order_words(commands, noun, object, arena); *word != NULL; word++) {
        const struct cli_command *command =
            cli_commands_find(commands, noun, join_words(object, *word, arena));
        if (!is_shown(command))
            continue;
        atl_buf_printf(out, "%s  %-*s  %s\n", title, NAME_WIDTH, *word, cli_command_summary(command));
        title = "";
    }
    add_objects(commands, noun, object, arena, out);
    add_examples(examples_of(words), out);
    atl_buf_text(out, "\nAdd --help to an object or a command. --help-all describes all commands.\n");
}

/* --- a command --- */

static void add_list_options(const struct cli_args *args, struct atl_arena *arena, struct atl_buf *out)
{
    if (!cli_view_has_option(args, "columns"))
        return;
    atl_buf_text(out, "\nOptions of lists:\n"
                      "  --columns A,B       the columns to show, or all\n"
                      "  --COLUMN VALUE      only the rows with this value; * matches any text\n"
                      "  --filter A!=VALUE   only the other rows\n"
                      "  --sort COLUMN       the order; -COLUMN reverses it\n"
                      "  -o FORM             table, csv, json, json-pretty or yaml\n"
                      "  --no-header         leave out the names of the columns\n"
                      "\nColumns:\n ");
    if (cli_lists_guests(args)) { /* its rows also have the fields of nodes and storages */
        atl_buf_text(
            out, " vmid name display-name type status lock ip mac node pool tags hastate mem maxmem uptime "
                 "cpu maxcpu disk maxdisk netin netout diskread diskwrite template owner\n");
        return;
    }
    for (const char **name = cli_view_all_columns(args, arena); *name != NULL; name++)
        atl_buf_printf(out, " %s", *name);
    atl_buf_char(out, '\n');
}

static void add_guest_options(const struct cli_args *args, struct atl_buf *out)
{
    if (!cli_takes_guests(args))
        return;
    atl_buf_text(out, "\nA GUEST is a name or an id. For several guests:\n"
                      "  --tag TAG   all guests with this tag, except templates\n");
    if (cli_action_of(args)->deletes)
        atl_buf_text(out, "  --yes       confirms the deletion; without it, atoll only lists the guests\n");
}

static size_t count_options(const struct cli_command *command, struct atl_arena *arena)
{
    size_t count = 0;
    for (const struct atl_field **field = cli_option_fields(command->rpc, arena); *field != NULL; field++)
        count++;
    return count;
}

/* Lists only the usual options of a guest. */
static void add_usual_options(const struct cli_args *args, struct atl_buf *out)
{
    static const char *const usual[] = {"cores",  "memory",      "disk-size", "storage", "bridge", "tags",
                                        "onboot", "description", "preset",    "pool",    "start"};
    const bool is_launch = cli_is_launch(args->command->rpc);
    atl_buf_text(out, "\nUsual options:\n");
    for (size_t i = 0; i < ATL_COUNT(usual); i++) {
        const struct atl_field *field = cli_command_field(args->command, usual[i]);
        if (field != NULL && !(is_launch && strcmp(usual[i], "description") == 0))
            atl_buf_printf(out, "  --%-*s  %s\n", NAME_WIDTH, field->name, field->summary ?: "");
    }
    if (is_launch)
        atl_buf_printf(out, "  --%-*s  Id of the guest; the default is the next free one.\n", NAME_WIDTH,
                       "vmid");
    atl_buf_text(out, "\n--help-all shows all options.\n");
}

static void add_common_options(const struct cli_args *args, struct atl_arena *arena, struct atl_buf *out)
{
    const char *title = "\nOptions:\n";
    if (count_options(args->command, arena) > OPTIONS_SHOWN_MAX) {
        add_usual_options(args, out);
        return;
    }
    for (const struct atl_field **field = cli_option_fields(args->command->rpc, arena); *field != NULL;
         field++) {
        if (cli_command_field(args->ct_command, (*field)->name) == NULL ||
            (cli_takes_guests(args) && strcmp((*field)->name, "snapname") == 0) ||
            strcmp((*field)->name, "vmid") == 0)
            continue;
        atl_buf_text(out, title);
        cli_help_field(*field, false, out); /* the required ones are arguments */
        title = "";
    }
    if (args->ct_command != args->command)
        atl_buf_printf(out, "\nFor the options of one kind, see atoll vm|ct %s --help.\n", args->verb);
}

static void describe_everyday(const struct cli_args *args, struct atl_arena *arena, struct atl_buf *out)
{
    const struct cli_everyday *everyday = args->everyday;
    atl_assert(args->verb != NULL);
    if (strchr(args->verb, ' ') == NULL || cli_takes_guests(args))
        atl_buf_printf(out, "usage: atoll %s %s [--option value ...]\n\n%s\n", args->verb,
                       everyday->arguments, everyday->summary);
    else
        atl_buf_printf(out, "usage: atoll %s GUEST%s [--option value ...]\n", args->verb,
                       cli_command_field(args->command, "snapname") != NULL ? " NAME" : "");
    add_examples(everyday->examples, out);
    add_guest_options(args, out);
    if (args->ct_command != NULL)
        add_common_options(args, arena, out);
    add_list_options(args, arena, out);
}

static void describe_command(const struct cli_commands *commands, const struct cli_args *args,
                             struct atl_arena *arena, struct atl_buf *out)
{
    struct cli_command typed = *args->command;
    typed.noun = short_noun(typed.noun);
    const char *examples = examples_of(join_words(typed.noun, typed.verb, arena));
    if (cli_is_launch(typed.rpc) && !args->help_all) {
        atl_buf_printf(out, "usage: atoll %s launch IMAGE [NAME] [--option value ...]\n\n%s\n", typed.noun,
                       cli_command_summary(&typed));
        atl_buf_text(out, "'atoll image list' shows the images. The guest gets your SSH key.\n");
        add_examples(examples, out);
        add_usual_options(args, out);
        return;
    }
    cli_help(commands, NULL, &typed, out);
    add_guest_options(args, out);
    add_list_options(args, arena, out);
    add_examples(examples, out);
}

static void describe(const struct cli_commands *commands, const struct cli_args *args, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const bool is_noun = args->noun != NULL && cli_commands_find(commands, args->noun, NULL) != NULL;
    const bool is_object = is_noun && args->verb != NULL && args->count == 0 &&
                           cli_commands_find(commands, args->noun, args->verb) == NULL &&
                           *cli_commands_next_words(commands, args->noun, args->verb, &arena) != NULL;
    if (args->everyday != NULL && (!args->help_all || args->ct_command == NULL))
        describe_everyday(args, &arena, out);
    else if (args->command != NULL && !is_object)
        describe_command(commands, args, &arena, out);
    else if (is_noun && !args->help_all)
        describe_noun(commands, args->noun, args->verb, &arena, out);
    else if (args->noun != NULL || args->help_all)
        cli_help(commands, args->noun, NULL, out);
    else
        atl_buf_text(out, first_screen);
}

void cli_help_screen(const struct cli_commands *commands, const struct cli_args *args, size_t width,
                     struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    describe(commands, args, &text);
    for (const char *line = text.data; *line != '\0'; line = atl_text_next_line(line))
        wrap_line(line, strcspn(line, "\n"), width > WIDTH_MIN ? width : WIDTH_MIN, out);
}
