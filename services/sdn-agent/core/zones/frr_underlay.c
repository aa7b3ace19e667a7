/* Writes the part of FRR's configuration that connects the nodes: fabrics and IS-IS. */
#include <string.h>

#include "core/zones/frr_writer.h"

/* This node in a fabric. */
struct place {
    const Atoll__Sdn__V1__Fabric *fabric;
    const Atoll__Sdn__V1__MemberSettings *member;
    unsigned int order; /* from 1, among the node's fabrics of this protocol */
};

/* The entry after the last one has no fabric. */
static const struct place *find_places(const struct sdn_frr_writer *writer, const char *protocol)
{
    const size_t most = writer->config.files[SDN_FABRICS].count;
    struct place *places = atl_arena_array(writer->arena, struct place, most + 1);
    unsigned int count = 0;
    for (size_t i = 0; i < most; i++) {
        const Atoll__Sdn__V1__Fabric *fabric = sdn_config_at(&writer->config, SDN_FABRICS, i);
        const Atoll__Sdn__V1__Fabric *own =
            sdn_config_member(&writer->config, fabric->id, writer->routing->node);
        if (own == NULL || strcmp(sdn_fabric_protocol(fabric), protocol) != 0)
            continue;
        places[count] = (struct place){.fabric = fabric, .member = own->member, .order = count + 1};
        count++;
    }
    return places;
}

/* The routes of a fabric get the node's address in that fabric as their source. */
static void write_source(struct sdn_frr_writer *writer, const struct place *place, enum atl_ip_family family)
{
    const Atoll__Sdn__V1__FabricSettings *settings = place->fabric->settings;
    const char *protocol = sdn_fabric_protocol(place->fabric);
    const char *ip = family == ATL_IPV4 ? "ip" : "ipv6";
    const struct atl_cidr given =
        atl_cidr_of(family == ATL_IPV4 ? settings->ip_prefix : settings->ip6_prefix);
    if (given.text[0] == '\0')
        return;
    const struct atl_cidr prefix = atl_cidr_first(&given, 0);
    const char *list = settings->route_filter;
    if (list == NULL) {
        list = atl_arena_format(writer->arena, "atoll_fabric_%s", place->fabric->id);
        sdn_frr_line(writer, "%s prefix-list %s seq 1 permit %s le %d", ip, list,
                     atl_cidr_to_text(&prefix, writer->arena), family == ATL_IPV4 ? 32 : 128);
    }
    sdn_frr_line(writer, "route-map atoll_%s_%s permit %u", protocol, ip, place->order);
    sdn_frr_line(writer, " match %s address prefix-list %s", ip, list);
    sdn_frr_line(writer, " set src %s\nexit",
                 atl_cidr_of(family == ATL_IPV4 ? place->member->ip : place->member->ip6).text);
    sdn_frr_line(writer, "%s protocol %s route-map atoll_%s_%s", ip, protocol, protocol, ip);
}

/* The system id has the digits of the IPv4 address, or the last six bytes of the IPv6 address. */
static const char *network_title(const Atoll__Sdn__V1__MemberSettings *member, struct atl_arena *arena)
{
    const struct atl_cidr address = atl_cidr_of(member->ip ?: member->ip6);
    const uint8_t *bytes = member->ip != NULL ? atl_cidr_bytes(&address) : address.ip.bytes;
    const char *id = member->ip != NULL
                         ? atl_arena_format(arena, "%03u%03u%03u%03u", bytes[0], bytes[1], bytes[2], bytes[3])
                         : atl_arena_format(arena, "%02x%02x%02x%02x%02x%02x", bytes[10], bytes[11],
                                            bytes[12], bytes[13], bytes[14], bytes[15]);
    return atl_arena_format(arena, "49.0001.%.4s.%.4s.%.4s.00", id, id + 4, id + 8);
}

static void begin_openfabric_link(struct sdn_frr_writer *writer, const struct place *place, const char *name)
{
    sdn_frr_line(writer, "interface %s", name);
    if (place->member->ip != NULL)
        sdn_frr_line(writer, " ip router openfabric %s", place->fabric->id);
    if (place->member->ip6 != NULL)
        sdn_frr_line(writer, " ipv6 router openfabric %s", place->fabric->id);
}

static void write_openfabric(struct sdn_frr_writer *writer, const struct place *place, const char *title)
{
    const Atoll__Sdn__V1__FabricSettings *settings = place->fabric->settings;
    sdn_frr_line(writer, "router openfabric %s\n net %s\n lsp-gen-interval 1\nexit", place->fabric->id,
                 title);
    begin_openfabric_link(writer, place, atl_arena_format(writer->arena, "dummy_%s", place->fabric->id));
    sdn_frr_line(writer, " openfabric passive\nexit");
    for (size_t i = 0; i < place->member->n_interfaces; i++) {
        const Atoll__Sdn__V1__FabricInterface *interface = place->member->interfaces[i];
        begin_openfabric_link(writer, place, interface->name);
        if (settings->has_csnp_interval)
            sdn_frr_line(writer, " openfabric csnp-interval %" PRIu32, settings->csnp_interval);
        if (settings->has_hello_interval)
            sdn_frr_line(writer, " openfabric hello-interval %" PRIu32, settings->hello_interval);
        if (interface->has_hello_multiplier)
            sdn_frr_line(writer, " openfabric hello-multiplier %" PRIu32, interface->hello_multiplier);
        sdn_frr_line(writer, "exit");
    }
    write_source(writer, place, ATL_IPV4);
    write_source(writer, place, ATL_IPV6);
}

static void write_ospf_links(struct sdn_frr_writer *writer, const struct place *place)
{
    const char *area = place->fabric->settings->area;
    sdn_frr_line(writer, "interface dummy_%s\n ip ospf area %s\n ip ospf passive\nexit", place->fabric->id,
                 area);
    for (size_t i = 0; i < place->member->n_interfaces; i++) {
        const Atoll__Sdn__V1__FabricInterface *interface = place->member->interfaces[i];
        sdn_frr_line(writer, "interface %s\n ip ospf area %s", interface->name, area);
        sdn_frr_line(writer, " ip ospf bfd\n ip ospf bfd profile " SDN_BFD_PROFILE);
        sdn_frr_line(writer, "%sexit", interface->ip == NULL ? " ip ospf network point-to-point\n" : "");
    }
    write_source(writer, place, ATL_IPV4);
}

static void write_ospf(struct sdn_frr_writer *writer, const struct place *places)
{
    sdn_frr_line(writer, "router ospf\n ospf router-id %s", places[0].member->ip);
    sdn_frr_line(writer, " timers throttle lsa all 100\n timers lsa min-arrival 50");
    for (const struct place *place = places; place->fabric != NULL; place++) {
        for (size_t i = 0; i < place->fabric->settings->n_redistribute; i++) {
            const Atoll__Sdn__V1__Redistribution *routes = place->fabric->settings->redistribute[i];
            sdn_frr_line(writer, " redistribute %s%s%s", routes->source,
                         routes->route_map != NULL ? " route-map " : "", routes->route_map ?: "");
        }
    }
    sdn_frr_line(writer, "exit");
    for (const struct place *place = places; place->fabric != NULL; place++)
        write_ospf_links(writer, place);
}

static void write_isis(struct sdn_frr_writer *writer, const Atoll__Sdn__V1__ControllerSettings *settings)
{
    const char *domain = settings->isis_domain;
    sdn_frr_line(writer, "router isis %s\n net %s\n lsp-gen-interval 1", domain, settings->isis_net);
    sdn_frr_line(writer, " redistribute ipv4 connected level-1\n redistribute ipv6 connected level-1\nexit");
    for (const char *const *name = sdn_list_split(settings->isis_ifaces, writer->arena); *name != NULL;
         name++)
        sdn_frr_line(writer,
                     "interface %s\n ip router isis %s\n isis bfd\n isis bfd profile " SDN_BFD_PROFILE
                     "\nexit",
                     *name, domain);
}

bool sdn_frr_write_underlay(struct sdn_frr_writer *writer)
{
    const struct place *openfabric = find_places(writer, "openfabric");
    const struct place *ospf = find_places(writer, "ospf");
    bool has_bfd = ospf->fabric != NULL;
    for (const struct place *place = openfabric; place->fabric != NULL; place++)
        write_openfabric(writer, place, network_title(openfabric->member, writer->arena));
    if (ospf->fabric != NULL)
        write_ospf(writer, ospf);
    for (size_t i = 0; i < writer->config.files[SDN_CONTROLLERS].count; i++) {
        const Atoll__Sdn__V1__Controller *controller = sdn_config_at(&writer->config, SDN_CONTROLLERS, i);
        if (strcmp(controller->type, "isis") != 0 ||
            strcmp(controller->settings->node, writer->routing->node) != 0)
            continue;
        write_isis(writer, controller->settings);
        has_bfd = true;
    }
    return has_bfd;
}
