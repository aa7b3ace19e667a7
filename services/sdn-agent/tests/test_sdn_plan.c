/* Plans create missing objects in order and leave correct objects alone. */
#include "atl_test.h"

#include "core/plan.h"
#include "pure/base/text.h"

static const char quickstart[] = "auto vmbr0\n"
                                 "iface vmbr0 inet static\n"
                                 "\taddress 10.99.0.1/24\n"
                                 "\tbridge-ports none\n"
                                 "\tbridge-stp off\n"
                                 "\tbridge-fd 0\n"
                                 "\tatoll-nat yes\n"
                                 "\tatoll-dhcp-range 10.99.0.50 10.99.0.150\n";

static const struct sdn_dhcp_paths paths = {.run = "/run/x", .state = "/var/x"};

struct bench {
    struct atl_arena arena;
    struct sdn_file file;
    struct sdn_bridge_configs bridge_configs;
    struct sdn_link links[8];
    struct atl_cidr address;
    int address_link;
    struct sdn_dhcp_state dhcp;
    const char *own_bridges[2];
    struct sdn_state state;
    struct sdn_plan plan;
};

static int set_up(void **state)
{
    *state = atl_new0(struct bench);
    return 0;
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    atl_arena_done(&bench->arena);
    free(bench);
    return 0;
}

static void read_file(struct bench *bench, const char *text)
{
    struct atl_error err = {0};
    bench->file = (struct sdn_file){0};
    assert_atl_ok(sdn_interfaces_read(text, strlen(text), &bench->arena, &bench->file, &err), &err);
    sdn_bridge_configs_read(&bench->file, &bench->arena, &bench->bridge_configs);
}

/* Sets up the state that the quickstart's file describes. */
static void all_is_right(struct bench *bench)
{
    read_file(bench, quickstart);
    bench->links[0] = (struct sdn_link){.name = "vmbr0", .index = 5, .up = true, .kind = "bridge"};
    bench->links[1] =
        (struct sdn_link){.name = "tap100i0", .index = 6, .master = 5, .up = true, .kind = "tun"};
    bench->own_bridges[0] = "vmbr0";
    assert_int_equal(sdn_address_parse("10.99.0.1/24", NULL, &bench->address, NULL), ATL_OK);
    bench->address_link = 5;
    (void)atl_copy(bench->dhcp.bridge, sizeof bench->dhcp.bridge, "vmbr0");
    bench->dhcp.conf = sdn_dhcp_text(&bench->bridge_configs.items[0], 5, &paths, &bench->arena);
    bench->state = (struct sdn_state){
        .links = {.links = bench->links, .count = 2},
        .addresses = &bench->address,
        .address_links = &bench->address_link,
        .address_count = 1,
        .forwarding = true,
        .nat = sdn_nat_text(&bench->bridge_configs, &bench->arena),
        .nat_present = true,
        .dhcp = &bench->dhcp,
        .dhcp_count = 1,
        .own_bridges = bench->own_bridges,
    };
}

static const char *step_to_text(enum sdn_step_kind kind)
{
    static const char *const texts[SDN_STEP_KINDS] = {
        [SDN_CREATE_BRIDGE] = "make-bridge", [SDN_FILTER_VLANS] = "filter-vlans",
        [SDN_ADD_ADDRESS] = "add-address",   [SDN_LINK_UP] = "link-up",
        [SDN_FORWARD] = "forward",           [SDN_LOAD_NAT] = "load-nat",
        [SDN_REMOVE_NAT] = "drop-nat",       [SDN_STOP_DHCP] = "stop-dhcp",
        [SDN_START_DHCP] = "start-dhcp",     [SDN_REMOVE_BRIDGE] = "remove-bridge",
    };
    atl_assert(kind < SDN_STEP_KINDS);
    return texts[kind];
}

static const char *plan_text(struct bench *bench)
{
    sdn_links_index(&bench->state.links, &bench->arena);
    sdn_plan_build(&bench->bridge_configs, &bench->state, &paths, &bench->arena, &bench->plan);
    const char *text = "";
    for (size_t i = 0; i < bench->plan.count; i++) {
        const struct sdn_step *step = &bench->plan.steps[i];
        text = atl_arena_format(&bench->arena, "%s%s%s%s", text, step_to_text(step->kind),
                                step->name != NULL ? " " : "", step->name != NULL ? step->name : "");
        text = atl_arena_format(&bench->arena, "%s\n", text);
    }
    return text;
}

static void an_empty_host_is_set_up_in_order(void **state)
{
    struct bench *bench = *state;
    read_file(bench, quickstart);
    assert_int_equal(bench->bridge_configs.warnings.count, 0);
    assert_string_equal(plan_text(bench),
                        "make-bridge vmbr0\nadd-address vmbr0\nlink-up vmbr0\nforward\nload-nat\n");
}

static void an_own_bridge_is_as_vlan_aware_as_the_file_says(void **state)
{
    struct bench *bench = *state;
    const char *aware = atl_arena_format(&bench->arena, "%s\tbridge-vlan-aware yes\n", quickstart);
    read_file(bench, aware);
    assert_true(atl_text_begins(plan_text(bench), "make-bridge vmbr0\nfilter-vlans vmbr0\n"));
    all_is_right(bench);
    read_file(bench, aware);
    assert_string_equal(plan_text(bench), "filter-vlans vmbr0\n");
    bench->links[0].is_vlan_aware = true;
    assert_string_equal(plan_text(bench), "");
}

static void a_correct_host_needs_no_steps(void **state)
{
    struct bench *bench = *state;
    all_is_right(bench);
    assert_string_equal(plan_text(bench), "");
}

static void only_missing_objects_are_recreated(void **state)
{
    struct bench *bench = *state;
    all_is_right(bench);
    bench->state.address_count = 0;
    assert_string_equal(plan_text(bench), "add-address vmbr0\n");
    all_is_right(bench);
    bench->state.nat = NULL;
    assert_string_equal(plan_text(bench), "load-nat\n");
    all_is_right(bench);
    bench->state.dhcp_count = 0;
    assert_string_equal(plan_text(bench), "start-dhcp vmbr0\n");
    all_is_right(bench);
    bench->state.forwarding = false;
    assert_string_equal(plan_text(bench), "forward\n");
}

static void a_bridge_with_ports_of_the_machine_or_of_somebody_else_is_only_used(void **state)
{
    struct bench *bench = *state;
    read_file(bench, "auto vmbr0\niface vmbr0 inet static\n address 10.0.0.1/24\n bridge-ports eth0\n");
    assert_string_equal(plan_text(bench), "");
    read_file(bench, "iface vmbr0 inet static\n address 10.0.0.1/24\n bridge-ports none\n");
    assert_string_equal(plan_text(bench), ""); /* not `auto` */
    all_is_right(bench);
    bench->state.own_bridges = NULL;
    bench->state.address_count = 0;
    assert_string_equal(plan_text(bench), "");
}

static void obsolete_bridges_are_removed_unless_guests_use_them(void **state)
{
    struct bench *bench = *state;
    all_is_right(bench);
    read_file(bench, "");
    assert_string_equal(plan_text(bench), "stop-dhcp vmbr0\ndrop-nat\n");
    bench->state.links.count = 1;
    assert_string_equal(plan_text(bench), "stop-dhcp vmbr0\nremove-bridge vmbr0\ndrop-nat\n");
}

static void a_changed_dhcp_range_restarts_the_server(void **state)
{
    struct bench *bench = *state;
    all_is_right(bench);
    bench->dhcp.conf = "another";
    assert_string_equal(plan_text(bench), "stop-dhcp vmbr0\nstart-dhcp vmbr0\n");
    all_is_right(bench);
    bench->links[0].index = 7; /* the bridge was recreated */
    bench->address_link = 7;
    bench->links[1].master = 7;
    assert_string_equal(plan_text(bench), "stop-dhcp vmbr0\nstart-dhcp vmbr0\n");
}

static void settings_that_cannot_be_followed_are_named(void **state)
{
    static const char *const cases[] = {
        "atoll-dhcp-range 10.99.0.50",
        "atoll-dhcp-range 10.99.0.150 10.99.0.50",
        "atoll-dhcp-range 10.98.0.50 10.98.0.60",
        "atoll-dhcp-range 10.99.0.1 10.99.0.60",
        "atoll-dhcp-range 10.99.0.50 10.99.0.255",
        "atoll-dhcp-range fd00::1 fd00::2",
        "atoll-dhcp-range 10.99.0.50/24 10.99.0.60/24",
        "mtu 5",
    };
    struct bench *bench = *state;
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        read_file(bench, atl_arena_format(&bench->arena,
                                          "auto vmbr0\niface vmbr0 inet static\n address 10.99.0.1/24\n"
                                          " bridge-ports none\n %s\n",
                                          cases[i]));
        assert_int_equal(bench->bridge_configs.warnings.count, 1);
        assert_false(bench->bridge_configs.items[0].dhcp);
        assert_string_equal(plan_text(bench), "make-bridge vmbr0\nadd-address vmbr0\nlink-up vmbr0\n");
    }
    read_file(bench, "auto b\niface b inet manual\n bridge-ports none\n atoll-nat yes\n");
    assert_int_equal(bench->bridge_configs.warnings.count, 1);
}

static void the_nat_table_masquerades_each_network(void **state)
{
    struct bench *bench = *state;
    read_file(bench, quickstart);
    assert_string_equal(sdn_nat_text(&bench->bridge_configs, &bench->arena),
                        "table ip atoll_nat {\n\tchain postrouting {\n"
                        "\t\ttype nat hook postrouting priority srcnat; policy accept;\n"
                        "\t\toifgroup 1098149633 accept\n\t\toifname \"vmbr0\" accept\n"
                        "\t\tip saddr 10.99.0.0/24 oifname != \"vmbr0\" masquerade\n\t}\n}\n");
}

static void leases_are_sorted_and_expired_ones_are_skipped(void **state)
{
    struct bench *bench = *state;
    static const char text[] = "1000 bc:24:11:00:00:02 10.99.0.100 guest2 01:bc:24:11:00:00:02\n"
                               "2000 BC:24:11:00:00:01 10.99.0.60 * *\n"
                               "duid 00:01:00\n"
                               "500 bc:24:11:00:00:03 10.99.0.61 old *\n"
                               "0 bc:24:11:00:00:04 10.99.0.9 for-ever *\n"
                               "900 no-mac 10.99.0.9 x *\n";
    struct sdn_lease *leases = NULL;
    size_t count = 0;
    sdn_leases_read(text, sizeof text - 1, 600, &bench->arena, &leases, &count);
    assert_int_equal(count, 3);
    assert_string_equal(leases[0].address, "10.99.0.9");
    assert_string_equal(leases[1].address, "10.99.0.60");
    assert_string_equal(leases[1].mac, "bc:24:11:00:00:01");
    assert_string_equal(leases[1].hostname, "");
    assert_string_equal(leases[2].hostname, "guest2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_empty_host_is_set_up_in_order, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_own_bridge_is_as_vlan_aware_as_the_file_says, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_correct_host_needs_no_steps, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_missing_objects_are_recreated, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_bridge_with_ports_of_the_machine_or_of_somebody_else_is_only_used,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(obsolete_bridges_are_removed_unless_guests_use_them, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_changed_dhcp_range_restarts_the_server, set_up, tear_down),
        cmocka_unit_test_setup_teardown(settings_that_cannot_be_followed_are_named, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_nat_table_masquerades_each_network, set_up, tear_down),
        cmocka_unit_test_setup_teardown(leases_are_sorted_and_expired_ones_are_skipped, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
