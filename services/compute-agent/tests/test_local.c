/* The cores of `qm rescan` and `qm showcmd`. */
#include "atl_test.h"

#include "atoll/storage/v1/volume.msg.h"
#include "core/local/report.h"
#include "core/local/rescan.h"

static void a_rescan_adds_only_volumes_that_nothing_uses(void **)
{
    static const char text[] = "scsi0: a:100/vm-100-disk-0.raw,size=1G\nunused0: a:100/vm-100-disk-1.raw\n\n"
                               "[old]\nscsi1: a:100/vm-100-disk-2.raw\n";
    /* The storages a and b share a folder. */
    static const char *const ids[] = {"b:100/vm-100-disk-0.raw",      "a:100/vm-100-disk-0.raw",
                                      "a:100/vm-100-disk-1.raw",      "a:100/vm-100-disk-2.raw",
                                      "a:100/vm-100-disk-3.raw",      "b:100/vm-100-disk-3.raw",
                                      "a:100/vm-100-cloudinit.qcow2", "a:100/vm-100-state-old.raw"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf changes = {0};
    Atoll__Storage__V1__VolumeInfo *volumes[ATL_COUNT(ids)];
    struct atl_error err = {0};
    struct compute_file file;
    for (size_t i = 0; i < ATL_COUNT(ids); i++) {
        volumes[i] = pb_storage_volume_info_new(&arena);
        pb_storage_volume_info_set_volid(volumes[i], ids[i]);
        pb_storage_volume_info_set_path(volumes[i], ids[i] + 2);
        pb_storage_volume_info_set_format(volumes[i], "raw");
        volumes[i]->size_bytes = UINT64_C(2) << 30;
    }
    assert_atl_ok(compute_file_read(text, strlen(text), &arena, &file, &err), &err);
    const struct compute_rescan rescan = {100, text, strlen(text), volumes, ATL_COUNT(ids)};
    compute_rescan_vm(&rescan, &file, &changes);
    assert_string_equal(changes.data,
                        "VM 100 (scsi0): size of disk 'a:100/vm-100-disk-0.raw' updated from 1G to 2G\n"
                        "VM 100 add unreferenced volume 'a:100/vm-100-disk-3.raw' as 'unused1' to config\n");
}

static void a_command_is_split_only_outside_quotes(void **)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    compute_report_command("LC_ALL=C HOME='/a /b' /usr/bin/qemu -name 'it'\\''s -a' -S -m 64\n", &lines);
    assert_string_equal(lines.data, "/usr/bin/qemu\n-name 'it'\\''s -a'\n-S\n-m 64\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rescan_adds_only_volumes_that_nothing_uses),
        cmocka_unit_test(a_command_is_split_only_outside_quotes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
