/* What a guest counts against the limits of its pool. */
#include "atl_test.h"

#include "atl_test_disks.h"
#include "core/identity/guest_usage.h"

static void each_kind_of_disk_counts_except_the_state_of_the_firmware(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    for (const struct atl_test_disk *disk = atl_test_disks(&scratch); disk->path != NULL; disk++) {
        const struct config_guest_usage usage =
            config_guest_usage(disk->path, disk->text, strlen(disk->text), &scratch);
        assert_int_equal(usage.amounts[CONFIG_DISK], disk->role == ATL_VOLUME_FIRMWARE ? 0 : 1024);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_disk_counts_except_the_state_of_the_firmware)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
