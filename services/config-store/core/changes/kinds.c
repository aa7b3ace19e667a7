/* Knows the kinds of objects, and which files belong in the record. */
#include "core/changes/kinds.h"

#include <string.h>

#include "core/tree/path.h"
#include "pure/files.h"
#include "pure/firewall_file.h"
#include "pure/fnv.h"
#include "pure/text.h"

#define MAPPING "Mapping.Audit Mapping.Use Mapping.Modify"
#define SDN     "SDN.Audit SDN.Allocate"

/* The privileges are those of the methods that show the object. visibility.c has the exceptions. */
static const struct config_change_kind change_kinds[] = {
    {"guest", NULL, "/vms/", "VM.Audit"},
    {"node", NULL, "/", "Sys.Audit"},
    {"file", NULL, "/", "Sys.Syslog"},
    {"datacenter", "datacenter.cfg", "/", "Sys.Audit"},
    {"storage", "storage.cfg", "/storage/", "Datastore.Audit Datastore.AllocateSpace Datastore.Allocate"},
    {"image-source", "images.cfg", "/", "Sys.Audit"},
    {"user", "user.cfg", "/access/groups", "Sys.Audit User.Modify"},
    {"token", "user.cfg", "/access/groups", "User.Modify"},
    {"group", "user.cfg", "/access/groups/", "Sys.Audit Group.Allocate"},
    {"role", "user.cfg", "/access", "Sys.Audit"},
    {"permission", "user.cfg", "/access", "Sys.Audit"},
    {"pool", "user.cfg", "/pool/", "Pool.Audit"},
    {"realm", "domains.cfg", "/access/realm", "Sys.Audit Realm.Allocate"},
    {"job", "jobs.cfg", "/", "Sys.Audit"},
    {"replication", "replication.cfg", "/vms/", "VM.Audit"},
    {"notification", "notifications.cfg", "/mapping/notifications", "Mapping.Audit Mapping.Modify"},
    {"metric-server", "status.cfg", "/", "Sys.Audit"},
    {"acme-plugin", "priv/acme/plugins.cfg", "/", "Sys.Modify"},
    {"ha-resource", "ha/resources.cfg", "/", "Sys.Audit"},
    {"ha-rule", "ha/rules.cfg", "/", "Sys.Audit"},
    {"ha-group", "ha/groups.cfg", "/", "Sys.Audit"},
    {"fence-device", "ha/fence.cfg", "/", "Sys.Audit"},
    {"pci-mapping", "mapping/pci.cfg", "/mapping/pci/", MAPPING},
    {"usb-mapping", "mapping/usb.cfg", "/mapping/usb/", MAPPING},
    {"dir-mapping", "mapping/directory.cfg", "/mapping/dir/", MAPPING},
    {"cpu-model", "virtual-guest/cpu-models.conf", "/mapping/cpu/", MAPPING},
    {"firewall", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit"},
    {"security-group", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit"},
    {"ipset", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit"},
    {"alias", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit"},
    {"zone", "sdn/zones.cfg", "/sdn/zones/", SDN},
    {"vnet", "sdn/vnets.cfg", "/sdn/zones", SDN},
    {"subnet", "sdn/subnets.cfg", "/sdn/zones", SDN},
    {"controller", "sdn/controllers.cfg", "/sdn/controllers/", SDN},
    {"fabric", "sdn/fabrics.cfg", "/sdn/fabrics/", SDN},
    {"prefix-list", "sdn/prefix-lists.cfg", "/sdn/prefix-lists/", SDN},
    {"route-map", "sdn/route-maps.cfg", "/sdn/route-maps/", SDN},
    {"ipam", "sdn/ipams.cfg", "/sdn/ipams/", SDN},
    {"dns", "sdn/dns.cfg", "/sdn/dns/", SDN},
    {"fleet", "fleets.cfg", "/fleets/", "VM.Audit"},
    {"kubernetes", "kubernetes.cfg", "/fleets/", "VM.Audit"},
    {"site", "sites.cfg", "/sites/", "Sys.Audit"},
    {"recovery-plan", "recovery.cfg", "/sites", "Sys.Audit"},
};

const struct config_change_kind *config_change_kind_of(const char *object)
{
    const size_t length = strcspn(object, "/");
    for (size_t i = 0; i < ATL_COUNT(change_kinds); i++)
        if (atl_text_after(object, change_kinds[i].name) == object + length)
            return &change_kinds[i];
    return NULL;
}

const struct config_change_kind *config_change_kind_in(const char *path)
{
    for (size_t i = 0; i < ATL_COUNT(change_kinds); i++)
        if (atl_text_is(change_kinds[i].home, path))
            return &change_kinds[i];
    return NULL;
}

/* Vim tests a folder with the file 4913. */
static bool is_temporary(const char *name)
{
    return name[0] == '.' || name[0] == '#' || atl_text_ends(name, "~") || atl_text_ends(name, ".swp") ||
           strstr(name, ".tmp") != NULL || strcmp(name, "4913") == 0;
}

bool config_changes_follows(const char *path)
{
    /* Logins write priv/tfa/, and config-store rotates the keys of tickets. */
    static const char *const state[] = {
        "retired/",      ATL_APPLIED_SDN, "sdn/addresses/",   "priv/tfa/",   "priv/ipam.db",
        "priv/csrf.key", "nodes/*/.lxc/", "priv/authkey.key", "authkey.pub", "nodes/*/.qemu-server/"};
    if (path[0] == '.')
        return false;
    for (size_t i = 0; i < ATL_COUNT(state); i++)
        if (config_path_below(path, state[i]))
            return false;
    return !is_temporary(atl_path_name(path));
}

const char *config_changes_owner(const char *path, struct atl_arena *arena)
{
    const struct config_guest_path guest = config_guest_path(path);
    const enum atl_fw_scope scope = atl_fw_scope_of(path);
    const char *name = atl_path_name(path);
    if (guest.type != CONFIG_NO_GUEST)
        return atl_arena_format(arena, "guest/%" PRIu32, guest.vmid);
    if (scope == ATL_FW_GUEST || scope == ATL_FW_VNET)
        return atl_arena_format(arena, "%s/%.*s", scope == ATL_FW_GUEST ? "guest" : "vnet",
                                (int)strcspn(name, "."), name);
    if (scope != ATL_FW_NODE && !config_path_below(path, "nodes/*/config"))
        return NULL;

    const char *node = path + strlen("nodes/");
    return atl_arena_format(arena, "node/%.*s", (int)strcspn(node, "/"), node);
}

const char *config_changes_scope_of_path(const char *path, struct atl_arena *arena)
{
    const char *owner = config_changes_owner(path, arena);
    if (owner != NULL)
        return config_changes_scope_of_object(owner);
    return config_change_kind_in(path) != NULL ? path : NULL;
}

const char *config_changes_scope_of_object(const char *object)
{
    const struct config_change_kind *kind = config_change_kind_of(object);
    return kind != NULL && kind->home != NULL ? kind->home : object;
}

uint64_t config_changes_fingerprint(const char *path, const void *bytes, size_t size)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    if (bytes == NULL || !config_changes_follows(path) || config_changes_scope_of_path(path, &arena) == NULL)
        return 0;
    return atl_fnv64(atl_fnv64(ATL_FNV64_INIT, path, strlen(path) + 1), bytes, size);
}
