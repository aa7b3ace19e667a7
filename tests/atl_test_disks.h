/* Gives tests a line for each kind of disk in the contract, so that they cover a new kind without a change.
 */
#ifndef ATL_TEST_DISKS_H
#define ATL_TEST_DISKS_H

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/codec/guest_file.h"

struct atl_test_disk {
    const char *path; /* of the guest's file; NULL ends the list */
    const char *text; /* names one volume of 1 GiB on the storage "local" */
    enum atl_volume_role role;
};

static inline const struct atl_test_disk *atl_test_disks(struct atl_arena *arena)
{
    constexpr int KINDS_MAX = 64;
    struct atl_test_disk *disks = atl_arena_array(arena, struct atl_test_disk, KINDS_MAX + 1);
    size_t count = 0;
    for (const struct atl_volume_key *key = atl_volume_keys; key->stem != NULL && count < KINDS_MAX; key++) {
        const char *numbered = atl_arena_format(arena, "%s0", key->stem);
        const bool is_of_ct = key->role == ATL_VOLUME_ROOT || key->role == ATL_VOLUME_MOUNT;
        const bool has_number =
            atl_message_field(is_of_ct ? &atl_msg_lxc_v1_File : &atl_msg_qemu_v1_File, numbered) != NULL;
        if (atl_volume_is_attached(key->role) && strcmp(key->stem, "cdrom") != 0)
            disks[count++] =
                (struct atl_test_disk){is_of_ct ? "nodes/n1/lxc/100.conf" : "nodes/n1/qemu-server/100.conf",
                                       atl_arena_format(arena, "%s: local:100/vm-100-disk-0.raw,size=1G\n",
                                                        has_number ? numbered : key->stem),
                                       key->role};
    }
    assert_true(count >= 8);
    return disks;
}

#endif
