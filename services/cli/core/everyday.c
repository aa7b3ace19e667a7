/* The commands without a noun, and the commands that take several guests. */
#include "core/everyday.h"

#include "atoll/backup/v1/inventory.atl.h"
#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/compose/v1/compose.atl.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

const struct cli_everyday cli_everyday_commands[] = {
    {"list", NULL, "[TEXT]", "Lists the virtual machines and containers, or those with TEXT in their name.",
     "list --status running --tag prod\nlist --columns name,ip --no-header\nlist --sort -mem -o csv\nlist "
     "--outdated",
     NULL},
    {.word = "ls"},
    {"start", "vm", "GUEST...", "Starts guests.", "start web db\nstart --tag prod", NULL},
    {"shutdown", "vm", "GUEST...", "Shuts guests down cleanly.", "shutdown web --timeout 60", NULL},
    {"stop", "vm", "GUEST...",
     "Stops guests at once, like pulling the plug. 'atoll shutdown' stops them cleanly.", "stop web 102",
     NULL},
    {"reboot", "vm", "GUEST...", "Shuts guests down and starts them again, with their pending changes.",
     "reboot web", NULL},
    {.word = "restart"},
    {"suspend", "vm", "GUEST...", "Pauses guests.", "suspend web", NULL},
    {"resume", "vm", "GUEST...", "Resumes paused guests.", "resume web", NULL},
    {"delete", "vm", "GUEST...",
     "Deletes stopped guests with their disks. 'atoll undo' or 'atoll bin restore' brings them back.",
     "delete web --preview\ndelete --tag test --yes", NULL},
    {.word = "rm"},
    {"shell", "vm", "GUEST", "Opens a root shell in a container, or the serial console of a virtual machine.",
     "shell web", NULL},
    {"console", "vm", "GUEST", "Opens the text console of a guest. Ctrl+] leaves it.", "console web", NULL},
    {"exec", "vm", "GUEST -- PROGRAM...", "Runs a program in a guest.",
     "exec web -- df -h\nexec db --user postgres -- psql", NULL},
    {"cp", "vm", "[-r] SOURCE DESTINATION",
     "Copies files into or out of a guest. Write its side as GUEST:/PATH.",
     "cp nginx.conf web:/etc/nginx/\ncp -r web:/var/log logs", NULL},
    {"logs", "ct", "GUEST", "Shows the output of a container, also after a stop.",
     "logs db\nlogs db --lines 20 --follow", NULL},
    {"update", "ct", "GUEST",
     "Gives an application a new image, or runs a command. A failed update takes itself back.",
     "update db\nupdate db --image postgres:17.6\nupdate files --run /root/upgrade.sh", NULL},
    {"snapshot", "vm", "GUEST... [NAME]",
     "Takes a snapshot of guests. Without a name, it is named after the time.",
     "snapshot web before-upgrade\nsnapshot --tag prod before-upgrade\nsnapshot list web\n"
     "snapshot rollback web before-upgrade\nsnapshot delete web before-upgrade",
     NULL},
    {"rollback", "vm", "GUEST NAME",
     "Returns a guest to a snapshot. 'atoll undo' brings its present state back.",
     "rollback web before-upgrade --start", NULL},
    {"status", "vm", "GUEST",
     "Shows the state and resource usage of a guest. 'atoll cluster status' shows that of the cluster.",
     "status web", NULL},
    {.word = "info"},
    {"show", "vm", "GUEST", "Shows the configuration of a guest.", "show web", NULL},
    {.word = "config"},
    {"set", "vm", "GUEST...", "Changes the configuration of guests.",
     "set web --memory 2G --cores 2\nset web db --tags prod,shop --onboot 1\nset web --name shop\n"
     "set web --scsi1 local:100\nset cache --mp0 local:10,mp=/data",
     NULL},
    {"clone", "vm", "GUEST [NAME]",
     "Copies a guest or a template. Without --newid, the copy gets the next free id.", "clone web web2",
     "name"},
    {"migrate", "vm", "GUEST NODE", "Moves a guest to another node.", "migrate web n2", "target"},
    {"apply", "compose", "FILE",
     "Runs the services of a Compose file as containers, or changes them to match it.",
     "apply compose.yaml --preview\napply compose.yaml", NULL},
    {"undo", "changes", "[ID]", "Takes back your last action, or one from 'atoll changes list'.",
     "undo --preview\nundo\nundo --user ci@pve!deploy --since 1h --yes", NULL},
    {0},
};

const struct cli_everyday *cli_everyday_find(const char *word)
{
    const struct cli_everyday *found = NULL;
    for (const struct cli_everyday *row = cli_everyday_commands; row->word != NULL; row++) {
        found = row->summary != NULL ? row : found;
        if (strcmp(row->word, word) == 0)
            return found;
    }
    return NULL;
}

static const struct cli_shortcut only_guests = {.params = {{"type", "vm"}}, .count = 1};

const struct cli_command *cli_guest_list_command(struct atl_arena *arena)
{
    struct cli_command *command = atl_arena_new(arena, struct cli_command);
    *command = (struct cli_command){.rpc = &atl_rpc_cluster_v1_Cluster_ListResources,
                                    .noun = "cluster",
                                    .verb = "resource list",
                                    .shortcut = &only_guests};
    return command;
}

bool cli_lists_guests(const struct cli_args *args)
{
    return args->command != NULL && args->command->shortcut == &only_guests;
}

static bool is_own_command(const struct cli_args *args)
{
    return args->command != NULL && !args->is_link && !atl_text_is(args->noun, "api");
}

static bool is_guest_command(const struct cli_args *args)
{
    return is_own_command(args) &&
           (strcmp(args->command->noun, "qemu") == 0 || strcmp(args->command->noun, "lxc") == 0);
}

bool cli_applies_compose(const struct cli_args *args)
{
    return is_own_command(args) && args->command->rpc == &atl_rpc_compose_v1_Projects_Apply;
}

bool cli_lists_backups(const struct cli_args *args)
{
    return is_own_command(args) && args->command->rpc->service == &atl_svc_backup_v1_Inventory;
}

const struct cli_action *cli_action_of(const struct cli_args *args)
{
    static const struct cli_action actions[] = {
        {.verb = "start", .done = "was started", .status = "running"},
        {.verb = "stop", .done = "was stopped", .status = "stopped"},
        {.verb = "shutdown", .done = "was shut down", .status = "stopped"},
        {.verb = "reboot", .done = "was restarted"},
        {.verb = "suspend", .done = "was suspended"},
        {.verb = "resume", .done = "was resumed"},
        {.verb = "snapshot create", .done = "has the new snapshot"},
        {.verb = "delete", .done = "was deleted", .deletes = true},
        {.verb = "set", .is_setting = true},
    };
    if (!is_guest_command(args))
        return NULL;
    for (size_t i = 0; i < ATL_COUNT(actions); i++)
        if (strcmp(actions[i].verb, args->command->verb) == 0)
            return !actions[i].is_setting || args->everyday != NULL ? &actions[i] : NULL;
    return NULL;
}

bool cli_takes_guests(const struct cli_args *args)
{
    return cli_action_of(args) != NULL;
}

static size_t count_guests(const struct cli_args *args)
{
    size_t count = 0;
    for (size_t i = 0; i < args->count; i++)
        count += strcmp(args->params[i].name, "vmid") == 0;
    return count;
}

bool cli_is_batch(const struct cli_args *args)
{
    const struct cli_action *action = cli_action_of(args);
    return action != NULL &&
           ((args->everyday != NULL && !action->is_setting) || args->tag != NULL || count_guests(args) > 1);
}

bool cli_is_id(const char *word)
{
    return word[0] != '\0' && word[strspn(word, "0123456789")] == '\0';
}

bool cli_selects_by_name(const struct cli_args *args)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "vmid") == 0 && !cli_is_id(args->params[i].value))
            return true;
    return args->tag != NULL;
}

static void take_snapshot_name(struct cli_args *args)
{
    struct atl_param *last = NULL;
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "vmid") == 0)
            last = &args->params[i];
    if (last != NULL && !cli_is_id(last->value) && (count_guests(args) > 1 || args->tag != NULL))
        last->name = "snapname";
}

enum atl_code cli_guests_finish(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    if (cli_command_field(args->command, "snapname") != NULL && cli_args_value(args, "snapname") == NULL)
        take_snapshot_name(args);
    const struct cli_action *action = cli_action_of(args);
    if (args->tag != NULL && count_guests(args) > 0)
        return atl_fail(err, ATL_E_INVALID, "tag", "give either guests or --tag, not both%s",
                        action != NULL && action->is_setting ? "; --tags sets the tags" : "");
    if (args->tag == NULL && count_guests(args) == 0)
        return atl_fail(err, ATL_E_INVALID, "vmid", "the guest is missing; see atoll %s --help",
                        cli_typed_words(args, arena));
    return ATL_OK;
}

/* Returns NULL unless the text is a whole number of MiB with a unit. */
static const char *mebibytes_of(const char *text, struct atl_arena *arena)
{
    const size_t digits = strspn(text, "0123456789.");
    uint64_t bytes = 0;
    if (text[digits] == '\0' || (text[digits + 1] != '\0' && strcmp(text + digits + 1, "B") != 0 &&
                                 strcmp(text + digits + 1, "iB") != 0))
        return NULL;
    if (!atl_size_from_text(atl_arena_strndup(arena, text, digits + 1), &bytes) || bytes % (1U << 20) != 0)
        return NULL;
    return atl_arena_format(arena, "%" PRIu64, bytes >> 20);
}

enum atl_code cli_guest_values_read(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    static const char *const sizes[] = {"memory", "swap", "balloon"};
    if (!is_guest_command(args))
        return ATL_OK;
    const char *id = cli_args_value(args, "vmid") ?: "";
    if (strcmp(args->command->verb, "create") == 0 && id[0] >= 'a' && id[0] <= 'z')
        return atl_fail(err, ATL_E_INVALID, "vmid",
                        "create takes an id; for a name, use 'atoll %s launch IMAGE %s'", args->noun, id);
    for (size_t i = 0; i < args->count; i++)
        if (ATL_TEXTS_HAVE(sizes, ATL_COUNT(sizes), args->params[i].name))
            args->params[i].value = mebibytes_of(args->params[i].value, arena) ?: args->params[i].value;
    return ATL_OK;
}

const char *cli_typed_words(const struct cli_args *args, struct atl_arena *arena)
{
    if (args->everyday != NULL)
        return args->verb;
    return is_own_command(args) && args->verb != NULL
               ? atl_arena_format(arena, "%s %s", args->noun, args->verb)
               : atl_arena_format(arena, "%s %s", args->command->noun, args->command->verb);
}
