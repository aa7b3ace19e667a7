/* /etc/network/interfaces: recorded cases, addresses and API output. */
#include "atl_test.h"

#include "core/plan.h"

static void dump_list(struct atl_buf *out, const char *name, char **items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        atl_buf_printf(out, "  %s[%zu]=%s\n", name, i, items[i]);
}

static void dump_text(struct atl_buf *out, const char *name, const char *text)
{
    if (text == NULL)
        return;
    atl_buf_printf(out, "  %s=", name);
    for (; *text != '\0'; text++)
        atl_buf_text(out, *text == '\n' ? "\\n" : (const char[]){*text, '\0'});
    atl_buf_char(out, '\n');
}

static void dump_number(struct atl_buf *out, const char *name, int has, int64_t number)
{
    if (has)
        atl_buf_printf(out, "  %s=%" PRId64 "\n", name, number);
}

static void dump(struct atl_buf *out, const Atoll__Network__V1__Interface *i)
{
    atl_buf_printf(out, "%s (%s)\n", i->iface, i->type);
    dump_number(out, "autostart", i->has_autostart, i->autostart);
    dump_number(out, "exists", i->has_exists, i->exists);
    dump_number(out, "active", i->has_active, i->active);
    dump_number(out, "priority", i->has_priority, i->priority);
    dump_text(out, "method", i->method);
    dump_text(out, "address", i->address);
    dump_text(out, "netmask", i->netmask);
    dump_text(out, "cidr", i->cidr);
    dump_text(out, "gateway", i->gateway);
    dump_text(out, "method6", i->method6);
    dump_text(out, "cidr6", i->cidr6);
    dump_text(out, "gateway6", i->gateway6);
    dump_number(out, "netmask6", i->has_netmask6, i->netmask6);
    dump_list(out, "families", i->families, i->n_families);
    dump_list(out, "options", i->options, i->n_options);
    dump_list(out, "options6", i->options6, i->n_options6);
    dump_text(out, "comments", i->comments);
    dump_text(out, "bridge_ports", i->bridge_ports);
    dump_text(out, "bridge_stp", i->bridge_stp);
    dump_text(out, "bridge_fd", i->bridge_fd);
    dump_text(out, "bridge_vids", i->bridge_vids);
    dump_number(out, "bridge_vlan_aware", i->has_bridge_vlan_aware, i->bridge_vlan_aware);
    dump_text(out, "slaves", i->slaves);
    dump_text(out, "bond_mode", i->bond_mode);
    dump_text(out, "vlan-raw-device", i->vlan_raw_device);
    dump_number(out, "vlan-id", i->has_vlan_id, i->vlan_id);
    dump_number(out, "mtu", i->has_mtu, i->mtu);
    dump_text(out, "ovs_ports", i->ovs_ports);
}

static const char *in_tree(const char *name)
{
    static char path[4096];
    const char *top = getenv("ATL_SOURCE_DIR");
    (void)snprintf(path, sizeof path, "%s/services/sdn-agent/tests/interfaces/%s", top != NULL ? top : ".",
                   name);
    return path;
}

static void a_host_with_every_kind_of_interface_is_shown_as_recorded(void **)
{
    struct atl_arena arena = {0};
    struct atl_buf text = {0};
    struct atl_buf out = {0};
    struct sdn_file file = {0};
    struct atl_error err = {0};
    assert_true(atl_test_read(in_tree("host.in"), &text));
    assert_atl_ok(sdn_interfaces_read(text.data, text.length, &arena, &file, &err), &err);
    struct sdn_link links[] = {{.name = "lo", .index = 1, .up = true},
                               {.name = "wlp2s0", .index = 2, .physical = true},
                               {.name = "eno1", .index = 3, .physical = true, .up = true},
                               {.name = "vmbr0", .index = 4, .kind = "bridge", .up = true},
                               {.name = "tap100i0", .index = 5, .kind = "tun", .up = true}};
    struct sdn_links all = {.links = links, .count = ATL_COUNT(links)};
    Atoll__Network__V1__Interface **list = NULL;
    size_t count = 0;
    sdn_links_index(&all, &arena);
    sdn_show(&file, &all, &arena, &list, &count);
    for (size_t i = 0; i < count; i++)
        dump(&out, list[i]);
    for (size_t i = 0; i < file.source_count; i++)
        atl_buf_printf(&out, "source %s\n", file.sources[i]);
    for (size_t i = 0; i < file.unknown_count; i++)
        atl_buf_printf(&out, "kept %s\n", file.unknown[i]);
    atl_buf_printf(&out, "dropped %zu\n", file.dropped);
    atl_test_golden("services/sdn-agent/tests/interfaces/host.out", out.data);
    atl_buf_done(&out);
    atl_buf_done(&text);
    atl_arena_done(&arena);
}

static void addresses_take_a_prefix_or_a_netmask(void **)
{
    static const struct {
        const char *address;
        const char *netmask;
        const char *text; /* NULL: refused */
        int prefix;
    } cases[] = {
        {"10.0.0.1/24", NULL, "10.0.0.1", 24},
        {"10.0.0.1", "255.255.255.0", "10.0.0.1", 24},
        {"10.0.0.1", "24", "10.0.0.1", 24},
        {"10.0.0.1", "255.255.255.255", "10.0.0.1", 32},
        {"10.0.0.1", "0.0.0.0", "10.0.0.1", 0},
        {"10.0.0.1", NULL, "10.0.0.1", 32},
        {"fd00::1/64", NULL, "fd00::1", 64},
        {"FD00:0::1", "48", "fd00::1", 48},
        {"10.0.0.1/33", NULL, NULL, 0},
        {"10.0.0.1/", NULL, NULL, 0},
        {"10.0.0.1/2a", NULL, NULL, 0},
        {"10.0.0.1", "255.0.255.0", NULL, 0},
        {"10.0.0.256", NULL, NULL, 0},
        {"fd00::1/129", NULL, NULL, 0},
        {"", NULL, NULL, 0},
        {"host", NULL, NULL, 0},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_cidr address;
        enum atl_code code = sdn_address_parse(cases[i].address, cases[i].netmask, &address, NULL);
        if (cases[i].text == NULL) {
            assert_int_equal(code, ATL_E_INVALID);
            continue;
        }
        assert_int_equal(code, ATL_OK);
        assert_string_equal(address.text, cases[i].text);
        assert_int_equal(address.prefix, cases[i].prefix);
    }
}

static void the_type_filter_selects_matching_interfaces(void **)
{
    Atoll__Network__V1__Interface bridge = ATOLL__NETWORK__V1__INTERFACE__INIT;
    char word[] = "bridge";
    bridge.type = word;
    assert_true(sdn_show_passes(&bridge, NULL));
    assert_true(sdn_show_passes(&bridge, "bridge"));
    assert_true(sdn_show_passes(&bridge, "any_bridge"));
    assert_true(sdn_show_passes(&bridge, "any_local_bridge"));
    assert_true(sdn_show_passes(&bridge, "include_sdn"));
    assert_false(sdn_show_passes(&bridge, "eth"));
    assert_false(sdn_show_passes(&bridge, "OVSBridge"));
}

static void binary_or_oversized_files_are_rejected(void **)
{
    struct atl_arena arena = {0};
    struct sdn_file file = {0};
    char *large = atl_alloc0(SDN_TEXT_MAX + 2);
    memset(large, 'a', SDN_TEXT_MAX + 1);
    assert_int_equal(sdn_interfaces_read("auto \0lo", 8, &arena, &file, NULL), ATL_E_INVALID);
    assert_int_equal(sdn_interfaces_read(large, SDN_TEXT_MAX + 1, &arena, &file, NULL), ATL_E_LIMIT);
    assert_int_equal(sdn_interfaces_read(large, SDN_TEXT_MAX, &arena, &file, NULL), ATL_OK);
    free(large);
    atl_arena_done(&arena);
}

/* Returns the API output, the bridge settings and the warnings as text. */
static const char *describe_file(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct sdn_file file = {.warnings.file = "interfaces"};
    struct sdn_bridge_configs *bridge_configs = atl_arena_new(arena, struct sdn_bridge_configs);
    const struct sdn_links links = {0};
    Atoll__Network__V1__Interface **list = NULL;
    size_t count = 0;
    assert_int_equal(sdn_interfaces_read(text, strlen(text), arena, &file, NULL), ATL_OK);
    sdn_show(&file, &links, arena, &list, &count);
    for (size_t i = 0; i < count; i++)
        dump(&out, list[i]);
    sdn_bridge_configs_read(&file, arena, bridge_configs);
    const struct sdn_bridge_config *bridge_config = bridge_configs->items;
    atl_buf_printf(&out, "make=%d nat=%d dhcp=%d addresses=%zu\n", bridge_config->may_create,
                   bridge_config->nat, bridge_config->dhcp, bridge_config->address_count);
    for (size_t i = 0; i < bridge_configs->warnings.count; i++)
        atl_buf_printf(&out, "%s\n", bridge_configs->warnings.items[i].text);
    return atl_arena_strndup(arena, out.data, out.length);
}

static const char plain_bridge[] = "auto b0\niface b0 inet static\n address 10.0.0.1/24\n bridge-ports none\n"
                                   " atoll-nat yes\n atoll-dhcp-range 10.0.0.5 10.0.0.9\n# B\u00fcro\n";

static void other_spellings_mean_the_same(void **)
{
    static const char *const texts[] = {
        "\ufeffauto b0\r\niface b0 inet static\r\n address \\\r\n 10.0.0.1/24\r\n bridge-ports none\r\n"
        " atoll-nat yes\r\n atoll-dhcp-range 10.0.0.5, 10.0.0.9\r\n# B\u00fcro",
        "# C:\\\nAuto b0 # LAN\nIface b0 INET Static # LAN\nAddress = 10.0.0.1 / 24 # ours\n"
        "Bridge_Ports: None\natoll-nat=\"Yes\"\natoll-dhcp-range 10.0.0.5\t10.0.0.9 # few\n# B\u00fcro\n",
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *plain = describe_file(plain_bridge, &arena);
    assert_string_equal(strstr(plain, "make="), "make=1 nat=1 dhcp=1 addresses=1\n");
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        assert_string_equal(describe_file(texts[i], &arena), plain);
    const char *latin = describe_file(atl_arena_format(&arena, "# B\374ro\n%s", plain_bridge), &arena);
    assert_string_equal(latin, plain); /* a comment in another encoding must not cost the node its network */
}

static void a_warning_names_file_line_and_word(void **)
{
    static const char *const cases[][2] = {
        {"bridge_prts eno1", "8: 'bridge_prts': unknown key (did you mean 'bridge-ports'?)"},
        {"atoll-dns yes", "8: 'atoll-dns': unknown key"},
        {"atoll-nat no", "8: 'atoll-nat': an earlier line"},
        {"bridge-vlan-aware ja", "8: 'ja': bridge-vlan-aware must be yes or no"},
        {"address 10.0.0.300/24", "8: '10.0.0.300/24': address must be"},
        {"gateway router", "8: 'router': gateway must be"},
        {"mtu 9k", "8: '9k': mtu must be a whole number"},
        {"mtu 5", "8: '5': mtu must be 576"},
        {"ifce b1 inet static\n address 10.1.0.1/24", "8: 'ifce': did you mean"},
        {"iface b1 static\n address 10.1.0.1/24", "8: 'static': expected inet"},
        {"iface b1 inet fixed", "8: 'fixed': expected a method"},
        {"iface b1 inet manual\n atoll-nat yes", "9: 'yes': atoll-nat works only on a bridge"},
        {"auto b0\n mtu 9000", "9: 'mtu': expected auto, iface or source"},
        {"auto b1", "8: 'b1': no inet or inet6 stanza"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const char *got = describe_file(atl_arena_format(&arena, "%s%s", plain_bridge, cases[i][0]), &arena);
        if (strstr(got, atl_arena_format(&arena, "nat=1 dhcp=1 addresses=1\ninterfaces:%s", cases[i][1])) ==
            NULL)
            fail_msg("%s: %s", cases[i][0], got);
    }
}

static void commands_stay_whole_and_wireless_keys_are_hidden(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *got =
        describe_file("iface wl0 inet dhcp\n up echo 'A # b'\n wpa-psk hidden\n dns-search lan\n", &arena);
    assert_non_null(strstr(got, "=up echo 'A # b'\n"));
    assert_null(strstr(got, "hidden"));
    assert_null(strstr(got, "interfaces:"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_with_every_kind_of_interface_is_shown_as_recorded),
        cmocka_unit_test(other_spellings_mean_the_same),
        cmocka_unit_test(a_warning_names_file_line_and_word),
        cmocka_unit_test(commands_stay_whole_and_wireless_keys_are_hidden),
        cmocka_unit_test(addresses_take_a_prefix_or_a_netmask),
        cmocka_unit_test(the_type_filter_selects_matching_interfaces),
        cmocka_unit_test(binary_or_oversized_files_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
