/* The made-up cluster of the compiler's tests; see zones_case.h. */
#include "zones_case.h"

#include <string.h>

#include "atoll/sdn/v1/config.msg.h"
#include "core/zones/check.h"
#include "core/zones/frr.h"
#include "core/zones/plan.h"
#include "pure/config/exemptions.h"

const char *zones_case_file(const char *text, const char *name, struct atl_arena *arena)
{
    const char *title = atl_arena_format(arena, "== %s\n", name);
    const char *start = strstr(text, title);
    if (start == NULL)
        return "";
    start += strlen(title);
    const char *end = strstr(start, "\n== ");
    return atl_arena_strndup(arena, start, end != NULL ? (size_t)(end + 1 - start) : strlen(start));
}

struct sdn_config zones_case_read(const char *text, struct atl_arena *arena)
{
    struct sdn_config config = {0};
    for (enum sdn_config_file file = 0; file < SDN_CONFIG_FILES; file++) {
        const char *bytes = zones_case_file(text, atl_path_name(sdn_file_kinds[file].path), arena);
        sdn_config_read(&config, file, bytes, strlen(bytes), arena);
    }
    return config;
}

/* The vnet "busy" is left from an earlier configuration, and a guest still uses it. */
static struct sdn_network make_kernel(struct atl_arena *arena)
{
    static struct sdn_vlan_range untagged = {.first = 1, .last = 1, .is_untagged = true};
    static const struct sdn_device devices[] = {
        {.name = "eth0"},
        {.name = "eth1", .master = "vmbr0"},
        {.name = "eth2", .master = "vmbr1"},
        {.name = "eth3"},
        {.name = "vmbr0", .kind = SDN_KIND_BRIDGE},
        {.name = "vmbr1",
         .kind = SDN_KIND_BRIDGE,
         .is_vlan_aware = true,
         .vlans = &untagged,
         .vlan_count = 1},
        {.name = "vmbr1.9", .kind = SDN_KIND_VLAN, .parent = "vmbr1", .id = 9},
        {.name = "ovs0", .kind = SDN_KIND_SWITCH},
        {.name = "busy", .kind = SDN_KIND_BRIDGE, .owner = SDN_OWN},
        {.name = "tap100i0", .master = "busy"},
        {.name = "tap101i0", .master = "vmbr0"}};
    struct sdn_network kernel = {0};
    for (size_t i = 0; i < ATL_COUNT(devices); i++) {
        struct sdn_device *device = sdn_network_add_device(&kernel, &devices[i], arena);
        device->index = (int)i + 2;
        device->mtu = 1500;
        device->is_up = true;
    }
    sdn_network_add_address(
        &kernel, &(const struct sdn_device_address){.link = "eth0", .address = atl_cidr_of("10.0.0.1/24")},
        arena);
    sdn_network_add_address(
        &kernel, &(const struct sdn_device_address){.link = "vmbr1.9", .address = atl_cidr_of("10.9.0.1/24")},
        arena);
    kernel.route_count = 2;
    kernel.routes = atl_arena_array(arena, struct sdn_route, kernel.route_count);
    kernel.routes[0].router = atl_cidr_of("192.0.2.1");
    kernel.routes[1].network = atl_cidr_of("172.30.0.0/16");
    sdn_network_index(&kernel, arena);
    return kernel;
}

/* In each WireGuard fabric, n1 and n2 have published a key. */
static void add_keys(const struct sdn_config *config, struct sdn_node_facts *facts, struct atl_arena *arena)
{
    auto published = pb_sdn_fabric_keys_new(arena);
    for (size_t i = 0; i < config->files[SDN_FABRICS].count; i++) {
        const Atoll__Sdn__V1__Fabric *fabric = sdn_config_at(config, SDN_FABRICS, i);
        const struct atl_cidr network = atl_cidr_of(fabric->settings->ip_prefix);
        for (uint8_t k = 1; k <= 2 && sdn_fabric_is_wireguard(fabric) && network.text[0] != '\0'; k++) {
            auto key = pb_sdn_fabric_key_new(arena);
            uint8_t *bytes = atl_arena_alloc(arena, SDN_KEY_BYTES);
            bytes[0] = k;
            key->fabric = fabric->id;
            key->node = atl_arena_format(arena, "n%u", k);
            pb_sdn_fabric_key_copy_address(key, arena, atl_cidr_first(&network, k).text);
            pb_sdn_fabric_key_set_public_key(key, bytes, SDN_KEY_BYTES);
            pb_sdn_fabric_key_set_private_key(key, bytes, SDN_KEY_BYTES);
            pb_sdn_fabric_keys_add_key(published, arena, NULL, key);
        }
    }
    facts->published = facts->held = published;
}

static const char *skip_frame(const char *rules)
{
    for (const char *end; (end = strstr(rules, "\n}\n")) != NULL;)
        rules = end + strlen("\n}\n");
    return rules;
}

const char *zones_case_compile(const char *text, struct atl_arena *arena)
{
    static const struct sdn_cluster_node nodes[] = {
        {"n1", "10.0.0.1", ""}, {"n2", "10.0.0.2", "far 10.9.0.2\n"}, {"n3", "10.0.0.3", ""}};
    const struct sdn_config config = zones_case_read(text, arena);
    const struct sdn_network kernel = make_kernel(arena);
    struct sdn_node_facts facts = {.node = "n1",
                                   .nodes = nodes,
                                   .node_count = ATL_COUNT(nodes),
                                   .kernel = &kernel,
                                   .resolver = "search test\nnameserver 198.51.100.53\n"};
    struct atl_error err = {0};
    facts.exemptions = atl_exemptions_read(zones_case_file(text, "exemptions", arena), arena);
    facts.qemu_uid = 64055;
    if (sdn_config_check(&config, true, &err) != ATL_OK)
        return atl_arena_strdup(arena, err.text);
    add_keys(&config, &facts, arena);
    sdn_guest_nics_read("nodes/n2/qemu-server/200.conf", zones_case_file(text, "200.conf", arena), arena,
                        &facts.nics);
    const struct sdn_wanted wanted = sdn_compile(&config, &facts, arena);
    const struct sdn_changes changes = sdn_plan_changes(&wanted.network, &kernel, arena);
    const char *rules = sdn_zone_rules(&config, NULL, facts.node, arena);
    const char *elements = rules != NULL ? strstr(rules, "add element") : "";
    const char *frr = "";
    if (sdn_routing_is_needed(wanted.routing))
        atl_assert(sdn_frr_text(wanted.routing, arena, &frr, NULL) == ATL_OK);
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_printf(&out, "== links\n%s== problems\n", sdn_network_to_text(&wanted.network, arena));
    for (size_t i = 0; i < wanted.problems.count; i++)
        atl_buf_printf(&out, "%s\n", sdn_problem_to_text(&wanted.problems.items[i], arena));
    atl_buf_printf(&out, "== steps\n");
    for (size_t i = 0; i < changes.count; i++)
        atl_buf_printf(&out, "%s\n", sdn_change_to_text(&changes.items[i], arena));
    atl_buf_printf(&out, "== rules\n%s%s== frr.conf\n%s", elements,
                   wanted.tunnel_rules != NULL ? skip_frame(wanted.tunnel_rules) : "", frr);
    return atl_arena_strdup(arena, out.data);
}
