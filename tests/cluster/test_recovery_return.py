#!/usr/bin/python3
"""Containers go from the site n2 to n1 and back, by a plan and one by one."""
import os
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.cases import ApiCase, finish_task
from support.rest import Rest, TaskError
from support.sites import LIMIT_S, link_sites
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import Container, run_task
from support.wait import wait_for_api

PLAN, SYNC, MOVE = "/cluster/recovery/dr", "/nodes/n1/backup-stores/mirror/sync/pull", "/cluster/sites/move"
CT, OFFSET = 240, 1000


class Return(ApiCase):
    testbed: Testbed
    home: Rest
    far: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"return{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(2)
        testbed.upload_images()
        link_sites(testbed)
        cls.home, cls.far = testbed.rest(1), testbed.rest(2)
        testbed.make_ct(2, CT)
        testbed.atoll(1, "recovery", "create", "dr", "--site", "b", "--guests", str(CT), "--storage", "mirror", "--setup", "1",
                      "--id-offset", str(OFFSET), "--backup-schedule", "yearly")
        cls.home.put(SYNC, schedule="yearly")

    def perform(self, verb: str, **params: Any) -> str:
        return finish_task(self.home, self.home.call("POST", f"{PLAN}/{verb}", params, LIMIT_S))

    def kill_at(self, verb: str, step: str, **params: Any) -> None:
        path = Path(self.testbed.node(1).run_dir, "site-worker", "crash-at")
        path.write_text(step + "\n", "utf-8")
        path.chmod(0o666)
        self.assertRaisesRegex(TaskError, "^interrupted", self.perform, verb, **params)

    def run_inside(self, node: int, script: str) -> str:
        return Container(self.testbed, CT + OFFSET if node == 1 else CT, "").run(node, script)

    def pull(self) -> None:
        self.home.wait(self.home.post(f"{SYNC}/run"))

    def back_up_and_pull(self, vmid: int = CT) -> None:
        run_task(self.far, 2, "vzdump", vmid=vmid, storage="mirror")
        self.pull()

    def read_mounts(self) -> dict[str, str]:
        config = self.far.get(f"/nodes/n2/lxc/{CT}/config")
        return {key: value for key, value in config.items() if key.startswith(("mp", "unused"))}

    def test_1_a_round_trip_leaves_a_working_sync_job(self) -> None:
        storages = [sorted(row["storage"] for row in rest.get("/storage")) for rest in (self.home, self.far)]
        self.perform("move")
        self.run_inside(1, "echo here >/mark")
        run_task(self.home, 1, "vzdump", vmid=CT + OFFSET, storage="mirror")
        self.kill_at("return", "copy-ahead")
        self.assertNotIn("WARN", self.perform("return"))
        self.assertEqual(self.run_inside(2, "cat /mark"), "here\n")
        self.pull()
        self.perform("check")
        self.assertEqual(self.home.get(PLAN)["status"], "ready")
        self.assertEqual(self.home.get(f"{PLAN}/report", run=0).get("notes", []), [])

        snapshots = self.far.get("/nodes/n2/backup-stores/mirror/snapshots")
        self.assertEqual({(row["group"], row.get("ns", "")[:10], row["encrypted"]) for row in snapshots},
                         {(f"ct/{CT}", "", 1), (f"ct/{CT + OFFSET}", "return-dr-", 1)})
        self.assertEqual([sorted(row["storage"] for row in rest.get("/storage")) for rest in (self.home, self.far)], storages)

    def test_2_the_check_names_the_faults_of_the_sync_job(self) -> None:
        self.home.put(SYNC, delete="schedule", ns="other")
        self.far.put("/access/users/store-mirror@pve", enable=0)
        self.assertRaises(TaskError, self.pull)
        self.far.put("/access/users/store-mirror@pve", enable=1)
        self.assertRegex(self.perform("check"), "(?s)fills the namespace other.*has not copied all backups.*has no schedule")
        self.assertEqual(self.home.get(PLAN)["status"], "degraded")
        self.assertIn("fills the namespace other", self.testbed.atoll(1, "recovery", "set", "dr", "--comment", "new").stderr)
        self.home.put(SYNC, delete="ns", schedule="yearly")
        self.pull()

    def test_3_a_return_attaches_the_mount_point_that_no_backup_has(self) -> None:
        self.far.put(f"/nodes/n2/lxc/{CT}/config", mp0="local:0.02,mp=/data,backup=0")
        self.testbed.atoll(2, "ct", "reboot", str(CT))
        self.run_inside(2, "echo real >/data/mark")
        before = self.read_mounts()
        self.back_up_and_pull()
        self.perform("recover", confirm=1, force=1)
        self.assertIn("stay in its locked copy", self.perform("return"))
        self.assertEqual((self.run_inside(2, "cat /data/mark"), self.read_mounts()), ("real\n", before))

        self.perform("recover", confirm=1, force=1)
        copy = f"/nodes/n1/lxc/{CT + OFFSET}/config"
        self.assertNotIn("unused0", self.home.get(copy))  # the restore has left mp0 attached
        self.home.put(copy, mp1="local:0.02,mp=/spare")
        self.testbed.atoll(1, "ct", "reboot", str(CT + OFFSET))
        self.home.put(copy, delete="mp1")
        self.testbed.atoll(1, "ct", "reboot", str(CT + OFFSET))
        self.assertRaisesRegex(TaskError, "unused0 is not part of its backups", self.perform, "return")
        self.home.put(copy, mp0=self.home.get(copy)["mp0"].replace("backup=0", "backup=1"), delete="unused0")
        self.run_inside(1, "echo replacement >/data/mark")
        self.kill_at("return", "stop")
        self.assertIn("arrive as an unused volume", self.perform("return"))
        self.assertEqual((self.run_inside(2, "cat /data/mark"), self.read_mounts()["mp0"]), ("real\n", before["mp0"]))
        self.far.put(f"/nodes/n2/lxc/{CT}/config", mp1=self.read_mounts()["unused0"] + ",mp=/other")
        self.testbed.atoll(2, "ct", "reboot", str(CT))
        self.assertEqual(self.run_inside(2, "cat /other/mark"), "replacement\n")

    def test_4_a_recovery_offers_the_backup_before_a_damaged_one(self) -> None:
        self.home.put(f"/nodes/n1/lxc/{CT + OFFSET}/config", delete="lock")
        self.testbed.atoll(1, "ct", "delete", str(CT + OFFSET))
        self.testbed.exec(1, "touch", "/srv/moment")
        self.run_inside(2, "head -c 100000 /dev/urandom >/late")
        self.back_up_and_pull()
        self.testbed.exec(1, "find", "/srv/mirror/.chunks", "-type", "f", "-size", "+90k", "-newermm", "/srv/moment", "-delete")
        with self.assertRaisesRegex(TaskError, r"before=\d+ takes the one before") as failure:
            self.perform("recover", confirm=1, force=1)
        self.perform("recover", confirm=1, force=1, before=str(failure.exception).split("before=")[1].split()[0])
        self.assertEqual(self.run_inside(1, "cat /mark; test ! -e /late"), "here\n")

    def test_5_a_recovery_starts_no_guest_that_was_stopped_or_that_runs_here(self) -> None:
        for vmid in (300, 301):
            self.testbed.make_ct(2, vmid)
            self.back_up_and_pull(vmid)
        self.testbed.atoll(2, "ct", "stop", "300")
        self.home.put(PLAN, guests=f"{CT},300,301")
        self.perform("check")
        finish_task(self.home, self.home.post(MOVE, vmid=301, address=self.testbed.address(1), **{"from": "b"}))
        self.assertIn("guest 301 already runs here", self.perform("recover", confirm=1, force=1))
        self.assertEqual({row["vmid"]: row["status"] for row in self.home.get("/nodes/n1/lxc")},
                         {CT + OFFSET: "running", 1300: "stopped", 301: "running"})
        self.perform("return", guests=CT)
        self.assertIn("is paused until all guests have returned", self.perform("check"))

    def test_6_the_deletion_of_a_plan_removes_the_storages_of_its_return(self) -> None:
        self.kill_at("return", "backup-ahead", guests=300)
        self.assertIn("return-", str(self.far.get("/storage")))
        wait_for_api("the deletion", LIMIT_S, lambda: not self.home.delete(PLAN, force=1))
        self.assertNotIn("return-", str([rest.get("/storage") for rest in (self.home, self.far)]))

    def write_hook(self, node: int, script: str) -> None:
        self.testbed.exec(node, "sh", "-c", 'mkdir -p "${1%/*}"; printf "#!/bin/sh\\n%s\\n" "$2" >"$1"; chmod +x "$1"', "sh",
                          "/srv/local/snippets/hook", script)

    def test_7_a_move_checks_the_start_and_holds_its_link(self) -> None:
        for node, way in ((1, {"to": "b"}), (2, {"from": "b", "address": self.testbed.address(1)})):
            self.write_hook(node, "true")
            self.testbed.make_ct(node, 400 + node)
            self.testbed.atoll(node, "ct", "set", str(400 + node), "--hookscript", "local:snippets/hook")
            self.testbed.exec(3 - node, "rm", "-f", "/srv/local/snippets/hook")
            [problem] = self.home.get(MOVE, vmid=400 + node, **way)["problems"]
            self.assertRegex(problem, f"could not start on node n{3 - node}.*hook")
            self.refused(500, "could not start", self.home.post, MOVE, vmid=400 + node, **way)

        self.write_hook(1, "while [ ! -e /srv/go ]; do sleep 0.2; done; exit 1")
        upid = self.home.post(MOVE, vmid=402, address=self.testbed.address(1), **{"from": "b"})
        self.refused(500, "may use the link", self.home.delete, "/sites/b")
        self.testbed.exec(1, "touch", "/srv/go")
        self.assertIn("check that the guest runs", finish_task(self.home, upid))
        self.home.delete("/sites/b")


if __name__ == "__main__":
    require_root("the testbed")
    unittest.main(verbosity=2, warnings="ignore")
