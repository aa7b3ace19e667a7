#!/usr/bin/python3
"""The list of all backups on two nodes: each local folder counts, a store counts once, and a silent node is unknown."""
import os
import unittest

import support_path  # noqa: F401
from support.cases import TestbedCase, finish_task
from support.deploy import guests
from support.paths import binary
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

    def test_the_command_of_a_tenant_finds_the_node_with_the_template(self) -> None:
        rest = self.rest(1)
        rest.post("/storage", storage="own", type="dir", path="/srv/own", content="rootdir,vztmpl,backup")
        wait_for_api("the storage", 30, lambda: [row["status"] for row in rest.get("/cluster/resources", type="storage")
                                                 if row["storage"] == "own"] == ["available"] * 2)
        rest.wait(self.rest(2).upload("n2", "own", "vztmpl", guests.TEMPLATE, lambda *_: None))
        rest.post("/access/tenants", poolid="acme", userid="acme@pve", storage="own", bridge="vmbr0")
        token = "acme@pve!cli=" + rest.post("/access/users/acme@pve/token/cli", privsep=0)["value"]
        self.testbed.exec(1, "env", f"ATOLL_TOKEN={token}", f"ATOLL_CACERT={self.testbed.state['cacert']['1']}",
                          binary("atoll"), "--host", self.testbed.node(1).url,
                          "ct", "launch", f"own:vztmpl/{os.path.basename(guests.TEMPLATE)}", "web", "--start", "0")
        [member] = rest.get("/pools/acme")["members"]
        self.assertEqual(member["node"], "n2")
        finish_task(rest, rest.delete(f"/nodes/n2/lxc/{member['vmid']}"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
