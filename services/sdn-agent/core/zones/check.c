/* Checks the sections of the software-defined network; see check.h. */
#include "core/zones/check.h"

#include <string.h>

#include "core/zones/wireguard.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

#define ANY_ZONE "nodes mtu ipam dns reversedns dnszone "

constexpr int VLAN_MAX = 4094;
constexpr int ORDER_MAX = 65535;

static const struct type_rule {
    const char *type;
    const char *required;
    const char *optional; /* NULL: all settings of the file */
    enum sdn_config_file file;
} type_rules[] = {
    {"simple", "", ANY_ZONE "dhcp", SDN_ZONES},
    {"vlan", "bridge", ANY_ZONE "bridge-disable-mac-learning", SDN_ZONES},
    {"qinq", "bridge tag", ANY_ZONE "bridge-disable-mac-learning vlan-protocol", SDN_ZONES},
    {"vxlan", "", ANY_ZONE "peers fabric vxlan-port local-gateway mac dhcp", SDN_ZONES},
    {"evpn", "controller vrf-vxlan",
     ANY_ZONE "vxlan-port mac exitnodes exitnodes-primary exitnodes-local-routing advertise-subnets "
              "disable-arp-nd-suppression rt-import bridge-disable-mac-learning",
     SDN_ZONES},
    {"vnet", "zone", NULL, SDN_VNETS},
    {"subnet", "vnet", NULL, SDN_SUBNETS},
    {"evpn", "asn", "peers fabric nodes bgp-mode peer-group-name route-map-in route-map-out",
     SDN_CONTROLLERS},
    {"bgp", "node asn peers",
     "ebgp ebgp-multihop bgp-multipath-as-path-relax loopback route-map-in route-map-out", SDN_CONTROLLERS},
    {"isis", "node isis-domain isis-net isis-ifaces", "loopback", SDN_CONTROLLERS},
    {"openfabric_fabric", "", "ip_prefix ip6_prefix hello_interval csnp_interval route_filter", SDN_FABRICS},
    {"ospf_fabric", "ip_prefix area", "route_filter redistribute", SDN_FABRICS},
    {"openfabric_node", "", "ip ip6 interfaces", SDN_FABRICS},
    {"ospf_node", "ip", "interfaces", SDN_FABRICS},
    {"wireguard_fabric", "", "ip_prefix ip6_prefix persistent_keepalive listen_port all_nodes", SDN_FABRICS},
    {"wireguard_node", "", "ip ip6 interfaces allowed_ips endpoint peers public_key role", SDN_FABRICS},
    {"prefix-list", "", NULL, SDN_PREFIX_LISTS},
    {"route-map-entry", "action", NULL, SDN_ROUTE_RULES},
};

static const struct type_rule *find_type_rule(enum sdn_config_file file, const char *type)
{
    for (size_t i = 0; i < ATL_COUNT(type_rules); i++)
        if (type_rules[i].file == file && strcmp(type_rules[i].type, type) == 0)
            return &type_rules[i];
    return NULL;
}

static enum atl_code check_settings(enum sdn_config_file file, const ProtobufCMessage *message,
                                    struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_message *table = sdn_file_kinds[file].table;
    const char *type = atl_message_text(table, message, "type", arena);
    const struct type_rule *rule = find_type_rule(file, type);
    if (rule == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, "type", "the type '%s' is not implemented", type);
    for (const char *const *key = sdn_list_split(rule->required, arena); *key != NULL; key++)
        if (!atl_message_given(table, message, *key))
            return atl_fail(err, ATL_E_INVALID, *key,
                            ATL_CODED("type-needs-setting", "the type '%s' needs this setting"), type);
    if (rule->optional == NULL)
        return ATL_OK;
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(table, message, arena, &params, &count);
    for (size_t i = 0; i < count; i++) {
        const char *key = params[i].name;
        if (!sdn_list_has("id type", key) && !sdn_list_has(rule->required, key) &&
            !sdn_list_has(rule->optional, key))
            return atl_fail(err, ATL_E_INVALID, key,
                            ATL_CODED("type-lacks-setting", "the type '%s' does not have this setting"),
                            type);
    }
    return ATL_OK;
}

static enum atl_code check_peers(const char *peers, const char *fabric, struct atl_arena *arena,
                                 struct atl_error *err)
{
    if (peers != NULL && fabric != NULL)
        return atl_fail(err, ATL_E_INVALID, "peers",
                        ATL_CODED("peers-or-fabric", "give either peers or a fabric, not both"));
    const char *const *items = sdn_list_split(peers, arena);
    for (size_t i = 0; items[i] != NULL; i++)
        if (atl_cidr_of(items[i]).family != atl_cidr_of(items[0]).family)
            return atl_fail(err, ATL_E_INVALID, "peers",
                            ATL_CODED("peers-version", "the peers must be all IPv4 or all IPv6"));
    return ATL_OK;
}

static enum atl_code check_evpn_zone(const struct sdn_config *config, const Atoll__Sdn__V1__Zone *zone,
                                     struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    const Atoll__Sdn__V1__Controller *controller = sdn_config_controller(config, settings->controller);
    if (strcmp(controller->type, "evpn") != 0)
        return atl_fail(err, ATL_E_INVALID, "controller", "controller '%s' does not have the type evpn",
                        controller->id);
    if (settings->exitnodes_primary != NULL && !sdn_zone_exits_at(zone, settings->exitnodes_primary))
        return atl_fail(err, ATL_E_INVALID, "exitnodes-primary", "node '%s' is not one of the exit nodes",
                        settings->exitnodes_primary);
    for (const char *const *node = sdn_list_split(settings->exitnodes, arena); *node != NULL; node++)
        if (!sdn_zone_has_node(zone, *node))
            return atl_fail(err, ATL_E_INVALID, "exitnodes", "the zone does not include node '%s'", *node);
    return ATL_OK;
}

static enum atl_code check_zone(const struct sdn_config *config, const Atoll__Sdn__V1__Zone *zone,
                                struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    if (sdn_zone_is(zone, "evpn"))
        return check_evpn_zone(config, zone, arena, err);
    if (sdn_zone_is(zone, "qinq") && settings->tag == 0)
        return atl_fail(err, ATL_E_INVALID, "tag",
                        ATL_CODED("vlan-id-range", "a VLAN id lies between 1 and %d"), VLAN_MAX);
    if ((settings->dns != NULL || settings->reversedns != NULL) && settings->dnszone == NULL)
        return atl_fail(err, ATL_E_INVALID, "dnszone", "dns and reversedns need dnszone");
    if (settings->dhcp != NULL && !sdn_zone_holds_gateways(zone))
        return atl_fail(err, ATL_E_INVALID, "dhcp",
                        ATL_CODED("dhcp-needs-gateway", "DHCP in a VXLAN zone needs local-gateway"));
    if (sdn_config_vnet(config, settings->bridge) != NULL)
        return atl_fail(err, ATL_E_INVALID, "bridge", "'%s' is a vnet; give a bridge of the nodes",
                        settings->bridge);
    return check_peers(settings->peers, settings->fabric, arena, err);
}

static enum atl_code check_vnet(const struct sdn_config *config, const Atoll__Sdn__V1__Vnet *vnet,
                                struct atl_error *err)
{
    const Atoll__Sdn__V1__Zone *zone = sdn_config_zone(config, vnet->zone);
    const uint32_t tag = vnet->settings->tag;
    const bool has_vlans = sdn_zone_is(zone, "vlan") || sdn_zone_is(zone, "qinq");
    if (sdn_zone_is(zone, "simple") && tag != 0)
        return atl_fail(err, ATL_E_INVALID, "tag",
                        ATL_CODED("simple-no-tag", "the vnets of a simple zone have no tag"));
    if (tag == 0 && !sdn_zone_is(zone, "simple") && !sdn_zone_is(zone, "qinq"))
        return atl_fail(err, ATL_E_INVALID, "tag",
                        ATL_CODED("vnet-needs-tag", "the vnets of a zone of the type %s need a tag"),
                        zone->type);
    if (has_vlans && tag > VLAN_MAX)
        return atl_fail(err, ATL_E_INVALID, "tag",
                        ATL_CODED("vlan-id-range", "a VLAN id lies between 1 and %d"), VLAN_MAX);
    if (vnet->settings->vlanaware && sdn_zone_is(zone, "evpn"))
        return atl_fail(err, ATL_E_INVALID, "vlanaware", "the vnets of an EVPN zone cannot be VLAN-aware");
    return ATL_OK;
}

static enum atl_code check_host_address(const struct atl_cidr *network, const char *setting, const char *text,
                                        struct atl_error *err)
{
    const struct atl_cidr address = atl_cidr_of(text);
    const struct atl_cidr last = atl_cidr_last(network, 0);
    if (!atl_cidr_contains(network, &address))
        return atl_fail(err, ATL_E_INVALID, setting, ATL_CODED("outside-network", "%s lies outside %s/%u"),
                        text, network->text, network->prefix);
    if (network->family == ATL_IPV4 && network->prefix < 31 &&
        (atl_cidr_order(&address, network) == 0 || atl_cidr_order(&address, &last) == 0))
        return atl_fail(err, ATL_E_INVALID, setting,
                        ATL_CODED("network-address", "%s is the network or broadcast address of %s/%u"), text,
                        network->text, network->prefix);
    return ATL_OK;
}

static enum atl_code check_range(const struct atl_cidr *network,
                                 const Atoll__Sdn__V1__SubnetSettings *settings, size_t i,
                                 struct atl_error *err)
{
    const struct atl_cidr first = atl_cidr_of(settings->dhcp_range[i]->start_address);
    const struct atl_cidr last = atl_cidr_of(settings->dhcp_range[i]->end_address);
    if (!atl_cidr_contains(network, &first) || !atl_cidr_contains(network, &last))
        return atl_fail(err, ATL_E_INVALID, "dhcp-range",
                        ATL_CODED("range-outside", "%s to %s lies outside %s/%u"), first.text, last.text,
                        network->text, network->prefix);
    if (atl_cidr_order(&first, &last) > 0)
        return atl_fail(err, ATL_E_INVALID, "dhcp-range",
                        ATL_CODED("range-reversed", "the start %s lies after the end %s"), first.text,
                        last.text);
    for (size_t k = 0; k < i; k++) {
        const struct atl_cidr start = atl_cidr_of(settings->dhcp_range[k]->start_address);
        const struct atl_cidr end = atl_cidr_of(settings->dhcp_range[k]->end_address);
        if (atl_cidr_order(&first, &end) <= 0 && atl_cidr_order(&start, &last) <= 0)
            return atl_fail(err, ATL_E_INVALID, "dhcp-range",
                            ATL_CODED("ranges-overlap", "the ranges from %s and from %s overlap"), start.text,
                            first.text);
    }
    return ATL_OK;
}

static enum atl_code check_subnet(const struct sdn_config *config, const Atoll__Sdn__V1__Subnet *subnet,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(config, subnet->vnet);
    const Atoll__Sdn__V1__SubnetSettings *settings = subnet->settings;
    struct atl_cidr network;
    if (vnet->zone == NULL || !sdn_subnet_network(subnet->id, &network))
        return atl_fail(err, ATL_E_INVALID, "subnet", "expected an id such as ZONE-10.0.0.0-24");
    const struct atl_cidr first = atl_cidr_first(&network, 0);
    if (atl_cidr_order(&first, &network) != 0)
        return atl_fail(err, ATL_E_INVALID, "subnet",
                        ATL_CODED("host-address", "%s is the address of a host; the network is %s"),
                        atl_cidr_to_text(&network, arena), atl_cidr_to_text(&first, arena));
    if (strcmp(subnet->id, sdn_subnet_id(vnet->zone, &network, arena)) != 0)
        return atl_fail(err, ATL_E_INVALID, "subnet",
                        "a subnet of vnet '%s' in zone '%s' must have the id %s", vnet->id, vnet->zone,
                        sdn_subnet_id(vnet->zone, &network, arena));
    if (vnet->settings->vlanaware)
        return atl_fail(err, ATL_E_INVALID, "vnet", "the VLAN-aware vnet '%s' cannot have a subnet",
                        vnet->id);
    if (settings->snat && settings->gateway == NULL)
        return atl_fail(err, ATL_E_INVALID, "gateway",
                        ATL_CODED("nat-needs-gateway", "snat needs a gateway"));
    if (settings->gateway != NULL && !sdn_subnet_is_routed_host(&network, settings->gateway))
        ATL_TRY(check_host_address(&network, "gateway", settings->gateway, err));
    for (size_t i = 0; i < settings->n_dhcp_range; i++)
        ATL_TRY(check_range(&network, settings, i, err));
    return ATL_OK;
}

static enum atl_code check_controller(const Atoll__Sdn__V1__Controller *controller, struct atl_arena *arena,
                                      struct atl_error *err)
{
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    if (settings->has_asn && settings->asn == 0)
        return atl_fail(err, ATL_E_INVALID, "asn", "0 is reserved; private numbers start at 64512");
    if (settings->peer_group_name != NULL && strcmp(settings->peer_group_name, "BGP") == 0)
        return atl_fail(err, ATL_E_INVALID, "peer-group-name", "the BGP controllers use this name");
    return strcmp(controller->type, "evpn") == 0 ? check_peers(settings->peers, settings->fabric, arena, err)
                                                 : ATL_OK;
}

static enum atl_code check_member_address(const char *setting, const char *address, const char *prefix,
                                          struct atl_error *err)
{
    if (address == NULL && prefix == NULL)
        return ATL_OK;
    if (prefix == NULL)
        return atl_fail(err, ATL_E_INVALID, setting, "the fabric has no %s_prefix", setting);
    if (address == NULL)
        return atl_fail(err, ATL_E_INVALID, setting, "the node needs an address in %s", prefix);
    const struct atl_cidr network = atl_cidr_of(prefix);
    const struct atl_cidr own = atl_cidr_of(address);
    return atl_cidr_contains(&network, &own)
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, setting, "%s lies outside %s", address, prefix);
}

static enum atl_code check_fabric(const struct sdn_config *config, const Atoll__Sdn__V1__Fabric *section,
                                  struct atl_arena *arena, struct atl_error *err)
{
    const bool is_member = sdn_fabric_is_member(section);
    if (is_member != (strstr(section->type, "_node") != NULL))
        return atl_fail(err, ATL_E_INVALID, "id",
                        "'%s' is not an id for the type %s; a fabric has an id such as 'core', and its node "
                        "one such as 'core_node1'",
                        section->id, section->type);
    const char *area = section->settings->area;
    if (area != NULL && strchr(area, '.') != NULL && atl_cidr_of(area).text[0] == '\0')
        return atl_fail(err, ATL_E_INVALID, "area", "expected a number, or an address such as 0.0.0.1");
    if (!is_member && section->settings->ip_prefix == NULL && section->settings->ip6_prefix == NULL)
        return atl_fail(err, ATL_E_INVALID, "ip_prefix", "a fabric needs ip_prefix or ip6_prefix");
    if (section->settings->all_nodes && section->settings->ip_prefix != NULL &&
        section->settings->ip6_prefix != NULL)
        return atl_fail(err, ATL_E_INVALID, "ip6_prefix",
                        "with all_nodes, give either ip_prefix or ip6_prefix");
    if (!is_member)
        return ATL_OK;
    const Atoll__Sdn__V1__Fabric *fabric =
        sdn_config_fabric(config, atl_arena_strndup(arena, section->id, strcspn(section->id, "_")));
    if (strcmp(sdn_fabric_protocol(fabric), sdn_fabric_protocol(section)) != 0)
        return atl_fail(err, ATL_E_INVALID, "protocol", "fabric '%s' uses %s", fabric->id,
                        sdn_fabric_protocol(fabric));
    if (sdn_fabric_is_wireguard(fabric))
        ATL_TRY(sdn_wireguard_check_member(fabric, section->member, arena, err));
    if (fabric->settings->all_nodes)
        return ATL_OK;
    ATL_TRY(check_member_address("ip", section->member->ip, fabric->settings->ip_prefix, err));
    return check_member_address("ip6", section->member->ip6, fabric->settings->ip6_prefix, err);
}

static enum atl_code check_prefix_list(const Atoll__Sdn__V1__PrefixList *list, struct atl_error *err)
{
    if (atl_text_begins(list->id, "atoll_"))
        return atl_fail(err, ATL_E_INVALID, "id", "names that begin with atoll_ are reserved");
    uint32_t last = 0;
    for (size_t i = 0; i < list->settings->n_entries; i++) {
        const Atoll__Sdn__V1__PrefixRule *rule = list->settings->entries[i];
        const struct atl_cidr prefix = atl_cidr_of(rule->prefix);
        const uint32_t longest = prefix.family == ATL_IPV4 ? 32 : 128;
        const uint32_t from = rule->has_ge ? rule->ge : prefix.prefix;
        const uint32_t to = rule->has_le ? rule->le : longest;
        if (from < prefix.prefix || from > to || to > longest)
            return atl_fail(err, ATL_E_INVALID, "entries", "%s needs %u <= ge <= le <= %" PRIu32,
                            rule->prefix, prefix.prefix, longest);
        if (rule->seq <= last)
            return atl_fail(err, ATL_E_INVALID, "entries",
                            "%s needs a seq that is greater than that of the entry before it", rule->prefix);
        last = rule->seq;
    }
    return ATL_OK;
}

static enum atl_code check_route_word(bool is_match, const char *key, const char *value,
                                      struct atl_error *err)
{
    const char *expected = sdn_route_value_fault(sdn_route_word(is_match, key), value);
    return expected == NULL
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, is_match ? "match" : "set", "%s takes %s", key, expected);
}

static enum atl_code check_route_rule(const Atoll__Sdn__V1__RouteRule *rule, struct atl_error *err)
{
    const Atoll__Sdn__V1__RouteRuleSettings *settings = rule->settings;
    const Atoll__Sdn__V1__RouteExit *next = settings->exit_action;
    uint64_t order = 0;
    if (atl_text_begins(rule->id, "atoll_"))
        return atl_fail(err, ATL_E_INVALID, "route-map-id", "names that begin with atoll_ are reserved");
    if (!atl_uint_from_text(strrchr(rule->id, '_') + 1, &order) || order == 0 || order > ORDER_MAX)
        return atl_fail(err, ATL_E_INVALID, "order", "FRR numbers the entries from 1 to %d", ORDER_MAX);
    if (next != NULL && (next->has_value ? next->value <= order : strcmp(next->key, "on-match-goto") == 0))
        return atl_fail(err, ATL_E_INVALID, "exit-action", "%s needs the order of a later entry", next->key);
    for (size_t i = 0; i < settings->n_match; i++)
        ATL_TRY(check_route_word(true, settings->match[i]->key, settings->match[i]->value, err));
    for (size_t i = 0; i < settings->n_set; i++)
        ATL_TRY(check_route_word(false, settings->set[i]->key, settings->set[i]->value, err));
    return ATL_OK;
}

static enum atl_code check_meaning(const struct sdn_config *config, enum sdn_config_file file,
                                   const void *message, struct atl_arena *arena, struct atl_error *err)
{
    switch (file) {
    case SDN_ZONES:
        return check_zone(config, message, arena, err);
    case SDN_VNETS:
        return check_vnet(config, message, err);
    case SDN_SUBNETS:
        return check_subnet(config, message, arena, err);
    case SDN_CONTROLLERS:
        return check_controller(message, arena, err);
    case SDN_FABRICS:
        return check_fabric(config, message, arena, err);
    case SDN_PREFIX_LISTS:
        return check_prefix_list(message, err);
    case SDN_ROUTE_RULES:
    case SDN_CONFIG_FILES:
        break;
    }
    return check_route_rule(message, err);
}

static enum atl_code check_section(const struct sdn_config *config, enum sdn_config_file file,
                                   const struct atl_section *section, struct atl_arena *arena,
                                   struct atl_error *err)
{
    struct atl_errors errors; /* large, so only its counters are cleared */
    errors.count = errors.dropped = 0;
    enum atl_code code = atl_validate(sdn_file_kinds[file].table, section->message, &errors);
    if (code != ATL_OK)
        return atl_fail_as(err, code, errors.items[0].field, errors.items[0].text, errors.items[0].coding);
    ATL_TRY(check_settings(file, section->message, arena, err));
    for (const struct sdn_reference *to = sdn_section_references(file, section, arena); to->name != NULL;
         to++)
        if (!sdn_reference_holds(config, to))
            return atl_fail(
                err, ATL_E_INVALID, to->setting, ATL_CODED("object-absent", "%s '%s' does not exist"),
                to->file == SDN_ROUTE_RULES ? "route map" : sdn_file_kinds[to->file].noun, to->name);
    return check_meaning(config, file, section->message, arena, err);
}

enum atl_code sdn_section_check(const struct sdn_config *config, enum sdn_config_file file,
                                const struct atl_section *section, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return check_section(config, file, section, &arena, err);
}

static enum atl_code name_section(enum atl_code code, const struct sdn_clash *fault, bool names_lines,
                                  struct atl_error *err)
{
    const struct atl_collection *kind = &sdn_file_kinds[fault->file];
    const char *setting = fault->setting != NULL && fault->setting[0] != '\0' ? fault->setting : "id";
    if (!names_lines)
        return atl_fail(err, code, setting, "%s '%s': %s", kind->noun, fault->section->name, fault->text);
    return atl_fail(err, ATL_E_STATE, NULL, "sdn/%s:%" PRIu32 ": '%s' of %s '%s': %s",
                    atl_path_name(kind->path), fault->section->line, setting, kind->noun,
                    fault->section->name, fault->text);
}

enum atl_code sdn_config_check(const struct sdn_config *config, bool names_lines, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_error cause = {0};
    struct sdn_clash fault = {.setting = cause.field, .text = cause.text};
    if (config->fault != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "%s", config->fault);
    for (fault.file = 0; fault.file < SDN_CONFIG_FILES; fault.file++) {
        for (size_t i = 0; i < config->files[fault.file].count; i++) {
            fault.section = &config->files[fault.file].items[i];
            if (check_section(config, fault.file, fault.section, &arena, &cause) != ATL_OK)
                return name_section(cause.code, &fault, names_lines, err);
            atl_arena_reset(&arena);
        }
    }
    return sdn_config_find_clash(config, &arena, &fault)
               ? name_section(ATL_E_INVALID, &fault, names_lines, err)
               : ATL_OK;
}
