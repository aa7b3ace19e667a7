/* Which guest owns a volume, and which guests name it. */
#include "atl_test.h"

#include "pure/storage/volid.h"

#define DISK "local:100/vm-100-disk-0.raw"

static void the_folder_decides_who_owns_a_volume(void **)
{
    assert_int_equal(atl_volid_owner(DISK), 100);
    assert_int_equal(atl_volid_owner("local:101/vm-100-disk-0.raw"), 101);
    assert_int_equal(atl_volid_owner("local:101/data.raw"), 101);
    assert_int_equal(atl_volid_owner("local:100/base-100-disk-0.raw/101/data.raw"), 101);
    assert_int_equal(atl_volid_owner("lvm:subvol-102-disk-0"), 102);
    assert_int_equal(atl_volid_owner("local:iso/vm-100-disk-0.iso"), 0);
    assert_int_equal(atl_volid_owner("local:4294967396/a.raw"), 0);
    assert_int_equal(atl_volid_owner("/dev/x:100/a.raw"), 0);
    assert_int_equal(atl_volid_owner("none"), 0);
}

static void every_spelling_in_a_file_is_found(void **)
{
    static const struct {
        const char *text;
        bool named;
    } cases[] = {
        {"scsi0: " DISK, true},
        {"cores: 2\n[PENDING]\nmp0: mp=/a,volume=" DISK ",size=1G\n", true},
        {"scsi0: cache=none," DISK "\r\n", true},
        {"unused0=" DISK " # old\n", true},
        {"scsi0: local:900/base-900-disk-0.raw/100/vm-100-disk-0.raw\n", true},
        {"scsi0: " DISK "/101/vm-101-disk-0.qcow2\n", true},
        {"#was " DISK "\ndescription: " DISK "\n", false},
        {"scsi0: non" DISK "\nscsi1: " DISK ".raw\n", false},
        {"", false},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        if (atl_volid_named(cases[i].text, strlen(cases[i].text), DISK) != cases[i].named)
            fail_msg("wrong answer for %s", cases[i].text);
}

static void the_copy_of_a_full_folder_has_room(void **)
{
    const uint64_t mib = UINT64_C(1) << 20;
    assert_int_equal(atl_volid_fitted_quota(32 * mib, 32 * mib), 32 * mib);
    assert_int_equal(atl_volid_fitted_quota(32 * mib, 33648640), 33 * mib);
    assert_int_equal(atl_volid_fitted_quota(0, mib), 0);
    assert_true(atl_volid_filling_quota(32 * mib) >= 64 * mib);
    assert_int_equal(atl_volid_filling_quota(0), 0);
    assert_int_equal(atl_volid_image_bytes_for(32 * mib, 20 * mib), 32 * mib);
    assert_int_equal(atl_volid_image_bytes_for(32 * mib, 32 * mib), 44 * mib);
    assert_int_equal(atl_volid_image_bytes_for(0, mib), 1024 * mib);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_folder_decides_who_owns_a_volume),
        cmocka_unit_test(the_copy_of_a_full_folder_has_room),
        cmocka_unit_test(every_spelling_in_a_file_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
