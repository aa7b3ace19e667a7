/* The made-up node of the firewall's tests; see firewall_case.h. */
#include "firewall_case.h"

#include <string.h>

#include "pure/formats/stored_format.h"
#include "zones_case.h"

struct atl_fw_file *firewall_case_file(const char *text, const char *path, struct atl_arena *arena)
{
    const char *bytes = zones_case_file(text, path, arena);
    return atl_fw_file_read(path, bytes, strlen(bytes), arena);
}

static struct sdn_fw_members read_members(void *, struct atl_arena *arena)
{
    struct sdn_fw_member *member = atl_arena_new(arena, struct sdn_fw_member);
    *member = sdn_fw_member_read(
        "ipconfig0: ip=10.5.0.7/24,gw=10.5.0.1,ip6=auto\ntags: db;web\n[old]\nipconfig1: ip=10.5.0.8/24\n",
        SDN_FW_ANY, arena);
    return (struct sdn_fw_members){.items = member, .count = 1};
}

static const struct sdn_fw_peer *read_peers(void *user, const char *, struct atl_arena *arena)
{
    struct sdn_fw_peer *peers = atl_arena_array(arena, struct sdn_fw_peer, 2);
    peers[0] = (struct sdn_fw_peer){.name = "n2",
                                    .facts = zones_case_file(user, "site of n2", arena),
                                    .file = firewall_case_file(user, "nodes/n2/host.fw", arena)};
    return peers;
}

struct sdn_fw_input *firewall_case_input(const char *text, struct atl_arena *arena)
{
    static const char zones[] =
        "== zones.cfg\nsimple: home\n== vnets.cfg\nvnet: lab\n\tzone home\n"
        "== subnets.cfg\nsubnet: home-10.5.0.0-24\n\tvnet lab\n\tgateway 10.5.0.1\n\tsnat 1\n";
    struct sdn_fw_input *input = atl_arena_new(arena, struct sdn_fw_input);
    struct sdn_config *config = atl_arena_new(arena, struct sdn_config);
    *config = zones_case_read(zones, arena);
    const char *facts = zones_case_file(text, "site", arena);
    *input = (struct sdn_fw_input){
        .cluster = firewall_case_file(text, ATL_FW_CLUSTER_PATH, arena),
        .zones = config,
        .format = ATL_STORED_FORMAT,
        .names = {.protocols = "gre\t47\tGRE\t# tunnels\n", .services = "http\t80/tcp\twww\n"},
        .local_networks = "10.0.0.1/24 fd00::1/64",
        .peers = "10.0.0.1 10.0.0.2",
        .served_links = "vmbr0",
        .node = "n1",
        .facts =
            atl_arena_format(arena, "address=eth0=10.0.0.1/24 default=eth0 private=vmbr0=10.10.10.1/24 %.*s",
                             (int)strcspn(facts, "\n"), facts),
        .read_members = read_members,
        .read_peers = read_peers,
        .user = atl_arena_strdup(arena, text),
        .arena = arena};
    return input;
}

struct sdn_fw_objects firewall_case_compile(const char *text, struct atl_arena *arena)
{
    static const struct sdn_port ports[] = {
        {.name = "veth100i0", .mac = "BC:24:11:00:00:01", .vmid = 100, .address = {"10.5.0.5/24", "dhcp"}},
        {.name = "veth100i1", .mac = "BC:24:11:00:00:02", .vmid = 100, .nic = 1, .has_firewall = true}};
    struct sdn_fw_context context = {.input = firewall_case_input(text, arena), .arena = arena};
    const struct atl_fw_file *node = firewall_case_file(text, "nodes/n1/host.fw", arena);
    struct sdn_fw_objects objects = {0};
    sdn_fw_objects_add_node(&objects, &context, node);
    sdn_fw_objects_add_peers(&objects, &context);
    sdn_fw_objects_add_vnet(&objects, &context, firewall_case_file(text, "sdn/firewall/lab.fw", arena),
                            "lab");
    context.guest = firewall_case_file(text, "firewall/100.fw", arena);
    for (size_t i = 0; i < ATL_COUNT(ports); i++)
        (void)sdn_fw_objects_add_port(&objects, &context, node, &ports[i]);
    return objects;
}
