/* The settings that tie a guest to nodes. */
#include "atl_test.h"

#include "pure/config/files.h"
#include "pure/guest/ties.h"

static const char zones[] = "simple: one\n\tnodes n1\n\nsimple: two\n\tnodes n1,n2\n\nsimple: all\n";
static const char vnets[] = "vnet: here\n\tzone one\n\nvnet: both\n\tzone two\n\nvnet: wide\n\tzone all\n";
static const char rules[] = "node-affinity: a\n\tresources vm:101,ct:102\n\tnodes n1:2\n\tstrict 1\n\n"
                            "node-affinity: b\n\tresources vm:103\n\tnodes n1,n2\n\tstrict 1\n\n"
                            "node-affinity: c\n\tresources vm:104\n\tnodes n1\n\n"
                            "node-affinity: d\n\tresources vm:105\n\tnodes n1\n\tstrict 1\n\tdisable 1\n";

static void each_tie_is_named(void **)
{
    static const struct {
        const char *sid, *config, *cause;
    } rows[] = {
        {"vm:100", "memory: 64\nhostpci3: 0000:01:00.0\n", "hostpci3 is a device of the host"},
        {"vm:100", "usb0: spice\nusb1: host=1-2", "usb1 is a device of the host"},
        {"vm:100", "usb0: spice\n[old]\nusb1: host=1-2\nnet0: virtio,bridge=here\n", "-"},
        {"ct:100", "net0: bridge=both\nnet2: name=a,bridge=here,tag=4\n",
         "net2 is on vnet 'here', which no other node has"},
        {"vm:100", "net0: virtio,bridge=both\nnet1: virtio,bridge=wide\nnet2: virtio\n", "-"},
        {"ct:102", "", "a strict rule allows only one node"},
        {"vm:103", "", "-"},
        {"vm:104", "", "-"},
        {"vm:105", "", "-"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_ties ties =
        atl_ties_read(&(struct atl_ties_files){.zones = zones, .vnets = vnets, .rules = rules}, &arena);
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const char *cause = atl_ties_describe(&ties, rows[i].sid, rows[i].config, "n1", &arena).text;
        assert_string_equal(cause != NULL ? cause : "-", rows[i].cause);
    }
}

static void a_restricted_group_of_one_node_ties_resources_without_a_node_rule(void **)
{
    static const char groups[] = "group: one\n\tnodes n1:2\n\trestricted 1\n\n"
                                 "group: two\n\tnodes n1,n2\n\trestricted 1\n\n"
                                 "group: loose\n\tnodes n1\n";
    static const char resources[] =
        "ct: 200\n\tgroup one\n\nvm: 201\n\tgroup two\n\nvm: 202\n\tgroup loose\n\n"
        "vm: 203\n\tgroup missing\n\nvm: 204\n\nvm: 101\n\tgroup one\n\n"
        "vm: 104\n\tgroup one\n\nvm: 105\n\tgroup one\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_ties ties = atl_ties_read(
        &(struct atl_ties_files){.rules = rules, .groups = groups, .resources = resources}, &arena);
    assert_string_equal(atl_list_to_text(&ties.restricted, &arena), "ct:200,vm:105");
    assert_string_equal(atl_ties_describe(&ties, "ct:200", "", "n1", &arena).text,
                        "its restricted group allows only one node");
    assert_null(atl_ties_describe(&ties, "vm:104", "", "n1", &arena).text);
}

static void only_vnets_of_limited_zones_are_listed(void **)
{
    static const char config[] =
        "net0: virtio,bridge=wide\nnet1: virtio,bridge=both\nnet2: virtio,bridge=vmbr0\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_FREE_AT_EXIT char *plain = atl_file_plain(ATL_TIES_VNETS, vnets, strlen(vnets));
    struct atl_ties ties = atl_ties_read(&(struct atl_ties_files){.zones = zones, .vnets = plain}, &arena);
    const struct atl_vnet_tie *found = atl_ties_find_vnets(&ties, config, &arena);
    assert_string_equal(found[0].key, "net1");
    assert_string_equal(atl_list_to_text(&found[0].nodes, &arena), "n1,n2");
    assert_null(found[1].key);
    ties = atl_ties_read(&(struct atl_ties_files){0}, &arena);
    assert_null(atl_ties_find_vnets(&ties, config, &arena)->key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_tie_is_named),
        cmocka_unit_test(a_restricted_group_of_one_node_ties_resources_without_a_node_rule),
        cmocka_unit_test(only_vnets_of_limited_zones_are_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
