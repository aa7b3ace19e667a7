/* The permissions and guards that depend on the configuration. */
#include <net/if.h>
#include <string.h>

#include "core/zones/gateways.h"
#include "zones/state.h"

const char *const sdn_may_read[] = {"SDN.Audit", "SDN.Allocate", NULL};
const char *const sdn_may_change[] = {"SDN.Allocate", NULL};

bool sdn_request_may(const struct sdn *sdn, struct atl_request *request, const char *path,
                     const char *const *any)
{
    return atl_authorizer_require(sdn->authorizer, atl_request_principal(request), path, any, NULL) == ATL_OK;
}

bool sdn_request_may_see_guest(const struct sdn *sdn, struct atl_request *request, uint32_t vmid)
{
    static const char *const audit[] = {"VM.Audit", NULL};
    return sdn_request_may(sdn, request, atl_arena_format(atl_request_arena(request), "/vms/%" PRIu32, vmid),
                           audit);
}

static const char *vnet_path(const Atoll__Sdn__V1__Vnet *vnet, struct atl_arena *arena)
{
    return vnet != NULL && vnet->zone != NULL
               ? atl_arena_format(arena, "/sdn/zones/%s/%s", vnet->zone, vnet->id)
               : "/sdn/zones";
}

const char *sdn_section_acl_path(const struct sdn_config *config, enum sdn_config_file file,
                                 const struct atl_section *section, struct atl_arena *arena)
{
    static const char *const folders[SDN_CONFIG_FILES] = {[SDN_ZONES] = "zones",
                                                          [SDN_CONTROLLERS] = "controllers",
                                                          [SDN_FABRICS] = "fabrics",
                                                          [SDN_PREFIX_LISTS] = "prefix-lists",
                                                          [SDN_ROUTE_RULES] = "route-maps"};
    if (file == SDN_VNETS)
        return vnet_path((const void *)section->message, arena);
    if (file == SDN_SUBNETS)
        return vnet_path(sdn_config_vnet(config, ((const Atoll__Sdn__V1__Subnet *)section->message)->vnet),
                         arena);
    const char *name = section->name;
    const char *part = file == SDN_FABRICS || file == SDN_ROUTE_RULES ? strrchr(name, '_') : NULL;
    return atl_arena_format(arena, "/sdn/%s/%.*s", folders[file],
                            (int)(part != NULL ? (size_t)(part - name) : strlen(name)), name);
}

enum atl_code sdn_require_on_vnet(struct sdn *sdn, struct atl_request *request, const char *vnet,
                                  const char *const *any, struct atl_error *err)
{
    const Atoll__Sdn__V1__Vnet *found = sdn_config_vnet(sdn_zones_pending(sdn), vnet);
    if (found == NULL)
        found = sdn_config_vnet(sdn_zones_running(sdn), vnet);
    if (!sdn_request_may(sdn, request, vnet_path(found, atl_request_arena(request)), any))
        return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (/sdn/zones/ZONE/%s, %s)", vnet,
                        any[0]);
    return found != NULL ? ATL_OK : atl_fail(err, ATL_E_ABSENT, "vnet", "vnet '%s' does not exist", vnet);
}

/* A vnet takes over the permissions and the guests of a bridge that has its name. */
enum atl_code sdn_check_vnet_name(struct sdn *sdn, struct atl_request *request, const char *name,
                                  const char *field, struct atl_error *err)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    const struct sdn_config *running = sdn_zones_running(sdn);
    const Atoll__Sdn__V1__Vnet *applied = sdn_config_vnet(running, name);
    if (sdn_config_vnet(sdn_zones_pending(sdn), name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, field, "vnet '%s' already exists", name);
    if (applied != NULL)
        return sdn_require_on_vnet(sdn, request, name, sdn_may_change, err);
    if (if_nametoindex(name) != 0)
        return atl_fail(err, ATL_E_EXISTS, field, "node '%s' already has an interface '%s'", sdn->node, name);
    const struct sdn_guest_nics nics = sdn_zones_nics(sdn, arena);
    if (sdn_guest_nics_users(&nics, name, arena) != NULL && !sdn_request_may(sdn, request, "/", modify))
        return atl_fail(err, ATL_E_EXISTS, field, "guests already use a bridge '%s'", name);
    return ATL_OK;
}

static bool is_routed_here(const struct sdn *sdn, const struct sdn_config *config, const char *id)
{
    const struct atl_section *section = sdn_config_find(config, SDN_SUBNETS, id);
    return section != NULL && sdn_gateway_zone(config, (const void *)section->message, sdn->node) != NULL;
}

enum atl_code sdn_check_gateway(struct sdn *sdn, const struct sdn_config *changed, const char *id,
                                const char *field, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_network kernel = {0};
    if (!is_routed_here(sdn, changed, id) || is_routed_here(sdn, sdn_zones_pending(sdn), id))
        return ATL_OK;
    ATL_TRY(sdn_read_kernel(&arena, &kernel, err));
    struct sdn_node_facts facts = sdn_read_facts(sdn, false, &arena);
    facts.kernel = &kernel;
    const struct sdn_used_networks used = sdn_used_networks_list(changed, &facts, &arena);
    const struct sdn_gateway_conflict conflict = sdn_gateway_find_conflict(
        &used, (const void *)sdn_config_find(changed, SDN_SUBNETS, id)->message, true, &arena);
    return conflict.text == NULL ? ATL_OK : atl_fail(err, ATL_E_INVALID, field, "%s", conflict.text);
}

enum atl_code sdn_check_vnet_unused(const struct sdn_guest_nics *nics, const char *vnet,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *users = sdn_guest_nics_users(nics, vnet, &arena);
    return users == NULL ? ATL_OK
                         : atl_fail(err, ATL_E_STATE, NULL, "vnet '%s' is in use by %s", vnet, users);
}
