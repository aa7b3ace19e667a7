/* Paths in the tree. */
#include "core/tree/path.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/config/file_kinds.h"

static bool part_valid(const char *part, size_t length)
{
    if (length == 0 || length > CONFIG_PART_MAX)
        return false;
    if (part[0] == '.' && (length == 1 || (length == 2 && part[1] == '.')))
        return false;
    for (size_t i = 0; i < length; i++)
        if (part[i] < 0x20 || part[i] > 0x7e)
            return false;
    return true;
}

static bool in_guest_folder(const char *path)
{
    return config_path_below(path, "nodes/*/qemu-server/") || config_path_below(path, "nodes/*/lxc/");
}

enum atl_code config_path_check(const char *path, struct atl_error *err)
{
    if (strlen(path) > CONFIG_PATH_MAX)
        return atl_fail(err, ATL_E_INVALID, "path", "a path may have %d bytes at most", CONFIG_PATH_MAX);
    const char *part = path;
    for (;;) {
        size_t length = strcspn(part, "/");
        if (!part_valid(part, length))
            return atl_fail(err, ATL_E_INVALID, "path",
                            "'%s' has a part that is empty, too long, '..' or unprintable", path);
        if (part[length] == '\0')
            break;
        part += length + 1;
    }
    if (in_guest_folder(path) && config_guest_path(path).type == CONFIG_NO_GUEST)
        return atl_fail(err, ATL_E_INVALID, "path",
                        "'%s' is not a guest file: its name must be ID.conf, ID from %d to %d", path,
                        CONFIG_VMID_MIN, CONFIG_VMID_MAX);
    return ATL_OK;
}

/* Skips `word` and the slash after it. */
static const char *after_part(const char *path, const char *word)
{
    size_t length = strlen(word);
    return strncmp(path, word, length) == 0 && path[length] == '/' ? path + length + 1 : NULL;
}

static uint32_t read_vmid(const char *text)
{
    uint32_t vmid = 0;
    size_t digits = strspn(text, "0123456789");
    if (digits < 3 || digits > 9 || text[0] == '0' || strcmp(text + digits, ".conf") != 0)
        return 0;
    for (size_t i = 0; i < digits; i++)
        vmid = vmid * 10 + (uint32_t)(text[i] - '0');
    return vmid;
}

struct config_guest_path config_guest_path(const char *path)
{
    struct config_guest_path guest = {.type = CONFIG_NO_GUEST};
    const char *node = after_part(path, "nodes");
    const char *kind = node != NULL ? strchr(node, '/') : NULL;
    if (kind == NULL || kind == node || kind - node > CONFIG_NODE_MAX)
        return guest;
    kind++;
    const char *qemu = after_part(kind, "qemu-server");
    const char *file = qemu ?: after_part(kind, "lxc");
    uint32_t vmid = file != NULL ? read_vmid(file) : 0;
    if (vmid < CONFIG_VMID_MIN)
        return guest;
    guest.type = qemu != NULL ? CONFIG_QEMU : CONFIG_LXC;
    guest.vmid = vmid;
    memcpy(guest.node, node, (size_t)(kind - 1 - node));
    return guest;
}

bool config_path_below(const char *path, const char *prefix)
{
    char last = '/';
    while (*prefix != '\0') {
        if (*prefix == '*') {
            size_t length = strcspn(path, "/");
            if (length == 0)
                return false;
            path += length;
            last = *prefix++;
            continue;
        }
        if (*path != *prefix)
            return false;
        path++;
        last = *prefix++;
    }
    return last == '/' || *path == '\0'; /* "user.cfg" must not match "user.cfg.old" */
}

/* --- access rights of services -------------------------------------------------------------------------- */

constexpr int PATTERNS_MAX = 16;

struct rights {
    const char *service;
    const char *read[PATTERNS_MAX];   /* folders end in '/', "" is everything */
    const char *hidden[PATTERNS_MAX]; /* exceptions to `read` */
    const char *write[PATTERNS_MAX];
};

/*
 * `write` has the folders, and the files without a row in pure/config/file_kinds.c; the rows name their own
 * writers. Agents write locks (.state/lock/) only through Lock, Unlock and RenewLock. The gateway has no row
 * and thus no access.
 */
static const struct rights table[] = {
    {"backup-agent", {""}, {"priv/"}, {".state/replica/", ".state/backup/", "bin/"}},
    {"cli", {""}, {NULL}, {""}},
    {"compute-agent",
     {"", "priv/acme/", "priv/notifications.cfg", "priv/pve-root-ca.key"},
     {"priv/"},
     {"nodes/*/qemu-server/", "nodes/*/lxc/", "firewall/", "mapping/", "virtual-guest/", ".state/compute/",
      ".state/replica/", "retired/", "bin/", "priv/acme/", "pve-root-ca.pem", "priv/notifications.cfg",
      "priv/pve-root-ca.key"}},
    {"config-fs", {"", ".state/lock/"}, {".state/"}, {""}},
    {"config-store", {""}, {NULL}, {""}},
    {"fleet-agent", {"", "priv/kubernetes/"}, {"priv/"}, {".state/fleet/", "priv/kubernetes/"}},
    {"ha-crm",
     {"", "priv/ha/"},
     {"priv/"},
     {"ha/", "priv/ha/", ".state/ha/", "nodes/*/qemu-server/", "nodes/*/lxc/"}},
    {"ha-lrm", {""}, {"priv/"}, {".state/ha/"}},
    {"sdn-agent", {"", "priv/sdn/"}, {"priv/"}, {"sdn/", "priv/sdn/", "firewall/", ".state/sdn/"}},
    {"site-agent", {"", "priv/sites/"}, {"priv/"}, {".state/site-guests/"}},
    /* A rehearsal changes the files of its copies. */
    {"site-worker",
     {"", "priv/sites/", "priv/site-identity.key"},
     {"priv/"},
     {".state/recovery/", "priv/sites/", "priv/site-identity.key", "nodes/*/qemu-server/", "nodes/*/lxc/",
      "firewall/"}},
    {"storage-agent",
     {"", "priv/storage/", "priv/ceph/", "priv/zfs/", "priv/ceph.client.admin.keyring",
      "priv/ceph.mon.keyring"},
     {"priv/"},
     {"priv/storage/", "priv/ceph/", "priv/zfs/", ".state/storage/", "retired/", "bin/", "ceph.conf",
      "priv/ceph.client.admin.keyring", "priv/ceph.mon.keyring"}},
};

static bool any_matches(const char *const *patterns, const char *path)
{
    for (size_t i = 0; i < PATTERNS_MAX && patterns[i] != NULL; i++)
        if (config_path_below(path, patterns[i]))
            return true;
    return false;
}

static const struct rights *find_rights(const char *service)
{
    return ATL_FIND(table, ATL_COUNT(table), service, service);
}

bool config_may_read(const char *service, const char *path)
{
    const struct rights *rights = find_rights(service);
    if (rights == NULL)
        return false;
    /* A `read` pattern after the first one overrides `hidden`. */
    for (size_t i = 1; i < PATTERNS_MAX && rights->read[i] != NULL; i++)
        if (config_path_below(path, rights->read[i]))
            return true;
    return any_matches(rights->read, path) && !any_matches(rights->hidden, path);
}

/* A '*' of the table also matches an empty name, which no valid path has. */
static bool is_listed_writer(const char *service, const char *path)
{
    const struct atl_file_kind *kind = strstr(path, "//") == NULL ? atl_file_kind_of(path) : NULL;
    for (const char *at = kind != NULL ? kind->writers : NULL; at != NULL && *at != '\0'; at += *at == ' ') {
        const size_t length = strcspn(at, " ");
        if (length == strlen(service) && strncmp(at, service, length) == 0)
            return true;
        at += length;
    }
    return false;
}

bool config_may_write(const char *service, const char *path)
{
    const struct rights *rights = find_rights(service);
    if (strcmp(service, "config-fs") == 0 && config_path_below(path, ".state/"))
        return false;
    return rights != NULL && (any_matches(rights->write, path) || is_listed_writer(service, path));
}
