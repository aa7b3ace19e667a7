#!/usr/bin/python3
"""`atoll cluster prove` on three nodes: it passes, it names each fault that the test builds in, and it leaves nothing behind.
The guests are emulated, so their speed gets warnings. The cases run in the order of their names."""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import support_path  # noqa: F401
from support.commands import sh
from support.deploy import guests
from support.paths import TOP
from support.rest import ApiError, Rest, TaskError
from support.skips import require_root
from support.testbed import Testbed
from support.testbed_guests import LIMIT_S, run_task, task_log
from support.wait import wait_for, wait_for_api

RUN_S = 1500
OPERATIONS = ["create", "write", "snapshot", "rollback", "clone", "backup", "restore", "migrate"]
# Node 3 is the switch between the other two. It carries no VLAN 20, and no frames above 1500 bytes.
SWITCH = """ip link add switch{n} up type bridge
for node in 1 2; do ip link set to{n}n$node master switch{n} up; done
nft 'add table bridge switch; add chain bridge switch forward {{ type filter hook forward priority 0; }}
    add rule bridge switch forward vlan id 20 drop'"""


class Proof(unittest.TestCase):
    testbed: Testbed
    rest: Rest
    folder: Path

    @classmethod
    def setUpClass(cls) -> None:
        guests.make_images(None, None)
        cls.folder = Path(tempfile.mkdtemp(prefix="atoll-proof-", dir="/var/tmp"))
        cls.folder.chmod(0o755)
        cls.addClassCleanup(shutil.rmtree, cls.folder, True)
        cls.mount_faulty_share()
        cls.testbed = testbed = Testbed(f"proof{os.getpid()}")
        cls.addClassCleanup(testbed.down)
        testbed.up(3)
        testbed.make_cluster()
        cls.rest = rest = testbed.rest(1)
        rest.put("/cluster/options", ha="tick=3000")  # so that no watchdog resets a slow node
        rest.post("/storage", storage="own", type="dir", path="/srv/own", content="images,rootdir,backup")
        rest.post("/storage", storage="pool", type="dir", path=f"{cls.folder}/pool", shared=1, content="images", nodes="n1,n3")
        rest.post("/storage", storage="faulty", type="dir", path=f"{cls.folder}/faulty/store", content="images", nodes="n1")
        rest.post("/storage", storage="off", type="dir", path="/srv/off", content="images", disable=1)
        run_task(rest, 2, "qemu", vmid=100, memory=32, vga="none", start=1)

    @classmethod
    def mount_faulty_share(cls) -> None:
        for name in ("backing", "faulty"):
            (cls.folder / name).mkdir()
        server = subprocess.Popen([sys.executable, f"{TOP}/tests/support/faulty_share.py", cls.folder / "backing",
                                   cls.folder / "faulty"])
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.kill)
        cls.addClassCleanup(subprocess.run, ["umount", "--lazy", cls.folder / "faulty"], check=False)
        wait_for("the faulty share", 30, (cls.folder / "faulty").is_mount)

    def setUp(self) -> None:
        self.before = self.inventory()

    def inventory(self) -> list[str]:
        """What a test could leave behind: files of the configuration, volumes, backups and links."""
        script = "find /etc/pve/ /srv/own -type f 2>/dev/null; ls /sys/class/net | grep -E '^(proof|pv|tap)'; true"
        found = {f"n{node} {line}" for node in (1, 2, 3) for line in self.testbed.exec(node, "sh", "-c", script).stdout.split()}
        files = [str(path) for name in ("pool", "backing") for path in (self.folder / name).rglob("*998*")]
        tree = self.testbed.atoll(1, "store", "list", "--prefix", ".state/", "--names_only", "1", "--output", "json").stdout
        paths = [row["path"] for row in json.loads(tree)["file"]]
        return sorted([*found, *files, *(path for path in paths if "998" in path or "leftovers" in path)])

    def prove(self, **params: Any) -> dict[str, Any]:
        upid = self.rest.post("/cluster/proof", **params)
        return self.finish(upid)

    def finish(self, upid: str) -> dict[str, Any]:
        try:
            self.rest.wait(upid, RUN_S)
        except TaskError as error:
            self.assertIn("checks failed", str(error), task_log(self.rest, 1, upid))
        print(task_log(self.rest, 1, upid))
        self.assertEqual(self.inventory(), self.before)
        return dict(self.rest.get("/cluster/proof"))

    @staticmethod
    def failures(result: dict[str, Any]) -> set[tuple[str, str, str]]:
        return {(row.get("subject", ""), row["name"], row["finding"]) for row in result["checks"] if row["verdict"] == "failed"}

    def begin_and_wait_for_a_guest(self, node: int, /, **params: Any) -> str:
        upid = str(self.testbed.rest(node).post("/cluster/proof", **params))
        wait_for_api("a running guest of the test", RUN_S, lambda: [
            row for row in self.rest.get("/cluster/resources", type="vm") if row["vmid"] > 100 and row["status"] == "running"])
        return upid

    def wait_until_tidy(self) -> None:
        wait_for("the clean-up", 300, lambda: self.inventory() == self.before, 3)
        self.assertEqual(self.rest.get("/cluster/proof")["state"], "stopped")
        self.assertNotIn("verdict", self.rest.get("/cluster/proof"))

    def test_1_a_sound_cluster_passes(self) -> None:
        self.rest.post("/cluster/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport="8006", enable=1)
        self.rest.put("/cluster/firewall/options", enable=1)
        self.addCleanup(self.rest.put, "/cluster/firewall/options", enable=0)
        self.rest.wait(self.rest.post("/cluster/sdn/networks", name="lab", cidr="10.20.0.0/24"), LIMIT_S)
        self.before = self.inventory()
        done = self.testbed.atoll(1, "cluster", "prove", "--nodes", "n1,n2", "--storages", "own", "--share", check=False,
                                  text_in="", timeout=RUN_S)
        print(done.stdout, done.stderr)
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stderr, r"^n1: Measures the latency(?s:.*)a restore from own, a migration to n1")
        self.assertEqual(self.inventory(), self.before)

        checks = self.rest.get("/cluster/proof")["checks"]
        passed = {(row.get("node"), row.get("guest"), row["name"]) for row in checks if row["verdict"] == "ok"}
        self.assertLessEqual({(node, guest, name) for node in ("n1", "n2") for guest in ("vm", "ct") for name in OPERATIONS}
                             | {("n1", None, "firewall"), ("n2", None, "firewall"), (None, None, "reach")}, passed)
        compared = {row["name"] for row in checks if row.get("value", 0) > 0 and row.get("host", 0) > 0}
        self.assertEqual(compared, {"processor", "network", "disk-rate", "disk-latency"})
        self.assertEqual({row["finding"] for row in checks if row["name"] == "processor"}, {"emulated"})
        self.assertEqual([(row["node"], row["subject"]) for row in checks if row["name"] == "link"], [("n1", "n2")])
        self.assertEqual(self.rest.get("/nodes/n2/qemu/100/status/current")["status"], "running")

        shared = self.testbed.exec(1, "cat", f"{self.testbed.node(1).state_dir}/proof.json").stdout
        self.assertEqual(json.loads(shared), self.rest.get("/cluster/proof", share=1))
        self.assertNotRegex(shared, r'\b(n[123]|"own"|lab|vmbr0|root@)\b|\d+\.\d+\.\d+\.\d+')

    def test_2_faults_are_named(self) -> None:
        for number, mtu in ((7, 1500), (8, 9000)):
            for node in (1, 2):
                near, far = self.testbed.node(node).init_pid(), self.testbed.node(3).init_pid()
                sh(f"ip link add up{number} mtu {mtu} netns {near} type veth peer to{number}n{node} netns {far}")
                self.testbed.exec(node, "sh", "-ec", f"ip link add vmbr{number} mtu {mtu} up type bridge; "
                                  f"ip link set up{number} master vmbr{number} up; "
                                  f"ip address add 10.99.{number}.{node}/24 dev vmbr{number}; "
                                  f"ip address add fd99:{number}::{node}/64 dev vmbr{number} nodad")
            self.testbed.exec(3, "sh", "-ec", SWITCH.format(n=number))
        run_task(self.rest, 2, "qemu", vmid=101, net0="virtio,bridge=vmbr7,tag=10", net1="virtio,bridge=vmbr7,tag=20",
                 net2="virtio,bridge=vmbr8")
        self.addCleanup(lambda: self.rest.wait(self.rest.delete("/nodes/n2/qemu/101")))
        for fault in ("slow", "lose"):
            (self.folder / f"backing/.{fault}").touch()
        self.before = self.inventory()

        result = self.prove(nodes="n1,n2", storages="faulty")
        self.assertEqual(result["verdict"], "failed")
        self.assertEqual(self.failures(result), {("faulty", "write", "lost-write"), ("vmbr7.20", "reach", "missing-vlan"),
                                                 *((network, "reach", "wrong-mtu")
                                                   for network in ("vmbr8", "10.99.8.0/24", "fd99:8::/64"))})
        found = {(row.get("subject"), row["name"]): row.get("finding") for row in result["checks"]}
        self.assertEqual((found["faulty", "disk-latency"], found["vmbr7.10", "reach"]), ("slow-disk", None))
        self.assertEqual((found["10.99.7.0/24", "reach"], found["fd99:7::/64", "reach"]), (None, None))
        self.assertTrue(all(row["remedy"] for row in result["checks"] if row["verdict"] in ("warning", "failed")))

    def test_2_b_a_test_without_guests_is_incomplete(self) -> None:
        self.testbed.exec(1, "sh", "-ec", "mkdir /srv/small; mount -t tmpfs -o size=64m none /srv/small")
        self.rest.post("/storage", storage="small", type="dir", path="/srv/small", content="images", nodes="n1")
        self.addCleanup(self.rest.delete, "/storage/small")
        with self.assertRaisesRegex(TaskError, "the test is incomplete"):
            self.rest.wait(self.rest.post("/cluster/proof", nodes="n1", storages="small"), RUN_S)
        self.assertEqual(self.rest.get("/cluster/proof")["verdict"], "incomplete")

    def test_2_c_a_cut_link_is_named(self) -> None:
        self.addCleanup(wait_for, "the whole cluster", 120, lambda: all(map(self.testbed.sees_all, (1, 2, 3))))
        self.addCleanup(self.testbed.heal)
        self.testbed.cut(2, 3)
        problems = wait_for_api("the cut", 180, lambda: [
            text for text in self.rest.get("/cluster/proof/plan")["problems"] if "link between" in text], 2)
        self.assertRegex(problems[0], "the link between (n2 and n3|n3 and n2) is cut, although n1 reaches it")

    def test_3_a_stopped_or_killed_test_leaves_nothing(self) -> None:
        upid = self.begin_and_wait_for_a_guest(1, nodes="n1", storages="own")
        with self.assertRaisesRegex(ApiError, "another test is running"):
            self.testbed.rest(2).post("/cluster/proof", nodes="n2")
        self.rest.delete(f"/nodes/n1/tasks/{upid}")
        self.wait_until_tidy()

        upid = self.rest.post("/cluster/proof", nodes="n1", storages="own")
        wait_for("the backup", RUN_S, lambda: " vm backup:" in task_log(self.rest, 1, upid), 0.2)
        status = Path(self.testbed.node(1).state_dir, "tasks/compute-agent", upid, "status").read_text(encoding="utf-8")
        self.testbed.exec(1, "kill", "-KILL", re.findall(r"(?m)^pid\W+(\d+)", status)[0])
        self.wait_until_tidy()

    def test_3_b_the_clean_up_waits_for_a_storage_that_is_away(self) -> None:
        self.rest.post("/storage", storage="away", type="dir", path="/srv/own/away", content="rootdir,backup", nodes="n1")
        self.before = self.inventory()
        upid = self.rest.post("/cluster/proof", nodes="n1", storages="away")
        wait_for("the clone", RUN_S, lambda: " ct clone:" in task_log(self.rest, 1, upid), 0.1)
        self.rest.put("/storage/away", disable=1)
        with self.assertRaisesRegex(TaskError, "checks failed"):
            self.rest.wait(upid, RUN_S)
        self.assertIn("not-removed", [row.get("finding") for row in self.rest.get("/cluster/proof")["checks"]])
        self.rest.put("/storage/away", disable=0)
        wait_for("the clean-up", 300, lambda: self.inventory() == self.before, 3)

    def test_4_a_power_cut_leaves_nothing(self) -> None:
        self.begin_and_wait_for_a_guest(3, nodes="n3", storages="pool")
        self.testbed.power_off(3)
        wait_for_api("another node to end the test", 200, lambda: self.rest.get("/cluster/proof")["state"] == "stopped", 2)
        self.testbed.power_on(3)
        self.wait_until_tidy()

    def test_5_only_an_empty_node_is_fenced(self) -> None:
        for node, reason in (("n2", "has guest 100"), ("n1", "start the test on another node"), ("n4", "not among")):
            with self.assertRaisesRegex(ApiError, reason):
                self.rest.post("/cluster/proof", fence=node)
        upid = self.rest.post("/cluster/proof", nodes="n3", storages="pool", fence="n3")
        wait_for_api("the recovery", RUN_S, lambda: "n3 fence recovery" in task_log(self.rest, 1, upid), 1)
        self.testbed.power_on(3)
        result = self.finish(upid)
        self.assertEqual([one["node"] for one in self.testbed.watchdog_events() if one["what"] == "fired"], ["n3"])
        fence = {row["name"]: row for row in result["checks"] if row["area"] == "fence"}
        self.assertEqual((list(fence), self.failures(result)), (["start", "recovery", "data", "reset"], set()))
        self.assertGreater(fence["recovery"]["value"], 30, "the manager waits 42 s with this tick")
        self.assertEqual(self.rest.get("/cluster/ha/resources"), [])

    def test_6_a_tenant_can_neither_start_nor_read_a_test(self) -> None:
        self.rest.post("/access/users", userid="tenant@pve")
        self.rest.put("/access/acl", path="/vms", users="tenant@pve", roles="PVEAdmin")
        secret = self.rest.post("/access/users/tenant@pve/token/one", privsep=0)["value"]
        tenant = Rest(self.rest.url, token=f"tenant@pve!one={secret}")
        for call, path in ((tenant.post, ""), (tenant.get, ""), (tenant.get, "/plan")):
            with self.assertRaisesRegex(ApiError, "403"):
                call(f"/cluster/proof{path}")


if __name__ == "__main__":
    require_root("namespaces")
    unittest.main(verbosity=2, warnings="ignore")
