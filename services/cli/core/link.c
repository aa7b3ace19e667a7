/* The options of qm, pct and the other links. */
#include "core/link.h"

#include <ctype.h>
#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"

constexpr int EXEC_TIMEOUT_S = 30;
constexpr int SECONDS_MAX = 999999999;

static const struct cli_link_option options[] = {
    {CLI_FORM_NONE, "output-format", "FORMAT", "text, json, json-pretty or yaml."},
    {CLI_FORM_NONE, "noheader", NULL, "Omit the first line of a table."},
    {CLI_FORM_NONE, "noborder", NULL, "Omit the borders of a table of pvesh or pveum."},
    {CLI_FORM_NONE, "human-readable", NULL, "With 0, tables show plain numbers."},
    {CLI_FORM_NONE, "quiet", NULL, "Do not print the answer."},
    {CLI_FORM_STATUS, "verbose", NULL, "Show all values."},
    {CLI_FORM_VERSION, "verbose", NULL, "Show one line for each part."},
    {CLI_FORM_EXEC, "synchronous", NULL, "With 0, print the pid at once and do not wait for the result."},
    {CLI_FORM_EXEC, "timeout", "SECONDS", "Then print only the pid. Default: 30; 0: no limit."},
    {CLI_FORM_EXEC, "pass-stdin", NULL, "Send standard input to the program."},
    {CLI_FORM_WAIT, "timeout", "SECONDS", "Fail if the VM still runs after this time. Default: no limit."},
    {CLI_FORM_IMPORT, "source", "FILE", NULL},
    {CLI_FORM_IMPORT, "storage", "NAME", NULL},
    {CLI_FORM_IMPORT, "format", "FORMAT", "Format of the new disk: raw, qcow2 or vmdk."},
    {CLI_FORM_IMPORT, "target-disk", "DRIVE", "Attach the disk as this drive. Default: add it as unusedN."},
    {CLI_FORM_OVF, "manifest", "FILE", NULL},
    {CLI_FORM_OVF, "storage", "NAME", NULL},
    {CLI_FORM_OVF, "format", "FORMAT", "Format of the new disks: raw, qcow2 or vmdk."},
    {CLI_FORM_OVF, "dryrun", NULL, "Print the settings, and do not create the VM."},
    {CLI_FORM_OVF, "bridge", "NAME", "Add the network interfaces, and connect them to this bridge."},
    {CLI_FORM_OVF, "configuration", "NAME", "Size of the machine, if the file offers several."},
    {CLI_FORM_MACHINE, "configuration", "NAME", "Size of the machine, if its OVF file offers several."},
    {CLI_FORM_MACHINE, "source", "VOLUME", NULL},
    {CLI_FORM_MACHINE, "storage", "NAME", "Storage for the new disks; required."},
    {CLI_FORM_MACHINE, "format", "FORMAT", "Format of the new disks: raw or qcow2."},
    {CLI_FORM_MACHINE, "bridge", "NAME", "Connect the network interfaces to this bridge."},
    {CLI_FORM_MACHINE, "delete", "LIST", "Settings and drives to leave out."},
    {CLI_FORM_MACHINE, "live-import", NULL, "Start the VM while its disks arrive."},
    {CLI_FORM_MACHINE, "dryrun", NULL, "Print the settings, and do not create the VM."},
    {CLI_FORM_PRUNE, "dry-run", NULL, "Show the result, and remove nothing."},
    {CLI_FORM_PRUNE, "keep-all", NULL, "Keep all backups."},
    {CLI_FORM_PRUNE, "keep-last", "NUMBER", "Keep the newest backups."},
    {CLI_FORM_PRUNE, "keep-hourly", "NUMBER", "Keep one backup for each of so many hours."},
    {CLI_FORM_PRUNE, "keep-daily", "NUMBER", "The same for days."},
    {CLI_FORM_PRUNE, "keep-weekly", "NUMBER", "The same for weeks."},
    {CLI_FORM_PRUNE, "keep-monthly", "NUMBER", "The same for months."},
    {CLI_FORM_PRUNE, "keep-yearly", "NUMBER", "The same for years."},
    {CLI_FORM_TOKEN, "tokenid", "NAME", NULL},
    {CLI_FORM_CERTIFICATES, "force", NULL, "Sign a new certificate with the cluster's authority."},
    {CLI_FORM_CERTIFICATES, "silent", NULL, "Print nothing."},
    {CLI_FORM_KEYGEN, "filename", "FILE", NULL},
};

bool cli_link_is_option(const char *word)
{
    return word[0] == '-' && (isalpha((unsigned char)word[1]) || (word[1] == '-' && word[2] != '\0'));
}

const struct cli_link_option *cli_link_find_option(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < ATL_COUNT(options); i++)
        if ((options[i].form == CLI_FORM_NONE || options[i].form == args->link.form) &&
            strcmp(options[i].name, name) == 0)
            return &options[i];
    return NULL;
}

/* --- prefixes --- */

struct search {
    const char *typed;
    const char *found;
    size_t count;
    bool is_complete; /* only the case differs */
    struct atl_buf names;
};

static int fold_char(char c)
{
    return c == '_' ? '-' : tolower((unsigned char)c);
}

/* A numbered option stands for many, so its prefix is ambiguous. */
static void consider_name(struct search *search, const char *name, bool is_numbered)
{
    size_t length = 0;
    for (; search->typed[length] != '\0'; length++)
        if (fold_char(search->typed[length]) != fold_char(name[length]))
            return;
    if (search->is_complete)
        return;
    search->is_complete = name[length] == '\0' && !is_numbered;
    search->count = search->is_complete ? 1 : search->count + 1 + is_numbered;
    search->found = name;
    atl_buf_printf(&search->names, "%s--%s%s", search->names.length > 0 ? ", " : "", name,
                   is_numbered ? "N" : "");
}

static void consider_options(struct search *search, enum cli_form form)
{
    for (size_t i = 0; i < ATL_COUNT(options); i++)
        if (options[i].form == form && options[i].summary != NULL)
            consider_name(search, options[i].name, false);
}

/* Scripts had shortened other options before these came: --f stands for --force, and --p for --purge. */
static bool needs_its_whole_name(const char *name)
{
    static const char *const names[] = {"defer",        "for-good",      "former", "ignore-owner",
                                        "keep-current", "keep-firewall", "preview"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

static void consider_fields(struct search *search, const struct cli_command *command, struct atl_arena *arena)
{
    if (command == NULL || command->shortcut != NULL)
        return;
    for (const struct atl_field **field = cli_option_fields(command->rpc, arena); *field != NULL; field++)
        if (!needs_its_whole_name((*field)->name))
            consider_name(search, (*field)->name, ((*field)->flags & ATL_F_NUMBERED) != 0);
}

enum atl_code cli_link_expand_option(const struct cli_args *args, const char **name, struct atl_arena *arena,
                                     struct atl_error *err)
{
    struct search search = {.typed = *name};
    if (**name == '\0')
        return ATL_OK;
    /* The options that all commands share come last, so that they make no other option ambiguous. */
    if (args->link.form != CLI_FORM_NONE)
        consider_options(&search, args->link.form);
    if (search.count == 0)
        consider_fields(&search, args->command, arena);
    if (search.count == 0)
        consider_options(&search, CLI_FORM_NONE);
    ATL_BUF_AT_EXIT struct atl_buf names = search.names;
    if (search.count > 1)
        return atl_fail(err, ATL_E_INVALID, *name, "option --%s is ambiguous: %s", *name, names.data);
    if (search.count == 1)
        *name = search.found;
    return ATL_OK;
}

/* --- values --- */

enum atl_code cli_link_set(struct cli_args *args, const struct cli_link_option *option, const char *value,
                           struct atl_error *err)
{
    struct cli_link *link = &args->link;
    bool flag = false;
    if (option->value == NULL && !atl_bool_from_text(value, &flag))
        return atl_fail(err, ATL_E_INVALID, option->name, "--%s needs 0 or 1, got '%s'", option->name, value);
    size_t at = 0;
    while (at < link->count && strcmp(link->options[at].name, option->name) != 0)
        at++;
    atl_assert(at < ATL_COUNT(link->options));
    link->options[at] = (struct atl_param){option->name, value};
    link->count += at == link->count;
    return ATL_OK;
}

const char *cli_link_value(const struct cli_args *args, const char *name)
{
    for (size_t i = 0; i < args->link.count; i++)
        if (strcmp(args->link.options[i].name, name) == 0)
            return args->link.options[i].value;
    return NULL;
}

bool cli_link_flag(const struct cli_args *args, const char *name, bool fallback)
{
    const char *text = cli_link_value(args, name);
    bool value = false;
    return text != NULL && atl_bool_from_text(text, &value) ? value : fallback;
}

/* --- after parsing --- */

static enum atl_code read_timeout(struct cli_args *args, uint64_t seconds, struct atl_error *err)
{
    const char *text = cli_link_value(args, "timeout");
    if (text != NULL && (!atl_uint_from_text(text, &seconds) || seconds > SECONDS_MAX))
        return atl_fail(err, ATL_E_INVALID, "timeout", "--timeout needs a number of seconds, got '%s'", text);
    args->link.timeout_s = (uint32_t)seconds;
    return ATL_OK;
}

static enum atl_code check_positionals(const struct cli_args *args, struct atl_error *err)
{
    for (size_t i = 0; i < ATL_COUNT(options); i++)
        if (options[i].form == args->link.form && options[i].summary == NULL &&
            cli_link_value(args, options[i].name) == NULL)
            return atl_fail(err, ATL_E_INVALID, options[i].name, "%s is missing; see --help",
                            options[i].name);
    return ATL_OK;
}

/* Turns "importdisk 100 a.qcow2 local" into the parameter scsi30 with "local:0,import-from=a.qcow2". */
static enum atl_code add_import(struct cli_args *args, struct atl_arena *arena, struct atl_error *err)
{
    const char *format = cli_link_value(args, "format");
    const char *disk = cli_link_value(args, "target-disk");
    const char *value =
        atl_arena_format(arena, "%s:0,import-from=%s%s%s", cli_link_value(args, "storage"),
                         cli_link_value(args, "source"), format != NULL ? ",format=" : "", format ?: "");
    if (disk != NULL && cli_command_field(args->command, disk) == NULL)
        return atl_fail(err, ATL_E_INVALID, "target-disk", "--target-disk: '%s' is not a drive", disk);
    return cli_args_add(args, disk ?: CLI_IMPORT_DISK, value, err);
}

static enum atl_code add_retention(const struct cli_commands *commands, struct cli_args *args,
                                   struct atl_arena *arena, struct atl_error *err)
{
    const char *retention = NULL;
    for (size_t i = 0; i < args->link.count; i++) {
        const struct atl_param *option = &args->link.options[i];
        if (atl_text_begins(option->name, "keep-"))
            retention = atl_arena_format(arena, "%s%s%s=%s", retention ?: "", retention != NULL ? "," : "",
                                         option->name, option->value);
    }
    if (cli_link_flag(args, "dry-run", false))
        args->command = cli_commands_find(commands, "storage", "backup preview");
    return retention != NULL ? cli_args_add(args, "prune-backups", retention, err) : ATL_OK;
}

static void join_token(struct cli_args *args, struct atl_arena *arena)
{
    for (size_t i = 0; i < args->count; i++)
        if (strcmp(args->params[i].name, "userid") == 0)
            args->params[i].value =
                atl_arena_format(arena, "%s!%s", args->params[i].value, cli_link_value(args, "tokenid"));
}

enum atl_code cli_link_finish(const struct cli_commands *commands, struct cli_args *args,
                              struct atl_arena *arena, struct atl_error *err)
{
    const enum cli_form form = args->link.form;
    ATL_TRY(check_positionals(args, err));
    if (cli_link_flag(args, "verbose", false))
        args->link.form = form == CLI_FORM_STATUS ? CLI_FORM_DETAILS : CLI_FORM_VERSIONS;
    if (form == CLI_FORM_FACTORS && cli_args_value(args, "userid") == NULL)
        args->command = cli_commands_find(commands, "access", "all-factors list");
    if (form == CLI_FORM_CERTIFICATES && cli_link_flag(args, "force", false))
        args->command = cli_commands_find(commands, "certificate", "issue");
    if (form == CLI_FORM_TOKEN)
        join_token(args, arena);
    if (form == CLI_FORM_IMPORT)
        return add_import(args, arena, err);
    if (form == CLI_FORM_PRUNE)
        return add_retention(commands, args, arena, err);
    return read_timeout(args, form == CLI_FORM_EXEC ? EXEC_TIMEOUT_S : 0, err);
}

/* --- help --- */

/* These commands call several methods, or use only a part of one. */
static const char *own_summary(enum cli_form form)
{
    switch (form) {
    case CLI_FORM_IMPORT:
        return "Copies a disk image into a new volume of a virtual machine.";
    case CLI_FORM_OVF:
        return "Creates a virtual machine from an OVF file and the disk images beside it.";
    case CLI_FORM_MACHINE:
        return "Creates a virtual machine from an OVA or OVF volume, or from a machine on an esxi storage.\n"
               "The options of qm create replace its settings.";
    case CLI_FORM_CERTIFICATES:
        return "Shows the certificates of this node. The node renews them itself.";
    case CLI_FORM_PLUGINS:
        return "Shows the version of Atoll's protocol for storage plugins.";
    case CLI_FORM_KEYGEN:
        return "Writes a new key for corosync to a file. Atoll's clusters generate their own.";
    case CLI_FORM_WAIT:
        return "Waits until a virtual machine has stopped.";
    case CLI_FORM_VERSION:
        return "Shows the version of the API, of Atoll and of the kernel.";
    case CLI_FORM_CHILDREN:
        return "Lists the paths below a path of the API.";
    default:
        return NULL;
    }
}

void cli_link_help(const struct cli_commands *commands, const struct cli_args *args, const char *usage,
                   struct atl_buf *out)
{
    const enum cli_form form = args->link.form;
    if (own_summary(form) != NULL)
        atl_buf_printf(out, "usage: %s [--option value ...]\n\n%s\n", usage, own_summary(form));
    else
        cli_help(commands, args->noun, args->command, out);
    bool has_title = false;
    for (size_t i = 0; form != CLI_FORM_NONE && i < ATL_COUNT(options); i++) {
        if (options[i].form != form || options[i].summary == NULL)
            continue;
        if (!has_title)
            atl_buf_printf(out, "\nOptions of %s:\n", usage);
        has_title = true;
        atl_buf_printf(out, "  --%s %s\n        %s\n", options[i].name, options[i].value ?: "0|1",
                       options[i].summary);
    }
}
