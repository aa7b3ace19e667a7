/* Generates help from the contract. */
#include "core/core.h"

#include <stdio.h>
#include <string.h>

static const struct {
    const char *noun;
    const char *summary;
} nouns[] = {
    {"access", "users, tokens, roles, permissions, realms and second factors (also: user)"},
    {"agent", "prepare for a shutdown of the host (root on this node only)"},
    {"backup", "backups of guests, backup jobs and test restores"},
    {"bin", "deleted guests and volumes that can be brought back"},
    {"ceph", "the Ceph cluster on the nodes' disks"},
    {"certificate", "certificates of the nodes; ACME accounts and plugins"},
    {"changes", "who changed which setting, and when; undoing a change"},
    {"cluster", "nodes, resources and tasks of the whole cluster"},
    {"compose", "containers for the services of a Compose file"},
    {"datastore", "backup stores of a node, their server and their sync jobs"},
    {"doctor", "check this node, also while its services are down (root on this node only)"},
    {"events", "follow the events of the cluster; keys of ZeroMQ subscribers"},
    {"disk", "disks of a node, and their folders, volume groups and ZFS pools"},
    {"export", "the configuration in the layout of /etc/pve"},
    {"firewall", "rules for the cluster, nodes, guests and vnets; explanations and logs"},
    {"hardware", "devices of a node, CPU models and machine types"},
    {"desktop", "desktop pools, and your own desktops"},
    {"fleet", "guests from one template that are kept at a number"},
    {"identity", "passwords (root on this node only)"},
    {"image", "the catalogue of cloud images and templates; downloads"},
    {"import", "the import of a Proxmox VE installation"},
    {"leases", "DHCP leases (root on this node only)"},
    {"lxc", "containers (also: ct)"},
    {"metrics", "history, figures for monitoring, metric servers"},
    {"mapping", "names for the PCI devices, USB devices and folders of the nodes"},
    {"network", "network interfaces of a node; private networks of the cluster"},
    {"node", "load, settings, services, journal and updates of a node"},
    {"notification", "targets and matchers of notifications; their deliveries"},
    {"ha", "guests under high availability, rules, nodes in maintenance"},
    {"pool", "pools of guests and storages"},
    {"qemu", "virtual machines (also: vm)"},
    {"kubernetes", "Kubernetes clusters on virtual machines"},
    {"recovery", "plans that bring the guests of another site here"},
    {"replication", "replication jobs; start of a guest from its replica"},
    {"sdn", "zones, vnets, subnets and routing of the software-defined network"},
    {"site", "other clusters: their guests, tasks and updates; moves between them"},
    {"storage", "storages and their volumes"},
    {"store", "files of the configuration tree (root on this node only)"},
    {"task", "running and finished tasks"},
    {"tenant", "users who run guests in a pool of their own"},
};

#define TEXT_HELP                                                                                            \
    "A TEXT option reads standard input with --option - and a file with --option @FILE.\n"                   \
    "Write --option=TEXT to pass such a value literally.\n"

static const char global_help[] =
    "\n"
    "Options for every command:\n"
    "  --host URL         connect to https://URL:8006 instead of this machine (ATOLL_HOST)\n"
    "  --token-file FILE  file with USER@REALM!NAME=SECRET, for --host (or ATOLL_TOKEN)\n"
    "  --site NAME        run the command at another site\n"
    "  --cacert FILE      certificate authority to trust, for --host (ATOLL_CACERT)\n"
    "  --node NAME        node to run the command on\n"
    "  --output FORM      table, csv, json, json-pretty or yaml (default: table on a terminal, else json); "
    "also -o\n"
    "  --columns LIST     columns of a list, separated by commas, or all\n"
    "  --filter TEST      only the rows with COLUMN=VALUE or COLUMN!=VALUE; * matches any text\n"
    "  --sort COLUMN      sort a list; -COLUMN sorts it in descending order\n"
    "  --no-header        leave out the names of the columns\n"
    "  --no-follow        print the id of a task and do not wait for it\n"
    "  --help             show help for atoll, a noun or a command\n"
    "  --help-all         show it with all commands or options\n\n" TEXT_HELP "\n"
    "Exit codes: 0 success, 1 failure, 2 invalid parameters or not implemented,\n"
    "            3 unreachable or timed out, 4 permission denied, 5 not found\n";

const char *cli_noun_summary(const char *noun)
{
    for (size_t i = 0; i < ATL_COUNT(nouns); i++)
        if (strcmp(nouns[i].noun, noun) == 0)
            return nouns[i].summary;
    return "";
}

static void help_all(const struct cli_commands *commands, struct atl_buf *out)
{
    atl_buf_text(out, "atoll - manages virtual machines and containers on Linux hosts\n\n"
                      "usage: atoll NOUN [OBJECT] VERB [ARGUMENTS] [--option value ...]\n"
                      "       atoll api get|create|set|delete PATH [--parameter value ...]\n\n"
                      "Nouns:\n");
    const char *previous = "";
    for (size_t i = 0; i < commands->count; i++) {
        if (strcmp(commands->items[i].noun, previous) == 0)
            continue;
        previous = commands->items[i].noun;
        atl_buf_printf(out, "  %-18s %s\n", previous, cli_noun_summary(previous));
    }
    atl_buf_printf(out, "  %-18s %s\n", "api", "call any method by its REST path");
    atl_buf_text(out, global_help);
}

static size_t object_length(const struct cli_command *command)
{
    const char *space = strrchr(command->verb, ' ');
    return space != NULL ? (size_t)(space - command->verb) : 0;
}

static bool have_same_object(const struct cli_command *a, const struct cli_command *b)
{
    return strcmp(a->noun, b->noun) == 0 && object_length(a) == object_length(b) &&
           strncmp(a->verb, b->verb, object_length(a)) == 0;
}

static bool is_first_of_object(const struct cli_commands *commands, const struct cli_command *command)
{
    const struct cli_command *first = commands->items;
    while (!have_same_object(first, command))
        first++;
    return first == command;
}

/* Lists the commands with the noun and the object of `sample`. */
static void list_commands_of(const struct cli_commands *commands, const struct cli_command *sample, int width,
                             struct atl_buf *out)
{
    for (const struct cli_command *command = commands->items; command < commands->items + commands->count;
         command++)
        if (have_same_object(command, sample))
            atl_buf_printf(out, "  %-*s  %s\n", width, command->verb, cli_command_summary(command));
}

static void help_noun(const struct cli_commands *commands, const char *noun, struct atl_buf *out)
{
    const struct cli_command *first = cli_commands_find(commands, noun, NULL);
    if (first == NULL) {
        atl_buf_text(out, "usage: atoll api get|create|set|delete PATH [--parameter value ...]\n\n"
                          "PATH is a path of the REST API, such as /nodes/NODE/qemu/100/config.\n");
        atl_buf_text(out, global_help);
        return;
    }
    atl_buf_printf(out, "usage: atoll %s [OBJECT] VERB [ARGUMENTS] [--option value ...]\n\nCommands:\n",
                   first->noun);
    int width = 0;
    for (size_t i = 0; i < commands->count; i++)
        if (strcmp(commands->items[i].noun, first->noun) == 0 && (int)strlen(commands->items[i].verb) > width)
            width = (int)strlen(commands->items[i].verb);

    /* The commands without an object come first. Each object follows with all its commands. */
    list_commands_of(commands, &(const struct cli_command){.noun = first->noun, .verb = ""}, width, out);
    for (const struct cli_command *command = commands->items; command < commands->items + commands->count;
         command++)
        if (strcmp(command->noun, first->noun) == 0 && object_length(command) > 0 &&
            is_first_of_object(commands, command))
            list_commands_of(commands, command, width, out);
    atl_buf_printf(out, "\natoll %s [OBJECT] VERB --help shows the options of a command.\n", first->noun);
}

static const char *kind_text(const struct atl_field *field)
{
    static const char *const names[] = {[ATL_KIND_BOOL] = "0|1",
                                        [ATL_KIND_INT] = "NUMBER",
                                        [ATL_KIND_UINT] = "NUMBER",
                                        [ATL_KIND_DOUBLE] = "NUMBER",
                                        [ATL_KIND_STRING] = "TEXT",
                                        [ATL_KIND_BYTES] = "TEXT",
                                        [ATL_KIND_MESSAGE] = "KEY=VALUE,..."};
    return names[field->kind];
}

static void help_limits(const struct atl_field *field, struct atl_buf *out)
{
    if (field->flags & ATL_F_HAS_MIN)
        atl_buf_printf(out, " from %.15g", field->min);
    if (field->flags & ATL_F_HAS_MAX)
        atl_buf_printf(out, " to %.15g", field->max);
    for (const char *const *value = field->values; value != NULL && *value != NULL; value++)
        atl_buf_printf(out, "%s%s", value == field->values ? " one of " : ", ", *value);
    if (field->fallback != NULL)
        atl_buf_printf(out, " (default %s)", field->fallback);
    if (field->flags & ATL_F_SECRET)
        atl_buf_text(out, " (- for standard input, or @FILE)");
}

static void help_keys(const struct atl_message *property, struct atl_buf *out)
{
    atl_buf_text(out, "        keys:");
    for (uint32_t i = 0; i < property->count; i++) {
        const struct atl_field *key = &property->fields[i];
        atl_buf_printf(out, key->flags & ATL_F_DEFAULT_KEY ? " [%s=]..." : " %s=", key->name);
    }
    atl_buf_char(out, '\n');
}

static const struct atl_message *property_of(const struct atl_field *field)
{
    const struct atl_message *sub = field->sub;
    if (sub != NULL && sub->style == ATL_STYLE_SLOT)
        for (uint32_t i = 0; i < sub->count; i++)
            if (strcmp(sub->fields[i].name, "value") == 0)
                return sub->fields[i].sub;
    return sub;
}

void cli_help_field(const struct atl_field *field, bool is_required, struct atl_buf *out)
{
    atl_buf_printf(out, "  --%s%s %s%s", field->name, field->flags & ATL_F_NUMBERED ? "N" : "",
                   kind_text(field), is_required ? " (required)" : "");
    help_limits(field, out);
    atl_buf_char(out, '\n');
    if (field->summary != NULL)
        atl_buf_printf(out, "        %s\n", field->summary);
    if (property_of(field) != NULL)
        help_keys(property_of(field), out);
}

static void help_options(const struct cli_command *command, struct atl_buf *out)
{
    const struct atl_rpc *rpc = command->rpc;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf options = {0};
    bool reads_text = false;
    for (const struct atl_field **field = cli_option_fields(rpc, &arena); *field != NULL; field++) {
        const bool is_chosen = cli_is_launch(rpc) && strcmp((*field)->name, "vmid") == 0; /* by atoll */
        cli_help_field(*field, ((*field)->flags & ATL_F_REQUIRED) != 0 && !is_chosen, &options);
        reads_text = reads_text || cli_option_reads_text(rpc, *field);
    }
    for (const struct cli_file_option *option = cli_file_options(command); option->name != NULL; option++)
        atl_buf_printf(&options, "  --%s FILE\n        %s\n", option->name, option->summary);
    if (options.length > 0)
        atl_buf_printf(out, "\nOptions:\n%s", options.data);
    if (reads_text)
        atl_buf_text(out, "\n" TEXT_HELP "Links such as qm take it literally in both forms.\n");
}

static void help_positionals(const struct atl_rpc *rpc, struct atl_buf *out)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *names[CLI_POSITIONALS];
    size_t count = cli_positionals(rpc, &arena, names);
    for (size_t i = 0; i < count; i++) {
        atl_buf_char(out, ' ');
        for (const char *at = names[i]; *at != '\0'; at++)
            atl_buf_char(out, (char)(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at));
    }
}

static void help_command(const struct cli_command *command, struct atl_buf *out)
{
    const struct atl_rpc *rpc = command->rpc;
    atl_buf_printf(out, "usage: atoll %s %s", command->noun, command->verb);
    help_positionals(rpc, out);
    if (command->shortcut != NULL) {
        atl_buf_printf(out, "\n\n%s\n", command->shortcut->summary);
        return;
    }
    atl_buf_text(out, " [--option value ...]\n");
    if (rpc->summary != NULL)
        atl_buf_printf(out, "\n%s\n", rpc->summary);
    help_options(command, out);
    static const char *const verbs[] = {"get", "create", "set", "delete"};
    if (rpc->path != NULL)
        atl_buf_printf(out, "\nThe same as: atoll api %s %s\n", verbs[rpc->verb], rpc->path);
}

void cli_help(const struct cli_commands *commands, const char *noun, const struct cli_command *command,
              struct atl_buf *out)
{
    if (command != NULL)
        help_command(command, out);
    else if (noun != NULL)
        help_noun(commands, noun, out);
    else
        help_all(commands, out);
}
