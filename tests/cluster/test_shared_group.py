#!/usr/bin/python3
"""One node at a time changes a shared volume group, also if its agent dies, it is cut off, or it is fenced."""
import contextlib
import os
import shutil
import tempfile
import time
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.plugins import install_plugins
from support.rest import ApiError
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api


class SharedGroup(unittest.TestCase):
    def setUp(self) -> None:
        self.group = Path(tempfile.mkdtemp(prefix="atoll-group-", dir="/var/tmp"))
        self.addCleanup(shutil.rmtree, self.group, ignore_errors=True)
        self.threads = ThreadPoolExecutor()
        self.addCleanup(self.threads.shutdown)
        self.testbed = Testbed("group" + os.urandom(3).hex())
        self.addCleanup(self.testbed.down)
        self.testbed.up(3)
        self.testbed.make_cluster()
        for node in self.testbed.numbers():
            install_plugins(self.testbed.node(node).state_dir)
        self.testbed.rest(1).post("/storage", storage="san", type="plugin", program="group", path=str(self.group), shared=1)

    def create(self, node: int, name: str) -> Future[Any]:
        wait_for_api("the storage", 60, lambda: self.testbed.rest(node).get(f"/nodes/n{node}/storage/san/status")["active"])
        return self.threads.submit(self.testbed.rest(node).post, f"/nodes/n{node}/storage/san/content", vmid=100,
                                   filename=f"vm-100-{name}", size="1M")

    def has_begun(self, name: str) -> bool:
        return (self.group / f".began-new-vm-100-{name}").exists()

    def stall(self, node: int, name: str) -> None:
        (self.group / ".stall").touch()
        self.create(node, name)
        wait_for("the change", 30, lambda: self.has_begun(name))

    def assert_waits(self, name: str, seconds: float) -> Future[Any]:
        result = self.create(1, name)
        time.sleep(seconds)
        self.assertFalse(self.has_begun(name))
        return result

    def test_the_lock_lasts_until_the_tool_or_its_node_has_ended(self) -> None:
        self.stall(2, "a")
        self.testbed.kill(2, "storage-agent")
        waiting = self.assert_waits("b", 4)
        (self.group / ".stall").unlink()
        waiting.result()

        self.stall(2, "c")
        self.testbed.power_off(2)
        (self.group / ".stall").unlink()
        waiting = self.assert_waits("d", 12)
        with self.assertRaisesRegex(ApiError, "does not hold"):
            self.testbed.rest(1).post("/storage/san/unlock", holder="n3")
        self.testbed.atoll(1, "storage", "unlock", "san", "--holder", "n2")
        waiting.result()

    def test_fencing_frees_the_lock(self) -> None:
        rest = self.testbed.rest(2)
        rest.wait(rest.post("/nodes/n2/qemu", vmid=101, memory=32, vga="none"), 60)
        rest.post("/cluster/ha/resources", sid="vm:101")
        wait_for_api("the guest", 90, lambda: rest.get("/nodes/n2/qemu/101/status/current")["status"] == "running")
        self.stall(2, "a")
        self.testbed.cut(2)
        waiting = self.assert_waits("b", 2)
        wait_for("the fence", 40, lambda: self.has_begun("b"))
        with contextlib.suppress(FileNotFoundError):
            (self.group / ".stall").unlink()
        waiting.result()
        self.assertFalse((self.group / "new-vm-100-a").exists())


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
