/* Lists firewall objects, roles, groups and pools; see objects.h. */
#include "recovery/objects.h"

#include "atoll/access/v1/access.msg.h"
#include "atoll/firewall/v1/common.msg.h"
#include "atoll/firewall/v1/objects.msg.h"
#include "atoll/firewall/v1/rules.msg.h"
#include "atoll/pool/v1/pool.msg.h"
#include "pure/base/array.h"

static void add_object(const struct site_api *api, struct site_objects *list, const char *name,
                       const ProtobufCMessage *row, const ProtobufCMessage *request)
{
    ATL_PUSH(api->scratch, list, (struct site_object){.name = name ?: "", .row = row, .request = request});
}

static void add_rule(const struct site_api *api, struct site_objects *list,
                     const Atoll__Firewall__V1__RuleRow *row, const ProtobufCMessage *request)
{
    ATL_PUSH(api->scratch, list, (struct site_object){"", row->rule, &row->base, request});
}

enum atl_code site_list_aliases(const struct site_api *api, struct site_objects *list, struct atl_error *err)
{
    const Atoll__Firewall__V1__AliasList *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Aliases_ListCluster,
                     pb_firewall_cluster_request_new(api->scratch), &rows, err));
    list->create = &atl_rpc_firewall_v1_Aliases_CreateCluster;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_firewall_create_cluster_aliases_request_new(api->scratch);
        request->name = rows->entry[i]->name;
        request->cidr = rows->entry[i]->cidr;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->name, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_sets(const struct site_api *api, struct site_objects *list, struct atl_error *err)
{
    const Atoll__Firewall__V1__SetList *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Sets_ListCluster,
                     pb_firewall_cluster_request_new(api->scratch), &rows, err));
    list->create = &atl_rpc_firewall_v1_Sets_CreateCluster;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_firewall_create_cluster_sets_request_new(api->scratch);
        request->name = rows->entry[i]->name;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->name, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_security_groups(const struct site_api *api, struct site_objects *list,
                                        struct atl_error *err)
{
    const Atoll__Firewall__V1__GroupList *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Groups_List, pb_firewall_cluster_request_new(api->scratch),
                     &rows, err));
    list->create = &atl_rpc_firewall_v1_Groups_Create;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_firewall_create_group_request_new(api->scratch);
        request->group = rows->entry[i]->group;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->group, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_roles(const struct site_api *api, struct site_objects *list, struct atl_error *err)
{
    const Atoll__Access__V1__ListRolesReply *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), access_v1_Access_ListRoles,
                     pb_access_list_roles_request_new(api->scratch), &rows, err));
    list->create = &atl_rpc_access_v1_Access_CreateRole;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_access_create_role_request_new(api->scratch);
        request->roleid = rows->entry[i]->roleid;
        request->privs = rows->entry[i]->privs;
        add_object(api, list, request->roleid, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_user_groups(const struct site_api *api, struct site_objects *list,
                                    struct atl_error *err)
{
    const Atoll__Access__V1__ListGroupsReply *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), access_v1_Access_ListGroups,
                     pb_access_list_groups_request_new(api->scratch), &rows, err));
    list->create = &atl_rpc_access_v1_Access_CreateGroup;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_access_create_group_request_new(api->scratch);
        request->groupid = rows->entry[i]->groupid;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->groupid, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_pools(const struct site_api *api, struct site_objects *list, struct atl_error *err)
{
    const Atoll__Pool__V1__ListPoolsReply *rows = NULL;
    ATL_TRY(ATL_CALL(site_client(api), pool_v1_Pools_ListPools, pb_pool_list_pools_request_new(api->scratch),
                     &rows, err));
    list->create = &atl_rpc_pool_v1_Pools_CreatePool;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_pool_create_pool_request_new(api->scratch);
        request->poolid = rows->entry[i]->poolid;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->poolid, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_set_entries(const struct site_api *api, const char *name, struct site_objects *list,
                                    struct atl_error *err)
{
    auto query = pb_firewall_list_cluster_entries_request();
    const Atoll__Firewall__V1__EntryList *rows = NULL;
    pb_firewall_list_cluster_entries_request_set_name(&query, name);
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Entries_ListCluster, &query, &rows, err));
    list->create = &atl_rpc_firewall_v1_Entries_CreateCluster;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_firewall_create_cluster_entries_request_new(api->scratch);
        request->name = query.name;
        request->cidr = rows->entry[i]->cidr;
        request->has_nomatch = rows->entry[i]->has_nomatch;
        request->nomatch = rows->entry[i]->nomatch;
        request->comment = rows->entry[i]->comment;
        add_object(api, list, request->cidr, &rows->entry[i]->base, &request->base);
    }
    return ATL_OK;
}

enum atl_code site_list_group_rules(const struct site_api *api, const char *name, struct site_objects *list,
                                    struct atl_error *err)
{
    auto query = pb_firewall_group_request();
    const Atoll__Firewall__V1__RuleList *rows = NULL;
    pb_firewall_group_request_set_group(&query, name);
    ATL_TRY(ATL_CALL(site_client(api), firewall_v1_Rules_ListGroup, &query, &rows, err));
    list->create = &atl_rpc_firewall_v1_Rules_CreateGroup;
    for (size_t i = 0; i < rows->n_entry; i++) {
        auto request = pb_firewall_create_group_rules_request_new(api->scratch);
        request->group = query.group;
        request->rule = rows->entry[i]->rule;
        add_rule(api, list, rows->entry[i], &request->base);
    }
    return ATL_OK;
}

static enum atl_code list_guest_set(const struct site_guest *guest, const char *name,
                                    struct site_objects *list, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(guest);
    Atoll__Firewall__V1__ListGuestEntriesRequest *query =
        ATL_GUEST_REQUEST(firewall_list_guest_entries_request, client, site_guest_ref(guest));
    const Atoll__Firewall__V1__EntryList *rows = NULL;
    pb_firewall_list_guest_entries_request_set_name(query, name);
    ATL_TRY(site_guest_is_vm(guest) ? ATL_CALL(client, firewall_v1_Entries_ListVm, query, &rows, err)
                                    : ATL_CALL(client, firewall_v1_Entries_ListCt, query, &rows, err));
    for (size_t i = 0; i < rows->n_entry; i++)
        add_object(guest->api, list, rows->entry[i]->cidr, &rows->entry[i]->base, NULL);
    return ATL_OK;
}

enum atl_code site_list_guest_entries(const struct site_guest *guest, struct site_objects *list,
                                      struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(guest);
    const Atoll__Firewall__V1__GuestRequest *query =
        ATL_GUEST_REQUEST(firewall_guest_request, client, site_guest_ref(guest));
    const Atoll__Firewall__V1__RuleList *rules = NULL;
    const Atoll__Firewall__V1__SetList *sets = NULL;
    ATL_TRY(site_guest_is_vm(guest) ? ATL_CALL(client, firewall_v1_Rules_ListVm, query, &rules, err)
                                    : ATL_CALL(client, firewall_v1_Rules_ListCt, query, &rules, err));
    for (size_t i = 0; i < rules->n_entry; i++)
        add_rule(guest->api, list, rules->entry[i], NULL);
    ATL_TRY(site_guest_is_vm(guest) ? ATL_CALL(client, firewall_v1_Sets_ListVm, query, &sets, err)
                                    : ATL_CALL(client, firewall_v1_Sets_ListCt, query, &sets, err));
    for (size_t i = 0; i < sets->n_entry; i++)
        ATL_TRY(list_guest_set(guest, sets->entry[i]->name, list, err));
    return ATL_OK;
}
