#!/usr/bin/python3
"""The migration of a stopped guest converts a volume that the target storage cannot hold, unless snapshots would be lost."""
import contextlib
import hashlib
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any, cast

import support_path  # noqa: F401
from support.btrfs import mount_btrfs
from support.deploy import guests
from support.paths import BUILD
from support.plugins import detach_devices, install_plugins
from support.rest import TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, run_task
from support.wait import wait_for, wait_for_api

MIB = 1 << 20
STORAGES = ("local", "strict", "loop", "group")
FILL = ("mkdir /d /lost+found; cd /d; head -c 3000000 /dev/urandom >a; ln a b; ln -s a c; mkfifo p; chown 7:8 a; chmod 4751 a; "
        "dd if=a of=holes bs=1k seek=5000 count=1")
LIST = "cd /d; md5sum a holes /bin/busybox; stat -c '%N %u:%g %a %h %Y' *; stat -c %u:%g:%a /"
testbed = cast(Testbed, None)
pool = ""


def setUpModule() -> None:
    global testbed, pool
    clean_up = contextlib.ExitStack()
    unittest.addModuleCleanup(clean_up.close)
    pool = clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp"))
    os.chmod(pool, 0o755)
    clean_up.callback(detach_devices, pool)
    mount_btrfs(f"{pool}/butter", clean_up, True)
    testbed = Testbed("conv" + os.urandom(3).hex(), BUILD)
    clean_up.callback(testbed.down)
    testbed.up(2)
    testbed.make_cluster()
    testbed.upload_images()
    for node in (1, 2):
        install_plugins(testbed.node(node).state_dir)
        for name in STORAGES[1:]:
            os.makedirs(f"{pool}/n{node}/{name}")
            testbed.exec(node, "ln", "-s", f"{pool}/n{node}/{name}", f"/srv/{name}")
    for name in STORAGES[1:]:
        testbed.rest(1).post("/storage", storage=name, type="plugin", program=name, path=f"/srv/{name}",
                             **{"snapshot-as-volume-chain": int(name == "group")})
    testbed.rest(1).post("/storage", storage="butter", type="btrfs", path=f"{pool}/butter", nodes="n1")


def volumes(node: int, vmid: int) -> list[str]:
    return [row["volid"] for storage in STORAGES
            for row in testbed.rest(node).get(f"/nodes/n{node}/storage/{storage}/content", vmid=vmid)]


def config(node: int, kind: str, vmid: int) -> dict[str, Any]:
    return dict(wait_for_api("the guest", 60, lambda: testbed.rest(node).get(f"/nodes/n{node}/{kind}/{vmid}/config")))


def task(path: str, /, **params: Any) -> str:
    return run_task(testbed.rest(1), 1, path, **params)


def digest(data: bytes) -> str:
    """A device that was rounded up ends with more zeros."""
    return hashlib.md5(data.rstrip(b"\0")).hexdigest()


class Case(unittest.TestCase):
    def assert_refused(self, cause: str, path: str, /, **params: Any) -> None:
        rest = testbed.rest(1)
        with self.assertRaisesRegex(TaskError, cause):
            rest.wait(rest.post(f"/nodes/n1/{path}/migrate", target="n2", **params), 120)


class Disks(Case):
    def write(self, vmid: int, disk: str, *options: str) -> str:
        """Fills an image on `local` with data between holes, and returns its digest."""
        data = bytes(MIB) + os.urandom(3 * MIB + 512) + bytes(2 * MIB) + b"text" * (MIB // 4) + os.urandom(512)
        path = "/srv/local/images/" + config(1, "qemu", vmid)[disk].split(",")[0].split(":")[1]
        Path(pool, "data").write_bytes(data.ljust(16 * MIB, b"\0"))
        testbed.exec(1, "qemu-img", "convert", "-fraw", *options, "-O", path.split(".")[-1], f"{pool}/data", path)
        return digest(data)

    def arrived(self, vmid: int, disk: str) -> str:
        storage, name = config(2, "qemu", vmid)[disk].split(",")[0].split(":")
        return digest(Path(pool, "n2", storage, name, "data").read_bytes())

    def make(self, vmid: int, **formats: str) -> None:
        task("qemu", vmid=vmid, memory=32, **{disk: f"local:0.015625,format={name}" for disk, name in formats.items()})

    def test_images_become_raw_on_a_dirty_device(self) -> None:
        self.make(100, scsi0="qcow2", scsi1="vmdk", scsi2="qcow2", scsi3="raw")
        written = {"scsi0": self.write(100, "scsi0"), "scsi1": self.write(100, "scsi1"),
                   "unused0": self.write(100, "scsi2", "-c"), "scsi3": self.write(100, "scsi3")}
        for step in ("start", "stop"):  # the files get another owner
            task(f"qemu/100/status/{step}")
        testbed.rest(1).put("/nodes/n1/qemu/100/config", delete="scsi2")
        self.assertEqual(testbed.rest(1).get("/nodes/n1/qemu/100/migrate")["allowed_nodes"], ["n2"])
        task("qemu/100/migrate", target="n2", targetstorage="strict")
        self.assertEqual({disk: self.arrived(100, disk) for disk in written}, written)
        self.assertEqual((volumes(1, 100), volumes(2, 100)), ([], [f"strict:vm-100-disk-{i}" for i in range(4)]))

    def test_an_encrypted_volume_does_not_reach_the_same_storage_unencrypted(self) -> None:
        def encrypt(node: int) -> None:
            Path(pool, f"n{node}/strict/encrypted").touch()
            self.addCleanup(Path(pool, f"n{node}/strict/encrypted").unlink)
            testbed.kill(node, "storage-agent")  # it forgets the last status
            wait_for_api("the storage", 60, lambda: testbed.rest(node).get(f"/nodes/n{node}/storage/strict/status")["active"])
        encrypt(1)
        task("qemu", vmid=106, memory=32, scsi0="strict:0.015625")
        self.assert_refused("encrypted on this node, but not on node 'n2'", "qemu/106")
        encrypt(2)
        task("qemu/106/migrate", target="n2")

    def test_a_raw_file_of_odd_size_starts_and_migrates_live(self) -> None:
        data = bytes(MIB) + os.urandom(MIB + 512)
        self.make(105, scsi0="raw")
        Path(pool, "data").write_bytes(data)
        testbed.exec(1, "cp", "--sparse=always", f"{pool}/data", "/srv/local/images/105/vm-105-disk-0.raw")
        task("qemu/105/status/start")
        for source, target in ((1, 2), (2, 1)):
            config(source, "qemu", 105)
            run_task(testbed.rest(source), source, "qemu/105/migrate", target=f"n{target}", online=1, **{"with-local-disks": 1})
        path = "/srv/local/images/" + config(1, "qemu", 105)["scsi0"].split(",")[0].split(":")[1]
        task("qemu/105/status/stop")
        testbed.exec(1, "cp", path, f"{pool}/data")
        self.assertEqual(digest(Path(pool, "data").read_bytes()), digest(data))

    def test_a_linked_clone_and_its_template_arrive_whole(self) -> None:
        self.make(110, scsi0="qcow2")
        written = self.write(110, "scsi0")
        task("qemu/110/template")
        task("qemu/110/clone", newid=111)
        for vmid in (111, 110):
            task(f"qemu/{vmid}/migrate", target="n2", targetstorage="loop")
            self.assertEqual(self.arrived(vmid, "scsi0"), written)
        self.assertEqual(volumes(2, 110), ["loop:base-110-disk-0"])

    def test_a_chain_moves_between_local_groups(self) -> None:
        self.make(120, scsi0="qcow2")
        written = self.write(120, "scsi0")
        task("qemu/120/move_disk", disk="scsi0", storage="group", format="qcow2", delete=1)
        task("qemu/120/snapshot", snapname="one")
        obstacle, = testbed.rest(1).get("/nodes/n1/qemu/120/migrate")["not_allowed_nodes"]["n2"]["obstacles"]
        self.assertIn("delete the snapshot first", obstacle)
        self.assert_refused("delete the snapshot first", "qemu/120")
        testbed.rest(1).wait(testbed.rest(1).delete("/nodes/n1/qemu/120/snapshot/one"))
        task("qemu/120/migrate", target="n2")
        self.assertEqual(self.arrived(120, "scsi0"), written)

    def test_snapshots_and_a_stop_leave_the_vm_where_it_is(self) -> None:
        rest = testbed.rest(1)
        self.make(130, scsi0="qcow2")
        written = self.write(130, "scsi0")
        task("qemu/130/snapshot", snapname="one")
        self.assert_refused("becomes raw on storage 'strict'; delete the snapshot first", "qemu/130", targetstorage="strict")
        rest.wait(rest.delete("/nodes/n1/qemu/130/snapshot/one"))
        upid = rest.post("/nodes/n1/qemu/130/migrate", target="n2", targetstorage="strict", bwlimit=16)
        wait_for("qemu-img", 60, lambda: testbed.exec(1, "pgrep", "-f", "^qemu-img convert", check=False).stdout, 0.1)
        rest.delete(f"/nodes/n1/tasks/{upid}")
        self.assertRaises(TaskError, rest.wait, upid, 120)
        wait_for("the clean-up", 60, lambda: not list(Path(pool, "n2/strict").glob("*vm-130-*")), 0.2)
        task("qemu/130/migrate", target="n2", targetstorage="strict")
        self.assertEqual(self.arrived(130, "scsi0"), written)


class Folders(Case):
    def make(self, vmid: int, rootfs: str) -> tuple[Container, str]:
        task("lxc", vmid=vmid, memory=64, swap=0, rootfs=rootfs, ostype="unmanaged", start=1,
             ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        container = Container(testbed, vmid, "")
        container.run(1, FILL)
        return container, container.run(1, LIST)

    def test_a_folder_becomes_an_image_of_its_quota(self) -> None:
        container, files = self.make(200, "butter:0.03125")
        own = Path(pool, "butter/images/200/subvol-200-disk-0.subvol/own")
        subprocess.run(["btrfs", "-q", "subvolume", "create", own], check=True)
        (own / "data").touch()
        self.assert_refused("own btrfs subvolumes", "lxc/200", restart=1, **{"target-storage": "strict"})
        (own / "data").unlink()
        task("lxc/200/migrate", target="n2", restart=1, timeout=1, **{"target-storage": "strict"})
        self.assertEqual(config(2, "lxc", 200)["rootfs"], "strict:vm-200-disk-0,size=32M")
        self.assertEqual(container.run(2, LIST), files)
        container.task(2, "status/stop")
        subprocess.run(["e2fsck", "-fn", f"{pool}/n2/strict/vm-200-disk-0/data"], check=True, capture_output=True)

    def test_a_folder_without_a_quota_gets_room_and_keeps_its_snapshots(self) -> None:
        container, files = self.make(210, "local:0")
        task("lxc/210/snapshot", snapname="one")
        self.assert_refused("delete the snapshot first", "lxc/210", restart=1, **{"target-storage": "loop"})
        testbed.rest(1).wait(testbed.rest(1).delete("/nodes/n1/lxc/210/snapshot/one"))
        # An image of 1 GiB has 65,536 inodes. The holes of a file need no room.
        container.run(1, "truncate -s 9G /sparse; for i in $(seq 70); do mkdir /$i; cd /$i; touch $(seq 1000); done")
        task("lxc/210/migrate", target="n2", restart=1, timeout=1, **{"target-storage": "loop"})
        self.assertEqual(config(2, "lxc", 210)["rootfs"], "loop:vm-210-disk-0,size=2G")
        self.assertEqual((container.run(2, LIST), volumes(1, 210)), (files, []))

    def test_a_nearly_full_folder_gets_a_larger_image(self) -> None:
        container, files = self.make(220, "butter:0.03125")
        container.run(1, "head -c 26000000 /dev/urandom >/large")
        task("lxc/220/migrate", target="n2", restart=1, timeout=1, **{"target-storage": "strict"})
        self.assertRegex(config(2, "lxc", 220)["rootfs"], r"^strict:vm-220-disk-0,size=4\dM$")
        self.assertEqual((container.run(2, LIST), container.run(2, "wc -c </large").strip()), (files, "26000000"))


if __name__ == "__main__":
    require_root("the nodes of the testbed")
    unittest.main(verbosity=2, warnings="ignore")
