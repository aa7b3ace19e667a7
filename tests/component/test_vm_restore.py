#!/usr/bin/python3
"""Restores of VMs with storage-map, in-place and keep-writes, with a real QEMU."""
import json
import re
import unittest
import urllib.parse
from typing import Any

import support_path  # noqa: F401
from support.plugins import detach_devices, install_plugins
from support.rest import ApiError, Rest, TaskError
from support.wait import wait_for, wait_for_api
from test_vm_backup import MIB, VmCase, run

VM = {"memory": 64, "scsihw": "virtio-scsi-single", "vga": "none"}
DISK = "local:0.03125"
CHUNK = 4 * MIB
IN_PLACE = {"force": 1, "in-place": 1}
KEEP = {"live-restore": 1}


def fetched(log: str) -> list[int]:
    return [int(count) for count in re.findall(r"drive-scsi\d: fetched (\d+) bytes", log)]


class Restores(VmCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        install_plugins(str(cls.top))
        (cls.top / "thin").mkdir()
        cls.addClassCleanup(detach_devices, str(cls.top / "thin"))
        cls.env.rest.post("/storage", storage="thin", type="plugin", program="loop", path=str(cls.top / "thin"),
                          content="images")

    def save(self, vmid: int, storage: str) -> str:
        self.back_up(vmid, storage)
        return self.backups(storage, vmid)[-1]

    def change(self, vmid: int, **settings: Any) -> None:
        self.env.rest.put(self.env.path("qemu", vmid, "config"), **settings)

    def wait_for_tasks(self) -> None:
        def is_settled() -> bool:
            rows = self.env.rest.get(self.env.path("tasks"), source="all", limit=1000)
            return all("endtime" in row for row in rows)
        wait_for_api("the end of all tasks", 180, is_settled)

    def interrupt(self, point: str, **request: Any) -> None:
        (self.top / "compute-agent" / "crash-at").write_text(point + "\n")
        self.fails("interrupted", "qemu", **request)
        self.wait_for_tasks()

    def assert_unfinished(self, vmid: int, archive: str) -> None:
        config = self.config(vmid)
        self.assertEqual((config["lock"], config["unfinished-restore"]), ("restore", archive))
        wait_for_api("the guest to stop", 60, lambda: self.status(vmid) == "stopped", 0.2)
        self.fails("locked (restore)", "qemu", vmid, "status", "start")
        self.fails("is unfinished", "qemu", vmid, "status", "start", skiplock=1)
        self.wait_for_tasks()
        self.assertRaisesRegex(ApiError, "is unfinished", self.change, vmid, delete="lock", skiplock=1)

    def assert_finished(self, vmid: int) -> None:
        self.assertFalse({"lock", "unfinished-restore"} & self.config(vmid).keys())

    def assert_deletes(self, vmid: int) -> None:
        self.env.rest.wait(self.env.rest.delete(self.env.path("qemu", vmid)))
        self.assertEqual(self.volumes(vmid), [])

    def test_a_map_chooses_the_storages_and_needs_their_privileges(self) -> None:
        self.do("qemu", vmid=100, scsi0="local:0.001", scsi1="files:0.001", ide2="local:cloudinit")
        archive = self.save(100, "files")
        self.env.atoll("vm", "create", "101", "--archive", archive, "--storage-map", "local:files,files:local", timeout=180)
        self.assertEqual([self.config(101)[drive][:5] for drive in ("scsi0", "scsi1", "ide2")], ["files", "local", "files"])
        self.fails("mapped twice", "qemu", vmid=102, archive=archive, **{"storage-map": "local:files,local:thin"})
        self.env.rest.post("/access/users", userid="mapper@pve", password="a password of tests")
        for path, role in (("/vms", "PVEVMAdmin"), ("/storage/files", "PVEDatastoreUser")):
            self.env.rest.put("/access/acl", path=path, users="mapper@pve", roles=role)
        user = Rest(self.env.node.url, self.env.ca)
        user.login("mapper@pve", "a password of tests")
        request = {"vmid": 102, "archive": archive, "storage-map": "local:files"}
        for path, more in (("/storage/thin", {"storage-map": "local:thin"}),
                           ("/storage/vault", {**IN_PLACE, "in-place-base": self.save(100, "vault")})):
            self.assertRaisesRegex(ApiError, path, user.post, self.env.path("qemu"), **{**request, **more})
        self.env.rest.wait(user.post(self.env.path("qemu"), **request))

    # --- in place ---

    def test_in_place_fetches_only_the_differences(self) -> None:
        drives = ("scsi0", "scsi1")
        self.do("qemu", vmid=110, scsi0=DISK + ",format=qcow2", scsi1="local:0.03", efidisk0="local:1", ide2="local:cloudinit")
        for drive in drives:
            self.write(110, drive, "-P 1 0 4M", "-P 2 4M 4M", "-P 3 8M 1M", "-P 4 12M 4M")
        first = self.save(110, "vault")
        self.assertIn("the VM is new", self.do("qemu", vmid=111, archive=first, **IN_PLACE))
        self.back_up(111, "plain")
        run("qemu-img", "bitmap", "--add", self.disk(111, "scsi0"), "atoll-replica-0")
        inodes = [self.disk(111, drive).stat().st_ino for drive in drives]

        def update(archive: str, **more: Any) -> str:
            log = self.do("qemu", vmid=111, archive=archive, **IN_PLACE, **more)
            for drive in (*drives, "efidisk0"):
                self.assert_same(self.disk(110, drive), self.disk(111, drive))
            self.assertEqual([self.disk(111, drive).stat().st_ino for drive in drives], inodes)
            self.assertEqual(len(self.volumes(111)), 4)
            self.assert_finished(111)
            return log
        for drive in drives:  # over zeros in a chunk with data, over data, and over chunks of zeros
            self.write(111, drive, "-P 9 10M 4k", "-z -u 12M 4M", "-P 9 21M 4k", "-P 9 30M 512")
        self.write(111, "efidisk0", "-P 9 4k 4k")
        self.change(111, cores=3, lock="migrate")
        self.fails("locked (migrate)", "qemu", vmid=111, archive=first, force=1)
        self.assertEqual(fetched(update(first, tags="copy", description="new", net0="virtio")), [2 * CHUNK] * 2)
        config = self.config(111)
        self.assertEqual((config.get("cores"), config["tags"], "net0" in config), (None, "copy", True))
        info = json.loads(run("qemu-img", "info", "--output=json", self.disk(111, "scsi0")))
        self.assertNotIn("bitmaps", info["format-specific"]["data"])
        self.assertIn("drive-scsi0: full", self.back_up(111, "plain"))

        for drive in drives:
            self.write(110, drive, "-P 1 24M 4M", "-z 4M 4M")
        second = self.save(110, "vault")
        log = update(second, **{"in-place-base": first})
        self.assertEqual((fetched(log), "comparing the disk" in log), ([CHUNK] * 2, False))
        for archive, base in ((self.save(110, "plain"), second), (second, "vault:backup/vm/110/2020-01-01T00:00:00Z")):
            log = update(archive, **{"in-place-base": base})
            self.assertEqual((fetched(log), "ignoring in-place-base" in log), ([0, 0], True))

    def test_in_place_can_be_repeated_after_an_interruption(self) -> None:
        self.do("qemu", vmid=120, scsi0=DISK + ",format=qcow2")
        self.write(120, "scsi0", "-P 1 0 8M")
        first = self.save(120, "plain")
        self.do("qemu", vmid=121, archive=first)
        self.write(121, "scsi0", *(f"-P {2 + i} {4 * i}M 4M" for i in range(8)))
        other = self.save(121, "plain")
        self.do("qemu", vmid=121, archive=first, tags="old", **IN_PLACE)
        for point in ("vm-restore-locked", "vm-restore-moving", "vm-restore-filled"):
            self.interrupt(point, vmid=121, archive=other, tags="new", protection=1, **IN_PLACE)
            self.assert_unfinished(121, other)
            self.assertEqual(self.config(121)["tags"], "new;old")
        self.assertIn("was interrupted", self.do("qemu", vmid=121, archive=first, **IN_PLACE, **{"in-place-base": first}))
        self.assert_same(self.disk(120, "scsi0"), self.disk(121, "scsi0"))
        self.assert_finished(121)
        self.interrupt("vm-restore-locked", vmid=121, archive=other, **IN_PLACE)
        self.interrupt("vm-restore-filled", vmid=121, archive=first, force=1)
        self.assert_unfinished(121, other)
        self.assert_deletes(121)

    def test_in_place_falls_back_to_new_volumes(self) -> None:
        self.do("qemu", vmid=130, scsi0=DISK + ",format=qcow2")
        archive, snapshot = self.save(130, "files"), self.save(130, "plain")
        self.change(130, lock="migrate")
        before = self.config(130)
        self.interrupt("vm-restore-filled", vmid=130, archive=archive, **IN_PLACE)
        self.assertEqual(self.config(130), before)
        self.assertIn("has no digests", self.do("qemu", vmid=130, archive=archive, **IN_PLACE))
        self.do("qemu", 130, "snapshot", snapname="one")
        self.assertIn("has snapshots", self.do("qemu", vmid=130, archive=snapshot, **IN_PLACE))
        self.env.rest.wait(self.env.rest.put(self.env.path("qemu", 130, "resize"), disk="scsi0", size="+4M"))
        self.assertIn("another size", self.do("qemu", vmid=130, archive=snapshot, **IN_PLACE))
        self.assertEqual(len(self.volumes(130)), 1)

    def test_a_device_is_complete_before_the_start_and_is_restored_in_place(self) -> None:
        self.do("qemu", vmid=140, scsi0=DISK, **VM)
        self.write(140, "scsi0", "-P 1 1M 5M")
        request = {"vmid": 141, "archive": self.save(140, "plain"), "storage-map": "local:thin"}
        self.assertIn("starts after the whole restore", self.do("qemu", **request, **KEEP))
        self.qemu_io(141, "write -P 9 5M 9M")
        self.do("qemu", 141, "status", "stop")
        self.assertEqual(fetched(self.do("qemu", **request, **IN_PLACE)), [CHUNK])
        self.assert_same(self.disk(140, "scsi0"), self.top / "thin" / "vm-141-disk-0" / "data")

    # --- keep-writes ---

    def test_a_vm_that_cannot_start_from_its_backup_stays_as_it_was(self) -> None:
        self.do("qemu", vmid=152, scsi0=DISK, args="-no-such-option", **VM)
        rules = self.env.path("qemu/152/firewall/rules")
        self.env.rest.post(rules, type="in", action="ACCEPT", comment="old")
        archive = self.save(152, "files")
        self.env.rest.put(self.env.path("qemu/152/config"), delete="args")
        self.env.rest.put(f"{rules}/0", comment="new")
        before = (self.config(152), self.volumes(152), self.env.rest.get(rules))
        self.fails("no-such-option", "qemu", vmid=152, archive=archive, force=1, **KEEP)
        self.wait_for_tasks()
        self.assertEqual((self.config(152), self.volumes(152), self.env.rest.get(rules)), before)
        self.assert_deletes(152)

    def test_keep_writes_survives_kills_a_stop_and_a_lost_server(self) -> None:
        self.do("qemu", vmid=150, scsi0=DISK + ",discard=on", scsi1=DISK, efidisk0="local:1", freeze=1, **VM)
        for drive in ("scsi0", "scsi1"):
            self.write(150, drive, "-P 1 0 28M")
        other, archive = self.save(150, "files"), self.save(150, "vault")
        request = {"vmid": 151, "archive": archive, "tags": "kept", "protection": 1}
        self.interrupt("vm-restore-kept", **request, **KEEP)
        self.assert_unfinished(151, archive)
        self.assertEqual(self.config(151)["tags"], "kept")
        self.fails("already exists", "qemu", vmid=151, archive=other, **KEEP)
        for index, end in enumerate(("kill", "stop", "server")):
            upid, worker = self.hold_live_restore(**request, bwlimit=1)
            for command in (f"-P {2 + index} {20 + index}M 4k", f"-z -u {24 + index}M 128k"):
                self.qemu_io(151, "write " + command)
                self.write(150, "scsi0", command)
            if end == "server":
                self.env.run("kill", "-KILL", self.env.run("pgrep", "-P", worker, "-f", "atoll-backup-image").stdout.strip())
            self.env.run("kill", "-KILL" if end == "kill" else "-CONT", worker)
            if end == "stop":
                self.env.rest.delete(self.env.path("tasks", urllib.parse.quote(upid, safe="")))
            self.assertRaises(TaskError, self.env.rest.wait, upid)
            self.wait_for_tasks()
            self.assert_unfinished(151, archive)
        self.interrupt("vm-restore-pulled", **request, **KEEP)
        self.assertIn("continuing", self.do("qemu", **request, **KEEP, force=1))
        self.assert_finished(151)
        self.do("qemu", 151, "status", "stop")
        for drive in ("scsi0", "scsi1", "efidisk0"):
            self.assert_same(self.disk(150, drive), self.disk(151, drive))
        self.interrupt("vm-restore-pulling", vmid=150, archive=archive, force=1, **KEEP)
        self.assert_unfinished(150, archive)
        self.assertEqual(len(self.volumes(150)), 3)
        self.assert_deletes(150)

    def test_unfinished_guests_survive_a_power_cut(self) -> None:
        """This test is the last one, because it also ends the server of the snapshots."""
        self.env.make_vm(160, start=False, onboot=1)
        self.do("qemu", vmid=162, scsi0=DISK, onboot=1, **VM)
        archive, snapshot, spare = self.save(160, "files"), self.save(162, "plain"), self.save(162, "files")
        self.assert_deletes(160)
        self.hold_live_restore(161, archive, bwlimit=1)
        self.shell("echo kept > /mark; sync", 161)
        (self.top / "compute-agent" / "crash-at").write_text("vm-restore-moving hold\n")
        self.env.rest.post(self.env.path("qemu"), vmid=162, archive=snapshot, **IN_PLACE)
        wait_for("the held worker", 120,
                 lambda: self.env.run("pgrep", "-r", "T", "-f", ":qmrestore:162:", check=False).stdout, 0.2)
        self.env.node.power_off()
        self.env.node.up()
        self.env.node.wait_ready(120)
        self.wait_for_tasks()
        self.assert_unfinished(161, archive)
        self.assert_unfinished(162, snapshot)
        self.do("qemu", vmid=162, archive=spare, **IN_PLACE)
        self.do("qemu", vmid=161, archive=archive, **KEEP)
        self.assertEqual(self.shell("cat /mark", 161), "kept")
        for vmid in (161, 162):
            self.assert_finished(vmid)
        self.do("qemu", 161, "status", "stop")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
