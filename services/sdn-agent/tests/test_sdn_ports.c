/* The settings, plans and base rule of guests' ports. */
#include "atl_test.h"

#include "core/ports/plan.h"
#include "core/ports/rules.h"
#include "core/ports/separation.h"

enum { BRIDGE, TAP, UPLINK, LINKS_MAX = 8 };

struct bench {
    struct atl_arena arena;
    struct sdn_link items[LINKS_MAX];
    struct sdn_links links;
    struct sdn_port_facts facts;
    struct sdn_port_record record;
    struct sdn_port_plan plan;
};

static int set_up(void **state)
{
    struct bench *bench = *state = atl_new0(struct bench);
    bench->items[BRIDGE] = (struct sdn_link){
        .name = "vmbr0", .index = 1, .mtu = 1500, .up = true, .kind = "bridge", .default_vlan = 1};
    bench->items[TAP] = (struct sdn_link){.name = "tap100i0", .index = 2, .mtu = 1500, .up = true};
    bench->items[UPLINK] = (struct sdn_link){.name = "eno1", .index = 3, .master = 1, .up = true};
    bench->links = (struct sdn_links){.links = bench->items, .count = 3};
    bench->facts.links = &bench->links;
    return 0;
}

static int tear_down(void **state)
{
    struct bench *bench = *state;
    atl_arena_done(&bench->arena);
    free(bench);
    return 0;
}

static struct sdn_port read_port(struct bench *bench, const char *settings)
{
    struct sdn_ports ports = {0};
    const char *text = atl_arena_format(&bench->arena, "net0: virtio=BC:24:11:00:00:01,%s\n", settings);
    sdn_ports_read(text, strlen(text), 100, false, &bench->arena, &ports);
    assert_int_equal(ports.count, 1);
    return ports.ports[0];
}

static const char *describe_plan(struct bench *bench)
{
    const char *text = "";
    for (size_t i = 0; i < bench->plan.count; i++)
        text = atl_arena_format(&bench->arena, "%s%s%s", text, i > 0 ? "; " : "",
                                sdn_port_step_describe(&bench->plan.steps[i], &bench->arena));
    return text;
}

/* Returns the steps, or the error. */
static const char *plan_plug(struct bench *bench, const char *settings)
{
    struct atl_error err = {0};
    const struct sdn_port port = read_port(bench, settings);
    bench->plan = (struct sdn_port_plan){0};
    sdn_links_index(&bench->links, &bench->arena);
    if (sdn_port_plan_plug(&port, &bench->facts, &bench->arena, &bench->plan, &err) != ATL_OK)
        return atl_arena_strdup(&bench->arena, err.text);
    return describe_plan(bench);
}

static void assume_plugged(struct bench *bench, const char *settings, int master)
{
    (void)plan_plug(bench, settings);
    bench->record = bench->plan.record;
    bench->facts.record = &bench->record;
    bench->facts.is_admitted = true;
    bench->items[TAP].master = master;
}

static void a_new_port_is_admitted_last_and_then_needs_no_steps(void **state)
{
    struct bench *bench = *state;
    bench->items[BRIDGE].mtu = 9000;
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,rate=2,mtu=1400"),
                        "setting the MTU of tap100i0; setting the rate of tap100i0; "
                        "attaching tap100i0 to vmbr0; admitting tap100i0");
    assert_int_equal(bench->plan.steps[0].number, 9000);
    assert_int_equal(bench->plan.steps[1].number, 2 << 20);
    bench->items[TAP].mtu = 9000;
    assume_plugged(bench, "bridge=vmbr0", 1);
    assert_string_equal(plan_plug(bench, "bridge=vmbr0"), "");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,rate=1"), "setting the rate of tap100i0");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,link_down=1"),
                        "closing tap100i0; detaching tap100i0; applying link_down=1 to tap100i0");
}

static void a_port_is_closed_while_it_changes_its_network(void **state)
{
    static const char rewired[] = "closing tap100i0; detaching tap100i0; attaching tap100i0 to vmbr0; "
                                  "setting the VLANs of tap100i0; admitting tap100i0";
    struct bench *bench = *state;
    bench->items[BRIDGE].is_vlan_aware = true;
    assume_plugged(bench, "bridge=vmbr0,tag=10,trunks=20-22", 1);
    bench->items[TAP].untagged_vlan = 10;
    bench->items[TAP].vlan_count = 4;
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=10,trunks=20-22"), "");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=11,trunks=20-22"), rewired);
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=10,trunks=30-32"), rewired);
    bench->items[TAP].untagged_vlan = 1;
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=10,trunks=20-22"),
                        "setting the VLANs of tap100i0");
    bench->items[TAP].index = 9; /* the guest was restarted */
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=10,trunks=20-22"), rewired);
}

static void a_tag_on_a_plain_bridge_gets_a_bridge_of_its_own(void **state)
{
    struct bench *bench = *state;
    bench->items[3] = (struct sdn_link){.name = "enx001122334455", .index = 4, .master = 1};
    bench->items[4] = (struct sdn_link){.name = "veth101i0", .index = 5, .master = 1};
    bench->links.count = 5;
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=120"),
                        "creating bridge vmbr0v120; creating VLAN eno1.120; attaching eno1.120 to vmbr0v120; "
                        "bringing up eno1.120; creating VLAN vl4.120; attaching vl4.120 to vmbr0v120; "
                        "bringing up vmbr0v120; attaching tap100i0 to vmbr0v120; admitting tap100i0");
    bench->items[4] =
        (struct sdn_link){.name = "office", .index = 5, .master = 8, .parent = 3, .vlan_id = 120};
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=120"),
                        "VLAN 120 of 'eno1' belongs to another bridge; use that bridge without a tag");
}

static void only_unused_helper_links_are_removed(void **state)
{
    struct bench *bench = *state;
    bench->items[3] = (struct sdn_link){.name = "vmbr0v5", .index = 4, .kind = "bridge", .serves_tag = true};
    bench->items[4] =
        (struct sdn_link){.name = "eno1.5", .index = 5, .master = 4, .vlan_id = 5, .serves_tag = true};
    bench->items[5] = (struct sdn_link){.name = "ifb100i0", .index = 6, .kind = "ifb"};
    bench->items[6] = (struct sdn_link){.name = "ifb0", .index = 7, .kind = "ifb"};
    bench->items[TAP].master = 4;
    bench->links.count = 7;
    sdn_links_index(&bench->links, &bench->arena);
    sdn_port_plan_leftovers(&bench->links, &bench->arena, &bench->plan);
    assert_string_equal(describe_plan(bench), "");
    bench->items[TAP] = (struct sdn_link){.name = "tap1", .index = 2};
    sdn_links_index(&bench->links, &bench->arena);
    sdn_port_plan_leftovers(&bench->links, &bench->arena, &bench->plan);
    assert_string_equal(describe_plan(bench), "removing eno1.5; removing vmbr0v5; removing ifb100i0");
}

static void a_bridge_that_cannot_carry_the_vlans_is_refused(void **state)
{
    struct bench *bench = *state;
    assert_string_equal(plan_plug(bench, "bridge=vmbr9"), "bridge 'vmbr9' does not exist");
    assert_string_equal(plan_plug(bench, "bridge=eno1"), "'eno1' is not a bridge");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,trunks=5"),
                        "trunks need a VLAN-aware bridge, and 'vmbr0' is not");
    bench->facts.vnet = (struct sdn_port_vnet){.is_applied = true, .isolates_ports = true};
    assert_string_equal(plan_plug(bench, "bridge=vmbr0,tag=5"),
                        "vnet 'vmbr0' is not VLAN-aware, so it takes no tag or trunks");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0"),
                        "attaching tap100i0 to vmbr0; setting the isolation of tap100i0; admitting tap100i0");
    bench->facts.vnet.fault = "not applied";
    assert_string_equal(plan_plug(bench, "bridge=vmbr0"), "not applied");
}

static void a_port_leaves_open_vswitch_before_it_joins_another_bridge(void **state)
{
    struct bench *bench = *state;
    bench->items[3] = (struct sdn_link){.name = "ovs0", .index = 4, .mtu = 1500, .kind = "openvswitch"};
    bench->links.count = 4;
    assume_plugged(bench, "bridge=ovs0,tag=5", 7);
    assert_string_equal(describe_plan(bench), "adding to Open vSwitch tap100i0; admitting tap100i0");
    assert_string_equal(plan_plug(bench, "bridge=ovs0,tag=5"), "");
    assert_string_equal(plan_plug(bench, "bridge=vmbr0"),
                        "closing tap100i0; removing from Open vSwitch tap100i0; detaching tap100i0; "
                        "attaching tap100i0 to vmbr0; admitting tap100i0");
}

static void a_new_link_loses_the_entry_that_open_vswitch_has_kept(void **state)
{
    struct bench *bench = *state;
    bench->items[3] = (struct sdn_link){.name = "ovs0", .index = 4, .mtu = 1500, .kind = "openvswitch"};
    bench->items[4] = (struct sdn_link){.name = SDN_KERNEL_DATAPATH, .index = 5, .kind = "openvswitch"};
    bench->links.count = 5;
    assert_string_equal(plan_plug(bench, "bridge=ovs0"),
                        "adding to Open vSwitch tap100i0; admitting tap100i0");
    assert_string_equal(
        plan_plug(bench, "bridge=vmbr0"),
        "removing from Open vSwitch tap100i0; attaching tap100i0 to vmbr0; admitting tap100i0");
    assert_int_equal(bench->plan.steps[0].number, 1);

    bench->items[TAP].master = 5;
    bench->items[TAP].is_on_switch = true;
    assert_string_equal(plan_plug(bench, "bridge=ovs0"),
                        "removing from Open vSwitch tap100i0; detaching tap100i0; "
                        "adding to Open vSwitch tap100i0; admitting tap100i0");
    assert_int_equal(bench->plan.steps[0].number, 0);
    const struct sdn_port port = read_port(bench, "bridge=ovs0");
    assert_true(sdn_port_adopt(&port, &bench->links, &bench->record) && bench->record.is_stale);
}

static void an_attached_port_is_adopted_without_steps(void **state)
{
    struct bench *bench = *state;
    struct sdn_port port = read_port(bench, "bridge=vmbr0");
    sdn_links_index(&bench->links, &bench->arena);
    assert_false(sdn_port_adopt(&port, &bench->links, &bench->record));
    bench->items[TAP].master = 1;
    assert_true(sdn_port_adopt(&port, &bench->links, &bench->record));
    bench->facts.record = &bench->record;
    bench->facts.is_admitted = true;
    assert_string_equal(plan_plug(bench, "bridge=vmbr0"), "");
    port.tag = 5;
    assert_true(sdn_port_adopt(&port, &bench->links, &bench->record) && bench->record.is_stale);
}

static void ports_are_read_from_the_current_settings_and_from_records(void **state)
{
    static const char text[] = "net0: name=eth0,bridge=vmbr0,hwaddr=bc:24:11:00:00:0a,ip=10.0.0.5/24\n"
                               "hostname: web\nnetwork: no\n"
                               "net12: bridge=vmbr1,link_down=1,tag=7,trunks=1;3-5,rate=0.5,mtu=1400\n"
                               "net2: name=eth2\nnet3: bridge=a/b\nnet4: bridge=vmbr0,tag=ten\n"
                               "net6: bridge=vmbr0,trunks=9-3\n[snap]\nnet5: bridge=vmbr0\n";
    struct bench *bench = *state;
    struct sdn_ports ports = {0};
    sdn_ports_read(text, sizeof text - 1, 101, true, &bench->arena, &ports);
    assert_int_equal(ports.count, 2);
    assert_string_equal(ports.ports[0].mac, "BC:24:11:00:00:0A");
    assert_string_equal(ports.ports[0].hostname, "web");
    assert_string_equal(ports.ports[0].address[ATL_IPV4], "10.0.0.5/24");
    const struct sdn_port_record record = {.port = ports.ports[1], .index = 8, .attachment = SDN_ON_FILTER};
    const char *written = sdn_port_record_to_text(&record, &bench->arena);
    assert_string_equal(
        written,
        "8 0 2 0 524288 mac=,tag=7,mtu=1400,link_down=1,firewall=0,follows=1,bridge=vmbr1,trunks=1;3-5\n");
    assert_true(sdn_port_record_from_text("veth101i12", written, &bench->arena, &bench->record));
    assert_string_equal(sdn_port_record_to_text(&bench->record, &bench->arena), written);
    assert_false(bench->record.lacks_switch);
    assert_true(sdn_port_record_from_text("veth101i12", "8 0 2 0 0 tag=7\n", &bench->arena, &bench->record));
    assert_true(bench->record.lacks_switch && !bench->record.port.follows_guest);
    assert_false(sdn_port_record_from_text("veth101i12", "8 0 2 0 0 tag=7", &bench->arena, &bench->record));
    assert_false(sdn_is_port_name("tap1") || sdn_is_port_name("veth12ab34c") ||
                 sdn_is_port_name("tap100i0\""));
}

static void the_base_rule_is_read_back_unless_it_was_damaged(void **)
{
    ATL_CLEANUP(sdn_port_rules_done) struct sdn_port_rules rules = {0};
    ATL_CLEANUP(sdn_port_rules_done) struct sdn_port_rules read = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    sdn_port_rules_put(&rules, SDN_SET_GUESTS, "veth101i0", true, NULL);
    sdn_port_rules_put(&rules, SDN_SET_GUESTS, "tap100i0", true, NULL);
    sdn_port_rules_put(&rules, SDN_SET_ADMITTED, "tap100i0", true, NULL);
    sdn_port_rules_put(&rules, SDN_SET_ADMITTED, "veth101i0", false, &text);
    assert_int_equal(text.length, 0);
    sdn_port_rules_write(&rules, &text);
    assert_true(sdn_port_rules_read(text.data, &read));
    assert_true(sdn_port_rules_has(&read, SDN_SET_GUESTS, "veth101i0"));
    assert_false(sdn_port_rules_has(&read, SDN_SET_ADMITTED, "veth101i0"));
    sdn_port_rules_done(&read);
    strstr(strstr(text.data, "table arp"), "veth101")[6] = '2';
    assert_false(sdn_port_rules_read(text.data, &read));
}

static void an_untagged_port_has_one_vlan(void **state)
{
    struct bench *bench = *state;
    struct sdn_port_record record = {.port = read_port(bench, "bridge=vmbr0")};
    struct sdn_vlans vlans;
    sdn_port_vlans(&record.port, 1, &vlans);
    assert_true(sdn_vlans_has(&vlans, 30));
    record.port.is_untagged = true;
    assert_true(sdn_port_record_from_text("tap100i0", sdn_port_record_to_text(&record, &bench->arena),
                                          &bench->arena, &bench->record));
    sdn_port_vlans(&bench->record.port, 1, &vlans);
    assert_true(sdn_vlans_has(&vlans, 1) && !sdn_vlans_has(&vlans, 30));
}

/* Returns the commands for a port of VM 100, beside three interfaces of other guests. */
static const char *separate(struct bench *bench, const char *settings, bool is_exempt)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_guest_nics nics = {0};
    const struct sdn_port port = read_port(bench, settings);
    sdn_guest_nics_read(
        "nodes/n1/qemu-server/100.conf",
        "net1: virtio=02:00:00:00:00:11,bridge=vmbr0\nnet2: virtio=02:00:00:00:00:21,bridge=vmbr1\n",
        &bench->arena, &nics);
    sdn_guest_nics_read(
        "nodes/n2/qemu-server/200.conf",
        "net0: virtio=02:00:00:00:00:21,bridge=vmbr0\nnet1: virtio=02:00:00:00:00:22,bridge=vmbr0,tag=5\n"
        "net2: virtio=02:00:00:00:00:23,bridge=vmbr1\n",
        &bench->arena, &nics);
    const struct sdn_separation rules = sdn_separation_compile(
        &(const struct sdn_separated_port){.port = &port, .is_exempt = is_exempt}, 1, &nics, &bench->arena);
    sdn_separation_write(&rules, &rules, &commands);
    assert_int_equal(commands.length, 0);
    sdn_separation_write(&rules, NULL, &commands);
    return atl_arena_strdup(&bench->arena, commands.data);
}

static void a_port_drops_the_mac_addresses_of_other_guests_in_its_vlan(void **state)
{
    const char *plain = separate(*state, "bridge=vmbr0", false);
    assert_non_null(strstr(plain, "{ 02:00:00:00:00:21 }"));
    assert_non_null(strstr(plain, "\"tap100i0\" . 02:00:00:00:00:11"));
    assert_null(strstr(plain, "\"tap100i0\" . 02:00:00:00:00:21"));
    assert_null(strstr(plain, "00:22"));
    assert_null(strstr(plain, "00:23"));
    assert_non_null(strstr(separate(*state, "bridge=vmbr0,trunks=5", false), "{ 02:00:00:00:00:22 }"));
    assert_string_equal(separate(*state, "bridge=vmbr0", true), sdn_separation_removal);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_new_port_is_admitted_last_and_then_needs_no_steps),
        CASE(a_port_is_closed_while_it_changes_its_network),
        CASE(a_tag_on_a_plain_bridge_gets_a_bridge_of_its_own),
        CASE(only_unused_helper_links_are_removed),
        CASE(a_bridge_that_cannot_carry_the_vlans_is_refused),
        CASE(a_port_leaves_open_vswitch_before_it_joins_another_bridge),
        CASE(a_new_link_loses_the_entry_that_open_vswitch_has_kept),
        CASE(an_untagged_port_has_one_vlan),
        CASE(a_port_drops_the_mac_addresses_of_other_guests_in_its_vlan),
        CASE(an_attached_port_is_adopted_without_steps),
        CASE(ports_are_read_from_the_current_settings_and_from_records),
        CASE(the_base_rule_is_read_back_unless_it_was_damaged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
