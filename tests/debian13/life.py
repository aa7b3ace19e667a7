"""The life of guests on two nodes. test_debian13.py runs it inside the tree; tests run in the order of their names."""
import os
import time
import unittest

from guest_case import DATA_DISK, DEVICES, NAME, GuestCase
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Container, run_task
from support.wait import wait_for, wait_for_api

VM, UEFI, SECURE, OLD_UEFI, SPICE, SHARING, CT = range(100, 107)


class Life(GuestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = Testbed(NAME)
        cls.addClassCleanup(cls.testbed.down)
        cls.start_cluster()

    def test_1_a_vm_starts_and_returns_to_its_snapshot(self) -> None:
        vm = self.create_linux(VM, machine="q35", net0="virtio,bridge=vmbr0", virtio1=f"{DATA_DISK},format=qcow2")
        vm.task(1, "status/start")
        vm.run(1, "echo before >/run/mark")
        before = self.write(1, vm, 0)
        vm.task(1, "snapshot", snapname="first", vmstate=1)
        vm.run(1, "echo after >/run/mark")
        self.assertNotEqual(self.write(1, vm, 0), before)
        vm.task(1, "snapshot/first/rollback")
        self.assertEqual((vm.run(1, "cat /run/mark"), self.guest_sums(1, vm)), ("before\n", before))
        rest = self.testbed.rest(1)
        rest.wait(rest.delete(f"/nodes/n1/qemu/{VM}/snapshot/first"))

    def test_2_backups_of_qcow2_and_raw_disks_restore_exactly(self) -> None:
        vm, rest = self.vm(VM), self.testbed.rest(1)
        vm.task(1, "config", virtio2=f"{DATA_DISK},format=raw")
        vm.run(1, "while [ ! -b /dev/vdc ]; do sleep 0.1; done")
        self.testbed.atoll(1, "datastore", "create", "store", "/srv/store", "--storage", "store")
        for chunk, (storage, incremental) in enumerate([("local", False), ("store", False), ("store", True)]):
            expected = self.write(1, vm, chunk)
            time.sleep(1 - time.time() % 1)  # a backup is named after its second
            log = run_task(rest, 1, "vzdump", vmid=VM, storage=storage)
            self.assertEqual([f"{drive}: incremental" in log for drive in DEVICES], [incremental] * 2, log)
            self.assertEqual(self.restored_sums(1, VM, storage), expected)

    def test_3_replicas_of_qcow2_and_raw_disks_are_exact(self) -> None:
        for chunk in (0, 1):
            expected = self.write(1, self.vm(VM), chunk)
            log = self.replicate(VM, create=chunk == 0)
            self.assertEqual("full transfer" in log, chunk == 0, log)
            self.assertEqual(self.file_sums(2, self.data_paths(1, VM)), expected)

    def test_4_the_vm_migrates_live_with_and_without_a_replica(self) -> None:
        vm, rest = self.vm(VM), self.testbed.rest(2)
        expected = self.write(1, vm, 2)
        self.assertNotIn("full transfer", vm.task(1, "migrate", target="n2", online=1))
        self.assertEqual(self.guest_sums(2, vm), expected)
        rest.delete(f"/cluster/replication/{VM}-0")
        wait_for_api("the removal of the job", LIMIT_S, lambda: rest.get("/cluster/replication") == [])
        expected = self.write(2, vm, 3)
        vm.task(2, "migrate", target="n1", online=1, **{"with-local-disks": 1})
        self.assertEqual((vm.run(1, "cat /run/mark"), self.guest_sums(1, vm)), ("before\n", expected))
        log = run_task(self.testbed.rest(1), 1, "vzdump", vmid=VM, storage="store")
        self.assertEqual([f"{drive}: incremental" in log for drive in DEVICES], [True, True], log)
        self.assertEqual(self.restored_sums(1, VM, "store"), expected)
        vm.task(1, "status/stop")

    def test_5_a_new_efi_disk_is_4m_and_keeps_variables(self) -> None:
        vm = self.create_uefi(UEFI, "local:1")
        self.assertRegex(self.config(1, UEFI)["efidisk0"], "efitype=4m.*size=528K")
        for is_second_boot in (False, True):
            vm.task(1, "status/start")
            vm.run(1, "test -d /sys/firmware/efi")
            vm.task(1, "status/stop")
            self.assertEqual(self.found_variable(1, UEFI), is_second_boot)

    def test_5_the_firmware_for_secure_boot_runs_with_a_tpm(self) -> None:
        vm = self.create(SECURE, bios="ovmf", machine="q35", efidisk0="local:1,pre-enrolled-keys=1",
                         tpmstate0="local:1,version=v2.0")
        vm.task(1, "status/start")
        compare = ("cmp", self.path(1, SECURE, "efidisk0"), "/usr/share/OVMF/OVMF_VARS_4M.ms.fd")
        wait_for("new variables", LIMIT_S, lambda: self.testbed.exec(1, *compare, check=False).returncode == 1, 0.5)
        vm.task(1, "status/stop")

    def test_5_a_2m_efi_disk_names_the_missing_firmware(self) -> None:
        vm = self.create(OLD_UEFI, bios="ovmf", efidisk0="local:1,efitype=2m")
        with self.assertRaisesRegex(AssertionError, "ovmf of Debian 12, or .* in /.*/n1/firmware; .* efitype=4m"):
            vm.task(1, "status/start")

    def test_6_a_container_migrates(self) -> None:
        ct = Container(self.testbed, CT, "")
        self.testbed.make_ct(1, CT, unprivileged=1)
        expected = ct.run(1, "dd if=/dev/urandom of=/data bs=64k count=9; md5sum /data")
        ct.task(1, "migrate", target="n2", restart=1)
        self.assertEqual(ct.run(2, "md5sum /data"), expected)

    def test_7_spice_and_virtiofs_start_or_name_their_packages(self) -> None:
        self.testbed.rest(1).post("/cluster/mapping/dir", id="share", map="node=n1,path=/srv/local")
        spice, sharing = self.create(SPICE, vga="qxl"), self.create(SHARING, virtiofs0="share")
        for vm in (spice, sharing):
            vm.task(1, "status/start")
            vm.task(1, "status/stop")
        # Hide the files of both packages from n1.
        self.testbed.exec(1, "sh", "-ec", "modules=$(echo /usr/lib/*-linux-gnu/qemu); cp -r $modules /srv/modules; "
                          "rm /srv/modules/*spice* /srv/modules/*qxl*; mount --bind /srv/modules $modules; "
                          "mount -t tmpfs none /usr/share/qemu/vhost-user")
        for vm, package in ((spice, "qemu-system-modules-spice"), (sharing, "virtiofsd")):
            with self.assertRaisesRegex(AssertionError, f"needs the Debian package {package} on this node"):
                vm.task(1, "status/start")


if __name__ == "__main__":
    assert not os.path.exists("/usr/share/OVMF/OVMF_CODE.fd"), "this is not Debian 13"
    unittest.main(verbosity=2, failfast=True, warnings="ignore")
