/* Addresses with a family and a prefix, and ranges. */
#include "atl_test.h"

#include "pure/formats/ip.h"

static void a_prefix_comes_from_the_slash_or_the_netmask(void **)
{
    struct atl_cidr address;
    assert_true(atl_cidr_from_text("10.0.0.1", "255.255.254.0", &address));
    assert_int_equal(address.prefix, 23);
    assert_memory_equal(atl_cidr_bytes(&address), "\x0a\0\0\1", 4);
    assert_true(atl_cidr_from_text("FD00:0::1/64", "8", &address));
    assert_string_equal(address.text, "fd00::1");
    assert_int_equal(address.prefix, 64);

    static const char *const faulty[] = {"",
                                         "10.0.0",
                                         "10.0.0.1/",
                                         "10.0.0.1/33",
                                         "10.0.0.1/255.0.255.0",
                                         "10.0.0.1/::ffff:255.0.0.0",
                                         "fd00::/129",
                                         "fd00::/255.0.0.0"};
    for (size_t i = 0; i < ATL_COUNT(faulty); i++)
        assert_false(atl_cidr_from_text(faulty[i], NULL, &address));
}

static void a_mapped_address_stays_in_its_family(void **)
{
    const struct atl_cidr mapped = atl_cidr_of("::ffff:10.0.0.1");
    const struct atl_cidr plain = atl_cidr_of("10.0.0.1/0");
    struct atl_ip_range range;
    assert_string_equal(mapped.text, "::ffff:10.0.0.1");
    assert_true(atl_cidr_order(&plain, &mapped) < 0);
    assert_false(atl_cidr_overlaps(&plain, &mapped));
    assert_false(atl_ip_range_from_text("10.0.0.1-::ffff:10.0.0.2", &range));
}

static void a_network_has_two_ends(void **)
{
    const struct atl_cidr small = atl_cidr_of("10.0.1.7/23");
    const struct atl_cidr all = atl_cidr_of("fd00::/0");
    const struct atl_cidr last = atl_cidr_last(&small, 0);
    const struct atl_cidr beyond = atl_cidr_next(&last);
    assert_string_equal(atl_cidr_first(&small, 1).text, "10.0.0.1");
    assert_string_equal(beyond.text, "10.0.2.0");
    assert_true(atl_cidr_contains(&small, &last));
    assert_false(atl_cidr_contains(&small, &beyond));
    assert_string_equal(atl_cidr_last(&all, 1).text, "ffff:ffff:ffff:ffff:ffff:ffff:ffff:fffe");

    struct atl_ip_range range;
    assert_true(atl_ip_range_from_text("10.0.1.7/23", &range));
    assert_true(range.first == 0x0a000000 && range.last == 0x0a0001ff);
    assert_false(atl_ip_range_from_text("10.0.0.2-10.0.0.1", &range));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_prefix_comes_from_the_slash_or_the_netmask),
        cmocka_unit_test(a_mapped_address_stays_in_its_family),
        cmocka_unit_test(a_network_has_two_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
