/* Automatic ballooning and the pace of KSM. */
#include "atl_test.h"

#include "core/vm/balloon.h"

#define MIB (UINT64_C(1) << 20)

/* Runs rounds on a node of 10,000 MiB whose guests touch all their memory and need 500 MiB of it. */
static void settle(struct compute_balloon *vms, size_t count, uint64_t others_mib)
{
    for (int round = 0; round < 100; round++) {
        struct compute_node_memory node = {10000 * MIB, (10000 - others_mib) * MIB, 80};
        for (size_t i = 0; i < count; i++) {
            node.available -= vms[i].now;
            vms[i].spare = vms[i].now - 500 * MIB;
        }
        compute_balloons_plan(&node, vms, count);
        for (size_t i = 0; i < count; i++) {
            assert_in_range(vms[i].wanted, vms[i].least, vms[i].most);
            assert_true(round < 99 || vms[i].wanted == vms[i].now);
            vms[i].now = vms[i].wanted;
        }
    }
}

static struct compute_balloon describe_vm(uint32_t shares, uint64_t least_mib, uint64_t now_mib)
{
    return (struct compute_balloon){
        .shares = shares, .least = least_mib * MIB, .most = 4000 * MIB, .now = now_mib * MIB};
}

static void vms_shrink_by_their_shares_and_grow_back(void **)
{
    struct compute_balloon vms[] = {describe_vm(3000, 1000, 4000), describe_vm(1000, 1000, 4000)};
    settle(vms, 2, 1900);
    assert_int_equal(vms[0].now, 4000 * MIB); /* its share is more than its memory */
    assert_in_range(vms[1].now, 2000 * MIB, 2200 * MIB);
    settle(vms, 2, 3800);
    assert_in_range(vms[0].now, 2600 * MIB, 2750 * MIB);
    assert_in_range(vms[1].now, 1500 * MIB, 1600 * MIB);
    settle(vms, 2, 0);
    assert_int_equal(vms[0].now, 4000 * MIB);
    assert_in_range(vms[1].now, 3900 * MIB, 4000 * MIB);
}

static void a_vm_keeps_its_minimum_and_the_memory_that_it_uses(void **)
{
    struct compute_balloon vms[] = {describe_vm(1000, 100, 1000), describe_vm(1000, 800, 600)};
    settle(vms, 2, 8000);
    assert_int_equal(vms[0].now, 628 * MIB);
    assert_int_equal(vms[1].now, 800 * MIB);
}

static uint64_t size_of_needy_vm(uint32_t shares, uint64_t available_mib)
{
    struct compute_balloon vm = describe_vm(shares, 1000, 2000);
    vm.spare = 80 * MIB;
    compute_balloons_plan(&(const struct compute_node_memory){10000 * MIB, available_mib * MIB, 80}, &vm, 1);
    return vm.wanted / MIB;
}

static void a_vm_that_runs_out_grows_until_the_node_does(void **)
{
    assert_int_equal(size_of_needy_vm(1000, 1000), 2160);
    assert_int_equal(size_of_needy_vm(1000, 600), 2100);
    assert_int_equal(size_of_needy_vm(1000, 500), 2000);
    assert_int_equal(size_of_needy_vm(0, 1000), 2000);
}

static void a_vm_without_shares_gets_its_minimum_on_an_empty_node(void **)
{
    struct compute_balloon vms[] = {describe_vm(0, 1000, 4000), describe_vm(1, 1000, 1000)};
    settle(vms, 2, 0);
    assert_int_equal(vms[0].now, 1000 * MIB);
    assert_int_equal(vms[1].now, 4000 * MIB);
}

static uint32_t pages_at(uint64_t used_percent, uint32_t pages)
{
    return compute_ksm_pages(&(const struct compute_node_memory){100 * MIB, (100 - used_percent) * MIB, 80},
                             pages);
}

static void ksm_starts_at_75_percent_and_stops_below_70(void **)
{
    assert_int_equal(pages_at(74, 0), 0);
    assert_int_equal(pages_at(75, 0), 300);
    assert_int_equal(pages_at(99, 1200), 1250);
    assert_int_equal(pages_at(72, 300), 250);
    assert_int_equal(pages_at(72, 50), 50);
    assert_int_equal(pages_at(69, 1250), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(vms_shrink_by_their_shares_and_grow_back),
        cmocka_unit_test(a_vm_keeps_its_minimum_and_the_memory_that_it_uses),
        cmocka_unit_test(a_vm_that_runs_out_grows_until_the_node_does),
        cmocka_unit_test(a_vm_without_shares_gets_its_minimum_on_an_empty_node),
        cmocka_unit_test(ksm_starts_at_75_percent_and_stops_below_70),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
