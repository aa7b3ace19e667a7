/* Translates the commands of qm, pct and the other links. */
#include "core/cli_aliases.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum { WORDS_MAX = 12, EXEC_TIMEOUT_S = 30 };

#define EXEC                                                                                                 \
    "running programs in a container is not implemented; connect over the network, for example with ssh"

static const struct alias {
    const char *program;
    const char *command;     /* words separated by a space; "" if the program has no commands */
    const char *translation; /* noun, verb and options of atoll; NULL: not implemented */
    const char *names; /* options for the positional arguments, or NULL; if not implemented: the reason */
    enum cli_form form;
} table[] = {
    {"qm", "list", "qemu list --node localhost", "", CLI_FORM_QM_LIST},
    {"qm", "create", "qemu create", "vmid", 0},
    {"qm", "set", "qemu set", "vmid", 0},
    {"qm", "config", "qemu config", "vmid", CLI_FORM_KEYS},
    {"qm", "pending", "qemu pending", "vmid", CLI_FORM_PENDING},
    {"qm", "status", "qemu status", "vmid", CLI_FORM_STATUS},
    {"qm", "start", "qemu start", "vmid", 0},
    {"qm", "stop", "qemu stop", "vmid", 0},
    {"qm", "shutdown", "qemu shutdown", "vmid", 0},
    {"qm", "reboot", "qemu reboot", "vmid", 0},
    {"qm", "reset", "qemu reset", "vmid", 0},
    {"qm", "suspend", "qemu suspend", "vmid", 0},
    {"qm", "resume", "qemu resume", "vmid", 0},
    {"qm", "unlock", "qemu unlock", "vmid", 0},
    {"qm", "destroy", "qemu delete", "vmid", 0},
    {"qm", "migrate", "qemu migrate", "vmid target", 0},
    {"qm", "remote-migrate", "qemu remote-migrate", "vmid target-vmid target-endpoint", 0},
    {"qm", "resize", "qemu resize", "vmid disk size", 0},
    {"qm", "disk resize", "qemu resize", "vmid disk size", 0},
    {"qm", "snapshot", "qemu snapshot", "vmid snapname", 0},
    {"qm", "rollback", "qemu rollback", "vmid snapname", 0},
    {"qm", "delsnapshot", "qemu delete-snapshot", "vmid snapname", 0},
    {"qm", "listsnapshot", "qemu snapshots", "vmid", 0},
    {"qm", "clone", "qemu clone", "vmid newid", 0},
    {"qm", "template", "qemu template", "vmid", 0},
    {"qm", "move-disk", "qemu move-disk", "vmid disk storage", 0},
    {"qm", "move_disk", "qemu move-disk", "vmid disk storage", 0},
    {"qm", "disk move", "qemu move-disk", "vmid disk storage", 0},
    {"qm", "unlink", "qemu unlink", "vmid", 0},
    {"qm", "disk unlink", "qemu unlink", "vmid", 0},
    {"qm", "agent", "qemu agent", "vmid command", 0},
    {"qm", "guest cmd", "qemu agent", "vmid command", 0},
    {"qm", "guest exec-status", "qemu agent-exec-status", "vmid pid", 0},
    {"qm", "guest exec", "qemu agent-exec", "vmid command", CLI_FORM_EXEC},
    {"qm", "guest passwd", "qemu agent-set-user-password", "vmid username", 0},
    {"qm", "monitor", "qemu monitor", "vmid command", 0},
    {"qm", "cloudinit dump", "qemu cloudinit-dump", "vmid type", 0},
    {"qm", "cloudinit pending", "qemu cloudinit-pending", "vmid", 0},
    {"qm", "cloudinit update", "qemu cloudinit-update", "vmid", 0},
    {"qm", "importdisk", "qemu set-task", "vmid source storage", CLI_FORM_IMPORT},
    {"qm", "disk import", "qemu set-task", "vmid source storage", CLI_FORM_IMPORT},
    {"qm", "terminal", "qemu console", "vmid", 0},
    {"qm", "vncproxy", NULL, "use the console of the web page, or: atoll vm vncproxy VMID", 0},
    {"qm", "sendkey", "qemu sendkey", "vmid key", 0},
    {"pct", "list", "lxc list --node localhost", "", CLI_FORM_PCT_LIST},
    {"pct", "create", "lxc create", "vmid ostemplate", 0},
    {"pct", "restore", "lxc create --restore 1", "vmid ostemplate", 0},
    {"pct", "set", "lxc set", "vmid", 0},
    {"pct", "config", "lxc config", "vmid", CLI_FORM_KEYS},
    {"pct", "pending", "lxc pending", "vmid", CLI_FORM_PENDING},
    {"pct", "status", "lxc status", "vmid", CLI_FORM_STATUS},
    {"pct", "start", "lxc start", "vmid", 0},
    {"pct", "stop", "lxc stop", "vmid", 0},
    {"pct", "shutdown", "lxc shutdown", "vmid", 0},
    {"pct", "reboot", "lxc reboot", "vmid", 0},
    {"pct", "suspend", "lxc suspend", "vmid", 0},
    {"pct", "resume", "lxc resume", "vmid", 0},
    {"pct", "unlock", "lxc unlock", "vmid", 0},
    {"pct", "destroy", "lxc delete", "vmid", 0},
    {"pct", "migrate", "lxc migrate", "vmid target", 0},
    {"pct", "snapshot", "lxc snapshot", "vmid snapname", 0},
    {"pct", "listsnapshot", "lxc snapshots", "vmid", 0},
    {"pct", "rollback", "lxc rollback", "vmid snapname", 0},
    {"pct", "delsnapshot", "lxc delete-snapshot", "vmid snapname", 0},
    {"pct", "clone", "lxc clone", "vmid newid", 0},
    {"pct", "template", "lxc template", "vmid", 0},
    {"pct", "move-volume", "lxc move-volume", "vmid volume storage", 0},
    {"pct", "move_volume", "lxc move-volume", "vmid volume storage", 0},
    {"pct", "remote-migrate", "lxc remote-migrate", "vmid target-vmid target-endpoint", 0},
    {"pct", "resize", "lxc resize", "vmid disk size", 0},
    {"pct", "enter", "lxc enter", "vmid", 0},
    {"pct", "console", "lxc console", "vmid", 0},
    {"pct", "exec", NULL, EXEC, 0},
    {"pvesh", "get", "api get", NULL, 0},
    {"pvesh", "ls", "api get", NULL, 0},
    {"pvesh", "create", "api create", NULL, 0},
    {"pvesh", "set", "api set", NULL, 0},
    {"pvesh", "delete", "api delete", NULL, 0},
    {"pvesh", "usage", "api get --help", NULL, 0},
    {"pvesm", "status", "storage on-node", "", CLI_FORM_PVESM_STATUS},
    {"pvesm", "list", "storage content", "storage", CLI_FORM_PVESM_LIST},
    {"pvesm", "alloc", "storage allocate", "storage vmid filename size", 0},
    {"pvesm", "free", "storage delete-volume", "volume", 0},
    {"pvesm", "path", "storage volume", "volume", CLI_FORM_PATH},
    {"pvesm", "add", "storage create", "type storage", 0},
    {"pvesm", "set", "storage update", "storage", 0},
    {"pvesm", "remove", "storage delete", "storage", 0},
    {"pveum", "user list", "access users", "", 0},
    {"pveum", "user add", "access create-user", "userid", 0},
    {"pveum", "user modify", "access update-user", "userid", 0},
    {"pveum", "user delete", "access delete-user", "userid", 0},
    {"pveum", "user permissions", "access permissions", "userid", 0},
    {"pveum", "user token list", "access tokens", "userid", 0},
    {"pveum", "user token add", "access create-token", "userid tokenid", 0},
    {"pveum", "user token modify", "access update-token", "userid tokenid", 0},
    {"pveum", "user token delete", "access delete-token", "userid tokenid", 0},
    {"pveum", "user token remove", "access delete-token", "userid tokenid", 0},
    {"pveum", "passwd", "access change-password --password -", "userid", 0},
    {"pveum", "acl list", "access acl", "", 0},
    {"pveum", "acl modify", "access update-acl", "path", 0},
    {"pveum", "acl delete", "access update-acl --delete 1", "path", 0},
    {"pveum", "role list", "access roles", "", 0},
    {"pveum", "group list", "access groups", "", 0},
    {"pveum", "group add", "access create-group", "groupid", 0},
    {"pveum", "group modify", "access update-group", "groupid", 0},
    {"pveum", "group delete", "access delete-group", "groupid", 0},
    {"pveum", "groupadd", "access create-group", "groupid", 0},
    {"pveum", "groupmod", "access update-group", "groupid", 0},
    {"pveum", "groupdel", "access delete-group", "groupid", 0},
    {"pveum", "role add", "access create-role", "roleid", 0},
    {"pveum", "role modify", "access update-role", "roleid", 0},
    {"pveum", "role delete", "access delete-role", "roleid", 0},
    {"pveum", "roleadd", "access create-role", "roleid", 0},
    {"pveum", "rolemod", "access update-role", "roleid", 0},
    {"pveum", "roledel", "access delete-role", "roleid", 0},
    {"pveum", "realm list", "access domains", "", 0},
    {"pveum", "pool list", "pool list", "", 0},
    {"pveum", "pool add", "pool create", "poolid", 0},
    {"pveum", "pool modify", "pool update", "poolid", 0},
    {"pveum", "pool delete", "pool delete", "poolid", 0},
    {"pveum", "useradd", "access create-user", "userid", 0},
    {"pveum", "usermod", "access update-user", "userid", 0},
    {"pveum", "userdel", "access delete-user", "userid", 0},
    {"pveum", "aclmod", "access update-acl", "path", 0},
    {"pveum", "acldel", "access update-acl --delete 1", "path", 0},
    {"pvecm", "create", "cluster create", NULL, 0},
    {"pvecm", "add", "cluster join-with-password --password -", NULL, 0},
    {"pvecm", "status", "cluster status", NULL, CLI_FORM_PVECM_STATUS},
    {"pvecm", "nodes", "cluster members", NULL, CLI_FORM_PVECM_NODES},
    {"pvecm", "delnode", "cluster remove", NULL, 0},
    {"pvecm", "expected", "cluster expected", "expected", 0},
    {"pvecm", "qdevice setup", "cluster witness-add", NULL, 0},
    {"pvecm", "qdevice remove", "cluster witness-remove", NULL, 0},
    {"pvecm", "qdevice status", "cluster witness-status", NULL, 0},
    {"pvecm", "apiver", "cluster api-version", NULL, 0},
    {"pvesr", "create-local-job", "replication create", "id target", 0},
    {"pvesr", "list", "replication list", NULL, 0},
    {"pvesr", "read", "replication show", NULL, 0},
    {"pvesr", "update", "replication set", NULL, 0},
    {"pvesr", "enable", "replication set --delete disable", NULL, 0},
    {"pvesr", "disable", "replication set --disable 1", NULL, 0},
    {"pvesr", "delete", "replication delete", NULL, 0},
    {"pvesr", "status", "replication status --node localhost", NULL, 0},
    {"pvesr", "schedule-now", "replication run", NULL, 0},
    {"ha-manager", "add", "ha add", NULL, 0},
    {"ha-manager", "set", "ha set", NULL, 0},
    {"ha-manager", "remove", "ha remove", NULL, 0},
    {"ha-manager", "config", "ha config", NULL, 0},
    {"ha-manager", "status", "ha status", NULL, CLI_FORM_HA_STATUS},
    {"ha-manager", "migrate", "ha migrate", NULL, 0},
    {"ha-manager", "relocate", "ha relocate", NULL, 0},
    {"ha-manager", "rules add", "ha rules-add", NULL, 0},
    {"ha-manager", "rules set", "ha rules-set", NULL, 0},
    {"ha-manager", "rules remove", "ha rules-remove", NULL, 0},
    {"ha-manager", "rules config", "ha rules-config", NULL, 0},
    {"ha-manager", "rules list", "ha rules-config", NULL, 0},
    {"ha-manager", "groupadd", "ha groups-add", NULL, 0},
    {"ha-manager", "groupset", "ha groups-set", NULL, 0},
    {"ha-manager", "groupremove", "ha groups-remove", NULL, 0},
    {"ha-manager", "groupconfig", "ha groups-config", NULL, 0},
    {"ha-manager", "crm-command migrate", "ha migrate", NULL, 0},
    {"ha-manager", "crm-command relocate", "ha relocate", NULL, 0},
    {"ha-manager", "crm-command stop", "ha stop", "sid timeout", 0},
    {"ha-manager", "crm-command arm-ha", "ha arm", NULL, 0},
    {"ha-manager", "crm-command disarm-ha", "ha disarm", "resource-mode", 0},
    {"ha-manager", "crm-command node-maintenance enable", "ha maintenance-enable", NULL, 0},
    {"ha-manager", "crm-command node-maintenance disable", "ha maintenance-disable", NULL, 0},
    {"vzdump", "", "backup create", "vmid", 0},
    {"qmrestore", "", "qemu create", "archive vmid", 0},
};

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Returns the number of words from argv[1] that form this command, or 0 if it does not match. */
static int match_command(const struct alias *alias, int argc, const char *const *argv)
{
    int count = 0;
    for (const char *at = alias->command; *at != '\0'; count++) {
        size_t length = strcspn(at, " ");
        const char *given = count + 1 < argc ? argv[count + 1] : "";
        if (strlen(given) != length || strncmp(given, at, length) != 0)
            return 0;
        at += length;
        at += *at == ' ';
    }
    return count;
}

struct writer {
    struct atl_arena *arena;
    const char **argv;
    int argc;
    struct cli_aliases *words;
};

/* Adds each word of a text. */
static void add_words(struct writer *w, const char *text)
{
    while (*text != '\0') {
        size_t length = strcspn(text, " ");
        w->argv[w->argc++] = atl_arena_strndup(w->arena, text, length);
        text += length;
        text += *text == ' ';
    }
}

static bool is_option(const char *word)
{
    return word[0] == '-' && (isalpha((unsigned char)word[1]) || (word[1] == '-' && word[2] != '\0'));
}

/* Turns the leading positional arguments into named options. Returns the number of words used. */
static int add_named(struct writer *w, const char *names, int argc, const char *const *argv)
{
    int used = 0;
    for (const char *at = names;
         *at != '\0' && used < argc && strcmp(argv[used], "--") != 0 && !is_option(argv[used]); used++) {
        size_t length = strcspn(at, " ");
        w->argv[w->argc++] = atl_arena_format(w->arena, "--%.*s", (int)length, at);
        w->argv[w->argc++] = argv[used];
        at += length;
        at += *at == ' ';
    }
    return used;
}

/* Translates the output options that all links share. Returns the number of words used. */
static int add_output(struct writer *w, const char *option, int argc, const char *const *argv)
{
    static const char *const ignored[] = {"noborder", "noheader", "human-readable", "quiet"};
    bool has_value = argc > 1 && !is_option(argv[1]);
    if (strcmp(option, "output-format") == 0 && has_value) {
        w->argv[w->argc++] = "--output";
        w->argv[w->argc++] = strcmp(argv[1], "text") == 0 ? "table" : argv[1];
        return 2;
    }
    if (strcmp(option, "verbose") == 0 && w->words->form == CLI_FORM_STATUS) {
        w->words->form = CLI_FORM_KEYS;
        return 1 + (has_value && isdigit((unsigned char)argv[1][0]));
    }
    for (size_t i = 0; i < ATL_COUNT(ignored); i++)
        if (strcmp(option, ignored[i]) == 0)
            return 1 + (has_value && isdigit((unsigned char)argv[1][0]));
    return 0;
}

/* Users of pveum write --group and --role for --groups and --roles. */
static const char *plural_ending(const struct writer *w, const char *option)
{
    static const char *const lists[] = {"user", "group", "role", "token", "priv"};
    bool is_acl = strcmp(w->argv[2], "update-acl") == 0;
    for (size_t i = 0; i < ATL_COUNT(lists) && strcmp(w->argv[1], "access") == 0; i++)
        if (strcmp(option, lists[i]) == 0 && (is_acl || strcmp(option, "token") != 0))
            return "s";
    return "";
}

/* Options may begin with one dash. The words after -- are a guest program and its arguments. */
static void add_rest(struct writer *w, int argc, const char *const *argv)
{
    int end = 0;
    while (end < argc && strcmp(argv[end], "--") != 0)
        end++;
    for (int i = 0; i < end;) {
        const char *word = argv[i];
        int used = 0;
        if (is_option(word)) {
            const char *option = word + 1 + (word[1] == '-');
            used = add_output(w, option, end - i, argv + i);
            if (used == 0)
                word = option[1] != '\0'
                           ? atl_arena_format(w->arena, "--%s%s", option, plural_ending(w, option))
                           : word;
        }
        if (used == 0) {
            w->argv[w->argc++] = word;
            used = 1;
        }
        i += used;
    }
    for (int i = end + 1; i < argc; i++) {
        w->argv[w->argc++] = "--command";
        w->argv[w->argc++] = argv[i];
    }
}

static void translate_command(const struct alias *alias, int argc, const char *const *argv,
                              struct atl_arena *arena, struct cli_aliases *words)
{
    struct writer w = {.arena = arena,
                       .argv = atl_arena_array(arena, const char *, 2 * (size_t)argc + WORDS_MAX),
                       .words = words};
    *words = (struct cli_aliases){.is_link = true, .form = alias->form};
    w.argv[w.argc++] = argv[0];
    add_words(&w, alias->translation);
    int rest = 1 + match_command(alias, argc, argv);
    if (alias->names != NULL)
        rest += add_named(&w, alias->names, argc - rest, argv + rest);
    add_rest(&w, argc - rest, argv + rest);
    words->argv = w.argv;
    words->argc = w.argc;
}

/*
 * Turns "importdisk 100 a.qcow2 local" into "set-task --vmid 100 --scsi30 local:0,import-from=a.qcow2".
 * cli_import.c detaches the disk afterwards.
 */
static enum atl_code join_import(struct cli_aliases *words, struct atl_arena *arena, struct atl_error *err)
{
    enum { SOURCE = 6, STORAGE = 8, REST = 9 }; /* positions of the values in the translated argv */
    const char *const *given = words->argv;
    if (words->argc < REST || strcmp(given[STORAGE - 1], "--storage") != 0)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "usage: qm importdisk VMID SOURCE STORAGE [--format FORMAT]");
    const char **joined = atl_arena_array(arena, const char *, (size_t)words->argc);
    const char *format = NULL;
    const char *disk = CLI_IMPORT_DISK;
    int count = 7;
    for (int i = REST; i < words->argc; i++) {
        if (strcmp(given[i], "--format") == 0 && i + 1 < words->argc)
            format = given[++i];
        else if (strcmp(given[i], "--target-disk") == 0 && i + 1 < words->argc)
            disk = given[++i];
        else
            joined[count++] = given[i];
    }
    memcpy(joined, given, 5 * sizeof joined[0]);
    joined[5] = atl_arena_format(arena, "--%s", disk);
    joined[6] = atl_arena_format(arena, "%s:0,import-from=%s%s%s", given[STORAGE], given[SOURCE],
                                 format != NULL ? ",format=" : "", format != NULL ? format : "");
    words->argv = joined;
    words->argc = count;
    return ATL_OK;
}

/* Reads an option of `qm guest exec`, as "--timeout 5" or "--timeout=5". Sets the number of words used. */
static enum atl_code read_exec_option(const char *word, const char *next, struct cli_exec_options *exec,
                                      int *ret_used, struct atl_error *err)
{
    enum { SYNCHRONOUS, PASS_STDIN, TIMEOUT, OPTIONS };
    static const char *const names[OPTIONS] = {"--synchronous", "--pass-stdin", "--timeout"};
    const size_t length = strcspn(word, "=");
    size_t option = 0;
    while (option < OPTIONS && (strlen(names[option]) != length || strncmp(word, names[option], length) != 0))
        option++;
    *ret_used = 0;
    if (option == OPTIONS)
        return ATL_OK;
    const bool takes_next = word[length] == '\0' && next != NULL && !is_option(next);
    const char *value = option == TIMEOUT ? "" : "1";
    if (takes_next || word[length] == '=')
        value = takes_next ? next : word + length + 1;
    const size_t digits = strspn(value, option == TIMEOUT ? "0123456789" : "01");
    if (digits == 0 || digits > (option == TIMEOUT ? 9 : 1) || value[digits] != '\0')
        return atl_fail(err, ATL_E_INVALID, names[option] + 2, "%s needs %s, got '%s'", names[option],
                        option == TIMEOUT ? "a number of seconds" : "0 or 1", value);
    if (option == TIMEOUT)
        exec->timeout_s = (uint32_t)strtoul(value, NULL, 10);
    else if (option == PASS_STDIN)
        exec->passes_stdin = value[0] == '1';
    else
        exec->waits = value[0] == '1';
    *ret_used = 1 + takes_next;
    return ATL_OK;
}

/* Removes the options that cli_exec.c handles. The words of the guest's program follow "--command". */
static enum atl_code split_exec(struct cli_aliases *words, struct atl_arena *arena, struct atl_error *err)
{
    const char **kept = atl_arena_array(arena, const char *, (size_t)words->argc + 1);
    int count = 0;
    words->exec = (struct cli_exec_options){.waits = true, .timeout_s = EXEC_TIMEOUT_S};
    for (int i = 0; i < words->argc;) {
        const char *word = words->argv[i];
        atl_assert(word != NULL);
        const char *next = i + 1 < words->argc ? words->argv[i + 1] : NULL;
        int used = 0;
        enum atl_code code = read_exec_option(word, next, &words->exec, &used, err);
        if (code != ATL_OK)
            return code;
        i += used;
        if (used == 0)
            kept[count++] = words->argv[i++];
        if (next != NULL && strcmp(word, "--command") == 0)
            kept[count++] = words->argv[i++];
    }
    words->argv = kept;
    words->argc = count;
    return ATL_OK;
}

/* Returns true if an earlier entry translates to the same command. */
static bool is_synonym(const struct alias *alias)
{
    for (const struct alias *other = table; other < alias; other++)
        if (other->translation != NULL && strcmp(other->translation, alias->translation) == 0 &&
            other->form == alias->form)
            return true;
    return false;
}

static enum atl_code reject_unknown_command(const char *program, struct atl_error *err)
{
    struct atl_buf list ATL_BUF_AT_EXIT = {0};
    for (size_t i = 0; i < ATL_COUNT(table); i++) {
        if (strcmp(table[i].program, program) != 0 || table[i].translation == NULL || is_synonym(&table[i]))
            continue;
        if (list.length > 0)
            atl_buf_text(&list, ", ");
        atl_buf_text(&list, table[i].command);
    }
    return atl_fail(err, ATL_E_INVALID, NULL, "%s has these commands: %s; see also atoll --help", program,
                    list.data);
}

enum atl_code cli_aliases_translate(int argc, const char *const *argv, struct atl_arena *arena,
                                    struct cli_aliases *ret_aliases, struct atl_error *err)
{
    const char *program = argc > 0 ? base_name(argv[0]) : "";
    bool known = false;
    const struct alias *best = NULL;
    for (size_t i = 0; i < ATL_COUNT(table); i++) {
        if (strcmp(table[i].program, program) != 0)
            continue;
        known = true;
        if (table[i].command[0] == '\0' ||
            match_command(&table[i], argc, argv) > (best != NULL ? match_command(best, argc, argv) : 0))
            best = &table[i];
    }
    *ret_aliases = (struct cli_aliases){.argv = argv, .argc = argc};
    bool wants_help =
        argc == 1 || strcmp(argv[1], "help") == 0 || (best == NULL && strcmp(argv[1], "--help") == 0);
    if (known && wants_help) {
        ret_aliases->help = program;
        return ATL_OK;
    }
    if (best == NULL)
        return known ? reject_unknown_command(program, err) : ATL_OK;
    if (best->translation == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "%s %s: %s", program, best->command, best->names);
    translate_command(best, argc, argv, arena, ret_aliases);
    if (best->form == CLI_FORM_EXEC)
        return split_exec(ret_aliases, arena, err);
    return best->form == CLI_FORM_IMPORT ? join_import(ret_aliases, arena, err) : ATL_OK;
}

const char *cli_aliases_program(size_t i)
{
    size_t seen = 0;
    for (size_t k = 0; k < ATL_COUNT(table); k++) {
        bool first = k == 0 || strcmp(table[k].program, table[k - 1].program) != 0;
        if (first && seen++ == i)
            return table[k].program;
    }
    return NULL;
}

/* Returns the rest of a command after all words but the last, or "" if it does not begin with them. */
static const char *after_words(const char *command, const char *const *words, size_t count)
{
    for (size_t i = 0; i + 1 < count; i++) {
        size_t length = strcspn(command, " ");
        if (strlen(words[i]) != length || strncmp(words[i], command, length) != 0)
            return "";
        command += length;
        command += *command == ' ';
    }
    return command;
}

bool cli_aliases_complete(const char *program, const char *const *words, size_t count, struct atl_buf *out)
{
    bool is_incomplete = false;
    for (size_t i = 0; i < ATL_COUNT(table); i++) {
        if (strcmp(table[i].program, program) != 0 || table[i].translation == NULL)
            continue;
        const char *at = after_words(table[i].command, words, count);
        if (*at == '\0')
            continue;
        is_incomplete = true;
        size_t length = strcspn(at, " ");
        const char *typed = count > 0 ? words[count - 1] : "";
        if (strncmp(at, typed, strlen(typed)) != 0)
            continue;
        ATL_BUF_AT_EXIT struct atl_buf line = {0};
        atl_buf_printf(&line, "%.*s\n", (int)length, at);
        if (out->data == NULL || strstr(out->data, line.data) == NULL)
            atl_buf_text(out, line.data);
    }
    return is_incomplete;
}

/* Appends "qm migrate VMID TARGET" and its atoll command, or the reason why it is not implemented. */
static void add_line(const struct alias *alias, bool padded, struct atl_buf *out)
{
    ATL_BUF_AT_EXIT struct atl_buf command = {0};
    atl_buf_printf(&command, "%s%s%s", alias->program, alias->command[0] != '\0' ? " " : "", alias->command);
    if (alias->translation != NULL && alias->names != NULL && alias->names[0] != '\0')
        atl_buf_char(&command, ' ');
    for (const char *at = alias->translation != NULL && alias->names != NULL ? alias->names : ""; *at != '\0';
         at++)
        atl_buf_char(&command, (char)toupper((unsigned char)*at));
    atl_buf_printf(out, padded ? "  %-44s" : "%s\t", command.data);
    atl_buf_printf(out, alias->translation != NULL ? "atoll %s\n" : "(%s)\n",
                   alias->translation != NULL ? alias->translation : alias->names);
}

void cli_aliases_help(const char *program, struct atl_buf *out)
{
    atl_buf_printf(out, "%s is a link to atoll, with these commands:\n\n", program);
    for (size_t i = 0; i < ATL_COUNT(table); i++)
        if (strcmp(table[i].program, program) == 0)
            add_line(&table[i], true, out);
    atl_buf_printf(out, "\n%s COMMAND --help shows the options of a command. See also atoll --help.\n",
                   program);
}

void cli_aliases_man(const char *program, const char *version, struct atl_buf *out)
{
    atl_buf_printf(out,
                   ".TH %s 1 \"\" \"Atoll %s\"\n"
                   ".SH NAME\n"
                   "%s \\- run atoll with the command names of another tool\n"
                   ".SH DESCRIPTION\n"
                   "This program is a link to \\fBatoll\\fR(1). Each command has the options of the atoll "
                   "command on its right. Options may also begin with one dash. Secrets are accepted as "
                   "arguments, and are removed from the process list as soon as they are read.\n"
                   ".nf\n",
                   program, version, program);
    for (size_t i = 0; i < ATL_COUNT(table); i++)
        if (strcmp(table[i].program, program) == 0)
            add_line(&table[i], false, out);
    atl_buf_text(out, ".fi\n.SH SEE ALSO\n.BR atoll (1)\n");
}
