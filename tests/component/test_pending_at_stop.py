#!/usr/bin/python3
"""A guest takes its pending changes when it stops, however it stops. The recording covers the plain stop and shutdown."""
import unittest

import support_path  # noqa: F401
from support.node import NodeEnv
from support.wait import wait_for_api


class PendingAtStop(unittest.TestCase):
    env: NodeEnv

    @classmethod
    def setUpClass(cls) -> None:
        cls.env = NodeEnv()
        cls.addClassCleanup(cls.env.stop)
        cls.env.set_up_storage()

    def pending(self, kind: str, vmid: int) -> list[str]:
        rows = self.env.rest.get(self.env.path(kind, vmid, "pending"))
        return sorted(row["key"] for row in rows if "pending" in row or "delete" in row)

    def back_up(self, vmid: int, mode: str) -> str:
        rest, path = self.env.rest, self.env.path
        rest.wait(rest.post(path("vzdump"), vmid=vmid, storage="local", mode=mode, stopwait=0))
        return str(max(row["volid"] for row in rest.get(path("storage", "local", "content"), content="backup", vmid=vmid)))

    def test_the_backup_of_a_vm_that_has_powered_off_has_its_new_disk(self) -> None:
        rest, path = self.env.rest, self.env.path
        rest.wait(rest.post(path("qemu"), vmid=100, memory=64, sata1="local:0.01", start=1))
        rest.put(path("qemu", 100, "config"), memory=96, sata0="local:0.01", delete="sata1")
        self.assertEqual(self.pending("qemu", 100), ["memory", "sata0", "sata1"])
        self.env.run("kill", *map(str, self.env.qemu_pids()))
        wait_for_api("the changes to be applied", 60, lambda: not self.pending("qemu", 100))
        wait_for_api("the tasks to end", 60, lambda: not rest.get(path("tasks"), source="active"))
        self.assertIn("unused0", rest.get(path("qemu", 100, "config")))
        rest.wait(rest.post(path("qemu"), vmid=101, archive=self.back_up(100, "snapshot"), unique=1))
        restored = rest.get(path("qemu", 101, "config"))
        self.assertEqual((restored["memory"], "sata0" in restored, "sata1" in restored), ("96", True, False))

    def test_a_hibernated_vm_keeps_them_pending(self) -> None:
        rest, path = self.env.rest, self.env.path
        rest.wait(rest.post(path("qemu"), vmid=110, memory=64, start=1))
        rest.put(path("qemu", 110, "config"), memory=96)
        rest.wait(rest.post(path("qemu", 110, "status", "suspend"), todisk=1, statestorage="local"))
        self.assertEqual(self.pending("qemu", 110), ["memory"])
        rest.wait(rest.post(path("qemu", 110, "status", "start")))
        self.assertEqual(self.pending("qemu", 110), ["memory"])
        rest.wait(rest.post(path("qemu", 110, "status", "stop")))
        self.assertEqual(self.pending("qemu", 110), [])

    def test_a_container_takes_them_after_its_own_exit_and_after_a_shutdown(self) -> None:
        rest, path = self.env.rest, self.env.path
        self.env.make_ct(200, ostype="alpine")
        rest.put(path("lxc", 200, "config"), searchdomain="one.test")
        self.assertEqual(self.pending("lxc", 200), ["searchdomain"])
        self.env.run("kill", "-KILL", *map(str, self.env.ct_pids()))
        wait_for_api("the change to be applied", 60, lambda: not self.pending("lxc", 200))
        rest.wait(rest.post(path("lxc", 200, "status", "start")))
        rest.put(path("lxc", 200, "config"), searchdomain="two.test")
        rest.wait(rest.post(path("lxc", 200, "status", "shutdown"), forceStop=1, timeout=1))
        saved = rest.get(path("vzdump", "extractconfig"), volume=self.back_up(200, "stop"))
        self.assertIn("searchdomain: two.test\n", saved)
        self.assertRegex(saved, r"rootfs: \S+,size=0T\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
