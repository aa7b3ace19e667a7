/* The readers for ZFS, LIO and btrfs. */
#include "atl_test.h"
#include "core/subvolume.h"
#include "core/zfs.h"
#include "core/zfs_import.h"

static void a_report_gives_sizes_origins_and_warnings(void **)
{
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

static void a_pool_is_never_an_option_or_a_snapshot(void **)
{
    assert_true(worker_zfs_pool_ok("rpool/data"));
    static const char *const wrong[] = {"", "-r", "/tank", "tank/", "tank@a", "tank a", "tank/../a", "a';b"};
    for (size_t i = 0; i < ATL_COUNT(wrong); i++)
        assert_false(worker_zfs_pool_ok(wrong[i]));
}

static void a_lun_is_found_by_its_whole_device(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char luns[] = "lun_0 a  /dev/zvol/t/vm-100-disk-10\nlun_1 b s /x/dev/zvol/t/vm-100-disk-1\n"
                               "lun_12 t-vm-100-disk-1 4e-7a /dev/zvol/t/vm-100-disk-1\n";
    struct worker_lio_lun lun;
    assert_true(worker_lio_find(luns, "/dev/zvol/t/vm-100-disk-1", &arena, &lun));
    assert_int_equal(lun.number, 12);
    assert_int_equal(lun.mapped, 12);
    assert_string_equal(lun.serial, "4e-7a");
    assert_string_equal(lun.backstore, "t-vm-100-disk-1");
    assert_false(worker_lio_find(luns, "/dev/zvol/t/vm-100-disk-2", &arena, &lun));
}

static void an_acl_has_its_own_numbers(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char luns[] = "lun_1 a s /a\nlun_2 b s /b\nlun_10 c s /c\n"
                               "acl\nmap lun_10 lun_1\nmap lun_1 lun_0\n";
    struct worker_lio_lun lun;
    assert_true(worker_lio_find(luns, "/a", &arena, &lun));
    assert_int_equal(lun.number, 1);
    assert_int_equal(lun.mapped, 0);
    assert_true(worker_lio_find(luns, "/b", &arena, &lun));
    assert_int_equal(lun.mapped, WORKER_LIO_UNMAPPED);
}

#define VIRTUAL  "/sys/devices/virtual/block/"
#define LVM_UUID "LVM-0123456789012345678901234567890101234567890123456789012345678901"

static void no_pool_comes_from_the_volume_of_a_guest(void **)
{
    static const struct {
        struct worker_block block;
        enum worker_origin origin;
    } cases[] = {
        {{"/sys/devices/pci0000:00/ata1/host0/block/sda", "", ""}, WORKER_LOCAL_DISK},
        {{VIRTUAL "dm-0", "kvm--1--data-database--2--zfs", LVM_UUID}, WORKER_LOCAL_DISK},
        {{"/sys/devices/platform/host6/session1/target6:0:0/block/sdb", "", ""}, WORKER_FOREIGN_DISK},
        {{VIRTUAL "zd0", "tank/own", ""}, WORKER_FOREIGN_DISK},
        {{VIRTUAL "zd64", "", ""}, WORKER_GUEST_DISK},
        {{"/sys/devices/rbd/0/block/rbd0", "base-100-disk-0", ""}, WORKER_GUEST_DISK},
        {{VIRTUAL "loop0", "vm-100-disk-0.raw", ""}, WORKER_GUEST_DISK},
        {{VIRTUAL "dm-1", "data-snap_vm--100--disk--0_one", LVM_UUID}, WORKER_GUEST_DISK},
        {{VIRTUAL "dm-2", "data-thin_tdata", LVM_UUID "-tdata"}, WORKER_GUEST_DISK}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(worker_origin_of(&cases[i].block), cases[i].origin);
    const struct worker_pool_record known = {.guid = 7};
    assert_false(worker_pool_may_use(&known, WORKER_GUEST_DISK));
    assert_true(worker_pool_may_use(&known, WORKER_FOREIGN_DISK));
    assert_false(worker_pool_may_use(&(const struct worker_pool_record){0}, WORKER_FOREIGN_DISK));
}

/* Returns 0 after a refusal. */
static uint64_t choose_pool(const char *name, const char *record_text)
{
    char listing[] =
        "   pool: tank\n     id: 11\n  state: ONLINE\ncomment: id: 5\n config:\n\n\ttank ONLINE\n\n"
        "   pool: tank\n     id: 18446744073709551615\n\n  pool: tank2\n    id: 33\n";
    const struct worker_pool_record record = worker_pool_record_read(record_text);
    uint64_t guid = 0;
    return worker_pool_choose(listing, name, &record, &guid, NULL) == ATL_OK ? guid : 0;
}

static void the_remembered_guid_decides_between_pools(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_int_equal(choose_pool("tank", "11\n"), 11);
    assert_int_equal(choose_pool("tank", "18446744073709551615 found\n"), UINT64_MAX);
    assert_int_equal(choose_pool("tank2", "11\n"), 0);
    assert_int_equal(choose_pool("tank2", ""), 33);
    assert_int_equal(choose_pool("tank", ""), 0);
    assert_int_equal(choose_pool("tan", ""), 0);
    const struct worker_pool_record found = {.guid = 11, .is_found = true};
    assert_true(worker_pool_record_read(worker_pool_record_write(&found, &arena)).is_found);
    assert_false(worker_pool_record_read("11\n").is_found);
}

static void an_import_mounts_what_zfs_would(void **)
{
    char text[] = "t/a\ton\tno\t-\tlegacy\nt\ton\t"
                  "yes\t-\t/t\nt/b\tnoauto\tno\t-\t/\n"
                  "t/c\ton\tno\tunavailable\t/t/c\nt/d\ton\tno\t-\t/t/d\n";
    char *report = text;
    assert_string_equal(worker_pool_next_mount(&report), "t/d");
    assert_null(worker_pool_next_mount(&report));
}

static void a_subvolume_lies_with_its_guest(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct worker_subvolume disk = worker_subvolume_of("new-vm-100-disk-7.raw", &arena);
    assert_string_equal(disk.name, "new-vm-100-disk-7");
    assert_int_equal(disk.vmid, 100);
    assert_null(worker_subvolume_snapshot("vm-100-disk-1", "vm-100-disk-10@one"));
}

static void only_the_folders_of_containers_let_a_mount_point_be_closed(void **)
{
    assert_true(worker_zfs_is_guest_folder("subvol-100-disk-0"));
    assert_true(worker_zfs_is_guest_folder("bin-1-3fa2c9-0-subvol-100-disk-0"));
    assert_false(worker_zfs_is_guest_folder("photos"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_report_gives_sizes_origins_and_warnings),
        cmocka_unit_test(only_the_folders_of_containers_let_a_mount_point_be_closed),
        cmocka_unit_test(a_pool_is_never_an_option_or_a_snapshot),
        cmocka_unit_test(a_lun_is_found_by_its_whole_device),
        cmocka_unit_test(an_acl_has_its_own_numbers),
        cmocka_unit_test(no_pool_comes_from_the_volume_of_a_guest),
        cmocka_unit_test(the_remembered_guid_decides_between_pools),
        cmocka_unit_test(an_import_mounts_what_zfs_would),
        cmocka_unit_test(a_subvolume_lies_with_its_guest)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
