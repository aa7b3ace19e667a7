/* Text formats of a cluster: cluster.conf, etcd.yml, addresses and the join token. */
#include "atl_test.h"
#include "core/cluster/cluster_conf.h"
#include "core/cluster/witness_conf.h"
#include "core/view/status.h"

#define FINGERPRINT                                                                                          \
    "AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99"

static void cluster_conf_is_read_as_it_was_written(void **)
{
    for (enum config_cluster_state i = CONFIG_MOVING; i < CONFIG_CLUSTER_STATES; i++) {
        struct config_cluster_conf conf = {.state = i,
                                           .cluster = "demo",
                                           .address = "fd00::1",
                                           .endpoints = "[fd00::1]:2379,[fd00::2]:2379"};
        struct config_cluster_conf read;
        struct atl_buf text ATL_BUF_AT_EXIT = {0};
        config_cluster_conf_write(&conf, &text);
        assert_int_equal(config_cluster_conf_read(text.data, &read, NULL), ATL_OK);
        assert_int_equal(read.state, i);
        assert_string_equal(read.cluster, conf.cluster);
        assert_string_equal(read.address, conf.address);
        assert_string_equal(read.endpoints, conf.endpoints);
    }
}

static void half_a_cluster_conf_is_refused(void **)
{
    static const char *const texts[] = {
        "",
        "state: member\n",
        "state: alone\ncluster: a\naddress: 10.0.0.1\nendpoints: 10.0.0.1:2379\n",
        "state: member\ncluster: a\naddress: 10.0.0.1\nendpoints: \n",
        "cluster: a\naddress: 10.0.0.1\nendpoints: 10.0.0.1:2379\n",
    };
    for (size_t i = 0; i < ATL_COUNT(texts); i++) {
        struct config_cluster_conf conf = {.state = CONFIG_ALONE};
        assert_int_equal(config_cluster_conf_read(texts[i], &conf, NULL), ATL_E_INVALID);
        assert_int_equal(conf.state, CONFIG_ALONE);
    }
}

static void endpoints_are_the_voters_with_the_local_one_first(void **)
{
    struct config_corosync conf = {.count = 4,
                                   .nodes = {{.name = "a", .id = 1, .votes = 1, .links = {"10.0.0.1"}},
                                             {.name = "b", .id = 2, .votes = 1, .links = {"fd00::2"}},
                                             {.name = "c", .id = 3, .votes = 0, .links = {"10.0.0.3"}},
                                             {.name = "d", .id = 4, .votes = 1, .links = {"10.0.0.4"}}}};
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_cluster_endpoints(&conf, "b", &text);
    assert_string_equal(text.data, "[fd00::2]:2379,10.0.0.1:2379,10.0.0.4:2379");
    atl_buf_reset(&text);
    config_cluster_endpoints(&conf, "c", &text);
    assert_string_equal(text.data, "10.0.0.1:2379,[fd00::2]:2379,10.0.0.4:2379");
    atl_buf_reset(&text);
    conf.qdevice_host = "10.0.0.9";
    config_cluster_endpoints(&conf, "d", &text);
    assert_string_equal(text.data, "10.0.0.4:2379,10.0.0.1:2379,[fd00::2]:2379,10.0.0.9:2379");
}

static void witness_conf_is_read_as_it_was_written(void **)
{
    struct config_witness_conf conf = {.cluster = "demo",
                                       .address = "10.0.0.9",
                                       .generation = 3,
                                       .phase = CONFIG_ROTATION_USE,
                                       .gateways =
                                           "10.0.0.1:8006/" FINGERPRINT ",[fd00::2]:8006/" FINGERPRINT,
                                       .token_id = "0011aabb"};
    struct config_witness_conf read;
    struct config_gateway gateway;
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_witness_conf_write(&conf, &text);
    assert_int_equal(config_witness_conf_read(text.data, &read, NULL), ATL_OK);
    assert_string_equal(read.cluster, conf.cluster);
    assert_string_equal(read.address, conf.address);
    assert_string_equal(read.gateways, conf.gateways);
    assert_string_equal(read.token_id, conf.token_id);
    assert_int_equal(read.generation, 3);
    assert_int_equal(read.phase, CONFIG_ROTATION_USE);
    assert_int_equal(config_witness_gateway(&read, 5, &gateway, NULL), ATL_OK); /* the index wraps around */
    assert_string_equal(gateway.endpoint, "[fd00::2]:8006");
    assert_string_equal(gateway.fingerprint, FINGERPRINT);
    assert_int_equal(config_witness_gateway(&read, 0, &gateway, NULL), ATL_OK);
    assert_string_equal(gateway.endpoint, "10.0.0.1:8006");
    atl_buf_reset(&text);
    conf.token_id[0] = '\0'; /* like old files, which lack this line */
    config_witness_conf_write(&conf, &text);
    assert_int_equal(config_witness_conf_read(text.data, &read, NULL), ATL_OK);
    assert_string_equal(read.token_id, "");
}

static void half_a_witness_conf_is_refused(void **)
{
    static const char *const texts[] = {
        "",
        "cluster: a\naddress: 10.0.0.9\ngeneration: 1\nphase: drop\n",
        "cluster: a\naddress: 10.0.0.9\ngeneration: 1\nphase: done\ngateways: x\n",
        "cluster: a\naddress: 10.0.0.9\ngeneration: x\nphase: drop\ngateways: x\n",
        "cluster: a\naddress: w\ngeneration: 1\nphase: drop\ngateways: x\n",
    };
    struct config_witness_conf conf = {.generation = 7};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        assert_int_equal(config_witness_conf_read(texts[i], &conf, NULL), ATL_E_INVALID);
    assert_int_equal(conf.generation, 7);
    static const char *const gateways[] = {"", "10.0.0.1:8006", ("/" FINGERPRINT), "10.0.0.1:8006/AA:BB"};
    for (size_t i = 0; i < ATL_COUNT(gateways); i++) {
        struct config_gateway gateway;
        assert_true(atl_copy(conf.gateways, sizeof conf.gateways, gateways[i]));
        assert_int_equal(config_witness_gateway(&conf, 0, &gateway, NULL), ATL_E_INVALID);
    }
}

static void unreachable_addresses_are_refused(void **)
{
    assert_true(config_address_valid("10.77.0.1"));
    assert_true(config_address_valid("fd00::1"));
    assert_false(config_address_valid("127.0.0.1"));
    assert_false(config_address_valid("::1"));
    assert_false(config_address_valid("node1"));
    assert_false(config_address_valid(""));
}

static void etcd_starts_new_or_with_the_given_members(void **)
{
    struct config_etcd_local local = {
        .dir = "/var/x", .node = "n2", .address = "10.0.0.2", .cluster = "demo"};
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    config_etcd_yml_write(&local, &text);
    assert_non_null(strstr(text.data, "initial-cluster: 'n2=https://10.0.0.2:2380'\n"));
    assert_non_null(strstr(text.data, "initial-cluster-state: 'new'\n"));
    atl_buf_reset(&text);
    local.members = "n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380";
    config_etcd_yml_write(&local, &text);
    assert_non_null(strstr(text.data, "initial-cluster-state: 'existing'\n"));
    assert_non_null(
        strstr(text.data, "initial-cluster: 'n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380'\n"));
    /* the limits that the backend needs, and mandatory client certificates */
    assert_non_null(strstr(text.data, "max-txn-ops: 1024\n"));
    assert_non_null(strstr(text.data, "max-request-bytes: 8388608\n"));
    const char *first = strstr(text.data, "client-cert-auth: true\n");
    assert_non_null(first);
    assert_non_null(strstr(first + 1, "client-cert-auth: true\n"));
    assert_null(strstr(text.data, "http://"));
}

static void a_join_token_is_one_word(void **)
{
    static const char token_text[] =
        "[fd00::1]:8006/" FINGERPRINT "/0011aabb.00112233445566778899aabbccddeeff";
    struct config_join_token token;
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    assert_int_equal(config_join_token_read(token_text, &token, NULL), ATL_OK);
    assert_string_equal(token.endpoint, "[fd00::1]:8006");
    assert_string_equal(token.fingerprint, FINGERPRINT);
    assert_string_equal(token.secret, "0011aabb.00112233445566778899aabbccddeeff");
    config_join_token_write(&token, &text);
    assert_string_equal(text.data, token_text);

    ATL_FREE_AT_EXIT char *pasted = atl_format(" \t%s \r\n", token_text);
    assert_int_equal(config_join_token_read(pasted, &token, NULL), ATL_OK);
    assert_string_equal(token.endpoint, "[fd00::1]:8006");
    assert_string_equal(token.secret, "0011aabb.00112233445566778899aabbccddeeff");
}

static void an_invalid_join_token_is_refused(void **)
{
    static const char *const words[] = {
        "",
        "/",
        "//",
        "10.0.0.1:8006",
        "10.0.0.1:8006/" FINGERPRINT,
        "10.0.0.1:8006/" FINGERPRINT "/",
        "10.0.0.1:8006/" FINGERPRINT "/secret",
        "10.0.0.1/" FINGERPRINT "/0011aabb.0011",
        "10.0.0.1:8006/AA:BB/0011aabb.0011",
        "10.0.0.1:8006/" FINGERPRINT "/0011aabb.00112233445566778899aabbccddeeff00112233445566778899",
    };
    for (size_t i = 0; i < ATL_COUNT(words); i++) {
        struct config_join_token token;
        struct atl_error error = {0};
        assert_int_equal(config_join_token_read(words[i], &token, &error), ATL_E_INVALID);
        assert_string_equal(error.field, "token");
    }
}

static void nodes_come_and_go_with_their_membership(void **)
{
    struct config_status *status = config_status_new();
    size_t count = 0;
    config_status_node(status, "n2");
    config_status_node(status, "n1");
    config_status_node(status, "n3");
    config_status_member(status, "n2", true);
    config_status_member(status, "n9", true);
    struct config_node_row *const *rows = config_status_nodes(status, &count);
    assert_int_equal(count, 3);
    assert_string_equal(rows[1]->row.status, "online");
    config_status_member(status, "n2", false);
    assert_string_equal(rows[1]->row.status, "offline");
    config_status_forget_node(status, "n1");
    config_status_forget_node(status, "n9");
    rows = config_status_nodes(status, &count);
    assert_int_equal(count, 2);
    assert_string_equal(rows[0]->name, "n2");
    assert_string_equal(rows[1]->name, "n3");
    config_status_free(&status);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cluster_conf_is_read_as_it_was_written),
        cmocka_unit_test(half_a_cluster_conf_is_refused),
        cmocka_unit_test(endpoints_are_the_voters_with_the_local_one_first),
        cmocka_unit_test(witness_conf_is_read_as_it_was_written),
        cmocka_unit_test(half_a_witness_conf_is_refused),
        cmocka_unit_test(unreachable_addresses_are_refused),
        cmocka_unit_test(etcd_starts_new_or_with_the_given_members),
        cmocka_unit_test(a_join_token_is_one_word),
        cmocka_unit_test(an_invalid_join_token_is_refused),
        cmocka_unit_test(nodes_come_and_go_with_their_membership),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
