/* The migrations that keep the traffic of an upgraded cluster working. */
#include "atl_test.h"

#include "core/migrations/migrations.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/exemptions.h"
#include "pure/formats/stored_format.h"

#define ON     "[OPTIONS]\nenable: 1\n"
#define EXEMPT ON "needs_switches: 1\n"
#define NET    "net0: name=eth0,bridge=vmbr0"

static void fill_with_counter(void *bytes, size_t size)
{
    static uint8_t counter;
    memset(bytes, ++counter, size);
}

/* `files` has a path and a text for each file, and ends with NULL. */
static void migrate(struct config_tree *tree, const char *const *files)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_ops ops = {.arena = &arena};
    struct atl_error err = {0};
    config_tree_init(tree, 1);
    for (; *files != NULL; files += 2)
        config_ops_put_text(&ops, files[0], files[1]);
    assert_atl_ok(config_ops_apply(&ops, tree, &err), &err);
    assert_atl_ok(config_migrate_tree(tree, ATL_STORED_FORMAT, fill_with_counter, &err), &err);
}

static void a_firewall_that_did_not_filter_does_not_begin_to(void **)
{
    static const char *const cases[][4] = {
        {"", NET ",firewall=1\n", EXEMPT, EXEMPT},
        {ON, NET ",firewall=1\n\n[old]\n" NET "\n", ON, ON},
        {ON, NET ",firewall=1\nnet1: name=eth1,bridge=vmbr0\n", EXEMPT, ON},
        {ON, NET ",firewall=1\n\n[pve:pending]\n" NET "\n", EXEMPT, ON}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct config_tree tree;
        migrate(&tree,
                (const char *const[]){"firewall/cluster.fw", cases[i][0], "nodes/n1/lxc/100.conf",
                                      cases[i][1], "nodes/n1/lxc/101.conf", (NET "\n"), "firewall/100.fw", ON,
                                      "firewall/101.fw", "[RULES]\n", "sdn/firewall/lab.fw", ON, NULL});
        assert_string_equal(config_tree_text(&tree, "firewall/100.fw"), cases[i][2]);
        assert_string_equal(config_tree_text(&tree, "firewall/101.fw"), "[RULES]\n");
        assert_string_equal(config_tree_text(&tree, "sdn/firewall/lab.fw"), cases[i][3]);
        config_tree_done(&tree);
    }
}

static void zones_that_were_routed_to_each_other_get_a_rule(void **)
{
    static const char subnets[] = "subnet: ann-10.1.0.0-24\n\tvnet a\n\tgateway 10.1.0.1\n\n"
                                  "subnet: ann-10.9.0.0-24\n\tvnet c\n\n"
                                  "subnet: ben-fd00::-64\n\tvnet b\n\tgateway fd00::1\n";
    static const char *const cases[][3] = {
        {"simple: ann\n\nsimple: ben\n", "[RULES]\nFORWARD DROP -p 47\n",
         "[RULES]\nFORWARD DROP -p 47\nFORWARD ACCEPT -source +dc/upgraded-zones -dest +dc/upgraded-zones "
         "# These zones reach each other [id=r0000001]\n\n[IPSET upgraded-zones]\n10.1.0.0/24\nfd00::/64\n"},
        {"simple: ann\n\nsimple: ben\n", ON "policy_forward: DROP\n", ON "policy_forward: DROP\n"},
        {"simple: ann\n\nvxlan: ben\n\tlocal-gateway 1\n", ON, ON}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct config_tree tree;
        migrate(&tree, (const char *const[]){"sdn/running/zones.cfg", cases[i][0], "sdn/running/subnets.cfg",
                                             subnets, "firewall/cluster.fw", cases[i][1], NULL});
        assert_string_equal(config_tree_text(&tree, "firewall/cluster.fw"), cases[i][2]);
        config_tree_done(&tree);
    }
}

static void guests_keep_their_vlans_under_their_identity(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct config_tree tree;
    const char *identities[2];
    migrate(&tree, (const char *const[]){"nodes/n1/lxc/100.conf", NET "\n", "nodes/n1/lxc/101.conf",
                                         NET ",trunks=5;6\n", "nodes/n1/lxc/102.conf", NET ",tag=5\n",
                                         "nodes/n1/lxc/103.conf", NET "\n", "user.cfg",
                                         "pool:shop::100,101,102::\n", NULL});
    for (uint32_t i = 0; i < ATL_COUNT(identities); i++) {
        const struct config_file *file = config_tree_guest(&tree, 100 + i);
        identities[i] = atl_guest_identity_read(file->bytes, file->size, 100 + i, &arena);
    }
    assert_string_equal(
        config_tree_text(&tree, ATL_EXEMPTIONS_FILE),
        atl_arena_format(&arena, "vlans %s # 100\nmacs %s # 101\n", identities[0], identities[1]));
    config_tree_done(&tree);
}

static void tunnels_keep_their_senders_except_in_a_private_network(void **)
{
    static const char zones[] = "vxlan: open\n\nvxlan: lab\n\tlocal-gateway 1\n\nsimple: plain\n\n"
                                "vxlan: wide\n\tlocal-gateway 1\n\tpeers 10.0.0.1\n\nevpn: routed\n";
    struct config_tree tree;
    migrate(&tree, (const char *const[]){"sdn/running/zones.cfg", zones, NULL});
    assert_string_equal(config_tree_text(&tree, ATL_EXEMPTIONS_FILE),
                        "senders open # zone\nsenders wide # zone\nsenders routed # zone\n");
    config_tree_done(&tree);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tunnels_keep_their_senders_except_in_a_private_network),
        cmocka_unit_test(guests_keep_their_vlans_under_their_identity),
        cmocka_unit_test(zones_that_were_routed_to_each_other_get_a_rule),
        cmocka_unit_test(a_firewall_that_did_not_filter_does_not_begin_to)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
