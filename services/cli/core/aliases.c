/* Translates the commands of qm, pct and the other links. */
#include "core/aliases.h"

#include <ctype.h>
#include <string.h>

#include "core/link.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int WORDS_MAX = 12;
constexpr int HELP_COLUMN = 44;

#define INTERNAL "Atoll's services do this themselves"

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
    {"qm", "remote-migrate", "qemu remote migrate", "vmid target-vmid target-endpoint", 0},
    {"qm", "resize", "qemu disk resize", "vmid disk size", 0},
    {"qm", "disk resize", "qemu disk resize", "vmid disk size", 0},
    {"qm", "snapshot", "qemu snapshot create", "vmid snapname", 0},
    {"qm", "rollback", "qemu snapshot rollback", "vmid snapname", 0},
    {"qm", "delsnapshot", "qemu snapshot delete", "vmid snapname", 0},
    {"qm", "listsnapshot", "qemu snapshot list", "vmid", CLI_FORM_SNAPSHOTS},
    {"qm", "clone", "qemu clone", "vmid newid", 0},
    {"qm", "template", "qemu template", "vmid", 0},
    {"qm", "move-disk", "qemu disk move", "vmid disk storage", 0},
    {"qm", "move_disk", "qemu disk move", "vmid disk storage", 0},
    {"qm", "disk move", "qemu disk move", "vmid disk storage", 0},
    {"qm", "unlink", "qemu disk unlink", "vmid", 0},
    {"qm", "disk unlink", "qemu disk unlink", "vmid", 0},
    {"qm", "agent", "qemu agent run", "vmid command", CLI_FORM_AGENT},
    {"qm", "guest cmd", "qemu agent run", "vmid command", CLI_FORM_AGENT},
    {"qm", "guest exec-status", "qemu agent process status", "vmid pid", CLI_FORM_JSON},
    {"qm", "guest exec", "qemu agent exec", "vmid command", CLI_FORM_EXEC},
    {"qm", "guest passwd", "qemu agent password set", "vmid username", 0},
    {"qm", "monitor", "qemu monitor", "vmid command", CLI_FORM_MONITOR},
    {"qm", "cloudinit dump", "qemu cloudinit dump", "vmid type", 0},
    {"qm", "cloudinit pending", "qemu cloudinit pending", "vmid", CLI_FORM_PENDING},
    {"qm", "cloudinit update", "qemu cloudinit regenerate", "vmid", 0},
    {"qm", "importdisk", "qemu task set", "vmid source storage", CLI_FORM_IMPORT},
    {"qm", "disk import", "qemu task set", "vmid source storage", CLI_FORM_IMPORT},
    {"qm", "terminal", "qemu console", "vmid", 0},
    {"qm", "vncproxy", NULL, "use the console of the web page, or: atoll vm vnc open VMID", 0},
    {"qm", "sendkey", "qemu key send", "vmid key", 0},
    {"qm", "wait", "qemu status", "vmid", CLI_FORM_WAIT},
    {"qm", "showcmd", "qemu showcmd", "vmid", 0},
    {"qm", "rescan", "qemu rescan", "", 0},
    {"qm", "disk rescan", "qemu rescan", "", 0},
    {"qm", "importovf", "qemu create", "vmid manifest storage", CLI_FORM_OVF},
    {"qm", "import", "qemu create", "vmid source", CLI_FORM_MACHINE},
    {"qm", "enroll-efi-keys", "qemu efi-key enroll", "vmid", 0},
    {"qm", "cleanup", NULL, INTERNAL, 0},
    {"qm", "nbdstop", NULL, INTERNAL, 0},
    {"qm", "mtunnel", NULL, INTERNAL, 0},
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
    {"pct", "snapshot", "lxc snapshot create", "vmid snapname", 0},
    {"pct", "listsnapshot", "lxc snapshot list", "vmid", CLI_FORM_SNAPSHOTS},
    {"pct", "rollback", "lxc snapshot rollback", "vmid snapname", 0},
    {"pct", "delsnapshot", "lxc snapshot delete", "vmid snapname", 0},
    {"pct", "clone", "lxc clone", "vmid newid", 0},
    {"pct", "template", "lxc template", "vmid", 0},
    {"pct", "move-volume", "lxc volume move", "vmid volume storage", 0},
    {"pct", "move_volume", "lxc volume move", "vmid volume storage", 0},
    {"pct", "remote-migrate", "lxc remote migrate", "vmid target-vmid target-endpoint", 0},
    {"pct", "resize", "lxc volume resize", "vmid disk size", 0},
    {"pct", "enter", "lxc enter", "vmid", 0},
    {"pct", "console", "lxc console", "vmid", 0},
    {"pct", "exec", "lxc exec", "vmid", 0},
    {"pct", "push", "lxc push", "vmid file destination", 0},
    {"pct", "pull", "lxc pull", "vmid path destination", 0},
    {"pct", "mount", "lxc mount", "vmid", 0},
    {"pct", "unmount", "lxc unmount", "vmid", 0},
    {"pct", "df", "lxc df", "vmid", 0},
    {"pct", "fsck", "lxc fsck", "vmid", 0},
    {"pct", "fstrim", "lxc fstrim", "vmid", 0},
    {"pct", "rescan", "lxc rescan", "", 0},
    {"pct", "cpusets", "lxc cpusets", "", 0},
    {"pvesh", "get", "api get", NULL, 0},
    {"pvesh", "ls", "api get", NULL, CLI_FORM_CHILDREN},
    {"pvesh", "create", "api create", NULL, 0},
    {"pvesh", "set", "api set", NULL, 0},
    {"pvesh", "delete", "api delete", NULL, 0},
    {"pvesh", "usage", "api get --help", NULL, 0},
    {"pvesm", "status", "storage usage list", "", CLI_FORM_PVESM_STATUS},
    {"pvesm", "list", "storage volume list", "storage", CLI_FORM_PVESM_LIST},
    {"pvesm", "alloc", "storage volume create", "storage vmid filename size", CLI_FORM_CREATED},
    {"pvesm", "free", "storage volume delete", "volume", 0},
    {"pvesm", "path", "storage volume show", "volume", CLI_FORM_PATH},
    {"pvesm", "add", "storage create", "type storage", CLI_FORM_STORAGE},
    {"pvesm", "set", "storage set", "storage", CLI_FORM_STORAGE},
    {"pvesm", "remove", "storage delete", "storage", 0},
    {"pvesm", "extractconfig", "backup config", "volume", 0},
    {"pvesm", "prune-backups", "storage backup prune", "storage", CLI_FORM_PRUNE},
    {"pvesm", "export", "storage export", "volume format filename", 0},
    {"pvesm", "import", "storage import", "volume format filename", 0},
    {"pvesm", "scan nfs", "storage nfs scan", "server", 0},
    {"pvesm", "scan cifs", "storage cifs scan", "server", 0},
    {"pvesm", "scan glusterfs", "storage glusterfs scan", "server", 0},
    {"pvesm", "scan lvm", "storage lvm scan", "", 0},
    {"pvesm", "scan lvmthin", "storage lvmthin scan", "vg", 0},
    {"pvesm", "scan iscsi", "storage iscsi scan", "portal", 0},
    {"pvesm", "scan pbs", "storage pbs scan", "server username", 0},
    {"pvesm", "scan zfs", "storage zfs scan", "", 0},
    {"pvesm", "nfsscan", "storage nfs scan", "server", 0},
    {"pvesm", "cifsscan", "storage cifs scan", "server", 0},
    {"pvesm", "glusterfsscan", "storage glusterfs scan", "server", 0},
    {"pvesm", "lvmscan", "storage lvm scan", "", 0},
    {"pvesm", "lvmthinscan", "storage lvmthin scan", "vg", 0},
    {"pvesm", "iscsiscan", "storage iscsi scan", "portal", 0},
    {"pvesm", "zfsscan", "storage zfs scan", "", 0},
    {"pvesm", "apiinfo", "cluster api version", "", CLI_FORM_PLUGINS},
    {"pveam", "update", "image refresh", "", 0},
    {"pveam", "available", "image template list", "", CLI_FORM_PVEAM_AVAILABLE},
    {"pveam", "list", "storage volume list --content vztmpl", "storage", CLI_FORM_PVEAM_LIST},
    {"pveam", "download", "image template download", "storage template", 0},
    {"pveam", "remove", "storage volume delete", "volume", 0},
    {"pve-firewall", "status", "firewall status --node localhost", "", 0},
    {"pve-firewall", "localnet", "firewall status --node localhost", "", 0},
    {"pve-firewall", "compile", "firewall compile --node localhost", "", 0},
    {"pve-firewall", "start", "firewall suspend --node localhost --suspended 0", "", 0},
    {"pve-firewall", "restart", "firewall suspend --node localhost --suspended 0", "", 0},
    {"pve-firewall", "stop", "firewall suspend --node localhost", "", 0},
    {"pve-firewall", "simulate", "firewall explain", "", 0},
    {"pveceph", "install", "ceph install", "", 0},
    {"pveceph", "init", "ceph init", "", 0},
    {"pveceph", "status", "ceph status", "", 0},
    {"pveceph", "start", "ceph start", "", 0},
    {"pveceph", "stop", "ceph stop", "", 0},
    {"pveceph", "purge", "ceph purge", "", 0},
    {"pveceph", "mon create", "ceph mon create", "", 0},
    {"pveceph", "mon destroy", "ceph mon delete", "monid", 0},
    {"pveceph", "mgr create", "ceph mgr create", "", 0},
    {"pveceph", "mgr destroy", "ceph mgr delete", "id", 0},
    {"pveceph", "mds create", "ceph mds create", "", 0},
    {"pveceph", "mds destroy", "ceph mds delete", "name", 0},
    {"pveceph", "osd create", "ceph osd create", "dev", 0},
    {"pveceph", "osd destroy", "ceph osd delete", "osdid", 0},
    {"pveceph", "osd details", "ceph osd show", "osdid", 0},
    {"pveceph", "pool create", "ceph pool create", "name", 0},
    {"pveceph", "pool destroy", "ceph pool delete", "name", 0},
    {"pveceph", "pool ls", "ceph pool list", "", 0},
    {"pveceph", "pool get", "ceph pool show", "name", 0},
    {"pveceph", "pool set", "ceph pool set", "name", 0},
    {"pveceph", "fs create", "ceph fs create", "", 0},
    {"pveceph", "fs destroy", "ceph fs delete", "name", 0},
    {"pveceph", "createmon", "ceph mon create", "", 0},
    {"pveceph", "destroymon", "ceph mon delete", "monid", 0},
    {"pveceph", "createmgr", "ceph mgr create", "", 0},
    {"pveceph", "destroymgr", "ceph mgr delete", "id", 0},
    {"pveceph", "createosd", "ceph osd create", "dev", 0},
    {"pveceph", "destroyosd", "ceph osd delete", "osdid", 0},
    {"pveceph", "createpool", "ceph pool create", "name", 0},
    {"pveceph", "destroypool", "ceph pool delete", "name", 0},
    {"pveceph", "lspools", "ceph pool list", "", 0},
    {"pveum", "user list", "access user list", "", 0},
    {"pveum", "user add", "access user create", "userid", 0},
    {"pveum", "user modify", "access user set", "userid", 0},
    {"pveum", "user delete", "access user delete", "userid", 0},
    {"pveum", "user permissions", "access permission list", "userid", 0},
    {"pveum", "user token list", "access token list", "userid", 0},
    {"pveum", "user token add", "access token create", "userid tokenid", 0},
    {"pveum", "user token modify", "access token set", "userid tokenid", 0},
    {"pveum", "user token delete", "access token delete", "userid tokenid", 0},
    {"pveum", "user token remove", "access token delete", "userid tokenid", 0},
    {"pveum", "user token permissions", "access permission list", "userid tokenid", CLI_FORM_TOKEN},
    {"pveum", "ticket", "access login --password -", "username", CLI_FORM_TICKET},
    {"pveum", "passwd", "access password set --password -", "userid", 0},
    {"pveum", "acl list", "access acl list", "", 0},
    {"pveum", "acl modify", "access acl set", "path", 0},
    {"pveum", "acl delete", "access acl set --delete 1", "path", 0},
    {"pveum", "role list", "access role list", "", 0},
    {"pveum", "group list", "access group list", "", 0},
    {"pveum", "group add", "access group create", "groupid", 0},
    {"pveum", "group modify", "access group set", "groupid", 0},
    {"pveum", "group delete", "access group delete", "groupid", 0},
    {"pveum", "groupadd", "access group create", "groupid", 0},
    {"pveum", "groupmod", "access group set", "groupid", 0},
    {"pveum", "groupdel", "access group delete", "groupid", 0},
    {"pveum", "role add", "access role create", "roleid", 0},
    {"pveum", "role modify", "access role set", "roleid", 0},
    {"pveum", "role delete", "access role delete", "roleid", 0},
    {"pveum", "roleadd", "access role create", "roleid", 0},
    {"pveum", "rolemod", "access role set", "roleid", 0},
    {"pveum", "roledel", "access role delete", "roleid", 0},
    {"pveum", "realm list", "access realm list", "", 0},
    {"pveum", "realm add", "access realm create", "realm", 0},
    {"pveum", "realm modify", "access realm set", "realm", 0},
    {"pveum", "realm delete", "access realm delete", "realm", 0},
    {"pveum", "realm sync", "access realm sync", "realm", 0},
    {"pveum", "user tfa list", "access factor list", "userid", CLI_FORM_FACTORS},
    {"pveum", "user tfa delete", "access all-factors delete", "userid", 0},
    {"pveum", "user tfa unlock", "access factor unlock", "userid", 0},
    {"pveum", "pool list", "pool list", "", 0},
    {"pveum", "pool add", "pool create", "poolid", 0},
    {"pveum", "pool modify", "pool set", "poolid", 0},
    {"pveum", "pool delete", "pool delete", "poolid", 0},
    {"pveum", "useradd", "access user create", "userid", 0},
    {"pveum", "usermod", "access user set", "userid", 0},
    {"pveum", "userdel", "access user delete", "userid", 0},
    {"pveum", "aclmod", "access acl set", "path", 0},
    {"pveum", "acldel", "access acl set --delete 1", "path", 0},
    {"pvecm", "create", "cluster create", NULL, 0},
    {"pvecm", "add", "cluster password join --password -", NULL, 0},
    {"pvecm", "status", "cluster status", NULL, CLI_FORM_PVECM_STATUS},
    {"pvecm", "nodes", "cluster member list", NULL, CLI_FORM_PVECM_NODES},
    {"pvecm", "delnode", "cluster member delete", NULL, 0},
    {"pvecm", "expected", "cluster expected-votes set", "expected", 0},
    {"pvecm", "qdevice setup", "cluster witness create", NULL, 0},
    {"pvecm", "qdevice remove", "cluster witness delete", NULL, 0},
    {"pvecm", "qdevice status", "cluster witness status", NULL, 0},
    {"pvecm", "apiver", "cluster api version", NULL, 0},
    {"pvecm", "updatecerts", "certificate list --node localhost", "", CLI_FORM_CERTIFICATES},
    {"pvecm", "addnode", NULL, "use pvecm add on the new node", 0},
    {"pvecm", "keygen", "cluster api version", "filename", CLI_FORM_KEYGEN},
    {"pvecm", "mtunnel", NULL, INTERNAL, 0},
    {"pvesr", "create-local-job", "replication create", "id target", 0},
    {"pvesr", "list", "replication list", NULL, 0},
    {"pvesr", "read", "replication show", NULL, 0},
    {"pvesr", "update", "replication set", NULL, 0},
    {"pvesr", "enable", "replication set --delete disable", NULL, 0},
    {"pvesr", "disable", "replication set --disable 1", NULL, 0},
    {"pvesr", "delete", "replication delete", NULL, 0},
    {"pvesr", "status", "replication status --node localhost", NULL, 0},
    {"pvesr", "schedule-now", "replication run", NULL, 0},
    {"pvesr", "run", NULL, "backup-agent runs the jobs; to run one now, use pvesr schedule-now", 0},
    {"pvesr", "prepare-local-job", NULL, INTERNAL, 0},
    {"pvesr", "finalize-local-job", NULL, INTERNAL, 0},
    {"pvesr", "set-state", NULL, INTERNAL, 0},
    {"ha-manager", "add", "ha resource create", NULL, 0},
    {"ha-manager", "set", "ha resource set", NULL, 0},
    {"ha-manager", "remove", "ha resource delete", NULL, 0},
    {"ha-manager", "config", "ha resource list", NULL, CLI_FORM_SECTIONS},
    {"ha-manager", "status", "ha status", NULL, CLI_FORM_HA_STATUS},
    {"ha-manager", "migrate", "ha migrate", NULL, 0},
    {"ha-manager", "relocate", "ha relocate", NULL, 0},
    {"ha-manager", "rules add", "ha rule create", NULL, 0},
    {"ha-manager", "rules set", "ha rule set", NULL, 0},
    {"ha-manager", "rules remove", "ha rule delete", NULL, 0},
    {"ha-manager", "rules config", "ha rule list", NULL, 0},
    {"ha-manager", "rules list", "ha rule list", NULL, 0},
    {"ha-manager", "groupadd", "ha group create", NULL, 0},
    {"ha-manager", "groupset", "ha group set", NULL, 0},
    {"ha-manager", "groupremove", "ha group delete", NULL, 0},
    {"ha-manager", "groupconfig", "ha group list", NULL, CLI_FORM_SECTIONS},
    {"ha-manager", "crm-command migrate", "ha migrate", NULL, 0},
    {"ha-manager", "crm-command relocate", "ha relocate", NULL, 0},
    {"ha-manager", "crm-command stop", "ha stop", "sid timeout", 0},
    {"ha-manager", "crm-command arm-ha", "ha arm", NULL, 0},
    {"ha-manager", "crm-command disarm-ha", "ha disarm", "resource-mode", 0},
    {"ha-manager", "crm-command node-maintenance enable", "ha maintenance enable", NULL, 0},
    {"ha-manager", "crm-command node-maintenance disable", "ha maintenance disable", NULL, 0},
    {"pvenode", "config get", "node config --node localhost", "", CLI_FORM_KEYS},
    {"pvenode", "config set", "node set --node localhost", "", 0},
    {"pvenode", "cert info", "certificate list --node localhost", "", 0},
    {"pvenode", "cert set", "certificate upload --node localhost", "certificates key", 0},
    {"pvenode", "cert delete", "certificate delete --node localhost", "restart", 0},
    {"pvenode", "acme account list", "certificate account list", "", 0},
    {"pvenode", "acme account register", "certificate account create", "name contact", 0},
    {"pvenode", "acme account info", "certificate account show", "name", 0},
    {"pvenode", "acme account update", "certificate account set", "name", 0},
    {"pvenode", "acme account deactivate", "certificate account deactivate", "name", 0},
    {"pvenode", "acme cert order", "certificate order --node localhost", "", 0},
    {"pvenode", "acme cert renew", "certificate renew --node localhost", "", 0},
    {"pvenode", "acme cert revoke", "certificate revoke --node localhost", "", 0},
    {"pvenode", "acme plugin list", "certificate plugin list", "", 0},
    {"pvenode", "acme plugin add", "certificate plugin create", "type id", 0},
    {"pvenode", "acme plugin config", "certificate plugin show", "id", 0},
    {"pvenode", "acme plugin set", "certificate plugin set", "id", 0},
    {"pvenode", "acme plugin remove", "certificate plugin delete", "id", 0},
    {"pvenode", "startall", "node bulk start --node localhost", "", 0},
    {"pvenode", "stopall", "node bulk shutdown --node localhost", "", 0},
    {"pvenode", "migrateall", "node bulk migrate --node localhost", "target", 0},
    {"pvenode", "task list", "task list --node localhost", "", 0},
    {"pvenode", "task log", "task log", "upid", 0},
    {"pvenode", "task status", "task status", "upid", 0},
    {"pvenode", "wakeonlan", "node wake", "node", 0},
    {"vzdump", "", "backup create", "vmid", 0},
    {"qmrestore", "", "qemu create", "archive vmid", 0},
    {"pvereport", "", "node report --node localhost", "", CLI_FORM_TEXT},
    {"pveversion", "", "node status --node localhost", "", CLI_FORM_VERSION},
};

/* --- finding the command --- */

/* The search for the next word of a command. */
struct search {
    const char *program;
    const char *before; /* the words found so far, each with a space behind it */
    const char *typed;
    const struct alias *found;
    const char *word; /* of `found` */
    bool is_ambiguous;
};

static bool has_same_effect(const struct alias *left, const struct alias *right)
{
    return left->translation != NULL && right->translation != NULL &&
           strcmp(left->translation, right->translation) == 0 && left->form == right->form;
}

/* Lists the matching words in `choices`. */
static void find_word(struct search *search, struct atl_arena *arena, struct atl_buf *choices)
{
    const size_t skip = strlen(search->before);
    for (const struct alias *alias = table; alias < table + ATL_COUNT(table); alias++) {
        if (strcmp(alias->program, search->program) != 0 ||
            strncmp(alias->command, search->before, skip) != 0)
            continue;
        const char *word =
            atl_arena_strndup(arena, alias->command + skip, strcspn(alias->command + skip, " "));
        if (search->typed[0] == '\0' || !atl_text_begins(word, search->typed))
            continue;
        if (strcmp(word, search->typed) == 0) {
            *search = (struct search){.found = alias, .word = word};
            return;
        }
        if (search->found != NULL &&
            (strcmp(word, search->word) == 0 || has_same_effect(alias, search->found)))
            continue;
        search->is_ambiguous = search->found != NULL;
        search->found = alias;
        search->word = word;
        atl_buf_printf(choices, "%s%s", choices->length > 0 ? ", " : "", word);
    }
}

/* Leaves *ret_alias unchanged if the words are no command. *used counts the words of argv that were read. */
static enum atl_code find_command(const char *program, int argc, const char *const *argv, int *used,
                                  const struct alias **ret_alias, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (const char *before = ""; *used < argc;) {
        ATL_BUF_AT_EXIT struct atl_buf choices = {0};
        struct search search = {.program = program, .before = before, .typed = argv[(*used)++]};
        find_word(&search, &arena, &choices);
        if (search.is_ambiguous)
            return atl_fail(err, ATL_E_INVALID, NULL, "'%s %s%s' is ambiguous: %s", program, before,
                            search.typed, choices.data);
        if (search.found == NULL)
            return ATL_OK;
        before = atl_arena_format(&arena, "%s%s ", before, search.word);
        if (strlen(before) > strlen(search.found->command)) {
            *ret_alias = search.found;
            return ATL_OK;
        }
    }
    return ATL_OK;
}

/* --- translating it --- */

struct writer {
    struct atl_arena *arena;
    const char **argv;
    int argc;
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

/* Turns the leading positional arguments into named options. Returns the number of words used. */
static int add_named(struct writer *w, const char *names, int argc, const char *const *argv)
{
    int used = 0;
    for (const char *at = names;
         *at != '\0' && used < argc && strcmp(argv[used], "--") != 0 && !cli_link_is_option(argv[used]);
         used++) {
        size_t length = strcspn(at, " ");
        w->argv[w->argc++] = atl_arena_format(w->arena, "--%.*s", (int)length, at);
        w->argv[w->argc++] = argv[used];
        at += length;
        at += *at == ' ';
    }
    return used;
}

/* Appends "qm migrate VMID TARGET". */
static void add_usage(const struct alias *alias, struct atl_buf *out)
{
    const char *names = alias->translation != NULL && alias->names != NULL ? alias->names : "";
    atl_buf_printf(out, "%s%s%s%s", alias->program, alias->command[0] != '\0' ? " " : "", alias->command,
                   names[0] != '\0' ? " " : "");
    for (; *names != '\0'; names++)
        atl_buf_char(out, (char)toupper((unsigned char)*names));
}

/* rest: the index of the first word behind the command. */
static void translate_command(const struct alias *alias, int rest, bool wants_help, struct atl_arena *arena,
                              struct cli_aliases *words)
{
    const int argc = words->argc;
    const char *const *argv = words->argv;
    struct writer w = {.arena = arena,
                       .argv = atl_arena_array(arena, const char *, 2 * (size_t)argc + WORDS_MAX)};
    ATL_BUF_AT_EXIT struct atl_buf usage = {0};
    add_usage(alias, &usage);
    w.argv[w.argc++] = argv[0];
    add_words(&w, alias->translation);
    if (wants_help) {
        add_words(&w, "--help");
        rest = argc;
    }
    if (alias->names != NULL)
        rest += add_named(&w, alias->names, argc - rest, argv + rest);
    while (rest < argc)
        w.argv[w.argc++] = argv[rest++];
    *words = (struct cli_aliases){.argv = w.argv,
                                  .argc = w.argc,
                                  .is_link = true,
                                  .form = alias->form,
                                  .program = alias->program,
                                  .names = alias->names,
                                  .usage = atl_arena_strdup(arena, usage.data)};
}

/* Returns true if an earlier entry translates to the same command. */
static bool is_synonym(const struct alias *alias)
{
    for (const struct alias *other = table; other < alias; other++)
        if (has_same_effect(other, alias))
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

static const struct alias *find_program(const char *program)
{
    return ATL_FIND(table, ATL_COUNT(table), program, program);
}

static bool is_help_option(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-help") == 0 || strcmp(word, "-h") == 0;
}

enum atl_code cli_aliases_translate(int argc, const char *const *argv, struct atl_arena *arena,
                                    struct cli_aliases *ret_aliases, struct atl_error *err)
{
    const char *program = argc > 0 ? atl_path_name(argv[0]) : "";
    const struct alias *first = find_program(program);
    *ret_aliases = (struct cli_aliases){.argv = argv, .argc = argc, .is_link = first != NULL};
    if (first == NULL)
        return ATL_OK;
    const bool wants_help = argc > 1 && strcmp(argv[1], "help") == 0;
    const struct alias *alias = first->command[0] == '\0' ? first : NULL;
    int used = 1 + wants_help;
    if (alias == NULL)
        ATL_TRY(find_command(program, argc, argv, &used, &alias, err));
    if ((argc == 1 && first->form != CLI_FORM_VERSION && first->form != CLI_FORM_TEXT) ||
        (alias == NULL && (wants_help || is_help_option(argv[used - 1])))) {
        ret_aliases->help = program;
        return ATL_OK;
    }
    if (alias == NULL)
        return reject_unknown_command(program, err);
    if (alias->translation == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "%s %s: %s", program, alias->command, alias->names);
    translate_command(alias, used, wants_help, arena, ret_aliases);
    return ATL_OK;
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
        if (!atl_text_begins(at, typed))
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
    add_usage(alias, &command);
    if (!padded)
        atl_buf_printf(out, "%s\t", command.data);
    else if (command.length + 2 > HELP_COLUMN)
        atl_buf_printf(out, "  %s\n  %*s", command.data, HELP_COLUMN, "");
    else
        atl_buf_printf(out, "  %-*s", HELP_COLUMN, command.data);
    atl_buf_printf(out, alias->translation != NULL ? "atoll %s\n" : "(%s)\n",
                   alias->translation ?: alias->names);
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
                   "command on its right. Options may also begin with one dash, and commands and "
                   "options may be shortened. Secrets are accepted as "
                   "arguments, and are removed from the process list as soon as they are read.\n"
                   ".nf\n",
                   program, version, program);
    for (size_t i = 0; i < ATL_COUNT(table); i++)
        if (strcmp(table[i].program, program) == 0)
            add_line(&table[i], false, out);
    atl_buf_text(out, ".fi\n.SH SEE ALSO\n.BR atoll (1)\n");
}
