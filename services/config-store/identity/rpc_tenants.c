/* /access/tenants: a user, a pool and their rules in one transaction. */
#include <net/if.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/pool/v1/pool.msg.h"
#include "atoll/tenant/v1/tenant.atl.h"
#include "bus/handlers.h"
#include "core/identity/names.h"
#include "core/identity/tenant.h"
#include "identity/rpc_users.h"
#include "tree/file_edit.h"

struct tenant_op {               /* lives as long as the request */
    struct config_new_user user; /* must be the first member */
    const Atoll__Tenant__V1__CreateTenantRequest *input;
    Atoll__Access__V1__CreateUserRequest account;
};

/* The notes reach the caller only after the commit. */
static void note_findings(struct config_edit *edit, const struct config_tenant *tenant)
{
    struct atl_arena *arena = tenant->arena;
    if (tenant->lacks_disks)
        atl_list_add(&edit->notes, "storage: none of these storages takes the disks of guests", arena);
    if (tenant->lacks_backups)
        atl_list_add(&edit->notes, "storage: none of these storages takes backups", arena);
    if (tenant->shares_network)
        atl_list_add(
            &edit->notes,
            "bridge: the guests of other users can use this network too, and reach the tenant's guests",
            arena);
}

static bool create_tenant(struct config_edit *edit, const void *params)
{
    const struct tenant_op *op = params;
    struct atl_subject caller = config_edit_caller(edit, atl_authorizer_acl(edit->config->authorizer));
    struct config_tenant tenant = {.request = op->input,
                                   .tree = config_store_ahead(edit->config->store),
                                   .caller = &caller,
                                   .arena = atl_request_arena(edit->request),
                                   .is_bridge_here = if_nametoindex(op->input->bridge) != 0};
    struct atl_error error;
    if (config_tenant_plan(&tenant, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);

    auto pool = pb_pool_create_pool_request();
    pool.poolid = op->input->poolid;
    pool.display_name = op->input->display_name;
    pool.limits = op->input->limits;
    if (!config_edit_add_user(edit, &op->user) || !config_edit_add_pool(edit, &pool))
        return false;
    for (size_t i = 0; i < tenant.rules.count; i++)
        atl_acl_add_rule(edit->acl, &tenant.rules.items[i]);
    if (!config_edit_may_grant(edit, "/"))
        return false;
    note_findings(edit, &tenant);
    return config_edit_finish_users(edit);
}

static enum atl_code handle_create_tenant(struct config_service *config, struct atl_request *request,
                                          const Atoll__Tenant__V1__CreateTenantRequest *in,
                                          struct atl_error *err)
{
    ATL_TRY(config_name_check("poolid", in->poolid, err));
    struct tenant_op *op = atl_arena_new(atl_request_arena(request), struct tenant_op);
    *op = (struct tenant_op){
        .user = {.config = config, .request = request, .input = &op->account, .edit = create_tenant},
        .input = in,
        .account = pb_access_create_user_request()};
    op->account.userid = in->userid;
    op->account.password = in->password;
    op->account.email = in->email;
    op->account.groups = in->groups;
    return config_new_user_begin(&op->user, err);
}

ATL_HANDLERS(tenant_v1_Tenants, struct config_service, .CreateTenant_try = handle_create_tenant);

void config_serve_tenants(struct config_service *config)
{
    ATL_SERVE(config->bus, tenant_v1_Tenants, config);
}
