#!/usr/bin/python3
"""Every node of a cluster has the same record of changes, also after it was down."""
import os
import unittest
from typing import Any

import support_path  # noqa: F401
from support.rest import ADMIN
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for_api


class Changes(unittest.TestCase):
    testbed: Testbed

    def record(self, node: int, **params: Any) -> list[dict[str, Any]]:
        return list(self.testbed.rest(node).get("/cluster/changes", limit=5000, **params))

    def agreed_record(self, *nodes: int) -> list[dict[str, Any]]:
        """A node fetches what it has missed in the background."""
        wait_for_api("equal records", 90, lambda: all(self.record(node) == self.record(nodes[0]) for node in nodes[1:]))
        return self.record(nodes[0])

    def stop_store(self, node: int) -> None:
        self.testbed.node(node).stop_and_wait("config-store", lambda _: None)

    def start_store(self, node: int) -> None:
        self.testbed.node(node).control("atoll-config-store", "u")
        wait_for_api("config-store", 60, lambda: self.record(node))

    def comment(self, node: int, text: str) -> None:
        wait_for_api("a write", 60, lambda: self.testbed.rest(node).put("/pools", poolid="early", comment=text) is None)

    def test_all_nodes_give_the_same_answer(self) -> None:
        self.testbed = testbed = Testbed(f"changes{os.getpid()}")
        self.addCleanup(testbed.down)
        testbed.up(3)
        testbed.rest(1).post("/pools", poolid="early")
        testbed.rest(2).post("/pools", poolid="lost")
        testbed.make_cluster()

        with self.subTest("the nodes that join get the record of the cluster"):
            names = [entry.get("object", "gap") for entry in self.agreed_record(1, 2, 3)]
            self.assertEqual([name for name in names if name.startswith(("pool/", "gap"))], ["pool/early"])

        with self.subTest("a change is known everywhere at once, and is undone after a migration"):
            rest = testbed.rest(1)
            rest.wait(rest.post("/nodes/n1/qemu", vmid=100, memory=64, cores=1))
            rest.put("/nodes/n1/qemu/100/config", cores=2)
            edit = self.record(3, object="guest/100")[0]
            self.assertEqual((edit["summary"], edit["user"].split("!")[0], edit["node"]), ("cores: 1 -> 2", ADMIN, "n1"))
            rest.post("/nodes/n1/qemu/100/firewall/rules", type="in", action="DROP")
            rule = self.record(2, object="guest/100")[0]
            rest.wait(rest.post("/nodes/n1/qemu/100/migrate", target="n2"))
            move = self.record(2, object="guest/100")[0]
            self.assertEqual((move["summary"], move["user"].split("!")[0]), ("node: n1 -> n2", ADMIN))
            for entry in (edit, rule):
                testbed.rest(3).post(f"/cluster/changes/{entry['id']}/undo")
            self.assertEqual(testbed.rest(3).get("/nodes/n2/qemu/100/config")["cores"], 1)
            self.assertEqual(testbed.rest(3).get("/nodes/n2/qemu/100/firewall/rules"), [])

        with self.subTest("a replication job is changed back, and returns after its removal"):
            job, name = "/cluster/replication/100-0", "replication/100-0"
            rest.post("/storage", storage="local", type="dir", path="/srv/local", content="images")
            rest.put("/nodes/n2/qemu/100/config", scsi0="local:0.001,format=qcow2")
            rest.post("/cluster/replication", id="100-0", type="local", target="n1", schedule="2200-01-01", comment="first")
            rest.put(job, comment="second", rate=5)
            rest.post(f"/cluster/changes/{self.record(1, object=name)[0]['id']}/undo")
            rest.delete(job)
            wait_for_api("the removal", 120, lambda: rest.get("/cluster/replication") == [])
            rest.post(f"/cluster/changes/{self.record(1, object=name, deleted=1)[0]['id']}/undo")
            self.assertEqual([rest.get(job).get(key) for key in ("comment", "rate", "remove_job")], ["first", None, None])

        with self.subTest("a node that lost power fetches several pages, and blanks what the others have blanked"):
            testbed.power_off(3)
            self.comment(1, "while n3 was off")
            rest.post(f"/cluster/changes/{edit['id']}/blank")
            users = "".join(f"user:u{number}@pve:1:0::::{'x' * 1000}::\n" for number in range(700))
            before = testbed.atoll(2, "store", "show", "user.cfg").stdout
            testbed.atoll(2, "store", "put", "user.cfg", "-", text_in=before + users)
            testbed.power_on(3)
            record = self.agreed_record(1, 2, 3)
            self.assertEqual([entry["id"] for entry in record if entry.get("blanked")], [edit["id"]])
            self.assertEqual(sum(entry.get("object", "").startswith("user/u") for entry in record), 700)
            self.assertNotIn("gap", [entry["action"] for entry in record])

        with self.subTest("a gap is stated until a node that has the entries returns"):
            self.stop_store(3)
            self.comment(1, "seen by n1 and n2")
            self.stop_store(1)
            self.stop_store(2)
            self.start_store(3)
            self.assertEqual(self.record(3, object="pool/early")[0]["action"], "gap")
            self.start_store(2)
            self.start_store(1)
            self.assertNotIn("gap", [entry["action"] for entry in self.agreed_record(1, 2, 3)])
            self.assertIn("seen by n1 and n2", self.record(3, object="pool/early")[0]["summary"])

        with self.subTest("a killed config-store"):
            self.comment(2, "before the kill")
            testbed.kill(2, "config-store")
            self.comment(1, "after the kill")
            record = self.agreed_record(1, 2, 3)
            self.assertEqual(record[0]["summary"], "comment: before the kill -> after the kill")
            self.assertNotIn("gap", [entry["action"] for entry in record])


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main()
