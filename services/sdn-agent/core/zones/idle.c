/* Finds the valid settings that have no effect, because another setting is missing. */
#include <string.h>

#include "core/addresses/subnet.h"
#include "core/zones/check.h"
#include "pure/access/acl.h"

struct findings {
    const struct sdn_config *config;
    enum sdn_config_file file;
    const struct atl_section *section;
    struct atl_arena *arena;
    struct atl_list texts;
};

static void note_if(struct findings *findings, bool is_idle, const char *setting, const char *cause)
{
    if (!is_idle)
        return;
    atl_list_append(&findings->texts,
                    atl_arena_format(findings->arena, "%s '%s': %s has no effect, because %s",
                                     sdn_file_kinds[findings->file].noun, findings->section->name, setting,
                                     cause),
                    findings->arena);
}

/* DHCP, a DNS server or an outside IPAM gets the names of the guests. */
static bool uses_names(const Atoll__Sdn__V1__ZoneSettings *settings)
{
    return settings->dhcp != NULL || settings->dns != NULL || settings->reversedns != NULL ||
           (settings->ipam != NULL && strcmp(settings->ipam, SDN_BUILT_IN_IPAM) != 0);
}

static void find_in_evpn_zone(struct findings *findings, const Atoll__Sdn__V1__Zone *zone)
{
    static const char no_vrf[] = "the zone has neither a gateway nor an exit node";
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    const bool routes = sdn_zone_has_vrf(findings->config, zone);
    note_if(findings, settings->advertise_subnets && !routes, "advertise-subnets", no_vrf);
    note_if(findings, settings->rt_import != NULL && !routes, "rt-import", no_vrf);
    note_if(findings, settings->exitnodes_local_routing && settings->exitnodes == NULL,
            "exitnodes-local-routing", "the zone has no exit node");
    note_if(findings, settings->bridge_disable_mac_learning, "bridge-disable-mac-learning",
            "an EVPN zone never learns from its tunnels");
}

static void find_in_zone(struct findings *findings, const Atoll__Sdn__V1__Zone *zone)
{
    const Atoll__Sdn__V1__ZoneSettings *settings = zone->settings;
    note_if(findings, settings->mac != NULL && !sdn_zone_holds_gateways(zone), "mac", "local-gateway is off");
    note_if(findings, settings->dnszone != NULL && !uses_names(settings), "dnszone",
            "the zone has neither dhcp, dns nor an outside IPAM");
    note_if(findings, settings->dns != NULL && settings->dnszone == NULL, "dns", "dnszone is missing");
    note_if(findings, settings->reversedns != NULL && settings->dnszone == NULL, "reversedns",
            "dnszone is missing");
    if (sdn_zone_is(zone, "evpn"))
        find_in_evpn_zone(findings, zone);
}

static const char *explain_missing_dhcp(const struct sdn_subnet *subnet)
{
    if (subnet->zone->settings->dhcp == NULL)
        return "the zone has no dhcp";
    return subnet->settings->gateway == NULL ? "DHCP needs a gateway"
                                             : "DHCP cannot serve a subnet of this size";
}

static void find_in_subnet(struct findings *findings, const Atoll__Sdn__V1__Subnet *section)
{
    const Atoll__Sdn__V1__SubnetSettings *settings = section->settings;
    const Atoll__Sdn__V1__Zone *zone =
        sdn_config_zone(findings->config, sdn_config_vnet(findings->config, section->vnet)->zone);
    struct sdn_subnet subnet = {.zone = zone, .settings = settings};
    if (zone == NULL || !sdn_subnet_network(section->id, &subnet.network))
        return;
    note_if(findings, settings->snat && !sdn_zone_holds_gateways(zone), "snat",
            "the nodes do not have the gateway");
    note_if(findings, settings->snat && sdn_zone_is(zone, "evpn") && zone->settings->exitnodes == NULL,
            "snat", "the zone has no exit node");
    note_if(findings,
            settings->dnszoneprefix != NULL &&
                (zone->settings->dnszone == NULL || !uses_names(zone->settings)),
            "dnszoneprefix", "the zone gives its guests no domain");

    const bool has_dhcp = sdn_subnet_has_dhcp(&subnet);
    const bool has_server = settings->dhcp_dns_server != NULL;
    note_if(findings, settings->n_dhcp_range > 0 && !has_dhcp, "dhcp-range", explain_missing_dhcp(&subnet));
    note_if(findings, has_server && !has_dhcp, "dhcp-dns-server", explain_missing_dhcp(&subnet));
    note_if(findings,
            has_server && has_dhcp && atl_cidr_of(settings->dhcp_dns_server).family != subnet.network.family,
            "dhcp-dns-server", "it has another version of IP than the subnet");
}

/* The sessions of BGP start from the loopback interface, unless a fabric gives them an address. */
static bool has_sessions_without_fabric(const struct sdn_config *config)
{
    for (size_t i = 0; i < config->files[SDN_CONTROLLERS].count; i++) {
        const Atoll__Sdn__V1__Controller *controller = sdn_config_at(config, SDN_CONTROLLERS, i);
        if (controller->settings->has_asn && controller->settings->fabric == NULL)
            return true;
    }
    return false;
}

static void find_in_controller(struct findings *findings, const Atoll__Sdn__V1__Controller *controller)
{
    note_if(findings,
            controller->settings->loopback != NULL && !has_sessions_without_fabric(findings->config),
            "loopback", "no BGP session starts from it");
}

static void find_in_fabric(struct findings *findings, const Atoll__Sdn__V1__Fabric *fabric)
{
    bool has_multiplier = false;
    for (size_t i = 0; i < fabric->member->n_interfaces; i++)
        has_multiplier |= fabric->member->interfaces[i]->has_hello_multiplier;
    note_if(findings, has_multiplier && strcmp(sdn_fabric_protocol(fabric), "ospf") == 0, "hello_multiplier",
            "only OpenFabric uses it");
    bool has_port = false;
    for (size_t i = 0; i < fabric->member->n_interfaces; i++)
        has_port |= fabric->member->interfaces[i]->has_listen_port;
    note_if(findings, has_port && !sdn_fabric_is_wireguard(fabric), "listen_port", "only WireGuard uses it");
}

const char *const *sdn_section_idle_settings(const struct sdn_config *config, enum sdn_config_file file,
                                             const struct atl_section *section, struct atl_arena *arena)
{
    struct findings findings = {.config = config, .file = file, .section = section, .arena = arena};
    const void *message = section->message;
    if (file == SDN_ZONES)
        find_in_zone(&findings, message);
    if (file == SDN_SUBNETS)
        find_in_subnet(&findings, message);
    if (file == SDN_CONTROLLERS)
        find_in_controller(&findings, message);
    if (file == SDN_FABRICS)
        find_in_fabric(&findings, message);
    atl_list_append(&findings.texts, NULL, arena);
    return findings.texts.items;
}
