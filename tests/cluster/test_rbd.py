#!/usr/bin/python3
"""Guests on Ceph RBD migrate, and survive a power cut of their node. Ceph runs on n3, which gets no guests."""
import json
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.ceph import Ceph
from support.deploy import guests
from support.rest import Rest
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, Container, Vm, run_task
from support.wait import wait_for, wait_for_api

VM, CT, BYSTANDER = 100, 101, 102
# QEMU opens three disks itself, and the guest never writes the third. The fourth is in a namespace, so it is exported.
DATA_DISKS = {"/dev/vdb": "vms/vm-100-disk-1", "/dev/vdd": "vms/tenant/vm-100-disk-0"}
IMAGES = ("vms/vm-100-disk-0", "vms/vm-100-disk-2", "vms/vm-101-disk-0", *DATA_DISKS.values())
DISK_KIB = 4096
# Each round writes one block to both disks and to a copy in the guest's memory.
WRITES = ("head -c 4096 /dev/urandom >/dev/block4k; for to in /dev/copy /dev/vdb /dev/vdd; do "
          f"dd if=/dev/block4k of=$to bs=4k seek=$((n * 37 % {DISK_KIB // 4})) conv=notrunc,fsync || touch /dev/failed; done")


class Rbd(unittest.TestCase):
    """The cases run in the order of their names."""
    testbed: Testbed
    ceph: Ceph
    rest: Rest
    vm: Vm
    ct: Container

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"rbd{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        testbed.upload_images(("import", guests.DISK), ("vztmpl", guests.TEMPLATE))
        cls.ceph = ceph = Ceph(testbed.node(3), testbed.address(3))
        cls.addClassCleanup(ceph.down)
        ceph.up()
        # A dead client keeps its watch and its lock, so only the blocklist lets the recovered guests write.
        ceph.ceph("config", "set", "global", "osd_client_watch_timeout", "3600")
        settings = ceph.add_pool("vms") | ceph.add_user("atoll", "profile rbd", "profile rbd pool=vms")
        ceph.run("rbd", "namespace", "create", "vms/tenant")
        cls.rest = rest = testbed.rest(3)
        rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        rest.post("/storage", storage="ceph", content="images,rootdir", nodes="n1,n2", **settings)
        rest.post("/storage", storage="tenant", namespace="tenant", nodes="n1,n2", **settings)
        size = DISK_KIB / (1 << 20)
        run_task(rest, 1, "qemu", vmid=VM, memory=128, agent="1", machine="q35", ostype="l26", serial0="socket", start=1,
                 boot="order=virtio0", virtio0=f"ceph:0,import-from=local:import/{os.path.basename(guests.DISK)}",
                 virtio1=f"ceph:{size}", virtio2=f"ceph:{size}", virtio3=f"tenant:{size}")
        run_task(rest, 1, "lxc", vmid=CT, memory=64, ostype="unmanaged", rootfs="ceph:0.03", start=1,
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        run_task(rest, 2, "qemu", vmid=BYSTANDER, memory=32, vga="none", virtio0=f"ceph:{size}", start=1)
        cls.vm, cls.ct = Vm(testbed, VM, WRITES), Container(testbed, CT, "")

    def clients(self, *images: str) -> set[str]:
        return {watcher["address"] for image in images
                for watcher in json.loads(self.ceph.run("rbd", "status", "--format=json", image))["watchers"]}

    def blocklist(self) -> set[str]:
        return {line.split()[0] for line in self.ceph.run("ceph", "osd", "blocklist", "ls").splitlines()}

    def sum_in_vm(self, node: int, path: str) -> str:
        return self.vm.run(node, f"echo 3 >/proc/sys/vm/drop_caches; md5sum <{path}").split()[0]

    def assert_disks_hold(self, node: int, expected: str) -> None:
        """Compares what the guest reads, and what Ceph has."""
        for device, image in DATA_DISKS.items():
            stored = self.ceph.run("sh", "-c", 'rbd export --no-progress "$1" - | md5sum', "-", image).split()[0]
            self.assertEqual((self.sum_in_vm(node, device), stored), (expected, expected), image)

    def wait_for_a_write(self, node: int) -> None:
        """A failure shows whether the guest waits for Ceph, and which client has the lock."""
        try:
            self.vm.run(node, "rm -f /dev/load/began; while [ ! -e /dev/load/began ]; do sleep 0.1; done")
        except AssertionError:
            for image in DATA_DISKS.values():
                print(image, self.ceph.run("rbd", "status", image), self.ceph.run("rbd", "lock", "ls", image), flush=True)
            print(self.vm.run(node, "ps; grep . /sys/block/vd*/stat; dmesg | tail -n 30"), flush=True)
            raise

    def migrate_under_load(self, source: int, target: int) -> None:
        """The copy in memory proves that the guest has not restarted, and that no write was lost."""
        self.vm.run(source, "cat /dev/vdb >/dev/copy")
        before = self.sum_in_vm(source, "/dev/copy")
        self.vm.start_load(source)
        self.vm.task(source, "migrate", target=f"n{target}", online=1)
        self.wait_running(VM, target)
        self.wait_for_a_write(target)
        self.vm.stop_load(target)
        self.vm.run(target, "[ ! -e /dev/failed ]")
        after = self.sum_in_vm(target, "/dev/copy")
        self.assertNotEqual(after, before)
        self.assert_disks_hold(target, after)

    def wait_running(self, vmid: int, node: int) -> None:
        def is_there(row: dict[str, Any]) -> bool:
            return (row["vmid"], row["node"], row["status"]) == (vmid, f"n{node}", "running") and "lock" not in row
        wait_for_api(f"{vmid} to run on n{node}", 2 * LIMIT_S,
                     lambda: any(map(is_there, self.rest.get("/cluster/resources", type="vm"))), 0.5)

    def test_1_a_vm_migrates_while_it_writes(self) -> None:
        self.migrate_under_load(1, 2)
        self.migrate_under_load(2, 1)
        self.assertEqual(self.blocklist(), set())

    def test_1_a_container_leaves_no_client_behind(self) -> None:
        def hosts() -> set[str]:
            return {address.split(":")[0] for address in self.clients(f"vms/vm-{CT}-disk-0")}
        self.ct.task(1, "migrate", target="n2", restart=1)
        wait_for("n1 to close the image", 60, lambda: hosts() == {self.testbed.address(2)}, 1)
        self.ct.task(2, "migrate", target="n1", restart=1)
        wait_for("n2 to close the image", 60, lambda: hosts() == {self.testbed.address(1)}, 1)

    def test_2_guests_recover_after_their_old_clients_are_blocklisted(self) -> None:
        for sid in (f"vm:{VM}", f"ct:{CT}"):
            self.rest.post("/cluster/ha/resources", sid=sid)
        wait_for_api("HA to take the guests", LIMIT_S, lambda: [
            row["state"] for row in self.rest.get("/cluster/ha/status/current") if "sid" in row] == ["started"] * 2)
        write = "head -c 1048576 /dev/urandom >/dev/new; for to in /dev/vdb /dev/vdd; do dd if=/dev/new of=$to conv=fsync; done"
        self.vm.run(1, write)
        written = self.sum_in_vm(1, "/dev/vdb")
        self.ct.run(1, "echo before >/file; sync")
        old = {address for address in self.clients(*IMAGES) if address.startswith(f"{self.testbed.address(1)}:")}
        self.assertEqual(len(old), len(IMAGES))
        bystanders = self.clients(f"vms/vm-{BYSTANDER}-disk-0")

        self.testbed.power_off(1)
        for vmid in (VM, CT):
            self.wait_running(vmid, 2)
        self.assertEqual(self.blocklist(), old)
        self.assert_disks_hold(2, written)
        self.assertEqual(self.ct.run(2, "echo after >>/file; sync; cat /file"), "before\nafter\n")
        self.vm.run(2, write)
        self.assertNotEqual(rewritten := self.sum_in_vm(2, "/dev/vdb"), written)
        self.assert_disks_hold(2, rewritten)
        self.assertEqual(self.clients(f"vms/vm-{BYSTANDER}-disk-0"), bystanders)

    def test_3_the_node_uses_ceph_again_after_its_reboot(self) -> None:
        blocked = self.blocklist()
        self.rest.delete(f"/cluster/ha/resources/vm:{VM}")
        self.testbed.power_on(1)
        for storage in ("ceph", "tenant"):
            wait_for_api("Ceph on n1", LIMIT_S, lambda: self.rest.get(f"/nodes/n1/storage/{storage}/status")["active"])
        wait_for_api("compute-agent on n1", LIMIT_S, lambda: self.rest.get("/nodes/n1/qemu") == [])
        self.migrate_under_load(2, 1)
        self.assertEqual(self.blocklist(), blocked)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, failfast=True)
