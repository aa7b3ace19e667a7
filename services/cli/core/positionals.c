/* Chooses the parameters of a method that are arguments of its command. */
#include <string.h>

#include "atoll/changes/v1/changes.atl.h"
#include "atoll/export/v1/pve.atl.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/lxc/v1/launch.atl.h"
#include "atoll/node/v1/care.atl.h"
#include "atoll/qemu/v1/launch.atl.h"
#include "atoll/tenant/v1/tenant.atl.h"
#include "core/core.h"
#include "pure/base/text.h"

/* A command that affects all guests of a node needs an explicit node name. */
static bool acts_on_a_node(const struct atl_rpc *rpc)
{
    static const char area[] = "atoll.node.";
    return rpc->verb != ATL_GET && atl_text_begins(rpc->service->name, area);
}

/* Returns true for the {node} of /nodes/{node}, unless the command changes or deletes that node. */
static bool is_implicit_node(const struct atl_rpc *rpc, const char *path, const char *name, size_t length,
                             const char *rest)
{
    static const char own[] = "/nodes/{node}";
    return length == 4 && atl_text_begins(name, "node") && atl_text_begins(path, own) &&
           (rpc->verb != ATL_DELETE || rest[0] != '\0') && !acts_on_a_node(rpc);
}

static bool is_required(const struct atl_rpc *rpc, const char *name)
{
    const struct atl_field *field = atl_message_field(rpc->input, name);
    return field != NULL && (field->flags & ATL_F_REQUIRED);
}

bool cli_is_launch(const struct atl_rpc *rpc)
{
    return rpc == &atl_rpc_qemu_v1_Launcher_Launch || rpc == &atl_rpc_lxc_v1_Launcher_Launch;
}

/* The commands of atoll.image take the required parameters that name things as arguments. */
static size_t list_image_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS])
{
    static const char *const known[] = {"id", "storage", "image", "template", "reference", "url"};
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(known); i++)
        if (is_required(rpc, known[i]))
            names[count++] = known[i];
    return count;
}

static bool creates_in_network(const struct atl_rpc *rpc)
{
    return rpc->verb == ATL_POST && (atl_text_begins(rpc->service->name, "atoll.sdn.") ||
                                     atl_text_begins(rpc->service->name, "atoll.firewall."));
}

/* Such a command takes the name of the new object after the path parameters. */
static size_t add_network_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS],
                                      size_t count)
{
    static const char *const known[] = {"name",       "subnet", "node_id", "ip", "vnet",         "zone",
                                        "controller", "ipam",   "dns",     "id", "route-map-id", "group"};
    size_t i = 0;
    while (i < ATL_COUNT(known) && !is_required(rpc, known[i]))
        i++;
    if (i < ATL_COUNT(known) && (count == 0 || strcmp(names[count - 1], known[i]) != 0))
        names[count++] = known[i];
    if (is_required(rpc, "cidr"))
        names[count++] = "cidr";
    return count;
}

static size_t list_positionals(const struct atl_rpc *rpc, struct atl_arena *arena,
                               const char *names[CLI_POSITIONALS])
{
    /* If the path has no positional parameters, these are positional when they are required. */
    static const char *const more[] = {"vmid",   "clustername", "hostname",      "address", "sid",
                                       "group",  "rule",        "poolid",        "userid",  "groupid",
                                       "roleid", "storage",     "resource-mode", "store",   "path",
                                       "source", "file",        "destination",   "volume",  "iface"};
    const char *path = rpc->path ?: "";
    size_t count = 0;
    if (cli_is_launch(rpc)) {
        names[count++] = "image";
        names[count++] = rpc == &atl_rpc_qemu_v1_Launcher_Launch ? "name" : "hostname";
        return count;
    }
    if (rpc == &atl_rpc_tenant_v1_Tenants_CreateTenant) {
        names[count++] = "poolid";
        names[count++] = "userid";
        return count;
    }
    if (atl_text_begins(rpc->service->name, "atoll.image."))
        return list_image_positionals(rpc, names);
    for (const char *at = path; (at = strchr(at, '{')) != NULL;) {
        const char *name = at + 1;
        size_t length = strcspn(name, "}");
        at = name + length + 1;
        if (!is_implicit_node(rpc, path, name, length, at) && count < CLI_POSITIONALS)
            names[count++] = atl_arena_strndup(arena, name, length);
    }
    if (creates_in_network(rpc))
        return add_network_positionals(rpc, names, count);
    if (count > 0) { /* a required target node follows the path parameters */
        if (strstr(path, "{node}") == NULL && is_required(rpc, "node") && count < CLI_POSITIONALS)
            names[count++] = "node";
        return count;
    }
    if (is_required(rpc, "rule") && is_required(rpc, "type"))
        names[count++] = "type"; /* "rule create node-affinity NAME" */
    for (size_t i = 0; i < ATL_COUNT(more) && count < CLI_POSITIONALS; i++)
        if (is_required(rpc, more[i]))
            names[count++] = more[i];
    return count;
}

static size_t list_fleet_positionals(const struct atl_rpc *rpc, const char *names[CLI_POSITIONALS])
{
    static const char *const known[] = {"fleet", "count", "member", "userid"};
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(known); i++)
        if (is_required(rpc, known[i]))
            names[count++] = known[i];
    return count;
}

size_t cli_positionals(const struct atl_rpc *rpc, struct atl_arena *arena, const char *names[CLI_POSITIONALS])
{
    if (is_required(rpc, "fleet"))
        return list_fleet_positionals(rpc, names);
    if (rpc == &atl_rpc_node_v1_NodeUpgrades_Upgrade)
        names[0] = "nodes";
    else if (rpc == &atl_rpc_changes_v1_Changes_UndoActions)
        names[0] = "id";
    else if (rpc->service == &atl_svc_kubernetes_v1_Clusters && is_required(rpc, "name"))
        names[0] = "name";
    else if (is_required(rpc, "plan") || is_required(rpc, "site"))
        names[0] = is_required(rpc, "plan") ? "plan" : "site";
    else if (rpc == &atl_rpc_export_v1_Pve_Export)
        names[0] = "folder"; /* atoll does not send it */
    else
        return list_positionals(rpc, arena, names);
    return 1;
}
