/* The reader and the compiler of the firewall. tests/cluster/test_firewall_random.py sends real packets. */
#include "atl_test.h"

#include "atoll/firewall/v1/rules.msg.h"
#include "core/firewall/edit.h"
#include "core/firewall/explain.h"
#include "core/firewall/holdings.h"
#include "core/firewall/nat.h"
#include "firewall_case.h"
#include "io/fs.h"
#include "pure/formats/stored_format.h"

#define FOLDER "services/sdn-agent/tests/"
#define GUEST  "== firewall/100.fw\n"

static void test_files_compile_as_recorded(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct atl_error err = {0};
    assert_atl_ok(atl_fs_read(atl_arena_format(&arena, "%s/" FOLDER "corpus/fuzz_firewall/all",
                                               getenv("ATL_SOURCE_DIR")),
                              1 << 20, NULL, &text, &err),
                  &err);
    struct sdn_fw_objects objects = firewall_case_compile(text.data, &arena);
    for (size_t i = 0; i < objects.count; i++)
        assert_false(objects.items[i].keeps_old);
    (void)sdn_fw_objects_plan(&objects, NULL, &commands, &arena);
    atl_test_golden(FOLDER "golden/firewall.nft", commands.data);
}

static void test_a_fault_is_named_and_opens_nothing(void **)
{
    static const struct {
        const char *text;
        const char *warning;
        bool breaks;
    } cases[] = {
        {"[RULES]\nIN ACCEPT -dport 22", ":2: '22': a port needs a protocol", false},
        {"[RULES]\nIN DROP -dport 22", ":2: '22': a port needs a protocol", true},
        {"[RULES]\n|IN DROP -dport 22", ":2: '22': a port needs a protocol", false},
        {"[RULES]\nOUT DROP -source +gone", ":2: '+gone': there is no such set", false},
        {"[RULES]\nIN DENY", ":2: 'DENY': expected ACCEPT, DROP or REJECT", true},
        {"[RULES]\nINN DROP", ":2: 'inn': expected IN, OUT, FORWARD or GROUP", true},
        {"[RULES]\nIN DROP -i eth0", ":2: 'eth0': expected an interface of the guest", true},
        {"[RULES]\nIN DROP -source 10.0.0.1 -dest ::1", ":2: '::1': the rule mixes IPv4 and IPv6", true},
        {"[RULES]\nIN SSH(DROP) -p udp", ":2: 'udp': the macro already has another value", true},
        {"[RULES]\nIN Web(ACCEPT) -dport 80", ":2: '80': the macro already has another value", false},
        {"[RULES]\nIN Ping(ACCEPT) -sport 7", ":2: '7': a port needs a protocol", false},
        {"[RULES]\nGROUP gone", ":2: 'gone': there is no such group", true},
        {"[RULSE]\nIN DROP", ":1: '[RULSE]': this file has no such section", true},
        {"[IPSET aa]\n10.0.0.256\n[RULES]\nIN ACCEPT -source +aa", ":2: '10.0.0.256': expected an address",
         false},
        {"[IPSET aa]\n10.0.0.256\n[RULES]\nIN DROP -source +aa", ":2: '10.0.0.256': expected an address",
         true},
        {"[OPTIONS]\npolicy_in: ACEPT", ":2: 'ACEPT': invalid value of policy_in; DROP applies", false}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *text = atl_arena_format(&arena, GUEST "%s\n", cases[i].text);
        struct sdn_fw_context context = {.input = firewall_case_input(text, &arena),
                                         .guest = firewall_case_file(text, "firewall/100.fw", &arena),
                                         .arena = &arena};
        struct atl_warnings warnings = {.arena = &arena};
        sdn_fw_file_check(context.input, context.guest, &warnings);
        const struct sdn_fw_chain chain =
            sdn_fw_port_chain(&context, firewall_case_file("", "nodes/n1/host.fw", &arena),
                              &(const struct sdn_port){.name = "tap100i0", .vmid = 100}, SDN_FW_IN);
        if (warnings.count == 0 || strstr(warnings.items[0].text, cases[i].warning) == NULL ||
            (chain.fault != NULL) != cases[i].breaks)
            fail_msg("%s: %s; %s", cases[i].text, warnings.count > 0 ? warnings.items[0].text : "no warning",
                     chain.fault != NULL ? chain.fault : "intact");
        assert_int_equal(chain.lines[chain.count - 1].verdict, SDN_FW_DROP);
    }
}

static const char *plan_change(const char *text, struct sdn_fw_objects *loaded, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_fw_objects wanted = firewall_case_compile(text, arena);
    *loaded = sdn_fw_objects_plan(&wanted, loaded->count > 0 ? loaded : NULL, &commands, arena);
    return atl_arena_strdup(arena, commands.length > 0 ? commands.data : "");
}

static void test_a_rule_repeats_and_extends_its_macro(void **)
{
    static const char *const cases[][2] = {
        {"SSH(ACCEPT) -p tcp -dport 22", "meta l4proto 6 th dport 22 counter accept"},
        {"SSH(ACCEPT) -p 6 -sport 1024:65535",
         "meta l4proto 6 th sport 1024-65535 th dport 22 counter accept"},
        {"Telnet(DROP) -p tcp", "meta l4proto 6 th dport 23 counter drop"},
        {"Ping(REJECT) -p icmp -icmp-type 8", "meta l4proto 1 @th,0,8 8 counter goto refuse"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *commands = plan_change(atl_arena_format(&arena, GUEST "[RULES]\nIN %s\n", cases[i][0]),
                                           &(struct sdn_fw_objects){0}, &arena);
        if (strstr(commands, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], commands);
    }
}

static void test_a_change_touches_only_its_objects(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_fw_objects loaded = {0};
    (void)plan_change(GUEST "[IPSET aa]\n10.0.0.1\n[RULES]\nIN DROP -source +aa\n", &loaded, &arena);
    assert_string_equal(
        plan_change(GUEST "[IPSET aa]\n10.0.0.2\n[RULES]\nIN DROP -source +aa\n", &loaded, &arena),
        "flush set bridge atoll_firewall guest100/aa/v4\nadd element bridge atoll_firewall guest100/aa/v4 { "
        "10.0.0.2 }\n");
    for (int i = 0; i < 2; i++) /* the last good chain keeps its set */
        assert_string_equal(plan_change(GUEST "[RULES]\nIN DROP -source +aa\n", &loaded, &arena), "");
    assert_non_null(
        strstr(plan_change(GUEST, &loaded, &arena), "delete set bridge atoll_firewall guest100/aa/v4"));
}

static void test_the_innermost_entry_of_a_set_decides(void **)
{
    uint32_t random = 1;
    for (int round = 0; round < 2000; round++) {
        ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
        struct sdn_fw_ranges ranges = {0};
        int ranks[32] = {0}; /* twice the length of the best prefix, plus 1 if it is included and 2 if not */
        for (int i = 0; i < 6; i++) {
            random = random * 1103515245U + 12345U;
            const uint32_t bits = (random >> 8) % 6;
            const uint32_t first = (random >> 16) % 32 >> bits << bits;
            const struct atl_ip_range range = {
                .first = first, .last = first + (1U << bits) - 1, .is_excluded = random >> 31};
            const int rank = 2 * (5 - (int)bits) + 1 + range.is_excluded;
            sdn_fw_ranges_add(&ranges, &range, &arena);
            for (uint32_t number = first; number <= range.last; number++)
                ranks[number] = rank > ranks[number] ? rank : ranks[number];
        }
        sdn_fw_ranges_settle(&ranges, &arena);
        for (uint32_t number = 0; number < ATL_COUNT(ranks); number++)
            assert_int_equal(sdn_fw_ranges_have(&ranges, number), ranks[number] % 2);
    }
}

static enum sdn_fw_verdict decide(const struct sdn_fw_chain *chain, const char *iface, const char *source,
                                  uint16_t port)
{
    struct atl_ip_range from;
    struct atl_ip_range to;
    assert_true(atl_ip_range_from_text(source, &from) && atl_ip_range_from_text("10.0.0.2", &to));
    const struct sdn_fw_packet packet = {
        .iface = iface, .source = from.first, .dest = to.first, .protocol = SDN_FW_TCP, .dport = port};
    return sdn_fw_chain_decide(chain, &packet)->verdict;
}

static void test_a_guest_behind_nat_is_neither_node_nor_management(void **)
{
    static const char text[] =
        "== firewall/cluster.fw\n[OPTIONS]\nenable: 1\n== nodes/n2/host.fw\n[RULES]\n"
        "IN ACCEPT -source +management -p tcp -dport 9100\nIN ACCEPT -i eth1 -p tcp -dport 8006\n"
        "IN ACCEPT -i eth0 -p tcp -dport 80\nIN ACCEPT -source 10.5.0.9\n";
    static const uint16_t closed[] = {22, 2379, 8006, 8100, 9100};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_fw_context context = {.input = firewall_case_input(text, &arena), .arena = &arena};
    const struct sdn_fw_peer peer = {.name = "n2",
                                     .facts = "10.0.0.2 address=eth0=10.0.0.2/24 address=eth1=10.9.0.2/24 "
                                              "address=vmbr0=10.10.20.1/24 private=vmbr0=10.10.20.1/24",
                                     .file = firewall_case_file(text, "nodes/n2/host.fw", &arena)};
    const struct sdn_fw_chain chain =
        sdn_fw_nat_chain(&context, &peer, sdn_fw_nat_sources(context.input, &arena));
    for (size_t i = 0; i < ATL_COUNT(closed); i++) {
        assert_int_equal(decide(&chain, "lab", "10.5.0.7", closed[i]), SDN_FW_DROP);
        assert_int_equal(decide(&chain, "vmbr0", "10.10.10.7", closed[i]), SDN_FW_DROP);
        assert_int_equal(decide(&chain, "lab", "10.5.0.9", closed[i]), SDN_FW_ACCEPT);
        assert_int_equal(decide(&chain, "wg0", "192.0.2.7", closed[i]),
                         SDN_FW_ACCEPT); /* the other node decides */
    }
    assert_int_equal(decide(&chain, "lab", "10.5.0.7", 80), SDN_FW_ACCEPT);
    const struct atl_list targets = sdn_fw_nat_targets(context.input, &peer, &arena);
    assert_true(targets.count == 2 && atl_list_has(&targets, "10.0.0.2") &&
                atl_list_has(&targets, "10.9.0.2"));
    assert_string_equal(sdn_fw_nat_translate(context.input, "10.5.0.7", "192.0.2.7", &arena), "10.0.0.1");
    assert_null(sdn_fw_nat_translate(context.input, "10.5.0.7", "10.10.10.7", &arena));
    assert_null(sdn_fw_nat_translate(context.input, "10.10.10.7", "192.0.2.7", &arena));
}

static void test_a_rule_follows_its_card_into_the_bridge(void **)
{
    static const char text[] =
        "== site\nmoved=eth0=vmbr5\n== firewall/cluster.fw\n[OPTIONS]\npolicy_in: ACCEPT\n"
        "[RULES]\nIN DROP -i eth0 -p tcp -dport 9999\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct sdn_fw_context context = {.input = firewall_case_input(text, &arena), .arena = &arena};
    const struct sdn_fw_chain chain =
        sdn_fw_node_chain(&context, firewall_case_file("", "nodes/n1/host.fw", &arena), SDN_FW_IN);
    assert_int_equal(decide(&chain, "eth0", "192.0.2.7", 9999), SDN_FW_DROP);
    assert_int_equal(decide(&chain, "vmbr5", "192.0.2.7", 9999), SDN_FW_DROP);
    assert_int_equal(decide(&chain, "vmbr0", "192.0.2.7", 9999), SDN_FW_ACCEPT);
}

/* The files are those of container 100 on n1, and of 101 on n2. */
static struct sdn_fw_holdings list_holdings(const char *own, const char *remote, struct atl_arena *arena)
{
    struct sdn_guest_nics nics = {0};
    sdn_guest_nics_read("nodes/n1/lxc/100.conf", own, arena, &nics);
    sdn_guest_nics_read("nodes/n2/lxc/101.conf", remote, arena, &nics);
    return sdn_fw_holdings_list(firewall_case_input("", arena)->zones, &(const struct sdn_reservations){0},
                                &nics, "n1", arena);
}

static void test_connections_end_with_their_holder(void **)
{
#define NET(last, bridge, ip) "net0: hwaddr=BC:24:11:00:00:0" last ",bridge=" bridge ",ip=" ip "/24\n"
    static const struct {
        const char *before[2];
        const char *after[2];
        const char *ended;
    } cases[] = {
        {{NET("1", "vmbr0", "10.10.10.5"), ""}, {NET("2", "vmbr0", "10.10.10.5"), ""}, "mac 10.10.10.5 "},
        {{NET("1", "vmbr0", "10.10.10.5"), ""}, {"", NET("1", "vmbr0", "10.10.10.5")}, ""}, /* a migration */
        {{NET("1", "vmbr0", "10.10.10.5"), NET("2", "vmbr0", "10.10.10.5")},
         {"", NET("2", "vmbr0", "10.10.10.5")},
         "mac 10.10.10.5 "},
        {{NET("1", "lab", "10.5.0.5"), NET("2", "lab", "10.5.0.5")},
         {"", NET("2", "lab", "10.5.0.5")},
         "mac "},
        {{"", NET("2", "lab", "10.5.0.5")}, {"", NET("2", "lab", "10.5.0.6")}, "10.5.0.5 "},
        {{NET("1", "lab", "192.0.2.1"), ""}, {"", ""}, "mac "}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct sdn_fw_holdings listed = list_holdings(cases[i].before[0], cases[i].before[1], &arena);
        ATL_BUF_AT_EXIT struct atl_buf saved = {0};
        sdn_fw_holdings_write(&listed, &saved);
        const struct sdn_fw_holdings before = sdn_fw_holdings_read(saved.data, &arena);
        const struct sdn_fw_holdings after = list_holdings(cases[i].after[0], cases[i].after[1], &arena);
        const struct sdn_fw_holdings ended = sdn_fw_holdings_ended(&before, &after, &arena);
        const char *text = "";
        for (size_t k = 0; k < ended.count; k++)
            text = atl_arena_format(&arena, "%s%s ", text,
                                    ended.items[k].address[0] != '\0' ? ended.items[k].address : "mac");
        assert_string_equal(text, cases[i].ended);
    }
}

static void test_ids_are_unique_within_each_section(void **)
{
    static const char text[] = "[RULES]\nIN DROP # [id=r0000001]\nIN DROP # [id=r0000001]\n"
                               "[group web]\nIN DROP # [id=r0000001]\n"
                               "[RULES]\nIN DROP # [id=r0000002]\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_fw_file *file = atl_fw_file_read(ATL_FW_CLUSTER_PATH, text, strlen(text), &arena);
    const struct atl_fw_entry *rules = atl_fw_section_find(file, ATL_FW_RULES, NULL)->entries;
    assert_string_equal(rules[0].name, "r0000001");
    assert_string_equal(rules[1].name, "r0000002");
    assert_string_equal(rules[2].name, "r0000003");
    assert_string_equal(atl_fw_section_find(file, ATL_FW_GROUP, "web")->entries[0].name, "r0000001");
}

static void test_a_new_rule_without_enable_is_on_if_it_refuses(void **)
{
    static const struct {
        const char *type;
        const char *action;
        bool is_on;
    } cases[] = {
        {"in", "DROP", true}, {"out", "REJECT", true}, {"in", "ACCEPT", false}, {"group", "drop", false}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        auto rule = pb_firewall_rule();
        const struct sdn_fw_params params = {.rule = &rule};
        pb_firewall_rule_set_type(&rule, cases[i].type);
        pb_firewall_rule_set_action(&rule, cases[i].action);
        assert_int_equal(sdn_fw_new_rule_is_on(&params, ATL_STORED_FORMAT), cases[i].is_on);
        assert_false(sdn_fw_new_rule_is_on(&params, ATL_STORED_FORMAT_UNNUMBERED));
        pb_firewall_rule_set_enable(&rule, !cases[i].is_on);
        assert_int_equal(sdn_fw_new_rule_is_on(&params, ATL_STORED_FORMAT), !cases[i].is_on);
    }
}

static void test_the_switch_of_a_guest_filters_unless_another_is_off(void **)
{
    static const struct {
        const char *cluster;
        const char *guest;
        const char *flag;
        const char *why_open;
    } cases[] = {{"", "enable: 1", "", ""},
                 {"", "", ",firewall=1", "the firewall of the guest is off"},
                 {"", "enable: 1", ",firewall=0", "the interface has firewall=0"},
                 {"enable: 0", "enable: 1", ",firewall=1", "the firewall of the cluster is off"},
                 {"", "enable: 1\nneeds_switches: 1", ",firewall=1", "the firewall of the cluster is off"},
                 {"enable: 1", "enable: 1\nneeds_switches: 1", "", "the interface lacks firewall=1"},
                 {"enable: 1", "enable: 1\nneeds_switches: 1", ",firewall=1", ""}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *text =
            atl_arena_format(&arena, "== firewall/cluster.fw\n[OPTIONS]\n%s\n" GUEST "[OPTIONS]\n%s\n",
                             cases[i].cluster, cases[i].guest);
        const char *net = atl_arena_format(&arena, "net0: bridge=vmbr0%s\n", cases[i].flag);
        const struct atl_fw_file *guest = firewall_case_file(text, "firewall/100.fw", &arena);
        struct sdn_fw_input *input = firewall_case_input(text, &arena);
        struct sdn_ports ports = {0};
        sdn_ports_read(net, strlen(net), 100, true, &arena, &ports);
        assert_string_equal(sdn_fw_why_open(input, guest, ports.ports) ?: "", cases[i].why_open);
        input->format = ATL_STORED_FORMAT_UNNUMBERED;
        assert_int_equal(sdn_fw_why_open(input, guest, ports.ports) == NULL, i == ATL_COUNT(cases) - 1);
    }
}

static void test_a_restore_keeps_the_switches_of_a_guest_that_is_on(void **)
{
    static const char *const cases[][3] = {
        {"[OPTIONS]\nenable: 0\n[RULES]\nIN DROP\n", "enable: 1", "[OPTIONS]\nenable: 1\n[RULES]\nIN DROP\n"},
        {"[OPTIONS]\nenable: 1\nneeds_switches: 1\n", "enable: 1", "[OPTIONS]\nenable: 1\n"},
        {"[OPTIONS]\nenable: 1\n", "enable: 1\nneeds_switches: 1",
         "[OPTIONS]\nenable: 1\nneeds_switches: 1\n"},
        {"[OPTIONS]\nenable: 0\n", "enable: 0", "unchanged"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *present = atl_arena_format(&arena, GUEST "[OPTIONS]\n%s\n", cases[i][1]);
        struct atl_fw_file *restored =
            atl_fw_file_read("firewall/100.fw", cases[i][0], strlen(cases[i][0]), &arena);
        assert_string_equal(
            atl_fw_keep_on(restored, firewall_case_file(present, "firewall/100.fw", &arena), &arena)
                ?: "unchanged",
            cases[i][2]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_switch_of_a_guest_filters_unless_another_is_off),
        cmocka_unit_test(test_a_restore_keeps_the_switches_of_a_guest_that_is_on),
        cmocka_unit_test(test_a_new_rule_without_enable_is_on_if_it_refuses),
        cmocka_unit_test(test_connections_end_with_their_holder),
        cmocka_unit_test(test_a_rule_follows_its_card_into_the_bridge),
        cmocka_unit_test(test_a_guest_behind_nat_is_neither_node_nor_management),
        cmocka_unit_test(test_ids_are_unique_within_each_section),
        cmocka_unit_test(test_files_compile_as_recorded),
        cmocka_unit_test(test_a_rule_repeats_and_extends_its_macro),
        cmocka_unit_test(test_a_fault_is_named_and_opens_nothing),
        cmocka_unit_test(test_a_change_touches_only_its_objects),
        cmocka_unit_test(test_the_innermost_entry_of_a_set_decides)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
