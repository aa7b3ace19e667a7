/* The readers for iSCSI, Ceph and the mount table. */
#include <string.h>

#include "atl_test.h"
#include "atoll/storage/v1/worker.msg.h"
#include "core/iscsi.h"
#include "core/mounts.h"
#include "core/rbd.h"

static void a_discovery_yields_no_options(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char listing[] = "[2001:db8::1]:3261,2 iqn.2026-01.org.example:a\n--op=delete:1,1 iqn.b\nsan:3260,1 "
                     "--logout\nsan eui.02\n";
    auto reply = pb_storage_worker_reply();
    worker_targets_read(listing, &arena, &reply);
    assert_int_equal(reply.n_findings, 2);
    assert_string_equal(reply.findings[0]->detail, "[2001:db8::1]:3261");
    assert_string_equal(reply.findings[1]->detail, "san:3260");
}

static void a_lun_has_the_id_that_udev_gives_it(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_string_equal(worker_lun_id("naa.6001405abc", &arena), "scsi-36001405abc");
    assert_string_equal(worker_lun_id("t10.IET     00010001  ", &arena), "scsi-1IET_00010001");
    assert_null(worker_lun_id("", &arena));
    assert_string_equal(worker_lun_id_of_name("0.0.12.scsi-36001405abc"), "scsi-36001405abc");
}

static void a_serial_is_compared_whole(void **)
{
    static const uint8_t page[] = {0, 0x80, 0, 4, 'a', 'b', 'c', 0};
    assert_true(worker_serial_is(page, sizeof page, "abc"));
    assert_false(worker_serial_is(page, sizeof page, "abe"));
    assert_false(worker_serial_is(page, sizeof page, "ab"));
    assert_false(worker_serial_is(NULL, 0, ""));
}

static void the_kernel_gets_one_protocol_for_all_monitors(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct worker_monitors monitors;
    assert_true(worker_monitors_read(
        "{'fsid':'f','mons':[{'public_addrs':{'addrvec':[{'type':'v2','addr':'a:3300'},"
        "{'type':'v1','addr':'a:6789'}]}},{'public_addrs':{'addrvec':[{'type':'v1','addr':'b:6789'}]}}]}",
        &arena, &monitors));
    assert_string_equal(monitors.addresses, "a:6789,b:6789");
    assert_false(monitors.is_v2);
}

static void only_plain_snapshots_are_read_from_a_header(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
#define SNAPSHOT(rest)                                                                                       \
    "\10\10\100\0\0\0"                                                                                       \
    "\4\0\0\0\0\0\0\0" rest
    static const uint8_t plain[] = SNAPSHOT("\3\0\0\0one\0\0\0\100");
    static const uint8_t mirror[] = SNAPSHOT("\7\0\0\0.mirror");
    static const uint8_t deleted[] = SNAPSHOT("\44\0\0\0abcdef01-2345-6789-abcd-ef0123456789");
    assert_string_equal(worker_rbd_snapshot_read(plain, sizeof plain, &arena), "one");
    for (size_t size = 0; size < 21; size++)
        assert_null(worker_rbd_snapshot_read(plain, size, &arena));
    assert_null(worker_rbd_snapshot_read(mirror, sizeof mirror, &arena));
    assert_null(worker_rbd_snapshot_read(deleted, sizeof deleted, &arena));
}

static void a_client_belongs_to_the_only_node_at_its_address(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const addresses[][2] = {
        {"192.0.2.1:0/77", "192.0.2.1"},
        {"v1:192.0.2.1:0/77", "192.0.2.1"},
        {"[v2:192.0.2.1:0/77,v1:192.0.2.1:0/77]", "192.0.2.1"},
        {"[2001:db8::1]:0/77", "2001:db8::1"},
        {"[v2:[2001:db8::1]:0/77,v1:[2001:db8::1]:0/77]", "2001:db8::1"}};
    static const struct worker_ceph_node nodes[] = {
        {"n1", "192.0.2.1"}, {"n2", "192.0.2.10"}, {"n3", "192.0.2.10"}};
    for (size_t i = 0; i < ATL_COUNT(addresses); i++)
        assert_string_equal(worker_ceph_host(addresses[i][0], &arena), addresses[i][1]);
    assert_string_equal(worker_ceph_find_node(nodes, ATL_COUNT(nodes), "192.0.2.1"), "n1");
    assert_null(worker_ceph_find_node(nodes, ATL_COUNT(nodes), "192.0.2.10"));
    assert_null(worker_ceph_find_node(nodes, ATL_COUNT(nodes), "192.0.2.2"));
}

static void a_mount_is_found_at_a_path_with_spaces(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char table[] = "nas:/a\\040b /mnt/내\\040자료\\0401 nfs4 rw 0 0\n";
    assert_string_equal(worker_mounts_find(table, "/mnt/내 자료 1", &arena), "nfs4");
    assert_null(worker_mounts_find(table, "/mnt/내", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_plain_snapshots_are_read_from_a_header),
        cmocka_unit_test(a_client_belongs_to_the_only_node_at_its_address),
        cmocka_unit_test(a_discovery_yields_no_options),
        cmocka_unit_test(a_lun_has_the_id_that_udev_gives_it),
        cmocka_unit_test(a_mount_is_found_at_a_path_with_spaces),
        cmocka_unit_test(a_serial_is_compared_whole),
        cmocka_unit_test(the_kernel_gets_one_protocol_for_all_monitors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
