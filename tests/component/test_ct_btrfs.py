#!/usr/bin/python3
"""Containers on btrfs: the cache of unpacked templates, and clones that are snapshots."""
import contextlib
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.btrfs import mount_btrfs
from support.cli import atoll_command
from support.node import NodeEnv
from support.oci import Files, oci_archive, tar_bytes
from support.paths import TOP, binary
from support.rest import TaskError
from support.wait import wait_for

DEBIAN: Files = {"etc": None, "etc/ssh": None, "etc/os-release": b"ID=debian\n", "etc/shadow": b"root:*:1:0:99999:7:::\n"}


class Btrfs(unittest.TestCase):
    env: NodeEnv
    images: Path

    @classmethod
    def setUpClass(cls) -> None:
        clean_up = cls.enterClassContext(contextlib.ExitStack())
        place = Path(clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")), "btrfs")
        place.parent.chmod(0o755)
        mount_btrfs(str(place), clean_up, True)
        cls.env, cls.images = NodeEnv(), place / "images"
        clean_up.callback(cls.env.stop)
        cls.env.rest.post("/storage", storage="butter", type="btrfs", path=str(place), content="rootdir,vztmpl")
        cls.env.rest.put("/cluster/options", bin=0)

    def upload(self, content: bytes) -> None:
        path = Path(self.env.folder, "system.tar")
        path.write_bytes(content)
        self.env.rest.wait(self.env.rest.upload(self.env.name, "butter", "vztmpl", str(path), lambda *_: None))

    def task(self, path: str, **params: Any) -> str:
        upid = self.env.rest.post(self.env.path(path), **params)
        self.env.rest.wait(upid)
        return "\n".join(self.env.rest.log_of(self.env.path("tasks", upid)))

    def create(self, vmid: int, **more: Any) -> str:
        return self.task("lxc", **{"vmid": vmid, "ostemplate": "butter:vztmpl/system.tar", "rootfs": "butter:0.125", **more})

    def root(self, vmid: int) -> Path:
        return self.images / f"{vmid}/subvol-{vmid}-disk-0.subvol"

    def cached(self) -> list[Path]:
        return sorted(self.images.glob(".templates/*"))

    def test_a_second_container_has_nothing_of_the_first(self) -> None:
        self.upload(tar_bytes(DEBIAN))
        self.assertIn("extracting", self.create(100, hostname="first", password="a secret"))
        (self.root(100) / "own").touch()
        spare = Path(self.env.node.run_dir, "lxc/spare-key")
        wait_for("a spare key", 120, spare.exists)
        public = self.env.run("ssh-keygen", "-y", "-f", str(spare)).stdout.split()[:2]
        self.assertIn("reusing", self.create(101, hostname="second"))
        self.create(102, unprivileged=0)
        self.assertEqual([(self.root(101) / name).read_bytes() for name in ("etc/hostname", "etc/shadow")],
                         [b"second\n", DEBIAN["etc/shadow"]])
        self.assertEqual(os.listdir(self.root(101)), ["etc"])
        self.assertEqual([(self.root(vmid) / "etc").stat().st_uid == 0 for vmid in (101, 102)], [False, True])
        keys = [(self.root(vmid) / "etc/ssh/ssh_host_rsa_key.pub").read_text().split() for vmid in (100, 101, 102)]
        self.assertEqual((keys[1], len({key[1] for key in keys})), ([*public, "root@second"], 3))
        self.assertEqual(self.env.rest.get(self.env.path("lxc/101/config"))["ostype"], "debian")

    def test_a_replaced_template_is_unpacked_and_the_cache_is_bounded(self) -> None:
        for vmid in range(110, 119):
            self.upload(tar_bytes({"version": b"%d" % vmid}))
            self.create(vmid)
            self.assertEqual((self.root(vmid) / "version").read_text(), str(vmid))
        self.assertEqual(sorted(int((path / "version").read_text()) for path in self.cached()), list(range(111, 119)))
        with tempfile.TemporaryFile(dir=self.images) as filler:
            space = os.statvfs(self.images)
            os.posix_fallocate(filler.fileno(), 0, space.f_bavail * space.f_frsize - (100 << 20))
            wait_for("an empty cache on a full storage", 60, lambda: not self.cached())

    def test_each_container_of_an_image_gets_its_settings(self) -> None:
        self.upload(oci_archive([{"etc": None, "app": b""}], {"Entrypoint": ["/app"]}))
        for vmid in (120, 121):
            self.create(vmid, hostname="app")
            self.assertEqual(self.env.rest.get(self.env.path("lxc", vmid, "config"))["oci-entrypoint"], "/app")
            self.assertEqual((self.root(vmid) / "etc/hostname").read_text(), "app\n")

    def test_a_kill_or_a_small_quota_leaves_nothing(self) -> None:
        self.upload(tar_bytes({"large": os.urandom(40 << 20)}))
        before = self.cached()
        Path(self.env.node.state_dir, "compute-agent/crash-at").write_text("ct-create-staged\n")
        with self.assertRaisesRegex(TaskError, "interrupted"):
            self.create(130)
        wait_for("the clean-up", 60, lambda: not os.listdir(self.images / "130"))
        self.assertEqual(self.cached(), before)
        self.create(131)
        with self.assertRaisesRegex(TaskError, "too small for the template"):
            self.create(132, rootfs="butter:0.03125")
        self.assertEqual(os.listdir(self.images / "132"), [])

    def test_clones_have_their_quota_and_outlive_their_source(self) -> None:
        self.upload(tar_bytes({"state": b"old"}))
        self.create(140)
        self.create(141)
        self.task("lxc/141/snapshot", snapname="old")
        (self.root(141) / "state").write_text("new")
        self.task("lxc/141/clone", newid=142)
        self.task("lxc/141/clone", newid=143, snapname="old")
        self.env.rest.wait(self.env.rest.delete(self.env.path("lxc/141")))
        for vmid, state in ((140, "old"), (142, "new"), (143, "old")):
            volume, = self.env.rest.get(self.env.path("storage/butter/content"), vmid=vmid)
            self.assertEqual(((self.root(vmid) / "state").read_text(), volume["size"]), (state, 128 << 20))

    def test_no_operation_loses_the_subvolumes_of_a_container(self) -> None:
        self.upload(Path(TOP, "build/guest/atoll-busybox_1_amd64.tar.gz").read_bytes())
        self.env.rest.post("/storage", storage="plain", type="dir", path=str(self.images.parent.with_name("plain")),
                           content="rootdir,backup")
        self.create(150, ostype="unmanaged", unprivileged=0, start=1)
        subprocess.run(["btrfs", "-q", "subvolume", "create", self.root(150) / "empty"], check=True)
        self.assertNotIn("WARN", self.task("lxc/150/snapshot", snapname="before"))
        self.assertRegex(self.env.atoll("ct", "df", "150").stdout, r"rootfs .* 128\.0M +\d\.\dM")
        self.assertLess(self.env.rest.get(self.env.path("lxc/150/status/current"))["disk"], 5 << 20)
        subprocess.run(["btrfs", "-q", "subvolume", "create", self.root(150) / "own"], check=True)
        (self.root(150) / "own/data").write_text("precious")
        with self.assertRaisesRegex(TaskError, "a snapshot would lack"):
            self.task("lxc/150/snapshot", snapname="refused")
        (self.root(150) / "own/data").unlink()
        self.task("lxc/150/snapshot", snapname="after")
        (self.root(150) / "own/data").write_text("precious")
        with self.assertRaisesRegex(TaskError, "a rollback would lose them"):
            self.task("lxc/150/snapshot/after/rollback")
        self.task("vzdump", vmid=150, storage="plain")
        backup, = self.env.rest.get(self.env.path("storage/plain/content"), content="backup")
        self.create(151, ostemplate=backup["volid"], restore=1)
        self.task("lxc/150/status/stop")
        export = self.env.run("env", f"ATOLL_RUN_DIR={self.env.node.run_dir}", binary("pvesm"), "export",
                              "butter:150/subvol-150-disk-0.subvol", "btrfs", "/tmp/stream", check=False)
        self.assertIn("a stream would lack", export.stdout + export.stderr)
        self.task("lxc/150/clone", newid=152)
        subprocess.run(["btrfs", "-q", "subvolume", "create", self.root(152) / "more"], check=True)
        (self.root(152) / "more/data").write_text("precious")
        self.task("lxc/152/move_volume", volume="rootfs", storage="plain", delete=1)
        self.task("lxc/152/status/start")
        inside = atoll_command(self.env.node.run_dir, "ct", "exec", "152")
        self.assertEqual(self.env.run(*inside, "--", "cat", "/own/data", "/more/data").stdout, "precious" * 2)
        self.task("lxc/152/status/stop")
        self.assertEqual((self.root(151) / "own/data").read_text(), "precious")
        self.task("lxc/150/snapshot/before/rollback")
        self.assertFalse((self.root(150) / "own").exists())

    def test_a_slow_creation_stops_at_once_and_the_next_has_no_machine_id(self) -> None:
        self.upload(tar_bytes({**DEBIAN, "var/lib/dbus/machine-id": b"1" * 32, "large": os.urandom(8 << 20)}))
        upid = self.env.rest.post(self.env.path("lxc"), vmid=160, ostemplate="butter:vztmpl/system.tar", rootfs="butter:0",
                                  bwlimit=50)
        wait_for("the first files", 60, lambda: list(self.images.glob("160/.next-*/large")))
        self.env.rest.delete(self.env.path("tasks", upid))
        with self.assertRaisesRegex(TaskError, "interrupted by signal"):
            self.env.rest.wait(upid)
        self.create(160)
        self.assertEqual(os.listdir(self.root(160) / "var/lib/dbus"), [])


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
