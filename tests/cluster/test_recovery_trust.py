#!/usr/bin/python3
"""A plan on n1 is set up through the link, and keeps track of the guests, the rights and the rules of the site n2."""
import os
import time
import unittest
from typing import Any

import support_path  # noqa: F401
from support.cases import ApiCase, Row, add_user, finish_task
from support.rest import Rest, TaskError
from support.sites import LIMIT_S, link_sites
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import run_task
from support.wait import wait_for_api

PLAN = "/cluster/recovery/dr"
WEB, IDLE, DB = 100, 101, 102
OFFSET = 1000


class Trust(ApiCase):
    testbed: Testbed
    home: Rest
    far: Rest

    @classmethod
    def setUpClass(cls) -> None:
        cls.testbed = testbed = Testbed(f"trust{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(2)
        testbed.upload_images()
        link_sites(testbed)
        cls.home, cls.far = home, far = testbed.rest(1), testbed.rest(2)
        for rest in (home, far):
            rest.post("/pools", poolid="shop")
            for user in ("ann@pve", "bob@pve"):
                rest.post("/access/users", userid=user)
        home.put("/access/acl", path="/pool/shop", roles="PVEVMAdmin", users="bob@pve")
        far.put("/access/acl", path="/pool/shop", roles="PVEVMAdmin", users="ann@pve")
        for vmid in (WEB, IDLE, DB):
            run_task(far, 2, "qemu", vmid=vmid, memory=32, vga="none", scsi0="local:0.004", pool="shop", start=int(vmid == WEB))
        far.put("/access/acl", path=f"/vms/{WEB}", roles="PVEVMUser", users="bob@pve")
        far.post("/cluster/firewall/ipset", name="staff")
        far.post("/cluster/firewall/ipset/staff", cidr="192.0.2.1")
        far.post("/cluster/firewall/groups", group="web")
        far.post("/cluster/firewall/groups/web", type="in", action="ACCEPT", source="+dc/staff", enable=1)
        far.post(f"/nodes/n2/qemu/{WEB}/firewall/rules", type="group", action="web", enable=1)
        far.post("/cluster/firewall/groups", group="shop")
        far.post(f"/nodes/n2/qemu/{DB}/firewall/rules", type="group", action="shop", enable=1)
        for rules in ("/cluster/firewall/groups/shop", f"/nodes/n2/qemu/{DB}/firewall/rules"):
            far.post(rules, type="in", action="ACCEPT", source="+pool/shop", enable=1)

    def perform(self, verb: str, **params: Any) -> str:
        return finish_task(self.home, self.home.call("POST", f"{PLAN}/{verb}", params, LIMIT_S))

    def preview(self, verb: str, **params: Any) -> list[tuple[str, int]]:
        answer = self.home.call("POST", f"{PLAN}/{verb}", {**params, "preview": 1}, LIMIT_S)
        return [(item["code"], item.get("vmid", 0)) for part in answer.values() for item in part]

    def warnings(self) -> set[str]:
        self.testbed.atoll(1, "node", "check", "n1")
        return {row["code"] for row in self.home.get("/cluster/warnings") if row["kind"] == "recovery"}

    def guests(self, rest: Rest) -> dict[int, Row]:
        return {row["vmid"]: row for row in rest.get("/cluster/resources", type="vm")}

    def running(self, node: int) -> set[int]:
        return {row["vmid"] for row in self.testbed.rest(node).get(f"/nodes/n{node}/qemu") if row["status"] == "running"}

    def rights(self, rest: Rest) -> set[tuple[str, str]]:
        return {(row["path"], row["ugid"]) for row in rest.get("/access/acl") if row["ugid"] in ("ann@pve", "bob@pve")}

    def sources(self, node: int, vmid: int) -> list[str]:
        """Returns the sources of the first rule of the guest, and of the group shop."""
        return [self.testbed.rest(node).get(path)[0]["source"]
                for path in (f"/nodes/n{node}/qemu/{vmid}/firewall/rules", "/cluster/firewall/groups/shop")]

    def wait_for_claim(self, state: str) -> None:
        wait_for_api(f"the state {state}", LIMIT_S, lambda: (WEB, state) in [
            (row["old-vmid"], row["state"]) for row in self.home.get("/cluster/sites/claims")])

    def test_1_one_command_sets_up_encrypted_backups(self) -> None:
        plan = {"plan": "dr", "site": "b", "pool": "shop", "setup": 1}
        self.refused(400, "already has a store or a storage 'local'", self.home.post, "/cluster/recovery",
                     storage="local", **plan)
        self.refused(500, "the same call goes on", self.home.post, "/cluster/recovery", storage="mirror", **plan,
                     **{"source-path": "/etc/hostname"})
        done = self.testbed.atoll(1, "recovery", "create", "dr", "--site", "b", "--pool", "shop", "--storage", "mirror",
                                  "--setup", "1", "--id-offset", str(OFFSET), "--backup-schedule", "yearly")
        self.assertIn("atoll storage key list mirror", done.stderr)
        self.perform("rehearse", fresh=1)
        backups = self.home.get("/nodes/n1/storage/mirror/content")
        self.assertEqual({(row["vmid"], row.get("encrypted")) for row in backups},
                         {(vmid, self.home.get("/storage/mirror/keys")[0]["fingerprint"]) for vmid in (WEB, IDLE, DB)})
        self.assertEqual([(job["pool"], job["storage"]) for job in self.far.get("/cluster/backup")], [("shop", "mirror")])

    def test_2_the_check_names_each_difference(self) -> None:
        self.far.put("/cluster/firewall/options", enable=1, policy_in="ACCEPT")
        self.far.put(f"/nodes/n2/qemu/{DB}/firewall/options", enable=1, needs_switches=1)
        for verb in ("check", "move"):
            self.assertRaisesRegex(TaskError, "the pool shop has other users here", self.perform, verb)
        self.home.put(PLAN, **{"pool-map": "shop:shop"})
        self.assertRaisesRegex(TaskError, f"guest {DB}: it would lose its firewall", self.perform, "check")
        self.assertIn(("not-recovered", DB), self.preview("recover", force=1))
        self.far.put("/cluster/firewall/options", enable=0)
        self.assertIn("bob@pve has the role PVEVMAdmin on the pool shop only here", self.perform("check"))
        self.assertEqual((self.home.get(PLAN)["status"], self.warnings()), ("degraded", {"plan-degraded"}))
        self.home.post(f"{PLAN}/accept")
        self.assertEqual((self.home.get(PLAN)["status"], self.warnings()), ("ready", set()))
        self.home.put(PLAN, **{"pool-map": "shop:branch"})
        self.assertNotIn("pool", self.perform("check"))

        auditor = Rest(self.home.url, self.testbed.state["cacert"]["1"], add_user(self.home, "eve@pve", (("/", "PVEAuditor"),)))
        self.refused(403, "/sites", finish_task, auditor, self.home.get(f"{PLAN}/report", run=0)["upid"])

    def test_3_a_move_stops_no_guest_that_cannot_start(self) -> None:
        self.testbed.exec(2, "sh", "-c", "mkdir -p /srv/hooks/snippets; cp /bin/true /srv/hooks/snippets/hook")
        self.far.post("/storage", storage="hooks", type="dir", path="/srv/hooks", content="snippets")
        self.testbed.atoll(2, "vm", "set", str(WEB), "--hookscript", "hooks:snippets/hook")
        self.assertRaisesRegex(TaskError, "hook", self.perform, "move", guests=WEB)
        self.assertEqual((self.running(2), self.home.get(PLAN)["place"]), ({WEB}, "there"))
        self.testbed.atoll(2, "vm", "set", str(WEB), "--delete", "hookscript")

    def test_4_a_return_carries_the_changes_back(self) -> None:
        home, far = self.home, self.far
        self.testbed.atoll(2, "vm", "stop", str(WEB))  # it has no system that could shut down
        self.perform("move")
        self.assertEqual({row["pool"] for row in self.guests(home).values()}, {"branch"})
        self.assertEqual(self.rights(home), {("/pool/shop", "bob@pve"), ("/pool/branch", "ann@pve"), ("/vms/1100", "bob@pve")})
        self.assertEqual(self.sources(1, DB + OFFSET), ["+pool/branch"] * 2)

        home.put("/access/acl", path="/vms/1100", roles="PVEVMUser", users="bob@pve", delete=1)
        far.put("/access/acl", path=f"/vms/{WEB}", roles="PVEVMUser", users="ann@pve")
        home.post("/cluster/firewall/groups", group="new")
        home.post("/nodes/n1/qemu/1100/firewall/rules", type="group", action="new", enable=1)
        run_task(home, 1, "qemu", vmid=500, memory=32, pool="branch")
        self.assertRaisesRegex(TaskError, "has no guest 1100", self.perform, "return", guests=1100)
        self.testbed.atoll(1, "vm", "delete", str(IDLE + OFFSET))
        log = self.perform("return", guests=DB)
        self.assertRegex(log, "(?s)guest 1101 no longer exists here.*guest 500 did not come with the plan")
        self.assertEqual(home.get(PLAN)["place"], "mixed")
        self.perform("return")
        self.assertEqual(self.rights(far), {("/pool/shop", "ann@pve"), (f"/vms/{WEB}", "ann@pve")})
        self.assertEqual(self.sources(2, DB), ["+pool/shop"] * 2)
        self.assertIn("new", [row["group"] for row in far.get("/cluster/firewall/groups")])

    def test_5_a_recovery_brings_the_guests_and_rights_from_before_an_attack(self) -> None:
        home, far = self.home, self.far
        far.delete("/cluster/firewall/ipset/staff/192.0.2.1")
        far.post("/cluster/firewall/ipset/staff", cidr="192.0.2.2")
        far.post("/cluster/firewall/groups/web", type="in", action="DROP", proto="udp", enable=1)
        far.put("/access/acl", path="/pool/shop", roles="PVEVMAdmin", users="ann@pve", delete=1)
        self.testbed.atoll(2, "vm", "start", str(WEB))
        self.perform("check")
        home.post(f"{PLAN}/accept")
        before = int(time.time()) + 1
        time.sleep(2)

        self.testbed.atoll(2, "vm", "delete", str(DB))
        self.testbed.atoll(1, "vm", "delete", str(DB + OFFSET), "--skiplock", "1")
        run_task(far, 2, "qemu", vmid=103, memory=32, pool="shop")
        far.put("/access/acl", path="/pool/shop", roles="PVEVMAdmin", users="bob@pve")
        far.post("/cluster/firewall/ipset/staff", cidr="198.51.100.0/24")
        self.assertRaisesRegex(TaskError, "guest 103", self.perform, "check")
        self.assertEqual((home.get(PLAN)["left"], "plan-shrunk" in self.warnings()), (str(DB), True))
        self.assertEqual(self.preview("recover"), [("refused", 0)])
        self.assertIn(("not-recovered", 103), self.preview("recover", force=1))
        self.assertLessEqual({("site-writes", DB), ("site-stop", WEB), ("overwrite", WEB + OFFSET), ("sync-pauses", 0)},
                             set(self.preview("recover", force=1, before=before)))

        self.assertIn("guest 103 came after that time", self.perform("recover", confirm=1, force=1, before=before))
        self.assertEqual((self.running(1), self.running(2)), ({WEB + OFFSET, DB + OFFSET}, set()))
        self.assertIn(f"guest {WEB} is here already", self.perform("recover", confirm=1, force=1, before=before))
        self.assertEqual(self.rights(home), {("/pool/shop", "bob@pve"), ("/vms/1100", "ann@pve")})
        self.assertEqual([row["cidr"] for row in home.get("/cluster/firewall/ipset/staff")], ["192.0.2.2"])
        self.assertEqual([row["action"] for row in home.get("/cluster/firewall/groups/web")], ["DROP", "ACCEPT"])

    def test_6_a_guest_that_runs_twice_warns(self) -> None:
        self.wait_for_claim("locked")
        self.testbed.atoll(2, "vm", "set", str(WEB), "--skiplock", "1", "--delete", "lock")
        self.wait_for_claim("unlocked")
        self.testbed.atoll(2, "vm", "start", str(WEB))
        self.wait_for_claim("twice")
        self.assertIn("guest-runs-twice", self.warnings())
        self.assertRaisesRegex(TaskError, "guest 103", self.perform, "check")
        self.assertIn(f"guest {WEB} runs at both sites", self.home.get(f"{PLAN}/report", run=0)["differences"])

        self.home.delete(PLAN, force=1)
        self.assertIn("guest-runs-twice", self.warnings())
        self.assertIn("schedule", self.home.get("/nodes/n1/backup-stores/mirror/sync")[0])
        self.testbed.atoll(1, "recovery", "claim", "delete", str(WEB + OFFSET))
        self.assertEqual(self.warnings(), set())

    def test_7_the_old_guest_is_locked_after_its_plan_is_gone(self) -> None:
        home, far = self.home, self.far
        for vmid in (WEB, DB):
            self.testbed.atoll(1, "vm", "delete", str(vmid + OFFSET), "--force", "1")
        self.testbed.atoll(2, "vm", "set", str(WEB), "--delete", "tags")
        home.post("/cluster/recovery", plan="dr", site="b", storage="mirror", guests=WEB, **{"id-offset": OFFSET})
        self.perform("check")
        far.put("/access/users/site-a@pve", enable=0)
        self.perform("recover", confirm=1, force=1)
        wait_for_api("the deletion", LIMIT_S, lambda: not home.delete(PLAN, force=1))
        self.assertEqual((self.running(2), self.warnings()), ({WEB}, {"old-guest-unlocked"}))
        far.put("/access/users/site-a@pve", enable=1)
        self.wait_for_claim("locked")
        self.assertEqual((self.running(1), self.running(2), self.warnings()), ({WEB + OFFSET}, set(), set()))


if __name__ == "__main__":
    require_root("the testbed")
    unittest.main(failfast=True, verbosity=2)
