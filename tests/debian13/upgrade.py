"""Guests across the upgrade of their nodes. test_debian13.py runs Before on Debian 12, upgrades the tree, and runs After.
The nodes run the programs of the installed package."""
import glob
import json
import os
import shutil
import unittest
from pathlib import Path
from typing import Any

from guest_case import DATA_DISK, DEVICES, NAME, GuestCase
from support.paths import TOP
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Container, run_task
from support.wait import wait_for, wait_for_api

SNAPSHOTS, HIBERNATED, UEFI, CT = range(100, 104)
MACHINES = {110: "pc-i440fx-7.2", 111: "pc-q35-7.2", 112: "pc-i440fx-2.12", 113: "pc-q35-4.2"}
EXPECTED = Path("/root/expected.json")


def installed_build() -> str:
    """Returns a folder with the layout of a build, made of links to the installed files."""
    folder = Path(TOP, "build", "installed")
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "bin").mkdir(parents=True)
    (folder / "gen").symlink_to("/usr/share/atoll")
    for program in [*glob.glob("/usr/libexec/atoll/*"), "/usr/bin/atoll"]:
        (folder / "bin" / os.path.basename(program)).symlink_to(program)
    return str(folder)


class Before(GuestCase):
    def test_guests_are_made(self) -> None:
        type(self).testbed = Testbed(NAME, installed_build())
        self.start_cluster()
        self.testbed.atoll(1, "datastore", "create", "store", "/srv/store", "--storage", "store")
        expected = {"snapshot": self.make_snapshots(), "hibernated": self.make_hibernated(), "container": self.make_container()}
        self.make_uefi()
        for vmid, machine in MACHINES.items():
            self.create(vmid, machine=machine, vga="qxl").task(1, "status/start")
            self.vm(vmid).task(1, "status/suspend", todisk=1)
        EXPECTED.write_text(json.dumps(expected), encoding="utf-8")
        self.testbed.stop_watchdogs()
        for i in self.testbed.numbers():
            self.testbed.node(i).down(releases_locks=False)

    def make_snapshots(self) -> dict[str, list[str]]:
        vm = self.create_linux(SNAPSHOTS, machine="q35", net0="virtio,bridge=vmbr0", virtio1=f"{DATA_DISK},format=qcow2")
        vm.task(1, "status/start")
        vm.run(1, "echo saved >/run/mark")
        sums = {}
        for name in ("memory", "disks"):
            sums[name] = self.write(1, vm, 0)
            vm.task(1, "snapshot", snapname=name, vmstate=int(name == "memory"))
        self.write(1, vm, 0)
        vm.task(1, "status/stop")
        return sums

    def make_hibernated(self) -> list[str]:
        vm = self.create_linux(HIBERNATED, net0="e1000,bridge=vmbr0", virtio1=f"{DATA_DISK},format=qcow2",
                               virtio2=f"{DATA_DISK},format=raw")
        vm.task(1, "status/start")
        vm.run(1, "echo asleep >/run/mark")
        sums = self.write(1, vm, 0)
        run_task(self.testbed.rest(1), 1, "vzdump", vmid=HIBERNATED, storage="store")
        self.replicate(HIBERNATED, create=True)
        vm.task(1, "status/suspend", todisk=1)
        return sums

    def make_uefi(self) -> None:
        vm = self.create_uefi(UEFI, "local:1,efitype=2m")
        # Earlier versions of Atoll stored no type.
        self.testbed.rest(1).put(f"/nodes/n1/qemu/{UEFI}/config", efidisk0=self.config(1, UEFI)["efidisk0"].split(",")[0])
        self.assertNotIn("efitype", self.config(1, UEFI)["efidisk0"])
        vm.task(1, "status/start")
        vm.run(1, "echo uefi >/run/mark")
        vm.task(1, "status/suspend", todisk=1)
        self.assertFalse(self.found_variable(1, UEFI))

    def make_container(self) -> str:
        self.testbed.make_ct(2, CT, unprivileged=1)
        ct = Container(self.testbed, CT, "")
        checksum = ct.run(2, "dd if=/dev/urandom of=/data bs=64k count=9; md5sum /data")
        ct.task(2, "status/shutdown")
        return checksum


class After(GuestCase):
    expected: dict[str, Any]

    @classmethod
    def setUpClass(cls) -> None:
        cls.expected = json.loads(EXPECTED.read_text(encoding="utf-8"))
        cls.testbed = testbed = Testbed(NAME, installed_build())
        cls.addClassCleanup(testbed.down)
        testbed.start_watchdogs()
        testbed.make_switch()
        for i in testbed.numbers():
            testbed.power_on(i)
        wait_for("the cluster", LIMIT_S, lambda: all(testbed.sees_all(i) for i in testbed.numbers()), 0.2)

    def test_snapshots_roll_back(self) -> None:
        vm = self.vm(SNAPSHOTS)
        vm.task(1, "snapshot/disks/rollback")
        self.assertEqual(self.file_sums(1, [self.path(1, SNAPSHOTS, "virtio1")]), self.expected["snapshot"]["disks"])
        vm.task(1, "snapshot/memory/rollback")
        self.assertEqual((vm.run(1, "cat /run/mark"), self.guest_sums(1, vm)), ("saved\n", self.expected["snapshot"]["memory"]))
        vm.task(1, "status/stop")

    def test_a_hibernated_vm_wakes_and_its_backups_and_replica_continue(self) -> None:
        vm = self.vm(HIBERNATED)
        vm.task(1, "status/start")
        self.assertEqual((vm.run(1, "cat /run/mark"), self.guest_sums(1, vm)), ("asleep\n", self.expected["hibernated"]))
        self.assertEqual(self.restored_sums(1, HIBERNATED, "store"), self.expected["hibernated"])
        sums = self.write(1, vm, 1)
        self.assertEqual(len(sums), len(DEVICES))
        run_task(self.testbed.rest(1), 1, "vzdump", vmid=HIBERNATED, storage="store")
        self.assertEqual(self.restored_sums(1, HIBERNATED, "store"), sums)
        self.replicate(HIBERNATED)
        self.assertEqual(self.file_sums(2, self.data_paths(1, HIBERNATED)), sums)
        vm.task(1, "status/stop")

    def test_a_2m_efi_disk_wakes_and_boots_with_its_variables(self) -> None:
        vm = self.vm(UEFI)
        vm.task(1, "status/start")
        self.assertEqual(vm.run(1, "cat /run/mark"), "uefi\n")
        vm.task(1, "status/stop")
        vm.task(1, "migrate", target="n2")
        vm.task(2, "status/start")
        vm.run(2, "test -d /sys/firmware/efi")
        vm.task(2, "status/stop")
        self.assertTrue(self.found_variable(2, UEFI))

    def test_old_machine_types_wake_and_start(self) -> None:
        for vmid, machine in MACHINES.items():
            vm, status = self.vm(vmid), f"/nodes/n1/qemu/{vmid}/status/current"
            with self.subTest(machine):
                self.assertIn("restoring the memory", vm.task(1, "status/start"))
                vm.task(1, "status/stop")
                vm.task(1, "status/start")
                self.assertEqual(wait_for_api("the machine type", LIMIT_S,
                                              lambda: self.testbed.rest(1).get(status).get("running-machine")), machine)
                vm.task(1, "status/stop")

    def test_the_container_starts(self) -> None:
        ct = Container(self.testbed, CT, "")
        ct.task(2, "status/start")
        self.assertEqual(ct.run(2, "md5sum /data"), self.expected["container"])


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
