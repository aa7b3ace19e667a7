#!/usr/bin/python3
"""The list of all backups on two nodes: each local folder counts, a store counts once, and a silent node is unknown."""
import unittest

import support_path  # noqa: F401
from support.cases import TestbedCase, finish_task
from support.wait import wait_for_api

GUESTS = "/cluster/backup-info/guests"


class TwoNodes(TestbedCase):
    NODES = 2

    def test_a_guest_of_the_other_node_comes_back(self) -> None:
        rest = self.rest(1)
        self.atoll(1, "datastore", "create", "vault", "/srv/vault", "--storage", "vault")
        rest.post("/storage", storage="dumps", type="dir", path="/srv/dumps", content="backup,images")
        self.task(2, "qemu", vmid=100, name="far", memory=64, scsi0="dumps:0.004")
        self.back_up(2, 100, "vault")
        self.back_up(2, 100, "dumps")
        rest.post("/cluster/backup", id="nightly", vmid="100", schedule="yearly", storage="dumps")
        finish_task(rest, rest.delete("/nodes/n2/qemu/100", purge=1))
        wait_for_api("the deleted guest", 10, lambda: rest.get(GUESTS, deleted=1))
        rows = rest.get("/cluster/backup-info/backups")
        self.assertCountEqual([(row["name"], row["storage"], row["node"]) for row in rows],
                              [("far", "vault", "n1"), ("far", "dumps", "n2")])

        volid = next(row["volid"] for row in rows if row["storage"] == "dumps")
        finish_task(rest, rest.post(f"{GUESTS}/100/restore", volid=volid))
        self.assertEqual(self.config(2, "qemu", 100)["name"], "far")
        self.assertEqual(str(rest.get("/cluster/backup/nightly")["vmid"]), "100")

        self.testbed.pause(2)
        self.addCleanup(self.testbed.resume, 2)
        rows = rest.get(GUESTS)
        self.assertIn(("unknown", "dumps", "n2"), [(row["state"], row["storage"], row["node"]) for row in rows])
        self.assertEqual((rows[-1]["name"], rows[-1]["backups"]), ("far", 1))

    def test_a_named_guest_is_backed_up_on_its_node(self) -> None:
        self.rest(2).post("/storage", storage="near", type="dir", path="/srv/near", content="backup,images")
        wait_for_api("the storage", 30, lambda: self.rest(1).get("/storage/near"))
        self.task(2, "qemu", vmid=110, memory=64, scsi0="near:0.004")
        self.assertIn("has moved to node n2", self.back_up(1, 110, "near"))
        self.assertEqual(len(self.volumes(2, "near", content="backup", vmid=110)), 1)
        # Some clients send one request to all nodes at once.
        for upid in [self.rest(1).post(f"/nodes/n{node}/vzdump", vmid=110, storage="near") for node in (1, 2)]:
            finish_task(self.rest(1), upid)
        self.assertEqual(len(self.volumes(2, "near", content="backup", vmid=110)), 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
