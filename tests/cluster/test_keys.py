#!/usr/bin/python3
"""A join, a restore and a departure lose no key of a backup, and two nodes without a witness reset nobody.

The tests run in the order of their names. n2 has container 300 and an encrypted backup store before it joins n1.
n3 is a member only for a moment."""
import os
import re
import unittest
from typing import ClassVar

import support_path  # noqa: F401
from support.cases import TestbedCase
from support.deploy import guests
from support.rest import ApiError, sees_nodes
from support.skips import require_root
from support.testbed import Testbed
from support.wait import wait_for, wait_for_api

LIMIT_S = 120


class Keys(TestbedCase):
    NODES = 3
    backups: ClassVar[list[str]] = []

    @classmethod
    def setUpClass(cls) -> None:
        require_root("namespaces, containers")
        cls.testbed = Testbed(f"keys{os.getpid()}")
        cls.addClassCleanup(cls.testbed.down)
        cls.testbed.up(cls.NODES)
        cls.testbed.upload_images(("vztmpl", guests.TEMPLATE))
        cls.atoll(2, "datastore", "create", "main", "/srv/main", "--storage", "vault")
        cls.task(2, "lxc", vmid=300, memory=64, ostype="unmanaged", rootfs="local:0",
                 ostemplate=f"local:vztmpl/{os.path.basename(guests.TEMPLATE)}")
        cls.rest(2).put("/nodes/n2/lxc/300/firewall/options", enable=1)
        cls.rest(2).post("/cluster/backup", id="nightly", schedule="2200-01-01", all=1, storage="vault")
        cls.rest(2).post("/cluster/ha/resources", sid="ct:300", state="started")
        wait_for_api("the container", LIMIT_S, lambda: cls.status(2, "lxc", 300)["status"] == "running")
        cls.back_up_with_new_key()
        cls.atoll(1, "cluster", "create", "pair", "--link0", cls.testbed.address(1))

    @classmethod
    def back_up_with_new_key(cls) -> None:
        cls.atoll(2, "storage", "set", "vault", "--encryption-key", "autogen")
        cls.back_up(2, 300, "vault")
        cls.backups = cls.volumes(2, "vault")

    def check_backups(self) -> None:
        for backup in self.backups:
            self.assertIn("rootfs", self.atoll(2, "api", "get", "/nodes/n2/vzdump/extractconfig", "--volume", backup))

    def join(self, node: int, code: int = 0) -> str:
        token = wait_for("a join token", LIMIT_S, self.testbed.join_token)
        return self.atoll(node, "cluster", "join", self.testbed.address(1), "--token", token, code=code)

    def last_watchdog_event(self) -> str:
        return str([event["what"] for event in self.testbed.watchdog_events() if event["node"] == "n2"][-1])

    def await_watchdog(self, event: str) -> None:
        wait_for(f"the watchdog to be {event}", LIMIT_S, lambda: self.last_watchdog_event() == event)

    def await_resource(self) -> None:
        wait_for_api("the resource", LIMIT_S, lambda: [
            row["state"] for row in self.rest(1).get("/cluster/ha/status/current") if "sid" in row] == ["started"])

    def test_1_a_collision_refuses_the_join_and_changes_nothing(self) -> None:
        self.assertIn("run 'atoll ha disarm freeze' first", self.join(2, code=1))
        self.atoll(2, "ha", "disarm", "freeze")
        self.await_watchdog("disarmed")
        self.rest(1).post("/storage", storage="vault", type="dir", path="/srv/other", content="backup")
        self.assertIn("storage 'vault' has other settings in the cluster", self.join(2, code=1))
        wait_for_api("n1 alone", LIMIT_S, lambda: self.rest(1).delete("/storage/vault") is None)
        self.assertEqual([row["node"] for row in self.rest(1).get("/cluster/config/nodes")], ["n1"])
        self.assertEqual(self.rest(1).get("/cluster/resources", type="vm"), [])
        self.assertEqual(self.status(2, "lxc", 300)["status"], "running")

    def test_2_a_join_brings_what_the_guest_needs(self) -> None:
        self.join(2)
        self.testbed.state["tokens"]["2"] = self.testbed.state["tokens"]["1"]
        wait_for_api("both nodes", LIMIT_S, lambda: all(sees_nodes(self.rest(node), ["n1", "n2"]) for node in (1, 2)))
        self.assertEqual(self.rest(1).get("/nodes/n2/lxc/300/firewall/options")["enable"], 1)
        self.assertEqual([(job["id"], job["node"]) for job in self.rest(1).get("/cluster/backup")], [("nightly", "n2")])
        self.check_backups()
        self.back_up(2, 300, "vault")

    def test_3_two_votes_refuse_a_resource_and_disarm_the_watchdog(self) -> None:
        self.task(1, "qemu", vmid=100, memory=64)
        self.refused(500, "add a witness", self.rest(1).post, "/cluster/ha/resources", sid="vm:100")
        self.assertEqual(self.rest(1).get("/cluster/ha/resources/vm:100/check")["needs-witness"], 1)
        self.assertIn("only two votes", self.testbed.atoll(1, "ha", "status").stderr)
        self.await_resource()
        self.assertEqual(self.last_watchdog_event(), "disarmed")

        self.join(3)
        self.await_watchdog("armed")
        wait_for("n3 to leave", LIMIT_S, lambda: self.testbed.atoll(3, "cluster", "leave", check=False).returncode == 0, 1)
        self.await_watchdog("disarmed")
        wait_for_api("the new secrets", LIMIT_S, lambda: self.rest(1).get("/cluster/status")[0]["secrets"] == "done")
        self.await_resource()

    def test_4_a_restore_keeps_later_keys_and_revocations(self) -> None:
        ann = self.client(1, "ann@pve", ("/", "PVEAuditor"))
        self.atoll(2, "cluster", "backup", "--file", "early")
        self.back_up_with_new_key()
        self.rest(1).delete("/access/users/ann@pve/token/test")
        log = self.atoll(2, "cluster", "restore", "--file", "early")
        self.assertIn("these API tokens stay deleted: ann@pve!test", log)
        self.assertRegex(log, "as the backup 'before-restore-")
        wait_for_api("the storage", LIMIT_S, lambda: self.volumes(2, "vault") == self.backups)
        self.check_backups()
        self.assertRaises(ApiError, ann.get, "/version")
        self.atoll(2, "cluster", "restore", "--file", "early", "--revive-accounts", "1")
        wait_for_api("the token", LIMIT_S, lambda: ann.get("/version"))

    def test_5_the_last_node_survives_and_saves_the_configuration_when_it_leaves(self) -> None:
        self.testbed.power_off(1)
        wait_for_api("the lost quorum", LIMIT_S, lambda: not self.rest(2).get("/cluster/status")[0]["quorate"])
        self.shell(2, "sleep 10")  # longer than a watchdog takes
        self.assertEqual(self.last_watchdog_event(), "disarmed")
        self.assertEqual(self.status(2, "lxc", 300)["status"], "running")

        folder = os.path.join(self.testbed.node(2).state_dir, "config-store", "backup")
        self.shell(2, f"mv {folder} {folder}.away; touch {folder}")
        self.assertIn("cannot save the configuration", self.atoll(2, "cluster", "leave", "--force", "1", code=1))
        self.shell(2, f"rm {folder}")
        said = self.testbed.atoll(2, "cluster", "leave", "--force", "1").stderr
        name, = re.findall(r"--file (before-leave-[0-9-]+)", said)
        wait_for("the restore", LIMIT_S, lambda: self.testbed.atoll(
            2, "cluster", "restore", "--file", name, check=False).returncode == 0)
        wait_for_api("the storage", LIMIT_S, lambda: self.volumes(2, "vault") == self.backups)
        self.check_backups()


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore", failfast=True)
