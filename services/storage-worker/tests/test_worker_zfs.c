/* The readers for ZFS, LIO and btrfs. */
#include "atl_test.h"
#include "core/subvolume.h"
#include "core/zfs.h"

static void a_report_gives_sizes_origins_and_warnings(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char report[] =
        "tank/a\tfilesystem\t-\t0\t96\t900\t100\t1\t-\tno\t-\t/my pool/a\n"
        "tank/a/vm-101-disk-0\tvolume\t1500\t-\t8\t8\t100\t2\ttank/a/base-100-disk-0@__base__\t-\t-\t-\n"
        "tank/a/subvol-102-disk-0\tfilesystem\t-\t500\t8\t8\t100\t3\t-\tno\t-\tnone\n"
        "cut\tshort\n";
    const struct worker_datasets datasets = worker_zfs_read(report, &arena);
    assert_int_equal(datasets.count, 3);
    assert_string_equal(datasets.items[0].mountpoint, "/my pool/a");
    assert_string_equal(worker_zfs_child("tank/a", datasets.items[1].origin), "base-100-disk-0");
    assert_null(worker_zfs_child("tank", datasets.items[1].name));
    assert_null(datasets.items[2].mountpoint);
    const Atoll__Storage__V1__WorkerStatus *status =
        worker_zfs_judge(&datasets, datasets.items, "DEGRADED\t90\n", &arena);
    assert_int_equal(status->n_warnings, 3);
    assert_string_equal(status->warnings[0], "the pool is DEGRADED; see zpool status");
    assert_string_equal(status->warnings[2],
                        "the pool is overcommitted: its volumes can grow to 200 % of its size");
}

static void a_pool_is_never_an_option_or_a_snapshot(void **state)
{
    (void)state;
    assert_true(worker_zfs_pool_ok("rpool/data"));
    static const char *const wrong[] = {"", "-r", "/tank", "tank/", "tank@a", "tank a", "tank/../a", "a';b"};
    for (size_t i = 0; i < ATL_COUNT(wrong); i++)
        assert_false(worker_zfs_pool_ok(wrong[i]));
}

static void a_lun_is_found_by_its_whole_device(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char luns[] = "lun_0 a /dev/zvol/t/vm-100-disk-10\nlun_1 b /x/dev/zvol/t/vm-100-disk-1\n"
                               "lun_12 t-vm-100-disk-1 /dev/zvol/t/vm-100-disk-1\n";
    struct worker_lio_lun lun;
    assert_true(worker_lio_find(luns, "/dev/zvol/t/vm-100-disk-1", &arena, &lun));
    assert_int_equal(lun.number, 12);
    assert_string_equal(lun.backstore, "t-vm-100-disk-1");
    assert_false(worker_lio_find(luns, "/dev/zvol/t/vm-100-disk-2", &arena, &lun));
}

static void a_subvolume_lies_with_its_guest(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct worker_subvolume disk = worker_subvolume_of("new-vm-100-disk-7.raw", &arena);
    assert_string_equal(disk.name, "new-vm-100-disk-7");
    assert_int_equal(disk.vmid, 100);
    assert_null(worker_subvolume_snapshot("vm-100-disk-1", "vm-100-disk-10@one"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_report_gives_sizes_origins_and_warnings),
                                       cmocka_unit_test(a_pool_is_never_an_option_or_a_snapshot),
                                       cmocka_unit_test(a_lun_is_found_by_its_whole_device),
                                       cmocka_unit_test(a_subvolume_lies_with_its_guest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
