#!/usr/bin/python3
"""Containers with an ext4 image in a folder: the cache of images with unpacked templates."""
import contextlib
import os
import subprocess
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.cases import NodeCase
from support.cli import atoll_command
from support.oci import Files, oci_archive, tar_bytes
from support.paths import TOP
from support.rest import ApiError, TaskError
from support.wait import wait_for

DEBIAN: Files = {"etc": None, "etc/ssh": None, "etc/os-release": b"ID=debian\n", "etc/shadow": b"root:*:1:0:99999:7:::\n"}
STORAGE_MIB = 512


class Images(NodeCase):
    images: Path

    @classmethod
    def setUpClass(cls) -> None:
        clean_up = cls.enterClassContext(contextlib.ExitStack())
        place = Path(clean_up.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={STORAGE_MIB}m,mode=755", "none", place], check=True)
        clean_up.callback(subprocess.run, ["umount", "--lazy", place], check=True)
        super().setUpClass()
        cls.images = place / "plain/images"
        cls.env.rest.post("/storage", storage="plain", type="dir", path=place / "plain", content="rootdir,vztmpl,backup")
        cls.env.rest.put("/cluster/options", bin=0)

    def tearDown(self) -> None:
        for row in self.env.rest.get(self.env.path("lxc")):
            self.env.rest.wait(self.env.rest.delete(self.env.path("lxc", row["vmid"]), force=1))
        for path in self.cached():
            path.unlink()

    def upload(self, content: bytes) -> None:
        path = Path(self.env.folder, "system.tar")
        path.write_bytes(content)
        self.env.rest.wait(self.env.rest.upload(self.env.name, "plain", "vztmpl", str(path), lambda *_: None))

    def create(self, vmid: int, **more: Any) -> str:
        return self.task("lxc", **{"vmid": vmid, "ostemplate": "plain:vztmpl/system.tar", "rootfs": "plain:0.125", **more})

    def run_in(self, vmid: int, script: str) -> str:
        inside = atoll_command(self.env.node.run_dir, "ct", "exec", str(vmid))
        return str(self.env.run(*inside, "--", "sh", "-c", script).stdout)

    def root(self, vmid: int) -> Path:
        return self.images / f"{vmid}/vm-{vmid}-disk-0.raw"

    def cached(self) -> list[Path]:
        return sorted(self.images.glob(".templates/*"))

    def debug(self, image: Path, request: str) -> str:
        return subprocess.run(["debugfs", "-R", request, image], check=True, capture_output=True, text=True).stdout

    def test_a_second_container_has_nothing_of_the_first(self) -> None:
        self.upload(tar_bytes(DEBIAN))
        self.assertIn("extracting", self.create(100, hostname="first-name", password="a secret"))
        self.assertIn("reusing", self.create(101, hostname="second"))
        self.assertEqual([self.debug(self.root(101), f"cat /etc/{name}").encode() for name in ("hostname", "shadow")],
                         [b"second\n", DEBIAN["etc/shadow"]])
        self.assertNotRegex(self.root(101).read_bytes(), rb"first-name|\$6\$")  # not even in a free block
        self.assertEqual(len({self.debug(self.root(vmid), "cat /etc/ssh/ssh_host_ed25519_key") for vmid in (100, 101)}), 2)
        self.assertEqual(self.env.rest.get(self.env.path("lxc/101/config"))["ostype"], "debian")
        subprocess.run(["e2fsck", "-fn", self.root(101)], check=True, capture_output=True)

        for vmid, other in ((102, {"unprivileged": 0}), (103, {"rootfs": "plain:0.25"}), (104, {"bwlimit": 100000})):
            self.assertIn("extracting", self.create(vmid, **other))
        self.assertEqual([self.debug(self.root(vmid), "stat /etc").split("User:")[1].split()[0] == "0" for vmid in (101, 102)],
                         [False, True])
        self.assertEqual([self.root(vmid).stat().st_size >> 20 for vmid in (101, 103)], [128, 256])

    def test_a_copy_lives_like_any_other_container(self) -> None:
        self.upload(Path(TOP, "build/guest/atoll-busybox_1_amd64.tar.gz").read_bytes())
        self.create(105, ostype="unmanaged")
        with ThreadPoolExecutor(3) as threads:
            logs = list(threads.map(lambda vmid: self.create(vmid, ostype="unmanaged", start=1), (106, 107, 108)))
        self.assertEqual(["reusing" in log for log in logs], [True] * 3)
        self.run_in(106, "echo mine >/own")
        self.task("lxc/106/snapshot", snapname="one")
        self.env.rest.wait(self.env.rest.put(self.env.path("lxc/105/resize"), disk="rootfs", size="200M"))
        self.task("vzdump", vmid=106, storage="plain")
        backup, = self.env.rest.get(self.env.path("storage/plain/content"), content="backup")
        self.task("lxc/106/clone", newid=109, snapname="one")
        self.assertNotIn("reusing", self.create(110, ostemplate=backup["volid"], restore=1))
        self.assertEqual([self.debug(self.root(vmid), "cat /own") for vmid in (109, 110)], ["mine\n"] * 2)
        self.assertNotIn("own", self.run_in(107, "ls /"))
        self.assertEqual(len(self.env.rest.get(self.env.path("storage/plain/content"), content="rootdir")), 6)

    def test_a_new_mount_point_gets_the_files_that_it_would_hide(self) -> None:
        self.upload(tar_bytes({**DEBIAN, "usr": None, "usr/lib": None, "usr/lib/code": b"x", "lib": "usr/lib", "srv": None,
                               "usr/lib/host": "/etc/passwd", "escape": "/var/tmp", "root": None}))
        paths = {f"mp{i}": f"plain:0.03125,mp={path}" for i, path in enumerate(("/lib", "/root", "/srv", "/escape"))}
        for vmid in (160, 161):  # the second begins as a copy
            key = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} for-{vmid}"
            self.create(vmid, **paths, **{"ssh-public-keys": key})
            config = self.env.rest.get(self.env.path("lxc", vmid, "config"))
            lib, home, *empty = (self.images / config[slot].split(",")[0].split(":")[1] for slot in paths)
            self.assertEqual(self.debug(lib, "cat /code"), "x")
            self.assertRegex(self.debug(lib, "stat /host"), r"(?s)Type: symlink.*User: 100000")
            self.assertIn(key, self.debug(home, "cat /.ssh/authorized_keys"))
            self.assertEqual([len(self.debug(image, "ls -p /").split()) for image in empty], [3, 3])

    def test_kept_images_give_way_to_another_template(self) -> None:
        self.upload(tar_bytes({"large": os.urandom(40 << 20)}))
        self.create(170)
        self.env.rest.wait(self.env.rest.delete(self.env.path("lxc/170")))
        self.upload(tar_bytes({"small": b""}))
        old, = self.cached()
        self.create(171, rootfs="plain:1")
        self.assertFalse(old.exists())

    def test_a_replaced_template_is_unpacked_and_the_cache_is_bounded(self) -> None:
        for vmid in range(110, 119):
            self.upload(tar_bytes({"version": b"%d" % vmid}))
            self.create(vmid)
            self.assertEqual(self.debug(self.root(vmid), "cat /version"), str(vmid))
        self.assertEqual(sorted(int(self.debug(path, "cat /version")) for path in self.cached()), list(range(111, 119)))
        os.utime(self.cached()[0], (0, time.time() - 8 * 24 * 3600))
        wait_for("the end of an old image", 60, lambda: len(self.cached()) == 7)
        with tempfile.TemporaryFile(dir=self.images) as filler:
            space = os.statvfs(self.images)
            os.posix_fallocate(filler.fileno(), 0, space.f_bavail * space.f_frsize - (100 << 20))
            wait_for("an empty cache on a full storage", 60, lambda: not self.cached())
            self.assertIn("extracting", self.create(119))
            self.assertEqual(self.cached(), [])

    def test_a_copy_that_needs_the_space_takes_it_from_the_cache(self) -> None:
        self.upload(tar_bytes({"large": os.urandom(100 << 20)}))
        self.create(150)
        self.assertEqual(len(self.cached()), 1)
        self.env.rest.delete(self.env.path("storage/plain/content/plain:vztmpl%2Fsystem.tar"))
        self.env.rest.put(self.env.path("lxc/150/config"), mp0="plain:0.25,mp=/data")
        with open(self.images / "150/vm-150-disk-1.raw", "r+b") as disk:
            os.posix_fallocate(disk.fileno(), 0, 130 << 20)
        self.task("lxc/150/snapshot", snapname="one")
        self.assertEqual(self.cached(), [])

    def test_each_container_of_an_oci_image_gets_its_settings(self) -> None:
        self.upload(oci_archive([{"etc": None, "app": b""}], {"Entrypoint": ["/app"]}))
        for vmid in (120, 121):
            self.create(vmid, hostname="app")
            self.assertEqual(self.env.rest.get(self.env.path("lxc", vmid, "config"))["oci-entrypoint"], "/app")
            self.assertEqual(self.debug(self.root(vmid), "cat /etc/hostname"), "app\n")

    def test_a_kill_or_a_small_size_leaves_nothing(self) -> None:
        self.upload(tar_bytes({"large": os.urandom(40 << 20)}))
        Path(self.env.node.state_dir, "compute-agent/crash-at").write_text("ct-create-staged\n")
        with self.assertRaisesRegex(TaskError, "interrupted"):
            self.create(130)
        wait_for("the clean-up", 60, lambda: not list(self.images.glob("130/*")))
        with self.assertRaisesRegex(TaskError, "too small for the template"):
            self.create(132, rootfs="plain:0.03125")
        self.assertEqual((list(self.images.glob("132/*")), self.cached()), ([], []))

    def test_a_damaged_image_is_not_copied(self) -> None:
        self.upload(tar_bytes({**DEBIAN, "large": os.urandom(8 << 20), "balance": b"balance=1000"}))
        self.create(150)
        kept, = self.cached()
        with kept.open("r+b") as image:
            image.seek(image.read().index(b"balance=1000"))
            image.write(b"balance=9000")
        self.assertIn("extracting", self.create(151))
        self.assertIn("reusing", self.create(152))
        self.assertEqual([self.debug(self.root(vmid), "cat /balance") for vmid in (151, 152)], ["balance=1000"] * 2)

    def test_no_user_reaches_the_image_that_others_will_get(self) -> None:
        self.upload(tar_bytes({**DEBIAN, "large": os.urandom(8 << 20)}))
        self.create(140)
        kept, = self.cached()
        for name in (f".templates/{kept.name}", "140/vm-140-disk-0.raw@.template"):
            with self.subTest(name), self.assertRaises((ApiError, TaskError)):
                self.create(141, mp0=f"plain:{name},mp=/kept")
        kept.parent.chmod(0o777)
        self.addCleanup(kept.parent.chmod, 0o700)
        self.assertIn("extracting", self.create(142))


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
