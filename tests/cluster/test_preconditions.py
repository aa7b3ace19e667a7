#!/usr/bin/python3
"""The preconditions of a migration include the resource affinity rules of high availability."""
import os
import unittest

import support_path  # noqa: F401
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_until


class Preconditions(unittest.TestCase):
    def test_rules_name_dependent_and_blocking_resources(self) -> None:
        testbed = Testbed(f"precond{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.make_cluster(first_votes=2)
        rest = testbed.rest(1)
        for vmid, node in ((100, "n1"), (101, "n1"), (102, "n2")):
            rest.wait(rest.post(f"/nodes/{node}/qemu", vmid=vmid, memory=64))
            self.assertTrue(wait_until(30, lambda: vmid in [row.get("vmid") for row in rest.get("/cluster/resources")]))
            rest.post("/cluster/ha/resources", sid=f"vm:{vmid}", state="disabled")

        def expect(*wanted: object) -> None:
            def found() -> tuple[object, ...]:
                answer = rest.get("/nodes/n1/qemu/100/migrate")
                return answer["dependent-ha-resources"], answer["allowed_nodes"], answer["not_allowed_nodes"]
            self.assertTrue(wait_until(30, lambda: found() == wanted), found())

        expect([], ["n2"], {})
        rest.post("/cluster/ha/rules", rule="pair", type="resource-affinity", affinity="positive", resources="vm:100,vm:101")
        expect(["vm:101"], ["n2"], {})
        rest.post("/cluster/ha/rules", rule="apart", type="resource-affinity", affinity="negative", resources="vm:101,vm:102")
        expect(["vm:101"], [], {"n2": {"blocking-ha-resources": [{"sid": "vm:102", "cause": "resource-affinity"}]}})

        with self.subTest("a disk that ties an HA guest to its node gets a warning"):
            for shared in (1, 0):
                rest.post("/storage", storage=f"s{shared}", type="dir", path=f"/srv/s{shared}", shared=shared, content="images")
                done = testbed.exec(1, "atoll", "vm", "set", "100", f"--scsi{shared}", f"s{shared}:0.001")
                self.assertEqual("HA cannot recover guest 100" in done.stderr, not shared, done)

        with self.subTest("so does a mount point"):
            testbed.exec(1, "sh", "-c", "echo 'rootfs: s1:200/vm-200-disk-9.raw' | atoll store put nodes/n1/lxc/200.conf -")
            self.assertTrue(wait_until(30, lambda: 200 in [row.get("vmid") for row in rest.get("/cluster/resources")]))
            rest.post("/cluster/ha/resources", sid="ct:200", state="disabled")
            for shared in (1, 0):
                rest.put(f"/storage/s{shared}", content="images,rootdir")
                done = testbed.exec(1, "atoll", "ct", "set", "200", f"--mp{shared}", f"s{shared}:0.01,mp=/m{shared}")
                self.assertEqual("HA cannot recover guest 200" in done.stderr, not shared, done)

        with self.subTest("the kind of a snapshot decides, not the setting of its storage"):
            for vmid, is_chain in ((110, 1), (111, 0)):
                rest.put("/storage/s0", **{"snapshot-as-volume-chain": is_chain})
                rest.wait(rest.post("/nodes/n1/qemu", vmid=vmid, memory=64, scsi0="s0:0.001,format=qcow2"))
                rest.wait(rest.post(f"/nodes/n1/qemu/{vmid}/snapshot", snapname="one"))
                rest.put("/storage/s0", **{"snapshot-as-volume-chain": 1 - is_chain})
                self.assertEqual(rest.get(f"/nodes/n1/qemu/{vmid}/migrate")["allowed_nodes"], [] if is_chain else ["n2"])


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main()
