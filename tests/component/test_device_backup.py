#!/usr/bin/python3
"""Scratch space and live restores on storages with devices: a thin and a thick plugin, and RBD."""
import os
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.ceph import Ceph
from support.plugins import detach_devices, install_plugins
from support.wait import wait_for
from test_vm_backup import MIB, VmCase

SIZE = 16 * MIB
VM = {"memory": 64, "scsihw": "virtio-scsi-single", "vga": "none"}
OVERLAY = {"keep-writes": 0}  # otherwise a VM on devices starts after its restore
LIVE = {"live-restore": 1, "force": 1, **OVERLAY}
ROOT_DISK = "the scratch space is on the node's root disk"


def image(*ranges: tuple[int, int, int]) -> bytes:
    """A range is a value, a start and a length. The last two are in KiB."""
    data = bytearray(SIZE)
    for value, start, length in ranges:
        data[start << 10:start + length << 10] = bytes([value]) * (length << 10)
    return bytes(data)


class Devices(VmCase):
    ceph: Ceph

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.top / "work" / "hook").write_text("#!/bin/sh\n")  # these tests know the content of the disks
        install_plugins(str(cls.top))
        for name, program, shared in (("thin", "loop", 1), ("thick", "strict", 0)):
            (cls.top / name).mkdir()
            cls.addClassCleanup(detach_devices, str(cls.top / name))
            cls.env.rest.post("/storage", storage=name, type="plugin", program=program, path=str(cls.top / name),
                              content="images", shared=shared)
        cls.env.rest.post("/storage", storage="share", type="dir", path=str(cls.top / "share"), content="images", shared=1)
        cls.ceph = Ceph(cls.env.node)
        cls.addClassCleanup(cls.ceph.down)
        cls.ceph.up()
        cls.env.rest.post("/storage", storage="rbd", content="images", **cls.ceph.add_pool("rbd"))

    def names(self, storage: str) -> list[str]:
        """Also lists the volumes that the API hides."""
        return sorted(self.ceph.run("rbd", "ls", "rbd").split() if storage == "rbd" else os.listdir(self.top / storage))

    def scratch(self) -> list[str]:
        return [name for storage in ("thin", "thick", "share", "rbd") for name in self.names(storage) if "scratch" in name]

    def assert_holds(self, vmid: int, drive: str, expected: bytes) -> None:
        storage, name = self.config(vmid)[drive].split(",")[0].split(":")
        path = self.disk(vmid, drive) if "/" in name else self.top / storage / name / "data"
        if storage == "rbd":
            path = self.top / "work" / "export"
            path.unlink(missing_ok=True)
            self.ceph.run("rbd", "export", "--no-progress", f"rbd/{name}", str(path))
        self.assertTrue(path.read_bytes().rstrip(b"\0") == expected.rstrip(b"\0"), f"{drive} on {storage} has other data")

    def start(self, vmid: int, storage: str) -> None:
        self.do("qemu", vmid=vmid, scsi0=f"{storage}:0.015625,discard=on", scsi1=f"{storage}:0.015625", start=1, **VM)
        self.addCleanup(self.do, "qemu", vmid, "status", "stop")

    # --- scratch space ---

    def back_up_while_overwriting(self, vmid: int, **options: Any) -> str:
        for command in ("write -z -u 0 16M", "write -P 1 0 128k", "write -P 3 8M 4M", "flush"):
            self.qemu_io(vmid, command)
        time.sleep(1 - time.time() % 1)
        words = [word for key, value in options.items() for word in (f"--{key}", value)]
        upid = self.env.atoll("--output", "json", "--no-follow", "api", "create", self.env.path("vzdump"), "--vmid", str(vmid),
                              "--storage", "files", "--script", str(self.top / "work" / "waiting-hook"),
                              *words).stdout.strip('"\n')
        wait_for("the moment of the backup", 120, (self.top / "work" / "waiting").exists)
        for command in ("write -z -u 0 128k", "discard 9M 1M", "write -P 9 11M 64k", "flush"):
            self.qemu_io(vmid, command)
        for storage in ("thin", "thick", "rbd"):
            self.assertNotIn("scratch", str(self.env.rest.get(self.env.path("storage", storage, "content"))))
        (self.top / "work" / "waiting").unlink()
        self.env.rest.wait(upid)
        self.assertEqual(self.scratch(), [], self.log(upid))
        self.restore(201, "files", vmid, force=1, storage="local")
        self.assert_holds(201, "scsi0", image((1, 0, 128), (3, 8192, 4096)))
        return self.log(upid)

    def test_the_scratch_space_holds_the_overwritten_blocks(self) -> None:
        for vmid, storage in enumerate(("thin", "rbd", "share", "thick"), 100):
            with self.subTest(storage=storage):
                self.start(vmid, storage)
                log = self.back_up_while_overwriting(vmid)
                self.assertEqual(log.count(f"is the volume '{storage}:"), int(storage in ("thin", "rbd")), log)
                self.assertEqual(ROOT_DISK in log, storage == "thick", log)
        self.assertIn("is the volume 'thick:", self.back_up_while_overwriting(103, fleecing="enabled=1,storage=thick"))

    def test_no_scratch_volume_stays(self) -> None:
        self.start(110, "thin")
        self.qemu_io(110, "write -P 1 0 4M")
        self.kill_at("vm-backup-moving", "vzdump", vmid=110, storage="files", bwlimit=16)
        self.assertEqual((self.scratch(), self.status(110)), ([], "running"))
        self.do("qemu", 110, "status", "suspend")
        self.assertIn(ROOT_DISK, self.back_up(110, "files"))
        # A failed node has left these. The second guest may still run on another node.
        left = [f"vm-{vmid}-scratch.atoll.0123456789abcdef" for vmid in (111, 112)]
        for name in left:
            self.ceph.run("rbd", "create", "--size", "4", f"rbd/{name}")
        self.do("qemu", vmid=111)
        wait_for("the sweep", 60, lambda: self.scratch() == left[1:], 1)
        self.ceph.run("rbd", "rm", "--no-progress", f"rbd/{left[1]}")

    # --- live restores ---

    def make_backup(self, vmid: int, storage: str) -> str:
        self.do("qemu", vmid=vmid, scsi0="local:0.015625", scsi1="local:0.015625,iothread=1", efidisk0="local:1", **VM)
        self.write(vmid, "scsi0", "-P 1 4k 1M", "-P 2 15M 1M")
        self.write(vmid, "scsi1", "-P 3 5M 4k")
        self.back_up(vmid, storage)
        return self.backups(storage, vmid)[-1]

    def test_a_guest_writes_during_a_live_restore(self) -> None:
        archives = [self.make_backup(120, "files"), self.make_backup(121, "plain")]
        for vmid, (storage, archive) in enumerate((("thin", archives[0]), ("thick", archives[0]), ("rbd", archives[1])), 122):
            with self.subTest(storage=storage):
                upid, worker = self.hold_live_restore(vmid, archive, storage=storage, **OVERLAY)
                self.assertEqual(self.status(vmid), "running")
                for command in ("write -P 7 8k 4k", "write -z 128k 128k", "write -P 8 6M 64k"):
                    self.qemu_io(vmid, command)
                self.env.run("kill", "-CONT", worker)
                self.env.rest.wait(upid)
                self.assertEqual((self.scratch(), ROOT_DISK in self.log(upid)), ([], storage == "thick"), self.log(upid))
                self.qemu_io(vmid, "write -P 9 7M 4k")
                self.do("qemu", vmid, "status", "stop")
                self.assert_holds(vmid, "scsi0", image((1, 4, 1024), (2, 15360, 1024), (7, 8, 4), (0, 128, 128), (8, 6144, 64),
                                                       (9, 7168, 4)))
                self.assert_holds(vmid, "scsi1", image((3, 5120, 4)))
        self.assertLess((self.top / "thin" / "vm-122-disk-1" / "data").stat().st_blocks * 512, 4 * MIB)

    def test_a_killed_live_restore_leaves_the_old_guest(self) -> None:
        archive = self.make_backup(130, "files")
        self.restore(131, "files", 130, storage="thin")
        before = (self.config(131), self.names("thin"), self.names("thick"))
        for point, storage in (("pulling", "thick"), ("switched", "thin")):
            self.kill_at(f"vm-restore-{point}", "qemu", vmid=131, archive=archive, storage=storage, **LIVE)
            self.assertEqual((self.config(131), self.names("thin"), self.names("thick")), before)
            wait_for("the guest to stop", 60, lambda: self.status(131) == "stopped")
        self.assert_holds(131, "scsi1", image((3, 5120, 4)))

    def test_a_guest_boots_during_a_live_restore(self) -> None:
        self.env.make_vm(140, start=False)
        self.back_up(140, "plain")
        upid, worker = self.hold_live_restore(141, self.backups("plain", 140)[-1], storage="thin", **OVERLAY)
        self.addCleanup(self.do, "qemu", 141, "status", "stop")
        self.shell("echo kept > /mark; sync", 141)
        self.shell("while :; do date > /load; sync; done", 141, waits=False)
        self.env.run("kill", "-CONT", worker)
        self.env.rest.wait(upid)
        self.assertEqual(self.shell("echo 3 > /proc/sys/vm/drop_caches; cat /mark", 141), "kept")


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
