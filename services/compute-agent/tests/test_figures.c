/* The parsers of /proc/PID/cgroup and /proc/net/dev. */
#include "atl_test.h"

#include "core/node/figures.h"

static void only_a_cgroup_of_the_machine_itself_counts(void **)
{
    char path[64];
    assert_true(compute_node_parse_vm_cgroup("0::/machine.slice/machine-qemu\\x2d1.scope/libvirt/emulator\n",
                                             path, sizeof path));
    assert_string_equal(path, "/machine.slice/machine-qemu\\x2d1.scope");
    assert_true(compute_node_parse_vm_cgroup("1:cpu:/\n0::/machine/qemu-1-a.libvirt-qemu/emulator\n", path,
                                             sizeof path));
    assert_string_equal(path, "/machine/qemu-1-a.libvirt-qemu");
    assert_false(compute_node_parse_vm_cgroup("0::/machine/qemu-1-a.libvirt-qemu\n", path, 8));
    assert_false(
        compute_node_parse_vm_cgroup("0::/\n1:cpu:/machine/qemu-1-a.libvirt-qemu\n", path, sizeof path));
}

static void traffic_is_read_for_each_interface(void **)
{
    const char *text = "Inter-| Receive\n face |bytes\n  tap100i2: 11 1 0 0 0 0 0 0 22 2 0 0 0 0 0 0\n";
    struct compute_traffic traffic;
    uint32_t vmid = 0;
    uint32_t index = 0;
    assert_true(compute_node_parse_traffic(&text, &traffic));
    assert_int_equal(traffic.received_bytes, 11);
    assert_int_equal(traffic.sent_bytes, 22);
    assert_true(compute_node_parse_guest_interface(traffic.name, &vmid, &index));
    assert_int_equal(vmid, 100);
    assert_int_equal(index, 2);
    assert_false(compute_node_parse_traffic(&text, &traffic));
    assert_true(compute_node_parse_guest_interface("veth101i0", &vmid, &index));
    assert_false(compute_node_parse_guest_interface("tap0", &vmid, &index));
    assert_false(compute_node_parse_guest_interface("lo", &vmid, &index));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_cgroup_of_the_machine_itself_counts),
        cmocka_unit_test(traffic_is_read_for_each_interface),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
