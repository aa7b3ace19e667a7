/* Chooses the rules of a new tenant, and checks that the caller may grant each of them. */
#ifndef CONFIG_CORE_IDENTITY_TENANT_H
#define CONFIG_CORE_IDENTITY_TENANT_H

#include "atoll/tenant/v1/tenant.pb-c.h"
#include "core/tree/tree.h"
#include "pure/access/acl.h"

/* The arrays start zeroed, and live in the arena. */
struct config_tenant {
    const Atoll__Tenant__V1__CreateTenantRequest *request;
    const struct config_tree *tree;
    struct atl_subject *caller;
    struct atl_arena *arena;
    bool is_bridge_here; /* this node has a network interface of that name */

    struct {
        struct atl_rule *items;
        size_t count;
        size_t capacity;
    } rules;
    bool lacks_disks, lacks_backups; /* none of the storages takes that content */
    bool shares_network;             /* a rule of somebody else names the same network */
};

/*
 * Fills in the rules and the findings. The caller must still check the change as a whole (rights.h).
 * Errors: ATL_E_DENIED; ATL_E_INVALID a storage or the network does not exist.
 */
enum atl_code config_tenant_plan(struct config_tenant *tenant, struct atl_error *err);

#endif
