/*
 * Binds the methods for options, rules, aliases, sets and groups. Each subject has the same methods in
 * several scopes, so one macro defines the handlers of a scope. Its parameters are the suffix of the
 * handlers, the scope as the names of the messages spell it, the initialisers of the file, and the guard
 * against a lockout.
 */
#include "atoll/firewall/v1/firewall.atl.h"
#include "atoll/firewall/v1/objects.atl.h"
#include "atoll/firewall/v1/rules.atl.h"
#include "firewall/handler.h"

/* clang-format off */
#define OPTIONS(suffix, kind, file, lockout_guard) \
    SDN_FW_HANDLER(get_options_##suffix, kind, sdn_fw_rpc_get, .subject = SDN_FW_OF_OPTIONS, file); \
    SDN_FW_HANDLER(set_options_##suffix, Set##kind##Options, sdn_fw_rpc_change, \
                   .subject = SDN_FW_OF_OPTIONS, file, .options = (const ProtobufCMessage *)in->options, \
                   .deleted = in->delete_, .digest = in->digest, .guard = (lockout_guard))

#define RULE .subject = SDN_FW_OF_RULE, .pos = in->pos
#define RULES(suffix, kind, file, lockout_guard) \
    SDN_FW_HANDLER(list_rules_##suffix, kind, sdn_fw_rpc_list, .subject = SDN_FW_OF_RULE, file); \
    SDN_FW_HANDLER(get_rule_##suffix, Get##kind##Rules, sdn_fw_rpc_get, RULE, file); \
    SDN_FW_HANDLER(create_rule_##suffix, Create##kind##Rules, sdn_fw_rpc_change, RULE, file, \
                   .rule = in->rule, .digest = in->digest, .guard = (lockout_guard)); \
    SDN_FW_HANDLER(update_rule_##suffix, Update##kind##Rules, sdn_fw_rpc_change, RULE, file, \
                   .rule = in->rule, .moves = in->has_moveto, .move_to = in->moveto, .deleted = in->delete_, \
                   .digest = in->digest, .guard = (lockout_guard)); \
    SDN_FW_HANDLER(delete_rule_##suffix, Delete##kind##Rules, sdn_fw_rpc_change, RULE, file, \
                   .digest = in->digest, .guard = (lockout_guard))

#define ALIAS .subject = SDN_FW_OF_ALIAS, .name = in->name
#define ALIASES(suffix, kind, file, lockout_guard) \
    SDN_FW_HANDLER(list_aliases_##suffix, kind, sdn_fw_rpc_list, .subject = SDN_FW_OF_ALIAS, file); \
    SDN_FW_HANDLER(get_alias_##suffix, Get##kind##Aliases, sdn_fw_rpc_get, ALIAS, file); \
    SDN_FW_HANDLER(create_alias_##suffix, Create##kind##Aliases, sdn_fw_rpc_change, ALIAS, file, \
                   .cidr = in->cidr, .comment = in->comment, .guard = (lockout_guard)); \
    SDN_FW_HANDLER(update_alias_##suffix, Update##kind##Aliases, sdn_fw_rpc_change, ALIAS, file, \
                   .cidr = in->cidr, .comment = in->comment, .rename = in->rename, .digest = in->digest, \
                   .guard = (lockout_guard)); \
    SDN_FW_HANDLER(delete_alias_##suffix, Delete##kind##Aliases, sdn_fw_rpc_change, ALIAS, file, \
                   .digest = in->digest, .guard = (lockout_guard))

#define SET .subject = SDN_FW_OF_SET, .name = in->name
#define SETS(suffix, kind, file, lockout_guard, is_forced) \
    SDN_FW_HANDLER(list_sets_##suffix, kind, sdn_fw_rpc_list, .subject = SDN_FW_OF_SET, file); \
    SDN_FW_HANDLER(create_set_##suffix, Create##kind##Sets, sdn_fw_rpc_change, SET, file, \
                   .comment = in->comment, .rename = in->rename, .digest = in->digest, \
                   .guard = (lockout_guard)); \
    SDN_FW_HANDLER(delete_set_##suffix, Delete##kind##Sets, sdn_fw_rpc_change, SET, file, \
                   .removes_entries = (is_forced), .guard = (lockout_guard))

#define ENTRY .subject = SDN_FW_OF_ENTRY, .name = in->name, .cidr = in->cidr
#define ENTRIES(suffix, kind, file, lockout_guard) \
    SDN_FW_HANDLER(list_entries_##suffix, List##kind##Entries, sdn_fw_rpc_list, \
                   .subject = SDN_FW_OF_ENTRY, .name = in->name, file); \
    SDN_FW_HANDLER(get_entry_##suffix, Get##kind##Entries, sdn_fw_rpc_get, ENTRY, file); \
    SDN_FW_HANDLER(create_entry_##suffix, Create##kind##Entries, sdn_fw_rpc_change, ENTRY, file, \
                   .is_nomatch = in->nomatch, .comment = in->comment, .guard = (lockout_guard)); \
    SDN_FW_HANDLER(update_entry_##suffix, Update##kind##Entries, sdn_fw_rpc_change, ENTRY, file, \
                   .is_nomatch = in->nomatch, .comment = in->comment, .digest = in->digest, \
                   .guard = (lockout_guard)); \
    SDN_FW_HANDLER(delete_entry_##suffix, Delete##kind##Entries, sdn_fw_rpc_change, ENTRY, file, \
                   .digest = in->digest, .guard = (lockout_guard))
/* clang-format on */

OPTIONS(cluster, Cluster, SDN_FW_IN_CLUSTER, in->guard);
OPTIONS(node, Node, SDN_FW_IN_NODE, in->guard);
OPTIONS(vm, Guest, SDN_FW_IN_VM, NULL);
OPTIONS(ct, Guest, SDN_FW_IN_CT, NULL);
OPTIONS(vnet, Vnet, SDN_FW_IN_VNET, NULL);
ATL_HANDLERS(firewall_v1_Options, struct sdn_firewall, .GetCluster = get_options_cluster,
             .SetCluster = set_options_cluster, .GetNode = get_options_node, .SetNode = set_options_node,
             .GetVm = get_options_vm, .SetVm = set_options_vm, .GetCt = get_options_ct,
             .SetCt = set_options_ct, .GetVnet = get_options_vnet, .SetVnet = set_options_vnet);

RULES(cluster, Cluster, SDN_FW_IN_CLUSTER, in->guard);
RULES(group, Group, SDN_FW_IN_GROUP, in->guard);
RULES(node, Node, SDN_FW_IN_NODE, in->guard);
RULES(vm, Guest, SDN_FW_IN_VM, NULL);
RULES(ct, Guest, SDN_FW_IN_CT, NULL);
RULES(vnet, Vnet, SDN_FW_IN_VNET, NULL);
ATL_HANDLERS(firewall_v1_Rules, struct sdn_firewall, .ListCluster = list_rules_cluster,
             .GetCluster = get_rule_cluster, .CreateCluster = create_rule_cluster,
             .UpdateCluster = update_rule_cluster, .DeleteCluster = delete_rule_cluster,
             .ListGroup = list_rules_group, .GetGroup = get_rule_group, .CreateGroup = create_rule_group,
             .UpdateGroup = update_rule_group, .DeleteGroup = delete_rule_group, .ListNode = list_rules_node,
             .GetNode = get_rule_node, .CreateNode = create_rule_node, .UpdateNode = update_rule_node,
             .DeleteNode = delete_rule_node, .ListVm = list_rules_vm, .GetVm = get_rule_vm,
             .CreateVm = create_rule_vm, .UpdateVm = update_rule_vm, .DeleteVm = delete_rule_vm,
             .ListCt = list_rules_ct, .GetCt = get_rule_ct, .CreateCt = create_rule_ct,
             .UpdateCt = update_rule_ct, .DeleteCt = delete_rule_ct, .ListVnet = list_rules_vnet,
             .GetVnet = get_rule_vnet, .CreateVnet = create_rule_vnet, .UpdateVnet = update_rule_vnet,
             .DeleteVnet = delete_rule_vnet);

ALIASES(cluster, Cluster, SDN_FW_IN_CLUSTER, in->guard);
ALIASES(vm, Guest, SDN_FW_IN_VM, NULL);
ALIASES(ct, Guest, SDN_FW_IN_CT, NULL);
ATL_HANDLERS(firewall_v1_Aliases, struct sdn_firewall, .ListCluster = list_aliases_cluster,
             .GetCluster = get_alias_cluster, .CreateCluster = create_alias_cluster,
             .UpdateCluster = update_alias_cluster, .DeleteCluster = delete_alias_cluster,
             .ListVm = list_aliases_vm, .GetVm = get_alias_vm, .CreateVm = create_alias_vm,
             .UpdateVm = update_alias_vm, .DeleteVm = delete_alias_vm, .ListCt = list_aliases_ct,
             .GetCt = get_alias_ct, .CreateCt = create_alias_ct, .UpdateCt = update_alias_ct,
             .DeleteCt = delete_alias_ct);

SETS(cluster, Cluster, SDN_FW_IN_CLUSTER, in->guard, in->guard != NULL && in->guard->force);
SETS(vm, Guest, SDN_FW_IN_VM, NULL, in->force);
SETS(ct, Guest, SDN_FW_IN_CT, NULL, in->force);
ATL_HANDLERS(firewall_v1_Sets, struct sdn_firewall, .ListCluster = list_sets_cluster,
             .CreateCluster = create_set_cluster, .DeleteCluster = delete_set_cluster, .ListVm = list_sets_vm,
             .CreateVm = create_set_vm, .DeleteVm = delete_set_vm, .ListCt = list_sets_ct,
             .CreateCt = create_set_ct, .DeleteCt = delete_set_ct);

ENTRIES(cluster, Cluster, SDN_FW_IN_CLUSTER, in->guard);
ENTRIES(vm, Guest, SDN_FW_IN_VM, NULL);
ENTRIES(ct, Guest, SDN_FW_IN_CT, NULL);
ATL_HANDLERS(firewall_v1_Entries, struct sdn_firewall, .ListCluster = list_entries_cluster,
             .GetCluster = get_entry_cluster, .CreateCluster = create_entry_cluster,
             .UpdateCluster = update_entry_cluster, .DeleteCluster = delete_entry_cluster,
             .ListVm = list_entries_vm, .GetVm = get_entry_vm, .CreateVm = create_entry_vm,
             .UpdateVm = update_entry_vm, .DeleteVm = delete_entry_vm, .ListCt = list_entries_ct,
             .GetCt = get_entry_ct, .CreateCt = create_entry_ct, .UpdateCt = update_entry_ct,
             .DeleteCt = delete_entry_ct);

SDN_FW_HANDLER(list_groups, Cluster, sdn_fw_rpc_list, .subject = SDN_FW_OF_GROUP, SDN_FW_IN_CLUSTER);
SDN_FW_HANDLER(create_group, CreateGroup, sdn_fw_rpc_change, .subject = SDN_FW_OF_GROUP, SDN_FW_IN_GROUP,
               .comment = in->comment, .rename = in->rename, .digest = in->digest);
SDN_FW_HANDLER(delete_group, Group, sdn_fw_rpc_change, .subject = SDN_FW_OF_GROUP, SDN_FW_IN_GROUP);
ATL_HANDLERS(firewall_v1_Groups, struct sdn_firewall, .List = list_groups, .Create = create_group,
             .Delete = delete_group);

void sdn_fw_serve_objects(struct sdn_firewall *firewall)
{
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Options, firewall);
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Rules, firewall);
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Aliases, firewall);
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Sets, firewall);
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Entries, firewall);
    ATL_SERVE(firewall->sdn->bus, firewall_v1_Groups, firewall);
}
