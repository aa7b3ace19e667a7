/* Changes of the host's network: recorded edits with their steps, and the verdict on a change. */
#include "atl_test.h"

#include "apply/host/diff.h"
#include "atoll/network/v1/root.atl.h"
#include "core/host/edit.h"
#include "core/host/ifupdown2.h"
#include "core/host/transition.h"
#include "core/host/trial.h"
#include "core/host/uplink.h"
#include "pure/codec/codec.h"

#define FOLDER "services/sdn-agent/tests/interfaces/"

struct bench {
    struct atl_arena arena;
    struct atl_buf out;
    struct sdn_state state;
    const struct sdn_host_config *config;
};

static char *read_case(const char *name, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *top = getenv("ATL_SOURCE_DIR");
    assert_true(
        atl_test_read(atl_arena_format(arena, "%s/" FOLDER "%s", top != NULL ? top : ".", name), &text));
    return atl_arena_strndup(arena, text.data, text.length);
}

static const struct sdn_host_config *parse(const char *text, struct atl_arena *arena)
{
    struct sdn_host_config *config = atl_arena_new(arena, struct sdn_host_config);
    *config = (struct sdn_host_config){.path = "interfaces", .text = text};
    assert_int_equal(sdn_interfaces_read(text, strlen(text), arena, &config->file, NULL), ATL_OK);
    assert_null(config->file.fault);
    return config;
}

static void record_steps(struct bench *bench, const struct sdn_host_config *after, enum sdn_engine engine)
{
    struct sdn_transition plan = {
        .before = bench->config, .after = after, .state = &bench->state, .engine = engine};
    sdn_transition_plan(&plan, &bench->arena);
    atl_buf_printf(&bench->out, "%s: down [%s] reset [%s] up [%s]\n",
                   engine == SDN_ENGINE_IFUPDOWN ? "ifupdown" : "ifupdown2",
                   sdn_name_list_join(&plan.down, " ", &bench->arena),
                   sdn_name_list_join(&plan.resets, "; ", &bench->arena),
                   sdn_name_list_join(&plan.up, " ", &bench->arena));
}

static void record_change(struct bench *bench, const char *text)
{
    const struct sdn_host_config *after = parse(text, &bench->arena);
    const struct sdn_host_conflict *conflict =
        sdn_host_check(&bench->config->file, &after->file, &bench->state.links, &bench->arena);
    if (conflict != NULL) {
        atl_buf_printf(&bench->out, "conflict: %s: %s\n", conflict->field, conflict->text);
        return;
    }
    const char *diff = sdn_host_diff("interfaces", bench->config->text, text, &bench->arena);
    atl_buf_text(&bench->out, diff != NULL ? strstr(diff, "@@") : "no change\n");
    record_steps(bench, after, SDN_ENGINE_IFUPDOWN);
    record_steps(bench, after, SDN_ENGINE_IFUPDOWN2);
    bench->config = after;
}

static void record_request(struct bench *bench, const char *json)
{
    ProtobufCMessage *request = NULL;
    struct atl_error err = {0};
    const char *text = NULL;
    atl_buf_printf(&bench->out, "== %s\n", json);
    assert_atl_ok(atl_json_decode(&atl_msg_network_v1_StageInterface, json, strlen(json), &bench->arena,
                                  &request, &err),
                  &err);
    if (sdn_host_edit(bench->config, &bench->state.links, (const void *)request, &bench->arena, &text,
                      &err) == ATL_OK)
        record_change(bench, text);
    else
        atl_buf_printf(&bench->out, "refused: %s: %s\n", err.field, err.text);
}

static void requests_change_only_their_lines_as_recorded(void **)
{
    struct sdn_link links[] = {{.name = "eno1", .index = 2, .physical = true, .up = true},
                               {.name = "eno2", .index = 3, .physical = true},
                               {.name = "eno3", .index = 4, .physical = true},
                               {.name = "vmbr9", .index = 5, .kind = "bridge", .up = true}};
    const struct sdn_uplink_move move = {.uplink = "eno1", .bridge = "vmbr0", .mac = "02:00:00:00:00:01"};
    struct bench bench = {.state.links = {.links = links, .count = ATL_COUNT(links)}};
    const char *text = NULL;
    sdn_links_index(&bench.state.links, &bench.arena);
    bench.config = parse(read_case("edit.in", &bench.arena), &bench.arena);
    char *rest = read_case("edit.requests", &bench.arena);
    for (const char *line; *(line = strsep(&rest, "\n")) != '\0';)
        record_request(&bench, line);
    atl_buf_text(&bench.out, "== the uplink\n");
    assert_int_equal(sdn_uplink_edit(bench.config, &bench.state.links, &move, &bench.arena, &text, NULL),
                     ATL_OK);
    record_change(&bench, text);
    atl_test_golden(FOLDER "edit.out", bench.out.data);
    atl_buf_done(&bench.out);
    atl_arena_done(&bench.arena);
}

static void the_difference_hides_wireless_keys(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *diff = sdn_host_diff("interfaces", "iface wl0 inet dhcp\n wpa-psk hidden\n",
                                     "iface wl0 inet dhcp\n wpa-psk hidden\n mtu 1400\n", &arena);
    assert_non_null(strstr(diff, "+ mtu 1400\n"));
    assert_null(strstr(diff, " hidden"));
}

static void a_new_connection_does_not_make_up_for_a_cluster_link(void **)
{
    const char *reason = NULL;
    struct sdn_trial_view view = {.order = "", .route_fault = "route", .has_new_connection = true};
    assert_int_equal(sdn_trial_judge(&view, &reason), SDN_TRIAL_CONFIRM);
    view.cluster_fault = "link";
    assert_int_equal(sdn_trial_judge(&view, &reason), SDN_TRIAL_WAIT);
    view.is_overdue = true;
    assert_int_equal(sdn_trial_judge(&view, &reason), SDN_TRIAL_ROLL_BACK);
    assert_string_equal(reason, "link");
}

static const char *edit_text(const struct sdn_host_config *config, const char *json, struct atl_arena *arena)
{
    ProtobufCMessage *request = NULL;
    struct atl_error err = {0};
    const char *text = NULL;
    assert_atl_ok(
        atl_json_decode(&atl_msg_network_v1_StageInterface, json, strlen(json), arena, &request, &err), &err);
    assert_atl_ok(
        sdn_host_edit(config, &(const struct sdn_links){0}, (const void *)request, arena, &text, &err), &err);
    return text;
}

static void a_mistyped_key_stays_and_ovs_mtu_is_the_mtu(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_host_config *config =
        parse("iface vmbr1 inet manual\n bridge-ports none\n bridge-stop off\n"
              "iface vmbr2 inet manual\n ovs_type OVSBridge\n ovs_mtu 9000\n",
              &arena);
    assert_int_equal(config->file.warnings.count, 1);
    assert_string_equal(sdn_iface_mtu(&config->file.ifaces[1])->value, "9000");
    const char *text = edit_text(
        config, "{\"action\":\"set\",\"iface\":\"vmbr2\",\"settings\":{\"type\":\"OVSBridge\",\"mtu\":1500}}",
        &arena);
    assert_non_null(strstr(text, " bridge-stop off\n"));
    assert_string_equal(strstr(text, " ovs_type"), " ovs_type OVSBridge\n ovs_mtu 1500\n");
}

static void a_second_vlan_aware_bridge_turns_the_option_of_ifupdown2_on(void **)
{
#define AWARE(name) "iface " name " inet manual\n bridge-ports none\n bridge-vlan-aware yes\n"
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_file *two = &parse(AWARE("vmbr0") AWARE("vmbr1"), &arena)->file;
    static const char debian[] = "# a comment\n" SDN_IFUPDOWN2_OPTION "=0\nother=0\n";
    const char *changed = sdn_ifupdown2_settings(debian, two, &arena);
    assert_string_equal(changed, "# a comment\n" SDN_IFUPDOWN2_OPTION "=1\nother=0\n");
    assert_null(sdn_ifupdown2_settings(changed, two, &arena));
    assert_null(sdn_ifupdown2_settings(debian, &parse(AWARE("vmbr0"), &arena)->file, &arena));
    assert_string_equal(sdn_ifupdown2_settings("other=0", two, &arena),
                        "other=0\n" SDN_IFUPDOWN2_OPTION "=1\n");
}

static void a_change_keeps_the_ports_of_all_lines(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_host_config *config = parse("iface vmbr1 inet manual\n bridge-ports ena\n bridge_ports "
                                                 "enb\niface vmbr1 inet6 manual\n bridge-ports enc\n",
                                                 &arena);
    assert_string_equal(sdn_iface_get(&config->file.ifaces[0], "bridge-ports"), "ena enb enc");
    assert_int_equal(config->file.warnings.count, 0);
    static const char json[] =
        "{\"action\":\"set\",\"iface\":\"vmbr1\",\"settings\":{\"type\":\"bridge\",\"mtu\":1400}}";
    const char *text = edit_text(config, json, &arena);
    assert_string_equal(sdn_iface_get(&parse(text, &arena)->file.ifaces[0], "bridge-ports"), "ena enb enc");
}

static void the_commands_of_other_interfaces_follow_the_uplink(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn_uplink_move move = {.uplink = "eth0", .bridge = "vmbr0"};
    const struct sdn_host_config *config = parse(
        "iface eth0 inet dhcp\niface vmbr1 inet manual\n bridge-ports none\n"
        " post-up iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE\n post-up tc qdisc add dev eth0 root "
        "fq\n"
        " post-up sysctl net.ipv4.conf.eth0.proxy_arp=1\n post-up iptables -A INPUT -i eth0.5 -j DROP\n",
        &arena);
    const char *text = NULL;
    assert_int_equal(sdn_uplink_edit(config, &(const struct sdn_links){0}, &move, &arena, &text, NULL),
                     ATL_OK);
    assert_non_null(strstr(
        text, "-o vmbr0 -j MASQUERADE\n post-up tc qdisc add dev eth0 root fq\n"
              " post-up sysctl net.ipv4.conf.vmbr0.proxy_arp=1\n post-up iptables -A INPUT -i eth0.5 "));
    const struct sdn_name_list notes = sdn_uplink_notes(config, &move, &arena);
    assert_string_equal(
        sdn_name_list_join(&notes, "\n", &arena),
        "interfaces:4: 'post-up' of vmbr1 names eth0; it changes to vmbr0\n"
        "interfaces:5: 'post-up' of vmbr1 names eth0; it stays, so check whether it needs vmbr0\n"
        "interfaces:6: 'post-up' of vmbr1 names eth0; it changes to vmbr0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_commands_of_other_interfaces_follow_the_uplink),
        cmocka_unit_test(a_change_keeps_the_ports_of_all_lines),
        cmocka_unit_test(a_mistyped_key_stays_and_ovs_mtu_is_the_mtu),
        cmocka_unit_test(a_second_vlan_aware_bridge_turns_the_option_of_ifupdown2_on),
        cmocka_unit_test(requests_change_only_their_lines_as_recorded),
        cmocka_unit_test(the_difference_hides_wireless_keys),
        cmocka_unit_test(a_new_connection_does_not_make_up_for_a_cluster_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
