/* Target selection for the guests of a drained node. */
#include "atl_test.h"

#include "pure/base/drain.h"

static const uint64_t gib = 1 << 30;

static const char *target_of(const struct atl_drain_guest *guests, size_t count, uint32_t vmid)
{
    for (size_t i = 0; i < count; i++)
        if (guests[i].vmid == vmid)
            return guests[i].target != NULL ? guests[i].target : "stays";
    return "?";
}

static void the_largest_guest_gets_the_node_with_most_free_memory(void **)
{
    struct atl_drain_guest guests[] = {
        {100, 2 * gib, NULL}, {101, 8 * gib, NULL}, {102, 4 * gib, NULL}, {103, 0, NULL}};
    struct atl_drain_node nodes[] = {{"n2", 10 * gib}, {"n3", 7 * gib}};
    atl_drain_place(guests, 4, nodes, 2);
    assert_string_equal(target_of(guests, 4, 101), "n2"); /* 2 are left */
    assert_string_equal(target_of(guests, 4, 102), "n3"); /* 3 are left */
    assert_string_equal(target_of(guests, 4, 100), "n3"); /* 1 */
    assert_string_equal(target_of(guests, 4, 103), "n2"); /* it does not run */
    assert_true(nodes[0].free_bytes == 2 * gib);
    assert_true(nodes[1].free_bytes == 1 * gib);
}

static void an_oversized_guest_stays_and_smaller_guests_move(void **)
{
    struct atl_drain_guest guests[] = {{100, 32 * gib, NULL}, {101, 1 * gib, NULL}, {102, 15 * gib, NULL}};
    struct atl_drain_node nodes[] = {{"n2", 16 * gib}};
    atl_drain_place(guests, 3, nodes, 1);
    assert_string_equal(target_of(guests, 3, 100), "stays");
    assert_string_equal(target_of(guests, 3, 102), "n2"); /* just fits into 16 minus a sixteenth */
    assert_string_equal(target_of(guests, 3, 101), "stays");
}

static void ties_are_broken_by_node_name_and_guest_id(void **)
{
    struct atl_drain_guest guests[] = {{102, gib, NULL}, {101, gib, NULL}, {100, gib, NULL}};
    struct atl_drain_node nodes[] = {{"n3", 8 * gib}, {"n2", 8 * gib}};
    atl_drain_place(guests, 3, nodes, 2);
    assert_int_equal(guests[0].vmid, 100);
    assert_string_equal(guests[0].target, "n2");
    assert_string_equal(guests[1].target, "n3");
    assert_string_equal(guests[2].target, "n2");
}

static void without_another_node_all_stays(void **)
{
    struct atl_drain_guest guests[] = {{100, gib, NULL}, {101, 0, NULL}};
    atl_drain_place(guests, 2, NULL, 0);
    assert_null(guests[0].target);
    assert_null(guests[1].target);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_largest_guest_gets_the_node_with_most_free_memory),
        cmocka_unit_test(an_oversized_guest_stays_and_smaller_guests_move),
        cmocka_unit_test(ties_are_broken_by_node_name_and_guest_id),
        cmocka_unit_test(without_another_node_all_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
