/* The rules of a new tenant; see tenant.h. */
#include "core/identity/tenant.h"

#include <string.h>

#include "atoll/sdn/v1/config.pb-c.h"
#include "atoll/storage/v1/storage.atl.h"
#include "core/identity/rights.h"
#include "core/tree/ops.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/config/files.h"
#include "pure/config/references.h"

static enum atl_code plan_rule(struct config_tenant *tenant, const char *path, const char *role,
                               struct atl_error *err)
{
    const struct atl_rule rule = {.path = path,
                                  .subject = tenant->request->userid,
                                  .role = role,
                                  .kind = ATL_SUBJECT_USER,
                                  .propagate = true};
    ATL_TRY(config_rights_check_path(tenant->caller, path, err));
    ATL_TRY(config_rights_check_rule(tenant->caller, &rule, err));
    ATL_PUSH(tenant->arena, &tenant->rules, rule);
    return ATL_OK;
}

/* Returns NULL if the file has no section of that name. */
static const ProtobufCMessage *find_tenant_section(const struct config_tenant *tenant, const char *path,
                                                   const char *name)
{
    const struct atl_file_kind *kind = atl_link_format_of(path);
    const char *text = config_tree_text(tenant->tree, path);
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(kind->table, "type", kind->id_field, text, strlen(text), tenant->arena, &sections,
                            &count, NULL) != ATL_OK)
        return NULL;
    const struct atl_section *found = ATL_FIND(sections, count, name, name);
    return found != NULL ? found->message : NULL;
}

static enum atl_code plan_storages(struct config_tenant *tenant, struct atl_error *err)
{
    const struct atl_list names = atl_list_from_text(tenant->request->storage, tenant->arena);
    if (names.count == 0)
        return atl_fail(err, ATL_E_INVALID, "storage",
                        ATL_CODED("tenant-needs-storage", "give at least one storage"));
    tenant->lacks_disks = tenant->lacks_backups = true;
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        ATL_TRY(
            plan_rule(tenant, atl_arena_format(tenant->arena, "/storage/%s", name), "PVEDatastoreUser", err));
        const ProtobufCMessage *entry = find_tenant_section(tenant, "storage.cfg", name);
        if (entry == NULL && !atl_object_is_builtin(ATL_OBJECT_STORAGE, name))
            return atl_fail(err, ATL_E_INVALID, "storage",
                            ATL_CODED("no-such-storage", "storage '%s' does not exist"), name);
        /* Without the setting, the type of the storage decides, so it may take anything. */
        const char *content =
            entry != NULL ? atl_message_text(&atl_msg_storage_v1_Entry, entry, "content", tenant->arena)
                          : NULL;
        const struct atl_list taken = atl_list_from_text(content ?: "images,backup", tenant->arena);
        tenant->lacks_disks &= !atl_list_has(&taken, "images") && !atl_list_has(&taken, "rootdir");
        tenant->lacks_backups &= !atl_list_has(&taken, "backup");
    }
    return ATL_OK;
}

static enum atl_code plan_network(struct config_tenant *tenant, struct atl_error *err)
{
    const char *bridge = tenant->request->bridge;
    const Atoll__Sdn__V1__Vnet *vnet =
        (const void *)find_tenant_section(tenant, ATL_APPLIED_SDN "vnets.cfg", bridge);
    const bool is_vnet = vnet != NULL && vnet->zone != NULL;
    const char *whole =
        atl_arena_format(tenant->arena, "/sdn/zones/%s/%s", is_vnet ? vnet->zone : "localnetwork", bridge);
    const char *path = tenant->request->has_vlan
                           ? atl_arena_format(tenant->arena, "%s/%" PRIu32, whole, tenant->request->vlan)
                           : whole;
    ATL_TRY(plan_rule(tenant, path, "PVESDNUser", err));
    if (!is_vnet && !tenant->is_bridge_here)
        return atl_fail(
            err, ATL_E_INVALID, "bridge",
            ATL_CODED("tenant-needs-network", "'%s' is neither an applied vnet nor a bridge of this node"),
            bridge);

    const struct atl_acl *acl = tenant->caller->acl;
    const atl_privs use = atl_priv_from_text("SDN.Use");
    for (const struct atl_rule *rule = acl->rules; rule < acl->rules + acl->rule_count; rule++)
        tenant->shares_network |= (strcmp(rule->path, path) == 0 || strcmp(rule->path, whole) == 0) &&
                                  (atl_acl_role_privs(acl, rule->role) & use) != 0;
    return ATL_OK;
}

enum atl_code config_tenant_plan(struct config_tenant *tenant, struct atl_error *err)
{
    const char *pool = atl_arena_format(tenant->arena, "/pool/%s", tenant->request->poolid);
    ATL_TRY(plan_rule(tenant, pool, "PVEVMAdmin", err));
    ATL_TRY(plan_rule(tenant, pool, "PVEPoolUser", err));
    (void)plan_rule(tenant, pool, "PVEVMExec", NULL); /* only if the caller may grant it */
    ATL_TRY(plan_storages(tenant, err));
    return plan_network(tenant, err);
}
