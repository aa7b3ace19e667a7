/* Writes the BGP part of FRR's configuration: the sessions, and the VRFs of the EVPN zones. */
#include <string.h>

#include "core/zones/frr_writer.h"
#include "pure/access/acl.h"
#include "pure/base/fnv.h"

struct router {
    struct sdn_frr_writer *writer;
    const char *node;
    const Atoll__Sdn__V1__ControllerSettings *bgp; /* the node's BGP controller, or NULL */
    const char *id;
    uint32_t asn;
    const Atoll__Sdn__V1__Zone **zones; /* those with a VRF on this node, followed by NULL */
};

static const Atoll__Sdn__V1__Controller *controller_of(const struct router *router, size_t i)
{
    return sdn_config_controller(&router->writer->config, router->writer->routing->sessions[i]->controller);
}

static bool is_evpn(const Atoll__Sdn__V1__Controller *controller)
{
    return strcmp(controller->type, "evpn") == 0;
}

static const char *group_of(const Atoll__Sdn__V1__Controller *controller)
{
    if (!is_evpn(controller))
        return "BGP";
    return controller->settings->peer_group_name ?: "VTEP";
}

static bool is_external(const struct router *router, const Atoll__Sdn__V1__Controller *controller)
{
    const char *mode = controller->settings->bgp_mode;
    if (mode != NULL && strcmp(mode, "auto") != 0)
        return strcmp(mode, "external") == 0;
    return router->bgp != NULL && router->bgp->ebgp;
}

/* Sessions to other systems use the number of the node's BGP controller. */
static uint32_t local_asn(const struct router *router, const Atoll__Sdn__V1__Controller *controller)
{
    return router->bgp != NULL && is_external(router, controller) ? router->bgp->asn
                                                                  : controller->settings->asn;
}

/* FRR 8 accepts a second local number only for external sessions, so the internal ones get the first. */
static uint32_t choose_asn(const struct router *router)
{
    for (size_t i = 0; i < router->writer->routing->n_sessions; i++)
        if (!is_external(router, controller_of(router, i)))
            return controller_of(router, i)->settings->asn;
    return local_asn(router, controller_of(router, 0));
}

/* A router id has the form of an IPv4 address. */
static struct router make_router(struct sdn_frr_writer *writer)
{
    const Atoll__Sdn__V1__Routing *routing = writer->routing;
    const struct atl_objects *zones = &writer->config.files[SDN_ZONES];
    struct router router = {.writer = writer, .node = routing->node};
    for (size_t i = 0; i < routing->n_sessions; i++) {
        const Atoll__Sdn__V1__Controller *controller = controller_of(&router, i);
        const char *local = routing->sessions[i]->local;
        if (!is_evpn(controller))
            router.bgp = controller->settings;
        if (local != NULL && strchr(local, ':') == NULL && (router.id == NULL || is_evpn(controller)))
            router.id = local;
    }
    router.asn = choose_asn(&router);
    const uint32_t hash = atl_fnv32_text(ATL_FNV32_INIT, routing->node);
    if (router.id == NULL)
        router.id = atl_arena_format(writer->arena, "10.%u.%u.%u", (hash >> 16) & 0xff, (hash >> 8) & 0xff,
                                     hash & 0xff);
    router.zones = atl_arena_array(writer->arena, const Atoll__Sdn__V1__Zone *, zones->count + 1);
    for (size_t i = 0, count = 0; i < zones->count; i++) {
        const Atoll__Sdn__V1__Zone *zone = sdn_config_at(&writer->config, SDN_ZONES, i);
        if (sdn_zone_has_node(zone, router.node) && sdn_zone_has_vrf(&writer->config, zone))
            router.zones[count++] = zone;
    }
    return router;
}

/* Writes a static route for each subnet of the zone that `except`, which may be NULL, does not have too. */
static void write_routes(const struct router *router, const Atoll__Sdn__V1__Zone *zone,
                         const Atoll__Sdn__V1__Zone *except, const char *target)
{
    struct sdn_frr_writer *writer = router->writer;
    const struct sdn_range subnets = sdn_config_subnets(&writer->config, zone->id);
    for (size_t i = 0; i < subnets.count; i++) {
        struct atl_cidr network;
        if (!sdn_subnet_network(subnets.items[i]->name, &network) ||
            (except == NULL && network.family != ATL_IPV4))
            continue;
        if (except == NULL || sdn_config_find(&writer->config, SDN_SUBNETS,
                                              sdn_subnet_id(except->id, &network, writer->arena)) == NULL)
            sdn_frr_line(writer, "%s%s route %s %s", except != NULL ? " " : "",
                         network.family == ATL_IPV4 ? "ip" : "ipv6",
                         atl_cidr_to_text(&network, writer->arena), target);
    }
}

static void write_vrfs(const struct router *router)
{
    struct sdn_frr_writer *writer = router->writer;
    unsigned int exit_links = 0;
    for (const Atoll__Sdn__V1__Zone **zone = router->zones; *zone != NULL; zone++) {
        const bool is_exit = sdn_zone_exits_at(*zone, router->node);
        sdn_frr_line(writer, "vrf vrf_%s\n vni %" PRIu32, (*zone)->id, (*zone)->settings->vrf_vxlan);
        /* An exit node would route from one zone into the other through its main table. */
        for (const Atoll__Sdn__V1__Zone **other = router->zones; *other != NULL && is_exit; other++)
            if (other != zone && sdn_zone_exits_at(*other, router->node))
                write_routes(router, *other, *zone, "blackhole");
        sdn_frr_line(writer, "exit-vrf");
        if (is_exit && (*zone)->settings->exitnodes_local_routing)
            write_routes(
                router, *zone, NULL,
                atl_arena_format(writer->arena, "10.255.255.%u xvrf_%s", 4 * exit_links++ + 2, (*zone)->id));
    }
}

static void write_group(const struct router *router, size_t at)
{
    struct sdn_frr_writer *writer = router->writer;
    const Atoll__Sdn__V1__Sessions *sessions = writer->routing->sessions[at];
    const Atoll__Sdn__V1__Controller *controller = controller_of(router, at);
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    const char *group = group_of(controller);
    const bool has_loopback =
        settings->fabric != NULL || (router->bgp != NULL && router->bgp->loopback != NULL);
    sdn_frr_line(writer, " neighbor %s peer-group", group);
    if (is_external(router, controller))
        sdn_frr_line(writer, " neighbor %s remote-as external", group);
    else
        sdn_frr_line(writer, " neighbor %s remote-as %" PRIu32, group, settings->asn);
    if (local_asn(router, controller) != router->asn)
        sdn_frr_line(writer, " neighbor %s local-as %" PRIu32 " no-prepend replace-as", group,
                     local_asn(router, controller));
    /* A session between loopback addresses must outlast the time that the fabric needs to find another way.
     */
    sdn_frr_line(writer, " neighbor %s bfd\n neighbor %s bfd profile " SDN_BFD_PROFILE "%s", group, group,
                 is_evpn(controller) && has_loopback ? "_far" : "");
    if (settings->has_ebgp_multihop ||
        (is_evpn(controller) && has_loopback && is_external(router, controller)))
        sdn_frr_line(writer, " neighbor %s ebgp-multihop %" PRIu32, group,
                     settings->has_ebgp_multihop ? settings->ebgp_multihop : 10);
    if (is_evpn(controller) && sessions->local != NULL)
        sdn_frr_line(writer, " neighbor %s update-source %s", group, sessions->local);
    for (size_t i = 0; i < sessions->n_peer; i++)
        sdn_frr_line(writer, " neighbor %s peer-group %s", sessions->peer[i], group);
}

static void write_underlay_family(const struct router *router, size_t at, enum atl_ip_family family)
{
    struct sdn_frr_writer *writer = router->writer;
    const Atoll__Sdn__V1__Sessions *sessions = writer->routing->sessions[at];
    const struct atl_cidr local = atl_cidr_of(sessions->local);
    bool has_peer = false;
    for (size_t i = 0; i < sessions->n_peer; i++)
        has_peer = has_peer || atl_cidr_of(sessions->peer[i]).family == family;
    if (router->bgp->loopback != NULL && sessions->local != NULL && local.family == family)
        sdn_frr_line(writer, "  network %s", atl_cidr_to_text(&local, writer->arena));
    if (!has_peer)
        return;
    sdn_frr_line(writer, "  neighbor BGP activate\n  neighbor BGP soft-reconfiguration inbound");
    if (router->bgp->route_map_in != NULL)
        sdn_frr_line(writer, "  neighbor BGP route-map %s in", router->bgp->route_map_in);
    if (router->bgp->route_map_out != NULL)
        sdn_frr_line(writer, "  neighbor BGP route-map %s out", router->bgp->route_map_out);
}

static void write_unicast_family(const struct router *router, enum atl_ip_family family)
{
    struct sdn_frr_writer *writer = router->writer;
    const size_t start = writer->out.length;
    sdn_frr_line(writer, " address-family %s unicast", family == ATL_IPV4 ? "ipv4" : "ipv6");
    const size_t empty = writer->out.length;
    for (size_t i = 0; i < writer->routing->n_sessions; i++)
        if (!is_evpn(controller_of(router, i)))
            write_underlay_family(router, i, family);
    for (const Atoll__Sdn__V1__Zone **zone = router->zones; *zone != NULL; zone++)
        if (sdn_zone_exits_at(*zone, router->node) &&
            (family == ATL_IPV6 || !(*zone)->settings->exitnodes_local_routing))
            sdn_frr_line(writer, "  import vrf vrf_%s", (*zone)->id);
    if (writer->out.length == empty)
        writer->out.length = start;
    else
        sdn_frr_line(writer, " exit-address-family");
}

static void write_main_router(const struct router *router)
{
    struct sdn_frr_writer *writer = router->writer;
    bool has_evpn = false;
    sdn_frr_line(writer, "router bgp %" PRIu32 "\n bgp router-id %s", router->asn, router->id);
    sdn_frr_line(writer,
                 " no bgp hard-administrative-reset\n no bgp default ipv4-unicast\n coalesce-time 100\n"
                 " no bgp graceful-restart notification");
    if (router->bgp != NULL && router->bgp->bgp_multipath_as_path_relax)
        sdn_frr_line(writer, " bgp bestpath as-path multipath-relax");
    for (size_t i = 0; i < writer->routing->n_sessions; i++)
        write_group(router, i);
    write_unicast_family(router, ATL_IPV4);
    write_unicast_family(router, ATL_IPV6);
    for (size_t i = 0; i < writer->routing->n_sessions; i++) {
        const char *group = group_of(controller_of(router, i));
        if (!is_evpn(controller_of(router, i)))
            continue;
        if (!has_evpn)
            sdn_frr_line(writer, " address-family l2vpn evpn");
        has_evpn = true;
        sdn_frr_line(writer, "  neighbor %s activate", group);
        sdn_frr_line(writer, "  neighbor %s route-map atoll_%s_in in", group, group);
        sdn_frr_line(writer, "  neighbor %s route-map atoll_%s_out out", group, group);
    }
    sdn_frr_line(writer, "%s", has_evpn ? "  advertise-all-vni\n exit-address-family\nexit" : "exit");
}

/*
 * Any configured target replaces the automatic one, which matches the VNI in every autonomous system. FRR 8
 * cannot name that one, so this lists the number of each controller. A target has the low half of it.
 */
static void write_own_targets(struct sdn_frr_writer *writer, const Atoll__Sdn__V1__Zone *zone)
{
    struct atl_list targets = {0};
    for (size_t i = 0; i < writer->config.files[SDN_CONTROLLERS].count; i++) {
        const Atoll__Sdn__V1__Controller *controller = sdn_config_at(&writer->config, SDN_CONTROLLERS, i);
        const char *target = atl_arena_format(writer->arena, "%" PRIu32 ":%" PRIu32,
                                              controller->settings->asn & 0xffff, zone->settings->vrf_vxlan);
        if (controller->settings->has_asn && !sdn_list_has(zone->settings->rt_import, target) &&
            !atl_list_has(&targets, target))
            atl_list_add(&targets, target, writer->arena);
    }
    for (size_t i = 0; i < targets.count; i++)
        sdn_frr_line(writer, "  route-target import %s", targets.items[i]);
}

static void write_zone_router(const struct router *router, const Atoll__Sdn__V1__Zone *zone)
{
    struct sdn_frr_writer *writer = router->writer;
    const bool is_exit = sdn_zone_exits_at(zone, router->node);
    const char *const *targets = sdn_list_split(zone->settings->rt_import, writer->arena);
    sdn_frr_line(writer, "router bgp %" PRIu32 " vrf vrf_%s\n bgp router-id %s", router->asn, zone->id,
                 router->id);
    if (is_exit || zone->settings->advertise_subnets)
        sdn_frr_line(writer, " address-family ipv4 unicast\n  redistribute connected\n exit-address-family\n"
                             " address-family ipv6 unicast\n  redistribute connected\n exit-address-family");
    if (is_exit || zone->settings->advertise_subnets || targets[0] != NULL) {
        sdn_frr_line(writer, " address-family l2vpn evpn");
        if (zone->settings->advertise_subnets)
            sdn_frr_line(writer, "  advertise ipv4 unicast\n  advertise ipv6 unicast");
        if (is_exit)
            sdn_frr_line(writer, "  default-originate ipv4\n  default-originate ipv6");
        if (targets[0] != NULL)
            write_own_targets(writer, zone);
        for (; *targets != NULL; targets++)
            sdn_frr_line(writer, "  route-target import %s", *targets);
        sdn_frr_line(writer, " exit-address-family");
    }
    sdn_frr_line(writer, "exit");
}

/*
 * An exit node ignores the default routes of the other exit nodes. If another node is the primary one, it
 * accepts them, and announces its own with a worse metric.
 */
static void write_map(const struct router *router, const Atoll__Sdn__V1__Controller *controller, bool is_in)
{
    struct sdn_frr_writer *writer = router->writer;
    const char *name =
        atl_arena_format(writer->arena, "atoll_%s_%s", group_of(controller), is_in ? "in" : "out");
    const char *own = is_in ? controller->settings->route_map_in : controller->settings->route_map_out;
    const char *call = own != NULL ? atl_arena_format(writer->arena, " call %s\n", own) : "";
    const char *actions = is_in ? "" : atl_arena_format(writer->arena, " set metric 200\n%s", call);
    unsigned int order = 1;
    if (writer->routing->n_static_vni > 0)
        sdn_frr_line(writer, "route-map %s deny 1\n match extcommunity atoll_vxlan\nexit", name);
    for (const Atoll__Sdn__V1__Zone **zone = router->zones; *zone != NULL; zone++) {
        const char *primary = (*zone)->settings->exitnodes_primary;
        const bool is_standby = primary != NULL && strcmp(primary, router->node) != 0;
        for (int i = 0; i < 2 && sdn_zone_exits_at(*zone, router->node) && is_standby != is_in; i++) {
            sdn_frr_line(writer, "route-map %s %s %u", name, is_in ? "deny" : "permit", ++order);
            sdn_frr_line(writer, " match evpn vni %" PRIu32, (*zone)->settings->vrf_vxlan);
            sdn_frr_line(writer, " match %s address prefix-list atoll_default", i == 0 ? "ip" : "ipv6");
            sdn_frr_line(writer, "%sexit", actions);
        }
    }
    sdn_frr_line(writer, "route-map %s permit 65535\n%sexit", name, call);
}

/* FRR announces every VXLAN link of the node. Its filter for VNIs skips the routes for broadcasts. */
static void write_static_vnis(struct sdn_frr_writer *writer)
{
    for (size_t i = 0; i < writer->routing->n_static_vni; i++) {
        const uint32_t vni = writer->routing->static_vni[i];
        sdn_frr_line(writer,
                     "bgp extcommunity-list expanded atoll_vxlan seq %" PRIu32 " permit :%" PRIu32 "_", vni,
                     vni);
    }
}

bool sdn_frr_write_bgp(struct sdn_frr_writer *writer)
{
    if (writer->routing->n_sessions == 0)
        return false;
    const struct router router = make_router(writer);
    write_static_vnis(writer);
    sdn_frr_line(writer, "bgp route-map delay-timer 1\nip prefix-list atoll_default seq 1 permit 0.0.0.0/0\n"
                         "ipv6 prefix-list atoll_default seq 1 permit ::/0");
    for (size_t i = 0; i < writer->routing->n_sessions; i++) {
        if (!is_evpn(controller_of(&router, i)))
            continue;
        write_map(&router, controller_of(&router, i), true);
        write_map(&router, controller_of(&router, i), false);
    }
    write_vrfs(&router);
    write_main_router(&router);
    for (const Atoll__Sdn__V1__Zone **zone = router.zones; *zone != NULL; zone++)
        write_zone_router(&router, *zone);
    return true;
}
