/* The reader of single lines and of volumes in a guest's file. */
#include "atl_test.h"

#include "pure/codec/guest_file.h"

static const char file[] =
    "#lock: in the notes\rScsi0 = Size=4G, file=a:100/one.raw, backup = no, colour=red # ours\r"
    "scsihw: lsi\rvmstatestorage: a\rcdrom: none\rmp12: /srv,ro=yes,shared=1,replicate=0\r"
    "[ pve:pending ]\rdelete: mp12\r[old]\rlock: backup\rvmstate: a:100/state.raw\r";

static void a_volume_counts_in_any_spelling_and_with_a_faulty_option(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_guest_volumes all = atl_guest_volumes_read(file, strlen(file), &arena);
    assert_int_equal(all.count, 4);
    assert_string_equal(all.items[0].key, "scsi0");
    assert_string_equal(all.items[0].volume, "a:100/one.raw");
    assert_string_equal(all.items[0].size, "4G");
    assert_true(all.items[0].role == ATL_VOLUME_DRIVE && all.items[0].skips_backup &&
                !all.items[0].is_shared);
    assert_true(all.items[1].is_cdrom);
    assert_true(all.items[2].is_read_only && all.items[2].is_shared && all.items[2].skips_replication);
    assert_true(all.items[3].role == ATL_VOLUME_MEMORY &&
                atl_guest_section_is_snapshot(all.items[3].section));
}

static void a_setting_belongs_to_its_section(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_null(atl_guest_file_value(file, strlen(file), "", "lock", &arena));
    assert_string_equal(atl_guest_file_value(file, strlen(file), "old", "lock", &arena), "backup");
    assert_string_equal(atl_guest_file_value(file, strlen(file), "PENDING", "delete", &arena), "mp12");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_volume_counts_in_any_spelling_and_with_a_faulty_option),
        cmocka_unit_test(a_setting_belongs_to_its_section),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
