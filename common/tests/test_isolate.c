/* The copy of a guest in a test restore reaches neither the network nor the host. */
#include "atl_test.h"

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/access/isolate.h"

static void check(const struct atl_message *table, const char *kept, const char *removed)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const char *text = atl_arena_format(&arena, "%s%s", kept, removed);
    struct atl_section *sections = NULL;
    size_t count = 0;
    assert_int_equal(atl_guest_decode(table, text, strlen(text), &arena, &sections, &count, NULL), ATL_OK);
    atl_guest_isolate(table, sections, 900, &arena);
    atl_guest_encode(table, sections, 1, &out);
    assert_string_equal(out.data, kept);
}

static void a_vm_keeps_only_its_own_disks(void **)
{
    check(&atl_msg_qemu_v1_File,
          "scsi0: s:900/vm-900-disk-0.qcow2\nscsihw: virtio-scsi-pci\nserial0: socket\n",
          "net0: virtio,bridge=vmbr0\nhostpci0: 0000:01:00.0\nusb0: host=1-2\nserial1: /dev/ttyS0\nargs: "
          "-net nic\n"
          "scsi1: /dev/disk/by-id/x-900-y\nscsi2: s:100/vm-100-disk-1.raw\nide2: cdrom,media=cdrom\n"
          "virtiofs0: share\nhookscript: s:snippets/a\nonboot: 1\nboot: order=net0;scsi1\n");
}

static void a_container_loses_its_mounts_devices_and_raw_lines(void **)
{
    check(&atl_msg_lxc_v1_File,
          "mp0: s:900/subvol-900-disk-1.subvol,mp=/a\nrootfs: s:900/vm-900-disk-0.raw\n",
          "net0: name=eth0,bridge=vmbr0\nmp1: /srv,mp=/b\ndev0: /dev/kvm\nlxc.net.0.type: none\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vm_keeps_only_its_own_disks),
        cmocka_unit_test(a_container_loses_its_mounts_devices_and_raw_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
