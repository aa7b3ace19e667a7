#!/usr/bin/python3
"""The helpers of NodeCase and TestbedCase work on a real node, and fail when they should. No guest starts."""
import unittest

import support_path  # noqa: F401
from support.cases import NodeCase, TestbedCase

STORAGE = {"storage": "files", "type": "dir", "path": "/var/lib/files", "content": "images,backup"}


class OnNode(NodeCase):
    def test_a_command_must_end_with_its_code(self) -> None:
        self.assertEqual(self.shell("cat", text_in="word"), "word")
        self.assertEqual(self.shell("echo out; echo why >&2; exit 3", code=3), "why\n")
        self.assertRaisesRegex(AssertionError, "exit code 1 instead of 0", self.shell, "false; true")
        self.assertIn(self.env.name, self.atoll("node", "list"))
        self.assertRaisesRegex(AssertionError, "exit code 0 instead of 1", self.atoll, "node", "list", code=1)

    def test_a_refusal_must_have_its_status_and_its_text(self) -> None:
        auditor = self.client("anna@pve", ("/", "PVEAuditor"))
        self.refused(403, "Pool.Allocate", auditor.post, "/pools", poolid="one")
        for status, text in ((400, "Pool.Allocate"), (403, "POST /pools")):
            self.assertRaises(AssertionError, self.refused, status, text, auditor.post, "/pools", poolid="one")
        self.assertRaises(AssertionError, self.refused, 403, "", auditor.get, "/cluster/status")

    def test_a_stopped_vm_is_read_and_backed_up(self) -> None:
        self.rest.post("/storage", **STORAGE)
        self.task("qemu", vmid=100, name="one")
        self.assertEqual((self.config("qemu", 100)["name"], self.status("qemu", 100)["status"]), ("one", "stopped"))
        self.assertIn("VM 100", self.back_up(100, "files"))
        self.assertEqual([len(self.volumes("files", content=kind)) for kind in ("backup", "images")], [1, 0])


class OnTestbed(TestbedCase):
    NODES = 1

    def test_commands_run_in_the_node(self) -> None:
        self.assertEqual(self.shell(1, "hostname"), "n1\n")
        self.assertRaisesRegex(AssertionError, "exit code 1 instead of 0", self.shell, 1, "false; true")
        self.assertIn("n1", self.atoll(1, "node", "list"))

    def test_a_new_user_has_only_the_given_roles(self) -> None:
        auditor = self.client(1, "anna@pve", ("/", "PVEAuditor"))
        auditor.get("/cluster/status")
        self.refused(403, "Pool.Allocate", auditor.post, "/pools", poolid="one")
        self.rest(1).post("/pools", poolid="one")

    def test_a_stopped_vm_is_read_and_backed_up(self) -> None:
        self.rest(1).post("/storage", **STORAGE)
        self.task(1, "qemu", vmid=100, name="one")
        self.assertEqual((self.config(1, "qemu", 100)["name"], self.status(1, "qemu", 100)["status"]), ("one", "stopped"))
        self.assertIn("VM 100", self.back_up(1, 100, "files"))
        self.assertEqual([len(self.volumes(1, "files", content=kind)) for kind in ("backup", "images")], [1, 0])


if __name__ == "__main__":
    unittest.main(verbosity=2)
