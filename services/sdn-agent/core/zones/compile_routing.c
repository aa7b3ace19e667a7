/* Compiles the links of fabrics, and the input of FRR's configuration. */
#include <string.h>

#include "atoll/sdn/v1/root.msg.h"
#include "core/zones/compiler.h"
#include "pure/base/fnv.h"

static void add_if_given(struct sdn_compiler *compiler, const char *link, const char *address)
{
    if (address != NULL)
        sdn_compiler_add_address(compiler, link, atl_cidr_of(address));
}

static void note_routing_link(struct sdn_compiler *compiler, const char *name)
{
    const struct sdn_device *link = sdn_network_device(compiler->facts->kernel, name);
    const int index = link != NULL ? link->index : 0;
    compiler->wanted.routing_links = atl_fnv64(compiler->wanted.routing_links, &index, sizeof index);
}

static void compile_member(struct sdn_compiler *compiler, const char *fabric,
                           const Atoll__Sdn__V1__MemberSettings *member)
{
    const char *dummy = sdn_compiler_name(compiler, "dummy", fabric);
    compiler->purpose = (struct sdn_purpose){.fabric = fabric};
    (void)sdn_compiler_add(compiler,
                           (struct sdn_device){.name = dummy, .kind = SDN_KIND_DUMMY, .owner = SDN_OWN});
    note_routing_link(compiler, dummy);
    add_if_given(compiler, dummy, member->ip);
    add_if_given(compiler, dummy, member->ip6);
    for (size_t i = 0; i < member->n_interfaces; i++) {
        const Atoll__Sdn__V1__FabricInterface *interface = member->interfaces[i];
        const struct sdn_device *link = sdn_network_device(compiler->facts->kernel, interface->name);
        note_routing_link(compiler, interface->name);
        if (link == NULL) {
            sdn_compiler_report(compiler, true, "the node has no interface %s", interface->name);
            continue;
        }
        (void)sdn_compiler_add(compiler, (struct sdn_device){.name = interface->name});
        add_if_given(compiler, interface->name, interface->ip ?: member->ip);
        add_if_given(compiler, interface->name, interface->ip6);
    }
}

void sdn_compile_fabrics(struct sdn_compiler *compiler)
{
    for (size_t i = 0; i < compiler->config->files[SDN_FABRICS].count; i++) {
        const char *name = compiler->config->files[SDN_FABRICS].items[i].name;
        const Atoll__Sdn__V1__Fabric *member =
            sdn_config_member(compiler->config, name, compiler->facts->node);
        const Atoll__Sdn__V1__Fabric *fabric = sdn_config_at(compiler->config, SDN_FABRICS, i);
        if (sdn_fabric_is_wireguard(fabric) && !sdn_fabric_is_member(fabric))
            sdn_compile_wireguard(compiler, fabric);
        else if (member != NULL)
            compile_member(compiler, name, member->member);
    }
}

static bool runs_on(const Atoll__Sdn__V1__Controller *controller, const char *node)
{
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    if (settings->node != NULL)
        return strcmp(settings->node, node) == 0;
    return settings->nodes == NULL || sdn_list_has(settings->nodes, node);
}

static void add_sessions(struct sdn_compiler *compiler, const Atoll__Sdn__V1__Controller *controller)
{
    const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
    const struct sdn_tunnel tunnel = sdn_compile_tunnel(compiler, settings->peers, settings->fabric, true);
    if (tunnel.fault != NULL && strcmp(controller->type, "evpn") == 0)
        return; /* its zones report the fault */
    auto sessions = pb_sdn_sessions_new(compiler->arena);
    size_t capacity = 0;
    sessions->controller = controller->id;
    if (tunnel.local.text[0] != '\0')
        pb_sdn_sessions_copy_local(sessions, compiler->arena, tunnel.local.text);
    for (size_t i = 0; i < tunnel.peer_count; i++)
        pb_sdn_sessions_add_peer(sessions, compiler->arena, &capacity, tunnel.peers[i].text);
    pb_sdn_routing_add_sessions(compiler->wanted.routing, compiler->arena, NULL, sessions);
}

static bool is_of_evpn(const struct sdn_config *config, enum sdn_config_file file, const void *message)
{
    const Atoll__Sdn__V1__Vnet *vnet =
        file == SDN_SUBNETS ? sdn_config_vnet(config, ((const Atoll__Sdn__V1__Subnet *)message)->vnet)
                            : message;
    return sdn_zone_is(file == SDN_ZONES ? message : sdn_config_zone(config, vnet->zone), "evpn");
}

/* Returns an array of the messages of the file that FRR depends on. */
static void *select_messages(const struct sdn_compiler *compiler, enum sdn_config_file file,
                             size_t *ret_count)
{
    const struct atl_objects *sections = &compiler->config->files[file];
    ProtobufCMessage **messages = atl_arena_array(compiler->arena, ProtobufCMessage *, sections->count + 1);
    *ret_count = 0;
    for (size_t i = 0; i < sections->count; i++)
        if (file > SDN_SUBNETS || is_of_evpn(compiler->config, file, sections->items[i].message))
            messages[(*ret_count)++] = sections->items[i].message;
    return messages;
}

static void add_static_vnis(const struct sdn_compiler *compiler, Atoll__Sdn__V1__Routing *routing)
{
    const struct sdn_config *config = compiler->config;
    routing->static_vni = atl_arena_array(compiler->arena, uint32_t, config->files[SDN_VNETS].count + 1);
    for (size_t i = 0; i < config->files[SDN_VNETS].count; i++) {
        const Atoll__Sdn__V1__Vnet *vnet = sdn_config_at(config, SDN_VNETS, i);
        if (sdn_zone_is(sdn_config_zone(config, vnet->zone), "vxlan"))
            routing->static_vni[routing->n_static_vni++] = vnet->settings->tag;
    }
}

void sdn_compile_routing(struct sdn_compiler *compiler)
{
    const struct sdn_config *config = compiler->config;
    const char *node = compiler->facts->node;
    auto routing = pb_sdn_routing_new(compiler->arena);
    bool is_needed = false;
    pb_sdn_routing_set_node(routing, node);
    compiler->wanted.routing = routing;
    for (size_t i = 0; i < config->files[SDN_CONTROLLERS].count; i++) {
        const Atoll__Sdn__V1__Controller *controller = sdn_config_at(config, SDN_CONTROLLERS, i);
        is_needed = is_needed || runs_on(controller, node);
        if (runs_on(controller, node) && controller->settings->has_asn)
            add_sessions(compiler, controller);
        for (const char *const *name = sdn_list_split(controller->settings->isis_ifaces, compiler->arena);
             *name != NULL; name++)
            note_routing_link(compiler, *name);
    }
    for (size_t i = 0; i < config->files[SDN_FABRICS].count; i++) {
        const Atoll__Sdn__V1__Fabric *own =
            sdn_config_member(config, config->files[SDN_FABRICS].items[i].name, node);
        is_needed = is_needed || (own != NULL && !sdn_fabric_is_wireguard(own));
    }
    if (!is_needed)
        return;
    if (routing->n_sessions > 0)
        add_static_vnis(compiler, routing);
    routing->zone = select_messages(compiler, SDN_ZONES, &routing->n_zone);
    routing->vnet = select_messages(compiler, SDN_VNETS, &routing->n_vnet);
    routing->subnet = select_messages(compiler, SDN_SUBNETS, &routing->n_subnet);
    routing->controller = select_messages(compiler, SDN_CONTROLLERS, &routing->n_controller);
    routing->fabric = select_messages(compiler, SDN_FABRICS, &routing->n_fabric);
    routing->prefix_list = select_messages(compiler, SDN_PREFIX_LISTS, &routing->n_prefix_list);
    routing->route_rule = select_messages(compiler, SDN_ROUTE_RULES, &routing->n_route_rule);
}
