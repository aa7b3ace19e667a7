#!/usr/bin/python3
"""An update of a fleet stops at a bad version and can be rolled back. HA and the expiry of backups follow its members."""
import json
import re
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cli import atoll_command
from support.deploy import guests
from support.namespaces import isolate
from support.node import NodeEnv
from support.rest import ApiError, TaskError, warnings_of
from support.wait import wait_for

FLEETS, WEB = "/cluster/fleets", "/cluster/fleets/web"
CT, VM, LIMIT_S = 900, 901, 300
Row = dict[str, Any]


class Updates(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.env = env = NodeEnv()
        cls.addClassCleanup(env.stop)
        cls.rest = env.rest
        env.set_up_storage()
        env.make_ct(CT, start=False)
        env.make_vm(VM, start=False, agent="1")

    def tearDown(self) -> None:
        self.rest.wait(self.rest.delete(WEB), LIMIT_S)

    def create(self, settings: Row) -> str:
        return str(self.rest.post(FLEETS, **{"fleet": "web", "from": CT, **settings}))

    def perform(self, action: str, **params: Any) -> None:
        self.rest.wait(self.rest.post(f"{WEB}/{action}", **params), LIMIT_S)

    def members(self, status: str, version: int | None = None) -> list[Row]:
        return [row for row in self.rest.get(f"{WEB}/members") if row["status"] == status and version in (None, row["version"])]

    def await_check(self, text: str) -> Row:
        """Returns the member whose job reports the text."""
        return dict(wait_for(text, LIMIT_S, lambda: [row for row in self.members("starting") if "task" in row and text in str(
            self.rest.get(self.env.path("tasks", row["task"], "status")))], 0.5)[0])

    def stop(self, member: Row) -> None:
        self.rest.wait(self.rest.post(self.env.path("lxc", member["vmid"], "status/stop")))

    def test_a_bad_version_leaves_the_old_members_and_a_rollback_keeps_them(self) -> None:
        rest = self.rest
        rest.wait(self.create({"count": 2, "batch": 1, "ready-when": "address"}), LIMIT_S)
        old = self.members("ready")
        self.assertRaisesRegex(ApiError, "no previous version", self.perform, "rollback")

        rest.put(WEB, delete="ready-when", **{"ready-timeout": 1})
        self.assertRaisesRegex(TaskError, "paused .* rollback.*no IPv4 address", self.perform, "update", vlan=7)
        rest.put(WEB, delete="ready-timeout")
        rest.post(f"{WEB}/update", delete="vlan")
        self.stop(self.await_check("of 60 s"))
        rest.put(WEB, **{"ready-after": 600})
        wait_for("the failure", LIMIT_S, lambda: "has stopped after" in str(
            rest.get(self.env.path("tasks"), typefilter="fleetmember")), 1)
        self.assertEqual((self.members("ready"), rest.get(WEB)["previous-version"]), (old, 1))

        self.perform("rollback")
        self.assertEqual((self.members("ready"), rest.get(WEB)["version"]), (old, 1))

    def test_the_previous_version_outlives_an_edit_of_the_source(self) -> None:
        source = self.env.path("lxc", CT, "config")
        self.rest.put(source, swap=16)
        self.rest.wait(self.create({"ready-after": 0}), LIMIT_S)
        self.rest.put(source, swap=32)
        self.perform("update", memory=96)
        self.env.atoll("fleet", "rollback", "web")
        config = self.rest.get(self.env.path("lxc", self.members("ready", 1)[0]["vmid"], "config"))
        self.assertEqual((config["swap"], config["memory"]), (16, self.rest.get(source)["memory"]))

        self.rest.put(WEB, **{"keep-previous": 0})
        self.perform("update")
        wait_for("one template", LIMIT_S, lambda: [row["version"] for row in self.rest.get(f"{WEB}/members")] == [3, 3], 1)
        self.assertRaisesRegex(ApiError, "template of version 1 is gone", self.perform, "rollback")

    def test_a_container_is_ready_when_it_listens_and_its_command_succeeds(self) -> None:
        creation = self.create({"ready-port": 8080, "ready-command": "test -e /var/well"})
        for text, script in (("does not listen on port 8080", "/bin/busybox httpd -p 8080"), ("has failed", ": >/var/well")):
            vmid = self.await_check(text)["vmid"]
            self.env.run(*atoll_command(self.env.node.run_dir, "ct", "exec", str(vmid)), "--", "/bin/sh", "-c", script)
        self.rest.wait(creation, LIMIT_S)

    def test_an_update_frees_the_lease_and_names_the_backup_job_of_an_old_member(self) -> None:
        def leases() -> set[str]:
            return set(re.findall("BC:24:11[:0-9A-F]+", self.env.atoll("leases", "list").stdout.upper()))

        def macs() -> set[str]:
            configs = [self.rest.get(self.env.path("lxc", row["vmid"], "config")) for row in self.members("ready")]
            return set(re.findall("BC:24:11[:0-9A-F]+", str(configs)))
        self.rest.wait(self.create({"count": 2, "ready-when": "address", "ready-after": 0}), LIMIT_S)
        old = macs()
        self.stop(self.members("ready")[0])
        self.rest.post("/cluster/backup", id="one", schedule="02:00", enabled=0, vmid=self.members("ready")[0]["vmid"])
        self.assertEqual(len(old & leases()), 2)
        self.assertRegex(warnings_of(self.rest, "POST", f"{WEB}/update"), "named by .*one.*by their pool")
        wait_for("the new members", LIMIT_S, lambda: len(self.members("ready", 2)) == 2, 1)
        wait_for("the end of the old leases", 60, lambda: not old & leases(), 1)
        self.assertEqual(len(macs() & leases()), 2)

    def test_a_vm_is_ready_when_it_listens_and_its_command_succeeds(self) -> None:
        creation = self.create({"from": VM, "ready-port": 8080, "ready-command": "test -e /tmp/well"})
        for text, script in (("does not listen on port 8080", "busybox httpd -p 8080"), ("has failed", "touch /tmp/well")):
            vmid = self.await_check(text)["vmid"]
            self.rest.post(self.env.path("qemu", vmid, "agent/exec"), command=["/bin/sh", "-c", script])
        self.rest.wait(creation, LIMIT_S)

    def test_ha_follows_the_members(self) -> None:
        def has_resources(members: list[Row]) -> bool:
            return [row["sid"] for row in self.rest.get("/cluster/ha/resources")] == [f"ct:{row['vmid']}" for row in members]
        self.rest.wait(self.create({"ready-after": 0}), LIMIT_S)
        sid = f"ct:{self.members('ready')[0]['vmid']}"
        self.rest.post("/cluster/ha/resources", sid=sid)
        wait_for("the state in HA", LIMIT_S, lambda: any("hastate" in row for row in self.rest.get("/cluster/resources")), 1)
        with self.assertRaisesRegex(ApiError, "its successor would not get; set ha=1"):
            self.perform("update")
        self.rest.put(WEB, ha=1)
        wait_for("the resource", LIMIT_S, lambda: has_resources(self.members("ready")), 1)
        self.perform("update")
        self.assertTrue(has_resources(self.members("ready", 2)))
        self.rest.put(WEB, ha=0)
        wait_for("no resource", LIMIT_S, lambda: has_resources([]), 1)

    def test_a_member_that_has_run_goes_to_the_bin(self) -> None:
        rest = self.rest
        rest.put("/cluster/options", delete="bin")
        self.addCleanup(rest.put, "/cluster/options", bin=0)
        rest.wait(self.create({"count": 2}), LIMIT_S)
        self.assertNotIn("keep-backups", rest.get(WEB))
        before = {row["vmid"] for row in self.members("ready")}
        self.perform("scale", count=1)
        gone, = before - {row["vmid"] for row in self.members("ready")}
        entry, = (row for row in rest.get("/cluster/bin") if row["vmid"] == gone)
        stored = json.loads(self.env.atoll("store", "read", "--path", f"bin/{entry['entry']}", "--output", "json").stdout)
        self.assertIn(b"\xa0\x01\x01", bytes.fromhex(stored["file"]["content"]))  # field 20, gives_way, is true
        rest.wait(rest.post(f"/cluster/bin/{entry['entry']}/restore"), LIMIT_S)
        rest.wait(rest.delete(self.env.path("lxc", gone), **{"for-good": 1}), LIMIT_S)

    def test_only_the_backups_of_deleted_members_expire(self) -> None:
        rest, content = self.rest, self.env.path("storage/saved/content")
        rest.post("/storage", storage="saved", type="dir", path=f"{self.env.node.state_dir}/saved", content="backup")
        rest.wait(self.create({"count": 4, "keep-backups": "30d"}), LIMIT_S)
        living, kept, protected, expired = (row["vmid"] for row in self.members("ready"))
        for vmid in (living, kept, protected, expired):
            rest.wait(rest.post(self.env.path("vzdump"), vmid=vmid, storage="saved", mode="stop",
                                protected=int(vmid == protected)))
        rest.post(f"{WEB}/pause")
        rest.delete(f"{WEB}/members/{kept}", keep=1)
        rest.wait(rest.delete(self.env.path("lxc", kept), force=1, **{"for-good": 1}))
        self.perform("scale", count=1)
        self.assertEqual(len(rest.get(content)), 4)
        rest.put(WEB, **{"keep-backups": "1s"})
        wait_for("the expiry", LIMIT_S, lambda: len(rest.get(content)) < 4, 1)
        self.assertEqual({row["vmid"] for row in rest.get(content)}, {living, kept, protected})


if __name__ == "__main__":
    guests.make_images(None, None)
    isolate("--net")
    unittest.main(verbosity=2)
