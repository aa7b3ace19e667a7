#!/usr/bin/python3
"""The identity of a guest on two nodes: neither a replica nor a recovery plan takes another guest for it."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import TestbedCase, finish_task
from support.rest import ApiError, TaskError
from support.sites import LIMIT_S, link_sites, mirror_backups
from support.testbed import Testbed
from support.testbed_guests import run_task
from support.wait import wait_for_api


class Replicas(TestbedCase):
    NODES = 2

    def identities(self) -> dict[int, str]:
        return {row["vmid"]: row["identity"] for row in self.rest(1).get("/cluster/resources", type="vm")}

    def test_a_restore_of_another_guest_ends_the_replica(self) -> None:
        self.testbed.upload_images()
        self.atoll(1, "datastore", "create", "vault", "/srv/vault", "--storage", "vault")
        for vmid in (100, 101, 102):
            self.task(1, "qemu", vmid=vmid, memory=64, scsi0="local:0.01,format=raw")
        self.back_up(1, 102, "vault")
        self.back_up(1, 101, "vault")
        wait_for_api("three identities", 30, lambda: len(set(self.identities().values())) == 3)
        before = self.identities()
        for vmid, origin, outcome in ((100, 102, "cannot use the replica"), (101, 101, "scsi0: unchanged")):
            job = f"/nodes/n1/replication/{vmid}-0/status"
            self.rest(1).post("/cluster/replication", id=f"{vmid}-0", type="local", target="n2", schedule="2200-01-01")
            wait_for_api("the first run", 120, lambda job=job: self.rest(1).get(job)["state"] == "ok")
            self.rest(1).put(f"/cluster/replication/{vmid}-0", disable=1)
            backup = self.volumes(1, "vault", vmid=origin)[0]
            log = self.task(1, "qemu", vmid=vmid, archive=backup, storage="local", force=1, **{"in-place": 1})
            self.assertNotIn("cannot restore in place", log)
            self.assertIn(outcome, self.task(1, f"qemu/{vmid}/migrate", target="n2"))
        after = self.identities()
        self.assertEqual((after[100] in before.values(), after[101], after[102]), (False, before[101], before[102]))


class Plans(unittest.TestCase):
    """The VM 100 of the site n2 has the id 1100 on n1."""

    def setUp(self) -> None:
        self.testbed = testbed = Testbed(f"ident{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(2)
        testbed.upload_images()
        link_sites(testbed)
        mirror_backups(testbed)
        testbed.rest(1).post("/cluster/recovery", plan="dr", site="b", storage="mirror", guests="100", sync="n1/mirror/pull",
                             **{"source-storage": "vault", "id-offset": 1000})

    def create(self, node: int, vmid: int, **settings: Any) -> str:
        """Replaces the guest that has the id, and returns the new identity."""
        rest = self.testbed.rest(node)
        if rest.get("/cluster/resources", type="vm"):
            self.testbed.atoll(node, "vm", "delete", str(vmid), "--skiplock", "1")
        run_task(rest, node, "qemu", vmid=vmid, name="db", memory=64, scsi0="local:0.01", **settings)
        return str(self.row(node)["identity"])

    def row(self, node: int) -> dict[str, Any]:
        return dict(self.testbed.rest(node).get("/cluster/resources", type="vm")[0])

    def back_up_and_pull(self) -> None:
        run_task(self.testbed.rest(2), 2, "vzdump", vmid=100, storage="vault")
        run_task(self.testbed.rest(1), 1, "backup-stores/mirror/sync/pull/run")

    def perform(self, verb: str) -> str:
        home = self.testbed.rest(1)
        return finish_task(home, home.call("POST", f"/cluster/recovery/dr/{verb}", {}, LIMIT_S))

    def test_a_plan_refuses_each_other_guest(self) -> None:
        self.create(2, 100)
        self.back_up_and_pull()
        second = self.create(2, 100)
        self.assertRaisesRegex(TaskError, "backups with its id on storage 'mirror' are of another guest", self.perform, "check")
        self.assertRaisesRegex(ApiError, "backups of a recovery plan", self.testbed.rest(1).delete,
                               "/nodes/n1/storage/mirror/prunebackups", former=1)
        self.back_up_and_pull()
        self.perform("move")
        self.assertEqual((self.row(1)["identity"], self.row(1)["owner"]), (second, "recovery-plan/dr"))
        self.assertNotIn("cannot be sure", self.perform("return"))
        self.assertEqual(self.row(2)["identity"], second)

        self.create(2, 100)
        self.assertRaisesRegex(TaskError, "the copy 1100 at the target is of another guest", self.perform, "move")
        self.assertNotIn("owner", self.row(1))
        self.testbed.atoll(1, "vm", "delete", "1100", "--skiplock", "1")
        self.perform("move")
        self.create(1, 1100)
        self.assertRaisesRegex(TaskError, "the id 1100 here belongs to another guest", self.perform, "return")


if __name__ == "__main__":
    unittest.main(verbosity=2)
