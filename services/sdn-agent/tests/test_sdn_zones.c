/* The compilers of the zones. The cases are the corpus of fuzz_zones, and golden/ has their results. */
#include "atl_test.h"

#include "atoll/sdn/v1/config.msg.h"
#include "core/zones/frr.h"
#include "core/zones/wireguard.h"
#include "io/fs.h"
#include "zones_case.h"

#define FOLDER "services/sdn-agent/tests/"

static void test_cases_compile_as_recorded(void **)
{
    static const char *const cases[] = {"vlan", "vxlan", "evpn", "underlay", "wireguard"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        struct atl_error err = {0};
        const char *path =
            atl_arena_format(&arena, "%s/" FOLDER "corpus/fuzz_zones/%s", getenv("ATL_SOURCE_DIR"), cases[i]);
        assert_atl_ok(atl_fs_read(path, 1 << 20, NULL, &text, &err), &err);
        atl_test_golden(atl_arena_format(&arena, FOLDER "golden/%s.txt", cases[i]),
                        zones_case_compile(text.data, &arena));
    }
}

static void test_faults_name_line_and_word(void **)
{
    static const char *const cases[] = {
        "== zones.cfg\nsimple: aa\n\nvlan: bb\n\tmtu 1500\n",
        "== zones.cfg\nsimple: aa\n\tpeers 10.0.0.1\n",
        "== zones.cfg\nevpn: aa\n\tvrf-vxlan 7\n\tcontroller gone\n",
        "== zones.cfg\nvlan: aa\n\tbridge vmbr0\n== vnets.cfg\nvnet: v1\n\tzone aa\n\ttag 4095\n",
        "== zones.cfg\nvxlan: aa\n\nvxlan: bb\n== vnets.cfg\nvnet: v1\n\tzone aa\n\ttag 5\n\nvnet: "
        "v2\n\tzone bb\n\ttag 5\n",
        "== zones.cfg\nsimple: aa\n== vnets.cfg\nvnet: v1\n\tzone aa\n"
        "== subnets.cfg\nsubnet: aa-10.1.0.0-24\n\tvnet v1\n\tgateway 10.2.0.1\n",
        "== zones.cfg\nsimple: aa\n== vnets.cfg\nvnet: v1\n\tzone aa\n"
        "== subnets.cfg\nsubnet: aa-10.1.0.0-24\n\tvnet v1\n\nsubnet: aa-10.1.0.0-16\n\tvnet v1\n",
        "== route-maps.cfg\nroute-map-entry: mm_1\n\taction permit\n\tset key=metric,value=1 exit\n",
        "== fabrics.cfg\nwireguard_fabric: wg\n\tip_prefix 10.5.0.0/24\n\nwireguard_node: wg_n1\n\tip "
        "10.5.0.1\n\tendpoint vpn.test:1\n",
        "== fabrics.cfg\nwireguard_fabric: wg\n\tip_prefix 10.5.0.0/24\n\nwireguard_node: wg_far\n\tip "
        "10.5.0.1\n\trole external\n",
        "== fabrics.cfg\nwireguard_fabric: wg\n\tip_prefix 10.5.0.0/24\n\nwireguard_node: wg_n1\n\tip "
        "10.5.0.1\n\tpeers n2\n",
        "== fabrics.cfg\nwireguard_fabric: w1\n\tip_prefix 10.5.0.0/24\n\tall_nodes 1\n\nwireguard_fabric: "
        "w2\n\tip_prefix 10.6.0.0/24\n\tall_nodes 1\n"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        atl_buf_printf(&out, "%s\n", zones_case_compile(cases[i], &arena));
    atl_test_golden(FOLDER "golden/faults.txt", out.data);
}

static void test_a_foreign_frr_configuration_stays(void **)
{
    assert_true(sdn_frr_may_replace("# comment\nlog syslog informational\nno ipv6 forwarding\n"));
    assert_true(sdn_frr_may_replace("frr defaults datacenter\n" SDN_FRR_MARK "\nrouter bgp 1\n"));
    assert_false(sdn_frr_may_replace("log syslog\nrouter bgp 1\n"));
    assert_false(sdn_frr_may_replace("ip route 10.0.0.0/8 eth0\n"));
}

static void test_a_gateway_takes_no_network_of_the_node(void **)
{
    static const struct {
        const char *network;
        const char *gateway;
        const char *loss; /* NULL: none */
        bool is_taken;
    } cases[] = {{"10.9.0.128-25", "10.9.0.129", "the network of vmbr1.9 (10.9.0.1/24)", false},
                 {"192.0.2.0-24", "192.0.2.9", "its router 192.0.2.1", false},
                 {"172.30.0.0-15", "172.30.0.1", "its route to 172.30.0.0/16", false},
                 {"10.40.0.0-16", "10.40.9.1", "subnet aa-10.40.0.0-24", false},
                 {"172.30.1.0-24", "172.30.1.1", "its route to 172.30.0.0/16", true},
                 {"198.51.100.0-24", "198.51.100.1", "its name server 198.51.100.53", true},
                 {"203.0.113.66-32", "192.0.2.1", "its router 192.0.2.1", false},
                 {"203.0.113.66-32", "10.0.0.2", "node n2 at 10.0.0.2", false},
                 {"203.0.113.66-32", "10.40.0.9", "subnet aa-10.40.0.0-24", false},
                 {"203.0.113.66-32", "10.9.0.1", NULL, true},
                 {"203.0.113.66-32", "203.0.113.1", NULL, true},
                 {"10.41.0.0-24", "10.41.0.1", NULL, true}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *result = zones_case_compile(
            atl_arena_format(&arena,
                             "== zones.cfg\nsimple: aa\n\nsimple: bb\n== vnets.cfg\nvnet: v1\n\tzone "
                             "aa\n\nvnet: v2\n\tzone bb\n"
                             "== subnets.cfg\nsubnet: aa-10.40.0.0-24\n\tvnet v1\n\tgateway 10.40.0.1\n\n"
                             "subnet: bb-%s\n\tvnet v2\n\tgateway %s\n",
                             cases[i].network, cases[i].gateway),
            &arena);
        const char *problems = zones_case_file(result, "problems", &arena);
        const bool is_named = cases[i].loss != NULL ? strstr(problems, cases[i].loss) != NULL
                                                    : strstr(result, "would cut") == NULL;
        if (!is_named ||
            (strstr(zones_case_file(result, "links", &arena), cases[i].gateway) != NULL) != cases[i].is_taken)
            fail_msg("%s: %s", cases[i].network, result);
    }
}

static void test_rt_import_keeps_the_routes_of_nodes_in_other_systems(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *result = zones_case_compile(
        "== zones.cfg\nevpn: aa\n\tcontroller ev\n\tvrf-vxlan 100\n\texitnodes n2\n\trt-import 64999:7\n"
        "== controllers.cfg\nevpn: ev\n\tasn 65000\n\n"
        "bgp: b1\n\tnode n1\n\tasn 65101\n\tebgp 1\n\tpeers 10.0.0.254\n\n"
        "bgp: b2\n\tnode n2\n\tasn 65102\n\tebgp 1\n\tpeers 10.0.0.254\n",
        &arena);
    assert_non_null(strstr(result, "import 65000:100\n  route-target import 65101:100\n"
                                   "  route-target import 65102:100\n  route-target import 64999:7\n"));
}

/* A node with its files, and the tree that it shares with the others. */
struct key_case {
    struct sdn_config config;
    struct sdn_node_facts facts;
    struct atl_arena *arena;
    uint8_t keys_made;
};

/* Does what a pass does before it sends its transaction. Returns the file that it would write. */
static Atoll__Sdn__V1__FabricKeys *hold_keys(struct key_case *node, uint64_t generation)
{
    Atoll__Sdn__V1__FabricKeys *held = sdn_keys_to_hold(&node->config, &node->facts, generation, node->arena);
    for (size_t i = 0; i < held->n_key; i++) {
        if (held->key[i]->has_private_key)
            continue;
        uint8_t *bytes = atl_arena_alloc(node->arena, SDN_KEY_BYTES);
        bytes[0] = ++node->keys_made;
        pb_sdn_fabric_key_set_private_key(held->key[i], bytes, SDN_KEY_BYTES);
        pb_sdn_fabric_key_set_public_key(held->key[i], bytes, SDN_KEY_BYTES);
    }
    node->facts.held = held;
    return sdn_keys_to_publish(&node->config, &node->facts, node->arena);
}

static struct key_case make_key_case(const char *node, const char *members, struct atl_arena *arena)
{
    static const struct sdn_cluster_node nodes[] = {{"n1", "10.0.0.1", ""}, {"n2", "10.0.0.2", ""}};
    const char *text =
        atl_arena_format(arena, "== fabrics.cfg\nwireguard_fabric: wg\n\tip_prefix 10.5.0.0/24\n%s", members);
    return (struct key_case){.config = zones_case_read(text, arena),
                             .facts = {.node = node, .nodes = nodes, .node_count = ATL_COUNT(nodes)},
                             .arena = arena};
}

static void test_a_node_changes_its_key_once_the_others_can_know_it(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct key_case node = make_key_case("n1", "\tall_nodes 1\n", &arena);
    node.facts.published = hold_keys(&node, 0);
    assert_false(node.facts.published->key[0]->has_private_key);

    (void)hold_keys(&node, 1); /* its transaction is lost */
    const Atoll__Sdn__V1__FabricKeys *file = hold_keys(&node, 1);
    assert_int_equal(sdn_keys_in_use(&node.facts, "wg")->private_key.data[0], 1);
    node.facts.published = file;
    (void)hold_keys(&node, 1);
    assert_int_equal(sdn_keys_in_use(&node.facts, "wg")->private_key.data[0], 2);
    assert_int_equal(node.facts.held->n_key, 1);
    assert_int_equal(node.keys_made, 2);
}

static void test_an_external_node_keeps_the_keys_from_changing(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct key_case node =
        make_key_case("n1", "\nwireguard_node: wg_n1\n\nwireguard_node: wg_far\n\trole external\n", &arena);
    node.facts.published = hold_keys(&node, 0);
    (void)hold_keys(&node, 1);
    assert_int_equal(node.keys_made, 1);
}

static void test_nodes_take_free_addresses_and_drop_removed_nodes(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct key_case first = make_key_case("n1", "\tall_nodes 1\n", &arena);
    struct key_case second = make_key_case("n2", "\tall_nodes 1\n", &arena);
    first.facts.published = hold_keys(&second, 0);
    second.facts.published = first.facts.published = hold_keys(&first, 0);
    assert_string_equal(sdn_keys_find(hold_keys(&second, 0), "wg", "n1")->address, "10.5.0.2");
    assert_string_equal(sdn_keys_find(hold_keys(&second, 0), "wg", "n2")->address, "10.5.0.1");

    first.facts.node_count = 1;
    assert_null(sdn_keys_find(hold_keys(&first, 0), "wg", "n2"));
    assert_string_equal(sdn_keys_find(hold_keys(&first, 0), "wg", "n1")->address, "10.5.0.2");
}

static bool has_link_except_gone(const char *name)
{
    return strcmp(name, "gone") != 0;
}

static void test_a_line_that_frr_has_dropped_is_noticed(void **)
{
    static const char wanted[] =
        "interface gone\n ip router openfabric ring\nexit\n"
        "interface eth1\n ip router openfabric ring\n ipv6 router openfabric ring\nexit\n";
    static const char dropped[] = "interface eth0\n ip router openfabric ring\nexit\n!\n"
                                  "interface eth1\n ipv6 router openfabric ring\nexit\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(sdn_frr_find_unrouted_link(wanted, dropped, has_link_except_gone, &arena) ?: "",
                        "eth1");
    assert_null(
        sdn_frr_find_unrouted_link(wanted, strstr(wanted, "interface eth1"), has_link_except_gone, &arena));
}

static void test_a_tunnel_takes_strangers_only_if_it_must(void **)
{
#define EVPN_ZONE "evpn: aa\n\tcontroller ev\n\tvrf-vxlan 9\n== controllers.cfg\nevpn: ev\n\tasn 65000\n"
#define PEERS     "\tpeers 10.0.0.1,10.0.0.7\n"
#define EXEMPT    "== exemptions\nsenders aa # zone\n"
    static const char *const cases[][2] = {
        {"vxlan: aa\n", "} ip daddr 10.0.0.1 ip saddr { 10.0.0.2, 10.0.0.3 } accept\n"},
        {"vxlan: aa\n", "output udp dport 4789 @th,96,24 { 5 } meta skuid 64055 drop\n"},
        {("vxlan: aa\n" EXEMPT), "input udp dport 4789 @th,96,24 { 5 } accept\n"},
        {("vxlan: aa\n" EXEMPT), "guests udp dport 4789 ip daddr { 10.0.0.1, 10.0.0.2, 10.0.0.3 } drop\n"},
        {("vxlan: aa\n" PEERS EXEMPT),
         "insert rule bridge atoll_tunnels guests udp dport 4789 @th,96,24 { 5 } accept"},
        {EVPN_ZONE, "} ip daddr 10.0.0.1 ip saddr { 10.0.0.2, 10.0.0.3 } accept\n"},
        {(EVPN_ZONE PEERS), "} ip daddr 10.0.0.1 accept\n"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *text = zones_case_compile(
            atl_arena_format(&arena, "== vnets.cfg\nvnet: v1\n\tzone aa\n\ttag 5\n== zones.cfg\n%s",
                             cases[i][0]),
            &arena);
        if (strstr(text, cases[i][1]) == NULL)
            fail_msg("case %zu: %s", i, text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_tunnel_takes_strangers_only_if_it_must),
        cmocka_unit_test(test_a_line_that_frr_has_dropped_is_noticed),
        cmocka_unit_test(test_a_gateway_takes_no_network_of_the_node),
        cmocka_unit_test(test_cases_compile_as_recorded),
        cmocka_unit_test(test_rt_import_keeps_the_routes_of_nodes_in_other_systems),
        cmocka_unit_test(test_a_node_changes_its_key_once_the_others_can_know_it),
        cmocka_unit_test(test_an_external_node_keeps_the_keys_from_changing),
        cmocka_unit_test(test_nodes_take_free_addresses_and_drop_removed_nodes),
        cmocka_unit_test(test_faults_name_line_and_word),
        cmocka_unit_test(test_a_foreign_frr_configuration_stays)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
