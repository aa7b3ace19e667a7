#!/usr/bin/python3
"""Nodes die for good: their guests move to another node or are deleted, but never while they may still run."""
import os
import unittest

import support_path  # noqa: F401
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_until


class Stranded(unittest.TestCase):
    def setUp(self) -> None:
        self.testbed = Testbed(f"stranded{os.getpid()}")
        self.addCleanup(self.testbed.down)
        self.testbed.up(3)
        self.testbed.make_cluster()
        self.rest = self.testbed.rest(1)

    def atoll(self, command: str) -> str:
        done = self.testbed.atoll(1, *command.split())
        return done.stdout + done.stderr

    def refused(self, command: str, cause: str) -> None:
        done = self.testbed.atoll(1, *command.split(), check=False)
        self.assertNotEqual(done.returncode, 0, command)
        self.assertIn(cause, done.stderr)

    def expect(self, vmid: int, **wanted: object) -> None:
        def found() -> dict[str, object]:
            rows = [row for row in self.rest.get("/cluster/resources?type=vm") if row["vmid"] == vmid]
            return {key: row.get(key) for row in rows for key in wanted}
        self.assertTrue(wait_until(40, lambda: found() == wanted), found())

    def test_guests_of_a_dead_node(self) -> None:
        self.rest.post("/pools", poolid="web")
        for vmid in (100, 101, 102, 103):
            self.rest.wait(self.rest.post("/nodes/n3/qemu", vmid=vmid, memory=64, pool="web", protection=1))
        self.rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images")
        self.atoll("vm set 101 --node n3 --scsi0 local:0.01")
        self.refused("ha resource create vm:101 --state stopped", "local-disks=1")
        self.atoll("ha resource create vm:101 --state stopped --local-disks 1")
        self.rest.put("/access/acl", path="/vms/101", roles="PVEVMUser", users="root@pam")
        self.rest.wait(self.rest.post("/nodes/n3/qemu/100/status/start"), 120)
        self.expect(100, status="running")
        self.expect(102, status="stopped")
        self.refused("cluster guest move 100 --target n1", "guest 100 runs on node 'n3'")
        self.refused("cluster guest move 102 --target n9", "node 'n9' is not in the cluster")
        self.refused("cluster guest move 999 --target n1", "guest 999 does not exist")
        self.atoll("cluster guest move 102 --target n2")
        self.expect(102, node="n2", status="stopped")

        self.testbed.power_off(3)
        self.assertTrue(wait_until(30, lambda: "offline" in [row["status"] for row in self.rest.get("/nodes")]))
        self.refused("cluster guest move 100 --target n1", "may still run on node 'n3'")
        self.refused("cluster guest forget 101", "still in the cluster")
        self.assertTrue(wait_until(30, lambda: self.cluster()["writable"]))
        self.refused("cluster guest move 103 --target n1", "--node-is-off 1")
        self.atoll("cluster guest move 103 --target n1 --node-is-off 1")
        self.refused("cluster member delete n3", "add --force 1")
        self.assertIn("no node now: 100, 101", self.atoll("cluster member delete n3 --force 1"))
        self.assertTrue(wait_until(120, lambda: self.cluster().get("secrets") == "done" and self.cluster()["writable"]))

        self.assertIn("atoll cluster guest move 100 --target", self.atoll("cluster check"))
        self.atoll("cluster guest move 100 --target n1")
        self.rest.wait(self.rest.post("/nodes/n1/qemu/100/status/start"), 120)
        self.refused("cluster guest forget 101", "atoll ha resource delete vm:101")
        self.atoll("ha resource delete vm:101")
        self.expect(101, node="n3", hastate=None)
        self.refused("cluster guest forget 101", "is protected")
        self.atoll("cluster guest forget 101 --force 1")
        self.assertEqual(int(self.rest.get("/cluster/nextid")), 101)
        self.assertNotIn("/vms/101", [row["path"] for row in self.rest.get("/access/acl")])
        self.rest.wait(self.rest.post("/nodes/n1/qemu", vmid=101))
        self.assertEqual([row["vmid"] for row in self.rest.get("/pools/web")["members"]], [100, 102, 103])
        self.assertEqual([row["node"] for row in self.rest.get("/nodes")], ["n1", "n2"])

    def test_the_majority_is_lost(self) -> None:
        self.testbed.upload_images()
        self.testbed.make_ct(1, 200)
        self.atoll("ct set 200 --onboot 1")
        self.rest.wait(self.rest.post("/nodes/n3/qemu", vmid=100, memory=64))
        for which in (3, 2):
            self.testbed.power_off(which)
        self.assertTrue(wait_until(30, lambda: self.cluster().get("age", 0) >= 5 and not self.cluster()["quorate"]))
        self.atoll("ct stop 200")
        self.refused("ct start 200", "quorum")

        self.testbed.power_off(1)
        self.testbed.power_on(1)
        self.assertFalse(wait_until(4, lambda: self.runs(200)))
        self.testbed.power_on(2)
        self.assertTrue(wait_until(60, lambda: self.runs(200)))

        self.testbed.power_off(2)
        self.assertTrue(wait_until(30, lambda: not self.cluster()["quorate"]))
        self.atoll("cluster backup --file rescue")
        self.assertIn("is empty now", self.atoll("cluster leave --force 1"))
        self.assertTrue(wait_until(60, lambda: self.testbed.atoll(1, "cluster", "member", "list",
                                                                  check=False).stdout == "[]\n"))
        self.atoll("cluster restore --file rescue")
        self.assertTrue(wait_until(60, lambda: self.runs(200)))
        self.atoll("cluster guest move 100 --target n1")

    def runs(self, vmid: int) -> bool:
        return '"running"' in self.testbed.atoll(1, "ct", "status", str(vmid), "--node", "n1", check=False).stdout

    def cluster(self) -> dict[str, object]:
        return next(row for row in self.rest.get("/cluster/status") if row["type"] == "cluster")


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main()
