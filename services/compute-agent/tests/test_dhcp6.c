/* The messages of the DHCPv6 client. tests/component/test_ct_lifecycle.py runs it against dnsmasq. */
#include "atl_test.h"

#include "core/ct/dhcp6.h"

#define CLIENT  0, 1, 0, 10, 0, 3, 0, 1, 2, 0, 0, 0, 0, 9
#define SERVER  0, 2, 0, 3, 7, 7, 7
#define ADDRESS 0, 5, 0, 24, 0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x77

static const struct compute_dhcp6_exchange request = {
    .type = COMPUTE_DHCP6_REQUEST, .id = {1, 2, 3}, .mac = {2, 0, 0, 0, 0, 9}};
/* Renewal after 50 s; the address is preferred for 100 s and valid for 200 s. */
static const uint8_t reply[] = {7, 1,  2, 3, CLIENT, SERVER, 0,       3, 0, 40, 0,   0, 0, 1, 0,  0,
                                0, 50, 0, 0, 0,      80,     ADDRESS, 0, 0, 0,  100, 0, 0, 0, 200};

static void a_renewal_names_the_server_and_the_address_of_the_reply(void **)
{
    static const uint8_t renewal[] = {5, 1, 2,       3, CLIENT, SERVER, 0, 8, 0, 2, 1, 44, 0,
                                      3, 0, 40,      0, 0,      0,      1, 0, 0, 0, 0, 0,  0,
                                      0, 0, ADDRESS, 0, 0,      0,      0, 0, 0, 0, 0};
    struct compute_dhcp6_exchange exchange = request;
    ATL_BUF_AT_EXIT struct atl_buf message = {0};
    assert_true(compute_dhcp6_read(&request, reply, sizeof reply, &exchange.lease));
    assert_int_equal(exchange.lease.renew_s, 50);
    assert_int_equal(exchange.lease.preferred_s, 100);
    assert_int_equal(exchange.lease.valid_s, 200);
    exchange.type = COMPUTE_DHCP6_RENEW;
    compute_dhcp6_write(&exchange, 3000, &message);
    assert_int_equal(message.length, sizeof renewal);
    assert_memory_equal(message.data, renewal, sizeof renewal);
}

static void foreign_and_damaged_replies_are_ignored(void **)
{
    constexpr int TYPE = 0;
    constexpr int ID = 3;
    constexpr int MAC = 17;
    constexpr int FIRST_OF_ADDRESS = 45;
    constexpr int VALID = 68;
    static const size_t places[] = {TYPE, ID, MAC, FIRST_OF_ADDRESS, VALID};
    struct compute_dhcp6_lease lease;
    for (size_t size = 0; size < sizeof reply; size++)
        assert_false(compute_dhcp6_read(&request, reply, size, &lease));
    for (size_t i = 0; i < ATL_COUNT(places); i++) {
        uint8_t changed[sizeof reply];
        memcpy(changed, reply, sizeof reply);
        changed[places[i]] = 0;
        assert_false(compute_dhcp6_read(&request, changed, sizeof changed, &lease));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_renewal_names_the_server_and_the_address_of_the_reply),
        cmocka_unit_test(foreign_and_damaged_replies_are_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
