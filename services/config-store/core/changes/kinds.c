/* Knows the kinds of objects, and which files belong in the record. */
#include "core/changes/kinds.h"

#include <string.h>

#include "core/tree/path.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/config/files.h"
#include "pure/config/firewall_file.h"

/*
 * The kinds that are not the sections of one file; pure/config/file_kinds.c has those. The privileges are
 * those of the methods that show the object. visibility.c has the exceptions.
 */
static const struct config_change_kind other_kinds[] = {
    {"guest", NULL, "/vms/", "VM.Audit", NULL},
    {"bin", NULL, "/", "Sys.Syslog", NULL},
    {"node", NULL, "/", "Sys.Audit", "/nodes/{node}/config"},
    {"file", NULL, "/", "Sys.Syslog", NULL},
    {"user", "user.cfg", "/access/groups", "Sys.Audit User.Modify", NULL},
    {"token", "user.cfg", "/access/groups", "User.Modify", NULL},
    {"group", "user.cfg", "/access/groups/", "Sys.Audit Group.Allocate", NULL},
    {"role", "user.cfg", "/access", "Sys.Audit", NULL},
    {"permission", "user.cfg", "/access", "Sys.Audit", NULL},
    {"pool", "user.cfg", "/pool/", "Pool.Audit", NULL},
    {"firewall", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit", NULL},
    {"security-group", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit", NULL},
    {"ipset", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit", NULL},
    {"alias", ATL_FW_CLUSTER_PATH, "/", "Sys.Audit", NULL},
};

static struct config_change_kind kind_of_sections(const struct atl_file_kind *file)
{
    return (struct config_change_kind){file->change, file->path, file->acl_path, file->privileges,
                                       file->routes};
}

struct config_change_kind config_change_kind_of(const char *object)
{
    const char *end = object + strcspn(object, "/");
    for (size_t i = 0; i < ATL_COUNT(other_kinds); i++)
        if (atl_text_after(object, other_kinds[i].name) == end)
            return other_kinds[i];
    for (const struct atl_file_kind *file = atl_file_kinds; file->path != NULL; file++)
        if (file->change != NULL && atl_text_after(object, file->change) == end)
            return kind_of_sections(file);
    return (struct config_change_kind){0};
}

struct config_change_kind config_change_kind_in(const char *path)
{
    for (size_t i = 0; i < ATL_COUNT(other_kinds); i++)
        if (atl_text_is(other_kinds[i].home, path))
            return other_kinds[i];
    const struct atl_file_kind *file = atl_file_kind_of(path);
    return file != NULL && file->change != NULL ? kind_of_sections(file) : (struct config_change_kind){0};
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
        "priv/csrf.key", "nodes/*/.lxc/", "priv/authkey.key", "authkey.pub", "nodes/*/.qemu-server/",
        "bin/"};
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
    return config_change_kind_in(path).name != NULL ? path : NULL;
}

const char *config_changes_scope_of_object(const char *object)
{
    return config_change_kind_of(object).home ?: object;
}

uint64_t config_changes_fingerprint(const char *path, const void *bytes, size_t size)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    if (bytes == NULL || !config_changes_follows(path) || config_changes_scope_of_path(path, &arena) == NULL)
        return 0;
    return atl_fnv64(atl_fnv64(ATL_FNV64_INIT, path, strlen(path) + 1), bytes, size);
}
