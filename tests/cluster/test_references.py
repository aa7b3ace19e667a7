#!/usr/bin/python3
"""For each mark that names a node: a machine that joins under the name of a removed node inherits nothing."""
import os
import unittest

import support_path  # noqa: F401
from support.references import CASES, Case, Mark, Tree, fill, read_marks
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_until


class References(unittest.TestCase):
    def setUp(self) -> None:
        self.testbed = Testbed(f"refs{os.getpid()}")
        self.addCleanup(self.testbed.down)
        self.testbed.up(3)
        self.testbed.make_cluster()
        self.rest = self.testbed.rest(1)
        self.tree = Tree(lambda *words: self.testbed.atoll(1, *words, check=words[1] != "show").stdout)

    def is_writable(self) -> bool:
        return any(row.get("writable") for row in self.rest.get("/cluster/status"))

    def check_case(self, mark: Mark, case: Case, is_alone: bool, listed: set[str]) -> None:
        part = self.tree.part(case)
        stays = is_alone and mark.on_removal == "SHORTEN"
        if "remove_job" in mark.sets:  # backup-agent may already have finished the removal
            self.assertTrue(part == "" or "remove_job local" in part, part)
            return
        self.assertEqual("n3" in part, stays, part)
        self.assertEqual(case.user in listed, stays)
        if mark.sets:
            self.assertEqual(mark.sets.replace("=", " ") in part, stays, part)
        if not is_alone:
            self.assertIn("n1", part)

    def test_each_mark(self) -> None:
        marks = [mark for mark in read_marks() if mark.to == "NODE"]
        cases = [(mark, fill(CASES[mark.key], number, "n3"), True) for number, mark in enumerate(marks, 200)]
        cases += [(mark, fill(CASES[mark.key], number, "n1,n3"), False)
                  for number, mark in enumerate(marks, 300) if mark.is_list]
        self.rest.wait(self.rest.post("/nodes/n1/qemu", vmid=100))
        for _, case, _ in cases:
            self.tree.add(case)
        self.tree.write("priv/ha/n3.pw", "secret")
        self.rest.put("/access/acl", path="/nodes/n3", users="admin@pve", roles="PVEAuditor")
        self.assertNotIn("node", [row["kind"] for row in self.rest.get("/cluster/check")["dangling"]])

        self.testbed.power_off(3)
        self.assertTrue(wait_until(60, lambda: "offline" in [row["status"] for row in self.rest.get("/nodes")]))
        self.assertTrue(wait_until(60, self.is_writable))
        self.assertIn("no longer names node 'n3'", self.testbed.atoll(1, "cluster", "member", "delete", "n3").stderr)

        listed = {row["user"] for row in self.rest.get("/cluster/check")["dangling"] if row["kind"] == "node"}
        for mark, case, is_alone in cases:
            with self.subTest(mark.key, is_alone=is_alone):
                self.check_case(mark, case, is_alone, listed)
        self.assertNotIn("/nodes/n3", [row["path"] for row in self.rest.get("/access/acl")])
        self.assertNotIn("n3", self.testbed.atoll(1, "store", "list", "--prefix", "priv/ha/").stdout)


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2)
