#!/usr/bin/python3
"""The identity of a guest on two nodes: it migrates with the guest, and a replica serves no other guest."""
import unittest

import support_path  # noqa: F401
from support.cases import TestbedCase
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


if __name__ == "__main__":
    unittest.main(verbosity=2)
