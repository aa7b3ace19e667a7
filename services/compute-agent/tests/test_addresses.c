/* The addresses of a guest in the list of guests. */
#include "atl_test.h"
#include "core/guest/addresses.h"

static void only_reachable_addresses_are_kept(void **)
{
    static const char *const reported[] = {"127.0.0.1", "::1",         "10.0.0.5", "fe80::1%eth0", NULL,
                                           "",          "169.254.3.4", "<b>",      "1.2.3.4,5",    "fd00::5"};
    struct compute_addresses addresses = {0};
    for (size_t i = 0; i < sizeof reported / sizeof reported[0]; i++)
        compute_addresses_add(&addresses, reported[i]);
    assert_string_equal(addresses.text, "10.0.0.5,fd00::5");
}

static void a_full_list_cuts_no_address(void **)
{
    struct compute_addresses addresses = {0};
    for (int i = 0; i < 100; i++)
        compute_addresses_add(&addresses, "192.168.100.200");
    assert_int_equal(strlen(addresses.text), 7 * 16 - 1);
}

static void a_booting_guest_is_asked_often(void **)
{
    struct compute_addresses addresses = {"fd00::5"};
    assert_int_equal(compute_addresses_pause_s(&addresses, 8), 4);
    assert_int_equal(compute_addresses_pause_s(&addresses, 86400), 120);
    compute_addresses_add(&addresses, "10.0.0.5");
    assert_int_equal(compute_addresses_pause_s(&addresses, 8), 120);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_reachable_addresses_are_kept),
                                       cmocka_unit_test(a_full_list_cuts_no_address),
                                       cmocka_unit_test(a_booting_guest_is_asked_often)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
