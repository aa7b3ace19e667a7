#!/usr/bin/python3
"""The gate's block storages: a disk and a container keep their data on the strict plugin and on RBD."""
import lzma
import os
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.ceph import Ceph
from support.node import NodeEnv
from support.plugins import install_plugins

LIMIT_S = 300  # only ends a wait that would never end
DATA = os.urandom(1 << 16) + bytes(3 << 20) + os.urandom(15 << 16)


class Storage(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        ceph = Ceph(env.node)
        cls.addClassCleanup(ceph.down)
        ceph.up()
        env.set_up_storage()
        install_plugins(env.node.state_dir)
        Path(env.folder, "strict").mkdir()
        env.rest.post("/storage", storage="strict", type="plugin", program="strict", path=f"{env.folder}/strict")
        env.rest.post("/storage", storage="ceph", content="images,rootdir", **ceph.add_pool("vms"))

    def do(self, verb: str, *path: object, **params: Any) -> Any:
        answer = getattr(self.env.rest, verb)(self.env.path(*path), **params)
        return self.env.rest.wait(answer, LIMIT_S) if str(answer).startswith("UPID:") else answer

    def volumes(self, storage: str) -> list[str]:
        return [row["volid"] for row in self.do("get", "storage", storage, "content")]

    def in_ct(self, script: str) -> str:
        return self.env.run("lxc-attach", "-P", f"{self.env.node.run_dir}/lxc", "-n", "110", "--", "/bin/sh", "-c", script,
                            timeout=LIMIT_S).stdout

    def test_a_disk_keeps_its_bytes(self) -> None:
        """A new volume of the strict plugin holds old data, so a skipped hole shows."""
        Path(self.env.node.state_dir, "local/import/data.raw.xz").write_bytes(lzma.compress(DATA))
        self.do("post", "qemu", vmid=100, memory=32, scsi0="ceph:0,import-from=local:import/data.raw.xz")
        self.do("post", "qemu", 100, "template")
        self.do("post", "qemu", 100, "clone", newid=101)
        self.assertEqual(self.volumes("ceph"), ["ceph:base-100-disk-0", "ceph:base-100-disk-0/vm-101-disk-0"])
        self.do("post", "qemu", 101, "status", "start")
        self.do("post", "qemu", 101, "move_disk", disk="scsi0", storage="strict", delete=1)
        self.do("post", "qemu", 101, "status", "stop")
        self.do("post", "qemu", 101, "move_disk", disk="scsi0", storage="local", delete=1)
        moved = Path(self.env.node.state_dir, "local/images/101/vm-101-disk-0.raw").read_bytes()
        self.assertTrue(moved.rstrip(b"\0") == DATA.rstrip(b"\0"))
        for vmid in (101, 100):
            self.do("delete", "qemu", vmid)
        self.assertEqual(self.volumes("ceph") + self.volumes("strict"), [])

    def test_a_container_returns_to_its_snapshot(self) -> None:
        self.env.make_ct(110, rootfs="strict:0.03", mp0="ceph:0.01,mp=/data")
        self.in_ct("echo before | tee /file /data/file")
        self.do("post", "lxc", 110, "snapshot", snapname="one")
        self.in_ct("echo after | tee /file /data/file")
        self.do("post", "lxc", 110, "snapshot", "one", "rollback", start=1)
        self.assertEqual(self.in_ct("cat /file /data/file"), "before\nbefore\n")
        self.do("post", "lxc", 110, "status", "stop")
        self.do("delete", "lxc", 110)
        self.assertEqual(self.volumes("ceph") + self.volumes("strict"), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
