#!/usr/bin/python3
"""The clean-up of an acceptance test spares a guest that has the test's id, but not its mark."""
import unittest

import support_path  # noqa: F401
from support.cases import NodeCase
from support.deploy import guests
from support.wait import wait_for_api


class CleanUp(NodeCase):
    def test_a_guest_without_the_mark_stays(self) -> None:
        guests.make_images(None, None)
        self.rest.post("/storage", storage="own", type="dir", path=f"{self.env.node.state_dir}/own", content="rootdir")
        upid = self.rest.post("/cluster/proof", storages="own")
        vmid = wait_for_api("a guest of the test", 120, lambda: [
            row["vmid"] for row in self.rest.get(self.env.path("lxc")) if row["status"] == "running"], 0.05)[0]
        wait_for_api("other notes", 60, lambda: self.rest.put(self.env.path("lxc", vmid, "config"), description="mine") or True)
        self.rest.delete(self.env.path("tasks", upid))

        wait_for_api("the end of a clean-up", 180, lambda: any(
            row["type"] == "provecleanup" and row["status"] == "OK" for row in self.rest.get(self.env.path("tasks"))))
        self.assertEqual(self.config("lxc", vmid)["description"].strip(), "mine")
        self.assertEqual(len(self.volumes("own")), 1)


if __name__ == "__main__":
    unittest.main()
