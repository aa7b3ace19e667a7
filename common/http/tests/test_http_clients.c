/* Client addresses and shares. */
#include "atl_test.h"

#include "http/core/address.h"
#include "http/core/shares.h"

static struct atl_ip address(const char *text)
{
    struct atl_ip result = {{0}};
    assert_true(atl_ip_from_text(text, strlen(text), &result));
    return result;
}

static void only_trusted_proxies_name_the_client(void **)
{
    static const char *const rows[][4] = {
        /* peer, first header line, second line, client */
        {"10.0.0.128", "", "192.0.2.1", "10.0.0.128"},
        {"10.0.0.127", "", "192.0.2.1", "192.0.2.1"},
        {"10.0.0.1", "192.0.2.8", "192.0.2.9, 192.0.2.1", "192.0.2.1"},
        {"fd00::1", "192.0.2.9,192.0.2.1:443", "10.0.0.2 , 10.0.0.3", "192.0.2.1"},
        {"::ffff:10.0.0.1", "", "[2001:DB8::1]:443", "2001:db8::1"},
        {"10.0.0.1", "192.0.2.8", "192.0.2.9, unknown", "10.0.0.1"},
    };
    struct atl_http_proxies proxies;
    assert_int_equal(atl_http_proxies_from_text("10.0.0.0/25, fd00::1", &proxies, NULL), ATL_OK);
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct atl_http_header headers[] = {{"x-forwarded-for", rows[i][1]}, {"x-forwarded-for", rows[i][2]}};
        const struct atl_http_head head = {.headers = headers, .header_count = ATL_COUNT(headers)};
        const struct atl_ip peer = address(rows[i][0]);
        const struct atl_ip client = atl_http_proxies_client(&proxies, &peer, &head);
        char text[ATL_IP_TEXT_MAX];
        atl_ip_to_text(&client, text);
        assert_string_equal(text, rows[i][3]);
    }
    static const char *const wrong[] = {"proxy.example", "10.0.0.0/33", "10.0.0.0/",
                                        "::/129",        "::/1x",       "10.0.0"};
    for (size_t i = 0; i < ATL_COUNT(wrong); i++)
        assert_int_equal(atl_http_proxies_from_text(wrong[i], &proxies, NULL), ATL_E_INVALID);
}

static uint64_t key(const char *text)
{
    const struct atl_ip parsed = address(text);
    return atl_http_address_key(&parsed, 1);
}

static void an_ipv6_network_is_one_client(void **)
{
    assert_true(key("2001:db8::1") == key("2001:db8::ffff:2"));
    assert_true(key("2001:db8::1") != key("2001:db8:0:1::1"));
    assert_true(key("192.0.2.1") != key("192.0.2.2"));
}

/* A new connection takes up to `steps` portions of the bodies' pool. Returns what it got. */
static size_t reserve_bodies(struct atl_http_usage *total, struct atl_http_usage *client, size_t portion,
                             size_t steps)
{
    struct atl_http_usage connection = {{0}};
    struct atl_http_usage own = {{0}};
    const struct atl_http_accounts accounts = {total, client, &connection};
    for (size_t i = 1; i <= steps && atl_http_shares_allow(&accounts, ATL_HTTP_POOL_BODIES, portion); i++)
        atl_http_shares_set(&accounts, &own, ATL_HTTP_POOL_BODIES, i * portion);
    return own.held[ATL_HTTP_POOL_BODIES];
}

static void a_flood_leaves_room_for_others(void **)
{
    struct atl_http_usage total = {{0}};
    struct atl_http_usage clients[100] = {{{0}}};
    const size_t size = 128 << 20; /* of the pool, as the manual gives it */
    for (int i = 0; i < 100; i++)
        (void)reserve_bodies(&total, &clients[0], 4096, 100000);
    assert_in_range(total.held[ATL_HTTP_POOL_BODIES], size / 4, size / 2);
    assert_int_equal(reserve_bodies(&total, &clients[0], 4096, 1), 4096);
    assert_int_equal(reserve_bodies(&total, &clients[1], 1 << 20, 8), 8 << 20);
    for (size_t i = 0; i < 10000; i++)
        (void)reserve_bodies(&total, &clients[i % ATL_COUNT(clients)], 4096, 100);
    assert_true(total.held[ATL_HTTP_POOL_BODIES] <= size);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_trusted_proxies_name_the_client),
        cmocka_unit_test(an_ipv6_network_is_one_client),
        cmocka_unit_test(a_flood_leaves_room_for_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
